"""Computes for many nodes at once, with PyTorch on any device. It implements sim/learning/tasks/backend.h.

    choice       whether a run uses this backend, and how many nodes share a call
    device       the device's memory, and results that are downloaded together
    rows         the nodes' variables as tensors, with those that don't fit on the host
    gradients    the gradients of a batch of nodes; vectorized.py computes them in one call
    updates      optimizer steps
    mixing       weighted sums, averages and the functions of custom rules
    measures     consensus distances and norms

A checkpoint can split a batch of jobs, so no result may depend on the other jobs of its batch. Element-wise code
therefore uses only operators that round once, and a node always has the same position in a call of the same size.
"""

from __future__ import annotations

import operator
from typing import Any

from consim._backend.device import Results
from consim._backend.gradients import Gradients
from consim._backend.measures import Measures
from consim._backend.mixing import Mixing
from consim._backend.rows import DeviceRows, Host, HostRows
from consim._backend.updates import Updates
from consim._backend.vectorized import Vectorized
from consim._gradients.worker import Worker
from consim._torch import out_of_memory


class Backend:
    """The parts that python/engine/python_backend.cpp calls."""

    def __init__(
        self, worker: Worker, host: Host, holds_rows: bool, vectorized: Vectorized | None, reserved: int
    ) -> None:
        """`reserved` is the number of bytes that custom optimizers will allocate on the device."""
        self.holds_rows, self.nodes_per_call = holds_rows, vectorized.nodes if vectorized else 1
        self._modes, first = worker.precision.step, worker.replicas.first
        self.rows = DeviceRows(host, first, reserved) if holds_rows else HostRows(host, first)
        self.results = Results()
        self.gradients = Gradients(self.rows, self.results, worker, vectorized)
        if isinstance(self.rows, DeviceRows):
            self.updates, self.mixing = Updates(self.rows), Mixing(self.rows, self.results, first.findings.note)
            self.measures = Measures(self.rows, self.results)
            worker.resident_copy = self.rows.resident_copy
            if vectorized is None and first.device.type != "cpu":
                self.nodes_per_call = self.rows.nodes_at_once

    def run(self, discarded: list[int], operation: str, *arguments: Any) -> Any:
        """Drops the copies of the `discarded` rows, and calls an operation such as "mixing.sum"."""
        self.rows.discard(discarded)
        try:
            with self._modes():
                return operator.attrgetter(operation)(self)(*arguments)
        except Exception as error:
            out_of_memory.check(error)
            raise

    def close(self) -> None:
        """Frees the device's memory and the references to the engine's, even if a traceback keeps this object."""
        for part in (self.rows, self.results, self.gradients, self):
            vars(part).clear()
