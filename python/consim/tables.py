"""Compares results in a table."""

from __future__ import annotations

import contextlib
import pathlib
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from consim import _engine
from consim._output._notes import warn_caller
from consim._output.status import Status
from consim._result_arguments import Sources, distinct_values, label_pairs, paths_of, some_paths_of, text_of

if TYPE_CHECKING:
    import pandas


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
        options = [text_of("rows", rows), text_of("columns", columns), row, "csv" if format is None else str(format)]
        text, cells = _engine.tabulate(
            some_paths_of(results), distinct_values(values), options, label_pairs(labels), warn_caller
        )
        frame = pandas.DataFrame(list(cells.values()), index=pandas.Index(cells, name=rows or "run"))
        return _numeric(frame, frame.columns) if format is None else str(text)
    found = _engine.data_frame(paths_of(results), distinct_values(values), over_seeds)
    paths = [pathlib.Path(path) for path in found["paths"]]
    names = [path.stem for path in paths]
    if len(set(names)) < len(names):
        names = [f"{path.parent.name}/{path.stem}" for path in paths]
    intended = Status.COMPLETE, Status.PAUSED
    early = [f"{name} ({how})" for name, how in zip(names, found["statuses"]) if how not in intended]
    if early:
        some = "; ".join(early[:3])
        warn_caller(f"{len(early)} of {len(names)} rows are from incomplete runs: {some}")
    for note in found["notes"]:
        warn_caller(note)
    frame = pandas.DataFrame(found["rows"], index=None if over_seeds else pandas.Index(names, name="run"))
    frame = _numeric(frame, found["keys"])
    return frame.sort_values(found["keys"], ignore_index=True) if over_seeds else frame
