"""Fails if a test was skipped for a reason that isn't listed here: .ci/skips.py REPORT

REPORT is CTest's JUnit file with the tests' whole output, which `./dev test` writes to build/release/tests.xml.
"""

import fnmatch
import re
import sys
from collections.abc import Iterator
from xml.etree import ElementTree

# Allowed skips, as patterns for the CTest name and for the reason. These tests may also run.
EXPECTED = [
    # Datasets aren't in the repository.
    ("models_real_cifar10", "$CONSIM_DATA has no *"),
    ("*study", "$CONSIM_DATA has no *"),
    ("python_*", "$CONSIM_DATA has no data for the example *"),
    ("*data", "needs Multi30k in $CONSIM_DATA"),
    # These depend on the machine: its CPU, and what a container is allowed to do.
    ("*upgrade", "needs another processor that OpenBLAS knows"),
    ("*slurm", "*"),
    ("*small_disk", "*"),
    ("record_full_disk", "*"),
    ("*terminal", "needs a terminal: *"),
    ("stress", "no run was interrupted"),  # it runs for only a few seconds
    # Each of the two versions of PyTorch runs what the other one can't.
    ("python_debian_*", "needs a current PyTorch"),
    ("python_debian_*", "needs PyTorch 2.6"),
    ("python_debian_*", "this PyTorch can't train in forked processes"),
    ("python_built_in", "this PyTorch has no TorchScript"),
    ("python_counted_work", "this PyTorch has no TorchScript"),
    ("python_evaluations", "this PyTorch has no TorchScript"),
    ("python_shard_*", "this PyTorch has no TorchScript"),
    ("python_two_builds", "this PyTorch has no TorchScript"),
    # These run when the same file tests the native build.
    ("pip_*", "tests the native build"),
]

# Without the Python package or a current PyTorch, these tests wouldn't even be defined.
REQUIRED = ["python_[!d]*", "python_debian_*", "pip_*"]

REASON = re.compile(r"""\bskipped(?: (['"])(?P<quoted>.*)\1|: (?P<plain>.*))$""", re.MULTILINE)


def reasons(output: str, has_not_run: bool) -> list[str]:
    """Finds unittest's "skipped 'reason'", and the "skipped: reason" of pytest (tests/conftest.py) and of programs."""
    found = [match["quoted"] or match["plain"] or "" for match in REASON.finditer(output)]
    counted = sum(map(int, re.findall(r"^(?:OK|FAILED) \(.*skipped=(\d+)", output, re.MULTILINE)))
    if len(found) < max(counted, has_not_run):
        found.append("no reason is printed; unittest needs -v")
    return found


def unexpected(name: str, output: str, has_not_run: bool, expected: list[tuple[str, str]]) -> Iterator[str]:
    """Yields a message for each unexpected skip of a test, and prints the expected ones."""
    for reason in sorted(set(reasons(output, has_not_run))):
        if any(fnmatch.fnmatch(name, which) and fnmatch.fnmatch(reason, why) for which, why in expected):
            print(f"{name}: skipped as expected: {reason}")
        else:
            yield f"{name}: skipped unexpectedly: {reason}"


def problems(report: ElementTree.Element) -> Iterator[str]:
    tests = {test.attrib["name"]: test for test in report.iter("testcase")}
    for pattern in REQUIRED:
        if not fnmatch.filter(tests, pattern):
            yield f"{pattern}: there is no such test"
    for name, test in tests.items():
        has_not_run = test.get("status") in ("notrun", "disabled")
        yield from unexpected(name, test.findtext("system-out") or "", has_not_run, EXPECTED)


if __name__ == "__main__":
    sys.exit("\n".join(problems(ElementTree.parse(sys.argv[1]).getroot())) or 0)
