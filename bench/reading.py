"""How the time and memory for reading input files scale with their size.

    /usr/bin/python3 bench/reading.py build/release/apps/consim [READER ...]

Each reader gets a tiny file and files with 10^5 and 10^6 nodes, samples or rows; texts have 10 and 100 MB. The cost of
the tiny file is subtracted. An exponent of 1 means linear scaling. Graph edges are sorted by node. In random order, a
million nodes take longer, because they don't fit into the CPU cache. For arrays and texts, the table shows the memory
needed on top of what training needs at its start.
"""

from __future__ import annotations

import json
import math
import os
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator

import numpy

SMALL, SIZES = 5, (10**5, 10**6)
REPEATS = 3
# Measure from a fresh process, because a child's peak memory starts at its parent's.
MEASURE = """
import json, resource, subprocess, sys
subprocess.run(sys.argv[1:], check=True, stdout=subprocess.DEVNULL)
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(json.dumps([used.ru_utime + used.ru_stime, used.ru_maxrss / 1024]))
"""
# Templates for each format: header, node, edge and footer. Nodes are numbered from 1.
GRAPHS = {
    "graphml": (
        '<graphml><graph edgedefault="undirected">\n',
        '<node id="{0}"/>\n',
        '<edge source="{0}" target="{1}"/>\n',
        "</graph></graphml>\n",
    ),
    "gexf": (
        "<gexf><graph><nodes>\n",
        '<node id="{0}"/>\n',
        '<edge source="{0}" target="{1}"/>\n',
        "</graph></gexf>\n",
    ),
    "gml": ("graph [\n", "node [ id {0} ]\n", "edge [ source {0} target {1} ]\n", "]\n"),
    "dot": ("graph {{\n", "", "{0} -- {1};\n", "}\n"),
    "net": ("*Vertices {n}\n", '{0} "{0}"\n', "{0} {1}\n", ""),
    "mtx": ("%%MatrixMarket matrix coordinate pattern symmetric\n{n} {n} {m}\n", "", "{1} {0}\n", ""),
    "csv": ("from,to\n", "", "{0},{1}\n", ""),
}
BETWEEN = {"gexf": "</nodes><edges>\n", "net": "*Edges\n"}
BEHIND = {"gexf": "</edges>"}
QUADRATIC = '[workload]\ndataset = "quadratic"\n'
STEPS = "[run]\nsteps = 2\nevaluate_every_epochs = 0\ntrain_samples_evaluated = 10\n"


def edges(n: int) -> Iterator[tuple[int, int]]:
    """Return the edges of a path in which each node is also linked to the node two steps ahead."""
    return ((i, i + step) for i in range(1, n + 1) for step in (1, 2) if i + step <= n)


def graph(kind: str, n: int) -> list[str]:
    first, node, edge, last = GRAPHS[kind]
    with open(f"graph.{kind}", "w", encoding="ascii") as file:
        file.write(first.format(n=n, m=2 * n - 3))
        file.writelines(node.format(i) for i in range(1, n + 1))
        file.write(BETWEEN.get(kind, ""))
        file.writelines(edge.format(*ends) for ends in edges(n))
        file.write(BEHIND.get(kind, "") + last)
    return scenario(f'[topology]\nfamily = "file"\npath = "graph.{kind}"\n' + QUADRATIC)


def metis(n: int) -> list[str]:
    rows = (" ".join(str(j) for j in (i - 2, i - 1, i + 1, i + 2) if 1 <= j <= n) + "\n" for i in range(1, n + 1))
    pathlib.Path("graph.metis").write_text(f"{n} {2 * n - 3}\n" + "".join(rows), encoding="ascii")
    return scenario('[topology]\nfamily = "file"\npath = "graph.metis"\n' + QUADRATIC)


def scenario(text: str, command: str = "validate") -> list[str]:
    pathlib.Path("a.toml").write_text(text + STEPS, encoding="ascii")
    return [command, "a.toml"]


def mixing(n: int) -> list[str]:
    with open("w.csv", "w", encoding="ascii") as file:
        file.write("row,column,weight\n")
        file.writelines(f"{i},{(i + j) % n},{0.4 if j == 0 else 0.3}\n" for i in range(n) for j in (-1, 0, 1))
    return scenario(f'[topology]\nfamily = "ring"\nnodes = {n}\nmixing = "./w.csv"\n' + QUADRATIC)


def trained(data: str) -> list[str]:
    text = f'[topology]\nfamily = "ring"\nnodes = 2\n[workload]\nbatch_size = 2\n{data}\n'
    return [*scenario(text, "run"), "-o", "a.h5", "--overwrite"]


def arrays(n: int) -> list[str]:
    random = numpy.random.default_rng(1)
    x, y = random.normal(size=(n, 20)).astype("float32"), random.integers(0, 5, n)
    numpy.savez("a.npz", x_train=x, y_train=y, x_test=x[:5], y_test=y[:5])
    return trained('dataset = "arrays"\nfile = "a.npz"\nmodel = { name = "mlp", hidden = [4] }')


def text(n: int) -> list[str]:
    random = numpy.random.default_rng(1)
    with open("a.txt", "w", encoding="ascii") as file:
        for _ in range(100):  # a word and a space take seven bytes
            file.write(" ".join(map(hex, random.integers(0x1000, 0xFFFF, n // 7 + 10))) + "\n")
    return trained('dataset = "text"\nfile = "a.txt"\ncontext = 32\nmodel = { name = "gpt", width = 8, layers = 1 }')


def measured(n: int) -> list[str]:
    rows = "".join(f"{2 + k % 7},{0.3 + k / n}\n" for k in range(n))
    pathlib.Path("a.csv").write_text("topology.nodes,step_seconds\n" + rows, encoding="ascii")
    cluster = '[cluster]\nstep_time = "100 ms"\nmessage_size = "100 MB"\n'
    ring = '[topology]\nfamily = "ring"\nnodes = 8\n'
    return [*scenario(ring + cluster + QUADRATIC, "calibrate"), "--measured", "a.csv"]


def result(n: int, *words: str) -> list[str]:
    path = pathlib.Path(f"{n}.h5")
    if not path.exists():
        run = [*scenario('[topology]\nfamily = "ring"\nnodes = 2\n' + QUADRATIC, "run"), "--set", f"run.steps={n}"]
        subprocess.run([PROGRAM, *run, "--quiet", "-o", path], check=True)
    return [words[0], str(path), *words[1:]]


READERS: dict[str, Callable[[int], list[str]]] = {
    **{kind: lambda n, kind=kind: graph(kind, n) for kind in GRAPHS},
    "metis": metis,
    "mixing": mixing,
    "npz": arrays,
    "text": text,
    "measured": measured,
    "info": lambda n: result(n, "info"),
    "table": lambda n: result(n, "table"),
    "export": lambda n: result(n, "export", "--csv", "tables", "--overwrite"),
}


def cost(command: list[str]) -> tuple[float, float]:
    """Return the minimum CPU seconds and the maximum memory in MiB over all repeats."""

    def run() -> tuple[float, float]:
        done = subprocess.run([sys.executable, "-c", MEASURE, PROGRAM, *command], check=True, capture_output=True)
        seconds, memory = json.loads(done.stdout)
        return seconds, memory

    runs = [run() for _ in range(REPEATS)]
    return min(seconds for seconds, _ in runs), max(memory for _, memory in runs)


def main() -> None:
    print(f"{'reader':<10} {'s/10^5':>8} {'s/10^6':>8} {'exponent':>9} {'MiB/10^5':>9} {'MiB/10^6':>9} {'exponent':>9}")
    for name in sys.argv[2:] or READERS:
        empty, *costs = [cost(READERS[name](n)) for n in (SMALL, *SIZES)]
        cells = ""
        for k, (width, digits) in enumerate(((8, 3), (9, 1))):
            less, more = (max(one[k] - empty[k], 10.0**-digits) for one in costs)
            cells += f" {less:{width}.{digits}f} {more:{width}.{digits}f} {math.log10(more / less):9.2f}"
        print(f"{name:<10}{cells}", flush=True)


if __name__ == "__main__":
    PROGRAM = str(pathlib.Path(sys.argv[1]).resolve())
    with tempfile.TemporaryDirectory() as scratch:
        os.environ["XDG_CACHE_HOME"] = scratch
        os.chdir(scratch)
        main()
