"""Gives the simulated GPU a random generator of its own, so that its draws and the host's don't affect each other.

The CPU's kernels read the CPU's default generator. So that one holds the GPU's state during a call that may draw.
"""

from __future__ import annotations

import _thread
import contextlib
import functools
import os
import re
from collections.abc import Callable, Iterator
from typing import Any

import torch

from consim.launcher._internals import driver, gpu

CpuGenerator: Any = torch.Generator
_OTHER_SEQUENCE = 0x5BD1E995  # a GPU and a CPU with the same seed draw unrelated numbers
_SPREAD = 0x9E3779B1  # odd, so that different high bits give different products
_USE_STATE = "use get_state and set_state"
# The names of PyTorch's functions that may draw. TorchScript's are all named `__call__`.
_RANDOM = re.compile(
    "rand|normal(?!iz)|uniform|bernoulli|nomial|poisson|exponential|geometric|cauchy|standard_gamma|dirichlet|gumbel"
    "|dropout|rrelu|fractional|attention|attn|sdp|nested_tensor_softmax|transformer|lstm|gru|rnn|lowrank|lobpcg"
    "|orthogonal|^sparse_$|^__call__$"
)


class Generator(CpuGenerator):
    """What `torch.Generator("cuda")` returns."""

    index = 0

    @property
    def device(self) -> torch.device:
        return torch.device("cuda", self.index)

    def manual_seed(self, seed: int) -> Any:
        super().manual_seed(seed)  # which checks it, and maps a negative one
        return super().manual_seed(_scrambled(super().initial_seed()))

    def initial_seed(self) -> int:
        return _scrambled(super().initial_seed())

    def seed(self) -> int:
        return _scrambled(super().seed())

    def clone_state(self) -> Generator:
        copy = Generator()
        copy.index = self.index
        copy.set_state(self.get_state())
        return copy

    def __deepcopy__(self, memo: Any = None) -> Generator:
        return self.clone_state()

    __copy__ = __deepcopy__
    get_offset = set_offset = driver.rejection("the offset of CUDA's generator", _USE_STATE)
    graphsafe_get_state = graphsafe_set_state = driver.rejection("the generators of CUDA graphs", _USE_STATE)


def _scrambled(seed: int) -> int:
    """Maps a GPU's seed to the CPU's and back. The CPU draws from the low 32 bits alone, so the high ones join them."""
    return seed ^ _OTHER_SEQUENCE ^ ((seed >> 32) * _SPREAD & 0xFFFFFFFF)


def may_draw(function: Any) -> bool:
    return _is_random(getattr(function, "__name__", "")) or gpu.is_custom_operator(function)


@functools.cache
def _is_random(name: str) -> bool:
    return _RANDOM.search(name) is not None


class DefaultGenerator:
    """Lends the state of the GPU's default generator to the CPU's.

    Attributes:
        own: The generator that `torch.cuda` seeds, saves and restores.
    """

    def __init__(self) -> None:
        self.own = Generator().manual_seed(torch.initial_seed())
        self._calls, self._of_host = 0, torch.get_rng_state()
        self._make_lock()
        os.register_at_fork(after_in_child=self._make_lock)

    def _make_lock(self) -> None:
        self._lock = _thread.allocate_lock()

    def call(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        """Calls a function whose tensors are on the GPU."""
        if any(isinstance(one, CpuGenerator) for one in (*args, *kwargs.values())):
            return function(*args, **kwargs)
        with self.lent():
            return function(*args, **kwargs)

    @contextlib.contextmanager
    def lent(self) -> Iterator[None]:
        self._count(1)
        try:
            yield
        finally:
            self._count(-1)

    def _count(self, change: int) -> None:
        """Calls may be nested, or overlap in several threads."""
        of_cpu = torch.default_generator
        with self._lock:
            if not self._calls:
                self._of_host = of_cpu.get_state()
                of_cpu.set_state(self.own.get_state())
            self._calls += change
            if not self._calls:
                self.own.set_state(of_cpu.get_state())
                of_cpu.set_state(self._of_host)
