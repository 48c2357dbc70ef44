"""The paths that PyTorch's own code takes only on a GPU. A step of each must equal SGD on the global batch."""

import contextlib
import functools
import tempfile
import traceback
import unittest
import warnings

import torch
import torch.distributed as dist
from environment import launches
from torch import nn
from torch.distributed import checkpoint, fsdp, pipelining
from torch.distributed.checkpoint.state_dict import StateDictOptions, get_model_state_dict, set_model_state_dict
from torch.distributed.optim import ZeroRedundancyOptimizer
from torch.distributed.tensor import parallel

import consim

DDP, FSDP = nn.parallel.DistributedDataParallel, fsdp.FullyShardedDataParallel
X = torch.randn(2, 4, 4, generator=torch.Generator().manual_seed(0))  # a batch for each rank
SGD = functools.partial(torch.optim.SGD, lr=0.1)


def make(seed=0):
    torch.manual_seed(seed)
    return nn.Sequential(nn.Linear(4, 6), nn.Tanh(), nn.Linear(6, 4))


def step(model, optimizer=None, x=None, context=contextlib.nullcontext()):  # noqa: B008
    optimizer = optimizer or SGD(model.parameters())
    with context:
        loss = model(X[dist.get_rank()].cuda() if x is None else x).square().mean()
    loss.backward()
    optimizer.step()
    return model


def whole(model):
    return get_model_state_dict(model, options=StateDictOptions(full_state_dict=True))


def hybrid_shard(rank, folder):
    policy, strategy = fsdp.wrap.ModuleWrapPolicy([nn.Linear]), fsdp.ShardingStrategy.HYBRID_SHARD
    return whole(step(FSDP(make(), auto_wrap_policy=policy, sharding_strategy=strategy, device_id=rank)))


def offloaded_fsdp1(rank, folder):
    model = step(FSDP(make(), cpu_offload=fsdp.CPUOffload(True), device_id=rank, sync_module_states=True))
    assert all(one.is_cpu and one.grad.is_cpu for one in model.parameters())
    return whole(model)


def offloaded_fsdp2(rank, folder):
    model = step(fsdp.fully_shard(make(), offload_policy=fsdp.CPUOffloadPolicy()))
    assert all(one.is_cpu and one.grad.is_cpu for one in model.parameters())
    return whole(model)


def offloaded_activations(rank, folder):
    return whole(step(DDP(make().cuda()), context=torch.autograd.graph.save_on_cpu(pin_memory=True)))


def inputs_that_ddp_moves(rank, folder):
    model = DDP(make().to(rank), [rank], gradient_as_bucket_view=True)
    model.module.register_forward_pre_hook(lambda _, inputs: seen.append(inputs[0].device))
    seen = []
    step(model, x=X[rank])
    assert {*seen, *(one.grad.device for one in model.parameters())} == {torch.device("cuda", rank)}
    return whole(model)


def sharded_optimizer(rank, folder):
    model = DDP(make().cuda())
    step(model, optimizer := ZeroRedundancyOptimizer(model.parameters(), torch.optim.SGD, lr=0.1))
    optimizer.consolidate_state_dict()
    return whole(model)


def scaled_and_fused(rank, folder):
    return scaled(DDP(make().cuda()), rank, fused=True)


def scaled_and_sharded(rank, folder):
    return scaled(fsdp.fully_shard(make()), rank)  # PyTorch has no fused SGD for DTensors


def scaled(model, rank, **options):
    scaler = torch.amp.GradScaler()
    scaler.scale(model(X[rank].cuda()).square().mean()).backward()
    scaler.unscale_(optimizer := SGD(model.parameters(), **options))
    assert nn.utils.clip_grad_norm_(model.parameters(), 100).is_cuda and scaler.get_scale() == 65536
    scaler.step(optimizer)
    scaler.update()
    return whole(model)


def tensor_parallel(rank, folder):
    plan = {"0": parallel.ColwiseParallel(), "2": parallel.RowwiseParallel()}
    model = step(parallel.parallelize_module(make(), dist.init_device_mesh("cuda", [2]), plan), x=X.cuda())
    weight = model[0].weight.detach()
    assert torch.equal(weight.redistribute(placements=[dist.tensor.Shard(1)]).full_tensor(), weight.full_tensor())
    return whole(model)


def pipeline(rank, folder):
    model = make().cuda()
    stage = pipelining.PipelineStage(model[2:] if rank else model[:2], rank, 2, torch.device("cuda", rank))
    schedule, x = pipelining.Schedule1F1B(stage, 2, nn.functional.mse_loss), X.flatten(0, 1).cuda()
    schedule.step(target=0 * x) if rank else schedule.step(x)
    SGD(model.parameters()).step()
    for index, parameter in enumerate(model.parameters()):
        dist.broadcast(parameter.data, index // 2)
    return model.state_dict()


def through_checkpoint(shard, rank, folder):
    checkpoint.save(get_model_state_dict(step(shard(make().cuda()))), checkpoint_id=folder)
    checkpoint.load(state := get_model_state_dict(model := shard(make(1).cuda())), checkpoint_id=folder)
    assert all(one.is_cuda for one in state.values())
    set_model_state_dict(model, state)
    return whole(model)


WAYS = {
    one.__name__: one
    for one in (hybrid_shard, offloaded_fsdp1, offloaded_fsdp2, offloaded_activations, inputs_that_ddp_moves)
    + (sharded_optimizer, scaled_and_fused, scaled_and_sharded, tensor_parallel, pipeline)
}
WAYS.update({f"saved_{one.__name__}": functools.partial(through_checkpoint, one) for one in (FSDP, fsdp.fully_shard)})


def main(names, folder):
    warnings.simplefilter("ignore")
    dist.init_process_group("nccl")
    torch.cuda.set_device(rank := dist.get_rank())
    found = {}
    for name in names:
        try:
            found[name] = {key: value.cpu() for key, value in WAYS[name](rank, f"{folder}/{name}").items()}
        except Exception:
            found[name] = traceback.format_exc()
    return found


@launches
class Paths(unittest.TestCase):
    def check(self, names, cluster):
        with tempfile.TemporaryDirectory() as folder, warnings.catch_warnings():
            warnings.simplefilter("ignore")
            result = consim.launch(main, {"topology": {"nodes": 2}, "cluster": cluster}, args=(names, folder))
        expected = step(make(), x=X).state_dict()
        for found in result.summary["return_values"]:
            for name in names:
                with self.subTest(name):
                    self.assertIsInstance(found[name], dict, found[name])
                    torch.testing.assert_close(found[name], expected, rtol=0, atol=1e-6)  # sums in another order

    def test_hybrid_shard_spans_the_simulated_server(self):
        self.check(["hybrid_shard"], {"step_time": "1 ms"})

    def test_all_with_and_without_counted_operators(self):
        for cluster in ({}, {"step_time": "1 ms"}):
            self.check(list(WAYS), cluster)


if __name__ == "__main__":
    unittest.main()
