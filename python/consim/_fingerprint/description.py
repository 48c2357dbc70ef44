"""Fingerprints an object by the user's code that it can run, and by the values that this code reads.

Left out are attributes that no code reads, such as `args.resume`, and what the code itself writes: caches, counters
and lazily opened files. Libraries count by their names and public attributes. Paths, the unread fields of
configurations and the libraries are reported separately, and hidden.py covers the objects that are `Walk.skipped`."""

from __future__ import annotations

import collections
import contextlib
import copy
import dataclasses
import enum
import functools
import importlib
import importlib.util
import inspect
import itertools
import marshal
import numbers
import os
import re
import sys
import types
import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy

from consim._fingerprint import source
from consim._fingerprint.evidence import Signal, Sketch
from consim._fingerprint.source import short_hash

TOLERANCE = 1e-5  # about 100 units in the last place of a float32
MAX_DEPTH = 60

_MAX_FIELDS = 500  # larger containers hold data, such as a vocabulary
_CONSTRUCTORS = ("__init__", "__new__", "__post_init__", "__setstate__", "__getstate__", "__del__")
_GENERATED = [f"__{one}__" for one in "init repr eq hash lt le gt ge setattr delattr".split()]
_REFLECTION = {"vars", "asdict", "astuple", "__dict__", "items", "values", "keys"}  # they read without naming
_PLAIN_BASES = ("object", "Generic", "ABC", "Dataset", "SimpleNamespace", "Namespace", "_AttributeHolder")
_OPAQUE = ("logging", "threading", "_thread", "queue", "multiprocessing", "random", "numpy.random", "torch._dynamo")
_HOOKS = ("_forward_pre_hooks", "_forward_hooks", "_backward_pre_hooks", "_backward_hooks")
_CONTAINERS = (list, dict, set, collections.deque)
# The private attributes of these libraries' modules follow from the public ones.
_PUBLIC_MODULES = re.compile(r"(builtins|abc|typing|consim|torch\.(nn|ao|jit|fx))(\.|$)")
_DEVICE = re.compile(r"(cpu|cuda|mps|xpu)(:\d+)?")


@dataclasses.dataclass(frozen=True)
class Description:
    code: Signal
    values: Signal
    paths: Signal
    environment: dict[str, str]  # the variables that the code names, if it reads the environment
    names: set[str]  # the attributes and keys that the code reads
    unread: list[tuple[str, Any]]  # the other simple fields of its dicts and plain objects, with their values
    libraries: set[str]  # the names of the library modules whose code it can run
    has_registries: bool  # whether constructors write variables that no other code names, such as a counter
    walk: Walk = dataclasses.field(compare=False)  # it keeps the described objects alive
    is_data: bool = False  # whether the value is a dataset, whose files count by the samples that they give


class Place(NamedTuple):
    """The way in which the traversal reached a value."""

    name: str = ""  # name of the variable or attribute
    is_restored: bool = False  # runs restore a model's attributes, so those that its code writes count too
    is_called: bool = True  # false below a method, which runs only if some code names it
    library_depth: int = 0
    depth: int = 0
    is_read_whole: bool = False  # within a dict that code passes on
    owner: tuple[str, str] = ("", "")  # the name and the class of the outermost library object that it is part of


def describe(value: Any, known: Mapping[int, str] | None = None, with_registries: bool = True) -> Description:
    """Describes a value. `known` maps the `id` of objects that are described elsewhere to their text."""
    walk = Walk(known or {}, with_registries)
    values = walk.values_of(value)
    if walk.has_hooked_step:  # earlier releases hashed the wrapper too
        former = Walk(known or {}, with_registries, keeps_hooks=True).values_of(value)
        values = dataclasses.replace(values, former=former)
    # Another version of Python has other bytecode, and an executor's worker may lack the source.
    code = Signal("/".join(short_hash(map(one, walk.functions)) for one in (source.digest_of, source.compiled_digest)))
    paths, environment = Signal(short_hash(walk.paths)), _environment(walk.functions)
    found = walk.names, walk.unread, walk.libraries, walk.has_registries
    return Description(code, values, paths, environment, *found, walk)


def _environment(functions: Iterable[types.CodeType]) -> dict[str, str]:
    readers = [one for one in map(source.uses_of, functions) if (one.names | one.globals) & {"environ", "getenv"}]
    return {name: os.environ[name] for one in readers for name in one.names if name in os.environ}


class Walk:
    """Traverses a value, and turns each object into a text."""

    max_items = 100_000  # longer lists of objects are subsampled evenly

    def __init__(self, known: Mapping[int, str], with_registries: bool, keeps_hooks: bool = False) -> None:
        self._keeps_hooks, self.has_hooked_step = keeps_hooks, False
        self._known, self._with_registries, self.has_registries = known, with_registries, False
        self._registries: set[source.Target] = set()
        self._used_later: set[str] = set()  # the names in code other than constructors
        self.names: set[str] = set()
        self.live: set[types.CodeType] = set()  # functions that can run during training
        self._passed_on: set[str] = set()  # a dict of such a name may be read by computed keys
        self._assigned: set[source.Target] = set()
        self._mutated: set[source.Target] = set()

    def values_of(self, value: Any) -> Signal:
        while True:  # more names lead to more code, which has more names
            text = self.start(value)
            if not self.learn():
                break
        sketch = Sketch()
        sketch.add_text(text)
        for array in self.arrays:
            sketch.add(array)
        return sketch.signal(TOLERANCE)

    def start(self, value: Any) -> str:
        self.functions: list[types.CodeType] = []
        self.arrays: list[Any] = []
        self.paths: list[str] = []
        self.unread: list[tuple[str, Any]] = []
        self.libraries: set[str] = set()
        self.named_modules: set[str] = set()  # the libraries whose variables the code can read
        self.strings: set[str] = set()
        self.skipped: list[tuple[str, str, Any]] = []  # values that the texts don't show in full, with name and kind
        self._texts: dict[int, tuple[Any, str]] = {key: (None, text) for key, text in self._known.items()}
        self._entries: set[types.CodeType] = set()
        return self._of(value, Place(is_restored=is_module(value.__self__ if inspect.ismethod(value) else value)))

    def described(self) -> dict[int, str]:
        """Returns the texts of the objects that aren't skipped, by `id`."""
        skipped = {id(value) for _, _, value in self.skipped}
        return {key: text for key, (_, text) in self._texts.items() if key not in skipped}

    def _skip(self, value: Any, place: Place) -> None:
        name, kind = _owned(place, type(value)).owner
        self.skipped.append((name, kind, value))

    def learn(self) -> bool:
        """Collects what the code that was found reads and writes. Returns whether any of that is new."""
        before = len(self.names), len(self.live), len(self._used_later)
        for code in self.functions:
            own = source.uses_of(code)
            self.names |= own.names | (own.globals & _REFLECTION)
            if code.co_name in _CONSTRUCTORS:
                self._registries |= own.assigned | own.mutated
            else:
                self._used_later.update(own.names, own.globals, code.co_freevars)
        live = set(self._entries)
        while live:
            self.live |= live
            uses = [source.uses_of(one) for one in live]
            self._passed_on.update(*(one.passed_on for one in uses))
            self._assigned.update(*(one.assigned for one in uses))
            self._mutated.update(*(one.mutated for one in uses))
            called = set().union(*(one.names | one.globals for one in map(source.uses_of, self.live)))
            live = {one for one in self.functions if one.co_name in called and one.co_name not in _CONSTRUCTORS}
            live -= self.live
        return before != (len(self.names), len(self.live), len(self._used_later))

    def _of(self, value: Any, place: Place) -> str:
        if value is None or isinstance(value, (bool, int, bytes, enum.Enum, range)):
            return repr(value)
        if isinstance(value, (str, os.PathLike)):
            return self._text(value)
        if isinstance(value, (float, numpy.floating)):
            if float(f"{value:.6g}") == value:  # a literal; other numbers may be rounded results
                return repr(float(value))
            self.arrays.append(numpy.array(float(value)))
            return "float"
        if id(value) not in self._texts and place.depth >= MAX_DEPTH:
            self._skip(value, place)
        elif id(value) not in self._texts:
            self._texts[id(value)] = value, type(value).__name__  # for cycles, and for proxies that can't be inspected
            try:
                self._texts[id(value)] = value, short_hash([self._object(value, place._replace(depth=place.depth + 1))])
            except Exception:
                self._skip(value, place)
        return self._texts.get(id(value), (None, "deep"))[1]

    def _text(self, value: Any) -> str:
        self.strings.add(str(value))
        if _is_path(value):
            self.paths.append(str(value))
            return "path"
        return "device" if _DEVICE.fullmatch(value) else repr(value)

    def _all(self, values: Iterable[Any], place: Place) -> str:
        return ",".join([self._of(one, place) for one in values])

    def _items(self, items: Iterable[tuple[Any, Any]], place: Place) -> str:
        return ",".join([f"{self._of(key, place)}={self._of(one, place._replace(name=key))}" for key, one in items])

    def _object(self, value: Any, place: Place) -> str:
        kind = type(value)
        if isinstance(value, types.FunctionType):
            return self._function(value, Place(place.name, is_called=place.is_called, depth=place.depth))
        if isinstance(value, type):
            return self._class(value, place._replace(is_restored=False, library_depth=0))
        if isinstance(value, types.ModuleType):
            return self._python_module(value, place)
        if parts := _wrapped(value):
            return self._all(parts, place)
        if inspect.isroutine(value):
            name, owner = str(getattr(value, "__name__", kind.__name__)), getattr(value, "__self__", None)
            if not isinstance(owner, (types.ModuleType, type, type(None))) and name not in source.MUTATORS:
                self._skip(owner, place)  # as for `pattern.match` or `table.get`
            return name
        if is_array(value):
            return self._array(value, place)
        if isinstance(value, (dict, list, tuple, set, frozenset, collections.deque, types.MappingProxyType)):
            if source.is_library(kind) and _private(value):
                self._skip(_private(value), _owned(place, kind))
            return self._container(value, place) + ("" if source.is_library(kind) else self._instance(value, place))
        if kind.__module__.startswith("omegaconf.") and isinstance(value, (Mapping, Sequence)):  # Hydra's configs
            return self._container(_resolved(value), place)
        place = place._replace(is_read_whole=False)
        if is_module(value):
            return self._torch_module(value, place)
        if not source.is_library(kind) or has_plain_bases(kind):
            return self._instance(value, place)
        return self._library_object(value, place)

    def _is_written(self, target: source.Target, value: Any) -> bool:
        if target in self._registries and self._used_later.isdisjoint(filter(None, target)):
            self.has_registries = True
            if not self._with_registries:
                return True
        return target in self._assigned or (target in self._mutated and isinstance(value, _CONTAINERS))

    def _unwritten(self, items: Iterable[tuple[Any, Any]], place: Place) -> list[tuple[Any, Any]]:
        return [(key, one) for key, one in items if place.is_restored or not self._is_written((place.name, key), one)]

    def _named(self, items: list[tuple[Any, Any]], place: Place) -> list[tuple[Any, Any]]:
        """The items that code reads by name; all if it may read them in another way."""
        named = [(key, one) for key, one in items if key in self.names]
        if not named or self.names & _REFLECTION:
            return items
        others = self._unwritten([(key, one) for key, one in items if key not in self.names], place)
        self._add_unread(place.name if isinstance(place.name, str) else "", others)
        return named

    def _add_unread(self, owner: str, items: list[tuple[Any, Any]]) -> None:
        with contextlib.suppress(Exception):  # an unread proxy mustn't change the fingerprint of its owner
            self.unread += itertools.islice(_simple_fields(owner, items), _MAX_FIELDS)

    def _function(self, function: types.FunctionType, place: Place) -> str:
        code, variables = function.__code__, {}
        for name, cell in zip(code.co_freevars, function.__closure__ or ()):
            with contextlib.suppress(ValueError):  # an empty cell
                variables[name] = cell.cell_contents
        if source.is_library_file(code.co_filename):  # a decorator holds the user's function
            self.libraries.add(function.__globals__.get("__name__", ""))
            return function.__name__ + self._all(variables.values(), place._replace(library_depth=1))
        self.functions.append(code)
        attributes = self._unwritten(vars(function).items(), place._replace(name=function.__name__))
        self._add_unread(function.__name__, attributes)
        if place.is_called:
            self._entries.add(code)
        uses = source.uses_of(code)
        variables.update({name: function.__globals__[name] for name in uses.globals & function.__globals__.keys()})
        read = self._unwritten(sorted(variables.items()), place._replace(name=""))
        imported = [users_module(name, level, function) for name, level in sorted(uses.imports)]
        self.named_modules.update(name for name, level in uses.imports if not level)
        rest = [function.__defaults__, function.__kwdefaults__, *imported]
        return self._items([one for one in read if not one[0].startswith("__")], place) + self._all(rest, place)

    def _class(self, kind: type, place: Place) -> str:
        if source.is_library(kind):
            self.libraries.update(base.__module__ for base in kind.__mro__)
            return kind.__name__
        texts = [kind.__name__, self._all(kind.__bases__, place)]
        own = dict(vars(kind))
        if inspect.isfunction(own.get("step")) and hasattr(own["step"], "hooked") and not self._keeps_hooks:
            self.has_hooked_step = True
            own.update(_defined_step(kind, own.pop("step")))
        members = [(source.FORMER_HOOKS.get(key, key) if callable(one) else key, one) for key, one in own.items()]
        for key, value in self._unwritten(
            sorted(members, key=lambda item: item[0]), place._replace(name=kind.__name__)
        ):
            is_special = key.startswith("__") and key not in _CONSTRUCTORS
            overrides = any(hasattr(base, key) for base in kind.__mro__ if source.is_library(base))
            if _is_method(value):
                if not _is_generated(kind, value):
                    is_called = is_special or (overrides and key not in _CONSTRUCTORS)
                    texts.append(key + self._of(value, place._replace(is_called=is_called)))
            elif not key.startswith("__") and (key in self.names or (overrides and not key.startswith("_"))):
                if not (self._is_state(kind, key, value) and isinstance(value, _CONTAINERS)):
                    texts.append(self._items([(key, value)], place))
            elif not overrides:
                self._add_unread(kind.__name__, [(key, value)])
        return ",".join(texts)

    def _python_module(self, module: types.ModuleType, place: Place) -> str:
        if source.is_library_module(module):
            self.libraries.add(module.__name__)
            self.named_modules.add(module.__name__)
            return module.__name__
        items = [(key, one) for key, one in vars(module).items() if key in self.names and not key.startswith("__")]
        return self._items(self._unwritten(sorted(items), place._replace(is_restored=False)), place)

    def _array(self, value: Any, place: Place) -> str:
        if hasattr(type(value), "to_numpy"):  # pandas
            columns = list(value.items()) if value.ndim == 2 else [("", value)]
            if type(getattr(value, "index", range(0))).__name__ not in ("RangeIndex", "range"):
                self._skip(value.index, _owned(place, type(value)))
            return self._items([(key, numpy.asarray(one)) for key, one in columns], place)
        if isinstance(value, numpy.ndarray) and value.dtype.hasobject:
            return self._container(value.ravel().tolist(), place)
        if getattr(value, "grad_fn", None) is not None:
            if not place.is_restored:  # a model's own are left from its last forward pass
                self._skip(value, place)
            return "computed"
        with contextlib.suppress(Exception):  # a closed file has no shape
            if value.dtype is not None and None not in tuple(value.shape):
                self.arrays.append(value)
                return "array"
        self._skip(value, place)
        return "array"

    def _container(self, value: Any, place: Place) -> str:
        if isinstance(value, Mapping):
            entries = source.former_settings(list(value.items()))
            place = place._replace(is_read_whole=place.is_read_whole or place.name in self._passed_on)
            read = entries if place.is_read_whole else self._named(entries, place)
            return self._items(self._unwritten(read, place), place)
        if isinstance(value, (set, frozenset)):
            return ",".join(sorted(self._of(one, place) for one in list(value)))
        items = list(value)
        if len(items) > 1000 and (text := _checksum(items)):
            if any(map(_is_path, items[0] if isinstance(items[0], (list, tuple)) else items[:1])):
                self.paths.append(text)
                return str(len(items))
            return text
        if len(items) >= self.max_items:
            self._skip(items, place)
        return f"{len(items)}:" + self._all(items[:: 1 + len(items) // self.max_items], place)

    def _is_state(self, kind: type, key: str, value: Any) -> bool:
        """Whether an object's own methods write the attribute during training."""
        members = [one for base in kind.__mro__ if not source.is_library(base) for one in vars(base).values()]
        codes = {getattr(part, "__code__", None) for one in members for part in _wrapped(one) or [one]}
        uses = [source.uses_of(code) for code in self.live & codes]
        return isinstance(inspect.getattr_static(kind, key, None), functools.cached_property) or any(
            ("self", key) in one.assigned or (("self", key) in one.mutated and isinstance(value, _CONTAINERS))
            for one in uses
        )

    def _instance(self, value: Any, place: Place) -> str:
        kind = type(value)
        text = self._of(kind, place)
        items = sorted(attributes_of(value).items())
        if has_plain_bases(kind):
            items = self._named(items, place)
        if not place.is_restored:
            items = [(key, one) for key, one in self._unwritten(items, place) if not is_cache(key, one)]
            items = [(key, one) for key, one in items if not self._is_state(kind, key, one)]
        return text + self._items(items, place._replace(library_depth=0))

    def _torch_module(self, module: Any, place: Place) -> str:
        kind, attributes = type(module), vars(module)
        if kind.__module__.startswith("torch._dynamo") and hasattr(module, "_orig_mod"):
            return self._of(module._orig_mod, place)
        parameters = dict(module._parameters.items())
        derived = {key.rpartition("_")[0] for key in parameters if key.endswith(("_orig", "_g"))}  # by a hook
        settings = [
            (key, one)
            for key, one in sorted(attributes.items())
            if key not in derived
            and key != "training"
            and (is_setting(kind, key, one) if source.is_library(kind) else key[0] != "_" or key in self.names)
            and not key.startswith(("_parameters", "_modules", "_buffers", "_forward_", "_backward_"))
        ]
        if place.is_restored and not source.is_library(kind):
            private = [(key, one) for key, one in attributes.items() if key[0] == "_" and key not in self.names]
            self.unread += [(key, one) for key, one in private if type(one) in (bool, int, float, str)]
        if any(source.is_library(one) and not _PUBLIC_MODULES.match(one.__module__) for one in kind.__mro__):
            place = _owned(place, kind)
            usual = {*dict(settings), *vars(sys.modules["torch"].nn.Module())}
            if others := {key: one for key, one in _private(module).items() if key not in usual}:
                self._skip(others, place)
        if not place.is_restored:
            settings = [(key, one) for key, one in settings if not self._is_state(kind, key, one)]
            settings.append(("training", module.training))
        hooks = [one for key in _HOOKS for one in attributes.get(key, {}).values()]
        for parameter in parameters.values():
            for key in ("_backward_hooks", "_post_accumulate_grad_hooks"):
                hooks += (getattr(parameter, key, None) or {}).values()
        parts = [*parameters.items(), *module._buffers.items(), *module._modules.items()]
        place = place._replace(library_depth=0, is_called=True)
        script = getattr(module, "code", "") if kind.__module__.startswith("torch.jit") else ""
        return self._of(kind, place) + self._items([*settings, *parts], place) + self._all(hooks, place) + script

    def _library_object(self, value: Any, place: Place) -> str:
        kind = type(value)
        is_stream = hasattr(kind, "close") or hasattr(kind, "__next__")
        if is_stream or kind.__module__.startswith(_OPAQUE) or place.library_depth > 2:
            self._skip(value, place)
            return kind.__name__
        self.libraries.update(base.__module__ for base in kind.__mro__)
        if kind.__module__ == "torch" and kind.__name__ == "device":
            return "device"
        if kind.__module__ == "datasets.arrow_dataset":  # Hugging Face hashes the rows and each later transform
            return f"{kind.__name__}{getattr(value, '_fingerprint', '')}"
        if not hasattr(value, "__dict__") or has_native_state(kind) or _private(value):
            self._skip(value, place)
        if not hasattr(value, "__dict__"):
            text = repr(value)
            return kind.__name__ if " at 0x" in text else text
        is_wrapper = kind.__module__.startswith(("torch.utils.data", "torchvision"))
        items = [(key, one) for key, one in sorted(vars(value).items()) if is_setting(kind, key, one)]
        inner = place if is_wrapper else _owned(place, kind)._replace(library_depth=place.library_depth + 1)
        return kind.__name__ + self._items(self._unwritten(items, place), inner)


def _owned(place: Place, kind: type) -> Place:
    """Returns the place within an object of this class. A warning on its contents names the outermost such object."""
    name = place.name if isinstance(place.name, str) else ""
    return place if any(place.owner) else place._replace(owner=(name, kind.__name__))


class _Plain:
    """A class whose instances have nothing but a `__dict__`."""


def has_native_state(kind: type) -> bool:
    """Returns whether instances have slots, or fields that only compiled code can read."""
    return kind.__basicsize__ > _Plain.__basicsize__


def is_array(value: Any) -> bool:
    return hasattr(type(value), "__array__") and hasattr(type(value), "shape")


def is_routine(value: Any) -> bool:
    return inspect.isroutine(value) or bool(_wrapped(value))


def _private(value: Any) -> dict[str, Any]:
    """Returns the attributes that `is_setting` leaves out for their underscore."""
    return {key: one for key, one in getattr(value, "__dict__", {}).items() if key[:1] == "_" and key[-2:] != "__"}


def is_simple(value: Any) -> bool:
    """Returns whether a value is a number, a string, an enum member, None, or a short list or tuple of these."""
    items = value if isinstance(value, (list, tuple)) and len(value) <= _MAX_FIELDS else [value]
    return all(one is None or isinstance(one, (numbers.Number, str, enum.Enum)) for one in items)


def _simple_fields(owner: str, items: list[tuple[Any, Any]], depth: int = 0) -> Iterator[tuple[str, Any]]:
    """Yields the dotted names and the values of a configuration's simple fields, also those of its sections."""
    for key, value in items if len(items) <= _MAX_FIELDS and depth < 4 else ():
        if not isinstance(key, str) or key.startswith("_"):
            continue
        name = f"{owner}.{key}".lstrip(".")
        if is_simple(value):
            yield name, copy.copy(value)
        elif isinstance(value, dict):
            yield from _simple_fields(name, list(value.items()), depth + 1)
        elif has_plain_bases(type(value)):
            yield from _simple_fields(name, sorted(attributes_of(value).items()), depth + 1)


def _resolved(config: Any) -> dict[Any, Any] | list[Any]:
    """Returns the entries of an OmegaConf container, without those that are missing or can't be resolved."""
    entries = {}
    for key in config.keys() if isinstance(config, Mapping) else range(len(config)):
        with contextlib.suppress(Exception):
            entries[key] = config[key]
    return entries if isinstance(config, Mapping) else list(entries.values())


def _defined_step(kind: type, hooked: Any) -> dict[str, Any]:
    """The first instance of an optimizer's class wraps its `step`, even an inherited one. Returns the original."""

    def origin(owner: type) -> tuple[Any, ...]:
        method = inspect.unwrap(getattr(owner, "step", origin))
        return method.__module__, method.__qualname__, source.compiled_digest(method.__code__)

    return {} if origin(kind) in map(origin, kind.__bases__) else {"step": getattr(hooked, "__wrapped__", hooked)}


def is_module(value: Any) -> bool:
    torch = sys.modules.get("torch")
    return torch is not None and isinstance(value, torch.nn.Module)


def _is_path(value: Any) -> bool:
    """Whether a value is a path. Paths are kept apart, since they differ between machines with the same data."""
    return isinstance(value, os.PathLike) or (isinstance(value, str) and len(value) > 1 and os.path.isabs(value))


def is_cache(key: str, value: Any) -> bool:
    """Whether an attribute is a cache by its name. Code may fill a cache through an alias, which hides the write."""
    return "cache" in key.lower() and isinstance(value, _CONTAINERS)


def _is_method(value: Any) -> bool:
    return isinstance(value, types.FunctionType) or bool(_wrapped(value))


def _is_generated(kind: type, method: Any) -> bool:
    """Whether dataclass generated the method. Such methods name all fields and differ between Python versions."""
    file = getattr(getattr(inspect.unwrap(method), "__code__", None), "co_filename", "")
    is_record = dataclasses.is_dataclass(kind) or issubclass(kind, tuple)
    was_sent = file == "<dynamic-code>" and getattr(method, "__name__", "") in _GENERATED  # by cloudpickle
    return is_record and (file == "<string>" or was_sent or source.is_library_file(file))


def has_plain_bases(kind: type) -> bool:
    """Whether no library's code reads the attributes of such an object."""
    return all(base.__name__ in _PLAIN_BASES for base in kind.__mro__ if source.is_library(base))


def _wrapped(value: Any) -> list[Any]:
    """The parts of a callable that only passes calls on."""
    if isinstance(value, functools.partial):
        return [value.func, value.args, tuple(sorted(value.keywords.items()))]
    if isinstance(value, types.MethodType):
        return [value.__func__, value.__self__]
    if isinstance(value, (staticmethod, classmethod)):
        return [value.__func__]
    if isinstance(value, property):
        return [value.fget, value.fset]
    if isinstance(value, (functools.cached_property, functools.partialmethod)):
        return [value.func]
    return [value.__wrapped__] if hasattr(type(value), "cache_info") else []


def attributes_of(value: Any) -> dict[str, Any]:
    found = dict(getattr(value, "__dict__", {}))
    for base in type(value).__mro__:
        for key, slot in vars(base).items() if "__slots__" in vars(base) else ():
            if isinstance(slot, types.MemberDescriptorType):
                with contextlib.suppress(AttributeError):  # an empty slot
                    found[key] = slot.__get__(value)
    return found


def is_setting(kind: type, key: str, value: Any) -> bool:
    """Whether a library object's attribute counts. Defaults don't, so that newly added options are ignored."""
    if key.startswith(("_", "prev")) or key.endswith("_version") or value is None:  # context managers set `prev`
        return False
    if key == "deprecation_warnings":  # a Hugging Face tokenizer logs those that it has issued
        return False
    default = _defaults(kind).get(key)
    return not (isinstance(value, (bool, int, float, str)) and type(default) is type(value) and default == value)


@functools.lru_cache(maxsize=1024)
def _defaults(kind: type) -> dict[str, Any]:
    try:
        return {key: one.default for key, one in inspect.signature(kind).parameters.items()}
    except (TypeError, ValueError):
        return {}


def _checksum(items: list[Any]) -> str:
    """Hashes a long list of numbers and strings, such as file names and labels. Empty for other lists."""
    first = items[0] if isinstance(items[0], (list, tuple)) else items[:1]
    if all(type(one) in (int, bool, str, bytes, float) for one in first):
        with contextlib.suppress(ValueError):
            return f"{len(items)} {zlib.crc32(marshal.dumps(items, 0))}"  # version 0 is the same in all processes
    return ""


def users_module(name: str, level: int, function: types.FunctionType) -> types.ModuleType | None:
    """The module that a function imports, unless it is a library. The function may not have run yet."""
    with contextlib.suppress(Exception):  # the function reports that, if it gets there
        name = importlib.util.resolve_name("." * level + name, function.__globals__.get("__package__"))
        top = name.partition(".")[0]
        spec = None if top in sys.modules else importlib.util.find_spec(top)
        if not source.is_library_module(sys.modules[top] if spec is None else _stand_in(spec)):
            return importlib.import_module(name)
    return None


def _stand_in(spec: Any) -> Any:
    """The attributes that a module will have, without loading it."""
    file = spec.origin if spec.has_location else None
    return types.SimpleNamespace(__file__=file, __path__=spec.submodule_search_locations or (), __spec__=spec)
