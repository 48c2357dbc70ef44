"""By default, code with side effects gives what one worker gives: the same model, and the same records in their order.

Most effects of the catalog start late or in evaluations, where no trial step shows them."""

import collections
import concurrent.futures
import contextlib
import csv
import dataclasses
import functools
import importlib.util
import io
import logging
import os
import pathlib
import queue
import random
import socket
import sqlite3
import sys
import tempfile
import threading
import types
import unittest
import warnings
from unittest import mock

import numpy
import torch
from environment import current, forks
from torch import nn
from torch.nn import functional as F

import consim
from consim._gradients import ordered_reading, processes
from consim._task import parallelism

SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "cluster": {"step_time": "1 ms"},
    "workload": {"batch_size": 4},
    "optimizer": {"learning_rate": 0.1},
    "run": {"steps": 4, "evaluate_every_steps": 2},
}
X = torch.randn(48, 6, generator=torch.Generator().manual_seed(0))
Y = X[:, :3].argmax(1)
CATALOG = {}
LATE_STEPS = sorted(f"{step} {node}" for step in (2, 3) for node in range(4))


def entry(make):
    """`make(stack)` returns the arguments of a run, and a function that returns what the run has recorded."""
    CATALOG[make.__name__] = make
    return make


def late(write):
    def step(model, batch, context):
        if model.training and context.step >= 2:
            write(f"{context.step} {context.node}")
        return F.cross_entropy(model(batch[0]), batch[1])

    return {"step": step}


def folder_in(stack):
    return pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))


@entry
def step_open_file(stack):
    file = stack.enter_context(tempfile.TemporaryFile("w+"))
    writer = csv.writer(file)
    return late(lambda text: writer.writerow([text])), lambda: (file.seek(0), file.read().splitlines())[1]


@entry
def step_file_by_path(stack):
    path = str(folder_in(stack) / "log")

    def append(text):
        with open(path, "a") as file:
            file.write(text + "\n")

    return late(append), lambda: pathlib.Path(path).read_text().splitlines()


@entry
def step_print(stack):
    stream = stack.enter_context(contextlib.redirect_stdout(io.StringIO()))
    return late(lambda text: print(text)), lambda: stream.getvalue().splitlines()


@entry
def step_logging(stack):
    handler = logging.StreamHandler(io.StringIO())
    logging.getLogger("catalog").addHandler(handler)
    stack.callback(logging.getLogger("catalog").removeHandler, handler)
    return late(lambda text: logging.getLogger("catalog").error(text)), lambda: handler.stream.getvalue().splitlines()


@entry
def step_socket(stack):
    ours, theirs = map(stack.enter_context, socket.socketpair())
    return late(lambda text: theirs.sendall(f"{text}\n".encode())), lambda: ours.recv(999).decode().splitlines()


@entry
def step_database(stack):
    database = stack.enter_context(contextlib.closing(sqlite3.connect(":memory:")))  # it belongs to this thread
    database.execute("create table log (text)")
    arguments = late(lambda text: database.execute("insert into log values (?)", (text,)))
    return arguments, lambda: [text for (text,) in database.execute("select text from log")]


@entry
def step_thread_pool(stack):
    pool, log = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1)), queue.SimpleQueue()
    pool.submit(int).result()  # starts its thread, which a fork would lack
    return late(lambda text: pool.submit(log.put, text).result(30)), lambda: [log.get() for _ in range(log.qsize())]


@entry
def step_list(stack):
    log = ["start"]
    return late(lambda text: log.append(text)), lambda: log[1:]


@entry
def step_variable(stack):
    log = ()

    def add(text):
        nonlocal log
        log += (text,)

    return late(add), lambda: list(log)


@entry
def step_class_attribute(stack):
    class Log:
        lines = ()

    def add(text):
        Log.lines += (text,)

    return late(add), lambda: list(Log.lines)


@entry
def step_class_method(stack):
    class Log:
        lines = ()

        @classmethod
        def add(cls, text):
            cls.lines += (text,)

    return late(Log.add), lambda: list(Log.lines)


@entry
def step_module_variable(stack):
    module = types.ModuleType("records")
    module.lines = ()

    def add(text):
        module.lines = (*module.lines, text)

    return late(add), lambda: list(module.lines)


@entry
def array(stack):
    counts = numpy.zeros(3)
    return late(lambda text: numpy.add.at(counts, int(text[-1]) % 3, 1)), lambda: counts.tolist()


@entry
def row_of_an_array(stack):
    table = numpy.zeros((4, 2))

    def add(text):
        row = table[int(text[-1])]
        row += 1

    return late(add), table.tolist


@entry
def tensor(stack):
    count = torch.zeros(1)
    return late(lambda text: count.add_(1)), count.tolist


@entry
def output_of_a_ufunc(stack):
    count = numpy.zeros(1)
    return late(lambda text: numpy.add(count, 1, count)), count.tolist


@entry
def statistics_of_a_frozen_backbone(stack):
    norm = nn.BatchNorm1d(6, affine=False)
    return {
        "step": lambda model, batch: F.cross_entropy(model(norm(batch[0])), batch[1])
    }, lambda: norm.running_mean.tolist()


@entry
def statistics_that_start_late(stack):
    norm = nn.BatchNorm1d(1)
    return late(lambda text: norm(torch.tensor([[0.0], [float(text[-1])]]))), norm.running_var.tolist


@entry
def statistics_of_a_function(stack):
    mean, variance = torch.zeros(6), torch.ones(6)
    return late(lambda text: F.batch_norm(X * int(text[-1]), mean, variance, training=True)), variance.tolist


@entry
def sequence_of_a_library(stack):
    sobol = torch.quasirandom.SobolEngine(1)
    return late(lambda text: sobol.draw()), lambda: [sobol.num_generated]


@entry
def table_that_fills_itself(stack):
    table = collections.defaultdict(int)
    return late(lambda text: table[text]), lambda: list(table)


@entry
def function_with_a_cache(stack):
    cached = functools.cache(len)
    return late(lambda text: cached(text)), lambda: [cached.cache_info().misses]


@entry
def method_that_the_model_holds(stack):
    class Recording(nn.Linear):
        def forward(self, x):
            self.record(len(x))
            return super().forward(x)

    torch.manual_seed(0)
    sizes, model = [], Recording(6, 3)
    model.record = sizes.append
    return {"model": model}, lambda: sizes


@entry
def meter(stack):
    class Meter(nn.Module):
        def __init__(self):
            super().__init__()
            self.total = torch.zeros(1)

        def forward(self, value):
            self.total = 0.9 * self.total + value

    average = Meter()
    return late(lambda text: average(int(text[-1]))), lambda: average.total.tolist()


@entry
def predictions_of_evaluations(stack):
    kept = []

    def step(model, batch):
        logits = model(batch[0])
        if not model.training:
            kept.append(logits.argmax(1).tolist())
        return F.cross_entropy(logits, batch[1])

    return {"step": step}, lambda: kept


@entry
def metric(stack):
    confusion = numpy.zeros((3, 3))

    def correct(outputs, targets):
        numpy.add.at(confusion, (targets.numpy(), outputs.argmax(1).numpy()), 1)
        return 0.0

    return {"metrics": {"correct": correct}}, confusion.tolist


@entry
def optimizer(stack):
    rates = []

    class Recording(torch.optim.SGD):
        def step(self):
            self.state["steps"] = steps = self.state.get("steps", 0) + 1
            rates.extend([self.param_groups[0]["lr"]] * (steps > 2))
            super().step()

    return {"optimizer": lambda model, lr: Recording(model.parameters(), lr)}, lambda: rates


class Samples(torch.utils.data.Dataset):
    def __init__(self, read):
        self.read = read

    def __len__(self):
        return len(X)

    def __getitem__(self, index):
        return self.read(index) + 0.1 * torch.randn(6), Y[index]


@entry
def dataset_with_thread_pool(stack):
    pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
    return {"train": Samples(lambda index: pool.submit(X.__getitem__, index).result(30))}, lambda: [True]


@entry
def dataset_with_database(stack):
    database = stack.enter_context(contextlib.closing(sqlite3.connect(":memory:")))
    return {"test": Samples(lambda index: X[database.execute("select ?", (index,)).fetchone()[0]])}, lambda: [True]


@entry
def dataset_with_log(stack):
    read = []
    return {"train": Samples(lambda index: (read.append(index), X[index])[1])}, lambda: read


@entry
def dataset_with_cache(stack):
    cache = {}
    return {"train": Samples(lambda index: cache.setdefault(index, X[index]))}, lambda: sorted(cache)


@entry
def dataset_that_changes_its_tensor(stack):
    data = X.clone()

    def read(index):
        sample = data[index]
        sample *= 0.9
        return sample

    return {"train": Samples(read)}, data.tolist


@entry
def dataset_with_in_place_transform(stack):
    data, erase = X.clone(), nn.Dropout(0.1, inplace=True)
    return {"train": Samples(lambda index: erase(data[index]))}, data.tolist


@entry
def callback_changes_dataset(stack):
    data = Samples(lambda index: X[index])

    def blank(row):
        if row["step"] == 2:
            data.read = lambda index: 0 * X[index]

    return {"train": data, "callbacks": [blank]}, lambda: [data.read(0).tolist()]


@entry
def callback_changes_some_of_many_clients(stack):
    clients = [Samples(X.__getitem__) for _ in range(300)]

    def blank(row):
        for client in clients[:299] if row["step"] == 2 else ():
            client.read = lambda index: 0 * X[index]

    keys = {"cluster.clients": len(clients), "algorithm": {"kind": "fedavg", "period": 1}}
    return {"train": clients, "callbacks": [blank], "set": keys}, lambda: [clients[0].read(0).tolist()]


@entry
def callback_updates_teacher(stack):
    teacher = torch.optim.swa_utils.AveragedModel(make_model(0)).eval().requires_grad_(False)

    def update(row, model):
        teacher.update_parameters(model)

    arguments = {"step": lambda model, batch: F.mse_loss(model(batch[0]) + 1, teacher(batch[0]))}
    return {**arguments, "callbacks": [update]}, lambda: teacher(X).tolist()


@entry
def callback_changes_configuration(stack):
    config = types.SimpleNamespace(weight=1.0)

    def halve(row):
        config.weight /= 2

    arguments = {"step": lambda model, batch: config.weight * F.cross_entropy(model(batch[0]), batch[1])}
    return {**arguments, "callbacks": [halve]}, lambda: [config.weight]


def make_model(dropout):
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(6, 5), nn.Tanh(), nn.Dropout(dropout), nn.Linear(5, 3))


def run(dropout=0.2, **arguments):
    """Returns the result, and the number of its worker processes. Forks are worthwhile even for so few steps."""
    given = {"model": make_model(dropout), "train": (X, Y), "test": (X, Y), "threads": 2, "progress": False}
    given.update(arguments if "step" in arguments else {"loss": F.cross_entropy, **arguments})
    with mock.patch.object(parallelism, "_SECONDS_PER_WORKER", 0), warnings.catch_warnings():
        warnings.simplefilter("ignore")
        with mock.patch.object(processes, "Process", wraps=processes.Process) as started:
            return consim.run(SCENARIO, **given), started.call_count


def bits(result):
    return result.summary["trajectory_hash"], result.steps.train_loss.tolist(), result.evaluations.test_loss.tolist()


class Catalog(unittest.TestCase):
    def test_the_default_gives_what_one_worker_gives(self):
        def outcome(make, dropout, threads):
            with contextlib.ExitStack() as stack:
                arguments, recorded = make(stack)
                return bits(run(dropout, threads=threads, **arguments)[0]), recorded()

        for name, make in CATALOG.items():
            for dropout in (0, 0.2):
                with self.subTest(name, dropout=dropout):
                    expected = outcome(make, dropout, 1)
                    self.assertEqual(outcome(make, dropout, 2), expected)
                    self.assertTrue(expected[1])
                    if name.startswith("step_"):
                        self.assertEqual(sorted(expected[1]), LATE_STEPS)

    @unittest.skipUnless(importlib.util.find_spec("tensorboard"), "needs a current PyTorch")
    def test_tensorboard_gets_every_event(self):
        from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
        from torch.utils.tensorboard import SummaryWriter

        with tempfile.TemporaryDirectory() as folder:
            with SummaryWriter(folder, max_queue=1) as writer:
                run(**late(lambda text: writer.add_scalar("node", int(text[-1]), int(text[0]))))
            events = EventAccumulator(folder).Reload().Scalars("node")
        self.assertEqual(sorted(f"{one.step} {one.value:.0f}" for one in events), LATE_STEPS)

    def test_an_evaluation_of_a_stored_model_keeps_its_records_too(self):
        threads = set()

        def step(model, batch):
            threads.add((os.getpid(), threading.get_ident()))
            return F.cross_entropy(model(batch[0]), batch[1])

        result, model = run()[0], make_model(0.2)
        consim.evaluate(result, model=model, step=step, train=(X, Y), test=(X, Y), threads=2)
        self.assertEqual(threads, {(os.getpid(), threading.get_ident())})


@forks
class Speed(unittest.TestCase):
    def assert_forks(self, **arguments):
        result, started = run(**arguments)
        self.assertEqual(started, 2)
        self.assertEqual(bits(result), bits(run(**{**arguments, "threads": 1})[0]))
        return result

    def test_code_that_only_reads_the_programs_objects_is_forked_without_a_note(self):
        config, weights, history = types.SimpleNamespace(sizes={"scale": 2.0}, log=sys.stdout), torch.rand(3), []

        def step(model, batch):
            losses = []
            losses.append(F.cross_entropy(model(batch[0]), batch[1], weights))
            losses[-1] += 1
            return config.sizes["scale"] * losses[0]

        def plain_step(model, batch):
            return config.sizes["scale"] * F.cross_entropy(model(batch[0]), batch[1], weights)

        def callback(row, model):
            history.append(F.cross_entropy(model(X), Y, weights).item() * config.sizes["scale"])

        self.assertEqual(self.assert_forks(step=plain_step, callbacks=[callback]).notes, [])
        self.assertEqual(self.assert_forks(train=Samples(lambda index: X[index])).notes, [])
        self.assertEqual(run(step=step)[1], 0)  # it stores items, and has a tensor of the program at hand

    def test_a_program_in_the_style_of_nanogpt_is_forked(self):
        @dataclasses.dataclass
        class Config:
            width: int = 6
            lambda_: float = 0.1

        class Head(nn.Linear):
            def __init__(self, width):
                super().__init__(width, 3)
                print("a head")

            def forward(self, x):
                return super().forward(x)

        class Net(nn.Module):
            def __init__(self, config):
                super().__init__()
                self.config, self.drop, self.out = config, nn.Dropout(0.2), Head(config.width)

            def forward(self, x):
                parts = []
                parts.append(self.out(self.drop(x)))
                self.features = logits = parts[0]
                logits += 1
                return logits

            def save(self, path):
                torch.save(self.state_dict(), path)

        class Best(consim.Callback):
            def __init__(self, config):
                self.config = config

            def on_evaluation(self, row):
                self.best = row["test_loss"]

        config, criterion, weights = Config(), nn.CrossEntropyLoss(), torch.rand(3)

        def step(model, batch):
            logits, counts = model(batch[0]), numpy.bincount(batch[1].numpy())
            return criterion(logits, batch[1]) + config.lambda_ * counts.max() * (weights * logits).mean()

        self.assertEqual(run(model=Net(config), step=step, callbacks=[Best(config)])[1], 2)

    @current
    def test_workers_read_torchvisions_datasets_themselves(self):
        from torchvision import datasets, transforms

        steps = [transforms.RandomCrop((2, 3)), transforms.ToTensor(), transforms.Lambda(lambda x: x[0].flatten())]
        with tempfile.TemporaryDirectory() as folder:
            for index, (image, _) in enumerate(datasets.FakeData(24, (3, 4, 4))):
                pathlib.Path(folder, str(index % 3)).mkdir(exist_ok=True)
                image.save(f"{folder}/{index % 3}/{index}.png")
            data = datasets.ImageFolder(pathlib.Path(folder), transforms.Compose(steps))
            with mock.patch.object(ordered_reading.OrderedWorker, "__init__", side_effect=AssertionError):
                self.assert_forks(train=data)

    def test_the_caller_reads_other_datasets_with_the_workers_random_numbers(self):
        caller, lock, own = os.getpid(), threading.Lock(), numpy.random.default_rng()

        def read(index):
            with lock:
                assert os.getpid() == caller
                return X[index] * (random.random() + numpy.random.randn() + own.random())

        def collate(samples):
            assert os.getpid() == caller
            inputs = torch.stack([one for one, _ in samples], 1).T  # not contiguous
            return inputs * torch.rand(()), torch.stack([one for _, one in samples])

        data = Samples(read)
        for arguments in (
            {"train": data, "test": data},
            {"train": data, "test": data, "collate_fn": collate, "set": {"workload.validation_samples": 8}},
            {"train": data, "test": data, "collate_fn": collate, "set": {"workload.micro_batch_size": 2}},
            {"train": [data] * 4, "local_test": lambda node: data},
        ):
            with self.subTest(list(arguments)):
                self.assert_forks(**arguments)

    def test_an_error_of_such_a_dataset_is_raised_as_it_is(self):
        error, lock, reads = KeyError("missing"), threading.Lock(), iter(range(10**6))

        def read(index):
            with lock:
                if next(reads) > 50:
                    raise error
            return X[index]

        with self.assertRaises(KeyError) as caught:
            run(train=Samples(read))
        self.assertIs(caught.exception, error)

    def test_one_note_names_the_cause_and_what_processes_would_gain_and_change(self):
        log = queue.SimpleQueue()
        arguments = late(lambda text: log.put(text))
        (note,) = run(**arguments)[0].notes
        self.assertRegex(note, r"^one worker .* uses log \(of type SimpleQueue\); processes=2 .* 2 times .* own copy")
        self.assertNotIn("processes=False", note)  # with dropout, threads would take turns
        self.assertIn("processes=False runs 2 threads", run(0, **arguments)[0].notes[0])
        self.assertEqual(run(**arguments, threads=1)[0].notes, [])
        with mock.patch.object(parallelism, "note_on_speed", wraps=parallelism.note_on_speed) as called:
            run(**arguments)
        limits, replicas, workers, steps, _ = called.call_args.args
        self.assertEqual(parallelism.note_on_speed(limits, replicas, workers, steps, True), "")  # so short a run

    def test_chosen_workers_have_a_note_on_what_they_lose(self):
        for name, processes_, text in (
            ("step_socket", 2, "uses theirs .* changes in worker processes are lost"),
            ("metric", 2, "may change confusion; changes in worker processes"),
            ("callback_changes_dataset", 2, "may change data, which parallel workers don't see"),
            ("callback_changes_dataset", False, "may change data, which parallel workers don't see"),
        ):
            with self.subTest(name), contextlib.ExitStack() as stack:
                result, _ = run(**CATALOG[name](stack)[0], threads=None if processes_ else 2, processes=processes_)
                self.assertRegex("\n".join(result.notes), text)
