"""Traces: what each node did and when."""

import json
import unittest

import h5py
import numpy

import program

TRACED = program.QUADRATIC.replace("epochs = 40", "epochs = 4") + "[output]\ntrace = true\n"
LONG = TRACED.replace("epochs = 4", "epochs = 10")  # with checkpoints
ALGORITHMS = {"dsgd": [], "allreduce": ["--set", "algorithm.kind=allreduce"],
              "nic": ["--set", "cluster.network.sharing=nic", "--set", "topology.family=star"],
              "asynchronous": ["--set", "algorithm.kind=ad_psgd", "--set", "optimizer.momentum=0"],
              "outages": ["--set", 'cluster.outages={ kind = "random", every = "50 ms", duration = "20 ms" }'],
              # The nodes average while they compute.
              "overlapped": ["--set", "algorithm.order=combine_then_adapt", "--set", "algorithm.control.kind=target",
                             "--set", "algorithm.control.distance=1"]}


class Trace(program.ProgramTest):
    def result(self, name, scenario=TRACED):
        output = self.folder / f"{name}.h5"
        self.run_ok("run", self.scenario(scenario), "-o", output, "--quiet", *ALGORITHMS[name])
        return output

    def slices(self, output):
        """By node: kind, begin and end in nanoseconds."""
        target = self.folder / "trace.json"
        self.run_ok("trace", output, "-o", target, "--overwrite")
        events = json.loads(target.read_text())["traceEvents"]
        names = {event["tid"]: event["args"]["name"] for event in events if event.get("name") == "thread_name"}
        nodes, open_slices = {name: [] for name in names.values()}, {}
        for event in events:
            if event["ph"] == "B":
                self.assertNotIn(event["tid"], open_slices)
                open_slices[event["tid"]] = event
            elif event["ph"] == "E":
                begin = open_slices.pop(event["tid"])
                nodes[names[event["tid"]]].append((begin["cat"], round(1000 * begin["ts"]), round(1000 * event["ts"])))
        self.assertEqual(open_slices, {})
        return nodes

    def test_times_add_up_to_those_of_the_nodes(self):
        for name in ("dsgd", "allreduce", "nic", "overlapped"):
            output = self.result(name)
            with h5py.File(output) as file:
                totals = {key: file["nodes"][key][:] for key in ("compute_seconds", "communication_seconds", "idle_seconds")}
            for node, slices in self.slices(output).items():
                number = int(node.split()[1])
                ends = [end for _, _, end in slices]
                self.assertEqual([begin for _, begin, _ in slices], [0] + ends[:-1], "gaps")
                found = {kind: sum(end - begin for cat, begin, end in slices if cat == kind)
                         for kind in ("compute", "collective", "transfer", "wait")}
                # The file has seconds: their rounding is far below a nanosecond.
                self.assertEqual(found["compute"], round(1e9 * totals["compute_seconds"][number]), name)
                self.assertEqual(found["collective"] + found["transfer"], round(1e9 * totals["communication_seconds"][number]), name)
                self.assertEqual(found["wait"], round(1e9 * totals["idle_seconds"][number]), name)

    def test_outages_interrupt_steps(self):
        output = self.result("outages")
        with h5py.File(output) as file:
            compute = file["nodes/compute_seconds"][:]
        for node, slices in self.slices(output).items():
            ends = [end for _, _, end in slices]
            self.assertEqual([begin for _, begin, _ in slices], [0] + ends[:-1], "gaps")
            self.assertIn("away", {kind for kind, _, _ in slices})
            found = sum(end - begin for kind, begin, end in slices if kind == "compute")
            self.assertEqual(found, round(1e9 * compute[int(node.split()[1])]))

    def test_a_trace_changes_nothing_and_survives_a_stop(self):
        for name in ("nic", "asynchronous", "outages"):
            whole, output = self.result(name, LONG), self.folder / "stopped.h5"
            words = [self.folder / "scenario.toml", "--overwrite", "-o", output, *ALGORITHMS[name]]
            self.run_ok("run", *words, "--set", "output.trace=false")
            with h5py.File(whole) as traced, h5py.File(output) as plain:
                self.assertEqual(traced.attrs["trajectory_hash"], plain.attrs["trajectory_hash"])
                self.assertNotIn("events", plain)
            self.stopped(*words)
            self.run_ok("run", output, "--resume")
            with h5py.File(whole) as first, h5py.File(output) as second:
                for column in first["events"]:
                    numpy.testing.assert_array_equal(first["events"][column][:], second["events"][column][:], column)

    def test_a_timeline_is_drawn(self):
        output = self.result("dsgd")
        for ending in ("svg", "pdf"):
            self.run_ok("plot", output, "--timeline", "3:6", "-o", self.folder / f"line.{ending}")
        drawn = (self.folder / "line.svg").read_text()
        self.assertIn(">compute<", drawn)
        self.assertNotIn(">collective<", drawn)
        for steps in ("3", "6:3", "3:99999", "a:b"):
            self.refused("plot", output, "--timeline", steps, "-o", self.folder / "x.svg", says=["--timeline: found", "such as 0:3"])

    def test_without_a_trace_it_is_said_how_to_get_one(self):
        output = self.folder / "plain.h5"
        self.run_ok("run", self.scenario(TRACED), "-o", output, "--quiet", "--set", "output.trace=false")
        self.refused("trace", output, "-o", self.folder / "x.json", says=["has no trace", "output.trace=true"])
        self.refused("plot", output, "--timeline", "0:3", "-o", self.folder / "x.svg", says=["has no trace"])


if __name__ == "__main__":
    unittest.main()
