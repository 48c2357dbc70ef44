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

from consim import _engine, runs
from consim._output.progress import Bar
from consim.callbacks import STOPPED_BY
from consim.results import Result

POLLING_INTERVAL = 0.05  # seconds

Outcome = tuple[str, list[str]]  # a run's status and notes


class Execution:
    """Executes the planned runs, each after those that it depends on.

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
        self.all = planned.begin_stage()
        self.waiting = {i for i, run in enumerate(self.all) if run["will_run"]}
        self.total = len(self.waiting)
        reused = [run["output"] for run in self.all if not run["will_run"] and not run["is_pilot"]]
        self.reused = [] if planned.is_tuning else reused
        self.running: dict[int, Any] = {}
        self.failed: set[int] = set()
        self.failures: dict[str, str] = {
            run["name"]: run["status"]
            for run in self.all
            if not run["will_run"] and not run["is_pilot"] and run["status"] not in ("complete", "paused")
        }

    def __enter__(self) -> Execution:
        for folder in {pathlib.Path(run["output"]).parent for run in self.all}:
            folder.mkdir(exist_ok=True)
        if self.executor is not None and self.waiting:
            self.marker.touch()
        return self

    def __exit__(self, *error: object) -> None:
        self.marker.unlink(missing_ok=True)
        self.bar.close()
        try:
            # Cancelling a Slurm job kills it, so the checkpoints come first. Another Ctrl-C ends the wait.
            while any(_may_be_writing(self.all[i]["output"]) and not f.done() for i, f in self.running.items()):
                time.sleep(POLLING_INTERVAL)
        finally:
            for future in self.running.values():
                with contextlib.suppress(Exception):  # the task won't start anyway
                    future.cancel()

    def run(self) -> Iterator[str]:
        """Yields the notes of the runs as they end, after those of the reused results."""
        if not self.work.callbacks and (stopped := sum(map(_was_stopped_by_callback, self.reused))):
            yield f"{stopped} of the reused results were stopped by a callback; for full runs, use another output_dir"
        if self.work.callbacks and self.reused:
            yield (
                "callbacks aren't called for the results that are reused, and aren't compared with theirs; if they "
                "would stop a run at another step, choose another output_dir"
            )
        for output in self.reused:
            with contextlib.suppress(OSError):  # a blocked run has no result
                yield from Result(output).notes
        while self.waiting or self.running:
            ready = [i for i in sorted(self.waiting) if not self._before(i) & (self.waiting | self.running.keys())]
            for i in ready:
                self._show_progress()
                self.waiting.remove(i)
                yield from self._begin(i)
            ended = [i for i, future in self.running.items() if future.done()]
            for i in ended:
                yield from self._end(i, self.running.pop(i).result)
            self._show_progress()
            if not ready and not ended:
                time.sleep(POLLING_INTERVAL)
        self.planned.tidy_up()

    def _show_progress(self) -> None:
        if self.bar.show:
            self.bar.show(self.total - len(self.waiting) - len(self.running), self.total)

    def _before(self, i: int) -> set[int]:
        run = self.all[i]
        others = {*run["needs"], run["copy_of"], run["begins_after"]}
        return {other for other in others if other is not None}

    def _begin(self, i: int) -> list[str]:
        run = self.all[i]
        lost = self.failed & set(run["needs"])
        if lost:
            self._fail(i, f"needs {self.all[min(lost)]['name']}, which has no complete result")
        elif run["copy_of"] is None or not self.planned.copy(i):
            begins_after = run["begins_after"]
            begin_from = [] if begins_after is None else [self.all[begins_after]["output"]]
            work = dataclasses.replace(self.work, callbacks=None) if run["is_pilot"] else self.work
            if self.executor is None:
                with Bar(self.progress, desc=run["name"], leave=False) as bar:
                    return self._end(i, lambda: _make(run, begin_from, work, progress=bar.show))
            self.running[i] = self.executor.submit(_make, run, begin_from, _Portable(**vars(work)), str(self.marker))
        return []

    def _end(self, i: int, result: Callable[[], Outcome]) -> list[str]:
        try:
            status, notes = result()
        except Exception as error:
            status, notes = f"{type(error).__name__}: {error}", []
            if not isinstance(error, _engine.InputError) and status not in self.failures.values():
                lines = traceback.format_exception(type(error), error, error.__traceback__)
                notes = [f"the run {self.all[i]['name']} failed:\n{''.join(lines).rstrip()}"]
        if status not in ("complete", "paused"):
            self._fail(i, status)
        return notes

    def _fail(self, i: int, reason: str) -> None:
        self.failed.add(i)
        self.failures[self.all[i]["name"]] = reason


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


def _make(
    run: dict[str, Any], begin_from: list[str], work: runs.Work, marker: str = "", progress: Any = None
) -> Outcome:
    """Executes one run, possibly on another machine."""
    if marker and (_engine.signal_is_pending() or not pathlib.Path(marker).exists()):
        return "not started: the sweep was stopped, or the worker can't see output_dir", []
    what = {"scenario": run["scenario"], "file": "", "set": {}, "output": run["output"]}
    how = {"resume": not run["starts_over"], "overwrite": run["starts_over"], "keep_phases": run["keep_phases"]}
    how.update(begin_from=begin_from, until=run["until"], marker=marker, progress=progress)
    summary = runs.execute(work.for_scenario(what), what, **how)
    status = _engine.status(run["output"]) if summary["status"] == "interrupted" else summary["status"]
    return status, summary["notes"]
