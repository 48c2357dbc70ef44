"""Repeats the first steps of a stored run with the caller's code, and compares their rows with the stored ones.

Runs are bitwise reproducible, so this finds any change that acts in those steps, whether it is in a helper, a global
variable, a file or the environment. Another machine rounds differently, and training amplifies that. There, only
the losses and the traffic of a few steps are compared, with a tolerance."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import math
import pathlib
import re
import tempfile
from collections.abc import Callable, Iterator, Mapping
from importlib import metadata
from typing import Any

from consim import _engine
from consim._output import _notes
from consim._output.status import Status
from consim._resume import stored
from consim._resume.evidence import Signal, short_hash
from consim._torch import devices, signals
from consim.callbacks import Callback, Row
from consim.results import Result

_ROUNDED_STEPS = 3
_ROUNDED_COLUMNS = ("train_loss", "test_loss", "bytes_sent")
_TOLERANCE = 0.02  # five units in the last place of a bfloat16


@dataclasses.dataclass(frozen=True)
class Replay:
    """A request to repeat a stored run. An executor may send it to another machine.

    Attributes:
        result: The stored run.
        steps: The number of steps to repeat.
        params: The params that the result lacks, such as new ones and secrets.
        new_params: Those of them that the code must not read.
        compares: False to find out only whether it reads them.
    """

    result: pathlib.Path
    steps: int
    params: Mapping[str, Any]
    new_params: frozenset[str]
    compares: bool

    def execute(self, work: Any, execute: Callable[..., Mapping[str, Any]], marker: str = "") -> str:
        """Returns what the repeated run does differently, or "". `work` is a runs.Work, and `execute` is runs.execute.

        The caller's callbacks aren't called, since they may write files."""
        with self._scenario() as what, _notes.opened(warns=False) as notes:
            # The scenario gets no new params, since its pilots and references lack them.
            keys = {f"params.{name}": one for name, one in self.params.items()}
            work = work.for_scenario({**what, "set": {**what["set"], **keys}})
            rows = _Comparison(self, machine_of(work))
            with contextlib.suppress(_Enough):
                work = dataclasses.replace(work, callbacks=[rows], is_replay=True)
                summary = execute(work, what, notes=notes, marker=marker)
                signals.raise_held()
                if summary["status"] in (Status.FAILED, Status.INTERRUPTED):
                    raise _engine.InputError(summary["reason"])
                if self.compares and rows.reached < rows.last:
                    return f"ends after {rows.reached} steps"
        read = sorted(self.new_params - work.params.unread)
        return f"reads params.{read[0]}, which is new" if read else rows.difference

    def failure(self, cause: str) -> _engine.InputError:
        return _engine.InputError(
            f"{self.result}: repeating its first steps to compare them has failed ({cause}); overwrite=True without "
            "resume=True starts over"
        )

    @contextlib.contextmanager
    def _scenario(self) -> Iterator[dict[str, Any]]:
        """Yields the run's scenario as `runs.execute` takes it, with a temporary output beside its pilots."""
        text, file = _engine.named_text(str(self.result))
        with tempfile.TemporaryDirectory(prefix="consim-") as folder:
            for pilot in stored.pilots_of(self.result):
                pathlib.Path(folder, pilot.name).symlink_to(pilot)
            secrets = {f"params.{name}": one for name, one in self.params.items() if name not in self.new_params}
            keys = {"output": {"models": "none"}, **secrets}
            yield {"scenario": text, "file": file, "set": keys, "output": str(pathlib.Path(folder, self.result.name))}


class _Enough(Exception):
    """Ends a repeated run."""


class _Comparison(Callback):
    """Compares the rows of a repeated run with the stored ones. Raises `_Enough` at a difference or at the last row.

    Attributes:
        difference: A description of the first difference, or "".
        last: The last step to compare.
        reached: The last step so far.
    """

    def __init__(self, replay: Replay, machine: Signal) -> None:
        result, run = Result(replay.result), stored.read(replay.result)
        self._is_exact = run is not None and run.labels.signals.get("machine") == machine
        self.difference, self.reached = "", 0
        steps, evaluations = result.steps, result.evaluations
        wanted = replay.steps if self._is_exact or not replay.compares else _ROUNDED_STEPS
        first = min(steps.step, default=0) if self._is_exact else 0  # for a run that records few steps
        self.last = int(max(steps.step[steps.step <= wanted], default=first))
        steps = steps[steps.columns.intersection(list(_engine.columns["steps"]))]  # the user may log times
        self._steps, self._evaluations = (
            {row["step"]: row for row in one[one.step <= self.last].to_dict("records") if replay.compares}
            for one in (steps, evaluations)
        )

    def on_step(self, row: Row) -> None:
        self._compare(row, self._steps, "in")
        self.reached = int(row["step"])
        if self.reached > self.last or (self.reached == self.last and self.last not in self._evaluations):
            raise _Enough

    def on_evaluation(self, row: Row) -> None:
        self._compare(row, self._evaluations, "at the evaluation of")
        if row["step"] >= self.last and self.reached >= self.last:
            raise _Enough

    def _compare(self, row: Row, rows: Mapping[float, Row], place: str) -> None:
        old = rows.get(row["step"], {})
        for name in dict.fromkeys([*_ROUNDED_COLUMNS, *(row if self._is_exact else ())]):
            if name in row and name in old and not self._agree(name, now := row[name], before := old[name]):
                digits = 9 if math.isclose(now, before, rel_tol=_TOLERANCE) else 4
                values = f"{now:.{digits}g} instead of {before:.{digits}g}"
                self.difference = f"gives {name} {values} {place} step {row['step']}"
                self.difference += "" if self._is_exact else " (another machine may draw other random numbers)"
                raise _Enough

    def _agree(self, name: str, now: float, before: float) -> bool:
        if math.isnan(now) or math.isnan(before):  # a run that has stopped early lacks some scores of its end
            return name not in _ROUNDED_COLUMNS or math.isnan(now) == math.isnan(before)
        return now == before or (not self._is_exact and math.isclose(now, before, rel_tol=_TOLERANCE, abs_tol=1e-6))


def machine_of(work: Any) -> Signal:
    """Identifies what decides how this process rounds, given a runs.Work."""
    gpu = work.device_name
    with contextlib.suppress(Exception):  # the run reports an unusable device, if it needs one
        if gpu != "cpu" and (gpu := devices.named(gpu)) != "cpu":
            import torch

            gpu = torch.cuda.get_device_name(gpu)
    return Signal(short_hash([_installation(), gpu, work.backend, str(bool(work.kernels))]))


@functools.cache
def _installation() -> str:
    first = pathlib.Path("/proc/cpuinfo").read_text(encoding="utf-8").partition("\n\n")[0]
    cpu = re.findall(r"^(?:model name|flags|CPU part|Features)\s*:(.*)", first, re.MULTILINE)
    pytorch = [one.version for one in metadata.distributions(name="torch")][:1]
    return " ".join([_engine.__version__, *cpu, *pytorch])
