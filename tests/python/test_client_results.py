"""The scores and the personal models of all clients, against plain PyTorch."""

import copy
import unittest
import warnings

import interruption
import numpy
import torch
from environment import DEVICE, PROCESSES
from schema_cases import changed
from torch import nn
from torch.nn import functional as F

import consim

torch.manual_seed(0)
CLIENTS, PERIOD, ROUNDS, RATE = 7, 2, 3, 0.1  # 2 nodes can't sample all clients in 3 rounds
# Each client has one batch, so a step doesn't depend on the order of the samples.
TRAIN = [(torch.randn(6, 4) + client / 3, torch.randint(3, (6,))) for client in range(CLIENTS)]
TEST = [(torch.randn(5 + 90 * client, 4), torch.randint(3, (5 + 90 * client,))) for client in range(CLIENTS)]
WEIGHTS = torch.tensor([1.0, 3.0, 0.2])  # so the loss isn't a mean over the samples
TOLERANCE = 1e-5  # float32 rounding over 6 steps on values of about 1; another client's state changes them by 1e-2


class Model(nn.Module):
    """`memory` changes only after consim's trial steps, so it follows a client as an attribute."""

    def __init__(self):
        super().__init__()
        self.body, self.head = nn.Linear(4, 50), nn.Linear(50, 3)
        self.memory = nn.Parameter(torch.full((3,), 0.25), requires_grad=False)

    def forward(self, x):
        return self.head(self.body(x).tanh()) + self.memory


def step(model, batch):
    logits = model(batch[0])
    return {"loss": F.cross_entropy(logits, batch[1], WEIGHTS), "logits": logits}


def remembering(model, batch, context):
    found = step(model, batch)
    if model.training and context.step >= 2:
        model.memory += 0.1 * batch[0].mean(0)[:3]
    return found


def margin(logits, targets):
    return logits.gather(1, targets[:, None]).mean()


MODEL = Model()
SCENARIO = {
    "topology": {"family": "complete", "nodes": 2},
    "cluster": {
        "clients": CLIENTS,
        "step_time": "1 ms",
        "stragglers": {"kind": "slowdown", "fraction": 0.5, "factor": 3},
        "client_state": {"tensors": ["head.*"]},
    },
    "workload": {"batch_size": 6},
    "optimizer": {"learning_rate": RATE},
    "algorithm": {"kind": "fedavg", "period": PERIOD},
    "run": {"steps": PERIOD * ROUNDS, "evaluate_clients": "all", "record_every_steps": 1},
    "output": {"models": "all"},
}
TASK = {"model": MODEL, "step": step, "train": TRAIN, "local_test": TEST, "metrics": {"margin": margin}}
ALL_NODES = {"topology.nodes": CLIENTS, "cluster.step_time": "1 ms"}
ATTRIBUTES = {"cluster.client_state.attributes": "client"}


def run(keys=None, **arguments):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.run(changed(SCENARIO, keys or {}), **{**TASK, "threads": 2, "progress": False, **arguments})


def fedper(rounds, function=lambda model, batch, context: step(model, batch), steps=PERIOD * ROUNDS):
    """Returns each client's model, with the body averaged after each round and after the last step."""
    models = [copy.deepcopy(MODEL) for _ in range(CLIENTS)]
    for number in range(steps):
        clients = rounds[number // PERIOD]
        for client in clients:
            models[client].zero_grad()
            function(models[client], TRAIN[client], type("Context", (), {"step": number}))["loss"].backward()
            torch.optim.SGD(models[client].parameters(), RATE).step()
        if (number + 1) % PERIOD == 0 or number + 1 == steps:
            bodies = [models[client].body.state_dict() for client in clients]
            mean = {key: sum(one[key] for one in bodies) / len(bodies) for key in bodies[0]}
            for model in models:
                model.body.load_state_dict(mean)
    return models


class Scores(unittest.TestCase):
    def assert_scores(self, result, models):
        table, last = result.table("clients"), result.evaluations.iloc[-1]
        samples = [len(targets) for _, targets in TEST]
        self.assertEqual(table.test_samples.tolist(), samples)
        functions = {
            "loss": lambda logits, targets: F.cross_entropy(logits, targets, WEIGHTS),
            "accuracy": lambda logits, targets: (logits.argmax(1) == targets).double().mean(),
            "margin": margin,
        }
        for name, function in functions.items():
            values = [function(model(inputs), targets).item() for model, (inputs, targets) in zip(models, TEST)]
            numpy.testing.assert_allclose(table[f"local_test_{name}"], values, atol=TOLERANCE)
            summary = [numpy.mean(values), min(values), max(values), numpy.average(values, weights=samples)]
            found = [last[f"local_test_{name}_{how}"] for how in ("mean", "min", "max", "weighted")]
            numpy.testing.assert_allclose(found, summary, atol=TOLERANCE)

    def test_sampled_clients(self):
        result = run()
        self.assert_scores(result, fedper(result.sampled_clients().to_numpy()))
        worst = consim.table(result, "clients/local_test[margin]:min").iloc[0]
        self.assertEqual(worst["clients/local_test[margin]:min"], result.table("clients").local_test_margin.min())

    def test_clients_that_are_all_nodes(self):
        for keys in ({}, {"cluster.clients": None, "run.evaluate_clients": None}):
            result = run({**ALL_NODES, **keys})
            self.assert_scores(result, fedper([range(CLIENTS)] * ROUNDS))
            self.assertEqual(result.table("clients").rounds.tolist(), [ROUNDS] * CLIENTS)
            self.assertEqual([note for note in result.notes if "evaluate_clients" in note], [])

    def test_a_stop_before_local_evaluations_is_noted(self):
        result = run({"run.evaluate_every_steps": 2}, callbacks=[lambda row: True])
        self.assertTrue(any("clients has no scores" in note for note in result.notes))


class PersonalModels(unittest.TestCase):
    def assert_models(self, result, models):
        for client, model in enumerate(models):
            torch.testing.assert_close(result.state_dict(client=client), model.state_dict(), rtol=0, atol=TOLERANCE)

    def test_each_client_has_its_head_and_only_heads_are_stored(self):
        for arguments in ({}, DEVICE):
            result = run(**arguments)
            rounds = result.sampled_clients().to_numpy()
            self.assert_models(result, fedper(rounds))
        stored = result._read(lambda file: {name: one.shape for name, one in file["client_models"].items()})
        self.assertEqual(stored["head.weight"], (1 + len(numpy.unique(rounds)), 3, 50))
        self.assertNotIn("body.weight", stored)

    def test_without_sampling_a_client_is_a_node(self):
        self.assert_models(run(ALL_NODES), fedper([range(CLIENTS)] * ROUNDS))

    def test_attributes_in_the_state_dict_follow_their_clients(self):
        for arguments in ({}, PROCESSES):
            result = run(ATTRIBUTES, step=remembering, **arguments)
            models = fedper(result.sampled_clients().to_numpy(), remembering)
            self.assert_models(result, models)
            self.assert_models(consim.open_result(result.path), models)

    def test_a_client_that_was_never_sampled_has_the_initial_shape_of_a_buffer(self):
        def resizing(model, batch):
            if model.training:
                model.center = batch[0].mean(0)
            return step(model, batch)

        model = copy.deepcopy(MODEL)
        model.register_buffer("center", torch.zeros(0))
        result = run({"cluster.client_state.tensors": ["center"]}, model=model, step=resizing)
        for client, rounds in enumerate(result.table("clients").rounds):
            expected = TRAIN[client][0].mean(0) if rounds else model.center
            torch.testing.assert_close(result.state_dict(client=client)["center"], expected, rtol=0, atol=TOLERANCE)

    def test_a_run_may_stop_within_a_round(self):
        keys = {"run.evaluate_clients": None, "run.evaluate_every_steps": 3}
        stopped = run(keys, callbacks=[lambda row: row["step"] == 3])  # a node has begun step 4 by then
        for result, steps in ((run({**keys, "run.steps": 3}), 3), (stopped, 5)):
            self.assertEqual(result.attributes["steps_done"], steps)
            self.assert_models(result, fedper(result.sampled_clients().to_numpy(), steps=steps))

    def test_a_resumed_run_has_the_same_models_and_scores(self):
        keys = {**ATTRIBUTES, "run.evaluate_every_steps": 1, "run.evaluate_local_models": "end"}
        task = {**TASK, "step": remembering, "progress": False}
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            resumed = interruption.resumed(self, changed(SCENARIO, keys), **task)
        whole = run(keys, **task)
        self.assertTrue(resumed.table("clients").equals(whole.table("clients")))
        for client in range(CLIENTS):
            torch.testing.assert_close(*(one.state_dict(client=client) for one in (resumed, whole)), rtol=0, atol=0)

    def test_wrong_requests_name_their_cause(self):
        result = run({"cluster.client_state": None})
        torch.testing.assert_close(result.state_dict(client=CLIENTS - 1), result.state_dict(), rtol=0, atol=0)
        with self.assertRaisesRegex(ValueError, "expected 0 to 6"):
            result.state_dict(client=CLIENTS)
        with self.assertRaisesRegex(ValueError, "both node and client"):
            result.state_dict(0, client=0)
        with self.assertRaisesRegex(ValueError, "output.models"):
            run({"output.models": "averaged"}).state_dict(client=0)
