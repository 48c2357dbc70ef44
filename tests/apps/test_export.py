"""Results for other tools: CSV, and event files for TensorBoard, which are read here by their format's description."""

import csv
import math
import re
import signal
import struct
import subprocess
import sys
import unittest

import h5py
import numpy

import program

SHORT = program.QUADRATIC.replace("epochs = 40", "epochs = 4")


def crc32c(data):
    """The masked checksum of TFRecord, bit by bit."""
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    crc ^= 0xffffffff
    return ((crc >> 15 | crc << 17) + 0xa282ead8) & 0xffffffff


def fields(message):
    """Numbers and values of a protocol buffer's fields."""
    at = 0

    def varint():
        nonlocal at
        value = shift = 0
        while True:
            byte = message[at]
            at += 1
            value |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return value

    while at < len(message):
        key = varint()
        if key & 7 == 0:
            yield key >> 3, varint()
        else:
            length = {1: 8, 5: 4}.get(key & 7) or varint()
            yield key >> 3, message[at:at + length]
            at += length


def curves(path):
    """{tag: [(step, wall time, value)]} of an event file, and the first steps of its sessions."""
    data, found, sessions = path.read_bytes(), {}, []
    while data:
        length, crc = struct.unpack("<QI", data[:12])
        event = data[12:12 + length]
        assert crc == crc32c(data[:8]) and struct.unpack("<I", data[12 + length:16 + length])[0] == crc32c(event)
        data = data[16 + length:]
        parts = dict(fields(event))
        time, step = struct.unpack("<d", parts.get(1, bytes(8)))[0], parts.get(2, 0)
        if 7 in parts:
            sessions.append(step)
        for number, value in fields(parts.get(5, b"")):
            assert number == 1
            value = dict(fields(value))
            if 2 in value:
                found.setdefault(value[1].decode(), []).append((step, time, struct.unpack("<f", value[2])[0]))
            else:
                assert b"[topology]" in value[8], value
    return found, sessions


class Export(program.ProgramTest):
    def assert_same_curves(self, found, file):
        self.assertGreater(len(found), 20)
        for group in ("steps", "evaluations"):
            steps, times = file[group]["step"][:], file[group]["simulated_time"][:]
            for column in file[group]:
                if column in ("step", "checksum"):
                    continue
                values = file[group][column][:]
                expected = [(step, time, numpy.float32(value)) for step, time, value in zip(steps, times, values)
                            if not math.isnan(value) and not (values.dtype.kind == "i" and value == -1)]
                self.assertEqual(found.get(f"{group}/{column}", []), expected, column)

    def test_tensorboard_shows_what_the_file_has(self):
        output, boards = self.folder / "a.h5", self.folder / "boards"
        self.run_ok("run", self.scenario(SHORT), "-o", output, "--quiet", "--set", f"output.tensorboard={self.folder}/live")
        self.run_ok("export", output, "--tensorboard", boards)
        with h5py.File(output) as file:
            for place in (boards, self.folder / "live" / self.folder.name):
                found, sessions = curves(*(place / "a").iterdir())
                self.assertEqual(sessions, [0])
                self.assert_same_curves(found, file)
        self.refused("export", output, "--tensorboard", boards, says=["already exists"])
        # TensorBoard doesn't read a name again, so there is another one.
        for again, place in ((("export", output, "--tensorboard", boards, "--overwrite"), boards / "a"),
                             (("run", self.scenario(SHORT), "-o", output, "--quiet", "--overwrite", "--set",
                               f"output.tensorboard={self.folder}/live"), self.folder / "live" / self.folder.name / "a")):
            (before,) = place.iterdir()
            self.run_ok(*again)
            (after,) = place.iterdir()
            self.assertGreater(after.name, before.name)

    def test_results_of_one_name_keep_their_event_files(self):
        for place in ("one", "two", "one"):
            output = self.folder / place / "results" / "a.h5"
            self.run_ok("run", self.scenario(SHORT), "-o", output, "--quiet", "--overwrite", "--set", f"output.tensorboard={self.folder}/live")
        self.assertEqual(len(list((self.folder / "live" / "results" / "a").iterdir())), 2)

    def test_the_last_losses_of_a_diverged_run_are_there(self):
        output, boards = self.folder / "a.h5", self.folder / "boards"
        diverges = ("--set", "optimizer.learning_rate=1e6", "--set", "run.record_every_steps=1")
        self.assertEqual(program.consim("run", self.scenario(SHORT), "-o", output, *diverges).returncode, 3)
        self.run_ok("export", output, "--tensorboard", boards)
        found, _ = curves(*(boards / "a").iterdir())
        self.assertEqual(found["steps/train_loss"][-1][2], math.inf)

    def test_a_resumed_run_takes_over_where_it_resumed(self):
        output, live = self.folder / "a.h5", self.folder / "live"
        words = ["run", self.scenario(program.QUADRATIC), "-o", output, "--set", f"output.tensorboard={live}"]
        checkpoint = output.with_name(output.name + ".checkpoint")
        process = program.start(*words)
        self.assertTrue(program.wait_for(checkpoint.exists, process))
        program.kill(process)
        self.run_ok(*words, "--resume", "--quiet")
        before, after = sorted((live / self.folder.name / "a").iterdir())
        first, _ = curves_of_cut_file(before)
        second, (begin,) = curves(after)
        # As TensorBoard does: what the first file has from there on is dropped.
        joined = {tag: [row for row in first.get(tag, []) if row[0] < begin] + second.get(tag, []) for tag in {**first, **second}}
        with h5py.File(output) as file:
            self.assert_same_curves(joined, file)

    def test_csv_has_all_numbers(self):
        output, tables = self.folder / "a.h5", self.folder / "tables"
        self.run_ok("run", self.scenario(SHORT), "-o", output, "--quiet")
        self.run_ok("export", output, "--csv", tables)
        compared = 0
        with h5py.File(output) as file:
            for group in ("steps", "evaluations", "phases", "nodes", "node_evaluations"):
                with open(tables / "a" / f"{group}.csv", encoding="utf-8") as text:
                    rows = list(csv.DictReader(text))
                for name in rows[0]:
                    column, bracket, number = name.partition("[")
                    if column not in file[group]:  # one of runs with consensus control
                        self.assertEqual({row[name] for row in rows}, {""})
                        continue
                    values = file[group][column][:]
                    if h5py.check_string_dtype(values.dtype):
                        continue
                    if bracket:
                        values = values[:, int(number[:-1])]
                    numpy.testing.assert_array_equal([float(row[name] or "nan") for row in rows], values, name)
                    compared += 1
        self.assertGreater(compared, 50)
        self.refused("export", output, "--csv", tables, says=["already exists"])

    def test_damaged_files_of_a_folder_are_left_out(self):
        results = self.folder / "results"
        self.run_ok("run", self.scenario(SHORT), "-o", results / "b.h5", "--quiet")
        damaged = results / "a.h5"
        damaged.write_bytes((results / "b.h5").read_bytes()[:20000])
        for option in ("--csv", "--tensorboard", "--hdf5"):
            place = self.folder / option[2:]
            self.assertIn(f"consim: left out: {damaged}: ", self.run_ok("export", results, option, place).stderr)
            self.assertFalse((place / "a").exists())
            self.refused("export", damaged, option, self.folder / "other", says=[f"{damaged}: "])
        (results / "b.h5").unlink()
        self.refused("export", results, "--csv", self.folder / "other", says=[f"{damaged}: "])

    def test_wrong_use_is_told(self):
        output = self.folder / "a.h5"
        self.run_ok("run", self.scenario(SHORT), "-o", output, "--quiet")
        self.refused("export", output, says=["--csv, --hdf5, --tensorboard, --model or --pytorch"])
        (self.folder / "b").mkdir()
        other = self.folder / "b" / "a.h5"
        self.run_ok("run", self.scenario(SHORT), "-o", other, "--quiet", "--set", "seed=2")
        self.refused("export", output, other, "--csv", self.folder / "t", says=["has the same name as"])


def curves_of_cut_file(path):
    """Of a killed run: without the last record, if it is cut off."""
    data, end = path.read_bytes(), 0
    while end + 16 <= len(data):
        length = struct.unpack("<Q", data[end:end + 8])[0]
        if end + 16 + length > len(data):
            break
        end += 16 + length
    whole = path.with_name("whole")
    whole.write_bytes(data[:end])
    return curves(whole)


class JointFile(program.ProgramTest):
    """One file with the curves of many runs."""

    def setUp(self):
        super().setUp()
        results = self.folder / "results"
        for family in ("ring", "star"):
            for seed, epochs in ((1, 4), (2, 4), (3, 2)):
                changes = [f"--set={key}={value}" for key, value in
                           (("topology.family", family), ("seed", seed), ("run.epochs", epochs))]
                self.run_ok("run", self.scenario(SHORT), *changes, "-o", results / f"{family}-{seed}.h5")
        (self.folder / "joint").mkdir()
        self.run_ok("export", results, "--hdf5", self.folder / "joint" / "all.h5")
        self.joint, self.results = self.folder / "joint" / "all.h5", sorted(results.glob("*.h5"))

    def test_has_the_numbers_of_all_runs(self):
        with h5py.File(self.joint) as joint:
            for group in ("steps", "evaluations"):
                table = joint[group]
                self.assertEqual(list(table["topology.family"].asstr()), ["ring"] * 3 + ["star"] * 3)
                self.assertEqual(list(table["seed"]), [1, 2, 3] * 2)
                self.assertEqual(list(table["run.epochs"]), [4, 4, 2] * 2)
                for run, path in enumerate(self.results):
                    with h5py.File(path) as file:
                        for name in set(file[group]) - {"step", "checksum"}:
                            own = file[group][name][()]
                            numpy.testing.assert_array_equal(table[name][run, :len(own)], own, name)
                            missing = table[name][run, len(own):]
                            self.assertTrue(numpy.all(numpy.isnan(missing) if own.dtype.kind == "f" else missing == -1), name)

    def test_the_example_of_the_documentation_runs(self):
        page = (program.SCENARIOS.parent / "docs" / "figures.md").read_text()
        example = next(block for block in re.findall(r"```python\n(.*?)```", page, re.S) if "xarray" in block)
        done = subprocess.run([sys.executable, "-c", example], cwd=self.joint.parent, capture_output=True, text=True, check=False)
        if "No module named" in done.stderr:
            self.skipTest("needs python3-xarray and python3-h5netcdf")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, r"(?m)^ring +\d")

    def test_replaces_nothing_unasked(self):
        self.refused("export", *self.results, "--hdf5", self.joint, says=["all.h5: already exists; --overwrite"])
        self.run_ok("export", *self.results, "--hdf5", self.joint, "--overwrite")
        self.refused("export", *self.results, "--hdf5", self.results[0], "--overwrite", says=["is one of the results"])
        self.refused("export", self.folder / "none", "--hdf5", self.folder / "x.h5", says=["none"])


if __name__ == "__main__":
    unittest.main()
