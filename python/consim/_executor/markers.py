"""The file in a sweep's folder whose removal stops the sweep's tasks (python/engine/stop_request.h).

A caller that is killed can't remove it. So the caller holds a lock on it, which the kernel releases when that process
ends, and a worker that then gets the lock removes the file. Only workers on the caller's machine do so, since some
network file systems grant each machine its own locks.

    marker = Marker(folder)       # in the caller
    marker.create()
    watch(str(marker.path))       # in a task
"""

from __future__ import annotations

import contextlib
import fcntl
import functools
import os
import pathlib
import threading
import uuid
from typing import BinaryIO

_KERNEL = pathlib.Path("/proc/sys/kernel/random/boot_id")  # unlike a host name, it identifies the keeper of the locks

_locked: dict[pathlib.Path, BinaryIO] = {}


class Marker:
    """Exists from `create` until `remove`."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.path = folder / f".sweep-{uuid.uuid4().hex}"

    def create(self) -> None:
        file = _locked[self.path] = open(self.path, "wb", buffering=0)
        with contextlib.suppress(OSError):  # without locks or space, it stays empty, and no worker removes it
            fcntl.flock(file, fcntl.LOCK_EX)
            file.write(_KERNEL.read_bytes())

    def remove(self) -> None:
        self.path.unlink(missing_ok=True)
        if file := _locked.pop(self.path, None):
            file.close()


@functools.cache
def watch(marker: str) -> None:
    """Starts one thread per process that removes the marker when its caller has ended."""
    threading.Thread(target=_remove_after_caller, args=(marker,), name="consim marker", daemon=True).start()


def _remove_after_caller(marker: str) -> None:
    with contextlib.suppress(OSError), open(marker, "rb", buffering=0) as file:
        if file.read() == _KERNEL.read_bytes():
            fcntl.flock(file, fcntl.LOCK_SH)
            os.unlink(marker)


def _leave_in_fork() -> None:
    """A fork would keep its parent's locks, and lacks its threads."""
    while _locked:
        _locked.popitem()[1].close()
    watch.cache_clear()


os.register_at_fork(after_in_child=_leave_in_fork)
