"""Executes one stage of a sweep, in this process or on an executor."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import pickle
import time
import traceback
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from consim import _engine, runs, sweep_devices
from consim._output import _notes
from consim._output.progress import Bar
from consim._torch import signals
from consim.callbacks import STOPPED_BY
from consim.results import Result

POLLING_INTERVAL = 0.05  # seconds

_NOTES = "consim_notes"  # the attribute in which an exception carries the notes of its run to the sweep


@dataclasses.dataclass
class Outcome:
    status: str
    notes: list[str] = dataclasses.field(default_factory=list)
    idle: list[str] = dataclasses.field(default_factory=list)  # notes on `threads` and the like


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
    reaches workers on other machines, and tasks that a pool can no longer cancel.
    """

    def __init__(
        self, planned: _engine.Sweep, folder: pathlib.Path, executor: Any, work: runs.Work, progress: bool
    ) -> None:
        self.planned, self.executor, self.work, self.progress = planned, executor, work, progress
        self.bar = Bar(progress, unit="run", desc="trials" if planned.is_tuning else "sweep", miniters=0, smoothing=0)
        self.marker = folder / f".sweep-{uuid.uuid4().hex}"
        self.all = planned.runs()
        self.total = sum(run["will_run"] for run in self.all)
        reused = [run["output"] for run in self.all if not run["will_run"] and not run["is_pilot"]]
        self.reused = [] if planned.is_tuning else reused
        self.running: dict[int, Any] = {}
        self.errors: dict[str, str] = {}  # the exceptions of runs, by name
        self.failures: dict[str, str] = {}
        self.idle: list[list[str]] = []  # Outcome.idle of each run

    def __enter__(self) -> Execution:
        _open.add(self.planned)
        try:
            self.planned.begin_stage()
            if self.executor is not None and self.total:
                self.marker.touch()
        except BaseException:
            self._release()
            raise
        return self

    def __exit__(self, *error: object) -> None:
        try:
            self.marker.unlink(missing_ok=True)
            self.bar.close()
            # Cancelling a Slurm job kills it, so the checkpoints come first. Another Ctrl-C ends the wait.
            while any(_may_be_writing(self.all[i]["output"]) and not f.done() for i, f in self.running.items()):
                time.sleep(POLLING_INTERVAL)
        finally:
            self._release()
            for future in self.running.values():
                with contextlib.suppress(Exception):  # the task won't start anyway
                    future.cancel()

    def run(self) -> Iterator[str]:
        """Yields the notes of the runs as they end, and then those of the results that were reused."""
        yield from self.planned.notes()
        if self.executor is None:
            yield from sweep_devices.notes_without_executor(str(self.work.device), self.all)
        if not self.work.callbacks and (stopped := sum(map(_was_stopped_by_callback, self.reused))):
            yield f"{stopped} of the reused results were stopped by a callback; for full runs, use another output_dir"
        if self.work.callbacks and self.reused:
            yield (
                "callbacks aren't called for the results that are reused, and aren't compared with theirs; if they "
                "would stop a run at another step, choose another output_dir"
            )
        while not self.planned.is_over():
            signals.raise_held()
            self._show_progress()
            # An executor has its own queue, so it gets all runs that are ready.
            claimed = self.planned.claim_ready(1 if self.executor is None else self.total)
            for i, (run, begin_from) in claimed.items():
                yield from self._begin(i, run, begin_from)
            ended = [i for i, future in self.running.items() if future.done()]
            for i in ended:
                yield from self._end(i, self.running.pop(i).result)
            if claimed or ended:
                continue
            if self.running:
                time.sleep(POLLING_INTERVAL)
            elif self.planned.elsewhere():
                yield f"another process is executing runs of this sweep in {self.marker.parent}; waiting for them"
                time.sleep(10 * POLLING_INTERVAL)
        self._show_progress()
        yield from self.planned.finish()
        if self.idle and not self.reused:
            yield from (note for note in self.idle[0] if all(note in other for other in self.idle))
        self.all = self.planned.runs()
        self.failures = {
            run["name"]: self.errors.get(run["name"]) or _cause(run)
            for run in self.all
            if not run["has_reached_goal"] and (run["will_run"] or not run["is_pilot"])
        }

    def _release(self) -> None:
        self.planned.close_stage()
        _open.discard(self.planned)

    def _show_progress(self) -> None:
        if self.bar.show:
            self.bar.show(self.total - self.planned.left(), self.total)

    def _begin(self, i: int, run: dict[str, Any], begin_from: list[str]) -> list[str]:
        work = dataclasses.replace(self.work, callbacks=None) if self.all[i]["is_pilot"] else self.work
        run = {**run, "replaces": _version_of(run["output"])}
        if self.executor is None:
            with Bar(self.progress, desc=self.all[i]["name"], leave=False) as bar:
                return self._end(i, lambda: _make(run, begin_from, work, progress=bar.show))
        work = dataclasses.replace(work, device=sweep_devices.for_executor(str(work.device)))
        self.running[i] = self.executor.submit(_make, run, begin_from, _Portable(**vars(work)), str(self.marker))
        return []

    def _end(self, i: int, result: Callable[[], Outcome]) -> list[str]:
        name = self.all[i]["name"]
        try:
            outcome = result()
        except Exception as error:
            signals.raise_held()  # which is no failure of the run
            outcome = Outcome(f"{type(error).__name__}: {error}", vars(error).pop(_NOTES, []))
            if not isinstance(error, _engine.InputError) and outcome.status not in self.errors.values():
                lines = traceback.format_exception(type(error), error, error.__traceback__)
                outcome.notes.append(f"the run {name} failed:\n{''.join(lines).rstrip()}")
            self.errors[name] = outcome.status
        self.idle.append(outcome.idle)
        self.planned.end(i, outcome.status)
        return outcome.notes


def _cause(run: dict[str, Any]) -> str:
    """Returns the status of an incomplete result, or else why the run has none."""
    has_result = run["status"] != "blocked" and os.path.exists(run["output"])
    return str(run["status"] if has_result else run["reason"] or run["status"])


class _Portable(runs.Work):
    """Work that an executor can pickle even if it has lambdas or local classes.

    Other work is left to the executor's own pickler, which may put tensors in shared memory."""

    def __reduce__(self) -> tuple[Any, ...]:
        fields = vars(self)
        if not _is_picklable(fields):
            with contextlib.suppress(Exception):  # the executor's pickler may succeed, or else reports the cause
                import cloudpickle

                return pickle.loads, (cloudpickle.dumps(runs.Work(**fields)),)
        return runs.Work, tuple(fields.values())


def _is_picklable(value: Any) -> bool:
    class WithoutArrays(pickle.Pickler):
        def persistent_id(self, value: Any) -> int | None:
            return 0 if hasattr(type(value), "__array__") else None

    with open(os.devnull, "wb") as sink, contextlib.suppress(Exception):
        WithoutArrays(sink).dump(value)
        return True
    return False


def _was_stopped_by_callback(output: str) -> bool:
    with contextlib.suppress(Exception):  # the engine reports what is wrong with the file
        return str(Result(output).attributes["reason"]).startswith(STOPPED_BY)
    return False


def _may_be_writing(output: str) -> bool:
    """Whether a run may still be writing its result. Without locks, only the stored status can tell."""
    if _engine.supports_locks(output):
        return _engine.writer_lives(output)
    return os.path.exists(output) and Result(output).attributes["status"] == "running"


def _version_of(output: str) -> tuple[int, int] | None:
    """Returns the size and modification time of a result, or None if it doesn't exist."""
    with contextlib.suppress(FileNotFoundError):
        found = os.stat(output)
        return found.st_size, found.st_mtime_ns
    return None


def _make(
    run: dict[str, Any], begin_from: list[str], work: runs.Work, marker: str = "", progress: Any = None
) -> Outcome:
    """Executes one run, possibly on another machine."""
    if marker and (_engine.signal_is_pending() or not pathlib.Path(marker).exists()):
        return Outcome("not started: the sweep was stopped, or the worker can't see output_dir")
    what = {"scenario": run["scenario"], "file": "", "set": {}, "output": run["output"]}
    # A scheduler may requeue the task, which then resumes the result with which it has replaced the old one.
    starts_over = run["starts_over"] and _version_of(run["output"]) in (run["replaces"], None)
    how = {"resume": not starts_over, "overwrite": starts_over, "keep_phases": run["keep_phases"]}
    how.update(begin_from=begin_from, until=run["until"], marker=marker, progress=progress)
    idle: list[str] = []
    with signals.deferred(), _notes.opened(warns=False) as sink, contextlib.ExitStack() as stack:
        try:
            if marker and run.get("is_script"):
                how["script_device"] = stack.enter_context(sweep_devices.assigned("auto", run, marker))
            elif marker:
                device = stack.enter_context(sweep_devices.assigned(str(work.device), run, marker))
                work = dataclasses.replace(work, device=device)
            summary = runs.execute(work.for_scenario(what), what, notes=sink, on_idle=idle.extend, **how)
        except Exception as error:
            vars(error)[_NOTES] = sink.reported
            raise
    status = _engine.status(run["output"]) if summary["status"] == "interrupted" else summary["status"]
    return Outcome(status, summary["notes"], idle)
