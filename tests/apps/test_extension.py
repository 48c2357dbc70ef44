"""A finished run is extended to more steps. The oracle is the run that was that long from the start."""

import pathlib
import signal
import unittest

import program

SCENARIO = """
topology = { family = "ring", nodes = 8 }
cluster = { step_time = "1 ms", jitter = { kind = "lognormal", sigma = 0.3 } }
workload = { dataset = "quadratic", dimension = 20, heterogeneity = 1.0, steps_per_epoch = 10 }
optimizer = { learning_rate = { peak = 0.05, warmup_steps = 7, schedule = "inverse_sqrt" } }
run = { steps = 47, evaluate_every_steps = 20, record_every_steps = 3 }
output = { extendable = true, models = "all", trace = true }
"""
STRAGGLER = 'cluster.stragglers={ kind = "slowdown", fraction = 0.125, factor = 9.0 }'
SETTINGS = {
    "gossip": [STRAGGLER, "optimizer.momentum=0.9"],
    "within a period": [STRAGGLER, 'algorithm={ kind = "diloco", period = 20 }', "optimizer.kind=adamw"],
    "delayed averages": ['algorithm={ kind = "streaming_diloco", period = 5, fragments = 2, delay = 3 }'],
    "relayed": ["algorithm.kind=relaysgd", "topology.family=path"],
    "asynchronous": [STRAGGLER, "algorithm.kind=ad_psgd"],
    "few measurements": ["algorithm.kind=ad_psgd", "run.measure=recorded", "run.record_every_steps=50"],
    "quorum": [STRAGGLER, 'algorithm={ kind = "allreduce", quorum = 0.75 }'],
    "control": ['algorithm.control={ kind = "adaptive", fraction = 0.7 }'],
    "phases": ['phase=[{ until_epoch = 2, algorithm = { kind = "allreduce" } }, {}]'],
    "churn": ['cluster.members={ kind = "scheduled", list = [{ node = 1, from = 50 }, { node = 4, until = 46 }] }'],
}
OBSTACLES = {
    "cosine": ["optimizer.learning_rate.schedule=cosine"],
    "decay_at": ["optimizer.learning_rate={ decay_at = [0.5] }"],
    "phase.0.until": ["phase=[{ until = 0.5 }, {}]"],
    "phase.1.optimizer": ['phase=[{ until_epoch = 1 }, { optimizer.learning_rate.schedule = "cosine" }]'],
    "end_after_phase": ["phase=[{ until_epoch = 1 }, {}]", "run.end_after_phase=0"],
    "progress": ["algorithm.kind=dpa"],
    "reference": ['algorithm.control={ kind = "fraction_of_max", fraction = 0.6, reference = "pilot" }'],
    "cluster.members": ['cluster.members={ kind = "random", late = 0.25 }'],
}


class Extension(program.ProgramTest):
    def words(self, output: pathlib.Path, *settings: str) -> list[object]:
        return ["run", self.scenario(SCENARIO), "-o", output, *(f"--set={one}" for one in settings)]

    def test_an_extended_run_equals_the_longer_run(self):
        for name, settings in SETTINGS.items():
            with self.subTest(name):
                whole, output = self.folder / f"{name}-whole.h5", self.folder / f"{name}.h5"
                self.run_ok(*self.words(whole, *settings, "run.epochs=7"))
                self.run_ok(*self.words(output, *settings))
                for length in ("run.steps=48", "run.epochs=7"):
                    done = self.run_ok("run", output, "--set", length, "--resume")
                    self.assertNotIn("starts over", done.stderr)
                self.assert_same_result(whole, output)

    def test_an_extension_survives_being_killed(self):
        whole, output = self.folder / "whole.h5", self.folder / "run.h5"
        self.run_ok(*self.words(whole, "run.steps=90"))
        self.run_ok(*self.words(output))
        longer = [*self.words(output, "run.steps=90"), "--resume"]
        # The first rename replaces the result, and the second one the checkpoint for the next extension.
        for moment in ("rename before 1 KILL", "rename after 1 KILL", "rename after 2 KILL"):
            self.assertEqual(program.start(*longer, env=program.with_moment(moment)).wait(500), -signal.SIGKILL)
        self.assertNotIn("starts over", self.run_ok(*longer).stderr)
        self.assert_same_result(whole, output)

    def test_a_run_that_depends_on_its_length_says_so_and_stays_as_it_is(self):
        for cause, settings in OBSTACLES.items():
            with self.subTest(cause):
                output = self.folder / f"{cause}.h5"
                note = self.run_ok(*self.words(output, *settings)).stderr
                self.assertRegex(note, f"output.extendable has no effect, since .*{cause}")
                before = output.read_bytes()
                longer = self.words(output, *settings, "run.steps=60")
                self.assertRegex(self.refused(*longer, "--resume"), f"from 47 to 60 steps, since .*{cause}")
                self.assertEqual(output.read_bytes(), before)
        self.assertEqual(list(self.folder.glob("*.checkpoint")), [])

    def test_other_changes_are_rejected(self):
        output = self.folder / "run.h5"
        self.run_ok(*self.words(output))
        self.refused(*self.words(output, "run.steps=46"), "--resume", says=["run.steps: is 47 in this file"])
        self.refused(*self.words(output, "run.steps=60", "seed=2"), "--resume", says=["seed: is 1 in this file"])
        stop = "run.stop_when.train_loss=1e9"
        self.run_ok(*self.words(output, stop), "--overwrite")
        self.refused(*self.words(output, stop, "run.steps=60"), "--resume", says=["ended early"])

    def test_the_error_for_an_existing_result_says_that_it_can_be_extended(self):
        output = self.folder / "run.h5"
        self.run_ok(*self.words(output))
        self.refused(*self.words(output, "run.steps=60"), says=["--resume extends it"])

    def test_without_the_key_no_state_is_kept_and_the_error_names_it(self):
        output = self.folder / "run.h5"
        self.run_ok(*self.words(output))
        self.run_ok(*self.words(output, "output.extendable=false"), "--overwrite")
        self.assertEqual(list(self.folder.glob("*.checkpoint")), [])
        for key in ("output.extendable=false", "output.extendable=true"):
            self.refused(*self.words(output, key, "run.steps=60"), "--resume", says=["output.extendable = true"])


if __name__ == "__main__":
    unittest.main()
