"""Computes gradients in worker processes.

Python runs one thread at a time, and PyTorch has one random generator for all threads. So models that spend their time
in Python, draw random numbers or can't be copied are faster in processes. A process is forked with the model and the
data in its memory; parameters and gradients travel through shared memory."""

from __future__ import annotations

import atexit
import contextlib
import fcntl
import functools
import mmap
import multiprocessing
import os
import pickle
import signal
import stat
import threading
import traceback
import warnings
from collections.abc import Callable
from multiprocessing.connection import Connection
from multiprocessing.process import BaseProcess
from typing import Any, Protocol

import numpy
import torch

from consim._gradients.worker import Worker
from consim._state.replica import Rows
from consim._state.replicas import Replicas
from consim._torch import torch_state

_forking = threading.Lock()
_ends: set[Connection] = set()  # this process's ends of the pipes to all workers
_START_TIMEOUTS = (2.0, 10.0, 60.0)  # in seconds, for successive attempts


@atexit.register
def _close_ends() -> None:
    """Closes the pipes, which ends the workers. Python would otherwise wait for them forever at exit."""
    for end in _ends:
        end.close()


def _start(target: Callable[..., None], *arguments: Any) -> tuple[BaseProcess, Connection]:
    """Runs `target(connection, *arguments)` in a fork. Returns the process and the other end of the connection.

    A fork deadlocks at once if it copies a lock that another thread holds, as early releases of Python 3.9 to 3.11 do
    with their list of threads (CPython's gh-112275). So a fork that doesn't report in time is replaced."""
    for timeout in _START_TIMEOUTS:
        # No optimizer or rule may be running, since the child would inherit the locks of PyTorch that it holds.
        with torch_state.alone(), _forking, warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)  # Python 3.12 warns of all forks with threads
            ours, theirs = multiprocessing.Pipe()
            _ends.add(ours)
            process = multiprocessing.get_context("fork").Process(target=_main, args=(theirs, target, arguments))
            process.start()
            theirs.close()
        if ours.poll(timeout):
            _receive(process, ours)
            return process, ours
        _stop(process, ours, timeout=0)
    raise RuntimeError(
        f"a worker process didn't start in {len(_START_TIMEOUTS)} attempts; another thread probably holds a lock that "
        "it needs, and threads=1 runs without worker processes"
    )


def _main(connection: Connection, target: Callable[..., None], arguments: tuple[Any, ...]) -> None:
    _close_ends()  # the fork's copies would keep the pipes open
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)  # the parent handles these
    connection.send("started")
    target(connection, *arguments)


def _receive(process: BaseProcess, connection: Connection) -> Any:
    try:
        return connection.recv()
    except (EOFError, OSError):
        process.join(5)
        raise RuntimeError(
            f"a worker process ended with exit code {process.exitcode}; "
            "−9 usually means that the machine ran out of memory"
        ) from None


def _stop(process: BaseProcess, connection: Connection, timeout: float = 1) -> None:
    _ends.discard(connection)
    connection.close()
    process.join(timeout)
    process.kill()


def start_autograd() -> None:
    """The first backward pass starts a thread for each device, and forks can't train after that.

    torch.compile registers a placeholder device, so the first backward pass has to come before it."""
    torch.zeros(1, requires_grad=True).sum().backward()


@functools.cache
def can_train_in_forks() -> bool:
    """Returns whether a forked process can run autograd, which is settled once `start_autograd` has run.

    It can't if torch.compile ran first, or if the build has a placeholder device, as Debian's PyTorch 2.6 does."""
    process, connection = _start(_try_autograd)
    try:
        return connection.recv()
    except EOFError:
        return False
    finally:
        _stop(process, connection, timeout=0)


def _try_autograd(connection: Connection) -> None:
    with contextlib.suppress(Exception), torch.inference_mode(False), torch.enable_grad():
        start_autograd()
        connection.send(True)


os.register_at_fork(after_in_child=can_train_in_forks.cache_clear)


def _shared(size: int) -> numpy.ndarray:
    return numpy.frombuffer(mmap.mmap(-1, 4 * max(size, 1)), numpy.float32, size)


class Training(Protocol):
    """The parts of a training.Training that a worker process needs."""

    initial_buffers: numpy.ndarray
    replicas: Replicas
    threads_per_gradient: int

    def make_local_worker(self) -> Worker: ...


class ProcessWorker:
    """A worker.Worker in another process, with the same methods."""

    def __init__(self, training: Training) -> None:
        parameters, state = len(training.replicas.first.row), training.initial_buffers.size
        self._rows = Rows(_shared(parameters), _shared(state), _shared(parameters))
        self._findings = training.replicas.findings
        self._process, self._connection = _start(_serve, training, self._rows)

    def close(self) -> None:
        _stop(self._process, self._connection)

    def __del__(self) -> None:
        if hasattr(self, "_process"):
            self.close()

    def gradient(self, arrays: Any, *arguments: Any) -> Any:
        return self._call("gradient", Rows(*arrays), arguments)

    def evaluate(self, arrays: Any, *arguments: Any) -> Any:
        return self._call("evaluate", Rows(*arrays), arguments)

    def metrics(self, seed: int) -> Any:
        return self._call("metrics", None, (seed,))

    def translate(self, arrays: Any, *arguments: Any) -> Any:
        return self._call("translate", Rows(*arrays), arguments)

    def statistics(self, arrays: Any, *arguments: Any) -> Any:
        return self._call("statistics", Rows(*arrays), arguments)

    def sample_gradient(self, arrays: Any, *arguments: Any) -> Any:
        return self._call("sample_gradient", Rows(*arrays), arguments)

    def hessian_product(self, arrays: Any, *arguments: Any) -> Any:
        self._rows.out[:] = Rows(*arrays).out
        return self._call("hessian_product", Rows(*arrays), arguments)

    def verify(self) -> None:
        if not self._connection.closed:
            self._call("verify", None, ())

    def _call(self, method: str, rows: Rows | None, arguments: tuple[Any, ...]) -> Any:
        if rows is not None:
            self._rows.parameters[:] = rows.parameters
            self._rows.state[:] = rows.state
        with contextlib.suppress(OSError):  # _receive reports why the process is gone
            self._connection.send((method, rows is not None, arguments))
        answer, error, notes = _receive(self._process, self._connection)
        for note in notes:
            self._findings.note(note)
        if error is not None:
            self.close()  # the error keeps this object alive
            raise error
        if rows is not None and rows.out.size > 0:
            rows.out[:] = self._rows.out
        if rows is not None and method in ("gradient", "statistics"):
            rows.state[:] = self._rows.state
        return answer


def _serve(connection: Connection, training: Training, rows: Rows) -> None:
    """Serves calls until the pipe is closed, which also happens if the parent dies."""
    _detach_files()
    if training.threads_per_gradient == 1:
        _answer_calls(training, connection, rows)
        return
    # The forking thread may own a pool of OpenMP threads, which it would wait for forever. A new thread starts its own.
    thread = threading.Thread(target=_answer_calls, args=(training, connection, rows))
    thread.start()
    thread.join()


def _answer_calls(training: Training, connection: Connection, rows: Rows) -> None:
    worker, notes = training.make_local_worker(), training.replicas.findings.notes
    while True:
        try:
            method, has_rows, arguments = connection.recv()
        except (EOFError, OSError):
            return
        known, arguments = len(notes), (rows, *arguments) if has_rows else arguments
        try:
            reply: tuple[Any, Exception | None] = (getattr(worker, method)(*arguments), None)
        except Exception as error:
            reply = (None, _as_sent(error))
        with contextlib.suppress(OSError):  # the parent has exited
            connection.send((*reply, notes[known:]))


def _detach_files() -> None:
    """Forked processes share the position in each open file, so one's seek would disturb another's read.

    Each readable file is reopened at its position. Lock files are closed, so that their locks end with the parent."""
    for descriptor in map(int, os.listdir("/proc/self/fd")):
        path = f"/proc/self/fd/{descriptor}"
        with contextlib.suppress(OSError):
            flags = fcntl.fcntl(descriptor, fcntl.F_GETFL)
            is_readable = flags & os.O_ACCMODE != os.O_WRONLY and stat.S_ISREG(os.fstat(descriptor).st_mode)
            if os.readlink(path).endswith(".lock"):
                os.close(descriptor)
            elif descriptor > 2 and is_readable:
                own = os.open(path, flags & (os.O_ACCMODE | os.O_APPEND))
                os.lseek(own, os.lseek(descriptor, 0, os.SEEK_CUR), os.SEEK_SET)
                os.dup2(own, descriptor, os.get_inheritable(descriptor))
                os.close(own)


def _as_sent(error: Exception) -> Exception:
    """Prepares an error for the parent process: picklable, and with the worker's traceback where Python allows."""
    text = "".join(traceback.format_exception(type(error), error, error.__traceback__))
    try:
        pickle.loads(pickle.dumps(error))
    except Exception:
        return RuntimeError(text)
    if hasattr(error, "add_note"):
        error.add_note(f"In another process:\n{text}")
    return error
