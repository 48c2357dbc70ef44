"""Properties of simulated time that hold on any cluster, tried on random clusters and graphs for every algorithm.

An error that builds up from step to step shows only in a long run, so each has 500 steps. CONSIM_CLUSTERS=20 tries
that many clusters for each algorithm. The exceptions are those that docs/time-and-order.md names.
"""

import json
import os
import random
import unittest

import program

STEPS = 500
NODES = 8
GRAPHS = (
    {"family": "ring"},
    {"family": "complete"},
    {"family": "star"},
    {"family": "path", "mixing": "lazy_metropolis"},
    {"family": "hypercube"},
    {"family": "exponential"},
    {"family": "one_peer_exponential"},
    {"family": "one_peer_hypercube"},
    {"family": "random_matching"},
    {"family": "erdos_renyi", "probability": 0.6},
)
FABRICS = (
    {"sharing": "none"},
    {"sharing": "nic"},
    {"sharing": "flows"},
    {"sharing": "flows", "servers": {"gpus": 2}},
    {"sharing": "flows", "fabric": {"kind": "fat_tree", "hosts_per_switch": 4, "oversubscription": 4.0}},
    {"sharing": "flows", "fabric": {"kind": "regions", "latency": [["1 ms", "9 ms"], ["9 ms", "1 ms"]]}},
)
COMMON = ("dsgd", "sgp", "gossip_pga", "ad_psgd", "allreduce")
COLLECTIVES = ("ring", "pipelined_ring", "halving_doubling", "butterfly", "nccl", "gloo", "fastest")


def toml(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key} = {toml(one)}" for key, one in value.items()) + "}"
    return json.dumps(value)


class Case:
    """An algorithm on a random graph and cluster, where a message takes between a tenth of a step and ten steps."""

    def __init__(self, path, algorithm, number):
        self.path, self.algorithm = path, algorithm
        self.random = draw = random.Random(f"{algorithm} {number}")
        self.mbit = round(800 * 10 ** draw.uniform(-1, 1))
        self.microseconds = round(10 ** draw.uniform(1, 4))
        self.overhead = draw.choice((0, 0, 200, 20_000))
        self.fabric = draw.choice(FABRICS)
        self.library = {"collective": draw.choice(COLLECTIVES), "bucket": draw.choice(("0 B", "0 B", "3 MB"))}
        self.step_time = draw.choice(("100 ms", [f"{draw.randint(60, 140)} ms" for _ in range(NODES)]))
        for self.graph in draw.sample(GRAPHS, len(GRAPHS)):
            if (done := self.run(self.fabric)).returncode == 0:
                self.plain = json.loads(done.stdout)["simulated_seconds"]
                return
        raise AssertionError(f"{algorithm} accepts none of the graphs: {done.stderr}")

    def run(self, network, **cluster):
        link = {
            "latency": f"{self.microseconds} us",
            "bandwidth": f"{self.mbit} Mbit/s",
            "overhead": f"{self.overhead} us",
        }
        scenario = {
            "topology": {"nodes": NODES, **self.graph},
            "algorithm": {"kind": self.algorithm},
            "cluster": {
                "step_time": self.step_time,
                "message_size": "10 MB",
                "network": link | self.library | network,
                **cluster,
            },
            "workload": {"dataset": "quadratic", "dimension": 4096},
            "run": {"steps": STEPS, "timing_only": True},
        }
        self.path.write_text("".join(f"{table} = {toml(keys)}\n" for table, keys in scenario.items()))
        return program.consim("run", self.path, "-o", self.path.with_suffix(".h5"), "--overwrite", "--json")

    def seconds(self, network, **cluster):
        done = self.run(network, **cluster)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)["simulated_seconds"]

    def costs(self):
        """Returns the keys of the network and of the cluster that each make something slower."""
        networks = [
            {"bandwidth": f"{0.8 * self.mbit} Mbit/s"},
            {"latency": f"{2 * self.microseconds} us"},
            {"overhead": f"{self.overhead + 1000} us"},
            {"host_bandwidth": f"{3 * self.mbit} Mbit/s"},
        ]
        if self.algorithm != "ad_psgd":  # it rejects delayed messages
            networks.append({"loss": {"probability": 0.02, "timeout": "10 ms"}})
        if self.fabric["sharing"] != "none":
            networks += [
                {"sharing": "flows", "upload": f"{0.8 * self.mbit} Mbit/s"},
                {"sharing": "flows", "window": "100 kB"},
            ]
        straggler = {"stragglers": {"kind": "slowdown", "fraction": 1 / NODES, "factor": 1.3}}
        return [(one, {}) for one in networks] + [({}, straggler)]


class CommonAlgorithms(program.ProgramTest):
    def algorithms(self):
        return COMMON

    def cases(self):
        for number in range(int(os.environ.get("CONSIM_CLUSTERS", "1"))):
            for name in self.algorithms():
                yield Case(self.folder / "case.toml", name, number)

    def assert_ratio(self, case, seconds, reference, least, most):
        with self.subTest(case.algorithm):
            self.assertTrue(least <= seconds / reference <= most, f"{seconds / reference:.4f}\n{case.path.read_text()}")

    def test_a_small_jitter_changes_the_time_only_a_little(self):
        # No step of 4,000 is likely to change by more than four standard deviations, which are 4 %.
        for case in self.cases():
            uneven = case.seconds(case.fabric, jitter={"kind": "lognormal", "sigma": 0.01})
            self.assert_ratio(case, uneven, case.plain, 0.96, 1.04)

    def test_two_descriptions_of_one_network_agree(self):
        # A port serves its messages in turn and a switch all at once, so messages arrive in another order.
        for case in self.cases():
            on_switch = case.seconds({"sharing": "flows"})
            self.assert_ratio(case, case.seconds({"sharing": "nic"}), on_switch, 0.95, 1.05)
            region = {
                "kind": "regions",
                "latency": [[f"{case.microseconds} us"]],
                "bandwidth": [[f"{case.mbit} Mbit/s"]],
            }
            in_region = case.seconds({"sharing": "flows", "latency": "0 s", "fabric": region})
            self.assert_ratio(case, in_region, on_switch, 0.999, 1.001)

    def test_a_slower_link_or_an_added_cost_saves_no_time(self):
        # Without contention, a run is a max-plus recursion, which is monotone. Otherwise a delay can change the
        # order on a port, or let a node compute while another one uses the link that they share.
        for case in self.cases():
            least = {"none": 0.999, "nic": 0.98, "flows": 0.95}[case.fabric["sharing"]]
            for network, cluster in case.random.sample(case.costs(), 3):
                self.assert_ratio(case, case.seconds(case.fabric | network, **cluster), case.plain, least, float("inf"))


class OtherAlgorithms(CommonAlgorithms):
    def algorithms(self):
        names = [line.split()[0] for line in self.run_ok("list", "algorithms").stdout.splitlines()]
        self.assertGreater(len(names), 30)
        custom = ("library", "given")  # these need the user's code
        return [name for name in names if name not in COMMON + custom]


if __name__ == "__main__":
    unittest.main()
