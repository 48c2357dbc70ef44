"""Lets the CPU run attention if a program has enabled only backends that a GPU has, such as cuDNN's."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor
from torch.nn import attention


def attend(original: Callable[..., Tensor], *args: Any, **kwargs: Any) -> Tensor:
    cuda: Any = torch.backends.cuda
    if cuda.math_sdp_enabled() or not (
        cuda.flash_sdp_enabled() or cuda.cudnn_sdp_enabled() or cuda.mem_efficient_sdp_enabled()
    ):
        return original(*args, **kwargs)
    with attention.sdpa_kernel([attention.SDPBackend.FLASH_ATTENTION, attention.SDPBackend.MATH]):
        return original(*args, **kwargs)
