"""Runs several files with pytest: shared_imports.py "FILE OPTION..." "FILE OPTION..." ...

Importing PyTorch takes longer than many files' tests. Files can't share a process, since they register devices and
start threads, so each runs in a fork of this one, which has imported PyTorch but hasn't used it.
"""

import gc
import importlib
import os
import sys

import pytest

SKIPPED = 77  # tests/conftest.py


def main():
    gc.disable()  # tests/conftest.py enables it again
    for module in ("h5py", "matplotlib.pyplot", "pandas", "torch", "torch._dynamo"):
        importlib.import_module(module)
    failures = []
    for file, *options in map(str.split, sys.argv[1:]):
        child = os.fork()
        if child == 0:
            del sys.argv[1:]
            return pytest.main([os.path.join(os.path.dirname(__file__), file), "-v", *options])
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        if code not in (0, SKIPPED):
            failures.append(f"FAILED with exit code {code}: {file}")
    return "\n".join(failures) or 0


if __name__ == "__main__":
    sys.exit(main())
