""".ci/skips.py finds every way in which a test can be skipped, in a report that CTest itself has written."""

import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

CTEST = os.environ["CONSIM_CTEST"]
SCRIPT = pathlib.Path(__file__).resolve().parents[2] / ".ci" / "skips.py"
SKIPPING = """
import sys, unittest
class Case(unittest.TestCase):
    @unittest.skip(sys.argv.pop(1))
    def test_skipped(self): pass
    def test_passed(self): pass
unittest.main()
"""
COMPLETE = {"python_runs": ["-c", "pass"], "python_debian_runs": ["-c", "pass"], "pip_table": ["-c", "pass"]}


def verdict(tests):
    """The script's exit code and problems for tests that run Python with these arguments."""
    with tempfile.TemporaryDirectory() as folder:
        with open(f"{folder}/CTestTestfile.cmake", "w", encoding="utf-8") as file:
            for name, words in tests.items():
                print(f"add_test({name}", *(f"[=[{word}]=]" for word in [sys.executable, *words]), ")", file=file)
                print(f"set_tests_properties({name} PROPERTIES SKIP_RETURN_CODE 77)", file=file)
        subprocess.run([CTEST, "--output-junit", "tests.xml"], cwd=folder, capture_output=True, check=True)
        done = subprocess.run([sys.executable, SCRIPT, f"{folder}/tests.xml"], capture_output=True, text=True)
    return done.returncode, done.stderr.splitlines()


class Skips(unittest.TestCase):
    def test_a_listed_reason_passes_only_for_its_tests(self):
        skipping = ["-c", SKIPPING, "needs a current PyTorch", "-v"]
        self.assertEqual(verdict(COMPLETE | {"python_debian_runs": skipping}), (0, []))
        problem = "python_runs: skipped unexpectedly: needs a current PyTorch"
        self.assertEqual(verdict(COMPLETE | {"python_runs": skipping}), (1, [problem]))

    def test_other_skips_fail_even_without_a_reason(self):
        skipped = {
            "case": ["-c", SKIPPING, "isn't installed", "-v"],
            "quiet_case": ["-c", SKIPPING, "isn't installed"],
            "program": ["-c", "print('skipped: needs h5py'); raise SystemExit(77)"],
            "quiet_program": ["-c", "raise SystemExit(77)"],
        }
        code, problems = verdict(COMPLETE | skipped)
        self.assertEqual((code, sorted(line.split(":")[0] for line in problems)), (1, sorted(skipped)))

    def test_a_build_without_the_python_package_fails(self):
        code, problems = verdict({"base": ["-c", "pass"]})
        self.assertEqual((code, len(problems)), (1, len(COMPLETE)))


if __name__ == "__main__":
    unittest.main()
