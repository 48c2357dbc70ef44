"""A count sketch: a linear map to w numbers that preserves squared norms in expectation.

The parameters are cut into pieces of at most w numbers, which are added with random signs and offsets. The relative
standard error of a norm is about 1/sqrt(2w). All ranks use the same map, so equal models have equal sketches.
"""

from __future__ import annotations

import functools
import random
from collections.abc import Sequence

import numpy
import torch

EXACT_UP_TO = 1 << 20  # parameters
WIDTH = 1 << 16


def summary(parameters: Sequence[torch.Tensor]) -> torch.Tensor:
    """Returns the concatenated parameters of a small model, or the sketch of a large one."""
    parts = [(torch.view_as_real(one) if one.is_complex() else one).detach().reshape(-1) for one in parameters]
    is_small = sum(one.numel() for one in parameters) <= EXACT_UP_TO
    return torch.cat([part.cpu() for part in parts]) if is_small else sketch(parts, WIDTH)


def sketch(parts: Sequence[torch.Tensor], width: int) -> torch.Tensor:
    total, offsets = torch.zeros(2 * width, dtype=torch.float64, device="cpu"), random.Random(0)
    for part in parts:
        for piece in part.cpu().split(width):
            place, sign = offsets.randrange(width), offsets.randrange(3 * WIDTH)
            total[place : place + len(piece)].addcmul_(piece.double(), _signs()[sign : sign + len(piece)])
    return total[:width] + total[width:]


@functools.cache
def _signs() -> torch.Tensor:
    return torch.from_numpy(numpy.random.RandomState(0).choice([-1.0, 1.0], 4 * WIDTH))
