"""Every algorithm does what its publication says, in every situation that it allows, step by step.

CONSIM_TRAJECTORIES is the program of trajectories.cpp.

ALGORITHMS has a recursion for each kind.
"""

import functools
import itertools
import json
import os
import pathlib
import subprocess
import tempfile
import unittest

import numpy as np
import recursions as by

PROGRAM = os.environ["CONSIM_TRAJECTORIES"]
STEPS, NUMBERS, CURVATURE = 12, 5, 0.7


def ring(nodes):
    return sum(np.roll(np.eye(nodes), shift, axis=1) for shift in (-1, 0, 1)) / 3


def shares_of_star(nodes):
    """Each node shares what it has equally among itself and those it is linked with."""
    links = np.eye(nodes)
    links[0] = links[:, 0] = 1
    return links / links.sum(axis=0)


# Text for [topology], and W of each round.
RING = ('family = "ring"\nnodes = 6', [ring(6)])
LAZY = ('family = "ring"\nnodes = 6\nmixing = "lazy_metropolis"', [(np.eye(6) + ring(6)) / 2])
STAR = ('family = "star"\nnodes = 5\nmixing = "column_stochastic"', [shares_of_star(5)])
PATH = ('family = "path"\nnodes = 6', [np.eye(6)])
COMPLETE = ('family = "complete"\nnodes = 6', [np.full((6, 6), 1 / 6)])
# In round r node i receives from node i − 2^r.
CHANGING = (
    'family = "one_peer_exponential"\nnodes = 8',
    [(np.eye(8) + np.roll(np.eye(8), 2**r, axis=0)) / 2 for r in range(3)],
)
ONE = ('family = "complete"\nnodes = 1', [np.ones((1, 1))])
TWO = ('family = "complete"\nnodes = 2', [np.full((2, 2), 1 / 2)])
PLACES = {"one graph": None, "a changing graph": CHANGING, "one node": ONE, "two nodes": TWO}


PHASES = ("a phase that changes nothing",)
OWN = ("momentum",)  # the algorithm has one of its own
FIXED = ("a changing graph",)
ONCE = ("two rounds",)


class Algorithm:
    """Its recursion, the graph on which it is tried, in which situations it must be refused, and its keys."""

    def __init__(self, kind, recursion, graph=RING, refuses=(), **keys):
        self.kind, self.graph, self.refuses, self.keys = kind, graph, refuses, keys
        self.recursion = functools.partial(recursion, **keys)

    def text(self):
        return "\n".join(f"{key} = {written(value)}" for key, value in {"kind": self.kind, **self.keys}.items())


def written(value):
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{key} = {written(one)}" for key, one in value.items()) + " }"
    return json.dumps(value)


TOP_2 = {"compression": {"kind": "top_k", "fraction": 0.4}, "consensus_step": 0.3}
DPA = {"average_from": 0.5, "average_to": 0.1, "ahead_from": 0.9, "ahead_to": 0.2, "ahead_until": 0.5}
OUTER = {"period": 4, "outer_learning_rate": 0.7, "outer_momentum": 0.9}
CHUNKS = {"kind": "chunked_top_k", "fraction": 0.6, "two_bits": True}
SLOW = {"period": 4, "slow_learning_rate": 0.8, "slow_momentum": 0.5}
STREAM = {"fragments": 2, "delay": 3, "local_weight": 0.4, **OUTER, "period": 2}
READY = {**OUTER, "period": 2, "fragments": 2, "local_weight": 0.4, "quorum": 0.5}
SPARSE = {"period": 4, "outer_learning_rate": 0.8, "decay": 0.9, "compression": CHUNKS}
FIRST, LAST = {"order": "combine_then_adapt"}, {"order": "combine_then_compute"}
ALONE = FIXED + ONCE + PHASES

ALGORITHMS = [
    Algorithm("dsgd", by.dsgd),
    Algorithm("dsgd", by.dsgd, **FIRST),
    Algorithm("dsgd", by.dsgd, **LAST),
    Algorithm("local_sgd", by.local_sgd, period=4),
    Algorithm("local_sgd", by.local_sgd, period=4, exact=True, refuses=ONCE),
    Algorithm("gossip_pga", by.gossip_pga, period=4),
    Algorithm("allreduce", by.allreduce, refuses=ONCE),
    Algorithm("allreduce", by.allreduce, average="parameters", refuses=ONCE),
    Algorithm("gradient_tracking", by.gradient_tracking),
    Algorithm("gradient_tracking", by.gradient_tracking, form="adapt_then_combine"),
    Algorithm("d2", by.d2, graph=LAZY, refuses=FIXED),
    Algorithm("qg_dsgdm", by.qg_dsgdm, momentum=0.9, refuses=OWN),
    Algorithm("qg_dsgdm", by.qg_dsgdm, momentum=0.9, nesterov=True, refuses=OWN),
    Algorithm("decentlam", by.decentlam, momentum=0.9, refuses=OWN + FIXED + ONCE),
    Algorithm("momentum_tracking", by.momentum_tracking, momentum=0.9, refuses=OWN),
    Algorithm("gt_nsgdm", by.gt_nsgdm, momentum=0.9, refuses=OWN),
    Algorithm("d_amsgrad", by.d_amsgrad, beta1=0.9, beta2=0.99, epsilon=1e-3, refuses=OWN),
    Algorithm("gut", by.gut, scaling=0.9, refuses=OWN + FIXED),
    Algorithm("gut", by.gut, scaling=0.06, momentum=0.9, refuses=OWN + FIXED),
    Algorithm("dpa", by.dpa, **DPA, refuses=OWN + ONCE),
    Algorithm("dpa", by.dpa, **DPA, period=4, refuses=OWN + ONCE),
    Algorithm("sgp", by.sgp, graph=STAR),
    Algorithm("sgp", by.sgp, graph=STAR, **FIRST),
    Algorithm("sgp", by.sgp, graph=STAR, **LAST),
    Algorithm("relaysgd", by.relaysgd, graph=PATH, refuses=FIXED + ONCE),
    Algorithm("relaysgd", by.relaysgd, graph=PATH, normalization="received", refuses=FIXED + ONCE),
    Algorithm("choco", by.choco, **TOP_2, refuses=FIXED + ONCE),
    Algorithm("event_triggered", by.event_triggered, threshold=0.3, refuses=FIXED + ONCE),
    Algorithm("event_triggered", by.event_triggered, threshold=3, per_learning_rate=True, refuses=FIXED + ONCE),
    Algorithm("power_gossip", by.dsgd, refuses=FIXED + ONCE),  # which it is here: a vector is sent whole
    Algorithm("deepsqueeze", by.deepsqueeze, **TOP_2, refuses=ONCE),
    Algorithm("demo", by.demo, decay=0.9, compression={"k": 2}, graph=COMPLETE, refuses=OWN + FIXED + ONCE),
    Algorithm("robust_dsgd", by.trimmed_mean, refuses=ONCE),
    Algorithm("slowmo", by.slowmo, **SLOW),
    Algorithm("fedavg", by.fedavg, period=4, refuses=ONCE),
    Algorithm("fedavg", by.fedavg, period=4, optimizer_state="node", refuses=ONCE),
    Algorithm("diloco", by.diloco, **OUTER, refuses=ONCE),
    Algorithm("diloco", by.diloco, **OUTER, outer_nesterov=False, refuses=ONCE),
    Algorithm("gasloc", by.gasloc, **OUTER, refuses=ONCE),
    Algorithm("noloco", by.noloco, **OUTER, consensus_step=0.6, refuses=ONCE),
    Algorithm("sparseloco", by.sparseloco, **SPARSE, graph=COMPLETE, refuses=FIXED + ONCE),
    Algorithm("sparseloco", by.sparseloco, **SPARSE, graph=COMPLETE, average_over="nodes", refuses=FIXED + ONCE),
    Algorithm("streaming_diloco", by.streaming_diloco, **STREAM, refuses=ONCE),
    Algorithm("streaming_diloco", by.streaming_diloco, **{**STREAM, "delay": 0}, refuses=ONCE),
    Algorithm("shatter", by.shatter, fragments=3, refuses=ONCE),
    Algorithm("shatter", by.shatter, fragments=3, random_fragments=False, refuses=ONCE),
    Algorithm("ad_psgd", by.AdPsgd, refuses=ALONE),
    Algorithm("swift", by.Swift, period=1, refuses=ALONE),
    Algorithm("swift", by.Swift, period=3, refuses=ALONE),
    Algorithm("gossip_learning", by.GossipLearning, refuses=ALONE),
    Algorithm("divshare", by.DivShare, fragments=3, refuses=ALONE),
    Algorithm("divshare", by.DivShare, fragments=3, copies=1, random_fragments=False, drop_stale=False, refuses=ALONE),
    Algorithm("decoupled_diloco", by.DecoupledDiLoCo, **READY, refuses=ALONE),
    Algorithm("decoupled_diloco", by.DecoupledDiLoCo, **READY, radial_average=False, refuses=ALONE),
]

# What an algorithm becomes in a limit, if the nodes begin with the same parameters.
ALL = {"kind": "chunked_top_k", "fraction": 1.0, "two_bits": False}
PLAIN = {"period": 4, "outer_learning_rate": 0.8}
LIMITS = {
    "all clients take part": (
        Algorithm("fedavg", by.fedavg, period=4),
        Algorithm("diloco", by.diloco, period=4, outer_learning_rate=1.0, outer_momentum=0.0, optimizer_state="fresh"),
    ),
    "two nodes whose outer steps average in pairs": (
        Algorithm("noloco", by.noloco, **OUTER, consensus_step=0.6, graph=TWO),
        Algorithm("diloco", by.diloco, **OUTER, outer_nesterov=False, graph=TWO),
    ),
    "one part, for which the nodes wait": (
        Algorithm("streaming_diloco", by.streaming_diloco, **OUTER, fragments=1, delay=0, local_weight=0.4),
        Algorithm("diloco", by.diloco, **OUTER),
    ),
    "all pieces go to the same neighbours": (Algorithm("shatter", by.shatter, fragments=3), Algorithm("dsgd", by.dsgd)),
    "one group has all nodes": (
        Algorithm("local_sgd", by.local_sgd, period=4, graph=('family = "base"\nnodes = 6\ndegree = 5', None)),
        Algorithm("local_sgd", by.local_sgd, period=4, exact=True),
    ),
    "all that has moved is sent": (
        Algorithm("sparseloco", by.sparseloco, **PLAIN, decay=0.9, compression=ALL, graph=COMPLETE),
        Algorithm("diloco", by.diloco, **PLAIN, outer_momentum=0.0, graph=COMPLETE),
    ),
}

# What is new in a situation: text after [optimizer], what else the scenario has, and the problem's numbers.
PEAK = "learning_rate = 0.2\n"
RISE_AND_FALL = "learning_rate = { peak = 0.3, warmup_from = 0.05, warmup_epochs = 3, decay_at = [0.5, 0.7] }"
SITUATIONS = {
    "a constant learning rate": (PEAK, "", {}),
    "warm-up and decays": (RISE_AND_FALL, "", {}),
    "weight decay": (PEAK + "weight_decay = 0.4", "", {"weight_decay": 0.4}),
    "momentum": (PEAK + "momentum = 0.8\nnesterov = true", "", {"momentum": 0.8, "nesterov": True}),
    "a phase that changes nothing": (PEAK, "[[phase]]\nuntil = 0.5\n[[phase]]\n", {}),
    "two rounds": (PEAK, "", {"rounds": 2}),
}


# Node 5 comes with step 4, and node 0 leaves with step 8.
MEMBERS = 'members = { kind = "scheduled", list = [{ node = 5, from = 4 }, { node = 0, until = 8 }] }'
STAYS = [(0, 4, [0, 1, 2, 3, 4]), (4, 8, [0, 1, 2, 3, 4, 5]), (8, STEPS, [1, 2, 3, 4, 5])]
AMONG = {  # W of so many nodes
    RING[0]: lambda n: [ring(n)],
    LAZY[0]: lambda n: [(np.eye(n) + ring(n)) / 2],
    PATH[0]: lambda n: [np.eye(n)],
    COMPLETE[0]: lambda n: [np.full((n, n), 1 / n)],
}
QUORUM = [
    Algorithm("allreduce", by.allreduce, average="parameters"),
    Algorithm("allreduce", by.allreduce),
    Algorithm("local_sgd", by.local_sgd, period=4, exact=True),
    Algorithm("fedavg", by.fedavg, period=4),
    Algorithm("diloco", by.diloco, **OUTER),
    Algorithm("slowmo", lambda p, base, **keys: by.slowmo(p, **keys), base="local_sgd", **SLOW),
]
OF_THE_WHOLE_RUN = ["dpa", "diloco", "slowmo", "streaming_diloco"]  # a schedule, or momentum that all nodes share


def scenario(algorithm, graph, situation):
    optimizer, rest, numbers = SITUATIONS[situation]
    rounds = "gossip_rounds = 2" if "rounds" in numbers else ""
    return f"""schema = 1
[topology]
{graph[0]}
[cluster]
step_time = "1 ms"
jitter = {{ kind = "lognormal", sigma = 0.3 }}
[workload]
dataset = "quadratic"
dimension = {NUMBERS}
curvature = {CURVATURE}
noise = 0.0
heterogeneity = 1.0
initial = 1.0
[optimizer]
{optimizer}
[algorithm]
{algorithm.text()}
{rounds}
[run]
steps = {STEPS}
{rest}
"""


class Published(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = tempfile.TemporaryDirectory()
        cls.cases = {}
        for algorithm, place, situation in itertools.product(ALGORITHMS, PLACES, SITUATIONS):
            path = pathlib.Path(cls.folder.name, f"{len(cls.cases)}.toml")
            path.write_text(scenario(algorithm, PLACES[place] or algorithm.graph, situation))
            cls.cases[path] = algorithm, place, situation
        cls.limits = {}
        for name, pair in LIMITS.items():
            cls.limits[name] = [pathlib.Path(cls.folder.name, f"{name} {one.kind}.toml") for one in pair]
            for path, algorithm in zip(cls.limits[name], pair, strict=True):
                text = scenario(algorithm, algorithm.graph, "momentum")
                path.write_text(text.replace("initial = 1.0", "initial = 0.0"))
        cls.changing = {}
        for algorithm in ALGORITHMS:
            if algorithm.graph[0] in AMONG and algorithm.refuses != ALONE and algorithm.kind not in OF_THE_WHOLE_RUN:
                path = pathlib.Path(cls.folder.name, f"{len(cls.changing)} members.toml")
                text = scenario(algorithm, algorithm.graph, "a constant learning rate")
                path.write_text(text.replace("[cluster]", "[cluster]\n" + MEMBERS))
                cls.changing[path] = algorithm
        cls.with_slow_node = {}
        for algorithm in QUORUM:
            path = pathlib.Path(cls.folder.name, f"{len(cls.with_slow_node)} quorum.toml")
            text = scenario(algorithm, RING, "momentum").replace("[algorithm]", "[algorithm]\nquorum = 0.8")
            path.write_text(text.replace("[cluster]", "[cluster]\nstragglers = { kind = 'nodes', slow = { 2 = 99 } }"))
            cls.with_slow_node[path] = algorithm
        subprocess.run([PROGRAM, cls.folder.name], check=True)

    @classmethod
    def tearDownClass(cls):
        cls.folder.cleanup()

    def check(self, path, algorithm, graph, situation):
        nodes = len(graph[1][0])
        numbers = np.fromfile(path.with_suffix(".run"))
        minima, start, *found = numbers[STEPS:].reshape(-1, nodes, NUMBERS)
        problem = by.Problem(numbers[:STEPS], minima, start, graph[1], CURVATURE, **SITUATIONS[situation][2])
        problem.fragments = np.fromfile(path.with_suffix(".fragments"))
        if path.with_suffix(".events").exists():
            replay = algorithm.recursion(problem)
            for event in np.fromfile(path.with_suffix(".events")).reshape(-1, 5 + NUMBERS):
                what = event[:5].astype(int)
                self.assert_equal(event[5:], replay.x[what[0]], f"node, kind, other, step, round: {what}")
                replay.happen(*what)
            self.assertEqual(replay.done, nodes * STEPS)
            return
        self.assertEqual(len(found), STEPS)
        for step, (x, expected) in enumerate(zip(found, algorithm.recursion(problem), strict=True)):
            self.assert_equal(x, expected, f"step {step}")

    def assert_equal(self, x, expected, where):
        # Some hundred roundings of numbers of size 1.
        np.testing.assert_allclose(x, expected, rtol=0, atol=1e-12, err_msg=where)

    def test_limits(self):
        for name, paths in self.limits.items():
            with self.subTest(name):
                one, other = (np.fromfile(path.with_suffix(".run")) for path in paths)
                self.assertGreater(np.abs(np.diff(one[STEPS:])).max(), 0.01)  # the nodes move
                self.assert_equal(one, other, "")

    def test_with_nodes_that_come_and_go(self):
        """Between two changes the run is one of its own, of those that are there."""
        for path, algorithm in self.changing.items():
            numbers = np.fromfile(path.with_suffix(".run"))
            minima, x, *found = numbers[STEPS:].reshape(-1, 6, NUMBERS)
            for begin, end, there in STAYS:
                graphs = AMONG[algorithm.graph[0]](len(there))
                problem = by.Problem(numbers[begin:end], minima[there], x[there], graphs, CURVATURE)
                problem.fragments = np.fromfile(path.with_suffix(".fragments"))
                steps = enumerate(algorithm.recursion(problem), begin)
                for step, expected in steps:
                    x = x.copy()
                    x[there] = expected
                    known = [i for i in there if not np.isnan(found[step][i]).any()]
                    self.assertGreaterEqual(len(known), 5)
                    with self.subTest(f"{algorithm.kind} {algorithm.keys}"):
                        self.assert_equal(found[step][known], x[known], f"step {step}")
                if end == 4:
                    x[5] = x[0]  # node 5 is sent the parameters of the next node round the circle

    def test_with_a_quorum(self):
        """The run is one of the other nodes, and after each average the slow one has what they have."""
        others = [0, 1, 3, 4, 5]
        for path, algorithm in self.with_slow_node.items():
            numbers = np.fromfile(path.with_suffix(".run"))
            minima, start, *found = numbers[STEPS:].reshape(-1, 6, NUMBERS)
            # The first step begins with the mean of all, if the algorithm has such a beginning.
            begins_alike = algorithm.kind != "local_sgd" and algorithm.keys.get("average") != "parameters"
            start = by.mean(start)[others] if begins_alike else start[others]
            numbers_of = SITUATIONS["momentum"][2]
            problem = by.Problem(numbers[:STEPS], minima[others], start, [np.eye(5)], CURVATURE, **numbers_of)
            for step, expected in enumerate(algorithm.recursion(problem), 1):
                with self.subTest(f"{algorithm.kind} {algorithm.keys}"):
                    self.assert_equal(found[step - 1][others], expected, f"step {step}")
                    if step % algorithm.keys.get("period", 1) == 0:
                        self.assert_equal(found[step - 1][2], expected[0], f"the slow node, step {step}")

    def test_no_kind_is_left_out(self):
        kinds = set(subprocess.run([PROGRAM], check=True, capture_output=True, text=True).stdout.split())
        self.assertEqual(kinds - {"library", "given"}, {algorithm.kind for algorithm in ALGORITHMS})

    def test_all(self):
        for path, (algorithm, place, situation) in self.cases.items():
            with self.subTest(f"{algorithm.kind} {algorithm.keys}, {place}, {situation}"):
                refused = path.with_suffix(".refused")
                if place in algorithm.refuses or situation in algorithm.refuses:
                    self.assertTrue(refused.exists(), "isn't refused")
                    continue
                self.assertFalse(refused.exists(), refused.exists() and refused.read_text())
                self.check(path, algorithm, PLACES[place] or algorithm.graph, situation)


if __name__ == "__main__":
    unittest.main()
