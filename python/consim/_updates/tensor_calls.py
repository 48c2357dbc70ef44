"""Runs the functions that a rule queues with `Outbox.call`. The engine's side is python/engine/rule_bindings.cpp."""

from __future__ import annotations

import dis
import functools
import inspect
import math
import types
from collections.abc import Callable, Sequence
from typing import Any

import numpy
import torch
from torch import Tensor

from consim import _engine
from consim._output._notes import warn_caller
from consim._state.snapshot import same_bits
from consim._torch import torch_state
from consim._torch.nested import tensors_in

Later = Callable[[Tensor, Callable[[Any], None]], None]  # passes a tensor's values to a function, once they arrive
Shapes = Sequence[tuple[str, Sequence[int]]]

_draws: dict[Any, bool] = {}  # by code object: whether it has drawn random numbers, which affects only the speed


class Call:
    """One call of a function. It gets copies of the rows, so it may keep them, and can be repeated with a seed."""

    def __init__(self, function: Callable[..., Any], step: _engine.Step, seed: int, by_name: bool) -> None:
        if not callable(function):
            raise TypeError(f"out.call takes a function, not {type(function).__name__}")
        self._function, self._step, self._seed, self.by_name = function, step, seed, by_name
        self._place = 2 if inspect.ismethod(function) else 1  # of the first tensor among its parameters
        self.name = getattr(function, "__name__", type(function).__name__)

    def __call__(self, inputs: list[numpy.ndarray], outputs: list[numpy.ndarray], shapes: Shapes) -> None:
        """`inputs` are the rows that it reads, and the previous values of `outputs`. An empty row stands for zeros."""
        given = [torch.from_numpy(one if one.size else numpy.zeros_like(outputs[0])) for one in inputs]
        for row, out in zip(self.results(given, len(outputs), shapes), outputs):
            out[:] = row.numpy()

    def results(self, inputs: list[Tensor], writes: int, shapes: Shapes, later: Later | None = None) -> list[Tensor]:
        """Returns the new values of the last `writes` inputs, on their device. `later` defers the checks there."""
        code, device = getattr(self._function, "__code__", type(self._function)), inputs[0].device
        with torch_state.plain_modes(threads=1), torch.no_grad():
            if _draws.get(code) is False and device.type == "cpu":
                results, drew = torch_state.unseeded(lambda: self._run(inputs, writes, shapes))
                if not drew:
                    return results
            with torch_state.seeded(self._seed, device):
                before = torch_state.generator_states()
                results = self._run(inputs, writes, shapes, None if device.type == "cpu" else later)
                _draws[code] = _draws.get(code) or torch_state.generator_states() != before
        return results

    def _run(self, inputs: list[Tensor], writes: int, shapes: Shapes, later: Later | None = None) -> list[Tensor]:
        rows = [one.clone() for one in inputs]
        arguments = [_by_name(row, shapes) if self.by_name else row[:] for row in rows]
        addresses = [one.data_ptr() for one in tensors_in(arguments)]
        returned = self._function(self._step, *arguments)
        reads = len(inputs) - writes
        for k in range(reads, len(inputs)):
            if rows[k]._version == 0 and (name := _rebound(getattr(self._function, "__code__", None), self._place + k)):
                warn_caller(
                    f"rule: the function {self.name} of out.call assigns to {name}, which changes no variable; "
                    f"use {name}.copy_(…)"
                )
        if [one.data_ptr() for one in tensors_in(arguments)] != addresses:
            self._fail("replaces a tensor; change it in place, as with .copy_(…)")
        if not set(map(id, tensors_in(returned))) <= set(map(id, tensors_in(arguments[reads:]))):
            self._fail("returns a tensor, which would be lost; change those of writes in place, as with .copy_(…)")
        for k, (row, given) in enumerate(zip(rows[:reads], inputs)):
            if later is None:
                self._check_read(k, not same_bits(row, given))
            else:
                later((row.view(torch.int32) != given.view(torch.int32)).any(), functools.partial(self._check_read, k))
        return rows[reads:]

    def _check_read(self, k: int, has_changed: Any) -> None:
        if has_changed:
            self._fail(f"changes reads[{k}]; list that variable in writes instead")

    def _fail(self, problem: str) -> None:
        raise _engine.InputError(f"rule: the function {self.name} of out.call {problem}")


@functools.cache
def _rebound(code: types.CodeType | None, place: int) -> str:
    """Returns the name of this parameter if the code assigns to it other than by an operator such as -=, or ""."""
    if code is None or place >= code.co_argcount:
        return ""
    name, steps = code.co_varnames[place], list(dis.get_instructions(code))
    for before, one in zip(steps, steps[1:]):
        is_in_place = before.opname.startswith("INPLACE_") or (before.opname == "BINARY_OP" and "=" in before.argrepr)
        stored = one.argval[0] if isinstance(one.argval, tuple) and one.argval else one.argval
        if one.opname.startswith("STORE_FAST") and stored == name and not is_in_place:
            return name
    return ""


def _by_name(row: Tensor, shapes: Shapes) -> dict[str, Tensor]:
    parts = row.split([math.prod(shape) for _, shape in shapes])
    return {name: part.view(list(shape)) for (name, shape), part in zip(shapes, parts)}
