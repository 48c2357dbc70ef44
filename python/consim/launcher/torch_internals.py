"""Every private interface of PyTorch that the launcher uses, apart from the operator counter's."""

from __future__ import annotations

import contextlib
import functools
import importlib
import inspect
import sys
import threading
import traceback
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import torch
import torch._dynamo  # optimizers import it; doing so before the fork saves each rank seconds and over 100 MB
import torch.distributed as dist
from torch.distributed.tensor import _random as tensor_random
from torch.nn.attention import flex_attention
from torch.utils import checkpoint
from torch.utils._python_dispatch import _disable_current_modes  # type: ignore[attr-defined]
from torch.utils.data.dataloader import _BaseDataLoaderIter

from consim.launcher.callers import substitute_everywhere

_BACKEND = "simulated"  # replaces all others

MOVES = {torch.Tensor.to: 1, torch._C._nn._parse_to: 0}  # functions, and the position of their device argument

_FORMER_METHODS = {
    "_allgather_base": "all_gather_single",
    "allgather_into_tensor_coalesced": "all_gather_single_coalesced",
    "_reduce_scatter_base": "reduce_scatter_single",
    "reduce_scatter_tensor_coalesced": "reduce_scatter_single_coalesced",
    "alltoall_base": "all_to_all_single",
    "gather_into_tensor": "gather_single",
}

DataLoaderIterator = _BaseDataLoaderIter
Future = torch._C.Future  # the class of all futures, including those that `then` returns
has_memory = torch._C._has_storage
is_done = Future.done
next_node_number = torch._C._autograd._get_sequence_nr  # type: ignore[attr-defined]
without_dispatch_modes = _disable_current_modes
without_function_modes = torch._C.DisableTorchFunction


def wrapped(original: Any, wrapper: Callable[..., Any]) -> Any:
    @functools.wraps(original)
    def replacement(*args: Any, **kwargs: Any) -> Any:
        return wrapper(original, *args, **kwargs)

    return replacement


def wrap(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Replaces a function by `wrapper(original, *args, **kwargs)`."""
    setattr(owner, name, wrapped(getattr(owner, name), wrapper))


def wrap_everywhere(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Like `wrap`, and also in the modules that have imported the function by name."""
    substitute_everywhere(owner, name, wrapped(getattr(owner, name), wrapper))


def changing(**changes: Callable[[Any], Any]) -> Callable[..., Any]:
    """Returns a wrapper that passes these arguments, or their defaults, through the given functions."""

    def wrapper(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        call = inspect.signature(original).bind(*args, **kwargs)
        call.apply_defaults()
        call.arguments.update({name: change(call.arguments[name]) for name, change in changes.items()})
        return original(*call.args, **call.kwargs)

    return wrapper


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
        return SimpleNamespace(supports_coalescing=False, supports_splitting=True, name=self.getBackendName)

    def get_backend(self, device: Any) -> Any:
        raise NotImplementedError("consim launch doesn't support get_backend_impl, since no real backend exists")

    def set_timeout(self, timeout: Any) -> None:
        """Does nothing, since timeouts never expire."""

    def _start_coalescing(self, device: Any) -> None:
        raise NotImplementedError("consim launch doesn't support _coalescing_manager with a device")


def check_backend(backend: str) -> None:
    """Accepts the backends that PyTorch knows, whether or not it was built with them."""
    known = [name for name in dist.Backend.backend_list if name not in ("fake", _BACKEND)]  # type: ignore[attr-defined]
    if any(one.rpartition(":")[2] not in known for one in backend.lower().split(",")):
        raise ValueError(f"consim launch doesn't simulate the backend {backend}; expected gloo, nccl, mpi or ucc")


def name_backend(group: Any, backend: str) -> None:
    """Sets what `get_backend` and `get_backend_config` return."""
    world = dist.distributed_c10d._world  # type: ignore[attr-defined]
    world.pg_map[group] = dist.Backend(backend), world.pg_map[group][1]
    world.pg_backend_config[group] = str(dist.BackendConfig(dist.Backend(backend)))  # type: ignore[attr-defined]


def backend_of(group: Any) -> str:
    """Returns the name that `name_backend` has set, or "" for a group that was made in C++."""
    return str(dist.distributed_c10d._world.pg_map.get(group, [""])[0])  # type: ignore[attr-defined]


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
            name_backend(group, given["backend"])
        return group, store

    dist.Backend.register_backend(_BACKEND, create, extended_api=True, devices=["cpu", "cuda"])  # type: ignore[call-arg]
    wrap(c10d, "_new_process_group_helper", new_group)
    vars(c10d)["_maybe_attach_flight_recorder"] = lambda *args, **kwargs: None  # it needs a C++ backend
    wrap(torch.nn.parallel.DistributedDataParallel, "_register_builtin_comm_hook", _register_python_hook)


def _register_python_hook(original: Callable[..., None], model: Any, comm_hook_type: Any) -> None:
    """Registers the Python version of a built-in hook, since C++ can't read the value of a Python future."""
    hooks = importlib.import_module("torch.distributed.algorithms.ddp_comm_hooks.default_hooks")
    model.register_comm_hook(model.process_group, getattr(hooks, f"{comm_hook_type.name.lower()}_hook"))


def premultiplier(reduction: Any) -> Any:
    """Returns the factor of `ReduceOp.PREMUL_SUM`."""
    factor = reduction.__getstate__()[1]
    return factor[0] if isinstance(factor, list) else factor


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


def is_in_custom_function() -> bool:
    """Whether the forward or backward method of an `autograd.Function` is running."""
    if is_in_backward():
        return not is_moving_gradients()
    return not (torch._C._is_fwd_grad_enabled() or torch.is_inference_mode_enabled())  # type: ignore[attr-defined]


def scalar_divisors(node: Any) -> list[float]:
    """Returns the numbers by which a scalar was divided after its last reduction, given its `grad_fn`."""
    divisors = []
    while node is not None and not any(len(one.shape) for one in node._input_metadata):
        if node.name().startswith("DivBackward"):
            divisors.append(float(node._saved_other))
        node = node.next_functions[0][0] if node.next_functions else None
    return divisors


def node_number() -> int:
    """Returns the number of the autograd node that is running, or −1."""
    node = torch._C._current_autograd_node()  # type: ignore[attr-defined]
    return -1 if node is None else int(node._sequence_nr())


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


def use_streams_on_cpu(stream: type, event: type, default: Any) -> None:
    """Gives `torch.cpu` these classes instead of its own, which do nothing. FSDP uses them on a CPU."""
    vars(torch.cpu).update(Stream=stream, Event=event, _default_cpu_stream=default, _current_stream=default)  # type: ignore[attr-defined]


def set_cpu_stream(stream: Any) -> None:
    vars(torch.cpu)["_current_stream"] = stream  # type: ignore[attr-defined]


def checkpoint_as_on_gpu(is_wanted: Callable[[], bool]) -> None:
    """Shows the policies of selective checkpointing the GPU's attention operator instead of the CPU's."""
    aten = torch.ops.aten
    on_cpu, on_gpu = aten._scaled_dot_product_flash_attention_for_cpu, aten._scaled_dot_product_flash_attention

    def translated(policy: Any) -> Any:
        if not is_wanted():
            return policy
        if isinstance(policy, list):
            return policy + [on_cpu.default] * (on_gpu.default in policy)
        return lambda context, op, *a, **k: policy(context, on_gpu.default if op is on_cpu.default else op, *a, **k)

    wrap_everywhere(checkpoint, "create_selective_checkpoint_contexts", changing(policy_fn_or_list=translated))


def is_preparing_pipeline() -> bool:
    """Whether a pipeline stage is running trial passes, on uninitialized tensors, to learn their shapes."""
    if "torch.distributed.pipelining" not in sys.modules:
        return False
    codes = (frame.f_code for frame, _ in traceback.walk_stack(sys._getframe()))
    return any("/pipelining/" in code.co_filename and "inference" in code.co_name for code in codes)


def allow_gpu_features_on_cpu() -> None:
    """Removes the checks that reject SyncBatchNorm in DDP, and the backward pass of FlexAttention."""
    wrap(flex_attention, "_validate_device", lambda *args: None)
    wrap(torch.nn.parallel.DistributedDataParallel, "_passing_sync_batchnorm_handle", lambda *args: None)


def is_sharded(parameter: torch.Tensor) -> bool:
    return any(hasattr(parameter, name) for name in ("placements", "_is_flat_param", "_fsdp_flattened"))


def local_shard(parameter: Any) -> torch.Tensor:
    shard: torch.Tensor = getattr(parameter, "_local_tensor", parameter)
    return shard


def translate_device_indices(actual: Callable[[int], int]) -> None:
    """Makes PyTorch's functions pass the index of each device that they are given through `actual`."""
    for name in ("torch._utils", "torch.cuda._utils", "torch.accelerator._utils"):
        module = importlib.import_module(name)
        wrap_everywhere(module, "_get_device_index", lambda original, *args, **kw: actual(original(*args, **kw)))


def select_when_initialized(index: Callable[[], int]) -> None:
    """Makes a GPU current as soon as this process or one of its forks initializes CUDA."""
    torch.cuda._lazy_call(lambda: torch._C._cuda_setDevice(index()))


def use_tracker(tracker: type, is_wanted: Callable[[], bool]) -> None:
    """Makes DTensors on the CPU draw their random numbers through an instance of this class, once that is wanted."""
    vars(tensor_random)["OffsetBasedRNGTracker"] = tracker
    wrap_everywhere(tensor_random, "is_rng_supported_mesh", lambda old, device_mesh: is_wanted() or old(device_mesh))


def operators_with(key: str) -> dict[str, str]:
    """Returns the ATen operators that have a kernel for a dispatch key, as {"sum.dim_IntList": "sum"}."""
    names = [one.removeprefix("aten::") for one in torch._C._dispatch_get_all_op_names() if one.startswith("aten::")]  # type: ignore[attr-defined]
    has_kernel = torch._C._dispatch_has_kernel_for_dispatch_key
    return {one: one.partition(".")[0] for one in names if has_kernel(f"aten::{one}", key)}


def operator(overload: str) -> Any:
    name, _, variant = overload.partition(".")
    return getattr(getattr(torch.ops.aten, name), variant or "default")


def after_cpu_autocast(keys: Any) -> Any:
    return keys.remove(torch._C.DispatchKey.AutocastCPU)  # type: ignore[attr-defined]


def without_cpu_autocast() -> contextlib.AbstractContextManager[Any]:
    keys: Any = torch._C.DispatchKeySet(torch._C.DispatchKey.AutocastCPU)  # type: ignore[attr-defined,call-arg]
    guard: contextlib.AbstractContextManager[Any] = torch._C._ExcludeDispatchKeyGuard(keys)  # type: ignore[attr-defined]
    return guard


def enter_everywhere(mode: Any) -> None:
    """Enters a function mode for good: in this thread, in later ones, and in the hooks of backward passes."""

    def within(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        with mode:
            return original(*args, **kwargs)

    wrap(threading.Thread, "_bootstrap_inner", within)
    wrap(torch.autograd, "_engine_run_backward", within)  # PyTorch leaves a mode while it handles `backward`
    mode.__enter__()


def use_foreach_on_cpu() -> None:
    """Makes optimizers and gradient clipping choose the multi-tensor operators that they would use on a GPU."""
    for name in ("torch.optim.optimizer", "torch.utils._foreach_utils"):
        wrap(importlib.import_module(name), "_get_foreach_kernels_supported_devices", lambda old: [*old(), "cpu"])


def leave_modes() -> None:
    """Stops counting operators for good, in a forked child."""
    with contextlib.suppress(RuntimeError):
        while torch._C._len_torch_dispatch_stack():
            torch._C._pop_torch_dispatch_stack(None)  # type: ignore[call-arg]
