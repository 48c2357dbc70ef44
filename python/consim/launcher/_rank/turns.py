"""Lets the threads of a rank run one at a time, in an order that the program and the simulated time determine.

The thread that has the turn keeps it until it ends or waits: for a lock, another thread, a request or a time. The main
thread also offers it after it has started or woken a thread, and before it communicates. The turn goes to the next
thread that can continue, in the order of their start. If none can, simulated time passes until one can.

A thread is *bound* to the rank once it has communicated. Until then it has no effect on the simulation, and it may be
*freed* to run on its own, which is necessary if it blocks where this module can't see it, as on a socket. Only that
decision (watch.py) depends on the host's timing. A free thread ends the run if it communicates, or if it races with
the rank (races.py).
"""

from __future__ import annotations

import contextlib
import dataclasses
import math
import threading
import time
from collections.abc import Callable, Hashable, Iterator
from typing import Any, NoReturn, Protocol

from consim.launcher._coordinator.exchange import Caller
from consim.launcher._internals import training
from consim.launcher._rank import watch
from consim.launcher.callers import place
from consim.launcher.wire import Group, next_pause

# A loop whose polls take no simulated time pauses for so many seconds after so many polls, near the host's own pace.
_PAUSE, _POLLS_PER_PAUSE = 1e-3, 1000
_ON_TIME = 1e-6  # seconds, for rounding errors
_MAX_OFFERS = 256  # between two readings of the clock, which wake the sleeping threads that aren't bound

_monotonic, _RLock, _wait = time.monotonic, threading.RLock, threading.Condition.wait  # before they are replaced
_NOT_STARTED = (
    "it was started before init_process_group, by a thread that doesn't take turns, or by a library's module that has "
    "no name for torch.distributed or its functions; start it later, in your own code"
)
_UNSEEN = (
    "it, or a thread that it waited for, has run long without a message, or has blocked outside the locks and queues "
    "that the launched program has created, as on a socket"
)
_FROM_OUTSIDE = "it has waited for a thread that runs on its own, such as a library's"


class Work(Protocol):
    """The handle of a request, which rank.py implements."""

    caller: Caller
    kind: str
    group: Group
    is_charged: bool


class Rank(Protocol):
    """The part of rank.py through which the threads reach the simulation."""

    number: int
    time: int
    epoch: int
    messages: int
    computations: int
    is_calling: bool
    meter: Any

    def tell(self, name: str, *arguments: Any) -> None: ...
    def ask(self, name: str, *arguments: Any) -> Any: ...
    def note(self, text: str) -> None: ...
    def fail(self, reason: str) -> NoReturn: ...
    def now(self) -> int: ...
    def add_sleep(self, seconds: float, where: str) -> None: ...
    def check_busy_wait(self, waited: float) -> None: ...


@dataclasses.dataclass
class Wait:
    """A thread can continue as soon as one of `is_over`, `work` and `deadline` allows it."""

    is_over: Callable[[], bool] = bool
    work: Work | None = None
    deadline: float = math.inf  # simulated seconds; time that passes on the host brings it closer
    due: float = math.inf  # the same, had the thread always waited in simulated time
    is_sleep: bool = False  # and not a timeout
    is_pause: bool = False  # of a loop of polls that may be working
    lock: Any = None
    place: str = ""
    is_ended_from_outside: bool = False


@dataclasses.dataclass
class _Polls:
    """A thread's failed polls of one object, since it last did anything else."""

    state: tuple[int, int]  # the rank's epoch, and the thread's waits
    computed: float  # the reading of the rank's meter
    count: int = 0
    waited: float = 0.0  # simulated seconds


@dataclasses.dataclass(eq=False)
class Thread:
    origin: Hashable = None  # equal for threads that run the same code
    is_bound: bool = False
    creator: str = ""  # the module that has started it
    ids: tuple[int, int] = (0, 0)  # in Python and in the kernel
    wait: Wait | None = None
    why_free: str = ""
    has_ended: bool = False
    keeps_turn: bool = False
    has_woken: bool = False  # another thread, in this turn
    has_posted: bool = False  # a request, in this turn
    is_late: bool = False  # whether it could have continued during another thread's computation
    is_behind: bool = False  # whether it has ever continued after a wait had expired
    has_computed: bool = False  # before it was bound
    time: float = 0.0  # when its last wait that has expired was due
    waits: int = 0  # for a lock, a thread or a time
    polled: dict[Hashable, _Polls] = dataclasses.field(default_factory=dict)


class Turns:
    """Has no effect until `begin`, or while the rank has one thread.

    Attributes:
        on_bind: Is called in a thread when it becomes bound.
        has_free_threads: Returns whether any thread of the process runs on its own.
    """

    def __init__(self) -> None:
        self.on_bind: Callable[[Thread], None] = lambda thread: None
        self.has_free_threads: Callable[[], bool] = bool
        self.main = Thread(is_bound=True)
        self._rank: Rank
        self._binds: dict[Hashable, bool] = {}  # by origin: whether such threads were bound or freed
        self._chooser = 0  # the ident of the thread that is passing the turn on
        self._offers = 0  # since the clock was read for sleeping threads
        self._advances = 0  # counts what bound threads have done while others waited
        self._uncounted = ""  # the place of a wait that has expired only on the host, during the main thread's wait
        self.reset()

    def reset(self) -> None:
        """Forgets all threads, as a forked child must."""
        self._threads: list[Thread] = []
        self._holder: Thread | None = None
        self._local, self._changed = threading.local(), threading.Condition(_RLock())

    def begin(self, rank: Rank) -> None:
        self._rank, self._threads, self.main.ids = rank, [self.main], _ids()
        self._holder = self._local.thread = self.main

    def end(self) -> None:
        """Frees the remaining threads. Those that are bound never continue, like daemon threads at exit."""
        with self._changed:
            for thread in self._threads:
                if not thread.is_bound:
                    self._free(thread, "the main thread has ended")
            self._threads, self._holder = self._threads[:1], self.main
            self._local.thread = self.main  # another thread may have called init_process_group

    def current(self) -> Thread | None:
        """Returns the calling thread if it has the turn. On a GPU, autograd's own thread stands in for its caller."""
        thread = getattr(self._local, "thread", None)
        if thread is None and training.is_in_backward():
            known = vars(threading)["_active"].get(threading.get_ident())  # `current_thread` may use a lock
            return self._holder if known is None or isinstance(known, threading._DummyThread) else None
        return thread if thread is self._holder else None

    def sharing(self) -> Thread | None:
        """Returns the calling thread if it has the turn, and there are others to which it may pass it."""
        thread = self.current() if len(self._threads) > 1 else None
        return thread if thread and not thread.keeps_turn else None

    def is_bound(self) -> bool:
        thread = self.current()
        return (thread is not None and thread.is_bound) or self._chooser == threading.get_ident()

    def owns(self, condition: Any) -> bool:
        return condition is self._changed

    def messages(self) -> int:
        return self._rank.messages

    def bind(self) -> None:
        """Lets the calling thread act for the rank, or ends the run."""
        if self.is_bound():
            return
        with self._changed:
            if (thread := self.current()) is None:
                why = getattr(self._local, "thread", self.main).why_free or _NOT_STARTED
                self._fail(place(), f"the thread that communicates here doesn't take turns, since {why}")
            thread.is_bound = self._binds[thread.origin] = True
        self.on_bind(thread)
        if thread.time and (left := thread.time - self._now()) > 0:
            self.sleep(left)

    def add(self, origin: Hashable, creator: str) -> Thread | None:
        """Returns a thread that the caller is about to start, or None if it will be free."""
        with self._changed:
            if self.current() is None or self._binds.get(origin) is False:
                return None
            self._threads.append(thread := Thread(origin, origin in self._binds, creator, wait=_ready()))
            return thread

    @contextlib.contextmanager
    def running(self, thread: Thread) -> Iterator[None]:
        """Surrounds the whole life of a thread."""
        self._local.thread, thread.ids = thread, _ids()
        with self._changed:
            self._await_turn(thread)
        try:
            if thread.is_bound:
                self.on_bind(thread)
            yield
        finally:
            with self._changed:
                thread.has_ended = True
                if thread is self._holder:
                    self._remove_holder(thread)
                else:
                    self.on_release(thread)

    @contextlib.contextmanager
    def keeping(self, offers: bool) -> Iterator[None]:
        """Surrounds code that wakes a thread while it holds a lock of the host, and may offer the turn afterward."""
        thread = self.current() or Thread()
        before, thread.keeps_turn = thread.keeps_turn, True
        try:
            yield
        finally:
            thread.keeps_turn = before
        if offers:
            self.offer()

    def offer(self, reads_clock: bool = False) -> None:
        """Lets the other threads continue if they can. Only the main thread does so without having to wait."""
        if self.sharing() is self.main:
            self._offers = 0 if reads_clock else (self._offers + 1) % _MAX_OFFERS
            if self._offers == 0 and any(one.wait and one.wait.deadline < math.inf for one in self._threads):
                self._now()
            self._block(_ready())

    def before_request(self, group: Any = None) -> None:
        """Precedes a send or a receive, or a collective of this group."""
        self.bind()
        self.offer()
        if thread := self.sharing():
            thread.has_posted = True
            if thread.is_late:
                self._rank.note(
                    f"a thread ({place()}) may communicate later than on a real cluster: after a wait, it continues "
                    "only when the main thread communicates, waits, or begins a backward pass or an update"
                )
            for wait in filter(None, (one.wait for one in self._threads)):
                if (work := wait.work) and not work.is_charged and (work.kind, work.group) == ("collective", group):
                    cause = f"another thread ({wait.place}) is in a collective of the same group"
                    self._fail(place(), f"{cause}; give each thread a group of its own with new_group")

    def wait_for(self, work: Work) -> None:
        """Returns when the request has ended, or when nothing else can happen before that."""
        if (thread := self.sharing()) and (thread is self.main or thread.has_posted or not self._has_ended(work)):
            self._block(Wait(work=work))

    def wait_until(self, is_over: Callable[[], bool], timeout: float | None = None, lock: Any = None) -> bool:
        """Returns False if the caller has to wait on its own."""
        return self._block(Wait(is_over, lock=lock), timeout)

    def sleep(self, seconds: float) -> bool:
        """Returns False if the caller has to sleep on its own."""
        return self._block(Wait(is_sleep=True), seconds)

    def poll_failed(self, what: Hashable, is_over: Callable[[], bool]) -> None:
        """Lets the other threads run. `is_over` must not take a lock."""
        if (thread := self.sharing()) is None:
            return
        rank, polls = self._rank, thread.polled.pop(what, None)
        if polls is None or polls.state != (rank.epoch, thread.waits):
            polls = None
            self.offer(reads_clock=True)
        elif thread.is_bound and polls.computed != rank.meter.total():  # the loop computes, so time passes
            polls = None
            self.offer(reads_clock=True) if thread is self.main else self._block(_ready())
        else:
            self._pause_loop(thread, polls, is_over)
        polls = polls or _Polls((0, 0), 0.0)
        polls.state, polls.computed = (rank.epoch, thread.waits), rank.meter.total() if thread.is_bound else 0.0
        thread.polled = {**dict(list(thread.polled.items())[-16:]), what: polls}

    def _pause_loop(self, thread: Thread, polls: _Polls, is_over: Callable[[], bool]) -> None:
        """Between bound threads, a busy loop becomes a wait, which ends at most 1/256 too late.

        Any other loop may well be working, as when it checks a flag for each sample. Its pauses must not grow."""
        polls.count += 1
        if thread.is_bound and self._has_bound_thread():
            self._rank.check_busy_wait(polls.waited)
            self.wait_until(is_over, pause := next_pause(polls.waited))
            polls.waited += pause
        elif polls.count % _POLLS_PER_PAUSE == 0:
            self._block(Wait(is_over, is_pause=True), _PAUSE)

    def on_dependence(self, cause: str) -> None:
        """Reports that the host's speed has affected the calling thread. Unless that is bound, it runs freely too."""
        with self._changed:
            if (thread := self.current()) and thread.is_bound:
                self._fail(place(), cause)
            elif thread:
                self._free(thread, cause)

    def on_timeout(self, seconds: float) -> None:
        """Reports that the caller has waited on its own for so long, in vain."""
        if self.current() is self.main and self.has_free_threads():
            self._note_uncounted(place())
        elif self.current() is self.main:
            self._rank.add_sleep(seconds, place())

    def _note_uncounted(self, where: str) -> None:
        self._rank.note(
            f"a sleep or timeout ({where}) that may hold up the main thread takes no simulated time, since a thread "
            "polls or runs on its own, as a logger's does; to simulate a delay, call time.sleep in the main thread"
        )

    def read_clock(self) -> int:
        """Returns the rank's time in nanoseconds to the thread that has the turn, without binding it. Others get 0."""
        if self.current() is None:  # a free thread must not wait for the mutex
            return 0
        with self._changed:
            if self.current() is None:
                return 0
            with self._choosing():
                return self._rank.now()

    def on_release(self, lock: Any) -> None:
        """Precedes the release of a lock, by any thread."""
        if any(one.wait for one in self._threads):
            with self._changed:
                for wait in filter(None, (one.wait for one in self._threads)):
                    if wait.lock is lock and (thread := self.current()):
                        thread.has_woken = True
                    elif wait.lock is lock:
                        wait.is_ended_from_outside = True
                        self._changed.notify_all()

    def _block(self, wait: Wait, seconds: float | None = None) -> bool:
        if self.sharing() is None:  # a free thread must not wait for the mutex
            return False
        with self._changed:
            if (thread := self.sharing()) is None:
                return False
            advances, computations, wait.place = self._advances, self._rank.computations, place()
            if seconds is not None:
                wait.deadline = self._now() + seconds
                wait.due = max(wait.deadline, 0.0 if thread.is_bound else thread.time + seconds)
            thread.wait, thread.has_woken, thread.has_posted = wait, False, False
            thread.waits += wait.is_over is not _always and seconds != 0
            try:
                self._pass_on(thread)
                self._await_turn(thread)
            except BaseException:  # from a signal handler
                thread.wait = None
                self.end()
                raise
            if wait.is_ended_from_outside and not thread.why_free:
                self._after_wait_for_outside(thread, self._advances != advances)
            if thread is self.main:
                where, self._uncounted = self._uncounted, ""
                if where and not wait.is_ended_from_outside:
                    self._note_uncounted(where)
            elif not (thread.is_bound or thread.why_free or wait.is_pause) and wait.due <= thread.time:
                thread.is_behind |= self._now() > wait.due + _ON_TIME
            could_continue = wait.work is not None or wait.due <= thread.time
            thread.is_late = thread is not self.main and could_continue and self._rank.computations != computations
            return not thread.why_free

    def _after_wait_for_outside(self, thread: Thread, have_others_run: bool) -> None:
        if thread.is_bound and (have_others_run or thread is not self.main):
            self._fail(place(), f"while its threads communicate, {_FROM_OUTSIDE}")
        for other in [one for one in self._threads if one.wait and one.wait.deadline < math.inf and not one.is_bound]:
            self._free(other, _FROM_OUTSIDE)
        if not thread.is_bound:
            self._free(thread, _FROM_OUTSIDE)

    def _pass_on(self, previous: Thread) -> None:
        index = self._threads.index(previous) + 1
        order, self._holder = self._threads[index:] + self._threads[:index], None
        with self._choosing():
            chosen = None
            while chosen is None and self._holder is None:
                waiting = [(one, one.wait) for one in order if one.wait]
                chosen = next((one for one, wait in waiting if self._can_continue(one, wait)), None)
                chosen = chosen or self._idle(waiting)
        if chosen and chosen.wait:
            if not chosen.wait.is_over() and chosen.wait.deadline < math.inf:
                chosen.time = chosen.wait.due
            self._advances += chosen.is_bound and chosen is not previous and not chosen.wait.is_ended_from_outside
            self._holder = chosen
            self._changed.notify_all()

    def _can_continue(self, thread: Thread, wait: Wait) -> bool:
        if wait.work:  # a single bound thread needs no polls
            return wait.work.is_charged or (self._has_bound_thread() and self._has_ended(wait.work))
        if wait.is_over():
            return True
        is_exact = thread.is_bound and wait.deadline < math.inf
        return wait.deadline <= (self._now() if is_exact else self._rank.time / 1e9)

    def _idle(self, waiting: list[tuple[Thread, Wait]]) -> Thread | None:
        """Lets time pass, and returns a thread that can then continue, if it knows one."""
        works = {wait.work.caller.request: one for one, wait in waiting if wait.work}
        timed = [(one, wait) for one, wait in waiting if wait.deadline < math.inf]
        if works and not self._has_bound_thread():
            for _, wait in timed[:1]:
                self._rank.tell("hint", f"a thread ({wait.place}) that hasn't communicated sleeps during such a wait")
            timed = []
        first, wait = min(timed, key=lambda pair: pair[1].deadline, default=(None, Wait()))
        if works:
            if len(works) == 1 and first is None:
                return works.popitem()[1]
            self._advances += 1
            # The answer is the first of the requests to end, or −1 if none does before the deadline.
            return works.get(self._rank.ask("wait_for_any", list(works), wait.deadline - self._now()), first)
        if any(one.is_bound and (other.is_sleep or one is not self.main) for one, other in timed):
            self._advances += 1
            self._rank.tell("sleep", max(0.0, wait.deadline - self._now()))
            return first
        is_reproducible = not (self.has_free_threads() or any(other.is_pause for _, other in timed))
        seconds = max(0.0, wait.deadline - (self._now() if first else 0.0))
        if not self._wait_on_host(waiting, seconds) or first is None:
            return None
        if not is_reproducible:
            self._uncounted = wait.place if seconds and not wait.is_pause else self._uncounted
            for _, other in waiting:
                other.deadline -= seconds
        elif seconds:
            self._rank.add_sleep(seconds, wait.place)
            if first.is_behind:
                self._rank.note(
                    f"the main thread may wait longer than on a real cluster for a thread that sleeps ({wait.place}), "
                    "since that thread can't continue while the main thread computes or communicates"
                )
        return first

    def _wait_on_host(self, waiting: list[tuple[Thread, Wait]], seconds: float) -> bool:
        """Lets the host's time pass. Returns whether all of it has, before a free thread or a signal ended a wait."""
        if seconds == math.inf and self._has_bound_thread() and threading.active_count() <= len(self._threads):
            places = ", ".join(wait.place for _, wait in waiting)
            self._rank.fail(f"deadlock: the threads of rank {self._rank.number} wait for each other ({places})")
        end = _monotonic() + seconds
        while self._holder is None and not any(wait.is_over() for _, wait in waiting):
            if (left := end - _monotonic()) <= 0:
                return True
            is_released = any(wait.is_ended_from_outside for _, wait in waiting)  # or about to be
            _wait(self._changed, min(left, 1e-4 if is_released else 0.05))
        return False

    def _await_turn(self, thread: Thread) -> None:
        start, seen = _monotonic(), watch.Watch()
        while self._holder is not thread and not thread.why_free:
            if not _wait(self._changed, watch.LOOK) and (holder := self._holder) and holder is not thread:
                seen.look(*holder.ids, None if self._rank.is_calling else self._rank.messages)
                if (seen.is_stuck or seen.is_hopeless) and thread in self._threads:
                    self._on_stuck(holder, thread, _monotonic() - start, seen.is_hopeless)
        thread.wait = None

    def _on_stuck(self, holder: Thread, thread: Thread, waited: float, is_hopeless: bool) -> None:
        """The holder of the turn may be waiting for this thread, in a way that can't be seen."""
        wait = thread.wait or Wait()
        if not holder.is_bound:
            self._free(holder, _UNSEEN)
        elif not thread.is_bound:
            if wait.is_over() or waited > wait.deadline - self._rank.time / 1e9:
                self._free(thread, _UNSEEN)
        elif is_hopeless and (wait.is_over() or wait.work or wait.deadline < math.inf):  # an idle thread holds up none
            self._fail(
                wait.place,
                f"this thread has waited {waited:.0f} s for another one, which is in a busy loop or has "
                "blocked outside Python's locks and queues; wait with join, an Event or a Queue",
            )

    def _free(self, thread: Thread, why: str) -> None:
        thread.why_free = why
        self._binds.setdefault(thread.origin, False)
        if thread is self._holder:
            self._remove_holder(thread)
        else:
            self._threads = [one for one in self._threads if one is not thread]
        self._changed.notify_all()

    def _remove_holder(self, thread: Thread) -> None:
        index = self._threads.index(thread)
        self._threads = [one for one in self._threads if one is not thread]
        self._pass_on(self._threads[index - 1])

    @contextlib.contextmanager
    def _choosing(self) -> Iterator[None]:
        """Lets the calling thread question the coordinator without becoming bound."""
        before, self._chooser = self._chooser, threading.get_ident()
        try:
            yield
        finally:
            self._chooser = before

    def _now(self) -> float:
        with self._choosing():
            return self._rank.now() / 1e9

    def _has_ended(self, work: Work) -> bool:
        return work.is_charged or bool(self._rank.ask("poll", work.caller.request))

    def _has_bound_thread(self) -> bool:
        """Whether there is one besides the main thread."""
        return any(one.is_bound for one in self._threads[1:])

    def _fail(self, where: str, cause: str) -> NoReturn:
        self._rank.fail(f"the threads of rank {self._rank.number} ({where}) have no reproducible order: {cause}")


def _always() -> bool:
    return True


def _ready() -> Wait:
    return Wait(_always)


def _ids() -> tuple[int, int]:
    return threading.get_ident(), threading.get_native_id()
