"""What a run trains, and where."""

from __future__ import annotations

import dataclasses
from typing import Any

import torch
from torch import nn

from consim import _engine
from consim._data.batches import Data
from consim._data.given_data import Loaders
from consim._data.samples import Samples
from consim._loss.objectives import Objective
from consim._state.replicas import lock_of
from consim._updates.recipe import Recipe
from consim.context import Params


@dataclasses.dataclass(frozen=True, eq=False)
class Task:
    """A model, its loss and its samples."""

    model: nn.Module
    loss: Any
    data: Data
    device: str
    objective: type[Objective] = Objective  # how `loss` is called; it may be a step function
    optimizer: Recipe | None = None  # by default, the scenario's
    metrics: dict[str, Any] = dataclasses.field(default_factory=dict)
    params: Params = dataclasses.field(default_factory=lambda: Params({}))
    origin: tuple[Any, int] | None = None  # the function and the seed that have made the model
    loaders: Loaders = dataclasses.field(default_factory=Loaders)
    notes: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        with lock_of(self.model):
            _check_parameters(self.model)

    @property
    def train(self) -> Samples:
        return self.data.train

    @property
    def test(self) -> Samples:
        return self.data.test

    @property
    def has_partition(self) -> bool:
        return len(self.data.node_samples) > 0

    @property
    def loader_batch_size(self) -> int | None:
        return self.loaders.batch_size

    def use_nodes(self, nodes: int) -> int:
        return self.data.use_nodes(nodes)


@dataclasses.dataclass(frozen=True)
class Options:
    """The caller's wishes for the execution."""

    in_processes: bool | None = None  # None: the run chooses (parallelism.py)
    backend: str = "auto"
    allows_kernels: bool = True
    threads: int | None = None  # the cores, if known; with `in_processes`, the number of processes
    requested_threads: int = 0  # the argument `threads`, if it was given
    is_automatic: bool = True  # whether the argument `processes` is missing
    is_replay: bool = False  # whether the run only repeats stored steps, to compare them
    companions: dict[str, Any] = dataclasses.field(default_factory=dict)  # the callbacks and the rule, by argument


def _check_parameters(model: Any) -> None:
    if not isinstance(model, nn.Module):
        raise _engine.InputError(
            f"model: found {type(model).__name__}; expected a torch.nn.Module or a function that returns one; "
            "the key workload.model selects a built-in model"
        )
    addresses: dict[int, str] = {}
    for name, tensor in [*model.named_parameters(), *model.named_buffers()]:
        if nn.parameter.is_lazy(tensor):
            raise _engine.InputError(f"model: {name} has no shape yet; call the model once with a batch before the run")
        if not (isinstance(tensor, nn.Parameter) or tensor.is_leaf) or not tensor.requires_grad:
            continue
        if tensor.is_complex():
            raise _engine.InputError(
                f"model: {name} is complex; store it as torch.view_as_real(…), and use torch.view_as_complex in forward"
            )
        if tensor.dtype != torch.float32:
            raise _engine.InputError(
                f"model: {name} is {tensor.dtype}; expected float32, as model.float() makes it; for mixed precision, "
                f"set {'cluster' if tensor.is_meta else 'workload'}.precision"
            )
        if tensor.layout != torch.strided:
            raise _engine.InputError(f"model: {name} is sparse; expected a dense tensor")
        if tensor.numel() > 0 and addresses.setdefault(tensor.data_ptr() or id(tensor), name) != name:
            raise _engine.InputError(
                f"model: {name} and {addresses[tensor.data_ptr()]} are different parameters in the same memory; to tie "
                "them, assign the parameter itself: b.weight = a.weight"
            )
    if not addresses:
        raise _engine.InputError("model: has no parameters to train; expected one with requires_grad=True")
