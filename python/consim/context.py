"""Tells the user's functions their hyperparameters, and for which node, round and step they are called."""

from __future__ import annotations

import contextlib
import contextvars
import copy
import inspect
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from consim import _engine

__all__ = ["Context"]

_TRIAL = 2  # the steps and samples of a round in trial steps, which come before the rounds are known
_read: contextvars.ContextVar[set[str] | None] = contextvars.ContextVar("read", default=None)


class Context:
    """The argument that a function gets if it has a parameter `context` without a default.

    Functions for `step=`, `loss=` and `optimizer=` can read all attributes. Those for `model=`, `scheduler=` and
    `rule=` serve all nodes, so they can read only `params`, and `scheduler=` also `total_steps`. In trial steps
    (see `is_trial`), `node`, `client` and `step` are 0, and `round_steps` and `samples` are 2.

    A model or a loss module may also have the methods `on_round_start(self, context)` and
    `on_round_end(self, context)`. They run on each node's copy, without gradients, before a client's first local step
    of a round and after its last update, and may change parameters, buffers and attributes.

    Attributes:
        params: The run's hyperparameters, from `params=` or the scenario's table `[params]`. They are read-only.

    Example:
        >>> def step(model, batch, context):
        ...     weight = context.params["mu"] * min(1, context.step / 100)
        ...     return model(batch).mean() + weight * model.weight.square().sum()
    """

    def __init__(self, params: Mapping[str, Any], rounds: Callable[[], _engine.Rounds | None] = lambda: None) -> None:
        self.params = params
        self._place: tuple[int, int, int] | None = None
        self._rounds = rounds
        self._total_steps: int | None = None
        self._is_trial = False

    @property
    def is_trial(self) -> bool:
        """Whether the call belongs to the trial steps, with which consim examines a copy of the model before a run.

        consim hides them from your files, loggers and variables, but not from a database, a socket or a queue."""
        return self._is_trial

    @property
    def total_steps(self) -> int:
        """The number of steps in the whole run. Only `scheduler=` can read it."""
        if self._total_steps is None:
            raise _engine.InputError("context.total_steps is unknown here; read it in scheduler=")
        return self._total_steps

    @property
    def node(self) -> int | None:
        """The node's number, from 0. It is None while the averaged model or all clients are evaluated."""
        return None if self._at(0) < 0 else self._at(0)

    @property
    def client(self) -> int | None:
        """The client whose data the node trains on. Without client sampling, it equals `node`."""
        return None if self._at(1) < 0 else self._at(1)

    @property
    def step(self) -> int:
        """The number of steps before this step or evaluation."""
        return self._at(2)

    @property
    def round(self) -> int:
        """The number of rounds before this step or evaluation. A round is the algorithm's period or local epochs."""
        step, rounds = self._at(2, "round"), self._rounds()
        if rounds is None and step > 0:
            raise _engine.InputError("context.round is unknown, since the result doesn't record it; read context.step")
        return rounds.at(step)[0] if rounds else 0

    @property
    def round_step(self) -> int | None:
        """The index of this step among the client's local steps of the round. It is None if `client` is."""
        turn = self._turn("round_step")
        return min(turn.round_step, turn.round_steps - 1) if turn else None if self.client is None else 0

    @property
    def round_steps(self) -> int | None:
        """The number of the client's local steps in the round. It is None if `client` is."""
        turn = self._turn("round_steps")
        return turn.round_steps if turn else None if self.client is None else _TRIAL

    @property
    def samples(self) -> int | None:
        """The size of the client's training set. It is None if `client` is."""
        turn = self._turn("samples")
        return turn.samples if turn else None if self.client is None else _TRIAL

    def _turn(self, name: str) -> _engine.Turn | None:
        client, rounds = self._at(1, name), self._rounds()
        return rounds.turn(client, self._at(2, name)) if rounds and client >= 0 else None

    def _at(self, index: int, name: str = "") -> int:
        name = name or ("node", "client", "step")[index]
        if (read := _read.get()) is not None:
            read.add(name)
        if self._place is None:
            places = "step= or optimizer=" if name == "round" else "step="
            raise _engine.InputError(f"context.{name} is unknown in a call for all nodes; read it in {places}")
        return self._place[index]


class Params(Mapping[str, Any]):
    """Hyperparameters that remember which of them were read."""

    def __init__(self, values: Mapping[str, Any]) -> None:
        self._values = dict(sorted(values.items()))
        self.unread = set(values)

    def __getitem__(self, name: str) -> Any:
        if name not in self._values:
            raise KeyError(f"params has no {name!r}; it has {', '.join(self._values) or 'no entries'}")
        if self._values[name] == "<secret>":  # as in scenarios/schema/secrets.h
            raise _engine.InputError(
                f"params.{name}: has a secret, which consim doesn't store; pass it again, in params= or in your code"
            )
        self.unread.discard(name)
        return copy.deepcopy(self._values[name])

    def __iter__(self) -> Iterator[str]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)

    def __repr__(self) -> str:
        return repr(self._values)

    def __reduce__(self) -> tuple[Any, ...]:
        return Params, (self._values,)

    def __deepcopy__(self, memo: Any) -> Params:
        return self


@contextlib.contextmanager
def _reading(names: set[str]) -> Iterator[None]:
    """Collects the names of the attributes that this thread reads from any context."""
    token = _read.set(names)
    try:
        yield
    finally:
        _read.reset(token)


def keyword(function: Any, positional: int, name: str = "context", value: Any = None) -> dict[str, Any]:
    """Returns {name: value} if the function requires that argument besides its first `positional` ones, else {}."""
    try:
        signature = inspect.signature(
            function if isinstance(function, type) else getattr(function, "forward", function)
        )
        signature.bind_partial(*[None] * positional, **{name: None})
        return {name: value} if signature.parameters[name].default is inspect.Parameter.empty else {}
    except (TypeError, ValueError, KeyError):
        return {}
