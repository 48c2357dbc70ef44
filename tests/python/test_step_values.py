"""Values that a step returns or logs, and the denominator of its loss, against plain PyTorch."""

import collections
import copy
import pathlib
import tempfile
import unittest
import warnings

import h5py
import interruption
import numpy
import pandas
import torch
from environment import DEVICE, PROCESSES
from schema_cases import changed
from torch import nn
from torch.nn import functional as F
from torch.utils.checkpoint import checkpoint

import consim

torch.manual_seed(0)
NODES, BATCH, STEPS, RATE = 3, 6, 6, 0.1
# Each node has one batch, so a step doesn't depend on the order of the samples.
TRAIN = [(torch.randn(BATCH, 4), torch.randn(BATCH, 5)) for _ in range(NODES)]
TEST = torch.randn(600, 4), torch.randn(600, 5) + torch.linspace(-1, 2, 600)[:, None]  # several unlike batches
MODEL = nn.Linear(4, 5)
SCENARIO = {
    "topology": {"family": "complete", "nodes": NODES},
    "cluster": {"step_time": "1 ms"},
    "workload": {"batch_size": BATCH},
    "optimizer": {"learning_rate": RATE},
    "algorithm": {"kind": "allreduce"},
    "run": {"steps": STEPS, "record_every_steps": 1, "evaluate_every_steps": 3},
}
TOLERANCE = 1e-5  # relative; float32 rounding over 6 steps. Another node's or step's value differs by 1e-2


def run(step, keys=None, **arguments):
    task = {"model": MODEL, "step": step, "train": TRAIN, "test": TEST, "threads": 1}
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.run(changed(SCENARIO, keys or {}), **{**task, "progress": False, **arguments})


def plain_loop(step):
    """Returns the mean of each entry of the step's dict in each step of all-reduce SGD, and the final model."""
    model, rows = copy.deepcopy(MODEL), []
    optimizer = torch.optim.SGD(model.parameters(), RATE)
    for _ in range(STEPS):
        optimizer.zero_grad()
        found = [step(model, batch) for batch in TRAIN]
        (sum(one["loss"] for one in found) / NODES).backward()
        optimizer.step()
        rows.append({name: numpy.mean([one[name].item() for one in found]) for name in found[0]})
    return pandas.DataFrame(rows), model


def returning(model, batch):
    error, penalty = F.mse_loss(model(batch[0]), batch[1]), 0.1 * model.weight.square().sum()
    return {"loss": error + penalty, "error": error, "reg/penalty": penalty}


def logging(model, batch):
    loss = F.mse_loss(model(batch[0]), batch[1])
    consim.log(error=loss)
    penalty = 0.1 * model.weight.square().sum()
    consim.log(**{"reg/penalty": penalty})
    loss += penalty  # in place, after it was logged
    return loss


def sparse(model, batch, context):
    if context.step >= 4 and context.node in (1, 2):
        consim.log(late=10 * context.step + context.node)
    return {**returning(model, batch), "noise": torch.rand(())}


def masked(model, batch):
    """The criteria don't show how many terms this loss has."""
    mask = batch[1] > 0.5
    loss = ((model(batch[0]) - batch[1]).square() * mask).sum() / mask.sum()
    return {"loss": loss, "denominator": mask.sum() / 7, "error": loss}


def notes_on_values(result):
    return [note for note in result.notes if "recorded" in note or "denominator" in note]


class Values(unittest.TestCase):
    def assert_plain(self, result):
        expected = plain_loop(returning)[0]
        for name in ("error", "reg/penalty"):
            numpy.testing.assert_allclose(result.steps[name], expected[name], TOLERANCE)
        self.assertEqual(notes_on_values(result), [])

    def test_returned_and_logged_values_are_means_over_the_nodes(self):
        variants = [({}, {}), ({"workload.micro_batch_size": 4}, {}), ({"run.estimates": "always"}, {}), ({}, DEVICE)]
        for step in (returning, logging):
            for keys, arguments in variants:
                with self.subTest(step.__name__, keys=keys, **arguments):
                    self.assert_plain(run(step, keys, **arguments))

    def test_nodes_that_share_a_call_still_do_with_values(self):
        keys = {"topology.nodes": 16, "run.evaluate_local_models": "never"}
        result = run(logging, keys, train=TEST)
        numpy.testing.assert_allclose(
            result.steps.error + result.steps["reg/penalty"], result.steps.train_loss, TOLERANCE
        )
        silent = run(lambda model, batch: returning(model, batch)["loss"], keys, train=TEST)
        self.assertEqual(result.summary["trajectory_hash"], silent.summary["trajectory_hash"])

    def test_the_loss_and_the_model_can_log(self):
        class Logging(nn.Linear):
            def forward(self, x):
                consim.log(calls=1.0)
                return checkpoint(self.inner, x, use_reentrant=False)

            def inner(self, x):
                consim.log(calls=3.0)  # the backward pass calls it again
                return super().forward(x).tanh()

        def loss(outputs, targets):
            consim.log(largest=targets.max().item())
            return F.mse_loss(outputs, targets)

        result = run(None, model=Logging(4, 5), loss=loss)
        largest = numpy.mean([targets.max().item() for _, targets in TRAIN])
        numpy.testing.assert_allclose(result.steps.largest, largest, 1e-15)  # the same sum in float64
        self.assertEqual(result.steps.calls.tolist(), [2] * STEPS)
        self.assertEqual(notes_on_values(result), [])

    def test_late_names_are_bitwise_equal_with_any_workers_and_after_resuming(self):
        whole = run(sparse)
        numpy.testing.assert_array_equal(whole.steps.late, [numpy.nan] * 4 + [41.5, 51.5])
        self.assertEqual(notes_on_values(whole), [])
        for arguments in ({"threads": 3}, PROCESSES):
            result = run(sparse, **arguments)
            pandas.testing.assert_frame_equal(result.steps, whole.steps, check_exact=True)
            self.assertEqual(notes_on_values(result), [])
        scenario = changed(SCENARIO, {"cluster.step_time": ["1 ms", "2 ms", "9 ms"], "algorithm.kind": "dsgd"})
        task = {"model": MODEL, "step": sparse, "train": TRAIN, "test": TEST, "progress": False}
        resumed = interruption.resumed(self, scenario, crash=6, **task)
        pandas.testing.assert_frame_equal(resumed.steps, consim.run(scenario, **task).steps, check_exact=True)

    def test_what_is_not_recorded_is_named(self):
        def step(model, batch):
            if not model.training:
                consim.log(validation=1)
            consim.log(text="a")
            return {**returning(model, batch), "features": batch[0], "epoch": 99, "absent": None}

        for arguments in ({}, PROCESSES):
            result = run(step, callbacks=[lambda row: consim.log(stray=1)], **arguments)
            names = sorted(note.split()[2] for note in notes_on_values(result))
            self.assertEqual(names, ["epoch", "features", "stray", "text", "validation"])
            self.assertEqual(result.steps.epoch.tolist(), list(range(1, STEPS + 1)))

    def test_probes_of_the_identity_report_nothing(self):
        with tempfile.TemporaryDirectory() as folder:
            self.assert_plain(run(logging, output=f"{folder}/result.h5"))

    def test_of_an_output_object_only_scalars_count(self):
        class Output(collections.OrderedDict):
            pass

        self.assert_plain(run(lambda model, batch: Output(returning(model, batch), hidden_states=(batch[0],))))

    def test_values_reach_callbacks_tables_and_exports(self):
        class Rows(consim.Callback):
            def on_step(self, row):
                rows.append(row["error"])

        rows = []
        result = run(returning, callbacks=[Rows()])
        self.assertEqual(rows, result.steps.error.tolist())
        table = consim.table(result, "reg/penalty:min")
        self.assertEqual(table["reg/penalty:min"].item(), result.steps["reg/penalty"].min())
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            consim.export(result, csv=folder / "csv", hdf5=folder / "all.h5", tensorboard=folder / "board")
            csv = pandas.read_csv(next(folder.glob("csv/*/steps.csv")), dtype=str)
            self.assertEqual(list(map(float, csv.error)), rows)
            with h5py.File(folder / "all.h5") as file:
                self.assertEqual(file["step_values/value"][0, :, 0].tolist(), rows)
            self.assertEqual(next(folder.glob("board/*/*")).read_bytes().count(b"steps/reg/penalty"), STEPS)


class Denominator(unittest.TestCase):
    def test_it_weights_micro_batches_and_evaluation_batches(self):
        expected, model = plain_loop(masked)
        result = run(masked, {"workload.micro_batch_size": 1})
        self.assertEqual([note for note in result.notes if "micro_batch_size" in note], [])
        for name in ("train_loss", "error"):
            numpy.testing.assert_allclose(result.steps[name], expected.loss, TOLERANCE)
        torch.testing.assert_close(result.state_dict(), model.state_dict(), rtol=TOLERANCE, atol=TOLERANCE)
        last = result.evaluations.iloc[-1]
        loss = masked(model, TEST)["loss"].item()
        numpy.testing.assert_allclose([last.test_loss, last.local_test_loss_mean], loss, TOLERANCE)

    def test_it_weights_the_gradient_of_the_averaged_model(self):
        result = run(masked, {"run.gradient_samples": 600}, train=TEST)
        model = copy.deepcopy(MODEL)
        model.load_state_dict(result.state_dict())
        gradients = torch.autograd.grad(masked(model, TEST)["loss"], list(model.parameters()))
        norm = torch.cat([one.flatten() for one in gradients]).norm().item()
        numpy.testing.assert_allclose(result.evaluations.mean_model_gradient_norm.iloc[-1], norm, TOLERANCE)

    def test_it_must_be_one_number_from_zero(self):
        for given in (-1, float("nan")):
            with self.subTest(given=given), self.assertRaisesRegex(consim.InputError, "denominator"):
                run(lambda model, batch, given=given: {**returning(model, batch), "denominator": given})

    def test_an_entry_of_that_name_that_is_no_number_gets_a_note(self):
        result = run(lambda model, batch: {**returning(model, batch), "denominator": torch.ones(2)})
        self.assertIn("denominator isn't recorded, since it has the shape [2]", "\n".join(result.notes))
