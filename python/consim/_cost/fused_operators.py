"""Intercepts the operators that a GPU runs fused, before PyTorch picks the host's kernels for them.

Attention, RMSNorm and recurrent layers are composite operators. A dispatch mode sees only what they decompose into, and
that depends on the device, on dropout and on PyTorch's version. So for the duration of a count they get a kernel at the
autograd level, which reports the call and then runs PyTorch's own implementation.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import itertools
import threading
from collections.abc import Callable, Iterator
from typing import Any

import torch
from torch import Tensor

from consim._torch import compat

ATTENTION = "aten::scaled_dot_product_attention"
_RECURRENT = ("lstm", "gru", "rnn_tanh", "rnn_relu")
_DEVICES = ("CPU", "CUDA", "MPS", "XPU", "PrivateUse1", "Meta")
_registration = threading.Lock()  # PyTorch has one table of kernels for all threads


@dataclasses.dataclass
class Signature:
    """The properties of a fused operator's call that the counter needs before the call runs."""

    output_sizes: list[int]
    gradients: list[bool]  # the `output_mask` of models/operator_work.h
    # A GPU keeps the output and the operands' gradients in memory with these two dimensions swapped.
    swapped: tuple[int, int] | None
    causal: bool = False


def signature(operator: Any, args: Any, kwargs: Any) -> Signature:
    """Describes a call of a fused operator."""
    given = {**dict(zip((argument.name for argument in operator._schema.arguments), args)), **kwargs}
    if operator._schema.name == "aten::rms_norm":
        return Signature(list(args[0].shape), [True] * 3, None)
    if operator._schema.name == ATTENTION:
        query, key, value = args[:3]
        # Leading dimensions are broadcast, and grouped-query attention has fewer heads in key and value.
        leading = itertools.zip_longest(*(reversed(one.shape[:-2]) for one in (query, key, value)), fillvalue=1)
        rows = [max(sizes) for sizes in leading][::-1]
        gradients = [tensor.requires_grad for tensor in (query, key, value)]
        sizes, swapped = [*rows, query.shape[-2], value.shape[-1]], (1, 2) if query.dim() == 4 else None
        return Signature(sizes, gradients, swapped, given.get("is_causal", False))
    states = [given["hx"]] if isinstance(given["hx"], Tensor) else given["hx"]
    width = states[0].shape[-1] * (2 if given["bidirectional"] else 1)
    gradients = [any(tensor.requires_grad for tensor in group) for group in (args[:1], states, given["params"])]
    return Signature([*args[0].shape[:-1], width], gradients, (0, 1) if given.get("batch_first") else None)


def arranged(tensor: Tensor, swapped: tuple[int, int] | None) -> Tensor:
    """A view of a contiguous copy. The layout decides whether later operators must copy the tensor."""
    if swapped is None:
        return tensor.clone(memory_format=torch.contiguous_format)
    return arranged(tensor.transpose(*swapped), None).transpose(*swapped)


def operators() -> list[Any]:
    """The overloads that are fused. PyTorch 1.13 has only the recurrent ones."""
    found = [getattr(getattr(torch.ops.aten, name), overload) for name in _RECURRENT for overload in ("input", "data")]
    newer = [name for name in ("scaled_dot_product_attention", "rms_norm") if hasattr(torch.ops.aten, name)]
    return found + [getattr(torch.ops.aten, name).default for name in newer]


@contextlib.contextmanager
def intercepted(kernel: Callable[..., Any]) -> Iterator[None]:
    """Calls ``kernel(operator, *args, **kwargs)`` instead of each fused operator, on all threads."""
    with _registration:
        library = torch.library.Library("aten", "IMPL")
        try:
            for operator in operators():
                for device in _DEVICES:
                    library.impl(operator, functools.partial(kernel, operator), f"Autograd{device}")
            yield
        finally:
            compat.unregister(library)
            del library  # which is how PyTorch 1.13 removes the kernels
