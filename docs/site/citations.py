"""Renders citations of docs/references.bib: links to the address of a work, and bare keys in generated text.

A citation shows authors and year, and links to a list at the end of the page with each work's title and address.
In formulas.md, where each algorithm names its sources by key, the linked title is shown in place instead.
"""

import dataclasses
import functools
import html
import logging
import pathlib
import re
import unicodedata

BIBLIOGRAPHY = pathlib.Path(__file__).resolve().parents[1] / "references.bib"
LOG = logging.getLogger("mkdocs.hooks")
ACCENTS = {"'": "\u0301", "`": "\u0300", '"': "\u0308", "c": "\u0327", "u": "\u0306", "H": "\u030b", "v": "\u030c"}
SYMBOLS = {r"\L": "Ł", r"\&": "&", "$D^2$": "D²", "---": "—", "--": "–", "`": "‘", "{": "", "}": ""}
# Matches code, other links and tags too, so that keys inside them are skipped.
CITATION = re.compile(
    r'(?s)<a href="(?P<url>https:[^"]*)">(?P<label>[^<]*, \d{4})</a>'
    r"|<(?P<tag>code|a)\b.*?</(?P=tag)>|<[^>]*>|\b(?P<bare>[a-z]+(?:19|20)\d\d[a-z]\w+)\b"
)


@dataclasses.dataclass(frozen=True)
class Work:
    authors: list[str]
    title: str
    venue: str
    year: str
    url: str | None

    def label(self) -> str:
        """Return authors and year, such as "Kong et al., 2021"."""
        names = [re.sub(r"^.*? ((?:de |van |von )?\S+)$", r"\1", name) for name in self.authors]
        return html.escape(f"{' and '.join(names) if len(names) < 3 else names[0] + ' et al.'}, {self.year}")

    def linked_title(self) -> str:
        title = f"<cite>{html.escape(self.title)}</cite>"
        return f'<a href="{html.escape(self.url)}">{title}</a>' if self.url else title

    def entry(self) -> str:
        many = len(self.authors) > 6 or "others" in self.authors
        authors = ", ".join(self.authors[:3]) + " et al" if many else ", ".join(self.authors)
        published = ", ".join(filter(None, (self.venue, self.year)))
        return f"{html.escape(authors)}. {self.linked_title()}. {html.escape(published)}."


def render(page: str, name: str) -> str:
    """Return the HTML of the page `name` with its citations rendered. Warns of unknown works."""
    cited: dict[str, Work] = {}

    def cite(key: str, with_title: bool) -> str:
        if key not in works():
            LOG.warning("%s: %s isn't in docs/references.bib", name, key)
            return key
        work = cited[key] = works()[key]
        if with_title:
            return f"{work.linked_title()} ({work.label()})"
        return f'<a href="#{key}" title="{html.escape(work.title)}">{work.label()}</a>'

    def replace(match: re.Match[str]) -> str:
        if match["url"]:
            url = html.unescape(match["url"])
            return cite(next((key for key, work in works().items() if work.url == url), url), False)
        return cite(match["bare"], name == "formulas.md") if match["bare"] else match[0]

    page = CITATION.sub(replace, page)
    listed = sorted((key for key in cited if f'href="#{key}"' in page), key=lambda key: cited[key].label().lower())
    if not listed:
        return page
    entries = "".join(f'<li id="{key}">{cited[key].entry()}</li>' for key in listed)
    return f'{page}<h2 id="cited-works" data-search-exclude="true">References</h2><ul class="references">{entries}</ul>'


@functools.cache
def works() -> dict[str, Work]:
    """Return the bibliography by key. Each field must begin a line and have its value in braces."""
    found = {}
    for key, body in re.findall(r"(?ms)^@\w+\{(\w+),(.*?)^\}", BIBLIOGRAPHY.read_text(encoding="utf-8")):
        if "\n@" in body:
            LOG.warning("docs/references.bib: %s has no closing brace", key)
        fields = dict(re.findall(r"(?ms)^ +(\w+) *= \{(.*?)\},?\n(?= +\w+ *= |\Z)", body))
        venue = next(filter(None, map(fields.get, ("journal", "booktitle", "publisher", "institution"))), "")
        authors = [" ".join(reversed(name.split(", "))) for name in _text(fields["author"]).split(" and ")]
        found[key] = Work(authors, _text(fields["title"]), _text(venue), fields.get("year", "n.d."), _url(fields, body))
    return found


def _url(fields: dict[str, str], body: str) -> str | None:
    if "url" in fields:
        return fields["url"]
    if "doi" in fields:
        return f"https://doi.org/{fields['doi']}"
    arxiv = re.search(r"(?:arXiv:|eprint *= \{)(\d{4}\.\d{4,5})", body)
    return f"https://arxiv.org/abs/{arxiv[1]}" if arxiv else None


def _text(latex: str) -> str:
    text = re.sub(r"""\\(['`"]|[cuHv](?=\{))\{?(\w)""", lambda accent: accent[2] + ACCENTS[accent[1]], latex)
    for command, symbol in SYMBOLS.items():
        text = text.replace(command, symbol)
    return unicodedata.normalize("NFC", " ".join(text.split()))
