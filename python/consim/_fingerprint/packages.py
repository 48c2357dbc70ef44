"""Fingerprints installed packages by their source files.

An installed package may be the user's own project, so an edit can change the results without changing a version."""

from __future__ import annotations

import contextlib
import pathlib
import sys
import zlib
from collections.abc import Iterable

from consim._fingerprint.evidence import Signal
from consim._fingerprint.installed import is_installed
from consim._fingerprint.source import short_hash

PREFIX = "package."

# Every run uses these. A result records the numerics of consim and PyTorch itself.
FOUNDATIONS = ("consim", "numpy", "torch")


def signals(modules: Iterable[str]) -> dict[str, Signal]:
    """Returns a signal for the top-level package of each named module, except for the standard library."""
    names = sorted({one.partition(".")[0] for one in modules}.difference(FOUNDATIONS))
    sources = {name: _source_files(name) for name in names if name.isidentifier()}
    return {PREFIX + name: Signal(short_hash(map(_checksum, files))) for name, files in sources.items() if files}


def _source_files(package: str) -> list[pathlib.Path]:
    attributes = getattr(sys.modules.get(package), "__dict__", {})
    places = attributes.get("__path__") or [attributes.get("__file__") or ""]
    installed = [pathlib.Path(one) for one in places if is_installed(one)]
    return [file for one in installed for file in (sorted(one.rglob("*.py")) if one.is_dir() else [_container(one)])]


def _container(path: pathlib.Path) -> pathlib.Path:
    """Returns the zip archive that holds a path, or else the path itself."""
    return next((one for one in path.parents if one.is_file()), path)


def _checksum(file: pathlib.Path) -> str:
    with contextlib.suppress(OSError):
        return f"{file.name} {zlib.crc32(file.read_bytes())}"
    return file.name
