"""Runs the house rules that need no compiler or type checker, as the first step of `./dev test`.

Only the files that git tracks count, so that a user's scripts and results in the checkout don't fail the tests.
"""

import importlib
import pathlib
import subprocess
import sys

RULES = "python words references sizes includes layers printing caller format manual".split()


def main() -> int:
    root = pathlib.Path(__file__).resolve().parents[2]
    tracked = subprocess.check_output(["git", "ls-files", "-z"], cwd=root, text=True).split("\0")
    total = 0
    for rule in map(importlib.import_module, RULES):
        for finding in sorted(set(getattr(rule, "check_fast", rule.check)(root))):
            if finding.file in tracked:
                print(finding, flush=True)
                total += 1
    print(f"lint: {total} findings")
    return 1 if total else 0


if __name__ == "__main__":
    sys.exit(main())
