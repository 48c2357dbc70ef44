"""Checks and converts the arguments of the functions that read results."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Protocol, Union

from consim import _engine
from consim.results import Result

Source = Result | str | os.PathLike[str]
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


def label_pairs(labels: Mapping[str, str] | None) -> list[str]:
    if not isinstance(labels or {}, Mapping):
        raise _engine.InputError(f'labels: found {type(labels).__name__}; expected a dict, such as {{"dsgd": "D-SGD"}}')
    return [f"{old}={new}" for old, new in (labels or {}).items()]


def distinct_values(values: Sequence[str]) -> list[str]:
    for value in (value for value in values if not isinstance(value, str)):
        raise TypeError(f"values: found {type(value).__name__}; expected each quantity as an argument of its own")
    return list(dict.fromkeys(values))


def text_of(name: str, value: object) -> str:
    if value is not None and not isinstance(value, str):
        raise _engine.InputError(f"{name}: found {type(value).__name__}; expected a string")
    return value or ""
