"""A result file read by others than consim: finished, growing, and killed. Run by CTest with the programs' folder."""

import importlib.util
import os
import pathlib
import re
import signal
import subprocess
import sys
import unittest

sys.dont_write_bytecode = True
from scripted import GROUPS, Writer, complete_rows, h5py, repair, scratch, xarray  # noqa: E402

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "support"))
from growing_file import open_growing  # noqa: E402

TOP = pathlib.Path(__file__).resolve().parents[3]
PROGRAMS = pathlib.Path(os.environ["CONSIM_RECORD_PROGRAMS"])


class Finished(unittest.TestCase):
    def setUp(self):
        self.path = scratch(self) / "a.h5"
        writer = Writer(PROGRAMS, self.path)
        writer.tell("steps 250")
        writer.tell("close")
        self.assertEqual(writer.end(), 0)

    def test_h5py_reads_it_plainly(self):
        with h5py.File(self.path) as file:
            self.assertEqual(file.attrs["status"], b"complete")
            self.assertEqual(file.attrs["steps_done"], 250)
            self.assertEqual(file.attrs["seed"], 0xFEDCBA9876543210)
            self.assertEqual(file.attrs["trajectory_hash"], b"f0000000000000fa")
            self.assertEqual(list(file["steps/step"]), list(range(250)))
            self.assertEqual(list(file["evaluations/step"]), [99, 199])
            self.assertEqual(file["scenario"][()].decode(), 'schema = 1\nname = "größe"\n')
            self.assertEqual(file["phases/algorithm"][1], b"allreduce")
            self.assertIs(bool(file["topology"].attrs["connected"]), True)
            self.assertIsNone(file["topology"].attrs["period"].shape)

    def test_every_dataset_has_units_a_description_and_scales(self):
        def check(name, item):
            if not isinstance(item, h5py.Dataset):
                return
            self.assertIn(item.attrs["units"], (b"s", b"ns", b"B", b"1"), name)
            self.assertTrue(item.attrs["description"], name)
            if not h5py.h5ds.is_scale(item.id):
                for dimension in item.dims:
                    self.assertEqual(len(dimension), 1, name)

        with h5py.File(self.path) as file:
            file.visititems(check)

    def test_texts_are_of_any_length(self):
        found = []

        def check(name, item):
            if isinstance(item, h5py.Dataset) and h5py.check_string_dtype(item.dtype):
                self.assertEqual(h5py.check_string_dtype(item.dtype), ("utf-8", None), name)
                found.append(name)

        with h5py.File(self.path) as file:
            file.visititems(check)
        self.assertEqual(found, ["events/kind", "layers/name", "phases/algorithm", "scenario", "work/per"])

    def test_row_datasets_are_chunked_and_extendible(self):
        with h5py.File(self.path) as file:
            for group in ("steps", "evaluations", "events", "phases", "nodes"):
                for name, column in file[group].items():
                    self.assertEqual(column.maxshape, (None,), name)
                    self.assertIsNotNone(column.chunks, name)

    def test_columns_of_two_dimensions_are_named_by_their_scales(self):
        with h5py.File(self.path) as file:
            column = file["layers/consensus_distance"]
            self.assertEqual((column.shape, column.maxshape), ((2, 1500), (None, 1500)))
            self.assertEqual([scale.label or list(scale.keys())[0] for scale in column.dims], ["step", "layer"])
            self.assertEqual(file["layers/name"][7], b"layer7.weight")
        with xarray.open_dataset(self.path, group="layers", engine="h5netcdf") as layers:
            self.assertEqual(layers.consensus_distance.dims, ("step", "layer"))
            self.assertEqual(layers.consensus_distance.sel(step=199).shape, (1500,))
        with xarray.open_dataset(self.path, group="node_evaluations", engine="h5netcdf") as nodes:
            self.assertEqual(nodes.sizes, {"step": 2, "node": 5})
            self.assertEqual(nodes.distance.sel(step=99, node=3).shape, ())

    def test_xarray_opens_every_group(self):
        for group in GROUPS:
            with self.subTest(group), xarray.open_dataset(self.path, group=group, engine="h5netcdf") as data:
                data.load()
        with xarray.open_dataset(self.path, group="steps", engine="h5netcdf") as steps:
            self.assertEqual(steps.simulated_time.attrs["units"], "s")
            self.assertEqual(steps.simulated_time.dtype, "float64")
            self.assertEqual(steps.bytes_sent.sel(step=7).dtype, "int64")

    @unittest.skipUnless(importlib.util.find_spec("netCDF4"), "needs python3-netcdf4 of Debian")
    def test_netcdf_reads_the_same_as_hdf5(self):
        for group in GROUPS:
            with (self.subTest(group), xarray.open_dataset(self.path, group=group, engine="netcdf4") as data,
                  xarray.open_dataset(self.path, group=group, engine="h5netcdf") as expected):
                xarray.testing.assert_equal(data.load(), expected.load())
                for name in data.variables:
                    self.assertEqual(data[name].description, expected[name].description)
        with xarray.open_dataset(self.path, engine="netcdf4") as root:
            self.assertEqual((root.status, root.host, root.reason), ("complete", "maschine-ä", ""))


class Documentation(unittest.TestCase):
    """The examples of docs/result-file.md run as they stand."""

    def setUp(self):
        self.folder = scratch(self)
        self.writer = Writer(PROGRAMS, self.folder / "ring.h5")
        self.addCleanup(self.writer.end, signal.SIGKILL)
        self.writer.tell("steps 250")
        blocks = re.findall(r"```python\n(.*?)```", (TOP / "docs" / "result-file.md").read_text(), re.DOTALL)
        self.plain = [block for block in blocks if "swmr" not in block]
        self.swmr = [block for block in blocks if "swmr" in block]

    def run_example(self, code):
        done = subprocess.run([sys.executable, "-c", code], cwd=self.folder, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, code + done.stderr)
        self.assertTrue(done.stdout)

    def run_examples(self):
        self.assertEqual((len(self.plain), len(self.swmr)), (4, 1))
        for code in self.plain + self.swmr:
            self.run_example(code)

    def test_finished(self):
        self.writer.tell("close")
        self.run_examples()

    def test_growing_and_killed(self):
        self.run_examples()
        self.writer.end(signal.SIGKILL)
        self.run_examples()


class Growing(unittest.TestCase):
    def setUp(self):
        self.path = scratch(self) / "a.h5"
        self.writer = Writer(PROGRAMS, self.path)
        self.addCleanup(self.writer.end, signal.SIGKILL)

    def test_an_open_file_shows_new_rows(self):
        self.writer.send("stream 20000")
        with open_growing(self.path) as file:
            steps, last, reads = file["steps"], 0, 0
            while last < 20000:
                for column in steps.values():
                    column.refresh()
                count = complete_rows(steps)
                self.assertGreaterEqual(count, last)
                self.assertEqual(list(steps["step"][last:count]), list(range(last, count)))
                self.assertEqual(len(steps["theta"][:count]), count)
                last, reads = count, reads + 1
        self.writer.wait()
        print(f"{reads} reads of a growing file", file=sys.stderr)

    def test_every_program_reads_what_was_flushed(self):
        for rows in range(50, 3000, 50):  # also where chunks begin
            self.writer.tell("steps 50")
            self.writer.tell("flush")
            with h5py.File(self.path) as file:
                self.assertEqual((file.attrs["status"], file.attrs["steps_done"]), (b"running", rows))
                for name, column in file["steps"].items():
                    self.assertEqual(len(column[:]), rows, name)
                self.assertEqual(list(file["steps/step"]), list(range(rows)))
                self.assertEqual(list(file["layers/step"]), list(range(99, rows, 100)))
        for group in GROUPS:
            with xarray.open_dataset(self.path, group=group, engine="h5netcdf") as data:
                data.load()

    def test_every_program_reads_it_while_it_is_written(self):
        self.writer.send("stream 20000")
        last = reads = failed = 0
        while last < 20000:
            try:
                with h5py.File(self.path) as file:
                    count = complete_rows(file["steps"])
                    found = list(file["steps/step"][:count])
            except (OSError, KeyError, AttributeError):  # a flush in this instant; h5py also gives None
                failed += 1
                continue
            self.assertEqual(found, list(range(count)))
            self.assertGreaterEqual(count, last)
            last, reads = count, reads + 1
        self.writer.wait()
        print(f"{reads} reads of a growing file, {failed} failed", file=sys.stderr)

    def test_no_other_program_writes_to_it(self):
        for mode in ("a", "r+"):
            with self.assertRaisesRegex(OSError, "unable to lock file"):
                h5py.File(self.path, mode)
        with h5py.File(self.path):  # a reader doesn't disturb the writer
            self.writer.tell("steps 150")
            self.writer.tell("close")
        self.assertEqual(self.writer.end(), 0)
        with h5py.File(self.path, "a") as file:
            self.assertEqual(file.attrs["status"], b"complete")

    def test_texts_of_new_rows_are_read(self):
        kinds = [b"compute", b"sixteen bytes, 1"]
        self.writer.tell("steps 1")
        self.writer.tell("flush")
        with h5py.File(self.path, "r", swmr=True) as file:
            column = file["events/kind"]
            self.assertEqual(list(column), kinds)
            self.assertEqual(file["layers/name"][7], b"layer7.weight")
            self.writer.tell("steps 10000")
            self.writer.tell("flush")
            column.refresh()
            self.assertEqual(list(column), 10001 * kinds)
        # Newer versions of h5netcdf decode texts.
        with xarray.open_dataset(self.path, group="events", engine="h5netcdf") as data:
            found = data.kind[-2:].values
            self.assertEqual([kind if isinstance(kind, bytes) else kind.encode() for kind in found], kinds)

    def test_attributes_follow(self):
        with h5py.File(self.path, "r", swmr=True) as file:
            self.assertEqual((file.attrs["status"], file.attrs["steps_done"]), (b"running", 0))
        self.writer.tell("steps 20")
        self.writer.tell("flush")
        with h5py.File(self.path, "r", swmr=True) as file:
            self.assertEqual((file.attrs["status"], file.attrs["steps_done"]), (b"running", 20))

    def test_it_is_closed_beside_a_reader(self):
        self.writer.tell("steps 150")
        with h5py.File(self.path, "r", swmr=True) as file:
            self.writer.tell("close")
            file["steps/step"].refresh()
            self.assertEqual(file["steps/step"].shape, (150,))
        self.assertEqual(self.writer.end(), 0)
        with h5py.File(self.path) as file:
            self.assertEqual(file.attrs["status"], b"complete")

    def test_a_repair_is_refused(self):
        done = repair(PROGRAMS, self.path)
        self.assertEqual(done.returncode, 2)
        self.assertIn("a run is still writing this file", done.stderr)


class Killed(unittest.TestCase):
    def setUp(self):
        self.path = scratch(self) / "a.h5"
        self.writer = Writer(PROGRAMS, self.path)

    def kill(self):
        self.assertEqual(self.writer.end(signal.SIGKILL), -signal.SIGKILL)

    def test_it_is_read_like_any_other(self):
        self.writer.tell("steps 1500")
        self.writer.tell("flush")
        self.kill()
        for swmr in (False, True):
            with h5py.File(self.path, "r", swmr=swmr) as file:
                self.assertEqual(list(file["steps/step"]), list(range(1500)))
                self.assertEqual(file.attrs["status"], b"running")
        with xarray.open_dataset(self.path, group="steps", engine="h5netcdf") as data:
            self.assertEqual(data.sizes["step"], 1500)

    def test_a_repair_closes_it(self):
        self.writer.tell("steps 250")
        self.kill()
        done = repair(PROGRAMS, self.path)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertIn("status running is now interrupted", done.stdout)
        with h5py.File(self.path) as file:
            self.assertEqual(file.attrs["status"], b"interrupted")
            for group in ("evaluations", "layers", "node_evaluations"):
                self.assertEqual(list(file[group]["step"]), [99, 199], group)
        for group in GROUPS:
            with xarray.open_dataset(self.path, group=group, engine="h5netcdf") as data:
                data.load()

    def test_a_kill_at_any_moment_is_repaired(self):
        for least in [50 * 2**k for k in range(8)]:
            self.writer.send("stream 1000000")
            while self.rows() < least:
                pass
            self.kill()
            rows = self.rows()
            done = repair(PROGRAMS, self.path)
            self.assertEqual(done.returncode, 0, done.stderr)
            with h5py.File(self.path) as file:
                self.assertEqual(complete_rows(file["steps"]), rows)
                self.assertEqual(list(file["steps/step"]), list(range(rows)))
                self.assertEqual(set(file["events/kind"]), {b"compute", b"sixteen bytes, 1"})
            with xarray.open_dataset(self.path, group="steps", engine="h5netcdf") as data:
                self.assertEqual(data.sizes["step"], rows)
            self.path.unlink()
            self.writer = Writer(PROGRAMS, self.path)
        self.kill()

    def rows(self):
        with open_growing(self.path) as file:
            return complete_rows(file["steps"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
