"""Generates the overview and the entries of formulas.md.

An entry combines the top comment of a rule's header, its keys in scenario.md, and its example in algorithms.toml.
"""

import json
import pathlib
import re
import tomllib
from collections.abc import Iterator
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
GOSSIP_KEYS = ("gossip_rounds", "control", "mixing_scale")  # many algorithms have these, so entries only link to them
KEY_ROW = re.compile(r"(?m)^\| `(?P<key>[\w.]+)`(?: \*\(kind = (?P<kinds>.*?)\)\*)? (?P<cells>\|.*)$")


def paragraphs() -> Iterator[str]:
    """Yield the overview table, and then the entries in alphabetical order."""
    catalog = tomllib.loads((HERE / "algorithms.toml").read_text(encoding="utf-8"))
    base, headers = catalog.pop("base"), _headers()
    examples = {kind: example for family in catalog.values() for kind, example in family.items()}
    if unmatched := examples.keys() ^ headers.keys():
        raise ValueError(f"docs/site/algorithms.toml must list each built-in algorithm; check {sorted(unmatched)}")
    rows = ["| Algorithm | Summary |", "|---|---|"]
    for family, kinds in catalog.items():
        rows.append(f"| **{family}** | |")
        for kind in kinds:
            summary = " ".join(next(_description(headers[kind])).split()).partition(". ")[0].rstrip(".")
            rows.append(f"| [`{kind}`](#{kind}) | {summary} |")
    yield "\n".join(rows)
    for kind, header in sorted(headers.items()):
        yield f"## `{kind}`"
        yield from _description(header)
        yield from _keys(kind)
        yield "**Example:**"
        yield _example({"algorithm": {"kind": kind}, **base}, examples[kind])
        yield f"[View the implementation](../{header.with_suffix('.cpp').relative_to(ROOT)})"


def _headers() -> dict[str, pathlib.Path]:
    headers = {}
    for source in ROOT.glob("sim/algorithms/rules/*.cpp"):
        kind = re.search(r'::part\(\) \{.*?return \{\s*"(\w+)"', source.read_text(encoding="utf-8"), re.DOTALL)
        if kind and kind[1] not in ("library", "given"):  # placeholders for custom algorithms
            headers[kind[1]] = source.with_suffix(".h")
    return headers


def _description(header: pathlib.Path) -> Iterator[str]:
    """Yield the paragraphs of a header's top comment, without its C++ example and other headers in parentheses."""
    comment = re.sub(r"(?m)^// ?", "", header.read_text(encoding="utf-8").partition("\n#pragma once")[0])
    comment = re.sub(r"\s\([\w/]+\.h\)", "", comment)
    comment = re.sub(r"\s+(Sources?:)\s", r"\n\n**\1** ", comment)
    for paragraph in comment.split("\n\n"):
        if not paragraph.startswith("  "):
            yield re.sub(r"\bcompressor\b", "[compressor](#compression)", paragraph, count=1)
        elif not re.search(r"(?m)\);( +//.*)?$", paragraph):
            yield re.sub(r"(?m)^", "  ", paragraph)


def _keys(kind: str) -> Iterator[str]:
    page = (HERE.parent / "scenario.md").read_text(encoding="utf-8")
    rows, shared, lists_nested_keys = [], [], False
    for row in KEY_ROW.finditer(page.partition("### `[algorithm]`")[2].partition("\n#")[0]):
        if "." in row["key"]:  # nested keys follow the key of their table
            rows += [row[0]] if lists_nested_keys else []
            continue
        lists_nested_keys = False
        if kind not in (row["kinds"] or "").split(", "):
            continue
        if row["key"] in GOSSIP_KEYS:
            shared.append(f"`{row['key']}`")
        elif '"top_k"' in row["cells"]:
            rows.append(f"| `{row['key']}` | a [compressor](#compression) |{row['cells'].split('|', 2)[2]}")
        else:
            rows.append(f"| `{row['key']}` {row['cells']}")
            lists_nested_keys = True
    gossip = f"the [gossip keys](#gossip-keys) ({', '.join(shared)})"
    if rows:
        yield f"**Keys**, in addition to {gossip}:" if shared else "**Keys:**"
        yield "\n".join(["| key | value | default | meaning |", "|---|---|---|---|", *rows])
    else:
        yield f"**Keys:** only {gossip}." if shared else "**Keys:** none besides `kind`."


def _example(base: dict[str, Any], changes: dict[str, Any]) -> str:
    tables = {name: base.get(name, {}) | changes.get(name, {}) for name in base | changes}
    if "dataset" in changes.get("workload", {}):  # the base's keys belong to its own dataset
        tables["workload"] = changes["workload"]
    return "\n".join(["```toml", *(f"{name} = {_inline(table)}" for name, table in tables.items()), "```"])


def _inline(value: object) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{key} = {_inline(item)}" for key, item in value.items()) + " }"
    return json.dumps(value)
