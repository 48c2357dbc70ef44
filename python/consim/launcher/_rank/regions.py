"""Tells which operators belong to a region of code, such as a compiled function, in both passes."""

from __future__ import annotations

import bisect
import contextlib
import threading
from collections.abc import Iterator

from consim.launcher._internals import training

_KEPT_BOUNDS = 1 << 16  # far more than the forward passes that can await their backward passes


class _Depth(threading.local):
    value = 0


class Regions:
    """An operator of a backward pass is within a region if its forward operator was."""

    def __init__(self) -> None:
        self._depth = _Depth()
        self._bounds: list[int] = []  # the first autograd node of each region, and the one after its last

    @contextlib.contextmanager
    def enter(self) -> Iterator[bool]:
        """Yields whether the region is an outermost one."""
        first, is_outermost = training.next_node_number(), not self._depth.value
        self._depth.value += 1
        try:
            yield is_outermost
        finally:
            self._depth.value -= 1
            last, bounds = training.next_node_number(), self._bounds
            if is_outermost and last > first and not (bounds and first < bounds[-1]):  # each thread has its own numbers
                bounds += first, last
                if len(bounds) > 2 * _KEPT_BOUNDS:
                    del bounds[:-_KEPT_BOUNDS]

    def is_active(self) -> bool:
        if self._depth.value:
            return True
        return bool(self._bounds) and bisect.bisect(self._bounds, training.node_number()) % 2 == 1


COMPILED = Regions()
