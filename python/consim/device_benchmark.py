"""`consim benchmark`: checks training on a device against the CPU, and times it beside a plain PyTorch loop."""

from __future__ import annotations

import contextlib
import copy
import pathlib
import tempfile
import time
import warnings
from collections.abc import Mapping
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from consim import _engine, networks, runs
from consim._backend import choice
from consim._torch import devices
from consim.callbacks import Callback
from consim.results import Result

_BATCH, _RATE, _MOMENTUM, _WARM_UP = 32, 0.01, 0.9, 2
_TOLERANCE = 1e-3  # relative to the change of the model, which is about a hundredth of its float32 values
_CHECKS: dict[str, dict[str, Any]] = {
    "D-SGD": {},
    "all-reduce": {"set": {"algorithm.kind": "allreduce"}},
    "gradient tracking": {"set": {"algorithm.kind": "gradient_tracking"}},
    "consensus control": {"set": {"algorithm.control": {"kind": "target", "distance": 1e-3}}},
    "AD-PSGD": {"set": {"algorithm.kind": "ad_psgd"}},
    "DiLoCo with AdamW": {
        "set": {
            "algorithm": {"kind": "diloco", "period": 2},
            "optimizer": {"kind": "adamw", "learning_rate": _RATE, "epsilon": 1e-3},
        }
    },
    "torch.optim.RMSprop": {
        "set": {"optimizer": {}},
        "optimizer": lambda model: torch.optim.RMSprop(model.parameters(), 1e-3, eps=1e-3),
    },
}


def run(name: str, nodes: int, steps: int) -> bool:
    """Prints the report. Returns whether all checks pass."""
    device = devices.named(name)
    kind = f" ({torch.cuda.get_device_name(device)})" if device.startswith("cuda") else ""
    print(f"consim {_engine.__version__}, PyTorch {torch.__version__}, {device}{kind}\n")
    if note := devices.note_on_cpu(name):
        print(f"note: {note}")
    torch.manual_seed(0)
    # A fallback to the host or to single nodes belongs in the report.
    with warnings.catch_warnings(), devices.selected(device):
        warnings.showwarning = lambda message, *_, **__: print(f"note: {message}")
        has_passed = _check(device)
        if has_passed:
            _time(device, nodes, steps)
    return has_passed


def _time(device: str, nodes: int, steps: int) -> None:
    print(f"\nSamples per second, D-SGD on a ring of {nodes} nodes, batch size {_BATCH}")
    print(f"{'':24}{'consim':>10}{'plain loop':>12}{'ratio':>8}")
    data = torch.randn(2 * _BATCH * nodes, 3, 32, 32), torch.randint(10, (2 * _BATCH * nodes,))
    for label, model, count in (
        ("ResNet-20", networks.make("resnet20", (3, 32, 32), 10, width=16, norm="batch"), steps),
        ("MLP", networks.make("mlp", (3, 32, 32), 10, hidden=[64]), 10 * steps),
    ):
        clock = _Clock()
        _train(model, data, nodes, _WARM_UP + count + 1, device=device, callbacks=[clock])
        own, plain = clock.times[-2] - clock.times[_WARM_UP - 1], _plain_seconds(model, data, nodes, count, device)
        samples = _BATCH * nodes * count
        print(f"{label:24}{samples / own:10,.0f}{samples / plain:12,.0f}{plain / own:8.2f}", flush=True)


def _train(model: nn.Module, data: tuple[Tensor, Tensor], nodes: int, steps: int, /, **options: Any) -> Result:
    scenario = {
        "topology": {"family": "ring", "nodes": nodes},
        "cluster": {"step_time": "10 ms"},
        "workload": {"batch_size": _BATCH},
        "optimizer": {"learning_rate": _RATE, "momentum": _MOMENTUM},
        "run": {
            "steps": steps,
            "evaluate_every_epochs": 0,
            "evaluate_local_models": "never",
            "train_samples_evaluated": 0,
        },
    }
    test = data[0][:_BATCH], data[1][:_BATCH]
    return runs.run(scenario, model=model, loss=F.cross_entropy, train=data, test=test, progress=False, **options)


def _check(device: str) -> bool:
    """Uses a smooth model, in which rounding errors grow slowly."""
    model = nn.Sequential(nn.Conv2d(3, 8, 3, bias=False), nn.BatchNorm2d(8), nn.Tanh(), nn.Flatten(), nn.Linear(288, 4))
    task = model, (torch.randn(256, 3, 8, 8), torch.randint(4, (256,))), 4, 4
    there = {"device": device, "backend": "device" if device == "cpu" and choice.IS_AVAILABLE else "auto"}
    print("Relative difference from training on the host")
    passed = []
    for label, options in _CHECKS.items():
        found, expected = _train(*task, **there, **options), _train(*task, backend="host", **options)
        error = _difference(model, found, expected)
        passed.append(error <= _TOLERANCE)
        print(f"{label:24}{error:10.1e}  {'ok' if passed[-1] else 'FAILED'}", flush=True)
    with tempfile.TemporaryDirectory() as folder:
        stored = {**there, "output": pathlib.Path(folder, "result.h5"), "set": {"run.checkpoint_every_steps": 2}}
        with contextlib.suppress(_Interruption):
            _train(*task, **stored, callbacks=[_Interrupt()])
        passed.append(_difference(model, _train(*task, **stored, resume=True), _train(*task, **there)) == 0)
    print(f"{'resumes bitwise':34}  {'ok' if passed[-1] else 'FAILED'}")
    return all(passed)


def _difference(model: nn.Module, found: Result, expected: Result) -> float:
    """Returns the largest relative error in the changes of the model's tensors, and in the consensus distance."""
    start, one, other = model.state_dict(), found.state_dict(), expected.state_dict()
    pairs = [(one[key] - value, other[key] - value) for key, value in start.items()]
    first, second = (torch.tensor(result.steps.consensus_distance.tolist()) for result in (found, expected))
    errors = [(a - b).double().norm() / (b.double().norm() + 1e-30) for a, b in [*pairs, (first, second)]]
    return float(torch.stack(errors).max())


class _Interruption(Exception):
    pass


class _Interrupt(Callback):
    def on_step(self, row: Mapping[str, float]) -> None:
        if row["step"] == 3:
            raise _Interruption


class _Clock(Callback):
    def __init__(self) -> None:
        self.times: list[float] = []

    def on_step(self, row: Mapping[str, float]) -> None:
        self.times.append(time.perf_counter())


def _plain_seconds(model: nn.Module, data: tuple[Tensor, Tensor], nodes: int, steps: int, device: str) -> float:
    """Times a loop over the nodes with PyTorch's default settings. Its data is on the device, and it doesn't mix."""
    models, (inputs, targets) = (
        [copy.deepcopy(model).to(device) for _ in range(nodes)],
        (one.to(device) for one in data),
    )
    optimizers = [torch.optim.SGD(one.parameters(), _RATE, _MOMENTUM) for one in models]
    times = []
    for _ in range(_WARM_UP + steps):
        for own, optimizer in zip(models, optimizers):
            batch = torch.randint(len(inputs), (_BATCH,), device=device)
            optimizer.zero_grad()
            loss = F.cross_entropy(own(inputs[batch]), targets[batch])
            loss.backward()
            optimizer.step()
        loss.item()  # waits for the device
        times.append(time.perf_counter())
    return times[-1] - times[_WARM_UP - 1]
