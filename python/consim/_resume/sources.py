"""Hashes the source of a function, class or object that the caller has passed, and the settings that it holds.

It doesn't follow what that code calls or reads, such as a helper or a global variable; replay.py covers those.

    of(functools.partial(step, mu=0.1))     # the source of `step`, and the setting 0.1
    of(Patience(3))                         # the methods of its class, and its attribute 3

Comments, docstrings, annotations and the version of Python don't count. Installed code counts by its name."""

from __future__ import annotations

import ast
import contextlib
import enum
import functools
import inspect
import linecache
import numbers
import sys
import types
from collections.abc import Mapping
from typing import Any, NamedTuple

from consim._resume.evidence import NOTHING, Signal, short_hash
from consim._state.installed import is_library, is_library_file
from consim._state.muting import with_inner

_WITHOUT_EFFECT = ("annotation", "returns", "type_comment", "kind", "ctx")  # fields of syntax trees
_FUNCTIONS = (types.FunctionType, types.MethodType, functools.partial, staticmethod, classmethod, property)


class Hashes(NamedTuple):
    source: Signal  # of the syntax trees and of the bytecode, of which one has to match
    settings: Signal


def of(value: Any) -> Hashes:
    """Hashes an argument, or a list or dict of them."""
    if value is None or (isinstance(value, (list, tuple, dict)) and not value):
        return Hashes(NOTHING, NOTHING)
    found = _Parts()
    found.add_argument("", value)
    trees, compiled = (short_hash(sorted({one[i] for one in found.code})) for i in (0, 1))
    return Hashes(Signal(f"{trees}/{compiled}"), Signal(short_hash(found.settings)))


class _Parts:
    """Collects the pairs of digests in `code`, and the texts of the `settings`."""

    def __init__(self) -> None:
        self.code: list[tuple[str, str]] = []
        self.settings: list[str] = []
        self._seen: dict[int, Any] = {}

    def add_argument(self, name: str, value: Any) -> None:
        if _is_constant(value):
            self.settings.append(f"{name}={_text(value)}")
        elif id(value) not in self._seen:
            self._seen[id(value)] = value
            if isinstance(value, (dict, list, tuple)):
                for key, one in value.items() if isinstance(value, dict) else enumerate(value):
                    self.add_argument(f"{name}.{key}" if _is_constant(key) else name, one)
            else:
                self._add_code(name, value)

    def _add_held(self, name: str, values: Mapping[str, Any]) -> None:
        """Adds constants and functions. Lists and other objects may be logs or caches, which a run changes."""
        for key, one in sorted(values.items()):
            if isinstance(one, _FUNCTIONS) or (one is not None and _is_constant(one) and key[:2] != "__"):
                self.add_argument(f"{name}.{key}", one)

    def _add_code(self, name: str, value: Any) -> None:
        if isinstance(value, functools.partial):
            self.add_argument(name, [value.func, value.args, dict(sorted(value.keywords.items()))])
        elif isinstance(value, types.MethodType):
            self.add_argument(name, value.__func__)
            self._add_held(name, _attributes(value.__self__))
        elif isinstance(value, (staticmethod, classmethod, property)):
            self.add_argument(name, value.fget if isinstance(value, property) else value.__func__)
        elif isinstance(value, type):
            self._add_class(value)
        elif isinstance(value, types.FunctionType) and not is_library_file(value.__code__.co_filename):
            self.code.append(digests_of(value.__code__))
            self._add_held(value.__name__, _variables(value))
        elif inspect.isroutine(value) and hasattr(value, "__wrapped__"):  # a library's decorator
            self.add_argument(name, value.__wrapped__)
        elif inspect.isroutine(value):
            self.code.append((getattr(value, "__name__", ""),) * 2)
        else:
            self._add_object(name, value)

    def _add_class(self, kind: type) -> None:
        self.code.append((kind.__name__,) * 2)
        for base in (one for one in kind.__mro__ if not is_library(one)):
            # A library may put its own methods there, as PyTorch does when it first makes an optimizer.
            members = {key: one for key, one in vars(base).items() if not _is_library_function(one)}
            self._add_held(base.__name__, members)

    def _add_object(self, name: str, value: Any) -> None:
        torch = sys.modules.get("torch")
        parts = value.named_modules() if torch and isinstance(value, torch.nn.Module) else [("", value)]
        for path, part in parts:
            self.settings.append(f"{name}.{path}:{type(part).__name__}")
            self.add_argument(name, type(part))
            self._add_held(f"{name}.{path}", _attributes(part))


def _is_constant(value: Any) -> bool:
    if isinstance(value, tuple):
        return all(map(_is_constant, value))
    return value is None or isinstance(value, (numbers.Real, str, enum.Enum))


def _text(value: Any) -> str:
    """Omits the last digits of a float, in which two machines may compute it differently."""
    if isinstance(value, tuple):
        return f"({','.join(map(_text, value))})"
    return f"{value:.9g}" if isinstance(value, float) else str(value)


def _is_library_function(value: Any) -> bool:
    inner = inspect.unwrap(value) if isinstance(value, types.FunctionType) else None
    return isinstance(inner, types.FunctionType) and is_library_file(inner.__code__.co_filename)


def _variables(function: types.FunctionType) -> dict[str, Any]:
    """Returns a function's default arguments and the variables of its closure."""
    found = {**{str(i): one for i, one in enumerate(function.__defaults__ or ())}, **(function.__kwdefaults__ or {})}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
        with contextlib.suppress(ValueError):  # it is still empty
            found[name] = cell.cell_contents
    return found


def _attributes(value: Any) -> dict[str, Any]:
    """Returns an object's attributes. For a library's, these are the arguments of its constructor that aren't defaults,
    since the others depend on its version."""
    found = {key: one for key, one in getattr(value, "__dict__", {}).items() if key != "training"}  # a run sets that
    kind: type = type(value)
    if not is_library(kind):
        return found
    defaults = _defaults(kind)
    constants = {key: found[key] for key in found.keys() & defaults.keys() if _is_constant(found[key])}
    return {key: one for key, one in constants.items() if not (_is_constant(defaults[key]) and one == defaults[key])}


@functools.lru_cache(maxsize=1024)
def _defaults(kind: type) -> dict[str, Any]:
    with contextlib.suppress(TypeError, ValueError):  # a native class may have no signature
        return {name: one.default for name, one in inspect.signature(kind).parameters.items()}
    return {}


def digests_of(code: types.CodeType) -> tuple[str, str]:
    """Hashes a function's syntax tree, and its bytecode.

    The file may have been edited since it was imported, so it is used only if it still compiles to this code.
    Otherwise, and without a file, both digests are that of the bytecode."""
    compiled = _compiled_digest(code)
    return _digests_in("".join(linecache.getlines(code.co_filename))).get(compiled, compiled), compiled


def _compiled_digest(code: types.CodeType) -> str:
    def constant(value: Any) -> str:
        if isinstance(value, types.CodeType):
            return _compiled_digest(value)
        return repr(sorted(map(repr, value)) if isinstance(value, frozenset) else value)

    names = (code.co_name, code.co_names, code.co_varnames, code.co_freevars)
    return short_hash([code.co_code.hex(), repr(names), *map(constant, code.co_consts)])


@functools.lru_cache(maxsize=64)
def _digests_in(text: str) -> dict[str, str]:
    """Maps the digest of each function's bytecode to that of its syntax tree."""
    try:
        tree = ast.parse(text)
        module = compile(tree, "", "exec", dont_inherit=True)
    except (SyntaxError, ValueError):
        return {}
    nodes: dict[tuple[str, int], list[ast.AST]] = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.FunctionDef):
            line = min([node.lineno, *(one.lineno for one in node.decorator_list)])
            nodes.setdefault((node.name, line), []).append(node)
        elif isinstance(node, ast.Lambda):
            nodes.setdefault(("<lambda>", node.lineno), []).append(node)
    found = ((code, nodes.get((code.co_name, code.co_firstlineno), [])) for code in with_inner(module))
    # Several lambdas on one line can't be told apart.
    return {_compiled_digest(code): short_hash([_dump(its[0])]) for code, its in found if len(its) == 1}


def _dump(node: Any) -> str:
    """Like `ast.dump`, without docstrings, annotations and the empty fields that new versions of Python add."""
    if isinstance(node, list):
        kept = (one for one in node if not (isinstance(one, ast.Expr) and isinstance(one.value, ast.Constant)))
        return f"[{','.join(map(_dump, kept))}]"
    if not isinstance(node, ast.AST):
        return repr(node)
    fields = ((key, value) for key, value in ast.iter_fields(node) if key not in _WITHOUT_EFFECT)
    return type(node).__name__ + "(" + ",".join(f"{k}={_dump(v)}" for k, v in fields if v not in (None, [])) + ")"
