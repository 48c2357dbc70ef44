"""Decentralized SGD: after each step a rank averages its parameters with both neighbors in a ring."""

import hashlib

import torch
import torch.distributed as dist
from torch import nn
from torch.nn.utils import parameters_to_vector, vector_to_parameters

dist.init_process_group("gloo")
rank, size = dist.get_rank(), dist.get_world_size()
torch.manual_seed(0)
teacher = torch.randn(32, 4)
model = nn.Sequential(nn.Linear(32, 128), nn.Tanh(), nn.Dropout(0.1), nn.Linear(128, 4))
optimizer = torch.optim.SGD(model.parameters(), lr=0.05, momentum=0.9)
torch.manual_seed(1 + rank)
neighbors = [(rank - 1) % size, (rank + 1) % size]

for _ in range(24):
    x = torch.randn(16, 32)
    optimizer.zero_grad()
    loss = nn.functional.cross_entropy(model(x), (x @ teacher).argmax(1))
    loss.backward()
    optimizer.step()

    own = parameters_to_vector(model.parameters()).detach()
    received = [torch.empty_like(own) for _ in neighbors]
    transfers = [dist.P2POp(dist.isend, own, peer) for peer in neighbors]
    transfers += [dist.P2POp(dist.irecv, buffer, peer) for buffer, peer in zip(received, neighbors)]
    for work in dist.batch_isend_irecv(transfers):
        work.wait()
    vector_to_parameters((own + received[0] + received[1]) / 3, model.parameters())

own = parameters_to_vector(model.parameters()).detach()
models = [torch.empty_like(own) for _ in range(size)]
dist.all_gather(models, own)
if rank == 0:
    flat = torch.stack(models).double()
    distance = (flat - flat.mean(0)).square().sum(1).mean().sqrt()
    bits = hashlib.sha256(flat.numpy().tobytes()).hexdigest()[:12]
    print(f"checksum {flat.abs().sum():.9f} bits {bits} consensus distance {distance:.9f}")
dist.destroy_process_group()
