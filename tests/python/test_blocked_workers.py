"""A blocked worker is reported, a second Ctrl-C ends its run, and no worker process outlives the caller."""

import contextlib
import os
import queue
import signal
import subprocess
import sys
import threading
import unittest

from environment import forks

# Each case prints "blocked" when the run has reported a worker, and "ended" after the KeyboardInterrupt. Then it trains
# again, as a notebook would.
PROGRAM = """
import concurrent.futures, multiprocessing, tempfile, os, signal, socket, sys, threading, time, warnings
import torch, consim
from torch import nn
from torch.nn import functional as F
from consim._gradients import watchdog

signal.signal(signal.SIGINT, signal.default_int_handler)
watchdog.BLOCKED_SECONDS = 0.5
warnings.showwarning = lambda text, *_: "wait_for_data" in str(text) and print("blocked", text, flush=True)
warnings.simplefilter("always")
torch.manual_seed(0)
x = torch.randn(64, 4)
y = (x[:, 0] > 0).long()
model = nn.Sequential(nn.Linear(4, 8), nn.Dropout(0.1), nn.Linear(8, 2))
SCENARIO = {"topology": {"family": "ring", "nodes": 4}, "workload": {"batch_size": 4}, "run": {"steps": 4}}
silent, _ = socket.socketpair()
reads = iter(range(10**6))


def wait_for_data():
    silent.recv(1)


def step(model, batch, context):
    if model.training and context.step == 2:
        wait_for_data()
    return F.cross_entropy(model(batch[0]), batch[1])


class Samples(torch.utils.data.Dataset):
    def __len__(self):
        return len(x)

    def __getitem__(self, index):
        if next(reads) > 60:
            wait_for_data()
        return x[index], y[index]


def train(pool=False, **arguments):
    given = {"step": step} if "train" not in arguments else {"loss": F.cross_entropy}
    given = {"model": model, "train": (x, y), "test": (x, y), "progress": False, **given, **arguments}
    if pool:
        with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as executor:
            with tempfile.TemporaryDirectory() as folder:
                consim.sweep(SCENARIO, axes={"seed": [1]}, output_dir=folder, executor=executor, **given)
    return consim.run(SCENARIO, **given).summary["trajectory_hash"]


expected = train(train=(x, y), threads=1)
for case in sys.argv[1:]:
    reads = iter(range(10**6))
    try:
        train(**eval(case))
    except KeyboardInterrupt:
        is_same = train(train=(x, y), threads=2, processes=False) == expected
        print("ended", len(multiprocessing.active_children()), is_same, flush=True)
"""


class Program:
    def __init__(self, test, *cases):
        command = [sys.executable, "-c", PROGRAM, *cases]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True, start_new_session=True)
        self._lines = queue.SimpleQueue()
        self.reader = threading.Thread(target=lambda: list(map(self._lines.put, self.process.stdout)), daemon=True)
        self.reader.start()
        test.addCleanup(self.close)

    def line(self, start, timeout=300):
        while not (line := self._lines.get(timeout=timeout)).startswith(start):
            pass
        return line

    def interrupt_twice(self):
        """Signals within a second count as one. The pause leaves room for a slow delivery of the first."""
        self.process.send_signal(signal.SIGINT)
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(3)
        self.process.send_signal(signal.SIGINT)

    def close(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self.reader.join()
        self.process.stdout.close()


class Blocked(unittest.TestCase):
    def assert_reported_and_ended(self, *cases):
        program = Program(self, *cases)
        for case in cases:
            with self.subTest(case):
                self.assertRegex(program.line("blocked"), r"for a minute in wait_for_data \(<string>, line 22\)")
                program.interrupt_twice()
                self.assertEqual(program.line("ended"), "ended 0 True\n")
        self.assertEqual(program.process.wait(), 0)

    def test_the_calling_thread_and_other_threads(self):
        self.assert_reported_and_ended("dict(threads=2)", "dict(threads=3, processes=False)")

    @forks
    def test_worker_processes_and_the_threads_that_read_for_them(self):
        self.assert_reported_and_ended("dict(processes=2)", "dict(threads=2, train=Samples())")

    @forks
    def test_blocked_worker_processes_end_with_a_killed_caller(self):
        program = Program(self, "dict(processes=2)")
        program.line("blocked")
        program.process.kill()
        program.reader.join(60)
        self.assertFalse(program.reader.is_alive())  # the workers hold the pipe open for as long as they live

    @forks
    def test_a_run_on_a_process_pool(self):
        self.assert_reported_and_ended("dict(pool=True)")
