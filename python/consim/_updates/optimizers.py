"""Gives each node its own `torch.optim` optimizer. The engine's side is python/engine/python_optimizer.h.

    Recipe           the arguments `optimizer` and `scheduler`
    Optimizer        one run's schedule, and what trial updates reveal: the work, the size of the state, random draws
    NodeOptimizers   the optimizers of all nodes

A node's optimizer is made for a skeleton of the model, whose parameters have no memory of their own. During an update
they are views of the node's row."""

from __future__ import annotations

import contextlib
import functools
import gc
import inspect
import math
import traceback
import warnings
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import numpy
import torch
from torch import Tensor, nn

from consim import _engine
from consim._cost.operators import Counter
from consim._torch import torch_state
from consim._torch.nested import tensor_of, tensors_in
from consim._updates.optimizer_state import Archive, memory_of

Shapes = Sequence[tuple[str, Sequence[int]]]

_EXAMPLE = "lambda model: torch.optim.AdamW(model.parameters(), lr=3e-4)"


class Recipe:
    """Makes optimizers for a model.

    Attributes:
        takes_rate: Whether the function gets the scenario's learning rate, as its parameter `lr`.
    """

    def __init__(self, model: nn.Module, optimizer: Any, scheduler: Any) -> None:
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
        rate = inspect.signature(optimizer).parameters.get("lr")
        self.takes_rate = rate is not None and rate.default is rate.empty

    def describe(self, rate: float) -> tuple[str, float]:
        """Returns the name of the optimizer and its learning rate, for the scenario."""
        optimizers = self.make({name: one.detach() for name, one in self.model.named_parameters()}, rate)[1]
        first = _rate_of(optimizers[0].param_groups[0])
        return " + ".join(type(one).__name__ for one in optimizers), 0.0 if math.isnan(first) else first

    def rates(self, rate: float) -> list[Any]:
        """Returns the learning rates of all parameter groups, given the scenario's."""
        optimizers = self.make({name: one.detach() for name, one in self.model.named_parameters()}, rate)[1]
        return [group.get("lr") for group in _groups(optimizers)]

    def make(self, values: Mapping[str, Tensor], rate: float) -> tuple[nn.Module, list[Any]]:
        """Returns a skeleton whose parameters share the memory of `values`, and its optimizers."""
        parameters = {
            id(one): _parameter_like(one, values.get(name, one.detach())) for name, one in self.model.named_parameters()
        }
        model = _skeleton(self.model, dict(parameters))
        kind = self.optimizer.func if isinstance(self.optimizer, functools.partial) else self.optimizer
        argument = model.parameters() if isinstance(kind, type) else model
        made = self.optimizer(argument, **({"lr": rate} if self.takes_rate else {}))
        optimizers = list(made) if isinstance(made, (list, tuple)) else [made]
        if not optimizers or not all(isinstance(one, torch.optim.Optimizer) for one in optimizers):
            raise _engine.InputError(
                f"optimizer: it returned {type(made).__name__}; expected a torch.optim.Optimizer, or a list of them"
            )
        own = set(map(id, parameters.values()))
        if any(id(one) not in own for group in _groups(optimizers) for one in group["params"]):
            raise _engine.InputError(
                f"optimizer: it has parameters of another model; use those of the function's argument: {_EXAMPLE}"
            )
        return model, optimizers


class _Node:
    """One node's optimizers."""

    def __init__(self, recipe: Recipe, shapes: Shapes, row: Tensor, rate: float) -> None:
        self._device = row.device
        self._shapes, self._sizes = shapes, [math.prod(shape) for _, shape in shapes]
        self._nothing = [row.new_zeros(()).expand(list(shape)) for _, shape in shapes]
        values = dict(zip((name for name, _ in shapes), self._split(row.clone())))
        self.model, self.optimizers = recipe.make(values, rate)
        found = dict(self.model.named_parameters())
        self.parameters = [found.get(name, nn.Parameter(value)) for name, value in values.items()]
        self._unbind()
        self.archive = Archive(self.optimizers, list(self.model.parameters()), row.device)

    def step(self, row: Any, gradient: Any, idle: Sequence[int] = ()) -> None:
        """Updates `row` in place. Both are arrays, to which no tensor refers afterwards, or tensors on the device."""
        if isinstance(row, Tensor) or self._device.type != "cpu":
            x, g = (tensor_of(one).to(self._device) for one in (row, gradient))
            self._step(self._split(x), self._split(g), frozenset(idle))
            self._unbind()
            tensor_of(row).copy_(x)
            return
        lent = [row[:], gradient[:]]
        alive = [weakref.ref(one) for one in lent]
        try:
            self._step(self._split(lent[0]), self._split(lent[1]), frozenset(idle))
        except BaseException as error:
            traceback.clear_frames(error.__traceback__)  # their tensors are views of the engine's memory
            raise
        finally:
            self._unbind()
        lent.clear()
        if any(one() is not None for one in alive):
            self._release(gradient, alive)

    def state(self) -> Iterator[Tensor]:
        return tensors_in([list(one.state.values()) for one in self.optimizers])

    def _step(self, values: list[Tensor], gradients: list[Tensor], idle: frozenset[int]) -> None:
        for i, parameter in enumerate(self.parameters):
            parameter.data, parameter.grad = values[i], None if i in idle else gradients[i]
        for optimizer in self.optimizers:
            optimizer.step()
        for parameter, value in zip(self.parameters, values):
            if parameter.data_ptr() != value.data_ptr():  # after `p.data = …`
                value.copy_(parameter.data)

    def _unbind(self) -> None:
        for parameter, nothing in zip(self.parameters, self._nothing):
            parameter.grad, parameter.data = None, nothing

    def _release(self, gradient: numpy.ndarray, alive: Sequence[Callable[[], Any]]) -> None:
        """Copies the gradients that the state has kept, as for a difference with the next one."""
        for tensor in self.state():
            if 0 <= tensor.data_ptr() - gradient.ctypes.data < gradient.nbytes:
                tensor.data = tensor.clone()
        if any(one() is not None for one in alive):
            gc.collect()
        if any(one() is not None for one in alive):
            raise _engine.InputError(
                "optimizer: it keeps a view of a parameter or a gradient between steps, whose memory nodes take turns "
                "in; keep a .clone() instead"
            )

    def _split(self, row: Any) -> list[Tensor]:
        parts = tensor_of(row).split(self._sizes)
        # A detached view lets go of the row when its data are replaced.
        return [part.view(list(shape)).detach() for part, (_, shape) in zip(parts, self._shapes)]


class Optimizer:
    """The optimizer of one run.

    Attributes:
        calls: The operators of one update, as a loop over the tensors.
        kernels: How a GPU would run them: "loop", "foreach" or "fused".
        state_bytes: The size of a node's state.
        unknown: Notes on operators whose work is unknown.
        device: Where the nodes' optimizers run. Their work is counted on the CPU.
    """

    device = torch.device("cpu")

    def __init__(
        self,
        recipe: Recipe,
        shapes: Shapes,
        initial: numpy.ndarray,
        rate: float,
        threads: int,
        note: Callable[..., None],
    ) -> None:
        """`rate` is the scenario's peak learning rate. Trial updates overwrite `initial`."""
        self._recipe, self._shapes, self._rate, self._threads, self._note = recipe, shapes, rate, threads, note
        self._schedule: dict[tuple[int, str], list[Any]] = {}  # by group and hyperparameter: its value in each step
        self._rates: list[float] = []
        with torch_state.plain_modes(threads), torch_state.seeded(0):
            self._try(initial)
            if recipe.takes_rate and recipe.rates(rate) == recipe.rates(rate / 2):
                note("optimizer.learning_rate has no effect on the peak rate, since optimizer= doesn't use its lr")

    def learning_rates(self, steps: int) -> list[float]:
        """Runs the scheduler. Returns the first group's rate in each step, or [] if the scenario's schedule applies."""
        if self._recipe.takes_rate and self._recipe.scheduler is None:
            return []
        values = {name: one.detach() for name, one in self._recipe.model.named_parameters()}
        optimizers = self._recipe.make(values, self._rate)[1]
        self._schedule = _scheduled(optimizers, self._recipe.scheduler, steps) if self._recipe.scheduler else {}
        constant = [_rate_of(optimizers[0].param_groups[0])] * steps
        self._rates = self._schedule.get((0, "lr"), constant)
        if max(self._rates[steps // 2 :]) < 1e-4 * max(self._rates):
            self._note(
                "scheduler: the learning rate is almost 0 in the second half of the run; a scheduler advances in every "
                "step, so convert its epochs to steps"
            )
        return self._rates

    def move_to(self, row: Tensor) -> None:
        """Makes the nodes' optimizers run on the device of these parameters, unless trial updates there raise."""
        with torch_state.plain_modes(self._threads), torch_state.seeded(0, row.device):
            node = _Node(self._recipe, self._shapes, row, self._rate)
            for _ in range(2):
                node.step(row.clone(), torch.randn_like(row))
        self.device = row.device

    def start(self) -> NodeOptimizers:
        return NodeOptimizers(self)

    def make_node(self, row: numpy.ndarray | None = None) -> _Node:
        """Makes a node's optimizers, for the parameters in `row` or for zeros."""
        size = sum(math.prod(shape) for _, shape in self._shapes)
        values = tensor_of(numpy.zeros(size, numpy.float32) if row is None else row)
        return _Node(self._recipe, self._shapes, values.to(self.device), self._rate)

    def run(self, seed: int, work: Callable[[], None], is_random: bool = False) -> None:
        """Runs `work`, with seeded random numbers if the optimizer draws any."""
        with torch_state.plain_modes(self._threads):
            if self._draws or is_random or self.device.type != "cpu":  # draws on a device can't be detected
                with torch_state.seeded(seed, self.device):
                    work()
            elif torch_state.unseeded(work)[1]:
                self._note(
                    "optimizer: random numbers were drawn during a later update, though not in the first ones; if the "
                    "optimizer draws them, the run isn't reproducible unless it draws one in its first step too"
                )

    @contextlib.contextmanager
    def hyperparameters(self, node: _Node, step: int, rate: float) -> Iterator[None]:
        """Sets the scheduled values. The engine's `rate` may scale all groups, by a phase's factor or its schedule."""
        groups = _groups(node.optimizers)
        for (index, key), values in self._schedule.items():
            groups[index][key] = values[min(step, len(values) - 1)]
        own = self._rates[min(step, len(self._rates) - 1)] if self._rates else self._rate
        scaled = [(group, group["lr"]) for group in groups if own > 0 and rate != own and group.get("lr") is not None]
        for group, value in scaled:
            group["lr"] = value * (rate / own)
        yield
        for group, value in scaled:
            group["lr"] = value

    def _try(self, row: numpy.ndarray) -> None:
        node = self.make_node(row)
        self._check(node)
        groups = _groups(node.optimizers)
        is_batched = all("foreach" in group and group["foreach"] is not False for group in groups)
        self.kernels = "fused" if all(group.get("fused") for group in groups) else "foreach" if is_batched else "loop"
        for group in groups:  # the count doesn't depend on the host's kernels
            group.update({key: False for key in ("foreach", "fused") if key in group})
        noise = numpy.random.default_rng(0).standard_normal(65521, numpy.float32)
        before = torch_state.generator_states()
        node.step(row, numpy.resize(noise, len(row)))
        with Counter(node.model) as counter:
            node.step(row, numpy.resize(noise, len(row)))
        self._draws = torch_state.generator_states() != before
        # Step counters stay on the host.
        self.calls = [call for call in counter.calls if any(sizes for sizes, _, _ in call.inputs + call.outputs)]
        self.unknown = counter.notes
        self.state_bytes = sum({one.data_ptr(): len(one) for one in map(memory_of, node.state())}.values())
        if self.state_bytes < 1 << 26:  # a checkpoint shouldn't be the first to find that it can't be loaded
            node.archive.load(node.archive.save())

    def _check(self, node: _Node) -> None:
        for optimizer in node.optimizers:
            name, closure = type(optimizer).__name__, inspect.signature(optimizer.step).parameters.get("closure")
            if closure is not None and closure.default is closure.empty:
                raise _engine.InputError(f"optimizer: {name} needs a closure, but a step computes only one gradient")
            if callable(getattr(optimizer, "eval", None)):
                self._note(f"optimizer: {name}.eval() is never called, so evaluations use the training iterate")
        listed = {id(one) for group in _groups(node.optimizers) for one in group["params"]}
        if missing := [name for (name, _), one in zip(self._shapes, node.parameters) if id(one) not in listed]:
            self._note(
                f"optimizer: it lacks {len(missing)} trainable parameters, such as {missing[0]}; they aren't updated"
            )


class NodeOptimizers:
    """Each node's optimizers, which are made at its first update."""

    def __init__(self, optimizer: Optimizer) -> None:
        self._optimizer = optimizer
        self._nodes: dict[int, _Node] = {}

    def update(self, place: tuple[int, int], seed: int, rate: float, idle: Sequence[int], rows: Any) -> None:
        node, step = place

        def work() -> None:
            if node not in self._nodes:
                self._nodes[node] = self._optimizer.make_node(rows[0])
            with self._optimizer.hyperparameters(self._nodes[node], step, rate):
                self._nodes[node].step(rows[0], rows[1], idle)

        self._optimizer.run(seed, work, is_random=node not in self._nodes)  # its constructor may draw

    def save(self, node: int) -> bytes:
        return self._nodes[node].archive.save() if node in self._nodes else b""

    def load(self, node: int, state: bytes) -> None:
        def work() -> None:
            self._nodes[node] = self._optimizer.make_node()
            self._nodes[node].archive.load(state)

        self._nodes.pop(node, None)
        if state:
            self._optimizer.run(0, work, is_random=True)


def _groups(optimizers: Sequence[Any]) -> list[dict[str, Any]]:
    return [group for one in optimizers for group in one.param_groups]


def _rate_of(group: Mapping[str, Any]) -> float:
    return math.nan if group.get("lr") is None else float(group["lr"])


def _scheduled(optimizers: Sequence[Any], make: Callable[[Any], Any], steps: int) -> dict[tuple[int, str], list[Any]]:
    """Returns the values in each step of the hyperparameters that the schedulers change."""
    groups = _groups(optimizers)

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
            for scheduler in schedulers if step > 0 else ():
                scheduler.step()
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


def _parameter_like(parameter: Tensor, value: Tensor) -> nn.Parameter:
    own = nn.Parameter(value, parameter.requires_grad)
    vars(own).update(vars(parameter))  # such as flags for weight decay
    return own


def _skeleton(module: nn.Module, copies: dict[int, Any]) -> nn.Module:
    """Copies the tree of modules, but nothing within them. `copies` has the replacements of the parameters by id."""
    if id(module) not in copies:
        own = copies[id(module)] = object.__new__(type(module))
        vars(own).update(vars(module))
        vars(own)["_parameters"] = {name: copies.get(id(one)) for name, one in module._parameters.items()}
        vars(own)["_modules"] = {
            name: None if one is None else _skeleton(one, copies) for name, one in module._modules.items()
        }
    result: nn.Module = copies[id(module)]
    return result
