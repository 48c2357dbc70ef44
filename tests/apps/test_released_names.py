"""What people wrote for released programs still works."""

import os
import pathlib
import re
import tomllib
import unittest

import program

SOURCE = pathlib.Path(os.environ["CONSIM_SOURCE_DIR"])
DOCS = SOURCE / "docs"
RELEASED = tomllib.loads((SOURCE / "tests/released/names.toml").read_text())  # all names that these programs knew

ALL_REDUCE = """
[topology]
family = "complete"
nodes = 4
[cluster]
device = "./old-device.toml"
[workload]
dataset = "quadratic"
[algorithm]
kind = "allreduce"
collective = "halving_doubling"
[run]
steps = 3
"""
DEVICE = """
description = "a device"
peak_fp32 = "15.7 TFLOP/s"
memory_bandwidth = "900 GB/s"
launch_overhead = "7 us"
operator_overhead = "59 us"
sources = []
"""
NOTES = ["scenario.toml:11:1: algorithm.collective is now called cluster.network.collective",
         "old-device.toml:5:1: launch_overhead is now called kernel_time",
         "old-device.toml:6:1: operator_overhead is now called call_time; "
         "host and device time now overlap instead of adding up"]


def documented(page):
    """The names in the first column of a page's tables, by heading, and the page's former names."""
    names, former, heading = {}, set(), ""
    for line in (DOCS / page).read_text().splitlines():
        if line.startswith("#"):
            heading = line.strip("# ").replace("`", "").split(":")[0]
        elif match := re.match(r"\| `([^`]+)`", line):
            (former if heading == "Former names" else names.setdefault(heading, set())).add(match[1])
    return names, former


class Released(program.ProgramTest):
    def old_scenario(self):
        (self.folder / "old-device.toml").write_text(DEVICE)
        return self.scenario(ALL_REDUCE)

    def test_former_names_come_with_a_note(self):
        scenario, result = self.old_scenario(), self.folder / "x.h5"
        for command in (("validate", scenario), ("run", scenario, "-o", result)):
            notes = [line for line in self.run_ok(*command).stderr.splitlines() if "is now called" in line]
            self.assertEqual(notes, [f"consim: {self.folder}/{note}" for note in NOTES])
        self.assertEqual(self.run_ok("run", scenario, "-o", result, "--quiet", "--overwrite").stderr, "")

    def test_stored_scenarios_have_the_names_of_today(self):
        result = self.folder / "x.h5"
        self.run_ok("run", self.old_scenario(), "-o", result, "--quiet")
        printed = self.run_ok("validate", result, "--print")
        self.assertEqual(printed.stderr, "")
        self.assertIn('collective = "halving_doubling"', printed.stdout.split("[cluster.network]")[1].split("[")[0])
        self.assertIn('kernel_time = "7 us", call_time = "59 us"', printed.stdout)
        table = self.run_ok("table", result, "--rows", "algorithm.collective", "--value", "train_loss",
                            "--format", "csv")
        self.assertIn("halving_doubling", table.stdout)

    def test_keys_and_columns_are_still_there(self):
        for page, known in (("scenario.md", "scenario"), ("json.md", "json"), ("result-file.md", "result")):
            names, former = documented(page)
            if known == "json":  # objects have these columns too
                columns = documented("result-file.md")[0]["/evaluations"]
                names["consim run"] |= columns
                names["consim info"] |= {f"last.{column}" for column in columns}
            for heading, released in RELEASED[known].items():
                prefix = heading.strip("[]") + "." if heading.startswith("[") else ""
                there = names[heading] | former | {name.removeprefix(prefix) for name in former}
                self.assertEqual(set(released.split()) - there, set(), f"{page}, {heading}")

    def test_values_are_still_there(self):
        text = (DOCS / "scenario.md").read_text()
        self.assertEqual([word for word in RELEASED["values"].split() if f'"{word}"' not in text], [])

    def test_options_are_still_there(self):
        for command, released in RELEASED["options"].items():
            with self.subTest(command):
                listed = re.findall(r"^ +(-\S+)", self.run_ok(command, "--help").stdout, re.M)
                options = {option for names in listed for option in names.split(",")}
                self.assertEqual(set(released.split()) - options, set())

    def test_topologies_are_still_there(self):
        self.run_ok("topology", *RELEASED["topologies"].split(), "--fraction", "0.5")


if __name__ == "__main__":
    unittest.main()
