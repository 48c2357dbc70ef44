"""Tells the user's functions their hyperparameters, and for which node and step they are called."""

from __future__ import annotations

import copy
import inspect
from collections.abc import Iterator, Mapping
from typing import Any

from consim import _engine

__all__ = ["Context"]


class Context:
    """The argument that a function gets if it has a parameter `context` without a default.

    Functions for `step=`, `loss=` and `optimizer=` can read all attributes. Those for `model=`, `scheduler=` and
    `rule=` serve all nodes, so they can read only `params`.

    Attributes:
        params: The run's hyperparameters, from `params=` or the scenario's table `[params]`. They are read-only.

    Example:
        >>> def step(model, batch, context):
        ...     weight = context.params["mu"] * min(1, context.step / 100)
        ...     return model(batch).mean() + weight * model.weight.square().sum()
    """

    def __init__(self, params: Mapping[str, Any]) -> None:
        self.params = params
        self._place: tuple[int, int, int] | None = None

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

    def _at(self, index: int) -> int:
        if self._place is None:
            name = ("node", "client", "step")[index]
            raise _engine.InputError(f"context.{name} is unknown in a call for all nodes; read it in step=")
        return self._place[index]


class Params(Mapping[str, Any]):
    """Hyperparameters that remember which of them were read."""

    def __init__(self, values: Mapping[str, Any]) -> None:
        self._values = dict(sorted(values.items()))
        self.unread = set(values)

    def __getitem__(self, name: str) -> Any:
        if name not in self._values:
            raise KeyError(f"params has no {name!r}; it has {', '.join(self._values) or 'no entries'}")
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
