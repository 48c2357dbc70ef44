"""Accuracy and perplexity of a custom model, without guessing what its outputs and targets mean.

The loss knows which logits belong to which labels, and which labels don't count. So an evaluation observes the calls
of cross_entropy, nll_loss and binary_cross_entropy in it. For a hand-written loss it asks the gradient instead: at
uniform logits, a classification loss falls fastest along the true class, and ignored positions have no gradient. Where
neither is conclusive, the accuracy is NaN."""

from __future__ import annotations

import contextlib
import functools
import itertools
import math
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

import torch
from torch import Tensor
from torch.nn import functional as F

from consim._loss.criteria import (
    THRESHOLDS,
    Criterion,
    Observer,
    are_equal,
    influences,
    is_close,
    main_head,
    of_targets,
    outweighs_other_tasks,
)
from consim._loss.objectives import Objective
from consim._torch import out_of_memory
from consim._torch.guesses import holds
from consim._torch.nested import cloned, each, tensors_in
from consim._torch.transfers import numbers

NO_ACCURACY = (
    "accuracy is NaN, since the loss doesn't show which logits predict which labels; it is measured for one class per "
    "sample, token or pixel, so pass metrics= for other tasks"
)

_MAX_PROBED = 4  # outputs of a model that may be its scores


class Score(NamedTuple):
    """Sums over one batch: `WeightedScore` of sim/learning/learner/learner.h."""

    loss: float
    weight: float
    correct: float
    among_5: float
    targets: int
    log_loss: float


class Sums(NamedTuple):
    """The parts of a Score, as numbers or as scalar tensors that may still be on a device. None stands for NaN."""

    mean_loss: Any
    weight: Any
    targets: Any
    correct: Any = None
    among_5: Any = None
    log_loss: Any = None

    def score(self) -> Score:
        loss, weight, targets, *others = numbers(*self)
        correct, among_5, log_loss = (math.nan if one is None else one for one in others)
        return Score(weight * loss if weight > 0 else 0.0, weight, correct, among_5, targets, log_loss)


class Forward(NamedTuple):
    """The results of an observed forward pass."""

    inputs: Any
    targets: Any
    outputs: Any
    loss: Tensor
    criteria: list[Criterion]
    denominator: float | None = None  # if the step has declared it


class _Answers(NamedTuple):
    scores: Tensor  # classes along axis 1
    labels: Tensor
    counted: Tensor


class Scorer:
    """Evaluates batches with one model and its loss."""

    def __init__(self, objective: Objective, observes_model: bool = False) -> None:
        self._objective, self._loss = objective, objective.loss
        self._is_step = objective.argument == "step"
        self._observes_model = self._is_step or observes_model  # it computes its loss, as Hugging Face models do

    def forward(self, batch: Any) -> Forward | None:
        """The outputs, the loss and its criteria. None: the call must be repeated with `observes_model`."""
        inputs, targets = self._objective.pair(batch)
        in_model, in_loss, own = Observer(), Observer(), cloned(inputs)
        with in_model if self._observes_model else contextlib.nullcontext():
            outputs = self._objective.outputs(own)
        with in_loss:
            loss = self._loss(outputs, targets)
        declared = self._objective.denominator(outputs)
        if in_loss.criteria or not any(one.dim() == 0 for one in tensors_in(outputs)):
            return Forward(inputs, targets, outputs, loss, in_loss.criteria, declared)
        if self._observes_model:
            return Forward(inputs, targets, outputs, loss, in_model.criteria, declared)
        return None

    def _again(self, found: Forward) -> Callable[[], Tensor]:
        """Returns a function that calls the loss's criteria again, unless a step with random numbers calls them."""

        def step() -> Any:
            return self._loss(self._objective.outputs(cloned(found.inputs)), found.targets)

        with out_of_memory.suppress_others(RuntimeError):  # it calls autograd itself
            if self._is_step and is_close(step(), found.loss):
                return step
        return functools.partial(self._loss, found.outputs, found.targets)

    def score(self, samples: int, found: Forward) -> Sums:
        """Scores what `forward` has found."""
        inputs, targets, outputs, loss, criteria, declared = found
        heads = of_targets(criteria, loss, targets)
        main = self._main(heads, found)
        if main is not None:
            answers = self._answers(main, found, targets)
        else:
            answers = None if heads else self._probe_outputs(outputs, targets)
        count = samples if answers is None else answers.counted.sum()
        weight: Any = declared
        if weight is None:
            weight = heads[0].denominator(loss, samples, count) if heads else count
        loss = loss.detach().clone()  # it may view a buffer, which the next batch loads again
        if answers is None:
            return Sums(loss, weight, count)
        is_binary = main is not None and main.function in THRESHOLDS
        if self._is_step:  # the input is the largest tensor with a row for each sample
            rows = (one for one in tensors_in(targets) if one.shape[:1] == (samples,))
            inputs, targets = max(rows, key=lambda one: (one.numel(), not one.is_floating_point()), default=None), None
        log_loss = None if is_binary else _log_loss(answers, inputs, targets, samples)
        return Sums(loss, weight, count, *_hits(answers), log_loss)

    def _main(self, heads: list[Criterion], found: Forward) -> Criterion | None:
        """A step may derive the labels of its main task, and take those of an auxiliary task from the batch."""
        main = main_head(heads, found.criteria, self._again(found)) if len(heads) > 1 else next(iter(heads), None)
        others = [one for one in found.criteria if one not in heads and (one.has_labels or one.function in THRESHOLDS)]
        if main is None or not (self._is_step and others):
            return main
        return main if outweighs_other_tasks(main, others, found.criteria, self._again(found)) else None

    def _answers(self, main: Criterion, found: Forward, targets: Any) -> _Answers | None:
        answers = _observed_answers(main)
        if answers is None:
            return self._probe_outputs(found.outputs, targets)
        if main.result.dim() > 0 and not is_close(main.result.mean(), found.loss):
            answers = self._masked(answers, main, found)
        if self._is_step:
            return answers and _with_returned(answers, main, found.outputs["logits"])
        given = list(_candidates(found.outputs))
        if answers is None or main.function in THRESHOLDS or any(main.scores is one for one in given):
            return answers
        # The loss may shift the logits by a prior or a margin. Predictions are made without that.
        for scores in given:
            if scores.shape == main.scores.shape and self._probe(found.outputs, scores, targets) is not None:
                return answers._replace(scores=scores)
        return self._without_margin(answers, main, found, targets)

    def _masked(self, answers: _Answers, main: Criterion, found: Forward) -> _Answers | None:
        """Applies the mask that the loss puts on targets after reduction="none". Hard-example mining masks none."""
        loss, place = self._again(found), found.criteria.index(main)
        first, second = (influences(loss, len(found.criteria), order) for order in (1, -1))
        if first is None or second is None:
            return None
        mask = (first[place] != 0).reshape(answers.counted.shape)
        is_fixed = are_equal(first[place] != 0, second[place] != 0)
        return answers._replace(counted=answers.counted & mask) if is_fixed else answers

    def _without_margin(self, answers: _Answers, main: Criterion, found: Forward, targets: Any) -> _Answers | None:
        """Returns the logits without the margin that ArcFace or CosFace subtracts from the true class."""
        scores, labels, counted = answers
        if not (isinstance(targets, Tensor) and scores.dim() == 2 and targets.shape == labels.shape):
            return answers
        if not holds("all counted", counted.all()):
            return answers
        labels = _in_range(labels, scores)
        with out_of_memory.suppress_others(Exception):  # the loss doesn't compute the logits, or rejects these labels
            with Observer() as observer:
                self._loss(found.outputs, (targets + 1) % scores.shape[1])
            plain = observer.criteria[found.criteria.index(main)].scores.gather(1, labels[:, None])
            return answers._replace(scores=scores.scatter(1, labels[:, None], plain))
        return answers

    def _probe_outputs(self, outputs: Any, targets: Any) -> _Answers | None:
        probed = (self._probe(outputs, scores, targets) for scores in _candidates(outputs))
        answers = [one for one in probed if one is not None]
        return answers[0] if len(answers) == 1 else None

    def _probe(self, outputs: Any, scores: Tensor, targets: Any) -> _Answers | None:
        """Reads the alignment of logits and labels from the loss's gradient at uniform logits."""
        if not (candidates := list(_alignments(scores, targets))):
            return None

        def loss_at(point: Tensor) -> Tensor:
            return self._loss(_replaced(outputs, scores, point), targets)

        uniform = torch.full_like(scores, 1 / scores.shape[candidates[0][0]], dtype=torch.float32).requires_grad_()
        try:
            with torch.enable_grad():
                (gradient,) = torch.autograd.grad(loss_at(uniform), uniform)
            is_empty = not holds("has gradient", (gradient.abs() > 0).any()) and _has_no_targets(loss_at, scores)
        except Exception as error:  # the loss doesn't depend on these scores, or rejects them
            out_of_memory.check(error)
            return None
        for axis, labels in candidates:
            counted = gradient.amax(axis) > gradient.amin(axis)
            is_along_labels = holds("along labels", counted.any() & _all(gradient.argmin(axis) == labels, counted))
            if is_empty or (is_along_labels and _compete(scores, gradient, axis, counted)):
                return _Answers(scores.movedim(axis, 1), labels, counted)
        return None


def _with_returned(answers: _Answers, main: Criterion, logits: Any) -> _Answers:
    """Scores the logits that a step returns, if they clearly correspond to those of the criterion."""
    if not isinstance(logits, Tensor):
        return answers
    if main.function in THRESHOLDS and logits.numel() == main.scores.numel():
        return answers._replace(scores=torch.stack([torch.zeros_like(logits).reshape(-1), logits.reshape(-1)], 1))
    may_be_transposed = logits.dim() > 2 and logits.shape[1] == logits.shape[-1]
    return answers._replace(scores=logits) if logits.shape == main.scores.shape and not may_be_transposed else answers


def _has_no_targets(loss_at: Callable[[Tensor], Tensor], scores: Tensor) -> bool:
    """Whether the loss is 0 or 0 / 0 for any scores. A loss on pairs of samples vanishes only for equal ones."""
    scattered = (torch.arange(scores.numel()).double().square() * math.sqrt(2)).frac().float() + 0.01
    points = scores, scattered.view(scores.shape).to(scores.device)
    return not any(abs(float(loss_at(point).detach())) > 0 for point in points)


def _compete(scores: Tensor, gradient: Tensor, axis: int, counted: Tensor) -> bool:
    """Whether the label's score rises at the others' expense: the loss lowers them, or the model normalizes them.

    Otherwise the label only selects an output for a regression, as the action does in Q-learning."""
    if holds("lowers others", _all(gradient.amax(axis) > 0, counted)):
        return True
    totals = scores.float().sum(axis), scores.float().exp().sum(axis)  # of probabilities, and of their logarithms
    return any(holds("normalized", _all((one - 1).abs() < 0.02, counted)) for one in totals)  # bfloat16 has 8 bits


def _all(conditions: Tensor, counted: Tensor) -> Tensor:
    return (conditions | ~counted).all()


def _in_range(labels: Tensor, scores: Tensor) -> Tensor:
    """Keeps a wrong guess (guesses.py) from indexing out of range. Valid labels stay as they are."""
    return labels.clamp(0, scores.shape[1] - 1)


def weight_of(found: Forward, samples: int) -> int:
    """The number of targets that a batch's loss is a mean over."""
    heads = of_targets(found.criteria, found.loss, found.targets)
    return int(heads[0].counted.sum()) if heads and heads[0].has_labels else samples


def looks_like_classes(targets: Any, criteria: list[Criterion]) -> bool:
    """Whether the user can expect an accuracy: targets are integers, 0 and 1, or ±1. A regression has none."""
    has_labels = any(one.has_labels for one in criteria)
    return has_labels or any(not one.is_floating_point() or _is_binary(one.abs()) for one in tensors_in(targets))


def _observed_answers(criterion: Criterion) -> _Answers | None:
    scores, targets = criterion.scores, criterion.targets
    if criterion.function in THRESHOLDS:
        is_multi_label = scores.dim() >= 2 and scores.shape[1] > 1
        if is_multi_label or not _is_binary(targets):
            return None
        threshold = torch.full_like(scores, THRESHOLDS[criterion.function]).reshape(-1)
        labels = targets.reshape(-1).long()
        return _Answers(torch.stack([threshold, scores.reshape(-1)], 1), labels, torch.ones_like(labels).bool())
    if scores.dim() < 2:
        return None
    if criterion.has_labels:
        return _Answers(scores, targets.long(), criterion.counted)
    return _Answers(scores, targets.argmax(1), targets.sum(1) > 0)


def _alignments(scores: Tensor, targets: Any) -> Iterator[tuple[int, Tensor]]:
    """The ways in which the targets could be labels for the logits: the axis of the classes, and the labels."""
    given = next(tensors_in(targets), None)
    if given is None or scores.dim() < 2 or given.is_complex():
        return
    is_integral = not given.is_floating_point() or holds("integral", (given == given.round()).all())
    for axis in dict.fromkeys([scores.dim() - 1, 1]):
        shape = scores.shape[:axis] + scores.shape[axis + 1 :]
        if scores.shape[axis] < 2:
            continue
        if given.shape == scores.shape and _are_probabilities(given, axis):
            yield axis, given.float().argmax(axis)
        elif is_integral and given.numel() == math.prod(shape):
            labels = given.reshape(shape).long()
            yield axis, labels
            if labels.dim() == 2:
                yield axis, labels.roll(-1, 1)  # the next token
        elif is_integral and given.dim() == 2 and given[:, 1:].shape == shape:
            yield axis, given[:, 1:].long()


def _are_probabilities(values: Tensor, axis: int) -> bool:
    if values.numel() == 0 or not holds("not negative", values.min() >= 0):
        return False
    return holds("sums to 1", ((values.sum(axis) - 1).abs() < 1e-3).all())


def _candidates(outputs: Any) -> Iterator[Tensor]:
    """Yields the outputs that may be logits: those with that name, or else the first few."""
    named = outputs.get("logits") if isinstance(outputs, Mapping) else getattr(outputs, "logits", None)
    tensors = tensors_in(outputs if named is None else named)
    return itertools.islice((one for one in tensors if one.dim() > 0 and one.is_floating_point()), _MAX_PROBED)


def _replaced(outputs: Any, old: Tensor, new: Tensor) -> Any:
    return each(outputs, lambda tensor: new if tensor is old else tensor)


def _hits(answers: _Answers) -> tuple[Tensor, Tensor | None]:
    """The top-1 and top-5 counts."""
    scores, labels, counted = answers
    if (ranks := _ranks(scores, labels)) is not None:
        return ((ranks == 0) & counted).sum(), ((ranks < 5) & counted).sum()
    correct = ((scores.argmax(1) == labels) & counted).sum()
    if scores.shape[1] <= 5:
        return correct, None
    return correct, ((scores.topk(5, 1).indices == labels.unsqueeze(1)).any(1) & counted).sum()


def _ranks(scores: Tensor, labels: Tensor) -> Tensor | None:
    """The number of classes that score above each label, if that is faster than `topk` and no class ties with it."""
    classes = scores.shape[1]
    if not (scores.device.type == "cpu" and scores.dim() == 2 and 5 < classes <= 256):  # bfloat16 counts up to 256
        return None
    signs = (scores - scores.gather(1, _in_range(labels, scores).unsqueeze(1))).sign_()
    ones = signs.new_ones(classes)
    balance, unequal = signs @ ones, signs.abs_() @ ones
    return (balance + unequal) / 2 if (unequal == classes - 1).all() else None


def _log_loss(answers: _Answers, inputs: Any, targets: Any, samples: int) -> Tensor | None:
    """The summed negative log-likelihood if the model maps tokens to tokens."""
    first, given = next(tensors_in(inputs), None), next(tensors_in(targets), None)
    is_sequence = answers.labels.numel() > samples or (given is not None and given.dim() == 2 and given.shape[1] > 1)
    if first is None or first.is_floating_point() or first.dtype == torch.uint8 or not is_sequence:
        return None
    scores = answers.scores.float()
    if _are_probabilities(scores, 1):
        scores = scores.log()
    labels = _in_range(answers.labels, scores).masked_fill(~answers.counted, -100)
    if scores.device.type == "cpu":
        return F.cross_entropy(scores, labels, reduction="sum")
    return F.cross_entropy(scores, labels, reduction="none").sum()  # CUDA's own sum over tokens isn't deterministic


def _is_binary(tensor: Tensor) -> bool:
    return holds("binary", ((tensor == 0) | (tensor == 1)).all())
