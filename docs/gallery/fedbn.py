"""Does it help to keep batch norm local when clients' features differ?"""

import matplotlib.pyplot as plt
import torch
from torch import nn
from torch.utils.data import TensorDataset

import consim

torch.manual_seed(0)
x, gains = torch.randn(8, 384, 8), torch.randn(8, 1, 8)  # each client's sensors have their own gains
train, test = ([*map(TensorDataset, part * gains, part[..., :3].argmax(2))] for part in x.split(256, 1))
model = nn.Sequential(nn.BatchNorm1d(8), nn.Linear(8, 3))
scenario = {
    "topology": {"family": "complete", "nodes": 4},
    "cluster": {"clients": 8},
    "optimizer": {"learning_rate": 0.3},
    "algorithm": {"kind": "fedavg", "period": 2},
    "run": {"steps": 400, "evaluate_every_steps": 40, "evaluate_local_models": "always", "evaluate_clients": "all"},
}
task = {"model": model, "loss": nn.CrossEntropyLoss(), "train": train, "local_test": test, "threads": 1}
methods = {"FedAvg": {}, "FedBN": {"cluster.client_state.tensors": ["0.*"]}}
for label, keys in methods.items():
    consim.run(scenario, set=keys, **task).plot("local_test_accuracy_mean", x="step", label=label).legend()
plt.savefig("fedbn.svg")
