"""Generates json.md from output.schema.json, and formulas.md from the algorithms' headers, below their introductions.

    python3 docs/generate.py
"""

import json
import pathlib
import re
from collections.abc import Iterator
from typing import Any

DOCS = pathlib.Path(__file__).resolve().parent
MARK = "<!-- docs/generate.py writes the rest of this page. -->"


def rows(schema: dict[str, Any], prefix: str = "") -> Iterator[str]:
    """Yield a table row for each key, followed by the rows of its nested keys."""
    for key, value in schema.get("properties", {}).items():
        types = value["type"] if isinstance(value["type"], list) else [value["type"]]
        yield f"| `{prefix}{key}` | {' or '.join(types)} | {value['description']} |"
        yield from rows(value.get("items", value), f"{prefix}{key}.")


def json_reference() -> Iterator[str]:
    for schema in json.loads((DOCS / "output.schema.json").read_text(encoding="utf-8"))["$defs"].values():
        yield f"## {schema['title']}"
        if "description" in schema:
            yield schema["description"]
        yield "\n".join(["| key | type | meaning |", "|---|---|---|", *rows(schema)])


def section(title: str, header: pathlib.Path) -> Iterator[str]:
    """Yield the paragraphs of a header's top comment, without its C++ example."""
    yield f"## {title}"
    comment = header.read_text(encoding="utf-8").partition("\n#pragma once")[0]
    for paragraph in re.sub(r"(?m)^// ?", "", comment).split("\n\n"):
        if not paragraph.startswith("  "):
            yield paragraph
        elif not re.search(r"(?m)\);( +//.*)?$", paragraph):
            yield re.sub(r"(?m)^", "  ", paragraph)
    yield f"Defined in [`{header.name}`](../{header.relative_to(DOCS.parent)})."


def formulas() -> Iterator[str]:
    headers = {}
    for source in DOCS.parent.glob("sim/algorithms/rules/*.cpp"):
        kind = re.search(r'::part\(\) \{.*?return \{\s*"(\w+)"', source.read_text(encoding="utf-8"), re.DOTALL)
        if kind and kind[1] not in ("library", "given"):  # placeholders for custom algorithms
            headers[kind[1]] = source.with_suffix(".h")
    for name, header in sorted(headers.items()):
        yield from section(f"`{name}`", header)
    yield from section("Compression", DOCS.parent / "sim/learning/compression.h")


def pages() -> Iterator[tuple[pathlib.Path, str]]:
    """Yield the path and the up-to-date text of each generated page."""
    for page, paragraphs in ((DOCS / "json.md", json_reference()), (DOCS / "formulas.md", formulas())):
        introduction = page.read_text(encoding="utf-8").partition(MARK)[0]
        yield page, introduction + "\n\n".join([MARK, *paragraphs]) + "\n"


if __name__ == "__main__":
    for path, text in pages():
        path.write_text(text, encoding="utf-8")
