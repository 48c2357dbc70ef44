"""Kills and second runs at the moments in which a result or its checkpoint is replaced, closed or removed."""

import signal
import subprocess
import unittest

import program
from program import h5py

SCENARIO = program.INTERRUPTED.replace("epochs = 10", "epochs = 3")


def is_stopped(process):
    with open(f"/proc/{process.pid}/stat", encoding="utf-8") as status:
        return status.read().rsplit(")", 1)[1].split()[0] == "T"


class Moments(program.ProgramTest):
    def setUp(self):
        super().setUp()
        self.path = self.scenario(SCENARIO)
        self.output = self.folder / "a.h5"

    def run_with(self, moment, *options):
        """`consim run` that gets a signal at a call of a function (moment.cpp)."""
        return subprocess.Popen([program.PROGRAM, "run", self.path, "-o", self.output, *options], env=program.with_moment(moment),
                                stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

    def killed_at(self, moment, *options):
        process = self.run_with(moment, *options)
        _, errors = process.communicate(timeout=120 * program.SLOWDOWN)
        self.assertEqual(process.returncode, -signal.SIGKILL, errors)

    def files(self):
        return sorted(path.name for path in self.folder.iterdir() if path != self.path)

    def assert_complete(self):
        with h5py.File(self.output) as file:
            self.assertEqual(file.attrs["status"], b"complete")
            self.assertEqual(file["steps/step"][-1], 150)
        self.assertEqual(self.files(), ["a.h5"])

    def test_a_run_that_ends_while_another_looks_at_it_keeps_its_result(self):
        # The second run stops at each of its locks in turn, one of which is that of the output.
        stopped = 0
        for call in range(1, 13):
            with self.subTest(call):
                first = self.run_with("rename after 2 STOP", "--overwrite")  # it has a checkpoint
                self.addCleanup(first.stderr.close)
                self.assertTrue(program.wait_for(lambda: is_stopped(first), first))
                second = self.run_with(f"flock before {call} STOP", "--resume")
                self.addCleanup(second.stderr.close)
                stopped += program.wait_for(lambda: is_stopped(second), second)
                first.send_signal(signal.SIGCONT)
                self.assertEqual(first.wait(120), 0)
                before = self.output.stat().st_ino, self.output.read_bytes()
                second.send_signal(signal.SIGCONT)
                self.assertIn(second.wait(120), (0, 2))  # 2: the first one was still at work
                self.assertEqual((self.output.stat().st_ino, self.output.read_bytes()), before)
                self.assert_complete()
        self.assertGreater(stopped, 0)

    def test_a_run_that_is_killed_before_it_closes_its_result_is_complete(self):
        # The first file that is closed is the empty one, before its first row.
        self.killed_at("H5Fclose before 2 KILL")
        with h5py.File(self.output) as file:
            self.assertEqual(file.attrs["status"], b"complete")
        self.run_ok("run", self.path, "-o", self.output, "--resume")
        self.assert_complete()

    def test_a_run_that_is_killed_as_it_replaces_another_leaves_no_foreign_checkpoint(self):
        self.stopped(self.path, "-o", self.output, signal_name="KILL")
        self.killed_at("rename after 1 KILL", "--overwrite")
        self.run_ok("run", self.path, "-o", self.output, "--resume")
        self.assert_complete()

    def test_what_a_killed_run_had_not_named_yet_is_removed_by_the_next(self):
        self.killed_at("rename before 1 KILL")
        self.assertEqual(len(self.files()), 2, self.files())
        self.run_ok("run", self.path, "-o", self.output)
        self.assert_complete()


if __name__ == "__main__":
    unittest.main()
