"""The methods `on_round_start(context)` and `on_round_end(context)` of a model or a loss module."""

from __future__ import annotations

import enum
import inspect
from collections.abc import Callable, Iterator
from typing import Any

import torch
from torch import nn

from consim import _engine
from consim._state import reach
from consim._state.replica import Replica
from consim.context import keyword
from consim.rule import _meant_hook

START, END = "on_round_start", "on_round_end"

_OVERWRITTEN = (
    "model: on_round_end changes the parameters, but the rule overwrites them without reading them, so the change "
    "would be lost; let the rule form its message from x after the update"
)
_UNSENT = (
    "model: on_round_end changes the parameters, but the algorithm's message isn't formed from them, as when it sends "
    "gradients, so the change would stay on each node; use an algorithm that sends parameters, or move the change to "
    "on_round_start"
)


class Edge(enum.IntEnum):
    """As RoundEdge in sim/learning/learner/node_models.h."""

    START, END, UNSENT, OVERWRITTEN = range(4)


def reject_change(fate: Edge) -> None:
    """Raises InputError, since no message has the parameters that on_round_end has changed."""
    raise _engine.InputError(_OVERWRITTEN if fate is Edge.OVERWRITTEN else _UNSENT)


def call(replica: Replica, name: str) -> None:
    with torch.no_grad():
        for hook in list(methods(replica, name)):
            hook(**keyword(hook, 0, value=replica.context))


def exist(replica: Replica) -> bool:
    """Returns whether there is a hook. Raises InputError for a method that looks like one, but isn't called."""
    found = [(name, one) for name in (START, END) for one in methods(replica, name)]
    for name in (name for name, one in found if not keyword(one, 0)):
        raise _engine.InputError(
            f"model: {name} has no parameter `context` without a default; add one, or rename it if it is no hook"
        )
    modules = [one for root in _roots(replica) for one in root.modules()]
    namespaces = {id(kind): kind for one in modules for kind in type(one).__mro__}
    for name, value in (item for one in (*namespaces.values(), *modules) for item in vars(one).items()):
        if inspect.isroutine(value) and (hook := _meant_hook(name)) and (name.startswith("on") or keyword(value, 0)):
            raise _engine.InputError(f"model: consim doesn't call {name}; did you mean {hook}? If not, name it _{name}")
    return bool(found)


def _roots(replica: Replica) -> list[nn.Module]:
    return [one for one in (replica.model, reach.loss_module(replica.loss)) if one is not None]


def methods(replica: Replica, name: str) -> Iterator[Callable[..., Any]]:
    """Only the outermost modules with hooks count, so that a model's copy of itself doesn't."""
    pending = _roots(replica)
    seen = set(map(id, pending))
    for module in pending:
        own = [one for one in (START, END) if callable(vars(module).get(one, getattr(type(module), one, None)))]
        if name in own:
            yield getattr(module, name)
        children = [] if own else [one for one in module.children() if id(one) not in seen]
        seen.update(map(id, children))
        pending += children
