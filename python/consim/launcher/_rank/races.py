"""Ends the run if a thread that runs freely (turns.py) lets the host's speed into the result.

Such a thread may hand over whatever the rank waits for. The rank must not use a tensor that it hasn't waited for, and
must not continue while it polls such a thread or another process. A logical clock tells what the rank has waited for:
it stamps each tensor that a free thread writes, and advances when that thread notifies a `Condition` or ends. Queues,
events and futures all have a `Condition`, and a thread that enters it has waited for all earlier stamps.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import operator
import pkgutil
import sys
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import torch

from consim.launcher._internals import dispatcher, gpu
from consim.launcher._internals.patching import wrap
from consim.launcher._rank.turns import Turns
from consim.launcher.callers import is_called_by_program

_STAMP = "consim_stamp"
_WAIT = "wait for it with join, an Event, a Future or the get of a queue, without a timeout"
# Each poll, whether a result means that it has failed, and the `Condition` behind it. Other processes notify none.
_POLLS: dict[str, tuple[Callable[[Any], bool], Callable[[Any], Any] | None]] = {
    "queue:Queue.empty": (bool, operator.attrgetter("not_empty")),
    "queue:Queue.qsize": (operator.not_, operator.attrgetter("not_empty")),
    "queue:Queue.get": (lambda item: False, operator.attrgetter("not_empty")),
    "queue:_PySimpleQueue.empty": (bool, operator.attrgetter("_count._cond")),
    "threading:Semaphore.acquire": (operator.not_, operator.attrgetter("_cond")),
    "threading:Event.is_set": (operator.not_, operator.attrgetter("_cond")),
    "threading:Event.wait": (operator.not_, operator.attrgetter("_cond")),
    "threading:Thread.is_alive": (bool, lambda thread: thread),
    "concurrent.futures:Future.done": (operator.not_, operator.attrgetter("_condition")),
    "multiprocessing.connection:Connection.poll": (operator.not_, None),
    "multiprocessing.synchronize:Event.is_set": (operator.not_, None),
    "multiprocessing.process:BaseProcess.is_alive": (bool, None),
    "subprocess:Popen.poll": (lambda code: code is None, None),
}
_JOINS = "threading:Thread.join", "multiprocessing.process:BaseProcess.join", "subprocess:Popen.wait"


class Races(dispatcher.Observer):
    """Sees the operators of the threads that the program has started, and of those that have started them."""

    def __init__(self, turns: Turns) -> None:
        super().__init__()
        self._turns, self._local, self._ticks = turns, threading.local(), itertools.count(1)
        self._clock = self._awaited = 0
        self._notified = weakref.WeakKeyDictionary[Any, int]()  # when a free thread last did so, or ended
        self._failed = weakref.WeakKeyDictionary[Any, int]()  # the rank's messages before a poll that failed
        self._has_stamps = False

    def install(self) -> None:
        wrap(threading.Condition, "notify", self._notify)
        for name in ("__enter__", "wait"):
            wrap(threading.Condition, name, self._wait)
        wrappers: dict[str, Callable[..., Any]] = {one: functools.partial(self._poll, *_POLLS[one]) for one in _POLLS}
        for path, wrapper in (wrappers | dict.fromkeys(_JOINS, self._wait)).items():
            owner, _, name = path.rpartition(".")
            wrap(pkgutil.resolve_name(owner), name, wrapper)

    @contextlib.contextmanager
    def watching(self, thread: threading.Thread, where: str) -> Iterator[None]:
        """Surrounds the life of a thread that the program has started at this place."""
        self._local.where = where
        self.enter()
        try:
            yield
        finally:
            self._notify(id, thread)

    def on_read(self, values: Iterable[Any]) -> None:
        if self._has_stamps and self._turns.current():
            self._check(gpu.memory_in(values), "written a tensor")

    def observe(self, function: Any, args: Any, kwargs: Any, outputs: Any) -> None:
        if function.is_view and function is not torch.ops.aten.lift_fresh.default:  # as in `torch.tensor`
            return
        draws = torch.Tag.nondeterministic_seeded in function.tags and kwargs.get("generator") is None
        self.on_read([*args, *kwargs.values()])
        if draws and self._turns.current():
            self._check([self], "drawn from the random generator")
        if self._is_free():
            for one in [*gpu.memory_in(outputs), *[self] * draws]:  # this mode stands for the default generator
                setattr(one, _STAMP, (self._clock, self._local.where))
            self._has_stamps = True

    def _is_free(self) -> bool:
        return hasattr(self._local, "where") and self._turns.current() is None

    def _check(self, objects: Iterable[Any], what: str) -> None:
        for clock, where in (getattr(one, _STAMP) for one in objects if hasattr(one, _STAMP)):
            if clock >= self._awaited:
                cause = f"a thread that was started at {where} runs freely, and has {what} that this line uses"
                return self._turns.on_dependence(f"{cause}; {_WAIT}")

    def _notify(self, original: Callable[..., Any], notified: Any, *args: Any, **kwargs: Any) -> None:
        if self._is_free() and not self._turns.owns(notified):
            self._notified[notified] = self._clock = next(self._ticks)
        original(notified, *args, **kwargs)

    def _wait(self, original: Callable[..., Any], awaited: Any, *args: Any, **kwargs: Any) -> Any:
        result = original(awaited, *args, **kwargs)
        if (self._notified or self._failed) and (self._turns.current() or _is_main()):
            self._awaited = max(self._awaited, self._notified.get(awaited, 0))
            self._failed.pop(awaited, None)
        return result

    def _poll(self, has_failed: Any, source: Any, original: Any, polled: Any, *args: Any, **kwargs: Any) -> Any:
        if not (self._turns.current() and is_called_by_program(sys._getframe(1))):
            return original(polled, *args, **kwargs)
        before, self._failed[polled] = self._failed.get(polled), (messages := self._turns.messages())
        result = original(polled, *args, **kwargs)  # a queue fails with an exception
        if not has_failed(result):
            self._failed.pop(polled, None)
            if before not in (None, messages) and (source is None or source(polled) in self._notified):
                self._turns.on_dependence(f"it polls another process or a thread that runs freely; {_WAIT}")
        return result


def _is_main() -> bool:
    return threading.get_ident() == threading.main_thread().ident
