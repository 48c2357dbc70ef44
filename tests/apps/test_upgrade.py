"""Another build of the program takes over: it continues runs and batches, and says where it may compute otherwise."""

import json
import os
import pathlib
import platform
import re
import shutil
import signal
import unittest

import program
from program import h5py
from test_stopped_evaluations import SCENARIO as SENTENCES

WORDS = {"one": "eins", "two": "zwei", "three": "drei", "four": "vier"}
MODULES = ("libconsim_models_torch.so", "libconsim_subwords.so")


def by_another_program(checkpoint):
    """Changes the text that says how the writer of the checkpoint rounds, the first with glibc's version."""
    content = checkpoint.read_bytes()[:-8]
    assert b"glibc 2" in content
    checkpoint.write_bytes(program.with_checksum(content.replace(b"glibc 2", b"glibc 1", 1)))


def copied_program(folder):
    """The files of a program that may be replaced: its own and those of its modules."""
    built = pathlib.Path(program.PROGRAM)
    copies = {folder / "bin" / "consim": built}
    for module in MODULES:
        copies[folder / "lib" / "consim" / module] = built.parents[1] / "models" / module
    for copy, source in copies.items():
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(source, copy)
    return list(copies)


class Upgrade(program.ProgramTest):
    def test_other_programs_continue_a_run_say_so_once_and_are_recorded(self):
        scenario = self.scenario(program.INTERRUPTED)
        whole, output = self.folder / "whole.h5", self.folder / "stopped.h5"
        checkpoint = output.with_name("stopped.h5.checkpoint")
        self.run_ok("run", scenario, "-o", whole)
        self.stopped(scenario, "-o", output)
        notes = []
        for is_another in (True, False, True):
            if is_another:
                by_another_program(checkpoint)
            done = program.consim(
                "run", scenario, "-o", output, "--resume", env=program.with_moment("rename after 2 TERM")
            )
            self.assertEqual(done.returncode, 128 + signal.SIGTERM, done.stderr)
            notes.append(done.stderr.count("may round differently. The result file records this"))
        self.assertEqual(notes, [1, 0, 1])
        self.run_ok("run", scenario, "-o", output, "--resume")
        with h5py.File(output) as file:
            others = file.attrs["continued_by"].decode().split("; ")
        self.assertEqual(len(others), 2)
        for other in others:
            version = re.escape(self.run_ok("--version").stdout.split()[1])
            self.assertRegex(other, rf"^{version} .*from step \d+, with calculations \d+, ")
        found, wanted = program.contents(output), program.contents(whole)
        self.assertEqual([name for name in wanted if found[name] != wanted[name]], ["/@continued_by"])

    @unittest.skipUnless(platform.machine() == "x86_64", "needs another processor that OpenBLAS knows")
    def test_another_type_of_processor_may_round_differently(self):
        scenario, output = self.scenario(program.INTERRUPTED), self.folder / "stopped.h5"
        self.stopped(scenario, "-o", output)
        done = program.consim(
            "run", scenario, "-o", output, "--resume", env=os.environ | {"OPENBLAS_CORETYPE": "Prescott"}
        )
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("may round differently", done.stderr)

    @unittest.skipUnless("CONSIM_WITH_TORCH" in os.environ, "needs LibTorch")
    def test_another_program_may_round_weights_differently_but_needs_the_same_data(self):
        self.write_translations(WORDS, test_every=11)
        scenario, output = self.scenario(SENTENCES + "checkpoint_every_epochs = 1\n"), self.folder / "stopped.h5"
        words = (scenario, "--set", "topology.mixing=best_constant", "-o", output)
        self.stopped(*words)
        by_another_program(output.with_name("stopped.h5.checkpoint"))
        self.write_translations(WORDS | {"one": "uno"}, test_every=11)
        self.refused(
            "run",
            *words,
            "--resume",
            says=["a data, model, graph, weight or reference file", "has changed since the run began"],
        )
        self.write_translations(WORDS, test_every=11)
        self.run_ok("run", *words, "--resume")

    @unittest.skipUnless("CONSIM_WITH_TORCH" in os.environ, "needs LibTorch")
    @program.native_only
    def test_a_run_ends_well_though_its_program_is_removed(self):
        scenario = self.scenario(program.PICTURES.replace("epochs = 6", "epochs = 2"))
        files = copied_program(self.folder)
        # It stops when it has its result file, and writes a checkpoint later.
        environment = program.with_moment("rename after 1 STOP")
        environment["ASAN_OPTIONS"] += ":detect_leaks=0"  # the sanitizer would read the removed files
        process = program.subprocess.Popen(
            [files[0], "run", scenario, "-o", self.folder / "a.h5", "--quiet"], env=environment
        )
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        for file in files:
            file.unlink()
        process.send_signal(signal.SIGCONT)
        self.assertEqual(process.wait(120), 0)

    def test_tables_name_programs_that_calculate_differently(self):
        scenario = self.scenario(program.QUADRATIC.replace("epochs = 40", "epochs = 2"))
        for seed in (1, 2):
            self.run_ok("run", scenario, "--set", f"seed={seed}", "-o", self.folder / f"{seed}.h5")
        files = [self.folder / "1.h5", self.folder / "2.h5"]
        self.assertEqual(self.run_ok("table", *files).stderr, "")
        # Version 0.2.0 stored the last version that had changed a run, next to the version of its build.
        with h5py.File(files[0], "r+") as file:
            file.attrs.modify("numerics_version", 8)
        self.assertEqual(self.run_ok("table", *files).stderr, "")
        with h5py.File(files[0], "r+") as file:
            file.attrs.modify("numerics_version", 1)
            del file.attrs["program_numerics"]
        self.assertIn(
            f"different numerics versions: 1 of version 1, such as {files[0]}; 1 of version 17",
            self.run_ok("table", *files).stderr,
        )

    def test_the_warning_on_versions_is_short_and_points_to_the_list_of_changes(self):
        scenario = self.scenario(program.QUADRATIC.replace("epochs = 40", "epochs = 2"))
        old, new = self.folder / "old.h5", self.folder / "new.h5"
        for path in (old, new):
            self.run_ok("run", scenario, "-o", path)
        with h5py.File(old, "r+") as file:
            newest = int(file.attrs["program_numerics"])
            file.attrs.modify("numerics_version", 1)
            del file.attrs["program_numerics"]
        with h5py.File(new, "r+") as file:
            file.attrs.modify("numerics_version", newest)
        (warning,) = [line for line in self.run_ok("table", old, new).stderr.splitlines() if "numerics" in line]
        self.assertLess(len(warning) - len(f"{old}{new}"), 200)
        self.assertIn(f"1 of version {newest}, such as {new}; run consim list numerics to see what changed", warning)
        lines = self.run_ok("list", "numerics").stdout.splitlines()
        self.assertEqual([int(line.split()[2]) for line in lines], list(range(2, newest + 1)))
        self.assertRegex(lines[0], "^since version 2 +steps and messages take different simulated times$")


class Batches(program.ProgramTest):
    SWEEP = 'base = "scenario.toml"\n[axes]\nseed = [1, 2, 3]\n'

    def sweep(self, scenario):
        self.scenario(scenario)
        (self.folder / "sweep.toml").write_text(self.SWEEP)
        return self.folder / "sweep.toml", "--output-dir", self.folder / "out"

    def test_an_interrupted_point_is_continued_by_another_program(self):
        words = self.sweep(program.QUADRATIC)
        checkpoint = self.folder / "out" / "seed=1.h5.checkpoint"
        process = program.start("batch", *words, "--jobs", "1")
        self.assertTrue(program.wait_for(checkpoint.exists, process))
        process.send_signal(signal.SIGTERM)
        process.wait()
        by_another_program(checkpoint)
        for _ in range(2):  # the second batch shows the stored note
            done = self.run_ok("batch", *words)
            self.assertIn("3 complete", done.stdout)
            self.assertEqual(done.stderr.count("may round differently"), 1, done.stderr)

    @unittest.skipUnless("CONSIM_WITH_TORCH" in os.environ, "needs LibTorch")
    @program.native_only
    def test_a_batch_ends_well_though_its_program_is_replaced(self):
        self.write_translations(WORDS, test_every=11)
        words = self.sweep(SENTENCES.replace("epochs = 2", "epochs = 1"))
        files = copied_program(self.folder)
        process = program.subprocess.Popen(
            [files[0], "batch", *words, "--jobs", "1"], stdout=program.subprocess.PIPE, text=True
        )
        self.assertTrue(program.wait_for((self.folder / "out" / "seed=1.h5").exists, process))
        for file in files:
            new = file.with_suffix(".new")
            new.write_text("half an update")
            new.replace(file)
        self.assertIn("3 complete", process.communicate()[0])
        self.assertEqual(process.returncode, 0)

    def test_folders_and_tuned_values_have_a_version(self):
        words = self.sweep(program.QUADRATIC.replace("epochs = 40", "epochs = 1"))
        self.run_ok("batch", *words)
        description = self.folder / "out" / "batch.json"
        self.assertEqual(json.loads(description.read_text()), {"batch_version": 1})
        description.write_text('{"batch_version": 2}')
        self.refused("batch", *words, says=["batch.json: the folder has format version 2"])
        description.write_text("[]")
        self.refused("batch", *words, says=["batch.json: isn't from consim batch"])
        self.assertFalse((self.folder / "out" / "batch.lock").exists())

    def test_tables_leave_out_tuned_values_that_arent_consims(self):
        words = self.sweep(program.QUADRATIC.replace("epochs = 40", "epochs = 1"))
        self.run_ok("batch", *words)
        tuning = self.folder / "out" / "tuning.json"
        for text, what in (
            ("[1]", "isn't from consim batch"),
            ('{"version": 2}', "isn't from consim batch"),
            ("no JSON", "isn't from consim batch"),
            ('[{"version": 3}]', "has version 3"),
        ):
            with self.subTest(text):
                tuning.write_text(text)
                self.assertIn(f"consim: left out: {tuning}: {what}", self.run_ok("table", self.folder / "out").stderr)
        tuned = self.folder / "tuned.toml"
        tuned.write_text(
            self.SWEEP + '[tune]\nseeds = [11]\nlowest = "train_loss"\n'
            "[tune.axes]\noptimizer.learning_rate = [0.01, 0.02]\n"
        )
        self.refused("batch", tuned, *words[1:], says=["tuning.json: has version 3", "move it away"])
        self.assertIn('"version": 3', tuning.read_text())


if __name__ == "__main__":
    unittest.main()
