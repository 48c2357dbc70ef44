"""Predicts what a run needs."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from consim import runs
from consim._output import _notes

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from torch import Tensor, nn
    from torch.optim import Optimizer

    from consim.built_in import Data
    from consim.protocol import Algorithm
    from consim.results import Result


@dataclasses.dataclass(frozen=True)
class Estimate:
    """The resources of one run, as `consim.estimate` predicts them.

    Attributes:
        seconds: The wall-clock time.
        steps: The number of steps.
        memory: The peak memory in bytes, including what this process holds already.
        budget: The memory that the run may use, in bytes: `run.memory`, or what the machine or its cgroup has.
        disk: The bytes of the result file, a checkpoint and the scratch file.

    Example:
        >>> consim.estimate("quadratic-ring", set={"run.memory": "2 GB"}).budget
        2000000000
    """

    seconds: float
    steps: int
    memory: int
    budget: int
    disk: int


def estimate(
    scenario: runs.Scenario | Result,
    *,
    model: nn.Module | Callable[..., nn.Module] | None = None,
    loss: Callable[..., Tensor] | None = None,
    step: Callable[..., Any] | None = None,
    train: Data | runs.NodeData | None = None,
    test: Data | None = None,
    collate_fn: Callable[[list[Any]], Any] | None = None,
    local_test: runs.NodeData | None = None,
    partition: runs.Partition | None = None,
    optimizer: Callable[..., Optimizer | Sequence[Optimizer]] | None = None,
    scheduler: Callable[..., Any] | None = None,
    metrics: Mapping[str, Any] | None = None,
    rule: Callable[..., Algorithm] | Algorithm | None = None,
    params: Mapping[str, Any] | None = None,
    set: Mapping[str, Any] | None = None,
    threads: int | None = None,
    processes: int | None = None,
    device: str | None = None,
    backend: str = "auto",
    kernels: bool = True,
) -> Estimate:
    """Predicts the time, memory and disk space of `consim.run` with the same arguments.

    A small run is trained for two seconds or a few steps. If the nodes take over 1 GiB, their memory is computed
    instead of allocated, and the time is extrapolated from one gradient. The call resets the peak memory that the
    system reports for this process.

    Args:
        scenario: A scenario file, the name of an example, a dict of scenario keys, or a result.
        model: A custom model, or a function that returns one; requires `loss` or `step`, `train` and `test`.
        loss: A function of (outputs, targets) that returns the mean loss of a batch.
        step: Instead of `loss`, a function of (model, batch) that returns the mean loss.
        train: The samples to partition among the nodes.
        test: The samples on which the averaged model is evaluated.
        collate_fn: A function that turns a list of samples into a batch.
        local_test: A test set for each node.
        partition: The sample indices of each node.
        optimizer: A function of the model that returns a `torch.optim` optimizer.
        scheduler: A function of the optimizer that returns a learning rate scheduler.
        metrics: Custom metrics by name.
        rule: A custom algorithm.
        params: Your own hyperparameters.
        set: Scenario keys to override.
        threads: The number of threads that compute gradients; by default one per available core.
        processes: The number of worker processes.
        backend: Where the nodes' state is kept, as for `consim.run`.
        kernels: Use consim's faster CPU kernels, as for `consim.run`.
        device: The device that computes gradients, as for `consim.run`. Its own memory isn't estimated.

    Returns:
        The prediction.

    Raises:
        InputError: An argument or scenario key is invalid.

    Example:
        >>> needs = consim.estimate("quadratic-ring", set={"topology.nodes": 64})
        >>> needs.memory < needs.budget
        True
    """
    work = runs.Work.of(locals())
    with _notes.opened() as notes:
        given, file = runs.read(scenario)
        what = {"scenario": given, "file": file, "set": runs.settings(set, params), "output": "unused.h5"}
        with runs.prepared(work.for_scenario(what), what, is_temporary=True) as call:
            needs = call.resolve().estimate(call.options)
            notes.add_all(needs.notes)
    return Estimate(needs.seconds, needs.steps, needs.memory, needs.budget, needs.disk)
