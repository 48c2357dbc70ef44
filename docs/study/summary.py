"""Prints the tables of ResNet-20 in docs/study.md. Requires h5py.

A run consists of the results NAME-1.h5, NAME-2.h5 and NAME-3.h5, one for each phase. The first phase may have several
parts, such as NAME-1a.h5 and NAME-1b.h5. NAME-3.json is the output of `consim evaluate NAME-3.h5 --sharpness --json`.
The last part of the first phase has such a file too, made with `--recompute-batch-norm` instead of `--sharpness`.
"""

import argparse
import contextlib
import itertools
import json
import pathlib
from typing import NamedTuple

import h5py

LABELS = {"all-reduce": "all-reduce", "clipped": "clipped", "ring": "ring", "control": "control at 1/4"}
EPOCHS = 300


class Run(NamedTuple):
    parts: list[pathlib.Path]
    first_phase: list[pathlib.Path]  # the parts before the first learning rate decay


def value(path: pathlib.Path, column: str, row: int = -1) -> float:
    with h5py.File(path, "r") as file:
        if file.attrs["status"] != b"complete":
            raise SystemExit(f"{path} isn't complete")
        return float(file[column][row])


def total(parts: list[pathlib.Path], column: str) -> float:
    return sum(value(path, column) for path in parts)


def is_same_model(loss: float, other_loss: float) -> bool:
    """The same model has the same loss up to float32 rounding. Other stored evaluations differ by over 1e-4."""
    return abs(loss / other_loss - 1) <= 1e-5


def read_run(folder: pathlib.Path, name: str) -> Run:
    run = Run(sorted(folder.glob(f"{name}-*.h5")), sorted(folder.glob(f"{name}-1*.h5")))
    for before, path in itertools.pairwise(run.parts):
        if not is_same_model(value(path, "evaluations/test_loss", 0), value(before, "evaluations/test_loss")):
            raise SystemExit(f"{path} doesn't start from the model of the part before it; is a part missing?")
    if (epochs := total(run.parts, "evaluations/epoch")) != EPOCHS:
        raise SystemExit(f"the results {name}-*.h5 have {epochs:g} epochs instead of {EPOCHS}; is a part missing?")
    return run


def dead_channels(path: pathlib.Path) -> str:
    """Counts the batch-norm scales below 1 % of the largest in their layer."""
    with h5py.File(path, "r") as file:
        model = file["model"]
        scales = [abs(model[name.replace("running_var", "weight")][:]) for name in model if "running_var" in name]
    return f"{sum((layer < layer.max() / 100).sum() for layer in scales)} of {sum(map(len, scales))}"


def read_scores(result: pathlib.Path, flag: str) -> dict[str, float]:
    """Reads what `consim evaluate` has printed for a result with `--sharpness` or `--recompute-batch-norm`."""
    path = result.with_suffix(".json")
    with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
        scores = dict(json.loads(path.read_text()))
        is_same = is_same_model(scores["test_loss"], value(result, "evaluations/test_loss"))
        has_flag = (is_same and scores["hessian_trace"] is not None) if flag == "--sharpness" else not is_same
        if has_flag and pathlib.Path(scores["result"]).name == result.name:
            return scores
    raise SystemExit(f"{path} must hold the output of `consim evaluate {result} {flag} --json`")


def percent(path: pathlib.Path, column: str) -> str:
    return f"{100 * value(path, f'evaluations/{column}'):.2f}"


def final_model(run: Run) -> dict[str, str]:
    last = run.parts[-1]
    sharpness = read_scores(last, "--sharpness")
    return {
        "Test accuracy [%]": percent(last, "test_accuracy"),
        "Training accuracy [%]": percent(last, "train_accuracy"),
        "Generalization gap [points]": percent(last, "generalization_gap"),
        "Test loss": f"{value(last, 'evaluations/test_loss'):.3f}",
        "Training loss": f"{value(last, 'evaluations/train_loss'):.3f}",
        "Largest eigenvalue of the Hessian": f"{sharpness['hessian_eigenvalue']:.0f}",
        "Trace of the Hessian": f"{sharpness['hessian_trace']:.0f} ± {sharpness['hessian_trace_error']:.0f}",
        "Dead channels": dead_channels(last),
    }


def first_decay(run: Run) -> dict[str, str]:
    last = run.first_phase[-1]
    recomputed = read_scores(last, "--recompute-batch-norm")
    return {
        "Averaged model, recomputed batch-norm statistics": f"{100 * recomputed['test_accuracy']:.2f}",
        "Averaged model, running statistics": percent(last, "test_accuracy"),
        "Local models, running statistics": percent(last, "local_test_accuracy_mean"),
    }


def cost(run: Run) -> dict[str, str]:
    distance = max(value(path, "phases/max_consensus_distance") for path in run.first_phase)
    rounds = sum(value(path, "phases/mean_rounds") * value(path, "phases/end") for path in run.first_phase)
    return {
        "Largest consensus distance": f"{distance:.2f}",
        "Gossip rounds per step in phase 0": f"{rounds / total(run.first_phase, 'phases/end'):.1f}",
        "Traffic of all nodes [TB]": f"{total(run.parts, 'evaluations/bytes_sent') / 1e12:.2f}",
        "Simulated time [s]": f"{total(run.parts, 'evaluations/simulated_time'):.1f}",
    }


TABLES = {"Final averaged model": final_model, "Cost of the run": cost, "Test accuracy after phase 0 [%]": first_decay}


def tables(folder: pathlib.Path) -> list[str]:
    """Returns the tables in Markdown."""
    runs = [read_run(folder, name) for name in LABELS]
    found = []
    for title, column in TABLES.items():
        columns = [column(run) for run in runs]
        rows = [[title, *LABELS.values()], *([name, *(one[name] for one in columns)] for name in columns[0])]
        header, *lines = (f"| {' | '.join(row)} |" for row in rows)
        found.append("\n".join([header, "|---|" + "---:|" * len(runs), *lines]))
    return found


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("results", type=pathlib.Path, help="folder of the result files")
    print("\n\n".join(tables(parser.parse_args().results)))
