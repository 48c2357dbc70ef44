"""The keys that `explain --what-if` and `topology --cluster` print give their times. The oracle is a run with them."""

from __future__ import annotations

import json
import random
import re
import shlex
from collections.abc import Iterable
from typing import Any

import test_explain
from program import h5py
from test_explain import ALL_REDUCE, BASE, FLOWS, SITES, STEPS, valid

ALGORITHMS = (
    '{kind="dsgd"}',
    '{kind="dsgd",control={kind="budget",bytes="200 MB"}}',
    '{kind="allreduce"}',
    '{kind="allreduce",average="gradients"}',
    '{kind="diloco",period=3}',
    '{kind="decoupled_diloco",period=2}',
    '{kind="choco"}',
    '{kind="swift"}',
)
FABRICS = (
    '{kind="star"}',
    '{kind="store"}',
    '{kind="fat_tree",hosts_per_switch=2,oversubscription=4,hop_latency="1 ms"}',
    '{kind="dragonfly",hosts_per_switch=1,switches_per_group=2,hop_latency="2 ms"}',
    '{kind="regions",latency=[[1,30],[20,2]],latency_unit="ms",bandwidth=[[9,1],[2,9]],bandwidth_unit="Gbit/s",shared=true}',
)


def random_network(draw: random.Random, nodes: int) -> list[str]:
    def sometimes(*keys: str) -> list[str]:
        return [key for key in keys if draw.random() < 0.3]

    sharing = draw.choice(["none", "nic", "flows", "flows", "flows"])
    link = draw.choice(["ethernet-1g", "aws-tcp-25g", "infiniband-ndr", "nvlink4", "aws-efa-100g", "wan"])
    collective = draw.choice(["ring", "pipelined_ring", "nccl", "butterfly", "fastest"])
    keys = [f'sharing="{sharing}"', f'link="{link}"', f'collective="{collective}"']
    keys += sometimes('latency="3 ms"', 'overhead="0.2 ms"', 'loss={probability=0.1,timeout="5 ms"}')
    keys += sometimes('host_bandwidth="1 GB/s"')
    if sharing != "flows":
        return keys + sometimes(draw.choice(['server_bandwidth="1 Gbit/s"', 'bucket="1 MB"']))
    keys += [f"fabric={draw.choice(FABRICS)}", *sometimes('links=[{link=1,bandwidth="50 Mbit/s"}]', 'bucket="1 MB"')]
    keys += sometimes('window="1 MB"', 'port="2 Gbit/s"', 'upload="0.3 Gbit/s"')
    servers = [] if "store" in str(keys) else ["servers={gpus=2,ports=2}"]
    return keys + draw.choice([[], servers, [f"hosts={draw.sample(range(nodes), nodes)}"]])


def random_scenario(seed: int) -> str:
    draw = random.Random(seed)
    nodes, algorithm = draw.choice([4, 6, 8]), draw.choice(ALGORITHMS)
    times = json.dumps([f"{draw.randint(5, 90)} ms" for _ in range(nodes)])
    devices = json.dumps(draw.choices(["v100-sxm2-16gb", "cpu-2x-xeon-6148"], k=nodes))
    speeds = ("", f"device={devices}", f"step_time={times}", 'step_time="40 ms"\njitter={kind="exponential"}')
    slow = ('{kind="none"}', '{kind="nodes",slow={1=3.0,2=7.5}}', '{kind="slowdown",fraction=1.0,factor=2}')
    scheduled = '{kind="scheduled",list=[{node=0,from="0 s",to="0.3 s"},{node=3,from="0.4 s",to="2 s"}]}'
    outages = ('{kind="none"}', '{kind="none"}', scheduled, '{kind="random",every="1 s",duration="0.1 s"}')
    lines = [f"seed={seed}", f'topology={{family="ring",nodes={nodes}}}', 'workload.dataset="quadratic"']
    lines += [f"algorithm={algorithm}", "run={steps=6,timing_only=true}"]
    if "dsgd" in algorithm or "allreduce" in algorithm:
        lines += draw.choice([[], ['phase=[{until=0.5},{algorithm={kind="slowmo",period=2}}]']])
    lines += ["[cluster]", f'message_size="{draw.randint(1, 20)} MB"', f"stragglers={draw.choice(slow)}"]
    lines += [draw.choice([*speeds, 'step_time={kind="lognormal",median="30 ms",sigma=0.4}'])]
    if "dsgd" in algorithm and nodes > 4:
        lines += draw.choice([[], ['members={kind="scheduled",list=[{node=2,until=4}]}']])
    return "\n".join([*lines, f"outages={draw.choice(outages)}", "[cluster.network]", *random_network(draw, nodes)])


def printed_keys(text: str) -> list[list[str]]:
    """Returns the values of `--set` for each row, as a shell reads them."""
    return [shlex.split(block)[1::2] for block in re.findall(r"(?m)(?:^  --set .*\n)+", text)]


class Advice(test_explain.Runs):
    def follow(self, text: str, *graphs: str) -> None:
        self.simulate(text=text)
        for words, schema, rows, column in (
            (("explain", self.folder / "a.h5", "--what-if"), "explain", "what_if", "seconds"),
            (("topology", "--cluster", self.scenario(text), *graphs), "ranking", "ranking", "best_seconds"),
        ):
            found = valid(self.run_ok(*words, "--json"), schema)[rows]
            self.assertEqual(printed_keys(self.run_ok(*words).stdout), [row["overrides"] for row in found])
            for row in found:
                self.assertEqual(self.simulate(*row["overrides"], text=text, name="b"), row[column], (row, text))

    def follow_random(self, seeds: Iterable[int]) -> None:
        for seed in seeds:
            with self.subTest(seed):
                text = random_scenario(seed)
                family = random.Random(seed).choice(["ring", "star", "one_peer_exponential", "complete"])
                self.follow(text, f"{family}:{re.findall('nodes=[0-9]', text)[0]}")

    def test_the_keys_give_their_times_on_random_clusters(self) -> None:
        self.follow_random(range(3))

    def test_the_keys_give_their_times_on_many_more_clusters(self) -> None:
        self.follow_random(range(3, 80))

    def test_the_keys_give_their_times_between_sites(self) -> None:
        self.follow(SITES, "ring:n=12", "--gossip-rounds", "2")

    def test_the_keys_give_their_times_with_client_sampling(self) -> None:
        self.follow('algorithm.kind="fedavg"' + BASE + "clients=20", "ring:n=8")

    def test_the_keys_keep_the_rounds_of_a_time_budget(self) -> None:
        budget = 'algorithm.control={kind="budget",time="30 ms"}\n'
        for phases in ("", 'phase=[{until=0.5},{topology={family="complete",nodes=8}}]'):
            self.follow(budget + phases + BASE.replace('"none"', '"nic"'), "ring:n=8")

    def test_a_row_changes_only_what_it_names(self) -> None:
        # A step takes 10 ms, two overheads, the latency of 2 ms, and 1 ms for the transfer.
        after = self.explain("cluster.network.overhead=4 ms", what_if=True)["after"]
        self.assertEqual(after["no latency anywhere"], STEPS * 19 / 1000)
        self.assertEqual(after["no overhead per message"], STEPS * 13 / 1000)
        # A message takes ten round trips of 4 ms. Without the window, two messages share a port.
        after = self.explain(FLOWS, "cluster.network.window=100 kB", what_if=True)["after"]
        self.assertEqual(after["no bandwidth limit anywhere"], STEPS * 52 / 1000)
        self.assertEqual(after["no TCP window limit"], STEPS * 14 / 1000)

    def test_removing_latency_keeps_the_bandwidth_that_a_profile_has_for_nccl(self) -> None:
        profile = 'description="x"\nsources=["x"]\nlatency="{0}"\nbandwidth="1 GB/s"\n'
        profile += 'nccl={{latency="{0}",bandwidth="4 GB/s"}}'
        keys = (ALL_REDUCE, 'cluster.network={link="link.toml",collective="pipelined_ring"}')
        (self.folder / "link.toml").write_text(profile.format("0 s"))
        expected = self.simulate(*keys)
        (self.folder / "link.toml").write_text(profile.format("1 ms"))
        row = next(row for row in self.explain(*keys, what_if=True)["what_if"] if "latency" in row["change"])
        self.assertEqual((row["seconds"], self.simulate(*keys, *row["overrides"])), (expected, expected))

    def test_the_all_reduce_on_uniform_links_is_the_one_that_it_names(self) -> None:
        words = ("topology", "ring:n=8", "complete:n=8", "--link", "infiniband-ndr", "--message-size", "1 MB", "--json")
        for options in ((), ("--collective", "fastest"), ("--collective", "butterfly")):
            [row] = json.loads(self.run_ok(*words, *options).stdout)["all_reduce"]
            network = f'cluster.network={{link="infiniband-ndr",collective="{row["collective"]}"}}'
            # Both times are whole nanoseconds.
            self.assertAlmostEqual(self.simulate(ALL_REDUCE, network, "run.steps=1"), 0.01 + row["seconds"], places=10)


class Links(test_explain.Runs):
    def test_a_changed_link_equals_a_fabric_that_was_built_so(self) -> None:
        ports = 'cluster.network.port=["1 GB/s","1 GB/s","0.1 GB/s"' + ',"1 GB/s"' * 5 + "]"
        changed = 'cluster.network.links=[{link=2,bandwidth="0.1 GB/s"}]'
        self.assertEqual(self.simulate(FLOWS, changed), self.simulate(FLOWS, ports))
        tree = (FLOWS, 'cluster.network.fabric={kind="fat_tree",hosts_per_switch=4}')
        changed = 'cluster.network.links=[{link="between_switches",latency="7 ms"}]'
        self.assertEqual(self.simulate(*tree, changed), self.simulate(*tree, "cluster.network.fabric.hop_latency=7 ms"))

    def test_a_change_that_cannot_be_made_is_refused(self) -> None:
        for change, says in (
            ('{link=21,latency="1 ms"}', "no link 21"),
            ('{link="in_servers",latency="1 ms"}', "cluster.network.servers"),
            ('{link=0,latency="1 ms"}', "no latency of its own"),
            ("{link=0}", "a latency, a bandwidth or both"),
        ):
            words = ("--set", f"cluster.network.links=[{change}]", "-o", self.folder / "a.h5")
            self.refused("run", self.scenario(SITES), *words, says=[says])


class PaidOnce(test_explain.Runs):
    def test_it_is_the_time_that_a_run_of_twice_the_length_does_not_repeat(self) -> None:
        kinds = ("fedavg", "diloco", "decoupled_diloco", "local_sgd")
        algorithms = [f'algorithm={{kind="{kind}",period=5}}' for kind in kinds]
        algorithms += [
            ALL_REDUCE,
            'algorithm={kind="allreduce",average="gradients"}',
            "algorithm.kind=momentum_tracking",
        ]
        algorithms += ['phase=[{until=0.5},{algorithm={kind="diloco",period=5}}]']
        for algorithm in algorithms:
            with self.subTest(algorithm):
                short, long = (self.explain(algorithm, f"run.steps={steps}", what_if=True) for steps in (20, 40))
                # All times are whole nanoseconds.
                once = 2 * short["simulated_seconds"] - long["simulated_seconds"]
                self.assertAlmostEqual(short["once_seconds"], once, places=10)
                row = next(row for row in short["what_if"] if row["change"] == "no latency anywhere")
                left = 2 * row["seconds"] - long["after"][row["change"]]
                self.assertAlmostEqual(row["saved_once_seconds"], once - left, places=10)
                # Less than a nanosecond, the resolution of the clock, is a rounding error.
                self.assertEqual("paid once" in self.run_ok("explain", self.folder / "a.h5").stdout, once > 1e-9)


class Starvation(test_explain.Runs):
    def notes(self, *keys: str) -> str:
        return str(self.explain("cluster.network.sharing=nic", "run.steps=200", *keys)["notes"])

    def test_only_a_slow_network_starves_an_asynchronous_algorithm(self) -> None:
        others = ('divshare",drop_stale=true', 'decoupled_diloco",period=5')
        for kind in ('ad_psgd"', 'swift"', 'gossip_learning"', *others):
            with self.subTest(kind):
                algorithm = f'algorithm={{kind="{kind}}}'
                self.assertNotIn("asynchronous", self.notes(algorithm))
                self.assertIn("starved of exchanges", self.notes(algorithm, "cluster.network.bandwidth=2 MB/s"))

    def test_the_run_stores_the_notes_of_explain_and_comparisons_repeat_them(self) -> None:
        def stored() -> list[str]:
            with h5py.File(self.folder / "a.h5") as file:
                lines = bytes(file["notes"][()]).decode().splitlines() if "notes" in file else []
            return [line for line in lines if line.startswith("the asynchronous")]

        result, keys = self.folder / "a.h5", (test_explain.TRAINS, "cluster.network.sharing=nic")
        for kind in ("ad_psgd", "swift"):
            notes = self.explain(*keys, f"algorithm.kind={kind}", "cluster.network.bandwidth=20 MB/s")["notes"]
            self.assertIn("starved", str(notes))
            self.assertEqual(stored(), [note for note in notes if note.startswith("the asynchronous")])
        for words in (["info"], ["table"], ["plot", "-o", self.folder / "a.svg"]):
            done = self.run_ok(*words, result)
            for note in stored():
                self.assertIn(note, " ".join((done.stdout + done.stderr).split()), words)
        self.simulate(*keys, "algorithm.kind=swift")
        self.assertEqual(stored(), [])

    def test_latency_makes_models_stale(self) -> None:
        # A message takes 76 to 78 ms, in which its sender finishes seven steps.
        self.assertIn(" 7 steps old", self.notes("algorithm.kind=swift", "cluster.network.latency=75 ms"))

    def test_the_exchanges_of_a_row_are_the_models_that_arrive_in_its_run(self) -> None:
        keys = ("algorithm.kind=swift", "cluster.network.sharing=nic", "cluster.network.bandwidth=30 MB/s")
        rows: list[dict[str, Any]] = self.explain(*keys, what_if=True)["what_if"]
        for row in rows:
            self.simulate(*keys, *row["overrides"])
            with h5py.File(self.folder / "a.h5") as file:
                self.assertEqual(row["exchanges_per_step"], file["nodes/bytes_received"][:].sum() / 1e6 / (8 * STEPS))
