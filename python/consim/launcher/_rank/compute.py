"""Measures a rank's computation, in the units of `ScriptRun::compute`: from a given step time, or from operators."""

from __future__ import annotations

import bisect
import contextlib
import functools
import math
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Any

import torch
from torch import Tensor

from consim import _engine
from consim._cost import operators
from consim._cost.unwritten import Unwritten
from consim._torch import compat
from consim.launcher._hardware.streams import Streams
from consim.launcher._internals import dispatcher, gpu, training
from consim.launcher._operators import costs
from consim.launcher._rank.memory import Memory, is_on_host

CACHED_CALLS = 1 << 16

TimeOf = Callable[[list[operators.Call]], tuple[float, float]]  # the seconds of the host and of the device


class Meter:
    """Collects computation until the rank's next message takes it along.

    Attributes:
        streams: The rank's streams, once it uses more than one.
    """

    def __init__(self) -> None:
        self._taken = 0.0
        self.is_in_optimizer = False
        self.streams: Streams | None = None

    def total(self) -> float:
        """Returns the computation so far."""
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

    def compiled(self) -> contextlib.AbstractContextManager[Any]:
        """Surrounds code that `torch.compile` would have compiled."""
        return contextlib.nullcontext()

    def use_autocast(self) -> None:
        """Reports that the program chooses the precision of its operators."""

    def count(self, name: str, inputs: list[Tensor], outputs: list[Tensor]) -> None:
        """Reports an operator that a GPU would run instead of the paused ones."""

    def transfer(self, size: int) -> None:
        """Reports a copy of so many bytes between the device and the host."""

    def synchronize(self, time: float = math.inf) -> None:
        """Makes the host wait until the device has reached this reading of `total`."""

    def wait_for_value(self) -> None:
        """Makes the host wait for everything that precedes it on the current stream."""
        for work in self.streams.awaited() if self.streams else ():
            work.charge()
        self.synchronize()

    def lead(self, time: float) -> float:
        """Returns how many seconds before `total` the host can start work that depends on this earlier reading."""
        return 0.0

    def update(self) -> None:
        """Reports that the step's gradients are complete."""

    def begin_step(self, passes: int) -> None:
        """`passes` is the number of backward passes in the previous step, whose computation must have been taken."""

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
        self._taken, self._done, self._share = 0.0, 0.0, 1 / passes


class CountedTime(Meter):
    """The host enqueues operators, and the device runs each as soon as it is enqueued and the previous one has ended.

    So the host can run ahead, until it waits for a value. Without such waits, the time approaches the longer of their
    two sums, as in sim/cluster/nodes/profiles.h.
    """

    def __init__(self, time_of: TimeOf, memory: Memory, unwritten: Unwritten | None) -> None:
        super().__init__()
        self._unwritten = unwritten
        self._host = self._device = 0.0
        gpu.use_foreach_on_cpu()
        memory.install()
        self._counter = _Counter(self, time_of, memory)
        self._counter.__enter__()  # until the process ends

    def add(self, host: float, device: float) -> None:
        self._device = max(self._device, self._host) + device
        self._host += host
        if self.streams:
            self.streams.add_kernels(device)

    def total(self) -> float:
        self._counter.flush()
        return max(self._host, self._device)

    def synchronize(self, time: float = math.inf) -> None:
        self._host = max(min(time, self.total()), self._host)

    def lead(self, time: float) -> float:
        return max(0.0, self.total() - max(time, self._host))

    def count(self, name: str, inputs: list[Tensor], outputs: list[Tensor]) -> None:
        self._counter.calls.append(self._counter._call(name, inputs, outputs))

    def transfer(self, size: int) -> None:
        if self._counter in compat.dispatch_modes():
            self._counter.calls.append(_transfer(size))

    def use_autocast(self) -> None:
        self._counter.has_autocast = True

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        with dispatcher.without_dispatch_modes(), self._unwritten or contextlib.nullcontext():
            yield

    def compiled(self) -> contextlib.AbstractContextManager[Any]:
        return self._counter.compiled.region()

    def begin_step(self, passes: int) -> None:
        self._counter.compiled.forget_earlier()

    def notes(self) -> list[str]:
        return self._counter.notes


class _Compiled:
    """Tells which operators belong to compiled code. Those of a backward pass do if their forward operators did."""

    def __init__(self) -> None:
        self._depth = 0
        self._bounds: list[int] = []  # the first autograd node of each region, and the one after its last

    @contextlib.contextmanager
    def region(self) -> Iterator[None]:
        first, self._depth = training.next_node_number(), self._depth + 1
        try:
            yield
        finally:
            self._depth -= 1
            last = training.next_node_number()
            if self._depth == 0 and last > first and not training.is_in_backward():
                self._bounds += first, last

    def is_active(self) -> bool:
        if self._depth or not self._bounds:
            return self._depth > 0
        return bisect.bisect(self._bounds, training.node_number()) % 2 == 1

    def forget_earlier(self) -> None:
        """Keeps enough for a forward pass that has preceded the end of a step."""
        del self._bounds[:-CACHED_CALLS]


_COPY = torch.ops.aten.copy_.default
_BUCKET_COPIES = {torch.ops.aten.mul.out, torch.ops.aten.div.out, _COPY}


class _Counter(operators.Counter):
    """Adds up the times of operators, which it caches by their shapes, and tracks their tensors."""

    def __init__(self, meter: CountedTime, time_of: TimeOf, memory: Memory) -> None:
        super().__init__(torch.nn.Module())
        self._meter, self._time_of, self._memory = meter, time_of, memory
        self._times: dict[Hashable, tuple[float, float]] = {}
        self.compiled = _Compiled()

    def flush(self) -> None:
        """Adds the fused operators and the transfers."""
        calls, self.calls = self.calls, []
        if calls:
            self._meter.add(*self._time_of(calls))

    def _mode(self, name: str, tensors: list[Tensor]) -> operators.Mode:
        precision = max(super()._mode(name, tensors).precision, operators.TF32 * gpu.allows_tf32(name))
        return operators.Mode(precision, self.has_autocast, self.compiled.is_active())

    def _saved(self, tensors: list[Tensor]) -> list[Any]:
        """A GPU's kernel saves its inputs, whereas the host's may save other tensors, which aren't tracked."""
        for tensor in tensors:
            self._memory.hold(tensor)
        is_saved = torch.is_grad_enabled() and not compat.is_checkpointing()
        return [compat.storage_of(one) for one in tensors if is_saved and compat.has_storage(one)]

    def _stands_for(self, copy: Tensor, output: Tensor) -> None:
        self._memory.hold_as_one(output, copy)

    def __torch_dispatch__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        if compat.is_inferring_shapes():
            return function(*args, **kwargs or {})
        if compat.has_subclass(types):
            return NotImplemented  # a DTensor, for example, calls operators on its local shard
        return super().__torch_dispatch__(function, types, args, kwargs)

    def _count(self, function: Any, args: Any, kwargs: Any, result: Any) -> None:
        if _is_free(function) or (function in _BUCKET_COPIES and training.is_moving_gradients()):
            return
        self.flush()
        with dispatcher.without_function_modes():
            if function is _COPY and is_on_host(args[0]) != is_on_host(args[1]):
                return self.calls.append(_transfer(args[0].nbytes))
            is_squared, is_in_optimizer = len(args) > 1 and args[0] is args[1], self._meter.is_in_optimizer
            modes = is_in_optimizer, self.has_autocast, self.compiled.is_active(), _allows_tf32(function)()
            key = function, modes, is_squared, _signature((*args, *kwargs, result), self._memory.hold)
            if costs.is_described(function):
                return self.calls.extend(costs.described(function, args, kwargs, result, self))
        if (times := self._times.get(key)) is None:
            super()._count(function, args, kwargs, result)
            calls, self.calls = self.calls, []
            if is_in_optimizer:
                calls = operators.without_counters(calls)
                for call in calls:
                    call.layer = "optimizer"
            if len(self._times) == CACHED_CALLS:
                self._times.clear()
            times = self._times[key] = self._time_of(calls)
        self._meter.add(*times)
        if not is_in_optimizer and _returns_to_host(function):
            self._meter.wait_for_value()


def _transfer(size: int) -> operators.Call:
    return operators.Call("consim::transfer", "", [([size], size, size)], [])


@functools.cache
def _allows_tf32(function: Any) -> Callable[[], bool]:
    name = function.name().partition(".")[0]
    return functools.partial(gpu.allows_tf32, name) if _engine.is_canonical(name) else bool


@functools.cache
def _returns_to_host(function: Any) -> bool:
    """Whether the host needs a value, or a shape that depends on values. Indexing with integers doesn't."""
    tags = {tag.name for tag in getattr(function, "tags", ())}
    return bool(tags & {"data_dependent_output", "dynamic_output_shape"}) and function.name() != "aten::index.Tensor"


@functools.cache
def _is_free(function: Any) -> bool:
    return getattr(function, "is_view", False) or "c10d" in function.namespace or function.namespace == "profiler"


def _signature(values: Sequence[Any], visit: Callable[[Tensor], None]) -> Hashable:
    """Returns what the time of an operator depends on, and visits its tensors. Scalars such as rates don't matter."""
    parts: list[Hashable] = []
    for value in values:
        if isinstance(value, Tensor):
            visit(value)
            parts += (
                (value.shape, value.stride(), value.dtype)
                if value.layout is torch.strided and not value.is_nested
                else [object()]
            )
        elif isinstance(value, (list, tuple)):
            parts.append(_signature(value, visit))
        elif isinstance(value, (bool, str)):
            parts.append(value)
    return tuple(parts)
