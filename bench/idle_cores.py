"""How many of 32 cores a comparison keeps usefully busy, from the durations of its runs.

    PYTHONPATH=build/release/python python3 bench/idle_cores.py [--cores N] [NAME]

An executor that claims this many workers executes one run after another, and times them. The runs of each sweep are
then scheduled on the cores in their order. A run is useful if the same comparison also has it with a single worker.
"""

from __future__ import annotations

import argparse
import concurrent.futures
import heapq
import pathlib
import tempfile
import time
import warnings
from collections.abc import Callable
from typing import Any

import own_models
import torch

import consim

SLOW = {"step_time": "100 ms", "message_size": "100 MB", "network": {"link": "ethernet-1g"}}
FAST = SLOW | {"network": {"link": "ethernet-10g"}}


class Stopwatch(concurrent.futures.ThreadPoolExecutor):
    """Executes each task when it is submitted.

    Attributes:
        sweeps: The duration of each run by its file name, for each sweep.
    """

    def __init__(self, workers: int) -> None:
        super().__init__(workers)
        self.sweeps: dict[str, dict[str, float]] = {}

    def submit(self, function: Callable[..., Any], /, *arguments: Any, **named: Any) -> concurrent.futures.Future[Any]:
        future: concurrent.futures.Future[Any] = concurrent.futures.Future()
        run, *_, marker = arguments
        begin = time.perf_counter()
        future.set_result(function(*arguments, **named))
        self.sweeps.setdefault(marker, {})[pathlib.Path(run["output"]).name] = time.perf_counter() - begin
        return future


def makespan(durations: list[float], cores: int) -> float:
    ends = [0.0] * cores
    for seconds in durations:
        heapq.heapreplace(ends, ends[0] + seconds)
    return max(ends)


def tasks() -> dict[str, tuple[Any, dict[str, Any]]]:
    def of_job(job: own_models.Job, cluster: dict[str, Any], **keys: Any) -> tuple[Any, dict[str, Any]]:
        scenario = job.scenario() | {"cluster": cluster, "run": {"steps": 120}, **keys}
        scenario["topology"] = {"family": "ring", "nodes": 4}
        return scenario, job.arguments(test_samples=2000)

    torch.manual_seed(0)
    adamw = {"kind": "adamw", "learning_rate": 1e-3}
    return {
        "MLP, SGD, 1 Gbit/s": of_job(own_models.mlp(64, 96, 200), SLOW),
        "CNN, AdamW, 10 Gbit/s": of_job(own_models.small_cnn(), FAST, optimizer=adamw),
    }


def measure(scenario: Any, arguments: dict[str, Any], cores: int) -> str:
    alone, many = Stopwatch(1), Stopwatch(cores)
    answers = set()
    for executor in (alone, many):
        with tempfile.TemporaryDirectory() as folder:
            answers.add(consim.compare(scenario, **arguments, executor=executor, output_dir=folder).latex)
    assert len(answers) == 1, "the answer depends on the cores"
    needed = {name for sweep in alone.sweeps.values() for name in sweep}

    def busy(executor: Stopwatch) -> float:
        sweeps = executor.sweeps.values()
        useful = sum(seconds for sweep in sweeps for name, seconds in sweep.items() if name in needed)
        return useful / sum(makespan(list(sweep.values()), cores) for sweep in sweeps)

    return f"{busy(alone):9.1f}{busy(many):11.1f}{len(needed):9}{sum(map(len, many.sweeps.values())):10}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--cores", type=int, default=32)
    parser.add_argument("name", nargs="?", default="", help="a substring that selects the tasks (default: all)")
    options = parser.parse_args()
    warnings.simplefilter("ignore")
    print(f"{'task':<24}{'as asked':>9}{'lookahead':>11}{'needed':>9}{'executed':>10}")
    for name, task in tasks().items():
        if options.name in name:
            print(f"{name:<24}{measure(*task, options.cores)}", flush=True)


if __name__ == "__main__":
    main()
