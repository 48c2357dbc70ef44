"""Every version reads what released programs stored, with the values that those programs told."""

import csv
import os
import re
import shutil
import subprocess
import sys
import unittest

import program
from program import h5py, numpy

REVISIONS = ("f06fbfa", "ddd03a7")


# As if a kill had met the run in the middle of a flush: it takes the path of a result.
KILLED = """
import os, sys, h5py, numpy
file = h5py.File(sys.argv[1], "r+", libver="latest")
file.attrs.modify("status", numpy.bytes_("running"))
file["steps/theta"].resize(len(file["steps/step"]) - 1, axis=0)
file.swmr_mode = True
os._exit(0)
"""


def lines_of(text):
    """Without their alignment, which may change."""
    return [" ".join(line.split()) for line in text.splitlines()]


def reworded(recorded):
    """Returns the lines that a release printed, with the same values in the current wording."""
    text = re.sub(r"(B|rounds|tests) a (node|step)\b", r"\1 per \2", recorded)
    return lines_of(re.sub(r"(?<=[ (])1 (round|epoch)s\b", r"1 \1", text))


def without_times(lines):
    """Drops the lines that depend on the clock. A resumed run's gossip continues on the current one."""
    return [line for line in lines if not line.startswith(("simulated", "trajectory hash"))]


class Released(program.ProgramTest):
    def setUp(self):
        super().setUp()
        self.folders = [program.unpack_released(revision, self.folder) for revision in REVISIONS]

    def test_they_have_the_values_that_their_programs_told(self):
        for folder in self.folders:
            sections = re.split(r"^== consim (.*)\n", (folder / "told.txt").read_text(), flags=re.M)[1:]
            self.assertGreater(len(sections), 4)
            for words, told in zip(sections[::2], sections[1::2]):
                with self.subTest(words, revision=folder.name):
                    # What `info` told at first has an option of its own now.
                    words += " --all" if words.startswith("info") and "--all" not in words else ""
                    done = subprocess.run(["sh", "-c", f"'{program.PROGRAM}' {words}"], cwd=folder, capture_output=True,
                                          text=True, check=False)
                    self.assertEqual(done.returncode, 0, done.stderr)
                    # Later versions tell more.
                    self.assertEqual([line for line in reworded(told) if line not in lines_of(done.stdout)], [])

    def test_every_command_takes_them(self):
        for folder in self.folders:
            network, picture = folder / "network.h5", folder / "a.svg"
            with self.subTest(revision=folder.name):
                self.run_ok("export", network, "--csv", folder / "csv", "--hdf5", folder / "all.h5")
                steps = folder / "csv" / "network" / "steps.csv"
                with h5py.File(network) as file, open(steps, encoding="ascii") as table:
                    rows = list(csv.DictReader(table))
                    for column in ("step", "train_loss", "consensus_distance"):
                        self.assertEqual([float(row[column]) for row in rows], list(file["steps"][column]))
                self.run_ok("plot", network, "-o", picture)
                self.run_ok("report", network, "-o", folder / "a.html")
                self.run_ok("watch", network)
                self.assertIn("in order", self.run_ok("repair", network).stdout)
        traced = self.folders[-1] / "network.h5"
        self.run_ok("trace", traced, "-o", self.folder / "trace.json")
        self.run_ok("plot", traced, "--timeline", "0:3", "-o", self.folder / "timeline.svg")
        self.assertIn("differ", self.run_ok("diff", *(folder / "network.h5" for folder in self.folders)).stdout)

    def test_results_of_programs_that_calculate_differently_are_compared(self):
        both = [folder / "controlled.h5" for folder in self.folders]
        versions = "1 of version 1, such as {}; 1 of version 2, such as {}".format(*both)
        for words in (("table",), ("table", "--rows", "name"), ("plot", "-o", self.folder / "a.svg"),
                      ("export", "--hdf5", self.folder / "all.h5"), ("diff",)):
            self.assertIn(versions, self.run_ok(*words, *both).stderr)
        self.assertEqual([line.split("  ")[0] for line in self.run_ok("table", *both).stdout.splitlines()],
                         ["run", "version 1", "version 2"])
        with h5py.File(self.folder / "all.h5") as file:
            self.assertEqual(list(file["steps/numerics_version"]), [1, 2])

    def test_what_a_kill_left_is_repaired(self):
        for folder in self.folders:
            result = folder / "network.h5"
            with h5py.File(result) as file:
                rows = len(file["steps/step"]) - 1
            subprocess.run([sys.executable, "-c", KILLED, result], check=True)
            self.assertRegex(self.run_ok("info", result).stdout, r"status +killed; consim run .* --resume continues it")
            done = self.run_ok("repair", result)
            self.assertIn("cleared the mark of a killed writer; cut ", done.stdout)
            self.assertIn(f"status running is now interrupted; it has {rows} step rows", done.stdout)
            with h5py.File(result) as file:
                self.assertEqual({len(column) for column in file["steps"].values()}, {rows})

    def test_their_scenarios_run_again(self):
        for folder in self.folders:
            again = folder / "again.h5"
            self.run_ok("run", folder / "controlled.h5", "-o", again)
            self.assertIn("complete", self.run_ok("run", folder / "controlled.h5", "--resume").stdout)
            with h5py.File(folder / "controlled.h5") as old, h5py.File(again) as new:
                self.assertEqual(list(old["steps/step"]), list(new["steps/step"]))
                version = old.attrs.get("numerics_version", 2 if "device" in old.attrs else 1)
                if version >= 2:  # later versions have changed only the times of this run
                    # Another processor may round the last bits differently, which 60 steps let grow a little.
                    numpy.testing.assert_allclose(old["steps/train_loss"], new["steps/train_loss"], rtol=1e-9)

    def test_traffic_is_that_of_the_steps_that_are_told(self):
        # Each of 8 nodes sends 20 numbers of 8 bytes to 5 neighbours in a step; the last row is of step 3000.
        text = self.run_ok("info", self.folders[-1] / "long.h5").stdout
        self.assertRegex(text, r"(?m)^steps +3122 of 8000")
        self.assertRegex(text, r"(?m)^traffic +19\.98 MB, ")

    def test_a_continued_run_names_the_program_that_began_it_and_the_others(self):
        folder = self.folders[-1]
        result, began = folder / "long.h5", []
        for words in (["info", result], ["run", folder / "long.toml", "-o", result, "--resume"]):
            self.run_ok(*words)
            with h5py.File(result) as file:
                began.append([file.attrs[name] for name in ("created", "consim_version", "git_revision")])
        self.assertEqual(*began)
        version = re.escape(self.run_ok("--version").stdout.split()[1])
        self.assertRegex(self.run_ok("info", result).stdout, rf"\ncontinued by +{version} .* from step \d+, with calc")

    def test_a_run_begins_from_a_checkpoint_that_they_kept(self):
        folder = self.folders[-1]
        output = self.folder / "begun.h5"
        self.run_ok("run", folder / "controlled.toml", "-o", output, "--branch-from", folder / "kept.h5")
        with h5py.File(folder / "kept.h5") as kept, h5py.File(output) as begun:
            for column in ("step", "train_loss", "consensus_distance", "bytes_sent"):
                self.assertEqual(list(begun["steps"][column])[-1], list(kept["steps"][column])[-1], column)
            self.assertEqual(list(begun["steps/train_loss"]), list(kept["steps/train_loss"]))

    def test_the_scenario_that_a_sweep_has_stored_beside_a_result_means_what_the_result_does(self):
        stem = self.folders[-1] / "tuned" / "dsgd,learning_rate=0.02,seed=1"
        copy, result = (self.run_ok("validate", f"{stem}.{kind}", "--print").stdout for kind in ("toml", "h5"))
        self.assertEqual(copy, result)
        self.assertIn("minimum = 0.1", copy)
        own = shutil.copy(f"{stem}.toml", self.folder / "own.toml")
        self.assertIn("mixing_scale.least: unknown key", program.consim("validate", own).stderr)

    def test_they_are_references_of_targets(self):
        free = self.folders[-1] / "tuned" / "dsgd,learning_rate=0.02,seed=1"
        control = f"algorithm.control={{kind='fraction_of_max',fraction=0.5,reference='{free}.h5'}}"
        output = self.folder / "half.h5"
        self.run_ok("run", f"{free}.toml", "--set", control, "-o", output)
        with h5py.File(f"{free}.h5") as reference, h5py.File(output) as half:
            largest = reference["phases/max_consensus_distance_after_mixing"][0]
            self.assertEqual(half["steps/target_distance"][-1], largest / 2)

    @unittest.skipUnless("CONSIM_WITH_TORCH" in os.environ, "without LibTorch")
    def test_a_run_starts_from_their_models(self):
        folder = self.folders[-1]
        first = {}
        for name, words in (("new", []), ("started", ["--set", "workload.start_from=network.h5"])):
            self.run_ok("run", folder / "network.toml", *words, "-o", folder / f"{name}.h5")
            with h5py.File(folder / f"{name}.h5") as file:
                first[name] = file["evaluations/train_loss"][0]
        with h5py.File(folder / "network.h5") as file:
            last = file["evaluations/train_loss"][-1]
        # Stored in 32 bits, and evaluated with them.
        self.assertAlmostEqual(first["started"], last, delta=1e-5)
        self.assertNotAlmostEqual(first["new"], last, delta=1e-5)


class RenamedAxes(program.ProgramTest):
    """A sweep over a value and a key whose names have changed since."""

    BASE = """
        topology = { family = "ring", nodes = 4 }
        workload.dataset = "quadratic"
        cluster.attackers.nodes = [1]
        algorithm.kind = "shatter"
        run.steps = 4
    """

    def batch(self, seeds, fragments):
        axes = f"cluster.attackers.kind = ['alie', 'ipm']\nalgorithm.fragments = {fragments}\nseed = {seeds}\n"
        (self.folder / "sweep.toml").write_text(f"base = 'base.toml'\n[axes]\n{axes}")
        self.run_ok("batch", self.folder / "sweep.toml", "-o", self.folder / "out")
        return {path.name: path.read_bytes() for path in (self.folder / "out").glob("*.h5")}

    def table(self):
        return self.run_ok("table", self.folder / "out", "--value", "train_loss", "--format", "csv").stdout

    def test_the_upgraded_sweep_extends_its_folder_and_tables_have_all_rows(self):
        def as_formerly(text):
            return re.sub(r"\bfragments\b", "pieces", text.replace("alie", "a_little"))

        (self.folder / "base.toml").write_text(self.BASE)
        names, table = self.batch([1], [2]), self.table()
        for name in names:
            with h5py.File(self.folder / "out" / name, "r+") as file:
                text = file.pop("scenario")[()].decode()
                file["scenario"] = numpy.bytes_(as_formerly(text).encode())
            (self.folder / "out" / name).rename(self.folder / "out" / as_formerly(name))
        before = {path.name: path.read_bytes() for path in (self.folder / "out").glob("*.h5")}
        self.assertIn("kind=a_little,pieces=2,seed=1.h5", before)
        self.assertEqual(self.table(), table)

        after = self.batch([1, 2], [2, 3])
        self.assertEqual(len(after), 8)
        self.assertTrue(before.items() <= after.items())
        rows = {row["row"]: row["runs"] for row in csv.DictReader(self.table().splitlines())}
        self.assertEqual(rows, {f"fragments={count}, {kind}": "2" for kind in ("alie", "ipm") for count in (2, 3)})


class PausedBy5e45d5a9(program.ProgramTest):
    """tests/python/test_released.py has the runs of custom models."""

    def setUp(self):
        super().setUp()
        self.stored = program.unpack_released("5e45d5a9", self.folder)

    def test_results_and_resumed_runs_have_the_values_that_the_release_reported(self):
        text = (self.stored / "told.txt").read_text().partition("== python")[0]
        sections = re.split(r"^== consim ([^(\n]*).*\n", text, flags=re.M)[1:]
        self.assertEqual(len(sections), 2 * 8)
        for words, recorded in zip(sections[::2], sections[1::2]):
            with self.subTest(words):
                done = program.consim(*words.split(), cwd=self.stored)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertNotIn("starts over", done.stderr)
                gossips = words.split()[1] in ("members.h5", "attackers.h5")
                expected = without_times(reworded(recorded)) if gossips else reworded(recorded)
                self.assertEqual([line for line in expected if line not in lines_of(done.stdout)], [])

    @unittest.skipUnless("CONSIM_WITH_TORCH" in os.environ, "without LibTorch")
    def test_paused_runs_of_a_model_end_like_the_uninterrupted_ones(self):
        # The native build rejects pip's checkpoint of this release, as tests/python/test_two_builds.py shows.
        for build in ("native", "pip") if program.FROM_PIP else ("native",):
            with self.subTest(build):
                paused = self.stored / f"{build}-paused.h5"
                with h5py.File(paused) as file:
                    created = file.attrs["created"]
                self.run_ok("run", paused, "--resume")
                with h5py.File(paused) as resumed, h5py.File(self.stored / f"{build}.h5") as whole:
                    self.assertEqual(resumed.attrs["created"], created)  # it didn't start over
                    for column in ("steps/step", "steps/simulated_time"):
                        self.assertEqual(list(resumed[column]), list(whole[column]))
                    # Other kernels round differently: the two builds' own runs end 0.003 apart.
                    losses = [file["evaluations/test_loss"] for file in (resumed, whole)]
                    numpy.testing.assert_allclose(*losses, atol=0.01)


class PausedRuns:
    """Tests of the releases with run identities. tests/python/test_released.py resumes the runs of custom models."""

    HAS_FIXED_TIMES = True

    def setUp(self):
        super().setUp()
        self.stored = program.unpack_released(self.REVISION, self.folder)
        sections = re.split(r"^== consim \w+ (\S+).*\n", (self.stored / "told.txt").read_text(), flags=re.M)[1:]
        self.recorded = dict(zip(sections[::2], map(lines_of, sections[1::2])))

    def resume(self, name):
        with h5py.File(self.stored / name) as file:
            created = file.attrs["created"]
        done = self.run_ok("run", self.stored / name, "--resume")
        with h5py.File(self.stored / name) as file:
            self.assertEqual(file.attrs["created"], created)  # it didn't start over
        return lines_of(done.stdout)

    def test_every_result_opens_with_its_stored_losses(self):
        results = sorted(self.stored.rglob("*.h5"))
        self.assertEqual(len(results), self.RESULTS)
        for number, result in enumerate(results):
            with self.subTest(result.name):
                self.run_ok("info", result)
                self.run_ok("export", result, "--csv", self.folder / str(number))
                [steps] = (self.folder / str(number)).rglob("steps.csv")
                with h5py.File(result) as file, open(steps, encoding="ascii") as table:
                    losses = [float(row["train_loss"] or "nan") for row in csv.DictReader(table)]
                    numpy.testing.assert_array_equal(losses, file["steps/train_loss"])

    @unittest.skipUnless("CONSIM_WITH_TORCH" in os.environ, "without LibTorch")
    def test_paused_runs_of_a_model_from_both_builds_end_like_the_uninterrupted_one(self):
        status, steps, simulated, *others = self.recorded["native-paused.h5"]
        [test_loss] = (line for line in others if line.startswith("test loss"))
        expected = {status, steps, simulated} if self.HAS_FIXED_TIMES else {status, steps}
        for name in ("native-paused.h5", "pip-paused.h5"):
            with self.subTest(name):
                self.assertEqual(expected - set(self.resume(name)), set())
                with h5py.File(self.stored / name) as file:
                    # Other kernels and CPUs round differently: the two builds' own runs end 0.003 apart.
                    self.assertAlmostEqual(file["evaluations/test_loss"][-1], float(test_loss.split()[-1]), delta=0.01)


# Eight uploads and downloads of 5 MB share 1 Gbit/s, with 30 µs each way; the ring's is that of the earlier rounds.
AVERAGE_SECONDS = {"server.h5": 2 * (8 * 5e6 / 125e6 + 30e-6), "pipelined.h5": 0.00764}


class PausedBy4e3e7dc3(PausedRuns, program.ProgramTest):
    REVISION, RESULTS = "4e3e7dc3", 12

    def test_paused_runs_end_with_the_values_that_the_release_reported(self):
        self.assertEqual(set(without_times(self.recorded["regions.h5"])) - set(self.resume("regions.h5")), set())

    def test_paused_runs_that_end_within_a_round_pay_for_one_more_average(self):
        for name in ("server.h5", "pipelined.h5"):  # 120 steps with a period of 7
            with self.subTest(name):
                [seconds] = (float(line.split()[1]) for line in self.recorded[name] if line.startswith("simulated"))
                self.assertIn("consensus distance 0 ", " ".join(self.resume(name)))
                with h5py.File(self.stored / name) as file:
                    times, sent = file["steps/simulated_time"][:], file["steps/bytes_sent"][:]
                self.assertEqual(sent[-1] - sent[-2], sent[-2] - sent[-3])
                # The release prints six digits. Its run ends where today's last average begins.
                self.assertAlmostEqual(times[-1] - AVERAGE_SECONDS[name], seconds, delta=1e-4)


class PausedByE62740f4(PausedRuns, program.ProgramTest):
    REVISION, RESULTS = "e62740f4", 8

    def test_its_result_has_the_explanation_that_the_release_gave(self):
        explained = lines_of(self.run_ok("explain", self.stored / "sites.h5").stdout)
        self.assertEqual(set(self.recorded["sites.h5"]) - set(explained), set())


class PausedBy2a4a539e(PausedRuns, program.ProgramTest):
    REVISION, RESULTS, HAS_FIXED_TIMES = "2a4a539e", 14, False


class PausedByB833ce38(PausedRuns, program.ProgramTest):
    REVISION, RESULTS = "b833ce38", 43

    @unittest.skipUnless("CONSIM_WITH_TORCH" in os.environ, "without LibTorch")
    def test_the_unchanged_scenario_file_resumes_with_the_former_defaults(self):
        scenario, result = self.stored / "network.toml", self.stored / "native-paused.h5"
        changed = subprocess.run([program.PROGRAM, "run", scenario, "-o", result, "--resume", "--set",
                                  "algorithm.weights=samples"], capture_output=True, text=True)
        self.assertIn('algorithm.weights: is "uniform" in this file', changed.stderr)
        status, steps, simulated, *_ = self.recorded["native-paused.h5"]
        resumed = lines_of(self.run_ok("run", scenario, "-o", result, "--resume").stdout)
        self.assertEqual({status, steps, simulated} - set(resumed), set())
        # The finished result, which this version has written, still belongs to that file.
        self.assertIn(simulated, lines_of(self.run_ok("run", scenario, "-o", result, "--resume").stdout))

    def test_a_sweep_that_relied_on_the_defaults_keeps_its_values_and_its_meaning(self):
        table = self.run_ok("table", self.stored / "defaults", "--value", "train_loss", "--value", "simulated_seconds")
        self.assertEqual(lines_of(table.stdout), self.recorded["defaults"])
        for name in ("fedavg.h5", "relaysgd.h5", "allreduce.h5"):
            self.run_ok("run", self.stored / "defaults" / name, "-o", self.folder / name)
            with h5py.File(self.stored / "defaults" / name) as stored, h5py.File(self.folder / name) as again:
                for column in ("steps/simulated_time", "steps/consensus_distance"):
                    # Another CPU may round sums of 1024 numbers differently.
                    numpy.testing.assert_allclose(again[column], stored[column], rtol=1e-12, atol=1e-14)


if __name__ == "__main__":
    unittest.main()
