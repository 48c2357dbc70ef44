"""A progress bar, in a terminal or a notebook."""

from __future__ import annotations

import contextlib
import sys
from typing import Any


class Bar(contextlib.AbstractContextManager["Bar"]):
    """Shows the progress of a run or a sweep. Each pilot run gets its own bar."""

    def __init__(self, wanted: bool, **style: Any) -> None:
        """`style` has arguments for tqdm."""
        self._style = {"unit": "step", "delay": 2, **style}
        self.bar: Any = None
        self.show = self._show if wanted and (sys.stderr.isatty() or "ipykernel" in sys.modules) else None

    def _show(self, done: int, steps: int) -> None:
        if self.bar is None or self.bar.total != steps or done < self.bar.n:
            from tqdm.auto import tqdm

            self.close()
            self.bar = tqdm(total=steps, **self._style)
        self.bar.update(done - self.bar.n)

    def close(self) -> None:
        if self.bar is not None:
            self.bar.close()

    def __exit__(self, *_: object) -> None:
        self.close()
