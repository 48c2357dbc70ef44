"""Python reads a result without its inputs, shows its notes, and averages runs like the command."""

import csv
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import unittest
import warnings

import h5py
import numpy
import torch
from environment import launches

import consim
from consim import _engine

RING = {"topology": {"family": "ring", "nodes": 4}, "run": {"steps": 6}}
QUADRATIC = {**RING, "workload": {"dataset": "quadratic", "heterogeneity": 1.0}}
SCRIPT = "import torch; torch.distributed.init_process_group('gloo'); print('the script runs')"


def log_reward(value):
    torch.distributed.init_process_group("gloo")
    consim.log(reward=value)


def command(*words):
    return subprocess.run([os.environ["CONSIM_PROGRAM"], *words], capture_output=True, text=True, check=True)


def with_warnings(function, *args, **kwargs):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", UserWarning)
        return function(*args, **kwargs), [str(one.message) for one in caught if issubclass(one.category, UserWarning)]


class StoredResults(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(folder.name)

    def test_a_budget_that_covers_only_the_initial_model_is_reported(self):
        slow, fast = (consim.run(QUADRATIC, set={"cluster.step_time": time}) for time in ("1 s", "1 ms"))
        table, notes = with_warnings(consim.table, [slow, fast], "train_loss@0.5s", "train_loss@1h")
        self.assertEqual(table["train_loss@0.5s"].iloc[0], slow.evaluations.train_loss.iloc[0])
        self.assertEqual(len(notes), 1, notes)
        self.assertIn("in 1 of 2 runs, only the initial model", notes[0])
        self.assertIn(notes[0], command("table", slow.path, fast.path, "--value", "train_loss@0.5s").stderr)

    def test_a_merged_export_has_keys_that_change_together(self):
        for nodes, steps in ((4, 2), (6, 3)):
            consim.run(QUADRATIC, set={"topology.nodes": nodes, "run.steps": steps}, output=f"{nodes}.h5")
        command("export", "4.h5", "6.h5", "--hdf5", "all.h5")
        with h5py.File("all.h5") as file:
            self.assertEqual([list(file["steps"][key]) for key in ("topology.nodes", "run.steps")], [[4, 6], [2, 3]])

    def test_a_folder_of_folders_names_one_of_them(self):
        consim.sweep(QUADRATIC, axes={"seed": [1]}, output_dir="all/ring")
        with self.assertRaisesRegex(consim.InputError, "its subfolders do.*all/ring"):
            consim.table("all")

    def test_a_subset_of_a_sorted_test_set_represents_all_of_it(self):
        x, labels = torch.ones(3000, 2), torch.arange(3000) // 1000
        numpy.savez("data.npz", x_train=x[::10], y_train=labels[::10], x_test=x, y_test=labels)
        custom = {"model": torch.nn.Linear(2, 3), "loss": torch.nn.CrossEntropyLoss()}
        keys = {"run.test_samples_evaluated": 900}
        custom.update(train=(x[::10], labels[::10]), test=(x, labels), set=keys)
        built_in = {"set": {"workload": {"dataset": "arrays", "file": "data.npz", "model": "mlp"}, **keys}}
        for arguments in (custom, built_in):
            last = consim.run(RING, **arguments).evaluations.iloc[-1]
            # All inputs are equal, so a model is right for one class. The standard error is below 0.014.
            numpy.testing.assert_allclose([last.test_accuracy, last.local_test_accuracy_max], 1 / 3, atol=0.05)

    def test_a_run_in_two_sweeps_counts_once_as_in_the_command(self):
        consim.sweep(QUADRATIC, axes={"seed": [1, 2]}, output_dir="a")
        runs = consim.sweep(QUADRATIC, axes={"seed": [1, 2, 3]}, output_dir="b").results.values()
        losses = [run.evaluations.train_loss.iloc[-1] for run in runs]
        table, notes = with_warnings(consim.table, ["a", "b"], "train_loss", over_seeds=True)
        ((mean, deviation, count),) = table.to_numpy()
        self.assertEqual((count, sum("counted once" in note for note in notes)), (3, 2))
        self.assertAlmostEqual(mean, statistics.mean(losses), 12)  # a few roundings of numbers near 1
        self.assertAlmostEqual(deviation, statistics.stdev(losses), 12)
        words = [os.environ["CONSIM_PROGRAM"], "table", "a", "b", "--value", "train_loss", "--format", "csv"]
        (row,) = csv.DictReader(subprocess.run(words, capture_output=True, text=True, check=True).stdout.splitlines())
        self.assertEqual((float(row["mean"]), float(row["standard_deviation"])), (mean, deviation))

    def test_runs_with_different_references_are_not_averaged(self):
        for name in "ab":
            consim.run(QUADRATIC, output=f"{name}.h5")
        scenario = {**QUADRATIC, "algorithm": {"control": {"kind": "fraction_of_max", "fraction": 0.5}}}
        done = consim.sweep(scenario, axes={"algorithm.control.reference": ["a.h5", "b.h5"]}, output_dir="out")
        self.assertEqual(done.table("train_loss", over_seeds=True).runs.tolist(), [1, 1])

    @launches
    def test_equal_scripts_of_two_projects_stay_apart_and_are_announced(self):
        for name in "ab":
            os.mkdir(name)
            pathlib.Path(name, "train.py").write_text(SCRIPT)
            consim.run({"topology": {"nodes": 2}, "script": {"path": f"{name}/train.py"}}, output=f"{name}/r.h5")
            os.rename(f"{name}/r.h5", f"{name}.h5")
        self.assertEqual(consim.table(".", "simulated_seconds", over_seeds=True).runs.tolist(), [1, 1])
        words = [sys.executable, "-m", "consim", "run", "a.h5", "-o", "again.h5", "--quiet"]
        printed = subprocess.check_output(words, stderr=subprocess.STDOUT, text=True)
        self.assertRegex(printed, "(?s)runs code: the script .*/a/train.py.*the script runs")

    @launches
    def test_launches_that_log_different_values_are_no_copies(self):
        for i in (1, 2):
            consim.launch(log_reward, {"topology": {"nodes": 2}}, args=[i], output=f"{i}.h5")
        self.assertRaisesRegex(consim.InputError, "different results", consim.table, ".", "reward", over_seeds=True)

    def test_a_table_and_a_report_warn_of_a_tuned_value_at_the_edge_of_its_grid(self):
        tune = {"axes": {"optimizer.learning_rate": [0.01, 0.02]}, "seeds": [9], "lowest": "train_loss"}
        with_warnings(consim.sweep, QUADRATIC, axes={"seed": [1]}, tune=tune, output_dir="out")
        self.assertIn("edge of the search grid", with_warnings(consim.table, "out", "train_loss")[1][0])
        subprocess.run([os.environ["CONSIM_PROGRAM"], "report", "out", "-o", "r.html"], check=True)
        self.assertIn("edge of the search grid", pathlib.Path("r.html").read_text())

    def test_a_moved_sweep_is_completed_and_read_without_its_graph(self):
        def sweep(home, seeds):
            scenario = {**QUADRATIC, "topology": {"path": f"{home}/g.txt"}}
            return consim.sweep(scenario, axes={"seed": seeds}, output_dir=f"{home}/out")

        os.mkdir("a")
        pathlib.Path("a/g.txt").write_text("0 1\n1 2\n")
        written = sweep("a", [1]).results["seed=1"].path.stat().st_mtime_ns
        os.rename("a", "b")
        self.assertEqual(sweep("b", [1, 2]).results["seed=1"].path.stat().st_mtime_ns, written)
        os.remove("b/g.txt")
        self.assertEqual(consim.table("b/out", "train_loss", over_seeds=True).runs.tolist(), [2])

    def test_reading_loads_no_library(self):
        path = consim.run(QUADRATIC, output="a.h5").path
        with h5py.File(path, "r+") as file:
            library = os.environ["CONSIM_MARKING_LIBRARY"]
            del file["scenario"]
            file["scenario"] = _engine.toml({**QUADRATIC, "algorithm": {"kind": "library", "file": library}})
        self.assertEqual(len(consim.table(path, "train_loss")), 1)
        self.assertIn("complete", consim.open_result(path)._repr_html_())
        self.assertNotIn(os.path.basename(library), pathlib.Path("/proc/self/maps").read_text())

    def test_data_in_other_files_is_rejected(self):
        other = consim.run(QUADRATIC, output="other.h5").path
        layout = h5py.VirtualLayout((6,), "f8")
        layout[:] = h5py.VirtualSource(other, "steps/epoch", (6,))
        forms = {
            "link": lambda steps: steps.update(epoch=h5py.ExternalLink(other, "steps/epoch")),
            "raw": lambda steps: steps.create_dataset("epoch", (6,), "f8", external=[(other, 0, 48)]),
            "virtual": lambda steps: steps.create_virtual_dataset("epoch", layout),
        }
        for name, replace in forms.items():
            result = consim.run(QUADRATIC, output=f"{name}.h5")
            with h5py.File(result.path, "r+") as file:
                del file["steps/epoch"]
                replace(file["steps"])
            self.assertRaisesRegex(consim.InputError, "steps/epoch", result.table, "steps")
            self.assertRaisesRegex(consim.InputError, "steps/epoch", consim.table, result.path, "steps/train_loss")

    def test_a_result_stores_the_warnings_of_the_engine_the_learner_and_the_package(self):
        data = torch.eye(8).repeat(4, 1), torch.arange(32) % 2
        keys = {"workload": {"batch_size": 2, "train_samples": 99}, "run": {"steps": 6, "record_every_steps": 9}}
        model = torch.nn.Sequential(torch.nn.Sequential(torch.nn.Linear(8, 2)).eval(), torch.nn.Tanh())
        task = {"model": model, "loss": torch.nn.functional.cross_entropy, "train": data, "test": data}
        _, warned = with_warnings(consim.run, {**RING, **keys}, **task, output="a.h5")
        for topic in ("run.record_every_steps", "train_samples", "evaluation mode"):
            self.assertIn(topic, " ".join(warned))
        result = consim.open_result("a.h5")
        self.assertCountEqual(result.notes, warned)
        self.assertIn("run.record_every_steps", result._repr_html_())

    def test_node_names_that_differ_only_in_letter_case_get_a_note(self):
        pathlib.Path("g.txt").write_text("Bern,Rome\nRome,Oslo\nOslo,bern\n")
        result, _ = with_warnings(consim.run, {**QUADRATIC, "topology": {"path": "g.txt"}})
        self.assertIn('"Bern" and "bern" are different nodes', " ".join(result.notes))

    def test_a_sweep_repeats_the_notes_of_reused_results(self):
        scenario = {**QUADRATIC, "run": {"steps": 6, "record_every_steps": 9}}
        first, again = (with_warnings(consim.sweep, scenario, axes={"seed": [1]}, output_dir="a")[1] for _ in range(2))
        self.assertIn("run.record_every_steps", first[0])
        self.assertEqual(again, first)

    def test_notes_that_do_not_fit_are_announced(self):
        result = consim.run(QUADRATIC, output="a.h5")
        notes = [f"{i:03} " + 498 * "α" for i in range(70)]  # 1,001 bytes with the line break
        sink = _engine.Notes(lambda text: None)
        sink.add_all(notes + notes)
        sink.use_result("a.h5")
        self.assertEqual(result.notes, [*notes[: 65536 // 1001], "further notes didn't fit into the result file"])


if __name__ == "__main__":
    unittest.main()
