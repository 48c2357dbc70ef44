"""The explanation of a run's simulated time, as DataFrames."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pandas

_PARTS = ("cause", "place", "seconds", "nanoseconds", "in_collective", "node", "to", "link")
_LINKS = ("link", "one", "other", "bytes", "bytes_back", "utilization")
_WHAT_IF = ("change", "seconds", "saved_seconds", "saved_once_seconds", "exchanges_per_step", "set", "overrides")


class Explanation:
    """Where the simulated time of a run went, as returned by `Result.explain`. It prints like `consim explain`.

    docs/explain.md describes the causes, and docs/json.md the columns.

    Attributes:
        simulated_seconds: The time of the run.
        once_seconds: The part of it that a longer run doesn't repeat, such as FedAvg's first download.
        causes: Seconds by cause, such as "compute" or "latency", the longest first.
        parts: The parts of the critical path by cause and node or link, the longest first.
        links: The bytes and the utilization of each link, the busiest first.
        what_if: The time without each of the largest causes; empty unless it was asked for. The column `set` has
            the keys that give that time, for `consim.run(scenario, set=...)`.
        notes: Caveats, such as that the rounds of consensus control were taken from the result.

    Example:
        >>> explanation = consim.run("quadratic-ring").explain()
        >>> longest = explanation.parts.iloc[0]
    """

    def __init__(self, text: str, json_text: str) -> None:
        import pandas

        found = json.loads(json_text)
        self._text = text
        self.simulated_seconds: float = found["simulated_seconds"]
        self.once_seconds: float = found["once_seconds"]
        self.causes: dict[str, float] = found["causes"]
        parts = pandas.DataFrame(found["parts"], columns=list(_PARTS))
        self.parts: pandas.DataFrame = parts.astype(dict.fromkeys(("node", "to", "link"), "Int64"))
        self.links: pandas.DataFrame = pandas.DataFrame(found["links"], columns=list(_LINKS))
        self.what_if: pandas.DataFrame = pandas.DataFrame(found["what_if"], columns=list(_WHAT_IF))
        self.notes: list[str] = found["notes"]

    def __repr__(self) -> str:
        return "\n".join([self._text.rstrip("\n"), *(f"note: {note}" for note in self.notes)])
