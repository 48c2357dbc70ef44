"""Replaces functions of PyTorch by wrappers."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable
from typing import Any

from consim.launcher.callers import substitute_everywhere


def wrapped(original: Any, wrapper: Callable[..., Any]) -> Any:
    @functools.wraps(original)
    def replacement(*args: Any, **kwargs: Any) -> Any:
        return wrapper(original, *args, **kwargs)

    return replacement


def wrap(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Replaces a function by `wrapper(original, *args, **kwargs)`."""
    setattr(owner, name, wrapped(getattr(owner, name), wrapper))


def wrap_everywhere(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Like `wrap`, and also in the modules that have imported the function by name."""
    substitute_everywhere(owner, name, wrapped(getattr(owner, name), wrapper))


def changing(**changes: Callable[[Any], Any]) -> Callable[..., Any]:
    """Returns a wrapper that passes these arguments, or their defaults, through the given functions."""

    def wrapper(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        call = inspect.signature(original).bind(*args, **kwargs)
        call.apply_defaults()
        call.arguments.update({name: change(call.arguments[name]) for name, change in changes.items()})
        return original(*call.args, **call.kwargs)

    return wrapper
