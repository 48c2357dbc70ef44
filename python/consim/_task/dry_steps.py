"""Starts a timing-only run without memory for activations.

Its trial steps and its counted step are those of a real run, so they find the same state and the same operators. They
are tried in three ways, each of which needs more memory than the one before:

1. The large operators on activations are skipped (_cost/activations.py).
2. If the model reads their values, its forward pass is computed, but keeps nothing large for the backward pass.
3. If that fails too, the steps really run. They then also report any error in the user's code.
"""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

import torch

from consim._cost import activations
from consim._cost.operators import Counter
from consim._cost.unwritten import lacks_values
from consim._data.batches import Batch, Settings
from consim._gradients.runner import Setup
from consim._gradients.worker import Worker
from consim._loss.objectives import Objective
from consim._state import reach, skeleton
from consim._state.replica import Replica, Rows
from consim._state.snapshot import Containers
from consim._torch import compat, heap
from consim._torch.nested import as_containers, tensors_in

Started = TypeVar("Started")

_ACTIVATION_BYTES = 1 << 18  # malloc would keep the freed activations of a computed forward pass without reusing them


def start(runner: Any, settings: Settings, start_training: Callable[[Settings], Started]) -> Started:
    """Calls `start_training` with each value of `runner.skipped`, until it succeeds. None stands for real steps."""
    task = runner.task
    if settings.is_timing_only and skeleton.IS_AVAILABLE:
        # The count is that of any device, unless the caller has turned on autocast for it.
        if task.device != "cpu" and compat.autocast_type(torch.device(task.device).type) is None:
            runner.task = dataclasses.replace(task, device="cpu")
        for computes_forward in (False, True) if runner.task.device == "cpu" else ():
            runner.skipped = activations.SkippedActivations(computes_forward, skips_constants=runner.is_built_in)
            with contextlib.suppress(Exception):
                return start_training(settings)
            runner.close()
    runner.task, runner.skipped = task, None
    return start_training(settings)


class DryWorker(Worker):
    """Takes steps that skip activations. Their losses and gradients mean nothing.

    Args:
        training: The run.
        skipped: The mode in which the steps run.
        sends_state: Whether messages hold the model's state, so that their size depends on what the steps change.
    """

    def __init__(self, training: Setup, skipped: activations.SkippedActivations, sends_state: bool) -> None:
        super().__init__(training)
        self._training, self._skipped, self._sends_state = training, skipped, sends_state

    def read_batch(self, size: int) -> Batch:
        """Returns a batch for trial steps."""
        with self.exclusive(1):
            return self._batches.plain(self._batches.trial(size, 0))

    def count_work(self, rows: Rows, samples: list[int] | Batch) -> Counter:
        with contextlib.suppress(Exception):  # these samples may take another path than those of the trial
            return super().count_work(rows, samples)
        return Worker(self._training).count_work(self.replicas.initial_rows(), samples)

    def check_micro_batches(self, rows: Rows, batch: Batch, size: int) -> None:
        """Does nothing, since the weights of micro-batches don't affect the time."""

    def _backward(self, replica: Replica, batch: Batch, *_: Any) -> float:
        self._counted_step(replica, batch)
        return 0.0

    def _pair(self, objective: Objective, batch: Batch) -> tuple[Any, Any]:
        pair = super()._pair(objective, batch)
        activations.mark(tensors_in(as_containers(pair)))
        return pair

    def _counted_step(self, replica: Replica, batch: Batch) -> Counter:
        outside = self.replicas.outside
        shared = [one for _, one in outside.tensors]
        with heap.keeping_less_than(_ACTIVATION_BYTES), _without_leaks(outside), self._skipped.step(shared):
            counter = super()._counted_step(replica, batch)
        for slot, tensor in reach.inside(replica.model, replica.loss).tensors if self._sends_state else ():
            if lacks_values(tensor) and not (slot.name in replica.trained or replica.state.holds(slot.name)):
                self._skipped.reject(f"only its values tell whether {slot.name} changes")
        return counter


@contextlib.contextmanager
def _without_leaks(outside: reach.Reach) -> Iterator[None]:
    """Undoes a step that leaves tensors without values in the user's objects, such as a cache of features."""
    before = Containers(outside.containers)
    try:
        yield
    finally:
        changed = [dict(one.slot.container.items()) for one in before.changes()]
        if any(map(lacks_values, tensors_in(as_containers(changed)))):
            before.take()
        for _, tensor in outside.tensors:
            if tensor.is_leaf and tensor.grad is not None and lacks_values(tensor.grad):
                tensor.grad = None
