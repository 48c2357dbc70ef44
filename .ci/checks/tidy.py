"""Runs clang-tidy with .clang-tidy on every source of consim, except those that include LibTorch.

LibTorch 1.13's headers don't compile with clang in C++23; tests are left out because they would take most of the time.
Sources are checked in the preset's unity translation units, since parsing their shared headers dominates the time.

HDF5's 64-bit integers are `unsigned long long` in some versions and `unsigned long` in others. The build covers the
installed version's type, so this check uses the other one.
"""

import concurrent.futures
import json
import os
import pathlib
import re
import subprocess
from collections.abc import Iterator

import kept
import tree

RULE = "tidy"
PLACE = re.compile(r"^(?P<file>/[^:\n]+):(?P<line>\d+):\d+: (?:warning|error): (?P<what>.*)$")
LEFT_OUT = ("tests/", "bench/")
HDF5_TYPE = re.compile(r"^(\s*typedef )([\w ]+?)( +(hsize_t|hssize_t|haddr_t);)", re.MULTILINE)


def check(root: pathlib.Path, build: pathlib.Path | None = None) -> Iterator[tree.Finding]:
    build = build or root / "build" / "tidy"
    includes, clean = tree.Includes(root), kept.Clean(RULE)
    work = []
    for name, command in sources(root, build):
        key = _key(includes, name, command)
        if key not in clean:
            work.append((name, command, key))
    work.sort(key=lambda item: _size(includes, item[0]), reverse=True)  # so that all cores end at about the same time
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for key, findings in pool.map(lambda item: (item[2], _tidy(root, build, item[0], item[1])), work):
            yield from findings
            if not findings:
                clean.add(key)


def sources(root: pathlib.Path, build: pathlib.Path) -> Iterator[tuple[str, str]]:
    """List the name and compile command of each source or unity unit that clang can parse."""
    known = set(tree.tracked(root, ".cpp"))
    for entry in json.loads((build / "compile_commands.json").read_text()):
        is_unit = "/Unity/unity_" in entry["file"]
        name = os.path.relpath(entry["file"], root)
        place = os.path.relpath(entry["file"], build if is_unit else root)
        if (is_unit or name in known) and not place.startswith(LEFT_OUT) and "torch/csrc" not in entry["command"]:
            yield name, entry["command"]


def _parts(includes: tree.Includes, name: str) -> list[str]:
    """Return the includes of a source. A unity unit includes its sources by absolute path."""
    return [os.path.relpath(file, includes.root) if file.startswith("/") else file for file in includes.of(name)]


def _size(includes: tree.Includes, name: str) -> int:
    sources = [file for file in [name, *_parts(includes, name)] if file.endswith(".cpp")]
    return sum(len(tree.read(includes.root, file)) for file in sources)


def _key(includes: tree.Includes, name: str, command: str) -> str:
    """Return a digest of every input that the result depends on."""
    files = sorted(file for file in includes.all(name, *_parts(includes, name)) if not file.startswith(("<", "/")))
    texts = [tree.read(includes.root, file) for file in [".clang-tidy", *files] if (includes.root / file).is_file()]
    return kept.digest(*(text.replace(str(includes.root), "") for text in [name, command, *texts]))


def _tidy(root: pathlib.Path, build: pathlib.Path, name: str, command: str) -> list[tree.Finding]:
    options = []
    if hdf5 := re.search(r"-isystem (\S*hdf5\S*)", command):
        options = ["--extra-arg=-include", f"--extra-arg={_other_types(pathlib.Path(hdf5[1]), build)}"]
    result = subprocess.run([*kept.clang_tidy(), "-p", str(build), "--quiet", *options, str(root / name)],
                            cwd=root, capture_output=True, text=True)
    findings = [tree.Finding(os.path.relpath(match["file"], root), int(match["line"]), RULE, match["what"])
                for match in map(PLACE.match, result.stdout.splitlines()) if match]
    if result.returncode != 0 and not findings:
        output = (result.stdout + result.stderr).strip()
        findings.append(tree.Finding(name, 0, RULE, "clang-tidy failed: " + output[-300:]))
    return findings


def _other_types(hdf5: pathlib.Path, build: pathlib.Path) -> pathlib.Path:
    """Provide a variant of HDF5's base header whose 64-bit integers have the other type."""
    def other(match: re.Match[str]) -> str:
        sign = "" if match[4] == "hssize_t" else "unsigned "
        return match[1] + sign + ("long" if "long long" in match[2] else "long long") + match[3]

    copy = build / "H5public.h"
    text = HDF5_TYPE.sub(other, (hdf5 / "H5public.h").read_text())
    if not copy.is_file() or copy.read_text() != text:
        copy.write_text(text)
    return copy
