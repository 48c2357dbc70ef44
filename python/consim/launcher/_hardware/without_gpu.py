"""Stand-ins for the parts of PyTorch that work only on a GPU."""

from __future__ import annotations

import itertools
import warnings
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor, nn
from torch.distributed import device_mesh, pipelining  # type: ignore[attr-defined]

from consim.launcher._hardware import autocast, sync_batch_norm
from consim.launcher._hardware.devices import Devices
from consim.launcher._hardware.shard_seeds import ShardSeeds
from consim.launcher._internals import gpu
from consim.launcher._internals.patching import changing, wrap, wrap_everywhere
from consim.launcher.callers import constructor

_WITHOUT_EFFECT = ("init", "empty_cache", "ipc_collect", "set_per_process_memory_fraction")


def install(devices: Devices) -> dict[tuple[Any, str], Callable[..., Any]]:
    """Returns the functions that replace those of PyTorch for its callers, by module and name."""
    default, cpu = Stream(), torch.device("cpu")
    gpu.use_streams_on_cpu(Stream, Event, default)
    wrap(torch.cuda, "get_rng_state", lambda _, device=None: torch.get_rng_state())
    wrap(torch.cuda, "set_rng_state", lambda _, new_state, device=None: torch.set_rng_state(new_state))
    for kind in ("Float", "Double", "Half", "BFloat16", "Long", "Int", "Short", "Char", "Byte", "Bool"):
        setattr(torch.cuda, f"{kind}Tensor", getattr(torch, f"{kind}Tensor"))
    torch.cuda.Stream = constructor(torch.cuda.Stream, Stream, Stream)  # type: ignore[misc,assignment]
    wrap(Tensor, "pin_memory", lambda _, tensor, *args, **kwargs: tensor)
    wrap(Tensor, "record_stream", lambda *args: None)
    wrap(pipelining.PipelineStage, "__init__", changing(device=lambda _: cpu))
    on_cpu = changing(device_type=lambda name: devices.actual(name) and "cpu")
    wrap_everywhere(device_mesh, "init_device_mesh", on_cpu)
    wrap(device_mesh.DeviceMesh, "__init__", on_cpu)
    wrap(nn.SyncBatchNorm, "forward", sync_batch_norm.forward)
    gpu.allow_gpu_features_on_cpu()
    gpu.use_tracker(ShardSeeds, devices.replaces_cuda)
    gpu.checkpoint_as_on_gpu(devices.replaces_cuda)
    autocast.install(devices.replaces_cuda)
    warnings.filterwarnings("ignore", ".*(CUDA is not available|'pin_memory' argument is set)")  # the run has a note

    def manual_seed(seed: int) -> None:
        if seed != torch.initial_seed():
            devices.notes["torch.cuda.manual_seed seeds the CPU's generator, which is the only one"] = None
        torch.manual_seed(seed)

    constants = {**dict.fromkeys(_WITHOUT_EFFECT), "default_stream": default, "is_current_stream_capturing": False}
    answers: dict[tuple[Any, str], Callable[..., Any]] = {
        (module, name): lambda *args, _value=value, **kwargs: _value  # type: ignore[misc]
        for module in (torch.cuda, torch.accelerator)  # type: ignore[attr-defined]
        for name, value in constants.items()
    }
    for module in (torch.cuda, torch.accelerator):  # type: ignore[attr-defined]
        answers[module, "current_stream"], answers[module, "set_stream"] = (
            current_stream,
            gpu.set_cpu_stream,
        )
    answers[torch.cuda, "stream"] = torch.cpu.stream  # type: ignore[attr-defined]
    answers.update({(torch.cuda.nvtx, name): lambda *args, **kw: 0 for name in ("range_push", "range_pop", "mark")})
    answers.update(dict.fromkeys([(torch.cuda, "manual_seed"), (torch.cuda, "manual_seed_all")], manual_seed))
    return {**answers, (torch.cuda, "initial_seed"): torch.initial_seed}


def current_stream(device: Any = None) -> Any:
    return torch.cpu.current_stream()  # type: ignore[attr-defined]


class Event:
    """An event of a device that has always finished its work. `Streams` adds the simulated time."""

    def __new__(cls, *args: Any, **kwargs: Any) -> Event:
        return object.__new__(cls)

    def query(self) -> bool:
        return True

    def record(self, stream: Any = None) -> None:
        pass

    synchronize = wait = record


class Stream:
    """A stream of that device. The first one is the default stream."""

    device, _numbers = torch.device("cuda"), itertools.count()

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        self.stream_id = self.cuda_stream = next(self._numbers)
        self._outer: list[Stream] = []

    def __enter__(self) -> Stream:
        self._outer.append(current_stream())
        gpu.set_cpu_stream(self)
        return self

    def __exit__(self, *error: Any) -> None:
        gpu.set_cpu_stream(self._outer.pop())

    def record_event(self, event: Any = None) -> Any:
        event = event or Event()
        event.record(self)
        return event

    def wait_event(self, event: Any) -> None:
        if event is not None:
            event.wait(self)

    def wait_stream(self, stream: Any) -> None:
        self.wait_event(stream.record_event())

    def query(self) -> bool:
        return True

    def synchronize(self) -> None:
        pass
