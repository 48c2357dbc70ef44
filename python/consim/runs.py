"""Runs a scenario from Python."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import os
import shutil
import tempfile
import warnings
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Union

from consim import _engine, identity, rule_state, topologies, torch_state
from consim import progress as progress_bar
from consim.results import Result
from consim.rule import Rule

if TYPE_CHECKING:
    from collections.abc import Callable

    from torch import Tensor, nn

    from consim.built_in import Data
    from consim.training import Task

Scenario = Union[str, os.PathLike[str], Mapping[str, Any]]


def run(
    scenario: Scenario,
    *,
    model: nn.Module | None = None,
    loss: Callable[..., Tensor] | None = None,
    step: Callable[[nn.Module, Any], Any] | None = None,
    train: Data | None = None,
    test: Data | None = None,
    collate_fn: Callable[[list[Any]], Any] | None = None,
    rule: type[Rule] | Rule | None = None,
    set: Mapping[str, Any] | None = None,
    output: str | os.PathLike[str] | None = None,
    threads: int | None = None,
    processes: int | None = None,
    device: str = "cpu",
    resume: bool = False,
    overwrite: bool = False,
    version: str | None = None,
    progress: bool = True,
) -> Result:
    """Trains the nodes of a simulated cluster and returns the recorded results.

    With a custom model, the run is equivalent to a PyTorch program in which each node has its own copy of the model and
    its own optimizer. The model that you pass is not modified.

    Args:
        scenario: A scenario file, the name of an example such as `"quickstart"`, or a dict of scenario keys such as
            `{"topology": {"family": "ring", "nodes": 16}}`.
        model: A custom model; requires `loss` or `step`, `train` and `test`. By default, the scenario selects a
            built-in model.
        loss: A function of (outputs, targets) that returns the mean loss of a batch. Parameters of a loss module are
            trained with the model.
        step: Instead of `loss`, a function of (model, batch) that returns the mean loss, or a dict with "loss" and
            optionally "logits". It gets a node's model, in evaluation mode for evaluations.
        train: The samples to partition among the nodes: a pair (inputs, targets) of tensors, arrays or DataFrames, a
            Dataset of (input, target) pairs, or a DataLoader. With `step`, samples can have any form, and an array, a
            DataFrame, or a dict or tuple of arrays works too.
        test: The samples on which the averaged model is evaluated. Columns of DataFrames are matched by name.
        collate_fn: A function that turns a list of samples into a batch, as for a DataLoader.
        rule: A custom algorithm: a subclass of consim.Rule, or an instance of one.
        set: Scenario keys to override, such as `{"topology.nodes": 32}`.
        output: Path of the result file. By default, a temporary file that is deleted with the returned object.
        threads: The number of threads that compute gradients; by default one per available core. Results don't depend
            on it. Each worker takes `workload.threads_per_gradient` of them. For models that draw random numbers or
            can't be copied, the workers are processes.
        processes: The number of worker processes, for models that spend their time in Python.
        device: The device that computes gradients: `"cpu"`, `"cuda"`, `"cuda:1"`, or `"auto"` for a GPU if available.
        resume: Resume an interrupted run of the same scenario from its checkpoint, or extend a finished run that
            has `output.extendable` to more steps.
        overwrite: Replace an existing result.
        version: A label for the model, loss, data and rule, such as `"v2"`. If given, a stored result is resumed when
            its label matches, instead of when the fingerprints of the code and data match.
        progress: Show a progress bar in a terminal or notebook if the run takes more than a few seconds.

    Returns:
        The result. Notes on the run, such as a key without effect, are issued as warnings.

    Raises:
        InputError: An argument or scenario key is invalid, or the model does something that consim can't simulate.

    Example:
        >>> import torch
        >>> x = torch.randn(256, 4)
        >>> data = (x, (x.sum(1) > 0).long())
        >>> scenario = {"topology": {"family": "ring", "nodes": 4}, "run": {"steps": 20}}
        >>> model, loss = torch.nn.Linear(4, 2), torch.nn.functional.cross_entropy
        >>> consim.run(scenario, model=model, loss=loss, train=data, test=data).status
        'complete'
    """
    given, file = read(scenario)
    folder = None if output is not None else tempfile.mkdtemp(prefix="consim-")
    output = output or os.path.join(str(folder), "result.h5")
    work = Work(model, loss, train, test, rule, threads, processes, device, version, step, collate_fn)
    what = {"scenario": given, "file": file, "set": with_graphs(set or {}), "output": os.fspath(output)}
    try:
        with progress_bar.Bar(progress) as bar:
            summary = execute(work, what, folder is not None, resume=resume, overwrite=overwrite, progress=bar.show)
    except BaseException as error:
        if folder is not None:
            shutil.rmtree(folder, ignore_errors=True)
        elif isinstance(error, KeyboardInterrupt):
            raise KeyboardInterrupt(f"to continue {output}, pass resume=True") from None
        raise
    if summary["status"] in ("diverged", "failed"):
        warnings.warn(f"the run {summary['status']} after {summary['steps']} steps: {summary['reason']}", stacklevel=2)
    notes = [*summary["notes"], *_unused_workers(work, summary)]
    if folder is not None:
        flags = {"resume": resume, "overwrite": overwrite}
        notes += [f"{name} has no effect, since output is not given" for name, flag in flags.items() if flag]
        is_example = bool(file) and not os.path.exists(file)  # an example's output.path is for the command
        if summary["output_path"] and (not is_example or "output.path" in (set or {})):
            notes.append("output.path has no effect, since consim.run writes to output= or to a temporary file")
    for note in notes:
        warnings.warn(note, stacklevel=2)
    return Result(output, summary=summary, folder=folder, model=model)


def _unused_workers(work: Work, summary: Mapping[str, Any]) -> list[str]:
    """Returns notes on `threads`, `processes` and `device` if the run computes no gradients with PyTorch."""
    given = {"threads": work.threads, "processes": work.processes, "device": str(work.device) != "cpu"}
    if summary["timing_only"]:
        cause = "a timing-only run computes no gradients"
    elif summary["is_quadratic"]:
        cause = "quadratic objectives are computed by threads on the CPU"
        del given["threads"]
    else:
        return []
    return [f"{name} has no effect, since {cause}" for name, value in given.items() if value]


@dataclasses.dataclass(frozen=True)
class Work:
    """The arguments of `run` that say what to train and where. An executor may send them to another machine."""

    model: Any
    loss: Any
    train: Any
    test: Any
    rule: type[Rule] | Rule | None
    threads: int | None
    processes: int | None
    device: str
    version: str | None = None
    step: Any = None
    collate_fn: Any = None

    @property
    def workers(self) -> int:
        return self.processes or self.threads or _engine.usable_cores()


def execute(
    work: Work, what: Mapping[str, Any], is_temporary: bool = False, call: Any = _engine.run, **more: Any
) -> dict[str, Any]:
    """Calls a function of the engine with the keyword arguments in `what` and `more`, and returns its summary."""
    if work.model is None:
        task_of(work)
    arguments = {"keep_phases": [], "begin_from": [], "progress": None, **what, **more}
    with contextlib.ExitStack() as kept:
        tasks: list[Any] = []

        def prepare_pytorch() -> str:
            kept.enter_context(torch_state.state.kept())
            device = torch_state.device_named(str(work.device))
            if device != "cpu":
                torch_state.state.make_deterministic()
            return device

        def make_task(data: _engine.Data, model: Mapping[str, Any], **settings: Any) -> Any:
            from consim import built_in

            settings["device"] = prepare_pytorch()
            tasks.append(built_in.task(data, model, **settings, in_processes=_in_processes(work)))
            tasks[-1].threads = work.workers
            return tasks[-1]

        rule, device = instance_of(work.rule), str(work.device)
        if work.model is not None:
            prepare_pytorch()
            tasks.append(task_of(work))
            tasks[0].threads = work.workers
            kept.callback(tasks[0].close)
        task = tasks[0] if tasks else None
        if "marker" in arguments:  # a run of a sweep
            labels, notes = identity.of_planned(task, rule, what["scenario"], bool(arguments["marker"]))
        else:
            labels, notes = identity.of_run(identity.Identity(task, rule, work.version), arguments, is_temporary)
        instances = None
        if rule is not None:
            instances, arguments = rule_state.for_run(rule, arguments, is_trusted=work.version is not None)
        given: dict[str, Any] = {"task": task, "rule": instances, "make_task": make_task, "labels": lambda _: labels}
        given.update(threads=work.workers, counts_workers=bool(work.processes))
        engine = functools.partial(call, **given, device=device)
        if task is None:
            summary = engine(**arguments)
        else:
            from consim import restarts

            task.fingerprint = 0 if labels.model_identity else task.fingerprint
            summary = restarts.run(task, engine, arguments)
    notes = [*notes, *summary["notes"], *(note for task in tasks for note in task.findings.notes)]
    notes += instances.notes() if instances else []
    if work.threads and work.processes:
        notes.append("threads has no effect, since processes is given")
    return {**summary, "notes": list(dict.fromkeys(notes))}


def task_of(work: Work) -> Task | None:
    """Validates a custom model and its data, and wraps them for the engine. Returns None without a custom model."""
    if work.model is None:
        if any(one is not None for one in (work.loss, work.step, work.train, work.test, work.collate_fn)):
            raise _engine.InputError("model: missing; loss, step, train, test and collate_fn require a custom model")
        return None
    from consim import given_data, objectives, training  # imports PyTorch, which other runs don't need

    for name, value in {"model": work.model, "loss": work.loss, "step": work.step}.items():
        if isinstance(value, type):
            raise _engine.InputError(
                f"{name}: found the class {value.__name__}; expected an object: {value.__name__}(…)"
            )
    if work.loss is not None and work.step is not None:
        raise _engine.InputError("step: found loss too; expected only one of them, since a step computes its loss")
    has_step = work.step is not None
    function = work.step if has_step else work.loss
    for name, value in {"loss": function, "train": work.train, "test": work.test}.items():
        if value is None:
            raise _engine.InputError(f"{name}: missing; a model needs loss or step, train and test")
    if has_step:
        objectives.check_step(work.step, work.model)
    elif not callable(work.loss):
        raise _engine.InputError(f"loss: found {work.loss!r}; expected a function of (outputs, targets)")
    if getattr(work.loss, "reduction", "mean") != "mean":
        raise _engine.InputError(f'loss: found reduction = "{work.loss.reduction}"; expected the mean of the samples')
    if work.collate_fn is not None and not callable(work.collate_fn):
        raise _engine.InputError(f"collate_fn: found {work.collate_fn!r}; expected a function of a list of samples")
    given = {"train": work.train, "test": given_data.with_columns_of(work.train, work.test)}
    train, test = (given_data.samples_of(data, name, work.collate_fn, not has_step) for name, data in given.items())
    device = torch_state.device_named(str(work.device))
    task = training.Task(work.model, function, train, test, device, _in_processes(work))
    task.objective = objectives.StepObjective if has_step else objectives.Objective
    task.loader_batch_size = given_data.batch_size_of(work.train)
    if bool(train.collate) != bool(test.collate):
        one, other = ("train", "test") if train.collate else ("test", "train")
        task.findings.note(f"{other}: the collate_fn of {one} isn't applied to it; collate_fn= applies to both")
    return task


def _in_processes(work: Work) -> bool | None:
    """Returns whether workers must be processes, or None to use them only if threads would be serialized."""
    obstacle = torch_state.obstacle_to_processes(torch_state.device_named(str(work.device)))
    if work.processes and obstacle:
        raise _engine.InputError(f"processes: {obstacle}; use threads instead")
    if work.processes:
        return True
    return None if work.workers > 1 and not obstacle else False  # one worker never waits for the generators


def read(scenario: Scenario) -> tuple[Any, str]:
    """Returns a scenario's text (or its dict) and its file name."""
    if isinstance(scenario, Mapping):
        return with_graphs(scenario), ""
    return _engine.named_text(os.fspath(scenario))


def with_graphs(keys: Mapping[str, Any]) -> dict[str, Any]:
    """Replaces in-memory graphs and matrices among the values by topology keys."""
    return {key: _with_graph(key, value) for key, value in keys.items()}


def _with_graph(key: str, value: Any) -> Any:
    if key == "phase":
        return [with_graphs(phase) for phase in value]
    is_topology = key.split(".")[-1] == "topology" and not isinstance(value, str)
    return topologies.described(value) if is_topology else value


def instance_of(rule: type[Rule] | Rule | None) -> Rule | None:
    made = rule() if isinstance(rule, type) else rule
    if made is None or isinstance(made, Rule):
        return made
    raise _engine.InputError(f"rule: {type(made).__name__} isn't a subclass of consim.Rule")
