"""`Result.explain`, for runs and for launched scripts."""

import unittest

import torch
import torch.distributed as dist
from environment import launches
from launching import BANDWIDTH, LATENCY, launch

import consim

SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "cluster": {
        "step_time": ["10 ms", "10 ms", "90 ms", "10 ms"],
        "network": {"latency": "1 ms", "bandwidth": "1 GB/s"},
    },
    "workload": {"batch_size": 4},
    "run": {"steps": 5},
}


class Explanations(unittest.TestCase):
    def test_a_custom_model_is_timed_again_without_it(self):
        data = (torch.randn(32, 3), torch.zeros(32, dtype=torch.long))
        task = {"model": torch.nn.Linear(3, 2), "loss": torch.nn.functional.cross_entropy, "train": data, "test": data}
        result = consim.run(SCENARIO, **task)
        found = consim.open_result(result.path).explain(what_if=True)
        self.assertEqual(tuple(found.parts.loc[0, ["cause", "node", "nanoseconds"]]), ("compute", 2, 450_000_000))
        self.assertEqual(found.notes, [])
        even = consim.run(SCENARIO, **task, set={"cluster.step_time": "10 ms"})
        after = found.what_if.set_index("change").seconds
        self.assertEqual(after["node 2 as fast as the fastest"], even.simulated_seconds)
        self.assertIn("compute on node 2", str(found))
        self.assertEqual(result.table("links").bytes.sum(), result.steps.bytes_sent.iloc[-1])

    def test_the_suggested_keys_give_their_times(self):
        scenario = {**SCENARIO, "workload": {"dataset": "quadratic"}}
        stragglers = {"kind": "nodes", "slow": {"1": 1e4, "2": 9e4}}
        scenario["cluster"] = {"stragglers": stragglers, "network": {"sharing": "flows"}}
        for row in consim.run(scenario).explain(what_if=True).what_if.itertuples():
            self.assertEqual(consim.run(scenario, set=row.set).simulated_seconds, row.seconds, row)
        for row in consim.rank_topologies(cluster=scenario).itertuples():
            self.assertEqual(consim.run(scenario, set=row.set).simulated_seconds, row.best_seconds, row)

    def test_a_custom_rule_is_explained_and_says_how_to_time_it_again(self):
        class Rare(consim.Rule):
            def exchanges(self, first, periodic):
                return [consim.Exchange(exact=True)] * first + [consim.Exchange()]

        scenario = {**SCENARIO, "workload": {"dataset": "quadratic"}}
        keys = {"cluster.step_time": "10 ms"}
        result = consim.run(scenario, rule=Rare, set=keys)
        with self.assertRaisesRegex(consim.InputError, "needs the code of its algorithm.*timing_only"):
            result.explain(what_if=True)
        long = consim.run(scenario, rule=Rare, set={**keys, "run.timing_only": True, "run.steps": 10})
        once = 2 * result.simulated_seconds - long.simulated_seconds
        self.assertAlmostEqual(result.explain().once_seconds, once, places=10)  # whole nanoseconds

    @launches
    def test_a_script_pays_once_for_its_initial_broadcast(self):
        def seconds(steps):
            def body(rank):
                model = torch.nn.Linear(3, 2)
                optimizer = torch.optim.SGD(model.parameters(), 0.1)
                dist.broadcast(torch.zeros(100_000), 0)
                for _ in range(steps):
                    model(torch.ones(3)).sum().backward()
                    dist.all_reduce(model.weight.grad)
                    optimizer.step()

            result = launch(body)
            return result.simulated_seconds, result.explain().once_seconds

        (short, once), (long, _) = seconds(4), seconds(8)
        self.assertAlmostEqual(once, 2 * short - long, places=10)  # whole nanoseconds

    @launches
    def test_a_script_waits_for_its_message_and_then_for_its_collective(self):
        def body(rank):
            if rank == 1:
                dist.send(torch.zeros(1000), 2)
            if rank == 2:
                dist.recv(torch.zeros(1000), 1)
            dist.all_reduce(torch.zeros(100))

        result = launch(body)
        parts = result.explain().parts
        self.assertEqual(parts.nanoseconds.sum(), round(result.simulated_seconds * 1e9))
        found = {(part.cause, part.in_collective): part.nanoseconds for part in parts.itertuples()}
        # A send waits for its receiver's notification.
        expected = {("latency", False): 2 * LATENCY, ("transfer", False): 4000 / BANDWIDTH}
        # gloo takes six round trips, and in each of its two passes only four segments of 50 bytes aren't hidden.
        expected |= {("latency", True): 12 * LATENCY, ("transfer", True): 8 * 50 / BANDWIDTH}
        self.assertEqual(found, {key: round(seconds * 1e9) for key, seconds in expected.items()})
        with self.assertRaisesRegex(consim.InputError, "needs the code of its script"):
            result.explain(what_if=True)

    @launches
    def test_a_collective_waits_for_its_own_group(self):
        def body(rank):
            other = dist.new_group()
            calls = [(10_000, None), (4, other), (4, None)]
            for work in [dist.all_reduce(torch.zeros(size), group=group, async_op=True) for size, group in calls]:
                work.wait()

        self.assertEqual(set(launch(body).explain().causes), {"latency", "transfer"})


if __name__ == "__main__":
    unittest.main()
