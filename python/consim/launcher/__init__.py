"""Runs unmodified `torch.distributed` programs on a simulated cluster.

Each rank is a process. It reports its computation and communication to the coordinator, which passes tensors on as soon
as they exist, while the engine replays the same calls in simulated order (sim/kernel/replay.h). A rank waits for the
engine only if its next action depends on time.

    in the launching process    coordinator, exchange (tensors), table (result rows), processes
    in a rank                   program, rank, backend, steps, compute, clock, seeds, devices, without_gpu
    in both                     context, wire, sketch
    private parts of PyTorch    torch_internals
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, SupportsFloat

from consim import _engine
from consim._torch.loading import import_torch
from consim.launcher import context

if TYPE_CHECKING:
    from consim.results import Result

OLDEST_PYTORCH = (2, 8)


class LaunchError(RuntimeError):
    """A rank raised an exception or died, or the ranks' calls don't match.

    Attributes:
        result: The steps that were recorded before the failure.
    """

    result: Result


def log(**values: SupportsFloat) -> None:
    """Records numbers in the result of a launched program, at its current step. Does nothing outside the simulator.

    The ranks' values of the same step and name are averaged.

    Args:
        **values: Numbers or one-element tensors. Names such as `test_accuracy` (a fraction), `test_loss` and `epoch`
            fill these columns of `Result.evaluations`, and other names, such as "val/loss" or "acc@1", add columns.

    Raises:
        InputError: A value isn't a number, or a name is reserved.

    Example:
        >>> consim.log(test_accuracy=0.93, tokens=4096)
    """
    if context.log_handler is not None:
        context.log_handler(values)


def execute(run: _engine.ScriptRun) -> None:
    """Runs the ranks of a scenario with a script, and closes its result. The engine calls this function."""
    torch, settings, function = import_torch(), run.settings(), context.launched_function.get()
    if tuple(map(int, torch.__version__.split(".")[:2])) < OLDEST_PYTORCH or not torch.distributed.is_available():
        oldest = ".".join(map(str, OLDEST_PYTORCH))
        raise _engine.InputError(f"launch needs PyTorch {oldest} or newer with distributed; found {torch.__version__}")
    if context.log_handler is not None or torch.distributed.is_initialized() or torch.cuda.is_initialized():
        raise _engine.InputError("launch needs a process that hasn't initialized CUDA or torch.distributed")
    if not (function or settings["path"] or settings["module"]):
        raise _engine.InputError("script.function: only consim.launch can run a function; a sweep needs a script file")
    if function and (settings["arguments"] or settings["options"]):
        raise _engine.InputError("script: a function has no command line; pass args= instead")
    from consim.launcher.coordinator import Coordinator

    sys.stdout.flush()
    Coordinator(run, function).execute()
