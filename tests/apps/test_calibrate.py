"""`consim calibrate` finds the cluster that measurements were made up for."""

import json
import re
import unittest

import program

SCENARIO = """
[topology]
family = "complete"
nodes = 2
[cluster]
step_time = "1 ms"
message_size = "1 MB"
[cluster.network]
link = "ethernet-10g"
sharing = "none"
collective = "ring"
[workload]
dataset = "quadratic"
[algorithm]
kind = "allreduce"
[run]
steps = 3
"""

LATENCY, BANDWIDTH, STEP = 80e-6, 2e9, 1.7e-3
FIT = ("--fit", "cluster.network.latency", "--fit", "cluster.network.bandwidth", "--fit", "cluster.step_time")


def step_seconds(nodes, size):
    """A step and a ring all-reduce: 2(n − 1)(α + m/nB)."""
    return STEP + 2 * (nodes - 1) * (LATENCY + size / nodes / BANDWIDTH)


class Calibrate(program.ProgramTest):
    def measured(self, text):
        path = self.folder / "steps.csv"
        path.write_text(text)
        return path

    def rows(self, noise=0.0):
        lines = ["# made up", "topology.nodes,cluster.message_size,step_seconds"]
        for k, (nodes, size) in enumerate([(2, 1), (2, 8), (4, 1), (8, 4), (16, 1), (16, 16)]):
            factor = 1 + noise * (-1) ** k
            lines.append(f"{nodes},{size} MB,{factor * step_seconds(nodes, 1e6 * size)}")
        return self.measured("\n".join(lines) + "\n")

    def test_what_was_made_up_is_found(self):
        scenario, fitted = self.scenario(SCENARIO), self.folder / "fitted.toml"
        done = self.run_ok("calibrate", scenario, "--measured", self.rows(), *FIT, "-o", fitted, "--json")
        found = json.loads(done.stdout)
        # The program keeps four digits of each value. So the simulated times are right to a thousandth.
        self.assertEqual(found["values"], {"cluster.network.latency": "80 us", "cluster.network.bandwidth": "16 Gbit/s",
                                           "cluster.step_time": "1700 us"})
        for difference in found["differences"]:
            self.assertLess(abs(difference), 1e-3)
        self.assertIn("timing_only = false", fitted.read_text())
        printed = self.run_ok("validate", fitted, "--print").stdout
        self.assertIn('bandwidth = "16 Gbit/s"', printed)
        self.refused("calibrate", scenario, "--measured", self.rows(), *FIT, "-o", fitted, says=["exists"])

    def test_a_value_at_its_limit_can_be_fitted(self):
        words = ("--set", "cluster.network.sharing=flows", "--set", 'cluster.network.fabric={kind="fat_tree",hosts_per_switch=2}')
        key = "cluster.network.fabric.oversubscription"
        slow = self.measured("topology.nodes,step_seconds\n4,0.02\n8,0.02\n")
        done = self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", slow, *words, "--fit", key, "--json")
        self.assertGreater(float(json.loads(done.stdout)["values"][key]), 1.5)

    def test_a_column_acts_like_set(self):
        # The defaults of the other keys follow from these, and the last scenario is invalid without its column.
        plain = SCENARIO.replace('sharing = "none"\ncollective = "ring"\n', "tcp.enabled = false\n").replace("nodes = 2", "nodes = 4")
        for text, key, values in (
            (plain, "cluster.network.upload", ("100 Mbit/s", "50 Mbit/s")),
            (plain, "cluster.network.servers.gpus", (1, 2)),
            (plain, "cluster.network.fabric.kind", ("star", "store")),
            (plain.replace('"complete"', '"torus"').replace("allreduce", "dsgd").replace("= 4", "= 9"), "topology.nodes", (16,)),
            (plain.replace('link = "ethernet-10g"', 'collective = "hierarchical"'), "cluster.network.servers.gpus", (2, 4)),
        ):
            with self.subTest(key):
                scenario, lines = self.scenario(text), [f"{key},step_seconds"]
                for value in values:
                    done = self.run_ok("run", scenario, "--set", f"{key}={value}", "--overwrite", "--json", "-o", self.folder / "a.h5")
                    lines.append(f"{value},{json.loads(done.stdout)['simulated_seconds'] / 3}")
                done = self.run_ok("calibrate", scenario, "--measured", self.measured("\n".join(lines)), "--json")
                # All steps are equally long, so only the rounding of doubles remains.
                # Both sides are the same simulation, so only floating-point rounding differs.
                self.assertLess(max(map(abs, json.loads(done.stdout)["differences"])), 1e-9)

    def test_exact_names_of_columns_win(self):
        table = self.measured(f"time (ms),iteration (ms),nodes,topology.nodes,step_seconds\n1,2,3,8,{step_seconds(8, 1e6)}\n")
        keys = (f"cluster.step_time={STEP} s", f"cluster.network.latency={LATENCY} s", "cluster.network.bandwidth=2 GB/s")
        words = [word for key in keys for word in ("--set", key)]
        done = self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", table, *words, "--json")
        self.assertLess(abs(json.loads(done.stdout)["differences"][0]), 1e-6)  # times are whole nanoseconds
        self.assertIn("time (ms), iteration (ms), nodes", done.stderr)

    def test_a_table_can_give_what_a_link_says(self):
        slow = self.measured("cluster.network.latency,cluster.network.bandwidth,step_seconds\n50 us,1 Gbit/s,0.0091\n")
        without_link = SCENARIO.replace('link = "ethernet-10g"\n', "")
        for text in (SCENARIO, without_link):
            done = self.run_ok("calibrate", self.scenario(text), "--measured", slow, "--json")
            # Two nodes: 1 ms, then two messages of half a megabyte.
            self.assertAlmostEqual(json.loads(done.stdout)["differences"][0], 0, places=9)
        later = self.measured("cluster.network.latency,step_seconds\n0 s,0.01\n1 ms,0.012\n")
        done = self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", later, "--json")
        first, second = json.loads(done.stdout)["differences"]
        self.assertAlmostEqual(0.012 * (1 + second) - 0.01 * (1 + first), 0.002, places=9)

    def test_errors_are_told(self):
        done = self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", self.rows(0.02), *FIT)
        lines = done.stdout.splitlines()
        self.assertEqual(lines[0].split(), ["topology.nodes", "cluster.message_size", "measured", "simulated", "difference"])
        self.assertRegex(done.stdout, r"cluster.step_time +1 ms +\S+ \S+ +± [0-9.e+]+ %")
        # Measurements of a single setting can't tell the step from the network.
        same = self.measured("\ufefftopology.nodes,step_seconds\n2,0.005\n2,0.006\n2,0.005\n")
        lost = self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", same, *FIT)
        self.assertIn("need more measurements than keys", lost.stderr)
        lost = self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", same, *FIT[2:])
        self.assertIn("don't determine cluster.step_time", lost.stderr)
        one = self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", self.measured("step_seconds\n0.005\n"),
                          "--fit", "cluster.step_time")
        self.assertRegex(one.stdout, r"cluster.step_time +1 ms +\S+ \S+ +unknown")

    def test_the_step_time_of_a_device_is_where_a_fit_begins(self):
        scenario = self.scenario(SCENARIO.replace('step_time = "1 ms"\n', ""))
        rows = self.measured("topology.nodes,step_seconds\n8,0.012\n16,0.013\n")
        fitted = json.loads(self.run_ok("calibrate", scenario, "--measured", rows, "--fit", "cluster.step_time", "--json").stdout)
        self.assertLess(max(abs(one) for one in fitted["differences"]), 0.05)  # two measurements 8 % apart

    def test_without_a_fit_times_are_compared(self):
        # What a step and an all-reduce over ethernet-10g (30 us, 1.15 GB/s) take by the formula, times a factor. Where twice as
        # much was measured, the simulated time is 50 % too short. The program prints tenths of a percent.
        steps = [f"{nodes},{factor * (1e-3 + 2 * (nodes - 1) * (30e-6 + 1e6 / nodes / 1.15e9))}" for nodes, factor in
                 ((2, 2), (4, 1), (8, 0.5))]
        measured = self.measured("topology.nodes,step_seconds\n" + "\n".join(steps) + "\n")
        done = self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", measured)
        self.assertEqual([float(one) for one in re.findall(r"(\S+) %", done.stdout)], [-50, 0, 100, 50, 100])
        self.assertEqual(done.stderr, "")
        self.refused("calibrate", self.scenario(SCENARIO), "--measured", measured, "-o", "fitted.toml", says=["--fit"])

    def test_tables_of_other_programs_are_read(self):
        same = self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", self.measured("topology.nodes,step_seconds\n2,0.5\n4,1.5\n"))
        for text in ("topology.nodes;step_seconds\n2;0,5\n4;1,5\n", "topology.nodes\tstep_seconds\n2\t0.5\n4\t1.5\n",
                     ",topology.nodes,step_seconds\n0,2.0,0.5\n1,4.0,1.5\n", "topology.nodes,step_seconds,\n2,0.5,\n4,1.5,\n,,\n",
                     "Measured in May\n\n\"topology.nodes\",\"step_seconds\"\n2,0.5\n4,1.5\n", "topology.nodes,step_seconds\r2,0.5\r4,1.5\r",
                     "Topology.Nodes,Step_Seconds\n2,0.5\n4,1.5\n", "Nodes,Step time (ms)\n2,500\n4,1500\n",
                     "Steps in May\nms per iteration;num_nodes\n500;2\n1500;4\n"):
            with self.subTest(text):
                done = self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", self.measured(text))
                self.assertEqual(done.stdout, same.stdout)
        table = self.measured("")
        table.write_text("topology.nodes\tstep_seconds\r\n2\t0,5\r\n4\t1,5\r\n", encoding="utf-16")  # Excel's Unicode text
        self.assertEqual(self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", table).stdout, same.stdout)
        table.write_bytes(b"PK\3\4")
        self.refused("calibrate", self.scenario(SCENARIO), "--measured", table, says=["steps.csv: is a zip archive"])

    def test_columns_that_are_no_keys_are_told(self):
        measured = self.measured("nodes,comment,step_seconds\n2,cold start,0.5\n")
        done = self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", measured)
        self.assertIn("steps.csv: ignored columns that aren't scenario keys: comment", done.stderr)

    def test_each_step_of_a_long_run_may_have_a_row(self):
        measured = self.measured("topology.nodes,step_seconds\n" + "2,0.500000\n4,1.500000\n" * 50_000)  # more than 1 MiB
        found = json.loads(self.run_ok("calibrate", self.scenario(SCENARIO), "--measured", measured, "--json").stdout)["differences"]
        # What a step and an all-reduce over ethernet-10g take by the formula, as above.
        expected = [(1e-3 + 2 * (nodes - 1) * (30e-6 + 1e6 / nodes / 1.15e9)) / seconds - 1 for nodes, seconds in ((2, 0.5), (4, 1.5))]
        self.assertEqual(len(found), 100_000)
        for row in (0, 1, 99_998, 99_999):
            self.assertAlmostEqual(found[row], expected[row % 2], places=6)  # simulated times are whole nanoseconds

    def test_what_a_training_run_stores_is_kept(self):
        more = SCENARIO + "stop_when = { train_loss = 0.1 }\n[output]\nmodels = \"averaged\"\n"
        fitted = self.folder / "fitted.toml"
        self.run_ok("calibrate", self.scenario(more), "--measured", self.rows(), *FIT, "-o", fitted)
        for key in ('models = "averaged"', "stop_when"):
            self.assertIn(key, fitted.read_text())

    def test_wrong_input_is_refused(self):
        scenario = self.scenario(SCENARIO)
        for text, says in (("", "steps.csv:1:1: the table is empty"),
                           ("topology.nodes\n2\n", "steps.csv:1:1: found no column called step_seconds, only topology.nodes"),
                           ("topology.nodes,step_seconds\n2\n", "steps.csv:2:1: the row has 1 value; expected 2"),
                           ("topology.nodes,step_seconds\n2,0,12\n", "3 values; expected 2, as in the header; quote values with a decimal comma"),
                           ("topology.nodes;step time\n2;0,12\n", "or a unit in the name"),
                           ("topology.nodes,step_seconds\n2,-1\n", 'steps.csv:2:3: found "-1"; expected a positive time'),
                           ("topology.nodes,step_seconds\n0,1\n", "steps.csv:2:1: topology.nodes: found 0"),
                           ('topology.nodes,step_seconds\n"2,1\n', "steps.csv:2:1: found an unmatched quotation mark"),
                           ("step_seconds,nodes,Nodes\n1,2,2\n", "steps.csv: found several columns called topology.nodes"),
                           ("step (s),step (ms)\n1,2\n", 'steps.csv: both "step (s)" and "step (ms)"')):
            self.refused("calibrate", scenario, "--measured", self.measured(text), "--fit", "cluster.step_time", says=[says])
        twice = ("--fit", "cluster.step_time", "--fit", "cluster.step_time")
        self.refused("calibrate", scenario, "--measured", self.rows(), *twice, says=["given twice"])
        for key, says in (("cluster.network.sharing", "--fit: cluster.network.sharing is none"),
                          ("run.steps", "--fit: run.steps is 3"), ("cluster.speed", "--fit: the scenario has no key cluster.speed"),
                          ("cluster.step_tme", 'did you mean "cluster.step_time"?')):
            self.refused("calibrate", scenario, "--measured", self.rows(), "--fit", key, says=[says])
        self.refused("calibrate", scenario, "--measured", self.rows(), "--set", "cluster.network.sharing=flows", "--set",
                     'cluster.network.fabric={kind="fat_tree"}', "--fit", "cluster.network.fabric.hosts_per_switch",
                     says=["hosts_per_switch = 16 can't be fitted"])


if __name__ == "__main__":
    unittest.main()
