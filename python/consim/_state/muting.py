"""Keeps the user's functions from printing and logging, for calls that a plain training loop wouldn't make.

    with muted([step], set()):
        step(model, batch)      # computes as usual, but skips `writer.add_scalar("loss", loss)`

A call is skipped only if it is a whole statement, so that nothing uses its result, and if it goes to a function of
Python or of a library that `OUTPUT` names. Its arguments are still evaluated. For that, each function is compiled again
from its source, with `f(x)` replaced by `stand_in(f)(x)` in such statements. Without a source, it stays as it is.
A `with` block gets the null device instead of a file to write. One-time setup isn't muted, since it won't be repeated:

    if log is None:             # a block that assigns to what its condition reads
        log = open("log.csv", "w")
        log.write("loss\\n")
"""

from __future__ import annotations

import ast
import builtins
import contextlib
import functools
import inspect
import io
import linecache
import os
import re
import sys
import threading
import types
import warnings
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import numpy

from consim._state.installed import is_library_file

OUTPUT = re.compile(
    r"p?print|write(_[a-z]+|lines|rows?)?|dump|save(_[a-z]+|fig|txt|z)?|to_?(csv|file)"  # of streams and files
    r"|debug|info|warning|error|exception|critical"  # of loggers
    r"|log(_[a-z]+)?|add_(scalar|histogram|image|figure|text)s?"  # of experiment trackers
)
_PYTHON_FUNCTIONS = (types.FunctionType, types.MethodType)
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


def _stand_in(function: Any, is_setup: bool) -> Any:
    is_compiling = getattr(getattr(sys.modules["torch"], "compiler", None), "is_compiling", bool)
    if is_compiling() or _thread.skipped is None:
        return function
    if is_setup:
        return functools.partial(_call_unmuted, function) if isinstance(function, _PYTHON_FUNCTIONS) else function
    inner = function.func if isinstance(function, functools.partial) else function
    code = getattr(inner, "__code__", None)
    if code is None or is_library_file(code.co_filename):
        if (name := getattr(inner, "__name__", "")) == "open":
            return functools.partial(_open_unless_written, function)
        is_output = OUTPUT.fullmatch(name) and not isinstance(inner, numpy.ufunc)
        return functools.partial(_call_if_read, function) if is_output else function
    if isinstance(function, types.FunctionType) and code.co_name == "<lambda>":  # nothing uses its result either
        new = _rewritten(code, code.co_filename)
        own = types.FunctionType(new, function.__globals__, None, function.__defaults__, function.__closure__)
        own.__kwdefaults__ = function.__kwdefaults__
        return own
    return function


def _call_unmuted(function: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
    skipped, _thread.skipped = _thread.skipped, None
    try:
        return function(*arguments, **options)
    finally:
        _thread.skipped = skipped


def _open_unless_written(function: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
    """Opening the file would empty it. `Path.open` takes the mode first."""
    mode = options.get("mode", [*arguments, "r", "r"][0 if inspect.ismethod(function) else 1])
    if _thread.skipped is None or not re.fullmatch("[wxa][bt]?", str(mode)):
        return function(*arguments, **options)
    _thread.skipped.add(repr(function))
    return open(os.devnull, "wb" if "b" in mode else "w")


def _call_if_read(function: Callable[..., Any], /, *arguments: Any, **options: Any) -> None:
    """The step may read back a buffer or the `out` of `torch.log`, or wait for the answer from a pipe."""
    targets = [getattr(function, "__self__", None), *arguments, *options.values()]
    streams = (one for one in targets if isinstance(one, io.IOBase) and one not in (sys.stdout, sys.stderr))
    if "out" in options or any(isinstance(one, io.BytesIO) or not one.seekable() for one in streams):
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
        for call, is_setup in list(_calls_in(trees[1])):
            call.func = ast.Call(ast.Name(_STAND_IN, ast.Load()), [call.func, ast.Constant(is_setup)], [])
        ast.fix_missing_locations(trees[1])
        for bodies in [[one.body for one in trees], *zip(*([[part] for part in one.body] for one in trees))]:
            modules = (compile(ast.Module(one, []), file, "exec", dont_inherit=True) for one in bodies)
            found.update(zip(*map(with_inner, modules)))
    return found


def _calls_in(node: ast.AST) -> Iterator[tuple[ast.Call, bool]]:
    """Yields the calls that may be output, and those of one-time setup, with whether they are the latter."""
    parts = list(ast.iter_child_nodes(node))
    if isinstance(node, ast.If) and _is_setup(node):
        yield from ((one, True) for part in node.body for one in ast.walk(part) if isinstance(one, ast.Call))
        parts = list(node.orelse)
    elif isinstance(node, (ast.Expr, ast.Lambda, ast.withitem)):
        last = [one.values[-1] if isinstance(one, ast.BoolOp) else one for one in parts]  # `verbose and print(…)`
        yield from ((one, False) for one in last if isinstance(one, ast.Call))
    for part in parts:
        yield from _calls_in(part)


def _is_setup(block: ast.If) -> bool:
    """Whether its condition has `x`, `not x` or `x is None`, and its body assigns to `x`."""
    tests = block.test.values if isinstance(block.test, ast.BoolOp) else [block.test]
    flags = {re.sub("^not | is None$", "", ast.unparse(one)) for one in tests}
    return any(ast.unparse(one) in flags for part in block.body for one in getattr(part, "targets", ()))


def with_inner(code: types.CodeType) -> Iterator[types.CodeType]:
    """Yields the code, and that of the functions and classes within it."""
    yield code
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType):
            yield from with_inner(inner)
