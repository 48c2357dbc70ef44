"""Decides where the user's code runs: on the calling thread, in worker threads or in worker processes.

Threads share Python's lock, which even a step of ResNet-20 holds for a tenth of its time, and PyTorch's random
generator. A process costs a fork, and then less in each step than the lock does. But it has its own copy of all
objects, and lacks the threads behind writers and pools. So unless the user chooses with `processes=`:

* Code that may have side effects gets a single worker, on the calling thread.
* So do very short steps, unless the user gives `threads=`.
* Otherwise all kinds of workers give bitwise the same results, and timings may decide.
* A dataset that isn't self-contained is read in the calling process and in one order, whichever workers compute."""

from __future__ import annotations

import dataclasses
import pickle
import time
from collections.abc import Mapping
from typing import Any

import torch

from consim._data.samples import Samples, UserSamples, bytes_of
from consim._gradients import ordered_reading, processes
from consim._gradients.runner import Setup
from consim._gradients.worker import Worker
from consim._loss.custom_metrics import accumulates
from consim._state import reach
from consim._state.findings import Findings
from consim._state.footprint import Footprint
from consim._state.rehearsal import Rehearsal
from consim._state.replicas import Replicas, lock_of
from consim._task.task import Task
from consim._torch import compat, torch_state
from consim._torch.nested import as_containers, tensors_in

_BRIEF_SECONDS = 6e-4  # of a step; handing it to another worker would take longer than replaying it
_SECONDS_PER_WORKER = 1.0  # of computation; a fork and its first step take about a tenth of that


@dataclasses.dataclass(frozen=True)
class Limits:
    """What the user's code rules out, with the reasons. By default it rules out nothing."""

    side_effect: str = ""  # requires a single worker
    is_certain: bool = False  # whether worker processes would lose it, instead of just being unproven
    interference: str = ""  # a change by a callback or a rule, which requires a single worker too
    reading: str = ""  # requires that the calling process reads the sets `read_in_order`
    read_in_order: tuple[Samples, ...] = ()
    sensing: str = ""  # rules out a replay of recorded steps, as all of the above do

    @property
    def one_worker(self) -> str:
        return self.side_effect or self.interference


class Examination:
    """Examines a custom model. Create it before the first trial step, and call `limits` after the last."""

    def __init__(self, task: Task) -> None:
        own = {"model": task.model, "the loss": reach.loss_module(task.loss)}
        own.update({f"the metric {name}": one for name, one in task.metrics.items() if accumulates(one)})
        shared = {task.objective.argument: task.loss, "optimizer": task.optimizer and task.optimizer.optimizer}
        with lock_of(task.model):
            self._code = Footprint({**shared, **task.metrics, "a global hook": compat.global_hooks()}, own)
        self._task, self.rehearsal = task, Rehearsal(self._code)

    def limits(self, training: Setup, companions: Mapping[str, Any]) -> Limits:
        """`companions` are the callbacks and the rule."""
        code, sets, guards = self._code, self._task.data.sets, training.replicas.guards
        data = {name: Footprint({name: one.contents}, {}, code) for name, one in sets.items()}
        changed = [*sum(guards.shared_changes(), []), *(one.name for one in guards.of_optimizer.changes())]
        effects = [f"a step changes {name}" for name in changed] + [f"a step uses {name}" for name in code.foreign]
        effects += [f"a step may change {name}" for name in code.changes()]
        effects += [f"reading {name} may change {one}" for name, found in data.items() for one in found.changes(code)]
        reading = {}
        for name, samples in sets.items():
            if isinstance(samples, UserSamples):
                reason, obstacle = _try_reading(samples, training, _memory_of(name, data))
                effects += [f"{name} {obstacle}"] * bool(obstacle)
                reading.update({name: reason} if reason else {})
        others = Footprint(companions, {}, code)
        interference = [name for reader in (code, *data.values()) for name in others.changes(reader)]
        return Limits(
            next(iter(effects), ""),
            bool(changed or code.changes()),
            next((f"a callback or the rule may change {name}" for name in interference), ""),
            next(iter(reading.values()), ""),
            tuple(sets[name] for name in reading),
            next((f"a step uses {name}" for name in sorted(code.senses)), ""),
        )


def is_self_contained(task: Task | None, others: Mapping[str, Any]) -> bool:
    """Whether whole runs may execute in forks. `others` is the code that isn't part of a step, such as callbacks."""
    code = Examination(task)._code if task else Footprint({}, {})
    data = {name: one.contents for name, one in task.data.sets.items()} if task else {}
    rest = (Footprint({name: one}, {}, code) for name, one in {**data, **others}.items())
    return not any(one.foreign or one.changes() for one in (code, *rest))


def _memory_of(name: str, data: Mapping[str, Footprint]) -> str:
    """Returns why a set's samples may depend on its process or on what was read before, or ""."""
    own = data[name]
    changed = [*own.changes(), *(one for other in data.values() if other is not own for one in other.changes(own))]
    reasons = [f"{name} uses {one}" for one in own.foreign] + [f"{one} may change" for one in changed]
    return next(iter(reasons), f"{name} depends on its process" * ("getpid" in own.names))


def _try_reading(samples: UserSamples, training: Setup, reason: str) -> tuple[str, str]:
    """Reads one sample repeatedly. Returns the reason for reading in order, and what requires a single worker."""

    def read(seed: int) -> list[Any]:
        with training.precision.step(), torch_state.seeded(seed, generators=training.shared_generators):
            return [samples.batch(torch.zeros(1, dtype=torch.int64, device="cpu")) for _ in range(4)]

    def contents(batches: list[Any]) -> list[bytes]:
        return [bytes(bytes_of(one)) for one in tensors_in(as_containers(batches))]

    try:
        with samples.unopened():
            first = contents(read(1))
            training.watchdog.delegate().call(lambda: read(2))  # an in-place transform now changes other pixels
            second = read(1)
    except Exception as error:  # the run reports it if the calling thread gets it too
        return reason, f"raises {type(error).__name__} in another thread"
    if not (reason := reason or "reading a sample changes it" * (contents(second) != first)):
        return "", ""
    try:
        pickle.loads(ordered_reading.pickled(second))
    except Exception:
        return reason, "has batches that can't be pickled"
    return reason, ""


def take_turns(replicas: Replicas) -> bool:
    """Whether threads would have to take turns for whole steps."""
    return bool(replicas.findings.draws or replicas.findings.attribute_bytes or replicas.is_borrowed)


def is_brief(findings: Findings, batch_size: int) -> bool:
    """Whether the steps are so short that several workers would be slower than one."""
    seconds, samples = findings.fastest_step
    return (seconds + findings.fastest_read) * batch_size / samples < _BRIEF_SECONDS


def is_long(training: Setup, steps_per_worker: float, batch_size: int) -> bool:
    """Whether the run is long enough to repay forks."""
    needed = _SECONDS_PER_WORKER / max(steps_per_worker, 1e-9)
    seconds, samples = training.replicas.findings.fastest_step
    if seconds < needed <= seconds * batch_size / samples:  # the trial's smaller batch leaves it open
        seconds = _time_of_step(training, batch_size)
    return seconds >= needed


def _time_of_step(training: Setup, batch_size: int) -> float:
    rows, batch = training.replicas.initial_rows(), training.batches.plain(training.batches.trial(batch_size, 0))
    with (worker := Worker(training)).copy(rows) as replica:
        begin = time.thread_time()
        worker.trial_step(rows, 1, batch, replica)
        return time.thread_time() - begin


def note_on_speed(limits: Limits, replicas: Replicas, workers: int, steps: float, can_fork: bool) -> str:
    """Returns what `processes=` would gain and change for `steps` steps in all, or "" if the limits cost little."""
    step, read = replicas.findings.fastest_step[0], replicas.findings.fastest_read
    is_serial = bool(limits.one_worker)
    serial = step + read if is_serial else read * bool(limits.reading)
    gain = serial * workers / (step + read)
    if not (gain >= 1.5 and steps * serial * (1 - 1 / gain) >= _SECONDS_PER_WORKER):
        return ""
    cause = f"one worker computes all steps, since {limits.one_worker}"
    if not is_serial:
        cause = f"the calling process reads one batch at a time, since {limits.reading}"
    ways = []
    if can_fork and processes.can_train_in_forks():
        ways.append(
            f"processes={workers} could be up to {gain:.0f} times as fast, but each process has its own copy of your "
            "objects, so changes to them are lost, and their threads and connections may hang"
        )
    if is_serial and not take_turns(replicas):
        ways.append(f"processes=False runs {workers} threads, whose steps overlap and come in any order")
    return "; ".join([cause, *ways]) if ways else ""


def note_on_choice(limits: Limits, in_processes: bool) -> str:
    """Returns what is lost with the workers that the user has asked for, or ""."""
    if limits.interference:
        return (
            f"{limits.interference}, which parallel workers don't see in time; threads=1 without processes avoids that"
        )
    if in_processes and limits.is_certain:
        return f"{limits.side_effect}; changes in worker processes are lost, so remove processes= to keep them"
    return ""
