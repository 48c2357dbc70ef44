"""Carries the warnings of a worker process to its parent, where filters, records and logging handlers get them.

    with recording(found := []):      # in the worker, which then sends `found`
        step()
    for one in found:                 # in the parent
        one.issue()
"""

from __future__ import annotations

import contextlib
import os
import pickle
import sys
import traceback
import warnings
from collections.abc import Iterator
from typing import Any, NamedTuple

from consim._output._notes import BlockedWarning


class Relayed(NamedTuple):
    """A warning that has passed the worker's filters."""

    text: str
    categories: list[bytes]  # its class and the bases of that, as far as they can be pickled
    file: str
    line: int
    module: str

    def issue(self) -> None:
        """Issues it as if this process had run that line, so that a filter such as "default" shows it once."""
        variables = vars(sys.modules[self.module]) if self.module in sys.modules else _of_unknown_modules
        registry = variables.setdefault("__warningregistry__", {})
        warnings.warn_explicit(self.text, _first_known(self.categories), self.file, self.line, self.module, registry)


_of_unknown_modules: dict[str, Any] = {}


@contextlib.contextmanager
def recording(found: list[Relayed]) -> Iterator[None]:
    """Appends the warnings of this process to `found` instead of showing them."""
    process, show = os.getpid(), warnings.showwarning

    def record(message: Any, category: Any, file: str, line: int, *rest: Any) -> None:
        if os.getpid() != process or category is BlockedWarning:
            return show(message, category, file, line, *rest)
        frames = (frame for frame, _ in traceback.walk_stack(sys._getframe()) if frame.f_code.co_filename == file)
        module = next((frame.f_globals.get("__name__", "") for frame in frames), "")
        found.append(Relayed(str(message), list(_pickled_bases(category)), file, line, module))

    with warnings.catch_warnings():
        warnings.showwarning = record  # type: ignore[assignment]
        yield


def _pickled_bases(category: type[Warning]) -> Iterator[bytes]:
    for base in category.__mro__:
        with contextlib.suppress(Exception):  # a class within a function
            yield from [pickle.dumps(base)] if issubclass(base, Warning) else []


def _first_known(categories: list[bytes]) -> type[Warning]:
    """Returns the first class that exists here and whose warnings can be made from a text."""
    for one in categories:
        with contextlib.suppress(Exception):
            warning: Warning = pickle.loads(one)("")
            return type(warning)
    return Warning
