"""Which method reaches the accuracy soonest on which network?"""

import tempfile

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
from matplotlib.colors import to_rgb

import consim

GBITS, LATENCIES_MS = [0.3, 1, 3, 10, 30, 100], [0.1, 1, 10, 100]
COLORS = {"ddp": "#7d8590", "gossip": "#ee8420", "local": "#2f74c0"}

images = {"dataset": "synthetic_images", "height": 8, "width": 8, "test_samples": 4000}
scenario = {
    "topology": {"family": "one_peer_exponential", "nodes": 16},
    # The small model is timed like a ResNet-50.
    "cluster": {"step_time": "100 ms", "message_size": "100 MB", "network": {"collective": "fastest"}},
    "workload": {**images, "model": {"name": "mlp", "hidden": [32]}, "batch_size": 64},
    "optimizer": {"momentum": 0.9, "learning_rate": {"peak": 0.4, "decay_at": [0.5, 0.75]}},
    "run": {"steps": 160},
}
arms = {
    "gossip": {"algorithm": {"kind": "dsgd", "order": "combine_then_adapt"}},
    "local": {"algorithm": {"kind": "local_sgd", "exact": True}, "tune": {"algorithm.period": [4, 8, 16, 32, 64]}},
}


def compare(gbits: float, latency_ms: float, folder: str) -> pd.DataFrame:
    network = {"cluster.network.bandwidth": f"{gbits} Gbit/s", "cluster.network.latency": f"{latency_ms} ms"}
    return consim.compare(scenario, arms=arms, set=network, lengths=[1, 1.4, 2, 2.8], output_dir=folder).table


with tempfile.TemporaryDirectory() as folder:  # the networks share their trainings
    tables = {(gbits, ms): compare(gbits, ms, folder) for gbits in GBITS for ms in LATENCIES_MS}

figure, ax = plt.subplots(figsize=(8, 3.9))
for (gbits, ms), table in tables.items():
    x, y = GBITS.index(gbits), LATENCIES_MS.index(ms)
    first, speedup = table.index[table.result.isin(["winner", "tie"])], table.speedup.max()
    shade = np.interp(np.log2(speedup), [0, 3.5], [0.28, 1])
    for k, name in enumerate(first):  # methods that tie share the cell
        color = 1 - shade * (1 - np.array(to_rgb(COLORS[name])))
        ax.bar(x - 0.48 + 0.96 * (k + 0.5) / len(first), 0.94, 0.96 / len(first), y - 0.47, color=color)
    names = [f"local-{table.tuned[name]['period']}" if name == "local" else name for name in first]
    ink = {"ha": "center", "va": "center", "color": "white" if shade > 0.75 else "#1f2328"}
    ax.text(x, y + 0.13, f"{speedup:.1f}×" if len(first) == 1 else "tie", size=14, weight="bold", **ink)
    ax.text(x, y - 0.22, " ≈ ".join(names), size=8.5, **ink)
ax.set(xlabel="bandwidth [Gbit/s]", xticks=range(len(GBITS)), xticklabels=GBITS, xmargin=0)
ax.set(ylabel="latency [ms]", yticks=range(len(LATENCIES_MS)), yticklabels=LATENCIES_MS, ymargin=0)
ax.set_title("The method that gets there first, and its speedup over DDP (darker is larger)", size="medium")
ax.grid(False)
ax.spines[:].set_visible(False)
ax.tick_params(length=0)
plt.savefig("fastest_method.svg")
