"""Reads what resuming needs to know about stored runs."""

from __future__ import annotations

import contextlib
import functools
import os
import pathlib
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from consim import _engine, results
from consim._output.status import Status
from consim._resume.evidence import Signal
from consim._resume.identity import Identity, Labels
from consim._state import installed

_BY_METADATA = "installed"  # a signal that identities by the former rule of installed.py lack
_PILOT = re.compile(r"(.*)\.pilot-\d+\.h5")


class Run(NamedTuple):
    """A stored run. A killed one has the `status` "running"."""

    path: pathlib.Path
    labels: Labels
    params: Mapping[str, Any]
    status: str
    reason: str
    steps_done: int
    host_seconds: float
    numerics_version: int

    @property
    def has_ended(self) -> bool:
        return self.status in (Status.COMPLETE, Status.DIVERGED)


def read(path: pathlib.Path) -> Run | None:
    """Returns None if the file doesn't exist, or isn't a result; the engine reports what is wrong with it."""
    with contextlib.suppress(Exception):
        found = path.stat()
        return _read(pathlib.Path(os.path.abspath(path)), (found.st_ino, found.st_size, found.st_ctime_ns))
    return None


@functools.lru_cache(maxsize=4096)
def _read(path: pathlib.Path, state: tuple[int, ...]) -> Run:
    """Reads a file once for each `state`, since every sweep looks at all results in its folder."""
    text = (found := _engine.description_of(str(path)))[0]
    return Run(path, Labels(*_engine.labels_in(text)), _engine.params_of(text, "", {}), *found[1:])


def pilots_in(folder: pathlib.Path) -> dict[pathlib.Path, list[pathlib.Path]]:
    """Returns the results of pilots, by the output of the run that they serve."""
    found: dict[pathlib.Path, list[pathlib.Path]] = {}
    for path in sorted(folder.glob("*.pilot-*.h5")):
        if parts := _PILOT.fullmatch(path.name):
            found.setdefault(path.with_name(f"{parts[1]}.h5"), []).append(path)
    return found


def pilots_of(output: pathlib.Path) -> list[pathlib.Path]:
    return pilots_in(output.parent).get(output.with_name(f"{output.name.removesuffix('.h5')}.h5"), [])


def continued_by(options: _engine.RunOptions) -> list[pathlib.Path]:
    """Returns the results that a run with these options may continue, the nearest first."""
    resumed = [options.output, *pilots_of(options.output)] if options.resume else []
    return list(filter(os.path.exists, [*resumed, *options.begin_from]))


def with_their_rule(paths: Iterable[pathlib.Path]) -> contextlib.AbstractContextManager[None]:
    """Selects the rule for installed code that wrote these results, since it decides how a model's state is stored."""
    runs = filter(None, map(read, paths))
    is_former = any(any(one.labels) and _BY_METADATA not in one.labels.signals for one in runs)
    return installed.rules.using(former=True) if is_former else contextlib.nullcontext()


def as_executed(labels: Labels, options: _engine.RunOptions, machine: Signal) -> Labels:
    """Adds the signals that only the process which executes a run knows. Call it within `with_their_rule`."""
    signals = {key: one for key, one in labels.signals.items() if key != _BY_METADATA}
    earlier = {one.labels.signals.get("machine") for one in filter(None, map(read, continued_by(options)))}
    signals["machine"] = machine if earlier <= {machine} else Signal("several")
    return labels.with_signals(signals if installed.rules.is_former else {**signals, _BY_METADATA: Signal("metadata")})


def layouts(options: _engine.RunOptions) -> Iterator[dict[str, tuple[int, ...]]]:
    """Yields the arrays in the rows of each run that a run with these options may continue, the nearest first."""
    for path in continued_by(options):
        with contextlib.suppress(Exception):  # the engine reports what is wrong with the file
            result = results.Result(path)
            late = result._read(lambda file: [name for name, one in file["model"].items() if "late" in one.attrs])
            yield {name: shape for name, shape in result.model_shapes().items() if name not in late}


def began_before(numerics: int, options: _engine.RunOptions) -> bool:
    """Whether a build without this numerics version began the nearest run that these options may continue."""
    nearest = next(filter(None, map(read, continued_by(options))), None)
    return nearest is not None and results.Result(nearest.path).attributes.get("program_numerics", 0) < numerics


def notes_on_frozen(task: Any, result: str) -> list[str]:
    """Returns a note if the task's model may have other frozen parameters than the run, whose result lacks them."""
    frozen = [name for name, one in task.model.named_parameters() if not one.requires_grad]
    run = read(pathlib.Path(result)) if frozen else None
    known = run and run.labels.signals.get("frozen")
    if run is None or (known and known.matches(Identity(task, None, None, {}).labels.signals["frozen"])):
        return []
    return [
        f"model: it {'differs' if known else 'may differ'} from the run's, and the result doesn't store frozen "
        f"parameters such as {frozen[0]}, so the scores hold only if those are the same; to be sure, pass the model or "
        "the function that the run got"
    ]
