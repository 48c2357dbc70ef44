"""Computes the gradients of a batch of nodes: in one call where possible, and otherwise one node after the other."""

from __future__ import annotations

import functools
from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy
import torch
from torch import Tensor

from consim._backend.device import Results
from consim._backend.mixing import clipped, norms_of
from consim._backend.rows import NO_ROW, HostRows
from consim._backend.updates import decayed
from consim._backend.vectorized import Vectorized
from consim._data.samples import Place
from consim._gradients import device_step
from consim._gradients.worker import Worker
from consim._state.node_state import Reading
from consim._state.replica import Choice, Rows
from consim._torch import out_of_memory
from consim._torch.guesses import Guesses
from consim._torch.transfers import upload

Effects = tuple[list[int], numpy.ndarray | None, dict[str, float]]  # `idle`, `change` and `values` of worker.Outcome


class _Job(NamedTuple):
    node: int
    place: Place
    seed: int
    samples: numpy.ndarray
    state: numpy.ndarray  # a view of the node's buffers
    point: int
    out: int
    copy: int
    max_norm: float
    decay: float


class Gradients:
    def __init__(self, rows: HostRows, results: Results, worker: Worker, vectorized: Vectorized | None) -> None:
        self._rows, self._results, self._worker, self._vectorized = rows, results, worker, vectorized
        self._unread: set[int] = set()  # the nodes whose latest state is still on the device
        self._guesses, self._is_on_cpu = Guesses(), rows.device.type == "cpu"

    def compute(self, given: Sequence[Any]) -> list[Effects]:
        """Writes the rows of Backend::Gradient, and adds each job's loss and squared norm to the results."""
        jobs = [_Job(*one) for one in given]
        self._worker.replicas.common.last_parameters.clear()
        for job in jobs:
            self.wait_for_buffers(job.node)
        found: dict[int, tuple[Tensor, Effects]] = {}
        for kind in dict.fromkeys((job.max_norm, job.decay) for job in jobs):
            found.update(self._together([job for job in jobs if (job.max_norm, job.decay) == kind]))
        others = iter(self._one_by_one([job for job in jobs if job.node not in found]))
        results = [found.get(job.node) or next(others) for job in jobs]
        self._results.add(torch.stack([scalars for scalars, _ in results]))
        return [effects for _, effects in results]

    def wait_for_buffers(self, node: int) -> None:
        """Completes a node's row of buffers."""
        if node in self._unread:
            self._results.synchronize()

    def store_buffers(self, node: int, reading: Reading, row: numpy.ndarray) -> None:
        """Writes a node's row of buffers with the next download."""

        def store(values: numpy.ndarray) -> None:
            row[:] = reading._replace(buffers=torch.from_numpy(values)).row()
            self._unread.remove(node)

        if reading.buffers is None or reading.buffers.device.type == "cpu":
            row[:] = reading.row()
        else:
            self._unread.add(node)
            self._results.add(reading.buffers, store)

    def _together(self, jobs: list[_Job]) -> dict[int, tuple[Tensor, Effects]]:
        """Computes the jobs whose batches have the usual shape. One of them stands in for the call's other nodes."""
        if (call := self._vectorized) is None:
            return {}
        jobs = self._with_only_rows(jobs)
        batches = {job.node: call.tensors_of(self._worker.read(job.seed, job.samples, job.place)) for job in jobs}
        present = {job.node % call.nodes: job for job in jobs if batches[job.node]}
        if not present:
            return {}
        padding = next(iter(present.values()))._replace(out=NO_ROW, copy=NO_ROW)
        jobs = [present.get(position, padding) for position in range(call.nodes)]
        x = self._rows.stack([job.point for job in jobs])
        try:
            step = call(x, numpy.stack([job.state for job in jobs]), [batches[job.node] for job in jobs])
        except Exception as error:  # if the cause is in the model or the data, a separate step raises it again
            out_of_memory.check(error)
            reason = str(error).partition("\n")[0]
            if len(present) == 1:
                self._worker.replicas.findings.note(
                    f"model: some nodes were computed one by one, which is slower: {reason}"
                )
                return {}
            # One node's failure must not change the rounding of the others.
            return {node: one for job in present.values() for node, one in self._together([job]).items()}
        if step.states is not None:
            self._unread.update(job.node for job in present.values())
            self._results.add(step.states, functools.partial(self._store_states, present))
        scalars = self._finish(jobs, x, step.losses, step.gradients, step.idle).unbind()
        return {
            job.node: (scalars[position], (step.idle, None, step.values[position])) for position, job in present.items()
        }

    def _with_only_rows(self, jobs: list[_Job]) -> list[_Job]:
        """Selects the nodes that have no state besides their rows."""
        nodes, replicas = self._worker.nodes, {}
        for job in jobs:
            if nodes is not None and nodes.needs_replica(job.node):
                x = None if job.node in nodes.made else self._rows[job.point]
                rows = Rows(x, job.state, job.state[:0], Choice(job.node, *job.place, True))
                with nodes.locks[job.node]:
                    replicas[job.node] = nodes.replica(rows, job.seed)

        def undo() -> None:
            for replica in replicas.values():
                replica.check_again()

        checks = [replica.is_unchanged for replica in replicas.values()]
        answers = [check() for check in checks] if self._is_on_cpu else self._guesses.results(checks, undo)
        changed = {node for node, is_unchanged in zip(replicas, answers) if not is_unchanged}
        return [job for job in jobs if job.node not in changed]

    def _store_states(self, jobs: dict[int, _Job], states: numpy.ndarray) -> None:
        for position, job in jobs.items():
            job.state[:] = states.reshape(-1, len(job.state))[position]
            self._unread.remove(job.node)

    def _one_by_one(self, jobs: list[_Job]) -> list[tuple[Tensor, Effects]]:
        """On a device, the steps share one wait, unless each has to find its loss scale."""
        if self._is_on_cpu or not jobs or self._worker.precision.loss_scales != [1]:
            return [self._alone(job) for job in jobs]
        rows = [self._rows_of(job) for job in jobs]
        steps = [self._worker.launch(own, job.seed, job.samples, job.place) for job, own in zip(jobs, rows)]
        outcomes = device_step.complete(steps)
        del steps
        losses = self._uploaded([outcome[0] for outcome in outcomes])
        results = []
        for job, own, loss, (_, idle, change, values, state) in zip(jobs, rows, losses, outcomes):
            job.state[:] = state
            results.append(self._finish_one(job, own, loss, (idle, change, values)))
        return results

    def _alone(self, job: _Job) -> tuple[Tensor, Effects]:
        rows = self._rows_of(job)
        arrays = rows._replace(parameters=rows.parameters.numpy(), out=rows.out.numpy()) if self._is_on_cpu else rows
        loss, idle, change, values = self._worker.gradient(arrays, job.seed, job.samples, job.place, len(job.samples))
        return self._finish_one(job, rows, self._uploaded([loss])[0], (idle, change, values))

    def _rows_of(self, job: _Job) -> Any:
        x: Any = self._rows[job.point]
        return Rows(x, job.state, torch.empty_like(x), Choice(job.node, *job.place, True))  # type: ignore[arg-type]

    def _uploaded(self, losses: list[float]) -> Tensor:
        return upload(torch.from_numpy(numpy.array(losses)), self._rows.device)

    def _finish_one(self, job: _Job, rows: Any, loss: Tensor, effects: Effects) -> tuple[Tensor, Effects]:
        x, (idle, change, _) = rows.parameters, effects
        if change is not None and job.decay != 0:
            x = x + torch.from_numpy(change).to(x.device)
        return self._finish([job], x[None], loss[None], rows.out[None], idle)[0], effects

    def _finish(self, jobs: list[_Job], x: Tensor, losses: Tensor, g: Tensor, idle: list[int]) -> Tensor:
        """Clips, decays and writes the gradients. Returns a row with the loss and the squared norm for each."""
        rows, norms, max_norm, decay = self._rows, norms_of(g), jobs[0].max_norm, jobs[0].decay
        out = decayed(clipped(g, norms, max_norm) if max_norm else g, x, decay, rows.decays)
        for block in idle if decay != 0 else ():
            out[:, rows.blocks[block]] = 0
        rows.write([job.copy for job in jobs], g)
        rows.write([job.out for job in jobs], out)
        return torch.cat([losses.double()[:, None], norms.square()], 1)
