"""Tells who is calling: the user's own code or an installed package. Replaces objects by identity."""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Callable, Mapping
from types import BuiltinFunctionType, FrameType, FunctionType
from typing import Any

from consim._state.installed import is_installed, is_library_file, is_library_module

Globals = list[dict[str, Any]]

own_packages = {"__main__"}  # the launched code, even if it is installed
of_thread = threading.local()  # its `start` is the place at which the program has started the thread
_REPLACEABLE = (FunctionType, BuiltinFunctionType, type)
_imports: dict[int, list[tuple[dict[str, Any], str]]] = {}  # by the id of a function of PyTorch: its globals and names


def is_own(frame: FrameType) -> bool:
    """Whether the frame runs the user's code, and not an installed library."""
    return _is_own(frame.f_code.co_filename, str(frame.f_globals.get("__name__")).partition(".")[0])


def is_called_by_program(frame: FrameType | None) -> bool:
    """Whether the user's code has led to this frame through nothing but Python's standard library and consim."""
    while frame and not is_own(frame):
        package = str(frame.f_globals.get("__name__")).partition(".")[0]
        frame = frame.f_back if package in sys.stdlib_module_names or package == "consim" else None
    return frame is not None


def _all_globals() -> Globals:
    """Returns the globals of the modules that are already imported."""
    return [vars(module) for module in list(sys.modules.values()) if type(module) is type(sys)]


def own_globals(launched: str) -> Globals:
    """Returns the globals of the user's modules that are already imported, given the launched package."""
    modules = [(names, str(names.get("__name__")).partition(".")[0]) for names in _all_globals()]
    return [names for names, package in modules if package == launched or _is_own(names.get("__file__"), package)]


def own_files(launched: str) -> list[str]:
    """Returns the files of the user's modules that are imported, apart from the main program."""
    found = [names for names in own_globals(launched) if names.get("__name__") != "__main__"]
    return [os.path.abspath(names["__file__"]) for names in found if names.get("__file__")]


def forget_own_modules() -> None:
    """Makes a script import the user's modules from their present files, as a new interpreter would.

    A package with native code stays, since that can't be loaded twice."""
    loaded = {name: one for name, one in sys.modules.items() if type(one) is type(sys)}
    native = {name.partition(".")[0] for name, one in loaded.items() if str(vars(one).get("__file__")).endswith(".so")}
    for name, module in loaded.items():
        if name.partition(".")[0] not in {"__main__", *native} and not is_library_module(module):
            del sys.modules[name]


def library_globals_with(values: list[Any]) -> Globals:
    """Returns the globals of installed modules that have imported one of these objects by name."""
    ids = set(map(id, values))
    found = [names for names in _all_globals() if not ids.isdisjoint(map(id, list(names.values())))]
    return [names for names in found if is_installed(names.get("__file__") or "")]


def find_imports(more: Globals) -> None:
    """Prepares `substitute_everywhere`. In a fork, this search would make a private copy of most pages.

    `more` holds the globals of code that belongs to no module."""
    _imports.clear()
    kinds = set(map(id, _REPLACEABLE))  # a metaclass may compare in any way
    for names in [*_all_globals(), *more]:
        for key, value in list(names.items()):
            if id(type(value)) in kinds and str(getattr(value, "__module__", "")).startswith("torch."):
                _imports.setdefault(id(value), []).append((names, key))


def _is_own(file: str | None, package: str) -> bool:
    return package in own_packages or not (package == "torch" or is_library_file(file or "<frozen>"))


def place() -> str:
    """Returns the line of the user's code that is running, or else the one that has started this thread."""
    frame = sys._getframe(1)
    while frame.f_back is not None and not is_own(frame):
        frame = frame.f_back
    if frame.f_back is None and hasattr(of_thread, "start"):
        return str(of_thread.start)
    return f"{os.path.basename(frame.f_code.co_filename)}:{frame.f_lineno}"


class ByCaller:
    """Calls `simulated` for some callers, and `real` for the others. Like a built-in, it never becomes a method."""

    def __init__(self, real: Any, simulated: Callable[..., Any], applies: Callable[[FrameType], bool]) -> None:
        self.__wrapped__, self._simulated, self._applies = real, simulated, applies
        self.__name__ = self.__qualname__ = real.__name__
        self.__module__ = real.__module__

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        frame = sys._getframe().f_back
        return (self._simulated if frame is not None and self._applies(frame) else self.__wrapped__)(*args, **kwargs)

    def __reduce__(self) -> str:
        return self.__name__


def constructor(real: Any, make: Callable[..., Any], *others: type) -> type:
    """Returns a class whose call is `make`. Instances of `real` and `others` count as its own."""
    methods = {
        "__call__": lambda cls, *args, **kwargs: make(*args, **kwargs),
        "__instancecheck__": lambda cls, value: isinstance(value, (real, *others)),
        "__getattr__": lambda cls, key: getattr(real, key),
    }
    module = real.__module__.removesuffix("._C")  # pickle must find this very class there
    made: type = type("Constructor", (type,), methods)(real.__name__, (), {"__module__": module})
    return made


def substitute(replacements: Mapping[int, Any], scopes: Globals) -> None:
    """Replaces objects, given by their ids, under whatever names they were defined or imported."""
    for names in scopes:
        if not replacements.keys().isdisjoint(map(id, names.values())):
            names.update({key: replacements[id(value)] for key, value in names.items() if id(value) in replacements})


def substitute_everywhere(owner: Any, name: str, replacement: Any) -> None:
    """Replaces a function of PyTorch in its module, and in those that have imported it before `find_imports`."""
    original = getattr(owner, name)
    places = [(names, key) for names, key in _imports.get(id(original), []) if names.get(key) is original]
    _imports[id(replacement)] = places = [(vars(owner), name), *places]
    for names, key in places:
        names[key] = replacement
