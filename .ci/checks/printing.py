"""The program prints through apps/terminal/print.h and apps/terminal/terminal.h alone, which let no text command a terminal."""

import re

import tree

RULE = "printing"
PLACES = ("apps/terminal/print.cpp", "apps/terminal/terminal.cpp")
PRINTS = re.compile(r"\bfmt::print\b|\bstd::(cout|cerr|clog|puts|fputs|fputc|putchar|printf|fprintf|fwrite)\b")


def check(root):
    for name in tree.tracked(root, ".cpp"):
        if not name.startswith("apps/") or name in PLACES:
            continue
        for number, line in enumerate(tree.read(root, name).splitlines(), 1):
            if match := PRINTS.search(line):
                yield tree.Finding(name, number, RULE, f"{match.group(0)}: print with apps/terminal/print.h")
