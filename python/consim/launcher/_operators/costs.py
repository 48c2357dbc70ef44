"""Describes CUDA's own operators by those for which models/operator_work.h has a formula."""

from __future__ import annotations

import dataclasses
import functools
import math
from typing import Any

from torch import Tensor

from consim._cost import unwritten
from consim._cost.fused_operators import ATTENTION
from consim._cost.operators import Call, Counter, _shape, tensors_in
from consim.launcher._internals import dispatcher
from consim.launcher._operators import sequences

_UNKNOWN_LENGTHS = (
    "run.timing_only doesn't compute the lengths of some packed sequences, so their attention is timed as if all had "
    "the maximum length"
)
# `varlen_attn` hides the operators of ATen within its own.
_ATTENTION = frozenset(
    [*sequences.FORWARD, *sequences.BACKWARD, *(f"torch_attn::_varlen_attn{one}" for one in ("", "_out", "_backward"))]
)
_LIKE = {
    "aten::_scaled_mm_v2": "aten::_scaled_mm",
    "aten::_scaled_addmm": "aten::addmm",
    "aten::_scaled_addmm_": "aten::addmm_",
    "aten::_scaled_grouped_mm": "aten::_grouped_mm",
    "aten::_scaled_grouped_mm_v2": "aten::_grouped_mm",
    "aten::batch_norm_stats": "aten::var",
    "aten::batch_norm_backward_reduce": "aten::var",
    "aten::batch_norm_elemt": "aten::addcmul_",
    "aten::batch_norm_backward_elemt": "aten::addcmul_",
}
_GATHERING = ("aten::batch_norm_gather_stats", "aten::batch_norm_gather_stats_with_counts")


@functools.cache
def is_described(operator: Any) -> bool:
    name = operator.name().partition(".")[0]
    return name in _ATTENTION or name in _LIKE or name in _GATHERING or name == "aten::_foreach_mm"


def described(operator: Any, args: Any, kwargs: Any, result: Any, counter: Counter) -> list[Call]:
    """Returns what a call costs. That may depend on its integers and on values, so it can't be cached by shapes."""
    call = counter._call(operator.name().partition(".")[0], list(tensors_in(args)), list(tensors_in([result])))
    if call.name in _ATTENTION:
        return [_attention(call, dispatcher.named_arguments(operator, args, kwargs), counter.notes)]
    if call.name in _LIKE:
        return [dataclasses.replace(call, name=_LIKE[call.name])]
    if call.name in _GATHERING:  # they don't read the activations
        return [dataclasses.replace(call, inputs=call.inputs[1:])]
    products = zip(call.inputs, call.inputs[len(call.outputs) :], call.outputs)
    return [dataclasses.replace(call, name="aten::mm", inputs=[a, b], outputs=[c]) for a, b, c in products]


def _attention(call: Call, given: dict[str, Any], notes: list[str]) -> Call:
    """Returns attention without a mask, in which each query has the mean number of keys that the kernel reads."""
    layout = sequences.Sequences(call.name, given)
    query, key, value = (layout.arranged(given[name]) for name in ("query", "key", "value"))
    blocks = [block for lengths in _lengths(layout, query, key, notes) for block in layout.blocks(*lengths)]
    scores = sum((rows.stop - rows.start) * (columns.stop - columns.start) for rows, columns, _ in blocks)
    keys, is_backward = round(scores / max(1, query.shape[2])), call.name.endswith("backward")
    inputs = [_shape(one) for one in (query, key, value, layout.bias) if one is not None]
    elements, element_size = keys * key.shape[3], query.element_size()
    # The formula takes the size of the key's gradient from its elements, so the rest is added to the key's bytes.
    inputs[1] = [keys, key.shape[3]], elements, inputs[1][2] + is_backward * (key.numel() - elements) * element_size
    sizes = [*query.shape[:3], value.shape[3]]
    outputs = [(sizes, math.prod(sizes), math.prod(sizes) * element_size)]
    name = f"{ATTENTION}_backward" if is_backward else ATTENTION
    return dataclasses.replace(call, name=name, inputs=inputs, outputs=outputs, output_mask=[is_backward] * 3)


def _lengths(layout: sequences.Sequences, query: Tensor, key: Tensor, notes: list[str]) -> list[Any]:
    """Returns the numbers of queries and keys of each sequence."""
    if layout.bounds and any(map(unwritten.lacks_values, layout.bounds)):
        if _UNKNOWN_LENGTHS not in notes:
            notes.append(_UNKNOWN_LENGTHS)
        return [layout.longest] * -(-query.shape[2] // max(1, layout.longest[0]))
    ends = [one.diff().tolist() for one in layout.bounds] if layout.bounds else [[query.shape[2]], [key.shape[2]]]
    return list(zip(*ends))
