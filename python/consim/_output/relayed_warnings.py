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

_MODULE = "consim_module"  # the attribute of a relayed warning that a further relay takes its module from
_of_unknown_modules: dict[str, Any] = {}


class Relayed(NamedTuple):
    """A warning that has passed the worker's filters."""

    text: str
    forms: list[bytes]  # the pickled class, arguments and attributes of the warning, and then of its bases
    file: str
    line: int
    module: str

    def issue(self) -> None:
        """Issues it as if this process had run that line, so that the same filters apply."""
        variables = vars(sys.modules[self.module]) if self.module in sys.modules else _of_unknown_modules
        registry, warning = variables.setdefault("__warningregistry__", {}), self._rebuilt()
        setattr(warning, _MODULE, self.module)
        warnings.warn_explicit(warning, type(warning), self.file, self.line, self.module, registry)

    def _rebuilt(self) -> Warning:
        """Returns the first form whose class exists here. Its constructor may take anything, so it isn't called."""
        for form in self.forms:
            with contextlib.suppress(Exception):
                kind, arguments, attributes = pickle.loads(form)
                warning: Warning = kind.__new__(kind, *arguments)
                vars(warning).update(attributes)
                if str(warning) == self.text:
                    return warning
        return Warning(self.text)


@contextlib.contextmanager
def recording(found: list[Relayed]) -> Iterator[None]:
    """Appends the warnings of this process to `found` instead of showing them."""
    process, show = os.getpid(), warnings.showwarning

    def record(message: Any, category: Any, file: str, line: int, *rest: Any) -> None:
        if os.getpid() != process or category is BlockedWarning:
            return show(message, category, file, line, *rest)
        warning = message if isinstance(message, Warning) else category(message)
        frames = (frame for frame, _ in traceback.walk_stack(sys._getframe()) if frame.f_code.co_filename == file)
        module = next((frame.f_globals.get("__name__", "") for frame in frames), getattr(warning, _MODULE, ""))
        found.append(Relayed(str(warning), _forms_of(warning), file, line, module))

    with warnings.catch_warnings():
        warnings.showwarning = record  # type: ignore[assignment]
        yield


def _forms_of(warning: Warning) -> list[bytes]:
    bases = [base for base in type(warning).__mro__ if issubclass(base, Warning)]
    forms = []
    for form in [(type(warning), warning.args, vars(warning)), *((base, (str(warning),), {}) for base in bases)]:
        with contextlib.suppress(Exception):  # such as a class within a function
            forms.append(pickle.dumps(form))
    return forms
