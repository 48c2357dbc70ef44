"""Hashes that tolerate rounding, since another CPU computes slightly different data and losses."""

from __future__ import annotations

import dataclasses
import functools
import hashlib
import math
import sys
import zlib
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import numpy

_WIDTH = 4096  # elements in a row of a projection
_CHUNK = 64 * _WIDTH  # elements that are converted at a time


def short_hash(texts: Iterable[str]) -> str:
    return hashlib.sha256("\0".join(texts).encode("utf-8", "surrogatepass")).hexdigest()[:8]


@dataclasses.dataclass(frozen=True)
class Signal:
    """One piece of evidence: a hash of what is exact, and numbers that may differ by the tolerance."""

    digest: str  # or several, separated by "/", of which one has to match
    numbers: tuple[float, ...] = ()
    tolerance: float = 0.0

    def matches(self, other: Signal) -> bool:
        is_equal = any(a == b for a, b in zip(self.digest.split("/"), other.digest.split("/")))
        is_close = (abs(a - b) <= max(self.tolerance, other.tolerance) for a, b in zip(self.numbers, other.numbers))
        return is_equal and len(self.numbers) == len(other.numbers) and all(is_close)

    def __str__(self) -> str:
        numbers = [f"{self.tolerance:.1e}", *(f"{one:.7f}" for one in self.numbers)]
        return ",".join([self.digest, *(numbers if self.numbers else [])])


NOTHING = Signal("none")  # an argument is absent; unlike a missing signal, this is compared


def to_text(signals: Mapping[str, Signal]) -> str:
    return " ".join(f"{key}={signal}" for key, signal in signals.items())


def from_text(text: str) -> dict[str, Signal]:
    signals = {}
    for key, _, value in (word.partition("=") for word in text.split()):
        digest, *rest = value.split(",")
        tolerance, *numbers = map(float, rest or ["0"])
        signals[key] = Signal(digest, tuple(numbers), tolerance)
    return signals


class Sketch:
    """Reduces arrays to a Signal. Integers, shapes and non-finite values are hashed.

    A floating-point array x adds log ‖x‖ and two fixed random projections of x/‖x‖. A change Δ moves these by about
    ‖Δ‖/‖x‖: by 1e-7 for rounding, and by 1e-4 if one of 10⁸ standardized values changes by 1."""

    def __init__(self) -> None:
        self._exact: list[str] = []
        self._sums = numpy.zeros(3)
        self._count = 0

    def add_text(self, text: str) -> None:
        self._exact.append(text)

    def add(self, array: Any) -> None:
        """Adds a tensor or a NumPy array."""
        torch = sys.modules.get("torch")
        self.add_text(f"{str(array.dtype).removeprefix('torch.')}{tuple(array.shape)}")
        if torch is None or not isinstance(array, torch.Tensor):
            self._add_chunks(_chunks_of_array(array))
        elif array.layout != torch.strided:
            entries = (array.detach() if array.is_sparse else array.detach().to_sparse()).coalesce()
            self.add(entries.indices())
            self.add(entries.values())
        elif not array.is_meta:
            self._add_chunks(_chunks_of_tensor(array.dequantize() if array.is_quantized else array.detach()))

    def _add_chunks(self, chunks: Iterator[numpy.ndarray]) -> None:
        columns, rows = _weights()
        checksum, squares, projections = 0, 0.0, numpy.zeros(2)
        for number, chunk in enumerate(chunks):
            if chunk.dtype.kind not in "fc":
                checksum = zlib.crc32(chunk.tobytes(), checksum)
                continue
            values = chunk.astype(numpy.complex128 if chunk.dtype.kind == "c" else numpy.float64).view(numpy.float64)
            own = float(numpy.einsum("i,i", values, values))  # BLAS would start threads
            if not math.isfinite(own):
                special = ~(numpy.abs(values) < 1e100)
                checksum = zlib.crc32(special.tobytes() + (values[special] > 0).tobytes(), checksum)
                values[special] = 0
                own = float(numpy.einsum("i,i", values, values))
            if len(values) > _WIDTH and len(values) % _WIDTH:
                values = numpy.pad(values, (0, -len(values) % _WIDTH))
            table = values.reshape(-1, min(len(values), _WIDTH))
            by_column = numpy.einsum("r,rc->c", rows[number * 127 % (_WIDTH - 128) :][: len(table)], table)
            projections += numpy.einsum("c,pc->p", by_column, columns[:, : len(by_column)])
            squares += own
        self.add_text(f"{checksum} {squares > 0}")
        if squares > 0:
            norm = math.sqrt(squares)
            self._sums += rows[self._count % _WIDTH] * numpy.array([math.log(norm), *(projections / norm)])
            self._count += 1

    def signal(self, tolerance: float) -> Signal:
        """Returns the signal. Rounding errors add up like a random walk, so the tolerance grows beyond 100 arrays."""
        numbers = tuple(map(float, self._sums)) if self._count else ()
        return Signal(short_hash(self._exact), numbers, tolerance * max(1.0, math.sqrt(self._count) / 10))


def of_arrays(arrays: Iterable[Any], tolerance: float) -> Signal:
    sketch = Sketch()
    for array in arrays:
        sketch.add(array)
    return sketch.signal(tolerance)


@functools.cache
def _weights() -> tuple[numpy.ndarray, numpy.ndarray]:
    """Weights between 0.5 and 1.5 with random signs. NumPy guarantees the stream of RandomState."""
    uniform = numpy.random.RandomState(0).uniform(-1, 1, (3, _WIDTH))
    weights = uniform + 0.5 * numpy.sign(uniform)
    return weights[:2], weights[2]


def _chunks_of_tensor(tensor: Any) -> Iterator[numpy.ndarray]:
    flat = tensor.reshape(-1)
    for begin in range(0, len(flat), _CHUNK):
        chunk = flat[begin : begin + _CHUNK].cpu().resolve_conj()
        # .numpy() on the tensor itself would forbid resizing it
        yield (chunk.float() if chunk.is_floating_point() and chunk.element_size() < 4 else chunk.clone()).numpy()


def _chunks_of_array(array: numpy.ndarray) -> Iterator[numpy.ndarray]:
    flat = array.reshape(-1)
    return (flat[begin : begin + _CHUNK] for begin in range(0, len(flat), _CHUNK))
