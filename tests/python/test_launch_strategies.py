"""Every FSDP strategy, communication hook and model averager of PyTorch, against its definition in one process.

The lists come from PyTorch, so a new member fails until it has a definition here. Four ranks share two servers."""

import functools
import importlib
import inspect
import pkgutil
import unittest
import warnings

import numpy as np
import torch
import torch.distributed as dist
from environment import CAN_LAUNCH, launches
from torch import nn
from torch.nn.parallel import DistributedDataParallel as DDP

import consim

if CAN_LAUNCH:
    from torch.distributed import fsdp
    from torch.distributed.algorithms import _comm_hooks, ddp_comm_hooks, model_averaging
    from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import allreduce_hook
    from torch.distributed.algorithms.ddp_comm_hooks.post_localSGD_hook import PostLocalSGDState
    from torch.distributed.algorithms.ddp_comm_hooks.powerSGD_hook import PowerSGDState
    from torch.distributed.device_mesh import init_device_mesh
    from torch.distributed.fsdp.wrap import ModuleWrapPolicy
    from torch.distributed.optim import PostLocalSGDOptimizer, ZeroRedundancyOptimizer

RANKS, PER_SERVER, STEPS, SIDE = 4, 2, 5, 24
# The parameters are of size 1, and differ by the order of float32 sums. Half precision would change them by 2e-4.
close = functools.partial(torch.testing.assert_close, rtol=0, atol=1e-5)


def in_all_ranks(train, names):
    """Returns the ranks' results of `train(name)` by name, from one launch."""

    def main():
        dist.init_process_group("nccl")
        torch.cuda.set_device(dist.get_rank() % PER_SERVER)
        return {name: train(name) for name in names}

    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        result = consim.launch(main, {"topology": {"nodes": RANKS}}, set={"script.ranks_per_server": PER_SERVER})
    return {name: [one[name] for one in result.summary["return_values"]] for name in names}


def public(package, kind):
    """Returns the functions or classes that the modules of a package define, by name."""
    names = [f"{package.__name__}.{one.name}" for one in pkgutil.iter_modules(package.__path__)]
    members = [(module, *one) for module in names for one in inspect.getmembers(importlib.import_module(module), kind)]
    return {name: one for module, name, one in members if one.__module__ == module and not name.startswith("_")}


def network():
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(5, 8), nn.Tanh(), nn.Linear(8, 4))


def train_network(model, ranks, device="cpu"):
    """Trains on the batches of these ranks."""
    optimizer = torch.optim.SGD(model.parameters(), 0.1, momentum=0.9)
    for batches in torch.randn(STEPS, RANKS, 3, 5, generator=torch.Generator().manual_seed(1)):
        optimizer.zero_grad()
        (model(batches[ranks].to(device)) - 1).square().mean().backward()
        optimizer.step()


@launches
class Sharding(unittest.TestCase):
    """Each strategy is SGD on the global batch, and divides the parameters among so many ranks."""

    def check(self, train, shards):
        train_network(expected := network(), slice(None))
        for name, results in in_all_ranks(train, list(shards)).items():
            with self.subTest(name):
                for parameters, own in results:
                    close(parameters, [one.detach() for one in expected.parameters()])
                    self.assertEqual(own * shards[name], sum(one.numel() for one in parameters))

    def test_every_strategy_of_fsdp1(self):
        def train(case):
            options = dict(sharding_strategy=fsdp.ShardingStrategy[case[0]], use_orig_params=case[1])
            policy, device = ModuleWrapPolicy([nn.Linear]), torch.cuda.current_device()
            model = fsdp.FullyShardedDataParallel(network(), auto_wrap_policy=policy, device_id=device, **options)
            train_network(model, dist.get_rank(), "cuda")
            own = sum(one.numel() for one in model.parameters())
            with model.summon_full_params(model):
                return [one.detach().cpu() for one in model.parameters()], own

        shards = dict(FULL_SHARD=4, SHARD_GRAD_OP=4, NO_SHARD=1, HYBRID_SHARD=2, _HYBRID_SHARD_ZERO2=2)
        self.assertCountEqual(shards, fsdp.ShardingStrategy.__members__)
        self.check(train, {(name, original): count for name, count in shards.items() for original in (False, True)})

    def test_every_strategy_of_fsdp2(self):
        def train(case):
            shape, reshard, offloads = case
            mesh = shape and init_device_mesh("cuda", shape, mesh_dim_names=("replicate", "shard")[-len(shape) :])
            policy, model = (fsdp.CPUOffloadPolicy if offloads else fsdp.OffloadPolicy)(), network()
            for part in (model[0], model[2], model):
                fsdp.fully_shard(part, mesh=mesh, reshard_after_forward=reshard, offload_policy=policy)
            train_network(model, dist.get_rank(), "cuda")
            own = sum(one.to_local().numel() for one in model.parameters())
            return [one.detach().cuda().full_tensor().cpu() for one in model.parameters()], own

        shards = {(None, True, False): 4, ((4,), False, False): 4, ((4,), 2, False): 4, ((4,), True, True): 4}
        self.check(train, {**shards, ((2, 2), True, False): 2, ((2, 2), False, False): 2, ((4, 1), True, False): 1})


def gradients(name):
    """Returns a matrix for each step and rank. Half precision drops its last bit, and then adds them exactly."""
    bits, generator = 6 if "bf16" in name else 9, torch.Generator().manual_seed(2)
    sizes, signs = (torch.randint(one, (STEPS, RANKS, SIDE, SIDE), generator=generator) for one in (2 ** (bits - 1), 2))
    return (1 + sizes / 2 ** (bits - 1) + 2 ** -(bits + 3)) * (2 * signs - 1)


class Linear(nn.Module):
    """A loss whose gradient is its input."""

    def __init__(self):
        super().__init__()
        self.weight = nn.Parameter(torch.zeros(SIDE, SIDE, device="cuda"))

    def forward(self, gradient):
        return (self.weight * gradient).sum()


def descend(model, optimizer, name):
    for gradient in gradients(name)[:, dist.get_rank()]:
        model.zero_grad()
        model(gradient.cuda()).backward()
        optimizer and optimizer.step()


def mean(values, size=RANKS):
    """Replaces the matrix of each rank by the mean of its group of consecutive ranks."""
    return values.unflatten(-3, (-1, size)).mean(-3).repeat_interleave(size, -3)


def quantized(values, size):
    """Rounds each group of so many elements to 256 evenly spaced levels, which span them and include 0."""
    groups = []
    for group in values.flatten(-2).split(size, -1):
        low, high = group.amin(-1, keepdim=True).clamp(max=0), group.amax(-1, keepdim=True).clamp(min=0)
        step = (high - low) / 255
        first = (low / step).round()
        groups.append((group / step).round().clamp(first, first + 255) * step)
    return torch.cat(groups, -1).view_as(values)


def power_sgd(values):
    """Vogels et al., 2019, with rank 2 from the third step. On average, the ranks' errors are those of the mean."""
    generator = torch.Generator().manual_seed(int(np.random.RandomState(0).randint(10**9)))
    right, error, results = torch.randn(SIDE, 2, generator=generator).double(), 0, mean(values).double()
    for step in results[2:]:
        matrix = step[0] + error
        left = torch.linalg.qr(matrix @ right).Q
        right = matrix.T @ left
        step[:], error = left @ right.T, matrix - left @ right.T
    return results.float()


def in_half(dtype):
    return lambda values: mean(values.to(dtype).float())


# The gradients that each rank applies in each step, given those that it has computed.
HOOKS = {
    "allreduce_hook": mean,
    "noop_hook": lambda values: values,
    **dict.fromkeys(["fp16_compress_hook", "fp16_compress_wrapper"], in_half(torch.float16)),
    **dict.fromkeys(["bf16_compress_hook", "bf16_compress_wrapper"], in_half(torch.bfloat16)),
    "quantization_pertensor_hook": lambda values: mean(quantized(values, SIDE**2)),
    "quantization_perchannel_hook": lambda values: mean(quantized(values, 512)),
    **dict.fromkeys(["powerSGD_hook", "batched_powerSGD_hook"], power_sgd),  # the bucket is one square matrix
    "post_localSGD_hook": lambda values: torch.cat([mean(values[:2]), mean(values[2:], PER_SERVER)]),
    # Their documentation says that the first two steps don't update the parameters.
    **dict.fromkeys(["hook_with_zero_step", "hook_with_zero_step_interleaved"], lambda values: mean(values[2:])),
}
FSDP_HOOKS = {
    **dict.fromkeys(["allreduce_hook", "reduce_scatter_hook"], mean),
    **{name: HOOKS[name] for name in ("fp16_compress_hook", "bf16_compress_hook")},
}


@launches
class Hooks(unittest.TestCase):
    def check(self, train, definitions):
        for name, weights in in_all_ranks(train, list(definitions)).items():
            with self.subTest(name):
                close(torch.stack(weights), -definitions[name](gradients(name)).sum(0))

    def test_every_hook_of_ddp(self):
        def train(name):
            model, hook, state = DDP(Linear(), [torch.cuda.current_device()]), hooks[name], None
            optimizer = torch.optim.SGD(model.parameters(), 1.0)
            if name.endswith("wrapper"):
                hook = hook(allreduce_hook)
            elif "zero" in name:
                zero = ZeroRedundancyOptimizer(model.parameters(), torch.optim.SGD, overlap_with_ddp=True, lr=1.0)
                hook, optimizer = hook(allreduce_hook, model, zero), None
            elif "powerSGD" in name:
                state = PowerSGDState(None, matrix_approximation_rank=2, start_powerSGD_iter=2)
                if name.startswith("batched"):  # in PyTorch itself, it passes a matrix where a batch is expected
                    helpers = hook.__globals__
                    helpers["_orthogonalize"] = lambda x, *a, f=helpers["_orthogonalize"]: f(x.view(-1, SIDE, 2), *a)
            elif "localSGD" in name:
                state = PostLocalSGDState(None, subgroup=None, start_localSGD_iter=2)  # which means each server
            model.register_comm_hook(state, hook)
            descend(model, optimizer, name)
            return model.module.weight.detach().cpu()

        self.assertCountEqual(HOOKS, hooks := public(ddp_comm_hooks, inspect.isfunction))
        # In PyTorch 2.8, the quantization hooks expect the future of all_gather to hold one stacked tensor.
        is_old = torch.__version__ < "2.16"
        self.check(train, {name: one for name, one in HOOKS.items() if not (is_old and "quantization" in name)})

    def test_every_hook_of_fsdp1(self):
        def train(name):
            strategy = fsdp.ShardingStrategy["NO_SHARD" if name == "allreduce_hook" else "FULL_SHARD"]
            model, states = fsdp.FullyShardedDataParallel(Linear(), sharding_strategy=strategy), _comm_hooks.default
            state = (states.LowPrecisionState if "compress" in name else states.DefaultState)(dist.group.WORLD)
            model.register_comm_hook(state, hooks[name])
            descend(model, torch.optim.SGD(model.parameters(), 1.0), name)
            with model.summon_full_params(model):
                return model.module.weight.detach().cpu()

        self.assertCountEqual(FSDP_HOOKS, hooks := public(_comm_hooks, inspect.isfunction))
        self.check(train, FSDP_HOOKS)

    def test_every_model_averager(self):
        def train(name):
            model, averager = Linear(), averagers[name](*cases[name][0])
            descend(model, PostLocalSGDOptimizer(torch.optim.SGD(model.parameters(), 1.0), averager), name)
            return model.weight.detach().cpu()

        def averaged(sizes, values):
            return functools.reduce(lambda total, step: mean(total + step[0], step[1]), zip(values, sizes), 0)[None]

        cases = {  # the arguments, and the size of the groups that average after each step
            "PeriodicModelAverager": ([2, 1], [1, 4, 1, 4, 1]),
            "HierarchicalModelAverager": ([{2: 2, 3: 4}, 1], [1, 1, 2, 4, 2]),
        }
        averagers = public(model_averaging, lambda one: inspect.isclass(one) and not inspect.isabstract(one))
        self.assertCountEqual(cases, averagers)
        self.check(train, {name: functools.partial(averaged, sizes) for name, (_, sizes) in cases.items()})
