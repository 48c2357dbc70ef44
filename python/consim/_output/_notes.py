"""Stores the notes that the package adds to a run. The engine stores its own, and those of the learner."""

from __future__ import annotations

import contextlib
import contextvars
import warnings
from collections.abc import Iterator, Mapping
from typing import Any

from consim import _engine

_warned: contextvars.ContextVar[list[str]] = contextvars.ContextVar("warned")


def warn(text: str) -> None:
    """Issues a warning at once, and keeps it for the result of the run that is being prepared."""
    _warned.get([]).append(text)
    warnings.warn(text, stacklevel=2)


@contextlib.contextmanager
def collected() -> Iterator[list[str]]:
    """Yields the list that receives the texts of `warn`."""
    token = _warned.set([])
    try:
        yield _warned.get()
    finally:
        _warned.reset(token)


def store(summary: Mapping[str, Any], notes: list[str]) -> None:
    """Adds notes to the result that the engine has just written. A reused result stays as it is."""
    if "output" in summary and not summary["was_reused"]:  # an estimate has no output
        try:
            _engine.add_notes(summary["output"], notes)
        except _engine.InputError as error:
            warnings.warn(f"some notes aren't stored: {error}", stacklevel=2)
