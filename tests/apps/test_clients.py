"""Clients that take turns on the nodes: who takes part, what becomes of the mean, and what it costs."""

import itertools
import json
import os
import unittest

import program
from program import h5py, numpy

# Nodes have no optimum of their own if clients take turns on them.
NUMBERS = ("model/x", "node_models/optimum", "evaluations/bytes_sent", "evaluations/simulated_time")
ROUND = 5
RATE = 0.1
FEDAVG = f"""
schema = 1
[topology]
family = "complete"
nodes = 4
[cluster]
step_time = "1 ms"
message_size = "1 MB"
network = {{ latency = "2 ms", bandwidth = "1 GB/s", collective = "ring" }}
[workload]
dataset = "quadratic"
dimension = 3
heterogeneity = 1.0
noise = 0.0
[optimizer]
learning_rate = {RATE}
[algorithm]
kind = "fedavg"
period = {ROUND}
[run]
steps = 20
[output]
models = "all"
"""


class Clients(program.ProgramTest):
    def result(self, **changes):
        output = self.folder / "a.h5"
        settings = [word for key, value in changes.items() for word in ("--set", f"{key.replace('__', '.')}={value}")]
        self.run_ok("run", self.scenario(FEDAVG), "-o", output, "--overwrite", *settings)
        with h5py.File(output) as file:
            return {name: file[name][()] for name in NUMBERS if name in file}

    def test_the_mean_moves_towards_that_of_the_drawn_clients(self):
        """x <- q x + (1 − q) mean of their minima, with q = (1 − ηh)^H."""
        minima = self.result(topology__nodes=12)["node_models/optimum"]
        kept = (1 - RATE) ** ROUND
        x, drawn = numpy.zeros(3), []
        for rounds in range(1, 5):
            after = self.result(cluster__clients=12, run__steps=rounds * ROUND)["model/x"][:, 0]
            wanted = (after - kept * x) / (1 - kept)
            # Means of four minima differ by about 0.5; a run of 20 steps in doubles is right to 1e-15 or so.
            fitting = [four for four in itertools.combinations(range(12), 4)
                       if numpy.allclose(minima[list(four)].mean(axis=0), wanted, atol=1e-12)]
            self.assertEqual(len(fitting), 1)
            drawn += fitting
            x = after
        self.assertEqual(len(set(drawn)), 4)

    def test_byzantine_clients_attack_in_the_rounds_that_sample_them(self):
        """A client sends q x + (1 − q) its minimum, negated if it is Byzantine."""
        minima = self.result(topology__nodes=12)["node_models/optimum"]
        kept, signs = (1 - RATE) ** ROUND, numpy.where(numpy.isin(range(12), [1, 7, 9, 11]), -1, 1)
        attack = {"cluster__attackers": "{kind='sign_flipping',nodes=[1,7,9,11]}"}

        def mean_of(four, x, factors):
            return (factors[:, None] * (kept * x + (1 - kept) * minima))[four].mean(axis=0)

        honest, attacked, counts = numpy.zeros(3), numpy.zeros(3), set()
        for steps in range(ROUND, 5 * ROUND, ROUND):
            after = self.result(cluster__clients=12, run__steps=steps)["model/x"][:, 0]
            # The honest run reveals the sampled clients. The tolerances are as above.
            (four,) = (list(four) for four in itertools.combinations(range(12), 4)
                       if numpy.allclose(mean_of(list(four), honest, abs(signs)), after, atol=1e-12))
            honest, attacked = after, mean_of(four, attacked, signs)
            found = self.result(cluster__clients=12, run__steps=steps, **attack)["model/x"][:, 0]
            numpy.testing.assert_allclose(found, attacked, rtol=0, atol=1e-12)
            counts.add(signs[four].sum())
        self.assertGreater(len(counts), 1)

    def test_a_rule_in_cpp_sees_the_rounds_and_clients_that_the_scenario_gives(self):
        """Client c of round r scales its update, (1 − q)(its minimum − x), by (c + 1) / (r + H)."""
        minima = self.result(topology__nodes=12)["node_models/optimum"]
        cohorts = [[0, 5, 7, 2], [11, 5, 3, 4]]
        x = numpy.zeros(3)
        for number, cohort in enumerate([*cohorts, cohorts[0]]):
            scales = (numpy.array(cohort)[:, None] + 1) / (number + ROUND)
            x = x + (scales * (1 - (1 - RATE) ** ROUND) * (minima[cohort] - x)).mean(axis=0)
        rule = f"{{kind='library',file='{os.environ['CONSIM_ROUND_LIBRARY']}',period={ROUND}}}"
        found = self.result(algorithm=rule, cluster__clients=12, cluster__participants=cohorts, run__rounds=3)
        numpy.testing.assert_allclose(found["model/x"][:, 0], x, rtol=0, atol=1e-12)  # 15 steps in float64

    def test_as_many_clients_as_nodes_are_the_nodes(self):
        nodes, clients = self.result(), self.result(cluster__clients=4)
        for name, values in nodes.items():
            self.assertEqual(values.tobytes(), clients[name].tobytes(), name)

    def test_each_new_client_is_sent_the_model(self):
        """After three of the four rounds: 2 ms and 1 MB at 1 GB/s. FedAvg's average delivers it."""
        for algorithm, rounds in (("fedavg", 0), ("local_sgd", 3)):
            nodes, clients = (self.result(cluster__clients=count, algorithm__kind=algorithm) for count in (4, 12))
            more = {name: clients[name][-1] - nodes[name][-1] for name in nodes if name.startswith("evaluations")}
            self.assertEqual(more["evaluations/bytes_sent"], rounds * 4 * 10**6)
            self.assertAlmostEqual(more["evaluations/simulated_time"], rounds * 3e-3, places=9)

    def test_they_cost_the_same_without_training(self):
        timed = ("workload={dataset='synthetic_images',model='mlp',train_samples=1200}", "run.timing_only=true",
                 "output={}", "algorithm.kind=local_sgd")
        command = ["run", self.scenario(FEDAVG), "-o", self.folder / "a.h5", "--overwrite", "--json"]
        sent = []
        for count in (4, 12):
            settings = [word for one in (*timed, f"cluster.clients={count}") for word in ("--set", one)]
            sent.append(json.loads(self.run_ok(*command, *settings).stdout)["phases"][0]["bytes_sent"])
        self.assertEqual(sent[1] - sent[0], 3 * 4 * 10**6)

    def test_a_server_is_calibrated_only_where_it_is_the_bottleneck(self):
        """The last 19 steps of 1 ms have four averages of 2 (2 ms + n MB / S), with S = 100 MB/s."""
        key, measured = "cluster.network.server_bandwidth", self.folder / "measured.csv"
        measured.write_text("topology.nodes,step_seconds\n4,0.0187\n8,0.0355\n16,0.0692\n")
        command = ["calibrate", self.scenario(FEDAVG), "--measured", measured, "--fit", key]
        self.run_ok(*command, "--set", f"{key}=200 MB/s")
        measured.write_text("topology.nodes,step_seconds\n4,0.0022\n")
        self.refused(*command, "--set", f"{key}=100 GB/s", says=["don't determine " + key])

    def test_it_is_said_if_some_never_take_part(self):
        done = self.run_ok("validate", self.scenario(FEDAVG), "--set", "cluster.clients=400")
        self.assertIn("of 400 clients take part", done.stderr)

    def test_what_cannot_be(self):
        path = self.scenario(FEDAVG)
        self.refused("validate", path, "--set", "cluster.clients=3",
                     says=["found 3 clients for 4 nodes; expected at least 4"])
        self.refused("validate", path, "--set", "cluster.clients=9", "--set", "algorithm={kind='ad_psgd'}",
                     says=["client sampling"])
        self.refused("validate", path, "--set", "cluster.clients=9", "--set",
                     "cluster.attackers={kind='noise',nodes=[9]}", says=["there is no client 9; expected 0 to 8"])


if __name__ == "__main__":
    unittest.main()
