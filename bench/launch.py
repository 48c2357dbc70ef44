"""Measures the host time of `consim launch` against `torchrun`, and its simulated time against built-in algorithms.

The time per step is the difference between a long and a short run, so that it excludes start-up. Both launchers get one
thread per rank and the same settings of the allocator.
"""

import os
import pathlib
import subprocess
import sys
import tempfile
import time

import launched
import torch

import consim

RANKS, SHORT, LONG = 8, 1, 61


def seconds(*words: object) -> float:
    start, environment = time.perf_counter(), {**os.environ, "OMP_NUM_THREADS": "1"}
    subprocess.run([sys.executable, "-m", *map(str, words)], check=True, stdout=subprocess.DEVNULL, env=environment)
    return time.perf_counter() - start


def host_times(folder: pathlib.Path) -> None:
    (folder / "cluster.toml").write_text(f"topology.nodes = {RANKS}\n")
    (folder / "start.py").write_text("import torch.distributed as dist\ndist.init_process_group()\ndist.barrier()\n")
    launch = ["consim", "launch", folder / "cluster.toml", "-o", folder / "result.h5", "--overwrite"]
    print(
        f"64 ranks start, meet and end in {seconds(*launch, '--set', 'topology.nodes=64', folder / 'start.py'):.1f} s"
    )
    launchers: dict[str, list[object]] = {
        "torchrun": ["torch.distributed.run", "--standalone", "--local-addr=127.0.0.1", f"--nproc-per-node={RANKS}"],
        "given step time": [*launch, "--set", "cluster.step_time=10ms"],
        "counted operators": [*launch],
    }
    times = {}
    for name, words in launchers.items():
        short, whole = (seconds(*words, launched.__file__, "ddp", "resnet20", steps) for steps in (SHORT, LONG))
        times[name] = whole, (whole - short) / (LONG - SHORT)
        ratios = [own / base for own, base in zip(times[name], times["torchrun"])]
        print(f"{name}: {whole:.1f} s ({ratios[0]:.2f}), {1000 * times[name][1]:.0f} ms per step ({ratios[1]:.2f})")


def simulated_times() -> None:
    model, x, y = launched.task("resnet20")
    data = x.repeat(4, 1, 1, 1), y.repeat(4)
    for method, algorithm in {"gossip": {"kind": "dsgd"}, "ddp": {"kind": "allreduce"}}.items():
        for cluster in ({"step_time": "10 ms"}, {}):
            scenario = {"topology": {"nodes": 4}, "cluster": cluster}
            keys = {"topology.family": "ring", "algorithm": algorithm, "run.steps": 6}
            keys["cluster.network.collective"] = "gloo"  # the script's backend
            loss = torch.nn.functional.cross_entropy
            built_in = consim.run(scenario, set=keys, model=model, loss=loss, train=data, test=data)
            script = consim.launch(launched.train, scenario, args=(method, "resnet20", 1))
            ratio = script.steps.diff().iloc[5] / built_in.steps.diff().iloc[5]
            print(f"{method} {cluster}: {ratio.simulated_time:.4f} of the time, {ratio.bytes_sent:.4f} of the traffic")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        host_times(pathlib.Path(temporary))
    simulated_times()
