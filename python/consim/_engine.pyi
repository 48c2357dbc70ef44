"""Type stubs of the C++ extension module, which python/engine/module.cpp defines."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy

__version__: str
x: Variable
gradient: Variable
columns: dict[str, list[str]]

class InputError(ValueError):
    """Raised for an invalid argument, scenario key or input file, and for a model that consim can't simulate."""

class Variable:
    """Handle of a per-node buffer of the model's size, such as `Rule.x` or one of `Rule.variables`."""

class Term:
    """A weighted variable for `Outbox.combine`, as `Message.term` returns it."""

class Step:
    """Read-only information about a node's current step.

    Attributes:
        node: Index of the node, from 0.
        number: Index of the step in the run, from 0.
        first: Whether this is the first step of its phase.
        periodic: Whether this is the last of `Rule.period` steps.
        learning_rate: Learning rate η of this step.
        last_learning_rate: Learning rate of the previous step; η in the first step of a phase.
        progress: Completed fraction of the phase, `done / steps`.
        done: Number of steps of the phase so far, including this one.
        steps: Total number of steps of the phase.
        weight: Push-sum weight of `x`, if `Rule.mixing` is `"push_sum"`.
    """

    node: int
    number: int
    first: bool
    periodic: bool
    learning_rate: float
    last_learning_rate: float
    progress: float
    done: int
    steps: int
    weight: float
    def div_lr(self, part: float = 1) -> float:
        """Returns `part` / η, which turns a parameter difference into a gradient; 0 if η = 0."""
    def div_last_lr(self, part: float = 1) -> float:
        """Like `div_lr`, with the learning rate of the previous step."""
    def lr_ratio(self) -> float:
        """Returns η divided by the learning rate of the previous step; 0 if that is 0."""
    def random(self, k: int = 0) -> float:
        """Returns the k-th random number of this node and step, uniform on [0, 1). Repeated calls agree."""
    def shared_random(self, k: int = 0) -> float:
        """Like `random`, but identical on all nodes."""
    # Former names.
    per_rate = div_lr
    per_last_rate = div_last_lr
    change_of_rate = lr_ratio
    common_random = shared_random

class Message:
    """A neighbor's message, as `Rule.receive` gets it.

    Attributes:
        sender: Index of the sending node.
        index: Position of the sender among the node's senders in ascending order, from 0.
        weight: Mixing weight w_ij of the sender.
    """

    sender: int
    index: int
    weight: float
    place: int
    """Former name of `index`."""
    def has(self, variable: Variable) -> bool:
        """Returns whether the message carries `variable`, which tells the exchanges of a step apart."""
    def term(self, variable: Variable, weight: float = 1) -> Term:
        """Returns the sender's `variable` times `weight`, for `Outbox.combine` or `Outbox.call`."""

class Outbox:
    """Queue of operations on one node's variables, which the engine later executes in order."""

    def apply(self, direction: Variable = ...) -> None:
        """Takes an optimizer step on `x`, with `direction` as the gradient; by default `Rule.gradient`."""
    def combine(
        self, out: Variable, *terms: Variable | tuple[Variable, float] | Term, fragment: tuple[int, int] | None = None
    ) -> None:
        """Sets `out` to a linear combination: `combine(v, (v, 0.9), gradient)` is v ← 0.9 v + g.

        Args:
            out: The variable to write. It may also be among the terms.
            *terms: Variables, pairs of a variable and its weight, or terms of a message.
            fragment: (k, count) writes only the k-th of `count` equal fragments of `out`, from 0.

        Raises:
            ValueError: If `out` is the gradient, which is read-only.
            TypeError: If a term has another type.
        """
    def call(
        self,
        function: Callable[..., Any],
        reads: Sequence[Variable | Term] = (),
        writes: Sequence[Variable] = (),
        by_name: bool = False,
    ) -> None:
        """Calls `function(step, *reads, *writes)` with a flat tensor for each variable. It changes `writes` in place.

        The function runs later and on any thread, so it must depend only on its arguments. Its random numbers are
        seeded for each node, step and call. It takes no simulated time.

        Args:
            function: Ordinary tensor code.
            reads: Variables, or terms of messages, that it only reads.
            writes: The variables that it changes. Their tensors start with the current values.
            by_name: Pass a dict from parameter names to tensors of their shapes, instead of each flat tensor.

        Raises:
            InputError: The function changes one of `reads`, replaces an entry of a dict, or returns a new tensor.
        """
    def zero(self, variable: Variable) -> None:
        """Sets `variable` to zero and releases its memory."""
    def compress(self, variable: Variable, factors: Variable = ...) -> None:
        """Compresses `variable` in place, with the compressor that `Rule.variables` gives it.

        Low-rank compression keeps its factors in the variable `factors`.
        """
    def multiply(self, out: Variable, a: Variable, b: Variable) -> None:
        """Multiplies elementwise: out ← a · b."""
    def maximum(self, out: Variable, a: Variable, b: Variable, floor: float = 0) -> None:
        """Takes the elementwise maximum: out ← max(a, b, floor)."""
    def div_sqrt(self, out: Variable, a: Variable, b: Variable, floor: float = 0) -> None:
        """Divides by a square root elementwise: out ← a / √max(b, floor)."""
    def sign(self, out: Variable, a: Variable) -> None:
        """Takes the elementwise sign: out ← sign(a)."""
    def normalize(self, out: Variable, a: Variable) -> None:
        """Scales to unit norm: out ← a / ‖a‖₂."""
    # Former names.
    forget = zero
    product = multiply
    unit = normalize
    def greatest(self, out: Variable, a: Variable, b: Variable, least: float = 0) -> None:
        """Former name of `maximum`."""
    def over_root(self, out: Variable, a: Variable, b: Variable, least: float = 0) -> None:
        """Former name of `div_sqrt`."""

def analyze(topology: str | dict[str, Any], eigenvalues: bool) -> dict[str, Any]: ...
def weights(topology: str | dict[str, Any], round: int) -> tuple[list[int], list[int], list[float]]: ...
def usable_cores() -> int: ...
def supports_locks(file: str) -> bool: ...
def is_canonical(name: str) -> bool: ...
def counted_work(calls: list[Any]) -> list[tuple[float, float, int, bool]]: ...
def run(
    scenario: str | dict[str, Any],
    file: str,
    set: dict[str, Any],
    output: str,
    task: Any,
    rule: Any,
    make_task: Callable[..., Any],
    labels: Callable[[str], tuple[str, ...]],
    threads: int,
    device: str,
    resume: bool,
    overwrite: bool,
    progress: Callable[[int, int], None] | None,
    callbacks: Any,
    keep_phases: list[int],
    begin_from: list[str],
    until: float = 1.0,
    marker: str = "",
    counts_workers: bool = False,
) -> dict[str, Any]: ...
def estimate(**arguments_of_run: Any) -> dict[str, Any]: ...
def augment(images: numpy.ndarray, seed: int, place: tuple[int, int]) -> None: ...
def network_keys(given: dict[str, Any], shape: list[int], outputs: int, text: bool) -> dict[str, Any]: ...
def params_of(scenario: Any, file: str, set: dict[str, Any]) -> dict[str, Any]: ...
def clients_of(scenario: Any, file: str, set: dict[str, Any]) -> int: ...
def seed_of(scenario: Any, file: str, set: dict[str, Any]) -> int: ...
def labels_in(scenario: str) -> list[str]: ...
def toml(scenario: dict[str, Any]) -> str: ...
def named_text(name: str) -> tuple[str, str]: ...
def main(words: list[bytes], itself: list[str], parts: Any) -> int: ...
def compare(paths: list[str], values: list[str], over_seeds: bool) -> dict[str, Any]: ...
def add_notes(path: str, notes: list[str]) -> None: ...
def mixed_numerics(paths: list[str]) -> str: ...
def explain(path: str, what_if: bool) -> tuple[str, str]: ...
def diff(
    first: str, second: str, warn: Callable[[str], None]
) -> tuple[str, list[tuple[str, str, str]], list[tuple[str, str, str, str, str, int]], bool | None]: ...
def report(
    results: list[str], output: str, labels: list[str], overwrite: bool, warn: Callable[[str], None]
) -> None: ...
def export(
    results: list[str],
    outputs: list[str],
    node: int | None,
    overwrite: bool,
    write_script: Callable[..., None],
    warn: Callable[[str], None],
) -> tuple[list[str], list[str], list[str], int, list[float], list[float]]: ...
def trace(result: str, output: str, overwrite: bool) -> int: ...

class EvaluationOptions:
    sharpness: bool
    recompute_batch_norm: bool
    train_samples: int | None
    test_samples: int | None
    gradient_samples: int | None
    threads: int
    device: str

def evaluate(
    result: str,
    options: EvaluationOptions,
    custom: Callable[[dict[str, Any], int, int], tuple[Any, int]] | None,
    make_task: Callable[..., Any],
    warn: Callable[[str], None],
) -> dict[str, float]: ...
def status(path: str) -> str: ...
def repair(path: str) -> None: ...
def writer_lives(path: str) -> bool: ...
def signal_is_pending() -> bool: ...

class Data:
    shape: list[int]
    outputs: int
    text: bool
    statistics: tuple[list[float], list[float]]
    has_pictures: bool
    def __init__(self, given: Mapping[str, Any], seed: int) -> None: ...
    def size(self, of_training: bool) -> int: ...
    def labels(self, of_training: bool) -> numpy.ndarray: ...
    def fingerprint(self, of_training: bool) -> int: ...
    def batch(
        self, of_training: bool, indices: numpy.ndarray, place: tuple[int, int] | None
    ) -> tuple[numpy.ndarray, numpy.ndarray]: ...

class StudyOptions:
    boundaries: Sequence[float]
    phases: Sequence[int]
    fractions: Sequence[float]
    seeds: int
    metric: str
    has_local_tests: bool
    has_own_optimizer: bool
    goal: str
    tolerance: str
    def __init__(self) -> None: ...

class Study:
    notes: list[str]
    folder: str
    sweep_file: str
    sweep_text: str
    base_text: str
    def __init__(
        self,
        scenario: str,
        file: str,
        set: dict[str, Any],
        rule: Any,
        has_model: bool,
        options: StudyOptions,
        folder: str,
    ) -> None: ...
    def has_caused(self, note: str) -> bool: ...
    def write_sweep(self) -> None: ...
    def advance(self) -> bool: ...
    def json(self) -> str: ...
    def text(self) -> str: ...

class Sweep:
    is_tuning: bool
    def __init__(
        self,
        file: str,
        text: str | None,
        base_text: str | None,
        folder: str,
        set: dict[str, Any],
        params: dict[str, Any],
        parts_of: Callable[[dict[str, Any], int], tuple[Any, ...]] | None,
        has_model: bool,
        retry_failed: bool,
        overwrite: bool,
    ) -> None: ...
    def notes(self) -> list[str]: ...
    def begin_stage(self) -> list[dict[str, Any]]: ...
    def advance(self) -> bool: ...
    def trials(self) -> list[dict[str, Any]]: ...
    def tuned(self) -> list[dict[str, Any]]: ...
    def copy(self, number: int) -> bool: ...
    def tidy_up(self) -> None: ...

class ScriptRun:
    """The `ScriptRun` of run/script.h, with the calls of its `Replay` (sim/kernel/replay.h)."""

    def settings(self) -> dict[str, Any]: ...
    def is_stopped(self) -> bool: ...
    def time_of(self, rank: int, calls: Sequence[Any], /) -> tuple[float, float]: ...
    def gpu(self, rank: int, /) -> tuple[str, int | None, float | None]: ...
    def add_group(self, ranks: Sequence[int], /) -> int: ...
    def advance(self) -> tuple[str, list[tuple[str, int, int, int, int]]]: ...
    def awaited(self, rank: int, /) -> int | None: ...
    def compute(self, rank: int, step: int, amount: float, /) -> None: ...
    def sleep(self, rank: int, seconds: float, /) -> None: ...
    def send(self, rank: int, request: int, to: int, channel: int, size: int, /) -> None: ...
    def receive(self, rank: int, request: int, source: int, channel: int, /) -> None: ...
    def collective(self, rank: int, request: int, group: int, rooted: tuple[str, int], sizes: list[int], /) -> None: ...
    def wait(self, rank: int, request: int, /) -> None: ...
    def poll(self, rank: int, request: int, /) -> None: ...
    def clock(self, rank: int, /) -> None: ...
    def mark(self, rank: int, step: int, /) -> None: ...
    def exit(self, rank: int, /) -> None: ...
    def open(self, torch_version: str, /) -> None: ...
    def append_step(self, row: dict[str, float], /) -> None: ...
    def append_evaluation(self, row: dict[str, float], logged: dict[str, tuple[float, float, float]], /) -> None: ...
    def note(self, text: str, /) -> None: ...
    def check_output(self) -> str | None: ...
    def close(self, status: str, reason: str, steps: list[int], parameters: int, /) -> None: ...

class ConvolutionKernel:
    memory: int
    @staticmethod
    def find(x: Sequence[int], y: Sequence[int], size: int, stride: int, pad: int, /) -> ConvolutionKernel | None: ...
    def forward(self, addresses: Sequence[int], /) -> None: ...
    def backward(self, addresses: Sequence[int], /) -> None: ...

class NormKernel:
    def __init__(self, x: Sequence[int], groups: int, epsilon: float, has_relu: bool, /) -> None: ...
    def forward(self, addresses: Sequence[int], momentum: float, /) -> None: ...
    def backward(self, addresses: Sequence[int], /) -> None: ...

largest_factor: int

def multiply(addresses: Sequence[int], left: Sequence[int], right: Sequence[int], /) -> None: ...

class MlpKernel:
    @staticmethod
    def find(widths: Sequence[int], label_smoothing: float, /) -> MlpKernel | None: ...
    def __call__(self, inputs: Any, labels: Any, parameters: Any, gradient: Any, /) -> float | None: ...
