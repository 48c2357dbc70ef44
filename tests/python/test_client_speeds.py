"""Sampled clients have their own step times and links, and a round takes what the formulas of docs/clients.md give."""

from __future__ import annotations

import pathlib
import tempfile
import unittest
import warnings
from typing import Any

import interruption
import numpy
import pandas
import torch
from numpy.testing import assert_allclose
from schema_cases import Scenario, changed

import consim

CLIENTS, NODES, PERIOD, ROUNDS, SIZE = 20, 4, 3, 12, 1e6
_DRAWN = numpy.random.default_rng(0)
STEP, LATENCY = _DRAWN.integers(100, 900, CLIENTS) / 1e3, _DRAWN.integers(10, 200, CLIENTS) / 1e3  # seconds
DOWN, UP = _DRAWN.integers(300, 5000, CLIENTS) * 1e3, _DRAWN.integers(200, 2000, CLIENTS) * 1e3  # bytes per second
COLUMNS = {"step_time (s)": STEP, "latency (s)": LATENCY, "download (kB/s)": DOWN / 1e3, "upload (kB/s)": UP / 1e3}
LISTS = {name.split()[0]: [f"{one} {name.split()[1][1:-1]}" for one in values] for name, values in COLUMNS.items()}
PEERS: Scenario = {
    "topology": {"family": "ring", "nodes": NODES},
    "workload": {"dataset": "quadratic", "dimension": 4},
    "algorithm": {"kind": "fedavg", "period": PERIOD},
    "cluster": {"clients": CLIENTS, "message_size": "1 MB", "client_speeds": LISTS},
    "run": {"rounds": ROUNDS, "timing_only": True},
}
SERVER = changed(PEERS, {"cluster.network.server_bandwidth": "1 GB/s", "cluster.network.tcp.enabled": False})
RING = {"cluster.network.collective": "ring"}  # whose messages have no costs of a library
TRAINING = {"run.timing_only": False}
SPEEDS = "cluster.client_speeds"
ROUNDING = 1e-7  # seconds: a round adds up a few dozen durations, each rounded to a nanosecond


def run(scenario: Scenario, keys: dict[str, Any] | None = None, **arguments: Any) -> tuple[consim.Result, list[str]]:
    with warnings.catch_warnings(record=True) as notes:
        warnings.simplefilter("always")
        result = consim.run(changed(scenario, keys or {}), **arguments)
    return result, [str(note.message) for note in notes]


def rounds_of(scenario: Scenario, keys: dict[str, Any] | None = None, period: int = PERIOD) -> tuple[Any, Any]:
    """Returns the clients by round and node, and the time of each round. The first includes the initial average."""
    result = run(scenario, keys)[0]
    ends = result.steps.set_index("step").simulated_time[lambda times: (times.index % period == 0) & (times.index > 0)]
    return numpy.asarray(result.sampled_clients()), numpy.diff(ends, prepend=0)


def own_times(clients: Any, steps: Any = PERIOD) -> Any:
    return 2 * LATENCY[clients] + SIZE / DOWN[clients] + steps * STEP[clients] + SIZE / UP[clients]


def between(senders: Any, receivers: Any, size: float = SIZE) -> Any:
    return LATENCY[senders] + LATENCY[receivers] + size / numpy.minimum(UP[senders], DOWN[receivers])


def shared_ends(begins: Any, rates: Any, capacity: float, tick: float) -> Any:
    """Returns when messages end that share a link, by small steps in time and a bisection for the fair share."""
    left, ends, now = numpy.full(len(begins), SIZE), numpy.zeros(len(begins)), begins.min()
    while (left > 0).any():
        limits, low, high = numpy.where((left > 0) & (begins <= now), rates, 0).tolist(), 0.0, capacity
        for _ in range(20):
            share = (low + high) / 2
            low, high = (share, high) if sum(min(one, share) for one in limits) <= capacity else (low, share)
        now += tick
        ends[left > 0] = now
        left -= tick * numpy.minimum(limits, low)
    return ends


class Server(unittest.TestCase):
    def test_a_round_takes_as_long_as_its_slowest_client(self) -> None:
        for keys in ({}, TRAINING, {"algorithm": {"kind": "diloco", "period": PERIOD, "optimizer_state": "client"}}):
            with self.subTest(keys):
                clients, seconds = rounds_of(SERVER, keys)
                assert_allclose(seconds[1:], own_times(clients).max(axis=1)[1:], rtol=0, atol=ROUNDING)

    def test_the_run_adds_the_upload_of_the_initial_average(self) -> None:
        result, notes = run(SERVER, {"cluster.network.overhead": "5 ms"})
        clients = numpy.asarray(result.sampled_clients())
        first = (LATENCY + SIZE / UP)[clients[0]].max() + 0.005
        assert_allclose(result.simulated_seconds, first + (own_times(clients).max(axis=1) + 0.01).sum(), rtol=ROUNDING)
        self.assertEqual(notes, [])

    def test_private_state_adds_no_wait_after_the_downloads(self) -> None:
        clients, seconds = rounds_of(SERVER, {"cluster.client_state.attributes": "client"})
        assert_allclose(seconds[1:], own_times(clients).max(axis=1)[1:], rtol=0, atol=ROUNDING)

    def test_a_quorum_waits_for_the_first_uploads_and_the_grace_period(self) -> None:
        for grace in (0, 0.5):
            clients, seconds = rounds_of(SERVER, {"algorithm.quorum": 0.5, "algorithm.grace": f"{grace} s", **TRAINING})
            times = numpy.sort(own_times(clients), axis=1)
            assert_allclose(seconds[1:], numpy.minimum(times[:, 1] + grace, times[:, -1])[1:], rtol=0, atol=ROUNDING)

    def test_a_late_upload_is_left_out_as_a_late_gradient_is(self) -> None:
        keys = {**TRAINING, "algorithm.quorum": 0.75, "cluster.participants": [[0, 1, 2, 19]], "output.models": "all"}
        late_upload = {"step_time": "1 s", "upload": ["1 MB/s"] * 19 + ["1 kB/s"]}
        late_gradient = {"step_time": ["1 s"] * 19 + ["100 s"]}
        one, other = (run(SERVER, {**keys, SPEEDS: late})[0].state_dict() for late in (late_upload, late_gradient))
        self.assertTrue(all(one[name].equal(other[name]) for name in one))

    def test_with_local_epochs_each_client_takes_its_own_number_of_steps(self) -> None:
        samples = 3 + numpy.arange(CLIENTS)
        train = [(torch.zeros(count, 1), torch.zeros(count, 1)) for count in samples]
        keys = {"workload": {"batch_size": 4}, "algorithm": {"kind": "fedavg", "local_epochs": 2}, "run.rounds": 3}
        result = run(SERVER, keys, model=torch.nn.Linear(1, 1), loss=torch.nn.MSELoss(), train=train, test=train[0])[0]
        clients = numpy.asarray(result.sampled_clients())
        steps = 2 * numpy.ceil(samples / 4)
        expected = (LATENCY + SIZE / UP)[clients[0]].max() + own_times(clients, steps[clients]).max(axis=1).sum()
        assert_allclose(result.simulated_seconds, expected, rtol=ROUNDING)

    def test_clients_share_a_slow_server_fairly(self) -> None:
        capacity, tick = 1.5e6, 2e-3
        for quorum in (2, NODES):
            keys = {"cluster.network.server_bandwidth": "1.5 MB/s", "algorithm.quorum": quorum / NODES, "run.rounds": 3}
            sampled, seconds = rounds_of(SERVER, keys)
            for clients, found in zip(sampled[1:], seconds[1:]):
                ready = shared_ends(LATENCY[clients], DOWN[clients], capacity, tick) + PERIOD * STEP[clients]
                ends = shared_ends(ready + LATENCY[clients], UP[clients], capacity, tick)
                # The oracle notices each of 16 begins and ends up to a tick late.
                self.assertAlmostEqual(found, numpy.sort(ends)[quorum - 1], delta=16 * tick)
                self.assertGreater(found, numpy.sort(own_times(clients))[quorum - 1] + 16 * tick)

    def test_equal_clients_take_the_rounds_of_equal_nodes(self) -> None:
        speeds = {"step_time": "1 s", "latency": "20 ms", "download": "1 MB/s", "upload": "1 MB/s"}
        nodes = {"cluster.step_time": "1 s", "cluster.network.latency": "20 ms", "cluster.network.bandwidth": "1 MB/s"}
        for server in ("1 GB/s", "2 MB/s", "0.5 MB/s"):
            slow = changed(SERVER, {"cluster.network.server_bandwidth": server})
            expected = rounds_of(slow, {SPEEDS: None, **nodes})[1]
            assert_allclose(rounds_of(slow, {SPEEDS: speeds})[1][1:], expected[1:], rtol=0, atol=ROUNDING)


class Peers(unittest.TestCase):
    def test_a_ring_all_reduce_waits_for_the_slowest_hop_among_the_clients(self) -> None:
        clients, seconds = rounds_of(PEERS, RING)
        hops = between(clients, numpy.roll(clients, -1, axis=1), SIZE / NODES)
        expected = PERIOD * STEP[clients].max(axis=1) + 2 * (NODES - 1) * hops.max(axis=1)
        assert_allclose(seconds[1:], expected[1:], rtol=0, atol=ROUNDING)

    def test_gossip_and_the_hand_over_use_the_links_of_their_clients(self) -> None:
        keys = {"algorithm": {"kind": "dsgd", "order": "adapt_then_combine"}, "cluster.network.sharing": "none"}
        sampled, seconds = rounds_of(PEERS, keys | RING, period=1)
        ends, expected = numpy.zeros(NODES), []
        for number, clients in enumerate(sampled):
            if number > 0:
                ends = numpy.maximum(ends, numpy.roll(ends, 1) + between(numpy.roll(sampled[number - 1], 1), clients))
            ready = ends + STEP[clients]
            for shift in (-1, 1):
                others = numpy.roll(clients, shift)
                longer = numpy.maximum(between(clients, others), between(others, clients))
                ends = numpy.maximum(ends, numpy.maximum(ready, numpy.roll(ready, shift)) + longer)
            expected.append(ends.max())
        assert_allclose(seconds.cumsum(), expected, rtol=0, atol=ROUNDING)

    def test_equal_clients_take_the_time_of_equal_nodes(self) -> None:
        speeds = {"step_time": "1 s", "latency": "10 ms", "download": "1 MB/s", "upload": "1 MB/s"}
        nodes = {"cluster.step_time": "1 s", "cluster.network.latency": "20 ms", "cluster.network.bandwidth": "1 MB/s"}
        for kind in ("dsgd", "local_sgd", "fedavg"):
            for keys in ({}, {"cluster.network.overhead": "3 ms"}, {"cluster.network.sharing": "none", **RING}):
                scenario = changed(PEERS, {"algorithm": {"kind": kind}, **keys})
                one, other = run(scenario, {SPEEDS: speeds})[0], run(scenario, {SPEEDS: None, **nodes})[0]
                assert_allclose(one.simulated_seconds, other.simulated_seconds, rtol=ROUNDING, err_msg=f"{kind} {keys}")


class Values(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def table(self, text: str) -> dict[str, Any]:
        (self.folder / "phones.csv").write_text(text)
        return {SPEEDS: {"table": str(self.folder / "phones.csv")}}

    def test_a_distribution_is_drawn_once_for_each_client(self) -> None:
        count = 400
        keys = {"topology": {"family": "complete", "nodes": 1}, "algorithm.period": 1, "run.rounds": 2 * count}
        keys |= {"cluster.clients": count, "cluster.participants": [[client] for client in range(count)]}
        # Each tolerance is four standard errors of the mean.
        for given, transform, mean, deviation in (
            ({"kind": "lognormal", "median": "2 s", "sigma": 0.5}, numpy.log, numpy.log(2), 0.5),
            ({"kind": "uniform", "low": "1 s", "high": "4 s"}, numpy.asarray, 2.5, 3 / 12**0.5),
        ):
            seconds = rounds_of(PEERS, {**keys, SPEEDS: {"step_time": given}}, period=1)[1]
            assert_allclose(seconds[:count], seconds[count:], rtol=0, atol=ROUNDING)
            self.assertAlmostEqual(transform(seconds).mean(), mean, delta=4 * deviation / count**0.5)
            self.assertAlmostEqual(transform(seconds).std(), deviation, delta=4 * deviation / count**0.5)

    def test_tables_and_arrays_equal_the_lists(self) -> None:
        frame = pandas.DataFrame(COLUMNS)
        headers = ["Step Time [S]", "LATENCY_s", "Download speed in kB/s", "upload_bandwidth_kB/s"]
        other = frame.set_axis(headers, axis=1)
        expected = run(SERVER)[0].simulated_seconds
        for text in (
            frame.to_csv(),
            other.iloc[::-1, ::-1].rename_axis("Client ID").to_csv(sep=";", decimal=","),
            pandas.DataFrame(LISTS).to_csv(sep="\t", index=False),
        ):
            assert_allclose(run(SERVER, self.table(text))[0].simulated_seconds, expected, rtol=ROUNDING)
        arrays = {name: numpy.array(values) for name, values in LISTS.items()}
        for given in (frame, {"table": frame[::-1].rename_axis("client")}, {"table": COLUMNS}, arrays):
            assert_allclose(run(SERVER, set={SPEEDS: given})[0].simulated_seconds, expected, rtol=ROUNDING)

    def test_what_is_not_read_gets_a_note(self) -> None:
        keys = self.table("model,bandwidth,upload\n" + "Pixel,8 Mbit/s,1 Mbit/s\n" * CLIENTS)
        notes = " ".join(run(SERVER, {**keys, f"{SPEEDS}.upload": "2 Mbit/s"})[1])
        self.assertIn('these columns aren\'t read: "model"', notes)
        self.assertIn("the key upload replaces its column", notes)
        notes = " ".join(run(SERVER, {"cluster.step_time": "1 s", "cluster.network.latency": "1 s"})[1])
        self.assertIn("cluster.step_time, cluster.network.latency have no effect", notes)

    def test_speeds_of_nodes_are_rejected_if_clients_are_sampled(self) -> None:
        rates = ["1 MB/s", "1 MB/s", "1 MB/s", "2 MB/s"]
        for key, value in {
            "cluster.step_time": ["1 s", "1 s", "1 s", "2 s"],
            "cluster.device": ["v100-sxm2-16gb"] * 3 + ["rtx-4090"],
            "cluster.network.port": rates,
            "cluster.network.upload": rates,
        }.items():
            keys = {SPEEDS: None, "cluster.network.sharing": "flows", key: value}
            run(PEERS, {**keys, "cluster.clients": NODES})
            with self.subTest(key), self.assertRaisesRegex(consim.InputError, f"{key}: differs between.*{SPEEDS}"):
                run(PEERS, keys)

    def test_stragglers_are_clients(self) -> None:
        keys = {SPEEDS: None, "cluster.step_time": "1 s", "cluster.message_size": "0 B"}
        keys["cluster.network.latency"] = "0 s"
        fast = rounds_of(PEERS, keys)[1]
        clients, times = rounds_of(PEERS, {**keys, "cluster.stragglers": {"kind": "nodes", "slow": {"1": 3, "17": 5}}})
        factors = numpy.select([clients == 1, clients == 17], [3, 5], 1).max(1)
        self.assertEqual(set(factors), {1, 3, 5})
        assert_allclose(times - fast, PERIOD * (factors - 1), atol=ROUNDING)
        # Each client runs once in five rounds, so the one straggler among 20 clients slows down one of them.
        keys["cluster.participants"] = numpy.arange(CLIENTS).reshape(-1, NODES).tolist()
        times = rounds_of(PEERS, {**keys, "cluster.stragglers": {"kind": "slowdown", "fraction": 0.05, "factor": 2}})[1]
        assert_allclose(sorted((times - fast)[:5]), [0, 0, 0, 0, PERIOD], atol=ROUNDING)

    def test_what_cannot_be_modeled_is_rejected(self) -> None:
        for keys, message in (
            ({"cluster.clients": 21}, "a list of 20 for 21 clients"),
            ({SPEEDS: {}}, "all other keys"),
            ({"cluster.network": {"sharing": "flows"}}, "the links of a fabric belong to the nodes"),
            ({"cluster.network.loss.probability": 0.1}, "cluster.network.loss"),
            ({"algorithm": {"kind": "streaming_diloco", "period": 4, "delay": 1}}, "trains meanwhile"),
            ({"algorithm": {"kind": "dsgd", "control": {"kind": "budget", "time": "1 s"}}}, "time budget"),
            ({f"{SPEEDS}.latency": {"kind": "uniform", "low": "2 s", "high": "1 s"}}, "is below low"),
            ({f"{SPEEDS}.upload": "0.000001 kB/s"}, "the slowest client"),
        ):
            with self.subTest(message), self.assertRaisesRegex(consim.InputError, message):
                run(SERVER, keys)
        for text, message in (
            ("latency\n1 s\n", "1 rows for 20 clients"),
            ("latency\n" + "5\n" * CLIENTS, r"phones.csv:2:1.*a unit in the name"),
            ("client,latency\n" + "0,1 s\n" * CLIENTS, "each of 0 to 19 once"),
            ("ping\n" + "1 s\n" * CLIENTS, "no column of speeds"),
        ):
            with self.subTest(message), self.assertRaisesRegex(consim.InputError, message):
                run(SERVER, self.table(text))

    def test_a_result_notices_a_changed_table(self) -> None:
        output = self.folder / "result.h5"
        run(SERVER, self.table("latency\n" + "1 s\n" * CLIENTS), output=output)
        with self.assertRaisesRegex(consim.InputError, "phones.csv"):
            run(SERVER, self.table("Latency (s)\n" + "2\n" * CLIENTS), output=output, resume=True)

    def test_an_interrupted_run_notices_a_changed_table(self) -> None:
        output, keys = self.folder / "result.h5", {**TRAINING, "run.checkpoint_every_steps": 3}
        with self.assertRaises(ConnectionError):
            before = self.table("latency\n" + "1 s\n" * CLIENTS)
            run(SERVER, {**keys, **before}, output=output, callbacks=[interruption.Crash(5)])
        with self.assertRaises(consim.InputError):
            run(SERVER, {**keys, **self.table("latency\n" + "2 s\n" * CLIENTS)}, output=output, resume=True)


class Tools(unittest.TestCase):
    def test_an_interrupted_run_resumes_to_the_same_times(self) -> None:
        slow = {"cluster.network.server_bandwidth": "1.5 MB/s", "algorithm.quorum": 0.5, "algorithm.grace": "0.2 s"}
        for keys in (slow, {"algorithm": {"kind": "local_sgd", "period": PERIOD}}):
            scenario = changed(PEERS, {**keys, **TRAINING})
            whole = run(scenario)[0]
            for crash in (7, 8, 9):
                resumed = interruption.resumed(self, scenario, crash=crash)
                pandas.testing.assert_frame_equal(resumed.steps, whole.steps, check_exact=True)

    def test_the_critical_path_follows_the_slowest_clients(self) -> None:
        result = run(SERVER)[0]
        clients = numpy.asarray(result.sampled_clients())
        slowest = clients[range(ROUNDS), own_times(clients).argmax(axis=1)]
        first = clients[0, (LATENCY + SIZE / UP)[clients[0]].argmax()]
        explanation = result.explain(what_if=True)
        assert_allclose(explanation.causes["compute"], PERIOD * STEP[slowest].sum(), rtol=ROUNDING)
        assert_allclose(explanation.causes["latency"], LATENCY[first] + 2 * LATENCY[slowest].sum(), rtol=ROUNDING)
        seconds = explanation.what_if.set_index("change").seconds
        computing = PERIOD * STEP[clients]
        for change, times, once in (
            ("no latency anywhere", own_times(clients) - 2 * LATENCY[clients], SIZE / UP),
            ("all clients as fast as the fastest", own_times(clients, 0) + PERIOD * STEP.min(), LATENCY + SIZE / UP),
            ("no bandwidth limit anywhere", computing + 2 * LATENCY[clients], LATENCY),
        ):
            # An unlimited bandwidth is finite, and leaves microseconds.
            assert_allclose(seconds[change], once[clients[0]].max() + times.max(axis=1).sum(), rtol=1e-5)


if __name__ == "__main__":
    unittest.main()
