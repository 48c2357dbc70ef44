"""Resolves device names, and makes a run's GPU the current CUDA device of all its threads.

Resolving a name doesn't initialize CUDA if that can be avoided, so a process that only plans runs can still fork
workers for them."""

from __future__ import annotations

import contextlib
import functools
import os
import re
import sys
import threading
import warnings
from collections.abc import Iterable, Iterator
from typing import Any

from consim import _engine
from consim._torch import forks, loading

_AMD_DRIVER = "/dev/kfd"
_counts: dict[tuple[int, str | None], int] = {}  # the GPUs that a fork has found, by process and CUDA_VISIBLE_DEVICES
_usable: dict[tuple[int, str | None], list[int]] = {}  # the indices of those with kernels, likewise


def usable_gpus() -> list[int]:
    """Returns the indices of the GPUs that this process can use, and for which PyTorch has kernels."""
    import torch

    gpus, key = range(_count()), (os.getpid(), os.environ.get("CUDA_VISIBLE_DEVICES"))
    if not gpus or torch.version.hip:
        return list(gpus)
    if key not in _usable:
        usable = _count_with_kernels(gpus)  # each question may need a fork, and most machines have one kind of GPU
        _usable[key] = [one for one in gpus if usable == len(gpus) or (usable and _count_with_kernels([one]))]
    return _usable[key]


def _count_with_kernels(gpus: Iterable[int]) -> int:
    import torch

    def count() -> int:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # `note_on_cpu` reports the cause
            return sum(_has_kernels(torch.cuda.get_device_capability(one), torch.cuda.get_arch_list()) for one in gpus)

    answer = None if torch.cuda.is_initialized() else forks.ask(count)
    return count() if answer is None else answer


def _has_kernels(capability: tuple[int, int], architectures: list[str]) -> bool:
    """Applies CUDA's rule: a binary also runs on later minor versions, and PTX on all later versions."""
    built = re.findall(r"(sm|compute)_(\d+)(\d)", " ".join(architectures))
    return not built or any(
        (int(major), int(minor)) <= capability and (kind == "compute" or int(major) == capability[0])
        for kind, major, minor in built
    )


def _count() -> int:
    """Returns the number of GPUs that the driver offers to this process."""
    import torch

    if torch.cuda.is_initialized():
        return torch.cuda.device_count()
    # Without its vendor's management library, PyTorch counts with the driver, after which forks can't use a GPU.
    has_driver = _engine.has_nvidia_gpu() or torch.version.hip or os.path.exists(_AMD_DRIVER)
    if not (has_driver or torch.cuda.device_count()):
        return 0
    # A fork finds none if another library, such as JAX, has initialized CUDA. Asking here then spoils nothing.
    count = _count_in_fork() or _count_here()
    if not count and torch.cuda.device_count():
        _initialization_error()  # for later forks, which PyTorch would now reject just for being forks
    return count


def all_gpus() -> list[str]:
    """Returns the names of the GPUs that this process can use."""
    loading.require_torch()
    return [f"cuda:{index}" for index in usable_gpus()]


def are_closed_to_forks() -> bool:
    """Returns whether this process can use GPUs that its forks can't, as after another library has initialized CUDA."""
    _counts.clear()
    return _count() > 0 and not _count_in_fork()


def _count_here() -> int:
    """Asks the CUDA driver for the number of GPUs. Later forks of this process can't use them."""
    import torch

    if torch.cuda._is_in_bad_fork() or not (listed := torch.cuda.device_count()):
        return 0
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # `note_on_cpu` reports the cause
        return int(min(listed, torch._C._cuda_getDeviceCount()))


def _count_in_fork() -> int:
    key = os.getpid(), os.environ.get("CUDA_VISIBLE_DEVICES")
    if (count := _counts.get(key)) is None:
        count = _counts[key] = forks.ask(_count_here) or 0
    return count


def of_model(model: Any) -> str:
    """Returns the device of a module's parameters, preferring any other to the CPU. For anything else, it is "cpu"."""
    torch = sys.modules.get("torch")
    parameters = model.parameters() if torch and isinstance(model, torch.nn.Module) else ()
    return next((str(one.device) for one in parameters if one.device.type not in ("cpu", "meta")), "cpu")


def named(name: str) -> str:
    """Resolves a device name, and gives a GPU its index.

    "cuda" is the calling thread's current GPU, and so is "auto" if that is usable. "auto:k" is the usable GPU k, modulo
    their number.
    """
    import torch

    if name in ("", "cpu"):
        return "cpu"
    if found := re.fullmatch(r"(auto|cuda)(?::(\d+))?", name):
        gpus, is_auto = usable_gpus(), found[1] == "auto"
        index = int(found[2] or current_index())
        if index in gpus and not (is_auto and found[2]):
            return f"cuda:{index}"
        if is_auto:
            return f"cuda:{gpus[index % len(gpus)]}" if gpus else "cpu"
        if index < (count := _count()):
            raise _engine.InputError(f"device: found {name}, but {_lack_of_kernels()}")
        if count:
            raise _engine.InputError(f"device: found {name}; expected an index below {count}, the number of GPUs")
    try:
        torch.empty(0, device=name)
    except Exception as error:
        reason = str(error).splitlines()[0]
        raise _engine.InputError(f"device: found {name}, where PyTorch can't compute: {reason}") from None
    return name


def current_index() -> int:
    """Returns the calling thread's current GPU, without importing PyTorch or initializing CUDA."""
    torch = sys.modules.get("torch")
    return int(torch.cuda.current_device()) if torch and torch.cuda.is_initialized() else 0


def note_on_cpu(name: str) -> str:
    """Returns the reason why "auto" means the CPU on a machine with a GPU, or "" in all other cases."""
    import torch

    if not name.startswith("auto") or not (_engine.has_nvidia_gpu() or torch.cuda.device_count()) or usable_gpus():
        return ""
    reason = f"PyTorch finds none with CUDA_VISIBLE_DEVICES={os.environ.get('CUDA_VISIBLE_DEVICES', '(not set)')}"
    if _count():
        reason = _lack_of_kernels()
    elif not torch.backends.cuda.is_built():
        reason = f"PyTorch {torch.__version__} was built without CUDA"
    elif torch.cuda.device_count() or "CUDA_VISIBLE_DEVICES" not in os.environ:
        reason = _initialization_error() or reason
    return _engine.note_on_unused_gpu(reason)


def _lack_of_kernels() -> str:
    import torch

    return f"PyTorch {torch.__version__} has no kernels for this GPU; install a build for its compute capability"


@functools.cache
def _initialization_error() -> str:
    import torch

    try:
        torch.cuda.init()
    except Exception as error:
        return str(error).splitlines()[0]
    return ""


@contextlib.contextmanager
def selected(device: str) -> Iterator[None]:
    """Makes a resolved GPU current in this thread and in the engine's threads. Does nothing for other devices."""
    with contextlib.ExitStack() as restoring:
        if device.startswith("cuda:"):
            import torch

            restoring.enter_context(torch.cuda.device(index := int(device[5:])))
            restoring.callback(_engine.exchange_gpu_of_new_threads, _engine.exchange_gpu_of_new_threads(index))
        yield


@contextlib.contextmanager
def selected_on_demand(name: str) -> Iterator[None]:
    """Makes the named GPU current in this thread as soon as the block uses CUDA, which it needn't do."""
    with contextlib.ExitStack() as restoring:
        device = "cpu"
        if "torch" in sys.modules:
            with contextlib.suppress(_engine.InputError):  # a run that needs the device reports this
                device = named(name)
        if device.startswith("cuda:"):
            import torch

            waiting = {threading.get_ident()}
            restoring.callback(waiting.clear)

            def select() -> None:
                if threading.get_ident() in waiting:
                    restoring.enter_context(torch.cuda.device(device))

            torch.cuda._lazy_call(select)
        yield
