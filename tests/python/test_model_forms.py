"""Networks, losses and data as people have them."""

import concurrent.futures
import subprocess
import sys
import tempfile
import unittest

import torch
import torch.nn.functional as F
from test_runs import RING, network, samples, train
from torch import nn
from torch.utils.data import Dataset, Subset, TensorDataset

import consim


class Noisy(Dataset):
    """Augments its samples."""

    def __init__(self, inputs, targets):
        self.inputs, self.targets = inputs, targets

    def __len__(self):
        return len(self.inputs)

    def __getitem__(self, i):
        return self.inputs[i] + 0.1 * torch.randn(6), self.targets[i]


def hashes(make, **options):
    """Of equal runs with one thread, with several, and with processes."""
    workers = ({"threads": 1}, {"threads": 3}, {"processes": 2})
    return {train(model=make(), **own, **options).summary["trajectory_hash"] for own in workers}


class Networks(unittest.TestCase):
    def test_samples_that_are_augmented_are_the_same_for_all_threads(self):
        scenario = {
            **RING,
            "run": {"epochs": 3, "train_samples_evaluated": 30, "gradient_samples": 30, "sharpness": True},
        }
        losses = {
            tuple(train(scenario, train=Noisy(*samples()), threads=threads).evaluations.train_loss)
            for threads in (1, 3)
        }
        self.assertEqual(len(losses), 1)

    def test_counters_belong_to_the_node(self):
        """Batch norm without a momentum divides by the number of its steps."""
        self.assertEqual(len(hashes(lambda: network(nn.BatchNorm1d(8, momentum=None)))), 1)

    def test_runs_at_the_same_time_have_their_own_random_numbers(self):
        alone = train(model=network(nn.Dropout(0.3)), threads=1).summary["trajectory_hash"]
        torch.manual_seed(9)
        expected = torch.rand(2)
        torch.manual_seed(9)
        models = [network(nn.Dropout(0.3)) for _ in range(4)]
        torch.manual_seed(9)
        with concurrent.futures.ThreadPoolExecutor(4) as executor:
            runs = [executor.submit(train, model=model, threads=1) for model in models]
        self.assertEqual({run.result().summary["trajectory_hash"] for run in runs}, {alone})
        self.assertTrue(torch.equal(torch.rand(2), expected))

    def test_the_trained_model_fits_its_module(self):
        class Odd(nn.Module):
            def __init__(self):
                super().__init__()
                self.first, self.second, self.third = nn.Linear(6, 6), nn.Linear(6, 6), nn.Linear(6, 3)
                self.second.weight = self.first.weight  # tied
                self.first.bias.requires_grad_(False)  # frozen
                self.scale = nn.Parameter(torch.tensor(1.0))
                self.norm = nn.BatchNorm1d(6)
                self.register_buffer("places", torch.arange(6))
                self.register_buffer("unsaved", torch.zeros(2), persistent=False)

            def forward(self, x):
                return self.third(self.norm(self.scale * self.second(self.first(x[:, self.places]).tanh())))

        model = Odd()
        before = {name: tensor.clone() for name, tensor in model.state_dict().items()}
        result = train(model=model)
        self.assertTrue(all(torch.equal(a, b) for a, b in zip(before.values(), model.state_dict().values())))
        model.load_state_dict(result.state_dict())
        self.assertIs(model.second.weight, model.first.weight)
        self.assertTrue(torch.equal(model.first.bias, before["first.bias"]))
        self.assertFalse(torch.equal(model.scale, before["scale"]))
        inputs, targets = samples(40, seed=1)
        with torch.no_grad():
            loss = F.cross_entropy(model.eval()(inputs), targets)
        # The same parameters in batches of another size.
        self.assertAlmostEqual(float(loss), result.evaluations.test_loss.iloc[-1], places=5)

    def test_accuracy_is_of_classes_alone(self):
        inputs, targets = samples()
        for data in (
            TensorDataset(inputs, targets),
            Subset(TensorDataset(inputs, targets), range(64)),
            (inputs, targets),
        ):
            found = train(train=data, test=data).evaluations
            self.assertEqual(list(found.test_accuracy), list(train(test=(inputs, targets)).evaluations.test_accuracy))
        one_output = nn.Sequential(nn.Linear(6, 1), nn.Flatten(0))
        numbers = {"train": (inputs, inputs[:, 0]), "test": (inputs, inputs[:, 0])}
        found = train(model=one_output, loss=F.mse_loss, **numbers).evaluations
        self.assertTrue(found.test_accuracy.isna().all())
        self.assertLess(found.test_loss.iloc[-1], found.test_loss.iloc[0])

    def test_a_script_ends_after_an_error_in_a_process(self):
        script = """
import consim, torch, torch.nn.functional as F
class Wrong(torch.nn.Linear):
    def forward(self, x):
        if not torch.is_grad_enabled():
            raise ValueError("out of ideas")
        return super().forward(x)
data = torch.zeros(40, 6), torch.zeros(40).long()
ring = {"topology": {"family": "ring", "nodes": 4}, "workload": {"batch_size": 4}, "run": {"epochs": 1}}
consim.run(ring, model=Wrong(6, 3), loss=F.cross_entropy, train=data, test=data, processes=2)
"""
        done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, 1)
        self.assertTrue(done.stderr.strip().splitlines()[-1])
        self.assertIn("ValueError: out of ideas", done.stderr)

    def test_another_network_rule_or_loss_is_another_run(self):
        class Pull(consim.Rule):
            def __init__(self, part):
                self.part = part

            def adapt(self, step, out):
                out.apply()
                out.combine(self.x, (self.x, self.part))

        with tempfile.TemporaryDirectory() as folder:
            sweep = {"axes": {"seed": [1]}, "output_dir": folder, "loss": F.cross_entropy, "resume": True}
            task = {"model": network(), "train": samples(), "test": samples(), "rule": Pull(0.9)}
            first = consim.sweep(RING, **sweep, **task)
            again = consim.sweep(RING, **sweep, **{**task, "model": network()})  # an equal one
            self.assertEqual(*(one.table("test_loss").test_loss.iloc[0] for one in (first, again)))
            others = {"rule": Pull(0.5), "model": network(nn.ReLU()), "train": samples(seed=5), "loss": F.nll_loss}
            for name, other in others.items():
                with (
                    self.subTest(name),
                    self.assertRaisesRegex(consim.InputError, f"differences in .*{name}.*; resume=True with"),
                ):
                    consim.sweep(RING, **{**sweep, **task, name: other})

    def test_mistakes_are_told(self):
        def refused(error, text, **options):
            with self.assertRaisesRegex(error, text):
                train(**options)

        refused(consim.InputError, "model: found the class Linear", model=nn.Linear)
        refused(consim.InputError, "loss: found the class CrossEntropyLoss", loss=nn.CrossEntropyLoss)
        refused(
            consim.InputError,
            'algorithm.kind: found "d2" although rule= is given',
            rule=consim.Rule,
            scenario={**RING, "algorithm": {"kind": "d2"}},
        )
        refused(consim.InputError, "although rule= is given", rule=consim.Rule, set={"algorithm.kind": "d2"})
        with self.assertRaisesRegex(consim.InputError, "adpat: unknown method; did you mean 'adapt'"):
            type("Mine", (consim.Rule,), {"adpat": lambda self, step, out: None})
        swapped = type("Mine", (consim.Rule,), {"adapt": lambda self, step, out: out.combine(self.x, (0.5, self.x))})
        refused(TypeError, "must be a variable or a pair", rule=swapped)
        taken = type("Mine", (consim.Rule,), {"variables": ("period",)})
        refused(consim.InputError, "period is already in use", rule=taken)


if __name__ == "__main__":
    unittest.main()
