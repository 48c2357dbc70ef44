"""The arguments `optimizer` and `scheduler`."""

from __future__ import annotations

import contextlib
import functools
import inspect
import math
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import torch
from torch import Tensor, nn

from consim import _engine
from consim._state.findings import Findings
from consim._state.replica import Replica
from consim._state.replicas import Replicas
from consim._state.skeleton import is_meta, skeleton
from consim._torch import torch_state
from consim._updates.schedule_units import ADVICE
from consim.context import Params, _reading, keyword

_EXAMPLE = "lambda model: torch.optim.AdamW(model.parameters(), lr=3e-4)"


def takes_rate(optimizer: Any) -> bool:
    """Returns whether the function `optimizer=` has a parameter `lr` without a default."""
    rate = inspect.signature(optimizer).parameters.get("lr")
    return rate is not None and rate.default is rate.empty


class Recipe:
    """Makes optimizers for a model.

    Attributes:
        takes_rate: Whether the function gets the scenario's learning rate, as its parameter `lr`.
    """

    def __init__(self, model: nn.Module, loss: Any, optimizer: Any, scheduler: Any, params: Params) -> None:
        if optimizer is None:
            raise _engine.InputError(
                "scheduler: needs optimizer=; for built-in optimizers, set optimizer.learning_rate"
            )
        if not callable(optimizer):
            raise _engine.InputError(
                f"optimizer: found {type(optimizer).__name__}; expected a function that makes one for each node, such "
                f"as {_EXAMPLE}"
            )
        if scheduler is not None and not callable(scheduler):
            raise _engine.InputError(
                f"scheduler: found {type(scheduler).__name__}; expected a function of the optimizer, such as "
                "lambda optimizer: CosineAnnealingLR(optimizer, 1000)"
            )
        self.model, self.optimizer, self.scheduler = model, optimizer, scheduler
        self._loss, self.params, self._context = loss, params, keyword(optimizer, 1)
        self.reads: set[str] = set()  # the attributes of its context that the function has read
        self._described: dict[float, tuple[str, float]] = {}
        self.takes_rate = takes_rate(optimizer)

    def describe(self, rate: float) -> tuple[str, float]:
        """Returns the name of the optimizer and its learning rate, for the scenario."""
        if rate not in self._described:
            with self._example(rate) as optimizers:
                first = rate_of(optimizers[0].param_groups[0])
            name = " + ".join(type(one).__name__ for one in optimizers)
            self._described[rate] = name, 0.0 if math.isnan(first) else first
        return self._described[rate]

    @contextlib.contextmanager
    def _example(self, rate: float) -> Iterator[list[Any]]:
        """Yields node 0's optimizers for a replica of their own."""
        if is_meta(self.model):
            with skeleton(self.model, self._loss, self.params) as replica:
                yield self.make(replica, replica.model, rate)
            return
        with torch.inference_mode(False):
            replicas = Replicas(self.model, self._loss, torch.device("cpu"), Findings(), self.params, self.optimizer)
            with contextlib.closing(replicas), self.example_of(replicas, rate) as found:
                yield found

    @contextlib.contextmanager
    def example_of(self, replicas: Replicas, rate: float) -> Iterator[list[Any]]:
        with torch.inference_mode(False), (replica := replicas.make()).active(), torch_state.seeded(0):
            replica.parameters.values()  # binds them to a row
            replica.context._place = 0, 0, 0
            replica.keeps_row = replica.context._is_trial = True
            yield self.make(replica, replica.model, rate)

    def make(self, replica: Replica, model: nn.Module, rate: float) -> list[Any]:
        """Calls the function with the model of an active replica, or with a skeleton of it."""
        own = {*map(id, model.parameters()), *(id(one) for _, one in replica.inside.tensors)}
        kind = self.optimizer.func if isinstance(self.optimizer, functools.partial) else self.optimizer
        options = dict.fromkeys(self._context, replica.context) | ({"lr": rate} if self.takes_rate else {})
        with _reading(self.reads):
            made = self.optimizer(model.parameters() if isinstance(kind, type) else model, **options)
        optimizers = list(made) if isinstance(made, (list, tuple)) else [made]
        if not optimizers or not all(isinstance(one, torch.optim.Optimizer) for one in optimizers):
            raise _engine.InputError(
                f"optimizer: it returned {type(made).__name__}; expected a torch.optim.Optimizer, or a list of them"
            )
        own.update(id(one) for one in model.parameters() if not one.requires_grad)  # a teacher that it has added
        if any(id(one) not in own for group in groups_of(optimizers) for one in group["params"]):
            raise _engine.InputError(
                f"optimizer: it has parameters of another model; use those of the function's argument: {_EXAMPLE}"
            )
        return optimizers


def groups_of(optimizers: Sequence[Any]) -> list[dict[str, Any]]:
    return [group for one in optimizers for group in one.param_groups]


def rate_of(group: Mapping[str, Any]) -> float:
    return math.nan if group.get("lr") is None else float(group["lr"])


def scheduled(optimizers: Sequence[Any], make: Callable[[Any], Any], steps: int) -> dict[tuple[int, str], list[Any]]:
    """Returns the values in each step of the hyperparameters that the schedulers change."""
    groups = groups_of(optimizers)

    def value_of(group: int, key: str) -> Any:
        value = groups[group][key]
        return float(value) if isinstance(value, Tensor) and value.numel() == 1 else value

    initial = {(i, key): value_of(i, key) for i, group in enumerate(groups) for key in group}
    initial = {place: value for place, value in initial.items() if isinstance(value, (int, float, tuple))}
    schedule: dict[tuple[int, str], list[Any]] = {}
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Detected call of `lr_scheduler.step")
        schedulers = [_checked_scheduler(make(one), one) for one in optimizers]
        for step in range(steps):
            _engine.end_setup_if_stopped()
            for scheduler in schedulers if step > 0 else ():
                try:
                    scheduler.step()
                except (ValueError, LookupError, ArithmeticError) as error:  # as a schedule does past its end
                    raise _engine.InputError(
                        f"scheduler: step() raises {type(error).__name__} in step {step} of {steps} ({error}); {ADVICE}"
                    ) from error
            for place, first in initial.items():
                if place not in schedule and value_of(*place) != first:
                    schedule[place] = [first] * step
            for place, values in schedule.items():
                values.append(value_of(*place))
    return schedule


def _checked_scheduler(scheduler: Any, optimizer: Any) -> Any:
    try:
        inspect.signature(scheduler.step).bind()
    except (AttributeError, TypeError):
        raise _engine.InputError(
            f"scheduler: it returned {type(scheduler).__name__}; expected a scheduler whose step() takes no arguments"
        ) from None
    if getattr(scheduler, "optimizer", optimizer) is not optimizer:
        raise _engine.InputError("scheduler: it schedules another optimizer; use the function's argument")
    return scheduler
