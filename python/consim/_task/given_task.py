"""Validates the arguments that come with a custom model, and builds its Task."""

from __future__ import annotations

from typing import Any

from consim import _engine
from consim._data import given_data, node_data
from consim._data.batches import Data
from consim._data.samples import Samples
from consim._loss import custom_metrics, objectives
from consim._task.task import Task
from consim._updates.recipe import Recipe
from consim.context import Params


def make(work: Any, device: str) -> Task:
    """`work` is a runs.Work with a model."""
    loaders = given_data.Loaders()
    function, data, params = _loss_or_step(work), _data(work, loaders), work.params or Params({})
    has_optimizer = work.optimizer is not None or work.scheduler is not None
    collating = [name for name, samples in data.sets.items() if samples.collate]
    return Task(
        work.model,
        function,
        data,
        device,
        objective=objectives.Objective if work.step is None else objectives.StepObjective,
        optimizer=Recipe(work.model, function, work.optimizer, work.scheduler, params) if has_optimizer else None,
        metrics=custom_metrics.checked(work.metrics),
        params=params,
        origin=work.origin,
        loaders=loaders,
        notes=tuple(
            f"{name}: the collate_fn of {collating[0]} isn't applied to it; collate_fn= applies to both"
            for name in data.sets
            if collating and name not in collating
        ),
    )


def _loss_or_step(work: Any) -> Any:
    for name, value in {"loss": work.loss, "step": work.step}.items():
        if isinstance(value, type):
            raise _engine.InputError(
                f"{name}: found the class {value.__name__}; expected an object: {value.__name__}(…)"
            )
    if work.loss is not None and work.step is not None:
        raise _engine.InputError("step: found loss too; expected only one of them, since a step computes its loss")
    function = work.loss if work.step is None else work.step
    test = work.local_test if work.test is None else work.test
    for name, value in {"loss": function, "train": work.train, "test": test}.items():
        if value is None:
            raise _engine.InputError(f"{name}: missing; a model needs loss or step, train and test")
    if work.step is not None:
        objectives.check_step(work.step, work.model)
    elif not callable(work.loss):
        raise _engine.InputError(f"loss: found {work.loss!r}; expected a function of (outputs, targets)")
    if getattr(work.loss, "reduction", "mean") != "mean":
        raise _engine.InputError(f'loss: found reduction = "{work.loss.reduction}"; expected the mean of the samples')
    return function


def _data(work: Any, loaders: given_data.Loaders) -> Data:
    if work.collate_fn is not None and not callable(work.collate_fn):
        raise _engine.InputError(f"collate_fn: found {work.collate_fn!r}; expected a function of a list of samples")
    first: list[Any] = []  # the first training set, in whose order the columns of all DataFrames are used

    def wrap(given: Any, argument: str) -> Samples:
        first.extend([] if first else [given])
        if argument.startswith("train"):
            loaders.add(given)
        aligned = given_data.with_columns_of(first[0], given)
        return given_data.samples_of(aligned, argument, work.collate_fn, needs_pairs=work.step is None)

    is_per_node = given_data.is_per_node(work.train, work.clients if work.partition is None else 0)
    train = node_data.PerNode(work.train, "train", wrap) if is_per_node else wrap(work.train, "train")
    count = len(work.local_test) if isinstance(work.local_test, list) else 0
    if work.local_test is not None and not given_data.is_per_node(work.local_test, count):
        raise _engine.InputError("local_test: expected a list with a Dataset for each node, or a function of its index")
    local_test = None if work.local_test is None else node_data.PerNode(work.local_test, "local_test", wrap)
    if is_per_node and work.partition is not None:
        raise _engine.InputError("partition: train has a dataset for each node already; expected one dataset")
    partition = None if work.partition is None else node_data.indices_of(work.partition, len(train))
    return Data(
        train, local_test if local_test and work.test is None else wrap(work.test, "test"), local_test, partition
    )
