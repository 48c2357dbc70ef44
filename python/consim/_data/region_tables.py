"""Converts arrays and DataFrames of latencies or bandwidths, of regions or of clients, to scenario values."""

from __future__ import annotations

import csv
import io
from typing import Any

from consim import _engine, topologies

_MAX_REGIONS = 1024
# Every result and checkpoint repeats the scenario's text, so a larger table goes into a file, as a graph does.
_MAX_INLINE_BYTES = 2**20


def described(key: str, value: Any) -> Any:
    """Returns the value of a scenario key, with each table in it as a list of rows or as a path."""
    if key.endswith("client_speeds") and hasattr(value, "columns"):
        value = {"table": value}
    if key.endswith("client_speeds.table") and (isinstance(value, dict) or hasattr(value, "shape")):
        return _stored_clients(key, value)
    if key.rpartition(".")[0].endswith("client_speeds") and not isinstance(value, dict):
        return _as_list(value)
    if isinstance(value, dict):
        return {name: described(f"{key}.{name}", one) for name, one in value.items()}
    if not key.endswith(("fabric.latency", "fabric.bandwidth")):
        return value
    if getattr(getattr(value, "index", None), "nlevels", 1) > 1:  # pairs, as from groupby or stack
        value = (value.to_frame(value.name or "value") if value.ndim == 1 else value).reset_index()
    shape = tuple(getattr(value, "shape", ()))
    if len(shape) == 2 and min(shape) > _MAX_REGIONS:
        raise _engine.InputError(f"{key}: found {shape[0]} × {shape[1]} values; expected 1 to {_MAX_REGIONS} regions")
    rows = _rows_of(value) if hasattr(value, "iloc") and len(shape) == 2 else _as_list(value)
    if not isinstance(rows, list) or not all(isinstance(_as_list(row), list) for row in rows):
        return value  # a path, or a mistake that the engine reports
    rows = [["" if one is None else _as_list(one) for one in _as_list(row)] for row in rows]
    text = io.StringIO()
    csv.writer(text, lineterminator="\n").writerows(rows)
    if text.tell() <= _MAX_INLINE_BYTES:
        return rows
    # Numbered columns keep a first row of values from being taken for labels.
    is_plain = len(rows) == len(rows[0]) and not any(isinstance(one, str) and one for one in rows[0])
    header = [",".join(map(str, range(len(rows))))] if is_plain else []
    return topologies.stored([*header, text.getvalue()], ".csv", key)


def _stored_clients(key: str, columns: Any) -> str:
    """Writes a DataFrame, a dict of columns or a structured array to a CSV file, and returns its path."""
    import pandas

    try:
        frame = pandas.DataFrame(columns)
    except ValueError as error:
        raise _engine.InputError(f"{key}: {error}; expected columns with one value for each client") from None
    # Only a named index counts. The engine rejects unnamed numbers that are out of order, which may be clients.
    is_shuffled = frame.index.dtype.kind in "iu" and not frame.index.is_monotonic_increasing
    text = frame.to_csv(index=frame.index.name is not None or is_shuffled, lineterminator="\n", float_format="%.16e")
    return topologies.stored([text], ".csv", key)


def _as_list(value: Any) -> Any:
    if hasattr(value, "tolist"):
        return value.tolist()
    return list(value) if isinstance(value, tuple) else value


def _rows_of(frame: Any) -> list[list[Any]]:
    """Returns the rows of a DataFrame with its labels, as a CSV file would have them."""
    cells = frame.astype(object).where(frame.notna(), "").to_numpy().tolist()
    rows = [[one if isinstance(one, (int, float)) else str(one) for one in row] for row in cells]
    index, columns = [str(one) for one in frame.index], [str(one) for one in frame.columns]
    if index == columns == [str(i) for i in range(len(index))] and frame.index.name is None:
        return rows
    is_numbered = frame.index.name is None and frame.index.dtype.kind in "iu"
    if is_numbered and not all(name.replace(".", "", 1).isdigit() for name in columns):
        # Rows that were reordered no longer match the columns by position, so they keep their index.
        is_matrix = len(index) == len(columns) and all(dtype.kind in "iuf" for dtype in frame.dtypes)
        if frame.index.is_monotonic_increasing or not is_matrix:
            return [columns, *rows]
    corner = frame.index.name if isinstance(frame.index.name, str) and frame.index.name else "region"
    return [[corner, *columns], *([label, *row] for label, row in zip(index, rows))]
