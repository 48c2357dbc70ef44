"""What a terminal gets: lines that fit, and no control characters out of files."""

import fcntl
import json
import os
import pty
import re
import signal
import struct
import subprocess
import termios
import unittest

import program
from program import h5py, numpy

SHORT = program.QUADRATIC.replace("epochs = 40", "epochs = 4")
LONG = program.QUADRATIC.replace("epochs = 40", "epochs = 100000")
HOSTILE = "a\x1b[2J\r\x9b31m\nb"  # clears the screen, returns, changes colours, breaks the line


def drawn(size, until, *arguments):
    """What `consim ARGUMENTS` writes to a terminal of so many rows and columns, stopped once a text is there."""
    try:
        ours, theirs = pty.openpty()
    except OSError as error:  # a bare root without /dev/pts
        raise unittest.SkipTest(f"needs a terminal: {error}") from error
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", *size, 0, 0))
    process = subprocess.Popen([program.PROGRAM, *map(str, arguments)], stdout=subprocess.DEVNULL, stderr=theirs)
    os.close(theirs)
    text, stopped = b"", False
    while True:
        try:
            text += os.read(ours, 65536)
        except OSError:  # the other end is closed
            break
        if not stopped and until in text.decode(errors="ignore"):
            process.send_signal(signal.SIGTERM)
            stopped = True
    os.close(ours)
    process.wait()
    return text.decode()


def live_lines(text):
    """Those that are drawn over again."""
    found = re.split(r"[\r\n]+", re.sub(r"\x1b\[\d*[A-Z]", "\r", text))
    return [line for line in found if re.match(r"\[[=>]| *\d+ %|\d+ of \d+ complete", line)]


class Width(program.ProgramTest):
    """A line that came to the last column would go on in the next row."""

    def test_progress_fits_the_terminal(self):
        # The less room there is, the fewer parts; without a size there are 80 columns.
        for columns, parts, missing in ((40, " left", "distance"), (80, "distance", "simulated"),
                                        (200, "simulated", "nothing"), (0, "distance", "simulated")):
            text = drawn((24, columns), " left", "run", self.scenario(LONG), "-o", self.folder / f"{columns}.h5")
            found = live_lines(text)
            self.assertLess(max(map(len, found)), columns or 80)
            self.assertIn(parts, found[-1])
            self.assertNotIn(missing, found[-1])

    def test_a_batch_fits_the_terminal(self):
        self.scenario(LONG)
        sweep = self.folder / "sweep.toml"
        sweep.write_text('base = "scenario.toml"\n[axes]\ntopology.nodes = [4, 5]\noptimizer.momentum = [0.25, 0.125]\n')
        for rows, columns in ((24, 40), (3, 80)):
            text = drawn((rows, columns), " running", "batch", sweep, "--output-dir", self.folder / f"{columns}",
                         "--jobs", 4)
            found = live_lines(text)
            self.assertLess(max(map(len, found)), columns)
            self.assertTrue(any("nodes=4" in line for line in found), text)
            # The cursor goes up to the first of the lines that are drawn again: not beyond the screen.
            self.assertLess(max(map(int, re.findall(r"\x1b\[(\d+)A", text))), rows)


class Text(program.ProgramTest):
    """Names and texts of files neither command the terminal nor break a line."""

    def assert_harmless(self, text):
        self.assertEqual(re.findall(r"[\x00-\x09\x0b-\x1f\x7f-\x9f]", text), [])

    def result(self, name="a.h5"):
        output = self.folder / name
        self.run_ok("run", self.scenario(SHORT), "-o", output, "--quiet")
        return output

    def test_texts_of_a_result(self):
        output = self.result()
        with h5py.File(output, "r+") as file:
            for key in ("host", "reason"):
                file.attrs[key] = numpy.bytes_((HOSTILE + "Ξ").encode())
        self.assert_harmless(self.run_ok("info", output).stdout)
        text = self.run_ok("info", output, "--all").stdout
        self.assert_harmless(text)
        self.assertRegex(text, r"(?m)^host +a\\x1b\[2J\\x0d\\u009b31m\\nbΞ$")
        self.assertEqual(json.loads(self.run_ok("info", output, "--json").stdout)["host"], HOSTILE + "Ξ")

    def test_names_of_files(self):
        output = self.result(HOSTILE + ".h5")
        again = program.consim("run", self.scenario(SHORT), "-o", output)
        for done in (again, self.run_ok("info", output), program.consim("run", self.folder / "scenario.toml", output),
                     self.run_ok("run", self.scenario(SHORT), "-o", output, "--overwrite"),
                     self.run_ok("table", output, output)):
            text = done.stdout + done.stderr
            self.assert_harmless(text)
            self.assertIn(r"a\x1b[2J\x0d\u009b31m\nb.h5", text)

    def test_names_of_scenarios(self):
        output = self.folder / "a.h5"
        self.run_ok("run", self.scenario(SHORT), "-o", output, "--set", 'name="Ξ\x9b2J"', "--quiet")
        for style in ("text", "csv", "markdown", "latex"):
            text = self.run_ok("table", output, "--value", "steps_done", "--format", style).stdout
            self.assert_harmless(text)
            self.assertIn(r"$\Xi$" if style == "latex" else "Ξ", text)

    def test_json_of_names_that_are_not_utf8(self):
        output = os.fsencode(self.folder) + b"/a\xff\xce\x9e.h5"
        for words in (["run", self.scenario(SHORT), "-o", output], ["info", output]):
            done = subprocess.run([program.PROGRAM, *words, "--json"], capture_output=True)
            self.assertEqual(done.returncode, 0, done.stderr)
            answer = json.loads(done.stdout.decode("ascii"))
            self.assertEqual(answer.get("result", answer.get("path")), f"{self.folder}/a\ufffdΞ.h5")


class Watch(program.ProgramTest):
    """`consim watch`, while another process runs."""

    def test_it_shows_how_far_runs_are(self):
        results = self.folder / "results"
        runs = [program.start("run", self.scenario(LONG), "-o", results / f"{name}.h5", "--set", f"name={name}") for name in "ab"]
        for name, process in zip("ab", runs):
            self.addCleanup(program.kill, process)
            self.assertTrue(program.wait_for((results / f"{name}.h5").exists, process))
        for columns in (60, 80, 200):
            lines = live_lines(drawn((24, columns), "2 runs: 2 running", "watch", results))
            self.assertLess(max(map(len, lines)), columns)
            self.assertTrue(any(" a" in line for line in lines), lines)
        text = drawn((24, 80), " left", "watch", results / "a.h5")
        self.assertIn("a: dsgd on ring:nodes=8, quadratic, seed 1", text)
        for process in runs:
            process.send_signal(signal.SIGTERM)
            process.wait()
        self.assertEqual(self.run_ok("watch", results).stdout, "2 runs: 2 interrupted\n")
        lines = self.run_ok("watch", results / "a.h5").stdout.splitlines()
        self.assertIn("a: dsgd on ring:nodes=8, quadratic, seed 1", lines[0])
        self.assertIn("interrupted", lines[1])
        self.assertEqual([line.split("  ")[0] for line in lines[2:]], ["train loss", "consensus distance"])
        self.refused("watch", results / "c.h5", says=["no such file or folder"])


class Folders(program.ProgramTest):
    """A misspelt folder of the output is noticed."""

    def test_a_folder_that_is_made_is_told(self):
        scenario = self.scenario(SHORT)
        for words, told in (([], True), ([], False), (["--quiet"], False)):
            folder = self.folder / ("reslts/new" if not words else "quiet")
            done = self.run_ok("run", scenario, "-o", folder / "a.h5", "--overwrite", *words)
            self.assertEqual(done.stderr, f"consim: creating the folder {folder}\n" if told else "")

    def test_what_is_refused_makes_none(self):
        scenario, folder = self.scenario(SHORT), self.folder / "reslts" / "new"
        other = self.folder / "other.h5"
        self.run_ok("run", scenario, "-o", other)
        for words in (["--set", "run.epochs=-1"], ["--set", "workload.dimension=900000000"],
                      ["--branch-from", other], ["--branch-from", self.folder / "none.h5"]):
            self.refused("run", scenario, "-o", folder / "a.h5", *words)
            self.assertFalse(folder.parent.exists(), words)
        sweep = self.folder / "sweep.toml"
        sweep.write_text('base = "scenario.toml"\n[axes]\ntopology.mixing = ["none.csv"]\n')
        self.refused("batch", sweep, "--output-dir", folder)
        self.assertFalse(folder.parent.exists())
        sweep.write_text('base = "scenario.toml"\n[axes]\nseed = [1]\n')
        self.assertIn(f"consim: created the folder {folder}\n", self.run_ok("batch", sweep, "--output-dir", folder).stderr)


if __name__ == "__main__":
    unittest.main()
