"""Test accuracy of the local models on a ring of 64 nodes, without momentum, with local and with quasi-global momentum.

Source: sacs-epfl/decentralized-learning-simulator (commit 401c3db), docs/experiments/qgm.md, uniform capacities. Its
runs end after a simulated time, in which the nodes compute 6,937 gradients, or 108 each.
"""

from cifar_64 import measure, rows
from comparison import compare

PLAIN = {"run.steps": 108, "optimizer.learning_rate": 0.01}
SMALLER_RATE = {**PLAIN, "optimizer.learning_rate": 0.003}
LOCAL = {**SMALLER_RATE, "optimizer.momentum": 0.9, "optimizer.nesterov": "true"}
QUASI_GLOBAL = {**SMALLER_RATE, "algorithm": '{ kind = "qg_dsgdm", nesterov = true }'}
ROWS = [
    *rows("dsgd", ("35.27 ± 0.17", "19.29 ± 0.43"), PLAIN),
    *rows("local-momentum", ("44.10 ± 0.50", "20.86 ± 1.21"), LOCAL),
    *rows("quasi-global", ("44.24 ± 0.21", "25.23 ± 1.09"), QUASI_GLOBAL),
]

if __name__ == "__main__":
    compare(__doc__, ROWS, measure, seeds=[1, 2, 3])
