"""A run has the same bits whether its steps are replayed or not, and pure steps are replayed."""

import contextlib
import random
import types
import warnings
from unittest import mock

import idioms
import numpy
import pytest
import test_side_effects
import torch
import zoo
from environment import IS_CURRENT, PROCESSES
from torch import nn
from torch.nn import functional as F
from torch.utils.checkpoint import checkpoint

import consim
from consim._gradients import replaying_worker
from consim._gradients.worker import Worker

pytestmark = pytest.mark.skipif(not IS_CURRENT, reason="needs a current PyTorch")

X = torch.randn(502, 8, generator=torch.Generator().manual_seed(0))
Y = (X[:, 0] > 0).long()
RARE = float(X[:, 1].max()) - 1e-3  # one sample exceeds it, so about one batch in 60
SCENARIO = {
    "topology": {"family": "ring", "nodes": 3},
    "cluster": {"step_time": "1 ms"},
    "workload": {"batch_size": 8},
    "optimizer": {"learning_rate": 0.02},
    "run": {"steps": 70, "evaluate_every_epochs": 0, "train_samples_evaluated": 0, "test_samples_evaluated": 8},
}


def without_replay():
    return mock.patch.object(replaying_worker, "EAGER_STEPS", 10**9)


def simulate(**arguments):
    """Returns all that the run has computed, and the share of its gradients that were eager in this process."""
    with mock.patch.object(Worker, "gradient", autospec=True, side_effect=Worker.gradient) as eager:
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            result = consim.run(
                SCENARIO, **{"train": (X, Y), "test": (X, Y), "threads": 1, "progress": False, **arguments}
            )
    state = {name: one.to_dense().double().numpy().tobytes() for name, one in result.state_dict().items()}
    found = result.summary["trajectory_hash"], state, result.steps.to_csv(columns=_computed(result.steps)), result.notes
    found += ({str(one.message) for one in caught if one.category is UserWarning},)
    return found, eager.call_count / (3 * result.attributes["steps_done"])


def _computed(table):
    return [name for name in table if not name.startswith("wall")]


def is_replayed(make, **arguments):
    """Compares runs with and without replay. `make` returns further arguments, anew for each."""
    with without_replay():
        expected, _ = simulate(**{"threads": 1, **make(), **{k: v for k, v in arguments.items() if k not in PROCESSES}})
    found, eager_share = simulate(**make(), **arguments)
    assert found == expected
    return eager_share < 0.5


class Net(nn.Module):
    def __init__(self, *middle):
        super().__init__()
        with torch.random.fork_rng(devices=[]):
            torch.manual_seed(0)
            self.layers = nn.Sequential(nn.Linear(8, 64), *(one() for one in middle), nn.GELU(), nn.Linear(64, 2))
            self.spare = nn.Linear(8, 2)
        self.calls, self.largest = 0, torch.tensor(RARE)
        self.register_buffer("count", torch.zeros(()))

    def forward(self, x):
        return self.layers(x)


def plain(model, batch):
    return F.cross_entropy(model(batch[0]), batch[1])


def penalty(model):
    return model.layers[0].weight.square().sum()


def is_rare(x):
    return x[:, 1].max() > RARE


# Steps that are replayed, apart from the batches for which Python reads another value.


def rare_branch(model, batch):
    return plain(model, batch) + (model.spare(batch[0]).mean() if is_rare(batch[0]) else 0)


def reported_values(model, batch):
    logits = model(batch[0])
    return {
        "loss": F.cross_entropy(logits, batch[1]),
        "accuracy": (logits.argmax(1) == batch[1]).float().mean(),
        "two": 2,
    }


def changed_inputs(model, batch):
    return plain(model, (batch[0].mul_(2).unsqueeze_(0)[0], batch[1])) + torch.tensor(1.0).add_(penalty(model)) / 100


def gradient_penalty(model, batch):
    x = batch[0].requires_grad_()
    (slope,) = torch.autograd.grad(model(x).sum(), x, create_graph=True)
    return plain(model, batch) + slope.square().mean()


def regression(model, batch):
    outputs = model(batch[0] + torch.randn_like(batch[0]))
    return F.mse_loss(outputs, batch[0][:, :2]) + F.smooth_l1_loss(
        outputs[torch.arange(len(outputs)), batch[1]], batch[0][:, 2]
    )


def late_binary_loss(model, batch):
    model.count += 1
    outputs, weight = model(batch[0]), ((model.count - 30) / 30).clamp(0, 1)
    return F.huber_loss(outputs, batch[0][:, :2]) + weight * F.binary_cross_entropy(
        outputs[:, 0].sigmoid(), batch[1].float()
    )


def rare_mask(model, batch):
    chosen = batch[0][:, 1] < RARE
    return plain(model, (batch[0][chosen], batch[1][chosen]))


def counter_in_a_buffer(model, batch):
    model.count += 1
    return plain(model, batch) + (penalty(model) if model.count > 60 else 0)


# Steps that a plain replay would get wrong, most of them only late or rarely.


def counter(model, batch):
    model.calls += 1
    return plain(model, batch) + (penalty(model) if model.calls > 60 else 0)


def late_attribute(model, batch):
    if model.training and is_rare(batch[0]):
        model.calls += 1
    return plain(model, batch) / (1 + model.calls)


def maximum_in_place(model, batch):
    torch.maximum(model.largest, 2 * batch[0][:, 1].max() - RARE, out=model.largest)
    return plain(model, batch) * model.largest


def maximum_through_data(model, batch):
    model.largest.data = torch.maximum(model.largest, 2 * batch[0][:, 1].max() - RARE)
    return plain(model, batch) * model.largest


def rarely_clamped_parameter(model, batch):
    model.layers[0].bias.data.mul_(torch.where(is_rare(batch[0]), 0.5, 1))
    return plain(model, batch)


def late_context(model, batch, context):
    return plain(model, batch) + (penalty(model) if context.step > 60 else 0)


def python_random(model, batch):
    return plain(model, batch) + (penalty(model) if random.random() < 0.02 else 0)


def numpy_random(model, batch):
    return plain(model, batch) + (penalty(model) if numpy.random.rand() < 0.02 else 0)


def normalized_by_item(model, batch):
    loss = plain(model, batch)
    return loss / (1 + loss.item())


def through_numpy(model, batch):
    return plain(model, batch) * (0.1 if is_rare(batch[0].numpy()) else 1)


def through_a_list(model, batch):
    return plain(model, batch) * (0.1 if max(batch[0][:, 1].tolist()) > RARE else 1)


def through_a_new_tensor(model, batch):
    return plain(model, batch) * (1.1 - torch.tensor([is_rare(batch[0])]).float().sum())


def through_a_constructor(model, batch):
    return plain(model, batch) * (1.1 - torch.Tensor([is_rare(batch[0])]).sum())


def through_an_index(model, batch):
    return plain(model, batch) + model(batch[0])[:, [is_rare(batch[0]).long()]].square().mean()


def through_the_seed(model, batch):
    return plain(model, batch) + (penalty(model) if random.Random(torch.initial_seed()).random() < 0.02 else 0)


def rare_product(model, batch):
    return plain(model, batch) + ((batch[0][:, 1] > RARE) * (3 * model(batch[0]).exp()).prod(1)).mean()


class RarelyScaled(torch.autograd.Function):
    @staticmethod
    def forward(context, y, x):
        context.x = x
        return y.clone()

    @staticmethod
    def backward(context, dy):
        return dy * (0.1 if is_rare(context.x.numpy()) else 1), None


def numpy_in_backward(model, batch):
    return F.cross_entropy(RarelyScaled.apply(model(batch[0]), batch[0]), batch[1])


def checkpointed_rare_dropout(model, batch):
    return F.cross_entropy(checkpoint(lambda x: model(F.dropout(x, 0.001)), batch[0], use_reentrant=False), batch[1])


PURE = plain, rare_branch, reported_values, changed_inputs, gradient_penalty, regression, late_binary_loss, rare_mask
IMPURE = (
    *(counter_in_a_buffer, counter, late_attribute, maximum_in_place, maximum_through_data, rarely_clamped_parameter),
    *(late_context, python_random, numpy_random, normalized_by_item, through_numpy, through_a_list),
    *(through_a_constructor, through_an_index, through_the_seed, rare_product),
    *(through_a_new_tensor, numpy_in_backward, checkpointed_rare_dropout),
)
LAYERS = lambda: nn.BatchNorm1d(64), lambda: nn.Linear(64, 64), lambda: nn.Dropout(0.3)


@pytest.mark.parametrize("step", PURE)
def test_a_pure_step_is_replayed(step):
    assert is_replayed(lambda: {"model": Net(), "step": step})


@pytest.mark.parametrize("step", IMPURE)
def test_other_steps_keep_their_bits(step):
    is_replayed(lambda: {"model": Net(), "step": step})


def test_a_setting_that_a_callback_changes_reaches_the_step():
    def make():
        settings = types.SimpleNamespace(weight=0.0)

        def anneal(row):
            settings.weight = 0.1 * (row["step"] > 55)

        return {
            "step": lambda model, batch: plain(model, batch) + settings.weight * penalty(model),
            "callbacks": [anneal],
        }

    assert not is_replayed(make, model=Net(), set={"run.evaluate_every_steps": 10})


class Noisy(torch.utils.data.Dataset):
    def __len__(self):
        return len(X)

    def __getitem__(self, index):
        return X[index] + torch.randn(8), Y[index]


FEDAVG = {"algorithm": {"kind": "fedavg", "local_epochs": 1, "drop_last": False}, "cluster.clients": 5}
VARIANTS = {
    "threads": {"threads": 2, "processes": False},
    "processes": PROCESSES,
    "a dataset that draws": {"train": Noisy()},
    "smaller last batches of sampled clients": {"set": FEDAVG},
    "a custom optimizer": {"optimizer": lambda model: torch.optim.Adam(model.parameters(), 0.01)},
    "bfloat16": {"set": {"workload.precision": "bfloat16"}},
    "the device backend": {"backend": "device"},
}


@pytest.mark.parametrize("variant", VARIANTS)
def test_batch_norm_and_dropout_are_replayed_with(variant):
    arguments = VARIANTS[variant]
    assert is_replayed(lambda: {"model": Net(*LAYERS), "step": plain}, **arguments)


def test_every_algorithm_keeps_its_bits():
    from test_round_averages import algorithms

    compared = 0
    for kind in algorithms():
        with contextlib.suppress(consim.InputError):  # it needs other keys
            is_replayed(lambda: {"model": Net(*LAYERS), "step": plain}, set={"algorithm.kind": kind})
            compared += 1
    assert compared > 25


def test_a_step_that_fools_the_recording_ends_the_run():
    """The bits of a seed are hidden from the tape. This step depends on them from step 20 on."""

    def step(model, batch):
        return plain(model, batch) * (1 + (torch.default_generator.initial_seed() == 7))

    def with_late_seed(self, arrays, seed, samples, place, wanted, gradient=replaying_worker.ReplayingWorker.gradient):
        return gradient(self, arrays, 7 if place[1] >= 20 else seed, samples, place, wanted)

    with mock.patch.object(replaying_worker.ReplayingWorker, "gradient", with_late_seed):
        with pytest.raises(consim.InputError, match="kernels=False"):
            simulate(model=Net(*LAYERS), step=step)


def test_a_step_beyond_the_memory_limit_is_eager():
    with mock.patch.object(replaying_worker, "MAX_BYTES", 5000):
        assert not is_replayed(lambda: {"model": Net(), "step": plain})


def task_of(case):
    data = case.inputs, case.targets
    return {"model": case.model, "loss": case.loss, "train": data, "test": data}


@pytest.mark.parametrize("name", idioms.IDIOMS)
def test_each_idiom_keeps_its_bits_for_200_steps(name):
    is_replayed(lambda: task_of(idioms.build(name)), set={"run.steps": 200, "workload.batch_size": 4})


def test_a_slow_step_is_recorded_only_in_a_long_run():
    task = {"model": lambda: nn.Sequential(nn.Linear(8, 8), nn.GELU()), "loss": F.cross_entropy}
    with mock.patch.object(replaying_worker, "SLOW_SECONDS", 0):
        short, long = (simulate(**task, set={"run.steps": steps})[1] for steps in (120, 400))
    assert short >= 1 > 2 * long


@pytest.mark.parametrize("name", zoo.ZOO)
def test_each_model_of_the_zoo_keeps_its_bits(name):
    with mock.patch.multiple(replaying_worker, EAGER_STEPS=1, SLOW_SECONDS=1e9):
        keys = {"run.steps": 6, "workload.batch_size": 4, "optimizer.learning_rate": 1e-3}
        is_replayed(lambda: task_of(zoo.ZOO[name]()), set=keys)


@pytest.mark.parametrize("name", test_side_effects.CATALOG)
def test_each_side_effect_is_kept_for_200_steps(name):
    def outcome():
        with contextlib.ExitStack() as stack:
            arguments, recorded = test_side_effects.CATALOG[name](stack)
            steps = 52 if name == "step_socket" else 200  # nothing drains it, and four nodes write in each step
            keys = {**arguments.pop("set", {}), "run.steps": steps, "run.evaluate_every_steps": 50}
            return test_side_effects.bits(test_side_effects.run(threads=1, set=keys, **arguments)[0]), recorded()

    with without_replay():
        expected = outcome()
    assert outcome() == expected
