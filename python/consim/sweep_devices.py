"""Gives each run of a sweep its GPU, by the rules of run/batch/gpu_assignment.h.

An executor has its own queue, and may span several machines. So each worker chooses when it starts a run."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from consim import _engine
from consim._torch import devices

_last: dict[int, str] = {}  # by process: the GPU of its latest run, on which it has a context


def for_executor(device: str | None) -> str | None:
    """Returns the device to send to the workers, which don't know the caller's current GPU."""
    return f"cuda:{index}" if str(device) == "cuda" and (index := devices.current_index()) else device


def notes_without_executor(device: str, runs: Sequence[Mapping[str, Any]]) -> list[str]:
    """Returns a note if runs that execute one after another leave GPUs idle."""
    trained = [run for run in runs if run["will_run"] and run["can_use_gpu"] and not run["is_script"]]
    if device != "auto" or len(trained) < 2 or len(gpus := devices.all_gpus()) < 2:
        return []
    return [
        f"the sweep uses one of {len(gpus)} GPUs, since it has no executor; to use all, pass "
        f"executor=ProcessPoolExecutor({len(gpus)})"
    ]


@contextlib.contextmanager
def assigned(device: str, run: Mapping[str, Any], marker: str) -> Iterator[str]:
    """Yields the device for a run that starts on an executor's worker. Its GPU counts as busy until the block ends."""
    gpus = devices.all_gpus() if device == "auto" and run.get("can_use_gpu") else []
    if not gpus:
        yield device
        return
    assignment = _engine.GpuAssignment(gpus, os.path.dirname(marker))
    gpu = _last[os.getpid()] = assignment.take(0, _last.get(os.getpid(), ""))
    try:
        with contextlib.nullcontext() if run["is_script"] else _used(gpu):  # ranks are forks, which need a fresh CUDA
            yield gpu
    finally:
        assignment.release(0)


@contextlib.contextmanager
def _used(gpu: str) -> Iterator[None]:
    """Returns the allocator's cache at the end, since the GPU's next run may be in another process."""
    with devices.selected(gpu):
        try:
            yield
        finally:
            sys.modules["torch"].cuda.empty_cache()
