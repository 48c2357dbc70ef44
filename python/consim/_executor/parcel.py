"""Packs the arguments of a sweep once for all its tasks, and opens them in a worker for one run.

The worker gets copies of the module variables that the user's code reads, with the values that they have when the
sweep is called. A variable that can't be pickled, such as a file or a writer, is taken from the worker's own module
instead, if it has a working one. So is a variable that the pool's initializer writes."""

from __future__ import annotations

import contextlib
import dataclasses
import fcntl
import gc
import importlib
import os
import pathlib
import re
import socket
import sys
import threading
import types
from collections.abc import Iterator, Mapping
from multiprocessing.connection import Connection
from typing import Any, BinaryIO, NamedTuple

from consim import _engine
from consim._executor import pickling, pools, settings
from consim._executor.references import Found, References, Variable, is_module, is_shared_tensor, is_sink
from consim._output import relayed_warnings

SUFFIX = ".arrays"

_ADVICE = (
    "create it where it is used, in a function with @functools.cache, so that each worker has its own; to record "
    "numbers, call consim.log in the step"
)
_MISSING: Any = object()
_open: dict[tuple[int, str], Parcel] = {}  # by process and path


class Rejection(_engine.InputError):
    """An executor can't run the sweep as this process would."""


class _Own(NamedTuple):
    """Stands for the worker's own value of a variable. `name` and `kind` describe its part that can't be pickled."""

    variable: Variable
    name: str
    kind: str
    is_written: bool  # then the code may create that part on demand
    addresses: tuple[int, int]  # the `id` of the module and of the value, which a fork keeps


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
        pytorch = settings.of_pytorch()
        references = References({**self._arguments, "a global hook of PyTorch": list(pytorch.values())})
        self.notes += [
            f"{one.name}: pickling undoes its compile() for the executor; pass a function that makes the model"
            for one in references.found
            if is_module(one.value) and vars(one.value).get("_compiled_call_impl")
        ][:1]
        # Only the executor's own pickler can pass these on in working order.
        passed = [one.value for one in references.found if _is_channel(one)]
        stand_ins: dict[int, Any] = {id(one): i for i, one in enumerate(passed)}
        variables = {
            (module, name): value
            for (module, name), value in references.variables.items()
            if module != "__main__" and name not in self._initialized and not isinstance(value, types.ModuleType)
        }
        main = types.FunctionType(_nothing.__code__, vars(sys.modules["__main__"]))  # to find the copy of its globals
        content = self._arguments, pytorch, variables, main
        try:
            stream, buffers, _ = pickling.dumps(content, stand_ins)
        except Exception:
            stand_ins.update(_unpicklable_variables(references, stand_ins))
            try:
                stream, buffers, _ = pickling.dumps(content, stand_ins)
            except Exception as error:
                name, kind = _unpicklable_part(references.found, stand_ins)
                advice = "pass a function that returns the model" if re.match(r"model\b", name) else _ADVICE
                raise Rejection(f"executor: {name} ({kind}) can't be sent to a worker: {error}; {advice}") from error
        parts = pickling.dumps(self._arguments, stand_ins)[2] if variables else set()
        aliases = [key for key, value in variables.items() if id(value) in parts]
        spans = self._write(buffers) if buffers else []
        return _Packed(stream, self._path, spans, passed, aliases, self._initialized, self._process, self._modes)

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


def remove_abandoned(folder: pathlib.Path) -> None:
    """Deletes the arrays of sweeps that were killed, and so hold no lock on them."""
    for path in folder.glob(f".sweep-*{SUFFIX}"):
        with contextlib.suppress(OSError), open(path, "r+b") as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if path.stat().st_size:  # an empty one is about to be locked
                path.unlink()


def _nothing() -> None:
    pass


def _is_channel(found: Found) -> bool:
    is_connection = issubclass(type(found.value), (Connection, socket.socket))
    return not found.library_depth and (is_connection or (not found.is_input and is_shared_tensor(found.value)))


def _can_pickle(value: Any, stand_ins: Mapping[int, Any]) -> bool:
    with contextlib.suppress(Exception):
        pickling.dumps(value, stand_ins)
        return True
    return False


def _unpicklable_variables(references: References, stand_ins: Mapping[int, Any]) -> dict[int, _Own]:
    """Returns the variables that can't be pickled even without the other variables that they refer to."""
    others, own = {**dict.fromkeys(map(id, references.variables.values()), 0), **stand_ins}, {}
    for (module, name), value in references.variables.items():
        without_others = {key: one for key, one in others.items() if key != id(value) or key in stand_ins}
        if not _can_pickle(value, without_others):
            part = _unpicklable_part(References({name: value}).found, without_others)
            addresses = id(sys.modules.get(module)), id(value)
            own[id(value)] = _Own((module, name), *part, name in references.written, addresses)
    return own


def _unpicklable_part(found: list[Found], stand_ins: Mapping[int, Any]) -> tuple[str, str]:
    """Returns the name and the class of the innermost object that the user knows and that can't be pickled."""
    for one in reversed(found):
        if not one.library_depth and not _can_pickle(one.value, stand_ins):
            return one.name, type(one.value).__name__
    return "an argument", "of unknown type"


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
    passed: list[Any]
    aliases: list[Variable]  # variables whose values are also parts of the arguments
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
            arguments = self._unpack(stack)
            if threading.current_thread() is threading.main_thread():
                stack.enter_context(relayed_warnings.recording(report.warnings))
            else:
                stack.pop_all()  # other threads may be executing runs of the same sweep
            states = _usable_references(arguments).states()
            try:
                yield arguments, self.modes
            finally:
                report.notes += _notes_on_records(References(arguments), states)

    def _unpack(self, stack: contextlib.ExitStack) -> dict[str, Any]:
        settings.apply_to_process(self.process, stack)
        if self.spans:
            gc.collect()  # the previous run's copy has cycles
        if torch := sys.modules.get("torch"):  # a fork would wait forever for its parent's OpenMP threads
            stack.callback(torch.set_num_threads, torch.get_num_threads())
            torch.set_num_threads(1)
        try:
            arguments, pytorch, variables, main = pickling.loads(self.stream, self.path, self.spans, self._find)
        except Rejection:
            raise
        except Exception as error:
            raise Rejection(
                f"executor: a worker can't unpickle the arguments: {type(error).__name__}: {error}; it needs the same "
                "version of Python, and access to your modules and to output_dir"
            ) from error
        settings.apply_to_pytorch(pytorch, stack)
        for name, value in list(vars(sys.modules["__main__"]).items()):
            if name in self.initialized or name not in main.__globals__:
                main.__globals__[name] = value
        for (module, name), value in variables.items():
            if module in sys.modules or _can_import(module):
                _assign(vars(sys.modules[module]), name, value, (module, name) in self.aliases, stack)
        return dict(arguments)

    def _find(self, key: int | _Own) -> Any:
        if isinstance(key, int):
            return self.passed[key]
        module, name = key.variable
        value = getattr(owner := importlib.import_module(module), name, _MISSING)
        is_made_here = value is not _MISSING and (key.is_written or name in self.initialized)
        is_outdated = pools.is_fork() and id(owner) == key.addresses[0] and id(value) != key.addresses[1]
        has_part = any(type(one.value).__name__ == key.kind for one in References({name: value}).found)
        if is_made_here or (has_part and not is_outdated):
            return value
        raise Rejection(
            f"executor: {key.name} ({key.kind}) can't be pickled, and the workers don't have their own; {_ADVICE}"
        )


def _can_import(module: str) -> bool:
    with contextlib.suppress(ImportError, ValueError):  # then its functions have come by value, with their variables
        return bool(importlib.import_module(module))
    return False


def _assign(namespace: dict[str, Any], name: str, value: Any, is_alias: bool, stack: contextlib.ExitStack) -> None:
    """Gives a module's variable the caller's value. An equal value stays, since other objects may refer to it."""
    own = namespace.get(name, _MISSING)
    if own is _MISSING:
        stack.callback(namespace.pop, name, None)
    elif own is value or (not is_alias and _are_alike(own, value)):
        return
    else:
        stack.callback(namespace.__setitem__, name, own)
    namespace[name] = value


def _are_alike(one: Any, other: Any) -> bool:
    with contextlib.suppress(Exception):  # the worker's own value may not be picklable
        return pickling.dumps(one, {})[:2] == pickling.dumps(other, {})[:2]
    return False


def _usable_references(arguments: Mapping[str, Any]) -> References:
    """Raises Rejection if the code refers to an object whose thread a fork has lost, since it would wait forever."""
    references = References(arguments)
    if not any(pools.is_lost(one.value) for one in references.found):
        return references
    for one in references.found:
        if hasattr(type(one.value), "cache_clear"):
            one.value.cache_clear()
    references = References(arguments)
    for lost in (one for one in references.found if pools.is_lost(one.value)):
        kind = next(type(one.value).__name__ for one in references.found if one.name == lost.name)
        raise Rejection(f"executor: {lost.name} ({kind}) needs a thread that forked workers don't have; {_ADVICE}")
    return references


def _notes_on_records(references: References, before: Mapping[str, Any]) -> list[str]:
    """Flushes the writers, since a pool's worker exits without doing so. Returns notes on what the caller won't see."""
    files, notes = references.files(), []
    for one in [*(one for one in references.found if is_sink(one.value)), *files]:
        try:
            getattr(one.value, "flush", int)()
        except ValueError:  # it is closed
            pass
        except Exception as error:
            notes.append(f"a worker of the executor can't flush {one.name}: {error}")
    if names := [name for name, state in references.states().items() if before.get(name, state) != state]:
        notes.append(
            f"the runs change {', '.join(names[:3])} only in the executor's workers, where each has its own copy; to "
            "record numbers, call consim.log in the step, and read them from the results"
        )
    for name in [one.name for one in files if "a" not in str(getattr(one.value, "mode", "a"))][:1]:
        notes.append(f"the executor's workers may overwrite each other's output in {name}; open it with the mode \"a\"")
    return notes
