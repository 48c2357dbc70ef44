"""The fingerprints that release 5e45d5a9 stored in results and checkpoints. They must stay exactly as they are."""

from __future__ import annotations

import contextlib
import dis
import functools
import hashlib
import inspect
import marshal
import os
import sys
import sysconfig
import types
import zlib
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

_MAX_BYTES = 1 << 28  # larger arrays are subsampled for their checksum


def rule_name(rule: Any) -> str:
    return f"{rule._name()} {short_hash([described(rule)])}"


def model_name(task: Any) -> str:
    model = task.model
    newer = (
        task.train.collate,
        task.test.collate,
        task.has_partition,
        task.data.local_test,
        task.optimizer,
        task.metrics,
    )
    if task.objective.argument != "loss" or any(newer):
        return ""  # that release had no such arguments
    code = [f"{name} {described(module)}" for name, module in model.named_modules()]
    parameters = [(name, list(p.shape)) for name, p in model.named_parameters() if p.requires_grad]
    parts = [*code, described(task.loss), str(parameters), str(fingerprint(task))]
    return f"{type(model).__name__} {short_hash(parts)}"


def fingerprint(task: Any) -> int:
    """Returns the hash of the data and of the frozen tensors, which checkpoints store."""
    import torch

    from consim._data.samples import bytes_of

    rest = 0
    for tensor in task.model.state_dict(keep_vars=True).values():
        if isinstance(tensor, torch.Tensor) and not (tensor.requires_grad or tensor.is_meta):
            rest = zlib.crc32(bytes_of(tensor), rest)
    return _of_samples(task.train) ^ (_of_samples(task.test) << 32) ^ rest


def _of_samples(samples: Any) -> int:
    import numpy

    from consim._data.samples import Arrays, Items, bytes_of

    if isinstance(samples, Arrays):
        return zlib.crc32(bytes_of(samples.targets), zlib.crc32(bytes_of(samples.inputs)))
    if not isinstance(samples, Items):
        return int(samples.fingerprint)
    dataset, labels = samples.dataset, b""
    targets = _targets_of(dataset)
    if targets is not None and len(targets) == len(dataset):
        array = numpy.asarray(targets)
        if array.ndim == 1 and array.dtype.kind in "biu" and len(array) > 0 and array.min() >= 0:
            labels = array.astype(numpy.int32).tobytes()
    return zlib.crc32(described(dataset).encode(), zlib.crc32(labels, len(dataset)))


def _targets_of(dataset: Any) -> Any:
    import numpy
    from torch.utils import data

    if isinstance(dataset, data.TensorDataset):
        return dataset.tensors[-1]
    if isinstance(dataset, data.Subset):
        whole = _targets_of(dataset.dataset)
        return None if whole is None else numpy.asarray(whole)[numpy.asarray(dataset.indices)]
    return getattr(dataset, "targets", getattr(dataset, "labels", None))


def short_hash(texts: Iterable[str | bytes]) -> str:
    digest = hashlib.sha256()
    for text in texts:
        part = text if isinstance(text, bytes) else text.encode("utf-8", "surrogatepass")
        digest.update(len(part).to_bytes(8, "little") + part)
    return digest.hexdigest()[:8]


def described(value: Any) -> str:
    """Describes a value by its code, everything that the code uses, and its attributes. Libraries count by name."""
    return _Description().of(value)


class _Description:
    def __init__(self) -> None:
        self._seen: set[int] = set()  # ids of the functions and classes described so far
        self._open: set[int] = set()  # ids of the objects being described, to detect cycles

    def of(self, value: Any) -> str:
        if value is None or isinstance(value, (bool, int, float, complex, str, bytes)):
            return repr(value)
        if isinstance(value, types.ModuleType):
            return value.__name__
        if isinstance(value, (types.FunctionType, type)):
            name = f"{value.__module__}.{value.__qualname__}"
            if id(value) in self._seen or _is_of_library(value):
                return name
            self._seen.add(id(value))
            return self._function(value) if isinstance(value, types.FunctionType) else self._class(value)
        if id(value) in self._open:
            return "itself"
        self._open.add(id(value))
        try:
            return self._object(value)
        finally:
            self._open.discard(id(value))

    def _all(self, values: Iterable[Any]) -> str:
        return f"[{', '.join(map(self.of, values))}]"

    def _items(self, values: Mapping[Any, Any]) -> str:
        return "{" + ", ".join(f"{key}={self.of(value)}" for key, value in values.items()) + "}"

    def _function(self, function: types.FunctionType) -> str:
        uses = {
            name: function.__globals__[name] for name in _globals(function.__code__) if name in function.__globals__
        }
        defaults = [function.__defaults__, function.__kwdefaults__]
        return f"{self._code(function.__code__)} {self._all(defaults)} {self._items({**uses, **dict(_held(function))})}"

    def _code(self, code: types.CodeType) -> str:
        constants = [self._code(one) if isinstance(one, types.CodeType) else self.of(one) for one in code.co_consts]
        return f"{code.co_code.hex()} {code.co_names} {constants}"

    def _class(self, cls: type) -> str:
        # Python adds attributes such as __slotnames__ while the class is in use.
        own = {name: value for name, value in vars(cls).items() if callable(value) or not name.startswith("__")}
        return f"{self._all(cls.__bases__)} {self._items(own)}"

    def _object(self, value: Any) -> str:
        if isinstance(value, Mapping):
            return self._items(value)
        if isinstance(value, (list, tuple)):
            return (_of_plain(value) if len(value) > 1000 else None) or self._all(value)
        if isinstance(value, (set, frozenset)):
            return str(sorted(map(self.of, value)))
        if isinstance(value, functools.partial):
            return self._all([value.func, value.args, value.keywords])
        if isinstance(value, (staticmethod, classmethod)):
            return self.of(value.__func__)
        if isinstance(value, property):
            return self._all([value.fget, value.fset])
        if isinstance(value, types.MethodType):
            return self._all([value.__func__, value.__self__])
        if inspect.isroutine(value):
            return f"{getattr(value, '__module__', '')}.{value.__qualname__}"
        if hasattr(value, "__array__") and hasattr(value, "shape"):
            return _numbers(value)
        return f"{self.of(type(value))} {self._items(_settings(value))}"


def _held(function: types.FunctionType) -> Iterator[tuple[str, Any]]:
    """Yields the variables of a function's closure."""
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
        with contextlib.suppress(ValueError):  # it is still empty
            yield name, cell.cell_contents


def _globals(code: types.CodeType) -> list[str]:
    """Returns the global names that a function and its inner functions read."""
    names = {one.argval for one in dis.get_instructions(code) if one.opname in ("LOAD_GLOBAL", "LOAD_NAME")}
    inside = (name for one in code.co_consts if isinstance(one, types.CodeType) for name in _globals(one))
    return sorted(names.union(inside))


def _of_plain(values: list[Any] | tuple[Any, ...]) -> str | None:
    """A checksum of a long list, such as file names. None if it holds more than numbers and strings."""
    try:
        return f"{len(values)} values {zlib.crc32(marshal.dumps(values, 0))}"  # version 0: the same in all processes
    except ValueError:
        return None


@functools.cache
def _folders_of_libraries() -> tuple[str, ...]:
    return tuple({sysconfig.get_path(name) for name in ("stdlib", "platstdlib", "purelib", "platlib")})


def _is_of_library(value: Any) -> bool:
    module = value.__module__ or ""
    if module.partition(".")[0] in ("consim", "builtins"):
        return True
    file = getattr(inspect.getmodule(value), "__file__", None) or ""
    return "-packages" + os.sep in file or file.startswith(_folders_of_libraries())


def _settings(value: Any) -> dict[str, Any]:
    """Returns an object's attributes, without those that every nn.Module has, such as its parameters and submodules."""
    own = getattr(value, "__dict__", {})
    torch = sys.modules.get("torch")
    if torch is None or not isinstance(value, torch.nn.Module):
        return dict(own)
    of_all = vars(torch.nn.Module())
    return {name: one for name, one in own.items() if name not in of_all}


def _numbers(array: Any) -> str:
    import numpy

    try:
        values = numpy.asarray(array.detach().cpu().clone() if hasattr(array, "detach") else array)
    except (TypeError, RuntimeError):  # NumPy has no sparse tensors and no bfloat16
        return str(array)
    some = values[:: 1 + values.nbytes // _MAX_BYTES] if values.ndim else values
    content = str(some.tolist()).encode() if values.dtype.hasobject else some.tobytes()
    return f"{values.dtype}{values.shape} {zlib.crc32(content)}"
