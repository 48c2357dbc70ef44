"""Lets repeatable work branch on the values of a device without waiting for them.

The checks in an evaluation have the same outcome for nearly all batches. So each check waits only the first time. Later
it returns that outcome at once, and the real ones arrive with the results. If one differs, the work is repeated without
guesses, so no result depends on them. Code after a wrong guess may raise an exception, but must not index out of range.
"""

from __future__ import annotations

import collections
import contextvars
from collections.abc import Callable, Iterator, Sequence
from typing import TypeVar

from torch import Tensor

from consim._torch.nested import tensors_in
from consim._torch.transfers import download

Value = TypeVar("Value")

_MAX_PENDING_BYTES = 1 << 26  # of the results that wait on the device

_active: contextvars.ContextVar[Guesses | None] = contextvars.ContextVar("guesses", default=None)


def holds(check: str, condition: Tensor) -> bool:
    """Returns the value of a boolean scalar, or within `Guesses.results` a guess. `check` names the call site."""
    guesses = _active.get()
    return bool(condition) if guesses is None or condition.device.type == "cpu" else guesses.guess(check, condition)


class Guesses:
    """The outcomes of the checks in one kind of work. After the first wrong guess, it makes no more."""

    def __init__(self) -> None:
        self._outcomes: dict[tuple[str, int], bool] = {}  # by the check and the number of its call within one job
        self._calls: collections.Counter[str] = collections.Counter()
        self._made: list[tuple[Tensor, bool]] = []
        self._has_missed = False

    def guess(self, check: str, condition: Tensor) -> bool:
        self._calls[check] += 1
        if (key := (check, self._calls[check])) in self._outcomes:
            self._made.append((condition, self._outcomes[key]))
        else:
            self._outcomes[key] = bool(condition)
        return self._outcomes[key]

    def results(self, jobs: Sequence[Callable[[], Value]], undo: Callable[[], None]) -> Iterator[Value]:
        """Yields the jobs' results, on the host. `undo` discards what jobs have left behind after a wrong guess."""
        done = 0
        while done < len(jobs):
            found = self._next_results(jobs[done:], undo)
            done += len(found)
            yield from found

    def _next_results(self, jobs: Sequence[Callable[[], Value]], undo: Callable[[], None]) -> list[Value]:
        """Returns the results of the first jobs, or none after a wrong guess."""
        results: list[Value] = []
        try:
            self._launch(jobs, results)
        except BaseException as error:
            if self._confirmed([], undo) is not None or not isinstance(error, Exception):
                raise
            return []
        return self._confirmed(results, undo) or []

    def _launch(self, jobs: Sequence[Callable[[], Value]], results: list[Value]) -> None:
        token, size = _active.set(None if self._has_missed else self), 0
        try:
            for job in jobs:
                self._calls.clear()
                results.append(job())
                size += sum(max(512, one.numel() * one.element_size()) for one in tensors_in(results[-1]))
                if size + 512 * len(self._made) > _MAX_PENDING_BYTES:  # CUDA's allocator has blocks of 512 bytes
                    break
        finally:
            _active.reset(token)

    def _confirmed(self, results: list[Value], undo: Callable[[], None]) -> list[Value] | None:
        made, self._made = self._made, []
        results, made = download((results, made))
        if all(bool(condition) == guess for condition, guess in made):
            return results
        self._has_missed = True
        undo()
        return None
