"""Gives each rank the GPU that it asks for: one of those that exist, or else the CPU."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor
from torch.distributed import fsdp

from consim.launcher import torch_internals
from consim.launcher.callers import constructor, is_outside_pytorch
from consim.launcher.torch_internals import MOVES, changing, has_memory, without_dispatch_modes, wrap

_ON_CPU = (
    "the program asks for CUDA and runs on the CPU: memory statistics are placeholders, and .cuda() copies only what "
    "came from .cpu()"
)
# What `tensor.device` returns. Moving a tensor to this very object leaves it on the GPU, unlike any other "cpu".
_OF_TENSORS, _GET_DEVICE = torch.device("cpu"), Tensor.device.__get__  # type: ignore[attr-defined]


class Devices(torch.overrides.TorchFunctionMode):
    """Rewrites the device arguments of PyTorch's functions.

    Attributes:
        gpus: The number of real GPUs.
    """

    def __init__(self, notes: dict[str, None]) -> None:
        super().__init__()
        self.gpus, self.notes = torch.cuda.device_count(), notes

    def actual(self, device: Any) -> Any:
        """Returns the device that stands in for a CUDA device, and any other value unchanged."""
        if type(device) is int:
            device = f"cuda:{device}"
        if not isinstance(device, (str, torch.device)) or not str(device).startswith("cuda"):
            return device
        if not self.gpus:
            self.notes[_ON_CPU] = None
            return "cpu"
        index = torch.device(device).index
        return device if index is None else f"cuda:{index % self.gpus}"

    def replaces_cuda(self) -> bool:
        """Whether the program has asked for CUDA and got the CPU, so that "cpu" may mean the device of its tensors."""
        return _ON_CPU in self.notes

    def __torch_function__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs, target = kwargs or {}, None
        if function == _GET_DEVICE:
            return _OF_TENSORS if (device := function(*args)) == _OF_TENSORS else device
        if function is Tensor.to or function is Tensor.cpu:
            target = "cpu" if function is Tensor.cpu else kwargs.get("device", args[1] if len(args) > 1 else None)
            if isinstance(target, torch.device) and target is not _OF_TENSORS and is_outside_pytorch(sys._getframe(1)):
                target = target.type
        if "device" in kwargs:
            kwargs = {**kwargs, "device": self.actual(kwargs["device"])}
        if "pin_memory" in kwargs and not self.gpus:
            kwargs = {**kwargs, "pin_memory": False}
        if (index := MOVES.get(function)) is not None and len(args) > index:
            args = (*args[:index], self.actual(args[index]), *args[index + 1 :])
        result = function(*args, **kwargs)
        is_transfer = isinstance(target, (str, int, torch.device)) and self.replaces_cuda()
        return self._transfer(result, args[0], target) if is_transfer else result

    def install(self) -> None:
        wrap(torch, "set_default_device", lambda original, device: original(self.actual(device)))
        wrap(torch, "load", self._load)
        wrap(Tensor, "cuda", lambda _, x, device=None, *a, **k: x.to("cuda" if device is None else device))
        wrap(torch.nn.parallel.DistributedDataParallel, "__init__", self._make_ddp)
        wrap(fsdp.FullyShardedDataParallel, "__init__", changing(device_id=self._for_fsdp))
        make = torch.Generator
        torch.Generator = constructor(make, lambda device="cpu": make(self.actual(device)))  # type: ignore[misc,assignment]
        if self.gpus:
            torch_internals.translate_device_indices(lambda index: index if index < 0 else index % self.gpus)
            for name in ("get_rng_state", "set_rng_state"):
                wrap(torch.cuda, name, changing(device=self.actual))
        torch_internals.enter_everywhere(self)

    def _for_fsdp(self, device: Any) -> Any:
        return None if device is None and self.gpus else torch.device(self.actual(device) if self.gpus else "cpu")

    def _load(self, original: Callable[..., Any], f: Any, map_location: Any = None, *args: Any, **kwargs: Any) -> Any:
        if not self.gpus and not isinstance(map_location, (str, torch.device)):
            map_location = "cpu"
        elif isinstance(map_location, dict):
            map_location = {key: self.actual(value) for key, value in map_location.items()}
        return original(f, self.actual(map_location), *args, **kwargs)

    def _make_ddp(self, original: Callable[..., Any], *args: Any, **kwargs: Any) -> None:
        call = inspect.signature(original).bind(*args, **kwargs)
        given = call.arguments
        ids, output = given.pop("device_ids", None), given.pop("output_device", None)
        if self.gpus:
            given.update(device_ids=ids and list(map(self.actual, ids)), output_device=self.actual(output))
        original(*call.args, **call.kwargs)

    def _transfer(self, result: Tensor, tensor: Tensor, target: Any) -> Tensor:
        """Copies where a GPU would. Memory counts as the GPU's unless it was explicitly moved to the CPU."""
        if result is not tensor or type(tensor) not in (Tensor, torch.nn.Parameter) or not has_memory(tensor):
            return result
        is_to_host = isinstance(target, str) and target == "cpu"
        if is_to_host != hasattr(tensor.untyped_storage(), "is_on_host"):  # type: ignore[attr-defined]
            with without_dispatch_modes():
                result = tensor.clone()
            if is_to_host:
                result.untyped_storage().is_on_host = True  # type: ignore[attr-defined]
        return result
