"""Opens a result with h5py, such that HDF5 opens no other file and loads no filter for it."""

from __future__ import annotations

import contextlib
import pathlib
import shutil
import tempfile
from collections.abc import Iterator
from typing import Any

import h5py

from consim import _engine

_checked: dict[pathlib.Path, tuple[int, ...]] = {}  # the version of each file that has passed the check


def source(path: pathlib.Path) -> contextlib.AbstractContextManager[Any]:
    """Returns the path, or a file object if the file system has no locks: HDF5 doesn't lock file objects."""
    return contextlib.nullcontext(path) if _engine.supports_locks(str(path)) else path.open("rb", buffering=0)


@contextlib.contextmanager
def opened(path: pathlib.Path) -> Iterator[h5py.File]:
    """Yields the open file. Raises InputError if it has links, or datasets that need other files."""
    status = path.stat()
    version = status.st_ino, status.st_size, status.st_ctime_ns
    with source(path) as readable, h5py.File(readable, "r") as file:
        if _checked.get(path) != version:
            _require_own_data(file, path)
            _checked[path] = version
        yield file


@contextlib.contextmanager
def repaired_copy(path: pathlib.Path) -> Iterator[pathlib.Path]:
    """h5py can't open the file of a run that was killed during a write. Raises InputError if it is beyond repair."""
    _engine.status(str(path))  # rejects other files before they are copied
    with tempfile.TemporaryDirectory() as folder:
        copy = shutil.copyfile(path, pathlib.Path(folder, path.name))
        _engine.repair(str(copy))
        yield copy


def _require_own_data(file: h5py.File, path: pathlib.Path) -> None:
    names: list[bytes] = []
    file.id.links.visit(names.append)
    for name in names:
        if file.id.links.get_info(name).type != h5py.h5l.TYPE_HARD or _needs_others(h5py.h5o.open(file.id, name)):
            shown = name.decode(errors="replace")
            raise _engine.InputError(f"{path}: /{shown} is stored in a way that result files don't use")


def _needs_others(member: Any) -> bool:
    if not isinstance(member, h5py.h5d.DatasetID):
        return False
    storage = member.get_create_plist()
    filters = [storage.get_filter(i)[0] for i in range(storage.get_nfilters())]
    has_plugin = max(filters, default=0) > h5py.h5z.FILTER_SCALEOFFSET
    return bool(storage.get_layout() == h5py.h5d.VIRTUAL or storage.get_external_count() or has_plugin)
