"""The private interfaces through which PyTorch finds and uses a GPU."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import gc
import importlib
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor
from torch.utils import _device

from consim._cost.operators import tensors_in
from consim._torch import compat
from consim.launcher._internals.patching import changing, optional, replace, wrap, wrap_everywhere, wrapped
from consim.launcher.callers import ByCaller

_SHARDED: Any = ()
with contextlib.suppress(ImportError, AttributeError):
    _SHARDED = importlib.import_module("torch.distributed._shard.sharded_tensor").ShardedTensorBase
parse_move = torch._C._nn._parse_to  # reads the arguments of `Module.to`
print_tensor = torch._tensor_str._str
_MAY_LOSE_ATTRIBUTES = compat.VERSION < (2, 16)
_is_transformed = torch._C._functorch.is_functorch_wrapped_tensor


def allows_tf32(operator: str) -> bool:
    """Whether PyTorch's settings let a GPU run this float32 operator in TF32. By default, only cuDNN may."""
    backends: Any = torch.backends
    if "convolution" in operator:
        settings = getattr(backends.cudnn, "conv", backends.cudnn)
    elif operator.startswith(("aten::lstm", "aten::gru", "aten::rnn_")):
        settings = getattr(backends.cudnn, "rnn", backends.cudnn)
    elif operator.endswith(("mm", "mm_")):
        settings = backends.cuda.matmul
    else:
        return False
    return bool(settings.fp32_precision == "tf32" if hasattr(backends, "fp32_precision") else settings.allow_tf32)


def with_lengths() -> list[Any]:
    """Returns the functions that return a tensor on the device of their input, and sequence lengths on the host."""
    return [torch._pack_padded_sequence, torch._pad_packed_sequence]


def is_custom_operator(function: Any) -> bool:
    """Whether a library or the program has defined this operator, whose kernel may call any of PyTorch's."""
    if not isinstance(function, (torch._ops.OpOverload, torch._ops.OpOverloadPacket)):
        return isinstance(function, torch._ops.HigherOrderOperator)
    namespace = str(function).partition(".")[0]
    return namespace not in ("aten", "prim", "profiler") and "c10d" not in namespace


def is_torchscript(file: Any) -> bool:
    """Whether `torch.load` would pass this file on to `torch.jit.load`."""
    serialization: Any = torch.serialization
    with serialization._open_file_like(file, "rb") as opened:
        start = opened.tell()
        try:
            if not (hasattr(serialization, "_is_torchscript_zip") and serialization._is_zipfile(opened)):
                return False
            with serialization._open_zipfile_reader(opened) as archive:
                return bool(serialization._is_torchscript_zip(archive))
        finally:
            opened.seek(start)


def mark_saved_storages(is_on_gpu: Callable[[Any], bool], gpu: Callable[[], str]) -> None:
    """Lets `torch.save` and `pickle` remember which storages were on a simulated GPU, for `torch.load` in a rank.

    The location "cuda" wouldn't load on this host after the launch. So it is "cpu" in bytes, as Python 2 wrote it,
    which PyTorch reads like the string.
    """
    wrap(torch.serialization, "location_tag", lambda tag, storage: b"cpu" if is_on_gpu(storage) else tag(storage))
    wrap(torch.serialization, "_maybe_decode_ascii", lambda decode, text: gpu() if text == b"cpu" else decode(text))


def is_plain(tensor: Tensor) -> bool:
    """Whether the tensor is no subclass that handles operators itself."""
    return type(tensor).__torch_dispatch__ is Tensor.__torch_dispatch__


def can_clone(tensor: Tensor) -> bool:
    return is_plain(tensor) or hasattr(tensor, "__tensor_flatten__")


def clone(tensor: Tensor) -> Tensor:
    """Also copies the placeholder of a lazy module, which allows only a few functions."""
    if not isinstance(tensor, torch.nn.parameter.UninitializedTensorMixin):  # type: ignore[attr-defined]
        return tensor.clone()
    with torch._C.DisableTorchFunction():
        return tensor.clone().as_subclass(type(tensor))


@optional("torch.export.export")
def trace_on_cpu() -> None:
    """Makes the fake copies of tensors, as in `torch.export`, name the CPU, or autograd would call the driver."""

    def convert(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        with torch._C.DisableTorchFunction():
            return original(*args, **kwargs)

    wrap(torch._subclasses.meta_utils.MetaConverter, "__call__", convert)


def parts_of(tensor: Any) -> list[Tensor]:
    """Returns the tensors inside a wrapper, such as the shard of a DTensor, or else the tensor itself."""
    if _is_transformed(tensor):
        return parts_of(torch._C._functorch.get_unwrapped(tensor))
    if isinstance(tensor, _SHARDED):
        return [shard.tensor for shard in getattr(tensor, "_local_shards", ())] or [tensor]
    if type(tensor) is Tensor or not hasattr(tensor, "__tensor_flatten__"):
        return [tensor]
    inner = (getattr(tensor, name) for name in tensor.__tensor_flatten__()[0])
    return [part for one in inner if isinstance(one, Tensor) for part in parts_of(one)] or [tensor]


def own_memory(tensor: Any) -> Any:
    """Returns a tensor's storage, or the tensor itself if it has none, as a sparse one."""
    return keep_attributes(tensor.untyped_storage()) if torch._C._has_storage(tensor) else tensor


def keep_attributes(storage: Any) -> Any:
    """Hides a storage from the garbage collector, which in PyTorch 2.8 clears the attributes of a living storage once
    a reference cycle has held it, as in `torch.save`."""
    if _MAY_LOSE_ATTRIBUTES and gc.is_tracked(storage):
        ctypes.pythonapi.PyObject_GC_UnTrack(ctypes.py_object(storage))
    return storage


def memory_of(tensor: Tensor) -> list[Any]:
    """Returns the objects that own a tensor's memory."""
    if type(tensor) is Tensor and not _is_transformed(tensor):
        return [own_memory(tensor)]
    return list(map(own_memory, parts_of(tensor)))


def memory_in(values: Any) -> list[Any]:
    """Returns the objects that own the memory of the tensors within nested lists."""
    with torch._C.DisableTorchFunction():
        return [one for tensor in tensors_in(values) for one in memory_of(tensor)]


def show_default_device(observer: Any) -> None:
    """Shows a function mode the default device of factory calls, even if the mode that adds it comes later."""

    def add_device(original: Any, mode: Any, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = kwargs or {}
        is_factory = kwargs.get("device") is None and function in _device._device_constructors()
        if is_factory and mode.device.type == "cuda" and not is_entered(observer):
            return observer.__torch_function__(function, types, args, {**kwargs, "device": mode.device})
        return original(mode, function, types, args, kwargs)

    wrap(_device.DeviceContext, "__torch_function__", add_device)


def surround_backward(context: Callable[[Any], contextlib.AbstractContextManager[Any]]) -> None:
    """Runs each backward pass within `context(roots)`."""

    def run(original: Callable[..., Any], roots: Any, *args: Any, **kwargs: Any) -> Any:
        with context(roots):
            return original(roots, *args, **kwargs)

    wrap(torch.autograd, "_engine_run_backward", run)


def is_entered(mode: Any) -> bool:
    return mode in torch.overrides._get_current_function_mode_stack()


def surround_callbacks(run: Callable[..., Any]) -> None:
    """Calls `run(function, *args)` for Python code that may start within a call, where function modes are off."""

    def push(original: Callable[..., None], pack: Any, unpack: Any) -> None:
        original(wrapped(pack, run), wrapped(unpack, run))

    def chain(original: Callable[..., Any], future: Any, callback: Any) -> Any:
        return original(future, functools.partial(run, callback))

    wrap(torch._C._autograd, "_push_saved_tensors_default_hooks", push)
    for name in ("then", "add_done_callback"):
        wrap(torch._C.Future, name, chain)
    with optional("torch.distributed.tensor.DTensor"):  # these create tensors on the device of a mesh
        from torch.distributed.tensor import _dispatch, _op_schema

        wrap_everywhere(_op_schema, "_rebuild_tensor_from_dtensor_meta", run)
        if hasattr(_dispatch.OpDispatcher, name := "_dispatch_fast_path_python_tail") or compat.VERSION >= (2, 16):
            wrap(_dispatch.OpDispatcher, name, run)


def place_outside_of_modes(place: Callable[[Callable[[Any], Any], Any], Any]) -> None:
    """Covers the functions that take or return devices without asking function modes.

    `place(make, device)` must return `make(real device)`."""

    def construct(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        if kwargs.get("device") is None:
            return original(*args, **kwargs)
        return place(lambda device: original(*args, **{**kwargs, "device": device}), kwargs["device"])

    def group(original: Callable[..., Any], *args: Any) -> Any:
        groups = original(*args).items()
        return {(lists[0][0].device, dtype): (lists, indices) for (_, dtype), (lists, indices) in groups}

    for owner, name in ((Tensor, "_make_wrapper_subclass"), (torch.UntypedStorage, "__new__")):
        setattr(owner, name, staticmethod(wrapped(getattr(owner, name), construct)))
    wrap(torch._C, "_group_tensors_by_device_and_dtype", group)


@optional("torch.utils.checkpoint.create_selective_checkpoint_contexts")
def checkpoint_as_on_gpu(is_wanted: Callable[[], bool]) -> None:
    """Shows the policies of selective checkpointing the GPU's attention operator instead of the CPU's."""
    aten, checkpoint = torch.ops.aten, importlib.import_module("torch.utils.checkpoint")
    on_cpu, on_gpu = aten._scaled_dot_product_flash_attention_for_cpu, aten._scaled_dot_product_flash_attention

    def translated(policy: Any) -> Any:
        if not is_wanted():
            return policy
        if isinstance(policy, list):
            return policy + [on_cpu.default] * (on_gpu.default in policy)
        return lambda context, op, *a, **k: policy(context, on_gpu.default if op is on_cpu.default else op, *a, **k)

    wrap_everywhere(checkpoint, "create_selective_checkpoint_contexts", changing(policy_fn_or_list=translated))


def allow_gpu_features_on_cpu() -> None:
    """Removes the checks that reject SyncBatchNorm in DDP, and the backward pass of FlexAttention."""
    with optional("torch.nn.attention.flex_attention.flex_attention"):
        wrap(importlib.import_module("torch.nn.attention.flex_attention"), "_validate_device", lambda *args: None)
    with optional("torch.nn.SyncBatchNorm"):
        wrap(torch.nn.parallel.DistributedDataParallel, "_passing_sync_batchnorm_handle", lambda *args: None)


def avoid_gpu_libraries() -> None:
    """Makes recurrent layers do without cuDNN, and DataParallel without peer-to-peer copies."""
    cudnn = importlib.import_module("torch.backends.cudnn").m
    replace(cudnn, is_acceptable=lambda tensor: False, version=lambda: cudnn._cudnn and cudnn._cudnn.getVersionInt())
    with optional("torch.nn.DataParallel"):
        module = importlib.import_module("torch.nn.parallel.data_parallel")  # its function needs the true answer
        hidden = ByCaller(module._get_available_device_type, lambda: None, lambda one: one.f_code.co_name == "__init__")
        replace(module, _get_available_device_type=hidden)


def translate_device_indices(actual: Callable[[int], int]) -> None:
    """Makes PyTorch's functions pass the index of each device that they are given through `actual`."""
    for name in ("torch._utils", "torch.cuda._utils", "torch.accelerator._utils"):
        module = importlib.import_module(name)
        wrap_everywhere(module, "_get_device_index", lambda original, *args, **kw: actual(original(*args, **kw)))


def select_when_initialized(index: Callable[[], int]) -> None:
    """Makes a GPU current as soon as this process or one of its forks initializes CUDA."""
    torch.cuda._lazy_call(lambda: torch._C._cuda_setDevice(index()))


@optional("torch.distributed.tensor.DTensor")
def use_tracker(tracker: type) -> None:
    """Makes DTensors on a GPU draw their random numbers through an instance of this class."""
    replace(importlib.import_module("torch.distributed.tensor._random"), OffsetBasedRNGTracker=tracker)


def use_foreach_on_cpu() -> None:
    """Makes optimizers and gradient clipping choose the multi-tensor operators that they would use on a GPU."""
    for name in ("torch.optim.optimizer", "torch.utils._foreach_utils"):
        wrap(importlib.import_module(name), "_get_foreach_kernels_supported_devices", lambda old: [*old(), "cpu"])
