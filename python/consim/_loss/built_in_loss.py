"""The loss of the built-in models."""

from __future__ import annotations

import torch
from torch import Tensor
from torch.nn import functional as F


class Loss:
    """The loss of built-in models, with the formulas of models/loss.h. Evaluations report it without smoothing."""

    def __init__(self, label_smoothing: float | None) -> None:
        """`label_smoothing` is None for the squared error."""
        self.label_smoothing = label_smoothing

    def __call__(self, outputs: Tensor, targets: Tensor) -> Tensor:
        outputs = outputs.float()
        if self.label_smoothing is None:
            return F.mse_loss(outputs, targets)
        smoothing = self.label_smoothing if torch.is_grad_enabled() else 0.0
        return F.cross_entropy(outputs.flatten(0, -2), targets.flatten(), label_smoothing=smoothing)
