"""Tracks the memory of a rank's simulated device.

A tensor's memory counts from the first counted operator that makes or reads it, until it is freed. Memory that the
program has put on the host doesn't count, nor does what it computes from such memory. Neither do the allocator's cache,
the workspaces of kernels, or CUDA itself. In compiled code, fusion.py decides which tensors take memory.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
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


def keep_on_host(inputs: list[Tensor], outputs: Iterable[Tensor]) -> None:
    """Puts an operator's new tensors on the host if its inputs are there. Scalars count only if all inputs are."""
    if all(map(is_on_host, [one for one in inputs if one.dim()] or inputs)):
        for tensor in outputs:
            if share_of(tensor) is None:
                put_on_host(tensor)


def release(tensor: Tensor, copy: Tensor) -> None:
    """Stops counting a tensor that turns out to be the host's, since it was copied to the device. The copy counts."""
    if compat.has_storage(tensor) and (share := vars(compat.storage_of(tensor)).pop("consim_share", None)):
        share.resize(0)
        share._memory.hold(copy)


def share_of(tensor: Tensor) -> Share | None:
    return getattr(compat.storage_of(tensor), "consim_share", None) if compat.has_storage(tensor) else None


def assign(tensor: Tensor, share: Share | None) -> None:
    compat.storage_of(tensor).consim_share = share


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

    def hold(self, tensor: Tensor) -> Share | None:
        """Counts a tensor's memory, unless its value is pending. Returns its share, if it is on the device."""
        if not compat.has_storage(tensor):
            return None
        storage = compat.storage_of(tensor)
        share: Share | None = getattr(storage, "consim_share", None)
        if share is None:
            if hasattr(storage, "is_on_host"):
                return None
            share = storage.consim_share = Share(self)
        if not (share.pending or tensor.is_meta):
            share.resize(storage.nbytes())
        return share

    def share(self, tensor: Tensor) -> Share:
        """Returns the share of a dense tensor on the device, without counting its memory."""
        return share_of(tensor) or self.renew(tensor)

    def renew(self, tensor: Tensor) -> Share:
        """Gives a tensor a new, empty share. The old one counts for as long as a kernel needs its value."""
        assign(tensor, share := Share(self))
        return share

    def hold_as_one(self, tensor: Tensor, copy: Tensor) -> None:
        """Counts two tensors once, as long as either exists."""
        if compat.has_storage(tensor) and compat.has_storage(copy) and not tensor.is_meta:
            own, other = compat.storage_of(tensor), compat.storage_of(copy)
            if own.nbytes() == other.nbytes():
                assign(copy, self.hold(tensor))

    def _resize(self, original: Callable[..., Any], storage: Any, *args: Any, **kwargs: Any) -> Any:
        result = original(storage, *args, **kwargs)
        if share := getattr(storage, "consim_share", None):
            share.resize(storage.nbytes())
        return result


class Share:
    """The part of the memory that one storage holds. It lives as an attribute of that storage.

    Attributes:
        pending: The value that no kernel has written yet, if any (see fusion.py).
        kernel: The fused kernel that has read it last.
    """

    __slots__ = ("__weakref__", "_memory", "_size", "kernel", "pending")

    def __init__(self, memory: Memory) -> None:
        self._memory, self._size = memory, 0
        self.pending: Any = None
        self.kernel: Any = None

    def resize(self, size: int) -> None:
        if (size := size + -size % _BLOCK) != self._size:
            memory = self._memory
            memory.allocated += size - self._size
            memory.recent_peak = max(memory.recent_peak, memory.allocated)
            memory.peak, self._size = max(memory.peak, memory.allocated), size

    def __del__(self) -> None:
        self._memory.allocated -= self._size
