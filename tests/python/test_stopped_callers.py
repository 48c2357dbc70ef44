"""No work outlives its caller or ignores a signal. The oracle is the same work without an interruption."""

import concurrent.futures
import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import time

import pytest
import torch

import consim
from consim._executor import markers

SCENARIO = {"topology": {"family": "ring", "nodes": 2}, "run": {"steps": 2000}}
QUADRATIC = {**SCENARIO, "workload": {"dataset": "quadratic"}}
DATA = torch.eye(4).repeat(500, 1), torch.arange(2000) % 2
TASK = {"model": torch.nn.Linear(4, 2), "loss": torch.nn.functional.cross_entropy, "train": DATA, "test": DATA}

# The worker kills its caller in step 10, and would then need over half an hour for the run.
PROGRAM = f"""
import concurrent.futures, multiprocessing, os, sys, time, consim

class Kills(consim.Callback):
    caller = os.getpid()

    def on_step(self, row):
        if row["step"] == 10:
            os.kill(self.caller, int(sys.argv[2]))
        time.sleep(row["step"] >= 10)

with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context(sys.argv[1])) as pool:
    consim.sweep({QUADRATIC}, axes={{"seed": [1, 2]}}, output_dir="results", executor=pool, callbacks=[Kills()])
"""


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def statuses():
    return [consim.open_result(path).status for path in pathlib.Path("results").glob("*.h5")]


def hashes(folder):
    done = consim.sweep(QUADRATIC, axes={"seed": [1, 2]}, output_dir=folder)
    return {name: one.attributes["trajectory_hash"] for name, one in done.results.items()}


@pytest.mark.parametrize(("method", "number"), [("fork", signal.SIGTERM), ("spawn", signal.SIGKILL)])
def test_the_tasks_of_a_killed_caller_stop_with_checkpoints(method, number):
    program = subprocess.Popen([sys.executable, "-B", "-c", PROGRAM, method, str(int(number))], start_new_session=True)
    try:
        assert program.wait(120) == -number
        deadline = time.monotonic() + 60
        while statuses() != ["interrupted"] and time.monotonic() < deadline:
            time.sleep(0.05)
        assert statuses() == ["interrupted"]
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(program.pid, signal.SIGTERM)  # which lets multiprocessing remove its semaphores
    assert len(list(pathlib.Path("results").glob("*.checkpoint"))) == 1
    assert hashes("results") == hashes("whole")


@pytest.mark.parametrize("content", [b"", b"another machine"])
def test_a_lock_that_a_worker_may_be_unable_to_see_stops_nothing(content):
    pathlib.Path("marker").write_bytes(content)
    markers._remove_after_caller("marker")
    assert pathlib.Path("marker").exists()


def asked_about_exchanges(call):
    class Rule(consim.Rule):
        def exchanges_at(self, step):
            call()
            return [consim.Exchange()]

    return {"scenario": QUADRATIC, "rule": Rule}


def scheduled(call):
    return {
        "scenario": SCENARIO,
        **TASK,
        "optimizer": lambda model: torch.optim.SGD(model.parameters(), 0.1),
        "scheduler": lambda optimizer: torch.optim.lr_scheduler.LambdaLR(optimizer, lambda _: call() or 1),
    }


def read_for_labels(call):
    class Samples(torch.utils.data.Dataset):
        def __len__(self):
            return 2000

        def __getitem__(self, index):
            call()
            return DATA[0][index], index % 2

    by_class = {"partition": {"kind": "dirichlet", "alpha": 1.0}}
    return {"scenario": {**SCENARIO, "workload": by_class}, **TASK, "train": Samples()}


def loaded_for_each_client(call):
    clients = {"cluster": {"clients": 2000}, "algorithm": {"kind": "fedavg"}}
    return {"scenario": {**SCENARIO, **clients}, **TASK, "train": lambda client: call() or DATA}


class Counter:
    """Acts in its 100th call."""

    def __init__(self, action):
        self.calls, self.action = 0, action

    def __call__(self):
        self.calls += 1
        if self.calls == 100:
            self.action()


@pytest.fixture
def handle():
    before = signal.getsignal(signal.SIGTERM)
    yield lambda handler: signal.signal(signal.SIGTERM, handler)
    signal.signal(signal.SIGTERM, before)


@pytest.mark.parametrize("work", [asked_about_exchanges, scheduled, read_for_labels, loaded_for_each_client])
def test_a_signal_ends_a_long_setup(work, handle):
    handle(lambda *_: sys.exit(7))
    counter = Counter(lambda: signal.raise_signal(signal.SIGTERM))
    with pytest.raises(SystemExit, match="7"):
        consim.run(**work(counter), output="a.h5", threads=1)
    assert counter.calls <= 100 + 256  # of 2,000; labels are read in batches of 256
    assert os.listdir() == []


def test_ctrl_c_and_a_handler_that_returns_end_it_too(handle):
    handle(lambda *_: None)
    for number, error in [(signal.SIGINT, KeyboardInterrupt), (signal.SIGTERM, InterruptedError)]:
        counter = Counter(lambda number=number: signal.raise_signal(number))
        with pytest.raises(error):
            consim.run(**asked_about_exchanges(counter))
        assert counter.calls == 100


def test_a_setup_within_a_callback_leaves_the_stopped_run_its_checkpoint():
    class Nested(consim.Callback):
        def on_step(self, row):
            if row["step"] == 5:
                signal.raise_signal(signal.SIGINT)
                consim.estimate(SCENARIO, **{**TASK, "train": [DATA, DATA]})

    with pytest.raises(KeyboardInterrupt):
        consim.run(QUADRATIC, callbacks=[Nested()], output="a.h5")
    assert consim.open_result("a.h5").status == "interrupted"
    assert os.path.exists("a.h5.checkpoint")


def test_a_stopped_sweep_ends_the_setup_of_its_task():
    def stop():
        for marker in pathlib.Path("results").glob(".sweep-*"):
            marker.unlink()
        time.sleep(2)  # a task looks for the marker every 0.1 s

    counter = Counter(stop)
    with concurrent.futures.ThreadPoolExecutor(1) as pool, pytest.warns(consim.ConsimWarning, match="not started"):
        consim.sweep(**asked_about_exchanges(counter), axes={"seed": [1]}, output_dir="results", executor=pool)
    assert counter.calls == 100
