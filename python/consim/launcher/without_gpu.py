"""Stand-ins for the parts of PyTorch that work only on a GPU."""

from __future__ import annotations

import collections
import contextlib
import warnings
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.distributed import device_mesh, pipelining  # type: ignore[attr-defined]

from consim.launcher import autocast, torch_internals
from consim.launcher.callers import constructor
from consim.launcher.clock import Clock
from consim.launcher.devices import Devices
from consim.launcher.shard_seeds import ShardSeeds
from consim.launcher.torch_internals import wrap, wrap_everywhere

_MEMORY_COUNTS = ("memory_allocated", "max_memory_allocated", "memory_reserved", "max_memory_reserved")
_WITHOUT_EFFECT = (
    "init",
    "empty_cache",
    "ipc_collect",
    "set_stream",
    "set_per_process_memory_fraction",
    "reset_peak_memory_stats",
    "reset_accumulated_memory_stats",
    "reset_max_memory_allocated",
    "reset_max_memory_cached",
)


def install(clock: Clock, devices: Devices) -> dict[tuple[Any, str], Callable[..., Any]]:
    """Returns the functions that replace those of PyTorch for its callers, by module and name."""
    stream, cpu = _Stream(clock), torch.device("cpu")
    wrap(torch.cuda, "get_rng_state", lambda _, device=None: torch.get_rng_state())
    wrap(torch.cuda, "set_rng_state", lambda _, new_state, device=None: torch.set_rng_state(new_state))
    for kind in ("Float", "Double", "Half", "BFloat16", "Long", "Int", "Short", "Char", "Byte", "Bool"):
        setattr(torch.cuda, f"{kind}Tensor", getattr(torch, f"{kind}Tensor"))
    torch.cuda.Stream = constructor(torch.cuda.Stream, lambda *args, **kwargs: stream, _Stream)  # type: ignore[misc,assignment]
    wrap(Tensor, "pin_memory", lambda _, tensor, *args, **kwargs: tensor)
    wrap(Tensor, "record_stream", lambda *args: None)
    wrap(pipelining.PipelineStage, "__init__", torch_internals.changing(device=lambda _: cpu))
    on_cpu = torch_internals.changing(device_type=lambda name: devices.actual(name) and "cpu")
    wrap_everywhere(device_mesh, "init_device_mesh", on_cpu)
    wrap(device_mesh.DeviceMesh, "__init__", on_cpu)
    wrap(nn.SyncBatchNorm, "forward", _sync_batch_norm)
    torch_internals.allow_gpu_features_on_cpu()
    torch_internals.use_tracker(ShardSeeds, devices.replaces_cuda)
    autocast.install(devices.replaces_cuda)
    warnings.filterwarnings("ignore", ".*(CUDA is not available|'pin_memory' argument is set)")  # the run has a note

    def manual_seed(seed: int) -> None:
        if seed != torch.initial_seed():
            devices.notes["torch.cuda.manual_seed seeds the CPU's generator, which is the only one"] = None
        torch.manual_seed(seed)

    constants: dict[str, Any] = {
        **dict.fromkeys(_MEMORY_COUNTS, 0),
        **dict.fromkeys(_WITHOUT_EFFECT),
        **dict.fromkeys(["current_stream", "default_stream"], stream),
        "stream": contextlib.nullcontext(),
        "is_current_stream_capturing": False,
        "memory_summary": "consim doesn't simulate the memory of GPUs",
        "memory_stats": collections.defaultdict(int),
    }
    answers: dict[tuple[Any, str], Callable[..., Any]] = {
        (module, name): lambda *args, _value=value, **kwargs: _value  # type: ignore[misc]
        for module in (torch.cuda, torch.accelerator)  # type: ignore[attr-defined]
        for name, value in constants.items()
    }
    answers.update({(torch.cuda.nvtx, name): lambda *args, **kw: 0 for name in ("range_push", "range_pop", "mark")})
    answers.update(dict.fromkeys([(torch.cuda, "manual_seed"), (torch.cuda, "manual_seed_all")], manual_seed))
    return {**answers, (torch.cuda, "initial_seed"): torch.initial_seed}


class _Sum(torch.autograd.Function):
    @staticmethod
    def forward(context: Any, x: Tensor, group: Any) -> Tensor:
        context.group, total = group, x.clone()
        dist.all_reduce(total, group=group)
        return total

    @staticmethod
    def backward(context: Any, *gradients: Tensor) -> Any:
        return _Sum.apply(gradients[0], context.group), None


def _sync_batch_norm(original: Callable[..., Tensor], norm: Any, x: Tensor) -> Tensor:
    """Takes the statistics over all ranks, with one all-reduce in each pass."""
    if not (norm.training and dist.is_initialized()):
        return original(norm, x)
    rows = x.transpose(0, 1).flatten(1).double()
    sums = torch.stack([rows.sum(1), rows.square().sum(1), rows.new_full([len(rows)], rows.shape[1])])
    total, squares, count = _Sum.apply(sums, norm.process_group)
    mean, variance = total / count, squares / count - (total / count) ** 2
    if norm.track_running_stats:
        batches = int(norm.num_batches_tracked.add_(1))
        for running, new in ((norm.running_mean, mean), (norm.running_var, variance * count / (count - 1))):
            running.lerp_(new.detach().to(running.dtype), 1 / batches if norm.momentum is None else norm.momentum)
    y = (x.movedim(1, -1) - mean) * (variance + norm.eps).rsqrt()
    return (y * norm.weight + norm.bias if norm.affine else y).movedim(-1, 1).to(x.dtype)


class Event:
    """An event of a device that has always finished its work."""

    def __new__(cls, *args: Any, **kwargs: Any) -> Event:
        return object.__new__(cls)

    def query(self, stream: Any = None) -> bool:
        return True

    record = synchronize = wait = query


class _Stream(contextlib.nullcontext):  # type: ignore[type-arg]
    """The only stream of the device, so there is nothing to wait for."""

    device, cuda_stream = torch.device("cuda"), 0

    def __init__(self, clock: Clock) -> None:
        super().__init__(self)
        self._clock = clock

    def record_event(self, event: Any = None) -> Any:
        event = event or torch.cuda.Event()
        event.record()
        return event

    def query(self) -> bool:
        return True

    def wait_stream(self, other: Any = None) -> None:
        if self._clock.rank:
            self._clock.rank.note("CUDA streams don't overlap in simulated time; only async_op and isend do")

    synchronize = wait_event = wait_stream
