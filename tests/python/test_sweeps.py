"""Sweeps, with and without an executor, and tables of their results."""

import concurrent.futures
import contextlib
import multiprocessing
import os
import pathlib
import signal
import subprocess
import tempfile
import threading
import unittest
import warnings

import torch.nn.functional as F
from test_runs import RING, network, samples, train

import consim

QUADRATIC = {
    "topology": {"family": "ring", "nodes": 8},
    "workload": {"dataset": "quadratic", "heterogeneity": 1.0},
    "run": {"steps": 20},
}


@contextlib.contextmanager
def warned():
    """Collects the texts of all UserWarnings, repeated ones too."""
    texts = []
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        yield texts
    texts += [str(one.message) for one in caught if issubclass(one.category, UserWarning)]


def pool():
    return concurrent.futures.ProcessPoolExecutor(2, mp_context=multiprocessing.get_context("fork"))


def contents(folder):
    results = {str(path.relative_to(folder)): consim.open_result(path) for path in folder.rglob("*.h5")}
    return {
        name: (r.status, r.attributes["steps_done"], r.attributes["trajectory_hash"]) for name, r in results.items()
    }


class InFolder(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.folder)


class Sweeps(InFolder):
    def test_every_combination_is_a_run(self):
        axes = {"topology.nodes": [4, 8], "seed": [1, 2, 3]}
        done = consim.sweep(QUADRATIC, axes=axes, output_dir=self.folder)
        self.assertEqual((len(done.results), done.failures), (6, {}))
        found = done.table("simulated_seconds", "steps/consensus_distance:max")
        self.assertEqual(sorted(found.seed), [1, 1, 2, 2, 3, 3])
        for name, row in found.iterrows():
            alone = consim.run(QUADRATIC, set={"topology.nodes": int(row["topology.nodes"]), "seed": int(row.seed)})
            self.assertEqual(row["simulated_seconds"], alone.simulated_seconds, name)
            self.assertEqual(row["steps/consensus_distance:max"], alone.steps.consensus_distance.max())
        before = {path: path.stat().st_mtime_ns for path in self.folder.glob("*.h5")}
        consim.sweep(QUADRATIC, axes=axes, output_dir=self.folder)  # all are there
        self.assertEqual({path: path.stat().st_mtime_ns for path in self.folder.glob("*.h5")}, before)

    def test_results_of_other_settings_are_replaced_if_asked(self):
        def sweep(**how):
            scenario = {**QUADRATIC, "workload": {"dataset": "quadratic", "heterogeneity": heterogeneity}}
            return consim.sweep(scenario, axes={"seed": [1, 2]}, output_dir=self.folder, **how)

        heterogeneity = 1.0
        sweep()
        heterogeneity = 2.0
        self.assertRaisesRegex(consim.InputError, "overwrite=True reruns them", sweep)
        for name, result in sweep(overwrite=True).results.items():
            alone = consim.run(QUADRATIC, set={"workload.heterogeneity": 2.0, "seed": int(name[-1])})
            self.assertEqual(result.attributes["trajectory_hash"], alone.attributes["trajectory_hash"])
        times = {path: path.stat().st_mtime_ns for path in self.folder.glob("*.h5")}
        sweep(overwrite=True)  # what fits stays
        self.assertEqual({path: path.stat().st_mtime_ns for path in self.folder.glob("*.h5")}, times)

    def test_an_executor_gives_the_same_results_for_a_network_of_ones_own(self):
        task = {"model": network(), "loss": F.cross_entropy, "train": samples(), "test": samples(40, seed=1)}
        axes = {"optimizer.learning_rate": [0.1, 0.2]}
        context = multiprocessing.get_context("spawn")
        with concurrent.futures.ProcessPoolExecutor(2, mp_context=context) as executor:
            done = consim.sweep(RING, axes=axes, output_dir=self.folder, executor=executor, threads=1, **task)
        self.assertEqual(done.failures, {})
        hashes = {result.attributes["trajectory_hash"] for result in done.results.values()}
        alone = {train(set={"optimizer.learning_rate": rate}).attributes["trajectory_hash"] for rate in (0.1, 0.2)}
        self.assertEqual(hashes, alone)

    def test_runs_that_control_their_distance_share_a_pilot(self):
        control = {"kind": "fraction_of_max", "reference": "pilot"}
        scenario = {**QUADRATIC, "algorithm": {"control": {**control, "fraction": 0.5}}}
        axes = {"algorithm.control.fraction": [0.5, 0.1]}
        done = consim.sweep(scenario, axes=axes, output_dir=self.folder)
        self.assertEqual(done.failures, {})
        largest = done.table("steps/consensus_distance:max")["steps/consensus_distance:max"]
        self.assertGreater(largest.iloc[0], 2 * largest.iloc[1])
        alone = consim.run(scenario, set={"algorithm.control.fraction": 0.1})
        self.assertEqual(largest.iloc[1], alone.steps.consensus_distance.max())

    def test_a_table_names_algorithms_of_ones_own(self):
        class Mine(consim.Rule):
            def __init__(self, beta):
                self.beta = beta

        results = [consim.run(QUADRATIC, rule=rule) for rule in (None, Mine(0.5), Mine(0.9))]
        names = consim.table([result.path for result in results])["algorithm.name"]
        self.assertEqual([name.split(" ")[0] for name in names], ["(not", "Mine(beta=0.5)", "Mine(beta=0.9)"])

    def test_a_table_separates_runs_by_a_key_that_only_some_have(self):
        algorithms = [{"kind": "dsgd"}, *({"kind": "local_sgd", "period": period} for period in (2, 4))]
        done = consim.sweep(QUADRATIC, axes={"algorithm": algorithms, "seed": [1, 2]}, output_dir="periods")
        table = done.table("train_loss", over_seeds=True)
        self.assertEqual((table.runs.tolist(), table["algorithm.period"].tolist()[1:]), ([2, 2, 2], ["2", "4"]))

    def test_an_exception_is_reported_once_with_its_traceback(self):
        def broken_loss(outputs, targets):
            return outputs.no_such_method()

        task = {"model": network(), "loss": broken_loss, "train": samples(64), "test": samples(64)}
        with warned() as texts:
            consim.sweep(RING, axes={"seed": [1, 2]}, output_dir="broken", **task, threads=1)
        self.assertEqual(sum("in broken_loss" in text for text in texts), 1)

    def test_set_can_replace_the_workload_of_a_custom_model(self):
        task = {"model": network(), "loss": F.cross_entropy, "train": samples(64), "test": samples(64), "threads": 1}
        keys = {"workload": {"batch_size": 3}}
        (swept,) = consim.sweep(RING, axes={"seed": [1]}, set=keys, output_dir="set", **task).results.values()
        alone = consim.run(RING, set={**keys, "seed": 1}, **task)
        self.assertEqual(swept.attributes["trajectory_hash"], alone.attributes["trajectory_hash"])

    def test_reusing_results_that_a_callback_stopped_gets_a_warning(self):
        arguments = {"axes": {"seed": [1]}, "set": {"run.evaluate_every_steps": 5}, "output_dir": "stopped"}
        consim.sweep(QUADRATIC, **arguments, callbacks=[lambda row: True])
        with self.assertWarnsRegex(UserWarning, "1 of the reused results were stopped by a callback"):
            consim.sweep(QUADRATIC, **arguments)

    def test_a_run_that_fails_is_told(self):
        longer = {**QUADRATIC, "run": {"steps": 100}}
        with self.assertWarnsRegex(UserWarning, "1 of 2 runs has no complete result: .*diverged"):
            done = consim.sweep(longer, axes={"optimizer.learning_rate": [0.1, 1e6]}, output_dir=self.folder)
        self.assertEqual(list(done.failures.values()), ["diverged"])
        self.assertEqual(len(done.results), 2)
        with self.assertRaisesRegex(consim.InputError, "^axes: optimizer.learning_rate: found 1e\\+30"):
            consim.sweep(QUADRATIC, axes={"optimizer.learning_rate": [1e30]}, output_dir=self.folder)

    def test_paths_are_relative_to_the_working_directory_as_in_run(self):
        pathlib.Path("path.csv").write_text("0,1\n1,2\n")
        graph = {"family": "file", "path": "path.csv"}
        expected = consim.run({**QUADRATIC, "topology": graph}).attributes["trajectory_hash"]
        ways = {
            "scenario": {"scenario": {**QUADRATIC, "topology": graph}},
            "axes": {"scenario": QUADRATIC, "axes": {"topology": [graph]}},
            "set": {"scenario": QUADRATIC, "set": {"topology": graph}},
        }
        for name, how in ways.items():
            (result,) = consim.sweep(**how, output_dir=name).results.values()
            self.assertEqual(result.attributes["trajectory_hash"], expected, name)

    def test_each_note_of_the_runs_is_one_warning(self):
        axes = {"run.record_every_steps": [2, 50, 60], "seed": [1, 2]}  # the last two are longer than the run
        with pool() as executor:
            for folder, one in (("here", None), ("pool", executor), ("here", None)):  # the last one reuses results
                with warned() as found:
                    done = consim.sweep(QUADRATIC, axes=axes, output_dir=folder, executor=one, threads=1)
                stored = {name: result.notes for name, result in done.results.items()}
                self.assertEqual([len(notes) for notes in stored.values()], [0, 0, 1, 1, 1, 1])
                self.assertEqual(len(found), 2, found)
                self.assertTrue(found[1].endswith("each of " + "; ".join(list(stored)[2:])), found)
                self.assertIn(found[0], [f"{note} (first in the run {n})" for n in stored for note in stored[n]])
        with warnings.catch_warnings(), self.assertRaisesRegex(consim.ConsimWarning, "^run.record_every_steps"):
            warnings.simplefilter("error", consim.ConsimWarning)
            consim.sweep(QUADRATIC, axes=axes, output_dir="strict")

    def test_notes_of_two_runs_are_merged_by_their_key_and_never_by_their_wording(self):
        notes = consim._engine.SweepNotes()
        for text, key, run, is_shown in (
            ("node 3 waits 0.5 s", "waits", "a", True),
            ("all nodes wait for an hour", "waits", "b", False),
            ("node 3 waits 0.5 s", "other", "b", True),
            ("bn1 has 2 entries", "", "b", True),
            ("bn1 has 3 entries", "", "c", True),
            ("bn1 has 3 entries", "", "", False),
        ):
            self.assertEqual(bool(notes.add(consim._engine.Note(text, key=key), run)), is_shown, text)
        self.assertEqual([line.rpartition(" of ")[2] for line in notes.take_variants()], ["a; b"])
        self.assertEqual(notes.take_variants(), [])

    def test_axes_without_effect_and_foreign_results_are_reported(self):
        task = {"model": network(), "loss": F.cross_entropy, "train": samples(), "test": samples(40, seed=1)}
        with self.assertWarnsRegex(UserWarning, "workload.model.*: the sweep varies it without effect, since model="):
            axes = {"workload.model": ["mlp", "resnet8"]}
            consim.sweep(
                "quickstart", axes=axes, set={"run.epochs": 1, "workload.batch_size": 4}, output_dir="a", **task
            )
        scenario = {**QUADRATIC, "algorithm": {"kind": "allreduce"}}
        with self.assertWarnsRegex(UserWarning, "their algorithm doesn't use the graph"):
            consim.sweep(scenario, axes={"topology.family": ["ring", "star"]}, output_dir="b")
        with self.assertWarnsRegex(UserWarning, "2 results are in .*b, but not part of this sweep"):
            consim.sweep(QUADRATIC, output_dir="b")

    def test_a_run_whose_pilot_diverged_is_a_failure_in_every_call(self):
        control = {"kind": "fraction_of_max", "reference": "pilot"}
        scenario = {**QUADRATIC, "algorithm": {"control": control}, "run": {"steps": 100}}
        for _ in range(2):
            with self.assertWarnsRegex(UserWarning, "no complete result"):
                done = consim.sweep(scenario, axes={"optimizer.learning_rate": [1e6]}, output_dir="out")
            self.assertEqual(sum(".pilot-" not in name for name in done.failures), 1)

    def test_ctrl_c_stops_the_running_tasks_and_starts_no_others(self):
        """Only this process gets the signal, as on a cluster. The runs would take days."""
        endless = {**QUADRATIC, "run": {"steps": 10**9, "record_every_steps": 10**6, "evaluate_every_epochs": 0}}
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))

        def press(folder, ended):
            while not ended.wait(0.01):
                if len(list(folder.glob("*.h5"))) == 2:
                    return os.kill(os.getpid(), signal.SIGINT)

        for name, executor in {"processes": pool(), "threads": concurrent.futures.ThreadPoolExecutor(2)}.items():
            folder, ended = self.folder / name, threading.Event()
            self.addCleanup(ended.set)
            with self.subTest(name), executor:
                executor.submit(int).result()  # forks before there is another thread
                threading.Thread(target=press, args=(folder, ended)).start()
                with self.assertRaises(KeyboardInterrupt):
                    consim.sweep(endless, axes={"seed": range(8)}, output_dir=folder, executor=executor, threads=1)
                for seed in (0, 1):
                    self.assertEqual(consim.open_result(folder / f"seed={seed}.h5").status, "interrupted")
                    self.assertTrue((folder / f"seed={seed}.h5.checkpoint").exists())
                executor.shutdown()
                self.assertEqual([*folder.glob("seed=[4-7].h5*"), *folder.glob(".*")], [])
                if name == "processes":  # a thread may begin one more run before Python raises KeyboardInterrupt
                    self.assertEqual(len(list(folder.glob("*.h5"))), 2)


BASE = """
topology = { family = "ring", nodes = 4 }
cluster.step_time = "1 ms"
run = { epochs = 4, evaluate_every_epochs = 1 }
"""
HALVING = """
base = "base.toml"
set = { workload = { dataset = "quadratic", heterogeneity = 1.0, initial = 10.0 } }
axes = { seed = [1, 2] }
arms = [{ name = "ring" }, { name = "star", set = { topology.family = "star" } }]
[tune]
seeds = [11, 12]
lowest = "train_loss"
halving = 3
axes = { optimizer.learning_rate = [0.0001, 0.001, 0.01, 0.1, 1e6] }
"""
CUSTOM = """
base = "base.toml"
set = { workload.batch_size = 4 }
axes = { seed = [1] }
[tune]
seeds = [11]
lowest = "test_loss"
halving = 2
set = { workload.validation_samples = 16 }
axes = { optimizer.learning_rate = [0.0001, 0.001, 0.3, 300.0] }
"""


class Tuning(InFolder):
    def setUp(self):
        super().setUp()
        for name, text in {"base": BASE, "halving": HALVING, "custom": CUSTOM}.items():
            pathlib.Path(f"{name}.toml").write_text(text)

    def test_a_sweep_file_makes_the_same_runs_and_choices_as_the_command(self):
        command = [os.environ["CONSIM_PROGRAM"], "batch", "halving.toml", "--output-dir", "command"]
        subprocess.run(command, check=True, capture_output=True)
        expected = contents(self.folder / "command")
        self.assertEqual({status for status, *_ in expected.values()}, {"complete", "paused", "diverged"})
        with pool() as executor:
            for name, one in {"here": None, "pool": executor}.items():
                done = consim.sweep("halving.toml", output_dir=name, executor=one, threads=1)
                self.assertEqual(contents(self.folder / name), expected, name)
                self.assertEqual(*(pathlib.Path(folder, "tuning.json").read_text() for folder in (name, "command")))
                self.assertEqual((len(done.results), len(done.trials), done.failures), (4, 20, {}))
        times = {path: path.stat().st_mtime_ns for path in self.folder.glob("command/**/*.h5")}
        self.assertEqual(consim.sweep("halving.toml", output_dir="command").tuned, done.tuned)
        self.assertEqual({path: path.stat().st_mtime_ns for path in times}, times)

    def test_a_custom_model_is_tuned_on_held_out_samples(self):
        inputs, targets = samples(40, seed=1)
        wrong = (inputs, (targets + 1) % 3)  # on these, the rate that learns least would win
        task = {"model": network(), "loss": F.cross_entropy, "train": samples(80), "test": wrong, "threads": 1}
        with concurrent.futures.ThreadPoolExecutor(2) as executor:
            done = consim.sweep("custom.toml", output_dir="out", executor=executor, **task)
        self.assertEqual((done.tuned, done.failures), ({"": {"optimizer.learning_rate": 0.3}}, {}))
        self.assertEqual(sorted(trial.status for trial in done.trials.values()), ["complete"] * 2 + ["paused"] * 2)
        keys = {"workload.batch_size": 4, "optimizer.learning_rate": 0.3}
        trial = {"seed": 11, "workload.validation_samples": 16}
        for result, more in (
            (done.results["learning_rate=0.3,seed=1"], {"seed": 1}),
            (done.trials["learning_rate=0.3,seed=11"], trial),  # it has paused and resumed
        ):
            alone = consim.run("base.toml", set={**keys, **more}, **task)
            self.assertEqual(result.attributes["trajectory_hash"], alone.attributes["trajectory_hash"])

    def test_tune_is_an_argument_too(self):
        rates = [0.001, 0.002, 0.004]
        tune = {"axes": {"optimizer.learning_rate": rates}, "seeds": range(11, 12), "lowest": "train_loss"}
        scenario = {**QUADRATIC, "workload": {"dataset": "quadratic", "initial": 10.0}}
        with self.assertWarnsRegex(UserWarning, "optimizer.learning_rate = 0.004 is at the edge of the search grid"):
            done = consim.sweep(scenario, tune=tune, output_dir="out")
        self.assertEqual(done.tuned, {"": {"optimizer.learning_rate": 0.004}})  # small steps only get less far
        with self.assertRaisesRegex(consim.InputError, "^tune.seeds: is missing"):
            consim.sweep(scenario, tune={"axes": tune["axes"]}, output_dir="other")

    def test_nothing_is_chosen_while_a_trial_has_failed(self):
        unreachable = {"algorithm.control": {"kind": "target", "distance": 1e-9, "max_rounds": 2}}
        tune = {"axes": {"optimizer.learning_rate": [0.1, 0.2]}, "seeds": [11], "lowest": "train_loss"}
        with self.assertWarnsRegex(UserWarning, "no values are chosen yet"):
            done = consim.sweep(QUADRATIC, tune=tune, set=unreachable, output_dir="out")
        self.assertEqual((done.results, done.tuned), ({}, {}))
        self.assertEqual(sorted(done.failures), [f"trials/learning_rate={rate},seed=11" for rate in (0.1, 0.2)])


if __name__ == "__main__":
    unittest.main()
