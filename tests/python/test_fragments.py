"""The published forms of Shatter, DivShare and Decoupled DiLoCo, which exchange a model in fragments."""

import pathlib
import tempfile
import unittest

import numpy as np
import torch
from interruption import resumed

import consim

# The models are float32 with values near 1, and each result takes a few roundings.
TOLERANCE = 1e-5
SIZES = {"embedding": 24, "head": 40}
EPIDEMIC = {"family": "epidemic", "nodes": 8, "degree": 2}
COMPLETE = {"family": "complete", "nodes": 8}
SHATTER = {"kind": "shatter", "fragments": 4}
DIVSHARE = {"kind": "divshare", "fragments": 10}
RADIAL = {"kind": "decoupled_diloco", "period": 4, "fragments": 1, "quorum": 1.0}
SLOW = {"step_time": "10 ms", "message_size": "1 MB", "network": {"bandwidth": "25 MB/s"}}  # 4 ms per fragment


class Point(torch.nn.Module):
    """A node's gradient is its parameters minus its sample."""

    def __init__(self):
        super().__init__()
        for name, size in SIZES.items():
            self.register_parameter(name, torch.nn.Parameter(torch.zeros(size // 2, 2)))

    def forward(self, samples):
        return (flat(dict(self.named_parameters())) - samples).square().sum(1).mean() / 2


def flat(state):
    return torch.cat([state[name].flatten() for name in SIZES])


def train(minima, steps, rate, **keys):
    """Returns each node's model, after node i has descended toward minima[i]."""
    data = (torch.tensor(minima, dtype=torch.float32), torch.zeros(len(minima)))
    scenario = {
        "workload": {"batch_size": 1},
        "cluster": {"step_time": "1 s"},
        "optimizer": {"learning_rate": rate},
        "run": {"steps": steps, "evaluate_every_epochs": 0},
        "output": {"models": "all"},
        **keys,
    }
    shards = [[node] for node in range(len(minima))]
    result = consim.run(scenario, model=Point(), loss=lambda loss, _: loss, train=data, test=data, partition=shards)
    return np.stack([flat(result.state_dict(node=i)) for i in range(len(minima))])


def quadratic(algorithm, topology, steps, dimension=80, **keys):
    workload = {"dataset": "quadratic", "dimension": dimension, "initial": 1.0}
    return {"algorithm": algorithm, "topology": topology, "workload": workload, "run": {"steps": steps}, **keys}


def messages(scenario):
    """Returns the messages from node 0 to node 1, by step and fragment."""
    with tempfile.TemporaryDirectory() as folder:
        consim.run(scenario, set={"output.messages": [{"from": 0, "to": 1}]}, output=f"{folder}/a.h5")
        files = pathlib.Path(folder, "a.messages/0-1").iterdir()
        return {tuple(map(int, file.stem.split("-"))): np.load(file)[0] for file in files}


class Shatter(unittest.TestCase):
    def test_virtual_nodes_mix_like_a_plain_mean_over_a_cycle_of_all_of_them(self):
        nodes, fragments, random = 16, 8, np.random.default_rng(1)
        expected = []
        for _ in range(200):
            cycle = random.permutation(nodes * fragments)
            w = np.tile(np.eye(nodes), (fragments, 1, 1))
            for senders in (np.roll(cycle, 1), np.roll(cycle, -1)):
                np.add.at(w, (senders % fragments, cycle // fragments, senders // fragments), 1)
            w /= w.sum(2, keepdims=True)
            expected.append(np.square(w - w.mean(1, keepdims=True)).sum() / fragments / (nodes - 1))
        found = []
        for seed in range(16):
            graph = {**EPIDEMIC, "nodes": nodes, "seed": seed}
            step = consim.run(quadratic({**SHATTER, "fragments": fragments}, graph, 1, 4000)).steps.iloc[-1]
            found.append((step.consensus_distance / step.consensus_distance_before_mixing) ** 2)
        # Four standard errors of the mean of 16. One regular graph per fragment gives 0.29 instead of 0.40.
        self.assertAlmostEqual(np.mean(found), np.mean(expected), delta=np.std(expected))

    def test_random_fragments_apply_each_matrix_to_a_quarter_of_every_tensor(self):
        minima = np.tile(np.random.default_rng(1).normal(size=(8, 1)), 64)  # a column of the result identifies its W
        contiguous, random = (
            train(minima, 1, 1.0, topology=EPIDEMIC, algorithm={**SHATTER, "random_fragments": flag})
            for flag in (False, True)
        )
        distances = np.abs(random[:, :, None] - contiguous[:, None, ::16]).max(0)
        self.assertLess(distances.min(1).max(), TOLERANCE)
        for tensor in np.split(distances.argmin(1), [24]):
            self.assertEqual(np.bincount(tensor).tolist(), [len(tensor) // 4] * 4)
            self.assertGreater(len(set(np.diff(np.flatnonzero(tensor == 0)))), 1, "a regular pattern")

    def test_recorded_random_fragments_add_up_to_the_model(self):
        ring = {"family": "ring", "nodes": 4}
        sent = messages(quadratic(SHATTER, ring, 1))
        self.assertEqual([np.isfinite(one).sum() for one in sent.values()], [20] * 4)
        whole = messages(quadratic({"kind": "dsgd"}, ring, 1))[0, 0]
        np.testing.assert_array_equal(np.nansum(list(sent.values()), axis=0), whole)

    def test_virtual_nodes_need_the_epidemic_graph(self):
        for topology in (COMPLETE, {**EPIDEMIC, "mixing": "lazy_metropolis"}):
            with self.assertRaisesRegex(consim.InputError, 'virtual_nodes.*"epidemic"'):
                consim.run(quadratic({**SHATTER, "virtual_nodes": True}, topology, 1))


class DivShare(unittest.TestCase):
    def test_a_node_sends_what_its_link_carries(self):
        # Flows of several senders would queue up at their receivers. A fragment has log₂ n copies.
        for sharing, nodes, copies in (("none", 8, 3), ("nic", 8, 3), ("flows", 2, 1)):
            for bandwidth, per_step in (("25 MB/s", 0.25e6), ("1 GB/s", copies * 1e6)):
                keys = {"cluster.network.sharing": sharing, "cluster.network.bandwidth": bandwidth}
                keys["cluster.network.tcp.enabled"] = False
                result = consim.run(quadratic(DIVSHARE, {**COMPLETE, "nodes": nodes}, 200, cluster=SLOW), set=keys)
                self.assertEqual(result.simulated_seconds, 2)
                # A node may have begun one more step, and with it one more fragment.
                np.testing.assert_allclose(result.table("nodes")["bytes_sent"], 200 * per_step, atol=per_step + 1e5)

    def test_a_slow_link_delivers_fresh_fragments_of_every_number(self):
        pair = {**COMPLETE, "nodes": 2}
        fresh = messages(quadratic(DIVSHARE, pair, 60, cluster=SLOW))
        self.assertEqual({step for step, _ in fresh}, set(range(60)))
        self.assertEqual({fragment for _, fragment in fresh}, set(range(10)))
        queued = messages(quadratic({**DIVSHARE, "drop_stale": False}, pair, 60, cluster=SLOW))
        self.assertEqual(max(queued)[0], 60 // 4 - 1)


class DecoupledDiLoCo(unittest.TestCase):
    def test_norms_and_directions_are_averaged_separately_in_each_tensor(self):
        def radial(rows):
            norms = np.linalg.norm(rows, axis=1, keepdims=True)
            direction = (rows / np.maximum(norms, 1e-30)).sum(0)
            return norms.mean() * direction / np.linalg.norm(direction)

        minima = np.random.default_rng(1).normal(size=(8, 64)) * np.arange(8)[:, None]  # node 0 doesn't move
        moved = (1 - 0.9**4) * minima
        embedding, head = np.split(moved, [24], axis=1)
        outer = {"outer_learning_rate": 1.0, "outer_momentum": 0.0, "local_weight": 0.0}
        for keys, parts in (
            ({}, [radial(embedding), radial(head)]),
            ({"plain_average_for": ["embedding"]}, [embedding.mean(0), radial(head)]),
            ({"fragments": 2}, [radial(embedding), radial(head[:, :8]), head[:, 8:].mean(0)]),
        ):
            found = train(minima, 5, 0.1, topology=COMPLETE, algorithm={**RADIAL, **outer, **keys})
            # The average arrives during the fifth step, whose gradient was taken before it.
            expected = np.concatenate(parts) + 0.1 * (minima - moved).mean(0)
            np.testing.assert_allclose(found.mean(0), expected, atol=TOLERANCE)

    def test_layers_are_checked(self):
        with self.assertRaisesRegex(consim.InputError, '"tail" names no parameter'):
            consim.run(quadratic({**RADIAL, "plain_average_for": ["tail"]}, COMPLETE, 5))


class AllThree(unittest.TestCase):
    def test_a_resumed_run_is_bitwise_equal(self):
        cluster = {**SLOW, "jitter": {"kind": "pareto", "shape": 2}}
        churn = {"members": {"kind": "scheduled", "list": [{"node": 2, "until": 5}]}}
        for algorithm, topology, more in (
            (SHATTER, EPIDEMIC, {}),
            (SHATTER, {**EPIDEMIC, "degree": 3}, churn),
            (DIVSHARE, COMPLETE, {}),
            ({**RADIAL, "fragments": 3, "quorum": 0.5}, COMPLETE, {}),
        ):
            with self.subTest(algorithm):
                scenario = quadratic(algorithm, topology, 30, cluster=cluster | more)
                results = resumed(self, scenario, crash=13), consim.run(scenario)
                self.assertEqual(*(one.attributes["trajectory_hash"] for one in results))


if __name__ == "__main__":
    unittest.main()
