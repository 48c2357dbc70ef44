"""Runs a training step without memory for its activations, and with exactly the operators of the real step.

Unlike `Unwritten`, it never guesses a value: a step that reads a skipped one ends with `NeedsValues`. It also computes
whatever depends on neither the batch nor a trained parameter, such as a table of position encodings, since the user's
code may cache that for a later run.
"""

from __future__ import annotations

import contextlib
import mmap
from collections.abc import Iterable, Iterator
from typing import Any, NoReturn

import torch
from torch import Tensor
from torch.overrides import TorchFunctionMode

from consim._cost import unwritten
from consim._cost.operators import tensors_in
from consim._cost.unwritten import Form, NeedsValues, Unwritten, is_large, lacks_values, skip_write
from consim._torch import compat

_SPACING, _SLACK = 64, 1 << 24  # bytes between the starts of two storages, and for all of them in one mapping

# These read a tensor's memory without an operator. Each has the position of the first argument that it may read.
_READERS = {
    **dict.fromkeys((Tensor.tolist, Tensor.numpy, Tensor.__array__, Tensor.__dlpack__, torch.tensor), 0),
    **dict.fromkeys((Tensor.new_tensor, Tensor.tensor_split, torch.tensor_split), 1),
}


def mark(tensors: Iterable[Tensor]) -> None:
    """Declares that these tensors depend on the batch."""
    for tensor in filter(compat.has_storage, tensors):
        compat.storage_of(tensor).consim_is_activation = True


def _is_marked(tensor: Tensor) -> bool:
    return compat.has_storage(tensor) and hasattr(compat.storage_of(tensor), "consim_is_activation")


class SkippedActivations(Unwritten):
    """Skips the large operators on activations within `step`. Requires PyTorch 2.1.

    Args:
        computes_forward: Compute the forward pass, for a model that reads its values, but keep no large activation for
            the backward pass. The step then needs memory for a few of them at a time.
        skips_constants: Also skip large constants, for code that is known not to cache them.
    """

    def __init__(self, computes_forward: bool, skips_constants: bool) -> None:
        super().__init__(lambda: self.reject("it reads a value"))
        self._computes_forward, self._skips_constants = computes_forward, skips_constants and not computes_forward
        self._shared: set[int] = set()
        self._error: NeedsValues | None = None
        self._pages, self._offset = mmap.mmap(-1, 1), 0
        self._fake = compat.fake_tensors()

    @contextlib.contextmanager
    def step(self, shared: Iterable[Tensor]) -> Iterator[None]:
        """`shared` are the tensors that outlive the step, so that no write to them may be skipped."""
        self._shared = {compat.storage_of(one).data_ptr() for one in shared if compat.has_storage(one)}
        hooks = torch.autograd.graph.saved_tensors_hooks(self._placeholder, lambda tensor: tensor)
        with self, _Reads(self), hooks if self._computes_forward else contextlib.nullcontext():
            yield
        if self._error is not None:  # the step has caught it
            raise self._error

    def reject(self, cause: str) -> NoReturn:
        self._error = NeedsValues(cause)
        raise self._error

    def _run(self, function: Any, args: Any, kwargs: Any, inputs: list[Tensor]) -> Any:
        is_unknown = any(map(lacks_values, inputs))
        is_trained = torch.is_grad_enabled() and any(one.requires_grad for one in inputs)
        if not (is_unknown or is_trained or self._skips_constants or any(map(_is_marked, inputs))):
            return function(*args, **kwargs)
        written = compat.written_arguments(function, args, kwargs)
        writes_shared = any(compat.storage_of(one).data_ptr() in self._shared for one in written)
        if is_unknown and (writes_shared or kwargs.get("layout") not in (None, torch.strided)):
            self.reject(f"{function.name()} makes a sparse tensor, or writes to one outside the model")
        try:
            is_computed = not is_unknown and (self._computes_forward or writes_shared)
            result = function(*args, **kwargs) if is_computed else super()._run(function, args, kwargs, inputs)
        except NeedsValues as error:
            self.reject(str(error))
        if not writes_shared:
            mark(tensors_in([result]))
        return result

    def _infer(self, function: Any, args: Any, kwargs: Any) -> Any:
        """Fake tensors get the shapes and strides of the CPU's kernels, and meta tensors those of a GPU's."""
        with self._fake:
            forms = unwritten.forms_on("cpu", function, args, kwargs)
        # With dimensions of size 1, a tensor can be both contiguous and channels-last. The kernels then pick the first.
        is_pointwise = isinstance(forms, Form) and "pointwise" in {tag.name for tag in function.tags}
        if is_pointwise and all(one.is_contiguous() and one.shape == forms.shape for one in tensors_in(args)):
            return Form.of(torch.empty(forms.shape, dtype=forms.dtype, device="meta"))
        return forms

    def _number(self, function: Any, tensor: Tensor) -> Any:
        self.on_decision()

    def _run_anyway(self, function: Any, args: Any, kwargs: Any, inputs: list[Tensor]) -> Any:
        if any(map(lacks_values, inputs)):
            self.reject(f"{function.name()} has no meta kernel for its inputs")
        result = function(*args, **kwargs)
        mark(tensors_in([result]) if any(map(_is_marked, inputs)) else ())
        return result

    def _allocate(self, form: Form, device: Any) -> Tensor:
        """Large tensors overlap, so that they don't count against `ulimit -v` either. Their addresses still differ."""
        if not is_large(form._replace(dtype=torch.float32)):
            return form.unwritten(device)
        storage = self._storage(compat.storage_of(form.on("meta")).nbytes())
        return torch.empty(0, dtype=form.dtype, device=device).set_(storage, 0, form.shape, form.strides)

    def _storage(self, size: int) -> Any:
        self._offset += _SPACING
        if self._offset + size > len(self._pages):
            self._pages = mmap.mmap(-1, size + max(size // 2, _SLACK), mmap.MAP_PRIVATE | unwritten.MAP_NORESERVE)
            self._offset = 0
        memory = torch.frombuffer(self._pages, dtype=torch.uint8, count=size, offset=self._offset)
        skip_write(memory)
        return compat.storage_of(memory)

    def _placeholder(self, tensor: Tensor) -> Tensor:
        """Returns the tensor that autograd saves instead of this one. Views of one storage remain so."""
        is_plain = type(tensor) is Tensor and tensor.layout == torch.strided and not tensor.is_nested
        if not (is_plain and _is_marked(tensor) and is_large(tensor)) or lacks_values(tensor):
            return tensor.detach()
        storage = compat.storage_of(tensor)
        if not hasattr(storage, "consim_placeholder"):
            storage.consim_placeholder = self._storage(storage.nbytes())
        place = storage.consim_placeholder, tensor.storage_offset(), tensor.shape, tensor.stride()
        return torch.empty(0, dtype=tensor.dtype, device="cpu").set_(*place)


class _Reads(TorchFunctionMode):
    """Rejects the reads of skipped values that a dispatch mode doesn't see."""

    def __init__(self, skipped: SkippedActivations) -> None:
        super().__init__()
        self._skipped = skipped

    def __torch_function__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        if function in _READERS and any(map(lacks_values, tensors_in(args[_READERS[function] :]))):
            self._skipped.on_decision()
        return function(*args, **(kwargs or {}))
