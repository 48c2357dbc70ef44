"""Decides whether ranks hold replicas of one model, without which a consensus distance has no meaning."""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from torch import Tensor, nn

from consim.launcher import measured, torch_internals


class Evidence(NamedTuple):
    """What one rank knows about its model in one step."""

    declared: tuple[int, ...] | None  # its replicas, which are all ranks if it is empty
    has_loss: bool
    origin: int | None  # a checksum of the parameters before the first step
    sends_activations: bool


class Witness:
    """Watches a rank's first step for signs that the ranks compute one loss together."""

    def __init__(self) -> None:
        self._origin: int | None = None
        self._sends_activations = False
        self._sent: list[Any] = []  # the autograd nodes of the latest tensors that were sent

    def on_send(self, tensors: Sequence[Tensor]) -> None:
        large = [one for one in tensors if one.numel() > 1]
        self._sends_activations |= bool(large) and torch_internals.is_in_custom_function()
        self._sent = [*self._sent[-100:], *(one.grad_fn for one in large if one.grad_fn is not None)]

    def on_backward(self, leaves: Iterable[Tensor], nodes: Sequence[Any]) -> None:
        if self._origin is None:
            read = [one for one in leaves if isinstance(one, nn.Parameter)]
            self._origin = zlib.crc32(repr(sorted(measured.checksums(read).values())).encode())
        self._sends_activations |= not set(self._sent).isdisjoint(nodes)

    def end_step(self, declared: tuple[int, ...] | None, has_loss: bool) -> Evidence:
        self._sent = []
        return Evidence(declared, has_loss, self._origin, self._sends_activations)


def caveat(by_rank: Mapping[int, Evidence]) -> str:
    """Returns the note for a distance above 0 between ranks that nothing proves to be replicas, or ""."""
    if not any(one.declared is None and one.sends_activations for one in by_rank.values()):
        return ""
    return (
        "the ranks exchange activations, and count as replicas only because they start from the same parameters; if "
        f"they hold parts of one model, the consensus distance has no meaning{measured.DECLARE}"
    )


def doubt(by_rank: Mapping[int, Evidence]) -> str:
    """Returns why these ranks may not hold replicas of one model, or "" if there is evidence that they do."""
    ones = by_rank.values()
    if any(one.declared is not None for one in ones):
        for rank, one in by_rank.items():
            for other in (one.declared or by_rank) if one.declared is not None else ():
                if other in by_rank and by_rank[other].declared != one.declared:
                    return f"ranks {min(rank, other)} and {max(rank, other)} declare different replicas"
        return "" if all(one.declared is not None for one in ones) else "only some ranks declare their replicas"
    if len({one.has_loss for one in ones}) > 1:
        return f"only some ranks compute a loss, as in a pipeline{measured.DECLARE}"
    if any(one.sends_activations for one in ones) and len({one.origin for one in ones}) > 1:
        cause = "ranks start from different parameters and exchange activations, as in tensor parallelism"
        return cause + measured.DECLARE
    return ""
