"""Packs the arguments of a sweep once for all its tasks, and opens them in a worker for one run."""

from __future__ import annotations

import contextlib
import dataclasses
import fcntl
import gc
import linecache
import os
import pathlib
import sys
import threading
import types
from collections.abc import Iterator, Mapping
from multiprocessing.connection import Connection
from typing import Any, BinaryIO

from consim._executor import modules, pickling, pools, records, settings
from consim._executor.modules import Rejection
from consim._output import relayed_warnings

SUFFIX = ".arrays"

_OF_PYTORCH = "a global hook of PyTorch"  # the name of its settings among the arguments

_open: dict[tuple[int, str], Parcel] = {}  # by process and path
_inherited: dict[int, Inherited] = {}  # by `id`, which a fork keeps


class Parcel:
    """The arguments of a sweep, by name. They are packed only if the executor pickles its tasks. Call `close`.

    Attributes:
        notes: Notes on what packing has lost.
        rejection: The reason why packing has failed, if it has.
    """

    def __init__(self, arguments: Mapping[str, Any], executor: Any, path: str) -> None:
        self._arguments, self._path = dict(arguments), path
        self._initialized = pools.initialized_names(executor)
        self._process, self._modes = settings.of_process(pools.has_callers_environment(executor)), settings.of_thread()
        self._packing = threading.Lock()
        self._packed: _Packed | None = None
        self._file: BinaryIO | None = None
        self.notes: list[str] = []
        self.rejection: Rejection | None = None
        _open[os.getpid(), path] = self

    def __reduce__(self) -> tuple[Any, ...]:
        return _Packed, tuple(vars(self.pack()).values())

    def pack(self) -> _Packed:
        with self._packing:
            if self._packed is None and self.rejection is None:
                try:
                    self._packed = self._pack()
                except Rejection as error:
                    self.rejection = error
            if self._packed is None:
                raise Rejection(str(self.rejection))
            return self._packed

    def close(self) -> None:
        with self._packing:
            _open.pop((os.getpid(), self._path), None)
            self._packed, self.rejection = None, self.rejection or Rejection("executor: the sweep has ended")
            if self._file is not None:
                pathlib.Path(self._path).unlink(missing_ok=True)
                with contextlib.suppress(OSError):  # a full disk has been reported
                    self._file.close()

    @contextlib.contextmanager
    def opened(self, report: Report) -> Iterator[tuple[dict[str, Any], dict[str, Any]]]:
        """Yields the arguments and the modes of the caller's thread."""
        yield self._arguments, self._modes

    def _pack(self) -> _Packed:
        pickler = _pickled({**self._arguments, _OF_PYTORCH: settings.of_pytorch()})
        if pickler.drops_compiled:
            self.notes.append("model: pickling undoes its compile() for the executor; pass a function that makes it")
        spans = self._write(pickler.buffers) if pickler.buffers else []
        code = pickler.names, pickler.sources, self._initialized
        return _Packed(pickler.stream.getvalue(), self._path, spans, pickler.passed, *code, self._process, self._modes)

    def _write(self, buffers: list[memoryview]) -> list[pickling.Span]:
        try:
            self._file = open(self._path, "wb")
            with contextlib.suppress(OSError):  # a file system without locks
                fcntl.flock(self._file, fcntl.LOCK_EX)
            return pickling.write(buffers, self._file)
        except OSError as error:
            raise Rejection(
                f"executor: {sum(one.nbytes for one in buffers) / 1e6:.0f} MB of arrays for the workers can't be "
                f"written to {os.path.dirname(self._path)}: {error.strerror}; choose another output_dir, or pass a "
                "Dataset that reads its own files"
            ) from error


class Inherited:
    """Stands for a `Parcel` on a pool that is forked after its creation, and so has the arguments and the modes."""

    def __init__(self, arguments: Mapping[str, Any]) -> None:
        self._arguments = dict(arguments)
        _inherited[id(self)] = self

    def __reduce__(self) -> tuple[Any, ...]:
        return _of_parent, (id(self),)

    def close(self) -> None:
        _inherited.pop(id(self), None)

    @contextlib.contextmanager
    def opened(self, report: Report) -> Iterator[tuple[dict[str, Any], dict[str, Any]]]:
        with relayed_warnings.recording(report.warnings):
            yield self._arguments, {}


def _of_parent(key: int) -> Inherited:
    return _inherited[key]


def remove_abandoned(folder: pathlib.Path) -> None:
    """Deletes the arrays of sweeps that were killed, and so hold no lock on them."""
    for path in folder.glob(f".sweep-*{SUFFIX}"):
        with contextlib.suppress(OSError), open(path, "r+b") as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if path.stat().st_size:  # an empty one is about to be locked
                path.unlink()


class _Pickler(modules.Pickler):
    """Leaves pipes and shared tensors in `passed`, since only the executor's own pickler keeps them connected."""

    def __init__(self, stand_ins: Mapping[int, Any]) -> None:
        super().__init__(stand_ins)
        self.passed: dict[int, Any] = {}

    def persistent_id(self, value: Any) -> Any:
        if issubclass(type(value), Connection) or pickling.is_shared_tensor(value):
            self.passed[id(value)] = value
            return id(value)
        return super().persistent_id(value)


class _WithoutCode(_Pickler):
    def persistent_id(self, value: Any) -> Any:
        return 0 if type(value) is types.FunctionType else super().persistent_id(value)


def _pickled(arguments: Mapping[str, Any]) -> _Pickler:
    """Tries again without the variables that can't be pickled. Raises Rejection if an argument itself can't be."""
    own: dict[int, modules.Own] = {}
    while True:
        try:
            (pickler := _Pickler(own)).dump_with_modules(arguments)
            return pickler
        except Exception as error:
            variables = [(key, one) for key, one in pickler.variables() if id(one) not in own]
            others, known = {id(one): 0 for _, one in variables}, len(own)
            for key, one in variables:
                if _fails(_WithoutCode({**others, **own, id(one): None}), one):
                    own[id(one)] = key
            if len(own) == known:
                name = next((name for name, one in arguments.items() if _fails(_Pickler(own), one)), "your code")
                advice = "pass a function that returns the model" if name == "model" else modules.ADVICE
                raise Rejection(f"executor: {name} can't be sent to a worker: {error}; {advice}") from error


def _fails(pickler: _Pickler, value: Any) -> bool:
    try:
        pickler.dump(value)
    except Exception:
        return True
    return False


@dataclasses.dataclass
class Report:
    """What a worker tells the caller besides the outcome of its run.

    Attributes:
        notes: Notes on what the run has recorded in the worker's memory or files.
        warnings: The warnings of the user's code.
    """

    notes: list[str] = dataclasses.field(default_factory=list)
    warnings: list[relayed_warnings.Relayed] = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class _Packed:
    """A `Parcel` after pickling."""

    stream: bytes
    path: str
    spans: list[pickling.Span]
    passed: dict[int, Any]
    names: set[str]  # that the code uses
    sources: dict[str, list[str]]
    initialized: set[str]
    process: dict[str, Any]
    modes: dict[str, Any]

    @contextlib.contextmanager
    def opened(self, report: Report) -> Iterator[tuple[dict[str, Any], dict[str, Any]]]:
        """Yields the arguments and the modes of the caller's thread, in a process that is set up like the caller's."""
        if (original := _open.get((os.getpid(), self.path))) is not None:  # it hasn't left the calling process
            with original.opened(report) as contents:
                yield contents
            return
        with contextlib.ExitStack() as stack:
            receiver = modules.Receiver(self.names, self.initialized, stack)
            arguments, copies = self._unpack(receiver, stack)
            if threading.current_thread() is threading.main_thread():
                stack.enter_context(relayed_warnings.recording(report.warnings))
            else:
                stack.pop_all()  # other threads may be executing runs of the same sweep
            with records.watched(copies, receiver.own, report.notes):
                yield arguments, self.modes

    def _unpack(self, receiver: modules.Receiver, stack: contextlib.ExitStack) -> tuple[dict[str, Any], list[Any]]:
        """Returns the arguments, and all objects that were unpickled."""
        settings.apply_to_process(self.process, stack)
        if self.spans:
            gc.collect()  # the previous run's copy has cycles
        if torch := sys.modules.get("torch"):  # a fork would wait forever for its parent's OpenMP threads
            stack.callback(torch.set_num_threads, torch.get_num_threads())
            torch.set_num_threads(1)

        def find(key: Any) -> Any:
            return self.passed[key] if isinstance(key, int) else receiver.find(key)

        try:
            (arguments, *pairs), copies = pickling.loads(self.stream, self.path, self.spans, find)
        except Rejection:
            raise
        except Exception as error:
            raise Rejection(
                f"executor: a worker can't unpickle the arguments: {type(error).__name__}: {error}; it needs the same "
                "version of Python, and access to your modules and to output_dir"
            ) from error
        receiver.assign(pairs)
        linecache.cache.update({file: (0, None, lines, file) for file, lines in self.sources.items() if lines})
        settings.apply_to_pytorch(arguments.pop(_OF_PYTORCH), stack)
        return arguments, copies
