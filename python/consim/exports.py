"""Converts results for other tools."""

from __future__ import annotations

import dataclasses
import operator
import os
import pathlib

from consim import _engine
from consim._output._notes import warn_caller
from consim._result_arguments import Source, Sources, path_of, some_paths_of


@dataclasses.dataclass(frozen=True)
class Export:
    """The output of `consim.export`.

    Attributes:
        paths: The model, the CSV files, the HDF5 file, the TensorBoard folders and the method, in this order.
        keys: The scenario keys that describe the runs in the HDF5 file.
        step: The step after which the exported model was stored; None if no model was exported.
        input_mean: The mean of each channel, if the exported model's inputs are (byte - mean) / deviation.
        input_deviation: The deviation of each channel.
    """

    paths: list[pathlib.Path]
    keys: list[str]
    step: int | None
    input_mean: list[float]
    input_deviation: list[float]


def export(
    results: Sources,
    *,
    csv: str | os.PathLike[str] | None = None,
    hdf5: str | os.PathLike[str] | None = None,
    tensorboard: str | os.PathLike[str] | None = None,
    model: str | os.PathLike[str] | None = None,
    pytorch: str | os.PathLike[str] | None = None,
    node: int | None = None,
    overwrite: bool = False,
) -> Export:
    """Exports results as CSV, HDF5 or TensorBoard logs, or a trained model or a method, like `consim export`.

    Args:
        results: `Result` objects, sweeps, result files, or folders of them. Skipped files cause a warning.
        csv: A folder in which each result gets a subfolder, named after its file, with steps.csv and other tables.
        hdf5: A file for the curves of all results in one table, for xarray or h5py.
        tensorboard: A folder in which each result gets a subfolder with its event file.
        model: A file for the trained model of one result: NAME.npz for arrays, or NAME.pt for a built-in model as
            TorchScript.
        pytorch: A file NAME.py that trains with the method of one result or scenario file under torchrun, without
            consim (docs/tutorial-cluster.md).
        node: Export this node's model instead of the averaged model. The run needs `output.models = "all"`.
        overwrite: Replace existing files.

    Returns:
        The paths that were written, and the normalization that the model's inputs need.

    Raises:
        InputError: No output is given, an output exists, a file isn't a result, the result has no such model, or its
            method can't be exported.

    Example:
        >>> done = consim.export(consim.run("quadratic-ring"), csv="tables", overwrite=True)
        >>> "steps.csv" in [path.name for path in done.paths]
        True
    """
    given = {"model": model, "csv": csv, "hdf5": hdf5, "tensorboard": tensorboard, "pytorch": pytorch}
    for name, one in given.items():
        if one is not None and not isinstance(one, (str, os.PathLike)):
            raise _engine.InputError(f"{name}: found {type(one).__name__}; expected the path to write to")
        if one == "":
            warn_caller(f"{name} has no effect, since it is empty; expected the path to write to")
    outputs = [os.fspath(one or "") for one in given.values()]
    node = None if node is None else operator.index(node)
    tables, logs, keys, step, mean, deviation = _engine.export(
        some_paths_of(results), outputs, node, bool(overwrite), warn_caller
    )
    paths = [pathlib.Path(one) for one in (model, *tables, hdf5, *logs, pytorch) if one]
    return Export(paths, keys, step if model else None, mean, deviation)


def trace(result: Source, output: str | os.PathLike[str], *, overwrite: bool = False) -> int:
    """Exports a timeline of node activity for Perfetto and chrome://tracing, like `consim trace`.

    Args:
        result: The `Result` or the result file of a run with `output.trace = true`.
        output: The JSON file to write.
        overwrite: Replace an existing file.

    Returns:
        The number of events that the run has recorded.

    Raises:
        InputError: The result has no trace, or the output exists.

    Example:
        >>> traced = consim.run("quadratic-ring", set={"output.trace": True, "run.steps": 5})
        >>> consim.trace(traced, "trace.json", overwrite=True) == len(traced.table("events"))
        True
    """
    return _engine.trace(path_of(result), os.fspath(output), bool(overwrite))
