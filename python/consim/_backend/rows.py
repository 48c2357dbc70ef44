"""The nodes' variables as tensors. A row is a flat vector of the model's size, which the engine names by a number."""

from __future__ import annotations

import collections
import functools
import itertools
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import NamedTuple, TypeVar

import numpy
import torch
from torch import Tensor

from consim._backend import device
from consim._state.replica import Replica
from consim._torch import compat
from consim._torch.transfers import upload

Job = TypeVar("Job")

NO_ROW = -1  # stands for zeros
WORKING_ROWS = 12  # a gradient, the averaged model in float64, and the temporaries of an Adam step
_CHUNK = 1 << 24  # elements of a temporary matrix


class Host(NamedTuple):
    """Functions of the engine."""

    row: Callable[[int], numpy.ndarray]  # a view of the host's copy, which is downloaded first if necessary
    invalidate: Callable[[Sequence[int]], None]  # drops the host's copies
    undecayed: Callable[[], list[tuple[int, int]]]  # the ranges of columns without weight decay


class HostRows:
    """Reads and writes rows that stay in the engine's memory. Callers must not change the tensors that it returns."""

    def __init__(self, host: Host, replica: Replica) -> None:
        self._host, self.device, self.size = host, replica.device, replica.size
        self.shapes = [(name, one.shape) for name, one in replica.trained.items()]
        ends = list(itertools.accumulate(shape.numel() for _, shape in self.shapes))
        self.blocks = [slice(begin, end) for begin, end in zip([0, *ends], ends)]

    def __getitem__(self, row: int) -> Tensor:
        if row == NO_ROW:
            return torch.zeros(self.size, dtype=torch.float32, device=self.device)
        return torch.from_numpy(self._host.row(row))

    def stack(self, rows: Sequence[int]) -> Tensor:
        return self[rows[0]][None] if len(rows) == 1 else torch.stack([self[row] for row in rows])

    def write(self, rows: Sequence[int], values: Tensor) -> None:
        """Sets the rows to those of a matrix, which it takes over. NO_ROW skips one."""
        for row, value in zip(rows, values.numpy()):
            if row != NO_ROW:
                self._host.row(row)[:] = value

    def discard(self, rows: Sequence[int]) -> None:
        """Drops copies of rows; this class has none."""

    @functools.cached_property
    def decays(self) -> Tensor | None:
        """Whether weight decay applies to each column, or None if it applies to all."""
        mask = numpy.ones(self.size, bool)
        for begin, end in self._host.undecayed():
            mask[begin:end] = False
        return None if mask.all() else upload(torch.from_numpy(mask), self.device)


class DeviceRows(HostRows):
    """Keeps the most recently used rows on the device, in up to half of its free memory."""

    def __init__(self, host: Host, replica: Replica, reserved: int) -> None:
        super().__init__(host, replica)
        self._capacity = max(0, (device.memory_of(self.device).free // 2 - reserved) // (4 * self.size) - WORKING_ROWS)
        self._resident: collections.OrderedDict[int, Tensor] = collections.OrderedDict()
        self._note = replica.findings.note
        self._addresses: dict[int, int] = {}  # of the resident rows that the host has too

    @property
    def nodes_at_once(self) -> int:
        """The number of separately computed nodes that share a wait. Their rows must stay resident meanwhile."""
        return max(1, min(256, _CHUNK // self.size, self._capacity // (2 * WORKING_ROWS)))

    def resident_copy(self, array: numpy.ndarray) -> Tensor | None:
        """Returns the device's copy of a row in the engine's memory, if any. Requires that no discard is pending."""
        address = array.ctypes.data
        return next((self._resident[row] for row, own in self._addresses.items() if own == address), None)

    def __getitem__(self, row: int) -> Tensor:
        if row in self._resident:
            self._resident.move_to_end(row)
            return self._resident[row]
        if row == NO_ROW:
            return super().__getitem__(row)
        on_host = super().__getitem__(row)
        values = self._resident[row] = on_host.to(self.device, copy=True)
        self._addresses[row] = on_host.data_ptr()
        self._evict()
        return values

    def write(self, rows: Sequence[int], values: Tensor) -> None:
        written = {row: value for row, value in zip(rows, values.unbind()) if row != NO_ROW}
        if written and len(values) > 1:  # copies, since one view would keep the whole matrix alive
            written = dict(zip(written, compat.foreach("mul")(list(written.values()), 1)))
        self._host.invalidate(list(written))
        self.discard(rows)
        self._resident.update(written)
        self._evict()

    def discard(self, rows: Sequence[int]) -> None:
        for row in rows:
            self._resident.pop(row, None)
            self._addresses.pop(row, None)

    def download(self, row: int, out: numpy.ndarray) -> None:
        torch.from_numpy(out).copy_(self._resident[row])
        self._addresses[row] = out.ctypes.data

    def batches(self, jobs: Sequence[Job], kind: Callable[[Job], Hashable]) -> Iterator[list[Job]]:
        """Groups jobs of the same kind, so that a matrix with a row for each stays small."""
        groups, count = collections.defaultdict(list), max(1, _CHUNK // self.size)
        for job in jobs:
            groups[kind(job)].append(job)
        for group in groups.values():
            yield from (group[first : first + count] for first in range(0, len(group), count))

    def by_columns(self, rows: Sequence[int]) -> Iterator[tuple[slice, Tensor]]:
        """Yields the matrix of any number of rows in float64, one range of columns at a time. Evicts no row."""
        whole = [
            self[row]
            if row in self._resident or len(self._resident) < self._capacity
            else HostRows.__getitem__(self, row)
            for row in rows
        ]
        width = max(1, _CHUNK // len(rows))
        for begin in range(0, self.size, width):
            columns = slice(begin, begin + width)
            parts = whole if width >= self.size else [one[columns] for one in whole]
            yield columns, torch.stack([one.to(self.device) for one in parts]).double()

    def _evict(self) -> None:
        while len(self._resident) > self._capacity:
            oldest = next(iter(self._resident))
            self._host.row(oldest)  # downloads it
            self.discard([oldest])
            self._note(
                "device: the nodes' state doesn't fit in its memory, so part of it moves to and from the host; local "
                'steps need fewer transfers with run.measure = "recorded" and a large run.record_every_steps'
            )
