"""A configuration that fails names what it found and a command that helps, and the build obeys the job's limits."""

import os
import pathlib
import re
import subprocess

import pytest

CMAKE = os.environ["CONSIM_CMAKE"]
TOP = pathlib.Path(__file__).resolve().parents[2]
SMALL = ["-DCONSIM_TESTS=OFF", "-DCONSIM_TORCH=OFF", "-DCONSIM_MODULES=OFF", "-DCONSIM_COMPILERS=1"]


def configure(source, folder, *options, **environment):
    """Return the exit status and the output, without CMake's line breaks."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("SLURM_")}
    command = [CMAKE, "-G", "Ninja", "-S", source, "-B", folder / "build", *options]
    done = subprocess.run(command, capture_output=True, text=True, env=inherited | environment, check=False)
    return done.returncode, " ".join((done.stdout + done.stderr).split())


def project(folder, code):
    start = f'cmake_minimum_required(VERSION 4.4)\nproject(user CXX)\nset(CMAKE_MODULE_PATH "{TOP}/cmake")\n'
    (folder / "CMakeLists.txt").write_text(start + code)
    return folder


def documented_conda_command():
    text = (TOP / "docs/install.md").read_text().replace("\\\n", "")
    return " ".join(re.search(r"(?m)^conda create .*", text)[0].split())


def test_an_old_compiler_is_named_with_its_version_and_not_remembered(tmp_path):
    old = tmp_path / "old-g++"  # CMake reads the version from these macros
    old.write_text('#!/bin/sh\nexec g++ -U__GNUC__ -D__GNUC__=15 -U__GNUC_MINOR__ -D__GNUC_MINOR__=4 -w "$@"\n')
    old.chmod(0o755)
    status, output = configure(TOP, tmp_path, *SMALL, CXX=str(old))
    assert status != 0
    assert f"needs g++ 16 or later, but {old} is GNU 15.4" in output
    assert documented_conda_command() in output
    assert "apt-get" not in output
    status, output = configure(TOP, tmp_path, *SMALL, CXX="g++")
    assert status == 0, output


def test_a_missing_compiler_is_named(tmp_path):
    status, output = configure(TOP, tmp_path, CXX="g++-99")
    assert status != 0
    assert 'there is no "g++-99"' in output
    assert documented_conda_command() in output


def test_another_operating_system_is_rejected_before_its_compiler_is_needed(tmp_path):
    status, output = configure(TOP, tmp_path, "-DCMAKE_SYSTEM_NAME=Darwin", CXX="g++-99")
    assert status != 0
    assert "runs only on Linux, but this system is Darwin" in output


def test_an_old_library_is_named_with_its_version_and_apt_is_not_asked_for_it(tmp_path):
    package = tmp_path / "root/usr/lib/cmake/fmt"
    package.mkdir(parents=True)
    (package / "fmt-config.cmake").touch()
    (package / "fmt-config-version.cmake").write_text("set(PACKAGE_VERSION 8.1.1)\n")
    only_there = [f"-DCMAKE_FIND_ROOT_PATH={tmp_path}/root", "-DCMAKE_FIND_ROOT_PATH_MODE_PACKAGE=ONLY"]
    status, output = configure(TOP, tmp_path, *SMALL, *only_there)
    assert status != 0
    assert "fmt 9 or later: found 8.1.1" in output
    assert "CLI11 2.1 or later: not found" in output
    assert documented_conda_command() in output
    assert "apt-get" not in output


def test_apt_is_suggested_only_where_its_packages_are_new_enough(tmp_path):
    systems = {
        "ID=debian\nVERSION_ID=11": False,
        "ID=debian\nVERSION_ID=12": True,
        "ID=debian": True,  # testing has no version
        "ID=ubuntu\nID_LIKE=debian\nVERSION_ID=22.04": False,
        "ID=ubuntu\nID_LIKE=debian\nVERSION_ID=24.04": True,
        'ID=rocky\nID_LIKE="rhel fedora"\nVERSION_ID=9.4': False,
    }
    code = 'include(ConsimSystem)\nset(CMAKE_SYSROOT "${CMAKE_SOURCE_DIR}")\n'  # where CMake reads etc/os-release
    project(tmp_path, code + 'consim_stop("No fmt." APT libfmt-dev)\n')
    (tmp_path / "etc").mkdir()
    for release, has_packages in systems.items():
        (tmp_path / "etc/os-release").write_text(release + "\n")
        _, advice = configure(tmp_path, tmp_path)
        assert ("apt-get install libfmt-dev" in advice) == has_packages, release
        assert documented_conda_command() in advice


@pytest.mark.parametrize(
    ("limit", "reported"),
    [({"SLURM_CPUS_PER_TASK": "1"}, "cores: 1,"), ({"SLURM_MEM_PER_NODE": "1000"}, "memory: 1000 MiB")],
)
def test_the_compilers_obey_a_jobs_limits(tmp_path, limit, reported):
    status, output = configure(project(tmp_path, "include(ConsimJobs)"), tmp_path, **limit)
    assert status == 0, output
    assert reported in output
    assert "pool compilers\n  depth = 1\n" in (tmp_path / "build/CMakeFiles/rules.ninja").read_text()
