"""Does a custom compressor need error feedback?"""

import matplotlib.pyplot as plt
import torch

import consim


class ScaledSign(consim.Rule):
    def __init__(self, feedback: bool) -> None:
        self.feedback = feedback
        self.variables = {"error": None, "sent": {"kind": "declared", "ratio": 1 / 32, "bytes": 4}}  # bits and a scale

    def exchanges(self, first: bool, periodic: bool) -> list[consim.Exchange]:
        return [consim.Exchange([self.sent])]

    def compress(self, step: consim.Step, gradient: torch.Tensor, error: torch.Tensor, sent: torch.Tensor) -> None:
        wanted = gradient + error if self.feedback else gradient
        sent.copy_(wanted.abs().mean() * wanted.sign())
        error.copy_(wanted - sent)

    def adapt(self, step: consim.Step, out: consim.Outbox) -> None:
        out.call(self.compress, reads=[self.gradient], writes=[self.error, self.sent])

    def mixed(self, step: consim.Step, exchange: int, out: consim.Outbox) -> None:
        out.apply(self.sent)


torch.manual_seed(0)
x, model, loss = torch.randn(4, 32, 16), torch.nn.Linear(16, 1), torch.nn.MSELoss()
train = [torch.utils.data.TensorDataset(own, own @ (1 + torch.randn(16, 1).square())) for own in x]  # non-IID
scenario = {"topology": {"family": "complete", "nodes": 4}, "run": {"steps": 200, "evaluate_every_steps": 10}}
task = {"model": model, "loss": loss, "train": train, "local_test": train, "set": {"optimizer.learning_rate": 0.02}}
final = {}
for label, rule in {"uncompressed": None, "1 bit": ScaledSign(False), "1 bit, feedback": ScaledSign(True)}.items():
    result = consim.run(scenario, rule=rule, **task, threads=1)
    result.plot("test_loss", x="step", label=label).legend()
    final[label] = result.evaluations.iloc[-1]
plt.savefig("error_feedback.svg")
