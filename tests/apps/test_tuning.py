"""Sweeps that tune: trial runs choose values, and the points run with them."""

import json
import signal
import unittest

import program
from program import consim, h5py, numpy

SWEEP = """
base = "scenario.toml"
[set]
run.epochs = 4
run.evaluate_every_epochs = 4
[axes]
seed = [1, 2]
[[arms]]
name = "ring"
[[arms]]
name = "star"
set = { topology.family = "star" }
tune = { optimizer.learning_rate = [0.002, 1000.0, 0.004] }
[tune]
seeds = [11, 12]
lowest = "train_loss"
set = { run.epochs = 3 }
[tune.axes]
optimizer.learning_rate = [0.001, 0.02, 0.6]
"""


class TuningTest(program.ProgramTest):
    def setUp(self):
        super().setUp()
        self.scenario(program.QUADRATIC.replace("dimension = 3000", "dimension = 100\ninitial = 10.0"))
        self.out = self.folder / "out"

    def batch(self, text=SWEEP, *options, code=0):
        sweep = self.folder / "sweep.toml"
        sweep.write_text(text)
        done = consim("batch", sweep, "--output-dir", self.out, "--json", *options)
        self.assertEqual(done.returncode, code, done.stderr + done.stdout)
        return json.loads(done.stdout) if code == 0 else done.stderr


class Tuning(TuningTest):
    def loss(self, name, rate):
        values = []
        for seed in (11, 12):
            with h5py.File(self.out / f"trials/{name},learning_rate={rate},seed={seed}.h5") as file:
                self.assertEqual(file["steps/epoch"][-1], 3)  # tune.set
                values.append(file["steps/train_loss"][-1])
        return numpy.mean(values)

    def test_points_run_with_the_values_that_were_best(self):
        answer = self.batch()
        ring, star = answer["tuned"]
        best = min((0.001, 0.02, 0.6), key=lambda rate: self.loss("ring", rate))
        self.assertEqual((ring["name"], ring["best"]), ("ring", f"optimizer.learning_rate = {best}"))
        self.assertEqual(len(answer["points"]), 4)
        alone = self.folder / "alone.h5"
        self.run_ok(
            "run",
            self.folder / "scenario.toml",
            "--set",
            f"optimizer.learning_rate={best}",
            "--set",
            "run.epochs=4",
            "--set",
            "run.evaluate_every_epochs=4",
            "--set",
            "seed=2",
            "--set",
            "output.models=none",
            "-o",
            alone,
        )
        self.assert_same_result(alone, self.out / f"ring,learning_rate={best},seed=2.h5")
        # The rate of 1000 diverges, so 0.004 isn't the greatest that was tried.
        self.assertEqual((star["best"], star["at_border"]), ("optimizer.learning_rate = 0.004", []))
        self.assertIsNone(star["tried"][1]["mean"])
        self.assertEqual({point["action"] for point in self.batch()["points"]}, {"skip"})
        plan = self.batch(SWEEP, "--dry-run")
        self.assertEqual({point["action"] for point in plan["points"]}, {"skip"})
        self.assertEqual({point["action"] for point in plan["trials"]["points"]}, {"skip", "keep"})  # one has diverged

    def test_arms_can_run_one_after_another(self):
        for arm in ("star", "ring"):
            self.assertEqual([one["name"] for one in self.batch(SWEEP, "--only", arm)["tuned"]], [arm])
        self.assertEqual([one["name"] for one in json.loads((self.out / "tuning.json").read_text())], ["ring", "star"])
        self.assertEqual({point["action"] for point in self.batch()["points"]}, {"skip"})

    def test_an_arm_whose_trials_have_all_diverged_leaves_the_others_to_be_planned(self):
        sweep = SWEEP.replace("[0.002, 1000.0, 0.004]", "[1000.0, 2000.0]")
        self.batch(sweep, "--only", "star", code=2)
        self.assertEqual(len(self.batch(sweep, "--dry-run")["points"]), 4)

    def test_a_tuned_key_can_not_be_set(self):
        self.assertIn(
            "optimizer.learning_rate: is tuned by the sweep",
            self.batch(SWEEP, "--set", "optimizer.learning_rate=0.3", code=2),
        )

    def test_more_values_are_added_to_those_that_are_there(self):
        self.batch(SWEEP.replace("[0.001, 0.02, 0.6]", "[0.001, 0.002]"))
        answer = self.batch()
        self.assertEqual([point["action"] for point in answer["points"]], ["start", "start", "skip", "skip"])

    def test_an_arm_with_a_value_of_its_own_isnt_tuned(self):
        arms = SWEEP.replace('name = "ring"', 'name = "ring"\nset = { optimizer.learning_rate = 0.01 }')
        self.assertEqual([one["name"] for one in self.batch(arms)["tuned"]], ["star"])
        self.assertTrue((self.out / "ring,seed=1.h5").exists())

    def test_a_trial_without_a_result_loses(self):
        """Its pilot diverges."""
        control = """phase = [{ algorithm = { kind = "dsgd", control = { kind = "fraction_of_max", reference = "pilot" } } }]"""
        answer = self.batch(SWEEP.replace("[set]", f"[set]\n{control}").replace("0.6]", "1000.0]"))
        self.assertIsNone(answer["tuned"][0]["tried"][2]["mean"])

    def test_nothing_is_chosen_while_a_trial_has_failed(self):
        control = "algorithm.control = { kind = 'target', distance = 1e-9, max_rounds = 2 }"  # out of reach
        for options in ((), ("--retry-failed",)):
            self.assertIn(
                "no values are chosen yet", self.batch(SWEEP.replace("[set]", f"[set]\n{control}"), *options, code=3)
            )
        self.assertFalse((self.out / "tuning.json").exists())

    def test_a_stopped_batch_goes_on_with_its_trials(self):
        scenario = self.folder / "scenario.toml"
        scenario.write_text(scenario.read_text().replace("dimension = 100\n", "dimension = 5000\n"))
        whole = self.batch()["tuned"]
        self.out = self.folder / "stopped"
        process = program.start("batch", self.folder / "sweep.toml", "--output-dir", self.out)
        trials = lambda: list((self.out / "trials").glob("*.h5"))
        self.assertTrue(program.wait_for(lambda: len(trials()) > 2, process))
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(), 130)
        self.assertFalse((self.out / "tuning.json").exists())
        self.assertEqual(self.batch()["tuned"], whole)

    def test_the_benchmarks_are_valid(self):
        sizes = {
            "algorithms": 52,
            "times": 24,
            "gut": 42,
            "gut-short": 14,
            "ring-64": 6,
            "networks": 48,
            "attackers": 96,
            "baselines": 228,
            "non-iid": 45,
            "compression": 30,
        }
        for name, points in sizes.items():
            done = self.run_ok(
                "batch", program.SCENARIOS / f"benchmarks/{name}.toml", "--output-dir", self.out, "--dry-run"
            )
            self.assertIn(f"{points} points", done.stdout)

    def test_a_plan_doesnt_show_values_that_the_trials_still_choose(self):
        def plan():
            text = self.run_ok("batch", self.folder / "sweep.toml", "--output-dir", self.out, "--dry-run").stdout
            return [line for line in text.splitlines() if "/trials/" not in line and ".h5" in line]

        self.batch(SWEEP, "--dry-run")
        self.assertEqual(len(plan()), 4)
        self.assertTrue(all(line.endswith("(its trials choose learning_rate)") for line in plan()))
        self.batch()
        self.assertFalse(any("trials choose" in line for line in plan()))
        # One more arm: nothing else is left to do.
        self.batch(
            SWEEP + '[[arms]]\nname = "torus"\nset = { topology = { family = "torus", nodes = 9 } }\n', "--dry-run"
        )
        self.assertEqual([line.split()[1] for line in plan()], ["skip"] * 4 + ["start"] * 2)
        self.assertTrue(all(("trials choose" in line) == ("torus" in line) for line in plan()))

    def test_tables_mark_values_at_the_border(self):
        self.batch(SWEEP.replace("[0.001, 0.02, 0.6]", "[0.001, 0.002]"))
        done = self.run_ok("table", self.out, "--value", "train_loss")
        ring, star = done.stdout.splitlines()[1:]
        self.assertTrue(ring.endswith("(2)*") and star.endswith("(2)"), done.stdout)
        self.assertIn("at the edge of the search grid", done.stderr)

    def test_trials_never_see_the_test_samples(self):
        self.scenario(program.PICTURES)
        text = SWEEP.replace("lowest", "highest").replace("train_loss", "test_accuracy")
        self.assertIn("would be compared on the test samples", self.batch(text, "--dry-run", code=2))

    def test_bad_tuning_is_refused_before_anything_runs(self):
        for old, new, says in (
            ("seeds = [11, 12]", "", "tune.seeds: is missing"),
            ("seeds = [11, 12]", "seeds = 11", "tune.seeds"),
            ('lowest = "train_loss"', 'lowest = "loss"', "tune.lowest"),
            ('lowest = "train_loss"', 'lowest = "train_loss"\nhighest = "epoch"', "can't be combined with tune.highest"),
            ("set = { run.epochs = 3 }", "sets = {}", "tune.sets"),
            ("[0.001, 0.02, 0.6]", '["fast"]', "optimizer.learning_rate"),
            ("seeds = [11, 12]", "seeds = [11, 11]", "appears twice"),
            ('lowest = "train_loss"', 'lowest = "test_loss"', "a quadratic objective has no test_loss"),
            (
                "run.epochs = 4",
                'run.epochs = 4\nalgorithm.control = { kind = "fraction_of_max", reference = "arm:ring" }',
                "in a sweep with [tune]",
            ),
            ("set = { topology", "set = { optimizer.learning_rate = 0.1, topology", "replaces"),
        ):
            with self.subTest(new):
                self.assertIn(says, self.batch(SWEEP.replace(old, new), code=2))
                self.assertFalse(self.out.exists())


# Of these values each learns faster than those before it, but for the last, whose loss grows.
RATES = [0.0001, 0.0002, 0.0004, 0.0008, 0.0016, 0.0032, 0.0064, 1000.0]
HALVING = f"""
base = "scenario.toml"
[set]
run.epochs = 8
run.evaluate_every_epochs = 1
[tune]
seeds = [11, 12]
lowest = "train_loss"
halving = 4
[tune.axes]
optimizer.learning_rate = {RATES}
"""
FULL = HALVING.replace("halving = 4", "")


class Halving(TuningTest):
    def batch(self, text=HALVING, *options, code=0):
        return super().batch(text, *options, code=code)

    def done(self, answer):
        """Of each value, after which part of the steps it was compared."""
        return [value.get("done", 1) for value in answer["tuned"][0]["tried"]]

    def trials(self, text=HALVING):
        return self.batch(text, "--dry-run")["trials"]["points"]

    def test_the_best_go_on_and_end_as_if_they_had_never_paused(self):
        answer = self.batch(HALVING.replace("1000.0", "0.0128"))
        # Half of the values, rounded up, after an eighth, a quarter and half of the steps.
        self.assertEqual(self.done(answer), [0.125] * 4 + [0.25] * 2 + [0.5, 1])
        self.assertEqual(answer["tuned"][0]["at_border"], ["optimizer.learning_rate"])
        trials = self.trials(HALVING.replace("1000.0", "0.0128"))
        self.assertEqual({trial["action"] for trial in trials}, {"skip", "keep"})
        # Two seeds, 400 steps: 8/8 + 4/8 + 2/4 + 1/2 = 2.5 whole runs.
        self.assertEqual(sum(trial["steps_done"] for trial in trials), 2 * 400 * 2.5)
        complete = [trial["result"] for trial in trials if trial["status"] == "complete"]
        self.assertEqual(len(complete), 2)
        for result in complete:
            alone = self.folder / "alone.h5"
            self.run_ok("run", result.replace(".h5", ".toml"), "-o", alone, "--overwrite")
            self.assert_same_result(alone, result)

    def test_the_choice_is_that_of_the_full_grid(self):
        """Where the order of the values never changes."""
        whole = self.batch(FULL)["tuned"][0]
        losses = []
        for rate in RATES[:-1]:
            with h5py.File(self.out / f"trials/learning_rate={rate},seed=11.h5") as file:
                losses.append(file["evaluations/train_loss"][1:])
        self.assertTrue((numpy.diff(losses, axis=0) < 0).all())
        self.out = self.folder / "halving"
        tuned = self.batch()["tuned"][0]
        self.assertEqual((tuned["best"], tuned["at_border"]), (whole["best"], whole["at_border"]))
        self.assertEqual((tuned["best"], tuned["at_border"]), ("optimizer.learning_rate = 0.0064", []))

    def test_the_next_best_replaces_a_value_that_diverges_late(self):
        """With this warm-up, the larger the peak, the faster they learn, and the sooner they diverge."""
        warm_up = "optimizer.learning_rate = { warmup_from = 0.001, warmup_epochs = 8 }\n[tune]"
        text = HALVING.replace("[tune]", warm_up, 1).replace("learning_rate = [", "learning_rate.peak = [")
        text = text.replace(str(RATES), "[0.01, 0.02, 0.04, 12.0, 13.0, 14.0, 15.0, 16.0]")
        answer = self.batch(text)["tuned"][0]
        self.assertEqual(answer["best"], "optimizer.learning_rate.peak = 0.04")
        early = [trial["steps_done"] for trial in self.trials(text) if trial["status"] == "diverged"]
        self.assertGreater(min(early), 50)  # after the first stage

    def test_the_loss_decides_among_equal_numbers(self):
        answer = self.batch(HALVING.replace('"train_loss"', '"epoch"'))["tuned"][0]
        self.assertEqual(answer["best"], "optimizer.learning_rate = 0.0064")

    def test_values_that_differ_only_later_go_on_together(self):
        phases = """phase = [{ until = 0.5 }, { optimizer.learning_rate_factor = 1.0 }]\n[tune]"""
        text = HALVING.replace("[tune]", phases, 1).replace(
            "optimizer.learning_rate =", "phase.1.optimizer.learning_rate_factor ="
        )
        text = text.replace(str(RATES), "[0.01, 0.1, 0.2, 0.5]").replace("halving = 4", "halving = 3")
        halved = self.batch(text)["tuned"][0]
        self.out = self.folder / "full"
        self.assertEqual(self.batch(text.replace("halving = 3", ""))["tuned"][0]["best"], halved["best"])

    def test_more_values_go_on_from_where_they_were_left(self):
        few = HALVING.replace(str(RATES), str(RATES[:4]))
        self.assertEqual(self.done(self.batch(few)), [0.125, 0.125, 0.25, 1])
        self.assertEqual(self.done(self.batch()), [0.125, 0.125, 0.125, 1, 0.25, 0.5, 1, 0.125])
        # Without halving all of them are completed.
        self.assertEqual(self.done(self.batch(FULL)), [1] * 8)

    def test_a_killed_batch_goes_on_and_others_may_help(self):
        scenario = self.folder / "scenario.toml"
        scenario.write_text(scenario.read_text().replace("dimension = 100\n", "dimension = 5000\n"))
        whole = self.batch()["tuned"]
        for files in (3, 16):
            self.out = self.folder / f"killed-{files}"
            process = program.start("batch", self.folder / "sweep.toml", "--output-dir", self.out)
            count = lambda: len(list((self.out / "trials").glob("*.h5")))
            self.assertTrue(program.wait_for(lambda: count() >= files, process))
            program.kill(process)
            other = program.start("batch", self.folder / "sweep.toml", "--output-dir", self.out)
            self.assertEqual(self.batch()["tuned"], whole)
            self.assertEqual(other.wait(500), 0)

    def test_tables_and_plans_say_how_far_trials_go(self):
        self.batch()
        plan = self.run_ok("batch", self.folder / "sweep.toml", "--output-dir", self.out, "--dry-run")
        self.assertIn(
            "8 to 12.5 %, 4 to 25 %, 2 to 50 %, 1 to 100 %, which costs as much as 2.5 full runs", plan.stdout
        )
        table = self.run_ok("table", self.out / "trials").stdout
        self.assertIn("2 paused at step 50", table)

    def test_stages_without_an_evaluation_of_their_own_are_refused(self):
        for old, new, says in (
            ("halving = 4", "halving = 1", "tune.halving"),
            ("halving = 4", "halving = { factor = 3 }", "tune.halving.stages"),
            ("evaluate_every_epochs = 1", "evaluate_every_epochs = 0", "only at their end"),
            (
                "evaluate_every_epochs = 1",
                "evaluate_every_epochs = 4",
                "would both end with the evaluation after epoch 4",
            ),
            ("epochs = 8\nrun.evaluate_every_epochs = 1", "steps = 100\nrun.evaluate_every_steps = 60", "after step 60"),
            ('"train_loss"', '"simulated_seconds"', "isn't known before the end"),
            ('"train_loss"', '"simulated_time@train_loss<=3"', "isn't known before the end"),
        ):
            with self.subTest(new):
                self.assertIn(says, self.batch(HALVING.replace(old, new), code=2))
                self.assertFalse(self.out.exists())


if __name__ == "__main__":
    unittest.main()
