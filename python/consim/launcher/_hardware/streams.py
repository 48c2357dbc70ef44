"""Lets NCCL's calls on other CUDA streams overlap with computation, as FSDP's do.

All kernels share one device, whatever their stream. But waiting for communication only holds up the stream that waits.
The values arrive at once, and the time is charged when the default stream or the host waits for that stream. Since the
host runs ahead, a stream's collective can also start before the kernels that were enqueued earlier have finished.
"""

from __future__ import annotations

import dataclasses
import sys
import traceback
from collections.abc import Callable
from typing import Any, Protocol

from consim.launcher._internals.patching import wrap
from consim.launcher.callers import is_own, place


class Work(Protocol):
    """What a stream needs of a request (rank.py)."""

    kind: str
    group: Any
    caller: Any
    is_charged: bool

    def charge(self) -> None: ...

    def has_ended(self) -> bool: ...


@dataclasses.dataclass(frozen=True)
class Progress:
    """What a stream or an event has to wait for."""

    time: float  # on the rank's meter
    requests: tuple[Work, ...] = ()


class Streams:
    """A stream is known by its `stream_id`, which is 0 for the default stream.

    Attributes:
        meter_of_thread: Returns the rank's `Meter` once it has joined, but None to a thread that runs freely.
        notes: Caveats on the order of kernels and communication.
    """

    def __init__(self) -> None:
        self.meter_of_thread: Callable[[], Any] = lambda: None
        self.notes: list[str] = []
        self._current: Callable[[], Any] = lambda: None
        self._progress: dict[int, Progress] = {}

    @property
    def meter(self) -> Any:
        return self.meter_of_thread()

    def install(self, stream: type, event: type, current: Callable[[], Any]) -> None:
        """Observes these classes. As in PyTorch, streams must wait for each other through events."""
        self._current = current
        wrap(event, "record", self._record)
        wrap(event, "wait", self._wait)
        wrap(event, "synchronize", lambda original, one: self._block(original, one, getattr(one, "progress", None)))
        wrap(stream, "synchronize", lambda original, one: self._block(original, one, self._progress_of(one)))
        wrap(event, "query", lambda original, one: self._is_reached(getattr(one, "progress", None)) and original(one))
        wrap(stream, "query", lambda original, one: self._is_reached(self._progress_of(one)) and original(one))

    def lead(self) -> float:
        """Returns how many seconds before the end of the rank's computation the current stream is free."""
        progress = self._progress.get(self._id(None))
        return self.meter.lead(progress.time) if self.meter and progress else 0.0

    def awaited(self) -> list[Work]:
        """Returns the requests that the current stream has to wait for."""
        progress = self._progress.get(self._id(None)) if self._progress else None
        return [work for work in progress.requests if not work.is_charged] if progress else []

    def add_kernels(self, seconds: float) -> None:
        if progress := self._progress.get(number := self._id(None)):
            self._progress[number] = Progress(progress.time + seconds, progress.requests)
            if seconds:
                self.on_computation()

    def on_computation(self) -> None:
        """Notes kernels that start too early. PyTorch's own streams only scale and copy what they have received."""
        if not self.notes and self.awaited() and not _is_in_distributed_code():
            self.notes.append(
                f"kernels on a side stream ({place()}) don't wait for the communication that precedes them there, so "
                "the simulated time may be too low; run them on the default stream, after wait_stream"
            )

    def defer(self, work: Work) -> bool:
        """Makes the current stream wait for a request. Returns False for the default stream, which must do so now."""
        if not (number := self._id(None)) or not self.meter:
            return False
        self._extend(number, Progress(self._progress.get(number, Progress(self.meter.total())).time, (work,)))
        return True

    def _id(self, stream: Any) -> int:
        return int(getattr(self._current() if stream is None else stream, "stream_id", 0))

    def _progress_of(self, stream: Any) -> Progress | None:
        return (self._progress.get(self._id(stream)) or Progress(self.meter.total())) if self.meter else None

    def _extend(self, number: int, more: Progress) -> None:
        self.meter.streams = self
        known = self._progress.get(number, more)
        requests = dict.fromkeys(one for one in known.requests + more.requests if not one.is_charged)
        self._progress[number] = Progress(max(known.time, more.time), tuple(requests))

    def _record(self, original: Callable[..., Any], event: Any, stream: Any = None) -> Any:
        event.progress = self._progress_of(stream)
        return original(event, stream)

    def _wait(self, original: Callable[..., Any], event: Any, stream: Any = None) -> Any:
        if self.meter and (progress := getattr(event, "progress", None)):
            if number := self._id(stream):
                self._extend(number, progress)
            else:
                charge(progress)
        return original(event, stream)

    def _block(self, original: Callable[[Any], None], awaited: Any, progress: Progress | None) -> None:
        original(awaited)
        if self.meter and progress:
            charge(progress)
            self.meter.synchronize(progress.time)

    def _is_reached(self, progress: Progress | None) -> bool:
        return not (self.meter and progress) or all(work.has_ended() for work in progress.requests)


def _is_in_distributed_code() -> bool:
    """Whether one of PyTorch's wrappers, such as FSDP, is nearer on the stack than the program's own code."""
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if str(frame.f_globals.get("__name__")).startswith(("torch.distributed.", "torch.nn.parallel.")):
            return True
        if is_own(frame):
            break
    return False


def charge(progress: Progress | None) -> None:
    for work in progress.requests if progress else ():
        work.charge()
