"""Lists the operators of a training step, whose work determines the simulated compute time.

The list describes the step on the simulated GPU, and doesn't depend on the kernels that the host picks.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import math
from collections.abc import Iterator, Sequence
from types import MethodType
from typing import Any, NamedTuple

import torch
from torch import Tensor, nn

from consim import _engine
from consim._cost import fused_operators
from consim._cost.known_operators import is_limited_by_memory
from consim._torch import compat

Shape = tuple[list[int], int, int]  # sizes, elements, bytes

# Each of these has the arguments of native_batch_norm, or of its backward operator, up to the last tensor that counts.
_BATCH_NORMS = {"aten::cudnn_batch_norm", "aten::miopen_batch_norm", "aten::_native_batch_norm_legit"}
_BATCH_NORMS_BACKWARD = {"aten::cudnn_batch_norm_backward", "aten::miopen_batch_norm_backward"}
# A GPU draws dropout's mask within the kernel that applies it. The others only wrap memory or change metadata.
_FREE = {
    "aten::bernoulli_",
    "aten::_coalesced_",
    "aten::_sparse_coo_tensor_with_dims_and_tensors",
    "aten::from_file",
    "aten::set_",
}

FLOAT32, TF32, HALF = range(3)


class Mode(NamedTuple):
    """How the program runs an operator: the `OperatorMode` of sim/learning/learner/learner.h."""

    precision: int = FLOAT32
    has_autocast: bool = False


@dataclasses.dataclass
class Call:
    """One call of an operator: the `OperatorCall` of models/operator_work.h."""

    name: str
    layer: str
    inputs: list[Shape]
    outputs: list[Shape]
    output_mask: Sequence[bool] = (False, False, False)
    training: bool = True
    scaled: bool = False
    transposed: bool = False
    causal: bool = False
    mode: Mode = Mode()


class Counter(compat.DispatchMode):
    """Records the operators that are called within a ``with`` block, backward passes included.

    Attributes:
        calls: The operators that do work, in order of execution.
        notes: One sentence for each operator whose work is unknown.
        has_autocast: Whether the program chooses the precision of each operator itself.
    """

    def __init__(self, model: nn.Module, has_autocast: bool = False) -> None:
        super().__init__()
        self.has_autocast = has_autocast
        self.calls: list[Call] = []
        self.notes: list[str] = []
        root = type(model).__name__
        self._layers = {_address(p): name.rpartition(".")[0] or root for name, p in model.named_parameters()}
        self._layer_of_node: dict[int, str] = {}  # by autograd's sequence number
        self._layer = "input"
        self._paused = False
        self._in_fused_backward = self._has_run_kernel = False
        self._contexts = contextlib.ExitStack()

    def __enter__(self) -> Counter:
        with contextlib.ExitStack() as contexts:
            contexts.enter_context(fused_operators.intercepted(self._run_fused))
            contexts.enter_context(_without_shortcuts())
            if dynamo := compat.compiler():  # torch.cond compiles even in eager mode
                vars(self)["__torch_dispatch__"] = MethodType(dynamo.disable(type(self).__torch_dispatch__), self)
            super().__enter__()
            self._contexts = contexts.pop_all()
        return self

    def __exit__(self, *error: Any) -> None:
        with self._contexts:
            super().__exit__(*error)

    def __torch_dispatch__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = kwargs or {}
        # Activation checkpointing may recompute its forward pass, with gradients, inside a fused backward operator.
        if self._paused or (self._in_fused_backward and not torch.is_grad_enabled()):
            self._has_run_kernel |= not getattr(function, "is_view", False)
            return function(*args, **kwargs)
        if isinstance(function, compat.Operator) and torch.is_inference_mode_enabled() and not types:
            if compat.is_composite(function):  # autograd, which is off, would have decomposed it
                return self._run_composite(function, args, kwargs)
        result = function(*args, **kwargs)
        self._count(function, args, kwargs, result)
        return result

    def _count(self, function: Any, args: Any, kwargs: Any, result: Any) -> None:
        with self._pause():
            self._record(function, args, kwargs, list(tensors_in((result,))))

    @contextlib.contextmanager
    def _pause(self) -> Iterator[None]:
        before, self._paused = self._paused, True
        try:
            yield
        finally:
            self._paused = before

    def _record(self, function: Any, args: Any, kwargs: Any, outputs: list[Tensor]) -> None:
        inputs = list(tensors_in(args))
        if not isinstance(function, compat.Operator):  # such as torch.cond and flex_attention
            self._note(function.name())
            if outputs:
                self.calls.append(self._call(function.name(), inputs, outputs))
            return
        name = function._schema.name
        if name.startswith("profiler::"):  # they only mark a range, though PyTorch 1.13 returns its handle as a tensor
            return
        call = self._call(name, inputs, outputs)
        if _engine.is_canonical(name) or name in _BATCH_NORMS | _BATCH_NORMS_BACKWARD:
            self.calls.append(_with_options(call, args, kwargs))
        elif name.startswith("aten::native_dropout"):
            self.calls.extend(_unfused_dropout(call))
        elif _does_work(function, inputs, outputs):
            written = outputs or compat.written_arguments(function, args, kwargs)  # some return nothing
            if written:
                self.calls.append(dataclasses.replace(call, outputs=list(map(_shape, written))))
            if not is_limited_by_memory(function):
                self._note(name)

    def _call(self, name: str, inputs: list[Tensor], outputs: list[Tensor]) -> Call:
        self._enter_layer([_address(tensor) for tensor in inputs])
        read: set[tuple[int, int]] = set()
        shapes = []
        for tensor in inputs:
            sizes, elements, size = _shape(tensor)
            place = _address(tensor), _memory(tensor)[0]  # the storages of skipped activations overlap
            shapes.append((sizes, elements, 0 if place in read else size))  # a tensor given twice is read once
            read.add(place)
        return Call(name, self._layer, shapes, list(map(_shape, outputs)), mode=self._mode(name, inputs + outputs))

    def _enter_layer(self, addresses: list[int]) -> None:
        """An operator belongs to the layer whose parameter was read last, and so do those of its backward pass."""
        self._layer = next((self._layers[one] for one in addresses if one in self._layers), self._layer)
        if not (self._layers and compat.NUMBERS_AUTOGRAD_NODES):
            return
        node = compat.running_node()
        if node is None or torch.is_grad_enabled():  # activation checkpointing repeats a forward pass within a node
            self._layer_of_node.setdefault(compat.newest_node(), self._layer)
        else:
            self._layer = self._layer_of_node.get(node, self._layer)

    def _mode(self, name: str, tensors: list[Tensor]) -> Mode:
        is_half = name == "aten::_int_mm" or any(one.is_floating_point() and one.element_size() < 4 for one in tensors)
        return Mode(HALF if is_half else FLOAT32, self.has_autocast)

    def _saved(self, tensors: list[Tensor]) -> list[Any]:
        """Returns objects to keep from a fused operator's forward pass until its backward pass."""
        return []

    def _stands_for(self, copy: Tensor, output: Tensor) -> None:
        """Reports that a GPU would have only one of these two tensors."""

    def _on_error(self, name: str, error: Exception) -> None:
        """Handles an error in describing a fused operator."""
        raise error

    def _note(self, name: str) -> None:
        note = (
            f"the work of the operator {name} is unknown and is counted as one elementwise kernel, so the simulated "
            "compute time may be too short; set cluster.step_time to use a measured time"
        )
        if note not in self.notes:
            self.notes.append(note)

    def _run_composite(self, function: Any, args: Any, kwargs: Any) -> Any:
        super().__enter__()
        try:
            run = self._run_fused if function in fused_operators.operators() else compat.decompose
            return run(function, *args, **kwargs)
        finally:
            super().__exit__(None, None, None)

    def _run_fused(self, operator: Any, *args: Any, **kwargs: Any) -> Any:
        """Records one call, and one for the backward pass, instead of what the host runs for them.

        Autograd runs its nodes in the reverse order of their creation. So the nodes of the operator run after those of
        the copies of its outputs and before those of the aliases of its inputs, whose hooks mark the two ends.
        """
        if self._paused or self not in compat.dispatch_modes():  # another thread's call
            return compat.decompose(operator, *args, **kwargs)
        with self._pause():
            try:
                signature, call, begin = self._describe_fused(operator, args, kwargs)
            except Exception as error:
                result = compat.decompose(operator, *args, **kwargs)  # which rejects invalid arguments in its own words
                self._on_error(operator._schema.name, error)
                return result
            operands = 3 if call.name == fused_operators.ATTENTION else 1
            aliases = [self._alias(one, signature.swapped if i < operands else None) for i, one in enumerate(args)]
            self._has_run_kernel = False
            try:
                result = compat.decompose(operator, *aliases, **kwargs)
            finally:  # checkpointing stops with an exception, and may have kept the result instead of running a kernel
                self.calls.extend([call] * self._has_run_kernel)
            if isinstance(result, Tensor):
                return self._copy(result, signature.swapped, begin)
            return tuple(self._copy(one, None if i else signature.swapped, begin) for i, one in enumerate(result))

    def _describe_fused(self, operator: Any, args: Any, kwargs: Any) -> tuple[fused_operators.Signature, Call, Any]:
        """Returns the signature, the forward call, and the hook that records the backward call."""
        signature, inputs = fused_operators.signature(operator, args, kwargs), list(tensors_in(args))
        call = self._call(operator._schema.name, inputs, [])
        elements = math.prod(signature.output_sizes)
        call.outputs = [(signature.output_sizes, elements, elements * args[0].element_size())]
        call.causal = signature.causal
        backward = dataclasses.replace(call, name=f"{call.name}_backward", output_mask=signature.gradients)
        return signature, call, functools.partial(self._begin_backward, backward, self._saved(inputs))

    def _alias(self, value: Any, swapped: tuple[int, int] | None) -> Any:
        if isinstance(value, (tuple, list)):
            return [self._alias(one, swapped) for one in value]
        if not (isinstance(value, Tensor) and value.requires_grad and torch.is_grad_enabled()):
            return value
        alias = torch.ops.aten.alias(value)
        alias.register_hook(functools.partial(self._end_backward, swapped))
        return alias

    def _copy(self, output: Tensor, swapped: tuple[int, int] | None, begin_backward: Any) -> Tensor:
        copy = fused_operators.arranged(output, swapped)
        self._stands_for(copy, output)
        if copy.requires_grad:  # a view would lose its hook if it were changed in place
            base = copy if copy._base is None else copy._base
            base.register_hook(begin_backward)
        return copy

    def _begin_backward(self, backward: Call, saved: list[Any], gradient: Tensor | None) -> None:
        saved.clear()
        # A backward pass that is itself differentiated is not fused.
        if not self._in_fused_backward and not torch.is_grad_enabled():
            self.calls.append(backward)
            self._layer, self._in_fused_backward = backward.layer, True

    def _end_backward(self, swapped: tuple[int, int] | None, gradient: Tensor | None) -> Tensor | None:
        self._in_fused_backward = False
        with self._pause():
            return None if gradient is None else fused_operators.arranged(gradient, swapped)


def without_counters(calls: list[Call]) -> list[Call]:
    """Drops the operators on single numbers, since an optimizer's step counters stay on the host."""
    return [call for call in calls if any(sizes for sizes, _, _ in call.inputs + call.outputs)]


@contextlib.contextmanager
def _without_shortcuts() -> Iterator[None]:
    """Runs compiled code eagerly, and frozen Transformer layers operator by operator."""
    with contextlib.ExitStack() as contexts:
        contexts.enter_context(compat.eager())
        if mha := getattr(torch.backends, "mha", None):
            contexts.callback(mha.set_fastpath_enabled, mha.get_fastpath_enabled())
            mha.set_fastpath_enabled(False)
        yield


def _with_options(call: Call, args: Any, kwargs: Any) -> Call:
    if call.name in _BATCH_NORMS:
        call.name, call.outputs = "aten::native_batch_norm", call.outputs[:3]
    elif call.name in _BATCH_NORMS_BACKWARD:
        call.name, call.inputs = "aten::native_batch_norm_backward", call.inputs[:7]
    if call.name == "aten::convolution":
        call.transposed = args[6]
    elif call.name == "aten::convolution_backward":
        call.transposed, call.output_mask = args[7], list(args[-1])
    elif call.name == "aten::native_batch_norm":
        call.training = args[-3]
    else:
        call.scaled = kwargs.get("alpha", 1) != 1
    return call


def _unfused_dropout(call: Call) -> list[Call]:
    """CUDA's dropout as the native build and every CPU count it: the mask is scaled, and then applied."""
    x = call.outputs[0]
    product = Call("aten::mul", call.layer, [x, x], [x], mode=call.mode)
    scaling = Call("aten::div_", call.layer, [x], [x], mode=call.mode)
    return [product] if call.name.endswith("backward") else [scaling, product]


def _does_work(function: Any, inputs: list[Tensor], outputs: list[Tensor]) -> bool:
    """Whether an operator costs time. Views, uninitialized memory and transfers between devices are free."""
    schema = function._schema
    if schema.name in _FREE or any(tag.name == "inplace_view" for tag in function.tags):
        return False
    if schema.name.startswith("aten::") and "empty" in schema.name:
        return False
    if any(argument.alias_info and argument.alias_info.is_write for argument in schema.arguments):
        return True
    if not outputs or any(result.alias_info for result in schema.returns):
        return False
    if schema.name == "aten::_to_copy" and inputs[0].device != outputs[0].device:
        return inputs[0].dtype != outputs[0].dtype
    return {_memory(tensor)[0] for tensor in inputs}.isdisjoint(_memory(tensor)[0] for tensor in outputs)


def _address(tensor: Tensor) -> int:
    """Identifies a tensor's first element, or the tensor itself if it has no memory of its own."""
    try:
        return tensor.data_ptr() or id(tensor)
    except RuntimeError:
        return id(tensor)


def _memory(tensor: Tensor) -> tuple[int, float]:
    """The address and the bytes of a tensor's storage. Sparse tensors and some subclasses have none."""
    try:
        storage = compat.storage_of(tensor)
        return storage.data_ptr() or id(tensor), storage.nbytes()
    except RuntimeError:
        return id(tensor), math.inf


def _shape(tensor: Tensor) -> Shape:
    elements, element_size = tensor.numel(), tensor.element_size()
    if tensor.is_nested:
        return [elements], elements, elements * element_size
    if "sparse" in str(tensor.layout):  # with a 64-bit index for each element
        stored = (tensor._values() if tensor.is_sparse else tensor.values()).numel()
        return list(tensor.shape), stored, stored * (element_size + 8)
    return list(tensor.shape), elements, int(min(elements * element_size, _memory(tensor)[1]))


def tensors_in(values: Any, kind: Any = Tensor) -> Iterator[Tensor]:
    """Yields the tensors within nested lists, or the instances of a class that stands for them."""
    for value in values:
        if isinstance(value, kind):
            yield value
        elif isinstance(value, (tuple, list)):
            yield from tensors_in(value, kind)
