"""Compares results in a table, in a figure, in an HTML report, or key by key."""

from __future__ import annotations

import contextlib
import os
import pathlib
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Protocol, Union

from consim import _engine
from consim._output._notes import warn_caller
from consim.results import Result

if TYPE_CHECKING:
    import pandas


Source = Union[Result, str, os.PathLike[str]]
Sources = Union[Source, "_Sweep", Mapping[str, Result], Iterable[Union[Source, "_Sweep"]]]


class _Sweep(Protocol):
    """A `consim.Sweep`, whose module imports this one."""

    results: dict[str, Result]


def path_of(result: Source, argument: str = "result") -> str:
    if not isinstance(result, (Result, str, os.PathLike)):
        raise _engine.InputError(f"{argument}: found {type(result).__name__}; expected a consim.Result or a path")
    if isinstance(result, Result):  # messages show its path as given, unless the working directory has changed
        return os.fspath(result.path if result.path.absolute() == result._file else result._file)
    return os.fspath(result)


def paths_of(results: Sources) -> list[str]:
    found: Any = getattr(results, "results", results)  # a `Sweep`
    if isinstance(found, (str, os.PathLike)) or not isinstance(found, Iterable):
        return [path_of(found, "results")]
    if isinstance(found, Mapping) and all(isinstance(one, Result) for one in found.values()):
        found = found.values()
    return [path for one in found for path in paths_of(one)]


def some_paths_of(results: Sources) -> list[str]:
    if not (paths := paths_of(results)):
        raise _engine.InputError("results: found an empty list; expected at least one result")
    return paths


def _pairs(labels: Mapping[str, str] | None) -> list[str]:
    if not isinstance(labels or {}, Mapping):
        raise _engine.InputError(f'labels: found {type(labels).__name__}; expected a dict, such as {{"dsgd": "D-SGD"}}')
    return [f"{old}={new}" for old, new in (labels or {}).items()]


def _distinct(values: Sequence[str]) -> list[str]:
    for value in (value for value in values if not isinstance(value, str)):
        raise TypeError(f"values: found {type(value).__name__}; expected each quantity as an argument of its own")
    return list(dict.fromkeys(values))


def _text(name: str, value: object) -> str:
    if value is not None and not isinstance(value, str):
        raise _engine.InputError(f"{name}: found {type(value).__name__}; expected a string")
    return value or ""


def _span(name: str, ends: Iterable[float] | None) -> str:
    if ends is not None and (isinstance(ends, str) or not isinstance(ends, Iterable) or len(ends := list(ends)) != 2):
        raise _engine.InputError(f"{name}: found {ends!r}; expected a pair of numbers")
    return ":".join(map(str, ends or ()))


def _numeric(frame: pandas.DataFrame, columns: Iterable[str]) -> pandas.DataFrame:
    import pandas

    for column in columns:
        with contextlib.suppress(ValueError, TypeError):  # a column of text
            frame[column] = pandas.to_numeric(frame[column])
    return frame


def table(
    results: Sources,
    *values: str,
    over_seeds: bool = False,
    rows: str | None = None,
    columns: str | None = None,
    baseline: str | float | None = None,
    labels: Mapping[str, str] | None = None,
    format: str | None = None,
) -> pandas.DataFrame | str:
    """Compares results in a table. Warns about incomplete runs, skipped files and unfair comparisons.

    With `rows`, `columns`, `baseline`, `labels` or `format`, it is the table of the `consim table` command: its rows
    have labels, and its cells average over seeds.

    Args:
        results: `Result` objects, sweeps, result files, or folders of them.
        *values: Quantities as for `consim table --value`, such as "test_accuracy", "steps/consensus_distance:max" or
            "simulated_time_with_average@test_accuracy>=80%". The default is the last test accuracy, for which the
            command's table takes a loss if there is none. A custom metric is "test_NAME", and a stored property of the
            graph is "topology.NAME", as in "topology.diameter". A scenario key, such as a tuned
            "optimizer.learning_rate", shows its value.
        over_seeds: Group the runs that differ only in their seeds and names. A warning says so if the `consim table`
            command would separate them by name. A run that is in several files counts once.
        rows: A scenario key with one row per value. By default, each group of seeds is a row.
        columns: A scenario key with one column per value. It allows only one of `values`.
        baseline: The label of a row that the others are compared with, by a paired t-test over common seeds.
        labels: New labels for rows and columns, such as `{"dsgd": "D-SGD"}`. They also set the order of the rows.
        format: "text", "csv", "markdown" or "latex", to get a string instead of a DataFrame.

    Returns:
        A pandas.DataFrame with a row for each run: the keys in which the scenarios differ, the values, and the status.
        With `over_seeds`, a row for each group: the keys, each value's mean and its sample standard deviation as
        "VALUE_std", and the number of complete "runs", which are the only ones that count. The command's table has
        these columns without the keys, and the labels as its index. A baseline adds "VALUE_difference" and "VALUE_p".
        With `columns`, that key's values replace VALUE, and each has its own "VALUE_runs".

    Raises:
        InputError: A file isn't a result, a folder has none, a quantity, key or label is unknown, or two copies of an
            averaged run disagree.

    Example:
        >>> _ = consim.sweep("quadratic-ring", axes={"seed": [1, 2]}, output_dir="seeds")
        >>> len(consim.table("seeds", "train_loss", "simulated_seconds"))
        2
        >>> axes = {"topology.family": ["ring", "star"], "seed": [1, 2]}
        >>> graphs = consim.sweep("quadratic-ring", axes=axes, output_dir="graphs")
        >>> list(consim.table(graphs, "train_loss", baseline="ring").columns)
        ['train_loss', 'train_loss_std', 'train_loss_difference', 'train_loss_p', 'runs']
        >>> latex = consim.table(graphs, "optimizer.learning_rate", "train_loss", format="latex")
    """
    import pandas

    if any(option is not None for option in (rows, columns, baseline, labels, format)):
        row = "" if baseline is None else str(baseline)
        options = [_text("rows", rows), _text("columns", columns), row, "csv" if format is None else str(format)]
        text, cells = _engine.tabulate(some_paths_of(results), _distinct(values), options, _pairs(labels), warn_caller)
        frame = pandas.DataFrame(list(cells.values()), index=pandas.Index(cells, name=rows or "run"))
        return _numeric(frame, frame.columns) if format is None else str(text)
    found = _engine.data_frame(paths_of(results), _distinct(values), over_seeds)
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
    frame = _numeric(frame, found["keys"])
    return frame.sort_values(found["keys"], ignore_index=True) if over_seeds else frame


class Figure:
    """A figure of `consim.plot`, which a notebook shows.

    Attributes:
        svg: The figure as an SVG document.
    """

    def __init__(self, svg: str) -> None:
        self.svg = svg

    def save(self, path: str | os.PathLike[str], *, overwrite: bool = False) -> pathlib.Path:
        """Writes the figure to a file.

        Args:
            path: A name that ends in ".svg", ".pdf" or ".png".
            overwrite: Replace an existing file.

        Returns:
            The path.

        Raises:
            InputError: The name has another ending, or the file exists.

        Example:
            >>> consim.plot(consim.run("quadratic-ring")).save("loss.svg", overwrite=True).name
            'loss.svg'
        """
        _engine.write_figure(os.fspath(path), self.svg, bool(overwrite))
        return pathlib.Path(path)

    def _repr_svg_(self) -> str:
        return self.svg

    def __repr__(self) -> str:
        return "<consim.Figure; a notebook shows it, and save(path) writes it>"


def plot(
    results: Sources,
    *values: str,
    output: str | os.PathLike[str] | None = None,
    against: str | None = None,
    by: str | Sequence[str] | None = None,
    columns: str | None = None,
    labels: Mapping[str, str] | None = None,
    log: str | None = None,
    ylim: tuple[float, float] | None = None,
    by_phase: bool = False,
    timeline: tuple[int, int] | None = None,
    separate: bool = False,
    wide: bool = False,
    script: str | os.PathLike[str] | None = None,
    overwrite: bool = False,
) -> Figure:
    """Plots results as a figure for a paper, like `consim plot`. Warns about what the figure doesn't show.

    Runs that differ only in their seeds form one curve: their mean, with a band from the minimum to the maximum.

    Args:
        results: `Result` objects, sweeps, result files, or folders of them.
        *values: Quantities as for `consim.table`, each in its own row of panels. The default is the test metric, or
            else the loss.
        output: A file to write, whose name ends in ".svg", ".pdf" or ".png".
        against: The x axis: "epoch", "step", "round", "simulated_time", "bytes_sent", a scenario key or a quantity.
            The default is the epoch, or the step for scripts.
        by: One or more scenario keys with one curve per value. By default, all keys in which the runs differ.
        columns: A scenario key with one panel per value, side by side.
        labels: New labels for curves and panels, such as `{"dsgd": "D-SGD"}`. They also set the order of the curves.
        log: The logarithmic axes: "x", "y" or "xy".
        ylim: Plot only points in this range of y, such as `(80, 95)` for an accuracy in percent.
        by_phase: Plot the generalization gap, or the values, against each phase's consensus distance.
        timeline: Plot each node's activity from the first to the last of these steps, instead of curves. It needs a
            single result with `output.trace`.
        separate: Don't join results that continue one another through `workload.start_from`.
        wide: Use the width of a page (6.75 in) instead of a column.
        script: A Python file to write, which draws the figure with matplotlib.
        overwrite: Replace existing files.

    Returns:
        The figure.

    Raises:
        InputError: A file isn't a result, a quantity, key or label is unknown, no run has a value to plot, or an
            output exists.

    Example:
        >>> axes = {"topology.family": ["ring", "star"], "seed": [1, 2]}
        >>> graphs = consim.sweep("quadratic-ring", axes=axes, output_dir="graphs")
        >>> figure = consim.plot(graphs, "train_loss", against="simulated_time", output="time.svg", overwrite=True)
        >>> "simulated time" in figure.svg
        True
    """
    for name in (one for one in values if str(one).endswith((".svg", ".pdf", ".png"))):
        raise _engine.InputError(f'values: found "{name}"; pass the file to write as output=')
    request = _engine.FigureRequest()
    request.results, request.values, request.labels = some_paths_of(results), _distinct(values), _pairs(labels)
    request.output, request.script = os.fspath(output or ""), os.fspath(script or "")
    request.against, request.columns = _text("against", against), _text("columns", columns)
    request.by = [_text("by", key) for key in ([by] if isinstance(by, str) else by or ())]
    request.logarithmic, request.shown = _text("log", log), _span("ylim", ylim)
    request.timeline, request.by_phase = _span("timeline", timeline), bool(by_phase)
    request.separate, request.wide, request.overwrite = bool(separate), bool(wide), bool(overwrite)
    return Figure(_engine.plot(request, warn_caller))


def report(
    results: Sources,
    output: str | os.PathLike[str],
    *,
    labels: Mapping[str, str] | None = None,
    overwrite: bool = False,
) -> pathlib.Path:
    """Writes an HTML report with interactive figures, like `consim report`. The page works offline.

    Args:
        results: `Result` objects, sweeps, result files, or folders of them. Skipped files and copies cause a warning.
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
    _engine.report(some_paths_of(results), os.fspath(output), _pairs(labels), bool(overwrite), warn_caller)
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
