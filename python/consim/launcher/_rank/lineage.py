"""Follows a model whose parameters are replaced between steps, as by `copy.deepcopy` or `assign=True`."""

from __future__ import annotations

import weakref
from collections.abc import Iterable

import torch
from torch import Tensor, nn


class Lineage:
    """New parameters succeed those of the previous step if none was trained before, and all have the same shapes.

    A backward pass reaches the parameters of equal models in the same order, which pairs them.
    """

    def __init__(self) -> None:
        self._trained: weakref.WeakValueDictionary[int, Tensor] = weakref.WeakValueDictionary()
        self._previous: dict[int, torch.Size] = {}  # by id, since a reference would keep their memory

    def end_step(self, leaves: Iterable[Tensor]) -> None:
        parameters = _parameters(leaves)
        self._previous = {id(one): one.shape for one in parameters}
        self._trained.update({id(one): one for one in parameters if not self._is_trained(one)})

    def is_new(self, tensors: Iterable[Tensor]) -> bool:
        return not any(map(self._is_trained, tensors))

    def successors(self, leaves: Iterable[Tensor]) -> dict[int, Tensor]:
        """Returns the parameters of a step's first backward pass by the ids of those that they replace, if any."""
        parameters = _parameters(leaves)
        if self.is_new(parameters) and [one.shape for one in parameters] == list(self._previous.values()):
            return dict(zip(self._previous, parameters))
        return {}

    def _is_trained(self, tensor: Tensor) -> bool:
        return self._trained.get(id(tensor)) is tensor


def _parameters(leaves: Iterable[Tensor]) -> list[Tensor]:
    return [one for one in leaves if isinstance(one, nn.Parameter)]
