"""Declarations and PyTorch's categories decide who owns state, whether or not the trial steps see it change."""

import copy
import itertools
import unittest

import torch
import torch.nn.functional as F
from federation import COHORTS, SIZES, assert_state, batches_of, mean, run, trained
from torch import nn

import consim

torch.manual_seed(0)


class Net(nn.Module):
    """Its loss depends on a frozen submodule, an attribute and two buffers, which change from step `start` on."""

    def __init__(self, start):
        super().__init__()
        self.body, self.start = nn.Linear(4, 3), start
        self.teacher = nn.Sequential(nn.Linear(4, 3), nn.BatchNorm1d(3)).requires_grad_(False).eval()
        self.drift = torch.zeros(3)
        self.register_buffer("level", torch.zeros(3))
        self.register_buffer("count", torch.zeros((), dtype=torch.int64))

    def loss(self, x, y, round_step):
        logits = self.body(x) + self.teacher(x) + self.drift + self.level + self.count * torch.tensor([0.02, 0, 0])
        if self.training and round_step >= self.start:
            with torch.no_grad():
                self.teacher[0].weight.lerp_(self.body.weight, 0.1)
                self.teacher[1].running_mean.lerp_(x.mean(0)[:3], 0.1)
                self.drift = self.drift + 0.05 * x.mean(0)[1:]
                self.level += 0.05 * x.std(0)[1:]
                self.count += 1
        return F.cross_entropy(logits, y)


def step(model, batch, context):
    return model.loss(*batch, context.round_step)


def loop(model, batches, owner, averages):
    """Buffers may be averaged. Otherwise `level` is the node's, and all the rest belongs to the declared owner."""
    nodes, kept = [copy.deepcopy(model) for _ in range(2)], [copy.deepcopy(model) for _ in SIZES]
    for number, cohort in enumerate(COHORTS):
        for node, client in enumerate(cohort):
            if owner == "client":
                nodes[node].teacher, nodes[node].drift = kept[client].teacher, kept[client].drift
                nodes[node].count = nodes[node].count if averages else kept[client].count
            steps = itertools.count()
            own = trained(nodes[node], batches[number, client], lambda one, x, y, k=steps: one.loss(x, y, next(k)))
            nodes[node], kept[client] = own, copy.deepcopy(own)
        for key in ["body.weight", "body.bias", *(["level", "count"] if averages else [])]:
            value = mean({client: nodes[node].state_dict()[key] for node, client in enumerate(cohort)})
            for one in nodes:
                one.state_dict()[key].copy_(value.round() if key == "count" else value)
    return nodes[0].body.state_dict(prefix="body.")


def keys_for(owner, averages):
    declared = {"cluster.client_state": {"attributes": owner}} if owner else {}
    return {"algorithm.kind": "fedavg", "algorithm.average_buffers": averages, **declared}


class Ownership(unittest.TestCase):
    def test_a_declared_owner_holds_for_early_and_late_changes(self):
        batches = batches_of()
        for start, owner, averages in itertools.product((0, 2), ("client", "node"), (False, True)):
            with self.subTest(start=start, owner=owner, averages=averages):
                model = Net(start)
                result = run(keys_for(owner, averages), model=model, step=step)
                assert_state(result.state_dict(), loop(model, batches, owner, averages))
                self.assertNotIn("attributes", "\n".join(result.notes))

    def test_undeclared_attributes_follow_their_client(self):
        batches = batches_of()
        for start, averages in itertools.product((0, 2), (False, True)):
            with self.subTest(start=start, averages=averages):
                model = Net(start)
                result = run(keys_for(None, averages), model=model, step=step)
                assert_state(result.state_dict(), loop(model, batches, "client", averages))

    def test_frozen_parts_are_not_sent(self):
        sent = {}
        for averages in (False, True):
            keys = {**keys_for("client", averages), "cluster.network.server_bandwidth": "1 Gbit/s"}
            sent[averages] = run(keys, model=Net(0), step=step).steps.bytes_sent.iloc[-1]
        self.assertEqual(sent[True] * 15, sent[False] * (15 + 3 + 1))  # the parameters, `level` and `count`

    def test_the_statistics_of_a_frozen_backbone_may_exceed_the_trained_parameters(self):
        backbone = nn.Sequential(nn.Linear(4, 700), nn.BatchNorm1d(700), nn.Linear(700, 1)).requires_grad_(False)
        model, batches = nn.Sequential(backbone, nn.Linear(1, 3)), batches_of()
        model.register_buffer("seed", torch.tensor(2**40 + 12345))
        server = copy.deepcopy(model)
        for number, cohort in enumerate(COHORTS):
            states = {client: trained(server, batches[number, client]).state_dict() for client in cohort}
            for key, value in server.state_dict().items():
                if key.startswith(("1.", "0.1.running")):
                    value.copy_(mean({client: state[key] for client, state in states.items()}))
        found = run(keys_for(None, True), model=model).state_dict()
        assert_state(found, {key: one for key, one in server.state_dict().items() if "num_batches" not in key})

    def test_a_frozen_buffer_that_changes_late_and_cannot_follow_its_client_is_rejected(self):
        def step(model, batch, context):
            if model.training and context.round > 1:
                model.teacher.running_mean += 1
            model.teacher.eval()
            return nn.functional.cross_entropy(model.net(batch[0]), batch[1])

        model = nn.ModuleDict({"net": nn.Linear(4, 3), "teacher": nn.BatchNorm1d(4).requires_grad_(False).eval()})
        with self.assertRaisesRegex(consim.InputError, "inherit the model's attributes teacher.running_mean from"):
            run({"algorithm.kind": "fedavg", "algorithm.quorum": 0.5}, model=model, step=step)
