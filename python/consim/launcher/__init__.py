"""Runs unmodified `torch.distributed` programs on a simulated cluster.

Each rank is a process. It reports its computation and communication to the coordinator, which passes tensors on as soon
as they exist, while the engine replays the same calls in simulated order (sim/kernel/replay.h). A rank waits for the
engine only if its next action depends on time.

    _coordinator/       the launching process: coordinator, exchange (tensors), table (result rows), outcome, copies,
                        processes, interpreter, gpus (those of the host)
    _rank/              a rank: program, rank, backend, proxy, clock, seeds, ending, without_mpi4py
                        its threads: turns (their order), watch, threads (Python's locks and queues), futures,
                        races (of those that run freely)
                        its steps: steps, losses, scales, measurer (when), measured (what), lineage,
                        declarations, wrappers
                        its cost: compute, counter, memory, compiled, regions, fusion, flex_attention
    _hardware/          what a rank finds: machine, devices, streams, and with_gpu or without_gpu; the latter uses
                        placement, autocast, attention, sync_batch_norm, shard_seeds and nvidia_smi
    _operators/         the operators that only CUDA has
    shared by them      start, context, callers, wire, sketch, replicas
    _internals/         the private parts of PyTorch
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from consim import _engine
from consim._torch import devices, forks, loading
from consim.launcher import context
from consim.launcher._rank.declarations import declare as declare
from consim.launcher._rank.declarations import end_step as end_step
from consim.launcher._rank.declarations import log as log

if TYPE_CHECKING:
    from consim.results import Result

OLDEST_PYTORCH = (2, 8)


class LaunchError(RuntimeError):
    """A rank raised an exception or died, or the ranks' calls don't match.

    Attributes:
        result: The steps that were recorded before the failure.
    """

    result: Result


class NeedsNewInterpreter(Exception):
    """This process has used CUDA, so its forks can't be ranks. Nothing has been written yet."""


def execute(run: _engine.ScriptRun) -> None:
    """Runs the ranks of a scenario with a script, and closes its result. The engine calls this function."""
    is_fresh = context.is_delegated or "torch" not in sys.modules
    torch, settings, function = loading.import_torch(), run.settings(), context.launched_function.get()
    if loading.version() < OLDEST_PYTORCH or not torch.distributed.is_available():
        oldest = ".".join(map(str, OLDEST_PYTORCH))
        raise _engine.InputError(
            f"launch needs PyTorch {oldest} or newer with torch.distributed; found {torch.__version__}"
        )
    if context.program is not None or torch.distributed.is_initialized():
        raise _engine.InputError(
            "launch needs a process that hasn't initialized torch.distributed; call init_process_group only in the "
            "launched program"
        )
    if not (function or settings["path"] or settings["module"]):
        raise _engine.InputError(
            "script.function: a scenario holds only the function's name; pass the function to consim.launch, or to "
            "consim.sweep as program="
        )
    if function and settings["arguments"]:
        raise _engine.InputError("script: a function has no command line; pass args= instead")
    if not (is_fresh or forks.can_train()) or (not context.is_delegated and devices.are_closed_to_forks()):
        raise NeedsNewInterpreter
    try:
        from consim.launcher._coordinator.coordinator import Coordinator
    except (ImportError, AttributeError) as error:
        raise loading.incompatibility(error) from error
    sys.stdout.flush()
    Coordinator(run, function).execute()
