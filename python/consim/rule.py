"""Algorithms of one's own: what papers print, as a class.

D², whose correction C takes away the bias of different data, with the local step X̃:

    X ← W (X̃ + C),   C ← X − X̃

    class D2(consim.Rule):
        variables = ("correction",)

        def adapt(self, step, out):
            out.apply()                                                      # x̃
            out.combine(self.x, self.x, self.correction)                     # x̃ + c
            out.combine(self.correction, self.correction, (self.x, -1))      # −x̃

        def mixed(self, step, exchange, out):
            out.combine(self.correction, self.correction, self.x)

    consim.run("ring.toml", rule=D2)

A step is one gradient and some exchanges, in which every node mixes variables with its neighbours', v ← Σ w_ij v_j. The
methods are called for each node. They only say what is to be done; the engine does it later, in this order, in C++. So
a rule keeps nothing that changes: all that a node remembers is in its variables, which are 0 at first.

Settings are attributes that `__init__` sets: consim.run("ring.toml", rule=LocalSgd(period=8)).
"""

from __future__ import annotations

import dataclasses
import difflib
from collections.abc import Mapping, Sequence
from typing import Any

from consim import _engine
from consim._engine import Message, Outbox, Step, Variable

__all__ = ["Exchange", "Message", "Outbox", "Rule", "Step", "Variable"]


@dataclasses.dataclass(frozen=True)
class Exchange:
    """What every node gives to an exchange, and when in the step.

    variables: that are sent and mixed.
    order:     "adapt_then_combine": after the gradient and `adapt`; "combine_then_adapt": while the gradient is
               computed; "combine_then_compute": before it, so that it is taken at the mixed x.
    exact:     an all-reduce gives all nodes the mean, in place of gossip.
    late:      of the variables, those that are mixed with the matrices of the step before.
    """

    variables: Sequence[Variable] = (_engine.x,)
    order: str = "adapt_then_combine"
    exact: bool = False
    late: Sequence[Variable] = ()


class Rule:
    """An algorithm. Without any method it is decentralized SGD.

    A subclass changes what it needs. Methods say what is to be done (`help(consim.Outbox)`), and keep nothing that
    changes: what a node remembers is in its variables.

    x, gradient           the node's parameters, and its last gradient, which can only be read
    variables             names of its own rows, as long as the parameters, 0 at first. Each becomes an attribute. A
                          dict says how a row is sent, with the scenario's keys, and `out.compress` compresses it:
                          {"change": {"kind": "top_k", "fraction": 0.01}, "sum": None}
    period                every so many steps a step is periodic
    mixing                how a node combines what it has with what it receives: "weights", v ← Σ w_ij v_j;
                          "push_sum", for directed graphs, where step.weight goes with x; "relay_sums" over a tree, of
                          the variable `relayed_sum`; or a robust mean of x: {"kind": "trimmed_mean", "trimmed": 1}
    needs                 what scenarios must have, else they are refused: "fixed_w", "doubly_stochastic_w",
                          "connected_graph", and "no_momentum" of the optimizer
    fixed_exchanges       the keys gossip_rounds, control and mixing_scale make no sense with it
    decays_parameters     weight decay is no part of the gradient: `out.apply` does x ← (1 − ηλ) x too
    needs_new_statistics  x at the end of a step isn't near the points where gradients were taken, so evaluations
                          measure batch norm's statistics

        class LocalSgd(consim.Rule):
            def __init__(self, period):
                self.period = period

            def exchanges(self, first, periodic):
                return [consim.Exchange()] if periodic else []
    """

    x: Variable = _engine.x
    gradient: Variable = _engine.gradient
    variables: Sequence[str] | Mapping[str, Any] = ()
    period: int = 1
    mixing: str | Mapping[str, Any] = "weights"
    needs: Sequence[str] = ()
    fixed_exchanges: bool = False
    decays_parameters: bool = False
    needs_new_statistics: bool = False

    def exchanges(self, first: bool, periodic: bool) -> Sequence[Exchange]:
        """The exchanges of a step, in their order: of a phase's first step, and of its periodic ones."""
        return (Exchange(),)

    def leaves_out(self, step: Step) -> bool:
        """Whether all nodes leave out the exchanges of this step, which then cost nothing. Asked once a step."""
        return False

    def prepare(self, step: Step, out: Outbox) -> None:
        """The node is about to compute its gradient, at x."""

    def adapt(self, step: Step, out: Outbox) -> None:
        """The gradient is there. By default: x ← x − η·(the optimizer's update)."""
        out.apply()

    def receive(self, step: Step, message: Message, out: Outbox) -> None:
        """For rules that combine messages themselves, in place of `mixing`: called for each neighbour, by number. It
        must use message.term(variable, weight) once. Such a rule has fixed_exchanges."""

    def mixed(self, step: Step, exchange: int, out: Outbox) -> None:
        """The variables of an exchange, 0 being the step's first, have been mixed."""

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        known = [name for name in vars(Rule) if not name.startswith("_")]
        for name, value in vars(cls).items():
            meant = difflib.get_close_matches(name, known, 1, 0.75) if callable(value) and name not in known else []
            if meant:
                raise _engine.InputError(f"{cls.__name__}.{name}: unknown method; did you mean {meant[0]!r}?")

    def _declared(self) -> dict[str, Any]:
        """How each variable is sent, by its name."""
        if isinstance(self.variables, str):
            raise _engine.InputError(f"variables: found a text; expected a tuple: ({self.variables!r},)")
        if isinstance(self.needs, str):
            raise _engine.InputError(f"needs: found a text; expected a tuple: ({self.needs!r},)")
        declared = dict(self.variables) if isinstance(self.variables, Mapping) else dict.fromkeys(self.variables)
        taken = [name for name in declared if hasattr(Rule, name)]
        if taken or len(declared) < len(self.variables):
            raise _engine.InputError(
                f"variables: {taken[0] if taken else 'a name'} is taken already; choose another name"
            )
        return declared

    def _name(self) -> str:
        """The class and its simple attributes, for the name of the rule in a result."""
        simple = {key: value for key, value in vars(self).items() if isinstance(value, (int, float, str))}
        settings = ", ".join(f"{key}={value}" for key, value in simple.items())
        return type(self).__name__ + (f"({settings})" if settings else "")
