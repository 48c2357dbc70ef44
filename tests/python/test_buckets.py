"""Gossip in buckets: which algorithms overlap with the backward pass, and that they train the same values."""

import pathlib
import re
import unittest
import warnings

import numpy

import consim

PAGE = (pathlib.Path(__file__).resolve().parents[2] / "docs" / "time-and-order.md").read_text()
STEPS = 6
NETWORK = {"latency": "0 s", "bandwidth": "1 GB/s", "tcp": {"headers": False}}
SCENARIO = {
    "topology": {"family": "ring", "nodes": 4, "mixing": "lazy_metropolis"},
    "cluster": {"step_time": "90 ms", "message_size": "4 MB", "network": NETWORK},
    "workload": {"dataset": "quadratic", "heterogeneity": 1.0},
    "run": {"steps": STEPS},
}
BUCKETS = {"cluster.network.bucket": "1 MB"}
# A round takes 8 ms. The backward pass hides three of its four buckets.
SAVED = STEPS * 0.006


def run(keys, **arguments):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.run(SCENARIO, set=keys, threads=1, **arguments)


class Buckets(unittest.TestCase):
    def assert_saves(self, seconds, keys, **arguments):
        whole, divided = run(keys, **arguments), run(keys | BUCKETS, **arguments)
        # Times are whole nanoseconds.
        self.assertAlmostEqual(whole.simulated_seconds - divided.simulated_seconds, seconds, places=8)
        self.assertEqual(any("bucket" in note for note in divided.notes), seconds == 0, divided.notes)
        numpy.testing.assert_array_equal(whole.steps.train_loss, divided.steps.train_loss)
        self.assertEqual(whole.steps.bytes_sent.iloc[-1], divided.steps.bytes_sent.iloc[-1])

    def test_the_algorithms_that_the_manual_names_overlap(self):
        names = re.findall(r"`(\w+)`", re.search(r"after the update, in (.*?), and a ", PAGE)[1])
        self.assertGreater(len(names), 5)
        special = {"gradient_tracking": {"form": "adapt_then_combine"}, "gossip_pga": {"period": 100}}
        for name in names:
            with self.subTest(name):
                gossips = STEPS - (name == "gossip_pga")  # whose last step ends its round with an all-reduce
                self.assert_saves(SAVED * gossips / STEPS, {"algorithm": {"kind": name, **special.get(name, {})}})

    def test_others_get_a_note(self):
        for keys in (
            {"optimizer.clip_norm": 1.0},
            {"algorithm.order": "combine_then_adapt"},
            {"algorithm.kind": "choco"},
            {"algorithm.kind": "swift"},
        ):
            with self.subTest(str(keys)):
                self.assert_saves(0, keys)

    def test_a_custom_rule_declares_it(self):
        class Undeclared(consim.Rule):
            pass

        class Declared(consim.Rule):
            adapts_by_layer = True

        self.assert_saves(0, {}, rule=Undeclared())
        self.assert_saves(SAVED, {}, rule=Declared())


if __name__ == "__main__":
    unittest.main()
