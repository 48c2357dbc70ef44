"""Finds a loss scale that the program applies by hand.

A scale is a factor of the whole loss by which the program divides the gradients before its update. That tells it from a
weight, or from the division by the number of accumulation steps, which stay in the gradients.
"""

from __future__ import annotations

import math
import weakref
from collections.abc import Sequence
from typing import Any, NamedTuple

import torch.distributed as dist
from torch import Tensor

from consim.launcher._internals import dispatcher, gpu, training
from consim.launcher._rank.measurer import harmless
from consim.launcher._rank.rank import Rank
from consim.launcher.callers import place

_EXPONENTS = {"div": 1, "mul": -1}  # that turn the operand of these operators into a divisor
_TOLERANCE = 1e-6  # for a reciprocal in float32


class Loss(NamedTuple):
    """The scalar of a backward pass."""

    value: float
    factors: Sequence[float] = ()  # that may be a scale
    place: str = ""


class Scales(dispatcher.Observer):
    """Follows the gradients from a backward pass whose loss has a factor above 1 until the update."""

    def __init__(self, rank: Rank) -> None:
        super().__init__()
        self._rank, self._ranks = rank, 1
        self._known: dict[tuple[str, int], tuple[int, int]] = {}  # for skipped updates; see `_unscaled`
        self.clear()

    def clear(self) -> None:
        self._is_following = False
        self._divisors: set[float] = set()
        self._of_copies: set[float] = set()  # from products that a manual update would make with its learning rate
        self._gradients = weakref.WeakValueDictionary[int, Any]()  # their memory and that of their results, by id
        self._parameters: set[int] = set()  # the ids of their memory

    def loss_of(self, root: Tensor) -> Loss:
        """Requires a paused meter."""
        self._ranks = dist.get_world_size() if dist.is_initialized() else self._ranks
        return Loss(float(root.detach()), training.common_factors(root.grad_fn), place())

    def follow(self, loss: Loss, leaves: Sequence[Tensor]) -> None:
        if any(map(self._may_be_scale, loss.factors)):
            self._is_following = True
            self._parameters.update(map(id, gpu.memory_in(leaves)))
            self.enter()

    def on_update(self) -> None:
        self._is_following = False
        self._divisors |= self._of_copies

    def total(self, losses: Sequence[Loss]) -> float | None:
        return sum(self._unscaled(one, len(losses)) for one in losses) if losses else None

    def _may_be_scale(self, factor: float) -> bool:
        """The number of ranks only makes up for an average over them."""
        return factor > 1 and factor != self._ranks

    def _unscaled(self, loss: Loss, passes: int) -> float:
        """The divisor may include the number of ranks, and the factor may include the division by that of passes."""
        key, candidates = (loss.place, len(loss.factors)), list(filter(self._may_be_scale, loss.factors))
        for factor in candidates:
            for share, ranks in ((1, 1), (1, self._ranks), (passes, 1), (passes, self._ranks)):
                if any(math.isclose(one, factor * share * ranks, rel_tol=_TOLERANCE) for one in self._divisors):
                    self._known[key] = loss.factors.index(factor), share
                    return loss.value / (factor * share)
        if key in self._known:
            index, share = self._known[key]
            return loss.value / (loss.factors[index] * share)
        if candidates:
            self._rank.note(
                f"train_loss includes a factor ({loss.place}) that seems to stay in the gradients; if that is a "
                "loss scale, pass the unscaled loss to consim.end_step"
            )
        return loss.value

    def observe(self, function: Any, args: Any, kwargs: Any, outputs: Any) -> None:
        if self._is_following:
            with harmless(self._rank), dispatcher.without_function_modes():
                self._follow(function, args, outputs)

    def _follow(self, function: Any, args: Any, outputs: Any) -> None:
        is_in_backward = training.is_in_backward()
        if not (is_in_backward or any(id(one) in self._gradients for one in gpu.memory_in(args))):
            return
        self._gradients.update({id(one): one for one in gpu.memory_in(outputs) if id(one) not in self._parameters})
        if is_in_backward and not training.is_moving_gradients():
            return
        name = function.name().partition(".")[0].removeprefix("aten::").removeprefix("_foreach_")
        exponent, operand = _EXPONENTS.get(name.removesuffix("_")), args[1:2]
        if name == "_amp_foreach_non_finite_check_and_unscale_":
            exponent, operand = -1, args[2:]
        if exponent == 1 or (exponent and not self._rank.meter.is_in_optimizer):  # where it may be a momentum
            for one in operand if name != "mul" else args:
                if number := training.as_number(one):
                    (self._divisors if exponent == 1 or name[-1] == "_" else self._of_copies).add(number**exponent)
