"""With `cluster.message_size`, a script's model is a proxy for a larger one, and its messages grow accordingly."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from typing import Any

import torch.distributed as dist
from torch import Tensor

from consim.launcher._internals.patching import wrap_everywhere
from consim.launcher._rank.measured import Declared, size_of

_OBJECT_CALLS = (
    "all_gather_object gather_object broadcast_object_list scatter_object_list send_object_list recv_object_list"
)
_TOO_EARLY = (
    "cluster.message_size doesn't apply to messages before a rank's first backward pass, such as DDP's initial "
    "broadcast, or to a model in FSDP1's flat shards; call consim.declare(model) before them"
)


class Proxy:
    """The factor is the size over that of the declared parameters, or else of those in the first backward pass."""

    def __init__(self, size: int, declared: Declared) -> None:
        self._size, self._declared = size, declared
        self._first_pass = 0  # bytes
        self._sending_objects: set[int] = set()  # the idents of threads
        for name in _OBJECT_CALLS.split() if size else ():
            wrap_everywhere(dist, name, self._with_objects)

    def on_backward(self, leaves: Iterable[Tensor]) -> None:
        if self._size and not self._first_pass:
            self._first_pass = size_of(leaves)

    def factor(self, tensors: Iterable[Tensor], note: Callable[[str], None]) -> float:
        """Returns the factor for a message. Single numbers and pickled objects keep their size."""
        if not self._size or threading.get_ident() in self._sending_objects or all(one.numel() <= 1 for one in tensors):
            return 1.0
        if own := size_of(self._declared.parameters()) or self._first_pass:
            return self._size / own
        note(_TOO_EARLY)
        return 1.0

    def _with_objects(self, original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        is_nested = (thread := threading.get_ident()) in self._sending_objects
        self._sending_objects.add(thread)
        try:
            return original(*args, **kwargs)
        finally:
            if not is_nested:
                self._sending_objects.remove(thread)
