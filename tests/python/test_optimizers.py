"""optimizer= and scheduler= train as a PyTorch loop does in which each node has its own optimizer."""

import copy
import functools
import math
import pickle
import tempfile
import unittest
import warnings
from unittest import mock

import reference
import torch
from environment import PROCESSES, current
from interruption import resumed
from torch import nn
from torch.nn import functional as F

import consim
from consim._updates import optimizer_state

NODES, STEPS, PERIOD = 4, 6, 3
torch.manual_seed(0)
X, Y = torch.randn(64, 8), torch.arange(64) % 3
MODEL = nn.Sequential(nn.Linear(8, 16), nn.LayerNorm(16), nn.Tanh(), nn.Linear(16, 3))
TASK = {"model": MODEL, "loss": F.cross_entropy, "train": (X, Y), "test": (X, Y)}
SCENARIO = {
    "topology": {"family": "ring", "nodes": NODES},
    "cluster": {"network": {"collective": "recursive_doubling"}},
    "workload": {"batch_size": 4},
    "run": {"steps": STEPS, "evaluate_every_epochs": 0, "evaluate_local_models": "never"},
}
ALGORITHMS = {
    "dsgd": {"kind": "dsgd"},
    "allreduce": {"kind": "allreduce", "average": "gradients"},
    "diloco": {"kind": "diloco", "period": PERIOD, "outer_learning_rate": 0.7, "outer_momentum": 0.9},
}


def run(**arguments):
    """Fails on any warning."""
    with warnings.catch_warnings():
        warnings.simplefilter("error", UserWarning)
        return consim.run(SCENARIO, **{**TASK, "threads": 1, **arguments})


def grouped_adamw(model):
    matrices, vectors = ([one for one in model.parameters() if (one.dim() == 2) == flag] for flag in (True, False))
    return torch.optim.AdamW([{"params": matrices}, {"params": vectors, "lr": 0.03, "weight_decay": 0}], 0.01, eps=1e-3)


def muon(model):
    matrices, vectors = ([one for one in model.parameters() if (one.dim() == 2) == flag] for flag in (True, False))
    return [torch.optim.Muon(matrices, 0.02), torch.optim.AdamW(vectors, 0.01, eps=1e-3)]


def plain_loop(algorithm, schedule, optimizer, scheduler=None):
    """Returns the averaged model's state dict, and the first group's learning rate in each step."""
    models, anchor = [copy.deepcopy(MODEL) for _ in range(NODES)], copy.deepcopy(MODEL)
    made = [optimizer(model) for model in models]
    optimizers = [one for own in made for one in (own if isinstance(own, list) else [own])]
    schedulers = [scheduler(one) for one in optimizers] if scheduler else []
    outer, rates = torch.optim.SGD(anchor.parameters(), 0.7, 0.9, nesterov=True), []
    same = list(zip(*(model.parameters() for model in models)))
    for step in range(STEPS):
        for node, model in enumerate(models):
            samples = schedule[node, step][1]
            model.zero_grad(set_to_none=True)  # PyTorch 1.13 would overwrite a gradient that an optimizer has kept
            F.cross_entropy(model(X[samples]), Y[samples]).backward()
        for parameters in same if algorithm == "allreduce" else ():
            mean = torch.stack([one.grad for one in parameters]).mean(0)
            for one in parameters:
                one.grad = mean.clone()
        rates.append(optimizers[0].param_groups[0]["lr"])
        for one in optimizers + (schedulers if step + 1 < STEPS else []):
            one.step()
        if algorithm == "dsgd":
            for parameters in same:
                stacked = torch.stack([one.detach() for one in parameters])
                for one, mixed in zip(parameters, (stacked + stacked.roll(1, 0) + stacked.roll(-1, 0)) / 3):
                    one.data.copy_(mixed)
        elif algorithm == "diloco" and (step + 1) % PERIOD == 0:
            for one, parameters in zip(anchor.parameters(), same):
                one.grad = (one - torch.stack(parameters).mean(0)).detach()
            outer.step()
            for model in models:
                model.load_state_dict(anchor.state_dict())
    return reference.averaged(models), rates


class Homemade(torch.optim.Optimizer):
    """Keeps a counter outside its state, the last gradient without a copy, and state in bfloat16; replaces `.data`."""

    def __init__(self, parameters, noise=0.0):
        super().__init__(parameters, {"lr": 0.05})
        self.count, self.noise, self.decay = 0, noise, lambda count: count**-0.5

    def step(self):
        self.count += 1
        for one in self.param_groups[0]["params"]:
            state = self.state[one]
            direction = 2 * one.grad - state.get("last", one.grad) + state.get("signs", 0)
            state["last"], state["signs"] = (
                one.grad,
                (0.01 * torch.arange(one.numel()).view(one.shape) % 0.03).bfloat16(),
            )
            if self.noise:
                direction = direction + self.noise * torch.randn_like(one)
            one.data = one.data - self.param_groups[0]["lr"] * self.decay(self.count) * direction


class Reference(unittest.TestCase):
    # A few steps of float32 rounding, which the epsilon of 1e-3 keeps adaptive methods from amplifying.
    def compare(self, optimizer, scheduler=None, tolerance=2e-5):
        for name, algorithm in ALGORITHMS.items():
            with self.subTest(name), reference.recorded_schedule() as schedule:
                result = run(optimizer=optimizer, scheduler=scheduler, set={"algorithm": algorithm})
                expected, rates = plain_loop(name, schedule, optimizer, scheduler)
                torch.testing.assert_close(result.state_dict(), expected, rtol=0, atol=tolerance, check_dtype=False)
                self.assertEqual(result.steps.learning_rate.tolist(), rates)
                moved = max((expected[key] - value).abs().max() for key, value in MODEL.state_dict().items())
                self.assertGreater(moved, 20 * tolerance)

    @current
    def test_adamw_with_groups_and_a_hugging_face_scheduler(self):
        from transformers import get_cosine_schedule_with_warmup

        self.compare(grouped_adamw, lambda optimizer: get_cosine_schedule_with_warmup(optimizer, 2, STEPS))

    def test_one_cycle_also_schedules_the_momentum(self):
        self.compare(grouped_adamw, lambda one: torch.optim.lr_scheduler.OneCycleLR(one, [0.01, 0.02], STEPS + 4))

    def test_nadam(self):
        self.compare(lambda model: torch.optim.NAdam(model.parameters(), 0.01, eps=1e-3, weight_decay=0.1))

    @current
    def test_adafactor(self):
        self.compare(lambda model: torch.optim.Adafactor(model.parameters(), 0.02))

    @current
    def test_muon_beside_adamw(self):
        # Muon orthogonalizes in bfloat16, which amplifies a last bit of float32 to 1e-3, depending on the CPU.
        with mock.patch("torch.bfloat16", torch.float32):
            self.compare(muon)

    def test_an_optimizer_that_overwrites_its_gradients(self):
        self.compare(lambda model: torch.optim.SGD(model.parameters(), 0.05, 0.9, nesterov=True, foreach=True))

    def test_an_optimizer_with_unusual_state(self):
        self.compare(lambda model: Homemade(model.parameters()))

    def test_the_scenario_sets_the_rate_of_a_function_with_lr(self):
        rate = {"peak": 0.05, "warmup_steps": 2, "schedule": "linear"}
        keys = {"optimizer.learning_rate": rate, "optimizer.clip_norm": 0.5}
        found = run(optimizer=lambda model, lr: torch.optim.SGD(model.parameters(), lr, 0.9), set=keys)
        expected = run(set={**keys, "optimizer.momentum": 0.9})
        torch.testing.assert_close(found.state_dict(), expected.state_dict())

    def test_parameters_without_a_gradient_are_skipped(self):
        class Branches(nn.Module):
            def __init__(self):
                super().__init__()
                self.used, self.unused = nn.Linear(8, 3), nn.Linear(8, 3)

            def forward(self, x):
                return self.used(x)

        model = Branches()
        found = run(model=model, optimizer=functools.partial(torch.optim.AdamW, lr=0.1, weight_decay=0.5)).state_dict()
        torch.testing.assert_close(found["unused.weight"], model.unused.weight)


class Guarantees(unittest.TestCase):
    def test_workers_and_resuming_change_no_bit(self):
        optimizers = {"AdamW": grouped_adamw, "random": lambda model: Homemade(model.parameters(), noise=0.1)}
        for name, optimizer in optimizers.items():
            with self.subTest(name):
                own = {"optimizer": optimizer, "scheduler": lambda one: torch.optim.lr_scheduler.StepLR(one, 2)}
                results = [run(**own, **workers) for workers in ({}, {"threads": 3}, PROCESSES)]
                results.append(resumed(self, SCENARIO, **TASK, **own))
                self.assertEqual(len({one.summary["trajectory_hash"] for one in results}), 1)

    def test_a_checkpoint_cannot_run_code(self):
        optimizer = torch.optim.Adam(MODEL.parameters())
        archive = optimizer_state.Archive([optimizer], list(MODEL.parameters()), torch.device("cpu"))
        with self.assertRaisesRegex(consim.InputError, "builtins.print"):
            archive.load(pickle.dumps([{"state": print}]))

    def test_the_simulated_time_follows_the_optimizer_and_its_kernels(self):
        def seconds(**options):
            return run(optimizer=functools.partial(torch.optim.Adam, **options)).simulated_seconds

        built_in = run(set={"optimizer.kind": "adam"}).simulated_seconds
        self.assertAlmostEqual(seconds() / built_in, 1, delta=0.05)  # they count a few kernels differently
        self.assertGreater(seconds(foreach=False), 1.2 * seconds())
        self.assertGreater(seconds(), run(optimizer=functools.partial(torch.optim.SGD, lr=0.1)).simulated_seconds)

    def test_an_estimate_counts_the_state_of_all_nodes(self):
        task = {**TASK, "model": nn.Sequential(nn.Linear(8, 100_000), nn.Linear(100_000, 3)), "threads": 1}
        with self.assertRaisesRegex(consim.InputError, r"for the nodes") as found:
            run(**task, optimizer=torch.optim.Adam, set={"topology.nodes": 16, "run.memory": "1 MB"})
        with self.assertRaises(consim.InputError) as built_in:
            run(**task, set={"topology.nodes": 16, "run.memory": "1 MB", "optimizer.kind": "adam"})
        sizes = [float(str(one.exception).split("(")[1].split()[0]) for one in (found, built_in)]
        self.assertTrue(math.isclose(*sizes, rel_tol=0.1), sizes)

    def test_a_sweep_tunes_the_rate_and_notices_another_optimizer(self):
        def sweep(beta):
            def optimizer(model, lr):
                return torch.optim.SGD(model.parameters(), lr, beta)

            tune = {"axes": {"optimizer.learning_rate": [1e-4, 0.05, 100.0]}, "seeds": [9], "lowest": "train_loss"}
            how = {"output_dir": folder, "resume": True, "threads": 1}
            return consim.sweep(SCENARIO, tune=tune, **how, **TASK, optimizer=optimizer)

        with tempfile.TemporaryDirectory() as folder:
            self.assertEqual([sweep(0.9).tuned[""]["optimizer.learning_rate"] for _ in range(2)], [0.05, 0.05])
            with self.assertRaisesRegex(consim.InputError, "differences in the settings of the optimizer"):
                sweep(0.5)


class Mistakes(unittest.TestCase):
    def test_wrong_arguments_are_rejected_with_the_cause(self):
        class ScheduleFree(torch.optim.SGD):
            def eval(self):
                raise AssertionError

        def initializing(model):
            return adam([nn.init.ones_(one) for one in model.parameters()])

        adam, schedulers = torch.optim.Adam, torch.optim.lr_scheduler
        for text, arguments in {
            "ScheduleFree has a method eval": {"optimizer": lambda model: ScheduleFree(model.parameters(), 0.1)},
            "lacks 4 trainable parameters": {"optimizer": lambda model: adam(model[0].parameters())},
            "changes parameters, which would be lost": {"optimizer": initializing},
            "makes one for each node": {"optimizer": adam(MODEL.parameters())},
            "another model": {"optimizer": lambda model: adam(nn.Linear(1, 1).parameters())},
            "returned NoneType": {"optimizer": lambda model: None},
            "needs a closure": {"optimizer": torch.optim.LBFGS},
            "needs optimizer=": {"scheduler": lambda one: schedulers.StepLR(one, 1)},
            "takes no arguments": {"optimizer": adam, "scheduler": schedulers.ReduceLROnPlateau},
            "a custom optimizer": {"optimizer": adam, "set": {"algorithm.kind": "qg_dsgdm"}},
            "rescales gradients": {"optimizer": adam, "set": {"algorithm.control": {"kind": "critical"}}},
            "passed from Python": {"set": {"optimizer.kind": "given"}},
            "phase.1.optimizer": {
                "optimizer": adam,
                "set": {"phase": [{"until": 0.5}, {"optimizer": {"momentum": 0.5}}]},
            },
        }.items():
            with self.subTest(text), self.assertRaisesRegex(consim.InputError, text):
                run(**arguments)

    def test_what_has_no_effect_gets_a_warning(self):
        for text, arguments in {
            "optimizer.learning_rate has no effect": {"set": {"optimizer.learning_rate": 0.1}},
            "optimizer.kind, its hyperparameters have no": {"set": {"optimizer.momentum": 0.5}},
            "doesn't use its lr": {"optimizer": lambda model, lr: torch.optim.Adam(model.parameters())},
            "convert its epochs to steps": {"scheduler": lambda one: torch.optim.lr_scheduler.StepLR(one, 1, 0.01)},
        }.items():
            with self.subTest(text), self.assertRaisesRegex(UserWarning, text):
                run(**{"optimizer": torch.optim.Adam, **arguments})

    def test_an_error_in_a_later_update_keeps_its_traceback(self):
        class Failing(Homemade):
            def step(self):
                super().step()
                return 1 / (4 - self.count)

        with self.assertRaises(ZeroDivisionError):
            run(optimizer=Failing, threads=2)


if __name__ == "__main__":
    unittest.main()
