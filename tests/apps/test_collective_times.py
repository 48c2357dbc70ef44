"""NCCL's trees, the butterfly, a store, slow uploads, hosts and lossy collectives, against closed forms."""

import json
import math

import h5py
import numpy
import program

# A message takes 80 ms, and a chunk of it 10 ms.
SCENARIO = """
topology = { family = "complete", nodes = 8 }
workload = { dataset = "quadratic", dimension = 1 }
algorithm = { kind = "allreduce" }
run = { steps = 1, timing_only = true }
cluster.step_time = "1 ms"
cluster.message_size = "8 MB"
cluster.network = { latency = "20 ms", bandwidth = "100 MB/s", collective = "ring" }
"""
GOSSIP = "algorithm.kind=dsgd"
BARE = ("cluster.network.bucket=0 B", "cluster.network.tcp.enabled=false")  # one call of the library
STORE = {"fabric": "{kind='store'}", "upload": "10 MB/s"}
KINDS = ("ring", "halving_doubling", "recursive_doubling", "pipelined_ring", "nccl", "butterfly")


class Timed(program.ProgramTest):
    def command(self, *keys, **network):
        keys = [*keys, *(f"cluster.network.{key}={value}" for key, value in network.items())]
        self.result = self.folder / "result.h5"
        return ["run", self.scenario(SCENARIO), "-o", self.result, *(word for key in keys for word in ("--set", key))]

    def seconds(self, *keys, **network):
        """Returns the time after the first step's computation, and keeps the notes and the traffic."""
        self.notes = self.run_ok(*self.command(*keys, **network), "--overwrite").stderr
        with h5py.File(self.result) as file:
            self.sent, self.received = file["nodes/bytes_sent"][:], file["nodes/bytes_received"][:]
            return file.attrs["simulated_seconds"] - 1e-3

    def check(self, expected, *keys, **network):
        # Each message's time is rounded to a nanosecond.
        self.assertAlmostEqual(self.seconds(*keys, **network), expected, delta=1e-7, msg=(keys, network))

    def causes(self):
        parts = json.loads(self.run_ok("explain", self.result, "--json").stdout)["parts"]
        return {one["cause"]: sum(p["seconds"] for p in parts if p["cause"] == one["cause"]) for one in parts}


class Internet(Timed):
    def test_the_butterfly_takes_two_gossip_rounds_of_a_chunk(self):
        for network in (
            {},
            {"sharing": "none"},
            {"overhead": "3 ms"},
            {"sharing": "flows", "window": "100 kB", "overhead": "3 ms"},
            {"upload": "10 MB/s"},
            {"host_bandwidth": "10 MB/s"},
            {"host_bandwidth": "1 GB/s"},
            {"host_bandwidth": "10 MB/s", "sharing": "flows", "window": "100 kB"},
        ):
            one = self.seconds(GOSSIP, "cluster.message_size=1 MB", **network)
            self.check(2 * one, collective="butterfly", **network)
            self.assertEqual(list(self.sent), [14e6] * 8)

    def test_the_fastest_all_reduce_uses_all_limited_connections(self):
        network = {"sharing": "flows", "window": "100 kB"}  # 2.5 MB/s
        self.check(2 * (0.02 + 0.4), collective="fastest", **network)
        self.check(14 * (0.02 + 0.4), collective="ring", **network)
        for kind in KINDS:
            self.assertGreater(self.seconds(collective=kind, **network), 3 * self.seconds(collective=kind), kind)

    def test_the_messages_of_a_host_share_its_upload_and_not_its_download(self):
        self.check(0.02 + 7 * 0.8, GOSSIP, upload="10 MB/s")
        leaves = json.dumps(["100 MB/s"] + 7 * ["10 MB/s"])
        self.check(0.02 + 0.8, GOSSIP, "topology.family=star", upload=leaves)
        self.assertNotIn("no effect", self.notes)
        self.seconds(GOSSIP, upload="1 GB/s")
        self.assertIn("upload has no effect", self.notes)

    def test_a_fabric_file_may_give_each_direction_its_bandwidth(self):
        rates = {"a": (100, 50), "b": (10, 100), "c": (10, 100)}  # up and down; a is the center of the star
        ways = [way for name, (up, down) in rates.items() for way in ((name, "isp", up), ("isp", name, down))]
        files = {
            "homes.csv": "source,target,bandwidth (MB/s)\n" + "".join(f"{a},{b},{rate}\n" for a, b, rate in ways),
            "homes.dot": "digraph {" + "".join(f'{a} -> {b} [bandwidth="{rate} MB/s"];' for a, b, rate in ways) + "}",
        }
        for name, text in files.items():
            (self.folder / name).write_text(text)
            network = {"sharing": "flows", "fabric": f"{{kind='file', path='{self.folder / name}'}}"}
            self.check(0.02 + 2 * 0.8, GOSSIP, "topology.nodes=3", **network)
            self.check(0.02 + 0.8, GOSSIP, "topology={family='star', nodes=3}", **network)
        # Limiting the uploads to what the file gives them changes nothing, so its arrows have the right direction.
        self.seconds(GOSSIP, "topology.nodes=3", upload="['100 MB/s', '10 MB/s', '10 MB/s']", **network)
        self.assertIn("upload has no effect", self.notes)
        (self.folder / name).write_text(text.replace('isp -> c [bandwidth="100 MB/s"];', ""))
        self.seconds(GOSSIP, "topology.nodes=3", **network)
        self.assertIn("opposite direction is missing for 1 of 3 links", self.notes)

    def test_a_host_prepares_one_message_at_a_time_unless_it_stays_in_the_server(self):
        for sharing in ("none", "nic", "flows"):
            self.check(7 * 0.8 + 0.02 + 0.08, GOSSIP, host_bandwidth="10 MB/s", sharing=sharing)
            self.check(14 * (0.1 + 0.02 + 0.01), host_bandwidth="10 MB/s", sharing=sharing)
            self.check(14 * 0.1 + 0.02, collective="pipelined_ring", host_bandwidth="10 MB/s", sharing=sharing)
        for keys in ([GOSSIP], []):
            self.check(self.seconds(*keys, servers="{gpus=8}"), *keys, servers="{gpus=8}", host_bandwidth="1 MB/s")

    def test_a_store_gets_one_upload_that_all_peers_read(self):
        for keys in ([GOSSIP], []):
            self.check(0.8 + 2 * 0.02 + 7 * 0.08, *keys, **STORE)
            self.assertEqual((list(self.sent), list(self.received)), ([8e6] * 8, [56e6] * 8))
            self.assertAlmostEqual(self.causes()["latency"], 0.04)
        self.check(0.8 + 0.08 + 2 * 0.02 + 2 * 0.08, GOSSIP, "topology.family=ring", host_bandwidth="100 MB/s", **STORE)
        self.seconds("algorithm.kind=relaysgd", "topology.family=path", **STORE)
        self.assertEqual(self.sent[1], 2 * self.sent[0])  # each neighbor gets another message

    def test_a_store_carries_compressed_updates(self):
        keys = ("algorithm={kind='sparseloco', period=1}", "workload.dimension=8192")
        first, sent = self.seconds(*keys, **STORE), self.sent[0]
        second = self.seconds(*keys, "run.steps=2", **STORE)
        update = self.sent[0] - sent
        self.assertLess(update, 8e6 / 20)
        # Each message's time is rounded to a nanosecond.
        self.assertAlmostEqual(second - first, 1e-3 + update / 1e7 + 0.04 + 7 * update / 1e8, delta=1e-7)

    def test_a_run_with_waiting_uploads_resumes(self):
        keys = ("algorithm.kind=swift", "run={epochs=4, evaluate_every_epochs=1}", "cluster.step_time=300 ms")
        hashes = []
        for parts in (["--overwrite"], ["--overwrite --until 0.5", "--resume"]):
            for options in parts:
                self.run_ok(*self.command(*keys, **STORE), *options.split())
                with h5py.File(self.result) as file:
                    hashes.append(file.attrs["trajectory_hash"])
        self.assertEqual([one == hashes[0] for one in hashes], [True, False, True])

    def test_contradictions_are_named(self):
        for cause, keys, network in (
            ("2 for 8 hosts", [], {"upload": "['1 MB/s', '2 MB/s']"}),
            ("flow-level", [], {"upload": "1 MB/s", "sharing": "nic"}),
            ("one node for each peer", [], {**STORE, "servers": "{gpus=2}"}),
            ("only a script", [], {"collective": "backend"}),
            ("at most 512", ["topology.nodes=513"], {"collective": "butterfly", "sharing": "flows"}),
            ("host_bandwidth", ["cluster.message_size=1 TB"], {"host_bandwidth": "1 B/s"}),
        ):
            self.refused(*self.command(*keys, **network), says=[cause])


class Loss(Timed):
    LOSS = "{probability=0.2, timeout='200 ms'}"

    def test_a_ring_waits_for_its_unluckiest_chunk(self):
        draws = numpy.random.default_rng(0).geometric(0.8, (20_000, 8, 14))
        times = (draws * 0.03 + (draws - 1) * 0.2).sum(axis=2).max(axis=1)
        for sharing in ("nic", "flows"):
            found = self.seconds(loss=self.LOSS, sharing=sharing)
            standard_error = times.std() / math.sqrt(len(times))
            self.assertAlmostEqual(found, times.mean(), delta=4 * standard_error)
            self.assertEqual((self.sent[0], self.received[0]), (14e6 / 0.8, 14e6))
            self.assertAlmostEqual(self.causes()["loss"], found - 14 * 0.03)

    def test_every_average_pays_under_every_kind_of_loss(self):
        for network in (*({"collective": kind} for kind in KINDS), {"server_bandwidth": "1 GB/s"}, STORE):
            lossy = self.seconds(loss=self.LOSS, **network)
            self.assertGreater(lossy, self.seconds(**network) + 0.2, network)
            self.check(lossy, loss=self.LOSS.replace("{", "{kind='links', "), **network)


class Nccl(Timed):
    def test_small_tensors_cross_a_tree_of_logarithmic_depth(self):
        for nodes, depth in ((16, 4), (21, 5), (256, 8)):
            keys = (f"topology.nodes={nodes}", "cluster.message_size=8 B")
            near = self.seconds(*keys, collective="nccl")
            self.check(near + 2 * depth * 0.01, *keys, collective="nccl", latency="30 ms")
            self.assertEqual((self.sent.sum(), self.sent.max()), (2 * (nodes - 1) * 8, 2 * 8))

    def test_large_tensors_take_the_ring_even_where_the_latency_would_favor_a_tree(self):
        for latency in ("1 us", "1 s"):
            keys = ("topology.nodes=32", "cluster.message_size=64 MB", *BARE)
            ring = self.seconds(*keys, collective="pipelined_ring", latency=latency)
            # The protocol adds 14 µs to each of 62 hops, and 8.4 µs to the start.
            self.assertAlmostEqual(self.seconds(*keys, collective="nccl", latency=latency), ring, delta=1e-3)

    def test_within_a_server_it_is_the_pipelined_ring(self):
        for network in ({"link": "nvlink3"}, {"link": "nvlink4"}, {"link": "pcie4-x16"}, {"servers": "{gpus=8}"}):
            self.check(self.seconds(collective="pipelined_ring", **network), *BARE, collective="nccl", **network)

    def test_a_link_keeps_its_transport_if_its_rates_are_overridden(self):
        for link, rate in (("nvlink3", "215 GB/s"), ("slingshot-11", "18 GB/s")):
            plain = self.seconds(collective="nccl", link=link)
            self.check(plain, f"cluster.network={{link='{link}', bandwidth='{rate}'}}", collective="nccl")
            self.assertNotIn("no effect", self.notes)

    def test_the_transport_sets_the_overhead_of_each_hop_of_a_tree(self):
        keys, network = ["cluster.message_size=8 B"], {"collective": "nccl"}
        free = self.seconds(*keys, transport="{overhead='0 s'}", **network)
        self.check(free + 2 * 3 * 4e-6 / 4, *keys, transport="{overhead='4 us'}", **network)
        self.seconds(transport="{overhead='4 us'}")
        self.assertIn("transport has no effect", self.notes)

    def test_the_overhead_can_be_removed_and_fitted(self):
        keys, network = ["cluster.message_size=8 B", "cluster.network.collective=nccl"], {"latency": "1 us"}
        measured = self.seconds(*keys, transport="{overhead='8 us'}", **network) + 1e-3
        rows = json.loads(self.run_ok("explain", self.result, "--what-if", "--json").stdout)["what_if"]
        self.assertAlmostEqual(next(row["saved_seconds"] for row in rows if "NCCL" in row["change"]), 12e-6, places=9)
        (self.folder / "steps.csv").write_text(f"step_seconds\n{measured}\n")
        _, scenario, _, _, *options = self.command(*keys, **network)
        options += ["--measured", self.folder / "steps.csv", "--fit", "cluster.network.transport.overhead"]
        # A quarter of the overhead is rounded to a nanosecond, so it is determined to within 4 ns.
        self.assertRegex(self.run_ok("calibrate", scenario, *options).stdout, r"8 us|(799[6-9]|800[0-4]) ns")

    def test_it_uses_all_ports_of_a_dgx1(self):
        keys = ("topology.nodes=32", "cluster.message_size=1 GB", *BARE)
        for ports in (1, 2, 4):
            found = self.seconds(*keys, collective="nccl", sharing="flows", fabric=f"{{kind='dgx1', ports={ports}}}")
            self.assertAlmostEqual(found, 2 * 31 / 32 * 10 / ports, delta=0.2)  # eight hops of 20 ms at most

    def test_a_note_says_when_the_fastest_leaves_out_the_butterfly(self):
        self.seconds("topology.nodes=513", collective="fastest", sharing="flows")
        self.assertIn("doesn't try the butterfly", self.notes)

    def test_one_note_says_when_a_notable_time_is_outside_the_checked_range(self):
        for note, keys, network in (
            ("latency of 20 ms", [], {"collective": "nccl"}),
            ("not on 300", ["topology.nodes=300"], {"collective": "nccl", "latency": "2 us"}),
            ("not on 9", ["topology.nodes=9"], {"collective": "fastest", "host_bandwidth": "100 GB/s"}),
            ("without them", [], {"collective": "butterfly"}),
            ("latency of 20 ms", ["algorithm={kind='decoupled_diloco', period=2}"], {"collective": "nccl"}),
            ("retransmissions", [], {"collective": "nccl", "loss": Loss.LOSS}),
            ("store", [GOSSIP], STORE),
            ("", [], {"collective": "nccl", "latency": "2 us"}),
            ("", [], {"collective": "butterfly", "host_bandwidth": "1 GB/s"}),
            ("", ["cluster.step_time=1 min"], {"collective": "nccl"}),
        ):
            self.seconds(*keys, **network)
            self.assertEqual(self.notes.count("checked"), bool(note), self.notes)
            self.assertIn(note, self.notes)
