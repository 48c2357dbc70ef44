"""The small tasks and the clusters of bench/method_search.py."""

from __future__ import annotations

import dataclasses
import functools
import gzip
import pathlib
import pydoc_data.topics
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

Keys = dict[str, Any]

FASHION = pathlib.Path("/usr/share/datasets/fashion-mnist")
CONTEXT, CHARACTERS = 8, ' abcdefghijklmnopqrstuvwxyz.,"()'


def cluster(step: str, model: str, bandwidth: str, latency: str) -> Keys:
    network = {"cluster.network.bandwidth": bandwidth, "cluster.network.latency": latency}
    return {"cluster.step_time": step, "cluster.message_size": model, **network}


CLUSTERS = {
    "slow": cluster("500 ms", "500 MB", "1 Gbit/s", "20 ms"),
    "fast": cluster("100 ms", "200 MB", "10 Gbit/s", "0.1 ms"),
    "far": cluster("50 ms", "2 MB", "1 Gbit/s", "40 ms"),
}


@dataclasses.dataclass(frozen=True)
class Task:
    scenario: Keys
    code: Callable[[], Keys]
    metric: str
    validation_samples: int
    clusters: tuple[str, str]

    @property
    def steps(self) -> int:
        return int(self.scenario["run"]["steps"])

    @property
    def sign(self) -> int:
        return 1 if self.metric == "test_accuracy" else -1

    def stop(self, values: Sequence[float], baseline: float) -> int | None:
        """Returns the evaluation from which a curve is within the default tolerance: a point, or 1 % of a loss."""
        tolerance = 0.01 if self.metric == "test_accuracy" else 0.01 * baseline
        misses = np.flatnonzero(~(self.sign * (np.array(values) - baseline) >= -tolerance))
        first = int(misses[-1]) + 1 if misses.size else 0
        return first if first < len(values) else None


class CharacterModel(nn.Module):
    """Predicts a character from the embeddings of those before it (Bengio et al., 2003)."""

    def __init__(self) -> None:
        super().__init__()
        self.embedding = nn.Embedding(len(CHARACTERS), 8)
        self.hidden, self.output = nn.Linear(8 * CONTEXT, 64), nn.Linear(64, len(CHARACTERS))

    def forward(self, characters: Tensor) -> Tensor:
        return self.output(F.gelu(self.hidden(self.embedding(characters).flatten(1))))


@functools.cache
def language() -> Keys:
    """The text is Python's language reference."""
    text = " ".join(" ".join(pydoc_data.topics.topics.values()).lower().split())
    windows = torch.tensor([CHARACTERS.index(one) for one in text if one in CHARACTERS]).unfold(0, CONTEXT + 1, 3)
    windows = windows[torch.randperm(len(windows), generator=torch.Generator().manual_seed(0))]
    train, test = ((part[:, :-1].clone(), part[:, -1].clone()) for part in (windows[:60_000], windows[-5000:]))
    return {"model": CharacterModel, "loss": F.cross_entropy, "train": train, "test": test}


def convolutional() -> nn.Module:
    layers = nn.Conv2d(1, 8, 3, 2, 1), nn.ReLU(), nn.Conv2d(8, 16, 3, 2, 1), nn.ReLU()
    return nn.Sequential(*layers, nn.Flatten(), nn.Linear(256, 10))


def fashion(split: str, count: int) -> tuple[Tensor, Tensor]:
    """Returns the first images of Fashion-MNIST (Xiao et al., 2017) with 14 × 14 pixels, and their labels."""
    images, labels = (
        torch.tensor(np.frombuffer(gzip.decompress((FASHION / f"{split}-{name}-ubyte.gz").read_bytes()), np.uint8))
        for name in ("images-idx3", "labels-idx1")
    )
    return (F.avg_pool2d(images[16:].view(-1, 1, 28, 28)[:count].float(), 2) - 73) / 80, labels[8:][:count].long()


@functools.cache
def images() -> Keys:
    train, test = fashion("train", 5000), fashion("t10k", 2000)
    return {"model": convolutional, "loss": F.cross_entropy, "train": train, "test": test}


def autoencoder() -> nn.Module:
    return nn.Sequential(nn.Linear(196, 32), nn.Tanh(), nn.Linear(32, 196))


@functools.cache
def reconstruction() -> Keys:
    train, test = (fashion(split, count)[0].flatten(1) for split, count in (("train", 5000), ("t10k", 1000)))
    return {"model": autoencoder, "loss": F.mse_loss, "train": (train, train), "test": (test, test)}


TASKS = {
    "language": Task(
        {
            "topology": {"family": "ring", "nodes": 4},
            "algorithm": {"kind": "allreduce"},
            "workload": {"batch_size": 64},
            "optimizer": {"kind": "adamw", "learning_rate": {"peak": 0.02, "warmup_steps": 10, "schedule": "cosine"}},
            "run": {"steps": 100},
        },
        language,
        "test_loss",
        5000,
        ("slow", "fast"),
    ),
    "images": Task(
        {
            "topology": {"family": "ring", "nodes": 4},
            "algorithm": {"kind": "allreduce"},
            "workload": {"batch_size": 16, "partition": {"kind": "dirichlet", "alpha": 0.3}},
            "optimizer": {"momentum": 0.9, "learning_rate": {"peak": 0.05, "decay_at": [0.5, 0.75]}},
            "run": {"steps": 100},
        },
        images,
        "test_accuracy",
        1000,
        ("far", "slow"),
    ),
    "autoencoder": Task(
        {
            "topology": {"family": "ring", "nodes": 6},
            "algorithm": {"kind": "allreduce"},
            "workload": {"batch_size": 8},
            "optimizer": {"kind": "adam", "learning_rate": {"peak": 0.005, "schedule": "wsd", "decay_fraction": 0.3}},
            "run": {"steps": 80},
        },
        reconstruction,
        "test_loss",
        1000,
        ("fast", "far"),
    ),
    "perceptron": Task(
        {
            "topology": {"family": "ring", "nodes": 8},
            "algorithm": {"kind": "allreduce"},
            "workload": {
                "dataset": "synthetic_images",
                "height": 6,
                "width": 6,
                "test_samples": 2000,
                "model": {"name": "mlp", "hidden": [24]},
                "batch_size": 16,
                "partition": {"kind": "dirichlet", "alpha": 1.0},
            },
            "optimizer": {"kind": "adamw", "learning_rate": {"peak": 0.02, "schedule": "cosine"}},
            "run": {"steps": 80},
        },
        dict,
        "test_accuracy",
        1000,
        ("slow", "far"),
    ),
}
