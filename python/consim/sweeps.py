"""Runs sweeps over scenario keys, and compares their results.

    runs = consim.sweep(scenario, axes={"topology.nodes": [8, 16, 32], "seed": [1, 2, 3]}, output_dir="results")
    runs.table("test_accuracy", "simulated_seconds", over_seeds=True)

An executor distributes the runs over a cluster. Those of `concurrent.futures`, Dask, submitit and mpi4py have the
required interface. Every machine must have access to `output_dir`."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import re
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from consim import _engine, runs
from consim._engine import NoteKind
from consim._executor import pools
from consim._output import _notes, metric_names
from consim._output.status import Status
from consim._resume import evidence, identity, reuse
from consim._torch import devices, signals, torch_state
from consim.plots import Figure, plot
from consim.protocol import Algorithm, Protocol
from consim.results import Result
from consim.rule import Rule
from consim.sweep_execution import Execution, Note
from consim.sweep_forks import Forks
from consim.sweep_parts import CODE, Parts
from consim.tables import table

if TYPE_CHECKING:
    from collections.abc import Callable
    from concurrent.futures import Executor

    import pandas
    from torch import Tensor, nn
    from torch.optim import Optimizer

    from consim.callbacks import Callback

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
        self._arm_of: dict[str, str] = {}  # by the name of a run, if `sweep` has got `arms`

    def table(self, *values: str, **options: Any) -> pandas.DataFrame | str:
        """Compares the sweep's results; see `consim.table` for the arguments and the returned table.

        With `arms`, `over_seeds` averages each arm separately, and the column "arm" has its name."""
        if not (options == {"over_seeds": True} and self._arm_of and self.results):
            return table(self, *values, **options)
        import pandas

        arms: dict[str, list[Result]] = {}
        for name, result in self.results.items():
            arms.setdefault(self._arm_of[name], []).append(result)
        frames = [pandas.DataFrame(table(some, *values, over_seeds=True)).assign(arm=arm) for arm, some in arms.items()]
        columns = dict.fromkeys(column for frame in frames for column in frame.columns[-2::-1])  # keys come first
        return pandas.concat(frames, ignore_index=True)[["arm", *reversed(columns)]]

    def plot(self, *values: str, **options: Any) -> Figure:
        """Plots the sweep's results; see `consim.plot` for the arguments."""
        return plot(self, *values, **options)

    def __repr__(self) -> str:
        count = len(self.results.keys() | self.failures.keys())
        lines = [f"<consim.Sweep of {count} run{'' if count == 1 else 's'}>"]
        lines += [f"tuned{' ' + name if name else ''}: {values}" for name, values in self.tuned.items()]
        return "\n".join([*lines, *(f"{name}: {reason}" for name, reason in self.failures.items())])


class Warner:
    """Warns the caller of `sweep` or `study` once about each note that `is_noise` doesn't select.

    A note of a run comes with the name of that run; see run/batch/sweep_notes.h."""

    def __init__(self, is_noise: Callable[[_engine.Note], bool] = lambda _: False) -> None:
        self._is_noise, self._shown = is_noise, _engine.SweepNotes()

    def __call__(self, note: str | _engine.Note, run: str = "", kind: NoteKind = NoteKind.CAVEAT) -> None:
        if isinstance(note, str):  # a traceback may have a path that isn't UTF-8
            note = _engine.Note(note.encode(errors="backslashreplace").decode(), kind)
        if not self._is_noise(note) and (text := self._shown.add(note, run)):
            _notes.warn_caller(text)

    def end_batch(self) -> None:
        """Names the runs whose notes were left out despite other numbers."""
        for line in self._shown.take_variants():
            _notes.warn_caller(line)


def sweep(
    scenario: runs.Scenario,
    *,
    arms: Mapping[str, Mapping[str, Any]] | None = None,
    axes: Mapping[str, Sequence[Any]] | None = None,
    tune: Mapping[str, Any] | None = None,
    set: Mapping[str, Any] | None = None,
    output_dir: str | os.PathLike[str],
    executor: Executor | None = None,
    resume: bool = False,
    retry_failed: bool = False,
    overwrite: bool = False,
    keep_outdated: bool = False,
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
    callbacks: Sequence[Callback | Callable[..., object]] | None = None,
    rule: Callable[..., Algorithm] | Algorithm | None = None,
    params: Mapping[str, Any] | None = None,
    threads: int | None = None,
    processes: int | None = None,
    device: str | None = None,
    backend: str = "auto",
    kernels: bool = True,
    version: str | None = None,
    progress: bool = True,
) -> Sweep:
    """Runs a scenario for every combination of values, optionally after tuning its hyperparameters.

    After an interruption, call `sweep` again: it skips finished runs and resumes the rest. With a custom model, rule or
    program, that needs `resume=True` or the same `version`.

    Args:
        scenario: A scenario as for `consim.run`. Without `arms`, `axes` and `tune`, a path names a sweep file
            (docs/sweeps.md).
        arms: Named variants, each of which is tuned separately and runs on the whole grid. An arm is a dict of keys to
            override, which apply after `set`. Its entries "rule", "loss", "step", "scheduler" and "optimizer" (unless
            that is a dict of keys) replace the arguments of these names, and None removes one. Its entries "axes" and
            "tune" have the keys and values of its own axes and search grid.
        axes: Keys and their values; every combination is a run.
        tune: The `[tune]` table of a sweep file, as a dict.
        set: Keys to override in all runs.
        output_dir: The folder for the results.
        executor: Runs the points, through its `submit` method: an executor of `concurrent.futures`, submitit or a
            similar library (docs/executors.md). By default, runs on the CPU share this machine's cores, in forks of
            this process. They run in this process, one after another, if your code may have side effects, or if you
            pass `threads` or `processes`.
        resume: Reuse and resume the folder's runs of custom code, unless a comparison shows that the code or the data
            have changed. That comparison repeats a few steps of each arm.
        retry_failed: Also repeat runs that failed or diverged.
        overwrite: Replace the results that can't be reused: those that are outdated, come from other settings or input
            files, or come from custom code without `resume` or the same `version`.
        keep_outdated: Reuse and resume the runs of another numerics version of consim, which are otherwise rejected.
            New runs then get the defaults that those had.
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
        callbacks: Callbacks for each run, including trials.
        rule: A custom algorithm, as for `consim.run`.
        params: Your own hyperparameters, as for `consim.run`. `axes` and `tune` vary them as `"params.NAME"`.
        threads: The number of workers per run. By default, the runs on a pool share the cores.
        processes: The number of worker processes per run.
        backend: Where the nodes' state is kept, as for `consim.run`.
        kernels: Use consim's faster CPU kernels, as for `consim.run`.
        device: The device that computes gradients, as for `consim.run`. With `"auto"`, each run on an executor gets the
            least loaded GPU of its machine.
        version: A label for the custom code and data, such as `"v2"`. Runs with the same label are reused without a
            comparison of the code and data.
        progress: Show progress bars in a terminal or notebook if the sweep takes more than a few seconds.

    Returns:
        The results, the failures and the tuned values.

    Raises:
        InputError: The sweep is invalid, the folder has results that can't be reused, all trials of a group
            diverged, or an object can't be sent to the executor's workers.

    Example:
        >>> tune = {"axes": {"optimizer.learning_rate": [0.01, 0.1, 1.0]}, "seeds": [101], "lowest": "train_loss"}
        >>> done = consim.sweep("quadratic-ring", axes={"seed": [1, 2]}, tune=tune, output_dir="results")
        >>> best = done.tuned[""]["optimizer.learning_rate"]
        >>> arms = {"ddp": {"algorithm": {"kind": "allreduce"}}, "mine": {"rule": consim.Rule}}
        >>> list(consim.sweep("quadratic-ring", arms=arms, output_dir="methods", resume=True).results)
        ['ddp', 'mine']
    """
    arguments = with_decisions(locals())
    tune = tune and {**tune, **{key: as_quantity(tune[key], metrics) for key in ("highest", "lowest") if key in tune}}
    with signals.deferred():
        tables, arguments["arm_code"] = (None, None) if arms is None else _arms(arms, arguments)
        return execute(arguments, _source(scenario, axes, tune, tables))


def with_decisions(arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Adds to the arguments of `sweep` what all sweeps of one call share. Its runs may change the callbacks."""
    decisions = reuse.Reuse(arguments["resume"], arguments["overwrite"], arguments["version"], is_sweep=True)
    of_callbacks = identity.of_arguments(callbacks=arguments["callbacks"])
    return {**arguments, "reuse": decisions, "of_callbacks": of_callbacks, "forks": Forks()}


def split_arm(name: str, arm: Mapping[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Returns the scenario keys of an arm, with graphs as a scenario file has them, and its own code by argument."""
    if not isinstance(name, str) or not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._+-]{0,59}", name):
        raise _engine.InputError(
            f'arms: found the name {name!r}; expected at most 60 letters, digits and "._+-", starting with a letter '
            "or a digit, since files are named after it"
        )
    if not isinstance(arm, Mapping) or not all(isinstance(key, str) for key in arm):
        raise _engine.InputError(
            f'arms: {name}: found {arm!r}; expected a dict of scenario keys and code, such as {{"rule": MyRule}}'
        )
    keys, code = {}, {}
    shared = {field.name for field in dataclasses.fields(runs.Work)} - {"params", *CODE}
    for key, value in arm.items():
        if key in shared:
            raise _engine.InputError(f"arms: {name}: {key}: all arms share it; an arm can replace {', '.join(CODE)}")
        if key not in CODE or (key == "optimizer" and isinstance(value, Mapping)):
            keys[key] = value
        elif value is None or callable(value) or (key == "rule" and isinstance(value, (Rule, Protocol))):
            code[key] = value
        else:
            expected = {"rule": "a subclass of Rule or Protocol", "optimizer": "a function, a dict of keys"}
            raise _engine.InputError(
                f"arms: {name}: {key}: found {value!r}; expected {expected.get(key, 'a function')} or None"
            )
    try:
        _engine.toml(keys := runs.with_graphs(keys))
    except _engine.InputError as error:
        raise _engine.InputError(f"arms: {name}: {error}") from None
    return keys, code


def _arms(arms: Any, arguments: Mapping[str, Any]) -> tuple[list[dict[str, Any]], dict[str, dict[str, Any]]]:
    """Returns the [[arms]] of the sweep file, and the code of those that have their own."""
    if not isinstance(arms, Mapping) or not arms:
        raise _engine.InputError(f'arms: found {arms!r}; expected a dict of arms by name, such as {{"baseline": {{}}}}')
    tables, codes = [], {}
    for name, arm in arms.items():
        grids = {key: _axes(arm[key]) for key in ("axes", "tune") if isinstance(arm, Mapping) and key in arm}
        keys, code = split_arm(name, {key: arm[key] for key in arm if key not in grids} if grids else arm)
        algorithm = keys.get("algorithm.kind", keys.get("algorithm"))
        kind = algorithm.get("kind") if isinstance(algorithm, Mapping) else algorithm
        if kind not in (None, "given") and code.get("rule", arguments["rule"]) is not None:
            advice = "remove one of them" if "rule" in code else 'add "rule": None to the arm'
            raise _engine.InputError(f'arms: {name}: algorithm.kind: found "{kind}" although a rule is given; {advice}')
        # The keys in a table that an arm replaces aren't tuned, but every optimizer has a learning rate.
        own = [*keys, *(key for grid in grids.values() for key in grid)]
        if "optimizer" in keys and "learning_rate" not in keys["optimizer"] and not any(map(_is_rate, own)):
            grid = _axes((arguments["tune"] or {}).get("axes", {}))
            rates = {key: values for key, values in grid.items() if _is_rate(key)}
            grids["tune"] = {**rates, **grids.get("tune", {})}
        tables.append({"name": name, "set": _changes(keys, arguments["model"]), **grids})
        codes.update({name: code} if code else {})
    return tables, codes


def _is_rate(key: str) -> bool:
    return key.split(".")[:2] == ["optimizer", "learning_rate"]


def _changes(keys: Mapping[str, Any], model: Any) -> dict[str, Any]:
    """Returns overrides for the engine. A whole `workload` replaces the one that was completed for a custom model."""
    changes = runs.with_graphs(keys)
    if model is not None and isinstance(changes.get("workload"), Mapping):
        changes["workload"] = {"dataset": "given", "model": "given", **changes["workload"]}
    return changes


def execute(
    arguments: Mapping[str, Any],
    source: _engine.SweepRequest,
    warn_once: Warner | None = None,
    study: _engine.Study | None = None,
) -> Sweep:
    """Runs the sweep in `source` with the arguments of `sweep`. It may be a stage of a `study`.

    The optional argument "arm_code" maps the names of arms to their own code, as `split_arm` returns it. Arms share
    phases only if their code consists of the same objects. For the optional argument "role", see `Parts`."""
    work = runs.Work.of(arguments)
    pools.prepare(arguments["executor"])
    folder = pathlib.Path(arguments["output_dir"]).absolute()
    if folder.is_file():
        raise _engine.InputError(f"output_dir: {folder} is a file; expected a folder")
    warn_once = warn_once or Warner()
    changes = _changes(arguments["set"] or {}, work.model)
    if work.program is not None:
        if not callable(work.program) or work.model is not None:
            raise _engine.InputError(
                "program: expected a function, and no model= with it; for a script, set script.path"
            )
        changes["script.function"] = identity.name_of_program(work.program, work.version)

    def warn(notes: Iterable[Note]) -> None:
        for note in notes:
            warn_once(*(note if isinstance(note, tuple) else (note, "")))

    parts = Parts(work, arguments, folder)
    with _planning(work) as notes:
        if not parts.is_custom:
            runs.task_of(work)  # reports the arguments that need custom code
            notes += [reuse.IDLE_VERSION] * (work.version is not None)
        params = runs.settings(None, arguments["params"])
        source = source.completed(str(folder), changes, params, work.model is not None, parts.codes)
        existing = {name: arguments[name] for name in ("retry_failed", "overwrite", "keep_outdated")}
        planned = _engine.Sweep(source, parts if parts.is_custom else None, parts.codes, **existing)
    if work.local_test is not None and planned.tunes_on_local_tests:
        warn(["tune: trials are compared on local_test, which validation samples don't replace; pass validation sets"])
    folder.mkdir(parents=True, exist_ok=True)
    if study is not None:
        study.write_sweep()
    while True:
        warn([*notes, *planned.notes(), *arguments["reuse"].notes])
        with Execution(planned, folder, work, arguments) as stage:
            warn(stage.run())
        warn_once.end_batch()
        signals.raise_held()
        if not planned.is_tuning:
            break
        with _planning(work) as notes:
            if not planned.advance():
                break
    results, initializations = _results([*planned.trials(), *stage.all], work)
    done = _outcome(planned, stage, results)
    done._arm_of = {run["name"]: run["arm"] for run in stage.all if arguments.get("arms") is not None}
    seeds = {run["seed"] for run in stage.all if run["uses_initialization"]}
    starts = [initializations[seed] for seed in seeds & initializations.keys()]
    if len(starts) > 1 and all(one == starts[0] for one in starts):
        warn([_ONE_INITIALIZATION])
    warn(planned.final_notes())
    warn_once(_note_on_failures(done, planned.is_tuning), kind=NoteKind.FAILED_RUNS)
    return done


def _source(
    scenario: runs.Scenario,
    axes: Mapping[str, Sequence[Any]] | None,
    tune: Mapping[str, Any] | None,
    arms: list[dict[str, Any]] | None = None,
) -> _engine.SweepRequest:
    """Returns the sweep file, or the sweep of the arguments, whose paths are relative to the working directory.

    File names are absolute, since the sweep reads them again after its trials, which may change that directory."""
    if isinstance(scenario, Mapping):
        name, base = "run.toml", runs.with_graphs(scenario)  # the stem is the default name of the scenario
    elif axes is None and tune is None and arms is None:
        file = pathlib.Path(scenario).absolute() if os.path.isfile(scenario) else scenario  # or else an example
        return _engine.SweepRequest(os.fspath(file))
    else:
        name, base = os.fspath(scenario), None
    keys: dict[str, Any] = {"base": name, "axes": _axes(axes or {})}
    if tune is not None:
        keys["tune"] = {**tune, "axes": _axes(tune.get("axes", {}))}
        if isinstance(tune.get("seeds"), range):
            keys["tune"]["seeds"] = list(tune["seeds"])
    return _engine.SweepRequest(os.path.abspath("sweep"), keys if arms is None else {**keys, "arms": arms}, base)


def as_quantity(metric: Any, metrics: Any) -> Any:
    """Respells a metric that is one of the custom `metrics`. Anything but a text is left for the engine to reject."""
    names = list(metrics.keys()) if hasattr(metrics, "keys") else []
    return metric_names.as_quantity(metric, names) if isinstance(metric, str) else metric


def _axes(axes: Mapping[str, Sequence[Any]]) -> dict[str, list[Any]]:
    if not isinstance(axes, Mapping):
        raise TypeError(f"axes: found {axes!r}; expected a dict of keys and their values")
    for key, values in axes.items():
        if isinstance(values, str) or not isinstance(values, Iterable):
            raise TypeError(f"axes: {key}: found {values!r}; expected a list of values")
    return {key: [runs.with_graphs({key: one})[key] for one in values] for key, values in axes.items()}


@contextlib.contextmanager
def _planning(work: runs.Work) -> Iterator[list[str]]:
    """Collects the warnings of planning, which repeat for each point, in the list that it yields."""
    notes: list[str] = []
    with contextlib.nullcontext() if work.model is None else torch_state.state.kept():
        with warnings.catch_warnings(record=True) as caught, devices.selected_on_demand(work.device_name):
            yield notes
    notes += [str(warning.message) for warning in caught]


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
        failed = {run["name"] for run in planned.trials() if run["status"] != Status.DIVERGED}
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
