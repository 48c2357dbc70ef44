"""The manual page has all that the program's help has, and is well-formed."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

PROGRAM = os.environ["CONSIM_PROGRAM"]
MANUAL = pathlib.Path(__file__).resolve().parents[2] / "packaging" / "manual"

# The same help, as CLI11 2.1 and 2.6 lay it out.
PROGRAM_HELP = """Simulates: really.
{usage}consim [OPTIONS] SUBCOMMAND

{options}:
  {help}Print help

Run:
  run                         Run a scenario

To start:
  consim run a.toml

More.

Exit codes: 0 success; 128 + signal: stopped by a signal.
"""
OLDER = {
    "--help": PROGRAM_HELP.format(usage="Usage: ", options="Options", help="-h,--help                   "),
    "run --help": """Run a scenario
Usage: consim run [OPTIONS] scenario

Positionals:
  scenario TEXT REQUIRED      scenario file

Options:
  -h,--help                   Print help
  -o,--output TEXT            result file, which may be on another disk than the scenario
  --format TEXT:{text,json}=text
                              text or json
  --phase UINT:INT in [1 - 9] ...
                              a phase
  --log TEXT:{x,y,xy,neither} axes

Example:
  consim run a.toml \\
    -o a.h5
""",
}
NEWER = {
    "--help": PROGRAM_HELP.format(usage="\n\n", options="OPTIONS", help="-h,     --help              "),
    "run --help": """Run a scenario


consim run [OPTIONS] scenario


POSITIONALS:
  scenario TEXT REQUIRED      scenario file

OPTIONS:
  -h,     --help              Print help
  -o,     --output TEXT       result file, which may be on another disk than the
                              scenario
          --format TEXT:{text,json} [text]
                              text or json
          --phase UINT:INT in [1 - 9] ...
                              a phase
          --log TEXT:{x,y,xy,neither}
                              axes

Example:
  consim run a.toml \\
    -o a.h5
""",
}


def output(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


class Manual(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="consim-manual-"))
        self.addCleanup(shutil.rmtree, self.folder)

    def test_every_subcommand_has_all_its_options(self):
        page = output(MANUAL, PROGRAM).replace("\\-", "-")
        parts = dict(re.findall(r"\\fBconsim (\w+)\\fR(.*?)(?=\\fBconsim|\n\.SH)", page, re.DOTALL))
        # The program also lists them for the shell.
        commands = output(PROGRAM, "complete", "--", "").split()
        self.assertIn("run", commands)
        self.assertLessEqual(set(commands), set(parts))
        for command in commands:
            options = set(output(PROGRAM, "complete", "--", command, "--").split()) - {"--help"}
            bold = " ".join(re.findall(r"\\fB(.*?)\\fR", parts[command]))  # an option may have several names
            self.assertEqual(set(re.findall(r"--[\w-]+", bold)), options, command)

    @unittest.skipUnless(shutil.which("mandoc"), "needs mandoc")
    def test_the_page_is_well_formed(self):
        page = self.folder / "consim.1"
        page.write_text(output(MANUAL, PROGRAM))
        done = subprocess.run(["mandoc", "-T", "lint", page], capture_output=True, text=True)
        self.assertEqual(done.stdout, "")

    def test_the_layout_of_the_help_makes_no_difference(self):
        pages = []
        for name, texts in (("older", OLDER), ("newer", NEWER)):
            program = self.folder / name
            answers = "".join(f"'{words}') cat <<'END'\n{text}END\n;;\n" for words, text in texts.items())
            program.write_text(f'#!/bin/sh\ncase "$*" in\n--version) echo consim 9 ;;\n{answers}esac\n')
            program.chmod(0o755)
            pages.append(output(MANUAL, program))
        self.assertEqual(*pages)
        self.assertIn("\\fB\\-o, \\-\\-output\\fR TEXT\nresult file,", pages[0])


if __name__ == "__main__":
    unittest.main()
