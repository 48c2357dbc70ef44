"""In which phase of training does consensus matter?"""

import shutil
import tempfile

import torch.nn.functional as F
from torch import nn

import consim

train, test = consim.dataset("synthetic_images", height=8, width=8, test_samples=4000)
scenario = {
    "topology": {"family": "ring", "nodes": 12},
    "workload": {"batch_size": 16, "partition": {"kind": "dirichlet", "alpha": 0.1}},  # non-IID data
    "optimizer": {"momentum": 0.9, "learning_rate": {"peak": 0.05, "decay_at": [0.7]}},
    "run": {"steps": 100, "evaluate_every_steps": 100, "evaluate_local_models": "never"},
}


def model() -> nn.Module:
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 64), nn.ReLU(), nn.Linear(64, 10))


with tempfile.TemporaryDirectory() as folder:  # keep the folder of a real study, to resume or extend it
    answer = consim.study(scenario, model=model, loss=F.cross_entropy, train=train, test=test, output_dir=folder)
    shutil.copy(str(answer.figure), "consensus_study.svg")
print(answer)
