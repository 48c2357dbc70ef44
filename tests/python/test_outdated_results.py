"""A sweep refuses the results of another numerics version, unless it is told to keep or to repeat them."""

import os
import pathlib
import subprocess
import tempfile
import unittest

import h5py

import consim

SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"dataset": "quadratic"},
    "cluster": {"step_time": "1 ms", "network": {"collective": "ring", "bucket": "0 B"}},
    "run": {"steps": 5},
}
ARMS = {"gossip": {}, "exact": {"algorithm": {"kind": "allreduce", "average": "parameters"}}}


def contents():
    return {path.stem: path.read_bytes() for path in pathlib.Path("out").glob("*.h5")}


def make_old(version, names="*.h5"):
    for path in pathlib.Path("out").glob(names):
        with h5py.File(path, "r+") as file:
            file.attrs.modify("program_numerics", version)
    return contents()


class OutdatedResults(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(folder.name)

    def test_only_the_run_of_another_version_is_refused_kept_or_repeated(self):
        consim.sweep(SCENARIO, arms=ARMS, output_dir="out")
        for version in (99, 15):
            old = make_old(version, "gossip.h5")
            advice = f"gossip.h5 is outdated.* from {version} to .*overwrite=True.*keep_outdated=True"
            with self.assertRaisesRegex(consim.InputError, advice):
                consim.sweep(SCENARIO, arms=ARMS, output_dir="out")
        consim.sweep(SCENARIO, arms=ARMS, output_dir="out", keep_outdated=True)
        self.assertEqual(contents(), old)
        consim.sweep(SCENARIO, arms=ARMS, output_dir="out", overwrite=True)
        self.assertEqual([name for name, now in contents().items() if now != old[name]], ["gossip"])
        self.assertEqual(consim.sweep(SCENARIO, arms=ARMS, output_dir="out").failures, {})

    def test_the_command_does_not_resume_an_outdated_run_either(self):
        def run(*words):
            return subprocess.run([os.environ["CONSIM_PROGRAM"], *words], capture_output=True, text=True)

        pathlib.Path("sweep.toml").write_text('base = "quadratic-ring"\naxes.seed = [1]\n')
        batch = ("batch", "sweep.toml", "-o", "out")
        self.assertEqual(run(*batch).returncode, 0)
        self.assertEqual(run("run", "out/seed=1.toml", "--overwrite", "--until", "0.5").returncode, 0)
        old = make_old(15)
        self.assertRegex(run(*batch).stderr, "is outdated.*--overwrite.*--keep-outdated")
        self.assertEqual(contents(), old)
        self.assertIn("resume", run(*batch, "--keep-outdated", "--dry-run").stdout)
        self.assertIn("start over", run(*batch, "--overwrite", "--dry-run").stdout)
        self.assertEqual([run(*batch, *more).returncode for more in (["--overwrite"], [])], [0, 0])

    def test_a_former_default_is_refused_or_kept_for_further_runs(self):
        scenario = {**SCENARIO, "algorithm": ARMS["exact"]["algorithm"]}
        consim.sweep(scenario, axes={"workload.noise": [1], "seed": [1]}, output_dir="out")
        old = make_old(16)  # whose default was the ring
        scenario["cluster"], axes = {"step_time": "1 ms"}, {"workload.noise": [1, 2], "seed": [1, 2]}
        with self.assertRaisesRegex(consim.InputError, "the default of cluster.network.*keep_outdated=True"):
            consim.sweep(scenario, axes=axes, output_dir="out")
        for _ in range(2):
            kept = consim.sweep(scenario, axes=axes, output_dir="out", keep_outdated=True)
        self.assertEqual(contents()["noise=1,seed=1"], old["noise=1,seed=1"])
        self.assertEqual(len({result.simulated_seconds for result in kept.results.values()}), 1)


if __name__ == "__main__":
    unittest.main()
