""".ci/rotation.py draws a part that follows from a commit's content, covers the second tier, and keeps to its time."""

import collections
import contextlib
import io
import math
import os
import pathlib
import re
import select
import shutil
import subprocess
import sys
import tempfile
import unittest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / ".ci"))

import rotation  # noqa: E402

# Each case logs its name. The file generates one of them, so its text understates their number.
CASES = """
import os, unittest
def log(test):
    with open("ran", "a") as file: print(os.environ["WHO"], test._testMethodName, file=file)
class Cases(unittest.TestCase):
    def test_fast(self): log(self)
    def test_slow(self): log(self)
    def test_slower(self): log(self)
    test_generated = log
"""
# Starts a process in another session, reports its ID, and blocks.
BLOCKS = """
import os, signal, subprocess, sys
child = subprocess.Popen([sys.executable, "-c", "import signal; signal.pause()"], start_new_session=True)
with open("partial", "w") as file: print(child.pid, file=file)
os.rename("partial", "child")
signal.pause()
"""


class Rotation(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        (self.folder / ".ci").mkdir()
        for name in ("rotation.py", "skips.py"):
            shutil.copy(TOP / ".ci" / name, self.folder / ".ci")

    def define(self, name, *arguments, label="second_tier", configuration=".*"):
        """Adds a test that runs Python to CTest's list, as CMake would."""
        words = " ".join(f"[=[{word}]=]" for word in (sys.executable, "-B", *arguments))
        with open(self.folder / "CTestTestfile.cmake", "a", encoding="utf-8") as file:
            print(f'if(CTEST_CONFIGURATION_TYPE MATCHES "{configuration}")\nadd_test({name} {words})', file=file)
            print(f"set_tests_properties({name} PROPERTIES LABELS {label} ENVIRONMENT WHO={name}", file=file)
            print("SKIP_RETURN_CODE 77)\nendif()", file=file)

    def script(self, *options):
        command = [sys.executable, "-B", ".ci/rotation.py", "--build", ".", *options]
        return subprocess.run(command, cwd=self.folder, capture_output=True, text=True)

    def git(self, *words):
        identity = ["-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", *identity, *words], cwd=self.folder, check=True, capture_output=True)

    def unit(self, name, code, **properties):
        return rotation.Unit(name, "", [sys.executable, "-c", code], {"WORKING_DIRECTORY": self.folder, **properties})

    def test_the_units_have_each_case_of_the_second_tier_once(self):
        shutil.copy(TOP / "tests/conftest.py", self.folder)
        (file := self.folder / "test_it.py").write_text(CASES)
        pytest = ("-m", "pytest", file)
        self.define("first", *pytest, label="training")
        self.define("slurm", *pytest)
        self.define("mixed", *pytest, "--second-tier=test_slow", "--second-tier=test_slower", label="both_tiers")
        self.define("whole", *pytest)
        self.define("pip_whole", *pytest, configuration="stress")
        self.define("program", "-c", "print('program main', file=open('ran', 'a'))")
        done = self.script("--tree", "0" * 40)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(done.stdout.splitlines()[-1], "rotation: 7 passed, 0 failed, 0 skipped")
        cases = ("fast", "slow", "slower", "generated")
        expected = [f"{test} test_{case}" for test in ("whole", "pip_whole") for case in cases]
        expected += ["mixed test_slow", "mixed test_slower", "program main"]
        self.assertCountEqual((self.folder / "ran").read_text().splitlines(), expected)

    def test_the_part_follows_from_the_content_of_the_commit_and_can_be_repeated(self):
        for number in range(2 * rotation.PART):
            self.define(f"test_{number}", "-c", "pass")
        (self.folder / ".gitignore").write_text("Testing")
        self.git("init")
        self.git("add", ".")
        self.git("commit", "-m", "One")
        first = self.script("--list").stdout
        self.assertEqual(len(first.splitlines()), 1 + rotation.PART)
        self.git("commit", "--amend", "-m", "Another message")
        self.assertEqual(self.script("--list").stdout, first)

        (self.folder / "new").write_text("")
        self.assertIn("uncommitted changes", self.script("--list").stdout)
        self.git("add", ".")
        self.git("commit", "-m", "Two")
        self.assertNotEqual(set(self.script("--list").stdout.splitlines()[1:]), set(first.splitlines()[1:]))
        options = re.search(r"\./dev rotation (.*)", first)[1].split()
        self.assertEqual(self.script(*options, "--list").stdout, first)

    def test_all_units_lead_the_order_about_equally_often(self):
        every = [self.unit(f"test_{number}", "") for number in range(2 * rotation.PART)]
        trees = 10 * len(every)
        leaders = [unit.name for tree in range(trees) for unit in rotation.drawn(every, f"{tree:040x}")[:10]]
        counts = collections.Counter(leaders)
        # Each count is binomial with the mean 100 and a standard deviation below 10. These bounds are five of them.
        self.assertEqual([unit.name for unit in every if not 50 <= counts[unit.name] <= 150], [])

    def test_failures_and_unlisted_skips_fail_with_a_command_that_repeats_them(self):
        self.define("passes", "-c", "pass")
        self.define("fails", "-c", "print('the cause'); raise SystemExit(5)")
        self.define("ranks", "-c", "print('skipped: needs libopenmpi-dev and openmpi-bin'); raise SystemExit(77)")
        self.define("skips_a_case", "-c", "print('skipped: needs h5py')")
        self.define("skips_silently", "-c", "raise SystemExit(77)")
        done = self.script("--tree", "0" * 40)
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        self.assertEqual(done.stdout.splitlines()[-1], "rotation: 1 passed, 3 failed, 1 skipped")
        self.assertIn("the cause", done.stdout)
        again = self.script(*re.search(r"failed units: \./dev rotation (.*)", done.stdout)[1].split(), "--list")
        self.assertCountEqual(again.stdout.split(), ["fails", "skips_a_case", "skips_silently"])
        self.assertIn("has no unit renamed", self.script("--units", "passes", "renamed").stderr)

    def test_no_unit_starts_near_the_end_but_a_running_one_may_finish(self):
        part = [self.unit("early", "open('late', 'w')"), self.unit("late", "pass")]
        outcomes = rotation.run(part, 1, 100, clock=lambda: 95 * (self.folder / "late").exists())
        self.assertEqual(outcomes, {"early": "passed"})

    def run_blocked(self, seconds, **properties):
        """Runs a unit that takes forever, with a clock that jumps by 130 s. Asserts that its child ends too."""
        child = []

        def clock():
            if not child and (self.folder / "child").exists():
                child.append(os.pidfd_open(int((self.folder / "child").read_text())))
                self.addCleanup(os.close, child[0])
            return 130 * len(child)

        outcomes = rotation.run([self.unit("endless", BLOCKS, **properties)], 1, seconds, clock)
        self.assertEqual(select.select(child, [], [], 60)[0], child)
        return outcomes

    def test_a_unit_that_outlasts_the_rotation_is_killed_with_its_descendants(self):
        self.assertEqual(self.run_blocked(100), {"endless": "unfinished"})

    def test_a_unit_that_outlasts_its_own_timeout_fails(self):
        self.assertEqual(self.run_blocked(math.inf, TIMEOUT=120), {"endless": "failed"})
