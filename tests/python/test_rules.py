"""Algorithms written in Python give the bits of the built-in ones."""

import signal
import tempfile
import unittest

import numpy
import pandas
import rules

import consim

SCENARIO = {
    "topology": {"family": "ring", "nodes": 8, "mixing": "lazy_metropolis"},
    "cluster": {"step_time": "1 ms", "jitter": {"kind": "lognormal", "sigma": 0.2}},
    "workload": {"dataset": "quadratic", "dimension": 300, "heterogeneity": 1.0, "noise": 0.1},
    "optimizer": {"learning_rate": {"peak": 0.05, "decay_at": [0.5], "decay_factor": 0.5}},
    "run": {"steps": 23},
}
TOP_K = {"kind": "top_k", "fraction": 0.1}
CHANGING = {"family": "one_peer_exponential", "nodes": 8}

# The rule, the built-in one, and other topologies than the ring.
CASES = [
    (rules.Dsgd(), {"kind": "dsgd"}, CHANGING),
    (rules.Dsgd("combine_then_adapt"), {"kind": "dsgd", "order": "combine_then_adapt"}, CHANGING),
    (rules.Dsgd("combine_then_compute"), {"kind": "dsgd", "order": "combine_then_compute"}, CHANGING),
    (rules.LocalSgd(), {"kind": "local_sgd", "period": 4}, CHANGING),
    (rules.LocalSgd(exact=True), {"kind": "local_sgd", "period": 4, "exact": True}),
    (rules.GossipPga(), {"kind": "gossip_pga", "period": 4}, CHANGING),
    (rules.AllReduce(), {"kind": "allreduce", "average": "parameters"}),
    (rules.D2(), {"kind": "d2"}),
    (rules.GradientTracking(), {"kind": "gradient_tracking"}, CHANGING),
    (rules.GradientTracking(True), {"kind": "gradient_tracking", "form": "adapt_then_combine"}, CHANGING),
    (rules.QgDsgdm(), {"kind": "qg_dsgdm", "momentum": 0.9, "nesterov": False}, CHANGING),
    (rules.DecentLaM(), {"kind": "decentlam"}),
    (rules.MomentumTracking(), {"kind": "momentum_tracking"}, CHANGING),
    (rules.GtNsgdm(), {"kind": "gt_nsgdm", "momentum": 0.8}, CHANGING),
    (rules.DAmsgrad(), {"kind": "d_amsgrad"}, CHANGING),
    (rules.GlobalUpdateTracking(), {"kind": "gut"}),
    (rules.Dpa(), {"kind": "dpa"}, CHANGING),
    (
        rules.Sgp(),
        {"kind": "sgp"},
        {"family": "exponential", "nodes": 7, "directed": True, "mixing": "column_stochastic"},
    ),
    (rules.RelaySgd(), {"kind": "relaysgd", "normalization": "received"}, {"family": "path", "nodes": 6}),
    (rules.RobustDsgd(), {"kind": "robust_dsgd", "aggregation": rules.RobustDsgd.mixing}, CHANGING),
    (rules.Choco(TOP_K), {"kind": "choco", "compression": TOP_K, "consensus_step": 0.5}),
    (
        rules.Choco({"kind": "threshold", "threshold": 0.5}),
        {"kind": "event_triggered", "threshold": 0.5, "consensus_step": 0.5},
    ),
    (rules.DeepSqueeze(), {"kind": "deepsqueeze", "compression": {"kind": "sign"}, "consensus_step": 0.3}),
    (rules.PowerGossip(2), {"kind": "power_gossip", "rank": 2}),
    (rules.Demo(), {"kind": "demo", "compression": {"k": 8, "block_size": 16}}, {"family": "complete", "nodes": 8}),
    (rules.SlowMo(), {"kind": "slowmo", "period": 4}, CHANGING),
    (rules.DiLoCo(), {"kind": "diloco", "period": 4}),
    (rules.Gasloc(), {"kind": "gasloc", "period": 4}, CHANGING),
]


class Multiples(consim.Rule):
    """Exchanges x, 2 x, 3 x, … instead of x, and recovers x from all of them."""

    def __init__(self, count, exact=False):
        self.variables = tuple(f"multiple_{i}" for i in range(count))
        self.exact = exact

    def multiples(self):
        return [getattr(self, name) for name in self.variables]

    def exchanges(self, first, periodic):
        return [consim.Exchange(self.multiples(), exact=self.exact)]

    def adapt(self, step, out):
        out.apply()
        for i, multiple in enumerate(self.multiples(), 1):
            out.combine(multiple, (self.x, i))

    def mixed(self, step, exchange, out):
        out.combine(
            self.x, *((multiple, 1 / (i * len(self.variables))) for i, multiple in enumerate(self.multiples(), 1))
        )


def outcome(topology, **options):
    summary = consim.run({**SCENARIO, "topology": topology}, threads=1, **options).summary
    return summary["trajectory_hash"], summary["simulated_seconds"], summary["steps"]


class Rules(unittest.TestCase):
    def test_rules_have_the_bits_of_the_built_in_ones(self):
        for rule, algorithm, *others in CASES:
            special = algorithm["kind"] in ("sgp", "relaysgd", "demo")
            for topology in [*([] if special else [SCENARIO["topology"]]), *others]:
                with self.subTest(algorithm=algorithm, topology=topology["family"]):
                    built_in = outcome(topology, set={"algorithm": algorithm})
                    self.assertEqual(outcome(topology, rule=rule), built_in)

    def test_a_mean_of_gradients_has_the_values_time_and_traffic_of_allreduce(self):
        # The hashes differ, since they also cover the free average with which allreduce begins.
        own = consim.run(SCENARIO, rule=rules.MeanGradients())
        built_in = consim.run(SCENARIO, set={"algorithm.kind": "allreduce"})
        for name in ("steps", "evaluations"):
            pandas.testing.assert_frame_equal(own.table(name), built_in.table(name), check_exact=True)

    def test_an_exchange_carries_any_number_of_variables(self):
        # Mixing is linear, so mixing multiples of x is D-SGD, up to rounding in float64.
        for count, exact in ((4, False), (5, False), (5, True), (60, False)):
            with self.subTest(count=count, exact=exact):
                plain = consim.run(SCENARIO, set={"algorithm.kind": "allreduce" if exact else "dsgd"}).evaluations
                wide = consim.run(SCENARIO, rule=Multiples(count, exact)).evaluations
                numpy.testing.assert_allclose(wide.train_loss, plain.train_loss, rtol=1e-10)
                self.assertEqual(list(wide.bytes_sent), list(count * plain.bytes_sent))

    def test_messages_of_many_variables_survive_a_checkpoint(self):
        class Stopping(Multiples):
            def prepare(self, step, out):
                if (step.node, step.number) in ((0, 5), (3, 11), (6, 17)):
                    signal.raise_signal(signal.SIGINT)

        scenario = {**SCENARIO, "cluster": {**SCENARIO["cluster"], "network": {"latency": "3 ms"}}}
        whole = consim.run(scenario, rule=Multiples(7), threads=1).summary
        with tempfile.TemporaryDirectory() as folder:
            options = {"rule": Stopping(7), "output": f"{folder}/a.h5", "resume": True, "threads": 1}
            options["version"] = "v1"  # without it, the repeated steps would raise the signal again
            for _ in range(3):
                with self.assertRaises(KeyboardInterrupt):
                    consim.run(scenario, **options)
            self.assertEqual(consim.run(scenario, **options).summary["trajectory_hash"], whole["trajectory_hash"])

    def test_too_many_variables_and_empty_exchanges_are_rejected(self):
        for count in (62, 63):  # with 62, the optimizer's momentum is the one too many
            with self.assertRaisesRegex(consim.InputError, "at most 64 variables"):
                consim.run(SCENARIO, set={"optimizer.momentum": 0.5}, rule=Multiples(count))
        with self.assertRaisesRegex(consim.InputError, "an exchange has no variables"):
            consim.run(SCENARIO, rule=Multiples(0))

    def test_exchanges_that_are_left_out_cost_nothing(self):
        class Seldom(consim.Rule):
            def skip_exchanges(self, step):
                return step.shared_random() > 0.3

            def adapt(self, step, out):
                out.apply()
                if step.node == 0:
                    exchanging.append(not self.skip_exchanges(step))
                draws.add(step.random())

        exchanging, draws = [], set()
        result = consim.run({**SCENARIO, "run": {"steps": 100}}, rule=Seldom)
        self.assertGreater(sum(exchanging), 10)
        self.assertLess(sum(exchanging), 50)
        self.assertEqual(len(draws), 800)  # a number of its own for each node and step
        numbers, neighbours, bytes_each = 300, 2, 8
        sent = result.table("nodes").bytes_sent
        self.assertEqual(set(sent), {sum(exchanging) * neighbours * numbers * bytes_each})

    def test_a_step_may_leave_its_gradient(self):
        class Patient(consim.Rule):
            def adapt(self, step, out):
                if step.node > 0:
                    out.apply()

        alone = consim.run({**SCENARIO, "topology": {"family": "ring", "nodes": 3}}, rule=Patient, threads=1)
        self.assertTrue(alone.steps.train_loss.notna().all())  # it is measured all the same
        self.assertGreater(alone.steps.consensus_distance.iloc[-1], 0)

    def test_a_rule_may_have_methods_that_resemble_reserved_names(self):
        class Mine(consim.Rule):
            def adapt(self, step, out):
                self.adapted(out)

            def adapted(self, out):
                out.apply()

            clip_gradient = _prepare = adapted

        own, plain = (consim.run(SCENARIO, rule=one).steps.train_loss for one in (Mine, None))
        self.assertTrue(own.equals(plain))
        with self.assertRaisesRegex(consim.InputError, "did you mean 'exchanges'"):
            type("Typo", (Mine,), {"exchange": lambda self, first, periodic: []})

    def test_what_a_rule_needs_is_checked(self):
        with self.assertRaisesRegex(consim.InputError, "changes from round to round"):
            outcome(CHANGING, rule=rules.D2)
        with self.assertRaisesRegex(consim.InputError, "isn't a subclass of consim.Rule"):
            outcome(CHANGING, rule=dict)
        with self.assertRaisesRegex(consim.InputError, "an exchange takes a list of variables"):
            outcome(CHANGING, rule=type("Named", (consim.Rule,), {"exchanges": lambda *_: [consim.Exchange(["x"])]}))

    def test_an_error_of_a_rule_arrives_as_it_is(self):
        class Wrong(consim.Rule):
            def adapt(self, step, out):
                out.combine(self.momentum, self.gradient)

        with self.assertRaisesRegex(AttributeError, "no attribute 'momentum'"):
            outcome(CHANGING, rule=Wrong)


if __name__ == "__main__":
    unittest.main()
