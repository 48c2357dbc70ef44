"""Labels a single run. The engine asks for that once it has set the number of nodes."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from consim import _engine
from consim._resume import identity, replay, reuse, stored
from consim._resume.identity import Identity, Labels


class Labeler:
    """Each of its methods is a protocols.Labeler.

    Args:
        work: A runs.Work.
        task: Its task.Task, or None.
        rule: The instance of its rule, or None.
        what: The scenario, as for `runs.prepared`.
        options: How the run is executed.
        execute: `runs.execute`.

    Attributes:
        notes: Warnings for the run, once the engine has asked.
    """

    def __init__(
        self,
        work: Any,
        task: Any,
        rule: Any,
        what: Mapping[str, Any],
        options: _engine.RunOptions,
        execute: Callable[..., Mapping[str, Any]],
    ) -> None:
        self._work, self._task, self._rule, self._what = work, task, rule, what
        self._options, self._execute = options, execute
        self.notes: list[str] = []

    def planned(self, _: str) -> Labels:
        """Returns the labels that a sweep has planned."""
        labels = Labels(*_engine.labels_in(self._what["scenario"]))
        return labels if self._task is None and self._rule is None else self._executed(labels)

    def temporary(self, output: str) -> Labels:
        """Nobody resumes a temporary result, so it needs no probes, unless it has to match a reference run."""
        return self.kept(output) if self._references() else self._identity().labels

    def kept(self, _: str) -> Labels:
        """Raises InputError if the run would continue a result or a pilot that it must not reuse."""
        if not any((own := self._identity()).labels):
            return own.labels
        options, version = self._options, self._work.version
        output, pilots = options.output, stored.pilots_of(options.output)
        starts_over = options.overwrite and not options.resume
        files = [output, *pilots] if options.resume else pilots
        if os.path.exists(output) and not (options.resume or options.overwrite):
            files = []  # the engine refuses to replace it
        decisions = reuse.Reuse(options.resume, starts_over, version, is_sweep=False)
        claim = reuse.Claim(output, own.probed(), self._work.params._values)
        (decision,) = decisions.decide([claim], {output: files}, self._references(), self._repeat)
        self.notes += decisions.notes
        return self._executed(decision.labels)

    def _identity(self) -> Identity:
        work = self._work
        if work.version is not None and self._task is None and self._rule is None:
            self.notes.append(reuse.IDLE_VERSION)
        return Identity(self._task, self._rule, work.version, identity.of_arguments(callbacks=work.callbacks))

    def _references(self) -> list[pathlib.Path]:
        what = self._what
        return reuse.mentioned([what["scenario"], what["set"]], pathlib.Path(what["file"]).parent)

    def _repeat(self, replays: Sequence[tuple[str, replay.Replay]]) -> list[str]:
        return [one.execute(self._work, self._execute) for _, one in replays]

    def _executed(self, labels: Labels) -> Labels:
        return stored.as_executed(labels, self._options, replay.machine_of(self._work))
