"""Recognizes that a device is out of memory. No fallback may catch that, or results would depend on the free memory."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import torch

from consim import _engine

_TYPE: type[Exception] = getattr(torch.cuda, "OutOfMemoryError", MemoryError)
# CUDA's libraries raise a plain RuntimeError. cuDNN's convolutions report only that they find no algorithm.
_SIGNS = ("out of memory", "unable to find an engine", "Unable to find a valid cuDNN algorithm", "STATUS_ALLOC_FAILED")
_HOST_SIGNS = ("DefaultCPUAllocator", "std::bad_alloc")
_ADVICE = (
    'device: out of memory; run fewer jobs on it, or try kernels=False, workload.micro_batch_size or backend="host" '
    "(docs/gpu.md)"
)


class OutOfMemoryError(_engine.InputError):
    """A device lacks the memory for a run."""


def check(error: BaseException) -> None:
    """Raises InputError with advice if the error reports a lack of memory."""
    if isinstance(error, OutOfMemoryError):
        raise error
    if isinstance(error, _TYPE) or (isinstance(error, RuntimeError) and any(one in str(error) for one in _SIGNS)):
        raise OutOfMemoryError(_ADVICE) from error


@contextlib.contextmanager
def explained(batch_size: int) -> Iterator[None]:
    """Replaces the error of a failed allocation on the host, in the first steps of a model, by one with advice."""
    try:
        yield
    except (MemoryError, RuntimeError) as error:
        if not isinstance(error, MemoryError) and not any(one in str(error) for one in _HOST_SIGNS):
            raise
        raise _engine.InputError(
            f"workload.batch_size: there is not enough memory for the model and a step with {batch_size} samples; set "
            "workload.micro_batch_size, use a smaller batch or model, or give this process more memory"
        ) from error


@contextlib.contextmanager
def suppress_others(kind: type[Exception]) -> Iterator[None]:
    """Works like `contextlib.suppress`, except for a lack of memory."""
    try:
        yield
    except kind as error:
        check(error)
