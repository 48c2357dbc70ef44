"""Files that lie beside a result and aren't the run's own: none is changed, and none makes a run wait."""

import os
import unittest

import program
from program import consim


class Neighbours(program.ProgramTest):
    def setUp(self):
        super().setUp()
        self.output = self.folder / "a.h5"
        self.command = ["run", self.scenario(program.QUADRATIC), "-o", self.output]

    def test_files_of_similar_names_stay(self):
        names = ["a.h5.new", "a.h5.checkpoint.new", "a.h5.repaired", "a.h5.part-0123456789abcdef"]
        for name in names[:2]:
            (self.folder / f"linked-{name}").write_text("precious")
            (self.folder / name).symlink_to(f"linked-{name}")
        for name in names[2:]:
            (self.folder / name).write_text("precious")
        self.run_ok(*self.command)
        self.assertEqual([(self.folder / name).read_text() for name in names], ["precious"] * 4)

    def test_a_lock_that_is_somebody_elses_is_refused(self):
        lock = self.folder / "a.h5.lock"
        lock.write_text("precious")
        self.refused(*self.command, says=["a.h5.lock: is not a consim lock file; move it away"])
        self.assertEqual(lock.read_text(), "precious")

    def test_a_checkpoint_without_its_result_is_replaced_only_when_asked(self):
        checkpoint = self.folder / "a.h5.checkpoint"
        process = program.start(*self.command, "--set", "run.epochs=10000")
        self.assertTrue(program.wait_for(checkpoint.exists, process))
        program.kill(process)
        self.output.unlink()
        before = checkpoint.read_bytes()
        self.refused(*self.command, says=["a.h5.checkpoint: belongs to a run whose result is gone; --overwrite"])
        self.assertEqual(checkpoint.read_bytes(), before)
        self.run_ok(*self.command, "--overwrite")
        self.assertFalse(checkpoint.exists())

    def test_a_checkpoint_that_is_somebody_elses_is_refused(self):
        checkpoint = self.folder / "a.h5.checkpoint"
        checkpoint.write_text("precious")
        for words in ([], ["--overwrite"], ["--resume"]):
            self.refused(*self.command, *words, says=["a.h5.checkpoint: is not a consim checkpoint; move it away"])
        self.assertEqual(checkpoint.read_text(), "precious")

    def test_pipes_are_refused_at_once(self):
        for name in ("a.h5.lock", "a.h5.checkpoint"):
            with self.subTest(name):
                os.mkfifo(self.folder / name)
                done = consim(*self.command, "--resume")
                self.assertEqual(done.returncode, 2, done.stderr)
                self.assertIn(name, done.stderr)
                (self.folder / name).unlink()


if __name__ == "__main__":
    unittest.main()
