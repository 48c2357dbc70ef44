"""Checks the search and the built-in methods of consim.compare, and prints the tables of docs/benchmarks.md.

python bench/method_search.py search FOLDER      against an exhaustive sweep of 1,008 trainings
python bench/method_search.py defaults FOLDER    against the best methods of a wider search
"""

from __future__ import annotations

import argparse
import itertools
import pathlib
import warnings
from typing import Any

import numpy as np

import consim

Keys = dict[str, Any]

EXAMPLE = "non-iid-torus"
RATES = [0.025, 0.05, 0.1, 0.2, 0.4, 0.8]
LENGTHS = [0.6, 0.8, 1, 1.25, 1.6, 2, 2.8, 4]  # the defaults of consim.compare, like the next line
SEEDS, TOLERANCE, TIE = [1, 2, 3], 0.01, 1.1
FRESH, STUDENT = list(range(1001, 1007)), 2.571  # the 97.5 % point of Student's t for six seeds
SMALL = {"topology": {"family": "torus", "nodes": 16}, "workload.model.hidden": [32]}
STEPS = 100
BUCKET = "cluster.network.bucket"
FASTEST = {"cluster.network.collective": "fastest"}
TIMING = {"run.timing_only": True}

LARGE = {"cluster.step_time": "100 ms", "cluster.message_size": "100 MB"}
INFINIBAND = {**LARGE, "cluster.network.link": "infiniband-edr"}
CLUSTERS: dict[str, Keys] = {
    "wide area": {},
    "Ethernet": {**LARGE, "cluster.network.link": "ethernet-10g"},
    "stragglers": {**INFINIBAND, "cluster.jitter": {"kind": "transient", "probability": 0.05, "factor": 6}},
    "InfiniBand": INFINIBAND,
}


def methods(nodes: int, periods: list[int]) -> dict[str, Keys]:
    """Returns DDP, local SGD with each period, and four more methods. Built-in ones keep their names."""
    ddp = {"kind": "allreduce"}
    gossip: Keys = {"algorithm": {"kind": "dsgd", "order": "combine_then_adapt"}}
    gossip["topology"] = {"family": "one_peer_exponential", "nodes": nodes}

    def local(period: int) -> Keys:
        return {"algorithm": {"kind": "local_sgd", "period": period, "exact": True}}

    def after(first: Keys, method: Keys) -> Keys:
        return {**method, "phase": [{"until": 0.5, "algorithm": first}, {"until": 1.0}]}

    return {
        "ddp": {"algorithm": ddp},
        **{f"local-{period}": local(period) for period in periods},
        "gossip": gossip,
        "ddp-then-local-16": after(ddp, local(16)),
        "ddp-then-gossip": after(ddp, gossip),
        "two-rounds-then-gossip": after({"kind": "dsgd", "gossip_rounds": 2}, gossip),
    }


def seconds(keys: Keys) -> float:
    return float(consim.run(EXAMPLE, set={**FASTEST, **keys, **TIMING}, threads=1).simulated_seconds)


def compare(keys: Keys, folder: pathlib.Path, **options: Any) -> consim.Comparison:
    return consim.compare(EXAMPLE, set={**FASTEST, **keys}, output_dir=folder, threads=1, progress=False, **options)


def best_of(answer: consim.Comparison) -> str:
    row = answer.table.iloc[0]
    return f"`{row.name}`, {row.steps} steps | {row.seconds:.3g}"


def exhaustive(arms: dict[str, Keys], lengths: list[int], folder: pathlib.Path) -> tuple[Any, Any]:
    """Returns the test accuracies by method, length, rate and seed, and whether the nodes end with different models."""
    axes = {"run.steps": lengths, "optimizer.learning_rate.peak": RATES, "seed": SEEDS}
    keys = {**SMALL, **FASTEST, "run.evaluate_every_steps": lengths[-1]}
    runs = consim.sweep(EXAMPLE, arms=arms, axes=axes, set=keys, output_dir=folder, threads=1, progress=False)
    accuracy = np.zeros((len(arms), len(lengths), len(RATES), len(SEEDS)))  # a diverged run keeps its 0
    apart = np.zeros(accuracy.shape[:2], bool)
    for name, result in runs.results.items():
        if name not in runs.failures:
            arm, steps, rate, seed = (part.rpartition("=")[2] for part in name.split(","))
            at = list(arms).index(arm), lengths.index(int(steps)), RATES.index(float(rate)), SEEDS.index(int(seed))
            accuracy[at] = result.evaluations.test_accuracy.iloc[-1]
            apart[at[:2]] |= result.steps.consensus_distance.iloc[-1] > 1e-5  # above float32's rounding
    return accuracy, apart


def confirmed(arms: dict[str, Keys], lengths: list[int], accuracy: Any, folder: pathlib.Path) -> Any:
    """Returns by method and length whether fresh seeds exclude a loss beyond the tolerance, at the best rate."""
    rates = np.array(RATES)[accuracy.mean(axis=3).argmax(axis=2)]
    tuned = {
        f"{name}-{steps}": {**arm, "run.steps": steps, "optimizer.learning_rate.peak": float(rates[m, n])}
        for m, (name, arm) in enumerate(arms.items())
        for n, steps in enumerate(lengths)
    }
    keys = {**SMALL, **FASTEST, "run.evaluate_every_steps": lengths[-1]}
    runs = consim.sweep(EXAMPLE, arms=tuned, axes={"seed": FRESH}, set=keys, output_dir=folder, threads=1)
    names = [f"{name},seed={seed}" for name in tuned for seed in FRESH]
    values = [0 if one in runs.failures else runs.results[one].evaluations.test_accuracy.iloc[-1] for one in names]
    fresh = np.reshape(values, (*rates.shape, len(FRESH)))
    gains = fresh - fresh[0, LENGTHS.index(1)]
    return gains.mean(axis=2) - STUDENT * gains.std(axis=2, ddof=1) / len(FRESH) ** 0.5 >= -TOLERANCE


def search(folder: pathlib.Path) -> None:
    """Judges an exhaustive sweep by intervals and by means, without any code of consim.compare."""
    arms, lengths = methods(16, [4, 16]), [round(STEPS * factor) for factor in LENGTHS]
    accuracy, apart = exhaustive(arms, lengths, folder / "sweep")
    tuned = accuracy.mean(axis=3).max(axis=2)
    judges = {
        "interval": confirmed(arms, lengths, accuracy, folder / "fresh"),
        "mean": tuned >= tuned[0, LENGTHS.index(1)] - TOLERANCE,
    }
    one_seed = len(arms) * len(RATES) * sum(LENGTHS)
    for (judge, reaches), (label, cluster) in itertools.product(judges.items(), CLUSTERS.items()):
        keys = {**SMALL, **cluster, "run.steps": STEPS, BUCKET: "25 MB"}
        instant = {"cluster.step_time": "1 ns", "cluster.jitter": {"kind": "none"}, "run.steps": 1, BUCKET: "0 B"}
        average = seconds({**keys, **arms["ddp"], **instant})
        times = dict.fromkeys(arms, np.inf)
        for m, (name, arm) in enumerate(arms.items()):
            if reaches[m].any():
                n = reaches[m].argmax()
                own = [seconds({**keys, **arm, "run.steps": lengths[n], "seed": seed}) for seed in SEEDS]
                times[name] = np.mean(own) + average * apart[m, n]
        winner = min(times, key=times.__getitem__)
        answer = compare(keys, folder / "compare", arms=arms, rates=RATES)
        ratio, share = times[answer.table.index[0]] / times[winner], answer.full_runs / one_seed
        steps = lengths[reaches[list(arms).index(winner)].argmax()]
        print(
            f"| {judge} | {label} | `{winner}`, {steps} steps | {times[winner]:.3g} | {best_of(answer)} | {ratio:.2f} "
            f"| {100 * share / len(SEEDS):.1f} % | {100 * share:.0f} % |",
            "" if ratio <= TIE and share / len(SEEDS) <= 0.2 else "FAILS",
            flush=True,
        )


def defaults(folder: pathlib.Path) -> None:
    """Gives each rival its best bucket size. The rivals and the built-in methods share their trainings."""
    for data, partition in (("non-IID", {}), ("IID", {"workload.partition": {"kind": "iid"}})):
        for label, cluster in CLUSTERS.items():
            keys = {**cluster, **partition}
            arms = {
                name: min(
                    ({**arm, BUCKET: f"{size} MB"} for size in (0, 10, 25)), key=lambda one: seconds({**keys, **one})
                )
                for name, arm in methods(32, [16, 32, 64]).items()
            }
            default = compare(keys, folder / data)
            # Another bucket size in the base keeps the two comparisons' timing-only runs in separate folders.
            rivals = compare({**keys, BUCKET: "25 MB"}, folder / data, arms=arms, rates=RATES)
            ratio = default.table.seconds.iloc[0] / rivals.table.seconds.iloc[0]
            print(
                f"| {data} | {label} | {best_of(rivals)} | {best_of(default)} | {ratio:.2f} |",
                "" if ratio <= TIE else "FAILS",
                flush=True,
            )


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("check", choices=["search", "defaults"])
    parser.add_argument("folder", type=pathlib.Path, help="keeps the results, so that the script resumes")
    options = parser.parse_args()
    warnings.simplefilter("ignore")
    {"search": search, "defaults": defaults}[options.check](options.folder)
