"""Checks that the ranks have trained together, which a complete run alone doesn't show."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence

from consim.launcher.wire import Block

Replicas = tuple[str, tuple[int, ...]]  # what keeps them equal, and their ranks


class Outcome:
    def __init__(self, note: Callable[[str], None]) -> None:
        self._note = note
        self._training: set[int] = set()  # the ranks that have begun a backward pass, or declared a step without one
        self._with_backward: set[int] = set()
        self._largest_message = 0  # elements, from such a rank to another rank
        self._checksums: dict[tuple[int, Replicas], list[int]] = {}  # by step, until all replicas have reported
        self._drifting: set[str] = set()

    def begin_training(self, rank: int, is_backward: bool) -> None:
        self._training.add(rank)
        if is_backward:
            self._with_backward.add(rank)

    def send(self, rank: int, receivers: Iterable[int], blocks: Iterable[Block]) -> None:
        if self._largest_message <= 1 and rank in self._training and any(one != rank for one in receivers):
            self._largest_message = max([self._largest_message, *(one.spec.shape.numel() for one in blocks)])

    def compare(self, step: int, checksums: Mapping[Replicas, int]) -> None:
        """Takes a rank's checksums of the parameters that it should share with others."""
        for replicas, checksum in checksums.items():
            (name, ranks), found = replicas, self._checksums.setdefault((step, replicas), [])
            found.append(checksum)
            if checksum != found[0] and name not in self._drifting:
                self._drifting.add(name)
                self._note(
                    f"the replicas under {name} have drifted apart by step {step}; unless that is intended, as in "
                    "local SGD, check that they start equal, synchronize their gradients and apply the same update"
                )
            if len(found) == len(ranks):
                del self._checksums[step, replicas]

    def finish(self, steps: Sequence[int], copies: int, largest_parameter: int) -> None:
        """Takes the steps of each rank, and the number of ranks that each stands for.

        Single numbers, such as a loss that is logged, can't carry a model with larger tensors."""
        training = sum(count > (0 if rank in self._with_backward else 1) for rank, count in enumerate(steps))
        if training * copies > 1 and self._largest_message <= (largest_parameter > 1):
            but = ", apart from single numbers" if self._largest_message else ""
            self._note(
                f"the ranks never communicate after their first backward pass{but}, so they train independent models"
            )
