"""Can nodes that each see a slice of the input range learn the whole function?"""

import matplotlib.pyplot as plt
import numpy as np
import torch
from torch import nn

import consim

torch.manual_seed(0)
x = torch.linspace(-3, 3, 256).unsqueeze(1)
y = torch.sin(2 * x)
np.save("slices.npy", np.arange(256) // 64)  # the node of each sample: four contiguous slices
model = nn.Sequential(nn.Linear(1, 32), nn.Tanh(), nn.Linear(32, 32), nn.Tanh(), nn.Linear(32, 1))
scenario = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"partition": {"kind": "file", "file": "slices.npy"}},
    "optimizer": {"learning_rate": 0.03, "momentum": 0.9},
    "run": {"steps": 300, "evaluate_every_epochs": 0},
}
algorithms = {"gossip in every step": {"kind": "dsgd"}, "one average at the end": {"kind": "local_sgd", "period": 300}}
results = {
    label: consim.run(
        {**scenario, "algorithm": algorithm}, model=model, loss=nn.MSELoss(), train=(x, y), test=(x, y), threads=1
    )
    for label, algorithm in algorithms.items()
}

ax = plt.figure().subplots()
ax.plot(x, y, "-", color="0.8", linewidth=6, label="target")
errors = {}
for label, result in results.items():
    model.load_state_dict(result.state_dict())  # the average of the nodes' models
    prediction = model(x).detach()
    ax.plot(x, prediction, label=label)
    errors[label] = nn.functional.mse_loss(prediction, y).item()

ax.secondary_xaxis("top").set_ticks([-2.25, -0.75, 0.75, 2.25], [f"data of node {node}" for node in range(4)])
ax.set(xlabel="input", ylabel="prediction", xticks=[-3, -1.5, 0, 1.5, 3], ylim=(-1.7, 1.3))
ax.legend(loc="lower center", ncol=3)
plt.savefig("custom_model.svg")
