"""Moves tensors between the host and a device, with few waits for the device."""

from __future__ import annotations

import copy
from typing import Any, TypeVar

import numpy
import torch
from torch import Tensor

from consim._torch.nested import each, tensors_in

Value = TypeVar("Value")

_MAX_PINNED_BYTES = 1 << 26  # of a row; PyTorch never returns pinned memory to the system


def upload(tensor: Tensor, device: torch.device) -> Tensor:
    """Returns the tensor on the device. A copy to a CUDA device goes through pinned memory, and so doesn't wait."""
    if device.type == "cpu" or tensor.device.type != "cpu" or not _is_plain(tensor) or tensor.requires_grad:
        return tensor.to(device)
    if device.type == "cuda":  # a copy even of pinned memory, which its owner may overwrite before the device reads it
        tensor = torch.empty_like(tensor, pin_memory=True).copy_(tensor)
    return tensor.to(device, non_blocking=True)


def to_device(value: Any, device: torch.device) -> Any:
    """Moves tensors to a device, and other objects with their own `to` method."""

    def move(one: Any) -> Any:
        return copy.copy(one).to(device) if device.type != "cpu" and hasattr(one, "to") else one

    return each(value, lambda tensor: upload(tensor, device), move)


def download(value: Value) -> Value:
    """Returns a nested value with all its tensors on the host. Those of a device travel together, in one transfer."""
    groups: dict[torch.device, list[Tensor]] = {}
    for one in {id(one): one for one in tensors_in(value)}.values():
        if one.device.type != "cpu" and _is_plain(one) and one.numel() > 0:
            groups.setdefault(one.device, []).append(one)
    found = {}
    for tensors in groups.values():
        tensors.sort(key=Tensor.element_size, reverse=True)  # so that each is aligned
        parts = [_bytes_of(one) for one in tensors]
        for one, part in zip(tensors, torch.cat(parts).cpu().split_with_sizes([len(part) for part in parts])):
            found[id(one)] = part.view(one.dtype).view(one.shape)
    result: Value = each(value, lambda one: found[id(one)] if id(one) in found else one.detach().cpu())
    return result


def numbers(*values: Any) -> list[Any]:
    """Converts the scalar tensors among the values to Python numbers, with at most one wait."""
    if any(isinstance(one, Tensor) and one.device.type != "cpu" for one in values):
        values = download(values)
    return [one.item() if isinstance(one, Tensor) else one for one in values]


class LastUpload:
    """Remembers the last row that has gone to a device, so that consecutive calls with one model upload it once."""

    def __init__(self, device: torch.device) -> None:
        self._device = device
        self._last: tuple[numpy.ndarray, Tensor] | None = None

    def of(self, row: Any) -> Tensor:
        """Returns a float32 array or a tensor on the device. The caller must not change the result."""
        if isinstance(row, Tensor):
            return row
        if self._device.type == "cpu":
            return torch.from_numpy(row)
        if self._last is None or not numpy.array_equal(self._last[0], row.view(numpy.int32)):
            self.clear()
            own = torch.from_numpy(row.copy())
            is_small = row.nbytes <= _MAX_PINNED_BYTES
            self._last = own.numpy().view(numpy.int32), upload(own, self._device) if is_small else own.to(self._device)
        return self._last[1]

    def clear(self) -> None:
        self._last = None


def _is_plain(tensor: Tensor) -> bool:
    is_dense = tensor.layout == torch.strided and not (tensor.is_nested or tensor.is_quantized)
    return type(tensor) is Tensor and is_dense and not (tensor.is_conj() or tensor.is_neg())


def _bytes_of(tensor: Tensor) -> Tensor:
    flat = tensor.detach().reshape(-1)
    return (flat if flat.stride() == (1,) else flat.clone(memory_format=torch.contiguous_format)).view(torch.uint8)
