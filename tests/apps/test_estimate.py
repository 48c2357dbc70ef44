"""What `consim estimate` predicts, beside what runs need."""

import json
import os
import signal
import subprocess
import unittest

import program

SWEEP = """
base = "scenario.toml"
[axes]
seed = [1, 2, 3]
[[arms]]
name = "free"
set = { phase = [{ until = 0.5 }, {}] }
[[arms]]
name = "kept"
set = { phase = [{ until = 0.5, algorithm.control = { kind = "fraction_of_max", fraction = 0.5, reference = "arm:free" } }, {}] }
"""

BRANCHES = """
base = "scenario.toml"
set = { phase = [{ until = 0.75 }, {}] }
axes = { seed = [1, 2] }
arms = [
  { name = "first" },
  { name = "second", set = { phase.1.algorithm.gossip_rounds = 2 } },
  { name = "half", set = { phase.1.algorithm.control = { kind = "fraction_of_max", fraction = 0.5, reference = "pilot" } } },
  { name = "tenth", set = { phase.1.algorithm.control = { kind = "fraction_of_max", fraction = 0.1, reference = "pilot" } } },
]
"""


class Estimate(program.ProgramTest):
    def setUp(self):
        super().setUp()
        self.temporary = self.folder / "temporary"
        self.temporary.mkdir()
        self.environment = {**os.environ, "TMPDIR": str(self.temporary)}

    def estimate(self, *arguments):
        done = program.consim("estimate", *arguments, "--json", env=self.environment, cwd=self.folder)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(list(self.temporary.iterdir()), [])
        return json.loads(done.stdout)

    def test_disk_and_memory_are_those_of_the_run(self):
        scenario, output = self.scenario(program.QUADRATIC.replace("epochs = 40", "epochs = 450")), self.folder / "x.h5"
        predicted = self.estimate(scenario, "--threads", "1")["kinds"][0]
        process = program.start("run", scenario, "-o", output, "--threads", "1")
        checkpoint = output.with_name("x.h5.checkpoint")
        self.assertTrue(program.wait_for(checkpoint.exists, process))
        disk = checkpoint.stat().st_size
        _, process.returncode, usage = os.wait4(process.pid, 0)
        self.assertEqual(process.returncode, 0)
        disk += output.stat().st_size
        # Tables grow by whole chunks, of which the prediction knows the first ones.
        self.assertAlmostEqual(predicted["disk"] / disk, 1, delta=0.3)
        # The program itself takes more than the nodes' numbers, in both.
        self.assertAlmostEqual(predicted["memory"] / (1024 * usage.ru_maxrss), 1, delta=0.3)
        self.assertEqual(predicted["steps"], 450 * 50)
        self.assertGreater(predicted["seconds"], 2)  # the trial took so long

    def test_a_sweep_is_the_sum_of_its_runs(self):
        scenario = self.scenario(program.QUADRATIC.replace("epochs = 40", "epochs = 2"))
        (self.folder / "sweep.toml").write_text(SWEEP)
        answer = self.estimate("sweep.toml", scenario)
        self.assertEqual([(kind["name"], kind["runs"]) for kind in answer["kinds"]], [("free", 3), ("kept", 3), ("quadratic", 1)])
        self.assertEqual(answer["runs"], 7)
        for key in ("seconds", "disk"):
            self.assertAlmostEqual(answer[key], sum(kind["runs"] * kind[key] for kind in answer["kinds"]), places=6)  # rounding
        text = program.consim("estimate", "sweep.toml", cwd=self.folder, env=self.environment).stdout
        self.assertIn("\n6 runs: ", text)

    def test_shared_phases_are_saved(self):
        self.scenario(program.QUADRATIC.replace("epochs = 40", "epochs = 2"))
        (self.folder / "sweep.toml").write_text(BRANCHES)
        # Each arm's saved share of its own steps and its pilot's. "second" takes three quarters from "first". The pilot of
        # "half" does too, so both it and the run train a quarter instead of 1.25 runs. "tenth" also copies that pilot.
        shares = {"first": 0, "second": 0.75, "half": 0.75 / 1.25, "tenth": 1 / 1.25}
        answer = self.estimate("sweep.toml")
        expected = sum(2 * shares[kind["name"]] * kind["seconds"] for kind in answer["kinds"])
        self.assertAlmostEqual(answer["saved_seconds"] / expected, 1, places=12)  # rounding
        self.assertIn("trains shared phases only once", self.run_ok("estimate", self.folder / "sweep.toml").stdout)
        self.assertEqual(self.estimate("sweep.toml", "--only", "second")["saved_seconds"], 0)

    def test_set_and_only_describe_the_runs_as_in_a_batch(self):
        scenario = self.scenario(program.QUADRATIC)
        (self.folder / "sweep.toml").write_text(SWEEP)
        kinds = self.estimate("sweep.toml", "--only", "kept,seed=2", "--set", "run.epochs=2")["kinds"]
        self.assertEqual([(kind["name"], kind["runs"], kind["steps"]) for kind in kinds], [("free", 1, 100), ("kept", 1, 100)])
        self.assertEqual(self.estimate(scenario, "--set", "run.epochs=3")["kinds"][0]["steps"], 150)
        self.refused("estimate", scenario, "--only", "kept", says=["--only", "is not a sweep"])
        self.refused("estimate", self.folder / "sweep.toml", "--only", "kep", says=["kep"])

    def test_a_signal_ends_it_and_leaves_nothing(self):
        scenario = self.scenario(program.QUADRATIC.replace("epochs = 40", "epochs = 4000"))
        process = subprocess.Popen([program.PROGRAM, "estimate", str(scenario)], env=self.environment, stdout=subprocess.DEVNULL)
        self.assertTrue(program.wait_for(lambda: any(self.temporary.rglob("trial.h5")), process))
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(60), 128 + signal.SIGINT)
        self.assertEqual(list(self.temporary.iterdir()), [])

    def test_wrong_input_is_told(self):
        self.refused("estimate", self.folder / "none.toml", says=["none.toml"])
        self.refused("estimate", self.scenario("[topology]\nfamily = 3\n"), says=["scenario.toml:2:10: topology.family"])


if __name__ == "__main__":
    unittest.main()
