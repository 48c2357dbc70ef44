"""Methods agree with their authors' programs, and don't depend on how the nodes are numbered."""

import copy
import os
import pathlib
import re
import statistics
import tempfile
import unittest
import warnings
from typing import Any

import numpy as np
import torch

import consim

# The models are float32, whose rounding errors add up to about 1e-6 in these few steps.
TOLERANCE = 1e-4
COMPLETE = {"family": "complete"}
GRADIENTS = {"kind": "allreduce", "average": "gradients"}
PARAMETERS = {"kind": "allreduce", "average": "parameters"}
GROUPS = {"kind": "local_sgd", "period": 2, "group_all_reduce": True}


class Point(torch.nn.Module):
    """With `loss`, a node's gradient is its parameters minus its sample."""

    def __init__(self, size: int) -> None:
        super().__init__()
        self.x = torch.nn.Parameter(torch.zeros(size))

    def forward(self, samples: torch.Tensor) -> torch.Tensor:
        return self.x - samples


def loss(outputs: torch.Tensor, _: torch.Tensor) -> torch.Tensor:
    return outputs.square().sum(1).mean() / 2


def normal(nodes: int, size: int) -> np.ndarray:
    return np.random.default_rng(1).normal(size=(nodes, size))


def train(minima: np.ndarray, steps: int, **keys: Any) -> np.ndarray:
    """Returns the averaged model after node i has descended toward minima[i]."""
    data = (torch.tensor(minima, dtype=torch.float32), torch.zeros(len(minima)))
    scenario = {
        "workload": {"batch_size": 1},
        "optimizer": {"learning_rate": 0.1},
        "run": {"steps": steps, "evaluate_every_epochs": 0},
        **keys,
        "topology": {"nodes": len(minima), **keys.get("topology", COMPLETE)},
    }
    shards = [[node] for node in range(len(minima))]
    model = Point(minima.shape[1])
    result = consim.run(scenario, model=model, loss=loss, train=data, test=data, partition=shards, threads=1)
    return np.asarray(result.state_dict()["x"].double())


def quadratic(steps: int = 4, threads: int = 1, **keys: Any) -> consim.Result:
    scenario = {
        "topology": {**COMPLETE, "nodes": 16},
        "workload": {"dataset": "quadratic", "dimension": 80, "initial": 1.0},
        "run": {"steps": steps},
        **keys,
    }
    return consim.run(scenario, threads=threads)


def mean_of_largest(values: np.ndarray, kept: int) -> tuple[np.ndarray, np.ndarray]:
    """Returns the mean of each row's largest entries over their senders, and the remaining entries."""
    is_sent = np.abs(values) >= np.sort(np.abs(values))[:, [-kept]]
    return (values * is_sent).sum(0) / np.maximum(is_sent.sum(0), 1), values * ~is_sent


class Case(unittest.TestCase):
    def assert_close(self, found: Any, expected: Any) -> None:
        self.assertLess(np.linalg.norm(found - expected), TOLERANCE * np.linalg.norm(expected))


class Attacks(Case):
    def test_alie_sees_the_honest_steps_even_if_it_is_faster(self) -> None:
        minima = normal(9, 16)
        honest = 0.1 * minima[3:]
        automatic = statistics.NormalDist().inv_cdf(4 / 6)  # 2 of the 6 honest nodes complete a majority
        for z, value, unbiased in ((1.5, 1.5, False), (1.5, 1.5, True), ("auto", automatic, True)):
            attackers = {"kind": "alie", "nodes": [0, 1, 2], "z": z, "unbiased": unbiased}
            cluster = {"attackers": attackers, "step_time": [f"{node + 1} ms" for node in range(9)]}
            forged = honest.mean(0) - value * honest.std(0, ddof=int(unbiased))
            self.assert_close(train(minima, 1, cluster=cluster), (honest.sum(0) + 3 * forged) / 9)

    def test_an_automatic_z_that_is_harmless_or_undefined_is_reported(self) -> None:
        with self.assertWarnsRegex(Warning, "gives z = 0 for 2 of 16"):
            quadratic(cluster={"attackers": {"kind": "alie", "nodes": [0, 1], "z": "auto"}})
        with self.assertRaisesRegex(consim.InputError, "undefined"):
            quadratic(cluster={"attackers": {"kind": "alie", "fraction": 0.75, "z": "auto"}})

    def test_an_attack_that_depends_on_timing_has_a_note(self) -> None:
        with self.assertWarnsRegex(Warning, "asynchronous.*numbering"):
            quadratic(cluster={"attackers": {"kind": "ipm"}}, algorithm={"kind": "swift"})
        with self.assertWarnsRegex(Warning, "RelaySGD.*numbering"):
            path = {"family": "path", "nodes": 16}
            quadratic(cluster={"attackers": {"kind": "ipm"}}, algorithm={"kind": "relaysgd"}, topology=path)
        with self.assertWarnsRegex(Warning, "a custom algorithm"):
            keys = {"cluster.attackers": {"kind": "ipm"}, "run.steps": 2}
            consim.run("quadratic-ring", set=keys, rule=type("Mine", (consim.Rule,), {}))

    def test_a_sweep_shares_no_phase_between_attacks_that_see_different_values(self) -> None:
        keys = {
            "topology": {"family": "ring", "nodes": 8},
            "workload": {"dataset": "quadratic", "heterogeneity": 1.0},
            "cluster": {"attackers": {"kind": "alie", "nodes": [0]}},
            "run": {"steps": 8},
        }
        kinds = ("dsgd", "event_triggered")
        phases = [[{"until": 0.5}, {"algorithm": {"kind": kind}}] for kind in kinds]
        with tempfile.TemporaryDirectory() as folder, warnings.catch_warnings():
            warnings.simplefilter("ignore")
            swept = consim.sweep(keys, axes={"phase": phases}, output_dir=folder).results.values()
            alone = [consim.run({**keys, "phase": phase}) for phase in phases]
            self.assertCountEqual(*([one.attributes["trajectory_hash"] for one in some] for some in (swept, alone)))

    def test_attacks_are_the_same_with_jitter_and_more_threads(self) -> None:
        ring, attackers = {"family": "ring", "nodes": 16}, {"kind": "ipm", "nodes": [3]}
        plain = quadratic(20, topology=ring, cluster={"attackers": attackers})
        jitter = {"attackers": attackers, "step_time": "1 ms", "jitter": {"kind": "pareto", "shape": 3}}
        other = quadratic(20, 3, topology=ring, cluster=jitter)
        self.assert_close(other.steps.consensus_distance, plain.steps.consensus_distance)

    def test_an_attack_resumes_bitwise_although_nodes_are_in_different_steps(self) -> None:
        cluster = {"attackers": {"kind": "alie", "nodes": [3]}, "step_time": [f"{1 + i % 5} ms" for i in range(16)]}
        keys = {"topology": {"family": "ring", "nodes": 16}, "cluster": cluster, "workload": {"dataset": "quadratic"}}
        keys["run"] = {"steps": 30, "checkpoint_every_steps": 7, "record_every_steps": 1}

        class Crash(consim.Callback):
            def on_step(self, row: Any) -> None:
                if row["step"] == 17:
                    raise KeyboardInterrupt

        with tempfile.TemporaryDirectory() as folder:
            with self.assertRaises(KeyboardInterrupt):
                consim.run(keys, output=f"{folder}/a.h5", callbacks=[Crash()])
            self.assertTrue(os.path.exists(f"{folder}/a.h5.checkpoint"))
            results = consim.run(keys, output=f"{folder}/a.h5", resume=True), consim.run(keys)
            self.assertEqual(*(one.attributes["trajectory_hash"] for one in results))
            self.assertEqual(results[0].attributes["numerics_version"], 17)


class Renumbering(Case):
    """Rotating the numbers maps a ring and a complete graph onto themselves.

    Algorithms that draw random numbers by node or edge are only invariant in distribution.
    """

    def assert_invariant(self, algorithm: dict[str, Any], attack: str = "", late: bool = False) -> None:
        times = [f"{us} us" for us in (1009, 1103, 1201, 1301, 1409, 3001)]  # ties are broken by node number

        def rotated(by: int) -> np.ndarray:
            cluster: dict[str, Any] = {"step_time": np.roll(times, by).tolist()}
            if attack:
                cluster["attackers"] = {"kind": attack, "nodes": [by]}
            if late:
                cluster["members"] = {"kind": "scheduled", "list": [{"node": (2 + by) % 6, "until": 2}]}
            is_dense = late or algorithm["kind"] in ("sparseloco", "demo")
            topology = COMPLETE if is_dense else {"family": "ring", "mixing": "lazy_metropolis"}
            minima = np.roll(1 + normal(6, 16), by, axis=0)
            return train(minima, 5, algorithm=algorithm, cluster=cluster, topology=topology)

        with self.subTest(algorithm=algorithm, attack=attack), warnings.catch_warnings():
            warnings.simplefilter("ignore")
            self.assert_close(rotated(5), rotated(0))

    def test_synchronous_algorithms_under_attack(self) -> None:
        every_step = "dsgd choco d2 d_amsgrad decentlam deepsqueeze demo dpa gradient_tracking gt_nsgdm gut"
        every_step += " momentum_tracking qg_dsgdm robust_dsgd sgp shatter"
        periodic = "local_sgd gossip_pga slowmo fedavg diloco gasloc noloco sparseloco streaming_diloco"
        algorithms: list[dict[str, Any]] = [{"kind": kind} for kind in every_step.split()]
        algorithms += [{"kind": kind, "period": 2} for kind in periodic.split()]
        for algorithm in [*algorithms, GRADIENTS, PARAMETERS, {"kind": "dsgd", "gossip_rounds": 3}]:
            for attack in ("", "alie"):
                self.assert_invariant(algorithm, attack)

    def test_algorithms_whose_attackers_depend_on_timing(self) -> None:
        decoupled = {"kind": "decoupled_diloco", "period": 2, "radial_average": True}
        for algorithm in ({"kind": "event_triggered"}, {"kind": "swift"}, decoupled):
            for attack in ("", "sign_flipping"):
                self.assert_invariant(algorithm, attack)

    def test_relaysgd_on_a_reversed_path(self) -> None:
        def trained(minima: np.ndarray, attacker: int) -> np.ndarray:
            cluster = {"attackers": {"kind": "sign_flipping", "nodes": [attacker]}}
            return train(minima, 5, algorithm={"kind": "relaysgd"}, topology={"family": "path"}, cluster=cluster)

        self.assert_close(trained(normal(6, 16)[::-1].copy(), 5), trained(normal(6, 16), 0))

    def test_attacks_and_churn(self) -> None:
        # Mimic copies the first honest node, which is the same one in both numberings.
        for attack in ("sign_flipping", "stale", "mimic", "alie", "ipm"):
            for late in (False, True):
                self.assert_invariant({"kind": "dsgd"}, attack, late)


class Updates(Case):
    def test_sparseloco_averages_over_senders(self) -> None:
        minima, x, residual = normal(8, 256), np.zeros(256), np.zeros((8, 256))
        for _ in range(3):
            mean, residual = mean_of_largest(0.95 * residual + (1 - 0.9**2) * (x - minima), 8)
            x = x - mean
        compression = {"kind": "chunked_top_k", "fraction": 8 / 256, "two_bits": False}
        algorithm = {"kind": "sparseloco", "period": 2, "compression": compression}
        self.assert_close(train(minima, 6, algorithm=algorithm), x)

    def test_demo_averages_coefficients_over_senders(self) -> None:
        minima, x, residual = normal(8, 64), np.zeros(64), np.zeros((8, 64))
        dct = np.cos(np.pi * np.outer(np.arange(64), np.arange(64) + 0.5) / 64)
        dct /= np.linalg.norm(dct, axis=1, keepdims=True)
        for _ in range(5):
            mean, residual = mean_of_largest(0.999 * residual + 0.1 * (x - minima) @ dct.T, 8)
            x = x - 0.1 * np.sign(mean @ dct)
        algorithm = {"kind": "demo", "compression": {"k": 8}, "average_over": "senders"}
        self.assert_close(train(minima, 5, algorithm=algorithm), x)

    def test_clipping_after_the_average_equals_large_batch_training(self) -> None:
        minima, model = 0.3 + normal(16, 64), Point(64)
        keys = {"momentum": 0.9, "weight_decay": 0.5}
        sgd = torch.optim.SGD(model.parameters(), 0.1, momentum=0.9, weight_decay=0.5)
        for _ in range(5):
            model.x.grad = model.x.detach() - torch.tensor(minima.mean(0)).float()
            torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0)
            sgd.step()
        optimizer = {"learning_rate": 0.1, "clip_norm": 1.0, "clip_after_average": True, **keys}
        self.assert_close(train(minima, 5, algorithm=GRADIENTS, optimizer=optimizer), model.x.detach().numpy())
        with self.assertRaisesRegex(consim.InputError, "clip_after_average"):
            quadratic(optimizer=optimizer)

    def test_muon_leaves_named_layers_to_adamw(self) -> None:
        torch.manual_seed(1)
        data, start = (torch.arange(12), torch.randint(8, (12,))), torch.nn.Sequential(torch.nn.Embedding(12, 8))
        model, criterion = copy.deepcopy(start), torch.nn.functional.cross_entropy
        adamw = torch.optim.AdamW(model.parameters(), 0.01, betas=(0.9, 0.95), weight_decay=0.1)
        for _ in range(5):
            adamw.zero_grad()
            torch.autograd.backward(criterion(model(data[0]), data[1]))
            adamw.step()

        def trained(name: str) -> Any:
            scenario = {
                "topology": {**COMPLETE, "nodes": 1},
                "workload": {"batch_size": 12},
                "optimizer": {"kind": "muon", "learning_rate": 0.01, "adamw_for": [name]},
                "run": {"steps": 5},
            }
            return consim.run(scenario, model=start, loss=criterion, train=data, test=data, threads=1).state_dict()

        before = start.state_dict()["0.weight"]
        self.assert_close(trained("0")["0.weight"] - before, model.state_dict()["0.weight"] - before)
        with self.assertRaisesRegex(consim.InputError, "names no matrix"):
            trained("head")

    def test_shatter_on_a_fixed_graph_records_the_metrics_of_dsgd(self) -> None:
        ring = {"family": "ring", "nodes": 16}
        shatter, dsgd = (quadratic(topology=ring, algorithm={"kind": kind}).steps for kind in ("shatter", "dsgd"))
        for column in dsgd.filter(regex="consensus_distance|theta|mixing").dropna(axis=1):
            np.testing.assert_allclose(shatter[column], dsgd[column], rtol=TOLERANCE, err_msg=column)

    def test_group_all_reduces_give_the_result_of_gossip(self) -> None:
        base = {"family": "base", "nodes": 16, "degree": 3}
        groups = quadratic(6, topology=base, algorithm=GROUPS).steps
        gossip = quadratic(6, topology=base, algorithm={**GROUPS, "group_all_reduce": False}).steps
        for column in ("consensus_distance", "consensus_distance_before_mixing"):
            np.testing.assert_allclose(groups[column], gossip[column], rtol=TOLERANCE, atol=TOLERANCE)
        with self.assertRaisesRegex(consim.InputError, "within groups"):
            quadratic(topology={"family": "ring", "nodes": 16}, algorithm=GROUPS)
        with self.assertRaisesRegex(consim.InputError, "gossip_rounds"):
            quadratic(topology=base, algorithm={**GROUPS, "gossip_rounds": 2})


class Traffic(unittest.TestCase):
    def test_models_sent_per_node_and_step(self) -> None:
        ring, complete = {"family": "ring", "nodes": 16}, {**COMPLETE, "nodes": 16}
        all_reduce, size = 2 * 15 / 16, 4 * 128 * 128  # the model is one float32 matrix
        one_model = ("dsgd", "d2", "decentlam", "gut", "qg_dsgdm", "robust_dsgd", "shatter", "sgp", "swift")
        two_models = ("gradient_tracking", "gt_nsgdm", "momentum_tracking", "d_amsgrad", "dpa")
        sparse, halves = {"compression": {"kind": "top_k", "fraction": 1 / 16}}, {"period": 2, "fragments": 2}
        cases: list[tuple[dict[str, Any], dict[str, Any], float]] = [
            *(({"kind": kind}, {**ring, "mixing": "lazy_metropolis"}, 2) for kind in one_model),
            *(({"kind": kind}, ring, 4) for kind in two_models),
            *(({"kind": kind, "period": 4}, ring, 2 / 4) for kind in ("local_sgd", "gasloc")),
            *(({"kind": kind, "period": 4}, ring, all_reduce / 4) for kind in ("diloco", "fedavg")),
            *(({"kind": kind, **halves}, ring, all_reduce / 4) for kind in ("streaming_diloco", "decoupled_diloco")),
            *(({"kind": kind, **sparse}, ring, 2 * 2 / 16) for kind in ("choco", "deepsqueeze")),  # value and index
            ({"kind": "allreduce"}, ring, all_reduce),
            ({"kind": "gossip_pga", "period": 4}, ring, (3 * 2 + all_reduce) / 4),
            ({"kind": "slowmo", "period": 4}, ring, 2 + all_reduce / 4),
            ({"kind": "noloco", "period": 4}, {**ring, "family": "random_matching"}, 2 / 4),
            ({"kind": "relaysgd"}, {**ring, "family": "binary_tree"}, 2 * 15 / 16 * (1 + 8 / size)),
            ({"kind": "event_triggered", "threshold": 1e-12}, ring, 2),
            ({"kind": "power_gossip", "rank": 2}, ring, 2 * 2 / 128),
            ({"kind": "demo"}, complete, 15 * 4 * 32 * 12 / size),  # 32 entries of 12 bytes in each of four blocks
            ({"kind": "sparseloco", "period": 4, **sparse}, complete, 15 * 2 / 16 / 4),
            ({"kind": "ad_psgd"}, {**COMPLETE, "nodes": 2}, 1),  # two simultaneous requests answer each other
            ({"kind": "gossip_learning"}, ring, 1 + 8 / size),
            ({"kind": "divshare", "copies": 2, "fragments": 8}, ring, 2),
            (GROUPS, {"family": "base", "nodes": 16, "degree": 3}, 2 * 3 / 4 / 2),
            (GROUPS, {"family": "base", "nodes": 64, "degree": 7}, 2 * 7 / 8 / 2),
        ]
        formulas = (pathlib.Path(__file__).parents[2] / "docs/formulas.md").read_text(encoding="utf-8")
        self.assertEqual({case[0]["kind"] for case in cases}, set(re.findall(r"(?m)^## `(\w+)`", formulas)))
        model, data = torch.nn.Linear(128, 128, bias=False), (torch.randn(64, 128), torch.zeros(64))

        def sent(steps: int, **keys: Any) -> float:
            keys |= {"workload": {"batch_size": 1}, "cluster": {"step_time": "1 s", "network": {"collective": "ring"}}}
            keys["run"] = {"steps": steps, "timing_only": True}
            result = consim.run(keys, model=model, loss=loss, train=data, test=data, threads=1)
            return float(result.table("nodes")["bytes_sent"].mean())

        for algorithm, topology, models in cases:
            with self.subTest(algorithm):
                short, long = (sent(steps, algorithm=algorithm, topology=topology) for steps in (8, 16))
                weights = 2 * 8 / size if algorithm["kind"] == "sgp" else 0
                # The difference leaves out the initial average. All sizes are whole bytes, so it is exact.
                self.assertEqual((long - short) / 8 / size, models + weights)


if __name__ == "__main__":
    unittest.main()
