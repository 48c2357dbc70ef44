"""Training and test data: tensors, arrays or a PyTorch Dataset."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import threading
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy
import torch
from torch import Tensor
from torch.utils import data as torch_data

from consim import _engine, reach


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


_NO_LABELS = numpy.zeros(0, numpy.int32)
_PAIRS = "expected a pair (inputs, targets) of tensors, arrays or DataFrames, or a Dataset of (input, target) pairs"


class Samples(ABC):
    """A training or test set that can be read in batches."""

    labels: numpy.ndarray  # the class of each sample; empty without classes
    augments = False  # whether training batches already have the augmentation of `workload.augment`
    generators: Sequence[Any] = ()  # the dataset's own random generators, which the run seeds

    @abstractmethod
    def __len__(self) -> int: ...

    @abstractmethod
    def batch(self, indices: Tensor, place: Place | None = None) -> tuple[Any, Any]:
        """Returns (inputs, targets). `place` is given for training batches, and seeds their augmentation."""

    def model_inputs(self) -> Inputs:
        first, _ = self.batch(torch.zeros(1, dtype=torch.int64))
        classes = int(self.labels.max()) + 1 if len(self.labels) else 0
        return Inputs(list(first.shape[1:]) if isinstance(first, Tensor) else [], classes)

    def find_labels(self) -> None:  # noqa: B027
        """Fills in `labels`, even if that requires reading all samples."""

    def unopened(self) -> contextlib.AbstractContextManager[None]:
        """Files and connections that are opened within the block aren't kept, so each worker opens its own."""
        return contextlib.nullcontext()


class Arrays(Samples):
    """Inputs and targets in memory, with samples along the first dimension."""

    def __init__(self, inputs: Tensor, targets: Tensor) -> None:
        self.inputs, self.targets = _single(inputs), _single(targets)
        self.labels = _labels(self.targets)
        if len(self.labels) and self.targets.dim() == 1:
            self.targets = self.targets.long()
        self._format = torch.contiguous_format
        if self.inputs.dim() == 4 and not self.inputs.is_contiguous():
            self._format = torch.channels_last  # keep the caller's layout

    def __len__(self) -> int:
        return len(self.inputs)

    def batch(self, indices: Tensor, place: Place | None = None) -> tuple[Tensor, Tensor]:
        if self.inputs.is_sparse:
            return self.inputs.index_select(0, indices.to(self.inputs.device)), self.targets[indices]
        return self.inputs[indices].contiguous(memory_format=self._format), self.targets[indices]

    def find_labels(self) -> None:
        self.labels = _labels(_as_classes(self.targets))


class Items(Samples):
    """A map-style Dataset, whose transforms run each time a sample is read."""

    def __init__(self, dataset: Any, argument: str) -> None:
        self.dataset, self._argument = dataset, argument
        targets = _targets_of(dataset)
        self.labels = _labels(targets) if targets is not None and len(targets) == len(dataset) else _NO_LABELS
        self._one_reads = threading.Lock()  # few datasets are thread-safe
        self._has_checked_labels = False

    def __len__(self) -> int:
        return len(self.dataset)

    @functools.cached_property
    def _reach(self) -> reach.Reach:
        return reach.of_dataset(self.dataset)

    @property
    def generators(self) -> Sequence[Any]:  # type: ignore[override]
        return self._reach.generators

    def batch(self, indices: Tensor, place: Place | None = None) -> tuple[Any, Any]:
        with self._one_reads:
            items = [self.dataset[i] for i in indices.tolist()]
        _check_item(items[0], self._argument)
        try:
            inputs, targets = torch_data.default_collate(items)
        except (TypeError, RuntimeError) as error:
            raise _engine.InputError(
                f"{self._argument}: its samples can't be stacked into a batch ({str(error).splitlines()[0]}); expected "
                "tensors, arrays or numbers, padded to the same shape"
            ) from None
        return inputs, targets

    def find_labels(self) -> None:
        """A `targets` attribute is trusted if some samples confirm it: a transform may change the labels."""
        if self._has_checked_labels:
            return
        some = torch.linspace(0, len(self) - 1, min(len(self), 32)).long()
        found = self._read_labels(some)
        if len(found) and not (len(self.labels) and numpy.array_equal(found, self.labels[some.numpy()])):
            parts = [self._read_labels(part) for part in torch.arange(len(self)).split(256)]
            self.labels = numpy.concatenate(parts) if all(map(len, parts)) else _NO_LABELS
        self._has_checked_labels = True

    def _read_labels(self, indices: Tensor) -> numpy.ndarray:
        targets = self.batch(indices)[1]
        return _labels(_as_classes(targets)) if isinstance(targets, Tensor) else _NO_LABELS

    @contextlib.contextmanager
    def unopened(self) -> Iterator[None]:
        holders = [(one.holder, dict(one.holder)) for one in self._reach.containers if type(one.holder) is dict]
        try:
            yield
        finally:
            for holder, before in holders:
                if any(before.get(key) is None and _is_handle(value) for key, value in holder.items()):
                    holder.clear()
                    holder.update(before)


class Selection(Samples):
    """A subset of other samples."""

    def __init__(self, whole: Samples, indices: numpy.ndarray) -> None:
        self._whole, self._indices = whole, torch.from_numpy(indices)
        self.labels = whole.labels[indices] if len(whole.labels) else _NO_LABELS

    def __len__(self) -> int:
        return len(self._indices)

    def batch(self, indices: Tensor, place: Place | None = None) -> tuple[Any, Any]:
        return self._whole.batch(self._indices[indices], place)


def _is_handle(value: Any) -> bool:
    """Whether it is an open file, a database connection or the like, or a dataset within an HDF5 file."""
    return hasattr(type(value), "close") or type(value).__module__.startswith("h5py")


def _targets_of(dataset: Any) -> Any:
    """Returns a dataset's targets without reading its samples, or None if it doesn't list them."""
    if isinstance(dataset, torch_data.TensorDataset):
        return dataset.tensors[-1].cpu()
    if isinstance(dataset, torch_data.Subset):
        whole = _targets_of(dataset.dataset)
        labels = _NO_LABELS if whole is None else _labels(whole)
        return labels[numpy.asarray(dataset.indices)] if len(labels) == len(dataset.dataset) else None  # type: ignore[arg-type]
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
        return _NO_LABELS
    is_class = targets.ndim == 1 and targets.dtype.kind in "biu" and len(targets) > 0 and targets.min() >= 0
    return targets.astype(numpy.int32) if is_class else _NO_LABELS


def samples_of(data: Any, argument: str) -> Samples:
    """Validates and wraps the data that the caller passed as `argument`."""
    if isinstance(data, Samples):
        return data
    if problem := _problem_with(data):
        raise _engine.InputError(f"{argument}: {problem}")
    if isinstance(data, (tuple, list)) and len(data) == 2:
        inputs, targets = (
            _tensor_of(part, f"{argument}: its {name}") for part, name in zip(data, ("inputs", "targets"))
        )
        if len(inputs) != len(targets):
            raise _engine.InputError(f"{argument}: {len(inputs)} inputs, but {len(targets)} targets")
        samples: Samples = Arrays(inputs, targets)
    else:
        samples = Items(data, argument)
    if len(samples) == 0:
        raise _engine.InputError(f"{argument}: has no samples")
    return samples


def with_columns_of(train: Any, test: Any) -> Any:
    """Returns the test data with the columns of its DataFrames in the order of the training data's."""
    if not all(isinstance(data, (tuple, list)) and len(data) == 2 for data in (train, test)):
        return test
    return tuple(_aligned(*parts) for parts in zip(train, test, ("inputs", "targets")))


def _aligned(train: Any, test: Any, name: str) -> Any:
    if not (hasattr(train, "columns") and hasattr(test, "columns")):
        return test
    wanted, found = list(train.columns), list(test.columns)
    if wanted == found:
        return test
    if set(wanted) == set(found) and len(wanted) == len(found) == len(set(found)):
        return test[wanted]
    missing, extra = [one for one in wanted if one not in found], [one for one in found if one not in wanted]
    problems = [f"{verb} {names[:5]}" for verb, names in (("lack", missing), ("also have", extra)) if names]
    raise _engine.InputError(
        f"test: its {name} {' and '.join(problems) or 'repeat a name in another order'}; expected the columns of "
        "train, or an array from .to_numpy() to match them by position"
    )


def _problem_with(data: Any) -> str:
    if isinstance(data, torch_data.DataLoader):
        return "found a DataLoader; pass its .dataset, and set workload.batch_size"
    if isinstance(data, torch_data.IterableDataset):
        return "found an IterableDataset; expected samples with an index, which can be partitioned: list(dataset)"
    if isinstance(data, (tuple, list)) and len(data) > 0 and all(isinstance(one, torch_data.Dataset) for one in data):
        return (
            "found a list of datasets; expected one dataset, such as ConcatDataset(datasets); workload.partition = "
            '{kind = "file", …} assigns its samples to nodes'
        )
    if isinstance(data, tuple) and len(data) != 2 and all(hasattr(one, "shape") for one in data):
        return f"found {len(data)} arrays; {_PAIRS}"
    is_table = hasattr(data, "__array__") or isinstance(data, (Mapping, str))
    if is_table or not (hasattr(data, "__getitem__") and hasattr(data, "__len__")):
        return f"found {type(data).__name__}; {_PAIRS}"
    return ""


def _check_item(item: Any, argument: str) -> None:
    if isinstance(item, Mapping):
        found = f"a dict with the keys {', '.join(map(str, item))}"
    elif not isinstance(item, (tuple, list)):
        found = f"a {type(item).__name__}"
    elif len(item) != 2:
        found = f"a {type(item).__name__} of {len(item)} values"
    else:
        return
    raise _engine.InputError(
        f"{argument}: a sample is {found}; expected a pair (input, target), where the input may be a dict or a tuple "
        "of tensors, which the model gets as one argument"
    )


def _tensor_of(values: Any, subject: str) -> Tensor:
    """Converts values to a tensor. Rows of pandas objects are taken by position, regardless of their index."""
    kind = type(values).__name__
    try:
        if hasattr(values, "columns") and len(set(values.dtypes)) > 1:
            values = values.to_numpy(dtype=numpy.float32)
        elif hasattr(values, "to_numpy"):
            values = numpy.array(values.to_numpy())
        elif hasattr(values, "toarray"):  # SciPy's sparse matrices
            raise TypeError("it is sparse: call .toarray()")
        elif isinstance(values, numpy.ndarray) and min(values.strides, default=0) < 0:
            values = values.copy()
        elif isinstance(values, (list, tuple)) and len(values) > 0 and isinstance(values[0], Tensor):
            values = torch.stack(list(values))
        tensor = torch.as_tensor(values)
        len(tensor)
    except (TypeError, ValueError, RuntimeError, KeyError) as error:
        reason = str(error).splitlines()[0].partition(". ")[0]
        raise _engine.InputError(
            f"{subject}, of type {kind}, aren't an array of numbers ({reason}); {_PAIRS}"
        ) from None
    return tensor.detach()


def _single(tensor: Tensor) -> Tensor:
    """Converts float64, which is NumPy's default, to float32."""
    return tensor.float() if tensor.dtype == torch.float64 else tensor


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
