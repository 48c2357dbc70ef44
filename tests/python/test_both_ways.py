"""Each command and its Python function give the same values and the same notes.

There is one test for each command, with a table of cases: the command's words, and the function's arguments.
"""

import contextlib
import csv
import json
import math
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest
import warnings

import h5py
import numpy

import consim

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
    notes = [one for one in caught if one.category is UserWarning]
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


class BothWays(unittest.TestCase):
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
        for path, words, has_notes in (("runs/star-1.h5", [], False), ("controlled.h5", ["--what-if"], True)):
            with self.subTest(path):
                text, notes = command("explain", path, "--json", *words)
                found, printed = consim.open_result(path).explain(what_if=bool(words)), json.loads(text)
                self.assertEqual((found.notes, bool(notes)), (notes, has_notes))  # an Explanation holds its notes
                self.assertEqual(found.causes, printed["causes"])
                self.assertEqual(found.what_if.to_dict("records"), printed["what_if"])


if __name__ == "__main__":
    unittest.main()
