"""Runs the user's program in a forked process, as `torchrun` would."""

from __future__ import annotations

import atexit
import contextlib
import functools
import gc
import importlib
import inspect
import io
import multiprocessing
import os
import runpy
import socket
import sys
import traceback
import weakref
from collections.abc import Callable, Sequence
from multiprocessing.context import ForkContext, ForkProcess
from typing import Any, NoReturn

import torch
import torch.distributed as dist

from consim import _engine
from consim._cost import unwritten
from consim._torch import loading
from consim.launcher import context, wire
from consim.launcher._hardware.machine import Machine
from consim.launcher._internals import c10d, dispatcher, driver, training
from consim.launcher._internals.patching import wrap, wrap_everywhere
from consim.launcher._rank import compiled, ending, futures, measured, without_mpi4py
from consim.launcher._rank.backend import Member, SimulatedGroup
from consim.launcher._rank.clock import Clock
from consim.launcher._rank.compute import CountedTime, GivenTime, Meter
from consim.launcher._rank.proxy import Proxy
from consim.launcher._rank.rank import Rank, fail, fail_in_child
from consim.launcher._rank.seeds import Seeds
from consim.launcher._rank.steps import Steps
from consim.launcher._rank.threads import Threads
from consim.launcher._rank.turns import Turns
from consim.launcher.callers import (
    find_imports,
    forget_own_modules,
    is_own,
    own_files,
    own_globals,
    own_packages,
    place,
)
from consim.launcher.start import Start

_MAX_DECISIONS = 10
_DECISION = (
    "reads an integer or a Boolean that run.timing_only doesn't compute, and gets 0; the times are wrong if it decides "
    "on a shape or a branch"
)
_RPC = "torch.distributed.rpc; use send and recv"


class Program:
    def __init__(self, run: _engine.ScriptRun, function: context.Function | None, folder: str, gpus: list[int]) -> None:
        self._real_gpus = gpus
        self._time_of, self._settings, self._function, self._folder = run.time_of, run.settings(), function, folder
        self._size, self._gpu_of = self._settings["ranks"], run.gpu
        self.declared, self.start = measured.Declared(), Start()
        with socket.create_server(("127.0.0.1", 0)) as unused:  # concurrent launches must not share a store
            self._port = str(unused.getsockname()[1])
        self._clock = Clock(self._size)
        self._rank: Rank | None = None
        self._turns = Turns()
        self._threads = Threads(self._turns)
        self._is_spawned = self._uses_autocast = self._has_joined = self._has_tried = False
        self._notes = dict.fromkeys(loading.notes_on_version())
        self._unwritten = unwritten.Unwritten(self._on_decision) if self._settings["timing_only"] else None
        call = inspect.unwrap(function.call.func) if function else None
        self._package = (self._settings["module"] or getattr(call, "__module__", None) or "").partition(".")[0]
        self._of_function, self._own_globals = getattr(call, "__globals__", {}), own_globals(self._package)
        find_imports([self._of_function])

    def main(self, number: int) -> None:
        self._number = number
        try:
            self._prepare_process()
            self._intercept()
            self._finish(self._run())
        except BaseException as error:
            with contextlib.suppress(KeyboardInterrupt):  # the launch may be interrupted meanwhile
                self._fail(error)
            os._exit(130)

    def _prepare_process(self) -> None:
        self._machine = Machine(self._settings, self._gpu_of, self._clock, self._real_gpus, self._folder)
        self._machine.place(self._number)
        os.environ.update(self._machine.environment(self._number), MASTER_PORT=self._port)
        torch.set_num_threads(int(os.environ.setdefault("OMP_NUM_THREADS", "1").partition(",")[0] or 1))
        self._seeds = Seeds((self._settings["seed"], self._number), self._function is None)
        # The exit handlers of the launching process must not run here.
        atexit._clear()
        finalize: Any = weakref.finalize
        finalize._registry.clear()
        finalize._registered_with_atexit = False
        if self._settings["log"]:
            mode = os.O_WRONLY | os.O_CREAT | os.O_APPEND | (os.O_TRUNC if self._number == 0 else 0)
            os.dup2(os.dup2(os.open(self._settings["log"], mode, 0o666), 1), 2)
        if isinstance(sys.stdout, io.TextIOWrapper):
            sys.stdout.reconfigure(line_buffering=True, write_through=False)

    def _intercept(self) -> None:
        own_packages.add(self._package)
        self._clock.install([*self._own_globals, self._of_function])
        self._threads.install([*self._own_globals, self._of_function], self._unwritten)
        self._machine.install()
        if self._number == 0:
            self.start.watch()
        context.program = self
        wrap_everywhere(dist, "init_process_group", self._init_process_group)
        if hasattr(dist, "shrink_group"):
            wrap_everywhere(dist, "shrink_group", functools.partial(_reject, "shrink_group; use new_group"))
        c10d.reject_real_backends()
        without_mpi4py.install([*self._own_globals, self._of_function])
        compiled.install(self.meter)
        wrap(torch.autocast, "__enter__", self._autocast)
        if self._unwritten:
            self._unwritten.__enter__()  # until the process ends
            for name in ("tolist", "numpy"):
                wrap(torch.Tensor, name, self._read_values)
        wrap(training.DataLoaderIterator, "__next__", self._uncounted)
        futures.install(lambda: self._rank)
        with contextlib.suppress(ImportError, AttributeError):
            wrap(importlib.import_module("torch.distributed.rpc"), "init_rpc", functools.partial(_reject, _RPC))
        self._depth = len(multiprocessing.current_process()._identity)
        _fork_instead_of_spawning()
        wrap(multiprocessing.process.BaseProcess, "_bootstrap", self._start_child)
        os.register_at_fork(before=self._seeds.end_import, after_in_child=self._after_fork)

    def _run(self) -> Any:
        path, module = self._settings["path"], self._settings["module"]
        options = {name: self.start.fill(value) for name, value in self._settings["options"].items()}
        words = [f"--{name}" if one is True else f"--{name}={one}" for name, one in options.items() if one is not False]
        try:
            if self._function:
                return self.start.call(self._function.call, options)
            sys.argv = [path or module, *(str(self.start.fill(one)) for one in self._settings["arguments"]), *words]
            sys.path.insert(0, os.path.dirname(os.path.realpath(path)) if path else os.getcwd())
            forget_own_modules()
            if path:
                self._globals = runpy.run_path(path, run_name="__main__")  # keeps its open files for _finish
            else:
                self._globals = runpy.run_module(module, run_name="__main__", alter_sys=True)
        except SystemExit as request:
            if request.code:
                raise

    def _finish(self, returned: Any = None) -> None:
        self._threads.finish()
        if not self._is_spawned:
            atexit._run_exitfuncs()
        self._turns.end()
        ending.flush_files()
        if rank := self._rank:
            self._machine.note_readings()
            for request, deferred in list(rank.on_device.items()):
                if request not in rank.pending and deferred.kind != "send":  # another stream has waited for it
                    deferred.charge()
            self._steps.finish()
            if work := next(iter(rank.pending.values()), None):
                rank.note(f"a {work.kind} ({work.caller.place}) was never waited for, so its tensors didn't change")
            for text in [
                *self._notes,
                *rank.meter.notes(),
                *self._machine.notes,
                *driver.caught,
                *rank.streams.notes,
                *self._steps.notes,
                *self._threads.notes,
            ]:
                rank.note(text)
            if self._settings["counts_operators"]:
                rank.tell("memory", self._machine.memory.usage.peak)
            if self._is_spawned:
                self._clock.publish_end(rank)
            with rank.meter.paused():
                rank.tell("exit", ending.pickled(returned), self._imports())
            self._rank = self._clock.rank = None

    def _fail(self, error: BaseException) -> NoReturn:
        if self._is_spawned and isinstance(error, SystemExit) and error.__context__:  # mp.spawn has caught it
            error = error.__context__
        trace = error.__traceback__
        while trace and not is_own(trace.tb_frame):
            trace = trace.tb_next
        own = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(trace) if is_own(frame)]
        who = f"rank {self._number}" + (f" ({os.path.basename(own[-1][0])}:{own[-1][1]})" if own else "")
        lines = traceback.format_exception(type(error), error, trace or error.__traceback__)
        reason = f"{who} raised {type(error).__name__}: {error}".splitlines()[0]
        if self._is_spawned and not self._rank:
            reason = f"a child process of {reason}; children can communicate only if they are the ranks"
        if self._notes:
            reason += f"; before that, {next(reversed(self._notes))}"
        ending.flush_files()
        if isinstance(error, KeyboardInterrupt):
            os._exit(130)
        connection = self._rank.connection if self._rank else wire.connect(self._folder)
        fail(connection, reason, "" if isinstance(error, SystemExit) else "".join(lines))

    def _init_process_group(self, original: Callable[..., None], *args: Any, **kwargs: Any) -> None:
        if self._has_joined and self._rank is None:
            fail_in_child(self._folder, self._number)
        self._has_tried = True  # a child's error now ends the run, since its parent may wait forever
        given = inspect.signature(original).bind(*args, **kwargs).arguments
        backend = str(given.get("backend") or ("nccl" if self._machine.has_gpus else "gloo")).lower()
        c10d.check_backend(backend)
        if backend == "mpi":  # PyTorch ignores these arguments for it
            given.update(rank=-1, world_size=-1)
        if given.get("_ranks") or given.get("enable_reconfigure"):
            raise NotImplementedError("consim launch doesn't support _ranks and enable_reconfigure")
        number, size = (
            int(os.environ[name.upper()] if given.get(name, -1) == -1 else given[name])
            for name in ("rank", "world_size")
        )
        if size != self._size or not 0 <= number < size:
            raise ValueError(f"init_process_group has rank {number} of {size}, but topology.nodes is {self._size}")
        if number != self._number and (self._rank or not self._is_spawned):
            raise ValueError(f"init_process_group has rank {number}, but RANK is {self._number}; pass --rank {{rank}}")
        if self._rank is None:
            self._join(number)
        original("gloo", store=dist.FileStore(os.path.join(self._folder, "store"), -1), rank=number, world_size=size)
        c10d.name_backend(dist.group.WORLD, backend, given.get("device_id"))

    def _join(self, number: int) -> None:
        settings, machine, time_of = self._settings, self._machine, functools.partial(self._time_of, number)
        meter = CountedTime(time_of, machine.memory, self._unwritten) if settings["counts_operators"] else GivenTime()
        rank = Rank(number, self._folder, meter, machine.streams, self._turns, settings["timing_only"])
        self._threads.count_like_this_thread()
        rank.ask("join", number, self._is_spawned, self._imports())  # the user may edit them before the run ends
        self._number, self._rank, self._clock.rank = number, rank, rank
        machine.streams.meter_of_thread = lambda: meter if self._rank and self._turns.current() else None
        if self._uses_autocast:
            meter.use_autocast()
        machine.place(number)
        self._has_joined = True
        proxy = Proxy(settings["message_size"], self.declared)
        self._steps = Steps(rank, settings["record_every"], self.declared, proxy)
        member = Member(rank, self._on_send, proxy, machine.is_on_gpu)
        c10d.register_backends(lambda name, ranks, store: SimulatedGroup(member, wire.Group(name, ranks), store))

    def _on_send(self, tensors: Sequence[torch.Tensor], sums: Sequence[torch.Tensor]) -> None:
        self._threads.races.on_read(tensors)
        self._steps.on_send(tensors, sums)

    def _imports(self) -> list[str]:
        """Returns the files on which a script's result depends. A function's is reused only with consent."""
        return [] if self._function else own_files(self._package)

    def _after_fork(self) -> None:
        self._is_spawned, self._has_tried = True, False
        self._threads.after_fork()
        if self._rank:  # a helper of a rank, such as a worker of a DataLoader
            self._rank.connection.close()
            self._rank = self._clock.rank = None
            self._steps.is_active = False
            dispatcher.leave_modes()

    def _start_child(self, original: Callable[..., Any], process: Any, *args: Any, **kwargs: Any) -> Any:
        gc.freeze()
        wrap(process, "run", self._run_child)
        return original(process, *args, **kwargs)

    def _run_child(self, run: Callable[[], None]) -> None:
        process = multiprocessing.current_process()
        seed = self._seeds.in_spawned if isinstance(process, _Spawned) else self._seeds.in_forked
        seed(identity := process._identity[self._depth :])
        if not self._has_joined:  # mp.spawn starts the ranks in order, and they may use their GPU before they join
            self._machine.place_child(sum(identity) - len(identity))
        try:
            run()
        except BaseException as error:
            is_error = not isinstance(error, SystemExit) or error.code
            if is_error and self._has_tried:
                self._fail(error)
            if is_error and not self._has_joined:
                self.start.error.value = ascii(error).encode()[: len(self.start.error)]
            raise
        finally:
            if self._rank:
                self._finish()

    def steps(self, caller: str) -> Steps:
        """Returns the rank's steps for the function of consim with this name."""
        if self._rank is None:
            raise _engine.InputError(
                f"consim.{caller}: this process has no rank yet; call it in a rank, after init_process_group"
            )
        return self._steps

    def meter(self) -> Meter:
        """Returns the rank's meter, or one without effect in other processes."""
        return self._rank.meter if self._rank else Meter()

    def _on_decision(self) -> None:
        if len(self._notes) < _MAX_DECISIONS:
            self._notes[f"the program ({place()}) {_DECISION}"] = None

    def _read_values(self, original: Callable[..., Any], tensor: torch.Tensor, *args: Any, **kwargs: Any) -> Any:
        if unwritten.last_write(tensor) and not tensor.is_floating_point():
            self._on_decision()
        return original(tensor, *args, **kwargs)

    def _autocast(self, original: Callable[..., Any], autocast: Any) -> Any:
        entered = original(autocast)
        if not self._uses_autocast and torch.is_autocast_enabled(autocast.device):
            self._uses_autocast = True
            self.meter().use_autocast()
        return entered

    def _uncounted(self, original: Callable[..., Any], *args: Any) -> Any:
        with self.meter().paused():
            return original(*args)


class _Spawned(ForkProcess):
    """A process that the program wanted to spawn."""


def _fork_instead_of_spawning() -> None:
    """Makes all start methods fork, since a new interpreter would use the real backends."""
    context: Any = ForkContext()
    context.Process = _Spawned
    vars(multiprocessing.context)["_concrete_contexts"].update(spawn=context, forkserver=context)
    multiprocessing.set_start_method(None, force=True)
    vars(multiprocessing.context)["_default_context"]._default_context = multiprocessing.get_context("fork")


def _reject(what: str, *args: Any, **kwargs: Any) -> NoReturn:
    raise NotImplementedError(f"consim launch doesn't simulate {what}")
