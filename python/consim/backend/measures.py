"""Measures rows on a device, in float64. sim/learning/backend.h defines the results."""

from __future__ import annotations

from collections.abc import Sequence

import numpy
import torch

from consim.backend.device import Results
from consim.backend.rows import DeviceRows


class Measures:
    def __init__(self, rows: DeviceRows, results: Results) -> None:
        self._rows, self._results = rows, results
        self._mean = torch.zeros(rows.size, dtype=torch.float64, device=rows.device)  # the averaged model

    def distances(self, pairs: Sequence[tuple[int, int]]) -> None:
        """Reduces each row by itself, since a reduction over a matrix sums in an order that depends on its height."""
        for batch in self._rows.batches(pairs, lambda _: None):
            a, b = ([self._rows[row] for row in side] for side in zip(*batch))
            norms = torch._foreach_norm(torch._foreach_sub(a, b), 2, dtype=torch.float64)  # type: ignore[call-arg]
            self._results.add(torch.stack(norms).square())

    def moments(self, rows: list[int], replaces_mean: bool, by_block: bool) -> None:
        sums, by_column = self._mean.new_zeros(3), []
        for columns, x in self._rows.by_columns(rows):
            mean = _center(x)
            squares = x.square_().sum(0)
            sums += torch.stack([squares, mean.square(), (mean - self._mean[columns]).square()]).sum(1)
            if replaces_mean:
                self._mean[columns] = mean
            if by_block:
                by_column.append(squares)
        self._results.add(sums)
        if by_block:
            whole = torch.cat(by_column)
            self._results.add(torch.stack([whole[block].sum() for block in self._rows.blocks]))

    def gram(self, rows: list[int]) -> None:
        gram, square = self._mean.new_zeros(len(rows), len(rows)), self._mean.new_zeros(())
        for _, x in self._rows.by_columns(rows):
            square += _center(x).square().sum()
            gram += x @ x.T
        self._results.add(gram)
        self._results.add(square)

    def download_mean(self, out: numpy.ndarray) -> None:
        torch.from_numpy(out).copy_(self._mean)

    def upload_mean(self, values: numpy.ndarray) -> None:
        self._mean.copy_(torch.from_numpy(values))


def _center(x: torch.Tensor) -> torch.Tensor:
    """Subtracts the mean of the rows in place, and returns it. Equal rows become exactly 0, on any device."""
    first = x[0].clone()
    shift = x.sub_(first).mean(0)
    x.sub_(shift)
    return first + shift
