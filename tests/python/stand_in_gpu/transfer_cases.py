"""Programs that count transfers and waits: transfer_cases.py NAME... runs them as cases.py does."""

import torch
import traffic
from torch import nn
from torch.nn import functional as F
from traffic import evaluation, mlp, training


def step(model, batch):
    logits = model(batch[0])
    return {"loss": F.cross_entropy(logits, batch[1]), "logits": logits, "scale": logits.std(), "mean": logits.mean()}


class SignSgd(torch.optim.Optimizer):
    def __init__(self, parameters):
        super().__init__(parameters, {"lr": 0.01})

    def step(self):
        for one in self.param_groups[0]["params"]:
            one.data -= self.param_groups[0]["lr"] * one.grad.sign()


def with_norm():
    return mlp(nn.BatchNorm1d(traffic.WIDTH))


def regression():
    return {"loss": F.mse_loss, "targets": lambda labels: 0.1 + 0.5 * labels[:, None].expand(-1, 2)}


TRAINING = {
    "Shared calls": dict,
    "… with data on the GPU": lambda: {"data": "cuda"},
    "… with the model on the GPU": lambda: {"model": mlp().cuda()},
    "… with batch norm": lambda: {"model": with_norm()},
    "… with frozen weights": lambda: {"model": mlp(is_frozen=True)},
    "… with frozen weights on the GPU": lambda: {"model": mlp(is_frozen=True).cuda()},
    "… with `step=` and two logged values": lambda: {"step": step},
    "… with `optimizer=torch.optim.Adam`": lambda: {"optimizer": torch.optim.Adam},
    "… with a custom optimizer class and batch norm": lambda: {
        "model": with_norm(),
        "optimizer": lambda model: SignSgd(model.parameters()),
    },
    "One node at a time": lambda: {"kernels": False},
    "… with batch norm and `step=`": lambda: {"kernels": False, "model": with_norm(), "step": step},
    "… with two micro-batches": lambda: {"set": {"workload.micro_batch_size": 2}},
    "… with a frozen layer": lambda: {"kernels": False, "model": mlp(is_frozen=True)},
    "… in float16": lambda: {"set": {"workload.precision": "float16"}},
    '`backend="host"`': lambda: {"backend": "host"},
}
EVALUATION = {
    "Evaluation of the averaged model": dict,
    "… with test data on the GPU": lambda: {"data": "cuda"},
    "… with batch norm and frozen weights": lambda: {"model": mlp(nn.BatchNorm1d(traffic.WIDTH), is_frozen=True)},
    "… with `step=` and `metrics=`": lambda: {"step": step, "metrics": {"mean": lambda logits, _: logits.mean()}},
    "… with a regression loss": regression,
    '… with `backend="host"`': lambda: {"backend": "host"},
    "Evaluation of the averaged model and of each node": lambda: {"set": {"run.evaluate_local_models": "always"}},
}
COLUMNS = "uploads", "upload bytes", "downloads", "download bytes", "waits"


def table():
    lines = ["| Work | Uploads | Bytes | Downloads | Bytes | Waits |", "|---|---:|---:|---:|---:|---:|"]
    for count, ways in ((training, TRAINING), (evaluation, EVALUATION)):
        for name, options in ways.items():
            counts = count(**options())
            lines.append(f"| {name} | {' | '.join(f'{counts[column]:,}' for column in COLUMNS)} |")
    return "\n".join(lines)
