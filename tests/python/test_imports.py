"""The package's modules import each other without cycles, also within functions and under TYPE_CHECKING."""

from __future__ import annotations

import ast
import graphlib
import importlib.util
import pathlib
import unittest
from collections.abc import Iterator, Mapping

PACKAGE = pathlib.Path(__file__).parents[2] / "python" / "consim"


def module_of(file: str) -> str:
    """Returns the name of a file in the package. A subpackage's name stands for its __init__.py."""
    return f"consim/{file}".removesuffix(".py").removesuffix("/__init__").replace("/", ".")


def imported_by(file: str, source: str, modules: set[str]) -> Iterator[str]:
    package = ".".join(["consim", *file.split("/")[:-1]])
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            origin = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
            names = (f"{origin}.{alias.name}" for alias in node.names)
            yield from (name if name in modules else origin for name in names)


def cycle_in(sources: Mapping[str, str]) -> list[str]:
    modules = {"consim._engine", *map(module_of, sources)}
    graph = {module_of(file): set(imported_by(file, source, modules)) for file, source in sources.items()}
    try:
        graphlib.TopologicalSorter(graph).prepare()
    except graphlib.CycleError as error:
        return error.args[1]
    return []


class Imports(unittest.TestCase):
    def test_the_package_has_no_import_cycle(self):
        sources = {str(path.relative_to(PACKAGE)): path.read_text(encoding="utf-8") for path in PACKAGE.rglob("*.py")}
        self.assertIn("launcher/__init__.py", sources)
        self.assertEqual(cycle_in(sources), [])

    def test_each_kind_of_import_closes_a_cycle(self):
        for source in (
            "import consim.a",
            "from . import a",
            "def f():\n    from consim import a",
            "if TYPE_CHECKING:\n    from consim.a import A",
        ):
            self.assertTrue(cycle_in({"a.py": "from consim.b import B", "b.py": source}), source)

    def test_cycles_through_packages_are_found(self):
        for sources in (
            {"a.py": "from consim.b import B", "b/__init__.py": "from consim import a"},
            {"a.py": "import consim.b.c", "b/c.py": "from .. import a"},
            {"b/__init__.py": "from .c import C", "b/c.py": "from . import B"},
            {"__init__.py": "from consim.a import A", "a.py": "from consim import B"},
        ):
            self.assertTrue(cycle_in(sources), sources)


if __name__ == "__main__":
    unittest.main()
