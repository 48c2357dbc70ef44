"""What `consim study` recommends, against runs of scenarios that are written by hand.

Most studies here have a quadratic objective with equal Hessians. Its averaged model doesn't depend on the gossip, so
every arm is harmless, and time alone decides.
"""

import itertools
import json
import random
import re
import unittest
import xml.etree.ElementTree as xml

import h5py
import numpy
import program
from test_clock_properties import COLLECTIVES, FABRICS, toml
from test_json import valid

NETWORK = {"latency": "5 ms", "bandwidth": "1 GB/s", "tcp": {"enabled": False}, "window": "0 B"}
RING = {
    "topology": {"family": "ring", "nodes": 8},
    "cluster": {"step_time": "10 ms", "message_size": "1 MB", "network": NETWORK},
    "workload": {"dataset": "quadratic", "dimension": 16, "heterogeneity": 1.0},
    "optimizer": {"momentum": 0.5, "learning_rate": {"peak": 0.1, "decay_at": [0.5]}},
    "run": {"steps": 40},
}
BASELINE, DDP, GOSSIP = {"kind": "allreduce", "average": "parameters"}, {"kind": "allreduce"}, {"kind": "dsgd"}
FASTEST = {"cluster.network.collective": "fastest"}
ADAM = {"optimizer": {"kind": "adam", "learning_rate": 0.02}, "run.steps": 200}


class ChoiceTest(program.ProgramTest):
    def words(self, keys):
        text = "".join(f"{table} = {toml(one)}\n" for table, one in RING.items())
        return [self.scenario(text), *(f"--set={key}={toml(value)}" for key, value in keys.items())]

    def study(self, keys, *words, folder="out", seeds=2):
        self.out = self.folder / folder
        options = ("--fractions", "1/2", "--seeds", seeds, "--json", *words)
        self.done = self.run_ok("study", *self.words(keys), "-o", self.out, *options)
        return valid(self.done, "study")

    def result(self, *words):
        return json.loads(self.run_ok("run", *words, "-o", self.folder / "a.h5", "--overwrite", "--json").stdout)

    def by_hand(self, keys, first, second=None):
        """Runs the scenario with these algorithms in its two halves."""
        phases = f"--set=phase=[{{until = 0.5, algorithm = {toml(first)}}}, {{algorithm = {toml(second or first)}}}]"
        return self.result(*self.words(keys), phases)

    def recommended(self):
        return self.result(self.out / "recommended.toml")


class RandomClusters(ChoiceTest):
    def check(self, number):
        draw = random.Random(number)
        network = {
            "latency": f"{round(10 ** draw.uniform(1, 4))} us",
            "bandwidth": f"{round(800 * 10 ** draw.uniform(-1, 1))} Mbit/s",
            "collective": draw.choice(COLLECTIVES),
            "bucket": draw.choice(("0 B", "200 kB")),
        }
        keys = {
            "cluster.network": network | draw.choice(FABRICS),
            "topology.family": draw.choice(("ring", "hypercube", "one_peer_exponential")),
            "algorithm.gossip_rounds": draw.choice((1, 1, 2)),
        }
        if has_jitter := draw.random() < 0.5:
            keys["cluster.jitter"] = {"kind": "lognormal", "sigma": 0.2}
        answer = self.study(keys, folder=str(number))
        self.assertEqual(self.recommended()["simulated_seconds"], answer["seconds"])
        self.assertIn(f"It takes {answer['seconds']:.4g} simulated seconds", " ".join(answer["summary"]))
        keys["seed"] = 1001 if answer["confirmation"] else 1
        gossip = GOSSIP | {"gossip_rounds": keys["algorithm.gossip_rounds"]}
        # With momentum, DDP can't follow another algorithm.
        schedules = [*itertools.product((BASELINE, gossip), repeat=2), (DDP, gossip), (DDP, DDP)]
        times = [self.by_hand(keys, *one)["simulated_seconds"] for one in schedules]
        self.assertLessEqual(answer["seconds"], min(times[0], times[-1]))
        # The choice rests on other seeds, and ignores the switch between phases, which takes up to one of 40 steps.
        self.assertLessEqual(answer["seconds"], (1.05 if has_jitter else 1.025) * min(times))
        return answer["confirmation"] is not None

    def test_the_recommendation_is_the_fastest_schedule_and_takes_its_stated_time(self):
        self.assertEqual({self.check(number) for number in range(4)}, {False, True})

    def test_on_more_random_clusters(self):
        for number in range(4, 40):
            with self.subTest(number):
                self.check(number)


class Schedules(ChoiceTest):
    def test_a_phase_keeps_all_reduce_if_its_harmless_gossip_is_slower(self):
        """The metric is the distance itself, so phase 0 needs control, while its last step leaves phase 1 free."""
        words = ("--metric", "phases/max_consensus_distance:0", "--goal", "lowest", "--fractions", "1/16")
        # The first call only measures the distance, so its tolerance is too small for any arm.
        largest = self.study(FASTEST, *words, "--tolerance", "1e-6")["arms"][1]["distance"]
        answer = self.study(FASTEST, *words, "--tolerance", largest / 10)
        self.assertEqual([arm["verdict"] for arm in answer["arms"][1:4]], ["harmful", "harmful", "harmless"])
        self.assertEqual([one["gossips"] for one in answer["schedule"]], [False, True])
        self.assertIn("In phase 0, acceptable gossip saves no time.", " ".join(answer["summary"]))

    def test_a_schedule_that_fails_with_fresh_seeds_is_not_recommended(self):
        """The distance of a whole run of gossip exceeds that of either half alone."""
        keys = {"optimizer": {"learning_rate": 0.01}, "run.steps": 8}
        words = ("--metric", "steps/consensus_distance:sum", "--goal", "lowest", "--boundaries", "0.5")
        alone = max(arm["value"] for arm in self.study(keys, *words, "--tolerance", "1e-9", seeds=6)["arms"])
        answer = self.study(keys, *words, "--tolerance", 1.7 * alone, seeds=6)
        self.assertEqual(answer["rejected"]["arms"][1]["verdict"], "harmful")
        self.assertEqual(([one["gossips"] for one in answer["schedule"]], answer["confirmation"]), ([False] * 2, None))
        self.assertEqual(self.recommended()["simulated_seconds"], answer["seconds"])
        baseline = self.by_hand(keys, BASELINE)
        self.assertEqual(baseline["simulated_seconds"], answer["seconds"])

    def test_the_distance_is_the_largest_of_the_phase_and_the_target_is_after_mixing(self):
        for algorithm in ({"order": "combine_then_adapt"}, {"kind": "local_sgd", "period": 10}):
            answer = self.study({"algorithm": algorithm}, "--phases", 0, folder=str(len(algorithm)), seeds=1)
            free, controlled = answer["arms"][1:3]
            for arm in (free, controlled):
                with h5py.File(self.out / f"{arm['name']},seed=1.h5") as file:
                    self.assertEqual(arm["distance"], file["steps/consensus_distance"][:20].max())
            self.assertLessEqual(controlled["distance_after_mixing"], free["distance_after_mixing"] / 2)
            self.assertGreater(controlled["distance"], free["distance"] / 2)
            self.assertIn(f"leaves {controlled['distance'] / free['distance']:.2g} of", " ".join(answer["summary"]))


class AgainstDdp(ChoiceTest):
    def test_buckets_let_ddp_hide_an_all_reduce_that_gossip_would_beat(self):
        keys = {"cluster.network": {"latency": "10 us", "bandwidth": "500 MB/s", "sharing": "none"}}
        keys |= {"cluster.network.collective": "ring", "algorithm.order": "adapt_then_combine"}
        self.assertTrue(all(one["gossips"] for one in self.study(keys, folder="plain")["schedule"]))
        keys |= {"cluster.network.bucket": "100 kB", "optimizer.clip_norm": 1e9}  # it keeps gossip from overlapping
        answer = self.study(keys)
        self.assertEqual([one["ddp"] for one in answer["schedule"]], [True, True])
        ddp = self.by_hand(keys, DDP)
        self.assertEqual(answer["seconds"], ddp["simulated_seconds"])
        self.assertNotIn("no effect", self.done.stderr)

    def test_the_saving_is_measured_against_ddp_with_its_buckets(self):
        keys = {"cluster.network.bucket": "250 kB"}
        answer = self.study(keys)
        ratio = self.recommended()["simulated_seconds"] / self.by_hand(keys, DDP)["simulated_seconds"]
        self.assertIn(f"needs {ratio:.2f} times the time of DDP", " ".join(answer["summary"]))

    def check_that_ddp_wins(self, keys, cause, ddp_keys, *words):
        answer = self.study(keys, "--tolerance", "0.01%", *words, seeds=5)
        ddp = self.by_hand(keys | ddp_keys, DDP)
        self.assertEqual(answer["arms"][-1]["values"][0], ddp["train_loss"])
        self.assertEqual(self.recommended()["train_loss"], ddp["train_loss"])
        self.assertRegex(answer["summary"][0], f"DistributedDataParallel.*this gap comes from {cause}")
        self.assertIsNone(answer["confirmation"])
        self.assertEqual(answer["table"][-1][0], "DDP")
        self.assertIn("DDP", {one.text for one in xml.parse(self.out / "study.svg").iter()})

    def test_with_adam_ddp_is_better_and_so_recommended(self):
        """Adam rescales each node's gradient, so with non-IID data the mean of their steps is biased."""
        self.check_that_ddp_wins(ADAM, "the nodes' separate optimizers", {})

    def test_ddp_clips_the_mean_gradient(self):
        """Without noise, DDP finds the mean of the nodes' minima, and the baseline their geometric median."""
        keys = {"optimizer.clip_norm": 0.5, "workload.noise": 0, "run.steps": 80}
        self.check_that_ddp_wins(keys, "the clipping", {})

    def test_ddp_can_have_its_own_learning_rate(self):
        self.study(ADAM)  # another rate fits into the same folder
        own = {"optimizer.learning_rate": 0.025}
        self.check_that_ddp_wins(ADAM, ".* and DDP's own learning rate of 0.025", own, "--ddp-learning-rate", 0.025)

    def test_if_ddp_is_as_good_the_schedule_is_confirmed_against_it(self):
        answer = self.study(ADAM, "--tolerance", "50%", seeds=3)
        fresh = answer["confirmation"]["arms"][0]
        self.assertEqual(fresh["values"][0], self.by_hand(ADAM | {"seed": 1001}, DDP)["train_loss"])
        self.assertIn("against DDP, which confirms it", " ".join(answer["summary"]))

    def test_a_slower_ddp_is_not_recommended_unless_it_is_better(self):
        """One seed leaves all verdicts open, and local steps make the baseline much faster than DDP."""
        answer = self.study({"algorithm": {"kind": "local_sgd", "period": 4}}, "--tolerance", "50%", seeds=1)
        self.assertEqual(answer["seconds"], answer["arms"][0]["simulated_seconds"])
        self.assertIn("It wasn't shown to be as good as DDP", " ".join(answer["summary"]))

    def test_ddp_with_buckets_can_precede_gossip_and_follows_it_only_without_momentum(self):
        keys = {"cluster.network": {"latency": "10 us", "bandwidth": "200 MB/s", "bucket": "100 kB"}}
        keys |= {"cluster.network.collective": "ring", "topology.family": "one_peer_exponential"}
        for phase, momentum, algorithms in ((1, 0.5, (DDP, GOSSIP)), (0, 0, (GOSSIP, DDP)), (0, 0.5, (DDP, DDP))):
            keys["optimizer.momentum"] = momentum
            answer = self.study(keys, "--phases", phase, folder=f"{phase}-{momentum}")
            expected = self.by_hand(keys | {"seed": 1001 if GOSSIP in algorithms else 1}, *algorithms)
            self.assertEqual(answer["seconds"], expected["simulated_seconds"])
            self.assertEqual(self.recommended()["train_loss"], expected["train_loss"])

    def test_every_algorithm_is_compared_with_ddp_or_rejected(self):
        names = re.findall(r"(?m)^([a-z]\w+)  ", self.run_ok("list", "algorithms").stdout)
        studied = 0
        for name in names:
            keys = {"algorithm.kind": name, "optimizer.momentum": 0}
            options = ("-o", self.folder / name, "--fractions", "1/2", "--seeds", 2, "--json")
            done = program.consim("study", *self.words(keys), *options)
            with self.subTest(name):
                if done.returncode == 2:
                    self.assertNotIn("all-reduce-gradients", done.stderr)
                    continue
                studied += 1
                answer, self.out = valid(done, "study"), self.folder / name
                self.assertEqual(self.recommended()["simulated_seconds"], answer["seconds"])
                self.assertEqual(len(answer["other_collectives"]), 1)
                self.assertEqual(answer["arms"][-1]["name"] == "all-reduce-gradients", name != "dsgd")
        self.assertGreater(studied, 10)


class Clocks(ChoiceTest):
    def test_the_answer_names_its_all_reduce_and_the_one_that_reverses_it(self):
        keys = {"topology.nodes": 16, "algorithm.gossip_rounds": 3}
        ideal = self.study(keys | FASTEST)
        self.assertEqual((ideal["all_reduce"], ideal["confirmation"]), ("butterfly", None))
        self.assertRegex(" ".join(ideal["summary"]), "an ideal butterfly.*With NCCL's.*then uncontrolled gossip")
        library = self.study(keys, folder="nccl")
        self.assertNotIn("hivemind", self.done.stderr + self.done.stdout)
        self.assertRegex(" ".join(library["summary"]), "assume NCCL's.*With an ideal butterfly.*no acceptable gossip")
        for one, other in ((ideal, library), (library, ideal)):
            [estimate] = one["other_collectives"]
            self.assertEqual(estimate["schedule"], other["schedule"])
            self.assertAlmostEqual(estimate["ddp_seconds"], other["arms"][0]["simulated_seconds"], delta=1e-9)  # 1 ns
            self.assertAlmostEqual(estimate["seconds"] / other["seconds"], 1, delta=1 / 40)  # a step between phases

    def test_runs_of_another_version_are_timed_again(self):
        # Version 15 had other defaults for these keys, which a study would keep.
        keys = {"cluster.network.collective": "nccl", "cluster.network.bucket": "0 B", "cluster.precision": "float32"}
        expected = self.study(keys, folder="new", seeds=3)
        self.study(keys)
        for path in self.out.rglob("*.h5"):
            with h5py.File(path, "r+") as file:
                file.attrs.modify("program_numerics", 15)
                file.attrs.modify("simulated_seconds", 2 * file.attrs["simulated_seconds"])
                file["phases/simulated_seconds"][:] *= 2
                del file["phases/checksum"]
        stored = {path: path.read_bytes() for path in self.out.rglob("*.h5")}
        refused = program.consim("study", *self.words(keys), "-o", self.out, "--fractions", "1/2", "--seeds", 3)
        self.assertRegex(refused.stderr, "outdated, since the numerics version has changed from 15.*--keep-outdated")
        answer = self.study(keys, "--keep-outdated", seeds=3)
        self.assertEqual({path: path.read_bytes() for path in stored}, stored)
        self.assertEqual(answer["table"], expected["table"])
        self.assertIn("timed again", " ".join(answer["caveats"]))

    def test_a_stored_arm_that_clipped_before_averaging_stays_beside_ddp(self):
        keys = ADAM | {"optimizer.clip_norm": 0.5}
        expected = self.study(keys)["arms"][-1]["values"]
        sweep = self.out / "study-sweep.toml"
        sweep.write_text(sweep.read_text() + "optimizer.clip_after_average = false\n")  # in the last arm's set
        for path in self.out.glob("all-reduce-gradients*"):
            path.unlink()
        self.run_ok("batch", sweep, "-o", self.out)
        numpy.testing.assert_array_equal(self.study(keys)["arms"][-1]["values"], expected)


if __name__ == "__main__":
    unittest.main()
