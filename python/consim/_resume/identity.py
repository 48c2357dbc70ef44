"""Labels a run with the custom code and data that the caller has passed, and compares such labels.

A scenario has a name and an identity for a custom model, and likewise for a rule. The engine compares the names like
any key. It ignores the identities, which are lists of signals (evidence.py) whose numbers have a tolerance:

    source.X, settings.X      the code of the argument X, and the constants that it holds (sources.py)
    parameters, weights, …    the shapes and the values of the model's arrays (probes.py)
    data.X, samples.X         the arrays of the set X, and some samples of a Dataset
    version                   whether the caller has chosen the names' last word, which is otherwise a hash
    call, machine             the call of a sweep that has planned the run, and what has computed it

A signal that one side lacks is no difference. So up to release 0.2.0, only the shapes are compared."""

from __future__ import annotations

import functools
import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from consim import _engine
from consim._resume import evidence, sources
from consim._resume.evidence import NOTHING, Signal, short_hash

REFERENCE_SEED = 1  # if a function makes the models, that of this seed stands for all of them
OF_CALLBACKS = {"source.callbacks", "settings.callbacks"}

_OF_RULE = {"source.rule", "settings.rule"}
_BY_SOURCE = "source-"  # begins the label of a launched function, which has no identity
_ARGUMENTS = {
    "model": "the model",
    "loss": "the loss or step",
    "optimizer": "the optimizer or scheduler",
    "metrics": "the metrics",
    "datasets": "the datasets",
    "collate_fn": "collate_fn",
    "callbacks": "the callbacks",
    "rule": "the rule",
    "program": "the program",
}
_SETS = {"train": "the training data", "test": "the test data", "local_test": "local_test"}
_SUBJECTS = {
    "parameters": "the model's trainable parameters (names, shapes or requires_grad)",
    **{f"source.{key}": f"the source of {name}" for key, name in _ARGUMENTS.items()},
    **{f"settings.{key}": f"the settings of {name}" for key, name in _ARGUMENTS.items()},
    "weights": "the model's initial weights (a model that is built without torch.manual_seed has new ones each time)",
    "frozen": "the model's frozen weights",
    **{f"{kind}.{key}": name for kind in ("data", "samples") for key, name in _SETS.items()},
    "data.partition": "the partition",
    "autocast": "the torch.autocast around the run",
}
# The keys that decide the names of the model and of the rule. Runs of other seeds may have their own weights.
NAMING = (_SUBJECTS.keys() - {"weights", *OF_CALLBACKS, *_OF_RULE}, _OF_RULE)


class Labels(NamedTuple):
    """The names and identities that a scenario stores; empty where there is no custom model or rule.

    The name of a launched function takes the place of the model's."""

    model: str = ""
    model_identity: str = ""
    rule: str = ""
    rule_identity: str = ""

    @property
    def names(self) -> tuple[str, str]:
        return self.model, self.rule

    @property
    def versions(self) -> list[str]:
        """The last word of each name, which is the caller's version or a hash."""
        return [name.rpartition(" ")[2].partition("#")[0].strip("()") for name in self.names if name]

    @property
    def signals(self) -> Mapping[str, Signal]:
        return _parsed(f"{self.model_identity} {self.rule_identity}")

    def with_signals(self, signals: Mapping[str, Signal]) -> Labels:
        """Returns these names with other identities."""
        of_rule = {key: one for key, one in signals.items() if key in _OF_RULE or not self.model}
        of_model = {key: one for key, one in signals.items() if key not in of_rule}
        return Labels(self.model, evidence.to_text(of_model), self.rule, evidence.to_text(of_rule) * bool(self.rule))

    def has_parts_of(self, other: Labels) -> bool:
        """Whether both have the same kinds of custom parts. If not, the engine reports the keys that differ."""
        return (bool(self.model), bool(self.rule)) == (bool(other.model), bool(other.rule))

    def differences(self, other: Labels) -> list[str]:
        """Returns the keys of the signals that differ, up to a colon."""
        ours, theirs = self.signals, other.signals
        found = [key.partition(":")[0] for key in ours if key in theirs and not ours[key].matches(theirs[key])]
        if self.versions != other.versions and any(word.startswith(_BY_SOURCE) for word in self.versions):
            found += [] if re.fullmatch("[0-9a-f]{8}", other.versions[0]) else ["source.program"]  # a hash of 0.2.0
        return [key for key in _SUBJECTS if key in found]


_parsed = functools.lru_cache(maxsize=1024)(evidence.from_text)


def subjects(keys: list[str]) -> str:
    """Names differences for a message. Another source often has other settings too."""
    causes = [key for key in keys if key.replace("settings.", "source.") not in set(keys) - {key}]
    return "differences in " + " and ".join(dict.fromkeys(_SUBJECTS[key] for key in causes)) if keys else ""


def checked_version(version: str | int | None) -> str | None:
    if version is not None and not re.fullmatch(r"[\w.+-]+", str(version)):
        raise _engine.InputError(f'version: found {version!r}; expected letters, digits and "._+-", such as "v2"')
    return None if version is None else str(version)


def name_of_program(program: Any, version: str | None) -> str:
    source, settings = sources.of(program)
    label = checked_version(version) or _BY_SOURCE + short_hash([source.digest.partition("/")[0], settings.digest])
    return f"{getattr(getattr(program, 'func', program), '__qualname__', 'function')} ({label})"


def of_arguments(**arguments: Any) -> dict[str, Signal]:
    """Returns the signals of their sources and settings."""
    hashes = {name: sources.of(one)._asdict() for name, one in arguments.items()}
    return {f"{kind}.{name}": signal for name, both in hashes.items() for kind, signal in both.items()}


def of_code(task: Any, rule: Any) -> dict[str, Signal]:
    """Returns those signals for a task.Task and a rule, either of which may be None."""
    if task is None:
        return of_arguments(rule=rule)
    from consim._resume import probes  # it imports PyTorch

    model, recipe = [task.model, task.origin and task.origin[0]], task.optimizer
    optimizer = recipe and [recipe.optimizer, recipe.scheduler]
    own = {"model": model, "loss": task.loss, "metrics": task.metrics, "optimizer": optimizer}
    return of_arguments(rule=rule, **own, **probes.code_of_data(task))


class Identity:
    """The identity of a call. Requires `torch_state.state.kept()` if there is a task.

    Args:
        task: A task.Task, or None.
        rule: An instance of Rule or Protocol, or None.
        version: The caller's `version=`.
        more: Further signals, which don't affect the names.
    """

    def __init__(self, task: Any, rule: Any, version: str | None, more: Mapping[str, Signal]) -> None:
        self._task, version = task, checked_version(version)
        self._signals = {"version": NOTHING if version is None else Signal("given"), **more}
        self._of_nodes: dict[str, Signal] = {}
        self._is_probed = False
        if task is not None:
            from consim._resume import probes

            if task.origin and task.origin[1] != REFERENCE_SEED:
                task = probes.with_seed(task, REFERENCE_SEED)
            self._signals.update({**probes.of_model(task), **probes.of_data(task)})
        self._signals.update(of_code(task, rule))
        titles = task and type(task.model).__name__, rule and rule._name()
        model, rule = (f"{title} {version or self._hash(keys)}" if title else "" for title, keys in zip(titles, NAMING))
        self.labels = Labels(model=model, rule=rule).with_signals(self._signals)

    def _hash(self, keys: set[str]) -> str:
        """Leaves out the digests of bytecode, which differ between versions of Python."""
        return short_hash(f"{key}={one}".partition("/")[0] for key, one in self._signals.items() if key in keys)

    def probed(self) -> Labels:
        """Returns the labels with the evidence that runs the user's code, which a temporary result doesn't need.

        Call it once the engine has set the number of nodes."""
        if self._task is None:
            return self.labels
        from consim._resume import probes

        if not self._is_probed:
            self._require_seeded_weights()
            self._signals.update(probes.of_samples(self._task))
            self._is_probed = True
        sets = probes.on_demand(self._task)
        self._of_nodes.update({key: probes.of_all_nodes(one) for key, one in sets.items() if key not in self._of_nodes})
        return self.labels.with_signals({**self._signals, **{key: self._of_nodes[key] for key in sets}})

    def _require_seeded_weights(self) -> None:
        from consim._resume import probes

        again = probes.of_model(probes.with_seed(self._task, REFERENCE_SEED)) if self._task.origin else {}
        if not all(one.matches(self._signals[key]) for key, one in again.items()):
            raise _engine.InputError(
                "model: the function returns different weights for the same seed, so its runs couldn't be resumed; "
                "draw them from the global generators of PyTorch, NumPy or Python, which consim seeds"
            )
