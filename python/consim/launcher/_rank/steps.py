"""Finds the training steps of a rank, and reports their loss and parameters.

A step consists of backward passes and an update. It ends when the next forward pass begins, so that it includes the
gossip or averaging after the update. Unless `Optimizer.step` is in use, a change of the parameters counts as an update.
With `consim.end_step`, the step ends and is measured at that call.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import torch
from torch import Tensor, nn
from torch.distributed.algorithms import Join
from torch.optim.optimizer import register_optimizer_step_post_hook, register_optimizer_step_pre_hook

from consim import _engine
from consim._output import metric_names
from consim.launcher._coordinator.table import ADVICE, StepReport
from consim.launcher._internals import training
from consim.launcher._internals.patching import optional, wrap
from consim.launcher._rank import measured
from consim.launcher._rank.compute import GivenTime
from consim.launcher._rank.lineage import Lineage
from consim.launcher._rank.losses import Losses
from consim.launcher._rank.measurer import Measurer, harmless, unobserved
from consim.launcher._rank.proxy import Proxy
from consim.launcher._rank.rank import Rank
from consim.launcher._rank.turns import Thread
from consim.launcher.callers import place

RESERVED_NAMES = ("step", "simulated_time", "bytes_sent")
_ON_META = "backward passes on the meta device take no time and belong to no step; call to_empty first"
_NO_STEPS = (
    "gradients from torch.func or with create_graph=True don't begin a step, so there are none; call "
    "consim.declare(model, manual_steps=True), and consim.end_step(loss) after each step"
)
_ONE_STEP_TIME = (
    "each step that consim.end_step ends takes cluster.step_time once, even if it has several updates or none; to time "
    "rounds of local steps, remove cluster.step_time, so that their operators are counted"
)


class Steps:
    def __init__(self, rank: Rank, record_every: int, declared: measured.Declared, proxy: Proxy) -> None:
        self._rank, self._declared, self._proxy = rank, declared, proxy
        self._losses, self._witness, self._lineage = Losses(rank), measured.Witness(), Lineage()
        self._measurer = Measurer(rank, record_every, declared)
        self.is_active = True  # False in a forked child
        self.notes: dict[str, None] = {}  # of threads that can't send them
        self._done = 0
        self._trainer: Thread | None = None
        self._uses_optimizer = self._has_inferred = self._awaits_forward = self._has_run_on_meta = False
        self._has_other_gradients = False  # which aren't a step's backward passes
        self._backward_depth = self._optimizer_depth = 0
        self._forward_hook: Any = None
        self._sleeps: set[str] = set()  # the places at which earlier steps have slept after their update
        self._model: nn.Module | None = None  # the first module with parameters in the latest forward pass
        self._training_hook: Any = None  # measures the ended step after the running forward pass
        self._clear()
        wrap(torch.autograd, "backward", self._backward)
        wrap(torch.autograd, "grad", self._grad)
        with optional("torch.amp.GradScaler"):
            wrap(torch.amp.GradScaler, "step", self._scaled_update)
        wrap(Join, "__exit__", self._join)
        self._watch_forward()
        register_optimizer_step_pre_hook(self._before_update)
        register_optimizer_step_post_hook(self._after_update)

    def _clear(self) -> None:
        self._losses.clear()
        self._leaves: dict[int, Tensor] = {}  # the tensors that the backward passes have differentiated, by id
        self._updated: list[list[Tensor]] = []  # the parameters of each optimizer that has made a step
        self._learning_rate = math.nan
        self._probes: dict[int, int] = {}

    def _is_observing(self) -> bool:
        """Steps belong to the thread of the latest backward pass, until that thread ends or another takes over."""
        thread, trainer = self._rank.turns.current(), self._trainer
        is_trainer = thread is trainer or trainer is None or trainer.has_ended
        return self.is_active and thread is not None and is_trainer

    def on_send(self, tensors: Sequence[Tensor], sums: Sequence[Tensor]) -> None:
        if self._done == 0 and not self._updated and self._is_observing():
            with harmless(self._rank):
                self._witness.on_send(tensors)
                self._losses.on_sum(sums)

    def _grad(self, original: Callable[..., Any], outputs: Any, inputs: Any, *args: Any, **kwargs: Any) -> Any:
        inputs = list(inputs) if isinstance(inputs, Iterator) else inputs
        listed = (
            inputs.values() if isinstance(inputs, Mapping) else inputs if isinstance(inputs, Sequence) else [inputs]
        )
        is_evaluating = self._uses_optimizer and self._model is not None and not self._model.training
        # A part of the loss, such as a gradient penalty, or a part of an evaluation, such as an adversarial example:
        if kwargs.get("create_graph") or (is_evaluating and not any(isinstance(one, nn.Parameter) for one in listed)):
            self._has_other_gradients = True
            return original(outputs, inputs, *args, **kwargs)
        return self._backward(original, outputs, inputs, *args, **kwargs)

    def _backward(self, original: Callable[..., Any], tensors: Any, *args: Any, **kwargs: Any) -> Any:
        roots = tensors if isinstance(tensors, (list, tuple)) else [tensors]
        if any(isinstance(one, Tensor) and one.is_meta for one in roots):  # such as a pass that counts FLOPs
            self._has_run_on_meta = True
            return original(tensors, *args, **kwargs)
        if not self._is_observing():
            self._take_over()
        if self._backward_depth or not self._is_observing() or training.is_preparing_pipeline():
            return original(tensors, *args, **kwargs)
        self._rank.turns.bind()
        self._trainer = self._rank.turns.current()
        self._rank.turns.offer()
        self._end_if_updated()
        leaves = self._before_backward(roots)
        self._backward_depth += 1
        try:
            with self._rank.meter.backward(leaves):
                return original(tensors, *args, **kwargs)
        finally:
            self._backward_depth -= 1
            self._probes = self._probe()
            if not self._declared.has_manual_steps:  # whose updates may be unseen
                self._losses.after_backward(self._leaves.values(), self._model)
            self._watch_forward()

    def _take_over(self) -> None:
        """Gives the steps to the calling thread, unless another one is between a backward pass and its update."""
        thread, is_busy = self._rank.turns.current(), self._backward_depth or self._optimizer_depth
        if thread and not is_busy and (not self._losses.passes or self._is_updated()):
            self._trainer = thread
        elif self.is_active and not training.is_in_backward():
            cause = "runs during another thread's step" if thread else "doesn't take turns"
            self.notes[f"the backward passes of a thread ({place()}) belong to no step, since it {cause}"] = None

    def _before_backward(self, outputs: Sequence[Any]) -> list[Tensor]:
        """Returns the tensors that the pass will differentiate."""
        roots, nodes, leaves = list(filter(torch.is_tensor, outputs)), [], []
        with harmless(self._rank):
            nodes = _graph(roots)
            leaves = [node.variable for node in nodes if hasattr(node, "variable") and node.variable.requires_grad]
            self._leaves.update({id(leaf): leaf for leaf in leaves})
            self._proxy.on_backward(leaves)
            if not (self._losses.passes or self._declared.model is not None or self._rank.is_timing_only):
                self._measurer.replace(self._lineage.successors(self._leaves.values()))
        self._measure_ended()
        self._rank.depth += not (self._losses.passes or self._declared.has_manual_steps)
        if self._done == 0:
            if not self._losses.passes:
                self._rank.tell("backward")
            with unobserved(self._rank):
                self._witness.on_backward(self._leaves.values(), nodes)
        self._losses.on_backward(roots, nodes, leaves)
        return leaves

    def _probe(self) -> dict[int, int]:
        if not (self._uses_optimizer or self._declared.has_manual_steps):
            with unobserved(self._rank):
                return measured.checksums(self._leaves.values())
        return {}

    def _before_update(self, optimizer: Any, args: Any, kwargs: Any) -> Any:
        if self._is_observing():
            self._optimizer_depth += 1
            self._rank.turns.offer()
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
        if not self._losses.passes:
            return
        if not self._updated:
            with unobserved(self._rank):
                rate = optimizer.param_groups[0].get("lr")
                self._learning_rate = math.nan if rate is None else float(rate)
        self._updated.append([])
        self._losses.scales.on_update()
        with harmless(self._rank):
            self._updated[-1] += [one for group in optimizer.param_groups for one in group["params"]]
        if self._done == 1 and self._has_inferred and not self._uses_optimizer:
            self._rank.note(
                "a change of the parameters before the first Optimizer.step counts as an extra step" + ADVICE
            )
        self._uses_optimizer |= self._done <= 1  # otherwise it is the outer optimizer of manual steps
        self._rank.meter.update()
        self._rank.tell("record", "update")
        self._watch_forward()

    def _join(self, original: Callable[..., Any], join: Any, *error: Any) -> Any:
        """A rank that has run out of inputs shadows the others' steps, and finally takes their model."""
        if self._is_observing() and error[0] is None:
            self._end_if_updated()
            self._measure_ended(is_last=True)
            self._measurer.compares_replicas = False  # from here on, equal step numbers needn't be the same step
        return original(join, *error)

    def _watch_forward(self) -> None:
        self._awaits_forward = True
        if self._forward_hook is None:
            self._forward_hook = nn.modules.module.register_module_forward_pre_hook(self._before_forward)

    def _before_forward(self, module: nn.Module, inputs: Any) -> None:
        is_training = module.training and torch.is_grad_enabled()
        if not (self._awaits_forward or is_training) or self._backward_depth or not self._is_observing():
            return
        if not self._has_parameters(module):
            return
        if self._awaits_forward:
            self._end_if_updated()
            self._awaits_forward, self._model = False, module
            if not is_training:
                self._measurer.before_evaluation()
        if self._measurer.is_due() and is_training:  # the module itself may restore or receive its parameters
            self._prolong_if_changed()
            self._training_hook = nn.modules.module.register_module_forward_hook(
                lambda finished, *_: self._after_forward(module) if finished is module else None
            )
        if is_training or not self._measurer.is_due():
            self._forward_hook.remove()
            self._forward_hook = None

    def _after_forward(self, module: nn.Module) -> None:
        """Only the backward pass shows whether a module that hasn't been trained replaces the model."""
        with harmless(self._rank):
            if self._lineage.is_new(module.parameters()):
                return
        self._measure_ended()

    def _has_parameters(self, module: nn.Module) -> bool:
        with harmless(self._rank):
            return any(True for _ in module.parameters())
        return False

    def _is_updated(self) -> bool:
        return bool(self._updated) or any(self._probes.get(key, now) != now for key, now in self._probe().items())

    def _end_if_updated(self, idle_seconds: float = 0.0) -> None:
        if not self._declared.has_manual_steps and self._is_updated():
            self._has_inferred = True
            self._end(None, idle_seconds)

    def _prolong_if_changed(self, idle_seconds: float = 0.0) -> None:
        """A step whose parameters have changed after an evaluation ends now, so that it includes their gossip."""
        if self._measurer.has_changed():
            self._rank.tell("record", "prolong_step", idle_seconds)

    def end_declared(self, loss: Any) -> None:
        if self._has_inferred:
            raise _engine.InputError(
                "consim.end_step: the end of an earlier step was inferred; call consim.declare(manual_steps=True) first"
            )
        self._rank.depth += self._declared.has_manual_steps  # otherwise its first backward pass has counted it
        self._declared.has_manual_steps = True
        if isinstance(self._rank.meter, GivenTime) and 1 not in (len(self._updated), self._losses.passes):
            self._rank.note(_ONE_STEP_TIME)
        with self._rank.meter.paused():
            number = None if loss is None else _as_number("consim.end_step: loss", loss)
        self._end(None if self._rank.is_timing_only else number)
        self._measure_ended()

    def _end(self, loss: float | None, idle_seconds: float = 0.0) -> None:
        self._done += 1
        loss, erased = self._losses.totals() if loss is None else (loss, None)
        parameters: list[Tensor] = []
        with unobserved(self._rank):
            parameters = self._declared.parameters() or measured.inferred(self._leaves, self._updated, self._model)
            parameters = measured.without_placeholders(parameters, self._leaves)
            self._lineage.end_step(self._leaves.values())
            if self._done == 1:
                self._witness.on_wrapped(parameters, self._measurer.wrappers.replicas(parameters))
        self._measurer.end_step(self._done, parameters)
        self._sleeps.update(place for place, _ in self._rank.sleeps)
        evidence = self._witness.end_step(self._declared.replicas, loss is not None)
        self._rank.meter.update()
        self._rank.tell("step", StepReport(self._done, loss, self._learning_rate, evidence, idle_seconds, erased))
        self._rank.meter.begin_step(max(1, self._losses.passes))
        self._clear()
        self._rank.turns.offer(reads_clock=True)

    def _measure_ended(self, is_last: bool = False) -> None:
        if self._is_observing():
            if self._training_hook is not None:
                self._training_hook.remove()
                self._training_hook = None
            self._measurer.report(is_last)

    def log(self, values: Mapping[str, Any]) -> None:
        with self._rank.meter.paused():
            numbers = {name: _number(name, value) for name, value in values.items()}
        step = self._done + bool(self._losses.passes)
        if numbers:
            self._rank.tell("record", "log", None if step == 0 and self._rank.has_communicated else step, numbers)

    def finish(self) -> None:
        self._trainer = None
        trailing = itertools.takewhile(lambda sleep: sleep[0] not in self._sleeps, reversed(self._rank.sleeps))
        idle_seconds = 0.0 if self._rank.meter.due() else sum(seconds for _, seconds in trailing)
        self._end_if_updated(idle_seconds)
        self._prolong_if_changed(idle_seconds)
        self._measure_ended(is_last=True)
        self._measurer.finish()
        if self._losses.passes and self._declared.has_manual_steps:
            self._rank.note("no consim.end_step followed the last backward passes, so they belong to no step")
        elif self._losses.passes:
            self._rank.note("the last backward passes led to no update of the parameters, so they belong to no step")
        elif self._has_run_on_meta and not self._done:
            self._rank.note(_ON_META)
        elif self._has_other_gradients and not self._done:
            self._rank.note(_NO_STEPS)
        self.is_active = False


def _graph(roots: list[Tensor]) -> list[Any]:
    nodes: list[Any] = [root.grad_fn for root in roots if root.grad_fn is not None]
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
        raise _engine.InputError(
            f"consim.log: the name {name} is reserved, since the step, time and traffic are logged automatically; "
            "choose another name"
        )
    number = _as_number(f"consim.log: {name}", value)
    if "accuracy" in name and column in _engine.columns["evaluations"] and number > 1:
        raise _engine.InputError(f"consim.log: {name} is {number}; expected a fraction, not a percentage")
    return number
