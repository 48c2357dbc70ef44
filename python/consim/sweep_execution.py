"""Executes one stage of a sweep: in this process, in its forks (sweep_forks.py) or on an executor."""

from __future__ import annotations

import concurrent.futures
import contextlib
import dataclasses
import os
import pathlib
import time
import traceback
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from consim import _engine, runs, sweep_devices
from consim._executor import markers, parcel, pools, settings
from consim._output import _notes
from consim._output.progress import Bar, Headline
from consim._output.status import Status
from consim._resume import stored
from consim._resume.replay import Replay
from consim._torch import signals
from consim.callbacks import STOPPED_BY
from consim.results import Result
from consim.sweep_forks import Forks

POLLING_INTERVAL = 0.05  # seconds

Note = str | _engine.Note | tuple[_engine.Note, str]  # a note on the sweep, or a note and the name of its run

_NOTES = "consim_notes"  # the attribute in which an exception carries the notes of its run
_NOT_STARTED = "not started: the sweep was stopped, or the worker can't see output_dir"


@dataclasses.dataclass
class Outcome:
    """The value of a task. It describes an exception in words, since the caller may be unable to unpickle that."""

    status: Status = Status.FAILED
    reason: str = ""  # why the task has failed, if the result can't tell
    notes: list[_engine.Note] = dataclasses.field(default_factory=list)
    idle: list[str] = dataclasses.field(default_factory=list)  # notes on `threads` and the like
    is_error: bool = False  # whether the reason is the text of an exception
    traceback: str = ""  # unless the exception is an InputError
    rejection: str = ""  # the reason why no worker of this executor can execute the sweep
    report: parcel.Report = dataclasses.field(default_factory=parcel.Report)
    usage: pools.Usage | None = None  # of a run that has taken all cores by default

    @staticmethod
    def of(error: BaseException) -> Outcome:
        outcome = Outcome(reason=f"{type(error).__name__}: {error}", notes=vars(error).pop(_NOTES, []), is_error=True)
        if isinstance(error, parcel.Rejection):
            outcome.rejection = str(error)
        elif isinstance(error, RuntimeError) and "fork-based multiprocessing" in str(error):
            outcome.rejection = f"executor: PyTorch can't train in a fork after a backward pass; {pools.SPAWN}"
        elif not isinstance(error, _engine.InputError):
            outcome.traceback = "".join(traceback.format_exception(type(error), error, error.__traceback__)).rstrip()
        return outcome


@dataclasses.dataclass(frozen=True)
class _SharedWork(runs.Work):
    """Work that takes only its share of the cores by default."""

    cores: int = 0

    @property
    def workers(self) -> int:
        return self.cores if self.cores and not (self.threads or self.processes) else super().workers


def with_code(work: runs.Work, code: Mapping[str, Any] | None) -> runs.Work:
    """Returns the work of an arm with its own `code`. Its loss replaces the sweep's step too, and vice versa."""
    code = code or {}
    has_objective = code.get("loss") is not None or code.get("step") is not None
    return dataclasses.replace(work, **{**dict.fromkeys(["loss", "step"] * has_objective), **code})


_open: set[_engine.Sweep] = set()  # the sweeps that may hold locks on their folders


def _leave_folders() -> None:
    """Keeps a pool's forked workers from holding a sweep's claims, since they may outlive it."""
    for planned in _open:
        planned.leave_in_fork()
    _open.clear()


os.register_at_fork(after_in_child=_leave_folders)


class Execution:
    """Executes the runs that the engine's schedule claims (run/batch/schedule.h).

    Tasks on an executor run only while a marker file exists in the output folder. Leaving the `with` block, by Ctrl-C
    or any other exception, removes it: running tasks then save a checkpoint and stop, and the others never start. This
    reaches workers on other machines, and tasks that a pool can no longer cancel. If this process is killed, a worker
    removes it (_executor/markers.py).
    """

    def __init__(
        self, planned: _engine.Sweep, folder: pathlib.Path, work: runs.Work, arguments: Mapping[str, Any]
    ) -> None:
        self.planned, self.work = planned, work
        self.executor, self.progress = arguments["executor"], arguments["progress"]
        self.forks: Forks | None = arguments["forks"] if self.executor is None else None
        self.pool: pools.Forked | None = None  # of `forks`, once it is the executor
        self.repeats: dict[int, Callable[[], list[Note]]] = {}  # execute the pool's runs in this process instead
        self.arm_code: Mapping[str, Mapping[str, Any]] = arguments.get("arm_code") or {}
        title = "trials" if planned.is_tuning else "sweep"
        self.headline: Headline | None = arguments.get("headline")  # of a larger job, instead of the bar
        self.bar = Bar(self.progress and not self.headline, unit="run", desc=title, miniters=0, smoothing=0)
        self.folder, self.marker = folder, markers.Marker(folder)
        self.all = planned.runs()
        self.total = sum(run["will_run"] for run in self.all)
        reused = [run["output"] for run in self.all if not run["will_run"] and not run["is_pilot"]]
        self.reused = [] if planned.is_tuning else reused
        self.running: dict[int, Any] = {}
        self.errors: dict[str, str] = {}  # the exceptions of runs, by name
        self.failures: dict[str, str] = {}
        self.idle: list[list[str]] = []  # Outcome.idle of each run
        self.parcel: parcel.Parcel | None = None
        self.inherited: parcel.Inherited | None = None  # takes its place for `pool`
        self.usages: list[pools.Usage] = []
        self.has_outcomes = False  # whether a task has returned

    def __enter__(self) -> Execution:
        _open.add(self.planned)
        try:
            self.planned.begin_stage()
            if self.executor is not None and self.total:
                arms = {run["arm"] for run in self.all if run["will_run"]}
                self.parcel = _parcel(self.work, self.arm_code, arms, self.executor, self.marker)
                _begin_tasks(self.parcel, self.executor, self.marker)
        except BaseException:
            self._release()
            raise
        return self

    def __exit__(self, *error: object) -> None:
        try:
            self.marker.remove()
            self.bar.close()
            # Cancelling a Slurm job kills it, so the checkpoints come first. Another Ctrl-C ends the wait.
            while any(_may_be_writing(self.all[i]["output"]) and not f.done() for i, f in self.running.items()):
                if _engine.runs_are_abandoned():  # on a thread pool, whose runs have taken the first Ctrl-C
                    break
                time.sleep(POLLING_INTERVAL)
        except KeyboardInterrupt:
            pools.kill_if_blocked(self.executor, list(self.running.values()))
            raise
        finally:
            self._release()
            _cancel(list(self.running.values()))
            self._close_pool(kills=_engine.runs_are_abandoned())

    def run(self) -> Iterator[Note]:
        """Yields the notes of the runs as they end, and then those of the results that were reused."""
        yield from self.planned.notes()
        if self.executor is None:
            yield from sweep_devices.notes_without_executor(self.work.device_name, self.all)
        if not self.work.callbacks and (stopped := sum(map(_was_stopped_by_callback, self.reused))):
            yield f"{stopped} of the reused results were stopped by a callback; for full runs, use another output_dir"
        if self.work.callbacks and self.reused:
            yield _engine.Note(
                "callbacks aren't called for the results that are reused; if they would stop a run at another step, "
                "choose another output_dir",
                _engine.NoteKind.OTHER_RESULTS,
            )
        while not self.planned.is_over():
            signals.raise_held()
            self._show_progress()
            self._start_forks()
            if self.pool is not None and _engine.signal_is_pending():
                self.marker.remove()  # the signal has its effect once the runs have stopped
            # An executor has its own queue, so it gets all runs that are ready.
            claimed = self.planned.claim_ready(1 if self.executor is None else self.total)
            for i, (run, begin_from) in claimed.items():
                yield from self._begin(i, run, begin_from)
            ended = [i for i, future in self.running.items() if future.done()]
            for i in ended:
                future = self.running.pop(i)
                is_lost = i in self.repeats and isinstance(future.exception(), concurrent.futures.BrokenExecutor)
                yield from self._repeat(i) if is_lost else self._end(i, future.result)
            if claimed or ended:
                continue
            if self.running and pools.is_process_pool(self.executor):
                concurrent.futures.wait(self.running.values(), POLLING_INTERVAL, concurrent.futures.FIRST_COMPLETED)
            elif self.running:
                time.sleep(POLLING_INTERVAL)
            elif self.planned.elsewhere():
                yield f"another process is executing runs of this sweep in {self.folder}; waiting for them"
                time.sleep(10 * POLLING_INTERVAL)
        self._show_progress()
        yield from self.planned.finish()
        yield from self.parcel.notes if self.parcel else ()
        parcel.remove_abandoned(self.folder)
        if self.idle and not self.reused:
            yield from (note for note in self.idle[0] if all(note in other for other in self.idle))
        self.all = self.planned.runs()
        self.failures = {
            run["name"]: self.errors.get(run["name"]) or _cause(run)
            for run in self.all
            if not run["has_reached_goal"] and (run["will_run"] or not run["is_pilot"])
        }

    def _release(self) -> None:
        if self.parcel is not None:
            self.parcel.close()
        self.planned.close_stage()
        _open.discard(self.planned)

    def _show_progress(self) -> None:
        if self.headline:
            self.headline.show()
        if self.bar.show:
            self.bar.show(self.total - self.planned.left(), self.total)

    def _begin(self, i: int, run: dict[str, Any], begin_from: list[str]) -> list[Note]:
        run = {**run, "replaces": _version_of(run["output"]), "is_pilot": self.all[i]["is_pilot"]}
        if self.executor is None:
            return self._execute_here(i, run, begin_from)
        run["cores"] = pools.cores_per_run(self.executor, self.planned.left())
        if self.pool is not None:
            self.repeats[i] = lambda: self._execute_here(i, run, begin_from)
        try:
            work = self.inherited or self.parcel
            self.running[i] = self.executor.submit(_make, run, begin_from, work, str(self.marker.path))
        except Exception as error:
            if i in self.repeats:
                return self._repeat(i)
            self._check_executor(i, error)
            raise
        return []

    def _execute_here(self, i: int, run: dict[str, Any], begin_from: list[str]) -> list[Note]:
        work = with_code(self.work, self.arm_code.get(run["arm"]))
        watched = self.forks.watching(self.all[i]) if self.forks else contextlib.nullcontext()
        with Bar(self.progress, desc=self.all[i]["name"], leave=False) as bar, watched:
            return self._end(i, lambda: _execute(run, begin_from, work, "", bar.show))

    def _start_forks(self) -> None:
        """Makes a pool of forks the executor of the remaining runs, if that is safe and pays."""
        if self.forks is None or self.executor is not None:
            return
        planned = [run for run in self.all if run["will_run"]]
        works = {run["arm"]: (with_code(self.work, self.arm_code.get(run["arm"])), run) for run in planned}
        if (jobs := self.forks.jobs(planned, self.planned.left(), list(works.values()))) > 1:
            self.inherited = parcel.Inherited({**vars(self.work), "arms": self.arm_code})
            self.marker.create()
            try:
                self.executor = self.pool = pools.Forked(jobs)
            except OSError:  # the system allows no more processes
                self.forks.have_died = True

    def _repeat(self, i: int) -> list[Note]:
        """Continues in this process after a fork has died, which usually means that the memory has run out."""
        if self.forks is not None:
            self.forks.have_died = True
        self._close_pool(kills=True)
        return self.repeats.pop(i)()

    def _close_pool(self, kills: bool) -> None:
        with contextlib.closing(self.inherited) if self.inherited else contextlib.nullcontext():
            if (pool := self.pool) is not None:
                self.executor = self.pool = None
                pool.close(kills)

    def _end(self, i: int, result: Callable[[], Outcome]) -> list[Note]:
        name = self.all[i]["name"]
        try:
            outcome = result()
            self.has_outcomes = True
        except Exception as error:
            signals.raise_held()  # which is no failure of the run
            self._check_executor(i, error)
            outcome = Outcome.of(error)
        if outcome.rejection:
            raise _engine.InputError(outcome.rejection)
        for warning in outcome.report.warnings:
            warning.issue()
        notes: list[Note] = [(note, name) for note in outcome.notes]
        if outcome.traceback and outcome.reason not in self.errors.values():
            notes.append(f"the run {name} failed:\n{outcome.traceback}")
        if outcome.is_error:
            self.errors[name] = outcome.reason
        self.idle.append(outcome.idle)
        self.planned.end(i, outcome.status.value, outcome.reason)
        return [*notes, *outcome.report.notes, *self._notes_on_cores(outcome.usage)]

    def _check_executor(self, i: int, error: Exception) -> None:
        has_started = self.has_outcomes or any(os.path.exists(self.all[k]["output"]) for k in [i, *self.running])
        _check_executor(self.executor, self.parcel, error, has_started)

    def _notes_on_cores(self, usage: pools.Usage | None) -> list[str]:
        if usage is None:
            return []
        competes = any(map(usage.competes_with, self.usages))
        self.usages.append(usage)
        note = "the executor starts several runs on one machine, and each takes all cores; pass threads= to share them"
        return [note] if competes else []


def repeat(
    folder: pathlib.Path, work: runs.Work, arguments: Mapping[str, Any], replays: Sequence[tuple[str, Replay]]
) -> list[str]:
    """Executes each replay with the code of its arm, where the sweep's runs execute. Returns their differences."""
    executor, codes = arguments["executor"], arguments.get("arm_code") or {}
    if executor is None:
        return [one.execute(with_code(work, codes.get(arm)), runs.execute) for arm, one in replays]
    marker, cores = markers.Marker(folder), pools.cores_per_run(executor, len(replays))
    run = {"cores": cores, "can_use_gpu": True, "is_script": False, "has_threaded_kernels": True}
    futures: list[Any] = []
    with contextlib.closing(_parcel(work, codes, {arm for arm, _ in replays}, executor, marker)) as packed:
        try:
            _begin_tasks(packed, executor, marker)
            for arm, one in replays:
                futures.append(executor.submit(_make, {**run, "arm": arm, "replay": one}, [], packed, str(marker.path)))
            while not all(future.done() for future in futures):
                signals.raise_held()
                time.sleep(POLLING_INTERVAL)
            outcomes = [future.result() for future in futures]
        except Exception as error:
            _check_executor(executor, packed, error, has_started=False)
            raise
        finally:
            marker.remove()
            _cancel([future for future in futures if not future.done()])
    for (_, one), outcome in zip(replays, outcomes):
        if outcome.status != Status.COMPLETE:
            raise _engine.InputError(outcome.rejection) if outcome.rejection else one.failure(outcome.reason)
    return [one.reason for one in outcomes]


def _parcel(
    work: runs.Work, codes: Mapping[str, Mapping[str, Any]], arms: set[str], executor: Any, marker: markers.Marker
) -> parcel.Parcel:
    """Returns the parcel for the tasks of these arms."""
    work = dataclasses.replace(work, device=sweep_devices.for_executor(work.device))
    needed = {name: dict(codes[name]) for name in sorted(codes.keys() & arms)}
    contents = {**vars(work), **({"arms": needed} if needed else {})}
    return parcel.Parcel(contents, executor, f"{marker.path}{parcel.SUFFIX}")


def _begin_tasks(packed: parcel.Parcel, executor: Any, marker: markers.Marker) -> None:
    if pools.is_process_pool(executor):  # it would pickle later, in another thread
        packed.pack()
    marker.create()


def _cancel(futures: Sequence[Any]) -> None:
    for future in futures:
        with contextlib.suppress(Exception):  # the task won't start anyway
            future.cancel()


def _check_executor(executor: Any, packed: parcel.Parcel | None, error: Exception, has_started: bool) -> None:
    """Raises InputError if an exception of the executor means that none of its tasks can start."""
    if packed is not None and packed.rejection is not None:
        raise _engine.InputError(str(packed.rejection)) from None
    imports_script = pools.start_method(executor) in ("spawn", "forkserver")
    if isinstance(error, concurrent.futures.BrokenExecutor) and imports_script and not has_started:
        raise _engine.InputError(
            f"executor: a worker has ended before any run began, and may have printed why; {pools.GUARD}"
        ) from error


def _cause(run: dict[str, Any]) -> str:
    """Returns the status of an incomplete result, or else why the run has none."""
    has_result = run["status"] != Status.BLOCKED and os.path.exists(run["output"])
    return str(run["status"] if has_result else run["reason"] or run["status"])


def _was_stopped_by_callback(output: str) -> bool:
    run = stored.read(pathlib.Path(output))
    return run is not None and run.reason.startswith(STOPPED_BY)


def _may_be_writing(output: str) -> bool:
    """Whether a run may still be writing its result. Without locks, only the stored status can tell."""
    if _engine.supports_locks(output):
        return _engine.writer_lives(output)
    return os.path.exists(output) and Result(output).attributes["status"] == Status.RUNNING


def _version_of(output: str) -> tuple[int, int] | None:
    """Returns the size and modification time of a result, or None if it doesn't exist."""
    with contextlib.suppress(FileNotFoundError):
        found = os.stat(output)
        return found.st_size, found.st_mtime_ns
    return None


def _make(run: dict[str, Any], begin_from: list[str], work: parcel.Parcel | parcel.Inherited, marker: str) -> Outcome:
    """Executes one run as a task of an executor, possibly on another machine."""
    if _engine.signal_is_pending() or not pathlib.Path(marker).exists():
        return Outcome(reason=_NOT_STARTED)
    markers.watch(marker)
    report, start = parcel.Report(), time.monotonic()
    with signals.deferred():  # the exception of a scheduler's handler has to reach the executor
        try:
            with work.opened(report) as (arguments, modes):
                common = {name: value for name, value in arguments.items() if name != "arms"}
                code = arguments.get("arms", {}).get(run.get("arm"))
                shared = _SharedWork(**vars(with_code(runs.Work(**common), code)), cores=run["cores"])
                outcome = _with_modes(modes, run, lambda: _execute(run, begin_from, shared, marker))
            if run["can_use_gpu"] and not (run["is_script"] or shared.cores or shared.threads or shared.processes):
                outcome.usage = pools.Usage.since(start, shared.workers)
        except Exception as error:
            outcome = Outcome.of(error) if os.path.exists(marker) else Outcome(reason=_NOT_STARTED)
    outcome.report = report
    return outcome


def _with_modes(modes: dict[str, Any], run: dict[str, Any], execute: Callable[[], Outcome]) -> Outcome:
    """In a fork, multithreaded kernels get a new thread, since the main one would wait for its parent's OpenMP team."""

    def call() -> Outcome:
        with contextlib.ExitStack() as stack:
            settings.apply_to_thread(modes, stack)
            return execute()

    if not pools.is_fork() or not run["has_threaded_kernels"]:
        return call()
    modes = modes or settings.of_thread()
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        return thread.submit(call).result()


def _execute(run: dict[str, Any], begin_from: list[str], work: runs.Work, marker: str, progress: Any = None) -> Outcome:
    if "replay" in run:
        with signals.deferred(), sweep_devices.assigned(work.device or "", run, marker) as device:
            on_device = dataclasses.replace(work, device=device or None)
            return Outcome(Status.COMPLETE, run["replay"].execute(on_device, runs.execute, marker))
    if run["is_pilot"]:
        work = dataclasses.replace(work, callbacks=None)
    what = {"scenario": run["scenario"], "file": "", "set": {}, "output": run["output"]}
    # A scheduler may requeue the task, which then resumes the result with which it has replaced the old one.
    starts_over = run["starts_over"] and _version_of(run["output"]) in (run["replaces"], None)
    how = {"resume": not starts_over, "overwrite": starts_over, "keep_phases": run["keep_phases"]}
    how.update(begin_from=begin_from, until=run["until"], marker=marker, progress=progress)
    idle: list[str] = []
    with signals.deferred(), _notes.opened(warns=False) as sink, contextlib.ExitStack() as stack:
        try:
            if marker and run["is_script"]:
                how["script_device"] = stack.enter_context(sweep_devices.assigned("auto", run, marker))
            elif marker and work.device is not None:
                device = stack.enter_context(sweep_devices.assigned(work.device_name, run, marker))
                work = dataclasses.replace(work, device=device)
            summary = runs.execute(work.for_scenario(what), what, notes=sink, on_idle=idle.extend, **how)
        except Exception as error:
            vars(error)[_NOTES] = sink.reported
            raise
    status = _engine.status(run["output"]) if summary["status"] == Status.INTERRUPTED else summary["status"]
    return Outcome(Status(status), notes=sink.reported, idle=idle)
