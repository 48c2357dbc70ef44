"""A scratch folder changes no result, and run.measure only what it says."""

import os
import pathlib
import re
import unittest

import h5py
import numpy
import program

SCENARIO = """
topology = { family = "ring", nodes = 5 }
workload = { dataset = "quadratic", dimension = 1500, noise = 0.1, heterogeneity = 1.0, steps_per_epoch = 13 }
algorithm = { kind = "diloco", period = 10 }
optimizer = { kind = "adamw", learning_rate = 0.01 }
run = { epochs = 10, record_every_steps = 20, evaluate_every_epochs = 4, checkpoint_every_epochs = 1 }
output = { models = "all" }
[cluster]
step_time = "1 ms"
jitter = { kind = "lognormal", sigma = 0.3 }
stragglers = { kind = "slowdown", fraction = 0.2, factor = 3 }
"""
RECORDED = ("--set", "run.measure=recorded")
ALGORITHMS = ["diloco', period=10", "diloco', period=10, quorum=0.8", "local_sgd', period=7", "dsgd'", "ad_psgd'"]


def datasets(path):
    """All arrays except the scenario's text, the maxima over all steps, and the checksums that cover them."""
    found = {}

    def visit(name, item):
        if isinstance(item, h5py.Dataset) and item.dtype.kind in "fi" and not re.search("max_consensus|checksum", name):
            found[name] = numpy.asarray(item).tobytes()

    with h5py.File(path) as file:
        file.visititems(visit)
    return found


class Scratch(program.ProgramTest):
    def result(self, name, *words):
        self.run_ok("run", self.scenario(SCENARIO), *words, "-o", self.folder / name, "--overwrite")
        return self.folder / name

    def test_results_are_those_of_a_run_in_ram_that_measures_every_step(self):
        scratch = ("--set", f"run.scratch={self.folder / 'scratch'}")
        for kind in ALGORITHMS:
            with self.subTest(kind):
                algorithm = ("--set", f"algorithm={{kind='{kind}}}")
                expected = datasets(self.result("plain.h5", *algorithm))
                self.assertIn("steps/update_norm", expected)
                for more in (scratch, RECORDED, scratch + RECORDED):
                    found = datasets(self.result("other.h5", *algorithm, *more))
                    self.assertEqual([name for name in expected if found[name] != expected[name]], [], more)
        self.assertEqual(list((self.folder / "scratch").iterdir()), [])

    def test_a_killed_run_leaves_no_file_and_resumes_with_or_without_the_folder(self):
        whole, output = self.result("whole.h5", *RECORDED), self.folder / "killed.h5"
        words = [self.scenario(SCENARIO), *RECORDED, "-o", output]
        self.stopped(*words, "--set", f"run.scratch={self.folder / 'scratch'}", signal_name="KILL")
        self.assertEqual(list((self.folder / "scratch").iterdir()), [])
        self.run_ok("run", *words, "--resume")
        self.assertEqual(datasets(output), datasets(whole))

    def test_the_state_is_mapped_from_the_folder(self):
        words = ["run", self.scenario(SCENARIO), "--set", f"run.scratch={self.folder / 'scratch'}"]
        process = program.start(*words, "-o", self.folder / "x.h5", env=program.with_moment("rename after 2 STOP"))
        try:
            os.waitpid(process.pid, os.WUNTRACED)
            self.assertIn(str(self.folder / "scratch"), pathlib.Path(f"/proc/{process.pid}/maps").read_text())
        finally:
            process.kill()
            process.wait()

    def test_the_maximum_covers_only_measured_steps(self):
        def maximum(*words):
            with h5py.File(self.result("x.h5", "--set", "algorithm.period=7", *words)) as file:
                return file["steps/max_consensus_distance"][:]

        every, recorded = maximum(), maximum(*RECORDED)
        self.assertTrue((recorded <= every).all() and (recorded < every).any())

    def test_a_folder_that_is_a_file_is_rejected(self):
        scenario = self.scenario(SCENARIO)
        self.refused(
            "run", scenario, "--set", f"run.scratch={scenario}", "-o", self.folder / "x.h5", says=["run.scratch"]
        )

    def test_control_needs_all_steps(self):
        control = "algorithm={control={kind='target', distance=0.1}}"
        self.refused("validate", self.scenario(SCENARIO), *RECORDED, "--set", control, says=["run.measure"])


if __name__ == "__main__":
    unittest.main()
