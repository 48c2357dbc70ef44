"""FedAvg with local epochs on unequal clients, against a plain PyTorch loop and closed forms of its time."""

import copy
import math
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import unittest
import warnings

import numpy
import reference
import torch
from environment import DEVICE
from schema_cases import changed
from torch import nn

import consim

torch.manual_seed(0)
SIZES, BATCH, EPOCHS, ROUNDS, RATE = [3, 14, 8, 22, 6], 4, 2, 3, 0.02
X, Y = torch.randn(sum(SIZES), 4), torch.randn(sum(SIZES), 2)
SHARDS = torch.arange(sum(SIZES)).split(SIZES)
MODEL = nn.Sequential(nn.BatchNorm1d(4), nn.Linear(4, 2))
FEDAVG = {"kind": "fedavg", "weights": "samples", "optimizer_state": "fresh", "average_buffers": True}
SCENARIO = {
    "topology": {"family": "complete", "nodes": 2},
    "cluster": {"clients": len(SIZES), "step_time": "1 ms"},
    "workload": {"batch_size": BATCH},
    "optimizer": {"learning_rate": RATE, "momentum": 0.9},
    "algorithm": {**FEDAVG, "local_epochs": EPOCHS},
    "run": {"epochs": ROUNDS * EPOCHS, "evaluate_every_epochs": EPOCHS},
}
TOLERANCE = 2e-5  # float32 rounding over 36 steps on values of about 1; one step more or less changes them by 1e-2


def run(keys=None, **arguments):
    task = {"model": MODEL, "loss": nn.MSELoss(), "train": (X, Y), "test": (X, Y), "threads": 1, "progress": False}
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        partition = [shard.tolist() for shard in SHARDS]
        return consim.run(changed(SCENARIO, keys or {}), **{**task, "partition": partition, **arguments})


def recorded(keys):
    """Returns a result, and each sampled client's order of samples by epoch."""
    with reference.recorded_schedule() as schedule:
        result = run(keys)
    epoch, orders = result.attributes["steps_done"] // (ROUNDS * EPOCHS), {}
    for (client, step), (_, samples) in sorted(schedule.items()):
        orders.setdefault((client, step // epoch), []).extend(samples.tolist())
    return result, orders


def fedavg(rounds, orders, drop_last=False):
    state = copy.deepcopy(MODEL.state_dict())
    for number, clients in enumerate(rounds):
        states = {}
        for client in clients:
            model = copy.deepcopy(MODEL)
            model.load_state_dict(state)
            optimizer = torch.optim.SGD(model.parameters(), RATE, momentum=0.9)
            for epoch in range(number * EPOCHS, (number + 1) * EPOCHS):
                seen = orders[client, epoch]
                order = [*dict.fromkeys([*seen, *SHARDS[client].tolist()])]
                assert len(order) == SIZES[client], "the client has trained on another's samples"
                drops = drop_last and len(order) > BATCH
                loader = torch.utils.data.DataLoader([*zip(X, Y)], BATCH, sampler=order, drop_last=drops)
                for inputs, targets in loader:
                    optimizer.zero_grad()
                    nn.functional.mse_loss(model(inputs), targets).backward()
                    optimizer.step()
            states[client] = model.state_dict()
        total = sum(SIZES[client] for client in clients)
        state = {key: sum(states[c][key] * (SIZES[c] / total) for c in clients) for key in state}
    return state


def steps_of(result):
    """The number of steps in each round on each node."""
    return EPOCHS * numpy.ceil(numpy.array(SIZES) / BATCH).astype(int)[result.sampled_clients().to_numpy()]


class Kill(consim.Callback):
    def on_step(self, row):
        if row["step"] == 19:
            os.kill(os.getpid(), signal.SIGKILL)


class Training(unittest.TestCase):
    def assert_state(self, result, expected):
        for key, found in result.state_dict().items():
            if found.is_floating_point():
                numpy.testing.assert_allclose(found, expected[key], rtol=0, atol=TOLERANCE, err_msg=key)

    def test_sampled_clients_equal_a_plain_loop(self):
        sgd = {"optimizer": lambda model: torch.optim.SGD(model.parameters(), RATE, momentum=0.9)}
        for drop_last, keys, arguments in (
            (False, {}, {}),
            (True, {}, {}),
            (False, {"optimizer": None}, sgd),
            (False, {}, DEVICE),
        ):
            with self.subTest(drop_last=drop_last, arguments=[*arguments]):
                orders = recorded({"algorithm.drop_last": drop_last})[1]
                result = run({"algorithm.drop_last": drop_last, **keys}, **arguments)
                self.assert_state(result, fedavg(result.sampled_clients().values.tolist(), orders, drop_last))

    def test_all_clients_equal_a_plain_loop_and_reshuffle(self):
        result, orders = recorded({"topology.nodes": 5})
        self.assert_state(result, fedavg([range(5)] * ROUNDS, orders))
        self.assertEqual(len({tuple(orders[3, epoch]) for epoch in range(ROUNDS * EPOCHS)}), ROUNDS * EPOCHS)

    def test_a_killed_run_resumes_bitwise(self):
        keys = {"run.checkpoint_every_steps": 17}  # within a round, where small clients are skipping steps
        whole, orders = recorded(keys)
        with tempfile.TemporaryDirectory() as folder:
            code = f"from test_local_epochs import *; run({keys}, output=sys.argv[1], callbacks=[Kill()])"
            output, here = f"{folder}/a.h5", pathlib.Path(__file__).parent
            child = subprocess.run([sys.executable, "-B", "-c", code, output], cwd=here, check=False)
            self.assertEqual(child.returncode, -signal.SIGKILL)
            self.assertTrue(os.path.exists(f"{output}.checkpoint"))
            found = run(keys, output=output, resume=True, threads=2)
            self.assertEqual(found.summary["trajectory_hash"], whole.summary["trajectory_hash"])
            self.assert_state(found, fedavg(found.sampled_clients().values.tolist(), orders))

    def test_the_native_build_takes_the_same_partial_batches(self):
        """Its kernels may round differently, whereas a filled last batch changes the losses by percents."""
        model = {"name": "mlp", "hidden": [8]}
        keys = {
            "topology": {"family": "complete", "nodes": 3},
            "workload": {"dataset": "digits", "train_samples": 100, "batch_size": 8, "model": model},
            "algorithm": {"kind": "fedavg", "local_epochs": 1},
            "run": {"epochs": 2},
            "output": {"models": "averaged"},
        }
        with tempfile.TemporaryDirectory() as folder:
            consim.run(keys, output=f"{folder}/start.h5")
            keys["workload"].update(start_from=f"{folder}/start.h5", partition={"kind": "unequal", "alpha": 1})
            keys["algorithm"]["weights"] = "samples"
            for micro in ({}, {"workload.micro_batch_size": 3}):  # without and with autograd
                ours = consim.run(keys, set=micro, output=f"{folder}/python.h5", overwrite=True)
                command = [os.environ["CONSIM_PROGRAM"], "run", ours.path, "-o", f"{folder}/native.h5", "--overwrite"]
                subprocess.run(command, check=True, capture_output=True)
                native = consim.open_result(f"{folder}/native.h5")
                # The two builds have different kernels, whose float32 rounding accumulates over the steps.
                numpy.testing.assert_allclose(native.steps.train_loss, ours.steps.train_loss, rtol=1e-4)


class Time(unittest.TestCase):
    def test_a_round_lasts_as_long_as_its_largest_client(self):
        result = run()
        steps, nodes = steps_of(result), result.table("nodes")
        self.assertEqual(nodes.steps.tolist(), steps.sum(0).tolist())
        # Times are exact integers until they are converted to float64 seconds.
        numpy.testing.assert_allclose(nodes.compute_seconds, steps.sum(0) / 1000, rtol=1e-12)
        path = result.table("critical_path")
        self.assertEqual(path.duration_ns[path.cause == "compute"].sum(), steps.max(1).sum() * 10**6)

    def test_timing_only_and_what_if_skip_the_same_steps(self):
        trained = run({"algorithm.average_buffers": False, "cluster.network.latency": "1 ms"})
        timed = run({"algorithm.average_buffers": False, "cluster.network.latency": "1 ms", "run.timing_only": True})
        self.assertEqual(timed.simulated_seconds, trained.simulated_seconds)
        # Without compute time, a step still takes 1 ns. The tolerance allows for subtracting float64 seconds.
        saved = trained.explain(what_if=True).what_if.saved_seconds
        self.assertTrue(numpy.isclose(saved, steps_of(trained).max(1).sum() * (1e-3 - 1e-9), rtol=1e-9).any(), saved)

    def test_a_quorum_does_not_wait_for_the_largest_client(self):
        """The client of 14 samples is the fourth to end its 8 steps."""
        outage = {"kind": "scheduled", "list": [{"node": 0, "from": "1 ms", "to": "30 ms"}]}
        keys = {"topology.nodes": 5, "algorithm.quorum": 0.8}
        self.assertLess(run(keys).simulated_seconds, ROUNDS * 12e-3)
        self.assertGreater(run(keys).simulated_seconds, ROUNDS * 8e-3)
        self.assertEqual(run({**keys, "cluster.outages": outage}).status, "complete")

    def test_a_step_without_any_gradient_has_no_loss(self):
        result = run({"topology.nodes": 1})
        epoch = math.ceil(max(SIZES) / BATCH)
        has_batch = numpy.arange(epoch) < (steps_of(result) // EPOCHS).repeat(EPOCHS, 0)
        self.assertFalse(has_batch.all())
        self.assertEqual(result.steps.train_loss.notna().tolist(), has_batch.ravel().tolist())


class Keys(unittest.TestCase):
    def test_what_cannot_be_honored_is_rejected(self):
        other = {"algorithm": {**FEDAVG, "local_epochs": 1}}
        for keys, message in (
            ({"algorithm.period": 20}, "together with period"),
            ({"algorithm": {"kind": "fedavg", "drop_last": True}}, "without local_epochs"),
            ({"run.estimates": "always"}, "estimates need a whole batch"),
            ({"phase": [{"until": 0.5}, {"algorithm": {"kind": "dsgd"}}]}, "in all phases or in none"),
            ({"phase": [{"until": 0.25}, other]}, "step 9, within an epoch"),
        ):
            with self.subTest(message), self.assertRaisesRegex(consim.InputError, message):
                run(keys)

    def test_a_run_that_ends_within_a_round_ends_with_the_weighted_mean(self):
        short, whole = (run({"run": {"epochs": 1}, "algorithm.local_epochs": epochs}) for epochs in (2, 1))
        self.assertEqual([note for note in short.notes if "within a round" in note], [])
        torch.testing.assert_close(short.state_dict(), whole.state_dict(), atol=0, rtol=0)

    def test_a_loader_that_drops_its_last_batch_needs_the_key(self):
        loaders = [torch.utils.data.DataLoader([*zip(X[one], Y[one])], BATCH, drop_last=True) for one in SHARDS]
        self.assertRaisesRegex(consim.InputError, "set algorithm.drop_last", run, train=loaders, partition=None)
        keys = {"algorithm.drop_last": True}
        self.assertEqual(run(keys, train=loaders, partition=None).status, "complete")

    def test_the_stored_scenario_has_no_period(self):
        self.assertIn("# period: follows from local_epochs", run().scenario_text())
