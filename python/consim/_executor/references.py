"""Finds the objects and the module variables that the user's code refers to, and names them as that code does.

Unlike _state/reach.py, it needs no PyTorch, follows imports, and looks into the objects of all libraries, since the
thread or the file that can't be sent to a worker is usually private."""

from __future__ import annotations

import collections
import contextlib
import functools
import gc
import importlib.util
import io
import numbers
import queue
import sys
import types
import zlib
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

import numpy

from consim._executor.uses import uses_of
from consim._state.installed import is_library, is_library_file, is_library_module

Variable = tuple[str, str]  # the names of a module and of a variable in it

_MAX_ITEMS = 1000  # that are searched of each container; the items of larger ones are alike
_MAX_LIBRARY_DEPTH = 6  # the thread of a SummaryWriter is at depth 4
_MAX_WATCHED_BYTES = 1 << 24
_COLLECTIONS = (list, tuple, set, frozenset, collections.deque)
_PLAIN_BASES = ("object", "Generic", "ABC", "Dataset", "SimpleNamespace", "Namespace", "_AttributeHolder")
_INPUTS = ("train", "test", "local_test", "partition", "rule")


class Found(NamedTuple):
    name: str
    value: Any
    library_depth: int = 0  # the number of library objects between the user's variable and the value
    is_input: bool = False  # whether it is part of the data, a model or a rule, rather than a record of the user's


class References:
    """Searches from the arguments of a sweep, given by name.

    Attributes:
        found: The values, breadth first.
        variables: The values of the variables of the user's modules that the code reads.
        written: The names that the code assigns to, or whose contents it changes.
    """

    def __init__(self, arguments: Mapping[str, Any]) -> None:
        self.found: list[Found] = []
        self.variables: dict[Variable, Any] = {}
        self.written: set[str] = set()
        self._names: set[str] = set()
        self._modules: list[types.ModuleType] = []
        self._seen = {id(one) for one in (sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__, sys.modules)}
        self._add(Found(name, value, is_input=name in _INPUTS) for name, value in arguments.items())
        searched = 0
        while searched < len(self.found):
            with contextlib.suppress(Exception):  # a proxy that can't be inspected is still found itself
                self._search(self.found[searched])
            searched += 1
            for module in self._modules if searched == len(self.found) else ():
                self._add_variables(vars(module), self._names)

    def files(self) -> list[Found]:
        """Returns the files that are open for writing."""
        return [one for one in self.found if isinstance(one.value, io.IOBase) and _is_written_file(one.value)]

    def states(self) -> dict[str, list[Any]]:
        """Returns, by name, a summary of each value that the code may record something in."""
        states: dict[str, list[Any]] = collections.defaultdict(list)
        for one in self.found:
            is_record = not one.is_input or isinstance(one.value, list)
            if is_record and not one.library_depth and "cache" not in one.name.lower():
                states[one.name] += _state(one.value)
        return {name: state for name, state in states.items() if state}

    def _add(self, values: Iterable[Found]) -> None:
        for one in values:
            if one.value is None or issubclass(type(one.value), numbers.Number):
                self.found += [] if one.is_input or one.library_depth else [one]
            elif id(one.value) not in self._seen and not issubclass(type(one.value), (str, bytes)):
                self._seen.add(id(one.value))
                self.found.append(one)

    def _add_variables(self, namespace: dict[str, Any], names: set[str]) -> None:
        for name in sorted(names & namespace.keys()):
            if (variable := (namespace.get("__name__", ""), name)) not in self.variables and name[:2] != "__":
                self.variables[variable] = namespace[name]
                self._add([Found(name, namespace[name])])

    def _search(self, found: Found) -> None:
        name, value = found.name, found.value
        if isinstance(value, types.ModuleType):
            self._modules += [] if is_library_module(value) else [value]
        elif isinstance(value, types.FunctionType):
            self._search_function(found)
        elif isinstance(value, type):
            if not is_library(value):
                self._add_definition(value)
                members = [(f"{value.__name__}.{key}", one) for key, one in vars(value).items()]
                self._add(Found(*one) for one in [*members, *((name, base) for base in value.__bases__)])
        elif isinstance(value, dict):
            items = list(dict.items(value))[:_MAX_ITEMS]
            self._add(_part(found, f"[{key!r}]" if isinstance(key, (str, int)) else "", one) for key, one in items)
        elif isinstance(value, _COLLECTIONS):
            self._add(_part(found, f"[{i}]", one) for i, one in zip(range(_MAX_ITEMS), value))
        elif isinstance(value, (types.MethodType, types.BuiltinMethodType, functools.partial)):
            self._add(found._replace(value=one) for one in gc.get_referents(value))
        elif found.library_depth < _MAX_LIBRARY_DEPTH and not _is_logger(value):
            self._search_object(found)
        if not is_library(type(value)):
            self._add([Found(type(value).__name__, type(value))])

    def _search_function(self, found: Found) -> None:
        function, code = found.value, found.value.__code__
        is_installed = is_library_file(code.co_filename)
        self._add_definition(function)
        for name, cell in zip(code.co_freevars, function.__closure__ or ()):
            with contextlib.suppress(ValueError):  # an empty cell
                value = cell.cell_contents
                self._add([_within(found, value) if is_installed else Found(name, value)])
        if is_installed:
            return
        uses = uses_of(code)
        self._names |= uses.names
        self.written.update(*(one for one in uses.assigned | uses.mutated if one[0] != "self"))
        self._add_variables(function.__globals__, uses.globals)
        defaults = [*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()]
        self._add(Found(f"a default argument of {function.__name__}", one) for one in defaults)
        self._add(Found(f"{function.__name__}.{key}", one) for key, one in vars(function).items())
        self._add(Found(name, _users_module(name, level, function)) for name, level in uses.imports)

    def _add_definition(self, code: Any) -> None:
        """A function or a class of the main module is also one of its variables."""
        name = code.__qualname__
        if code.__module__ == "__main__" and getattr(sys.modules["__main__"], name, None) is code:
            self.variables["__main__", name] = code

    def _search_object(self, found: Found) -> None:
        value = found.value
        is_plain = all(base.__name__ in _PLAIN_BASES for base in type(value).__mro__ if is_library(base))
        if is_module(value) or is_plain or not is_library(type(value)):
            owner = Found(found.name, value, 0, found.is_input or is_module(value))
            self._add(_part(owner, f".{key}", one) for key, one in _attributes_of(value).items())
        else:
            self._add(_within(found, one) for one in gc.get_referents(value) if not isinstance(one, type))


def _part(owner: Found, suffix: str, value: Any) -> Found:
    is_named = not owner.library_depth and suffix not in ("._modules", "._parameters", "._buffers")
    return owner._replace(name=owner.name + suffix * is_named, value=value)


def _within(owner: Found, value: Any) -> Found:
    return owner._replace(value=value, library_depth=owner.library_depth + 1)


def _attributes_of(value: Any) -> dict[str, Any]:
    found = dict(getattr(value, "__dict__", {}))
    for base in type(value).__mro__:
        for key, slot in vars(base).items() if "__slots__" in vars(base) else ():
            if isinstance(slot, types.MemberDescriptorType):
                with contextlib.suppress(AttributeError):  # an empty slot
                    found[key] = slot.__get__(value)
    return found


def _users_module(name: str, level: int, function: types.FunctionType) -> types.ModuleType | None:
    """Returns the module that a function imports, unless it is a library. The function may not have run yet."""
    with contextlib.suppress(Exception):  # the function reports that, if it gets there
        name = importlib.util.resolve_name("." * level + name, function.__globals__.get("__package__"))
        top = name.partition(".")[0]
        if (package := sys.modules.get(top)) is None and (spec := importlib.util.find_spec(top)):
            package = importlib.util.module_from_spec(spec)  # which doesn't run its code
        if not is_library_module(package):
            return importlib.import_module(name)
    return None


def is_module(value: Any) -> bool:
    torch = sys.modules.get("torch")
    return torch is not None and isinstance(value, torch.nn.Module)


def _is_logger(value: Any) -> bool:
    return is_library(kind := type(value)) and all(hasattr(kind, one) for one in ("debug", "info", "warning"))


def is_sink(value: Any) -> bool:
    """Returns whether a value is a library's object that code can only write to, such as a SummaryWriter."""
    kind = type(value)
    if issubclass(kind, io.IOBase):
        with contextlib.suppress(ValueError):  # it is closed
            return value in (sys.stdout, sys.stderr) or not value.readable()
        return True
    writes = hasattr(kind, "writerow") or (
        hasattr(kind, "close") and (hasattr(kind, "flush") or hasattr(kind, "write"))
    )
    return writes and is_library(kind) and not (hasattr(kind, "read") or hasattr(kind, "__getitem__"))


def _is_written_file(file: io.IOBase) -> bool:
    with contextlib.suppress(OSError, ValueError):  # it is closed, or in memory
        return file.writable() and file.fileno() > 2
    return False


def _state(value: Any) -> list[Any]:
    """Returns something that changes when code records a result in the value, or nothing if it is of another kind."""
    kind, torch = type(value), sys.modules.get("torch")
    if value is None or issubclass(kind, numbers.Number):
        return [repr(value)]
    if issubclass(kind, (dict, *_COLLECTIONS)):  # a writer that is created on demand is no result
        items = dict.values(value) if issubclass(kind, dict) else value
        return [len(value) if len(value) > _MAX_ITEMS else sum(not is_sink(one) for one in items)]
    if issubclass(kind, (queue.Queue, queue.SimpleQueue)):
        return [value.qsize()]
    if issubclass(kind, (io.StringIO, io.BytesIO)) and not value.closed:
        return [len(value.getvalue())]
    if kind is numpy.ndarray and value.nbytes <= _MAX_WATCHED_BYTES:
        return [zlib.crc32(value.tobytes())]
    if torch and kind is torch.Tensor and not is_shared_tensor(value) and not value.is_inference():
        return [value._version]
    return []


def is_shared_tensor(value: Any) -> bool:
    """Returns whether a value is a plain tensor in shared memory, whose changes other processes see."""
    torch = sys.modules.get("torch")
    is_plain = torch and type(value) is torch.Tensor and value.layout == torch.strided and not value.requires_grad
    return bool(is_plain and value.device.type == "cpu" and value.is_shared())
