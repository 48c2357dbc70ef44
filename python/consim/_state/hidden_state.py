"""Classifies a step's changes to the model as state that a node must keep, or as scratch values that can be reset.

A number or a tensor that keeps its shape is simply kept. For everything else, such as an attribute that starts as None
or a cache that grows, steps are replayed with and without resetting it in between. If the second step comes out the
same, it is scratch. If not, it is kept where a row can hold it, and otherwise the model is rejected."""

from __future__ import annotations

import collections
import numbers
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, NamedTuple

import numpy
from torch import Tensor, nn

from consim import _engine
from consim._state.node_state import Form
from consim._state.replica import Discovery, Replica, Rows
from consim._state.snapshot import Change, is_dense

Step = Callable[[], float]  # runs a seeded forward and backward pass, and returns the loss

# A cache that is rebuilt at another length may round differently, by a few float32 roundings of 6e-8 each.
_ROUNDING = 1e-5


class _Value(NamedTuple):
    """A changed slot, as a replay left it."""

    form: Form | None
    content: Any
    module: str
    is_registered: bool
    is_saved: bool  # the state dict has it
    keeps_form: bool


class _Replay(NamedTuple):
    results: list[numpy.ndarray]  # the last step's loss and gradient, the node state and the parameters
    values: dict[str, _Value]


def examine(replica: Replica, rows: Rows, step: Step, other: Step) -> None:
    """Adds what `step` changes to the scratch of the replica's findings. `other` is a step on another batch.

    Raises:
        Discovery: If nodes have to keep more state.
        InputError: If later steps depend on something that a node can't keep.
    """
    findings = replica.findings
    once = _replay(replica, rows, [step]).values
    once = {name: value for name, value in once.items() if name not in findings.unchecked}
    reshaped = {value.module for value in once.values() if not value.keeps_form}
    optional = {name for name, value in once.items() if not value.is_registered and findings.is_layout_stored}
    plain = {name for name, value in once.items() if value.keeps_form} - optional
    # A number beside a reshaped tensor may be part of that cache, such as its length.
    _keep(replica, once, {name for name in plain if once[name].is_registered or once[name].module not in reshaped})
    if not once:
        return
    twice = _replay(replica, rows, [step, step]).values
    accumulating = {name for name in once if name not in twice or not _is_same(once[name].content, twice[name].content)}
    _keep(replica, once, accumulating & plain)
    pairs = [_with_and_without(replica, rows, steps, once) for steps in ([step, other], [other, step])]
    replays = [one.values for pair in pairs for one in pair if one is not None]
    stable = {name for name, value in once.items() if value.form and all(_has_form(v, name, value) for v in replays)}
    if not all(reset is not None and _are_close(kept.results, reset.results) for kept, reset in pairs):
        growing = {once[name].module for name in (once.keys() - stable) | plain}  # caches, and their lengths
        _keep(replica, once, {name for name in stable if once[name].module not in growing} - findings.kept.keys())
        _keep(replica, once, stable)
        raise _rejection(sorted(once))
    remembering = {name for kept, reset in pairs if reset for name in once if not _agree(kept, reset, name)} - optional
    caches = {once[name].module for name in once.keys() - stable}
    _keep(replica, once, {name for name in remembering & stable if once[name].module not in caches})
    _keep(replica, once, {name for name in stable if once[name].is_saved} - findings.kept.keys())
    forms = {name: once[name].form for name in stable - optional - findings.kept.keys()}
    _keep(replica, once, _read_before_written(replica, rows, [step, other], forms, pairs[0][0]))
    findings.scratch.update(once)
    findings.unchecked.update(optional & {name for name, value in once.items() if value.keeps_form})
    for name in sorted(accumulating - stable):
        findings.note(
            f"model: {name} accumulates values from step to step, but nodes can't keep it, so it is reset after every "
            "step; if training depends on it, use a buffer of a fixed size"
        )


def _keep(replica: Replica, values: dict[str, _Value], names: Collection[str]) -> None:
    if not names:
        return
    if changing := [name for name in names if name in replica.findings.reformed]:
        raise _rejection(sorted(changing))
    raise Discovery({name: values[name].form for name in sorted(names)})


def _rejection(names: Sequence[str]) -> Exception:
    listed = ", ".join(names[:5]) + (", …" if len(names) > 5 else "")
    return _engine.InputError(
        f"model: a step depends on what earlier steps left in {listed}, but a node can only keep numbers and tensors "
        "of a fixed shape; store it with register_buffer, in its final shape"
    )


def _read_before_written(
    replica: Replica, rows: Rows, steps: list[Step], forms: Mapping[str, Form | None], expected: _Replay
) -> set[str]:
    """Finds state that two batches happen not to reveal, such as a running maximum, by planting extreme values.

    Scratch overwrites them, and a cache keeps them. Anything else depends on its own history."""
    planted = {name: form for name, form in forms.items() if form and all("float" in one.kind for one in form.leaves)}

    def replay(number: float) -> tuple[_Replay, dict[str, Any]]:
        contents = {}

        def plant(change: Change) -> None:
            if form := planted.get(change.name):
                items = [one.decode(numpy.full(one.size, number, numpy.float32), replica.device) for one in form.leaves]
                change.slot.set(form.joined(items))
                contents[change.name] = _copy_of(change.value)

        return _replay(replica, rows, steps, plant), contents

    while planted:
        try:
            replays = [replay(number) for number in (1e4, -1e4)]
        except Exception:  # a cache whose values are checked or used as indices
            return set()
        caches = {
            name
            for name in planted
            if all(name in one.values and _is_same(one.values[name].content, own.get(name)) for one, own in replays)
        }
        if not caches:  # they would disturb what is computed from them
            return {name for name in planted if not all(_agree(expected, one, name) for one, _ in replays)}
        planted = {name: form for name, form in planted.items() if name not in caches}
    return set()


def _with_and_without(
    replica: Replica, rows: Rows, steps: list[Step], names: Collection[str]
) -> tuple[_Replay, _Replay | None]:
    kept = _replay(replica, rows, steps)
    try:
        return kept, _replay(replica, rows, steps, lambda change: change.undo() if change.name in names else None)
    except Exception:  # the second step needs what was reset
        return kept, None


def _replay(
    replica: Replica, rows: Rows, steps: list[Step], between: Callable[[Change], None] | None = None
) -> _Replay:
    """Runs steps at the same parameters, and calls `between` with each change that a row doesn't keep."""
    gradient = numpy.empty(len(rows.parameters), numpy.float32)
    with replica.loaded(rows):
        for step in steps:
            replica.clear_gradients()
            if between is not None:
                for change in replica.unkept(replica.snapshot.changes(thorough=True)):
                    between(change)
            loss = step()
        replica.take_gradient(gradient)
        changes = replica.snapshot.changes(thorough=True)
        values = {change.name: _value_of(change, replica.inside.modules) for change in replica.unkept(changes)}
        results = [numpy.array([loss]), gradient, replica.state.current(changes), _copy_of(replica.row)]
        replica.snapshot.restore(changes)
    return _Replay(results, values)


def _value_of(change: Change, modules: Mapping[str, nn.Module]) -> _Value:
    value, container = change.value, change.slot.container
    is_whole = value is container.holder  # a list that grows in place
    form = None if is_whole else Form.of(value)
    initial = change.saved.content if change.saved and change.initial is change.saved.tensor else change.initial
    if change.saved and initial is None:
        initial = change.saved.data
    is_result = any(getattr(item, "grad_fn", None) is not None for item in form.items(value)) if form else False
    both_numbers = isinstance(value, numbers.Real) and isinstance(initial, numbers.Real)
    if both_numbers and form and not form.fits(initial):
        form = Form.of(initial)  # the wider type
    keeps_form = form is not None and not is_result and form.fits(initial)
    is_saved = container.is_registry and isinstance(initial, Tensor)
    is_saved = is_saved and change.slot.key not in modules[container.module]._non_persistent_buffers_set
    return _Value(form, _copy_of(value), container.module, container.is_registry, is_saved, keeps_form)


def _has_form(values: dict[str, _Value], name: str, value: _Value) -> bool:
    return name not in values or values[name].form == value.form


def _agree(kept: _Replay, reset: _Replay, name: str) -> bool:
    one, other = kept.values.get(name), reset.values.get(name)
    return one is other or (one is not None and other is not None and _is_same(one.content, other.content))


def _copy_of(value: Any) -> Any:
    """Nested lists of arrays, numbers and strings. Other objects count by their type."""
    if isinstance(value, Tensor):
        return value.detach().to("cpu", copy=True).float().numpy() if is_dense(value) else tuple(value.shape)
    if isinstance(value, numpy.ndarray):
        return value.copy()
    if isinstance(value, dict):
        return [_copy_of(item) for item in value.values()]
    if isinstance(value, (list, tuple, set, collections.deque)):
        return [_copy_of(item) for item in value]
    return repr(value) if isinstance(value, (numbers.Number, str)) else type(value)


def _is_same(one: Any, other: Any) -> bool:
    if isinstance(one, list) and isinstance(other, list):
        return len(one) == len(other) and all(map(_is_same, one, other))
    if isinstance(one, numpy.ndarray) and isinstance(other, numpy.ndarray):
        return one.shape == other.shape and one.tobytes() == other.tobytes()
    return type(one) is type(other) and bool(one == other)


def _are_close(ones: list[numpy.ndarray], others: list[numpy.ndarray]) -> bool:
    for one, other in zip(ones, others):
        one, other = (numpy.nan_to_num(array, posinf=0, neginf=0) for array in (one, other))
        if one.size > 0 and numpy.abs(one - other).max() > _ROUNDING * numpy.abs(one).max():
            return False
    return True
