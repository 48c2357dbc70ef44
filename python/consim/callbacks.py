"""Callbacks observe a run as it proceeds, and can add columns to its evaluations or stop it."""

from __future__ import annotations

import contextlib
import copy
import functools
import math
import operator
import pathlib
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from consim import _engine
from consim._output import _notes, metric_names, step_values
from consim._output.status import Status
from consim._torch import loading, signals
from consim.context import keyword

if TYPE_CHECKING:
    from torch import Tensor, nn

Row = Mapping[str, float]
Answer = bool | Mapping[str, Any] | None
# Yields a copy of the model, given its parameters, its buffers and the fields of a replica.Choice.
ModelOf = Callable[[Any, Any, tuple[Any, ...]], contextlib.AbstractContextManager[Any]]

STOPPED_BY = "stopped by the callback"  # the start of the reason that a result stores


class Callback:
    """Base class of callbacks that need more than evaluations. Override any of the methods.

    A row maps the columns of `Result.steps` or `Result.evaluations` to their values. To stop the run, return True: it
    then ends as complete at that evaluation, or at the next one. An exception ends it at once, as failed. After a
    crash, the rows since the last checkpoint arrive again.

    Example:
        >>> class Losses(consim.Callback):
        ...     def on_start(self, path, evaluations):
        ...         self.values = []
        ...
        ...     def on_step(self, row):
        ...         self.values.append(row["train_loss"])
        >>> losses = Losses()
        >>> _ = consim.run("quadratic-ring", callbacks=[losses], set={"run.steps": 10, "run.record_every_steps": 5})
        >>> len(losses.values)
        2
    """

    def on_start(self, path: pathlib.Path, evaluations: Sequence[Row]) -> None:
        """Runs when a run starts or resumes. Set up or restore the callback's state here.

        Args:
            path: The result file.
            evaluations: The evaluations that a resumed run already has.
        """

    def on_step(self, row: Row) -> bool | None:
        """Runs for each recorded step.

        Args:
            row: The step's row.

        Returns:
            True to stop the run at its next evaluation.
        """
        return None

    def on_evaluation(self, row: Row) -> Answer:
        """Runs for each evaluation, including that of the initial model.

        Add a parameter `model` to get a copy of the averaged model, in evaluation mode. It is valid during the call;
        to keep it, save or deep-copy its `state_dict()`. Add a parameter `nodes` to get the nodes' own models, as
        `consim.Nodes`.

        Args:
            row: The evaluation's row, with the custom metrics and the columns that earlier callbacks have added.

        Returns:
            A dict of numbers, which become columns of `Result.evaluations`, or True to stop the run. For the initial
            model, a stop takes effect at the next evaluation.
        """
        return None

    def on_end(self, status: str) -> None:
        """Runs when a run that has started ends, for any reason.

        Args:
            status: "complete", "diverged", "failed" or "interrupted".
        """


class _Snapshots(NamedTuple):
    """The nodes' models at an evaluation: python/engine/watcher.cpp. The first five have an entry for each node."""

    nodes: list[int]
    clients: list[int]
    parameters: list[Any]
    buffers: list[Any]
    attributes: list[bytes]
    steps: int
    shapes: list[tuple[str, list[int]]]
    device: str


class Nodes(Sequence["nn.Module"]):
    """The nodes' models at an evaluation, which a callback gets if it has a parameter `nodes`.

    It has the nodes whose mean is the averaged model, so it leaves out absent and Byzantine nodes, and servers.
    `nodes[k]` is a copy of the model of the k-th one, with its buffers and in evaluation mode. Like the averaged model,
    it is valid during the call. Changes to it or to `x` don't affect the run.

    Attributes:
        indices: The index of each node in the topology.
        clients: The client that each node runs. Without client sampling, it equals `indices`.

    Example:
        >>> def diameter(row, nodes):
        ...     return {"diameter": (nodes.x[:, None] - nodes.x).norm(dim=2).max()}
        >>> "diameter" in consim.run("quadratic-ring", callbacks=[diameter], set={"run.steps": 10}).evaluations
        True
    """

    def __init__(self, snapshots: _Snapshots, model_of: Callable[..., nn.Module]) -> None:
        self._snapshots, self._model_of = snapshots, model_of
        self._models: dict[int, nn.Module] = {}
        self.indices, self.clients = list(snapshots.nodes), list(snapshots.clients)

    @functools.cached_property
    def x(self) -> Tensor:
        """The trainable parameters on the run's device, with one flat row for each node."""
        loading.require_torch()
        import torch

        return torch.stack(list(map(torch.from_numpy, self._snapshots.parameters))).to(self._snapshots.device)

    def by_name(self, row: Tensor) -> dict[str, Tensor]:
        """Splits a flat tensor, such as a row of `x`, into the shapes of the parameters.

        Args:
            row: A tensor with one value for each parameter.

        Returns:
            Views of it, like `named_parameters()`, as `torch.func.functional_call` takes them.
        """
        from consim._torch.nested import by_name

        return by_name(row, self._snapshots.shapes)

    def __len__(self) -> int:
        return len(self._snapshots.nodes)

    def __getitem__(self, index: Any) -> Any:
        if isinstance(index, slice):
            return [self[k] for k in range(len(self))[index]]
        k, all_ = range(len(self))[operator.index(index)], self._snapshots
        if k not in self._models:
            choice = all_.nodes[k], all_.clients[k], all_.steps, False, all_.attributes[k]
            self._models[k] = self._model_of(all_.parameters[k], all_.buffers[k], choice)
        return self._models[k]


class EarlyStopping(Callback):
    """Stops a run when a metric hasn't improved for a number of evaluations.

    The result holds the last model, not the best one. The evaluation of the initial model doesn't count.

    Args:
        metric: A column of `Result.evaluations`, such as "test_loss", or the name of a custom metric.
        patience: The number of consecutive evaluations without an improvement at which the run stops.
        mode: "min" or "max". It can be omitted for the built-in losses, perplexity, accuracies and BLEU.
        min_delta: The smallest change that counts as an improvement.

    Raises:
        InputError: An argument is invalid, or the run doesn't measure the metric.

    Example:
        >>> stopping = consim.EarlyStopping("train_loss", patience=2, min_delta=1e-3)
        >>> keys = {"run.steps": 2000, "run.evaluate_every_steps": 20}
        >>> len(consim.run("quadratic-ring", callbacks=[stopping], set=keys).evaluations) < 100
        True
    """

    def __init__(self, metric: str, patience: int = 3, mode: str | None = None, min_delta: float = 0.0) -> None:
        if mode is None and metric in _engine.columns["evaluations"]:
            mode = _engine.mode_of(metric) or None
        if mode not in ("min", "max"):
            raise _engine.InputError(f'EarlyStopping: mode is {mode!r}; expected "min" or "max" for {metric!r}')
        if not (patience >= 1 and min_delta >= 0):
            raise _engine.InputError(
                f"EarlyStopping: found patience={patience} and min_delta={min_delta}; expected patience >= 1 and "
                "min_delta >= 0"
            )
        self.metric, self.patience, self.mode, self.min_delta = metric, patience, mode, min_delta
        self._best, self._waited = math.inf, 0

    def on_start(self, path: pathlib.Path, evaluations: Sequence[Row]) -> None:
        """Restores the best value so far from the stored evaluations."""
        self._best, self._waited = math.inf, 0
        for row in evaluations:
            self.on_evaluation(row)

    def on_evaluation(self, row: Row) -> bool:
        """Returns whether the patience has run out."""
        column = metric_names.column_of(self.metric, row)
        if column not in row:
            raise _engine.InputError(f"EarlyStopping: found {self.metric!r}; expected one of {', '.join(row)}")
        if row["step"] == 0:
            return False
        value = row[column] if self.mode == "min" else -row[column]
        improves = value < self._best - self.min_delta
        self._best, self._waited = (value, 0) if improves else (self._best, self._waited + 1)
        if self._waited >= self.patience and self._best == math.inf:
            advice = 'choose another metric; those of the local models need run.evaluate_local_models = "always"'
            raise _engine.InputError(f"EarlyStopping: {self.metric} is NaN in all evaluations; {advice}")
        return self._waited >= self.patience


Given = Callback | Callable[..., Answer]


class _Function(Callback):
    def __init__(self, function: Callable[..., Answer]) -> None:
        self.on_evaluation = function  # type: ignore[method-assign]


def check_callbacks(callbacks: Any) -> None:
    """Raises InputError unless the argument `callbacks` is valid."""
    if callbacks is None:
        return
    if not isinstance(callbacks, (list, tuple)):
        raise _engine.InputError(f"callbacks: found {type(callbacks).__name__}; expected a list")
    for one in callbacks:
        if isinstance(one, type) or not (isinstance(one, Callback) or callable(one)):
            raise _engine.InputError(f"callbacks: found {one!r}; expected a consim.Callback, or a function of a row")
        own = dir(one) if isinstance(one, Callback) else []
        if unknown := [name for name in own if name.startswith("on_") and name not in vars(Callback)]:
            hooks = ", ".join(name for name in vars(Callback) if name.startswith("on_"))
            raise _engine.InputError(
                f"callbacks: {type(one).__name__}.{unknown[0]} is not a hook; expected one of {hooks}"
            )


class Dispatcher(contextlib.AbstractContextManager["Dispatcher"]):
    """Calls the callbacks of one run: python/engine/watcher.h. The row methods return the reason to stop, or "".

    Leaving its `with` block reports `status` to the callbacks."""

    def __init__(
        self,
        given: Sequence[Given],
        path: str,
        alone: Callable[[int, bool], contextlib.AbstractContextManager[Any]],
        model_of: ModelOf,
    ) -> None:
        """`alone` keeps a callback's random numbers apart from those of training, and may yield the model."""
        self._path, self._alone, self._model_of = pathlib.Path(path), alone, model_of
        self._names = [getattr(one, "__name__", type(one).__name__) for one in given]
        # Concurrent runs of a sweep may get the same object.
        own = [copy.copy(one) if type(one) is EarlyStopping else one for one in given]
        self._callbacks = [one if isinstance(one, Callback) else _Function(one) for one in own]
        self.wants_steps = any(type(one).on_step is not Callback.on_step for one in self._callbacks)
        self._options = [
            [name for name in ("model", "nodes") if keyword(one.on_evaluation, 1, name)] for one in self._callbacks
        ]
        self.wants_model = any("model" in names for names in self._options)
        self.wants_nodes = any("nodes" in names for names in self._options)
        self.status, self._has_started, self._reason = Status.FAILED.value, False, ""
        self.stop_step = math.inf  # the step in which a callback has asked to stop

    def __exit__(self, kind: Any, *error: object) -> None:
        is_interrupted = kind is KeyboardInterrupt or (kind is not None and _engine.signal_is_pending())
        for callback in self._callbacks if self._has_started else ():
            callback.on_end(Status.INTERRUPTED.value if is_interrupted else self.status)

    def on_start(self, evaluations: list[Row]) -> None:
        self._has_started, self._reason = True, ""
        with self._alone(0, False):
            for callback in self._callbacks:
                callback.on_start(self._path, [dict(row) for row in evaluations])
        signals.wrap_handlers()

    def on_step(self, row: Row) -> str:
        with self._alone(int(row["step"]), False):
            for name, callback in zip(self._names, self._callbacks):
                answer = callback.on_step(dict(row))
                self._check_stop(name, answer, row)
                if isinstance(answer, Mapping) and answer.keys() - row.keys():
                    _notes.warn(f"callbacks: the dict of {name}.on_step isn't recorded; return it from on_evaluation")
        return self._reason

    def on_evaluation(self, row: Row, nodes: tuple[Any, ...] | None) -> tuple[str, dict[str, float]]:
        """Also returns the columns to add. `nodes` has the fields of _Snapshots, if the engine has kept them."""
        whole = dict(row)
        with self._alone(int(row["step"]), self.wants_model) as model:
            if self.wants_model and model is None:
                raise _engine.InputError(
                    "callbacks: a callback takes the argument model, but the run evaluates no PyTorch model; remove "
                    "that argument"
                )
            for name, callback, options in zip(self._names, self._callbacks, self._options):
                if "nodes" in options and nodes is None:
                    _notes.warn(
                        f"callbacks: {name} misses the evaluation of step {row['step']}, since the run had begun that "
                        "step without a callback that takes nodes"
                    )
                    continue
                with contextlib.ExitStack() as copies:
                    given = {"model": model, "nodes": nodes and self._nodes(nodes, copies)}
                    answer = callback.on_evaluation(dict(whole), **{one: given[one] for one in options})
                    self._check_stop(name, answer, row)
                    _add_columns(whole, answer if isinstance(answer, Mapping) else {})
        return self._reason, {name: value for name, value in whole.items() if name not in row}

    def _nodes(self, fields: tuple[Any, ...], copies: contextlib.ExitStack) -> Nodes:
        is_valid = [True]
        copies.callback(is_valid.clear)

        def model_of(*rows: Any) -> nn.Module:
            if not is_valid:
                raise _engine.InputError("callbacks: nodes[k] is valid only during the callback; keep its state_dict()")
            return copies.enter_context(self._model_of(*rows))

        return Nodes(_Snapshots(*fields), model_of)

    def _check_stop(self, name: str, answer: Any, row: Row) -> None:
        is_flag = isinstance(answer, bool) or str(getattr(answer, "dtype", "")).endswith("bool")
        if is_flag and answer and not self._reason:
            self._reason, self.stop_step = f"{STOPPED_BY} {name}", row["step"]


def _add_columns(row: dict[str, float], answer: Mapping[Any, Any]) -> None:
    """A callback may return its row, with or without further entries. Any other name must be new."""
    for name, value in answer.items():
        if name in row and value is row[name]:
            continue
        if name in row or metric_names.is_built_in(name):
            _notes.warn(f"the value {name} isn't recorded, since the result has a column of that name; choose another")
        else:
            step_values.note_or_pass(row.__setitem__, name, value)
