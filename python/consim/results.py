"""What a run has recorded, as people use it in Python."""

from __future__ import annotations

import contextlib
import errno
import os
import pathlib
import shutil
import time
import warnings
import weakref
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

import h5py
import numpy

from consim import _engine, state_dicts

TABLES = tuple(_engine.columns)
PATIENCE = 2.0  # seconds; a write takes a millisecond, but a busy computer may interrupt it

Value = TypeVar("Value")


def open_result(path: str | os.PathLike[str]) -> Result:
    """Opens a result file, also while it grows. Warns if incompatible numerics versions computed parts of the run."""
    if not os.path.exists(path):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), os.fspath(path))
    if note := _engine.mixed_numerics([os.fspath(path)]):
        warnings.warn(note, stacklevel=2)
    return Result(path)


class Result:
    """A run's tables and its averaged model. docs/result-file.md explains each column."""

    def __init__(
        self,
        path: str | os.PathLike[str],
        summary: dict[str, Any] | None = None,
        folder: str | None = None,
        model: Any = None,
    ) -> None:
        """`folder`: of a result that nobody has named, removed with this object. `model`: that was trained."""
        self.path = pathlib.Path(path)
        self.summary = summary or {}
        self._template = None if model is None else state_dicts.Template(model)
        if folder is not None:
            weakref.finalize(self, shutil.rmtree, folder, ignore_errors=True)

    def _read(self, take: Callable[[h5py.File], Value]) -> Value:
        def read() -> Value:
            with _open(self.path) as file:
                return take(file)

        return self._patiently(read)

    def _patiently(self, read: Callable[[], Value]) -> Value:
        """While a run writes to the file, others can't open it, or find half of what is there. Then they look again."""
        end, is_final = time.monotonic() + PATIENCE, False
        while True:
            try:
                return read()
            except FileNotFoundError:
                raise
            except Exception:
                if is_final or time.monotonic() > end:
                    raise
                is_final = self._has_ended()  # maybe just now: so the file is read once more
            if not is_final:
                time.sleep(0.01)

    def _has_ended(self) -> bool:
        try:
            with _open(self.path) as file:
                return bool(_attributes(file)["status"] != "running")
        except Exception:
            return False

    @property
    def attributes(self) -> dict[str, Any]:
        """What the file says of the run as a whole: its status, seed, steps, simulated seconds, …"""
        return self._read(_attributes)

    @property
    def status(self) -> str:
        """One of "running", "complete", "diverged", "failed", "interrupted", "killed" and "paused" (by halving)."""
        stored = str(self.attributes["status"])  # a killed run's file still says "running"
        if stored in ("running", "interrupted") and not _engine.writer_lives(str(self.path)):
            with contextlib.suppress(_engine.InputError):  # another run has just begun to replace it
                return _engine.status(str(self.path))
        return stored

    @property
    def simulated_seconds(self) -> float:
        """How long the cluster would have taken."""
        return float(self.attributes["simulated_seconds"])

    def table(self, name: str) -> Any:
        """A table as a pandas.DataFrame: "steps", "evaluations", "phases", "nodes" or "events"."""
        import pandas

        tables, columns = self._read(lambda file: _columns(file, name))
        if not columns:
            raise KeyError(f"{name}: {self.path} has {', '.join(tables)}")
        return pandas.DataFrame(columns)

    def dataset(self, name: str) -> Any:
        """A group of the file as an xarray.Dataset, with units and descriptions: "steps", "layers", "topology", …"""
        import xarray

        def read() -> Any:
            with _open(self.path) as file:
                rows = _whole_rows(file[name])
            with _source(self.path) as source, xarray.open_dataset(source, group=name, engine="h5netcdf") as data:
                return data.isel({dimension: slice(rows) for dimension in data.encoding["unlimited_dims"]}).load()

        return self._patiently(read)

    @property
    def steps(self) -> Any:
        """A row for each recorded step."""
        return self.table("steps")

    @property
    def evaluations(self) -> Any:
        """A row for each evaluation of the averaged model."""
        return self.table("evaluations")

    def state_dict(self) -> dict[str, Any]:
        """The average of the nodes' models, for load_state_dict.

        A file opened with consim.open_result holds only what training changes. Load it with strict=False if the model
        also has frozen parameters."""
        return state_dicts.of_model(self._stored_arrays(), self._template)

    def loss_state_dict(self) -> dict[str, Any]:
        """The averaged parameters and buffers that training changed in a loss module, such as an ArcFace head."""
        return state_dicts.of_loss(self._stored_arrays())

    def scenario_text(self) -> str:
        """The run's scenario as TOML, with all defaults."""
        return self._read(lambda file: str(file["scenario"][()], "utf-8"))

    def model_shapes(self) -> dict[str, tuple[int, ...]]:
        """The shape of each array of the stored model, also before the run has ended."""
        return self._read(lambda file: {name: file["model"][name].shape for name in _arrays(file["model"])})

    def _stored_arrays(self) -> dict[str, Any]:
        step, arrays = self._read(_model)
        if step is None:
            raise ValueError(f'{self.path} has no model; set output.models = "averaged"')
        if not step:
            raise ValueError(f"{self.path} has no model yet: the run stores it when it ends")
        return arrays

    def plot(self, y: str | None = None, x: str = "simulated_time", ax: Any = None, **style: Any) -> Any:
        """Draws a column of `evaluations` or `steps`, by default the test accuracy. Returns the Axes of matplotlib."""
        import matplotlib.pyplot

        table = self.evaluations
        column = y or ("test_accuracy" if table["test_accuracy"].notna().any() else "test_loss")
        table = table if column in table else self.steps
        if column not in table:
            raise KeyError(f"{column}: there are {', '.join([*self.evaluations, *table])}")
        ax = ax or matplotlib.pyplot.gca()
        seen = table[table[column].notna()]
        ax.plot(seen[x], seen[column], **style)
        ax.set_xlabel(x.replace("_", " ") + (" [s]" if x == "simulated_time" else ""))
        ax.set_ylabel(column.replace("_", " "))
        return ax

    def __repr__(self) -> str:
        return f"<consim.Result {self.path}: {self.status}, {self.simulated_seconds:.4g} simulated seconds>"

    def _repr_html_(self) -> str:
        from consim import display

        return display.summary(self)


def _source(path: pathlib.Path) -> contextlib.AbstractContextManager[Any]:
    """What HDF5 opens: the path, or a file object if the file system has no locks, since HDF5 doesn't lock that."""
    return contextlib.nullcontext(path) if _engine.supports_locks(str(path)) else path.open("rb", buffering=0)


@contextlib.contextmanager
def _open(path: pathlib.Path) -> Iterator[h5py.File]:
    with _source(path) as source, h5py.File(source, "r") as file:
        yield file


# These take each thing by its name, since h5py's items() has None for what it fails to read.


def _attributes(file: h5py.File) -> dict[str, Any]:
    values = {key: file.attrs[key] for key in file.attrs}
    return {key: value.decode() if isinstance(value, bytes) else value for key, value in values.items()}


def _columns(file: h5py.File, name: str) -> tuple[list[str], dict[str, Any]]:
    """The tables that there are, and the columns of one."""
    tables = [one for one in TABLES if one in file]
    if name not in tables:
        return tables, {}
    table, rows = file[name], _whole_rows(file[name])
    return tables, {key: table[key][:rows] for key in _engine.columns[name] if key in table}


def _whole_rows(group: h5py.Group) -> int | None:
    """A run at work may have written some columns first. None: nothing in the group grows."""
    members = [group[name] for name in group]
    growing = [one for one in members if isinstance(one, h5py.Dataset) and one.maxshape[:1] == (None,)]
    return min(map(len, growing), default=None)


def _model(file: h5py.File) -> tuple[int | None, dict[str, Any]]:
    """After which step it was stored, 0 for not yet, and its arrays."""
    if "model" not in file:
        return None, {}
    model = file["model"]
    return int(model.attrs["step"]), {name: numpy.asarray(model[name][()]) for name in _arrays(model)}


def _arrays(model: h5py.Group) -> list[str]:
    return [name for name in model if isinstance(model[name], h5py.Dataset) and not h5py.h5ds.is_scale(model[name].id)]
