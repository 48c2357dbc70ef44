"""Tells which operators belong to a region of code, such as a compiled function, in both passes."""

from __future__ import annotations

import bisect
import contextlib
import threading
from collections.abc import Iterator

import torch

from consim._torch import compat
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
            if is_outermost:
                self._add_nodes_since(first)

    def follow_recomputation(self) -> None:
        """Adds the current operator's node if a region's backward pass creates it, as reentrant checkpointing does."""
        if self._bounds and not self._depth.value and torch.is_grad_enabled() and self.is_active():
            self._add_nodes_since(training.next_node_number() - 1)

    def is_active(self) -> bool:
        if self._depth.value:
            return True
        node = compat.running_node() if self._bounds else None
        return node is not None and bisect.bisect(self._bounds, node) % 2 == 1

    def _add_nodes_since(self, first: int) -> None:
        last, bounds = training.next_node_number(), self._bounds
        if last > first and not (bounds and first < bounds[-1]):  # each thread has its own numbers
            bounds += first, last
            if len(bounds) > 2 * _KEPT_BOUNDS:
                del bounds[:-_KEPT_BOUNDS]


COMPILED = Regions()
