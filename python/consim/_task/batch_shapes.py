"""Reads a run's batches before its first step, so that each shape gets its own time (run/assembly/batch_times.h).

A batch is read with the seed of its step, so a random crop or a random collator gives the shape that the step will see.
Afterwards, what the reads have changed in the dataset is undone, as for a trial step (_state/rehearsal.py)."""

from __future__ import annotations

import contextlib
import functools
import io
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Any

import numpy

from consim import _engine
from consim._cost.operators import Call
from consim._data.batches import Batch, Batches, Settings
from consim._data.samples import UserSamples
from consim._state.footprint import Footprint
from consim._state.rehearsal import Rehearsal
from consim._task.model_info import Runner
from consim._torch import torch_state
from consim._torch.nested import cloned, shapes_in

CountWork = Callable[[Batch], list[Call]]


class BatchShapes:
    """The shapes of one run's batches. `generators` are those that a step seeds, in the same order.

    Attributes:
        may_vary: Whether batches of the same size may differ in shape. Samples that can be stacked have one shape.
    """

    def __init__(self, runner: Runner, batches: Batches, settings: Settings, generators: Sequence[Any]) -> None:
        self._train, self._note, self._batches = runner.task.train, runner.findings.note, batches
        self._micro_batch_size, self._generators = settings.micro_batch_size, generators
        self._keys: dict[Hashable, int] = {}
        self.may_vary = self._train.shapes_may_vary(settings.batch_size)

    def rehearse(self, reads: Callable[[], None]) -> None:
        with contextlib.ExitStack() as stack:
            if isinstance(self._train, UserSamples):
                code = Footprint({"train": self._train.contents}, {})
                if streams := [one for one in code.changeable()[1] if _is_consumed(one, code)]:
                    return self._note(
                        "all steps are charged the compute time of the first batch, since reading the others in "
                        f"advance would consume a {type(streams[0]).__name__} that train uses; set cluster.step_time "
                        "if their shapes differ"
                    )
                stack.enter_context(Rehearsal(code)())
            with self._train.unopened(), torch_state.generators_kept(self._generators):
                reads()

    def read(self, samples: list[int], seed: int) -> tuple[int, Callable[[CountWork], list[Call]]]:
        """Returns a key for the shapes of the batch, and a function that counts its step with `count_work`."""
        _engine.end_setup_if_stopped()
        parts = self._micro_batches(samples, seed)
        key = self._keys.setdefault(shapes_in(parts), len(self._keys))
        return key, functools.partial(self._count, samples, parts)

    def _micro_batches(self, samples: list[int], seed: int) -> list[Any]:
        with torch_state.seeded(seed, generators=self._generators):
            batch = self._batches.plain(numpy.asarray(samples))
            return [one.collated() for one in batch.split(self._micro_batch_size or batch.size)]

    def _count(self, samples: list[int], parts: list[Any], count_work: CountWork) -> list[Call]:
        size, length = len(samples), self._micro_batch_size or len(samples)
        try:
            return count_work(Batch([*range(size)], size, lambda some: cloned(parts[some[0] // length])))
        except (ValueError, RuntimeError, IndexError):
            if size > 1:
                raise
        # Batch norm rejects a single sample. A run that would train on it has already been rejected (trial.py).
        return self._count(2 * samples, self._micro_batches(2 * samples, 0), count_work)


def _is_consumed(handle: Any, code: Footprint) -> bool:
    """Whether it is an iterator, a queue or a file without random access, whose position can't be restored."""
    if isinstance(handle, io.IOBase):
        return not handle.closed and handle.readable() and "seek" not in code.names
    return isinstance(handle, Iterator) or hasattr(type(handle), "get_nowait")
