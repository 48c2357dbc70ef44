"""The memory of a device, and results that are downloaded together."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

import numpy
import torch
from torch import Tensor

_ASSUMED_BYTES = 16 << 30  # of a device that doesn't report its memory


class Memory(NamedTuple):
    """The bytes that this process may use."""

    total: int
    free: int


def memory_of(device: torch.device) -> Memory:
    """Respects `torch.cuda.set_per_process_memory_fraction` where PyTorch reports it."""
    module: Any = getattr(torch, device.type, None)
    if not hasattr(module, "mem_get_info"):
        return Memory(_ASSUMED_BYTES, _ASSUMED_BYTES)
    index = module.current_device() if device.index is None else device.index
    free, total = module.mem_get_info(index)
    total = int(total * getattr(module, "get_per_process_memory_fraction", lambda _: 1)(index))
    return Memory(total, min(total, free + module.memory_reserved(index)) - module.memory_allocated(index))


class Results:
    """Small results on the device, which are downloaded together."""

    def __init__(self) -> None:
        self._pending: list[tuple[Tensor, Callable[[numpy.ndarray], None]]] = []
        self._scalars: list[numpy.ndarray] = []

    def add(self, values: Tensor, receive: Callable[[numpy.ndarray], None] | None = None) -> None:
        """Queues values for the engine, or for `receive`."""
        self._pending.append((values.reshape(-1).double(), receive or self._scalars.append))

    def synchronize(self) -> None:
        pending, self._pending = self._pending, []
        if pending:
            values = torch.cat([tensor for tensor, _ in pending]).cpu().numpy()
            for tensor, receive in pending:
                receive(values[: len(tensor)])
                values = values[len(tensor) :]

    def read(self) -> numpy.ndarray:
        """Returns the engine's values since the last call, in order."""
        self.synchronize()
        values = numpy.concatenate([numpy.zeros(0), *self._scalars])
        self._scalars.clear()
        return values
