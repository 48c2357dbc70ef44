"""Stacks samples into a batch, splits and joins batches, and finds their labels."""

from __future__ import annotations

import copy
import numbers
from collections.abc import Mapping, Sequence
from typing import Any

import numpy
import torch
from torch import Tensor
from torch.utils import data as torch_data

from consim._torch.nested import each, rebuilt

_LABEL_KEYS = ("label", "labels", "target", "targets", "y")
WIDE_UNSIGNED = ("torch.uint16", "torch.uint32", "torch.uint64")  # few operators support these


def stacked(samples: Sequence[Any]) -> Any:
    """Collates like a DataLoader. In a dict, though, a list of numbers becomes a row, and float64 becomes float32."""
    if not isinstance(samples[0], Mapping):
        return each(torch_data.default_collate(list(samples)), signed)
    columns = {key: torch_data.default_collate([_as_row(one[key]) for one in samples]) for key in samples[0]}
    return each(columns, usual_type)


def _as_row(value: Any) -> Any:
    first = value
    while isinstance(first, list) and first:
        first = first[0]
    return torch.tensor(value) if isinstance(value, list) and isinstance(first, numbers.Number) else value


def usual_type(tensor: Tensor) -> Tensor:
    """Converts float64, which is NumPy's default, to float32, and the unsigned integers of token files to int64."""
    return signed(single_precision(tensor))


def single_precision(tensor: Tensor) -> Tensor:
    return tensor.float() if tensor.dtype == torch.float64 else tensor


def signed(tensor: Tensor) -> Tensor:
    return tensor.long() if str(tensor.dtype) in WIDE_UNSIGNED else tensor


def part_of(batch: Any, first: int, last: int) -> Any:
    """Selects samples of a stacked batch, in which strings form a list, and everything else is a tensor."""
    if isinstance(batch, Mapping):
        return rebuilt(batch, {key: part_of(part, first, last) for key, part in batch.items()})
    if isinstance(batch, (tuple, list)):
        if all(isinstance(one, (str, bytes)) for one in batch):
            return batch[first:last]
        return rebuilt(batch, [part_of(part, first, last) for part in batch])
    return each(batch, lambda one: one.narrow_copy(0, first, last - first) if one.is_sparse else one[first:last])


def joined(batches: Sequence[Any]) -> Any:
    """Concatenates stacked batches. Raises ValueError if they have different forms."""
    first = batches[0]
    if len(batches) == 1 or first is None:
        return first
    try:
        if isinstance(first, Tensor):
            return torch.cat(list(batches))
        if isinstance(first, Mapping):
            return rebuilt(first, {key: joined([one[key] for one in batches]) for key in first})
        if all(isinstance(one, (str, bytes)) for one in first):
            return [text for one in batches for text in one]
        return rebuilt(first, [joined([one[i] for one in batches]) for i in range(len(first))])
    except (RuntimeError, TypeError, LookupError) as error:
        raise ValueError(str(error).splitlines()[0]) from None


def is_pair(value: Any) -> bool:
    return isinstance(value, (tuple, list)) and len(value) == 2


def targets_of(value: Any) -> Any:
    """Returns the second value of a pair, or the entry or attribute with a usual name for labels, or None."""
    key = _key_of_targets(value)
    if key is None:
        return None
    return value[key] if isinstance(value, (Mapping, tuple, list)) else getattr(value, key)


def with_targets(batch: Any, targets: Tensor) -> Any:
    """Returns a batch in which `targets` replaces what `targets_of` finds."""
    key = _key_of_targets(batch)
    if isinstance(batch, (Mapping, tuple, list)):
        return rebuilt(batch, {**batch, key: targets} if isinstance(batch, Mapping) else [batch[0], targets])
    batch = copy.copy(batch)
    setattr(batch, key, targets)
    return batch


def _key_of_targets(value: Any) -> Any:
    if isinstance(value, (tuple, list, Tensor, numpy.ndarray)):
        return 1 if is_pair(value) else None
    if isinstance(value, Mapping):
        return next((key for key in _LABEL_KEYS if key in value), None)
    return next((key for key in _LABEL_KEYS if getattr(value, key, None) is not None), None)
