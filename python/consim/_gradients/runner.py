"""Runs a worker's work on a replica of the model, with the right precision, kernels and random numbers."""

from __future__ import annotations

import contextlib
import dataclasses
import pickle
from collections.abc import Callable, Iterator
from typing import Any, Protocol, TypeVar

from consim._data.batches import Batch, Batches
from consim._gradients import kernels
from consim._gradients.nodes import LocalNodes
from consim._gradients.plain_mlp import PlainMlp
from consim._gradients.watchdog import Watchdog
from consim._loss import micro_batches
from consim._loss.objectives import Objective
from consim._output import step_values
from consim._state.replica import Replica, Rows
from consim._state.replicas import Replicas
from consim._torch import torch_state
from consim._torch.precision import Precision
from consim._torch.transfers import to_device

Value = TypeVar("Value")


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
    rehearsal: Callable[[], contextlib.AbstractContextManager[None]]  # hides the side effects of a step
    watchdog: Watchdog
    evaluated: list[Rows] | None  # receives the averaged model, if callbacks want it


@dataclasses.dataclass(frozen=True)
class ReadBatch:
    """A batch that the calling process has read (ordered_reading.py). It takes the place of the sample indices."""

    size: int
    collated: dict[tuple[int, int], bytes]  # by first sample and size; each attempt at a step unpickles its own copy
    has_collate: bool  # then it can't be sliced
    states: list[Any] | None  # of the random generators after reading, if that has changed them

    def __len__(self) -> int:
        return self.size

    def batch(self) -> Batch:
        if self.has_collate:
            return Batch([*range(self.size)], self.size, lambda some: pickle.loads(self.collated[some[0], len(some)]))
        return Batch(pickle.loads(self.collated[0, self.size]), self.size)


class Runner:
    """What a worker's training steps and evaluations have in common."""

    def __init__(self, training: Setup) -> None:
        self.replicas, self.nodes, self._findings = training.replicas, training.local_nodes, training.replicas.findings
        self._batches, self.precision, self.objective = training.batches, training.precision, training.objective
        self._generators, self._shares_process = training.shared_generators, training.shares_process
        self._rehearsal = contextlib.nullcontext if training.shares_process else training.rehearsal
        self._device = self.replicas.first.device
        self.mlp = PlainMlp.of(self.replicas.first) if training.uses_kernels else None
        self._forward: Callable[[], Any] = self.precision.forward
        if training.uses_kernels and self.mlp is None:
            self._forward = kernels.Kernels
        self._declares: dict[str, bool] = {}  # whether the step has returned a denominator, in training and otherwise

    @contextlib.contextmanager
    def copy(self, rows: Rows) -> Iterator[Replica]:
        with self.precision.step(), self.replicas.temporary(rows) as replica, step_values.receiving(step_values.ignore):
            yield replica

    def _on_copy(self, rows: Rows, seed: int, work: Callable[[Replica], Value]) -> Value:
        """Runs work that is no step of a node, so the user's records don't get it."""
        with self._rehearsal():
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

    def _batch(self, samples: Any, read: Callable[..., Batch], *arguments: Any) -> Batch:
        """Returns `read(samples, *arguments)`, unless the batch has already been read."""
        if not isinstance(samples, ReadBatch):
            return read(samples, *arguments)
        if samples.states is not None:
            torch_state.set_states(self._generators, samples.states)
        return samples.batch()

    def _pair(self, objective: Objective, batch: Batch) -> tuple[Any, Any]:
        return objective.pair(to_device(batch.collated(), self._device))

    def _check_declared(self, mode: str, denominator: float | None) -> None:
        if self._declares.setdefault(mode, denominator is not None) != (denominator is not None):
            self._findings.note(micro_batches.SOMETIMES_DECLARED)
