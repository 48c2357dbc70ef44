"""Keeps a rank from using mpi4py, in whose world it would be alone.

The import fails as it does on a machine without MPI, so libraries that only look for MPI continue without it.
"""

from __future__ import annotations

import sys
from typing import Any, NoReturn

from consim.launcher.callers import Globals, substitute

_MODULE = "mpi4py.MPI"
_MESSAGE = "consim launch doesn't simulate mpi4py; use torch.distributed, which has the backend mpi"


class _Missing:
    """Stands for the module and its world if they were imported before the launch."""

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(name) if name.startswith("__") else ImportError(_MESSAGE)


class _Finder:
    def find_spec(self, name: str, *args: Any) -> None:
        if name == _MODULE:
            raise ImportError(_MESSAGE)


def install(imported: Globals) -> None:
    """`imported` holds the globals of code that may have imported mpi4py before the launch."""
    sys.meta_path.insert(0, _Finder())
    if module := sys.modules.pop(_MODULE, None):
        vars(sys.modules["mpi4py"]).pop("MPI", None)
        substitute(dict.fromkeys([id(module), id(module.COMM_WORLD)], _Missing()), imported)
