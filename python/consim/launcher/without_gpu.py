"""Stand-ins for the parts of PyTorch that work only on a GPU."""

from __future__ import annotations

import collections
import contextlib
import inspect
import warnings
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.distributed import device_mesh, fsdp, pipelining  # type: ignore[attr-defined]

from consim.launcher.clock import Clock, Globals, replace_for_own_code
from consim.launcher.torch_internals import allow_sync_batch_norm_on_cpu, wrap, wrap_everywhere

_NAME, _MEMORY = "simulated GPU", 16 << 30


def install(clock: Clock, actual: Callable[[Any], Any], imported: Globals) -> None:
    """`actual` maps a device to the one that replaces it."""
    stream, cpu = _Stream(clock), torch.device("cpu")
    constants: dict[str, Any] = {
        **dict.fromkeys(["memory_allocated", "max_memory_allocated", "memory_reserved", "max_memory_reserved"], 0),
        **dict.fromkeys(["current_stream", "default_stream"], stream),
        **dict.fromkeys(["get_device_name", "memory_summary"], _NAME),
        "stream": contextlib.nullcontext(),
        "reset_peak_memory_stats": None,
        "memory_stats": collections.defaultdict(int),
        "mem_get_info": (_MEMORY, _MEMORY),
        "is_bf16_supported": True,
        "get_device_capability": (8, 0),
        "get_device_properties": SimpleNamespace(name=_NAME, major=8, minor=0, total_memory=_MEMORY),
    }
    for key, value in constants.items():
        replace_for_own_code(torch.cuda, key, lambda *args, _value=value, **kwargs: _value, imported)
    wrap(torch.cuda, "get_rng_state", lambda _, device=None: torch.get_rng_state())
    wrap(torch.cuda, "set_rng_state", lambda _, new_state, device=None: torch.set_rng_state(new_state))
    for kind in ("Float", "Double", "Half", "Long", "Int", "Byte", "Bool"):
        setattr(torch.cuda, f"{kind}Tensor", getattr(torch, f"{kind}Tensor"))
    _replace_class(torch.cuda, "Event", lambda *args, **kwargs: _Event(clock))
    _replace_class(torch.cuda, "Stream", lambda *args, **kwargs: stream)
    _replace_class(torch.cuda, "device", lambda device: contextlib.nullcontext())
    _replace_class(torch, "Generator", lambda device="cpu", make=torch.Generator: make(actual(device)))
    wrap(Tensor, "pin_memory", lambda _, tensor, *args, **kwargs: tensor)
    wrap(Tensor, "record_stream", lambda *args: None)
    wrap(fsdp.FullyShardedDataParallel, "__init__", _with(device_id=cpu))
    wrap(pipelining.PipelineStage, "__init__", _with(device=cpu))
    wrap_everywhere(device_mesh, "init_device_mesh", _with(device_type="cpu"))
    wrap(nn.SyncBatchNorm, "forward", _sync_batch_norm)
    allow_sync_batch_norm_on_cpu()
    warnings.filterwarnings("ignore", ".*(CUDA is not available|'pin_memory' argument is set)")  # the run has a note


def _with(**arguments: Any) -> Callable[..., Any]:
    """Returns a wrapper that overrides these arguments."""

    def wrapper(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        call = inspect.signature(original).bind(*args, **kwargs)
        call.arguments.update(arguments)
        return original(*call.args, **call.kwargs)

    return wrapper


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


def _replace_class(owner: Any, name: str, make: Callable[..., Any]) -> None:
    """Replaces a constructor by a class that still works in annotations and `isinstance`."""
    original = getattr(owner, name)
    methods = {
        "__call__": lambda cls, *args, **kwargs: make(*args, **kwargs),
        "__instancecheck__": lambda cls, value: isinstance(value, original),
        "__getattr__": lambda cls, key: getattr(original, key),
    }
    setattr(owner, name, type("Constructor", (type,), methods)(name, (), {"__module__": owner.__name__}))


class _Event:
    def __init__(self, clock: Clock) -> None:
        self._clock, self._time = clock, 0

    def record(self, stream: Any = None) -> None:
        self._time = self._clock.read()

    def elapsed_time(self, end: _Event) -> float:
        return (end._time - self._time) / 1e6

    def query(self, stream: Any = None) -> bool:
        return True

    synchronize = wait = query


class _Stream(contextlib.nullcontext):  # type: ignore[type-arg]
    """The only stream of the device, so there is nothing to wait for."""

    def __init__(self, clock: Clock) -> None:
        super().__init__(self)
        self._clock = clock

    def record_event(self, event: _Event | None = None) -> _Event:
        event = event or _Event(self._clock)
        event.record()
        return event

    def wait_stream(self, other: Any = None) -> None:
        if self._clock.rank:
            self._clock.rank.note("CUDA streams don't overlap in simulated time; only async_op and isend do")

    synchronize = wait_event = wait_stream
