"""A progress bar, in a terminal or a notebook."""

from __future__ import annotations

import contextlib
import sys
import time
from typing import Any

_LOG_SECONDS = 60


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


class Headline(contextlib.AbstractContextManager["Headline"]):
    """Shows the progress of a job of many sweeps as one bar. A log gets a line at most once a minute instead."""

    def __init__(self, wanted: bool, title: str) -> None:
        self._bar = Bar(wanted, desc=title, leave=False, miniters=0, bar_format="{l_bar}{bar:20}| {elapsed}{postfix}")
        self._wanted, self._title, self._logged = wanted, title, time.monotonic()
        self._fraction, self._state = 0.0, ""

    def set(self, fraction: float, state: str) -> None:
        self._fraction, self._state = fraction, state
        self.show()

    def show(self) -> None:
        if self._bar.show:
            if self._bar.bar is not None:
                self._bar.bar.set_postfix_str(self._state, refresh=False)
            self._bar.show(round(1000 * self._fraction), 1000)
        elif self._wanted and time.monotonic() - self._logged >= _LOG_SECONDS:
            self._logged = time.monotonic()
            sys.stderr.write(f"consim.{self._title}: {100 * self._fraction:.0f} %, {self._state}\n")

    def __exit__(self, *_: object) -> None:
        self._bar.close()
