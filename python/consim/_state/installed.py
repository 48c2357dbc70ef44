"""Decides whether a file is the user's code, or belongs to an installed package, to Python or to consim.

A file is installed if the metadata of a distribution in a folder or zip archive above it lists it. The files of an
editable install, and those beside a mere egg-info, are the user's. Everything in a site directory is installed, since
system package managers may leave no list of files."""

from __future__ import annotations

import contextlib
import csv
import functools
import json
import os
import pathlib
import posixpath
import site
import sys
import sysconfig
from collections.abc import Iterator
from importlib import metadata
from typing import Any

_SITE_NAMES = {"site-packages", "dist-packages"}
_BUNDLED = (sysconfig.get_path("stdlib"), os.path.dirname(os.path.dirname(__file__)))  # Python and consim
_PREFIXES, _FORMER_PREFIXES = ("<frozen", *(one + os.sep for one in _BUNDLED)), ("<frozen", *_BUNDLED)


class _Rules:
    """Earlier releases decided by the path alone. Their results and checkpoints are read by that former rule."""

    def __init__(self) -> None:
        self._blocks: list[bool] = []

    @property
    def is_former(self) -> bool:
        return self._blocks[-1:] == [True]

    @contextlib.contextmanager
    def using(self, former: bool) -> Iterator[None]:
        """Selects a rule for the whole process, since the engine's threads must follow it too."""
        self._blocks.append(former)
        try:
            yield
        finally:
            del self._blocks[len(self._blocks) - 1 - self._blocks[::-1].index(former)]

    def choose(self, current: bool, former: bool) -> bool:
        return former if self.is_former else current


rules = _Rules()


def is_installed(path: str) -> bool:
    """Whether a file or a package's folder comes from an installed distribution."""
    return rules.choose(_is_installed(path), "-packages" + os.sep in path)


def is_library_file(file: str) -> bool:
    """Whether a file is installed, or is part of Python or consim."""
    return rules.choose(file.startswith(_PREFIXES), file.startswith(_FORMER_PREFIXES)) or is_installed(file)


def is_library(kind: type) -> bool:
    """Whether a class comes from Python or from an installed package."""
    name = kind.__module__ or ""
    if name in ("__main__", "__mp_main__"):  # in an executor's worker, that module's file is the executor's
        return False
    return is_library_module(sys.modules[name]) if name in sys.modules else "." in name


def is_library_module(module: Any) -> bool:
    """A package without __init__.py is a library if none of its folders is the user's."""
    if file := getattr(module, "__file__", None):
        return is_library_file(file)
    if found := [is_library_file(os.path.join(one, "")) for one in getattr(module, "__path__", ())]:
        return rules.choose(all(found), found[0])
    return getattr(module, "__spec__", None) is not None or "." in getattr(module, "__name__", "")


@functools.cache
def _is_installed(path: str) -> bool:
    if not path or path.startswith("<"):  # code without a file
        return False
    given, real = pathlib.Path(os.path.abspath(path)), pathlib.Path(os.path.realpath(path))
    if not _SITE_NAMES.isdisjoint(real.parts[:-1]) or str(real).startswith(_site_directories()):
        return True
    return any(_is_listed(one, root) for one in {given, real} for root in one.parents)


@functools.cache
def _site_directories() -> tuple[str, ...]:
    return tuple(os.path.realpath(one) + os.sep for one in [*site.getsitepackages(), site.getusersitepackages()])


def _is_listed(path: pathlib.Path, root: pathlib.Path) -> bool:
    try:
        paths, packages = _installed_in(str(root), root.stat().st_mtime_ns)
    except (OSError, ValueError):  # a folder within an archive, for example
        return False
    parts = path.parts[len(root.parts) :]
    return "/".join(parts) in paths or parts[0].removesuffix(".py") in packages


@functools.lru_cache(maxsize=1024)
def _installed_in(root: str, _modified: int) -> tuple[set[str], set[str]]:
    """Returns the installed files and folders, and the top-level names of distributions that don't list theirs."""
    paths: set[str] = set()
    packages: set[str] = set()
    for one in metadata.distributions(path=[root]):
        with contextlib.suppress(OSError, ValueError, AttributeError, csv.Error):  # damaged metadata lists nothing
            if json.loads(one.read_text("direct_url.json") or "{}").get("dir_info", {}).get("editable"):
                continue
            if files := _files_of(one):
                paths.update(files)
            elif one.read_text("INSTALLER"):
                packages.update((one.read_text("top_level.txt") or "").split())
    folders = paths
    while folders := set(map(posixpath.dirname, folders)) - paths:
        paths |= folders
    return paths, packages


def _files_of(distribution: metadata.Distribution) -> list[str]:
    """`Distribution.files` is much slower, and also lists the sources of a project that isn't installed."""
    rows = csv.reader((distribution.read_text("RECORD") or "").splitlines())
    of_egg_info = (distribution.read_text("installed-files.txt") or "").splitlines()
    return [row[0] for row in rows if row] + [one[3:] for one in of_egg_info if one.startswith("../")]
