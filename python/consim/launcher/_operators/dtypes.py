"""Extends CPU kernels to the types that CUDA's accept, by running them on copies in a type that they know."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor

_HALF = (torch.float16, torch.bfloat16)
_MOMENTS = ("exp_avgs", "exp_avg_sqs", "max_exp_avg_sqs")
_WITHOUT_HALF = (
    "avg_pool3d avg_pool3d_backward _upsample_bilinear2d_aa _upsample_bilinear2d_aa_backward _upsample_bicubic2d_aa "
    "_upsample_bicubic2d_aa_backward multi_margin_loss multi_margin_loss_backward multilabel_margin_loss_forward "
    "multilabel_margin_loss_backward"
).split()


def _adam(kernel: Callable[..., None], _: Any, **given: Any) -> None:
    """Allows bfloat16 moments for float32 parameters. They are rounded after the update."""

    def widened(moment: Tensor, parameter: Tensor) -> Tensor:
        return moment.float() if (moment.dtype, parameter.dtype) == (torch.bfloat16, torch.float32) else moment

    copies = {name: list(map(widened, given[name], given["self"])) for name in _MOMENTS}
    kernel(**{**given, **copies})
    for name in _MOMENTS:
        for moment, copy in zip(given[name], copies[name]):
            if copy is not moment:
                moment.copy_(copy)


def _in_float32(kernel: Callable[..., Any], _: Any, **given: Any) -> Any:
    halves = {name: one for name, one in given.items() if isinstance(one, Tensor) and one.dtype in _HALF}
    result = kernel(**{**given, **{name: one.float() for name, one in halves.items()}})
    if not halves:
        return result
    dtype = next(iter(halves.values())).dtype
    return result.to(dtype) if isinstance(result, Tensor) else tuple(one.to(dtype) for one in result)


def _histogram(kernel: Callable[..., Tensor], _: Any, **given: Any) -> Tensor:
    """Allows integers, with which mixtures of experts count their tokens."""
    values = given["self"]
    return (
        kernel(**given) if values.is_floating_point() else kernel(**{**given, "self": values.double()}).to(values.dtype)
    )


REPLACEMENTS: dict[str, Callable[..., Any]] = {
    **{f"aten::_fused_{name}_{overload}": _adam for name in ("adam", "adamw") for overload in ("", ".tensor_lr")},
    **{f"aten::{name}": _in_float32 for name in _WITHOUT_HALF},
    "aten::histc": _histogram,
}
