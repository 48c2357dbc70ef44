"""Hides the calls of a step that a plain training loop wouldn't make, such as trial steps, from the user's records.

    with rehearsal():
        step(model, batch)      # its output is skipped (muting.py), and what it changes outside the model is undone

What it sends to a socket, a database or a queue can't be hidden, since the step may need the answer."""

from __future__ import annotations

import collections
import contextlib
import logging
import math
import threading
import types
from collections.abc import Iterator
from typing import Any

import numpy
from torch import Tensor

from consim._state import muting, reach
from consim._state.footprint import Footprint
from consim._state.snapshot import Change, Containers, are_same, is_dense, write
from consim._torch import torch_state

_CONTAINERS = (dict, list, set, collections.deque)
_LEAVES = (*reach.PLAIN, *reach.GENERATORS, Tensor, numpy.ndarray, numpy.dtype, type, types.FunctionType)
_NATIVE = 1 << 8  # the flag of classes that are written in C
_MAX_ELEMENTS = 1 << 24  # larger arrays are data


class Rehearsal:
    """Calling it returns the context manager."""

    def __init__(self, code: Footprint) -> None:
        self._code, self._functions, self._skipped = code, code.functions if code.foreign else [], set[str]()
        self._changeable, self._handles = code.changeable()

    def unmute(self) -> bool:
        """Lets code that has failed write its output from now on. Returns whether that makes a difference."""
        has_skipped, self._functions, self._skipped = bool(self._skipped), [], set()
        return has_skipped

    @contextlib.contextmanager
    def __call__(self) -> Iterator[None]:
        if not _is_alone():
            yield
            return
        objects = [*self._changeable, *(part for one in self._handles for part in _parts_of(one))]
        holders: list[Any] = [one for one in objects if isinstance(one, _CONTAINERS)]
        holders += [self._code.variables, *(fields for one in objects for fields in reach.fields_of(one))]
        before = Containers((reach.Container("", one, "") for one in holders), max_items=math.inf)
        arrays = [(one, _copy(one)) for one in objects if _is_small_array(one)]
        try:
            with muting.muted(self._functions, self._skipped):
                yield
        finally:
            if _is_alone():
                kept = [(one.slot, one.value) for one in before.changes() if _is_setup(one)]
                before.take()
                for slot, value in kept:
                    slot.set(value)
                for array, values in arrays:
                    _restore(array, values)


def _is_alone() -> bool:
    """The runs of a thread pool share their records, so none of them may undo anything."""
    return threading.current_thread() is threading.main_thread() or torch_state.state.runs == 1


def _is_setup(change: Change) -> bool:
    """Whether it has flipped a flag, or made an object such as a writer. The code must not do that a second time."""
    if change.initial is None or change.initial is reach.MISSING:
        return change.value is True or not isinstance(change.value, (*_LEAVES, *_CONTAINERS, tuple))
    return isinstance(change.initial, bool)


def _parts_of(handle: Any) -> list[Any]:
    """Returns the parts of a library's object, or nothing if it has a file, a thread or other native state."""
    found = {id(handle): handle}
    for one in (pending := [handle]):
        if isinstance(one, (*_CONTAINERS, tuple, frozenset)):
            parts = list(one.values() if isinstance(one, dict) else one)
        elif isinstance(one, _LEAVES):
            continue
        elif isinstance(one, types.MethodType):
            parts = [one.__self__]
        elif isinstance(one, logging.Logger) or any(base.__flags__ & _NATIVE for base in type(one).__mro__[:-1]):
            return []
        else:
            parts = [part for fields in reach.fields_of(one) for _, part in fields.items()]
        pending += [found.setdefault(id(part), part) for part in parts if id(part) not in found]
    return [one for one in pending if not isinstance(one, (type, types.FunctionType, types.MethodType))]


def _is_small_array(value: Any) -> bool:
    if isinstance(value, Tensor):
        return is_dense(value) and not value.is_meta and value.numel() <= _MAX_ELEMENTS
    return isinstance(value, numpy.ndarray) and value.flags.writeable and value.size <= _MAX_ELEMENTS


def _copy(array: Any) -> Any:
    return array.detach().clone() if isinstance(array, Tensor) else array.copy()


def _restore(array: Any, values: Any) -> None:
    if isinstance(array, Tensor):
        if not are_same(array, values):
            write(array, values)
    elif array.tobytes() != values.tobytes():
        array[...] = values
