"""Draws a picture in docs/study/ from a folder of results of a sweep in scenarios/study/.

    /usr/bin/python3 docs/study/curves.py docs/study/tenth docs/study/curves.svg [loss]     # needs python3-matplotlib

Top: test accuracy of the averaged model, or with "loss" how much its test loss is above that of all-reduce with the same
seed. Bottom: consensus distance at the end of each step, the mean of each epoch. One line an arm, mean over seeds, with a
band from the least to the greatest. Dotted lines are the ends of phases.
"""

import pathlib
import sys

import h5py
import matplotlib

matplotlib.use("svg")
matplotlib.rcParams["svg.hashsalt"] = "consim"
import matplotlib.pyplot as pyplot
import numpy

ARMS = ["all-reduce", "ring", "dec-phase-1-free", "dec-phase-1,fraction=0.5", "dec-phase-1,fraction=0.25"]
COVERS_THE_RING = ARMS[2]  # both are the same run until phase 1 ends, so this one is dashed


def seeds(folder, arm):
    files = sorted(folder.glob(f"{arm},seed=*.h5"))
    if not files:
        raise SystemExit(f"{folder}: no result of {arm}")
    return files


def accuracy(path):
    with h5py.File(path, "r") as file:
        return file["evaluations/epoch"][:], 100 * file["evaluations/test_accuracy"][:]


def loss(path):
    with h5py.File(path, "r") as file:
        return file["evaluations/epoch"][:], file["evaluations/test_loss"][:]


def loss_above_all_reduce(path):
    seed = path.name[path.name.index(",seed="):]
    epochs, values = loss(path)
    return epochs, values - loss(path.with_name(ARMS[0] + seed))[1]


def distance(path):
    with h5py.File(path, "r") as file:
        epochs, values = file["steps/epoch"][:], file["steps/consensus_distance"][:]
    whole = numpy.ceil(epochs - 1e-9)
    return numpy.unique(whole), numpy.array([values[whole == epoch].mean() for epoch in numpy.unique(whole)])


def ends_of_phases(path):
    with h5py.File(path, "r") as file:
        return file["phases/end"][:-1] / file["phases/end"][-1] * file["steps/epoch"][-1]


def draw(axes, folder, quantity, name):
    for arm in ARMS:
        curves = [quantity(path) for path in seeds(folder, arm)]
        x, values = curves[0][0], numpy.array([y for _, y in curves])
        (line,) = axes.plot(x, values.mean(axis=0), label=arm, linestyle="--" if arm == COVERS_THE_RING else "-")
        axes.fill_between(x, values.min(axis=0), values.max(axis=0), color=line.get_color(), alpha=0.2, linewidth=0)
    for end in ends_of_phases(seeds(folder, ARMS[0])[0]):
        axes.axvline(end, color="0.7", linewidth=0.8, linestyle=":")
    axes.set_ylabel(name)


def main(folder, output, shows_loss):
    figure, (top, bottom) = pyplot.subplots(2, 1, sharex=True, figsize=(7, 7), layout="constrained")
    if shows_loss:
        draw(top, folder, loss_above_all_reduce, "test loss above that of all-reduce")
    else:
        draw(top, folder, accuracy, "test accuracy [%]")
    draw(bottom, folder, distance, "consensus distance")
    bottom.set_xlabel("epoch")
    top.legend(frameon=False, ncols=3, loc="lower center", bbox_to_anchor=(0.5, 1))
    figure.savefig(output, metadata={"Date": None})


if __name__ == "__main__":
    if len(sys.argv) not in (3, 4) or sys.argv[3:] not in ([], ["loss"]):
        raise SystemExit(__doc__)
    main(pathlib.Path(sys.argv[1]), sys.argv[2], sys.argv[3:] == ["loss"])
