"""Lets a worker process get its batches from the calling process, where the code of the user's datasets then runs.

Each request carries the states of the random generators there and back. So a step draws the same numbers as if it
read its batch itself."""

from __future__ import annotations

import io
import pickle
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import torch
from torch import Tensor

from consim._data.samples import Samples
from consim._torch import torch_state
from consim._torch.precision import Precision


class Request(NamedTuple):
    source: str  # a key of `Data.sets`
    method: str  # "read" or "collate"
    arguments: tuple[Any, ...]
    states: list[Any]  # of the generators


def redirect(sets: Mapping[str, Samples], generators: Sequence[Any], ask: Callable[[Request], Any]) -> None:
    """In a worker process, makes these sets pass their work to `ask`, which returns the answer of a `Server`."""

    def stub(source: str, method: str) -> Callable[..., Any]:
        def call(first: Any, *others: Any) -> Any:
            arguments = first.tolist() if isinstance(first, Tensor) else first, *others
            if (answer := ask(Request(source, method, arguments, torch_state.states_of(generators)))) is None:
                raise OSError(f"{source}: the calling process couldn't read a batch")
            content, states = answer
            torch_state.set_states(generators, states)
            return content

        return call

    for source, samples in sets.items():
        vars(samples).update(read=stub(source, "read"), collate=samples.collate and stub(source, "collate"))


class Server:
    """Answers the requests of one call of a worker. Samples that await a collate function stay here, under numbers."""

    def __init__(self, sets: Mapping[str, Samples], generators: Sequence[Any], precision: Precision) -> None:
        self._sets, self._generators, self._precision = sets, generators, precision
        self._items: list[Any] = []
        self.error: Exception | None = None  # that of the dataset, which the run raises instead of the worker's

    def answer(self, request: Request) -> bytes:
        try:
            return self._answer(request)
        except Exception as error:
            self.error = error
            return pickled(None)

    def _answer(self, request: Request) -> bytes:
        samples, (numbers, *others) = self._sets[request.source], request.arguments
        with self._precision.step(), torch_state.restored(self._generators, request.states):
            if request.method == "collate" and samples.collate:
                content = samples.collate([self._items[number] for number in numbers])
            else:
                content = samples.read(torch.tensor(numbers, dtype=torch.int64, device="cpu"), *others)
            if request.method == "read" and samples.collate:
                self._items += content
                content = list(range(len(self._items) - len(content), len(self._items)))
            return pickled((content, torch_state.states_of(self._generators)))


def pickled(value: Any) -> bytes:
    stream = io.BytesIO()
    _Pickler(stream, pickle.HIGHEST_PROTOCOL).dump(value)
    return stream.getvalue()


class _Pickler(pickle.Pickler):
    """Keeps the strides of a tensor, on which rounding depends, but not the rest of a storage that it views."""

    def reducer_override(self, value: Any) -> Any:
        is_plain = type(value) is Tensor and value.layout == torch.strided and value.device.type == "cpu"
        if not is_plain or value.requires_grad or value.is_quantized or value.is_nested or value.numel() == 0:
            return NotImplemented
        span = 1 + sum((size - 1) * stride for size, stride in zip(value.shape, value.stride()))
        data = value.resolve_conj().resolve_neg().as_strided((span,), (1,)).view(torch.uint8).numpy()
        return _tensor, (data, value.dtype, tuple(value.shape), value.stride())


def _tensor(data: Any, dtype: torch.dtype, shape: tuple[int, ...], strides: tuple[int, ...]) -> Tensor:
    memory = torch.empty(len(data), dtype=torch.uint8, device="cpu")  # with PyTorch's alignment
    memory.numpy()[:] = data
    return memory.view(dtype).as_strided(shape, strides)
