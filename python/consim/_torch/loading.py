"""Imports PyTorch on demand."""

import gc
import importlib
import sys
from typing import Any


def import_torch() -> Any:
    """Imports PyTorch in half the time, by hiding its many permanent objects from the garbage collector."""
    if "torch" not in sys.modules:
        gc.disable()
        try:
            importlib.import_module("torch")
        finally:
            gc.freeze()
            gc.enable()
    return sys.modules["torch"]
