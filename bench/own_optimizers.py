"""The cost of giving each node its own PyTorch module and optimizer, compared with a plain loop over copies.

    PYTHONPATH=build/release/python python3 bench/own_optimizers.py [--steps 40] [--repeats 3]

Both sides train a small MLP with Adam on a ring of 64 nodes, on one thread, and take turns. The times are CPU times of
whole runs, with the copies, the mixing and one evaluation. The MLP has a tanh, so consim uses autograd too.
"""

from __future__ import annotations

import argparse
import copy
import statistics
import time

import torch
import torch.nn.functional as F
from torch import nn

import consim

NODES, BATCH_SIZE = 64, 16
X, Y = torch.randn(4096, 32), torch.randint(10, (4096,))
MODEL = nn.Sequential(nn.Linear(32, 64), nn.Tanh(), nn.Linear(64, 10))


def plain_loop(steps: int) -> None:
    models = [copy.deepcopy(MODEL) for _ in range(NODES)]
    optimizers = [torch.optim.Adam(model.parameters()) for model in models]
    layers = list(zip(*(model.parameters() for model in models)))
    for _ in range(steps):
        for model, optimizer, batch in zip(models, optimizers, torch.randint(len(X), (NODES, BATCH_SIZE))):
            optimizer.zero_grad()
            F.cross_entropy(model(X[batch]), Y[batch]).backward()
            optimizer.step()
        with torch.no_grad():
            for same in layers:
                stacked = torch.stack(same)
                for parameter, mixed in zip(same, (stacked + stacked.roll(1, 0) + stacked.roll(-1, 0)) / 3):
                    parameter.copy_(mixed)
    F.cross_entropy(models[0](X[:64]), Y[:64])


def simulation(steps: int) -> None:
    run = {"steps": steps, "evaluate_every_epochs": 0, "evaluate_local_models": "never", "train_samples_evaluated": 0}
    scenario = {"topology": {"family": "ring", "nodes": NODES}, "workload": {"batch_size": BATCH_SIZE}, "run": run}
    consim.run(scenario, model=MODEL, loss=F.cross_entropy, train=(X, Y), test=(X[:64], Y[:64]),
               optimizer=torch.optim.Adam, backend="host", threads=1, progress=False)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--steps", type=int, default=40, help="number of steps per node")
    parser.add_argument("--repeats", type=int, default=3, help="number of runs of each side, after a warm-up")
    options = parser.parse_args()
    torch.set_num_threads(1)
    times: list[list[float]] = [[], []]
    for steps in [1] + [options.steps] * options.repeats:
        for train, own in zip((plain_loop, simulation), times):
            begin = time.process_time()
            train(steps)
            own.append(1e3 * (time.process_time() - begin) / (steps * NODES))
    plain, simulated = (statistics.median(own[1:]) for own in times)
    print(f"ms per step of a node: plain loop {plain:.2f}, consim {simulated:.2f}, ratio {simulated / plain:.2f}")


if __name__ == "__main__":
    main()
