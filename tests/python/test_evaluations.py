"""`consim.evaluate` for custom models, against plain PyTorch, and what else only Python's result functions do."""

import copy
import pathlib
import tempfile
import unittest
import warnings

import numpy
import torch
from torch import nn
from torch.nn import functional as F

import consim

SCENARIO = {"topology": {"family": "ring", "nodes": 3}, "workload": {"batch_size": 4}, "run": {"steps": 6}, "seed": 4}
QUADRATIC = {"topology": {"family": "ring", "nodes": 4}, "workload": {"dataset": "quadratic"}, "run": {"steps": 5}}
X = torch.randn(90, 3, generator=torch.Generator().manual_seed(1))
Y = (X.prod(1) > 0).long()
DATA = {"loss": F.cross_entropy, "train": (X[:60], Y[:60]), "test": (X[60:], Y[60:])}


def small_model():
    return nn.Sequential(nn.Linear(3, 4), nn.Tanh(), nn.Linear(4, 2))


def with_frozen_layer(context):
    width = context.params["width"]
    return nn.Sequential(nn.Linear(3, width).requires_grad_(False), nn.BatchNorm1d(width), nn.Linear(width, 2))


class CustomModels(unittest.TestCase):
    def test_scores_and_sharpness_are_those_of_pytorch(self):
        torch.manual_seed(0)
        model = small_model()
        initial = copy.deepcopy(model.state_dict())
        result = consim.run(SCENARIO, model=model, **DATA)
        other = {**DATA, "test": (X[70:], Y[70:]), "metrics": {"largest": lambda outputs, _: outputs.max()}}
        with self.assertWarnsRegex(UserWarning, "measuring sharpness"):
            found = consim.evaluate(result.path, model=model, **other, sharpness=True)
        torch.testing.assert_close(model.state_dict(), initial, rtol=0, atol=0)

        def logits(parameters, x):
            w1, b1, w2, b2 = parameters.split([12, 4, 8, 2])
            return torch.tanh(x.double() @ w1.view(4, 3).T + b1) @ w2.view(2, 4).T + b2

        def loss(parameters, samples):
            return F.cross_entropy(logits(parameters, X[samples]), Y[samples])

        trained = torch.cat([one.flatten() for one in result.state_dict().values()]).double()
        self.assertEqual(found["step"], 6)
        # consim computes these values, which are about 1, in float32.
        self.assertAlmostEqual(found["train_loss"], loss(trained, slice(60)).item(), delta=1e-6)
        self.assertAlmostEqual(found["test_loss"], loss(trained, slice(70, 90)).item(), delta=1e-6)
        self.assertAlmostEqual(found["test_largest"], logits(trained, X[70:]).max().item(), delta=1e-6)
        hessian = torch.autograd.functional.hessian(lambda one: loss(one, slice(60)), trained).numpy()
        # The iteration stops at a residual of 1 %.
        numpy.testing.assert_allclose(found["hessian_eigenvalue"], numpy.linalg.eigvalsh(hessian)[-1], rtol=0.01)

    def test_each_form_of_a_task_repeats_the_last_evaluation(self):
        shards = [(X[k:60:3], Y[k:60:3]) for k in range(3)]
        step = {"loss": None, "step": lambda model, batch: F.cross_entropy(model(batch[0]), batch[1])}
        for name, task, more in (
            ("frozen weights of the seed, buffers, params", {"model": with_frozen_layer}, {"params": {"width": 5}}),
            ("a dataset for each node", {"train": shards, "test": None, "local_test": shards}, {}),
            ("loaded on demand", {"train": lambda node: shards[node]}, {}),
            ("a partition", {"partition": [range(10), range(20, 30), range(40, 55)]}, {}),
            ("a step and an optimizer", step, {"optimizer": lambda model: torch.optim.Adam(model.parameters())}),
        ):
            with self.subTest(name):
                task = {"model": small_model, **DATA, **task}
                result = consim.run(SCENARIO, **task, **more, threads=1)
                with warnings.catch_warnings():
                    warnings.simplefilter("error", UserWarning)
                    found = consim.evaluate(result, **task)
                for column in ("train_loss", "test_loss"):  # the run has averaged in double precision
                    self.assertAlmostEqual(found[column], result.evaluations[column].iloc[-1], delta=1e-6)

    def test_a_step_function_gets_the_stored_step(self):
        def step(model, batch, context):
            return F.cross_entropy(model(batch[0]) * (1 + context.step), batch[1])

        task = {**DATA, "model": small_model, "loss": None, "step": step}
        result, model = consim.run(SCENARIO, **task), small_model()
        model.load_state_dict(result.state_dict())
        expected = F.cross_entropy(7 * model(X[60:]), Y[60:]).item()
        self.assertAlmostEqual(consim.evaluate(result, **task)["test_loss"], expected, delta=1e-5)  # float32, times 7

    def test_other_frozen_parameters_get_a_note(self):
        def frozen():
            return nn.Sequential(nn.Linear(3, 4).requires_grad_(False), nn.Linear(4, 2))

        model = frozen()
        result = consim.run(SCENARIO, model=model, **DATA)
        with self.assertWarnsRegex(UserWarning, "frozen parameters such as 0.weight"):
            consim.evaluate(result, model=frozen(), **DATA)
        with warnings.catch_warnings():
            warnings.simplefilter("error", UserWarning)
            consim.evaluate(result, model=copy.deepcopy(model), **DATA)

    def test_other_data_than_the_runs_get_a_note(self):
        task, model = {"model": small_model, **DATA}, small_model()
        result = consim.run(SCENARIO, **task, set={"workload.validation_samples": 12})
        with self.assertWarnsRegex(UserWarning, "the run has used validation samples"):
            found = consim.evaluate(result, **task)
        model.load_state_dict(result.state_dict())
        # Both are computed in float32, but the run has averaged in double precision.
        self.assertAlmostEqual(found["test_loss"], F.cross_entropy(model(X[60:]), Y[60:]).item(), delta=1e-6)
        self.assertAlmostEqual(found["train_loss"], result.evaluations.train_loss.iloc[-1], delta=1e-6)
        with self.assertWarnsRegex(UserWarning, "train has 90 samples, but the run trained on 60"):
            consim.evaluate(result, **{**task, "train": (X, Y)})

    def test_wrong_input_is_rejected(self):
        task = {"model": small_model, **DATA}
        result = consim.run(SCENARIO, **task)
        for says, arguments in (
            ("pass the model, its loss and its data", {}),
            ("model: missing", DATA),
            ("train: missing", {**task, "train": None}),
            ("model: .*weight.*expected the model that the run trained", {**task, "model": nn.Linear(3, 2)}),
            ("test_samples: found 0", {**task, "test_samples": 0}),
        ):
            with self.subTest(says), self.assertRaisesRegex(consim.InputError, says):
                consim.evaluate(result, **arguments)
        with self.assertRaisesRegex(consim.InputError, "export them as NAME.npz"):
            consim.export(result, model=result.path.with_suffix(".pt"))
        with self.assertRaisesRegex(ZeroDivisionError, "division"):
            consim.evaluate(result, **task, metrics={"broken": lambda outputs, targets: 1 / 0})


class Comparisons(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def test_a_table_says_when_it_pools_names(self):
        names = ("alpha", "alpha", "beta", "beta")
        results = [consim.run({**QUADRATIC, "name": name, "seed": seed}) for seed, name in enumerate(names)]
        with self.assertWarnsRegex(UserWarning, 'averaged in one row, such as "alpha" and "beta"'):
            self.assertEqual(list(consim.table(results, "train_loss", over_seeds=True).runs), [4])
        with warnings.catch_warnings():
            warnings.simplefilter("error", UserWarning)
            consim.table(results[:2], "train_loss", over_seeds=True)
            consim.table(results, "train_loss")

    def test_arguments_without_effect_get_a_note(self):
        result = consim.run(QUADRATIC)
        with self.assertWarnsRegex(UserWarning, "no result has row 99"):
            self.assertTrue(consim.table(result, "steps/train_loss:99").iloc[:, 0].isna().all())
        with self.assertWarnsRegex(UserWarning, "node has no effect"):
            consim.export(result, csv=self.folder, node=0)

    def test_wrong_results_are_rejected(self):
        for results, says in (([], "at least one result"), (3, "found int"), (self.folder, "has no result file")):
            with self.subTest(says), self.assertRaisesRegex(consim.InputError, says):
                consim.report(results, self.folder / "a.html")

    def test_the_results_of_a_sweep_are_accepted_by_name(self):
        results = consim.sweep(QUADRATIC, axes={"seed": [1, 2]}, output_dir=self.folder).results
        self.assertEqual(list(consim.table(results, "train_loss").seed), [1, 2])

    def test_natural_mistakes_name_their_argument(self):
        result, page = consim.run(QUADRATIC), self.folder / "a.html"
        for says, call in (
            ("values: found list", lambda: consim.table(result, ["train_loss"])),
            ("expected topology.diameter", lambda: consim.table(result, "topology.diameter:max")),
            ("labels: found list", lambda: consim.report(result, page, labels=["a"])),
            ("its folder doesn't exist", lambda: consim.report(result, self.folder / "new/a.html")),
            ("model: found Sequential", lambda: consim.export(result, model=small_model())),
            ("is a folder", lambda: consim.export(result, hdf5=self.folder, overwrite=True)),
            ("scenario: found Sequential", lambda: consim.profile(small_model())),
            ("graphs: found a Result", lambda: consim.rank_topologies(result)),
            ("measured: found single numbers", lambda: consim.calibrate(QUADRATIC, {2: 0.12})),
            ("axes: seed: found 1", lambda: consim.sweep(QUADRATIC, axes={"seed": 1}, output_dir=self.folder)),
            ("output_dir: .* is a file", lambda: consim.sweep(QUADRATIC, axes={"seed": [1]}, output_dir=result.path)),
        ):
            with self.subTest(says), self.assertRaisesRegex((consim.InputError, TypeError), says):
                call()

    def test_an_existing_output_stops_an_export_before_it_writes(self):
        result = consim.run(QUADRATIC)
        with self.assertRaisesRegex(consim.InputError, "already exists"):
            consim.export(result, csv=self.folder, hdf5=result.path)
        self.assertEqual(list(self.folder.iterdir()), [])

    def test_errors_name_arguments_instead_of_flags(self):
        result = consim.run(QUADRATIC)
        consim.report(result, self.folder / "a.html")
        with self.assertRaisesRegex(consim.InputError, "already exists; overwrite=True replaces it"):
            consim.report(result, self.folder / "a.html")
        with self.assertRaisesRegex(consim.InputError, "pass csv=, hdf5="):
            consim.export(result)

    @unittest.skipUnless(hasattr(torch.jit, "trace"), "this PyTorch has no TorchScript")
    def test_a_built_in_model_is_exported_as_torchscript(self):
        workload = {"dataset": "synthetic_images", "train_samples": 32, "test_samples": 8, "height": 4, "width": 4}
        workload.update(batch_size=4, model={"name": "mlp", "hidden": [5]})
        result = consim.run({**SCENARIO, "workload": workload}, set={"output.models": "averaged"})
        [path] = consim.export(result, model=self.folder / "a.pt").paths
        torch.testing.assert_close(dict(torch.jit.load(path).state_dict()), result.state_dict(), rtol=0, atol=0)


if __name__ == "__main__":
    unittest.main()
