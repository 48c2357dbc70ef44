"""Does it help to keep batch norm local when clients' features differ?"""

import matplotlib.pyplot as plt
import torch
from torch import nn
from torch.utils.data import TensorDataset

import consim


class FedBN(consim.Rule):
    def __init__(self, private: list[str]) -> None:
        self.period, self.variables = 2, {"shared": {"kind": "declared", "exclude": private}}

    def exchanges(self, first: bool, periodic: bool) -> list[consim.Exchange]:
        return [consim.Exchange([self.shared], exact=True)] if periodic else []

    def adapt(self, step: consim.Step, out: consim.Outbox) -> None:
        out.apply()
        if step.periodic:
            out.combine(self.shared, self.x)
            out.compress(self.shared)  # zeroes the private parameters
            out.combine(self.x, self.x, (self.shared, -1))

    def mixed(self, step: consim.Step, exchange: int, out: consim.Outbox) -> None:
        out.combine(self.x, self.x, self.shared)


torch.manual_seed(0)
x, gains = torch.randn(4, 384, 8), torch.randn(4, 1, 8)  # each client's sensors have their own gains
train, test = ([*map(TensorDataset, part * gains, part[..., :3].argmax(2))] for part in x.split(256, 1))
model = nn.Sequential(nn.BatchNorm1d(8), nn.Linear(8, 3))
run = {"steps": 200, "evaluate_every_steps": 20, "evaluate_local_models": "always"}
scenario = {"topology": {"family": "complete", "nodes": 4}, "optimizer": {"learning_rate": 0.3}, "run": run}
task = {"model": model, "loss": nn.CrossEntropyLoss(), "train": train, "local_test": test, "threads": 1}
for label, private in {"FedAvg": [], "FedBN": ["0.*"]}.items():
    consim.run(scenario, rule=FedBN(private), **task).plot("local_test_accuracy_mean", x="step", label=label).legend()
plt.savefig("fedbn.svg")
