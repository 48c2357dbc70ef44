"""Sends the user's code by value, so that a worker runs what the caller has in memory, whatever the files now contain.

cloudpickle sends a function with the global variables that it reads. A module that the code imports or uses as an
object is sent whole. During a run, these values replace those in the worker's own module, whose import may be needed
to register an operator. A variable that can't be pickled, such as an open file, keeps the worker's value."""

from __future__ import annotations

import contextlib
import dis
import functools
import importlib
import linecache
import marshal
import sys
import types
from collections.abc import Collection, Iterator, Mapping
from typing import Any, NamedTuple

import cloudpickle

from consim import _engine
from consim._executor import pickling, pools
from consim._state.installed import is_library_module
from consim._state.muting import with_inner

ADVICE = (
    "create it where it is used, in a function with @functools.cache, so that each worker has its own; to record "
    "numbers, call consim.log in the step"
)
CODE = (types.FunctionType, types.ModuleType, type)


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


def of_user() -> dict[str, Any]:
    """Returns the user's Python modules by name."""
    loaded = [(name, one) for name, one in list(sys.modules.items()) if type(one) is types.ModuleType]
    found = {name: one for name, one in loaded if one.__name__ == name and not is_library_module(one)}
    return {**{name: one for name, one in found.items() if not _is_native(name)}, "__main__": sys.modules["__main__"]}


def _is_native(module: str) -> bool:
    return str(getattr(sys.modules.get(module), "__file__", "")).endswith(".so")


class Pickler(pickling.Pickler):
    """Pickles the code of the user's `modules` by value.

    Attributes:
        names: The variables and attributes that the pickled code names.
        sources: The lines of that code's files and notebook cells.
    """

    def __init__(self, modules: Mapping[str, Any], stand_ins: Mapping[int, Any]) -> None:
        super().__init__()
        self._modules, self._stand_ins = modules, stand_ins
        self._scopes = {id(vars(one)): Scope(name, True) for name, one in modules.items()}
        self._used, self._whole = {"__main__"}, ["__main__"]
        self.names: set[str] = set()
        self.sources: dict[str, list[str]] = {}

    def dump_with_modules(self, value: Any) -> None:
        """Dumps the value, and then each module that is needed whole, paired with its variables."""
        with contextlib.ExitStack() as registered:
            for name in self._modules.keys() - cloudpickle.list_registry_pickle_by_value():
                cloudpickle.register_pickle_by_value(self._modules[name])
                registered.callback(cloudpickle.unregister_pickle_by_value, self._modules[name])
            self.dump(value)
            for name in filter("__main__".__ne__, self._whole):
                variables = {key: one for key, one in vars(self._modules[name]).items() if not key.startswith("__")}
                self.dump((Scope(name, True), variables))

    def variables(self) -> Iterator[tuple[Own, Any]]:
        """Yields the variables that may be part of the pickle, other than code."""
        for module in sorted(self._used):
            is_whole = module in self._whole[1:]
            for name, one in list(vars(self._modules[module]).items()):
                if (is_whole or name in self.names) and not isinstance(one, CODE) and not name.startswith("__"):
                    yield Own(module, name, type(one).__name__, (id(self._modules[module]), id(one))), one

    def persistent_id(self, value: Any) -> Any:
        if type(value) is types.ModuleType and (scope := self._scopes.get(id(vars(value)))):
            self._need(scope.module)
            return Scope(scope.module, False)
        return value if type(value) is Scope else self._stand_ins.get(id(value))

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if kind is types.CodeType:  # cloudpickle would drop the name of its file, which tracebacks need
            self._read(value)
            return marshal.loads, (marshal.dumps(value),)
        if kind is types.FunctionType and (scope := self._scopes.get(id(value.__globals__))):
            self._used.add(scope.module)
            self.globals_ref[id(value.__globals__)] = scope
        if kind is types.ModuleType and _is_native(value.__name__):  # cloudpickle would send it with its package
            return importlib.import_module, (value.__name__,)
        if issubclass(kind, type) and _is_native(value.__module__):
            return NotImplemented
        if hasattr(kind, "cache_info") and (value.__module__ in self._modules or "<locals>" in value.__qualname__):
            return _cached, (value.__wrapped__, value.cache_parameters())
        return super().reducer_override(value)

    def _need(self, module: str) -> None:
        self._used.add(module)
        if module not in self._whole:
            self._whole.append(module)

    def _read(self, code: types.CodeType) -> None:
        """An import within a function may be relative, so modules count by the last part of their name."""
        self.sources[code.co_filename] = linecache.getlines(code.co_filename)
        self.names.update(name for part in with_inner(code) for name in part.co_names)
        steps = (one for part in with_inner(code) for one in dis.get_instructions(part))
        imported = {one.argval.rpartition(".")[2] for one in steps if one.opname in ("IMPORT_NAME", "IMPORT_FROM")}
        for module in (name for name in self._modules if name.rpartition(".")[2] in imported):
            self._need(module)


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

    def keep_initialized(self) -> None:
        """Gives the variables that the initializer has set their values again. Call it after unpickling."""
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
    for name in variables.keys() - before.keys():
        del variables[name]
    variables.update(before)
