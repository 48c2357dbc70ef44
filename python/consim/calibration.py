"""Fits the keys of a cluster to measured step times."""

from __future__ import annotations

import dataclasses
import numbers
import os
import re
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from consim import _engine, runs
from consim._questions import ask
from consim.results import Result
from consim.tables import _numeric

if TYPE_CHECKING:
    import pandas

_TABLE = "measured"  # names a DataFrame in messages


@dataclasses.dataclass(frozen=True, eq=False)
class Calibration:
    """The comparison of simulated and measured times, as returned by `consim.calibrate`.

    Attributes:
        values: The fitted value of each key, such as "16 Gbit/s".
        errors: The relative standard error of each fitted value; infinite if the measurements don't determine it.
        measurements: A row for each measurement, with the keys that vary, `measured_seconds`, `simulated_seconds`, and
            their `difference` relative to the measured time.
        scenario: The scenario with the fitted values, as a dict for `consim.run`.
        toml: That scenario as the text of a file, as `consim calibrate --output` writes it.
    """

    values: dict[str, str]
    errors: dict[str, float]
    measurements: pandas.DataFrame
    scenario: dict[str, Any] = dataclasses.field(repr=False)
    toml: str = dataclasses.field(repr=False)


def calibrate(
    scenario: runs.Scenario | Result,
    measured: str | os.PathLike[str] | pandas.DataFrame | pandas.Series | Mapping[str, Iterable[Any]] | None = None,
    *,
    fit: str | Iterable[str] = (),
    set: Mapping[str, Any] | None = None,
    **training: Any,
) -> Calibration:
    """Compares simulated and measured step times, and fits keys of the cluster to them, as `consim calibrate` does.

    The fit starts from the values in the scenario or its profiles, and minimizes relative errors. No model is trained.

    Args:
        scenario: A scenario as for `consim.run`. Without `measured`, it is the output of the probe, which
            `consim init probe.py` writes. The result's `scenario` then has only the table "cluster".
        measured: A table with a column of times, such as "step_seconds" or "step time (ms)", and a column for each
            scenario key that varies: a DataFrame, a dict of columns, or a CSV file. A named index counts as columns.
            It may also be a file with the output of `all_reduce_perf` from nccl-tests.
        fit: The keys of `[cluster]` to fit. By default, the times are only compared.
        set: Scenario keys to override.
        **training: A custom model with its loss, data and optimizer, as for `consim.validate`.

    Returns:
        The fitted values, their errors and the remaining differences.

    Raises:
        InputError: The scenario or the table is invalid, or a key can't be fitted.

    Example:
        >>> measured = {"topology.nodes": [4, 8, 16], "step_seconds": [0.0251, 0.0249, 0.0250]}
        >>> found = consim.calibrate("quadratic-ring", measured, fit="cluster.step_time", set={"run.steps": 10})
        >>> bool(found.measurements.difference.abs().max() < 0.01)
        True
    """
    import pandas

    keys = [fit] if isinstance(fit, str) else list(fit)
    if measured is None:
        if keys or set or training or not isinstance(scenario, (str, os.PathLike)):
            raise _engine.InputError("measured: is missing; only the output of the probe needs no other argument")
        found = _engine.probed_cluster(os.fspath(scenario))
    elif isinstance(measured, (str, os.PathLike)):
        found = ask(_engine.calibrate, scenario, set, training, os.fspath(measured), None, keys)
    else:
        if isinstance(measured, Mapping) and all(isinstance(one, numbers.Real) for one in measured.values()):
            example = '{"topology.nodes": [4, 8], "step_seconds": [0.12, 0.14]}'
            raise _engine.InputError(f"measured: found single numbers; expected columns, such as {example}")
        frame = pandas.DataFrame(measured)
        try:
            found = ask(_engine.calibrate, scenario, set, training, _TABLE, _as_csv(frame), keys)
        except _engine.InputError as error:
            raise _engine.InputError(_with_row_labels(str(error), frame)) from None
    table = pandas.DataFrame([dict(one.split("=", 1) for one in overrides) for overrides, _, _ in found["rows"]])
    table = _numeric(table, table.columns)
    times = [(seconds, seconds * (1 + difference), difference) for _, seconds, difference in found["rows"]]
    table[["measured_seconds", "simulated_seconds", "difference"]] = times
    values = {key: value for key, value, _ in found["keys"]}
    errors = {key: error for key, _, error in found["keys"]}
    return Calibration(values, errors, table, found["scenario"], found["toml"])


def _as_csv(frame: pandas.DataFrame) -> str:
    levels = [name for name in frame.index.names if name is not None and name not in frame]
    frame = frame.reset_index(levels) if levels else frame.copy()
    for name in frame.select_dtypes(["bool", "boolean"]):
        frame[name] = frame[name].map({True: "true", False: "false"})  # as in TOML
    return str(frame.to_csv(index=False))


def _with_row_labels(message: str, frame: pandas.DataFrame) -> str:
    """Replaces a position in the text of `_as_csv` by the label of the row."""
    place = re.match(rf"{_TABLE}:(\d+):\d+", message)
    if place is None:
        return message
    row = int(place[1]) - 2
    return _TABLE + (f", row {frame.index[row]}" if 0 <= row < len(frame) else "") + message[place.end() :]
