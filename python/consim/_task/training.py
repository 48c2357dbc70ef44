"""Trains a PyTorch model for the engine, whose side is in python/engine/python_learner.h.

The contract: a run equals the program that gives each node its own copy of the model and its own optimizer, or it is
rejected with the cause. The parts that keep it:

    Task, Training   the model with its loss and data, and one run of it, which starts with trial steps
    Replicas         copies of the model, or the model itself where copies would differ (replicas.py)
    Replica          binds a model to a node's rows for one step, and checks what the step changes (replica.py)
    Objective        the loss of a batch, from `loss=` or `step=` (objectives.py)
    hidden_state     distinguishes state that a node must keep from temporary values
    micro_batches    gradient accumulation
    kernels          faster convolutions and norms on CPUs; plain_mlp.py has faster MLPs
    Optimizer        a `torch.optim` optimizer for each node, from `optimizer=` (optimizers.py)
    Worker           gradients and evaluations for one thread (worker.py) or process (processes.py)
    Backend          many nodes in one call, and their state on a device (backend/)
"""

from __future__ import annotations

import contextlib
import functools
import math
import weakref
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from consim import _engine
from consim._backend import Backend, choice
from consim._backend.rows import Host
from consim._cost.operators import Call
from consim._data.batches import Batch, Batches, Data, Settings
from consim._data.samples import UserSamples, bytes_of
from consim._gradients import kernels, processes
from consim._gradients.plain_mlp import PlainMlp
from consim._gradients.processes import ProcessWorker
from consim._gradients.worker import Worker
from consim._loss.objectives import Objective
from consim._state import node_state, reach
from consim._state.replica import Discovery, Findings, Rows, iterator_error
from consim._state.replicas import Replicas, lock_of
from consim._task import legacy_identity
from consim._torch import torch_state
from consim._torch.nested import as_containers, tensors_in
from consim._torch.precision import Precision
from consim._updates.optimizers import Optimizer, Recipe

Loss = Callable[[Any, Any], Tensor]


class Task:
    """A model, its loss and its samples. The engine reads the attributes. Call `close` after the runs."""

    uncounted: tuple[str, ...] = ()  # operators whose work isn't charged
    threads: int | None = None  # the cores of its runs, if known
    requested_threads = 0  # the argument `threads`, if it was given
    objective: type[Objective] = Objective  # how `loss` is called; it may be a step function
    loader_batch_size: int | None = None  # that of a DataLoader that was passed as `train`
    optimizer: Recipe | None = None  # by default, the scenario's
    origin: tuple[Any, int] | None = None  # the function and the seed that have made the model
    backend = "auto"
    batching: choice.Batching | None = None  # found by its first run
    allows_kernels = True
    checks_kernels = True  # against PyTorch, in a trial step
    learning_rate = 0.0  # the scenario's peak, which the engine sets

    def __init__(self, model: nn.Module, loss: Loss, data: Data, device: str, in_processes: bool | None = None) -> None:
        """`in_processes` says whether workers are processes; None chooses them if threads would be serialized."""
        self.model, self.loss, self.data, self.device = model, loss, data, device
        self.train, self.test, self.use_nodes = data.train, data.test, data.use_nodes
        self.has_partition = len(data.node_samples) > 0
        self.metrics: dict[str, Any] = {}
        self.in_processes = in_processes
        self.library = torch.__version__
        self.findings = Findings()
        self.has_step_time = False  # the scenario sets a step time, so counted work is unused
        self.trial_size: int | None = None  # samples per trial step; None: a whole batch
        self.replicas: Replicas | None = None
        self.unverified: list[Worker | ProcessWorker] = []  # workers whose `verify` is due when the runs end
        self.processes: weakref.WeakSet[ProcessWorker] = weakref.WeakSet()
        self._cleanup = contextlib.ExitStack()
        with lock_of(model):
            _check_parameters(model)

    @functools.cached_property
    def fingerprint(self) -> int:
        """The hash that checkpoints store. It is set to 0 if the scenario has a full identity (identity.py)."""
        return legacy_identity.fingerprint(self)

    @property
    def metric_names(self) -> list[str]:
        return list(self.metrics)

    def start(self, **settings: Any) -> Training:
        """Prepares a run. The runs of one task, such as pilots, share its replicas."""
        while True:
            try:
                return Training(self, Settings(**settings))
            except Discovery as discovery:
                self.learn(discovery)
            except RuntimeError as error:
                if self.objective.argument == "step" and "through the graph a second time" in str(error):
                    raise _engine.InputError(_SECOND_BACKWARD) from error
                if self.findings.needs_original or "not resizable" not in str(error):
                    raise
                self.learn(Discovery({}, needs_original=True))  # the copies in frozen.py can't grow

    def keep_state(self, shapes: Mapping[str, Sequence[int]]) -> None:
        """Makes nodes keep the state that a result file has arrays for."""
        for name, form in node_state.forms_in(shapes).items():
            self.findings.kept.setdefault(name, form)

    def learn(self, discovery: Discovery) -> None:
        """Makes the next run's replicas fit what a step has revealed."""
        self.close()
        findings = self.findings
        findings.reformed |= discovery.kept.keys() & findings.kept.keys()
        findings.kept.update(discovery.kept)
        findings.needs_original |= discovery.needs_original

    def replicas_for(self, loss: Loss) -> Replicas:
        if self.replicas is None:
            self.replicas = Replicas(self.model, loss, torch.device(self.device), self.findings)
            self._cleanup.callback(self.replicas.close)
            generators = [*self.replicas.first.inside.generators, *self.shared_generators()]
            self._cleanup.enter_context(torch_state.generators_kept(generators))
        return self.replicas

    def shared_generators(self) -> list[Any]:
        """The random generators that the code or the datasets have made themselves."""
        assert self.replicas is not None
        return [
            *self.replicas.outside.generators,
            *(one for part in self.data.sets.values() for one in part.generators),
        ]

    def close(self) -> None:
        """Restores the caller's model, and ends the worker processes that a traceback still refers to."""
        for process in list(self.processes):
            process.close()
        self.unverified.clear()
        self._cleanup.close()
        self.replicas = None


class Training:
    """One run of a task. The engine reads the attributes."""

    def __init__(self, task: Task, settings: Settings) -> None:
        self._task, findings = task, task.findings
        self.precision = Precision(settings.precision, torch.device(task.device), findings.note)
        self.objective, self.micro_batch_size = task.objective, settings.micro_batch_size
        self.metrics = task.metrics
        if task.loader_batch_size not in (None, settings.batch_size):
            findings.note(
                f"train: the DataLoader's batch_size of {task.loader_batch_size} has no effect, since each node takes "
                f"workload.batch_size = {settings.batch_size} samples"
            )
        self.threads_per_gradient = settings.threads_per_gradient if task.device == "cpu" else 1
        with self.precision.step():
            processes.start_autograd()
            if self.threads_per_gradient > 1:  # some CPU kernels would add in the order in which their threads arrive
                torch_state.state.make_deterministic()
            with torch_state.seeded(0), task.train.unopened():
                self.batches = Batches(task.data, settings, findings.note)
            is_first = task.replicas is None
            self.replicas = task.replicas_for(_loss_for(task, settings))
        self.shared_generators = task.shared_generators()
        replica = self.replicas.first
        self.parameters = [(name, list(one.shape)) for name, one in replica.trained.items()]
        self.buffers = replica.state.blocks
        self.initial_buffers = replica.state.initial
        self.train_samples, self.test_samples = len(self.batches.train), len(self.batches.test)
        self.node_samples = self.batches.node_samples
        self.local_samples = task.data.local_test.sizes if task.data.local_test else numpy.zeros(0, numpy.int64)
        self.labels, self.inputs = self.batches.train.labels, self.batches.inputs
        self.classes = self.inputs.outputs if len(self.labels) else 0
        self.uses_kernels = task.allows_kernels and self._suits_kernels()
        self._holds_rows = choice.holds_rows(task.backend, replica)
        self._only_worker: Worker | None = None  # that of a backend
        if is_first:
            with task.train.unopened():
                self._try_steps(min(task.trial_size or settings.batch_size, self.train_samples))
                if self._may_share_calls():
                    task.batching = choice.find_batching(self, settings.batch_size, settings.nodes, self._holds_rows)
            if self._holds_rows and task.in_processes is None:
                task.in_processes = False
            task.in_processes = self._wants_processes() if task.in_processes is None else task.in_processes
            if task.in_processes and not processes.can_train_in_forks():
                task.in_processes = False
                findings.note(
                    "processes has no effect, since this PyTorch can't train in forks; threads are used instead"
                )
        self.optimizer = task.optimizer and self._make_optimizer(task.optimizer)
        self._reserved = 0
        if self.optimizer and self._holds_rows:
            self._reserved = choice.place_optimizer(self.optimizer, replica, settings.nodes)

    @property
    def numerics(self) -> str:
        """The choices that affect rounding, as a suffix to the version of the kernels."""
        batching = self._task.batching
        calls = f", up to {batching.max_nodes} nodes per call" if batching else ""
        return " in use" * self.uses_kernels + calls + ", device backend" * self._holds_rows

    def make_backend(self, host: Any, nodes: int) -> Backend | None:
        """Returns None if the host does all the work. `nodes` is the number of nodes that can share calls."""
        batching = self._task.batching
        if batching and nodes < batching.min_nodes:
            batching = None
        if not (self._holds_rows or batching):
            return None
        if self._task.in_processes or self._task.requested_threads > self.threads_per_gradient:
            name = "processes" if self._task.in_processes else "threads"
            self._task.findings.note(f'{name} has no effect, since one thread computes all nodes; see backend="host"')
        worker = self._only_worker = self.make_local_worker()
        return Backend(
            worker,
            Host(*host),
            self._holds_rows,
            batching.for_nodes(worker, nodes) if batching else None,
            self._reserved,
        )

    def make_worker(self) -> Worker | ProcessWorker:
        worker = self._only_worker or (ProcessWorker(self) if self._task.in_processes else self.make_local_worker())
        if isinstance(worker, ProcessWorker):
            self._task.processes.add(worker)
        if self.replicas.first.snapshot.has_large_tensors:
            self._task.unverified.append(worker)
        return worker

    def make_local_worker(self) -> Worker:
        torch.get_num_threads()  # a thread's first such call resets it to the last count that any thread has set
        torch.set_num_threads(self.threads_per_gradient)  # for this thread
        with self.precision.step(), self.replicas.turn():
            return Worker(self, self.replicas.make())

    def count_work(self, samples: list[int]) -> list[Call]:
        """Lists the operators of one training step on these samples."""
        with self._task.train.unopened():
            counter = Worker(self, self.replicas.first).count_work(self._initial_rows(), numpy.asarray(samples))
        for note in [] if self._task.has_step_time else counter.notes:
            self._task.findings.note(note)
        return [call for call in counter.calls if call.name not in self._task.uncounted]

    def _may_share_calls(self) -> bool:
        """On a CPU, the code of a custom Dataset keeps its parallel workers."""
        task = self._task
        suits_cpu = (task.backend, task.device) == ("auto", "cpu") and not isinstance(task.train, UserSamples)
        return task.allows_kernels and (self._holds_rows or suits_cpu)

    def _suits_kernels(self) -> bool:
        task, replica = self._task, self.replicas.first
        if task.device != "cpu" or self.threads_per_gradient > 1 or not self.precision.is_float32:
            return False
        return kernels.suit(replica.model) or (self.micro_batch_size is None and PlainMlp.of(replica) is not None)

    def _make_optimizer(self, recipe: Recipe) -> Optimizer:
        task, initial = self._task, self._initial_rows().parameters
        made = Optimizer(
            recipe, self.parameters, initial, task.learning_rate, self.threads_per_gradient, task.findings.note
        )
        for note in [] if task.has_step_time else made.unknown:
            task.findings.note(note)
        return made

    def _initial_rows(self) -> Rows:
        parameters, out = (numpy.empty(len(self.replicas.first.row), numpy.float32) for _ in range(2))
        self.replicas.write_initial(parameters)
        return Rows(parameters, self.initial_buffers, out)

    def _try_steps(self, size: int) -> None:
        """Runs trial steps to discover per-node state, random draws and anything that isn't reproducible."""
        replica, findings = self.replicas.first, self._task.findings
        worker, rows = Worker(self, replica), self._initial_rows()
        batch, reading_draws = self._try_reading(size)
        if self.micro_batch_size is not None:
            worker.trial_step(rows, 1, batch)  # finds where the loss is computed, on which the weights depend
            worker.check_micro_batches(rows, batch.copy(), self.micro_batch_size)
        first, drew = worker.trial_step(rows, 1, batch)
        has_generators = bool(replica.inside.generators or self.shared_generators)
        findings.draws |= drew or reading_draws or has_generators or replica.device.type != "cpu"
        is_repeatable = _is_same(first, worker.trial_step(rows, 1, batch)[0])
        if not findings.draws:  # within torch.random.fork_rng, draws leave no trace
            findings.draws = not _is_same(first, worker.trial_step(rows, 2, batch)[0])
        # An EMA teacher starts as a copy of the student, so it changes only once the parameters have moved.
        numpy.add(numpy.multiply(rows.parameters, 1.01, out=rows.parameters), 1e-3, out=rows.parameters)
        worker.trial_step(rows, 1, batch)
        findings.is_layout_stored = False
        values, grown = self.replicas.shared_changes()
        if not is_repeatable and values + grown:
            raise _engine.InputError(
                f"model: the loss depends on {(values + grown)[0]}, which each step changes but which is outside the "
                "model, so all nodes would share it; make it an attribute of the model or of a loss module"
            )
        if not is_repeatable and (iterators := replica.inside.iterators + self.replicas.outside.iterators):
            raise iterator_error(iterators[0][0].name)
        if not is_repeatable:
            findings.note(_UNREPEATABLE.format("model: the same step gives different losses"))
        if self.uses_kernels and worker.mlp is None and self._task.checks_kernels:
            self.uses_kernels = self._task.allows_kernels = self._kernels_agree(batch)

    def _kernels_agree(self, batch: Batch) -> bool:
        """Compares a gradient with PyTorch's. The kernels round exact zeros, which matters to a ReLU or a sign."""
        replica, gradients = self.replicas.first, []
        for flag in (True, False):
            self.uses_kernels, rows = flag, self._initial_rows()
            Worker(self, replica).trial_step(rows, 1, batch)
            gradients.append(torch.from_numpy(rows.out))
        noise = 1e-4 * gradients[1].norm()  # such as the gradient of a bias before batch norm
        pairs = zip(*map(replica.split, gradients))
        return all((fast - exact).norm() <= 0.03 * exact.norm() + noise for fast, exact in pairs)

    def _try_reading(self, size: int) -> tuple[Batch, bool]:
        """Returns a batch, and whether reading it drew random numbers."""
        contents = []
        for _ in range(2):
            with self.precision.step(), torch_state.seeded(1, generators=self.shared_generators):
                before = torch_state.generator_states()
                batch = self.batches.plain(self.batches.trial(size, 0))
                contents.append([bytes(bytes_of(one)) for one in tensors_in(as_containers(batch.copy().collated()))])
                drew = torch_state.generator_states() != before
        if contents[0] != contents[1]:
            self._task.findings.note(_UNREPEATABLE.format("train: the same index gives different samples"))
        return batch, drew

    def _wants_processes(self) -> bool:
        findings, threads = self._task.findings, self._task.threads
        if threads is not None and threads < 2 * self.threads_per_gradient:  # one worker waits for no other
            return False
        if not (findings.draws or self.replicas.is_borrowed) or not processes.can_train_in_forks():
            return False
        values, grown = self.replicas.shared_changes()
        if values + grown and not findings.draws:
            findings.note(
                f"threads take turns, so that all steps can update {(values + grown)[0]}; with processes=… they run in "
                "parallel, and each process updates only its own copy"
            )
            return False
        return True


_SECOND_BACKWARD = (
    "step: it calls backward() on the loss that it returns; expected only the forward pass, since consim computes the "
    "gradient and updates the parameters"
)
_UNREPEATABLE = (
    "{}, so the run isn't reproducible; draw random numbers from the global generators of PyTorch, NumPy or Python, "
    "which consim seeds"
)


def _is_same(one: float, other: float) -> bool:
    return one == other or (math.isnan(one) and math.isnan(other))


def _check_parameters(model: Any) -> None:
    if not isinstance(model, nn.Module):
        raise _engine.InputError(
            f"model: found {type(model).__name__}; expected a torch.nn.Module or a function that returns one; "
            "the key workload.model selects a built-in model"
        )
    addresses: dict[int, str] = {}
    for name, tensor in [*model.named_parameters(), *model.named_buffers()]:
        if nn.parameter.is_lazy(tensor):
            raise _engine.InputError(f"model: {name} has no shape yet; call the model once with a batch before the run")
        if not (isinstance(tensor, nn.Parameter) or tensor.is_leaf) or not tensor.requires_grad:
            continue
        if tensor.is_complex():
            raise _engine.InputError(
                f"model: {name} is complex; store it as torch.view_as_real(…), and use torch.view_as_complex in forward"
            )
        if tensor.dtype != torch.float32:
            raise _engine.InputError(
                f"model: {name} is {tensor.dtype}; expected float32, as model.float() makes it; for mixed precision, "
                "set workload.precision"
            )
        if tensor.is_meta or tensor.layout != torch.strided:
            raise _engine.InputError(f"model: {name} is sparse or on the meta device; expected a dense tensor")
        if tensor.numel() > 0 and addresses.setdefault(tensor.data_ptr(), name) != name:
            raise _engine.InputError(
                f"model: {name} and {addresses[tensor.data_ptr()]} are different parameters in the same memory; to tie "
                "them, assign the parameter itself: b.weight = a.weight"
            )
    if not addresses:
        raise _engine.InputError("model: has no parameters to train")


def _loss_for(task: Task, settings: Settings) -> Loss:
    """`workload.loss` can add label smoothing to a plain cross-entropy, but can't replace the caller's loss."""
    loss = task.loss
    if settings.loss is None:
        return loss
    name, smoothing = settings.loss
    function, kind = (F.cross_entropy, nn.CrossEntropyLoss) if name == "cross_entropy" else (F.mse_loss, nn.MSELoss)
    module: Any = reach.loss_module(loss)
    if loss is not function and (type(module) is not kind or getattr(module, "label_smoothing", 0) != 0):
        task.findings.note(f"workload.loss has no effect, since {task.objective.argument}= replaces it")
        return loss
    if smoothing == 0:
        return loss
    options = {} if module is None else {"weight": module.weight, "ignore_index": module.ignore_index}
    return functools.partial(_smoothed, smoothing=smoothing, **options)


def _smoothed(outputs: Tensor, targets: Tensor, smoothing: float, weight: Any = None, **options: Any) -> Tensor:
    """Evaluations report the loss without smoothing, as they do for built-in models."""
    weight = None if weight is None else weight.to(outputs.device)
    return F.cross_entropy(outputs, targets, weight, label_smoothing=smoothing * torch.is_grad_enabled(), **options)
