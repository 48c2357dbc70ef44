"""Makes a model's code behave under `torch.vmap` as it does for one node. This file has the private interfaces."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

import torch
from torch import Tensor
from torch.nn import functional as F

from consim._torch.compat import autocast_type
from consim._torch.nested import each

_functorch: Any = getattr(torch._C, "_functorch", None)


class Unsupported(Exception):
    """The model does something that differs under vmap."""


class AsOneNode(torch.overrides.TorchFunctionMode):
    """Corrects or rejects what vmap would silently treat differently from a single node."""

    error: Exception | None = None  # if the model catches it, all nodes take the branch that one of them needed

    def __torch_function__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        try:
            return self._call(function, *_autocast(function, args, dict(kwargs or {})))
        except Exception as error:
            self.error = error
            raise

    def _call(self, function: Any, args: Any, kwargs: dict[str, Any]) -> Any:
        if function in _RULES and (result := _RULES[function](*args, **kwargs)) is not None:
            return result
        if kwargs.get("memory_format") == torch.channels_last:
            kwargs["memory_format"] = torch.contiguous_format
        if getattr(function, "__name__", "") in ("__get__", "__set__") and _functorch.is_batchedtensor(args[0]):
            name = function.__self__.__name__
            if name in ("data", "grad", "grad_fn") or function.__name__ == "__set__":
                raise Unsupported(f"a step uses Tensor.{name}")
            if name in ("requires_grad", "is_leaf"):
                return function(_functorch.get_unwrapped(args[0]))
        return function(*args, **kwargs)


def _autocast(function: Any, args: Any, kwargs: dict[str, Any]) -> tuple[Any, dict[str, Any]]:
    """Casts the arguments of the layers and losses that vmap decomposes before autocast sees them."""
    is_loss = getattr(function, "__name__", "").endswith(("_loss", "cross_entropy", "_with_logits", "kl_div"))
    if not (is_loss or function in (F.linear, F.conv1d, F.conv2d, F.conv3d)):
        return args, kwargs

    def cast(tensor: Tensor) -> Tensor:
        dtype = autocast_type(tensor.device.type)
        return (
            tensor.to(torch.float32 if is_loss else dtype)
            if tensor.dtype in (dtype, torch.float32) and dtype
            else tensor
        )

    return each(args, cast), each(kwargs, cast)


def _embedding(indices: Tensor, weight: Tensor, padding_idx: int | None, norm_type: float, **options: Any) -> Tensor:
    """vmap concatenates the nodes' tables, where an invalid index would read another node's, and only one is padded."""
    if any(options.values()):
        raise Unsupported("an embedding has max_norm, scale_grad_by_freq or sparse")
    is_valid = (indices >= 0) & (indices < len(weight))
    found = F.embedding(torch.where(is_valid, indices.long(), 2**40), weight)
    if padding_idx is None:
        return found
    return torch.where((indices == padding_idx % len(weight))[..., None], found.detach(), found)


def _batch_norm(x: Tensor, mean: Any, variance: Any, weight: Any, bias: Any, **options: Any) -> Tensor | None:
    """Normalizes the channels of all nodes in one kernel. vmap would apply the weight and the bias separately."""
    vectors = [_unbatched(one, 0) for one in (mean, variance, weight, bias)]
    whole = _unbatched(x, 1)
    flat = [one.flatten() for k, one in enumerate(vectors) if one is not None and (k > 1 or one.is_contiguous())]
    if whole is None or len(flat) < len(vectors):  # the statistics are updated in place
        return None
    y = F.batch_norm(whole.flatten(1, 2), flat[0], flat[1], flat[2], flat[3], **options)
    # After an in-place ReLU on an ordinary view, the backward pass would make copies.
    result: Tensor = _functorch._add_batch_dim(torch.ops.aten._unsafe_view(y, whole.shape), 1, 1)
    return result


def _add_in_place(x: Tensor, other: Any, **options: Any) -> Tensor | None:
    """vmap would add a residual through a permuted view, whose backward pass makes copies."""
    if not (_is_batched(x) and _is_batched(other) and x.shape == other.shape):
        return None
    _functorch.get_unwrapped(x).add_(_unbatched(other, _functorch.maybe_get_bdim(x)), **options)
    return x


def _relu(x: Tensor, inplace: bool) -> Tensor | None:
    """Avoids such a view too."""
    if not (inplace and _is_batched(x)):
        return None
    _functorch.get_unwrapped(x).relu_()
    return x


# Each returns None to leave a call to vmap.
_RULES: dict[Any, Any] = {F.embedding: _embedding, F.batch_norm: _batch_norm, Tensor.add_: _add_in_place, F.relu: _relu}


def _is_batched(value: Any) -> bool:
    """Whether a value has an entry for each node, and the model isn't within a transform of its own."""
    return isinstance(value, Tensor) and _functorch.maybe_get_level(value) == _functorch.current_level() == 1


def _unbatched(tensor: Tensor | None, dimension: int) -> Tensor | None:
    """Returns the values of all nodes along this dimension, or None if the tensor isn't batched."""
    if not _is_batched(tensor):
        return None
    values: Tensor = _functorch.get_unwrapped(tensor)
    return values.movedim(at, dimension) if (at := _functorch.maybe_get_bdim(tensor)) != dimension else values


@contextlib.contextmanager
def without_fallback_warning() -> Iterator[None]:
    """vmap loops over the nodes for an operator that it has no rule for, which is correct."""
    _functorch._set_vmap_fallback_warning_enabled(False)
    try:
        yield
    finally:
        _functorch._set_vmap_fallback_warning_enabled(True)
