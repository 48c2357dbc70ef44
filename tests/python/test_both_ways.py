"""Each command and its Python function give the same values and the same notes.

There is one test for each command: first those that read results, then those that take a scenario or a graph.
"""

import ast
import contextlib
import csv
import importlib.util
import json
import math
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
import unittest
import warnings
from collections.abc import Callable
from typing import Any

import h5py
import numpy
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
QUADRATIC = 'topology = { family = "ring", nodes = 6 }\nworkload.dataset = "quadratic"\nrun.steps = 6\n'
MLP = """
topology = { family = "ring", nodes = 4 }
run.steps = 3
output.models = "all"
[workload]
dataset = "synthetic_images"
train_samples = 64
test_samples = 32
height = 4
width = 4
batch_size = 4
model = { name = "mlp", hidden = [5] }
"""


def command(*words):
    """Returns the output of the `consim` command, and its notes."""
    done = subprocess.run([os.environ["CONSIM_PROGRAM"], *map(str, words)], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout, [line.removeprefix("consim: ") for line in done.stderr.splitlines()]


def python(function, *arguments, **keywords):
    """Returns the value of a call, and its notes. Each must point to the caller's line."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        value = function(*arguments, **keywords)
    notes = [one for one in caught if issubclass(one.category, UserWarning)]
    assert all(one.filename == __file__ for one in notes), [one.filename for one in notes]
    return value, [str(one.message) for one in notes]


def contents(path):
    """Returns what a file or a folder holds, in a form that can be compared."""
    path = pathlib.Path(path)
    if path.is_dir():  # the name of an event file has the time and the process
        return sorted((one.name.partition("tfevents")[0], contents(one)) for one in path.iterdir())
    if "tfevents" in path.name:
        return path.stat().st_size
    if path.suffix == ".h5":
        with h5py.File(path) as file:
            names = []
            file.visit(names.append)
            return {name: str(file[name][()]) for name in names if isinstance(file[name], h5py.Dataset)}
    return path.read_bytes()


class OnResults(unittest.TestCase):
    """The folder runs/ has two topologies with two seeds each, and a file that is no result."""

    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory()
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        stack.enter_context(contextlib.chdir(stack.enter_context(folder)))
        pathlib.Path("quadratic.toml").write_text(QUADRATIC)
        pathlib.Path("mlp.toml").write_text(MLP)
        for family in ("ring", "star"):
            for seed in (1, 2):
                keys = (f"--set=topology.family={family}", f"--set=seed={seed}", "--set=output.trace=true")
                command("run", "quadratic.toml", "-o", f"runs/{family}-{seed}.h5", *keys)
        pathlib.Path("runs/broken.h5").write_text("no result")
        shutil.copy("runs/ring-1.h5", "copy.h5")
        command("run", "quadratic.toml", "-o", "longer.h5", "--set=run.steps=9")
        command("run", "quadratic.toml", "-o", "noted.h5", "--set=run.gradient_samples=5")
        command("run", "mlp.toml", "-o", "mlp.h5")

    def both(self, words, function, *arguments, notes=(), **keywords):
        """Returns the command's output and the function's value. Both must have one note for each text in `notes`."""
        text, printed = command(*words)
        value, warned = python(function, *arguments, **keywords)
        self.assertEqual(warned, printed)
        self.assertEqual(len(printed), len(notes), printed)
        for part, note in zip(notes, printed):
            self.assertIn(part, note)
        return text, value

    def test_report(self):
        ring = consim.open_result("runs/ring-1.h5")
        for words, results, keywords, notes in (
            (["runs"], "runs", {}, ["left out: runs/broken.h5"]),
            (["runs", "--label", "star=a=b"], ["runs"], {"labels": {"star": "a=b"}}, ["left out"]),
            ([ring.path, "copy.h5"], [ring, "copy.h5"], {}, ["counted once"]),
        ):
            with self.subTest(words):
                words = ["report", *words, "-o", "a.html", "--overwrite"]
                _, path = self.both(words, consim.report, results, "b.html", overwrite=True, notes=notes, **keywords)
                self.assertEqual(contents(path), contents("a.html"))

    def test_diff(self):
        for first, second, keys, places, same_trajectory in (
            ("runs/ring-1.h5", "copy.h5", [], set(), True),
            ("runs/ring-1.h5", "runs/star-1.h5", ["topology.family", "topology.neighbours"], {"step 1"}, False),
            ("quadratic.toml", "longer.h5", ["run.steps"], set(), None),
            ("runs/ring-1.h5", "longer.h5", ["run.steps", "output.trace"], {""}, False),
        ):
            with self.subTest(first=first, second=second):
                text, found = self.both(["diff", first, second], consim.diff, first, second)
                self.assertEqual(f"{found}\n", text)
                self.assertEqual((list(found.keys.index), found.same_trajectory), (keys, same_trajectory))
                self.assertLessEqual(places, set(found.rows.place))
                lines = [line.split() for line in text.splitlines()]
                for row in [*found.keys.itertuples(), *found.rows[found.rows.place != ""].values[:, 2:5]]:
                    self.assertIn(" ".join(row).split(), lines)

    def test_export(self):
        for result, option, name, more, notes in (
            ("runs", "csv", "tables", {}, ["left out"]),
            ("runs", "tensorboard", "boards", {}, ["left out"]),
            ("runs", "hdf5", "all.h5", {}, ["left out"]),
            ("mlp.h5", "model", "mean.npz", {}, []),
            ("mlp.h5", "model", "node.npz", {"node": 1}, []),
        ):
            with self.subTest(name):
                words = ["export", result, f"--{option}=a-{name}", *(f"--{key}={one}" for key, one in more.items())]
                text, done = self.both(words, consim.export, result, notes=notes, **{option: f"b-{name}"}, **more)
                self.assertEqual(contents(f"b-{name}"), contents(f"a-{name}"))
                self.assertTrue(done.paths and all(path.exists() for path in done.paths))
                self.assertIn(", ".join(done.keys), text)
                self.assertEqual(done.step, 3 if option == "model" else None)
                self.assertEqual("  mean  " in text, bool(done.input_mean))
                self.assertIn(", ".join(f"{one:.6g}" for one in done.input_mean), text)
        self.assertNotEqual(contents("b-mean.npz"), contents("b-node.npz"))

    def test_trace(self):
        result = consim.open_result("runs/star-1.h5")
        text, events = self.both(["trace", result.path, "-o", "a.json"], consim.trace, result, "b.json")
        self.assertEqual(contents("b.json"), contents("a.json"))
        self.assertEqual((text, events), (f"a.json  {events} events\n", len(result.table("events"))))

    def test_evaluate(self):
        for words, keywords, notes in (
            ([], {}, []),
            (["--train-samples=9", "--test-samples=5"], {"train_samples": 9, "test_samples": 5}, []),
            (["--sharpness", "--gradient-samples=16"], {"sharpness": True, "gradient_samples": 16}, ["up to 16"]),
            (["--recompute-batch-norm"], {"recompute_batch_norm": True}, ["nothing is recomputed"]),
        ):
            with self.subTest(words):
                words = ["evaluate", "mlp.h5", "--json", *words]
                text, scores = self.both(words, consim.evaluate, "mlp.h5", notes=notes, **keywords)
                printed = {name: math.nan if one is None else one for name, one in json.loads(text).items()}
                self.assertEqual(["result", *scores], list(printed))
                # The two builds compute in float32, with different kernels.
                numpy.testing.assert_allclose(list(scores.values()), [printed[name] for name in scores], rtol=1e-4)

    def test_table(self):
        for results, value, notes in (
            (["runs"], "train_loss", ["left out"]),
            (["runs", "copy.h5"], "steps/consensus_distance:max", ["left out", "counted once"]),
            (["runs"], "topology.diameter", ["left out"]),
            (["runs"], "train_loss@1ns", ["left out", "only the initial model"]),
        ):
            with self.subTest(value):
                words = ["table", *results, "--value", value, "--format=csv"]
                text, frame = self.both(words, consim.table, results, value, over_seeds=True, notes=notes)
                rows = [
                    [row["row"], float(row["mean"]), float(row["standard_deviation"]), int(row["runs"])]
                    for row in csv.DictReader(text.splitlines())
                ]
                self.assertEqual(frame[["topology.family", value, f"{value}_std", "runs"]].values.tolist(), rows)

    def test_table_with_the_options_of_the_command(self):
        words = ["table", "runs", "--rows=topology.family", "--baseline=Ring", "--label=star=Star", "--label=ring=Ring"]
        options = {"rows": "topology.family", "baseline": "Ring", "labels": {"star": "Star", "ring": "Ring"}}
        values = ("workload.dataset", "steps/consensus_distance")
        words += [f"--value={value}" for value in values]
        for name in ("text", "markdown", "latex", "csv"):
            text, same = self.both(
                [*words, f"--format={name}"], consim.table, "runs", *values, **options, format=name, notes=["left out"]
            )
            self.assertEqual(same, text)
        frame = python(consim.table, "runs", *values, **options)[0]
        self.assertEqual(frame[values[0]].to_dict(), {"Star": "quadratic", "Ring": "quadratic"})
        cell = list(csv.DictReader(text.splitlines()))[1]
        self.assertEqual(
            frame.loc["Star"].tolist()[1:],
            [float(cell[name]) for name in ("mean", "standard_deviation", "difference", "p", "runs")],
        )
        each = python(consim.table, "runs", *values)[0]
        self.assertEqual(set(each[values[0]]), {"quadratic"})
        grid = python(consim.table, "runs", values[1], rows="seed", columns="topology.family")[0]
        self.assertEqual(grid.loc["2", ["star", "star_runs"]].tolist(), [each.loc["star-2", values[1]], 1])

    def test_table_shows_the_tuned_learning_rate(self):
        schedule = {"optimizer.learning_rate": {"peak": 1.0, "warmup_steps": 2}}
        tune = {"axes": {"optimizer.learning_rate.peak": [0.001, 0.1]}, "seeds": [9], "lowest": "train_loss"}
        sweep = python(consim.sweep, "quadratic.toml", set=schedule, tune=tune, output_dir="tuned")[0]
        for options in ({}, {"over_seeds": True}, {"rows": "topology.family"}):
            frame = python(sweep.table, "optimizer.learning_rate", **options)[0]
            self.assertEqual(frame["optimizer.learning_rate"].tolist(), list(sweep.tuned[""].values()))

    def test_plot(self):
        for words, values, options in (
            ([], [], {}),
            (
                ["--value=train_loss", "--value=consensus_distance", "--against=step", "--log=y", "--wide"],
                ["train_loss", "consensus_distance"],
                {"against": "step", "log": "y", "wide": True},
            ),
            (
                ["--by=seed", "--columns=topology.family", "--label=ring=Ring", "--ylim=-1:1e9", "--separate"],
                [],
                {"by": "seed", "columns": "topology.family", "labels": {"ring": "Ring"}, "ylim": (-1, 1e9)},
            ),
            (["--by-phase", "--value=train_loss"], ["train_loss"], {"by_phase": True}),
        ):
            with self.subTest(words):
                printed = command("plot", "runs", "-o", "a.svg", "--script=a.py", "--overwrite", *words)[1]
                expected = contents("a.svg"), contents("a.py")
                os.remove("a.svg"), os.remove("a.py")
                figure, warned = python(consim.plot, "runs", *values, output="a.svg", script="a.py", **options)
                self.assertEqual((contents("a.svg"), contents("a.py"), warned), (*expected, printed))
                self.assertEqual(figure._repr_svg_().encode(), expected[0])
        words = ["plot", "copy.h5", "-o", "timeline.svg", "--timeline=0:2"]
        figure = self.both(words, consim.plot, consim.open_result("copy.h5"), timeline=(0, 2))[1]
        self.assertEqual(contents(figure.save("same.svg")), contents("timeline.svg"))
        if importlib.util.find_spec("vl_convert"):
            self.assertEqual([contents(figure.save(f"a.{end}"))[1:4] for end in ("pdf", "png")], [b"PDF", b"PNG"])

    def test_plot_and_table_name_wrong_arguments_as_python_spells_them(self):
        for function, values, options, start in (
            (consim.plot, ["a.pdf"], {}, "values: .* output="),
            (consim.plot, [], {"output": "a.jpg"}, "output: "),
            (consim.plot, [], {"log": "z"}, "log: "),
            (consim.plot, [], {"ylim": 3}, "ylim: "),
            (consim.plot, [], {"by": "topology.famly"}, "by: .*topology.family"),
            (consim.plot, [], {"by_phase": True, "against": "step"}, "by_phase: "),
            (consim.plot, ["train_loss"], {"timeline": (0, 1)}, "timeline: "),
            (consim.table, [], {"format": "html"}, "format: "),
            (consim.table, [], {"baseline": "torus"}, "baseline: "),
            (consim.table, ["optimizer.learning_rat"], {}, "values: .*optimizer.learning_rate"),
        ):
            with self.subTest(start), self.assertRaisesRegex(consim.InputError, f"(?s)^{start}"):
                function("copy.h5", *values, **options)

    def test_plot_ends_at_the_mean_end_of_seeds_that_stop_early(self):
        keys = {"run.steps": 60, "run.evaluate_every_steps": 1, "run.stop_when.simulated_time": "10 s"}
        keys |= {"cluster.step_time": "1 s", "cluster.jitter": {"kind": "lognormal", "sigma": 0.5}}
        sweep = python(consim.sweep, "quadratic.toml", axes={"seed": [1, 2, 3, 4]}, set=keys, output_dir="stopped")[0]
        ends = pandas.concat([result.evaluations.tail(1) for result in sweep.results.values()])
        self.assertGreater(ends.step.max(), ends.step.min())
        for against in ("simulated_time", "step", "bytes_sent"):
            notes = python(sweep.plot, "train_loss", against=against, script="ends.py", overwrite=True)[1]
            curves = re.search(r"CURVES = (\[.*?\n\])", pathlib.Path("ends.py").read_text(), re.S)[1]
            last = [values[-1] for values in ast.literal_eval(curves)[0][3:5]]
            # The script rounds its numbers, to no fewer than six digits.
            numpy.testing.assert_allclose(last, [ends[against].mean(), ends.train_loss.mean()], rtol=1e-5)
            self.assertIn("different lengths", notes[-1])
        self.assertIn("different lengths", consim.report(sweep, "stopped.html").read_text())

    def test_comparisons_note_an_unequal_overshoot_of_a_budget(self):
        def run(name, *keys):
            keys = ("run.steps=60", "cluster.step_time=1 s", "cluster.network.latency=0 s", *keys)
            command("run", "quadratic.toml", "-o", name, *(f"--set={key}" for key in keys))

        for seconds in (11, 36):  # a step is completed
            run(f"time-{seconds}.h5", "run.stop_when.simulated_time=9.5 s", f"cluster.step_time={seconds} s")
        # Six nodes send two messages of 1 MB in each gossip round.
        for rounds in (1, 5):
            keys = ("cluster.message_size=1 MB", "run.stop_when.bytes_sent=20 MB", f"algorithm.gossip_rounds={rounds}")
            run(f"bytes-{rounds}.h5", *keys)
        for results, note in (
            (["time-11.h5", "time-36.h5"], "time-36 used 36 s, and time-11 used 11 s"),
            (["bytes-1.h5", "bytes-5.h5"], "bytes-5 used 60 MB, and bytes-1 used 24 MB"),
        ):
            printed = command("table", *results)[1] + command("plot", *results, "-o", "budget.svg", "--overwrite")[1]
            warned = python(consim.table, results)[1] + python(consim.plot, results)[1]
            self.assertEqual([note in one for one in printed + warned], [True] * 4)
            self.assertIn(note, consim.report(results, "budget.html", overwrite=True).read_text())
        self.assertEqual(command("table", "time-36.h5")[1], [])
        self.assertEqual(command("table", "time-11.h5", "time-36.h5", "--value=steps/train_loss@9s")[1], [])

    def test_info(self):
        for path, has_notes in (("runs/ring-1.h5", False), ("noted.h5", True)):
            with self.subTest(path):
                text, result = self.both(["info", path, "--json"], consim.open_result, path)
                printed = json.loads(text)
                self.assertEqual((result.status, result.notes), (printed["status"], printed["notes"]))
                self.assertEqual(bool(result.notes), has_notes)
                for name in ("seed", "steps_done", "simulated_seconds", "numerics_version"):
                    self.assertEqual(result.attributes[name], printed[name], name)
                self.assertEqual(result.steps.bytes_sent.iloc[-1], printed["last"]["bytes_sent"])

    def test_explain(self):
        control = '--set=algorithm.control={kind="target",distance=0.01}'
        command("run", "quadratic.toml", "-o", "controlled.h5", control)
        straggler = '--set=cluster.stragglers={kind="slowdown",fraction=0.125,factor=9}'
        command("run", "quadratic.toml", "-o", "unequal.h5", straggler)
        for path, words, has_notes in (("unequal.h5", [], False), ("controlled.h5", ["--what-if"], True)):
            with self.subTest(path):
                text, notes = command("explain", path, "--json", *words)
                found, printed = consim.open_result(path).explain(what_if=bool(words)), json.loads(text)
                self.assertEqual((found.notes, bool(notes)), (notes, has_notes))  # an Explanation holds its notes
                self.assertEqual(found.causes, printed["causes"])
                self.assertEqual(found.what_if.to_dict("records"), printed["what_if"])


def records(frame: pandas.DataFrame) -> list[dict[str, Any]]:
    """Returns the rows as in the command's JSON, with None for missing values."""
    frame = frame.reset_index().astype(object)
    return list(frame.where(frame.notna(), None).to_dict("records"))


def without_run(note: str) -> str:
    """Drops the name of the first run with the note, since the command's runs may end in any order."""
    return note.partition(" (first in the run ")[0]


def notes_in(stderr: str) -> list[str]:
    """Returns the command's notes as Python words them: once, without the name of a sweep's run, and without dashes."""
    lines = [line.removeprefix("consim: ") for line in stderr.splitlines()]
    notes = [line for line in lines if not re.match(r"complete +\d+:\d\d |created the folder ", line)]
    return list(dict.fromkeys(re.sub(r"(?<= )--(?=[a-z])", "", without_run(note)) for note in notes))


class OnScenarios(unittest.TestCase):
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
        notes = [without_run(str(one.message)) for one in caught if issubclass(one.category, UserWarning)]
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
        expected = {"nodes": 16, "seconds": baseline.round_seconds, "bytes": baseline.bytes}
        self.assertEqual(printed["all_reduce"], [{**expected, "collective": baseline.collective}])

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

    def test_compare(self) -> None:
        pathlib.Path("arms.toml").write_text('base = "noted.toml"\n[[arms]]\nname = "ddp"\n')
        words = "compare arms.toml -o a --lengths 1 --rates 0.1 --seeds 2 --json"
        printed, answer = self.both(
            words, lambda: consim.compare("arms.toml", lengths=[1], rates=[0.1], seeds=2, output_dir="b"), "no messages"
        )
        self.assertEqual((printed["summary"], printed["caveats"]), (answer.summary, answer.caveats))
        self.assertEqual([row["values"] for row in printed["methods"]], list(answer.table["values"]))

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
        tests = [*vars(OnResults), *vars(OnScenarios)]
        missing = [name for name in shared if not any(f"{test}_".startswith(f"test_{name}_") for test in tests)]
        self.assertEqual(missing, [])


if __name__ == "__main__":
    unittest.main()
