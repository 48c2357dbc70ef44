"""Flushes the writers of a run in an executor's worker, and notes its changes that the caller never sees."""

from __future__ import annotations

import collections
import contextlib
import gc
import io
import types
from collections.abc import Iterable, Iterator
from typing import Any

from consim._state.installed import is_library

_CONTAINERS = (dict, list, set, collections.deque)


@contextlib.contextmanager
def watched(copies: Iterable[Any], own: list[Any], notes: list[str]) -> Iterator[None]:
    """Appends to `notes` when the block ends.

    Args:
        copies: The objects that were unpickled.
        own: The worker's own objects that the run uses.
        notes: The notes for the caller.
    """
    owners = [one for one in copies if isinstance(one, types.FunctionType) or not is_library(type(one))]
    before, others = _states(owners), _writers(gc.get_objects())
    try:
        yield
    finally:
        made = [one for key, one in _writers(gc.get_objects()).items() if key not in others]
        for writer in [*made, *_writers(own).values()]:  # a pool's worker exits without flushing them
            with contextlib.suppress(ValueError):  # it is closed
                writer.flush()
        if names := [name for (name, key), now in _states(owners).items() if before.get((name, key), now) != now]:
            notes.append(
                f"the runs change {', '.join(sorted(set(names))[:3])} only in the executor's workers, where each has "
                "its own copy; to record numbers, call consim.log in the step, and read them from the results"
            )
        for file in [one for one in own if isinstance(one, io.IOBase) and "w" in str(getattr(one, "mode", ""))][:1]:
            notes.append(f"the executor's workers may overwrite each other's output in {file!r}; use the mode \"a\"")


def _writers(objects: list[Any]) -> dict[int, Any]:
    """Returns the files and the objects of libraries that can be flushed and closed, by `id`."""
    kinds = {kind for kind in set(map(type, objects)) if {"flush", "close"} <= set(dir(kind)) and is_library(kind)}
    return {id(one): one for one in objects if type(one) in kinds}


def _states(owners: list[Any]) -> dict[tuple[str, int], Any]:
    """Returns the numbers and the lengths of the containers that these functions and objects hold, except caches."""
    states: dict[tuple[str, int], Any] = {}
    for owner in owners:
        for name, value in _variables(owner).items():
            is_record = "cache" not in name.lower() and not name.endswith("__")
            if is_record and isinstance(value, (int, float, *_CONTAINERS)):
                states[name, id(owner)] = len(value) if isinstance(value, _CONTAINERS) else repr(value)
    return states


def _variables(owner: Any) -> dict[str, Any]:
    if not isinstance(owner, types.FunctionType):
        return {f"{type(owner).__name__}.{name}": one for name, one in getattr(owner, "__dict__", {}).items()}
    found = {name: owner.__globals__.get(name) for name in owner.__code__.co_names}
    for name, cell in zip(owner.__code__.co_freevars, owner.__closure__ or ()):
        with contextlib.suppress(ValueError):  # it is empty
            found[name] = cell.cell_contents
    return found
