"""How a run ends, and what it has paid by then. The oracles are closed forms, and runs that are planned that way."""

import os
import tempfile
import unittest
import warnings
from typing import Any

import torch
from schema_cases import changed

import consim

NODES, MEGABYTE = 4, 10**6
SCENARIO = {
    "topology": {"family": "complete", "nodes": NODES},
    "workload": {"dataset": "quadratic", "dimension": 100, "heterogeneity": 1.0, "initial": 1.0},
    "cluster": {"step_time": "10 ms", "message_size": "1 MB"},
    "run": {"steps": 200, "record_every_steps": 1, "evaluate_every_epochs": 0},
}
NETWORK = {"cluster.network": {"collective": "ring", "bandwidth": "100 MB/s", "latency": "1 ms"}}
STRAGGLER = {"cluster.stragglers": {"kind": "nodes", "slow": {"3": 4.0}}}
PERIODIC = "local_sgd gossip_pga slowmo fedavg diloco gasloc noloco sparseloco streaming_diloco".split()
DILOCO = {"kind": "diloco", "period": 50}
DELAYED = {"kind": "streaming_diloco", "period": 10, "fragments": 1, "delay": 8}


def run(algorithm: dict[str, Any], keys: dict[str, Any], **arguments: Any) -> consim.Result:
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        scenario = changed(SCENARIO, {"algorithm": algorithm, **NETWORK, **keys})
        return consim.run(scenario, threads=1, progress=False, **arguments)


def end_of(result: consim.Result) -> list[float]:
    return list(result.evaluations[["step", "simulated_time", "bytes_sent", "train_loss"]].iloc[-1])


def steps_of(result: consim.Result) -> int:
    return int(result.steps.step.iloc[-1])


class LastRound(unittest.TestCase):
    def test_a_run_shorter_than_its_period_is_one_whole_round(self) -> None:
        for kind in PERIODIC:
            for steps in (1, 7):
                with self.subTest(kind=kind, steps=steps):
                    short, whole = (run({"kind": kind, "period": one}, {"run.steps": steps}) for one in (20, steps))
                    self.assertEqual(end_of(short), end_of(whole))

    def test_each_round_that_begins_is_paid_for(self) -> None:
        average = 2 * (NODES - 1) * MEGABYTE
        self.assertEqual(end_of(run(DILOCO, {"run.steps": 99}))[2], 2 * average)
        phases = [{"until": 0.3}, {"algorithm": {**DILOCO, "period": 40}}]  # 50 + 10, and 3 × 40 + 20 steps
        self.assertEqual(end_of(run(DILOCO, {"phase": phases}))[2], (2 + 5) * average)  # one opens the second phase

    def test_a_delayed_average_is_not_counted_again_by_a_short_last_round(self) -> None:
        """Without learning after step 10, the last round has nothing to add to the first one's mean."""
        plain = {**DELAYED, "outer_learning_rate": 1.0, "outer_momentum": 0.0, "local_weight": 0.0}
        phases = [{"until": 10 / 12}, {"optimizer": {"learning_rate": 0.0}}]
        longer, first = run(plain, {"run.steps": 12, "phase": phases}), run(plain, {"run.steps": 10})
        self.assertAlmostEqual(end_of(longer)[3], end_of(first)[3], delta=1e-9)  # doubles, with losses below 100


class Stops(unittest.TestCase):
    def test_a_budget_ends_the_run_at_the_first_step_that_reaches_it(self) -> None:
        algorithms = [{"kind": "dsgd"}, {"kind": "ad_psgd"}, {"kind": "allreduce", "quorum": 0.75}, DILOCO, DELAYED]
        for algorithm in algorithms:
            whole = run(algorithm, STRAGGLER).steps
            for column, budget, text in (("simulated_time", 0.9, "0.9 s"), ("bytes_sent", 15e6, "15 MB")):
                with self.subTest(algorithm=algorithm, column=column):
                    steps = int(whole.step[whole[column] >= budget].iloc[0])
                    keys = {**STRAGGLER, f"run.stop_when.{column}": text}
                    stopped = run(algorithm, keys)
                    self.assertEqual(end_of(stopped), end_of(run(algorithm, {**STRAGGLER, "run.steps": steps})))
                    self.assertIn(f"run.stop_when: {column}", stopped.attributes["reason"])
                    self.assertEqual(steps_of(run(algorithm, {**keys, "run.timing_only": True})), steps)

    def test_a_budget_acts_soon_if_the_timing_depends_on_the_training(self) -> None:
        control = {"kind": "dsgd", "control": {"kind": "adaptive", "fraction": 0.7}}
        stopped = run(control, {"run.stop_when.simulated_time": "0.9 s"})
        self.assertIn((stopped.steps.simulated_time >= 0.9).sum(), (1, 2, 3))
        self.assertEqual(end_of(stopped), end_of(run(control, {"run.steps": steps_of(stopped)})))

    def test_a_stop_within_a_round_pays_for_its_average(self) -> None:
        for algorithm in (DILOCO, DELAYED):
            keys = {"run.evaluate_every_steps": 20}
            by_key = run(algorithm, {**keys, "run.stop_when.train_loss": 1e9})
            by_callback = run(algorithm, keys, callbacks=[lambda row: row["step"] == 20])
            for stopped in (by_key, by_callback):
                self.assertIn(steps_of(stopped), (21, 22))
                self.assertEqual(end_of(stopped), end_of(run(algorithm, {"run.steps": steps_of(stopped)})))

    def test_a_run_that_is_about_to_stop_resumes(self) -> None:
        def crash(row: dict[str, float]) -> None:
            if row["step"] > 20:
                raise ConnectionError

        for stop in ({"train_loss": 1e9}, {"simulated_time": "1.2 s"}):
            keys = {**STRAGGLER, "run.evaluate_every_steps": 20, "run.checkpoint_every_steps": 1, "run.stop_when": stop}
            with self.subTest(stop), tempfile.TemporaryDirectory() as folder:
                output = os.path.join(folder, "result.h5")
                with self.assertRaises(ConnectionError):
                    run(DILOCO, keys, output=output, callbacks=[crash])
                self.assertEqual(end_of(run(DILOCO, keys, output=output, resume=True)), end_of(run(DILOCO, keys)))

    def test_a_diverged_run_names_the_client_and_the_step(self) -> None:
        shards = [(torch.ones(2, 3), torch.zeros(2, 1)) for _ in range(6)]
        shards[5][0][0, 0] = torch.nan
        sampled = {"topology.nodes": 2, "cluster.clients": 6, "cluster.participants": [[0, 1], [2, 5]]}
        for keys, reason in ((sampled, "client 5 isn't finite in step 3"), ({}, "node 5 isn't finite in step 1")):
            base = {"topology": {"family": "complete", "nodes": 6}, "workload": {"batch_size": 2}, "run": {"steps": 8}}
            scenario = changed({**base, "algorithm": {"kind": "fedavg", "period": 2}, "cluster": {}}, keys)
            for threads in (1, 2):
                with warnings.catch_warnings(record=True) as caught:
                    warnings.simplefilter("always")
                    model, loss = torch.nn.Linear(3, 1), torch.nn.MSELoss()
                    consim.run(scenario, model=model, loss=loss, train=shards, test=shards[0], threads=threads)
                self.assertIn(reason, " ".join(str(one.message) for one in caught))


def averaging(compression: dict[str, Any], with_model: bool = False) -> type[consim.Rule]:
    class Averaging(consim.Rule):
        variables = {"update": compression}
        update: Any

        def exchanges(self, first: bool, periodic: bool) -> list[consim.Exchange]:
            return [consim.Exchange([self.x, self.update] if with_model else [self.update], exact=True)]

        def adapt(self, step: Any, out: Any) -> None:
            out.combine(self.update, self.gradient)
            out.compress(self.update)

        def mixed(self, step: Any, exchange: int, out: Any) -> None:
            out.apply(self.update)

    return Averaging


class Traffic(unittest.TestCase):
    DENSE, TOP = 800, {"kind": "top_k", "fraction": 0.1}  # 100 doubles; ten of them with their indices take 120 bytes

    def one_step(self, rule: type[consim.Rule], keys: dict[str, Any]) -> list[float]:
        return end_of(run({}, {"run.steps": 1, "cluster.message_size": "800 B", **keys}, rule=rule))

    def test_an_exact_average_gathers_what_can_not_be_summed(self) -> None:
        pairs = NODES * (NODES - 1)
        for name in "ring halving_doubling recursive_doubling pipelined_ring nccl butterfly gloo".split():
            sent = self.one_step(averaging(self.TOP), {"cluster.network.collective": name})[2]
            self.assertEqual(sent, pairs * 120, name)
        seconds = self.one_step(averaging(self.TOP), {})[1]
        self.assertAlmostEqual(seconds, 0.01 + (NODES - 1) * (1e-3 + 120 / 100e6), delta=1e-8)  # in whole nanoseconds
        summed = 2 * (NODES - 1) * self.DENSE
        self.assertEqual(self.one_step(averaging(self.TOP, with_model=True), {})[2], pairs * 120 + summed)
        self.assertEqual(self.one_step(averaging({"kind": "random_k", "fraction": 0.1}), {})[2], pairs * 80)
        self.assertEqual(self.one_step(averaging({"kind": "declared", "ratio": 0.5}), {})[2], summed / 2)

    def test_a_server_replies_with_all_entries_or_the_dense_mean(self) -> None:
        server = {"cluster.network": {"server_bandwidth": "1 GB/s"}}
        for speeds in ({}, {"cluster.client_speeds": {"upload": "1 MB/s", "download": "1 MB/s"}}):
            for fraction, each in ((0.1, 120 + NODES * 120), (0.5, 600 + self.DENSE)):
                rule = averaging({"kind": "top_k", "fraction": fraction})
                self.assertEqual(self.one_step(rule, {**server, **speeds})[2], NODES * each)

    def test_queued_bytes_are_not_sent_yet(self) -> None:
        rate = 5 * MEGABYTE  # a message takes 20 steps
        for network in ({}, {"sharing": "flows"}, {"fabric": {"kind": "store"}}):
            for algorithm in ({"kind": "swift"}, {"kind": "gossip_learning"}, {**DELAYED, "fragments": 4, "delay": 39}):
                with self.subTest(network=network, algorithm=algorithm):
                    keys = {"cluster.network": {"bandwidth": "5 MB/s", "latency": "1 ms", **network}}
                    steps = run(algorithm, {**keys, "run.timing_only": True}).steps
                    links = NODES * (2 if "fabric" in network else 1)  # a store's downloads count too
                    self.assertLessEqual((steps.bytes_sent / steps.simulated_time).max(), links * rate)
                    self.assertGreater(steps.bytes_sent.iloc[-1], 0)


if __name__ == "__main__":
    unittest.main()
