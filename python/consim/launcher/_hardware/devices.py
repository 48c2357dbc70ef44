"""Gives each rank one real GPU, whichever index it asks for, or else the CPU."""

from __future__ import annotations

import contextlib
import inspect
import sys
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor
from torch.distributed import fsdp

from consim.launcher._internals import dispatcher, gpu
from consim.launcher._internals.dispatcher import has_memory
from consim.launcher._internals.gpu import MOVES
from consim.launcher._internals.patching import changing, wrap
from consim.launcher._rank.clock import Clock
from consim.launcher._rank.memory import is_on_host, put_on_host
from consim.launcher.callers import constructor, is_outside_pytorch

_ON_CPU = "the program asks for CUDA and runs on the CPU, where .cuda() copies only tensors that came from .cpu()"
# What `tensor.device` returns. Moving a tensor to this very object leaves it on the GPU, unlike any other "cpu".
_OF_TENSORS, _GET_DEVICE = torch.device("cpu"), Tensor.device.__get__  # type: ignore[attr-defined]


class Devices(torch.overrides.TorchFunctionMode):
    """Rewrites the device arguments of PyTorch's functions.

    Attributes:
        gpus: The indices of the real GPUs that the ranks share.
    """

    def __init__(self, notes: dict[str, None], clock: Clock, gpus: list[int]) -> None:
        super().__init__()
        self.gpus, self.notes, self._clock = gpus, notes, clock
        self._uses_cuda = self._is_placed = False
        self._own = 0  # the index of this process's GPU

    def place(self, number: int, is_new_process: bool = False) -> None:
        """Chooses the GPU of the process with this number, unless it may already have tensors on another."""
        self._is_placed &= not is_new_process
        if self.gpus and not (self._is_placed or torch.cuda.is_initialized()):
            self._own = self.gpus[number % len(self.gpus)]

    def actual(self, device: Any) -> Any:
        """Returns the device that stands in for a CUDA device, and any other value unchanged."""
        if type(device) is int:
            device = f"cuda:{device}"
        if not isinstance(device, (str, torch.device)) or not str(device).startswith("cuda"):
            return device
        self._uses_cuda = True
        if not self.gpus:
            self.notes[_ON_CPU] = None
            return "cpu"
        self._is_placed = True
        return f"cuda:{self._own}"

    def replaces_cuda(self) -> bool:
        """Whether the program has asked for CUDA and got the CPU, so that "cpu" may mean the device of its tensors."""
        return _ON_CPU in self.notes

    def __torch_function__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = kwargs or {}
        if function == _GET_DEVICE:
            return _OF_TENSORS if (device := function(*args)) == _OF_TENSORS else device
        is_move = function is Tensor.to or function is Tensor.cpu
        target = "cpu" if function is Tensor.cpu else kwargs.get("device", args[1] if is_move and args[1:] else None)
        if target is not None and not isinstance(target, (str, int, torch.device)):
            target = None
        elif isinstance(target, torch.device) and target is not _OF_TENSORS and is_outside_pytorch(sys._getframe(1)):
            target = target.type
        if "device" in kwargs:
            kwargs = {**kwargs, "device": self.actual(kwargs["device"])}
        if "pin_memory" in kwargs and not self.gpus:
            kwargs = {**kwargs, "pin_memory": False}
        if (index := MOVES.get(function)) is not None and len(args) > index:
            args = (*args[:index], self.actual(args[index]), *args[index + 1 :])
        if target is None or not self._uses_cuda:
            return function(*args, **kwargs)
        is_to_host = str(target) == "cpu" and (isinstance(target, str) or bool(self.gpus))
        if is_move and self._crosses(args[0], is_to_host):
            return self._transfer(function, args, kwargs, is_to_host)
        if not is_to_host or not is_outside_pytorch(sys._getframe(1)):
            return function(*args, **kwargs)
        with self._uncounted():
            result = function(*args, **kwargs)
        if isinstance(result, Tensor) and _is_plain(result) and not any(result is one for one in args):
            put_on_host(result)
        return result

    def install(self) -> None:
        wrap(torch, "set_default_device", lambda original, device: original(self.actual(device)))
        wrap(torch, "load", self._load)
        wrap(Tensor, "cuda", lambda _, x, device=None, *a, **k: x.to("cuda" if device is None else device))
        wrap(torch.nn.parallel.DistributedDataParallel, "__init__", self._make_ddp)
        wrap(fsdp.FullyShardedDataParallel, "__init__", changing(device_id=self._for_fsdp))
        make = torch.Generator
        torch.Generator = constructor(make, lambda device="cpu": make(self.actual(device)))  # type: ignore[misc,assignment]
        if self.gpus:
            gpu.translate_device_indices(lambda index: index if index < 0 else self._own)
            gpu.select_when_initialized(lambda: self._own)
            for name in ("get_rng_state", "set_rng_state"):
                wrap(torch.cuda, name, changing(device=self.actual))
        dispatcher.enter_everywhere(self)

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

    def _crosses(self, tensor: Tensor, is_to_host: bool) -> bool:
        """Whether a move goes from the GPU to the host, or brings back what was put there."""
        if not _is_plain(tensor) or is_to_host == is_on_host(tensor):
            return False
        return not (self.gpus and is_to_host and tensor.is_cpu)  # type: ignore[attr-defined]

    def _uncounted(self) -> contextlib.AbstractContextManager[Any]:
        rank = self._clock.rank
        return rank.meter.paused() if rank and rank.is_its_thread() else contextlib.nullcontext()

    def _transfer(self, move: Any, args: Any, kwargs: Any, is_to_host: bool) -> Tensor:
        """Copies where a GPU would. Memory counts as the GPU's unless it was explicitly put on the CPU."""
        with self._uncounted():
            result: Tensor = move(*args, **kwargs)
            result = result.clone() if result is args[0] else result
        if is_to_host:
            put_on_host(result)
        if (rank := self._clock.rank) and rank.is_its_thread():
            rank.meter.transfer(result.numel() * result.element_size())
            if not kwargs.get("non_blocking"):
                rank.meter.wait_for_value()
        return result


def _is_plain(tensor: Tensor) -> bool:
    return type(tensor) in (Tensor, torch.nn.Parameter) and has_memory(tensor) and not tensor.is_meta
