"""Gives the engine the custom code with which it plans the points of a sweep, and the decisions on reusing them."""

from __future__ import annotations

import functools
import pathlib
from collections.abc import Mapping
from typing import Any

from consim import _engine, runs, sweep_execution
from consim._resume import identity, reuse, rule_state, stored
from consim._resume.identity import Identity, Labels
from consim.sweep_execution import with_code

CODE = ("rule", "loss", "step", "optimizer", "scheduler")  # the arguments that an arm can replace


class Parts:
    """The `parts_of` of python/engine/sweep.cpp.

    `arguments` are those of `sweeps.execute`. A caller that derives its own arms adds "role": a function of the arm
    that returns the title and the kind of its claims (_resume/reuse.py).

    Attributes:
        codes: For each arm, a number for its code and whether that has a rule. "" stands for arms without their own.
        is_custom: Whether any point has custom code.
    """

    def __init__(self, work: runs.Work, arguments: Mapping[str, Any], folder: pathlib.Path) -> None:
        self._work, self._arguments, self._folder = work, arguments, folder
        self._code = {"": {}, **{name: code for name, code in (arguments.get("arm_code") or {}).items() if code}}
        self.codes: dict[str, tuple[int, bool]] = {}
        numbers: dict[tuple[int, ...], int] = {}
        for name, code in self._code.items():
            own = with_code(work, code)
            objects = tuple(id(getattr(own, argument)) for argument in CODE)
            self.codes[name] = numbers.setdefault(objects, len(numbers)), own.rule is not None
        self.is_custom = any(one is not None for one in (work.model, work.rule, work.program)) or len(self._code) > 1
        self._seeded: dict[str, runs.Work] = {}  # only for the latest params, to keep only one model
        self._made: dict[int, tuple[Any, Any, Identity]] = {}
        self._claims: dict[str, reuse.Claim] = {}  # of the stage that is being planned, by output

    def __call__(self, arm: str, params: dict[str, Any], clients: int) -> tuple[Any, ...]:
        """Returns the task, the instances of the rule, and a protocols.Labeler."""
        work, coded = self._work.for_params(params, clients), arm if arm in self._code else ""
        if (key := repr((params, work.clients))) not in self._seeded:
            self._made.clear()
            self._seeded = {key: work.for_seed(identity.REFERENCE_SEED)}
        if (number := self.codes[coded][0]) not in self._made:
            self._made[number] = self._make(with_code(self._seeded[key], self._code[coded]), coded)
        task, rule, own = self._made[number]
        return task, rule, functools.partial(self._claim, own, arm, params)

    def _make(self, work: runs.Work, arm: str) -> tuple[Any, Any, Identity]:
        try:
            task, rule = runs.task_of(work), runs.instance_of(work.rule, work.params)
        except _engine.InputError as error:
            raise _engine.InputError(f"arms: {arm}: {error}") if arm else error from None
        own = Identity(task, rule, work.version, self._arguments["of_callbacks"])
        return task, rule and rule_state.Instances(rule), own

    def _claim(self, own: Identity, arm: str, params: dict[str, Any], output: str) -> Labels:
        labels, program = own.probed(), self._work.program
        if program is not None:
            labels = Labels(identity.name_of_program(program, self._work.version))
        title, kind = self._arguments["role"](arm) if "role" in self._arguments else (arm, arm)
        self._claims[output] = reuse.Claim(pathlib.Path(output), labels, params, arm, title, kind)
        return labels

    def decide(self) -> dict[str, reuse.Decision]:
        """Returns the decisions on the points that the engine has labeled since the last call, by output."""
        claims, self._claims = self._claims, {}
        outputs = [one.output for one in claims.values()]
        folders = {one.parent for one in outputs}
        pilots = {output: some for folder in folders for output, some in stored.pilots_in(folder).items()}
        files = {one: [one, *pilots.get(one, [])] for one in outputs}
        nearby = [path for pattern in ("*.h5", "trials/*.h5") for path in sorted(self._folder.glob(pattern))]
        keys = [self._arguments.get(name) for name in ("scenario", "axes", "set", "arms")]
        nearby += reuse.mentioned(keys, pathlib.Path())
        repeat = functools.partial(sweep_execution.repeat, self._folder, self._work, self._arguments)
        return dict(zip(claims, self._arguments["reuse"].decide(list(claims.values()), files, nearby, repeat)))
