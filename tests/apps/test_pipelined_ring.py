"""The pipelined ring all-reduce and its note."""

import json
import math
import unittest

import program

SCENARIO = """
topology = { family = "complete", nodes = 4 }
workload = { dataset = "quadratic", dimension = 1 }
algorithm = { kind = "allreduce" }
run = { steps = 2, timing_only = true }
[cluster]
step_time = "1 ms"
message_size = "4 MiB"
[cluster.network]
latency = "10 ms"
bandwidth = "1 Gbit/s"
collective = "pipelined_ring"
"""
NETWORK = "cluster.network."


def played(size, hops):
    """Sends every slice of the all-reduce over `hops`, which are pairs of latency and bandwidth."""
    chunk = math.ceil(size / len(hops))
    slices = 1 if chunk <= 2**15 else max(2, math.ceil(chunk / 2**20))
    free, arrived = [0.0] * len(hops), [[] for _ in hops]
    for k in range(2 * (len(hops) - 1) * slices):
        for i, (latency, bandwidth) in enumerate(hops):
            ready = arrived[i - 1][k - slices] if k >= slices else 0
            free[i] = max(free[i], ready) + chunk / slices / bandwidth
            arrived[i].append(free[i] + latency)
    return max(times[-1] for times in arrived)


def options(name, values):
    return [word for value in values for word in (name, value)]


class PipelinedRing(program.ProgramTest):
    def file(self, name, text):
        (self.folder / name).write_text(text)
        return self.folder / name

    def check(self, expected, *settings):
        steps = self.file("steps.csv", f"step_seconds\n{expected + 1e-3}\n")
        done = self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", steps, "--json", *options("--set", settings))
        # Each chunk's time is rounded to a nanosecond, and a step takes at least 1 ms.
        self.assertAlmostEqual(json.loads(done.stdout)["differences"][0], 0, delta=1e-6)

    def test_it_takes_as_long_as_sending_each_slice(self):
        for nodes, size in [(32, 2**27), (4, 2**27), (8, 2**22), (5, 1000), (2, 2**20)]:
            for sharing in ("nic", "flows"):
                self.check(played(size, [(0.01, 125e6)] * nodes), f"topology.nodes={nodes}",
                           f"cluster.message_size={size} B", f"{NETWORK}sharing={sharing}")

    def test_hops_of_a_fabric_may_differ(self):
        fabric = self.file("sites.dot", "graph {\n" + "".join(
            f'{node} -- {"aabb"[node]} [bandwidth="1 GB/s", latency="1 ms"]\n' for node in range(4)
        ) + 'a -- b [bandwidth="100 MB/s", latency="20 ms"]\n}\n')
        for size in (1000, 2**22, 2**23, 2**26):
            self.check(played(size, [(0.002, 1e9), (0.022, 1e8)] * 2), f"cluster.message_size={size} B",
                       NETWORK + "sharing=flows", NETWORK + "bandwidth=1 GB/s",
                       f'{NETWORK}fabric={{ kind = "file", path = "{fabric}" }}')

    def test_buckets_are_reduced_one_after_another(self):
        hidden = 2e-3 / 3 / 2  # half of the backward pass
        self.check(2 * played(2**21, [(0.01, 125e6)] * 4) - hidden, "algorithm.average=gradients", NETWORK + "bucket=2 MiB")

    def test_the_note_appears_only_where_the_plain_ring_matters(self):
        ring = NETWORK + "collective=ring"
        for noted, *settings in [(True, ring), (False,), (False, ring, "algorithm.kind=dsgd"),
                                 (False, ring, "cluster.step_time=10 s"), (False, ring, NETWORK + "latency=1 us"),
                                 (False, ring, "algorithm={ kind = 'diloco', period = 5 }")]:
            done = self.run_ok("validate", self.scenario(SCENARIO), *options("--set", settings))
            self.assertEqual("models NCCL" in done.stdout + done.stderr, noted, settings)


if __name__ == "__main__":
    unittest.main()
