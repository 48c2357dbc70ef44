"""Trains a PyTorch model for the engine, which calls what protocols.py describes.

The contract: a run equals the program that gives each node its own copy of the model and its own optimizer, or it is
rejected with the cause. The parts that keep it:

    Task              the model with its loss and data (task.py)
    Runner, Training  the runs of one call, and one of them, which starts with trial steps (trial.py)
    Timing            replaces Training in a timing-only run of a large model (timing.py); else see dry_steps.py
    BatchShapes       finds the batches whose compute times differ (batch_shapes.py)
    Replicas          makes copies of the model (_state/)
    Nodes             each node's own copy and optimizer (_gradients/nodes.py)
    Attributes        copies, averages and stores what they hold besides parameters and buffers (_state/attributes.py)
    Objective         the loss of a batch, from `loss=` or `step=` (_loss/)
    Optimizer         runs the optimizers of `optimizer=` (_updates/)
    Worker            gradients and evaluations for one thread or process (_gradients/)
    ReplayingWorker   replays a recorded step in place of the user's code (_gradients/replaying_worker.py)
    Backend           many nodes in one call, and their rows on a device (_backend/)
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import numpy
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from consim import _engine
from consim._backend import Backend, choice
from consim._backend.rows import Host
from consim._cost.activations import SkippedActivations
from consim._cost.operators import Call
from consim._data.batches import Batch, Batches, Settings
from consim._data.samples import UserSamples
from consim._gradients import kernels, processes
from consim._gradients.nodes import LocalNodes, Nodes
from consim._gradients.ordered_reading import OrderedWorker
from consim._gradients.plain_mlp import PlainMlp
from consim._gradients.replaying_worker import ReplayingWorker
from consim._gradients.watchdog import Delegated, Watchdog
from consim._gradients.worker import Worker
from consim._state import node_state, reach
from consim._state.client_state import ClientState
from consim._state.findings import Findings, RepeatTrial
from consim._state.frozen import size_of
from consim._state.replica import Rows
from consim._state.replicas import Replicas
from consim._task import dry_steps, model_info, parallelism, timing, trial
from consim._task.batch_shapes import BatchShapes
from consim._task.task import Options, Task
from consim._torch import compat, heap, loading, out_of_memory, torch_state
from consim._torch.precision import Precision
from consim._updates.optimizers import Optimizer

Loss = Callable[[Any, Any], Tensor]

_ANY_WORKERS = 2**31 - 1
_ROOMY_MICRO_BATCH = 16  # an MLP's kernel takes the whole batch, but smaller micro-batches mean that memory is scarce
_KEPT_BYTES = 32 << 20  # up to this size in all, the nodes' modules keep the memory of their parameters
_MODULE_BYTES = 14_000  # resident, for each module of a replica: 12 kB in an MLP, and 14 kB in ResNet-20


@dataclasses.dataclass(frozen=True)
class Plan:
    """How the steps of a task run. `Training._choose_plan` decides it once for all of a call's runs."""

    uses_kernels: bool
    batching: choice.Batching | None
    in_processes: bool  # whether even a short run has worker processes
    limits: parallelism.Limits = dataclasses.field(default_factory=parallelism.Limits)
    replays: bool = False
    has_one_worker: bool = False  # unless the caller has chosen the workers


class Runner:
    """The runs of a task, such as pilots. Call `close` at the end."""

    is_built_in = translates = False
    uncounted: tuple[str, ...] = ()  # operators whose work isn't charged
    learning_rate, has_step_time = 0.0, False
    client_state = ClientState()
    skipped: SkippedActivations | None = None  # in a timing-only run (dry_steps.py)

    def __init__(self, task: Task, options: Options) -> None:
        self.task, self.options = task, options
        self.findings = Findings(notes=[*task.notes, *loading.notes_on_version()])
        self.plan: Plan | None = None
        self.replicas: Replicas | None = None
        self.evaluated: list[Rows] | None = None  # a list receives the averaged model of each evaluation
        self.is_parallel = False
        self.pools: weakref.WeakSet[processes.Pool] = weakref.WeakSet()
        self._watchdog: Watchdog | None = None
        self.cleanup = contextlib.ExitStack()

    @functools.cached_property
    def examination(self) -> parallelism.Examination | None:
        return None if self.is_built_in else parallelism.Examination(self.task)

    def rehearsal(self) -> contextlib.AbstractContextManager[None]:
        """Hides the side effects of calls that are no steps of the run."""
        return self.examination.rehearsal() if self.examination else contextlib.nullcontext()

    def start(self, **settings: Any) -> Training | timing.Timing:
        given = Settings(**settings)
        with out_of_memory.explained(given.batch_size):
            return timing.timing_of(self.task, given, self.findings, self) or dry_steps.start(self, given, self._start)

    def _start(self, settings: Settings) -> Training:
        while True:
            try:
                return Training(self, settings)
            except RepeatTrial:
                pass
            except Exception as error:
                if self.task.objective.argument == "step" and "through the graph a second time" in str(error):
                    raise _engine.InputError(_SECOND_BACKWARD) from error
                if self.findings.shares_frozen and "not resizable" in str(error):
                    self.findings.shares_frozen = False
                elif not (self.examination and self.examination.rehearsal.unmute()):
                    raise
            self.close()

    def keep_state(self, shapes: Mapping[str, Sequence[int]]) -> None:
        """Makes the rows hold the state that a result file has arrays for."""
        self.findings.in_row = {**node_state.forms_in(shapes), **self.findings.in_row}

    def configure(self, learning_rate: float, has_step_time: bool, *ownership: Any) -> None:
        """Takes the scenario's keys for a custom model. `ownership` has the fields of ClientState."""
        self.learning_rate, self.has_step_time = learning_rate, has_step_time
        self.client_state = ClientState(*ownership)

    def notes(self) -> list[str]:
        """Returns the notes so far, which the engine then reports."""
        notes = list(self.findings.notes)
        self.findings.reported = len(notes)
        return notes + self.findings.value_names.notes()

    @property
    def watchdog(self) -> Watchdog:
        if self._watchdog is None:
            pools = self.pools
            self._watchdog = Watchdog(lambda: [one for pool in pools for one in pool.started()], self.task.device)
        return self._watchdog

    def replicas_for(self, loss: Loss) -> Replicas:
        if self.replicas is None:
            task = self.task
            function = task.optimizer and task.optimizer.optimizer
            self.replicas = Replicas(task.model, loss, torch.device(task.device), self.findings, task.params, function)
            self.cleanup.callback(self.replicas.close)
            generators = [*self.replicas.first.inside.generators, *self.shared_generators()]
            self.cleanup.enter_context(torch_state.generators_kept(generators))
        return self.replicas

    def shared_generators(self) -> list[Any]:
        """The random generators that the code or the datasets have made themselves."""
        assert self.replicas is not None
        of_data = (one for part in self.task.data.sets.values() for one in part.generators)
        return [*self.replicas.outside.generators, *of_data]

    @contextlib.contextmanager
    def callback(self, seed: int, with_model: bool) -> Iterator[nn.Module | None]:
        """Pauses the steps for callbacks. `with_model` yields a copy of the model that was evaluated last."""
        if self.replicas is None:  # it is only timed
            yield None
            return
        with contextlib.ExitStack() as stack:
            model = None
            stack.enter_context(self.replicas.watching_callers_model())
            if with_model and self.evaluated:
                model = stack.enter_context(self.replicas.for_caller(self.evaluated[0]))
            with torch_state.seeded(seed), self.replicas.guards.callback(self.is_parallel):
                yield model

    def model_of_node(self, parameters: Any, state: Any, choice: Any) -> contextlib.AbstractContextManager[nn.Module]:
        """Yields a copy of a node's model within `callback`."""
        assert self.replicas is not None
        if self.replicas.is_borrowed:
            raise _engine.InputError(
                "callbacks: nodes[k] needs a copy of the model, which can't be copied faithfully; use "
                "torch.func.functional_call(model, nodes.by_name(nodes.x[k]), inputs)"
            )
        return self.replicas.for_caller(Rows.of((parameters, state, None, choice)))

    def close(self) -> None:
        """Restores the caller's model, and ends the worker processes that a traceback still refers to."""
        if self._watchdog:
            self._watchdog.close()
        for pool in list(self.pools):
            pool.close()
        self.cleanup.close()
        self.replicas = self.plan = self._watchdog = None


class Training:
    """One run of a task."""

    def __init__(self, runner: Runner, settings: Settings) -> None:
        self._runner, task, findings = runner, runner.task, runner.findings
        self.precision = Precision(settings.precision, torch.device(task.device), findings.note)
        self.objective, self.micro_batch_size = task.objective, settings.micro_batch_size
        self._settings = settings
        self._rounds: _engine.Rounds | None = None
        self.metrics, self.evaluated = task.metrics, runner.evaluated
        if task.loaders.drop_last and settings.keeps_last_batch:
            raise _engine.InputError(
                "train: the DataLoader has drop_last=True, but local epochs keep the last batch; set "
                "algorithm.drop_last = true, or change the loader"
            )
        self.threads_per_gradient = threads = settings.threads_per_gradient if task.device == "cpu" else 1
        cores = runner.options.threads or 2 * threads
        self._workers = cores if runner.options.in_processes else max(1, cores // threads)
        self.local_nodes: LocalNodes | None = None
        self.shares_process, self.watchdog, self.rehearsal = False, runner.watchdog, runner.rehearsal
        with self.precision.step():
            processes.start_autograd()
            if threads > 1:  # some CPU kernels would add in the order in which their threads arrive
                torch_state.state.make_deterministic()
            with torch_state.seeded(0), task.train.unopened():
                self.batches = Batches(task.data, settings, findings.note)
            self.replicas = runner.replicas_for(_loss_for(task, settings, findings))
            self._largest_parameter = max(map(size_of, self.replicas.first.parameters.tensors))
            self.shared_generators = runner.shared_generators()
            generators = [*self.replicas.first.inside.generators, *self.shared_generators]
            self.shapes = BatchShapes(runner, self.batches, settings, generators)
            recipe = task.optimizer
            self.optimizer = Optimizer(recipe, self.replicas, runner.learning_rate, threads) if recipe else None
            self._holds_rows = choice.holds_rows(runner.options.backend, self.replicas.first)
            with task.train.unopened(), heap.without_holes(self._largest_parameter), self.rehearsal():
                self._plan = runner.plan = self._choose_plan(settings)
        self.uses_kernels, self.in_processes, self._reserved = self._plan.uses_kernels, self._plan.in_processes, 0
        is_ordered = not (self._plan.limits.one_worker or runner.options.in_processes)
        self._ordered = self.batches.sources_in(self._plan.limits.read_in_order * is_ordered)
        if self.optimizer:
            runner.client_state.reject_stale_context(self.optimizer.reads)
            self._reserved = choice.place_optimizer(self.optimizer, self.replicas.first, settings.nodes)
            for note in [] if runner.has_step_time else self.optimizer.unknown:
                findings.note(note)
        self.replicas.guards.is_trial = self.replicas.attributes.vocabulary.is_learning = False
        self._only_worker: Worker | None = None  # that of a backend
        self._pool = processes.Pool(self)
        runner.pools.add(self._pool)
        self.nodes = Nodes(self.replicas, weakref.proxy(self), settings.seed)

    def describe(self) -> _engine.ModelInfo:
        first, local_test = self.replicas.first, self._runner.task.data.local_test
        calls = f", up to {self._plan.batching.max_nodes} nodes per call" if self._plan.batching else ""
        return model_info.make(
            self._runner,
            self.batches,
            [(name, list(one.shape)) for name, one in first.trained.items()],
            buffers=first.state.blocks,
            initial_buffers=self.replicas.initial_state,
            local_samples=local_test.sizes if local_test else numpy.zeros(0, numpy.int64),
            numerics=" in use" * self.uses_kernels + calls + ", device backend" * self._holds_rows,
            in_processes=self.in_processes,
            most_workers=1 if self._plan.has_one_worker else _ANY_WORKERS,
            reads_in_order=bool(self._ordered),
            maps_rows=self.replicas.maps_rows and not self._holds_rows,
            moves_gradients=bool(self.replicas.moves_gradients),
            buffer_owners=self._runner.client_state.owners(first),
            has_round_hooks=self.replicas.has_round_hooks,
        )

    def use_rounds(self, rounds: _engine.Rounds) -> None:
        self._rounds = rounds
        if self.optimizer:
            epoch = len(self.batches.train) // self._settings.nodes // self._settings.batch_size
            self.optimizer.check_unit([epoch, rounds.length(0)])
        if self._settings.keeps_last_batch:
            with self._runner.task.train.unopened(), self.rehearsal():
                trial.check_single_samples(self, rounds, self._settings.batch_size)

    def write_initial(self, row: numpy.ndarray) -> None:
        self.replicas.write_initial(row)

    def model_bytes(self, nodes: int) -> int:
        """Estimates the host memory of the nodes' replicas after two steps."""
        first, common = self.replicas.first, self.replicas.common
        if self._runner.is_built_in or (self._has_fast_path and not self.optimizer):
            return 0
        tensors = sum(
            size_of(one)
            for name, one in common.initial.items()
            if name not in first.shared and one.layout == torch.strided
        )
        tensors += first.findings.attribute_bytes + 4 * first.size * (4 * first.size * nodes <= _KEPT_BYTES)
        return nodes * (_MODULE_BYTES * len(first.inside.modules) + tensors * (first.device.type == "cpu"))

    def start_nodes(self, nodes: int) -> None:
        self._pool.close()
        if self._runner.options.is_replay:
            self._runner.cleanup.enter_context(self.rehearsal())
        self.replicas.common.spare_rows.clear()
        self.replicas.common.rounds = self._rounds
        heap.release()  # that of the trial steps, which other threads and processes can't reuse
        self._pool.hosts = min(nodes, self._workers)
        self.replicas.common.keeps_rows = 4 * self.replicas.first.size * nodes <= _KEPT_BYTES
        self.local_nodes = LocalNodes(self.replicas, self.precision, self.optimizer, self._runner.client_state)

    @property
    def hosts(self) -> int:
        """The number of processes among which the nodes are spread, or 0."""
        return self._pool.hosts if self.in_processes else 0

    def host_of(self, node: int) -> Any:
        if self.in_processes and not self._only_worker:
            return self._pool.process(node % self._pool.hosts)
        return Delegated(self.watchdog, self.local_nodes) if self._may_block else self.local_nodes

    def make_backend(self, host: Any, nodes: int, workers: int) -> Backend | None:
        """Returns None if the host does all the work. `nodes` is the number of nodes that can share calls."""
        runner, plan = self._runner, self._plan
        batching = plan.batching if plan.batching and nodes >= plan.batching.min_nodes else None
        if not (self._holds_rows or batching):
            self._start_workers(workers)
            return None
        if plan.in_processes or runner.options.requested_threads > self.threads_per_gradient:
            name = "processes" if plan.in_processes else "threads"
            runner.findings.note(f'{name} has no effect, since one thread computes all nodes; see backend="host"')
        worker = self._only_worker = self.make_local_worker()
        call = batching.for_nodes(worker, nodes) if batching else None
        backend = Backend(worker, Host(*host), self._holds_rows, call, self._reserved)
        if self.optimizer:
            self.optimizer.wait_for_buffers = backend.gradients.wait_for_buffers
            self.optimizer.store_buffers = backend.gradients.store_buffers
        return backend

    def _start_workers(self, workers: int) -> None:
        runner, nodes = self._runner, self._rounds.nodes if self._rounds else 1
        if runner.options.in_processes is None:
            self.in_processes = workers > 1 and (self._plan.in_processes or self._prefers_processes(workers))
        self.shares_process = workers > 1 and not self.in_processes
        runner.is_parallel = workers > 1 or self.in_processes
        if note := self._note_on_workers():
            runner.findings.note(note)
        if self.in_processes and self.replicas.maps_rows:
            heap.release()
            for index in range(min(workers, nodes)):  # a later fork would keep a copy of the engine's averaged model
                self._pool.process(index)

    def _note_on_workers(self) -> str:
        options, limits, rounds = self._runner.options, self._plan.limits, self._rounds
        if not options.is_automatic:
            return parallelism.note_on_choice(limits, self.in_processes) if self._runner.is_parallel else ""
        if rounds is None:
            return ""
        workers, steps = min(self._workers, rounds.nodes), rounds.steps * rounds.nodes
        return parallelism.note_on_speed(limits, self.replicas, workers, steps, options.in_processes is None)

    def _prefers_processes(self, workers: int) -> bool:
        rounds, modules = self._rounds, self.replicas.first.inside.modules.values()
        is_compiled = any(map(compat.is_compiled, modules))  # each process would compile it again
        if rounds is None or self._has_fast_path or is_compiled or self._plan.limits.one_worker:
            return False
        with self.precision.step():
            is_long = parallelism.is_long(self, rounds.steps * rounds.nodes / workers, self._settings.batch_size)
        return is_long and processes.can_train_in_forks()

    @property
    def _may_block(self) -> bool:
        """Whether threads share code that may wait for something outside the run."""
        is_read = any(isinstance(one, UserSamples) for one in self._runner.task.data.sets.values())
        return self.shares_process and (is_read or bool(self._plan.limits.one_worker))

    def make_worker(self) -> Any:
        """Returns a Worker, or an object that forwards its methods."""
        if self._only_worker:
            return self._only_worker
        worker: Any
        if self._may_block:
            worker = Delegated(self.watchdog, self.watchdog.call(self.make_local_worker))
        else:
            worker = self._pool.make_worker() if self.in_processes else self.make_local_worker()
        return OrderedWorker(self, worker, self._ordered, self._runner.is_parallel) if self._ordered else worker

    def make_local_worker(self) -> Worker:
        torch.get_num_threads()  # a thread's first such call resets it to the last count that any thread has set
        torch.set_num_threads(self.threads_per_gradient)  # for this thread
        with self.precision.step(), self.replicas.common.turn:
            return ReplayingWorker(self, self._settings.batch_size) if self._plan.replays else Worker(self)

    def count_work(self, samples: list[int] | Batch) -> list[Call]:
        """Lists the operators of one training step on these samples."""
        with self._runner.task.train.unopened(), heap.without_holes(self._largest_parameter):
            with out_of_memory.explained(self._settings.batch_size), self.rehearsal():
                worker = self._dry_worker() or Worker(self)
                counter = worker.count_work(self.replicas.initial_rows(), samples)
        for note in [] if self._runner.has_step_time else counter.notes:
            self._runner.findings.note(note)
        return [call for call in counter.calls if call.name not in self._runner.uncounted]

    def _dry_worker(self) -> dry_steps.DryWorker | None:
        runner = self._runner
        sends_state = runner.client_state.averages_buffers
        return dry_steps.DryWorker(self, runner.skipped, sends_state) if runner.skipped else None

    def _choose_plan(self, settings: Settings) -> Plan:
        runner, options = self._runner, self._runner.options
        self.uses_kernels = False
        if dry := self._dry_worker():
            batch = dry.read_batch(2 if runner.is_built_in else settings.batch_size)
            trial.train_node(self, dry, self.optimizer, batch, self._holds_rows, runner.client_state)
            return Plan(False, None, False)
        if runner.plan and not self.optimizer:
            return runner.plan
        self.uses_kernels = options.allows_kernels and self._suits_kernels()
        size = 2 if runner.is_built_in else settings.batch_size  # enough for batch norm
        batch = trial.read_batch(self, min(size, len(self.batches.train)))
        gradient = trial.train_node(self, Worker(self), self.optimizer, batch, self._holds_rows, runner.client_state)
        if runner.plan:
            return runner.plan
        self.uses_kernels = self.uses_kernels and self._suits_kernels()
        if self.uses_kernels and not (runner.is_built_in or PlainMlp.of(self.replicas.first)):
            self.uses_kernels = trial.kernels_agree(self, batch, gradient)  # the native build always uses them
        limits = runner.examination.limits(self, options.companions) if runner.examination else parallelism.Limits()
        # On a CPU, the code of a custom Dataset keeps its parallel workers.
        task = runner.task
        suits_cpu = (options.backend, task.device) == ("auto", "cpu") and not isinstance(task.train, UserSamples)
        batching = None
        if options.allows_kernels and (self._holds_rows or suits_cpu):
            batching = choice.find_batching(self, settings, self._holds_rows, limits.side_effect)
        is_brief = not options.requested_threads and parallelism.is_brief(runner.findings, settings.batch_size)
        has_one_worker = options.is_automatic and bool(limits.one_worker or is_brief)
        may_fork = options.in_processes is None and self._workers > 1 and not (self._holds_rows or has_one_worker)
        wants_processes = options.in_processes or (may_fork and parallelism.take_turns(self.replicas))
        in_processes = wants_processes and processes.can_train_in_forks()
        if options.in_processes and not in_processes:
            runner.findings.note(
                "processes has no effect, since this PyTorch can't train in forks; threads are used instead"
            )
        is_slow = options.allows_kernels and not (self.uses_kernels and PlainMlp.of(self.replicas.first))
        replays = is_slow and choice.can_replay(self, limits.one_worker or limits.reading or limits.sensing)
        return Plan(self.uses_kernels, batching, in_processes, limits, replays, has_one_worker)

    def _suits_kernels(self) -> bool:
        first = self.replicas.first
        if first.device.type != "cpu" or self.threads_per_gradient > 1 or not self.precision.is_float32:
            return False
        if kernels.suit(first.model, choice.may_share_cpu_calls(first, self._settings.nodes)):
            return True
        has_room = (self.micro_batch_size or _ROOMY_MICRO_BATCH) >= _ROOMY_MICRO_BATCH
        return has_room and PlainMlp.of(first) is not None

    @property
    def _has_fast_path(self) -> bool:
        """Whether steps are shared calls or those of a plain MLP, which need no replica for each node."""
        return bool(self._plan.batching or (self.uses_kernels and PlainMlp.of(self.replicas.first)))


_SECOND_BACKWARD = (
    "step: it calls backward() on the loss that it returns; expected only the forward pass, since consim computes the "
    "gradient and updates the parameters"
)


def _loss_for(task: Task, settings: Settings, findings: Findings) -> Loss:
    """`workload.loss` can add label smoothing to a plain cross-entropy, but can't replace the caller's loss."""
    loss = task.loss
    if settings.loss is None:
        return loss
    name, smoothing = settings.loss
    function, kind = (F.cross_entropy, nn.CrossEntropyLoss) if name == "cross_entropy" else (F.mse_loss, nn.MSELoss)
    module: Any = reach.loss_module(loss)
    if loss is not function and (type(module) is not kind or getattr(module, "label_smoothing", 0) != 0):
        findings.note(f"workload.loss has no effect, since {task.objective.argument}= replaces it")
        return loss
    if smoothing == 0:
        return loss
    options = {} if module is None else {"weight": module.weight, "ignore_index": module.ignore_index}
    return functools.partial(_smoothed, smoothing=smoothing, **options)


def _smoothed(outputs: Tensor, targets: Tensor, smoothing: float, weight: Any = None, **options: Any) -> Tensor:
    """Evaluations report the loss without smoothing, as they do for built-in models."""
    weight = None if weight is None else weight.to(outputs.device)
    return F.cross_entropy(outputs, targets, weight, label_smoothing=smoothing * torch.is_grad_enabled(), **options)
