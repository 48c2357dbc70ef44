"""Accuracy and perplexity of a custom model, without guessing what its outputs and targets mean.

The loss knows which scores belong to which labels, and which labels don't count. So an evaluation observes the calls
of cross_entropy, nll_loss and binary_cross_entropy in it. For a hand-written loss it asks the gradient instead: at
uniform scores, a classification loss falls fastest along the true class, and ignored positions have no gradient. Where
neither is conclusive, the accuracy is NaN."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
import math
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

import torch
from torch import Tensor
from torch.nn import functional as F
from torch.overrides import TorchFunctionMode

from consim.batches import each, tensors_in

NO_ACCURACY = (
    "accuracy is NaN, since the loss doesn't show which scores predict which labels; it is measured for one class per "
    "sample, token or pixel, so compute other metrics from result.state_dict()"
)

_THRESHOLDS = {F.binary_cross_entropy_with_logits: 0.0, F.binary_cross_entropy: 0.5}
_CRITERIA = {F.cross_entropy, F.nll_loss, *_THRESHOLDS}


class Score(NamedTuple):
    """Sums over one batch: `WeightedScore` of sim/learning/learner.h."""

    loss: float
    weight: float
    correct: float
    among_5: float
    targets: int
    log_loss: float


@dataclasses.dataclass
class _Criterion:
    """One observed call of a classification loss."""

    function: Any
    scores: Tensor
    targets: Tensor
    options: Mapping[str, Any]
    result: Tensor

    @property
    def has_labels(self) -> bool:
        return self.function not in _THRESHOLDS and not self.targets.is_floating_point()

    @property
    def counted(self) -> Tensor:
        return self.targets != self.options.get("ignore_index", -100)

    def denominator(self, loss: Tensor, samples: int, count: int) -> float:
        """What the batch's loss is a mean over. `count` targets are scored."""
        if not self.has_labels:
            return samples
        if self.options.get("reduction", "mean") == "mean":
            labels, weights = self.targets[self.counted], self.options.get("weight")
            return len(labels) if weights is None else float(weights[labels].sum())
        if self.result.dim() > 0 and _is_close(self.result.mean(), loss):
            return self.result.numel()
        return samples if _is_close(self.result.sum(), loss * samples) else count


class Forward(NamedTuple):
    """The results of an observed forward pass."""

    outputs: Any
    loss: Tensor
    criteria: list[_Criterion]


class _Answers(NamedTuple):
    scores: Tensor  # classes along axis 1
    labels: Tensor
    counted: Tensor


class Observer(TorchFunctionMode):
    """Records the classification losses that are called in a `with` block."""

    def __init__(self) -> None:
        super().__init__()
        self.criteria: list[_Criterion] = []

    def __torch_function__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        result = function(*args, **(kwargs or {}))
        if function in _CRITERIA and len(args) == 2:
            self.criteria.append(_Criterion(function, args[0], args[1], kwargs or {}, result))
        return result


class Scorer:
    """Evaluates batches with one model and its loss."""

    def __init__(self, model: Callable[[Any], Any], loss: Callable[[Any, Any], Tensor]) -> None:
        self._model, self._loss = model, loss
        self._observes_model = False  # it computes its own loss, as Hugging Face models do

    def forward(self, inputs: Any, targets: Any) -> Forward | None:
        """The outputs, the loss and its criteria. None: the call must be repeated, now observing the model too."""
        in_model, in_loss = Observer(), Observer()
        with in_model if self._observes_model else contextlib.nullcontext():
            outputs = self._model(inputs)
        with in_loss:
            loss = self._loss(outputs, targets)
        if in_loss.criteria or not any(one.dim() == 0 for one in tensors_in(outputs)):
            return Forward(outputs, loss, in_loss.criteria)
        if self._observes_model:
            return Forward(outputs, loss, in_model.criteria)
        self._observes_model = True
        return None

    def score(self, batch: tuple[Any, Any], samples: int, found: Forward) -> Score:
        """Scores what `forward` has found."""
        (inputs, targets), (outputs, loss, criteria) = batch, found
        scores = _scores_in(outputs)
        main = _main_criterion(criteria, loss, scores, targets)
        answers = self._answers(main, found, targets, samples)
        count = samples if answers is None else int(answers.counted.sum())
        weight = count if main is None else main.denominator(loss, samples, count)
        total = weight * float(loss) if weight > 0 else 0.0
        if answers is None:
            return Score(total, weight, math.nan, math.nan, count, math.nan)
        return Score(total, weight, *_hits(answers), count, _log_loss(answers, inputs, targets, samples))

    def _answers(self, main: _Criterion | None, found: Forward, targets: Any, samples: int) -> _Answers | None:
        outputs, loss, _ = found
        observed = None if main is None else _observed_answers(main)
        scores = _scores_in(outputs)
        if main and observed:
            is_plain = _is_close(main.result.mean(), loss) or main.result.numel() <= samples
            if not is_plain and main.has_labels:  # a mask may follow reduction="none"
                return self._probe(outputs, targets)
            # The loss may shift the model's logits by a margin or a prior. Predictions are made without that.
            is_adjusted = scores is not None and scores.shape == main.scores.shape and scores is not main.scores
            if not is_adjusted or main.function in _THRESHOLDS:
                return observed
        return self._probe(outputs, targets) or observed

    def _probe(self, outputs: Any, targets: Any) -> _Answers | None:
        """Reads the alignment of scores and labels from the loss's gradient at uniform scores."""
        scores = _scores_in(outputs)
        if scores is None or not (candidates := list(_alignments(scores, targets))):
            return None
        uniform = torch.full_like(scores, 1 / scores.shape[candidates[0][0]], dtype=torch.float32).requires_grad_()
        try:
            with torch.enable_grad():
                loss = self._loss(_replaced(outputs, scores, uniform), targets)
                (gradient,) = torch.autograd.grad(loss, uniform)
        except Exception:  # the loss doesn't depend on these scores, or rejects them
            return None
        for axis, labels in candidates:
            counted = gradient.amax(axis) > gradient.amin(axis)
            is_empty = not counted.any() and not float(loss.detach()) > 0
            if is_empty or (counted.any() and torch.equal(gradient.argmin(axis)[counted], labels[counted])):
                return _Answers(scores.movedim(axis, 1), labels, counted)
        return None


def weight_of(found: Forward, targets: Any, samples: int) -> int:
    """The number of targets that a batch's loss is a mean over."""
    outputs, loss, criteria = found
    main = _main_criterion(criteria, loss, _scores_in(outputs), targets)
    return int(main.counted.sum()) if main is not None and main.has_labels else samples


def looks_like_classes(targets: Any, criteria: list[_Criterion]) -> bool:
    """Whether the user can expect an accuracy. A regression has none."""
    return bool(criteria) or any(not one.is_floating_point() or _is_binary(one) for one in tensors_in(targets))


def _main_criterion(criteria: list[_Criterion], loss: Tensor, scores: Tensor | None, targets: Any) -> _Criterion | None:
    """The call that compares the model's prediction with the batch's targets, rather than an auxiliary one."""
    if len(criteria) == 1 and criteria[0].has_labels and _is_close(criteria[0].result.mean(), loss):
        return criteria[0]
    matching = [one for one in criteria if any(_are_targets(one.targets, given) for given in tensors_in(targets))]
    if len(matching) > 1 and scores is not None:
        matching = [one for one in matching if one.scores.data_ptr() == scores.data_ptr()][:1]
    return matching[0] if len(matching) == 1 else None


def _are_targets(used: Tensor, given: Tensor) -> bool:
    """Whether a criterion got the batch's targets: as they are, shifted by one token, or as the classes of one-hots."""
    if used.numel() == given.numel() and bool((used.reshape(-1) == given.reshape(-1)).all()):
        return True
    if given.dim() != 2 or used.is_floating_point():
        return False
    rows, length = given.shape
    if used.numel() in (rows * length, rows * (length - 1)) and length > 1:
        if bool((used.reshape(rows, -1)[:, : length - 1] == given[:, 1:]).all()):
            return True
    return used.numel() == rows and torch.equal(used.reshape(-1), given.float().argmax(1))


def _observed_answers(criterion: _Criterion) -> _Answers | None:
    scores, targets = criterion.scores, criterion.targets
    if criterion.function in _THRESHOLDS:
        is_multi_label = scores.dim() >= 2 and scores.dim() != 3 and scores.shape[1] > 1
        if is_multi_label or not _is_binary(targets):
            return None
        threshold = torch.full_like(scores, _THRESHOLDS[criterion.function]).reshape(-1)
        labels = targets.reshape(-1).long()
        return _Answers(torch.stack([threshold, scores.reshape(-1)], 1), labels, torch.ones_like(labels).bool())
    if scores.dim() < 2:
        return None
    if criterion.has_labels:
        return _Answers(scores, targets.long(), criterion.counted)
    return _Answers(scores, targets.argmax(1), targets.sum(1) > 0)


def _alignments(scores: Tensor, targets: Any) -> Iterator[tuple[int, Tensor]]:
    """The ways in which the targets could be labels of the scores: the axis of the classes, and the labels."""
    given = next(tensors_in(targets), None)
    if given is None or scores.dim() < 2 or given.is_complex():
        return
    is_integral = not given.is_floating_point() or bool((given == given.round()).all())
    for axis in dict.fromkeys([scores.dim() - 1, 1]):
        shape = scores.shape[:axis] + scores.shape[axis + 1 :]
        if scores.shape[axis] < 2:
            continue
        if given.shape == scores.shape and bool((given >= 0).all() and ((given.sum(axis) - 1).abs() < 1e-3).all()):
            yield axis, given.float().argmax(axis)
        elif is_integral and given.numel() == math.prod(shape):
            labels = given.reshape(shape).long()
            yield axis, labels
            if labels.dim() == 2:
                yield axis, labels.roll(-1, 1)  # the next token
        elif is_integral and given.dim() == 2 and given[:, 1:].shape == shape:
            yield axis, given[:, 1:].long()


def _scores_in(outputs: Any) -> Tensor | None:
    """A model's main output: its logits, or else the first tensor that isn't a scalar."""
    named = outputs.get("logits") if isinstance(outputs, Mapping) else getattr(outputs, "logits", None)
    candidates = tensors_in(outputs if named is None else named)
    return next((one for one in candidates if one.dim() > 0 and one.is_floating_point()), None)


def _replaced(outputs: Any, old: Tensor, new: Tensor) -> Any:
    if getattr(outputs, "logits", None) is old and not isinstance(outputs, (Mapping, tuple)):
        outputs = copy.copy(outputs)
        outputs.logits = new
        return outputs
    return each(outputs, lambda tensor: new if tensor is old else tensor)


def _hits(answers: _Answers) -> tuple[float, float]:
    """The top-1 and top-5 counts."""
    scores, labels, counted = answers
    correct = float(((scores.argmax(1) == labels) & counted).sum())
    if scores.shape[1] <= 5:
        return correct, math.nan
    return correct, float(((scores.topk(5, 1).indices == labels.unsqueeze(1)).any(1) & counted).sum())


def _log_loss(answers: _Answers, inputs: Any, targets: Any, samples: int) -> float:
    """The summed negative log-likelihood if the model maps tokens to tokens; else NaN."""
    first, given = next(tensors_in(inputs), None), next(tensors_in(targets), None)
    is_sequence = answers.labels.numel() > samples or (given is not None and given.dim() == 2 and given.shape[1] > 1)
    if first is None or first.is_floating_point() or first.dtype == torch.uint8 or not is_sequence:
        return math.nan
    scores = answers.scores.float()
    if scores.numel() > 0 and float(scores.min()) >= 0 and bool(((scores.sum(1) - 1).abs() < 1e-3).all()):
        scores = scores.log()  # probabilities
    return float(F.cross_entropy(scores, answers.labels.masked_fill(~answers.counted, -100), reduction="sum"))


def _is_binary(tensor: Tensor) -> bool:
    return bool(((tensor == 0) | (tensor == 1)).all())


def _is_close(one: Tensor, other: Tensor) -> bool:
    first, second = float(one.detach()), float(other.detach())
    return math.isclose(first, second, rel_tol=1e-5) or (math.isnan(first) and math.isnan(second))
