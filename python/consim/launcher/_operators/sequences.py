"""Reads the arguments of CUDA's attention operators, which differ in their names, layouts and masks."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from torch import Tensor

FORWARD = (
    "aten::_scaled_dot_product_flash_attention",
    "aten::_scaled_dot_product_efficient_attention",
    "aten::_scaled_dot_product_cudnn_attention",
    "aten::_flash_attention_forward",
    "aten::_flash_attention_forward_no_dropout_inplace",
    "aten::_efficient_attention_forward",
    "aten::_cudnn_attention_forward",
    "aten::_cudnn_attention_forward_no_dropout_inplace",
)
BACKWARD = (
    "aten::_scaled_dot_product_flash_attention_backward",
    "aten::_scaled_dot_product_efficient_attention_backward",
    "aten::_scaled_dot_product_cudnn_attention_backward",
    "aten::_flash_attention_backward",
    "aten::_efficient_attention_backward",
    "aten::_cudnn_attention_backward",
)
_BLOCK = 128  # a kernel skips the blocks of 128 × 128 scores that are completely masked
_FROM_BOTTOM_RIGHT = 2  # a `custom_mask_type`


class Block(NamedTuple):
    """Some queries of a sequence, and the keys that a kernel reads for them."""

    queries: slice
    keys: slice
    diagonal: int  # the key, within `keys`, that lines up with the first query


class Sequences:
    """The sequences of one call: either a batch of equally long ones, or several that are packed along one dimension.

    Attributes:
        bounds: Where the packed queries and keys of each sequence begin, or None for a batch.
        left, right: How many keys before and after its own position a query sees. None stands for all.
    """

    def __init__(self, name: str, given: Mapping[str, Any]) -> None:
        def first(*names: str) -> Any:
            return next((given[one] for one in names if given.get(one) is not None), None)

        queries, keys = first("cum_seq_q", "cu_seqlens_q", "cu_seq_q"), first("cum_seq_k", "cu_seqlens_k", "cu_seq_k")
        is_packed = queries is not None and queries.numel() > 0
        self.bounds = (queries, queries if keys is None else keys) if is_packed else None
        self.bias: Tensor | None = first("attn_bias", "bias")
        self.longest: tuple[int, int] = first("max_q", "max_seqlen_q"), first("max_k", "max_seqlen_k")
        self._has_heads_first = not is_packed and ("scaled_dot_product" in name or "cudnn" in name)
        self._ends_line_up = "flash" in name or "varlen" in name or given.get("custom_mask_type") == _FROM_BOTTOM_RIGHT
        window = given.get("window_size")
        if not isinstance(window, (list, tuple)):
            window = given.get("window_size_left"), given.get("window_size_right")
        self.left, self.right = (None if one is None or one < 0 else one for one in window)
        if given.get("is_causal") or given.get("custom_mask_type"):
            self.right = 0

    def arranged(self, tensor: Tensor) -> Tensor:
        """Returns a view of an operand with the dimensions batch, head, position and feature."""
        if self._has_heads_first:
            return tensor
        return (tensor[None] if tensor.dim() == 3 else tensor).transpose(1, 2)

    def spans(self, queries: int, keys: int) -> list[tuple[slice, slice]]:
        """Returns the positions of each sequence's queries and keys, given the total numbers."""
        ends = [one.tolist() for one in self.bounds] if self.bounds else [[0, queries], [0, keys]]
        for bounds, total in zip(ends, (queries, keys)):
            if bounds != sorted(bounds) or bounds[0] < 0 or bounds[-1] > total or len(bounds) != len(ends[0]):
                raise ValueError(
                    f"cumulative sequence lengths must ascend from 0 to {total}, for as many keys as queries"
                )
        return list(zip(*(itertools.starmap(slice, zip(one, one[1:])) for one in ends)))

    def blocks(self, queries: int, keys: int) -> Iterator[Block]:
        """Divides a sequence of these lengths, and leaves out the keys that a whole block of queries doesn't see."""
        shift = keys - queries if self._ends_line_up else 0
        for start in range(0, queries, _BLOCK):
            stop = min(start + _BLOCK, queries)
            first = 0 if self.left is None else max(0, start + shift - self.left) // _BLOCK * _BLOCK
            last = keys if self.right is None else min(keys, -(-(stop + shift + self.right) // _BLOCK) * _BLOCK)
            if first < last:
                yield Block(slice(start, stop), slice(first, last), start + shift - first)
