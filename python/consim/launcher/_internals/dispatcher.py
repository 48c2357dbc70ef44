"""The private interfaces of operators, dispatch keys and modes."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable
from typing import Any

import torch
from torch.utils._python_dispatch import _disable_current_modes

from consim._torch import compat
from consim.launcher._internals.patching import wrap

without_dispatch_modes = _disable_current_modes
without_function_modes = torch._C.DisableTorchFunction
_of_thread = threading.local()


def operators_with(key: str) -> dict[str, str]:
    """Returns the ATen operators that have a kernel for a dispatch key, as {"sum.dim_IntList": "sum"}."""
    names = [one.removeprefix("aten::") for one in torch._C._dispatch_get_all_op_names() if one.startswith("aten::")]
    has_kernel = torch._C._dispatch_has_kernel_for_dispatch_key
    return {one: one.partition(".")[0] for one in names if has_kernel(f"aten::{one}", key)}


def operator(overload: str) -> Any:
    name, _, variant = overload.removeprefix("aten::").partition(".")
    return getattr(getattr(torch.ops.aten, name), variant or "default")


def has_kernel(name: str, key: str) -> bool:
    """Whether an operator such as "aten::sum.dim_IntList" exists, and has a kernel of its own for a dispatch key."""
    return bool(torch._C._dispatch_has_kernel(name) and torch._C._dispatch_has_kernel_for_dispatch_key(name, key))


def is_only_on_cuda(name: str) -> bool:
    """Whether an operator has a CUDA kernel, and neither a CPU kernel nor a composite one."""
    return has_kernel(name, "CUDA") and not torch._C._dispatch_has_computed_kernel_for_dispatch_key(name, "CPU")


def has_python_kernel(name: str, key: str) -> bool:
    return f"{name.replace('::', '/')}/{key}" in torch.library._impls


def cpu_kernel(name: str) -> Callable[..., Any] | None:
    """Returns an operator's current CPU kernel, which takes its arguments by name. PyTorch 2.8 doesn't offer it."""
    if not hasattr(torch.library, "get_kernel"):
        return None
    kernel, keys = torch.library.get_kernel(name, "CPU"), _keys("CPU")
    positional = [one.name for one in operator(name)._schema.arguments if not one.kwarg_only]
    return lambda **given: kernel.call_boxed(keys, *[given.pop(one) for one in positional], **given)


def call_cuda_kernel(overload: Any, /, *args: Any, **kwargs: Any) -> Any:
    return overload.redispatch(_keys("CUDA"), *args, **kwargs)


def named_arguments(overload: Any, args: Any, kwargs: Any) -> dict[str, Any]:
    """Returns all arguments of a call in the order of the operator's schema, with the defaults that it has left out."""
    arguments = enumerate(overload._schema.arguments)
    return {one.name: args[i] if i < len(args) else kwargs.get(one.name, one.default_value) for i, one in arguments}


def result_names(overload: Any) -> list[str]:
    return [one.name for one in overload._schema.returns]


def _keys(name: str) -> Any:
    return torch._C.DispatchKeySet(getattr(torch._C.DispatchKey, name))


def after_cpu_autocast(keys: Any) -> Any:
    return keys.remove(torch._C.DispatchKey.AutocastCPU)


def without_cpu_autocast() -> contextlib.AbstractContextManager[Any]:
    keys = _keys("AutocastCPU")
    guard: contextlib.AbstractContextManager[Any] = torch._C._ExcludeDispatchKeyGuard(keys)
    return guard


def enter_everywhere(mode: Any) -> None:
    """Enters a function mode for good: in this thread, in later ones, and in the hooks of backward passes."""

    def within(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        with mode:
            return original(*args, **kwargs)

    wrap(threading.Thread, "_bootstrap_inner", within)
    wrap(torch.autograd, "_engine_run_backward", within)  # PyTorch leaves a mode while it handles `backward`
    mode.__enter__()


def enter_modes(modes: list[Any]) -> None:
    """Enters dispatch modes in this thread for good, which another thread may have entered too."""
    # PyTorch 2.8 corrupts memory if it pops a mode to which only the stack refers.
    _of_thread.modes = [*getattr(_of_thread, "modes", ()), *modes]
    for mode in modes:
        torch._C._push_on_torch_dispatch_stack(mode)


class Observer(compat.DispatchMode):
    """Sees the operators on plain tensors after they have run."""

    def enter(self) -> None:
        """Enters the mode in this thread for good, unless it has. It goes below those that may still be left."""
        if self not in getattr(_of_thread, "modes", ()):
            with without_dispatch_modes():
                enter_modes([self])

    def observe(self, function: Any, args: Any, kwargs: Any, outputs: Any) -> None:
        """`outputs` holds the operator's results, and the arguments that it has changed."""

    def __torch_dispatch__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        is_real, kwargs = not compat.is_inferring_shapes(), kwargs or {}
        if is_real and compat.has_subclass(types):
            return NotImplemented
        result = function(*args, **kwargs)
        if is_real and isinstance(function, compat.Operator):
            self.observe(function, args, kwargs, (result, compat.written_arguments(function, args, kwargs)))
        return result


def leave_modes() -> None:
    """Stops counting operators for good, in a forked child or at the end of a thread."""
    with contextlib.suppress(RuntimeError):
        while torch._C._len_torch_dispatch_stack():
            torch._C._pop_torch_dispatch_stack(None)
