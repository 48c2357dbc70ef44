"""When is gossip faster than the best all-reduce?"""

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd

import consim

NODES, LATENCIES_MS, STEPS = [16, 32, 64, 128, 256], [0.01, 0.1, 1, 10, 100], 10


def seconds(nodes: int, latency_ms: float, keys: dict[str, object]) -> float:
    """Returns the communication time of one step."""
    network = {"latency": f"{latency_ms} ms", "bandwidth": "10 Gbit/s", "overhead": "100 us", "collective": "fastest"}
    scenario = {
        "topology": {"family": "one_peer_exponential", "nodes": nodes},
        "cluster": {"step_time": "1 s", "message_size": "10 MB", "network": network},
        "workload": {"dataset": "quadratic"},
        "run": {"steps": STEPS, "timing_only": True},
    }
    return consim.run(scenario, set=keys).simulated_seconds / STEPS - 1


def grid(keys: dict[str, object]) -> pd.DataFrame:
    return pd.DataFrame({n: {ms: seconds(n, ms, keys) for ms in LATENCIES_MS} for n in NODES})


all_reduce = grid({"algorithm.kind": "allreduce"})
speedup = {rounds: all_reduce / grid({"algorithm.gossip_rounds": rounds}) for rounds in (1, 3)}

figure, panels = plt.subplots(1, 2, sharey=True)
for ax, (rounds, ratios) in zip(panels, speedup.items()):
    ax.pcolormesh(range(len(NODES)), range(len(LATENCIES_MS)), np.log2(ratios), cmap="RdBu", vmin=-3, vmax=3)
    for (row, column), ratio in np.ndenumerate(ratios):
        ax.text(column, row, f"{ratio:.2f}", ha="center", va="center", color="white" if ratio > 3.5 else "black")
    ax.set_title(f"{rounds} round{'s' * (rounds > 1)}: mean of {2**rounds} nodes", size="medium")
    ax.set(xlabel="nodes", xticks=range(len(NODES)), xticklabels=NODES)
panels[0].set(ylabel="latency [ms]", yticks=range(len(LATENCIES_MS)), yticklabels=LATENCIES_MS)
figure.suptitle("Time of the best all-reduce / time of gossip (blue: gossip is faster)", size="medium")
plt.savefig("gossip_or_all_reduce.svg")
