"""What others do to a run: its file is removed under it, a signal comes early or twice, a disk is full."""

import os
import pathlib
import resource
import shutil
import signal
import subprocess
import unittest

import program
from program import consim, h5py

# Long enough to be met; checkpoints and flushes come every few milliseconds.
LONG = program.QUADRATIC.replace("epochs = 40", "epochs = 100000")


class LostFile(program.ProgramTest):
    """A result that loses its name while it is written is noticed, and put back with its rows."""

    def disturbed(self, disturb, folder="results"):
        output = self.folder / folder / "a.h5"
        checkpoint = output.with_name("a.h5.checkpoint")
        process = program.start("run", self.scenario(LONG), "-o", output)
        self.assertTrue(program.wait_for(checkpoint.exists, process))
        first = checkpoint.stat().st_mtime_ns
        self.assertTrue(program.wait_for(lambda: checkpoint.stat().st_mtime_ns != first, process))
        disturb(output)
        self.assertEqual(process.wait(120), 3)
        return output

    def assert_rescued(self, path):
        with h5py.File(path) as file:
            self.assertEqual(file.attrs["status"], b"failed")
            self.assertIn(b"removed or replaced", file.attrs["reason"])
            # The first checkpoint, after 150 steps, has 50; the run was disturbed after the second one.
            self.assertGreater(len(file["steps/step"]), 50)

    def test_removed(self):
        output = self.disturbed(lambda path: path.unlink())
        self.assert_rescued(output)

        def goes_on():
            information = consim("info", output, "--json").stdout
            return '"status": "running"' in information

        # The last checkpoint counts on rows that are all there.
        process = program.start("run", self.scenario(LONG), "-o", output, "--resume")
        self.assertTrue(program.wait_for(goes_on, process))
        process.send_signal(signal.SIGTERM)
        self.assertEqual(process.wait(120), 128 + signal.SIGTERM)

    def test_removed_with_its_folder(self):
        self.assert_rescued(self.disturbed(lambda path: shutil.rmtree(path.parent)))

    def test_replaced(self):
        def replace(path):
            other = path.with_name("other")
            other.write_text("somebody else's")
            other.rename(path)

        output = self.disturbed(replace)
        self.assertEqual(output.read_text(), "somebody else's")
        self.assert_rescued(output.with_name("a.h5.rescued"))
        self.assertTrue(output.with_name("a.h5.rescued.checkpoint").exists())

    def test_replaced_where_an_earlier_rescue_is_kept(self):
        def replace(path):
            path.with_name("a.h5.rescued").write_text("an earlier run's")
            path.unlink()
            path.write_text("somebody else's")

        output = self.disturbed(replace)
        self.assertEqual(output.with_name("a.h5.rescued").read_text(), "an earlier run's")
        self.assert_rescued(output.with_name("a.h5.rescued-2"))

    def test_cut_off(self):
        output = self.disturbed(lambda path: os.truncate(path, 8192))
        self.assertTrue(output.with_name("a.h5.checkpoint").exists())

    def test_checkpoint_without_its_result(self):
        output = self.disturbed(lambda path: path.unlink())
        checkpoint = output.with_name("a.h5.checkpoint")
        output.unlink()
        before = checkpoint.read_bytes()
        done = consim("run", self.scenario(LONG), "-o", output, "--resume")
        self.assertEqual(done.returncode, 2)
        self.assertIn("a.h5: is missing", done.stderr)
        self.assertEqual(checkpoint.read_bytes(), before)

    def test_checkpoint_larger_than_files_may_be(self):
        # The result and what it reserves fit, the checkpoint doesn't: it has 4 rows of 2 MB.
        output = self.folder / "a.h5"
        scenario = self.scenario(LONG.replace("dimension = 3000", "dimension = 262144"))
        limit = lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (6 << 20, 6 << 20))  # noqa: E731
        done = consim("run", scenario, "-o", output, "--set", "output.models=none", preexec_fn=limit)
        self.assertEqual(done.returncode, 3, done.stderr)
        self.assertIn("File too large", done.stdout)
        self.assertEqual([path.name for path in self.folder.glob("a.h5*")], ["a.h5"])


class Signals(program.ProgramTest):
    def test_twice_at_once_is_one_request(self):
        output = self.folder / "a.h5"
        process = program.start("run", self.scenario(LONG), "-o", output)
        self.assertTrue(program.wait_for(output.exists, process))
        process.send_signal(signal.SIGINT)
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(120), 128 + signal.SIGINT)
        with h5py.File(output) as file:
            self.assertEqual(file.attrs["status"], b"interrupted")

    @unittest.skipUnless(os.environ.get("CONSIM_WITH_TORCH"), "built without LibTorch")
    def test_a_signal_while_data_are_read_stops_the_run_cleanly(self):
        # Some seconds pass while the pictures are made; the signal comes when the handler is there.
        pictures = program.PICTURES.replace("train_samples = 512", "train_samples = 400000").replace(
            'model = { name = "resnet8", width = 4 }', 'model = { name = "mlp", hidden = [4] }')
        output = self.folder / "a.h5"
        process = program.start("run", self.scenario(pictures), "-o", output)
        self.assertTrue(program.wait_for(lambda: handles(process.pid, signal.SIGTERM), process))
        process.send_signal(signal.SIGTERM)
        self.assertEqual(process.wait(120), 128 + signal.SIGTERM)
        self.assertTrue(output.with_name("a.h5.checkpoint").exists())
        with h5py.File(output) as file:
            self.assertEqual((file.attrs["status"], file.attrs["steps_done"]), (b"interrupted", 0))


    def test_what_is_ignored_at_the_start_stays_ignored(self):
        numbers = (signal.SIGHUP, signal.SIGINT, signal.SIGTERM, signal.SIGUSR1)
        for number, other in zip(numbers, numbers[1:] + numbers[:1]):
            output = self.folder / f"{number}.h5"
            process = program.start("run", self.scenario(LONG), "-o", output, ignored=[number])
            self.assertTrue(program.wait_for(output.exists, process))
            self.assertTrue(handles(process.pid, number, "SigIgn"))
            process.send_signal(number)
            process.send_signal(other)
            self.assertEqual(process.wait(120), 128 + other)

    def test_a_batch_and_its_runs_outlive_the_terminal(self):
        scenario, out = self.scenario(LONG), self.folder / "out"
        sweep = self.folder / "sweep.toml"
        sweep.write_text(f'base = "{scenario.name}"\n[axes]\nseed = [1]\n')
        # A batch that ignores SIGTERM stops its runs by it all the same.
        process = program.start("batch", sweep, "--output-dir", out, ignored=[signal.SIGHUP, signal.SIGTERM])
        self.assertTrue(program.wait_for((out / "seed=1.h5").exists, process))
        run = int(pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text())
        for one in (process.pid, run):
            self.assertTrue(handles(one, signal.SIGHUP, "SigIgn"))
            os.kill(one, signal.SIGHUP)
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(120), 128 + signal.SIGINT)
        with h5py.File(out / "seed=1.h5") as file:
            self.assertEqual(file.attrs["status"], b"interrupted")


def handles(process, number, how="SigCgt"):
    with open(f"/proc/{process}/status", encoding="utf-8") as status:
        for line in status:
            if line.startswith(how + ":"):
                return int(line.split()[1], 16) >> (number - 1) & 1
    return False


class Messages(program.ProgramTest):
    def test_resume_without_a_checkpoint_is_told(self):
        short = self.scenario(program.QUADRATIC)
        done = consim("run", short, "-o", self.folder / "a.h5", "--resume")
        self.assertEqual(done.returncode, 0)
        self.assertIn("no checkpoint", done.stderr)

    def test_weights_that_do_not_keep_the_average_are_told(self):
        done = consim("run", self.scenario(program.QUADRATIC), "-o", self.folder / "a.h5",
                      "--set", "topology={family='star', nodes=8, mixing='uniform'}")
        self.assertEqual(done.returncode, 0)
        self.assertIn("gossip doesn't preserve the average", done.stderr)

    def test_an_answer_that_is_lost_is_an_error(self):
        with open("/dev/full", "wb") as full:
            done = subprocess.run([program.PROGRAM, "list", "models"], stdout=full, stderr=subprocess.PIPE)
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"No space left on device", done.stderr)


if __name__ == "__main__":
    unittest.main()
