"""Shared parts of the tests of `consim.launch`."""

import functools
import pathlib
import warnings

import torch
import torch.distributed as dist
from torch import nn

import consim

PROGRAMS = pathlib.Path(__file__).with_name("launched")
LATENCY, BANDWIDTH, STEP = 1e-3, 1e6, 0.03
NO_TCP = {"tcp": {"enabled": False}}  # for closed forms; test_launch_networks.py covers TCP
CLUSTER = {"step_time": "30 ms", "network": {"latency": "1 ms", "bandwidth": "1 MB/s", **NO_TCP}}


def launch(body, nodes=4, cluster=CLUSTER, **keys):
    """Runs `body(rank)` in each rank. The keys have two underscores for a dot."""

    @functools.wraps(body)
    def main():
        dist.init_process_group("gloo")
        return body(dist.get_rank())

    keys = {key.replace("__", "."): value for key, value in keys.items()}
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.launch(main, {"topology": {"nodes": nodes}, "cluster": cluster}, set=keys)


def returned(body, **keys):
    return launch(body, **keys).summary["return_values"]


def gossip(model):
    rank, size = dist.get_rank(), dist.get_world_size()
    own = nn.utils.parameters_to_vector(model.parameters()).detach()
    peers = sorted([(rank - 1) % size, (rank + 1) % size])
    received = [torch.empty_like(own) for _ in peers]
    for work in list(map(dist.irecv, received, peers)) + [dist.isend(own, peer) for peer in peers]:
        work.wait()
    nn.utils.vector_to_parameters((own + received[0] + received[1]) / 3, model.parameters())


def train(model, steps, after=lambda model: None, batch=None):
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    x, y = batch or (torch.randn(4, next(model.parameters()).shape[1]), torch.zeros(4, dtype=torch.long))
    for _ in range(steps):
        optimizer.zero_grad()
        nn.functional.cross_entropy(model(x), y).backward()
        optimizer.step()
        after(model)
    return nn.utils.parameters_to_vector(model.parameters()).detach()


def distance(models):
    rows = torch.stack(models).double()
    return float((rows - rows.mean(0)).square().sum(1).mean().sqrt())
