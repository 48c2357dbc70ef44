"""Does the spectral gap predict how fast nodes reach consensus?"""

import matplotlib.pyplot as plt

import consim

ax = plt.figure().subplots()
distances, gaps = {}, {}
for family in ("ring", "torus", "hypercube", "exponential"):
    topology = {"family": family, "nodes": 64}
    scenario = {
        "topology": topology,
        "workload": {"dataset": "quadratic", "initial": 1.0},  # nodes start at different points
        "optimizer": {"learning_rate": 0.0},  # gossip only
        "run": {"steps": 40},
    }
    distance = consim.run(scenario).steps.set_index("step").consensus_distance
    gap = consim.topology(topology).spectral_gap
    (line,) = ax.semilogy(distance, label=f"{family}, gap {gap:.3f}")
    bound = distance[1] * (1 - gap) ** (distance.index - 1)
    ax.semilogy(distance.index, bound, ":", color=line.get_color())
    distances[family], gaps[family] = distance, gap

ax.set(xlabel="gossip rounds", ylabel="consensus distance")
ax.plot([], ":", color="gray", label="bound from the gap")
ax.legend()
plt.savefig("spectral_gap.svg")
