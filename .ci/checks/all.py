"""Runs the house rules, all or those named: one line a finding, `file:line: rule: what`; exit 1 if there is any."""

import concurrent.futures
import importlib
import pathlib
import sys
import time

RULES = ("words", "references", "sizes", "includes", "layers", "printing", "python", "format", "headers",
         "tidy", "manual", "caller")


def main(names):
    unknown = [name for name in names if name not in RULES]
    if unknown:
        print(f"unknown rule {unknown[0]}; the rules are {', '.join(RULES)}", file=sys.stderr)
        return 2
    root = pathlib.Path(__file__).resolve().parents[2]
    total = 0

    # Threads that import the same module may find half of it.
    rules = {name: importlib.import_module(name) for name in names or RULES}

    def look(name):
        start = time.monotonic()
        return name, sorted(set(rules[name].check(root))), time.monotonic() - start

    # At once, since most wait for a compiler at their beginning or end.
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for name, findings, seconds in pool.map(look, rules):
            for finding in findings:
                print(finding)
            total += len(findings)
            print(f"check: {name}: {len(findings)} findings, {seconds:.0f} s", flush=True)
    return 1 if total else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
