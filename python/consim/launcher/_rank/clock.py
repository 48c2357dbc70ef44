"""Gives the program's own code the simulated time. Libraries, which may wait for the host, keep the real time."""

from __future__ import annotations

import ctypes
import datetime
import gc
import mmap
import sys
import threading
import time
import timeit
from collections.abc import Callable
from types import FrameType
from typing import Any

from consim.launcher._rank.rank import Rank
from consim.launcher.callers import ByCaller, Globals, is_own, library_globals_with, substitute

# These modules of libraries only report the speed of training.
REPORTERS = {"transformers.trainer", "transformers.trainer_utils"}
TICK, MAX_LEAD = 1000, 100_000  # ns: the minimum difference between readings, and how far these may run ahead


def _has_simulated_time(frame: FrameType) -> bool:
    return is_own(frame) or frame.f_globals.get("__name__") in REPORTERS


class Clock:
    """Simulated time starts at `init_process_group`. Readings increase strictly, so that rates stay finite."""

    def __init__(self, ranks: int) -> None:
        self.rank: Rank | None = None
        self._importers = library_globals_with([time.time, time.monotonic, time.perf_counter])
        self._epoch = int(time.time()) * 10**9
        self._real_sleep = time.sleep
        self._ends = memoryview(mmap.mmap(-1, 8 * ranks)).cast("q")  # of spawned ranks, for their parent
        self._slept = self._last = 0
        self._of_thread = threading.local()  # the time until which another thread has slept

    def install(self, imported: Globals) -> None:
        """`imported` holds the globals of code that may have imported the functions before the launch."""
        simulated: dict[Any, Any] = {}
        for name, origin in (("time", self._epoch), ("monotonic", 0), ("perf_counter", 0), ("process_time", 0)):
            simulated[getattr(time, name)] = lambda origin=origin: (origin + self.read()) / 10**9
            simulated[getattr(time, f"{name}_ns")] = lambda origin=origin: origin + self.read()
        replacements = {id(real): ByCaller(real, own, _has_simulated_time) for real, own in simulated.items()}
        replacements[id(time.sleep)] = ByCaller(time.sleep, self._sleep, self._sleeps_in_simulated_time)
        substitute(replacements, [vars(time), vars(timeit), *imported, *self._importers])
        self._replace_in_datetime("now", lambda kind, seconds, tz=None: kind.fromtimestamp(seconds, tz))
        self._replace_in_datetime("utcnow", lambda kind, seconds: kind.utcfromtimestamp(seconds))

    def _replace_in_datetime(self, name: str, convert: Callable[..., Any]) -> None:
        """Changes the built-in class itself, since pickle and native libraries would reject another one."""
        methods = gc.get_referents(vars(datetime.datetime))[0]
        real = methods[name]

        def read(kind: type, *args: Any, **kwargs: Any) -> Any:
            if (frame := sys._getframe().f_back) and _has_simulated_time(frame):
                return convert(kind, (self._epoch + self.read()) / 10**9, *args, **kwargs)
            return real(kind, *args, **kwargs)

        read.__name__, methods[name] = name, classmethod(read)
        ctypes.pythonapi.PyType_Modified(ctypes.py_object(datetime.datetime))

    def _sleeps_in_simulated_time(self, frame: FrameType) -> bool:
        """A library's own thread that takes turns must pass its turn on while it sleeps."""
        if _has_simulated_time(frame):
            return True
        thread = self.rank.turns.sharing() if self.rank else None
        return thread is not None and thread.creator == frame.f_globals.get("__name__")

    def read(self) -> int:
        """Returns the time in nanoseconds."""
        rank = self.rank
        if rank and not rank.is_its_thread():
            return max(self._slept + rank.turns.read_clock(), self._last, getattr(self._of_thread, "time", 0))
        now = self._slept + (rank.now() if rank else max(self._ends))
        self._last = max(now, self._last + TICK)
        if rank and self._last - now >= MAX_LEAD:  # a busy loop
            rank.tell("sleep", (self._last - now) / 1e9)
        return self._last

    def _sleep(self, seconds: float) -> None:
        if not seconds >= 0:
            raise ValueError("sleep length must be non-negative")
        if self.rank and seconds == 0:  # a loop lets other threads run
            self.rank.turns.poll_failed("sleep", bool)
            self._real_sleep(0)
        elif self.rank and self.rank.is_its_thread():
            self.rank.sleep(float(seconds))
        else:
            self._of_thread.time = self.read() + round(seconds * 1e9)
            if not (self.rank and self.rank.turns.sleep(seconds)):
                self._real_sleep(seconds)
            self._slept += 0 if self.rank else round(seconds * 1e9)

    def publish_end(self, rank: Rank) -> None:
        self._ends[rank.number] = rank.now()
