"""The torch.distributed program that launch.py measures. Rank 0 prints the seconds per step."""

import argparse
import time

import torch
import torch.distributed as dist
from torch import nn
from torch.nn.utils import parameters_to_vector, vector_to_parameters

import consim

PERIOD = 10  # local steps of DiLoCo, and steps before the measurement


def task(name: str) -> tuple[nn.Module, torch.Tensor, torch.Tensor]:
    """Returns a model and a batch. The MLP has 2 MiB of parameters."""
    torch.manual_seed(0)
    if name == "mlp":
        layers = [one for _ in range(8) for one in (nn.Linear(256, 256, bias=False), nn.Tanh())]
        return nn.Sequential(*layers), torch.randn(32, 256), torch.arange(32)
    batch = torch.randn(32, 3, 32, 32).contiguous(memory_format=torch.channels_last), torch.arange(32) % 10
    model = consim.network(name, batch)
    model.arranged = nn.Identity()  # the batch is channels-last already
    return model, *batch


@torch.no_grad()
def gossip(model: nn.Module) -> None:
    own = parameters_to_vector(model.parameters())
    peers = [(dist.get_rank() + offset) % dist.get_world_size() for offset in (1, -1)]
    received = [torch.empty_like(own) for _ in peers]
    for work in [*map(dist.irecv, received, peers), *(dist.isend(own, peer) for peer in peers)]:
        work.wait()  # type: ignore[union-attr]
    vector_to_parameters((own + received[0] + received[1]) / 3, model.parameters())


@torch.no_grad()
def outer_step(model: nn.Module, anchor: torch.Tensor, outer: torch.optim.Optimizer) -> None:
    anchor.grad = (anchor - parameters_to_vector(model.parameters())) / dist.get_world_size()
    dist.all_reduce(anchor.grad)
    outer.step()
    vector_to_parameters(anchor.clone(), model.parameters())


def train(method: str, name: str, steps: int) -> float:
    dist.init_process_group("gloo")
    model, x, y = task(name)
    if method == "ddp":
        model = nn.parallel.DistributedDataParallel(model, bucket_cap_mb=25, broadcast_buffers=False)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
    anchor = parameters_to_vector(model.parameters()).detach()
    outer = torch.optim.SGD([anchor], lr=0.7, momentum=0.9, nesterov=True)
    y = y.roll(dist.get_rank())
    for step in range(PERIOD + steps):
        if step == PERIOD:
            dist.barrier()
            start = time.perf_counter()
        optimizer.zero_grad()
        nn.functional.cross_entropy(model(x), y).backward()
        optimizer.step()
        if method == "gossip":
            gossip(model)
        elif method == "diloco" and (step + 1) % PERIOD == 0:
            outer_step(model, anchor, outer)
    dist.barrier()
    return (time.perf_counter() - start) / steps


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("method", choices=["local", "gossip", "ddp", "diloco"])
    parser.add_argument("name", help="mlp, or a built-in model such as resnet20")
    parser.add_argument("steps", type=int)
    seconds = train(**vars(parser.parse_args()))
    if dist.get_rank() == 0:
        print(seconds)
    dist.destroy_process_group()
