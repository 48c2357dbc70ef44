"""Counts the transfers between the host and the stand-in GPU, and the calls that would wait for a real one.

PyTorch waits in a copy that is blocking or uses pageable memory, and in an operator that returns a Python value or
whose output shape depends on values. Indexing with a tensor on the host uploads that tensor, with a blocking copy."""

import collections

import sitecustomize as stand_in
import torch
from torch import nn
from torch.nn import functional as F
from torch.utils._pytree import tree_leaves

import consim

_WAITING = {torch.Tag.data_dependent_output, torch.Tag.dynamic_output_shape}
_INDEXING = {"index", "_index_put_impl_"}
counts = collections.Counter()


def _transfer(direction, tensor, waits):
    counts.update({f"{direction}s": 1, f"{direction} bytes": tensor.numel() * tensor.element_size(), "waits": waits})


def _count(name, operator, args):
    if name == "copy_":
        target, source = args[:2]
        if target.is_cuda != source.is_cuda and source.numel() > 0:
            host = source if target.is_cuda else target
            _transfer("upload" if target.is_cuda else "download", host, not (any(args[2:]) and host.is_pinned()))
    elif name in _INDEXING:
        for index in filter(torch.is_tensor, args[1]):
            if not index.is_cuda:
                _transfer("upload", index, True)
            elif index.dtype == torch.bool:
                counts["waits"] += 1
    elif _WAITING & set(operator.tags) and any(one.is_cuda for one in filter(torch.is_tensor, tree_leaves(args))):
        counts["waits"] += 1


def _counting(name, operator, args, kwargs, compute=stand_in.compute):
    _count(name, operator, args)
    return compute(name, operator, args, kwargs)


def _waiting(*_):
    counts["waits"] += 1


stand_in.compute = _counting
torch.cuda.synchronize = torch.cuda.Stream.synchronize = torch.cuda.Event.synchronize = _waiting


def of(work):
    """Returns the counts of a call."""
    before = counts.copy()
    work()
    return counts - before


BATCH, FEATURES, WIDTH, CLASSES = 4, 16, 1024, 2


def samples(count, device="cpu"):
    x = torch.randn(count, FEATURES, generator=torch.Generator().manual_seed(0))
    return x.to(device), (x.sum(1) > 0).long().to(device)


def mlp(*layers, is_frozen=False):
    model = nn.Sequential(nn.Linear(FEATURES, WIDTH), *layers, nn.Tanh(), nn.Linear(WIDTH, CLASSES))
    model[0].requires_grad_(not is_frozen)
    return model


def run(nodes=4, batches=1, data="cpu", prepare=lambda *pair: pair, **options):
    """Trains for two steps. The samples are on the device `data`, and the test set has `batches` batches."""
    scenario = {
        "topology": {"family": "ring", "nodes": nodes},
        "cluster": {"step_time": "1 ms"},
        "workload": {"batch_size": BATCH},
        "run": {"steps": 2, "evaluate_every_steps": 9, "train_samples_evaluated": 0, "evaluate_local_models": "never"},
    }
    torch.manual_seed(0)
    defaults = {"model": mlp(), "device": "cuda", "threads": 1, "loss": None if "step" in options else F.cross_entropy}
    for name, count in (("train", 64), ("test", 4 * BATCH * batches)):
        defaults[name] = prepare(*samples(count, data))
    return consim.run(scenario, **{**defaults, **options})


def _added_by(keys, set=(), **options):
    more = of(lambda: run(set={**dict(set), **keys}, **options))
    more.subtract(of(lambda: run(set=dict(set), **options)))
    return more


def training(**options):
    """Returns the counts of one more step of all nodes."""
    return _added_by({"run.steps": 3}, **options)


def evaluation(batches=4, **options):
    """Returns the counts of one more evaluation."""
    return _added_by({"run.evaluate_every_steps": 1}, batches=batches, **options)
