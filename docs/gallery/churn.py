"""How does churn affect consensus?"""

import matplotlib.pyplot as plt

import consim

JOIN, LEAVE = 200, 600
members = [{"node": node, "from": JOIN} for node in range(8, 16)]  # the ring grows from 8 to 16 nodes,
members += [{"node": node, "until": LEAVE} for node in range(4)]  # then shrinks to 12
scenario = {
    "topology": {"family": "ring", "nodes": 16},
    "cluster": {"members": {"kind": "scheduled", "list": members}},
    "workload": {"dataset": "quadratic", "heterogeneity": 1.0, "noise": 0.01},  # non-IID
    "optimizer": {"learning_rate": 0.1},
    "run": {"steps": 900},
}
ax = plt.figure().subplots()
distances = {}
for kind, label in (("dsgd", "D-SGD"), ("gradient_tracking", "gradient tracking")):
    result = consim.run(scenario, set={"algorithm.kind": kind})
    distances[kind] = result.steps.set_index("step").consensus_distance
    ax.semilogy(distances[kind], label=label)

ax.secondary_xaxis("top").set_ticks([JOIN, LEAVE], ["8 nodes join", "4 nodes leave"])
ax.set(xlabel="step", ylabel="consensus distance", ylim=(5e-3, 10))
ax.legend(loc="upper center", ncol=2)
plt.savefig("churn.svg")
