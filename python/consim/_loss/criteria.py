"""Observes the classification losses that a loss function calls, and finds the one that scores the prediction."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import torch
from torch import Tensor
from torch.nn import functional as F
from torch.overrides import TorchFunctionMode

from consim._torch import compat, out_of_memory
from consim._torch.guesses import holds
from consim._torch.nested import tensors_in

THRESHOLDS = {F.binary_cross_entropy_with_logits: 0.0, F.binary_cross_entropy: 0.5}  # between the two classes
_FUNCTIONS = {F.cross_entropy, F.nll_loss, *THRESHOLDS}


@dataclasses.dataclass(eq=False)
class Criterion:
    """One call of cross_entropy, nll_loss or a binary cross-entropy."""

    function: Any
    scores: Tensor
    targets: Tensor
    options: Mapping[str, Any]
    result: Tensor

    @property
    def has_labels(self) -> bool:
        return self.function not in THRESHOLDS and not self.targets.is_floating_point()

    @property
    def counted(self) -> Tensor:
        return self.targets != self.options.get("ignore_index", -100)

    def denominator(self, loss: Tensor, samples: int, count: Any) -> Any:
        """Returns the number or scalar tensor by which the batch's loss was divided, given `count` scored targets."""
        if self.options.get("reduction", "mean") == "mean":
            if not self.has_labels:
                return samples
            if (weights := self.options.get("weight")) is None:
                return self.counted.sum()
            if weights.device.type == "cpu":
                return weights[self.targets[self.counted]].sum()
            ignored = ~self.counted  # selecting the others would wait for the device
            return weights[self.targets.masked_fill(ignored, 0)].masked_fill(ignored, 0).sum()
        if self.result.dim() > 0 and is_close(self.result.mean(), loss):
            return self.result.numel()
        return samples if is_close(self.result.sum(), loss * samples) else count


class Observer(TorchFunctionMode):
    """Records the criteria that are called in a `with` block. `replace` substitutes their results."""

    def __init__(self, replace: Callable[[Tensor], Tensor] = lambda result: result) -> None:
        super().__init__()
        self.criteria: list[Criterion] = []
        self._replace = replace

    def __torch_function__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        result = function(*args, **(kwargs or {}))
        if function in _FUNCTIONS and len(args) == 2:
            result = self._replace(result)
            self.criteria.append(Criterion(function, args[0], args[1], kwargs or {}, result))
        return result


def influences(loss: Callable[[], Tensor], count: int, order: int = 1) -> Sequence[Tensor] | None:
    """The derivative of a loss by the result of each of its `count` criteria, which shows their weights and masks.

    The results are replaced by moderate values, ascending or descending by `order`, so that a focal loss doesn't
    saturate. Returns None if the loss doesn't call the criteria itself."""

    def moderate(result: Tensor) -> Tensor:
        values = 1 + order * torch.linspace(0, 0.5, result.numel(), device=result.device)
        return values.view(result.shape).requires_grad_()

    try:
        with torch.enable_grad():
            with Observer(moderate) as observer:
                value = loss()
            results = [one.result for one in observer.criteria]
            return torch.autograd.grad(value, results) if len(results) == count else None
    except Exception as error:  # the loss doesn't depend on one of them
        out_of_memory.check(error)
        return None


def of_targets(criteria: Sequence[Criterion], loss: Tensor, targets: Any) -> list[Criterion]:
    """The criteria that compare a prediction with the batch's targets, rather than with something auxiliary."""
    if len(criteria) == 1 and criteria[0].has_labels:
        if is_same(criteria[0].result, loss) or is_close(criteria[0].result.mean(), loss):
            return list(criteria)
    return [one for one in criteria if any(_are_targets(one.targets, given) for given in tensors_in(targets))]


def main_head(
    heads: Sequence[Criterion], criteria: Sequence[Criterion], loss: Callable[[], Tensor]
) -> Criterion | None:
    """Among criteria with the same targets, the one that the loss weights most. None if that leaves a choice."""
    if len(heads) <= 1 or all(are_equal(one.scores, heads[0].scores) for one in heads):
        return heads[0] if heads else None
    found = influences(loss, len(criteria))
    if found is None or not all(are_equal(one.targets, heads[0].targets) for one in heads):
        return None
    weights = {one: influence.sum() for one, influence in zip(criteria, found)}
    heaviest = (head for head in heads if _outweighs(head, [one for one in heads if one is not head], weights))
    return next(heaviest, None)


def outweighs_other_tasks(
    head: Criterion, others: Sequence[Criterion], criteria: Sequence[Criterion], loss: Callable[[], Tensor]
) -> bool:
    """Whether the loss weights `head` more than each of `others`."""
    found = influences(loss, len(criteria))
    return found is not None and _outweighs(head, others, {one: part.sum() for one, part in zip(criteria, found)})


def _outweighs(head: Criterion, others: Sequence[Criterion], weights: Mapping[Criterion, Tensor]) -> bool:
    exact = {one: weight.double() if weight.device.type == "cpu" else weight for one, weight in weights.items()}
    return all(holds("heavier", exact[head] > 1.001 * exact[one]) for one in others)


def _are_targets(used: Tensor, given: Tensor) -> bool:
    """Whether a criterion got the batch's targets: as they are, shifted by one token, or as the classes of one-hots."""
    if used.numel() == given.numel() and are_equal(used.reshape(-1), given.reshape(-1)):
        return True
    if given.dim() != 2 or used.is_floating_point():
        return False
    rows, length = given.shape
    if used.numel() in (rows * length, rows * (length - 1)) and length > 2:  # two columns are two tasks
        if are_equal(used.reshape(rows, -1)[:, : length - 1], given[:, 1:]):
            return True
    is_one_hot = holds("one-hot", ((given.sum(1) - 1).abs() < 1e-3).all())
    return is_one_hot and used.numel() == rows and are_equal(used.reshape(-1), given.float().argmax(1))


def are_equal(one: Tensor, other: Tensor) -> bool:
    return one.shape == other.shape and holds("equal", (one == other).all())


def is_same(one: Tensor, other: Tensor) -> bool:
    """Whether two tensors are the same number in the same memory, which shows without waiting for a device."""
    are_scalars = type(one) is type(other) is Tensor and one.numel() == other.numel() == 1 and one.dtype == other.dtype
    return are_scalars and compat.has_memory(one) and one.data_ptr() == other.data_ptr()


def is_close(one: Tensor, other: Tensor) -> bool:
    if one.device == other.device and one.device.type != "cpu":
        return holds("close", torch.isclose(one.detach().float(), other.detach().float(), 1e-5, 0, equal_nan=True))
    first, second = float(one.detach()), float(other.detach())
    return math.isclose(first, second, rel_tol=1e-5) or (math.isnan(first) and math.isnan(second))
