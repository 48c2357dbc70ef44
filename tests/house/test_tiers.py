"""Each case runs in exactly one tier, a stale list of cases is an error, and pytest's outcomes reach CTest."""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[1]
CASES = """
import unittest
class Mixed(unittest.TestCase):
    def test_long(self): pass
    def test_longer_name(self): pass
class Slow(unittest.TestCase):
    def test_other(self): pass
"""


class Tiers(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def pytest(self, source, *listed, tier="first"):
        shutil.copy(TESTS / "conftest.py", self.folder)
        (self.folder / "test_it.py").write_text(source)
        command = [sys.executable, "-B", "-m", "pytest", "-v", "-p", "subtests"]
        command += [f"--second-tier={name}" for name in listed]
        environment = os.environ | {"CONSIM_TIER": tier}
        return subprocess.run(command, cwd=self.folder, env=environment, capture_output=True, text=True)

    def test_the_tiers_partition_the_cases(self):
        for tier, expected in (("first", ["longer_name"]), ("second", ["long", "other"])):
            done = self.pytest(CASES, "test_long", "Slow", tier=tier)
            self.assertEqual((done.returncode, re.findall(r"test_(\w+) PASSED", done.stdout)), (0, expected))

    def test_a_case_that_does_not_exist_is_an_error(self):
        done = self.pytest(CASES, "test_renamed")
        self.assertEqual(done.returncode, 4)
        self.assertIn("there is no test_renamed", done.stderr)

    def test_a_ctest_name_that_does_not_exist_is_an_error(self):
        (self.folder / "tests").mkdir()
        (self.folder / "tests/second_tier.txt").write_text("# A comment\n\nkept\nrenamed\n")
        (self.folder / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 4.4)\nproject(tiers NONE)\n"
            f'include("{TESTS.parent}/cmake/ConsimTiers.cmake")\n'
            "add_test(kept true)\nconsim_assign_tier(kept)\nconsim_check_tiers()\n"
        )
        command = [os.environ["CONSIM_CMAKE"], "-G", "Ninja", "."]
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True)
        self.assertEqual((done.returncode, re.findall("there is no (.*)", done.stderr)), (1, ["renamed"]))

    def test_skipped_cases_and_files_print_their_reason(self):
        for line, code in (("unittest.skip('why')(Slow)", 0), ("raise unittest.SkipTest('why')", 77)):
            done = self.pytest(CASES + line)
            self.assertEqual(done.returncode, code)
            self.assertIn("skipped: why", done.stdout.splitlines())

    def test_a_failed_subtest_fails_the_file(self):
        done = self.pytest(CASES + "    def test_parts(self):\n        with self.subTest('part'): self.fail()")
        self.assertEqual(done.returncode, 1)
