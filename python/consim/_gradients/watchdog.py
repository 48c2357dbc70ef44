"""Reports workers that are blocked, and ends all workers at a second Ctrl-C.

The engine waits for its threads, and Python can interrupt only the main one. So a thread that waits for a worker
process needs that process killed. Code that may block in the calling process runs on a `Delegate`, which the engine's
thread can leave behind."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import queue
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Protocol

from consim import _engine
from consim._output import _notes
from consim._state.installed import is_library_file
from consim._torch import devices, torch_state

BLOCKED_SECONDS = 60.0
_TICK = 0.25  # seconds between two looks at the request to end the workers
_IDLE = 0.01  # a worker that uses a smaller share of a core doesn't compute
_WAITS_OF_CONSIM = ("threading", "multiprocessing", "contextlib")

Frames = list[tuple[str, int, str]]  # the file, line and function of each call, the innermost first


class Watched(Protocol):
    def cpu_seconds(self) -> float | None:
        """Returns its CPU time so far, or None if it has no work or waits for another worker."""

    def frames(self) -> Frames: ...

    def abandon(self) -> None: ...


class Watchdog:
    """Watches the calling thread, its delegates and `processes()` from a thread of its own, until `close`."""

    def __init__(self, processes: Callable[[], Iterable[Watched]], device: str) -> None:
        self._processes, self._device = processes, device
        self._caller, self._delegates = _Thread(threading.get_ident()), dict[int, Delegate]()
        self._idle_since: dict[Watched, tuple[float, float]] = {}  # a moment, and the CPU time at it
        self._reported: set[str] = set()
        self._interrupted: set[int] = set()
        self._is_abandoned, self._ended = False, threading.Event()
        self._thread = threading.Thread(target=self._watch, name="consim watchdog", daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._ended.set()
        self._thread.join()
        for delegate in self._delegates.values():
            self._is_abandoned |= not delegate.close()
        if self._is_abandoned:
            torch_state.renew_lock()

    def call(self, function: Callable[..., Any], *arguments: Any) -> Any:
        """Calls a function that may block, so that a second Ctrl-C can end the wait for it."""
        if threading.get_ident() != threading.main_thread().ident:
            return self.delegate().call(functools.partial(function, *arguments))
        try:
            return function(*arguments)
        except KeyboardInterrupt:
            self.abandon()
            raise

    def delegate(self) -> Delegate:
        """Returns the current thread's delegate."""
        if (own := threading.get_ident()) not in self._delegates:
            self._delegates[own] = Delegate(self._device)
        return self._delegates[own]

    def abandon(self) -> None:
        """Ends all workers soon."""
        self._is_abandoned = True

    def _watch(self) -> None:
        last = time.monotonic()
        while not self._ended.wait(_TICK):
            if self._is_abandoned or _engine.runs_are_abandoned():
                self._end_workers()
            elif (now := time.monotonic()) - last > BLOCKED_SECONDS / 20:
                self._report(last := now)

    def _workers(self) -> list[Watched]:
        return [*self._processes(), *list(self._delegates.values()), self._caller]

    def _end_workers(self) -> None:
        self.abandon()
        for worker in self._workers():
            worker.abandon()
        for thread in sys._current_frames().keys() - self._interrupted:  # the engine's may be in an endless loop
            if _engine.runs_are_abandoned() and _packages_in(thread)[-1:] == ["consim"]:
                self._interrupted.add(thread)
                _raise_in(thread, KeyboardInterrupt)

    def _report(self, now: float) -> None:
        before, self._idle_since = self._idle_since, {}
        for worker in self._workers():
            if (seconds := worker.cpu_seconds()) is None:
                continue
            since, earlier = before.get(worker, (now, seconds))
            is_idle = seconds - earlier <= _IDLE * (now - since)
            self._idle_since[worker] = (since, earlier) if is_idle and now - since < BLOCKED_SECONDS else (now, seconds)
            if is_idle and now - since >= BLOCKED_SECONDS and (text := _message(worker)) not in self._reported:
                self._reported.add(text)
                try:
                    _notes.warn_caller(text, _notes.BlockedWarning)
                except Warning:  # a filter has made it an error, which nobody could catch in this thread
                    print(text, file=sys.stderr)


def _message(worker: Watched) -> str:
    frames = worker.frames()
    own = [one for one in frames if not is_library_file(one[0])][:1]
    places = [f"{function} ({file}, line {line})" for file, line, function in dict.fromkeys(frames[:1] + own)]
    place = f" in {', called from '.join(places)}" if places else ""
    if isinstance(worker, _Thread):
        return f"a worker has been blocked for a minute{place}; press Ctrl-C twice to end the run"
    return (
        f"a worker process has been blocked for a minute{place}; if it waits for a thread or a lock of the calling "
        "process, press Ctrl-C twice to end the run, and pass threads=1 instead of processes"
    )


class _Thread:
    """A thread that outlives the watchdog's."""

    def __init__(self, number: int) -> None:
        self._number, self._clock = number, time.pthread_getcpuclockid(number)

    def cpu_seconds(self) -> float | None:
        packages = _packages_in(self._number)
        called = packages[: packages.index("consim")] if "consim" in packages else []
        return time.clock_gettime(self._clock) if called and called[-1] not in _WAITS_OF_CONSIM else None

    def frames(self) -> Frames:
        return [(one.f_code.co_filename, line, one.f_code.co_name) for one, line in _stack_of(self._number)]

    def abandon(self) -> None:
        """Python itself interrupts the calling thread."""


class Delegate(_Thread):
    """A thread that makes the calls of one of the engine's."""

    def __init__(self, device: str) -> None:
        self._calls: queue.SimpleQueue[Callable[[], Any] | None] = queue.SimpleQueue()
        self._answers: queue.SimpleQueue[list[Any]] = queue.SimpleQueue()
        self._is_busy = self._is_parked = False
        self._cpu_times: list[float] = []  # since the second Ctrl-C
        self._thread = threading.Thread(target=self._serve, args=(device,), name="consim worker", daemon=True)
        self._thread.start()
        super().__init__(self._thread.ident or 0)

    def call(self, function: Callable[[], Any]) -> Any:
        if self._cpu_times:
            raise KeyboardInterrupt
        self._calls.put(function)
        answer = self._answers.get()
        if len(answer) > 1:
            raise answer.pop()
        return answer.pop()

    def _serve(self, device: str) -> None:
        with devices.selected(device), contextlib.suppress(KeyboardInterrupt):
            while function := self._calls.get():
                answer: list[Any] = [None]
                try:
                    self._is_busy = True
                    answer[0] = function()
                except BaseException as error:
                    answer.append(error)
                self._is_busy, function = False, None  # its arguments view the engine's memory
                self._answers.put(answer)

    def abandon(self) -> None:
        """Interrupts the call. If it has used no CPU time for a second, the thread is left behind instead."""
        if not self._is_busy or self._is_parked:
            return
        self._cpu_times.append(time.clock_gettime(self._clock))
        if len(self._cpu_times) == 1:
            _raise_in(self._number, KeyboardInterrupt)
        elif self._cpu_times[-5:] == 5 * self._cpu_times[-1:]:
            self._is_parked = True
            _raise_in(self._number, _Park)
            self._answers.put([None, KeyboardInterrupt()])

    def close(self) -> bool:
        """Returns whether the thread has ended."""
        self._calls.put(None)
        while self._thread.is_alive() and not self._is_parked:
            self._thread.join(_TICK)
            self.abandon()
        return not self._is_parked


class _Park(BaseException):
    """Halts the thread in which it is raised, whose cleanup would write to freed rows or to the caller's model."""

    def __init__(self) -> None:
        threading.Event().wait()


class Delegated:
    """Has the members of an object, and calls its methods through `Watchdog.call`."""

    def __init__(self, watchdog: Watchdog, target: Any) -> None:
        self._watchdog, self._target = watchdog, target

    def __getattr__(self, name: str) -> Any:
        member = getattr(self._target, name)
        return functools.partial(self._watchdog.call, member) if hasattr(member, "__self__") else member


def _raise_in(thread: int, error: type[BaseException]) -> None:
    """Raises the exception as soon as the thread runs Python code."""
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(error))


def _stack_of(thread: int) -> Iterator[tuple[Any, int]]:
    frame = sys._current_frames().get(thread)
    return traceback.walk_stack(frame) if frame else iter(())


def _packages_in(thread: int) -> list[str]:
    return [str(frame.f_globals.get("__name__")).partition(".")[0] for frame, _ in _stack_of(thread)]
