"""Where the memory budget comes from, and workloads that exceed it before any node exists."""

import os
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

import consim


def budget(**variables):
    others = {name: value for name, value in os.environ.items() if not name.startswith("SLURM_")}
    with mock.patch.dict(os.environ, {**others, **{f"SLURM_{k}": v for k, v in variables.items()}}, clear=True):
        return consim.estimate("quadratic-ring", set={"run.steps": 1}).budget


class Budget(unittest.TestCase):
    def test_slurm_limits_it_without_a_cgroup(self):
        self.assertEqual(budget(MEM_PER_NODE="900"), 900 << 20)
        self.assertEqual(budget(MEM_PER_NODE="1G"), 1 << 30)
        self.assertEqual(budget(MEM_PER_CPU="300", CPUS_ON_NODE="3", CPUS_PER_TASK="1"), 900 << 20)
        for unlimited in ("0", "", "9" * 30):
            self.assertEqual(budget(MEM_PER_NODE=unlimited), budget())

    def test_generated_data_are_rejected_before_they_are_allocated(self):
        limited = ["sh", "-c", 'ulimit -v 2000000 && exec "$@"', "sh", sys.executable, "-m", "consim"]
        for workload in (
            'dataset = "quadratic"\ndimension = 500000000',
            'dataset = "quadratic"\ndimension = 50000000\nheterogeneity = 1',
            'dataset = "synthetic_images"\nmodel = "mlp"\ntrain_samples = 2700000',
        ):
            with self.subTest(workload), tempfile.TemporaryDirectory() as folder:
                with open(f"{folder}/large.toml", "w") as file:
                    file.write(f'topology = {{ family = "ring", nodes = 8 }}\n[workload]\n{workload}\n')
                done = subprocess.run([*limited, "run", "large.toml"], cwd=folder, capture_output=True, text=True)
                self.assertEqual(done.returncode, 2, done.stderr)
                self.assertIn("for the data and libraries alone", done.stderr)

    def test_too_many_nodes_are_rejected_in_python(self):
        keys = {"topology.nodes": 16_000_000, "run.memory": "1 GB"}
        for function in (consim.run, consim.estimate):
            with self.subTest(function), self.assertRaisesRegex(consim.InputError, "its 16000000 nodes .* is 1 GB"):
                function("timing-ring", set=keys)


if __name__ == "__main__":
    unittest.main()
