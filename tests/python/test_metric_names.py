"""Custom and logged metrics appear under their own names in everything that reads a result."""

import csv
import json
import pathlib
import re
import struct
import subprocess
import sys
import tempfile
import unittest
import warnings
from unittest import mock

import h5py
import numpy
import torch
import torch.distributed as dist
from environment import launches
from matplotlib.figure import Figure

import consim
from consim._output import metric_names

NAMES = ["val/loss", "acc", "acc@1", "mAP@[.5:.95]", "norm/transformer.h.0.attn.c_attn.weight.grad", "mean"]
NAMES += ['</script>, "β" $x_$', "test/loss", "gradient_norm"]
SCALES = {name: k + 1 for k, name in enumerate(NAMES)}  # all values are small integers, so comparisons are exact


def train(scales):
    """Logs scale * step as the mean over two ranks, in steps 1 to 3."""
    dist.init_process_group("gloo")
    weight = torch.ones(1, requires_grad=True)
    for step in (1, 2, 3):
        weight.sum().backward()
        torch.optim.SGD([weight], 0.5).step()
        consim.log(**{name: scale * step + 2 * dist.get_rank() - 1 for name, scale in scales.items()})


def command(*words):
    return subprocess.check_output([sys.executable, "-m", "consim", *map(str, words)], encoding="utf-8")


def scalars(folder, tag):
    """Finds a tag's values in an event file: field 1 with the tag, then field 2 with a float."""
    (log,) = folder.rglob("*tfevents*")
    head = bytes([0x0A, len(tag.encode())]) + tag.encode() + b"\x15"
    return [struct.unpack("<f", rest[:4])[0] for rest in log.read_bytes().split(head)[1:]]


@launches
class Logged(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        cls.folder = pathlib.Path(folder.name)
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", ".*also a built-in metric")
            cls.result = cls.launch("all", SCALES, output={"tensorboard": str(cls.folder / "live")})
        cls.path = cls.result.path
        # Earlier versions stored "val/loss" as "val_loss".
        cls.other = cls.launch("other", {"val_loss": 1, "acc@1": 5}, cluster={"step_time": "1 ms"}).path

    @classmethod
    def launch(cls, name, scales, program=train, **keys):
        scenario = {"name": name, "topology": {"nodes": 2}, **keys}
        return consim.launch(program, scenario, args=[scales], output=cls.folder / f"{name}.h5")

    def test_python_has_each_name(self):
        self.assertCountEqual(self.result.metrics, NAMES)
        for name, scale in SCALES.items():
            wanted = {name: 3 * scale, f"{name}:min": scale, f"{name}_max@1h": 3 * scale + 1}
            wanted.update({f"step@{name}>={2 * scale}": 2, f"logged[{name}]:sum": 6 * scale})
            self.assertEqual(consim.table(self.path, *wanted).iloc[0][list(wanted)].to_dict(), wanted)
            axes = self.result.plot(name, ax=Figure().subplots())
            self.assertEqual(list(axes.lines[0].get_ydata()), [scale, 2 * scale, 3 * scale])
        self.assertIn("<th>acc@1</th><td>9</td>", self.result._repr_html_())
        with self.assertRaisesRegex(consim.InputError, "val/loss"):
            consim.table(self.path, "val/lost")

    def test_a_metric_is_found_in_files_with_either_spelling(self):
        self.assertEqual(list(self.result.evaluations.iloc[-1][["val/loss", "val/loss_max", "test_loss"]]), [3, 4, 24])
        self.assertNotIn("val_loss", self.result.evaluations)
        axes = consim.open_result(self.other).plot("val/loss", ax=Figure().subplots())
        self.assertEqual(list(axes.lines[0].get_ydata()), [1, 2, 3])
        spellings = ["val/loss", "val_loss", "logged[val_loss]", "test[val_loss]", "test_val_loss"]
        for paths in ([self.path], [self.other], [self.path, self.other]):
            self.assertTrue((consim.table(paths, *spellings)[spellings] == 3).all(axis=None))
        self.assertTrue(numpy.isnan(consim.table([self.path, self.other], "mean")["mean"]["other"]))

    def test_a_built_in_name_keeps_its_meaning_with_a_note(self):
        with self.assertWarnsRegex(UserWarning, r"logged\[learning_rate\]"):
            path = self.launch("rate", {"learning_rate": 1}).path
        self.assertEqual(list(consim.table(path, "learning_rate", "logged[learning_rate]").iloc[0, :2]), [0.5, 3])

    def test_commands_show_each_name(self):
        text = command("table", self.path, "--format", "csv", *(f"--value={name}" for name in NAMES))
        self.assertEqual({row["column"]: float(row["mean"]) / 3 for row in csv.DictReader(text.splitlines())}, SCALES)
        for text in (command("watch", self.path), command("info", self.path)):
            for name, scale in SCALES.items():
                self.assertRegex(text, rf"{re.escape(name)} +{3 * scale}\s")
        command("plot", self.path, "--value", "acc@1", "--against", "val/loss:min", "-o", self.folder / "a.svg")
        self.assertIn(">acc@1<", (self.folder / "a.svg").read_text("utf-8"))
        text = command("diff", self.path, self.other)
        self.assertRegex(text, r"acc@1 +3 +5")
        self.assertNotRegex(text, "val.loss")

    def report(self, *paths):
        command("report", *paths, "-o", self.folder / "a.html", "--overwrite")
        return json.loads(re.search('id="data">(.*?)</script>', (self.folder / "a.html").read_text("utf-8"))[1])

    def test_the_report_has_a_figure_and_a_column_for_each(self):
        data = self.report(self.path, self.other)
        keys = {figure["title"]: figure["name"] for figure in data["figures"]}
        for name, scale in SCALES.items():
            self.assertEqual(data["series"][0]["values"][keys[name]]["mean"], [scale, 2 * scale, 3 * scale])
            self.assertEqual(float(data["table"][1][data["table"][0].index(name)].split()[0]), 3 * scale)

    def test_exports_have_each_name(self):
        merged, boards = self.folder / "merged.h5", self.folder / "boards"
        command("export", self.path, self.other, "--hdf5", merged, "--tensorboard", boards, "--csv", self.folder)
        with h5py.File(merged) as file:
            names, values = list(file["metrics/metric_name"].asstr()), file["metrics/test"][:]
        rows = list(csv.DictReader((self.folder / "all/metrics.csv").read_text("utf-8").splitlines()))
        for name, scale in SCALES.items():
            wanted = [scale, 2 * scale, 3 * scale]
            self.assertEqual(list(values[0, :, names.index(name)]), wanted)
            self.assertEqual([float(row[f"test[{name}]"]) for row in rows], wanted)
            self.assertEqual([scalars(one, name) for one in (boards / "all", self.folder / "live")], [wanted] * 2)
        self.assertEqual(list(values[1, :, names.index("acc@1")]), [5, 10, 15])
        self.assertTrue(numpy.isnan(values[1, :, names.index("acc")]).all())

    def test_several_rows_of_one_step_are_all_used(self):
        def repeat(values):
            dist.init_process_group("gloo")
            for value in values:
                consim.log(error=value)

        path = self.launch("repeated", [3, 1, 2], repeat).path
        self.assertIn("The results are the same", command("diff", path, path))
        self.assertEqual(self.report(path)["series"][0]["values"]["metrics/error"]["mean"], [3, 1, 2])

    def test_a_sweep_tunes_by_a_logged_name(self):
        script = self.folder / "train.py"
        script.write_text(
            "import sys, consim, torch.distributed as dist\ndist.init_process_group('gloo')\n"
            "consim.log(**{'val/err@1': abs(int(sys.argv[-1][-1]) - 2)})\n"
        )
        scenario = {"topology": {"nodes": 1}, "script": {"path": str(script)}}
        tune = {"axes": {"script.options.width": [1, 2, 4]}, "seeds": [9], "lowest": "val/err@1"}
        done = consim.sweep(scenario, axes={"seed": [1]}, tune=tune, output_dir=self.folder / "sweep")
        self.assertEqual(list(done.table("val/err@1")["val/err@1"]), [0])

    def test_the_work_of_logging_is_linear_in_the_calls(self):
        from consim.launcher._coordinator.table import Table

        def executed_lines(calls):
            table, lines, before = Table(mock.Mock(), 2), [], sys.gettrace()

            def count(*_):
                lines.append(None)
                return count

            sys.settrace(count)
            try:
                for call in range(2 * calls):  # rank 1 starts when rank 0 has finished
                    table.log(call // calls, 0, {"error": 1.0}, {})
            finally:
                sys.settrace(before)
            return len(lines)

        self.assertLessEqual(executed_lines(500), 10 * executed_lines(50))


class Custom(unittest.TestCase):
    def test_an_own_name_stops_a_run_and_is_found(self):
        data = torch.eye(8), torch.arange(8) % 2
        task = {"model": torch.nn.Linear(8, 2), "loss": torch.nn.CrossEntropyLoss(), "train": data, "test": data}
        task.update(metrics={"acc@1": lambda _, targets: targets.sum()}, threads=1)
        scenario = {"topology": {"family": "ring", "nodes": 2}, "workload": {"batch_size": 2}}
        scenario["run"] = {"steps": 6, "evaluate_every_steps": 1}
        with tempfile.TemporaryDirectory() as folder:
            stop = consim.EarlyStopping("acc@1", patience=2, mode="max")
            result = consim.run(scenario, **task, callbacks=[stop], set={"output.tensorboard": folder})
            self.assertEqual(scalars(pathlib.Path(folder), "evaluations/test_acc@1"), [4] * len(result.evaluations))
        self.assertEqual(result.attributes["steps_done"], 3)
        self.assertEqual(list(consim.table(result.path, "acc@1", "test_acc@1", "test[acc@1]@1h").iloc[0, :3]), [4] * 3)
        self.assertEqual(result.plot("acc@1", ax=Figure().subplots()).lines[0].get_ydata()[-1], 4)
        result = consim.run(scenario, **task, set={"run.stop_when": {"metric": "acc@1", "at_least": 4}})
        self.assertEqual(result.attributes["steps_done"], 1)

    def test_tuning_finds_the_longest_name(self):
        for text, wanted in {
            "acc@1:max": "test[acc@1]:max",
            "acc@1s": "test[acc]@1s",
            "step@test_acc@1>=0.5": "step@test[acc@1]>=0.5",
            "test[acc@1]": "test[acc@1]",
            "train_loss": "train_loss",
        }.items():
            self.assertEqual(metric_names.as_quantity(text, ["acc", "acc@1", "train_loss"]), wanted)


if __name__ == "__main__":
    unittest.main()
