"""Completes the requests behind PyTorch's futures when a program waits for these, or polls them."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from consim.launcher._internals import c10d
from consim.launcher._internals.patching import wrap
from consim.launcher._rank.rank import Rank


def install(rank_of_process: Callable[[], Rank | None]) -> None:
    def wait(original: Callable[..., Any], future: Any) -> Any:
        if rank := rank_of_process():
            while not c10d.is_done(future) and (work := rank.next_with_future(future)):
                work.wait()
            if not c10d.is_done(future):  # another thread will complete it
                rank.turns.wait_until(lambda: c10d.is_done(future))
        return original(future)

    def done(original: Callable[..., bool], future: Any) -> bool:
        if rank := rank_of_process():
            works = [work for work in rank.pending.values() if work.future is not None]
            for work in works:
                if not original(future):
                    work.is_completed()
            if not (works or original(future)):
                rank.turns.poll_failed(id(future), lambda: original(future))
        return original(future)

    wrap(c10d.Future, "wait", wait)
    wrap(c10d.Future, "done", done)
