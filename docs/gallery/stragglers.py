"""How much do transient stragglers slow down all-reduce and gossip as the cluster grows?"""

import matplotlib.pyplot as plt
import pandas as pd

import consim

STEPS = 200
scenario = {
    "topology": {"family": "ring", "nodes": 4},
    "cluster": {
        "step_time": "100 ms",
        "jitter": {"kind": "transient", "probability": 0.02, "factor": 5.0},  # 2% of the steps take 500 ms
    },
    "workload": {"dataset": "quadratic"},
    "run": {"steps": STEPS, "timing_only": True},  # simulate time without training
}
algorithms = {"allreduce": "all-reduce", "dsgd": "D-SGD on a ring", "ad_psgd": "AD-PSGD (asynchronous)"}
step_ms = pd.DataFrame(index=[4, 8, 16, 32, 64, 128], columns=list(algorithms), dtype=float)
for kind in algorithms:
    for nodes in step_ms.index:
        result = consim.run(scenario, set={"algorithm.kind": kind, "topology.nodes": nodes})
        step_ms.loc[nodes, kind] = 1000 * result.simulated_seconds / STEPS

ax = step_ms.rename(columns=algorithms).plot(marker="o", logx=True)
ax.set(xlabel="nodes", ylabel="simulated time per step [ms]", ylim=(0, None))
ax.set_xticks(step_ms.index, map(str, step_ms.index))
ax.minorticks_off()
plt.savefig("stragglers.svg")
