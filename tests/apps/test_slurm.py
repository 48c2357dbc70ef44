"""A batch on several machines, with Slurm's own daemons and the job of docs/sweeps.md."""

import os
import re
import shutil
import signal
import subprocess
import tempfile
import unittest

import program
import slurm_cluster

SCENARIO = program.QUADRATIC.replace("epochs = 40", "epochs = 60")  # a few seconds
SWEEP = """
base = "scenario.toml"
[axes]
seed = [1, 2, 3, 4]
"""


def setUpModule():
    if problem := slurm_cluster.problem():
        raise unittest.SkipTest(problem)


class Slurm(program.ProgramTest):
    @classmethod
    def setUpClass(cls):
        """What one batch makes of the points by itself."""
        folder = cls.shared_folder()
        (folder / "scenario.toml").write_text(SCENARIO)
        (folder / "sweep.toml").write_text(SWEEP)
        subprocess.run([program.PROGRAM, "batch", folder / "sweep.toml", "-o", folder / "out"], capture_output=True, check=True)
        cls.expected = sorted((folder / "out").glob("*.h5"))

    def setUp(self):
        super().setUp()
        keeper = tempfile.TemporaryDirectory()
        self.addCleanup(keeper.cleanup)
        self.cluster = slurm_cluster.SlurmCluster(keeper.name)
        self.addCleanup(self.cluster.stop)
        self.results = self.folder / "results" / "sweep"

    def submit(self, machines="--nodes=2"):
        """The job of the documentation, on two machines with one run each."""
        self.scenario(SCENARIO)
        (self.folder / "sweep.toml").write_text(SWEEP)
        page = (program.SCENARIOS.parent / "docs" / "sweeps.md").read_text()
        script = re.search(r"```sh\n(#!/bin/bash.*?)```", page, re.S)[1].replace("consim batch", f"{program.PROGRAM} batch")
        script = script.replace("--nodes=4 --ntasks-per-node=1 --cpus-per-task=32", f"{machines} --ntasks-per-node=1 --cpus-per-task=1")
        (self.folder / "job.sh").write_text(script)
        done = subprocess.run(["sbatch", "--parsable", "--output=job.log", "job.sh"], cwd=self.folder, env=self.cluster.environment,
                              capture_output=True, text=True, check=True)
        return done.stdout.strip()

    def assert_all_complete(self, job):
        self.cluster.wait_for(lambda: self.cluster.has_ended(job), 100)
        self.assertIn(": 4 complete", (self.folder / "job.log").read_text())
        self.assertEqual(len(self.expected), 4)
        for file in self.expected:
            self.assert_same_result(self.results / file.name, file)

    def test_the_machines_share_the_runs(self):
        self.assert_all_complete(self.submit())
        self.assertEqual([self.cluster.tasks_on(machine) for machine in ("one", "two")], [1, 1])
        log = (self.folder / "job.log").read_text()
        self.assertEqual(len(re.findall(r"^complete +\d", log, re.M)), 4, log)
        self.assertEqual(log.count(": 4 complete"), 1, log)

    def test_small_jobs_share_the_runs_too(self):
        self.assert_all_complete(self.submit("--array=1-2"))
        log = (self.folder / "job.log").read_text()
        self.assertEqual(len(re.findall(r"^complete +\d", log, re.M)), 4, log)
        self.assertIn(": 4 complete", log)  # says the one that ends last

    @unittest.skipUnless("CONSIM_WITH_MPI" in os.environ and shutil.which("mpirun"), "needs libopenmpi-dev and openmpi-bin")
    def test_mpirun_spreads_one_run_over_the_machines(self):
        scenario = self.scenario(program.QUADRATIC.replace("epochs = 40", "epochs = 3"))
        job = self.folder / "one.sh"
        # Open MPI doesn't free all its memory.
        job.write_text("#!/bin/bash\n#SBATCH --nodes=2 --ntasks-per-node=1\nexport ASAN_OPTIONS=detect_leaks=0\n"
                       f"mpirun -x ASAN_OPTIONS --allow-run-as-root --map-by ppr:1:node --bind-to none {program.PROGRAM} run {scenario} -o one.h5\n")
        done = subprocess.run(["sbatch", "--wait", "--output=one.log", str(job)], cwd=self.folder, env=self.cluster.environment, check=False,
                              capture_output=True, text=True, timeout=100)
        self.assertEqual(done.returncode, 0, (self.folder / "one.log").read_text())
        self.assertEqual(self.cluster.tasks_on("two"), 1)
        self.run_ok("run", scenario, "-o", self.folder / "alone.h5")
        self.assert_same_result(self.folder / "one.h5", self.folder / "alone.h5")

    def test_a_job_whose_time_is_up_goes_on_later(self):
        job = self.submit()
        self.cluster.wait_for(lambda: len(list(self.results.glob("*.h5"))) >= 2)
        self.cluster.say("scancel", "--signal=TERM", job)  # what Slurm sends before the end
        self.cluster.wait_for(lambda: "PENDING" in self.cluster.say("scontrol", "show", "job", job))
        self.assertIn("interrupted", (self.folder / "job.log").read_text())
        # Slurm would wait for two minutes. A start right after the requeue can fail.
        self.cluster.say("scontrol", "update", f"jobid={job}", "StartTime=now+3")
        self.assert_all_complete(job)

    def test_a_cancelled_job_is_over(self):
        job = self.submit()
        self.cluster.wait_for(lambda: len(list(self.results.glob("*.h5"))) >= 2)
        self.cluster.say("scancel", job)
        self.cluster.wait_for(lambda: self.cluster.has_ended(job))
        self.assertIn("JobState=CANCELLED", self.cluster.say("scontrol", "show", "job", job))

    def test_a_run_that_dies_is_the_only_one_lost(self):
        job = self.submit()
        self.cluster.wait_for(lambda: len(list(self.results.glob("*.h5"))) >= 2)
        run = r"(^consim|main\(\)\)) run .*results/sweep/"  # pip's command starts Python with -c
        victim = self.cluster.wait_for(lambda: self.cluster.say("pgrep", "--full", run)).split()[0]
        subprocess.run(["kill", f"-{signal.SIGKILL.value}", victim], check=True)
        self.cluster.wait_for(lambda: self.cluster.has_ended(job), 100)
        self.assertRegex((self.folder / "job.log").read_text(), "[34] complete")  # the first batch continues the other one's
        self.assert_all_complete(self.submit())


if __name__ == "__main__":
    unittest.main()
