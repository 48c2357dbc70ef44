"""Measures a rank's computation, in the units of `ScriptRun::compute`: from a given step time, or from operators."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Any

import torch
from torch import Tensor

from consim._cost import operators
from consim.launcher import torch_internals

CACHED_CALLS = 1 << 16


class Meter:
    """Collects computation until the rank's next message takes it along."""

    def __init__(self) -> None:
        self._taken = 0.0
        self.is_in_optimizer = self.uses_autocast = False

    def total(self) -> float:
        """Returns the computation of the current step so far."""
        raise NotImplementedError

    def due(self) -> float:
        return self.total() - self._taken

    def take(self) -> float:
        due, self._taken = self.due(), self.total()
        return due

    def paused(self) -> contextlib.AbstractContextManager[Any]:
        """Hides operators that the simulated device doesn't run."""
        return contextlib.nullcontext()

    def backward(self, leaves: Sequence[Tensor]) -> contextlib.AbstractContextManager[Any]:
        """Surrounds a backward pass."""
        return contextlib.nullcontext()

    def update(self) -> None:
        """Reports that the step's gradients are complete."""

    def begin_step(self, passes: int) -> None:
        """`passes` is the number of backward passes in the previous step, whose computation must have been taken."""
        self._taken = 0.0

    def notes(self) -> list[str]:
        return []


class GivenTime(Meter):
    """Spreads the step time over as many passes as the previous step had. Every step gets exactly its time.

    A third of a pass precedes `backward`. The rest advances with the size of the gradients that are ready, so that
    DDP's buckets leave as in `gradient_cost` of sim/cluster/network_cost.h.
    """

    def __init__(self) -> None:
        super().__init__()
        self._done, self._share = 0.0, 1.0

    def total(self) -> float:
        return self._done

    @contextlib.contextmanager
    def backward(self, leaves: Sequence[Tensor]) -> Iterator[None]:
        end, size = min(1.0, self._done + self._share), max(1, sum(leaf.numel() for leaf in leaves))

        def advance(fraction: float, gradient: Any = None) -> None:
            self._done = min(end, self._done + fraction * self._share)

        advance(1 / 3)
        hooks = [leaf.register_hook(functools.partial(advance, 2 / 3 * leaf.numel() / size)) for leaf in leaves]
        try:
            yield
        finally:
            self._done = end
            for hook in hooks:
                hook.remove()

    def update(self) -> None:
        self._done = 1.0

    def begin_step(self, passes: int) -> None:
        super().begin_step(passes)
        self._done, self._share = 0.0, 1 / passes


class CountedTime(Meter):
    """A step takes the longer of the host's and the device's time, as in sim/cluster/profiles.h."""

    def __init__(self, time_of: Callable[[list[operators.Call]], tuple[float, float]]) -> None:
        super().__init__()
        torch_internals.use_foreach_on_cpu()
        self._counter = _Counter(self, time_of)
        self._counter.__enter__()  # until the process ends

    def total(self) -> float:
        return self._counter.seconds()

    def paused(self) -> contextlib.AbstractContextManager[Any]:
        return torch_internals.without_dispatch_modes()

    def begin_step(self, passes: int) -> None:
        super().begin_step(passes)
        self._counter.host = self._counter.device = 0.0

    def notes(self) -> list[str]:
        return self._counter.notes


_BUCKET_COPIES = {torch.ops.aten.mul.out, torch.ops.aten.div.out, torch.ops.aten.copy_.default}

_CAST, _HALVES = torch.ops.aten._to_copy.default, (torch.float16, torch.bfloat16)


class _Counter(operators.Counter):
    """Adds up the times of operators, which it caches by their shapes."""

    def __init__(self, meter: Meter, time_of: Callable[[list[operators.Call]], tuple[float, float]]) -> None:
        super().__init__(torch.nn.Module())
        self._meter, self._time_of = meter, time_of
        self._times: dict[Hashable, tuple[float, float]] = {}
        self.host = self.device = 0.0

    def seconds(self) -> float:
        if self.calls:  # of fused operators
            self._add(self._time_of(self.calls))
            self.calls.clear()
        return max(self.host, self.device)

    def _element_size(self, tensor: Tensor) -> int:
        """The work under autocast is counted in float32, since `cluster.precision` models the lower precision."""
        return 4 if self._meter.uses_autocast and tensor.dtype in _HALVES else tensor.element_size()

    def _add(self, times: tuple[float, float]) -> None:
        self.host += times[0]
        self.device += times[1]

    def __torch_dispatch__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        if torch_internals.is_inferring_shapes():
            return function(*args, **kwargs or {})
        if types and any(one.__torch_dispatch__ is not Tensor.__torch_dispatch__ for one in types):
            return NotImplemented  # a DTensor, for example, calls operators on its local shard
        return super().__torch_dispatch__(function, types, args, kwargs)

    def _count(self, function: Any, args: Any, kwargs: Any, result: Any) -> None:
        if _is_free(function) or (function in _BUCKET_COPIES and torch_internals.is_moving_gradients()):
            return
        with torch_internals.without_function_modes():
            if self._meter.uses_autocast and function is _CAST and _is_between_floats(args[0], result):
                return
            is_squared = len(args) > 1 and args[0] is args[1]
            modes = self._meter.is_in_optimizer, self._meter.uses_autocast
            key = function, modes, is_squared, _signature((*args, *kwargs, result))
        if (times := self._times.get(key)) is None:
            self.seconds()
            super()._count(function, args, kwargs, result)
            calls, self.calls = self.calls, []
            if self._meter.is_in_optimizer:  # its step counters stay on the host
                calls = [call for call in calls if any(sizes for sizes, _, _ in call.inputs + call.outputs)]
                for call in calls:
                    call.layer = "optimizer"
            if len(self._times) == CACHED_CALLS:
                self._times.clear()
            times = self._times[key] = self._time_of(calls)
        self._add(times)


def _is_between_floats(given: Tensor, result: Tensor) -> bool:
    return given.dtype != result.dtype and {given.dtype, result.dtype} <= {torch.float32, *_HALVES}


@functools.cache
def _is_free(function: Any) -> bool:
    return getattr(function, "is_view", False) or "c10d" in function.namespace or function.namespace == "profiler"


def _signature(values: Sequence[Any]) -> Hashable:
    """Returns what the time of an operator depends on. Scalars such as the learning rate don't matter."""
    parts: list[Hashable] = []
    for value in values:
        if isinstance(value, Tensor):
            parts += (
                (value.shape, value.stride(), value.dtype)
                if value.layout is torch.strided and not value.is_nested
                else [object()]
            )
        elif isinstance(value, (list, tuple)):
            parts.append(_signature(value))
        elif isinstance(value, (bool, str)):
            parts.append(value)
    return tuple(parts)
