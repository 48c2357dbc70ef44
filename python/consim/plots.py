"""Draws results as a figure."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Iterable, Mapping, Sequence

from consim import _engine
from consim._output._notes import warn_caller
from consim._result_arguments import Sources, distinct_values, label_pairs, some_paths_of, text_of


def _span(name: str, ends: Iterable[float] | None) -> str:
    if ends is not None and (isinstance(ends, str) or not isinstance(ends, Iterable) or len(ends := list(ends)) != 2):
        raise _engine.InputError(f"{name}: found {ends!r}; expected a pair of numbers")
    return ":".join(map(str, ends or ()))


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
    request.results, request.values = some_paths_of(results), distinct_values(values)
    request.labels = label_pairs(labels)
    request.output, request.script = os.fspath(output or ""), os.fspath(script or "")
    request.against, request.columns = text_of("against", against), text_of("columns", columns)
    request.by = [text_of("by", key) for key in ([by] if isinstance(by, str) else by or ())]
    request.logarithmic, request.shown = text_of("log", log), _span("ylim", ylim)
    request.timeline, request.by_phase = _span("timeline", timeline), bool(by_phase)
    request.separate, request.wide, request.overwrite = bool(separate), bool(wide), bool(overwrite)
    return Figure(_engine.plot(request, warn_caller))
