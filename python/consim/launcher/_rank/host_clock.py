"""Notices installed libraries that time the training by the host's clock."""

from __future__ import annotations

import dis
import functools
import sys
import traceback
from collections.abc import Callable
from types import CodeType, FrameType

from consim._fingerprint.installed import is_installed
from consim.launcher.callers import is_own

_MAX_OBJECTS = 4096


class HostClock:
    """A library times the training if it reads the clock before and after a backward pass, and either runs that pass,
    as a trainer does, or computes a rate where it reads the clock, as a progress bar does. Timestamps and timeouts
    do neither. An object that reads the clock when it is constructed, such as one bar, computes rates from then on.
    """

    def __init__(self) -> None:
        self._passes = 0
        self._trainers: set[str] = set()
        self._first: dict[str, int] = {}  # by library: the passes before its first reading
        self._constructed: dict[int, int] = {}  # by the id of an object: the passes before its construction

    def on_backward(self) -> None:
        if self._passes == 0:
            self._trainers = {_library_of(frame) for frame, _ in traceback.walk_stack(sys._getframe())}
        self._passes += 1

    def on_read(self, frame: FrameType, note: Callable[[str], object]) -> None:
        if not (library := _library_of(frame)):
            return
        code, start = frame.f_code, self._first.setdefault(library, self._passes)
        if library not in self._trainers:
            if code.co_name == "__init__" and (owner := _owner(frame)):
                if len(self._constructed) >= _MAX_OBJECTS:
                    del self._constructed[next(iter(self._constructed))]
                self._constructed[owner] = self._passes
            start = self._constructed.get(_owner(frame), start) if _computes_rate(code) else self._passes
        if start < self._passes:
            note(
                f"{library} times the training by the host's clock, so the speeds and durations that it reports "
                "aren't simulated; use the result's simulated_time, or time.time() in your own code"
            )


def _owner(frame: FrameType) -> int:
    """Returns the id of the object whose method is running, or 0."""
    return id(frame.f_locals.get("self")) if frame.f_code.co_varnames[:1] == ("self",) else 0


def _library_of(frame: FrameType) -> str:
    """Returns the installed package whose code is running, or "" for the program, Python, PyTorch and consim."""
    package = str(frame.f_globals.get("__name__")).partition(".")[0]
    is_library = package not in ("torch", "consim") and is_installed(frame.f_code.co_filename) and not is_own(frame)
    return package if is_library else ""


@functools.lru_cache(maxsize=1024)
def _computes_rate(code: CodeType) -> bool:
    """Whether a function both subtracts and divides. Before Python 3.11, each operator has its own instruction."""
    used = {one.argrepr if one.opname == "BINARY_OP" else one.opname for one in dis.get_instructions(code)}
    return used >= {"-", "/"} or used >= {"BINARY_SUBTRACT", "BINARY_TRUE_DIVIDE"}
