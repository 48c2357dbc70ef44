"""Launched scripts communicate as gloo does over TCP, and take the times of the same methods in scenarios."""

import time

import pytest
import torch
import torch.distributed as dist
from environment import launches
from launching import returned
from torch import nn

import consim

NEAR = {"latency": "50 us", "bandwidth": "1 MB/s", "tcp": {"headers": False}}
FAR = {"latency": "50 ms", "bandwidth": "10 GB/s"}
CLOSE = {"rel": 0.005}  # latencies of 50 µs, and clock readings

pytestmark = pytest.mark.filterwarnings("ignore")


def seconds_of(action, network, nodes=4):
    """Returns each rank's time for `action(rank)`, which returns the requests to wait for."""

    def body(rank):
        start = time.perf_counter()
        for work in action(rank):
            work.wait()
        return time.perf_counter() - start

    return returned(body, nodes=nodes, cluster={"step_time": "1 ms", "network": network})


def megabyte():
    return torch.zeros(250_000)


@launches
class TestGloo:
    def test_two_collectives_are_in_flight_and_share_the_link(self):
        def reductions(count, size):
            return lambda rank: [dist.all_reduce(torch.zeros(size), async_op=True) for _ in range(count)]

        rounds = [seconds_of(reductions(count, 1024), FAR)[0] for count in (1, 2, 4, 5)]
        assert rounds == pytest.approx([0.6, 0.6, 1.2, 1.8], **CLOSE)
        assert seconds_of(reductions(4, 250_000), NEAR)[0] == pytest.approx(4 * 1.5, **CLOSE)

    @pytest.mark.parametrize("sharing", ["nic", "flows"])
    def test_groups_share_the_link(self, sharing):
        def action(rank):
            groups = [dist.new_group() for _ in range(4)]
            return [dist.all_reduce(megabyte(), group=one, async_op=True) for one in groups]

        assert seconds_of(action, NEAR | {"sharing": sharing})[0] == pytest.approx(4 * 1.5, **CLOSE)

    @pytest.mark.parametrize("skew", [0, 0.001])
    @pytest.mark.parametrize(("calls", "turns"), [((dist.irecv, dist.isend), 1), ((dist.isend, dist.irecv), 2)])
    def test_the_directions_take_turns_if_the_ranks_send_first(self, calls, turns, skew):
        def action(rank):
            time.sleep(skew * rank)
            return [getattr(dist, call.__name__)(megabyte(), 1 - rank) for call in calls]

        assert max(seconds_of(action, NEAR, nodes=2)) == pytest.approx(turns, **CLOSE)

    def test_a_send_ends_in_the_buffer_of_its_socket(self):
        def action(rank):
            return [(dist.irecv if rank else dist.isend)(torch.zeros(10), 1 - rank)]

        assert seconds_of(action, FAR, nodes=2) == pytest.approx([0.05, 0.1], **CLOSE)
        assert seconds_of(action, FAR | {"tcp": {"enabled": False}}, nodes=2) == pytest.approx([0.1, 0.1], **CLOSE)

    def test_a_send_ends_with_its_arrival_at_the_latest(self):
        def action(rank):
            tensors = {1: torch.zeros(1), 2: torch.zeros(1), 3: megabyte()}
            return [dist.irecv(tensors[rank], 0)] if rank else [dist.isend(one, to) for to, one in tensors.items()]

        assert seconds_of(action, NEAR)[0] == pytest.approx(1, **CLOSE)

    def test_ddp_takes_the_time_of_its_scenario(self):
        """The two differ in when a bucket is ready, by less than a step's compute time of 10 ms in over a second."""

        def model():
            return nn.Sequential(*(nn.Linear(300, 300) for _ in range(5)), nn.BatchNorm1d(300))

        def body(rank):
            module = nn.parallel.DistributedDataParallel(model())
            optimizer, ends = torch.optim.SGD(module.parameters(), lr=0.1), []
            for _ in range(6):
                module(torch.randn(4, 300)).sum().backward()
                optimizer.step()
                ends.append(time.perf_counter())
            return ends[-1] - ends[-2]

        cluster = {"step_time": "10 ms", "network": {"latency": "50 ms", "bandwidth": "50 Mbit/s"}}
        data = torch.zeros(64, 300), torch.zeros(64, dtype=torch.long)
        keys = {"topology": {"family": "ring", "nodes": 4}, "cluster": cluster, "algorithm": {"kind": "allreduce"}}
        keys |= {"workload": {"batch_size": 4}, "run": {"steps": 6, "timing_only": True}}
        gloo = {"cluster.network.collective": "gloo"}
        result = consim.run(keys, model=model(), loss=nn.CrossEntropyLoss(), train=data, test=data, set=gloo)
        expected = result.steps.simulated_time.diff().iloc[-1]
        assert returned(body, cluster=cluster)[0] == pytest.approx(expected, abs=0.01)
