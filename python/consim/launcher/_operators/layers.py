"""CPU versions of the kernels of SyncBatchNorm, RMSNorm and recurrent cells. Half precision is computed in float32."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor


def _wide(tensor: Tensor) -> Tensor:
    return tensor.to(torch.promote_types(tensor.dtype, torch.float32))


def _rows(tensor: Tensor) -> Tensor:
    """Returns a matrix with one column for each channel."""
    return _wide(tensor).movedim(1, -1).flatten(0, -2)


def _like(tensor: Tensor, rows: Tensor) -> Tensor:
    """Undoes `_rows`, with the type and the memory format of this tensor."""
    result = torch.empty_like(tensor)
    result.movedim(1, -1).copy_(rows.reshape(tensor.movedim(1, -1).shape))
    return result


def _statistics(_: Any, input: Tensor, eps: float) -> tuple[Tensor, Tensor]:
    variance, mean = torch.var_mean(_rows(input), 0, unbiased=False)
    return mean, (variance + eps).rsqrt()


def _gather_statistics(_: Any, mean: Tensor, invstd: Tensor, eps: float, **given: Any) -> tuple[Tensor, Tensor]:
    """Combines one row of statistics from each rank, and updates the running ones."""
    counts = given["counts"].to(mean.dtype)[:, None] if "counts" in given else torch.full_like(mean, given["count"])
    total = counts.sum(0)
    overall = (counts * mean).sum(0) / total
    squares = torch.where(counts > 0, counts * (invstd**-2 - eps + (mean - overall) ** 2), 0).sum(0)
    for running, new in ((given["running_mean"], overall), (given["running_var"], squares / (total - 1))):
        if running is not None:
            running.copy_(running.to(new.dtype).lerp(new, given["momentum"]))
    return overall, (squares / total + eps).rsqrt()


def _normalize(_: Any, input: Tensor, weight: Tensor | None, bias: Tensor | None, **given: Any) -> Tensor:
    rows = (_rows(input) - given["mean"]) * (given["invstd"] if weight is None else given["invstd"] * weight)
    result, out = _like(input, rows if bias is None else rows + bias), given.get("out")
    return result if out is None else out.resize_(result.shape).copy_(result)


def _gradient_sums(_: Any, grad_out: Tensor, input: Tensor, weight: Tensor | None, **given: Any) -> tuple[Any, ...]:
    rows, dtype = _rows(grad_out), (given["mean"] if weight is None else weight).dtype
    plain, centered = rows.sum(0), (rows * (_rows(input) - given["mean"])).sum(0)
    results = plain, centered, (centered * given["invstd"]).to(dtype), plain.to(dtype, copy=True)
    wanted = given["input_g"], given["input_g"], given["weight_g"], given["bias_g"]
    return tuple(one if is_wanted else None for one, is_wanted in zip(results, wanted))


def _input_gradient(_: Any, grad_out: Tensor, input: Tensor, invstd: Tensor, **given: Any) -> Tensor:
    explained = given["sum_dy"] + (_rows(input) - given["mean"]) * invstd**2 * given["sum_dy_xmu"]
    factor = invstd if given["weight"] is None else invstd * given["weight"]
    return _like(input, (_rows(grad_out) - explained / given["count"].sum()) * factor)


def _rms_norm_backward(_: Any, grad_out: Tensor, input: Tensor, weight: Tensor | None, **given: Any) -> tuple[Any, Any]:
    first = input.dim() - len(given["normalized_shape"])
    scale = given["rstd"].reshape(*input.shape[:first], 1)
    gradient, normalized = _wide(grad_out).flatten(first), _wide(input).flatten(first) * scale
    weighted = gradient if weight is None else gradient * weight.flatten()
    of_input = (weighted - normalized * (weighted * normalized).mean(-1, keepdim=True)) * scale
    wants_input, wants_weight = given["output_mask"]
    of_weight = None
    if wants_weight and weight is not None:
        of_weight = (gradient * normalized).sum_to_size(weight.numel()).view(weight.shape).to(weight.dtype)
    return of_input.reshape(input.shape).to(input.dtype) if wants_input else None, of_weight


def _biased(gates: Tensor, bias: Tensor | None) -> Tensor:
    return _wide(gates) if bias is None else _wide(gates) + bias


def _lstm_cell(_: Any, input_gates: Tensor, hidden_gates: Tensor, cx: Tensor, **given: Any) -> tuple[Tensor, ...]:
    i, f, g, o = (_biased(input_gates, given["input_bias"]) + _biased(hidden_gates, given["hidden_bias"])).chunk(4, 1)
    i, f, g, o = gates = i.sigmoid(), f.sigmoid(), g.tanh(), o.sigmoid()
    cy = f * cx + i * g
    return tuple(one.to(cx.dtype) for one in (o * cy.tanh(), cy, torch.cat(gates, 1)))


def _lstm_cell_backward(_: Any, cx: Tensor, cy: Tensor, workspace: Tensor, **given: Any) -> tuple[Any, ...]:
    of_hy, of_cy = (torch.zeros_like(cy) if given[one] is None else given[one] for one in ("grad_hy", "grad_cy"))
    (i, f, g, o), squashed = _wide(workspace).chunk(4, 1), _wide(cy).tanh()
    of_cy = of_cy + of_hy * o * (1 - squashed**2)
    gates = [of_cy * g * i * (1 - i), of_cy * cx * f * (1 - f), of_cy * i * (1 - g**2), of_hy * squashed * o * (1 - o)]
    of_gates = torch.cat(gates, 1).to(cx.dtype)
    return of_gates, (of_cy * f).to(cx.dtype), of_gates.sum(0) if given["has_bias"] else None


def _gru_cell(_: Any, input_gates: Tensor, hidden_gates: Tensor, hx: Tensor, **given: Any) -> tuple[Tensor, Tensor]:
    inputs, hidden = _biased(input_gates, given["input_bias"]), _biased(hidden_gates, given["hidden_bias"])
    r, z, _ = (inputs + hidden).sigmoid().chunk(3, 1)
    recurrent = hidden.chunk(3, 1)[2]
    n = (inputs.chunk(3, 1)[2] + r * recurrent).tanh()
    return (n + z * (hx - n)).to(hx.dtype), torch.cat([r, z, n, hx, recurrent], 1).to(hx.dtype)


def _gru_cell_backward(_: Any, grad_hy: Tensor, workspace: Tensor, has_bias: bool) -> tuple[Any, ...]:
    r, z, n, hx, recurrent = _wide(workspace).chunk(5, 1)
    of_n = grad_hy * (1 - z) * (1 - n**2)
    shared = [of_n * recurrent * r * (1 - r), grad_hy * (hx - n) * z * (1 - z)]
    gates = [torch.cat([*shared, last], 1).to(grad_hy.dtype) for last in (of_n, of_n * r)]
    return *gates, (grad_hy * z).to(grad_hy.dtype), *(one.sum(0) if has_bias else None for one in gates)


VERSIONS: dict[str, Callable[..., Any]] = {
    "aten::batch_norm_stats": _statistics,
    "aten::batch_norm_gather_stats": _gather_statistics,
    "aten::batch_norm_gather_stats_with_counts": _gather_statistics,
    "aten::batch_norm_elemt": _normalize,
    "aten::batch_norm_elemt.out": _normalize,
    "aten::batch_norm_backward_reduce": _gradient_sums,
    "aten::batch_norm_backward_elemt": _input_gradient,
    "aten::_fused_rms_norm_backward": _rms_norm_backward,
    "aten::_thnn_fused_lstm_cell": _lstm_cell,
    "aten::_thnn_fused_lstm_cell_backward_impl": _lstm_cell_backward,
    "aten::_thnn_fused_gru_cell": _gru_cell,
    "aten::_thnn_fused_gru_cell_backward": _gru_cell_backward,
}
