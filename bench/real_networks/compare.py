"""Compares simulated step times with those in steps.csv, and prints the tables of docs/validation.md.

python bench/real_networks/compare.py [--clusters NAME ...] [--methods NAME ...] [--only scenario|launch]

Both simulations get the nominal bandwidths and latency, and time the same steps as the real run.
"""

import argparse
import itertools
import math
import pathlib
import statistics
import sys
from collections.abc import Iterator
from typing import Any

import loops
import pandas
import torch.distributed as dist
from clusters import CLUSTERS, METHODS, ORDINARY, Cluster

import consim

# A timing-only scenario has no buffers, can't send before it receives, and has only the textbook's butterfly.
ALGORITHMS: dict[str, dict[str, Any]] = {
    "ddp": {"kind": "allreduce"},
    "ddp-buckets": {"kind": "allreduce"},
    "local": {"kind": "local_sgd", "period": loops.PERIOD, "exact": True},
    "ring": {"kind": "dsgd"},
    "exp": {"kind": "dsgd"},
    "exp-overlap": {"kind": "dsgd", "order": "combine_then_adapt"},
    "server": {"kind": "local_sgd", "period": 1, "exact": True},
}
GROUPS = {
    "All-reduce": ["ddp", "ddp-buffers", "ddp-buckets", "local"],
    "Gossip and server that receive first": ["ring", "exp", "exp-overlap", "server"],
    "Gossip that sends first, and butterfly": ["ring-send-first", "butterfly"],
}
LEAD = 1.5  # a method leads clearly if the other takes this many times as long


def network(cluster: Cluster, hosts: int) -> dict[str, Any]:
    down, up = zip(*([f"{rate} Mbit/s" for rate in cluster.rates(host)] for host in range(hosts)))
    keys: dict[str, Any] = {"bandwidth": f"{cluster.down} Mbit/s", "latency": f"{cluster.latency} ms"}
    if cluster.slow_link:
        keys |= {"sharing": "flows", "port": list(down)}
    if up != down:
        keys["upload"] = list(up) if len(set(up)) > 1 else up[0]
    if not cluster.slow_start_after_idle:
        keys["tcp"] = {"slow_start_after_idle": False}
    return keys


def as_scenario(method: str, cluster: Cluster) -> float:
    if method not in ALGORITHMS:
        return math.nan
    warm_up, block = loops.lengths(method, cluster)
    own_keys = {
        "ddp-buckets": {"bucket": f"{cluster.message_bytes // cluster.layers} B"},
        "server": {"server_bandwidth": f"{cluster.down} Mbit/s", "sharing": "nic"},
    }
    keys = network(cluster, cluster.nodes) | {"collective": "gloo"} | own_keys.get(method, {})
    scenario = {
        "topology": {"family": "one_peer_exponential" if method.startswith("exp") else "ring", "nodes": cluster.nodes},
        "workload": {"dataset": "quadratic", "dimension": 1},
        "algorithm": ALGORITHMS[method],
        "cluster": {"step_time": f"{cluster.step} ms", "message_size": f"{cluster.message_bytes} B", "network": keys},
        "run": {"steps": warm_up + loops.BLOCKS * block, "timing_only": True},
    }
    return 1000 * float(consim.run(scenario).steps.simulated_time.diff().iloc[warm_up:].mean())


def run_rank(method: str, cluster: Cluster) -> float:
    dist.init_process_group("gloo")
    return statistics.mean(loops.block_times(method, cluster))


def under_launch(method: str, cluster: Cluster) -> float:
    hosts = cluster.nodes + (method == "server")
    scenario = {"topology": {"nodes": hosts}, "cluster": {"network": network(cluster, hosts)}}
    times = consim.launch(run_rank, scenario, args=(method, cluster)).summary["return_values"]
    return float(statistics.mean(times[: cluster.nodes]))


def summary(rows: pandas.DataFrame, way: str) -> Iterator[str]:
    rows = rows.dropna(subset=way)
    for label, methods in GROUPS.items():
        errors = (rows[way] / rows.step_ms - 1)[rows.method.isin(methods)].abs()
        if len(errors):
            worst = " on ".join(rows.loc[errors.idxmax(), ["method", "cluster"]])
            figures = f"median {100 * errors.median():.0f} %, worst {100 * errors.max():.0f} % ({worst})"
            yield f"* {label}, {len(errors)} rows: {figures}."
    winners, pairs = [], []
    for _, part in rows.sort_values("step_ms").groupby("cluster"):
        real, simulated = list(part.step_ms), list(part[way])
        if len(real) > 1 and real[1] >= LEAD * real[0]:
            winners.append(simulated[0] < min(simulated[1:]))
        pairs += [x < y for (a, x), (b, y) in itertools.combinations(zip(real, simulated), 2) if b >= LEAD * a]
    yield f"* The winner is right on {sum(winners)} of the {len(winners)} clusters where it really leads by half."
    yield f"* The order is right for {sum(pairs)} of the {len(pairs)} pairs of methods that really differ by half."


def main() -> None:
    ways = {"scenario": as_scenario, "launch": under_launch}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clusters", nargs="+", choices=CLUSTERS, default=list(ORDINARY), metavar="NAME")
    parser.add_argument("--methods", nargs="+", choices=METHODS, default=METHODS, metavar="NAME")
    parser.add_argument("--only", choices=ways, help="scenarios take seconds, and launches minutes")
    options = parser.parse_args()
    ways = {options.only: ways[options.only]} if options.only else ways
    real = pandas.read_csv(pathlib.Path(__file__).with_name("steps.csv"), comment="#", index_col=["cluster", "method"])
    rows, is_complete = [], True
    print(f"| Cluster | Method | Real [ms] | {' | '.join(map(str.title, ways))} |\n|---|---|---:|{'---:|' * len(ways)}")
    for name, method in filter(real.index.__contains__, itertools.product(options.clusters, options.methods)):
        row = {"cluster": name, "method": method, "step_ms": real.step_ms[name, method]}
        for way, simulate in ways.items():
            try:
                row[way] = simulate(method, CLUSTERS[name])
            except (consim.InputError, consim.LaunchError) as error:
                print(f"{method} on {name}, {way}: {error}", file=sys.stderr)
                row[way], is_complete = math.nan, False
        errors = [100 * (row[way] / row["step_ms"] - 1) for way in ways]
        cells = ["" if math.isnan(one) else f"{round(one):+d} %".replace("-", "−") for one in errors]
        print(f"| {name} | {method} | {row['step_ms']:.0f} | {' | '.join(cells)} |", flush=True)
        rows.append(row)
    for way in ways if rows else ():
        print(f"\n{way.title()}:\n", *summary(pandas.DataFrame(rows), way), sep="\n")
    sys.exit(not is_complete)


if __name__ == "__main__":
    main()
