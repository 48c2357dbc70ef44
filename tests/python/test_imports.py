"""The package's modules import each other without cycles, also within functions and under TYPE_CHECKING."""

from __future__ import annotations

import ast
import graphlib
import pathlib
import unittest
from collections.abc import Iterator, Mapping

PACKAGE = pathlib.Path(__file__).parents[2] / "python" / "consim"


def imported_by(source: str) -> Iterator[str]:
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            module = ".".join(filter(None, ["consim" if node.level else "", node.module]))
            yield module
            yield from (f"{module}.{alias.name}" for alias in node.names)


def cycle_in(sources: Mapping[str, str]) -> list[str]:
    try:
        graphlib.TopologicalSorter({f"consim.{name}": set(imported_by(one)) for name, one in sources.items()}).prepare()
    except graphlib.CycleError as error:
        return error.args[1]
    return []


class Imports(unittest.TestCase):
    def test_the_package_has_no_import_cycle(self):
        names = {path: ".".join(path.relative_to(PACKAGE).with_suffix("").parts) for path in PACKAGE.rglob("*.py")}
        sources = {name: path.read_text(encoding="utf-8") for path, name in names.items()}
        self.assertIn("training", sources)
        self.assertEqual(cycle_in(sources), [])

    def test_each_kind_of_import_closes_a_cycle(self):
        for source in (
            "import consim.a",
            "from . import a",
            "def f():\n    from consim import a",
            "if TYPE_CHECKING:\n    from consim.a import A",
        ):
            self.assertTrue(cycle_in({"a": "from consim.b import B", "b": source}), source)


if __name__ == "__main__":
    unittest.main()
