"""Measures rows on a device, in float64. sim/learning/tasks/backend.h defines the results."""

from __future__ import annotations

from collections.abc import Sequence

import torch

from consim._backend.device import Results
from consim._backend.rows import DeviceRows
from consim._torch import compat

MEAN_ROW = -2  # stands for the averaged model in `distances`


class Measures:
    def __init__(self, rows: DeviceRows, results: Results) -> None:
        self._rows, self._results = rows, results
        self._mean = torch.zeros(rows.size, dtype=torch.float64, device=rows.device)  # the averaged model

    def distances(self, pairs: Sequence[tuple[int, int]]) -> None:
        """Reduces each row by itself, since a reduction over a matrix sums in an order that depends on its height."""
        for batch in self._rows.batches(pairs, lambda _: None):
            a, b = ([self._mean if row == MEAN_ROW else self._rows[row] for row in side] for side in zip(*batch))
            norms = compat.foreach("norm")(compat.foreach("sub")(a, b), 2, dtype=torch.float64)
            self._results.add(torch.stack(norms).square())

    def moments(self, rows: list[int], replaces_mean: bool, by_block: bool) -> None:
        mean, squares = torch.empty_like(self._mean), torch.empty_like(self._mean)
        for columns, x in self._rows.by_columns(rows):
            mean[columns] = _center(x)
            squares[columns] = x.square_().sum(0)
        self._add_squares(squares, by_block)
        self._add_norms(mean, replaces_mean)

    def running_moments(
        self, rows: list[int], replaces_mean: bool, by_block: bool, mean: torch.Tensor, earlier: int
    ) -> None:
        """Adds each row's share of the squares, so that it makes no difference how rows are divided among calls.

        `mean` is that of the `earlier` rows, and is updated in place."""
        for count, row in enumerate(rows, earlier + 1):
            difference = self._rows[row] - mean
            mean += difference / count
            self._add_squares(difference.square_().mul_(1 - 1 / count), by_block)
        self._add_norms(mean, replaces_mean)

    def _add_squares(self, squares: torch.Tensor, by_block: bool) -> None:
        self._results.add(squares.sum())
        if by_block:
            self._results.add(torch.stack([squares[block].sum() for block in self._rows.blocks]))

    def _add_norms(self, mean: torch.Tensor, replaces_mean: bool) -> None:
        self._results.add(torch.stack([mean.square().sum(), (mean - self._mean).square_().sum()]))
        if replaces_mean:
            self._mean = mean

    def gram(self, rows: list[int]) -> None:
        gram, square = self._mean.new_zeros(len(rows), len(rows)), self._mean.new_zeros(())
        for _, x in self._rows.by_columns(rows):
            square += _center(x).square().sum()
            gram += x @ x.T
        self._results.add(gram)
        self._results.add(square)

    def mean(self) -> torch.Tensor:
        """Returns the averaged model, which the engine reads or overwrites."""
        return self._mean

    def zeros(self) -> torch.Tensor:
        """Returns a new running mean."""
        return torch.zeros_like(self._mean)


def _center(x: torch.Tensor) -> torch.Tensor:
    """Subtracts the mean of the rows in place, and returns it. Equal rows become exactly 0, on any device."""
    first = x[0].clone()
    shift = x.sub_(first).mean(0)
    x.sub_(shift)
    return first + shift
