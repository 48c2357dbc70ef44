"""Fully sharded data parallelism on CPUs: all-gather of parameters, reduce-scatter of gradients."""

import hashlib

import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

dist.init_process_group("gloo")
rank = dist.get_rank()
mesh = init_device_mesh("cpu", (dist.get_world_size(),))
torch.manual_seed(0)
teacher = torch.randn(32, 4)
model = nn.Sequential(nn.Linear(32, 128), nn.Tanh(), nn.Linear(128, 128), nn.Tanh(), nn.Linear(128, 4))
for part in (model[0], model[2], model):
    fully_shard(part, mesh=mesh)
optimizer = torch.optim.SGD(model.parameters(), lr=0.05, momentum=0.9)
torch.manual_seed(1 + rank)

for _ in range(24):
    x = torch.randn(16, 32)
    optimizer.zero_grad()
    loss = nn.functional.cross_entropy(model(x), (x @ teacher).argmax(1))
    loss.backward()
    optimizer.step()

flat = torch.cat([p.full_tensor().detach().flatten() for p in model.parameters()])
if rank == 0:
    bits = hashlib.sha256(flat.numpy().tobytes()).hexdigest()[:12]
    print(f"checksum {flat.double().abs().sum():.9f} bits {bits} loss {loss.item():.7f}")
dist.destroy_process_group()
