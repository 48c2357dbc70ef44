"""Restores the random generators of all GPUs, without initializing any.

Until PyTorch initializes a backend such as CUDA, it only queues the last seeds, and applies them afterwards."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any


@contextlib.contextmanager
def kept() -> Iterator[None]:
    """Afterwards, each GPU draws the numbers that it would have drawn without the block."""
    import torch

    with contextlib.ExitStack() as restoring:
        for backend in (getattr(torch, name, None) for name in ("cuda", "xpu")):
            if hasattr(backend, "_lazy_seed_tracker"):
                restoring.enter_context(_kept(backend))
        yield


@contextlib.contextmanager
def _kept(backend: Any) -> Iterator[None]:
    seeds = dict(vars(backend._lazy_seed_tracker))
    states: list[tuple[Any, Any]] = []

    def save() -> None:
        states.extend((one, one.get_state()) for one in backend.default_generators)

    def save_when_initialized() -> None:  # it runs before the seeds that the block has queued
        for seed, _ in filter(None, seeds["call_order"]):
            seed()
        save()

    entry = save_when_initialized, [""]  # with the traceback for an error message
    save() if backend.is_initialized() else backend._queued_calls.append(entry)
    try:
        yield
    finally:
        for generator, state in states:
            generator.set_state(state)
        vars(backend._lazy_seed_tracker).update(seeds)
        if entry in backend._queued_calls:
            backend._queued_calls.remove(entry)
