"""The package on a cluster: on a file system without locks, and in a job that owns a single core."""

import errno
import os
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

import consim

SCENARIO = {"topology": {"family": "ring", "nodes": 4}, "workload": {"dataset": "quadratic"}, "run": {"steps": 10}}

PROGRAM = f"""
import consim

result = consim.run({SCENARIO}, output="a.h5")
sweep = consim.sweep({SCENARIO}, axes={{"seed": [1, 2]}}, output_dir="sweep")
print(result.status, result.steps.step.max(), int(result.dataset("steps").step.max()), *sweep.table().status)
"""


class Clusters(unittest.TestCase):
    def test_runs_and_sweeps_work_without_locks_and_say_so(self):
        # HDF5 tolerates ENOSYS by itself, but not the error of NFS.
        environment = {name: value for name, value in os.environ.items() if name != "HDF5_USE_FILE_LOCKING"}
        environment.update(LD_PRELOAD=os.environ["CONSIM_NO_LOCKS_LIBRARY"], CONSIM_LOCK_ERROR=str(errno.ENOLCK))
        with tempfile.TemporaryDirectory() as folder:
            command = [sys.executable, "-B", "-c", PROGRAM]
            done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)
        self.assertEqual(done.stdout, "complete 10 10 complete complete\n", done.stderr)
        self.assertEqual(done.stderr.count("doesn't support locks"), 3, done.stderr)  # the run, the sweep and its runs

    def test_a_job_of_one_core_gets_one_thread(self):
        with mock.patch.dict(os.environ, SLURM_CPUS_PER_TASK="1"):
            self.assertEqual(consim.run(SCENARIO).attributes["threads"], 1)


if __name__ == "__main__":
    unittest.main()
