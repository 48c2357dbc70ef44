"""Converts the samples in pandas DataFrames and Series to arrays, and reports their missing values."""

from __future__ import annotations

from typing import Any

import numpy


def is_pandas(values: Any) -> bool:
    return hasattr(values, "iloc") and hasattr(values, "isna")


def gaps_in(values: Any) -> str:
    """Describes the missing values by column, or returns "" if there are none."""
    found = []
    for name, column in _columns(values):
        rows = column.index[column.isna().to_numpy(dtype=bool)]
        if len(rows) > 0:
            where = "" if name is None else f' in column "{name}"'
            found.append(f"{len(rows)}{where}, first at index {rows[0]}")
    more = f"; and in {len(found) - 5} more columns" if len(found) > 5 else ""
    return f"have missing values ({'; '.join(found[:5])}{more}); use dropna() or fillna()" if found else ""


def array_of(values: Any) -> numpy.ndarray[Any, Any]:
    """Returns a copy of the numbers, with NaN for missing ones. Columns of different types become float32.

    Raises:
        TypeError: A column doesn't hold numbers.
    """
    if values.ndim == 1:
        return _numbers(values.name, values)
    dtypes = set(values.dtypes)
    if len(dtypes) <= 1 and all(isinstance(one, numpy.dtype) and one.kind in "biufc" for one in dtypes):
        return numpy.array(values.to_numpy())
    dtype = numpy.float32 if len(dtypes) > 1 else None
    return numpy.array([_numbers(name, column, dtype) for name, column in _columns(values)]).T


def _columns(values: Any) -> Any:
    return [(values.name, values)] if values.ndim == 1 else values.items()


def _numbers(name: Any, column: Any, dtype: Any = None) -> numpy.ndarray[Any, Any]:
    is_present = column.notna().to_numpy(dtype=bool)
    problem = f"{'it' if name is None else f'column {name!r}'} has the dtype {column.dtype}"
    try:
        # Nullable and Arrow types name their NumPy counterparts.
        present = column[is_present].to_numpy(dtype=getattr(column.dtype, "numpy_dtype", None))
        if present.dtype.kind in "mM":
            raise TypeError(problem)
        present = numpy.array(present.tolist() if present.dtype.hasobject else present, dtype=dtype)
    except (TypeError, ValueError):
        raise TypeError(problem) from None
    if present.dtype.kind not in "biufc" or present.ndim != 1:
        raise TypeError(problem)
    if is_present.all():
        return present
    numbers = numpy.full(len(column), numpy.nan, numpy.result_type(present.dtype, numpy.float32))
    numbers[is_present] = present
    return numbers
