"""Keeps the frozen weights and constant buffers of a model in memory once, however many replicas there are.

Each replica maps the same in-memory file privately. The operating system shares a page until a replica writes to it, so
the replicas still behave like deep copies."""

from __future__ import annotations

import contextlib
import ctypes
import mmap
import os
import weakref
from collections.abc import Collection, Iterable, Iterator

import torch
from torch import Tensor, nn

from consim._state.snapshot import is_dense

_MIN_BYTES = 1 << 16  # smaller tensors are copied
_MIN_BUFFER_BYTES = 1 << 20  # a smaller buffer costs little per node, and may then change without a restart


def constant_buffers(model: nn.Module, kept: Collection[str]) -> Iterator[tuple[str, Tensor]]:
    """Yields the large buffers that nodes don't keep, until a step changes them.

    Nodes do keep the float32 buffers of the state dict, since a result file stores those."""
    for name, buffer in model.named_buffers():
        if name in kept or buffer.numel() * buffer.element_size() <= _MIN_BUFFER_BYTES:
            continue
        owner, _, key = name.rpartition(".")
        if buffer.dtype != torch.float32 or key in dict(model.named_modules())[owner]._non_persistent_buffers_set:
            yield name, buffer


class FrozenWeights:
    """The large tensors on the CPU that don't require a gradient. It is empty if the system can't share them.

    Attributes:
        given: The caller's tensors, by name.
    """

    def __init__(self, tensors: Iterable[tuple[str, Tensor]], others: Iterable[Tensor] = ()) -> None:
        """A tensor whose memory overlaps with one of `others` is left out, since its copy wouldn't."""
        self.given: dict[str, Tensor] = {}
        self._offsets: dict[str, int] = {}
        frozen = _apart_from({name: one for name, one in tensors if _can_be_shared(one)}, others)
        if frozen and hasattr(os, "memfd_create"):
            with contextlib.suppress(OSError):
                self._file = os.memfd_create("consim-frozen-weights")
                weakref.finalize(self, os.close, self._file)
                self._write(frozen)
                self.given = dict(frozen)

    def _write(self, frozen: dict[str, Tensor]) -> None:
        with open(self._file, "wb", closefd=False) as file:
            for name, weight in frozen.items():
                self._offsets[name] = file.tell()
                size = weight.numel() * weight.element_size()
                file.write((ctypes.c_char * size).from_address(weight.data_ptr()))  # .numpy() would forbid resizing it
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
    is_plain = type(one) in (nn.Parameter, Tensor) and is_dense(one) and not (one.is_conj() or one.is_neg())
    is_large = one.numel() * one.element_size() >= _MIN_BYTES
    return is_plain and is_large and not one.requires_grad and one.device.type == "cpu" and one.is_contiguous()


def _apart_from(tensors: dict[str, Tensor], others: Iterable[Tensor]) -> dict[str, Tensor]:
    def span(one: Tensor) -> tuple[int, int]:
        return one.data_ptr(), one.data_ptr() + one.numel() * one.element_size()

    spans = {id(one): span(one) for one in others if tensors and is_dense(one) and one.device.type == "cpu"}

    def is_apart(one: Tensor) -> bool:
        begin, end = span(one)
        return all(key == id(one) or last <= begin or end <= first for key, (first, last) in spans.items())

    return {name: one for name, one in tensors.items() if is_apart(one)}
