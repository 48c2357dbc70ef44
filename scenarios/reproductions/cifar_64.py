"""The task of momentum.py and local_sgd.py: GN-LeNet learns CIFAR-10 on 64 nodes, without augmentation."""

import pathlib
from typing import Any

from comparison import Row

import consim

SCENARIO: dict[str, Any] = {
    "topology": {"family": "ring", "nodes": 64},
    "workload": {"dataset": "cifar10", "train_samples": 45000, "model": "gn_lenet", "batch_size": 32},
    "run": {"evaluate_every_epochs": 0, "record_every_steps": 10, "local_samples": 10000},
}
PARTITIONS = {
    "iid": {"kind": "iid", "reshuffled": False},
    "dirichlet": {"kind": "dirichlet_by_class", "alpha": 0.1, "balanced": False},
}


def rows(name: str, published: tuple[str, str], keys: dict[str, Any]) -> list[Row]:
    """Returns a row for each partition."""
    pairs = zip(PARTITIONS.items(), published)
    return [Row(f"{name},{data}", value, {**keys, "workload.partition": how}) for (data, how), value in pairs]


def measure(row: Row, seed: int, folder: pathlib.Path) -> float:
    """Returns the mean test accuracy of the nodes' own models, in percent."""
    result = consim.run(SCENARIO, set={**row.keys, "seed": seed}, output=folder / f"seed={seed}.h5", resume=True)
    return 100 * float(result.evaluations.local_test_accuracy_mean.iloc[-1])
