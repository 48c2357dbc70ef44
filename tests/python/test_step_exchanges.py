"""Communication that differs from step to step: `Rule.exchanges_at`, and lists of graphs.

The oracles are NumPy loops on a quadratic objective without noise, in which node i has the gradient h (x − b_i). Both
sides compute in float64, in different orders, so parameters agree to 1e-11. Each duration is a whole number of
nanoseconds, so times agree up to their conversion to seconds."""

import os
import re
import signal
import subprocess
import sys
import tempfile
import unittest
import warnings

import h5py
import networkx
import numpy
from interruption import resumed
from numpy.testing import assert_allclose

import consim
from consim import Exchange

NODES, RATE, CURVATURE = 4, 0.1, numpy.array([0.5, 1.0, 2.0, 3.0])
STEP, LATENCY, BYTES, BANDWIDTH = 2e-3, 1e-4, 10**6, 1e9
SCENARIO = {
    "topology": {"family": "ring", "nodes": NODES},
    "cluster": {
        "step_time": "2 ms",
        "message_size": "1 MB",
        "network": {"latency": "100 us", "bandwidth": "8 Gbit/s", "collective": "ring", "sharing": "none"},
    },
    "workload": {"dataset": "quadratic", "dimension": 4, "curvature": CURVATURE, "heterogeneity": 1.0, "noise": 0},
    "optimizer": {"learning_rate": RATE},
    "run": {"steps": 30},
    "output": {"models": "all"},
}
ORDERS = ("combine_then_compute", "combine_then_adapt", "adapt_then_combine")


def all_reduce(variables=1):
    """Returns the seconds and the bytes of a ring all-reduce."""
    size = variables * BYTES
    return 2 * (NODES - 1) * (LATENCY + size / NODES / BANDWIDTH), 2 * (NODES - 1) * size


def pulls(rounds, probability=0.4, seed=1):
    from papers.global_merging import random_pulls

    return random_pulls(NODES, rounds, probability, seed)


def des_loc_loop(optima, periods=(4, 6, 12), steps=30):
    x, u, v = (numpy.zeros_like(optima) for _ in range(3))
    seconds = sent = 0
    for t in range(1, steps + 1):
        g = numpy.clip(CURVATURE * (x - optima), -1, 1)
        x, u, v = (one.mean(0) if t % period == 0 else one for one, period in zip((x, u, v), periods))
        u, v = 0.9 * u + 0.1 * g, 0.99 * v + 0.01 * g**2
        x = x - RATE * u / (numpy.sqrt(v) + 1e-8)
        count = sum(t % period == 0 for period in periods)
        duration, size = all_reduce(count) if count else (0, 0)
        seconds, sent = seconds + max(STEP, duration), sent + size  # the gradient doesn't need the averages
    return x, seconds, sent


def merging_loop(optima, rounds=10, local_steps=3):
    x, clocks, sent = numpy.zeros_like(optima), numpy.zeros(NODES), 0
    for w in [*pulls(rounds - 1), None]:
        for _ in range(local_steps):
            x, clocks = x - RATE * CURVATURE * (x - optima), clocks + STEP
        if w is None:
            return numpy.tile(x.mean(0), (NODES, 1)), clocks.max() + all_reduce()[0], sent + all_reduce()[1]
        x, entered, pulled = w @ x, clocks.copy(), w - numpy.diag(w.diagonal()) > 0
        for i, j in zip(*pulled.nonzero()):  # a node that pulls also waits until its own model has arrived
            for end in [i, j] if pulled[j].any() else [i]:
                clocks[end] = max(clocks[end], max(entered[i], entered[j]) + LATENCY + BYTES / BANDWIDTH)
            sent += BYTES


def paper(name):
    """Returns the arguments of a paper's run, and its loop."""
    if name == "des_loc":
        from papers.des_loc import DesLoc

        return {"rule": DesLoc((4, 6, 12)), "set": {}}, des_loc_loop
    from papers.global_merging import GlobalMerging

    return {"rule": GlobalMerging(3), "set": {"topology": pulls(9)}}, merging_loop


def traffic(result):
    return result.steps.bytes_sent.iloc[-1]


def outcome(result):
    return result.summary["trajectory_hash"], result.simulated_seconds, traffic(result)


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.enterContext(warnings.catch_warnings())
        warnings.simplefilter("ignore")  # most of these matrices aren't doubly stochastic

    def run_with(self, set=None, **arguments):
        arguments = {"output": f"{self.folder}/a.h5", "overwrite": True, "threads": 1, **arguments}
        return consim.run(SCENARIO, set=set, **arguments)

    def models(self, name="a"):
        """Returns the nodes' final parameters and their optima."""
        with h5py.File(f"{self.folder}/{name}.h5") as file:
            return file["node_models/x"][:, :, 0], file["node_models/optimum"][:]

    def assert_costs(self, result, seconds, sent):
        self.assertAlmostEqual(result.summary["simulated_seconds"], seconds, 12)
        self.assertEqual(traffic(result), sent)


class Kill(consim.Callback):
    def __init__(self, step):
        self.step, self.seen = step, []

    def on_step(self, row):
        self.seen.append(row["step"])
        if row["step"] == self.step:
            os.kill(os.getpid(), signal.SIGKILL)


def checkpointed(name, folder, callback, **more):
    arguments, _ = paper(name)
    arguments["set"]["run.checkpoint_every_steps"] = 7
    return consim.run(SCENARIO, **arguments, output=f"{folder}/{name}.h5", callbacks=[callback], **more)


class Papers(Case):
    def test_they_equal_their_loops_also_in_timing_only_runs(self):
        for name in ("des_loc", "global_merging"):
            with self.subTest(name):
                arguments, loop = paper(name)
                result = self.run_with(**arguments)
                reached, optima = self.models()
                x, seconds, sent = loop(optima)
                assert_allclose(reached, x, rtol=0, atol=1e-11)
                self.assert_costs(result, seconds, sent)
                arguments["set"] |= {"run.timing_only": True, "output.models": "none"}
                self.assert_costs(self.run_with(**arguments), seconds, sent)

    def test_they_equal_their_loops_after_a_kill(self):
        for name in ("des_loc", "global_merging"):
            with self.subTest(name):
                child = subprocess.run([sys.executable, __file__, name, self.folder], capture_output=True, text=True)
                self.assertEqual(child.returncode, -signal.SIGKILL, child.stderr)
                result = checkpointed(name, self.folder, watcher := Kill(None), resume=True, threads=2)
                self.assertEqual(watcher.seen[0], 15)
                reached, optima = self.models(name)
                x, seconds, sent = paper(name)[1](optima)
                assert_allclose(reached, x, rtol=0, atol=1e-11)
                self.assert_costs(result, seconds, sent)


class Drawn(consim.Rule):
    """Follows a random plan. Nodes descend along g + y, and y tracks their gradients."""

    variables = ("y",)

    def __init__(self, seed):
        generator = numpy.random.default_rng(seed)
        self.plan = [
            [
                (order, generator.choice(["x", "y", "xy"]).item(), generator.random() < 0.4)
                for order in sorted(generator.integers(3, size=generator.integers(4)).tolist())
            ]
            for _ in range(30)
        ]

    def exchanges_at(self, step):
        return [
            Exchange([getattr(self, name) for name in names], ORDERS[order], exact)
            for order, names, exact in self.plan[step.number]
        ]

    def adapt(self, step, out):
        out.combine(self.y, (self.y, 0.5), (self.gradient, 0.5))
        out.combine(self.x, self.x, (self.gradient, -RATE), (self.y, -RATE))

    def loop(self, optima, matrices, rounds):
        state, used, sent = {"x": numpy.zeros_like(optima), "y": numpy.zeros_like(optima)}, 0, 0
        for exchanges in self.plan:
            gossip = [matrices[(used + k) % len(matrices)] for k in range(rounds)]
            for order in range(3):
                if order == 1:
                    g = CURVATURE * (state["x"] - optima)
                if order == 2:
                    state["y"] = 0.5 * (state["y"] + g)
                    state["x"] = state["x"] - RATE * (g + state["y"])
                for _, names, exact in (one for one in exchanges if one[0] == order):
                    for w in [numpy.full((NODES, NODES), 1 / NODES)] if exact else gossip:
                        state |= {name: w @ state[name] for name in names}
                        if exact and exchanges is self.plan[0] and order == 0 and "x" in names:
                            continue  # the initial model is free
                        sent += all_reduce(len(names))[1] if exact else len(names) * BYTES * ((w > 0).sum() - NODES)
            used += rounds * any(not exact for *_, exact in exchanges)
        return state["x"], sent


def scheduled(function, **attributes):
    return type("Scheduled", (consim.Rule,), {"exchanges_at": function, **attributes})


class Schedules(Case):
    def test_random_plans_on_a_list_of_matrices_equal_a_loop(self):
        for seed in range(6):
            with self.subTest(seed=seed):
                rule, matrices, rounds = Drawn(seed), pulls(7, 0.7, seed), 1 + seed % 2
                keys = {"topology": matrices, "algorithm.gossip_rounds": rounds}
                keys |= {"cluster.jitter": {"kind": "lognormal", "sigma": 0.5}, "optimizer.kind": "adam"}
                result = self.run_with(keys, rule=rule)  # Adam's state shifts the numbers of the variables
                reached, optima = self.models()
                x, sent = rule.loop(optima, matrices, rounds)
                assert_allclose(reached, x, rtol=0, atol=1e-11)
                self.assertEqual(traffic(result), sent)
                self.assertEqual(outcome(resumed(self, SCENARIO, crash=13, rule=rule, set=keys)), outcome(result))

    def test_it_equals_the_built_in_local_sgd_under_other_keys(self):
        rule = scheduled(lambda self, step: [Exchange()] if step.periodic else [], period=3)
        members = {"kind": "scheduled", "list": [{"node": 1, "from": 10}]}
        phases = [{"until": 0.5}, {"until": 1.0, "topology": {"family": "star", "nodes": NODES}}]
        for keys in (
            {"algorithm.control": {"kind": "target", "distance": 0.01}},
            {"algorithm.control": {"kind": "budget", "bytes": "7 MB"}},
            {"topology.family": "one_peer_exponential", "algorithm.mixing_scale": 0.5},
            {"cluster.members": members},
            {"cluster.clients": 9},
            {"cluster.network.bucket": "100 kB", "phase": phases},
        ):
            with self.subTest(keys):
                own = outcome(self.run_with(keys, rule=rule))
                self.assertEqual(own, outcome(self.run_with({"algorithm": {"kind": "local_sgd", "period": 3}, **keys})))

    def test_a_first_step_may_differ_in_whether_it_gossips(self):
        for at_first, later in ([[Exchange(exact=True)], [Exchange()]], [[], [Exchange()]], [[Exchange()], []]):
            with self.subTest(first=at_first):
                plans = {True: at_first, False: later}
                rule = type("First", (consim.Rule,), {"exchanges": lambda self, first, _, plans=plans: plans[first]})
                self.run_with({"topology": (matrices := pulls(5, 0.8))}, rule=rule)
                reached, optima = self.models()
                x, upcoming = numpy.zeros_like(optima), iter(matrices * 6)
                for step in range(30):
                    x = x - RATE * CURVATURE * (x - optima)
                    for one in plans[step == 0]:
                        x = numpy.tile(x.mean(0), (NODES, 1)) if one.exact else next(upcoming) @ x
                assert_allclose(reached, x, rtol=0, atol=1e-11)

    def test_a_short_delay_overtakes_a_long_one(self):
        seen, delays = [], {0: 5, 1: 1}

        class Delayed(consim.Rule):
            def exchanges_at(self, step):
                return [Exchange(exact=True, delay=delays[step.number])] if step.number in delays else []

            def adapt(self, step, out):
                seen.extend([step.number] * (step.node == 0))

            def mixed(self, step, exchange, out):
                seen.extend([f"average of {step.number}"] * (step.node == 0))

        self.run_with({"run.steps": 7}, rule=Delayed)
        self.assertEqual(seen, [0, 1, 2, "average of 1", 3, 4, 5, "average of 0", 6])

    def test_local_steps_see_the_weights_of_push_sum(self):
        p, seen = pulls(1, 1.0)[0].T, {}
        rule = scheduled(
            lambda self, step: [Exchange()] if step.done % 3 == 0 else [],
            mixing="push_sum",
            adapt=lambda self, step, out: seen.update({(step.number, step.node): step.weight}) or out.apply(),
        )
        p = (p + numpy.roll(numpy.eye(NODES), 1, 0)) / 2  # strongly connected
        self.run_with({"topology": p, "run.steps": 9}, rule=rule)
        expected = [numpy.linalg.matrix_power(p, step // 3).sum(1) for step in range(9)]
        assert_allclose([[seen[step, node] for node in range(NODES)] for step in range(9)], expected, rtol=1e-12)

    def test_a_joining_node_receives_the_common_variables(self):
        class Counting(consim.Rule):
            variables = {"kept": "common", "lost": None}  # noqa: RUF012

            def exchanges(self, first, periodic):
                return []

            def adapt(self, step, out):
                if step.number == 0:  # all nodes store the gradient at 0
                    out.combine(self.kept, self.gradient)
                    out.combine(self.lost, self.gradient)
                if step.number == 29:
                    out.combine(self.x, self.kept, self.lost)

        result = self.run_with(
            {"cluster.members": {"kind": "scheduled", "list": [{"node": 3, "from": 9}]}}, rule=Counting
        )
        reached, optima = self.models()
        assert_allclose(reached[:3], -CURVATURE * optima[:3], rtol=1e-12)
        self.assertIn(reached[3].tolist(), reached[:3].tolist())
        self.assertEqual(traffic(result), 2 * BYTES)

    def test_the_memory_estimate_and_compare_agree_with_a_periodic_twin(self):
        def mixed(self, step, exchange, out):  # only an exchange fills these variables
            for k, name in enumerate(self.variables):
                out.combine(getattr(self, name), (self.x, 2 + k + step.random()))

        def memory_of_nodes(rule):
            with self.assertRaisesRegex(consim.InputError, "for the nodes") as raised:
                self.run_with(
                    {"workload": {"dataset": "quadratic", "dimension": 10**6}, "run.memory": "1 MB"}, rule=rule
                )
            return re.search(r"\((.*) for the nodes", str(raised.exception))[1]

        common = {"variables": tuple("abcdefgh"), "mixed": mixed}
        own = scheduled(lambda self, step: [Exchange()] * (step.done % 5 == 0 or step.done == step.steps), **common)
        twin = type("Twin", (consim.Rule,), {"period": 5, "exchanges": lambda _, __, due: [Exchange()] * due, **common})
        self.assertEqual(memory_of_nodes(own), memory_of_nodes(twin))
        self.assertNotEqual(memory_of_nodes(own), memory_of_nodes(scheduled(lambda self, step: [], **common)))
        arms = {"own": {"rule": own}, "twin": {"rule": twin}}
        options = {"time": "50 ms", "rates": [0.1], "seeds": 2, "set": {"workload.initial": 3.0}, "threads": 1}
        table = consim.compare(SCENARIO, arms=arms, output_dir=self.folder, **options).table
        self.assertTrue(table.loc["own"].equals(table.loc["twin"]), table)

    def test_another_schedule_does_not_resume(self):
        rule = scheduled(lambda self, step: [Exchange()] * (step.done % int(os.environ["PERIOD"]) == 0))
        self.addCleanup(os.environ.pop, "PERIOD")
        arguments = {"rule": rule, "set": {"run.checkpoint_every_steps": 5}, "version": "1", "overwrite": False}
        os.environ["PERIOD"] = "2"
        with self.assertRaises(ZeroDivisionError):
            self.run_with(**arguments, callbacks=[lambda row: 1 / (row["step"] - 30)])
        os.environ["PERIOD"] = "3"
        with self.assertRaisesRegex(consim.InputError, "algorithm"):
            self.run_with(**arguments, resume=True)


class ListsOfGraphs(Case):
    def test_each_round_has_its_graph_whose_nodes_are_matched_by_name(self):
        first, second = networkx.Graph([("a", "b"), ("c", "d")]), networkx.Graph([("d", "a")])
        with self.assertRaisesRegex(consim.InputError, "graph 1: the node 'b' isn't in all graphs"):
            consim.topology([first, second])
        second.add_nodes_from("cb")
        pairs = numpy.kron(numpy.eye(2), numpy.full((2, 2), 0.5))
        ends = numpy.array([[0.5, 0, 0, 0.5], [0, 1, 0, 0], [0, 0, 1, 0], [0.5, 0, 0, 0.5]])
        members = [first, second, ends.tolist(), "complete:n=4", numpy.eye(4), consim.topology(pairs)]
        expected = [pairs, ends, ends, numpy.full((4, 4), 0.25), numpy.eye(4), pairs, pairs]
        for found in (consim.topology(members), consim.topology(family="alternating", graphs=members)):
            assert_allclose([found.weights(round) for round in range(7)], expected, rtol=1e-15)
        assert_allclose(consim.topology(numpy.stack([pairs, ends])).weights(1), ends, rtol=1e-15)
        assert_allclose(consim.topology(ends.tolist()).weights(1), ends, rtol=1e-15)

    def test_hundreds_of_graphs_in_a_sweep_that_is_repeated(self):
        lists = [[networkx.gnp_random_graph(NODES, 0.4, seed=k + 1000 * j) for k in range(300)] for j in range(2)]
        arguments = {"axes": {"topology": lists}, "set": {"run.steps": 300}, "output_dir": self.folder}
        sent = sorted(2 * BYTES * sum(graph.number_of_edges() for graph in graphs) for graphs in lists)
        times = []
        for _ in range(2):
            consim.sweep(SCENARIO, **arguments)
            files = sorted(entry.path for entry in os.scandir(self.folder) if entry.name.endswith(".h5"))
            self.assertEqual(sorted(traffic(consim.open_result(file)) for file in files), sent)
            times.append([os.stat(file).st_mtime_ns for file in files])
        self.assertEqual(*times)


if __name__ == "__main__":
    checkpointed(sys.argv[1], sys.argv[2], Kill(18), threads=1)
