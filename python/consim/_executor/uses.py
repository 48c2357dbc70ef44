"""Finds the names that a function reads and writes, in its bytecode."""

from __future__ import annotations

import dataclasses
import dis
import functools
import types
from collections.abc import Sequence

from consim._resume.sources import with_inner

Target = tuple[str, str]  # an owner and its attribute or key; the owner of a variable is ""

_VARIABLE_LOADS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_DEREF")
_ATTRIBUTE_LOADS = ("LOAD_ATTR", "LOAD_METHOD", "LOAD_SUPER_ATTR", "IMPORT_FROM")
_MUTATORS = ("add", "append", "appendleft", "clear", "extend", "insert", "pop", "popitem", "setdefault", "update")


@dataclasses.dataclass
class Uses:
    """The names in a function and in those inside it."""

    globals: set[str] = dataclasses.field(default_factory=set)
    names: set[str] = dataclasses.field(default_factory=set)  # attributes that it reads, and string literals
    imports: set[tuple[str, int]] = dataclasses.field(default_factory=set)  # modules, with their leading dots
    assigned: set[Target] = dataclasses.field(default_factory=set)  # as a whole or by index
    mutated: set[Target] = dataclasses.field(default_factory=set)  # by a method such as `append`


@functools.lru_cache(maxsize=4096)
def uses_of(code: types.CodeType) -> Uses:
    uses = Uses()
    for part in with_inner(code):
        steps = [one for one in dis.get_instructions(part) if one.opname not in ("EXTENDED_ARG", "NOP")]
        for constant in part.co_consts:
            items = constant if isinstance(constant, (tuple, frozenset)) else [constant]
            uses.names.update(one for one in items if isinstance(one, str))
        for i, step in enumerate(steps):
            if step.opname in ("LOAD_GLOBAL", "LOAD_NAME"):
                uses.globals.add(step.argval)
            elif step.opname in _ATTRIBUTE_LOADS:
                uses.names.add(step.argval)
                if step.argval in _MUTATORS:
                    uses.mutated.add(_loaded(steps, i - 1))
            elif step.opname == "IMPORT_NAME":
                uses.imports.add((step.argval, steps[i - 2].argval or 0))
            elif step.opname == "STORE_GLOBAL" or (step.opname == "STORE_DEREF" and step.argval in code.co_freevars):
                uses.assigned.add(("", step.argval))
            elif target := _assigned(steps, i):
                uses.assigned.add(target)
    return uses


def _assigned(steps: Sequence[dis.Instruction], i: int) -> Target | None:
    """The attribute or container that an instruction assigns to. `+=` duplicates its operands first."""
    step = steps[i]
    copied = step.arg if step.opname == "COPY" else {"DUP_TOP": 1, "DUP_TOP_TWO": 2}.get(step.opname)
    if step.opname == "STORE_ATTR":
        return _name(steps[i - 1]), step.argval
    if copied == 1 and steps[i + 1].opname == "LOAD_ATTR":
        return _name(steps[i - 1]), steps[i + 1].argval
    if step.opname != "STORE_SUBSCR" and copied != 2:
        return None
    if steps[i - 1].opname == "LOAD_CONST" and isinstance(steps[i - 1].argval, str):
        return _name(steps[i - 2]), steps[i - 1].argval
    depth = 0
    while depth < 1 and i > 1:  # back to where the index begins
        i -= 1
        depth += dis.stack_effect(steps[i].opcode, steps[i].arg)
    return _loaded(steps, i - 1)


def _loaded(steps: Sequence[dis.Instruction], i: int) -> Target:
    if steps[i].opname in _ATTRIBUTE_LOADS:
        return _name(steps[i - 1]), steps[i].argval
    return "", steps[i].argval if steps[i].opname in _VARIABLE_LOADS else ""


def _name(step: dis.Instruction) -> str:
    name = step.argval[-1] if "FAST" in step.opname and isinstance(step.argval, tuple) else step.argval
    return name if isinstance(name, str) else "?"
