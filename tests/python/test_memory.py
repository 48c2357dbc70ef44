"""Frozen weights exist once, and consim.estimate predicts what a run needs."""

import copy
import pathlib
import signal
import tempfile
import unittest
from types import SimpleNamespace
from unittest import mock

import reference
import torch
import torch.nn.functional as F
from torch import nn

import consim
from consim._gradients import worker
from consim._state import node_state
from consim._state.frozen import FrozenWeights

SCENARIO = {"topology": {"family": "ring", "nodes": 4}, "workload": {"batch_size": 8}, "run": {"steps": 4}}


def task(model):
    data = (torch.randn(64, 512), torch.randint(4, (64,)))
    return {"model": model, "loss": F.cross_entropy, "train": data, "test": data}


def proportional_bytes():
    """The resident memory, in which a shared page counts only once."""
    lines = pathlib.Path("/proc/self/smaps_rollup").read_text().splitlines()
    return next(1024 * int(line.split()[1]) for line in lines if line.startswith("Pss:"))


class Merging(nn.Module):
    """Adds its adapter to the frozen weight in evaluation mode, in place, as loralib does."""

    def __init__(self):
        super().__init__()
        self.base, self.adapter = nn.Linear(512, 512).requires_grad_(False), nn.Parameter(torch.zeros(512, 512))

    def train(self, mode=True):
        if mode != self.training:
            self.base.weight.data.add_(self.adapter.data, alpha=-1 if mode else 1)
        return super().train(mode)

    def forward(self, x):
        return self.base(x) + (F.linear(x, self.adapter) if self.training else 0)


class Table(nn.Linear):
    """Has a buffer of 2 MiB. `change(table, step)` is called in each training step."""

    def __init__(self, persistent=False, change=None):
        super().__init__(512, 4)
        self.register_buffer("table", torch.randn(1024, 512), persistent=persistent)
        self.steps, self.change = 0, change

    def forward(self, x):
        if self.training and self.change:
            self.steps += 1
            self.change(self.table, self.steps)
        return super().forward(x + self.table[-1])


class ConstantBuffers(unittest.TestCase):
    def test_nodes_do_not_keep_one_and_the_model_is_the_same(self):
        arguments = task(Table())
        saved = Table(persistent=True)
        saved.load_state_dict({**arguments["model"].state_dict(), "table": arguments["model"].table})
        shared, kept = consim.run(SCENARIO, **arguments), consim.run(SCENARIO, **{**arguments, "model": saved})
        self.assertEqual(set(shared.model_shapes()), {"weight", "bias"})
        self.assertTrue(torch.equal(shared.state_dict()["weight"], kept.state_dict()["weight"]))
        saved.load_state_dict(consim.open_result(kept.path).state_dict())  # a file has all of the state dict

    def test_one_that_changes_trains_as_in_pytorch(self):
        changes = {
            "at once": lambda table, step: table[-1].mul_(0.5),
            "late, through .data": lambda table, step: step == 3 and table.data[-1].zero_(),
            "resized": lambda table, step: table.resize_(2048, 512).resize_(1024, 512).mul_(0.5),
        }
        for name, change in changes.items():

            def make(change=change):
                torch.manual_seed(0)
                inputs, targets = torch.randn(64, 512), torch.arange(64) % 4
                return SimpleNamespace(model=Table(change=change), loss=F.cross_entropy, inputs=inputs, targets=targets)

            with self.subTest(name):
                reference.compare(make, reference.Setup(steps=4), 2e-5)  # the tolerance of test_reference.py

    def test_a_checkpoint_in_which_nodes_keep_it_resumes(self):
        arguments, gradient = {**task(Table()), "threads": 1}, worker.Worker.gradient

        def interrupting(self, arrays, seed, samples, place, wanted):
            if place == (0, 2):
                signal.raise_signal(signal.SIGINT)
            return gradient(self, arrays, seed, samples, place, wanted)

        arguments["set"] = {"run.steps": 100}
        with tempfile.TemporaryDirectory() as folder:
            output = pathlib.Path(folder, "run.h5")
            with mock.patch.object(node_state, "MAX_BUFFER_BYTES", 1 << 30):  # as in version 0.1.0
                whole = consim.run(SCENARIO, **arguments)
                with mock.patch.object(worker.Worker, "gradient", interrupting):
                    self.assertRaises(KeyboardInterrupt, consim.run, SCENARIO, **arguments, output=output)
            self.assertLess(consim.open_result(output).attributes["steps_done"], 100)
            resumed = consim.run(SCENARIO, **arguments, output=output, resume=True)
        self.assertEqual(resumed.summary["trajectory_hash"], whole.summary["trajectory_hash"])


class Frozen(unittest.TestCase):
    def test_copies_share_their_memory_until_one_is_changed(self):
        weight = nn.Parameter(torch.ones(1 << 23), requires_grad=False)
        shared, before = FrozenWeights({"w": weight}, [], weight.device), proportional_bytes()
        copies = [torch.empty(0) for _ in range(6)]
        for one in copies:
            with shared.leased({"w": one}):
                self.assertTrue(torch.equal(one, weight))
        self.assertLess(proportional_bytes() - before, 2 * 4 * weight.numel())
        with shared.leased({"w": copies[0]}):
            copies[0].data[5] = 7
        self.assertEqual([float(one[5]) for one in (weight, *copies)], [1, 7, 1, 1, 1, 1, 1])

    def test_eight_workers_and_the_estimate_count_a_frozen_weight_once(self):
        arguments = task(nn.Sequential(nn.Linear(512, 1 << 16).requires_grad_(False), nn.Linear(1 << 16, 4)))
        weight, sizes = 4 * 512 << 16, []

        class Watches(consim.Rule):
            def adapt(self, step, out):
                sizes.append(proportional_bytes())
                out.apply()

        arguments.update(threads=8, set={"topology.nodes": 8, "run.evaluation_batch_size": 8})
        consim.run(SCENARIO, **arguments)  # loads the libraries
        before = proportional_bytes()
        consim.run(SCENARIO, **arguments, rule=Watches)
        # Besides one shared copy, the workers hold about two more copies' worth of rows and activations.
        self.assertLess(max(sizes) - before, 4 * weight)
        # The estimate includes its trial's peak, which these samples may miss. A weight per worker would add seven.
        self.assertLess(consim.estimate(SCENARIO, **arguments).memory - max(sizes), 5 * weight)

    def test_workers_do_not_see_each_others_changes_to_a_frozen_weight(self):
        arguments = task(Merging())
        result = consim.run(SCENARIO, **arguments, threads=3, set={"run.evaluation_batch_size": 4})
        trained = copy.deepcopy(arguments["model"])
        trained.load_state_dict(result.state_dict())
        inputs, targets = arguments["test"]
        expected = F.cross_entropy(trained(inputs), targets).item()
        self.assertAlmostEqual(result.evaluations.test_loss.iloc[-1], expected, delta=1e-4)  # float32

    def test_results_share_frozen_weights_but_each_has_those_of_its_run(self):
        arguments = task(nn.Sequential(nn.Linear(512, 64).requires_grad_(False), nn.Linear(64, 4)))
        weight = arguments["model"][0].weight
        initial = weight.clone()
        first, second = (consim.run(SCENARIO, **arguments) for _ in range(2))
        weight.data.zero_()
        third = consim.run(SCENARIO, **arguments)
        self.assertIs(first._template.constants["0.weight"], second._template.constants["0.weight"])
        self.assertTrue(torch.equal(first.state_dict()["0.weight"], initial))
        self.assertFalse(third.state_dict()["0.weight"].any())


class Estimate(unittest.TestCase):
    def test_a_run_beyond_the_machine_is_estimated_and_rejected(self):
        arguments = task(nn.Sequential(nn.Linear(512, 8192), nn.Linear(8192, 4)))
        data = torch.utils.data.ConcatDataset([torch.utils.data.TensorDataset(*arguments["train"])] * 128)
        arguments.update(train=data, set={"topology.nodes": 1024, "optimizer.kind": "adamw", "run.memory": "8 GB"})
        state = 1024 * 3 * 4 * sum(one.numel() for one in arguments["model"].parameters())
        needs = consim.estimate(SCENARIO, **arguments, threads=2)
        self.assertTrue(state < needs.memory < 1.1 * state, needs)
        self.assertGreater(needs.disk, state)  # the checkpoint
        self.assertEqual((needs.budget, needs.steps), (8 * 10**9, 4))
        self.assertGreater(needs.seconds, 0)
        with self.assertRaisesRegex(consim.InputError, r"run.memory: the run needs about 5\d(\.\d)? GB .* is 8 GB"):
            consim.run(SCENARIO, **arguments, threads=2)

    def test_the_logits_of_a_language_model_count_towards_the_budget(self):
        tokens = torch.randint(20000, (16, 256))  # four of these give 82 MB of logits, from a model of 1 MB
        arguments = {"model": nn.Sequential(nn.Embedding(20000, 4), nn.Linear(4, 20000)), "threads": 1}
        arguments.update(train=(tokens, tokens), test=(tokens, tokens))
        keys = {"workload.batch_size": 1, "run.memory": "1 MB"}
        with self.assertRaises(consim.InputError) as caught:
            consim.run(SCENARIO, loss=lambda z, y: F.cross_entropy(z.transpose(1, 2), y), **arguments, set=keys)
        workers = float(str(caught.exception).split(" MB for the workers")[0].split()[-1])
        self.assertGreater(workers, 2 * 82)  # the logits and their softmax

    def test_a_small_run_is_tried(self):
        needs = consim.estimate(SCENARIO, **task(nn.Linear(512, 4)))
        self.assertEqual(needs.steps, 4)
        self.assertTrue(0 < needs.memory < needs.budget)


if __name__ == "__main__":
    unittest.main()
