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

import torch

from consim import _engine, frozen, identity, node_state, results
from consim.replica import Discovery
from consim.training import Task


def run(task: Task, engine: Callable[..., dict[str, Any]], arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Calls the engine with `arguments` until a run ends without a discovery. Returns its summary."""
    output = pathlib.Path(arguments["output"])
    resumed = [output, *identity.pilots_of(output)] if arguments["resume"] else []
    for path in filter(os.path.exists, [*arguments["begin_from"], *reversed(resumed)]):
        with contextlib.suppress(Exception):  # the engine reports what is wrong with the file
            task.findings.kept.update(node_state.forms_in(results.Result(path).model_shapes()))
            task.findings.is_layout_stored = True
    is_layout_unknown = arguments["resume"] and output.exists() and not task.findings.is_layout_stored
    try:
        return _until_nothing_is_discovered(task, engine, arguments)
    except _engine.InputError:
        # In a run of version 0.1.0, nodes kept all float32 buffers. A file without a model doesn't show that.
        constants = frozen.constant_buffers(task.model, task.findings.kept) if is_layout_unknown else ()
        if kept := dict.fromkeys(name for name, one in constants if one.dtype == torch.float32):
            task.learn(Discovery(kept))
            with contextlib.suppress(_engine.InputError):
                return _until_nothing_is_discovered(task, engine, arguments)
        raise


def _until_nothing_is_discovered(
    task: Task, engine: Callable[..., dict[str, Any]], arguments: Mapping[str, Any]
) -> dict[str, Any]:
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
