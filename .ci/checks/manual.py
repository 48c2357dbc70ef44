"""Relative links in README.md and docs/*.md lead to an existing file and heading.

The site's strict build checks links too, but it doesn't cover the README, or the pages as they are read in a checkout.
"""

import pathlib
import re
from collections.abc import Iterator

import tree

RULE = "manual"


def check(root: pathlib.Path) -> Iterator[tree.Finding]:
    for name in _pages(root):
        for number, line in enumerate(_without_code(root / name).splitlines(), 1):
            for link in re.findall(r"\]\((?!\w+:)([^)\s]+)\)", line):
                if not _exists(root / name, link):
                    yield tree.Finding(name, number, RULE, f"the link {link} is broken")


def _pages(root: pathlib.Path) -> list[str]:
    return [name for name in tree.tracked(root, ".md") if name == "README.md" or name.startswith("docs/")]


def _without_code(page: pathlib.Path) -> str:
    """Return the page with its code blocks blanked out, so that line numbers stay the same."""
    return re.sub(r"(?ms)^```.*?^```", lambda code: "\n" * code[0].count("\n"), page.read_text(encoding="utf-8"))


def _exists(page: pathlib.Path, link: str) -> bool:
    path, _, anchor = link.partition("#")
    target = page.parent / path if path else page
    if not anchor or not target.is_file():
        return target.exists()
    headings = re.findall(r"(?m)^#+ (.*)", _without_code(target))
    return anchor in (re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings)
