"""Keeps the frozen weights of a model in memory once, however many replicas there are.

Each replica maps the same in-memory file privately. The operating system shares a page until a replica writes to it, so
the replicas still behave like deep copies."""

from __future__ import annotations

import contextlib
import mmap
import os
import weakref
from collections.abc import Iterable

import torch
from torch import Tensor, nn

_MIN_BYTES = 1 << 16  # smaller tensors are copied


class FrozenWeights:
    """The large parameters on the CPU that don't require a gradient. It is empty if the system can't share them.

    Attributes:
        given: The caller's parameters, by name.
    """

    def __init__(self, parameters: Iterable[tuple[str, nn.Parameter]]) -> None:
        self.given: dict[str, Tensor] = {}
        self._offsets: dict[str, int] = {}
        frozen = {name: one for name, one in parameters if _can_be_shared(one)}
        if frozen and hasattr(os, "memfd_create"):
            with contextlib.suppress(OSError):
                self._file = os.memfd_create("consim-frozen-weights")
                weakref.finalize(self, os.close, self._file)
                self._write(frozen)
                self.given = dict(frozen)

    def _write(self, frozen: dict[str, nn.Parameter]) -> None:
        with open(self._file, "wb", closefd=False) as file:
            for name, weight in frozen.items():
                self._offsets[name] = file.tell()
                file.write(weight.detach().view(-1).view(torch.uint8).numpy().data)
                file.write(bytes(-file.tell() % mmap.PAGESIZE))

    def copies(self) -> dict[str, Tensor]:
        """Returns a new copy of each weight, which takes memory only where it is changed."""
        if not self.given:
            return {}
        pages = mmap.mmap(self._file, 0, mmap.MAP_PRIVATE)
        return {
            name: torch.frombuffer(pages, dtype=one.dtype, count=one.numel(), offset=self._offsets[name]).view(
                one.shape
            )
            for name, one in self.given.items()
        }


def _can_be_shared(one: Tensor) -> bool:
    is_plain = type(one) is nn.Parameter and one.layout == torch.strided and not one.is_quantized
    is_large = one.numel() * one.element_size() >= _MIN_BYTES
    return is_plain and is_large and not one.requires_grad and one.device.type == "cpu" and one.is_contiguous()
