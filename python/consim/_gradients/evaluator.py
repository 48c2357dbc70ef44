"""Scores models, and measures their statistics and curvature, for one of the engine's threads."""

from __future__ import annotations

import contextlib
import functools
import math
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy
import torch
from torch import Tensor, nn

from consim import _engine
from consim._data.batches import Batch
from consim._gradients.runner import Runner, Setup, Value
from consim._loss import micro_batches, scoring
from consim._loss.custom_metrics import Meter
from consim._loss.objectives import Objective
from consim._output import step_values
from consim._state.replica import Replica, Rows
from consim._torch import out_of_memory, torch_state
from consim._torch.guesses import Guesses
from consim._torch.nested import each, tensors_in
from consim._torch.transfers import download, to_device

_FRACTIONS = 2**30  # the engine counts terms in integers, so a declared denominator is given in these fractions of 1


class _Scored(NamedTuple):
    """The results of an evaluation batch."""

    sums: scoring.Sums
    misses_accuracy: bool  # although the targets look like classes
    prediction: Any  # the arguments of the custom metrics, or None


class Evaluator(Runner):
    """The part of a worker that changes no node. It works on temporary replicas."""

    def __init__(self, training: Setup) -> None:
        super().__init__(training)
        self._evaluated_model = training.evaluated
        self._meter = Meter(training.metrics, self._findings.note) if training.metrics else None
        # The kernels would turn off an encoder's fast path, which evaluates padding differently.
        modules = self.replicas.first.inside.modules.values()
        has_encoder = any(isinstance(one, nn.TransformerEncoder) for one in modules)
        self._evaluation: Callable[[], Any] = self.precision.forward if has_encoder else self._forward
        self._evaluates_with_gradients = self._observes_model = False
        self._needs_plain_kernels: set[str] = set()  # the names of the derivatives that do
        self._guesses = Guesses()
        self.resident_copy: Callable[[numpy.ndarray], Tensor | None] = lambda _: None  # a backend's copy of a row

    def evaluate(self, arrays: Any, seed: int, samples: numpy.ndarray, source: str, is_first: bool) -> scoring.Score:
        """Scores a batch of `source` (Batches.plain). The first batch of a test set resets the custom metrics."""
        rows = Rows.of(arrays)
        self._start_evaluation(rows, source, is_first)
        scored = self._scored(rows, source, seed, samples)
        return self._counted(scored if self._device.type == "cpu" else download(scored), seed, is_first)

    def evaluate_all(
        self, arrays: Any, parts: list[tuple[int, numpy.ndarray]], source: str, is_stopped: Callable[[], bool]
    ) -> scoring.Score:
        """Adds up the scores of all batches, each with its seed. On a device, they share one wait."""
        rows, scores = Rows.of(arrays), [scoring.Score(0, 0, 0, 0, 0, 0)]
        self._start_evaluation(rows, source, is_first=True)
        if (resident := self.resident_copy(rows.parameters)) is not None:
            rows = rows._replace(parameters=resident)
        jobs = [lambda part=part: None if is_stopped() else self._scored(rows, source, *part) for part in parts]
        with self.replicas.common.turn:  # other threads must not use frozen weights before the guesses are confirmed
            results = self._guesses.results(jobs, self.replicas.discard_temporaries)
            for number, ((seed, _), scored) in enumerate(zip(parts, results)):
                if scored is not None:
                    scores.append(self._counted(scored, seed, is_first=number == 0))
        return scoring.Score._make(map(sum, zip(*scores)))

    def _start_evaluation(self, rows: Rows, source: str, is_first: bool) -> None:
        keep_averaged(self._evaluated_model, rows, source, is_first)
        if is_first and self.nodes:
            self.nodes.client_state.check_row(self.replicas.first, rows.state, self.replicas.initial_state)

    def _scored(self, rows: Rows, source: str, seed: int, samples: numpy.ndarray) -> _Scored:
        def score(replica: Replica, found: scoring.Forward) -> _Scored:
            objective = self.objective(replica)
            with self.precision.forward(), torch.no_grad():
                sums = scoring.Scorer(objective).score(len(samples), found)
            if self._meter is None:
                is_missed = sums.correct is None and scoring.looks_like_classes(found.targets, found.criteria)
                return _Scored(sums, is_missed, None)
            prediction = None if source == "train" else objective.prediction(found.outputs, found.targets)
            return _Scored(sums, False, each(prediction, _copy))

        batch = functools.partial(self._batch, samples, self._batches.plain, source)
        try:
            return self._evaluated(rows, seed, batch, score, self._evaluates_with_gradients)
        except RuntimeError as error:
            out_of_memory.check(error)
            if self._evaluates_with_gradients or "does not require grad" not in str(error):
                raise
        self._evaluates_with_gradients = True  # it calls autograd itself, as for a gradient penalty
        return self._evaluated(rows, seed, batch, score)

    def _counted(self, scored: _Scored, seed: int, is_first: bool) -> scoring.Score:
        """Updates the notes and the custom metrics with a batch whose tensors are on the host."""
        if scored.misses_accuracy:
            self._findings.note(scoring.NO_ACCURACY)
        if self._meter is not None and scored.prediction is not None:
            with self.exclusive(seed):  # an update can't be repeated if it turns out to draw random numbers
                if is_first:
                    self._meter.reset()
                self._meter.update(*scored.prediction)
        return scored.sums.score()

    def metrics(self, seed: int) -> list[float]:
        """Returns the custom metrics of the test set whose batches it has just evaluated."""
        assert self._meter is not None
        with self.exclusive(seed):
            return self._meter.compute()

    def translate(self, arrays: Any, seed: int, samples: numpy.ndarray, count: int) -> numpy.ndarray:
        """Translates the first `count` of these test samples with a built-in model. Returns all rows of tokens."""
        rows, vocabulary = Rows.of(arrays), self._batches.inputs.outputs

        def work(replica: Any) -> Any:
            with replica.loaded(rows), torch.no_grad(), self.precision.forward():
                sentences = self._pair(self.objective(replica), self._batches.plain(samples, "test"))[0]
                return replica.model.eval().translate(sentences[:count, 0])

        found = self._on_copy(rows, seed, work).cpu()
        is_table = found.dim() == 2 and len(found) == count and found.dtype == torch.int64
        if not (is_table and ((found >= 0) & (found < vocabulary)).all()):
            raise _engine.InputError(
                f"model: translate() returns no valid translations for {count} sentences; expected a row of int64 "
                f"token IDs below {vocabulary} for each"
            )
        return found.contiguous().view(-1).numpy()

    def statistics(self, arrays: Any, seed: int, samples: numpy.ndarray, part: int) -> None:
        """Replaces the running statistics of the batch norms that aren't frozen by those of these samples."""
        rows = Rows.of(arrays)
        is_step = self.objective.argument == "step"  # it may call autograd, and the model several times

        def work(replica: Replica) -> tuple[numpy.ndarray, list[slice]]:
            with replica.loaded(rows), torch.set_grad_enabled(is_step), self.precision.forward():
                norms = {
                    name: one
                    for name, one in replica.model.named_modules()
                    if isinstance(one, nn.modules.batchnorm._BatchNorm) and one.track_running_stats and one.training
                }
                for norm in norms.values():
                    norm.reset_running_stats()
                    norm.momentum = None if is_step else 1.0
                if norms:
                    objective = self.objective(replica)
                    with torch_state.plain_modes(torch.get_num_threads()):  # no batch is read under autocast
                        inputs = self._pair(objective, self._batch(samples, self._batches.augmented, (0, part)))[0]
                    objective.outputs(inputs)
                return replica.state.current(rows.state), replica.state.columns(norms)

        state, parts = self._on_copy(rows, seed, work)
        for columns in parts:
            rows.state[columns] = state[columns]

    def sample_gradient(self, arrays: Any, seed: int, samples: numpy.ndarray) -> int:
        """Computes the gradient of the summed loss in evaluation mode. Returns the number of its terms."""
        return self._of_summed_loss(Rows.of(arrays), seed, samples, lambda _, loss: loss.backward())

    def hessian_product(self, arrays: Any, seed: int, samples: numpy.ndarray) -> int:
        """Replaces the vector by its product with the Hessian of that loss. Returns the number of its terms."""
        rows = Rows.of(arrays)
        vector = self.replicas.first.parameters.split(torch.from_numpy(rows.out).to(self._device, copy=True))

        def multiply(replica: Replica, loss: Tensor) -> None:
            trained, parts = zip(*(pair for pair in zip(replica.parameters.tensors, vector) if pair[0].requires_grad))
            gradients = torch.autograd.grad(loss, trained, create_graph=True, allow_unused=True)
            product = sum((one * part).sum() for one, part in zip(gradients, parts) if one is not None)
            if isinstance(product, Tensor) and product.requires_grad:
                product.backward()

        return self._of_summed_loss(rows, seed, samples, multiply)

    def check_micro_batches(self, rows: Rows, batch: Batch, size: int) -> None:
        """Compares up to four micro-batches together with their weighted mean, in evaluation mode.

        At initialization, most weightings give the same loss, so the gradients of the outputs are compared too."""
        batch = batch.part(0, 4 * size)
        mean = micro_batches.Mean(batch.size)

        def measure(part: Batch, seed: int) -> tuple[float, float, Any]:
            def use(replica: Replica, found: scoring.Forward) -> tuple[float, float, Any]:
                terms = part is batch or micro_batches.terms_of(
                    found.loss, found.criteria, found.targets, part.size, found.denominator
                )
                return *self._loss_and_norm(self.objective(replica), found), terms

            return self._evaluated(rows, seed, lambda: part, use, with_gradients=part is not batch)

        with out_of_memory.suppress_others(Exception):  # an evaluation reports its own errors
            whole, again, square = measure(batch, 0), measure(batch, 1), 0.0
            for loss, norm, terms in (measure(part, 0) for part in batch.split(size)):
                square += (weight * norm) ** 2 if (weight := mean.add(loss, terms)) else 0.0
            pairs = zip(whole[:2], (float(mean), mean.correction * math.sqrt(square)))
            tolerance = self.precision.tolerance
            if whole == again and not all(math.isclose(one, other, rel_tol=tolerance) for one, other in pairs):
                self._findings.note(micro_batches.INEXACT)

    def _loss_and_norm(self, objective: Objective, found: scoring.Forward) -> tuple[float, float]:
        """Returns the loss and the norm of its gradient with respect to the outputs, or 0 if an output is a scalar."""
        outputs = each(found.outputs, lambda one: one.detach().requires_grad_(one.is_floating_point()))
        leaves = [one for one in tensors_in(outputs) if one.requires_grad]
        if not leaves or any(one.dim() == 0 for one in leaves):
            return float(found.loss.detach()), 0.0
        with torch.enable_grad(), self.precision.forward():
            loss = objective.loss(outputs, found.targets)
            parts = torch.autograd.grad(loss, leaves, allow_unused=True)
        return float(loss.detach()), math.hypot(
            *(float(one.float().norm(dim=-1).double().norm()) for one in parts if one is not None)
        )

    def _evaluated(
        self,
        rows: Rows,
        seed: int,
        batch: Callable[[], Batch],
        use: Callable[[Replica, scoring.Forward], Value],
        with_gradients: bool = True,
        is_plain: bool = False,
    ) -> Value:
        """Calls `use` with a forward pass in evaluation mode. `is_plain` turns off fused kernels."""
        names = self._findings.value_names

        def work(replica: Replica) -> list[Value]:
            objective, collated = self.objective(replica), to_device(batch().collated(), self._device)
            modes = torch_state.plain_kernels() if is_plain else contextlib.nullcontext()
            with replica.loaded(rows), torch.set_grad_enabled(with_gradients), modes:
                with objective.evaluating(), self._evaluation(), step_values.receiving(names.in_evaluation):
                    found = scoring.Scorer(objective, self._observes_model).forward(collated)
                self._check_declared("evaluation", found and found.denominator)
                results = [] if found is None else [use(replica, found)]
                del found  # its graph views the parameters
            return results

        while not (results := self._run(seed, work, lambda: self.copy(rows), may_share=not is_plain)):
            self._observes_model = True
        return results[0]

    def _of_summed_loss(self, rows: Rows, seed: int, samples: numpy.ndarray, backward: Callable[..., Any]) -> int:
        def differentiate(replica: Replica, found: scoring.Forward) -> int:
            count = scoring.weight_of(found, len(samples)) if found.denominator is None else found.denominator
            if count > 0:
                backward(replica, count * found.loss)
            replica.parameters.take_gradient(rows.out)
            if found.denominator is None:
                return int(count)
            rows.out[:] *= _FRACTIONS
            return round(count * _FRACTIONS)

        batch = functools.partial(self._batch, samples, self._batches.plain)
        if backward.__name__ not in self._needs_plain_kernels:
            try:
                return self._evaluated(rows, seed, batch, differentiate)
            except RuntimeError as error:
                out_of_memory.check(error)
                # Fused attention has no second derivative, and cuDNN's RNNs have none in evaluation mode.
                self._needs_plain_kernels.add(backward.__name__)
        return self._evaluated(rows, seed, batch, differentiate, is_plain=True)


def keep_averaged(kept: list[Rows] | None, rows: Rows, source: str, is_first: bool) -> None:
    if kept is not None and is_first and source == "test" and rows.choice.node < 0 and rows.choice.client < 0:
        kept[:] = [rows._replace(parameters=rows.parameters.copy(), state=rows.state.copy())]


def _copy(tensor: Tensor) -> Tensor:
    """An output may be a view of the replica's parameters or buffers."""
    return tensor.detach().clone()
