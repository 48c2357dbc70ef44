"""The pipelined ring all-reduce, and calibration with the output of nccl-tests."""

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
bucket = "0 B"
"""
NETWORK = "cluster.network."
# Header, row format and time unit of the three layouts of all_reduce_perf.
LAYOUTS = [
    ("bytes N type op time algbw busbw res time algbw busbw res", "{0} 1 float sum {1} 0e+00 {1} 0e+00", 1e-3),
    ("size count type redop time algbw busbw error time algbw busbw error", "{0} 1 float sum {1} N/A {1} N/A", 1e-6),
    (
        "size count type redop root time algbw busbw #wrong time algbw busbw #wrong",
        "{0} 1 float sum -1 {1} 0 9 9 9 0",  # the in-place times differ
        1e-6,
    ),
]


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


def with_protocols(size, hops):
    """On fast links, NCCL's faster protocol counts: one starts slowly, and the other has half the bandwidth."""
    latency = 2 * (len(hops) - 1) * hops[0][0]
    sending = played(size, [(0, bandwidth) for _, bandwidth in hops])
    return min(played(size, hops) + max(0, 50e-6 - latency), 2 * sending + max(latency, 7e-6))


def nccl_output(layout, ranks=8, factor=2, time_of=None):
    header, row, unit = layout
    lines = [f"#  Rank {rank} Pid 7 on host device 0 [0x07] GPU" for rank in range(ranks)] + ["# " + header]
    for size in (2**k for k in range(3, 30, 2)):
        time = time_of(size) if time_of else with_protocols(size, [(20e-6, 5e9)] * ranks)
        rate = size / time / 1e9
        lines += [
            row.format(size, f"{time / unit:.4f} {rate:.2f} {rate * factor * (ranks - 1) / ranks:.2f}"),
            "host:7:7 [0] NCCL INFO Launch mode Parallel",
        ]
    return "\n".join(lines) + "\n"


def options(name, values):
    return [word for value in values for word in (name, value)]


class PipelinedRing(program.ProgramTest):
    def file(self, name, text):
        (self.folder / name).write_text(text)
        return self.folder / name

    def check(self, expected, *settings):
        steps = self.file("steps.csv", f"step_seconds\n{expected + 1e-3}\n")
        done = self.run_ok(
            "calibrate", self.scenario(SCENARIO), "--measured", steps, "--json", *options("--set", settings)
        )
        # Each chunk's time is rounded to a nanosecond, and a step takes at least 1 ms.
        self.assertAlmostEqual(json.loads(done.stdout)["differences"][0], 0, delta=1e-6)

    def test_it_takes_as_long_as_sending_each_slice(self):
        for nodes, size in [(32, 2**27), (4, 2**27), (8, 2**22), (5, 1000), (2, 2**20)]:
            for sharing in ("nic", "flows"):
                self.check(
                    played(size, [(0.01, 125e6)] * nodes),
                    f"topology.nodes={nodes}",
                    f"cluster.message_size={size} B",
                    f"{NETWORK}sharing={sharing}",
                )

    def test_on_fast_links_the_faster_protocol_counts(self):
        for nodes, size in [(2, 2000), (8, 10**6 + 1600), (8, 256 * 10**6)]:  # chunks of whole nanoseconds
            self.check(
                with_protocols(size, [(1e-6, 2e11)] * nodes),
                f"topology.nodes={nodes}",
                f"cluster.message_size={size} B",
                NETWORK + "latency=1 us",
                NETWORK + "bandwidth=200 GB/s",
            )

    def test_a_fit_reaches_both_ends_of_nccls_own_cost_model(self):
        def time_of(size):  # latency + size / bandwidth for each protocol, as in src/graph/tuning.cc
            return min(15e-6 + 1.75 * size / 100e9, 56e-6 + 1.75 * size / 200e9)

        log = self.file("nccl.txt", nccl_output(LAYOUTS[2], time_of=time_of))
        keys = options("--fit", [NETWORK + "latency", NETWORK + "bandwidth"])
        done = self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", log, "--json", *keys)
        differences = json.loads(done.stdout)["differences"]
        self.assertLess(max(abs(differences[0]), abs(differences[-1])), 0.1)

    def test_hops_of_a_fabric_may_differ(self):
        fabric = self.file(
            "sites.dot",
            "graph {\n"
            + "".join(f'{node} -- {"aabb"[node]} [bandwidth="1 GB/s", latency="1 ms"]\n' for node in range(4))
            + 'a -- b [bandwidth="100 MB/s", latency="20 ms"]\n}\n',
        )
        for size in (1000, 2**22, 2**23, 2**26):
            self.check(
                played(size, [(0.002, 1e9), (0.022, 1e8)] * 2),
                f"cluster.message_size={size} B",
                NETWORK + "sharing=flows",
                NETWORK + "bandwidth=1 GB/s",
                f'{NETWORK}fabric={{ kind = "file", path = "{fabric}" }}',
            )

    def test_buckets_are_reduced_one_after_another(self):
        hidden = 2e-3 / 3 / 2  # half of the backward pass
        self.check(
            2 * played(2**21, [(0.01, 125e6)] * 4) - hidden, "algorithm.average=gradients", NETWORK + "bucket=2 MiB"
        )

    def test_topologies_can_be_compared_with_it(self):
        done = self.run_ok(
            "topology",
            "ring:n=8",
            "complete:n=8",
            "--message-size",
            "8 MiB",
            "--json",
            "--collective",
            "pipelined_ring",
        )
        seconds = json.loads(done.stdout)["all_reduce"][0]["seconds"]
        self.assertAlmostEqual(seconds, played(2**23, [(30e-6, 1.15e9)] * 8), delta=1e-8)  # 14 roundings to 1 ns

    def calibrate(self, text, *keys):
        return (
            "calibrate",
            self.scenario(SCENARIO),
            "--measured",
            self.file("nccl.txt", text),
            "--json",
            "--set",
            NETWORK + "latency=50 us",
            "--set",
            NETWORK + "bandwidth=2 GB/s",
            *options("--fit", keys),
        )

    def test_every_layout_of_nccl_tests_gives_the_link(self):
        for layout in LAYOUTS:
            text = nccl_output(layout) + nccl_output(layout, ranks=2)
            found = json.loads(self.run_ok(*self.calibrate(text, NETWORK + "latency", NETWORK + "bandwidth")).stdout)
            self.assertEqual(len(found["differences"]), 28)
            self.assertLess(max(map(abs, found["differences"])), 2e-3)  # fitted values have four digits

    def test_tags_of_mpirun_are_skipped_and_a_hidden_row_is_noted(self):
        text = nccl_output(LAYOUTS[2]).replace("Parallel\n", "Parallel ", 1)
        done = self.run_ok(*self.calibrate("".join(f"[1,0]<stdout>:{line}\n" for line in text.splitlines())))
        self.assertEqual(len(json.loads(done.stdout)["differences"]), 13)
        self.assertIn("ignored line 11", done.stderr)

    def test_undetermined_keys_and_other_collectives_are_rejected(self):
        text = nccl_output(LAYOUTS[2])
        self.refused(*self.calibrate(text, "cluster.step_time"), says=["don't determine cluster.step_time"])
        self.refused(
            *self.calibrate(text, NETWORK + "latency", NETWORK + "overhead"),
            "--set",
            NETWORK + "overhead=1 us",
            "--set",
            NETWORK + "collective=ring",
            says=["don't determine cluster.network.overhead"],
        )
        self.refused(*self.calibrate(nccl_output(LAYOUTS[1], factor=1)), says=["don't fit an all-reduce"])
        self.refused(*self.calibrate(text + "1024 256 float\n"), says=["3 values"])


if __name__ == "__main__":
    unittest.main()
