"""Test accuracy of FedAvg on CIFAR-10, with ten clients per round and ten local epochs.

Sources: the leaderboard in the README of Xtra-Computing/NIID-Bench (commit 61b901a) for 100 clients, which gives the
mean of three runs; and baselines/niid_bench/README.md of adap/flower (commit 1599d01) for ten clients.
"""

import pathlib
from typing import Any

import numpy
import torch
from comparison import Row, compare
from torch import Tensor, nn

import consim

EPOCHS = 10
SCENARIO: dict[str, Any] = {
    "topology": {"family": "complete", "nodes": 10},
    "workload": {"batch_size": 64},
    "optimizer": {"learning_rate": 0.01, "momentum": 0.9, "weight_decay": 1e-5},
    "algorithm": {"kind": "fedavg", "local_epochs": EPOCHS},
    "run": {
        "evaluate_every_epochs": 10 * EPOCHS,
        "evaluate_local_models": "never",
        "record_every_steps": 50,
        "measure": "recorded",
    },
}
ROWS = [
    Row(f"clients={clients},{partition}", published, {"clients": clients, "rounds": rounds, "partition": partition})
    for clients, rounds, partition, published in [
        (100, 500, "iid", "65.6"),
        (100, 500, "dirichlet", "59.4"),
        (100, 500, "two-classes", "45.3"),
        (10, 50, "iid", "71.7"),
        (10, 50, "dirichlet", "63.4"),
    ]
]


class CropAndFlip(nn.Module):
    """In training, shifts each image by up to four pixels with reflected borders, and mirrors half of the images."""

    def forward(self, images: Tensor) -> Tensor:
        if not self.training:
            return images
        count, channels, side, _ = images.shape
        padded = torch.from_numpy(numpy.pad(numpy.arange(side), 4, mode="reflect"))
        rows, columns = padded[torch.randint(9, (2, count, 1)) + torch.arange(side)]
        columns = torch.where(torch.rand(count, 1) < 0.5, columns.flip(1), columns)
        pixels = (side * rows[:, :, None] + columns[:, None]).view(count, 1, -1).expand(-1, channels, -1)
        return images.flatten(2).gather(2, pixels).view_as(images).contiguous(memory_format=torch.channels_last)


def lenet() -> nn.Module:
    """ReLU commutes with max pooling, and is cheaper after it."""
    features = [nn.Conv2d(3, 6, 5), nn.MaxPool2d(2), nn.ReLU(), nn.Conv2d(6, 16, 5), nn.MaxPool2d(2), nn.ReLU()]
    classifier = [nn.Linear(400, 120), nn.ReLU(), nn.Linear(120, 84), nn.ReLU(), nn.Linear(84, 10)]
    return nn.Sequential(CropAndFlip(), *features, nn.Flatten(), *classifier)


def in_unit_range(split: Any) -> tuple[Tensor, Tensor]:
    """Undoes the normalization. Each channel has both black and white pixels."""
    images, labels = (torch.stack(part) for part in zip(*split))
    images -= images.amin((0, 2, 3), keepdim=True)
    return images.div_(images.amax((0, 2, 3), keepdim=True)), labels


def class_shares(kind: str, clients: int, random: numpy.random.Generator) -> numpy.ndarray:
    """Returns each client's share of each class, as ten rows that sum to 1. The classes must be equally large."""
    shares = numpy.zeros((10, clients))
    if kind == "two-classes":
        first = numpy.arange(clients) % 10
        shares[[first, (first + random.integers(1, 10, clients)) % 10], numpy.arange(clients)] = 1
        return numpy.asarray(shares / shares.sum(1, keepdims=True))
    for row in shares:  # a client that has reached the mean size gets no further samples
        drawn = random.dirichlet([0.5] * clients) * (shares.sum(0) < 10 / clients)
        row[:] = drawn / drawn.sum()
    return shares


def partition_of(labels: Tensor, kind: str, clients: int, seed: int) -> list[numpy.ndarray]:
    random = numpy.random.default_rng(seed)
    if kind == "iid":
        return numpy.array_split(random.permutation(len(labels)), clients)
    while True:
        pieces = []
        for label, shares in enumerate(class_shares(kind, clients, random)):
            samples = random.permutation(numpy.flatnonzero(labels == label))
            pieces.append(numpy.split(samples, (shares.cumsum()[:-1] * len(samples)).round().astype(int)))
        shards = [numpy.concatenate(own) for own in zip(*pieces)]
        if min(map(len, shards)) >= 10:
            return shards


def measure(row: Row, seed: int, folder: pathlib.Path) -> float:
    """Returns the test accuracy of the global model after the last round, in percent."""
    train, test = map(in_unit_range, consim.dataset("cifar10"))
    result = consim.run(
        SCENARIO,
        set={"seed": seed, "cluster.clients": row.keys["clients"], "run.epochs": row.keys["rounds"] * EPOCHS},
        model=lenet,
        loss=nn.CrossEntropyLoss(),
        train=train,
        test=test,
        partition=partition_of(train[1], row.keys["partition"], row.keys["clients"], seed),
        output=folder / f"seed={seed}.h5",
        resume=True,
    )
    return 100 * float(result.evaluations.test_accuracy.iloc[-1])


if __name__ == "__main__":
    compare(__doc__, ROWS, measure, seeds=[1])
