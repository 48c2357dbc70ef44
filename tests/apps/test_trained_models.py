"""Trained models in the result file, their files for Python, and runs that begin with them."""

import pathlib
import shutil
import unittest

import h5py
import numpy
import program
import torch

SCENARIO = program.PICTURES.replace("epochs = 6", "epochs = 2") + """
evaluate_local_models = "always"
[output]
models = "all"
"""


class TrainedModels(program.ProgramTest):
    @classmethod
    def setUpClass(cls):
        cls.shared, cls.trained = cls.shared_folder(), {}

    def train(self, name, *overrides):
        """The result NAME of a run with these settings. Several tests begin with the same one, so it is run once."""
        if overrides not in self.trained:
            settings = [word for text in overrides for word in ("--set", text)]
            result = self.shared / f"{len(self.trained)}.h5"
            self.run_ok("run", self.scenario(SCENARIO), *settings, "-o", result)
            self.trained[overrides] = result
        return pathlib.Path(shutil.copy(self.trained[overrides], self.folder / name))

    def exported(self, result, *options):
        self.run_ok("export", result, "--model", self.folder / "model.npz", "--overwrite", *options)
        with numpy.load(self.folder / "model.npz") as arrays:
            return dict(arrays)

    def test_the_averaged_model_is_the_mean_of_the_nodes(self):
        result = self.train("a.h5")
        averaged = self.exported(result)
        nodes = [self.exported(result, "--node", node) for node in range(4)]
        with h5py.File(result) as file:
            stored = {name for name in file["model"] if not name.startswith("axis")}
            self.assertEqual(file["model"].attrs["step"], file["steps/step"][-1])
        self.assertEqual(set(averaged), stored)
        for name, values in averaged.items():
            self.assertEqual(values.dtype, numpy.float32)
            # The mean is taken in double and rounded once.
            numpy.testing.assert_allclose(values, numpy.mean([node[name] for node in nodes], axis=0), rtol=1e-6, atol=1e-7)

    def test_torchscript_has_the_outputs_of_the_network(self):
        """The oracle: PyTorch's own layers with the exported arrays."""
        result = self.train("a.h5", 'workload.model={ name = "mlp", hidden = [20] }')
        self.run_ok("export", result, "--model", self.folder / "model.pt")
        network = torch.jit.load(str(self.folder / "model.pt"))
        arrays = {name: torch.tensor(values) for name, values in self.exported(result).items()}
        for samples in (1, 7):
            x = torch.linspace(-1, 1, samples * 3 * 144).reshape(samples, 3, 12, 12)[:, :network.hidden.state_dict()["0.weight"].shape[1] // 144]
            hidden = torch.relu(torch.nn.functional.linear(x.flatten(1), arrays["hidden.0.weight"], arrays["hidden.0.bias"]))
            expected = torch.nn.functional.linear(hidden, arrays["fc.weight"], arrays["fc.bias"])
            torch.testing.assert_close(network(x), expected)

    def test_networks_of_pictures_can_be_written(self):
        size = ("workload.height=32", "workload.width=32", "workload.train_samples=32", "workload.test_samples=10", "run.epochs=1")
        for model in ("lenet", "gn_lenet", '{ name = "vgg11", width = 8 }', "resnet8", '{ name = "resnet8", norm = "group" }'):
            with self.subTest(model=model):
                text = model if model.startswith("{") else f'"{model}"'
                result = self.train("b.h5", f"workload.model={text}", *size)
                self.run_ok("export", result, "--model", self.folder / "b.pt", "--overwrite")
                network = torch.jit.load(str(self.folder / "b.pt"))
                channels = next(iter(network.parameters())).shape[1]
                self.assertEqual(network(torch.ones(3, channels, 32, 32)).shape, (3, 10))

    def test_a_run_begins_with_the_model_of_another(self):
        first = self.train("a.h5")
        second = self.train("b.h5", f'workload.start_from="{first}"')
        with h5py.File(first) as a, h5py.File(second) as b:
            for name in ("test_loss", "test_accuracy", "train_loss"):
                self.assertAlmostEqual(a[f"evaluations/{name}"][-1], b[f"evaluations/{name}"][0], places=6)
            self.assertEqual(b["evaluations/step"][0], 0)

    def test_layers_that_differ_are_named(self):
        first = self.train("a.h5", 'workload.model={ name = "mlp", hidden = [20, 20] }')
        other = ("--set", 'workload.model={ name = "mlp", hidden = [20, 30] }', "-o", self.folder / "b.h5")
        start = f'workload.start_from={{ file = "{first}", new_layers = %s }}'
        scenario = self.scenario(SCENARIO)
        says = self.refused("run", scenario, *other, "--set", start % "[]", says=("hidden.1.weight", "20 × 20", "30 × 20", "fc.weight"))
        self.assertNotIn("hidden.0", says)
        self.run_ok("run", scenario, *other, "--set", start % '["hidden.1", "fc"]')

    def test_a_run_cannot_replace_the_model_that_it_begins_with(self):
        first = self.train("a.h5")
        self.refused("run", self.scenario(SCENARIO), "--set", f'workload.start_from="{first}"', "-o", first, "--overwrite",
                     says=("is the output of this run",))
        self.exported(first)

    def test_new_layers_and_files_that_dont_fit_are_refused(self):
        first = self.train("a.h5", 'workload.model={ name = "mlp", hidden = [20, 20] }')
        scenario, output = self.scenario(SCENARIO), ("-o", self.folder / "b.h5")
        same = ("--set", 'workload.model={ name = "mlp", hidden = [20, 20] }')
        shorter = ("--set", 'workload.model={ name = "mlp", hidden = [20] }')
        self.refused("run", scenario, *same, "--set", f'workload.start_from={{ file = "{first}", new_layers = ["conv"] }}', *output,
                     says=("the model has no conv", "fc.weight"))
        self.refused("run", scenario, *shorter, "--set", f'workload.start_from="{first}"', *output,
                     says=("hidden.1.weight, which the model doesn't have",))
        self.refused("validate", scenario, "--set", f'workload.start_from="{self.folder}/none.h5"', says=("none.h5", "no such file"))

    def test_quadratic_functions_have_their_optima(self):
        self.run_ok("run", self.scenario(program.QUADRATIC), "--set", 'output.models="all"', "-o", self.folder / "q.h5")
        with h5py.File(self.folder / "q.h5") as file:
            optima = file["node_models/optimum"][:]
            self.assertEqual(optima.shape, (8, 3000))
            # The nodes' optima are centred: a sum of eight numbers of order one, rounded a few times.
            self.assertLess(abs(file["model/optimum"][:]).max(), 1e-12)
            # Heterogeneity 1: 24,000 normal numbers, of which the deviation is known to 1/sqrt(2 · 24,000) = 0.5 %.
            self.assertAlmostEqual(optima.std(), (7 / 8) ** 0.5, delta=0.02)
            self.assertEqual(file["model/x"].dtype, numpy.float64)

    def test_what_cannot_be_exported_says_why(self):
        result = self.train("a.h5", 'output.models="none"')
        target = self.folder / "m.npz"
        self.refused("export", result, "--model", target, says=("has no trained model", "output.models=averaged"))
        result = self.train("b.h5", 'output.models="averaged"')
        self.refused("export", result, "--model", target, "--node", 1, says=("output.models=all",))
        self.refused("export", result, "--model", self.folder / "m.onnx", says=("NAME.npz", "NAME.pt"))
        self.refused("export", self.folder / "none.h5", "--model", target, says=("none.h5",))
        self.assertFalse(target.exists())

    def test_the_page_about_trained_models(self):
        printed = self.run_page("model-files.md", "use.py", until="TorchScript models")
        self.assertRegex(printed, r"fc.weight \(10, 64\)")
        with h5py.File(self.folder / "first.h5") as a, h5py.File(self.folder / "second.h5") as b:
            self.assertAlmostEqual(a["evaluations/test_loss"][-1], b["evaluations/test_loss"][0], places=6)


if __name__ == "__main__":
    unittest.main()
