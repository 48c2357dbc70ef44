"""Counts a step of a model on the meta device, or of a large one, without memory for its weights.

A timing-only run needs just the parameters' shapes and the operators of one step. `Timing` gives the engine these in
place of a `Training`. It runs a skeleton of the model (_state/skeleton.py). For other models, see dry_steps.py.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

import torch
from torch import Tensor, nn

from consim import _engine
from consim._cost import unwritten
from consim._cost.operators import Call, Counter, without_counters
from consim._data.batches import Batch, Batches, Settings
from consim._state import round_hooks
from consim._state.findings import Findings
from consim._state.skeleton import IS_AVAILABLE, is_large, is_meta, skeleton
from consim._task import model_info
from consim._task.batch_shapes import BatchShapes
from consim._task.task import Task
from consim._torch import torch_state
from consim._torch.nested import each, tensors_in
from consim._torch.precision import Precision
from consim._updates.optimizers import count_by_loop
from consim._updates.recipe import Recipe
from consim.networks import Arranged


class Timing:
    """Has the members of `Training` that the engine uses in a timing-only run.

    Raises:
        NeedsValues: The step depends on the values of the weights.
    """

    nodes = None

    def __init__(self, task: Task, settings: Settings, findings: Findings, runner: Any) -> None:
        self._task, self._settings, self._findings, self._runner = task, settings, findings, runner
        with torch_state.seeded(0), task.train.unopened():
            self._batches = batches = Batches(task.data, settings, findings.note)
        self.shapes = BatchShapes(runner, batches, settings, task.train.generators)
        self.optimizer = _Update(task, task.optimizer, runner.learning_rate) if task.optimizer else None
        self.count_work(batches.trial(settings.batch_size, 0).tolist())

    def describe(self) -> _engine.ModelInfo:
        trained = [(name, list(one.shape)) for name, one in self._task.model.named_parameters() if one.requires_grad]
        return model_info.make(self._runner, self._batches, trained)

    def count_work(self, samples: list[int] | Batch) -> list[Call]:
        task, size = self._task, self._settings.micro_batch_size
        precision = Precision("float32", torch.device("cpu"), self._findings.note)
        with task.train.unopened():
            batch = self._batches.counted(samples)
            parts = [one.collated() for one in ([batch] if size is None else batch.split(size))]
        with self._runner.rehearsal(), precision.step(), skeleton(task.model, task.loss, task.params) as replica:
            round_hooks.call(replica, round_hooks.START)
            for module in replica.model.modules():
                if isinstance(module, Arranged):  # as in `Worker.count_work`
                    module.pixels_together = False
            objective = task.objective(replica)
            pairs = [objective.pair(each(part, lambda one: one.cpu().contiguous())) for part in parts]
            with Counter(replica.model, precision.has_autocast) as counter:
                for inputs, targets in pairs:
                    with precision.forward(is_counted=True):
                        loss = objective.checked(objective.loss(objective.outputs(inputs), targets))
                    loss.backward()
        unknown = [*counter.notes, *(self.optimizer.unknown if self.optimizer else ())]
        for note in [] if self._runner.has_step_time else unknown:
            self._findings.note(note)
        return [call for call in counter.calls if call.name not in self._runner.uncounted]

    def model_bytes(self, nodes: int) -> int:
        return 0


class _Update:
    """Has the attributes of `Optimizer` that describe its work."""

    def __init__(self, task: Task, recipe: Recipe, rate: float) -> None:
        with skeleton(task.model, task.loss, task.params) as replica:
            optimizers = recipe.make(replica, replica.model, rate)
            self.kernels = count_by_loop(optimizers)
            for parameter in replica.model.parameters():
                parameter.grad = torch.empty_like(parameter) if parameter.requires_grad else None
            for _ in range(2):  # the first update creates the state
                with Counter(nn.Module()) as counter:
                    for optimizer in optimizers:
                        optimizer.step()
        self.calls, self.unknown = without_counters(counter.calls), counter.notes
        state: Iterator[Tensor] = tensors_in([list(one.state.values()) for one in optimizers])
        self.state_bytes = sum(one.numel() * one.element_size() for one in state)

    def learning_rates(self, steps: int) -> list[float]:
        return []


def timing_of(task: Task, settings: Settings, findings: Findings, runner: Any) -> Timing | None:
    """Returns None if the model must really run."""
    if not is_meta(task.model):
        with contextlib.suppress(Exception):  # the real run handles it, or reports the cause
            return (
                Timing(task, settings, findings, runner) if settings.is_timing_only and is_large(task.model) else None
            )
        return None
    if not (settings.is_timing_only and IS_AVAILABLE):
        raise _engine.InputError(
            "model: it is on the meta device, which requires run.timing_only = true and PyTorch 2.1 or newer"
        )
    try:
        return Timing(task, settings, findings, runner)
    except unwritten.NeedsValues as error:
        raise _engine.InputError(f"model: it can't be timed on the meta device: {error}") from error
