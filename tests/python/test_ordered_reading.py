"""A dataset that may remember anything is read in one order, whatever the workers. The oracle is a single worker."""

import collections
import functools
import itertools
import os
import subprocess
import warnings
from unittest import mock

import pytest
import torch
from environment import forks
from torch import nn
from torch.nn import functional as F

import consim
from consim._gradients import ordered_reading, processes
from consim._task import parallelism

SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "cluster": {"step_time": "1 ms", "jitter": {"kind": "pareto", "shape": 3}},
    "workload": {"batch_size": 4},
    "run": {"steps": 6, "evaluate_every_steps": 3},
}
WORDS = [[f"w{(7 * i + 13 * j) % 300}" for j in range(6)] for i in range(96)]
PERIODIC = "local_sgd gossip_pga slowmo fedavg diloco gasloc noloco sparseloco streaming_diloco decoupled_diloco"
FAMILIES = {"relaysgd": "path", "demo": "complete", "sparseloco": "complete", "shatter": "random_matching"}
TEST = torch.eye(6), torch.arange(6) % 3


class Texts(torch.utils.data.Dataset):
    def __init__(self, read):
        self.read = read

    def __len__(self):
        return len(WORDS)

    def __getitem__(self, index):
        return self.read(index), index % 3


def vocabulary():
    known = {}
    return {"train": Texts(lambda i: torch.tensor([known.setdefault(w, len(known)) / 100 for w in WORDS[i]]))}


def growing_table():
    known = collections.defaultdict(lambda: len(known))
    return {"train": Texts(lambda i: torch.tensor([known[w] / 100 for w in WORDS[i]]))}


def cached_views():
    view = functools.cache(lambda i: i % 3 + torch.randn(6))
    return {"train": Texts(lambda i: view(i))}


def counted():
    """Each read changes all later samples, of both sets, so any other order or number of reads shows."""
    count = itertools.count()
    data = Texts(lambda i: torch.arange(6.0).mul(next(count)).sin())
    return {"train": data, "test": data}


def only_the_test_set_writes():
    known = {}
    return {
        "train": Texts(lambda i: torch.full((6,), len(known) / 100)),
        "test": Texts(lambda i: torch.full((6,), known.setdefault(i, len(known) / 100))),
    }


def counting_collate():
    count = itertools.count()

    def collate(samples):
        inputs = torch.stack([one for one, _ in samples])
        return inputs.mul(next(count)).sin() + torch.rand(()), torch.tensor([one for _, one in samples])

    data = Texts(lambda i: torch.arange(6.0) + i)
    return {"train": data, "test": data, "collate_fn": collate}


def outcome(make, dropout, keys=None, **workers):
    """Returns the run's numbers, and the number of its worker processes."""
    torch.manual_seed(0)
    model = nn.Sequential(nn.Linear(6, 5), nn.BatchNorm1d(5), nn.Dropout(dropout), nn.Linear(5, 3))
    task = {"model": model, "loss": F.cross_entropy, "test": TEST, **make()}
    with warnings.catch_warnings(), mock.patch.object(parallelism, "_SECONDS_PER_WORKER", 0):
        warnings.simplefilter("ignore")
        with mock.patch.object(processes, "Process", wraps=processes.Process) as started:
            result = consim.run(SCENARIO, set=keys, **task, progress=False, **workers)
    return (result.steps.to_json(double_precision=15), result.evaluations.to_json()), started.call_count


@forks
@pytest.mark.parametrize("dropout", [0, 0.2])
@pytest.mark.parametrize(
    "make", [vocabulary, growing_table, cached_views, counted, only_the_test_set_writes, counting_collate]
)
def test_processes_and_threads_train_what_one_worker_trains(make, dropout):
    expected, _ = outcome(make, dropout, threads=1, processes=False)
    assert outcome(make, dropout, threads=3) == (expected, 3)
    assert outcome(make, dropout, threads=3, processes=False) == (expected, 0)


@forks
@pytest.mark.parametrize("make", [counted, counting_collate])
@pytest.mark.parametrize(
    "keys",
    [
        {"workload.micro_batch_size": 2},
        {"workload.validation_samples": 8},
        {"run.estimates": "always", "run.sharpness": True, "run.gradient_samples": 8},
        {"run.evaluate_local_models": "always", "run.batch_norm_statistics": "recompute"},
        {"cluster.clients": 8, "topology.family": "complete", "algorithm": {"kind": "fedavg", "period": 2}},
    ],
    ids=lambda keys: next(iter(keys)),
)
def test_so_do_the_other_readers_of_a_run(make, keys):
    assert outcome(make, 0.2, keys, threads=3) == (outcome(make, 0.2, keys, threads=1)[0], 3)


@forks
def test_local_models_read_their_many_batches_in_order_whether_or_not_those_fit_in_memory(monkeypatch):
    def long_test_set():
        count = itertools.count()
        test = Texts(lambda i: torch.arange(6.0).mul(next(count)).sin())
        return {"train": vocabulary()["train"], "test": torch.utils.data.ConcatDataset([test] * 12)}

    expected = outcome(long_test_set, 0.2, threads=1)[0], 3
    assert outcome(long_test_set, 0.2, threads=3) == expected
    monkeypatch.setattr(ordered_reading, "_MAX_BYTES_AHEAD", 0)
    assert outcome(long_test_set, 0.2, threads=3) == expected


@forks
def test_every_algorithm_reads_in_one_order():
    listed = subprocess.check_output([os.environ["CONSIM_PROGRAM"], "list", "algorithms"], text=True)
    kinds = sorted({line.split()[0] for line in listed.splitlines()} - {"library", "given"})
    assert len(kinds) > 30
    for kind in kinds:
        period = {"algorithm.period": 2} if kind in PERIODIC.split() else {}
        keys = {"algorithm.kind": kind, **period, "topology.family": FAMILIES.get(kind, "ring")}
        keys.update({"topology.mixing": "lazy_metropolis"} if kind == "d2" else {})
        assert outcome(counted, 0.2, keys, threads=3) == (outcome(counted, 0.2, keys, threads=1)[0], 3), kind


@forks
def test_a_batch_has_the_random_numbers_that_its_worker_would_draw():
    def noisy():
        def collate(samples):
            return torch.stack([one for one, _ in samples]) * torch.rand(()), torch.tensor([one for _, one in samples])

        data = Texts(functools.lru_cache(0)(lambda i: torch.randn(6)))  # it remembers nothing
        return {"train": data, "test": data, "collate_fn": collate}

    for keys in ({}, {"workload.micro_batch_size": 2}):
        assert outcome(noisy, 0.2, keys, threads=2) == outcome(noisy, 0.2, keys, processes=2)
