"""`consim explain` and `consim topology --cluster` against closed forms and full runs. Times are exact nanoseconds."""

import itertools
import json
import os
import unittest

import jsonschema
import program
from program import h5py

SCHEMA = json.loads((program.SCENARIOS.parent / "docs/output.schema.json").read_text(encoding="utf-8"))
MS, STEPS = 1_000_000, 20
BASE = f"""
topology = {{ family = "ring", nodes = 8 }}
workload = {{ dataset = "quadratic", initial = 1.0, heterogeneity = 1.0 }}
run = {{ steps = {STEPS}, timing_only = true }}
[cluster]
step_time = "10 ms"
message_size = "1 MB"
network = {{ latency = "2 ms", bandwidth = "1 GB/s", sharing = "none", collective = "ring" }}
"""
FLOWS, ALL_REDUCE, TRAINS = "cluster.network.sharing=flows", "algorithm.kind=allreduce", "run.timing_only=false"
PLACEMENT = ["eu", "us", "asia", "us", "asia", "eu", "eu", "asia", "us", "eu", "us", "asia"]
SITES = f"""
topology = {{ family = "ring", nodes = 12 }}
workload = {{ dataset = "quadratic", initial = 1.0 }}
run = {{ steps = {STEPS}, timing_only = true }}
[cluster]
step_time = "10 ms"
message_size = "10 MB"
[cluster.network]
latency = "0.1 ms"
bandwidth = "1 GB/s"
sharing = "flows"
[cluster.network.fabric]
kind = "regions"
latency = [["ms", "eu", "us", "asia"], ["eu", 1, 40, 60], ["us", 40, 1, 50], ["asia", 60, 50, 1]]
latency_unit = "ms"
bandwidth = [[1000, 100, 100], [100, 1000, 100], [100, 100, 1000]]
bandwidth_unit = "MB/s"
shared = true
placement = {json.dumps(PLACEMENT)}
"""


def valid(done, name):
    found = json.loads(done.stdout)
    jsonschema.Draft202012Validator({"$defs": SCHEMA["$defs"], "$ref": f"#/$defs/{name}"}).validate(found)
    return found


class Runs(program.ProgramTest):
    def simulate(self, *keys, text=BASE, name="a"):
        """Returns the simulated seconds of the run that writes NAME.h5."""
        words = [word for key in keys for word in ("--set", key)]
        done = self.run_ok(
            "run", self.scenario(text), *words, "-o", self.folder / f"{name}.h5", "--overwrite", "--json"
        )
        return json.loads(done.stdout)["simulated_seconds"]

    def explain(self, *keys, text=BASE, what_if=False):
        seconds = self.simulate(*keys, text=text)
        found = valid(self.run_ok("explain", self.folder / "a.h5", "--json", *["--what-if"] * what_if), "explain")
        self.assertEqual(sum(part["nanoseconds"] for part in found["parts"]), round(seconds * 1e9))
        found["ns"] = {(part["cause"], part["place"]): part["nanoseconds"] for part in found["parts"]}
        found["after"] = {one["change"]: one["seconds"] for one in found["what_if"]}
        return found


class ClosedForms(Runs):
    def test_one_straggler(self):
        # Its neighbors are always ready, and it waits only for its own messages.
        found = self.explain('cluster.step_time=["10 ms","10 ms","10 ms","50 ms"' + ',"10 ms"' * 4 + "]", what_if=True)
        expected = {("latency", "all links"): 40 * MS, ("transfer", "all links"): 20 * MS}
        expected["compute", "node 3"] = 1000 * MS
        self.assertEqual(found["ns"], expected)
        self.assertEqual(found["after"]["node 3 as fast as the fastest"], STEPS * 13 / 1000)

    def test_one_slow_link(self):
        # The path goes back and forth between nodes 3 and 4, or 7 and 0. The straggler has time to spare.
        fabric = 'cluster.network.fabric={kind="regions",latency=[[0,70],[70,0]],latency_unit="ms"}'
        straggler = 'cluster.step_time=["10 ms","12 ms"' + ',"10 ms"' * 6 + "]"
        found = self.explain(FLOWS, fabric, straggler, what_if=True)
        self.assertEqual(found["parts"][0]["nanoseconds"], STEPS * 70 * MS)
        self.assertEqual((found["parts"][0]["cause"], found["parts"][0]["place"]), ("latency", "region 0 – region 1"))
        between = next(link for link in found["links"] if (link["one"], link["other"]) == ("region 0", "region 1"))
        self.assertEqual((between["bytes"], between["bytes_back"]), (2 * STEPS * 10**6,) * 2)
        # The utilization is a quotient of two rounded doubles, so its error is near 1e-16.
        self.assertAlmostEqual(between["utilization"], 2 * STEPS * 0.001 / found["simulated_seconds"], delta=1e-12)
        without = self.simulate(FLOWS, fabric.replace("70", "0"), straggler)
        self.assertEqual(found["after"]["no latency on region 0 – region 1"], without)

    def test_a_latency_bound_all_reduce(self):
        # 14 rounds with chunks of 1 kB. The pipelined ring doesn't slice chunks this small.
        for collective in ("ring", "pipelined_ring"):
            found = self.explain(ALL_REDUCE, "cluster.message_size=8 kB", f"cluster.network.collective={collective}")
            self.assertEqual(found["ns"]["latency", "all links"], STEPS * 14 * 2 * MS)
            self.assertEqual(found["ns"]["transfer", "all links"], STEPS * 14 * 1000)
            self.assertTrue(found["parts"][0]["in_collective"])

    def test_a_collective_names_its_slowest_hop(self):
        ports = 'cluster.network.port=["1 GB/s","1 GB/s","0.1 GB/s"' + ',"1 GB/s"' * 5 + "]"
        first = self.explain(FLOWS, ALL_REDUCE, ports, "cluster.message_size=8 MB")["parts"][0]
        self.assertEqual((first["cause"], first["place"]), ("transfer", "host 2 – switch 0"))
        self.assertEqual((first["nanoseconds"], first["node"], first["to"]), (STEPS * 14 * 10 * MS, 1, 2))

    def test_an_oversubscribed_switch(self):
        # In each direction, 16 messages share the uplinks of the two leaves. Alone, each would take 1 ms.
        fabric = 'cluster.network.fabric={kind="fat_tree",hosts_per_switch=4,oversubscription=4}'
        found = self.explain(FLOWS, fabric, "topology.family=complete")
        uplinks = ("switch 0 – spine 0", "switch 1 – spine 0")
        self.assertEqual(sum(found["ns"].get(("queueing", link), 0) for link in uplinks), STEPS * 15 * MS)
        self.assertEqual(found["parts"][0]["cause"], "queueing")
        # The uplinks are busy for 16 ms of each step of 28 ms, up to the rounding of doubles.
        self.assertAlmostEqual(found["links"][0]["utilization"], 16 / 28, delta=1e-12)

    def test_uplinks_that_are_slower_than_the_ports_share_the_transfer(self):
        # A message between the two leaves takes 2 ms instead of 1 ms, on both of their uplinks alike.
        fabric = 'cluster.network.fabric={kind="fat_tree",hosts_per_switch=4,oversubscription=8}'
        found = self.explain(FLOWS, fabric, "topology.family=complete", what_if=True)
        for uplink in ("switch 0 – spine 0", "switch 1 – spine 0"):
            self.assertEqual(found["ns"]["transfer", uplink], STEPS * MS)
        one_switch = self.simulate(FLOWS, "topology.family=complete")
        self.assertEqual(found["after"]["no bandwidth limit between switches"], one_switch)

    def test_a_parameter_server(self):
        # In each direction, 8 MB cross the server's link in 16 ms. Alone, a model would take 2 ms.
        found = self.explain(ALL_REDUCE, "cluster.network.server_bandwidth=0.5 GB/s", what_if=True)
        link = "parameter server – switch 0"
        self.assertEqual((found["ns"]["transfer", link], found["ns"]["queueing", link]), (80 * MS, 560 * MS))
        busiest = found["links"][0]
        self.assertEqual((busiest["one"], busiest["bytes"]), ("parameter server", STEPS * 8 * 10**6))
        self.assertEqual(found["after"][f"no bandwidth limit on {link}"], STEPS * (10 + 2 * 3) / 1000)

    def test_two_equal_stragglers_are_removed_together(self):
        found = self.explain('cluster.stragglers={kind="nodes",slow={1=8.0,5=8.0}}', what_if=True)
        named = found["parts"][0]["node"]
        self.assertEqual(found["notes"], [f"stragglers that are at least as slow as node {named}: {6 - named}"])
        self.assertEqual(found["after"][f"node {named} as fast as the fastest"], found["simulated_seconds"])
        self.assertEqual(found["after"]["all nodes as fast as the fastest"], STEPS * 13 / 1000)

    def test_jitter(self):
        found = self.explain('cluster.jitter={kind="transient",probability=0.1,factor=20}', what_if=True)
        self.assertEqual(found["after"]["no jitter"], STEPS * 13 / 1000)
        self.assertNotIn("all nodes as fast as the fastest", found["after"])

    def test_communication_behind_compute_is_not_on_the_path(self):
        found = self.explain("algorithm.order=combine_then_adapt", what_if=True)
        self.assertEqual(found["causes"], {"compute": STEPS * 10 / 1000})
        self.assertIn("isn't a straggler", found["notes"][0])
        self.assertEqual(found["links"][0]["bytes"], 2 * STEPS * 10**6)

    @unittest.skipUnless(os.environ.get("CONSIM_WITH_TORCH"), "built without LibTorch")
    def test_the_largest_client_sets_the_time_of_local_epochs(self):
        workload = 'workload={dataset="digits",model={name="mlp",hidden=[4]},partition={kind="unequal",alpha=1.0}}'
        keys = (workload, 'algorithm={kind="fedavg",local_epochs=1}', "run={epochs=1}")
        found = self.explain(*keys)
        with h5py.File(self.folder / "a.h5") as file:
            steps = file["nodes/steps"][:]
        self.assertEqual(found["ns"]["compute", f"node {steps.argmax()}"], steps.max() * 10 * MS)
        [note] = found["notes"]
        self.assertIn(f"a local epoch has {steps.min()} to {steps.max()} steps", note)

    def test_an_outage(self):
        outage = 'cluster.outages={kind="scheduled",list=[{node=5,from="15 ms",to="515 ms"}]}'
        found = self.explain(outage, what_if=True)
        self.assertEqual(found["ns"]["outage", "node 5"], 500 * MS)
        self.assertEqual(found["after"]["no outages on node 5"], STEPS * 13 / 1000)


class OtherRuns(Runs):
    def test_timing_again_without_a_change_gives_the_same_time(self):
        noise = (
            'cluster.jitter={kind="lognormal",sigma=0.3}',
            'cluster.outages={kind="random",every="0.3 s",duration="20 ms"}',
        )
        for algorithm in (
            "ad_psgd",
            "gradient_tracking",
            "choco",
            'allreduce",quorum=0.5,grace="1 ms',
            "streaming_diloco",
        ):
            with self.subTest(algorithm):
                found = self.explain(TRAINS, *noise, f'algorithm={{kind="{algorithm}"}}', what_if=True)
                self.assertEqual([note for note in found["notes"] if "straggler" not in note], [])

    def test_consensus_control_repeats_its_rounds(self):
        found = self.explain(TRAINS, 'algorithm.control={kind="target",distance=0.01}', what_if=True)
        with h5py.File(self.folder / "a.h5") as file:
            rounds = int(file["steps/gossip_rounds"][:].sum())
        self.assertGreater(rounds, 2 * STEPS)
        self.assertEqual(found["after"]["no latency anywhere"], (STEPS * 10 + rounds) / 1000)
        self.assertIn("recorded rounds", found["notes"][-1])

    def test_other_timing_that_a_what_if_keeps_is_noted(self):
        found = self.explain('algorithm.control={kind="budget",time="30 ms"}', what_if=True)
        self.assertIn("time budget", found["notes"][-1])

    def test_stragglers_off_the_path_of_an_asynchronous_run_are_tried(self):
        swift = "algorithm.kind=swift"
        found = self.explain(swift, 'cluster.stragglers={kind="nodes",slow={0=10.0,1=10.0}}', what_if=True)
        self.assertRegex(found["notes"][0], r"stragglers that are slower than node [2-7]: 0, 1")
        self.assertEqual(found["after"]["all nodes as fast as the fastest"], self.simulate(swift))

    def test_an_overloaded_link_is_noted(self):
        # Each port sends 14 MB in a step of 14 ms, and then in one of 5 ms.
        keys = ("topology.family=complete", "cluster.message_size=2 MB")
        self.assertNotIn("bandwidth", str(self.explain(*keys)["notes"]))
        self.assertIn("than its bandwidth allows", self.explain(*keys, "cluster.step_time=1 ms")["notes"][-1])

    def test_the_tables_are_exported(self):
        self.simulate()
        self.run_ok("export", self.folder / "a.h5", "--csv", self.folder / "csv")
        self.assertEqual(len((self.folder / "csv/a/links.csv").read_text().splitlines()), 1 + 8)

    def test_a_result_without_a_path_says_why(self):
        old = program.unpack_released("ddd03a7", self.folder)
        self.refused("explain", old / "network.h5", says=["has no critical path", "an earlier version"])
        self.run_ok("run", old / "long.toml", "-o", old / "long.h5", "--resume")
        self.refused("explain", old / "long.h5", says=["continues a checkpoint of an earlier version"])
        self.simulate("topology.nodes=2048", "topology.family=hypercube", "run.steps=1")
        self.refused("explain", self.folder / "a.h5", says=["more than 1024 nodes", "output.trace"])

    def test_the_timeline_marks_a_chain_without_gaps(self):
        self.simulate('cluster.jitter={kind="lognormal",sigma=0.3}')
        with h5py.File(self.folder / "a.h5") as file:
            marked = file["timeline/critical"][:] == 1
            starts, ends = (list(file["timeline"][name][:][marked]) for name in ("start_ns", "end_ns"))
        self.assertGreater(len(starts), 10)
        self.assertEqual(starts, [0, *ends[:-1]])


class Sites(Runs):
    def test_names_and_indices_place_alike(self):
        indices = [["eu", "us", "asia"].index(name) for name in PLACEMENT]
        by_index = self.simulate(f"cluster.network.fabric.placement={indices}", text=SITES)
        self.assertEqual(
            self.simulate(text=SITES.replace('["eu", "us", "asia", "us"', '["EU", "us", "Asia", "us"')), by_index
        )
        wrong = self.scenario(SITES.replace('["eu", "us", "asia", "us"', '["eu", "usa", "asia", "us"'))
        self.refused("validate", wrong, says=['no region is named "usa"', '"eu", "us" or "asia"'])

    def test_the_hierarchical_all_reduce_crosses_between_regions_four_times(self):
        # Within a region, 6 rounds of 3 MB. Between regions, 4 rounds in which 4 messages of 1 MB share 100 MB/s.
        keys = (ALL_REDUCE, "cluster.message_size=12 MB", "cluster.network.collective=hierarchical")
        self.assertEqual(self.simulate(*keys, text=SITES), STEPS * (10 + 6 * (1 + 3) + 4 * (60 + 40)) / 1000)
        self.assertEqual(self.simulate(*keys, "cluster.network.collective=fastest", text=SITES), STEPS * 434 / 1000)

    def test_the_fastest_collective_may_be_the_pipelined_ring(self):
        keys = (ALL_REDUCE, "cluster.message_size=1 GB", "cluster.network.sharing=nic", "cluster.network.collective={}")
        kinds = ("fastest", "pipelined_ring", "ring", "halving_doubling")
        fastest, pipelined, *others = (self.simulate(*(key.format(kind) for key in keys)) for kind in kinds)
        self.assertEqual(fastest, pipelined)
        self.assertLess(fastest, min(others))

    def test_the_ranking_agrees_with_full_runs(self):
        ranking = self.rank(self.scenario(SITES)).values()
        ring = next(one for one in ranking if one["topology"] == "ring:nodes=12")
        sites = [PLACEMENT[host] for host in ring["hosts"]]
        self.assertEqual(sum(a != b for a, b in itertools.pairwise(sites + sites[:1])), 3)
        times = []
        for one in ranking:
            family = one["topology"].partition(":")[0]
            keys = [f'topology={{family="{family}",nodes=12}}', f"cluster.network.hosts={one['hosts'] or []}"]
            if family == "all-reduce":
                keys = [ALL_REDUCE, "cluster.network.bucket=0 B", keys[1]]
            times.append(self.simulate(*keys, f"run.steps={one['steps']}", text=SITES))
        self.assertEqual(times, [one["best_seconds"] for one in ranking])
        self.assertEqual(times, sorted(times))
        self.assertGreater(len(times), 4)

    def rank(self, file, *specs):
        found = valid(self.run_ok("topology", "--cluster", file, *specs, "--json"), "ranking")
        return {one["topology"]: one for one in found["ranking"]}

    def test_racks_are_kept_together_even_if_an_uplink_is_as_fast_as_a_port(self):
        fabric = 'sharing = "flows", fabric = { kind = "fat_tree", hosts_per_switch = 4, oversubscription = 4 }'
        text = BASE.replace('sharing = "none"', fabric + ", hosts = [0, 4, 1, 5, 2, 6, 3, 7]")
        ring = self.rank(self.scenario(text), "ring:n=8")["ring:nodes=8"]
        grouped = self.simulate(f"cluster.network.hosts={[*range(8)]}", f"run.steps={ring['steps']}", text=text)
        self.assertEqual(ring["best_seconds"], grouped)
        self.assertLess(grouped, ring["seconds"])

    def test_a_result_and_a_script_give_the_ranking_of_their_cluster(self):
        text = SITES.replace("[cluster]", '[cluster]\nstragglers = { kind = "nodes", slow = { 4 = 90.0 } }')
        expected = self.rank(self.scenario(text), "ring:n=12")
        self.simulate(text=text)
        self.assertEqual(self.rank(self.folder / "a.h5", "ring:n=12"), expected)
        (self.folder / "train.py").touch()
        script = 'topology.nodes = 12\nscript.path = "train.py"\n' + text[text.index("[cluster]") :]
        self.assertEqual(self.rank(self.scenario(script), "ring:n=12"), expected)
        unknown = self.scenario(script.replace('message_size = "10 MB"', ""))
        self.refused("topology", "--cluster", unknown, says=["cluster.message_size"])

    def test_a_ranking_says_that_it_counts_steps_without_loss(self):
        text = BASE.replace('sharing = "none"', 'loss = { kind = "links", probability = 0.5 }')
        self.assertIn("without cluster.network.loss", self.run_ok("topology", "--cluster", self.scenario(text)).stderr)

    @unittest.skipUnless(os.environ.get("CONSIM_WITH_TORCH"), "built without LibTorch")
    def test_a_ranking_says_that_it_sends_private_tensors(self):
        workload = 'workload={dataset="digits",model={name="mlp",hidden=[4]}}'
        self.simulate(workload, 'cluster.client_state.tensors=["*weight"]')
        done = self.run_ok("topology", "--cluster", self.folder / "a.h5", "ring:n=8")
        self.assertIn("cluster.client_state is ignored", done.stderr)

    def test_a_ranking_rejects_what_does_not_fit_the_cluster(self):
        words = ("topology", "--cluster", self.scenario(SITES))
        self.refused(*words, "ring:n=8", says=["8 nodes", "expected 12"])
        self.refused(*words, "--link", "wan", says=["--link", "set it in the scenario"])


class TimeToTarget(Runs):
    def table(self, value):
        done = self.run_ok("table", self.folder, "--value", value, "--format", "csv")
        return [float(line.split(",")[2]) for line in done.stdout.splitlines()[1:]], done.stderr

    def test_the_last_average_counts_unless_the_nodes_agree(self):
        # Both runs meet the target at their only evaluation after the start. An all-reduce takes 14 × 2.125 ms.
        keys = (TRAINS, "run.steps=1", "optimizer.learning_rate=0.5")
        self.simulate(*keys, "name=a", ALL_REDUCE, name="a")
        self.simulate(*keys, "name=b", name="b")
        times, warning = self.table("simulated_time@evaluations/step>=1")
        self.assertEqual(times, [0.03975, 0.013])
        self.assertIn("use simulated_time_with_average instead", warning)
        times, warning = self.table("simulated_time_with_average@evaluations/step>=1")
        # The sum of two doubles is rounded back to whole nanoseconds.
        self.assertEqual(([round(time, 9) for time in times], warning), ([0.03975, 0.04275], ""))
