"""Defers the exceptions of signal handlers until the runs have saved their checkpoints.

Python calls a handler wherever the main thread happens to be. Its exception would surface inside a step, whose
state can't be saved, and would pass for a failure of the model. So each handler is wrapped: it runs as usual, but its
exception is held, and the engine is asked to stop (python/engine/caught_signals.h)."""

from __future__ import annotations

import contextlib
import os
import signal
import threading
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

from consim import _engine

_NUMBERS = sorted(signal.valid_signals())


class _State:
    is_deferring = False
    held: BaseException | None = None


class _Wrapper:
    def __init__(self, handler: Callable[[int, FrameType | None], Any]) -> None:
        self.handler = handler

    def __call__(self, number: int, frame: FrameType | None) -> None:
        try:
            self.handler(number, frame)
        except BaseException as error:
            if not _State.is_deferring:  # the program has kept a wrapper, and installed it again
                raise
            if _State.held is None:
                _State.held = error
            _engine.request_stop(True)
            if number == signal.SIGINT:  # the engine defers the first Ctrl-C of a run, and the others can't wait
                raise
        finally:
            wrap_handlers()  # the handler may have installed another one


@contextlib.contextmanager
def deferred() -> Iterator[None]:
    """Holds the first exception of a handler, and raises it when the outermost of these blocks ends.

    Only the main thread runs handlers, so this has no effect in others."""
    if _State.is_deferring or not _in_main_thread():
        yield
        return
    try:
        _State.is_deferring = True
        wrap_handlers()
        yield
    finally:
        if (error := _end_deferral()) is not None:
            raise error


def raise_held() -> None:
    """Raises the exception that is being held, if any. Call it where no run is in progress."""
    if _State.held is not None and _in_main_thread():
        raise _State.held


def wrap_handlers() -> None:
    """Wraps the handlers that have been installed since the last call."""
    if _State.is_deferring and _in_main_thread():
        for number, handler in _handlers().items():
            is_plain_ctrl_c = (number, handler) == (signal.SIGINT, signal.default_int_handler)
            if not isinstance(handler, _Wrapper) and not is_plain_ctrl_c:
                _engine.replace_signal_handler(number, _Wrapper(handler))


def polling(progress: Callable[[int, int], None] | None) -> Callable[[int, int], None]:
    """Returns the engine's progress callback. Handlers run only when Python does, which a run may never need."""

    def poll(done: int, steps: int) -> None:
        wrap_handlers()
        if progress is not None:
            progress(done, steps)

    return poll


@contextlib.contextmanager
def blocked_in_forks() -> Iterator[None]:
    """Processes that are forked in this block don't receive the signals that it handles, until `leave_to_parent`.

    A scheduler may signal all processes of a job, and the workers have to survive until the checkpoint is saved."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1, *_handlers()])
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def leave_to_parent() -> None:
    """In such a fork, makes those signals do nothing. A step may then install a handler of its own."""
    signal.set_wakeup_fd(-1)
    for number in (blocked := signal.pthread_sigmask(signal.SIG_BLOCK, [])):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, lambda *_: None)  # unlike SIG_IGN, this doesn't pass to the programs that it starts
    signal.pthread_sigmask(signal.SIG_UNBLOCK, blocked)


def _in_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()


def _handlers() -> dict[int, Callable[[int, FrameType | None], Any]]:
    return {number: handler for number in _NUMBERS if callable(handler := signal.getsignal(number))}


def _end_deferral() -> BaseException | None:
    """Restores the handlers, and returns the exception that was held."""
    try:
        _State.is_deferring = False
        for number, handler in _handlers().items():
            if isinstance(handler, _Wrapper):
                _engine.replace_signal_handler(number, handler.handler)
        return _State.held
    finally:
        _State.held = None
        _engine.request_stop(False)


os.register_at_fork(after_in_child=_end_deferral)
