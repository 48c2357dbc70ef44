"""Validates the data that the caller passes, and wraps it as Samples."""

from __future__ import annotations

import warnings
from collections.abc import Mapping
from typing import Any

import numpy
import torch
from torch import Tensor
from torch.utils import data as torch_data

from consim import _engine
from consim._data import data_frames
from consim._data.collation import is_pair
from consim._data.samples import Arrays, Columns, Items, Samples
from consim._output import _notes
from consim._torch import torch_state

_PAIRS = "expected a pair (inputs, targets) of tensors, arrays or DataFrames, or a Dataset of (input, target) pairs"


def samples_of(data: Any, argument: str, collate_fn: Any = None, needs_pairs: bool = True) -> Samples:
    """Wraps the data that the caller passed as `argument`. Only `step=` can take other batches than pairs."""
    is_loader = isinstance(data, torch_data.DataLoader)
    if is_loader:
        data, collate_fn = _dataset_of(data, argument), _collate_fn_of(data, argument, collate_fn)
    if isinstance(data, Samples) and collate_fn is None:
        return data
    is_table = _is_table(data) or (is_pair(data) and (needs_pairs or not isinstance(data[1], Mapping)))
    if problem := _problem_with(data, is_table, needs_pairs):
        raise _engine.InputError(f"{argument}: {problem}")
    if is_table and collate_fn is not None:
        raise _engine.InputError(
            f"collate_fn: {argument} consists of arrays, whose batches are slices; expected a Dataset, such as "
            "TensorDataset(…), or no collate_fn"
        )
    samples: Samples
    if is_table and is_pair(data):
        inputs, targets = (
            _tensor_of(part, f"{argument}: its {name}") for part, name in zip(data, ("inputs", "targets"))
        )
        if len(inputs) != len(targets):
            raise _engine.InputError(
                f"{argument}: found {len(inputs)} inputs, but {len(targets)} targets; expected the same number"
            )
        samples = Arrays(inputs, targets)
    elif is_table:
        samples = _columns_of(data, argument)
    else:
        samples = Items(data, argument, collate_fn, needs_pairs, is_loader)
    if len(samples) == 0:
        raise _engine.InputError(f"{argument}: has no samples; expected at least one")
    return samples


def is_per_node(data: Any, nodes: int = 0) -> bool:
    """Whether it is a list of datasets, or a function of the node's index.

    Pairs, dicts and lists may also be single samples. They are datasets if there is one for each of the `nodes`.
    Two arrays of the same length are inputs and targets."""
    if isinstance(data, list) and 0 < len(data) == nodes and all(map(has_samples, data)):
        return not (nodes == 2 and all(hasattr(one, "shape") for one in data) and len(data[0]) == len(data[1]))
    if isinstance(data, (tuple, list)):
        return len(data) > 0 and all(_is_dataset(one) or isinstance(one, torch_data.DataLoader) for one in data)
    return callable(data) and not isinstance(data, type) and not hasattr(data, "__len__")


def has_samples(data: Any) -> bool:
    """Whether it has a length, which its parts share."""
    parts = data.values() if isinstance(data, Mapping) else data if isinstance(data, tuple) else [data]
    try:
        return len({len(one) for one in parts}) == 1 and not isinstance(data, str)
    except TypeError:
        return False


def _is_table(data: Any) -> bool:
    """Whether the data is an array, a DataFrame, or a dict or tuple of arrays."""
    is_arrays = isinstance(data, tuple) and len(data) > 0 and all(hasattr(one, "shape") for one in data)
    return is_arrays or hasattr(type(data), "__array__") or isinstance(data, Mapping)


def _columns_of(data: Any, argument: str) -> Columns:
    def column(values: Any, name: Any) -> Any:
        if data_frames.is_pandas(values) and values.ndim == 1 and values.dtype.kind in "OU" and values.hasnans:
            _notes.warn(f"{argument}: the values{name} {data_frames.gaps_in(values)}")
        if hasattr(values, "__iter__") and not hasattr(values, "columns") and isinstance(next(iter(values), None), str):
            return numpy.array(list(values), dtype=object)
        if getattr(values, "dtype", None) == numpy.dtype(object):  # a column of lists or arrays
            values = [numpy.asarray(one).tolist() for one in values]
        return _tensor_of(values, f"{argument}: the values{name}", "expected samples along the first dimension")

    columns: Any
    if hasattr(data, "keys") and getattr(data, "ndim", 2) == 2:  # not a Series
        columns = {key: column(data[key], f' of "{key}"') for key in data.keys()}
        lengths = {key: len(one) for key, one in columns.items()}
    elif isinstance(data, tuple):
        columns = tuple(column(one, f" of array {i}") for i, one in enumerate(data))
        lengths = dict(enumerate(map(len, columns)))
    else:
        columns = column(data, "")
        lengths = {0: len(columns)}
        if isinstance(columns, Tensor) and columns.dim() == 1 and not columns.is_floating_point():
            raise _engine.InputError(
                f"{argument}: found one sequence of {len(columns)} tokens; expected a row for each sample, such as "
                "tokens[: len(tokens) // 256 * 256].reshape(-1, 256)"
            )
    if len(set(lengths.values())) > 1:
        raise _engine.InputError(
            f"{argument}: its columns have different lengths: {lengths}; expected one row per sample in each"
        )
    return Columns(columns, next(iter(lengths.values()), 0))


def _dataset_of(loader: Any, argument: str) -> Any:
    """Returns the samples that a DataLoader draws from, if it draws each equally often."""
    sampler = loader.sampler
    if isinstance(loader.dataset, torch_data.IterableDataset):
        return loader.dataset
    if type(loader).__iter__ is not torch_data.DataLoader.__iter__:
        raise _engine.InputError(
            f"{argument}: {type(loader).__name__} has its own __iter__, but consim forms the batches itself; pass its "
            ".dataset, and transform the batches in collate_fn= or step="
        )
    if loader.batch_size is None:
        raise _engine.InputError(
            f"{argument}: the DataLoader has a batch_sampler or no batch size, but consim forms the batches itself; "
            "pass a dataset of single samples"
        )
    if type(sampler) is torch_data.SubsetRandomSampler:
        return torch_data.Subset(loader.dataset, [int(one) for one in sampler.indices])
    is_plain = type(sampler) in (torch_data.SequentialSampler, torch_data.RandomSampler)
    if not is_plain or len(sampler) != len(loader.dataset) or getattr(sampler, "replacement", False):
        raise _engine.InputError(
            f"{argument}: the DataLoader's {type(sampler).__name__} doesn't draw each sample once, which consim does "
            "in an epoch; pass its .dataset, or a Subset that repeats indices to weight them"
        )
    return loader.dataset


class Loaders:
    """The settings of the DataLoaders in `train`. A function of the node's index reveals them one by one."""

    def __init__(self) -> None:
        self._sizes: set[int] = set()
        self.drop_last = False
        self.is_overruled = False  # whether the scenario's batch size holds, whatever theirs is

    def add(self, data: Any) -> None:
        if isinstance(data, torch_data.DataLoader) and data.batch_size is not None:
            self._sizes.add(data.batch_size)
            self.drop_last |= data.drop_last

    @property
    def batch_size(self) -> int | None:
        if len(self._sizes) > 1:
            raise _engine.InputError(
                f"train: its DataLoaders have batch sizes from {min(self._sizes)} to {max(self._sizes)}, but all nodes "
                "use the same; give them one batch_size, or pass their datasets and set workload.batch_size"
            )
        return None if self.is_overruled else min(self._sizes, default=None)


def batch_size_of(train: Any) -> int | None:
    """Returns the batch size of the DataLoaders in `train`, if any. A function loads only the data of node 0."""
    loaders = Loaders()
    with torch_state.state.kept(), torch_state.seeded(0):
        for one in train if isinstance(train, (list, tuple)) else [train(0) if is_per_node(train) else train]:
            loaders.add(one)
    return loaders.batch_size


def _collate_fn_of(loader: Any, argument: str, given: Any) -> Any:
    own = None if loader.collate_fn is torch_data.default_collate else loader.collate_fn
    if given is not None and own is not None and own is not given:
        raise _engine.InputError(
            f"collate_fn: the DataLoader of {argument} has its own collate_fn; pass only one of the two"
        )
    return given if own is None else own


def with_columns_of(train: Any, test: Any) -> Any:
    """Returns the test data with the columns of its DataFrames in the order of the training data's."""
    if isinstance(train, dict) and isinstance(test, dict) and train.keys() == test.keys():
        return {key: _aligned(train[key], test[key], f'values of "{key}"') for key in train}
    if is_pair(train) and is_pair(test):
        return tuple(_aligned(*parts) for parts in zip(train, test, ("inputs", "targets")))
    if isinstance(train, tuple) and isinstance(test, tuple) and len(train) == len(test):
        return tuple(_aligned(*parts, "arrays") for parts in zip(train, test))
    return _aligned(train, test, "rows")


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


def _problem_with(data: Any, is_table: bool, needs_pairs: bool) -> str:
    if isinstance(data, torch_data.IterableDataset):
        return "found an IterableDataset; expected samples with an index, which can be partitioned: list(dataset)"
    if is_per_node(data):
        return "found several datasets; expected one here; local_test= takes a test set for each node"
    if isinstance(data, Mapping) and any(_is_dataset(one) for one in data.values()):
        some = ", ".join(map(repr, list(data)[:5])) + (", …" if len(data) > 5 else "")
        return f"found a dict of datasets; expected one of them: {some}; datasets for the nodes go in a list"
    if is_table and needs_pairs and not is_pair(data):
        found = f"{len(data)} arrays" if isinstance(data, tuple) else type(data).__name__
        return f"found {found}; {_PAIRS}; other data needs step= instead of loss="
    if isinstance(data, str) or not (hasattr(data, "__getitem__") and hasattr(data, "__len__")):
        is_stream = hasattr(data, "__next__")
        return f"found {type(data).__name__}; " + ("expected samples with an index: list(…)" if is_stream else _PAIRS)
    return ""


def _is_dataset(value: Any) -> bool:
    """Recognizes those of PyTorch and of Hugging Face."""
    return isinstance(value, torch_data.Dataset) or hasattr(type(value), "column_names")


def _tensor_of(values: Any, subject: str, expected: str = _PAIRS) -> Tensor:
    """Converts values to a tensor. Rows of pandas objects are taken by position, regardless of their index."""
    kind = type(values).__name__
    try:
        if data_frames.is_pandas(values):
            if gaps := data_frames.gaps_in(values):  # no error, since a model or a loss may mask them
                _notes.warn(f"{subject} {gaps}")
            values = data_frames.array_of(values)
        elif hasattr(values, "columns") and len(set(values.dtypes)) > 1:
            values = values.to_numpy(dtype=numpy.float32)
        elif hasattr(values, "to_numpy"):
            values = numpy.array(values.to_numpy())
        elif hasattr(values, "toarray"):  # SciPy's sparse matrices
            raise TypeError("it is sparse: call .toarray()")
        elif isinstance(values, numpy.ndarray) and min(values.strides, default=0) < 0:
            values = values.copy()
        elif isinstance(values, (list, tuple)) and len(values) > 0 and isinstance(values[0], Tensor):
            values = torch.stack(list(values))
        with warnings.catch_warnings():  # batches are copies, so nothing writes to a read-only file
            warnings.filterwarnings("ignore", "The given NumPy array is not writ")
            tensor = torch.as_tensor(values)
        len(tensor)
    except (TypeError, ValueError, RuntimeError, KeyError) as error:
        reason = str(error).splitlines()[0].partition(". ")[0]
        raise _engine.InputError(
            f"{subject}, of type {kind}, aren't an array of numbers ({reason}); {expected}"
        ) from None
    return tensor.detach()
