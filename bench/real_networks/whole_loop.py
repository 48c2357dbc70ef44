"""Measures shaped clusters with the probe, compares methods on them, and really trains the exported ones.

    python bench/real_networks/whole_loop.py FOLDER [--figure FILE]

It prints the table of docs/validation.md, and resumes from the folder. It needs what measure.py needs, and
Fashion-MNIST. The comparison knows only what the probe has measured. A step is padded by sleep, since the ranks share
a few cores.
"""

import argparse
import json
import multiprocessing
import pathlib
import runpy
import subprocess
import sys
import time
import tomllib
import zlib
from collections.abc import Iterator
from typing import Any

import network
import numpy
import torch
import torch.distributed as dist
from clusters import Cluster
from torch import Tensor, nn
from torch.nn import functional as F

CLUSTERS = {"no latency": Cluster(), "slow uploads": Cluster(down=100, up=20, latency=10), "50 ms": Cluster(latency=50)}
RANKS, BATCH, PADDING = 4, 32, 0.05
SCENARIO = {
    "topology": {"family": "ring", "nodes": RANKS},
    "algorithm": {"kind": "allreduce"},
    "workload": {"batch_size": BATCH},
    "optimizer": {"momentum": 0.9, "learning_rate": {"peak": 0.05, "warmup_steps": 10, "schedule": "cosine"}},
    "run": {"steps": 120},
}


def perceptron() -> nn.Module:
    return nn.Sequential(nn.Flatten(), nn.Linear(784, 128), nn.ReLU(), nn.Linear(128, 10))


def batches(x: Tensor, y: Tensor, size: int) -> Iterator[tuple[Tensor, Tensor]]:
    generator = torch.Generator().manual_seed(torch.initial_seed())
    while True:
        own = torch.randperm(len(x), generator=generator)[dist.get_rank() :: RANKS]
        yield from ((x[part], y[part]) for part in own.split(size) if len(part) == size)


def backward(model: nn.Module, batch: tuple[Tensor, Tensor]) -> None:
    time.sleep(PADDING)
    F.cross_entropy(model(batch[0]), batch[1]).backward()


def run_rank(rank: int, program: pathlib.Path, data: dict[str, tuple[Tensor, Tensor]]) -> None:
    """Runs the probe or a method, and writes the file of the same name with .json."""
    network.join(rank, RANKS)
    torch.manual_seed(zlib.crc32(f"{program.parent.name} {program.name}".encode()))
    model, code, output = perceptron(), runpy.run_path(str(program)), program.with_suffix(".json")
    if "measure" in code:
        optimizer, stream = torch.optim.SGD(model.parameters(), 0.01, momentum=0.9), batches(*data["train"], BATCH)

        def step() -> None:
            optimizer.zero_grad()
            backward(model, next(stream))
            optimizer.step()

        code["measure"](step, output)
        return dist.destroy_process_group()
    run = code["Run"](model)
    stream, start = batches(*data["train"], run.batch_size), time.perf_counter()
    while not run.done:
        backward(run.module, next(stream))
        run.step()
    run.finish()
    seconds = torch.tensor(time.perf_counter() - start)
    dist.all_reduce(seconds, dist.ReduceOp.MAX)
    if rank == 0:
        accuracy = (model(data["test"][0]).argmax(1) == data["test"][1]).float().mean()
        output.write_text(json.dumps({"seconds": seconds.item(), "accuracy": accuracy.item()}))
    dist.destroy_process_group()


def on_cluster(name: str, program: pathlib.Path, data_file: pathlib.Path) -> None:
    network.end_with_parent()
    network.build(CLUSTERS[name], RANKS)
    torch.set_num_threads(1)
    torch.optim.SGD([torch.zeros(1)], lr=1).step()  # imports the optimizer's helpers once, before any fork
    fork, data = multiprocessing.get_context("fork"), torch.load(data_file)
    ranks = [fork.Process(target=run_rank, args=(rank, program, data)) for rank in range(RANKS)]
    for rank in ranks:
        rank.start()
    for rank in ranks:
        rank.join()


def measured(name: str, program: pathlib.Path, data_file: pathlib.Path) -> Any:
    if not program.with_suffix(".json").exists():
        process = multiprocessing.get_context("spawn").Process(target=on_cluster, args=(name, program, data_file))
        process.start()
        process.join()
    return json.loads(program.with_suffix(".json").read_text())


def rows_of(name: str, folder: pathlib.Path) -> Iterator[dict[str, Any]]:
    import consim  # the ranks don't have it

    train, test = consim.dataset("fashion_mnist", train_samples=10_000)
    data = {"train": train.batch(torch.arange(len(train))), "test": test.batch(torch.arange(4000))}
    torch.save(data, data_file := folder / "data.pt")
    (own := folder / name).mkdir(exist_ok=True)
    if not (probe := own / "probe.py").exists():
        subprocess.run([sys.executable, "-m", "consim", "init", probe], check=True, stdout=subprocess.DEVNULL)
    measured(name, probe, data_file)
    calibration = consim.calibrate(own / "probe.json")
    task: dict[str, Any] = {"model": perceptron, "loss": F.cross_entropy, **data}
    answer = consim.compare(SCENARIO | calibration.scenario, **task, output_dir=folder / "methods", resume=True)
    (own / "answer.txt").write_text(f"{calibration.toml}\n{calibration.measurements}\n\n{answer}\n")
    trained = answer.table[answer.table["value"].notna()]
    for method in [*trained.index.drop("ddp")[:3], "ddp"]:
        row = trained.loc[method]
        for path in (folder / "methods/trainings").glob("*-fresh,seed=1001.h5"):
            result = consim.open_result(path)
            keys = tomllib.loads(result.scenario_text())
            accuracy = result.evaluations.set_index("step").test_accuracy.get(row.steps)
            if (keys["name"], keys["run"]["steps"], accuracy) == (method, row.schedule_steps, row["values"][0]):
                stop = {"run.stop_when.steps": int(row.steps)} if row.steps < row.schedule_steps else {}
                consim.export(consim.run(result, set=stop, **task), pytorch=own / f"{method}.py", overwrite=True)
        real = measured(name, own / f"{method}.py", data_file)
        yield {"cluster": name, "method": method, "promised": row.run_seconds, "seeds": row["values"], **real}


def draw(rows: list[dict[str, Any]], file: str) -> None:
    import matplotlib.pyplot as plt

    figure, ax = plt.subplots(figsize=(5, 4.2), layout="constrained")
    ends = numpy.array([4, 130])
    ax.fill_between(ends, 0.8 * ends, 1.2 * ends, color="0.92", linewidth=0, label="within 20 %")
    for name, marker in zip(CLUSTERS, "os^", strict=True):
        points = [(row["promised"], row["seconds"]) for row in rows if row["cluster"] == name]
        ax.scatter(*zip(*points, strict=True), marker=marker, alpha=0.8, label=name)
    ticks = [5, 10, 20, 50, 100]
    ax.set(xscale="log", yscale="log", xlim=ends, ylim=ends, xlabel="simulated time [s]", ylabel="real time [s]")
    ax.set(xticks=ticks, xticklabels=ticks, yticks=ticks, yticklabels=ticks)
    ax.minorticks_off()
    ax.legend(frameon=False)
    figure.savefig(file, metadata={"Date": None, "Creator": None})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=pathlib.Path)
    parser.add_argument("--figure", help="an SVG file of the real against the simulated times")
    options = parser.parse_args()
    options.folder.mkdir(parents=True, exist_ok=True)
    rows = []
    for row in (row for name in CLUSTERS for row in rows_of(name, options.folder.absolute())):
        rows.append(row)
        error = f"{round(100 * (row['seconds'] / row['promised'] - 1)):+d} %".replace("-", "−").replace("+0 ", "0 ")
        print(
            f"| {row['cluster']} | `{row['method']}` | {row['promised']:.1f} | {row['seconds']:.1f} | {error} "
            f"| {100 * min(row['seeds']):.1f} to {100 * max(row['seeds']):.1f} | {100 * row['accuracy']:.1f} |",
            flush=True,
        )
    if options.figure:
        draw(rows, options.figure)


if __name__ == "__main__":
    main()
