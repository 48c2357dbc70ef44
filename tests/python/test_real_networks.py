"""Scenarios pay for TCP, DDP's buckets and a server's link: against closed forms, PyTorch, and measured step times."""

import importlib
import itertools
import pathlib
import sys
import warnings
from unittest import mock

import pandas
import pytest
import torch
import torch.distributed as dist
from torch import nn

import consim

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAYLOAD = 1448 / 1514
FAR = {"bandwidth": "50 Mbit/s", "latency": "50 ms", "collective": "gloo"}
ONE_PEER = {"family": "one_peer_exponential", "nodes": 8}
PAIR = {"family": "complete", "nodes": 2}
ROUNDED = {"rel": 1e-6}  # each duration is rounded to a nanosecond, and all are above a millisecond

pytestmark = pytest.mark.filterwarnings("ignore")


def scenario(network, kind="dsgd", topology=PAIR, steps=12, size="1 MB", step="100 ms"):
    return {
        "topology": topology,
        "cluster": {"step_time": step, "message_size": size, "network": network},
        "workload": {"dataset": "quadratic", "dimension": 4096},
        "algorithm": kind if isinstance(kind, dict) else {"kind": kind},
        "run": {"steps": steps, "timing_only": True},
    }


def step_times(*args, **keys):
    return consim.run(scenario(*args, **keys)).steps.simulated_time.diff()


def last_step(*args, **keys):
    return step_times(*args, **keys).iloc[-1]


@pytest.mark.parametrize(
    ("network", "seconds"),
    [
        ({"bandwidth": "1 MB/s"}, 1 / PAYLOAD),
        ({"bandwidth": "1 MB/s", "tcp": {"headers": False}}, 1),
        ({"bandwidth": "1 MB/s", "tcp": {"enabled": False}}, 1),
        ({"bandwidth": "1 MB/s", "collective": "ring"}, 1),
        ({"bandwidth": "1 MB/s", "link": "infiniband-edr"}, 1),
        ({"bandwidth": "1 MB/s", "link": "wan"}, 1 / PAYLOAD),
        ({"link": "wan"}, 1 / 12.5),
        ({"link": "wan", "tcp": {"headers": True}}, 1 / 12.5 / PAYLOAD),
        ({"upload": "1 MB/s"}, 1 / PAYLOAD),
        ({"sharing": "flows", "fabric": {"kind": "regions", "bandwidth": [["1 MB/s"]]}}, 1 / PAYLOAD),
    ],
)
def test_headers_take_their_share_of_line_rates_only(network, seconds):
    assert last_step({"latency": "0 s", "collective": "gloo"} | network) == pytest.approx(0.1 + seconds, **ROUNDED)


@pytest.mark.parametrize("sharing", ["none", "nic", "flows"])
def test_the_send_buffer_limits_a_fast_and_long_link(sharing):
    network = FAR | {"bandwidth": "10 Gbit/s", "sharing": sharing, "tcp": {"slow_start_after_idle": False}}
    for window, seconds in (("auto", 1), ("31 MB", 0.1), ("0 B", 0.0248 / PAYLOAD)):
        assert last_step(network | {"window": window}, size="31 MB") == pytest.approx(0.2 + seconds, **ROUNDED)


@pytest.mark.parametrize("collective", ["gloo", "nccl"])
@pytest.mark.parametrize("kind", ["dsgd", "allreduce", "local_sgd"])
def test_a_long_step_cools_the_connections_unless_the_hosts_are_tuned(collective, kind):
    def seconds(**tcp):
        network = FAR | {"collective": collective, "tcp": tcp}
        return consim.run(scenario(network, kind, step="5 s", size="1 MB")).simulated_seconds

    assert seconds() > seconds(slow_start_after_idle=False) > seconds(enabled=False)


def test_a_cold_message_pays_its_doublings():
    """Windows of 10, 20, …, 320 segments are below the 413 of the path. Each costs the rest of a round trip."""
    rate = 6.25e6 * PAYLOAD
    stall = 6 * 0.1 - 630 * 1448 / rate
    assert last_step(FAR, step="5 s") == pytest.approx(5 + 2 * 0.05 + stall + 1e6 / rate, **ROUNDED)


def test_explain_names_slow_start_and_its_remedy():
    gossip = scenario(FAR, topology=ONE_PEER, steps=30)
    result = consim.run(gossip)
    found = result.explain(what_if=True)
    assert found.causes["slow_start"] > 0.3 * result.simulated_seconds
    remedy = found.what_if[found.what_if.change.str.contains("tcp_slow_start_after_idle=0")].iloc[0]
    tuned = consim.run(gossip, set={"cluster.network.tcp.slow_start_after_idle": False})
    assert remedy.seconds == tuned.simulated_seconds < 0.7 * result.simulated_seconds


@pytest.mark.parametrize("kind", ["dsgd", "allreduce", {"kind": "dsgd", "order": "combine_then_adapt"}])
def test_a_tenth_more_latency_is_no_cliff(kind):
    for size, step in itertools.product(("250 kB", "2 MB"), ("100 ms", "400 ms")):
        times = [
            consim.run(scenario(FAR | {"latency": f"{20 * 1.1**i} ms"}, kind, ONE_PEER, 60, size, step))
            for i in range(16)
        ]
        ratios = [b.simulated_seconds / a.simulated_seconds for a, b in itertools.pairwise(times)]
        assert 0.95 < min(ratios) and max(ratios) < 2, (size, step, ratios)


def test_nccl_sends_on_all_ports_of_a_gpu():
    def seconds(ports, collective):
        servers = {"gpus": 1, "link": "nvlink4", "ports": ports}
        network = {"link": "aws-efa-100g", "collective": collective, "servers": servers}
        return last_step(network, size="1.2 GB", step="1 ns", steps=2)

    # The start and the latency add less than 0.1 ms.
    assert [seconds(ports, "nccl") for ports in (1, 2, 4)] == pytest.approx([0.1, 0.05, 0.025], abs=1e-4)
    assert seconds(4, "gloo") == pytest.approx(0.1, abs=1e-4)


def ddp(widths, network, norm=False):
    layers = [nn.Linear(a, b) for a, b in itertools.pairwise(widths)]
    model = nn.Sequential(*layers, *[nn.BatchNorm1d(widths[-1])] * norm)
    data = torch.zeros(64, widths[0]), torch.zeros(64, dtype=torch.long)
    keys = scenario(network, "allreduce", {"family": "ring", "nodes": 4}, steps=3, step="1 ms")
    del keys["cluster"]["message_size"]
    keys["workload"] = {"batch_size": 4}
    return model, consim.run(keys, model=model, loss=nn.CrossEntropyLoss(), train=data, test=data)


@pytest.mark.parametrize(
    ("widths", "bucket"),
    [((600, 600, 4), None), ((4, 600, 600, 4), None), ((2700, 2700, 600, 4), None), ((200,) * 9, 300_000)],
)
def test_ddp_has_the_buckets_of_pytorch(widths, bucket):
    """NCCL runs one bucket after the other, and the backward pass is too short to hide any."""
    network = {"latency": "1 s", "bandwidth": "1000 GB/s", "tcp": {"enabled": False}}
    model, result = ddp(widths, network | ({"bucket": f"{bucket} B"} if bucket else {}))
    limits = [bucket] if bucket else [dist._DEFAULT_FIRST_BUCKET_BYTES, 25 << 20]
    buckets, _ = dist._compute_bucket_assignment_by_size(list(model.parameters())[::-1], limits)
    sizes = [sum(list(model.parameters())[::-1][i].numel() for i in one) for one in buckets]
    whole = network | {"bucket": "0 B"}
    alone = [last_step(whole, "allreduce", ONE_PEER | {"nodes": 4}, 2, f"{4 * one} B") for one in sizes]
    assert result.steps.simulated_time.diff().iloc[-1] == pytest.approx(sum(alone) - 0.1 * len(alone), abs=0.01)
    assert result.explain(what_if=True).notes == []  # a different time of the repetition would give one


def test_ddp_broadcasts_buffers_with_a_library_only():
    for collective, latencies in (("gloo", 3), ("nccl", 3), ("ring", 0)):
        network = {"latency": "1 s", "bandwidth": "1000 GB/s", "collective": collective}
        without, with_buffers = (ddp((8, 8), network, norm)[1].simulated_seconds for norm in (False, True))
        assert with_buffers - without == pytest.approx(3 * latencies, abs=0.01)


def test_a_time_budget_leaves_room_for_slow_start():
    algorithm = {"kind": "dsgd", "control": {"kind": "budget", "time": "2 s"}}
    for topology in (PAIR, ONE_PEER):
        assert 1 < step_times(FAR | {"collective": "nccl"}, algorithm, topology, step="5 s").max() - 5 <= 2


@pytest.mark.parametrize("key", ["upload", "port"])
def test_a_server_works_with_the_links_of_its_clients(key):
    network = {"latency": "0 s", "bandwidth": "8 MB/s", "server_bandwidth": "16 MB/s", "tcp": {"headers": False}}
    rates = {key: ["8 MB/s", "8 MB/s", "8 MB/s", "1 MB/s"]}
    seconds = last_step(network | rates, {"kind": "fedavg", "period": 1}, {"family": "ring", "nodes": 4})
    assert seconds == pytest.approx({"upload": 4 / 16, "port": 1}[key] + 0.1 + 1, **ROUNDED)


@pytest.mark.parametrize("quorum", [{}, {"quorum": 0.5}])
def test_a_saturated_server_times_many_unequal_clients(quorum):
    """The server's link is busy nearly all the time. With a cost of n², this test would take several minutes."""
    keys = scenario({"server_bandwidth": "1 GB/s"}, {"kind": "fedavg", "period": 1} | quorum, steps=2, size="5 MB")
    speeds = {"kind": "uniform", "low": "1 MB/s", "high": "9 MB/s"}
    keys["cluster"]["client_speeds"] = {"upload": speeds, "download": speeds}
    keys["topology"] = {"family": "ring", "nodes": 50_000}
    both_ways = consim.run(keys).steps.simulated_time.diff().iloc[-1]
    assert both_ways == pytest.approx(2 * 50_000 * 5e6 / (1e9 * PAYLOAD), rel=0.02)


def test_scenarios_agree_with_gloo_on_real_networks():
    """The bounds are the accuracy that consim aims at, and not the errors that it has."""
    folder = ROOT / "bench/real_networks"
    with mock.patch.object(sys, "path", [str(folder), *sys.path]), warnings.catch_warnings():
        bench = importlib.import_module("compare")
    rows = pandas.read_csv(folder / "steps.csv", comment="#")
    rows = rows[rows.method.isin(bench.ALGORITHMS) & rows.cluster.isin(bench.ORDINARY)].copy()
    rows["scenario"] = [bench.as_scenario(row.method, bench.CLUSTERS[row.cluster]) for row in rows.itertuples()]
    errors, reduces = (rows.scenario / rows.step_ms - 1).abs(), rows.method.isin(bench.GROUPS["All-reduce"])
    assert errors[reduces].max() < 0.1
    assert errors[~reduces].median() < 0.1
    missed = rows[errors > 0.35]  # the manual names this one
    assert list(zip(missed.cluster, missed.method)) == [("oceans-5", "exp-overlap")]
    page = (ROOT / "docs/validation.md").read_text(encoding="utf-8")
    assert all(line in page for line in bench.summary(rows, "scenario"))
