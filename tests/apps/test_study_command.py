"""`consim study`: its runs, its answer, and what it refuses."""

import fcntl
import json
import os
import re
import shutil
import signal
import unittest
import xml.etree.ElementTree as xml

import h5py
import numpy
import program
from test_json import documented, keys, valid

QUADRATIC = """
topology = { family = "ring", nodes = 8 }
cluster = { step_time = "1 ms", network = { latency = "1 ms", bandwidth = "1 GB/s" } }
workload = { dataset = "quadratic", dimension = 64, heterogeneity = 1.0 }
optimizer = { momentum = 0.5, learning_rate = { peak = 0.1, decay_at = [0.5] } }
run = { steps = 60, checkpoint_every_steps = 10 }
"""
DIGITS = """
topology = { family = "ring", nodes = 4 }
workload = { dataset = "digits", model = { name = "mlp", hidden = [8] }, batch_size = 8 }
run = { steps = 30, evaluate_every_steps = 30 }
"""
SMALL = ("--fractions", "1/2", "--seeds", "2")


class StudyTest(program.ProgramTest):
    def study(self, *words, text=QUADRATIC, folder="out", code=0):
        done = program.consim("study", self.scenario(text), "-o", self.folder / folder, "--json", *words)
        self.assertEqual(done.returncode, code, done.stderr)
        self.stderr = done.stderr
        return valid(done, "study")


class EqualHessians(program.ProgramTest):
    """Gossip preserves the mean, and the gradient is linear, so the averaged model follows all-reduce exactly."""

    @classmethod
    def setUpClass(cls):
        cls.home = cls.shared_folder()
        cls.file, cls.out = cls.home / "ring.toml", cls.home / "out"
        cls.file.write_text(QUADRATIC)
        cls.done = program.consim("study", cls.file, "-o", cls.out, "--json")
        assert cls.done.returncode == 0, cls.done.stderr
        cls.answer = valid(cls.done, "study")

    def test_every_arm_is_harmless_and_uncontrolled_gossip_is_confirmed(self):
        baseline, *arms = self.answer["arms"]
        expected = [(phase, fraction) for phase in (0, 1) for fraction in (None, 1 / 2, 1 / 4, 1 / 8)]
        self.assertEqual([(arm["phase"], arm["fraction"]) for arm in arms], expected)
        for arm in (*arms, self.answer["confirmation"]["arms"][1]):
            self.assertEqual(arm["verdict"], "harmless")
            self.assertLess(abs(arm["difference"]), 1e-12 * baseline["value"])  # the rounding of 60 steps in float64
        self.assertEqual([(one["gossips"], one["distance"]) for one in self.answer["schedule"]], [(True, None)] * 2)
        self.assertEqual((self.answer["seeds"], self.answer["confirmation"]["seeds"]), ([1, 2, 3], [1001, 1002, 1003]))
        self.assertEqual(re.findall("consim: .*", self.done.stderr), [])

    def test_the_numbers_are_those_of_the_results(self):
        for arm in self.answer["arms"][1:]:
            rows = []
            for seed in (1, 2, 3):
                with h5py.File(self.out / f"{arm['name']},seed={seed}.h5") as file:
                    steps = {name: column[:] for name, column in file["steps"].items()}
                    own = steps["phase"] == arm["phase"]
                    self.assertEqual(list(steps["gossip_rounds"] > 0), list(own))
                    distance, rounds = steps["consensus_distance"][own].max(), steps["gossip_rounds"][own].mean()
                    loss = file["evaluations/train_loss"][-1]
                    rows.append([loss, distance, rounds, steps["bytes_sent"][-1], steps["simulated_time"][-1]])
            found = [arm[key] for key in ("value", "distance", "rounds", "bytes_sent", "simulated_seconds")]
            numpy.testing.assert_allclose(found, numpy.mean(rows, axis=0), rtol=1e-12)  # the order of sums
        for free, *controlled in (self.answer["arms"][1:5], self.answer["arms"][5:]):
            for arm in controlled:
                self.assertLessEqual(arm["distance"], arm["fraction"] * free["distance"])

    def test_every_arm_equals_its_scenario_written_by_hand_and_run_alone(self):
        for arm in self.answer["arms"]:
            algorithms = ['{ kind = "allreduce", average = "parameters" }'] * 2
            if arm["phase"] is not None:
                control = f'kind = "fraction_of_max", fraction = {arm["fraction"]}, reference = "pilot"'
                algorithms[arm["phase"]] = f"{{ control = {{ {control} }} }}" if arm["fraction"] else "{}"
            phases = "phase = [{{ until = 0.5, algorithm = {} }}, {{ algorithm = {} }}]".format(*algorithms)
            alone = self.folder / f"{arm['name']}.h5"
            changes = ("--set", "seed=2", "--set", "output.models=none")
            self.run_ok("run", self.scenario(QUADRATIC + phases), *changes, "-o", alone)
            self.assert_same_result(alone, self.out / f"{arm['name']},seed=2.h5")

    def test_a_study_that_is_killed_moved_and_repeated_gives_the_same_answer(self):
        folder = self.folder / "0"
        for number, awaited in enumerate(("phase-0,*.h5", "phase-1-uncontrolled*.h5", "confirmation/*.h5"), 1):
            process = program.start("study", self.file, "-o", folder)
            self.assertTrue(program.wait_for(lambda f=folder, a=awaited: any(f.glob(a)), process))
            program.kill(process)
            self.assertEqual(process.returncode, -signal.SIGKILL)
            for path in folder.rglob("batch.lock"):  # its runs hold their claims until they have stopped too
                with open(path, "r+b") as claims:
                    fcntl.lockf(claims, fcntl.LOCK_EX)
            folder = folder.rename(self.folder / str(number))
        self.assertEqual(self.run_ok("study", self.file, "-o", folder, "--json").stdout, self.done.stdout)
        for name in ("study.json", "study.svg", "recommended.toml"):
            self.assertEqual((folder / name).read_bytes(), (self.out / name).read_bytes())

    def test_two_commands_share_a_folder(self):
        other = program.start("study", self.file, "-o", self.folder, "--jobs", 1)
        own = self.run_ok("study", self.file, "-o", self.folder, "--jobs", 1, "--json")
        self.assertEqual((other.wait(500), own.stdout), (0, self.done.stdout))

    def test_it_is_a_sweep_that_takes_more_seeds(self):
        out = shutil.copytree(self.out, self.folder / "out")
        for folder in (out, out / "confirmation"):
            plan = self.run_ok("batch", folder / "study-sweep.toml", "-o", folder, "--dry-run").stdout
            self.assertRegex(plan, r"\d+ points, 0 to run")
        before = {path: path.stat().st_mtime_ns for path in out.rglob("*.h5")}
        plan = valid(self.run_ok("study", self.file, "-o", out, "--seeds", 4, "--dry-run", "--json"), "batch")
        # One seed has nine runs, of which the four of the second phase begin halfway.
        self.assertEqual((plan["not_complete"], plan["cost"]["full_runs"]), (9, 7))
        more = json.loads(self.run_ok("study", self.file, "-o", out, "--seeds", 4, "--json").stdout)
        self.assertEqual([arm["values"][:3] for arm in more["arms"]], [arm["values"] for arm in self.answer["arms"]])
        self.assertEqual({path: path.stat().st_mtime_ns for path in before}, before)

    def test_the_recommended_scenario_is_the_one_that_was_confirmed(self):
        self.run_ok("run", self.out / "recommended.toml", "--set", "output.models=none", "-o", self.folder / "a.h5")
        [confirmed] = self.out.glob("confirmation/recommended*seed=1001.h5")
        self.assert_same_result(self.folder / "a.h5", confirmed)

    def test_text_figure_and_report_have_the_answer(self):
        text = self.run_ok("study", self.file, "-o", self.out).stdout
        self.assertTrue(text.startswith("\n".join(self.answer["summary"])))
        texts = {one.text for one in xml.parse(self.out / "study.svg").iter()}
        self.assertLess({"phase 0: steps 1–30", "phase 1: steps 31–60", "estimated critical distance"}, texts)
        self.run_ok("report", self.out, "-o", self.folder / "a.html")
        [study] = json.loads(re.search(r'id="data">(.*?)</script>', (self.folder / "a.html").read_text())[1])["studies"]
        self.assertEqual(study["sentences"], self.answer["summary"] + self.answer["caveats"])
        self.assertEqual(study["table"], self.answer["table"])
        self.assertEqual(study["figure"], (self.out / "study.svg").read_text())

    def test_the_keys_are_documented(self):
        inside = ["phases", "schedule", "confirmation", "other_collectives"]
        self.assertEqual(keys(self.answer, inside), documented("consim study"))
        self.assertEqual(keys(self.answer["arms"], ()), documented("An arm of a study"))


class Options(StudyTest):
    def test_all_reduce_is_nccls_unless_the_scenario_names_one(self):
        self.assertEqual(self.study(*SMALL)["all_reduce"], "nccl")
        # On 8 nodes, the butterfly pays 2 latencies and the ring 14; gossip pays one.
        words = (*SMALL, "--set", "cluster.network.collective=fastest")
        fastest = self.study(*words, folder="fastest")
        ring = self.study(*SMALL, "--set", "cluster.network.collective=ring", folder="ring")
        seconds = [answer["arms"][0]["simulated_seconds"] for answer in (fastest, ring)]
        numpy.testing.assert_allclose(seconds, [60 * 0.003, 60 * 0.015], rtol=0.01)  # the bytes take 1 µs each time
        self.assertIs(fastest["all_reduce_is_as_fast"], False)
        slow = self.study(*words, "--set", "algorithm.gossip_rounds=4", folder="slow")
        self.assertIs(slow["all_reduce_is_as_fast"], True)
        self.assertIn("all-reduce is at least as fast", " ".join(slow["summary"]))

    def test_phases_follow_the_boundaries_the_scenario_or_the_decays(self):
        constant = QUADRATIC.replace(", decay_at = [0.5]", "")
        own = constant + 'phase = [{ until = 0.25, algorithm.kind = "allreduce" }, {}]'
        for name, text, words, steps, note in (
            ("one", constant, (), [(0, 60)], "to divide it, pass --boundaries"),
            ("given", QUADRATIC, ("--boundaries", "0.1,1/3", "--phases", "0,2"), [(0, 6), (20, 60)], ""),
            ("own", own, (), [(15, 60)], "phase 0 uses all-reduce in all runs"),
        ):
            answer = self.study(*SMALL, *words, text=text, folder=name)
            self.assertEqual([(phase["start"], phase["end"]) for phase in answer["phases"]], steps)
            self.assertIn(note, self.stderr)
            self.assertNotIn("no effect", self.stderr)

    def test_the_fastest_acceptable_control_is_recommended(self):
        """The metric is the distance itself, whose effect the fractions determine."""
        words = ("--metric", "phases/max_consensus_distance:0", "--goal", "lowest", "--phases", "0")
        words += ("--set", "cluster.network.collective=ring")  # it takes as long as 14 gossip rounds
        free = self.study(*words, "--tolerance", "1e-6")
        self.assertEqual({arm["verdict"] for arm in free["arms"][1:]}, {"harmful"})
        self.assertEqual(([one["gossips"] for one in free["schedule"]], free["confirmation"]), ([False] * 2, None))
        largest = free["arms"][1]["distance"]
        answer = self.study(*words, "--tolerance", 0.4 * largest)
        self.assertEqual([arm["verdict"] for arm in answer["arms"][1:]], ["harmful"] * 2 + ["harmless"] * 2)
        self.assertEqual([one["distance"] for one in answer["schedule"]], [float(f"{largest / 4:.3g}"), None])
        self.assertEqual(answer["confirmation"]["arms"][1]["verdict"], "harmless")
        upside_down = self.study(*words[:3], "highest", *words[4:], "--tolerance", "1e-6")
        self.assertEqual({arm["verdict"] for arm in upside_down["arms"][1:]}, {"helpful"})

    def test_an_algorithm_with_its_own_momentum_is_its_own_baseline(self):
        """These rules are linear, so with equal Hessians their averaged model doesn't depend on the graph."""
        text = QUADRATIC.replace("momentum = 0.5, ", "")
        for kind in ("qg_dsgdm", "momentum_tracking", "slowmo", "gradient_tracking", "local_sgd"):
            with self.subTest(kind):
                answer = self.study(*SMALL, "--set", f"algorithm.kind={kind}", text=text, folder=kind)
                self.assertLess(max(abs(arm["difference"]) for arm in answer["arms"][1:-1]), 1e-10)  # float64 rounds
                self.assertIn(f"{kind} with exact averages", answer["caveats"][0])
                self.assertEqual(answer["arms"][-1]["name"], "all-reduce-gradients")

    def test_an_arm_that_misses_the_target_is_harmful_and_one_without_gossip_is_undecided(self):
        words = (*SMALL, "--phases", 0, "--metric", "steps/simulated_time@consensus_distance<=1e-9")
        missed = self.study(*words, text=QUADRATIC.replace(", decay_at = [0.5]", ""), folder="missed")["arms"][1]
        self.assertEqual((missed["status"], missed["verdict"]), ("missed the target", "harmful"))
        words = (*SMALL, "--set", 'algorithm={kind="local_sgd",period=100}')
        self.assertEqual(self.study(*words)["arms"][1]["rounds"], 1 / 30)  # the phase's last step ends the round
        for path in self.folder.glob("out/phase-*.h5"):  # in version 0.2.0, it didn't
            with h5py.File(path, "r+") as file:
                file["phases/mean_rounds"][:] = 0
                del file["phases/checksum"]
        silent = self.study(*words)
        self.assertEqual((silent["arms"][1]["status"], silent["confirmation"]), ("never gossiped", None))

    def test_one_seed_decides_nothing(self):
        arm = self.study("--seeds", 1, "--fractions", 0.5)["arms"][1]
        self.assertEqual((arm["verdict"], arm["seeds_to_decide"], arm["low"]), ("undecided", 3, None))

    def test_a_diverging_baseline_comes_first_and_allows_no_recommendation(self):
        answer = self.study(*SMALL, "--set", "optimizer.learning_rate=1e6", "--set", "run.steps=200", code=3)
        self.assertIn("baseline diverges with seeds 1, 2", answer["summary"][0])
        self.assertIsNone(answer["schedule"])
        self.assertFalse((self.folder / "out/recommended.toml").exists())

    def test_diverging_gossip_is_harmful(self):
        # Mixing before the update is stable only for rates below 1 + λ_n = 2/3, and all-reduce below 2.
        changes = ("optimizer={learning_rate=1.9}", "algorithm.order=combine_then_adapt", "run={steps=1200}")
        answer = self.study(*SMALL, *(word for one in changes for word in ("--set", one)), code=3)
        found = [(arm["status"], arm["verdict"]) for arm in answer["arms"]]
        self.assertEqual(found, [("complete", None), ("diverged", "harmful"), ("not run", "undecided")])

    def test_an_unreachable_target_is_reported(self):
        control = 'algorithm.control={kind="target",distance=1,max_rounds=2}'
        answer = self.study("--seeds", 2, "--fractions", 0.01, "--phases", 0, "--set", control, code=3)
        self.assertEqual((answer["arms"][2]["status"], answer["arms"][2]["verdict"]), ("failed", "undecided"))
        self.assertIn("phase-0,fraction=0.01 has failed", answer["caveats"][0])


@unittest.skipUnless("CONSIM_WITH_TORCH" in os.environ, "without LibTorch")
class Samples(StudyTest):
    def test_a_baseline_at_chance_comes_first_and_the_samples_are_named(self):
        words = ("--seeds", 1, "--fractions", 0.5)
        stuck = self.study(*words, "--set", "optimizer.weight_decay=5", text=DIGITS)
        self.assertIn("stays at chance accuracy with seed 1", stuck["summary"][0])
        self.assertEqual((stuck["schedule"], stuck["samples"]), (None, "test"))
        self.assertIn("use the test set", stuck["caveats"][0])
        with h5py.File(self.folder / "out/all-reduce,seed=1.h5") as file:
            self.assertEqual(file.attrs["majority_share"], 146 / 1437)  # the digits 1 and 3 of the training set
        sound = self.study(*words, "--set", "workload.validation_samples=200", text=DIGITS, folder="sound")
        self.assertEqual((sound["baseline_problems"], sound["metric"]), ([], "validation accuracy"))
        self.assertEqual(sound["tolerance"], 0.01)
        self.assertNotIn("test set", " ".join(sound["caveats"]))
        top5 = ("--set", "workload.validation_samples=200", "--metric", "test_top5_accuracy")
        self.study(*words, *top5, text=DIGITS, folder="top5")
        self.assertIn(">top-5 validation accuracy [%]<", (self.folder / "top5/study.svg").read_text())


class Refusals(program.ProgramTest):
    def refuses(self, says, *words, text=QUADRATIC):
        self.refused("study", self.scenario(text), "-o", self.folder / "out", *words, says=[says])
        self.assertFalse((self.folder / "out").exists())

    def test_a_scenario_that_cannot_be_varied(self):
        for change, says in (
            ("algorithm.kind=allreduce", "takes only exact averages"),
            ("algorithm.kind=ad_psgd", "is asynchronous"),
            ("algorithm.kind=choco", "has a fixed communication pattern"),
            ("topology.family=complete", "averages exactly"),
            ('topology={family="erdos_renyi",nodes=8,probability=0}', "isn't connected"),
            ("topology.nodes=1", "a single node"),
            ("run.timing_only=true", "doesn't train"),
            ("run.stop_when.train_loss=0.1", "full length"),
            ("run.measure=recorded", "run.measure"),
            ('cluster.network.loss={probability=0.1,kind="messages"}', "lost messages"),
        ):
            with self.subTest(change):
                self.refuses(says, "--set", change)
        self.refuses("a script has its own", text='topology.nodes = 2\nscript.module = "train"')
        self.refuses("is a sweep", text='base = "quadratic-ring"')

    def test_invalid_options(self):
        for words, says in (
            (("--fractions", "0,5"), "--fractions: found 0"),
            (("--fractions", "half"), "such as 0.25 or 1/4"),
            (("--fractions", "0.5,1/2"), "appears twice"),
            (("--boundaries", "0.501,0.502"), "none of the run's 60 steps"),
            (("--phases", "2"), "expected 0 to 1"),
            (("--seeds", "0"), "from 1 to 500"),
            (("--metric", "train_los"), 'did you mean "train_loss"'),
            (("--metric", "test_accuracy"), "a quadratic objective has no"),
            (("--metric", "gradient_norm"), "--goal: is needed"),
            (("--tolerance", "0,5%"), "decimal point"),
            (("--ddp-learning-rate", "0"), "--ddp-learning-rate: found 0"),
        ):
            with self.subTest(words):
                self.refuses(says, *words)
        self.refuses("write 1% if", "--tolerance", "1", text=DIGITS)

    def test_other_files_and_results_stay(self):
        scenario, mine = self.scenario(QUADRATIC), self.folder / "recommended.toml"
        mine.write_text("mine")
        self.refused("study", scenario, "-o", self.folder, says=["wasn't written by a study"])
        self.assertEqual(mine.read_text(), "mine")
        out = self.folder / "out"
        self.run_ok("study", scenario, "-o", out, *SMALL)
        before = {path: path.read_bytes() for path in out.glob("study*")}
        self.refused("study", scenario, "-o", out, *SMALL, "--set", "workload.noise=2", says=["workload.noise"])
        self.refused("study", out / "recommended.toml", "-o", out, says=["would be replaced"])
        self.assertEqual({path: path.read_bytes() for path in out.glob("study*")}, before)


if __name__ == "__main__":
    unittest.main()
