"""Reads the loss of a step from its backward passes."""

from __future__ import annotations

import pkgutil
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from torch import Tensor, nn

from consim.launcher._coordinator.table import SUMMED
from consim.launcher._internals import training
from consim.launcher._internals.patching import optional, wrap
from consim.launcher._rank.measured import has_values
from consim.launcher._rank.measurer import unobserved
from consim.launcher._rank.rank import Rank
from consim.launcher._rank.scales import Loss, Scales

_SCALE = "consim.loss_scale"
_DIVIDED = (
    "the loss is divided by a sum over the ranks, so train_loss, which is their mean, may be too small by their "
    "number; pass each rank's mean loss to consim.end_step"
)


class Losses:
    """The losses of a rank's current step.

    Attributes:
        passes: The number of its backward passes, with or without a scalar loss.
    """

    def __init__(self, rank: Rank) -> None:
        self._rank, self.scales = rank, Scales(rank)
        self._uses_scaler = self._is_divided = False
        self.clear()
        for path in ("torch.amp.GradScaler", "torch.distributed.fsdp.sharded_grad_scaler.ShardedGradScaler"):
            with optional(path):
                wrap(pkgutil.resolve_name(path), "scale", self._scale)

    def clear(self) -> None:
        self.passes = 0
        self.scales.clear()
        self._values: list[Loss] = []
        self._erased: list[Loss] = []  # the losses whose gradients were gone before the next pass
        self._holders: list[Tensor] = []  # the tensors with gradients after the latest pass
        self._counts: list[Tensor] = []

    def on_sum(self, sums: Sequence[Tensor]) -> None:
        """Keeps the latest single numbers that were summed over the ranks, such as counts of tokens."""
        self._counts = [*self._counts[-100:], *(one for one in sums if one.numel() == 1)]

    def on_backward(self, roots: Sequence[Tensor], nodes: Sequence[Any], leaves: Sequence[Tensor]) -> None:
        self.passes += 1
        with unobserved(self._rank):
            if self._holders and not any(map(_has_gradient, self._holders)):
                self._erased, self._values = self._erased + self._values, []
            if len(roots) != 1 or roots[0].numel() != 1 or self._rank.is_timing_only:
                return
            scales = (node.metadata.get(_SCALE) for node in nodes if self._uses_scaler)
            scale = next(filter(None, scales), None)
            self._values.append(Loss(float(roots[0].detach()) / scale) if scale else self.scales.loss_of(roots[0]))
            if self._counts:
                divisors = training.scalar_divisors(roots[0].grad_fn)
                self._is_divided |= any(float(one.detach()) in divisors for one in self._counts)
        if self._values:
            self.scales.follow(self._values[-1], leaves)

    def after_backward(self, leaves: Iterable[Tensor], model: nn.Module | None) -> None:
        """FSDP moves the gradients from the leaves to the shards of the model."""
        with unobserved(self._rank):
            holders = [one for one in leaves if one.grad is not None]
            holders = holders or ([] if model is None else list(model.parameters()))
            self._holders = holders if self._values and any(map(_has_gradient, holders)) else []

    def totals(self) -> tuple[float | None, float | None]:
        """Returns the step's loss and that of its erased passes, and adds the notes that they need."""
        if len(self._values) > 1:
            self._rank.note(SUMMED)
        if self._values and self._is_divided:
            self._rank.note(_DIVIDED)
        return self.scales.total(self._values), self.scales.total(self._erased)

    def _scale(self, original: Callable[..., Any], scaler: Any, *args: Any, **kwargs: Any) -> Any:
        """Marks the autograd nodes that scale a loss."""
        scaled = original(scaler, *args, **kwargs)
        with unobserved(self._rank):
            for one in scaled if isinstance(scaled, (list, tuple)) else [scaled]:
                if isinstance(one, Tensor) and one.grad_fn is not None and scaler.is_enabled():
                    self._uses_scaler, one.grad_fn.metadata[_SCALE] = True, scaler.get_scale()  # type: ignore[index]
        return scaled


def _has_gradient(tensor: Tensor) -> bool:
    if not tensor.is_leaf or tensor.grad is None:
        return False
    shard = training.local_shard(tensor.grad)
    return bool(shard.any() if has_values(shard) else shard.numel())
