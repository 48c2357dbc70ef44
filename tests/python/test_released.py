"""A program written against release 5e45d5a9 runs unchanged on the files that it stored with that release."""

import contextlib
import io
import os
import pathlib
import runpy
import sys
import tarfile
import tempfile
import unittest

import consim

ARCHIVE = pathlib.Path(__file__).resolve().parents[1] / "released" / "5e45d5a9.tar.xz"
FINISHED = ("own.h5", "sweep/seed=1.h5", "sweep/seed=2.h5")


class Released(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        with tarfile.open(ARCHIVE) as archive:
            archive.extractall(folder.name)
        os.chdir(pathlib.Path(folder.name) / "5e45d5a9")

    @unittest.skipUnless(sys.version_info[:2] == (3, 11), "that release fingerprinted the bytecode of Python 3.11")
    def test_its_program_keeps_finished_runs_and_resumes_the_paused_one(self):
        finished = {name: pathlib.Path(name).read_bytes() for name in FINISHED}
        began = consim.open_result("paused.h5")
        created, first_rows = began.attributes["created"], began.steps
        with contextlib.redirect_stdout(io.StringIO()) as output:
            runpy.run_path("program.py", run_name="__main__")

        self.assertEqual([name for name in FINISHED if pathlib.Path(name).read_bytes() != finished[name]], [])
        resumed = consim.open_result("paused.h5")
        self.assertEqual(resumed.attributes["created"], created)  # it didn't start over
        self.assertTrue(resumed.steps[: len(first_rows)].equals(first_rows))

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


if __name__ == "__main__":
    unittest.main()
