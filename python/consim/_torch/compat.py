"""Private interfaces of PyTorch, and differences between its versions.

Those of vmap are in vmap_rules.py, and those of global settings in torch_state.py. Elsewhere, the package still reads
the private fields of modules (`_parameters`, hooks) and of tensors, and the schemas of operators. networks.py is
an exception, since it must work without the package."""

from __future__ import annotations

import collections
import contextlib
import functools
import sys
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor, nn
from torch.multiprocessing.reductions import StorageWeakRef
from torch.utils.hooks import RemovableHandle

from consim._torch import loading

VERSION = loading.version()
HAS_GRADIENT_HOOKS = hasattr(Tensor, "register_post_accumulate_grad_hook")

try:
    from torch.utils import _python_dispatch

    _DispatchMode = _python_dispatch.TorchDispatchMode
    Operator = torch._ops.OpOverload
    dispatch_modes = _python_dispatch._get_current_dispatch_mode_stack
    has_storage = torch._C._has_storage
    without_function_modes = torch._C.DisableTorchFunction
except (ImportError, AttributeError) as error:
    raise loading.incompatibility(error) from error
_saved_tensor_hooks: Any = getattr(torch._C._autograd, "_top_saved_tensors_default_hooks", None)
SHOWS_AUTOGRAD_MODES = _saved_tensor_hooks is not None

_HOOKS = ("_forward_hooks", "_forward_pre_hooks", "_backward_hooks", "_backward_pre_hooks")
_GLOBAL_HOOKS = tuple(f"_global{name}" for name in _HOOKS)
_TENSOR_HOOKS = ("_backward_hooks", "_post_accumulate_grad_hooks")[: 1 + HAS_GRADIENT_HOOKS]

_sequence_number: Any = getattr(torch.autograd, "_get_sequence_nr", None)
_current_node: Any = getattr(torch._C, "_current_autograd_node", None)
NUMBERS_AUTOGRAD_NODES = _sequence_number is not None and VERSION >= (2, 2)


class DispatchMode(_DispatchMode):
    supports_higher_order_operators = True

    @classmethod
    def _should_skip_dynamo(cls) -> bool:
        """Returns False. Otherwise newer PyTorch spends seconds importing its compiler for __torch_dispatch__."""
        return False


def _require_names() -> None:
    """The package reads these only if they exist, since old versions lack some. So it wouldn't notice a new name."""
    names = {
        nn.Module(): (*_HOOKS, "_compiled_call_impl"),
        nn.modules.module: _GLOBAL_HOOKS,
        Tensor: ("register_post_accumulate_grad_hook",),
        torch.cuda: ("_lazy_seed_tracker",),
        torch.library.Library: ("_destroy",),
        torch.overrides: ("_get_current_function_mode_stack",),
    }
    if missing := [name for owner, its in names.items() for name in its if not hasattr(owner, name)]:
        raise loading.incompatibility(", ".join(missing))


if VERSION >= (2, 8):
    _require_names()


def newest_node() -> int:
    """Returns the sequence number of the autograd node that this thread has created last."""
    return int(_sequence_number()) - 1


def running_node() -> int | None:
    """Returns the sequence number of the autograd node whose backward function is running, if any."""
    node = _current_node()
    return None if node is None else int(node._sequence_nr())


def storage_of(tensor: Any) -> Any:
    return tensor.untyped_storage() if VERSION >= (2, 0) else tensor.storage().untyped()


def weak_memory(row: Tensor) -> Callable[[], Tensor | None]:
    """Returns a function that recovers a flat tensor as long as any view of it exists."""
    weak, dtype, device = StorageWeakRef(storage_of(row)), row.dtype, row.device

    def recover() -> Tensor | None:
        storage = None if weak.expired() else torch.UntypedStorage._new_with_weak_ptr(weak.cdata)
        return None if storage is None else torch.empty(0, dtype=dtype, device=device).set_(storage)

    return recover


def sparse_tensor(indices: Tensor, values: Tensor, shape: torch.Size) -> Tensor:
    """Requires valid indices."""
    options: dict[str, Any] = {"check_invariants": False} if VERSION >= (2, 0) else {}
    return torch.sparse_coo_tensor(indices, values, shape, **options)


def version_of(tensor: Tensor) -> int:
    """Counts the in-place changes, except those through `.data`."""
    return 0 if tensor.is_inference() else tensor._version


def has_hooks(tensor: Any) -> bool:
    return bool(tensor._backward_hooks or (HAS_GRADIENT_HOOKS and tensor._post_accumulate_grad_hooks))


def autograd_state(leaf: Tensor) -> tuple[Any, ...] | None:
    """Returns a tensor's gradient and hooks, or None if it has neither."""
    if not leaf.is_leaf or (leaf.grad is None and not has_hooks(leaf)):
        return None
    return leaf.grad, *(tuple((getattr(leaf, name) or {}).items()) for name in _TENSOR_HOOKS)


def set_autograd_state(leaf: Tensor, state: tuple[Any, ...] | None) -> None:
    leaf.grad, *hooks = state or (None, (), ())
    for name, items in zip(_TENSOR_HOOKS, hooks):
        if (own := getattr(leaf, name)) is not None:
            own.clear()
            own.update(items)
        elif items:
            setattr(leaf, name, collections.OrderedDict(items))


def hook_count(at_least: int = 0) -> int:
    """Returns the key of the next hook, after raising it so that no restored hook is overwritten."""
    if RemovableHandle.next_id < at_least:
        RemovableHandle.next_id = at_least
    return RemovableHandle.next_id


def runs_only_pytorch(optimizer: Any) -> bool:
    """Whether an optimizer's step has none of the user's code, so that it changes nothing but its parameters."""
    if not type(optimizer).__module__.startswith("torch.optim.") or "step" in vars(optimizer):
        return False
    return VERSION < (2, 0) or not (optimizer._optimizer_step_pre_hooks or optimizer._optimizer_step_post_hooks)


def script_numbers(module: Any) -> list[str]:
    """Returns the attributes of a TorchScript module that are numbers."""
    known: Any = getattr(getattr(module, "_concrete_type", None), "get_attributes", dict)()
    return sorted({"training", *(name for name in known if isinstance(getattr(module, name, None), (int, float)))})


def is_compiled(module: nn.Module) -> bool:
    """Whether `torch.compile` has wrapped the module, or compiled it in place."""
    return hasattr(module, "_orig_mod") or getattr(module, "_compiled_call_impl", None) is not None


def global_hooks() -> tuple[Any, ...]:
    """Returns the hooks that apply to all modules, or to all optimizers."""
    variables = vars(nn.modules.module) | vars(sys.modules["torch.optim.optimizer"])
    names = *_GLOBAL_HOOKS, "_global_optimizer_pre_hooks", "_global_optimizer_post_hooks"
    return tuple(hook for name in names for hook in variables.get(name, {}).values())


def is_unmodified(module: nn.Module) -> bool:
    """Whether calling the module runs only its class's own code."""
    own, kind = vars(module), type(module)
    has_hooks = any(map(own.get, _HOOKS)) or any(map(vars(nn.modules.module).get, _GLOBAL_HOOKS))
    return not has_hooks and kind.forward.__module__ == kind.__module__ and "forward" not in own


def is_plain_autograd() -> bool:
    """Whether autocast, transforms and activation checkpointing are all off. Requires `SHOWS_AUTOGRAD_MODES`."""
    return not (
        torch.is_autocast_enabled("cpu")
        or torch._C._are_functorch_transforms_active()
        or torch.autograd.forward_ad._current_level >= 0
        or _saved_tensor_hooks(False)
    )


def autocast_type(device: str) -> torch.dtype | None:
    if hasattr(torch, "get_autocast_dtype"):
        return torch.get_autocast_dtype(device) if torch.is_autocast_enabled(device) else None
    if device == "cpu":
        return torch.get_autocast_cpu_dtype() if torch.is_autocast_cpu_enabled() else None
    return torch.get_autocast_gpu_dtype() if torch.is_autocast_enabled() else None


def decompose(operator: Any, *args: Any, **kwargs: Any) -> Any:
    """Runs PyTorch's implementation of a composite operator."""
    return operator._op_dk(torch._C.DispatchKey.CompositeImplicitAutograd, *args, **kwargs)


def is_composite(operator: Any) -> bool:
    return torch._C._dispatch_has_kernel_for_dispatch_key(operator.name(), "CompositeImplicitAutograd")


def has_subclass(types: Any) -> bool:
    """Whether a tensor subclass, such as DTensor, turns a dispatched call into calls on plain tensors."""
    return bool(types) and any(one.__torch_dispatch__ is not Tensor.__torch_dispatch__ for one in types)


def is_inferring_shapes() -> bool:
    """Whether operators run on fake tensors, as when a DTensor plans its sharding. Requires PyTorch 2.1."""
    return torch._C._get_dispatch_mode(torch._C._TorchDispatchModeKey.FAKE) is not None


def fake_tensors() -> Any:
    """Returns a mode in which new tensors have a device but no memory. Requires PyTorch 2.1."""
    from torch._subclasses.fake_tensor import FakeTensorMode

    return FakeTensorMode(allow_fallback_kernels=False)


def is_checkpointing() -> bool:
    """Whether hooks decide what autograd saves. Requires `SHOWS_AUTOGRAD_MODES`."""
    return bool(_saved_tensor_hooks(False))


@functools.cache
def _written(operator: Any) -> list[tuple[int, Any]]:
    return [(i, one) for i, one in enumerate(operator._schema.arguments) if one.alias_info and one.alias_info.is_write]


def written_arguments(operator: Any, args: Any, kwargs: Any) -> list[Tensor]:
    """Returns the tensors that a call changes in place, according to the operator's schema."""
    given = [args[i] if i < len(args) else kwargs.get(one.name) for i, one in _written(operator)]
    listed = [one if isinstance(one, (list, tuple)) else [one] for one in given]
    return [one for ones in listed for one in ones if isinstance(one, Tensor)]


def aliased_argument(operator: Any, result: Any, args: Any, kwargs: Any) -> Any:
    """Returns the argument that an in-place operator returns as this result of its schema."""
    i, one = next(pair for pair in _written(operator) if pair[1].alias_info.before_set == result.alias_info.before_set)
    return args[i] if i < len(args) else kwargs[one.name]


def unregister(library: Any) -> None:
    if hasattr(library, "_destroy"):
        library._destroy()


def has_memory(tensor: Tensor) -> bool:
    return bool(torch._C._has_storage(tensor) and tensor.data_ptr() != 0)


def generated_functions(name: str) -> list[Any]:
    """Returns the Python functions and methods that PyTorch has generated for an operator."""
    owners = torch._C._VariableFunctions, torch._C._nn, torch._C.TensorBase
    return [function for one in owners if callable(function := getattr(one, name, None))]


def foreach(name: str) -> Any:
    """Returns the form of an operator that takes lists of tensors."""
    return getattr(torch, f"_foreach_{name}")


def compiler() -> Any:
    """Returns TorchDynamo, or None if it isn't loaded, so that nothing can have been compiled."""
    return sys.modules.get("torch._dynamo")


def eager() -> contextlib.AbstractContextManager[Any]:
    """Turns off torch.compile, which could take minutes for a single batch."""
    stance = getattr(getattr(torch, "compiler", None), "set_stance", None)
    return stance("force_eager") if stance and compiler() else contextlib.nullcontext()
