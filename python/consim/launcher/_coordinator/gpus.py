"""Chooses the host's GPUs that the ranks share. Each rank is a process, with a CUDA context of its own."""

from __future__ import annotations

import functools
import math
from collections.abc import Mapping
from typing import Any, NamedTuple

import torch

from consim import _engine
from consim._torch import devices, forks

CONTEXT_BYTES = 400 << 20
_SHARE_OF_CONTEXTS = 0.5  # of a GPU's free memory; the rest is left for tensors


class Choice(NamedTuple):
    """Rank r computes on the GPU with the index `gpus[r % len(gpus)]`, or on the CPU if there is none."""

    gpus: list[int]
    note: str = ""


def choose(settings: Mapping[str, Any]) -> Choice:
    """Takes the settings of a `ScriptRun`. It doesn't initialize CUDA in this process."""
    name, processes = settings["device"], 1 if settings["identical_ranks"] else settings["ranks"]
    if settings["timing_only"] or name == "cpu":  # only the host's memory can stay unwritten
        return Choice([])
    if not (usable := devices.usable_gpus()):
        return Choice([], devices.note_on_cpu("auto"))
    if not (device := devices.named(name)).startswith("cuda:"):
        raise _engine.InputError(f"device: found {name}; expected auto, cpu or a CUDA device for a script")
    first, count = usable.index(int(device[5:])), len(usable)
    gpus = [usable[(first + k) % count] for k in range(count if name.startswith("auto") else 1)][:processes]
    if (each := math.ceil(processes / len(gpus))) == 1:
        return Choice(gpus)
    if each <= (room := forks.ask(functools.partial(_room_for_contexts, gpus)) or 0):
        return Choice(gpus)
    remedy = "; --jobs 1 spreads them over all GPUs" if len(gpus) < count else ""
    return Choice(
        [],
        _engine.note_on_unused_gpu(
            f"each rank needs about {CONTEXT_BYTES >> 20} MiB for its CUDA context, and {each} ranks would share a GPU "
            f"whose free memory allows {room}{remedy}"
        ),
    )


def _room_for_contexts(gpus: list[int]) -> int:
    """Returns the number of ranks that each of these GPUs can hold."""
    free = min(torch.cuda.mem_get_info(index)[0] for index in gpus)
    return min(int(free * _SHARE_OF_CONTEXTS / CONTEXT_BYTES), forks.MAX_ANSWER)
