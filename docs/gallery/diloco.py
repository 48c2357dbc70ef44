"""How rarely can DiLoCo synchronize a language model?"""

import matplotlib.pyplot as plt
import torch
import torch.nn.functional as F
from torch import nn

import consim

torch.manual_seed(0)
VOCABULARY, WIDTH = 32, 32
table = torch.randint(VOCABULARY, (VOCABULARY, 2))  # a language in which two tokens can follow each token
tokens = torch.randint(VOCABULARY, (2304, 17))
for position in range(1, 17):
    tokens[:, position] = table[tokens[:, position - 1], torch.randint(2, (len(tokens),))]
train, test = ((part[:, :-1], part[:, 1:]) for part in tokens.split(2048))
model = nn.Sequential(nn.Embedding(VOCABULARY, WIDTH), nn.Tanh(), nn.Linear(WIDTH, VOCABULARY))


def loss(logits: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
    return F.cross_entropy(logits.flatten(0, 1), targets.flatten())


scenario = {
    "topology": {"family": "complete", "nodes": 4},
    "workload": {"batch_size": 4},
    "optimizer": {"kind": "adamw", "learning_rate": 0.003},
    "run": {"steps": 200, "evaluate_every_steps": 20, "train_samples_evaluated": 0},
}
algorithms: dict[str, dict[str, object]] = {"all-reduce": {"kind": "allreduce"}}
algorithms |= {f"DiLoCo, H = {period}": {"kind": "diloco", "period": period} for period in (20, 100)}
ax = plt.figure().subplots()
final = {}
for label, algorithm in algorithms.items():
    result = consim.run(scenario | {"algorithm": algorithm}, model=model, loss=loss, train=train, test=test, threads=1)
    final[label] = result.evaluations.iloc[-1]
    sent = f"{final[label].bytes_sent / 1e6:.2g} MB sent"
    ax.semilogy(result.evaluations.step, result.evaluations.test_perplexity, label=f"{label} ({sent})")

ax.axhline(2, color="gray", linestyle=":", label="two equally likely tokens")
ax.set(xlabel="step", ylabel="test perplexity")
ax.set_yticks([2, 5, 10, 20], ["2", "5", "10", "20"])
ax.minorticks_off()
ax.legend()
plt.savefig("diloco.svg")
