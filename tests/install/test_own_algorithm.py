"""docs/adding-an-algorithm.md does what it says: its commands are run, and the algorithm follows its formula."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

try:
    import h5py
except ImportError:
    raise unittest.SkipTest("needs python3-h5py of Debian (/usr/bin/python3)")

BUILD = pathlib.Path(os.environ["CONSIM_BINARY_DIR"])
PAGE = pathlib.Path(__file__).parents[2] / "docs" / "adding-an-algorithm.md"


class OwnAlgorithm(unittest.TestCase):
    def setUp(self):
        keeper = tempfile.TemporaryDirectory()
        self.addCleanup(keeper.cleanup)
        self.folder = pathlib.Path(keeper.name)
        self.environment = os.environ | {"HOME": str(self.folder), "PATH": f"{self.folder}/consim/bin:{os.environ['PATH']}"}

    def run_ok(self, command):
        done = subprocess.run(["bash", "-ec", command], cwd=self.folder, env=self.environment, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stdout}{done.stderr}")
        return done.stdout

    def test_the_page(self):
        text = PAGE.read_text(encoding="utf-8")
        for name, block in re.findall(r"as `([^`]+)`:\n\n```\w+\n(.*?)```", text, re.S):
            (self.folder / name).write_text(block)
        commands = text.replace("build/release", str(BUILD)).replace("python3 check.py", f"{sys.executable} check.py")
        outputs = [self.run_ok(block) for block in re.findall(r"```sh\n(.*?)```", commands, re.S)]
        self.assertIn("momentum  μ; a number in [0, 1); default `0.9`", outputs[1])
        self.assertIn("largest difference", outputs[3])
        with h5py.File(self.folder / "exact.h5") as file:
            self.assertEqual(file["phases/algorithm"][0], b"averaged_momentum")
        refused = subprocess.run(["consim", "validate", "own.toml", "--set", "algorithm.settings.momentum=2"], cwd=self.folder,
                                 env=self.environment, capture_output=True, text=True)
        self.assertEqual(refused.returncode, 2)
        self.assertIn("algorithm.settings.momentum: found 2; expected a number in [0, 1)", refused.stderr)


if __name__ == "__main__":
    unittest.main()
