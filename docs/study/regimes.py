"""Prints the tables of the two regimes in docs/study.md, and draws their figure. Requires matplotlib.

The folder has the file study.json of each `consim study` as IMAGES.json, named after the number of training images.
"""

import argparse
import json
import pathlib
from typing import Any

import matplotlib
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import FormatStrFormatter, LogLocator, NullFormatter

Study = dict[str, Any]  # docs/json.md describes the keys
STYLES = (("#0072b2", "o"), ("#d55e00", "s"))
TITLES = ("Phase 0: before the first decay", "Phase 1: between the decays", "Phase 2: after the second decay")


def read_studies(folder: pathlib.Path) -> dict[str, Study]:
    """Returns the studies by label, starting with the largest training set."""
    paths = sorted(folder.glob("[0-9]*.json"), key=lambda path: -int(path.stem))
    if len(paths) != len(STYLES):
        raise SystemExit(f"{folder} must have two studies, such as 1280.json and 25600.json")
    return {f"{int(path.stem):,} images": json.loads(path.read_text(encoding="utf-8")) for path in paths}


def markdown(study: Study) -> str:
    """Returns the study's table, without the controlled arms of the later phases."""
    header, *rows = (row for row in study["table"] if not row[0].startswith(("phase 1, 1/", "phase 2, 1/")))
    lines = [f"| {' | '.join(row)} |" for row in [header, *rows]]
    return "\n".join([lines[0], "|---|" + "---:|" * (len(header) - 1), *lines[1:]])


def draw_phase(axes: Axes, studies: dict[str, Study], phase: int) -> None:
    axes.axhline(0, color="0.4", linewidth=0.8)
    for (label, study), (color, marker) in zip(studies.items(), STYLES):
        arms = [arm for arm in study["arms"] if arm["phase"] == phase]
        distance, mean, low, high = ([arm[key] for arm in arms] for key in ("distance", "difference", "low", "high"))
        errors = [[100 * abs(end - middle) for end, middle in zip(ends, mean)] for ends in (low, high)]
        axes.errorbar(distance, [100 * one for one in mean], errors, color=color, marker=marker, ms=4, label=label)
        axes.axvline(study["phases"][phase]["critical_distance"], color=color, linestyle="--", linewidth=0.9)
    axes.set(title=TITLES[phase], xlabel="largest consensus distance", xscale="log")
    axes.xaxis.set_major_locator(LogLocator(subs=(1, 2, 5)))
    axes.xaxis.set_major_formatter(FormatStrFormatter("%g"))
    axes.xaxis.set_minor_formatter(NullFormatter())


def draw(studies: dict[str, Study], path: pathlib.Path) -> None:
    figure = Figure(figsize=(9, 3.2), layout="constrained")
    panels = figure.subplots(1, len(TITLES), sharey=True)
    for phase, axes in enumerate(panels):
        draw_phase(axes, studies, phase)
    panels[0].set_ylabel("test accuracy − all-reduce [points]")
    handles, _ = panels[0].get_legend_handles_labels()
    handles += panels[-1].plot([], [], color="0.4", linestyle="--", linewidth=0.9, label="estimated critical distance")
    panels[-1].legend(handles=handles, loc="lower right", framealpha=1, edgecolor="none")
    figure.savefig(path, metadata={"Date": None})


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("studies", type=pathlib.Path, help="folder of the JSON files")
    parser.add_argument("figure", type=pathlib.Path, help="SVG, PDF or PNG file to write")
    options = parser.parse_args()
    found = read_studies(options.studies)
    print("\n\n".join(f"{label}:\n\n{markdown(study)}" for label, study in found.items()))
    style = {"axes.spines.top": False, "axes.spines.right": False, "axes.titlesize": 10, "svg.hashsalt": "consim"}
    with matplotlib.rc_context(style):
        draw(found, options.figure)
