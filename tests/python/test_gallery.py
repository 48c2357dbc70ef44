"""Every script in docs/gallery runs, and shows the finding that docs/gallery.md states."""

import copy
import math
import os
import pathlib
import runpy
import tempfile
import unittest
from typing import Any

import matplotlib
import matplotlib.pyplot as plt
import reference
import torch
from environment import current, launches
from torch.nn.utils import parameters_to_vector, vector_to_parameters

import consim

matplotlib.use("Agg")

GALLERY = pathlib.Path(__file__).resolve().parents[2] / "docs" / "gallery"


class Loop:
    """The oracle for a script's rule: a model for each node, which trains on the samples that consim's nodes drew."""

    def __init__(self, found: dict[str, Any], rule: Any, steps: int = 10, **keys: Any) -> None:
        task = found.get("task") or {name: found[name] for name in ("model", "loss", "train", "test")}
        keys = {**task.get("set", {}), **keys, "run.steps": steps, "output.models": "all"}
        arguments = {**task, "threads": 1, "set": keys, "rule": rule}
        with reference.recorded_schedule() as self.schedule:  # with kernels, an MLP's samples never reach Python
            consim.run(found["scenario"], **arguments, kernels=False)
        self.result = consim.run(found["scenario"], **arguments)
        self.loss, self.rate, train = task["loss"], self.result.steps.learning_rate[0], task["train"]
        self.data = train if isinstance(train, tuple) else [*map(torch.cat, zip(*(one.tensors for one in train)))]
        self.models = [copy.deepcopy(task["model"]) for _ in range(found["scenario"]["topology"]["nodes"])]
        self.x = torch.stack([parameters_to_vector(one.parameters()).detach() for one in self.models])

    def gradients(self, step: int) -> torch.Tensor:
        """Returns a row for each node, at `x`."""
        rows = []
        for node, model in enumerate(self.models):
            vector_to_parameters(self.x[node].clone(), model.parameters())
            inputs, targets = (part[self.schedule[node, step][1]] for part in self.data)
            rows.append(
                parameters_to_vector(torch.autograd.grad(self.loss(model(inputs), targets), [*model.parameters()]))
            )
        return torch.stack(rows)

    def simulated(self) -> torch.Tensor:
        """Returns the final parameters of consim's nodes."""
        names = [name for name, _ in self.models[0].named_parameters()]
        states = [self.result.state_dict(node=node) for node in range(len(self.models))]
        return torch.stack([parameters_to_vector([state[name] for name in names]) for state in states])


class Gallery(unittest.TestCase):
    def run_script(self, name: str, shrunk: tuple[str, str] | None = None) -> dict[str, Any]:
        """Run a script in a temporary folder, and return its variables. `shrunk` is a text and its replacement."""
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        self.addCleanup(plt.close, "all")
        os.chdir(folder.name)
        script = GALLERY / f"{name}.py"
        if shrunk:
            text, script = script.read_text(encoding="utf-8"), pathlib.Path(script.name)
            self.assertIn(shrunk[0], text)
            script.write_text(text.replace(*shrunk), encoding="utf-8")
        variables = runpy.run_path(str(script))
        self.assertTrue(os.path.isfile(f"{name}.svg"))
        return variables

    def test_every_script_has_a_figure_a_section_and_a_test(self) -> None:
        page = GALLERY.with_suffix(".md").read_text(encoding="utf-8")
        for script in GALLERY.glob("*.py"):
            with self.subTest(script.name):
                self.assertTrue(script.with_suffix(".svg").is_file())
                self.assertIn(f"](gallery/{script.stem}.svg)", page)
                self.assertIn(f"\nCode: [{script.name}](gallery/{script.name})\n", page)
                self.assertTrue(hasattr(self, f"test_{script.stem}"))

    def test_spectral_gap(self) -> None:
        found = self.run_script("spectral_gap")
        for family, distance in found["distances"].items():
            with self.subTest(family):
                gap, shrinkage = found["gaps"][family], (1 - distance / distance.shift()).dropna()
                self.assertGreater(shrinkage.min(), 0.999 * gap)
                if family == "ring":
                    self.assertGreater(shrinkage.iloc[-1], 2 * gap)
                else:
                    self.assertLess(shrinkage.iloc[-1], 1.05 * gap)

    def test_theory(self) -> None:
        found = self.run_script("theory")
        # A sum of 1024 squares has a relative standard deviation of at most √(2/1024), and its root half of that. The
        # bounds are five of these, for the largest of 1050 points.
        for name, (distance, loss) in found["simulated"].items():
            with self.subTest(name):
                self.assertLess(abs(distance / found["predicted"][name][0] - 1).max(), 0.11)
                self.assertLess(abs(loss / found["predicted"][name][1] - 1).max(), 0.22)
                self.assertLess(abs((distance / found["predicted"][name][0]).mean() - 1), 0.02)
        final = {name: distance[-1] for name, (distance, _) in found["simulated"].items()}
        self.assertGreater(final["ring"], 2 * final["exponential"])

    def test_fastest_method(self) -> None:
        corners = "[0.3, 1, 3, 10, 30, 100], [0.1, 1, 10, 100]", "[0.3, 100], [0.1, 100]"
        tables = self.run_script("fastest_method", corners)["tables"]
        first = {at: set(table.index[table.result.isin(["winner", "tie"])]) for at, table in tables.items()}
        self.assertEqual((first[0.3, 0.1], first[0.3, 100], first[100, 100]), ({"local"}, {"local"}, {"gossip"}))
        self.assertEqual(first[100, 0.1], {"ddp", "gossip"})
        local, ddp = (tables[0.3, 0.1].loc[name] for name in ("local", "ddp"))
        self.assertGreater(local.steps, ddp.steps)
        # A ring all-reduce sends 2 × 15/16 of the 800 Mbit. Latency and DDP's share of computation add under 2 %.
        average, rounds = 2 * 15 / 16 * 0.8 / 0.3, -(-local.steps // local.tuned["period"])
        speedup = ddp.steps * average / (local.steps * 0.1 + rounds * average)
        self.assertAlmostEqual(local.speedup / speedup, 1, delta=0.02)

    def test_generalization(self) -> None:
        means = self.run_script("generalization")["means"]
        self.assertEqual(list(means.index), ["exponential", "torus", "ring"])
        ring, exponential = means.loc["ring"], means.loc["exponential"]
        # The ratio of single seeds ranges from 0.49 to 0.56.
        self.assertAlmostEqual(ring.generalization_gap / exponential.generalization_gap, 0.5, delta=0.15)
        self.assertLess(ring.test_accuracy, exponential.test_accuracy)

    def test_non_iid(self) -> None:
        final = self.run_script("non_iid")["final"]
        self.assertGreater(final["dsgd", "non-IID"], 100 * final["dsgd", "IID"])
        self.assertAlmostEqual(final["gradient_tracking", "non-IID"] / final["gradient_tracking", "IID"], 1, delta=0.05)
        self.assertLess(final["dsgd", "IID"], final["gradient_tracking", "IID"])

    def test_gossip_or_all_reduce(self) -> None:
        found = self.run_script("gossip_or_all_reduce")
        one, three = (found["speedup"][rounds].stack() for rounds in (1, 3))
        self.assertEqual((round(one.min()), round(one.max())), (2, 4))
        self.assertEqual(set(three.index[three > 1]), {(1, 128), (1, 256), (10, 256)})
        self.assertAlmostEqual(three[1, 128], 1, delta=0.01)  # the page calls this a tie
        for (latency_ms, nodes), speedup in one.items():
            round_ms = 0.1 + latency_ms + 8  # overhead, latency and transfer
            best_ms = 1000 * found["all_reduce"][nodes][latency_ms]
            self.assertAlmostEqual(best_ms / speedup, round_ms, places=5)
            # In each of the butterfly's two phases, a node prepares its chunks while the earlier ones travel.
            chunks, chunk_ms = nodes - 1, 8 / nodes
            butterfly_ms = 2 * (latency_ms + max(0.1 + chunks * chunk_ms, chunks * 0.1 + chunk_ms))
            # Times are rounded to nanoseconds, which are 1e-6 ms.
            if latency_ms >= 10 or nodes <= 64:
                self.assertAlmostEqual(best_ms, butterfly_ms, places=5)
            else:
                self.assertLess(best_ms, butterfly_ms + 1e-5)
            self.assertLess(speedup, math.log2(nodes))
        for rounds, left in ((1, 0.7), (3, 0.35)):
            # One step from equal models with a learning rate of 1 makes them independent, at a distance of about √1024.
            keys = {"algorithm.gossip_rounds": rounds, "optimizer.learning_rate": 1.0, "run": {"steps": 1}}
            keys["topology"] = {"family": "one_peer_exponential", "nodes": 256}
            distance = consim.run("quadratic-ring", set=keys, output=f"{rounds}.h5").steps.consensus_distance.iloc[-1]
            self.assertAlmostEqual(distance / 32, left, delta=0.01)  # the page rounds to this

    def test_stragglers(self) -> None:
        step_ms = self.run_script("stragglers")["step_ms"]
        self.assertTrue(step_ms.allreduce.is_monotonic_increasing)
        self.assertGreater(step_ms.allreduce[128], 450)
        self.assertLess(step_ms.dsgd.max(), 200)
        self.assertLess((step_ms.ad_psgd - 108).abs().max(), 3)

    def test_phone_rounds(self) -> None:
        self.assertEqual(self.run_script("phone_rounds")["seconds"].mean().round().tolist(), [39, 25, 18])

    def test_fedbuff(self) -> None:
        found = self.run_script("fedbuff")  # test_protocol_papers.py compares its protocol with a loop
        curves = [one.evaluations for one in found["results"].values()]
        fedavg, quorum, fedbuff = (one.simulated_time[one.test_accuracy >= 0.85].iloc[0] for one in curves)
        self.assertTrue(0.2 < fedbuff / fedavg < 0.33 and fedbuff < quorum < 0.4 * fedavg, (fedavg, quorum, fedbuff))
        final = [one.test_accuracy.iloc[-1] for one in curves]
        self.assertLess(max(final) - min(final), 0.01)
        # The phones are the same: FedBuff's slowest and tenth fastest phone keep the pace of the two kinds of rounds.
        rounds = [one.simulated_time.diff().iloc[-1] for one in curves[:2]]
        self.assertEqual(round(rounds[0]), 53)
        updates = sorted(found["results"]["FedBuff"].table("nodes").steps[1:] / found["PERIOD"])
        for count, seconds in zip((updates[0], updates[-10]), rounds):
            self.assertAlmostEqual(count, curves[2].simulated_time.iloc[-1] / seconds, delta=1)  # an unfinished update

    def test_slow_link(self) -> None:
        seconds = self.run_script("slow_link")["seconds"]
        straggler = seconds.straggler / seconds.sum(axis="columns")
        self.assertGreater(straggler.loc[:45].min(), 0.95)
        self.assertLess(straggler.loc[55:].max(), 0.05)
        self.assertAlmostEqual(seconds["link between the sites"][200], 200 * 0.2, delta=0.2)  # one step

    def test_diloco(self) -> None:
        final = self.run_script("diloco")["final"]
        baseline, rare = final["all-reduce"], final["DiLoCo, H = 100"]
        self.assertLess(final["DiLoCo, H = 20"].test_perplexity, 2.2)
        self.assertLess(rare.test_perplexity, baseline.test_perplexity)
        self.assertLess(rare.bytes_sent, 0.02 * baseline.bytes_sent)

    @launches
    def test_three_regions(self) -> None:
        near, far, local = self.run_script("three_regions")["final"].values()
        self.assertEqual(far.test_accuracy, near.test_accuracy)
        self.assertGreater(far.simulated_time, max(20 * near.simulated_time, 5 * local.simulated_time))
        self.assertAlmostEqual(local.test_accuracy, far.test_accuracy, delta=0.02)

    def test_churn(self) -> None:
        found = self.run_script("churn")
        ratio = found["distances"]["gradient_tracking"] / found["distances"]["dsgd"]
        for change in (found["JOIN"], found["LEAVE"]):
            self.assertLess(ratio[change - 1], 0.02)
            self.assertGreater(ratio.loc[change : change + 20].max(), 0.45)
            self.assertGreater(ratio[change + 100], 0.02)
        self.assertLess(ratio.iloc[-1], 0.02)

    def test_byzantine(self) -> None:
        accuracy = self.run_script("byzantine")["accuracy"]
        self.assertGreater(accuracy["mean (D-SGD)"][0], 75)
        self.assertLess(accuracy["mean (D-SGD)"].loc[1:].max(), 20)
        self.assertGreater(accuracy["median"].min(), 75)

    def test_compression(self) -> None:
        full, *compressed = (curve.iloc[-1] for curve in self.run_script("compression")["curves"].values())
        self.assertGreater(full.local_test_accuracy_mean, 0.8)
        for last, factor in zip(compressed, (5, 48)):
            self.assertAlmostEqual(last.local_test_accuracy_mean, full.local_test_accuracy_mean, delta=0.03)
            self.assertAlmostEqual(full.bytes_sent / last.bytes_sent, factor, delta=0.05 * factor)

    def test_local_steps(self) -> None:
        seconds = self.run_script("local_steps")["seconds"]
        self.assertTrue(seconds["100 Gbit/s"].is_monotonic_increasing)
        slow = seconds["1 Gbit/s"]
        self.assertLess(max(slow[4], slow[16]), min(0.75 * slow[1], slow[64]))

    def test_custom_model(self) -> None:
        found = self.run_script("custom_model")
        error_of_zero = found["y"].square().mean().item()
        self.assertLess(found["errors"]["gossip in every step"], 0.2 * error_of_zero)
        self.assertGreater(found["errors"]["one average at the end"], error_of_zero)

    # The comparisons with Loop have the default tolerance for float32, since they take only ten steps.

    def test_fedbn(self) -> None:
        self.run_script("fedbn")
        shared, private = (line.get_ydata()[-1] for line in plt.gca().lines)
        self.assertGreater(private, max(0.85, shared + 0.2))

    def test_federated_methods(self) -> None:
        self.run_script("federated_methods")  # test_federated_methods.py compares each method with a loop
        curves = {line.get_label(): line.get_ydata() for line in plt.gca().lines}
        gain = {name: curve - curves["FedAvg"] for name, curve in curves.items()}
        # The page claims gains beyond FedAvg's own variation, and "about ten points" for Ditto.
        self.assertGreater(gain["SCAFFOLD"][2:8].mean(), 0.05)
        self.assertAlmostEqual(gain["Ditto"][-5:].mean(), 0.1, delta=0.04)
        for name in ("FedNova", "FedAdam", "MOON"):  # FedAvg's own last evaluations vary by 0.03
            self.assertLess(abs(gain[name][-5:].mean()), 0.03, name)

    def test_dp_fedavg(self) -> None:
        found = self.run_script("dp_fedavg")
        none, some, much = (line.get_ydata()[-1] for line in plt.gca().lines)
        self.assertTrue(none > 0.9 and none > some > much and some > 0.7, (none, some, much))
        loop = Loop(found, found["DpFedAvg"](noise=0, clip=0.1))
        for step in range(10):
            anchor = loop.x.clone() if step % 5 == 0 else anchor  # noqa: F821
            loop.x -= loop.rate * loop.gradients(step)
            if step % 5 == 4:
                loop.x = anchor + (loop.x - anchor).renorm(2, 0, 0.1).mean(0)
        torch.testing.assert_close(loop.simulated(), loop.x)
        plain, noisy = (Loop(found, found["DpFedAvg"](noise), steps=5).simulated()[0] for noise in (0, 2))
        # The mean update has the deviation 2 × 0.5 / 8. Its estimate from 68 parameters has a standard error of 9 %.
        self.assertAlmostEqual(float((noisy - plain).std()) / (2 * 0.5 / 8), 1, delta=0.27)

    def test_halos(self) -> None:
        curves = {name: one.evaluations for name, one in self.run_script("halos")["results"].items()}
        reached = {name: one.simulated_time[one.test_accuracy >= 0.85].iloc[0] for name, one in curves.items()}
        self.assertTrue(0.4 < reached["HALoS"] / reached["DiLoCo"] < 0.7, reached)
        behind = curves["DiLoCo"].test_accuracy.iloc[-1] - curves["HALoS"].test_accuracy.iloc[-1]
        self.assertAlmostEqual(behind, 0.02, delta=0.015)

    def test_krum(self) -> None:
        found = self.run_script("krum")
        self.assertGreater(found["accuracy"]["Krum"], max(0.8, found["accuracy"]["mean (D-SGD)"] + 0.3))
        loop = Loop(found, found["Krum"], **{"cluster.attackers": {"kind": "none"}})
        for step in range(10):
            models = list(loop.x - loop.rate * loop.gradients(step))
            loop.x[:] = min(models, key=lambda a, models=models: sum(sorted(a.dist(b) ** 2 for b in models)[1:5]))
        torch.testing.assert_close(loop.simulated(), loop.x)

    def test_error_feedback(self) -> None:
        found = self.run_script("error_feedback")
        plain, signs, feedback = found["final"].values()
        self.assertLess(feedback.test_loss, 1.02 * plain.test_loss)
        self.assertGreater(signs.test_loss, 1.1 * plain.test_loss)
        self.assertEqual(plain.bytes_sent * 7, feedback.bytes_sent * 68)  # 17 bits and a scale, instead of 17 floats
        loop, error = Loop(found, found["ScaledSign"](True)), 0
        for step in range(10):
            wanted = loop.gradients(step) + error
            sent = wanted.norm(1, 1, keepdim=True) / 17 * wanted.sign()
            loop.x, error = loop.x - loop.rate * sent.mean(0), wanted - sent
        torch.testing.assert_close(loop.simulated(), loop.x)

    def test_des_loc(self) -> None:
        found = self.run_script("des_loc")
        _, local, desynced = found["final"].values()
        self.assertEqual(2 * desynced.bytes_sent, local.bytes_sent)
        self.assertLess(abs(desynced.test_loss / local.test_loss - 1), 0.02)
        tested = (GALLERY.parents[1] / "tests/python/papers/des_loc.py").read_text(encoding="utf-8")
        self.assertIn(tested[tested.index("class DesLoc") :], (GALLERY / "des_loc.py").read_text(encoding="utf-8"))

    def test_sparta(self) -> None:
        found = self.run_script("sparta")
        rare, some, half = found["distance"].values()
        self.assertTrue(rare > 1.5 * some and some > 3 * half, (rare, some, half))
        loop = Loop(found, found["Sparta"](0.05), steps=1)
        loop.x -= loop.rate * loop.gradients(0)
        averaged = (loop.simulated() == loop.simulated()[0]).all(0)
        self.assertEqual(averaged.sum(), 10)
        torch.testing.assert_close(loop.simulated(), torch.where(averaged, loop.x.mean(0), loop.x))

    @current
    def test_causal_lm(self) -> None:
        with reference.recorded_schedule() as schedule:
            found = self.run_script("causal_lm")
        task, result = found["task"], found["result"]
        self.assertLess(result.evaluations.test_perplexity.iloc[-1], 3)
        models = [copy.deepcopy(task["model"]) for _ in range(4)]
        optimizers = [task["optimizer"](model) for model in models]
        schedulers = [task["scheduler"](optimizer) for optimizer in optimizers]
        for step in range(6):
            losses = []
            for node, model in enumerate(models):
                torch.manual_seed(schedule[node, step][0])
                losses.append(model(**task["collate_fn"]([task["train"][i] for i in schedule[node, step][1]])).loss)
                model.zero_grad()
                losses[-1].backward()
                optimizers[node].step()
                schedulers[node].step()
            # Adam turns the rounding errors of gradients that should be 0 into steps, but those don't move the loss.
            # The bound leaves room for six steps of float32 rounding, at about 1e-7 of the loss per operation.
            self.assertAlmostEqual(result.steps.train_loss[step], sum(losses).item() / 4, delta=1e-4)
            x = torch.stack([parameters_to_vector(model.parameters()).detach() for model in models])
            for model, mixed in zip(models, (x + x.roll(1, 0) + x.roll(-1, 0)) / 3):
                vector_to_parameters(mixed, model.parameters())


if __name__ == "__main__":
    unittest.main()
