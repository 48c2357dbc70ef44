"""Runs a launch in a new Python process, for a caller that has used CUDA and whose forks therefore can't.

The function is sent with cloudpickle, so it may come from a notebook. Only the ranks load it, since its CUDA tensors
would initialize CUDA in the new process too."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import inspect
import os
import pickle
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping
from typing import Any

from consim import _engine
from consim._torch import loading
from consim.launcher import context

_START = (
    "import pickle, sys; sys.path[:], sys.argv[:], folder = pickle.load(sys.stdin.buffer), sys.argv[2:], sys.argv[1]; "
    "from consim.launcher._coordinator.interpreter import main; main(folder)"
)
_NEW_PROCESS = (
    "the function ran in a new Python process, since this one has used CUDA; modules were imported again, without the "
    "changes that this process has made to their variables and settings"
)
_SET_PARENT_DEATH_SIGNAL = 1  # an option of prctl


class _Pickled:
    """A function that is loaded when it is called."""

    def __init__(self, call: functools.partial[Any]) -> None:
        import cloudpickle

        self.__module__ = getattr(inspect.unwrap(call.func), "__module__", "")
        try:
            self._data = cloudpickle.dumps(call)
        except Exception as error:
            raise _engine.InputError(
                f"program: this process has used CUDA, so the function is sent to a new one, but it can't be pickled "
                f"({error}); create such objects inside the function, or launch before using CUDA"
            ) from error

    def __call__(self, **options: Any) -> Any:
        return context.program.start.call(pickle.loads(self._data), options)


def run(
    what: Mapping[str, Any], options: _engine.RunOptions, notes: _engine.Notes, marker: str | None
) -> dict[str, Any]:
    """Executes a run with the arguments of `runs.execute`. Ctrl-C stops it as if it were in this process."""
    import torch

    function = context.launched_function.get()
    arguments = {**what, "output": str(options.output)}, options.resume, options.overwrite, options.device, marker
    settings = torch.get_default_dtype(), torch.are_deterministic_algorithms_enabled()
    settings += (torch.is_deterministic_algorithms_warn_only_enabled(),)  # type: ignore[assignment]
    with tempfile.TemporaryDirectory(prefix="consim-launch-") as folder:
        with open(os.path.join(folder, "request"), "wb") as file:
            pickle.dump((arguments, function and _Pickled(function.call), settings), file)
        sys.stdout.flush()
        with subprocess.Popen([sys.executable, "-c", _START, folder, *sys.argv], stdin=subprocess.PIPE) as process:
            try:
                _wait(process, pickle.dumps(sys.path))
            except KeyboardInterrupt:
                process.send_signal(signal.SIGINT)
                process.wait()
                raise
        if not os.path.exists(answer := os.path.join(folder, "answer")):
            raise RuntimeError(f"the process that runs the launch ended with exit code {process.returncode}")
        with open(answer, "rb") as file:
            outcome, reported, returned = pickle.load(file)
    for note in reported:
        notes.mention(note)
    if isinstance(outcome, BaseException):
        raise outcome
    summary: dict[str, Any] = outcome
    if not summary["was_reused"]:
        notes.use_result(summary["output"])
    if function:
        function.returned.update(returned)
        notes.add(_NEW_PROCESS)
    return summary


def _wait(process: subprocess.Popen[bytes], message: bytes) -> None:
    """Sends `message` to the process, and interrupts it if a signal handler raises an exception before it ends."""
    assert process.stdin is not None
    with contextlib.suppress(BrokenPipeError), process.stdin:  # the caller reports an early exit
        process.stdin.write(message)
    while process.poll() is None and not _engine.signal_is_pending():
        time.sleep(0.05)
    process.send_signal(signal.SIGINT)  # which does nothing if it has ended


def main(folder: str) -> None:
    os.setpgid(0, 0)  # the caller passes a terminal's Ctrl-C on
    ctypes.CDLL(None).prctl(_SET_PARENT_DEATH_SIGNAL, signal.SIGKILL)
    loading.owns_process = True
    torch = loading.import_torch()
    with open(os.path.join(folder, "request"), "rb") as file:
        (what, resume, overwrite, device, marker), call, (dtype, is_deterministic, warn_only) = pickle.load(file)
    torch.set_default_dtype(dtype)
    torch.use_deterministic_algorithms(is_deterministic, warn_only=warn_only)
    function = context.Function(functools.partial(call)) if call else None
    context.is_delegated = True
    context.launched_function.set(function)
    outcome: Any
    notes = _engine.Notes(lambda text: None)  # the caller reports them
    try:
        resolved = _engine.ResolvedRun(_engine.RunRequest(what["scenario"], what["file"], what["set"]))
        options = _engine.RunOptions(what["output"], resume=resume, overwrite=overwrite)
        options.device = device
        outcome = resolved.execute(options, notes, marker=marker)
    except (_engine.InputError, KeyboardInterrupt) as error:
        outcome = error
    with open(os.path.join(folder, "answer"), "wb") as file:
        pickle.dump((outcome, notes.reported, function.returned if function else {}), file)
