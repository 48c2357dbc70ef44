"""Detects and undoes what a step changes in the objects that reach.py has found.

Containers are compared by the identity of their values, in one pass over all of them. Tensors are compared by address,
shape and content, because writes through `.data` don't advance a tensor's version counter."""

from __future__ import annotations

import ctypes
import dataclasses
import gc
import itertools
import numbers
import operator
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any

import torch
from torch import Tensor

from consim._state.reach import MAX_ITEMS, MISSING, WHOLE, Container, Places, Slot

# Bytes of a tensor that one step compares, so that a large frozen embedding costs little. Writes that advance the
# version counter or touch all elements are seen at once, others when the window reaches them or when the run ends.
_WINDOW = 1 << 20

_memcmp = ctypes.CDLL(None).memcmp
_memcmp.argtypes = [ctypes.c_void_p, ctypes.c_void_p, ctypes.c_size_t]


@dataclasses.dataclass
class Change:
    """A slot whose value is no longer the initial one. A tensor that changed in place is its own `initial`."""

    slot: Slot
    initial: Any
    saved: SavedTensor | None = None

    @property
    def name(self) -> str:
        return self.slot.name

    @property
    def value(self) -> Any:
        return self.slot.get()

    def undo(self) -> None:
        if self.saved is not None:
            self.saved.restore()
        elif self.slot.key is WHOLE:
            _refill(self.slot.container, self.initial)
        else:
            self.slot.set(self.initial)


class Containers:
    """The contents of containers at one moment."""

    def __init__(self, containers: Iterable[Container]) -> None:
        self._containers = [one for one in containers if len(one.holder) <= MAX_ITEMS]
        self._live = [one.holder.values() if isinstance(one.holder, dict) else one.holder for one in self._containers]
        self._saved = [list(values) for values in self._live]
        self._items = [list(one.items()) for one in self._containers]
        self._all = list(itertools.chain.from_iterable(self._saved))
        self._filled = [values for values in self._live if len(values) > 0]
        self._lengths = list(map(len, self._saved))
        self._owners = [place for place, values in enumerate(self._saved) for _ in values]

    def changes(self) -> Iterator[Change]:
        for container, items in self._changed():
            if not container.is_mapping and (len(container.holder) != len(items) or isinstance(container.holder, set)):
                yield Change(Slot(container, WHOLE), items)
                continue
            before, now = dict(items), dict(container.items())
            if not all(isinstance(key, str) for key in before.keys() ^ now.keys()):  # such as the numbers of hooks
                yield Change(Slot(container, WHOLE), items)
                continue
            for key in {**before, **now}:
                if not _is_same(before.get(key, MISSING), now.get(key, MISSING)):
                    yield Change(Slot(container, key), before.get(key, MISSING))

    def restore(self) -> None:
        for container, items in self._changed():
            _refill(container, items)

    def _changed(self) -> list[tuple[Container, list[tuple[Any, Any]]]]:
        if list(map(len, self._live)) == self._lengths:
            differs = map(operator.is_not, itertools.chain.from_iterable(self._filled), self._all)
            places: Iterable[int] = dict.fromkeys(itertools.compress(self._owners, differs))
        else:
            places = (i for i, (live, saved) in enumerate(zip(self._live, self._saved)) if _differ(live, saved))
        return [(self._containers[i], self._items[i]) for i in places]


class SavedTensor:
    """A tensor's memory and, unless its owner tracks that, its content."""

    def __init__(self, slot: Slot, tensor: Tensor, content: Tensor | None) -> None:
        self.slot, self.tensor, self.content = slot, tensor, content
        self.data = tensor.data
        self._version = _version(tensor)
        self._is_dense = is_dense(tensor)
        self._address, self._shape = tensor.data_ptr() if self._is_dense else 0, tensor.shape
        self._bytes, self._offset = tensor.numel() * tensor.element_size(), 0
        self.is_large = self._is_dense and content is not None and self._bytes > _WINDOW

    def move_window(self) -> None:
        self._offset = self._offset + _WINDOW if self._offset + _WINDOW < self._bytes else 0

    def has_changed(self, thorough: bool) -> bool:
        tensor = self.tensor
        if not self._is_dense:
            return _version(tensor) != self._version
        if tensor.data_ptr() != self._address or tensor.shape != self._shape:
            return True
        if self.content is None:
            return False
        if thorough or _version(tensor) != self._version:
            self._version = _version(tensor)
            return not same_bits(self.data, self.content)
        return not same_bits(self.data, self.content, slice(self._offset, self._offset + _WINDOW))

    def restore(self) -> None:
        if self._is_dense:
            self.tensor.data = self.data
            self.data = self.tensor.data
            self._address = self.data.data_ptr()  # `resize_` moves the storage
        if self.content is not None and not (self._is_dense and same_bits(self.data, self.content)):
            with torch.no_grad():
                (self.data if self._is_dense else self.tensor).copy_(self.content)
        self._version = _version(self.tensor)


class Contents:
    """Copies of the tensors that steps shouldn't change, which the snapshots of equal models share.

    Args:
        known: Copies that exist already, by the name of their slot. One is used if it equals its tensor.
    """

    def __init__(self, known: Mapping[str, Tensor] | None = None) -> None:
        self._known = known or {}
        self._copies: dict[tuple[str, int], Tensor] = {}

    def of(self, name: str, place: int, tensor: Tensor) -> Tensor:
        if (name, place) not in self._copies:
            known = self._known.get(name)
            self._copies[name, place] = (
                known if known is not None and are_same(known, tensor) else tensor.detach().clone()
            )
        return self._copies[name, place]


class Snapshot:
    """Containers and tensors at one moment.

    Args:
        containers: The containers to watch.
        tensors: The tensors to watch, with their slots.
        tracked: The `id` of each tensor whose content the caller takes care of.
        contents: Provides copies of the other tensors.
    """

    def __init__(
        self,
        containers: Iterable[Container],
        tensors: Iterable[tuple[Slot, Tensor]],
        tracked: Collection[int],
        contents: Contents,
    ) -> None:
        self._containers = Containers(containers)
        self._tensors = []
        for place, (slot, tensor) in enumerate(tensors):
            if tensor.grad_fn is not None or tensor.is_meta:
                continue  # the result of an earlier step, such as weight_norm's `weight`
            content = None if id(tensor) in tracked else contents.of(slot.name, place, tensor)
            self._tensors.append(SavedTensor(slot, tensor, content))

    @property
    def has_large_tensors(self) -> bool:
        return any(one.is_large for one in self._tensors)

    def move_windows(self) -> None:
        """Makes `changes` compare the next part of each large tensor."""
        for one in self._tensors:
            if one.is_large:
                one.move_window()

    def changes(self, thorough: bool = False) -> list[Change]:
        """Returns the changes since the snapshot. `thorough` compares large tensors in full."""
        in_place = [Change(one.slot, one.slot.get(), one) for one in self._tensors if one.has_changed(thorough)]
        return [*self._containers.changes(), *in_place]

    def restore(self, changes: list[Change] | None = None) -> None:
        """Returns to the moment of the snapshot. The current `changes()` save a comparison."""
        if changes is None:
            changed = [one for one in self._tensors if one.has_changed(thorough=False)]
        else:
            changed = [change.saved for change in changes if change.saved is not None]
        for tensor in changed:
            tensor.restore()
        if changes is None or changes:
            self._containers.restore()


def position(iterator: Any) -> Any:
    """A value that changes when an iterator advances, as far as the iterator shows that."""
    frame = getattr(iterator, "gi_frame", None)
    variables = frame.f_locals.values() if frame is not None else getattr(iterator, "__dict__", {}).values()
    inner = [one for one in gc.get_referents(iterator) if isinstance(one, (list, Iterator))]
    return (
        repr(iterator),
        frame and frame.f_lasti,
        [operator.length_hint(one) for one in (iterator, *inner)],
        [one for one in variables if isinstance(one, (int, str))],
    )


def is_dense(tensor: Tensor) -> bool:
    """Whether a tensor is ordinary memory, rather than sparse, quantized or a subclass with its own storage."""
    is_wrapper = type(tensor).__torch_dispatch__ is not Tensor.__torch_dispatch__
    return tensor.layout == torch.strided and not (tensor.is_quantized or tensor.is_nested or is_wrapper)


def same_bits(one: Tensor, other: Tensor, window: slice = slice(None)) -> bool:
    """Compares a range of the bytes of two tensors of the same shape and type."""
    if one.device.type == other.device.type == "cpu" and one.is_contiguous() and other.is_contiguous():
        begin, end, _ = window.indices(one.numel() * one.element_size())
        return _memcmp(one.data_ptr() + begin, other.data_ptr() + begin, end - begin) == 0
    if one.numel() == 0:
        return True
    first, second = (tensor.resolve_conj().contiguous().view(-1).view(torch.uint8)[window] for tensor in (one, other))
    return torch.equal(first, second.to(first.device))


def are_same(one: Tensor, other: Tensor) -> bool:
    """Whether two tensors are dense, and have the same device, shape, type and bits."""
    if not (is_dense(one) and is_dense(other)) or one.is_meta:
        return False
    is_alike = (one.device, one.shape, one.dtype) == (other.device, other.shape, other.dtype)
    return is_alike and same_bits(one.detach(), other.detach())


def _version(tensor: Tensor) -> int:
    return 0 if tensor.is_inference() else tensor._version


def _differ(values: Any, saved: list[Any]) -> bool:
    return len(values) != len(saved) or any(map(operator.is_not, values, saved))


def _is_same(one: Any, other: Any) -> bool:
    if one is other:
        return True
    if type(one) is not type(other):
        return False
    if isinstance(one, tuple):
        return len(one) == len(other) and all(map(_is_same, one, other))
    return isinstance(one, (numbers.Number, str, torch.dtype, torch.device)) and bool(one == other)


def _refill(container: Container, items: list[tuple[Any, Any]]) -> None:
    holder = container.holder
    if isinstance(holder, Places):
        for (key, value), now in zip(items, holder):
            if value is not now:
                holder[key] = value
        return
    holder.clear()
    if type(holder) is dict:
        holder.update(items)
    elif isinstance(holder, dict):  # Counter.update would count the items
        for key, value in items:
            holder[key] = value
    else:
        (holder.update if isinstance(holder, set) else holder.extend)(value for _, value in items)
