"""A rank's connection to the coordinator, and its pending communication."""

from __future__ import annotations

import contextlib
import itertools
import os
import time
from collections.abc import Callable, Hashable, Sequence
from typing import TYPE_CHECKING, Any, NoReturn

import torch

from consim._cost import unwritten
from consim.launcher import wire
from consim.launcher._coordinator.exchange import ANY_SOURCE, Caller
from consim.launcher._internals import c10d, dispatcher, training
from consim.launcher.callers import place
from consim.launcher.wire import MAX_BUSY_WAIT, next_pause

if TYPE_CHECKING:
    from consim.launcher._hardware.streams import Streams
    from consim.launcher._rank.compute import Meter
    from consim.launcher._rank.turns import Turns


class Rank:
    def __init__(
        self, number: int, folder: str, meter: Meter, streams: Streams, turns: Turns, is_timing_only: bool
    ) -> None:
        self.number, self.meter, self.turns, self._folder = number, meter, turns, folder
        self.streams, self.is_timing_only = streams, is_timing_only
        self.connection = wire.connect(folder)
        self.pending: dict[int, Work] = {}  # the requests that haven't been waited for, in order
        self.on_device: dict[int, Work] = {}  # NCCL's requests, until the rank has been charged for them
        self.has_communicated = False
        self.depth = 0  # see table.py
        self.sleeps: list[tuple[str, float]] = []  # places and seconds, since the last computation or wait
        self.time = 0  # the last reading of the clock, in nanoseconds
        self._is_time_current = False
        self.is_calling = False  # whether it is sending to the coordinator, or waiting for a reply
        self.messages = self.computations = 0  # all messages so far, and those that followed a computation
        self.epoch = 0  # changes with whatever tells a loop with a poll from a busy loop
        self._requests = itertools.count()
        self._notes: set[str] = set()
        self._polled: set[Hashable] = set()  # what was polled in vain since time last passed
        self._busy_wait = 0.0
        turns.begin(self)

    def is_its_thread(self) -> bool:
        """Whether the calling thread acts for the rank: the main thread, or one that has communicated."""
        return self.turns.is_bound()

    def tell(self, name: str, *arguments: Any) -> None:
        """Sends a call, together with the computation that precedes it."""
        self.turns.bind()
        computed = self.meter.take()
        self.messages += 1
        self.computations += bool(computed)
        if computed or name in ("wait", "charge"):
            self.sleeps.clear()
            self.epoch += 1
        if computed or name in ("wait", "wait_for_any", "charge", "sleep"):
            self._is_time_current, self._busy_wait = False, 0.0
            self._polled.clear()
        self._call(wire.send, (computed, name, arguments))

    def ask(self, name: str, *arguments: Any) -> Any:
        self.tell(name, *arguments)
        return self._call(wire.receive)[0]

    def _call(self, transfer: Callable[..., Any], *message: Any) -> Any:
        self.is_calling = True  # the coordinator may hold the rank back
        try:
            return transfer(self.connection, *message)
        except ConnectionError:
            _leave()
        finally:
            self.is_calling = False

    def fail(self, reason: str) -> NoReturn:
        """Ends the run, from any thread."""
        if self.connection.fileno() < 0:  # closed by a fork, whose threads take no turns
            fail_in_child(self._folder, self.number)
        fail(wire.connect(self._folder), reason)

    def note(self, text: str) -> None:
        if text not in self._notes and self.is_its_thread():
            self._notes.add(text)
            self.tell("note", text)

    def sleep(self, seconds: float) -> None:
        self.meter.synchronize()
        if not self.turns.sleep(seconds):
            self.tell("sleep", seconds)
        self._record_sleep(seconds, place())

    def add_sleep(self, seconds: float, where: str) -> None:
        """Lets time pass in which all threads have waited, until the sleep or timeout at this place ended."""
        self.meter.synchronize()
        self.tell("sleep", seconds)
        self._record_sleep(seconds, where)

    def _record_sleep(self, seconds: float, where: str) -> None:
        before = self.sleeps.pop()[1] if self.sleeps and self.sleeps[-1][0] == where else 0.0
        self.sleeps.append((where, before + seconds))

    def now(self) -> int:
        if self.is_its_thread() and (self.meter.due() or not self._is_time_current):
            self.time, self._is_time_current = self.ask("clock"), True
        return self.time

    def poll_failed(self, what: Hashable) -> None:
        """Lets time pass in a busy loop, which then ends at most 1/256 too late."""
        if what in self._polled:
            waited, pause = self._busy_wait, next_pause(self._busy_wait)
            self.check_busy_wait(waited)
            if not self.turns.sleep(pause):
                self.tell("sleep", pause)
            self._busy_wait = waited + pause
        else:
            self.turns.offer()
        self._polled.add(what)

    def check_busy_wait(self, waited: float) -> None:
        """Takes the simulated seconds that have passed in a loop of polls."""
        if waited > MAX_BUSY_WAIT:
            fail(self.connection, f"deadlock: rank {self.number} ({place()}) has polled for 100 simulated hours")
        if waited > 0.01:
            self.note(f"polls without computation in between ({place()}) count as a busy loop, in which time passes")

    def block_of(self, tensor: torch.Tensor) -> wire.Block:
        """Requires a paused meter."""
        if self.is_timing_only and (unwritten.lacks_values(tensor) or unwritten.is_large(tensor)):
            return wire.Block(wire.Spec(tensor.dtype, tensor.shape), None)
        return wire.Block.of(tensor)

    def post(self, name: str, group: wire.Group, outputs: Sequence[torch.Tensor], *arguments: Any) -> Work:
        """Starts a send, receive or collective, whose results will be copied to `outputs`."""
        caller = Caller(self.number, next(self._requests), place(), 0 if group.is_for_threads else self.depth)
        self.tell(name, caller, *arguments)
        self.has_communicated = True
        work = Work(self, caller, name, group, outputs)
        if name != "send":
            self.pending[caller.request] = work
        return work

    def run_on_device(self, work: Work, blocks_host: bool = False) -> None:
        """Puts a request on a stream of the GPU, as NCCL does. All others run in threads of the host."""
        self.on_device[work.caller.request], work.is_nccl = work, not blocks_host

    def next_with_future(self, wanted: Any = None) -> Work | None:
        """Returns the request of the future `wanted`, or else the oldest one with a future."""
        works = [work for work in self.pending.values() if work.future is not None]
        return min(works, key=lambda work: work.future is not wanted, default=None)

    def complete_writers(self, tensors: Sequence[torch.Tensor]) -> None:
        """Waits for the collectives whose outputs these are. NCCL's stream would order them first."""
        spans = [_span(one) for one in tensors] if self.pending else []
        for work in list(self.pending.values()):
            if any(max(a, c) < min(b, d) for a, b in work.spans for c, d in spans):
                work.wait()

    def synchronize(self) -> None:
        for work in list(self.on_device.values()):
            work.wait()
            work.charge()
        self.meter.synchronize()


def _leave() -> NoReturn:
    """Exits without the coordinator. If that was interrupted, a KeyboardInterrupt is on its way and comes first."""
    time.sleep(1)
    os._exit(1)


def _span(tensor: torch.Tensor) -> tuple[int, int]:
    """Returns the range of addresses that holds a dense tensor."""
    if tensor.layout != torch.strided or tensor.numel() == 0 or tensor.is_meta:
        return 0, 0
    extent = 1 + sum((size - 1) * stride for size, stride in zip(tensor.shape, tensor.stride()))
    return tensor.data_ptr(), tensor.data_ptr() + extent * tensor.element_size()


def _fill(output: torch.Tensor, block: wire.Block) -> None:
    """Copies received values. A longer buffer keeps its other elements."""
    if block.data is None:
        return unwritten.skip_write(output)
    values = block.flat()
    if len(values) < output.numel():
        values = torch.cat([values, output.cpu().flatten()[len(values) :]])
    output.copy_(values.view(output.shape))


def fail(connection: Any, reason: str, traceback: str = "") -> NoReturn:
    """Ends the run. The process stays until the coordinator has read the reason."""
    with contextlib.suppress(ConnectionError, KeyboardInterrupt):
        wire.send(connection, (0, "fail", (reason, traceback)))
        while True:
            wire.receive(connection)
    os._exit(1)


def fail_in_child(folder: str, number: int) -> NoReturn:
    """Ends the run. An exception would only end this process, for which its rank may then wait forever."""
    fail(
        wire.connect(folder),
        f"consim doesn't simulate communication from a child process of rank {number} ({place()}); use a thread",
    )


class Work(c10d.Work):
    """The handle of a request. Its outputs change when it is waited for, or when a poll succeeds.

    Attributes:
        is_nccl: Whether only the current stream waits for it, and not the host.
        is_charged: Whether the rank has waited for it in simulated time.
    """

    def __init__(self, rank: Rank, caller: Caller, kind: str, group: wire.Group, outputs: Sequence[Any]) -> None:
        super().__init__()
        self._rank, self.caller, self.kind, self.group, self._outputs = rank, caller, kind, group, outputs
        self.value = list(outputs)  # of its future
        self.spans = [_span(one) for one in outputs] if kind == "collective" else []
        self.future: Any = None
        self.is_nccl = self.is_charged = False
        self._is_done, self._source = False, ANY_SOURCE

    def wait(self, timeout: Any = None) -> bool:
        if timeout:
            self._rank.note("the timeout of Work.wait has no effect; poll is_completed() to give up after a time")
        if self.kind == "collective":  # a group completes them in order
            for request, other in list(self._rank.pending.items()):
                if request < self.caller.request and (other.kind, other.group) == (self.kind, self.group):
                    other._complete()
        self._complete()
        return True

    def _complete(self) -> None:
        is_deferred = self.is_nccl and not self.is_charged and self._rank.streams.defer(self)
        if not (is_deferred or self.is_charged):
            self._let_threads_run()
        if self._is_done:
            return None if is_deferred else self.charge()
        self._is_done = True
        self._rank.pending.pop(self.caller.request, None)
        if not is_deferred:
            self._mark_charged()
        if not self.is_nccl:
            self._rank.meter.synchronize()
        blocks, self._source, depth = self._rank.ask("fetch" if is_deferred else "wait", self.caller.request)
        self._rank.depth = max(self._rank.depth, depth)
        with self._rank.meter.paused(), dispatcher.without_function_modes(), torch.inference_mode():
            for output, block in zip(self._outputs, blocks):
                _fill(output.data, block)
        self._outputs = ()
        if self.future is not None:
            self.future.set_result(self.value)

    def _let_threads_run(self) -> None:
        rank = self._rank
        rank.turns.bind()
        rank.turns.wait_for(self)
        if self.is_nccl and (thread := rank.turns.sharing()) and thread.is_late:
            rank.note(
                f"a thread ({place()}) waits for NCCL on the default stream while another one computes; they overlap, "
                "which on a GPU needs a second stream"
            )

    def charge(self) -> None:
        """Waits in simulated time for a request whose values another stream has received."""
        if not self.is_charged:
            self._mark_charged()
            self._rank.tell("charge", self.caller.request)

    def _mark_charged(self) -> None:
        self.is_charged = True
        self._rank.on_device.pop(self.caller.request, None)

    def has_ended(self) -> bool:
        if self.is_charged or self._rank.ask("poll", self.caller.request):
            return True
        self._rank.poll_failed(self.caller.request)
        return False

    def is_completed(self) -> bool:
        return self.has_ended() and self.wait()

    def get_future(self) -> Any:
        if self.future is None:
            self.future = torch.futures.Future()
            if self._is_done:
                self.future.set_result(self.value)
            else:
                self._rank.pending[self.caller.request] = self
                training.before_end_of_backward(self.wait)  # DDP then waits in C++, unseen
        return self.future

    def result(self) -> list[torch.Tensor]:
        self.wait()
        return self.value

    def source_rank(self) -> int:
        self.wait()
        return self.group.ranks.index(self._source)
