"""Runs PyTorch code without its large arithmetic, so that a model of any size needs neither time nor memory.

An unwritten tensor is an ordinary CPU tensor whose pages are never touched, so the system doesn't back them. Unlike
meta and fake tensors, it takes the same code paths as a real one, in Python and in C++. An operator is skipped if it
has a large floating-point tensor or an unwritten input. Its outputs get their shapes from PyTorch's meta kernels, and
are unwritten too. Everything else, such as token indices, counters and pickled objects, is computed as usual.
"""

from __future__ import annotations

import functools
import itertools
import mmap
from collections.abc import Callable, Hashable, Iterable
from typing import Any, NamedTuple

import torch
from torch import Tensor

from consim._cost.operators import tensors_in
from consim._torch import compat

LARGE = 1 << 16  # elements
_LARGE_MASK = 1 << 22
_CACHED_CALLS = 1 << 14
MAP_NORESERVE = 0x4000
_OVERWRITING = ("aten::copy_", "aten::fill_", "aten::zero_")
_VIEWS = ("aten::_unsafe_view", "aten::unsafe_split", "aten::unsafe_split_with_sizes", "aten::set_")
_MASKING = ("aten::index", "aten::masked_select")
_writes = itertools.count(1)


class NeedsValues(RuntimeError):
    """The program can't continue without values that were skipped."""


def last_write(tensor: Tensor) -> int:
    """Returns a number that changes with each skipped write to the tensor's memory, or 0 if it has real values."""
    return getattr(compat.storage_of(tensor), "consim_write", 0) if compat.has_storage(tensor) else 0


def skip_write(tensor: Tensor) -> None:
    """Makes a tensor unwritten, along with all others in its memory."""
    if compat.has_storage(tensor):
        compat.storage_of(tensor).consim_write = next(_writes)


def lacks_values(tensor: Tensor) -> bool:
    return tensor.is_meta or last_write(tensor) > 0


def is_large(tensor: Tensor | Form) -> bool:
    """Apart from masks and quantized values, integers are data or indices, and are computed at any size."""
    if tensor.dtype in (torch.bool, torch.int8):
        return tensor.shape.numel() > _LARGE_MASK
    return (tensor.dtype.is_floating_point or tensor.dtype.is_complex) and tensor.shape.numel() > LARGE


class Form(NamedTuple):
    shape: torch.Size
    strides: tuple[int, ...]
    dtype: torch.dtype
    within: tuple[int, int] | None = None  # the input whose memory it shares without declaring it, and its offset

    @staticmethod
    def of(tensor: Tensor) -> Form:
        return Form(tensor.shape, tensor.stride(), tensor.dtype)

    def on(self, device: Any) -> Tensor:
        return torch.empty_strided(self.shape, self.strides, dtype=self.dtype, device=device)

    def unwritten(self, device: Any) -> Tensor:
        try:
            tensor = self.on(device)
        except RuntimeError:  # Linux refuses to promise more than all its memory at once
            size = self.on("meta").untyped_storage().nbytes()
            pages = mmap.mmap(-1, size, mmap.MAP_PRIVATE | MAP_NORESERVE)
            storage = compat.storage_of(torch.frombuffer(pages, dtype=self.dtype))
            tensor = torch.empty(0, dtype=self.dtype, device="cpu").set_(storage, 0, self.shape, self.strides)
        skip_write(tensor.zero_() if tensor.numel() <= LARGE else tensor)
        return tensor


def like(tensor: Tensor) -> Tensor:
    """Returns an unwritten tensor on the CPU with the shape and the type of this one."""
    return Form.of(tensor).unwritten("cpu")


class Unwritten(compat.DispatchMode):
    """Skips operators within a ``with`` block. A skipped number reads as 0.

    Args:
        on_decision: Called when the program reads a skipped integer or Boolean, which may change what it does.
    """

    def __init__(self, on_decision: Callable[[], None]) -> None:
        super().__init__()
        self.on_decision = on_decision
        self._forms: dict[Hashable, Any] = {}  # the results of meta kernels

    def __torch_dispatch__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = kwargs or {}
        if compat.is_inferring_shapes():
            return function(*args, **kwargs)
        if compat.has_subclass(types):
            return NotImplemented
        is_operator = isinstance(function, compat.Operator)
        if is_operator and torch.is_inference_mode_enabled() and compat.is_composite(function):
            with self:  # autograd, which is off, would have decomposed it
                return compat.decompose(function, *args, **kwargs)
        if is_operator and _moves_no_data(function):
            return function(*args, **kwargs)
        with compat.without_function_modes():
            inputs = list(tensors_in((*args, *kwargs.values())))
            if not is_operator or not all(one.layout == torch.strided and not one.is_nested for one in inputs):
                return self._run_anyway(function, args, kwargs, inputs)
            return self._run(function, args, kwargs, inputs)

    def _run(self, function: Any, args: Any, kwargs: Any, inputs: list[Tensor]) -> Any:
        if function._schema.name in _OVERWRITING and _is_restored(inputs):
            compat.storage_of(inputs[0]).consim_write = 0
        is_unknown = any(map(lacks_values, inputs))
        if is_unknown and function._schema.name in _MASKING:
            function, args = _with_indices(function, args)
        if "data_dependent_output" in _tags(function):
            return self._number(function, inputs[0]) if is_unknown else function(*args, **kwargs)
        written = compat.written_arguments(function, args, kwargs)
        is_skipped = is_unknown or any(map(is_large, inputs))
        if written and not is_skipped:
            return function(*args, **kwargs)
        is_in_place = all(one.alias_info for one in function._schema.returns) and all(one.numel() for one in written)
        try:
            forms = None if is_in_place else self._forms_of(function, args, kwargs)
        except RuntimeError as error:
            if is_unknown and "dynamic_output_shape" in _tags(function):
                raise NeedsValues(
                    f"the shape of the result of {function._schema.name} depends on values that run.timing_only "
                    "doesn't compute, as in expert routing or Boolean indexing; use fixed shapes, such as a capacity "
                    "for each expert"
                ) from None
            if is_unknown and not isinstance(error, NotImplementedError):
                raise
            return self._run_anyway(function, args, kwargs, inputs)
        if not (is_skipped or any(map(is_large, tensors_in([forms], Form)))):
            return function(*args, **kwargs)
        for tensor in written:
            skip_write(tensor)
        device = kwargs.get("device") or ("meta" if any(one.is_meta for one in inputs) else "cpu")
        return _results(function, args, kwargs, forms, lambda form: self._allocate(form, device))

    def _allocate(self, form: Form, device: Any) -> Tensor:
        return form.unwritten(device)

    def _run_anyway(self, function: Any, args: Any, kwargs: Any, inputs: list[Tensor]) -> Any:
        """Runs an operator without a meta kernel, on whatever its inputs hold."""
        if not any(map(lacks_values, inputs)):
            return function(*args, **kwargs)
        if any(is_large(one) and one.layout == torch.strided for one in inputs):
            raise NeedsValues(
                f"run.timing_only can't skip {function.name()}, since it has no meta kernel for its inputs; register "
                "one, or use another operator"
            )
        result = function(*args, **kwargs)
        for tensor in tensors_in([result]):
            skip_write(tensor)
        return result

    def _number(self, function: Any, tensor: Tensor) -> Any:
        """Answers operators such as `item` and `equal`."""
        if function._schema.name != "aten::_local_scalar_dense":
            self.on_decision()
            return False
        if not (tensor.is_floating_point() or tensor.is_complex()):
            self.on_decision()
        return torch.zeros((), dtype=tensor.dtype, device="cpu").item()

    def _forms_of(self, function: Any, args: Any, kwargs: Any) -> Any:
        """Returns the operator's result with a `Form` instead of each tensor."""
        has_any_factor = "pointwise" in _tags(function) or function._schema.name.startswith("aten::_foreach")
        key = function, torch.get_default_dtype(), _key((*args, *itertools.chain(*kwargs.items())), has_any_factor)
        if key not in self._forms:
            if len(self._forms) == _CACHED_CALLS:
                self._forms.clear()
            self._forms[key] = self._infer(function, args, kwargs)
        return self._forms[key]

    def _infer(self, function: Any, args: Any, kwargs: Any) -> Any:
        return forms_on("meta", function, args, kwargs)


@functools.cache
def _tags(function: Any) -> frozenset[str]:
    return frozenset(tag.name for tag in function.tags)


@functools.cache
def _moves_no_data(function: Any) -> bool:
    is_view = function.is_view or "inplace_view" in _tags(function) or function._schema.name in _VIEWS
    return is_view or "c10d" in function.namespace or function.namespace == "profiler"


def forms_on(device: str, function: Any, args: Any, kwargs: Any) -> Any:
    """Calls an operator with empty tensors on a device that computes nothing, and returns the forms of its result."""

    def empty(tensor: Tensor) -> Tensor:
        return Form.of(tensor).on(device)

    given = _mapped(args, Tensor, empty)
    named = {name: _mapped(value, Tensor, empty) for name, value in kwargs.items() if name != "pin_memory"}
    if any(one.name == "device" and one.kwarg_only for one in function._schema.arguments):
        named["device"] = torch.device(device)
    inputs = [compat.storage_of(one) for one in tensors_in(given)]

    def form_of(output: Tensor) -> Form:
        places = ((i, int(output.storage_offset())) for i, x in enumerate(inputs) if x is compat.storage_of(output))
        return Form.of(output)._replace(within=next(places, None))

    return _mapped(function(*given, **named), Tensor, form_of)


def _with_indices(function: Any, args: Any) -> tuple[Any, Any]:
    """Replaces the masks that have values by indices, from which a meta kernel can tell the shape of the result."""
    source, given = args
    if isinstance(given, Tensor):  # masked_select
        if lacks_values(given):
            return function, args
        source, *given = torch.broadcast_tensors(source, given)
    indices: list[Any] = []
    for one in given:
        is_mask = one is not None and one.dtype == torch.bool and not lacks_values(one)
        indices += one.nonzero().unbind(1) if is_mask else [one]
    return torch.ops.aten.index.Tensor, (source, indices)


def _is_restored(inputs: list[Tensor]) -> bool:
    """Whether a fill or a copy gives real values to all the memory of a small tensor."""
    target = inputs[0]
    is_whole = target.is_contiguous() and target.numel() * target.element_size() == compat.storage_of(target).nbytes()
    return is_whole and not is_large(target) and not any(map(lacks_values, inputs[1:]))


def _results(function: Any, args: Any, kwargs: Any, forms: Any, allocate: Callable[[Form], Tensor]) -> Any:
    """Returns the arguments that an operator returns again, and an unwritten tensor for each other output."""

    def output(form: Form) -> Tensor:
        if form.within is None:
            return allocate(form)
        skip_write(base := list(tensors_in(args))[form.within[0]])
        return base.as_strided(form.shape, form.strides, base.storage_offset() + form.within[1])

    schema, results = function._schema, []
    for i, declared in enumerate(schema.returns):
        form = forms if forms is None or len(schema.returns) == 1 else forms[i]
        if declared.alias_info is None:
            results.append(_mapped(form, Form, output))
            continue
        given = compat.aliased_argument(function, declared, args, kwargs)
        results.append(given.resize_(form.shape) if isinstance(form, Form) and form.shape != given.shape else given)
    return None if not results else results[0] if len(results) == 1 else tuple(results)


def _mapped(value: Any, kind: type, change: Callable[[Any], Any]) -> Any:
    if isinstance(value, kind):
        return change(value)
    return [_mapped(one, kind, change) for one in value] if isinstance(value, (list, tuple)) else value


def _key(values: Iterable[Any], has_any_factor: bool) -> Hashable:
    """With `has_any_factor`, floats such as the learning rate can't change a shape."""
    parts: list[Any] = []
    for value in values:
        if isinstance(value, Tensor):
            parts.append((value.shape, value.stride(), value.dtype))
        elif isinstance(value, (list, tuple)):
            parts.append(_key(value, has_any_factor))
        elif isinstance(value, torch.Generator) or (has_any_factor and isinstance(value, float)):
            parts.append(type(value))
        else:
            parts.append((type(value), value))
    return tuple(parts)
