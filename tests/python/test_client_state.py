"""Private layers, buffers and attributes of clients, against a plain PyTorch loop with one model for each client."""

import copy
import fnmatch
import os
import tempfile
import unittest
import warnings

import interruption
import numpy
import torch
from environment import DEVICE, PROCESSES
from schema_cases import changed
from torch import nn

import consim

torch.manual_seed(0)
SIZES = [3, 8, 4, 6, 5]  # at most one batch, so a step doesn't depend on the order of the samples
TRAIN = [(torch.randn(size, 4) + client, torch.randint(3, (size,))) for client, size in enumerate(SIZES)]
TEST = [(torch.randn(40 + client, 4) + client, torch.randint(3, (40 + client,))) for client in range(len(SIZES))]
PERIOD, ROUNDS, RATE = 3, 6, 0.05
TOLERANCE = 2e-5  # float32 rounding over 18 steps on values of about 1; another client's state changes them by 1e-2


class Model(nn.Module):
    """With `remembers`, its outputs depend on a counter and on a history that grows."""

    def __init__(self, remembers=False):
        super().__init__()
        self.norm, self.body = nn.BatchNorm1d(4), nn.Linear(4, 5, bias=False)
        self.shared_norm, self.head = nn.BatchNorm1d(5), nn.Linear(5, 3)
        self.remembers, self.calls, self.history = remembers, 0, {}

    def forward(self, x):
        out = self.head(self.shared_norm(self.body(self.norm(x))).tanh())
        if self.remembers and self.training:
            self.calls += 1
            self.history[len(self.history)] = out.detach().mean(0)
        return out * (1 + self.calls / 10) + sum(self.history.values()) / 10


PLAIN, REMEMBERING = Model(), Model(remembers=True)
PRIVATE = ["norm.*", "head.bias"]
SCENARIO = {
    "topology": {"family": "complete", "nodes": 2},
    "cluster": {
        "clients": len(SIZES),
        "step_time": "1 ms",
        "stragglers": {"kind": "slowdown", "fraction": 0.5, "factor": 3},
        "client_state": {"tensors": PRIVATE},
    },
    "workload": {"batch_size": max(SIZES)},
    "optimizer": {"learning_rate": RATE},
    "algorithm": {"kind": "fedavg", "period": PERIOD, "weights": "samples", "average_buffers": True},
    "run": {"steps": PERIOD * ROUNDS, "evaluate_every_steps": PERIOD, "evaluate_local_models": "always"},
}
ALL = {"run.evaluate_clients": "all"}
UNAVERAGED = {"algorithm.average_buffers": False}
QUORUM = {"cluster.client_state": None, "algorithm.quorum": 0.5}
ON_NODES = {"cluster.client_state.owner": "node"}
OWN = {"cluster.client_state.attributes": "client", **ALL}
TASK = {
    "loss": nn.CrossEntropyLoss(),
    "train": TRAIN,
    "test": TEST[0],
    "local_test": TEST,
    "metrics": {"entropy": lambda outputs, targets: nn.functional.cross_entropy(outputs, targets)},
    "progress": False,
}


def run(keys=None, **arguments):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.run(changed(SCENARIO, keys or {}), **{**TASK, "model": PLAIN, "threads": 2, **arguments})


def scores_by_round(model, rounds, momentum=0.0):
    """Returns the loss and the accuracy of every client's model after each round."""
    models = [copy.deepcopy(model) for _ in SIZES]
    optimizers = [torch.optim.SGD(one.parameters(), RATE, momentum=momentum) for one in models]
    shared = [key for key in model.state_dict() if not any(fnmatch.fnmatch(key, one) for one in PRIVATE)]
    scores = []
    for clients in rounds:
        for client in clients:
            for _ in range(PERIOD):
                optimizers[client].zero_grad()
                nn.functional.cross_entropy(models[client].train()(TRAIN[client][0]), TRAIN[client][1]).backward()
                optimizers[client].step()
        total = sum(SIZES[c] for c in clients)
        mean = {key: sum(models[c].state_dict()[key] * (SIZES[c] / total) for c in clients) for key in shared}
        scores.append([])
        for one, (inputs, targets) in zip(models, TEST):
            one.load_state_dict(mean, strict=False)
            outputs = one.eval()(inputs).detach()
            accuracy = (outputs.argmax(1) == targets).double().mean()
            scores[-1].append((nn.functional.cross_entropy(outputs, targets).item(), accuracy.item()))
    return numpy.array(scores)


class FedBN(consim.Rule):
    period = PERIOD

    def __init__(self, exclude):
        self.variables = {"shared": {"kind": "declared", "exclude": exclude}}

    def exchanges(self, first, periodic):
        return [consim.Exchange([self.shared], exact=True)] if periodic else []

    def adapt(self, step, out):
        out.apply()
        if step.periodic:
            out.combine(self.shared, self.x)
            out.compress(self.shared)
            out.combine(self.x, self.x, (self.shared, -1))

    def mixed(self, step, exchange, out):
        out.combine(self.x, self.x, self.shared)


class Training(unittest.TestCase):
    def assert_losses(self, result, losses):
        found = result.evaluations[1:]
        for name, expected in {"mean": losses.mean(1), "min": losses.min(1), "max": losses.max(1)}.items():
            numpy.testing.assert_allclose(found[f"local_test_entropy_{name}"], expected, rtol=0, atol=TOLERANCE)

    def assert_all_clients(self, result, model, **options):
        rounds = result.sampled_clients().to_numpy()
        scores, clients = scores_by_round(model, rounds, **options), result.table("clients")
        self.assert_losses(result, scores[..., 0])
        # Both are the same ratio of counts, in float64.
        numpy.testing.assert_allclose(clients.local_test_accuracy, scores[-1, :, 1], rtol=1e-12)
        self.assertEqual(clients.rounds.tolist(), numpy.bincount(rounds.ravel(), minlength=5).tolist())
        self.assertEqual(clients.test_samples.tolist(), [40, 41, 42, 43, 44])

    def test_private_tensors_follow_their_clients(self):
        with tempfile.TemporaryDirectory() as folder:
            scratch = {"run.scratch": folder, "run.measure": "recorded", "run.record_every_steps": 9}
            for keys, arguments in (({}, {}), (scratch, {}), ({}, DEVICE)):
                with self.subTest(keys=keys, **arguments):
                    self.assert_all_clients(run({**ALL, **keys}, **arguments), PLAIN)

    def test_by_default_the_sampled_clients_are_evaluated_and_training_is_the_same(self):
        result = run()
        rounds = result.sampled_clients().to_numpy()
        self.assert_losses(result, numpy.take_along_axis(scores_by_round(PLAIN, rounds)[..., 0], rounds, 1))
        self.assertEqual(result.summary["trajectory_hash"], run(ALL).summary["trajectory_hash"])

    def test_without_sampling_private_tensors_stay_on_their_nodes(self):
        result = run({"topology.nodes": 5, "cluster.step_time": "1 ms"})
        self.assert_losses(result, scores_by_round(PLAIN, [range(5)] * ROUNDS)[..., 0])

    def test_attributes_follow_their_clients(self):
        for arguments in ({"threads": 1}, PROCESSES, DEVICE):
            with self.subTest(**arguments):
                self.assert_all_clients(run(ALL, model=REMEMBERING, **arguments), REMEMBERING)

    def test_attributes_and_optimizers_move_together(self):
        keys = {**OWN, "algorithm.optimizer_state": "client", "optimizer": None}
        result = run(keys, model=REMEMBERING, optimizer=lambda model: torch.optim.SGD(model.parameters(), RATE, 0.5))
        self.assert_all_clients(result, REMEMBERING, momentum=0.5)

    def test_a_resumed_run_is_bitwise_equal(self):
        whole = run(OWN, model=REMEMBERING)
        for crash in (9, 11):  # the checkpoint is within a round, and between two
            with self.subTest(crash=crash), warnings.catch_warnings():
                warnings.simplefilter("ignore")
                found = interruption.resumed(self, changed(SCENARIO, OWN), crash=crash, model=REMEMBERING, **TASK)
                self.assertEqual(found.summary["trajectory_hash"], whole.summary["trajectory_hash"])
                self.assertTrue(found.evaluations.equals(whole.evaluations))

    def test_a_custom_rule_equals_fedavg(self):
        keys = {**ALL, "cluster.client_state.tensors": [*PRIVATE, "*.running_*", "*_tracked"]}
        built_in = run({**keys, "algorithm": {"kind": "fedavg", "period": PERIOD, "weights": "uniform"}}).evaluations
        custom = run({**keys, "algorithm": None}, rule=FedBN(PRIVATE))
        numpy.testing.assert_allclose(
            custom.evaluations.local_test_entropy_mean, built_in.local_test_entropy_mean, rtol=0, atol=TOLERANCE
        )
        self.assertEqual([note for note in custom.notes if "inherits" in note], [])

    def test_gossip_leaves_private_parameters_alone(self):
        """With all parameters private, each node trains as if it were alone."""
        keys = {"topology.nodes": 5, "cluster.step_time": "1 ms", "output.models": "all"}
        private = run({**keys, "algorithm": {"kind": "dsgd"}, "cluster.client_state.tensors": ["*"]})
        apart = {"family": "erdos_renyi", "nodes": 5, "probability": 0}
        alone = run({**keys, "algorithm": {"kind": "dsgd"}, "topology": apart, "cluster.client_state": None})
        for node in range(5):
            torch.testing.assert_close(private.state_dict(node), alone.state_dict(node), rtol=0, atol=0)

    def test_private_tensors_are_not_sent(self):
        """The private state is 11 of the 56 parameters, and 9 of the 20 buffer elements."""
        sent = [run(keys).evaluations.bytes_sent.iloc[-1] for keys in ({}, {"cluster.client_state": None})]
        self.assertEqual(sent[0] * (56 + 20), sent[1] * (45 + 11))

    def test_callbacks_get_the_averaged_model_although_clients_use_the_same_test_set(self):
        seen = []

        class Keep(consim.Callback):
            def on_evaluation(self, row, model):
                seen.append(model.head.bias.detach().clone())

        result = run(ALL, local_test=None, callbacks=[Keep()])
        torch.testing.assert_close(seen[-1], result.state_dict()["head.bias"])


def with_buffer(value, **options):
    model = Model()
    model.norm.register_buffer("seen", value, **options)
    return model


class LateChanges(unittest.TestCase):
    """State that first changes after a warm-up, which trial steps don't reach."""

    def run_with(self, model, change, keys=None, start=2 * PERIOD, **arguments):
        def step(model, batch, context):
            if model.training and context.step >= start:
                change(model.norm)
            return nn.functional.cross_entropy(model(batch[0]), batch[1])

        keys = {"output.models": "all", **(keys or {})}
        return run(keys, model=model, step=step, loss=None, metrics=None, **arguments)

    def assert_counts_own_steps(self, result):
        rounds = result.sampled_clients().to_numpy()[2:]
        found = [result.state_dict(node)["norm.seen"].sum().item() for node in range(2)]
        self.assertEqual(found, [PERIOD * (rounds == client).sum() for client in rounds[-1]])
        self.assertNotIn("inherits", " ".join(result.notes))

    def test_other_tensors_than_float32_buffers_need_the_attributes_to_move(self):
        def count(norm):
            norm.seen.add_(1)

        self.assert_counts_own_steps(self.run_with(with_buffer(torch.zeros(1)), count))
        frozen = Model()
        frozen.norm.seen = nn.Parameter(torch.zeros(1), requires_grad=False)
        for model in (frozen, with_buffer(torch.zeros(1).long()), with_buffer(torch.zeros(1).double())):
            with self.assertRaisesRegex(consim.InputError, "norm.seen can't follow its client"):
                self.run_with(model, count, UNAVERAGED | ON_NODES)
            for keys in ({}, UNAVERAGED):
                self.assert_counts_own_steps(self.run_with(model, count, keys))
            if model is not frozen:  # average_buffers gives all buffers a place in the row
                self.assert_counts_own_steps(self.run_with(model, count, ON_NODES))

    def test_resuming_does_not_bypass_the_error(self):
        """The checkpoint is at the start of the last round, where the changed buffer first meets another client."""
        model, last = with_buffer(torch.zeros(1).long()), (ROUNDS - 1) * PERIOD
        with tempfile.TemporaryDirectory() as folder:
            keys = {"run.checkpoint_every_steps": last, **UNAVERAGED, **ON_NODES}
            arguments = {"start": last - 1, "output": f"{folder}/result.h5", "resume": True}
            for _ in range(2):
                with self.assertRaisesRegex(consim.InputError, "norm.seen can't follow its client"):
                    self.run_with(model, lambda norm: norm.seen.add_(1), keys, **arguments)
                self.assertTrue(os.path.exists(f"{folder}/result.h5.checkpoint"))

    def test_a_buffer_that_is_new_resized_or_too_large_is_rejected_unless_attributes_move(self):
        for model, change, start in (
            (PLAIN, lambda norm: norm.register_buffer("seen", torch.ones(1)), 2 * PERIOD),
            (with_buffer(torch.zeros(1)), lambda norm: setattr(norm, "seen", torch.ones(2)), 2 * PERIOD),
            (with_buffer(torch.tensor([3**38])), lambda norm: norm.seen.add_(1), 0),
        ):
            with self.assertRaisesRegex(consim.InputError, "norm.seen can't follow its client"):
                self.run_with(model, change, ON_NODES, start=start)

    def test_a_new_buffer_follows_its_client(self):
        counts = []

        def count(norm):
            norm.register_buffer("seen", getattr(norm, "seen", torch.zeros(1)) + 1)
            counts.append(norm.seen.item())

        turns = numpy.bincount(self.run_with(PLAIN, count, threads=1).sampled_clients().to_numpy()[2:].ravel())
        self.assertCountEqual(counts, [step + 1 for rounds in turns for step in range(PERIOD * rounds)])

    def test_a_cache_outside_the_state_dict_is_an_attribute(self):
        model, fill = with_buffer(None, persistent=False), lambda norm: setattr(norm, "seen", torch.ones(2))
        with self.assertRaisesRegex(consim.InputError, "would inherit the model's attributes norm.seen"):
            self.run_with(model, fill, QUORUM)
        self.assertIn("average_buffers: leaves out norm.seen", " ".join(self.run_with(model, fill, ON_NODES).notes))

    def test_an_attribute_that_would_be_inherited_is_rejected(self):
        def change(norm):
            norm.eps = 0.1

        for arguments in ({}, PROCESSES, DEVICE):
            with self.assertRaisesRegex(consim.InputError, "would inherit the model's attributes norm.eps"):
                self.run_with(PLAIN, change, QUORUM, **arguments)
        self.run_with(PLAIN, change, {**QUORUM, "cluster.client_state.attributes": "node"})

    def test_a_rate_that_differs_by_round_gets_a_note(self):
        for optimizer, differs in (
            (lambda model, context: torch.optim.SGD(model.parameters(), RATE * 0.9**context.step), True),
            (lambda model, lr, context: torch.optim.SGD(model.parameters(), lr * 0.9**context.step), True),
            (lambda model, lr: torch.optim.SGD(model.parameters(), lr / 2), False),
        ):
            result = run({"algorithm.optimizer_state": "fresh", "optimizer": None}, optimizer=optimizer)
            self.assertEqual("differs between rounds" in " ".join(result.notes), differs)


class Messages(unittest.TestCase):
    def test_a_parameter_that_the_rule_never_sends_gets_a_note(self):
        result = run({"algorithm": None, "cluster.client_state": None}, rule=FedBN(PRIVATE))
        self.assertIn("norm.weight, which the rule never", " ".join(result.notes))
        declared = run({"cluster.client_state.attributes": "node"}, model=REMEMBERING)
        self.assertNotIn("inherits", " ".join([*declared.notes, *run().notes]))

    def test_what_cannot_be_honored_is_rejected(self):
        def hooking(model):
            model.head.register_forward_hook(lambda module, inputs, outputs: 2 * outputs)
            return torch.optim.SGD(model.parameters(), RATE)

        controlled = {"kind": "dsgd", "control": {"kind": "target", "distance": 0.1}}
        for keys, arguments, message in (
            ({"cluster.client_state.tensors": ["nrom.*"]}, {}, "matches no trained parameter or buffer"),
            ({"algorithm": {"kind": "diloco"}}, {}, "can't keep parameters private"),
            ({"algorithm": {"kind": "allreduce", "average": "gradients"}}, {}, "only averages the models"),
            ({"algorithm": controlled}, {}, "would inherit the buffer shared_norm.running_mean"),
            ({"algorithm": controlled, **ON_NODES}, {}, "with consensus control"),
            (QUORUM, {"model": REMEMBERING}, "would inherit the model's attributes"),
            ({"algorithm.quorum": 0.5}, {}, "cluster.client_state and a quorum"),
            ({"algorithm": None}, {"rule": FedBN(["norm.*"])}, "sends head.bias in its variable shared"),
            ({"optimizer": None, "algorithm.optimizer_state": "node"}, {"optimizer": hooking}, "optimizer= changes"),
        ):
            with self.subTest(message), self.assertRaisesRegex(consim.InputError, message):
                run(keys, **arguments)

    def test_a_tied_parameter_must_be_listed_by_its_first_name(self):
        model = nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 4, bias=False))
        model[1].weight = model[0].weight
        with self.assertRaisesRegex(consim.InputError, "a tied parameter has only its first name"):
            run({"algorithm": None, "cluster.client_state": None}, model=model, rule=FedBN(["1.*"]))
        with self.assertRaisesRegex(consim.InputError, "lists 1.weight but not 0.weight"):
            run({"cluster.client_state.tensors": ["1.*"]}, model=model)
        result = run({"cluster.client_state.tensors": ["1.*", "0.weight"], "output.models": "all"}, model=model)
        self.assertFalse(torch.equal(result.state_dict(0)["1.weight"], result.state_dict(1)["1.weight"]))

    def test_other_keys_note_a_tied_parameter_that_they_miss(self):
        model = nn.Sequential(nn.Linear(4, 4), nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 4)))
        model[1][0].weight = model[0].weight
        unsampled = {"topology.nodes": 5, "cluster": None, "algorithm": None}
        for first in ([], ["0.weight"]):
            diloco = {"kind": "decoupled_diloco", "radial_average": True, "plain_average_for": ["1", *first]}
            including = FedBN([])
            including.variables["shared"]["include"] = ["1.*", *first]
            for key, keys, arguments in (
                ("variables.shared.exclude", {}, {"rule": FedBN(["1.*", *first])}),
                ("variables.shared.include", {}, {"rule": including}),
                ("optimizer.adamw_for", {"optimizer": {"kind": "muon", "adamw_for": ["1", *first]}}, {}),
                ("algorithm.plain_average_for", {"algorithm": diloco}, {}),
            ):
                result = run({**unsampled, **keys}, model=model, **arguments)
                self.assertEqual(f"{key} lists 1.0.weight but not 0.weight" in " ".join(result.notes), not first, key)

    def test_a_run_without_sampling_lists_no_clients(self):
        with self.assertRaises(KeyError):
            run({"topology.nodes": 5, "cluster.step_time": "1 ms"}).sampled_clients()
