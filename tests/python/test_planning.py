"""consim.validate, profile, calibrate and rank_topologies with Python's objects, against closed forms."""

import math
import pathlib
import tempfile
import unittest
import warnings
from typing import Any

import networkx
import numpy
import pandas
import torch
import torch.nn.functional as F
from environment import current

import consim

RING = {"topology": {"family": "ring", "nodes": 4}, "workload": {"batch_size": 8}, "run": {"steps": 3}}
TIMED = {
    "topology": {"family": "ring", "nodes": 8},
    "cluster": {
        "step_time": "1 ms",
        "message_size": "1 MB",
        "network": {"latency": "50 us", "bandwidth": "1 GB/s", "sharing": "none", "collective": "ring"},
    },
    "workload": {"dataset": "quadratic"},
    "run": {"steps": 3},
}
ALL_REDUCE = {"algorithm": {"kind": "allreduce", "average": "parameters"}}


def task() -> dict[str, Any]:
    model = torch.nn.Sequential(torch.nn.Linear(5, 7, False), torch.nn.Linear(7, 3, False))
    data = torch.ones(64, 5), torch.arange(64) % 3
    return {"model": model, "loss": F.cross_entropy, "train": data, "test": data}


class Strict(unittest.TestCase):
    def setUp(self) -> None:
        self.enterContext(warnings.catch_warnings())
        warnings.simplefilter("error", UserWarning)
        warnings.filterwarnings("ignore", "the butterfly all-reduce was checked")  # a ranking names its caveat
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))


class Validate(Strict):
    def test_the_resolved_scenario_gives_the_same_run(self) -> None:
        resolved = consim.validate(TIMED, set={"seed": 3})
        hashes = [one.summary["trajectory_hash"] for one in (consim.run(resolved), consim.run(TIMED, set={"seed": 3}))]
        self.assertEqual(*hashes)

    def test_a_custom_model_is_checked_against_its_data(self) -> None:
        keys = {"workload.partition": {"kind": "dirichlet", "alpha": 100.0}}
        self.assertEqual(consim.validate(RING, set=keys, **task())["workload"]["dataset"], "given")
        with self.assertRaisesRegex(consim.InputError, "workload.batch_size"):
            consim.validate(RING, set={"workload.batch_size": 17}, **task())  # a node has 16 samples
        with self.assertRaisesRegex(RuntimeError, "shapes cannot be multiplied"):
            consim.validate(RING, **{**task(), "model": torch.nn.Linear(4, 3)})

    def test_the_result_of_a_custom_model_has_only_its_keys_checked(self) -> None:
        result = consim.run(RING, **task())
        with self.assertWarnsRegex(UserWarning, "only the keys are checked"):
            self.assertEqual(consim.validate(result)["run"]["steps"], 3)

    def test_a_problem_in_a_file_has_its_line(self) -> None:
        path = self.folder / "a.toml"
        text = 'topology = { family = "ring", nodes = 4 }\nrun.steps = 3\nworkload.dataset = "digits"\n'
        path.write_text(text + 'workload.model = "mlp"\nworkload.batch_size = 1000\n')
        with self.assertRaisesRegex(consim.InputError, r"a.toml:5:\d+: workload.batch_size"):
            consim.validate(path)

    def test_other_arguments_are_rejected(self) -> None:
        with self.assertRaisesRegex(TypeError, "'device'.*cluster.device"):
            consim.profile(RING, device="a100-sxm4-80gb")
        with self.assertRaisesRegex(consim.InputError, "model: missing"):
            consim.validate(TIMED, loss=F.mse_loss)


@current
class Profile(Strict):
    def test_a_custom_model_has_its_products_and_the_step_time_of_a_run(self) -> None:
        found = consim.profile(RING, **task())
        # A product of 2 · batch · inputs · outputs for the output and for each gradient; the input needs none.
        self.assertEqual(found.layers.flops["0"], 2 * 2 * 8 * 5 * 7)
        self.assertTrue(0 < found.layers.flops["1"] - 3 * 2 * 8 * 7 * 3 < 20 * 8 * 3)  # the loss adds a few per logit
        self.assertEqual((found.message_size, found.batch_size), (4 * (5 * 7 + 7 * 3), 8))
        self.assertAlmostEqual(found.layers.seconds.sum(), found.device_seconds, places=12)
        alone = consim.run(RING, set={"topology.nodes": 1, "run.timing_only": True}, **task())
        self.assertAlmostEqual(alone.simulated_seconds / 3, found.step_seconds, delta=1e-9)  # whole nanoseconds

    def test_a_custom_optimizer_is_counted(self) -> None:
        adam = consim.profile(RING, **task(), optimizer=lambda model: torch.optim.Adam(model.parameters()))
        self.assertGreater(adam.layers.bytes["optimizer"], consim.profile(RING, **task()).layers.bytes["optimizer"])


class Calibrate(Strict):
    def measured(self) -> pandas.DataFrame:
        """Steps of 1.7 ms, each with a ring all-reduce of 2(n − 1)(80 us + 1 MB / (n · 1 GB/s))."""
        nodes = numpy.array([2, 4, 8, 16])
        return pandas.DataFrame({"nodes": nodes, "step time (ms)": 1.7 + 2 * (nodes - 1) * (0.08 + 1 / nodes)})

    def test_tables_give_the_cluster_that_they_were_computed_for(self) -> None:
        frame, keys = self.measured(), ["cluster.step_time", "cluster.network.latency"]
        for table in (frame, frame[::-1], frame.to_dict("list"), frame.groupby("nodes")["step time (ms)"].mean()):
            found = consim.calibrate(TIMED, table, fit=keys, set=ALL_REDUCE)
            self.assertEqual(found.values, dict(zip(keys, ["1700 us", "80 us"])))
        self.assertEqual(list(found.measurements["topology.nodes"]), [2, 4, 8, 16])
        # Fitted values have four digits.
        numpy.testing.assert_allclose(1e3 * found.measurements.simulated_seconds, frame["step time (ms)"], rtol=1e-3)
        self.assertAlmostEqual(1e3 * consim.run(found.scenario).simulated_seconds / 3, frame.iloc[2, 1], places=3)

    def test_a_custom_model_gives_its_step_time_and_message_size(self) -> None:
        nodes = [3, 4]
        seconds = [consim.run(RING, set={"topology.nodes": n}, **task()).simulated_seconds / 3 for n in nodes]
        found = consim.calibrate(RING, {"nodes": nodes, "step_seconds": seconds}, **task())
        self.assertLess(found.measurements.difference.abs().max(), 1e-9)  # the same simulation, up to rounding
        recorded = consim.rank_topologies(cluster=consim.run(RING, **task()))
        pandas.testing.assert_frame_equal(consim.rank_topologies(cluster=RING, **task()), recorded)

    def test_a_column_acts_like_set(self) -> None:
        key, scenario = "cluster.network.upload", {**TIMED, "cluster": {"step_time": "1 ms", "message_size": "1 MB"}}
        seconds = consim.run(scenario, set={key: "1 MB/s"}).simulated_seconds / 3
        found = consim.calibrate(scenario, {key: ["1 MB/s"], "step_seconds": [seconds]})
        self.assertLess(found.measurements.difference.abs().max(), 1e-9)  # the same simulation, up to rounding

    def test_columns_of_any_type_are_read(self) -> None:
        table = pandas.DataFrame({"optimizer.foreach": [True, False], "step_seconds": [1.125, 2.375]})
        for frame in (table, table[["step_seconds"]]):
            self.assertEqual(list(consim.calibrate(TIMED, frame).measurements.measured_seconds), [1.125, 2.375])
        with self.assertWarnsRegex(UserWarning, "measured: ignored columns that aren't scenario keys: comment"):
            consim.calibrate(TIMED, table.assign(comment=["cold, first", "warm"]))

    def test_only_consensus_control_needs_the_training(self) -> None:
        consim.calibrate(TIMED, self.measured()[1:], set={"output.messages": [{"from": 0, "to": 1}]})
        with self.assertRaisesRegex(consim.InputError, "without consensus control"):
            consim.calibrate(TIMED, self.measured(), set={"algorithm.control": {"kind": "target", "distance": 1.0}})

    def test_a_wrong_value_is_reported_with_its_row(self) -> None:
        frame = self.measured().set_axis(list("abcd"))
        frame.iloc[2, 1] = math.nan
        with self.assertRaisesRegex(consim.InputError, "^measured, row c: .*expected a positive time"):
            consim.calibrate(TIMED, frame)
        with self.assertRaisesRegex(consim.InputError, '^fit: .*did you mean "cluster.step_time"'):
            consim.calibrate(TIMED, self.measured(), fit="cluster.step_tme")


class Ranking(Strict):
    # The consensus distance on a ring of 8 contracts by (1 + 2 cos(2π/8)) / 3 per round.
    STEPS = math.ceil(math.log(0.1) / math.log((1 + 2 * math.cos(math.pi / 4)) / 3))

    def test_a_ring_takes_its_rounds_of_one_message(self) -> None:
        graphs = [networkx.cycle_graph(8), consim.topology("complete:n=8")]
        found = consim.rank_topologies(graphs, cluster=TIMED, set={"cluster.step_time": "3 ms"})
        self.assertEqual((found.index[-1], found.steps.iloc[-1]), ("graphs[0]", self.STEPS))
        # Simulated times are whole nanoseconds.
        self.assertAlmostEqual(found.seconds["graphs[0]"], self.STEPS * (3e-3 + 50e-6 + 1e-3), places=9)
        # ethernet-10g has a latency of 30 us and 1.15 GB/s. Times are whole nanoseconds.
        found = consim.rank_topologies(graphs, sharing="none", message_size=1e6, step_time=0.003)
        # Beside NCCL's all-reduce, a send takes 27.4 us to start.
        step = 3e-3 + 27.4e-6 + 30e-6 + 1e6 / 1.15e9
        self.assertAlmostEqual(found.seconds["graphs[0]"], self.STEPS * step, places=7)

    def test_a_graph_without_consensus_is_last(self) -> None:
        apart = networkx.disjoint_union(networkx.cycle_graph(4), networkx.cycle_graph(4))
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", ".*connected")
            for cluster in (None, TIMED):
                last = consim.rank_topologies([apart, "ring:n=8"], cluster=cluster).iloc[-1]
                self.assertEqual(
                    (last.name, pandas.isna(last.steps), pandas.isna(last.seconds)), ("graphs[0]", True, True)
                )

    def test_arguments_that_do_not_apply_are_rejected(self) -> None:
        for graphs, arguments, says in (
            ([], {}, "graphs: none is given"),
            ("quadratic-ring", {}, "pass a scenario as cluster"),
            (["ring:n=8"], {"cluster": TIMED, "step_time": 0}, "step_time: can't be combined with cluster"),
            (["ring:n=8"], {"set": {"seed": 1}}, "set: there is no scenario"),
            (["ring:n=4"], {"cluster": TIMED}, "has 4 nodes; expected 8"),
            (["ring:n=8"], {"sharing": "flows"}, 'sharing: found "flows"'),
            (["ring:n=8"], {"collective": "tree"}, 'collective: found "tree"'),
            (["ring:n=8"], {"message_size": "big"}, 'message_size: found "big"'),
            (["ring:n=8"], {"gossip_rounds": 0}, "gossip_rounds: "),
            (["ring:n=8"], {"fraction": 2}, "fraction"),
        ):
            with self.subTest(says), self.assertRaisesRegex(consim.InputError, says):
                consim.rank_topologies(graphs, **arguments)


if __name__ == "__main__":
    unittest.main()
