"""How much accuracy does the noise of DP-FedAvg cost?"""

import matplotlib.pyplot as plt
import torch

import consim


class DpFedAvg(consim.Rule):
    variables, period = ("anchor", "update"), 5

    def __init__(self, noise: float, clip: float = 0.5, nodes: int = 8) -> None:
        self.clip, self.deviation = clip, noise * clip / nodes**0.5  # the sum of the updates has noise × clip

    def exchanges(self, first: bool, periodic: bool) -> list[consim.Exchange]:
        return [consim.Exchange([self.update], exact=True)] if periodic else []

    def privatize(self, step: consim.Step, x: torch.Tensor, anchor: torch.Tensor, update: torch.Tensor) -> None:
        update.copy_(x - anchor)
        update.mul_(self.clip / update.norm().clamp(min=self.clip)).add_(self.deviation * torch.randn_like(update))

    def adapt(self, step: consim.Step, out: consim.Outbox) -> None:
        if step.number % self.period == 0:
            out.combine(self.anchor, self.x)
        out.apply()
        if step.periodic:
            out.call(self.privatize, reads=[self.x, self.anchor], writes=[self.update])

    def mixed(self, step: consim.Step, exchange: int, out: consim.Outbox) -> None:
        out.combine(self.x, self.anchor, self.update)


torch.manual_seed(0)
x, model, loss = torch.randn(1536, 16), torch.nn.Linear(16, 4), torch.nn.CrossEntropyLoss()
train, test = ((part, part[:, :4].argmax(1)) for part in x.split(1024))
scenario = {"topology": {"family": "complete", "nodes": 8}, "run": {"steps": 80, "evaluate_every_steps": 10}}
for noise in (0, 1, 4):
    result = consim.run(scenario, model=model, loss=loss, train=train, test=test, rule=DpFedAvg(noise), threads=1)
    result.plot("test_accuracy", x="step", label=f"noise multiplier {noise}").legend()
plt.savefig("dp_fedavg.svg")
