"""Renders formulas as MathML at build time, so that the site needs no script to display them.

Hand-written pages use LaTeX. formulas.md is generated from C++ comments, which mix prose with formulas in plain
Unicode, such as "X⁺ = W (X − ηU)"; `typeset_page` recognizes those.
"""

import html
import itertools
import logging
import re
import textwrap
import unicodedata

from latex2mathml import converter

LOG = logging.getLogger("mkdocs.hooks")
FUNCTIONS = "max|min|sign|log|exp|dist|mean"
ARROWS = {"<-": "←", "->": "→", "<=": "≤", ">=": "≥", "!=": "≠"}
SCRIPTS = str.maketrans("⁺²³ᵀ₀₁₂", "+23T012")
ACCENTS = {"\u0302": "ˆ", "\u0303": "˜", "\u0304": "¯"}
TIGHT = '<mo stretchy="false" lspace="0" rspace="0">'
UNBROKEN = r'<span class="unbroken">\1\2</span>'  # keeps punctuation on the line of its formula
PRIME = f"{TIGHT}′</mo>"
LETTER = "A-Za-zΑ-Ωα-ω"
OPERATORS = set("=+−←≤≥<>/·")
NOT_AFTER_ARTICLE = re.compile(r"(?:and|counts|from|is|of|over|the)\b|\(")
NAMES_IN_MATH = re.compile(rf"(?:{FUNCTIONS})(?=[(_₂])|(?<=\S)_\{{?[A-Za-z\d]{{1,2}}\b|\^[a-z]+")
# Code, quotes, hyphenated words, adjacent lowercase letters, acronyms, names like DiLoCo, "It", files, and bullets.
PROSE = re.compile(r"""[`"'’]|\w-\w|[a-z]{2}|[A-Z]{3}|[A-Z][a-z][A-Z]|^\(?[A-Z][a-z][,.:]?$|D²|\w\.[a-z]|^\*$""")
ATOM = re.compile(
    rf"(?P<base>√(?:[a-z]*\([^)]*\)|\w)|{FUNCTIONS}|\d+(?:\.\d+)?|\S)(?P<accent>[\u0302-\u0304])?"
    rf"(?P<scripts>(?:[′⁺²³ᵀ₀₁₂]|[_^](?:\{{[^}}]*\}}|[{LETTER}\d]+))*)"
)


def render_latex(page: str) -> str:
    """Replace the formulas that pymdownx.arithmatex has marked in a page's HTML by MathML."""

    def convert(match: re.Match[str]) -> str:
        latex = html.unescape(match[2]).strip()
        mathml = converter.convert(latex, display="block" if match[1] == "div" else "inline")
        # Like LaTeX, neither stretch nor pad bars and slashes.
        mathml = re.sub(r"<mo\b[^>]*>(?=(?:&#x02016;|&#x0002F;|‖|/)</mo>)", TIGHT, mathml)
        if unknown := re.search(r">(\\[a-zA-Z]+)<", mathml):
            LOG.warning("unknown LaTeX command %s in %s", unknown[1], latex)
        return f'<div class="formula">{mathml}</div>' if match[1] == "div" else mathml

    page = re.sub(r'(?s)<(span|div) class="arithmatex">\\[(\[](.*?)\\[)\]]</\1>', convert, page)
    page = re.sub(r"(?:<span>)?(<math\b(?:(?!</math>).)*</math>)(?:</span>)?([.,;:)]*)", UNBROKEN, page)
    # The font's prime is raised already, so it would be tiny as a superscript.
    return re.sub(r"<msup>(<mi>[^<]*</mi>)<m[io]>(?:′|&#x02032;)</m[io]></msup>", rf"<mrow>\1{PRIME}</mrow>", page)


def typeset_page(markdown: str) -> str:
    """Typeset the generated part of formulas.md: indented blocks as aligned formulas, and symbols within prose."""
    introduction, generated, appendix = re.split(r"<!--.*-->", markdown)
    paragraphs = [introduction]
    for paragraph in generated.split("\n\n"):
        if paragraph.startswith("    "):
            paragraphs.append(_block(textwrap.dedent(paragraph).splitlines()))
        elif paragraph.startswith(("#", "|", "```", "**Keys", "[View")):
            paragraphs.append(paragraph)
        else:
            paragraphs.append("\n".join(map(_line, re.split(r"\n(?=\* )", paragraph))))
    return "\n\n".join([*paragraphs, appendix])


def _block(lines: list[str]) -> str:
    """Return a table that keeps the alignment of the lines: two or more spaces begin a new column."""
    rows = [{cell.start(): cell[0] for cell in re.finditer(r"\S+(?:(?: |(?<=[,;]) +)\S+)*", line)} for line in lines]
    columns = sorted({0, *(start for row in rows if len(row) > 1 for start in row)})
    # A continuation line that starts between two columns belongs to the right one.
    rows = [
        {min((c for c in columns if c >= at), default=columns[-1]): text for at, text in row.items()} for row in rows
    ]
    table = ""
    for row in rows:
        starts = sorted({0, *row})
        places = [*map(columns.index, starts), len(columns)]
        cells = (
            f'<td colspan="{end - begin}">{_line(row.get(start, ""), in_block=True)}</td>'
            for start, begin, end in zip(starts, places, places[1:])
        )
        table += f"<tr>{''.join(cells)}</tr>"
    return f'<div class="formula"><table class="aligned">{table}</table></div>'


def _line(text: str, in_block: bool = False) -> str:
    """Return text in which each run of mathematical words is MathML."""
    for ascii_form, symbol in ARROWS.items():
        text = text.replace(ascii_form, symbol)
    words = re.findall(r"(?:`[^`]*`|\S)+\s*", unicodedata.normalize("NFD", text).replace("=\u0338", "≠"))
    kinds = _kinds([word.strip() for word in words])
    result = ""
    for is_prose, group in itertools.groupby(zip(words, kinds), lambda pair: pair[1] == "prose"):
        run, run_kinds = zip(*group)
        source = "".join(run)
        if is_prose or "math" not in run_kinds:
            source = unicodedata.normalize("NFC", source)
            result += re.sub(r"`([^`]*)`", r"<code>\1</code>", html.escape(source)) if in_block else source
        else:
            result += _run(source, in_block)
    return result


def _kinds(words: list[str]) -> list[str]:
    """Classify words as "prose", "math", or "neutral" for numbers and operators, which follow their neighbors."""
    kinds = []
    for before, word, after in zip(["", *words], words, [*words[1:], ""]):
        if word in ("a", "A"):  # the article, or a variable
            is_math = before in OPERATORS or after in OPERATORS or bool(NOT_AFTER_ARTICLE.match(after))
        else:
            is_product = before == "=" and re.fullmatch("[A-Z][a-z],?", word) is not None  # such as Pw
            is_math = is_product or not PROSE.search(NAMES_IN_MATH.sub("", word))
        kinds.append("prose" if not is_math else "math" if re.search(f"[{LETTER}]", word) else "neutral")
    return kinds


def _run(source: str, in_block: bool) -> str:
    """Return a run of mathematical words as MathML, without the punctuation and parentheses of the sentence."""
    core = source.rstrip(" \n,.;:")
    while core.endswith(")") and core.count(")") > core.count("("):
        core = core[:-1].rstrip(",.;:")
    # Each clause is a formula of its own, so that lines can break between them.
    separator = r"[,;] {2,}" if in_block else r"[,;:.]\s+(?![^(]*\))|(?:^|\s+)\((?!.*\))"
    result = ""
    for index, part in enumerate(re.split(f"(?s)({separator})", core)):
        if index % 2 == 0 and re.search(f"[{LETTER}]", part):
            result += f"<span><math>{_atoms(part)}</math></span>"  # alone, Markdown would treat <math> as a block
        else:
            result += re.sub(" {2,}", "&emsp;&ensp;", part)
    return result + source[len(core) :]


def _atoms(source: str) -> str:
    result = ""
    for atom in ATOM.finditer(source):
        node = _symbol(atom["base"], source[: atom.start()].rstrip()[-1:])
        if atom["accent"]:
            node = f'<mover accent="true">{node}<mo stretchy="false">{ACCENTS[atom["accent"]]}</mo></mover>'
        if "′" in atom["scripts"]:
            node = f"<mrow>{node}{PRIME}</mrow>"
        below = above = ""
        for script in re.findall(r"[_^]\{[^}]*\}|[_^][^_^′⁺²³ᵀ₀₁₂]+|.", atom["scripts"].replace("′", "")):
            text = script.strip("_^{}").translate(SCRIPTS)
            content = f"<mi>{text}</mi>" if re.fullmatch("[a-z]{3,}", text) else _atoms(text)
            if script[0] in "_₀₁₂":
                below += content
            else:
                above += content
        if below or above:
            tag = "msubsup" if below and above else "msub" if below else "msup"
            node = f"<{tag}>{node}{''.join(f'<mrow>{part}</mrow>' for part in (below, above) if part)}</{tag}>"
        result += node
    return result


def _symbol(text: str, previous: str) -> str:
    # Character references keep Markdown from interpreting the symbol.
    escaped = text if text.isalnum() else f"&#{ord(text)};" if len(text) == 1 else text
    if text[0] == "√":
        return f"<msqrt>{_atoms(text[1:])}</msqrt>"
    if text == "Σ":
        return "<mo>∑</mo>"
    if text[0].isdigit():
        return f"<mn>{text}</mn>"
    if text.isalpha():
        return f"<mi>{text}</mi>" if len(text) == 1 else f'<mo lspace="0.1em" rspace="0.1em">{text}</mo>'
    is_tight = text in "()[]⌊⌋⌈⌉‖|/" or (text in "+−" and previous in "=(≤≥<>←,")
    return f"{TIGHT}{escaped}</mo>" if is_tight else f"<mo>{escaped}</mo>"
