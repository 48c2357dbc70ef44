"""Private interfaces of PyTorch, and differences between its versions."""

from __future__ import annotations

import collections
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor
from torch.multiprocessing.reductions import StorageWeakRef
from torch.utils.hooks import RemovableHandle

VERSION = tuple(map(int, torch.__version__.split(".")[:2]))
HAS_GRADIENT_HOOKS = hasattr(Tensor, "register_post_accumulate_grad_hook")
# No fallback may catch this, or results would depend on the free memory.
OutOfMemory: type[Exception] = getattr(torch, "OutOfMemoryError", MemoryError)

_TENSOR_HOOKS = ("_backward_hooks", "_post_accumulate_grad_hooks")[: 1 + HAS_GRADIENT_HOOKS]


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
    own = vars(optimizer)
    is_extended = own.get("_optimizer_step_pre_hooks") or own.get("_optimizer_step_post_hooks")
    return type(optimizer).__module__.startswith("torch.optim.") and not (is_extended or "step" in own)


def script_numbers(module: Any) -> list[str]:
    """Returns the attributes of a TorchScript module that are numbers."""
    known: Any = getattr(getattr(module, "_concrete_type", None), "get_attributes", dict)()
    return sorted({"training", *(name for name in known if isinstance(getattr(module, name, None), (int, float)))})
