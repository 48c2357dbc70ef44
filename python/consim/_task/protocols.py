"""The Python objects that the engine calls, with the members that it looks up by name.

mypy checks the package's classes against these protocols, at the end of this file. tests/python/test_boundary.py checks
that python/engine looks up no other names. Nothing imports this module at run time.

A custom rule and its exchanges are public, and consim/rule.py describes them.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Protocol

import numpy

from consim import _engine

if TYPE_CHECKING:
    from consim import built_in, callbacks, comparisons
    from consim._backend import Backend as TorchBackend
    from consim._cost import operators
    from consim._gradients import worker
    from consim._resume import rule_state
    from consim._task import task, timing, training
    from consim._updates import tensor_calls
    from consim.callbacks import Row
    from consim.protocol import Algorithm

Array = numpy.ndarray
Rows = tuple[Array, Array, Array, tuple[Any, ...]]  # parameters, buffers, an output, and the fields of replica.Choice
Labeler = Callable[[str], Sequence[str]]  # maps the path of a result to the fields of identity.Labels


class Task(Protocol):
    """A custom model with its data: given.cpp."""

    @property
    def has_partition(self) -> bool: ...
    @property
    def loader_batch_size(self) -> int | None: ...
    @property
    def optimizer(self) -> Recipe | None: ...
    def use_nodes(self, nodes: int, /) -> int: ...


class Recipe(Protocol):
    """The arguments `optimizer` and `scheduler`: python_optimizer.cpp."""

    takes_rate: bool
    scheduler: Any

    def describe(self, rate: float, /) -> tuple[str, float]: ...


class Runner(Protocol):
    """Starts the runs of a task: given.cpp and python_learner.cpp."""

    def configure(
        self,
        learning_rate: float,
        has_step_time: bool,
        is_private: Callable[[str], bool],
        moves_attributes: bool,
        samples_clients: bool,
        averages_buffers: bool,
        optimizer_state: str,
        is_declared: bool,
        /,
    ) -> None: ...
    def keep_state(self, shapes: Mapping[str, Sequence[int]], /) -> None: ...
    def start(self, **settings: Any) -> Training | Timing: ...
    def notes(self) -> list[str]: ...


class BuiltInRunner(Runner, Protocol):
    def keep_counters(self) -> None: ...


class MakeTask(Protocol):
    """Makes the runner of a built-in model: data.cpp."""

    def __call__(
        self,
        data: _engine.Data,
        model: Mapping[str, Any],
        /,
        *,
        initial_seed: int,
        label_smoothing: float | None,
        augment: bool,
        device: str,
        is_timing_only: bool,
    ) -> BuiltInRunner: ...


class BatchShapes(Protocol):
    """The batches of one run, which python_learner.cpp reads to find their compute times."""

    @property
    def may_vary(self) -> bool: ...
    def rehearse(self, reads: Callable[[], None], /) -> None: ...
    def read(self, samples: list[int], seed: int, /) -> tuple[int, Callable[[Any], Sequence[OperatorCall]]]: ...


class Timing(Protocol):
    """One run, as far as a timing-only run uses it: python_learner.cpp."""

    @property
    def optimizer(self) -> Optimizer | None: ...
    @property
    def nodes(self) -> Nodes | None: ...
    @property
    def shapes(self) -> BatchShapes: ...
    def describe(self) -> _engine.ModelInfo: ...
    def count_work(self, samples: list[int], /) -> Sequence[OperatorCall]: ...
    def model_bytes(self, nodes: int, /) -> int: ...


class Training(Timing, Protocol):
    """One run that trains."""

    @property
    def hosts(self) -> int: ...
    @property
    def nodes(self) -> Nodes: ...
    def use_rounds(self, rounds: _engine.Rounds, /) -> None: ...
    def write_initial(self, row: Array, /) -> None: ...
    def make_worker(self) -> Worker: ...
    def make_backend(self, host: tuple[Callable[..., Any], ...], nodes: int, workers: int, /) -> Backend | None: ...


class Worker(Protocol):
    """Computes on one of the engine's threads: python_learner.cpp.

    If tasks take turns, it also has `read_ahead` of ordered_reading.OrderedWorker."""

    @property
    def mlp(self) -> Mlp | None: ...
    def gradient(
        self, rows: Rows, seed: int, samples: Array, place: tuple[int, int], wanted: int, /
    ) -> tuple[float, list[int], Array | None, dict[str, float]]: ...
    def evaluate(self, rows: Rows, seed: int, samples: Array, source: str, is_first: bool, /) -> Sequence[float]: ...
    def evaluate_all(
        self, rows: Rows, parts: list[tuple[int, Array]], source: str, is_stopped: Callable[[], bool], /
    ) -> Sequence[float]: ...
    def metrics(self, seed: int, /) -> list[float]: ...
    def translate(self, rows: Rows, seed: int, samples: Array, count: int, /) -> Array: ...
    def statistics(self, rows: Rows, seed: int, samples: Array, part: int, /) -> None: ...
    def sample_gradient(self, rows: Rows, seed: int, samples: Array, /) -> int: ...
    def hessian_product(self, rows: Rows, seed: int, samples: Array, /) -> int: ...


class Mlp(Protocol):
    kernel: _engine.MlpKernel
    arrays: tuple[Array, Array, Array] | None


class Nodes(Protocol):
    """The nodes' own modules and optimizers: python_models.h and python_optimizer.cpp."""

    def start(self, nodes: int, /) -> None: ...
    def attributes(self, node: int, /) -> bytes: ...
    def set_attributes(self, node: int, attributes: bytes, /) -> None: ...
    def call_round_hook(self, edge: int, node: int, step: int, x: Array, buffers: Array, /) -> None: ...
    def add_to_mean(self, node: int, mean: bytes, k: int, /) -> bytes: ...
    def save(self, node: int, /) -> bytes: ...
    def load(self, node: int, state: bytes, /) -> None: ...
    def late_tensors(self, mean: bytes, nodes: int, /) -> list[tuple[str, list[int], Array]]: ...
    def client_tensors(self, clients: list[bytes], /) -> list[tuple[str, list[int], Array]]: ...
    def update(self, fields: tuple[Any, ...], buffers: Array, x: Array, direction: Array, /) -> None: ...
    def save_optimizer(self, owner: int, /) -> bytes: ...
    def load_optimizer(self, owner: int, state: bytes, /) -> None: ...


class Optimizer(Protocol):
    """The work and the schedule of a custom optimizer: python_optimizer.cpp."""

    @property
    def calls(self) -> Sequence[OperatorCall]: ...
    @property
    def kernels(self) -> str: ...
    @property
    def state_bytes(self) -> int: ...
    def learning_rates(self, steps: int, /) -> list[float]: ...


class OperatorCall(Protocol):
    """One call of a PyTorch operator: counted_work.cpp."""

    @property
    def name(self) -> str: ...
    @property
    def layer(self) -> str: ...
    @property
    def inputs(self) -> Sequence[tuple[Sequence[int], int, int]]: ...
    @property
    def outputs(self) -> Sequence[tuple[Sequence[int], int, int]]: ...
    @property
    def output_mask(self) -> Sequence[bool]: ...
    @property
    def training(self) -> bool: ...
    @property
    def scaled(self) -> bool: ...
    @property
    def transposed(self) -> bool: ...
    @property
    def causal(self) -> bool: ...
    @property
    def mode(self) -> tuple[int, bool]: ...


class Backend(Protocol):
    """Computes for many nodes at once: python_backend.cpp."""

    nodes_per_call: int
    holds_rows: bool

    def run(self, discarded: list[int], operation: str, /, *arguments: Any) -> Any: ...
    def close(self) -> None: ...


class RuleInstances(Protocol):
    """Makes the copies of a custom rule: python_rule.cpp."""

    rule: Algorithm
    is_protocol: bool

    def make(self) -> Algorithm: ...
    def watch(self, instance: Algorithm, /) -> None: ...


class TensorCall(Protocol):
    """A function that a rule has passed to `Outbox.call` or `Outbox.log`: tensor_calls.cpp."""

    by_name: bool

    def __call__(self, inputs: list[Array], outputs: list[Array], shapes: list[tuple[str, list[int]]], /) -> None: ...
    def value(self, inputs: list[Array], shapes: list[tuple[str, list[int]]], device: str, /) -> object: ...


class DownloadAttempt(Protocol):
    """The outcome of one request: program.cpp."""

    error: str
    is_network_error: bool
    status: int
    has_length: bool
    retry_after: str


class SweepParts(Protocol):
    """The custom code of a sweep: sweep.cpp."""

    def __call__(self, arm: str, params: dict[str, Any], clients: int, /) -> tuple[Any, ...]:
        """Returns the Task, the RuleInstances and the Labeler of a point."""

    def decide(self) -> Mapping[str, tuple[Sequence[str], Sequence[str]]]:
        """Returns the final labels of each output, and the params to omit."""


class Callbacks(Protocol):
    """The argument `callbacks`: watcher.cpp. A row's method returns the reason to stop, or an empty string."""

    wants_steps: bool
    wants_nodes: bool

    def on_start(self, evaluations: list[Row], /) -> None: ...
    def on_step(self, row: Row, /) -> str: ...
    def on_evaluation(self, row: Row, nodes: tuple[Any, ...] | None, /) -> tuple[str, dict[str, float]]: ...


class ComparisonHost(Protocol):
    """Executes the trials of a comparison, as in run/compare/comparison.h."""

    def execute(
        self, arms: Mapping[str, tuple[str, str]], is_timing: bool, is_optional: bool, source: _engine.SweepRequest, /
    ) -> bool: ...
    def jobs(self) -> int: ...
    def progress(self, fraction: float, state: str, /) -> None: ...


if TYPE_CHECKING:
    # The other protocols are checked through the members that return them.
    _TASK: type[Task] = task.Task
    _RUNNER: type[Runner] = training.Runner
    _BUILT_IN_RUNNER: type[BuiltInRunner] = built_in.BuiltInRunner
    _TRAINING: type[Training] = training.Training
    _TIMING: type[Timing] = timing.Timing
    _WORKER: type[Worker] = worker.Worker
    _OPERATOR_CALL: type[OperatorCall] = operators.Call
    _BACKEND: type[Backend] = TorchBackend
    _RULE_INSTANCES: type[RuleInstances] = rule_state.Instances
    _TENSOR_CALL: type[TensorCall] = tensor_calls.Call
    _CALLBACKS: type[Callbacks] = callbacks.Dispatcher
    _COMPARISON_HOST: type[ComparisonHost] = comparisons._Host
