"""Prepares the package's docstrings for the API reference, and checks that it covers every public symbol."""

import re
from collections.abc import Iterator
from typing import Any

import griffe


class Docstrings(griffe.Extension):
    """Links the pages that docstrings name, and renames "Example:" to "Examples:", where griffe recognizes `>>>`."""

    def on_instance(self, *, obj: griffe.Object, **_: Any) -> None:
        if obj.docstring:
            text = re.sub(r"(?m)^Example:$", "Examples:", obj.docstring.value)
            obj.docstring.value = re.sub(r"(?<![`/])docs/([\w-]+\.md)", r"[\g<0>](\1)", text)


def undocumented(package: griffe.Module, html: str) -> Iterator[str]:
    """Yield the names in `consim.__all__`, and the public members of its classes, that the page doesn't describe."""
    anchors = set(re.findall(r'\bid="([\w.]+)"', html))
    for name in map(str, package.exports or ()):
        symbol = package[name]
        if symbol.path not in anchors:
            yield symbol.path
        elif symbol.is_class:
            description = symbol.docstring.value if symbol.docstring else ""
            for member in symbol.members.values():
                is_listed = re.search(rf"(?m)^ +{member.name}( \(.*\))?:", description)  # under "Attributes:"
                is_former_name = member.is_attribute and str(member.value) in set(symbol.members) - {member.name}
                if not (member.name.startswith("_") or member.path in anchors or is_listed or is_former_name):
                    yield member.path
