"""Compares the objects that reach.py has found with their earlier state.

Containers are compared by the identity of their values, in one pass over all of them. Tensors are compared by content,
because writes through `.data` don't advance their version counter. Opaque objects are compared by their pickles."""

from __future__ import annotations

import ctypes
import dataclasses
import gc
import io
import itertools
import numbers
import operator
import pickle
import types
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any

import numpy
import torch
from torch import Tensor

from consim._state.reach import MAX_ITEMS, MISSING, WHOLE, Container, Places, Reach, Slot
from consim._torch import compat
from consim._torch.guesses import holds

_QUICK_BYTES = 1 << 14  # only a thorough comparison pickles larger objects, such as a tokenizer

_memcmp = ctypes.CDLL(None).memcmp
_memcmp.argtypes = [ctypes.c_void_p, ctypes.c_void_p, ctypes.c_size_t]


@dataclasses.dataclass
class Change:
    """A slot whose value is no longer the initial one."""

    slot: Slot
    initial: Any
    changed: Any = None  # the tensor or opaque object, if it has changed in place
    tensor: str = ""  # that tensor's key in Reach.named_tensors

    @property
    def name(self) -> str:
        return self.slot.name

    @property
    def value(self) -> Any:
        return self.slot.get()


class Containers:
    """The contents of containers at one moment."""

    def __init__(self, containers: Iterable[Container], max_items: float = MAX_ITEMS) -> None:
        containers = list(containers)
        self._empty = [one for one in containers if len(one.holder) == 0]
        self._empty_holders = [one.holder for one in self._empty]
        self._containers = [one for one in containers if 0 < len(one.holder) <= max_items]
        self._live = [one.holder.values() if isinstance(one.holder, dict) else one.holder for one in self._containers]
        tables = [place for place, one in enumerate(self._containers) if _is_table(one)]
        self._places = [*range(len(self._live)), *tables]
        self._live += [self._containers[place].holder.keys() for place in tables]
        self._saved = [list(values) for values in self._live]
        self._items = [list(one.items()) for one in self._containers]
        self._all = list(itertools.chain.from_iterable(self._saved))
        self._lengths = list(map(len, self._saved))
        self._owners = [place for place, values in zip(self._places, self._saved) for _ in values]

    def changes(self) -> Iterator[Change]:
        for container, items in self._changed() if self._containers or self._empty else ():
            if not container.is_mapping and (len(container.holder) != len(items) or isinstance(container.holder, set)):
                yield Change(Slot(container, WHOLE), items)
                continue
            before, now = dict(items), dict(container.items())
            has_names = all(isinstance(key, str) for key in before.keys() ^ now.keys())  # hooks have numbers
            if not has_names or (_is_table(container) and _is_reordered(before, now)):
                yield Change(Slot(container, WHOLE), items)
                continue
            for key in {**before, **now}:
                if not _is_same(before.get(key, MISSING), now.get(key, MISSING)):
                    yield Change(Slot(container, key), before.get(key, MISSING))

    def take(self) -> list[tuple[Container, list[tuple[Any, Any]]]]:
        """Gives the containers their earlier contents. Returns those that they had, for `refill`."""
        changed = self._changed()
        taken = [(container, list(container.items())) for container, _ in changed]
        for container, items in changed:
            refill(container, items)
        return taken

    def _changed(self) -> list[tuple[Container, list[tuple[Any, Any]]]]:
        if list(map(len, self._live)) == self._lengths:
            differs = map(operator.is_not, itertools.chain.from_iterable(self._live), self._all)
            places: Iterable[int] = dict.fromkeys(itertools.compress(self._owners, differs))
        else:
            places = dict.fromkeys(itertools.compress(self._places, map(_differ, self._live, self._saved)))
        filled = [one for one in self._empty if one.holder] if any(self._empty_holders) else []
        return [*((self._containers[i], self._items[i]) for i in places), *((one, []) for one in filled)]


class Snapshot:
    """A new replica's state. `initial` has the values of its `tensors`, which all replicas share."""

    def __init__(
        self, inside: Reach, tensors: Mapping[str, tuple[Slot, Tensor]], initial: Mapping[str, Tensor]
    ) -> None:
        self.containers = Containers(inside.containers)
        self._tensors = [(name, *one, initial[name], compat.version_of(one[1])) for name, one in tensors.items()]
        self._known = set(map(id, inside.objects.values())) if inside.opaque else set()
        self._opaque = [(slot, one, self._digest(one)) for slot, one in inside.opaque]

    def changes(self, skipped: Collection[str], thorough: bool) -> Iterator[Change]:
        """`skipped` names tensors whose contents aren't compared."""
        yield from self.containers.changes()
        yield from self.changed_contents(skipped, thorough)

    def changed_contents(self, skipped: Collection[str], thorough: bool) -> Iterator[Change]:
        """Like `changes`, but only within tensors and opaque objects."""
        for name, slot, one, initial, version in self._tensors:
            if name not in skipped and not one.is_meta:
                if not (are_same(one, initial) if is_dense(one) else compat.version_of(one) == version):
                    yield Change(slot, initial, one, name)
        for slot, value, digest in self._opaque:
            if (thorough or digest[0] <= _QUICK_BYTES) and self._digest(value) != digest:
                yield Change(slot, None, value)

    def _digest(self, value: Any) -> tuple[int, Any]:
        stream = io.BytesIO()
        pickler = _Digester(stream)
        pickler.root, pickler.known = value, self._known
        try:
            pickler.dump(value)
        except Exception:
            return 0, isinstance(value, Iterator) and position(value)
        return stream.tell(), hash(stream.getvalue())


class _Digester(pickle.Pickler):
    root: Any
    known: set[int]

    def persistent_id(self, value: Any) -> int | None:
        is_known = id(value) in self.known or isinstance(value, (type, types.FunctionType))
        return id(value) if is_known and value is not self.root else None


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


def viewed_tensor(array: Any) -> Tensor | None:
    """Returns the part of a tensor that a NumPy array views, as after `.numpy()`. Returns None for other values."""
    if type(array) is not numpy.ndarray or array.size == 0 or min(array.strides, default=0) < 0:
        return None
    base: Any = array
    while isinstance(base, numpy.ndarray) and base.dtype == array.dtype:
        base = base.base
    if not isinstance(base, Tensor):
        return None
    offset = base.storage_offset() + (array.ctypes.data - base.data_ptr()) // array.itemsize
    return base.detach().as_strided(array.shape, [one // array.itemsize for one in array.strides], offset)


def same_bits(one: Tensor, other: Tensor) -> bool:
    """Compares two tensors of the same shape and type."""
    if one.is_cpu and other.is_cpu and one.is_contiguous() and other.is_contiguous():
        return _memcmp(one.data_ptr(), other.data_ptr(), one.numel() * one.element_size()) == 0
    if one.numel() == 0:
        return True
    first, second = (tensor.resolve_conj().contiguous().view(-1).view(torch.uint8) for tensor in (one, other))
    return first.shape == second.shape and holds("same bits", (first == second.to(first.device)).all())


def are_same(one: Tensor, other: Tensor) -> bool:
    """Whether two dense tensors have the same shape, type and bits."""
    return (one.shape, one.dtype) == (other.shape, other.dtype) and same_bits(one.detach(), other.detach())


def write(tensor: Tensor, values: Tensor) -> None:
    """Gives a tensor these values, in its own memory if possible, so that its views get them too."""
    if not is_dense(tensor):
        with torch.no_grad():
            tensor.copy_(values)
    elif (tensor.shape, tensor.dtype) == (values.shape, values.dtype) and 0 not in tensor.stride():
        tensor.data.copy_(values)
    else:
        tensor.data = values.to(tensor.device, copy=True)


def _is_table(one: Container) -> bool:
    """Whether it is a dict whose keys and order may be data, unlike those of a module's attributes."""
    return isinstance(one.holder, dict) and not one.is_registry and "_parameters" not in one.holder


def _is_reordered(before: dict[Any, Any], now: dict[Any, Any]) -> bool:
    return [hash(key) for key in before | now if key in now] != list(map(hash, now))  # keys may be tensors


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


def refill(container: Container, items: list[tuple[Any, Any]]) -> None:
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
