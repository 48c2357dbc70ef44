"""Every public header compiles on its own, and every header of a module's folder is public or marked private.

A header is public when its module's HEADERS names it. A private header is one that only its own module includes; it is
left out of HEADERS.

Headers share most of their includes, so the compiler is started only once. After parsing a header, it forks once for
each header that includes it (branches.c), and each child continues with its own header. A child has parsed nothing that
its header doesn't include, so a header that it accepts also compiles alone.
"""

import collections
import json
import os
import pathlib
import re
import shlex
import subprocess
import tempfile
from collections.abc import Collection, Iterator

import kept
import tree

RULE = "headers"
PLACE = re.compile(r"^(?P<file>/[^:\n]+):(?P<line>\d+):\d+: error: (?P<what>.*?)(?: \[[\w,-]+\])?$", re.MULTILINE)

Branch = str | tuple[str, ...]  # the next header to parse: one of ours, or the last of these library headers


def check(root: pathlib.Path, build: pathlib.Path | None = None) -> Iterator[tree.Finding]:
    yield from private_headers_used_elsewhere(root)
    includes, clean = tree.Includes(root), kept.Clean(RULE)
    options = _options(build or root / "build" / "tidy")
    keys = {name: _key(includes, name, words) for name, words in options.items()}
    alike = collections.defaultdict(list)
    for name in sorted(options):
        if keys[name] not in clean:
            alike[tuple(options[name])].append(name)
    for words, names in alike.items():
        branches = Branches(includes, options)
        for name in names:
            branches.add(name)
        findings, good = branches.compile(names, words)
        yield from findings
        for name in good:
            clean.add(keys[name])


def _options(build: pathlib.Path) -> dict[str, list[str]]:
    """Return the flags with which CMake compiles each public header alone, from its module's PUBLIC dependencies."""
    found = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        if name := re.search(r"_verify_interface_header_sets/(.+\.h)\.cxx$", entry["file"]):
            words = shlex.split(entry["command"].replace("-isystem ", "-isystem"))
            found[name[1]] = [word for word in words if word.startswith(("-D", "-I", "-isystem", "-std"))]
    return found


def _key(includes: tree.Includes, name: str, words: list[str]) -> str:
    texts = [tree.read(includes.root, file) for file in sorted(includes.all(name)) if not file.startswith("<")]
    return kept.digest(name, " ".join(words).replace(str(includes.root), ""), *texts)


class Branches:
    """The order in which the compiler reads headers."""

    def __init__(self, includes: tree.Includes, public: Collection[str]):
        self.includes = includes
        self.sizes = {name: len(includes.all(name)) for name in public}
        self.uses = collections.Counter(
            file for name in public for file in includes.all(name) if file.startswith("<"))
        self.after: dict[Branch, list[Branch]] = {(): []}

    def add(self, branch: Branch) -> None:
        if branch not in self.after:
            self.after[branch] = []
            before = self._before(branch)
            self.add(before)
            self.after[before].append(branch)

    def _before(self, branch: Branch) -> Branch:
        """Return the included public header that has the most includes itself, or else the library headers."""
        if isinstance(branch, tuple):
            return branch[:-1]
        included = self.includes.all(branch) - {branch}
        libraries = sorted(included & self.uses.keys(), key=lambda file: (-self.uses[file], file))
        return max(included & self.sizes.keys(), key=lambda name: (self.sizes[name], name), default=tuple(libraries))

    def compile(self, names: list[str], words: tuple[str, ...]) -> tuple[list[tree.Finding], list[str]]:
        """Return the compiler's findings, and the headers that have none."""
        with tempfile.TemporaryDirectory() as place:
            folder = pathlib.Path(place)
            files = self._write(folder, names)
            library = folder / "branches.so"
            source = pathlib.Path(__file__).with_name("branches.c")
            subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source], check=True)
            os.mkfifo(folder / "free")
            free = os.open(folder / "free", os.O_RDWR)
            os.write(free, b"x" * ((os.cpu_count() or 1) - 1))
            # With a minimal set of checks, clang-tidy serves as the compiler.
            result = subprocess.run([*kept.clang_tidy(), "--quiet", "--checks=-*,misc-definitions-in-headers",
                                     folder / "all.cpp", "--", *words], capture_output=True, text=True,
                                    env={**os.environ, "LD_PRELOAD": str(library), "BRANCHES": place})
            os.close(free)
            ended = dict(line.split() for line in (folder / "ended").read_text().splitlines() if " " in line.strip())
        root = self.includes.root
        findings = {tree.Finding(os.path.relpath(match["file"], root), int(match["line"]), RULE, match["what"])
                    for match in PLACE.finditer(result.stdout)}
        for name in names:
            if files[name] not in ended:
                findings.add(tree.Finding(name, 0, RULE, "the compiler gave up: " + result.stderr.strip()[-300:]))
        return sorted(findings), [name for name in names if ended.get(files[name]) == "0"]

    def _write(self, folder: pathlib.Path, names: list[str]) -> dict[Branch, str]:
        """Write one file per branch, which includes its header and then the branches that follow it."""
        files: dict[Branch, str] = {branch: f"{number}.branch" for number, branch in enumerate(self.after)}
        files[()] = "all.cpp"
        for branch, after in self.after.items():
            own = [f"#include {branch[-1]}" if isinstance(branch, tuple) else f'#include "{branch}"'] if branch else []
            ends = ["end" if branch in names else "quit"] if branch else []
            lines = own + [f'#include "{folder}/{file}"' for file in [*(files[next_] for next_ in after), *ends]]
            (folder / files[branch]).write_text("\n".join(lines) + "\n")
        (folder / "end").touch()
        return files


def private_headers_used_elsewhere(root: pathlib.Path) -> Iterator[tree.Finding]:
    """A header outside every HEADERS list may be included from its own module, from tests and benchmarks only."""
    owners, includes = tree.Owners(tree.modules(root)), tree.Includes(root)
    private = {name: owners.folder(name) for name in tree.tracked(root, ".h") if not owners.is_public(name)}
    for name in tree.tracked(root, ".h", ".cpp"):
        for included in includes.of(name):
            folder = private.get(included)
            if folder and owners.of(name) != owners.of(included) and not name.startswith(("tests/", "bench/")):
                line = tree.read(root, name).split(f'"{included}"')[0].count("\n") + 1
                yield tree.Finding(name, line, RULE, f"{included} is private: its module's HEADERS doesn't name it")
