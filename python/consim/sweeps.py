"""Runs sweeps over scenario keys, and compares their results.

    runs = consim.sweep(scenario, axes={"topology.nodes": [8, 16, 32], "seed": [1, 2, 3]}, output_dir="results")
    runs.table("test_accuracy", "simulated_seconds", over_seeds=True)

An executor distributes the runs over a cluster. Those of `concurrent.futures`, Dask, submitit and mpi4py have the
required interface. Every machine must have access to `output_dir`."""

from __future__ import annotations

import contextlib
import os
import pathlib
import re
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from consim import _engine, runs
from consim._executor import pools
from consim._fingerprint import evidence
from consim._output import _notes, metric_names
from consim._resume import identity, rule_state
from consim._torch import devices, signals, torch_state
from consim.comparisons import table
from consim.results import Result
from consim.sweep_execution import Execution

if TYPE_CHECKING:
    from collections.abc import Callable
    from concurrent.futures import Executor

    import pandas
    from torch import Tensor, nn
    from torch.optim import Optimizer

    from consim.callbacks import Callback
    from consim.rule import Rule

# File names for the TOML texts generated from arguments. Stored results have the second as their scenario's name.
_ARGUMENTS, _DICT = "<arguments>", "run.toml"

_ONE_INITIALIZATION = (
    "model: all seeds start from the same initial parameters, so their spread leaves out that source of variance; to "
    "include it, pass a function that draws new parameters without setting a seed, such as model=lambda: Net()"
)


class Sweep:
    """The outcome of `consim.sweep`.

    Attributes:
        results: The result of each run, by name.
        failures: Why a run has no complete result, by name. Failed trials are listed as "trials/NAME".
        tuned: The values that tuning chose, as {group: {key: value}}. A group is named after its arm and its values on
            the axes other than the seed; the name is "" if there are neither.
        trials: The result of each trial run, by name.
    """

    def __init__(self, results: dict[str, Result], failures: dict[str, str]) -> None:
        self.results = results
        self.failures = failures
        self.tuned: dict[str, dict[str, Any]] = {}
        self.trials: dict[str, Result] = {}

    def table(self, *values: str, over_seeds: bool = False) -> pandas.DataFrame:
        """Compares the sweep's results; see `consim.table` for the arguments and the returned DataFrame."""
        return table(self.results, *values, over_seeds=over_seeds)

    def __repr__(self) -> str:
        count = len(self.results.keys() | self.failures.keys())
        lines = [f"<consim.Sweep of {count} run{'' if count == 1 else 's'}>"]
        lines += [f"tuned{' ' + name if name else ''}: {values}" for name, values in self.tuned.items()]
        return "\n".join([*lines, *(f"{name}: {reason}" for name, reason in self.failures.items())])


class Warner:
    """Warns the caller of `sweep` or `study` once about each note that `is_noise` doesn't select."""

    def __init__(self, is_noise: Callable[[str], bool] = lambda _: False) -> None:
        self._is_noise, self._warned = is_noise, {""}

    def __call__(self, note: str) -> None:
        if note not in self._warned and not self._is_noise(note):
            self._warned.add(note)
            _notes.warn_caller(note)


def sweep(
    scenario: runs.Scenario,
    *,
    axes: Mapping[str, Sequence[Any]] | None = None,
    tune: Mapping[str, Any] | None = None,
    set: Mapping[str, Any] | None = None,
    output_dir: str | os.PathLike[str],
    executor: Executor | None = None,
    retry_failed: bool = False,
    overwrite: bool = False,
    program: Callable[..., Any] | None = None,
    model: nn.Module | Callable[..., nn.Module] | None = None,
    loss: Callable[..., Tensor] | None = None,
    step: Callable[..., Any] | None = None,
    train: runs.Data | runs.NodeData | None = None,
    test: runs.Data | None = None,
    collate_fn: Callable[[list[Any]], Any] | None = None,
    local_test: runs.NodeData | None = None,
    partition: runs.Partition | None = None,
    optimizer: Callable[..., Optimizer | Sequence[Optimizer]] | None = None,
    scheduler: Callable[..., Any] | None = None,
    metrics: Mapping[str, Any] | None = None,
    callbacks: Sequence[Callback | Callable[..., bool | None]] | None = None,
    rule: Callable[..., Rule] | Rule | None = None,
    params: Mapping[str, Any] | None = None,
    threads: int | None = None,
    processes: int | None = None,
    device: str = "cpu",
    backend: str = "auto",
    kernels: bool = True,
    version: str | None = None,
    progress: bool = True,
) -> Sweep:
    """Runs a scenario for every combination of values, optionally after tuning its hyperparameters.

    After an interruption, call `sweep` again: it skips finished runs and resumes the rest.

    Args:
        scenario: A scenario as for `consim.run`. Without `axes` and `tune`, a path names a sweep file (docs/sweeps.md).
        axes: Keys and their values; every combination is a run.
        tune: The `[tune]` table of a sweep file, as a dict.
        set: Keys to override in all runs.
        output_dir: The folder for the results.
        executor: Runs the points, through its `submit` method: an executor of `concurrent.futures`, submitit or a
            similar library (docs/executors.md). By default, this process runs them one after another.
        retry_failed: Also repeat runs that failed or diverged.
        overwrite: Replace results in the folder that come from other settings or other input files.
        program: A `torch.distributed` function that each run launches, as with `consim.launch`. It gets the keys
            `script.options.NAME` as keyword arguments, and reports results with `consim.log`.
        model: A custom model, as for `consim.run`. Pass a function that returns it, so that each seed has its own
            initialization.
        loss: Its loss function.
        step: Its step function, instead of `loss`.
        train: Its training samples.
        test: Its test samples.
        collate_fn: A function that turns a list of samples into a batch.
        local_test: A test set for each node.
        partition: The sample indices of each node.
        optimizer: A function of the model that returns a `torch.optim` optimizer. To vary `optimizer.learning_rate`,
            give it a parameter `lr`.
        scheduler: A function of the optimizer that returns a learning rate scheduler.
        metrics: Custom metrics by name. `tune` can select by them, as in `{"highest": "test_f1"}`.
        callbacks: Callbacks for each run, including trials. They don't decide whether a result is reused.
        rule: A custom algorithm, as for `consim.run`.
        params: Your own hyperparameters, as for `consim.run`. `axes` and `tune` vary them as `"params.NAME"`.
        threads: The number of workers per run. By default, the runs on a pool share the cores.
        processes: The number of worker processes per run.
        backend: Where the nodes' state is kept, as for `consim.run`.
        kernels: Use consim's faster CPU kernels, as for `consim.run`.
        device: The device that computes gradients. With `"auto"`, each run on an executor gets the least loaded GPU of
            its machine.
        version: A label for the custom code and data, which replaces their fingerprints when results are reused.
        progress: Show progress bars in a terminal or notebook if the sweep takes more than a few seconds.

    Returns:
        The results, the failures and the tuned values.

    Raises:
        InputError: The sweep is invalid, the folder has results of other settings, all trials of a group diverged, or
            an object can't be sent to the executor's workers.

    Example:
        >>> tune = {"axes": {"optimizer.learning_rate": [0.01, 0.1, 1.0]}, "seeds": [101], "lowest": "train_loss"}
        >>> done = consim.sweep("quadratic-ring", axes={"seed": [1, 2]}, tune=tune, output_dir="results")
        >>> best = done.tuned[""]["optimizer.learning_rate"]
    """
    with signals.deferred():
        return execute(dict(locals()), _source(scenario, axes, tune and _with_metrics(tune, metrics)))


def execute(
    arguments: Mapping[str, Any],
    source: Mapping[str, Any],
    warn_once: Warner | None = None,
    study: _engine.Study | None = None,
) -> Sweep:
    """Runs the sweep in `source` with the arguments of `sweep`. It may be a stage of a `study`."""
    work = runs.Work.of(arguments)
    pools.prepare(arguments["executor"], vars(work))
    folder = pathlib.Path(arguments["output_dir"]).absolute()
    if folder.is_file():
        raise _engine.InputError(f"output_dir: {folder} is a file; expected a folder")
    set, tune, overwrite = arguments["set"], arguments["tune"], arguments["overwrite"]
    model, rule, retry_failed = work.model, work.rule, arguments["retry_failed"]
    warn_once = warn_once or Warner()
    how: dict[str, Any] = {"set": runs.with_graphs(set or {}), "retry_failed": retry_failed, "overwrite": overwrite}
    if model is not None and isinstance(how["set"].get("workload"), Mapping):  # it replaces the completed table
        how["set"]["workload"] = {"dataset": "given", "model": "given", **how["set"]["workload"]}
    program_notes: list[str] = []
    if work.program is not None:
        how["set"]["script.function"], program_notes = _program_name(work)

    def warn(notes: Iterable[str]) -> None:
        for note in notes:
            warn_once(_in_terms_of_arguments(note, source))

    if work.local_test is not None and "local_test" in repr(tune):
        warn(["tune: trials are compared on local_test, which validation samples don't replace; pass validation sets"])
    reuse_notes: list[str] = []
    latest: dict[str, tuple[Any, ...]] = {}

    def parts_of(values: dict[str, Any], clients: int = 0) -> tuple[Any, ...]:
        """Returns the task, the rule and the labels of the points with these params. It keeps only one model."""
        own = work.for_params(values, clients)
        if (key := repr((values, own.clients))) not in latest:
            task, made = runs.task_of(own.for_seed(identity.REFERENCE_SEED)), runs.instance_of(rule, own.params)
            keys = [arguments["scenario"], arguments["axes"], set]
            found = identity.of_sweep(identity.Identity(task, made, work.version), folder, keys, overwrite)
            latest.clear()
            latest[key] = task, made and rule_state.Instances(made), found.labels
            found.notes = reuse_notes
        return latest[key]

    with _planning(work, source) as notes:
        if not (is_custom := model is not None or rule is not None):
            parts_of({})  # reports the arguments that need custom code
        how.update(parts_of=parts_of if is_custom else None, has_model=model is not None)
        params = runs.settings(None, arguments["params"])
        planned = _engine.Sweep(
            **source, **how, params=params, folder=str(folder), study=study, has_rule=rule is not None
        )
    folder.mkdir(parents=True, exist_ok=True)
    if study is not None:
        study.write_sweep()
    while True:
        warn([*notes, *planned.notes(), *reuse_notes])
        with Execution(planned, folder, arguments["executor"], work, arguments["progress"]) as stage:
            warn(program_notes if stage.reused else [])
            warn(stage.run())
        signals.raise_held()
        if not planned.is_tuning:
            break
        with _planning(work, source) as notes:
            if not planned.advance():
                break
    results, initializations = _results([*planned.trials(), *stage.all], work)
    done = _outcome(planned, stage, results)
    seeds = {run["seed"] for run in stage.all if run["uses_initialization"]}
    starts = [initializations[seed] for seed in seeds & initializations.keys()]
    if len(starts) > 1 and all(one == starts[0] for one in starts):
        warn([_ONE_INITIALIZATION])
    warn([*planned.final_notes(), _note_on_failures(done, planned.is_tuning)])
    return done


def _program_name(work: runs.Work) -> tuple[str, list[str]]:
    """Names a launched function with a fingerprint of its code and values, so that a change isn't taken for it.

    Also returns the notes for reused results, which store nothing else of the function."""
    from consim._fingerprint import description, hidden, source

    if not callable(work.program) or work.model is not None:
        raise _engine.InputError("program: expected a function, and no model= with it; for a script, set script.path")
    label, notes = work.version, []
    if label is None:
        found = description.describe(work.program)
        label = source.short_hash([found.code.digest.partition("/")[0], str(found.values), str(found.paths)])
        if unseen := [hidden.title_of(key) for key in hidden.signals([found])]:
            notes.append(identity.note_on_unseen(unseen, label))
    return f"{getattr(getattr(work.program, 'func', work.program), '__qualname__', 'function')} ({label})", notes


def _source(
    scenario: runs.Scenario, axes: Mapping[str, Sequence[Any]] | None, tune: Mapping[str, Any] | None
) -> dict[str, Any]:
    """Returns the sweep file, or TOML texts of a sweep and its base with paths relative to the working directory.

    File names are absolute, since the sweep reads them again after its trials, which may change that directory."""
    if isinstance(scenario, Mapping):
        base, base_text = _DICT, _engine.toml(runs.with_graphs(scenario))
    elif axes is None and tune is None:
        file = pathlib.Path(scenario).absolute() if os.path.isfile(scenario) else scenario  # or else an example
        return {"file": os.fspath(file), "text": None, "base_text": None}
    else:
        base, base_text = os.fspath(scenario), None
    keys: dict[str, Any] = {"base": base, "axes": _axes(axes or {})}
    if tune is not None:
        keys["tune"] = {**tune, "axes": _axes(tune.get("axes", {}))}
        if isinstance(tune.get("seeds"), range):
            keys["tune"]["seeds"] = list(tune["seeds"])
    return {"file": os.path.abspath(_ARGUMENTS), "text": _engine.toml(keys), "base_text": base_text}


def _with_metrics(tune: Mapping[str, Any], metrics: Any) -> dict[str, Any]:
    """Respells the custom metric by which trials are compared."""
    names = list(metrics.keys()) if hasattr(metrics, "keys") else []
    goals = {key: tune[key] for key in ("highest", "lowest") if isinstance(tune.get(key), str)}
    return {**tune, **{key: metric_names.as_quantity(text, names) for key, text in goals.items()}}


def _axes(axes: Mapping[str, Sequence[Any]]) -> dict[str, list[Any]]:
    for key, values in axes.items():
        if not isinstance(values, Iterable):
            raise TypeError(f"axes: {key}: found {values!r}; expected a list of values")
    return {key: [runs.with_graphs({key: one})[key] for one in values] for key, values in axes.items()}


def _in_terms_of_arguments(message: str, source: Mapping[str, Any]) -> str:
    """Rewrites a message for Python callers, without the line numbers of generated TOML."""
    place = r"(:\d+){0,2}: "
    if source["file"].endswith(_ARGUMENTS):
        for name in (_ARGUMENTS, _DICT):
            message = message.replace(source["file"].removesuffix(_ARGUMENTS) + name, name)
    message = re.sub(rf"{_ARGUMENTS}{place}(?=tune|base)", "", message)
    message = re.sub(rf"{_ARGUMENTS}{place}", "axes: ", message)
    if source["base_text"] is not None:
        message = re.sub(rf"(?m)^{re.escape(_DICT)}{place}", "", message)
    return message


@contextlib.contextmanager
def _planning(work: runs.Work, source: Mapping[str, Any]) -> Iterator[list[str]]:
    """Collects the warnings of planning, which repeat for each point, in the list that it yields."""
    notes: list[str] = []
    try:
        with contextlib.nullcontext() if work.model is None else torch_state.state.kept():
            with warnings.catch_warnings(record=True) as caught, devices.selected_on_demand(str(work.device)):
                yield notes
        notes += [str(warning.message) for warning in caught]
    except _engine.InputError as error:
        raise _engine.InputError(_in_terms_of_arguments(str(error), source)) from None


def _results(planned: list[dict[str, Any]], work: runs.Work) -> tuple[dict[str, Result], dict[int, evidence.Signal]]:
    """Returns the results by path, and a fingerprint of each seed's initial custom model.

    A result needs the model of its own seed for `state_dict`, since frozen weights may be random too."""
    outputs: dict[tuple[str, int], tuple[runs.Work, list[str]]] = {}
    for run in planned:
        if not run["is_pilot"] and os.path.exists(run["output"]):
            own = work.for_params(_engine.params_of(run["scenario"], "", {}))
            outputs.setdefault((repr(own.params), run["seed"]), (own, []))[1].append(run["output"])
    results, initializations = {}, {}
    for (_, seed), (own, paths) in sorted(outputs.items()):
        model = own.for_seed(seed).model
        results.update({path: Result(path, model=model) for path in paths})
        if model is not None and len(outputs) > 1:
            initializations[seed] = evidence.of_arrays((one for one in model.parameters() if one.requires_grad), 0)
    return results, initializations


def _outcome(planned: _engine.Sweep, last: Execution, by_path: Mapping[str, Result]) -> Sweep:
    def results(stage: list[dict[str, Any]]) -> dict[str, Result]:
        return {run["name"]: by_path[run["output"]] for run in stage if run["output"] in by_path}

    if planned.is_tuning:  # a trial that diverges is no failure: it just isn't chosen
        failed = {run["name"] for run in planned.trials() if run["status"] != "diverged"}
        done = Sweep({}, {f"trials/{name}": reason for name, reason in last.failures.items() if name in failed})
    else:
        done = Sweep(results(last.all), last.failures)
    done.tuned = {group["name"]: group["values"] for group in planned.tuned()}
    done.trials = results(planned.trials())
    return done


def _note_on_failures(done: Sweep, is_tuning: bool) -> str:
    if not done.failures:
        return ""
    some = "; ".join(f"{name} ({reason})" for name, reason in list(done.failures.items())[:3])
    have = "has" if len(done.failures) == 1 else "have"
    count = len({*([f"trials/{name}" for name in done.trials] if is_tuning else done.results), *done.failures})
    return f"{len(done.failures)} of {count} run{'' if count == 1 else 's'} {have} no complete result: {some}"
