"""A run's notes take one path: each is reported once, when it arises, and stored, in Python as in the command."""

import concurrent.futures
import contextlib
import os
import pathlib
import subprocess
import tempfile
import unittest
import warnings

import consim

SCENARIO = {"topology": {"family": "ring", "nodes": 4}, "workload": {"dataset": "quadratic"}, "run": {"steps": 6}}
# The interval is longer than the run, which deserves a note.
NOTED = {**SCENARIO, "run": {"steps": 6, "record_every_steps": 50}}


@contextlib.contextmanager
def recorded():
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        yield caught


def texts(caught):
    return [str(one.message) for one in caught]


def command(*words):
    return subprocess.run([os.environ["CONSIM_PROGRAM"], *map(str, words)], capture_output=True, text=True)


def notes_of_command(*words):
    return [line.removeprefix("consim: ") for line in command(*words).stderr.splitlines()]


class Failing(consim.Callback):
    def on_step(self, *_):
        raise ZeroDivisionError


class InFolder(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()

    def file_of(self, scenario):
        (file := self.folder / "s.toml").write_text(consim._engine.toml(scenario), encoding="utf-8")
        return file


class Notes(InFolder):
    def test_both_front_ends_report_and_store_the_same_notes(self):
        file = self.file_of(NOTED)
        expected = notes_of_command("run", file, "-o", self.folder / "a.h5")
        self.assertTrue(expected)
        with recorded() as caught:
            result = consim.run(file)
        self.assertEqual({one.filename for one in caught}, {__file__})
        for found in (texts(caught), result.notes, result.summary["notes"]):
            self.assertEqual(found, expected)
        self.assertEqual(consim.open_result(self.folder / "a.h5").notes, expected)
        with recorded() as caught:
            consim.estimate(file)
        self.assertEqual((texts(caught), notes_of_command("estimate", file)), (expected, expected))

    def test_notes_come_before_the_training(self):
        before = []
        with recorded() as caught:
            consim.run(NOTED, kernels=False, callbacks=[lambda row: before.append(texts(caught))])
        self.assertIn("kernels has no effect", str(before[0]))
        self.assertGreater(len(before[0]), 1)
        self.assertEqual(before[0], texts(caught))

    def test_a_note_after_the_end_is_stored_too(self):
        class Plain(consim.Rule):
            def adapt(self, step, out):
                out.apply()

        with recorded() as caught:
            result = consim.run(SCENARIO, rule=Plain, params={"mu": 1})
        self.assertEqual(texts(caught), ["params.mu has no effect, since no function has read it from its context"])
        self.assertEqual(result.notes, texts(caught))

    def test_a_warning_that_is_an_error_leaves_the_result_complete(self):
        with warnings.catch_warnings(), self.assertRaises(UserWarning):
            warnings.simplefilter("error", UserWarning)
            consim.run(NOTED, output=self.folder / "a.h5")
        self.assertEqual(consim.open_result(self.folder / "a.h5").status, "complete")

    def test_a_warning_that_is_an_error_does_not_hide_a_failure(self):
        with warnings.catch_warnings(), self.assertRaises(ZeroDivisionError):
            warnings.simplefilter("error", UserWarning)
            consim.run(NOTED, callbacks=[lambda row: 1 / 0])

    def test_a_note_on_another_graph_is_not_stored(self):
        (graph := self.folder / "g.edges").write_text("0 1\n1 2\n2 0\n0 0\n")
        with recorded() as caught:
            result = consim.run(SCENARIO, callbacks=[lambda row: consim.topology(f"file:path={graph}") is None])
        self.assertRegex(texts(caught)[0], "g.edges.* 1 self-loop dropped")
        self.assertEqual(result.notes, [])

    def test_a_failed_tensorboard_log_is_reported(self):
        def spoil_log(row):
            [log] = (self.folder / "board").rglob("events.*")
            with open(log, "rb") as readable:
                for link in pathlib.Path("/proc/self/fd").iterdir():
                    if link.exists() and link.samefile(log):
                        os.dup2(readable.fileno(), int(link.name))

        keys = {"output.tensorboard": self.folder / "board"}
        with recorded() as caught:
            result = consim.run(SCENARIO, set=keys, output=self.folder / "a.h5", callbacks=[spoil_log])
        self.assertEqual(["TensorBoard log" in text for text in texts(caught)], [True])
        self.assertEqual((result.status, result.notes), ("complete", texts(caught)))

    def test_a_note_of_a_pilot_and_its_run_is_reported_once_and_stored_in_both(self):
        control = {"kind": "fraction_of_max", "fraction": 0.5, "reference": "pilot"}
        scenario = {**SCENARIO, "algorithm": {"kind": "dsgd", "control": control}}
        scenario["cluster"] = {"precision": "mixed", "step_time": "1 ms"}
        with recorded() as caught:
            result = consim.run(scenario, output=self.folder / "a.h5")
        [note] = [text for text in texts(caught) if "cluster.precision has no effect" in text]
        self.assertIn("runs first", str(texts(caught)))
        self.assertEqual(result.notes, [note])
        self.assertEqual(consim.open_result(self.folder / "a.pilot-0.h5").notes, [note])

    def test_a_replaced_link_is_mentioned(self):
        scenario = {**SCENARIO, "cluster": {"network": {"link": "wan", "latency": "1 ms", "bandwidth": "1 GB/s"}}}
        file = self.file_of(scenario)
        with recorded() as caught:
            consim.run(scenario)
            consim.run(file)
        [of_file] = notes_of_command("run", file, "-o", self.folder / "a.h5")
        self.assertIn("cluster.network.link has no effect", of_file)
        self.assertEqual(texts(caught), [of_file, of_file])


class Options(InFolder):
    def test_each_front_end_spells_its_options_and_leaves_names_alone(self):
        output = self.folder / "--overwrite --resume --output-dir.h5"
        consim.run(SCENARIO, output=output)
        with self.assertRaises(consim.InputError) as raised:
            consim.run(SCENARIO, output=output)
        self.assertEqual(str(raised.exception), f"{output}: already exists; overwrite=True replaces it")
        refused = command("run", self.file_of(SCENARIO), "-o", output)
        self.assertIn(f"{output}: already exists; --overwrite replaces it", refused.stderr)

    def test_a_sweep_reports_the_notes_of_a_run_that_raises(self):
        callback = Failing()
        with concurrent.futures.ProcessPoolExecutor(1) as pool:
            for name, executor in (("here", None), ("pool", pool)):
                with self.subTest(name), recorded() as caught:
                    how = {"output_dir": self.folder / name, "executor": executor, "callbacks": [callback]}
                    consim.sweep(NOTED, axes={"seed": [1]}, **how)
                    self.assertEqual(sum("record_every_steps" in text for text in texts(caught)), 1, texts(caught))
                    self.assertIn("ZeroDivisionError", texts(caught)[-1])

    def test_a_sweep_names_an_argument_that_none_of_its_runs_uses(self):
        with recorded() as caught:
            consim.sweep(SCENARIO, axes={"seed": [1, 2]}, output_dir=self.folder / "none", kernels=False)
        self.assertEqual([text.partition(",")[0] for text in texts(caught)], ["kernels has no effect"])
        with recorded() as caught:  # a quadratic objective uses threads, unless the run is timing-only
            consim.sweep(SCENARIO, axes={"run.timing_only": [True, False]}, output_dir=self.folder / "one", threads=1)
        self.assertEqual(texts(caught), [])

    def test_a_sweep_is_called_one(self):
        with self.assertRaisesRegex(consim.InputError, "is a sweep, not a scenario.* consim.sweep runs"):
            consim.run(self.file_of({"base": "quadratic-ring"}))


class ResultAsScenario(InFolder):
    def test_a_result_runs_again_as_in_the_command(self):
        first = consim.run({**SCENARIO, "name": "alpha", "seed": 3}, output=self.folder / "a.h5")
        for given in (first, first.path):
            self.assertEqual(consim.run(given).summary["trajectory_hash"], first.summary["trajectory_hash"])
        other = consim.run(first.path, set={"seed": 4})
        self.assertEqual(command("run", first.path, "--set", "seed=4", "-o", self.folder / "b.h5").returncode, 0)
        expected = consim.open_result(self.folder / "b.h5")
        self.assertEqual(other.scenario_text(), expected.scenario_text())
        self.assertEqual(other.attributes["trajectory_hash"], expected.attributes["trajectory_hash"])
        self.assertNotEqual(other.summary["trajectory_hash"], first.summary["trajectory_hash"])
        self.assertEqual(consim.estimate(first.path).steps, 6)

    def test_resume_continues_the_result_itself(self):
        path = self.folder / "a.h5"
        command("run", self.file_of(SCENARIO), "-o", path, "--set", "run.evaluate_every_steps=2", "--until", 0.5)
        self.assertNotEqual(consim.open_result(path).status, "complete")
        self.assertEqual(consim.run(path, resume=True).path, path)
        self.assertEqual(consim.open_result(path).status, "complete")

    def test_a_resumed_temporary_result_outlives_the_first_object(self):
        result = consim.run(SCENARIO, set={"output.extendable": True})
        result = consim.run(result, set={"run.steps": 12}, resume=True)
        self.assertEqual(len(result.steps), 12)

    def test_a_changed_input_is_mentioned(self):
        (graph := self.folder / "g.edges").write_text("0 1\n1 2\n2 3\n3 0\n")
        with recorded():
            consim.run({**SCENARIO, "topology": {"family": "file", "path": graph}}, output=self.folder / "a.h5")
        graph.write_text("0 1\n1 2\n2 3\n3 0\n0 2\n")
        with recorded() as caught:
            consim.run(self.folder / "a.h5")
        self.assertIn("has read another version of", str(texts(caught)))
        self.assertEqual(texts(caught), notes_of_command("run", self.folder / "a.h5", "-o", self.folder / "b.h5"))

    def test_a_custom_model_must_be_passed_again(self):
        import torch

        x = torch.arange(512.0).reshape(256, 2).sin()
        data = x, (x[:, 0] > 0).long()
        custom = {"model": torch.nn.Linear(2, 2), "loss": torch.nn.CrossEntropyLoss(), "train": data, "test": data}
        first = consim.run({**SCENARIO, "workload": {}}, **custom, threads=1)
        with recorded() as caught:
            again = consim.run(first, **custom, threads=1)
        self.assertEqual((again.summary["trajectory_hash"], texts(caught)), (first.summary["trajectory_hash"], []))
        self.assertRaisesRegex(consim.InputError, "passed from Python", consim.run, first)


if __name__ == "__main__":
    unittest.main()
