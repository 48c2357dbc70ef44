"""The folder of a temporary result, which lasts as long as the result."""

from __future__ import annotations

import multiprocessing.util
import pathlib
import shutil
import tempfile
from collections.abc import Mapping
from typing import Any

_LAST = -100  # the priority of an exit handler that runs after multiprocessing has joined its children


class TemporaryFolder:
    """Deletes a folder with this object, or when the process exits. Only the process that has made the object does.

    Copies are the object itself. A pickle holds the files, and loading it makes a new folder."""

    def __init__(self, path: str) -> None:
        self.path = pathlib.Path(path)
        # Unlike `atexit`, this also runs in the workers of a pool. It does nothing in a fork.
        multiprocessing.util.Finalize(self, shutil.rmtree, (path, True), exitpriority=_LAST)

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
