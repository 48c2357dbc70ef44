"""A model that computes for many nodes in turn, without one node's step leaking into another's.

Before a step, the replica loads the node's parameters and state. Afterwards it checks what the step has changed, hands
back what belongs to the node, and undoes the rest. So it behaves as if each node had its own copy of the model."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import numpy
import torch
from torch import Tensor, nn

from consim import _engine
from consim._output.state_dicts import LOSS
from consim._state import reach
from consim._state.frozen import constant_buffers
from consim._state.node_state import Form, NodeState
from consim._state.snapshot import Change, Contents, Snapshot, position, same_bits
from consim._torch.nested import tensor_of

_LARGE_ROW, _LARGE_PARAMETER = 1 << 21, 1 << 16  # elements; below these, a hook costs more than it saves


class Rows(NamedTuple):
    """Views of a node's rows in the engine's memory, valid during one call.

    For a training step, `parameters` and `out` may instead be tensors on a device other than the CPU."""

    parameters: numpy.ndarray
    state: numpy.ndarray
    out: numpy.ndarray  # a gradient, or the vector of a Hessian product


@dataclasses.dataclass
class Findings:
    """The facts that steps have revealed about a model. All replicas of a run share them."""

    kept: dict[str, Form | None] = dataclasses.field(default_factory=dict)  # node state, and a loss's parameters
    scratch: set[str] = dataclasses.field(default_factory=set)  # changes that no later step depends on
    is_layout_stored: bool = False  # in the trial steps of a resumed run, whose file may lack harmless attributes
    unchecked: set[str] = dataclasses.field(default_factory=set)  # scratch that isn't examined again
    reformed: set[str] = dataclasses.field(default_factory=set)  # state whose form was replaced once
    needs_original: bool = False  # a deep copy wouldn't behave like the caller's model
    draws: bool = False  # steps draw random numbers
    computes_loss: bool = False  # the model's outputs include its loss, as those of Hugging Face models do
    output_bytes: int = 0  # size of the model's outputs for one sample
    notes: list[str] = dataclasses.field(default_factory=list)
    on_note: Callable[[str], None] | None = None  # called once for each new note

    def note(self, text: str) -> None:
        if text not in self.notes:
            self.notes.append(text)
            if self.on_note:
                self.on_note(text)


class Discovery(Exception):
    """A step has revealed something that replicas must be built for. Training starts again with that knowledge."""

    def __init__(self, kept: dict[str, Form | None], needs_original: bool = False) -> None:
        super().__init__(kept, needs_original)
        self.kept, self.needs_original = kept, needs_original

    def __str__(self) -> str:
        names = ", ".join(list(self.kept)[:3]) + (", …" if len(self.kept) > 3 else "")
        return f"the model changed {names}" if self.kept else "the model's code referred to the original model"


class Outcome(NamedTuple):
    """The effects of a training step besides the gradient."""

    state: numpy.ndarray
    idle: list[int]  # the parameters without a gradient
    change: numpy.ndarray | None  # what the forward pass added to the parameters
    unexplained: bool  # it changed something that is neither node state nor known to be scratch


class Replica:
    """Binds a model and a loss to rows. It takes over their tensors, and requires them to be on `device`."""

    def __init__(
        self,
        parts: tuple[nn.Module, Any],
        device: torch.device,
        findings: Findings,
        contents: Contents,
        row: Tensor | None,
    ) -> None:
        """`parts` are the model and the loss. `row` is used if it holds exactly their trained parameters."""
        model, loss = parts
        self.model, self.loss, self.device, self.findings = model, loss, device, findings
        self.inside = reach.inside(model, loss)
        self.trained = self._trained_parameters()
        self._parameters = list(self.trained.values())
        self._trained_ids = set(map(id, self._parameters))
        if row is None or not _holds(row, self._parameters):
            row = torch.cat([one.detach().reshape(-1) for one in self._parameters])
        self.row, self.is_large = row, len(row) >= _LARGE_ROW
        self._views = dict(zip(self.trained, self.split(self.row)))
        for name, parameter in self.trained.items():
            parameter.data, parameter.grad = self._views[name], None
        self.state = NodeState(self._kept_slots(), device)
        tracked = self._trained_ids | set(map(id, self.state.tensors))
        self.snapshot = Snapshot(self.inside.containers, self.inside.tensors, tracked, contents)
        self._iterators = [(slot, one, position(one)) for slot, one in self.inside.iterators]
        self._loaded = self.row
        self._changes: list[Change] | None = None

    def _trained_parameters(self) -> dict[str, Tensor]:
        named = self.model.named_parameters()
        trained: dict[str, Tensor] = {name: one for name, one in named if one.requires_grad and one.numel() > 0}
        for slot, tensor in self.inside.tensors:
            if slot.name.startswith(LOSS) and slot.name in self.findings.kept and _is_parameter(tensor):
                trained[slot.name] = tensor
        return trained

    def _kept_slots(self) -> Iterator[tuple[reach.Slot, Form]]:
        kept = self.findings.kept
        constants = dict(constant_buffers(self.model, kept))
        buffers = [name for name, one in self.model.named_buffers() if name in kept or one.dtype == torch.float32]
        buffers = [name for name in buffers if name not in constants]
        known = {slot.name: slot for slot, _ in reversed(self.inside.tensors) if slot.container.is_registry}
        for name in [*buffers, *sorted(kept.keys() - {*buffers, *self.trained})]:
            slot = known.get(name) or self.inside.slot(name)
            form = slot and (kept.get(name) or Form.of(slot.get()))
            if slot and form:
                yield slot, form

    def split(self, row: Tensor) -> list[Tensor]:
        """Views of a row in the shapes of the parameters."""
        parts = row.split([one.numel() for one in self._parameters])
        return [part.view(one.shape) for part, one in zip(parts, self._parameters)]

    @contextlib.contextmanager
    def loaded(self, rows: Rows) -> Iterator[None]:
        """Gives the model a node's parameters and state, and undoes all changes afterwards."""
        self._loaded = tensor_of(rows.parameters).to(self.device)
        self._changes = None
        try:
            self.row.copy_(self._loaded)
            self.state.load(rows.state)
            yield
        finally:
            self.snapshot.restore(self._changes)
            self._loaded = self.row
            self.clear_gradients()

    def outcome(self, thorough: bool) -> Outcome:
        """Collects the effects of a training step. It must be the last call within `loaded`."""
        for slot, iterator, before in self._iterators:
            if position(iterator) != before:
                raise iterator_error(slot.name)
        self.snapshot.move_windows()
        self._changes = changes = self.snapshot.changes(thorough)
        self._keep_large_tensors(changes)
        for change in changes:
            if change.name in self.trained:
                self._take_replaced(change)
        moved = None if same_bits(self.row, self._loaded) else (self.row - self._loaded).cpu().numpy()
        idle = [i for i, one in enumerate(self._parameters) if one.grad is None]
        unexplained = any(change.name not in self.findings.scratch for change in self.unkept(changes))
        state = self.state.current(changes)
        if outgrown := self.state.outgrown(state):
            raise Discovery(outgrown)
        return Outcome(state, idle, moved, unexplained)

    def verify(self) -> None:
        """Compares all of each large tensor, between steps. Raises Discovery if a write has gone unnoticed."""
        changes = self.snapshot.changes(thorough=True)
        try:
            self._keep_large_tensors(changes)
        finally:
            self.snapshot.restore(changes)

    def _keep_large_tensors(self, changes: list[Change]) -> None:
        """Makes nodes keep changed large tensors. An earlier step may have changed them, so a replay can't decide."""
        large = (one for one in self.unkept(changes) if one.saved and one.saved.is_large)
        forms = {one.name: Form.of(one.value) for one in large if one.name not in self.findings.kept}
        if any(forms.values()):
            raise Discovery({name: form for name, form in forms.items() if form})

    def unkept(self, changes: list[Change]) -> list[Change]:
        """The changes that a node's rows don't keep."""
        return [one for one in changes if one.name not in self.trained and not self.state.holds(one)]

    def _take_replaced(self, change: Change) -> None:
        """Copies a parameter back into the row after `weight.data = …` has replaced its memory."""
        parameter, view = self.trained[change.name], self._views[change.name]
        if change.value is not parameter or parameter.shape != view.shape:
            raise replacement_error(change.name)
        view.copy_(parameter.data.clone())

    def foreign_leaves(self, loss: Tensor) -> list[Tensor]:
        """The tensors that the gradient reaches although they aren't trained."""
        pending, seen, leaves = [loss.grad_fn], {loss.grad_fn, None}, []
        for node in pending if loss.grad_fn is not None else ():
            inputs = node.next_functions  # type: ignore[union-attr]
            for following, _ in inputs:
                if following not in seen:
                    seen.add(following)
                    pending.append(following)
            if not inputs and hasattr(node, "variable") and id(node.variable) not in self._trained_ids:  # type: ignore[union-attr]
                leaves.append(node.variable)  # type: ignore[union-attr]
        return [leaf for leaf in leaves if leaf.numel() > 0]

    @property
    def moves_gradients(self) -> bool:
        """Whether `gradient_in` has an effect. The caller's own model gets no hooks."""
        has_hooks = self.device.type == "cpu" and hasattr(Tensor, "register_post_accumulate_grad_hook")
        return has_hooks and not self.findings.needs_original and self.is_large

    @contextlib.contextmanager
    def gradient_in(self, out: numpy.ndarray) -> Iterator[None]:
        """Moves each large parameter's gradient into `out` as soon as it exists, so that none is held twice."""
        with contextlib.ExitStack() as hooks:
            if self.moves_gradients:
                for parameter, part in zip(self._parameters, self.split(torch.from_numpy(out))):
                    if parameter.numel() >= _LARGE_PARAMETER and parameter.requires_grad:
                        move = functools.partial(_move_gradient, part)
                        handle = parameter.register_post_accumulate_grad_hook(move)  # type: ignore[attr-defined]
                        hooks.callback(handle.remove)
            yield

    def take_gradient(self, out: numpy.ndarray) -> None:
        """Writes the gradient to `out`."""
        row = tensor_of(out)
        if self.device.type != "cpu":
            row.copy_(torch.cat([_dense_gradient(one).reshape(-1) for one in self._parameters]))
        elif not self.is_large:
            torch.cat([_dense_gradient(one).reshape(-1) for one in self._parameters], out=row)
        else:
            for parameter, part in zip(self._parameters, self.split(row)):
                gradient = _dense_gradient(parameter)
                if gradient.data_ptr() != part.data_ptr():
                    part.copy_(gradient)

    def clear_gradients(self) -> None:
        for parameter in self._parameters:
            parameter.grad = None


def iterator_error(name: str) -> Exception:
    return _engine.InputError(
        f"model: a step advances the iterator {name}, which nodes can't each have a copy of; count the steps in an "
        "attribute of the model, and index a list or a dataset with it"
    )


def replacement_error(name: str) -> Exception:
    return _engine.InputError(
        f"model: its forward pass creates, replaces or resizes the parameter {name}, so no optimizer would train it; "
        "create it in __init__, and change only its values, with `.data.copy_(…)`"
    )


def _holds(row: Tensor, parameters: list[Tensor]) -> bool:
    sizes = [one.numel() for one in parameters]
    return sum(sizes) == len(row) and all(
        one.is_contiguous() and one.data_ptr() == part.data_ptr() for one, part in zip(parameters, row.split(sizes))
    )


def _is_parameter(tensor: Tensor) -> bool:
    return isinstance(tensor, nn.Parameter) and tensor.requires_grad


def _move_gradient(part: Tensor, parameter: Tensor) -> None:
    gradient = parameter.grad
    if (
        gradient is not None
        and gradient is not part
        and gradient.layout == torch.strided
        and not gradient.requires_grad
    ):
        parameter.grad = part.copy_(gradient)


def _dense_gradient(parameter: Tensor) -> Tensor:
    gradient = parameter.grad
    if gradient is None:
        return torch.zeros_like(parameter)
    return (gradient if gradient.layout == torch.strided else gradient.to_dense()).detach()
