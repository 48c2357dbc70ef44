"""Lets nodes use the caller's own model object, where a deep copy wouldn't behave like it.

A deep copy doesn't follow closures or globals, and drops the hooks of parameters. If the loss adds a penalty on
`net.parameters()`, only `net` itself computes the right gradient. Each node then owns the *contents* of the model's
containers and tensors, all of them, and moves them in for a call."""

from __future__ import annotations

import contextlib
import copy
from collections.abc import Collection, Iterator

import torch
from torch import Tensor

from consim import _engine
from consim._state import reach
from consim._state.snapshot import Containers, is_dense, position, refill


class Loan:
    """One replica's contents. The objects have them within a `with` block, and the caller's otherwise."""

    def __init__(self, objects: reach.Reach, callers: Containers, uncopied: Collection[str]) -> None:
        """The replica itself gives the tensors in `uncopied` their memory."""
        self._callers = callers
        named = {name: one for name, (_, one) in objects.named_tensors.items() if _has_data(one)}
        self._arrays = [(one, one.clone()) for one in named.values() if id(one) in objects.arrays]
        self._tensors = [one for one in named.values() if id(one) not in objects.arrays]
        data = {name: one.data for name, one in named.items() if id(one) not in objects.arrays}
        kept = {id(one): one if name in uncopied else None for name, one in data.items()}
        memo = {**clones(one for one in data.values() if kept[id(one)] is None)}
        memo.update({key: one for key, one in kept.items() if one is not None})
        self._data = copy.deepcopy(list(data.values()), memo)  # views of one storage remain so
        opaque = {id(one) for _, one in objects.opaque}
        memo = {id(one): one for one in objects.objects.values() if id(one) not in opaque}
        self._iterators = []
        for slot, value in objects.opaque:
            try:
                slot.set(copy.deepcopy(slot.get(), attempt := dict(memo)))
                memo = attempt
            except Exception:  # such as a lock or a file, which nodes then share
                self._iterators += [(slot, value, position(value))] if isinstance(value, Iterator) else []
        self._contents = callers.take()

    def __enter__(self) -> None:
        self._swap_tensors()
        for container, items in self._contents:
            refill(container, items)

    def __exit__(self, kind: object, *error: object) -> None:
        self._contents = self._callers.take()
        self._swap_tensors()
        for slot, iterator, before in self._iterators if kind is None else ():
            if position(iterator) != before:
                raise iterator_error(slot.name)

    def _swap_tensors(self) -> None:
        for i, tensor in enumerate(self._tensors):
            tensor.data, self._data[i] = self._data[i], tensor.data
        for array, other in self._arrays:
            held = array.clone()
            array.copy_(other)
            other.copy_(held)


def clones(tensors: Iterator[Tensor]) -> dict[int, Tensor]:
    """A memo for `deepcopy`, which rejects results of operations, and can't allocate on all devices."""
    unusual = (one for one in tensors if not one.is_leaf or one.device.type not in ("cpu", "cuda"))
    return {id(one): one.detach().clone() for one in unusual if type(one) is Tensor}


@contextlib.contextmanager
def restored(objects: reach.Reach) -> Iterator[None]:
    """Removes the gradients of the caller's model. Afterwards it has them again, and is back on its device."""
    containers = Containers(objects.containers)
    tensors = [(one, one.data) for _, one in objects.tensors if one.is_leaf]
    for tensor, _ in tensors:
        tensor.grad = None
    try:
        yield
    finally:
        for tensor, data in tensors:
            if tensor.layout == torch.strided or tensor.device != data.device:
                tensor.data = data
        containers.take()


def iterator_error(name: str) -> Exception:
    return _engine.InputError(
        f"model: a step advances the iterator {name}, which can't be copied for each node; count the steps in an "
        "attribute of the model, and index a list or a dataset with it"
    )


def _has_data(tensor: Tensor) -> bool:
    return tensor.is_leaf and not tensor.is_inference() and (tensor.is_sparse or is_dense(tensor))
