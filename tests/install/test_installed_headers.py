"""Exactly the headers that a rule in C++ needs are installed. The oracle is the compiler's list of dependencies."""

import os
import subprocess


def test_the_installed_headers_are_those_that_a_rule_includes(tmp_path):
    install = [os.environ["CMAKE"], "--install", os.environ["CONSIM_BINARY_DIR"], "--component", "Unspecified"]
    subprocess.run([*install, "--prefix", tmp_path], check=True, capture_output=True)
    folder = tmp_path / "include" / "consim"
    # -MG accepts the headers of libraries that aren't on the default path, and also lists ours that are missing.
    listing = [os.environ["CXX"], "-std=c++23", "-I.", "-MM", "-MG", "-xc++", "sim/algorithms/any_rule.h"]
    needed = subprocess.run(listing, cwd=folder, check=True, capture_output=True, text=True).stdout.split()
    installed = {str(file.relative_to(folder)) for file in folder.rglob("*") if file.is_file()}
    assert installed == {name for name in needed if name.endswith(".h")}
    assert {"sim/algorithms/rule.h", "sim/kernel/outbox.h", "base/description/format.h"} <= installed
