"""How well the workers of the Python package use the cores.

    PYTHONPATH=build/release/python python3 bench/workers.py build/release/apps/consim [quickstart] [estimate] [dataset]

quickstart  Samples per second of the quickstart: from pip and native with two workers, and as two concurrent runs from
            pip with one worker each. The cases alternate, each in a new process, and the table shows medians.
estimate    The speedup over one worker that 64 nodes could reach on 16 and 64 cores. Needs `cc`.
dataset     Samples per second of a CNN with dropout and two workers, for a self-contained Dataset, for one that the
            calling process has to read, and for a step with a side effect. `--against` adds another version.

The estimate uses CPU times per gradient, as differences between a long and a short run. With one worker, the time is
S. With 16 workers, it is T in all processes, of which the calling process holds Python's lock for L, and the engine's
thread runs for E. A profiling timer samples L. P cores then need max(T / P, L) + E, which is compared with the
smaller of S and T, since the machine's speed varies. This ignores memory bandwidth and the waits for the slowest node
of a step, and counts twice what the engine's thread does as one of the workers.
"""

from __future__ import annotations

import argparse
import concurrent.futures
import ctypes
import dataclasses
import json
import os
import pathlib
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable

import numpy
import peers
import torch
from torch import Tensor, nn

import consim

NODES, WORKERS, CORES = 64, 16, (16, 64)

# Counts the timer's samples in threads that hold Python's lock, and all samples. Forked processes have no timer.
SAMPLER = """
#include <signal.h>
#include <sys/time.h>
int PyGILState_Check(void);
long counts[2];
static void sample(int number) { __sync_fetch_and_add(&counts[PyGILState_Check() != 0], 1); }
void sample_every(int microseconds) {
  sigaction(SIGPROF, &(struct sigaction){.sa_handler = sample, .sa_flags = SA_RESTART}, 0);
  setitimer(ITIMER_PROF, &(struct itimerval){{0, microseconds}, {0, microseconds}}, 0);
}
"""


def quickstart_rate(command: list[str], threads: int) -> float:
    with tempfile.TemporaryDirectory() as folder:
        words = [*command, "run", "quickstart", "-o", f"{folder}/result.h5", "--threads", str(threads)]
        printed = subprocess.run([*words, "--json", "--quiet"], stdout=subprocess.PIPE, check=True).stdout
    return float(json.loads(printed)["samples_per_second"])


def quickstart(program: str, rounds: int) -> None:
    from_pip = [sys.executable, "-m", "consim"]

    def two_runs() -> float:
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            return sum(pool.map(quickstart_rate, 2 * [from_pip], 2 * [1]))

    cases: dict[str, Callable[[], float]] = {
        "from pip": lambda: quickstart_rate(from_pip, 2),
        "native": lambda: quickstart_rate([program], 2),
        "two runs": two_runs,
    }
    found = [[case() for case in cases.values()] for _ in range(rounds)]
    ours, native, apart = map(statistics.median, zip(*found))
    print(f"quickstart from pip {ours:.0f} samples/s: {ours / native:.2f} of native, {ours / apart:.2f} of two runs")


class Images(torch.utils.data.Dataset[tuple[Tensor, int]]):
    """Random images, which are shifted and flipped when they are read."""

    def __init__(self, is_self_contained: bool) -> None:
        self.images = torch.randint(256, (peers.SAMPLES, 3, 40, 40), dtype=torch.uint8)
        self.connection = None if is_self_contained else sys.stdin

    def __len__(self) -> int:
        return len(self.images)

    def __getitem__(self, index: int) -> tuple[Tensor, int]:
        top, left, flips = torch.randint(8, (3,)).tolist()
        image = self.images[index, :, top : top + 32, left : left + 32] / 255
        return image.flip(2) if flips % 2 else image, index % 10


def dropout_rate(case: str) -> float:
    blocks = [(nn.Conv2d(a, b, 3, padding=1), nn.ReLU(), nn.MaxPool2d(2)) for a, b in ((3, 32), (32, 64))]
    model = nn.Sequential(*blocks[0], *blocks[1], nn.Flatten(), nn.Dropout(0.2), nn.Linear(64 * 8 * 8, 10))
    data, sizes = Images(case != "read by the caller"), []

    def logging_loss(outputs: Tensor, targets: Tensor) -> Tensor:
        sizes.append(len(targets))
        return nn.functional.cross_entropy(outputs, targets)

    scenario = {
        "topology": {"family": "ring", "nodes": 8},
        "workload": {"batch_size": peers.BATCH},
        "run": {"steps": 30, "evaluate_every_epochs": 0, "test_samples_evaluated": 10, "train_samples_evaluated": 10},
    }
    loss = logging_loss if case == "side effect" else nn.functional.cross_entropy
    result = consim.run(scenario, model=model, loss=loss, train=data, test=data, threads=2, progress=False)
    return float(result.summary["samples_per_second"])


def dataset(rounds: int, against: str | None) -> None:
    def rate(case: str, folder: str) -> float:
        paths = filter(None, [folder, str(pathlib.Path(__file__).parent), os.environ.get("PYTHONPATH")])
        command = [sys.executable, "-W", "ignore", "-c", f"import workers; print(workers.dropout_rate({case!r}))"]
        environment = os.environ | {"PYTHONPATH": os.pathsep.join(paths)}
        return float(subprocess.run(command, env=environment, stdout=subprocess.PIPE, check=True).stdout)

    for case in ("self-contained", "read by the caller", "side effect"):
        found = [[rate(case, folder) for folder in ["", *filter(None, [against])]] for _ in range(rounds)]
        ours, *others = map(statistics.median, zip(*found))
        compared = "".join(f", {ours / other:.2f} of the other version's {other:.0f}" for other in others)
        print(f"{case:20}{ours:.0f} samples/s{compared}", flush=True)


def load_sampler() -> ctypes.CDLL:
    with tempfile.TemporaryDirectory() as folder:
        library = pathlib.Path(folder) / "sampler.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", library], input=SAMPLER, text=True, check=True)
        return ctypes.CDLL(str(library))


def cpu_times(run: Callable[[int, int], object], steps: int, workers: int, sampler: ctypes.CDLL) -> numpy.ndarray:
    """Returns the seconds in all processes, with Python's lock in this one, and in the engine's thread."""

    def clocks() -> numpy.ndarray:
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        counts = (ctypes.c_long * 2).in_dll(sampler, "counts")
        return numpy.array([time.process_time(), children.ru_utime + children.ru_stime, time.thread_time(), *counts])

    before = clocks()
    sampler.sample_every(1000)
    run(steps, workers)
    sampler.sample_every(0)
    own, children, engine, unlocked, locked = clocks() - before
    return numpy.array([own + children, own * locked / (locked + unlocked), engine])


def run_quickstart(steps: int, workers: int) -> None:
    keys = {"topology.nodes": NODES, "run.epochs": steps, "run.evaluate_every_epochs": 0}  # an epoch is one step
    consim.run("quickstart", set={**keys, "optimizer.learning_rate.warmup_epochs": 1}, threads=workers, progress=False)


def runner_of(name: str, **options: object) -> Callable[[int, int], object]:
    system = next(one for one in peers.SYSTEMS if one.name == name)
    return lambda steps, workers: peers.package(
        dataclasses.replace(system, nodes=NODES, steps=steps), True, workers, **(options if workers > 1 else {})
    )


def estimate() -> None:
    sampler = load_sampler()
    cases = {  # the steps of the short and the long run; both are long enough to choose the same workers
        "quickstart": (run_quickstart, 24, 48),
        "ResNet-20 as model=": (runner_of("resnet20"), 3, 6),
        "the same in threads": (runner_of("resnet20", processes=False), 1, 3),
        "MLP as model=": (runner_of("mlp"), 50, 300),
    }
    print(f"{'ms per gradient':22}{'S':>8}{'T':>8}{'L':>8}{'E':>8}" + "".join(f"{p:>5} cores" for p in CORES))
    for name, (run, short, long) in cases.items():
        (alone, _, _), (total, lock, engine) = (
            (cpu_times(run, long, workers, sampler) - cpu_times(run, short, workers, sampler))
            * (1e3 / NODES / (long - short))
            for workers in (1, WORKERS)
        )
        speedups = "".join(f"{min(alone, total) / (max(total / cores, lock) + engine):11.1f}" for cores in CORES)
        print(f"{name:22}{alone:8.2f}{total:8.2f}{lock:8.3f}{engine:8.3f}{speedups}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", help="path of the native consim executable")
    parser.add_argument("parts", nargs="*", default=["quickstart", "estimate", "dataset"])
    parser.add_argument("--against", metavar="FOLDER", help="folder of another version of the Python package")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    if unknown := set(options.parts) - {"quickstart", "estimate", "dataset"}:
        parser.error(f"unknown parts: {sorted(unknown)}")
    if "quickstart" in options.parts:
        quickstart(options.program, options.rounds)
    if "estimate" in options.parts:
        estimate()
    if "dataset" in options.parts:
        dataset(options.rounds, options.against)


if __name__ == "__main__":
    main()
