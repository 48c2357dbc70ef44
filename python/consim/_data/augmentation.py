"""The random shifts and flips of `workload.augment`, for images on any device."""

from __future__ import annotations

import numpy
import torch
from torch import Tensor

from consim import _engine
from consim._data.samples import Place
from consim._torch.transfers import upload


def augmented(images: Tensor, seed: int, place: Place) -> Tensor:
    """Returns new images of the same type and layout. Pixels from outside an image are 0."""
    if images.device.type == "cpu":
        pixels = images.to(torch.float32, copy=True).contiguous()
        _engine.augment(pixels.numpy(), seed, place)
        return torch.empty_like(images).copy_(pixels)
    count, _, height, width = images.shape
    rows, columns = upload(torch.from_numpy(_sources(count, height, width, seed, place)), images.device).split(
        [height, width], 1
    )
    pixels = images
    for axis, sources in ((2, rows[:, None, :, None]), (3, columns[:, None, None, :])):
        pixels = pixels.gather(axis, sources.clamp(min=0).expand(images.shape)).masked_fill(sources < 0, 0)
    return torch.empty_like(images).copy_(pixels)


def _sources(count: int, height: int, width: int, seed: int, place: Place) -> numpy.ndarray:
    """Returns the source of each image's rows, followed by that of its columns, or −1.

    The engine augments images whose two channels hold the numbers of the rows and of the columns, from 1."""
    grid = numpy.tile(1 + numpy.indices((height, width), numpy.float32), (count, 1, 1, 1))
    _engine.augment(grid, seed, place)
    return numpy.concatenate([grid[:, 0].max(2), grid[:, 1].max(1)], 1).astype(numpy.int64) - 1
