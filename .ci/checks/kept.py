"""Caches that persist between runs of the checks, in ${XDG_CACHE_HOME:-~/.cache}/consim.

* Pinned tools, installed with pip: tools.txt for the checks, and site-tools.txt for the documentation site.
* Clean results of checks, keyed by their inputs, so that a check is repeated only where its input has changed.
"""

import functools
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

TOOLS = pathlib.Path(__file__).with_name("tools.txt")
SITE_TOOLS = TOOLS.with_name("site-tools.txt")
PLACES = {"clang-format": "clang_format/data/bin/clang-format", "clang-tidy": "clang_tidy/data/bin/clang-tidy"}
DAYS = 60  # an unused result expires after this many days


def folder(name: str) -> pathlib.Path:
    base = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    return pathlib.Path(base) / "consim" / name


def digest(*texts: str) -> str:
    return hashlib.sha256("\0".join(texts).encode()).hexdigest()


def tools(pins: pathlib.Path = TOOLS) -> pathlib.Path:
    """Return the folder for the tools that `pins` lists, whether or not they are installed."""
    return folder("tools") / digest(pins.read_text(), *map(str, sys.version_info[:2]))[:16]


@functools.cache
def installed_tools(pins: pathlib.Path = TOOLS) -> pathlib.Path:
    """Install the tools that `pins` lists if they are missing, and return their folder."""
    place = tools(pins)
    if not place.is_dir():
        place.parent.mkdir(parents=True, exist_ok=True)
        print(f"installing {', '.join(pins.read_text().split())} in {place}", file=sys.stderr, flush=True)
        with tempfile.TemporaryDirectory(dir=place.parent) as new:
            subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-compile",
                            "--root-user-action=ignore", "--disable-pip-version-check",
                            "--target", f"{new}/tools", "--requirement", pins],
                           check=True, stdout=sys.stderr)
            if not place.is_dir():  # another check may have been faster
                shutil.move(f"{new}/tools", place)
    return place


def tool(name: str) -> str:
    return str(installed_tools() / PLACES.get(name, f"bin/{name}"))


@functools.cache
def clang_tidy() -> list[str]:
    """Return the command for clang-tidy with the standard library of g++, which may not be the system's."""
    library = subprocess.check_output(["g++", "-print-libgcc-file-name"], text=True).strip()
    return [tool("clang-tidy"), f"--extra-arg=--gcc-install-dir={os.path.dirname(os.path.realpath(library))}"]


class Clean:
    """The set of inputs in which one rule found nothing."""

    def __init__(self, rule: str):
        self.folder = folder("checks") / rule
        self.folder.mkdir(parents=True, exist_ok=True)
        # Results depend on the rule itself, on the tools and on the headers of libraries.
        self.common = digest(_libraries(), *(path.read_text() for path in sorted(TOOLS.parent.glob("*.*"))))
        for path in self.folder.iterdir():
            if time.time() - path.stat().st_mtime > DAYS * 86400:
                path.unlink(missing_ok=True)

    def __contains__(self, key: str) -> bool:
        path = self._path(key)
        if path.exists():
            path.touch()
            return True
        return False

    def add(self, key: str) -> None:
        self._path(key).touch()

    def _path(self, key: str) -> pathlib.Path:
        return self.folder / digest(self.common, key)


@functools.cache
def _libraries() -> str:
    """Return the versions of the installed Debian packages that provide headers."""
    try:
        return subprocess.run(["dpkg-query", "-W", "*-dev"], check=True, capture_output=True, text=True).stdout
    except OSError:  # not a Debian system: never reuse a result
        return str(time.time())


# `kept.py` installs the tools, and `kept.py TOOL` also prints its path.
if __name__ == "__main__":
    installed_tools()
    for asked in sys.argv[1:]:
        print(tool(asked))
