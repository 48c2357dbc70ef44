"""The table of docs/study.md is the one that its script computes from the stored results."""

import math
import runpy
import unittest

import h5py
import numpy
import program

FOLDER = program.SCENARIOS.parent / "docs/study"
SUMMARY = runpy.run_path(str(FOLDER / "summary.py"))


class Summary(unittest.TestCase):
    def test_the_page_has_the_table(self):
        runs = {label: SUMMARY["read_run"](FOLDER / "stages", name) for name, label in SUMMARY["LABELS"].items()}
        self.assertIn(f"\n\n{SUMMARY['markdown'](runs)}\n\n", FOLDER.with_suffix(".md").read_text(encoding="utf-8"))

    def test_the_parts_of_a_run_add_up(self):
        run = SUMMARY["read_run"](FOLDER / "stages", "ring")
        numpy.testing.assert_array_equal(run.evaluations["epoch"], range(0, 301, 5))
        numpy.testing.assert_array_equal(run.steps["step"], range(1, 7201))
        # A step on the ring sends 272,474 parameters of four bytes to two neighbors of each of 64 nodes. In an
        # all-reduce, each node sends 2 · 63 chunks, whose size is rounded up to whole bytes.
        model = 272_474 * 4
        self.assertEqual(run.evaluations["bytes_sent"][-1], 3600 * 64 * (2 * model + 2 * 63 * math.ceil(model / 64)))

    def test_each_part_starts_with_the_model_of_the_one_before(self):
        for name in SUMMARY["LABELS"]:
            losses = []
            for path in sorted(FOLDER.glob(f"stages/{name}-*.h5")):
                with h5py.File(path) as file:
                    losses.append(file["evaluations/test_loss"][:])
            # Other processors round float32 differently. Two evaluations of a run differ by more than 1e-4.
            numpy.testing.assert_allclose([one[0] for one in losses[1:]], [one[-1] for one in losses[:-1]], rtol=1e-5)

    def test_a_missing_part_is_an_error(self):
        with self.assertRaisesRegex(SystemExit, "is a part missing"):
            SUMMARY["joined"]([FOLDER / "stages/ring-1.h5", FOLDER / "stages/ring-3.h5"], "evaluations")

    def test_missing_sharpness_names_its_command(self):
        with self.assertRaisesRegex(SystemExit, r"consim evaluate .*ring-2\.h5 --sharpness --json"):
            SUMMARY["read_sharpness"](FOLDER / "stages/ring-2.h5")


if __name__ == "__main__":
    unittest.main()
