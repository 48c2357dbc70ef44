"""Gives each rank the GPU that it asks for: one of those that exist, or else the CPU."""

from __future__ import annotations

import inspect
import os
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor

from consim.launcher import without_gpu
from consim.launcher.clock import Clock, Globals, replace_for_own_code
from consim.launcher.torch_internals import MOVES, has_memory, without_dispatch_modes, wrap

_ON_CPU = (
    "the program asks for CUDA and runs on the CPU: autocast is off, memory statistics are placeholders, and .cuda() "
    "copies only what came from .cpu()"
)


class Devices(torch.overrides.TorchFunctionMode):
    """Rewrites the device arguments of PyTorch's functions."""

    def __init__(self, ranks: int, clock: Clock) -> None:
        super().__init__()
        self._ranks, self._clock, self._gpus = ranks, clock, torch.cuda.device_count()
        self._current = 0
        self.notes: dict[str, None] = {}

    def actual(self, device: Any) -> Any:
        """Returns the device that stands in for a CUDA device, and any other value unchanged."""
        if type(device) is int:
            device = f"cuda:{device}"
        if not isinstance(device, (str, torch.device)) or not str(device).startswith("cuda"):
            return device
        if not self._gpus:
            self.notes[_ON_CPU] = None
            return "cpu"
        index = torch.device(device).index
        return device if index is None else f"cuda:{index % self._gpus}"

    def __torch_function__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs, target = kwargs or {}, None
        if function is Tensor.to or function is Tensor.cpu:
            target = "cpu" if function is Tensor.cpu else kwargs.get("device", args[1] if len(args) > 1 else None)
        if "device" in kwargs:
            kwargs = {**kwargs, "device": self.actual(kwargs["device"])}
        if "pin_memory" in kwargs and not self._gpus:
            kwargs = {**kwargs, "pin_memory": False}
        if (index := MOVES.get(function)) is not None and len(args) > index:
            args = (*args[:index], self.actual(args[index]), *args[index + 1 :])
        result = function(*args, **kwargs)
        is_transfer = isinstance(target, (str, int, torch.device)) and _ON_CPU in self.notes
        return self._transfer(result, args[0], target) if is_transfer else result

    def install(self, imported: Globals) -> None:
        if not self._gpus:
            os.environ.setdefault("ACCELERATE_USE_CPU", "true")  # or else Hugging Face would train on one rank
        if os.environ.get("CUDA_VISIBLE_DEVICES") in ("", "-1"):
            return
        for module, suffix in ((torch.cuda, "device"), (torch.accelerator, "device_index")):  # type: ignore[attr-defined]
            replace_for_own_code(module, "is_available", lambda: True, imported)
            replace_for_own_code(module, "device_count", lambda: self._ranks, imported)
            replace_for_own_code(module, f"current_{suffix}", lambda: self._current, imported)
            wrap(module, f"set_{suffix}", self._set_device)
            wrap(module, "synchronize", self._synchronize)
        wrap(torch, "set_default_device", lambda original, device: original(self.actual(device)))
        wrap(torch, "load", self._load)
        wrap(Tensor, "cuda", lambda _, x, device=None, *a, **k: x.to("cuda" if device is None else device))
        wrap(torch.nn.parallel.DistributedDataParallel, "__init__", self._make_ddp)
        if not self._gpus:
            without_gpu.install(self._clock, self.actual, imported)
            for name in ("manual_seed", "manual_seed_all"):
                replace_for_own_code(torch.cuda, name, self._manual_seed, imported)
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
        if not self._gpus and not isinstance(map_location, (str, torch.device)):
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

    def _transfer(self, result: Tensor, tensor: Tensor, target: Any) -> Tensor:
        """Copies where a GPU would. Memory counts as the GPU's unless it has come from `.cpu()` or `.to("cpu")`."""
        if result is not tensor or type(tensor) not in (Tensor, torch.nn.Parameter) or not has_memory(tensor):
            return result
        is_to_host = isinstance(target, str) and target == "cpu"
        if is_to_host != hasattr(tensor.untyped_storage(), "is_on_host"):  # type: ignore[attr-defined]
            with without_dispatch_modes():
                result = tensor.clone()
            if is_to_host:
                result.untyped_storage().is_on_host = True  # type: ignore[attr-defined]
        return result

    def _manual_seed(self, seed: int) -> None:
        if seed != torch.initial_seed():
            self.notes["torch.cuda.manual_seed seeds the CPU's generator, which is the only one"] = None
        torch.manual_seed(seed)
