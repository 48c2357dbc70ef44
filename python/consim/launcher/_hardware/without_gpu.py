"""Shows the simulated machine on a host whose CPU computes, to PyTorch's Python code just as to the program."""

from __future__ import annotations

import itertools
import threading
from collections.abc import Callable, Mapping
from typing import Any

import torch
from torch import Tensor, nn

from consim.launcher._hardware import attention, autocast, generators, sync_batch_norm
from consim.launcher._hardware.devices import OnCpu
from consim.launcher._hardware.placement import HOST
from consim.launcher._hardware.shard_seeds import ShardSeeds
from consim.launcher._hardware.streams import Streams
from consim.launcher._internals import driver, gpu
from consim.launcher._internals.patching import optional, replace, wrap, wrap_everywhere
from consim.launcher.callers import constructor, substitute_everywhere

_TENSOR_TYPES = ("Float", "Double", "Half", "BFloat16", "Long", "Int", "Short", "Char", "Byte", "Bool")
_CUDA = 1  # the number of the device type
_AnyStream: Any = torch.Stream


def install(
    devices: OnCpu,
    answers: Mapping[tuple[Any, str], Any],
    streams: Streams,
    synchronize: Callable[[], None],
    notes: dict[str, None],
) -> None:
    """`answers` has the functions that replace those of PyTorch, by module and name."""

    def wait(original: Callable[..., None], device: Any = None) -> None:
        if devices.place_of(device) != HOST:  # if there is a GPU, PowerSGD synchronizes its buckets' device, even a CPU
            original(device)

    wrap_everywhere(torch.cuda, "synchronize", wait)
    for (module, name), answer in answers.items():
        wrap_everywhere(module, name, lambda _, *args, _answer=answer, **kwargs: _answer(*args, **kwargs))
    driver.simulate(_Driver(devices, synchronize), notes)
    streams.install(Stream, Event, lambda: _selected.stream)
    substitute_everywhere(torch.cuda, "Stream", Stream)
    substitute_everywhere(torch.cuda, "Event", Event)
    replace(torch, Stream=constructor(_AnyStream, lambda *args, **kwargs: _any_stream(devices, *args, **kwargs)))
    _replace_generators(devices)
    _replace_tensor_types()
    with optional("torch.nn.SyncBatchNorm"):
        wrap(nn.SyncBatchNorm, "forward", sync_batch_norm.forward)
    gpu.allow_gpu_features_on_cpu()
    gpu.avoid_gpu_libraries()
    ShardSeeds.default = devices.generator
    gpu.use_tracker(ShardSeeds)
    gpu.checkpoint_as_on_gpu(lambda: devices.uses_cuda)
    wrap_everywhere(nn.functional, "scaled_dot_product_attention", attention.attend)
    autocast.install()


def _replace_generators(devices: OnCpu) -> None:
    def make(device: Any = "cpu") -> Any:
        if (place := devices.place_of(device)) is None or place == HOST:
            return generators.CpuGenerator(device)
        generator = generators.Generator()
        generator.index = place
        return generator

    replace(torch, Generator=constructor(generators.CpuGenerator, make))
    replace(torch.cuda, default_generators=(devices.generator.own,) * torch.cuda.device_count())


class _TensorType(type):
    """The class of `torch.cuda.FloatTensor` and its siblings."""

    is_cuda, is_sparse, layout = True, False, torch.strided
    on_cpu: Any

    def __call__(cls, *args: Any, device: Any = None) -> Any:
        return cls.on_cpu(*args).cuda(device)

    def __instancecheck__(cls, value: Any) -> bool:
        return isinstance(value, Tensor) and value.type() == f"torch.cuda.{cls.__name__}"


def _replace_tensor_types() -> None:
    def set_default(original: Callable[[Any], None], t: Any) -> None:
        name = t if isinstance(t, str) else f"{t.__module__}.{t.__name__}"
        original(name.replace("torch.cuda.", "torch."))
        torch.set_default_device("cuda" if name.startswith("torch.cuda.") else None)

    for name in vars(torch).keys() & {f"{kind}Tensor" for kind in _TENSOR_TYPES}:
        on_cpu = getattr(torch, name)
        vars(torch.cuda)[name] = _TensorType(name, (), dict(__module__="torch.cuda", on_cpu=on_cpu, dtype=on_cpu.dtype))
    with optional("torch.set_default_tensor_type"):
        wrap_everywhere(torch, "set_default_tensor_type", set_default)


class Event:
    """An event of a device that has always finished its work. `Streams` adds the simulated time."""

    device = torch.device("cuda")

    def __new__(cls, *args: Any, **kwargs: Any) -> Event:
        return object.__new__(cls)

    def query(self) -> bool:
        return True

    def record(self, stream: Any = None) -> None:
        pass

    synchronize = wait = record
    ipc_handle = from_ipc_handle = staticmethod(driver.rejection("events of other processes", "use a barrier"))


class Stream(_AnyStream):
    """A stream of that device. Number 0 is the default stream."""

    _numbers = itertools.count(1)
    priority: int
    _outer: list[Any]

    def __new__(cls, device: Any = None, priority: int = 0, **ids: int) -> Any:
        index = ids["device_index"] if "device_index" in ids else driver.index_of(device)
        number = ids["stream_id"] if "stream_id" in ids else next(cls._numbers)
        stream = _AnyStream.__new__(cls, stream_id=number, device_index=index, device_type=_CUDA)
        stream.priority, stream._outer = priority, []
        return stream

    def __enter__(self) -> Stream:
        self._outer.append(_selected.stream)
        _selected.stream = self
        return self

    def __exit__(self, *error: Any) -> None:
        _selected.stream = self._outer.pop()

    @property
    def cuda_stream(self) -> int:
        return int(self.stream_id)

    native_handle = cuda_stream

    @staticmethod
    def priority_range() -> tuple[int, int]:
        return 0, -1  # PyTorch's low and high priority, which make no difference here

    def record_event(self, event: Any = None) -> Any:
        event = event or torch.cuda.Event()
        event.record(self)
        return event

    def wait_event(self, event: Any) -> None:
        if event is not None:
            event.wait(self)

    def wait_stream(self, stream: Any) -> None:
        self.wait_event(stream.record_event())

    def query(self) -> bool:
        return True

    def is_capturing(self) -> bool:
        return False

    def synchronize(self) -> None:
        pass


def _any_stream(devices: OnCpu, device: Any = None, *args: Any, **kwargs: Any) -> Any:
    if kwargs.get("device_type", _CUDA) != _CUDA:
        return _AnyStream(**kwargs)
    if device is not None and devices.place_of(device) in (None, HOST):
        return _AnyStream(device, *args, **kwargs)
    return Stream(device, *args, **kwargs)


class _Selected(threading.local):
    stream: Any = None


_selected = _Selected()


class _Driver:
    """The state behind the entry points that `driver.simulate` replaces."""

    def __init__(self, devices: OnCpu, synchronize: Callable[[], None]) -> None:
        self._devices, self.synchronize = devices, synchronize

    def device(self) -> int:
        return self._devices.current

    def exchange_device(self, index: int) -> int:
        if index < 0:
            return -1
        before, self._devices.current = self._devices.current, index
        return before

    def stream(self, index: int) -> Any:
        return _selected.stream or Stream(stream_id=0, device_index=index)

    def set_stream(self, stream_id: int, device_index: int, device_type: int = _CUDA) -> None:
        _selected.stream = Stream(stream_id=stream_id, device_index=device_index) if stream_id else None
