"""What clusters do differently: file systems without locks, and jobs that own only some of a machine's cores."""

import errno
import os
import signal
import unittest

import program
from program import h5py

# Lustre without the option flock, NFS without lockd, and Cray's DVS.
ERRORS = (errno.ENOSYS, errno.ENOLCK, 524)
NOTE = "doesn't support locks"
SHORT = program.QUADRATIC.replace("epochs = 40", "epochs = 2").replace("dimension = 3000", "dimension = 30")


def without_locks(error, moment=""):
    """The environment in which every lock fails (no_locks.cpp), and HDF5 has its default settings."""
    environment = program.with_moment(moment)
    environment["LD_PRELOAD"] += " " + os.environ["CONSIM_NO_LOCKS_LIBRARY"]
    environment.pop("HDF5_USE_FILE_LOCKING", None)
    return environment | {"CONSIM_LOCK_ERROR": str(error)}


class WithoutLocks(program.ProgramTest):
    def succeeds(self, error, *words):
        done = program.consim(*words, env=without_locks(error), cwd=self.folder)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done

    def sweep(self):
        self.scenario(SHORT)
        (self.folder / "sweep.toml").write_text('base = "scenario.toml"\n[axes]\nseed = [1, 2, 3]\n')
        return "batch", self.folder / "sweep.toml", "--output-dir", self.folder / "out"

    def test_a_killed_run_is_repaired_resumed_and_exported(self):
        scenario = self.scenario(SHORT.replace("checkpoint_every_epochs = 3", "checkpoint_every_epochs = 1"))
        self.assertNotIn(NOTE, self.run_ok("run", scenario, "-o", self.folder / "whole.h5").stderr)
        for error in ERRORS:
            with self.subTest(error):
                output = self.folder / f"{error}.h5"
                killed = program.start("run", scenario, "-o", output, env=without_locks(error, "rename after 2 KILL"))
                self.assertEqual(killed.wait(120), -signal.SIGKILL)
                for command in ("info", "watch"):
                    self.assertIn("may still be running", self.succeeds(error, command, output).stderr)
                self.succeeds(error, "repair", output)
                self.assertEqual(self.succeeds(error, "run", output, "--resume").stderr.count(NOTE), 1)
                self.succeeds(error, "export", output, "--hdf5", f"joint-{error}.h5")
                self.assert_same_result(self.folder / "whole.h5", output)
                self.assertEqual(list(self.folder.glob(f"{error}.h5.*")), [])

    def test_a_batch_completes_with_one_note(self):
        done = self.succeeds(errno.ENOLCK, *self.sweep())
        self.assertIn("3 complete", done.stdout)
        self.assertEqual(done.stderr.count(NOTE), 1)
        self.assertEqual(list(self.folder.glob("out/*.lock")), [])

    def test_batches_of_one_srun_do_not_overwrite_each_other(self):
        task = {"SLURM_PROCID": "0", "SLURM_STEP_NUM_TASKS": "2"}
        done = program.consim(*self.sweep(), env=without_locks(errno.ENOSYS) | task)
        self.assertEqual(done.returncode, 2)
        self.assertIn("start a single consim batch", done.stderr)
        self.assertFalse((self.folder / "out").exists())


class Cores(program.ProgramTest):
    def test_a_run_uses_only_its_share(self):
        scenario, output = self.scenario(SHORT), self.folder / "a.h5"
        alone = {name: value for name, value in os.environ.items() if not name.startswith("SLURM_")}

        def threads(job, *words, **options):
            done = program.consim("run", scenario, "-o", output, "--overwrite", *words, env=alone | job, **options)
            self.assertEqual(done.returncode, 0, done.stderr)
            with h5py.File(output) as file:
                return file.attrs["threads"]

        self.assertEqual(threads({"SLURM_CPUS_ON_NODE": "1"}), 1)
        self.assertEqual(threads({"SLURM_CPUS_ON_NODE": "64", "SLURM_CPUS_PER_TASK": "1"}), 1)
        self.assertEqual(threads({"SLURM_CPUS_ON_NODE": "2", "SLURM_STEP_TASKS_PER_NODE": "2(x3)"}), 1)
        self.assertEqual(threads({"SLURM_CPUS_PER_TASK": "1"}, "--threads", 3), 3)
        self.assertEqual(threads({"SLURM_CPUS_PER_TASK": "4096", "SLURM_CPUS_ON_NODE": "none"}), threads({}))
        core = min(os.sched_getaffinity(0))
        self.assertEqual(threads({}, preexec_fn=lambda: os.sched_setaffinity(0, {core})), 1)


if __name__ == "__main__":
    unittest.main()
