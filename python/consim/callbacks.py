"""Callbacks observe a run as it proceeds, and can stop it."""

from __future__ import annotations

import contextlib
import copy
import math
import pathlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Optional, Union

from consim import _engine
from consim._output import metric_names
from consim._torch import signals
from consim.context import keyword

Row = Mapping[str, float]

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

    def on_evaluation(self, row: Row) -> bool | None:
        """Runs for each evaluation, including that of the initial model.

        Add a parameter `model` to get a copy of the averaged model, in evaluation mode. It is valid during the call;
        to keep it, save or deep-copy its `state_dict()`.

        Args:
            row: The evaluation's row, with the custom metrics.

        Returns:
            True to stop the run. For the initial model, that takes effect at the next evaluation.
        """
        return None

    def on_end(self, status: str) -> None:
        """Runs when a run that has started ends, for any reason.

        Args:
            status: "complete", "diverged", "failed" or "interrupted".
        """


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
            mode = "min" if metric.endswith(("loss", "perplexity")) else None
            mode = "max" if "accuracy" in metric or "bleu" in metric else mode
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
            advice = (
                'set run.evaluate_local_models = "always"'
                if self.metric.startswith("local_")
                else "choose another metric"
            )
            raise _engine.InputError(f"EarlyStopping: {self.metric} is NaN in all evaluations; {advice}")
        return self._waited >= self.patience


Given = Union[Callback, Callable[[Row], Optional[bool]]]


class _Function(Callback):
    def __init__(self, function: Callable[[Row], bool | None]) -> None:
        self.on_evaluation = function  # type: ignore[assignment, method-assign]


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


class Dispatcher:
    """Calls the callbacks of one run: python/engine/watcher.h. The row methods return the reason to stop, or "".

    Leaving its `with` block reports `status` to the callbacks."""

    def __init__(
        self, given: Sequence[Given], path: str, alone: Callable[[int, bool], contextlib.AbstractContextManager[Any]]
    ) -> None:
        """`alone` keeps a callback's random numbers apart from those of training, and may yield the model."""
        self._path, self._alone = pathlib.Path(path), alone
        self._names = [getattr(one, "__name__", type(one).__name__) for one in given]
        # Concurrent runs of a sweep may get the same object.
        own = [copy.copy(one) if type(one) is EarlyStopping else one for one in given]
        self._callbacks = [one if isinstance(one, Callback) else _Function(one) for one in own]
        self.wants_steps = any(type(one).on_step is not Callback.on_step for one in self._callbacks)
        self._options = [keyword(one.on_evaluation, 1, "model") for one in self._callbacks]
        self.wants_model = any(self._options)
        self.status, self._has_started, self._reason = "failed", False, ""
        self.stop_step = math.inf  # the step in which a callback has asked to stop

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: Any, *error: object) -> None:
        is_interrupted = kind is KeyboardInterrupt or (kind is not None and _engine.signal_is_pending())
        self._end("interrupted" if is_interrupted else self.status)

    def on_start(self, evaluations: list[Row]) -> None:
        self._has_started, self._reason = True, ""
        with self._alone(0, False):
            for callback in self._callbacks:
                callback.on_start(self._path, [dict(row) for row in evaluations])
        signals.wrap_handlers()

    def on_step(self, row: Row) -> str:
        return self._pass_on("on_step", row)

    def on_evaluation(self, row: Row) -> str:
        return self._pass_on("on_evaluation", row)

    def _end(self, status: str) -> None:
        for callback in self._callbacks if self._has_started else ():
            callback.on_end(status)

    def _pass_on(self, hook: str, row: Row) -> str:
        with_model = self.wants_model and hook == "on_evaluation"
        with self._alone(int(row["step"]), with_model) as model:
            if with_model and model is None:
                raise _engine.InputError(
                    "callbacks: a callback takes the argument model, but the run evaluates no PyTorch model; remove "
                    "that argument"
                )
            for name, callback, options in zip(self._names, self._callbacks, self._options):
                answer = getattr(callback, hook)(dict(row), **dict.fromkeys(options if with_model else (), model))
                is_flag = isinstance(answer, bool) or str(getattr(answer, "dtype", "")).endswith("bool")
                if is_flag and answer and not self._reason:
                    self._reason, self.stop_step = f"{STOPPED_BY} {name}", row["step"]
        return self._reason
