"""Computes the caller's own metrics over all batches of a test set."""

from __future__ import annotations

import contextlib
import copy
import math
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import torch
from torch import Tensor

from consim import _engine
from consim._data import collation
from consim._output import metric_names
from consim._torch.nested import each, tensors_in


def checked(metrics: Any) -> dict[str, Any]:
    """Validates the argument `metrics`, and returns it as a dict."""
    if metrics is None:
        return {}
    if not hasattr(metrics, "items"):
        raise _engine.InputError(f'metrics: found {type(metrics).__name__}; expected a dict, such as {{"f1": f1}}')
    for name, metric in metrics.items():
        metric_names.check(name)
        if isinstance(metric, type) or not (accumulates(metric) or callable(metric)):
            raise _engine.InputError(
                f"metrics: {name} is {metric!r}; expected a function of (outputs, targets), or an object with reset, "
                "update and compute"
            )
    return dict(metrics.items())


class Meter:
    """One worker's metrics. Objects are updated with each batch, and functions get all batches at once."""

    def __init__(self, metrics: Mapping[str, Any], note: Callable[[str], None]) -> None:
        self._note = note
        self._metrics = {name: _on_cpu(one) if accumulates(one) else one for name, one in metrics.items()}
        self._objects = {name: one for name, one in self._metrics.items() if accumulates(one)}
        self._batches: list[tuple[Any, Any]] = []
        self._failed: set[str] = set()
        self._has_diverged = False

    def reset(self) -> None:
        self._batches, self._failed, self._has_diverged = [], set(), False
        for metric in self._objects.values():
            metric.reset()

    @torch.no_grad()
    def update(self, outputs: Any, targets: Any) -> None:
        floats = (one for one in tensors_in(outputs) if one.layout == torch.strided and one.is_floating_point())
        self._has_diverged |= not all((one < math.inf).all() for one in floats)  # −∞ may be a masked logit
        for name, metric in self._objects.items():
            with self._tolerating_divergence(name):
                metric.update(*each((outputs, targets), _own_copy))
        if len(self._objects) < len(self._metrics):
            self._batches.append(each((outputs, targets), _own_copy))

    @torch.no_grad()
    def compute(self) -> list[float]:
        """Returns each metric's value over the batches since `reset`."""
        try:
            whole = collation.joined(self._batches) if self._batches else ()
        except ValueError as error:
            raise _engine.InputError(
                f"metrics: a function gets the whole test set, but its batches can't be concatenated ({error}); "
                "expected an object with reset, update and compute, as in torchmetrics"
            ) from None
        self._batches.clear()
        values = {}
        for name, metric in self._metrics.items():
            if name not in self._failed:
                with self._tolerating_divergence(name):
                    values[name] = metric.compute() if name in self._objects else metric(*each(whole, Tensor.clone))
        return [_number(name, values.get(name, math.nan)) for name in self._metrics]

    @contextlib.contextmanager
    def _tolerating_divergence(self, name: str) -> Iterator[None]:
        """Turns an error into NaN if the model has diverged, since many metrics reject such outputs."""
        try:
            yield
        except Exception as error:
            if not self._has_diverged:
                raise
            self._failed.add(name)
            cause = f"{type(error).__name__}: {error}".splitlines()[0]
            self._note(f"metrics: {name} is NaN where the outputs aren't finite, since it raised {cause}")


def accumulates(metric: Any) -> bool:
    return all(callable(getattr(metric, name, None)) for name in ("reset", "update", "compute"))


def _on_cpu(metric: Any) -> Any:
    own = copy.deepcopy(metric)
    return own.to("cpu") if isinstance(own, torch.nn.Module) else own


def _own_copy(tensor: Tensor) -> Tensor:
    """NumPy, on which many metrics rely, has no bfloat16."""
    is_half = tensor.dtype in (torch.float16, torch.bfloat16)
    return tensor.detach().to("cpu", torch.float32 if is_half else tensor.dtype, copy=True)


def _number(name: str, value: Any) -> float:
    try:
        return float(value.item() if hasattr(value, "item") else value)
    except (TypeError, ValueError, RuntimeError):
        found = f"shape {list(value.shape)}" if hasattr(value, "shape") else type(value).__name__
        raise _engine.InputError(f"metrics: {name} returned {found}; expected one number") from None
