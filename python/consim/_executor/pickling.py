"""Pickles the arguments of a sweep with what `pickle` and the picklers of executors would drop.

It extends cloudpickle to keep the class, attributes, gradient and hooks of each tensor, the memory that tensors share,
and the strides of arrays. It never moves a tensor to shared memory, which is small in containers and costs a file
descriptor for each tensor.

Arrays are written to one file, which the workers map privately: those on one machine share its pages until they write
to them. The file has only numbers, and all code travels with the task."""

from __future__ import annotations

import copyreg
import ctypes
import io
import mmap
import os
import pickle
import sys
import threading
from collections.abc import Callable, Sequence
from typing import Any, BinaryIO

import cloudpickle
import numpy

Span = tuple[int, int]  # the start and the size of a buffer in the file

_MIN_MAPPED = 1024  # bytes; smaller buffers stay in the pickle
_ALIGNMENT = 64  # as PyTorch allocates; the rounding of some kernels depends on it
_LOCKS = (type(threading.Lock()), type(threading.RLock()))


def write(buffers: Sequence[memoryview], file: BinaryIO) -> list[Span]:
    spans = []
    for buffer in buffers:
        file.write(bytes(-file.tell() % _ALIGNMENT))
        spans.append((file.tell(), buffer.nbytes))
        file.write(buffer)
    file.flush()
    return spans


def loads(stream: bytes, path: str, spans: Sequence[Span], find: Callable[[Any], Any]) -> tuple[list[Any], list[Any]]:
    """Returns the values that were dumped, and all objects within them. `find` resolves persistent IDs."""
    memory = memoryview(b"")
    if spans:
        with open(path, "rb") as arrays:
            memory = memoryview(mmap.mmap(arrays.fileno(), 0, access=mmap.ACCESS_COPY))

    class Unpickler(pickle.Unpickler):
        def persistent_load(self, key: Any) -> Any:
            return find(key)

    unpickler = Unpickler(file := io.BytesIO(stream), buffers=[memory[start : start + size] for start, size in spans])
    values = []
    while file.tell() < len(stream):
        values.append(unpickler.load())
    return values, list(unpickler.memo.copy().values())


class _Call:
    """Is unpickled as the result of a call. All references to one instance get the same result."""

    def __init__(self, function: Callable[..., Any], *arguments: Any) -> None:
        self._reduced = function, arguments

    def __reduce__(self) -> tuple[Any, ...]:
        return self._reduced


class Pickler(cloudpickle.CloudPickler):
    """Writes to `stream`, and collects the large `buffers`. `drops_compiled` tells if it undid a module's compile()."""

    def __init__(self) -> None:
        self.stream, self.buffers, self.drops_compiled = io.BytesIO(), list[memoryview](), False
        super().__init__(self.stream, protocol=5, buffer_callback=self._is_inline)
        self._memories: dict[Any, _Call] = {}

    def _is_inline(self, buffer: pickle.PickleBuffer) -> bool:
        if (raw := buffer.raw()).nbytes >= _MIN_MAPPED:
            self.buffers.append(raw)
        return raw.nbytes < _MIN_MAPPED

    def reducer_override(self, value: Any) -> Any:
        kind, torch = type(value), sys.modules.get("torch")
        if kind in _LOCKS:  # a copy of what it guards needs only a new one
            return _new_lock, (kind.__name__,)
        if issubclass(kind, threading.Thread):
            raise pickle.PicklingError("it needs its thread")
        if kind in (numpy.ndarray, numpy.memmap):
            return self._reduce_array(value)
        if torch and issubclass(kind, torch.Tensor):
            return self._reduce_tensor(value)
        if torch and issubclass(kind, torch.nn.Module):
            self.drops_compiled |= bool(vars(value).get("_compiled_call_impl"))
            if kind.__module__ == "torch.nn.utils.parametrize":  # its class, made at run time, is sent by value
                return vars(copyreg)["__newobj__"], (kind,), vars(value)
        if issubclass(kind, (ctypes.Array, vars(ctypes)["_SimpleCData"])) and hasattr(value, "_wrapper"):
            raise pickle.PicklingError("a copy of shared memory wouldn't be shared")
        return super().reducer_override(value)

    def _reduce_array(self, array: numpy.ndarray) -> Any:
        """NumPy would read a whole memory-mapped file, and make a transposed array contiguous."""
        whole: Any = array
        while isinstance(whole.base, numpy.ndarray):
            whole = whole.base
        is_in_file = getattr(whole, "mode", None) in ("r", "r+", "w+") and os.path.isfile(whole.filename or "")
        if array.dtype.hasobject or not array.size or (array.flags.forc and not is_in_file):
            return NotImplemented
        if id(whole) not in self._memories:
            if is_in_file:
                mode = "r" if whole.mode == "r" else "r+"
                memory = _Call(numpy.memmap, os.fspath(whole.filename), "uint8", mode, whole.offset, (whole.nbytes,))
            elif _address(flat := whole.ravel("K")) == _address(whole):
                memory = _Call(numpy.asarray, numpy.asarray(flat))
            else:
                return NotImplemented
            self._memories[id(whole)] = memory
        layout = array.shape, array.dtype, _address(array) - _address(whole), array.strides
        return _array, (self._memories[id(whole)], type(array), *layout)

    def _reduce_tensor(self, tensor: Any) -> Any:
        import torch

        from consim._torch import compat

        kind = type(tensor)
        if kind.__reduce_ex__ not in (torch.Tensor.__reduce_ex__, torch.nn.Parameter.__reduce_ex__):
            return NotImplemented
        is_dense = tensor.layout == torch.strided and not (tensor.is_quantized or tensor.is_nested)
        is_plain = is_dense and tensor.device.type in ("cpu", "cuda") and not compat.has_subclass([kind])
        state = vars(tensor), compat.autograd_state(tensor)
        if not is_plain:
            return *tensor.__reduce_ex__(5), state, None, None, _set_tensor_state
        if tensor.is_conj() or tensor.is_neg():
            return torch.clone, (tensor.resolve_conj().resolve_neg(),)
        layout = tuple(tensor.shape), tensor.stride(), tensor.storage_offset()
        if tensor.grad_fn is not None and tensor._base is not None and tensor._base.dtype == tensor.dtype:
            return torch.as_strided, (tensor._base, *layout)  # gradients reach the weight that it views
        storage = compat.storage_of(tensor)
        if (key := (storage.device, storage.data_ptr(), storage.nbytes())) not in self._memories:
            raw = torch.empty(0, dtype=torch.uint8, device=storage.device).set_(storage).cpu()
            # `numpy()` would forbid resizing the caller's storage.
            memory = (ctypes.c_ubyte * len(raw)).from_address(raw.data_ptr()) if len(raw) else bytearray()
            if len(raw):
                vars(memory)["owner"] = raw
            self._memories[key] = _Call(_storage, pickle.PickleBuffer(memory), str(storage.device))
        arguments = self._memories[key], kind, tensor.dtype, layout, tensor.requires_grad, tensor.is_leaf
        return _tensor, arguments, state, None, None, _set_tensor_state


def is_shared_tensor(value: Any) -> bool:
    """Returns whether a value is a plain tensor in shared memory, whose changes other processes see."""
    torch = sys.modules.get("torch")
    is_plain = torch and type(value) is torch.Tensor and value.layout == torch.strided and not value.requires_grad
    return bool(is_plain and value.device.type == "cpu" and value.is_shared())


def _address(array: numpy.ndarray) -> int:
    return int(array.__array_interface__["data"][0])


def _new_lock(kind: str) -> Any:
    return threading.RLock() if kind == "RLock" else threading.Lock()


def _array(memory: Any, kind: Any, shape: Any, dtype: Any, offset: int, strides: Any) -> Any:
    array = numpy.ndarray(shape, dtype, memory, offset, strides).view(kind)
    if kind is numpy.memmap:
        vars(array).update(getattr(memory, "__dict__", {}))
    return array


def _storage(buffer: Any, device: str) -> Any:
    """Small storages are copied, so that they can be resized, as the observers of quantization do."""
    import torch

    from consim._torch import compat

    raw = (
        torch.frombuffer(buffer, dtype=torch.uint8) if len(buffer) else torch.empty(0, dtype=torch.uint8, device="cpu")
    )
    return compat.storage_of(raw.to(device, copy=len(buffer) < _MIN_MAPPED))


def _tensor(storage: Any, kind: Any, dtype: Any, layout: Any, requires_grad: bool, is_leaf: bool) -> Any:
    import torch

    shape, strides, offset = layout
    data = torch.empty(0, dtype=dtype, device=storage.device).set_(storage, offset, shape, strides)
    tensor = torch.Tensor._make_subclass(kind, data, requires_grad)
    return tensor if is_leaf else tensor.clone()


def _set_tensor_state(tensor: Any, state: tuple[dict[str, Any], Any]) -> None:
    from consim._torch import compat

    attributes, autograd = state
    vars(tensor).update(attributes)
    if autograd is not None:
        compat.set_autograd_state(tensor, autograd)
