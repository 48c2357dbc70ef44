"""Computes gradients in worker processes.

Python runs one thread at a time, and PyTorch has one random generator for all threads. So most models are faster
in processes (_task/parallelism.py). A process is forked with the model and the data in its memory. It maps the engine's
large rows, and smaller ones are copied through shared memory. A node stays in one process. It may get its batches
from the calling process (ordered_reading.py)."""

from __future__ import annotations

import atexit
import contextlib
import faulthandler
import fcntl
import functools
import gc
import itertools
import mmap
import multiprocessing
import operator
import os
import pickle
import re
import signal
import socket
import stat
import threading
import time
import traceback
import weakref
from collections.abc import Callable, Iterator
from multiprocessing import reduction
from multiprocessing.connection import Connection
from multiprocessing.process import BaseProcess
from typing import Any, Protocol

import numpy
import torch

from consim import _engine
from consim._gradients.evaluator import keep_averaged
from consim._gradients.watchdog import Frames, Watchdog
from consim._gradients.worker import Worker
from consim._output import relayed_warnings, step_values
from consim._state import mapped_rows, memory_files
from consim._state.replica import Rows
from consim._state.replicas import Replicas
from consim._torch import forks, torch_state

_forking = threading.Lock()
_ends: set[Connection] = set()  # this process's ends of the pipes to all workers
_START_TIMEOUTS = (2.0, 10.0, 60.0)  # in seconds, for successive attempts
_WRITE_STACK = signal.SIGRTMAX  # makes a worker write its stack to a file


@atexit.register
def _close_ends() -> None:
    """Closes the pipes, which ends the workers. Python would otherwise wait for them forever at exit."""
    for end in _ends:
        end.close()


def _start(target: Callable[..., None], *arguments: Any) -> tuple[BaseProcess, Connection]:
    """Runs `target(connection, *arguments)` in a fork. Returns the process and the other end of the connection.

    A fork deadlocks at once if it copies a lock that another thread holds, as early releases of Python 3.10 and 3.11 do
    with their list of threads (CPython's gh-112275). So a fork that doesn't report in time is replaced."""
    for timeout in _START_TIMEOUTS:
        # No optimizer or rule may be running, since the child would inherit the locks of PyTorch that it holds.
        with torch_state.alone(), _forking, forks.starting():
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
    forks.follow_parent()
    connection.send("started")
    target(connection, *arguments)


def _receive(process: BaseProcess, connection: Connection) -> Any:
    try:
        return pickle.loads(connection.recv_bytes())
    except (EOFError, OSError):
        if _engine.runs_are_abandoned():
            raise KeyboardInterrupt from None
        process.join(5)
        raise RuntimeError(
            f"a worker process ended with exit code {process.exitcode}; "
            "−9 usually means that the machine ran out of memory, so use fewer threads"
        ) from None


def _stop(process: BaseProcess, connection: Connection, timeout: float = 1) -> None:
    _ends.discard(connection)
    connection.close()
    process.join(timeout)
    process.kill()
    process.join(5)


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


@contextlib.contextmanager
def _socket_of(connection: Connection) -> Iterator[socket.socket]:
    end = socket.socket(fileno=connection.fileno())
    try:
        end.setblocking(True)  # socket.setdefaulttimeout would change the connection's mode
        yield end
    finally:
        end.detach()


def _send_files(connection: Connection, descriptors: list[int]) -> None:
    if descriptors:
        with _socket_of(connection) as end:
            reduction.sendfds(end, descriptors)


def _files(connection: Connection, count: int) -> list[int]:
    if count == 0:
        return []
    with _socket_of(connection) as end:
        return reduction.recvfds(end, count)


def _shared(size: int) -> numpy.ndarray:
    return numpy.frombuffer(mmap.mmap(-1, 4 * max(size, 1)), numpy.float32, size)


class Training(Protocol):
    """The parts of a training.Training that a worker process needs."""

    evaluated: list[Rows] | None
    replicas: Replicas
    threads_per_gradient: int
    watchdog: Watchdog

    def make_local_worker(self) -> Worker: ...


class Pool:
    """The processes of a run, which start when they are first needed. Nodes are spread over `hosts` of them."""

    def __init__(self, training: Training) -> None:
        self.training, self.hosts = weakref.proxy(training), 0
        self._processes: dict[int, Process] = {}
        self._workers: weakref.WeakValueDictionary[int, ProcessWorker] = weakref.WeakValueDictionary()
        self._lock = threading.Lock()

    def process(self, index: int) -> Process:
        with self._lock:
            if index not in self._processes:
                self._processes[index] = Process(self.training)
            return self._processes[index]

    def make_worker(self) -> ProcessWorker:
        with self._lock:
            index = next(i for i in itertools.count() if i not in self._workers)
            return self._workers.setdefault(index, ProcessWorker(self, index))

    def started(self) -> list[Process]:
        return list(self._processes.values())

    def close(self) -> None:
        while self._processes:
            self._processes.popitem()[1].close()


class ProcessWorker:
    """Has the methods of a worker.Worker. Work on a copy goes to its own process, and a node's step to the node's."""

    mlp = None

    def __init__(self, pool: Pool, index: int) -> None:
        self._pool, self._index = pool, index

    def metrics(self, seed: int) -> Any:
        return self._pool.process(self._index).call("metrics", seed)

    def __getattr__(self, method: str) -> Callable[..., Any]:
        def call(arrays: Any, *arguments: Any) -> Any:
            rows, pool = Rows.of(arrays), self._pool
            if method == "evaluate":
                keep_averaged(pool.training.evaluated, rows, *arguments[2:])
            index = rows.choice.node % pool.hosts if rows.choice.is_own and pool.hosts else self._index
            return pool.process(index).call(method, rows, *arguments)

        return call


class Process:
    """A worker in another process. It has the methods of that worker's nodes.LocalNodes."""

    def __init__(self, training: Training) -> None:
        first = training.replicas.first
        self._rows: Any = Rows(_shared(first.size), _shared(first.state.size), _shared(first.size))
        self._common, self._lock = training.replicas.common, threading.Lock()
        self._training, self._is_computing = training, False
        self._stack = memory_files.create("consim-stack")
        weakref.finalize(self, os.close, self._stack)
        with self._common.turn:  # no replica may be active in the fork
            self._process, self._connection = _start(_serve, training, self._rows, self._stack)
        self.close = weakref.finalize(self, _stop_own, os.getpid(), self._process, self._connection)

    def cpu_seconds(self) -> float | None:
        with contextlib.suppress(OSError), open(f"/proc/{self._process.pid}/stat", "rb") as file:
            ticks = sum(map(int, file.read().rpartition(b")")[2].split()[11:15]))
            return ticks / os.sysconf("SC_CLK_TCK") if self._is_computing else None
        return None

    def frames(self) -> Frames:
        begin = os.fstat(self._stack).st_size
        with contextlib.suppress(OSError):
            if self._process.pid and self.close.alive:
                os.kill(self._process.pid, _WRITE_STACK)
        time.sleep(0.5)
        threads = os.pread(self._stack, 1 << 20, begin).decode(errors="replace").split("\n\n")
        text = next((one for one in threads if _answer_calls.__name__ in one), threads[0])
        return [(file, int(line), name) for file, line, name in re.findall(r'File "(.*)", line (\d+) in (.*)', text)]

    def abandon(self) -> None:
        self._process.kill()

    def __getattr__(self, method: str) -> Callable[..., Any]:
        return functools.partial(self.call, f"nodes.{method}")

    def call(self, method: str, first: Any, *others: Any) -> Any:
        """If `first` is Rows, the process maps its arrays, or gets them through shared memory."""
        count = (3 if method in _READS_OUT or 2 in _WRITTEN.get(method, ()) else 2) if isinstance(first, Rows) else 0
        places = {i: place for i in range(count) if (place := mapped_rows.place_of(first[i]))}
        request = method, count, {i: one.offset for i, one in places.items()}, first.choice if count else first, others
        with self._lock:
            for i in range(count if method in _READS_OUT else min(count, 2)):
                if i not in places:
                    self._rows[i][:] = first[i]
            with contextlib.suppress(OSError):  # _receive reports why the process is gone
                self._connection.send_bytes(pickle.dumps(request))
                _send_files(self._connection, [one.descriptor for one in places.values()])
            try:
                self._is_computing = True
                answer, error, notes, unread, names, warned = _receive(self._process, self._connection)
                self._is_computing = False
            except KeyboardInterrupt:  # the process is in the middle of a call, so it can't take another
                self.abandon()
                self._training.watchdog.abandon()
                raise
            for i in _WRITTEN.get(method, ()) if error is None else ():
                if i not in places:
                    first[i][:] = self._rows[i]
        self._common.params.unread &= unread
        self._common.findings.value_names.seen.update(names)
        for note in notes:
            self._common.findings.note(note)
        for warning in warned:
            warning.issue()
        if error is not None:
            raise error
        return answer


_READS_OUT = ("hessian_product", "nodes.update")
# The fields of Rows that each method changes.
_WRITTEN = {
    "gradient": (1, 2),
    "statistics": (1,),
    "sample_gradient": (2,),
    "hessian_product": (2,),
    "nodes.update": (0, 1),
    "nodes.call_round_hook": (0, 1),
}


def _stop_own(parent: int, process: BaseProcess, connection: Connection) -> None:
    if os.getpid() == parent:
        _stop(process, connection)


def _serve(connection: Connection, training: Training, rows: Rows, stack: int) -> None:
    """Serves calls until the pipe is closed."""
    faulthandler.register(_WRITE_STACK, stack)
    gc.freeze()  # a collection would write to the parent's objects, and so copy their pages
    _detach_files(but=stack)
    mapped_rows.forget_engine()
    step_values.is_worker_process = True
    training.replicas.common.turn = contextlib.nullcontext()
    warned: list[relayed_warnings.Relayed] = []
    with relayed_warnings.recording(warned):
        if training.threads_per_gradient == 1:
            _answer_calls(training, connection, rows, warned)
            return
        # The forking thread may own a pool of OpenMP threads, which it would wait for forever. A new one has its own.
        thread = threading.Thread(target=_answer_calls, args=(training, connection, rows, warned))
        thread.start()
        thread.join()


def _answer_calls(training: Training, connection: Connection, rows: Rows, warned: list[Any]) -> None:
    worker, notes = training.make_local_worker(), training.replicas.findings.notes
    names = training.replicas.findings.value_names.seen
    while True:
        known = len(notes)
        with contextlib.ExitStack() as mappings:
            try:
                method, count, offsets, first, others = pickle.loads(connection.recv_bytes())
                places = dict(zip(offsets, map(mapped_rows.Place, _files(connection, len(offsets)), offsets.values())))
            except (EOFError, OSError):
                return
            try:
                first = _rows_of_call(rows._replace(choice=first), places, mappings) if count else first
                reply: tuple[Any, Exception | None] = (operator.attrgetter(method)(worker)(first, *others), None)
            except Exception as error:
                reply = (None, _as_sent(error))
            del first
        news = notes[known:], training.replicas.common.params.unread, names, warned
        with contextlib.suppress(OSError):  # the parent has exited
            connection.send_bytes(pickle.dumps((*reply, *news)))
        warned.clear()


def _rows_of_call(shared: Any, places: dict[int, mapped_rows.Place], mappings: contextlib.ExitStack) -> Rows:
    fields = list(shared)
    for i, place in places.items():
        mappings.callback(os.close, place.descriptor)
        fields[i] = mappings.enter_context(mapped_rows.received(place, len(shared[i])))
    return Rows(*fields)


def _detach_files(but: int) -> None:
    """Forked processes share the position in each open file, so one's seek would disturb another's read.

    Each readable file is reopened at its position. Lock files are closed, so that their locks end with the parent."""
    for descriptor in map(int, os.listdir("/proc/self/fd")):
        path = f"/proc/self/fd/{descriptor}"
        with contextlib.suppress(OSError):
            flags = fcntl.fcntl(descriptor, fcntl.F_GETFL)
            is_readable = flags & os.O_ACCMODE != os.O_WRONLY and stat.S_ISREG(os.fstat(descriptor).st_mode)
            if os.readlink(path).endswith(".lock"):
                os.close(descriptor)
            elif descriptor > 2 and descriptor != but and is_readable:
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
