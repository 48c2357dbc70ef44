"""Finds where two runs differ."""

from __future__ import annotations

from typing import TYPE_CHECKING

from consim import _engine
from consim._output._notes import warn_caller
from consim._result_arguments import Source, path_of

if TYPE_CHECKING:
    import pandas


class Diff:
    """The differences between two runs, as returned by `consim.diff`. It prints like the `consim diff` command.

    Attributes:
        keys: The scenario keys that differ, as the index, with their values in the columns "first" and "second".
        rows: The first row in which each table of two results differs, with an entry for each column that does: its
            "table", "place" (such as "step 60"), "column", the values "first" and "second", and the number of
            "equal_rows" before it. If only the lengths differ, the column is "rows". All values are the texts that
            the command prints.
        same_trajectory: Whether the trajectory hashes are equal; None unless both are results.
    """

    def __init__(self, text: str, keys: pandas.DataFrame, rows: pandas.DataFrame, same_trajectory: bool | None) -> None:
        self._text, self.keys, self.rows, self.same_trajectory = text, keys, rows, same_trajectory

    def __repr__(self) -> str:
        return self._text.rstrip("\n")


def diff(first: Source, second: Source) -> Diff:
    """Finds the keys in which two runs differ, and the first step at which their results do, like `consim diff`.

    Args:
        first: A `Result`, a result file, a scenario file, or the name of an example.
        second: The one to compare it with. Incompatible numerics versions cause a warning.

    Returns:
        The differences.

    Raises:
        InputError: A file is neither a result nor a valid scenario.

    Example:
        >>> other = consim.run("quadratic-ring", set={"seed": 7})
        >>> consim.diff(consim.run("quadratic-ring"), other).keys.loc["seed", "second"]
        '7'
    """
    import pandas

    text, keys, rows, same_trajectory = _engine.diff(path_of(first, "first"), path_of(second, "second"), warn_caller)
    return Diff(
        text,
        pandas.DataFrame(keys, columns=["key", "first", "second"]).set_index("key"),
        pandas.DataFrame(rows, columns=["table", "place", "column", "first", "second", "equal_rows"]),
        same_trajectory,
    )
