"""Shows what limits the time of a step."""

from __future__ import annotations

import dataclasses
import sys
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from consim import _engine, runs
from consim._output import _notes
from consim._questions import ask
from consim.results import Result

if TYPE_CHECKING:
    import pandas


@dataclasses.dataclass(frozen=True, eq=False)
class Profile:
    """The modeled cost of one training step of a node, as returned by `consim.profile`.

    Attributes:
        layers: A row for each layer and for the optimizer, with its `flops`, the `bytes` that it reads and writes, its
            device `kernels`, its operator `calls` on the host and its `seconds` on the device. `limit` says what bounds
            that time: "FLOP", "memory", or "kernels" for the minimum duration of a kernel.
        device: The name of the device profile.
        device_seconds: The time of all layers on the device.
        host_seconds: The time in which the host dispatches the operators, concurrently with the device.
        step_seconds: The longer of these two times.
        bottleneck: "device" or "host", whichever takes longer.
        batch_size: The number of samples in the step.
        samples_per_second: The node's throughput without communication.
        message_size: The bytes of a message: `cluster.message_size`, or else the size of the parameters.
    """

    layers: pandas.DataFrame
    device: str
    device_seconds: float
    host_seconds: float
    step_seconds: float
    bottleneck: str
    batch_size: int
    samples_per_second: float
    message_size: int


def profile(scenario: runs.Scenario | Result, *, set: Mapping[str, Any] | None = None, **training: Any) -> Profile:
    """Counts the work of each layer in a training step, and models its time on the scenario's device.

    Args:
        scenario: A scenario as for `consim.run`.
        set: Scenario keys to override, such as `{"cluster.device": "a100-sxm4-80gb", "workload.batch_size": 64}`.
        **training: A custom model with its loss, data and optimizer, as for `consim.validate`. A model on the meta
            device needs no memory for its weights.

    Returns:
        The layers, the step time and its bottleneck, as `consim profile` prints them.

    Raises:
        InputError: An argument or scenario key is invalid.

    Example:
        >>> import torch
        >>> data = (torch.randn(256, 4), torch.randn(256, 2))
        >>> scenario = {"topology": {"family": "ring", "nodes": 4}, "run": {"steps": 20}}
        >>> model, loss = torch.nn.Linear(4, 2), torch.nn.functional.mse_loss
        >>> consim.profile(scenario, model=model, loss=loss, train=data, test=data).bottleneck
        'host'
    """
    import pandas

    found = ask(_engine.profile, scenario, set, training)
    compat = sys.modules.get("consim._torch.compat")  # a quadratic objective needs no PyTorch
    if compat and not compat.NUMBERS_AUTOGRAD_NODES:
        _notes.warn("PyTorch is older than 2.2, so backward operators may count for the wrong layer")
    columns = ["layer", "flops", "bytes", "kernels", "calls", "seconds", "limit"]
    found["layers"] = pandas.DataFrame(found["layers"], columns=columns).set_index("layer")
    return Profile(**{field.name: found[field.name] for field in dataclasses.fields(Profile)})
