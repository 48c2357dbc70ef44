"""Plain torch.distributed training loops, which run unchanged on a real network and under `consim launch`."""

import math
import time
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist
from clusters import WIDTH, Cluster
from torch import nn
from torch.nn.utils import parameters_to_vector, vector_to_parameters

PERIOD = 8  # steps between the averages of local SGD
BLOCKS = 3
SMALL_BUCKET_MIB = 0.25  # one layer


class Padded(nn.Module):
    """A tiny model that sleeps until its step has a fixed length: a third forward, and two thirds backward."""

    def __init__(self, cluster: Cluster, has_buffers: bool) -> None:
        super().__init__()
        self.norm = nn.BatchNorm1d(WIDTH, affine=False) if has_buffers else nn.Identity()
        self.layers = nn.ModuleList(nn.Linear(WIDTH, WIDTH) for _ in range(cluster.layers))
        self.seconds = cluster.step / 1000

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        start, x = time.perf_counter(), self.norm(x)
        for i, layer in enumerate(self.layers):
            x, due = layer(x), start + self.seconds * (1 - 2 / 3 * i / len(self.layers))
            x.register_hook(lambda _, due=due: time.sleep(max(0.0, due - time.perf_counter())))
        return x.square().mean()


def wait(works: list[Any]) -> None:
    for work in works:
        work.wait()


def gossip(own: torch.Tensor, hops: list[int], send_first: bool = False) -> Callable[[], torch.Tensor]:
    """Starts to send to the ranks that are `hops` ahead. The returned function waits, and returns the average."""
    rank, n = dist.get_rank(), dist.get_world_size()
    inbox = [torch.empty_like(own) for _ in hops]
    calls: list[Any] = [(dist.irecv, box, (rank - hop) % n) for box, hop in zip(inbox, hops)]
    calls += [(dist.isend, own, (rank + hop) % n) for hop in hops]
    works = [call(tensor, peer) for call, tensor, peer in (calls[::-1] if send_first else calls)]

    def finish() -> torch.Tensor:
        wait(works)
        return sum(inbox, own) / (1 + len(inbox))

    return finish


def average(method: str, own: torch.Tensor, hop: int, n: int) -> torch.Tensor:
    """Returns the parameters after the communication that follows a step."""
    if method == "local":
        dist.all_reduce(own)
        return own / n
    if method == "server":
        dist.send(own, n)
        dist.recv(own, n)
        return own
    if method == "butterfly":  # each rank averages one chunk for all others
        padded = nn.functional.pad(own, (0, -len(own) % n))
        chunks = torch.empty_like(padded)
        dist.all_to_all_single(chunks, padded)
        dist.all_to_all_single(padded, chunks.view(n, -1).mean(0).repeat(n))
        return padded[: len(own)]
    return gossip(own, [hop] if method == "exp" else [1, -1], method == "ring-send-first")()


def trainer(method: str, cluster: Cluster) -> Callable[[int], None]:
    """Returns a function that takes step t on this rank."""
    n, is_ddp = cluster.nodes, method.startswith("ddp")
    torch.manual_seed(0)
    module: nn.Module = Padded(cluster, has_buffers=method == "ddp-buffers")
    if is_ddp:
        bucket = SMALL_BUCKET_MIB if method == "ddp-buckets" else None
        module = nn.parallel.DistributedDataParallel(module, init_sync=False, bucket_cap_mb=bucket)
    parameters = list(module.parameters())
    optimizer = torch.optim.SGD(parameters, lr=0.01)
    torch.manual_seed(dist.get_rank())

    def serve(_: int) -> None:
        inbox = torch.empty(n, cluster.message_bytes // 4)
        wait([dist.irecv(inbox[peer], peer) for peer in range(n)])
        mean = inbox.mean(0)
        wait([dist.isend(mean, peer) for peer in range(n)])

    def step(t: int) -> None:
        hop = 2 ** (t % (n - 1).bit_length())
        finish = gossip(parameters_to_vector(parameters).detach(), [hop]) if method == "exp-overlap" else None
        optimizer.zero_grad()
        module(torch.randn(2, WIDTH)).backward()
        if finish:
            vector_to_parameters(finish(), parameters)
        optimizer.step()
        if not (is_ddp or finish or (method == "local" and (t + 1) % PERIOD)):
            vector_to_parameters(average(method, parameters_to_vector(parameters).detach(), hop, n), parameters)

    return serve if dist.get_rank() == n else step


def lengths(method: str, cluster: Cluster) -> tuple[int, int]:
    """Returns the number of steps in the warm-up and in each timed block. Both are multiples of the method's period."""
    if method.startswith("exp"):
        block = math.lcm(12, (cluster.nodes - 1).bit_length())
        return 2 * block, block
    if method == "local":
        return 3 * PERIOD, 2 * PERIOD
    return (6, 3) if method.startswith(("ddp", "server")) else (12, 6)


def block_times(method: str, cluster: Cluster) -> list[float]:
    """Returns this rank's milliseconds per step in each block. No barrier separates the blocks."""
    step, (warm_up, block), marks = trainer(method, cluster), lengths(method, cluster), []
    dist.barrier()
    for t in range(warm_up + BLOCKS * block):
        step(t)
        marks.append(time.perf_counter())
    dist.barrier()
    ends = marks[warm_up - 1 :: block]
    return [1000 * (end - start) / block for start, end in zip(ends, ends[1:])]
