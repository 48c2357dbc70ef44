"""Reads the batches of datasets that may remember what was read, in the same order for any number of workers.

The engine starts one task at a time, in issue order (sim/learning/tasks/task_executor.h). The task reads its batch
once, in the calling process, and ends its turn. Then its worker computes, while the next task reads. The batch carries
the states of the random generators, so a step draws the same numbers as if it read its batch itself."""

from __future__ import annotations

import contextlib
import functools
import io
import pickle
from collections.abc import Callable, Collection
from typing import Any

import numpy
import torch
from torch import Tensor

from consim._data.batches import Batch
from consim._data.samples import Place
from consim._gradients.runner import ReadBatch, Runner, Setup
from consim._torch import torch_state

_MAX_BYTES_AHEAD = 1 << 28  # for each worker


class _Reader(Runner):
    def read(self, seed: int, read: Callable[[], Batch], size: int | None, wanted: int) -> ReadBatch:
        """Reads a batch, and collates what a step on its first `wanted` samples needs, in micro-batches of `size`."""

        def work(_: None) -> ReadBatch:
            before, batch = torch_state.generator_states(), read()
            length = size if size and batch.collate else batch.size
            parts = batch.micro_batches(length, wanted) if batch.collate else [batch]
            collated = {(i * length, one.size): pickled(one.collated()) for i, one in enumerate(parts)}
            drew = self._generators or torch_state.generator_states() != before
            states = torch_state.states_of(self._generators) if drew else None
            first = (len(parts) - 1) * length
            if batch.collate and first + parts[-1].size > wanted:
                collated[first, wanted - first] = pickled(batch.part(first, wanted).collated())
            return ReadBatch(batch.size, collated, batch.collate is not None, states)

        return self._run(seed, work, contextlib.nullcontext)


class OrderedWorker:
    """Has the methods of a worker, and reads its batches from the `sources`, which are keys of `Data.sets`."""

    def __init__(self, training: Setup, worker: Any, sources: Collection[str], is_parallel: bool) -> None:
        self._worker, self._sources, self._batches = worker, sources, training.batches
        self._ahead: dict[int, ReadBatch] = {}  # by seed
        self._micro_batch_size = training.micro_batch_size
        self._reader, self._watchdog = _Reader(training), training.watchdog if is_parallel else None

    def __getattr__(self, name: str) -> Any:
        return getattr(self._worker, name)

    def gradient(self, arrays: Any, seed: int, samples: numpy.ndarray, place: Place, wanted: int) -> Any:
        read = functools.partial(self._batches.training, samples, place)
        batch = self._read(arrays, seed, samples, "train", (read, self._micro_batch_size, wanted))
        return self._worker.gradient(arrays, seed, batch, place, wanted)

    def evaluate(self, arrays: Any, seed: int, samples: numpy.ndarray, source: str, is_first: bool) -> Any:
        batch = self._read(arrays, seed, self._ahead.pop(seed, samples), source)
        return self._worker.evaluate(arrays, seed, batch, source, is_first)

    def read_ahead(self, parts: list[tuple[int, numpy.ndarray]], source: str) -> bool:
        """Reads the batches of the next calls of `evaluate`, as far as they fit. Returns whether all of them did."""
        size = 0
        for seed, samples in parts if source in self._sources else ():
            if size > _MAX_BYTES_AHEAD:
                return False
            batch = self._ahead[seed] = self._read([None], seed, samples, source)
            size += sum(map(len, batch.collated.values()))
        return True

    def statistics(self, arrays: Any, seed: int, samples: numpy.ndarray, part: int) -> Any:
        read = functools.partial(self._batches.augmented, samples, (0, part))
        batch = self._read(arrays, seed, samples, "train", (read, None, len(samples)))
        return self._worker.statistics(arrays, seed, batch, part)

    def sample_gradient(self, arrays: Any, seed: int, samples: numpy.ndarray) -> Any:
        return self._worker.sample_gradient(arrays, seed, self._read(arrays, seed, samples, "train"))

    def hessian_product(self, arrays: Any, seed: int, samples: numpy.ndarray) -> Any:
        return self._worker.hessian_product(arrays, seed, self._read(arrays, seed, samples, "train"))

    def _read(self, arrays: Any, seed: int, samples: Any, source: str, how: tuple[Any, ...] = ()) -> Any:
        """Returns what the worker takes as its samples. `how` has arguments of `_Reader.read`, unless it is plain.

        The last of the `arrays` ends the turn, or is None if the task will read more."""
        if source in self._sources and not isinstance(samples, ReadBatch):
            how = how or (functools.partial(self._batches.plain, samples, source), None, len(samples))
            read = functools.partial(self._reader.read, seed, *how)
            samples = self._watchdog.call(read) if self._watchdog else read()
        if end_turn := arrays[-1]:
            end_turn()
        return samples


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
