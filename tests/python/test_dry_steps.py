"""Timing needs no memory for activations, and counts what a real step does. The oracle is a run that really trains."""

import functools
import subprocess
import sys
from unittest import mock

import h5py
import idioms
import pytest
import torch
import zoo
from environment import CAN_LAUNCH, current
from torch import nn
from torch.nn import functional as F

import consim
from consim._cost import unwritten
from consim._gradients.worker import Worker

pytestmark = [
    pytest.mark.skipif(not CAN_LAUNCH, reason="needs a current PyTorch"),
    pytest.mark.filterwarnings("ignore::UserWarning"),
]
torch.set_num_threads(1)

SCENARIO = {
    "topology": {"family": "complete", "nodes": 2},
    "workload": {"batch_size": 8},
    "algorithm": {"kind": "fedavg", "period": 1, "average_buffers": True},  # so the model's state counts as traffic
    "run": {"steps": 1},
}


@pytest.fixture(autouse=True)
def every_tensor_is_large():
    with mock.patch.object(unwritten, "LARGE", 0):
        yield


def cost(task, timing_only, keys=None):
    """Returns the work, time and traffic of a run, which are sums of integers and thus exactly comparable."""
    keys = {"run.timing_only": timing_only, **(keys or {})}
    result = consim.run(SCENARIO, set=keys, threads=1, kernels=False, **task)
    with h5py.File(result.path) as file:
        work = {name: column[()].tolist() for name, column in file["work"].items()}
    return work, result.simulated_seconds, result.steps.bytes_sent.tolist()


def task_of(case):
    data = case.inputs, case.targets
    return {"model": case.model, "loss": case.loss, "train": data, "test": data}


def with_step(step):
    case = idioms.build()
    return {**task_of(case), "loss": None, "step": step}


def real_backward_passes():
    return mock.patch.object(Worker, "_backward", autospec=True, side_effect=Worker._backward)


@pytest.mark.parametrize(
    ("idiom", "keys", "optimizer"),
    [
        ("frozen_batch_norm", {}, None),
        ("cumulative_batch_norm", {}, torch.optim.AdamW),
        ("loss_with_parameters", {"workload.micro_batch_size": 3}, None),
        ("penalty_in_loss", {}, None),
        ("dropout", {"workload.loss": {"name": "cross_entropy", "label_smoothing": 0.1}}, None),
    ],
)
def test_a_model_is_timed_without_a_real_step(idiom, keys, optimizer):
    task = {**task_of(idioms.build(idiom)), "optimizer": optimizer}
    with real_backward_passes() as passes:
        timed = cost(task, True, keys)
        assert passes.call_count == 0
        assert cost(task, False, keys) == timed
        assert passes.call_count > 0


def test_a_built_in_model_is_timed_as_it_trains_with_or_without_its_weights():
    workload = {"dataset": "synthetic_images", "batch_size": 4, "model": {"name": "resnet8", "width": 4}}
    keys = {"workload": {**workload, "train_samples": 8, "test_samples": 2}, "algorithm.average_buffers": False}
    real = cost({}, False, keys)
    assert cost({}, True, keys) == real
    with mock.patch("consim._state.skeleton.LARGE_MODEL", 0):
        assert cost({}, True, keys) == real


@current
def test_the_device_of_a_timing_only_run_holds_no_activations():
    import simulated_device

    task = task_of(idioms.build("dropout"))
    with real_backward_passes() as passes:
        assert cost({**task, "device": simulated_device.NAME}, True) == cost(task, True)
    assert passes.call_count == 0


def test_every_idiom_is_timed_as_it_trains():
    for name in idioms.IDIOMS:
        assert cost(task_of(idioms.build(name)), True) == cost(task_of(idioms.build(name)), False), name


@current
def test_every_architecture_is_timed_as_it_trains():
    for name, build in zoo.ZOO.items():
        assert cost(task_of(build()), True) == cost(task_of(build()), False), name


def swallowed(y):
    try:
        return y.item()
    except RuntimeError:
        return 0


READS = {
    "item": torch.Tensor.item,
    "tolist": torch.Tensor.tolist,
    "numpy": lambda y: y.detach().numpy(),
    "tensor": lambda y: torch.tensor([y.detach()]).item(),
    "mask": lambda y: len(y[y > 0]),
    "swallowed": swallowed,
}


@pytest.mark.parametrize("read", READS)
def test_a_branch_on_a_value_is_that_of_training(read):
    def step(model, batch):
        loss = F.cross_entropy(model(batch[0]), batch[1])
        return loss + model(batch[0]).square().mean() if READS[read](loss) > 0 else loss

    with real_backward_passes() as passes:
        timed = cost(with_step(step), True)
    assert passes.call_count == 0  # the forward pass suffices
    assert timed == cost(with_step(step), False)


def test_a_branch_on_a_gradient_is_that_of_training():
    def step(model, batch):
        outputs = model(batch[0])
        loss = F.cross_entropy(outputs, batch[1])
        is_steep = model.training and torch.autograd.grad(loss, outputs, retain_graph=True)[0].norm() > 0
        return loss + outputs.square().mean() if is_steep else loss

    assert cost(with_step(step), True) == cost(with_step(step), False)


def test_state_that_changes_only_in_its_values_counts_as_traffic():
    class Usage(nn.Linear):
        def __init__(self):
            super().__init__(idioms.WIDTH, idioms.CLASSES)
            self.register_buffer("wins", torch.zeros(idioms.CLASSES, dtype=torch.long))
            self.total = torch.zeros(idioms.CLASSES)

        def forward(self, x):
            y = super().forward(x)
            if self.training:
                self.wins += (y > 0).sum(0)
                self.total += y.detach().sum(0)
            return y

    task = {**task_of(idioms.build()), "model": Usage()}
    assert cost(task, True) == cost(task, False)


def test_no_cache_of_the_user_keeps_a_skipped_tensor():
    table = functools.cache(lambda: torch.arange(idioms.WIDTH) + 0.5)
    features, bank = {}, torch.zeros(8, idioms.WIDTH)

    def memoizes(model, batch):
        features[batch[0].shape] = features.get(batch[0].shape, batch[0].exp())
        return F.cross_entropy(model(batch[0] * table()), batch[1])

    def fills(model, batch):
        bank.copy_(batch[0].exp())
        return F.cross_entropy(model(batch[0]), batch[1])

    for step in (memoizes, fills):
        consim.profile(SCENARIO, **with_step(step))
    assert table().tolist() == [i + 0.5 for i in range(idioms.WIDTH)]
    assert (features, bank.count_nonzero()) == ({}, 0)


def test_activations_may_exceed_the_memory_of_the_machine():
    def step(model, batch, size):
        return F.cross_entropy(model(batch[0][:, :, None].expand(-1, -1, size).relu().mean(2)), batch[1])

    small, large = (consim.profile(SCENARIO, **with_step(functools.partial(step, size=n))) for n in (1, 1 + 2**30))
    # The ReLU writes 275 GB more, and the mean reads them.
    added = large.layers.bytes.sum() - small.layers.bytes.sum()
    assert added == 2 * 4 * 8 * idioms.WIDTH * 2**30


def test_a_lack_of_memory_is_explained():
    def step(model, batch):
        return F.cross_entropy(model(batch[0]), batch[1]) + torch.ones(1 << 58).sum()

    for function in (consim.profile, consim.estimate):
        with pytest.raises(consim.InputError, match=r"not enough memory .* 8 samples; set workload.micro_batch_size"):
            function(SCENARIO, **with_step(step))


# Each call may reserve 400 MB more than the process has after its imports. The real steps would keep twice as much.
LIMITED = """
import resource, sys, torch, torch._dynamo, consim, consim.program, pandas
from torch import nn

torch.set_num_threads(1)
limit = int(open("/proc/self/statm").read().split()[0]) * resource.getpagesize() + 400 * 10**6
resource.setrlimit(resource.RLIMIT_AS, (limit, limit))
model = nn.Sequential(nn.Linear(4, 64), *(nn.Tanh() for _ in range(48)), nn.Linear(64, 1))
data = torch.ones(1 << 16, 4), torch.ones(1 << 16, 1)
scenario = {"topology": {"family": "ring", "nodes": 1}, "workload": {"batch_size": 1 << 16}, "run": {"steps": 1}}
task = {"model": model, "train": data, "test": data, "set": {"run.timing_only": True}}

def logs(model, batch):
    loss = nn.functional.mse_loss(model(batch[0]), batch[1])
    return {"loss": loss, "root": loss.item() ** 0.5}

consim.estimate(scenario, loss=nn.functional.mse_loss, threads=1, **task)
consim.profile(scenario, step=logs, **task)
for words in (["profile"], ["topology", "ring:n=4"]):
    sys.argv[1:] = [*words, "--model", "resnet20", "--batch", "1024"]
    assert consim.program.main() == 0
"""


def test_activations_may_exceed_the_memory_of_the_process():
    done = subprocess.run([sys.executable, "-B", "-c", LIMITED], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
