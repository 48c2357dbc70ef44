"""Trains with each exported method that is named, as docs/tutorial-cluster.md shows it, and saves the final models."""

import importlib
import io
import sys
import time

import torch
import torch.distributed as dist
from torch import nn

RANKS, SAMPLES = 3, 8


def model_of(name, device="cpu"):
    torch.manual_seed(0)
    width = 8192 if "wide" in name else 40
    norm = nn.BatchNorm1d(width) if "norm" in name else nn.Identity()
    return nn.Sequential(nn.Linear(10, width, bias="norm" not in name), norm, nn.Tanh(), nn.Linear(width, 3)).to(device)


def shard(rank, name):
    """A shard is one batch, so its order is all that consim's batches can differ in."""
    x = torch.randn(SAMPLES, 10, generator=torch.Generator().manual_seed(rank)) + rank / 2
    x[:, 2:] *= "zeros" not in name  # fewer weights then change than a sparse message has entries
    return x, x[:, :3].argmax(1)


def optimizer_of(model, lr):
    return torch.optim.NAdam([{"params": model[0].parameters()}, {"params": model[3].parameters(), "lr": lr / 2}], lr)


def scheduler_of(optimizer, steps):
    return torch.optim.lr_scheduler.StepLR(optimizer, steps // 3, 0.5)


def new_run(name, device):
    model = model_of(name, device)
    own = {"optimizer": optimizer_of(model, 1.0)} if "own" in name else {}
    own["statistics_from"] = [[torch.cat([shard(rank, name)[0] for rank in range(RANKS)])]]
    return importlib.import_module(name).Run(model, **own, scheduler=scheduler_of if "scheduler" in name else None)


def trained(name, pauses=(), device="cpu"):
    """Continues with new objects before each of the batches in `pauses`."""
    run, batches = new_run(name, device), 0
    x, y = (one.to(device).split(run.batch_size) for one in shard(dist.get_rank(), name))
    dist.barrier()
    start = time.time()
    while not run.done:
        if batches in pauses:
            torch.save(run.state_dict(), file := io.BytesIO())
            run = new_run(name, device)
            run.load_state_dict(torch.load(io.BytesIO(file.getvalue())))
        nn.functional.cross_entropy(run.module(x[batches % len(x)]), y[batches % len(x)]).backward()
        run.step()
        batches += 1
        if pauses:  # a program's own collective, while the method's may be under way
            dist.all_reduce(torch.zeros(1))
    run.finish()
    dist.barrier()
    return run.model.state_dict(), time.time() - start


if __name__ == "__main__":
    backend, *names = sys.argv[1:]
    sys.path.insert(0, "")
    dist.init_process_group(backend)
    for name in names:
        if "wide" in name:
            seconds = trained(name, device="cuda" if backend == "nccl" else "cpu")[1]
            torch.save(seconds, f"{name}-{dist.get_rank()}.pt")
        else:
            torch.save([trained(name)[0], trained(name, (7, 12))[0]], f"{name}-{dist.get_rank()}.pt")
            assert "consim" not in sys.modules
    dist.destroy_process_group()
