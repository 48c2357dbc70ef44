"""How few parameters can SPARTA average in each step?"""

import matplotlib.pyplot as plt
import torch

import consim


class Sparta(consim.Rule):
    def __init__(self, share: float) -> None:
        self.share, self.variables = share, {"sent": {"kind": "declared", "ratio": share}}

    def exchanges(self, first: bool, periodic: bool) -> list[consim.Exchange]:
        return [consim.Exchange([self.sent], exact=True)]

    def take(self, step: consim.Step, x: torch.Tensor, sent: torch.Tensor) -> None:
        generator = torch.Generator().manual_seed(int(step.shared_random() * 2**53))  # the same on all nodes
        chosen = torch.randperm(len(x), generator=generator)[: round(self.share * len(x))]
        sent.zero_()[chosen] = x[chosen]
        x[chosen] = 0

    def adapt(self, step: consim.Step, out: consim.Outbox) -> None:
        out.apply()
        out.call(self.take, writes=[self.x, self.sent])

    def mixed(self, step: consim.Step, exchange: int, out: consim.Outbox) -> None:
        out.combine(self.x, self.x, self.sent)


torch.manual_seed(0)
x, model, loss = torch.randn(1536, 49), torch.nn.Linear(49, 4), torch.nn.CrossEntropyLoss()
train, test = ((part, part[:, :4].argmax(1)) for part in x.split(1024))
scenario = {"topology": {"family": "complete", "nodes": 4}, "run": {"steps": 150, "evaluate_every_epochs": 0}}
distance = {}
for share in (0.005, 0.05, 0.5):
    result = consim.run(scenario, model=model, loss=loss, train=train, test=test, rule=Sparta(share), threads=1)
    result.plot("consensus_distance", x="step", label=f"{100 * share:g} % of the parameters").legend(loc=(0.55, 0.15))
    distance[share] = result.steps.consensus_distance.iloc[-1]
plt.savefig("sparta.svg")
