"""Every private interface of PyTorch that the launcher uses, apart from the operator counter's."""

from __future__ import annotations

import contextlib
import functools
import importlib
import inspect
import sys
import traceback
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import torch
import torch._dynamo  # optimizers import it; doing so before the fork saves each rank seconds and over 100 MB
import torch.distributed as dist
from torch.utils._python_dispatch import _disable_current_modes  # type: ignore[attr-defined]
from torch.utils.data.dataloader import _BaseDataLoaderIter

BACKENDS = ("gloo", "nccl")
_BACKEND = "simulated"  # replaces them

MOVES = {torch.Tensor.to: 1, torch._C._nn._parse_to: 0}  # functions, and the position of their device argument

_FORMER_METHODS = {
    "_allgather_base": "all_gather_single",
    "allgather_into_tensor_coalesced": "all_gather_single_coalesced",
    "_reduce_scatter_base": "reduce_scatter_single",
    "reduce_scatter_tensor_coalesced": "reduce_scatter_single_coalesced",
    "alltoall_base": "all_to_all_single",
}

DataLoaderIterator = _BaseDataLoaderIter
Future = torch._C.Future  # the class of all futures, including those that `then` returns
has_memory = torch._C._has_storage
is_done = Future.done
without_dispatch_modes = _disable_current_modes
without_function_modes = torch._C.DisableTorchFunction


def wrap(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Replaces a function by `wrapper(original, *args, **kwargs)`."""
    original = getattr(owner, name)

    @functools.wraps(original)
    def wrapped(*args: Any, **kwargs: Any) -> Any:
        return wrapper(original, *args, **kwargs)

    setattr(owner, name, wrapped)


def wrap_everywhere(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Like `wrap`, and also in the modules that have imported the function by name."""
    original = getattr(owner, name)
    wrap(owner, name, wrapper)
    for module in list(sys.modules.values()):
        if type(module) is type(sys) and vars(module).get(name) is original:
            setattr(module, name, getattr(owner, name))


class Work(dist.Work):
    def _source_rank(self) -> int:
        return int(self.source_rank())


class ProcessGroup(dist.ProcessGroup):
    """A group without a C++ backend, which would otherwise hold these properties."""

    _device_types = [torch.device("cpu")]

    def __init_subclass__(cls) -> None:
        for former, name in _FORMER_METHODS.items():
            setattr(cls, former, getattr(cls, name))

    def __init__(self, store: Any, rank: int, size: int, name: str) -> None:
        super().__init__(rank, size)  # type: ignore[call-arg]
        self._store, self._name, self._description = store, name, ""

    def getBackendName(self) -> str:
        return _BACKEND

    def getGroupName(self) -> str:
        return self._name

    def setGroupName(self, name: str) -> None:
        self._name = name

    def getGroupDesc(self) -> str:
        return self._description

    def setGroupDesc(self, description: str) -> None:
        self._description = description

    def get_group_store(self) -> Any:
        return self._store

    def _get_backend(self, device: Any) -> Any:
        return SimpleNamespace(supports_coalescing=False, supports_splitting=False, name=self.getBackendName)

    def _start_coalescing(self, device: Any) -> None:
        raise NotImplementedError("consim launch doesn't support _coalescing_manager with a device")


def register_backends(make: Callable[[str, tuple[int, ...], Any], ProcessGroup]) -> None:
    """Makes new groups with `make(group name, global ranks, store)`."""
    c10d: Any = dist.distributed_c10d

    def create(options: Any, backend_options: Any) -> ProcessGroup:
        ranks = tuple(options.global_ranks_in_group or range(options.group_size))
        return make(options.group_id, ranks, options.store)

    def new_group(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        given = inspect.signature(original).bind(*args, **kwargs).arguments
        group, store = original(**{**given, "backend": _BACKEND, "device_id": None})
        if isinstance(group, ProcessGroup):
            c10d._world.pg_map[group] = given["backend"], store  # for get_backend
        return group, store

    dist.Backend.register_backend(_BACKEND, create, extended_api=True, devices=["cpu", "cuda"])  # type: ignore[call-arg]
    wrap(c10d, "_new_process_group_helper", new_group)
    vars(c10d)["_maybe_attach_flight_recorder"] = lambda *args, **kwargs: None  # it needs a C++ backend


def is_in_backward() -> bool:
    return bool(torch._C._current_graph_task_id() != -1)  # type: ignore[attr-defined]


def before_end_of_backward(callback: Callable[[], Any]) -> None:
    """Calls back after the last gradient, or at once if that is already computed. Needs a running backward pass."""
    if torch._C._current_autograd_node() is not None:  # type: ignore[attr-defined]
        torch.autograd.Variable._execution_engine.queue_callback(callback)
    elif is_in_backward():
        callback()


def is_moving_gradients() -> bool:
    """Whether the backward pass is storing a parameter's gradient, or has computed all of them."""
    node = torch._C._current_autograd_node()  # type: ignore[attr-defined]
    return is_in_backward() if node is None else hasattr(node, "variable")


def is_inferring_shapes() -> bool:
    """Whether operators run on fake tensors, as when a DTensor plans its sharding."""
    return torch._C._get_dispatch_mode(torch._C._TorchDispatchModeKey.FAKE) is not None  # type: ignore[attr-defined]


def is_preparing_pipeline() -> bool:
    """Whether a pipeline stage is running trial passes, on uninitialized tensors, to learn their shapes."""
    if "torch.distributed.pipelining" not in sys.modules:
        return False
    codes = (frame.f_code for frame, _ in traceback.walk_stack(sys._getframe()))
    return any("/pipelining/" in code.co_filename and "inference" in code.co_name for code in codes)


def allow_sync_batch_norm_on_cpu() -> None:
    wrap(torch.nn.parallel.DistributedDataParallel, "_passing_sync_batchnorm_handle", lambda *args: None)


def is_sharded(parameter: torch.Tensor) -> bool:
    return any(hasattr(parameter, name) for name in ("placements", "_is_flat_param", "_fsdp_flattened"))


def use_foreach_on_cpu() -> None:
    """Makes optimizers and gradient clipping choose the multi-tensor operators that they would use on a GPU."""
    for name in ("torch.optim.optimizer", "torch.utils._foreach_utils"):
        wrap(importlib.import_module(name), "_get_foreach_kernels_supported_devices", lambda old: [*old(), "cpu"])


def leave_modes() -> None:
    """Stops counting operators for good, in a forked child."""
    with contextlib.suppress(RuntimeError):
        while torch._C._len_torch_dispatch_stack():
            torch._C._pop_torch_dispatch_stack(None)  # type: ignore[call-arg]
