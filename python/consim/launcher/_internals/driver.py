"""The entry points through which Python code reaches the CUDA driver. Each is simulated, needs no driver, or raises.

PyTorch's functions in `torch.cuda` and `torch.accelerator` stay as they are, and end in the private functions that are
replaced here. An entry point that a later version adds is rejected until it is listed.
"""

from __future__ import annotations

import contextlib
import ctypes
import functools
import importlib
import operator
import os
import sys
from collections.abc import Callable, Sequence
from types import SimpleNamespace
from typing import Any, NoReturn, Protocol

import torch

from consim.launcher._internals.patching import optional, replace, wrap
from consim.launcher.callers import substitute_everywhere

_C: Any = torch._C
_cuda: Any = torch.cuda
_PREFIXES = ("_cuda_", "_accelerator_", "_nccl_", "_host_", "_gds_", "_graph_pool_")
_COPIES = ("_broadcast", "_broadcast_coalesced", "_broadcast_out", "_gather", "_gather_out", "_scatter", "_scatter_out")
_WITHOUT_DRIVER = (
    "_cuda_getArchFlags _cuda_getCompiledVersion _cuda_getAllocatorBackend _cuda_get_cudnn_benchmark_limit "
    "_cuda_set_cudnn_benchmark_limit _cuda_get_conv_benchmark_empty_cache _accelerator_getAllocatorSettings "
    "_accelerator_setAllocatorSettings _cuda_cudaCachingAllocator_set_allocator_settings _nccl_version "
    "_nccl_version_suffix"
).split()
# There are no caches, workspaces or statistics of pinned memory that these could reset.
_WITHOUT_EFFECT = (
    "_cuda_init _cuda_emptyCache _cuda_ipc_collect _cuda_clearCublasWorkspaces _cuda_cudaCachingAllocator_enable "
    "_cuda_resetAccumulatedHostMemoryStats _cuda_resetPeakHostMemoryStats _accelerator_emptyCache "
    "_accelerator_emptyHostCache _host_emptyCache"
).split()

_REMOVE = "remove the call"
_GRAPHS = "CUDA graphs", "run the captured code directly"
_ALLOCATOR = "CUDA's allocator", "create tensors as usual"
_HISTORY = "the history of allocations", "use torch.cuda.max_memory_allocated"
_KERNELS = "custom CUDA kernels", "use PyTorch's operators"
_DIRECT = "copies between the GPUs of one process", "use torch.distributed"
_HANDLES = "handles of CUDA's libraries", "use PyTorch's operators and streams"
_NVML = "NVML", "use torch.cuda.get_device_properties or torch.cuda.mem_get_info"
_TRITON = "Triton kernels", "use PyTorch's operators, or set TRITON_INTERPRET=1"
_PROFILER = (
    "torch.profiler records no CUDA activity, and its durations are those of the host; set output.trace for a "
    "simulated timeline"
)
# What an entry point belongs to and what to do instead, by a part of its name.
_FEATURES = {
    "graph": _GRAPHS,
    **dict.fromkeys(["history", "snapshot", "metadata"], _HISTORY),
    **dict.fromkeys(["alloc", "pool", "memorystats"], _ALLOCATOR),
    "jiterator": _KERNELS,
    "capability": ("the data types that a GPU supports", "use torch.cuda.get_device_capability"),
    "tun": ("TunableOp", _REMOVE),
    "gds": ("GPUDirect Storage", "use torch.save and torch.load"),
    **dict.fromkeys(["handle", "external", "rawstream"], _HANDLES),
    **dict.fromkeys(["nccl", "broadcast", "gather", "scatter"], _DIRECT),
}
_CLASSES = {
    **dict.fromkeys(["cuda.CUDAGraph", "cuda.graph", "accelerator.Graph"], _GRAPHS),
    **dict.fromkeys(["cuda.MemPool", "cuda.HostMemPool", "cuda.LocalizedAllocator"], _ALLOCATOR),
    "cuda.CUDAPluggableAllocator": _ALLOCATOR,
    "cuda.ExternalStream": _HANDLES,
    "cuda.GreenContext": ("green contexts", "use torch.cuda.Stream"),
}
_FUNCTIONS = {  # of torch.cuda
    **dict.fromkeys(["_get_pynvml_handler", "list_gpu_processes"], _NVML),
    "_compile_kernel": _KERNELS,
    "make_graphed_callables": _GRAPHS,
    "use_mem_pool": _ALLOCATOR,
}
_LIBRARIES = {"libnvidia-ml": _NVML, "libcuda": ("direct calls of the CUDA driver", "use torch.cuda")}

caught: dict[str, None] = {}  # the notes of `refusal`


class Driver(Protocol):
    synchronize: Callable[[], None]

    def device(self) -> int: ...

    def exchange_device(self, index: int) -> int: ...

    def stream(self, index: int) -> Any: ...

    def set_stream(self, stream_id: int, device_index: int, device_type: int = ...) -> None: ...


def message(what: str, remedy: str) -> str:
    return f"consim doesn't simulate {what}; {remedy}, or launch on a host with a GPU"


def refusal(text: str) -> NotImplementedError:
    """Returns the error to raise. If the program catches it, the run ends with a note."""
    caught[f"the program continued after this error, so it may not act as on a real cluster: {text}"] = None
    return NotImplementedError(text)


def unsupported(what: str, way_out: str) -> NotImplementedError:
    """Returns the error for an operator, or a use of one, that has no CPU version."""
    return refusal(f"consim doesn't simulate {what} on a host without a GPU; {way_out}, or run on a GPU")


def rejection(what: str, remedy: str) -> Callable[..., NoReturn]:
    def reject(*args: Any, **kwargs: Any) -> NoReturn:
        raise refusal(message(what, remedy))

    return reject


def index_of(device: Any) -> int:
    return int(_cuda._get_device_index(device, optional=True))


def simulate(driver: Driver, notes: dict[str, None]) -> None:
    simulated = {**_devices_and_streams(driver), **_settings(notes), **_copies()}
    simulated.update(dict.fromkeys(_WITHOUT_EFFECT, _constant(None)))
    for name, value in list(vars(_C).items()):
        is_entry = name.startswith(_PREFIXES) or name in _COPIES
        if is_entry and not (isinstance(value, type) or name in _WITHOUT_DRIVER or name in simulated):
            feature = next((one for part, one in _FEATURES.items() if part in name.lower()), None)
            substitute_everywhere(_C, name, rejection(*feature or (f"torch._C.{name}", _REMOVE)))
    substitute_everywhere(_C, "_get_accelerator", _constant(torch.device("cuda")))
    for name, function in simulated.items():
        vars(_C).setdefault(name, None)  # which depends on the build; under a new name, it would be rejected above
        substitute_everywhere(_C, name, _distinct(function))
    for path, feature in _CLASSES.items():
        with contextlib.suppress(AttributeError):  # in an older version
            operator.attrgetter(path)(torch).__new__ = staticmethod(rejection(*feature))
    _replace_runtime()
    _reject_other_libraries(notes)
    _profile_only_the_host(notes)


def _constant(value: Any) -> Callable[..., Any]:
    return lambda *args, **kwargs: value


def _distinct(function: Callable[..., Any]) -> Callable[..., Any]:
    """PyTorch's compiler tells the entry points apart by their identity."""
    return lambda *args, **kwargs: function(*args, **kwargs)


def _devices_and_streams(driver: Driver) -> dict[str, Any]:
    def ids(stream: Any) -> tuple[int, int, int]:
        return stream.stream_id, stream.device_index, stream.device_type

    def set_device(index: int) -> None:
        _cuda._lazy_init()
        driver.exchange_device(index)

    exchanges = [f"_{kind}_{name}Device" for kind in ("cuda", "accelerator") for name in ("exchange", "maybeExchange")]
    return {
        "_accelerator_getAccelerator": _constant(torch.device("cuda")),
        **dict.fromkeys(["_cuda_getDevice", "_accelerator_getDeviceIndex"], driver.device),
        **dict.fromkeys(["_cuda_setDevice", "_accelerator_setDeviceIndex"], set_device),
        **dict.fromkeys(exchanges, driver.exchange_device),
        **dict.fromkeys(["_cuda_synchronize", "_accelerator_synchronizeDevice"], lambda *index: driver.synchronize()),
        **dict.fromkeys(["_cuda_isInBadFork", "_cuda_isCurrentStreamCapturing"], _constant(False)),
        **dict.fromkeys(["_cuda_isHistoryEnabled", "_cuda_cudaCachingAllocator_is_enabled"], _constant(False)),
        "_cuda_getDeviceCount": _cuda.device_count,
        "_cuda_hasPrimaryContext": lambda index: _cuda.is_initialized() and index == driver.device(),
        "_accelerator_isAllocatorInitialized": _constant(True),
        "_accelerator_getDefaultGenerator": lambda index: _cuda.default_generators[index],
        "_accelerator_getStream": driver.stream,
        "_accelerator_setStream": lambda stream: driver.set_stream(*ids(stream)),
        "_cuda_getCurrentStream": lambda index: ids(driver.stream(index)),
        "_cuda_getDefaultStream": lambda index: (0, index, driver.stream(index).device_type),
        "_cuda_setStream": driver.set_stream,
    }


def _copies() -> dict[str, Any]:
    """Returns the entry points of `torch.nn.parallel.comm`, which for a single GPU only move tensors."""

    def only(values: Sequence[Any]) -> Any:
        return values[0] if len(values) == 1 else rejection(*_DIRECT)()

    return {
        "_scatter": lambda tensor, devices, *options: [tensor.to(only(devices), non_blocking=True)],
        "_gather": lambda tensors, dim, index: only(tensors).to("cpu" if index == -1 else index, copy=True),
        "_broadcast": lambda tensor, devices: [tensor.to(only(devices), non_blocking=True)],
        "_broadcast_coalesced": lambda tensors, devices, size: [[one.to(only(devices)) for one in tensors]],
    }


def _settings(notes: dict[str, None]) -> dict[str, Any]:
    """Returns the entry points of settings that are only remembered, which a note says."""
    values = {"set_per_process_memory_fraction": 1.0, "set_sync_debug_mode": 0}

    def change(name: str, value: Any, *device: Any) -> None:
        if value != values[name]:
            values[name], notes[f"torch.cuda.{name} has no effect without a real GPU"] = value, None

    fraction, debug_mode = values
    return {
        "_cuda_setMemoryFraction": functools.partial(change, fraction),
        "_cuda_getMemoryFraction": lambda device: values[fraction],
        "_cuda_set_sync_debug_mode": functools.partial(change, debug_mode),
        "_cuda_get_sync_debug_mode": lambda: values[debug_mode],
    }


class _Rejecting(SimpleNamespace):
    """Has only the given attributes. `_feature` says what the others belong to."""

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):
            raise AttributeError(name)
        what, remedy = self._feature
        return rejection(what.format(name), remedy)


def _replace_runtime() -> None:
    """Replaces what `torch.cuda` keeps outside of `torch._C`."""
    errors = getattr(_cuda._cudart, "cudaError", SimpleNamespace(success=0))
    succeeding = ("cudaProfilerStart", "cudaProfilerStop", "cudaHostRegister", "cudaHostUnregister")
    runtime = _Rejecting(**dict.fromkeys(succeeding, _constant(errors.success)), _feature=("{}", _REMOVE))
    runtime.cudaError, runtime.cudaMemGetInfo = errors, _cuda.mem_get_info
    runtime.cudaGetErrorString = getattr(_cuda._cudart, "cudaGetErrorString", str)
    replace(_cuda, _cudart=runtime, _is_in_bad_fork=_C._cuda_isInBadFork)
    replace(_cuda, _exchange_device=_C._cuda_exchangeDevice, _maybe_exchange_device=_C._cuda_maybeExchangeDevice)
    with optional("torch.cuda.is_current_stream_capturing"):
        replace(_cuda.graphs, _cuda_isCurrentStreamCapturing=_C._cuda_isCurrentStreamCapturing)
    marks = ("rangePushA", "rangePop", "rangeStartA", "rangeEnd", "markA", "deviceRangeStart", "deviceRangeEnd")
    with optional("torch.cuda.nvtx.range_push"):
        replace(_cuda.nvtx, _nvtx=SimpleNamespace(**dict.fromkeys(marks, _constant(0))))
    # A deferred seed would restart the CPU's generator later. So callbacks run at once, and the launcher's never.
    substitute_everywhere(_cuda, "_lazy_call", lambda callable, **kwargs: callable())
    replace(_cuda, _queued_calls=[], _lazy_seed_tracker=type(_cuda._lazy_seed_tracker)())
    for name, feature in _FUNCTIONS.items():
        if isinstance(original := getattr(_cuda, name, None), type):  # PyTorch's compiler reads its attributes
            original.__new__ = staticmethod(rejection(*feature))  # type: ignore[method-assign]
        elif original:
            substitute_everywhere(_cuda, name, rejection(*feature))


@optional("torch.profiler.profile")
def _profile_only_the_host(notes: dict[str, None]) -> None:
    """PyTorch's profiler calls the driver from C++."""

    def create(original: Callable[..., None], profile: Any, *args: Any, **kwargs: Any) -> None:
        if kwargs.get("use_cuda") or kwargs.get("use_device") == "cuda":
            notes[_PROFILER] = None
            kwargs.pop("use_cuda", None)
            kwargs.update(use_device=None, use_cpu=True)
        original(profile, *args, **kwargs)

    wrap(torch.autograd.profiler.profile, "__init__", create)


def _reject_other_libraries(notes: dict[str, None]) -> None:
    def load(original: Callable[..., None], library: Any, name: Any, *args: Any, **kwargs: Any) -> None:
        if feature := _LIBRARIES.get(os.path.basename(str(name)).partition(".")[0]):
            notes[message(*feature)] = None  # since callers often catch the error
            raise OSError(message(*feature))
        original(library, name, *args, **kwargs)

    wrap(ctypes.CDLL, "__init__", load)
    if nvml := sys.modules.get("pynvml"):  # it replaces that error by its own, and may have loaded the library
        nvml.NVMLError._errcode_to_string[nvml.NVML_ERROR_LIBRARY_NOT_FOUND] = message(*_NVML)
        vars(nvml).update(nvmlLib=None, _nvmlGetFunctionPointer_cache={})
    with contextlib.suppress(ImportError):
        _replace_tritons_driver(notes)


def _replace_tritons_driver(notes: dict[str, None]) -> None:
    def interpret(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        notes["the kernels that Triton's interpreter runs aren't timed, so the simulated time is too short"] = None
        if any(getattr(one, "dtype", None) is torch.bfloat16 for one in (*args, *kwargs.values())):
            notes["Triton's interpreter gets bfloat16 tensors, whose arithmetic it may compute wrongly"] = None
        return original(*args, **kwargs)

    importlib.import_module("triton.runtime").driver.set_active(active := _Rejecting(_feature=_TRITON))
    if os.environ.get("TRITON_INTERPRET") == "1":
        active.get_benchmarker = _constant(_constant([0.0] * 3))  # so that autotuning takes the first configuration
        wrap(importlib.import_module("triton.runtime.interpreter").GridExecutor, "__call__", interpret)
