"""Combines the ranks' steps and logged values into the rows of the result.

Row t describes the t-th step of every rank that takes one. It is written when all ranks have ended that step or exited.
Reports arrive in simulated order, so sums are reproducible.
"""

from __future__ import annotations

import collections
import dataclasses
import math
from typing import Any, NamedTuple

import torch

from consim import _engine
from consim._output import metric_names
from consim.launcher import sketch
from consim.launcher.wire import Block, Failure

MAX_NAMES = 100
OPEN_NUMBERS = 1 << 25  # in the means of all unfinished rows; further rows use narrow sketches
NARROW_WIDTH = 1 << 10


class StepReport(NamedTuple):
    """The end of one rank's step. Only recorded steps and the last one are reported."""

    step: int
    loss: float | None
    learning_rate: float
    sizes: tuple[int, ...]  # of the parameters
    model: Block | None  # their `sketch.summary`


@dataclasses.dataclass
class _Step:
    sizes: tuple[int, ...]
    progress: dict[str, float] = dataclasses.field(default_factory=dict)
    losses: list[float | None] = dataclasses.field(default_factory=list)
    rates: list[float] = dataclasses.field(default_factory=list)
    mean: Any = None  # of the models so far; None if they can't be compared
    squares: float = 0.0  # the sum of their squared distances from the mean

    def add_model(self, model: torch.Tensor) -> None:
        """Welford's update, which has no cancellation when the models are close."""
        if len(model) > len(self.mean):
            model = sketch.sketch([model], len(self.mean))
        count, difference = len(self.losses), model.double().sub_(self.mean)
        self.mean.add_(difference, alpha=1 / count)
        self.squares += float(difference.square_().sum()) * (count - 1) / count


class _Evaluation(NamedTuple):
    progress: dict[str, float]
    values: dict[str, dict[int, float]]  # by name and rank


class Table:
    def __init__(self, run: _engine.ScriptRun, ranks: int) -> None:
        self._run = run
        self.steps = [0] * ranks
        self.parameters = 0
        self.has_diverged = False
        self._running = set(range(ranks))
        self._open: dict[int, _Step] = {}
        self._open_numbers = 0
        self._logged: dict[int, list[_Evaluation]] = {}  # by step
        self._repeats: dict[int, collections.Counter[tuple[int, str]]] = {}  # values by step, then rank and name
        self._furthest = 0  # the last step that any rank has updated its parameters in
        self._names: set[str] = set()
        self._notes: set[str] = set()
        self._ended: dict[int, dict[str, float]] = {}  # when each rank ended its latest step
        self._last: list[tuple[StepReport, dict[str, float]]] = []
        self._final = 0  # rows up to this step are written
        self._latest = {"simulated_time": 0.0, "bytes_sent": 0, "max_consensus_distance": math.nan}

    def note(self, text: str) -> None:
        if text not in self._notes:
            self._notes.add(text)
            self._run.note(text)

    def end_step(self, rank: int, report: StepReport | None, progress: dict[str, float]) -> None:
        self.steps[rank] += 1
        self._ended[rank] = progress
        if report is not None:
            self._add(report, progress)
        self._write_final_rows()

    def add_last_step(self, rank: int, report: StepReport) -> None:
        """Keeps the report of a step that has turned out to be the rank's last, between two recorded steps."""
        self._last.append((report, self._ended[rank]))

    def _add(self, report: StepReport, progress: dict[str, float]) -> None:
        row = self._open.get(report.step) or self._begin(report)
        row.progress = progress
        row.losses.append(report.loss)
        row.rates.append(report.learning_rate)
        if report.model is None or report.sizes != row.sizes:
            self.note("there is no consensus distance where the model is sharded, or its shapes differ between ranks")
            self._release(row)
        elif row.mean is not None:
            row.add_model(report.model.flat())

    def _begin(self, report: StepReport) -> _Step:
        row = self._open[report.step] = _Step(report.sizes)
        self.parameters = max(self.parameters, sum(report.sizes))
        if report.model is not None:
            width, cause = report.model.spec.shape.numel(), "the model is large"
            if self._open_numbers > OPEN_NUMBERS:
                width, cause = min(width, NARROW_WIDTH), "some ranks are many steps behind"
            if width < sum(report.sizes):
                self.note(
                    f"the consensus distance and the parameter norm are estimated from sketches where {cause}; "
                    f"their standard error is about {100 / math.sqrt(2 * width):.1f} %"
                )
            row.mean = torch.zeros(width, dtype=torch.float64, device="cpu")
            self._open_numbers += width
        return row

    def _release(self, row: _Step) -> None:
        self._open_numbers -= 0 if row.mean is None else len(row.mean)
        row.mean = None

    def update(self, rank: int) -> None:
        self._furthest = max(self._furthest, self.steps[rank] + 1)

    def log(self, rank: int, step: int | None, values: dict[str, float], progress: dict[str, float]) -> None:
        """`step` is None for a server, which logs at the step of the fastest rank. A repeated name starts a row."""
        for name in sorted(values.keys() - self._names):
            if metric_names.is_built_in(name) and name not in _engine.columns["evaluations"]:
                self.note(f"consim.log: {name} is also a built-in metric; in tables, yours is logged[{name}]")
        self._names.update(values)
        if len(self._names) > MAX_NAMES:
            raise Failure(f"consim.log: there are more than {MAX_NAMES} names")
        step = max(self._furthest, *self.steps) if step is None else step
        rows = self._logged.setdefault(step, [])
        repeats = self._repeats.setdefault(step, collections.Counter())
        for name, value in values.items():
            index = repeats[rank, name]
            repeats[rank, name] += 1
            if index == len(rows):
                rows.append(_Evaluation({}, {}))
            rows[index].progress.update(progress)
            rows[index].values.setdefault(name, {})[rank] = value

    def exit(self, rank: int) -> None:
        self._running.remove(rank)
        self._write_final_rows()

    def finish(self) -> None:
        """Writes the remaining rows. After a failure, these are the steps that all training ranks have ended."""
        self._running = {rank for rank in self._running if self.steps[rank]}
        self._write_final_rows()
        for report, progress in sorted(self._last, key=lambda pair: pair[1]["simulated_time"]):
            if report.step == self._final and not self._running:
                self._add(report, progress)
        if self._final in self._open:
            self._write_step(self._final, self._open.pop(self._final))
        for step in sorted(self._logged):
            self._write_evaluation(step)
        if not self._running and len(set(self.steps) - {0}) > 1:
            self.note("the ranks took different numbers of steps; each row covers the ranks that reached its step")

    def _write_final_rows(self) -> None:
        final = min((self.steps[rank] for rank in self._running), default=max(self.steps))
        while self._final < final:
            if self._final in self._logged:
                self._write_evaluation(self._final)
            self._final += 1
            if self._final in self._open:
                self._write_step(self._final, self._open.pop(self._final))

    def _write_step(self, step: int, row: _Step) -> None:
        losses = [loss for loss in row.losses if loss is not None] or [math.nan]
        values = {"step": step, "train_loss": _mean(losses), "learning_rate": _mean(row.rates)}
        growing = dict(row.progress)
        if row.mean is not None:
            values["consensus_distance"] = growing["max_consensus_distance"] = math.sqrt(row.squares / len(row.losses))
            values["parameter_norm"] = float(row.mean.norm())
            self.has_diverged = not math.isfinite(values["parameter_norm"])
        self._latest.update({name: max(new, self._latest[name]) for name, new in growing.items() if new == new})
        self._run.append_step({**values, **self._latest})
        self._release(row)

    def _write_evaluation(self, step: int) -> None:
        del self._repeats[step]
        for progress, values in self._logged.pop(step):
            lists = {name: list(by_rank.values()) for name, by_rank in values.items()}
            built_in = _engine.columns["evaluations"]  # "test/loss" fills test_loss too
            row = {key: _mean(lists[name]) for key, name in metric_names.aliases(lists).items() if key in built_in}
            row.update({name: _mean(lists.pop(name)) for name in built_in if name in lists})
            gap = row.get("train_accuracy", math.nan) - row.get("test_accuracy", math.nan)
            others = {name: (_mean(ones), min(ones), max(ones)) for name, ones in lists.items()}
            self._run.append_evaluation({"generalization_gap": gap, **row, **progress, "step": step}, others)


def _mean(values: list[float]) -> float:
    return sum(values) / len(values)
