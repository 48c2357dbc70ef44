"""Gives each rank one real GPU, whichever index it asks for, or else the CPU, whose tensors then pass for a GPU's."""

from __future__ import annotations

import contextlib
import functools
import threading
import weakref
from collections.abc import Callable
from typing import Any

import torch
import torch.utils.dlpack
from torch import Tensor

from consim.launcher._hardware import generators, placement
from consim.launcher._hardware.placement import HOST
from consim.launcher._internals import dispatcher, gpu
from consim.launcher._internals.dispatcher import without_function_modes
from consim.launcher._internals.patching import wrap, wrap_everywhere
from consim.launcher._rank.clock import Clock
from consim.launcher._rank.memory import is_on_host, put_on_host, release

_ON_CPU = "the program asks for CUDA and runs on the CPU, whose kernels round differently and draw other random numbers"
_FOR_CUDA = torch.device("cpu")  # this very object stands in for a GPU, so it never means the host
_BORROWING = (torch.as_tensor, torch.asarray)  # on a CPU, they may return the memory of their argument


class _Running(threading.local):
    args: Any = ()  # of the call that the mode is handling


_running = _Running()


class Devices(torch.overrides.TorchFunctionMode):
    """Rewrites the device arguments of PyTorch's functions, and times the copies between the host and the GPU.

    Attributes:
        uses_cuda: Whether the program has put anything on a GPU.
        current: The index of the simulated GPU that the program has selected.
    """

    def __init__(self, clock: Clock) -> None:
        super().__init__()
        self._clock, self.uses_cuda, self.current = clock, False, 0
        self._loaded: weakref.WeakSet[Any] = weakref.WeakSet()  # storages that are the host's once there is a GPU
        self._handlers: dict[Any, Callable[..., Any]] = {
            Tensor.to: self._to,
            Tensor.cpu: lambda _, x, *a, **k: self._move(HOST, x, lambda: x.cpu(*a, **k)),
            Tensor.cuda: self._cuda,
            Tensor.__deepcopy__: self._deepcopy,
            gpu.parse_move: self._parse_move,
        }

    def _stand_in(self) -> torch.device:
        """Returns the real device behind all simulated GPUs."""
        raise NotImplementedError

    def _is_on_gpu(self, tensor: Tensor) -> bool:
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

    def index_of(self, device: Any) -> int:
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
            for storage in self._loaded:
                storage.is_on_host = True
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
        if place is None or (place == HOST and (not self.uses_cuda or gpu.is_operator(function))):
            return self._run(function, args, kwargs) if self.uses_cuda else function(*args, **kwargs)
        kwargs = {**kwargs, "device": self.actual(device)}
        if function in _BORROWING and args and isinstance(args[0], Tensor):
            return self._move(place, args[0], lambda: function(*args, **kwargs))
        with self._uncounted() if place == HOST else contextlib.nullcontext():
            draws = place != HOST and generators.may_draw(function)
            result = (self._drawing_on_gpu(function) if draws else function)(*args, **kwargs)
        if isinstance(result, Tensor):
            result = self._settled(result, place, function in _BORROWING)
            if place == HOST:
                put_on_host(result)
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

    def _deepcopy(self, function: Any, tensor: Tensor, memo: Any) -> Any:
        if not self.uses_cuda:
            return function(tensor, memo)
        return self._copy_beside(tensor, lambda: self._run(function, (tensor, memo), {}))

    def _parse_move(self, function: Any, *args: Any, **kwargs: Any) -> Any:
        """Reads the arguments of `Module.to`. A build without CUDA wouldn't know that an integer names a GPU."""
        if args and isinstance(args[0], Tensor):
            with self:
                device = args[0].device
            return device, *function(*args, **kwargs)[1:]
        return function(*[f"cuda:{one}" if type(one) is int else one for one in args], **kwargs)

    def _place_of_tensor(self, tensor: Tensor) -> int | None:
        return self.current if self._is_on_gpu(tensor) else None if tensor.is_meta else HOST

    def _move(self, place: int | None, tensor: Tensor, move: Callable[[], Tensor], is_blocking: bool = True) -> Tensor:
        """Loading a batch is free, so only copies to the host take time, and those that bring such tensors back."""
        if not self.uses_cuda:
            return move()
        if place is None:
            return self._run(lambda _: move(), [tensor], {})  # type: ignore[no-any-return]
        if self._is_on_gpu(tensor) == (place != HOST):
            return self._settled(move() if place != HOST else self._copy_beside(tensor, move), place)
        with self._uncounted():
            result = self._settled(move(), place)
        with without_function_modes():
            source, copy = gpu.parts_of(tensor), gpu.parts_of(result)
            size = sum(one.numel() * one.element_size() for one in copy)
            is_timed = place == HOST or is_on_host(source[0])
            for old, new in zip(source, copy):
                put_on_host(new) if place == HOST else release(old, new)
        if is_timed and (rank := self._clock.rank) and rank.is_its_thread():
            rank.meter.transfer(size)
            if is_blocking:
                rank.meter.wait_for_value()
        return result

    def _copy_beside(self, tensor: Tensor, make: Callable[[], Tensor]) -> Tensor:
        """Keeps the copy of an offloaded tensor on the host, where the counter couldn't tell from the operators."""
        with without_function_modes():
            is_offloaded = is_on_host(tensor)
        if not is_offloaded:
            return make()
        with self._uncounted():
            copy = make()
        with without_function_modes():
            put_on_host(copy)
        return copy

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
            return self._restored(storage, place, map_location is not None)

        is_meta = isinstance(map_location, (str, torch.device)) and self.place_of(map_location) is None
        with self._uncounted():
            return original(f, map_location if is_meta or gpu.is_torchscript(f) else restore, *args, **kwargs)

    def _restored(self, storage: Any, place: int, is_explicit: bool = True) -> Any:
        """Returns a storage that `torch.load` has read, in this place."""
        if place == HOST and is_explicit and self.uses_cuda:
            storage.is_on_host = True
        elif place == HOST and is_explicit:
            self._loaded.add(storage)
        return storage


class OnGpu(Devices):
    """Tensors report the real GPU that holds them.

    Attributes:
        own: The index of this process's real GPU.
    """

    def __init__(self, clock: Clock, gpus: list[int]) -> None:
        super().__init__(clock)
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

    def _is_on_gpu(self, tensor: Tensor) -> bool:
        return tensor.is_cuda

    def _restored(self, storage: Any, place: int, is_explicit: bool = True) -> Any:
        return super()._restored(storage, place, is_explicit) if place == HOST else storage.cuda(self.own)


class OnCpu(Devices):
    """Tensors report the simulated GPU that they were put on, or that their inputs are on.

    PyTorch leaves a mode while the mode handles a call. So the code within a call sees the CPU and gets the CPU, and
    the tensors that it returns are placed afterwards.
    """

    def __init__(self, clock: Clock, notes: dict[str, None]) -> None:
        super().__init__(clock)
        self._notes, self.generator = notes, generators.DefaultGenerator()
        tensor: Any = Tensor
        answers = {
            tensor.device.__get__: lambda index: torch.device("cuda", index),
            tensor.is_cuda.__get__: lambda index: True,
            tensor.is_cpu.__get__: lambda index: False,
            **dict.fromkeys([tensor.get_device, torch.get_device], lambda index: index),  # type: ignore[attr-defined]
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
                **dict.fromkeys(gpu.WITH_LENGTHS, self._with_lengths),
                **dict.fromkeys([torch.tensor, *_BORROWING], self._from_data),
            }
        )

    def install(self) -> None:
        super().install()
        gpu.surround_backward(self._unseen_like)
        gpu.surround_callbacks(self._callback)
        gpu.place_outside_of_modes(self._in_place)
        gpu.trace_on_cpu()
        wrap_everywhere(torch.utils.dlpack, "from_dlpack", self._from_dlpack)
        gpu.mark_saved_storages(placement.is_storage_on_gpu, lambda: f"cuda:{self.current}")
        for compiled in (torch.ScriptFunction, torch.ScriptMethod):
            wrap(compiled, "__call__", lambda call, *a, **k: self._run(call, a, k) if self.uses_cuda else call(*a, **k))

    def _stand_in(self) -> torch.device:
        self._notes[_ON_CPU] = None
        torch.cuda.init()  # otherwise, activation checkpointing wouldn't restore the GPU's generator
        return _FOR_CUDA

    def _place_of_tensor(self, tensor: Tensor) -> int | None:
        with without_function_modes():
            return None if tensor.is_meta else placement.of(tensor) if self.uses_cuda else HOST

    def _is_on_gpu(self, tensor: Tensor) -> bool:
        return self._place_of_tensor(tensor) not in (None, HOST)

    def _drawing_on_gpu(self, function: Any) -> Any:
        return functools.partial(self.generator.call, function)

    def _run(self, function: Any, args: Any, kwargs: Any) -> Any:
        call = function
        if generators.may_draw(function):
            if gpu.is_custom_operator(function):  # its schema may have a device in any position
                args = [self.actual(one) if isinstance(one, torch.device) else one for one in args]
            with without_function_modes():
                if placement.of_all((*args, *kwargs.values()), settles=False) != HOST:
                    call = self._drawing_on_gpu(function)
        outer, _running.args = _running.args, args
        try:
            result = call(*args, **kwargs)
        finally:
            _running.args = outer
        if isinstance(result, (Tensor, list, tuple)):
            with without_function_modes():
                # A dispatch mode also passes on the operators of C++ code, such as those that make DDP's buckets.
                placement.inherit(result, (*args, *kwargs.values()), settles=not gpu.is_operator(function))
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

    def _restored(self, storage: Any, place: int, is_explicit: bool = True) -> Any:
        placement.put_storage(storage, place)
        return super()._restored(storage, place, is_explicit)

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
        with self._unseen_like(_running.args), self:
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
            if is_on_host(gpu.parts_of(tensor)[0]):
                put_on_host(gpu.parts_of(copy)[0])
        return copy

    def _is_pinned(self, function: Any, tensor: Tensor, device: Any = None) -> bool:
        with without_function_modes():
            return placement.is_pinned(tensor)


def _moved(device: Any, gradients: Any, _: Any) -> tuple[Tensor | None, ...]:
    return tuple(one if one is None else one.to(device) for one in gradients)
