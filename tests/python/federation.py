"""A small federation of unequal clients, and the batches on which a run has trained them."""

import copy
import itertools
import math
import warnings

import reference
import torch
from schema_cases import changed
from torch import nn

import consim

torch.manual_seed(0)
SIZES, BATCH, EPOCHS, ROUNDS, RATE = [3, 14, 8, 22, 6], 4, 2, 5, 0.05
X, Y = torch.randn(sum(SIZES), 4), torch.randint(3, (sum(SIZES),))
SHARDS = [one.tolist() for one in torch.arange(sum(SIZES)).split(SIZES)]
MODEL = nn.Sequential(nn.Sequential(nn.Linear(4, 6), nn.Tanh()), nn.Linear(6, 3))
COHORTS = [[0, 3], [3, 1], [2, 4], [1, 0], [4, 3]]  # clients return on other nodes, and in consecutive rounds
SCENARIO = {
    "topology": {"family": "complete", "nodes": 2},
    "cluster": {"clients": len(SIZES), "participants": COHORTS, "step_time": "1 ms"},
    "workload": {"batch_size": BATCH},
    "optimizer": {"learning_rate": RATE},
    "algorithm": {"local_epochs": EPOCHS, "weights": "samples"},
    "run": {"rounds": ROUNDS},
}
TOLERANCE = 2e-5  # float32 rounding over 60 steps on values of about 1; one step more or less changes them by 1e-2


class Average(consim.Rule):
    def exchanges(self, first, periodic):
        return [consim.Exchange(exact=True)] if periodic else []


def run(keys=None, **arguments):
    task = {"model": MODEL, "train": (X, Y), "test": (X, Y), "partition": SHARDS, "threads": 1, "progress": False}
    task.update({} if "step" in arguments else {"loss": nn.functional.cross_entropy})
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.run(changed(SCENARIO, keys or {}), **{**task, **arguments})


def batches_of(keys=None):
    """Returns the batches by round and client. Only the order of the samples comes from consim."""
    with reference.recorded_schedule() as schedule:
        run({**(keys or {}), "algorithm.kind": "fedavg"})
    length, batches = EPOCHS * math.ceil(max(SIZES) / BATCH), {}
    for (client, step), (_, samples) in sorted(schedule.items()):
        batches.setdefault((step // length, client), []).append(samples.tolist())
    for (_, client), own in batches.items():
        assert sorted(itertools.chain(*own)) == sorted(SHARDS[client] * EPOCHS)
    return {place: [(X[one], Y[one]) for one in own] for place, own in batches.items()}


def trained(model, batches, loss=None, **sgd):
    """Returns a copy of the model after SGD on `loss(model, x, y)`."""
    model = copy.deepcopy(model)
    optimizer = torch.optim.SGD([one for one in model.parameters() if one.requires_grad], RATE, **sgd)
    for x, y in batches:
        optimizer.zero_grad()
        (loss(model, x, y) if loss else nn.functional.cross_entropy(model(x), y)).backward()
        optimizer.step()
    return model


def vector(model):
    return nn.utils.parameters_to_vector(model.parameters()).detach()


def with_vector(model, values):
    model = copy.deepcopy(model)
    nn.utils.vector_to_parameters(values.clone(), model.parameters())
    return model


def mean(values):
    """Weights values, given by client, by the clients' samples."""
    return sum(SIZES[client] * value for client, value in values.items()) / sum(SIZES[client] for client in values)


def assert_state(found, expected):
    for key, value in expected.items():
        torch.testing.assert_close(
            found[key], value, rtol=0, atol=TOLERANCE, msg=lambda text, key=key: f"{key}: {text}"
        )
