"""Makes and runs each node's `torch.optim` optimizers. The engine's side is python/engine/python_optimizer.h.

They are made for the node's own model. Only optimizers that run on the CPU for a model on a GPU get a skeleton of it,
with parameters of its own."""

from __future__ import annotations

import contextlib
import functools
import inspect
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import numpy
import torch
from torch import nn

from consim import _engine
from consim._cost.operators import Counter, without_counters
from consim._state import reach
from consim._state.archive import memory_of
from consim._state.findings import RepeatTrial
from consim._state.node_state import Reading
from consim._state.parameters import Parameters
from consim._state.replica import Replica, Rows
from consim._state.replicas import Replicas
from consim._state.snapshot import Containers, is_dense, same_bits
from consim._torch import compat, out_of_memory, torch_state
from consim._torch.nested import tensor_of, tensors_in
from consim._updates import schedule_units
from consim._updates.optimizer_state import Archive
from consim._updates.recipe import Recipe, groups_of, rate_of, scheduled
from consim.context import Context, keyword

_UNUSED = -1  # the owner of a node's first optimizers, until their first update
_WHOLE = b"W"  # starts the state of optimizers that are saved like attributes
_CPU = torch.device("cpu")


class Update(NamedTuple):
    """As NodeOptimizers::Update in sim/learning/learner/custom_optimizer.h."""

    node: int
    owner: int  # the node, or a client
    step: int
    number: int  # of the owner's updates, including this one
    seed: int
    rate: float
    idle: Sequence[int]


class Own(NamedTuple):
    """The optimizers of one owner, or the `state` from which its next update makes them."""

    optimizers: list[Any]
    skeleton: tuple[nn.Module, Parameters] | None = None
    state: bytes = b""

    @staticmethod
    def of(saved: list[Any] | bytes) -> Own:
        return Own([], state=saved) if isinstance(saved, bytes) else Own(saved)

    def as_saved(self) -> list[Any] | bytes:
        if self.skeleton:
            raise NotImplementedError("a skeleton is no part of the replica")
        return self.state or self.optimizers

    @property
    def is_plain(self) -> bool:
        return all(map(compat.runs_only_pytorch, self.optimizers))


class Optimizer:
    """The optimizer of one run: its schedule, and what trial updates reveal.

    Attributes:
        reads: The attributes of its context that the function for `optimizer=` has read.
        calls: The operators of one update, as a loop over the tensors.
        kernels: How a GPU would run them: "loop", "foreach" or "fused".
        state_bytes: The size of a node's state.
        unknown: Notes on operators whose work is unknown.
        wait_for_buffers: Completes a node's row of buffers, if a device is still computing it.
        store_buffers: Writes a node's row of buffers, or leaves that to `wait_for_buffers`.
    """

    def __init__(self, recipe: Recipe, replicas: Replicas, rate: float, threads: int) -> None:
        """`rate` is the scenario's peak learning rate."""
        self._recipe, self._replicas, self._rate, self._threads = recipe, replicas, rate, threads
        self._findings, self.reads = replicas.findings, recipe.reads
        self._schedule: dict[tuple[int, str], list[Any]] = {}  # by group and hyperparameter: its value in each step
        self._unscheduled: list[dict[str, Any]] = []
        self._rates: list[float] = []
        self._draws = False
        self.wait_for_buffers: Callable[[int], None] = lambda _: None
        self.store_buffers: Callable[[int, Reading, numpy.ndarray], None] = _store_buffers
        self._first_rates = self._rates_for(rate) if recipe.takes_rate else []  # by group, as node 0 starts
        if recipe.takes_rate and self._first_rates == self._rates_for(rate / 2):
            self._findings.note(
                "optimizer.learning_rate has no effect on the peak rate, since optimizer= doesn't use its lr"
            )

    def learning_rates(self, steps: int) -> list[float]:
        """Runs the scheduler. Returns the first group's rate in each step, or [] if the scenario's schedule applies."""
        recipe = self._recipe
        if recipe.takes_rate and recipe.scheduler is None:
            return []
        with recipe.example_of(self._replicas, self._rate) as optimizers:
            self._unscheduled = [{**group, "params": None} for group in groups_of(optimizers)]
            self._first_rates = [group.get("lr") for group in self._unscheduled]
            if recipe.scheduler:
                whole = Context(recipe.params)
                whole._total_steps = steps
                context = keyword(recipe.scheduler, 1, value=whole)
                self._schedule = scheduled(optimizers, functools.partial(recipe.scheduler, **context), steps)
        self._rates = self._schedule.get((0, "lr"), [rate_of(optimizers[0].param_groups[0])] * steps)
        return self._rates

    def check_unit(self, units: list[int]) -> None:
        """Notes a schedule in the wrong unit, given the steps of an epoch and of a round. Follows `learning_rates`."""
        changing = [values for (_, key), values in sorted(self._schedule.items()) if key == "lr"]
        if changing and (note := schedule_units.note_on(changing[0], units)):
            self._findings.note(note)

    def attach(self, replica: Replica, rows: Rows, seed: int) -> Own:
        """Makes a new node's optimizers before its first step, since they may hook or freeze its layers."""
        with replica.loaded(rows), torch_state.plain_modes(self._threads), torch_state.seeded(seed, replica.device):
            own = replica.optimizers[_UNUSED] = self._make(replica, rows)
        return own

    def update(self, replica: Replica, rows: Rows, update: Update, state: bytes) -> None:
        """Changes `rows.parameters` in place, along `rows.out`."""
        with torch_state.plain_modes(self._threads):
            own = replica.optimizers.get(update.owner)
            if state or own is None or own.state or update.number == 1:
                own = replica.optimizers[update.owner] = self._renewed(replica, rows, update, state)
            with self._hyperparameters(own, update):
                if own.is_plain:
                    return self._step(replica, own, rows, update)
                work = functools.partial(self._step, replica, own, rows, update)
                with self._replicas.common.turn:
                    if self._draws or replica.device.type != "cpu":  # draws on a device can't be detected
                        with torch_state.seeded(update.seed, replica.device):
                            work()
                    elif torch_state.unseeded(work)[1]:
                        self._findings.note(_LATE_DRAW)
                    self._replicas.guards.after_update()

    def saved(self, replica: Replica, own: Own) -> bytes:
        """Returns the state of optimizers, apart from their model's."""
        with contextlib.suppress(Exception):
            return own.state or _WHOLE + self._replicas.attributes.save(replica, own.as_saved(), with_changes=False)
        with replica.active(runs_code=False):
            return _archive(replica, own).save()

    def try_update(self, replica: Replica, rows: Rows, is_last: bool) -> None:
        """Follows a trial step. The last update is counted, with a gradient for all parameters."""
        own = replica.optimizers[_UNUSED]
        if not is_last:
            self._check(replica, own)
            self.kernels = count_by_loop(own.optimizers)
        if not replica.parameters.sparse:
            noise = numpy.random.default_rng(0).standard_normal(65521, numpy.float32)
            rows.out[:] = numpy.resize(noise, len(rows.out))
        counter = Counter(nn.Module()) if is_last else None
        with self._replicas.common.turn, torch_state.plain_modes(self._threads), torch_state.seeded(0, replica.device):
            before = torch_state.generator_states()
            with self._explained(replica, own):
                self._step(replica, own, rows, None, counter)
            self._draws |= torch_state.generator_states() != before
        if counter:
            self.calls = without_counters(counter.calls)
            self.unknown = counter.notes
            state = filter(is_dense, tensors_in([list(one.state.values()) for one in own.optimizers]))
            self.state_bytes = sum({one.data_ptr(): len(one) for one in map(memory_of, state)}.values())
            if self.state_bytes < 1 << 26 or not own.is_plain:  # the vocabulary learns, and errors come early
                if not (stored := self.saved(replica, own)).startswith(_WHOLE):
                    _archive(replica, own).load(stored)

    def move_to_cpu(self, cause: str) -> None:
        self._findings.has_cpu_optimizer = True
        self._findings.note(f"optimizer: it runs on the CPU, with a copy of the model's parameters, since {cause}")

    def _rates_for(self, rate: float) -> list[Any]:
        with self._recipe.example_of(self._replicas, rate) as optimizers:
            return [group.get("lr") for group in groups_of(optimizers)]

    def _make(self, replica: Replica, rows: Rows) -> Own:
        """Requires a loaded replica."""
        if self._findings.has_cpu_optimizer:
            model, parameters = _on_cpu(replica)
            own = Own(self._recipe.make(replica, model, self._rate), (model, parameters))
            parameters.unbind()
        else:
            own = Own(self._recipe.make(replica, replica.model, self._rate))
            if not same_bits(replica.parameters.values(), tensor_of(rows.parameters)):
                raise _engine.InputError(
                    "optimizer: the function changes parameters, which would be lost; change them in model= instead"
                )
        rows.state[:] = replica.state.current(rows.state)
        groups = groups_of(own.optimizers)
        if (
            self._schedule
            and len(groups) != len(self._unscheduled)
            or any(groups[i].get(key) != self._unscheduled[i][key] for i, key in self._schedule)
        ):
            raise _engine.InputError(
                "scheduler: all nodes follow one schedule, but their optimizers differ; give optimizer= a parameter "
                "lr, and set the schedule in optimizer.learning_rate"
            )
        return own

    def _renewed(self, replica: Replica, rows: Rows, update: Update, state: bytes) -> Own:
        """Returns the optimizers of a new owner, of a new round, or of a checkpoint."""
        own = replica.optimizers.pop(_UNUSED, None)
        state = b"" if update.number == 1 else state or replica.optimizers.get(update.owner, Own([])).state
        if state.startswith(_WHOLE):
            return Own(self._replicas.attributes.load(replica, state[1:]))
        if own is None or own.state:
            self.wait_for_buffers(update.node)
            with replica.loaded(rows), torch_state.seeded(update.seed + 1, replica.device):
                before = Containers(replica.inside.containers)
                own = self._make(replica, rows)
                for change in before.changes():
                    if state or change.name.endswith("_hooks"):
                        raise _engine.InputError(_NOT_RESTORED if state else _HOOKS_AGAIN)
            if not state and self._first_rates and groups_of(own.optimizers)[0].get("lr") != self._first_rates[0]:
                self._findings.note(_OTHER_RATE)
        if state:
            with replica.active(runs_code=False):
                _archive(replica, own).load(state)
        return own

    def _step(self, replica: Replica, own: Own, rows: Rows, update: Update | None, counter: Any = None) -> None:
        """Plain optimizers keep no views, so they can work in the engine's memory. A trial has no `update`."""
        node, idle = (update.node, update.idle) if update else (0, ())
        parameters, device = (own.skeleton[1], _CPU) if own.skeleton else (replica.parameters, replica.device)
        x, is_plain = tensor_of(rows.parameters), own.is_plain
        with replica.active(runs_code=not is_plain):
            if is_direct := is_plain and parameters.row is None and x.device == device and not replica.keeps_row:
                parameters.bind(x)
            else:
                parameters.allocated().copy_(x)
            if has_buffers := not is_plain and rows.state.size > 0:
                self.wait_for_buffers(node)
                replica.load_state(rows.state, is_own=True)
            sparse = {} if self._findings.has_dense_optimizer else replica.parameters.sparse
            parameters.give_gradient(tensor_of(rows.out).to(device, copy=not is_plain), idle, sparse)
            with counter or contextlib.nullcontext():
                for optimizer in own.optimizers:
                    optimizer.step()
            parameters.clear_gradients()
            for optimizer in () if is_plain else own.optimizers:
                optimizer.zero_grad()
            parameters.unbind() if is_direct else x.copy_(parameters.allocated() if is_plain else parameters.values())
            if has_buffers:
                store = self.store_buffers if isinstance(rows.parameters, torch.Tensor) else _store_buffers
                store(node, replica.state.read(rows.state), rows.state)
            if own.skeleton:
                parameters.release()

    @contextlib.contextmanager
    def _hyperparameters(self, own: Own, update: Update) -> Iterator[None]:
        """Sets the scheduled values. The engine's rate may scale all groups, by a phase's factor or its schedule."""
        groups, step, rate = groups_of(own.optimizers), update.step, update.rate
        for (index, key), values in self._schedule.items():
            groups[index][key] = values[min(step, len(values) - 1)]
        base = self._rates[min(step, len(self._rates) - 1)] if self._rates else self._rate
        scaled = [(group, group["lr"]) for group in groups if 0 < base != rate and group.get("lr") is not None]
        for group, value in scaled:
            group["lr"] = value * (rate / base)
        yield
        for group, value in scaled:  # an optimizer may adapt its own rate
            is_kept = rate == 0 or group["lr"] == value * (rate / base)
            group["lr"] = value if is_kept else group["lr"] / (rate / base)

    @contextlib.contextmanager
    def _explained(self, replica: Replica, own: Own) -> Iterator[None]:
        """Repeats a failed trial update with dense gradients, and then on the CPU."""
        try:
            yield
        except (RuntimeError, TypeError, AssertionError) as error:
            out_of_memory.check(error)
            reason = str(error).partition("\n")[0]
            if replica.parameters.sparse and not self._findings.has_dense_optimizer:
                self._findings.has_dense_optimizer = True
            elif replica.device.type != "cpu" and not own.skeleton:
                self.move_to_cpu(f"it fails on the device: {reason}")
            else:
                raise _engine.InputError(
                    f"optimizer: step() raises {type(error).__name__}: {reason}; it is called after one backward pass, "
                    "without a closure"
                ) from error
            raise RepeatTrial from None

    def _check(self, replica: Replica, own: Own) -> None:
        for optimizer in own.optimizers:
            name, closure = type(optimizer).__name__, inspect.signature(optimizer.step).parameters.get("closure")
            if closure is not None and closure.default is closure.empty:
                raise _engine.InputError(
                    f"optimizer: {name} needs a closure, but a step computes only one gradient; use an optimizer whose "
                    "step() works without one"
                )
            if callable(getattr(optimizer, "eval", None)):
                raise _engine.InputError(
                    f"optimizer: {name} has a method eval(), as schedule-free optimizers do, but consim evaluates and "
                    "stores the parameters that it trains and mixes; use an optimizer without an evaluation mode"
                )
        listed = {id(one) for group in groups_of(own.optimizers) for one in group["params"]}
        tensors = (own.skeleton[1] if own.skeleton else replica.parameters).tensors
        if missing := [name for name, one in zip(replica.trained, tensors) if id(one) not in listed]:
            raise _engine.InputError(
                f"optimizer: it lacks {len(missing)} trainable parameters, such as {missing[0]}, which would be sent "
                "but not trained; list them, in a group with lr=0 to pause them, or call requires_grad_(False) on them"
            )


_LATE_DRAW = (
    "optimizer: random numbers were drawn during a later update, though not in the first ones; if the optimizer draws "
    "them, the run isn't reproducible unless it draws one in its first step too"
)
_OTHER_RATE = (
    "optimizer: its learning rate differs between rounds or clients; the updates follow it, but algorithms and the "
    "column learning_rate don't; for a rate that changes over time, use scheduler="
)
_HOOKS_AGAIN = (
    "optimizer: the function adds hooks to the model, which would pile up, since each round or client gets a new "
    'optimizer; add them to the model itself, or set algorithm.optimizer_state = "node"'
)
_NOT_RESTORED = (
    "optimizer: the function changes the model, but its optimizer can't be saved together with that; define its "
    "classes outside the function, and change the model in model="
)


def _store_buffers(node: int, reading: Reading, row: numpy.ndarray) -> None:
    row[:] = reading.row()


def _archive(replica: Replica, own: Own) -> Archive:
    model, device = (own.skeleton[0], _CPU) if own.skeleton else (replica.model, replica.device)
    return Archive(own.optimizers, list(model.parameters()), device)


def _on_cpu(replica: Replica) -> tuple[nn.Module, Parameters]:
    copies = {name: nn.Parameter(one.detach().cpu(), one.requires_grad) for name, one in replica.trained.items()}
    for name, one in copies.items():
        vars(one).update(vars(replica.trained[name]))  # such as flags for weight decay
    model = _skeleton(replica.model, {id(replica.trained[name]): one for name, one in copies.items()})
    return model, Parameters([reach.Slot(reach.Container("", copies, ""), name) for name in copies], _CPU)


def _skeleton(module: nn.Module, copies: dict[int, Any]) -> nn.Module:
    """Copies the tree of modules, but nothing within them. `copies` has the replacements of the parameters by id."""
    if id(module) not in copies:
        own = copies[id(module)] = object.__new__(type(module))
        vars(own).update(vars(module))
        vars(own)["_parameters"] = {name: copies.get(id(one), one) for name, one in module._parameters.items()}
        vars(own)["_modules"] = {
            name: None if one is None else _skeleton(one, copies) for name, one in module._modules.items()
        }
    result: nn.Module = copies[id(module)]
    return result


def count_by_loop(optimizers: list[Any]) -> str:
    """Makes the count of a step independent of the host's kernels. Returns the kind that a GPU would use."""
    groups = groups_of(optimizers)
    is_batched = all("foreach" in group and group["foreach"] is not False for group in groups)
    kernels = "fused" if all(one.get("fused") for one in groups) else "foreach" if is_batched else "loop"
    for group in groups:
        group.update({key: False for key in ("foreach", "fused") if key in group})
    return kernels
