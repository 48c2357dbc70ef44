"""The device backend against the host backend, on CPU tensors and on the simulated device."""

import contextlib
import copy
import io
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import unittest
import warnings
from unittest import mock

import h5py
import idioms
import numpy
import reference
import test_observed_nodes
import test_rule_values
import torch
from environment import IS_CURRENT, current
from test_tensor_calls import Momentum
from torch import nn
from torch.nn import functional as F

import consim
from consim import device_benchmark, networks, program
from consim._backend import choice, device, rows

if IS_CURRENT:
    from simulated_device import NAME as DEVICE
    from simulated_device import take_counts

SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "cluster": {"step_time": ["1 ms", "1.3 ms", "1 ms", "2.9 ms"]},  # fast nodes split the batches
    "workload": {"batch_size": 8},
    "optimizer": {"learning_rate": 0.05, "weight_decay": 0.01},
    "run": {"steps": 6, "evaluate_every_epochs": 0, "train_samples_evaluated": 0},
}
PARAMETERS = 115  # of the model in `run`
PERIODIC = "local_sgd gossip_pga slowmo fedavg diloco gasloc noloco sparseloco streaming_diloco decoupled_diloco"
NEEDS = {
    "d2": {"topology.mixing": "lazy_metropolis"},
    "relaysgd": {"topology.family": "path"},
    "demo": {"topology.family": "complete"},
    "sparseloco": {"topology.family": "complete"},
    "shatter": {"topology.family": "random_matching", "algorithm.random_fragments": True},
}
# A large epsilon: the default turns the rounding noise of a zero gradient into whole steps.
ADAM = {"optimizer.kind": "adam", "optimizer.epsilon": 1e-3}
AVERAGED_GRADIENTS = {"algorithm": {"kind": "allreduce", "average": "gradients"}}
CLIENTS = {"cluster": {"clients": 8, "step_time": "1 ms"}, "algorithm": {"kind": "fedavg", "period": 2}}
FEATURES = [
    {"optimizer.momentum": 0.9, "optimizer.nesterov": True, "optimizer.clip_norm": 0.5},
    {"optimizer.momentum": 0.9, "optimizer.dampening": 0.3, "optimizer.decay_norms_and_biases": False},
    {**ADAM, **AVERAGED_GRADIENTS, "optimizer.decay_norms_and_biases": False},
    {**ADAM, "optimizer.kind": "adamw", "optimizer.decay_norms_and_biases": False},
    {**ADAM, "optimizer.kind": "muon"},
    {**AVERAGED_GRADIENTS, "optimizer.clip_norm": 0.1, "optimizer.clip_after_average": True},
    {"algorithm.control": {"kind": "critical", "fraction": 0.01}},
    {"cluster.attackers": {"kind": "alie", "fraction": 0.25}},
    {"cluster.members": {"kind": "scheduled", "list": [{"node": 1, "from": 2}]}},
    {**CLIENTS, **ADAM, "algorithm.optimizer_state": "client", "algorithm.average_buffers": True},
    {"run.measure": "recorded", "run.record_every_steps": 6, "algorithm": {"kind": "local_sgd", "period": 3}},
]


def run(keys=(), names=(), **options):
    case = idioms.build(*names)
    case.model[0].append(nn.BatchNorm1d(idioms.WIDTH))
    data = case.inputs, case.targets
    task = {"model": case.model, "loss": case.loss, "train": data, "test": data, "threads": 1, **options}
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        result = consim.run(SCENARIO, set=dict(keys), **task)
    reference.with_notes(result, " ".join(str(one.message) for one in caught))
    with h5py.File(result.path) as file:
        groups = (file[name] for name in ("steps", "evaluations", "layers", "node_evaluations"))
        result.arrays = {one.name: one[()] for group in groups for one in group.values() if one.dtype.kind == "f"}
    result.arrays.update(result.state_dict())
    return result


def assert_alike(found, expected, tolerance=2e-4):
    """Batched kernels sum in another order, and six steps with batch norm amplify float32's 1e-7."""
    close = {"rtol": tolerance, "atol": tolerance / 20}
    for name, values in expected.arrays.items():
        numpy.testing.assert_allclose(found.arrays[name], values, err_msg=name, **close)


def amsgrad(model):
    return torch.optim.AdamW(model.parameters(), 0.01, eps=1e-3, amsgrad=True)  # eps: as for ADAM


def with_room_for(count, size):
    memory = device.Memory(16 << 30, 2 * 4 * size * (count + rows.WORKING_ROWS))
    return mock.patch.object(device, "memory_of", return_value=memory)


@unittest.skipUnless(choice.IS_AVAILABLE, "needs PyTorch 2.6")
class Equivalence(unittest.TestCase):
    def compare(self, keys, names=(), **options):
        expected = run(keys, names, backend="host", **options)
        found = run(keys, names, backend="device", **options)
        assert_alike(found, expected)
        with with_room_for(3, PARAMETERS):  # neither memory nor checkpoints may change a bit
            assert_alike(run({**keys, "run.checkpoint_every_steps": 2}, names, backend="device", **options), found, 0)
        if IS_CURRENT:
            assert_alike(found := run(keys, names, device=DEVICE, **options), expected)
        return found

    def test_every_algorithm(self):
        listed = subprocess.check_output([os.environ["CONSIM_PROGRAM"], "list", "algorithms"], text=True)
        kinds = {line.split()[0] for line in listed.splitlines()} - {"library", "given"}
        self.assertGreater(len(kinds), 30)
        for kind in sorted(kinds):
            with self.subTest(kind):
                period = {"algorithm.period": 2} if kind in PERIODIC.split() else {}
                self.assertNotIn(
                    "one by one", self.compare({"algorithm.kind": kind, **period, **NEEDS.get(kind, {})}).notes
                )

    def test_checkpoints_change_no_bit_when_nodes_run_ahead(self):
        keys = {"algorithm.kind": "event_triggered", "run.steps": 12}
        keys["cluster.step_time"] = ["1 ms", "1.3 ms", "1 ms", "5.9 ms"]
        assert_alike(run({**keys, "run.checkpoint_every_steps": 3}, backend="device"), run(keys, backend="device"), 0)

    def test_optimizers_control_attacks_and_clients(self):
        for keys in FEATURES:
            with self.subTest(keys):
                self.compare(keys, ["unused_parameter"])

    def test_models_with_side_effects_and_custom_optimizers(self):
        for name in ("layer_drop", "max_norm"):
            for keys, options in ((ADAM, {}), ({**ADAM, **AVERAGED_GRADIENTS}, {}), ({}, {"optimizer": amsgrad})):
                with self.subTest(name=name, keys=keys):
                    self.compare(keys, [name], **options)

    def test_functions_of_rules_run_on_the_device_if_they_can(self):
        class WithNumpy(Momentum):
            def adapt(self, step, out):
                def update(step, gradient, x):
                    x.numpy()[:] -= 0.1 * gradient.numpy()

                out.call(update, reads=[self.gradient], writes=[self.x])

        self.assertNotIn("runs on the CPU", self.compare({}, rule=Momentum).notes)
        self.assertEqual("runs on the CPU" in self.compare({}, rule=WithNumpy).notes, IS_CURRENT)

    def test_large_models_are_processed_in_parts(self):
        with mock.patch.object(rows, "_CHUNK", 250):
            self.compare({"algorithm.control": {"kind": "target", "distance": 0.001}})
            self.compare({"algorithm": {"kind": "allreduce", "average": "parameters"}})

    def test_bfloat16_has_the_types_of_autocast(self):
        def loss(outputs, targets):
            mean = F.cross_entropy(outputs, targets)
            assert not torch.is_autocast_enabled("cpu") or (outputs.dtype, mean.dtype) == (
                torch.bfloat16,
                torch.float32,
            )
            return mean

        exact, rounded = (
            run({"workload.precision": one}, backend="device", loss=loss) for one in ("float32", "bfloat16")
        )
        self.assertNotIn("one by one", rounded.notes)
        error = (rounded.steps.train_loss - exact.steps.train_loss).abs().max()
        self.assertTrue(1e-5 < error < 2e-2, error)  # above float32's rounding, and a few times bfloat16's 2**-8

    def test_rows_of_fast_nodes_do_not_pile_up(self):
        counts, write = [], rows.DeviceRows.write

        def counting(own, *arguments):
            counts.append(len(own._resident))
            write(own, *arguments)

        keys = {
            "topology.nodes": 16,
            "cluster.step_time": ["9 ms"] + 15 * ["1 ms"],
            "run.steps": 10,
            "workload.batch_size": 4,
        }
        with mock.patch.object(rows.DeviceRows, "write", counting):
            found = run({**keys, "run.checkpoint_every_steps": 2}, backend="device", rule=Momentum)
        assert_alike(found, run(keys, backend="device", rule=Momentum), 0)
        self.assertLess(max(counts), 16 * (3 + 2 * 3 + 1))  # three variables, three stages of two steps, and messages

    @current
    def test_an_optimizer_that_does_not_fit_or_work_on_the_device_stays_on_the_cpu(self):
        class WithNumpy(torch.optim.SGD):
            def step(self):
                for one in self.param_groups[0]["params"]:
                    one.data.numpy()[:] -= 0.1 * one.grad.numpy()

        self.assertIn("it fails on the device", self.compare({}, optimizer=WithNumpy).notes)
        self.assertNotIn("on the CPU", run(device=DEVICE, optimizer=amsgrad).notes)
        with mock.patch.object(device, "memory_of", return_value=device.Memory(12000, 12000)):
            self.assertIn("state is too large", run(device=DEVICE, optimizer=amsgrad).notes)

    def test_running_out_of_memory_is_an_error(self):
        with mock.patch.object(rows.DeviceRows, "stack", side_effect=torch.OutOfMemoryError):
            with self.assertRaisesRegex(consim.InputError, "device: out of memory"):
                run(backend="device")

    def test_an_unknown_backend_is_rejected(self):
        with self.assertRaisesRegex(consim.InputError, "backend: found 'gpu'"):
            run(backend="gpu")


class AtStep(consim.Callback):
    def __init__(self, action):
        self.action = action

    def on_step(self, row):
        if row["step"] == 5:
            self.action()


RESUMED = {"run.checkpoint_every_steps": 3, "optimizer.momentum": 0.9}


@current
class Resuming(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.output = pathlib.Path(folder.name, "result.h5")

    def resume(self, keys, **options):
        counting = Counting()
        result = run(keys, output=self.output, resume=True, callbacks=[counting], **options)
        self.assertEqual(len(counting.steps), 3)
        return result

    def test_a_killed_run_resumes_bitwise(self):
        code = (
            "from test_backend import *; kill = AtStep(lambda: os.kill(os.getpid(), signal.SIGKILL));"
            "run(RESUMED, device=DEVICE, output=sys.argv[1], callbacks=[kill])"
        )
        child = subprocess.run(
            [sys.executable, "-B", "-c", code, self.output], cwd=pathlib.Path(__file__).parent, check=False
        )
        self.assertEqual(child.returncode, -signal.SIGKILL)
        found, expected = self.resume(RESUMED, device=DEVICE), run(RESUMED, device=DEVICE)
        assert_alike(found, expected, 0)
        self.assertEqual(found.summary["trajectory_hash"], expected.summary["trajectory_hash"])

    def test_each_backend_resumes_the_checkpoints_of_both(self):
        for first, second in (("cpu", DEVICE), (DEVICE, "cpu"), (DEVICE, DEVICE)):
            for options in ({}, {"optimizer": amsgrad}):
                with self.subTest(first=first, second=second, options=options):
                    with self.assertRaises(ZeroDivisionError):
                        run(
                            RESUMED,
                            device=first,
                            output=self.output,
                            overwrite=True,
                            callbacks=[AtStep(lambda: 1 / 0)],
                            **options,
                        )
                    found, expected = (
                        self.resume(RESUMED, device=second, **options),
                        run(RESUMED, device=second, **options),
                    )
                    assert_alike(found, expected, *[0] * (first == second))


class Counting(consim.Callback):
    def __init__(self):
        self.steps = []

    def on_step(self, row):
        self.steps.append(take_counts())


@current
class Observing(unittest.TestCase):
    def test_a_rule_evaluates_models_and_logs_on_the_device(self):
        for loss in (test_rule_values.on_batch, test_rule_values.on_shard):
            result = test_rule_values.run(test_rule_values.by_loss(loss), device=DEVICE)
            test_rule_values.assert_loop(result)
            self.assertNotIn("runs on the CPU", str(result.notes))

    def test_a_callback_gets_the_nodes_on_the_device(self):
        def check(row, nodes):
            devices = {nodes.x.device.type, next(nodes[1].parameters()).device.type}
            self.assertEqual(devices, {torch.device(DEVICE).type})
            seen.append(nodes.x.cpu())

        seen = []
        result = test_observed_nodes.run({"run.steps": 2}, callbacks=[check], device=DEVICE)
        self.assertTrue(torch.equal(seen[-1], test_observed_nodes.parameters_of(result)))


@current
class Traffic(unittest.TestCase):
    def test_a_step_of_resnet20_on_32_nodes_stays_on_the_device(self):
        torch.manual_seed(0)
        model, counting = networks.make("resnet20", (3, 8, 8), 10, width=16, norm="batch"), Counting()
        x, y = torch.randn(128, 3, 8, 8), torch.randint(10, (128,))
        keys = {"topology.nodes": 32, "cluster.step_time": "1 ms", "workload.batch_size": 4, "optimizer.momentum": 0.9}
        keys |= {"run.steps": 4, "run.evaluate_local_models": "never"}
        run(keys, model=model, train=(x, y), test=(x[:4], y[:4]), device=DEVICE, callbacks=[counting])
        plain = copy.deepcopy(model).to(DEVICE)
        optimizer = torch.optim.SGD(plain.parameters(), 0.05, 0.9, weight_decay=0.01, foreach=True)
        for _ in range(2):
            take_counts()
            optimizer.zero_grad()
            F.cross_entropy(plain(x[:4].to(DEVICE)), y[:4].to(DEVICE)).backward()
            optimizer.step()
        one_node, size = take_counts(), sum(one.numel() for one in model.parameters())
        for step in counting.steps[1:3]:
            self.assertLess(sum(shape.numel() for shape in step.transfers), size / 2)  # of all nodes together
            self.assertEqual(step.synchronizations, 1)
            self.assertLessEqual(step.kernels, 32 * one_node.kernels / 8)
            self.assertLessEqual(step.calls, 32 * one_node.calls / 8)

    def test_state_that_does_not_fit_moves_once_for_all_local_steps(self):
        def transfers(period):
            keys = {"algorithm": {"kind": "local_sgd", "period": period}, "optimizer.momentum": 0.9}
            keys |= {"run.steps": 2 * period, "run.record_every_steps": period, "run.measure": "recorded"}
            take_counts()
            with with_room_for(4, PARAMETERS):
                self.assertIn("doesn't fit", run(keys, device=DEVICE, kernels=False).notes)
            return take_counts().transfers.count((PARAMETERS,))

        self.assertGreater(short := transfers(6), 0)
        self.assertEqual(short, transfers(12))


@current
class Benchmark(unittest.TestCase):
    def command(self):
        words = ["consim", "benchmark", "--device", DEVICE, "--nodes", "3", "--steps", "1"]
        with mock.patch.object(sys, "argv", words), contextlib.redirect_stdout(io.StringIO()) as output:
            return program.main(), output.getvalue()

    def test_it_passes_and_prints_ratios(self):
        code, text = self.command()
        self.assertEqual(code, 0, text)
        self.assertRegex(text, r"ResNet-20 +[\d,]+ +[\d,]+ +\d+\.\d\d")

    def test_the_plain_loop_has_the_default_settings(self):
        seen, model = set(), nn.Linear(2, 2)
        model.register_forward_hook(
            lambda *_: seen.add((torch.are_deterministic_algorithms_enabled(), torch.backends.cudnn.deterministic))
        )
        device_benchmark._plain_seconds(model, (torch.ones(4, 2), torch.ones(4).long()), 1, 1, DEVICE)
        self.assertEqual(seen, {(False, False)})

    def test_it_finds_a_device_that_computes_wrongly(self):
        with mock.patch("consim._backend.updates.decayed", lambda gradient, *_: 1.01 * gradient):
            code, text = self.command()
        self.assertEqual(code, 1)
        self.assertRegex(text, "D-SGD .* FAILED")


if __name__ == "__main__":
    unittest.main()
