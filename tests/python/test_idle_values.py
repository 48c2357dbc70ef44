"""A setting whose value leaves nothing to do gets a note. The oracle is the same run without that setting."""

from __future__ import annotations

import functools
import json
import unittest
import warnings
from typing import Any

import numpy

import consim

Keys = dict[str, Any]

SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "cluster": {"step_time": ["1 ms", "1 ms", "1 ms", "3 ms"], "message_size": "1 MB"},
    "workload": {"dataset": "quadratic", "dimension": 4, "steps_per_epoch": 2, "initial": 1.0},
    "run": {"steps": 8},
}
RATE, NETWORK = "optimizer.learning_rate", "cluster.network"
FLOWS = {f"{NETWORK}.sharing": "flows"}
GRADIENTS = {"algorithm": {"kind": "allreduce", "average": "gradients"}}


def kind(name: str, **keys: Any) -> Keys:
    return {"kind": name, **keys}


def algorithm(name: str, **keys: Any) -> Keys:
    return {"algorithm": kind(name, **keys)}


def outage(start: str) -> Keys:
    return kind("scheduled", list=[{"node": 3, "from": start, "to": "2 h"}])


# The key, an idle value, a similar value that acts, and the other settings of all three runs.
IDLE: list[tuple[str, Any, Any, Keys]] = [
    ("cluster.stragglers", kind("slowdown", fraction=0, factor=9), kind("slowdown", fraction=0.13, factor=9), {}),
    ("cluster.stragglers", kind("slowdown", fraction=1, factor=1), kind("slowdown", fraction=1, factor=2), {}),
    ("cluster.stragglers", kind("nodes", slow={"3": 1}), kind("nodes", slow={"3": 2}), {}),
    ("cluster.members", kind("random", late=0), kind("random", late=0.13), {}),
    ("cluster.members", kind("random"), kind("random", leaving=0.25), {}),
    ("cluster.members", kind("scheduled", list=[{"node": 1}]), kind("scheduled", list=[{"node": 1, "until": 7}]), {}),
    ("cluster.attackers", kind("noise", fraction=0), kind("noise", fraction=0.25), {}),
    ("cluster.jitter", kind("lognormal", sigma=0), kind("lognormal", sigma=0.1), {}),
    ("cluster.jitter", kind("transient", probability=0.5, factor=1), kind("transient", probability=0.5), {}),
    ("cluster.outages", outage("1 h"), outage("20 ms"), {}),
    ("cluster.outages", kind("random", every="9 h", duration="1 s"), kind("random", every="9 ms", duration="1 s"), {}),
    (f"{NETWORK}.bucket", "1 MB", "999 kB", GRADIENTS),
    (f"{NETWORK}.window", "2 MB", "0.5 MB", {**FLOWS, f"{NETWORK}.latency": "1 ms", f"{NETWORK}.bandwidth": "1 GB/s"}),
    (f"{NETWORK}.fabric.oversubscription", 8, None, {**FLOWS, f"{NETWORK}.fabric": kind("fat_tree")}),
    (f"{NETWORK}.fabric.hop_latency", "1 ms", None, {**FLOWS, f"{NETWORK}.fabric": kind("dragonfly")}),
    (f"{NETWORK}.fabric.ports", 1, None, {**FLOWS, f"{NETWORK}.fabric": kind("dgx1")}),
    ("algorithm.quorum", 0.76, 0.75, algorithm("diloco", period=2)),
    ("algorithm.grace", "1 s", None, algorithm("decoupled_diloco", period=2, quorum=1)),
    ("algorithm.compression.fraction", 0.88, 0.87, algorithm("choco", compression=kind("top_k", fraction=1))),
    ("algorithm.local_weight", 0.1, None, algorithm("streaming_diloco", period=2, delay=0)),
    ("algorithm.outer_nesterov", False, None, algorithm("diloco", period=2, outer_momentum=0)),
    ("algorithm.per_learning_rate", True, None, algorithm("event_triggered", threshold=0)),
    ("algorithm.mixing_scale", {"from_epoch": 4}, {"from_epoch": 2}, {f"{RATE}.schedule": "cosine"}),
    (f"{RATE}.decay_at", [0.88], [0.87], {}),
    (f"{RATE}.decay_at", [0.5], None, {f"{RATE}.decay_factor": 1}),
    (f"{RATE}.warmup_steps", 4, None, {f"{RATE}.warmup_from": 0.1}),
    (RATE, {"schedule": "wsd", "decay_fraction": 0.125}, {"schedule": "wsd", "decay_fraction": 0.13}, {}),
    (RATE, {"schedule": "cosine", "end": 0.1}, {"schedule": "cosine", "end": 0.09}, {}),
]


def run(keys: Keys) -> tuple[tuple[Any, ...], str]:
    """Returns what a run has computed, and its notes."""
    return _run(json.dumps(keys))


@functools.cache
def _run(keys: str) -> tuple[tuple[Any, ...], str]:
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        result = consim.run(SCENARIO, set=json.loads(keys), threads=1)
    outcome = (result.summary["simulated_seconds"], *result.steps.bytes_sent, *result.evaluations.train_loss)
    outcome += tuple(result.steps.consensus_distance)  # mixing doesn't change the mean of this objective
    return outcome, "\n".join(result.notes)


def is_same(one: tuple[Any, ...], other: tuple[Any, ...]) -> bool:
    """Allows for rounding, since a term that is zero can still change the order of the operations."""
    return bool(numpy.allclose(one, other, rtol=1e-12, atol=0))


class IdleValues(unittest.TestCase):
    def test_the_idle_values_change_nothing_and_the_similar_ones_do(self) -> None:
        for key, idle, acting, others in IDLE:
            with self.subTest(key=key, value=idle):
                without, _ = run(others)
                self.assertTrue(is_same(run({**others, key: idle})[0], without))
                if acting is not None:
                    self.assertFalse(is_same(run({**others, key: acting})[0], without))

    def test_only_the_idle_values_get_a_note(self) -> None:
        for key, idle, acting, others in IDLE:
            with self.subTest(key=key, value=idle):
                name = key.removesuffix(".fraction")
                self.assertRegex(run({**others, key: idle})[1], rf"{name}\S* has no effect, since")
                if acting is not None:
                    self.assertNotIn("no effect", run({**others, key: acting})[1])

    def test_a_fraction_that_rounds_to_no_node_is_rejected(self) -> None:
        for key, value in {
            "cluster.stragglers.fraction": kind("slowdown", fraction=0.12, factor=9),
            "cluster.attackers.fraction": kind("noise", fraction=0.12),
            "cluster.members.late": kind("random", late=0.12, leaving=0.25),
            "cluster.members.leaving": kind("random", late=0.25, leaving=0.12),
        }.items():
            with self.subTest(key), self.assertRaisesRegex(consim.InputError, f"{key}: 0.12 of 4 nodes rounds to no"):
                run({key.rpartition(".")[0]: value})

    def test_a_length_beyond_the_run_gets_a_note(self) -> None:
        for key, longest in {
            "run.record_every_steps": 8,
            "run.evaluate_every_steps": 8,
            "run.evaluate_every_epochs": 4,
            "run.checkpoint_every_steps": 8,
            "run.checkpoint_every_epochs": 4,
            f"{RATE}.warmup_steps": 7,
            f"{RATE}.warmup_epochs": 3,
        }.items():
            with self.subTest(key):
                self.assertEqual(run({key: longest})[1], "")
                self.assertRegex(run({key: longest + 1})[1], rf"^{key} gives .* but the run has 8")

    def test_two_decays_in_one_step_get_a_note(self) -> None:
        both, note = run({f"{RATE}.decay_at": [0.4, 0.5], f"{RATE}.decay_factor": 0.5})
        self.assertEqual((both, ""), run({f"{RATE}.decay_at": [0.5], f"{RATE}.decay_factor": 0.25}))
        self.assertIn("both round up to step 4", note)

    def test_a_link_whose_values_are_both_replaced_gets_a_note(self) -> None:
        values = {f"{NETWORK}.latency": "1 ms", f"{NETWORK}.bandwidth": "1 GB/s"}
        with self.assertWarnsRegex(UserWarning, "link has no effect"):
            result = consim.run(SCENARIO, set={f"{NETWORK}.link": "wan", **values})
        self.assertEqual(result.simulated_seconds, run(values)[0][0])

    def test_a_round_may_span_equal_phases(self) -> None:
        keys = algorithm("local_sgd", period=6)
        self.assertEqual(run({**keys, "phase": [{"until": 0.5}, {}]}), run(keys))
        phases = {"phase": [{"until": 0.5}, algorithm("dsgd")]}  # another algorithm ends the round after 4 steps
        self.assertEqual(run({**keys, **phases}), run({**algorithm("local_sgd", period=4), **phases}))

    def test_a_run_that_ends_after_a_phase_is_judged_by_its_full_length(self) -> None:
        keys = {"phase": [{"until": 0.5}, {}], "run.end_after_phase": 0, "cluster.outages": outage("20 ms")}
        self.assertEqual(run({**keys, f"{RATE}.decay_at": [0.75], "run.record_every_steps": 8})[1], "")


if __name__ == "__main__":
    unittest.main()
