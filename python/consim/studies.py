"""Finds out how much consensus a training needs, and what that costs.

task = dict(model=Net, loss=F.cross_entropy, train=train, test=test)
answer = consim.study(scenario, **task, output_dir="study", resume=True)
print(answer)
"""

from __future__ import annotations

import html
import inspect
import json
import math
import os
import pathlib
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from consim import _engine, runs, sweeps
from consim._resume import rule_state
from consim._torch import signals
from consim.context import Params

if TYPE_CHECKING:
    import pandas

_NOT_FOR_STUDIES = {
    "arms": "a study derives its own arms from one algorithm; compare named variants with consim.sweep",
    "axes": "a study derives its own sweep; use seeds= for the seeds, and a study in its own folder for other values",
    "tune": "a study compares runs with the same hyperparameters; tune them with consim.sweep first",
    "program": "a script has its own communication, which a study can't control; pass model= instead",
}
_NUMBERS = ("fraction", "distance", "value", "difference", "low", "high", "train_loss", "rounds", "bytes_sent")
_SCHEDULE = ["phase", "gossips", "fraction", "distance", "ddp"]


class Study:
    """The answer of `consim.study`. It prints like `consim study`, and a notebook also shows its figure.

    docs/consensus-study.md explains the answer, and docs/json.md the columns.

    Attributes:
        summary: The answer in a few sentences.
        caveats: Sentences that limit the answer, such as that it was chosen on the test set.
        baseline_problems: The sentences of the summary that say what is wrong with the all-reduce baseline.
        tolerance: The largest harmless loss, in the metric's units.
        arms: A row for each arm, with its distance, metric, difference from the baseline, verdict and cost.
        phases: The steps and the estimated critical distance of each phase that was studied.
        schedule: The fastest acceptable choice for each phase; empty if the baseline is unusable.
        seconds: The simulated time of the recommended scenario, or NaN.
        confirmation: The rows of DDP (or the baseline in its place) and of that schedule with fresh seeds; empty if the
            schedule has no gossip.
        rejected: The same rows for a schedule that has failed this test; empty if there is none.
        all_reduce: The all-reduce algorithm that the times assume, such as "butterfly", or None.
        other_collectives: The estimated times of DDP and of the fastest acceptable schedule with another all-reduce.
        all_reduce_is_as_fast: Whether the schedule saves at most 1 % of the simulated time, or None if that is unknown.
        recommended: The path of the recommended scenario, or None. Run it with the study's `model`, `optimizer` and
            other objects, which a file can't hold.
        figure: The path of the figure in SVG, or None if no arm has a value.
        runs: The results and the failures of the study's sweep, without the confirmation.
    """

    def __init__(self, planned: _engine.Study, folder: pathlib.Path, done: sweeps.Sweep) -> None:
        import pandas

        found = json.loads(planned.json())
        self._text = planned.text()
        self.summary: list[str] = found["summary"]
        self.caveats: list[str] = found["caveats"]
        self.baseline_problems: list[str] = found["baseline_problems"]
        self.tolerance: float = math.nan if found["tolerance"] is None else found["tolerance"]
        self.arms: pandas.DataFrame = _frame(found["arms"])
        self.phases: pandas.DataFrame = pandas.DataFrame(found["phases"]).astype({"critical_distance": float})
        schedule = pandas.DataFrame(found["schedule"] or [], columns=_SCHEDULE)
        self.schedule: pandas.DataFrame = schedule.astype({"fraction": float, "distance": float})
        self.seconds: float = math.nan if found["seconds"] is None else found["seconds"]
        confirmation, rejected = (
            _frame(found[key]["arms"]) if found[key] else self.arms.iloc[:0] for key in ("confirmation", "rejected")
        )
        self.confirmation: pandas.DataFrame = confirmation
        self.rejected: pandas.DataFrame = rejected
        self.all_reduce: str | None = found["all_reduce"]
        self.other_collectives: pandas.DataFrame = pandas.DataFrame(
            found["other_collectives"], columns=["collective", "all_reduce", "schedule", "seconds", "ddp_seconds"]
        ).set_index("collective")
        self.all_reduce_is_as_fast: bool | None = found["all_reduce_is_as_fast"]
        self.recommended: pathlib.Path | None = _existing(folder / "recommended.toml")
        self.figure: pathlib.Path | None = _existing(folder / "study.svg")
        self.runs: sweeps.Sweep = done

    def __repr__(self) -> str:
        return self._text.rstrip("\n")

    def _repr_html_(self) -> str:
        figure = self.figure.read_text(encoding="utf-8") if self.figure and self.figure.exists() else ""
        return as_html(self._text, figure)


def study(
    scenario: runs.Scenario,
    *,
    output_dir: str | os.PathLike[str],
    boundaries: Iterable[float] = (),
    phases: Iterable[int] | None = None,
    fractions: Iterable[float] = (1 / 2, 1 / 4, 1 / 8),
    seeds: int = 3,
    metric: str | None = None,
    goal: str | None = None,
    tolerance: float | str = "1%",
    ddp_learning_rate: float | None = None,
    **arguments: Any,
) -> Study:
    """Compares all-reduce with gossip at several consensus distances, one phase at a time, and recommends a schedule.

    The recommendation is the fastest acceptable schedule on the scenario's cluster, and its saving is measured against
    DistributedDataParallel (DDP).

    Call it again to resume it, to add seeds, or to judge the same runs by another metric or tolerance. With custom
    code, that needs `resume=True` or the same `version`, as for `consim.sweep`.

    Args:
        scenario: A scenario with a gossip algorithm, as for `consim.run`.
        output_dir: The folder for the results, the figure and `recommended.toml`.
        boundaries: Where phases end, as fractions of the run. The default is the scenario's phases, or else
            `optimizer.learning_rate.decay_at`. With `scheduler=`, give its milestones here.
        phases: The phases to study, counted from 0. The default is all.
        fractions: The targets of consensus control, as fractions of a phase's largest uncontrolled distance.
        seeds: The number of seeds, counted up from the scenario's.
        metric: The quantity to compare, as for `consim.table`, or the name of one of the `metrics`. The default is the
            test accuracy, or else the test BLEU score, the test loss or the training loss.
        goal: "highest" or "lowest", whichever is best. A custom metric needs it.
        tolerance: The largest harmless loss. A number is in the metric's units, so 0.01 is one point of accuracy.
            A percentage means points of an accuracy, and otherwise a share of the baseline's value.
        ddp_learning_rate: The peak learning rate of DDP, if you have tuned it separately. It acts like
            `optimizer.learning_rate.peak`, which is its default.
        **arguments: The arguments of `consim.sweep`, such as `model`, `loss`, `train`, `test`, `set` and `executor`,
            except for `arms`, `axes`, `tune` and `program`.

    Returns:
        The verdicts, the recommendation and the results.

    Raises:
        InputError: An option is invalid, the scenario's consensus distance can't be varied, or the folder has results
            of other settings.

    Example:
        >>> answer = consim.study("quadratic-ring", fractions=[0.5], seeds=2, output_dir="study")
        >>> list(answer.arms.verdict[1:])
        ['harmless', 'harmless']
    """
    given = sweep_arguments(scenario, output_dir, arguments, _NOT_FOR_STUDIES)
    options = _engine.StudyOptions()
    options.has_local_tests = given["local_test"] is not None
    options.has_own_optimizer = given["optimizer"] is not None
    options.keeps_outdated = bool(given["keep_outdated"])
    if ddp_learning_rate is not None and callable(given["optimizer"]):
        require_rate(given["optimizer"], "ddp_learning_rate is given")
    if phases is not None and not (phases := listed(phases)):
        raise _engine.InputError("phases: the list is empty; expected at least one phase, or None for all")
    set_options(
        options,
        ("boundaries", listed(boundaries), "a list of numbers, such as [0.5]"),
        ("phases", phases or [], "a list of integers"),
        ("fractions", listed(fractions), "a list of numbers, such as [0.5]"),
        ("seeds", seeds, "the number of seeds"),
        ("metric", sweeps.as_quantity(metric or "", given["metrics"]), "a name"),
        ("goal", goal or "", '"highest" or "lowest"'),
        ("tolerance", str(tolerance), "a number"),
        ("ddp_learning_rate", ddp_learning_rate, "a number"),
    )
    folder = pathlib.Path(output_dir).absolute()
    planned = _plan(given, options, folder)
    warn = sweeps.Warner(planned.has_caused)
    for note in planned.notes:
        warn(note)
    stages: dict[str, sweeps.Sweep] = {}  # the last sweep of each folder
    while not stages or planned.advance():
        stage = {**given, "role": lambda arm: ("", arm)}
        stages[planned.sweep.folder] = execute_stage(stage, planned.sweep, warn, planned)
    return Study(planned, folder, next(iter(stages.values())))


def sweep_arguments(
    scenario: runs.Scenario, output_dir: Any, arguments: Mapping[str, Any], excluded: Mapping[str, str]
) -> dict[str, Any]:
    """Returns all arguments of `sweep`, with its defaults. Rejects the `excluded` ones, each with its reason."""
    for name, cause in excluded.items():
        if arguments.get(name) is not None:
            raise _engine.InputError(f"{name}: {cause}")
    bound = inspect.signature(sweeps.sweep).bind(scenario, output_dir=output_dir, **arguments)
    bound.apply_defaults()
    return sweeps.with_decisions(bound.arguments)


def execute_stage(
    given: Mapping[str, Any], source: _engine.SweepRequest, warn: sweeps.Warner, planned: _engine.Study | None = None
) -> sweeps.Sweep:
    """Executes a derived sweep, whose base already has the keys of `set` and `params`."""
    with signals.deferred():
        stage = {**given, "output_dir": source.folder, "set": None, "params": None}
        return sweeps.execute(stage, source, warn, planned)


def as_html(text: str, svg: str) -> str:
    """Returns an answer and its figure for a notebook."""
    return f'<pre style="white-space: pre-wrap">{html.escape(text)}</pre>{svg}'


def set_options(options: Any, *values: tuple[str, Any, str]) -> None:
    """Sets each (name, value, description of the valid values) in the engine's options."""
    for name, value, expected in values:
        try:
            setattr(options, name, value)
        except TypeError:
            raise _engine.InputError(f"{name}: found {value!r}; expected {expected}") from None


def require_rate(optimizer: Any, cause: str) -> None:
    """Rejects a function for `optimizer=` that doesn't take the scenario's learning rate."""
    from consim._updates import recipe

    if not recipe.takes_rate(optimizer):
        raise _engine.InputError(
            f"optimizer= sets its own learning rate, but {cause}; give that function a parameter named lr, without a "
            "default"
        )


def _plan(given: Mapping[str, Any], options: _engine.StudyOptions, folder: pathlib.Path) -> _engine.Study:
    source, file = runs.read(given["scenario"])
    text = source if isinstance(source, str) else _engine.toml(source)
    keys = text, file, runs.settings(given["set"], given["params"])
    rule = runs.instance_of(given["rule"], Params(_engine.params_of(*keys)))
    instances, has_model = rule and rule_state.Instances(rule), given["model"] is not None
    return _engine.Study(*keys, instances, has_model, options, str(folder), loader_batch_size(given))


def loader_batch_size(given: Mapping[str, Any]) -> int | None:
    """Returns the batch size of a DataLoader among the arguments of `sweep`, which generated scenarios must state."""
    if given["model"] is None:
        return None
    from consim._data import given_data

    return given_data.batch_size_of(given["train"])


def listed(values: Any) -> list[Any]:
    return list(values) if isinstance(values, Iterable) and not isinstance(values, str) else [values]


def _frame(arms: list[dict[str, Any]]) -> pandas.DataFrame:
    import pandas

    numbers = [*_NUMBERS, "simulated_seconds", "distance_after_mixing"]
    types = {**dict.fromkeys(numbers, "float64"), "phase": "Int64", "seeds_to_decide": "Int64"}
    return pandas.DataFrame(arms).astype(types).set_index("name")


def _existing(path: pathlib.Path) -> pathlib.Path | None:
    return path if path.exists() else None
