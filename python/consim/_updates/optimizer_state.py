"""Saves the whole state of optimizers for a checkpoint, bit for bit.

`Optimizer.state_dict` omits custom attributes, and `load_state_dict` casts tensors to the parameters' type. So this
pickles all attributes. Parameters, modules and functions are saved as references to those of a new optimizer. Loading
accepts only plain data and the optimizer's own classes, so a checkpoint can't run other code."""

from __future__ import annotations

import io
import pickle
from collections.abc import Sequence
from typing import Any

import torch
from torch import Tensor

from consim import _engine

_PLAIN = {
    "builtins": {"dict", "list", "tuple", "set", "frozenset", "int", "float", "complex", "range", "slice", "object"},
    "collections": {"OrderedDict", "defaultdict", "deque", "Counter"},
    "numpy": {"dtype", "ndarray", "scalar", "_reconstruct", "_frombuffer"},
    "torch": {"Size", "device", "Generator"},
}


class Archive:
    """Saves and loads the state of newly made optimizers and of their `parameters`."""

    def __init__(self, optimizers: Sequence[Any], parameters: Sequence[Tensor], device: torch.device) -> None:
        self._device = device
        self._optimizers, self._known = list(optimizers), [*optimizers, *parameters]
        self._places = {id(one): i for i, one in enumerate(self._known)}
        for optimizer in self._optimizers:  # wrappers add the optimizers within them
            self._pickle(vars(optimizer), self._learn)
        kinds = (kind for one in self._optimizers for kind in type(one).__mro__)
        self._packages = {kind.__module__.partition(".")[0] for kind in kinds} - {"builtins", "abc", "typing", "torch"}

    def save(self) -> bytes:
        seen: dict[Any, int] = {}

        def reference(value: Any) -> Any:
            if id(value) in self._places:
                return self._places[id(value)]
            return _packed(value, seen, self._device) if isinstance(value, Tensor) else None

        return self._pickle([vars(one) for one in self._optimizers], reference)

    def load(self, state: bytes) -> None:
        archive, storages = self, {}  # type: ignore[var-annotated]

        class Unpickler(pickle.Unpickler):
            def persistent_load(self, reference: Any) -> Any:
                return (
                    archive._known[reference]
                    if isinstance(reference, int)
                    else _unpacked(reference, storages, archive._device)
                )

            def find_class(self, module: str, name: str) -> Any:
                package = module.partition(".")[0]
                is_plain = name in _PLAIN.get(package, ())
                if "." not in name and (is_plain or package in archive._packages or module == "torch"):
                    found = super().find_class(module, name)
                    is_own = isinstance(found, type) and found.__module__.partition(".")[0] in archive._packages
                    if is_plain or is_own or isinstance(found, torch.dtype):
                        return found
                raise _engine.InputError(
                    f"optimizer: its state has a {module}.{name}, which a checkpoint can't restore; expected tensors, "
                    "numbers, containers, and classes of the optimizer's own package"
                )

        for optimizer, attributes in zip(self._optimizers, Unpickler(io.BytesIO(state)).load()):
            vars(optimizer).update(attributes)

    def _learn(self, value: Any) -> Any:
        is_optimizer = isinstance(value, torch.optim.Optimizer)
        is_constant = is_optimizer or isinstance(value, torch.nn.Parameter) or callable(value)
        if is_constant and not isinstance(value, type) and id(value) not in self._places:
            self._places[id(value)] = len(self._known)
            self._known.append(value)
            self._optimizers += [value] if is_optimizer else []
        return self._places.get(id(value), 0 if isinstance(value, Tensor) else None)

    @staticmethod
    def _pickle(value: Any, reference: Any) -> bytes:
        class Pickler(pickle.Pickler):
            def persistent_id(self, value: Any) -> Any:
                return reference(value)

        stream = io.BytesIO()
        try:
            Pickler(stream, protocol=4).dump(value)
        except (pickle.PicklingError, TypeError, AttributeError, NotImplementedError) as error:
            raise _engine.InputError(f"optimizer: a checkpoint can't store its state: {error}") from None
        return stream.getvalue()


def memory_of(tensor: Tensor) -> Tensor:
    """Returns the bytes of a tensor's whole storage, which its views share."""
    storage = tensor.untyped_storage() if hasattr(tensor, "untyped_storage") else tensor.storage().untyped()  # type: ignore[attr-defined]
    if tensor.device.type != "cpu":  # not all devices implement set_
        return tensor.detach().as_strided([storage.nbytes() // tensor.element_size()], [1], 0).view(torch.uint8)
    return torch.empty(0, dtype=torch.uint8).set_(storage)


def _packed(tensor: Tensor, seen: dict[Any, int], device: torch.device) -> tuple[Any, ...]:
    """If the parameters aren't on the CPU, a last entry says whether the tensor is on their device."""
    memory = memory_of(tensor)
    is_new = memory.data_ptr() not in seen
    number = seen.setdefault(memory.data_ptr(), len(seen))
    content = memory.to("cpu", copy=True).numpy().tobytes() if is_new else None  # .numpy() forbids resizing a storage
    place = [] if device.type == "cpu" else [tensor.device.type != "cpu"]
    return number, content, tensor.dtype, tuple(tensor.shape), tensor.stride(), tensor.storage_offset(), *place


def _unpacked(packed: tuple[Any, ...], storages: dict[int, Tensor], device: torch.device) -> Tensor:
    number, content, dtype, shape, stride, offset, *place = packed
    if content is not None:  # a copy is aligned as the original was, which can decide how kernels round
        is_on_device = place[0] if place else len(shape) > 0  # torch.optim keeps step counters on the CPU
        memory = torch.frombuffer(bytearray(content or bytes(16)), dtype=torch.uint8)
        storages[number] = memory.to(device if is_on_device else "cpu", copy=True)
    return storages[number].view(dtype).as_strided(shape, stride, offset)
