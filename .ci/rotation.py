"""Runs the part of the second tier that the current commit draws.

The second tier is divided into units: a C++ test, or a slice of the cases of a Python file, such as `pilot:3/8`.
The hash of the commit's tree puts the units in a pseudorandom order, and the first of them are the commit's part.
Committing the same content again therefore draws the same part.

CI passes --minutes, which can only cut the part short. If the whole part passes, so does whatever CI reaches of it.
"""

import argparse
import contextlib
import dataclasses
import fnmatch
import hashlib
import json
import math
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any

import skips

TOP = pathlib.Path(__file__).resolve().parents[1]
PART = 100  # number of units that a commit draws; they average about five CPU seconds

# Only `./dev test-all` installs Slurm, and the libraries for Debian's PyTorch.
LEFT_OUT = ["*slurm", "python_debian_other_tools"]
# It also installs what these skipped cases need.
EXPECTED_SKIPS = [
    *skips.EXPECTED,
    ("*", "needs libopenmpi-dev and openmpi-bin"),
    ("*table", "needs texlive-latex-recommended"),
]

# The cases that tests/second_tier.txt lists are slow, so each is a unit. These tests repeat fast cases too.
CASES_PER_UNIT = {"python_debian_*": 8, "pip_*": 3}
# Numbers of units of the files that generate their cases.
UNITS = {"*manual_commands": 20}

NO_CASES = 5  # pytest's exit code for an empty slice


@dataclasses.dataclass(frozen=True)
class Unit:
    test: str  # its name in CTest
    slice: str  # "K/N", or "" for the whole test
    command: list[str]
    properties: dict[str, Any]  # those of CTest

    @property
    def name(self) -> str:
        return f"{self.test}:{self.slice}" if self.slice else self.test


def entry(table: dict[str, int], test: str, default: int) -> int:
    return next((value for pattern, value in table.items() if fnmatch.fnmatch(test, pattern)), default)


def slice_count(test: str, command: list[str]) -> int:
    """Estimates how many slices make small units. Any number of slices covers all cases."""
    cases = sum(word.startswith("--second-tier=") for word in command)
    if not cases:
        files = [pathlib.Path(word) for word in command[command.index("pytest") :] if word.endswith(".py")]
        cases = sum(len(re.findall(r"(?m)^ *def test_", file.read_text(encoding="utf-8"))) for file in files)
    return entry(UNITS, test, max(1, math.ceil(cases / entry(CASES_PER_UNIT, test, 1))))


def units(build: pathlib.Path) -> Iterator[Unit]:
    """Yields all units of the second tier, from CTest's list of tests."""
    listing = ["ctest", "--show-only=json-v1", "--build-config", "stress", "--label-regex", "second_tier|both_tiers"]
    for test in json.loads(subprocess.check_output(listing, cwd=build))["tests"]:
        name, properties = test["name"], {one["name"]: one["value"] for one in test["properties"]}
        if any(fnmatch.fnmatch(name, pattern) for pattern in LEFT_OUT):
            continue
        if not (command := test.get("command")):
            sys.exit(f"rotation: the test {name} isn't built; ./dev rotation builds it")
        if "pytest" not in command:
            yield Unit(name, "", command, properties)
            continue
        count = slice_count(name, command)
        for number in range(1, count + 1):
            yield Unit(name, f"{number}/{count}", [*command, f"--slice={number}/{count}"], properties)


def drawn(every: list[Unit], tree: str) -> list[Unit]:
    """Returns the part of a tree, in the order in which it runs. Each unit is equally likely to be in each place."""
    return sorted(every, key=lambda unit: hashlib.sha256(f"{tree} {unit.name}".encode()).digest())[:PART]


def descendants(root: int) -> list[int]:
    """Returns the IDs of a process and its descendants, including those that have started their own sessions."""
    parents = {}
    for status in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):  # the process has ended
            parents[int(status.parent.name)] = int(status.read_bytes().rpartition(b")")[2].split()[1])
    found = [root]
    for process in found:
        found.extend(child for child, parent in parents.items() if parent == process)
    return found


class Job:
    """A running unit."""

    def __init__(self, unit: Unit, start: float) -> None:
        self.unit, self.start, self.log = unit, start, tempfile.TemporaryFile()
        variables = dict(one.split("=", 1) for one in unit.properties.get("ENVIRONMENT", []))
        self.process = subprocess.Popen(
            unit.command,
            cwd=unit.properties["WORKING_DIRECTORY"],
            env={**os.environ, **variables, "CONSIM_TIER": "second"},
            stdin=subprocess.DEVNULL,
            stdout=self.log,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )

    def kill(self) -> None:
        if self.process.poll() is None:
            for process in [-self.process.pid, *descendants(self.process.pid)]:  # the first is its process group
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process, signal.SIGKILL)
            self.process.wait()

    def outcome(self, now: float, end: float) -> str | None:
        """Returns "passed", "skipped", "failed" or "unfinished", or None while the unit may continue."""
        code = self.process.poll()
        has_timed_out = now - self.start > self.unit.properties.get("TIMEOUT", math.inf)
        if code is None and now < end and not has_timed_out:
            return None
        self.kill()
        with self.log:
            self.log.seek(0)
            output = self.log.read().decode(errors="replace")
        if code is None and not has_timed_out:
            return "unfinished"
        is_skipped = code is not None and code == self.unit.properties.get("SKIP_RETURN_CODE")
        problems = list(skips.unexpected(self.unit.test, output, is_skipped, EXPECTED_SKIPS))
        if not (code == 0 or is_skipped or (code == NO_CASES and self.unit.slice)):
            problems.append(f"{self.unit.name}: {'timed out' if code is None else f'ended with exit code {code}'}")
        if problems:
            print(output, *problems, sep="\n")
        return "failed" if problems else "skipped" if is_skipped else "passed"


def run(part: list[Unit], jobs: int, seconds: float, clock: Callable[[], float] = time.monotonic) -> dict[str, str]:
    """Runs units in order for about `seconds`, and returns the outcomes of those that have started.

    No unit starts after 0.9 times that time, and those that still run after 1.2 times that time are killed.
    """
    start, waiting, outcomes = clock(), list(part), {}
    running: list[Job] = []
    try:
        while True:
            now = clock() - start
            for job in list(running):
                if outcome := job.outcome(now, 1.2 * seconds):
                    running.remove(job)
                    outcomes[job.unit.name] = outcome
                    print(f"{outcome:<10} {now - job.start:4.0f} s  {job.unit.name}", flush=True)
            while waiting and len(running) < jobs and now < 0.9 * seconds:
                running.append(Job(waiting.pop(0), now))
            if not running:
                return outcomes
            time.sleep(0.05)
    finally:
        for job in running:
            job.kill()


def current_tree() -> str:
    if subprocess.check_output(["git", "status", "--porcelain"], cwd=TOP):
        print("rotation: there are uncommitted changes; committing them will draw another part")
    return subprocess.check_output(["git", "rev-parse", "HEAD^{tree}"], cwd=TOP, text=True).strip()


def main() -> int:
    parser = argparse.ArgumentParser("./dev rotation", description=__doc__.partition("\n")[0])
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--tree", metavar="HASH", help="draw with the full hash of another tree, as CI prints it")
    choice.add_argument("--units", metavar="UNIT", nargs="+", help="run these units, or all units of these tests")
    parser.add_argument("--minutes", type=float, default=math.inf, help="stop after about this time")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)), help="units that run at once")
    parser.add_argument("--list", action="store_true", help="print the units instead of running them")
    parser.add_argument("--build", type=pathlib.Path, default=TOP / "build/release", help="the build folder")
    options = parser.parse_args()
    if options.tree and not re.fullmatch("[0-9a-f]{40,}", options.tree):
        parser.error("--tree needs a full hash, such as that of: git rev-parse 'COMMIT^{tree}'")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the running units are killed too

    every = list(units(options.build))
    if options.units:
        part = [unit for unit in every if {unit.name, unit.test} & set(options.units)]
        if unknown := set(options.units).difference(*({unit.name, unit.test} for unit in part)):
            parser.error(f"the second tier has no unit {', '.join(sorted(unknown))}")
    else:
        tree = options.tree or current_tree()
        part = drawn(every, tree)
        print(f"rotation: {len(part)} of {len(every)} units; to repeat them: ./dev rotation --tree {tree}", flush=True)
    if options.list:
        print(*(unit.name for unit in part), sep="\n")
        return 0

    outcomes = run(part, options.jobs, 60 * options.minutes)
    for kind in ("unfinished", "failed"):
        if names := [name for name, outcome in outcomes.items() if outcome == kind]:
            print(f"rotation: to repeat the {kind} units: ./dev rotation --units {' '.join(names)}")
    if len(outcomes) < len(part):
        print(f"rotation: no time was left for {len(part) - len(outcomes)} units")
    counts = Counter(outcomes.values())
    print(f"rotation: {counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped")
    return 1 if counts["failed"] or not outcomes else 0


if __name__ == "__main__":
    sys.exit(main())
