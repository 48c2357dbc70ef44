"""Programs for a machine with one GPU: cases.py NAME... runs each in a fork that hasn't used CUDA yet."""

import contextlib
import functools
import multiprocessing
import os
import queue
import sys
import tempfile
import threading
import time
import warnings
from concurrent.futures import ProcessPoolExecutor

import placements
import sitecustomize as stand_in
import torch
import torch.distributed as dist
from torch import nn
from torch.nn import functional as F

import consim
import consim.launcher._coordinator.coordinator  # which the forks would otherwise import one by one

FORK = multiprocessing.get_context("fork")
RING = {"topology": {"family": "ring", "nodes": 4}, "workload": {"batch_size": 8}, "run": {"steps": 2}}
PAIR = {"topology": {"nodes": 2}}
X = torch.randn(64, 16, generator=torch.Generator().manual_seed(0))
WORK = {"loss": F.cross_entropy, **dict.fromkeys(["train", "test"], (X, (X.sum(1) > 0).long()))}


def returned(function, scenario=PAIR, **arguments):
    return consim.launch(function, scenario, **arguments).summary["return_values"]


def real_device(tensor):
    with torch._C.DisableTorchFunction():
        return tensor.device.type


def train(inputs=None):
    dist.init_process_group("nccl")
    torch.cuda.set_device(int(os.environ["LOCAL_RANK"]))
    model = nn.parallel.DistributedDataParallel(nn.Linear(4, 2).cuda())
    model(torch.ones(3, 4).cuda() if inputs is None else inputs).sum().backward()
    torch.optim.SGD(model.parameters(), 0.1).step()
    assert real_device(model.module.bias) == "cuda"
    return model.module.bias.grad


def launch_after_cuda_was_used():
    assert returned(train)[1].tolist() == [3, 3] and not torch.cuda.is_initialized()
    inputs = torch.ones(5, 4).cuda()
    assert returned(lambda: train(inputs))[1].tolist() == [5, 5]


def launch_after_is_available():
    assert torch.cuda.is_available()
    torch.set_default_dtype(torch.float64)
    gradient = returned(train)[1]
    assert gradient.tolist() == [3, 3] and gradient.dtype == torch.float64


def spawn_after_asking_for_the_gpu():
    def start(rank):
        os.environ.update(RANK=str(rank), LOCAL_RANK=str(rank))
        train()

    def main():
        assert "V100" in torch.cuda.get_device_name(0) and torch.cuda.get_device_capability() == (7, 0)
        assert torch.cuda.get_device_properties(0).total_memory == 16160 << 20
        torch.multiprocessing.spawn(start, nprocs=torch.cuda.device_count())

    assert len(consim.launch(main, PAIR).steps) == 1


def ranks_share_the_gpu_and_events_are_simulated():
    def main():
        dist.init_process_group("nccl")
        torch.cuda.set_device(own := dist.get_rank())
        names = "get_device_name get_device_properties max_memory_allocated reset_peak_memory_stats mem_get_info Stream"
        for name in [*names.split(), "current_stream", "get_rng_state"]:
            getattr(torch.cuda, name)(own)
        with torch.cuda.device(own):
            assert torch.cuda.current_device() == own and torch.Generator(f"cuda:{own}").device.index == 0
        dist.fsdp.FullyShardedDataParallel(nn.Linear(4, 4), device_id=own)
        before, after = (torch.cuda.Event(enable_timing=True) for _ in range(2))
        before.record()
        dist.all_reduce(torch.ones(4, device="cuda"))
        after.record()
        torch.cuda.synchronize()
        return round(before.elapsed_time(after) / 1000)

    assert returned(main, set={"cluster.network.latency": "100 s"}) == [200, 200]


def tensors_are_where_they_are_without_the_gpu():
    wrong = returned(placements.misplaced, {"topology": {"nodes": 1}}, args=[placements.ON_GPU])
    assert wrong == [[]], wrong


def hybrid_shard_spans_the_simulated_server():
    def main():
        dist.init_process_group("nccl")
        torch.cuda.set_device(rank := dist.get_rank())
        policy, strategy = dist.fsdp.wrap.ModuleWrapPolicy([nn.Bilinear]), dist.fsdp.ShardingStrategy.HYBRID_SHARD
        options = dict(auto_wrap_policy=policy, sharding_strategy=strategy, device_id=rank, use_orig_params=True)
        model = dist.fsdp.FullyShardedDataParallel(nn.Linear(2, 2, bias=False), **options)
        model(torch.full([2], 2.0 * rank)).sum().backward()
        return model.module.weight.grad.tolist()

    assert returned(main) == [[1, 1], [1, 1]]  # each holds a row of the mean gradient


def a_hook_hands_its_gradients_to_a_thread():
    def main():
        def serve():
            while True:
                dist.all_reduce(gradients.get())
                gradients.task_done()

        dist.init_process_group("nccl")
        weight, gradients = torch.ones(2, device="cuda", requires_grad=True), queue.Queue()
        threading.Thread(target=serve, daemon=True).start()
        weight.register_post_accumulate_grad_hook(lambda one: gradients.put(one.grad))  # runs in autograd's thread
        for _ in range(2):
            (weight * dist.get_rank()).sum().backward()
            gradients.join()
        return weight.grad.tolist()

    assert returned(main) == [[3, 3], [3, 3]]


def under_autocast():
    """Returns the types of some operators' outputs, and the simulated time of a step."""
    dist.init_process_group("nccl")
    x, w = torch.ones(4, 4, 4, device="cuda"), torch.ones(4, 4, device="cuda")
    model = nn.Sequential(nn.Linear(4, 4), nn.LayerNorm(4), nn.GELU(), nn.RMSNorm(4), nn.Linear(4, 4)).cuda()
    with torch.autocast(x.device.type, torch.bfloat16):
        half = x @ w
        unary = torch.exp, torch.sum, torch.relu, torch.mean, torch.tanh, torch.norm, F.softplus, F.gelu, model
        outputs = [half.softmax(0), half.pow(2), half.cumsum(0), torch.cat([half, x]), half.addcmul(half, x)]
        outputs += [F.layer_norm(half, [4]), F.mse_loss(half, half), F.max_pool1d(half, 2), torch.einsum("ij,jk", w, w)]
        outputs += [F.pad(half, [1, 1], "reflect"), half.sum(dtype=torch.bfloat16), F.linear(x, w), torch.mv(w, w[0])]
        outputs += [F.interpolate(half, scale_factor=2), half[0].trace(), *(one(half) for one in unary)]
        labels, logits = torch.zeros(4, dtype=torch.long, device="cuda"), half[0]
        outputs += [F.cross_entropy(logits, labels), F.cross_entropy(logits, labels, w[0], label_smoothing=0.1)]
        outputs += [F.conv1d(x, x[..., :1], padding="same"), torch.linalg.matrix_power(w, 2), half.prod()]
    start = time.perf_counter()
    with torch.autocast("cuda", torch.bfloat16):
        loss = model(x).square().mean()
    loss.backward()
    return [one.dtype for one in outputs], time.perf_counter() - start, real_device(x)


def autocast_is_the_same_without_the_gpu():
    on_gpu = returned(under_autocast, {"topology": {"nodes": 1}})[0]
    torch.cuda.device_count = lambda: 0
    on_cpu = returned(under_autocast, {"topology": {"nodes": 1}})[0]
    assert (on_gpu[2], on_cpu[2]) == ("cuda", "cpu")
    assert on_cpu[0] == on_gpu[0], [(i, *pair) for i, pair in enumerate(zip(on_cpu[0], on_gpu[0])) if len({*pair}) > 1]
    assert abs(on_cpu[1] - on_gpu[1]) < 2e-6, (on_cpu[1], on_gpu[1])  # a reading of the clock takes a microsecond


def a_run_keeps_the_callers_seed_and_settings():
    def loss(outputs, targets):
        precisions.add((torch.backends.cuda.matmul.fp32_precision, torch.get_float32_matmul_precision()))
        return F.cross_entropy(outputs, targets)

    precisions = set()
    torch.manual_seed(7)
    for precision in ("high", "medium", "highest"):
        torch.set_float32_matmul_precision(precision)
        consim.run(RING, model=nn.Linear(16, 2), device="cuda", **{**WORK, "loss": loss})
        assert (torch.initial_seed(), torch.cuda.initial_seed()) == (7, 7)
        assert torch.get_float32_matmul_precision() == precision
    torch.backends.cuda.matmul.fp32_precision = "tf32"
    consim.run(RING, model=nn.Linear(16, 2), device="cuda", **{**WORK, "loss": loss})
    assert precisions == {("ieee", "highest")} and torch.backends.cuda.matmul.fp32_precision == "tf32"


def attention_is_deterministic():
    layer = nn.TransformerEncoderLayer(32, 2, 32, dropout=0.0, batch_first=True)
    model = nn.Sequential(nn.Unflatten(1, (8, 2)), nn.Linear(2, 32), layer, nn.Flatten(), nn.Linear(256, 2))
    consim.run(RING, model=model, device="cuda", **WORK)
    assert not stand_in.seen and torch.backends.cuda.flash_sdp_enabled()
    torch.use_deterministic_algorithms(True)
    consim.run(RING, model=model, device="cuda", kernels=False, **WORK)
    assert set(stand_in.seen) == {("attention_backward", True)}


def time_does_not_depend_on_the_device():
    model = nn.Sequential(nn.Linear(16, 16), nn.RMSNorm(16), nn.Linear(16, 2))
    on_cpu, on_gpu = (consim.run(RING, model=model, device=one, **WORK).simulated_seconds for one in ("cpu", "cuda"))
    assert on_cpu == on_gpu, (on_cpu, on_gpu)


def optimizers_that_need_the_gpu():
    def parameters(capturable):
        make = functools.partial(torch.optim.Adam, capturable=capturable)
        return consim.run(RING, model=model, optimizer=make, device="cuda", **WORK).steps.parameter_norm.iloc[-1]

    model = nn.Linear(16, 2).cuda()
    expected = parameters(False)
    assert abs(parameters(True) - expected) < 1e-5  # it computes the bias correction in float32
    torch.set_default_device("cuda")
    assert parameters(False) == expected


def sweeps_run_in_forked_pools():
    for device in ("cpu", "auto", "cuda"):
        with ProcessPoolExecutor(1, FORK) as pool:
            options = {"model": nn.Linear(16, 2), "optimizer": torch.optim.Adam, "device": device, "threads": 1}
            sweep = consim.sweep(RING, axes={"seed": [1]}, output_dir=device, executor=pool, **options, **WORK)
        assert not sweep.failures, sweep.failures
    try:
        torch.zeros(1, requires_grad=True).sum().backward()
        with ProcessPoolExecutor(1, FORK) as pool:
            consim.sweep(RING, axes={"seed": [1]}, output_dir="late", executor=pool, model=nn.Linear(16, 2), **WORK)
    except consim.InputError as refusal:
        assert "spawn" in str(refusal)
    else:
        raise AssertionError("forks can't train after a backward pass")
    try:
        consim.run(RING, model=nn.Linear(16, 2), processes=2, **WORK)
    except consim.InputError as refusal:
        assert "CUDA_VISIBLE_DEVICES" in str(refusal)
    else:
        raise AssertionError("forks can't train")


def examples_run_one_after_the_other():
    """They run as written, and then again with device="cuda"."""
    from test_documentation import DOCS, run_examples

    sys.argv[1:] = []
    for is_on_gpu in (False, True):
        with contextlib.chdir(tempfile.mkdtemp(dir=".")):
            readme = DOCS.parent / "README.md"
            for page, section in ((readme, "Simulate an algorithm"), (DOCS / "tutorial-python.md", None)):
                names = run_examples(page, {}, section)
                assert names["result"].evaluations.test_accuracy.iloc[-1] > 0.9
            assert len(names["table"]) == 4 and not names["sweep"].failures
            assert torch.cuda.is_initialized() == is_on_gpu
            launched = consim.launch(lambda: run_examples(DOCS / "tutorial-launch.md", {}) and None, PAIR)
            assert len(launched.steps) == 60 and launched.steps.consensus_distance.max() == 0
        consim.run, consim.sweep = (functools.partial(one, device="cuda") for one in (consim.run, consim.sweep))


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    for name in sys.argv[1:]:
        (process := FORK.Process(target=globals()[name])).start()
        process.join()
        print(name, "failed" if process.exitcode else "passed", flush=True)
