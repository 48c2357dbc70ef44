"""What consim.run returns, as people use it."""

import io
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import xml.etree.ElementTree as xml

import h5py
import matplotlib
import numpy
from test_runs import RING, train

import consim

matplotlib.use("Agg")


class Results(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.result = train()

    def test_text_is_read_as_strings(self):
        self.assertEqual(self.result.table("phases").algorithm.tolist(), ["dsgd"])
        self.assertEqual(self.result.dataset("phases").algorithm.values.tolist(), ["dsgd"])
        self.assertIn("compute", set(self.result.table("critical_path").cause))

    def test_tables_have_the_columns_of_the_file_in_its_order(self):
        with h5py.File(self.result.path) as file:
            self.assertEqual(list(self.result.steps.columns)[:2], ["step", "epoch"])
            self.assertEqual(list(self.result.steps.train_loss), list(file["steps/train_loss"]))
        self.assertEqual(len(self.result.table("nodes")), 4)
        self.assertEqual(self.result.dataset("steps").simulated_time.attrs["units"], "s")
        with self.assertRaisesRegex(KeyError, "events: .* expected one of steps, evaluations, phases, nodes"):
            self.result.table("events")

    def test_a_notebook_shows_numbers_and_a_curve(self):
        shown = xml.fromstring(self.result._repr_html_())
        texts = "".join(shown.itertext())
        self.assertIn(f"test accuracy{self.result.evaluations.test_accuracy.iloc[-1]:.4g}", texts)
        points = shown.find(".//polyline").get("points").split()
        self.assertEqual(len(points), len(self.result.evaluations))

    def test_a_figure_can_be_changed(self):
        axes = self.result.plot("consensus_distance", x="step", color="red")
        line = axes.lines[0]
        self.assertEqual(list(line.get_ydata()), list(self.result.steps.consensus_distance))
        self.assertEqual((axes.get_xlabel(), line.get_color()), ("step", "red"))

    def test_an_accuracy_is_a_fraction_with_ticks_in_percent(self):
        from matplotlib.figure import Figure

        axes = self.result.plot("test_accuracy", ax=Figure().subplots())
        self.assertEqual((axes.get_xlabel(), axes.get_ylabel()), ("simulated time [s]", "test accuracy [%]"))
        self.assertEqual(list(axes.lines[0].get_ydata()), list(self.result.evaluations.test_accuracy))
        axes.plot([0, 0], [0, 0.99])
        axes.ticklabel_format(style="plain")
        self.assertEqual(axes.get_ylim()[1], 1)
        self.assertEqual(axes.yaxis.get_major_formatter().format_ticks([0, 0.55, 1]), ["0", "55", "100"])
        self.result.plot("test_loss", ax=axes)
        self.assertEqual(axes.yaxis.get_major_formatter().format_ticks([0, 1, 2]), ["0", "1", "2"])

    def test_a_title_has_no_percent_sign_unless_its_ticks_are_in_percent(self):
        from matplotlib.figure import Figure

        logarithmic = Figure().add_subplot(yscale="log")
        after_a_loss = self.result.plot("test_loss", ax=Figure().subplots())
        shared, other = Figure().subplots(1, 2, sharey=True)
        for axes in (logarithmic, after_a_loss, shared):
            self.result.plot("test_accuracy", ax=axes)
        self.assertEqual(shared.get_ylabel(), "test accuracy [%]")
        self.result.plot("test_loss", ax=other)
        for axes in (logarithmic, after_a_loss, shared):
            self.assertEqual(axes.get_ylabel(), "test accuracy")
            self.assertNotIn("100", axes.yaxis.get_major_formatter().format_ticks([0.1, 1]))

    def test_every_column_has_a_title_in_words_with_its_unit(self):
        for table in ("steps", "evaluations", "phases", "nodes"):
            with h5py.File(self.result.path) as file:
                units = {name: column.attrs.get("units") for name, column in file[table].items()}
            for column in consim._engine.columns[table]:
                with self.subTest(column):
                    title, in_percent = consim._engine.axis_title(column)
                    self.assertNotRegex(title, r"_|\b(min|max|train|top5|theta|seconds|bytes|hessian|bleu)\b")
                    self.assertNotRegex(title, r"^local | (mean|weighted)( \[|$)")
                    self.assertEqual(in_percent, "accuracy" in column or column == "generalization_gap")
                    unit = "%" if in_percent else units.get(column, "1")
                    unit = unit.decode() if isinstance(unit, bytes) else unit
                    self.assertEqual(title.partition(" [")[2], "" if unit == "1" else f"{unit}]")

    def test_curves_on_the_same_axes_differ_without_color(self):
        from matplotlib.figure import Figure

        axes = Figure().subplots()
        for _ in range(12):
            self.result.plot(ax=axes)
        self.assertEqual(len({(line.get_linestyle(), line.get_marker()) for line in axes.lines}), 12)
        axes.figure.savefig(io.BytesIO(), format="svg")
        own = self.result.plot(ax=axes, ls=":").lines[-1]
        self.assertEqual((own.get_linestyle(), own.get_marker()), (":", "None"))

    def test_a_result_without_a_name_goes_with_its_object(self):
        result = train()
        path = result.path
        self.assertTrue(path.exists())
        del result
        self.assertFalse(path.parent.exists())

    def test_a_run_at_work_can_be_read(self):
        with tempfile.TemporaryDirectory() as folder:
            output = pathlib.Path(folder) / "a.h5"
            longer = {**RING, "run": {"epochs": 200}}
            work = threading.Thread(target=train, args=(longer,), kwargs={"output": output})
            work.start()
            seen = set()
            while work.is_alive():
                if output.exists():
                    result = consim.open_result(output)
                    seen.add((result.status, len(result.evaluations)))
            work.join()
            self.assertGreater(len({rows for status, rows in seen if status == "running"}), 3)
            self.assertEqual(consim.open_result(output).status, "complete")

    def test_a_write_is_waited_for(self):
        """A run at work has written the headers of some columns, and the lengths of others."""
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(shutil.copy(self.result.path, folder))
            with h5py.File(path, "a") as file:
                file.attrs["status"] = "running"
                file["steps/train_loss"].resize(len(self.result.steps) + 3, axis=0)
            later = path.read_bytes()
            root = later.index(b"OHDR") + 4
            now = later[:root] + later[root:].replace(b"OHDR", bytes(4))
            result = consim.open_result(path)
            reads = {
                "steps": lambda: list(result.steps.step),
                "dataset": lambda: list(result.dataset("steps").step.values),
                "state_dict": lambda: sorted(result.state_dict()),
            }
            steps = list(self.result.steps.step)
            expected = {"steps": steps, "dataset": steps, "state_dict": sorted(self.result.state_dict())}
            for name, read in reads.items():
                path.write_bytes(now)
                writer = threading.Timer(0.1, path.write_bytes, (later,))
                writer.start()
                with self.subTest(name):
                    self.assertEqual(read(), expected[name])
                writer.join()

    def test_a_file_whose_writer_died_within_a_flush_is_read_and_left_unchanged(self):
        dying = "import h5py, os, sys; file = h5py.File(sys.argv[1], 'r+', libver='v110'); "
        dying += "file.swmr_mode = True; os._exit(0)"  # the file stays marked as open for writing
        with tempfile.TemporaryDirectory() as folder:
            path = consim.run("quadratic-ring", output=f"{folder}/a.h5").path
            steps = consim.open_result(path).steps
            subprocess.run([sys.executable, "-c", dying, path], check=True)
            content = path.read_bytes()
            self.assertRaises(OSError, h5py.File, path)
            self.assertTrue(consim.open_result(path).steps.equals(steps))
            self.assertEqual(path.read_bytes(), content)

    def test_a_killed_run_is_reported_as_killed(self):
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder) / "a.h5"
            endless = ["quadratic-ring", "--set", "run.epochs=1000000", "--threads", "1", "--quiet", "-o", path]
            with subprocess.Popen([os.environ["CONSIM_PROGRAM"], "run", *endless]) as process:
                try:
                    while not path.exists() and process.poll() is None:
                        time.sleep(0.01)
                    result = consim.open_result(path)
                    self.assertEqual(result.status, "running")
                finally:
                    process.kill()
            self.assertEqual(result.status, "killed")
            self.assertIn("killed", result._repr_html_())
            with self.assertWarnsRegex(UserWarning, r"1 of 2 rows are from incomplete runs: a \(killed\)"):
                self.assertEqual(list(consim.table([path, self.result.path]).status), ["killed", "complete"])

    def test_a_file_without_the_dataset_of_notes_has_those_of_its_script(self):
        with tempfile.TemporaryDirectory() as folder:
            old = shutil.copy(self.result.path, folder)
            with h5py.File(old, "r+") as file:
                del file["notes"]
                file.attrs["script_notes"] = numpy.bytes_("first\nsecond")
            self.assertEqual(consim.open_result(old).notes, ["first", "second"])

    def test_mixed_numerics_versions_are_reported_as_by_the_command(self):
        with tempfile.TemporaryDirectory() as folder:
            old = shutil.copy(self.result.path, folder)
            with h5py.File(old, "r+") as file:
                file.attrs.modify("numerics_version", 1)
                del file.attrs["program_numerics"]
            files = [old, self.result.path]
            with self.assertWarnsRegex(UserWarning, "1 of version 1, such as") as caught:
                consim.table(files)
            command = subprocess.run([os.environ["CONSIM_PROGRAM"], "table", *files], capture_output=True, text=True)
            self.assertIn(str(caught.warning), command.stderr)
            with h5py.File(old, "r+") as file:
                file.attrs["continued_by"] = numpy.bytes_("0.1.0, calculations 2, GCC 12")
            with self.assertWarnsRegex(UserWarning, "1 of version 1 and 2"):
                consim.open_result(old)


if __name__ == "__main__":
    unittest.main()
