"""FedAvg's options and the state of sampled clients, against plain PyTorch and NumPy loops."""

from __future__ import annotations

import copy
import functools
import pathlib
import signal
import tempfile
import unittest
import warnings
from collections.abc import Callable, Mapping
from typing import Any

import numpy
import torch
from torch import Tensor, nn

import consim

torch.manual_seed(0)
SIZES = [3, 8, 4, 6, 5]  # at most one batch, so a step doesn't depend on the order of the samples
DATA = [(torch.randn(size, 4) + client, torch.randn(size, 2)) for client, size in enumerate(SIZES)]
SHARDS = [torch.utils.data.TensorDataset(*one) for one in DATA]
LINEAR = nn.Linear(4, 2)
NORMED = nn.Sequential(nn.BatchNorm1d(4), nn.Linear(4, 2))
PERIOD, ROUNDS, RATE = 3, 5, 0.02
TOLERANCE = 2e-5  # float32 rounding over 15 steps on values of about 1; the options change them by 1e-3 or more


def scenario(nodes: int = 3, **algorithm: Any) -> dict[str, Any]:
    return {
        "topology": {"family": "complete", "nodes": nodes},
        "cluster": {"clients": len(SIZES), "step_time": "1 ms"},
        "workload": {"batch_size": max(SIZES)},
        "optimizer": {"learning_rate": RATE},
        "run": {"steps": PERIOD * ROUNDS, "evaluate_every_epochs": 0, "record_every_steps": 1},
        **({"algorithm": {"kind": "fedavg", "period": PERIOD, **algorithm}} if algorithm else {}),
    }


def run(keys: Any, **arguments: Any) -> tuple[Any, str]:
    """Returns the result and its notes."""
    task = {"model": LINEAR, "loss": nn.MSELoss(), "train": SHARDS, "test": DATA[0], "threads": 2, "progress": False}
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        result = consim.run(keys, **{**task, **arguments})
    return result, "\n".join(str(one.message) for one in caught)


@functools.cache
def sampled() -> list[list[int]]:
    """Returns the clients of each round, which a loss recognizes by their numbers of samples."""
    seen = []

    def loss(outputs: Tensor, targets: Tensor) -> Tensor:
        if torch.is_grad_enabled():
            seen.append(len(targets))
        return nn.functional.mse_loss(outputs, targets)

    run(scenario(weights="uniform"), loss=loss, threads=1)
    steps = numpy.reshape(seen[-3 * PERIOD * ROUNDS :], (ROUNDS, -1))
    return [sorted({SIZES.index(size) for size in one}) for one in steps]


def fedavg(model: nn.Module, rounds: list[list[int]], make: Callable[..., Any], keeps: bool) -> dict[str, Tensor]:
    """Returns the state dict after FedAvg with weights by sample count, over all its entries."""
    state = copy.deepcopy(model.state_dict())
    models = [copy.deepcopy(model) for _ in SIZES]
    optimizers = [make(one.parameters()) for one in models]
    for clients in rounds:
        for client in clients:
            models[client].load_state_dict(state)
            optimizer = optimizers[client] if keeps else make(models[client].parameters())
            for _ in range(PERIOD):
                optimizer.zero_grad()
                nn.functional.mse_loss(models[client](DATA[client][0]), DATA[client][1]).backward()
                optimizer.step()
        total = sum(SIZES[client] for client in clients)
        state = {key: sum(models[c].state_dict()[key] * (SIZES[c] / total) for c in clients) for key in state}
    return state


class Scaffold(consim.Rule):
    """SCAFFOLD, where a client's new control variate is the mean of its gradients in the round."""

    period = PERIOD

    def __init__(self, owner: str | None = "client") -> None:
        self.variables = {"own": owner, "server": "node", "direction": "node", "change": None}

    def exchanges(self, first: bool, periodic: bool) -> list[consim.Exchange]:
        return [consim.Exchange([self.x, self.change], exact=True)] if periodic else []

    def adapt(self, step: consim.Step, out: consim.Outbox) -> None:
        out.combine(self.change, self.change, (self.gradient, 1 / PERIOD), (self.own, -1 / PERIOD))
        out.combine(self.direction, self.gradient, self.server, (self.own, -1))
        out.apply(self.direction)
        if step.periodic:
            out.combine(self.own, self.own, self.change)

    def mixed(self, step: consim.Step, exchange: int, out: consim.Outbox) -> None:
        out.combine(self.server, self.server, (self.change, 3 / len(SIZES)))
        out.zero(self.change)


def scaffold() -> dict[str, Tensor]:
    x = torch.cat([LINEAR.weight, LINEAR.bias[:, None]], 1).detach().double().numpy()
    own = numpy.zeros((len(SIZES), *x.shape))
    for clients in sampled():
        server, models = own.mean(0), []
        for client in clients:
            inputs, targets = numpy.c_[DATA[client][0].numpy(), numpy.ones(SIZES[client])], DATA[client][1].numpy()
            y, gradients = x, []
            for _ in range(PERIOD):
                gradients.append((inputs @ y.T - targets).T @ inputs / len(inputs))
                y = y - RATE * (gradients[-1] - own[client] + server)
            own[client] = numpy.mean(gradients, 0)
            models.append(y)
        x = numpy.mean(models, 0)
    return {"weight": torch.tensor(x[:, :4]), "bias": torch.tensor(x[:, 4])}


class Interrupt(consim.Callback):
    def __init__(self, step: int) -> None:
        self.step = step

    def on_step(self, row: Mapping[str, float]) -> None:
        if row["step"] == self.step:
            signal.raise_signal(signal.SIGINT)


class Training(unittest.TestCase):
    def assert_state(self, result: Any, expected: dict[str, Tensor]) -> None:
        for key, found in result.state_dict().items():
            if found.is_floating_point():
                numpy.testing.assert_allclose(found, expected[key], rtol=0, atol=TOLERANCE, err_msg=key)

    def test_optimizer_state_is_fresh_or_the_clients_own(self) -> None:
        self.assertEqual([len(clients) for clients in sampled()], [3] * ROUNDS)
        sgd = functools.partial(torch.optim.SGD, lr=RATE, momentum=0.9)
        adam, rms = (functools.partial(kind, lr=RATE) for kind in (torch.optim.Adam, torch.optim.RMSprop))
        cases: list[tuple[Any, dict[str, Any]]] = [
            (sgd, {"set": {"optimizer.momentum": 0.9}}),
            (adam, {"set": {"optimizer.kind": "adam"}}),
            (rms, {"optimizer": lambda model: torch.optim.RMSprop(model.parameters(), lr=RATE)}),
        ]
        for state in ("fresh", "client"):
            for make, arguments in cases:
                with self.subTest(state=state, optimizer=make.func.__name__):
                    result, notes = run(scenario(weights="samples", optimizer_state=state), **arguments)
                    self.assert_state(result, fedavg(LINEAR, sampled(), make, state == "client"))
                    self.assertNotIn("algorithm.", notes)

    def test_a_fresh_optimizer_draws_new_noise_in_each_round(self) -> None:
        draws = []

        class Noisy(torch.optim.SGD):
            def step(self, closure: Any = None) -> None:
                draws.append(torch.rand((), dtype=torch.float64).item())

        run(scenario(optimizer_state="fresh"), optimizer=lambda model: Noisy(model.parameters(), RATE), threads=1)
        updates = 3 * PERIOD * ROUNDS
        self.assertEqual(len(set(draws[-updates:])), updates)

    def test_buffers_are_averaged_and_charged(self) -> None:
        sgd = functools.partial(torch.optim.SGD, lr=RATE)
        result, _ = run(scenario(period=PERIOD), model=NORMED)
        self.assert_state(result, fedavg(NORMED, sampled(), sgd, False))
        plain, _ = run(scenario(average_buffers=False), model=NORMED)
        sent = [one.evaluations.bytes_sent.iloc[-1] for one in (plain, result)]
        self.assertEqual(sent[1] * 18, sent[0] * 27)  # 18 parameters, 8 statistics and a counter

    def test_byzantine_clients_send_their_true_buffers(self) -> None:
        """The statistics of a first layer don't depend on the parameters."""
        keys, attack = scenario(average_buffers=True), {"kind": "sign_flipping", "nodes": [0, 1, 2]}
        honest, attacked = (run(keys, model=NORMED, set=one)[0] for one in ({}, {"cluster.attackers": attack}))
        self.assertTrue(honest.state_dict()["0.running_var"].equal(attacked.state_dict()["0.running_var"]))
        self.assertFalse(honest.state_dict()["1.bias"].equal(attacked.state_dict()["1.bias"]))

    def test_all_clients_take_part_and_a_file_gives_them_less_than_a_batch(self) -> None:
        train = tuple(torch.cat(part) for part in zip(*DATA))
        with tempfile.TemporaryDirectory() as folder:
            numpy.save(f"{folder}/owners.npy", numpy.repeat(range(len(SIZES)), SIZES))
            keys = {"workload.partition": {"kind": "file", "file": f"{folder}/owners.npy"}, "optimizer.momentum": 0.9}
            result, _ = run(scenario(5, weights="samples", optimizer_state="fresh"), train=train, set=keys)
        sgd = functools.partial(torch.optim.SGD, lr=RATE, momentum=0.9)
        self.assert_state(result, fedavg(LINEAR, [list(range(5))] * ROUNDS, sgd, False))

    def test_scaffold_equals_its_loop_whatever_the_timing(self) -> None:
        outage = {"kind": "scheduled", "list": [{"node": 1, "from": "3.001 ms", "to": "40 ms"}]}
        with tempfile.TemporaryDirectory() as folder:
            for keys in ({}, {"cluster.outages": outage}, {"run.scratch": folder, "run.record_every_steps": 15}):
                result, notes = run(scenario(), rule=Scaffold(), set=keys)
                self.assert_state(result, scaffold())
                self.assertNotIn("inherits", notes)

    def test_a_resumed_run_is_bitwise_equal(self) -> None:
        own = scenario(weights="samples", optimizer_state="client", average_buffers=True)
        cases: list[tuple[Any, dict[str, Any]]] = [
            (scenario(), {"rule": Scaffold()}),
            ({**own, "optimizer": {"kind": "adam", "learning_rate": RATE}}, {"model": NORMED}),
            (own, {"model": NORMED, "optimizer": lambda model: torch.optim.RMSprop(model.parameters(), lr=RATE)}),
        ]
        for keys, arguments in cases:
            whole = run(keys, threads=1, **arguments)[0].state_dict()
            for step in (4, 6):  # within a round, and between two
                with tempfile.TemporaryDirectory() as folder:
                    output = pathlib.Path(folder, "a.h5")
                    with self.assertRaises(KeyboardInterrupt):
                        run(keys, output=output, callbacks=[Interrupt(step)], **arguments)
                    self.assertLess(consim.open_result(output).attributes["steps_done"], PERIOD * ROUNDS)
                    resumed = run(keys, output=output, resume=True, **arguments)[0].state_dict()
                self.assertTrue(all(resumed[key].equal(whole[key]) for key in whole))

    def test_a_variable_without_an_owner_is_rejected(self) -> None:
        with self.assertRaisesRegex(consim.InputError, "would inherit the variables own from"):
            run(scenario(), rule=Scaffold(None))

    def test_fedavg_as_published_has_no_note_with_plain_sgd_equal_shards_and_no_buffers(self) -> None:
        keys = scenario(weights="samples", optimizer_state="fresh", average_buffers=True)
        self.assertEqual(run(keys, train=[SHARDS[1]] * len(SIZES))[1], "")

    def test_optimizer_state_has_an_effect_if_any_phase_has_momentum(self) -> None:
        keys = scenario(optimizer_state="client")
        self.assertIn("optimizer_state has no effect", run(keys)[1])
        phases = [{"until": 0.5}, {"optimizer": {"momentum": 0.9}}]
        self.assertNotIn("no effect", run({**keys, "phase": phases})[1])

    def test_a_client_variable_cannot_be_exchanged(self) -> None:
        rule = Scaffold()
        rule.variables = {"own": "client", "server": "node", "direction": "node", "change": "client"}
        with self.assertRaisesRegex(consim.InputError, "exchange a copy"):
            run(scenario(), rule=rule)


class Traffic(unittest.TestCase):
    AVERAGES = 11  # one per round, and one before the first

    def timed(self, **network: Any) -> Any:
        network = {"latency": "2 ms", "bandwidth": "1 GB/s", **network}
        keys = {
            "topology": {"family": "ring", "nodes": 16},
            "cluster": {"step_time": "10 ms", "message_size": "1 MB", "clients": 100, "network": network},
            "workload": {"dataset": "quadratic"},
            "algorithm": {"kind": "fedavg", "period": 5},
            "run": {"steps": 50, "timing_only": True},
        }
        return consim.run(keys, progress=False)

    def test_a_round_costs_one_all_reduce(self) -> None:
        self.assertEqual(set(self.timed().table("nodes")["bytes_sent"]), {self.AVERAGES * 2 * 15 * 10**6 // 16})

    def test_a_server_moves_two_models_per_client_over_the_slower_link(self) -> None:
        for bandwidth, transfer in (("2 GB/s", 16 / 2000), ("100 GB/s", 1 / 1000)):
            last = self.timed(server_bandwidth=bandwidth, tcp={"enabled": False}).steps.iloc[-1]
            self.assertEqual(last.bytes_sent, self.AVERAGES * 2 * 16 * 10**6)
            self.assertAlmostEqual(last.simulated_time, 0.5 + self.AVERAGES * 2 * (0.002 + transfer), places=9)

    def test_a_fabric_has_no_server(self) -> None:
        with self.assertRaisesRegex(consim.InputError, "can't simulate a parameter server"):
            self.timed(server_bandwidth="1 GB/s", sharing="flows")


if __name__ == "__main__":
    unittest.main()
