"""Sends the user's code by value, so that a worker runs what the caller has in memory, whatever the files now contain.

The worker imports the user's modules too, since that may register an operator or a class. During a run, the caller's
values then replace its own:

    a function          with the global variables that it reads
    a class             its methods and plain attributes; the class itself stays, so that it remains the only one
    a module            all its variables, if the code imports it or uses it as an object

A variable that can't be pickled, such as an open file, keeps the worker's value."""

from __future__ import annotations

import contextlib
import dis
import functools
import importlib
import importlib.util
import inspect
import linecache
import marshal
import operator
import sys
import types
from collections.abc import Collection, Iterator, Mapping
from typing import Any, NamedTuple

from consim import _engine
from consim._executor import pickling, pools
from consim._state.installed import is_library_file, is_library_module
from consim._state.muting import with_inner

ADVICE = (
    "create it where it is used, in a function with @functools.cache, so that each run has its own; to record "
    "numbers, call consim.log in the step"
)
_CODE = (types.FunctionType, types.ModuleType, type)
_MEMBERS = (types.FunctionType, staticmethod, classmethod, property)
_PLAIN = (type(None), bool, int, float, str, tuple, list, dict, set)


class Rejection(_engine.InputError):
    """An executor can't run the sweep as this process would."""


class Scope(NamedTuple):
    """Stands for one of the user's modules, or for the dict of its variables."""

    module: str
    is_dict: bool


class Own(NamedTuple):
    """Stands for the worker's own value of a variable."""

    module: str
    name: str
    kind: str
    addresses: tuple[int, int]  # the `id` of the module and of the value, which a fork keeps


def _is_users(module: Any) -> bool:
    """Whether a value is one of the user's Python modules, and is imported."""
    is_loaded = type(module) is types.ModuleType and sys.modules.get(module.__name__) is module
    return is_loaded and not (is_library_module(module) or str(vars(module).get("__file__")).endswith(".so"))


def _is_importable(code: Any) -> bool:
    """Whether a worker finds a function or a class under its name in one of the user's modules."""
    module = sys.modules.get(code.__module__)
    found = functools.reduce(lambda one, name: getattr(one, name, None), code.__qualname__.split("."), module)
    return found is code and _is_users(module) and code.__module__ not in ("__main__", "__mp_main__")


class Pickler(pickling.Pickler):
    """Pickles the user's code. `stand_ins` maps the `id` of objects that it leaves out to their persistent IDs.

    Attributes:
        names: The variables and attributes that the pickled code names.
        sources: The lines of that code's files and notebook cells.
    """

    def __init__(self, stand_ins: Mapping[int, Any]) -> None:
        super().__init__()
        self._stand_ins = stand_ins
        self._is_whole = {"__main__": False}  # by the name of each module that the code uses
        self._later: list[tuple[Any, dict[str, Any]]] = []
        self.names: set[str] = set()
        self.sources: dict[str, list[str]] = {}

    def dump_with_modules(self, value: Any) -> None:
        """Dumps the value, and then pairs of a module or a class and its attributes, for `Receiver.assign`."""
        self.dump(value)
        for pair in self._later:
            self.dump(pair)

    def variables(self) -> Iterator[tuple[Own, Any]]:
        """Yields the variables that may be part of the pickle, other than code."""
        for module, is_whole in self._is_whole.items():
            for name, one in list(vars(sys.modules[module]).items()):
                if (is_whole or name in self.names) and not isinstance(one, _CODE) and not name.startswith("__"):
                    yield Own(module, name, type(one).__name__, (id(sys.modules[module]), id(one))), one

    def persistent_id(self, value: Any) -> Any:
        if _is_users(value) and value.__name__ != "__main__":
            self._send_whole(value)
            return Scope(value.__name__, False)
        return value if type(value) is Scope else self._stand_ins.get(id(value))

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if kind is types.CodeType:  # cloudpickle would drop the name of its file, which tracebacks need
            self.sources[value.co_filename] = linecache.getlines(value.co_filename)
            self.names.update(name for part in with_inner(value) for name in part.co_names)
            return marshal.loads, (marshal.dumps(value),)
        if kind is types.FunctionType and (module := _module_of(value)):
            self._is_whole.setdefault(module, False)
            self.globals_ref[id(value.__globals__)] = Scope(module, True)
            for one in _imported_by(value):
                self._send_whole(one)
            return self._dynamic_function_reduce(value)
        if hasattr(kind, "cache_info") and (_module_of(value.__wrapped__) or "<locals>" in value.__qualname__):
            return _cached, (_with_result(value) or value.__wrapped__, value.cache_parameters())
        if kind is types.FunctionType and _is_importable(value):  # a library's decorator, such as torch.compile
            self._later.append((None, {"for its variables": inspect.unwrap(value)}))
        if issubclass(kind, type) and _is_importable(value):
            self._later += [(base, _members_of(base)) for base in value.__mro__ if _is_importable(base)]
        return super().reducer_override(value)

    def _send_whole(self, module: Any) -> None:
        if not self._is_whole.get(module.__name__):
            self._is_whole[module.__name__] = True
            self._later.append((module, {name: one for name, one in vars(module).items() if name[:2] != "__"}))


def _module_of(function: Any) -> str | None:
    """Returns the name of the user's module whose variables a function has."""
    variables = getattr(function, "__globals__", {})
    name = str(variables.get("__name__"))
    is_users = name == "__main__" or _is_users(sys.modules.get(name))
    return name if is_users and vars(sys.modules[name]) is variables else None


def _members_of(kind: type) -> dict[str, Any]:
    """Leaves out what libraries generate, such as the fields and methods of a dataclass."""
    members = {}
    for name, one in vars(kind).items():
        file = getattr(getattr(inspect.unwrap(one), "__code__", None), "co_filename", "") if callable(one) else ""
        is_written = isinstance(one, _MEMBERS) and not (file.startswith("<") or is_library_file(file))
        if is_written or (type(one) in _PLAIN and name[0] != "_"):
            members[name] = one
    return members


def _imported_by(function: types.FunctionType) -> list[Any]:
    """Returns the user's modules that a function imports. It may not have run yet, so this imports them."""
    steps = [one for part in with_inner(function.__code__) for one in dis.get_instructions(part)]
    steps, names = [one for one in steps if one.opname != "EXTENDED_ARG"], []
    package = function.__globals__.get("__package__")
    for level, parts, step in zip(steps, steps[1:], steps[2:]):
        with contextlib.suppress(Exception):  # the function reports that, if it gets there
            if step.opname == "IMPORT_NAME":
                name = importlib.util.resolve_name("." * level.argval + step.argval, package)
                spec = importlib.util.find_spec(name.partition(".")[0])
                if spec and not (spec.origin in ("built-in", "frozen") or is_library_file(spec.origin or "")):
                    __import__(name, fromlist=parts.argval or ())
                    names += [name, *(f"{name}.{one}" for one in parts.argval or ())]
    return list(filter(_is_users, map(sys.modules.get, names)))


def _with_result(cached: Any) -> Any:
    """Returns a function that gives the cached result of one without parameters, since the caller may have changed it.

    Returns None if there is no such result, or if it can't be pickled, like a writer."""
    with contextlib.suppress(Exception):
        if cached.cache_info().currsize and not inspect.signature(cached).parameters:
            pickling.Pickler().dump(result := cached())
            return functools.partial(operator.getitem, [result], 0)
    return None


def _cached(function: Any, options: dict[str, Any]) -> Any:
    return functools.lru_cache(**options)(function)


class Receiver:
    """Provides a worker's modules to the unpickler. `stack` restores their variables.

    Args:
        names: `Pickler.names`. The code doesn't need other variables.
        initialized: The variables that the pool's initializer has set.
        stack: Is closed when the run has ended.
    """

    def __init__(self, names: Collection[str], initialized: Collection[str], stack: contextlib.ExitStack) -> None:
        self._names, self._initialized, self._stack = names, initialized, stack
        self._found: dict[str, tuple[Any, dict[str, Any]]] = {}  # each module, and its variables before the run
        self.own: list[Any] = []  # the worker's values that the code gets

    def find(self, key: Scope | Own) -> Any:
        module, before = self._open(key.module)
        if isinstance(key, Scope):
            return vars(module) if key.is_dict else module
        value = before.get(key.name)
        if key.name not in self._names:
            return value
        is_inherited = pools.is_fork() and id(sys.modules[key.module]) == key.addresses[0]
        is_outdated = is_inherited and id(value) != key.addresses[1] and key.name not in self._initialized
        if type(value).__name__ != key.kind or is_outdated:
            problem = "can't be pickled, and the workers don't have their own"
        elif is_inherited and key.name not in self._initialized and pools.has_thread(value):
            problem = "needs a thread that forked workers don't have"
        else:
            self.own.append(value)
            return value
        raise Rejection(f"executor: {key.name} ({key.kind}) {problem}; {ADVICE}")

    def assign(self, pairs: list[tuple[Any, dict[str, Any]]]) -> None:
        """Sets the attributes of modules and classes, and then restores the variables that the initializer has set."""
        for owner, attributes in pairs:
            for name, value in attributes.items() if owner is not None else ():
                if isinstance(owner, type) and name in vars(owner):
                    self._stack.callback(setattr, owner, name, vars(owner)[name])
                setattr(owner, name, value)
        for module, before in self._found.values():
            kept = {name: one for name, one in before.items() if name in self._initialized}
            vars(module).update(kept)
            self.own += kept.values()

    def _open(self, name: str) -> tuple[Any, dict[str, Any]]:
        if name not in self._found:
            try:
                module = importlib.import_module(name)
            except Exception:  # its file may be missing on this machine, or half edited
                module = sys.modules[name] = types.ModuleType(name)
                self._stack.callback(sys.modules.pop, name)
            before = dict(vars(module))
            if name == "__main__":  # it may be the executor's own program
                vars(module := types.ModuleType(name)).update(before, __name__=name)
            self._stack.callback(_restore, vars(module), before)
            self._found[name] = module, before
        return self._found[name]


def _restore(variables: dict[str, Any], before: dict[str, Any]) -> None:
    """Keeps submodules and the hidden functions of torch.compile, which a later run wouldn't bind again."""
    for name in variables.keys() - before.keys():
        if not (name.startswith("__") or isinstance(variables[name], types.ModuleType)):
            del variables[name]
    variables.update(before)
