"""Asynchronous elastic averaging: rank 0 serves whoever calls first. The checksum depends on timing."""

import hashlib

import torch
import torch.distributed as dist
from torch import nn
from torch.nn.utils import parameters_to_vector, vector_to_parameters

ROUNDS, UP, DOWN = 12, 1, 2
dist.init_process_group("gloo")
rank, size = dist.get_rank(), dist.get_world_size()
torch.manual_seed(0)
teacher = torch.randn(32, 4)
model = nn.Sequential(nn.Linear(32, 128), nn.Tanh(), nn.Linear(128, 4))
optimizer = torch.optim.SGD(model.parameters(), lr=0.05)
torch.manual_seed(1 + rank)
center = parameters_to_vector(model.parameters()).detach()

if rank == 0:
    theirs, order = torch.empty_like(center), []
    for _ in range(ROUNDS * (size - 1)):
        order.append(dist.recv(theirs, tag=UP))
        dist.send(center, order[-1], tag=DOWN)
        center.lerp_(theirs, 0.3)
    bits = hashlib.sha256(center.numpy().tobytes()).hexdigest()[:12]
    print(f"checksum {center.double().abs().sum():.9f} bits {bits} order {''.join(map(str, order))}")
else:
    for _ in range(ROUNDS):
        for _ in range(rank):  # ranks differ in speed
            x = torch.randn(16, 32)
            optimizer.zero_grad()
            nn.functional.cross_entropy(model(x), (x @ teacher).argmax(1)).backward()
            optimizer.step()
        own = parameters_to_vector(model.parameters()).detach()
        dist.send(own, 0, tag=UP)
        dist.recv(center, 0, tag=DOWN)
        vector_to_parameters(own.lerp(center, 0.3), model.parameters())
dist.barrier()
dist.destroy_process_group()
