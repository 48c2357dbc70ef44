"""CPU versions of the matrix products with an output type, scales or groups. They accumulate in float32."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor

from consim.launcher._internals.driver import unsupported

_HALF = (torch.float16, torch.bfloat16)
_BLOCK = 128  # the elements along a dimension that may share a scale
_ROW_WISE = 1  # a `ScalingType`; the one for whole tensors is 0
_OTHER_SCALES = "use float32 scales for whole tensors or rows"


def _with_output_type(operator: Any, out_dtype: torch.dtype, out: Tensor | None = None, **given: Any) -> Tensor:
    """`mm`, `bmm`, `addmm` and `baddbmm`."""
    *_, left, right = tensors = [one for one in given.values() if isinstance(one, Tensor)]
    if left.dtype != right.dtype or not (
        out_dtype == left.dtype or (out_dtype == torch.float32 and left.dtype in _HALF)
    ):
        raise RuntimeError(
            f"{operator.name()} needs factors of one type, and that type or, for half precision, float32 as out_dtype; "
            f"found {left.dtype}, {right.dtype} and {out_dtype}"
        )
    wide = [one.to(torch.promote_types(out_dtype, torch.float32)) for one in tensors]
    factors = {name: given[name] for name in ("beta", "alpha") if name in given}
    return _stored(operator.overloadpacket.default(*wide, **factors).to(out_dtype), out)


def _stored(result: Tensor, out: Tensor | None) -> Tensor:
    if out is not None and out.dtype != result.dtype:
        raise RuntimeError(f"out has the type {out.dtype}, but the result has {result.dtype}")
    return result if out is None else out.resize_(result.shape).copy_(result)


def _scaled(kernel: Callable[..., Tensor], operator: Any, **given: Any) -> Tensor:
    """Adds scales for blocks to the CPU's `_scaled_mm`, and with older versions of PyTorch those for rows."""
    if given["scale_a"].numel() == given["scale_b"].numel() == 1:
        return kernel(**given)
    if given["scale_result"] is not None:
        raise unsupported(f"{operator.name()} with scale_result and several scales", "scale the result yourself")
    result = torch.mm(_unscaled(given["self"], given["scale_a"]), _unscaled(given["mat2"], given["scale_b"]))
    return (result if given["bias"] is None else result + given["bias"]).to(given["out_dtype"] or given["self"].dtype)


def _unscaled(matrix: Tensor, scales: Tensor) -> Tensor:
    if scales.dtype != torch.float32:
        raise unsupported(f"a scaled matrix product with scales of the type {scales.dtype}", _OTHER_SCALES)
    sizes = list(zip(matrix.shape, scales.shape))
    if scales.dim() != 2 or any(count not in (1, size, -(-size // _BLOCK)) for size, count in sizes):
        raise RuntimeError(f"scales of the shape {list(scales.shape)} don't fit a matrix of {list(matrix.shape)}")
    for dimension, (size, count) in enumerate(sizes):
        if count not in (1, size):
            scales = scales.repeat_interleave(_BLOCK, dimension).narrow(dimension, 0, size)
    return matrix.float() * scales


def _scaled_by_recipe(kernel: Callable[..., Tensor], operator: Any, **given: Any) -> Tensor:
    if max(given["recipe_a"] + given["recipe_b"], default=0) > _ROW_WISE:
        raise unsupported(f"{operator.name()} with scales for blocks", _OTHER_SCALES)
    return kernel(**given)


def _grouped(operator: Any, **given: Any) -> Tensor:
    """`_grouped_mm`, and its variants with a scale for each row of the first factor and each column of the second.

    A factor with three dimensions has a matrix for each group. `offs` divides the other one, or else both along the
    dimension that is summed over."""
    left, right, offsets = given["self"].float(), given["mat2"].float(), given["offs"]
    if (offsets is None) != (left.dim() == right.dim() == 3):
        raise RuntimeError(f"{operator.name()} needs offs if and only if a factor has two dimensions")
    if given["bias"] is not None or given.get("scale_result") is not None or given.get("contraction_dim"):
        raise unsupported(f"{operator.name()} with bias, scale_result or contraction_dim", "use separate operators")
    ends = [0] * (len(left) + 1) if offsets is None else [0, *offsets.tolist()]
    scales, groups, shape = _row_scales(operator, given), len(ends) - 1, [left.shape[-2], right.shape[-1]]
    result = left.new_zeros([groups, *shape] if left.dim() == right.dim() else shape)
    for group, part in enumerate(map(slice, ends, ends[1:])):
        if left.dim() == right.dim():
            product = left[group] @ right[group] if offsets is None else left[:, part] @ right[part]
            target, factors = result[group], [one.reshape(groups, -1)[group] for one in scales]
        elif left.dim() == 2:
            product, target = left[part] @ right[group], result[part]
            factors = scales and [scales[0][part], scales[1][group]]
        else:
            product, target = left[group] @ right[:, part], result[:, part]
            factors = scales and [scales[0][group], scales[1][part]]
        target.copy_(product * torch.outer(*factors) if factors else product)
    dtype = given["out_dtype"] or (torch.bfloat16 if scales else given["self"].dtype)
    return _stored(result.to(dtype), given.get("out"))


def _row_scales(operator: Any, given: dict[str, Any]) -> list[Tensor]:
    if "scale_a" not in given:
        return []
    scales, recipes = [given["scale_a"], given["scale_b"]], {_ROW_WISE}
    if "recipe_a" in given:
        scales, recipes = scales[0] + scales[1], {*given["recipe_a"], *given["recipe_b"]}
    if recipes != {_ROW_WISE} or any(one.dtype != torch.float32 for one in scales):
        raise unsupported(f"{operator.name()} with these scales", "use float32 scales for rows")
    return scales


VERSIONS: dict[str, Callable[..., Any]] = {
    **{
        f"aten::{name}.{overload}": _with_output_type
        for name in ("mm", "bmm", "addmm", "baddbmm")
        for overload in ("dtype", "dtype_out")
    },
    "aten::_grouped_mm": _grouped,
    "aten::_scaled_grouped_mm": _grouped,
    "aten::_scaled_grouped_mm_v2.out": _grouped,
}
REPLACEMENTS: dict[str, Callable[..., Any]] = {"aten::_scaled_mm": _scaled, "aten::_scaled_mm_v2": _scaled_by_recipe}
