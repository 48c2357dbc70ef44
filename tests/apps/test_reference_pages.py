"""docs/commands.md and docs/formulas.md agree with the consim command."""

import os
import re
import runpy
import tomllib
import unittest

import program

DOCS = program.SCENARIOS.parent / "docs"
COMMANDS, FORMULAS = ((DOCS / name).read_text(encoding="utf-8") for name in ("commands.md", "formulas.md"))
ENTRIES = dict(re.findall(r"(?ms)^## `(\w+)`$(.*?)(?=^## )", FORMULAS))


class Commands(program.ProgramTest):
    def test_the_page_is_up_to_date(self) -> None:
        pages = dict(runpy.run_path(str(DOCS / "generate.py"))["pages"](program.PROGRAM))
        advice = f"run python3 docs/generate.py {program.PROGRAM}"
        self.assertEqual(COMMANDS.splitlines(), pages[DOCS / "commands.md"].splitlines(), advice)

    def test_each_option_in_the_help_has_a_row(self) -> None:
        sections = dict(re.findall(r"(?ms)^### consim ([a-z ]+)$(.*?)(?=^##|\Z)", COMMANDS))
        subcommands = re.findall(r"(?m)^  ([a-z]+)  ", self.run_ok("--help").stdout)
        self.assertLessEqual({*subcommands, "data fetch"}, set(sections))
        for name, section in sections.items():
            options = re.findall(r"(?m)^  (?:-\w,)?(--[\w-]+)", self.run_ok(*name.split(), "--help").stdout)
            self.assertEqual(["--help", *re.findall(r"(?m)^\| (?:`-\w`, )?`(--[\w-]+)", section)], options, name)

    def test_rows_do_not_depend_on_the_version_of_cli11(self) -> None:
        row = runpy.run_path(str(DOCS / "site/command_reference.py"))["row"]
        for old, new, expected in (
            ("TEXT=auto", "TEXT [auto]", "Default: `auto`"),
            ("FLOAT=[0.9] ...", "FLOAT [[0.9]]  ...", "Default: `0.9`"),
            ("INT:INT in [1 - 9]=3", "INT:INT in [1 - 9] [3]", "Range: 1 to 9. Default: `3`"),
            ("TEXT:{a,b}=a", "TEXT:{a,b} [a]", "Choices: `a`, `b`. Default: `a`"),
            ("Excludes: --b --a", "Excludes: --a --b", "Excludes `--a`, `--b`"),
        ):
            for signature in (old, new):
                self.assertIn(f"| Some text. {expected}. |", row(f"--option {signature}", "some text"))


class Algorithms(program.ProgramTest):
    def test_each_example_is_valid_and_each_key_is_listed(self) -> None:
        self.assertIn("dsgd", ENTRIES)
        for kind, entry in ENTRIES.items():
            with self.subTest(kind):
                text, _, example = entry.partition("```toml\n")
                if "digits" in example and "CONSIM_WITH_TORCH" not in os.environ:
                    continue
                done = self.run_ok("validate", self.scenario(example.partition("```")[0]), "--print")
                algorithm = tomllib.loads(done.stdout)["algorithm"]  # with all defaults filled in
                self.assertEqual(algorithm.pop("kind"), kind)
                self.assertEqual([key for key in algorithm if f"`{key}`" not in text.partition("**Keys")[2]], [])

    def test_each_compressor_has_a_row(self) -> None:
        keys = (DOCS / "scenario.md").read_text(encoding="utf-8")
        kinds = re.findall(r'"(\w+)"', keys.partition("| `compression.kind` |")[2].partition("|")[0])
        section = FORMULAS.split("\n## Compression\n")[1].partition("\n## ")[0]
        self.assertEqual(re.findall(r"(?m)^\| `(\w+)`", section), kinds)

    def test_the_text_names_no_headers(self) -> None:
        self.assertEqual(re.findall(r"\w+\.h\b", re.sub(r"\]\(.*?\)", "", FORMULAS)), [])


if __name__ == "__main__":
    unittest.main()
