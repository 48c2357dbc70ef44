"""The names that released programs knew are still there, unless the changelog lists their upgrade step."""

import os
import pathlib
import re
import tomllib
import unittest

import program

SOURCE = pathlib.Path(os.environ["CONSIM_SOURCE_DIR"])
DOCS = SOURCE / "docs"
RELEASED = tomllib.loads((SOURCE / "tests/released/names.toml").read_text())  # all names that these programs knew


def documented(page):
    """The names in the first column of a page's tables, by heading."""
    names, heading = {}, ""
    for line in (DOCS / page).read_text().splitlines():
        if line.startswith("#"):
            heading = line.strip("# ").replace("`", "").split(":")[0]
        elif match := re.match(r"\| `([^`]+)`", line):
            names.setdefault(heading, set()).add(match[1])
    return names


class Released(program.ProgramTest):
    def test_keys_and_columns_are_still_there(self):
        for page, known in (("scenario.md", "scenario"), ("json.md", "json"), ("result-file.md", "result")):
            names = documented(page)
            if known == "json":  # objects have these columns too
                columns = documented("result-file.md")["/evaluations"]
                names["consim run"] |= columns
                names["consim info"] |= {f"last.{column}" for column in columns}
            for heading, released in RELEASED[known].items():
                self.assertEqual(set(released.split()) - names[heading], set(), f"{page}, {heading}")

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
