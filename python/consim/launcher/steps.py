"""Finds the training steps of a rank, and reports their loss and parameters.

A step consists of backward passes and an update. It ends when the next forward pass begins, so that it includes the
gossip or averaging after the update. Unless `Optimizer.step` is in use, a change of the parameters counts as an update.

Its parameters are measured after the next forward pass in training mode, or else when the next backward pass begins.
They then are those that training reads, whatever the program has swapped in for an evaluation. With
`consim.end_step`, the step ends and is measured at that call.
"""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import math
import zlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import torch
from torch import Tensor, nn
from torch.distributed.algorithms import Join
from torch.distributed.fsdp.sharded_grad_scaler import ShardedGradScaler
from torch.optim.optimizer import register_optimizer_step_post_hook, register_optimizer_step_pre_hook  # type: ignore[attr-defined]

from consim import _engine
from consim._output import metric_names
from consim.launcher import measured, torch_internals
from consim.launcher.rank import Rank
from consim.launcher.table import Measure, StepReport

RESERVED_NAMES = ("step", "simulated_time", "bytes_sent")


_SCALE = "consim.loss_scale"
_SCALED_LOSS = (
    "the loss is divided by a sum over the ranks, so train_loss, which is their mean, may be too small by their "
    "number; pass each rank's mean loss to consim.end_step"
)


@dataclasses.dataclass
class _Ended:
    """A step whose parameters aren't measured yet."""

    parameters: list[Tensor]
    evaluated: tuple[dict[int, int], Measure] | None = None  # their checksums and measure when an evaluation began


class Steps:
    def __init__(self, rank: Rank, record_every: int, declared: measured.Declared) -> None:
        self._rank, self._record_every, self._declared = rank, record_every, declared
        self.is_active = True  # False in a forked child
        self._done = 0
        self._uses_optimizer = self._has_inferred = self._sends_activations = self._is_loss_scaled = False
        self._backward_depth = self._optimizer_depth = 0
        self._forward_hook: Any = None
        self._sizes: tuple[int, ...] = ()
        self._origin: int | None = None
        self._ended: _Ended | None = None
        self._unreported: Measure | None = None
        self._swaps: bool | None = None  # whether evaluations use other parameters than training; None before the first
        self._sleeps: set[str] = set()  # the places at which earlier steps have slept after their update
        self._model: nn.Module | None = None  # the first module with parameters in the latest forward pass
        self._scales_loss = self._awaits_forward = False
        self._training_hook: Any = None  # measures the ended step after the running forward pass
        self._clear()
        torch_internals.wrap(torch.autograd, "backward", self._backward)
        torch_internals.wrap(torch.autograd, "grad", self._grad)
        for scaler in (torch.amp.GradScaler, ShardedGradScaler):  # type: ignore[attr-defined]
            torch_internals.wrap(scaler, "scale", self._scale)
        torch_internals.wrap(torch.amp.GradScaler, "step", self._scaled_update)  # type: ignore[attr-defined]
        torch_internals.wrap(Join, "__exit__", self._join)
        self._watch_forward()
        register_optimizer_step_pre_hook(self._before_update)
        register_optimizer_step_post_hook(self._after_update)

    def _clear(self) -> None:
        self._losses: list[float | None] = []  # one per backward pass
        self._leaves: dict[int, Tensor] = {}  # the tensors that these have differentiated, by id
        self._updated: list[list[Tensor]] = []  # the parameters of each optimizer that has made a step
        self._learning_rate = math.nan
        self._probes: dict[int, int] = {}
        self._sent: list[Any] = []  # the autograd nodes of the tensors that were sent
        self._counts: list[Tensor] = []  # single numbers that were summed over the ranks

    def _is_observing(self) -> bool:
        return self.is_active and self._rank.is_its_thread()

    @contextlib.contextmanager
    def _measuring(self) -> Iterator[None]:
        """Hides the block from the program, whose operators it doesn't count, and which its errors don't end."""
        try:
            with self._rank.meter.paused(), torch_internals.without_function_modes():
                with torch_internals.without_cpu_autocast():
                    yield
        except Exception as error:
            reason = f"{type(error).__name__}: {error}".splitlines()[0]
            self._rank.note(f"some values are missing, since measuring the model or the loss raised {reason}")

    def on_send(self, tensors: Sequence[Tensor], sums: Sequence[Tensor]) -> None:
        """Looks for evidence, in the first step, that the ranks compute one loss together."""
        if self._done == 0 and not self._updated and self._is_observing():
            large = [one for one in tensors if one.numel() > 1]
            self._sends_activations |= bool(large) and torch_internals.is_in_custom_function()
            self._sent = [*self._sent[-100:], *(one.grad_fn for one in large if one.grad_fn is not None)]
            self._counts = [*self._counts[-100:], *(one for one in sums if one.numel() == 1)]

    def _scale(self, original: Callable[..., Any], scaler: Any, *args: Any, **kwargs: Any) -> Any:
        """Marks the autograd nodes that scale a loss."""
        scaled = original(scaler, *args, **kwargs)
        for one in scaled if isinstance(scaled, (list, tuple)) else [scaled]:
            if isinstance(one, Tensor) and one.grad_fn is not None and scaler.is_enabled():
                with self._measuring():
                    self._scales_loss, one.grad_fn.metadata[_SCALE] = True, scaler.get_scale()
        return scaled

    def _grad(self, original: Callable[..., Any], outputs: Any, inputs: Any, *args: Any, **kwargs: Any) -> Any:
        inputs = list(inputs) if isinstance(inputs, Iterator) else inputs
        listed = (
            inputs.values() if isinstance(inputs, Mapping) else inputs if isinstance(inputs, Sequence) else [inputs]
        )
        is_evaluating = self._uses_optimizer and self._model is not None and not self._model.training
        # A part of the loss, such as a gradient penalty, or a part of an evaluation, such as an adversarial example:
        if kwargs.get("create_graph") or (is_evaluating and not any(isinstance(one, nn.Parameter) for one in listed)):
            return original(outputs, inputs, *args, **kwargs)
        return self._backward(original, outputs, inputs, *args, **kwargs)

    def _backward(self, original: Callable[..., Any], tensors: Any, *args: Any, **kwargs: Any) -> Any:
        if self._backward_depth or not self._is_observing() or torch_internals.is_preparing_pipeline():
            return original(tensors, *args, **kwargs)
        self._end_if_updated()
        self._measure_ended()
        roots = [one for one in (tensors if isinstance(tensors, (list, tuple)) else [tensors]) if torch.is_tensor(one)]
        nodes = _graph(roots)
        leaves = [node.variable for node in nodes if hasattr(node, "variable") and node.variable.requires_grad]
        self._leaves.update({id(leaf): leaf for leaf in leaves})
        self._losses.append(None)
        with self._measuring():
            if self._done == 0:
                self._inspect_first(roots, nodes)
            if len(roots) == 1 and roots[0].numel() == 1:
                scales = (node.metadata.get(_SCALE) for node in nodes if self._scales_loss)
                self._losses[-1] = float(roots[0].detach()) / next(filter(None, scales), 1.0)
        self._backward_depth += 1
        try:
            with self._rank.meter.backward(leaves):
                return original(tensors, *args, **kwargs)
        finally:
            self._backward_depth -= 1
            self._probes = self._probe()
            self._watch_forward()

    def _inspect_first(self, roots: list[Tensor], nodes: list[Any]) -> None:
        if self._origin is None:
            read = [one for one in self._leaves.values() if isinstance(one, nn.Parameter)]
            self._origin = zlib.crc32(repr(sorted(measured.checksums(read).values())).encode())
        self._sends_activations |= not set(self._sent).isdisjoint(nodes)
        if self._counts and len(roots) == 1:
            divisors = torch_internals.scalar_divisors(roots[0].grad_fn)
            self._is_loss_scaled |= any(float(one.detach()) in divisors for one in self._counts)

    def _probe(self) -> dict[int, int]:
        if not (self._uses_optimizer or self._declared.has_manual_steps):
            with self._measuring():
                return measured.checksums(self._leaves.values())
        return {}

    def _before_update(self, optimizer: Any, args: Any, kwargs: Any) -> Any:
        if self._is_observing():
            self._optimizer_depth += 1
            self._rank.meter.is_in_optimizer = True
            named = {key: self._as_closure(one) if key == "closure" else one for key, one in kwargs.items()}
            return (args[0], *map(self._as_closure, args[1:2]), *args[2:]), named

    def _as_closure(self, argument: Any) -> Any:
        """The operators of a closure aren't those of the optimizer."""

        def closure(*args: Any, **kwargs: Any) -> Any:
            self._rank.meter.is_in_optimizer = False
            try:
                return argument(*args, **kwargs)
            finally:
                self._rank.meter.is_in_optimizer = True

        return closure if callable(argument) and not isinstance(argument, nn.Module) else argument

    def _after_update(self, optimizer: Any, args: Any, kwargs: Any) -> None:
        if not self._is_observing():
            return
        self._optimizer_depth -= 1
        self._rank.meter.is_in_optimizer = self._optimizer_depth > 0
        if self._optimizer_depth == 0:
            self._add_update(optimizer)

    def _scaled_update(self, original: Callable[..., Any], scaler: Any, optimizer: Any, *args: Any, **kw: Any) -> Any:
        """An update that is skipped after an overflow still completes its step."""
        before = len(self._updated)
        result = original(scaler, optimizer, *args, **kw)
        if len(self._updated) == before and self._is_observing():
            self._add_update(optimizer)
        return result

    def _add_update(self, optimizer: Any) -> None:
        if not self._losses:
            return
        if not self._updated:
            with self._measuring():
                rate = optimizer.param_groups[0].get("lr")
                self._learning_rate = math.nan if rate is None else float(rate)
        self._updated.append([one for group in optimizer.param_groups for one in group["params"]])
        if self._done == 1 and self._has_inferred and not self._uses_optimizer:
            self._rank.note("a change of the parameters before the first Optimizer.step counts as an extra step")
        self._uses_optimizer |= self._done <= 1  # otherwise it is the outer optimizer of manual steps
        self._rank.meter.update()
        self._rank.tell("update")
        self._watch_forward()

    def _join(self, original: Callable[..., Any], join: Any, *error: Any) -> Any:
        """A rank that has run out of inputs shadows the others' steps, and finally takes their model."""
        if self._is_observing() and error[0] is None:
            self._end_if_updated()
            self._measure_ended(is_last=True)
        return original(join, *error)

    def _watch_forward(self) -> None:
        self._awaits_forward = True
        if self._forward_hook is None:
            self._forward_hook = nn.modules.module.register_module_forward_pre_hook(self._before_forward)

    def _before_forward(self, module: nn.Module, inputs: Any) -> None:
        is_training = module.training and torch.is_grad_enabled()
        if not (self._awaits_forward or is_training) or self._backward_depth or not self._is_observing():
            return
        if next(module.parameters(), None) is None:
            return
        if self._awaits_forward:
            self._end_if_updated()
            self._awaits_forward, self._model = False, module
            if self._ended and not is_training:
                self._ended.evaluated = self._checksums(self._ended), self._measure(self._ended.parameters)
        if self._ended and is_training:  # the module itself may restore or receive its parameters
            self._training_hook = nn.modules.module.register_module_forward_hook(
                lambda finished, *_: self._measure_ended() if finished is module else None
            )
        if is_training or not self._ended:
            self._forward_hook.remove()
            self._forward_hook = None

    def _is_updated(self) -> bool:
        return bool(self._updated) or any(self._probes.get(key, now) != now for key, now in self._probe().items())

    def _end_if_updated(self, idle_seconds: float = 0.0) -> None:
        if not self._declared.has_manual_steps and self._is_updated():
            self._has_inferred = True
            self._end(None, idle_seconds)

    def end_declared(self, loss: Any) -> None:
        if self._has_inferred:
            raise _engine.InputError(
                "consim.end_step: the end of an earlier step was inferred; call consim.declare(manual_steps=True) first"
            )
        self._declared.has_manual_steps = True
        with self._rank.meter.paused():
            number = None if loss is None else _as_number("consim.end_step: loss", loss)
        self._end(number)
        self._measure_ended()

    def _end(self, loss: float | None, idle_seconds: float = 0.0) -> None:
        self._done += 1
        if loss is None and (losses := [one for one in self._losses if one is not None]):
            loss = sum(losses)
            if len(losses) > 1:
                self._rank.note("train_loss is the sum of the losses of all backward passes in a step")
            if self._is_loss_scaled:
                self._rank.note(_SCALED_LOSS)
        self._ended = _Ended([])
        with self._measuring():
            self._ended.parameters = self._declared.parameters() or measured.inferred(
                self._leaves, self._updated, self._model
            )
        self._sleeps.update(place for place, _ in self._rank.sleeps)
        evidence = self._declared.replicas, self._origin, self._sends_activations
        self._rank.meter.update()
        self._rank.tell("step", StepReport(self._done, loss, self._learning_rate, *evidence, idle_seconds))
        self._rank.meter.begin_step(max(1, len(self._losses)))
        self._clear()

    def _checksums(self, ended: _Ended) -> dict[int, int]:
        with self._measuring():
            return measured.checksums(ended.parameters)
        return {}

    def _measure(self, parameters: list[Tensor]) -> Measure:
        if not parameters:
            return Measure((), None, obstacle="a step has no known parameters")
        with self._measuring():
            return measured.measure(parameters, bool(self._declared.replicas))
        return Measure((), None)

    def _measure_ended(self, is_last: bool = False) -> None:
        if (ended := self._ended) is None or not self._is_observing():
            return
        if self._training_hook is not None:
            self._training_hook.remove()
            self._training_hook = None
        self._ended, measure = None, self._measure(ended.parameters)
        if ended.evaluated:
            has_changed = self._checksums(ended) != ended.evaluated[0]
            if not is_last:
                self._swaps = bool(self._swaps) or has_changed
            elif self._swaps is False:  # the program has gone on to other things, such as loading its best model
                measure = ended.evaluated[1]
            elif has_changed != bool(self._swaps):
                cause = (
                    "the parameters after the last step may be those of an evaluation; call consim.end_step before it"
                )
                measure = measure._replace(model=None, obstacle=cause)
        if self._sizes and measure.sizes and measure.sizes != self._sizes:
            self._rank.note("the steps update different parameters; each row describes those of its own step")
        self._sizes = measure.sizes
        self._unreported = measure if self._done % self._record_every else None
        self._rank.tell("measure", None if self._unreported else measure)

    def log(self, values: Mapping[str, Any]) -> None:
        with self._rank.meter.paused():
            numbers = {name: _number(name, value) for name, value in values.items()}
        step = self._done + bool(self._losses)
        if numbers:
            self._rank.tell("log", None if step == 0 and self._rank.has_communicated else step, numbers)

    def finish(self) -> None:
        trailing = itertools.takewhile(lambda sleep: sleep[0] not in self._sleeps, reversed(self._rank.sleeps))
        self._end_if_updated(0.0 if self._rank.meter.due() else sum(seconds for _, seconds in trailing))
        self._measure_ended(is_last=True)
        if self._unreported:
            self._rank.tell("last_step", self._unreported)
        if self._losses and self._declared.has_manual_steps:
            self._rank.note("no consim.end_step followed the last backward passes, so they belong to no step")
        elif self._losses:
            self._rank.note("the last backward passes led to no update of the parameters, so they belong to no step")
        self.is_active = False


def _graph(roots: list[Tensor]) -> list[Any]:
    nodes = [root.grad_fn for root in roots if root.grad_fn is not None]
    seen = {None, *nodes}
    for node in nodes:
        for following, _ in node.next_functions:
            if following not in seen:
                seen.add(following)
                nodes.append(following)
    return nodes


def _as_number(what: str, value: Any) -> float:
    try:
        return float(value.detach() if isinstance(value, Tensor) else value)
    except (TypeError, ValueError, RuntimeError):
        raise _engine.InputError(f"{what} is a {type(value).__name__}; expected one number") from None


def _number(name: str, value: Any) -> float:
    metric_names.check_text(name, "consim.log")
    column = metric_names.underscored(name)
    if column in RESERVED_NAMES:
        raise _engine.InputError(f"consim.log: the name {name} is reserved; the step, time and traffic are automatic")
    number = _as_number(f"consim.log: {name}", value)
    if "accuracy" in name and column in _engine.columns["evaluations"] and number > 1:
        raise _engine.InputError(f"consim.log: {name} is {number}; expected a fraction, not a percentage")
    return number
