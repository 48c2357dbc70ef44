"""Compares results in a table, in an HTML report, or key by key."""

from __future__ import annotations

import contextlib
import os
import pathlib
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Union

from consim import _engine
from consim._output._notes import warn_caller
from consim.results import Result

if TYPE_CHECKING:
    import pandas

Source = Union[Result, str, os.PathLike[str]]


def path_of(result: Source, argument: str = "result") -> str:
    if not isinstance(result, (Result, str, os.PathLike)):
        raise _engine.InputError(f"{argument}: found {type(result).__name__}; expected a consim.Result or a path")
    if isinstance(result, Result):  # messages show its path as given, unless the working directory has changed
        return os.fspath(result.path if result.path.absolute() == result._file else result._file)
    return os.fspath(result)


def paths_of(results: Source | Iterable[Source]) -> list[str]:
    if isinstance(results, (str, os.PathLike)) or not isinstance(results, Iterable):
        return [path_of(results, "results")]
    if isinstance(results, Mapping) and all(isinstance(one, Result) for one in results.values()):  # `Sweep.results`
        results = results.values()
    return [path_of(one, "results") for one in results]


def some_paths_of(results: Source | Iterable[Source]) -> list[str]:
    if not (paths := paths_of(results)):
        raise _engine.InputError("results: found an empty list; expected at least one result")
    return paths


def table(results: Source | Iterable[Source], *values: str, over_seeds: bool = False) -> pandas.DataFrame:
    """Compares results in a table. Warns about incomplete runs, skipped files and incompatible numerics versions.

    Args:
        results: `Result` objects, result files, or folders of them.
        *values: Quantities as for `consim table --value`, such as "test_accuracy", "steps/consensus_distance:max" or
            "simulated_time_with_average@test_accuracy>=80%". The default is the last test accuracy. A custom metric is
            "test_NAME", and a stored property of the graph is "topology.NAME", as in "topology.diameter".
        over_seeds: Group the runs that differ only in their seeds and names. A warning says so if the `consim table`
            command would separate them by name. A run that is in several files counts once.

    Returns:
        A pandas.DataFrame with a row for each run: the keys in which the scenarios differ, the values, and the status.
        With `over_seeds`, a row for each group: the keys, each value's mean and its sample standard deviation as
        "VALUE_std", and the number of complete "runs", which are the only ones that count.

    Raises:
        InputError: A file isn't a result, a folder has none, a quantity is unknown, or two copies of an averaged run
            disagree.

    Example:
        >>> _ = consim.sweep("quadratic-ring", axes={"seed": [1, 2]}, output_dir="seeds")
        >>> len(consim.table("seeds", "train_loss", "simulated_seconds"))
        2
    """
    import pandas

    for value in (value for value in values if not isinstance(value, str)):
        raise TypeError(f"values: found {type(value).__name__}; expected each quantity as an argument of its own")
    wanted = list(dict.fromkeys(values or ["test_accuracy"]))
    found = _engine.compare(paths_of(results), wanted, over_seeds)
    paths = [pathlib.Path(path) for path in found["paths"]]
    names = [path.stem for path in paths]
    if len(set(names)) < len(names):
        names = [f"{path.parent.name}/{path.stem}" for path in paths]
    early = [f"{name} ({how})" for name, how in zip(names, found["statuses"]) if how not in ("complete", "paused")]
    if early:
        some = "; ".join(early[:3])
        warn_caller(f"{len(early)} of {len(names)} rows are from incomplete runs: {some}")
    for note in found["notes"]:
        warn_caller(note)
    frame = pandas.DataFrame(found["rows"], index=None if over_seeds else pandas.Index(names, name="run"))
    for key in found["keys"]:
        with contextlib.suppress(ValueError, TypeError):  # a column of text
            frame[key] = pandas.to_numeric(frame[key])
    return frame.sort_values(found["keys"], ignore_index=True) if over_seeds else frame


def report(
    results: Source | Iterable[Source],
    output: str | os.PathLike[str],
    *,
    labels: Mapping[str, str] | None = None,
    overwrite: bool = False,
) -> pathlib.Path:
    """Writes an HTML report with interactive figures, like `consim report`. The page works offline.

    Args:
        results: `Result` objects, result files, or folders of them. Skipped files and duplicates cause a warning.
        output: The file to write, whose name ends in ".html".
        labels: New labels for curves, such as `{"dsgd": "D-SGD"}`. They also set the order of the curves.
        overwrite: Replace an existing file.

    Returns:
        The path of the report.

    Raises:
        InputError: A file isn't a result, no curve has one of the labels, or the output exists.

    Example:
        >>> consim.report(consim.run("quadratic-ring"), "report.html", overwrite=True).name
        'report.html'
    """
    if not isinstance(labels or {}, Mapping):
        raise _engine.InputError(f'labels: found {type(labels).__name__}; expected a dict, such as {{"dsgd": "D-SGD"}}')
    pairs = [f"{old}={new}" for old, new in (labels or {}).items()]
    _engine.report(some_paths_of(results), os.fspath(output), pairs, bool(overwrite), warn_caller)
    return pathlib.Path(output)


class Diff:
    """The differences between two runs, as returned by `consim.diff`. It prints like the `consim diff` command.

    Attributes:
        keys: The scenario keys that differ, as the index, with their values in the columns "first" and "second".
        rows: The first row in which each table of two results differs, with an entry for each column that does: its
            "table", "place" (such as "step 60"), "column", the values "first" and "second", and the number of
            "equal_rows" before it. If only the lengths differ, the column is "rows". All values are the texts that
            the command prints.
        same_trajectory: Whether the trajectory hashes are equal; None unless both are results.
    """

    def __init__(self, text: str, keys: pandas.DataFrame, rows: pandas.DataFrame, same_trajectory: bool | None) -> None:
        self._text, self.keys, self.rows, self.same_trajectory = text, keys, rows, same_trajectory

    def __repr__(self) -> str:
        return self._text.rstrip("\n")


def diff(first: Source, second: Source) -> Diff:
    """Finds the keys in which two runs differ, and the first step at which their results do, like `consim diff`.

    Args:
        first: A `Result`, a result file, a scenario file, or the name of an example.
        second: The one to compare it with. Incompatible numerics versions cause a warning.

    Returns:
        The differences.

    Raises:
        InputError: A file is neither a result nor a valid scenario.

    Example:
        >>> other = consim.run("quadratic-ring", set={"seed": 7})
        >>> consim.diff(consim.run("quadratic-ring"), other).keys.loc["seed", "second"]
        '7'
    """
    import pandas

    text, keys, rows, same_trajectory = _engine.diff(path_of(first, "first"), path_of(second, "second"), warn_caller)
    return Diff(
        text,
        pandas.DataFrame(keys, columns=["key", "first", "second"]).set_index("key"),
        pandas.DataFrame(rows, columns=["table", "place", "column", "first", "second", "equal_rows"]),
        same_trajectory,
    )
