"""Does gradient tracking remove the bias that non-IID data cause?"""

import matplotlib.pyplot as plt

import consim

scenario = {
    "topology": {"family": "ring", "nodes": 16},
    # Each node minimizes its own quadratic. `heterogeneity` is the spread of their minima.
    "workload": {"dataset": "quadratic", "initial": 1.0, "noise": 0.01},
    "optimizer": {"learning_rate": 0.05},
    "run": {"steps": 500},
}
ax = plt.figure().subplots()
final = {}
for kind, label in (("dsgd", "D-SGD"), ("gradient_tracking", "gradient tracking")):
    for data, heterogeneity in (("non-IID", 1.0), ("IID", 0.0)):
        result = consim.run(scenario, set={"algorithm.kind": kind, "workload.heterogeneity": heterogeneity})
        distance = result.steps.set_index("step").consensus_distance
        ax.semilogy(distance, label=f"{label}, {data}")
        final[kind, data] = distance.tail(50).mean()

ax.set(xlabel="step", ylabel="consensus distance")
ax.legend()
plt.savefig("non_iid.svg")
