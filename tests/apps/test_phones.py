"""docs/phones.py turns FedScale's traces of phones into a cluster."""

import json
import os
import pathlib
import pickle
import subprocess
import sys
import unittest

import numpy
import program

SCRIPT = pathlib.Path(os.environ["CONSIM_SOURCE_DIR"]) / "docs/phones.py"

SCENARIO = """
[topology]
family = "complete"
nodes = 100
[workload]
dataset = "quadratic"
dimension = 1
[algorithm]
kind = "allreduce"
[run]
steps = 3
"""


class Phones(program.ProgramTest):
    def test_a_run_with_traces(self):
        # All phones are alike, so that it doesn't matter which are drawn: 100 ms a sample, there from 2 s to 10 s, and from 70 s on.
        device = {"computation": numpy.float64(100), "communication": 5648.1}
        trace = {"duration": 990, "inactive": [10, 500], "finish_time": 1000, "active": [2, 70], "model": "phone"}
        for name, value in (("client_device_capacity", device), ("client_behave_trace", trace)):
            (self.folder / name).write_bytes(pickle.dumps({client: value for client in range(1, 121)}))
        tables = subprocess.run([sys.executable, SCRIPT], cwd=self.folder, capture_output=True, text=True, check=True)
        scenario = self.scenario(SCENARIO + tables.stdout + 'collective = "ring"\n')
        done = self.run_ok("run", scenario, "-o", self.folder / "phones.h5", "--json")
        # A step computes for 3 · 20 · 100 ms = 6 s. An average takes 198 exchanges of 50 ms and less than 0.1 ms for 8 bytes.
        # The first one ends while all are away again, so the second step begins at 70 s.
        seconds = 70 + 2 * (6 + 198 * 0.05)
        self.assertAlmostEqual(json.loads(done.stdout)["simulated_seconds"], seconds, delta=2 * 198 * 1e-4)


if __name__ == "__main__":
    unittest.main()
