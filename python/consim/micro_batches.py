"""Gradient accumulation: splits a mini-batch into micro-batches, and weights their losses.

If the loss L_k of micro-batch k is a mean over d_k terms, the mini-batch's loss is Σ d_k L_k / Σ d_k. Usually d_k is
the number of samples. For cross_entropy and nll_loss it is their own denominator, which leaves out `ignore_index` and
sums class weights. Evaluations combine their batches in the same way (scoring.py)."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from torch import Tensor

from consim.batches import Batch, each
from consim.criteria import Criterion, of_targets


def split(batch: Batch, count: int, size: int) -> Iterator[tuple[Batch, int, int]]:
    """Yields the micro-batches of `count` samples, each with the index of its first sample and its size."""
    for first in range(0, count, size):
        last = min(first + size, count)
        yield _samples(batch, first, last), first, last - first


def _samples(value: Any, first: int, last: int) -> Any:
    """Selects samples of a collated batch, in which strings form a list, and everything else is a tensor."""
    if isinstance(value, Mapping):
        make: Any = type(value)
        return make({key: _samples(part, first, last) for key, part in value.items()})
    if isinstance(value, (tuple, list)):
        if all(isinstance(one, (str, bytes)) for one in value):
            return value[first:last]
        parts = [_samples(part, first, last) for part in value]
        return type(value)(*parts) if hasattr(value, "_fields") else type(value)(parts)
    return each(value, lambda one: one.narrow_copy(0, first, last - first) if one.is_sparse else one[first:last])


def terms_of(loss: Tensor, criteria: Sequence[Criterion], targets: Any, samples: int) -> float:
    """Returns d_k, given the criteria that were called for the loss."""
    heads = of_targets(criteria, loss, targets)
    if not heads or not heads[0].has_labels:
        return samples
    return heads[0].denominator(loss, samples, int(heads[0].counted.sum()))


class Mean:
    """The weighted mean of the losses of a mini-batch with `samples` samples.

    Each backward pass needs its weight before Σ d_k is known. So the first micro-batch with any terms predicts the sum,
    and `correction` is applied at the end. It is exactly 1 if all samples have the same number of terms."""

    def __init__(self, samples: int) -> None:
        self._samples = samples
        self._predicted = self._terms = self._sum = 0.0
        self._last = math.nan

    def add(self, loss: float, terms: float, samples: int) -> float:
        """Adds a micro-batch, and returns the weight for its backward pass."""
        self._last = loss
        if terms == 0:  # its loss is 0/0
            return 0.0
        self._predicted = self._predicted or terms * self._samples / samples
        self._terms += terms
        self._sum += terms * loss
        return terms / self._predicted

    @property
    def loss(self) -> float:
        return self._sum / self._terms if self._terms else self._last

    @property
    def correction(self) -> float:
        """The factor that turns the accumulated gradient into that of `loss`."""
        return self._predicted / self._terms if self._terms else 1.0
