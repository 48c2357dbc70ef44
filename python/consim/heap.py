"""Controls how much freed memory glibc's malloc keeps. With another C library, nothing here has an effect."""

from __future__ import annotations

import contextlib
import ctypes
import mmap
import pathlib

_MMAP_THRESHOLD, _TRIM_THRESHOLD = -3, -1  # parameters of mallopt


def keep_freed_memory(block_bytes: int, total_bytes: int) -> None:
    """Makes malloc keep freed blocks of up to `block_bytes`, and `total_bytes` in all.

    Otherwise it returns them to the system and requests them again in each step, which slows ResNet-20 by a quarter."""
    with contextlib.suppress(AttributeError):
        libc = ctypes.CDLL(None)
        libc.mallopt(_MMAP_THRESHOLD, min(block_bytes, 32 << 20))  # the maximum in older versions
        libc.mallopt(_MMAP_THRESHOLD, block_bytes)
        libc.mallopt(_TRIM_THRESHOLD, total_bytes)
        libc.malloc_trim(0)


class Trimmer:
    """Releases freed memory whenever steps have added `slack` bytes to what one step needs.

    malloc often can't reuse the block of a freed tensor for the next aligned one, so a heap that keeps them grows."""

    def __init__(self, slack: int) -> None:
        self._slack = slack
        self._limit: int | None = None

    def after_step(self) -> None:
        with contextlib.suppress(AttributeError, OSError):
            _, resident, shared = map(int, pathlib.Path("/proc/self/statm").read_text().split()[:3])
            private = (resident - shared) * mmap.PAGESIZE
            if self._limit is None:
                self._limit = private + self._slack
            elif private > self._limit:
                self._limit = None
                ctypes.CDLL(None).malloc_trim(0)
