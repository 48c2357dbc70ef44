"""Collectives against the published times of NCCL and hivemind, as docs/validation.md and the notes state them."""

import importlib
import pathlib
import sys
import tomllib
import unittest
import warnings
from unittest import mock

from environment import launches

import consim

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = (ROOT / "docs/validation.md").read_text(encoding="utf-8")


def errors(rows):
    return (rows.ratio - 1).abs()


def notes(nodes, **network):
    scenario = {
        "topology": {"family": "ring", "nodes": nodes},
        "workload": {"dataset": "quadratic"},
        "algorithm": {"kind": "allreduce"},
        "run": {"steps": 1, "timing_only": True},
        "cluster": {"step_time": "1 us", "network": network},
    }
    return " ".join(consim.run(scenario).notes)


@launches
class Measured(unittest.TestCase):
    """The bounds are the accuracy that consim aims at, and not the errors that it has."""

    def setUp(self):
        with mock.patch.object(sys, "path", [str(ROOT / "bench"), *sys.path]):
            self.bench = importlib.import_module("collectives")
        self.enterContext(warnings.catch_warnings())
        warnings.simplefilter("ignore")

    def check_nccl(self, rows):
        for size, median, most in ((256e6, 0.1, 0.25), (1e6, 0.2, 0.45)):
            self.assertLess(errors(rows[rows.bytes >= size]).median(), median)
            self.assertLess(errors(rows[rows.bytes >= size]).quantile(0.9), most)
        self.assertTrue(rows.ratio.between(1 / 3, 3).all())

    def test_nccl_on_ten_and_on_256_servers(self):
        chosen = "servers == 10 and ports == 8 or servers == 256 and collective == 'all_reduce'"
        rows = self.bench.nccl(self.bench.read("nccl.csv").query(chosen))
        self.assertLess(errors(rows[rows.collective == "all_gather"]).max(), 0.35)
        self.assertLess(errors(rows).median(), 0.2)
        self.assertTrue(rows.ratio.between(1 / 3, 3).all())

    def test_nccl_on_all_clusters(self):
        rows = self.bench.nccl(self.bench.read("nccl.csv"))
        self.check_nccl(rows)
        self.check_nccl(rows[rows.use == "predicted"])
        self.assertIn("\n".join(self.bench.nccl_table(rows)), PAGE)
        nearest = errors(rows.query("servers == 256 and bytes >= 1e6")).median()
        self.assertIn(f"error was {100 * nearest:.0f} %", notes(257, collective="nccl"))

    def test_nccl_with_added_latency(self):
        folder, keys = self.bench.FOLDER / "bagua-all-reduce", {"cluster.network.collective": "nccl"}
        found = consim.calibrate(folder.with_suffix(".toml"), folder / "latency.csv", set=keys)
        percent = 100 * found.measurements.difference.abs()
        self.assertIn(f"a median error of {percent.median():.0f} %, and {percent.iloc[-1]:.0f} % at 5 ms", PAGE)
        self.assertIn(f"error was {percent.iloc[-1]:.0f} %", notes(4, collective="nccl", latency="6 ms"))

    def test_gossip_against_all_reduce(self):
        with mock.patch.object(consim, "run", wraps=consim.run) as run:
            rows = self.bench.gossip(self.bench.read("nccl-sendrecv.csv"))
        for (scenario,), others in run.call_args_list:  # the cluster's description, and a bare all-reduce
            keys = [*scenario["algorithm"], *scenario["cluster"]["network"], *others]
            self.assertEqual(keys, ["kind", "link", "servers", "bucket"])
        self.assertIn("\n".join(self.bench.gossip_table(rows)), PAGE)
        between = rows[rows.servers > 1]
        for ratio in (between.send / between.sendrecv_seconds, between.simulated / between.measured):
            self.assertLess((ratio - 1).abs().median(), 0.2)
        clear = rows[(rows.measured > 1.2) | (rows.measured < 1 / 1.2)]
        self.assertEqual(len(clear), 15)
        self.assertGreaterEqual(((clear.measured > 1) == (clear.simulated > 1)).sum(), 14)

    def test_gloo(self):
        rows = self.bench.gloo(self.bench.read("gloo.csv"))
        self.assertLess(errors(rows).median(), 0.2)
        self.assertIn("\n".join(self.bench.gloo_table(rows)), PAGE)

    def test_hivemind(self):
        rows = self.bench.hivemind(self.bench.read("hivemind.csv"))
        self.assertLess(errors(rows).median(), 0.2)
        self.assertIn("\n".join(self.bench.hivemind_table(rows)), PAGE)
        nearest = errors(rows[rows.peers == 8]).median()
        self.assertIn(f"error was {100 * nearest:.0f} %", notes(9, collective="butterfly", host_bandwidth="1 GB/s"))
        pings = tomllib.loads((self.bench.FOLDER / "hivemind.toml").read_text())["cluster"]["network"]["fabric"][
            "latency"
        ]
        free = {"cluster.network.fabric.latency": [[ping - 3200 for ping in row] for row in pings]}
        free["cluster.network.host_bandwidth"] = "1000 TB/s"
        factor = f"up to {1 / self.bench.hivemind(rows, **free).ratio.min():.0f} times faster"
        self.assertTrue(factor in PAGE and factor in notes(4, collective="butterfly"), factor)
