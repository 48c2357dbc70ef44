"""The libraries and the package run in the caller's process: they ignore its locale, and warn in one category.

The command is exempt, since it never sets a locale for numbers."""

import ast
import pathlib
import re
from collections.abc import Iterator

import tree

RULE = "caller"
EXEMPT = ("apps/", "bench/", "docs/", "fuzz/", "tests/")
WARNS = "python/consim/_output/_notes.py"

_NUMBERS = r"strto(?:d|f|ld)|sto(?:d|f|ld)|atof|lexical_cast|as_double|as_float|v?s?n?printf|strftime|strptime"
_LETTERS = r"is(?:alnum|alpha|blank|cntrl|x?digit|graph|lower|print|punct|space|upper)|to(?:lower|upper)"
# Each has the text that its line or its file needs, and the remedy.
CALLS = (
    (rf"\b({_NUMBERS}|strcoll|strn?casecmp)[(<]|\b([sf]?scanf)\(.*%l?[efg]", "", "", "use std::from_chars or fmt"),
    (rf"\b({_LETTERS})\(", "std::locale::classic()", "", "pass std::locale::classic()"),
    (r"\b(fnmatch|\w*(?:[jJ]son|Object)::parse)\(", "", "base::CLocale", "call it under a base::CLocale"),
)


def check(root: pathlib.Path) -> Iterator[tree.Finding]:
    for name in tree.tracked(root, ".cpp", ".h"):
        if not name.startswith(EXEMPT):
            yield from _in_cpp(name, tree.read(root, name))
    for name in tree.tracked(root, ".py"):
        if name.startswith("python/consim/"):
            yield from _in_python(name, tree.read(root, name))


def _in_cpp(name: str, text: str) -> Iterator[tree.Finding]:
    for pattern, in_line, in_file, remedy in CALLS:
        if (in_file and in_file in text) or not re.search(pattern, text):
            continue
        for number, line in enumerate(text.splitlines(), 1):
            if (match := re.search(pattern, line.partition("//")[0])) and not (in_line and in_line in line):
                yield tree.Finding(name, number, RULE, f"{match[match.lastindex or 0]} follows the locale; {remedy}")


def _in_python(name: str, text: str) -> Iterator[tree.Finding]:
    for call in (node for node in ast.walk(ast.parse(text)) if isinstance(node, ast.Call)):
        function, keywords = ast.unparse(call.func), {one.arg for one in call.keywords}
        if function == "warnings.warn" and name != WARNS:
            yield tree.Finding(name, call.lineno, RULE, "warnings.warn: issue a ConsimWarning with _notes.warn_caller")
        if "encoding" not in keywords and _opens_text(function, call):
            yield tree.Finding(name, call.lineno, RULE, f"{function} follows the locale; pass encoding=")


def _opens_text(function: str, call: ast.Call) -> bool:
    if function in ("open", "io.open", "os.fdopen"):
        modes = [*call.args[1:2], *(one.value for one in call.keywords if one.arg == "mode")]
        return not any(re.search(r"'[rwax+]*b", ast.unparse(mode)) for mode in modes)
    if function.startswith("subprocess."):
        return any(one.arg in ("text", "universal_newlines") for one in call.keywords)
    # The method of importlib.metadata takes a file name, and always reads UTF-8.
    return function.endswith(".write_text") or (function.endswith(".read_text") and not call.args)
