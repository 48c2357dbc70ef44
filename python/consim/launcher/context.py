"""The state through which `consim.launch` and `consim.log` reach the ranks."""

from __future__ import annotations

import contextvars
import dataclasses
import functools
from collections.abc import Callable, Mapping
from typing import Any


@dataclasses.dataclass
class Function:
    """The function that `launch` runs, and what it has returned in each rank."""

    call: functools.partial[Any]
    returned: dict[int, Any] = dataclasses.field(default_factory=dict)


launched_function: contextvars.ContextVar[Function | None] = contextvars.ContextVar("function", default=None)
log_handler: Callable[[Mapping[str, Any]], None] | None = None  # set in the processes of a launched program
