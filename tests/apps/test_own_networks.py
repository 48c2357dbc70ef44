"""Networks written in Python and saved as TorchScript."""

import os
import pathlib
import subprocess
import sys
import unittest

import h5py
import numpy
import program
import torch
from torch import nn

SOURCE = pathlib.Path(os.environ["CONSIM_SOURCE_DIR"])
sys.path.insert(0, str(SOURCE / "python/consim"))
import networks  # noqa: E402

SCENARIO = """
schema = 1
[topology]
family = "ring"
nodes = 4
[workload]
dataset = "synthetic_images"
train_samples = 400
test_samples = 50
channels = 3
height = 16
width = 16
batch_size = 10
[optimizer]
momentum = 0.9
learning_rate = 0.05
[run]
epochs = 2
checkpoint_every_epochs = 1
"""


class Small(nn.Module):
    """With what is difficult: dropout, batch norm, layers that share a weight, one that isn't trained."""

    def __init__(self, share=True):
        super().__init__()
        self.norm = nn.BatchNorm2d(3)
        self.first, self.second = nn.Linear(48, 48, bias=False), nn.Linear(48, 48, bias=False)
        self.last = nn.Linear(48, 10)
        self.dropout = nn.Dropout(0.5)
        self.register_buffer("scale", torch.full((48,), 0.7))
        self.last.bias.requires_grad_(False)
        if share:
            self.second.weight = self.first.weight

    def forward(self, pictures):
        x = nn.functional.avg_pool2d(self.norm(pictures), 4).flatten(1)
        x = self.dropout(torch.relu(self.first(x) * self.scale))
        return self.last(torch.relu(self.second(x)))


class OneWeight(Small):
    """Computes what Small does, with one layer in place of two that share their weight."""

    def __init__(self):
        super().__init__()
        del self.second

    def forward(self, pictures):
        x = nn.functional.avg_pool2d(self.norm(pictures), 4).flatten(1)
        x = self.dropout(torch.relu(self.first(x) * self.scale))
        return self.last(torch.relu(self.first(x)))


class OwnNetworks(program.ProgramTest):
    def save(self, network, name="network.pt"):
        torch.jit.script(network).save(str(self.folder / name))
        return f'workload.model={{ name = "torchscript", file = "{self.folder / name}" }}'

    def train(self, *overrides, name="result", threads=1):
        output = self.folder / f"{name}.h5"
        settings = [word for text in overrides for word in ("--set", text)]
        self.run_ok("run", self.scenario(SCENARIO), *settings, "-o", output, "--threads", threads, "--overwrite")
        with h5py.File(output) as file:
            return {name: file[f"steps/{name}"][:] for name in ("train_loss", "consensus_distance")}

    def test_resnet20_from_python_trains_like_the_built_in_one(self):
        write = [os.environ["CONSIM_TEST_MODELS"], "--run_test=write_networks", "--"]
        subprocess.run([*write, self.folder / "initial.pt", "1"], check=True)
        network = networks.make("resnet20", (3, 32, 32), 10, width=16, norm="batch")
        written = torch.load(self.folder / "initial.pt", weights_only=False)
        initial = {name.removeprefix("parameter "): value for name, value in written.items()}
        network.load_state_dict(initial, strict=False)
        size = ("workload.height=32", "workload.width=32", "workload.train_samples=200", "run.epochs=1")
        expected = self.train('workload.model="resnet20"', *size)["train_loss"]
        found = self.train(self.save(network), *size)["train_loss"]
        # The norms round differently, and training amplifies that. Changing only the last bit of the first layer's
        # weights moves the five losses by up to 1e-7, 4e-6, 6e-5, 3e-4 and 8e-4 (five tries). Five times that is allowed.
        numpy.testing.assert_array_less(abs(found / expected - 1), [5e-7, 2e-5, 3e-4, 1.5e-3, 4e-3])

    def test_same_bits_for_any_number_of_threads(self):
        network = self.save(Small())
        self.train(network, name="1")
        for threads in (2, 4):
            self.train(network, name=str(threads), threads=threads)
            self.assert_same_result(self.folder / "1.h5", self.folder / f"{threads}.h5")

    def test_layers_can_share_a_weight_and_what_needs_no_gradient_stays(self):
        torch.manual_seed(1)
        shared = Small()
        one = OneWeight()
        one.load_state_dict({name: value for name, value in shared.state_dict().items() if name != "second.weight"})
        found, expected = self.train(self.save(shared)), self.train(self.save(one))
        for name, values in found.items():  # gradients of the two layers are added in another order
            numpy.testing.assert_allclose(values, expected[name], rtol=1e-4, atol=1e-6)
        with h5py.File(self.folder / "result.h5") as file:
            self.assertEqual(
                [name.decode() for name in file["layers/name"]],
                ["norm.weight", "norm.bias", "first.weight", "last.weight"],
            )

    def test_initial_values_are_those_of_the_file_or_shuffled_by_the_seed(self):
        network = self.save(Small())
        shuffled = network.replace(" }", ", shuffled = true }")
        losses = [
            self.train(model, f"seed={seed}")["train_loss"][0] for model in (network, shuffled) for seed in (1, 2)
        ]
        self.assertEqual(len(set(losses)), 4)

    def test_a_changed_file_is_noticed(self):
        model = self.save(Small())
        run = ["run", self.scenario(SCENARIO), "--set", model, "--set", "run.epochs=20000", "-o", self.folder / "a.h5"]
        process = program.start(*run)
        self.assertTrue(program.wait_for((self.folder / "a.h5.checkpoint").exists, process))
        program.kill(process)
        self.save(Small())
        self.refused(*run, "--resume", says=["has changed since the run began"])

    def test_what_cannot_be_trained_is_refused(self):
        class Seven(Small):
            def forward(self, pictures):
                return super().forward(pictures)[:, :7]

        wrong = {
            "returns shape 2 × 7 for 2 samples": nn.Sequential(nn.Flatten(), nn.Linear(768, 7)),
            "has no parameters to train": nn.Flatten(),
            "fails in `forward` for inputs of 2 × 3 × 16 × 16: ": nn.Sequential(nn.Flatten(), nn.Linear(5, 10)),
            "has values of type Double in 1.weight": nn.Sequential(nn.Flatten(), nn.Linear(768, 10)).double(),
        }
        for says, network in wrong.items():
            with self.subTest(says):
                self.refused(
                    "run",
                    self.scenario(SCENARIO),
                    "--set",
                    self.save(network),
                    "-o",
                    self.folder / "a.h5",
                    says=[says, "workload.model"],
                )
        content = (self.folder / "network.pt").read_bytes()
        model = f'workload.model={{ name = "torchscript", file = "{self.folder / "damaged.pt"}" }}'
        for damaged, says in (
            (content[: len(content) // 2], "can't be loaded"),
            (b"PK\x03\x04", "can't be loaded"),
            (b"hello", "isn't TorchScript"),
        ):
            (self.folder / "damaged.pt").write_bytes(damaged)
            self.refused("run", self.scenario(SCENARIO), "--set", model, "-o", self.folder / "a.h5", says=[says])

    def test_files_of_torch_save_are_told_by_name(self):
        saved = self.save(Small())
        for content in (Small().state_dict(), Small()):
            torch.save(content, self.folder / "network.pt")
            self.refused(
                "run",
                self.scenario(SCENARIO),
                "--set",
                saved,
                "-o",
                self.folder / "a.h5",
                says=["workload.model", "was saved by torch.save", "torch.jit.script(model).save"],
            )

    def test_the_example_of_the_documentation(self):
        self.assertIn("test accuracy", self.run_page("model-files.md", "model.py"))


if __name__ == "__main__":
    unittest.main()
