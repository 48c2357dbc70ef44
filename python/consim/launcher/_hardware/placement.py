"""Remembers which tensors are on a simulated GPU, although the CPU holds them all.

This is the only record of where a tensor is: its `device`, the device memory and the time of copies all follow it.
The place belongs to a tensor's storage, so views and `.data` share it. It is the index of a GPU, or `HOST`. A storage
gets its place from the call that makes it (devices.py). Those that appear unseen, as from NumPy, are
on the host, except for the gradients in a backward pass, which are where that pass has started.

All functions need disabled function modes.
"""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from torch import Tensor

from consim._cost.operators import tensors_in
from consim.launcher._internals import gpu

HOST = -1  # as `Tensor.get_device` returns it
_PLACE, _PINNED = "consim_place", "consim_is_pinned"


class Call:
    """A call of PyTorch, whose new tensors are placed only once it has returned."""

    def __init__(self, arguments: Sequence[Any]) -> None:
        self.arguments = arguments
        self._place: int | None = None

    def place(self) -> int:
        """Settles all arguments, and returns the place of the new tensors."""
        if self._place is None:
            self._place = max(map(of, tensors_in(self.arguments)), default=HOST)
        return self._place


class _Running(threading.local):
    call: Call | None = None
    unseen = HOST  # the place of the tensors that appear unseen


running = _Running()


@contextlib.contextmanager
def unseen_on(place: int) -> Iterator[None]:
    """Surrounds a backward pass."""
    before, running.unseen = running.unseen, place
    try:
        yield
    finally:
        running.unseen = before


def of(tensor: Tensor, settles: bool = True) -> int:
    """Returns a tensor's place. Unless it `settles` there, an unseen tensor may still turn out to be on a GPU."""
    attributes = vars(gpu.memory_of(tensor)[0])
    place: int = attributes.get(_PLACE, running.unseen)
    if settles or place != HOST:
        attributes[_PLACE] = place
    return place


def of_all(values: Iterable[Any], settles: bool = True) -> int:
    """Returns the place of the first tensor that is on a GPU, or `HOST`."""
    for value in values:
        if isinstance(value, Tensor):
            place = of(value, settles)
        else:
            place = of_all(value, settles) if isinstance(value, (list, tuple)) else HOST
        if place != HOST:
            return place
    return HOST


def is_on_host(tensor: Tensor) -> bool:
    """Also answers within a call. Between calls, only C++ code makes tensors, such as DDP's buckets for the GPU."""
    attributes = vars(gpu.memory_of(tensor)[0])
    unplaced = running.call.place() if running.call and _PLACE not in attributes else None
    return bool(attributes.get(_PLACE, unplaced) == HOST)


def put(tensor: Tensor, place: int) -> bool:
    """Gives new memory its place. Returns False if the memory is already elsewhere."""
    return all([vars(one).setdefault(_PLACE, place) == place for one in gpu.memory_of(tensor)])


def put_storage(storage: Any, place: int) -> None:
    setattr(gpu.keep_attributes(storage), _PLACE, place)


def is_storage_on_gpu(storage: Any) -> bool:
    return getattr(storage, _PLACE, HOST) != HOST


def inherit(result: Any, arguments: Sequence[Any], settles: bool) -> None:
    """Puts the new tensors in the result of a call where its arguments are."""
    if new := _new_memory([result]):
        place = of_all(arguments, settles)  # first, since the result may be a view of an argument
        # In a backward pass from a GPU, a tensor is on the host only if it was put there, so its results are too.
        if settles or place != HOST or (running.unseen != HOST and arguments and isinstance(arguments[0], Tensor)):
            for one in new:
                vars(one).setdefault(_PLACE, place)


def _new_memory(values: Iterable[Any]) -> list[Any]:
    found = []
    for value in values:
        if isinstance(value, Tensor):
            found += [one for one in gpu.memory_of(value) if not hasattr(one, _PLACE)]
        elif isinstance(value, (list, tuple)) and value and not isinstance(value[0], (int, float)):
            found += _new_memory(value)
    return found


def pin(tensor: Tensor) -> None:
    setattr(gpu.memory_of(tensor)[0], _PINNED, True)


def is_pinned(tensor: Tensor) -> bool:
    return hasattr(gpu.memory_of(tensor)[0], _PINNED)
