"""Which federated method helps when clients differ in size and in labels?"""

import copy

import matplotlib.pyplot as plt
import torch
import torch.nn.functional as F
from torch import Tensor, nn

import consim
from consim import Context, Exchange, Outbox, Step


class FedAvg(consim.Rule):
    def exchanges(self, first: bool, periodic: bool) -> list[Exchange]:
        return [Exchange(exact=True)] if periodic else []


class WithStart(FedAvg):
    variables = {"start": "node"}

    def on_round_start(self, step: Step, out: Outbox) -> None:
        out.combine(self.start, self.x)


class FedNova(WithStart):
    def on_round_end(self, step: Step, out: Outbox) -> None:
        scale = sum(one.share * one.round_steps for one in step.participants) / step.round_steps
        out.combine(self.x, (self.start, 1 - scale), (self.x, scale))


class FedAdam(WithStart):
    variables = dict.fromkeys(["start", "m", "v"], "node")

    def server_step(self, step: Step, start: Tensor, x: Tensor, m: Tensor, v: Tensor) -> None:
        m.lerp_(x - start, 0.1)
        v.lerp_((x - start) ** 2, 0.01)
        x.copy_(start + 0.03 * m / (v.sqrt() + 1e-3))

    def mixed(self, step: Step, exchange: int, out: Outbox) -> None:
        out.call(self.server_step, reads=[self.start], writes=[self.x, self.m, self.v])


class Scaffold(WithStart):
    variables = {"start": "node", "c": "node", "own_c": "client", "change": "node", "direction": "node"}

    def exchanges(self, first: bool, periodic: bool) -> list[Exchange]:
        return [Exchange([self.x, self.change], exact=True)] if periodic else []

    def adapt(self, step: Step, out: Outbox) -> None:
        out.combine(self.direction, self.gradient, self.c, (self.own_c, -1))
        out.apply(self.direction)

    def on_round_end(self, step: Step, out: Outbox) -> None:
        scale = step.div_lr(1 / step.round_steps)
        out.combine(self.change, (self.start, scale), (self.x, -scale), (self.c, -1))
        out.combine(self.own_c, self.own_c, self.change)
        out.combine(self.change, (self.change, 1 / (step.clients * step.share)))  # c is the plain mean of all clients

    def mixed(self, step: Step, exchange: int, out: Outbox) -> None:
        out.combine(self.c, self.c, self.change)


class Moon(nn.Module):
    def __init__(self, model: nn.Sequential) -> None:
        super().__init__()
        self.body, self.head = model
        self.received, self.previous = (copy.deepcopy(self.body).requires_grad_(False) for _ in range(2))

    def on_round_start(self, context: Context) -> None:
        self.received.load_state_dict(self.body.state_dict())

    def on_round_end(self, context: Context) -> None:
        self.previous.load_state_dict(self.body.state_dict())

    def step(self, batch: tuple[Tensor, Tensor]) -> dict[str, Tensor]:
        x, y = batch
        features = self.body(x)
        logits = self.head(features)
        if not self.training:
            return {"loss": F.cross_entropy(logits, y), "logits": logits}
        similarity = torch.stack([F.cosine_similarity(features, one(x)) for one in (self.received, self.previous)], 1)
        contrast = F.cross_entropy(similarity / 0.5, torch.zeros_like(y))
        return {"loss": F.cross_entropy(logits, y) + contrast, "contrast": contrast}


class Ditto(nn.Module):
    def __init__(self, model: nn.Module) -> None:
        super().__init__()
        self.shared, self.personal = model, copy.deepcopy(model)

    def on_round_start(self, context: Context) -> None:
        self.received = [one.clone() for one in self.shared.parameters()]

    def step(self, batch: tuple[Tensor, Tensor], context: Context) -> dict[str, Tensor]:
        x, y = batch
        logits = (self.shared if context.client is None else self.personal)(x)
        loss = F.cross_entropy(logits, y)
        if self.training:
            distance = sum((v - w).square().sum() for v, w in zip(self.personal.parameters(), self.received))
            loss = loss + 0.1 / 2 * distance + F.cross_entropy(self.shared(x), y)
        return {"loss": loss, "logits": logits}


def methods(model: nn.Sequential) -> dict[str, dict]:
    plain, state = {"model": model, "loss": F.cross_entropy}, "cluster.client_state"
    personal = {"tensors": ["personal.*"], "attributes": "node"}
    return {
        **{rule.__name__: {**plain, "rule": rule} for rule in (FedAvg, FedNova, FedAdam)},
        "SCAFFOLD": {**plain, "rule": Scaffold},
        "MOON": {"model": Moon(model), "step": Moon.step, "rule": FedAvg, "set": {state: {"attributes": "client"}}},
        "Ditto": {"model": Ditto(model), "step": Ditto.step, "rule": FedAvg, "set": {state: personal}},
    }


def client_data(size: int) -> tuple[Tensor, Tensor]:
    labels = torch.multinomial(torch.distributions.Dirichlet(torch.full((10,), 0.1)).sample(), size, replacement=True)
    return centers[labels] + torch.randn(size, 16), labels


torch.manual_seed(0)
centers = 0.7 * torch.randn(10, 16)
data = [client_data(2 * size) for size in range(12, 132, 6)]
train, test = ([(x[half::2], y[half::2]) for x, y in data] for half in (0, 1))
model = nn.Sequential(nn.Sequential(nn.Linear(16, 32), nn.Tanh()), nn.Linear(32, 10))
scenario = {
    "topology": {"family": "complete", "nodes": 4},
    "cluster": {"clients": 20},
    "workload": {"batch_size": 16},
    "optimizer": {"learning_rate": 0.1},
    "algorithm": {"local_epochs": 2, "weights": "samples"},
    "run": {"rounds": 40, "evaluate_every_rounds": 2, "evaluate_local_models": "always", "evaluate_clients": "all"},
}
for name, method in methods(model).items():
    result = consim.run(scenario, train=train, local_test=test, threads=1, **method)
    result.plot("local_test_accuracy_weighted", x="round", label=name).legend()
plt.savefig("federated_methods.svg")
