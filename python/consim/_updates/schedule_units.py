"""Recognizes, from its learning rates alone, a schedule that counts epochs or rounds although it advances in steps.

Such a schedule is over long before the run. Afterwards its rate vanishes, stays constant, climbs back or repeats."""

from __future__ import annotations

from collections.abc import Sequence

import numpy

ADVICE = "a scheduler advances in every step, so convert its epochs to steps, and likewise its rounds"


def note_on(rates: Sequence[float], units: Sequence[int]) -> str:
    """Returns a note if the schedule is too short for the run, or else "".

    Args:
        rates: The learning rate of each step.
        units: The numbers of steps in an epoch and in a round. A cycle of whole units was given in steps.
    """
    symptom = _symptom(numpy.array(rates, float), [one for one in units if one > 1])
    return symptom and f"scheduler: the learning rate {symptom}; {ADVICE}"


def _symptom(rates: numpy.ndarray, units: list[int]) -> str:
    steps, changes = len(rates), numpy.diff(rates)
    if rates[steps // 2 :].max() < 5e-4 * rates.max():
        return "is almost 0 in the second half of the run"
    moves = numpy.flatnonzero(abs(changes) > 1e-12 * abs(rates[1:])) + 1  # the steps with a new rate
    falls = changes[moves - 1] < 0
    if not falls.any():  # a warm-up may have any length
        return ""
    if moves[-1] <= steps / 4:
        return f"stays at {rates[-1]:.3g} from step {moves[-1]} of {steps} on"
    stretches = numpy.split(moves, numpy.flatnonzero(falls[1:] != falls[:-1]) + 1)  # rising and falling in turn
    none = [moves[:0]]
    warmup, decay, rise = ((none if falls[0] else []) + stretches + none)[:3]
    if len(rise) == 0:
        return ""
    end = int(decay[-1])
    # A formula that is evaluated past its end retraces its decay. A restart or a cycle repeats its warm-up instead.
    if end <= steps / 2 and len(warmup) < len(decay) and len(rise) >= min(len(decay), steps - 1 - end):
        return f"reaches its minimum in step {end} of {steps}, and then rises again"
    cycle = end + 1 if len(rise) > len(warmup) else end
    if any(cycle <= steps / max(one, 8) for one in units) and all(cycle % one for one in units):
        return f"starts a new cycle after {cycle} of {steps} steps"
    return ""
