"""The folder of a temporary result, which lasts as long as somebody can use it."""

from __future__ import annotations

import contextlib
import glob
import multiprocessing.util
import os
import pathlib
import shutil
import tempfile
import weakref
from collections.abc import Callable, Mapping
from typing import Any

_LAST = -100  # the priority of an exit handler that runs after multiprocessing has joined its children

Removal = Callable[[], Any]  # deletes one folder
_held: dict[Removal, set[str] | None] = {}  # from a folder's first fork on, the older children, which don't have it
_dropped: dict[Removal, set[str]] = {}  # the children that may still use a folder


class TemporaryFolder:
    """Deletes a folder with this object, or when the process exits. Only the process that has made the object does.

    If a fork that has inherited the folder is still running, it is deleted with a later folder or at the exit.
    Copies are the object itself. A pickle holds the files, and loading it makes a new folder."""

    def __init__(self, path: str) -> None:
        self.path = pathlib.Path(path)
        # Unlike `atexit`, this also runs in the workers of a pool. It does nothing in a fork.
        remove = multiprocessing.util.Finalize(None, shutil.rmtree, (path, True), exitpriority=_LAST)
        _held[remove] = None
        weakref.finalize(self, _drop, remove).atexit = False

    def __deepcopy__(self, memo: dict[int, Any]) -> TemporaryFolder:
        return self

    def __reduce__(self) -> tuple[Any, ...]:
        files = (one for one in self.path.rglob("*") if one.is_file())
        return _unpacked, ({str(one.relative_to(self.path)): one.read_bytes() for one in files},)


def _unpacked(files: Mapping[str, bytes]) -> TemporaryFolder:
    folder = TemporaryFolder(tempfile.mkdtemp(prefix="consim-"))
    for name, content in files.items():
        (folder.path / name).parent.mkdir(parents=True, exist_ok=True)
        (folder.path / name).write_bytes(content)
    return folder


def _children() -> set[str]:
    """Returns the IDs of the running children of this process. Not every kernel has a file that lists them."""
    found = set()
    for name in glob.glob("/proc/[0-9]*/stat"):
        with contextlib.suppress(OSError, ValueError), open(name, "rb") as file:
            state, parent = file.read().rpartition(b")")[2].split()[:2]
            if int(parent) == os.getpid() and state != b"Z":
                found.add(name.split("/")[2])
    return found


def _before_fork() -> None:
    if unshared := [remove for remove, children in _held.copy().items() if children is None]:
        _held.update(dict.fromkeys(unshared, _children()))


def _drop(remove: Removal) -> None:
    """Removes this folder and those that were dropped earlier, unless a child that may have inherited them is alive."""
    older = _held.pop(remove)
    alive = _children() if older is not None or _dropped else set()
    _dropped[remove] = set() if older is None else alive - older
    for one, heirs in _dropped.copy().items():
        if not heirs & alive:
            _dropped.pop(one, None)
            one()


os.register_at_fork(before=_before_fork)
