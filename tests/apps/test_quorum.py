"""Exact averages that go on without slow nodes: what they take, and who counts."""

import json
import unittest

import program
from program import h5py, numpy

STEPS = program.TIMED_STEPS
TIMED = program.TIMED.replace("[cluster]", "[cluster]\nstragglers = { kind = 'nodes', slow = { 2 = 5 } }")


class Quorum(program.ProgramTest):
    """Times are compared to 9 places, since they are whole nanoseconds."""

    def result(self, algorithm, *settings, words=()):
        output = self.folder / "a.h5"
        words = [*words, *(word for setting in settings for word in ("--set", setting))]
        self.run_ok("run", self.scenario(TIMED), "-o", output, "--set", f"algorithm={{{algorithm}}}", *words)
        with h5py.File(output) as file:
            return {"seconds": file.attrs["simulated_seconds"], "hash": file.attrs["trajectory_hash"],
                    "steps": file["nodes/steps"][:], "compute": file["nodes/compute_seconds"][:],
                    "x": file["node_models/x"][:, -1, :]}

    def paused_and_resumed(self, *run):
        """Returns the result of a run that was paused midway, after checking it against an uninterrupted one."""
        run = *run, "run.evaluate_every_epochs=0", "run.evaluate_every_steps=1"  # runs pause only at evaluations
        whole = self.result(*run, words=["--overwrite"])
        paused = self.result(*run, words=["--overwrite", "--until", "0.37"])
        self.assertLess(paused["seconds"], whole["seconds"])
        resumed = self.result(*run, words=["--resume"])
        self.assertEqual(resumed["hash"], whole["hash"])
        return resumed

    def test_nobody_waits_for_a_slow_node(self):
        for algorithm in ("kind='allreduce'", "kind='fedavg',period=4", "kind='diloco',period=4"):
            with self.subTest(algorithm):
                waits = self.result(algorithm, words=["--overwrite"])["seconds"]
                found = self.result(algorithm + ",quorum=0.8", words=["--overwrite"])
                self.assertAlmostEqual(waits - found["seconds"], STEPS * 0.04, places=9)
                self.assertEqual(list(found["steps"]), [STEPS] * 6)
                # The slow node computes until the mean has come.
                self.assertAlmostEqual(found["compute"][0], STEPS * 0.01, places=9)
                self.assertGreater(found["compute"][2], STEPS * 0.01)
                numpy.testing.assert_array_equal(found["x"], numpy.tile(found["x"][0], (6, 1)))

    def test_with_enough_grace_all_count(self):
        plain = self.result("kind='allreduce'", words=["--overwrite"])
        found = self.result("kind='allreduce',quorum=0.5,grace='41 ms'", words=["--overwrite"])
        numpy.testing.assert_array_equal(found["x"], plain["x"])
        self.assertAlmostEqual(found["seconds"], plain["seconds"], places=9)

    def test_nobody_waits_for_a_node_that_is_away(self):
        away = "cluster.outages={kind='scheduled',list=[{node=4,from='35 ms',to='0.15 s'}]}"
        nobody = "cluster.stragglers={kind='none'}"
        there = self.result("kind='allreduce'", nobody, words=["--overwrite"])
        found = self.result("kind='allreduce',quorum=0.8", nobody, away, words=["--overwrite"])
        self.assertAlmostEqual(found["seconds"], there["seconds"], places=9)
        self.assertEqual(list(found["steps"]), [STEPS] * 6)
        numpy.testing.assert_array_equal(found["x"][4], found["x"][0])

    def test_ddp_begins_without_waiting_for_a_node_that_is_away(self):
        away = "cluster.outages={kind='scheduled',list=[{node=4,from='0 s',to='0.15 s'}]}"
        for quorum in (1, 0.6):
            ddp, plain = (self.result(f"kind='allreduce',average='{what}',quorum={quorum}", away, words=["--overwrite"])
                          for what in ("gradients", "parameters"))
            self.assertEqual(ddp["seconds"], plain["seconds"])
            numpy.testing.assert_array_equal(ddp["compute"], plain["compute"])

    def test_an_outage_during_the_initial_average_acts_like_one_just_after_it(self):
        # The average takes 2 · 5 · (2 ms + 1/6 MB / 1 GB/s) = 21.7 ms, and node 4 has contributed in both cases.
        def offline_from(time, algorithm):
            outage = f"cluster.outages={{kind='scheduled',list=[{{node=4,from='{time}',to='0.153 s'}}]}}"
            ring = "cluster.network.collective=ring"
            return self.result(algorithm + ",quorum=0.6", outage, ring, words=["--overwrite"])

        for algorithm in ("kind='fedavg',period=2", "kind='local_sgd',exact=true,period=2,weights='samples'"):
            with self.subTest(algorithm):
                during, after = offline_from("1 ms", algorithm), offline_from("22 ms", algorithm)
                numpy.testing.assert_array_equal(during["x"], after["x"])
                numpy.testing.assert_array_equal(during["steps"], after["steps"])

    def test_frequent_outages_with_churn_or_client_sampling(self):
        outages = "cluster.outages={kind='random',every='30 ms',duration='30 ms'}"
        churn = "cluster.members={kind='scheduled',list=[{node=5,until=10}]}"
        for setting, steps in [(churn, 10), ("cluster.clients=12", STEPS)]:
            for seed in range(3):
                with self.subTest(setting, seed=seed):
                    run = "kind='fedavg',period=2,quorum=0.3", outages, setting, f"seed={seed}"
                    self.assertEqual(list(self.paused_and_resumed(*run)["steps"]), [STEPS] * 5 + [steps])

    def test_a_grace_that_nobody_needs_takes_no_time(self):
        equal = "cluster.stragglers={kind='none'}"
        plain = self.result("kind='allreduce'", equal, words=["--overwrite"])
        found = self.result("kind='allreduce',quorum=0.5,grace='10 s'", equal, words=["--overwrite"])
        self.assertEqual(found["seconds"], plain["seconds"])

    def test_steps_that_are_given_up_count_as_far_as_they_came(self):
        # Node 2 computes until it is away, and the others take four steps and averages.
        away = "cluster.outages={kind='scheduled',list=[{node=2,from='25 ms',to='3 s'}]}"
        found = self.result("kind='allreduce',quorum=0.8", away, "run.steps=4", words=["--overwrite"])
        self.assertLess(found["seconds"], 0.2)
        self.assertAlmostEqual(found["compute"][2], 0.025, places=9)

    def test_slow_nodes_come_from_an_earlier_phase(self):
        phases = "phase=[{until=0.5,algorithm={kind='dsgd'}},{algorithm={kind='allreduce',quorum=0.5}}]"
        found = self.result("kind='dsgd'", phases, "topology.family=ring", words=["--overwrite"])
        self.assertEqual(list(found["steps"]), [STEPS] * 6)
        late = "cluster.members={kind='scheduled',list=[{node=5,until=10}]}"
        found = self.result("kind='local_sgd',exact=true,period=4,quorum=0.8", late, words=["--overwrite"])
        self.assertEqual(list(found["steps"]), [STEPS] * 5 + [10])

    def test_attackers_alone_may_fill_it(self):
        evil = "cluster.attackers={kind='noise',nodes=[0,1,3]}"
        slow = "cluster.stragglers={kind='nodes',slow={2=9,4=9,5=9}}"
        found = self.result("kind='fedavg',period=4,quorum=0.5", evil, slow, words=["--overwrite"])
        self.assertEqual(list(found["steps"]), [STEPS] * 6)

    def test_timelines_show_steps_one_after_another(self):
        output = self.folder / "traced.h5"
        self.run_ok("run", self.scenario(TIMED), "-o", output, "--set", "algorithm={kind='allreduce',quorum=0.8}",
                    "--set", "output.trace=true")
        self.run_ok("trace", output, "-o", self.folder / "trace.json")
        events = json.loads((self.folder / "trace.json").read_text())["traceEvents"]
        begun = {}
        for event in sorted((e for e in events if e["ph"] in "BE"), key=lambda e: (e["ts"], e["ph"] == "B")):
            begun[event["tid"]] = begun.get(event["tid"], 0) + (1 if event["ph"] == "B" else -1)
            self.assertIn(begun[event["tid"]], (0, 1))

    def test_clients_take_turns(self):
        found = self.result("kind='fedavg',period=2,quorum=0.8", "cluster.clients=12", words=["--overwrite"])
        self.assertEqual(list(found["steps"]), [STEPS] * 6)

    def test_a_paused_run_goes_on_with_the_same_bits(self):
        algorithm = "kind='diloco',period=4,quorum=0.6", "cluster.jitter={kind='lognormal',sigma=0.5}"
        self.paused_and_resumed(*algorithm)

    def test_nodes_that_gossip_have_none(self):
        for algorithm in ("slowmo", "local_sgd"):
            self.refused("run", self.scenario(TIMED), "-o", self.folder / "no.h5",
                         "--set", f"algorithm={{kind='{algorithm}',quorum=0.5}}",
                         says=[f'"{algorithm}" uses gossip, which has no quorum'])
        self.refused("run", self.scenario(TIMED), "-o", self.folder / "no.h5",
                     "--set", "algorithm={kind='allreduce',grace='1 s'}", says=["expected a quorum below 1"])


if __name__ == "__main__":
    unittest.main()
