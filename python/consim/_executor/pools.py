"""Reads what an executor reveals about itself, and checks the process in which a task has arrived.

The interface of executors has only `submit`. The pools of concurrent.futures and of loky also have private attributes,
without which consim treats an executor like that of a cluster."""

from __future__ import annotations

import concurrent.futures
import contextlib
import dis
import gc
import io
import multiprocessing
import os
import signal
import socket
import sys
import threading
import time
import types
from typing import Any, NamedTuple

from consim import _engine
from consim._torch import forks

SPAWN = 'pass mp_context=multiprocessing.get_context("spawn") to the pool'
GUARD = (
    'the start methods "spawn" and "forkserver" import the script in each worker, so it must create the pool and call '
    'consim under `if __name__ == "__main__":`'
)
_FILLING = ("add", "append", "extend", "setdefault", "update")
_MAX_DEPTH = 10  # of the references from an object to its thread


def is_process_pool(executor: Any) -> bool:
    """Returns whether the workers are other processes on this machine."""
    return hasattr(executor, "_processes") and hasattr(executor, "_max_workers")


def start_method(executor: Any) -> str:
    """Returns the start method of a pool of concurrent.futures, or ""."""
    context = getattr(executor, "_mp_context", None)
    return str(context.get_start_method()) if context else ""


def prepare(executor: Any) -> None:
    """Rejects what is no executor, and a script that a worker is importing. Starts a pool that forks.

    Call it before planning runs the user's code, which may start threads that a fork wouldn't have."""
    if executor is None:
        return
    if isinstance(executor, type) or not hasattr(executor, "submit"):
        raise _engine.InputError(f"executor: found {executor!r}; expected an object such as ProcessPoolExecutor(4)")
    if is_process_pool(executor) and getattr(multiprocessing.current_process(), "_inheriting", False):
        raise RuntimeError(f"a worker process starts a sweep while it imports the main module; {GUARD}")
    if start_method(executor) == "fork" and not executor._processes:
        for file in (one for one in gc.get_objects() if type(one) in (io.TextIOWrapper, io.BufferedWriter)):
            with contextlib.suppress(OSError, ValueError):  # it is closed
                file.flush()  # or else each worker would write the buffer again
        executor.submit(int)


class Forked(concurrent.futures.ProcessPoolExecutor):
    """A pool of forks of this process as it is now, which end with it. It defers stop signals until `close`."""

    def __init__(self, workers: int) -> None:
        super().__init__(workers, multiprocessing.get_context("fork"), _begin_fork)
        try:
            with forks.starting():
                self.submit(int)
        except OSError:
            _kill(self)
            raise
        self._signals = _engine.CaughtSignals()

    def close(self, kills: bool) -> None:
        """Waits for the tasks that have started, unless it `kills` them."""
        try:
            if kills:  # they ignore the SIGTERM of a broken pool
                _kill(self)
            self.shutdown(cancel_futures=True)
        finally:
            self._signals.close()


def _begin_fork() -> None:
    forks.follow_parent()
    gc.freeze()  # a collection would copy the parent's pages, and flush its files
    with contextlib.suppress(OSError), open("/proc/self/oom_score_adj", "wb") as score:
        score.write(b"1000")  # if memory runs out, the system ends this process rather than its parent
    if torch := sys.modules.get("torch"):
        torch.set_num_threads(1)  # a fork would wait forever for its parent's OpenMP threads


def cores_per_run(executor: Any, runs: int) -> int:
    """Returns each run's share of the cores while `runs` have yet to end, or 0 if the executor may be remote."""
    if not (is_process_pool(executor) or isinstance(executor, concurrent.futures.ThreadPoolExecutor)):
        return 0
    return int(max(1, _engine.usable_cores() // max(1, min(executor._max_workers, runs))))


def kill_if_blocked(executor: Any, tasks: list[Any]) -> None:
    """After a second Ctrl-C, kills a process pool's workers unless the signal ends their tasks too."""
    if is_process_pool(executor) and concurrent.futures.wait([one for one in tasks if not one.cancel()], 3).not_done:
        _kill(executor)


def _kill(pool: Any) -> None:
    for process in list((pool._processes or {}).values()):
        with contextlib.suppress(ProcessLookupError):
            os.kill(process.pid, signal.SIGKILL)


def initialized_names(executor: Any) -> set[str]:
    """Returns the variables that the pool's initializer assigns or fills. Workers keep their own values of these."""
    function = getattr(executor, "_initializer", None)
    code = getattr(getattr(function, "func", function), "__code__", None)
    names, last = set(), ""  # the name in `last[key] = …` and in `last.update(…)`
    for step in dis.get_instructions(code) if code else ():
        if step.opname in ("STORE_GLOBAL", "STORE_ATTR"):
            names.add(step.argval)
        if step.opname in ("STORE_SUBSCR", "STORE_ATTR") or step.argval in _FILLING:
            names.add(last)
        last = step.argval if step.opname in ("LOAD_GLOBAL", "LOAD_ATTR") else last
    return names


def has_callers_environment(executor: Any) -> bool:
    """Returns whether the workers are meant to have the caller's environment variables."""
    return is_process_pool(executor) and not (
        getattr(executor, "_initializer", None) or getattr(executor, "_env", None)
    )


def is_fork() -> bool:
    """Returns whether this process is a worker with a copy of its parent's memory, but without its threads."""
    return getattr(multiprocessing.current_process(), "_start_method", None) in ("fork", "forkserver")


def has_thread(value: Any) -> bool:
    """Returns whether an object holds a thread, as a SummaryWriter does. A fork has only the object."""
    found = {id(value): value}
    for _ in range(_MAX_DEPTH):
        parts = gc.get_referents(*found.values())
        found.update({id(one): one for one in parts if not (callable(one) or isinstance(one, types.ModuleType))})
    return any(isinstance(one, threading.Thread) for one in found.values())


class Usage(NamedTuple):
    """The cores that a run could use, the number of its workers, and when it ran by its machine's clock."""

    place: tuple[str, frozenset[int]]
    workers: int
    start: float
    end: float

    @staticmethod
    def since(start: float, workers: int) -> Usage:
        return Usage((socket.gethostname(), frozenset(os.sched_getaffinity(0))), workers, start, time.monotonic())

    def competes_with(self, other: Usage) -> bool:
        overlaps = self.place == other.place and self.start < other.end and other.start < self.end
        return overlaps and self.workers > 1 and self.workers + other.workers > len(self.place[1])
