"""Makes the model of a seed, if `model=` is a function."""

from __future__ import annotations

import inspect
from typing import Any

import torch
from torch import nn

from consim import _engine
from consim._torch import torch_state
from consim.context import Context, Params, keyword


def is_factory(model: Any) -> bool:
    return callable(model) and not isinstance(model, nn.Module)


def make(factory: Any, seed: int, params: Params) -> nn.Module:
    """Calls the function after seeding PyTorch, NumPy and Python. Restores their generators afterwards."""
    context = keyword(factory, 0, value=Context(params))
    try:
        inspect.signature(factory).bind(**context)
    except TypeError as error:
        found = f"the class {factory.__name__}" if isinstance(factory, type) else "a function"
        raise _engine.InputError(
            f"model: found {found} ({error}); expected a torch.nn.Module, or a function without arguments "
            "that returns one, such as lambda: Net(10)"
        ) from None
    with torch_state.state.kept(), torch_state.seeded(seed), torch.inference_mode(False):
        torch.manual_seed(seed)  # for weights that are drawn on a GPU
        model = factory(**context)
    if not isinstance(model, nn.Module):
        raise _engine.InputError(f"model: it returned {type(model).__name__}; expected a torch.nn.Module")
    return model
