"""Records a pure training step once, and replays it in place of later ones, with the same bits.

A step is pure if it is a function of the node's rows, the batch and PyTorch's random numbers:

* No code can change what it reads outside the model. _task/parallelism.py shows that before the run.
* It changes nothing but buffers, and reads neither its context nor another generator. The recording shows that.
* The node's model has no other state, the batch has the same form, and Python reads the same values (tape.py). Each
  replay checks that.

Any other step runs eagerly. As a last check, the first replays and then ever fewer are compared with the eager step.
"""

from __future__ import annotations

import contextlib
import math
import time
from typing import Any

import numpy
import torch
from torch import Tensor

from consim import _engine, context
from consim._data.batches import Batch
from consim._data.samples import Place
from consim._gradients.replay import Deviation, Replay
from consim._gradients.runner import Setup
from consim._gradients.tape import NotReplayable, Tape
from consim._gradients.worker import Outcome, Worker
from consim._output import step_values
from consim._state.frozen import size_of
from consim._state.replica import Replica, Rows
from consim._state.snapshot import Containers
from consim._torch import torch_state
from consim._torch.nested import cloned, each, form_of, tensors_in

MAX_BYTES = 64 << 20  # for each worker; a larger step spends its time within operators
EAGER_STEPS = 32  # a recording costs about as much as this many replays save
SLOW_SECONDS = 0.03  # a replay saves at most a tenth of a longer step
_SLOW_FACTOR = 12  # so those wait until a recording and its checks, about 18 steps, add under 5 % to the run
_FIRST_CHECKS = 4  # replays that are compared before any is used
_FREE_MISSES = 8  # besides one for every four replays
_DIFFERS = (
    "model: a step doesn't follow from its batch, its model and the seeded random generators, although the first "
    "ones did; pass kernels=False, so that consim doesn't replay recorded steps"
)


class ReplayingWorker(Worker):
    """A worker for models on the CPU that `choice.can_replay` accepts.

    Attributes:
        obstacle: Why it has stopped replaying, or "".
    """

    def __init__(self, training: Setup, batch_size: int) -> None:
        super().__init__(training)
        self._batch_size, self.obstacle = batch_size, ""
        self._step: _RecordedStep | None = None
        self._steps = self._replays = self._misses = 0
        self._fastest = math.inf  # seconds of an eager step

    def gradient(
        self, arrays: Any, seed: int, samples: numpy.ndarray, place: Place, wanted: int
    ) -> tuple[float, list[int], numpy.ndarray | None, dict[str, float]]:
        self._steps += 1
        rows = Rows.of_step(arrays, place)
        eager_steps = EAGER_STEPS * (_SLOW_FACTOR if self._fastest > SLOW_SECONDS else 1)
        is_due = self._steps > eager_steps and not self.obstacle and wanted == len(samples) == self._batch_size
        replayed = self._try_replay(rows, seed, samples, place) if is_due and self.has_only_rows(rows, seed) else None
        if replayed is None:
            start = time.perf_counter()
            outcome = super().gradient(arrays, seed, samples, place, wanted)
            self._fastest = min(self._fastest, time.perf_counter() - start)
            return outcome
        self._replays += 1
        if self._replays > _FIRST_CHECKS and self._replays.bit_count() > 1:
            rows.state[:] = replayed.state
            return replayed[:4]
        gradient = rows.out.copy()
        eager = Outcome(*super().gradient(arrays, seed, samples, place, wanted), rows.state)
        if _contents(eager, rows.out) != _contents(replayed, gradient):
            if self._replays > _FIRST_CHECKS:
                raise _engine.InputError(_DIFFERS)
            self._stop("a replay differs from the eager step")
        return eager[:4]

    def _try_replay(self, rows: Rows, seed: int, samples: numpy.ndarray, place: Place) -> Outcome | None:
        """Returns None after any error, which the eager step then raises if it is the user's."""

        def read() -> Any:
            return self._batch(samples, self._batches.training, place).collated()

        try:
            if (step := self._step) is None:
                with self.exclusive(seed):
                    self._step = _RecordedStep(self, rows, Batch(cloned(read()), len(samples)))
                return None  # a comparison on the same batch would show nothing
            if self._batches.train.is_in_memory and not step.may_draw:
                with self.precision.step():
                    return step(rows, read())
            return self._run(seed, lambda _: step(rows, read()), contextlib.nullcontext)
        except Exception as error:
            self._misses += 1
            if self._step is None or self._misses > _FREE_MISSES + self._replays // 4:
                self._stop(str(error) or type(error).__name__)
            return None

    def _stop(self, obstacle: str) -> None:
        self.obstacle, self._step = obstacle, None


class _RecordedStep:
    """Has a replica of its own, whose parameters and buffers are the tape's inputs. Raises NotReplayable."""

    def __init__(self, worker: Worker, rows: Rows, batch: Batch) -> None:
        replica = self._replica = worker.replicas.make()
        replica.keeps_row, replica.context._place = True, rows.choice[:3]
        self._batch, self._form = list(tensors_in(batch.content)), form_of(batch.content)
        contents, values = cloned(self._batch), worker.new_values()
        self._batch = [one.detach() for one in self._batch]  # the step may change the shapes of its own tensors
        with replica.loaded(rows):
            self._row = replica.parameters.values().numpy()
            tape, loss, gradients = _record(worker, replica, batch, values)
            frozen = {tape.place(one).block for one in replica.shared.values()}
            room = MAX_BYTES - self._row.nbytes - sum(map(size_of, replica.shared.values()))
            tape.given.update({block: tape.given[block].clone() for block in frozen if room > 0})  # they are only lent
        self.may_draw, self._idle = tape.may_draw, [i for i, one in enumerate(gradients) if one is None]
        parts = [torch.zeros(a.numel()) if b is None else b for a, b in zip(replica.parameters.tensors, gradients)]
        self._load(rows, contents)
        self._replay = Replay(tape, each((loss, parts, values.parts()), tape.place), room)

    def _load(self, rows: Rows, batch: list[Tensor]) -> None:
        self._row[:] = rows.parameters
        self._replica.load_state(rows.state)
        for own, one in zip(self._batch, batch):
            if own.stride() != one.stride():
                raise Deviation("the batches differ in layout")
            own.copy_(one)

    def __call__(self, rows: Rows, batch: Any) -> Outcome:
        """Writes the gradient to `rows.out`."""
        if form_of(batch) != self._form:
            raise Deviation("the batches differ in shape, or hold more than tensors")
        self._load(rows, list(tensors_in(batch)))
        self._replay()
        loss, gradients, values = self._replay.results
        torch.cat(gradients, out=torch.from_numpy(rows.out))
        state = self._replica.state.current(rows.state) if len(rows.state) else rows.state
        return Outcome(loss.item(), self._idle, None, step_values.means_of(values), state)


def _record(
    worker: Worker, replica: Replica, batch: Batch, values: step_values.Values
) -> tuple[Tape, Tensor, list[Tensor | None]]:
    """Returns the tape of a step, its loss, and the flat gradient of each parameter."""
    inside, read = replica.inside, set[str]()
    containers, generators = Containers(inside.containers), torch_state.generator_states()[1:]
    tensors, tape = [one for _, one in inside.tensors], Tape()
    before = [(tape.place(one), one.requires_grad) for one in tensors]
    changeable = [*tensors_in(batch.content), *replica.plain_buffers()]
    allowed = {tape.place(one).block for one in changeable}
    edge = torch.autograd.graph.get_gradient_edge  # with edges, the mode also sees hooks and backward functions
    leaves = list(map(edge, replica.parameters.tensors))
    with tape, context._reading(read), step_values.receiving(values):
        loss = worker.loss(replica, batch, batch.size, values, tape.watching())
        outputs, ones = [edge(loss)], [torch.ones_like(loss)]
        with tape.watching():
            gradients = torch.autograd.grad(outputs, leaves, ones, allow_unused=True)
        flat: list[Tensor | None] = [None if one is None else one.reshape(-1) for one in gradients]
    obstacles = {
        "the step reads its context": read,
        "the step draws from Python's or NumPy's generator": torch_state.generator_states()[1:] != generators,
        "the step changes more than its buffers": (tape.written & tape.given.keys()) - allowed
        or any(containers.changes())
        or before != [(tape.place(one), one.requires_grad) for one in tensors]
        or replica.changes(),
    }
    for obstacle, applies in obstacles.items():
        if applies:
            raise NotReplayable(obstacle)
    return tape, loss, flat


def _contents(outcome: Outcome, gradient: numpy.ndarray) -> Any:
    """Returns a value that is equal for the same numbers. All NaNs are the same, and so are both zeros."""
    arrays = gradient, outcome.state, numpy.array([outcome.loss, *outcome.values.values()])
    bits = [numpy.where(numpy.isnan(one), numpy.nan, one + 0).tobytes() for one in arrays]
    return bits, outcome.idle, outcome.change is None, list(outcome.values)
