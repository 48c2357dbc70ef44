"""Makes Python's threads, locks and queues take turns (turns.py), if the code that creates them may communicate.

That is the program, `torch.distributed`, and any module of a library that has a name for it or one of its functions.
The threads of other modules, such as data loaders, loggers and progress bars, stay as they are.
"""

from __future__ import annotations

import _thread
import concurrent.futures.thread
import contextlib
import queue
import re
import sys
import threading
import time
import weakref
from collections.abc import Callable
from types import FrameType
from typing import Any

import torch.distributed

from consim._torch import compat
from consim.launcher._internals import dispatcher
from consim.launcher._internals.patching import wrap
from consim.launcher._rank.races import Races
from consim.launcher._rank.turns import Thread, Turns
from consim.launcher.callers import Globals, constructor, is_called_by_program, is_own, of_thread, place, substitute

_PASSED_OVER = {"threading", "queue", "concurrent.futures.thread", "concurrent.futures._base"}
_CALLS = (
    "send recv isend irecv batch_isend_irecv barrier broadcast reduce all_reduce gather all_gather scatter "
    "reduce_scatter all_to_all all_to_all_single all_gather_into_tensor reduce_scatter_tensor all_gather_object"
).split()
_MATRIX_OPERATOR = re.compile("mm$|matmul|linear$|convolution|attention|rnn")
_monotonic = time.monotonic  # before it is replaced
_threading: Any = threading  # for its private names


def _creator() -> FrameType | None:
    """Returns the frame that is creating a thread, a lock or a queue, if these should take turns."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        module = str(frame.f_globals.get("__name__"))
        if module not in _PASSED_OVER and not module.startswith("consim.launcher"):
            return frame if _may_communicate(frame, module) else None
        frame = frame.f_back
    return None


def _may_communicate(frame: FrameType, module: str) -> bool:
    if module.partition(".")[0] == "torch":
        return module.startswith("torch.distributed.")
    return is_own(frame) or not _distributed_ids().isdisjoint(map(id, list(frame.f_globals.values())))


def _distributed_ids() -> set[int]:
    return {id(torch.distributed), *(id(getattr(torch.distributed, name, torch.distributed)) for name in _CALLS)}


class Lock:
    """A lock whose waiting thread passes the turn on."""

    def __init__(self, turns: Turns, is_signal: bool = False) -> None:
        """A signal wakes the waiter of a `Condition`, which can't continue before that is released too."""
        self._turns, self._is_signal, self._real = turns, is_signal, _thread.allocate_lock()
        self.locked, self._at_fork_reinit = self._real.locked, self._real._at_fork_reinit  # type: ignore[attr-defined]

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if self._real.acquire(False):
            return True
        while blocking and self._turns.wait_until(self._is_free, None if timeout < 0 else timeout, self):
            if (is_acquired := self._real.acquire(False)) or timeout >= 0:
                return is_acquired
        if not (is_acquired := self._real.acquire(blocking, timeout)) and timeout > 0:
            self._turns.on_timeout(timeout)
        return is_acquired

    def release(self, *error: Any) -> None:
        self._turns.on_release(self)
        self._real.release()
        if not self._is_signal and (thread := self._turns.sharing()) and thread.has_woken:
            self._turns.offer()

    def _is_free(self) -> bool:
        return not self._real.locked()

    __enter__, __exit__ = acquire, release


class Threads:
    """Replaces the parts of `threading` and `queue` that start, block and poll.

    Attributes:
        notes: Caveats on the computation of threads.
    """

    def __init__(self, turns: Turns) -> None:
        self._turns, turns.on_bind, turns.has_free_threads = turns, self._on_bind, self._has_free_threads
        self.notes: dict[str, None] = {}
        self.races = Races(turns)
        self._started: dict[threading.Thread, Thread] = {}  # those that take turns
        self._ever_started = weakref.WeakKeyDictionary[threading.Thread, Thread]()  # also those that are exiting
        self._own: list[tuple[Thread | None, str]] = []  # the threads that the program has started, and their places
        self._local = threading.local()
        self._begin_main()
        self._modes: list[Any] = []  # the dispatch modes that count operators
        self._skipping: Any = None

    def install(self, imported: Globals, skipping: Any) -> None:
        """`imported` is as for `Clock.install`, and `skipping` is the dispatch mode of a timing-only run, or None."""
        turns, real_lock, real_queue = self._turns, threading.Lock, queue.SimpleQueue
        self._skipping = skipping

        def lock() -> Any:
            return Lock(turns) if _creator() else _thread.allocate_lock()

        def reentrant_lock(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
            if not _creator():
                return original(*args, **kwargs)
            made = _threading._PyRLock()
            made._block = Lock(turns)
            return made

        class OfQueues(type):
            def __instancecheck__(cls, value: Any) -> bool:
                kinds = real_queue, vars(queue)["_PySimpleQueue"]
                return isinstance(value, kinds) if cls is SimpleQueue else super().__instancecheck__(value)

        class SimpleQueue(real_queue, metaclass=OfQueues):  # type: ignore[valid-type,misc]
            def __new__(cls, *args: Any, **kwargs: Any) -> Any:
                return vars(queue)["_PySimpleQueue"]() if cls is SimpleQueue and _creator() else super().__new__(cls)

        replacements = {id(real_lock): constructor(real_lock, lock, Lock), id(real_queue): SimpleQueue}
        _threading.Lock, vars(queue)["SimpleQueue"], real_reentrant = *replacements.values(), threading.RLock
        wrap(threading, "RLock", reentrant_lock)
        substitute({**replacements, id(real_reentrant): threading.RLock}, imported)
        wrap(threading.Condition, "wait", self._wait)
        _threading._time = vars(queue)["time"] = self._time_waited
        wrap(threading.Thread, "start", self._start)
        wrap(threading.Thread, "join", self._join)
        wrap(threading.Thread, "is_alive", self._is_alive)
        wrap(concurrent.futures.ThreadPoolExecutor, "submit", self._submit)
        self.races.install()
        wrap(concurrent.futures.Future, "done", self._polling(True))
        wrap(threading.Event, "is_set", self._polling(True, takes_lock=False))
        wrap(queue.Queue, "empty", self._polling(False))

    def count_like_this_thread(self) -> None:
        self._modes = [one for one in compat.dispatch_modes() if one not in (self._skipping, self.races)]

    def finish(self) -> None:
        """Waits for the threads that Python waits for at exit. These may wait for the main thread to end."""
        self._has_main_ended = True
        self._main_is_running.release()
        if any(not one.has_ended for one in self._started.values()):
            vars(concurrent.futures.thread)["_python_exit"]()
        while left := [real for real, one in self._started.items() if not (real.daemon or one.has_ended)]:
            left[0].join()
        for where in (where for thread, where in self._own if thread is None or thread.why_free):
            self.notes[
                f"a thread that was started at {where} has run freely, at the host's speed; the result is reproducible "
                "unless it changes Python variables or NumPy arrays that the rank reads without waiting for it"
            ] = None

    def after_fork(self) -> None:
        self._started, self._modes, self._own = {}, [], []
        self._turns.reset()
        self._begin_main()

    def _begin_main(self) -> None:
        self._has_main_ended, self._main_is_running = False, Lock(self._turns)
        self._main_is_running.acquire()

    def _has_free_threads(self) -> bool:
        """Threads that Python hasn't started, such as autograd's, stay in its list forever."""
        others = [one for one in threading.enumerate() if not isinstance(one, _threading._DummyThread)]
        found = [self._ever_started.get(one) for one in others if one is not threading.main_thread()]
        return any(one is None or one.why_free for one in found)

    def _start(self, original: Callable[..., None], real: threading.Thread) -> None:
        thread, creator = None, _creator()
        if creator and real.ident is None:
            code = getattr(getattr(real, "_target", None) or real.run, "__code__", None)
            thread = self._turns.add((creator.f_code, creator.f_lineno, code), str(creator.f_globals.get("__name__")))
        if is_programs := is_called_by_program(sys._getframe()):
            self.races.enter()
        if real.ident is None and (thread or self._modes or is_programs):
            where = place()
            wrap(real, "run", lambda run: self._run(run, real, thread, where, is_programs))
            if creator and is_own(creator):
                self._own.append((thread, where))
        if thread:
            self._started = {key: one for key, one in self._started.items() if not one.has_ended} | {real: thread}
            self._ever_started[real] = thread
        with self._turns.keeping(offers=thread is not None):
            original(real)

    def _run(self, run: Any, real: threading.Thread, thread: Thread | None, where: str, is_programs: bool) -> None:
        del real.run  # which refers to the thread
        of_thread.start = where
        if thread and self._skipping:
            dispatcher.enter_modes([self._skipping])
        if self._modes and not (thread and thread.is_bound):
            dispatcher.enter_modes([_Uncounted(thread or Thread(), where, self.notes)])
        watch = self.races.watching(real, where) if is_programs else contextlib.nullcontext()
        try:
            with self._turns.running(thread) if thread else contextlib.nullcontext(), watch:
                run()
        finally:
            dispatcher.leave_modes()

    def _on_bind(self, thread: Thread) -> None:
        dispatcher.enter_modes(self._modes)
        if thread.has_computed and not thread.creator.startswith("torch."):  # `async_save` computes on the host
            self.notes[
                f"the operators that a thread ran before its first communication ({place()}) aren't counted; later "
                "threads with the same code are counted from their start"
            ] = None

    def _join(self, original: Callable[..., None], real: threading.Thread, timeout: float | None = None) -> None:
        if real is threading.main_thread() and threading.current_thread() in self._started:
            if self._main_is_running.acquire(timeout=-1 if timeout is None else max(timeout, 0)):
                self._main_is_running.release()
            return
        thread = self._started.get(real)
        if thread and not thread.has_ended and not thread.why_free and real is not threading.current_thread():
            if self._turns.wait_until(lambda: thread.has_ended, timeout, thread) and not thread.has_ended:
                return
        original(real, None if thread and thread.has_ended else timeout)
        if timeout and timeout > 0 and real in threading.enumerate() and _creator():
            self._turns.on_timeout(timeout)

    def _is_alive(self, original: Callable[..., bool], real: threading.Thread) -> bool:
        if real is threading.main_thread() and real is not threading.current_thread():
            self._turns.poll_failed(real, lambda: self._has_main_ended)
            return original(real) and not self._has_main_ended
        if (thread := self._started.get(real)) and not thread.has_ended:
            self._turns.poll_failed(thread, lambda: thread.has_ended)
        return original(real) and not (thread and thread.has_ended)

    def _polling(self, awaited: bool, takes_lock: bool = True) -> Callable[..., bool]:
        def poll(original: Callable[[Any], bool], polled: Any) -> bool:
            if self._turns.sharing() and original(polled) != awaited and is_own(sys._getframe(2)):
                self._turns.poll_failed(id(polled), bool if takes_lock else lambda: original(polled) == awaited)
            return original(polled)

        return poll

    def _submit(self, original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        with self._turns.keeping(offers=_creator() is not None):
            return original(*args, **kwargs)

    def _wait(self, original: Callable[..., bool], condition: Any, timeout: float | None = None) -> bool:
        takes_turns = isinstance(getattr(condition._lock, "_block", condition._lock), Lock)
        start, is_simulated = _monotonic(), takes_turns and self._turns.sharing() is not None
        is_notified = (self._wait_in_turn if takes_turns else original)(condition, timeout)
        if timeout is not None:
            self._local.waited = self._time_waited() + (
                timeout * (not is_notified) if is_simulated else _monotonic() - start
            )
        return is_notified

    def _wait_in_turn(self, condition: Any, timeout: float | None) -> bool:
        if not condition._is_owned():
            raise RuntimeError("cannot wait on un-acquired lock")
        (signal := Lock(self._turns, is_signal=True)).acquire()
        condition._waiters.append(signal)
        state = condition._release_save()
        try:
            return signal.acquire() if timeout is None else signal.acquire(timeout > 0, timeout if timeout > 0 else -1)
        finally:
            condition._acquire_restore(state)
            with contextlib.suppress(ValueError):
                condition._waiters.remove(signal)

    def _time_waited(self) -> float:
        """The clock by which queues and conditions divide a timeout among their waits, which may be simulated."""
        return float(getattr(self._local, "waited", 0.0))


class _Uncounted(compat.DispatchMode):
    """Notices the computation of a thread that hasn't communicated. Preparing data needs no note."""

    def __init__(self, thread: Thread, where: str, notes: dict[str, None]) -> None:
        super().__init__()
        self._thread, self._notes = thread, notes
        self._note = (
            f"a thread that was started at {where} runs matrix operators, which aren't counted, since it hasn't "
            "communicated; run them in the main thread"
        )

    def __torch_dispatch__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        if not (self._thread.is_bound or getattr(function, "is_view", False)):
            self._thread.has_computed = True
            if _MATRIX_OPERATOR.search(function.name().partition(".")[0]):
                self._notes[self._note] = None
        return function(*args, **kwargs or {})
