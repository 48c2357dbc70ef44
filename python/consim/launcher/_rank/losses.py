"""Reads the loss of a step from its backward passes."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import torch
from torch import Tensor
from torch.distributed.fsdp.sharded_grad_scaler import ShardedGradScaler

from consim.launcher._internals import training
from consim.launcher._internals.patching import wrap
from consim.launcher._rank.measurer import unobserved
from consim.launcher._rank.rank import Rank

ADVICE = "; consim.end_step(loss) can declare the end of each step and its loss"
_SCALE = "consim.loss_scale"
_DIVIDED = (
    "the loss is divided by a sum over the ranks, so train_loss, which is their mean, may be too small by their "
    "number; pass each rank's mean loss to consim.end_step"
)


class Losses:
    """The losses of a rank's current step.

    Attributes:
        passes: The number of its backward passes, with or without a scalar loss.
    """

    def __init__(self, rank: Rank) -> None:
        self._rank = rank
        self._uses_scaler = self._is_divided = False
        self.clear()
        for scaler in (torch.amp.GradScaler, ShardedGradScaler):  # type: ignore[attr-defined]
            wrap(scaler, "scale", self._scale)

    def clear(self) -> None:
        self.passes = 0
        self._values: list[float] = []
        self._counts: list[Tensor] = []

    def on_sum(self, sums: Sequence[Tensor]) -> None:
        """Keeps the latest single numbers that were summed over the ranks, such as counts of tokens."""
        self._counts = [*self._counts[-100:], *(one for one in sums if one.numel() == 1)]

    def on_backward(self, roots: Sequence[Tensor], nodes: Sequence[Any]) -> None:
        self.passes += 1
        with unobserved(self._rank):
            if len(roots) != 1 or roots[0].numel() != 1 or self._rank.is_timing_only:
                return
            scales = (node.metadata.get(_SCALE) for node in nodes if self._uses_scaler)
            self._values.append(float(roots[0].detach()) / next(filter(None, scales), 1.0))
            if self._counts:
                divisors = training.scalar_divisors(roots[0].grad_fn)
                self._is_divided |= any(float(one.detach()) in divisors for one in self._counts)

    def total(self) -> float | None:
        """Returns the step's loss, and adds the notes that it needs."""
        if not self._values:
            return None
        if len(self._values) > 1:
            self._rank.note("train_loss is the sum of the losses of all backward passes in a step" + ADVICE)
        if self._is_divided:
            self._rank.note(_DIVIDED)
        return sum(self._values)

    def _scale(self, original: Callable[..., Any], scaler: Any, *args: Any, **kwargs: Any) -> Any:
        """Marks the autograd nodes that scale a loss."""
        scaled = original(scaler, *args, **kwargs)
        with unobserved(self._rank):
            for one in scaled if isinstance(scaled, (list, tuple)) else [scaled]:
                if isinstance(one, Tensor) and one.grad_fn is not None and scaler.is_enabled():
                    self._uses_scaler, one.grad_fn.metadata[_SCALE] = True, scaler.get_scale()
        return scaled
