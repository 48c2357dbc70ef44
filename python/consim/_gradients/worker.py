"""Computes gradients and evaluations for one of the engine's threads: python/engine/python_learner.cpp calls it."""

from __future__ import annotations

import contextlib
import functools
import math
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple, Protocol, SupportsFloat, TypeVar

import numpy
import torch
from torch import Tensor, nn

from consim import _engine
from consim._cost.operators import Counter
from consim._data.batches import Batch, Batches
from consim._data.samples import Place
from consim._gradients import device_step, kernels
from consim._gradients.nodes import LocalNodes
from consim._gradients.plain_mlp import PlainMlp
from consim._loss import micro_batches, scoring
from consim._loss.criteria import Observer
from consim._loss.custom_metrics import Meter
from consim._loss.objectives import Objective, output_bytes
from consim._output import step_values
from consim._state.replica import Choice, Replica, Rows
from consim._state.replicas import Replicas
from consim._state.snapshot import same_bits
from consim._torch import out_of_memory, torch_state
from consim._torch.guesses import Guesses
from consim._torch.nested import each, tensor_of, tensors_in
from consim._torch.precision import Precision
from consim._torch.transfers import download, to_device
from consim.networks import Arranged

Value = TypeVar("Value")

_FRACTIONS = 2**30  # the engine counts terms in integers, so a declared denominator is given in these fractions of 1


class Outcome(NamedTuple):
    """The results of a training step besides the gradient."""

    loss: float
    idle: list[int]  # the parameters without a gradient
    change: numpy.ndarray | None  # what the forward pass added to the parameters
    values: dict[str, float]  # what the step has reported
    state: numpy.ndarray


class _Scored(NamedTuple):
    """The results of an evaluation batch."""

    sums: scoring.Sums
    misses_accuracy: bool  # although the targets look like classes
    prediction: Any  # the arguments of the custom metrics, or None


class Setup(Protocol):
    """The parts of a training.Training that all its workers share."""

    replicas: Replicas
    batches: Batches
    objective: type[Objective]
    precision: Precision
    shared_generators: list[Any]
    micro_batch_size: int | None
    metrics: dict[str, Any]
    uses_kernels: bool
    local_nodes: LocalNodes | None  # None for a built-in model, whose rows hold all of its state
    shares_process: bool  # whether several workers do
    evaluated: list[Rows] | None  # receives the averaged model, if callbacks want it


class Worker:
    """Computes for any node of its process. No result depends on which worker does."""

    def __init__(self, training: Setup) -> None:
        self.replicas, self.nodes, self._findings = training.replicas, training.local_nodes, training.replicas.findings
        self._batches, self.precision, self.objective = training.batches, training.precision, training.objective
        self._micro_batch_size, self._generators = training.micro_batch_size, training.shared_generators
        self._shares_process, self._evaluated_model = training.shares_process, training.evaluated
        self._device, first = self.replicas.first.device, self.replicas.first
        self._meter = Meter(training.metrics, self._findings.note) if training.metrics else None
        self.mlp = PlainMlp.of(first) if training.uses_kernels else None
        if self.mlp and self.nodes and self.nodes.are_only_rows and self._batches.are_plain:
            self.mlp.read_from(self._batches.train)
        self._forward: Callable[[], Any] = self.precision.forward
        if training.uses_kernels and self.mlp is None:
            self._forward = kernels.Kernels
        # The kernels would turn off an encoder's fast path, which evaluates padding differently.
        has_encoder = any(isinstance(one, nn.TransformerEncoder) for one in first.inside.modules.values())
        self._evaluation: Callable[[], Any] = self.precision.forward if has_encoder else self._forward
        self._evaluates_with_gradients = self._observes_model = False
        self._needs_plain_kernels: set[str] = set()  # the names of the derivatives that do
        self._declares: dict[str, bool] = {}  # whether the step has returned a denominator, in training and otherwise
        self._guesses = Guesses()
        self.resident_copy: Callable[[numpy.ndarray], Tensor | None] = lambda _: None  # a backend's copy of a row

    def gradient(
        self, arrays: Any, seed: int, samples: numpy.ndarray, place: Place, wanted: int
    ) -> tuple[float, list[int], numpy.ndarray | None, dict[str, float]]:
        """Computes the gradient of the mean loss over the first `wanted` samples of a mini-batch.

        Returns:
            The loss, the indices of the parameters without a gradient, the forward pass's change to the parameters,
            and the values that the step has reported.
        """
        node, _, _, is_own, attributes = arrays[3]
        rows = Rows(arrays[0], arrays[1], arrays[2], Choice(max(node, 0), *place, is_own, attributes))
        if self.mlp is not None and wanted == len(samples) and self.has_only_rows(rows, seed):
            loss = self.mlp.gradient(rows, *self.read(seed, samples, place))
            if loss is not None:
                return loss, [], None, {}

        def step(replica: Replica, scale: float) -> Outcome:
            outcome = self.train_step(replica, rows, self._batches.training(samples, place), wanted, scale)
            self.replicas.guards.after_step()
            return outcome

        if is_own and self.nodes:
            with self.nodes.locks[node]:
                outcome = self._own_step(self.nodes, rows, seed, step)
        else:
            outcome = self._scaled(rows, lambda scale: self._on_copy(rows, seed, lambda one: step(one, scale)))
        rows.state[:] = outcome.state
        return outcome[:4]

    def launch(self, rows: Rows, seed: int, samples: numpy.ndarray, place: Place) -> device_step.Launched:
        """Starts `gradient` for a node on a device, without waiting for it. Requires a single loss scale."""
        own = contextlib.nullcontext(self.nodes.replica(rows, seed)) if self.nodes else self.copy(rows)
        with own as replica, self.exclusive(seed, replica):
            step = self._launched(replica, rows, self._batches.training(samples, place), len(samples), 1)
            self.replicas.guards.after_step()
        return step

    def has_only_rows(self, rows: Rows, seed: int) -> bool:
        """Whether the chosen model equals a new replica with these rows, as the fast paths require."""
        return self.nodes.is_unchanged(rows, seed) if self.nodes and rows.choice.is_own else not rows.choice.attributes

    def read(self, seed: int, samples: numpy.ndarray, place: Place) -> Any:
        """Returns the collated batch that `gradient` would train on."""
        if self._batches.train.is_in_memory:  # so reading draws no random numbers
            return self._batches.training(samples, place).collated()
        return self._run(seed, lambda _: self._batches.training(samples, place).collated(), contextlib.nullcontext)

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

        batch = functools.partial(self._batches.plain, samples, source)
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
                    norm.momentum = None if is_step else 1.0  # type: ignore[assignment]
                if norms:
                    objective = self.objective(replica)
                    objective.outputs(self._pair(objective, self._batches.augmented(samples, (0, part)))[0])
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

    def count_work(self, rows: Rows, samples: numpy.ndarray) -> Counter:
        """Lists the operators of one step. The memory layout makes no difference to the simulated time."""
        with self.copy(rows) as replica, self.exclusive(0, replica), replica.loaded(rows):
            for module in replica.model.modules():
                if isinstance(module, Arranged):
                    module.pixels_together = False
            batch, size, objective = self._batches.plain(samples), self._micro_batch_size, self.objective(replica)
            parts = [self._pair(objective, one) for one in ([batch] if size is None else batch.split(size))]
            parts = each(parts, _contiguous)
            with Counter(replica.model, self.precision.has_autocast) as counter:
                for inputs, targets in parts:
                    with self.precision.forward(is_counted=True):
                        loss = objective.loss(objective.outputs(inputs), targets)
                    loss.backward()
        return counter

    def trial_step(self, rows: Rows, seed: int, batch: Batch, replica: Replica | None = None) -> tuple[Outcome, bool]:
        """Runs a step, by default on a copy. Also returns whether it drew random numbers."""
        with contextlib.nullcontext(replica) if replica else self.copy(rows) as own, self.exclusive(seed, own):
            before = torch_state.generator_states()
            outcome = self.train_step(own, rows, batch.copy(), batch.size)
            if replica:
                rows.state[:] = outcome.state
            return outcome, torch_state.generator_states() != before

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

    def train_step(self, replica: Replica, rows: Rows, batch: Batch, wanted: int, scale: float = 1) -> Outcome:
        """Writes the gradient, times `scale`, to `rows.out`. The loss is that of the first `wanted` samples."""
        if self._device.type != "cpu":
            return Outcome(*device_step.complete([self._launched(replica, rows, batch, wanted, scale)])[0])
        parameters = replica.parameters
        x = tensor_of(rows.parameters).to(self._device)
        values = self.new_values()
        with replica.loaded(rows._replace(parameters=x)), step_values.receiving(values):
            with parameters.gradient_in(rows.out) if self.replicas.moves_gradients else contextlib.nullcontext():
                loss = float(self._backward(replica, batch, wanted, scale, values))
            is_same = same_bits(parameters.values(), x)
            change = None if is_same else (parameters.values() - x).cpu().numpy()
            idle = parameters.take_gradient(rows.out)
            return Outcome(loss, idle, change, values.means(), replica.state.current(rows.state))

    def _launched(self, replica: Replica, rows: Rows, batch: Batch, wanted: int, scale: float) -> device_step.Launched:
        self.replicas.common.last_parameters.clear()
        values = self.new_values()
        return device_step.launch(replica, rows, values, lambda: self._backward(replica, batch, wanted, scale, values))

    def new_values(self) -> step_values.Values:
        return step_values.Values(self._findings.value_names, self._findings.note)

    def _own_step(self, nodes: LocalNodes, rows: Rows, seed: int, step: Callable[[Replica, float], Outcome]) -> Outcome:
        """A step that has to be repeated, with a seed or a smaller loss scale, gets a replica in the earlier state."""
        first = [nodes.replica(rows, seed)]
        may_share = self._runs_unseeded and first[0].is_unchanged()
        if not may_share and self.precision.loss_scales == [1]:
            with self.exclusive(seed, first[0]):
                return step(first[0], 1)
        rewind = nodes.rewinder(rows.choice.node)

        @contextlib.contextmanager
        def replica() -> Iterator[Replica]:
            with self.precision.step():
                yield first.pop() if first else rewind()

        return self._scaled(rows, lambda scale: self._run(seed, lambda one: step(one, scale), replica, may_share))

    def _scaled(self, rows: Rows, step: Callable[[float], Outcome]) -> Outcome:
        for scale in self.precision.loss_scales:
            outcome = step(scale)
            if scale == 1 or not math.isfinite(outcome.loss) or tensor_of(rows.out).div_(scale).isfinite().all():
                break
        return outcome

    def _backward(
        self, replica: Replica, batch: Batch, wanted: int, scale: float, values: step_values.Values
    ) -> SupportsFloat:
        if self._micro_batch_size is not None:
            return self._accumulate(replica, batch, wanted, scale, values)
        objective = self.objective(replica)
        pair = self._pair(objective, batch)
        with self._forward():
            loss = objective.checked(objective.loss(*self._outputs_of_first(objective, pair, batch, wanted)))
        self.replicas.guards.check_leaves(replica, loss)
        values.end_forward()
        (loss if scale == 1 else scale * loss).backward()
        return loss.detach() if self._device.type == "cpu" else loss.detach().clone()  # it may view a parameter

    def _accumulate(
        self, replica: Replica, batch: Batch, wanted: int, scale: float, values: step_values.Values
    ) -> SupportsFloat:
        size = self._micro_batch_size or batch.size
        mean, computed_loss = micro_batches.Mean(wanted), self._findings.computes_loss
        for first, part in zip(range(0, wanted, size), batch.split(size)):
            loss, terms = self._micro_batch_loss(replica, part, min(part.size, wanted - first))
            values.end_forward()
            if isinstance(weight := mean.add(loss.detach(), terms), Tensor) or weight:
                (scale * weight * loss).backward()
            values.end_micro_batch(terms.weight)
            del loss  # a graph without a backward pass still holds its activations
        correction = mean.correction
        for parameter in replica.parameters.tensors if isinstance(correction, Tensor) or correction != 1 else ():
            if parameter.grad is not None:
                parameter.grad.mul_(correction)
        is_first_trial = computed_loss != self._findings.computes_loss  # it missed the first micro-batch's criteria
        if not mean.is_exact and not is_first_trial:
            self._findings.note(micro_batches.INEXACT)
        return mean

    def _micro_batch_loss(self, replica: Replica, batch: Batch, wanted: int) -> tuple[Tensor, micro_batches.Terms]:
        """Keeps no reference to the logits, so that the backward pass frees them as it goes."""
        objective = self.objective(replica)
        in_model, in_loss, pair = Observer(), Observer(), self._pair(objective, batch)
        with self._forward():
            with in_model if self._findings.computes_loss else contextlib.nullcontext():
                outputs, targets = self._outputs_of_first(objective, pair, batch, wanted)
            with in_loss:
                loss = objective.loss(outputs, targets)
        self.replicas.guards.check_leaves(replica, objective.checked(loss))
        if not in_loss.criteria and any(one.dim() == 0 for one in tensors_in(outputs)):
            self._findings.computes_loss = True  # found in a trial step
        self._check_declared("training", declared := objective.denominator(outputs))
        criteria = in_loss.criteria or in_model.criteria
        on_device = declared is None and micro_batches.terms_on_device(loss, criteria, wanted)
        return loss, on_device or micro_batches.terms_of(loss, criteria, targets, wanted, declared)

    def _check_declared(self, mode: str, denominator: float | None) -> None:
        if self._declares.setdefault(mode, denominator is not None) != (denominator is not None):
            self._findings.note(micro_batches.SOMETIMES_DECLARED)

    def _outputs_of_first(self, objective: Objective, pair: Any, batch: Batch, wanted: int) -> tuple[Any, Any]:
        """Returns outputs and targets. Batch statistics stay those of the whole batch, if the outputs can be split."""
        inputs, targets = pair
        outputs = objective.outputs(inputs)
        if self._findings.output_bytes == 0:
            self._findings.output_bytes = max(1, output_bytes(outputs) // batch.size)
        if wanted == batch.size:
            return outputs, targets
        parts = list(tensors_in(outputs))
        is_by_sample = batch.collate is None and len(parts) > 0 and all(one.shape[:1] == (batch.size,) for one in parts)
        if is_by_sample and not self.replicas.is_borrowed:  # a loss that refers to the model may read more from it
            return each((outputs, targets), lambda tensor: tensor[:wanted])
        inputs, targets = self._pair(objective, batch.part(0, wanted))
        return objective.outputs(inputs), targets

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

        batch = functools.partial(self._batches.plain, samples)
        if backward.__name__ not in self._needs_plain_kernels:
            try:
                return self._evaluated(rows, seed, batch, differentiate)
            except RuntimeError as error:
                out_of_memory.check(error)
                # Fused attention has no second derivative, and cuDNN's RNNs have none in evaluation mode.
                self._needs_plain_kernels.add(backward.__name__)
        return self._evaluated(rows, seed, batch, differentiate, is_plain=True)

    @contextlib.contextmanager
    def copy(self, rows: Rows) -> Iterator[Replica]:
        with self.precision.step(), self.replicas.temporary(rows) as replica, step_values.receiving(step_values.ignore):
            yield replica

    def _on_copy(self, rows: Rows, seed: int, work: Callable[[Replica], Value]) -> Value:
        return self._run(seed, work, lambda: self.copy(rows))

    @property
    def _runs_unseeded(self) -> bool:
        return not self._findings.draws and (self._shares_process or torch_state.state.runs > 1)

    def _run(
        self, seed: int, work: Callable[[Any], Value], replica: Callable[[], Any], may_share: bool = True
    ) -> Value:
        """Runs `work` with random numbers that are a function of the seed. Each attempt enters a new `replica()`.

        The generators belong to the whole process, so seeded work runs alone. Work that hasn't drawn a number so far
        runs alongside other work, and is repeated with the seed if it turns out to draw one."""
        if may_share and self._runs_unseeded:
            with replica() as own, self.replicas.common.turn, self.precision.step():
                result, drew = torch_state.unseeded(lambda: work(own))
            if not drew:
                return result
            self._findings.draws = True
        with replica() as own, self.exclusive(seed, own):
            return work(own)

    @contextlib.contextmanager
    def exclusive(self, seed: int, replica: Replica | None = None) -> Iterator[None]:
        generators = [*(replica or self.replicas.first).inside.generators, *self._generators]
        with self.replicas.common.turn, self.precision.step(), torch_state.seeded(seed, self._device, generators):
            yield

    def _pair(self, objective: Objective, batch: Batch) -> tuple[Any, Any]:
        return objective.pair(to_device(batch.collated(), self._device))


def keep_averaged(kept: list[Rows] | None, rows: Rows, source: str, is_first: bool) -> None:
    if kept is not None and is_first and source == "test" and rows.choice.node < 0 and rows.choice.client < 0:
        kept[:] = [rows._replace(parameters=rows.parameters.copy(), state=rows.state.copy())]


def _copy(tensor: Tensor) -> Tensor:
    """An output may be a view of the replica's parameters or buffers."""
    return tensor.detach().clone()


def _contiguous(tensor: Tensor) -> Tensor:
    return tensor.contiguous() if tensor.layout == torch.strided else tensor
