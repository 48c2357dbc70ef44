"""The state that a node keeps besides its trained parameters, as one row of float32 numbers.

It holds the model's float32 buffers and whatever else training changes: counters, an EMA teacher, a recurrent state.
The engine stores a row for each node, checkpoints it, and averages the rows for the evaluated model."""

from __future__ import annotations

import dataclasses
import math
import numbers
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import numpy
import torch
from torch import Tensor

from consim import _engine
from consim._output.state_dicts import ATTRIBUTE, WIDE
from consim._state.reach import Slot
from consim._state.snapshot import Change, is_dense

_EXACT = 2**24  # float32 holds all integers up to here
_NUMBERS = ("bool", "int", "float")


@dataclasses.dataclass(frozen=True)
class Leaf:
    """A tensor, a NumPy array or a Python number.

    Numbers, float64 values and integers from 2**24 on are *wide*: each takes two floats along a last axis, whose sum
    has 48 significant bits."""

    kind: str  # "int", "torch.float32", "numpy.int64+", …; WIDE marks the wide arrays
    shape: tuple[int, ...] = (2,)  # in the row

    @staticmethod
    def of(value: Any) -> Leaf | None:
        if isinstance(value, Tensor) and is_dense(value) and not value.is_complex():
            kind = str(value.dtype)
        elif isinstance(value, numpy.ndarray) and value.dtype.kind in "biuf":
            kind = f"numpy.{value.dtype}"
        elif isinstance(value, (bool, numpy.bool_)):
            return Leaf("bool")
        elif isinstance(value, numbers.Real):
            return Leaf("int" if isinstance(value, numbers.Integral) else "float")
        else:
            return None
        is_large = kind.endswith(("int32", "int64")) and _largest(value) >= _EXACT
        narrow = Leaf(kind, tuple(value.shape))
        return narrow.widened() if is_large or kind.endswith("float64") else narrow

    @property
    def size(self) -> int:
        return math.prod(self.shape)

    @property
    def is_wide(self) -> bool:
        return self.kind in _NUMBERS or self.kind.endswith(WIDE)

    def widened(self) -> Leaf:
        return self if self.is_wide else Leaf(self.kind + WIDE, (*self.shape, 2))

    def fits(self, value: Any) -> bool:
        other = Leaf.of(value)
        if other is not None and self.kind in _NUMBERS and other.kind in _NUMBERS:
            return _NUMBERS.index(other.kind) <= _NUMBERS.index(self.kind)
        return other is not None and self in (other, other.widened())

    def encode(self, value: Any, out: numpy.ndarray) -> bool:
        """Writes a value to `out`. Returns whether its integers are stored exactly."""
        if isinstance(value, Tensor):
            value = value.item() if value.dim() == 0 else value.detach().to("cpu", torch.float64, copy=True).numpy()
        if not self.is_wide:
            out[:] = numpy.ravel(value)
            return True
        exact = numpy.asarray(value, numpy.float64).reshape(-1)
        with numpy.errstate(all="ignore"):  # infinities
            out[0::2] = exact
            out[1::2] = numpy.where(numpy.isfinite(out[0::2]), exact - out[0::2], 0)
        return "float" in self.kind or _largest(exact) <= _EXACT**2

    def decode(self, row: numpy.ndarray, device: torch.device) -> Any:
        """Reads a value from a row. Integers are rounded, since the row may be an average over nodes."""
        values = row.reshape(self.shape)
        values = values.sum(-1, numpy.float64) if self.is_wide else values
        if self.kind == "float":
            return float(f"{values:.14g}")
        if self.kind in _NUMBERS:
            return round(float(values)) if self.kind == "int" else bool(values >= 0.5)
        library, _, name = self.kind.removesuffix(WIDE).partition(".")
        values = numpy.array(values if "float" in name else values.round())
        return values.astype(name) if library == "numpy" else torch.from_numpy(values).to(device, getattr(torch, name))


def _largest(values: Any) -> float:
    if math.prod(values.shape) == 1:
        return abs(values.item())
    return float(abs(values).max()) if math.prod(values.shape) > 0 else 0


@dataclasses.dataclass(frozen=True)
class Form:
    """The type and shape of a value: one leaf, or a tuple or list of leaves."""

    leaves: tuple[Leaf, ...]
    sequence: str = ""  # "tuple" or "list"

    @staticmethod
    def of(value: Any) -> Form | None:
        """Returns the form of a value, or None if a row can't hold it."""
        is_sequence = type(value) in (tuple, list)
        items = value if is_sequence else [value]
        leaves = tuple(leaf for leaf in map(Leaf.of, items) if leaf is not None)
        return Form(leaves, type(value).__name__ if is_sequence else "") if 0 < len(leaves) == len(items) else None

    def items(self, value: Any) -> Sequence[Any]:
        return value if self.sequence else [value]

    def fits(self, value: Any) -> bool:
        if self.sequence and (type(value).__name__ != self.sequence or len(value) != len(self.leaves)):
            return False
        return all(leaf.fits(item) for leaf, item in zip(self.leaves, self.items(value)))

    def joined(self, items: list[Any]) -> Any:
        return tuple(items) if self.sequence == "tuple" else items if self.sequence else items[0]

    def block_names(self, name: str) -> list[str]:
        """The names of the leaves in a result file, from which `forms_in` recovers the form."""
        places = [f"{self.sequence}:{i}:" if self.sequence else "" for i in range(len(self.leaves))]
        return [f"{name}{ATTRIBUTE}{place}{leaf.kind}" for place, leaf in zip(places, self.leaves)]


def forms_in(shapes: Mapping[str, Sequence[int]]) -> dict[str, Form | None]:
    """The state that a result file has arrays for. None stands for the form that a registered tensor starts with."""
    forms: dict[str, Form | None] = {name: None for name in shapes if ATTRIBUTE not in name}
    found: dict[tuple[str, str], dict[int, Leaf]] = {}
    for block in shapes.keys() - forms.keys():
        name, _, form = block.rpartition(ATTRIBUTE)
        sequence, place, kind = form.split(":") if form.count(":") == 2 else ("", "0", form)
        found.setdefault((name, sequence), {})[int(place)] = Leaf(kind, tuple(shapes[block]))
    for (name, sequence), leaves in found.items():
        forms[name] = Form(tuple(leaves[i] for i in sorted(leaves)), sequence)
    return forms


class _Entry:
    """One slot's part of the row. NaN stands for an initial value of another form, such as None."""

    def __init__(self, slot: Slot, form: Form, begin: int) -> None:
        self.slot, self.form, self.initial = slot, form, slot.get()
        ends = numpy.cumsum([begin, *(leaf.size for leaf in form.leaves)]).tolist()
        self.parts = [slice(a, b) for a, b in zip(ends, ends[1:])]
        self.whole = slice(begin, ends[-1])
        self.starts_unset = not form.fits(self.initial)
        is_tensor = isinstance(self.initial, Tensor) and self.initial.grad_fn is None
        self.is_in_place = is_tensor and not self.starts_unset
        self.is_float32 = self.is_in_place and self.initial.dtype == torch.float32 and self.initial.numel() > 0

    def write(self, row: numpy.ndarray) -> None:
        value = self.slot.get()
        if not self.form.fits(value):
            if value is self.initial:
                row[self.whole] = math.nan
            return
        for leaf, item, part in zip(self.form.leaves, self.form.items(value), self.parts):
            if not leaf.encode(item, row[part]):
                raise _engine.InputError(
                    f"model: {self.slot.name} has grown too large for a node's state, which holds integers up to "
                    "2**48; count in larger units"
                )

    def read(self, row: numpy.ndarray, device: torch.device) -> None:
        if self.is_in_place and self.form.leaves[0].shape == () and not self.initial.is_floating_point():
            self.initial.data.fill_(round(float(row[self.whole.start])))  # batch norm's counter, quickly
        elif self.is_in_place:
            self.initial.data.copy_(self.form.leaves[0].decode(row[self.whole], device))
        elif not (self.starts_unset and numpy.isnan(row[self.whole]).all()):
            items = [leaf.decode(row[part], device) for leaf, part in zip(self.form.leaves, self.parts)]
            self.slot.set(self.form.joined(items))


class NodeState:
    """Moves a node's state between its row and a model.

    float32 tensors travel together, in one transfer. They aren't views of the row, since `resize_`, which the observers
    of quantization call, would then write over their neighbors."""

    def __init__(self, slots: Iterable[tuple[Slot, Form]], device: torch.device) -> None:
        self._device = device
        self._entries: dict[str, _Entry] = {}
        size = 0
        for slot, form in slots:
            self._entries[slot.name] = _Entry(slot, form, size)
            size = self._entries[slot.name].whole.stop
        self.initial = numpy.zeros(size, numpy.float32)
        for entry in self._entries.values():
            entry.write(self.initial)
        self._flat = torch.from_numpy(self.initial).to(device, copy=True)
        for entry in self._entries.values():
            if entry.is_in_place:
                entry.initial.data = entry.initial.data.clone()  # the caller's memory stays as it is
        together = [one for one in self._entries.values() if one.is_float32 and one.initial.device == self._flat.device]
        self._tensors = [entry.initial.data for entry in together]
        self._views = [self._flat[entry.whole].view(entry.initial.shape) for entry in together]
        self._others = [entry for entry in self._entries.values() if entry not in frozenset(together)]
        narrow = (one for one in self._others if one.is_in_place and not one.form.leaves[0].is_wide)
        self._integers = [one for one in narrow if not one.initial.is_floating_point()]

    @property
    def tensors(self) -> list[Tensor]:
        """The tensors that `load` writes to."""
        return [entry.initial for entry in self._entries.values() if entry.is_in_place]

    @property
    def blocks(self) -> list[tuple[str, list[int]]]:
        """The names and shapes of the row's parts."""
        blocks = []
        for name, entry in self._entries.items():
            is_registered = entry.is_in_place and entry.slot.container.is_registry and not entry.form.leaves[0].is_wide
            names = [name] if is_registered else entry.form.block_names(name)
            blocks += [(one, list(leaf.shape)) for one, leaf in zip(names, entry.form.leaves)]
        return blocks

    def holds(self, change: Change) -> bool:
        """Whether the row can store the changed value."""
        entry = self._entries.get(change.name)
        return entry is not None and entry.form.fits(change.value)

    def outgrown(self, row: numpy.ndarray) -> dict[str, Form | None]:
        """The wide forms of the integer tensors that have grown in place beyond what `current` could store."""
        large = [one for one in self._integers if _largest(row[one.whole]) >= _EXACT]
        return {one.slot.name: Form((one.form.leaves[0].widened(),)) for one in large}

    def columns(self, prefixes: Iterable[str]) -> list[slice]:
        """The parts of the row that hold the buffers of the named modules."""
        modules = set(prefixes)
        containers = ((entry, entry.slot.container) for entry in self._entries.values())
        return [entry.whole for entry, one in containers if one.is_registry and one.name in modules]

    def load(self, row: numpy.ndarray) -> None:
        if row.size > 0:
            self._flat.copy_(torch.from_numpy(row))
        _copy(self._tensors, self._views)
        for entry in self._others:
            entry.read(row, self._device)

    def current(self, changes: Iterable[Change]) -> numpy.ndarray:
        """A new row with the model's current state. A value that doesn't fit keeps the loaded one."""
        _copy(self._views, self._tensors)
        row = self._flat.to("cpu", copy=True).numpy()
        replaced = [self._entries[change.name] for change in changes if change.name in self._entries]
        for entry in dict.fromkeys([*self._others, *replaced]):
            if entry.is_in_place and entry not in replaced:
                entry.form.leaves[0].encode(entry.initial, row[entry.whole])
            elif not entry.is_in_place or entry.form.fits(entry.slot.get()):
                entry.write(row)
        return row


def _copy(targets: list[Tensor], sources: list[Tensor]) -> None:
    for target, source in zip(targets, sources):
        target.copy_(source)
