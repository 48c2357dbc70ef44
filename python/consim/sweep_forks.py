"""Decides how many runs of a sweep without an executor execute side by side, in forks of the calling process.

The first run executes in the calling process, and shows the time and the memory that a run takes. Forks have their own
copy of all objects, so they get only code that is self-contained, as a run's worker processes do
(_task/parallelism.py). The results are bitwise the same either way, so timings may decide."""

from __future__ import annotations

import contextlib
import multiprocessing
import resource
import sys
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from consim import _engine, runs
from consim._executor import pools
from consim.callbacks import Callback

Run = Mapping[str, Any]  # as `_engine.Sweep.runs` describes it

SECONDS = 0.5  # of all remaining runs; fewer don't repay the forks
_BYTES_OF_FORK = 200 << 20  # the pages of Python and PyTorch that it copies
_CODE = ("model", "rule", "optimizer", "scheduler", "collate_fn", "callbacks")  # that a step doesn't lead to


class _Cost(NamedTuple):
    seconds: float
    bytes_per_client: float


class Forks:
    """The decisions of one call, which may execute many sweeps.

    Attributes:
        have_died: Whether a fork has died. All further runs then execute in the calling process.
    """

    def __init__(self) -> None:
        self.have_died = False
        self._costs: dict[bool, _Cost] = {}  # the largest so far, of timing-only runs and of the others
        self._verdicts: dict[tuple[int, ...], bool] = {}  # by the identities of the code
        self._width = 1  # the most runs that the latest trainings could have had at once

    @contextlib.contextmanager
    def watching(self, run: Run) -> Iterator[None]:
        """Measures a run in the calling process."""
        begin, before = time.monotonic(), _resident_bytes()
        yield
        cost = _Cost(time.monotonic() - begin, (_peak_bytes() - before) / run["clients"])
        known = self._costs.get(run["timing_only"], cost)
        self._costs[run["timing_only"]] = _Cost(cost.seconds, max(cost.bytes_per_client, known.bytes_per_client))

    def jobs(self, planned: Sequence[Run], left: int, works: Sequence[tuple[runs.Work, Run]]) -> int:
        """Returns the number of forks for the last `left` of the planned runs. `works` has a run of each arm."""
        kinds = {run["timing_only"] for run in planned}
        if self.have_died or not planned or not kinds <= self._costs.keys():
            return 1
        costs = [self._costs[kind] for kind in kinds]
        each = _BYTES_OF_FORK + max(one.bytes_per_client for one in costs) * max(run["clients"] for run in planned)
        width = min(_engine.usable_cores(), int((_engine.usable_memory() / 2 - _resident_bytes()) // each))
        seconds = max(one.seconds for one in costs)
        if width < 2 or max(left, width) * seconds < SECONDS or not all(self._allows(*one) for one in works):
            return 1
        self._width = width if False in kinds else self._width
        return min(width, left) if left * seconds >= SECONDS else 1

    def jobs_of_call(self, executor: Any) -> int:
        """Returns the number of trainings that could execute at once on this machine."""
        if executor is None:
            return 1 if self.have_died else self._width
        return int(executor._max_workers) if pools.cores_per_run(executor, 1) else 1

    def _allows(self, work: runs.Work, run: Run) -> bool:
        if work.threads or work.processes is not None or run["is_script"]:
            return False
        if threading.current_thread() is not threading.main_thread() or multiprocessing.parent_process():
            return False
        key = tuple(id(getattr(work, name)) for name in (*_CODE, "loss", "step"))
        if key not in self._verdicts:
            self._verdicts[key] = _can_fork(work, run)
        return self._verdicts[key]


def _can_fork(work: runs.Work, run: Run) -> bool:
    code = {name: one for name in _CODE if (one := getattr(work, name)) is not None}
    if "torch" not in sys.modules:  # which the search for side effects needs
        return not code
    from consim._gradients import processes
    from consim._task import parallelism
    from consim._torch import devices, seeded_model, torch_state

    if any(isinstance(one, Callback) for one in work.callbacks or ()):  # its caller may read its attributes
        return False
    if not (work.model is None or seeded_model.is_factory(work.model)):
        del code["model"]
    with contextlib.suppress(Exception), torch_state.state.kept():  # each run reports its own errors
        made = work.for_scenario({"scenario": run["scenario"], "file": "", "set": {}})
        is_on_cpu = devices.named(made.device_name) == "cpu"
        is_pure = is_on_cpu and parallelism.is_self_contained(runs.task_of(made), code)
        return is_pure and processes.can_train_in_forks()
    return False


def _resident_bytes() -> int:
    with open("/proc/self/statm", "rb") as pages:
        return int(pages.read().split()[1]) * resource.getpagesize()


def _peak_bytes() -> int:
    """Returns the peak of this process or of one of its workers, which may be that of earlier work."""
    return 1024 * max(resource.getrusage(who).ru_maxrss for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
