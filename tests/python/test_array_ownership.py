"""Arrays from the engine stay valid after the run, wherever Python keeps them."""

import gc
import multiprocessing
import os
import sys
import tempfile
import traceback
import unittest

import numpy
import torch
from environment import DEVICE, forks
from torch import nn

import consim

X, Y = torch.randn(32, 800), torch.arange(32) % 2
SCENARIO = {"topology": {"family": "ring", "nodes": 4}, "workload": {"batch_size": 2}, "run": {"steps": 4}}
BACKENDS = sorted({"host", DEVICE["backend"]})


def run(labels=Y, **arguments):
    """A row has over 2 MiB, so it is mapped by itself, and reading it crashes once it is freed."""
    model = nn.Sequential(nn.Linear(800, 700), nn.BatchNorm1d(700), nn.Linear(700, 2))
    return consim.run(SCENARIO, model=model, loss=nn.CrossEntropyLoss(), train=(X, labels), test=(X, Y), **arguments)


def arrays_in(value):
    if isinstance(value, (list, tuple)):
        return [array for one in value for array in arrays_in(one)]
    return [value] if isinstance(value, numpy.ndarray) else []


def failure(**arguments):
    """Returns the error of a run with a label that the model has no class for."""
    labels = Y.clone()
    labels[-3] = 7
    try:
        run(labels, set={"run.train_samples_evaluated": 0}, **arguments)
    except IndexError as error:
        return error
    raise AssertionError("the run didn't fail")


class Ownership(unittest.TestCase):
    def assert_valid(self, arrays):
        """Freed memory would crash, or be reused by another run."""
        self.assertGreater(max(array.nbytes for array in arrays), 2 << 20)
        gc.collect()
        before = [hash(array.tobytes()) for array in arrays]
        run(threads=1)
        self.assertEqual([hash(array.tobytes()) for array in arrays], before)
        if (child := os.fork()) == 0:
            os._exit([hash(array.tobytes()) for array in arrays] != before)
        self.assertEqual(os.waitpid(child, 0)[1], 0)

    def test_a_traceback_keeps_its_variables(self):
        for backend in BACKENDS:
            frames = traceback.walk_tb(failure(backend=backend, threads=1).__traceback__)
            values = [value for frame, _ in frames for value in frame.f_locals.values()]
            self.assertIn("array(", repr(values))
            self.assert_valid(arrays_in(values))

    @forks
    def test_a_traceback_keeps_no_worker_process(self):
        before = set(multiprocessing.active_children())
        error = failure(processes=2)
        self.assertLessEqual(set(multiprocessing.active_children()), before, error)

    def test_every_array_that_the_engine_passes_can_be_kept(self):
        def keep(frame, event, _):
            if event == "call" and frame.f_back.f_globals.get("__name__") == "consim.runs":
                kept.extend(arrays_in(list(frame.f_locals.values())))

        for backend in BACKENDS:
            kept = []
            with tempfile.TemporaryDirectory() as folder:
                sys.setprofile(keep)
                try:
                    run(backend=backend, threads=1, set={"run.scratch": folder})
                finally:
                    sys.setprofile(None)
            self.assert_valid(kept)
            kept.clear()
            with open("/proc/self/maps") as maps:
                self.assertNotIn(folder, maps.read())  # the last array has freed the rows


if __name__ == "__main__":
    unittest.main()
