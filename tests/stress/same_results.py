#!/usr/bin/python3
"""Runs the same random scenarios with two builds of the program and compares all that they record.

For changes that should leave every result as it is:  tests/stress/same_results.py OLD NEW --count 100
"""

import argparse
import os
import pathlib
import random
import subprocess
import sys
import tempfile

from random_scenario import FEATURES, random_scenario


def parse():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("old", type=pathlib.Path, help="a build of consim")
    parser.add_argument("new", type=pathlib.Path, help="another one")
    parser.add_argument("--count", type=int, default=20, help="scenarios (%(default)s)")
    parser.add_argument("--seed", type=int, default=1, help="of the first scenario (%(default)s)")
    parser.add_argument("--ignore", action="append", default=[], metavar="NAME", help="a dataset or attribute")
    parser.add_argument("--feature", choices=FEATURES, help="give all scenarios this feature")
    parser.add_argument("scenarios", nargs="*", type=pathlib.Path, help="these files are run as well")
    return parser.parse_intermixed_args()


def run(build, scenario, output):
    done = subprocess.run([build, "run", scenario, "-o", output, "--threads", "2", "--quiet"], capture_output=True, text=True)
    return f"exit code {done.returncode} {done.stderr.strip()}"


def differences(options, scenario, folder):
    """What differs between the results of the two builds; nothing if they are the same."""
    from program import contents

    said = [run(build, scenario, folder / f"{name}.h5") for name, build in (("old", options.old), ("new", options.new))]
    files = [folder / "old.h5", folder / "new.h5"]
    if not all(file.exists() for file in files):
        return [] if said[0] == said[1] else said
    old, new = (contents(file) for file in files)
    return sorted(name for name in old.keys() | new.keys() if old.get(name) != new.get(name) and name not in options.ignore)


def main():
    options = parse()
    here = pathlib.Path(__file__).resolve().parent
    os.environ["CONSIM_PROGRAM"] = str(options.new)
    os.environ["CONSIM_SOURCE_DIR"] = str(here.parents[1])
    sys.path.append(str(here.parent / "apps"))
    differing = 0
    cases = [(str(path), path.read_text()) for path in options.scenarios]
    cases += [(f"seed {seed}", random_scenario(random.Random(seed), True, options.feature))
              for seed in range(options.seed, options.seed + options.count)]
    for name, text in cases:
        with tempfile.TemporaryDirectory() as folder:
            folder = pathlib.Path(folder)
            (folder / "scenario.toml").write_text(text)
            found = differences(options, folder / "scenario.toml", folder)
        if found:
            differing += 1
            print(f"{name}: {'; '.join(found[:8])}{' …' if len(found) > 8 else ''}", flush=True)
    print(f"{len(cases) - differing} of {len(cases)} scenarios left the same", flush=True)
    return 1 if differing else 0


if __name__ == "__main__":
    sys.exit(main())
