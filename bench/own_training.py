"""The time of a run with step= and optimizer=, relative to a plain PyTorch loop that does the same.

    PYTHONPATH=build/release/python python3 bench/own_training.py [resnet20] [gpt2]

Four nodes train with AdamW and average their parameters every five steps. Both sides have two threads: the loop uses
them within each operator, and consim for two nodes at a time. consim also records the steps that end with an average,
and its time includes its trial steps. The sides alternate, each in a new process. gpt2 needs transformers.
"""

from __future__ import annotations

import argparse
import copy
import statistics
import time
from collections.abc import Callable
from typing import Any, NamedTuple

import torch
import torch.nn.functional as F
from memory import alone, load_libraries
from torch import Tensor, nn

import consim

NODES, PERIOD = 4, 5


class Job(NamedTuple):
    model: nn.Module
    step: Callable[[nn.Module, Any], Tensor]
    data: tuple[Tensor, Tensor]
    batch_size: int
    steps: int


def resnet20() -> Job:
    data = torch.randn(NODES * 32 * 40, 3, 32, 32), torch.arange(NODES * 32 * 40) % 10
    return Job(
        consim.network("resnet20", data), lambda model, batch: F.cross_entropy(model(batch[0]), batch[1]), data, 32, 40
    )


def gpt2() -> Job:
    from transformers import GPT2Config, GPT2LMHeadModel

    model = GPT2LMHeadModel(GPT2Config(n_layer=4, n_embd=256, n_head=4, use_cache=False))
    tokens = torch.randint(50257, (NODES * 2 * 30, 64))
    return Job(model, lambda model, batch: model(batch[0], labels=batch[1]).loss, (tokens, tokens), 2, 30)


def optimizer(model: nn.Module) -> torch.optim.Optimizer:
    options: dict[str, Any] = {"lr": 1e-3, "fused": True}
    return torch.optim.AdamW(model.parameters(), **options)


def with_consim(job: Job) -> None:
    scenario = {
        "topology": {"family": "complete", "nodes": NODES},
        "workload": {"batch_size": job.batch_size},
        "algorithm": {"kind": "local_sgd", "period": PERIOD, "exact": True},
        "run": {"steps": job.steps, "record_every_steps": PERIOD, "measure": "recorded", "train_samples_evaluated": 0},
    }
    test = job.data[0][:2], job.data[1][:2]
    consim.run(scenario, model=job.model, step=job.step, train=job.data, test=test, optimizer=optimizer, threads=2)


def with_plain_loop(job: Job) -> None:
    torch.set_num_threads(2)
    nodes = [copy.deepcopy(job.model) for _ in range(NODES)]
    optimizers = [optimizer(node) for node in nodes]
    for batches in torch.randperm(len(job.data[0])).view(-1, NODES, PERIOD, job.batch_size):
        for node, own, samples in zip(nodes, optimizers, batches):
            for indices in samples:
                job.step(node, [part[indices] for part in job.data]).backward()
                own.step()
                own.zero_grad()
        for same in zip(*(node.parameters() for node in nodes)):
            mean = torch.stack([one.detach() for one in same]).mean(0)
            for one in same:
                one.data.copy_(mean)


def seconds(train: Callable[[Job], None], make: Callable[[], Job]) -> float:
    load_libraries()
    job = make()
    begin = time.perf_counter()
    train(job)
    return time.perf_counter() - begin


def main() -> None:
    jobs = {"resnet20": resnet20, "gpt2": gpt2}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("models", nargs="*", default=list(jobs))
    parser.add_argument("--pairs", type=int, default=3)
    arguments = parser.parse_args()
    if unknown := set(arguments.models) - set(jobs):
        parser.error(f"unknown models: {sorted(unknown)}")
    for name in arguments.models:
        ratios = []
        for _ in range(arguments.pairs):
            plain, ours = (alone(seconds, train, jobs[name]) for train in (with_plain_loop, with_consim))
            ratios.append(ours / plain)
            print(f"{name:<10}plain loop {plain:6.1f} s   consim {ours:6.1f} s   ratio {ratios[-1]:.2f}", flush=True)
        print(f"{name:<10}consim takes {statistics.median(ratios):.2f} times as long (median)")


if __name__ == "__main__":
    main()
