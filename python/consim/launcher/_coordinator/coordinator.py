"""Serves the ranks: passes their calls to the engine and the exchange, and answers their questions."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import functools
import math
import select
import socket
import sys
import time
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import torch

from consim import _engine
from consim._output.status import Status
from consim.launcher import wire
from consim.launcher._coordinator import gpus
from consim.launcher._coordinator.copies import Copies
from consim.launcher._coordinator.exchange import ANY_SOURCE, AmongCopies, Caller, Exchange
from consim.launcher._coordinator.outcome import Outcome, Replicas
from consim.launcher._coordinator.processes import LOOK, Processes, ending, many_open_files
from consim.launcher._coordinator.table import StepReport, Table
from consim.launcher._operators import registry
from consim.launcher._rank.program import Program
from consim.launcher.context import Function
from consim.launcher.wire import MAX_BUSY_WAIT, Block, Collective, Failure, Group, Spec, Timing, next_pause

# A rank is held back while its messages that the engine hasn't reached exceed one of these.
MAX_BYTES_AHEAD, MAX_MESSAGES_AHEAD = 32 << 20, 4096
# Seconds of an idle and of a busy program until ranks count as never coming. Enough children may all become ranks.
MAX_WAIT, MAX_WAIT_WITH_CHILDREN = (10.0, 60.0), (30.0, 1800.0)
MAX_ALONE = 1800.0  # seconds for which the first process may be idle before any rank joins, as in PyTorch's timeout
MAX_BLOCKED = 120.0  # seconds for which a rank may stop the simulated time while all processes are idle

_INTERRUPTED = Status.INTERRUPTED, "stopped by a signal"
_FROM_CHILD = "consim doesn't simulate communication from a child process of a rank; use a thread"
_START_ALL = "if rank 0 waits for the others, give the script an argument with {rank}, which starts all ranks at once"
_SUBPROCESS = "; if it starts the ranks with subprocess, launch their script instead, or use multiprocessing"


class _Posted(NamedTuple):
    """What a deadlock report says of a request."""

    what: str
    peers: Sequence[int]
    collective: tuple[Group, int] | None = None


@dataclasses.dataclass
class _Race:
    """A rank's threads wait for several requests, or until a time. The engine has no such call, so these are polled."""

    requests: list[int]
    seconds: float
    waited: float = 0.0
    answers: dict[int, bool] = dataclasses.field(default_factory=dict)  # to the latest polls


@dataclasses.dataclass
class _Rank:
    connection: socket.socket
    number: int = -1  # until it has called init_process_group
    step: int = 0
    has_exited: bool = False
    wanted: int | None = None  # the request whose tensors it is waiting for
    is_fetching: bool = False  # whether it waits only for these, and not in simulated time
    is_asking: bool = False  # whether it waits for any reply
    race: _Race | None = None
    hint: str = ""  # a possible cause of a deadlock in its next wait
    charged: set[int] = dataclasses.field(default_factory=set)  # fetched requests whose time `_unblock` has charged
    posted: dict[int, _Posted] = dataclasses.field(default_factory=dict)
    # What to do when the engine reaches each mark, and the size of each message that it hasn't passed:
    marks: collections.deque[Callable[[dict[str, float]], Any]] = dataclasses.field(default_factory=collections.deque)
    ahead: collections.deque[int] = dataclasses.field(default_factory=collections.deque)
    bytes_ahead: int = 0

    def is_held_back(self) -> bool:
        return len(self.ahead) > MAX_MESSAGES_AHEAD or (self.bytes_ahead > MAX_BYTES_AHEAD and len(self.ahead) > 1)

    def needs_time(self) -> bool:
        """Whether it waits for the engine, and not for tensors from certain ranks."""
        return self.is_held_back() or (self.is_asking and (self.wanted is None or not self.posted[self.wanted].peers))

    def reply(self, value: Any) -> None:
        self.is_asking = self.is_fetching = False
        with contextlib.suppress(ConnectionError):  # the next read finds out why
            wire.send(self.connection, value)


class Coordinator:
    """The methods `on_NAME` handle the calls that `Rank.tell(NAME, ...)` sends."""

    def __init__(self, run: _engine.ScriptRun, function: Function | None) -> None:
        settings = run.settings()
        self._has_copies = settings["identical_ranks"]
        self._run: Any = Copies(run) if self._has_copies else run
        self._function, self._size = function, 1 if self._has_copies else settings["ranks"]
        self._exchange = AmongCopies() if self._has_copies else Exchange()
        self._table = Table(run, self._size, settings["record_every"], settings["timing_only"])
        self._outcome = Outcome(self._table.note)
        self._host = gpus.choose(settings)
        self._ranks: dict[int, _Rank] = {}
        self._connected: dict[int, _Rank] = {}  # by file descriptor
        self._channels: dict[tuple[Group, int], int] = collections.defaultdict(lambda: len(self._channels))
        self._group_id = functools.cache(lambda group: self._run.add_group(group.ranks))
        self._reached: dict[tuple[Group, int], int] = {}  # by group and rank: the last collective in simulated time
        self._last_join, self._messages, self._has_reminded = time.monotonic(), 0, False
        self._spawns = False  # whether the first process starts the ranks itself

    def execute(self) -> None:
        self._run.open(str(torch.__version__))
        status, reason = Status.FAILED, "internal error"
        try:
            with contextlib.ExitStack() as stack:
                stack.callback(torch.set_num_threads, torch.get_num_threads())
                torch.set_num_threads(1)
                if not self._host.gpus:
                    stack.enter_context(registry.installed())
                stack.callback(self._table.finish)
                stack.callback(self._disconnect)
                stack.enter_context(many_open_files())
                self._listener = stack.enter_context(socket.socket(socket.AF_UNIX))
                self._processes = stack.enter_context(contextlib.closing(Processes()))
                status, reason = self._serve()
            if status is Status.COMPLETE and self._table.has_diverged:
                status, reason = Status.DIVERGED, "the parameters aren't finite"
        except (Failure, _engine.InputError, OSError) as failure:
            is_stopping = _engine.signal_is_pending()  # a scheduler's signal may have ended the ranks too
            status, reason = _INTERRUPTED if is_stopping else (Status.FAILED, str(failure))
        finally:
            reason = reason.encode(errors="replace").decode()
            self._run.set_message_size(self._run.settings()["message_size"] or self._table.model_bytes)
            self._run.close(status.value, reason, self._table.steps, self._table.parameters)

    def _disconnect(self) -> None:
        for rank in self._connected.values():
            rank.connection.close()

    def _serve(self) -> tuple[Status, str]:
        with wire.address(self._processes.folder) as path:
            self._listener.bind(path)
        self._listener.listen(self._size + 1)
        if self._host.note:
            self._table.note(self._host.note)
        self._program = Program(self._run, self._function, self._processes.folder, self._host.gpus)
        self._processes.start(functools.partial(self._program.main, 0))
        is_finished = False
        while not self._run.is_stopped():
            if not self._read(timeout=0.005 if is_finished else LOOK) and self._have_ended() and is_finished:
                if unmatched := min(self._exchange.unmatched(), default=None):
                    self._table.note(f"a send or collective of {unmatched} was never matched by the other ranks")
                if not any(self._table.steps) and not self._run.settings()["counts_operators"]:
                    self._table.note("cluster.step_time applies to steps, but no backward pass led to an update")
                copies = self._run.settings()["ranks"] // self._size
                self._outcome.finish(self._table.steps, copies, self._table.largest_parameter)
                return Status.COMPLETE, ""
            is_finished = self._advance()
            if problem := self._run.check_output():
                raise Failure(problem)
        self._processes.interrupt([rank.connection for rank in self._connected.values()])
        return _INTERRUPTED

    def _start_others(self) -> None:
        for other in range(len(self._processes.started), self._size):
            self._processes.start(functools.partial(self._program.main, other))

    def _look_for_missing_ranks(self) -> None:
        absent = _listed([str(number) for number in range(self._size) if number not in self._ranks])
        patience, waited = self._program.start.patience.value, time.monotonic() - self._last_join
        idle, processes = self._processes.look((patience, len(self._ranks)))
        may_join_itself = self._spawns and 0 not in self._ranks  # a parent may be rank 0
        has_children = processes + may_join_itself > self._size
        max_idle, max_wait = MAX_WAIT_WITH_CHILDREN if has_children else MAX_WAIT
        if not self._spawns:
            if patience == 0 or (patience < math.inf and idle > (max_idle if has_children else patience)):
                self._start_others()
            elif idle > MAX_ALONE and len(self._processes.started) == 1:
                raise Failure(f"rank 0 has been idle for 30 minutes without calling init_process_group; {_START_ALL}")
        else:
            error = self._program.start.error.value.decode()
            may_be_late = has_children and set(self._ranks) != {0} and not error
            if idle > (MAX_BLOCKED if may_be_late else max_idle) or waited > max_wait:
                cause = f"a child has raised {error}" if error else "its process may have exited"
                raise Failure(
                    f"a child process has called init_process_group, but none does so as {absent} ({cause}); a script "
                    f"must spawn all ranks or none, and {_FROM_CHILD}"
                )
        if waited > 20 and not self._has_reminded:
            hint = f"; {_START_ALL}" if len(self._processes.started) == 1 and not self._ranks else ""
            print(f"consim: still waiting for {absent} to call init_process_group{hint}", file=sys.stderr, flush=True)
            self._has_reminded = True

    def _look_for_blocked_ranks(self) -> None:
        """The simulated time can't pass a rank that is blocked, which may be waiting for one that needs that time."""
        blocked = [str(one.number) for one in self._connected.values() if not (one.is_asking or one.is_held_back())]
        if blocked and any(one.needs_time() for one in self._ranks.values()):
            if self._processes.look(self._messages)[0] > MAX_BLOCKED:
                raise Failure(
                    f"deadlock: the simulated time can't pass {_listed(blocked)}, blocked outside torch.distributed; "
                    "wait for other ranks with send, recv or barrier instead of a store, a queue or a socket"
                )

    def _have_ended(self) -> bool:
        """Returns whether all processes have exited, and fails if one has done so too early."""
        codes = [process.exitcode for process in self._processes.started]
        for number, code in enumerate(codes):
            if code:
                who = "the main process" if self._spawns else f"rank {number}"
                raise Failure(f"{who} {ending(self._processes.started[number])}")
            if code == 0 and (missing := set(range(self._size) if self._spawns else [number]) - set(self._ranks)):
                hint = "" if self._ranks or len(codes) > 1 else _SUBPROCESS
                raise Failure(f"rank {min(missing)} ended without calling torch.distributed.init_process_group{hint}")
        self._look_for_missing_ranks() if len(self._ranks) < self._size else self._look_for_blocked_ranks()
        return None not in codes

    def _read(self, timeout: float) -> bool:
        """Handles one message of each process that has sent one. Returns whether there were any."""
        sockets = select.poll()
        # The engine can't pass a rank that is fetching, so holding back the sender of its tensors would never end.
        reads_all = any(rank.is_fetching for rank in self._connected.values())
        heard = [rank.connection for rank in self._connected.values() if reads_all or not rank.is_held_back()]
        for one in [self._listener, *heard]:
            sockets.register(one, select.POLLIN)
        ready = sockets.poll(1000 * timeout)
        for descriptor, _ in ready:
            if descriptor in self._connected:
                self._handle(self._connected[descriptor])
            else:
                connection = wire.prepared(self._listener.accept()[0])
                self._connected[connection.fileno()] = _Rank(connection)
        return bool(ready)

    def _handle(self, rank: _Rank) -> None:
        try:
            (computed, name, arguments), size = wire.receive(rank.connection)
        except ConnectionError:
            how = "died" if self._spawns else ending(self._processes.started[rank.number])
            raise Failure(f"rank {rank.number} {how}") from None
        self._messages += 1
        if computed:
            self._run.compute(rank.number, rank.step, computed)
        rank.is_asking = name in ("wait", "wait_for_any", "fetch", "poll", "clock")
        rank.hint = rank.hint if name == "wait" else ""
        action = getattr(self, f"on_{name}")(rank, *arguments)
        rank.marks.append(action or (lambda progress: None))
        rank.ahead.append(size)
        rank.bytes_ahead += size
        self._run.mark(rank.number, rank.step)
        if rank.has_exited:
            self._run.exit(rank.number)

    def _advance(self) -> bool:
        """Simulates as far as the ranks' calls allow. Returns whether the run has finished."""
        while not (is_finished := self._answer()) and (self._continue_races() or self._unblock()):
            pass
        return is_finished

    def _answer(self) -> bool:
        state, answers = self._run.advance()
        for kind, number, nanoseconds, value, request in answers:
            rank = self._ranks[number]
            if kind == "mark":
                rank.bytes_ahead -= rank.ahead.popleft()
                rank.marks.popleft()({"simulated_time": nanoseconds / 1e9, "bytes_sent": value})
            elif kind == "source":
                self._exchange.resolve(number, request, value)
            elif rank.race:
                rank.race.answers[request] = bool(value)
            else:
                rank.reply(nanoseconds if kind == "clock" else bool(value))
        for number, rank in self._ranks.items():
            if rank.wanted is not None and (number, rank.wanted) in self._exchange.delivered:
                rank.reply(self._exchange.delivered.pop((number, rank.wanted)))
                rank.wanted = None
        if state is _engine.ReplayState.DEADLOCKED:
            raise Failure(self._deadlock())
        if state is _engine.ReplayState.TIME_EXHAUSTED:
            raise Failure("simulated time has reached its limit of 146 years")
        return state is _engine.ReplayState.FINISHED

    def _continue_races(self) -> bool:
        """Ends the races whose polls are answered, or polls again. Returns whether there are new polls."""
        has_polled = False
        for rank in self._ranks.values():
            if (race := rank.race) is None or len(race.answers) < len(race.requests):
                continue
            winner = next((one for one in race.requests if race.answers[one]), -1)
            if winner >= 0 or race.waited >= race.seconds:
                rank.race = None
                rank.reply(winner)
            elif race.waited > MAX_BUSY_WAIT:
                calls = " and ".join(rank.posted[one].what for one in race.requests)
                raise Failure(f"deadlock: the threads of rank {rank.number} have waited 100 simulated hours in {calls}")
            else:
                waited = min(race.seconds, race.waited + next_pause(race.waited))
                self._run.sleep(rank.number, waited - race.waited)
                race.waited, has_polled = waited, True
                self._poll_race(rank, race)
        return has_polled

    def _poll_race(self, rank: _Rank, race: _Race) -> None:
        race.answers = dict.fromkeys(rank.charged.intersection(race.requests), True)
        for request in race.requests:
            if request not in race.answers:
                self._run.poll(rank.number, request)

    def _unblock(self) -> bool:
        """If no rank can continue, those that are fetching wait in simulated time too. Returns whether any do."""
        if self._has_copies:
            return self._leave_copies_behind()
        fetching = [rank for rank in self._ranks.values() if rank.is_fetching]
        if not fetching or len(self._ranks) < self._size:
            return False
        if not all(rank.is_asking or rank.has_exited for rank in self._ranks.values()):
            return False
        self._table.note(
            "a rank's poll or clock reading depends on a collective that others run on another CUDA stream, so that "
            "collective doesn't overlap with their computation"
        )
        for rank in fetching:
            assert rank.wanted is not None
            rank.is_fetching = False
            rank.charged.add(rank.wanted)
            self._run.wait(rank.number, rank.wanted)
        return True

    def _leave_copies_behind(self) -> bool:
        """Rank 0 may ask for a time that a faster copy has passed, whose next calls aren't known yet."""
        if not any(rank.is_asking for rank in self._ranks.values()) or not self._run.park_other_than(0):
            return False
        self._table.note("script.identical_ranks: when rank 0 polls or reads the clock, faster ranks may wait for it")
        return True

    def _deadlock(self) -> str:
        awaited = {number: self._run.awaited(number) for number in range(self._size)}
        waiting = collections.defaultdict(list)
        for number, request in awaited.items():
            if request is not None:
                what, peers, collective = self._ranks[number].posted[request]
                if collective is not None:
                    peers = [peer for peer in peers if self._reached.get((collective[0], peer), -1) < collective[1]]
                names = [f"{peer}{' (exited)' if awaited[peer] is None else ''}" for peer in peers]
                waiting[f"in {what} for {_listed(names) if names else 'any rank'}"].append(str(number))
        lines = [f"{_listed(who)} wait{'s' if len(who) == 1 else ''} {where}" for where, who in waiting.items()]
        hints = sorted({rank.hint for rank in self._ranks.values() if rank.hint})
        return "deadlock: " + "; ".join(lines[:8] + ["..."] * (len(lines) > 8) + hints[:1])

    # A handler may return a function, which is called when the engine has executed the call.

    def on_join(self, rank: _Rank, number: int, is_spawned: bool, imports: list[str]) -> None:
        self._run.add_imports(imports)
        if is_spawned and (len(self._processes.started) > 1 or self._program.start.patience.value == 0):
            raise Failure(
                f"a child process calls init_process_group as rank {number}, but {_FROM_CHILD}. If the script spawns "
                "all ranks, write {rank} in its arguments as {{rank}}, and don't let it wait in a store first"
            )
        if number in self._ranks:
            raise Failure(f"a second process calls init_process_group as rank {number}; {_FROM_CHILD}")
        if is_spawned and self._has_copies:
            raise Failure("script.identical_ranks: the script starts its ranks itself; let the launcher start them")
        rank.number, self._ranks[number] = number, rank
        rank.reply(None)
        self._last_join, self._spawns = time.monotonic(), self._spawns or is_spawned
        if not self._spawns:
            self._start_others()

    def on_send(self, rank: _Rank, caller: Caller, to: int, channel: Any, block: Block, timing: Timing) -> None:
        rank.posted[caller.request] = _Posted(f"send with tag {channel[1]} ({caller.place})", [to])
        self._outcome.send(rank.number, [to], [block])
        self._exchange.send(caller, to, self._channels[channel], block)
        timed = timing.bytes(block.spec), timing.nccl_ranks, timing.is_gloo
        self._run.send(rank.number, caller.request, to, self._channels[channel], timed)

    def on_receive(self, rank: _Rank, caller: Caller, source: int, channel: tuple[Group, int], spec: Spec) -> None:
        peers = [] if source == ANY_SOURCE else [source]
        rank.posted[caller.request] = _Posted(f"recv with tag {channel[1]} ({caller.place})", peers)
        self._exchange.receive(caller, source, self._channels[channel], spec)
        self._run.receive(rank.number, caller.request, source, self._channels[channel])

    def on_collective(self, rank: _Rank, caller: Caller, group: Group, call: Collective) -> Any:
        self._outcome.send(rank.number, group.ranks, call.inputs)
        number = self._exchange.join(caller, group, call)
        rank.posted[caller.request] = _Posted(f"{call.operation} ({caller.place})", group.ranks, (group, number))
        own = call.outputs if "scatter" in call.operation or not call.inputs else [one.spec for one in call.inputs]
        timed = call.operation, call.root, list(map(call.timing.bytes, own)), *call.timing[1:-1]
        self._run.collective(rank.number, caller.request, self._group_id(group), timed)
        return lambda progress: self._reached.update({(group, rank.number): number})

    def on_wait(self, rank: _Rank, request: int) -> Any:
        rank.wanted = request
        return self.on_charge(rank, request)

    def on_wait_for_any(self, rank: _Rank, requests: list[int], seconds: float) -> None:
        rank.race = _Race(requests, seconds)
        self._poll_race(rank, rank.race)

    def on_hint(self, rank: _Rank, text: str) -> None:
        rank.hint = text

    def on_fetch(self, rank: _Rank, request: int) -> None:
        rank.wanted, rank.is_fetching = request, True

    def on_charge(self, rank: _Rank, request: int) -> Any:
        if request not in rank.charged:
            self._run.wait(rank.number, request)
        rank.charged.discard(request)
        return lambda progress: rank.posted.pop(request)

    def on_poll(self, rank: _Rank, request: int) -> None:
        if request in rank.charged:
            return rank.reply(True)
        self._run.poll(rank.number, request)

    def on_clock(self, rank: _Rank) -> None:
        self._run.clock(rank.number)

    def on_sleep(self, rank: _Rank, seconds: float) -> None:
        self._run.sleep(rank.number, seconds)

    def on_backward(self, rank: _Rank) -> None:
        self._outcome.begin_training(rank.number, is_backward=True)

    def on_checksums(self, rank: _Rank, step: int, checksums: dict[Replicas, int]) -> Any:
        return lambda progress: self._outcome.compare(step, checksums)

    def on_step(self, rank: _Rank, report: StepReport) -> Any:
        rank.step += 1
        self._outcome.begin_training(rank.number, is_backward=False)
        return functools.partial(self._table.end_step, rank.number, report)

    def on_record(self, rank: _Rank, method: str, *arguments: Any) -> Any:
        """Calls a method of the table, with the rank before these arguments and the run's progress after them."""
        return functools.partial(getattr(self._table, method), rank.number, *arguments)

    def on_note(self, rank: _Rank, text: str) -> Any:
        return lambda progress: self._table.note(text)

    def on_memory(self, rank: _Rank, peak: int) -> None:
        self._run.set_peak_memory(rank.number, peak)

    def on_exit(self, rank: _Rank, returned: bytes, imports: list[str]) -> Any:
        self._run.add_imports(imports)
        if self._function:
            self._function.returned[rank.number] = returned
        rank.has_exited = True
        del self._connected[rank.connection.fileno()]
        rank.connection.close()
        return lambda progress: self._table.exit(rank.number)

    def on_fail(self, rank: _Rank, reason: str, traceback: str) -> None:
        log = self._run.settings()["log"]
        file = open(log, "a", encoding="utf-8", errors="replace") if log else contextlib.nullcontext(sys.stderr)
        with file as stream:
            print(traceback, end="", file=stream, flush=True)
        raise Failure(reason)


def _listed(ranks: list[str]) -> str:
    more = f" and {len(ranks) - 6} more" if len(ranks) > 6 else ""
    return f"rank{'s' if len(ranks) > 1 else ''} {', '.join(ranks[:6])}{more}"
