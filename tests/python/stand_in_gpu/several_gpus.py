"""Programs for a machine with three GPUs: several_gpus.py NAME... runs each in a fork that hasn't used CUDA yet."""

import collections
import contextlib
import ctypes
import json
import os
import pathlib
import sys
import tempfile
import threading
import unittest
import warnings
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor

import torch
import torch.distributed as dist
from cases import FORK, PAIR, RING, WORK, real_device, returned, train
from torch import nn
from torch.nn import functional as F

import consim
import consim.built_in
import consim.program

RUNTIME = ctypes.CDLL("libcuda.so.1")
TIMEOUT = 120  # seconds, after which a case that would hang fails
DIGITS = 'topology = { family = "ring", nodes = 3 }\nrun.steps = 1\nworkload = { dataset = "digits", model = "mlp" }\n'


def contexts():
    """Returns the GPUs on which this process has a CUDA context."""
    return [gpu for gpu in range(3) if ctypes.c_int.in_dll(RUNTIME, "pretend_contexts").value >> gpu & 1]


def start_cuda_like_another_library():
    RUNTIME.cudaGetDeviceCount(ctypes.byref(ctypes.c_int()))


def devices_of(results):
    return [one.attributes["device"] for one in results]


def batch(base, seeds, *options):
    """Runs `consim batch`, and returns its number of jobs and the results."""
    pathlib.Path("base.toml").write_text(base)
    pathlib.Path("sweep.toml").write_text(f'base = "base.toml"\naxes.seed = {list(range(seeds))}\n')
    sys.argv[1:] = ["batch", "sweep.toml", "-o", tempfile.mkdtemp(dir="."), "--json", *options]
    consim.program._preload_pytorch = lambda: True  # the command forks, unless something else has imported PyTorch
    stdout = os.dup(1)
    with open("report.json", "w") as report:
        os.dup2(report.fileno(), 1)
        code = consim.program.main()
    os.dup2(stdout, 1)
    report = json.loads(pathlib.Path("report.json").read_text())
    assert code == 0, report
    return report["jobs"], [consim.Result(one["result"]) for one in report["points"]]


def the_gpu_is_current_in_all_user_code():
    def look(place):
        SEEN[place].add((threading.get_ident(), torch.ones(1).cuda().device.index))

    class Model(nn.Linear):
        def __init__(self):
            super().__init__(16, 2)
            look("factory")

        def forward(self, inputs):
            look("forward")
            return super().forward(inputs)

    class Samples(torch.utils.data.TensorDataset):
        def __getitem__(self, index):
            look("dataset")
            return super().__getitem__(index)

    class Optimizer(torch.optim.SGD):
        def step(self):
            look("optimizer")
            return super().step()

    class Rule(consim.Rule):
        def __init__(self):
            look("rule")

        def adapt(self, step, out):
            out.call(lambda step, x: look("call"), reads=[], writes=[self.x])
            out.apply(self.gradient)

    def metric(outputs, targets):
        look("metric")
        return 0.0

    work = {**WORK, "train": Samples(*WORK["train"]), "model": Model, "rule": Rule, "metrics": {"zero": metric}}
    work.update(optimizer=lambda model: Optimizer(model.parameters(), 0.1), callbacks=[lambda _: look("callback")])
    for backend in ("host", "device"):
        SEEN.clear()
        workers = {"threads": 3, "processes": False}
        result = consim.run(RING, **work, **workers, device="cuda:2", backend=backend, set={"run.steps": 6})
        assert devices_of([result]) == ["cuda:2"] and torch.cuda.current_device() == 0 and contexts() == [2]
        assert len(SEEN) == 8 and {gpu for seen in SEEN.values() for _, gpu in seen} == {2}, SEEN
        assert len({thread for thread, _ in SEEN["forward"]}) > 1 or backend == "device"


SEEN = collections.defaultdict(set)  # by place in the user's code: its threads, each with the current GPU


def plain_cuda_is_the_callers_gpu():
    torch.cuda.set_device(1)
    work = {**WORK, "model": nn.Linear(16, 2)}
    results = [consim.run(RING, **work, device=one, backend="host", threads=2) for one in ("cuda", "auto", "auto:4")]
    with ThreadPoolExecutor(1) as pool:
        sweep = consim.sweep(RING, axes={"seed": [1]}, output_dir="results", executor=pool, device="cuda", **work)
    assert devices_of([*results, *sweep.results.values()]) == ["cuda:1"] * 4 and contexts() == [1]
    with contextlib.suppress(ZeroDivisionError):
        consim.run(RING, **{**work, "loss": lambda *_: 1 / 0}, device="cuda:2")
    assert torch.cuda.current_device() == 1


def planning_and_evaluation_use_only_the_named_gpu():
    def loss(outputs, targets):
        return F.cross_entropy(outputs, targets, torch.ones(2).cuda())

    work = {**WORK, "model": lambda: nn.Linear(16, 2).cuda(), "loss": loss, "device": "cuda:1"}
    sweep = consim.sweep(RING, axes={"seed": [1]}, output_dir="results", **work)
    consim.evaluate(*sweep.results.values(), **work, threads=2)
    consim.estimate(RING, **work)
    assert contexts() == [1] and torch.cuda.current_device() == 0


class Meeting(consim.Callback):
    """Keeps the first run going until the fifth has begun. The first three start together, and so do the next two."""

    def on_start(self, *_):
        with STARTED.get_lock():
            self.number, STARTED.value = STARTED.value, STARTED.value + 1
            ORDER[self.number] = torch.cuda.current_device()
        if self.number < 5:
            (FIRST_THREE if self.number < 3 else LAST_THREE).wait(TIMEOUT)
        if self.number == 0:
            LAST_THREE.wait(TIMEOUT)


STARTED, ORDER, FIRST_THREE, LAST_THREE = FORK.Value("i"), FORK.Array("i", 5), FORK.Barrier(3), FORK.Barrier(3)


def workers_take_a_free_gpu():
    with ProcessPoolExecutor(3, FORK) as pool:
        work = {**WORK, "model": nn.Linear(16, 2), "device": "auto", "callbacks": [Meeting()]}
        sweep = consim.sweep(RING, axes={"seed": range(5)}, output_dir="results", executor=pool, **work)
    assert not sweep.failures and not torch.cuda.is_initialized(), sweep.failures
    assert sorted(ORDER[:3]) == sorted([ORDER[0], *ORDER[3:]]) == [0, 1, 2], ORDER[:]


def threads_take_a_free_gpu():
    together = threading.Barrier(2)

    def rule():  # a run makes it after it has got its GPU
        if threading.current_thread() is not threading.main_thread():
            together.wait(TIMEOUT)
        return consim.Rule()

    with ThreadPoolExecutor(2) as pool:
        work = {**WORK, "model": lambda: nn.Linear(16, 2), "rule": rule, "device": "auto"}
        sweep = consim.sweep(RING, axes={"seed": [1, 2]}, output_dir="results", executor=pool, **work)
    assert sorted(devices_of(sweep.results.values())) == ["cuda:0", "cuda:1"], sweep.failures


def a_sweep_without_an_executor_mentions_idle_gpus():
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        consim.sweep(RING, axes={"seed": [1, 2]}, output_dir="results", model=nn.Linear(16, 2), device="auto", **WORK)
    assert sum("one of 3 GPUs" in str(one.message) for one in caught) == 1


def auto_works_after_another_library():
    start_cuda_like_another_library()
    result = consim.run(RING, model=nn.Linear(16, 2), device="auto", **WORK)
    assert devices_of([result]) == ["cuda:0"] and not any("CPU" in note for note in result.notes)


def auto_says_why_it_uses_the_cpu():
    def notes(device="auto"):
        result = consim.run(RING, model=nn.Linear(16, 2), device=device, threads=1, **WORK)
        assert devices_of([result]) == ["cpu"]
        return [note for note in result.notes if "the machine has a GPU" in note]

    os.environ.update(PRETEND_OLD_DRIVER="1", CUDA_VISIBLE_DEVICES="")
    assert not notes()
    os.environ["CUDA_VISIBLE_DEVICES"] = "7"
    assert "CUDA_VISIBLE_DEVICES=7" in notes()[0]
    del os.environ["CUDA_VISIBLE_DEVICES"]
    assert "driver on your system is too old" in notes()[0] and not notes("cpu")


def the_default_device_is_the_models():
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        consim.run(RING, model=nn.Linear(16, 2).to("cuda:1"), set={"run.timing_only": True}, **WORK)
    assert not any("device has no effect" in str(one.message) for one in caught)
    seen = set()

    def loss(outputs, targets):
        seen.add(str(outputs.device))
        return F.cross_entropy(outputs, targets)

    for model in (nn.Linear(16, 2).to("cuda:1"), lambda: nn.Linear(16, 2).to("cuda:1")):
        work = {**WORK, "model": model, "loss": loss, "threads": 1}
        result = consim.run(RING, **work)
        consim.evaluate(result, **work)
        consim.estimate(RING, **work)
        with ThreadPoolExecutor(1) as pool:
            sweep = consim.sweep(RING, axes={"seed": [1]}, output_dir=tempfile.mkdtemp(dir="."), executor=pool, **work)
        assert devices_of([result, *sweep.results.values()]) == ["cuda:1"] * 2 and seen == {"cuda:1"}, seen
    assert devices_of([consim.run(RING, **work, device="cpu")]) == ["cpu"]


def auto_skips_gpus_without_kernels():
    os.environ["PRETEND_OLD_GPUS"] = "1"
    jobs, results = batch(DIGITS, 2)
    assert jobs == 2 and sorted(devices_of(results)) == ["cuda:1", "cuda:2"]
    work = {**WORK, "model": nn.Linear(16, 2), "threads": 1}
    with unittest.TestCase().assertRaisesRegex(consim.InputError, "no kernels for this GPU"):
        consim.run(RING, **work, device="cuda")
    assert devices_of([consim.run(RING, **work, device="auto")]) == ["cuda:1"]


def auto_uses_the_cpu_if_no_gpu_has_kernels():
    os.environ["PRETEND_OLD_GPUS"] = "3"
    result = consim.run(RING, model=nn.Linear(16, 2), device="auto", threads=1, **WORK)
    assert devices_of([result]) == ["cpu"] and any("no kernels for this GPU" in note for note in result.notes)


def a_forked_worker_says_why_it_uses_the_cpu():
    torch.ones(1).cuda()
    with ProcessPoolExecutor(1, FORK) as pool:
        work = {**WORK, "model": nn.Linear(16, 2), "device": "auto", "threads": 1}
        sweep = consim.sweep(RING, axes={"seed": [1]}, output_dir="results", executor=pool, **work)
    (result,) = sweep.results.values()
    assert devices_of([result]) == ["cpu"] and any("'spawn'" in note for note in result.notes), result.notes


def a_batch_runs_one_job_per_visible_gpu():
    jobs, results = batch(DIGITS, 3)
    assert jobs == 3 and sorted(devices_of(results)) == ["cuda:0", "cuda:1", "cuda:2"] and not contexts()
    os.environ["CUDA_VISIBLE_DEVICES"] = "2"
    jobs, results = batch(DIGITS, 2)
    assert jobs == 1 and devices_of(results) == ["cuda:0"] * 2


def a_batch_says_why_it_uses_the_cpu():
    os.environ["PRETEND_OLD_DRIVER"] = "1"
    (result,) = batch(DIGITS, 1)[1]
    assert devices_of([result]) == ["cpu"] and any("too old" in note for note in result.notes), result.notes


def a_batch_on_one_gpu_runs_one_job():
    for options, expected in (([], 1), (["--jobs=2"], 2)):
        jobs, results = batch(DIGITS, 2, "--device=cuda:1", *options)
        assert jobs == expected and devices_of(results) == ["cuda:1"] * 2


def a_batch_gives_each_script_one_gpu():
    pathlib.Path("script.py").write_text(
        "import torch\ntorch.distributed.init_process_group('nccl')\n"
        "x = torch.ones(1, device=torch.distributed.get_rank())\n"
        "with torch._C.DisableTorchFunction():\n    print(x.device)\n"
    )

    def used(seeds, *options):
        results = batch('topology.nodes = 2\nscript.path = "script.py"\n', seeds, *options)[1]
        return sorted(sorted(pathlib.Path(one.path).with_suffix(".log").read_text().split()) for one in results)

    assert used(2) == [["cuda:0"] * 2, ["cuda:1"] * 2]
    assert used(1) == [["cuda:0", "cuda:1"]]
    assert used(1, "--device=cpu") == [["cpu"] * 2]


def ranks_spread_over_the_gpus():
    def main():
        gradient = train()
        assert torch.ones(1, device="cuda:0").device == gradient.device
        return gradient.device.index, contexts()

    found = returned(main, {"topology": {"nodes": 4}}, set={"script.ranks_per_server": 1})
    assert found == [(0, [0]), (1, [1]), (2, [2]), (0, [0])] and not contexts(), found


def spawned_ranks_spread_over_the_gpus():
    def start(rank):
        os.environ.update(RANK=str(rank), LOCAL_RANK=str(rank))
        early = torch.ones(3, 4).cuda()
        assert train(early).device.index == rank and contexts() == [rank]

    consim.launch(lambda: torch.multiprocessing.spawn(start, nprocs=2), PAIR)


def ranks_that_would_fill_a_gpu_use_the_cpu():
    def main():
        dist.init_process_group("nccl")
        return real_device(torch.ones(1).cuda())

    os.environ["CUDA_VISIBLE_DEVICES"] = "0"
    torch.cuda.mem_get_info = lambda index: (1700 << 20, 16 << 30)  # half of it holds two contexts of 400 MiB
    for ranks, device in ((2, "cuda"), (3, "cpu")):
        result = consim.launch(main, {"topology": {"nodes": ranks}})
        assert result.summary["return_values"] == [device] * ranks
        assert any("CUDA context" in note for note in result.notes) == (device == "cpu")


def launch_works_after_another_library():
    start_cuda_like_another_library()
    assert returned(train)[1].tolist() == [3, 3]


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    for name in sys.argv[1:]:
        with contextlib.chdir(tempfile.mkdtemp(dir=".")):
            (process := FORK.Process(target=globals()[name])).start()
            process.join()
        print(name, "failed" if process.exitcode else "passed", flush=True)
