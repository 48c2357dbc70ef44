"""Where workers run and how they get their rows and samples changes no bit of a result."""

import itertools
import os
import pathlib
import socket
import tempfile
import unittest
import warnings
from unittest import mock

import torch
from environment import forks
from torch import nn
from torch.nn import functional as F

import consim
from consim import _engine
from consim._gradients import processes
from consim._gradients.worker import Worker
from consim._state import mapped_rows
from consim._task import parallelism

SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "cluster": {"step_time": "1 ms"},
    "workload": {"batch_size": 4},
    "optimizer": {"learning_rate": 0.1, "momentum": 0.9},
    "run": {"steps": 3},
}
X = torch.randn(48, 6, generator=torch.Generator().manual_seed(0))
DATA = X, X[:, :3].argmax(1)


class Samples(torch.utils.data.Dataset):
    def __len__(self):
        return len(X)

    def __getitem__(self, index):
        return DATA[0][index], DATA[1][index]


def run(make_model, data=DATA, **options):
    torch.manual_seed(0)
    options = options if "step" in options else {"loss": F.cross_entropy, **options}
    return consim.run(SCENARIO, model=make_model(), train=data, test=data, progress=False, **options)


def bits(result):
    return result.summary["trajectory_hash"], result.steps.train_loss.tolist(), result.evaluations.test_loss.tolist()


def small():
    return nn.Sequential(nn.Linear(6, 5), nn.BatchNorm1d(5), nn.Tanh(), nn.Linear(5, 3))


def as_if_long():
    return mock.patch.object(parallelism, "_SECONDS_PER_WORKER", 0)


def reporting_step():
    caller = os.getpid()
    return lambda model, batch: {
        "loss": F.cross_entropy(model(batch[0]), batch[1]),
        "elsewhere": float(os.getpid() != caller),
    }


@forks
class Choice(unittest.TestCase):
    def test_only_a_long_run_forks_and_gives_the_same_bits(self):
        short = run(small, step=reporting_step(), threads=2)
        with as_if_long():
            long = run(small, step=reporting_step(), threads=2)
        self.assertEqual((short.steps.elsewhere.max(), long.steps.elsewhere.min()), (0, 1))
        self.assertEqual(bits(long), bits(short))
        self.assertEqual(long.notes, short.notes)

    def test_a_run_is_long_from_a_second_of_steps_for_each_worker(self):
        def forks_with(steps):
            clock = itertools.count(0, 1 / 16)  # so a step takes 1/16 s, and each worker computes two nodes
            with mock.patch("time.thread_time", lambda: next(clock)):
                return run(small, step=reporting_step(), threads=2, set={"run.steps": steps}).steps.elsewhere.mean()

        self.assertEqual([forks_with(7), forks_with(8)], [0, 1])

    def test_processes_false_keeps_a_model_with_dropout_in_the_calling_process(self):
        def with_dropout():
            return nn.Sequential(nn.Dropout(0.3), small())

        results = [run(with_dropout, step=reporting_step(), threads=2, processes=one) for one in (None, False)]
        self.assertEqual([one.steps.elsewhere.mean() for one in results], [1, 0])
        self.assertEqual(*map(bits, results))

    def test_a_built_in_model_forks_in_a_long_run_with_several_workers(self):
        scenario = {**SCENARIO, "workload": {"dataset": "digits", "model": "resnet8", "batch_size": 4}}
        for threads, expected in ((1, 0), (2, 2)):
            with as_if_long(), mock.patch.object(processes, "Process", wraps=processes.Process) as started:
                consim.run(scenario, threads=threads, progress=False)
            self.assertEqual(started.call_count, expected)

    def test_a_dataset_that_knows_its_process_is_read_in_the_callers(self):
        caller = os.getpid()

        class Checked(Samples):
            def __getitem__(self, index):
                assert os.getpid() == caller
                return super().__getitem__(index)

        with as_if_long(), warnings.catch_warnings():
            warnings.simplefilter("ignore")  # reading may take as long as these steps
            result = run(small, Checked(), step=reporting_step(), threads=2)
        self.assertEqual(result.steps.elsewhere.min(), 1)
        self.assertEqual(bits(result), bits(run(small, step=reporting_step(), threads=1)))

    def test_true_means_a_process_for_each_core(self):
        with mock.patch.object(_engine, "usable_cores", return_value=3):
            with mock.patch.object(processes, "Process", wraps=processes.Process) as started:
                run(small, processes=True)
        self.assertEqual(started.call_count, 3)

    def test_a_late_change_outside_the_model_has_a_note_in_a_process(self):
        log = ["start"]

        def step(model, batch, context):
            if model.training and context.step == 2:
                log.append("late")
            return F.cross_entropy(model(batch[0]), batch[1])

        with self.assertWarnsRegex(UserWarning, "changes .*log.* only in a worker process"):
            run(small, step=step, processes=2)
        run(small, step=step, threads=2, processes=False)
        self.assertEqual(log.count("late"), 4)


class Large(nn.Module):
    """Its forward pass renormalizes rows of a parameter in place, and may keep a view of another one."""

    def __init__(self, keeps_view=False):
        super().__init__()
        self.table, self.head = nn.Embedding(mapped_rows.LARGE_ROW // 8, 8, max_norm=2), nn.Linear(8, 3)
        self.keeps_view, self.earlier = keeps_view, None

    def forward(self, x):
        logits = self.head(self.table((x.abs() * 50_000).long() % len(self.table.weight)).mean(1))
        if self.keeps_view and self.training:
            logits = logits if self.earlier is None else logits + self.earlier
            self.earlier = self.head.bias.data
            self.head.bias.data = self.head.bias.data.clone()  # the view keeps the values of this step
        return logits


def file_of(tensor):
    for line in pathlib.Path("/proc/self/maps").read_text().splitlines():
        begin, end = (int(one, 16) for one in line.split()[0].split("-"))
        if begin <= tensor.data_ptr() < end:
            return line


@forks
class LargeRows(unittest.TestCase):
    def assert_as_with_copies(self, make_model, *ways, **options):
        with mock.patch.object(mapped_rows, "place_of", return_value=None):
            expected = bits(run(make_model, threads=1, **options))
        for way in ways:
            self.assertEqual(bits(run(make_model, **way, **options)), expected, way)

    def test_parameters_are_the_engines_memory_in_threads_and_in_processes(self):
        def step(model, batch):
            is_mapped = "consim-rows" in file_of(model.head.weight)
            return {"loss": F.cross_entropy(model(batch[0]), batch[1]), "is_mapped": float(is_mapped)}

        socket.setdefaulttimeout(30)  # as downloads set it; the rows' descriptors travel through a socket
        self.addCleanup(socket.setdefaulttimeout, None)
        for workers in ({"threads": 1}, {"processes": 2}):
            self.assertEqual(run(Large, step=step, **workers).steps.is_mapped.min(), 1, workers)

    def test_a_forward_pass_that_writes_to_them_changes_only_its_node(self):
        self.assert_as_with_copies(Large, {"threads": 1}, {"processes": 2})

    def test_a_view_keeps_its_values_when_the_engine_reuses_the_row(self):
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # of the view
            self.assert_as_with_copies(lambda: Large(keeps_view=True), {"threads": 1}, {"processes": 2})

    def test_a_view_of_a_round_hook_keeps_the_values_that_it_replaces(self):
        class Hooked(Large):
            def on_round_start(self, context):
                self.before, self.head.bias.data = self.head.bias.data, self.head.bias.data / 2

            def forward(self, x):
                return super().forward(x) + getattr(self, "before", 0)

        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # of the view
            self.assert_as_with_copies(Hooked, {"threads": 1}, set={"algorithm": {"kind": "fedavg", "period": 2}})

    def test_a_custom_optimizer_and_a_scratch_folder_work_on_them(self):
        with tempfile.TemporaryDirectory() as folder, warnings.catch_warnings():
            warnings.simplefilter("ignore")  # the scenario's momentum has no effect
            self.assert_as_with_copies(
                Large,
                {"processes": 2},
                {"processes": 2, "set": {"run.scratch": folder}},
                optimizer=lambda model: torch.optim.Adam(model.parameters(), 0.01),
            )


@unittest.skipUnless(_engine.largest_factor, "the kernels need AVX2")
class PlainMlp(unittest.TestCase):
    def trained(self, data, **options):
        """Returns the result's bits, and the number of steps that Python has computed."""
        with mock.patch.object(Worker, "gradient", autospec=True, side_effect=Worker.gradient) as gradient:
            result = run(lambda: nn.Sequential(nn.Linear(6, 5), nn.ReLU(), nn.Linear(5, 3)), data, **options)
        return bits(result), gradient.call_count

    def test_the_engine_reads_tensors_as_python_reads_a_dataset(self):
        parts = [list(range(first, 44, 4))[::-1] for first in range(4)]
        for options in ({}, {"partition": parts}, {"set": {"workload.validation_samples": 8}}):
            with self.subTest(options=options), warnings.catch_warnings():
                warnings.simplefilter("ignore")  # validation samples replace the test set
                expected, calls = self.trained(Samples(), threads=1, **options)
                self.assertEqual(calls, 12)
                self.assertEqual(self.trained(DATA, threads=2, **options), (expected, 0))

    def test_python_computes_the_batches_with_an_ignored_label(self):
        labels = DATA[1].clone()
        labels[5] = -100
        strided = X.T.contiguous().T  # which the engine can't read
        found, calls = self.trained((X, labels), threads=1)
        self.assertEqual(self.trained((strided, labels), threads=1), (found, 12))
        self.assertEqual(calls, 1)  # three steps are one epoch
