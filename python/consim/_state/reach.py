"""Finds the Python objects that a training step can read or change.

Objects are *inside* if `copy.deepcopy` of the model duplicates them: submodules, tensors, attributes. They belong to a
node. Objects are *outside* if code refers to them through a closure, a global or a class attribute. All copies of the
model share those."""

from __future__ import annotations

import argparse
import collections
import contextlib
import dataclasses
import dis
import enum
import functools
import random
import sys
import types
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import numpy
import torch
from torch import Tensor, nn

from consim._output.state_dicts import LOSS
from consim._state.installed import is_installed, is_library, is_library_file
from consim._torch import compat

MISSING: Any = type("Missing", (), {})()  # the value of a key that a container doesn't have
WHOLE: Any = type("Whole", (), {})()  # the key of a container whose length changes
MAX_ITEMS = 10_000  # larger containers hold data and aren't searched

GENERATORS = (torch.Generator, numpy.random.Generator, numpy.random.RandomState, random.Random)
_NAMESPACES = (types.SimpleNamespace, argparse.Namespace)
_REGISTRIES = ("_parameters", "_buffers", "_modules")
PLAIN = (type(None), bool, int, float, complex, str, bytes, numpy.generic, torch.dtype, torch.device, enum.Enum)


class Places:
    """Presents values that live in different objects as one dict."""

    def __init__(self) -> None:
        self._getters: dict[str, Callable[[], Any]] = {}
        self._setters: dict[str, Callable[[Any], None]] = {}

    def add(self, key: str, get: Callable[..., Any], assign: Callable[..., None], *arguments: Any) -> None:
        self._getters[key] = functools.partial(get, *arguments)
        self._setters[key] = functools.partial(assign, *arguments)

    def attribute(self, key: str, owner: Any, name: str) -> None:
        self._getters[key] = functools.partial(getattr, owner, name, MISSING)
        self._setters[key] = functools.partial(_assign, owner, name)

    def item(self, key: str, owner: Any) -> None:
        self.add(key, lambda key: owner.get(key, MISSING), owner.__setitem__, key)

    def items(self) -> Iterator[tuple[str, Any]]:
        return zip(self._getters, self)

    def get(self, key: str, default: Any) -> Any:
        return self._getters[key]() if key in self._getters else default

    def __iter__(self) -> Iterator[Any]:
        """Yields the values."""
        return iter([get() for get in self._getters.values()])

    def __len__(self) -> int:
        return len(self._getters)

    def __setitem__(self, key: str, value: Any) -> None:
        self._setters[key](value)


@dataclasses.dataclass(eq=False)
class Container:
    """A dict, list, deque, set or `Places`."""

    name: str
    holder: Any
    module: str  # the name of the module that it belongs to
    is_registry: bool = False  # whether it holds a module's parameters, buffers or submodules

    @property
    def is_mapping(self) -> bool:
        return isinstance(self.holder, (dict, Places))

    def items(self) -> Iterable[tuple[Any, Any]]:
        return self.holder.items() if self.is_mapping else enumerate(self.holder)


class Slot:
    """One entry of a container, such as an attribute of a module."""

    __slots__ = ("container", "key", "name")

    def __init__(self, container: Container, key: Any) -> None:
        self.container, self.key = container, key
        if isinstance(key, (Tensor, nn.Module)) or (type(key) is int and container.name.endswith("_hooks")):
            key = [hash(one) for one, _ in container.items()].index(hash(key))  # the same in every process
        own = "" if key is WHOLE else str(key).replace("/", "|")
        self.name: str = f"{container.name}.{own}" if container.name and own else container.name or own

    def get(self) -> Any:
        holder = self.container.holder
        if self.key is WHOLE or isinstance(holder, set):
            return holder
        if self.container.is_mapping:
            return holder.get(self.key, MISSING)
        return holder[self.key] if self.key < len(holder) else MISSING

    def set(self, value: Any) -> None:
        if value is MISSING and isinstance(self.container.holder, dict):
            self.container.holder.pop(self.key, None)
        else:
            self.container.holder[self.key] = value


class Reach:
    """The objects that were found, each under its first name."""

    def __init__(self, inside: Reach | None = None) -> None:
        self.containers: list[Container] = []
        self.tensors: list[tuple[Slot, Tensor]] = []  # NumPy arrays too, as tensors that share their memory
        self.arrays: set[int] = set()  # the `id` of each tensor that stands for a NumPy array
        self.objects: dict[str, Any] = {}  # modules, tensors, containers and instances
        self.opaque: list[tuple[Slot, Any]] = []  # the objects that aren't searched
        self.generators: list[Any] = []
        self.iterators: list[tuple[Slot, Any]] = []
        self.modules: dict[str, nn.Module] = {}
        self.code: list[Any] = []  # functions and classes; an inside search leaves them to the outside one
        self.names: set[Any] = set()  # the names and constants in the code that an outside search has read
        self.refers_to_inside = False
        self._inside = inside
        self._seen: dict[int, Any] = {}
        self._in_library = False

    @functools.cached_property
    def named_tensors(self) -> dict[str, tuple[Slot, Tensor]]:
        return _by_name((one[0].name, one) for one in self.tensors)

    @functools.cached_property
    def named_containers(self) -> dict[str, Container]:
        return _by_name((one.name, one) for one in self.containers)

    def slot(self, name: str) -> Slot | None:
        """The slot of that name, or a new attribute if its owner has none yet."""
        prefix, _, key = name.rpartition(".")
        for container in self.containers:
            if container.name == prefix:
                for own, _ in container.items():
                    if Slot(container, own).name == name:
                        return Slot(container, own)
        owners = (one for one in self.containers if one.name == prefix and type(one.holder) is dict)
        return next((Slot(one, key) for one in owners if not one.is_registry), None)

    def add_modules(self, root: nn.Module, prefix: str) -> None:
        """Adds a module tree. Registered tensors come first, so that they get PyTorch's names."""
        modules = {name: one for name, one in root.named_modules(prefix=prefix) if self._is_new(one)}
        self.modules.update(modules)
        for name, module in modules.items():
            self.objects[unique_name(name, self.objects)] = module
            for registry in _REGISTRIES:
                self._add_container(Container(name, _registry(module, registry), name, is_registry=True))
        for name, module in modules.items():
            self._add_container(Container(name, _attributes(module), name))
            self._add_code(type(module))

    def add(self, value: Any, slot: Slot) -> None:
        if isinstance(value, PLAIN):
            return
        if isinstance(value, (tuple, frozenset)):
            for item in value if len(value) <= MAX_ITEMS else ():
                self.add(item, slot)
        elif isinstance(value, types.MethodType):
            self.add((value.__self__, value.__func__), slot)
        elif isinstance(value, functools.partial):
            self.add((value.func, value.args, tuple(value.keywords.values())), slot)
        elif isinstance(value, (types.FunctionType, types.BuiltinFunctionType, type)):
            self._add_code(value)
        elif isinstance(value, nn.Module) and self._inside is None:
            if id(value) not in self._seen:
                self.add_modules(value, slot.name)
        elif self._is_new(value):
            self._add_object(value, slot)

    def _is_new(self, value: Any) -> bool:
        if self._inside is not None and id(value) in self._inside._seen and self._is_mutable(value):
            self.refers_to_inside = True
            return False
        if id(value) in self._seen:
            return False
        self._seen[id(value)] = value
        return True

    @staticmethod
    def _is_mutable(value: Any) -> bool:
        return isinstance(value, (nn.Module, Tensor, dict, list, set)) or not is_library(type(value))

    def _add_object(self, value: Any, slot: Slot) -> None:
        self.objects[unique_name(slot.name, self.objects)] = value
        if isinstance(value, (dict, list, collections.deque, set)):
            self._add_container(Container(slot.name, value, slot.container.module))
            self.opaque += [(slot, value)] if len(value) > MAX_ITEMS else []
        elif isinstance(value, Tensor):
            self.tensors.append((slot, value))
        elif isinstance(value, numpy.ndarray):
            with contextlib.suppress(TypeError, ValueError):  # strings, objects and negative strides
                if value.flags.writeable and not isinstance(value, numpy.memmap):
                    self.tensors.append((slot, torch.from_numpy(value)))
                    self.arrays.add(id(self.tensors[-1][1]))
        elif isinstance(value, GENERATORS):
            self.generators.append(value)
        elif isinstance(value, nn.Module):
            self.modules[slot.name] = value
            self.refers_to_inside |= any(id(one) in self._inside._seen for one in value.modules())  # type: ignore[union-attr]
        elif isinstance(value, Iterator) and is_library(type(value)):
            if not hasattr(value, "write"):  # which a log file has
                self.iterators.append((slot, value))
                self.opaque.append((slot, value))
        elif not isinstance(value, types.ModuleType):
            self._add_instance(value, slot)

    def _add_instance(self, value: Any, slot: Slot) -> None:
        """Searches the user's objects, and one level of a third-party library's. Loggers and the like stay closed."""
        kind = type(value)
        is_own = isinstance(value, _NAMESPACES) or not is_library(kind)
        if not is_own and (self._inside is not None or self._in_library or not _is_third_party(kind)):
            self.opaque.append((slot, value))
            return
        was_in_library, self._in_library = self._in_library, not is_own
        for holder in fields_of(value):
            self._add_container(Container(slot.name, holder, slot.container.module))
        self._in_library = was_in_library
        self._add_code(kind)

    def _add_container(self, container: Container) -> None:
        self._seen[id(container.holder)] = container.holder
        self.containers.append(container)
        if len(container.holder) > MAX_ITEMS:
            return
        for key, value in list(container.items()):
            if type(value) is collections.OrderedDict and not value and type(key) is str and self._inside is None:
                if id(value) not in self._seen:  # a shortcut, since each module has a dozen empty dicts of hooks
                    name = f"{container.name}.{key}" if container.name else key
                    self._seen[id(value)] = self.objects[unique_name(name, self.objects)] = value
                    self.containers.append(Container(name, value, container.module))
            elif not (isinstance(value, PLAIN) or (container.is_registry and isinstance(value, nn.Module))):
                self.add(value, Slot(container, key))

    def _add_code(self, code: Any) -> None:
        if self._inside is None:
            self.code.append(code)
        elif id(code) not in self._seen and not isinstance(code, types.BuiltinFunctionType):
            self._seen[id(code)] = code
            self.code.append(code)
            self._add_class(code) if isinstance(code, type) else self._add_function(code)

    def _add_class(self, kind: type) -> None:
        if is_library(kind):
            return
        places = Places()
        for key, value in list(vars(kind).items()):
            if isinstance(value, (types.FunctionType, staticmethod, classmethod, property)):
                self.add(getattr(value, "__func__", getattr(value, "fget", value)), _unnamed(key))
            elif not key.startswith("_") and not hasattr(value, "__get__"):
                places.attribute(key, kind, key)
        self._add_container(Container(kind.__name__, places, ""))
        for base in kind.__bases__:
            self._add_code(base)

    def _add_function(self, function: types.FunctionType) -> None:
        places = Places()
        for key, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
            with contextlib.suppress(ValueError):  # an empty cell
                self.add(cell.cell_contents, _unnamed(key))
                places.attribute(key, cell, "cell_contents")
        if is_library_file(function.__code__.co_filename):  # a wrapper has the __module__ of what it wraps
            return
        self.add((function.__defaults__, tuple((function.__kwdefaults__ or {}).values())), _unnamed("a default"))
        used, attributes = _names(function.__code__)
        self.names.update(attributes, function.__code__.co_freevars, function.__code__.co_consts)
        for key in sorted(used & function.__globals__.keys()):
            places.item(key, function.__globals__)
            self._add_python_module(function.__globals__[key], attributes)
        self._add_container(Container("", places, ""))

    def _add_python_module(self, module: Any, attributes: set[str]) -> None:
        if isinstance(module, types.ModuleType) and not is_library_file(getattr(module, "__file__", None) or "<frozen"):
            places = Places()
            for key in sorted(attributes & vars(module).keys()):
                places.item(key, vars(module))
            self._add_container(Container(module.__name__, places, ""))


def loss_module(loss: Any) -> nn.Module | None:
    """The module that computes the loss, also if the loss is one of its methods."""
    owner = loss.__self__ if isinstance(loss, types.MethodType) else loss
    return owner if isinstance(owner, nn.Module) else None


def inside(model: nn.Module, loss: Any) -> Reach:
    """The state of a model and of its loss module."""
    found = Reach()
    found.add_modules(model, "")
    if (module := loss_module(loss)) is not None:
        found.add_modules(module, LOSS)
    flags = Places()
    for slot, tensor in found.tensors:
        if isinstance(tensor, nn.Parameter) or (tensor.is_leaf and tensor.requires_grad):
            name = slot.name.replace(".", ":")
            flags.attribute(f"{name}:requires_grad", tensor, "requires_grad")
            flags.add(f"{name}:grad_and_hooks", compat.autograd_state, compat.set_autograd_state, tensor)
            found._add_container(Container(slot.name, vars(tensor), slot.container.module))
    found.containers.append(Container("", flags, "requires_grad"))
    return found


def outside(state: Reach, loss: Any) -> Reach:
    """Finds the objects that the code of a model and its loss refers to."""
    found = Reach(state)
    found.add(tuple(dict.fromkeys(state.code)), _unnamed(""))
    if loss_module(loss) is None:
        found.add(loss, _unnamed("loss"))
    return found


def of_function(function: Any, state: Reach) -> Reach:
    found = Reach(state)
    found.add(function, _unnamed("function"))
    return found


def unique_name(name: str, taken: Mapping[str, Any]) -> str:
    if name not in taken:
        return name
    return next(one for k in range(2, len(taken) + 2) if (one := f"{name}#{k}") not in taken)


def _by_name(pairs: Iterable[tuple[str, Any]]) -> dict[str, Any]:
    named: dict[str, Any] = {}
    for name, value in pairs:
        named[unique_name(name, named)] = value
    return named


def of_dataset(dataset: Any, collate_fn: Any = None) -> Reach:
    """A dataset's attributes, and what its code refers to."""
    found = Reach(Reach())
    found.add(collate_fn, _unnamed("collate_fn"))
    pending = [dataset]
    for one in pending:  # through the wrappers of torch.utils.data and torchvision's Compose
        found.add(one, _unnamed("dataset"))
        if is_library(type(one)):
            attributes = getattr(one, "__dict__", {})
            for key in ("dataset", "datasets", "transform", "transforms", "lambd"):
                value = attributes.get(key)
                pending += value if isinstance(value, (list, tuple)) else [] if value is None else [value]
    return found


def _is_third_party(kind: type) -> bool:
    file = getattr(sys.modules.get(kind.__module__), "__file__", None) or ""
    if kind.__module__.startswith(("torch.optim", "torch.quasirandom")):  # they have state
        return True
    return is_installed(file) and kind.__module__.partition(".")[0] not in ("torch", "numpy", "consim")


def fields_of(value: Any) -> Iterator[Any]:
    """An object's `__dict__` and its `__slots__`."""
    if isinstance(getattr(value, "__dict__", None), dict):
        yield vars(value)
    places = Places()
    for kind in type(value).__mro__:
        for key, member in vars(kind).items() if "__slots__" in vars(kind) else ():
            if isinstance(member, types.MemberDescriptorType):
                places.attribute(key, value, key)
    if len(places) > 0:
        yield places


def _assign(owner: Any, name: str, value: Any) -> None:
    delattr(owner, name) if value is MISSING else setattr(owner, name, value)


def _unnamed(key: str) -> Slot:
    return Slot(Container("", {}, ""), key)


def _names(code: types.CodeType) -> tuple[set[str], set[str]]:
    """The globals that code and its inner functions use, and all names in them."""
    operations = ("LOAD_GLOBAL", "STORE_GLOBAL", "LOAD_NAME")
    used, names = {one.argval for one in dis.get_instructions(code) if one.opname in operations}, set(code.co_names)
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType):
            more = _names(inner)
            used, names = used | more[0], names | more[1]
    return used, names


def _registry(module: nn.Module, name: str) -> Any:
    registry = getattr(module, name)
    if isinstance(registry, dict):
        return registry
    places = Places()  # TorchScript keeps them in C++
    for key, _ in registry.items():
        places.attribute(key, module, key)
    return places


def _attributes(module: nn.Module) -> Any:
    if isinstance(module._parameters, dict):
        return vars(module)
    places = Places()
    for name in compat.script_numbers(module):
        places.attribute(name, module, name)
    return places
