"""Tracks the memory of a rank's simulated device.

A tensor's memory counts from the first counted operator that makes or reads it, until it is freed. Memory that the
program has put on the host doesn't count. Neither do the allocator's cache, the workspaces of kernels, or CUDA itself.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor

from consim._torch import compat
from consim.launcher._internals.patching import wrap

_BLOCK = 512  # PyTorch's allocator rounds sizes up to this


def is_on_host(tensor: Tensor) -> bool:
    return compat.has_storage(tensor) and hasattr(compat.storage_of(tensor), "is_on_host")


def put_on_host(tensor: Tensor) -> None:
    if compat.has_storage(tensor):
        compat.storage_of(tensor).is_on_host = True


def release(tensor: Tensor, copy: Tensor) -> None:
    """Stops counting a tensor that turns out to be the host's, since it was copied to the device. The copy counts."""
    if compat.has_storage(tensor) and (share := vars(compat.storage_of(tensor)).pop("consim_share", None)):
        share.resize(0)
        share._memory.hold(copy)


class Memory:
    """All attributes are bytes.

    Attributes:
        recent_peak: The maximum since the program has last reset it.
    """

    def __init__(self) -> None:
        self.allocated = self.peak = self.recent_peak = 0

    def install(self) -> None:
        wrap(torch.UntypedStorage, "resize_", self._resize)  # which is how FSDP frees and restores parameters

    def reset_peak(self, *device: Any, **named: Any) -> None:
        self.recent_peak = self.allocated

    def hold(self, tensor: Tensor) -> None:
        if compat.has_storage(tensor) and not tensor.is_meta:
            storage = compat.storage_of(tensor)
            if (share := getattr(storage, "consim_share", None)) is None:
                if hasattr(storage, "is_on_host"):
                    return
                share = storage.consim_share = _Share(self)
            share.resize(storage.nbytes())

    def hold_as_one(self, tensor: Tensor, copy: Tensor) -> None:
        """Counts two tensors once, as long as either exists."""
        if compat.has_storage(tensor) and compat.has_storage(copy) and not tensor.is_meta:
            own, other = compat.storage_of(tensor), compat.storage_of(copy)
            if own.nbytes() == other.nbytes():
                self.hold(tensor)
                other.consim_share = getattr(own, "consim_share", None)

    def _resize(self, original: Callable[..., Any], storage: Any, size: int) -> Any:
        result = original(storage, size)
        if share := getattr(storage, "consim_share", None):
            share.resize(size)
        return result


class _Share:
    """The part of the memory that one storage holds. It lives as an attribute of that storage."""

    __slots__ = ("_memory", "_size")

    def __init__(self, memory: Memory) -> None:
        self._memory, self._size = memory, 0

    def resize(self, size: int) -> None:
        if (size := size + -size % _BLOCK) != self._size:
            memory = self._memory
            memory.allocated += size - self._size
            memory.recent_peak = max(memory.recent_peak, memory.allocated)
            memory.peak, self._size = max(memory.peak, memory.allocated), size

    def __del__(self) -> None:
        self._memory.allocated -= self._size
