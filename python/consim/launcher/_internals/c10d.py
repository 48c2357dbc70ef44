"""The private interfaces of process groups and futures."""

from __future__ import annotations

import importlib
import inspect
import traceback
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any, NoReturn

import torch
import torch.distributed as dist

from consim.launcher._internals.driver import refusal
from consim.launcher._internals.patching import wrap

_BACKEND = "simulated"  # replaces all others
_FORMER_METHODS = {
    "_allgather_base": "all_gather_single",
    "allgather_into_tensor_coalesced": "all_gather_single_coalesced",
    "_reduce_scatter_base": "reduce_scatter_single",
    "reduce_scatter_tensor_coalesced": "reduce_scatter_single_coalesced",
    "alltoall_base": "all_to_all_single",
    "gather_into_tensor": "gather_single",
}
Future = torch._C.Future  # the class of all futures, including those that `then` returns
is_done = Future.done


class Work(dist.Work):
    def synchronize(self) -> None:
        self.wait()

    def _source_rank(self) -> int:
        return int(self.source_rank())


class _Batch(Work):
    """The handle of all requests within a `_coalescing_manager`."""

    def __init__(self, works: list[Any]) -> None:
        super().__init__()
        self._works = works

    def wait(self, timeout: Any = None) -> bool:
        for work in self._works:
            work.wait(timeout)
        return True

    def is_completed(self) -> bool:
        return all(work.is_completed() for work in self._works)

    def get_future(self) -> Any:
        futures = [work.get_future() for work in self._works]
        return torch.futures.collect_all(futures).then(lambda _: [one for part in futures for one in part.value()])


class ProcessGroup(dist.ProcessGroup):
    """A group without a C++ backend, which would otherwise hold these properties."""

    _device_types = [torch.device("cpu")]
    is_eager = False  # whether it has a `device_id`, with which NCCL's communicator is created at once

    def __init_subclass__(cls) -> None:
        for former, name in _FORMER_METHODS.items():
            setattr(cls, former, getattr(cls, name))

    def __init__(self, store: Any, rank: int, size: int, name: str) -> None:
        super().__init__(rank, size)
        self._store, self._name, self._description = store, name, ""
        self._batch: list[Work] | None = None

    def on_post(self, work: Work) -> None:
        """Must see every request of the group."""
        if self._batch is not None:
            self._batch.append(work)

    def ranks_of_send(self) -> int:
        """Returns the size of NCCL's communicator for a send that starts now.

        Outside a batch, ProcessGroupNCCL creates one for the two peers, unless the group's own is eager.
        """
        callers = (frame.f_code.co_name for frame, _ in traceback.walk_stack(None))
        return self.size() if self.is_eager or self._batch is not None or "batch_isend_irecv" in callers else 2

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
        return SimpleNamespace(supports_coalescing=False, supports_splitting=True, name=self.getBackendName)

    def get_backend(self, device: Any) -> Any:
        raise NotImplementedError("consim launch doesn't support get_backend_impl, since no real backend exists")

    def set_timeout(self, timeout: Any) -> None:
        """Does nothing, since timeouts never expire."""

    def _start_coalescing(self, device: Any) -> None:
        self._batch = []

    def _end_coalescing(self, device: Any) -> Work:
        works, self._batch = self._batch or [], None
        return _Batch(works)


def check_backend(backend: str) -> None:
    """Accepts the backends that PyTorch knows, whether or not it was built with them."""
    known = [name for name in dist.Backend.backend_list if name not in ("fake", _BACKEND)]
    if any(one.rpartition(":")[2] not in known for one in backend.lower().split(",")):
        raise ValueError(f"consim launch doesn't simulate the backend {backend}; expected gloo, nccl, mpi or ucc")


def reject_real_backends() -> None:
    """A backend that a program constructs itself would communicate through the host, in no simulated time."""

    def reject(backend: Any, *args: Any, **kwargs: Any) -> NoReturn:
        raise refusal(
            f"consim doesn't simulate a {type(backend).__name__} that the program constructs itself; use "
            "init_process_group and new_group"
        )

    classes: Any = torch._C._distributed_c10d
    for name, one in vars(classes).items():
        if name.startswith("ProcessGroup") and isinstance(one, type) and issubclass(one, classes.Backend):
            one.__init__ = reject  # type: ignore[misc]


def name_backend(group: Any, backend: str, device_id: Any) -> None:
    """Sets what `get_backend` and `get_backend_config` return. Groups inherit the default group's `device_id`."""
    group.is_eager = device_id is not None or getattr(dist.group.WORLD, "is_eager", False)
    world = dist.distributed_c10d._world
    world.pg_map[group] = dist.Backend(backend), world.pg_map[group][1]
    world.pg_backend_config[group] = str(dist.BackendConfig(dist.Backend(backend)))


def backend_of(group: Any) -> str:
    """Returns the name that `name_backend` has set, or "" for a group that was made in C++."""
    return str(dist.distributed_c10d._world.pg_map.get(group, [""])[0])


def register_backends(make: Callable[[str, tuple[int, ...], Any], ProcessGroup]) -> None:
    """Makes new groups with `make(group name, global ranks, store)`."""
    c10d: Any = dist.distributed_c10d

    def create(options: Any, backend_options: Any) -> ProcessGroup:
        ranks = tuple(options.global_ranks_in_group or range(options.group_size))
        return make(options.group_id, ranks, options.store)

    def new_group(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        given = inspect.signature(original).bind(*args, **kwargs).arguments
        if given["backend"] != "fake":  # which a mesh may give to the dimensions that it doesn't use
            check_backend(str(given["backend"]))
        group, store = original(**{**given, "backend": _BACKEND, "device_id": None})
        if isinstance(group, ProcessGroup):
            name_backend(group, given["backend"], given.get("device_id"))
        return group, store

    dist.Backend.register_backend(_BACKEND, create, extended_api=True, devices=["cpu", "cuda"])
    wrap(c10d, "_new_process_group_helper", new_group)
    vars(c10d)["_maybe_attach_flight_recorder"] = lambda *args, **kwargs: None  # it needs a C++ backend
    if hasattr(ddp := torch.nn.parallel.DistributedDataParallel, "_register_builtin_comm_hook"):
        wrap(ddp, "_register_builtin_comm_hook", _register_python_hook)


def _register_python_hook(original: Callable[..., None], model: Any, comm_hook_type: Any) -> None:
    """Registers the Python version of a built-in hook, since C++ can't read the value of a Python future."""
    hooks = importlib.import_module("torch.distributed.algorithms.ddp_comm_hooks.default_hooks")
    model.register_comm_hook(model.process_group, getattr(hooks, f"{comm_hook_type.name.lower()}_hook"))


def premultiplier(reduction: Any) -> Any:
    """Returns the factor of `ReduceOp.PREMUL_SUM`."""
    factor = reduction.__getstate__()[1]
    return factor[0] if isinstance(factor, list) else factor
