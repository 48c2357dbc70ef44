"""Pages for the files that the manual links to but that aren't its pages: sources, the README, the notebook."""

import json
import os
import pathlib
import re
import textwrap
from collections.abc import Iterator

DOCS = pathlib.Path(__file__).resolve().parents[1]
ROOT = DOCS.parent
NOTEBOOK = DOCS / "first-steps.ipynb"
IMAGES = (".svg", ".png")
LANGUAGES = {".h": "cpp", ".cpp": "cpp", ".py": "python", ".toml": "toml", ".json": "json", ".bib": "bibtex"}
# Matches code too, so that what looks like a link inside code is skipped.
LINK = re.compile(r"(?ms)^ *```.*?^ *```|`[^`\n]*`|\]\((?!\w+:)(?P<path>[^)\s#]+)(?P<anchor>#[^)\s]*)?\)")


def pages() -> dict[str, str | bytes]:
    """Return the content of each additional file of the site, by its path in the site."""
    found: dict[str, str | bytes] = {NOTEBOOK.with_suffix(".md").name: "\n\n".join(_notebook())}
    found["source/citing.md"] = _citing()
    pending = [ROOT / name for name in ("README.md", "CHANGELOG.md", "CONTRIBUTING.md")]
    pending += [target for page in DOCS.glob("*.md") for target in _targets(page)]
    while pending:
        path = pending.pop()
        name = _site_path(path)
        if name.startswith("source/") and name not in found:
            found[name] = _content(path)
            if path.suffix == ".md":
                pending += _targets(path)
    return found


def relink(markdown: str, origin: pathlib.Path) -> str:
    """Point the relative links of the file `origin` at the site's pages. MkDocs reports those that are broken."""

    def replace(link: re.Match[str]) -> str:
        if not link["path"] or not (target := (origin.parent / link["path"]).resolve()).exists():
            return link[0]
        if target == NOTEBOOK and origin == NOTEBOOK.with_suffix(".md"):  # the download link
            return link[0]
        path = os.path.relpath(_site_path(target), os.path.dirname(_site_path(origin)) or ".")
        return f"]({path}{link['anchor'] or ''})"

    return LINK.sub(replace, markdown)


def with_scripts(markdown: str) -> str:
    """Replace each line "Code: [name](gallery/name.py)" of the gallery by a box with that script."""

    def box(line: re.Match[str]) -> str:
        return f'??? example "Code: `docs/{line[1]}`"\n\n' + textwrap.indent(_listing(DOCS / line[1]), "    ")

    return re.sub(r"(?m)^Code: \[.*\]\((gallery/\w+\.py)\)$", box, markdown)


def _citing() -> str:
    """Return the README's section "Citing" as a page."""
    readme = ROOT / "README.md"
    _, section = readme.read_text(encoding="utf-8").split("\n## Citing\n")
    return relink("# Citing consim\n" + section.partition("\n## ")[0], readme)


def _targets(page: pathlib.Path) -> list[pathlib.Path]:
    links = LINK.finditer(page.read_text(encoding="utf-8"))
    paths = [(page.parent / link["path"]).resolve() for link in links if link["path"]]
    return [path for path in paths if path.exists()]


def _site_path(path: pathlib.Path) -> str:
    if path == NOTEBOOK:
        return path.with_suffix(".md").name
    if path == DOCS:
        return "index.md"
    if path.is_relative_to(DOCS) and path.suffix in (".md", *IMAGES):
        return path.relative_to(DOCS).as_posix()
    # MkDocs skips hidden files, and would turn README.md into index.html.
    name = re.sub(r"(^|/)\.", r"\1_", path.relative_to(ROOT).as_posix())
    return f"source/{name}" if path.suffix in IMAGES else f"source/{name}.md"


def _content(path: pathlib.Path) -> str | bytes:
    if path.suffix in IMAGES:
        return path.read_bytes()
    if path.suffix == ".md":
        return relink(path.read_text(encoding="utf-8"), path)
    title = f"# `{path.relative_to(ROOT)}`\n\n"
    if path.is_dir():
        return title + "".join(f"* `{entry.name}`\n" for entry in sorted(path.iterdir()))
    return title + _listing(path)


def _listing(path: pathlib.Path) -> str:
    return f"````{LANGUAGES.get(path.suffix, 'text')}\n{path.read_text(encoding='utf-8').rstrip()}\n````"


def _notebook() -> Iterator[str]:
    """Yield the notebook's cells and their stored outputs as Markdown."""
    for cell in json.loads(NOTEBOOK.read_text(encoding="utf-8"))["cells"]:
        source = "".join(cell["source"])
        yield f"```python\n{source}\n```" if cell["cell_type"] == "code" else source
        for output in cell.get("outputs", ()):
            data = output.get("data") or {"text/plain": output.get("text", "")}
            if "image/png" in data:
                yield f'<img alt="Figure" src="data:image/png;base64,{"".join(data["image/png"]).strip()}">'
            else:
                yield f'```text title="Output"\n{"".join(data["text/plain"]).rstrip()}\n```'
    yield f"[Download this notebook]({NOTEBOOK.name})"
