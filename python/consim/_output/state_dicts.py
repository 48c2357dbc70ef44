"""Turns the arrays that a result file stores into state dicts for PyTorch.

The file has an array for each trained parameter and for each piece of state that nodes keep (node_state.py). Names are
those of `named_parameters()` and `named_buffers()`, with the markers below for everything else."""

from __future__ import annotations

import pickle
import weakref
from collections.abc import Mapping
from typing import Any

import numpy

from consim._output._notes import warn_caller

LOSS = "(loss)"  # the first component of names that belong to the loss module
ATTRIBUTE = "@"  # precedes the name of a plain attribute, which no state dict has
WIDE = "+"  # ends the name of an array whose values are the sums along its last axis

_copies: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()  # by the `id` of the original
_pickled: weakref.WeakValueDictionary[int, _ByValue] = weakref.WeakValueDictionary()  # so that a pickle has each once


class _ByValue:
    """Is loaded from a pickle as its tensor. multiprocessing would send that in shared memory, with an open file."""

    def __init__(self, tensor: Any) -> None:
        self._tensor = tensor

    def __reduce__(self) -> tuple[Any, ...]:
        return pickle.loads, (pickle.dumps(self._tensor),)


class Template:
    """The keys of a model's state dict, and the values that the result file doesn't store."""

    def __init__(self, model: Any) -> None:
        names = {id(tensor): name for name, tensor in [*model.named_parameters(), *model.named_buffers()]}
        state = model.state_dict(keep_vars=True)
        self.stored_as = {key: names.get(id(value), key) for key, value in state.items()}  # tied weights: once
        self.dtypes = {key: getattr(value, "dtype", None) for key, value in state.items()}
        self.constants = {key: _shared_copy(value) for key, value in state.items() if not _is_trained(value)}

    def __getstate__(self) -> dict[str, Any]:
        tensors = {key: value for key, value in self.constants.items() if hasattr(value, "detach")}
        wrapped = {key: _pickled.setdefault(id(value), _ByValue(value)) for key, value in tensors.items()}
        return {**vars(self), "constants": {**self.constants, **wrapped}}


def of_model(arrays: Mapping[str, Any], template: Template | None) -> dict[str, Any]:
    """The model's state dict. Without a template it has only the stored entries."""
    stored = _tensors({name: array for name, array in arrays.items() if not name.startswith(LOSS)})
    if template is None:
        return stored
    for key, name in template.stored_as.items():  # buffers that were resized, or need more than float32
        typed = f"{name}{ATTRIBUTE}{template.dtypes[key]}"
        if typed in arrays:
            stored.update(_tensors({name: arrays[typed]}))
        elif typed + WIDE in arrays:
            stored.update(_tensors({name: numpy.asarray(arrays[typed + WIDE].sum(-1, numpy.float64))}))
    if any(key.endswith("_extra_state") for key in template.stored_as) and any(ATTRIBUTE in name for name in arrays):
        changed = ", ".join(name.partition(ATTRIBUTE)[0] for name in arrays if ATTRIBUTE in name)
        warn_caller(f"the state dict has the initial get_extra_state(), but training changed {changed}")
    return {
        key: _as_type(stored[name], template.dtypes[key]) if name in stored else _copy(template.constants[key])
        for key, name in template.stored_as.items()
    }


def personal(averaged: Mapping[str, Any], private: Mapping[str, Any]) -> dict[str, Any]:
    """The arrays of a client's model. An array under a typed name is NaN while the tensor has its initial form."""
    unset = {name for name, array in private.items() if ATTRIBUTE in name and array.size and numpy.isnan(array).all()}
    return {name: array for name, array in {**averaged, **private}.items() if name not in unset}


def of_loss(arrays: Mapping[str, Any]) -> dict[str, Any]:
    """The stored entries of the loss module's state dict."""
    return _tensors({name[len(LOSS) + 1 :]: array for name, array in arrays.items() if name.startswith(LOSS)})


def _tensors(arrays: Mapping[str, Any]) -> dict[str, Any]:
    import torch

    return {name: torch.from_numpy(array) for name, array in arrays.items() if ATTRIBUTE not in name}


def _as_type(tensor: Any, dtype: Any) -> Any:
    return (tensor if dtype.is_floating_point else tensor.round()).to(dtype)


def _is_trained(value: Any) -> bool:
    return bool(getattr(value, "requires_grad", False) and value.numel() > 0)


def _shared_copy(value: Any) -> Any:
    """The results of one model share a copy of each frozen weight, as long as the weight doesn't change."""
    import torch

    if type(value) not in (torch.Tensor, torch.nn.Parameter) or value.layout != torch.strided or value.is_meta:
        return _copy(value)
    known, now = _copies.get(id(value)), value.detach().cpu()
    if known is None or known.dtype != now.dtype or not torch.equal(known, now):
        known = _copies[id(value)] = now.clone() if now.device == value.device else now
    return known


def _copy(value: Any) -> Any:
    """Copies a tensor to the host. A state dict may also hold the objects of `get_extra_state()`."""
    if not hasattr(value, "detach"):
        return value
    return value.detach().clone() if value.device.type in ("cpu", "meta") else value.detach().cpu()
