"""Computes gradients and evaluations for one of the engine's threads: python/engine/python_learner.cpp calls it."""

from __future__ import annotations

import contextlib
import functools
import math
from collections.abc import Callable, Iterator
from typing import Any, Protocol, TypeVar

import numpy
import torch
from torch import Tensor, nn

from consim import _engine
from consim._cost.operators import Counter
from consim._data.batches import Batch, Batches
from consim._data.samples import Place
from consim._gradients import kernels
from consim._gradients.plain_mlp import PlainMlp
from consim._loss import micro_batches, scoring
from consim._loss.criteria import Observer
from consim._loss.custom_metrics import Meter
from consim._loss.objectives import Objective, output_bytes
from consim._state import hidden_state
from consim._state.replica import Outcome, Replica, Rows
from consim._state.replicas import Replicas
from consim._torch import torch_state
from consim._torch.nested import each, tensor_of, tensors_in, to_device
from consim._torch.precision import Precision
from consim.networks import Arranged

Value = TypeVar("Value")

# Scratch may start to matter late, such as a memory that is used after a warm-up. Node 0 examines it again whenever the
# number of its steps has doubled.
_FIRST_AUDIT = 32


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


class Worker:
    """Computes for any node. Results are functions of the arguments, so they don't depend on the worker."""

    def __init__(self, training: Setup, replica: Replica) -> None:
        self.replica, self._replicas, self._findings = replica, training.replicas, replica.findings
        self._batches, self.precision = training.batches, training.precision
        self._micro_batch_size = training.micro_batch_size
        self._generators = [*replica.inside.generators, *training.shared_generators]
        self.objective = training.objective(replica.model, replica.loss)
        self._scorer = scoring.Scorer(self.objective)
        self._meter = Meter(training.metrics, self._findings.note) if training.metrics else None
        self.mlp = PlainMlp.of(replica) if training.uses_kernels else None
        self._forward: Callable[[], Any] = self.precision.forward
        if training.uses_kernels and self.mlp is None:
            self._forward = kernels.Kernels
        # The kernels would turn off an encoder's fast path, which evaluates padding differently.
        has_encoder = any(isinstance(one, nn.TransformerEncoder) for one in replica.model.modules())
        self._evaluation: Callable[[], Any] = self.precision.forward if has_encoder else self._forward
        self._evaluates_with_gradients = False
        self._needs_plain_kernels: set[str] = set()  # the names of the derivatives that do

    def gradient(
        self, arrays: Any, seed: int, samples: numpy.ndarray, place: Place, wanted: int
    ) -> tuple[float, list[int], numpy.ndarray | None]:
        """Computes the gradient of the mean loss over the first `wanted` samples of a mini-batch.

        Returns:
            The loss, the indices of the parameters without a gradient, and the forward pass's change to the parameters.
        """
        rows, (node, step) = Rows(*arrays), place
        is_audit = node == 0 and step >= _FIRST_AUDIT and step & (step - 1) == 0

        def batch() -> Batch:
            return self._batches.training(samples, place)

        if self.mlp is not None and wanted == len(samples):
            loss = self.mlp.gradient(rows, *self.read(seed, samples, place))
            if loss is not None:
                return loss, [], None
        loss, outcome = self._run(seed, lambda: self.train_step(rows, batch(), wanted, is_audit))
        if outcome.unexplained or (is_audit and self._findings.scratch):
            self.examine(rows, seed, batch, len(samples))
        for name in self._replicas.shared_changes()[0]:
            self._findings.note(
                f"a step changes {name}, which is outside the model, so all nodes share it and evaluations change it "
                "too; if training depends on it, make it an attribute of the model"
            )
        rows.state[:] = outcome.state
        return loss, outcome.idle, outcome.change

    def read(self, seed: int, samples: numpy.ndarray, place: Place) -> Any:
        """Returns the collated batch that `gradient` would train on."""
        if self._batches.train.is_in_memory:  # so reading draws no random numbers
            return self._batches.training(samples, place).collated()
        return self._run(seed, lambda: self._batches.training(samples, place).collated())

    def evaluate(self, arrays: Any, seed: int, samples: numpy.ndarray, source: str, is_first: bool) -> scoring.Score:
        """Scores a batch of `source` (Batches.plain). The first batch of a test set resets the custom metrics."""
        meter = None if source == "train" else self._meter

        def score(found: scoring.Forward) -> tuple[scoring.Score, Any]:
            with self.precision.forward(), torch.no_grad():
                score = self._scorer.score(len(samples), found)
            if (
                math.isnan(score.correct)
                and not self._meter
                and scoring.looks_like_classes(found.targets, found.criteria)
            ):
                self._findings.note(scoring.NO_ACCURACY)
            return score, meter and each(self.objective.prediction(found.outputs, found.targets), _copy)

        def work() -> tuple[scoring.Score, Any]:
            with torch.set_grad_enabled(self._evaluates_with_gradients):
                return self._evaluated(Rows(*arrays), self._batches.plain(samples, source), score)

        try:
            result, prediction = self._run(seed, work)
        except RuntimeError as error:
            if self._evaluates_with_gradients or "does not require grad" not in str(error):
                raise
            self._evaluates_with_gradients = True  # it calls autograd itself, as for a gradient penalty
            result, prediction = self._run(seed, work)
        if meter is not None:
            with self.exclusive(seed):  # an update can't be repeated if it turns out to draw random numbers
                if is_first:
                    meter.reset()
                meter.update(*prediction)
        return result

    def metrics(self, seed: int) -> list[float]:
        """Returns the custom metrics of the test set whose batches it has just evaluated."""
        assert self._meter is not None
        with self.exclusive(seed):
            return self._meter.compute()

    def translate(self, arrays: Any, seed: int, samples: numpy.ndarray, count: int) -> numpy.ndarray:
        """Translates the first `count` of these test samples with a built-in model. Returns all rows of tokens."""
        model: Any = self.replica.model
        vocabulary = self._batches.inputs.outputs

        def work() -> Tensor:
            with self.replica.loaded(Rows(*arrays)), torch.no_grad(), self.precision.forward():
                return model.eval().translate(self._pair(self._batches.plain(samples, "test"))[0][:count, 0])

        found = self._run(seed, work).cpu()
        is_table = found.dim() == 2 and len(found) == count and found.dtype == torch.int64
        if not (is_table and ((found >= 0) & (found < vocabulary)).all()):
            raise _engine.InputError(
                f"model: returns no translations for {count} sentences; expected a row of int64 below {vocabulary} "
                "for each"
            )
        return found.contiguous().view(-1).numpy()

    def statistics(self, arrays: Any, seed: int, samples: numpy.ndarray) -> None:
        """Replaces the running statistics of the batch norms that aren't frozen by those of these samples."""
        rows, replica = Rows(*arrays), self.replica
        is_step = self.objective.argument == "step"  # it may call autograd, and the model several times
        norms = {
            name: module
            for name, module in replica.model.named_modules()
            if isinstance(module, nn.modules.batchnorm._BatchNorm) and module.track_running_stats and module.training
        }

        def work() -> numpy.ndarray:
            with replica.loaded(rows), torch.set_grad_enabled(is_step), self.precision.forward():
                for norm in norms.values():
                    norm.reset_running_stats()
                    norm.momentum = None if is_step else 1.0  # type: ignore[assignment]
                self.objective.outputs(self._pair(self._batches.plain(samples))[0])
                return replica.state.current(replica.snapshot.changes())

        if norms:
            state = self._run(seed, work)
            for columns in replica.state.columns(norms):
                rows.state[columns] = state[columns]

    def sample_gradient(self, arrays: Any, seed: int, samples: numpy.ndarray) -> int:
        """Computes the gradient of the summed loss in evaluation mode. Returns the number of its terms."""
        return self._of_summed_loss(Rows(*arrays), seed, samples, _differentiate)

    def hessian_product(self, arrays: Any, seed: int, samples: numpy.ndarray) -> int:
        """Replaces the vector by its product with the Hessian of that loss. Returns the number of its terms."""
        rows, replica = Rows(*arrays), self.replica
        vector = replica.split(torch.from_numpy(rows.out).to(replica.device, copy=True))

        def multiply(loss: Tensor) -> None:
            gradients = torch.autograd.grad(loss, list(replica.trained.values()), create_graph=True, allow_unused=True)
            product = sum((one * part).sum() for one, part in zip(gradients, vector) if one is not None)
            if isinstance(product, Tensor) and product.requires_grad:
                product.backward()

        return self._of_summed_loss(rows, seed, samples, multiply)

    def verify(self) -> None:
        """Makes the checks that steps leave to the end of the run."""
        self.replica.verify()

    def count_work(self, rows: Rows, samples: numpy.ndarray) -> Counter:
        """Lists the operators of one step. The memory layout makes no difference to the simulated time."""
        replica = self.replica
        with self.exclusive(0), replica.loaded(rows):
            for module in replica.model.modules():
                if isinstance(module, Arranged):
                    module.pixels_together = False
            batch, size = self._batches.plain(samples), self._micro_batch_size
            parts = [self._pair(one) for one in ([batch] if size is None else batch.split(size))]
            parts = each(parts, _contiguous)
            with Counter(replica.model) as counter:
                for inputs, targets in parts:
                    with self.precision.forward(is_counted=True):
                        loss = self.objective.loss(self.objective.outputs(inputs), targets)
                    loss.backward()
        return counter

    def trial_step(self, rows: Rows, seed: int, batch: Batch) -> tuple[float, bool]:
        """Runs and examines a step whose results aren't kept. Returns its loss, and whether it drew random numbers."""
        with self.exclusive(seed):
            before = torch_state.generator_states()
            loss, outcome = self.train_step(rows, batch.copy(), batch.size, thorough=True)
            drew = torch_state.generator_states() != before
        if outcome.unexplained:
            self.examine(rows, seed, batch.copy, batch.size)
        return loss, drew

    def check_micro_batches(self, rows: Rows, batch: Batch, size: int) -> None:
        """Compares up to four micro-batches together with their weighted mean, in evaluation mode.

        At initialization, most weightings give the same loss, so the gradients of the outputs are compared too."""
        batch = batch.part(0, 4 * size)
        mean = micro_batches.Mean(batch.size)
        with self.exclusive(0), contextlib.suppress(Exception):  # an evaluation reports its own errors
            with torch.no_grad():
                whole, again = (self._evaluated(rows, batch, self._loss_and_norm) for _ in range(2))
            square = 0.0
            for part in batch.split(size):

                def add(found: scoring.Forward, samples: int = part.size) -> float:
                    loss, norm = self._loss_and_norm(found)
                    weight = mean.add(loss, micro_batches.terms_of(found.loss, found.criteria, found.targets, samples))
                    return (weight * norm) ** 2 if weight else 0.0

                square += self._evaluated(rows, part, add)
            pairs = zip(whole, (mean.loss, mean.correction * math.sqrt(square)))
            tolerance = self.precision.tolerance
            if whole == again and not all(math.isclose(one, other, rel_tol=tolerance) for one, other in pairs):
                self._findings.note(micro_batches.INEXACT)

    def _loss_and_norm(self, found: scoring.Forward) -> tuple[float, float]:
        """Returns the loss and the norm of its gradient with respect to the outputs, or 0 if an output is a scalar."""
        outputs = each(found.outputs, lambda one: one.detach().requires_grad_(one.is_floating_point()))
        leaves = [one for one in tensors_in(outputs) if one.requires_grad]
        if not leaves or any(one.dim() == 0 for one in leaves):
            return float(found.loss.detach()), 0.0
        with torch.enable_grad(), self.precision.forward():
            loss = self.objective.loss(outputs, found.targets)
            parts = torch.autograd.grad(loss, leaves, allow_unused=True)
        return float(loss.detach()), math.hypot(
            *(float(one.float().norm(dim=-1).double().norm()) for one in parts if one is not None)
        )

    def train_step(self, rows: Rows, batch: Batch, wanted: int, thorough: bool) -> tuple[float, Outcome]:
        """Writes the gradient to `rows.out`. The loss is that of the first `wanted` samples."""
        replica, scales = self.replica, self.precision.loss_scales
        for scale in scales:
            with replica.loaded(rows):
                with replica.gradient_in(rows.out):
                    loss = self._backward(batch if scale == scales[-1] else batch.copy(), wanted, scale)
                replica.take_gradient(rows.out)
                outcome = replica.outcome(thorough)
            if scale == 1 or not math.isfinite(loss) or tensor_of(rows.out).isfinite().all():
                break
        if scale != 1:
            tensor_of(rows.out).div_(scale)
        return loss, outcome

    def examine(self, rows: Rows, seed: int, batch: Callable[[], Batch], size: int) -> None:
        other = functools.partial(self._batches.plain, self._batches.trial(size, 1))

        def step(own_seed: int, make: Callable[[], Batch]) -> float:
            torch_state.seed_all(own_seed, self.replica.device, self._generators)
            torch.clear_autocast_cache()
            return self._backward(make(), size, 1.0)

        with self.exclusive(seed):
            hidden_state.examine(self.replica, rows, lambda: step(seed, batch), lambda: step(seed + 1, other))

    def _backward(self, batch: Batch, wanted: int, scale: float) -> float:
        if self._micro_batch_size is not None:
            return self._accumulate(batch, wanted, scale, self._micro_batch_size)
        pair = self._pair(batch)
        with self._forward():
            loss = self._checked(self.objective.loss(*self._outputs_of_first(pair, batch, wanted)))
        (loss if scale == 1 else scale * loss).backward()
        return float(loss.detach())

    def _accumulate(self, batch: Batch, wanted: int, scale: float, size: int) -> float:
        mean, computed_loss = micro_batches.Mean(wanted), self._findings.computes_loss
        for first, part in zip(range(0, wanted, size), batch.split(size)):
            self._add_micro_batch(mean, part, min(part.size, wanted - first), scale)
        for parameter in self.replica.trained.values():
            if parameter.grad is not None and mean.correction != 1:
                parameter.grad.mul_(mean.correction)
        is_first_trial = computed_loss != self._findings.computes_loss  # it missed the first micro-batch's criteria
        if not mean.is_exact and not is_first_trial:
            self._findings.note(micro_batches.INEXACT)
        return mean.loss

    def _add_micro_batch(self, mean: micro_batches.Mean, batch: Batch, wanted: int, scale: float) -> None:
        in_model, in_loss, pair = Observer(), Observer(), self._pair(batch)
        with self._forward():
            with in_model if self._findings.computes_loss else contextlib.nullcontext():
                outputs, targets = self._outputs_of_first(pair, batch, wanted)
            with in_loss:
                loss = self.objective.loss(outputs, targets)
        self._checked(loss)
        if not in_loss.criteria and any(one.dim() == 0 for one in tensors_in(outputs)):
            self._findings.computes_loss = True  # found in a trial step
        terms = micro_batches.terms_of(loss, in_loss.criteria or in_model.criteria, targets, wanted)
        del outputs, in_model, in_loss  # the backward pass frees the logits as it goes
        if weight := mean.add(float(loss.detach()), terms):
            (scale * weight * loss).backward()

    def _checked(self, loss: Any) -> Tensor:
        checked = self.objective.checked(loss)
        self._replicas.check_leaves(self.replica, checked)
        return checked

    def _outputs_of_first(self, pair: tuple[Any, Any], batch: Batch, wanted: int) -> tuple[Any, Any]:
        """Returns outputs and targets. Batch statistics stay those of the whole batch, if the outputs can be split."""
        inputs, targets = pair
        outputs = self.objective.outputs(inputs)
        if self._findings.output_bytes == 0:
            self._findings.output_bytes = max(1, output_bytes(outputs) // batch.size)
        if wanted == batch.size:
            return outputs, targets
        parts = list(tensors_in(outputs))
        is_by_sample = batch.collate is None and len(parts) > 0 and all(one.shape[:1] == (batch.size,) for one in parts)
        if is_by_sample and not self._replicas.is_borrowed:  # a loss that refers to the model may read more from it
            return each((outputs, targets), lambda tensor: tensor[:wanted])
        inputs, targets = self._pair(batch.part(0, wanted))
        return self.objective.outputs(inputs), targets

    def _evaluated(self, rows: Rows, batch: Batch, use: Callable[[scoring.Forward], Value]) -> Value:
        """Calls `use` with a forward pass in evaluation mode."""
        collated = to_device(batch.collated(), self.replica.device)
        while True:
            with self.replica.loaded(rows):
                with self.objective.evaluating(), self._evaluation():
                    found = self._scorer.forward(collated)
                if found is not None:
                    return use(found)

    def _of_summed_loss(self, rows: Rows, seed: int, samples: numpy.ndarray, backward: Callable[..., Any]) -> int:
        def differentiate(found: scoring.Forward) -> int:
            count = scoring.weight_of(found, len(samples))
            if count > 0:
                backward(count * found.loss)
            self.replica.take_gradient(rows.out)
            return count

        def work() -> int:
            return self._evaluated(rows, self._batches.plain(samples), differentiate)

        if backward.__name__ not in self._needs_plain_kernels:
            try:
                return self._run(seed, work)
            except RuntimeError:  # fused attention has no second derivative, and cuDNN's RNNs none in evaluation mode
                self._needs_plain_kernels.add(backward.__name__)
        with self.exclusive(seed), torch_state.plain_kernels():
            return work()

    def _run(self, seed: int, work: Callable[[], Value]) -> Value:
        """Runs `work` with random numbers that are a function of the seed.

        The generators belong to the whole process, so seeded work runs alone. Work that hasn't drawn a number so far
        runs alongside other work, and is repeated with the seed if it turns out to draw one."""
        if not self._findings.draws:
            with self._replicas.turn(), self.precision.step():
                result, drew = torch_state.unseeded(work)
            if not drew:
                return result
            self._findings.draws = True
        with self.exclusive(seed):
            return work()

    @contextlib.contextmanager
    def exclusive(self, seed: int) -> Iterator[None]:
        with self._replicas.turn(), self.precision.step():
            with torch_state.seeded(seed, self.replica.device, self._generators):
                yield

    def _pair(self, batch: Batch) -> tuple[Any, Any]:
        return self.objective.pair(to_device(batch.collated(), self.replica.device))


def _differentiate(loss: Tensor) -> None:
    loss.backward()


def _copy(tensor: Tensor) -> Tensor:
    """An output may be a view of the replica's parameters or buffers."""
    return tensor.detach().clone()


def _contiguous(tensor: Tensor) -> Tensor:
    return tensor.contiguous() if tensor.layout == torch.strided else tensor
