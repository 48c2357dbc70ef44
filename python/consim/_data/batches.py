"""Turns sample indices into batches, with the scenario's subsets, augmentation and label flipping."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Any

import numpy
import torch
from torch import Tensor

from consim import _engine
from consim._data import augmentation, collation, lists
from consim._data.node_data import PerNode
from consim._data.samples import Arrays, Columns, Place, Samples, Selection, UserSamples
from consim._torch.nested import cloned

_NO_IMAGES = "the inputs aren't images of channels × height × width"


@dataclasses.dataclass(frozen=True)
class Batch:
    """The samples of a mini-batch. A custom `collate` is applied to each part, since a graph can't be sliced."""

    content: Any  # the stacked samples, or with `collate` their list
    size: int
    collate: Callable[[list[Any]], Any] | None = None
    prepared: Any = None  # what `collate` has returned, if it was called in advance

    def collated(self) -> Any:
        if self.collate is None:
            return self.content
        return self.collate(self.content) if self.prepared is None else self.prepared

    def copy(self) -> Batch:
        return Batch(cloned(self.content), self.size, self.collate)

    def part(self, first: int, last: int) -> Batch:
        last = min(last, self.size)
        content = collation.part_of(self.content, first, last) if self.collate is None else self.content[first:last]
        return Batch(content, last - first, self.collate)

    def split(self, size: int) -> Iterator[Batch]:
        return (self.part(first, first + size) for first in range(0, self.size, size))

    def micro_batches(self, size: int, wanted: int) -> list[Batch]:
        """Returns the parts with the first `wanted` samples. Collates them now, before the model draws its numbers."""
        parts = (self.part(first, first + size) for first in range(0, wanted, size))
        return [dataclasses.replace(one, prepared=one.collated()) for one in parts]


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
    is_timing_only: bool = False
    keeps_last_batch: bool = False  # a local epoch ends with a partial batch
    nodes: int = 1  # or clients


@dataclasses.dataclass(frozen=True)
class Data:
    """The samples of a task."""

    train: Samples
    test: Samples
    local_test: PerNode | None = None
    partition: Sequence[numpy.ndarray] | None = None  # each node's indices into `train`
    keeps_test: bool = False  # validation samples are held out, but don't replace `test`

    @property
    def sets(self) -> dict[str, Samples]:
        """The sets of samples, by the name of their argument."""
        return {"train": self.train, "test": self.test, **({"local_test": self.local_test} if self.local_test else {})}

    @property
    def node_samples(self) -> numpy.ndarray:
        """The number of training samples of each node; empty if the scenario partitions them."""
        if isinstance(self.train, PerNode):
            return self.train.sizes
        return numpy.array([len(one) for one in self.partition or ()], numpy.int64)

    def use_nodes(self, nodes: int) -> int:
        """Sets the number of nodes or clients. Returns the number of training samples."""
        for samples in self.sets.values():
            if isinstance(samples, PerNode):
                samples.use_nodes(nodes)
        if self.partition is None:
            lists.check_train(self.train, self.test, nodes)
        lists.check_test(self.test, self.train)
        if self.partition is not None and len(self.partition) != nodes:
            raise _engine.InputError(
                f"partition: has {len(self.partition)} entries for {nodes} nodes or clients; expected one for each "
                "client if cluster.clients is set, and otherwise one for each of topology.nodes"
            )
        return int(self.node_samples.sum()) or len(self.train)


class Batches:
    """The training and test batches of one run.

    Attributes:
        node_samples: The number of training samples of each node; empty if the scenario partitions them.
    """

    def __init__(self, data: Data, settings: Settings, note: Callable[[str], None]) -> None:
        train, test, self.node_samples = data.train, data.test, data.node_samples
        if settings.needs_classes or settings.flipped_nodes:
            train.find_labels()
        self.inputs = train.model_inputs()
        used = (
            numpy.concatenate(data.partition) if data.partition else numpy.arange(settings.train_samples or len(train))
        )
        if settings.held_out:
            held_out = numpy.asarray(settings.held_out)
            used, test = used[~held_out], test if data.keeps_test else Selection(train, used[held_out])
            self.node_samples = _sizes_without(self.node_samples, held_out)
        self.train = train if len(used) == len(train) and not data.partition else Selection(train, used)
        self.test = test
        self._sets = {**data.sets, "train": self.train, "test": test}
        self._seed = settings.seed
        self._flipped = frozenset(settings.flipped_nodes)
        if self._flipped and len(train.labels) == 0:
            raise _engine.InputError(
                'cluster.attackers.kind: "label_flipping" needs one class for each sample; use another attack'
            )
        is_custom = isinstance(train, (Arrays, Columns, UserSamples))  # its loss may count classes from 1
        self._first_class = int(train.labels.min()) if self._flipped and is_custom else 0
        self._augments = settings.augment and not train.augments
        shape = self.inputs.shape
        if self._augments and not (len(shape) == 3 and shape[0] <= min(shape[1:])):
            self._augments = False
            cause = "collate_fn forms the batches" if train.collate else _NO_IMAGES
            note(f"workload.augment has no effect, since {cause}")

    def sources_in(self, sets: Collection[Samples]) -> set[str]:
        """Returns the names of the sources that read from these sets. Validation samples are part of `train`."""
        return {name for name, one in self._sets.items() if getattr(one, "whole", one) in sets}

    @property
    def are_plain(self) -> bool:
        """Whether training batches have neither augmentation nor flipped labels."""
        return not (self._augments or self._flipped)

    def _read_augmented(self, indices: numpy.ndarray, place: Place) -> Any:
        content = self.train.read(torch.from_numpy(indices), place)
        if self._augments:
            content = augmentation.augmented(content[0], self._seed, place), content[1]
        return content

    def augmented(self, indices: numpy.ndarray, place: Place) -> Batch:
        """Returns a training batch without label flipping."""
        return Batch(self._read_augmented(indices, place), len(indices), self.train.collate)

    def training(self, indices: numpy.ndarray, place: Place) -> Batch:
        content, collate = self._read_augmented(indices, place), self.train.collate
        if place[0] not in self._flipped:
            return Batch(content, len(indices), collate)
        if collate is None:
            return Batch(self._flip(content), len(indices))
        return Batch(content, len(indices), lambda samples: self._flip(collate(samples)))

    def _flip(self, batch: Any) -> Any:
        targets = collation.targets_of(batch)
        if not isinstance(targets, Tensor):
            raise _engine.InputError(
                'cluster.attackers.kind: "label_flipping" finds no tensor of labels in a batch; use another attack'
            )
        is_one_hot = targets.dim() == 2 and targets.shape[1] > 1
        flipped = targets.flip(1) if is_one_hot else self._first_class + self.inputs.outputs - 1 - targets
        return collation.with_targets(batch, flipped)

    def plain(self, indices: numpy.ndarray, source: str = "train") -> Batch:
        """Returns a batch of "train", "test" or "local_test" without augmentation or label flipping."""
        samples = self._sets[source]
        return Batch(samples.read(torch.from_numpy(indices)), len(indices), samples.collate)

    def counted(self, samples: list[int] | Batch) -> Batch:
        """Returns the batch of a counted step, given its indices or the batch itself."""
        return samples if isinstance(samples, Batch) else self.plain(numpy.asarray(samples))

    def trial(self, size: int, number: int) -> numpy.ndarray:
        """The indices of the `number`-th batch for trial steps, spread over the training samples."""
        count = len(self.train)
        size = min(size, count)
        return (numpy.arange(size) * (count // size) + number * max(1, count // size // 2)) % count


def _sizes_without(sizes: numpy.ndarray, held_out: numpy.ndarray) -> numpy.ndarray:
    if len(sizes) == 0:
        return sizes
    left = numpy.bincount(numpy.repeat(numpy.arange(len(sizes)), sizes)[~held_out], minlength=len(sizes))
    if left.min() == 0:
        raise _engine.InputError(f"workload.validation_samples: takes all samples of node {left.argmin()}; use fewer")
    return left
