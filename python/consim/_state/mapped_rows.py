"""Lets workers use the engine's large rows without copying them.

The engine keeps such rows in a file (sim/learning/tasks/row_owner.h). A worker process maps the rows of a call. A
replica's parameters are a copy-on-write mapping, so only the pages that a forward pass changes take memory."""

from __future__ import annotations

import contextlib
import mmap
from collections.abc import Iterator
from typing import Any, NamedTuple

import numpy
from torch import Tensor

from consim import _engine

LARGE_ROW = 1 << 21  # elements; smaller rows are copied faster than they are mapped


class Place(NamedTuple):
    descriptor: int
    offset: int  # in bytes


# In a worker process, the rows of the current call, by address. Its copy of the engine's table is out of date.
_received: dict[int, Place] | None = None


def forget_engine() -> None:
    """A worker process must call this before it uses a row."""
    global _received
    _received = {}


def place_of(row: Any) -> Place | None:
    """Returns the place of an array or a tensor that is a large row in a file."""
    if len(row) < LARGE_ROW or (isinstance(row, Tensor) and row.device.type != "cpu"):
        return None
    address = row.data_ptr() if isinstance(row, Tensor) else row.ctypes.data
    found = _engine.file_of_row(address) if _received is None else _received.get(address)
    return found and Place(*found)


@contextlib.contextmanager
def received(place: Place, size: int) -> Iterator[numpy.ndarray]:
    """In a worker process, yields a row of the engine. Writes to it are shared."""
    assert _received is not None
    row = _mapped(place, size, mmap.MAP_SHARED | mmap.MAP_POPULATE)
    _received[row.ctypes.data] = place
    try:
        yield row
    finally:
        del _received[row.ctypes.data]


def copy_on_write(place: Place, size: int) -> numpy.ndarray:
    """Returns an array whose pages follow the row until they are written, or until `detach`."""
    return _mapped(place, size, mmap.MAP_PRIVATE)


def detach(copy: numpy.ndarray) -> None:
    """Writes to each page, so that the array keeps its values when the engine reuses the row."""
    copy.view(numpy.int32)[:: mmap.PAGESIZE // 4] |= 0


def _mapped(place: Place, size: int, flags: int) -> numpy.ndarray:
    return numpy.frombuffer(mmap.mmap(place.descriptor, 4 * size, flags, offset=place.offset), numpy.float32)
