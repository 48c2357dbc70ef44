"""Time per gradient on 64 and 1,024 nodes, with the Python package and two threads:

    python3 bench/many_nodes.py

Both sizes compute the same number of gradients on the same data. The cases run alternately; the table shows medians.
"""

from __future__ import annotations

import statistics
from typing import Any

import torch
from torch import nn

import consim

BATCH, NODES, ROUNDS = 32, (64, 1024), 5


def microseconds(nodes: int, gradients: int, workload: dict[str, Any], options: dict[str, Any]) -> float:
    run = {"steps": gradients // nodes, "evaluate_every_epochs": 0, "evaluate_local_models": "never"}
    scenario = {
        "topology": {"family": "ring", "nodes": nodes},
        "workload": {"batch_size": BATCH, **workload},
        "optimizer": {"learning_rate": 0.01, "momentum": 0.9},
        "run": {**run, "train_samples_evaluated": 10, "test_samples_evaluated": 10},
    }
    return 1e6 * BATCH / float(consim.run(scenario, threads=2, **options).summary["samples_per_second"])


def custom(inputs: int, hidden: int, activation: nn.Module) -> dict[str, Any]:
    data = torch.randn(BATCH * NODES[-1], inputs), torch.randint(10, (BATCH * NODES[-1],))
    model = nn.Sequential(nn.Linear(inputs, hidden), activation, nn.Linear(hidden, 10))
    return {"model": model, "loss": nn.CrossEntropyLoss(), "train": data, "test": data}


def main() -> None:
    images = {
        "dataset": "synthetic_images",
        "train_samples": BATCH * NODES[-1],
        "channels": 1,
        "height": 28,
        "width": 28,
    }
    small = custom(20, 32, nn.Tanh())
    cases: dict[str, tuple[int, dict[str, Any], dict[str, Any]]] = {
        "built-in MLP 784-64-10": (51200, {**images, "model": {"name": "mlp", "hidden": [64]}}, {}),
        "the same as model=": (51200, {}, custom(784, 64, nn.ReLU())),
        "tanh MLP 20-32-10, shared calls": (5120, {}, small),
        "the same, one by one": (5120, {}, {**small, "backend": "host"}),
    }
    print(f"{'µs per gradient':34}{NODES[0]:8}{NODES[1]:8}   ratio")
    for name, case in cases.items():
        rounds = [[microseconds(nodes, *case) for nodes in NODES] for _ in range(ROUNDS)]
        few, many = map(statistics.median, zip(*rounds))
        print(f"{name:34}{few:8.0f}{many:8.0f}{many / few:8.2f}", flush=True)


if __name__ == "__main__":
    main()
