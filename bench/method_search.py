"""Compares the recommendation of consim.compare with a random search that trains ten times as much.

    python bench/method_search.py FOLDER [TASK ...]

It prints the table of docs/benchmarks.md. The folder keeps all results, so the script resumes. The random search and
the judge use only consim.run. The search spends its training on random settings with one seed, and then gives its
fastest ones more seeds. New seeds time its three finalists and the recommendation alike: until their mean on the test
set stays within the tolerance of the tuned DDP's. The best finalist counts, which favors the random search.
"""

from __future__ import annotations

import argparse
import concurrent.futures
import functools
import hashlib
import json
import math
import multiprocessing
import pathlib
import random
import tomllib
import warnings
from collections.abc import Iterable, Iterator
from typing import Any

import numpy as np
from method_tasks import CLUSTERS, TASKS, Keys, Task

import consim

EVALUATIONS = 20
STAGES = ((24, range(2, 5)), (6, range(5, 14)))  # the settings that remain, and their further seeds
FINALISTS = 3
JUDGES = range(2001, 2025)


def between(draw: random.Random, low: float, high: float) -> float:
    return float(f"{math.exp(draw.uniform(math.log(low), math.log(high))):.3g}")


def random_algorithm(draw: random.Random, steps: int) -> Keys:
    """Returns one of the synchronous algorithms that have rounds, with random hyperparameters."""
    period = round(between(draw, 1, steps / 3))
    bits = draw.choice([{}, {"compression": "int8"}])
    rate, momentum = between(draw, 0.4, 1.6), round(draw.uniform(0, 0.9), 2)
    outer = {"outer_learning_rate": rate, "outer_momentum": momentum}
    slow = {"slow_learning_rate": rate, "slow_momentum": momentum, "base": draw.choice(["dsgd", "local_sgd"])}
    sparse = {"kind": "chunked_top_k", "fraction": between(draw, 0.01, 0.5)}
    streamed = max(1, period // 2)
    kinds: Keys = {
        "local_sgd": draw.choice([{"exact": True, **bits}, {}]),
        "fedavg": bits,
        "gossip_pga": bits,
        "slowmo": {**slow, **bits},
        "dpa": {},
        "diloco": {**outer, **bits},
        "streaming_diloco": {
            **outer,
            **bits,
            "period": streamed,
            "fragments": draw.choice([2, 4, 8]),
            "delay": draw.randint(0, streamed),
        },
        "sparseloco": {"outer_learning_rate": rate, "compression": sparse},
        "noloco": {**outer, "consensus_step": between(draw, 0.3, 1.2)},
        "gasloc": outer,
    }
    kind = draw.choice(sorted(kinds))
    return {"kind": kind, "period": period, **kinds[kind]}


def setting(task: Task, algorithm: Keys, steps: int, rate: float) -> Keys:
    """Returns the keys of a run with whole rounds, whose schedule is stretched to its length."""
    period = algorithm.get("period", 1)
    steps = period * max(1, round(steps / period))
    interval = math.ceil(steps / EVALUATIONS)
    interval = period * math.ceil(interval / period) if period <= 2 * interval else interval
    schedule = {**task.scenario["optimizer"]["learning_rate"], "peak": rate}
    schedule["warmup_steps"] = round(schedule.get("warmup_steps", 0) * steps / task.steps)
    family = "complete" if algorithm["kind"] == "sparseloco" else "one_peer_exponential"
    keys = {"algorithm": algorithm, "topology": {"family": family, "nodes": task.scenario["topology"]["nodes"]}}
    if algorithm["kind"] == "dpa":  # it replaces the optimizer, and needs far larger rates
        keys["optimizer"], schedule["peak"] = {"kind": "sgd"}, 20 * rate
    return {**keys, "optimizer.learning_rate": schedule, "run.steps": steps, "run.evaluate_every_steps": interval}


def random_settings(task: Task, rate: float) -> Iterator[Keys]:
    draw = random.Random(0)
    while True:
        steps = round(task.steps * between(draw, 0.4, 4))
        keys = setting(task, random_algorithm(draw, steps), steps, rate * between(draw, 1 / 4, 4))
        if draw.random() < 0.15:
            first = {"until": round(draw.uniform(0.1, 0.5), 2), "algorithm": {"kind": "allreduce"}}
            keys["phase"] = [first, {"until": 1.0}]
        yield keys


def execute(name: str, keys: Keys) -> Keys | None:
    """Returns the run's curve, or None if it diverges or its algorithm rejects the task."""
    task = TASKS[name]
    warnings.simplefilter("ignore")
    quick = {"run.train_samples_evaluated": 0, "run.evaluate_local_models": "never"}
    try:
        result = consim.run(task.scenario, **task.code(), set={**quick, **keys}, threads=1, progress=False)
    except consim.InputError:
        return None
    if result.status != "complete":
        return None
    if keys.get("run.timing_only"):
        return {"steps": result.steps.step.tolist(), "seconds": result.steps.simulated_time.tolist()}
    rows = result.evaluations.iloc[1:]
    apart = result.steps.set_index("step").consensus_distance[rows.step] > 1e-5  # above float32's rounding
    return {"steps": rows.step.tolist(), "values": rows[task.metric].tolist(), "apart": apart.tolist()}


class Runs:
    """Executes the runs of a task on all cores, each only once."""

    def __init__(self, name: str, folder: pathlib.Path, pool: concurrent.futures.Executor) -> None:
        self.name, self.task, self.pool, self.path = name, TASKS[name], pool, folder / f"{name}.jsonl"
        self.path.touch()
        self.known = dict(map(json.loads, self.path.read_text().splitlines()))

    def curves(self, runs: Iterable[Keys]) -> list[Any]:
        named = [(hashlib.sha1(json.dumps(keys, sort_keys=True).encode()).hexdigest(), keys) for keys in runs]
        missing = {name: keys for name, keys in named if name not in self.known}
        found = self.pool.map(functools.partial(execute, self.name), missing.values())
        with self.path.open("a", buffering=1) as file:
            for name, curve in zip(missing, found, strict=True):
                self.known[name] = curve
                print(json.dumps([name, curve]), file=file)
        return [self.known[name] for name, _ in named]

    def trained(self, settings: list[Keys], seeds: Iterable[int]) -> list[Keys | None]:
        """Returns the mean curve of each setting: on the test set for the judges, and else on validation samples."""
        held_out = 0 if seeds == JUDGES else self.task.validation_samples
        more = [{"seed": seed, "workload.validation_samples": held_out} for seed in seeds]
        curves = self.curves({**keys, **one} for keys in settings for one in more)
        groups = [curves[i : i + len(more)] for i in range(0, len(curves), len(more))]
        return [
            {**group[0], "values": np.mean([one["values"] for one in group], axis=0)} if all(group) else None
            for group in groups
        ]

    def times(self, settings: list[Keys], seeds: Iterable[int], reference: Keys, cluster: Keys) -> list[float]:
        """Returns the times to the target, with a final average where the nodes are apart."""
        baseline, *curves = self.trained([reference, *settings], seeds)
        assert baseline is not None
        stops = [curve and self.task.stop(curve["values"], baseline["values"][-1]) for curve in curves]
        timing = {**cluster, "run.timing_only": True, "seed": 1}
        instant = {**reference, **timing, "cluster.step_time": "1 ns", "cluster.network.bucket": "0 B"}
        averages = self.curves([instant])[0]["seconds"]
        timed = iter(self.curves({**keys, **timing} for keys, stop in zip(settings, stops) if stop is not None))
        found = []
        for curve, stop in zip(curves, stops, strict=True):
            if curve is None or stop is None or (clock := next(timed)) is None:
                found.append(math.inf)
                continue
            seconds = clock["seconds"][clock["steps"].index(curve["steps"][stop])]
            found.append(seconds + curve["apart"][stop] * (averages[-1] - averages[-2]))
        return found


def tuned_ddp(runs: Runs) -> Keys:
    task = runs.task
    peak = task.scenario["optimizer"]["learning_rate"]["peak"]
    grid = [setting(task, {"kind": "allreduce"}, task.steps, peak * 2**k) for k in range(-2, 6)]
    scores = [task.sign * one["values"][-1] if one else -math.inf for one in runs.trained(grid, range(1, 7))]
    return grid[int(np.argmax(scores))]


def finalists(runs: Runs, reference: Keys, cluster: Keys, budget: float) -> list[Keys]:
    settings, spent = [], 0.0
    for keys in random_settings(runs.task, reference["optimizer.learning_rate"]["peak"]):
        settings.append(keys)
        spent += keys["run.steps"] / runs.task.steps
        if spent >= budget:  # a rejected setting costs nothing, and is replaced
            curves = runs.trained(settings, [1])
            spent = sum(one["run.steps"] for one, curve in zip(settings, curves) if curve) / runs.task.steps
            if spent >= budget:
                break
    kinds = [one["algorithm"]["kind"] for one in settings]
    assert set(kinds) == {kind for kind, curve in zip(kinds, curves) if curve}, "an algorithm never runs"
    seeds: Iterable[int] = [1]
    for count, more in (*STAGES, (FINALISTS, range(0))):
        seconds = runs.times(settings, seeds, reference, cluster)
        settings, seeds = [settings[i] for i in np.argsort(seconds)[:count]], more
    return settings


def recommended(answer: consim.Comparison) -> Keys:
    """Returns the keys of the recommendation's whole run."""
    found = tomllib.loads(answer.recommended.read_text())
    keys: Keys = {name: found[name] for name in ("algorithm", "topology", "phase") if name in found}
    keys["optimizer.learning_rate"] = found["optimizer"]["learning_rate"]
    keys |= {f"run.{name}": found["run"][name] for name in ("steps", "evaluate_every_steps")}
    if answer.table.tuned.iloc[0].get("accumulation", 1) > 1:
        keys |= {f"workload.{name}": found["workload"][name] for name in ("batch_size", "micro_batch_size")}
        keys["cluster.step_time"] = found["cluster"]["step_time"]
    return keys


def judge(runs: Runs, folder: pathlib.Path) -> None:
    task, reference = runs.task, tuned_ddp(runs)
    for label in task.clusters:
        cluster, code = CLUSTERS[label], {**task.code(), "metric": task.metric}
        answer = consim.compare(task.scenario, **code, set=cluster, output_dir=folder / runs.name, resume=True)
        rivals = finalists(runs, reference, cluster, 10 * answer.full_runs)
        keys = recommended(answer)
        own = runs.times([keys], JUDGES, reference, {name: keys.get(name, cluster[name]) for name in cluster})[0]
        others = runs.times(rivals, JUDGES, reference, cluster)
        best = rivals[int(np.argmin(others))]
        (folder / f"{runs.name}-{label}.txt").write_text("\n".join(map(str, [answer, *zip(others, rivals)])))
        print(
            f"| {runs.name} | {label} | `{answer.table.index[0]}` | {answer.seconds:.3g} | {own:.3g} "
            f"| `{best['algorithm']['kind']}` | {min(others):.3g} | {own / min(others):.2f} | {answer.full_runs:.0f} |",
            flush=True,
        )


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=pathlib.Path)
    parser.add_argument("tasks", nargs="*", default=list(TASKS), help=", ".join(TASKS))
    options = parser.parse_args()
    warnings.simplefilter("ignore")
    options.folder.mkdir(parents=True, exist_ok=True)
    with concurrent.futures.ProcessPoolExecutor(mp_context=multiprocessing.get_context("spawn")) as executor:
        for task_name in options.tasks:
            judge(Runs(task_name, options.folder, executor), options.folder)
