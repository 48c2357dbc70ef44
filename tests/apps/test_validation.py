"""docs/validation.md says how close simulated steps are to the measured ones in scenarios/validation/."""

import csv
import json
import math
import os
import pathlib
import re
import unittest

import program

PAGE = pathlib.Path(os.environ["CONSIM_SOURCE_DIR"]) / "docs/validation.md"
FOLDER = program.SCENARIOS / "validation"
SLOW = "v100"  # its networks are run once, to count their operators
TABLES = [one for one in FOLDER.glob("*/*.csv") if one.parent.name not in ("language-models", "collectives")]  # bench/ has those


def programs(measured):
    """The name of each row; None for programs whose steps take over 15 % longer on the eight GPUs of a server than on one."""
    with measured.open() as file:
        rows = list(csv.DictReader(line for line in file if not line.startswith("#")))
    slow = {row["name"] for row in rows
            if row.get("cluster.network.bucket") and row["topology.nodes"] == "8"
            and float(row["step_seconds"]) > 1.15e-3 * float(row["cluster.step_time"].removesuffix(" ms"))}
    return [None if row.get("name") in slow else row.get("name", "") for row in rows]


def within(differences, part):
    return sorted(differences)[math.ceil(part * len(differences)) - 1]


class Validation(program.ProgramTest):
    def signed(self, measured):
        done = self.run_ok("calibrate", measured.parent.with_suffix(".toml"), "--measured", measured, "--json")
        return json.loads(done.stdout)["differences"]

    def differences(self, measured):
        """Absolute ones in percent."""
        return [100 * abs(one) for one in self.signed(measured)]

    def test_the_page_is_true(self):
        rows = re.findall(r"^\| \[`(.+?)`\].*?\| (\d+) \| (\d+) % \| (\d+) % \|", PAGE.read_text(), re.MULTILINE)
        files = {str(file.relative_to(FOLDER)) for file in TABLES}
        self.assertEqual({name for name, *_ in rows}, files - {"study/hours.csv"})
        for name, count, half, most in rows:
            if name.startswith(SLOW):
                continue
            found = self.differences(FOLDER / name)
            self.assertEqual(len(found), int(count), name)
            # The page has whole percents; another processor's logarithms move a jittered step by far less.
            self.assertAlmostEqual(within(found, 0.5), int(half), delta=0.51, msg=name)
            self.assertAlmostEqual(within(found, 0.9), int(most), delta=0.51, msg=name)

    def test_the_summary_is_true(self):
        every, others = [], []
        for measured in TABLES:
            if measured.parent.name in (SLOW, "study"):
                continue
            found = self.differences(measured)
            every += found
            others += [one for name, one in zip(programs(measured), found, strict=True) if name is not None]
        summary = " ".join(PAGE.read_text().split("**In short:**")[1].split("\n\n")[0].split())
        numbers = [int(one) for one in re.findall(r"(\d+)(?: %| steps)", summary)]
        far = 100 * sum(one > 15 for one in every) / len(every)
        measured = [len(every), within(every, 0.5), far, 15, within(others, 0.5), within(others, 0.9)]
        for said, true in zip(numbers, measured, strict=True):
            self.assertAlmostEqual(said, true, delta=0.51)

    def test_the_worst_errors_are_stated(self):
        signed = {one: self.signed(one) for one in TABLES if one.parent.name != SLOW}
        factors = {one: 1 / (1 + min(found)) for one, found in signed.items()}
        self.assertLess(1 + max(map(max, signed.values())), 2)  # no prediction is that much too slow
        worst = f"{factors.pop(FOLDER / 'study/hours.csv'):.1f} times"
        self.assertIn(f"up to {max(factors.values()):.1f} times", PAGE.read_text())
        self.assertIn(worst, PAGE.read_text())
        self.assertIn(worst, (PAGE.parents[1] / "README.md").read_text())

    def test_the_reference_study_is_consistent(self):
        study = FOLDER / "study.toml"
        done = self.run_ok("calibrate", study, "--measured", study.with_suffix("") / "hours.csv", "--fit",
                           "cluster.step_time", "--json")
        self.assertLess(max(map(abs, json.loads(done.stdout)["differences"])), 0.01)


if __name__ == "__main__":
    unittest.main()
