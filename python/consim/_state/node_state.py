"""A node's row of buffers: float32 numbers that the engine averages, sends where an algorithm asks for it, and stores.

It has the model's buffers, and other numbers and tensors that the first steps change, so that `workload.start_from`
can continue them. The node's module has the exact values, and takes a buffer from the row where that differs."""

from __future__ import annotations

import dataclasses
import itertools
import math
import numbers
import operator
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy
import torch
from torch import Tensor, nn

from consim import _engine
from consim._output.state_dicts import ATTRIBUTE, WIDE
from consim._state.reach import WHOLE, Reach, Slot
from consim._state.snapshot import Change, is_dense, write
from consim._torch.guesses import holds
from consim._torch.nested import tensors_in

_EXACT = 2**24  # float32 holds all integers up to here
MAX_BUFFER_BYTES = 1 << 20  # nodes share a larger buffer until it changes, unless a result file must have it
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

    def encode(self, value: Any, out: numpy.ndarray) -> None:
        if isinstance(value, Tensor):
            value = value.item() if value.dim() == 0 else value.detach().to("cpu", torch.float64, copy=True).numpy()
        if not self.is_wide:
            out[:] = numpy.ravel(value)
            return
        exact = numpy.asarray(value, numpy.float64).reshape(-1)
        with numpy.errstate(all="ignore"):  # infinities
            out[0::2] = exact
            out[1::2] = numpy.where(numpy.isfinite(out[0::2]), exact - out[0::2], 0)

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


def _are_exact(integers: list[Tensor]) -> bool:
    """Whether float32 holds all values of these tensors on a device."""
    return holds("exact counters", (torch.cat([one.reshape(-1) for one in integers]).abs() < _EXACT).all())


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


def row_slots(
    model: nn.Module, inside: Reach, more: Mapping[str, Form | None], trained: Collection[str]
) -> Iterator[tuple[Slot, Form]]:
    """Yields the entries of the row: the model's float32 buffers, and `more`."""
    known = {slot.name: slot for slot, _ in reversed(inside.tensors) if slot.container.is_registry}

    def is_in_row(name: str, one: Tensor) -> bool:
        is_small = 4 * one.numel() <= MAX_BUFFER_BYTES
        return name in more or (one.dtype == torch.float32 and (is_small or is_saved(known[name], inside)))

    buffers = [name for name, one in model.named_buffers() if is_in_row(name, one)]
    for name in [*buffers, *sorted(more.keys() - {*buffers, *trained})]:
        slot = known.get(name) or inside.slot(name)
        form = slot and (more.get(name) or Form.of(slot.get()))
        if slot and form:
            yield slot, form


def is_saved(slot: Slot, inside: Reach) -> bool:
    """Whether the state dict has the slot."""
    owner = slot.container
    return owner.is_registry and slot.key not in inside.modules[owner.module]._non_persistent_buffers_set


def forms_for_row(changes: Sequence[Change], inside: Reach) -> dict[str, Form | None]:
    """Selects what a row can hold. A module's attributes may depend on each other, so it takes all of them or none."""
    forms: dict[str, Form | None] = {}
    for change in changes:
        if (form := Form.of(change.value)) and not form.fits(change.initial):
            other = Form.of(change.initial)
            is_resized = isinstance(change.initial, Tensor) and is_saved(change.slot, inside)
            form = other if other and other.fits(change.value) else form if is_resized else None
        if form and change.slot.key is not WHOLE and not any(map(_has_graph, form.items(change.value))):
            forms[change.name] = form
    partial = {one.slot.container.module for one in changes if not forms.get(one.name)} | {"requires_grad"}
    taken = (one for one in changes if one.slot.container.is_registry or one.slot.container.module not in partial)
    return {one.name: forms[one.name] for one in taken if forms.get(one.name)}


def _has_graph(value: Any) -> bool:
    return getattr(value, "grad_fn", None) is not None


class _Entry:
    """One slot's part of the row. NaN stands for an initial value of another form, such as None."""

    def __init__(self, slot: Slot, form: Form, begin: int) -> None:
        self.slot, self.form, self.initial = slot, form, slot.get()
        ends = list(itertools.accumulate((leaf.size for leaf in form.leaves), initial=begin))
        self.parts = [slice(a, b) for a, b in zip(ends, ends[1:])]
        self.whole = slice(begin, ends[-1])
        self.starts_unset = not form.fits(self.initial)
        self.is_buffer = slot.container.is_registry and not (self.starts_unset or form.leaves[0].is_wide)
        self._type = self.is_buffer and (self.initial.shape, self.initial.dtype, self.initial.device)

    def buffer(self) -> Any:
        """Returns the slot's tensor if it is the original one, in its original shape."""
        one = self.slot.get()
        return (
            one if self.is_buffer and one is self.initial and (one.shape, one.dtype, one.device) == self._type else None
        )

    def store(self, row: numpy.ndarray) -> None:
        value = self.slot.get()
        if self.buffer() is not None or self.form.fits(value):
            for leaf, item, part in zip(self.form.leaves, self.form.items(value), self.parts):
                leaf.encode(item, row[part])

    def load(self, row: numpy.ndarray, device: torch.device) -> None:
        if self.starts_unset and numpy.isnan(row[self.whole]).all():
            return
        value = self.form.joined([leaf.decode(row[part], device) for leaf, part in zip(self.form.leaves, self.parts)])
        if isinstance(value, Tensor) and self.slot.get() is self.initial and isinstance(self.initial, Tensor):
            write(self.initial, value)
            return
        old = self.slot.get()
        value = nn.Parameter(value, False) if isinstance(old, nn.Parameter) else value
        for new, before in zip(tensors_in(value), tensors_in(old)):
            new.requires_grad_(before.is_leaf and before.requires_grad and new.is_floating_point())
        self.slot.set(value)


class _PlainBuffers:
    """The contiguous float32 buffers on the CPU. While they stay in their memory, one call copies all of them."""

    def __init__(self, entries: dict[str, _Entry], is_view: Callable[[Any], bool]) -> None:
        found = {name: one for name, one in entries.items() if one.is_buffer and _is_plain(one.initial)}
        found = {name: one for name, one in found.items() if not is_view(one.initial)}
        self.others = {name: one for name, one in entries.items() if name not in found}
        self._slots, self._tensors = [one.slot for one in found.values()], [one.initial for one in found.values()]
        self._memory = [one.detach() for one in self._tensors]  # so that nothing else gets these addresses
        self._layouts = list(map(_layout, self._tensors))
        self._addresses = [one.data_ptr() for one in self._tensors]
        self._offsets = [4 * one.whole.start for one in found.values()]
        self._sizes = [4 * one.numel() for one in self._tensors]
        self._row_size = max((one.whole.stop for one in entries.values()), default=0)

    def are_intact(self) -> bool:
        """Whether no step has replaced one of the buffers or its memory."""
        are_same = not any(map(operator.is_not, map(Slot.get, self._slots), self._tensors))
        return are_same and list(map(_layout, self._tensors)) == self._layouts

    def copy(self, row: numpy.ndarray, into_row: bool) -> bool:
        """Returns False, and copies nothing, unless the buffers are intact."""
        is_row = (row.shape, row.dtype, row.flags.c_contiguous) == ((self._row_size,), numpy.float32, True)
        if not (is_row and self._slots and self.are_intact()):
            return False
        first = row.ctypes.data
        in_row = [first + offset for offset in self._offsets]
        targets, sources = (in_row, self._addresses) if into_row else (self._addresses, in_row)
        _engine.copy_blocks(targets, sources, self._sizes)
        return True


def _is_plain(one: Tensor) -> bool:
    is_float = type(one) is Tensor and one.dtype == torch.float32 and one.device.type == "cpu"
    return is_float and is_dense(one) and one.is_contiguous() and not one.is_neg()


def _is_counter(one: Tensor) -> bool:
    """Whether it is a single integer, as in every batch norm. Such buffers have faster paths."""
    return one.dtype is torch.int64 and one.dim() == 0


def _layout(one: Tensor) -> tuple[Any, ...]:
    return one.data_ptr(), one.shape, one.dtype, one.is_contiguous()


class Reading(NamedTuple):
    """A row whose buffers may still be on a device."""

    others: numpy.ndarray
    buffers: Tensor | None
    columns: list[slice]  # of each buffer in the row

    def row(self) -> numpy.ndarray:
        row = self.others
        values = row if self.buffers is None else self.buffers.cpu().numpy()
        if len(values) == len(row):
            return numpy.asarray(values)
        for part in self.columns:
            row[part], values = values[: part.stop - part.start], values[part.stop - part.start :]
        return row


class NodeState:
    """Moves values between a row and a model. float32 buffers travel together, in one transfer."""

    def __init__(
        self, slots: Iterable[tuple[Slot, Form]], device: torch.device, is_view: Callable[[Any], bool]
    ) -> None:
        """`is_view` detects views of parameters, which follow those instead of the row."""
        self._device, self._is_view = device, is_view
        self.entries: dict[str, _Entry] = {}
        self.size = 0
        for slot, form in slots:
            self.entries[slot.name] = _Entry(slot, form, self.size)
            self.size = self.entries[slot.name].whole.stop
        self.has_only_buffers = all(one.is_buffer for one in self.entries.values())
        self._plain = _PlainBuffers(self.entries, is_view)

    @property
    def blocks(self) -> list[tuple[str, list[int]]]:
        """The names and shapes of the row's parts."""
        blocks = []
        for name, entry in self.entries.items():
            names = [name] if entry.is_buffer else entry.form.block_names(name)
            blocks += [(one, list(leaf.shape)) for one, leaf in zip(names, entry.form.leaves)]
        return blocks

    def exact_names(self) -> set[str]:
        """The buffers whose values the row holds without rounding."""
        others = self._plain.others if self._plain.are_intact() else self.entries
        buffers = ((name, one) for name, entry in others.items() if (one := entry.buffer()) is not None)
        found = {name: one for name, one in buffers if not self._is_view(one)}
        names = self.entries.keys() - others.keys() | found.keys()
        integers = {name: one for name, one in found.items() if one.dtype in (torch.int32, torch.int64)}
        on_device = [one for one in integers.values() if one.device.type != "cpu"]
        if not integers or (len(on_device) == len(integers) and _are_exact(on_device)):
            return names
        return names - {name for name, one in integers.items() if _largest(one) >= _EXACT}

    def holds(self, name: str) -> bool:
        """Whether it is a float32 buffer that still has its form, even if a step has assigned a new tensor."""
        if (entry := self.entries.get(name)) is None or not entry.is_buffer:
            return False
        value = entry.slot.get()
        return (
            entry.form.fits(value)
            and value.dtype == torch.float32
            and not (value.requires_grad or self._is_view(value))
        )

    def carries(self, name: str) -> bool:
        """Whether the row has a registered tensor's value: exactly for integers, and otherwise to 48 bits."""
        if (entry := self.entries.get(name)) is None or not entry.form.fits(value := entry.slot.get()):
            return False
        return value.dtype != torch.int64 or _largest(value) < _EXACT**2

    def columns(self, prefixes: Iterable[str]) -> list[slice]:
        """The parts of the row that hold the buffers of the named modules."""
        modules = set(prefixes)
        containers = ((entry, entry.slot.container) for entry in self.entries.values())
        return [entry.whole for entry, one in containers if one.is_registry and one.name in modules]

    def load(self, row: numpy.ndarray, is_first: bool, is_own: bool, on_device: Callable[[Any], Tensor]) -> None:
        """Loads the entries that still have their form. A copy of a node takes its plain attributes only at first."""
        if not self.entries:
            return
        flat, own = on_device(row), row.copy()
        for name, entry in (self._plain.others if self._plain.copy(row, into_row=False) else self.entries).items():
            if self._is_view(entry.slot.get()):
                continue
            if (one := entry.buffer()) is None:
                one = self._assigned(name)
            if one is not None and one.dtype == torch.float32:
                write(one, flat[entry.whole].view(one.shape))
            elif one is not None and _is_counter(one) and abs(count := row.item(entry.whole.start)) < _EXACT:
                one.data.fill_(round(count))
            elif is_first or is_own or entry.slot.container.is_registry:
                entry.store(own)
                if (is_first and entry.starts_unset) or own[entry.whole].tobytes() != row[entry.whole].tobytes():
                    entry.load(row, self._device)

    def current(self, before: numpy.ndarray) -> numpy.ndarray:
        """Returns a new row with the model's values. One that has lost its form remains as `before`."""
        return self.read(before).row()

    def read(self, before: numpy.ndarray) -> Reading:
        """Starts `current`, without waiting for the buffers on a device."""
        row, together, columns = before.copy(), [], []
        for name, entry in (self._plain.others if self._plain.copy(row, into_row=True) else self.entries).items():
            if (one := entry.buffer()) is None:
                one = self._assigned(name)
            if one is not None and _is_counter(one) and one.is_cpu:
                row[entry.whole.start] = one.item()
            elif one is not None and one.device.type == self._device.type:
                together.append(one.detach().reshape(-1).float())
                columns.append(entry.whole)
            else:
                entry.store(row)
        return Reading(row, torch.cat(together) if together else None, columns)

    def _assigned(self, name: str) -> Any:
        """On a device, returns the tensor that a step has assigned to a float32 buffer, unless it is a view."""
        if self._device.type == "cpu":
            return None
        one = self.entries[name].slot.get()
        is_own = isinstance(one, Tensor) and one.dtype == torch.float32 and one._base is None
        return one if is_own and one.device.type == self._device.type and self.holds(name) else None
