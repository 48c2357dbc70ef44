"""Saves the state of optimizers that _state/archive.py can't.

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
from consim._state.archive import packed, unpacked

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
            return packed(value, seen, self._device) if isinstance(value, Tensor) else None

        return self._pickle([vars(one) for one in self._optimizers], reference)

    def load(self, state: bytes) -> None:
        archive, storages = self, {}  # type: ignore[var-annotated]

        class Unpickler(pickle.Unpickler):
            def persistent_load(self, reference: Any) -> Any:
                return (
                    archive._known[reference]
                    if isinstance(reference, int)
                    else unpacked(reference, storages, archive._device)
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
            raise _engine.InputError(
                f"optimizer: a checkpoint can't store its state: {error}; keep the state in tensors, numbers and "
                "containers"
            ) from None
        return stream.getvalue()
