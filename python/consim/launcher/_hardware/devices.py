"""Gives each rank one real GPU, whichever index it asks for, or else the CPU, whose tensors then pass for a GPU's."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor

from consim._torch import compat
from consim.launcher._hardware import generators, placement
from consim.launcher._hardware.placement import HOST, running
from consim.launcher._internals import dispatcher, gpu
from consim.launcher._internals.dispatcher import without_function_modes
from consim.launcher._internals.patching import optional, wrap, wrap_everywhere
from consim.launcher._rank.clock import Clock
from consim.launcher._rank.memory import Memory

_ON_CPU = "the program asks for CUDA and runs on the CPU, whose kernels round differently and draw other random numbers"
_FOR_CUDA = torch.device("cpu")  # this very object stands in for a GPU, so it never means the host
_BORROWING = (torch.as_tensor, torch.asarray)  # on a CPU, they may return the memory of their argument
_FROM_DATA = (torch.tensor, *_BORROWING)


class Devices(torch.overrides.TorchFunctionMode):
    """Rewrites the device arguments of PyTorch's functions, and times the copies between the host and the GPU.

    Attributes:
        uses_cuda: Whether the program has put anything on a GPU.
        current: The index of the simulated GPU that the program has selected.
    """

    def __init__(self, clock: Clock, memory: Memory) -> None:
        super().__init__()
        self._clock, self._memory, self.uses_cuda, self.current = clock, memory, False, 0
        self._handlers: dict[Any, Callable[..., Any]] = {
            Tensor.to: self._to,
            Tensor.cpu: lambda _, x, *a, **k: self._move(HOST, x, lambda: x.cpu(*a, **k)),
            Tensor.cuda: self._cuda,
            gpu.parse_move: self._parse_move,
        }

    def _stand_in(self) -> torch.device:
        """Returns the real device behind all simulated GPUs."""
        raise NotImplementedError

    def is_on_host(self, tensor: Tensor) -> bool:
        """Requires `uses_cuda` and disabled function modes."""
        raise NotImplementedError

    def _place_of_tensor(self, tensor: Tensor) -> int | None:
        raise NotImplementedError

    def _settled(self, result: Tensor, place: int, is_borrowed: bool = False) -> Tensor:
        """Returns the result of a call that was asked for a tensor in this place."""
        return result

    def _run(self, function: Any, args: Any, kwargs: Any) -> Any:
        """Runs a call that names no device."""
        return function(*args, **kwargs)

    def _drawing_on_gpu(self, function: Any) -> Any:
        """Returns a version of a function that draws from the GPU's random generator."""
        return function

    def place_of(self, device: Any) -> int | None:
        """Returns the index of a CUDA device, `HOST` for the CPU, and None for any other value."""
        if type(device) is int:
            return device if device >= 0 else None
        if not isinstance(device, (str, torch.device)) or device is _FOR_CUDA:
            return None
        kind, _, index = str(device).partition(":")
        return HOST if kind == "cpu" else int(index or self.current) if kind == "cuda" else None

    def index_of(self, device: Any = None) -> int:
        """Returns the index that a function of `torch.cuda` reads from its argument."""
        index = getattr(device, "idx", device)  # of a `torch.cuda.device`
        index = index if index is None or isinstance(index, int) else torch.device(index).index
        return self.current if index is None else index

    def actual(self, device: Any) -> Any:
        """Returns the device that stands in for a CUDA device, and any other value unchanged."""
        if self.place_of(device) in (None, HOST):
            return device
        if not self.uses_cuda:
            self.uses_cuda = True
            self._memory.leave_host(self.is_on_host)
        return self._stand_in()

    def __torch_function__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        if (handler := self._handlers.get(function)) is not None:
            return handler(function, *args, **kwargs or {})
        if kwargs and (kwargs.get("device") is not None or kwargs.get("pin_memory")):
            return self._create(function, args, kwargs)
        return self._run(function, args, kwargs or {}) if self.uses_cuda else function(*args, **kwargs or {})

    def install(self) -> None:
        wrap_everywhere(torch, "load", self._load)
        gpu.show_default_device(self)
        dispatcher.enter_everywhere(self)

    def _create(self, function: Any, args: Any, kwargs: Any) -> Any:
        place = self.place_of(device := kwargs.get("device"))
        # PyTorch passes the real device to the operators that a dispatch mode sees.
        if place is None or (place == HOST and (not self.uses_cuda or isinstance(function, compat.Operator))):
            return self._run(function, args, kwargs) if self.uses_cuda else function(*args, **kwargs)
        kwargs = {**kwargs, "device": self.actual(device)}
        if function in _FROM_DATA and args and isinstance(args[0], Tensor):
            return self._move(place, args[0], lambda: function(*args, **kwargs))
        with self._uncounted() if place == HOST else contextlib.nullcontext():
            draws = place != HOST and generators.may_draw(function)
            result = (self._drawing_on_gpu(function) if draws else function)(*args, **kwargs)
        if isinstance(result, Tensor):
            result = self._settled(result, place, function in _BORROWING)
            if function in _FROM_DATA and place != HOST:
                self._time_copy(result)
        return result

    def _to(self, function: Any, tensor: Tensor, *args: Any, **kwargs: Any) -> Any:
        if args and isinstance(args[0], Tensor):
            place = self._place_of_tensor(args[0])
        elif "device" in kwargs:
            place, kwargs["device"] = self.place_of(kwargs["device"]), self.actual(kwargs["device"])
        else:
            place, args = self.place_of(args[0]) if args else None, (*map(self.actual, args[:1]), *args[1:])
        is_blocking = not (kwargs.get("non_blocking") or next((one for one in args if type(one) is bool), False))
        return self._move(place, tensor, lambda: function(tensor, *args, **kwargs), is_blocking)

    def _cuda(self, _: Any, tensor: Tensor, device: Any = None, non_blocking: bool = False, **kwargs: Any) -> Any:
        if self.place_of(device := "cuda" if device is None else device) in (None, HOST):
            raise RuntimeError(f"Tensor.cuda needs a CUDA device; found {device}")
        return self._to(Tensor.to, tensor, device, non_blocking=non_blocking, **kwargs)

    def _parse_move(self, function: Any, *args: Any, **kwargs: Any) -> Any:
        """Reads the arguments of `Module.to`. A build without CUDA wouldn't know that an integer names a GPU."""
        if args and isinstance(args[0], Tensor):
            with self:
                device = args[0].device
            return device, *function(*args, **kwargs)[1:]
        return function(*[f"cuda:{one}" if type(one) is int else one for one in args], **kwargs)

    def _is_on_gpu(self, tensor: Tensor) -> bool:
        return self._place_of_tensor(tensor) not in (None, HOST)

    def _move(self, place: int | None, tensor: Tensor, move: Callable[[], Tensor], is_blocking: bool = True) -> Tensor:
        """Times the move if it copies between the host and the GPU."""
        if not self.uses_cuda:
            return move()
        if place is None or (place == HOST and not self._is_on_gpu(tensor)):
            return self._run(lambda _: move(), [tensor], {})
        if place != HOST and self._is_on_gpu(tensor):
            return self._settled(move(), place)
        with self._uncounted():
            result = self._settled(move(), place)
        self._time_copy(result, is_blocking)
        return result

    def _time_copy(self, copy: Tensor, is_blocking: bool = True) -> None:
        if (rank := self._clock.rank) and rank.is_its_thread():
            rank.meter.transfer(copy)
            if is_blocking:
                rank.meter.wait_for_value()

    def _uncounted(self) -> contextlib.AbstractContextManager[Any]:
        rank = self._clock.rank
        return rank.meter.paused() if rank and rank.is_its_thread() else contextlib.nullcontext()

    def _load(self, original: Callable[..., Any], f: Any, map_location: Any = None, *args: Any, **kwargs: Any) -> Any:
        def restore(storage: Any, location: str) -> Any:
            if callable(map_location) and (restored := map_location(storage, location)) is not None:
                return self._restored(restored, HOST) if restored is storage else restored
            if isinstance(map_location, dict):
                location = map_location.get(location, location)
            elif not (map_location is None or callable(map_location)):
                location = map_location
            if (place := self.place_of(location)) is None:
                return torch.serialization.default_restore_location(storage, str(location))
            self.actual(location)
            return self._restored(storage, place)

        is_meta = isinstance(map_location, (str, torch.device)) and self.place_of(map_location) is None
        with self._uncounted():
            return original(f, map_location if is_meta or gpu.is_torchscript(f) else restore, *args, **kwargs)

    def _restored(self, storage: Any, place: int) -> Any:
        """Returns a storage that `torch.load` has read, in this place."""
        raise NotImplementedError


class OnGpu(Devices):
    """Tensors report the real GPU that holds them.

    Attributes:
        own: The index of this process's real GPU.
    """

    def __init__(self, clock: Clock, memory: Memory, gpus: list[int]) -> None:
        super().__init__(clock, memory)
        self._gpus, self._is_placed, self.own = gpus, False, 0

    def place(self, number: int, is_new_process: bool = False) -> None:
        """Chooses the GPU of the process with this number, unless it may already have tensors on another."""
        self._is_placed &= not is_new_process
        if not (self._is_placed or torch.cuda.is_initialized()):
            self.own = self._gpus[number % len(self._gpus)]

    def _stand_in(self) -> torch.device:
        self._is_placed = True
        with without_function_modes():
            return torch.device("cuda", self.own)

    def is_on_host(self, tensor: Tensor) -> bool:
        return tensor.is_cpu

    def _place_of_tensor(self, tensor: Tensor) -> int | None:
        return self.current if tensor.is_cuda else None if tensor.is_meta else HOST

    def _restored(self, storage: Any, place: int) -> Any:
        return storage if place == HOST else storage.cuda(self.own)


class OnCpu(Devices):
    """Tensors report the simulated GPU that they were put on, or that their inputs are on.

    PyTorch leaves a mode while the mode handles a call. So the code within a call sees the CPU and gets the CPU, and
    the tensors that it returns are placed afterwards.
    """

    def __init__(self, clock: Clock, memory: Memory, notes: dict[str, None]) -> None:
        super().__init__(clock, memory)
        self._notes, self.generator = notes, generators.DefaultGenerator()
        tensor: Any = Tensor
        answers = {
            tensor.device.__get__: lambda index: torch.device("cuda", index),
            tensor.is_cuda.__get__: lambda index: True,
            tensor.is_cpu.__get__: lambda index: False,
            **dict.fromkeys([tensor.get_device, torch.get_device], lambda index: index),
        }
        self._handlers.update({question: self._answering(answer) for question, answer in answers.items()})
        self._handlers.update(
            {
                tensor.type: self._type,
                tensor.type_as: lambda f, x, other: self._move(self._place_of_tensor(other), x, lambda: f(x, other)),
                tensor.__repr__: self._print,
                tensor.__format__: self._format,
                tensor.pin_memory: self._pin,
                tensor.is_pinned: self._is_pinned,
                tensor.record_stream: lambda *args, **kwargs: None,
                **dict.fromkeys(_FROM_DATA, self._from_data),
            }
        )

    def install(self) -> None:
        super().install()
        gpu.surround_backward(self._unseen_like)
        gpu.surround_callbacks(self._callback)
        gpu.place_outside_of_modes(self._in_place)
        gpu.trace_on_cpu()
        with optional("torch.nn.utils.rnn.PackedSequence"):
            self._handlers.update(dict.fromkeys(gpu.with_lengths(), self._with_lengths))
        with optional("torch.from_dlpack"):
            wrap_everywhere(torch.utils.dlpack, "from_dlpack", self._from_dlpack)
        gpu.mark_saved_storages(placement.is_storage_on_gpu, lambda: f"cuda:{self.current}")
        for compiled in filter(None, map(vars(torch).get, ("ScriptFunction", "ScriptMethod"))):
            wrap(compiled, "__call__", lambda call, *a, **k: self._run(call, a, k) if self.uses_cuda else call(*a, **k))

    def _stand_in(self) -> torch.device:
        self._notes[_ON_CPU] = None
        torch.cuda.init()  # otherwise, activation checkpointing wouldn't restore the GPU's generator
        return _FOR_CUDA

    def _place_of_tensor(self, tensor: Tensor) -> int | None:
        with without_function_modes():
            return None if tensor.is_meta else placement.of(tensor) if self.uses_cuda else HOST

    def is_on_host(self, tensor: Tensor) -> bool:
        return placement.is_on_host(tensor)

    def _drawing_on_gpu(self, function: Any) -> Any:
        return functools.partial(self.generator.call, function)

    def _run(self, function: Any, args: Any, kwargs: Any) -> Any:
        call, arguments = function, (*args, *kwargs.values())
        if generators.may_draw(function):
            if gpu.is_custom_operator(function):  # its schema may have a device in any position
                args = [self.actual(one) if isinstance(one, torch.device) else one for one in args]
            with without_function_modes():
                if placement.of_all(arguments, settles=False) != HOST:
                    call = self._drawing_on_gpu(function)
        outer, running.call = running.call, placement.Call(arguments)
        try:
            result = call(*args, **kwargs)
        finally:
            running.call = outer
        if isinstance(result, (Tensor, list, tuple)):
            with without_function_modes():
                # A dispatch mode also passes on the operators of C++ code, such as those that make DDP's buckets.
                placement.inherit(result, arguments, settles=not isinstance(function, compat.Operator))
        return result

    def _create(self, function: Any, args: Any, kwargs: Any) -> Any:
        if not kwargs.get("pin_memory"):
            return super()._create(function, args, kwargs)
        result = super()._create(
            function, args, {**kwargs, "pin_memory": False, "device": kwargs.get("device") or "cpu"}
        )
        with without_function_modes():
            placement.pin(result)
        return result

    def _from_data(self, function: Any, *args: Any, **kwargs: Any) -> Any:
        """A list gives a tensor on the host, even if its elements are on a GPU."""
        if args and isinstance(args[0], (list, tuple)) and kwargs.get("device") is None:
            function, args = functools.partial(function, args[0]), args[1:]
        return self._create(function, args, kwargs)

    def _from_dlpack(self, original: Callable[..., Tensor], ext_tensor: Any, **kwargs: Any) -> Tensor:
        result = original(ext_tensor, **kwargs)
        if isinstance(ext_tensor, Tensor) and kwargs.get("device") is None and self.uses_cuda:
            with without_function_modes():
                placement.put(result, placement.of(ext_tensor))
        return result

    def _move(self, place: int | None, tensor: Tensor, move: Callable[[], Tensor], is_blocking: bool = True) -> Tensor:
        """Also moves the gradient back, since autograd sees only one device."""
        result = super()._move(place, tensor, move, is_blocking)
        if place is None or result is tensor or type(result) is not Tensor:
            return result
        with without_function_modes():
            node = result.grad_fn
        if node and (source := self._place_of_tensor(tensor)) not in (None, place):
            node.register_hook(functools.partial(self._callback, _moved, "cpu" if source == HOST else source))
        return result

    def _settled(self, result: Tensor, place: int, is_borrowed: bool = False) -> Tensor:
        with without_function_modes():
            if result.is_meta or (not (is_borrowed and place != HOST) and placement.put(result, place)):
                return result
        if gpu.can_clone(result):
            with self._uncounted():
                result = gpu.clone(result)
            with without_function_modes():
                placement.put(result, place)
        return result

    def _restored(self, storage: Any, place: int) -> Any:
        placement.put_storage(storage, place)
        return storage

    def _in_place(self, make: Callable[[Any], Any], device: Any) -> Any:
        """Makes a tensor or a storage with a constructor that function modes don't see."""
        made, place = make(self.actual(device)), self.place_of(device)
        if place is not None and place != HOST:  # within a call, the CPU may stand for either
            with without_function_modes():
                placement.put_storage(gpu.own_memory(made) if isinstance(made, Tensor) else made, place)
        return made

    def _unseen_like(self, tensors: Any) -> contextlib.AbstractContextManager[Any]:
        with without_function_modes():
            return placement.unseen_on(placement.of_all([tensors]) if self.uses_cuda else HOST)

    def _callback(self, function: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        """Runs code that PyTorch calls from within a call. It may get that call's outputs before they are placed."""
        if gpu.is_entered(self):
            return function(*args, **kwargs)
        with self._unseen_like(running.call and running.call.arguments), self:
            return function(*args, **kwargs)

    def _answering(self, on_gpu: Callable[[int], Any]) -> Callable[..., Any]:
        def answer(question: Any, tensor: Tensor) -> Any:
            with without_function_modes():
                place = placement.of(tensor, settles=False) if self.uses_cuda and not tensor.is_meta else HOST
            return question(tensor) if place == HOST else on_gpu(place)

        return answer

    def _with_lengths(self, function: Any, *args: Any, **kwargs: Any) -> Any:
        def call(*args: Any, **kwargs: Any) -> Any:
            data, lengths = function(*args, **kwargs)
            with without_function_modes():
                placement.put(lengths, HOST)
            return data, lengths

        return self._run(call, args, kwargs) if self.uses_cuda else function(*args, **kwargs)

    def _type(self, function: Any, tensor: Tensor, dtype: Any = None, *args: Any, **kwargs: Any) -> Any:
        if dtype is None:
            name = function(tensor)
            return name.replace("torch.", "torch.cuda.", 1) if self._is_on_gpu(tensor) else name
        place = None
        if not isinstance(dtype, torch.dtype):
            name = dtype if isinstance(dtype, str) else f"{dtype.__module__}.{dtype.__name__}"
            place = HOST
            if name.startswith("torch.cuda."):
                self.actual("cuda")
                place, dtype = self.current, name.replace("cuda.", "", 1)
        return self._move(place, tensor, lambda: function(tensor, dtype, *args, **kwargs))

    def _print(self, function: Any, tensor: Tensor, **kwargs: Any) -> Any:
        if not (self._is_on_gpu(tensor) and gpu.is_plain(tensor)):
            return function(tensor, **kwargs)
        with self:
            return gpu.print_tensor(tensor, **kwargs)

    def _format(self, function: Any, tensor: Tensor, spec: str) -> Any:
        if spec or not tensor.dim() or not self._is_on_gpu(tensor):
            return function(tensor, spec)
        with self:
            return str(tensor)

    def _pin(self, function: Any, tensor: Tensor, device: Any = None) -> Tensor:
        if self._is_pinned(function, tensor):
            return tensor
        with self._uncounted():
            copy = tensor.clone()
        with without_function_modes():
            placement.put(copy, HOST)
            placement.pin(copy)
        return copy

    def _is_pinned(self, function: Any, tensor: Tensor, device: Any = None) -> bool:
        with without_function_modes():
            return placement.is_pinned(tensor)


def _moved(device: Any, gradients: Any, _: Any) -> tuple[Tensor | None, ...]:
    return tuple(one if one is None else one.to(device) for one in gradients)
