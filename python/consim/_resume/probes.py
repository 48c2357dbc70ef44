"""Hashes the weights and the data of a task. Most of the data is beyond the steps that replay.py repeats."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Iterator
from typing import Any

import torch
from torch import Tensor

from consim._data.node_data import PerNode
from consim._data.samples import Items, Samples, UserSamples
from consim._output import step_values
from consim._resume.evidence import NOTHING, Signal, Sketch, of_arrays, short_hash
from consim._state import reach
from consim._state.replicas import lock_of, trained_parameters
from consim._state.snapshot import Containers
from consim._task.task import Task
from consim._torch import seeded_model, torch_state
from consim._torch.compat import autocast_type
from consim._torch.nested import as_containers, tensors_in

_MAX_SAMPLES, _MAX_ELEMENTS = 256, 1 << 21  # limits on what is read from a Dataset
_DATA_TOLERANCE = 1e-5  # about 100 units in the last place of a float32
_SAMPLE_TOLERANCE = 1e-3  # resizing an 8-bit image rounds a few pixels differently on another CPU
_WEIGHT_TOLERANCE = 1e-3  # an orthogonal initialization amplifies the rounding of another CPU
_BATCH_SIZE = 4


def of_model(task: Task) -> dict[str, Signal]:
    model = task.model
    with lock_of(model):
        trained = trained_parameters(model, task.loss)
        return {
            "parameters": Signal(short_hash(f"{name}{list(one.shape)}" for name, one in trained.items())),
            "weights": of_arrays([*trained.values(), *model.buffers()], _WEIGHT_TOLERANCE),
            "frozen": of_arrays((one for one in model.parameters() if not one.requires_grad), _WEIGHT_TOLERANCE),
            "autocast": Signal(str(autocast_type(torch.device(task.device).type)).removeprefix("torch.")),
        }


def with_seed(task: Task, seed: int) -> Task:
    """Returns a copy of a task whose model comes from a function, with a new model. It is only for probes."""
    assert task.origin is not None
    return dataclasses.replace(task, model=seeded_model.make(task.origin[0], seed, task.params))


def of_data(task: Task) -> dict[str, Signal]:
    """Returns the evidence that doesn't require calling the user's code: sizes, labels and arrays."""
    partition = task.data.partition
    signals = {"data.local_test": NOTHING, "data.partition": of_arrays(partition, 0) if partition else NOTHING}
    for name, samples in task.data.sets.items():
        sketch = Sketch()
        for part in _loaded(samples):
            _add_arrays(sketch, part)
        signals[f"data.{name}"] = sketch.signal(_DATA_TOLERANCE)
    return signals


def code_of_data(task: Task) -> dict[str, list[Any]]:
    """Returns the classes of the Datasets and the functions that load them, and the collate functions."""
    sets = task.data.sets.values()
    loaders = [one.source for one in sets if isinstance(one, PerNode) and callable(one.source)]
    items = [part for one in sets for part in _loaded(one) if isinstance(part, Items)]
    return {
        "datasets": [*loaders, *(type(one.dataset) for one in items)],
        "collate_fn": list({id(one.collate_fn): one.collate_fn for one in items}.values())[: len(sets)],
    }


def of_samples(task: Task) -> dict[str, Signal]:
    """Returns some samples of each Dataset. Omits one that fails or isn't repeatable."""
    signals: dict[str, Signal] = {}
    for name, samples in task.data.sets.items():
        with contextlib.suppress(Exception):  # the run reports it
            if any(isinstance(one, Items) for one in _loaded(samples)) and _is_repeatable(samples):
                elements = sum(one.numel() for one in _read(samples, _BATCH_SIZE)) // _BATCH_SIZE
                count = min(max(_MAX_ELEMENTS // max(elements, 1), 16), _MAX_SAMPLES)
                signals[f"samples.{name}"] = of_arrays(_read(samples, count), _SAMPLE_TOLERANCE)
    return signals


def on_demand(task: Task) -> dict[str, PerNode]:
    """Returns the sets that a function loads, by the key of their signal, which includes the number of nodes."""
    found = {name: one for name, one in task.data.sets.items() if isinstance(one, PerNode) and callable(one.source)}
    return {f"samples.{name}:{len(one.sizes)}": one for name, one in found.items()}


def of_all_nodes(samples: PerNode) -> Signal:
    """Returns each node's size, and its arrays or a few samples of its Dataset, which may come from files."""
    sketch = Sketch()
    with contextlib.suppress(Exception):  # the run reports it
        if _is_repeatable(samples):
            with _reading(samples):
                for own in map(samples.of_node, range(len(samples.sizes))):
                    _add_arrays(sketch, own)
                    for tensor in _tensors(own, _BATCH_SIZE) if isinstance(own, Items) else ():
                        sketch.add(tensor)
    return sketch.signal(_SAMPLE_TOLERANCE)


def _loaded(samples: Samples) -> list[Samples]:
    """Returns the parts of a set. Those that a function loads on demand are left to `of_all_nodes`."""
    if not isinstance(samples, PerNode):
        return [samples]
    return [] if callable(samples.source) else list(map(samples.of_node, range(len(samples.sizes))))


def _add_arrays(sketch: Sketch, samples: Samples) -> None:
    sketch.add_text(f"{len(samples)} {samples.fingerprint} {samples.augments}")
    for array in () if isinstance(samples, UserSamples) else samples.contents:
        sketch.add(array)


@contextlib.contextmanager
def _reading(samples: Samples) -> Iterator[None]:
    """Seeds a dataset's random transforms, and afterwards undoes what reading has changed, such as its cache."""
    containers = samples.reach.containers if isinstance(samples, UserSamples) else []
    # Restoring only some of them could leave a cache inconsistent.
    is_watchable = all(len(one.holder) <= reach.MAX_ITEMS for one in containers)
    generators = samples.generators
    with torch.inference_mode(False), torch.autocast("cpu", enabled=False), step_values.receiving(step_values.ignore):
        with torch_state.generators_kept(generators), torch_state.seeded(0, generators=generators), samples.unopened():
            before = Containers(containers if is_watchable else [])
            try:
                yield
            finally:
                before.take()


def _tensors(samples: Samples, count: int) -> list[Tensor]:
    """Returns the tensors in a batch of evenly spaced samples."""
    count = min(count, len(samples))
    indices = torch.arange(count, device="cpu") * (len(samples) - 1) // max(count - 1, 1)
    return list(tensors_in(as_containers(samples.batch(indices))))


def _read(samples: Samples, count: int) -> list[Tensor]:
    with _reading(samples):
        return _tensors(samples, count)


def _is_repeatable(samples: Samples) -> bool:
    first, second = (of_arrays(_read(samples, _BATCH_SIZE), 0) for _ in range(2))
    return first == second
