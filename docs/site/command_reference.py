"""Generates the body of commands.md from the help of the consim command, as packaging/manual parses it."""

import itertools
import pathlib
import re
import runpy
import textwrap
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
read_help = runpy.run_path(str(ROOT / "packaging/manual"))["read_help"]

# CLI11 2.1 writes a default as TEXT=auto, and later versions as TEXT [auto].
OPTION = re.compile(
    r"(?P<names>\S+)(?: U?(?P<type>TEXT|INT|FLOAT))?"
    r"(?::\{(?P<choices>[^}]*)\}|:\w+ in \[(?P<minimum>\S+) - (?P<maximum>[^]]+)\])?"
    r"(?:[= ]\[+(?P<bracketed>[^]]*)\]+|=(?P<default>\S+))?(?P<repeated> \.\.\.)?(?P<required> REQUIRED)?"
    r"(?: Needs:(?P<Requires>(?: -\S+)+))?(?: Excludes:(?P<Excludes>(?: -\S+)+))?"
)
# Quoted text is one word, and the punctuation of the sentence isn't part of a word.
WORD = re.compile(r"`[^`]*`|\S+ = \w+|(?:--\w+ )?(?:'[^']*'|\S+=\S*[^\s,;.)])|[^\s(]*(?:\.\.\.|[^\s(,;:.)])")
CODE = re.compile(r"^--?[a-z]|[_*=@<~[]|\.[a-z]{2}|\w:\w")


def paragraphs(program: str) -> Iterator[str]:
    """Yield an overview of the subcommands, the global options, the exit codes, and a section for each subcommand."""
    top = read_help(program)
    options = top.lists.pop("Options")
    rows = ["| Command | Purpose |", "|---|---|"]
    for group, commands in top.lists.items():
        rows.append(f"| **{group}** | |")
        rows += (f"| [`{name}`](#consim-{name}) | {_prose(summary)} |" for name, summary in commands.items())
    yield "\n".join(rows)
    yield "## Global options and exit codes"
    yield _table(options)
    yield from _note(top.notes[-1])
    for group, commands in top.lists.items():
        yield f"## {group}"
        for name in commands:
            yield from _section(program, name)


def _section(program: str, *words: str) -> Iterator[str]:
    command = read_help(program, *words)
    subcommands = command.lists.pop("Subcommands", {})
    yield f"### consim {' '.join(words)}"
    yield f"{_prose(command.summary)}."
    yield f"```text\n{command.usage}\n```"
    arguments = command.lists.pop("Positionals", {}) | command.lists.pop("Options")
    del arguments["-h,--help"]
    if arguments:
        yield _table(arguments)
    for heading, options in command.lists.items():
        yield f"{_prose(heading)}:"
        yield _table(options)
    for note in command.notes:
        yield from _note(note)
    for name in subcommands:
        yield from _section(program, *words, name)


def _table(options: dict[str, str]) -> str:
    return "\n".join(["| Argument | Meaning |", "|---|---|", *itertools.starmap(row, options.items())])


def row(signature: str, description: str) -> str:
    """Return the table row of an argument whose signature in the help is, for example, "-o,--output TEXT REQUIRED"."""
    option = OPTION.fullmatch(" ".join(signature.split()))
    if not option:
        raise ValueError(f"unknown format in the help: {signature}")
    value = f" {option['type']}" if option["type"] and signature.startswith("-") else ""
    names = (option["names"] + value + (option["repeated"] or "")).split(",")
    sentences = [description[:1].upper() + description[1:] if _starts_with_prose(description) else description]
    if option["choices"]:
        choices = option["choices"].split(",")
        if set(re.findall(r"\w+", description)) <= {*choices, "or"}:  # the description only lists them
            sentences.clear()
        sentences.append(f"Choices: {_listed(choices)}")
    if option["required"]:
        sentences.append("Required")
    if option["minimum"]:
        sentences.append(f"Range: {option['minimum']} to {option['maximum']}")
    if default := option["default"] or option["bracketed"]:
        sentences.append(f"Default: `{default}`")
    # CLI11 orders these options by their addresses in memory.
    sentences += (f"{key} {_listed(sorted(option[key].split()))}" for key in ("Requires", "Excludes") if option[key])
    meaning = ". ".join(map(_prose, filter(None, sentences))).replace("|", r"\|")
    return f"| {_listed(names)} | {meaning}. |"


def _starts_with_prose(description: str) -> bool:
    """Tell words, which can be capitalized, from values, as in "nic: ..." and "auto (the default)"."""
    return re.match(r"[a-z'-]{2,}(?! \(the default)( |$)", description) is not None


def _listed(names: list[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def _note(paragraph: str) -> Iterator[str]:
    for is_example, lines in itertools.groupby(paragraph.splitlines(), lambda line: line.startswith(" ")):
        text = textwrap.dedent("\n".join(lines))
        yield f"```text\n{text}\n```" if is_example else _prose(text)


def _prose(text: str) -> str:
    """Return plain text as Markdown, with options, keys and patterns as code, and pages of the manual as links."""

    def mark(word: re.Match[str]) -> str:
        if page := re.fullmatch(r"docs/(\S+\.md(?:#\S+)?)", word[0]):
            return f"[{page[1]}]({page[1]})"
        is_code = CODE.search(word[0]) and not re.match(r"`|\[\d", word[0])
        return f"`{word[0]}`" if is_code else word[0]

    return WORD.sub(mark, text)
