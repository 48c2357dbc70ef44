"""Chooses between worker threads and worker processes. Both give bitwise the same results, so timings may decide.

Threads share Python's lock, which even a step of ResNet-20 holds for a tenth of its time, and PyTorch's random
generator. A process costs a fork, and then less in each step than the lock does. But it has its own copy of all
objects, so code that may communicate through one keeps its threads."""

from __future__ import annotations

import inspect
import time

from consim._data.samples import UserSamples
from consim._gradients import processes
from consim._gradients.runner import Setup
from consim._gradients.worker import Worker
from consim._state import reach
from consim._state.replicas import Replicas
from consim._task.task import Task
from consim._torch import compat

_SECONDS_PER_WORKER = 1.0  # of computation; a fork and its first step take about a tenth of that


def needs_processes(replicas: Replicas) -> bool:
    """Whether threads would have to take turns for whole steps."""
    findings, guards = replicas.findings, replicas.guards
    take_turns = findings.draws or findings.attribute_bytes or replicas.is_borrowed
    if not take_turns or not processes.can_train_in_forks():
        return False
    shared = [one.name for one in guards.of_optimizer.changes()]
    for name in shared or ([] if findings.draws else sum(guards.shared_changes(), [])):
        findings.note(
            f"threads take turns, so that all steps can update {name}; with processes=… they run in parallel, and "
            "each process updates only its own copy"
        )
        return False
    return True


def is_self_contained(task: Task, replicas: Replicas) -> bool:
    """Whether the user's code refers to nothing through which it could pass values on without a note."""
    guards, modules = replicas.guards, replicas.first.inside.modules.values()
    datasets = [one.reach for one in task.data.sets.values() if isinstance(one, UserSamples)]
    metrics = map(reach.of_dataset, task.metrics.values())
    return not (
        guards.has_blind_spots
        or any(guards.shared_changes())
        or any(guards.of_optimizer.changes())
        or any(one.has_handles or one.has_user_code for one in (*datasets, *metrics))
        or any(map(compat.is_compiled, modules))  # each process would compile it again
    )


def note_lost_output(task: Task, replicas: Replicas) -> None:
    """Names a file of the step, or an empty container of a metric function, that processes would fill in vain."""
    names = [slot.name for slot, file in replicas.outside.files if getattr(file, "mode", "w") not in ("r", "rb")]
    for function in filter(inspect.isfunction, task.metrics.values()):
        containers = reach.of_dataset(function).containers
        names += [one.name for one in containers if len(one.holder) == 0 and type(one.holder) is not reach.Places]
    for name in names[:1]:
        replicas.findings.note(f"what worker processes write to {name} may be lost; pass processes=False to keep it")


def benefits_from_processes(training: Setup, steps_per_worker: float, batch_size: int) -> bool:
    """Whether the run is long enough to repay the forks."""
    needed = _SECONDS_PER_WORKER / max(steps_per_worker, 1e-9)
    seconds, samples = training.replicas.findings.fastest_step
    if seconds < needed <= seconds * batch_size / samples:  # the trial's smaller batch leaves it open
        seconds = _time_of_step(training, batch_size)
    return seconds >= needed and processes.can_train_in_forks()


def _time_of_step(training: Setup, batch_size: int) -> float:
    rows, batch = training.replicas.initial_rows(), training.batches.plain(training.batches.trial(batch_size, 0))
    with (worker := Worker(training)).copy(rows) as replica:
        begin = time.thread_time()
        worker.trial_step(rows, 1, batch, replica)
        return time.thread_time() - begin
