"""The spellings of custom metrics: the metric "f1" is `test_f1` in a DataFrame, and `test[f1]` in a file.

sim/results/metric_columns.h has the same names for the engine.
"""

from __future__ import annotations

import collections
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from consim import _engine

# The columns of /metrics, and their names in `Result.evaluations`.
COLUMNS = {"test": "test_{}", **{f"local_test_{how}": f"local_test_{{}}_{how}" for how in ("mean", "min", "max")}}
COLUMNS["local_test_weighted"] = "local_test_{}_weighted"
LOGGED = {"test": "{}", "local_test_min": "{}_min", "local_test_max": "{}_max"}  # for the values of `consim.log`
MAX_LENGTH = 250
_TOTALS = ("steps_done", "simulated_seconds", "host_seconds", "seed")


def check_text(name: Any, source: str) -> None:
    """Raises InputError unless the name can be shown on one line, and can't be taken for an index."""
    is_text = isinstance(name, str) and name.isprintable() and len(name) <= MAX_LENGTH
    if not is_text or not name.strip() or name.isdecimal():
        raise _engine.InputError(
            f"{source}: found the name {name!r}; expected 1 to {MAX_LENGTH} printable characters, not only digits"
        )


def underscored(name: str) -> str:
    """Returns a logged name in the spelling of the built-in columns: `test_loss` for "test/loss"."""
    return re.sub(r"[/. -]", "_", name)


def aliases(names: Collection[str]) -> dict[str, str]:
    """Maps the underscored spellings that are unambiguous to their names."""
    counts = collections.Counter(map(underscored, names))
    return {alias: name for name in names if (alias := underscored(name)) != name and counts[alias] == 1}


def is_built_in(name: str) -> bool:
    """Returns whether a table of results has a column of this name without any custom metrics."""
    tables = ("evaluations", "steps", "phases", "nodes")
    return name in _TOTALS or any(name in _engine.columns[table] for table in tables)


def column_of(name: str, known: Iterable[str]) -> str:
    """Returns the column of the evaluations that a metric's own name refers to, or else the name."""
    own = [] if is_built_in(name) else [one for one in known if not is_built_in(one)]
    found = _engine.find_metric(own, f"test_{name}" if name not in own and f"test_{name}" in own else name)
    return name if found is None else own[found]


def check(name: Any) -> None:
    """Raises InputError unless a custom metric can have this name."""
    check_text(name, "metrics")
    if f"test_{name}" in _engine.columns["evaluations"]:
        raise _engine.InputError(
            f'metrics: consim measures test_{name} itself; choose another name, such as "my_{name}"'
        )


def columns(names: Sequence[str], values: Mapping[str, Any], forms: Mapping[str, str] = COLUMNS) -> dict[str, Any]:
    """Gives each metric its own columns. `values[column][k]` belongs to the k-th metric."""
    forms = {key: form for key, form in forms.items() if key in values}  # some columns are optional
    found = {form.format(name): values[key][k] for k, name in enumerate(names) for key, form in forms.items()}
    return {**found, **{forms["test"].format(name): values["test"][k] for k, name in enumerate(names)}}


def as_quantity(text: str, names: Sequence[str]) -> str:
    """Respells custom metrics for a sweep that has no results yet: "f1:max" and "test_f1:max" become "test[f1]:max"."""
    spellings = {name: f"test[{name}]" for name in names if not is_built_in(name)}
    spellings.update({form.format(name): f"{key}[{name}]" for name in names for key, form in COLUMNS.items()})
    spellings.update({one: one for one in spellings.values()})
    longest_first = "|".join(map(re.escape, sorted(spellings, key=len, reverse=True)))
    return re.sub(rf"(?:^|(?<=@))(?:{longest_first})(?=$|[:@<>])", lambda word: spellings.get(word[0], ""), text)
