"""A half-installed optional dependency is left out, and never stops the configuration."""

import os
import pathlib
import subprocess
import tempfile
import unittest

CMAKE = os.environ["CONSIM_CMAKE"]
MODULES = pathlib.Path(__file__).resolve().parents[2] / "cmake"
PROJECT = f"""
cmake_minimum_required(VERSION 4.4)
project(user LANGUAGES CXX)
include("{MODULES}/ConsimOptional.cmake")
consim_find_optional(${{WANTED}})
message(STATUS "found: <${{consim_has_${{WANTED}}}}>")
"""

# Like Debian's openmpi-bin without libopenmpi-dev, it names a missing include folder.
WRAPPER = """#!/bin/sh
case $1 in
  -showme:compile) echo "-I/missing/openmpi/include" ;;
  -showme:incdirs) echo "/missing/openmpi/include" ;;
  -showme:link) echo "-lm" ;;
  *) exit 1 ;;
esac
"""


class Optional(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        (self.folder / "CMakeLists.txt").write_text(PROJECT)

    def is_found(self, name, *options, **environment):
        command = [CMAKE, "-G", "Ninja", "-S", self.folder, "-B", self.folder / "build", f"-DWANTED={name}", *options]
        done = subprocess.run(command, capture_output=True, text=True, env=os.environ | environment)
        self.assertEqual(done.returncode, 0, done.stderr)
        return "found: <TRUE>" in done.stdout

    def test_an_mpi_wrapper_without_headers(self):
        wrapper = self.folder / "mpicxx"
        wrapper.write_text(WRAPPER)
        wrapper.chmod(0o755)
        self.assertFalse(self.is_found("mpi", f"-DMPI_CXX_COMPILER={wrapper}"))
        self.assertIn("non-existent path", (self.folder / "build/probes/mpi/log.txt").read_text())

    def test_a_package_file_without_its_files_until_the_package_is_complete(self):
        package = self.folder / "librsvg-2.0.pc"
        package.write_text("Name: librsvg\nDescription: half\nVersion: 2.54\nCflags: -I/missing/librsvg\n")
        self.assertFalse(self.is_found("librsvg", PKG_CONFIG_PATH=str(self.folder)))
        self.assertTrue(self.is_found("librsvg"))  # the tests need the real one


if __name__ == "__main__":
    unittest.main()
