"""Collects the facts about a model that the engine reads once: python/engine/model_info.h."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

import numpy
import torch

from consim import _engine
from consim._data.batches import Batches
from consim._state.findings import Findings
from consim._state.replicas import lock_of
from consim._task.task import Task
from consim._torch import ties

Shapes = Sequence[tuple[str, Sequence[int]]]

_NO_VALUES, _NO_SIZES = numpy.zeros(0, numpy.float32), numpy.zeros(0, numpy.int64)


class Runner(Protocol):
    """The members of `training.Runner` that every run has."""

    task: Task
    findings: Findings
    translates: bool


def make(
    runner: Runner,
    batches: Batches,
    parameters: Shapes,
    *,
    buffers: Shapes = (),
    initial_buffers: numpy.ndarray = _NO_VALUES,
    local_samples: numpy.ndarray = _NO_SIZES,
    numerics: str = "",
    in_processes: bool = False,
    most_workers: int = 1,
    reads_in_order: bool = False,
    maps_rows: bool = False,
    moves_gradients: bool = False,
    buffer_owners: Sequence[int] = (),
    has_round_hooks: bool = False,
) -> _engine.ModelInfo:
    """The defaults are those of a model that is only timed."""
    task, inputs = runner.task, batches.inputs
    with lock_of(task.model):
        aliases = ties.aliases(task.model)
        buffer_bytes = sum(one.numel() * one.element_size() for one in task.model.buffers())
    return _engine.ModelInfo(
        parameters=parameters,
        buffers=buffers,
        aliases=aliases,
        initial_buffers=initial_buffers,
        translates=runner.translates,
        metric_names=list(task.metrics),
        train_samples=len(batches.train),
        test_samples=len(batches.test),
        labels=batches.train.labels,
        node_samples=batches.node_samples,
        local_samples=local_samples,
        input_shape=inputs.shape,
        outputs=inputs.outputs,
        is_text=inputs.text,
        input_mean=inputs.mean,
        input_deviation=inputs.deviation,
        device=task.device,
        library=torch.__version__,
        numerics=numerics,
        in_processes=in_processes,
        most_workers=most_workers,
        reads_in_order=reads_in_order,
        maps_rows=maps_rows,
        moves_gradients=moves_gradients,
        output_bytes=runner.findings.output_bytes,
        buffer_owners=buffer_owners,
        has_round_hooks=has_round_hooks,
        buffer_bytes=buffer_bytes,
    )
