"""Gives each rank the GPU that it asks for: one of those that exist, or else the CPU."""

from __future__ import annotations

import contextlib
import inspect
import os
import warnings
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import torch
from torch import Tensor
from torch.distributed import device_mesh

from consim.launcher.clock import Clock, replace_for_own_code
from consim.launcher.torch_internals import MOVES, wrap, wrap_everywhere

NOTE = "the program asks for CUDA and runs on the CPU, without CUDA's autocast; its memory statistics are 0"


class Devices(torch.overrides.TorchFunctionMode):
    """Rewrites the device arguments of PyTorch's functions."""

    def __init__(self, ranks: int, clock: Clock) -> None:
        super().__init__()
        self._ranks, self._clock, self._gpus = ranks, clock, torch.cuda.device_count()
        self._current = 0
        self.has_replaced_cuda = False

    def actual(self, device: Any) -> Any:
        """Returns the device that stands in for a CUDA device, and any other value unchanged."""
        if type(device) is int:
            device = f"cuda:{device}"
        if not isinstance(device, (str, torch.device)) or not str(device).startswith("cuda"):
            return device
        if not self._gpus:
            self.has_replaced_cuda = True
            return "cpu"
        index = torch.device(device).index
        return device if index is None else f"cuda:{index % self._gpus}"

    def __torch_function__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = kwargs or {}
        if "device" in kwargs:
            kwargs = {**kwargs, "device": self.actual(kwargs["device"])}
        if "pin_memory" in kwargs and not self._gpus:
            kwargs = {**kwargs, "pin_memory": False}
        if (index := MOVES.get(function)) is not None and len(args) > index:
            args = (*args[:index], self.actual(args[index]), *args[index + 1 :])
        return function(*args, **kwargs)

    def install(self, imported: dict[str, Any]) -> None:
        if os.environ.get("CUDA_VISIBLE_DEVICES") in ("", "-1"):
            return
        replace_for_own_code(torch.cuda, "is_available", lambda: True, imported)
        replace_for_own_code(torch.cuda, "device_count", lambda: self._ranks, imported)
        replace_for_own_code(torch.cuda, "current_device", lambda: self._current, imported)
        wrap(torch.cuda, "set_device", self._set_device)
        wrap(torch.cuda, "synchronize", self._synchronize)
        wrap(torch, "set_default_device", lambda original, device: original(self.actual(device)))
        wrap(torch, "load", self._load)
        wrap(Tensor, "cuda", lambda _, x, device=None, *a, **k: x.to("cuda" if device is None else device))
        wrap(torch.nn.parallel.DistributedDataParallel, "__init__", self._make_ddp)
        if not self._gpus:
            self._stand_in_for_cuda(imported)
        self.__enter__()

    def _set_device(self, original: Callable[..., Any], device: Any) -> None:
        self._current = device if isinstance(device, int) else torch.device(device).index or 0
        if self._gpus:
            original(self.actual(device))

    def _synchronize(self, original: Callable[..., Any], device: Any = None) -> None:
        if self._clock.rank:
            self._clock.rank.complete_collectives()
        if self._gpus:
            original(self.actual(device))

    def _load(self, original: Callable[..., Any], f: Any, map_location: Any = None, *args: Any, **kwargs: Any) -> Any:
        if not self._gpus and (map_location is None or isinstance(map_location, dict)):
            map_location = "cpu"
        elif isinstance(map_location, dict):
            map_location = {key: self.actual(value) for key, value in map_location.items()}
        return original(f, self.actual(map_location), *args, **kwargs)

    def _make_ddp(self, original: Callable[..., Any], *args: Any, **kwargs: Any) -> None:
        call = inspect.signature(original).bind(*args, **kwargs)
        given = call.arguments
        ids, output = given.pop("device_ids", None), given.pop("output_device", None)
        if self._gpus:
            given.update(device_ids=ids and list(map(self.actual, ids)), output_device=self.actual(output))
        original(*call.args, **call.kwargs)

    def _stand_in_for_cuda(self, imported: dict[str, Any]) -> None:
        name, stream = "simulated GPU", _Stream(self._clock)
        constants = {
            **dict.fromkeys(["memory_allocated", "max_memory_allocated", "memory_reserved", "max_memory_reserved"], 0),
            **dict.fromkeys(["current_stream", "default_stream"], stream),
            "stream": contextlib.nullcontext(),
            "reset_peak_memory_stats": None,
            "is_bf16_supported": True,
            "get_device_name": name,
            "get_device_capability": (8, 0),
            "get_device_properties": SimpleNamespace(name=name, major=8, minor=0, total_memory=0),
        }
        for key, value in constants.items():
            replace_for_own_code(torch.cuda, key, lambda *args, _value=value, **kwargs: _value, imported)
        replace_for_own_code(torch.cuda, "get_rng_state", lambda device=None: torch.get_rng_state(), imported)
        replace_for_own_code(torch.cuda, "set_rng_state", lambda state, device=0: torch.set_rng_state(state), imported)
        _replace_class(torch.cuda, "Event", lambda *args, **kwargs: _Event(self._clock))
        _replace_class(torch.cuda, "Stream", lambda *args, **kwargs: stream)
        _replace_class(torch.cuda, "device", lambda device: contextlib.nullcontext())
        _replace_class(torch, "Generator", lambda device="cpu", make=torch.Generator: make(self.actual(device)))
        wrap(Tensor, "pin_memory", lambda _, tensor, *args, **kwargs: tensor)
        wrap(Tensor, "record_stream", lambda *args: None)
        wrap_everywhere(device_mesh, "init_device_mesh", lambda make, device_type, *a, **k: make("cpu", *a, **k))
        warnings.filterwarnings("ignore", ".*(CUDA is not available|'pin_memory' argument is set)")  # see NOTE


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
