"""Nodes that come late or leave for good: when they take part, what it costs, and with which graph."""

import itertools
import unittest

import program
from program import h5py, numpy

STEPS = program.TIMED_STEPS
LATE = "cluster.members={kind='scheduled',list=[{node=5,from=8},{node=0,until=12}]}"


class Members(program.ProgramTest):
    def result(self, *settings):
        output = self.folder / "a.h5"
        words = [word for setting in ("cluster.network.collective=ring", *settings) for word in ("--set", setting)]
        self.run_ok("run", self.scenario(program.TIMED), "-o", output, "--overwrite", *words)
        with h5py.File(output) as file:
            return {
                "seconds": file.attrs["simulated_seconds"],
                "steps": file["nodes/steps"][:],
                "mean": file["model/x"][:, 0],
                "x": file["node_models/x"][:, :, 0],
            }

    def test_a_newcomer_begins_when_the_others_come_to_its_first_step(self):
        found = self.result(LATE, "cluster.network.sharing=none")
        self.assertEqual(list(found["steps"]), [12, STEPS, STEPS, STEPS, STEPS, STEPS - 8])
        # A step is 10 ms, and 3 ms for the messages. Node 5 is sent the model first, and its neighbours wait for it.
        self.assertAlmostEqual(found["seconds"], STEPS * 0.013 + 0.003, places=9)

    def test_a_newcomer_gets_its_parameters_although_most_messages_are_dropped(self):
        """Without gradients or gossip, node 5 ends with the initial parameters of its sponsor, node 0."""
        still = ("optimizer.learning_rate=0", "topology={family='erdos_renyi',nodes=6,probability=0}")
        resent = 0
        for kind, seed in itertools.product(("messages", "links"), (1, 2)):
            loss = f"cluster.network.loss={{kind='{kind}',probability=0.9,timeout='1 s'}}"
            start = self.result(*still, f"seed={seed}")["x"]
            self.assertFalse((start[5] == start[0]).any())
            found = self.result(*still, f"seed={seed}", LATE, loss)
            numpy.testing.assert_array_equal(found["x"][5], start[0])
            # Each of k lost copies takes 3 ms until its expected arrival, and then the timeout.
            k = int(found["seconds"])
            self.assertAlmostEqual(found["seconds"], STEPS * 0.01 + 0.003 + k * 1.003, places=9)
            resent += k
        self.assertGreater(resent, 0)

    def test_dropped_links_preserve_the_mean_of_the_members(self):
        """The newcomer copies node 0 in step 1, after which gossip is doubly stochastic on six nodes."""
        still = ("optimizer.learning_rate=0", "cluster.network.loss={kind='links',probability=0.5}")
        late = "cluster.members={kind='scheduled',list=[{node=5,from=1}]}"
        first = self.result(*still, late, "run.steps=1")["x"]
        mean = first[[0, 1, 2, 3, 4, 0]].mean(axis=0)
        # Some dozen roundings of numbers of size 1.
        numpy.testing.assert_allclose(self.result(*still, late)["mean"], mean, rtol=0, atol=1e-13)

    def test_changes_after_the_end_of_the_run_get_a_note(self):
        late = f"cluster.members={{kind='scheduled',list=[{{node=5,from={STEPS}}},{{node=0,until={STEPS + 1}}}]}}"
        done = self.run_ok("run", self.scenario(program.TIMED), "-o", self.folder / "a.h5", "--set", late)
        self.assertIn("node 5 never joins", done.stderr)
        self.assertIn("node 0 never leaves", done.stderr)

    def test_only_members_are_averaged(self):
        found = self.result(LATE)
        # Of numbers of size 1, summed in another order.
        numpy.testing.assert_allclose(found["mean"], found["x"][1:].mean(axis=0), rtol=0, atol=1e-14)

    def test_all_reduces_are_among_members(self):
        """A ring of n nodes takes 2 (n − 1)(α + c/B), c = ⌈m/n⌉. DDP starts again whenever the members change."""
        average = {n: 2 * (n - 1) * (0.002 + -(-(10**6) // n) / 1e9) for n in (5, 6)}
        expected = STEPS * 0.01 + 16 * average[5] + 4 * average[6] + 0.003
        for averaged, starts in (("parameters", 0), ("gradients", average[6] + average[5])):
            found = self.result(LATE, f"algorithm={{kind='allreduce',average='{averaged}'}}")
            # Some 200 parts are rounded to nanoseconds.
            self.assertAlmostEqual(found["seconds"], expected + starts, delta=2e-7)

    def test_with_momentum_that_all_share_newcomers_stay_with_the_others(self):
        for kind in ("diloco", "slowmo", "streaming_diloco"):
            keys = {"streaming_diloco": "fragments=1,delay=0,", "slowmo": "base='local_sgd',"}.get(kind, "")
            found = self.result(LATE, f"algorithm={{{keys}kind='{kind}',period=4}}")
            with self.subTest(kind):
                numpy.testing.assert_array_equal(found["x"][2:], numpy.tile(found["x"][1], (4, 1)))

    def test_random_members_keep_to_their_halves(self):
        steps = self.result("cluster.members={kind='random',late=0.34,leaving=0.34}")["steps"]
        self.assertEqual(sum(steps == STEPS), 2)
        self.assertTrue((steps >= STEPS // 2).all())

    def test_others_may_go_on_before_a_slow_node_has_left(self):
        found = self.result(
            "cluster.members={kind='scheduled',list=[{node=2,until=8}]}",
            "cluster.stragglers={kind='nodes',slow={2=5}}",
            "algorithm={kind='local_sgd',period=10}",
        )
        self.assertEqual(list(found["steps"]), [STEPS, STEPS, 8, STEPS, STEPS, STEPS])

    def test_what_cannot_be_is_refused(self):
        scenario = self.scenario(program.TIMED)
        for settings, says in (
            ([LATE, "algorithm.kind=ad_psgd"], "the algorithm is asynchronous"),
            (["cluster.members={kind='scheduled',list=[{node=6,from=1}]}"], "there is no node 6"),
            (["cluster.members={kind='scheduled',list=[{node=1,from=5,until=5}]}"], "after `from`"),
            ([LATE, "cluster.attackers={kind='noise',nodes=[1,2,3,4,5]}"], "no honest node is a member in step 12"),
            (["cluster.members={kind='random',late=0.5,leaving=0.5}"], "no node takes part in the whole run"),
        ):
            with self.subTest(says):
                words = [word for setting in settings for word in ("--set", setting)]
                self.refused("run", scenario, "-o", self.folder / "no.h5", *words, says=[says])


if __name__ == "__main__":
    unittest.main()
