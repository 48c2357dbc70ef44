"""A dataset for each node or client, partition=, and local_test=."""

import copy
import pathlib
import tempfile
import unittest
import warnings
from unittest import mock

import reference
import torch
from environment import PROCESSES
from interruption import resumed
from torch import nn
from torch.nn import functional as F
from torch.utils import data

import consim
from consim._data import node_data

SIZES = [3, 20, 9, 32]  # the first is smaller than a batch
torch.manual_seed(0)
X, Y = torch.randn(64, 8), torch.arange(64) % 3
INDICES = torch.arange(64).split(SIZES)
SETS = [data.TensorDataset(X[one], Y[one]) for one in INDICES]
MODEL = nn.Linear(8, 3)
TASK = {"model": MODEL, "loss": F.cross_entropy, "test": (X, Y)}
SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"batch_size": 4},
    "output": {"models": "all"},
    "run": {"steps": 6, "evaluate_every_epochs": 0, "evaluation_batch_size": 8},
}


def run(**arguments):
    with warnings.catch_warnings():
        warnings.simplefilter("error", UserWarning)
        return consim.run(SCENARIO, **{**TASK, "threads": 1, **arguments})


def arrays_of(node):
    return X[INDICES[node]], Y[INDICES[node]]


class Training(unittest.TestCase):
    def test_each_node_trains_on_its_own_samples_as_in_a_plain_loop(self):
        with reference.recorded_schedule() as schedule:
            result = run(train=SETS)
        for (node, _), (_, samples) in schedule.items():
            self.assertEqual(len(set(samples.tolist()) & set(INDICES[node].tolist())), min(4, SIZES[node]))
            self.assertEqual(len(samples), min(4, SIZES[node]))

        def make():
            return mock.Mock(model=copy.deepcopy(MODEL), loss=F.cross_entropy, inputs=X, targets=Y)

        nodes, _ = reference.train(make, reference.Setup(steps=6), schedule, lambda own: torch.optim.SGD(own, 0.1))
        for node, expected in enumerate(nodes):
            torch.testing.assert_close(result.state_dict(node=node), expected.model.state_dict())
        self.assertEqual(result.dataset("samples")["count"].values.tolist(), SIZES)

    def test_all_forms_and_workers_give_the_same_run(self):
        order = torch.randperm(64)
        places = [order.argsort()[one].tolist() for one in INDICES]
        expected = run(train=SETS)
        with mock.patch.object(node_data, "_CACHE_BYTES", 0):
            results = {
                "on demand": run(train=arrays_of, threads=3),
                "processes": run(train=arrays_of, **PROCESSES),
                "loaders": run(train=[data.DataLoader(one, 4) for one in SETS]),
                "collate_fn": run(train=SETS, test=data.ConcatDataset(SETS), collate_fn=data.default_collate),
                "list": run(train=(X[order], Y[order]), partition=places),
                "dict": run(train=(X[order], Y[order]), partition={i: places[i] for i in (2, 0, 3, 1)}),
                "names": run(train=(X[order], Y[order]), partition=dict(zip("dcba", places))),
                "resumed": resumed(self, SCENARIO, **TASK, train=arrays_of),
            }
        for name, result in results.items():
            with self.subTest(name):
                torch.testing.assert_close(result.state_dict(), expected.state_dict(), rtol=0, atol=0)
                self.assertAlmostEqual(*(one.evaluations.train_loss.iloc[-1] for one in (result, expected)), 6)

    def test_sampled_clients_are_loaded_on_demand(self):
        loaded = []

        def client(index):
            loaded.append(index)
            return torch.full((1 + index % 3, 8), float(index)), Y[: 1 + index % 3]

        def step(model, batch):
            trained.update(batch[0].unique().int().tolist() if model.training else [])
            return F.cross_entropy(model(batch[0] / 300), batch[1])

        keys, trained = {"cluster.clients": 300, "run.train_samples_evaluated": 0}, set()
        with mock.patch.object(node_data, "_CACHE_BYTES", 0), warnings.catch_warnings():
            warnings.simplefilter("ignore")  # few clients take part, and the step logs to a global
            consim.run(SCENARIO, model=MODEL, step=step, train=client, test=(X, Y), set=keys, threads=1)
        self.assertEqual(loaded[:300], list(range(300)))
        self.assertGreater(len(trained), 15)
        self.assertEqual(set(loaded[300:]), trained | {0, 75, 150, 225})  # and those of the trial batch

    def test_a_function_that_draws_its_samples_is_called_once(self):
        def drawn(node):
            return torch.randn(8, 8), Y[:8]

        with mock.patch.object(node_data, "_CACHE_BYTES", 0):
            hashes = {run(train=drawn, threads=threads).summary["trajectory_hash"] for threads in (1, 2)}
        self.assertEqual(len(hashes), 1)

    def test_validation_samples_leave_the_shards(self):
        with reference.recorded_schedule() as schedule:
            result = run(train=SETS, set={"workload.validation_samples": 8})
        counts = result.dataset("samples")["count"].values
        self.assertEqual(counts.sum(), 56)
        for (node, _), (_, samples) in schedule.items():
            self.assertTrue(counts[:node].sum() <= samples.min() <= samples.max() < counts[: node + 1].sum())

    def test_a_sweep_reuses_its_results_only_for_the_same_data(self):
        with tempfile.TemporaryDirectory() as folder:
            arguments = {"axes": {"seed": [1, 2]}, "output_dir": folder, **TASK, "threads": 1, "resume": True}
            for _ in range(2):
                self.assertFalse(consim.sweep(SCENARIO, train=SETS, **arguments).failures)
            with self.assertRaisesRegex(consim.InputError, "the training data"):
                consim.sweep(SCENARIO, train=SETS[::-1], **arguments)

    def test_a_changed_file_of_any_node_is_detected(self):
        with tempfile.TemporaryDirectory() as folder:

            def load(node):
                return torch.load(f"{folder}/{node}.pt")

            def sweep(**more):
                axes, how = {"topology.nodes": [3, 4]}, {"output_dir": f"{folder}/all", "resume": True}
                done = consim.sweep(SCENARIO, axes=axes, train=load, **how, **TASK, **more)
                return [one.attributes["trajectory_hash"] for one in done.results.values()]

            for node in range(4):
                torch.save(arrays_of(node), f"{folder}/{node}.pt")
            before = sweep()
            self.assertEqual(sweep(), before)
            for _ in range(2):
                consim.run(SCENARIO, **TASK, train=load, output=f"{folder}/one.h5", resume=True)
            torch.save((X[:32], Y[INDICES[3]]), f"{folder}/3.pt")
            with self.assertRaisesRegex(consim.InputError, "the training data"):
                consim.run(SCENARIO, **TASK, train=load, output=f"{folder}/one.h5", resume=True)
            with self.assertRaisesRegex(consim.InputError, "the training data"):
                sweep()
            after = sweep(overwrite=True)
            self.assertEqual([a == b for a, b in zip(after, before)], [True, False])
            self.assertEqual(sweep(), after)


class LocalTest(unittest.TestCase):
    def test_each_local_model_is_scored_on_its_own_test_set(self):
        result = run(train=SETS, local_test=SETS[::-1], test=None)
        model, expected = copy.deepcopy(MODEL), []
        for node, own in enumerate(SETS[::-1]):
            model.load_state_dict(result.state_dict(node=node))
            expected.append((model(own.tensors[0]).argmax(1) == own.tensors[1]).double().mean().item())
        self.assertEqual(result.dataset("node_evaluations").local_test_accuracy.values[-1].tolist(), expected)
        model.load_state_dict(result.state_dict())
        self.assertAlmostEqual(result.evaluations.test_loss.iloc[-1], F.cross_entropy(model(X), Y).item(), 6)

    def test_a_limit_selects_the_same_random_samples_of_each_test_set_for_all_seeds(self):
        def position(outputs, targets):
            return targets.double().mean()

        sets = [(torch.zeros(1000, 8), torch.arange(1000) // 500 + node % 2) for node in range(4)]
        found = [
            run(train=SETS, local_test=sets, metrics={"label": position}, set={"run.local_samples": 200, "seed": seed})
            .evaluations[["local_test_label_min", "local_test_label_max"]]
            .values[-1]
            .tolist()
            for seed in (1, 2)
        ]
        self.assertEqual(found[0], found[1])
        self.assertAlmostEqual(found[0][0], 0.5, delta=0.1)  # three standard errors
        self.assertAlmostEqual(found[0][1], found[0][0] + 1)

    def test_a_sampled_client_is_scored_on_its_own_test_set(self):
        def client(index):
            return X[:4], torch.full((4,), index)

        def label(outputs, targets):
            return targets.double().mean()

        def loss(outputs, targets):
            last.append(int(targets[0]) if torch.is_grad_enabled() else None)
            return F.cross_entropy(outputs, targets)

        last, keys = [], {"cluster.clients": 12, "run.train_samples_evaluated": 0}
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # the loss logs to a global
            task = {"model": nn.Linear(8, 12), "loss": loss, "train": client, "local_test": client, "threads": 1}
            result = consim.run(SCENARIO, **task, metrics={"label": label}, set=keys)
        clients = [one for one in last if one is not None][-4:]
        self.assertEqual(result.evaluations.local_test_label_mean.iloc[-1], sum(clients) / 4)


class LoaderBatchSize(unittest.TestCase):
    """The oracle is the run whose scenario names the batch size. The default of 32 would exceed a node's samples."""

    UNSIZED = {**SCENARIO, "workload": {}}
    WHOLE = data.TensorDataset(X, Y)

    def test_each_node_takes_the_batch_size_of_the_loaders(self):
        for name, (loaders, datasets, keys) in {
            "one": (data.DataLoader(self.WHOLE, 4), self.WHOLE, {"workload.train_samples": 48}),
            "a list": ([SETS[0], *(data.DataLoader(one, 4) for one in SETS[1:])], SETS, {}),
            "a function": (lambda node: data.DataLoader(SETS[node], 4), SETS, {}),
        }.items():
            with self.subTest(name):
                result = consim.run(self.UNSIZED, **TASK, train=loaders, set=keys, threads=1)
                expected = run(train=datasets, set=keys).state_dict()
                torch.testing.assert_close(result.state_dict(), expected, rtol=0, atol=0)
                self.assertIn("\nbatch_size = 4\n", result.scenario_text())
                self.assertEqual(result.notes, [])

    def test_plans_and_generated_scenarios_have_it(self):
        learnable = data.TensorDataset(X, MODEL(X).argmax(1))  # a comparison needs more than chance accuracy
        task = {**TASK, "train": data.DataLoader(learnable, 4), "test": learnable}
        self.assertEqual(consim.validate(self.UNSIZED, **task)["workload"]["batch_size"], 4)
        few = {"seeds": 2, "threads": 1}
        calls = {
            consim.sweep: {"axes": {"seed": [1]}},
            consim.study: {**few, "fractions": [0.5]},
            consim.compare: {**few, "arms": {"ddp": {}}, "defaults": False, "lengths": [1], "rates": [0.1]},
        }
        for function, arguments in calls.items():
            with self.subTest(function.__name__), tempfile.TemporaryDirectory() as folder, warnings.catch_warnings():
                warnings.simplefilter("ignore")
                function(self.UNSIZED, **task, **arguments, output_dir=folder)
                texts = [consim.open_result(one).scenario_text() for one in pathlib.Path(folder).rglob("*.h5")]
                self.assertEqual({"\nbatch_size = 4\n" in one for one in texts}, {True})

    def test_a_conflict_is_rejected(self):
        for text, arguments in {
            "found 4, but the DataLoader of train has a batch_size of 8": {"train": data.DataLoader(self.WHOLE, 8)},
            "found 32, but": {"train": [data.DataLoader(one, 4) for one in SETS], "set": {"workload.batch_size": 32}},
            "batch sizes from 2 to 5": {"train": lambda node: data.DataLoader(SETS[node], 2 + node)},
        }.items():
            with self.subTest(text), self.assertRaisesRegex(consim.InputError, text):
                run(**arguments)


class Mistakes(unittest.TestCase):
    def test_wrong_arguments_are_rejected_with_the_cause(self):
        ragged = [data.TensorDataset(torch.zeros(4, 8 + i), Y[:4]) for i in range(4)]
        scaling = [lambda items, k=k: [part * k for part in data.default_collate(items)] for k in (1, 1, 2, 1)]
        for text, arguments in {
            r"list of 3 groups of arrays.*each of the 4": {"train": [arrays_of(node) for node in range(3)]},
            "nodes 0 and 2 have different collate": {
                "train": [data.DataLoader(one, 4, collate_fn=own) for one, own in zip(SETS, scaling)]
            },
            "train: found 3 datasets for 4 nodes": {"train": SETS[:3]},
            r"train\[1\]: has no samples": {"train": [SETS[0], data.Subset(SETS[1], []), *SETS[2:]]},
            r"train\(0\): found NoneType": {"train": lambda node: None},
            "different nodes can't form a batch": {"train": ragged},
            "local_test= takes": {"train": SETS, "test": SETS},
            "local_test: expected a list": {"train": SETS, "local_test": SETS[0]},
            "outside 0 to 63": {"train": (X, Y), "partition": [[0], [1], [2], [64]]},
            "has 2 entries for 4 nodes": {"train": (X, Y), "partition": [[0], [1]]},
            "partition: node 0 has int64 values of shape": {"train": (X, Y), "partition": Y.numpy()},
            "were passed from Python": {"train": (X, Y), "set": {"workload.partition": {"kind": "given"}}},
            "need whole batches": {"train": SETS, "set": {"run.estimates": "always"}},
        }.items():
            with self.subTest(text), self.assertRaisesRegex(consim.InputError, text):
                run(**arguments)

    def test_what_has_no_effect_gets_a_warning(self):
        for text, keys in {
            "workload.partition has no effect": {"workload.partition": {"kind": "shards"}},
            "workload.train_samples has no effect": {"workload.train_samples": 32},
            "local_test has no effect": {"run.evaluate_local_models": "never"},
        }.items():
            with self.subTest(text), self.assertRaisesRegex(UserWarning, text):
                run(train=SETS, local_test=SETS, set=keys)


if __name__ == "__main__":
    unittest.main()
