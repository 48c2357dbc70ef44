"""Shared by all rules: the tracked files of a checkout, its modules, and the type of a finding."""

import dataclasses
import os
import pathlib
import re
import subprocess

INCLUDE = re.compile(r'\s*#\s*include\s*(?:"(?P<file>[^"]+)"|<(?P<library>[^>]+)>)')


@dataclasses.dataclass(frozen=True, order=True)
class Finding:
    file: str
    line: int
    rule: str
    what: str

    def __str__(self) -> str:
        return f"{self.file}:{self.line}: {self.rule}: {self.what}"


@dataclasses.dataclass
class Module:
    """One call of consim_add_module: paths are relative to the checkout."""

    name: str
    listfile: str
    headers: list[str]
    sources: list[str]
    links: list[str]


def tracked(root: pathlib.Path, *suffixes: str) -> list[str]:
    """Return the files that git tracks or doesn't ignore, as paths relative to the checkout."""
    listed = subprocess.run(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
        cwd=root, check=True, capture_output=True, text=True).stdout
    names = sorted(name for name in set(listed.split("\0")) if name)
    return [name for name in names
            if (not suffixes or name.endswith(suffixes)) and (root / name).is_file()]


def read(root: pathlib.Path, name: str) -> str:
    return (root / name).read_text(encoding="utf-8", errors="replace")


class Includes:
    """The include graph. Files of the checkout are named by path, and library headers like "<vector>"."""

    def __init__(self, root: pathlib.Path):
        self.root = root
        self._direct: dict[str, list[str]] = {}

    def of(self, name: str) -> list[str]:
        if name not in self._direct:
            text = read(self.root, name) if (self.root / name).is_file() else ""
            found = filter(None, map(INCLUDE.match, text.splitlines()))
            self._direct[name] = [match["file"] or f"<{match['library']}>" for match in found]
        return self._direct[name]

    def all(self, *names: str) -> set[str]:
        """Return these files and their transitive includes."""
        found, open_ends = set(names), list(names)
        while open_ends:
            new = set(self.of(open_ends.pop())) - found
            found |= new
            open_ends += new
        return found


@dataclasses.dataclass
class Owners:
    """Maps each file to its module."""

    modules: list[Module]

    def of(self, name: str) -> str:
        """The module that lists the file or the source beside it, or the first module of the nearest folder above.

        If no enclosing folder has a module, return the folder's name.
        """
        source = os.path.splitext(name)[0] + ".cpp"
        for module in self.modules:
            if name in module.headers + module.sources or source in module.sources:
                return module.name
        folders = {os.path.dirname(module.listfile): module.name for module in reversed(self.modules)}
        folder = os.path.dirname(name)
        while folder and folder not in folders:
            folder = os.path.dirname(folder)
        top, *rest = name.split("/")
        return folders.get(folder) or (rest[0] if top == "sim" and len(rest) > 1 else top)

    def folder(self, name: str) -> str | None:
        """The folder of the file's module."""
        owner = self.of(name)
        return next((os.path.dirname(module.listfile) for module in self.modules if module.name == owner), None)

    def is_public(self, name: str) -> bool:
        return any(name in module.headers for module in self.modules)


def modules(root: pathlib.Path) -> list[Module]:
    found = []
    for listfile in tracked(root, "CMakeLists.txt"):
        folder = pathlib.PurePosixPath(listfile).parent
        text = re.sub(r"#[^\n]*", "", read(root, listfile))
        lists = re.findall(r"consim_listed_parts\s*\((\S+) (\S+) ([^)]*)\)", text)
        for call in re.finditer(r"consim_add_module\s*\(([^)]*)\)", text):
            module = _module(folder, listfile, call.group(1).split())
            for name, header, parts in lists:
                names = _listed_parts(root, folder, header, parts)
                if f"${{{name}_headers}}" in call.group(1):
                    module.headers += [name + ".h" for name in names]
                if f"${{{name}_sources}}" in call.group(1):
                    module.sources += [name + ".cpp" for name in names]
            found.append(module)
    return found


def _listed_parts(root: pathlib.Path, folder: pathlib.PurePath, header: str, parts: str) -> list[str]:
    """Return the files that consim_listed_parts in cmake/ConsimModule.cmake finds, without suffixes."""
    return re.findall(rf'#include "({parts}/\w+)\.h"', read(root, os.path.normpath(folder / header)))


def _module(folder: pathlib.PurePath, listfile: str, words: list[str]) -> Module:
    lists: dict[str, list[str]] = {kind: [] for kind in ("HEADERS", "SOURCES", "PUBLIC", "PRIVATE", "KIND")}
    current = None
    for word in words[1:]:
        if word in lists:
            current = word
        elif current:
            lists[current].append(word)
    headers, sources = ([os.path.normpath(folder / name) for name in lists[kind]] for kind in ("HEADERS", "SOURCES"))
    return Module(words[0], listfile, headers, sources, lists["PUBLIC"] + lists["PRIVATE"])
