"""Attackers: what they send, by its formula; what it does to the others; and what neighbours can record."""

import re
import subprocess
import sys
import unittest

import program
from program import h5py, numpy

NODES, EVIL = 6, 2
HONEST = [i for i in range(NODES) if i != EVIL]
APART = f"topology={{family='erdos_renyi',nodes={NODES},probability=0}}"
PULL = f"""
schema = 1
[topology]
family = "complete"
nodes = {NODES}
[workload]
dataset = "quadratic"
dimension = 4
heterogeneity = 1.0
noise = 0.0
initial = 1.0
[optimizer]
learning_rate = 0.1
[run]
steps = 3
[output]
models = "all"
messages = [{", ".join(f"{{ from = {i}, to = 0 }}" for i in range(1, NODES))}]
"""


class Attackers(program.ProgramTest):
    def result(self, name, *settings):
        output = self.folder / f"{name}.h5"
        words = [word for setting in settings for word in ("--set", setting)]
        self.run_ok("run", self.scenario(PULL), "-o", output, "--overwrite", *words)
        return output

    def test_a_table_says_which_columns_are_which_parameter(self):
        self.result("named")
        table = (self.folder / "named.messages/parameters.csv").read_text()
        self.assertEqual(table, "name,shape,begin,end\nx,4x1,0,4\n")

    def test_the_example_of_the_documentation_reads_messages(self):
        self.result("ring", "run.steps=18", "output.messages=[{from=3,to=4}]")
        page = (program.SCENARIOS.parent / "docs" / "faults.md").read_text()
        example = re.search(r"```python\n(import numpy.*?)```", page, re.S)[1]
        command = [sys.executable, "-c", example]
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(done.stdout.count("["), 5)  # a matrix of 4 rows

    def test_it_is_said_if_nothing_will_be_recorded(self):
        scenario = self.scenario(PULL)
        for setting, says in (
            ("topology.family=ring", "node 3 sends node 0 no messages"),
            ("algorithm.kind=allreduce", "node 1 sends node 0 no messages"),
        ):
            self.assertIn(says, self.run_ok("validate", scenario, "--set", setting).stderr)

    def sent(self, name, node, step=0):
        return numpy.load(self.folder / f"{name}.messages" / f"{node}-0" / f"{step:06}-0.npy")[0]

    def models(self, output):
        with h5py.File(output) as file:
            return file["node_models/x"][:, :, 0], file["model/x"][:, 0], file.attrs["trajectory_hash"]

    def test_attackers_send_what_their_formula_says(self):
        self.result("plain")
        x = {i: self.sent("plain", i) for i in range(1, NODES)}
        plain, start = x[EVIL], self.result("start", "optimizer.learning_rate=0") and self.sent("start", EVIL)
        others = self.models(self.result("still", APART, "run.steps=1"))[0][HONEST]
        expected = {
            "sign_flipping',scale=2": -2 * plain,
            "stale": start,
            "mimic": others[0],
            "alie',z=1.5": others.mean(axis=0) - 1.5 * others.std(axis=0),
            "ipm',scale=0.3": -0.3 * others.mean(axis=0),
        }
        for kind, wanted in expected.items():
            with self.subTest(kind):
                kind = kind if "'" in kind else kind + "'"
                # Slower, so that the others have taken their steps when it sends.
                self.result(
                    "attack",
                    f"cluster.attackers={{kind='{kind},nodes=[{EVIL}]}}",
                    f"cluster.stragglers={{kind='nodes',slow={{{EVIL}=2}}}}",
                )
                numpy.testing.assert_allclose(self.sent("attack", EVIL), wanted, rtol=0, atol=1e-14)  # roundings
                numpy.testing.assert_array_equal(self.sent("attack", 1), x[1])

    def test_noise_is_normal_and_the_same_for_all(self):
        more = ["workload.dimension=20000", "output.messages=[{from=2,to=0},{from=2,to=1}]"]
        self.result("plain", *more)
        self.result("noise", "cluster.attackers={kind='noise',std=3,nodes=[2]}", *more)
        noise = self.sent("noise", EVIL) - self.sent("plain", EVIL)
        # Standard errors are 3/√20000 = 0.02 of the mean and 0.015 of the deviation: five of each.
        self.assertAlmostEqual(noise.mean(), 0, delta=0.11)
        self.assertAlmostEqual(noise.std(), 3, delta=0.08)
        first, second = sorted((self.folder / "noise.messages").glob("2-*/000000-0.npy"))
        self.assertEqual(first.read_bytes(), second.read_bytes())

    def test_a_trimmed_mean_keeps_the_others_together(self):
        """Of six numbers without the largest and the smallest, the rest lies between honest ones."""
        still = ["optimizer.learning_rate=0", "run.steps=1"]
        start, _, _ = self.models(self.result("start", APART, *still))
        low, high = start[HONEST].min(axis=0), start[HONEST].max(axis=0)
        attack = f"cluster.attackers={{kind='sign_flipping',scale=1000,nodes=[{EVIL}]}}"
        inside = []
        for kind in ("robust_dsgd", "dsgd"):
            x, mean, _ = self.models(self.result(kind, attack, f"algorithm.kind={kind}", *still))
            inside.append(((low <= x[HONEST]) & (x[HONEST] <= high)).all())
            numpy.testing.assert_allclose(mean, x[HONEST].mean(axis=0), rtol=1e-14)  # roundings of six additions
        self.assertEqual(inside, [True, False])

    def test_of_models_in_pieces_only_these_are_recorded(self):
        self.result("whole", "run.steps=1")
        self.result("pieces", "algorithm={kind='shatter',fragments=2,random_fragments=false}", "run.steps=1")
        for number, part in ((0, slice(0, 2)), (1, slice(2, 4))):
            found = numpy.load(self.folder / "pieces.messages" / "3-0" / f"000000-{number}.npy")[0]
            numpy.testing.assert_array_equal(found, self.sent("whole", 3)[part])

    def test_other_variables_than_the_parameters_are_attacked_too(self):
        """In step 1 the attacker still has what it would have without its attack. It sends x and a tracker."""

        def sent(name, *settings):
            self.result(name, "algorithm.kind=gradient_tracking", *settings)
            return numpy.load(self.folder / f"{name}.messages" / f"{EVIL}-0" / "000001-0.npy")

        plain = sent("plain")
        self.assertTrue((plain != 0).all())
        for kind in ("sign_flipping", "noise", "stale", "mimic", "alie", "ipm"):
            with self.subTest(kind):
                found = sent("attack", f"cluster.attackers={{kind='{kind}',nodes=[{EVIL}]}}")
                if kind == "sign_flipping":
                    numpy.testing.assert_array_equal(found, -plain)
                self.assertEqual((found[1] == plain[1]).all(), kind == "stale")  # which is of x alone

    def test_without_attackers_it_is_the_plain_run(self):
        hashes = [
            self.models(self.result("a", *more))[2] for more in ([], ["cluster.attackers={kind='noise',fraction=0}"])
        ]
        self.assertEqual(*hashes)

    def test_flipped_labels_are_as_if_the_data_had_them(self):
        draw = numpy.random.default_rng(1)
        x, y = draw.normal(size=(64, 5)).astype("float32"), draw.integers(0, 3, 64)
        found = []
        for name, labels, more in (
            ("attacked", y, ["--set", "cluster.attackers={kind='label_flipping',nodes=[1]}"]),
            ("wrong", 2 - y, []),
        ):
            numpy.savez(self.folder / f"{name}.npz", x_train=x, y_train=labels, x_test=x, y_test=y)
            output = self.folder / f"{name}.h5"
            self.run_ok(
                "run",
                self.scenario(f"""schema = 1
topology = {{ family = "erdos_renyi", nodes = 2, probability = 0 }}
workload = {{ dataset = "arrays", file = "{self.folder}/{name}.npz", batch_size = 8, model = "mlp" }}
run = {{ steps = 5 }}
output = {{ models = "all" }}
"""),
                "-o",
                output,
                *more,
            )
            with h5py.File(output) as file:
                found.append(
                    {
                        key: value[()]
                        for key, value in file["node_models"].items()
                        if value.shape[:1] == (2,) and value.dtype.kind == "f"
                    }
                )
        self.assertTrue(found[0])
        for key, values in found[0].items():
            numpy.testing.assert_array_equal(values[1], found[1][key][1])
        self.assertTrue(any((values[0] != found[1][key][0]).any() for key, values in found[0].items()))

    def test_control_gossips_until_the_honest_nodes_meet_the_target(self):
        """Replays D-SGD on a ring, where the Byzantine node sends its negated parameters in every round."""
        ring = ["topology.family=ring", "output.messages=[]", "run.steps=6"]
        still = [APART, "optimizer.learning_rate=0"]
        with h5py.File(self.result("start", *ring, *still)) as file:
            start, minima = file["node_models/x"][:, :, 0], file["node_models/optimum"][()]
        attack = f"cluster.attackers={{kind='sign_flipping',nodes=[{EVIL}]}}"
        for control, target in (
            ("kind='target',distance=0.05", lambda _: 0.05),
            ("kind='adaptive',fraction=0.03,decay=0", lambda g: 0.03 * numpy.sqrt((g**2).sum(axis=1).mean())),
        ):
            x, rounds, distances = start, [], []
            for _ in range(6):
                limit, x = target((x - minima)[HONEST]), x - 0.1 * (x - minima)
                for made in range(1, 1000):
                    sent = numpy.where(numpy.arange(NODES)[:, None] == EVIL, -x, x)
                    x = (x + numpy.roll(sent, 1, axis=0) + numpy.roll(sent, -1, axis=0)) / 3
                    distance = numpy.sqrt(x[HONEST].var(axis=0).sum())
                    if distance <= limit:
                        rounds.append(made)
                        distances.append(distance)
                        break
            self.assertGreater(len(set(rounds)), 1)
            with h5py.File(self.result("a", *ring, attack, f"algorithm.control={{{control}}}")) as file:
                self.assertEqual(list(file["steps/gossip_rounds"]), rounds)
                # Some hundred roundings of numbers of size 1.
                numpy.testing.assert_allclose(file["steps/consensus_distance"], distances, rtol=0, atol=1e-12)

    def test_a_target_that_the_attack_prevents_ends_the_run(self):
        output = self.folder / "a.h5"
        settings = ("topology.family=ring", "cluster.attackers={kind='noise',nodes=[2]}",
                    "algorithm.control={kind='target',distance=1e-3,max_rounds=50}")
        words = [self.scenario(PULL), "-o", output, *(word for one in settings for word in ("--set", one))]
        done = program.consim("run", *words)
        self.assertEqual(done.returncode, 3)
        self.assertIn("after 50 rounds (max_rounds)", done.stdout + done.stderr)
        self.refused("run", *words, "--overwrite", "--set", "algorithm.control.estimator=sketch", says=["trusts all"])

    def test_what_cannot_be_is_refused(self):
        scenario = self.scenario(PULL)
        for setting, says in (
            ("cluster.attackers={kind='noise',nodes=[6]}", "there is no node 6"),
            ("cluster.attackers={kind='noise',nodes=[0,1,2,3,4,5]}", "all nodes are Byzantine"),
            ("cluster.attackers={kind='label_flipping'}", "a quadratic objective has none"),
            ("cluster.attackers={kind='noise',fraction=0.05}", "0.05 of 6 nodes rounds to no node"),
            ("output.messages=[{from=1,to=9}]", "there is no node 9"),
        ):
            with self.subTest(setting):
                self.refused("validate", scenario, "--set", setting, says=[says])


if __name__ == "__main__":
    unittest.main()
