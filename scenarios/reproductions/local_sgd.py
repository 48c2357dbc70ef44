"""Test accuracy of the local models after local SGD on 64 nodes: on a ring, and with Moshpit's groups of eight.

Source: sacs-epfl/decentralized-learning-simulator (commit 8c327ff), docs/experiments/peer-baselines.md, uniform
network. Its runs end after a simulated time; the numbers of steps are inferred from its counts of training tasks.
Two phases of Moshpit give the exact average.
"""

from typing import Any

from cifar_64 import measure, rows
from comparison import compare


def local_sgd(steps: int) -> dict[str, Any]:
    return {"run.steps": steps, "optimizer.learning_rate": 0.01, "algorithm": '{ kind = "local_sgd", period = 5 }'}


GROUPS = {"topology.family": "base", "topology.degree": 7, "algorithm.group_all_reduce": "true"}
ROWS = [
    *rows("ring", ("50.93 ± 0.37", "27.87 ± 0.95"), local_sgd(530)),
    *rows("moshpit-one-phase", ("56.33 ± 0.67", "41.71 ± 0.90"), {**local_sgd(675), **GROUPS}),
    *rows("moshpit-two-phases", ("49.91 ± 0.47", "40.99 ± 0.43"), {**local_sgd(340), "algorithm.exact": "true"}),
]

if __name__ == "__main__":
    compare(__doc__, ROWS, measure, seeds=[1, 2, 3])
