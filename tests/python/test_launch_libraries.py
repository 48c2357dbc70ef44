"""Training libraries under `consim.launch`, with their GPU settings: the table in docs/launch-reference.md."""

import contextlib
import math
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

import pytest
import torch
from environment import IS_CURRENT
from launched import libraries
from numpy.testing import assert_allclose, assert_array_equal

import consim

# The environment of the tests has Accelerate and Transformers, and pins the dependencies that these share with them.
PACKAGES = (
    "lightning==2.6.6 lightning-utilities torchmetrics deepspeed==0.20.4 einops hjson msgpack ninja py-cpuinfo "
    "torchtitan==0.2.2 torchdata tomli tyro docstring_parser typeguard datasets==5.2.0 dill==0.4.1 pyarrow "
    "multiprocess==0.70.19 aiohttp aiohappyeyeballs aiosignal attrs frozenlist multidict propcache yarl"
)
NEED_GPUS = {"accelerate_fsdp", "trainer_fsdp"}  # with gloo, these silently use DDP
SHARDED = {*NEED_GPUS, "zero_3"}


@pytest.fixture(scope="module")
def environment():
    folder = os.path.join(sys.prefix, "launched-libraries")
    if not os.path.exists(marker := os.path.join(folder, "installed")) or open(marker).read() != PACKAGES:
        pip = ["/usr/bin/python3", "-m", "pip", "install", "--quiet", "--no-deps", "--no-compile", "--upgrade"]
        subprocess.run([*pip, "--target", folder, *PACKAGES.split()], check=True)
        with open(marker, "w") as file:
            file.write(PACKAGES)
    return {**os.environ, "PYTHONPATH": os.pathsep.join([*sys.path, folder]), "HF_HOME": "cache"}


# With unittest's decorator, pytest 7 would still run the fixture, which installs packages.
@pytest.mark.skipif(not IS_CURRENT, reason="needs a current PyTorch")
class Libraries(unittest.TestCase):
    @pytest.fixture(autouse=True)
    def use(self, environment):
        self.environment = environment

    def launch(self, name):
        with open("cluster.toml", "w") as file:
            file.write("topology.nodes = 2")
        words = [sys.executable, "-m", "consim", "launch", "cluster.toml", "-o", f"{name}.h5", libraries.__file__, name]
        done = subprocess.run(words, env=self.environment, capture_output=True, text=True, timeout=600)
        self.assertEqual(done.returncode, 0, done.stderr)
        return consim.open_result(f"{name}.h5"), done.stdout + done.stderr

    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))

    def parameters(self):
        """Returns and removes what the ranks have saved."""
        files = [pathlib.Path(f"{rank}.pt") for rank in range(libraries.RANKS)]
        rows = torch.stack([torch.load(one) for one in files])
        for one in files:
            one.unlink()
        return rows

    def with_gloo(self, name):
        words = [sys.executable, "-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1"]
        words += [f"--nproc-per-node={libraries.RANKS}", libraries.__file__, name]
        on_cpu = {"CUDA_VISIBLE_DEVICES": "", "ACCELERATE_USE_CPU": "true", "DS_ACCELERATOR": "cpu"}
        done = subprocess.run(words, env={**self.environment, **on_cpu}, capture_output=True, text=True, timeout=600)
        self.assertEqual(done.returncode, 0, done.stderr)
        return self.parameters()

    def test_each_equals_gloo_and_gradient_descent_on_the_global_batch(self):
        for name in sorted(libraries.PROGRAMS.keys() - {"torchtitan"}):
            with self.subTest(name):
                result, _ = self.launch(name)
                rows = self.parameters()
                # Float32 sums in another order: each of three steps may round a parameter below 1 by about 1e-7.
                assert_allclose(rows, libraries.reference().expand_as(rows), atol=1e-6)
                if name not in NEED_GPUS:
                    assert_array_equal(rows, self.with_gloo(name))  # a sum of two numbers has no order
                distance = float((rows - rows.mean(0)).square().sum(1).mean().sqrt())
                distances = result.steps.consensus_distance
                if name == "zero_3":  # whose parameters are whole after some forward passes
                    distances = distances.fillna(distance)
                assert_array_equal(distances, [math.nan if name in NEED_GPUS else distance] * libraries.STEPS)
                self.assertEqual(any("sharded" in one for one in result.notes), name in SHARDED)

    def test_torchtitan_has_the_losses_that_it_logs(self):
        result, printed = self.launch("torchtitan")
        logged = dict(re.findall(r"step: +(\d+) .*?loss: +([\d.]+)", printed))
        # It divides by the tokens of all ranks, and prints five decimals.
        assert_allclose(libraries.RANKS * result.steps.train_loss, list(map(float, logged.values())), atol=2e-5)
        self.assertIn("divided by a sum over the ranks", "".join(result.notes))
        self.assertEqual(list(result.steps.consensus_distance.isna()), [True] * libraries.STEPS)


if __name__ == "__main__":
    unittest.main()
