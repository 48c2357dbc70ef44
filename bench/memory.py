"""Peak memory and speed of runs with a large custom model, each in a process of its own.

    PYTHONPATH=build/release/python python3 bench/memory.py [copies] [peer] [short]

copies  Peak memory, in copies of an MLP with 10 million parameters, for three runs with two threads and default keys.
peer    DiLoCo with a GPT-2 of 16 million parameters on four nodes, beside a plain PyTorch loop with fused AdamW. Both
        use two threads and evaluate two sequences, but no training samples. Otherwise, consim measures and records as
        by default. Needs transformers.
short   The same for ten steps without dropout, in which the set-up counts for more.

Memory is the peak above that after the imports, so it includes the caller's own model. It is the proportional set size
of the process and its workers, which counts shared pages once, sampled in a separate run that isn't timed.
"""

from __future__ import annotations

import argparse
import concurrent.futures
import contextlib
import copy
import multiprocessing
import os
import pathlib
import time
from collections.abc import Callable
from typing import Any, NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor, nn

import consim

PERIOD, NODES = 5, 4
PEERS = {"peer": (30, 0.1), "short": (10, 0.0)}  # steps and dropout
ADAMW = {"kind": "adamw", "learning_rate": 1e-3}
DILOCO = {"kind": "diloco", "period": PERIOD}


def memory_of(process: int) -> int:
    """Returns the bytes of a process and its children."""
    total = 0
    for folder in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError, IndexError):  # it has ended
            if process in (int(folder.name), _field(folder / "status", "PPid:")):
                total += 1024 * _field(folder / "smaps_rollup", "Pss:")
    return total


def status(field: str) -> int:
    return 1024 * _field(pathlib.Path("/proc/self/status"), f"{field}:")


def _field(file: pathlib.Path, name: str) -> int:
    return int(file.read_text().split(name)[1].split()[0])


class Measured(NamedTuple):
    model_bytes: int
    memory_before: int
    seconds: float = 0

    @staticmethod
    def of(model: nn.Module, before: int, seconds: float = 0) -> Measured:
        return Measured(4 * sum(one.numel() for one in model.parameters()), before, seconds)


def load_libraries() -> None:
    """Trains a tiny model both ways, since PyTorch and consim import much on first use."""
    data = (torch.randn(64, 4), torch.randint(2, (64,)))
    scenario = {"topology": {"family": "ring", "nodes": 1}, "run": {"steps": 1}}
    consim.run(scenario, model=nn.Linear(4, 2), loss=F.cross_entropy, train=data, test=data, threads=1)
    torch.optim.AdamW(nn.Linear(4, 2).parameters())


def mlp(nodes: int, keys: dict[str, Any]) -> Measured:
    load_libraries()
    before = memory_of(os.getpid())
    model = nn.Sequential(*(layer for _ in range(10) for layer in (nn.Linear(1000, 1000), nn.ReLU())))
    data = (torch.randn(256, 1000), torch.randint(1000, (256,)))
    scenario = {"topology": {"family": "ring", "nodes": nodes}, "workload": {"batch_size": 4}, "run": {"steps": 12}}
    consim.run(scenario | keys, model=model, loss=F.cross_entropy, train=data, test=data, threads=2)
    return Measured.of(model, before)


def gpt2(steps: int, dropout: float) -> tuple[nn.Module, Tensor, int]:
    """Returns the model, its tokens, and the memory in use before both."""
    from transformers import GPT2Config, GPT2LMHeadModel

    load_libraries()
    before = memory_of(os.getpid())
    rates: dict[str, Any] = dict.fromkeys(["resid_pdrop", "embd_pdrop", "attn_pdrop"], dropout)
    model = GPT2LMHeadModel(GPT2Config(n_layer=4, n_embd=256, n_head=4, use_cache=False, **rates))
    return model, torch.randint(50257, (NODES * steps * 2, 65)), before


def next_token_loss(outputs: Any, targets: Tensor) -> Tensor:
    return F.cross_entropy(outputs.logits.flatten(0, 1), targets.flatten())


def with_consim(steps: int, dropout: float) -> Measured:
    model, tokens, before = gpt2(steps, dropout)
    scenario = {
        "topology": {"family": "complete", "nodes": NODES},
        "workload": {"batch_size": 2},
        "algorithm": DILOCO,
        "optimizer": ADAMW,
        "run": {"steps": steps, "train_samples_evaluated": 0},
    }
    train, test = (tokens[:, :-1], tokens[:, 1:]), (tokens[:2, :-1], tokens[:2, 1:])
    begin = time.perf_counter()
    consim.run(scenario, model=model, loss=next_token_loss, train=train, test=test, threads=2)
    return Measured.of(model, before, time.perf_counter() - begin)


def with_plain_loop(steps: int, dropout: float) -> Measured:
    model, tokens, before = gpt2(steps, dropout)
    torch.set_num_threads(2)
    begin = time.perf_counter()
    nodes = [copy.deepcopy(model) for _ in range(NODES)]
    options: dict[str, Any] = {"lr": 1e-3, "weight_decay": 0, "fused": True}
    inner = [torch.optim.AdamW(one.parameters(), **options) for one in nodes]
    outer = torch.optim.SGD(model.parameters(), 0.7, momentum=0.9, nesterov=True)
    for batches in tokens.view(-1, NODES, PERIOD, 2, 65):
        for node, optimizer, own in zip(nodes, inner, batches):
            for batch in own:
                next_token_loss(node(batch[:, :-1]), batch[:, 1:]).backward()
                optimizer.step()
                optimizer.zero_grad()
        for parameter, *local in zip(model.parameters(), *(one.parameters() for one in nodes)):
            parameter.grad = parameter.detach() - sum(one.detach() for one in local) / NODES
        outer.step()
        outer.zero_grad()
        for node in nodes:
            node.load_state_dict(model.state_dict())
    with torch.no_grad():
        next_token_loss(model.eval()(tokens[:2, :-1]), tokens[:2, 1:])
    return Measured.of(model, before, time.perf_counter() - begin)


def alone(function: Callable[..., Any], *arguments: Any) -> Any:
    with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        return pool.submit(function, *arguments).result()


def peak_copies(function: Callable[..., Measured], *arguments: Any) -> float:
    with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        process, running, peak = pool.submit(os.getpid).result(), pool.submit(function, *arguments), 0
        while concurrent.futures.wait([running], 0.1).not_done:
            peak = max(peak, memory_of(process))
        return (peak - running.result().memory_before) / running.result().model_bytes


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", default=["copies", *PEERS])
    parts = parser.parse_args().parts
    if unknown := set(parts) - {"copies", *PEERS}:
        parser.error(f"unknown parts: {sorted(unknown)}")
    if "copies" in parts:
        print(f"{'run':<24}{'state':>6}{'peak':>7}")
        for name, state, nodes, keys in [
            ("1 node, SGD", 1, 1, {}),
            ("8 nodes, D-SGD, AdamW", 24, 8, {"optimizer": ADAMW}),
            ("8 nodes, DiLoCo, AdamW", 26, 8, {"optimizer": ADAMW, "algorithm": DILOCO}),
        ]:
            print(f"{name:<24}{state:>6}{peak_copies(mlp, nodes, keys):>7.1f}", flush=True)
    for part in (one for one in PEERS if one in parts):
        sides = with_plain_loop, with_consim
        seconds = [alone(one, *PEERS[part]).seconds for one in sides]
        copies = [peak_copies(one, *PEERS[part]) for one in sides]
        for name, size, duration in zip(("plain loop", "consim"), copies, seconds):
            print(f"{part:<7}{name:<12}{size:>6.1f} copies{duration:>7.1f} s")
        speed = seconds[0] / seconds[1]
        print(f"consim has {speed:.2f} times the speed, and {copies[1] / copies[0]:.2f} times the memory")


if __name__ == "__main__":
    main()
