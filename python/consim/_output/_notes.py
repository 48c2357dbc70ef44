"""Passes the package's notes to the sink of the current run (run/notes/note_sink.h), and the sink's to the user."""

from __future__ import annotations

import contextlib
import contextvars
import inspect
import warnings
from collections.abc import Iterator

from consim import _engine

# The sink of the current run, and its warnings that a filter has turned into errors.
_current: contextvars.ContextVar[tuple[_engine.Notes, list[Warning]] | None] = contextvars.ContextVar(
    "current", default=None
)


class ConsimWarning(UserWarning):
    """The category of all notes and warnings of consim, such as the note on a key without effect.

    A filter changes only what is shown or raised. `Result.notes` has the notes of a run in any case.

    Example:
        >>> import warnings
        >>> with warnings.catch_warnings():
        ...     warnings.filterwarnings("ignore", category=consim.ConsimWarning)
        ...     consim.run("quadratic-ring", kernels=False).notes
        ['kernels has no effect, since quadratic objectives are computed by threads on the CPU']
    """

    __module__ = "consim"


class BlockedWarning(ConsimWarning):
    """Reports a blocked worker. It can't wait for the end of the run, as other warnings on an executor do."""


def warn(text: str) -> None:
    """Adds a note to the current run, whose result stores it. Outside a run, it is only a warning."""
    if (current := _current.get()) is None:
        return warn_caller(text)
    sink, errors = current
    earlier = len(errors)
    sink.add(text)
    if len(errors) > earlier:
        raise errors.pop()


def is_open() -> bool:
    """Returns whether this thread is in a run."""
    return _current.get() is not None


def mention(text: str) -> None:
    """Reports a remark that the result doesn't store."""
    current = _current.get()
    (current[0].mention if current else warn_caller)(text)


@contextlib.contextmanager
def opened(warns: bool = True) -> Iterator[_engine.Notes]:
    """Yields the sink of one run. With `warns`, each note becomes a warning as it arrives.

    If a filter turns a warning of the engine into an error, that is raised at the end, so that it doesn't ruin the
    result. A failure of the run takes precedence."""
    errors: list[Warning] = []

    def report(text: str) -> None:
        try:
            if warns:
                warn_caller(text)
        except Warning as error:
            errors.append(error)

    token = _current.set((sink := _engine.Notes(report), errors))
    try:
        yield sink
        if errors:
            raise errors[0]
    finally:
        _current.reset(token)
        errors.clear()  # their tracebacks refer to the sink, which the garbage collector can't look into


def warn_caller(text: str, category: type[Warning] = ConsimWarning) -> None:
    """Issues a `ConsimWarning`, and attributes it to the innermost caller outside consim."""
    frame, level = inspect.currentframe(), 1
    while frame and frame.f_globals.get("__name__", "").partition(".")[0] in ("consim", "contextlib", "threading"):
        frame, level = frame.f_back, level + 1
    warnings.warn(text, category, stacklevel=level)
