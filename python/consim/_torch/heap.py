"""Sets which freed blocks malloc keeps for reuse. It has no effect unless the C library is glibc.

It also has none if the environment sets one of malloc's thresholds. Settings from `mallopt` can't be read.

A block that goes back to the system costs page faults when the next step needs it again, which slows ResNet-20 by a
quarter. But glibc 2.36 rarely finds a freed tensor's block large enough for the next one of that size,
so the heap grows well beyond what a step needs."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import os
import pathlib
import re
from collections.abc import Iterator

_MMAP_THRESHOLD, _TRIM_THRESHOLD = -3, -1  # parameters of mallopt
_ADAPTIVE_LIMIT, _ALL = 32 << 20, 1 << 30  # bytes; by default, glibc keeps no block above the first
# Each of these variables and tunables ends glibc's adaptation, so the other thresholds become the user's choice too.
_SETTING = re.compile(rb"(?i)\bmalloc[_.](mmap_threshold|trim_threshold|top_pad|mmap_max)_?=[^\0:]")


def keep_freed_blocks() -> None:
    _keep(_ALL, _ALL)


def without_holes(largest_parameter: int) -> contextlib.AbstractContextManager[None]:
    """Keeps no blocks near the size of a large parameter, in bytes. Each fork would fill a copy of their holes."""
    return keeping_less_than(min(_ALL, largest_parameter // 4) if largest_parameter >= _ADAPTIVE_LIMIT else _ALL)


@contextlib.contextmanager
def keeping_less_than(block_bytes: int) -> Iterator[None]:
    """Returns larger blocks to the system as soon as they are freed."""
    _keep(block_bytes, _ALL)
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


@functools.cache
def _is_set_by_user() -> bool:
    """glibc has read the environment at startup. Programs may change `os.environ`, or overwrite the original."""
    variables = [b"=".join(pair) for pair in os.environb.items()]
    with contextlib.suppress(OSError):
        variables.append(pathlib.Path("/proc/self/environ").read_bytes())
    return any(map(_SETTING.search, variables))


def _keep(block_bytes: int, total_bytes: int) -> None:
    if _is_set_by_user():
        return
    with contextlib.suppress(AttributeError):
        libc = ctypes.CDLL(None)
        libc.mallopt(_MMAP_THRESHOLD, min(block_bytes, _ADAPTIVE_LIMIT))  # the maximum in older versions
        libc.mallopt(_MMAP_THRESHOLD, block_bytes)
        libc.mallopt(_TRIM_THRESHOLD, total_bytes)
