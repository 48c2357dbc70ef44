"""Calls public functions, and prints as JSON what each has changed in its process: process_state.py warm|cold NAME...

With "warm", one process imports the libraries first and makes all calls. With "cold", each call gets a fork that has
imported none of them.
"""

import contextlib
import ctypes
import gc
import glob
import importlib
import importlib.util
import json
import locale
import logging
import multiprocessing
import os
import pathlib
import random
import resource
import signal
import sys
import tempfile
import threading
import warnings

import consim

EXAMPLE, FEW = "quadratic-ring", {"run.steps": 4, "topology.nodes": 4, "output.trace": True}
SCENARIO = {"topology": {"family": "ring", "nodes": 3}, "workload": {"batch_size": 4}, "run": {"steps": 2}}
LIBRARIES = ("h5py", "matplotlib.pyplot", "numpy", "pandas", "torch", "torch._dynamo", "tqdm.auto")


def training():
    """A model that draws random numbers. PyTorch is imported by consim, or else by the function that makes it."""
    import numpy

    def model():
        from torch import nn

        return nn.Sequential(nn.Linear(4, 2), nn.Dropout())

    data = numpy.eye(32, 4, dtype="float32"), numpy.ones((32, 2), "float32")
    return {"model": model, "loss": lambda y, t: (y - t).square().mean(), "train": data, "test": data}


def quadratic(**keys):
    return consim.run(EXAMPLE, set={**FEW, **keys})


def run():
    result = consim.run(SCENARIO, **training(), threads=2)
    result.state_dict(), result.explain(what_if=True), result.steps, result._repr_html_()
    consim.run({**SCENARIO, "workload": {"dataset": "digits", "model": "mlp"}}, threads=2)


def launch():
    script = pathlib.Path("script.py")
    script.write_text("import torch.distributed as dist\ndist.init_process_group('gloo')\ndist.barrier()\n")
    consim.launch(script, {"topology": {"nodes": 2}})
    script.write_text("raise ValueError")
    with contextlib.suppress(consim.LaunchError), contextlib.redirect_stderr(None):
        consim.launch(script, {"topology": {"nodes": 2}}, output="failed.h5")


CALLS = {
    "calibrate": lambda: consim.calibrate(EXAMPLE, {"step_seconds": [0.02]}, fit="cluster.step_time", set=FEW),
    "compare": lambda: consim.compare(
        EXAMPLE, arms={"ddp": {}}, set={"run.steps": 10}, lengths=[1], rates=[0.1], seeds=2, output_dir="compare"
    ),
    "dataset": lambda: consim.dataset("digits", train_samples=10)[0][0],
    "declare": lambda: consim.declare(manual_steps=True),
    "diff": lambda: consim.diff(quadratic(), quadratic(seed=5)),
    "end_step": lambda: consim.end_step(1.0),
    "estimate": lambda: consim.estimate(SCENARIO, **training()),
    "evaluate": lambda: consim.evaluate(consim.run(SCENARIO, **training()), **training(), sharpness=True),
    "export": lambda: consim.export(quadratic(), csv="tables", hdf5="all.h5", tensorboard="logs"),
    "launch": launch,
    "log": lambda: consim.log(value=1),
    "network": lambda: consim.network("mlp", consim.dataset("digits", train_samples=10)[0]),
    "open_result": lambda: consim.open_result(consim.run(EXAMPLE, set=FEW, output="stored.h5").path).steps,
    "plot": lambda: consim.plot(quadratic(), "train_loss").save("plot.svg"),
    "profile": lambda: consim.profile(SCENARIO, **training()),
    "rank_topologies": lambda: consim.rank_topologies(["ring:n=4"], cluster=EXAMPLE, set=FEW),
    "report": lambda: consim.report(quadratic(), "report.html"),
    "run": run,
    "study": lambda: consim.study(EXAMPLE, set={"run.steps": 10}, fractions=[0.5], seeds=2, output_dir="study"),
    "sweep": lambda: consim.sweep(SCENARIO, axes={"seed": [1, 2]}, **training(), output_dir="sweep"),
    "table": lambda: consim.table(quadratic(), "train_loss"),
    "topology": lambda: consim.topology([[0, 1], [1, 0]]).weights(),
    "trace": lambda: consim.trace(quadratic(), "trace.json"),
    "validate": lambda: consim.validate(SCENARIO, **training()),
}


def maps_large_blocks():
    """Returns whether malloc maps blocks of 4 MiB. It takes enough of them to use up the heap's free space."""
    libc = ctypes.CDLL(None)
    libc.malloc.restype = ctypes.c_void_p
    blocks = [libc.malloc(4 << 20) for _ in range(100)]
    is_mapped = bool(ctypes.c_size_t.from_address(blocks[-1] - 8).value & 2)  # a flag in the block's header
    for block in blocks:
        libc.free(ctypes.c_void_p(block))
    return is_mapped


def open_files():
    links = {}
    for name in glob.glob("/proc/self/fd/*"):
        with contextlib.suppress(FileNotFoundError):  # the descriptor that has listed the folder
            links[name] = os.readlink(name)
    return links


def has_children():
    try:
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    except ChildProcessError:
        return False
    return True


def c_environment():
    """Returns the variables that children inherit, which C code can change without `os.environ`."""
    entries, found = ctypes.POINTER(ctypes.c_char_p).in_dll(ctypes.CDLL(None), "environ"), []
    while (entry := entries[len(found)]) is not None:
        found.append(entry)
    return dict(entry.decode().partition("=")[::2] for entry in found)


def c_handler(number):
    action = (ctypes.c_size_t * 32)()  # a struct sigaction, which begins with the handler
    ctypes.CDLL(None).sigaction(number, None, action)
    return action[0]


def of_process():
    os.umask(umask := os.umask(0))
    return {
        "limits": {name: resource.getrlimit(value) for name, value in vars(resource).items() if "RLIMIT_" in name},
        "collector": (gc.isenabled(), gc.get_freeze_count(), gc.get_threshold(), list(gc.callbacks)),
        "malloc": maps_large_blocks(),
        "locale": (locale.setlocale(locale.LC_ALL), ctypes.CDLL(None).uselocale(None)),
        "directory": os.getcwd(),
        "umask": umask,
        "scheduling": (os.sched_getaffinity(0), os.nice(0), os.getpgid(0)),
        "handlers": {int(number): signal.getsignal(number) for number in signal.valid_signals()},
        "C handlers": {int(number): c_handler(number) for number in signal.valid_signals()},
        "mask": signal.pthread_sigmask(signal.SIG_BLOCK, []),
        "timer": signal.getitimer(signal.ITIMER_REAL),
        "threads": threading.enumerate(),
        "children": has_children(),
        "open files": open_files(),
        "temporary files": sorted(glob.glob(os.path.join(tempfile.gettempdir(), "consim*"))),
        "sys": (list(sys.path), list(sys.argv), sys.getrecursionlimit(), sys.getswitchinterval()),
        "hooks": (sys.stdout, sys.stderr, sys.gettrace(), sys.getprofile(), sys.unraisablehook, warnings.showwarning),
        "logging": (logging.root.level, list(logging.root.handlers)),
        "start method": multiprocessing.get_start_method(allow_none=True),
        "random": hash(random.getstate()[1]),
        "rounding of subnormals": sys.float_info.min / 2,
    }


def of_libraries():
    """Returns the state of the libraries, and the state that importing them changes."""
    import matplotlib
    import numpy
    import torch

    cudnn = torch.backends.cudnn
    return {
        "environment": dict(os.environ),
        "C environment": c_environment(),
        "warnings": list(warnings.filters),
        "excepthook": (sys.excepthook, threading.excepthook),
        "matplotlib": dict(dict.items(matplotlib.rcParams)),
        "numpy": (numpy.geterr(), numpy.get_printoptions(), hash(numpy.random.get_state()[1].tobytes())),
        "torch generator": hash(torch.get_rng_state().numpy().tobytes()),
        "torch threads": (torch.get_num_threads(), torch.get_num_interop_threads()),
        "torch modes": (torch.is_grad_enabled(), torch.is_anomaly_enabled(), torch.is_autocast_enabled()),
        "torch defaults": (torch.get_default_dtype(), torch.empty(0).device, torch.get_float32_matmul_precision()),
        "torch determinism": (torch.are_deterministic_algorithms_enabled(), cudnn.deterministic, cudnn.benchmark),
        "torch backends": (torch.backends.mkldnn.enabled, cudnn.allow_tf32, torch.distributed.is_initialized()),
    }


def choose_unusual_settings():
    resource.setrlimit(resource.RLIMIT_NOFILE, (300, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    gc.disable()
    gc.set_threshold(901, 11, 12)
    os.umask(0o027)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR2])
    warnings.simplefilter("ignore")


def changes(call, state):
    before = state()
    call()
    found = {}
    for name, now in state().items():
        if now != (old := before[name]):
            keys = [key for key in {*old, *now} if old.get(key) != now.get(key)] if isinstance(now, dict) else None
            found[name] = str({key: (old.get(key), now.get(key)) for key in keys} if keys else (old, now))
    return found


def main(mode, *names):
    if mode == "warm":
        for name in LIBRARIES:
            if importlib.util.find_spec(name):  # PyTorch 1.13 has no torch._dynamo
                importlib.import_module(name)
        sys.modules["torch"].set_num_threads(3)
    choose_unusual_settings()
    for name in names:
        if mode == "warm":
            print(json.dumps([name, changes(CALLS[name], lambda: of_process() | of_libraries())]), flush=True)
        elif child := os.fork():
            os.waitpid(child, 0)
        else:
            return print(json.dumps([name, changes(CALLS[name], of_process)]), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
