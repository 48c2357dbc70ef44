"""Turns sample indices into batches, with the scenario's subsets, augmentation and label flipping."""

from __future__ import annotations

import copy
import dataclasses
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import numpy
import torch
from torch import Tensor

from consim import _engine
from consim.samples import Arrays, Items, Place, Samples, Selection

Batch = tuple[Any, Any]  # inputs and targets


@dataclasses.dataclass(frozen=True)
class Settings:
    """The keys of the scenario that Python applies: `python_keys` in python/engine/python_learner.cpp."""

    seed: int
    batch_size: int
    precision: str
    augment: bool
    flipped_nodes: Sequence[int]  # Byzantine nodes that train on class C − 1 − c instead of c
    needs_classes: bool  # for the partition
    train_samples: int | None = None  # the first so many are used
    held_out: Sequence[bool] = ()  # which of these replace the test samples
    loss: tuple[str, float] | None = None  # its name and label smoothing
    micro_batch_size: int | None = None  # below batch_size
    threads_per_gradient: int = 1


class Batches:
    """The training and test batches of one run."""

    def __init__(self, train: Samples, test: Samples, settings: Settings, note: Callable[[str], None]) -> None:
        if settings.needs_classes or settings.flipped_nodes:
            train.find_labels()
        self.inputs = train.model_inputs()
        used = numpy.arange(settings.train_samples or len(train))
        if settings.held_out:
            held_out = numpy.asarray(settings.held_out)
            used, test = used[~held_out], Selection(train, used[held_out])
        self.train = train if len(used) == len(train) else Selection(train, used)
        self.test = test
        self._seed = settings.seed
        self._flipped = frozenset(settings.flipped_nodes)
        if self._flipped and len(train.labels) == 0:
            raise _engine.InputError(
                'cluster.attackers.kind: "label_flipping" needs one class for each sample; expected another kind'
            )
        # A custom loss may count classes from 1.
        self._first_class = int(train.labels.min()) if self._flipped and isinstance(train, (Arrays, Items)) else 0
        self._augments = settings.augment and not train.augments
        shape = self.inputs.shape
        if self._augments and not (len(shape) == 3 and shape[0] <= min(shape[1:])):
            self._augments = False
            note("workload.augment has no effect, since the inputs aren't images of channels × height × width")

    def training(self, indices: numpy.ndarray, place: Place) -> Batch:
        inputs, targets = self.train.batch(torch.from_numpy(indices), place)
        if self._augments:
            images = inputs.to("cpu", torch.float32, copy=True).contiguous()
            _engine.augment(images.numpy(), self._seed, place)
            inputs = torch.empty_like(inputs).copy_(images)
        if place[0] in self._flipped:
            is_one_hot = targets.dim() == 2 and targets.shape[1] > 1
            targets = targets.flip(1) if is_one_hot else self._first_class + self.inputs.outputs - 1 - targets
        return inputs, targets

    def plain(self, indices: numpy.ndarray, of_training: bool) -> Batch:
        """Returns a batch without augmentation or label flipping, as for an evaluation."""
        return (self.train if of_training else self.test).batch(torch.from_numpy(indices))

    def trial(self, size: int, number: int) -> numpy.ndarray:
        """The indices of the `number`-th batch for trial steps, spread over the training samples."""
        count = len(self.train)
        size = min(size, count)
        return (numpy.arange(size) * (count // size) + number * max(1, count // size // 2)) % count


def each(value: Any, work: Callable[[Tensor], Tensor]) -> Any:
    """Applies `work` to a tensor, or to the tensors in nested dicts, lists, tuples and dataclasses."""
    if isinstance(value, Tensor):
        return work(value)
    if isinstance(value, Mapping):
        make: Any = type(value)
        return make({key: each(part, work) for key, part in value.items()})
    if isinstance(value, (tuple, list)):
        parts = [each(part, work) for part in value]
        return type(value)(*parts) if hasattr(value, "_fields") else type(value)(parts)
    if fields := _fields(value):
        value = copy.copy(value)
        for name, part in fields.items():
            object.__setattr__(value, name, each(part, work))
    return value


def tensors_in(value: Any) -> Iterator[Tensor]:
    """The tensors that `each` visits."""
    if isinstance(value, Tensor):
        yield value
    elif isinstance(value, (Mapping, tuple, list)):
        for part in value.values() if isinstance(value, Mapping) else value:
            yield from tensors_in(part)
    elif fields := _fields(value):
        yield from tensors_in(fields)


def _fields(value: Any) -> dict[str, Any]:
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name, None) for field in dataclasses.fields(value)}
    return {"logits": value.logits} if "logits" in getattr(value, "__dict__", ()) else {}
