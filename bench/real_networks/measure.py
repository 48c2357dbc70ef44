"""Measures step times of gloo on shaped links, and appends them to steps.csv. Needs root, iproute2 and a C compiler.

python bench/real_networks/measure.py [--clusters NAME ...] [--methods NAME ...] [--jobs N]

Each method gets its own network, processes and connections. Pairs that the file already has are skipped.
"""

import argparse
import gc
import multiprocessing
import multiprocessing.connection
import pathlib
import statistics
import sys
import time

import loops
import network
import torch
import torch.distributed as dist
from clusters import CLUSTERS, METHODS, Cluster

COLUMNS = "cluster,method,step_ms,spread_percent,cpu_wait_percent,retransmitted_percent"
FORK = multiprocessing.get_context("fork")


def seconds_waited_for_cpu() -> float:
    return sum(int(file.read_text().split()[1]) for file in pathlib.Path("/proc/self/task").glob("*/schedstat")) / 1e9


def run_rank(rank: int, hosts: int, cluster: Cluster, method: str, results: multiprocessing.Queue) -> None:
    network.join(rank, hosts)
    before, start = seconds_waited_for_cpu(), time.perf_counter()
    blocks = loops.block_times(method, cluster)
    waited = (seconds_waited_for_cpu() - before) / (time.perf_counter() - start)
    names, values = (line.split() for line in open("/proc/self/net/snmp") if line.startswith("Tcp:"))
    tcp = dict(zip(names, values))
    results.put((rank, blocks, waited, int(tcp["RetransSegs"]), int(tcp["OutSegs"])))
    dist.destroy_process_group()


def measure(name: str, method: str, output: pathlib.Path) -> None:
    network.end_with_parent()
    cluster, results = CLUSTERS[name], FORK.Queue()
    hosts = cluster.nodes + (method == "server")
    network.build(cluster, hosts)
    ranks = [FORK.Process(target=run_rank, args=(i, hosts, cluster, method, results)) for i in range(hosts)]
    for rank in ranks:
        rank.start()
    for rank in ranks:
        rank.join()
    if any(rank.exitcode for rank in ranks):
        sys.exit(f"A rank of {method} on {name} failed.")
    _, times, waited, repeated, sent = zip(*sorted(results.get() for _ in ranks))
    blocks = [statistics.mean(block) for block in zip(*times[: cluster.nodes])]
    mean = statistics.mean(blocks)
    shares = (max(blocks) - min(blocks)) / mean, statistics.mean(waited), sum(repeated) / sum(sent)
    row = ",".join([name, method, f"{mean:.1f}", *(f"{100 * share:.1f}" for share in shares)])
    with output.open("a") as file:
        print(row, file=file)
    print(row, "blocks:", *(f"{block:.0f}" for block in blocks), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clusters", nargs="+", choices=CLUSTERS, default=CLUSTERS, metavar="NAME")
    parser.add_argument("--methods", nargs="+", choices=METHODS, default=METHODS, metavar="NAME")
    parser.add_argument("--jobs", type=int, default=1, help="measurements side by side; watch cpu_wait_percent")
    parser.add_argument("--output", type=pathlib.Path, default=pathlib.Path(__file__).with_name("steps.csv"))
    options = parser.parse_args()
    if not options.output.exists():
        options.output.write_text(COLUMNS + "\n")
    known = {tuple(line.split(",")[:2]) for line in options.output.read_text().splitlines()}
    pairs = [(name, one) for name in options.clusters for one in options.methods if one in CLUSTERS[name].methods]
    torch.set_num_threads(1)
    torch.optim.SGD([torch.zeros(1)], lr=1).step()  # imports the optimizer's helpers once, before any fork
    gc.freeze()  # keeps the ranks from copying shared pages
    jobs = [FORK.Process(target=measure, args=(*pair, options.output)) for pair in pairs if pair not in known]
    for job in jobs:
        while len(running := FORK.active_children()) >= max(1, options.jobs):
            multiprocessing.connection.wait([one.sentinel for one in running], timeout=1)
        job.start()
    for job in jobs:
        job.join()
    gc.unfreeze()
    sys.exit(any(job.exitcode for job in jobs))


if __name__ == "__main__":
    main()
