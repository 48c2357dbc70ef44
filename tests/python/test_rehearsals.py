"""A step's records have one entry for each node and step, as in a plain loop, which is the oracle."""

import collections
import contextlib
import csv
import io
import linecache
import logging
import os
import pathlib
import types
import warnings
from unittest import mock

import numpy
import pytest
import torch
from environment import current
from torch import nn
from torch.nn import functional as F

import consim

SCENARIO = {"topology": {"family": "ring", "nodes": 3}, "workload": {"batch_size": 4}, "run": {"steps": 5}}
X = torch.randn(96, 4, generator=torch.Generator().manual_seed(0))
DATA = X, (X[:, 0] > 0).long()
CALLS = 3 * 5
RECORDERS = {}
calls = 0


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        yield


def recorder(make):
    """`make(stack)` returns a function that records a number, and one that counts the records."""
    RECORDERS[make.__name__] = make
    return make


def lines(path="log"):
    return len(pathlib.Path(path).read_text().splitlines())


@recorder
def file_by_path(stack):
    def record(value):
        with open("log", "a") as file:
            print(value, file=file)

    return record, lines


@recorder
def table(stack):
    writer = csv.writer(stack.enter_context(open("log", "w", buffering=1)))
    return lambda value: writer.writerow([value]), lines


@recorder
def terminal(stack):
    stream = stack.enter_context(contextlib.redirect_stdout(io.StringIO()))
    return print, lambda: stream.getvalue().count("\n")


@recorder
def logger(stack):
    logging.getLogger("steps").addHandler(handler := logging.FileHandler("log"))
    stack.callback(handler.close)
    stack.callback(logging.getLogger("steps").removeHandler, handler)
    return lambda value: logging.getLogger("steps").warning("%f", value), lines


@recorder
def long_list(stack):
    log = [0] * 20_000
    return log.append, lambda: len(log) - 20_000


@recorder
def history(stack):
    log = collections.defaultdict(list)
    return lambda value: log["loss"].append(value), lambda: len(log["loss"])


@recorder
def global_counter(stack):
    def record(value):
        global calls
        calls += 1

    before = calls
    return record, lambda: calls - before


@recorder
def arrays(stack):
    tensor, array = torch.zeros(()), numpy.zeros(1)
    return lambda value: (tensor.add_(1), numpy.add.at(array, 0, 1)), lambda: (tensor.item() + array[0]) / 2


@recorder
def own_logger(stack):
    class Logger:
        def __init__(self):
            self.count, self.file = 0, stack.enter_context(open("log", "w", buffering=1))

        def log(self, value):
            self.count += 1
            self.file.write(f"{self.count}\n")

    own = Logger()
    return own.log, lambda: (own.count + lines()) / 2


@recorder
def setup_on_first_use(stack):
    state = types.SimpleNamespace(file=None, is_ready=False)

    def write_header():
        state.file.write("loss\n")

    def record(value):
        if not state.is_ready:
            os.mkdir("logs")
            state.is_ready = True
        if state.file is None:
            state.file = stack.enter_context(open("logs/log", "a", buffering=1))
            write_header()
        state.is_ready and print(value, file=state.file)

    return record, lambda: lines("logs/log") - 1


@recorder
def object_of_a_library(stack):
    norm = nn.BatchNorm1d(4)
    return lambda value: norm(X), lambda: norm.num_batches_tracked.item()


@recorder
def mocked(stack):
    spy = mock.Mock()
    return spy, lambda: spy.call_count


def step_with(record):
    def step(model, batch):
        loss = F.cross_entropy(model(batch[0]), batch[1])
        if model.training:
            record(loss.item())
        return loss

    return step


def task(**given):
    torch.manual_seed(0)
    model = nn.Sequential(nn.Linear(4, 4), nn.BatchNorm1d(4), nn.Dropout(0.1), nn.Linear(4, 2))
    return {"model": model, "train": DATA, "test": DATA, "progress": False, **given}


@pytest.mark.parametrize("name", RECORDERS)
def test_each_node_and_step_leaves_one_record(name):
    with contextlib.ExitStack() as stack:
        record, count = RECORDERS[name](stack)
        result = consim.run(SCENARIO, **task(step=step_with(record)))
        assert count() == CALLS
    quiet = consim.run(SCENARIO, **task(step=step_with(float)))
    assert result.steps.train_loss.equals(quiet.steps.train_loss)


@pytest.mark.parametrize(
    "given, expected",
    [
        ({"optimizer": lambda model: torch.optim.Adam(model.parameters())}, CALLS),
        ({"set": {"run.estimates": "always", "run.batch_norm_statistics": "recompute"}}, CALLS),
        ({"set": {"workload.micro_batch_size": 2}}, 2 * CALLS),
        ({"set": {"run.timing_only": True}}, 0),
        ({"set": {"topology.nodes": 16}, "model": nn.Linear(4, 2)}, 16 * 5),  # which could share one call
    ],
    ids=["optimizer", "estimates", "micro-batches", "timing", "many nodes"],
)
def test_nothing_else_that_calls_the_step_leaves_one(given, expected):
    log = []

    def record(value):
        log.append(value)
        print(value, file=stream)

    stream = io.StringIO()
    consim.run(SCENARIO, **task(step=step_with(record), **given))
    assert (len(log), stream.getvalue().count("\n")) == (expected, expected)


def test_the_records_are_the_losses_of_the_run():
    log = []
    result = consim.run(SCENARIO, **task(step=step_with(log.append)))
    # The engine adds the same three float32 numbers in double precision.
    numpy.testing.assert_allclose(numpy.reshape(log, (5, 3)).mean(1), result.steps.train_loss, rtol=1e-12)


def test_checking_stored_runs_leaves_none():
    def step(model, batch):
        weight = torch.full((), 3.0)
        torch.log(weight, out=weight)  # which is no logging
        if model.training:
            append(0)
            with open("status", "w") as file:
                file.write("training")
        return weight * F.cross_entropy(model(batch[0]), batch[1])

    append, count = file_by_path(None)
    for _ in range(2):
        consim.sweep(SCENARIO, axes={"seed": [1, 2]}, output_dir="out", resume=True, **task(step=step))
        assert (count(), pathlib.Path("status").read_text()) == (2 * CALLS, "training")


def test_a_forward_pass_and_a_cell_of_a_notebook_are_covered(monkeypatch):
    cell = "import logging\nclass Net(nn.Linear):\n def forward(self, x):\n  if self.training:\n"
    cell += "   logging.debug('step')\n   print('step', file=stream)\n  return super().forward(x)\n"
    names = {"__name__": "__main__", "nn": nn, "stream": io.StringIO()}
    monkeypatch.setitem(linecache.cache, "cell-1", (0, None, cell.splitlines(True), "cell-1"))
    for statement in ("import logging", "\n" + cell.partition("\n")[2]):  # as IPython compiles them
        exec(compile(statement, "cell-1", "exec"), names)
    code = names["Net"].forward.__code__
    consim.run(SCENARIO, **task(model=names["Net"](4, 2), loss=F.cross_entropy))
    assert (names["stream"].getvalue().count("\n"), names["Net"].forward.__code__ is code) == (CALLS, True)


def test_a_step_may_read_what_it_writes():
    def through(target, rewind):
        def step(model, batch):
            torch.save(batch[0], target())
            return F.cross_entropy(model(torch.load(rewind())), batch[1])

        return consim.run(SCENARIO, **task(step=step)).summary["trajectory_hash"]

    state = types.SimpleNamespace(buffer=None)
    in_memory = through(
        lambda: setattr(state, "buffer", io.BytesIO()) or state.buffer, lambda: io.BytesIO(state.buffer.getvalue())
    )
    plain = consim.run(SCENARIO, **task(loss=F.cross_entropy)).summary["trajectory_hash"]
    assert in_memory == through(lambda: "batch.pt", lambda: "batch.pt") == plain


@current
def test_tensorboard_gets_one_event_for_each():
    from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
    from torch.utils.tensorboard import SummaryWriter

    with SummaryWriter("board") as writer:
        consim.run(SCENARIO, **task(step=step_with(lambda value: writer.add_scalar("loss", value))))
    assert len(EventAccumulator("board").Reload().Scalars("loss")) == CALLS
