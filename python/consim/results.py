"""Reads result files as DataFrames, xarray datasets and state dicts."""

from __future__ import annotations

import collections
import contextlib
import errno
import operator
import os
import pathlib
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, TypeVar

import h5py
import numpy

from consim import _engine
from consim._output import display, metric_names, state_dicts
from consim._output._notes import warn_caller
from consim._output._result_file import opened as _open
from consim._output._result_file import repaired_copy as _repaired_copy
from consim._output._result_file import source as _source
from consim._output.status import Status
from consim._output.temporary import TemporaryFolder
from consim.explanations import Explanation

if TYPE_CHECKING:
    import pandas
    import xarray
    from matplotlib.axes import Axes
    from torch import Tensor, nn

TABLES = tuple(_engine.columns)
PATIENCE = 2.0  # seconds to retry a read; a write takes a millisecond, but a busy machine may suspend the writer

Value = TypeVar("Value")


def open_result(path: str | os.PathLike[str]) -> Result:
    """Opens a result file, even while its run is still writing to it.

    Warns if parts of the run were computed by incompatible numerics versions.

    Args:
        path: The HDF5 file that `consim.run` or the `consim` command wrote.

    Returns:
        A view of the file. Each access reads the file again, so it shows the run's current state.

    Raises:
        FileNotFoundError: The file doesn't exist.

    Example:
        >>> _ = consim.run("quadratic-ring", output="ring.h5", overwrite=True)
        >>> consim.open_result("ring.h5").status
        'complete'
    """
    if not os.path.exists(path):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), os.fspath(path))
    if note := _engine.mixed_numerics([os.fspath(path)]):
        warn_caller(note)
    return Result(path)


class Result:
    """The tables and the averaged model of one run, as returned by `consim.run` and `consim.open_result`.

    docs/result-file.md describes every table and column.

    A result can be copied, pickled and returned from a process pool. Its pickle names the file. If the file is
    temporary, the pickle holds its contents instead, and the loaded result has a temporary file of its own. A temporary
    file is deleted with the last copy of the result in the process that made it, so keep one while a fork reads it.

    Attributes:
        path: The result file, as it was given. The result keeps reading that file if the working directory changes.
        summary: The summary of a run that `consim.run` has just finished; empty for an opened file.

    Example:
        >>> result = consim.run("quadratic-ring")
        >>> distance = result.steps.set_index("step")["consensus_distance"]
    """

    _directory = pathlib.Path()  # the working directory to which `path` is relative
    _folder: TemporaryFolder | None = None

    def __init__(
        self,
        path: str | os.PathLike[str],
        summary: dict[str, Any] | None = None,
        folder: str | None = None,
        model: nn.Module | None = None,
        directory: str | None = None,
    ) -> None:
        # `folder` holds a temporary result and is deleted with this object. `model` is the custom model, if any.
        self.path = pathlib.Path(path)
        if not self.path.is_absolute():
            self._directory = pathlib.Path(directory or os.getcwd())
        self.summary = summary or {}
        self._template = None if model is None else state_dicts.Template(model)
        if folder is not None:
            self._folder = TemporaryFolder(folder)

    @property
    def _file(self) -> pathlib.Path:
        """The path of the result file from any working directory."""
        return self._directory / self.path

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_former_folder": self._folder and self._folder.path}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        former = vars(self).pop("_former_folder", None)
        if self._folder and self._folder.path != former and self._file.parent == former:
            self.path = self._folder.path / self.path.name
            self.summary = {**self.summary, "output": str(self.path)}

    def _read(self, take: Callable[[h5py.File], Value]) -> Value:
        def read(path: pathlib.Path) -> Value:
            with _open(path) as file:
                return take(file)

        return self._with_retries(read)

    def _with_retries(self, read: Callable[[pathlib.Path], Value]) -> Value:
        """Repeats a read that fails because the run is writing: the file may then be locked or incomplete."""
        end, is_final, may_repair = time.monotonic() + PATIENCE, False, True
        while True:
            try:
                return read(self._file)
            except (FileNotFoundError, _engine.InputError):
                raise
            except Exception as error:
                if is_final:
                    raise
                is_abandoned = _engine.supports_locks(str(self._file)) and not _engine.writer_lives(str(self._file))
                is_late = time.monotonic() > end
                if may_repair and isinstance(error, (OSError, RuntimeError)) and (is_abandoned or is_late):
                    may_repair = False
                    with contextlib.suppress(_engine.InputError), _repaired_copy(self._file) as copy:
                        return read(copy)
                if is_late:
                    raise
                is_final = self._has_ended()  # it may have just ended, so read once more
            if not is_final:
                time.sleep(0.01)

    def _has_ended(self) -> bool:
        try:
            with _open(self._file) as file:
                return bool(_attributes(file)["status"] != Status.RUNNING)
        except Exception:
            return False

    @property
    def attributes(self) -> dict[str, Any]:
        """The file's attributes, such as `status`, `seed`, `steps_done` and `simulated_seconds`."""
        return self._read(_attributes)

    @property
    def status(self) -> str:
        """The run's status: "running", "complete", "diverged", "failed", "interrupted", "killed" or "paused".

        Successive halving pauses the trials that it eliminates.
        """
        stored = str(self.attributes["status"])  # a killed run's file still says "running"
        if stored in (Status.RUNNING, Status.INTERRUPTED) and not _engine.writer_lives(str(self._file)):
            with contextlib.suppress(_engine.InputError):  # another run has just begun to replace it
                return _engine.status(str(self._file))
        return stored

    @property
    def simulated_seconds(self) -> float:
        """The duration of the run on the simulated cluster, in seconds."""
        return float(self.attributes["simulated_seconds"])

    def proxy_keys(self) -> dict[str, str]:
        """Returns the keys with which a small model takes this run's time per step and sends messages of its size.

        For a launched script, all its ranks together stand for one node of the proxy. Its step time then includes
        their communication, and is the median over all steps but the first. The last step lasts until the ranks exit,
        so it counts only in a run of two steps. For other runs, the step time is the mean compute time.

        Returns:
            `cluster.step_time` and `cluster.message_size`, for the argument `set` of `run` or `launch`.

        Raises:
            InputError: The run has too few steps, or doesn't know the size of its model.

        Example:
            >>> cluster = {"cluster.step_time": "3 s", "cluster.message_size": "16 GB"}
            >>> timed = consim.run("quadratic-ring", set={**cluster, "run.timing_only": True})
            >>> timed.proxy_keys()
            {'cluster.step_time': '3 s', 'cluster.message_size': '16000000000 B'}
        """
        nodes, steps = self.table("nodes"), self.steps
        size = int(self._read(lambda file: file["work/message_bytes"][()]))
        if "\n[script]\n" in self.scenario_text():
            seconds = (steps["simulated_time"].diff() / steps["step"].diff()).to_numpy()[1 : max(2, len(steps) - 1)]
        else:
            seconds = numpy.array([nodes["compute_seconds"].sum() / max(1, nodes["steps"].sum())])
        if not (size and len(seconds) and seconds.all()):
            cause = "it has fewer than two steps" if size else "its model is sharded without DTensors, as with FSDP1"
            raise _engine.InputError(f"{self.path}: {cause}; set cluster.step_time and cluster.message_size yourself")
        return {"cluster.step_time": f"{numpy.median(seconds):.9g} s", "cluster.message_size": f"{size} B"}

    def explain(self, what_if: bool = False) -> Explanation:
        """Divides the run's simulated time among the nodes and links on its critical path.

        Args:
            what_if: Whether to time the run again without each of its largest causes. Nothing is trained.

        Returns:
            The parts of the critical path, and the traffic on each link.

        Raises:
            InputError: The result has no critical path, for example because the run hasn't ended. With `what_if`, also
                for a launched script or a custom algorithm.

        Example:
            >>> saved = consim.run("quadratic-ring").explain(what_if=True).what_if["saved_seconds"]
        """
        return Explanation(*_engine.explain(str(self._file), what_if))

    def table(self, name: str) -> pandas.DataFrame:
        """Reads a table of the result file.

        Args:
            name: One of "steps", "evaluations", "phases", "nodes", "clients", "events", "links", "critical_path" and
                "timeline".

        Returns:
            The rows that have been written so far.

        Raises:
            KeyError: The file has no such table.

        Example:
            >>> nodes = consim.run("quadratic-ring").table("nodes")
        """
        import pandas

        tables, columns = self._read(lambda file: _columns(file, name))
        if not columns:
            how = '; for this one, evaluate local models, with run.evaluate_clients = "all"'
            advice = how if name == "clients" else ""
            raise KeyError(f"{name}: {self.path} has no such table; expected one of {', '.join(tables)}{advice}")
        return pandas.DataFrame(columns)

    def sampled_clients(self) -> pandas.DataFrame:
        """Reads which clients have taken part.

        Returns:
            The client of each node (columns) in each round that has begun (rows), indexed by the round's first step.

        Raises:
            KeyError: The file lists no rounds, for example because the run has no more clients than nodes.

        Example:
            >>> result = consim.run("quadratic-ring", set={"cluster.clients": 100, "run.steps": 10})
            >>> rounds_by_client = result.sampled_clients().stack().value_counts()
        """
        import pandas

        def read(file: h5py.File) -> pandas.DataFrame | None:
            if "rounds" not in file:
                return None
            steps = pandas.Index(file["rounds/step"][:], name="step")
            planned = pandas.DataFrame(file["rounds/client"][:], steps).rename_axis(columns="node")
            return planned[steps < file.attrs["steps_done"]]

        if (clients := self._read(read)) is None:
            raise KeyError(f"{self.path} lists no sampled clients; expected a run with cluster.clients above its nodes")
        return clients

    def dataset(self, name: str) -> xarray.Dataset:
        """Reads a group of the result file with its units and descriptions. Requires xarray and h5netcdf.

        Args:
            name: The group, such as "steps", "layers" or "topology".

        Returns:
            The group's arrays, loaded into memory.

        Raises:
            KeyError: The file has no such group.

        Example:
            >>> units = consim.run("quadratic-ring").dataset("steps")["simulated_time"].units
        """
        import xarray

        def read(path: pathlib.Path) -> Any:
            with _open(path) as file:
                rows = _whole_rows(file[name])
            with _source(path) as source, xarray.open_dataset(source, group=name, engine="h5netcdf") as data:
                return data.isel({dimension: slice(rows) for dimension in data.encoding["unlimited_dims"]}).load()

        return self._with_retries(read)

    @property
    def steps(self) -> pandas.DataFrame:
        """The table with one row per recorded step: loss, consensus distance, traffic and simulated time.

        Each value that a custom model's steps return or pass to `consim.log` has a column too: its mean over the nodes.
        """
        return self.table("steps")

    @property
    def evaluations(self) -> pandas.DataFrame:
        """The table with one row per evaluation of the averaged model, including the custom metrics."""
        return self.table("evaluations")

    @property
    def metrics(self) -> list[str]:
        """The names of the run's custom or logged metrics."""
        return self._read(_metrics)

    @property
    def notes(self) -> list[str]:
        """The caveats that the run has reported, such as a key without effect or an assumption about an input file."""
        notes = self._read(_notes)
        return _engine.notes(str(self._file)) if notes is None else notes

    def state_dict(self, node: int | None = None, *, client: int | None = None) -> dict[str, Tensor]:
        """Returns the average of the nodes' final models, or that of one node or client, for `load_state_dict`.

        A file opened with `consim.open_result` holds only the tensors that training changes. Load them with
        `strict=False` if the model also has frozen parameters.

        Args:
            node: The number of a node, from 0. The run needs `output.models = "all"`.
            client: The number of a client, from 0, which needs that key too. With client sampling, its personal model
                is the averaged model with the client's private state (`cluster.client_state`), which has its initial
                values if the client was never sampled. Otherwise it is the model of node `client`.

        Raises:
            ValueError: The run hasn't ended yet, has no such node or client, or doesn't store the model (see
                `output.models`).
        """
        return state_dicts.of_model(self._stored_arrays(node, client), self._template)

    def loss_state_dict(self, node: int | None = None, *, client: int | None = None) -> dict[str, Tensor]:
        """Like `state_dict`, for the parameters and buffers of a trained loss module, such as an ArcFace head."""
        return state_dicts.of_loss(self._stored_arrays(node, client))

    def scenario_text(self) -> str:
        """Returns the run's scenario as TOML, with all defaults filled in."""
        return self._read(lambda file: str(file["scenario"][()], "utf-8"))

    def model_shapes(self) -> dict[str, tuple[int, ...]]:
        """Returns the shape of each tensor of the stored model, by name. Works before the run has ended."""
        return self._read(lambda file: {name: file["model"][name].shape for name in _arrays(file["model"])})

    def _personal_arrays(self, client: int) -> dict[str, Any]:
        nodes, clients = self._read(_stored_nodes), self._read(_clients)
        if nodes == 0:
            raise ValueError(f'{self.path} has no models of single clients; set output.models = "all"')
        if not 0 <= client < max(nodes, clients):
            raise ValueError(f"client: found {client}; expected 0 to {max(nodes, clients) - 1}")
        if clients <= nodes:
            return self._stored_arrays(client)
        averaged = self._stored_arrays(None)
        if (private := self._read(lambda file: _private_arrays(file, client))) is None:
            raise ValueError(f"{self.path} is from an earlier version, which stored no models of clients; run it again")
        return state_dicts.personal(averaged, private)

    def _stored_arrays(self, node: int | None, client: int | None = None) -> dict[str, Any]:
        if client is not None:
            if node is not None:
                raise ValueError("found both node and client; expected at most one of them")
            return self._personal_arrays(operator.index(client))
        if node is not None:
            node, nodes = operator.index(node), self._read(_stored_nodes)
            if nodes == 0:
                raise ValueError(f'{self.path} has no models of single nodes; set output.models = "all"')
            if not 0 <= node < nodes:
                raise ValueError(f"node: found {node}; expected 0 to {nodes - 1}")
        step, arrays = self._read(lambda file: _model(file, node))
        if step is None:
            raise ValueError(f'{self.path} has no model; set output.models = "averaged"')
        if not step and self.status in (Status.DIVERGED, Status.FAILED):
            raise ValueError(f"{self.path} has no model, since the run {self.status}")
        if not step:
            raise ValueError(f"{self.path} has no model yet: the run stores it when it ends")
        return arrays

    def plot(self, y: str | None = None, x: str = "simulated_time", ax: Axes | None = None, **style: Any) -> Axes:
        """Plots a column of `evaluations` or `steps` with Matplotlib.

        Curves on the same axes differ in line style or marker as well as color, unless you choose either yourself.
        An accuracy is plotted as a fraction, with ticks in percent; changing the axis's scale resets these ticks.

        Args:
            y: A column or metric; by default the test accuracy, or the test loss if there is no accuracy.
            x: The column for the horizontal axis, such as "step", "epoch" or "round".
            ax: The axes to draw on; by default the current ones.
            **style: Arguments for `Axes.plot`, such as `label`.

        Returns:
            The axes.

        Raises:
            KeyError: Neither table has the column.

        Example:
            >>> ax = consim.run("quadratic-ring").plot("consensus_distance", x="step")
        """
        import matplotlib.pyplot

        from consim._output import axes

        table = self.evaluations
        column = y or ("test_accuracy" if table["test_accuracy"].notna().any() else "test_loss")
        column, x = (metric_names.column_of(name, table) for name in (column, x))
        if y is None and not table[column].notna().any():  # a launched script needn't evaluate
            column = "train_loss"
        if column not in table or (not table[column].notna().any() and column in self.steps):
            table = self.steps
        if column not in table:
            raise KeyError(f"{column}: no such column exists; use one of {', '.join([*self.evaluations, *table])}")
        if x == "round" and not (x in table and table[x].notna().any()):
            raise KeyError(f"round: {self.path} doesn't count rounds; use step or simulated_time")
        ax = ax or matplotlib.pyplot.gca()
        seen = table[table[column].notna()]
        (line,) = ax.plot(seen[x], seen[column], **_distinct_style(len(ax.lines), style))
        axes.label(ax.xaxis, x)
        axes.label(ax.yaxis, column)
        if isinstance(ax.yaxis.get_major_formatter(), axes.PercentTicks):
            line.sticky_edges.y.append(1)  # the margin ends at 100 %
        return ax

    def __repr__(self) -> str:
        return f"<consim.Result {self.path}: {self.status}, {self.simulated_seconds:.4g} simulated seconds>"

    def _repr_html_(self) -> str:
        return display.summary(self.status, self.attributes, self.evaluations, self.metrics, self.notes)


def _distinct_style(index: int, style: dict[str, Any]) -> dict[str, Any]:
    """Adds a line style and a marker for the curve with this index, unless the call or the style sheet sets one."""
    import matplotlib

    chosen = {*style, *matplotlib.rcParams["axes.prop_cycle"].keys}
    if index == 0 or chosen & {"linestyle", "ls", "dashes", "marker"}:
        return style
    own: dict[str, Any] = {"linestyle": ("-", "--", ":", "-.")[index % 4]}
    if index >= 4:
        own.update(marker="os^DvPX"[(index - 4) % 7], markevery=0.15)
    return {**own, **style}


# These functions look members up by name, because h5py's items() silently yields None for those that it can't read.


def _attributes(file: h5py.File) -> dict[str, Any]:
    values = {key: file.attrs[key] for key in file.attrs}
    return {key: value.decode() if isinstance(value, bytes) else value for key, value in values.items()}


def _columns(file: h5py.File, name: str) -> tuple[list[str], dict[str, Any]]:
    """Returns the names of the file's tables, and the columns of table `name`."""
    tables = [one for one in TABLES if one in file]
    if name not in tables:
        return tables, {}
    table, rows = file[name], _whole_rows(file[name])
    columns = {key: _readable(table[key])[:rows] for key in _engine.columns[name] if key in table}
    if (group := {"steps": "step_values", "evaluations": "evaluation_values"}.get(name)) and group in file:
        columns = {**columns, **_step_values(file[group], columns["step"]), **columns}
    if name == "clients" and "local_test" in columns:
        columns.update(zip((f"local_test_{one}" for one in _metrics(file)), columns.pop("local_test").T))
    if name == "evaluations" and "metrics" in file:  # they are written first
        values = {key: file["metrics"][key][:rows].T for key in metric_names.COLUMNS if key in file["metrics"]}
        forms = metric_names.LOGGED if b"\n[script]\n" in file["scenario"][()] else metric_names.COLUMNS
        columns.update(metric_names.columns(_metrics(file), values, forms))
    return tables, columns


def _readable(column: h5py.Dataset) -> Any:
    """Returns the column, or a view that reads its text as strings instead of bytes."""
    return column.asstr("utf-8", "replace") if h5py.check_string_dtype(column.dtype) else column


def _step_values(table: h5py.Group, steps: numpy.ndarray) -> dict[str, numpy.ndarray]:
    """Returns a column for each name, with NaN in the steps that haven't reported it."""
    rows = _whole_rows(table)
    at, names, values = (table[key][:rows] for key in ("step", "name", "value"))
    is_written = numpy.isin(at, steps)  # values are written before the row of their step
    columns: dict[bytes, numpy.ndarray] = collections.defaultdict(lambda: numpy.full(len(steps), numpy.nan))
    for row, name, value in zip(numpy.searchsorted(steps, at[is_written]), names[is_written], values[is_written]):
        columns[name][row] = value
    return {name.decode(): column for name, column in columns.items()}


def _notes(file: h5py.File) -> list[str] | None:
    """Returns the lines of /notes, if the file has it. A line without its end is still being written."""
    if "notes" not in file:
        return None
    return [line.decode(errors="replace") for line in bytes(file["notes"][:]).split(b"\n")[:-1] if line]


def _metrics(file: h5py.File) -> list[str]:
    return [name.decode() for name in file["metrics"]["name"][()]] if "metrics" in file else []


def _whole_rows(group: h5py.Group) -> int | None:
    """Returns the number of rows that all columns have, or None if the group has no growing column."""
    members = [group[name] for name in group]
    growing = [one for one in members if isinstance(one, h5py.Dataset) and one.maxshape[:1] == (None,)]
    return min(map(len, growing), default=None)


def _model(file: h5py.File, node: int | None) -> tuple[int | None, dict[str, Any]]:
    """Returns the step at which the models were stored (0: not yet; None: never), and the arrays of one."""
    if "model" not in file:
        return None, {}
    group, index = (file["model"], ()) if node is None else (file["node_models"], node)
    return int(file["model"].attrs["step"]), {
        name: numpy.asarray(group[name][index]) for name in _arrays(file["model"])
    }


def _clients(file: h5py.File) -> int:
    """Returns `cluster.clients`, or 0 if it isn't set."""
    if "client_models" in file:
        return int(file["client_models"].attrs["clients"])
    return _engine.clients_in(file["scenario"][()].decode())


def _private_arrays(file: h5py.File, client: int) -> dict[str, Any] | None:
    """Returns None without /client_models. The first row is that of the clients that haven't trained."""
    if "client_models" not in file:
        return None
    group = file["client_models"]
    row = int((group["(client)"][:] == client).argmax()) if "(client)" in group else 0
    return {name: numpy.asarray(group[name][row]) for name in _arrays(group)}


def _stored_nodes(file: h5py.File) -> int:
    return len(file["node_models"][_arrays(file["model"])[0]]) if "node_models" in file else 0


def _arrays(model: h5py.Group) -> list[str]:
    return [name for name in model if isinstance(model[name], h5py.Dataset) and not h5py.h5ds.is_scale(model[name].id)]
