"""Finds the method that reaches the accuracy soonest on a cluster.

task = dict(model=Net, loss=F.cross_entropy, train=train, test=test)
answer = consim.compare(scenario, **task, output_dir="methods", resume=True)
print(answer)
"""

from __future__ import annotations

import contextlib
import functools
import json
import os
import pathlib
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from consim import _engine, runs, studies, sweeps
from consim._output.progress import Headline
from consim._resume import rule_state
from consim.context import Params, keyword
from consim.plots import Figure

if TYPE_CHECKING:
    import pandas

_NOT_FOR_COMPARISONS = {
    "axes": 'a comparison chooses its own seeds, lengths and rates; to vary another key, give an arm "axes"',
    "tune": 'a comparison tunes the learning rate itself; to tune another key, give an arm "tune"',
    "program": "a script sets its own length and learning rate; pass model= instead",
    "rule": 'it would replace the algorithm of every method; pass arms={"mine": {"rule": MyRule}} instead',
}
_NUMBERS = ("learning_rate", "value", "difference", "low", "high", "seconds", "run_seconds", "speedup", "bytes_sent")


class Comparison:
    """The answer of `consim.compare`. It prints like `consim compare`, and a notebook also shows its figure.

    docs/compare.md explains the answer, and docs/json.md the columns.

    Attributes:
        summary: The answer in a few sentences.
        caveats: Sentences that limit the answer, such as that a learning rate is at the edge of its grid.
        winner: The name of the best method, or None if several tie.
        table: A row for each method, from the best to the worst, with its tuned values, steps, metric, time to the
            target, speedup and traffic.
        latex: That table for a paper. It needs the package booktabs.
        figure: The metric against simulated time. `figure.save` writes it as SVG, PDF or PNG.
        recommended: The path of the scenario of the table's first row. Run it with the same `model` and data, and with
            that method's own code, which a file can't hold.
        seconds: The simulated time of that scenario, including its final average.
        full_runs: How much training the answer rests on, in runs of the scenario's length.
    """

    def __init__(self, text: str, found: Mapping[str, Any], folder: pathlib.Path) -> None:
        import pandas

        self._text = text
        self.summary: list[str] = found["summary"]
        self.caveats: list[str] = found["caveats"]
        self.winner: str | None = found["winner"]
        types = {**dict.fromkeys(_NUMBERS, "float64"), "steps": "Int64", "schedule_steps": "Int64"}
        self.table: pandas.DataFrame = pandas.DataFrame(found["methods"]).astype(types).set_index("name")
        self.latex: str = (folder / "comparison.tex").read_text(encoding="utf-8")
        self.figure: Figure = Figure((folder / "comparison.svg").read_text(encoding="utf-8"))
        self.recommended: pathlib.Path = folder / "recommended.toml"
        self.seconds: float = found["seconds"]
        self.full_runs: float = found["full_runs"]

    def __repr__(self) -> str:
        return self._text.rstrip("\n")

    def _repr_html_(self) -> str:
        return studies.as_html(self._text, self.figure.svg)


def compare(
    scenario: runs.Scenario,
    *,
    output_dir: str | os.PathLike[str],
    arms: Mapping[str, Mapping[str, Any]] | None = None,
    baseline: str = "ddp",
    time: str | None = None,
    traffic: str | None = None,
    lengths: Iterable[float] = (),
    rates: Iterable[float] = (),
    seeds: int = 3,
    metric: str | None = None,
    goal: str | None = None,
    tolerance: float | str = "1%",
    complete: bool = False,
    defaults: bool = False,
    **arguments: Any,
) -> Comparison:
    """Tunes a baseline, tunes each method to reach its accuracy soonest, and names the fastest.

    Call it again to resume it, or to add methods or seeds. With another cluster, it reuses the folder's trainings.
    With custom code, that needs `resume=True` or the same `version`, as for `consim.sweep`.

    Args:
        scenario: A scenario as for `consim.run`. Without `arms`, it may be a sweep file whose arms are the methods.
        output_dir: The folder for the results, the figure, the table and `recommended.toml`.
        arms: The methods by name, as for `consim.sweep`. Each may have its own "rule", "optimizer" or "step", and
            the candidates of its hyperparameters in "tune". The default is a short list of built-in methods.
        baseline: The method that sets the target. Unless an arm has that name, "ddp" is DistributedDataParallel.
        time: A budget of simulated time, such as "90 s". Each method then gets the steps that fit, and the most
            accurate one wins.
        traffic: Likewise, a budget for the traffic of all nodes, such as "20 GB".
        lengths: The lengths to try, as multiples of the scenario's. The default has eight, from 0.6 to 4.
        rates: The peak learning rates to try. The default is the scenario's, times the powers of two from 1/64 to 64.
        seeds: The number of seeds of the search. Twice as many fresh ones confirm its findings.
        metric: The quantity to compare, as for `consim.study`.
        goal: "highest" or "lowest", whichever is best. A custom metric needs it.
        tolerance: By how much a method may be worse than the baseline, as for `consim.study`.
        complete: Also find the fastest runs of the methods that can't win, for a full table.
        defaults: Add the built-in methods to `arms`.
        **arguments: The arguments of `consim.sweep`, such as `model`, `loss`, `train`, `test`, `set` and `executor`,
            except for `axes`, `tune`, `rule` and `program`. A function for `optimizer` needs a parameter `lr`, and one
            for `scheduler` must fit its schedule to `context.total_steps`.

    Returns:
        The winner, the table and the figure.

    Raises:
        InputError: An option or a method is invalid, a run has failed, the baseline doesn't train, or the folder has
            results of other settings.

    Example:
        >>> arms = {"gossip": {"algorithm": {"kind": "dsgd"}}}
        >>> answer = consim.compare("quadratic-ring", arms=arms, lengths=[1], rates=[0.1], output_dir="methods")
        >>> sorted(answer.table.index)
        ['ddp', 'gossip']
    """
    given = studies.sweep_arguments(scenario, output_dir, arguments, _NOT_FOR_COMPARISONS)
    options = _engine.ComparisonOptions()
    studies.set_options(
        options,
        ("baseline", baseline, "the name of a method"),
        ("time", "" if time is None else time, 'a duration such as "90 s"'),
        ("traffic", "" if traffic is None else traffic, 'a size such as "20 GB"'),
        ("lengths", studies.listed(lengths), "a list of numbers, such as [0.5, 1, 2]"),
        ("rates", studies.listed(rates), "a list of numbers, such as [0.1, 0.2, 0.4]"),
        ("seeds", seeds, "the number of seeds"),
        ("metric", sweeps.as_quantity(metric or "", given["metrics"]), "a name"),
        ("goal", goal or "", '"highest" or "lowest"'),
        ("tolerance", str(tolerance), "a number"),
        ("complete", complete, "True or False"),
        ("defaults", defaults, "True or False"),
    )
    tables, codes = (None, {}) if arms is None else sweeps._arms(arms, given)
    for code in ({}, *codes.values()):
        _require_adjustable({**given, **code}, options)
    options.has_fixed_schedule = callable(given["scheduler"]) and not keyword(given["scheduler"], 1)
    folder = pathlib.Path(output_dir).absolute()
    code_of = functools.partial(_code_of, given, codes, defaults)
    methods = _methods(given, tables, codes, str(folder))
    with Headline(given["progress"], "compare") as headline:
        host = _Host(given, codes, headline)
        text, found = _engine.compare(methods, options, studies.loader_batch_size(given), code_of, host)
    return Comparison(text, json.loads(found), folder)


def _require_adjustable(code: Mapping[str, Any], options: _engine.ComparisonOptions) -> None:
    """Rejects an optimizer whose rate, or a scheduler whose length, wouldn't follow the comparison's."""
    if callable(code["optimizer"]):
        studies.require_rate(code["optimizer"], "a comparison tunes the learning rate")
    has_one_length = options.lengths == [1] and not options.time and not options.traffic
    if callable(code["scheduler"]) and not keyword(code["scheduler"], 1) and not has_one_length:
        raise _engine.InputError(
            "scheduler: a comparison stretches the schedule to each length, so it needs to know that; write "
            "lambda optimizer, context: CosineAnnealingLR(optimizer, T_max=context.total_steps)"
        )


def _methods(given: Mapping[str, Any], tables: Any, codes: Mapping[str, Any], folder: str) -> _engine.SweepRequest:
    source = sweeps._source(given["scenario"], None, None, tables)
    keys = sweeps._changes(given["set"] or {}, given["model"]), runs.settings(None, given["params"])
    rules = {name: (0, code.get("rule") is not None) for name, code in {"": {}, **codes}.items()}
    return source.completed(folder, *keys, given["model"] is not None, rules)


def _code_of(
    given: Mapping[str, Any], codes: Mapping[str, Any], defaults: bool, arm: str, baseline: str, params: dict[str, Any]
) -> tuple[Any, bool, bool]:
    """Returns the instances of an arm's rule or None, and whether its optimizer and its loss aren't the others'."""
    code, usual = ({**given, **codes.get(name, {})} for name in (arm, baseline))
    rule = runs.instance_of(code["rule"], Params(params))
    others = [usual, given] if defaults else [usual]
    has_own_loss = any(code[name] is not other[name] for other in others for name in ("loss", "step"))
    return rule and rule_state.Instances(rule), code["optimizer"] is not usual["optimizer"], has_own_loss


class _Host:
    """The `ComparisonHost` of run/compare/comparison.h."""

    def __init__(self, given: Mapping[str, Any], codes: Mapping[str, Any], headline: Headline) -> None:
        self._given, self._codes, self._headline = given, codes, headline
        self._warn = sweeps.Warner(_engine.is_noise_of_trials)

    def progress(self, fraction: float, state: str) -> None:
        self._headline.set(fraction, state)

    def jobs(self) -> int:
        return int(self._given["forks"].jobs_of_call(self._given["executor"]))

    def execute(
        self, arms: Mapping[str, tuple[str, str]], is_timing: bool, is_optional: bool, source: _engine.SweepRequest
    ) -> bool:
        """Executes a `TrialSweep`. Each of its arms has a method, and the arm with that one's code.

        Returns False instead of raising InputError if the sweep is optional."""
        code = {name: self._codes.get(arm, {}) for name, (_, arm) in arms.items()}
        roles = {name: (method, "timing" if is_timing else "training") for name, (method, _) in arms.items()}
        heard = sweeps.Warner(lambda _: True) if is_timing or is_optional else self._warn
        stage = {**self._given, "arm_code": code, "role": roles.get, "headline": self._headline}
        with contextlib.suppress(*[_engine.InputError] * is_optional):
            done = studies.execute_stage(stage, source, heard)
            for name in sorted(done.failures.keys() - done.results.keys()):  # the others have stored their cause
                raise _engine.InputError(f"{arms[name.partition(',')[0]][0]}: {done.failures[name]}")
            return True
        return False
