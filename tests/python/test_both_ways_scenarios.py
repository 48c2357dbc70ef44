"""Each command that takes a scenario or a graph gives the same values and notes as its Python function."""

import ast
import contextlib
import json
import math
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import tomllib
import unittest
import warnings
from collections.abc import Callable
from typing import Any

import pandas
from environment import current, launches

import consim

PROGRAM = [os.environ["CONSIM_PROGRAM"]]
RING = """
topology = { family = "ring", nodes = 6 }
cluster.step_time = "10 ms"
cluster.message_size = "1 MB"
workload = { dataset = "quadratic", dimension = 4, heterogeneity = 1.0 }
run.steps = 12
"""
NOTED = RING + "output.messages = [{ from = 0, to = 3 }]\n"  # these nodes aren't neighbors, which gets a note
DIGITS = """
topology = { family = "ring", nodes = 2 }
cluster.step_time = "10 ms"
workload = { dataset = "digits", model = { name = "mlp", hidden = [512] }, batch_size = 64 }
run.steps = 1
"""
RACKS = """
[cluster.network]
sharing = "flows"
fabric = { kind = "fat_tree", hosts_per_switch = 3, oversubscription = 4 }
hosts = [0, 3, 1, 4, 2, 5]
loss = { kind = "links", probability = 0.1 }
"""
SCRIPT = """
import torch, torch.distributed as dist, consim
dist.init_process_group("gloo")
dist.all_reduce(torch.ones(1000))
consim.end_step()
"""


def records(frame: pandas.DataFrame) -> list[dict[str, Any]]:
    """Returns the rows as in the command's JSON, with None for missing values."""
    frame = frame.reset_index().astype(object)
    return list(frame.where(frame.notna(), None).to_dict("records"))


def notes_in(stderr: str) -> list[str]:
    """Returns the command's notes as Python words them: once, without the name of a sweep's run, and without dashes."""
    lines = [line.removeprefix("consim: ") for line in stderr.splitlines()]
    notes = [line for line in lines if not re.match(r"complete +\d+:\d\d |created the folder ", line)]
    return list(dict.fromkeys(re.sub(r"^\S*seed=\d+: |(?<= )--(?=[a-z])", "", note) for note in notes))


class BothWays(unittest.TestCase):
    def setUp(self) -> None:
        self.maxDiff = None
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        pathlib.Path("noted.toml").write_text(NOTED)

    def both(
        self, words: str, function: Callable[[], Any], note: str = "", program: list[str] = PROGRAM
    ) -> tuple[Any, Any]:
        """Returns the command's output and the function's result. Both must give the same notes, among them `note`."""
        done = subprocess.run([*program, *words.split()], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            result = function()
        notes = [str(one.message) for one in caught if one.category is UserWarning]
        self.assertEqual(notes, notes_in(done.stderr))
        self.assertIn(note, "\n".join(notes))
        return json.loads(done.stdout) if "--json" in words else done.stdout, result

    def assert_same_run(self, printed: dict[str, Any], result: consim.Result) -> None:
        stored = consim.open_result(printed["result"])
        self.assertEqual(int(printed["trajectory_hash"], 16), result.summary["trajectory_hash"])
        self.assertEqual(printed["simulated_seconds"], result.simulated_seconds)
        self.assertEqual(stored.notes, result.notes)

    def test_validate(self) -> None:
        keys = {"algorithm.control": {"kind": "fraction_of_max", "fraction": 0.5, "reference": "pilot"}}
        words = "validate noted.toml --print --set "
        words += 'algorithm.control={kind="fraction_of_max",fraction=0.5,reference="pilot"}'
        printed, resolved = self.both(words, lambda: consim.validate("noted.toml", set=keys), "the pilot of phase 0")
        self.assertEqual(tomllib.loads(printed), resolved)

    @current
    def test_profile(self) -> None:
        pathlib.Path("digits.toml").write_text(DIGITS)
        printed, found = self.both("profile digits.toml", lambda: consim.profile("digits.toml"), "cluster.step_time")
        table, times = printed.split("\n\n")
        rows = [line.split() for line in table.splitlines()[1:-1]]
        self.assertEqual(
            [(row[0], row[1], row[2], *row[-4:-2], row[-1]) for row in rows],
            [
                (name, f"{flops / 1e9:.3g}", f"{size / 1e6:.3g}", str(kernels), f"{1e3 * seconds:.3f}", limit)
                for name, flops, size, kernels, _, seconds, limit in found.layers.itertuples()
            ],
        )
        self.assertEqual(
            times.splitlines(),
            [
                f"device  {1e3 * found.device_seconds:.2f} ms  {found.device}",
                f"host    {1e3 * found.host_seconds:.2f} ms  to call {found.layers.calls.sum()} operators",
                f"step    {1e3 * found.step_seconds:.2f} ms  {found.samples_per_second:.0f} samples/s in batches of "
                f"{found.batch_size}; the {found.bottleneck} is the bottleneck",
            ],
        )

    def test_calibrate(self) -> None:
        pathlib.Path("steps.csv").write_text("nodes,comment,step_seconds\n4,a,0.02\n4,b,0.021\n4,c,0.02\n")
        keys = ["cluster.step_time", "cluster.network.latency"]
        words = f"calibrate noted.toml --measured steps.csv --fit {keys[0]} --fit {keys[1]} -o fitted.toml --json"
        printed, found = self.both(words, lambda: consim.calibrate("noted.toml", "steps.csv", fit=keys), "determine")
        self.assertEqual(printed["values"], found.values)
        self.assertEqual({key: error or math.inf for key, error in printed["errors"].items()}, found.errors)
        self.assertEqual(printed["differences"], list(found.measurements.difference))
        self.assertEqual(pathlib.Path("fitted.toml").read_text(), found.toml)

    def test_topology(self) -> None:
        printed, found = self.both("topology torus:n=12 --json", lambda: consim.topology("torus:n=12"))
        del printed["cost"]  # rank_topologies has it
        self.assertEqual(printed, json.loads(json.dumps({name: getattr(found, name) for name in printed})))

    def test_rank_topologies(self) -> None:
        pathlib.Path("racks.toml").write_text(RING + RACKS)
        words = "topology --cluster racks.toml --fraction 0.2 --gossip-rounds 2 --json"
        printed, found = self.both(
            words, lambda: consim.rank_topologies(cluster="racks.toml", fraction=0.2, gossip_rounds=2), "loss"
        )
        self.assertEqual(printed["ranking"], records(found))
        self.assertTrue(found.hosts.notna().any())

        graphs = ["ring:n=16", "hypercube:n=16", "one_peer_exponential:n=16"]
        options = {"link": "ethernet-1g", "sharing": "none", "collective": "pipelined_ring", "message_size": "4MiB"}
        options["step_time"] = "20ms"
        flags = " ".join(f"--{name.replace('_', '-')} {value}" for name, value in options.items())
        words = f"topology {' '.join(graphs)} {flags} --json"
        printed, found = self.both(words, lambda: consim.rank_topologies(graphs, **options))
        columns = ["steps", "seconds", "rounds", "bytes", "round_seconds"]
        self.assertEqual(
            [{"topology": one["spec"], **{key: one["cost"][key] for key in columns}} for one in printed["topologies"]],
            records(found.drop("all-reduce")[columns]),
        )
        baseline = found.loc["all-reduce"]
        self.assertEqual(
            printed["all_reduce"], [{"nodes": 16, "seconds": baseline.round_seconds, "bytes": baseline.bytes}]
        )

    def test_run(self) -> None:
        printed, result = self.both("run noted.toml -o a.h5 --json", lambda: consim.run("noted.toml"), "no messages")
        self.assert_same_run(printed, result)

    def test_estimate(self) -> None:
        words = "estimate noted.toml --set run.memory=2GB --json"
        printed, found = self.both(
            words, lambda: consim.estimate("noted.toml", set={"run.memory": "2GB"}), "no messages"
        )
        for name in ("steps", "budget", "disk"):  # time and memory are measured
            self.assertEqual(printed["kinds"][0][name], getattr(found, name), name)

    def test_batch(self) -> None:
        pathlib.Path("sweep.toml").write_text('base = "noted.toml"\n[axes]\nseed = [1, 2]\n')
        _, done = self.both(
            "batch sweep.toml -o a --json", lambda: consim.sweep("sweep.toml", output_dir="b"), "no messages"
        )
        self.assertEqual(sorted(path.stem for path in pathlib.Path("a").glob("*.h5")), sorted(done.results))
        for name, result in done.results.items():
            stored = consim.open_result(f"a/{name}.h5")
            self.assertEqual(stored.attributes["trajectory_hash"], result.attributes["trajectory_hash"])
            self.assertEqual(stored.notes, result.notes)

    def test_study(self) -> None:
        words = "study noted.toml -o a --fractions 0.5 --seeds 2 --json"
        printed, answer = self.both(
            words, lambda: consim.study("noted.toml", fractions=[0.5], seeds=2, output_dir="b"), "no messages"
        )
        self.assertEqual((printed["summary"], printed["caveats"]), (answer.summary, answer.caveats))
        self.assertEqual([arm["values"] for arm in printed["arms"]], list(answer.arms["values"]))

    @launches
    def test_launch(self) -> None:
        pathlib.Path("train.py").write_text(SCRIPT)
        pathlib.Path("two.toml").write_text('topology.nodes = 2\ncluster.step_time = "1 ms"\n')
        printed, result = self.both(
            "launch two.toml -o a.h5 --json train.py",
            lambda: consim.launch("train.py", "two.toml"),
            program=[sys.executable, "-m", "consim"],
        )
        self.assert_same_run(printed, result)


class Coverage(unittest.TestCase):
    def test_each_command_with_a_function_of_its_name_is_tested_both_ways(self) -> None:
        text = subprocess.run([*PROGRAM, "--help"], capture_output=True, text=True, check=True).stdout
        shared = set(re.findall(r"(?m)^  ([a-z]+)  +\S", text)) & set(consim.__all__)
        self.assertLessEqual({"run", "calibrate"}, shared)
        trees = [ast.parse(path.read_text()) for path in pathlib.Path(__file__).parent.glob("test_both_ways*.py")]
        tests = [node.name for tree in trees for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]
        missing = [name for name in shared if not any(f"{test}_".startswith(f"test_{name}_") for test in tests)]
        self.assertEqual(missing, [])


if __name__ == "__main__":
    unittest.main()
