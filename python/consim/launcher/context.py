"""The state through which `consim.launch` and the declarations reach the ranks."""

from __future__ import annotations

import contextvars
import dataclasses
import functools
import io
from typing import Any


@dataclasses.dataclass
class Function:
    """The function that `launch` runs, and the pickle of what it has returned in each rank."""

    call: functools.partial[Any]
    returned: dict[int, bytes] = dataclasses.field(default_factory=dict)

    def value_of(self, rank: int) -> Any:
        """Returns a rank's value with its tensors on the CPU, so that this process needs no GPU."""
        import torch

        data = self.returned.get(rank)
        return None if data is None else torch.load(io.BytesIO(data), "cpu", weights_only=False)


launched_function: contextvars.ContextVar[Function | None] = contextvars.ContextVar("function", default=None)
program: Any = None  # the `Program`, in the processes of a launch
is_delegated = False  # whether this process was started by `interpreter`
