"""Checks the two ways in which a step can leave its node: through shared variables, and through its gradient."""

from __future__ import annotations

import contextlib
import numbers
import os
from collections.abc import Iterator
from typing import Any

from torch import Tensor, nn

from consim import _engine
from consim._output.state_dicts import LOSS
from consim._state import reach
from consim._state.findings import Findings, RepeatTrial
from consim._state.parameters import replacement_error
from consim._state.replica import Replica
from consim._state.snapshot import Change, Containers, position
from consim._torch import compat
from consim._torch.nested import tensors_in


class Guards:
    """Watches the caller's model, `given`, and what the code of the model and of the optimizer refers to."""

    def __init__(self, given: reach.Reach, outside: reach.Reach, of_optimizer: reach.Reach, findings: Findings) -> None:
        self._given, self._outside, self._findings = given, outside, findings
        self._watched = [*outside.containers, *of_optimizer.containers]
        self._tensors = [*outside.tensors, *of_optimizer.tensors]
        self._shared, self.of_optimizer = Containers(outside.containers), Containers(of_optimizer.containers)
        self._versions = [(slot, one, compat.version_of(one)) for slot, one in self._tensors]
        self._iterators = [(slot, one, position(one)) for slot, one in outside.iterators]
        self._set_by_callbacks: set[str] = set()
        self._names = outside.names | of_optimizer.names
        self.is_trial, self._process = True, os.getpid()

    def shared_changes(self) -> tuple[list[str], list[str]]:
        """The names of changed variables outside the model: numbers and tensors first, then containers that grew."""
        changes = [one for one in self._shared.changes() if one.name not in self._set_by_callbacks]
        values = [one.name for one in changes if _is_count(one)]
        values += [slot.name for slot, tensor, version in self._versions if compat.version_of(tensor) != version]
        values += [slot.name for slot, iterator, before in self._iterators if position(iterator) != before]
        values = [name for name in values if name not in self._set_by_callbacks]
        if changes and not values and not self._findings.needs_original:
            self._borrow_in_trial()
            self._findings.draws = True  # threads take turns, so that they can't pass values to each other
        return values, [one.name for one in changes if one.slot.key is reach.WHOLE]

    def after_step(self) -> None:
        changes = list(self._shared.changes())
        names = self.shared_changes()[0] + [one.name for one in changes if _keeps_tensor(one)]
        for name in names[:3]:
            if name not in self._set_by_callbacks:
                self._findings.note(_SHARED.format("a step", name))
        for name in (names + [one.name for one in changes])[:1] if os.getpid() != self._process else ():
            if name not in self._set_by_callbacks:
                self._findings.note(f"a step changes {name} only in a worker process; pass threads=1")

    def after_update(self) -> None:
        for one in self.of_optimizer.changes():
            if os.getpid() != self._process:
                self._findings.note(f"optimizer: it changes {one.name} only in a worker process; pass threads=1")
            elif (_is_count(one) or _keeps_tensor(one)) and one.name not in self._set_by_callbacks:
                self._findings.note(_SHARED.format("the optimizer", one.name))

    @contextlib.contextmanager
    def callback(self, is_parallel: bool) -> Iterator[None]:
        """Parallel workers run ahead of a callback, and forked ones never see what it changes."""
        before, by_steps = Containers(self._watched), {one.name for one in self._shared.changes()}
        versions = [(slot, one, compat.version_of(one)) for slot, one in self._tensors]
        yield
        names = [one.name for one in before.changes() if one.slot.key is not reach.WHOLE]
        names += [slot.name for slot, one, version in versions if compat.version_of(one) != version]
        for name in (one for one in names if one not in by_steps):
            text = (
                f"callbacks: a callback changes {name}, which parallel workers don't see in time; if training depends "
                "on it, compute it from context.step, or pass threads=1"
            )
            if is_parallel and name.rpartition(".")[2] in self._names:
                raise _engine.InputError(text)
            if is_parallel:
                self._findings.note(text)
            self._set_by_callbacks.add(name)

    def check_leaves(self, replica: Replica, loss: Tensor) -> None:
        """Raises InputError if the gradient reaches a parameter that the user expects to be trained, but isn't."""
        leaves = _foreign_leaves(replica, loss)
        if not leaves:
            return
        for slot, tensor in replica.inside.tensors:
            if leaves.pop(id(tensor), None) is not None:
                self._check_inside(replica, slot)
        for slot, tensor in self._given.tensors:
            if id(tensor) in leaves:
                self._borrow_in_trial()
                raise _engine.InputError(
                    f"loss: a late step uses {slot.name} of the model that you passed, instead of the node's; use the "
                    "model that step= gets"
                )
        names = {id(tensor): slot.name for slot, tensor in self._outside.tensors}
        for name, module in self._outside.modules.items():
            names.update({id(one): own for own, one in module.named_parameters(prefix=name)})
            if not module.training and [leaves.pop(id(one)) for one in module.parameters() if id(one) in leaves]:
                self._findings.note(_FROZEN.format(name))
        # The others are inputs, as for a gradient penalty.
        leaves = {key: one for key, one in leaves.items() if key in names or isinstance(one, nn.Parameter)}
        for slot, tensor in reach.inside(replica.model, replica.loss).tensors if leaves else ():
            if id(tensor) not in names and leaves.pop(id(tensor), None) is not None:
                if slot.name in replica.trained:
                    raise replacement_error(slot.name)
                raise _engine.InputError(_CREATED.format(slot.container.name or slot.name))
        for key, leaf in leaves.items():
            raise _engine.InputError(_FOREIGN.format(names.get(key, f"a parameter of shape {list(leaf.shape)}")))

    def _borrow_in_trial(self) -> None:
        if self.is_trial and not self._findings.needs_original:
            self._findings.needs_original = True
            raise RepeatTrial

    def _check_inside(self, replica: Replica, slot: reach.Slot) -> None:
        is_parameter = slot.container.is_registry and isinstance(slot.get(), nn.Parameter)
        is_of_loss = slot.name.startswith(LOSS)
        if is_parameter and is_of_loss and not replica.inside.modules[slot.container.module].training:
            self._findings.note(_FROZEN.format(".".join(slot.container.module.split(".")[:2])))
        elif is_parameter and (is_of_loss or slot.name in dict(replica.model.named_parameters())):
            raise _engine.InputError(
                f"model: a step unfreezes {slot.name}; let it require a gradient from the start, and "
                "detach() it in the steps in which it is frozen"
            )
        else:
            raise _engine.InputError(
                f"model: {slot.name} gets a gradient but isn't trained, since model.parameters() doesn't list it; "
                "register it, with nn.Parameter, nn.ModuleList or nn.ParameterList, or call requires_grad_(False) on it"
            )


def _is_count(change: Change) -> bool:
    return isinstance(change.initial, numbers.Number) and isinstance(change.value, numbers.Number)


def _keeps_tensor(change: Change) -> bool:
    """A tensor with a graph serves only its own step, and a list that grows is a log."""
    value = change.value
    if change.slot.key is reach.WHOLE and not isinstance(value, dict):
        return False
    parts = list(value.values()) if isinstance(value, dict) else [value]
    return any(isinstance(one, nn.Module) for one in parts) or any(one.grad_fn is None for one in tensors_in(parts))


def _foreign_leaves(replica: Replica, loss: Tensor) -> dict[int, Tensor]:
    """The tensors that the gradient reaches although they aren't trained, by `id`."""
    pending: list[Any] = [] if loss.grad_fn is None else [loss.grad_fn]
    seen, leaves = {loss.grad_fn, None}, {}
    for node in pending:
        inputs = node.next_functions
        for following, _ in inputs:
            if following not in seen:
                seen.add(following)
                pending.append(following)
        if not inputs and hasattr(node, "variable"):
            leaves[id(node.variable)] = node.variable
    for parameter in replica.parameters.tensors:
        leaves.pop(id(parameter), None)
    return {key: leaf for key, leaf in leaves.items() if leaf.numel() > 0}


_SHARED = (
    "{} changes {}, which is outside the model, so all nodes share it, and checkpoints lack it; if later steps "
    "depend on it, make it an attribute of the model"
)
_CREATED = (
    "model: {} was created during training, so consim neither updates nor mixes its parameters, although they get a "
    "gradient; create it in __init__, or call requires_grad_(False) on it"
)
_FROZEN = (
    "{} is in evaluation mode, so its parameters aren't trained; call requires_grad_(False) on it to skip computing "
    "their gradients"
)
_FOREIGN = (
    "loss: the gradient reaches {}, which belongs to neither the model nor the loss module; to train it, make it an "
    "attribute of one of them, and otherwise call requires_grad_(False) on it"
)
