"""Finds what the user's code could touch if it ran, from the objects and the bytecode that it refers to.

A trial step shows only the branches that it takes, so it can't prove that a later step has no side effect. This search
reads all branches. Code is *self-contained* if it calls only libraries that just compute, and has no statement that
could change an object that it gets hold of outside the model:

    step = lambda model, batch: args.weight * F.cross_entropy(model(batch[0]), batch[1])    # self-contained
    step = lambda model, batch: losses.append(…)                                            # may change `losses`

It doesn't follow local variables, so any `append` counts against every such list. It doesn't read libraries either:
those in `_PURE` are trusted to change only what `_may_change` knows of, and the model's layers, the optimizer and
metric objects to change only themselves. Any other object of a library may change itself whenever it is used, unless
`_STATELESS` lists it. guards.py notes the changes that worker processes make nevertheless."""

from __future__ import annotations

import builtins
import collections
import dis
import functools
import inspect
import types
import weakref
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy
import torch
from torch import Tensor, nn

from consim._state import reach, round_hooks
from consim._state.installed import is_library, is_library_file, is_library_module
from consim._torch import compat

# The packages, modules and functions that just compute, and the exceptions among their parts.
_PURE = frozenset(
    "consim torch torchvision numpy PIL einops scipy.special scipy.stats sklearn.metrics timm.data timm.loss "
    "torchmetrics.functional __future__ abc argparse bisect builtins cmath collections contextlib copy dataclasses "
    "datetime decimal enum fractions functools genericpath inspect itertools math numbers operator pathlib "
    "posix.getpid posixpath random re statistics string time types typing warnings".split()
)
_IMPURE = frozenset(
    "torch.hub torch.multiprocessing torch.profiler torch.utils.tensorboard time.sleep builtins.breakpoint "
    "builtins.eval builtins.exec builtins.globals builtins.input builtins.print builtins.__import__".split()
)
# The pure ones whose results aren't a function of their arguments.
_SENSES = frozenset("datetime genericpath pathlib posix.getpid time torch.random".split())
# The classes, and the packages of classes, whose objects change only if the code assigns to them or fills them.
_STATELESS = frozenset(
    "consim torch.Tensor torch.Size torch._C torch._dynamo torch._higher_order_ops torch._library torch._ops "
    "torch.amp.autocast_mode torch.autograd torch.distributions torch.finfo torch.iinfo torch.layout "
    "torch.memory_format torch.nn.attention torch.nn.modules torch.nn.parameter torch.nn.utils.rnn torch.return_types "
    "torch.utils._contextlib torch.utils.data.dataset torchvision PIL einops timm.data timm.loss numpy.ndarray "
    "numpy.memmap numpy.ma numpy.lib numpy.ufunc numpy.vectorize numpy._ArrayFunctionDispatcher numpy.dtype "
    "numpy.dtypes numpy.finfo numpy.iinfo abc argparse builtins collections.abc collections.ChainMap "
    "collections.Counter collections.OrderedDict collections.UserDict collections.deque contextlib dataclasses "
    "datetime decimal fractions inspect numbers operator pathlib re types typing".split()
)
_OUTPUT = frozenset(
    "dump mkdir save save_image savetxt savez savez_compressed tofile touch unlink write write_bytes write_text "
    "writelines".split()
)

_CONTAINERS = (dict, list, set, collections.deque, bytearray)
_FROZEN = (tuple, frozenset, types.MappingProxyType)
_OF_CONTAINERS = {name for kind in _CONTAINERS[:4] for name in dir(kind) if name[0] != "_"} - {
    name for kind in _FROZEN for name in dir(kind)
} | {"shuffle", "insort", "setitem"}
_OF_ARRAYS = set("at batch_norm copyto fill instance_norm max_norm out= put setitem shuffle".split())
_UFUNCS = {name for name, value in vars(numpy).items() if isinstance(value, numpy.ufunc)}
_WRAPPED = (nn.Module, torch.utils.data.Dataset)
_REGISTRIES = {name for name, value in vars(nn.Module()).items() if isinstance(value, (dict, set))}
_OF_MODULES = {"apply", "eval", "load_state_dict", "train"}
_CONSTRUCTORS = {"__init__", "__new__", "__post_init__"}  # they run only if the code names their class
_NOT_IN_STEPS = _CONSTRUCTORS | {
    f"__{name}__" for name in "annotate annotate_func deepcopy getstate reduce repr setstate str".split()
}
_HOOKS = {round_hooks.START, round_hooks.END, "reset", "update", "compute"}  # of models and metric objects
_FIELDS = types.MemberDescriptorType, type(vars(collections.namedtuple("Pair", "first"))["first"])  # slots and fields
_MANY = 256  # a container with more samples is represented by one of each type
_ITEM_STORES = {"STORE_SUBSCR", "DELETE_SUBSCR", "STORE_SLICE"}
_ATTRIBUTE_STORES = {"STORE_ATTR", "DELETE_ATTR"}


class _Entry(NamedTuple):
    value: Any
    name: str  # as the user would spell it
    is_own: bool = False  # each node or worker has its own copy of it


class Footprint:
    """What the code of some objects can touch.

    Attributes:
        foreign: The names of what it uses that may have any effect, such as a file, a thread or a function.
        senses: The libraries with which it may read the clock, files or the state of a generator.
        names: The names of the variables and attributes in the code.
        functions: The user's functions.
        variables: The variables outside of objects that it assigns.
    """

    def __init__(self, shared: Mapping[str, Any], own: Mapping[str, Any], known: Footprint | None = None) -> None:
        """Searches the named objects. Each node has its own copy of those in `own`, and of the own ones of `known`."""
        self.foreign: list[str] = []
        self.senses: set[str] = set()
        self._own: dict[int, Any] = dict(known._own) if known else {}
        self._seen: dict[Any, Any] = {}  # the shared objects by `id`, and the variables that the code reads
        self._held: list[_Entry] = []  # mutable objects that it doesn't just read numbers or texts from
        self._assigned: dict[Any, str] = {}  # variables, with keys as in `_seen`
        self._handles: list[_Entry] = []  # objects of other libraries, which any use may change
        self.functions: list[types.FunctionType] = []
        self.variables = reach.Places()
        self._class_fields: list[tuple[type, str]] = []
        self.names: set[str] = set()
        self._stores: set[str] = set()  # the names of the attributes that it assigns
        self._receivers: set[str] = set()  # the classes whose methods assign to `self`, and "" for any other object
        self._stores_items = self._updates_in_place = False  # as `x[i] = y` and `x += y` do
        self._visited: dict[int, Any] = {}
        self._members: list[tuple[str, _Entry]] = []  # of the user's classes, until the code uses their names
        modules = [part for one in own.values() if isinstance(one, nn.Module) for part in one.modules()]
        kinds = {base for one in [*own.values(), *modules] for base in _libraries_of(type(one))}
        self._trusted = {kind.__module__.partition(".")[0] for kind in kinds} - {"builtins", "torch"}
        self._pending = collections.deque(_Entry(value, name, True) for name, value in own.items())
        self._pending.extend(_Entry(value, name) for name, value in shared.items())
        while self._pending:
            while self._pending:
                entry = self._pending.popleft()
                try:
                    self._visit(entry)
                except Exception:  # such as a proxy whose object is gone
                    self.foreign.append(entry.name)
            is_any = not self.names.isdisjoint(("getattr", "vars", "__dict__"))
            self._pending.extend(one for key, one in self._members if is_any or key in self.names)
            self._members = [(key, one) for key, one in self._members if not (is_any or key in self.names)]
        if not self.names.isdisjoint(("type", "__class__", "classmethod")):  # `self.count += 1` changes no class
            for kind, key in (one for one in self._class_fields if one[1] in self._stores):
                self._assigned[id(kind)] = f"{kind.__name__}.{key}"
                self.variables.attribute(f"{id(kind)}.{key}", kind, key)

    def changes(self, reader: Footprint | None = None) -> list[str]:
        """Returns the names of the shared objects and variables that the code may change, and that `reader` uses.

        Any use of a module with parameters counts for a reader, since libraries have many ways to update a teacher."""
        objects = [*self._handles, *(one for one in self._held if self._may_change(one.value))]
        objects += [
            one
            for one in self._held
            if reader and isinstance(one.value, nn.Module) and any(True for _ in one.value.parameters())
        ]
        found = [*self._assigned.items(), *((id(one.value), one.name) for one in objects)]
        return [name for key, name in found if reader is None or key in reader._seen]

    def changeable(self) -> tuple[list[Any], list[Any]]:
        """Returns the shared objects that the code may change, and those of libraries, which may change their parts."""
        return [one.value for one in self._held if self._may_change(one.value)], [one.value for one in self._handles]

    def _may_change(self, value: Any) -> bool:
        if isinstance(value, numpy.ndarray) and not self.names.isdisjoint(_UFUNCS):  # whose last argument is `out`
            return value.flags.writeable
        if isinstance(value, (Tensor, numpy.ndarray)):
            has_method = not (self.names.isdisjoint(_OF_ARRAYS) and self.names.isdisjoint(_in_place_functions()))
            return self._stores_items or self._updates_in_place or has_method or "data" in self._stores
        if isinstance(value, _CONTAINERS):
            is_extended = self._updates_in_place and not isinstance(value, dict)
            return self._stores_items or is_extended or not self.names.isdisjoint(_OF_CONTAINERS)
        if isinstance(value, nn.Module):
            added = {
                name for base in _libraries_of(type(value)) for name in vars(base) if callable(getattr(base, name))
            }
            if not self.names.isdisjoint(_OF_MODULES | (added - set(dir(nn.Module)))):
                return True
        is_receiver = not self._receivers.isdisjoint(["", *(base.__qualname__ for base in type(value).__mro__)])
        has_attribute = not self._stores.isdisjoint(dir(value))
        return is_receiver or has_attribute or not self.names.isdisjoint(("setattr", "delattr", "__dict__"))

    def _add(self, value: Any, name: str, is_own: bool = False) -> None:
        if not _is_constant(value):
            (self._pending.appendleft if is_own else self._pending.append)(_Entry(value, name, is_own))

    def _visit(self, entry: _Entry) -> None:
        value, name, is_own = entry
        if _is_constant(value) or id(value) in self._visited or id(value) in self._own:
            return
        self._visited[id(value)] = value
        if isinstance(value, types.ModuleType):
            if not (is_library_module(value) and self._uses_pure(value.__name__)):
                self.foreign.append(f"the module {value.__name__}")
        elif isinstance(value, type):
            self._visit_class(value, name, is_own)
        elif isinstance(value, types.FunctionType):
            self._visit_function(value, name, is_own)
        elif parts := _wrapped_by(value):
            self.names.update(["classmethod"] if isinstance(value, classmethod) or isinstance(parts[0], type) else [])
            for part in parts:
                self._add(part, name, is_own)
        elif inspect.isroutine(value) and not hasattr(value, "__dict__") or isinstance(value, types.BuiltinMethodType):
            self._visit_builtin(value, name, is_own)
        else:
            (self._own if is_own else self._seen)[id(value)] = value
            self._visit_object(entry)

    def _visit_object(self, entry: _Entry) -> None:
        value, name, is_own = entry
        kind = type(value)
        is_stateful = (not is_own or hasattr(kind, "cache_info")) and _changes_itself(value)  # copies share a cache
        is_trusted = all(self._is_trusted(_name_of(base), is_own) for base in _libraries_of(kind))
        if is_stateful or not is_trusted or kind in (memoryview, types.GeneratorType):
            self.foreign.append(f"{name} (of type {kind.__name__})")
            self._handles.append(entry)
            if is_library(kind) and not isinstance(value, nn.Module):  # a logger would lead to all others
                wrapped = (one for one in getattr(value, "__dict__", {}).values() if isinstance(one, _WRAPPED))
                return self._add(tuple(wrapped), name, is_own)
        elif not (is_own or isinstance(value, _FROZEN)):
            self._held.append(entry)
        self._add_members(kind)
        for one in _items_of(value) if isinstance(value, (*_CONTAINERS, *_FROZEN)) else ():
            self._add(one, name, is_own)
        if isinstance(value, Tensor):
            self._add(compat.autograd_state(value), name, is_own)
        if kind.__module__.startswith("torch._"):  # the compiler's wrappers lead to all its caches
            self._add(tuple(value.children()) if isinstance(value, nn.Module) else None, name, is_own)
            return
        for key, one in [item for fields in reach.fields_of(value) for item in fields.items()]:
            if key in _REGISTRIES and isinstance(value, nn.Module):  # only the module's own methods change them
                one = tuple(one.values() if isinstance(one, dict) else ())
            self._add(one, name if key.startswith("_") else f"{name}.{key}", is_own)

    def _visit_builtin(self, function: Any, name: str, is_own: bool) -> None:
        owner = getattr(function, "__self__", None)
        if owner is not None and not isinstance(owner, types.ModuleType) and not getattr(function, "__module__", None):
            self.names.add(function.__name__)
            self._add(owner, name)  # copies of a model share such a method, and so its object
        elif hasattr(function, "__objclass__"):
            self.names.add(function.__name__)
        elif not self._uses_pure(_name_of(function)):
            self.foreign.append(name)

    def _visit_class(self, kind: type, name: str, is_own: bool) -> None:
        is_layer = issubclass(kind, (nn.Module, torch.optim.Optimizer))
        if not is_layer and not all(self._is_trusted(_name_of(one), is_own) for one in _libraries_of(kind)):
            self.foreign.append(name)
        self._add_members(kind)
        for base in () if is_library(kind) else kind.__mro__:
            self._add(
                tuple(vars(base)[key] for key in _CONSTRUCTORS if key in vars(base) and not is_library(base)), name
            )

    def _add_members(self, kind: type) -> None:
        """Adds the methods and class attributes that Python, a library or consim may use, and defers the others."""
        if id(kind) in self._seen or is_library(kind):
            return
        self._seen[id(kind)] = kind
        called = {name for base in _libraries_of(kind) for name in vars(base)} | _HOOKS
        for base in (one for one in kind.__mro__ if not is_library(one)):
            self._seen[id(base)] = base
            for key, value in vars(base).items():
                entry = _Entry(value, f"{base.__name__}.{key}")
                if key.startswith("__") and key.endswith("__"):
                    self._pending.extend([entry] if inspect.isfunction(value) and key not in _NOT_IN_STEPS else [])
                elif key != "_abc_impl" and not isinstance(value, _FIELDS):
                    self._class_fields.append((base, key))
                    self._pending.append(entry) if key in called else self._members.append((key, entry))

    def _visit_function(self, function: types.FunctionType, name: str, is_own: bool) -> None:
        self._seen[id(function)] = function
        cells = dict(zip(function.__code__.co_freevars, function.__closure__ or ()))
        if not is_library_file(function.__code__.co_filename):
            self.functions.append(function)
            self._add((function.__defaults__, function.__kwdefaults__), f"a default argument of {function.__name__}")
            self._read_code(function.__code__, function, cells)
            return
        self.names.add(function.__name__)
        module = function.__globals__.get("__name__", "")
        if not self._is_trusted(f"{module}.{function.__name__}", is_own):
            self.foreign.append(name)
        elif module.startswith("torch._"):
            self._add(getattr(function, "__wrapped__", None), name, is_own)
        else:
            self._add(tuple(map(_content_of, cells.values())), name, is_own)

    def _read_code(self, code: types.CodeType, function: types.FunctionType, cells: Mapping[str, Any]) -> None:
        program = [one for one in dis.get_instructions(code) if one.opname != "EXTENDED_ARG"]
        constants = [part for one in code.co_consts for part in (one if type(one) is tuple else [one])]
        self.names.update(code.co_names, (one for one in constants if type(one) is str and one.isidentifier()))
        self.names.update("out=" for one in code.co_consts if type(one) is tuple and "out" in one)  # keywords
        for output in sorted(_OUTPUT.intersection(code.co_names))[:1]:
            self.foreign.append(f"{output}() in {function.__name__}")
        for place, one in enumerate(program):
            action, _, kind = one.opname.partition("_")
            if action == "INPLACE" or (one.opname == "BINARY_OP" and one.argrepr.endswith("=")):
                self._updates_in_place |= code.co_name != "forward"  # where it adds to activations
            elif one.opname in _ITEM_STORES:
                self._stores_items = True
            elif one.opname in _ATTRIBUTE_STORES and code.co_name not in _CONSTRUCTORS:
                self._stores.add(one.argval)
                if (receiver := program[place - 1]).opname not in ("SWAP", "ROT_TWO"):  # which `+=` needs to exist
                    is_self = receiver.argrepr.rpartition(" ")[2] == "self"
                    self._receivers.add(function.__qualname__.rpartition(".")[0] if is_self else "")
            elif one.opname in _ATTRIBUTE_STORES and not {"type", "__class__"}.isdisjoint(code.co_names):
                self._stores.add(one.argval)  # a constructor may count the instances in its class
            elif one.opname == "IMPORT_NAME" and not self._uses_pure(one.argval):
                self.foreign.append(f"the module {one.argval}")
            elif kind == "GLOBAL" or (kind == "DEREF" and one.argval in cells and one.argval != "__class__"):
                cell, variables = cells.get(one.argval), function.__globals__
                key = (id(variables), one.argval) if kind == "GLOBAL" else id(cell)
                self._seen[key] = variables if kind == "GLOBAL" else cell
                if action != "LOAD":
                    self._assigned[key] = one.argval
                    if kind == "GLOBAL" and one.argval in variables:
                        self.variables.item(one.argval, variables)
                    elif kind == "DEREF" and _content_of(cell, reach.MISSING) is not reach.MISSING:
                        self.variables.attribute(str(key), cell, "cell_contents")
                    continue
                found = variables.get(one.argval, vars(builtins).get(one.argval))
                self._follow(found if kind == "GLOBAL" else _content_of(cell), one.argval, program, place + 1)
        for inner in (one for one in code.co_consts if isinstance(one, types.CodeType)):
            self._read_code(inner, function, {key: cells[key] for key in inner.co_freevars if key in cells})

    def _follow(self, value: Any, name: str, program: Sequence[dis.Instruction], place: int) -> None:
        """Follows an expression such as `config.model["width"]`, and adds the object that it yields."""
        while not _is_constant(value) and id(value) not in self._own:
            one, after = program[place], program[min(place + 1, len(program) - 1)]
            is_item = after.opname == "BINARY_SUBSCR" or (after.opname, after.argrepr) == ("BINARY_OP", "[]")
            if one.opname in ("LOAD_ATTR", "LOAD_METHOD"):
                found, suffix, place = _attribute(value, one.argval), f".{one.argval}", place + 1
            elif one.opname in ("LOAD_CONST", "LOAD_SMALL_INT") and is_item:
                found, suffix, place = _item(value, one.argval), f"[{one.argval!r}]", place + 2
            else:
                store = one if one.opname in _ATTRIBUTE_STORES else after if one.opname in ("COPY", "DUP_TOP") else None
                if store and "ATTR" in store.opname and (inspect.ismodule(value) or callable(value)):
                    self._assigned[_key_of(value, store.argval)] = f"{name}.{store.argval}"
                    self.variables.attribute(f"{id(value)}.{store.argval}", value, store.argval)
                break
            if found is reach.MISSING:
                break
            self._seen[_key_of(value, one.argval)] = value
            value, name = found, name + suffix
        self._add(value, name)

    def _is_trusted(self, name: str, is_own: bool) -> bool:
        return self._uses_pure(name) or (is_own and name.partition(".")[0] in self._trusted)

    def _uses_pure(self, name: str) -> bool:
        self.senses |= _prefixes(name) & _SENSES
        return _is_pure(name)


@functools.cache
def _in_place_functions() -> frozenset[str]:
    names = [*dir(Tensor), *dir(torch), *dir(nn.init)]
    return frozenset(name for name in names if name.endswith("_") and not name.endswith("__"))


@functools.cache
def _prefixes(name: str) -> frozenset[str]:
    parts = name.lstrip("_").split(".") if not name.startswith("__") else name.split(".")  # as for `_operator`
    return frozenset(".".join(parts[:end]) for end in range(1, len(parts) + 1))


def _is_pure(name: str) -> bool:
    return bool(_prefixes(name) & _PURE) and not _prefixes(name) & _IMPURE


def _changes_itself(value: Any) -> bool:
    """Whether using an object may change it, as it does an iterator, a defaultdict or a function with a cache."""
    if isinstance(value, nn.Module):  # the layers that do so in their forward pass
        own = vars(value)
        if (own.get("track_running_stats") and value.training) or own.get("max_norm") is not None:
            return True
    if hasattr(type(value), "cache_info") and inspect.isfunction(value.__wrapped__):  # a library's own cache is safe
        return not is_library_file(value.__wrapped__.__code__.co_filename)
    is_listed = all(_prefixes(_name_of(one)) & _STATELESS for one in _libraries_of(type(value)))
    return isinstance(value, Iterator) or not is_listed


def _name_of(code: Any) -> str:
    return f"{getattr(code, '__module__', None) or 'builtins'}.{code.__name__}"


def _libraries_of(kind: type) -> list[type]:
    """Returns the class and its bases, as far as libraries define them."""
    return [base for base in kind.__mro__ if is_library(base)]


def _is_constant(value: Any) -> bool:
    """Whether nothing can change it. Random generators count too, since each step seeds them."""
    kinds = *reach.PLAIN, *reach.GENERATORS, range, slice, type(...), type(NotImplemented)
    return isinstance(value, kinds) or (type(value) is tuple and not value)


def _key_of(owner: Any, attribute: Any) -> Any:
    return (id(vars(owner)), attribute) if isinstance(owner, types.ModuleType) else id(owner)


def _content_of(cell: Any, default: Any = None) -> Any:
    try:
        return cell.cell_contents
    except ValueError:  # an empty cell
        return default


def _wrapped_by(value: Any) -> tuple[Any, ...]:
    if isinstance(value, functools.partial):
        return value.func, value.args, tuple(value.keywords.values())
    if isinstance(value, types.MethodType):
        return value.__self__, value.__func__
    if isinstance(value, (staticmethod, classmethod)):
        return (value.__func__,)
    if isinstance(value, property):
        return value.fget, value.fset
    if isinstance(value, functools.cached_property):
        return (value.func,)
    return (value(),) if isinstance(value, weakref.ref) else ()


def _items_of(container: Any) -> Iterable[Any]:
    items = list(container.values() if isinstance(container, Mapping) else container)
    kinds = dict(zip(map(type, items), items))
    is_data = all(issubclass(kind, (tuple, list, dict, Tensor, numpy.ndarray, *reach.PLAIN)) for kind in kinds)
    return kinds.values() if len(items) > (_MANY if is_data else reach.MAX_ITEMS) else items


def _attribute(owner: Any, name: str) -> Any:
    """Returns a module's member or a stored attribute. Returns MISSING if the code needs the owner itself."""
    is_module = isinstance(owner, types.ModuleType)
    found = inspect.getattr_static(owner, name, reach.MISSING)
    is_computed = found is reach.MISSING or hasattr(type(found), "__get__")
    if is_module or not is_computed:
        return getattr(owner, name, reach.MISSING) if found is reach.MISSING else found
    if isinstance(owner, (type, nn.Module)) or not (is_library(type(owner)) or inspect.ismemberdescriptor(found)):
        return reach.MISSING
    try:  # a library's configuration object computes its attributes
        found = getattr(owner, name)
    except Exception:
        return reach.MISSING
    return (
        reach.MISSING
        if callable(found) or isinstance(owner, (Tensor, numpy.ndarray)) and not _is_constant(found)
        else found
    )


def _item(owner: Any, key: Any) -> Any:
    if isinstance(owner, Mapping) and is_library(type(owner)) and not isinstance(key, slice):
        return owner[key] if key in owner else reach.MISSING
    is_index = type(owner) in (list, tuple) and type(key) is int and -len(owner) <= key < len(owner)
    return owner[key] if is_index else reach.MISSING
