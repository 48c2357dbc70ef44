"""Several batches at work on the same points, as on several machines: each point is run once, whoever dies."""

import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import unittest

import program

SWEEP = """
base = "scenario.toml"
[axes]
workload.noise = [0.5, 1.0]
seed = [1, 2, 3, 4]
"""

# The second arm reads the first one's results.
ARMS = SWEEP + """
[[arms]]
name = "kept"
set = { phase = [
  { until = 0.5, algorithm = { kind = "dsgd", control = { kind = "fraction_of_max", reference = "arm:free" } } }, {}] }
axes = { phase.0.algorithm.control.fraction = [0.5] }
[[arms]]
name = "free"
set = { phase = [{ until = 0.5 }, {}] }
"""

TUNED = SWEEP + """
[tune]
seeds = [101]
lowest = "train_loss"
axes = { optimizer.learning_rate = [0.01, 0.05] }
"""

ENDED = re.compile(r"^complete +\d", re.MULTILINE)
DIVERGED = re.compile(r"^diverged +[\d:]+  ([\w=.,]+)", re.MULTILINE)


class BatchesTogether(program.ProgramTest):
    def sweep(self, text, epochs=10):
        self.scenario(program.QUADRATIC.replace("epochs = 40", f"epochs = {epochs}").replace("dimension = 3000", "dimension = 300"))
        path = self.folder / "sweep.toml"
        path.write_text(text)
        return path

    def start(self, sweep, *options):
        command = [program.PROGRAM, "batch", str(sweep), "-o", str(self.folder / "out"), "--jobs", "1", *options]
        return subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

    def assert_same_as_alone(self, sweep):
        """What they have made is what one batch makes, and nothing is left over."""
        self.run_ok("batch", sweep, "--output-dir", self.folder / "alone")
        names = [path.relative_to(self.folder / "alone") for path in sorted((self.folder / "alone").rglob("*"))]
        self.assertEqual([path.relative_to(self.folder / "out") for path in sorted((self.folder / "out").rglob("*"))], names)
        for name in names:
            if name.suffix == ".h5":
                self.assert_same_result(self.folder / "out" / name, self.folder / "alone" / name)

    def test_they_share_the_points(self):
        for text, runs in ((SWEEP, 8), (ARMS, 16), (TUNED, 12)):
            with self.subTest(text):
                sweep = self.sweep(text)
                batches = [self.start(sweep) for _ in range(3)]
                texts = [batch.communicate(timeout=300 * program.SLOWDOWN)[1] for batch in batches]
                self.assertEqual([batch.returncode for batch in batches], [0, 0, 0], texts)
                self.assertEqual(sum(len(ENDED.findall(text)) for text in texts), runs)
                self.assert_same_as_alone(sweep)
                shutil.rmtree(self.folder / "out")
                shutil.rmtree(self.folder / "alone")

    def test_what_a_killed_one_has_begun_is_finished_by_another(self):
        sweep = self.sweep(ARMS, epochs=25)
        chance = random.Random(3)
        batches = [self.start(sweep)]
        for _ in range(program.KILLS):
            batches.append(self.start(sweep))
            changes, seen = chance.randrange(1, 8), set()

            def changed():
                for path in (self.folder / "out").glob("*.checkpoint"):
                    try:
                        seen.add((path, path.stat().st_mtime_ns))
                    except FileNotFoundError:
                        pass
                return len(seen) > changes

            program.wait_for(changed, batches[-1])
            victim = batches.pop(chance.randrange(2))
            program.kill(victim)
            victim.stderr.close()
        batches.append(self.start(sweep))  # the other one may have left a run to its victim
        for batch in batches:
            batch.communicate(timeout=300 * program.SLOWDOWN)
            self.assertEqual(batch.returncode, 0)
        self.assert_same_as_alone(sweep)

    def test_a_diverged_point_is_tried_by_one_of_them(self):
        sweep = self.sweep(SWEEP + "[set]\noptimizer.learning_rate = 1000.0\n")
        batches = [self.start(sweep) for _ in range(2)]
        texts = [batch.communicate(timeout=300 * program.SLOWDOWN)[1] for batch in batches]
        self.assertEqual([batch.returncode for batch in batches], [3, 3])
        self.assertEqual(len(DIVERGED.findall("".join(texts))), 8, texts)

    def test_what_another_has_retried_since_the_plan_is_not_retried_again(self):
        """A batch that plans later rightly retries all, so the first one is held until the second has ended."""
        sweep, out = self.sweep(SWEEP + "[set]\noptimizer.learning_rate = 1000.0\n"), self.folder / "out"
        self.start(sweep).communicate(timeout=300 * program.SLOWDOWN)
        (out / "batch.json").unlink()  # a batch writes it once it has planned
        first = self.start(sweep, "--retry-failed")
        program.wait_for((out / "batch.json").exists, first)
        first.send_signal(signal.SIGSTOP)
        try:
            second = self.start(sweep, "--retry-failed")
            retried = DIVERGED.findall(second.communicate(timeout=300 * program.SLOWDOWN)[1])
            written = [(out / f"{name}.h5").stat().st_mtime_ns for name in retried]
        finally:
            first.send_signal(signal.SIGCONT)
        others = DIVERGED.findall(first.communicate(timeout=300 * program.SLOWDOWN)[1])
        self.assertEqual([first.returncode, second.returncode], [3, 3])
        self.assertEqual(len({*retried, *others}), 8)
        self.assertEqual([(out / f"{name}.h5").stat().st_mtime_ns for name in retried], written)

    def test_a_resumed_run_tells_its_batch_which_steps_took_no_time(self):
        """The batch foresees the time that is left from the others."""
        self.sweep(SWEEP)
        command = ["run", self.folder / "scenario.toml", "-o", self.folder / "one.h5", "--quiet", "--batch-parent", os.getpid()]
        # A line begins with the step, all steps, and those of the checkpoint.
        for option, told in (("--until=0.6", ["300", "500", "0"]), ("--resume", ["500", "500", "300"])):
            self.assertEqual(self.run_ok(*command, option).stdout.splitlines()[-1].split()[:3], told)

    def test_trial_runs_that_fail_end_all_batches(self):
        """None waits for what another one has given up."""
        sweep = self.sweep(TUNED + "[tune.set]\nworkload.steps_per_epoch = 50\nphase = [{ until = 0.0001 }, { until = 0.0002 }, {}]\n")
        batches = [self.start(sweep) for _ in range(2)]
        texts = [batch.communicate(timeout=60 * program.SLOWDOWN)[1] for batch in batches]
        self.assertEqual([batch.returncode for batch in batches], [3, 3], texts)
        self.assertIn("some trial runs have failed", texts[0])

    def test_a_result_of_another_sweep_is_no_success(self):
        """A point that waits, while another batch makes a run of its name with other settings."""
        first = self.start(self.sweep(SWEEP, epochs=100))
        self.assertTrue(program.wait_for(lambda: any((self.folder / "out").glob("*.checkpoint")), first))
        other = self.sweep(SWEEP.replace("[1, 2, 3, 4]", "[4]") + "[set]\noptimizer.momentum = 0.25\n")
        self.run_ok("batch", other, "-o", self.folder / "out")
        text = first.communicate(timeout=300 * program.SLOWDOWN)[1]
        self.assertEqual(first.returncode, 3)
        self.assertEqual(len(ENDED.findall(text)), 6, text)

    @unittest.skipUnless("CONSIM_WITH_MPI" in os.environ and shutil.which("mpirun"), "needs libopenmpi-dev and openmpi-bin")
    def test_mpirun_starts_them(self):
        sweep = self.sweep(SWEEP)
        command = ["mpirun", "--allow-run-as-root", "--oversubscribe", "--bind-to", "none", "-n", "2", program.PROGRAM, "batch", str(sweep),
                   "--output-dir", str(self.folder / "out")]
        done = subprocess.run(command, capture_output=True, text=True, timeout=300 * program.SLOWDOWN, check=True)
        self.assertEqual(done.stdout.count(": 8 complete"), 1)
        self.assertEqual(len(ENDED.findall(done.stderr)), 8, done.stderr)
        self.assert_same_as_alone(sweep)


if __name__ == "__main__":
    unittest.main()
