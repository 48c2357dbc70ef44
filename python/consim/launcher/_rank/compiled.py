"""Runs the code that a program passes to `torch.compile` eagerly, and tells the meter about it."""

from __future__ import annotations

import warnings
from collections.abc import Callable
from typing import Any

import torch

from consim.launcher._internals.patching import wrap, wrapped
from consim.launcher._rank.compute import Meter


def install(meter: Callable[[], Meter]) -> None:
    def run(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        with meter().compiled():
            return original(*args, **kwargs)

    def compile_(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        warnings.filterwarnings("ignore", ".*when there are global hooks on modules")  # see Steps
        compiled, given = original(*args, **kwargs), args[0] if args else kwargs.get("model")
        if given is None or kwargs.get("disable") or kwargs.get("backend", "inductor") != "inductor":
            return compiled
        if isinstance(compiled, torch.nn.Module):
            wrap(compiled, "forward", run)
            return compiled
        return compiled if isinstance(compiled, type) else wrapped(compiled, run)

    wrap(torch, "compile", compile_)
    torch.compiler.set_stance("force_eager")  # type: ignore[attr-defined]
