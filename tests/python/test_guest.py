"""consim leaves its caller's process as it was, and its results depend on neither the locale nor the directory."""

import contextlib
import inspect
import json
import locale
import os
import pathlib
import pickle
import resource
import signal
import subprocess
import sys
import tempfile
import unittest
import unittest.mock
import warnings

import numpy
import process_state
import torch
from environment import CAN_LAUNCH, current, launches

import consim
from consim.launcher._coordinator.processes import many_open_files

FUNCTIONS = [name for name in consim.__all__ if inspect.isfunction(getattr(consim, name))]
RUNNABLE = [name for name in FUNCTIONS if name != "launch" or CAN_LAUNCH]
RING = {"topology": {"family": "ring", "nodes": 4}, "workload": {"dataset": "quadratic"}, "run": {"steps": 12}}


class InFolder(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.enterContext(contextlib.chdir(self.folder))

    def python(self, *arguments, **variables):
        own = {name: value for name, value in os.environ.items() if not name.startswith(("MALLOC_", "GLIBC_"))}
        own["PYTHONPATH"] = os.pathsep.join([own.get("PYTHONPATH", ""), os.path.dirname(__file__)])
        done = subprocess.run([sys.executable, "-B", *arguments], env=own | variables, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done


class ProcessState(InFolder):
    def assert_unchanged(self, mode, names):
        variables = {"MALLOC_MMAP_THRESHOLD_": "2000000", "TMPDIR": str(self.folder), "XDG_CACHE_HOME": "cache"}
        done = self.python(process_state.__file__, mode, *names, **variables)
        found = dict(map(json.loads, done.stdout.splitlines()))
        self.assertEqual(list(found), names, done.stderr)
        if mode == "warm":  # like a constructor of PyTorch, this function draws from the global generator
            self.assertTrue(found["network"].pop("torch generator"))
        self.assertEqual({name: changes for name, changes in found.items() if changes}, {})

    def test_no_public_function_changes_the_process(self):
        self.assertCountEqual(process_state.CALLS, FUNCTIONS)
        self.assert_unchanged("warm", RUNNABLE)

    @current  # importing PyTorch 1.13 leaves a reference cycle with the caller's frames, which keeps temporary results
    def test_no_public_function_changes_it_while_importing_libraries(self):
        self.assert_unchanged("cold", RUNNABLE)

    @launches
    def test_a_launch_that_imports_pytorch_does_not_change_it(self):
        self.assert_unchanged("cold", ["launch"])

    def test_overlapping_launches_restore_the_limit_when_the_last_ends(self):
        limit = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limit)
        resource.setrlimit(resource.RLIMIT_NOFILE, (200, limit[1]))
        with contextlib.ExitStack() as second:
            with many_open_files():
                second.enter_context(many_open_files())
            self.assertEqual(resource.getrlimit(resource.RLIMIT_NOFILE)[0], limit[1])
        self.assertEqual(resource.getrlimit(resource.RLIMIT_NOFILE)[0], 200)

    def test_malloc_is_tuned_unless_the_user_has_set_a_threshold(self):
        code = (
            "import os, process_state; from consim._torch import heap; os.environ.clear(); "
            "heap.keep_freed_blocks(); heap.restore(); print(process_state.maps_large_blocks())"
        )
        for variables, is_mapped in (
            ({"MALLOC_ARENA_MAX": "2"}, False),
            ({"MALLOC_TRIM_THRESHOLD_": "0"}, True),  # which fixes the other threshold at 128 KiB
            ({"GLIBC_TUNABLES": "glibc.malloc.arena_max=2:glibc.malloc.mmap_threshold=0x20000"}, True),
        ):
            with self.subTest(variables):
                self.assertEqual(self.python("-c", code, **variables).stdout, f"{is_mapped}\n")


class Warnings(InFolder):
    def test_notes_have_their_own_category_and_name_the_callers_file(self):
        result = consim.run(RING)
        for name, call in {
            "run": lambda: consim.run(RING, kernels=False),
            "threads": lambda: consim.run(RING, threads=2000, set={"run.timing_only": True}),
            "validate": lambda: consim.validate(RING, set={"optimizer.dampening": 0.5}),
            "sweep": lambda: consim.sweep(RING, axes={"seed": [1]}, kernels=False, output_dir="sweep"),
            "export": lambda: consim.export(result, csv="", hdf5="all.h5"),
        }.items():
            with self.subTest(name), warnings.catch_warnings(record=True) as caught:
                warnings.simplefilter("ignore")
                warnings.simplefilter("always", UserWarning)
                call()
                self.assertEqual({(one.category, one.filename) for one in caught}, {(consim.ConsimWarning, __file__)})

    def test_the_interpreters_option_filters_them_for_an_installed_package(self):
        code = (
            f"import sys; sys.path.insert(0, {os.path.dirname(consim.__path__[0])!r}); import consim, warnings; "
            "from consim._output._notes import warn_caller; warn_caller('of consim'); warnings.warn('of others')"
        )
        shown = self.python("-W", "ignore::consim.ConsimWarning", "-c", code, PYTHONPATH="").stderr
        self.assertIn("UserWarning: of others", shown)
        self.assertNotIn("ConsimWarning: of consim", shown)


class Locale(InFolder):
    def use_locale(self, name, point, encoded):
        """Compiles a locale with this decimal point, in which the upper half of Latin-1 consists of letters."""
        characters = {code: bytes([code]) for code in range(256) if code != encoded[0]} | {ord(point): encoded}
        codes = (f"<U{code:04X}> " + "".join(f"\\x{byte:02x}" for byte in one) for code, one in characters.items())
        header = f"<code_set_name> ISO-8859-1\n<mb_cur_min> 1\n<mb_cur_max> {len(encoded)}\nCHARMAP"
        pathlib.Path("charmap").write_text("\n".join([header, *codes, "END CHARMAP\n"]))
        letters = ";".join(f"<U{code:04X}>" for code in characters if 0xC0 <= code <= 0xFF)
        pathlib.Path("definition").write_text(
            f"LC_CTYPE\nalpha {letters}\nEND LC_CTYPE\n"
            f'LC_NUMERIC\ndecimal_point "<U{ord(point):04X}>"\nthousands_sep "."\ngrouping 3\nEND LC_NUMERIC\n'
        )
        # It warns of the missing categories.
        subprocess.run(["localedef", "-c", "-f", "./charmap", "-i", "./definition", f"./{name}"], capture_output=True)
        with unittest.mock.patch.dict(os.environ, LOCPATH=str(self.folder)):
            for category in (locale.LC_NUMERIC, locale.LC_CTYPE)[: 3 - len(encoded)]:
                self.addCleanup(locale.setlocale, category, locale.setlocale(category))
                locale.setlocale(category, name)

    def answers(self, folder):
        measured = {"topology.nodes": [4, 8], "step_seconds": [0.0375, 0.0378]}
        question = {"metric": "steps/consensus_distance", "goal": "lowest", "tolerance": 2.5, "fractions": [0.5]}
        tune = {"axes": {"optimizer.learning_rate": [0.025, 0.15]}, "seeds": [9], "lowest": "train_loss"}
        stored = consim.open_result("stored.h5")
        found = {
            "calibration": consim.calibrate(RING, measured, fit="cluster.step_time").toml,
            "study": repr(consim.study(RING, **question, seeds=2, output_dir=f"{folder}/study")),
            "report": consim.report(stored, f"{folder}/report.html").read_bytes(),
            "topology": consim.topology("ring:nodes=9").rounds_to,
            "what if": stored.explain(what_if=True).what_if.to_json(),
            "run": consim.run(RING, set={"optimizer.learning_rate": 0.125}).steps.train_loss.tolist(),
            "tables": [one.read_bytes() for one in consim.export(stored, csv=f"{folder}/tables").paths],
        }
        consim.report(f"{folder}/study", f"{folder}/study.html")  # which reads the study's JSON file
        for _ in range(2):  # the second call reads the stored choice
            done = consim.sweep(RING, axes={"name": ["déjà"]}, tune=tune, output_dir=f"{folder}/sweep")
        return found | {"tuned": done.tuned, "names": list(done.results)}

    def test_answers_are_those_of_the_c_locale(self):
        self.enterContext(warnings.catch_warnings(action="ignore"))
        consim.run(RING, output="stored.h5")
        expected = self.answers("plain")
        for name, point, encoded in (("comma", ",", b","), ("pashto", "\u066b", b"\xd9\xab")):
            self.use_locale(name, point, encoded)
            for key, found in self.answers(f"in-{name}").items():
                with self.subTest(f"{key} with {name}"):
                    self.assertEqual(found, expected[key])


class WorkingDirectory(InFolder):
    def setUp(self):
        super().setUp()
        (self.folder / "other").mkdir()

    def leave(self, *_):
        os.chdir(self.folder / "other")

    def test_a_result_keeps_its_file_where_another_has_the_same_name(self):
        made = consim.run(RING, output="a.h5")
        opened = consim.open_result("a.h5")
        self.leave()
        other = consim.run(RING, set={"run.steps": 5}, output="a.h5")
        for result in (made, opened):
            self.assertEqual(result.path, pathlib.Path("a.h5"))
            self.assertEqual(result.attributes["steps_done"], 12)
            self.assertEqual(result.explain().simulated_seconds, result.simulated_seconds)
            self.assertEqual(consim.validate(result)["run"]["steps"], 12)
            self.assertEqual(consim.run(result).summary["steps"], 12)
            self.assertEqual(list(consim.table([result, other], "train_loss")["run.steps"]), [12, 5])
            self.assertEqual(list(consim.diff(result, other).keys.loc["run.steps"]), ["12", "5"])

    def test_a_run_writes_where_it_was_called_if_its_code_changes_the_directory(self):
        def model():
            self.leave()
            return torch.nn.Linear(2, 2)

        def step(model, batch):
            self.leave()
            return model(batch).square().mean()

        def interrupt(row):
            self.leave()
            if row["step"] == 4:
                signal.raise_signal(signal.SIGINT)

        scenario = {**RING, "workload": {"batch_size": 2}, "run": {"steps": 12, "evaluate_every_steps": 2}}
        data = torch.ones(16, 2)
        training = {"model": model, "step": step, "train": data, "test": data, "threads": 1, "version": "1"}
        with self.assertRaises(KeyboardInterrupt):
            consim.run(scenario, **training, callbacks=[interrupt], output="runs/a.h5")
        self.assertTrue((self.folder / "runs/a.h5.checkpoint").exists())
        os.chdir(self.folder)
        result = consim.run(scenario, **training, output="runs/a.h5", resume=True)
        self.assertEqual((result.status, str(result.path), result.summary["output"]), ("complete", *["runs/a.h5"] * 2))
        self.assertEqual((os.listdir(self.folder / "runs"), os.listdir()), (["a.h5"], []))

    def test_later_stages_of_a_sweep_or_study_find_their_inputs(self):
        pathlib.Path("edges.txt").write_text("0 1\n1 2\n2 3\n")
        pathlib.Path("base.toml").write_text(
            '[topology]\nfamily = "file"\npath = "edges.txt"\n[workload]\ndataset = "quadratic"\n[run]\nsteps = 12\n'
        )
        pathlib.Path("sweep.toml").write_text(
            'base = "base.toml"\n[tune]\nseeds = [9]\nlowest = "train_loss"\n'
            "[tune.axes]\noptimizer.learning_rate = [0.01, 0.1]\n"
        )
        scenario = {**RING, "topology": {"family": "file", "path": "edges.txt"}}
        tune = {"axes": {"optimizer.learning_rate": [0.01, 0.1]}, "seeds": [9], "lowest": "train_loss"}
        self.enterContext(warnings.catch_warnings(action="ignore"))
        for name, call in {
            "dict": lambda **how: consim.sweep(scenario, tune=tune, **how),
            "scenario file": lambda **how: consim.sweep("base.toml", tune=tune, **how),
            "sweep file": lambda **how: consim.sweep("sweep.toml", **how),
            "study": lambda **how: consim.study(scenario, fractions=[0.5], seeds=2, **how).runs,
        }.items():
            with self.subTest(name):
                os.chdir(self.folder)
                done = call(output_dir=name, callbacks=[self.leave])
                self.assertEqual({one.status for one in done.results.values()}, {"complete"})
                self.assertEqual(os.listdir(), [])

    def test_a_topology_keeps_its_graph_file(self):
        pathlib.Path("edges.txt").write_text("0 1\n1 2\n")
        graphs = consim.topology("file:path=edges.txt"), consim.topology(family="file", path="edges.txt")
        expected = [(one.weights().tolist(), consim.rank_topologies([one]).to_csv()) for one in graphs]
        self.assertIn("file:path=edges.txt", expected[0][1])
        self.leave()
        pathlib.Path("edges.txt").write_text("0 1\n1 2\n2 0\n")
        self.assertEqual([(one.weights().tolist(), consim.rank_topologies([one]).to_csv()) for one in graphs], expected)

    def test_a_pickled_dataset_keeps_its_file(self):
        def save(value):
            inputs, classes = numpy.full((4, 2), value, "float32"), numpy.arange(4) % 2
            numpy.savez("data.npz", x_train=inputs, y_train=classes, x_test=inputs, y_test=classes)

        save(1)
        train, _ = consim.dataset("arrays", file="data.npz")
        self.leave()
        save(2)
        self.assertEqual(pickle.loads(pickle.dumps(train)).fingerprint, train.fingerprint)


if __name__ == "__main__":
    unittest.main()
