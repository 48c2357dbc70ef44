"""Does Krum withstand Byzantine nodes that send noise?"""

import matplotlib.pyplot as plt
import torch

import consim

BYZANTINE = 2


def select(step: consim.Step, *tensors: torch.Tensor) -> None:
    """Replaces x, the last tensor, by the model that is closest to its n − f − 2 nearest neighbors."""
    models = torch.stack(tensors)
    squares = (models[:, None] - models).square().sum(2)
    scores = squares.sort().values[:, 1 : len(models) - BYZANTINE - 1].sum(1)
    tensors[-1].copy_(models[scores.argmin()])


class Krum(consim.Rule):
    def receive_all(self, step: consim.Step, messages: list[consim.Message], out: consim.Outbox) -> None:
        out.call(select, reads=[message.term(self.x) for message in messages], writes=[self.x])


torch.manual_seed(0)
x, model, loss = torch.randn(1536, 16), torch.nn.Linear(16, 4), torch.nn.CrossEntropyLoss()
train, test = ((part, part[:, :4].argmax(1)) for part in x.split(1024))
scenario = {
    "topology": {"family": "complete", "nodes": 8},
    "cluster": {"attackers": {"kind": "noise", "fraction": BYZANTINE / 8}},
    "run": {"steps": 60, "evaluate_every_steps": 5},
}
accuracy = {}
for label, rule in {"mean (D-SGD)": None, "Krum": Krum}.items():
    result = consim.run(scenario, model=model, loss=loss, train=train, test=test, rule=rule, threads=1)
    result.plot("test_accuracy", x="step", label=label).legend()
    accuracy[label] = result.evaluations.test_accuracy.iloc[-1]
plt.savefig("krum.svg")
