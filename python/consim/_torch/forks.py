"""Starts worker processes by forking, and asks questions in a fork.

There they can't initialize CUDA for the caller, whose later forks would fail."""

from __future__ import annotations

import contextlib
import fcntl
import multiprocessing
import os
import signal
import threading
import time
import warnings
from collections.abc import Callable, Iterator

from consim._torch import signals

_TIMEOUT = 60  # seconds; a fork hangs if it copies a lock that another thread holds
MAX_ANSWER = 254
_FAILED = MAX_ANSWER + 1


@contextlib.contextmanager
def starting() -> Iterator[None]:
    """Fork in this block, and call `follow_parent` first in the fork."""
    with signals.blocked_in_forks(), warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".*use of fork", DeprecationWarning)  # of Python 3.12, if it has threads
        yield


def follow_parent() -> None:
    """Leaves signals to the parent. The kernel kills this process, even if it is blocked, when the parent has ended."""
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)
    signals.leave_to_parent()
    if parent := multiprocessing.parent_process():
        with contextlib.suppress(OSError):
            fcntl.fcntl(parent.sentinel, fcntl.F_SETOWN, os.getpid())
            fcntl.fcntl(parent.sentinel, fcntl.F_SETSIG, signal.SIGKILL)
            fcntl.fcntl(parent.sentinel, fcntl.F_SETFL, os.O_ASYNC)


def ask(question: Callable[[], int]) -> int | None:
    """Returns an answer from 0 to MAX_ANSWER, or None if the question has raised an exception."""
    children: list[int] = []

    def fork() -> None:
        if child := os.fork():
            return children.append(child)
        try:
            os._exit(question())
        finally:
            os._exit(_FAILED)

    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # Python 3.12 warns of all forks with threads
        (thread := threading.Thread(target=fork)).start()  # a new thread has neither modes nor OpenMP workers
        thread.join()
    end = time.monotonic() + _TIMEOUT
    while children and not (ended := os.waitpid(children[0], os.WNOHANG))[0]:
        time.sleep(0.002)
        if time.monotonic() > end:
            os.kill(children[0], signal.SIGKILL)
    code = os.waitstatus_to_exitcode(ended[1]) if children else _FAILED
    return code if 0 <= code < _FAILED else None


def can_train() -> bool:
    """Returns whether a fork of this process can use autograd, and any GPU that the machine has."""
    import torch

    def try_both() -> bool:
        if torch.cuda._is_in_bad_fork() and torch.cuda.device_count():
            return False
        torch.zeros(1, requires_grad=True).sum().backward()
        return True

    return not torch.cuda.is_initialized() and bool(ask(try_both))
