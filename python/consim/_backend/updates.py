"""Optimizer steps on a device, with the formulas of sim/learning/optimizers/ on one matrix row per node."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import torch
from torch import Tensor

from consim._backend.rows import NO_ROW, DeviceRows


class _Job(NamedTuple):
    formula: tuple[Any, ...]  # its name, the weight decay, and its other hyperparameters
    rate: float
    number: int  # of this update, from 1
    numbers: list[int]  # the same for each parameter, if they differ; 0 skips a parameter
    point: int
    x: int
    direction: int
    out: int
    state: list[int]
    next_state: list[int]


class _Step(NamedTuple):
    rate: float
    number: int
    decay: float
    decays: Tensor | None
    point: Tensor
    gradient: Tensor
    variables: list[Tensor]  # x, followed by the optimizer's state


def decayed(gradient: Tensor, point: Tensor, decay: float, decays: Tensor | None) -> Tensor:
    """Returns gradient + decay · point in the columns that `decays` selects, and the gradient elsewhere."""
    return gradient if decay == 0 else _where(decays, gradient + decay * point, gradient)


def _where(mask: Tensor | None, chosen: Tensor, other: Tensor) -> Tensor:
    return chosen if mask is None else torch.where(mask, chosen, other)


def _sgd(step: _Step, momentum: float, dampening: float, nesterov: bool) -> list[Tensor]:
    (x, *state), g = step.variables, decayed(step.gradient, step.point, step.decay, step.decays)
    if not state:
        return [x - step.rate * g]
    is_dampened = dampening != 0 and momentum != 0 and step.number > 1
    u = momentum * state[0] + ((1 - dampening) * g if is_dampened else g)
    return [x - step.rate * (g + momentum * u if nesterov else u), u]


def _adam(step: _Step, beta1: float, beta2: float, epsilon: float, is_decoupled: bool) -> list[Tensor]:
    x, m, v = step.variables
    g = decayed(step.gradient, step.point, 0 if is_decoupled else step.decay, step.decays)
    m = beta1 * m + (1 - beta1) * g
    v = beta2 * v + (1 - beta2) * g * g
    update = step.rate / (1 - beta1**step.number) * m / (v.sqrt() / math.sqrt(1 - beta2**step.number) + epsilon)
    if is_decoupled:
        x = _where(step.decays, (1 - step.rate * step.decay) * x, x)
    return [x - update, m, v]


_FORMULAS: dict[str, Callable[..., list[Tensor]]] = {"sgd": _sgd, "adam": _adam}


class Updates:
    def __init__(self, rows: DeviceRows) -> None:
        self._rows = rows

    def apply(self, given: Sequence[Any]) -> None:
        rows = self._rows
        for jobs in rows.batches([_Job(*one) for one in given], lambda job: (*job[:3], *job.numbers)):
            first = jobs[0]
            outputs = [one for one in zip(*([job.out, *job.next_state] for job in jobs)) if one[0] != NO_ROW]
            inputs = list(zip(*([job.x, *job.state] for job in jobs)))[: len(outputs)]
            variables, points = [rows.stack(one) for one in inputs], tuple(job.point for job in jobs)
            point = variables[0] if points == inputs[0] else rows.stack(points)
            gradient = rows.stack([job.direction for job in jobs])
            step = _Step(first.rate, first.number, first.formula[1], rows.decays, point, gradient, variables)
            for out, values in zip(outputs, self._updated(first, step)):
                rows.write(out, values)

    def _updated(self, job: _Job, step: _Step) -> list[Tensor]:
        formula, options = _FORMULAS[job.formula[0]], job.formula[2:]
        if not job.numbers:
            return formula(step, *options)
        parts = []
        for number, group in itertools.groupby(zip(job.numbers, self._rows.blocks), lambda pair: pair[0]):
            blocks = [block for _, block in group]
            columns = slice(blocks[0].start, blocks[-1].stop)
            point, gradient, *variables = (one[:, columns] for one in (step.point, step.gradient, *step.variables))
            decays = None if step.decays is None else step.decays[columns]
            part = _Step(step.rate, number, step.decay, decays, point, gradient, variables)
            parts.append(formula(part, *options) if number > 0 else variables)
        return [torch.cat(one, 1) for one in zip(*parts)]

    def apply_custom(self, update: Callable[[Any, Any], None], x: int, direction: int, out: int) -> None:
        """`update` changes x and the gradient in place."""
        values = self._rows[x].clone()
        update(values, self._rows[direction].clone())
        self._rows.write([out], values[None])

    def zero_blocks(self, row: int, blocks: list[int]) -> list[int]:
        values = self._rows[row]
        is_used = torch.stack([values[self._rows.blocks[block]].any() for block in blocks]).cpu().tolist()
        return [block for block, used in zip(blocks, is_used) if not used]
