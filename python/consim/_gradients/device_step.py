"""A node's training step on a device. Launching it doesn't wait, so that one download can complete several steps."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple, SupportsFloat

import numpy
import torch
from torch import Tensor

from consim._output import step_values
from consim._state.node_state import Reading
from consim._state.replica import Replica, Rows
from consim._torch.nested import tensor_of
from consim._torch.transfers import download

Fields = tuple[float, list[int], Any, dict[str, float], numpy.ndarray]  # those of worker.Outcome


class _Results(NamedTuple):
    loss: SupportsFloat
    idle: list[int]
    has_change: Tensor
    values: step_values.Parts
    state: Reading


class Launched(NamedTuple):
    """A step whose results are still on the device."""

    results: _Results
    change: Tensor  # what the forward pass added to the parameters; it is downloaded only if there is any


def launch(replica: Replica, rows: Rows, values: step_values.Values, backward: Callable[[], SupportsFloat]) -> Launched:
    """Calls `backward` with a loaded replica, and writes the gradient to `rows.out`."""
    x, parameters = tensor_of(rows.parameters).to(replica.device), replica.parameters
    with replica.loaded(rows._replace(parameters=x)), step_values.receiving(values):
        loss = backward()
        has_change = (parameters.values().view(torch.int32) != x.view(torch.int32)).any()
        idle = parameters.take_gradient(rows.out)
        results = _Results(loss, idle, has_change, values.parts(), replica.state.read(rows.state))
        return Launched(results, parameters.values() - x)


def complete(steps: Sequence[Launched]) -> list[Fields]:
    """Waits once for all steps, and once more for each that has changed the parameters."""
    return [
        (
            float(one.loss),
            one.idle,
            step.change.cpu().numpy() if one.has_change else None,
            step_values.means_of(one.values),
            one.state.row(),
        )
        for step, one in zip(steps, download([step.results for step in steps]))
    ]
