"""The speed of writing and tabulating many tiny results, as a ratio to plain h5py. Above 1, consim is faster.

    PYTHONPATH=build/release/python python3 bench/small_results.py

consim runs a quadratic on 8 nodes for 40 steps, which takes almost no computation. h5py writes the same datasets,
without their attributes. For the table, it reads the last training loss of each file. The rows of the command include
its start, and `consim batch --jobs 1` starts a process for each run.
"""

from __future__ import annotations

import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
import warnings
from collections.abc import Callable
from typing import Any

import h5py

import consim

RUNS, ROUNDS = 100, 5
SCENARIO = {
    "topology": {"family": "ring", "nodes": 8},
    "workload": {"dataset": "quadratic", "dimension": 64, "initial": 1.0},
    "run": {"steps": 40},
}


def milliseconds(work: Callable[[], Any]) -> float:
    """Returns the time for each result."""
    begin = time.perf_counter()
    work()
    return 1e3 * (time.perf_counter() - begin) / RUNS


def command(folder: pathlib.Path, words: str) -> float:
    start = [sys.executable, "-m", "consim", *words.split()]
    return milliseconds(lambda: subprocess.run(start, cwd=folder, capture_output=True, check=True))


def measure(folder: pathlib.Path) -> dict[str, tuple[float, float]]:
    """Returns the times of consim and of h5py."""
    paths = [folder / f"{seed}.h5" for seed in range(RUNS)]
    datasets: dict[str, Any] = {}

    def run_all() -> None:
        for seed, path in enumerate(paths):
            consim.run(SCENARIO, set={"seed": seed}, output=path, threads=1, progress=False)

    def write_all() -> None:
        for path in paths:
            with h5py.File(path.with_suffix(".plain"), "w") as file:
                file.update(datasets)

    def read_all() -> None:
        for path in paths:
            with h5py.File(path) as file:
                file["evaluations/train_loss"][-1]

    writing = milliseconds(run_all)
    with h5py.File(paths[0]) as file:
        file.visititems(lambda name, one: datasets.update({name: one[()]} if isinstance(one, h5py.Dataset) else {}))
    tabulating = milliseconds(lambda: consim.table(paths, "train_loss"))
    plain_writing, plain_reading = milliseconds(write_all), milliseconds(read_all)
    (folder / "base.toml").write_text(consim.open_result(paths[0]).scenario_text(), encoding="utf-8")
    (folder / "sweep.toml").write_text(f'base = "base.toml"\naxes.seed = {list(range(RUNS))}', encoding="utf-8")
    return {
        "writing": (writing, plain_writing),
        "tabulating": (tabulating, plain_reading),
        "consim batch": (command(folder, "batch sweep.toml --jobs 1 -o batch"), plain_writing),
        "consim table": (command(folder, "table batch --value train_loss"), plain_reading),
    }


def main() -> None:
    warnings.simplefilter("ignore")
    rounds = []
    for _ in range(ROUNDS):
        with tempfile.TemporaryDirectory() as folder:
            rounds.append(measure(pathlib.Path(folder)))
    for name in rounds[0]:
        ours, plain = map(statistics.median, zip(*(one[name] for one in rounds)))
        print(f"{name:<14}consim {ours:5.1f} ms   h5py {plain:5.1f} ms   ratio {plain / ours:.2f}")


if __name__ == "__main__":
    main()
