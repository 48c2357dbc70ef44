"""Sets which freed blocks malloc keeps for reuse. It has no effect unless the C library is glibc.

A block that goes back to the system costs page faults when the next step needs it again, which slows ResNet-20 by a
quarter. But glibc 2.36 rarely finds a freed tensor's block large enough for the next one of that size,
so the heap grows well beyond what a step needs."""

from __future__ import annotations

import contextlib
import ctypes
from collections.abc import Iterator

_MMAP_THRESHOLD, _TRIM_THRESHOLD = -3, -1  # parameters of mallopt
_ADAPTIVE_LIMIT, _ALL = 32 << 20, 1 << 30  # bytes; by default, glibc keeps no block above the first


def keep_freed_blocks() -> None:
    _keep(_ALL, _ALL)


@contextlib.contextmanager
def without_holes(largest_parameter: int) -> Iterator[None]:
    """Keeps no blocks near the size of a large parameter, in bytes. Each fork would fill a copy of their holes."""
    if largest_parameter >= _ADAPTIVE_LIMIT:
        _keep(min(_ALL, largest_parameter // 4), _ALL)
    try:
        yield
    finally:
        keep_freed_blocks()


def restore() -> None:
    """Sets the maxima of glibc's adaptive thresholds, since it can't be told to adapt again."""
    _keep(_ADAPTIVE_LIMIT, 2 * _ADAPTIVE_LIMIT)


def release() -> None:
    """Returns the pages of all freed blocks to the system."""
    with contextlib.suppress(AttributeError):
        ctypes.CDLL(None).malloc_trim(0)


def _keep(block_bytes: int, total_bytes: int) -> None:
    with contextlib.suppress(AttributeError):
        libc = ctypes.CDLL(None)
        libc.mallopt(_MMAP_THRESHOLD, min(block_bytes, _ADAPTIVE_LIMIT))  # the maximum in older versions
        libc.mallopt(_MMAP_THRESHOLD, block_bytes)
        libc.mallopt(_TRIM_THRESHOLD, total_bytes)
