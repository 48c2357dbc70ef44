"""Mixed precision in the forward pass: from `workload.precision`, or from a `torch.autocast` around the run."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import Any

import torch

from consim import _engine
from consim._torch import compat, torch_state

_TYPES = {"bfloat16": torch.bfloat16, "float16": torch.float16}


class Precision:
    """Applies mixed precision in all workers. Autocast is thread-local, so this copies the caller's setting.

    Attributes:
        loss_scales: The factors on the loss to try, until the gradient is finite. float16 needs them, since
            it rounds small gradients to 0.
        tolerance: The relative difference between two losses that rounding can explain.
    """

    def __init__(self, name: str, device: torch.device, note: Callable[[str], None]) -> None:
        self._device = device.type
        self._around = compat.autocast_type(device.type)
        self.has_autocast = self._around is not None
        self._type = _TYPES.get(name, self._around)
        self.loss_scales = [1024.0 / 4**k for k in range(6)] if self._type == torch.float16 else [1.0]
        self.is_float32 = self._type is None
        self.tolerance = 3e-2 if self._type is not None or name == "tf32" else 1e-4
        if name in ("tf32", "float16") and device.type == "cpu":
            raise _engine.InputError(f'workload.precision: "{name}" needs a GPU; expected "float32" or "bfloat16"')
        if name == "tf32":
            torch_state.state.allow_tf32()
        if self._around not in (None, self._type):
            note(f'workload.precision = "{name}" replaces the torch.autocast around the run')

    def step(self) -> contextlib.ExitStack:
        """Resets PyTorch's modes for a `with` block, since the engine may run a step in the caller's thread."""
        modes = contextlib.ExitStack()
        if torch.is_inference_mode_enabled():
            modes.enter_context(torch.inference_mode(False))
        if self._around is not None:
            modes.enter_context(torch.autocast(self._device, enabled=False))
        if not torch.is_grad_enabled():
            modes.enter_context(torch.enable_grad())
        torch.clear_autocast_cache()  # it holds casts of earlier parameters
        return modes

    def forward(self, is_counted: bool = False) -> contextlib.AbstractContextManager[Any]:
        """Returns the autocast context. Work is counted in float32, since device profiles model lower precision."""
        dtype = self._around if is_counted else self._type
        return contextlib.nullcontext() if dtype is None else torch.autocast(self._device, dtype)
