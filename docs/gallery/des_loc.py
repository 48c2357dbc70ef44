"""How rarely can local Adam average its moments?"""

import matplotlib.pyplot as plt
import torch

import consim


class DesLoc(consim.Rule):
    def __init__(self, periods: tuple[int, int, int], radius: float = 1.0) -> None:
        self.periods, self.radius, self.betas = periods, radius, (0.9, 0.99)
        self.variables = {"u": "common", "v": "common"}  # a joining node receives the moments too

    def exchanges_at(self, step: consim.Step) -> list[consim.Exchange]:
        due = [one for one, period in zip((self.x, self.u, self.v), self.periods) if step.done % period == 0]
        return [consim.Exchange(due, exact=True, order="combine_then_adapt")] if due else []

    def adam(self, step: consim.Step, g: torch.Tensor, x: torch.Tensor, u: torch.Tensor, v: torch.Tensor) -> None:
        g = g.clamp(-self.radius, self.radius)
        u.lerp_(g, 1 - self.betas[0])
        v.lerp_(g * g, 1 - self.betas[1])
        x -= step.learning_rate * u / (v.sqrt() + 1e-8)

    def adapt(self, step: consim.Step, out: consim.Outbox) -> None:
        out.call(self.adam, reads=[self.gradient], writes=[self.x, self.u, self.v])


torch.manual_seed(0)
x, teacher = torch.randn(4608, 20), torch.randn(20, 10)
train, test = ((part, (part @ teacher).argmax(1)) for part in x.split(4096))
model, loss = torch.nn.Linear(20, 10), torch.nn.CrossEntropyLoss()
scenario = {
    "topology": {"family": "complete", "nodes": 4},
    "workload": {"batch_size": 8},
    "optimizer": {"learning_rate": 0.02},
    "run": {"steps": 288, "evaluate_every_steps": 24, "train_samples_evaluated": 0},
}
methods = {"every step": (1, 1, 1), "local Adam": (8, 8, 8), "DES-LOC": (8, 24, 48)}
ax = plt.figure().subplots()
final = {}
for name, periods in methods.items():
    result = consim.run(scenario, model=model, loss=loss, train=train, test=test, rule=DesLoc(periods), threads=1)
    rows = result.evaluations[result.evaluations.step > 0]
    ax.semilogx(rows.bytes_sent / 1e6, rows.test_loss, label=f"{name} {periods}")
    final[name] = rows.iloc[-1]

ax.set(xlabel="traffic [MB]", ylabel="test loss")
ax.legend(loc="lower center", bbox_to_anchor=(0.47, 1), ncol=3, columnspacing=1, title="periods of x, u and v")
plt.savefig("des_loc.svg")
