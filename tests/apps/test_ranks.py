"""`mpirun consim run`: several processes compute one run, with the bits of a single one."""

import json
import os
import shutil
import signal
import subprocess
import unittest

import program
from test_resume import ALGORITHMS

if "CONSIM_WITH_MPI" not in os.environ or shutil.which("mpirun") is None:
    raise unittest.SkipTest("needs libopenmpi-dev and openmpi-bin")


MORE = {
    "gradient_tracking": ["--set", "algorithm.kind=gradient_tracking", "--set", "optimizer.momentum=0"],
    "asynchronous": ["--set", "algorithm.kind=ad_psgd", "--set", "optimizer.momentum=0"],
    "compressed": ["--set", "algorithm.kind=choco", "--set", "optimizer.momentum=0"],
    "controlled": ["--set", 'algorithm.control={ kind = "target", distance = 5.0 }'],
}


def mpirun(ranks, *arguments):
    """Of one thread each. Open MPI wants to be asked before it runs as root, or more processes than there are cores."""
    return ["mpirun", "--allow-run-as-root", "--oversubscribe", "--bind-to", "none", "-n", str(ranks), program.PROGRAM, "run",
            *map(str, arguments), "--threads", "1"]


class Ranks(program.ProgramTest):
    def finished(self, ranks, *arguments):
        done = subprocess.run(mpirun(ranks, *arguments, "--json"), capture_output=True, text=True, timeout=400, check=False)
        self.assertEqual(done.returncode, 0, done.stderr + done.stdout)
        return json.loads(done.stdout)

    def check(self, text, settings):
        scenario = self.scenario(text)
        for name, changes in settings.items():
            with self.subTest(name):
                alone = self.folder / f"{name}.h5"
                self.run_ok("run", scenario, *changes, "-o", alone)
                for ranks in (2, 3):
                    output = self.folder / f"{name}-{ranks}.h5"
                    self.finished(ranks, scenario, *changes, "-o", output)
                    self.assert_same_result(alone, output)

    def test_quadratic(self):
        self.check(program.QUADRATIC.replace("epochs = 40", "epochs = 3"), {**ALGORITHMS, **MORE})

    @unittest.skipUnless(os.environ.get("CONSIM_WITH_TORCH"), "built without LibTorch")
    def test_pictures(self):
        self.check(program.PICTURES.replace("epochs = 6", "epochs = 2"), {"dsgd": []})

    def test_a_killed_run_goes_on_with_another_number_of_ranks(self):
        scenario, alone, output = self.scenario(program.QUADRATIC), self.folder / "alone.h5", self.folder / "killed.h5"
        self.run_ok("run", scenario, "-o", alone)
        checkpoint = output.with_name("killed.h5.checkpoint")
        process = subprocess.Popen(mpirun(3, scenario, "-o", output), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.assertTrue(program.wait_for(checkpoint.exists, process))
        ranks = subprocess.run(["pgrep", "-P", str(process.pid)], capture_output=True, text=True, check=True).stdout.split()
        os.kill(int(ranks[-1]), signal.SIGKILL)  # then mpirun ends the others
        self.assertNotEqual(process.wait(timeout=60), 0)
        self.finished(2, scenario, "-o", output, "--resume")
        self.assert_same_result(alone, output)

    def test_a_stopped_run_has_the_time_to_save(self):
        scenario, alone, output = self.scenario(program.QUADRATIC), self.folder / "alone.h5", self.folder / "stopped.h5"
        self.run_ok("run", scenario, "-o", alone)
        process = subprocess.Popen(mpirun(2, scenario, "-o", output), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.assertTrue(program.wait_for(output.exists, process))
        process.send_signal(signal.SIGUSR1)
        process.wait(timeout=60)
        with program.h5py.File(output) as file:
            self.assertEqual(file.attrs["status"], b"interrupted")
        self.finished(2, scenario, "-o", output, "--resume")
        self.assert_same_result(alone, output)

    @unittest.skipUnless(os.environ.get("CONSIM_WITH_TORCH"), "built without LibTorch")
    def test_a_rank_that_can_not_compute_is_named(self):
        command = mpirun(1, self.scenario(program.PICTURES), "-o", self.folder / "none.h5")
        second = [":", "-n", "2", "-x", "CONSIM_TORCH_MODULE=/nowhere.so", *command[command.index(program.PROGRAM):]]
        done = subprocess.run(command + second, capture_output=True, text=True, timeout=100, check=False)
        self.assertEqual(done.returncode, 2, done.stderr)
        for rank in (1, 2):
            self.assertRegex(done.stderr, f"rank {rank} on .*/nowhere.so")

    def test_wrong_input_is_told_once(self):
        done = subprocess.run(mpirun(3, self.scenario("[topology]\nfamily = 3\n")), capture_output=True, text=True, timeout=60,
                              check=False)
        self.assertEqual(done.returncode, 2)
        self.assertEqual(done.stderr.count("topology.family"), 1)


if __name__ == "__main__":
    unittest.main()
