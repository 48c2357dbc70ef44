"""Renders a result in a notebook: a short summary, and its accuracy or loss curve."""

from __future__ import annotations

import html
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from consim import _engine

if TYPE_CHECKING:
    import pandas

WIDTH, HEIGHT = 320, 120  # size of the curve in pixels


def summary(
    status: str,
    attributes: Mapping[str, Any],
    evaluations: pandas.DataFrame,
    metrics: Sequence[str] = (),
    notes: Sequence[str] = (),
) -> str:
    rows = {"status": status}
    if attributes.get("reason"):
        rows["reason"] = attributes["reason"]
    rows["steps"] = f"{attributes['steps_done']}"
    rows["simulated time"] = f"{attributes['simulated_seconds']:.4g} s"
    score = next((name for name in ("test_accuracy", "test_loss") if evaluations[name].notna().any()), None)
    curve = ""
    if score is not None:
        seen = evaluations[evaluations[score].notna()]
        label = score.replace("_", " ")
        rows[label] = f"{seen[score].iloc[-1]:.4g}"
        curve = _curve(seen.simulated_time.tolist(), seen[score].tolist(), label)
    lines = list(rows.items())
    for name in metrics:
        column = name if name in evaluations and name not in _engine.columns["evaluations"] else f"test_{name}"
        lines += [(column, f"{value:.4g}") for value in evaluations[column].dropna().tail(1)]
    lines += [("note", note) for note in notes]
    cells = "".join(f"<tr><th>{html.escape(key)}</th><td>{html.escape(str(text))}</td></tr>" for key, text in lines)
    return f'<div style="display: flex; gap: 2em; align-items: center"><table>{cells}</table>{curve}</div>'


def _curve(x: list[float], y: list[float], label: str) -> str:
    """Draws y over simulated time as SVG, in the color of the text so that it also suits dark themes."""
    if len(x) < 2 or x[-1] <= x[0]:
        return ""
    low, high = min(y), max(y)
    span = high - low or 1
    places = [((a - x[0]) / (x[-1] - x[0]) * WIDTH, (high - b) / span * HEIGHT) for a, b in zip(x, y)]
    points = " ".join(f"{a:.1f},{b:.1f}" for a, b in places)
    text = 'font-size="11" fill="currentColor"'
    return (
        f'<svg width="{WIDTH + 60}" height="{HEIGHT + 40}" viewBox="-50 -10 {WIDTH + 60} {HEIGHT + 40}" role="img">'
        f"<title>{html.escape(label)} over simulated time</title>"
        f'<polyline points="{points}" fill="none" stroke="currentColor" stroke-width="1.5"/>'
        f'<line x1="0" y1="{HEIGHT}" x2="{WIDTH}" y2="{HEIGHT}" stroke="currentColor" stroke-width="0.5"/>'
        f'<text x="-6" y="4" text-anchor="end" {text}>{high:.3g}</text>'
        f'<text x="-6" y="{HEIGHT}" text-anchor="end" {text}>{low:.3g}</text>'
        f'<text x="{WIDTH}" y="{HEIGHT + 16}" text-anchor="end" {text}>{x[-1]:.3g} s</text>'
        f'<text x="0" y="{HEIGHT + 16}" {text}>{html.escape(label)}</text></svg>'
    )
