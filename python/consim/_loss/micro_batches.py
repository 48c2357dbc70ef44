"""Gradient accumulation: weights the losses of the micro-batches of a mini-batch.

If the loss L_k of micro-batch k is a mean over d_k terms, the mini-batch's loss is Σ d_k L_k / Σ d_k. Usually d_k is
the number of samples. If the loss consists of one cross_entropy or nll_loss, it is their own denominator, which leaves
out `ignore_index` and sums class weights. A step may also declare d_k as its "denominator". Evaluations combine their
batches in the same way (scoring.py)."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Sequence
from typing import Any, NamedTuple

import torch
from torch import Tensor

from consim._loss.criteria import Criterion, is_same, of_targets
from consim._torch.transfers import download, numbers

INEXACT = (
    "workload.micro_batch_size: the weighted losses of the micro-batches don't add up to the loss of the whole batch, "
    "so the key changes the gradient; this happens if the loss is a sum, compares samples, weights its terms, or "
    "adds other terms to a cross-entropy with `ignore_index` or class weights; a step= can return the number of "
    'terms of its loss as "denominator"'
)
SOMETIMES_DECLARED = (
    'step: it returns a "denominator" for only some batches, so the others may get the wrong weight; return one for '
    "all, and 0 for a batch without terms"
)


class Terms(NamedTuple):
    """The number of terms of a micro-batch's loss."""

    samples: int
    weight: Any  # d_k: a number, or a scalar tensor from `terms_on_device`
    exact: float = math.nan  # the d_k that its cross-entropy alone would need
    divisor: str = ""  # what divides a summed cross-entropy: "targets", "size", or "unknown" without targets
    size: int = 0  # the number of targets, including ignored ones, if d_k is a tensor


def terms_on_device(loss: Tensor, criteria: Sequence[Criterion], samples: int) -> Terms | None:
    """Returns d_k without waiting, if the loss is just a mean cross-entropy on a device, without class weights.

    Its backward pass can run even for d_k = 0, since ignored targets get no gradient."""
    if loss.device.type == "cpu" or len(criteria) != 1 or not (head := criteria[0]).has_labels:
        return None
    is_plain = head.options.get("reduction", "mean") == "mean" and head.options.get("weight") is None
    if not (is_plain and is_same(head.result, loss) and head.targets.numel() > 0) or _has_other_terms(loss, head):
        return None
    return Terms(samples, head.counted.sum(), size=head.targets.numel())


def terms_of(loss: Tensor, criteria: Sequence[Criterion], targets: Any, samples: int, declared: float | None) -> Terms:
    """Returns d_k, given the criteria that were called for the loss, and the step's own denominator, if any."""
    if declared is not None:
        return Terms(samples, declared, declared)
    heads = criteria if len(criteria) == 1 else of_targets(criteria, loss, targets)
    if not heads or not heads[0].has_labels:
        return Terms(samples, samples)
    head, count = heads[0], heads[0].counted.sum()
    counted, terms, value = numbers(count, head.denominator(loss, samples, count), loss.detach())
    has_other_terms = _has_other_terms(loss, head)
    if counted == 0 and math.isnan(value):  # 0/0
        return Terms(samples, 0, 0, "unknown" if has_other_terms else "")
    if has_other_terms:
        return Terms(samples, samples, terms if counted > 0 else 0)
    if counted == 0:
        return Terms(samples, 0, 0, "unknown")
    if masked := _masked_terms(loss, head, samples):
        return masked
    if terms != counted:
        return Terms(samples, terms, terms, "size")
    return Terms(samples, terms, terms, "" if counted in (samples, head.targets.numel()) else "targets")


def _masked_terms(loss: Tensor, head: Criterion, samples: int) -> Terms | None:
    """Finds a mask on an unreduced cross-entropy, from the derivative of the loss."""
    if head.result.dim() == 0 or not (loss.requires_grad and head.result.requires_grad):
        return None
    (weights,) = torch.autograd.grad(loss, head.result, retain_graph=True, allow_unused=True)
    if weights is None:
        return None
    if weights.isnan().all():  # 0/0
        return Terms(samples, 0, 0)
    used = weights[head.counted & (weights != 0)].float()
    if len(used) == 0:
        return Terms(samples, 0, 0, "unknown")
    for terms, divisor in ((len(used), "targets"), (weights.numel(), "size"), (samples, "size")):
        if len(used) < head.counted.sum() and ((used * terms - 1).abs() < 1e-5).all():  # float32 rounding
            return Terms(samples, terms, terms, divisor)
    return None


def _has_other_terms(loss: Tensor, head: Criterion) -> bool:
    """Whether the gradient reaches a parameter on a path that bypasses the criterion."""
    pending, seen = [loss.grad_fn], {loss.grad_fn, head.result.grad_fn, None}
    for node in pending if loss.grad_fn not in (None, head.result.grad_fn) else ():
        if hasattr(node, "variable"):
            return True
        following = {one for one, _ in node.next_functions} - seen  # type: ignore[union-attr]
        seen |= following
        pending += following
    return False


@dataclasses.dataclass
class Mean:
    """The weighted mean of the losses of a mini-batch with `samples` samples. `float` returns its value.

    Each backward pass needs its weight before Σ d_k is known. So the first micro-batch with any terms predicts the sum,
    and `correction` is applied at the end. It is exactly 1 if all samples have the same number of terms. Weights and
    the correction are tensors as long as every d_k is one."""

    samples: int
    _parts: list[Terms] = dataclasses.field(default_factory=list)
    _losses: list[Any] = dataclasses.field(default_factory=list)
    _predicted: float = 0.0

    def add(self, loss: Any, terms: Terms) -> Any:
        """Adds a micro-batch, and returns the weight for its backward pass."""
        self._losses.append(loss.clone() if isinstance(loss, Tensor) else loss)  # it may view a parameter
        self._parts.append(terms)
        if not (expected := terms.size or terms.weight):
            return 0.0
        self._predicted = self._predicted or expected * self.samples / terms.samples
        return terms.weight / self._predicted

    @property
    def _is_on_device(self) -> bool:
        return all(one.size for one in self._parts)

    def _known(self) -> list[Terms]:
        """Returns the parts with numbers as their weights, which may wait for a device."""
        if any(one.size for one in self._parts):
            self._parts = [
                Terms(one.samples, int(one.weight), int(one.weight)) if one.size else one
                for one in download(self._parts)
            ]
        return self._parts

    @property
    def _terms(self) -> float:
        """Σ d_k. A sum without targets counts if the other micro-batches divide theirs by the size."""
        parts = self._known()
        per_sample = next((one.weight / one.samples for one in parts if one.divisor == "size"), 0)
        return sum(per_sample * one.samples if one.divisor == "unknown" else one.weight for one in parts)

    @property
    def is_exact(self) -> bool:
        """False if the weights are known not to fit the cross-entropy, or had to be guessed."""
        if self._is_on_device:
            return True
        if {one.divisor for one in self._known()} == {"", "unknown"}:
            return False
        ratios = [one.exact / one.weight for one in self._parts if one.weight > 0]
        return all(map(math.isnan, ratios)) or all(math.isclose(one, ratios[0], rel_tol=1e-6) for one in ratios)

    @property
    def correction(self) -> Any:
        """The factor that turns the accumulated gradient into that of the mean loss."""
        if self._is_on_device:
            total = torch.stack([one.weight for one in self._parts]).sum().clamp(min=1)
            return total.new_full((), self._predicted, dtype=torch.float32) / total
        return self._predicted / self._terms if self._terms else 1.0

    def __float__(self) -> float:
        total = 0.0
        for terms, loss in zip(self._known(), self._losses):
            total += terms.weight * float(loss) if terms.weight != 0 else 0.0
        return total / self._terms if self._terms else float(self._losses[-1])
