"""Decides which stored runs of custom code a call reuses.

Reuse needs the caller's consent, and evidence can only refuse it:

    the same `version=`     reuses a run, unless its parameters have other shapes
    `resume=True`           reuses a run, unless its identity (identity.py) or a few repeated steps (replay.py) differ
    neither                 is an error, or with `overwrite=True` repeats the run

The engine learns the decision from the names in a scenario: a reused run keeps its own, and any other gets new ones."""

from __future__ import annotations

import dataclasses
import glob
import itertools
import pathlib
import re
import secrets
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from consim import _engine
from consim._resume import identity, stored
from consim._resume.evidence import NOTHING, Signal
from consim._resume.identity import Labels
from consim._resume.replay import Replay

MIN_STEPS = 10  # of each repeated run
# Further steps are repeated while they take at most this long, or this share of the stored runs' time.
SECONDS, SHARE = 1.0, 0.01
IDLE_VERSION = "version has no effect, since neither model= nor rule= is given"

_NO_CONSENT = "no consent"
_HISTORY = ("version", "call", "machine", "installed")  # the signals that say how a run was made
_SECRET = "<secret>"  # as in scenarios/schema/secrets.h


class Claim(NamedTuple):
    """A run that the call asks for.

    Attributes:
        output: Its result file.
        labels: The labels of the call's code and data.
        params: Its params.
        arm: The arm whose code it runs, or "".
        title: The name of its arm in messages. A change in one run counts for all with this title.
        kind: Of the runs of each title and kind, one or two are repeated.
    """

    output: pathlib.Path
    labels: Labels
    params: Mapping[str, Any]
    arm: str = ""
    title: str = ""
    kind: str = ""


class Decision(NamedTuple):
    """The labels for a run's scenario, and the params that it omits, which its stored run lacks and doesn't read."""

    labels: Labels
    omitted: list[str]


Repeat = Callable[[Sequence[tuple[str, Replay]]], Sequence[str]]  # maps arms and replays to their differences, or ""


@dataclasses.dataclass
class _Found:
    """A stored run that a claim would reuse: its own, or a pilot."""

    claim: Claim
    run: stored.Run
    objection: str = ""
    omitted: frozenset[str] = frozenset()  # the new params, once it is known that the run doesn't read them

    @property
    def is_finished(self) -> bool:
        """Whether it is the claim's own result, and has ended."""
        return self.run.has_ended and self.run.path == self.claim.output

    @property
    def origin(self) -> tuple[str, Any]:
        """Equal for the runs of one arm that one call has stored, which therefore come from the same code."""
        return self.claim.title, self.run.labels.signals.get("call") or self.run.labels.names

    @property
    def new_params(self) -> frozenset[str]:
        return frozenset(self.claim.params.keys() - self.run.params.keys())

    @property
    def lacking_params(self) -> dict[str, Any]:
        """The new params, and the secrets."""
        return {name: one for name, one in self.claim.params.items() if self.run.params.get(name, _SECRET) == _SECRET}


class Reuse:
    """The decisions of one call, which may execute many sweeps.

    Args:
        resume: The caller's `resume=`.
        replaces: Whether runs that can't be reused are repeated.
        version: The caller's `version=`.
        is_sweep: False for `consim.run`.

    Attributes:
        notes: Warnings about the results that are reused.
    """

    def __init__(self, resume: bool, replaces: bool, version: str | None, is_sweep: bool) -> None:
        self._resume, self._replaces, self._is_sweep = resume, replaces, is_sweep
        self._version = identity.checked_version(version)
        self._call = {"call": Signal(secrets.token_hex(4))} if is_sweep else {}
        self._decided: dict[pathlib.Path, Decision] = {}
        self._repeated: set[tuple[Any, ...]] = set()
        self._changed: dict[tuple[str, Any], str] = {}  # the objections of replays, by origin
        self.notes: list[str] = []

    def decide(
        self, claims: Sequence[Claim], files: Mapping[pathlib.Path, Sequence[pathlib.Path]], nearby: Any, repeat: Repeat
    ) -> list[Decision]:
        """Returns a decision for each claim. Raises InputError if a stored run can be neither reused nor replaced.

        Args:
            claims: The runs of one sweep.
            files: By output, the stored runs that it would reuse.
            nearby: The paths of results whose names new runs adopt if they match, so that tables and references find
                them equal.
            repeat: Executes replays.
        """
        new = [one for one in claims if one.output not in self._decided]
        runs = ((one, run) for one in new for run in filter(None, map(stored.read, files[one.output])))
        found = [_Found(one, run) for one, run in runs if run.labels.has_parts_of(one.labels)]
        others = list(dict.fromkeys(run.labels for run in filter(None, map(stored.read, nearby))))
        for one in found:
            one.objection = self._objection(one, others)
        if self._replaces or not any(one.objection == _NO_CONSENT for one in found):
            self._replay([one for one in found if not one.objection], repeat)
        if (refused := [one for one in found if one.objection]) and not self._replaces:
            raise _engine.InputError(self._message(refused))
        self._settle(new, found, others)
        return [self._decided[one.output] for one in claims]

    def _objection(self, found: _Found, others: Sequence[Labels]) -> str:
        """Compares the identities. Callbacks haven't stopped an unfinished run, and pilots have none."""
        labels = found.run.labels
        differences = found.claim.labels.differences(labels)
        differences = [key for key in differences if found.is_finished or key not in identity.OF_CALLBACKS]
        if not any(labels):
            return ""
        if self._version is None:
            return identity.subjects(differences) if self._resume else _NO_CONSENT
        # The hash of one arm stands for all runs that have no version of their own.
        unlabeled = [one for one in [labels, *others] if one.signals.get("version") == NOTHING]
        if not any(self._version in one.versions for one in (unlabeled if labels in unlabeled else [labels])):
            return f'version "{labels.versions[0]}" instead of "{self._version}"'
        if "parameters" in differences:
            return identity.subjects(["parameters"])
        note = f'stored results are used since they have version "{self._version}", despite '
        self.notes += [note + identity.subjects(differences)] if differences else []
        return ""

    def _replay(self, found: Sequence[_Found], repeat: Repeat) -> None:
        """Repeats the first run of each group, and also the last if it has other params."""
        groups = self._groups(found)
        due = [some for key, some in groups.items() if key not in self._repeated and key[0] not in self._changed]
        self._repeated.update(groups)
        chosen = [one for some in due for one in [some[0], some[-1]][: 1 + (some[0].run.params != some[-1].run.params)]]
        seconds = max(SECONDS, SHARE * sum(one.run.host_seconds for some in due for one in some))
        replays = [(one.claim.arm, self._request(one, seconds / len(chosen))) for one in chosen]
        for one, difference in zip(chosen, repeat(replays) if replays else ()):
            if difference:
                self._changed.setdefault(one.origin, _cause(one.run.path, difference))
        for one in found:
            one.objection = self._changed.get(one.origin, "")
        checked = [one for some in groups.values() for one in some if one.is_finished]
        for one in [*checked, *(one for one in found if not any(one.claim.labels))]:
            one.omitted = one.new_params
        for name in sorted({name for one in checked if not one.objection for name in one.omitted}):
            self.notes.append(f"params.{name} has no effect on stored runs whose repeated steps don't read it")

    def _groups(self, found: Sequence[_Found]) -> dict[tuple[Any, ...], list[_Found]]:
        """Groups the runs that can be repeated by their origin, their kind and their new params."""
        groups: dict[tuple[Any, ...], list[_Found]] = {}
        for one in found:
            is_alike = {**one.run.params, **one.lacking_params} == one.claim.params  # or else the engine refuses it
            has_steps = one.claim.labels.signals and one.run.steps_done  # a program has no signals
            if is_alike and has_steps and (self._compares(one) or one.new_params):
                groups.setdefault((one.origin, one.claim.kind, one.new_params), []).append(one)
        for key, (first, *_) in list(groups.items()):
            if lost := _engine.lost_inputs(str(first.run.path)):
                self.notes.append(f"stored runs are reused without repeating their steps, since {lost[0]} is gone")
                del groups[key]
        return groups

    def _compares(self, found: _Found) -> bool:
        """Another numerics version may compute other results from the same code."""
        return self._version is None and found.run.numerics_version == _engine.numerics_version

    def _request(self, found: _Found, seconds: float) -> Replay:
        run = found.run
        share = min(1.0, seconds / max(run.host_seconds, 1e-9))
        steps = max(MIN_STEPS, int(share * run.steps_done))
        return Replay(run.path, steps, found.lacking_params, found.new_params, self._compares(found))

    def _settle(self, claims: Sequence[Claim], found: Sequence[_Found], others: Sequence[Labels]) -> None:
        """Gives reused runs their stored names, and the others names that no refused run has."""
        refused = {one.claim.output for one in found if one.objection}
        for one in reversed(found):  # a run's own result counts before its pilots
            if one.claim.output not in refused:
                self._decided[one.claim.output] = Decision(self._kept(one), sorted(one.omitted))
            elif one.run.path != one.claim.output:
                _remove_pilot(one.run.path)
        taken = {one.run.labels.names for one in found if one.claim.output in refused}
        kept = [one.labels for one in self._decided.values()]
        known = [one for one in dict.fromkeys([*kept, *(() if self._version else others)]) if one.names not in taken]
        named: dict[Labels, Labels] = {}
        for claim in (one for one in claims if one.output not in self._decided):
            if claim.labels not in named:
                labels = _named(claim.labels, known, taken, self._version is not None)
                named[claim.labels] = labels.with_signals({**labels.signals, **self._call})
            self._decided[claim.output] = Decision(named[claim.labels], [])

    def _kept(self, found: _Found) -> Labels:
        """Returns the stored names with today's evidence, which counts if the engine resumes or repeats the run."""
        labels = found.run.labels
        history = {key: one for key, one in labels.signals.items() if key in _HISTORY}
        return labels.with_signals({**found.claim.labels.signals, **self._call, **history})

    def _message(self, refused: Sequence[_Found]) -> str:
        first = refused[0]
        path, runs = first.run.path, len({one.claim.output for one in refused})
        if first.objection == _NO_CONSENT:
            some = f"{runs} runs, such as {path.name}" if runs > 1 else path.name
            start = f"{path.parent}: has {some} from an earlier call, whose custom code or data may have changed since"
            return (
                f"{start}; pass resume=True to reuse what is stored, overwrite=True to repeat it, or choose another "
                f"{'output_dir' if self._is_sweep else 'output'}; runs that were stored with a version= are reused "
                "with the same one"
            )
        causes = {one.claim.title: one for one in reversed(refused)}
        lines = [
            f"{f'arms: {title}: ' * bool(title)}{one.run.path}: comes from a run with {one.objection}"
            for title, one in sorted(causes.items())
        ]
        advice = "overwrite=True without resume=True starts over"
        if self._is_sweep:
            both = "resume=True with overwrite=True" if self._version is None else "overwrite=True"
            advice = f"{both} repeats only the runs that have changed, or choose another output_dir"
        if not any(one.new_params or "parameters" in one.claim.labels.differences(one.run.labels) for one in refused):
            advice += f'; if the experiment is the same, pass version="{first.run.labels.versions[0]}"'
        return "\n".join(lines) + ("; " if len(lines) == 1 else "\n") + advice


def _cause(result: pathlib.Path, difference: str) -> str:
    """Returns why a run is refused after its replay has differed."""
    if keys := _engine.changed_inputs(str(result)):
        return f"another file for {keys[0]}, which has changed since the run began"
    return f"other code or data: repeating {result.name} {difference}"


def _named(own: Labels, known: Sequence[Labels], taken: set[tuple[str, str]], has_version: bool) -> Labels:
    """Adopts the names of known runs with the same code and data. Appends "#2" and so on to avoid all others.

    A version stands for any code, so with one, the known runs are only those that it has accepted."""
    adopted, unfit = [], set()
    for part, name in enumerate(own.names):
        alike = [one for one in known if name and one.names[part].rpartition(" ")[0] == name.rpartition(" ")[0]]
        fit = [one.names[part] for one in alike if identity.NAMING[part].isdisjoint(own.differences(one))]
        fit += [one.names[part] for one in alike if has_version]
        unfit |= {one.names[part] for one in alike} - set(fit)
        adopted.append([*fit, name][0])
    numbered = ([name and f"{name}#{number}" for name in own.names] for number in itertools.count(2))
    choices = (one for one in itertools.chain([adopted], numbered) if unfit.isdisjoint(one))
    model, rule = next(one for one in choices if tuple(one) not in taken)
    return own._replace(model=model, rule=rule)


def _remove_pilot(pilot: pathlib.Path) -> None:
    """Deletes a pilot with its checkpoints, since the engine never replaces that of another scenario."""
    for path in [*pilot.parent.glob(f"{glob.escape(pilot.name)}*.checkpoint"), pilot]:
        path.unlink(missing_ok=True)


def mentioned(keys: Any, folder: pathlib.Path) -> list[pathlib.Path]:
    """Returns the results that a scenario names, such as the references of consensus control."""
    names = re.findall(r"""["']([^"'\n]+\.h5)\\?["']""", repr(keys))
    return [base / name for name in names for base in (folder, pathlib.Path())]
