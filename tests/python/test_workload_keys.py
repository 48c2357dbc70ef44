"""The workload's keys do to a custom model's samples and loss what they do to a built-in model's."""

from __future__ import annotations

import os
import pathlib
import subprocess
import tempfile
import unittest
from typing import Any, NamedTuple

import h5py
import numpy
import reference
import torch
from torch import Tensor, nn
from torch.nn import functional as F

import consim

CLASSES, SAMPLES = 4, 40
# A sample's input is its number. Test samples follow the training samples.
NUMBERS = torch.arange(SAMPLES + 8.0)[:, None]
LABELS = torch.arange(SAMPLES + 8) % CLASSES
TRAIN, TEST = (NUMBERS[:SAMPLES], LABELS[:SAMPLES]), (NUMBERS[SAMPLES:], LABELS[SAMPLES:])
SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"batch_size": 2},
    "optimizer": {"learning_rate": 0.01},
    "run": {"epochs": 2, "train_samples_evaluated": 0, "evaluate_local_models": "never"},
}


class Call(NamedTuple):
    inputs: Tensor
    targets: Tensor
    is_training: bool


CALLS: list[Call] = []


class Echo(nn.Linear):
    """Passes its inputs on to the loss."""

    def forward(self, inputs: Tensor) -> Any:
        return super().forward(inputs.flatten(1)), inputs, self.training


def recording_loss(outputs: Any, targets: Tensor) -> Tensor:
    logits, inputs, is_training = outputs
    CALLS.append(Call(inputs.clone(), targets.clone(), is_training))
    return F.cross_entropy(logits, targets)


def observe(settings: dict[str, Any], train: Any = TRAIN, test: Any = TEST) -> tuple[list[Call], list[Call], Any]:
    """Returns all training batches, including those of trial steps, the evaluated batches, and the result."""
    CALLS.clear()
    model = Echo(train[0][0].numel(), CLASSES)
    result = consim.run(SCENARIO, model=model, loss=recording_loss, train=train, test=test, set=settings, threads=1)
    return [one for one in CALLS if one.is_training], [one for one in CALLS if not one.is_training], result


def numbers_in(calls: list[Call]) -> set[int]:
    return {int(number) for call in calls for number in call.inputs}


class Samples(unittest.TestCase):
    def test_the_first_train_samples_are_used(self):
        trained, evaluated, _ = observe({"workload.train_samples": 24})
        self.assertEqual(numbers_in(trained), set(range(24)))
        self.assertEqual(numbers_in(evaluated), set(range(SAMPLES, SAMPLES + 8)))

    def test_held_out_samples_are_evaluated_and_never_trained_on(self):
        for used in (SAMPLES, 24):
            held_out = []
            for seed in (1, 2):
                settings = {"workload.validation_samples": 8, "workload.train_samples": used, "seed": seed}
                trained, evaluated, _ = observe(settings)
                held_out.append(numbers_in(evaluated))
                self.assertEqual(len(held_out[-1]), 8)
                self.assertEqual(sorted([*numbers_in(trained), *held_out[-1]]), list(range(used)))
            self.assertEqual(held_out[0], held_out[1])

    def test_the_native_build_holds_out_the_same_samples(self):
        # With a class for each sample, the class counts in the native result file show which samples it trains on.
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            x, y = NUMBERS[:SAMPLES].numpy(), numpy.arange(SAMPLES)
            numpy.savez(folder / "data.npz", x_train=x, y_train=y, x_test=x, y_test=y)
            (folder / "held.toml").write_text(
                'topology = { family = "ring", nodes = 4 }\nrun = { steps = 1 }\n'
                '[workload]\ndataset = "arrays"\nfile = "data.npz"\nmodel = "mlp"\nbatch_size = 2\n'
                'validation_samples = 8\npartition = { kind = "iid", reshuffled = false }\n'
            )
            subprocess.run(
                [os.environ["CONSIM_PROGRAM"], "run", "held.toml"], cwd=folder, check=True, capture_output=True
            )
            with h5py.File(folder / "held.h5") as result:
                is_trained = result["samples/count_of_class"][()].sum(0) > 0
        _, evaluated, _ = observe({"workload.validation_samples": 8})
        self.assertEqual(numbers_in(evaluated), set(range(SAMPLES)) - set(numpy.flatnonzero(is_trained)))

    def test_the_augmentation_of_a_replaced_dataset_is_dropped_with_a_warning(self):
        data = torch.randn(16, 3, 8, 8), torch.arange(16) % 2
        work = {"model": nn.Sequential(nn.Flatten(), nn.Linear(192, 2)), "loss": F.cross_entropy}
        scenario = {"topology": {"family": "ring", "nodes": 4}, "workload": {"batch_size": 4}}
        expected = consim.run(scenario, **work, train=data, test=data)
        named = {"workload.dataset": "cifar10", "workload.model": "resnet20", "workload.augment": True}
        with self.assertWarnsRegex(UserWarning, "workload.augment has no effect"):
            found = consim.run(scenario, set=named, **work, train=data, test=data)
        self.assertEqual(found.summary["trajectory_hash"], expected.summary["trajectory_hash"])

    def test_augmented_images_are_shifted_or_mirrored_originals(self):
        images = torch.rand(CLASSES, 2, 10, 10, generator=torch.Generator().manual_seed(0)) + 1
        data = images[LABELS], LABELS
        trained, evaluated, _ = observe({"workload.augment": True}, data, data)
        padded = F.pad(images, (4, 4, 4, 4))
        moves = [(row, column, mirrored) for row in range(9) for column in range(9) for mirrored in (False, True)]
        crops = [padded[..., row : row + 10, column : column + 10] for row, column, _ in moves]
        crops = torch.stack([crop.flip(-1) if move[2] else crop for crop, move in zip(crops, moves)], 1)
        seen = set()
        for call in trained:
            for image, label in zip(call.inputs, call.targets):
                (matches,) = (crops[label] == image).flatten(1).all(1).nonzero(as_tuple=True)
                self.assertEqual(len(matches), 1)
                seen.add(moves[matches[0]])
        # 96 uniform draws miss one of 9 offsets with a probability of 1e-4, and the seed is fixed.
        self.assertEqual([len(set(values)) for values in zip(*seen)], [9, 9, 2])
        self.assertTrue(evaluated)
        for call in evaluated:
            self.assertTrue(torch.equal(call.inputs, images[call.targets]))

    def test_only_byzantine_nodes_train_on_flipped_labels(self):
        owners = numpy.arange(SAMPLES) // 10
        with tempfile.TemporaryDirectory() as folder:
            numpy.save(f"{folder}/owners.npy", owners)
            trained, evaluated, _ = observe(
                {
                    "workload.partition": {"kind": "file", "file": f"{folder}/owners.npy"},
                    "cluster.attackers": {"kind": "label_flipping", "nodes": [1, 3]},
                    "run.train_samples_evaluated": SAMPLES,
                }
            )
        steps = trained[-2 * SAMPLES // 2 :]  # two epochs in batches of 2; trial steps come first
        self.assertEqual(numbers_in(steps), set(range(SAMPLES)))
        for call in [*steps, *evaluated]:
            for number, target in zip(call.inputs.long().flatten(), call.targets):
                is_flipped = call.is_training and owners[number] in (1, 3)
                self.assertEqual(target, CLASSES - 1 - LABELS[number] if is_flipped else LABELS[number])

    def test_label_flipping_reverses_labels_that_start_at_1(self):
        def outcome(first):
            train, test = ((inputs / SAMPLES, labels + first) for inputs, labels in (TRAIN, TEST))
            torch.manual_seed(0)
            task = {"model": nn.Linear(1, CLASSES), "loss": lambda out, y: F.cross_entropy(out, y - first)}
            attack = {"cluster.attackers": {"kind": "label_flipping", "nodes": [1]}}
            return list(consim.run(SCENARIO, set=attack, train=train, test=test, threads=1, **task).steps.train_loss)

        self.assertEqual(outcome(1), outcome(0))


class Training(unittest.TestCase):
    def check_against_a_plain_loop(self, settings: dict[str, Any], loss: Any, step: Any, tolerance: float) -> None:
        """One node with all samples in each batch runs gradient descent on `step(model, inputs, targets)`."""
        torch.manual_seed(0)
        model, data = nn.Linear(5, CLASSES), (torch.randn(8, 5), LABELS[:8])
        scenario = {"topology": {"family": "complete", "nodes": 1}, "workload": {"batch_size": 8}, "run": {"steps": 3}}
        with reference.recorded_schedule() as schedule:
            result = consim.run(scenario, model=model, loss=loss, train=data, test=data, set=settings, threads=1)
        optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
        for number in range(3):
            _, order = schedule[0, number]  # it matters: without AVX-512, PyTorch 1.13 accumulates in bfloat16
            self.assertEqual(sorted(order.tolist()), list(range(8)))
            optimizer.zero_grad()
            step(model, data[0][order], data[1][order]).backward()
            optimizer.step()
        torch.testing.assert_close(result.state_dict(), dict(model.state_dict()), rtol=0, atol=tolerance)
        if "workload.loss" in settings:  # evaluations leave the smoothing out
            self.assertAlmostEqual(result.evaluations["test_loss"].iloc[-1], loss(model(data[0]), data[1]).item(), 5)

    def test_label_smoothing_equals_that_of_a_plain_loop(self):
        settings = {"workload.loss": {"name": "cross_entropy", "label_smoothing": 0.2}}
        weight = torch.tensor([1.0, 2.0, 3.0, 4.0])
        for loss, options in [(F.cross_entropy, {}), (nn.CrossEntropyLoss(weight), {"weight": weight})]:
            smoothed = nn.CrossEntropyLoss(**options, label_smoothing=0.2)
            # The losses and the updates differ by a few float32 roundings.
            self.check_against_a_plain_loop(settings, loss, lambda model, x, y, f=smoothed: f(model(x), y), 1e-6)

    def test_bfloat16_equals_a_plain_loop_with_autocast(self):
        def step(model: nn.Module, inputs: Tensor, targets: Tensor) -> Tensor:
            with torch.autocast("cpu", torch.bfloat16):
                return F.cross_entropy(model(inputs), targets)

        # The gradients are bitwise equal, and the updates differ by float32 rounding.
        self.check_against_a_plain_loop({"workload.precision": "bfloat16"}, F.cross_entropy, step, 1e-6)


if __name__ == "__main__":
    unittest.main()
