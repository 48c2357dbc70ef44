"""The server that a program finds: its ranks, and its GPUs with their properties and clock.

It is built from the scenario, and is the same for every package and thread, PyTorch included. The host's hardware
only decides what computes: a real GPU (with_gpu.py) or the CPU (without_gpu.py)."""

from __future__ import annotations

import collections
import dataclasses
import os
from collections.abc import Callable, Mapping
from typing import Any

import torch
import torch.distributed as dist

from consim.launcher._hardware import nvidia_smi, streams, with_gpu, without_gpu
from consim.launcher._hardware.devices import OnCpu, OnGpu
from consim.launcher._internals.dispatcher import without_function_modes
from consim.launcher._internals.patching import replace
from consim.launcher._rank.clock import Clock
from consim.launcher._rank.memory import Memory, Usage
from consim.launcher.callers import constructor, substitute_everywhere

Gpu = tuple[str, Any, Any]  # name, bytes and compute capability; the profile may lack the last two

_MEMORY, _CAPABILITY = 16 << 30, 8.0
_UNKNOWN_GPU = (
    "the program asks for the properties of its GPU, but cluster.device lacks memory or compute_capability; the "
    "defaults are 16 GiB and 8.0"
)
_NO_MEMORY = "the program asks for its GPU's memory statistics, which are 0 with cluster.step_time"
_SENSORS = ("clock_rate", "memory_usage", "power_draw", "temperature", "utilization")
_NO_SENSORS = "the GPU's power, utilization, temperature and clock rate read 0, as does nvidia-smi's memory.used"
_real_properties = torch.cuda.get_device_properties


@dataclasses.dataclass
class _Properties:
    """The properties of a simulated GPU. All others are those of the real one, whose kernels depend on them."""

    name: str
    major: int
    minor: int
    total_memory: int
    _real: int | None = dataclasses.field(repr=False)  # its index

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") or self._real is None:
            raise AttributeError(f"consim doesn't simulate the GPU's {name}; use getattr with a default, or a real GPU")
        return getattr(_real_properties(self._real), name)  # which initializes CUDA


class Machine:
    """Answers the program's questions about its hardware.

    Attributes:
        notes: Caveats on what the program has been told.
        has_gpus: Whether the program finds the simulated GPUs.
    """

    def __init__(
        self, settings: Mapping[str, Any], gpu_of: Callable[[int], Gpu], clock: Clock, real: list[int], folder: str
    ) -> None:
        """`real` has the indices of the host's GPUs that the ranks share. `folder` is private to the run."""
        self._ranks, self._per_server = settings["ranks"], settings["ranks_per_server"]
        self._gpu_of, self._clock, self._folder = gpu_of, clock, folder
        self._server = 0
        self.notes: dict[str, None] = {}
        self.memory, self.streams = Memory(), streams.Streams()
        self.has_gpus = os.environ.get("CUDA_VISIBLE_DEVICES") not in ("", "-1")
        self._tracks_memory = settings["counts_operators"]
        if not real and torch.cuda.device_count():
            os.environ["CUDA_VISIBLE_DEVICES"] = ""
        on_rounding = {} if settings["timing_only"] else self.notes  # without arithmetic, rounding doesn't matter
        self._devices = OnGpu(clock, self.memory, real) if real else OnCpu(clock, self.memory, on_rounding)

    def is_on_gpu(self, tensor: torch.Tensor) -> bool:
        with without_function_modes():
            return self._devices.uses_cuda and not self._devices.is_on_host(tensor)

    def place(self, rank: int) -> None:
        """Puts this process on the server of a rank, and on its real GPU unless it has already asked for one."""
        self._server = rank // self._per_server
        if self.has_gpus:
            gpus = [_described(*self._gpu(index)) for index in range(self._per_server)]
            nvidia_smi.put_on_path(os.path.join(self._folder, f"server-{self._server}"), gpus)
        if isinstance(self._devices, OnGpu):
            self._devices.place(rank)

    def place_child(self, number: int) -> None:
        """Chooses the real GPU of a new process that may become a rank."""
        if isinstance(self._devices, OnGpu):
            self._devices.place(number, is_new_process=True)

    def environment(self, rank: int) -> dict[str, str]:
        """Returns the variables that `torchrun` sets."""
        server, local = divmod(rank, self._per_server)
        values = {
            **dict.fromkeys(["RANK", "ROLE_RANK"], rank),
            **dict.fromkeys(["WORLD_SIZE", "ROLE_WORLD_SIZE"], self._ranks),
            **dict(LOCAL_RANK=local, LOCAL_WORLD_SIZE=self._per_server),
            **dict(GROUP_RANK=server, GROUP_WORLD_SIZE=self._ranks // self._per_server, ROLE_NAME="default"),
            **dict(MASTER_ADDR="127.0.0.1", TORCHELASTIC_RUN_ID="consim"),
            **dict(TORCHELASTIC_RESTART_COUNT=0, TORCHELASTIC_MAX_RESTARTS=0),
        }
        return {name: str(value) for name, value in values.items()}

    def install(self) -> None:
        if not self.has_gpus:
            return
        self._devices.install()
        answers = {place: one for place, one in (self._answers() | self._memory_answers()).items() if hasattr(*place)}
        if isinstance(self._devices, OnGpu):
            with_gpu.install(self._devices, answers, self.streams, self._synchronize)
        else:
            without_gpu.install(self._devices, answers, self.streams, self._synchronize, self.notes)
        replace(dist, is_nccl_available=lambda: True)  # PyTorch itself must know whether it has NCCL's classes
        general: type = torch.Event if isinstance(self._devices, OnGpu) else torch.cuda.Event
        event, general = (_timed(one, self._clock) for one in (torch.cuda.Event, general))
        substitute_everywhere(torch.cuda, "Event", event)
        replace(torch, Event=constructor(torch.Event, general, general, event))

    def note_readings(self) -> None:
        if os.path.exists(os.path.join(self._folder, f"server-{self._server}", nvidia_smi.READ)):
            self._read_sensor()

    def _answers(self) -> dict[tuple[Any, str], Callable[..., Any]]:
        cuda, accelerator, index_of = torch.cuda, torch.accelerator, self._devices.index_of
        return {
            **dict.fromkeys([(cuda, "is_available"), (accelerator, "is_available")], lambda: True),
            **dict.fromkeys([(cuda, "device_count"), (accelerator, "device_count")], lambda: self._per_server),
            **dict.fromkeys([(cuda, "current_device"), (accelerator, "current_device_index")], index_of),
            **dict.fromkeys([(cuda, "mem_get_info"), (accelerator, "get_memory_info")], self._free_memory),
            (cuda, "get_rng_state_all"): lambda: [cuda.get_rng_state(one) for one in range(self._per_server)],
            (cuda, "can_device_access_peer"): lambda device, peer_device: index_of(device) != index_of(peer_device),
            (cuda, "get_device_properties"): self._properties,
            (cuda, "get_device_name"): lambda device=None: self._gpu(device)[0],
            (cuda, "get_device_capability"): self._capability,
            (cuda, "is_bf16_supported"): lambda including_emulation=True: including_emulation or self._is_ampere(),
            (cuda, "is_tf32_supported"): self._is_ampere,
            **{(cuda, name): self._read_sensor for name in _SENSORS},
        }

    def _memory_answers(self) -> dict[tuple[Any, str], Callable[..., Any]]:
        """The simulated allocator has no cache, so it reserves what it allocates."""
        answers: dict[str, Callable[..., Any]] = {
            **dict.fromkeys(
                ["memory_allocated", "memory_reserved", "device_memory_used"], lambda *a, **k: self._tracked().allocated
            ),
            **dict.fromkeys(
                ["max_memory_allocated", "max_memory_reserved"], lambda *a, **k: self._tracked().recent_peak
            ),
            **dict.fromkeys(["reset_peak_memory_stats", "reset_max_memory_allocated"], self.memory.reset_peak),
            "reset_max_memory_cached": self.memory.reset_peak,
            "reset_accumulated_memory_stats": lambda *args, **kwargs: None,
            "memory_stats": self._memory_stats,
            "memory_stats_as_nested_dict": self._nested_memory_stats,
            "memory_summary": self._memory_summary,
        }
        return {(module, name): one for module in (torch.cuda, torch.accelerator) for name, one in answers.items()}

    def _tracked(self) -> Usage:
        if not self._tracks_memory:
            self.notes[_NO_MEMORY] = None
        return self.memory.usage

    def _nested_memory_stats(self, *device: Any, **named: Any) -> dict[str, Any]:
        values = {"current": self._tracked().allocated, "peak": self._tracked().recent_peak}
        return {f"{kind}_bytes": {"all": dict(values)} for kind in ("allocated", "reserved", "active", "requested")}

    def _memory_stats(self, *device: Any, **named: Any) -> dict[str, int]:
        kinds = self._nested_memory_stats().items()
        stats = {f"{kind}.all.{name}": value for kind, pools in kinds for name, value in pools["all"].items()}
        return collections.defaultdict(int, stats)

    def _memory_summary(self, *device: Any, **named: Any) -> str:
        return f"simulated GPU memory: {self._tracked().allocated} bytes, with a peak of {self._tracked().recent_peak}"

    def _read_sensor(self, device: Any = None) -> int:
        self.notes[_NO_SENSORS] = None
        return 0

    def _gpu(self, device: Any) -> Gpu:
        return self._gpu_of(self._server * self._per_server + self._devices.index_of(device) % self._per_server)

    def _properties(self, device: Any = None) -> Any:
        name, memory, capability = self._gpu(device)
        if memory is None or capability is None:
            self.notes[_UNKNOWN_GPU] = None
        major, minor = divmod(round(10 * (capability or _CAPABILITY)), 10)
        index = self._devices.index_of(device) if isinstance(self._devices, OnGpu) else None
        return _Properties(name, major, minor, memory or _MEMORY, index)

    def _capability(self, device: Any = None) -> tuple[int, int]:
        properties = self._properties(device)
        return properties.major, properties.minor

    def _is_ampere(self) -> bool:
        return self._capability() >= (8, 0)

    def _free_memory(self, device: Any = None) -> tuple[int, int]:
        total = self._properties(device).total_memory
        return max(0, total - self._tracked().allocated), total

    def _synchronize(self) -> None:
        if (rank := self._clock.rank) and rank.is_its_thread():
            rank.synchronize()


def _described(name: str, memory: Any, capability: Any) -> Gpu:
    return name, memory or _MEMORY, capability or _CAPABILITY


def _timed(base: Any, clock: Clock) -> type:
    """Returns a class of events that read the simulated clock."""

    class Event(base):
        def __new__(cls, *args: Any, **kwargs: Any) -> Any:
            event = base.__new__(cls, *args, **kwargs)
            event.is_timed, event.time = kwargs.get("enable_timing", bool(args) and args[0] is True), None
            return event

        def record(self, stream: Any = None) -> None:
            base.record(self, stream)
            if self.is_timed:  # reading the clock makes the rank wait for the others
                streams.charge(getattr(self, "progress", None))
                self.time = clock.read()

        def elapsed_time(self, end_event: Any) -> float:
            if self.time is None or end_event.time is None:
                raise RuntimeError("elapsed_time needs two events that were made with enable_timing=True, and recorded")
            return float(end_event.time - self.time) / 1e6

    return Event
