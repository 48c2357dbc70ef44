"""The native build and the Python package agree, resume each other's runs and start from each other's models."""

from __future__ import annotations

import itertools
import os
import pathlib
import signal
import subprocess
import sys
import tarfile
import tempfile
import unittest
import warnings
from typing import Any

import numpy
import torch
from torch import Tensor, nn
from torch.nn import functional as F

import consim
from consim import networks

RELEASED = pathlib.Path(__file__).resolve().parents[1] / "released"
NATIVE = [os.environ["CONSIM_PROGRAM"]]
PIP = [sys.executable, "-B", "-m", "consim"]
RESNET = {"dataset": "digits", "model": {"name": "resnet8", "width": 4}, "train_samples": 128, "batch_size": 16}
SAMPLES = (torch.randn(32, 5, generator=torch.Generator().manual_seed(1)), torch.arange(32) % 3)
WORDS = {"one": "eins", "two": "zwei", "three": "drei", "four": "vier"}

# Both builds compute in float32, and add up in different orders. Each operation differs by about 1e-7, which a few
# layers and steps enlarge. A row with a shifted layout, or other labels, changes a loss in its first digits.
ROUNDING = 1e-4


def scenario(workload: dict[str, Any], epochs: int = 4, **keys: Any) -> dict[str, Any]:
    return {
        "topology": {"family": "ring", "nodes": 4},
        "workload": workload,
        "optimizer": {"learning_rate": 0.05, "momentum": 0.9},
        "run": {"epochs": epochs, "local_samples": 10},
        "output": {"models": "averaged"},
        **keys,
    }


def command(build: list[str], *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([*build, "run", *words, "--threads", "1"], capture_output=True, text=True, check=False)


class InFolder(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(folder.name)
        caught = warnings.catch_warnings()
        caught.__enter__()
        self.addCleanup(caught.__exit__)
        warnings.filterwarnings("ignore", ".*round differently")

    def run_with(self, build: list[str], given: dict[str, Any], output: str, *words: str) -> consim.Result:
        pathlib.Path("scenario.toml").write_text(consim._engine.toml(given), encoding="utf-8")
        done = command(build, "scenario.toml", "-o", output, *words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return consim.open_result(output)

    def both(self, given: dict[str, Any]) -> tuple[consim.Result, consim.Result]:
        return consim.run(given, threads=1), self.run_with(NATIVE, given, "native.h5", "--overwrite")

    def assert_close(self, found: Any, expected: Any, tolerance: float = ROUNDING) -> None:
        numpy.testing.assert_allclose(found, expected, rtol=tolerance, equal_nan=False)

    def unpack(self, release: str) -> None:
        with tarfile.open(RELEASED / f"{release}.tar.xz") as archive:
            archive.extractall()
        os.chdir(release)


class Scripted(nn.Module):
    """Has a tied layer and a batch norm, whose counter the native build doesn't store."""

    def __init__(self) -> None:
        super().__init__()
        self.first, self.second, self.norm = nn.Linear(64, 64), nn.Linear(64, 64), nn.BatchNorm1d(64)
        self.second.weight = self.first.weight
        self.last = nn.Linear(64, 10)

    def forward(self, x: Tensor) -> Tensor:
        return self.last(self.second(self.norm(self.first(x.flatten(1))).tanh()))


class Measures(InFolder):
    def test_bleu_and_perplexity_agree(self) -> None:
        """Sentences of different lengths, and a model that is only half trained, so that each token matters."""
        sentences = [words for length in (3, 4, 5) for words in itertools.product(WORDS, repeat=length)]
        for split, chosen in (("train", sentences[::7]), ("test_2016_flickr", sentences[1::35])):
            pathlib.Path(f"{split}.en").write_text("\n".join(" ".join(words) for words in chosen))
            pathlib.Path(f"{split}.de").write_text("\n".join(" ".join(map(WORDS.__getitem__, w)) for w in chosen))
        model = {"name": "transformer", "width": 32, "layers": 1, "heads": 2, "dropout": 0}
        data = {"dataset": "multi30k", "data_dir": os.getcwd(), "tokenised": False, "vocabulary": 300}
        workload = {**data, "model": model, "batch_size": 16}
        trained = scenario(workload, optimizer={"kind": "adam", "learning_rate": 0.01})
        trained["run"] = {"epochs": 20, "evaluate_every_epochs": 0, "translations": 20}  # ends within a batch
        start = self.run_with(NATIVE, trained, "start.h5").path
        given = {**trained, "workload": {**workload, "start_from": str(start)}}
        given["run"] = {"epochs": 2, "translations": 20}
        found, expected = self.both(given)
        self.assertTrue(5 < expected.evaluations.test_bleu.iloc[0] < 95)
        self.assertEqual(found.evaluations.test_bleu.iloc[0], expected.evaluations.test_bleu.iloc[0])
        self.assert_close(found.evaluations.test_perplexity, expected.evaluations.test_perplexity)
        self.run_with(NATIVE, given, "turns.h5", "--until", "0.5")
        turns = consim.run(given, processes=2, output="turns.h5", resume=True)
        self.assertEqual(list(turns.evaluations.test_bleu), list(expected.evaluations.test_bleu))

    def test_greedy_decoding_takes_the_best_token_of_a_whole_forward_pass(self) -> None:
        for norm in ("first", "last"):
            torch.manual_seed(1)
            model: Any = networks.make("transformer", (2, 6), 300, width=16, layers=2, heads=2, dropout=0.0, norm=norm)
            for name, parameter in model.double().eval().named_parameters():
                if "attn" in name or "bias" in name:  # the initial model only repeats its input
                    nn.init.normal_(parameter, 0, 0.1 if "bias" in name else 1)
            source = torch.randint(4, 300, (8, 6)).masked_fill(torch.ones(8, 6).triu(2).bool(), networks.PADDING)
            text = model.translate(source)
            shifted = F.pad(text, (1, -1), value=networks.BEGIN)
            self.assertGreater(len(text.unique()), 3)
            self.assertTrue(torch.equal(model(torch.stack([source, shifted], 1))[..., 1:].argmax(2) + 1, text))

    def test_flipped_labels_agree(self) -> None:
        given = scenario(RESNET, epochs=2, cluster={"attackers": {"kind": "label_flipping", "nodes": [1]}})
        found, expected = self.both(given)
        self.assert_close(found.steps.train_loss, expected.steps.train_loss)
        honest = consim.run(scenario(RESNET, epochs=2), threads=1)
        self.assertGreater(abs(honest.steps.train_loss / found.steps.train_loss - 1).max(), 10 * ROUNDING)

    def test_bfloat16_agrees(self) -> None:
        workload = {**RESNET, "model": "mlp"}
        given = scenario({**workload, "precision": "bfloat16"}, epochs=2)
        pathlib.Path("scenario.toml").write_text(consim._engine.toml(given), encoding="utf-8")
        done = command(NATIVE, "scenario.toml", "-o", "native.h5")
        found, exact = consim.run(given, threads=1), consim.run(scenario(workload, epochs=2), threads=1)
        self.assertNotEqual(list(found.steps.train_loss), list(exact.steps.train_loss))
        timed = consim.run(scenario(workload, epochs=2), set={"cluster.precision": "mixed"}, threads=1)
        self.assertEqual(found.simulated_seconds, timed.simulated_seconds)
        # The native build rejects processors without instructions for bfloat16, on which PyTorch emulates it.
        self.assertTrue(done.returncode == 0 or "bfloat16" in done.stderr, done.stderr)
        expected = consim.open_result("native.h5") if done.returncode == 0 else exact
        self.assert_close(found.steps.train_loss, expected.steps.train_loss, 2**-8)  # bfloat16's rounding

    @unittest.skipUnless(hasattr(torch.jit, "load"), "this PyTorch has no TorchScript")
    def test_torchscript_is_tied_shuffled_and_exported_alike(self) -> None:
        torch.manual_seed(1)
        torch.jit.script(Scripted()).save("net.pt")
        model = {"name": "torchscript", "file": os.path.abspath("net.pt"), "shuffled": True}
        found, expected = self.both(scenario({**RESNET, "model": model}, epochs=2))
        self.assert_close(found.steps.train_loss, expected.steps.train_loss)
        self.assertEqual(list(found.state_dict()), list(expected.state_dict()))
        subprocess.run([*PIP, "export", "native.h5", "--model", "out.pt"], check=True, capture_output=True)
        exported = torch.jit.load("out.pt").state_dict()
        for name, tensor in {**expected.state_dict(), "second.weight": exported["first.weight"]}.items():
            self.assertTrue(torch.equal(exported[name], tensor), name)

    @unittest.skipUnless(hasattr(torch.jit, "load"), "this PyTorch has no TorchScript")
    def test_a_tie_in_torchscript_is_not_private_by_its_later_name(self) -> None:
        torch.jit.script(Scripted()).save("net.pt")
        given = scenario({**RESNET, "model": {"name": "torchscript", "file": "net.pt"}}, epochs=1)
        given["cluster"] = {"client_state": {"tensors": ["second.*"]}}
        pathlib.Path("scenario.toml").write_text(consim._engine.toml(given), encoding="utf-8")
        for build in (NATIVE, PIP):
            done = command(build, "scenario.toml")
            self.assertEqual(done.returncode, 2)
            self.assertIn("lists second.weight but not first.weight", done.stderr)


class Resuming(InFolder):
    def test_the_builds_take_turns(self) -> None:
        """With all that the fingerprint covers: a partition file, and a start with a new layer."""
        numpy.save("split.npy", numpy.arange(128) % 4)
        consim.run(scenario(RESNET, epochs=1), threads=1, output="start.h5")
        start = {"file": "start.h5", "new_layers": ["fc"]}
        given = scenario({**RESNET, "partition": {"kind": "file", "file": "split.npy"}, "start_from": start})
        whole = self.run_with(NATIVE, given, "whole.h5")
        steps = [
            len(self.run_with(build, given, "turns.h5", "--resume", "--until", share).steps)
            for build, share in ((NATIVE, "0.25"), (PIP, "0.5"), (NATIVE, "1"))
        ]
        self.assertEqual(steps, [2, 4, 8])
        turns = consim.open_result("turns.h5")
        self.assert_close(turns.steps.train_loss, whole.steps.train_loss)
        self.assert_close(turns.evaluations.test_loss, whole.evaluations.test_loss)

    def test_the_rows_of_text_models_have_the_same_order(self) -> None:
        pathlib.Path("text.txt").write_text("the quick brown fox jumps over the lazy dog; " * 12)
        model = {"name": "gpt", "width": 16, "layers": 1, "heads": 2, "dropout": 0}
        data = {"dataset": "text", "file": os.path.abspath("text.txt"), "context": 16}
        given = scenario({**data, "batch_size": 4, "model": model})
        whole = self.run_with(NATIVE, given, "whole.h5")
        self.run_with(NATIVE, given, "turns.h5", "--until", "0.5")
        turns = consim.run(given, threads=1, output="turns.h5", resume=True)
        self.assert_close(turns.evaluations.test_perplexity, whole.evaluations.test_perplexity)

    def test_the_package_resumes_the_released_runs_of_both_builds(self) -> None:
        self.unpack("5e45d5a9")
        done = command(NATIVE, "pip-paused.h5", "--resume")
        self.assertEqual(done.returncode, 2)
        self.assertIn("is from the other build of consim, the Python package", done.stderr)
        for build in ("pip", "native"):
            paused, whole = consim.open_result(f"{build}-paused.h5"), consim.open_result(f"{build}.h5")
            created, steps = paused.attributes["created"], len(paused.steps)
            resumed = consim.run("network.toml", threads=1, output=f"{build}-paused.h5", resume=True)
            self.assertEqual(resumed.attributes["created"], created)
            self.assert_close(resumed.steps.train_loss[: steps + 2], whole.steps.train_loss[: steps + 2])
            self.assertEqual(resumed.model_shapes(), whole.model_shapes())
            if build == "pip":
                self.assertEqual(int(resumed.state_dict()["bn1.num_batches_tracked"]), len(whole.steps))


class Starting(InFolder):
    def assert_starts_from(self, start: consim.Result, found: consim.Result) -> None:
        self.assert_close(found.evaluations.test_loss.iloc[0], start.evaluations.test_loss.iloc[-1])

    def test_both_builds_start_from_released_models(self) -> None:
        for release, name in (("ddd03a7", "network.h5"), ("5e45d5a9", "pip.h5")):
            self.unpack(release)
            keys = {"workload.start_from": os.path.abspath(name), "run.epochs": 1}
            done = command(NATIVE, "network.toml", "-o", "new.h5", *(f"--set={k}={v}" for k, v in keys.items()))
            self.assertEqual(done.returncode, 0, done.stderr)
            for found in (consim.open_result("new.h5"), consim.run("network.toml", set=keys, threads=1)):
                self.assert_starts_from(consim.open_result(name), found)

    def test_a_custom_model_starts_from_a_native_one(self) -> None:
        start = self.run_with(NATIVE, scenario(RESNET, epochs=1), "start.h5")
        train, test = consim.dataset("digits", train_samples=128)
        work = {
            "model": consim.network("resnet8", train, width=4),
            "loss": F.cross_entropy,
            "train": train,
            "test": test,
        }
        given = scenario({"batch_size": 16, "start_from": "start.h5"}, epochs=1)
        self.assert_starts_from(start, consim.run(given, **work, threads=1))


class Counting(nn.Module):
    """Its outputs depend on a plain attribute, and on a buffer of integers that only late steps change."""

    late: Tensor

    def __init__(self) -> None:
        super().__init__()
        self.linear, self.steps = nn.Linear(5, 3), 0
        self.register_buffer("late", torch.zeros((), dtype=torch.int64))

    def forward(self, x: Tensor) -> Tensor:
        if self.training:
            self.steps += 1
            self.late += self.steps == 6
        if self.steps == 30 and os.path.exists("interrupt"):
            os.remove("interrupt")
            os.kill(os.getpid(), signal.SIGINT)
        return self.linear(x) * (1 + self.steps + self.late)


class Tempered(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.scale = nn.Parameter(torch.ones(()))

    def forward(self, outputs: Tensor, targets: Tensor) -> Tensor:
        return F.cross_entropy(self.scale * outputs, targets)


class CustomModels(InFolder):
    def train(self, workload: dict[str, Any], loss: Any = None, epochs: int = 4, **options: Any) -> consim.Result:
        torch.manual_seed(1)
        work = {"model": Counting(), "loss": loss or Tempered(), "train": SAMPLES, "test": SAMPLES}
        given = scenario({"batch_size": 4, **workload}, epochs, optimizer={"learning_rate": 1e-4})
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", "the run started over")
            return consim.run(given, **work, threads=1, **options)

    def test_start_from_restores_the_state_of_the_model_and_its_loss(self) -> None:
        start = self.train({}, output="start.h5")
        self.assertLessEqual({"late", "steps@int", "(loss).scale"}, set(start.model_shapes()))
        found = self.train({"start_from": "start.h5"}, epochs=1)
        self.assertEqual(found.evaluations.test_loss.iloc[0], start.evaluations.test_loss.iloc[-1])
        plain = self.train({"start_from": "start.h5"}, F.cross_entropy, epochs=1, output="plain.h5")
        state, (inputs, targets) = start.state_dict(), SAMPLES
        outputs = F.linear(inputs, state["linear.weight"], state["linear.bias"]) * (1 + 8 + 1)  # after 8 steps
        self.assert_close(plain.evaluations.test_loss.iloc[0], float(F.cross_entropy(outputs, targets)))
        found = self.train({"start_from": "plain.h5"}, epochs=1)  # the loss's scale starts at 1
        self.assertEqual(found.evaluations.test_loss.iloc[0], plain.evaluations.test_loss.iloc[-1])

    def test_a_changed_partition_file_or_start_stops_a_resume(self) -> None:
        def write(shift: int, start_epochs: int) -> None:
            numpy.save("split.npy", (numpy.arange(32) + shift) % 4)
            self.train({}, epochs=start_epochs, output="start.h5", overwrite=True)

        workload = {"partition": {"kind": "file", "file": "split.npy"}, "start_from": "start.h5"}
        write(0, 1)
        pathlib.Path("interrupt").touch()
        with self.assertRaises(KeyboardInterrupt):
            self.train(workload, epochs=100, output="run.h5")
        for changed in ((1, 1), (0, 2)):
            write(*changed)
            with self.assertRaisesRegex(consim.InputError, "has changed since the run began"):
                self.train(workload, epochs=100, output="run.h5", resume=True)
        write(0, 1)
        self.assertEqual(self.train(workload, epochs=100, output="run.h5", resume=True).status, "complete")


if __name__ == "__main__":
    unittest.main()
