"""Keeps the user's functions from printing and logging, for calls that a plain training loop wouldn't make.

    with muted([step], set()):
        step(model, batch)      # computes as usual, but skips `writer.add_scalar("loss", loss)`

A call is skipped only if it is a whole statement, so that nothing uses its result, and if it goes to a function of
Python or of a library that `OUTPUT` names. Its arguments are still evaluated. For that, each function is compiled again
from its source, with `f(x)` replaced by `stand_in(f)(x)` in such statements. Without a source, it stays as it is."""

from __future__ import annotations

import ast
import builtins
import contextlib
import functools
import io
import linecache
import re
import sys
import threading
import types
import warnings
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from consim._state.installed import is_library_file

OUTPUT = re.compile(
    r"p?print|write(_[a-z]+|lines|rows?)?|dump|save(_[a-z]+|fig|txt|z)?|to_?(csv|file)"  # of streams and files
    r"|debug|info|warning|error|exception|critical"  # of loggers
    r"|log(_[a-z]+)?|add_(scalar|histogram|image|figure|text)s?"  # of experiment trackers
)
_STAND_IN = "@consim"  # no variable can have this name


class _Thread(threading.local):
    skipped: set[str] | None = None  # None unless it is muted


_thread = _Thread()
_originals: dict[types.CodeType, types.CodeType] = {}  # another thread may have muted the same function


@contextlib.contextmanager
def muted(functions: Iterable[types.FunctionType], skipped: set[str]) -> Iterator[None]:
    """Mutes these functions for the calling thread, and adds the name of each call that it skips to `skipped`."""
    with contextlib.ExitStack() as stack:
        stack.callback(setattr, _thread, "skipped", _thread.skipped)
        _thread.skipped = skipped
        for function in functions:
            code = _originals.get(function.__code__, function.__code__)
            if function.__name__ != "<lambda>" and (new := _rewritten(code, code.co_filename)) != function.__code__:
                vars(builtins)[_STAND_IN] = _stand_in
                _originals[new], function.__code__ = code, new
                stack.callback(setattr, function, "__code__", code)
        yield


def _stand_in(function: Any) -> Any:
    is_compiling = getattr(getattr(sys.modules["torch"], "compiler", None), "is_compiling", bool)
    if is_compiling() or _thread.skipped is None:
        return function
    inner = function.func if isinstance(function, functools.partial) else function
    code = getattr(inner, "__code__", None)
    if code is None or is_library_file(code.co_filename):
        is_output = OUTPUT.fullmatch(getattr(inner, "__name__", ""))
        return functools.partial(_call_if_read, function) if is_output else function
    if isinstance(function, types.FunctionType) and code.co_name == "<lambda>":  # nothing uses its result either
        new = _rewritten(code, code.co_filename)
        own = types.FunctionType(new, function.__globals__, None, function.__defaults__, function.__closure__)
        own.__kwdefaults__ = function.__kwdefaults__
        return own
    return function


def _call_if_read(function: Callable[..., Any], /, *arguments: Any, **options: Any) -> None:
    """The step may read back what it writes to a buffer, or wait for an answer to what it writes to a pipe."""
    targets = [getattr(function, "__self__", None), *arguments, *options.values()]
    streams = (one for one in targets if isinstance(one, io.IOBase) and one not in (sys.stdout, sys.stderr))
    if any(isinstance(one, io.BytesIO) or not one.seekable() for one in streams):
        function(*arguments, **options)
    elif _thread.skipped is not None:
        _thread.skipped.add(repr(function))


@functools.lru_cache(maxsize=4096)
def _rewritten(code: types.CodeType, file: str) -> types.CodeType:
    """Keeps the functions within it, since checkpoints refer to their code."""
    new = _rewritten_in("".join(linecache.getlines(file)), file).get(code, code)
    inner = (one for one in code.co_consts if isinstance(one, types.CodeType))
    return new.replace(co_consts=tuple(next(inner) if type(one) is type(code) else one for one in new.co_consts))


@functools.lru_cache(maxsize=64)
def _rewritten_in(text: str, file: str) -> dict[types.CodeType, types.CodeType]:
    """Maps the code in a file to its muted form. A notebook compiles each statement alone, which gives other code."""
    found: dict[types.CodeType, types.CodeType] = {}
    with warnings.catch_warnings(), contextlib.suppress(SyntaxError, ValueError):  # the file has been edited
        warnings.simplefilter("ignore")
        trees = ast.parse(text), ast.parse(text)
        for node in ast.walk(trees[1]):
            call = node.value if isinstance(node, ast.Expr) else node.body if isinstance(node, ast.Lambda) else None
            if isinstance(call, ast.Call):
                call.func = ast.Call(ast.Name(_STAND_IN, ast.Load()), [call.func], [])
        ast.fix_missing_locations(trees[1])
        for bodies in [[one.body for one in trees], *zip(*([[part] for part in one.body] for one in trees))]:
            modules = (compile(ast.Module(one, []), file, "exec", dont_inherit=True) for one in bodies)
            found.update(zip(*map(with_inner, modules)))
    return found


def with_inner(code: types.CodeType) -> Iterator[types.CodeType]:
    """Yields the code, and that of the functions and classes within it."""
    yield code
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType):
            yield from with_inner(inner)
