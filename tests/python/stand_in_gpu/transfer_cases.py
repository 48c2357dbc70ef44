"""Programs that check what a run moves, holds and changes on a GPU: transfer_cases.py NAME... runs them in turn."""

import contextlib
import copy
import functools
import multiprocessing
import os
import signal
import sys
import traceback
import unittest
import warnings
from unittest import mock

import h5py
import numpy
import sitecustomize as stand_in
import torch
import traffic
from test_tensor_calls import Momentum
from torch import nn
from torch.nn import functional as F
from torch.utils.data import TensorDataset
from traffic import BATCH, CLASSES, FEATURES, WIDTH, evaluation, mlp, run, training

import consim

CHECK = unittest.TestCase()
PARAMETER_BYTES = 4 * ((FEATURES + 1) * WIDTH + (WIDTH + 1) * CLASSES)  # of `mlp`
SAMPLE_BYTES = 4 * FEATURES + 8


def step(model, batch):
    logits = model(batch[0])
    return {"loss": F.cross_entropy(logits, batch[1]), "logits": logits, "scale": logits.std(), "mean": logits.mean()}


class NormalizedSgd(torch.optim.Optimizer):
    def __init__(self, parameters):
        super().__init__(parameters, {"lr": 0.01})

    def step(self):
        for one in self.param_groups[0]["params"]:
            one.data -= self.param_groups[0]["lr"] * one.grad / (1 + one.grad.norm())


class RunningMean(nn.Module):
    """Assigns a new tensor to its buffer in each step."""

    def __init__(self):
        super().__init__()
        self.register_buffer("mean", torch.zeros(WIDTH))

    def forward(self, x):
        if self.training:
            self.mean = 0.5 * self.mean + 0.5 * x.detach().mean(0)
        return x - self.mean


class Descent(Momentum):
    changes_gradient = False

    def adapt(self, step, out):
        def update(step, gradient, x):
            x -= gradient.mul_(0.1) if self.changes_gradient else 0.1 * gradient

        out.call(update, reads=[self.gradient], writes=[self.x])


def with_norm(**options):
    return mlp(nn.BatchNorm1d(WIDTH), **options)


def regression():
    return {"loss": F.mse_loss, "prepare": lambda x, _: (x, x[:, :CLASSES].clone())}


def images():
    model = nn.Sequential(nn.Flatten(), nn.Linear(2 * 6 * 8, CLASSES))
    return {
        "model": model,
        "prepare": lambda x, y: (x.repeat(1, 6).view(-1, 2, 6, 8), y),
        "set": {"workload.augment": True},
    }


def text():
    """Some samples have only ignored targets."""

    def prepare(x, _):
        tokens = (3 * x.abs()).long().clamp(max=9)
        return tokens, tokens.roll(-1, 1).masked_fill((x > 1) | (x[:, :1] > 1), -100)

    def loss(logits, targets):
        return F.cross_entropy(logits.flatten(0, 1), targets.flatten())

    return {"model": nn.Sequential(nn.Embedding(10, 8), nn.Linear(8, 10)), "loss": loss, "prepare": prepare}


def custom_optimizer():
    return {"model": with_norm(), "optimizer": lambda model: NormalizedSgd(model.parameters())}


MICRO_BATCHES = {"workload.micro_batch_size": 2}


def a_step_waits_once_or_twice():
    for options, waits in [
        ({}, 1),
        ({"model": with_norm()}, 1),
        ({"optimizer": torch.optim.Adam}, 1),
        ({"step": step}, 2),
        ({"model": mlp(is_frozen=True).cuda()}, 2),
        ({"kernels": False}, 2),
        ({"set": MICRO_BATCHES}, 2),
    ]:
        assert training(**options)["waits"] == waits, options


def waits_do_not_grow_with_the_nodes():
    alone = {"kernels": False}
    for name, options in {
        "data on the GPU": lambda: {"data": "cuda"},
        "a Dataset on the GPU": lambda: {"data": "cuda", "prepare": TensorDataset, **alone},
        "augmentation on the GPU": lambda: {**images(), "data": "cuda"},
        "a custom optimizer": custom_optimizer,
        "a custom optimizer, one by one": lambda: {**custom_optimizer(), **alone},
        "Adam, one by one": lambda: {"optimizer": torch.optim.Adam, **alone},
        "dropout and batch norm": lambda: {"model": mlp(nn.BatchNorm1d(WIDTH), nn.Dropout()), "step": step},
        "a rule's function": lambda: {"rule": Descent},
        "an assigned buffer": lambda: {"model": mlp(RunningMean()), **alone},
        "micro-batches of text": lambda: {**text(), "set": MICRO_BATCHES, "data": "cuda"},
        "micro-batches of a regression": lambda: {**regression(), "set": MICRO_BATCHES},
    }.items():
        few, many = (training(nodes=nodes, **options())["waits"] for nodes in (3, 6))
        assert few == many <= 3, (name, few, many)
    assert training(model=mlp(is_frozen=True)) == training(model=mlp(is_frozen=True).cuda())
    built_in = {"topology.nodes": 4, "run.evaluate_every_steps": 9, "run.train_samples_evaluated": 8}
    built_in |= {"run.test_samples_evaluated": 8, "run.evaluate_local_models": "never"}
    options = {"device": "cuda", "kernels": False}
    short, long = (
        traffic.of(functools.partial(consim.run, "quickstart", set={**built_in, "run.steps": steps}, **options))
        for steps in (2, 3)
    )
    assert long["waits"] - short["waits"] == 2
    assert evaluation(nodes=3)["waits"] == evaluation(nodes=6)["waits"]


def evaluations_upload_the_model_once_and_wait_once():
    def by_hand(logits, labels):
        return -logits.log_softmax(1).gather(1, labels[:, None]).mean()

    for name, options in {
        "text": text,
        "regression": regression,
        "metrics": lambda: {"step": step, "metrics": {"mean": lambda logits, _: logits.mean()}},
        "a loss by hand": lambda: {"loss": by_hand},
        "class weights": lambda: {"loss": nn.CrossEntropyLoss(torch.tensor([1.0, 2.0]))},
        "bfloat16": lambda: {"set": {"workload.precision": "bfloat16"}},
        "small frozen tensors": lambda: {"model": mlp(nn.LayerNorm(WIDTH).requires_grad_(False), is_frozen=True)},
    }.items():
        few, many = (evaluation(batches=batches, **options())["waits"] for batches in (2, 5))
        assert few == many, (name, few, many)
    keys = {"run.train_samples_evaluated": 64, "run.gradient_samples": 32, "run.evaluate_local_models": "always"}
    assert evaluation(set=keys, data="cuda")["upload bytes"] // PARAMETER_BYTES == 1


def transfers_are_the_batches():
    """Besides them, a step uploads 3 mixing weights for each node, and downloads some scalars."""
    weights = 4 * 3 * 4
    assert training()["upload bytes"] == 4 * BATCH * SAMPLE_BYTES + weights
    assert training(data="cuda")["upload bytes"] == 4 * BATCH * 8 + weights
    augmented = training(**images(), data="cuda")
    assert augmented["upload bytes"] == 4 * BATCH * 8 * (1 + 6 + 8) + weights
    assert augmented["download bytes"] == training()["download bytes"] < 256


def frozen_weights_are_held_once():
    def make(device):
        model = nn.Sequential(nn.Linear(FEATURES, 1024), nn.Linear(1024, 1024), nn.Linear(1024, CLASSES)).to(device)
        model[:2].requires_grad_(False)
        return model

    for device, has_hook in (("cuda", False), ("cpu", False), ("cpu", True)):
        before = torch.cuda.memory_allocated()
        torch.cuda.reset_peak_memory_stats()
        model, size = make(device), 4 * 1024 * 1024
        if has_hook:  # so nodes borrow the model itself
            model[2].weight.register_hook(lambda gradient: gradient)
        result = run(model=model)
        peak, after = (
            (one - before) / size for one in (torch.cuda.max_memory_allocated(), torch.cuda.memory_allocated())
        )
        assert peak < 1.5 and after < 0.5 + (device == "cuda"), (device, has_hook, peak, after)
        assert torch.equal(result.state_dict()["1.weight"], model[1].weight.cpu())
        assert model[1].weight.device.type == device
        del model, result


@contextlib.contextmanager
def failing(operator, message, when):
    """Makes an operator raise if `when` holds for its arguments. Yields the list of failures."""
    failures, compute = [], stand_in.compute

    def fail(name, overload, args, kwargs):
        if name == operator and when(*args):
            failures.append(name)
            raise RuntimeError(message)
        return compute(name, overload, args, kwargs)

    with mock.patch.object(stand_in, "compute", fail):
        yield failures


def a_lack_of_memory_ends_the_run_at_once():
    """The message is that of cuDNN (pytorch/pytorch#108645). vmap makes a group of each node, and a trial has two."""
    model = nn.Sequential(nn.Unflatten(1, (1, 4, 4)), nn.Conv2d(1, CLASSES, 4), nn.Flatten())
    message = "GET was unable to find an engine to execute this computation"
    for most in (2, 1):
        with failing("convolution", message, lambda *args, most=most: args[-1] > most) as failures:
            with CHECK.assertRaisesRegex(consim.InputError, "device: out of memory"):
                run(model=model)
        assert len(failures) == 1


def perplexity_is_deterministic():
    """In the strict mode, CUDA's cross-entropy over tokens raises unless its reduction is "none" (NLLLoss2d.cu)."""

    def loss(logits, targets):
        return F.cross_entropy(logits.transpose(1, 2), targets, reduction="none").sum() / (targets != -100).sum()

    options = {**text(), "loss": loss, "kernels": False, "set": {"workload.batch_size": 16}}
    expected = run(device="cpu", **options).evaluations.test_perplexity
    torch.use_deterministic_algorithms(True)
    try:
        with failing("nll_loss2d_forward", "not deterministic", lambda *args: args[3] != 0):
            found = run(**options).evaluations.test_perplexity
    finally:
        torch.use_deterministic_algorithms(False)
    numpy.testing.assert_allclose(found, expected, rtol=1e-5, equal_nan=False)  # float32 sums in another order


def settings():
    cuda, cudnn = torch.backends.cuda, torch.backends.cudnn
    return {
        "environment": dict(os.environ),
        "deterministic": torch.get_deterministic_debug_mode(),
        "compiler": torch._inductor.config.deterministic,
        "fills": torch.utils.deterministic.fill_uninitialized_memory,
        "cudnn": (cudnn.enabled, cudnn.benchmark, cudnn.deterministic, cudnn.allow_tf32),
        "precision": [one.fp32_precision for one in (cuda.matmul, cudnn.conv, cudnn.rnn, torch.backends.mkldnn.matmul)],
        "attention": (cuda.flash_sdp_enabled(), cuda.mem_efficient_sdp_enabled(), cuda.cudnn_sdp_enabled()),
        "threads": torch.get_num_threads(),
    }


def settings_are_cheap_and_as_before_afterwards():
    import torch._inductor.config

    def loss(outputs, targets):
        if outputs.is_cuda:
            during.append(settings())
        return F.cross_entropy(outputs, targets)

    for is_changed in (False, True):
        torch.backends.cudnn.benchmark = torch._inductor.config.deterministic = is_changed
        before, during = settings(), []
        run(loss=loss, set={"workload.precision": "tf32" if is_changed else "float32"})
        assert settings() == before and before["fills"] and "CUBLAS_WORKSPACE_CONFIG" not in os.environ
        assert {(one["fills"], one["deterministic"]) for one in during} == {(False, 1)}
        assert all("CUBLAS_WORKSPACE_CONFIG" in one["environment"] for one in during)


def seeds_are_as_before_afterwards():
    """Compares with a process that makes no run. Each starts without CUDA, so its first seeds are only queued."""

    def draws(seed, device):
        seed()
        if device:
            work = {"loss": F.cross_entropy, "train": traffic.samples(64), "test": traffic.samples(8), "device": device}
            scenario = {
                "topology": {"family": "complete", "nodes": 2},
                "workload": {"batch_size": 4},
                "run": {"steps": 1},
            }
            consim.run(scenario, model=lambda: mlp(nn.Dropout()), **work)
        found.put([torch.rand(2, device=f"cuda:{index}").tolist() for index in range(2)])

    def one_card():
        torch.manual_seed(7)
        torch.cuda.manual_seed(8)

    def used():
        torch.manual_seed(7)
        torch.rand(1, device="cuda:1")

    fork = multiprocessing.get_context("fork")
    found = fork.SimpleQueue()
    for seed in (one_card, used):
        results = []
        for device in (None, "cpu", "cuda"):
            (process := fork.Process(target=draws, args=(seed, device))).start()
            process.join()
            assert process.exitcode == 0
            results.append(found.get())
        assert results[0] == results[1] == results[2], (seed.__name__, results)


def assert_as_on_the_cpu(name, options, **on_gpu):
    """The stand-in computes with the CPU's kernels, but sums in another order, and batch norm amplifies that."""
    found, expected = run(**{**options, **on_gpu}), run(**{**options, "device": "cpu", "kernels": False})
    close = functools.partial(numpy.testing.assert_allclose, rtol=1e-3, atol=1e-5, err_msg=name)
    with h5py.File(found.path) as one, h5py.File(expected.path) as other:
        for table in ("steps", "evaluations", "node_evaluations"):
            for column in (column for column in other[table].values() if getattr(column, "dtype", None) == "float64"):
                close(one[column.name][()], column[()], err_msg=f"{name}: {column.name}")
    for table in ("steps", "evaluations"):  # with the logged values and the custom metrics
        close(*(getattr(result, table).select_dtypes("float") for result in (found, expected)))
    for key, values in expected.state_dict().items():
        close(found.state_dict()[key], values)


ALL_EVALUATIONS = {"run.steps": 4, "run.evaluate_every_steps": 2, "run.evaluate_local_models": "always"}


def training_equals_that_on_the_cpu():
    for name, options in {
        "logged values": {"model": with_norm(), "step": step, "kernels": False},
        "a custom optimizer": custom_optimizer(),
        "an assigned buffer": {"model": mlp(RunningMean()), "kernels": False},
        "text": {**text(), "set": {"workload.batch_size": 12, "workload.micro_batch_size": 1}},
        "logged micro-batches": {"step": step, "set": {"workload.micro_batch_size": 3}},
        "class weights": {"loss": nn.CrossEntropyLoss(torch.tensor([1.0, 2.0])), "set": MICRO_BATCHES},
        "augmentation": images(),
        "metrics": {"metrics": {"mean": lambda logits, _: logits[:, 0].mean()}, "backend": "host", "threads": 2},
    }.items():
        options = {**options, "batches": 3, "set": {**ALL_EVALUATIONS, **options.get("set", {})}}
        assert_as_on_the_cpu(name, options, data="cuda")


class Overwriting(nn.Module):
    """Negates rows of its frozen weight if a batch starts with at least `limit`, without advancing the version."""

    def __init__(self, limit, in_training):
        super().__init__()
        self.layers, self.limit, self.in_training = mlp(is_frozen=True), limit, in_training

    def forward(self, x):
        if self.training == self.in_training:
            self.layers[0].weight.data[:2].mul_(1 - 2.0 * (x[0, 0] >= self.limit))
        return self.layers(x)


def writes_to_frozen_weights_stay_on_their_node():
    for limit in (-9, 1):
        model = Overwriting(limit, in_training=True)
        given, options = copy.deepcopy(model).cuda(), {"model": model, "kernels": False, "set": ALL_EVALUATIONS}
        weight = given.layers[0].weight
        before = weight.data_ptr(), weight._version
        assert_as_on_the_cpu(f"limit {limit}", options, model=given)
        assert torch.equal(weight.cpu(), model.layers[0].weight) and (weight.data_ptr(), weight._version) == before


def a_rule_may_not_change_what_it_reads():
    class Changing(Descent):
        changes_gradient = True

    with CHECK.assertRaisesRegex(consim.InputError, r"changes reads\[0\]"):
        run(rule=Changing, set={"run.steps": 1})


def callbacks_may_change_the_callers_frozen_weights():
    class Zeroing(consim.Callback):
        def on_step(self, row):
            given[0].weight.data.zero_()

    model = mlp(is_frozen=True)
    given = copy.deepcopy(model).cuda()
    found, expected = run(model=given, callbacks=[Zeroing()]), run(model=model)
    assert found.evaluations.test_loss.equals(expected.evaluations.test_loss) and not given[0].weight.any()


def an_evaluation_can_be_interrupted():
    batches, compute = [], stand_in.compute

    def interrupting(name, overload, args, kwargs):
        if name == "argmax":  # once in each batch
            batches.append(signal.raise_signal(signal.SIGINT) if len(batches) == 25 else None)
        return compute(name, overload, args, kwargs)

    keys = {**ALL_EVALUATIONS, "run.evaluation_batch_size": 4 * BATCH}
    options = {"batches": 10, "set": keys, "metrics": {"mean": lambda logits, _: logits.mean()}}
    with mock.patch.object(stand_in, "compute", interrupting), CHECK.assertRaises(KeyboardInterrupt):
        run(output="interrupted.h5", overwrite=True, **options)
    assert len(batches) < 30
    assert run(output="interrupted.h5", resume=True, **options).evaluations.equals(run(**options).evaluations)


def wrong_guesses_change_no_evaluation():
    """Only the third of four batches differs from the first."""

    def marked(x, labels):
        x[:, 0] = 0
        x[8 * BATCH, 0] = 5
        return x, labels

    def fractional(x, labels):
        targets = labels.float()
        targets[8 * BATCH] = 7.5
        return x, targets

    def by_hand(logits, targets):
        return -logits.log_softmax(1).gather(1, targets.long().clamp(max=1)[:, None]).mean()

    class Counting(nn.Module):
        def __init__(self):
            super().__init__()
            self.register_buffer("count", torch.zeros(1, dtype=torch.float64))

        def forward(self, x):
            if not self.training:
                self.count += x[0, 0] == 5
            return x * (1 + self.count.float())

    model = Overwriting(5, in_training=False)
    given, common = copy.deepcopy(model).cuda(), {"batches": 4, "kernels": False, "set": ALL_EVALUATIONS}
    assert_as_on_the_cpu("frozen weight", {"model": model, "prepare": marked, **common}, model=given)
    assert torch.equal(given.layers[0].weight.cpu(), model.layers[0].weight)
    assert_as_on_the_cpu("buffer", {"model": nn.Sequential(Counting(), mlp()), "prepare": marked, **common})
    assert_as_on_the_cpu("labels", {"loss": by_hand, "prepare": fractional, **common})


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    for name in sys.argv[1:]:
        try:
            globals()[name]()
            print(name, "passed", flush=True)
        except Exception:
            traceback.print_exc()
            print(name, "failed", flush=True)
