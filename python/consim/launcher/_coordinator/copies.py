"""With `script.identical_ranks`, rank 0 runs alone, and the other ranks are copies of it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from consim import _engine
from consim.launcher.wire import Failure


class Copies:
    """Stands in for the engine's run. It repeats the calls of rank 0 for all ranks, and returns rank 0's answers."""

    def __init__(self, run: _engine.ScriptRun) -> None:
        self._run: Any = run
        self._ranks = range(run.settings()["ranks"])
        self._groups: list[dict[int, int]] = []  # for each group of rank 0, that of every rank
        self._step = 0

    def __getattr__(self, name: str) -> Any:
        method = getattr(self._run, name)
        if name not in ("compute", "sleep", "wait", "exit", "set_peak_memory"):
            return method
        return lambda rank, *arguments: [method(one, *arguments) for one in self._ranks]

    def send(self, *arguments: Any) -> None:
        raise Failure(
            "script.identical_ranks: only collectives can be copied, but the script uses send or recv; set it to false"
        )

    receive = send

    def add_group(self, members: Sequence[int]) -> int:
        """The other groups are shifted copies, as along one dimension of a device mesh."""
        groups: dict[int, int] = {}
        for first in self._ranks:
            if first not in groups:
                shifted = [first + one for one in members]
                if any(one in groups or one not in self._ranks for one in shifted):
                    raise Failure(
                        f"script.identical_ranks: shifted copies of the group {list(members)} don't cover all ranks; "
                        "set it to false"
                    )
                groups.update(dict.fromkeys(shifted, self._run.add_group(shifted)))
        self._groups.append(groups)
        return len(self._groups) - 1

    def collective(self, rank: int, request: int, group: int, call: Any) -> None:
        for one, own in self._groups[group].items():
            self._run.collective(one, request, own, call)

    def mark(self, rank: int, step: int) -> None:
        for one in self._ranks if step != self._step else [rank]:
            self._run.mark(one, step)
        self._step = step

    def advance(self) -> tuple[str, list[Any]]:
        state, answers = self._run.advance()
        return state, [answer for answer in answers if answer[1] == 0]

    def close(self, status: str, reason: str, steps: list[int], parameters: int) -> None:
        self._run.close(status, reason, steps * len(self._ranks), parameters)
