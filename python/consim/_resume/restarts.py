"""Runs a custom model, and starts over if a late step reveals state that nodes have to keep.

A node's state has a fixed size, which trial steps determine. An EMA teacher that is first updated in step 100 isn't
part of it then. The run is deterministic, so repeating it with the larger state gives the right result. A result file
lists the state by name, so a resumed run starts with what the first one found."""

from __future__ import annotations

import contextlib
import os
import pathlib
from collections.abc import Callable, Mapping
from typing import Any

from consim import results
from consim._resume import identity
from consim._state import node_state
from consim._state.replica import Discovery
from consim._task.training import Task


def run(task: Task, engine: Callable[..., dict[str, Any]], arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Calls the engine with `arguments` until a run ends without a discovery. Returns its summary."""
    output = pathlib.Path(arguments["output"])
    resumed = [output, *identity.pilots_of(output)] if arguments["resume"] else []
    for path in filter(os.path.exists, [*arguments["begin_from"], *reversed(resumed)]):
        with contextlib.suppress(Exception):  # the engine reports what is wrong with the file
            task.findings.kept.update(node_state.forms_in(results.Result(path).model_shapes()))
            task.findings.is_layout_stored = True
    while True:
        try:
            summary = engine(**arguments)
            for worker in task.unverified:
                worker.verify()
            return summary
        except Discovery as discovery:
            task.learn(discovery)
            task.findings.note(f"the run started over, since {discovery} only after the first steps")
            arguments = {**arguments, "resume": False, "overwrite": True, "begin_from": []}
