"""Finds the training steps of a rank, and reports their loss and parameters.

A step consists of backward passes and an update. It ends when the next forward pass begins, so that it includes the
gossip or averaging after the update. Unless `Optimizer.step` is in use, a change of the parameters counts as an update.
"""

from __future__ import annotations

import math
import zlib
from collections.abc import Callable, Mapping
from typing import Any

import torch
from torch import Tensor, nn
from torch.optim.optimizer import register_optimizer_step_post_hook, register_optimizer_step_pre_hook  # type: ignore[attr-defined]

from consim import _engine
from consim._output import metric_names
from consim.launcher import sketch, torch_internals
from consim.launcher.rank import Rank
from consim.launcher.table import StepReport
from consim.launcher.wire import Block

RESERVED_NAMES = ("step", "simulated_time", "bytes_sent")


class Steps:
    def __init__(self, rank: Rank, record_every: int) -> None:
        self._rank, self._record_every = rank, record_every
        self.is_active = True  # False in a forked child
        self._done = 0
        self._uses_optimizer = False
        self._backward_depth = self._optimizer_depth = 0
        self._forward_hook: Any = None
        self._sizes: tuple[int, ...] = ()
        self._unreported: StepReport | None = None
        self._model: nn.Module | None = None  # the first module with parameters in the latest forward pass
        self._loss_scale = 1.0
        self._clear()
        torch_internals.wrap(torch.autograd, "backward", self._backward)
        torch_internals.wrap(torch.autograd, "grad", self._grad)
        torch_internals.wrap(torch.amp.GradScaler, "scale", self._scale)  # type: ignore[attr-defined]
        self._watch_forward()
        register_optimizer_step_pre_hook(self._before_update)
        register_optimizer_step_post_hook(self._after_update)

    def _clear(self) -> None:
        self._losses: list[float | None] = []  # one per backward pass
        self._leaves: dict[int, Tensor] = {}  # the tensors that these have differentiated, by id
        self._optimizers: list[Any] = []
        self._learning_rate = math.nan
        self._probes: dict[int, int] = {}

    def _is_observing(self) -> bool:
        return self.is_active and self._rank.is_its_thread()

    def _scale(self, original: Callable[..., Any], scaler: Any, *args: Any, **kwargs: Any) -> Any:
        self._loss_scale = scaler.get_scale()
        return original(scaler, *args, **kwargs)

    def _grad(self, original: Callable[..., Any], outputs: Any, *args: Any, **kwargs: Any) -> Any:
        if kwargs.get("create_graph"):  # a part of the loss, such as a gradient penalty
            return original(outputs, *args, **kwargs)
        return self._backward(original, outputs, *args, **kwargs)

    def _backward(self, original: Callable[..., Any], tensors: Any, *args: Any, **kwargs: Any) -> Any:
        if self._backward_depth or not self._is_observing() or torch_internals.is_preparing_pipeline():
            return original(tensors, *args, **kwargs)
        self._end_if_updated()
        roots = [one for one in (tensors if isinstance(tensors, (list, tuple)) else [tensors]) if torch.is_tensor(one)]
        leaves = _leaves(roots)
        self._leaves.update({id(leaf): leaf for leaf in leaves})
        with self._rank.meter.paused():
            is_loss = len(roots) == 1 and roots[0].numel() == 1
            self._losses.append(float(roots[0].detach()) / self._loss_scale if is_loss else None)
        self._loss_scale = 1.0
        self._backward_depth += 1
        try:
            with self._rank.meter.backward(leaves):
                return original(tensors, *args, **kwargs)
        finally:
            self._backward_depth -= 1
            self._probes = self._probe()
            self._watch_forward()

    def _probe(self) -> dict[int, int]:
        """Returns a checksum of each parameter, since updates through `.data` leave no other trace."""
        if self._uses_optimizer:
            return {}
        with self._rank.meter.paused():
            return {
                key: zlib.crc32(Block.of(leaf).data)
                for key, leaf in self._leaves.items()
                if type(leaf) in (Tensor, nn.Parameter) and not leaf.is_sparse and leaf.untyped_storage().nbytes()  # type: ignore[attr-defined]
            }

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
        if self._optimizer_depth == 0 and self._losses:
            if not self._optimizers:
                rate = optimizer.param_groups[0].get("lr")
                self._learning_rate = math.nan if rate is None else float(rate)
            self._optimizers.append(optimizer)
            if self._done == 1 and not self._uses_optimizer:
                self._rank.note("a change of the parameters before the first Optimizer.step counts as an extra step")
            self._uses_optimizer |= self._done <= 1  # otherwise it is the outer optimizer of manual steps
            self._rank.meter.update()
            self._rank.tell("update")
            self._watch_forward()

    def _watch_forward(self) -> None:
        if self._forward_hook is None:
            self._forward_hook = nn.modules.module.register_module_forward_pre_hook(self._before_forward)

    def _before_forward(self, module: nn.Module, inputs: Any) -> None:
        if self._is_observing() and not self._backward_depth:
            if next(module.parameters(), None) is not None:
                self._forward_hook.remove()
                self._end_if_updated()
                self._forward_hook, self._model = None, module

    def _is_updated(self) -> bool:
        return bool(self._optimizers) or any(self._probes.get(key, now) != now for key, now in self._probe().items())

    def _end_if_updated(self) -> None:
        if not self._is_updated():
            return
        self._done += 1
        report = self._report()
        self._unreported = report if self._done % self._record_every else None
        self._rank.meter.update()
        self._rank.tell("step", None if self._unreported else report)
        self._rank.meter.begin_step(len(self._losses))
        self._clear()

    def _parameters(self) -> list[Tensor]:
        """Returns the parameters of the optimizers that use this step's gradients, which outer optimizers don't."""
        lists = [[one for group in each.param_groups for one in group["params"]] for each in self._optimizers]
        used = [ones for ones in lists if any(id(one) in self._leaves for one in ones)] or lists[:1]
        if not used:
            leaves = list(self._leaves.values())
            leaves = [one for one in leaves if isinstance(one, nn.Parameter)] or leaves
            of_model: list[Tensor] = [] if self._model is None else list(self._model.parameters())
            return of_model if set(map(id, leaves)) <= set(map(id, of_model)) else leaves
        return list({id(one): one for ones in used for one in ones}.values())

    def _report(self) -> StepReport:
        parameters, losses = self._parameters(), [one for one in self._losses if one is not None]
        sizes = tuple(one.numel() for one in parameters)
        if self._sizes and sizes != self._sizes:
            self._rank.note("the steps update different parameters; each row describes those of its own step")
        if len(losses) > 1:
            self._rank.note("train_loss is the sum of the losses of all backward passes in a step")
        self._sizes = sizes
        report = StepReport(self._done, sum(losses) if losses else None, self._learning_rate, sizes, None)
        if any(map(torch_internals.is_sharded, parameters)):
            return report
        with self._rank.meter.paused(), torch_internals.without_function_modes(), torch.autocast("cpu", enabled=False):
            return report._replace(model=Block.of(sketch.summary(parameters)))

    def log(self, values: Mapping[str, Any]) -> None:
        with self._rank.meter.paused():
            numbers = {name: _number(name, value) for name, value in values.items()}
        step = self._done + bool(self._losses)
        if numbers:
            self._rank.tell("log", None if step == 0 and self._rank.has_communicated else step, numbers)

    def finish(self) -> None:
        self._end_if_updated()
        if self._unreported:
            self._rank.tell("last_step", self._unreported)
        if self._losses:
            self._rank.note("the last backward passes led to no update of the parameters, so they belong to no step")
        self.is_active = False


def _leaves(roots: list[Tensor]) -> list[Tensor]:
    nodes = [root.grad_fn for root in roots if root.grad_fn is not None]
    seen = {None, *nodes}
    for node in nodes:
        for following, _ in node.next_functions:
            if following not in seen:
                seen.add(following)
                nodes.append(following)
    return [node.variable for node in nodes if hasattr(node, "variable") and node.variable.requires_grad]


def _number(name: str, value: Any) -> float:
    metric_names.check_text(name, "consim.log")
    column = metric_names.underscored(name)
    if column in RESERVED_NAMES:
        raise _engine.InputError(f"consim.log: the name {name} is reserved; the step, time and traffic are automatic")
    try:
        number = float(value.detach() if isinstance(value, Tensor) else value)
    except (TypeError, ValueError, RuntimeError):
        raise _engine.InputError(f"consim.log: {name} is a {type(value).__name__}; expected one number") from None
    if "accuracy" in name and column in _engine.columns["evaluations"] and number > 1:
        raise _engine.InputError(f"consim.log: {name} is {number}; expected a fraction, not a percentage")
    return number
