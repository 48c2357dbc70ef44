"""How much slower is DDP across three regions?"""

import matplotlib.pyplot as plt
import pandas as pd
import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.algorithms.model_averaging.averagers import PeriodicModelAverager

import consim


def train(period: int) -> None:
    """An ordinary torch.distributed program: DDP, or local SGD with a period above 1."""
    dist.init_process_group("gloo")
    torch.manual_seed(0)
    teacher, test = torch.randn(32, 10), torch.randn(1000, 32)
    model = nn.Sequential(nn.Linear(32, 512), nn.ReLU(), nn.Linear(512, 10))
    forward = nn.parallel.DistributedDataParallel(model) if period == 1 else model
    averager = PeriodicModelAverager(period) if period > 1 else None
    optimizer = torch.optim.SGD(model.parameters(), lr=0.3)
    torch.manual_seed(1 + dist.get_rank())
    for step in range(81):
        x = torch.randn(32, 32)
        optimizer.zero_grad()
        nn.functional.cross_entropy(forward(x), (x @ teacher).argmax(1)).backward()
        optimizer.step()
        if averager:
            averager.average_parameters(model.parameters())
        if step % 10 == 0:
            consim.log(test_accuracy=(model(test).argmax(1) == (test @ teacher).argmax(1)).float().mean())


latency = [[0.1, 40, 110], [40, 0.1, 75], [110, 75, 0.1]]  # one way, in ms
regions = {"sharing": "flows", "fabric": {"kind": "regions", "latency": latency, "latency_unit": "ms"}}
runs = {"DDP, one data center": (1, {}), "DDP, three regions": (1, regions), "local SGD, three regions": (10, regions)}
final: dict[str, pd.Series] = {}
for label, (period, network) in runs.items():
    scenario = {"topology": {"nodes": 6}, "cluster": {"step_time": "100 ms", "network": network}}
    result = consim.launch(train, scenario, args=[period])
    result.plot("test_accuracy", marker="o", label=label)
    final[label] = result.evaluations.iloc[-1]

plt.legend()
plt.savefig("three_regions.svg")
