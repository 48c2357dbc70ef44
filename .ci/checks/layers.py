"""The folders of a large module are layers: each includes only itself and the layers before it.

A component is a header with the source of the same name. In run/, at most two components may include each other. None
of the large folders has more than 40 files of its own, apart from scenario files.
"""

import collections
import os
import pathlib
from collections.abc import Iterator

import tree

RULE = "layers"
LAYERS = {  # "" is the folder itself
    "run": ("inputs", "assembly", "resume", "notes", "", "timing", "batch", "results", "answers", "study", "compare"),
    "sim/learning": ("learner", "operations", "schedules", "optimizers", "tasks", ""),
    "sim/cluster": ("nodes", "fabrics", ""),
    "apps": ("mpi", "terminal", "", "batch", "commands"),
}
SHARED = {"run/options.h": "run/assembly"}  # counts as a part of this layer
LARGE = (*LAYERS, "scenarios", "python/consim/launcher")
MAX_FILES, MAX_LOOP = 40, 2


def check(root: pathlib.Path) -> Iterator[tree.Finding]:
    names = tree.tracked(root, ".h", ".cpp")
    for name in names:
        yield from _upward_includes(root, name)
    yield from _loops(tree.Includes(root), [name for name in names if name.startswith("run/")])
    folders = collections.Counter(os.path.dirname(name) for name in tree.tracked(root) if not name.endswith(".toml"))
    for folder, count in folders.items():
        if count > MAX_FILES and any(f"{folder}/".startswith(f"{large}/") for large in LARGE):
            yield tree.Finding(folder, 0, RULE, f"{count} files; a folder has at most {MAX_FILES}")


def _folder(name: str) -> str:
    return SHARED.get(name, os.path.dirname(name))


def _upward_includes(root: pathlib.Path, name: str) -> Iterator[tree.Finding]:
    top = next((top for top in LAYERS if name.startswith(f"{top}/")), None)
    if top is None:
        return
    order = [f"{top}/{layer}".rstrip("/") for layer in LAYERS[top]]
    if _folder(name) not in order:
        yield tree.Finding(name, 1, RULE, "its folder is no layer of the table in .ci/checks/layers.py")
        return
    above = order[order.index(_folder(name)) + 1:]
    for number, line in enumerate(tree.read(root, name).splitlines(), 1):
        match = tree.INCLUDE.match(line)
        if match and match["file"] and _folder(match["file"]) in above:
            yield tree.Finding(name, number, RULE, f"{_folder(name)} may not include {match['file']}")


def _loops(includes: tree.Includes, names: list[str]) -> Iterator[tree.Finding]:
    reaches: dict[str, set[str]] = collections.defaultdict(set)
    for name in names:
        reaches[os.path.splitext(name)[0]] |= {os.path.splitext(one)[0] for one in includes.of(name) if one in names}
    for between in reaches:  # Warshall's transitive closure
        for reached in reaches.values():
            if between in reached:
                reached |= reaches[between]
    for component, reached in reaches.items():
        loop = sorted(other for other in reached if component in reaches[other])
        if len(loop) > MAX_LOOP and component == loop[0]:
            yield tree.Finding(f"{component}.h", 1, RULE, f"these include each other: {', '.join(loop)}")
