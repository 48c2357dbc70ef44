"""Pickles the state of a replica, such that loading it can't run foreign code.

A stream names no module to import. It refers to the replica's original objects by name, and to classes and functions
through a Vocabulary: plain data, PyTorch's layers and optimizers, and what the user's program itself uses."""

from __future__ import annotations

import argparse
import collections
import contextlib
import dataclasses
import enum
import functools
import io
import itertools
import pickle
import random
import sys
import types
import weakref
from collections.abc import Iterable, Mapping
from typing import Any

import numpy
import torch
from torch import Tensor, nn
from torch.utils.hooks import RemovableHandle

from consim import _engine
from consim._state.installed import is_library
from consim._state.reach import unique_name
from consim._state.snapshot import is_dense, viewed_tensor
from consim._torch import compat

_OPEN_MODULES = ("torch.nn.modules.", "torch.optim.", "torch.distributions.")


class Vocabulary:
    """The classes, functions and constants that streams may refer to.

    Attributes:
        is_learning: Whether pickling adds what it meets. That ends with the trial steps, so that all processes of a
            run, and those that resume it, have the same vocabulary.
    """

    def __init__(self, known: Iterable[Any]) -> None:
        self._by_name: dict[str, Any] = {}
        self._names: dict[Any, str] = {}
        self.globals: dict[Any, dict[str, Any]] = {}
        self.is_learning = True
        for one in (*_plain(), *known):
            self.add(one)
        Archive(self, {}, {}, torch.device("cpu")).dumps(torch.no_grad()(_new))  # for functions with this decorator

    def add(self, value: Any) -> None:
        if _key(value) not in self._names:
            name = getattr(value, "co_name", None) or getattr(value, "__qualname__", None) or str(value)
            name = self._names[_key(value)] = unique_name(f"{type(value).__name__} {name}", self._by_name)
            self._by_name[name] = value
            if isinstance(value, types.FunctionType):
                self.add_code(value.__code__, value.__globals__)

    def add_code(self, code: types.CodeType, scope: dict[str, Any]) -> None:
        self.add(code)
        self.globals[_key(code)] = scope
        for inner in code.co_consts:
            if isinstance(inner, types.CodeType):
                self.add_code(inner, scope)

    def name_of(self, value: Any) -> str | None:
        """Returns None for a value that is pickled by its contents, such as a closure."""
        if _key(value) in self._names or not isinstance(value, (type, types.FunctionType, types.BuiltinFunctionType)):
            return self._names.get(_key(value))
        path = f"{value.__module__}:{value.__qualname__}"
        if _open_class(path) is value:
            return path
        if isinstance(value, types.FunctionType) and _imported(path) is not value:
            if self.is_learning:
                self.add_code(value.__code__, value.__globals__)
            if _key(value.__code__) in self._names:
                return None
        elif self.is_learning and value.__module__ not in ("builtins", "copyreg", None):
            self.add(value)
            return self._names[_key(value)]
        raise pickle.PicklingError(f"it has a {value.__qualname__}")

    def find(self, name: str) -> Any:
        found = self._by_name.get(name) or _open_class(name)
        if found is None:
            raise _unknown(name)
        return found


@dataclasses.dataclass
class Archive:
    """Saves and loads values for one replica.

    Attributes:
        objects: What is saved as a reference, by name.
        memories: The tensors whose views remain views, by name.
        copied: The addresses of the other storages that were saved.
    """

    vocabulary: Vocabulary
    objects: Mapping[str, Any]
    memories: Mapping[str, Tensor]
    device: torch.device
    copied: set[int] = dataclasses.field(default_factory=set)

    def dumps(self, value: Any) -> bytes:
        stream = io.BytesIO()
        _Pickler(stream, self).dump(value)
        return stream.getvalue()

    def loads(self, stream: bytes) -> Any:
        return _Unpickler(io.BytesIO(stream), self).load()


@dataclasses.dataclass
class _Memory:
    tensor: Tensor


class _Pickler(pickle.Pickler):
    def __init__(self, stream: io.BytesIO, archive: Archive) -> None:
        super().__init__(stream, protocol=4)
        self._archive = archive
        self._names = {id(one): name for name, one in archive.objects.items()}
        self._bases = {(_start(one), one.dtype): name for name, one in archive.memories.items() if one.numel() > 0}
        self._storages: dict[Any, int] = {}

    def persistent_id(self, value: Any) -> Any:
        if id(value) in self._names:
            return "object", self._names[id(value)]
        if type(value) is _Memory:
            one = value.tensor
            if (base := self._bases.get((_start(one), one.dtype))) is None:
                self._archive.copied.add(_start(one))
                return "memory", packed(one, self._storages, self._archive.device)
            return "view", (base, tuple(one.shape), one.stride(), one.storage_offset())
        name = self._archive.vocabulary.name_of(value)
        return name and ("word", name)

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, Tensor):
            return _reduced_tensor(value)
        if (viewed := viewed_tensor(value)) is not None:
            return _array, (viewed,)
        if isinstance(value, torch.optim.Optimizer):  # its own method omits custom attributes
            return _new, (type(value),), vars(value), None, None, _set_attributes
        if isinstance(value, types.FunctionType):
            parts = {name: getattr(value, name) for name in ("__defaults__", "__kwdefaults__", "__name__")}
            return _function, (value.__code__, value.__closure__), (vars(value), parts)
        if isinstance(value, types.CellType):
            with contextlib.suppress(ValueError):  # it is empty
                return types.CellType, (), (None, {"cell_contents": value.cell_contents})
            return types.CellType, ()
        if isinstance(value, types.MethodType):
            return types.MethodType, (value.__func__, value.__self__)
        if type(value) is weakref.ref and value() is not None:
            return weakref.ref, (value(),)
        if isinstance(value, enum.Enum):
            return type(value), (value.value,)
        if isinstance(reduced := value.__reduce_ex__(4), str):  # loading would have to import it
            raise pickle.PicklingError(f"it has {reduced}")
        return reduced


class PlainUnpickler(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> Any:
        raise _unknown(f"{module}.{name}")


class _Unpickler(PlainUnpickler):
    def __init__(self, stream: io.BytesIO, archive: Archive) -> None:
        super().__init__(stream)
        self._archive = archive
        self._storages: dict[int, Tensor] = {}

    def persistent_load(self, reference: Any) -> Any:
        (kind, what), archive = reference, self._archive
        if kind == "memory":
            return unpacked(what, self._storages, archive.device)
        if kind == "view":
            return archive.memories[what[0]].data.as_strided(*what[1:])
        if kind == "object":
            if what not in archive.objects:
                raise _unknown(what)
            return archive.objects[what]
        found = archive.vocabulary.find(what)
        return functools.partial(found, scopes=archive.vocabulary.globals) if found is _function else found


def _key(value: Any) -> Any:
    """Decorators may give each function its own copy of their code."""
    return (value.co_filename, value) if type(value) is types.CodeType else id(value)


def _unknown(name: str) -> Exception:
    return _engine.InputError(
        f"model: the checkpoint refers to {name}, which this program doesn't use; resume with the code that started "
        "the run, or start over"
    )


def _imported(path: str) -> Any:
    module, _, name = path.partition(":")
    parts = name.split(".")
    return functools.reduce(lambda one, part: getattr(one, "__dict__", {}).get(part), parts, sys.modules.get(module))


def _open_class(path: str) -> type | None:
    found = _imported(path)
    is_open = isinstance(found, type) and (found.__module__.startswith(_OPEN_MODULES) or not is_library(found))
    return found if is_open else None


@functools.cache
def _plain() -> list[Any]:
    found: list[Any] = [dict, list, tuple, set, frozenset, int, float, bool, complex, range, slice, bytearray, iter]
    found += [collections.OrderedDict, collections.defaultdict, collections.deque, collections.Counter, object]
    found += [types.SimpleNamespace, argparse.Namespace, types.CellType, types.MethodType, functools.partial]
    found += [weakref.ref, itertools.count, itertools.cycle, random.Random, RemovableHandle, Tensor, nn.Parameter]
    found += [torch.Size, torch.device, torch.Generator]
    found += [one for name, one in vars(torch.optim.swa_utils).items() if name.endswith("_avg_fn")]  # for closures
    found += [one for one in vars(torch).values() if type(one) in (torch.dtype, torch.layout, torch.memory_format)]

    class Collector(pickle.Pickler):
        def persistent_id(self, value: Any) -> None:
            found.extend([value] if callable(value) else [])

    examples = numpy.zeros(1), numpy.float32(0), numpy.random.default_rng(0), numpy.random.RandomState(0)
    Collector(io.BytesIO(), protocol=4).dump(examples)
    return [*found, _new, _set_attributes, _function, _tensor, _set_tensor, _sparse, _array]


# Streams have the names of the following functions.


def _new(kind: type) -> Any:
    return object.__new__(kind)


def _set_attributes(value: Any, attributes: dict[str, Any]) -> None:
    vars(value).update(attributes)


def _function(code: types.CodeType, cells: Any, *, scopes: Mapping[Any, Any]) -> Any:
    return types.FunctionType(code, scopes[_key(code)], closure=cells)


def _tensor(data: Tensor, is_parameter: bool, requires_grad: bool) -> Tensor:
    return nn.Parameter(data.data, requires_grad) if is_parameter else data.data.requires_grad_(requires_grad)


def _array(tensor: Tensor) -> Any:
    return tensor.numpy()


def _set_tensor(tensor: Tensor, state: tuple[dict[str, Any], Any]) -> None:
    vars(tensor).update(state[0])
    compat.set_autograd_state(tensor, state[1])


def _sparse(indices: Tensor, values: Tensor, shape: torch.Size, is_coalesced: bool) -> Tensor:
    if ((indices < 0) | (indices >= indices.new_tensor(shape[: len(indices)])[:, None])).any():
        raise _unknown("an index beyond a sparse tensor")
    tensor = compat.sparse_tensor(indices, values, shape)
    return tensor.coalesce() if is_coalesced else tensor


def _reduced_tensor(one: Tensor) -> tuple[Any, ...]:
    """A tensor loses its graph."""
    if one.is_sparse:
        return _sparse, (one.detach()._indices(), one.detach()._values(), one.shape, one.is_coalesced())
    if type(one) not in (Tensor, nn.Parameter) or not is_dense(one):
        raise pickle.PicklingError(f"it has a {type(one).__name__} of type {one.dtype} and layout {one.layout}")
    data = _Memory(one.detach().resolve_conj().resolve_neg())
    state = vars(one), compat.autograd_state(one)
    arguments = data, isinstance(one, nn.Parameter), one.is_leaf and one.requires_grad
    return _tensor, arguments, state if any(state) else None, None, None, _set_tensor


def _start(tensor: Tensor) -> int:
    return tensor.data_ptr() - int(tensor.storage_offset()) * tensor.element_size()


def memory_of(tensor: Tensor) -> Tensor:
    """Returns the bytes of a tensor's whole storage, which its views share."""
    storage = compat.storage_of(tensor)
    if tensor.device.type != "cpu":  # not all devices implement set_
        return tensor.detach().as_strided([storage.nbytes() // tensor.element_size()], [1], 0).view(torch.uint8)
    return torch.empty(0, dtype=torch.uint8, device="cpu").set_(storage)


def packed(tensor: Tensor, seen: dict[Any, int], device: torch.device) -> tuple[Any, ...]:
    """If the parameters aren't on the CPU, a last entry says whether the tensor is on their device."""
    memory = memory_of(tensor)
    is_new = memory.data_ptr() not in seen
    number = seen.setdefault(memory.data_ptr(), len(seen))
    content = memory.to("cpu", copy=True).numpy().tobytes() if is_new else None  # .numpy() forbids resizing a storage
    place = [] if device.type == "cpu" else [tensor.device.type != "cpu"]
    return number, content, tensor.dtype, tuple(tensor.shape), tensor.stride(), tensor.storage_offset(), *place


def unpacked(parts: tuple[Any, ...], storages: dict[int, Tensor], device: torch.device) -> Tensor:
    number, content, dtype, shape, stride, offset, *place = parts
    if content is not None:  # a copy is aligned as the original was, which can decide how kernels round
        is_on_device = place[0] if place else len(shape) > 0  # torch.optim keeps step counters on the CPU
        memory = torch.frombuffer(bytearray(content or bytes(16)), dtype=torch.uint8)
        storages[number] = memory.to(device if is_on_device else "cpu", copy=True)
    return storages[number].view(dtype).as_strided(shape, stride, offset)
