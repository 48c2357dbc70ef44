"""SyncBatchNorm without a GPU, with one all-reduce in each pass. Its arithmetic costs as much as a plain batch norm."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from consim.launcher import context


def forward(original: Callable[..., Tensor], norm: Any, x: Tensor) -> Tensor:
    if not (norm.training and dist.is_initialized()):
        return original(norm, x)
    with _uncounted(), torch.no_grad():
        rows = _rows(x)
        sums = torch.stack([rows.sum(1), rows.square().sum(1), rows.new_full([len(rows)], rows.shape[1])])
        dist.all_reduce(sums, group=norm.process_group)
        mean, count = sums[0] / sums[2], sums[2]
        variance = sums[1] / count - mean**2
        statistics = mean, (variance + norm.eps).rsqrt(), count, norm
        if norm.track_running_stats:
            batches = norm.num_batches_tracked.add_(1)
            momentum = 1 / max(1, int(batches)) if norm.momentum is None else norm.momentum
            for running, new in ((norm.running_mean, mean), (norm.running_var, variance * count / (count - 1))):
                running.lerp_(new.to(running.dtype), momentum)
    y: Tensor = _Normalize.apply(x, norm.weight, norm.bias, statistics)
    return y


class _Normalize(torch.autograd.Function):
    @staticmethod
    def forward(saved: Any, x: Tensor, weight: Tensor | None, bias: Tensor | None, statistics: Any) -> Tensor:
        saved.save_for_backward(x, weight)
        saved.statistics = mean, scale, _, _ = statistics
        with _uncounted("aten::native_batch_norm", [x]):
            y = (x.movedim(1, -1) - mean) * scale
            y = y if weight is None else y * weight
            return (y if bias is None else y + bias).movedim(-1, 1).to(x.dtype, copy=True)

    @staticmethod
    @torch.autograd.function.once_differentiable
    def backward(saved: Any, gradient: Tensor) -> Any:
        (x, weight), (mean, scale, count, norm) = saved.saved_tensors, saved.statistics
        with _uncounted("aten::native_batch_norm_backward", [gradient, x]):
            normalized = (x.movedim(1, -1) - mean) * scale
            own = torch.stack([_rows(gradient).sum(1), _rows(gradient * normalized.movedim(-1, 1)).sum(1)])
            dist.all_reduce(sums := own.clone(), group=norm.process_group)
            of_x = (gradient.movedim(1, -1) - (sums[0] + normalized * sums[1]) / count) * scale
            of_x = (of_x if weight is None else of_x * weight).movedim(-1, 1).to(x.dtype)
            wanted = saved.needs_input_grad
            return of_x, *(own[i].to(weight.dtype) if wanted[k] else None for k, i in ((1, 1), (2, 0))), None


def _rows(x: Tensor) -> Tensor:
    """Returns one row for each channel."""
    return x.transpose(0, 1).flatten(1).double()


def _uncounted(name: str = "", inputs: list[Tensor] | None = None) -> contextlib.AbstractContextManager[Any]:
    """Hides a block from the meter, which instead counts this operator, with an output like its first input."""
    meter = context.program.meter()
    if inputs:
        meter.count(name, inputs, inputs[:1])
    hidden: contextlib.AbstractContextManager[Any] = meter.paused()
    return hidden
