"""Programs written against releases run on the files that they stored, with at most the changelog's upgrade steps."""

import contextlib
import io
import json
import os
import pathlib
import re
import runpy
import subprocess
import sys
import tarfile
import tempfile
import unittest

import torch
from environment import current

import consim

ARCHIVES = pathlib.Path(__file__).resolve().parents[1] / "released"
FINISHED = ("own.h5", "sweep/seed=1.h5", "sweep/seed=2.h5")


def enter_archive(test, revision):
    folder = tempfile.TemporaryDirectory()
    test.addCleanup(folder.cleanup)
    test.addCleanup(os.chdir, os.getcwd())
    with tarfile.open(ARCHIVES / f"{revision}.tar.xz") as archive:
        archive.extractall(folder.name)
    os.chdir(pathlib.Path(folder.name) / revision)


def keep_outdated(*functions):
    """Applies the changelog's upgrade steps to the unpacked program."""
    program = pathlib.Path("program.py")
    call = rf"(consim\.(?:{'|'.join(functions)})\(.*?)output_dir="
    program.write_text(re.sub(call, r"\1keep_outdated=True, resume=True, output_dir=", program.read_text()))


class Release5e45d5a9(unittest.TestCase):
    def setUp(self):
        enter_archive(self, "5e45d5a9")

    def test_its_program_keeps_finished_runs_and_resumes_the_paused_one(self):
        keep_outdated("sweep")
        finished = {name: pathlib.Path(name).read_bytes() for name in FINISHED}
        began = consim.open_result("paused.h5")
        created, first_rows = began.attributes["created"], began.steps
        with contextlib.redirect_stdout(io.StringIO()) as output:
            runpy.run_path("program.py", run_name="__main__")

        self.assertEqual([name for name in FINISHED if pathlib.Path(name).read_bytes() != finished[name]], [])
        resumed = consim.open_result("paused.h5")
        self.assertEqual(resumed.attributes["created"], created)  # it didn't start over
        self.assertTrue(resumed.steps[first_rows.columns][: len(first_rows)].equals(first_rows))

        recorded = pathlib.Path("told.txt").read_text().split("== python program.py")[1].splitlines()[1:]
        *stored, paused, gap = (line.split() for line in output.getvalue().splitlines())
        *recorded_stored, recorded_paused, recorded_gap = (line.split() for line in recorded)
        self.assertEqual(stored, recorded_stored)
        self.assertEqual(paused[:-1], recorded_paused[:-1])
        # Rounding differences grow over 3200 steps: PyTorch 1.13 ends 0.0006 from the test loss of PyTorch 2.16.
        self.assertAlmostEqual(float(paused[-1]), float(recorded_paused[-1]), delta=0.01)
        self.assertAlmostEqual(float(gap[-1]), float(recorded_gap[-1]), places=12)  # LAPACK's rounding

    def test_results_of_both_builds_open(self):
        # The test losses in told.txt, which has six digits.
        for name, loss in (("native.h5", 0.905177), ("pip.h5", 0.907736)):
            result = consim.open_result(name)
            self.assertAlmostEqual(result.evaluations.test_loss.iloc[-1], loss, places=6)
            self.assertGreaterEqual(sum(tensor.numel() for tensor in result.state_dict().values()), 5142)


class Release4e3e7dc3(unittest.TestCase):
    def setUp(self):
        enter_archive(self, "4e3e7dc3")

    @current
    def test_its_program_keeps_finished_runs_and_resumes_the_paused_ones(self):
        keep_outdated("sweep")
        names = ("built-in.h5", "sweep/seed=1.h5", "sweep/seed=2.h5")
        finished = {name: pathlib.Path(name).read_bytes() for name in names}
        paused = {}
        for name in ("hidden-state.h5", "own-clients.h5", "many-nodes.h5"):
            result = consim.open_result(name)
            paused[name] = result.attributes["created"], result.steps
        done = subprocess.run([sys.executable, "program.py"], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)

        self.assertEqual([name for name in finished if pathlib.Path(name).read_bytes() != finished[name]], [])
        for name, (created, first_rows) in paused.items():
            resumed = consim.open_result(name)
            self.assertEqual(resumed.attributes["created"], created, name)  # it didn't start over
            self.assertTrue(resumed.steps[first_rows.columns][: len(first_rows)].equals(first_rows), name)

        recorded = pathlib.Path("told.txt").read_text().split("== ")[1].splitlines()[1:]
        self.assertEqual(len(done.stdout.splitlines()), len(recorded), done.stdout)
        for found, expected in zip(map(str.split, done.stdout.splitlines()), map(str.split, recorded)):
            if expected[0] in paused:
                # Losses have four decimals. These smooth models don't amplify another CPU's rounding beyond the last.
                self.assertAlmostEqual(float(found.pop()), float(expected.pop()), delta=2e-4)
            self.assertEqual(found, expected)

    @current
    def test_its_pickled_model_and_dataset_equal_new_ones(self):
        model, samples = torch.load("objects.pt", weights_only=False)
        train, _ = consim.dataset("synthetic_images", train_samples=64)
        torch.manual_seed(2)
        new = consim.network("lenet", train)
        self.assertEqual(len(samples), 64)
        # The default tolerance for float32 covers another CPU's rounding of random numbers.
        torch.testing.assert_close([samples[i] for i in range(64)], [train[i] for i in range(64)])
        torch.testing.assert_close(model(train[0][0][None]), new(train[0][0][None]))

    def test_its_launched_result_opens(self):
        result = consim.open_result("launched.h5")
        self.assertEqual((result.status, list(result.table("nodes").steps)), ("complete", [24] * 3))


class ReleaseE62740f4(unittest.TestCase):
    @current
    def test_its_program_keeps_the_sweep_and_resumes_the_paused_runs(self):
        enter_archive(self, "e62740f4")
        keep_outdated("sweep")
        finished = {path: path.read_bytes() for path in pathlib.Path("sweep").glob("*.h5")}
        paused = {}
        for name in ("snapshots.h5", "private.h5", "local-epochs.h5"):
            result = consim.open_result(name)
            paused[name] = result.attributes["created"], result.steps
        done = subprocess.run([sys.executable, "program.py"], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)

        self.assertEqual([path.read_bytes() == stored for path, stored in finished.items()], [True, True])
        for name, (created, first_rows) in paused.items():
            resumed = consim.open_result(name)
            self.assertEqual(resumed.attributes["created"], created, name)  # it didn't start over
            self.assertTrue(resumed.steps[first_rows.columns][: len(first_rows)].equals(first_rows), name)

        recorded = pathlib.Path("told.txt").read_text().split("== ")[1].splitlines()[1:]
        self.assertEqual(len(done.stdout.splitlines()), len(recorded), done.stdout)
        for found, expected in zip(map(str.split, done.stdout.splitlines()), map(str.split, recorded)):
            if expected[0] in paused:
                # Losses have four decimals. These smooth models don't amplify another CPU's rounding beyond the last.
                self.assertAlmostEqual(float(found.pop(2)), float(expected.pop(2)), delta=2e-4)
            self.assertEqual(found, expected)


class Release2a4a539e(unittest.TestCase):
    @current
    def test_its_program_resumes_the_paused_runs_and_extends_the_study(self):
        enter_archive(self, "2a4a539e")
        keep_outdated("study")
        finished = {path: path.read_bytes() for path in pathlib.Path("study").glob("*.h5")}
        stored_arms = json.loads(pathlib.Path("study/study.json").read_text())["arms"]
        paused = {}
        for name in ("own-rule.h5", "hooks.h5"):
            result = consim.open_result(name)
            paused[name] = result.attributes["created"], result.steps
        done = subprocess.run([sys.executable, "program.py"], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)

        self.assertEqual([path.read_bytes() == stored for path, stored in finished.items()], [True] * 6)
        arms = {arm["name"]: arm["values"] for arm in json.loads(pathlib.Path("study/study.json").read_text())["arms"]}
        for stored in stored_arms:  # the test losses of two seeds, to which the program adds a third
            self.assertEqual(arms[stored["name"]][:-1], stored["values"])
        # These two arms take the same time with every seed, so their means equal the time of today's third run.
        extended = json.loads(pathlib.Path("study/study.json").read_text())
        for arm in extended["arms"][:2]:
            today = consim.open_result(f"study/{arm['name']},seed=3.h5").simulated_seconds
            self.assertAlmostEqual(arm["simulated_seconds"], today, delta=1e-12)  # far below the clock's 1 ns
        self.assertIn("timed again", " ".join(extended["caveats"]))
        for name, (created, first_rows) in paused.items():
            resumed = consim.open_result(name)
            self.assertEqual(resumed.attributes["created"], created, name)  # it didn't start over
            self.assertTrue(resumed.steps[first_rows.columns][: len(first_rows)].equals(first_rows), name)

        recorded = pathlib.Path("told.txt").read_text().split("== ")[1].partition("\n")[2]  # it has no times
        decimal = re.compile(r"-?\d+\.\d+")
        self.assertEqual(decimal.sub("#", done.stdout).split(), decimal.sub("#", recorded).split())
        for found, expected in zip(decimal.findall(done.stdout), decimal.findall(recorded)):
            # The program rounds to three or four decimals. These smooth models don't amplify the rounding errors of
            # another CPU's kernels that far, but a value near a tie may move by one in its last decimal.
            places = max(3, len(expected.partition(".")[2]))
            self.assertAlmostEqual(float(found), float(expected), delta=1.5 * 10**-places, msg=done.stdout)


class ReleaseB833ce38(unittest.TestCase):
    @current
    def test_its_program_resumes_the_paused_runs_and_reads_the_sweep_and_the_comparison(self):
        enter_archive(self, "b833ce38")
        paused = {}
        for name in ("protocol.h5", "rule.h5", "fedavg.h5"):
            result = consim.open_result(name)
            paused[name] = result.attributes["created"], result.steps
        done = subprocess.run([sys.executable, "program.py"], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)

        for name, (created, first_rows) in paused.items():
            resumed = consim.open_result(name)
            self.assertEqual(resumed.attributes["created"], created, name)  # it didn't start over
            self.assertTrue(resumed.steps[first_rows.columns][: len(first_rows)].equals(first_rows), name)
        recorded = pathlib.Path("told.txt").read_text().split("== ")[1].partition("\n")[2]
        decimal = re.compile(r"\d\.\d{4}")
        self.assertEqual(decimal.sub("#", done.stdout), decimal.sub("#", recorded))
        for found, expected in zip(decimal.findall(done.stdout), decimal.findall(recorded)):
            # This smooth model doesn't amplify another CPU's rounding beyond the last of four decimals.
            self.assertAlmostEqual(float(found), float(expected), delta=2e-4, msg=done.stdout)


if __name__ == "__main__":
    unittest.main()
