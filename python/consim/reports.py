"""Writes an HTML report of results."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Mapping

from consim import _engine
from consim._output._notes import warn_caller
from consim._result_arguments import Sources, label_pairs, some_paths_of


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
    _engine.report(some_paths_of(results), os.fspath(output), label_pairs(labels), bool(overwrite), warn_caller)
    return pathlib.Path(output)
