"""Measures a cluster for `consim calibrate`, in about a minute. It needs only PyTorch.

Start it with torchrun on the machines that will train, as you would start the training:

    torchrun --nnodes 4 --rdzv-backend c10d --rdzv-endpoint HOST probe.py --backend gloo
    consim calibrate probe.json

To measure your training step too, call it from your own program, after `init_process_group`:

    probe.measure(step)  # step() takes one local step, without communication
"""

from __future__ import annotations

import argparse
import functools
import json
import math
import os
import pathlib
import statistics
import time
from collections.abc import Callable, Mapping
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

LARGEST_MESSAGE = 1 << 28  # bytes
PAUSE = 1.5  # seconds, after which Linux has shrunk the congestion windows
REPEATS = 3


def measure(step: Callable[[], object] | None = None, output: str | os.PathLike[str] = "probe.json") -> None:
    """Measures the default process group, and the step if there is one. Rank 0 writes the file `output`."""
    ranks = dist.get_world_size()
    if ranks < 2:
        raise ValueError("the probe needs at least two ranks")
    found: dict[str, Any] = {"probe": 1, "backend": "nccl" if _device().type == "cuda" else "gloo"}
    found["latency"] = latency = _gathered(_latencies())
    trips = 2 if found["backend"] == "gloo" else 1  # gloo's data wait for the receiver's notice
    delays = [trips * one for one in latency[dist.get_rank()]]
    duration = max(1, 16 * max(map(max, latency)))
    shifts = sorted({1, ranks // 2, ranks - 1})
    alone = [_rates([shift], delays, duration) for shift in shifts]
    found["rate_alone"] = _gathered([max(rates) for rates in zip(*alone, strict=True)])
    found["rate_together"] = _gathered(_rates(shifts, delays, duration))
    slowest = min(rate for rates in found["rate_alone"] for rate in rates if rate > 0)
    size = 32 * math.ceil(min(0.3 * slowest, LARGEST_MESSAGE) / 32)
    checks = [("allreduce", size // 8, 0), ("allreduce", size, 0), ("dsgd", size, 0), ("dsgd", size, PAUSE)]
    found["checks"] = [(*one, _seconds_per_step(*one)) for one in checks]
    if step is not None:
        found["step"] = _gathered(_step_time(step))
    if dist.get_rank() == 0:
        pathlib.Path(output).write_text(json.dumps(found) + "\n")
        print(f"Wrote {output}. To describe this cluster: consim calibrate {output}")


def _device() -> torch.device:
    return torch.device("cuda" if "nccl" in dist.get_backend() and torch.cuda.is_available() else "cpu")


def _now() -> float:
    if torch.cuda.is_initialized():
        torch.cuda.synchronize()
    return time.perf_counter()


def _message(size: int) -> Tensor:
    return torch.zeros(max(1, size // 4), device=_device())


def _gathered(values: list[float]) -> list[list[float]]:
    """Returns a row for each rank."""
    rows = torch.zeros(dist.get_world_size(), len(values), dtype=torch.float64, device=_device())
    rows[dist.get_rank()] = torch.tensor(values, dtype=torch.float64)
    dist.all_reduce(rows)
    return rows.tolist()


def _exchange(received: Mapping[int, Tensor], sent: Mapping[int, Tensor]) -> list[float]:
    """Returns the seconds until each message has arrived. NCCL completes all of them together."""
    start, seconds = _now(), []
    calls = [dist.P2POp(dist.irecv, one, sender) for sender, one in received.items()]
    calls += [dist.P2POp(dist.isend, one, receiver) for receiver, one in sent.items()]
    for work in dist.batch_isend_irecv(calls):
        work.wait()
        seconds.append(_now() - start)
    return [seconds[min(i, len(seconds) - 1)] for i in range(len(received))]


def _latencies() -> list[float]:
    """Returns half of the shortest round trip to each rank. In every turn, the ranks form other pairs."""
    rank, ranks, ping = dist.get_rank(), dist.get_world_size(), _message(4)
    found = [0.0] * ranks
    for other in ((turn - rank) % ranks for turn in range(ranks)):
        times = [_now()]
        for _ in range(0 if other == rank else REPEATS + 2):
            for call in (dist.send, dist.recv) if rank < other else (dist.recv, dist.send):
                call(ping, other)
            times.append(_now())
        if other != rank:  # the first two trips also connect
            found[other] = min(end - begin for begin, end in zip(times[2:], times[3:], strict=False)) / 2
    return found


def _rates(shifts: list[int], delays: list[float], duration: float) -> list[float]:
    """Returns the bytes per second from each rank, or 0, while every rank sends to those at these distances.

    Each receiver asks for what would take `duration` at the last rate, so that all connections stay busy and warm.
    """
    rank, ranks = dist.get_rank(), dist.get_world_size()
    senders, receivers = ([(rank + sign * shift) % ranks for shift in shifts] for sign in (-1, 1))
    sizes, found = dict.fromkeys(senders, 1 << 17), [0.0] * ranks
    for attempt in range(5):
        asked = {receiver: torch.zeros(1, dtype=torch.int64, device=_device()) for receiver in receivers}
        _exchange(asked, {sender: torch.tensor([size], device=_device()) for sender, size in sizes.items()})
        received = {sender: _message(size) for sender, size in sizes.items()}
        times = _exchange(received, {receiver: _message(int(size)) for receiver, size in asked.items()})
        for sender, seconds in zip(senders, times, strict=True):
            rate = sizes[sender] / max(seconds - delays[sender], seconds / 4)
            found[sender] = max(found[sender], rate) if attempt >= 3 else 0
            sizes[sender] = int(min(rate * duration, LARGEST_MESSAGE / len(shifts)))
    return found


def _seconds_per_step(algorithm: str, size: int, pause: float) -> float:
    """Times a pause that is followed by an all-reduce, or by gossip on a ring."""
    rank, ranks, values = dist.get_rank(), dist.get_world_size(), _message(size)
    neighbors = sorted({(rank - 1) % ranks, (rank + 1) % ranks}, key=lambda other: (other - rank) % ranks)
    gossip = functools.partial(_exchange, {one: _message(size) for one in neighbors}, dict.fromkeys(neighbors, values))
    ends = []
    for _ in range(1 + REPEATS):
        time.sleep(pause)
        dist.all_reduce(values) if algorithm == "allreduce" else gossip()
        ends.append(_now())
    return statistics.mean(seconds for (seconds,) in _gathered([(ends[-1] - ends[0]) / REPEATS]))


def _step_time(step: Callable[[], object]) -> list[float]:
    """Returns the mean seconds of a step while all ranks train, and the standard deviation of their logarithm."""
    step()
    start = _now()
    step()
    slowest = max(seconds for (seconds,) in _gathered([_now() - start]))
    ends = [_now()]
    for _ in range(max(REPEATS, min(round(5 / slowest), 10_000))):
        step()
        ends.append(_now())
    seconds = [end - begin for begin, end in zip(ends, ends[1:], strict=False)]
    return [statistics.mean(seconds), statistics.stdev(map(math.log, seconds))]


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--backend", choices=["gloo", "nccl"], required=True, help="the one that you will train with")
    parser.add_argument("-o", "--output", default="probe.json", help="the file that rank 0 writes")
    options = parser.parse_args()
    if options.backend == "nccl":
        torch.cuda.set_device(int(os.environ["LOCAL_RANK"]))
    dist.init_process_group(options.backend)
    measure(output=options.output)
    dist.destroy_process_group()
