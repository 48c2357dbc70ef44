"""Does the simulation agree with the theory of D-SGD on noisy quadratics?"""

import matplotlib.pyplot as plt
import numpy as np

import consim

NODES, DIMENSION, RATE, STEPS = 32, 1024, 0.05, 150  # curvature and gradient noise are 1


def theory(eigenvalues: np.ndarray, step: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Returns the expected consensus distance and the nodes' mean loss, if all nodes start at the minimum."""
    decay = (eigenvalues[:, None] * (1 - RATE)) ** 2
    variance = (RATE * eigenvalues[:, None]) ** 2 * (1 - decay**step) / (1 - decay)  # of each eigenvector of W
    return np.sqrt(DIMENSION * variance[1:].sum(0) / NODES), DIMENSION * variance.sum(0) / NODES / 2


figure, (by_step, loss_ax, by_gap) = plt.subplots(1, 3, figsize=(9.6, 3.8))
graphs: dict[str, dict[str, object]] = {one: {"family": one} for one in ("ring", "torus", "exponential", "hypercube")}
graphs |= {f"ring, {k} neighbors": {"family": "ring", "neighbors": k} for k in (4, 8, 16)}
simulated, predicted, gaps = {}, {}, {}
for name, graph in graphs.items():
    topology = {**graph, "nodes": NODES}
    scenario = {
        "topology": topology,
        "workload": {"dataset": "quadratic", "dimension": DIMENSION},
        "optimizer": {"learning_rate": RATE},
        "run": {"steps": STEPS, "evaluate_every_steps": 1},
    }
    result = consim.run(scenario)
    distance = result.steps.consensus_distance.to_numpy()
    loss = result.evaluations.train_loss.to_numpy()[1:] + distance**2 / 2  # that of the averaged model, plus Ξ²/2
    eigenvalues = np.linalg.eigvalsh(consim.topology(topology).weights())[::-1]
    simulated[name], predicted[name] = (distance, loss), theory(eigenvalues, np.arange(1, STEPS + 1))
    gaps[name] = consim.table(result, "spectral_gap").spectral_gap.item()

for k, name in enumerate(("ring", "torus", "exponential")):
    for ax, found, expected in zip((by_step, loss_ax), simulated[name], predicted[name], strict=True):
        ax.plot(range(1, STEPS + 1), found, "-", color=f"C{k}", linewidth=3, alpha=0.5, label=name)
        ax.plot(range(1, STEPS + 1), expected, "k:", linewidth=1.2, label="theory" if k == 2 else None)

order = sorted(gaps, key=gaps.__getitem__)
x = [gaps[name] for name in order]
stationary = [simulated[name][0][-30:].mean() for name in order]
by_gap.semilogx(x, stationary, "o", color="tab:purple", alpha=0.6, label="simulation of seven graphs")
by_gap.semilogx(x, [predicted[name][0][-1] for name in order], "k+", label="their theory")
gap = np.geomspace(0.01, 0.7)
worst = [theory(np.r_[1, np.full(NODES - 1, 1 - one)], np.array([np.inf]))[0] for one in gap]  # all modes are slowest
by_gap.semilogx(gap, worst, "--", color="gray", label="bound from the gap")
by_step.set(xlabel="step", ylabel="consensus distance", ylim=0)
loss_ax.set(xlabel="step", ylabel="mean loss of the nodes' models", ylim=0)
by_gap.set(xlabel="spectral gap", ylabel="stationary consensus distance", ylim=0)
loss_ax.legend(loc="lower center", bbox_to_anchor=(0.5, 1), ncols=2, handlelength=1.5, borderaxespad=0)
by_gap.legend(loc="lower right", bbox_to_anchor=(1, 1), handlelength=1.5, borderaxespad=0, labelspacing=0.2)
plt.savefig("theory.svg")
