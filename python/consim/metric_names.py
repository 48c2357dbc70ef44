"""The spellings of custom metrics: the metric "f1" is `test_f1` in a DataFrame, and `test[f1]` in a file."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from consim import _engine

# The columns of /metrics, and their names in `Result.evaluations`.
COLUMNS = {"test": "test_{}", **{f"local_test_{how}": f"local_test_{{}}_{how}" for how in ("mean", "min", "max")}}
LOGGED = {"test": "{}", "local_test_min": "{}_min", "local_test_max": "{}_max"}  # for the values of `consim.log`


def check(name: Any) -> None:
    """Raises InputError unless a metric can have this name."""
    if not isinstance(name, str) or not re.fullmatch(r"[A-Za-z][A-Za-z0-9_]{0,39}", name):
        raise _engine.InputError(f"metrics: found the name {name!r}; expected up to 40 letters, digits and underscores")
    if f"test_{name}" in _engine.columns["evaluations"]:
        raise _engine.InputError(
            f'metrics: consim measures test_{name} itself; choose another name, such as "my_{name}"'
        )


def columns(names: Sequence[str], values: Mapping[str, Any], forms: Mapping[str, str] = COLUMNS) -> dict[str, Any]:
    """Gives each metric its own columns. `values[column][k]` belongs to the k-th metric."""
    found = {form.format(name): values[key][k] for k, name in enumerate(names) for key, form in forms.items()}
    return {**found, **{forms["test"].format(name): values["test"][k] for k, name in enumerate(names)}}


def as_quantity(text: str, names: Sequence[str]) -> str:
    """Respells the metrics in a quantity for the engine: "test_f1:max" becomes "test[f1]:max"."""
    spellings = {form.format(name): f"{key}[{name}]" for name in names for key, form in COLUMNS.items()}
    return re.sub(r"\w+", lambda word: spellings.get(word[0], word[0]), text)
