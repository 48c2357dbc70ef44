"""The trial steps before a run. They find errors early, lay out the row of buffers, and choose how steps run."""

from __future__ import annotations

import math
import time

import numpy
import torch

from consim import _engine
from consim._data.batches import Batch
from consim._data.samples import bytes_of
from consim._gradients.runner import Setup
from consim._gradients.worker import Worker
from consim._output.state_dicts import LOSS
from consim._state import round_hooks
from consim._state.client_state import ClientState
from consim._state.findings import RepeatTrial
from consim._state.loan import iterator_error
from consim._state.node_state import Form, forms_for_row
from consim._state.replica import Replica, Rows
from consim._torch import out_of_memory, torch_state
from consim._torch.nested import as_containers, tensors_in
from consim._updates.optimizers import Optimizer

_UNREPEATABLE = (
    "{}, so the run isn't reproducible; draw random numbers from the global generators of PyTorch, NumPy or Python, "
    "which consim seeds"
)


def read_batch(training: Setup, size: int) -> Batch:
    """Returns a batch, after checking whether reading it draws random numbers, and is repeatable."""
    contents, findings = [], training.replicas.findings
    for _ in range(2):
        with training.precision.step(), torch_state.seeded(1, generators=training.shared_generators):
            before, begin = torch_state.generator_states(), time.perf_counter()
            batch = training.batches.plain(training.batches.trial(size, 0))
            findings.fastest_read = min(findings.fastest_read, time.perf_counter() - begin)
            contents.append([bytes(bytes_of(one)) for one in tensors_in(as_containers(batch.copy().collated()))])
            findings.draws |= torch_state.generator_states() != before
    if contents[0] != contents[1]:
        findings.note(_UNREPEATABLE.format("train: the same index gives different samples"))
    return batch


def train_node(
    training: Setup, worker: Worker, optimizer: Optimizer | None, batch: Batch, holds_rows: bool, owners: ClientState
) -> numpy.ndarray | None:
    """Takes a round of two steps as a node would, and records what they change.

    Returns the gradient of the first step if `kernels_agree` can use it."""
    replicas, findings = training.replicas, training.replicas.findings
    rows = replicas.initial_rows()
    replicas.attributes.initial = b""
    node = replicas.copy(rows, starts_round=False)
    if optimizer:
        is_plain = optimizer.attach(node, rows, 0).is_plain
        replicas.attributes.initial = replicas.attributes.save(node)
        if is_plain and node.device.type != "cpu" and not (holds_rows or replicas.attributes.initial):
            findings.has_cpu_optimizer = True  # beside the rows
            optimizer.attach(node, rows, 0)
    if training.micro_batch_size is not None:
        worker.trial_step(rows, 1, batch)  # finds where the loss is computed, on which the weights depend
        worker.check_micro_batches(rows, batch.copy(), training.micro_batch_size)
    outcomes, state, gradient = [], rows.state.copy(), None
    replicas.try_round_hook(node, rows, round_hooks.START)
    for is_last in (False, True):
        begin = time.thread_time()
        outcome, drew = worker.trial_step(rows, 1, batch, node)
        findings.fastest_step = min(findings.fastest_step, (time.thread_time() - begin, batch.size))
        if training.uses_kernels and not (is_last or optimizer or replicas.has_round_hooks):
            gradient, rows = rows.out, rows._replace(out=numpy.empty_like(rows.out))
        outcomes.append(outcome)
        findings.draws |= drew
        if optimizer:
            optimizer.try_update(node, rows, is_last)
            replicas.write_initial(rows.parameters)
        # An EMA teacher starts as a copy of the student, so it changes only once the parameters have moved.
        numpy.add(numpy.multiply(rows.parameters, 1.01, out=rows.parameters), 1e-3, out=rows.parameters)
        if is_last:
            replicas.try_round_hook(node, rows, round_hooks.END)
        with node.active(runs_code=False):
            forms = forms_for_row(node.changes(), node.inside)
        _extend_row(node, {**dict.fromkeys(owners.buffers_for_row(node) if is_last else ()), **forms})
    _note_owners(node, replicas.initial_state, owners)
    findings.attribute_bytes = len(replicas.attributes.save(node))  # the vocabulary learns
    if findings.viewed & replicas.common.frozen.given.keys():
        raise RepeatTrial
    idle = [name for i, name in enumerate(node.trained) if all(i in one.idle for one in outcomes)]
    for name in [name for name in idle if name.startswith(LOSS)][:1]:
        findings.note(
            f"loss: {name} gets no gradient in the first steps, but is mixed like any parameter and counts as traffic; "
            "if it is constant, call requires_grad_(False) on it"
        )
    _reject_views(node, replicas.views)
    del node
    replicas.write_initial(rows.parameters)
    _check_repeatable(training, worker, rows._replace(state=state), batch, outcomes[0].loss)
    return gradient


def _reject_views(node: Replica, views: set[str]) -> None:
    with node.active(runs_code=False):
        kept = views and views - {one.name for one in node.changes()}
    for name in sorted(kept)[:1]:
        raise _engine.InputError(
            f"model: {name} is a view of a parameter, but no longer follows it in a node's copy, as after "
            "copy.deepcopy; take the view in forward(), or clone() it to keep the initial values"
        )


def _note_owners(node: Replica, initial: numpy.ndarray, owners: ClientState) -> None:
    with node.active(runs_code=False):
        row, entries = node.state.current(initial), node.state.entries.values()
        changed = [one.slot for one in entries if row[one.whole].tobytes() != initial[one.whole].tobytes()]
        changed += [one.slot for one in node.changes()]
        node.findings.named.update(one.name for one in changed)
        owners.check_changes(node, changed)


def _extend_row(node: Replica, forms: dict[str, Form | None]) -> None:
    findings = node.findings
    if not findings.is_layout_stored and (new := forms.keys() - findings.in_row.keys()):
        findings.in_row.update({name: forms[name] for name in new})
        raise RepeatTrial


def _check_repeatable(training: Setup, worker: Worker, rows: Rows, batch: Batch, first_loss: float) -> None:
    """Repeats the first step on a copy."""
    replicas, findings = training.replicas, training.replicas.findings

    def is_same(seed: int) -> bool:
        loss = worker.trial_step(rows, seed, batch)[0].loss
        return loss == first_loss or (math.isnan(loss) and math.isnan(first_loss))

    inside = replicas.first.inside
    findings.draws |= bool(inside.generators or training.shared_generators) or replicas.first.device.type != "cpu"
    findings.draws = findings.draws or not is_same(2)  # within torch.random.fork_rng, draws leave no trace
    is_repeatable = not findings.draws or is_same(1)
    values, grown = replicas.guards.shared_changes()
    if not is_repeatable and values + grown:
        raise _engine.InputError(
            f"model: the loss depends on {(values + grown)[0]}, which each step changes but which is outside the "
            "model, so all nodes would share it; make it an attribute of the model or of a loss module"
        )
    if not is_repeatable and (iterators := inside.iterators + replicas.outside.iterators):
        raise iterator_error(iterators[0][0].name)
    if not is_repeatable:
        findings.note(_UNREPEATABLE.format("model: the same step gives different losses"))


def check_single_samples(training: Setup, rounds: _engine.Rounds, batch_size: int) -> None:
    """Tries a batch of one sample, if that is the last of some client's epoch. Batch norm may reject it."""
    clients = [i for i, size in enumerate(rounds.samples) if size % batch_size == 1]
    number, client = rounds.first_round_of(clients) if clients else (-1, -1)
    if client < 0:
        return
    try:
        Worker(training).trial_step(training.replicas.initial_rows(), 1, read_batch(training, 1))
    except (ValueError, RuntimeError, IndexError) as error:
        out_of_memory.check(error)
        size = rounds.samples[client]
        advice = (
            "set algorithm.drop_last = true" if size > 1 else "algorithm.drop_last keeps it, so give it more samples"
        )
        raise _engine.InputError(
            f"algorithm.drop_last: client {client} has {size} samples, so in round {number} its last batch has only "
            f"one, which the model rejects ({str(error).splitlines()[0]}); {advice}"
        ) from error


def kernels_agree(training: Setup, batch: Batch, with_kernels: numpy.ndarray | None) -> bool:
    """Compares a gradient with PyTorch's. The kernels round exact zeros, which matters to a ReLU or a sign."""

    def gradient(uses_kernels: bool) -> numpy.ndarray:
        training.uses_kernels, rows = uses_kernels, training.replicas.initial_rows()
        Worker(training).trial_step(rows, 1, batch)
        return rows.out

    gradients = list(map(torch.from_numpy, (gradient(True) if with_kernels is None else with_kernels, gradient(False))))
    noise = 1e-4 * gradients[1].norm()  # such as the gradient of a bias before batch norm
    pairs = zip(*map(training.replicas.first.parameters.split, gradients))
    return all((fast - exact).norm() <= 0.03 * exact.norm() + noise for fast, exact in pairs)
