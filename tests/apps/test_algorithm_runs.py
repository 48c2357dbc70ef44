"""Algorithms in phases, and on graphs that they can't use; tests/run/stored_results.cpp resumes them."""

import unittest

import h5py

import program

PHASES = """
[[phase]]
until = 0.3
algorithm = { kind = "allreduce" }
[[phase]]
until = 0.7
algorithm = { kind = "ALGORITHM" }
[[phase]]
algorithm = { kind = "allreduce" }
"""
# Symmetric weights whose smallest eigenvalue is above −1/3; without momentum, which would need smaller steps.
QUADRATIC = (program.INTERRUPTED.replace("nodes = 8", 'nodes = 8\nmixing = "lazy_metropolis"')
             .replace("momentum = 0.5", "momentum = 0.0"))


class Algorithms(program.ProgramTest):
    def scenario_of(self, algorithm):
        return self.scenario(QUADRATIC + PHASES.replace("ALGORITHM", algorithm))

    def test_phases_are_recorded_by_the_names_of_their_algorithms(self):
        output = self.folder / "run.h5"
        self.run_ok("run", self.scenario_of("d2"), "-o", output)
        with h5py.File(output) as file:
            self.assertEqual([name.decode() for name in file["phases/algorithm"][:]], ["allreduce", "d2", "allreduce"])

    def test_both_messages_of_tracking_on_a_changing_graph_travel_at_once(self):
        # Computing and the way of a message take 1 ms each, at the same time.
        text = (program.QUADRATIC.replace('family = "ring"', 'family = "one_peer_exponential"')
                .replace('jitter = { kind = "lognormal", sigma = 0.2 }', 'message_size = "1 B"'))
        for algorithm in ("dsgd", "gradient_tracking"):
            output = self.folder / f"{algorithm}.h5"
            self.run_ok("run", self.scenario(text), "--set", f"algorithm.kind={algorithm}", "--set", "run.epochs=2",
                        *(("--set", "algorithm.order=combine_then_adapt") if algorithm == "dsgd" else ()),
                        "--set", 'cluster.network={ latency = "1 ms", bandwidth = "1000 GB/s", collective = "ring" }',
                        "-o", output)
            with h5py.File(output) as file:
                # A step more, since the first messages and the last gradients have nothing to travel beside.
                self.assertAlmostEqual(file.attrs["simulated_seconds"], 0.1, delta=0.002)

    def seconds(self, algorithm):
        text = """schema = 1
[topology]
family = "ring"
nodes = 8
[cluster]
step_time = "10 ms"
message_size = "8 MB"
network = { latency = "1 ms", bandwidth = "1 GB/s", collective = "ring" }
[workload]
dataset = "quadratic"
[run]
steps = 23
timing_only = true
"""
        output = self.folder / "timed.h5"
        self.run_ok("run", self.scenario(text), "--set", f"algorithm={{{algorithm}}}", "-o", output, "--overwrite")
        with h5py.File(output) as file:
            return file.attrs["simulated_seconds"]

    def test_averages_that_come_later_are_hidden_behind_computing(self):
        steps, period, rounds = 23, 4, 6  # the last step ends a round of three
        average = (self.seconds(f'kind = "diloco", period = {period}') - steps * 0.01) / rounds
        self.assertGreater(average, 0.01)  # more than a step, and less than the next three
        streaming = f'kind = "streaming_diloco", fragments = 1, period = {period}, delay = '
        # The last average isn't hidden. The one before the last is due after two steps, before the last step.
        waiting = average + (average - 2 * 0.01)
        self.assertAlmostEqual(self.seconds(streaming + "3"), waiting + steps * 0.01, places=9)  # as written: in ns
        # With an average in each step, they follow one another. Each is of 40 kB, on a ring of 8.
        always = 'kind = "streaming_diloco", fragments = 200, period = 1, delay = 100'
        self.assertAlmostEqual(self.seconds(always), 0.01 + steps * 14 * 0.001005, places=9)
        # A quarter of the model is sent in less time, which is latency and the quarter.
        parts = 'kind = "streaming_diloco", fragments = 4, period = 4, delay = 0'
        quarter = (self.seconds(parts) - steps * 0.01) / rounds
        latency = 14 * 0.001  # of a ring of 8
        self.assertAlmostEqual(quarter - latency, (average - latency) / 4, places=9)

    def test_an_asynchronous_algorithm_is_refused_in_phases(self):
        scenario = self.scenario(QUADRATIC + PHASES.replace("ALGORITHM", "ad_psgd"))
        self.refused("validate", scenario, says=["phase.1.algorithm.kind", "several phases"])

    def test_an_algorithm_is_refused_on_graphs_that_it_cannot_use(self):
        self.refused("run", self.scenario_of("d2"), "-o", self.folder / "run.h5", "--set", "topology.mixing=metropolis",
                     "--set", "topology.family=hypercube", says=["phase.1.algorithm.kind", "smallest eigenvalue"])
        self.refused("run", self.scenario_of("gradient_tracking"), "-o", self.folder / "run.h5", "--set",
                     "topology.mixing=uniform", "--set", "topology.family=star",
                     says=["phase.1.algorithm.kind", "a W that isn't doubly stochastic"])


if __name__ == "__main__":
    unittest.main()
