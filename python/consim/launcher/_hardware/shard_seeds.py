"""Gives each shard of a DTensor its own random numbers, and its replicas the same ones, as a CUDA mesh does."""

from __future__ import annotations

import contextlib
import functools
import random
from collections.abc import Callable, Iterator
from typing import Any

import numpy
import torch
import torch.distributed as dist

from consim.launcher._hardware.generators import DefaultGenerator
from consim.launcher._internals import dispatcher

_SEEDS, _REMEMBERED = 1 << 62, 1 << 16


class ShardSeeds:
    """Replaces PyTorch's `OffsetBasedRNGTracker` on the CPU, whose generator can't skip to an offset.

    Each operator draws one number, which seeds the generator together with the shard's coordinates. PyTorch first
    copies rank 0's CUDA generator to the others. Here, if their seeds differ, the number is replaced by one from a
    generator that they share. The replacements are remembered, since activation checkpointing repeats an operator after
    restoring only the rank's own generator.
    """

    distribute_region_enabled = True
    default: DefaultGenerator

    def __init__(self, device_mesh: Any, run_state_sync: bool = True) -> None:
        self._shared: Callable[[int], int] | None = None
        if run_state_sync:
            with dispatcher.without_dispatch_modes():
                seed = self.default.own.initial_seed() % _SEEDS
                dist.all_reduce(extremes := torch.tensor([seed, -seed], device="cpu"), dist.ReduceOp.MAX)
                if int(extremes.sum()):
                    shared = random.Random(int(extremes[0]))
                    self._shared = functools.lru_cache(_REMEMBERED)(lambda own: shared.randrange(_SEEDS))

    @contextlib.contextmanager
    def _distribute_region(self, spec: Any, generator: torch.Generator | None = None) -> Iterator[None]:
        places = zip(spec.mesh.get_coordinate(), spec.placements)
        shard = [index for index, placement in places if hasattr(placement, "dim")]
        with self.default.lent():
            with dispatcher.without_dispatch_modes():
                drawn = int(torch.randint(_SEEDS, [], generator=generator, device="cpu"))
                state = torch.get_rng_state()
            drawn = self._shared(drawn) if self._shared and generator is None else drawn
            torch.default_generator.manual_seed(int(numpy.random.SeedSequence([drawn, *shard]).generate_state(1)[0]))
            try:
                yield
            finally:
                torch.set_rng_state(state)
