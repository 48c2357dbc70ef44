"""Writes consim/_engine.pyi from the built extension module. With --check, fails if that would change the file.

The built package and nanobind must be importable. The CMake target `stub` and the test `python_stub` see to that.
"""

import difflib
import pathlib
import re
import sys

from nanobind import stubgen

from consim import _engine

STUB = pathlib.Path(__file__).resolve().parent / "consim/_engine.pyi"
HEADER = '"""Type stubs of the C++ extension module. python/generate_stub.py writes this file: don\'t edit it."""\n\n'
REPLACED = {
    # Its __module__ is the package, which imports it from here.
    r"\._engine\.InputError$": [
        "class InputError(ValueError):",
        '    """Raised for an invalid argument, scenario key or input file, and for a model that consim can\'t '
        'simulate."""',
        "",
    ],
    # These only raise errors, so a type checker should reject them too.
    r"\._engine\.Variable\.__\w+__$": [],
}


def generated() -> str:
    patterns = [stubgen.ReplacePattern(re.compile(query), lines, 0) for query, lines in REPLACED.items()]
    generator = stubgen.StubGen(_engine, max_expr_length=0, patterns=patterns)  # values may depend on the machine
    generator.put(_engine)
    return HEADER + str(generator.get())


def main() -> int:
    text = generated()
    if sys.argv[1:] != ["--check"]:
        STUB.write_text(text, encoding="utf-8")
        return 0
    stored = STUB.read_text(encoding="utf-8")
    if stored != text:
        sys.stdout.writelines(difflib.unified_diff(stored.splitlines(True), text.splitlines(True), "stored", "built"))
        print(f"{STUB} doesn't match the bindings; to update it, run: ninja -C build/release stub")
    return int(stored != text)


if __name__ == "__main__":
    sys.exit(main())
