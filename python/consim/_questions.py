"""Asks the engine about a scenario and its custom model, without training it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from consim import runs
from consim._output import _notes
from consim.results import Result

_OF_TRAINING = ("model", *runs.OF_MODEL, "rule", "params")


def ask(
    function: Callable[..., dict[str, Any]],
    scenario: runs.Scenario | Result,
    keys: Mapping[str, Any] | None,
    training: Mapping[str, Any],
    *more: Any,
) -> dict[str, Any]:
    """Returns `function(request, *more)`, where the engine's request has the scenario and the custom model."""
    for name in training.keys() - _OF_TRAINING:
        hint = '; to choose the simulated device, pass set={"cluster.device": …}' * (name == "device")
        raise TypeError(f"unexpected argument {name!r}; expected set or one of {', '.join(_OF_TRAINING)}{hint}")
    work = runs.Work.of({**training, "threads": 1, "device": "cpu", "backend": "auto", "kernels": True})
    given, file = runs.read(scenario)
    what = {"scenario": given, "file": file, "set": runs.settings(keys, training.get("params")), "output": "unused.h5"}
    with _notes.opened() as notes, runs.prepared(work.for_scenario(what), what, is_temporary=True) as call:
        answer = function(call.request, *more)
        notes.add_all([*call.identity_notes, *(call.rule.notes() if call.rule else [])])
        notes.add_all(answer.pop("notes"))
    return answer


def warned(answer: dict[str, Any]) -> dict[str, Any]:
    """Issues the notes of an answer as warnings, and returns the answer."""
    for note in answer["notes"]:
        _notes.warn_caller(note)
    return answer
