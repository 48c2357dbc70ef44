"""The two ways to compute the loss of a batch: `loss(model(inputs), targets)`, or `step(model, batch)`."""

from __future__ import annotations

import contextlib
import functools
import inspect
import math
import numbers
import types
from collections.abc import Iterator, Mapping
from typing import Any

from torch import Tensor, nn

from consim import _engine
from consim._data import collation
from consim._output import step_values
from consim._state import reach
from consim._state.frozen import size_of
from consim._state.replica import Replica
from consim._torch.nested import as_containers, tensors_in
from consim.context import keyword

_DENOMINATOR = (
    'step: its "denominator" is {}; expected the number by which it has divided the loss, such as the number of '
    "tokens, which is finite and at least 0"
)


class Objective:
    """Computes the loss of a pair (inputs, targets) with `loss=`."""

    argument = "loss"

    def __init__(self, replica: Replica) -> None:
        self._model, self._module = replica.model, reach.loss_module(replica.loss)
        self._function = replica.loss
        if replica.passes_context:
            self._function = functools.partial(replica.loss, context=replica.context)

    def pair(self, batch: Any) -> tuple[Any, Any]:
        """Returns the argument of `outputs`, and the targets."""
        inputs, targets = batch
        return inputs, targets

    def outputs(self, inputs: Any) -> Any:
        return self._model(inputs)

    def loss(self, outputs: Any, targets: Any) -> Any:
        return self._function(outputs, targets)

    def denominator(self, outputs: Any) -> float | None:
        """Returns the number of terms that the loss is a mean of, if the step has declared it."""
        return None

    def prediction(self, outputs: Any, targets: Any) -> tuple[Any, Any]:
        """Returns the arguments of a custom metric."""
        return outputs, targets

    @contextlib.contextmanager
    def evaluating(self) -> Iterator[None]:
        """Switches to evaluation mode. Only a temporary replica may be evaluated."""
        with contextlib.suppress(NotImplementedError):  # torch.export fixes the mode
            self._model.eval()
        yield

    def checked(self, loss: Any) -> Tensor:
        if isinstance(loss, Tensor) and loss.numel() == 1:
            return loss
        raise _engine.InputError(f"loss: it returned {_kind(loss)}; expected the batch's mean loss as a scalar tensor")


class StepObjective(Objective):
    """Computes the loss of any batch with `step=`. It acts like a model whose outputs include the loss.

    Any tensor of the batch may be a target. The criteria that the step calls show which ones are (criteria.py)."""

    argument = "step"

    def pair(self, batch: Any) -> tuple[Any, Any]:
        return batch, as_containers(batch)  # the step may pop its labels

    def outputs(self, inputs: Any) -> dict[str, Any]:
        found = self._function(self._model, inputs)
        loss = _part(found, "loss", found)
        if not isinstance(loss, Tensor) or loss.numel() != 1:
            subject = _kind(loss) if loss is found else f"a loss of {_kind(loss)}"
            raise _engine.InputError(
                f"step: it returned {subject}; expected the batch's mean loss as a scalar tensor, or a dict that "
                'has it under "loss"'
            )
        parts = {name: _part(found, name, None) for name in ("logits", "targets", "denominator")}
        given = parts["denominator"]
        if not (given is None or isinstance(given, numbers.Real) or (isinstance(given, Tensor) and given.numel() == 1)):
            parts["denominator"] = None  # an entry with another purpose, which gets the note of any other value
            step_values.log({"denominator": given})
        step_values.report_returned(found)
        return {"loss": loss.reshape(()), **parts}

    def denominator(self, outputs: Any) -> float | None:
        if (given := outputs["denominator"]) is None:
            return None
        value = float(given.detach() if isinstance(given, Tensor) else given)
        if not 0 <= value < math.inf and outputs["loss"].isfinite():  # otherwise the run has diverged
            raise _engine.InputError(_DENOMINATOR.format(value))
        return value if 0 <= value < math.inf else 1.0

    def loss(self, outputs: Any, targets: Any) -> Any:
        return outputs["loss"]

    def prediction(self, outputs: Any, targets: Any) -> tuple[Any, Any]:
        targets = collation.targets_of(targets) if outputs["targets"] is None else outputs["targets"]
        if outputs["logits"] is None or targets is None:
            raise _engine.InputError(
                'metrics: step must return a dict with "loss" and "logits", and with "targets" unless the batch is a '
                'pair or has a key such as "labels"'
            )
        return outputs["logits"], targets

    @contextlib.contextmanager
    def evaluating(self) -> Iterator[None]:
        if self._module is not None:
            self._module.eval()
        with super().evaluating():
            was_training = self._model.training
            yield
        if self._model.training and not was_training:
            raise _engine.InputError(
                "step: it calls model.train(), so evaluations would run in training mode; remove the call, or restore "
                "the mode that model.training had before"
            )


def check_step(step: Any, model: Any) -> None:
    """Raises InputError unless `step` can be called with a model and a batch."""
    expected = "expected a function of (model, batch)"
    if not callable(step):
        raise _engine.InputError(f"step: found {step!r}; {expected}")
    if isinstance(step, types.MethodType) and step.__self__ is model:
        example = f"lambda model, batch: model.{step.__name__}(batch)"
        raise _engine.InputError(f"step: found a method of the model; {expected}, such as {example}")
    try:
        signature = inspect.signature(step.forward if isinstance(step, nn.Module) else step)
    except (TypeError, ValueError):  # it is compiled
        return
    try:
        signature.bind(model, None, **keyword(step, 2))
    except TypeError:
        raise _engine.InputError(f"step: found a function of ({', '.join(signature.parameters)}); {expected}") from None


def output_bytes(outputs: Any) -> int:
    """Returns the size of the outputs, or of the logits that their loss has saved for the backward pass."""
    tensors = list(tensors_in(outputs))
    pending = [one.grad_fn for one in tensors if one.dim() == 0 and one.grad_fn is not None]
    seen: set[Any] = {None, *pending}
    saved = 0
    for node in pending:
        if type(node).__name__ == "LogSoftmaxBackward0":
            saved += size_of(node._saved_result)  # type: ignore[attr-defined]
        else:
            following = {one for one, _ in node.next_functions if one is not None} - seen
            seen |= following
            pending += following
    return max(saved, sum(map(size_of, tensors)))


def _part(value: Any, name: str, default: Any) -> Any:
    if isinstance(value, Mapping):
        return value.get(name, default)
    return default if isinstance(value, Tensor) else getattr(value, name, default)


def _kind(value: Any) -> str:
    if isinstance(value, Mapping):
        return f"a dict with the keys {', '.join(map(str, value))}"
    return f"a tensor of shape {list(value.shape)}" if isinstance(value, Tensor) else type(value).__name__
