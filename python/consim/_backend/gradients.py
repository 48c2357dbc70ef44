"""Computes the gradients of a batch of nodes: in one call where possible, and otherwise one node after the other."""

from __future__ import annotations

import functools
from collections.abc import Sequence
from typing import Any, NamedTuple, Optional

import numpy
import torch
from torch import Tensor

from consim._backend.device import Results, upload
from consim._backend.mixing import clipped, norms_of
from consim._backend.rows import NO_ROW, HostRows
from consim._backend.updates import decayed
from consim._backend.vectorized import Vectorized
from consim._data.samples import Place
from consim._gradients.worker import Worker
from consim._state.replica import Choice, Rows
from consim._torch.compat import OutOfMemory

Effects = tuple[list[int], Optional[numpy.ndarray], dict[str, float]]  # `idle`, `change` and `values` of worker.Outcome


class _Job(NamedTuple):
    node: int
    place: Place
    seed: int
    samples: numpy.ndarray
    state: numpy.ndarray  # a view of the node's buffers
    point: int
    out: int
    copy: int
    decay: float


class Gradients:
    def __init__(self, rows: HostRows, results: Results, worker: Worker, vectorized: Vectorized | None) -> None:
        self._rows, self._results, self._worker, self._vectorized = rows, results, worker, vectorized
        self._unread: set[int] = set()  # the nodes whose latest state is still on the device

    def compute(self, given: Sequence[Any], max_norm: float) -> list[Effects]:
        """Writes the rows of Backend::Gradient, and adds each job's loss and squared norm to the results."""
        jobs = [_Job(*one) for one in given]
        if any(job.node in self._unread for job in jobs):
            self._results.synchronize()
        found: dict[int, tuple[Tensor, Effects]] = {}
        for decay in dict.fromkeys(job.decay for job in jobs):
            found.update(self._together([job for job in jobs if job.decay == decay], max_norm))
        results = [found.get(job.node) or self._alone(job, max_norm) for job in jobs]
        self._results.add(torch.stack([scalars for scalars, _ in results]))
        return [effects for _, effects in results]

    def _together(self, jobs: list[_Job], max_norm: float) -> dict[int, tuple[Tensor, Effects]]:
        """Computes the jobs whose batches have the usual shape. One of them stands in for the call's other nodes."""
        if (call := self._vectorized) is None:
            return {}
        jobs = [job for job in jobs if self._has_only_rows(job)]
        batches = {job.node: call.tensors_of(self._worker.read(job.seed, job.samples, job.place)) for job in jobs}
        present = {job.node % call.nodes: job for job in jobs if batches[job.node]}
        if not present:
            return {}
        padding = next(iter(present.values()))._replace(out=NO_ROW, copy=NO_ROW)
        jobs = [present.get(position, padding) for position in range(call.nodes)]
        x = self._rows.stack([job.point for job in jobs])
        try:
            step = call(x, numpy.stack([job.state for job in jobs]), [batches[job.node] for job in jobs])
        except OutOfMemory:
            raise
        except Exception as error:  # if the cause is in the model or the data, `_alone` raises it again
            reason = str(error).partition("\n")[0]
            if len(present) == 1:
                self._worker.replicas.findings.note(
                    f"model: some nodes were computed one by one, which is slower: {reason}"
                )
                return {}
            # One node's failure must not change the rounding of the others.
            return {node: one for job in present.values() for node, one in self._together([job], max_norm).items()}
        if step.states is not None:
            self._unread.update(job.node for job in present.values())
            self._results.add(step.states, functools.partial(self._store_states, present))
        scalars = self._finish(jobs, x, step.losses, step.gradients, step.idle, max_norm).unbind()
        return {
            job.node: (scalars[position], (step.idle, None, step.values[position])) for position, job in present.items()
        }

    def _has_only_rows(self, job: _Job) -> bool:
        nodes = self._worker.nodes
        if nodes is None or not nodes.needs_replica(job.node):
            return True
        x = None if job.node in nodes.made else self._rows[job.point]
        return nodes.is_unchanged(Rows(x, job.state, job.state[:0], Choice(job.node, *job.place, True)), job.seed)

    def _store_states(self, jobs: dict[int, _Job], states: numpy.ndarray) -> None:
        for position, job in jobs.items():
            job.state[:] = states.reshape(-1, len(job.state))[position]
            self._unread.remove(job.node)

    def _alone(self, job: _Job, max_norm: float) -> tuple[Tensor, Effects]:
        x = self._rows[job.point]
        g = torch.empty_like(x)
        arrays = (x.numpy(), job.state, g.numpy()) if x.device.type == "cpu" else (x, job.state, g)
        rows = *arrays, Choice(job.node, is_own=True)
        loss, idle, change, values = self._worker.gradient(rows, job.seed, job.samples, job.place, len(job.samples))
        if change is not None and job.decay != 0:
            x = x + torch.from_numpy(change).to(x.device)
        losses = upload(torch.from_numpy(numpy.array([loss])), x.device)
        return self._finish([job], x[None], losses, g[None], idle, max_norm)[0], (idle, change, values)

    def _finish(
        self, jobs: list[_Job], x: Tensor, losses: Tensor, g: Tensor, idle: list[int], max_norm: float
    ) -> Tensor:
        """Clips, decays and writes the gradients. Returns a row with the loss and the squared norm for each."""
        rows, norms, decay = self._rows, norms_of(g), jobs[0].decay
        out = decayed(clipped(g, norms, max_norm) if max_norm else g, x, decay, rows.decays)
        for block in idle if decay != 0 else ():
            out[:, rows.blocks[block]] = 0
        rows.write([job.copy for job in jobs], g)
        rows.write([job.out for job in jobs], out)
        return torch.cat([losses.double()[:, None], norms.square()], 1)
