"""Training and test data: tensors, arrays or a PyTorch Dataset."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import numpy
import torch
from torch import Tensor
from torch.utils import data as torch_data

from consim import _engine
from consim._data import collation
from consim._state import reach
from consim._torch.nested import each, tensors_in
from consim._torch.transfers import upload


@dataclasses.dataclass(frozen=True)
class Inputs:
    """The input and output format of a model, which the result file stores for later use of the model."""

    shape: Sequence[int]  # shape of one sample; empty if it isn't a tensor
    outputs: int  # number of classes; 0 if there are none
    text: bool = False  # whether inputs are tokens
    mean: Sequence[float] = ()  # per channel; the model receives (byte − mean)/deviation
    deviation: Sequence[float] = ()


Place = tuple[int, int]  # a node and its step

NO_TARGET = -100  # cross_entropy's ignore_index, used for padding


NO_LABELS = numpy.zeros(0, numpy.int32)


class Samples(ABC):
    """A training or test set that can be read in batches."""

    labels: numpy.ndarray  # the class of each sample; empty without classes
    is_in_memory = False  # batches are pairs of tensors, and reading them runs none of the user's code
    augments = False  # whether training batches already have the augmentation of `workload.augment`
    generators: Sequence[Any] = ()  # the dataset's own random generators, which the run seeds
    fingerprint = 0  # a hash of the samples, if `contents` doesn't have them
    collate: Callable[[list[Any]], Any] | None = None  # if set, `read` returns single samples for it

    @abstractmethod
    def __len__(self) -> int: ...

    @abstractmethod
    def batch(self, indices: Tensor, place: Place | None = None) -> Any:
        """Returns the collated samples. If `place` is given, they are augmented with it as the seed."""

    @property
    def contents(self) -> tuple[Any, ...]:
        """The user's objects from which it reads."""
        return tuple(tensors_in(vars(self)))

    def read(self, indices: Tensor, place: Place | None = None) -> Any:
        """Returns the batch, or with `collate` the list of its samples."""
        return self.batch(indices, place)

    def model_inputs(self) -> Inputs:
        batch = self.batch(torch.zeros(1, dtype=torch.int64, device="cpu")) if self.collate is None else None
        first = batch[0] if batch is not None and collation.is_pair(batch) else None
        classes = int(self.labels.max()) + 1 if len(self.labels) else 0
        return Inputs(list(first.shape[1:]) if isinstance(first, Tensor) else [], classes)

    def shapes_may_vary(self, batch_size: int) -> bool:
        """Whether two batches of this size may differ in shape."""
        return False

    def find_labels(self) -> None:  # noqa: B027
        """Fills in `labels`, even if that requires reading all samples."""

    def unopened(self) -> contextlib.AbstractContextManager[None]:
        """Files and connections that are opened within the block aren't kept, so each worker opens its own."""
        return contextlib.nullcontext()


class Arrays(Samples):
    """Inputs and targets in memory, with samples along the first dimension."""

    is_in_memory = True

    def __init__(self, inputs: Tensor, targets: Tensor) -> None:
        self.inputs, self.targets = map(collation.single_precision, (inputs, targets))
        self.labels = _labels(self.targets)
        if len(self.labels) and self.targets.dim() == 1:
            self.targets = self.targets.long()
        self._format = torch.contiguous_format
        if self.inputs.dim() == 4 and not self.inputs.is_contiguous():
            self._format = torch.channels_last  # keep the caller's layout

    def __len__(self) -> int:
        return len(self.inputs)

    def batch(self, indices: Tensor, place: Place | None = None) -> tuple[Tensor, Tensor]:
        copies: dict[torch.device, Tensor] = {}
        if self.inputs.is_sparse:
            inputs = self.inputs.index_select(0, _beside(self.inputs, indices, copies))
            return inputs, self.targets[_beside(self.targets, indices, copies)]
        inputs, targets = _rows(self.inputs, indices, copies), _rows(self.targets, indices, copies)
        return inputs.contiguous(memory_format=self._format), targets

    def find_labels(self) -> None:
        self.labels = _labels(_as_classes(self.targets))


class Columns(Samples):
    """An array, or a tuple or dict of arrays, with samples along the first dimension. A batch has the same form."""

    def __init__(self, columns: Any, size: int) -> None:
        """A column is a tensor, or a NumPy array of other objects such as strings."""
        self.columns, self._size = columns, size
        self.labels = _labels(collation.targets_of(columns))

    def __len__(self) -> int:
        return self._size

    def batch(self, indices: Tensor, place: Place | None = None) -> Any:
        copies: dict[torch.device, Tensor] = {}
        return each(
            self.columns,
            lambda column: collation.usual_type(_rows(column, indices, copies)),
            lambda column: column[indices.numpy()].tolist(),
        )

    def find_labels(self) -> None:
        if isinstance(targets := collation.targets_of(self.columns), Tensor):
            self.labels = _labels(_as_classes(collation.signed(targets)))


class UserSamples(Samples):
    """Samples that the caller's code reads, which may draw random numbers and open files."""

    @property
    @abstractmethod
    def reach(self) -> reach.Reach:
        """The objects that this code can change."""

    @property
    def generators(self) -> Sequence[Any]:  # type: ignore[override]
        return self.reach.generators

    @contextlib.contextmanager
    def unopened(self) -> Iterator[None]:
        holders = [(one.holder, dict(one.holder)) for one in self.reach.containers if type(one.holder) is dict]
        try:
            yield
        finally:
            for holder, before in holders:
                if any(before.get(key) is None and _is_handle(value) for key, value in holder.items()):
                    holder.clear()
                    holder.update(before)


class Items(UserSamples):
    """A map-style Dataset, whose transforms run each time a sample is read."""

    def __init__(self, dataset: Any, argument: str, collate_fn: Any, needs_pairs: bool, is_loader: bool) -> None:
        """`is_loader` says whether the dataset came in a DataLoader."""
        self.dataset, self.collate_fn = dataset, collate_fn
        self._stack = torch_data.default_collate if is_loader else collation.stacked
        self.is_plain_list = isinstance(dataset, (list, tuple)) and not is_loader  # its entries may be datasets
        self._argument, self._needs_pairs = argument, needs_pairs
        self.collate = None if collate_fn is None else self._collate
        targets = _targets_of(dataset)
        self.labels = _labels(targets) if targets is not None and len(targets) == len(dataset) else NO_LABELS
        self._one_reads = threading.Lock()  # few datasets are thread-safe
        self._has_checked_labels = False

    def __len__(self) -> int:
        return len(self.dataset)

    @property
    def contents(self) -> tuple[Any, ...]:
        return self.dataset, self.collate_fn

    @functools.cached_property
    def reach(self) -> reach.Reach:
        return reach.of_dataset(self.dataset, self.collate_fn)

    def batch(self, indices: Tensor, place: Place | None = None) -> Any:
        if self.collate is None and type(self.dataset) is torch_data.TensorDataset:
            columns, copies = self.dataset.tensors, dict[torch.device, Tensor]()
            if all(one.layout == torch.strided for one in columns):
                self._check_pair(columns, f"{self._argument}: a sample is")
                return [_rows(one, indices, copies).contiguous() for one in columns]
        items = self._items(indices)
        if self.collate is not None:
            return self.collate(items)
        self._check_pair(items[0], f"{self._argument}: a sample is")
        try:
            return self._stack(items)
        except (TypeError, ValueError, RuntimeError, KeyError) as error:
            is_list = self.is_plain_list and self._argument == "train"
            raise _engine.InputError(
                f"{self._argument}: its samples can't be stacked into a batch ({str(error).splitlines()[0]}); expected "
                "tensors, arrays or numbers, padded to the same shape, or else a collate_fn"
                + ("; a list with the data of each client needs cluster.clients entries" if is_list else "")
            ) from None

    def read(self, indices: Tensor, place: Place | None = None) -> Any:
        return self.batch(indices) if self.collate is None else self._items(indices)

    def shapes_may_vary(self, batch_size: int) -> bool:
        """Without `collate`, random samples must have the same shape to be stacked."""
        return self.collate is not None or (batch_size == 1 and type(self.dataset) is not torch_data.TensorDataset)

    def _items(self, indices: Tensor) -> list[Any]:
        with self._one_reads:
            return [self.dataset[i] for i in indices.tolist()]

    def _collate(self, items: list[Any]) -> Any:
        own = [dict(one) if type(one) is dict else one for one in items]  # some collators pop the labels
        with self._one_reads:
            batch = self.collate_fn(own)
        self._check_pair(batch, "collate_fn: it returned")
        return batch

    def _check_pair(self, value: Any, subject: str) -> None:
        if not self._needs_pairs or collation.is_pair(value):
            return
        found = f"a {type(value).__name__}" + (f" of {len(value)} values" if isinstance(value, (tuple, list)) else "")
        found = f"a dict with the keys {', '.join(map(str, value))}" if isinstance(value, Mapping) else found
        raise _engine.InputError(
            f"{subject} {found}; expected a pair (input, target), or step=lambda model, batch: … instead of loss="
        )

    def find_labels(self) -> None:
        """A `targets` attribute is trusted if some samples confirm it: a transform may change the labels."""
        if self._has_checked_labels:
            return
        some = torch.linspace(0, len(self) - 1, min(len(self), 32)).long()
        found = self._read_labels(some)
        if len(found) and not (len(self.labels) and numpy.array_equal(found, self.labels[some.numpy()])):
            parts = [self._read_labels(part) for part in torch.arange(len(self), device="cpu").split(256)]
            self.labels = numpy.concatenate(parts) if all(map(len, parts)) else NO_LABELS
        self._has_checked_labels = True

    def _read_labels(self, indices: Tensor) -> numpy.ndarray:
        _engine.end_setup_if_stopped()
        if self.collate is None:
            targets = collation.targets_of(self.batch(indices))
        else:  # it may pad or mix the labels
            try:
                targets = torch.stack([torch.as_tensor(collation.targets_of(one)) for one in self._items(indices)])
            except (TypeError, ValueError, RuntimeError):  # no numbers, or sequences of different lengths
                return NO_LABELS
        return _labels(_as_classes(targets)) if isinstance(targets, Tensor) else NO_LABELS


class Selection(Samples):
    """A subset of other samples."""

    def __init__(self, whole: Samples, indices: numpy.ndarray) -> None:
        self.whole, self.rows = whole, torch.from_numpy(indices)
        self.labels = whole.labels[indices] if len(whole.labels) else NO_LABELS
        self.is_in_memory = whole.is_in_memory

    @property
    def collate(self) -> Callable[[list[Any]], Any] | None:  # type: ignore[override]
        return self.whole.collate

    def __len__(self) -> int:
        return len(self.rows)

    def batch(self, indices: Tensor, place: Place | None = None) -> Any:
        return self.whole.batch(self.rows[indices], place)

    def read(self, indices: Tensor, place: Place | None = None) -> Any:
        return self.whole.read(self.rows[indices], place)


def _beside(tensor: Tensor, indices: Tensor, copies: dict[torch.device, Tensor]) -> Tensor:
    """Returns the indices on the tensor's device. `copies` keeps them for the batch's other tensors."""
    if (device := tensor.device) not in copies:
        copies[device] = upload(indices, device)
    return copies[device]


def _rows(tensor: Tensor, indices: Tensor, copies: dict[torch.device, Tensor]) -> Tensor:
    if tensor.device != indices.device:
        indices = _beside(tensor, indices, copies)
    if str(tensor.dtype) in collation.WIDE_UNSIGNED:  # PyTorch 2.6 can't index these types
        same_width = getattr(torch, str(tensor.dtype).removeprefix("torch.u"))
        return tensor.view(same_width)[indices].view(tensor.dtype).long()
    is_plain = tensor.layout == torch.strided and tensor.is_contiguous()
    return tensor.index_select(0, indices) if is_plain and tensor.dim() < 4 else tensor[indices]  # the first is faster


def _is_handle(value: Any) -> bool:
    """Whether it is an open file, a database connection or the like, or a dataset within an HDF5 file."""
    return hasattr(type(value), "close") or type(value).__module__.startswith("h5py")


def _targets_of(dataset: Any) -> Any:
    """Returns a dataset's targets without reading its samples, or None if it doesn't list them."""
    if isinstance(dataset, torch_data.TensorDataset):
        return dataset.tensors[1].cpu() if len(dataset.tensors) == 2 else None
    if isinstance(dataset, torch_data.Subset):
        whole = _targets_of(dataset.dataset)
        labels = NO_LABELS if whole is None else _labels(whole)
        return labels[numpy.asarray(dataset.indices, numpy.int64)] if len(labels) == len(dataset.dataset) else None  # type: ignore[arg-type]
    targets = getattr(dataset, "targets", getattr(dataset, "labels", None))
    return targets if hasattr(targets, "__len__") else None


def _as_classes(targets: Tensor) -> Tensor:
    """The classes of one-hot rows, of a column, or of integers stored as floats. Other targets stay as they are."""
    if targets.dim() == 2 and targets.shape[1] == 1:
        targets = targets[:, 0]
    if targets.dim() == 2 and bool(((targets == 0) | (targets == 1)).all() and (targets.sum(1) == 1).all()):
        return targets.float().argmax(1)
    is_integral = targets.dim() == 1 and targets.is_floating_point() and bool((targets == targets.round()).all())
    return targets.long() if is_integral else targets


def _labels(targets: Any) -> numpy.ndarray:
    """Returns the targets as class labels if they are one non-negative integer per sample, else an empty array."""
    try:
        targets = targets.detach().cpu().numpy() if isinstance(targets, Tensor) else numpy.asarray(targets)
    except (TypeError, ValueError):  # bfloat16, or sequences of different lengths
        return NO_LABELS
    is_class = targets.ndim == 1 and targets.dtype.kind in "biu" and len(targets) > 0 and targets.min() >= 0
    return targets.astype(numpy.int32) if is_class else NO_LABELS


def bytes_of(tensor: Tensor) -> Any:
    tensor = tensor.detach()
    if tensor.layout != torch.strided:
        entries = (tensor if tensor.is_sparse else tensor.to_sparse()).coalesce()
        return bytes(bytes_of(entries.indices())) + bytes(bytes_of(entries.values()))
    if tensor.is_quantized:
        tensor = tensor.int_repr()
    if tensor.numel() < 1 << 20:  # .numpy() forbids resizing the storage, as the observers of quantization do
        tensor = tensor.clone()
    return tensor.cpu().reshape(-1).contiguous().view(torch.uint8).numpy() if tensor.numel() else b""
