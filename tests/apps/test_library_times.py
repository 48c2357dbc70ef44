"""NCCL's sends and tuner, and gloo's ring, against measurements and a replay of gloo's loop."""

from __future__ import annotations

import json
import math

from test_collective_times import BARE, GOSSIP, Timed

MIB = 1 << 20


def replayed_ring(nodes: int, size: int, latency: float, bandwidth: float) -> float:
    """Follows each segment of float32 values through gloo's all-reduce, in which rank r sends to r - 1."""
    count = nodes * max(2, math.ceil(size / MIB / nodes))
    per_rank, segment = count // nodes, 4 * math.ceil(size / count / 4)
    now = [0.0] * nodes
    for first_chunk in (1, 0):
        free, sent, arrived = list(now), {}, {}
        for i in range(count - per_rank + 2):
            now = [max(t, sent.get((r, i - 2), 0), arrived.get((r, i - 2), 0)) for r, t in enumerate(now)]
            for r in range(nodes if i < count - per_rank else 0):
                if (length := min(segment, size - ((r + first_chunk) * per_rank + i) % count * segment)) > 0:
                    sent[r, i] = free[r] = max(free[r], now[r], now[r - 1] + latency) + length / bandwidth
                    arrived[(r - 1) % nodes, i] = free[r] + latency
    return max(now)


class Gloo(Timed):
    def test_the_ring_takes_as_long_as_a_replay_of_its_segments(self) -> None:
        for nodes, size, latency in ((4, 128 * MIB, 10), (4, 12 * MIB, 10), (4, 128 * MIB, 1), (8, 64, 5), (8, 4, 5)):
            keys = f"topology.nodes={nodes}", f"cluster.message_size={size} B", *BARE
            for sharing in ("nic", "flows"):
                found = self.seconds(*keys, collective="gloo", latency=f"{latency} ms", sharing=sharing)
                # The model rounds segments to bytes instead of elements, and doesn't know which ones are empty.
                self.assertAlmostEqual(found, replayed_ring(nodes, size, latency / 1e3, 1e8), delta=2e-6, msg=keys)
        self.assertAlmostEqual(self.causes()["latency"], 15 * 5e-3)  # 14 hops, and one receiver's notice

    def test_the_longest_round_trip_sets_the_pace(self) -> None:
        fabric = "{kind='regions', latency=[['1 ms', '10 ms'], ['30 ms', '1 ms']]}"
        self.check(self.seconds(*BARE, collective="gloo"), *BARE, collective="gloo", sharing="flows", fabric=fabric)


class Sends(Timed):
    def send(self, nodes: int, size: str, **network: str) -> float:
        keys = GOSSIP, f"topology={{family='one_peer_exponential', nodes={nodes}}}", f"cluster.message_size={size}"
        return float(self.seconds(*keys, "cluster.network={link='infiniband-ndr'}", collective="nccl", **network))

    def test_a_peer_gets_fewer_channels_in_a_larger_group(self) -> None:
        # GB/s of sendrecv_perf with 256 MiB, in the report on B200 servers that nccl-sendrecv.csv cites. Only the
        # first and third are in that file. The model takes a channel's rate from NCCL, and is within a tenth or so.
        for servers, measured in ((2, 41.98), (4, 44.40), (8, 26.15), (16, 14.67), (32, 14.50)):
            found = self.send(8 * servers, "256 MiB", servers="{gpus=8, ports=8, link='nvlink5'}")
            self.assertAlmostEqual(256 * MIB / found / 1e9 / measured, 1, delta=0.15)

    def test_it_costs_the_same_under_every_sharing_and_channels_can_be_declared(self) -> None:
        for sharing in ("none", "nic", "flows"):
            start = 27.4e-6 + 0.8e-6
            # Each part of a send is rounded to a nanosecond.
            self.assertAlmostEqual(self.send(10, "28 MB", sharing=sharing), start + 1e-3, delta=1e-8)
            for channels, rate in ((1, 14e9), (4, 48e9)):
                found = self.send(10, "28 MB", sharing=sharing, transport=f"{{channels_per_peer={channels}}}")
                self.assertAlmostEqual(found, start + 28e6 / rate, delta=1e-8)
                self.assertNotIn("no effect", self.notes)
        self.seconds(collective="nccl", transport="{channels_per_peer=4}")
        self.assertIn("channels_per_peer has no effect", self.notes)


class Tuner(Timed):
    def all_reduce(self, size: str, **network: str) -> float:
        keys = "topology.nodes=16", f"cluster.message_size={size}", "cluster.network={link='wan'}"
        return float(self.seconds(*keys, collective="nccl", sharing="flows", **network))

    def test_descriptions_of_a_slow_network_agree_and_costs_save_no_time(self) -> None:
        latency, bandwidth = (json.dumps([[value] * 16] * 16) for value in ("30 ms", "100 Mbit/s"))
        sites = f"{{kind='regions', latency={latency}, bandwidth={bandwidth}}}"
        for size in ("19240 B", "1 MB", "30 MB"):
            wan = self.all_reduce(size)
            regions = self.all_reduce(size, link="ethernet-10g", fabric=sites, port="100 Mbit/s")
            # Each of a few dozen hops is rounded to a nanosecond.
            self.assertAlmostEqual(regions, wan, delta=1e-7)
            for cost in ({"overhead": "1 ms"}, {"host_bandwidth": "50 MB/s"}, {"upload": "50 Mbit/s"}):
                self.assertGreaterEqual(self.all_reduce(size, **cost), wan, (size, cost))
        # A small tensor crosses four levels of a tree twice, and not the 30 hops of a ring.
        self.assertLess(self.all_reduce("19240 B"), 10 * 0.03)
