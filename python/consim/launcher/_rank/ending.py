"""What a rank leaves behind when its process ends: its open files and its return value."""

from __future__ import annotations

import contextlib
import gc
import importlib
import io
import pickle
import sys
from typing import Any

import torch


def flush_files() -> None:
    """Flushes the files that the program has left open, as the interpreter would on exit."""
    objects = gc.get_objects()  # without the inherited ones, which are frozen
    kinds = {kind for kind in set(map(type, objects)) if issubclass(kind, io.IOBase)}
    files = [sys.stdout, sys.stderr, *(one for one in objects if type(one) in kinds)]
    flushes = [one.flush for one in files]
    for action in [
        *flushes,
        *(one.close for one in files if type(one).__module__ in ("gzip", "bz2", "lzma")),
        *flushes,
    ]:
        with contextlib.suppress(Exception):  # it may be closed
            action()


def pickled(value: Any) -> bytes:
    """Pickles by value only the classes that have no name to refer to."""
    try:
        torch.save(value, stream := io.BytesIO(), pickle_protocol=pickle.HIGHEST_PROTOCOL)
    except (pickle.PicklingError, AttributeError):
        torch.save(value, stream := io.BytesIO(), importlib.import_module("cloudpickle"), pickle.HIGHEST_PROTOCOL)
    except RuntimeError:  # torch.save rejects views of one tensor with different types
        torch.save(_Nested(value), stream := io.BytesIO(), pickle_protocol=pickle.HIGHEST_PROTOCOL)
    return stream.getvalue()


class _Nested:
    """A value that is pickled on its own."""

    def __init__(self, value: Any) -> None:
        self._data = pickle.dumps(value)

    def __reduce__(self) -> tuple[Any, ...]:
        return pickle.loads, (self._data,)
