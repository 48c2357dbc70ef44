"""Each seed has its own graph and initial model, or the sweep says that the model is the same."""

import concurrent.futures
import contextlib
import dataclasses
import functools
import io
import itertools
import multiprocessing
import pathlib
import tempfile
import unittest
import warnings
from unittest import mock

import numpy
import torch
from environment import current
from torch import nn
from torch.nn import functional as F

import consim

X = torch.randn(16, 4, generator=torch.Generator().manual_seed(0))
Y = X[:, :3].argmax(1)
SCENARIO = {
    "topology": {"family": "complete", "nodes": 2},
    "workload": {"batch_size": 16},
    "optimizer": {"learning_rate": 0.1},
    "run": {"steps": 3},
}
TASK = {"loss": F.cross_entropy, "train": (X, Y), "test": (X, Y), "partition": [range(16)] * 2, "threads": 1}


def random_features():
    return nn.Sequential(nn.Linear(4, 8).requires_grad_(False), nn.Tanh(), nn.Linear(8, 3))


def always_the_same():
    torch.manual_seed(0)
    return random_features()


def plain_loop(seed):
    """Both nodes take the full batch, so the run is gradient descent. The default tolerance covers its rounding."""
    torch.manual_seed(seed)
    model = random_features()
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    for _ in range(3):
        optimizer.zero_grad()
        F.cross_entropy(model(X), Y).backward()
        optimizer.step()
    return dict(model.state_dict())


class Seeds(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def sweep(self, name="out", scenario=SCENARIO, axes=None, **arguments):
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always", UserWarning)
            axes = axes or {"seed": [2, 3]}
            done = consim.sweep(scenario, axes=axes, output_dir=self.folder / name, resume=True, **arguments)
        self.assertEqual(done.failures, {})
        return done, [str(one.message) for one in caught if issubclass(one.category, UserWarning)]

    def check(self, done):
        for seed in (2, 3):
            torch.testing.assert_close(done.results[f"seed={seed}"].state_dict(), plain_loop(seed))

    def test_a_run_starts_from_the_model_of_its_seed(self):
        before = torch.get_rng_state()
        results = {
            1: consim.run(SCENARIO, model=random_features, **TASK),
            2: consim.run({**SCENARIO, "seed": 2}, model=random_features, **TASK),
            3: consim.run({**SCENARIO, "seed": 2}, set={"seed": 3}, model=random_features, **TASK),
        }
        self.assertTrue(torch.equal(torch.get_rng_state(), before))
        for seed, result in results.items():
            torch.testing.assert_close(result.state_dict(), plain_loop(seed))
        self.assertEqual(list(consim.table(list(results.values()), over_seeds=True).runs), [3])

    def test_a_sweep_does_so_too_and_reuses_its_results(self):
        times = set()
        for _ in range(2):
            done, notes = self.sweep(model=random_features, **TASK)
            self.check(done)
            self.assertEqual(notes, [])
            times.add(done.results["seed=2"].path.stat().st_mtime_ns)
        self.assertEqual(len(times), 1)

    @current
    def test_a_process_pool_takes_lambdas(self):
        @dataclasses.dataclass
        class Config:
            scale: float = 1.0
            jobs: int = 1

        config = Config()
        task = {**TASK, "loss": lambda outputs, targets: config.scale * F.cross_entropy(outputs, targets)}
        with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
            done, notes = self.sweep(model=lambda: random_features(), executor=pool, **task)
        self.check(done)
        self.assertEqual(notes, [])

    def test_one_initialization_for_several_seeds_is_reported(self):
        for name, model in {"object": random_features(), "function": always_the_same}.items():
            self.assertEqual(self.sweep(name, axes={"seed": [2]}, model=model, **TASK)[1], [])
            (note,) = self.sweep(name, model=model, **TASK)[1]
            self.assertIn("all seeds start from the same initial parameters", note)
        notes = self.sweep("timing", model=random_features(), set={"run.timing_only": True}, **TASK)[1]
        self.assertNotIn(note, notes)

    def test_other_frozen_weights_are_another_model_for_every_seed(self):
        def pretrained():
            model = random_features()
            model[0].bias.copy_(torch.load(file))
            return model

        file, results = self.folder / "bias.pt", []
        for seed in (2, 3):
            torch.save(torch.full([8], seed), file)
            results += self.sweep(str(seed), axes={"seed": [seed]}, model=pretrained, **TASK)[0].results.values()
        self.assertEqual(list(consim.table(results, over_seeds=True).runs), [1, 1])
        with self.assertRaisesRegex(consim.InputError, "frozen weights"):
            consim.run(SCENARIO, set={"seed": 2}, model=pretrained, output=results[0].path, resume=True, **TASK)

    def test_a_function_with_its_own_generator_is_rejected(self):
        def drawn():
            model = random_features()
            model[0].bias.fill_(generator.normal())
            return model

        generator = numpy.random.default_rng(0)
        with self.assertRaisesRegex(consim.InputError, "different weights for the same seed"):
            self.sweep(model=drawn, **TASK)

    def test_each_seed_has_its_own_random_graph_unless_the_topology_has_a_seed(self):
        graph = {"family": "random_regular", "nodes": 12, "degree": 3}
        scenario = {"topology": graph, "workload": {"dataset": "quadratic", "heterogeneity": 1.0}, "run": {"steps": 4}}
        done, notes = self.sweep("graphs", scenario)
        self.assertEqual((notes, len(consim.table(self.folder / "graphs", over_seeds=True))), ([], 1))
        second, third = done.results.values()

        def trajectory(source, keys):
            return consim.run(source, set=keys).steps.consensus_distance.tolist()

        expected = trajectory(scenario, {"seed": 3, "topology.seed": 3})
        self.assertEqual(third.steps.consensus_distance.tolist(), expected)
        self.assertEqual(trajectory(second.path, {"seed": 3}), expected)
        self.assertNotEqual(trajectory(scenario, {"seed": 3, "topology.seed": 1}), expected)
        own, following = ({"seed": 3, "phase": [{"topology": one}]} for one in ({**graph, "seed": 3}, graph))
        self.assertEqual(trajectory(scenario, own), trajectory(scenario, following))

    def test_a_function_must_return_a_model_without_arguments(self):
        for text, model in {"it returned NoneType": lambda: None, "missing a required argument": lambda x: x}.items():
            with self.assertRaisesRegex(consim.InputError, text):
                consim.run(SCENARIO, model=model, **TASK)

    @current
    def test_a_sweep_shows_its_progress_in_a_terminal(self):
        clock = functools.partial(next, itertools.count(0, 10))
        for progress in (True, False):
            terminal = io.StringIO()
            terminal.isatty = lambda: True
            with contextlib.redirect_stderr(terminal), mock.patch("tqdm.std.time", clock):
                self.sweep(str(progress), "quadratic-ring", set={"run.steps": 2}, progress=progress)
            self.assertEqual([text in terminal.getvalue() for text in ("1/2", "sweep: 100%")], [progress] * 2)


if __name__ == "__main__":
    unittest.main()
