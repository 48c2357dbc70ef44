"""Finds state that a custom rule keeps in its attributes instead of its variables.

All nodes share one instance of a rule, and checkpoints don't save its attributes. That is harmless for a log or a
cache, but a counter on which the updates depend would restart when the run is resumed. So a run reports each attribute
that has changed, and isn't continued from a checkpoint if the rule's source shows such a dependence."""

from __future__ import annotations

import ast
import contextlib
import copy
import hashlib
import inspect
import os
import pickle
import textwrap
from collections.abc import Iterator, Sequence
from typing import Any

from consim import _engine
from consim.protocol import HOOKS as PROTOCOL_HOOKS
from consim.protocol import Algorithm, Protocol
from consim.rule import ROUND_HOOKS, Rule, require_called_hooks

_HOOKS = {"skip_exchanges", "prepare", "adapt", "receive", "receive_all", "mixed", *ROUND_HOOKS}
_GROWING = {"append", "appendleft", "extend", "insert"}
_ADVICE = "keep a node's state in Rule.variables, and use step.number for schedules and step.random() for randomness"
_PROTOCOL_ADVICE = "keep a node's state in node.state and Protocol.variables, and use node.random() for randomness"


class Instances:
    """Makes the copies of a rule that the engine calls, one per phase, and observes their attributes."""

    def __init__(self, rule: Algorithm, notes: Sequence[str] = ()) -> None:
        if isinstance(rule, Rule):
            require_called_hooks(rule)
        self.rule, self._notes = rule, list(notes)
        self.is_protocol = isinstance(rule, Protocol)
        self._watched: list[tuple[Algorithm, dict[str, bytes]]] = []
        self._initial: dict[int, tuple[Any, bytes]] = {}  # the copies share most values

    def make(self) -> Algorithm:
        return copy.copy(self.rule)

    def watch(self, instance: Algorithm) -> None:
        """Records the attributes of a copy that the engine has set up."""
        attributes = _attributes(instance)
        for value in attributes.values():
            if id(value) not in self._initial:
                self._initial[id(value)] = value, _digest(value)
        self._watched.append((instance, {name: self._initial[id(value)][1] for name, value in attributes.items()}))

    def notes(self) -> list[str]:
        """Returns a note on the attributes that the hooks have changed, if there are any."""
        changed: set[str] = set()
        digests: dict[int, bytes] = {}
        for instance, before in self._watched:
            for name, value in _attributes(instance).items():
                if id(value) not in digests:
                    digests[id(value)] = _digest(value)
                if digests[id(value)] != before.get(name):
                    changed.add(name)
        if not changed:
            return self._notes
        return [
            *self._notes,
            f"rule: its hooks change {_listed(changed)}, which all nodes share and checkpoints don't save; that is "
            f"harmless for a log or a cache, but if the updates depend on it, {_advice(self.rule)}",
        ]


def for_run(rule: Algorithm, options: _engine.RunOptions, is_planned: bool, is_trusted: bool) -> Instances:
    """Returns the rule's instances, and changes the options so that a rule with state still runs correctly.

    A run that a sweep has planned then starts from step 0 with its own copy of that state. Any other run can't be
    resumed, unless `is_trusted`."""
    names = accumulators(type(rule))
    if not names:
        return Instances(rule)
    checkpoint = f"{options.output}.checkpoint"
    resumes = options.resume and os.path.exists(checkpoint)
    if not is_planned:
        if resumes and not is_trusted:
            raise _engine.InputError(
                f"{checkpoint}: doesn't save {_listed(names)}, which the rule's hooks change and its updates depend "
                f"on; overwrite=True without resume=True starts over; to make runs resumable, {_advice(rule)}"
            )
        note = (
            f"rule: the run resumed without the saved values of {_listed(names)}, on which its updates seem to depend"
        )
        return Instances(rule, [note] if resumes else [])
    own = copy.copy(rule)
    for name in names & _attributes(rule).keys():
        setattr(own, name, copy.deepcopy(getattr(rule, name)))
    options.begin_from = []
    if resumes:
        options.resume, options.overwrite = False, True
    note = f"rule: an interrupted run started over, since checkpoints don't save {_listed(names)}"
    return Instances(own, [note] if resumes else [])


def accumulators(kind: type[Algorithm]) -> set[str]:
    """Returns the attributes that the hooks add to, never reset, and use for their operations or decisions.

    Empty if the source isn't available."""
    methods = list(_running_methods(kind))
    grown, reset, used = set[str](), set[str](), set[str]()
    for method in methods:
        owner = method.args.args[0].arg
        for node in ast.walk(method):
            if isinstance(node, ast.AugAssign):
                grown |= _target(node.target, owner)
            elif isinstance(node, ast.Assign):
                written = set[str]().union(*(_target(one, owner) for one in node.targets))
                is_cached = isinstance(node.targets[0], ast.Subscript) and not isinstance(node.value, ast.BinOp)
                grown |= set() if is_cached else written & _reads(node.value, owner)
                reset |= written - _reads(node.value, owner)
            elif isinstance(node, (ast.If, ast.While)):  # a list that grows only if it is too short is a cache
                reset |= _reads(node.test, owner) & _receivers(node, owner, _GROWING)
        grown |= _receivers(method, owner, _GROWING)
        reset |= _receivers(method, owner, {"clear", "pop", "popleft"})
        used |= _decisive(method, owner)
    return {name.partition(".")[2] for name in (grown - reset) & used}


def _running_methods(kind: type[Algorithm]) -> Iterator[ast.FunctionDef]:
    """Yields the syntax trees of the hooks, and of the methods that they name."""
    base, hooks = (Rule, _HOOKS) if issubclass(kind, Rule) else (Protocol, set(PROTOCOL_HOOKS))
    waiting, seen = set(hooks), set(hooks)
    while waiting:
        method = inspect.getattr_static(kind, name := waiting.pop(), None)
        if not inspect.isfunction(method) or method is vars(base).get(name):
            continue
        with contextlib.suppress(OSError, SyntaxError):
            tree = ast.parse(textwrap.dedent(inspect.getsource(method))).body[0]
            if isinstance(tree, ast.FunctionDef) and tree.args.args:
                named = {one.attr for one in ast.walk(tree) if isinstance(one, ast.Attribute)} - seen - {"__init__"}
                waiting |= named
                seen |= named
                yield tree


def _decisive(method: ast.FunctionDef, owner: str) -> set[str]:
    """Returns the names on which a hook's operations or its result depend, through local variables too."""
    parameters = [one.arg for one in method.args.args]
    returns_decision = method.name == "skip_exchanges"
    outbox = parameters[-1] if method.name in _HOOKS and not returns_decision else "out"

    def is_effect(node: ast.AST) -> bool:
        if isinstance(node, ast.Call):
            return isinstance(node.func, ast.Attribute) and _reads(node.func.value, owner) == {outbox}
        return returns_decision and isinstance(node, ast.Return)

    found: set[str] = set()
    for node in ast.walk(method):
        if is_effect(node):
            found |= _reads(node, owner)
        elif isinstance(node, ast.If) and any(map(is_effect, ast.walk(node))):
            found |= _reads(node.test, owner)
    assignments = [node for node in ast.walk(method) if isinstance(node, ast.Assign)]
    for _ in assignments:
        for node in assignments:
            if any(isinstance(one, ast.Name) and one.id in found for one in node.targets):
                found |= _reads(node.value, owner)
    return found


def _target(node: ast.AST, owner: str) -> set[str]:
    """Returns {"self.a"} for `self.a` and `self.a[i]`, and nothing for other expressions."""
    while isinstance(node, ast.Subscript):
        node = node.value
    if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id == owner:
        return {f"self.{node.attr}"}
    return set()


def _receivers(tree: ast.AST, owner: str, methods: set[str]) -> set[str]:
    """Returns the rule's attributes on which one of these methods is called."""
    calls = [node for node in ast.walk(tree) if isinstance(node, ast.Attribute) and node.attr in methods]
    return set[str]().union(*(_target(node.value, owner) for node in calls))


def _reads(tree: ast.AST, owner: str) -> set[str]:
    """Returns the variables and the rule's attributes that an expression mentions."""
    names = {node.id for node in ast.walk(tree) if isinstance(node, ast.Name)}
    return names.union(*(_target(node, owner) for node in ast.walk(tree)))


def _attributes(rule: Algorithm) -> dict[str, Any]:
    """Returns the data attributes of a rule and of its classes."""
    found: dict[str, Any] = {}
    for holder in [*(kind for kind in reversed(type(rule).__mro__) if kind not in (Rule, Protocol, object)), rule]:
        found.update(vars(holder))
    return {name: one for name, one in found.items() if not name.startswith("__") and not inspect.isroutine(one)}


def _digest(value: Any) -> bytes:
    """Returns a hash of a value's content, or of its identity if it can't be pickled."""
    try:
        return hashlib.sha256(pickle.dumps(value)).digest()
    except Exception:
        return str(id(value)).encode()


def _advice(rule: Algorithm) -> str:
    return _ADVICE if isinstance(rule, Rule) else _PROTOCOL_ADVICE


def _listed(names: set[str]) -> str:
    return ", ".join(f"self.{name}" for name in sorted(names))
