"""The private interfaces of operators, dispatch keys and modes."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable
from typing import Any

import torch
from torch.utils._python_dispatch import _disable_current_modes  # type: ignore[attr-defined]

from consim.launcher._internals.patching import wrap

has_memory = torch._C._has_storage
without_dispatch_modes = _disable_current_modes
without_function_modes = torch._C.DisableTorchFunction


def operators_with(key: str) -> dict[str, str]:
    """Returns the ATen operators that have a kernel for a dispatch key, as {"sum.dim_IntList": "sum"}."""
    names = [one.removeprefix("aten::") for one in torch._C._dispatch_get_all_op_names() if one.startswith("aten::")]  # type: ignore[attr-defined]
    has_kernel = torch._C._dispatch_has_kernel_for_dispatch_key
    return {one: one.partition(".")[0] for one in names if has_kernel(f"aten::{one}", key)}


def operator(overload: str) -> Any:
    name, _, variant = overload.partition(".")
    return getattr(getattr(torch.ops.aten, name), variant or "default")


def after_cpu_autocast(keys: Any) -> Any:
    return keys.remove(torch._C.DispatchKey.AutocastCPU)  # type: ignore[attr-defined]


def without_cpu_autocast() -> contextlib.AbstractContextManager[Any]:
    keys: Any = torch._C.DispatchKeySet(torch._C.DispatchKey.AutocastCPU)  # type: ignore[attr-defined,call-arg]
    guard: contextlib.AbstractContextManager[Any] = torch._C._ExcludeDispatchKeyGuard(keys)  # type: ignore[attr-defined]
    return guard


def enter_everywhere(mode: Any) -> None:
    """Enters a function mode for good: in this thread, in later ones, and in the hooks of backward passes."""

    def within(original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        with mode:
            return original(*args, **kwargs)

    wrap(threading.Thread, "_bootstrap_inner", within)
    wrap(torch.autograd, "_engine_run_backward", within)  # PyTorch leaves a mode while it handles `backward`
    mode.__enter__()


def leave_modes() -> None:
    """Stops counting operators for good, in a forked child."""
    with contextlib.suppress(RuntimeError):
        while torch._C._len_torch_dispatch_stack():
            torch._C._pop_torch_dispatch_stack(None)  # type: ignore[call-arg]
