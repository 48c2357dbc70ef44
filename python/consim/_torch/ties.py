"""Finds the tensors that a model has under several names."""

from __future__ import annotations

from torch import Tensor, nn


def aliases(model: nn.Module) -> list[tuple[str, str]]:
    """Returns each later name of a trained parameter or a buffer, paired with its first name."""
    first: dict[Tensor, str] = {}
    pairs = []
    for prefix, module in model.named_modules(remove_duplicate=False):
        trained = [(key, one) for key, one in module._parameters.items() if one is not None and one.requires_grad]
        buffers = [(key, one) for key, one in module._buffers.items() if one is not None]
        for key, tensor in [*trained, *buffers]:
            name = f"{prefix}.{key}" if prefix else key
            pairs.append((name, first.setdefault(tensor, name)))
    return [(name, known) for name, known in pairs if name != known]
