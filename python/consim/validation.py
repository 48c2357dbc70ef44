"""Checks a scenario without training it."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from consim import _engine, runs
from consim._questions import ask, warned
from consim._result_arguments import path_of
from consim.results import Result


def validate(
    scenario: runs.Scenario | Result, *, set: Mapping[str, Any] | None = None, **training: Any
) -> dict[str, Any]:
    """Checks a scenario and reports all its problems, as `consim validate` does.

    It also reads the graphs, weights, references and data that the scenario names. A custom model makes a trial step.
    Notes, such as on a key without effect, are issued as warnings.

    Args:
        scenario: A scenario as for `consim.run`. Of a result with a custom model or other code, only the keys are
            checked, unless you pass further arguments.
        set: Scenario keys to override.
        **training: The arguments of `consim.run` that say what is trained: `model`, `loss`, `step`, `train`, `test`,
            `collate_fn`, `local_test`, `partition`, `optimizer`, `scheduler`, `metrics`, `rule` and `params`.

    Returns:
        The scenario as a dict, with every default filled in.

    Raises:
        InputError: The scenario is invalid. The message has a line for each problem.

    Example:
        >>> consim.validate("quadratic-ring", set={"topology.nodes": 8})["algorithm"]["kind"]
        'dsgd'
    """
    stored = None
    if isinstance(scenario, (str, os.PathLike, Result)) and not (set or training):
        stored = _engine.validate_keys_only(path_of(scenario))
    answer = warned(stored) if stored else ask(_engine.validate, scenario, set, training)
    resolved: dict[str, Any] = answer["scenario"]
    return resolved
