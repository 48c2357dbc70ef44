"""The error for an operator, or a use of one, that has no CPU version."""

from __future__ import annotations

from consim.launcher._internals.driver import refusal


def unsupported(what: str, way_out: str) -> NotImplementedError:
    return refusal(f"consim doesn't simulate {what} on a host without a GPU; {way_out}, or run on a GPU")
