"""workload.micro_batch_size and workload.threads_per_gradient, compared with plain PyTorch."""

from __future__ import annotations

import copy
import os
import pathlib
import tempfile
import threading
import unittest
import warnings
from typing import Any

import reference
import torch
from torch import Tensor, nn
from torch.nn import functional as F

import consim

STEPS, BATCH = 3, 8
SCENARIO = {
    "topology": {"family": "complete", "nodes": 1},
    "workload": {"batch_size": BATCH},
    "optimizer": {"learning_rate": 0.1},
    "run": {"steps": STEPS, "evaluate_every_epochs": 0},
}
MICRO = {"workload.micro_batch_size": 3}  # 3 + 3 + 2 samples
torch.manual_seed(0)
DATA = torch.randn(32, 4), torch.arange(32) % 3
TOKENS = torch.randint(7, (32, 6))
# Two thirds of the texts have no target, so some micro-batches have none. The others have 1 to 6.
PADDED = TOKENS.roll(-1, 1).masked_fill(torch.arange(6) > torch.arange(32)[:, None] % 7, -100)
PADDED[torch.arange(32) % 3 > 0] = -100


def run(model: nn.Module, loss: Any, data: Any, keys: dict[str, Any], **options: Any) -> consim.Result:
    options = options if "processes" in options else {"threads": 1, **options}
    return consim.run(SCENARIO, model=model, loss=loss, train=data, test=data, set=keys, **options)


def token_loss(logits: Tensor, targets: Tensor) -> Tensor:
    return F.cross_entropy(logits.flatten(0, 1), targets.flatten())


class OwnLoss(nn.Sequential):
    """Computes its loss, as a Hugging Face model does."""

    def forward(self, inputs: dict[str, Any]) -> dict[str, Tensor]:
        assert len(inputs["names"]) == len(inputs["tokens"])
        logits = super().forward(inputs["tokens"])
        return {"loss": token_loss(logits, inputs["labels"]), "logits": logits}


class MicroBatches(unittest.TestCase):
    def assert_equals_loop(self, model: nn.Module, loss: Any, data: Any, size: int, tolerance: float) -> None:
        """Compares a run with MICRO to the usual loop over micro-batches of `size` samples."""
        with reference.recorded_schedule() as schedule:
            result = run(model, loss, data, MICRO)
        plain, losses = copy.deepcopy(model), []
        optimizer = torch.optim.SGD(plain.parameters(), 0.1)
        for step in range(STEPS):
            seed, samples = schedule[0, step]
            torch.manual_seed(seed)
            optimizer.zero_grad()
            losses.append(0.0)
            for part in samples.split(size):
                inputs, targets = data[0][part], data[1][part]
                weighted = loss(plain(inputs), targets) * (len(part) / BATCH)
                weighted.backward()
                losses[-1] += weighted.item()
            optimizer.step()
        close = {"rtol": tolerance, "atol": tolerance}
        torch.testing.assert_close(dict(result.state_dict()), dict(plain.state_dict()), **close)
        torch.testing.assert_close(result.steps.train_loss.tolist(), losses, **close)

    # The tolerances allow for a few roundings in float32. Wrong weights or statistics make errors above 1e-3.

    def test_batch_norm_and_dropout_see_micro_batches_as_in_the_usual_loop(self):
        model = nn.Sequential(nn.Linear(4, 5), nn.BatchNorm1d(5), nn.Dropout(0.3), nn.Linear(5, 3))
        self.assert_equals_loop(model, F.cross_entropy, DATA, 3, 1e-5)

    def test_other_losses_are_weighted_by_samples(self):
        self.assert_equals_loop(nn.Linear(4, 2), F.smooth_l1_loss, (DATA[0], DATA[0][:, :2].sin()), 3, 1e-6)

    def test_ignored_tokens_and_class_weights_give_the_gradient_of_the_whole_batch(self):
        self.assert_equals_loop(nn.Embedding(7, 7), token_loss, (TOKENS, PADDED), BATCH, 1e-6)
        weighted = nn.CrossEntropyLoss(torch.tensor([1.0, 5.0, 0.2]))
        self.assert_equals_loop(nn.Linear(4, 3), weighted, DATA, BATCH, 1e-6)

    def test_summed_cross_entropies_give_the_gradient_of_the_whole_batch(self):
        def terms(logits, targets, reduction):
            return F.cross_entropy(logits.flatten(0, 1), targets.flatten(), reduction=reduction)

        for loss in (
            lambda z, y: terms(z, y, "sum") / (y != -100).sum().clamp(min=1),
            lambda z, y: terms(z, y, "none").sum() / (y != -100).sum().clamp(min=1),
            lambda z, y: terms(z, y, "sum") / len(y),
            lambda z, y: terms(z, y, "none").mean(),
        ):
            self.assert_equals_loop(nn.Embedding(7, 7), loss, (TOKENS, PADDED), BATCH, 1e-6)

    def test_a_custom_mask_gives_the_gradient_of_the_whole_batch(self):
        def masked(logits, targets):
            return F.cross_entropy(logits.transpose(1, 2), targets.clamp(min=0), reduction="none") * (targets >= 0)

        for loss in (
            lambda z, y: masked(z, y).sum() / (y >= 0).sum(),
            lambda z, y: masked(z, y).sum() / (y >= 0).sum().clamp(min=1),
            lambda z, y: masked(z, y).mean(),
        ):
            self.assert_equals_loop(nn.Embedding(7, 7), loss, (TOKENS, PADDED), BATCH, 1e-6)

    def test_a_large_weight_can_be_frozen_during_training(self):
        class Freezes(nn.Sequential):
            def forward(self, x):
                self.steps += 1
                self[1].weight.requires_grad_(bool(self.steps < 4))
                return super().forward(x)

        model = Freezes(nn.Linear(4, 1500), nn.Linear(1500, 1500), nn.Tanh(), nn.Linear(1500, 3))
        model.register_buffer("steps", torch.zeros(()))
        self.assert_equals_loop(model, F.cross_entropy, DATA, 3, 1e-4)  # float32 rounding in sums of 1,500 terms

    def test_a_loss_with_a_second_term_is_weighted_by_samples(self):
        def loss(logits, targets):
            return F.cross_entropy(logits, targets, torch.tensor([1.0, 5.0, 0.2])) + logits.square().mean()

        with self.assertWarnsRegex(UserWarning, "don't add up to the loss of the whole batch"):
            self.assert_equals_loop(nn.Linear(4, 3), loss, DATA, 3, 1e-6)

    def test_a_loss_that_is_no_weighted_mean_gets_a_note(self):
        for loss, is_mean in (
            (lambda z, y: F.cross_entropy(z, y, reduction="sum"), False),
            (lambda z, y: 1 + (one := z.sum()) - one.detach(), False),  # only the gradient shows it
            (lambda z, y: (z @ z.T).logsumexp(1).mean(), False),
            (lambda z, y: (z.square().sum(1) * (y > 0)).sum() / (y > 0).sum().clamp(min=1), False),
            (lambda z, y: F.cross_entropy(z, y) + z.square().mean(), True),
            (nn.CrossEntropyLoss(torch.tensor([1.0, 5.0, 0.2])), True),
        ):
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")
                notes = " ".join(run(nn.Linear(4, 3), loss, DATA, MICRO).summary["notes"])
            self.assertEqual("don't add up" not in notes, is_mean)

    def test_large_gradients_are_those_of_the_loop(self):
        model = nn.Sequential(nn.Linear(4, 1500), nn.Linear(1500, 1500), nn.Tanh(), nn.Linear(1500, 3))
        self.assert_equals_loop(model, F.cross_entropy, DATA, 3, 1e-4)  # sums of 1,500 terms

    def test_a_model_that_computes_its_loss_is_weighted_by_tokens(self):
        data = [({"tokens": x, "labels": y, "names": "text"}, y) for x, y in zip(TOKENS, PADDED)]
        model = OwnLoss(nn.Embedding(7, 7))
        with warnings.catch_warnings():
            warnings.simplefilter("error", UserWarning)
            whole, parts = (run(model, lambda outputs, _: outputs["loss"], data, keys) for keys in ({}, MICRO))
        torch.testing.assert_close(parts.state_dict(), whole.state_dict(), rtol=1e-6, atol=1e-6)

    def test_built_in_models_and_estimates_are_those_of_the_whole_batch(self):
        keys = {"topology.nodes": 2, "workload.dataset": "digits", "workload.model": "mlp", "run.estimates": "always"}
        keys.update({"run.train_samples_evaluated": 20, "run.test_samples_evaluated": 20, "run.local_samples": 20})
        whole, parts = (consim.run(SCENARIO, set={**keys, **own}, threads=1).steps for own in ({}, MICRO))
        for column in ("train_loss", "noise_variance"):  # the variance is a difference of gradients
            torch.testing.assert_close(parts[column].tolist(), whole[column].tolist(), rtol=1e-4, atol=0)

    def test_no_forward_pass_exceeds_the_micro_batch_or_four_in_evaluations(self):
        sizes: dict[bool, set[int]] = {True: set(), False: set()}
        model = nn.Linear(4, 3)
        model.register_forward_pre_hook(lambda _, inputs: sizes[torch.is_grad_enabled()].add(len(inputs[0])))
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # the hook changes a variable outside the model
            run(model, F.cross_entropy, DATA, {**MICRO, "run.gradient_samples": 30, "run.estimates": "always"})
        self.assertEqual((max(sizes[True]), max(sizes[False])), (3, 12))

    def test_simulated_time_counts_all_micro_batches(self):
        def seconds(batch: int, size: int) -> float:
            keys = {"workload.batch_size": batch, "workload.micro_batch_size": size, "run.timing_only": True}
            return run(nn.Linear(4, 3), F.cross_entropy, DATA, keys, threads=None).simulated_seconds

        two, three, five = (seconds(2 * count, 2) for count in (2, 3, 5))
        self.assertGreater(three, 1.2 * two)
        self.assertAlmostEqual(five - three, 2 * (three - two), delta=6e-9 * STEPS)  # steps are rounded to nanoseconds

    def test_a_micro_batch_that_holds_the_whole_batch_changes_nothing(self):
        model = nn.Linear(4, 3)
        with self.assertWarnsRegex(UserWarning, "workload.micro_batch_size has no effect"):
            found = run(model, F.cross_entropy, DATA, {"workload.micro_batch_size": BATCH})
        self.assertEqual(
            found.summary["trajectory_hash"], run(model, F.cross_entropy, DATA, {}).summary["trajectory_hash"]
        )


class Wide(nn.Module):
    """Has sums that are large enough for several threads, one of them a scatter. Each worker leaves a file."""

    def __init__(self, folder: str) -> None:
        super().__init__()
        self.table, self.folder = nn.Parameter(torch.randn(5, 3)), folder
        self.register_buffer("rows", torch.randint(5, (50_000,)))
        self.register_buffer("factors", torch.randn(50_000, 1))

    def forward(self, inputs: Tensor) -> Tensor:
        if self.training and torch.get_num_threads() == 2:
            pathlib.Path(self.folder, f"{os.getpid()}-{threading.get_ident()}").touch()
        return inputs[:, :3] * (self.table[self.rows] * self.factors).sum() / 200


class ThreadsPerGradient(unittest.TestCase):
    def test_workers_share_the_threads_and_compute_the_same_bits(self):
        self.addCleanup(torch.set_num_threads, torch.get_num_threads())
        torch.set_num_threads(3)
        torch.randn(1 << 20).exp()  # starts a pool of OpenMP threads before the forks
        keys = {"topology": {"family": "ring", "nodes": 4}, "workload.threads_per_gradient": 2}
        hashes = set()
        for options, most in (({"threads": 1}, 1), ({"threads": 3}, 1), ({"threads": 4}, 2), ({"processes": 2}, 2)):
            with self.subTest(**options), tempfile.TemporaryDirectory() as folder:
                torch.manual_seed(0)
                hashes.add(run(Wide(folder), F.cross_entropy, DATA, keys, **options).summary["trajectory_hash"])
                self.assertIn(len(os.listdir(folder)), range(1, most + 1))
                self.assertEqual(torch.get_num_threads(), 3)
                self.assertFalse(torch.are_deterministic_algorithms_enabled())
        self.assertEqual(len(hashes), 1)


class Extension(unittest.TestCase):
    def test_a_custom_model_is_extended_as_if_it_had_run_longer(self):
        model = nn.Sequential(nn.Linear(4, 5), nn.BatchNorm1d(5), nn.Dropout(0.3), nn.Linear(5, 3))
        keys = {**MICRO, "topology.nodes": 2, "optimizer.kind": "adamw", "output.extendable": True}
        with tempfile.TemporaryDirectory() as folder:
            output = pathlib.Path(folder, "run.h5")
            how = {"output": output, "version": "v1"}  # without a version, resuming repeats the first steps
            run(model, F.cross_entropy, DATA, {**keys, "run.steps": 10}, **how)
            with reference.recorded_schedule() as schedule:
                extended = run(model, F.cross_entropy, DATA, {**keys, "run.steps": 14}, **how, resume=True)
            self.assertGreaterEqual(min(step for _, step in schedule), 6)
            whole = run(model, F.cross_entropy, DATA, {**keys, "run.steps": 14})
            torch.testing.assert_close(extended.state_dict(), whole.state_dict(), rtol=0, atol=0)
            self.assertTrue(extended.steps.equals(whole.steps) and extended.evaluations.equals(whole.evaluations))


if __name__ == "__main__":
    unittest.main()
