"""Networks and data sets that scenarios name: what the program consim makes of them, with the PyTorch of Python."""

import os
import pathlib
import pickle
import subprocess
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor

import numpy
import torch
import torch.nn.functional as F
from torch import nn
from torch.utils.data import DataLoader, Subset

import consim
from consim._torch import torch_state

PICTURES = {
    "dataset": "synthetic_images",
    "train_samples": 400,
    "test_samples": 60,
    "channels": 3,
    "height": 16,
    "width": 16,
    "batch_size": 8,
}
CLUSTER = {"device": "v100-sxm2-16gb", "network": {"link": "ethernet-10g"}}


def scenario(workload, **run):
    return {
        "topology": {"family": "ring", "nodes": 4},
        "cluster": CLUSTER,
        "workload": workload,
        "optimizer": {"learning_rate": 0.05},
        "run": {"epochs": 1, **run},
        "output": {"models": "averaged"},
    }


class BuiltIn(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def by_the_program(self, given):
        """The same scenario, trained by LibTorch."""
        file, output = self.folder / "scenario.toml", self.folder / "result.h5"
        file.write_text(consim._engine.toml(given), encoding="utf-8")
        command = [os.environ["CONSIM_PROGRAM"], "run", file, "-o", output, "--overwrite", "--threads", "1"]
        subprocess.run(command, check=True, capture_output=True)
        return consim.open_result(output)

    def assert_trains_alike(self, workload, steps=3):
        given = scenario(workload)
        expected, found = self.by_the_program(given), consim.run(given, threads=1)
        # The same kernels in float, in another order here and there. What they round grows from step to step.
        losses = [result.steps.train_loss[:steps] for result in (found, expected)]
        numpy.testing.assert_allclose(*losses, rtol=2e-5)
        self.assertEqual(len(found.evaluations), len(expected.evaluations))
        return found, expected

    def test_a_resnet_trains_as_in_the_program(self):
        found, expected = self.assert_trains_alike({**PICTURES, "model": "resnet8", "augment": True})
        self.assertEqual(found.simulated_seconds, expected.simulated_seconds)
        self.assertEqual(set(expected.state_dict()), set(found.state_dict()))

    def test_smoothed_losses_and_squared_errors_are_those_of_the_program(self):
        for loss in ({"name": "cross_entropy", "label_smoothing": 0.2}, "squared_error"):
            found, expected = self.assert_trains_alike({**PICTURES, "model": "lenet", "loss": loss})
            # With smoothing, one of its 53 operators is counted in Python, but in C++ with the one that calls it.
            # PyTorch 2 does the same with four operators less than 1.13.
            versions = {result.attributes["libtorch_version"].split(".")[0] for result in (found, expected)}
            others = 1 if len(versions) == 1 else 5
            self.assertLess(abs(found.simulated_seconds / expected.simulated_seconds - 1), others / 50)
            for column in ("test_loss", "test_accuracy"):
                # One of the 60 test samples may be on the other side.
                numpy.testing.assert_allclose(found.evaluations[column], expected.evaluations[column], atol=1.01 / 60)

    def test_language_models_score_each_token(self):
        text = self.folder / "text.txt"
        text.write_text("the quick brown fox jumps over the lazy dog; " * 60, encoding="utf-8")
        model = {"name": "gpt", "width": 16, "layers": 1, "heads": 2, "dropout": 0}
        workload = {"dataset": "text", "file": str(text), "context": 16, "batch_size": 4, "model": model}
        start = self.by_the_program(scenario(workload)).path.rename(self.folder / "start.h5")
        # Their weights are drawn in another order, so both begin with a trained model.
        self.assert_trains_alike({**workload, "start_from": str(start)})

    @unittest.skipUnless(hasattr(torch.jit, "load"), "this PyTorch has no TorchScript")
    def test_torchscript_trains_as_in_the_program(self):
        torch.manual_seed(1)
        file = str(self.folder / "net.pt")
        torch.jit.script(nn.Sequential(nn.Flatten(), nn.Linear(768, 16), nn.Tanh(), nn.Linear(16, 10))).save(file)
        self.assert_trains_alike({**PICTURES, "model": {"name": "torchscript", "file": file}}, steps=10)

    def test_data_are_dealt_out_as_in_the_program(self):
        """Also if no training sample has the last class."""
        chance, file = numpy.random.default_rng(1), self.folder / "own.npz"
        inputs, classes = chance.normal(size=(120, 5)).astype("f"), numpy.arange(120) % 4
        numpy.savez(file, x_train=inputs, y_train=classes, x_test=inputs[:9], y_test=numpy.arange(9) % 5)
        partition = {"kind": "dirichlet", "alpha": 0.5}
        self.assert_trains_alike(
            {"dataset": "arrays", "file": str(file), "model": "mlp", "batch_size": 4, "partition": partition}
        )

    def test_runs_in_threads_dont_disturb_each_other(self):
        given = {**scenario({**PICTURES, "model": "lenet"}), "run": {"steps": 2}}

        def losses(seed):
            return list(consim.run(given, set={"seed": seed}, threads=1).steps.train_loss)

        alone = list(map(losses, range(1, 5)))
        with ThreadPoolExecutor(4) as together:
            self.assertEqual(list(together.map(losses, range(1, 5))), alone)

    def test_settings_of_gpus_are_restored(self):
        def settings():
            return torch.are_deterministic_algorithms_enabled(), torch.backends.cudnn.allow_tf32

        before = settings()
        with torch_state.state.kept():
            torch_state.state.make_deterministic()
            self.assertEqual(settings(), (True, False))
        self.assertEqual(settings(), before)

    def test_they_go_into_programs_of_ones_own(self):
        train, test = consim.dataset("synthetic_images", train_samples=400, test_samples=60, height=16, width=16)
        net = consim.network("mlp", train, hidden=[32])
        ring = scenario({"batch_size": 8, "partition": {"kind": "dirichlet", "alpha": 0.5}}, epochs=5)
        result = consim.run(ring, model=net, loss=F.cross_entropy, train=train, test=test)
        self.assertGreater(result.evaluations.test_accuracy.iloc[-1], 0.25)  # of ten classes
        net.load_state_dict(result.state_dict())
        pictures, classes = next(iter(DataLoader(pickle.loads(pickle.dumps(test)), batch_size=60)))
        accuracy = float((net.eval()(pictures).argmax(1) == classes).float().mean())
        self.assertAlmostEqual(accuracy, result.evaluations.test_accuracy.iloc[-1], delta=1.01 / 60)

    def test_mistakes_name_what_there_is(self):
        train, _ = consim.dataset("synthetic_images", train_samples=20, test_samples=10)
        with self.assertRaisesRegex(consim.InputError, "resnet20"):
            consim.network("resnet21", train)
        with self.assertRaisesRegex(consim.InputError, "sentences with translations"):
            consim.network("transformer", train)
        with self.assertRaisesRegex(consim.InputError, "cifar10"):
            consim.dataset("cifar11")
        with self.assertRaisesRegex(IndexError, "20 samples"):
            train[20]
        vectors = self.folder / "own.npz"
        numpy.savez(vectors, **{f"{kind}_{part}": numpy.zeros(4) for kind in "xy" for part in ("train", "test")})
        with self.assertRaisesRegex(consim.InputError, "augment: needs images"):
            consim.dataset("arrays", file=str(vectors), augment=True)
        some = Subset(train, numpy.arange(5, dtype=numpy.int32))
        self.assertEqual([int(target) for _, target in some], list(train.targets[:5]))
        self.assertEqual(torch.tensor(train.targets[:5]).dtype, torch.int32)


if __name__ == "__main__":
    unittest.main()
