"""Tables and figures of one final value against another, among them the spectral gap and the mixing time."""

import ast
import csv
import json
import math
import re
import runpy
import unittest
import xml.etree.ElementTree as xml

import h5py
import numpy
import program

BASE = 'topology = { family = "ring", nodes = 16 }\nworkload.dataset = "quadratic"\nrun.steps = 20\n'
GRAPHS = """
base = "base.toml"
axes.seed = [1, 2]
arms = [
  { name = "gossip", axes.topology.family = [
    "path", "ring", "torus", "exponential", "complete", "one_peer_exponential"] },
  { name = "exact", set.algorithm.kind = "allreduce" },
  { name = "local", set.algorithm = { kind = "local_sgd", exact = true } },
  { name = "pairs", set.algorithm.kind = "ad_psgd" },
]
"""
TARGETS = """
base = "base.toml"
set.name = "ring"
axes.seed = [1, 2]
arms = [
  { name = "free" },
  { name = "held", set.algorithm.control.kind = "target", axes.algorithm.control.distance = [0, 0.5] },
]
"""
RING_GAP = 4 / 3 * math.sin(math.pi / 16) ** 2


class FinalValues(program.ProgramTest):
    @classmethod
    def setUpClass(cls):
        cls.home = cls.shared_folder()
        (cls.home / "base.toml").write_text(BASE)
        for name, text in (("graphs", GRAPHS), ("targets", TARGETS)):
            (cls.home / f"{name}.toml").write_text(text)
            done = program.consim("batch", cls.home / f"{name}.toml", "-o", cls.home / name)
            assert done.returncode == 0, done.stderr

    def values(self, results, name):
        rows = self.run_ok("table", results, "--rows", "name", "--value", name, "--format", "csv").stdout
        return {row["row"]: float(row["mean"] or "nan") for row in csv.DictReader(rows.splitlines())}

    def plot(self, results, *words):
        figure, script = self.folder / "a.svg", self.folder / "a.py"
        done = self.run_ok("plot", self.home / results, *words, "-o", figure, "--script", script, "--overwrite")
        curves = ast.literal_eval(re.search(r"(?ms)^CURVES = (\[.*?^\])", script.read_text())[1])
        return [one for one in xml.parse(figure).iter() if one.get("font-size")], curves, done.stderr

    def test_gap_and_mixing_time_have_their_closed_forms(self):
        gaps, times = (self.values(self.home / "graphs", name) for name in ("topology.spectral_gap", "mixing_time"))
        rounds = math.ceil(math.log(0.1) / math.log(1 - RING_GAP))
        for name, gap, time in (
            ("gossip,family=ring", RING_GAP, rounds),
            ("pairs", RING_GAP, rounds),
            ("gossip,family=complete", 1, 1),
            ("gossip,family=one_peer_exponential", 1, 4),  # exact after log2(16) rounds
            ("exact", 1, 1),
        ):
            self.assertAlmostEqual(gaps[name], gap, places=12, msg=name)  # LAPACK's rounding
            self.assertEqual(times[name], time, name)
        self.assertTrue(math.isnan(gaps["local"]))

    def test_each_stored_property_of_the_topology_is_a_value_or_a_key(self):
        ring = self.home / "graphs" / "gossip,family=ring,seed=1.h5"
        stored = json.loads(self.run_ok("info", ring, "--json").stdout)["topology"]
        numbers = {name: one for name, one in stored.items() if isinstance(one, (int, float))}
        self.assertEqual((numbers["diameter"], numbers["edges"], numbers["bipartite"]), (8, 16, True))
        for prefix in ("topology.", ""):
            words = [f"--value={prefix}{name}" for name in numbers]
            rows = csv.DictReader(self.run_ok("table", ring, *words, "--format", "csv").stdout.splitlines())
            self.assertEqual({row["column"].removeprefix(prefix): float(row["mean"]) for row in rows}, numbers)
        words = ("--rows", "topology.spec", "--columns", "topology.diameter", "--format", "csv")
        [row] = csv.DictReader(self.run_ok("table", ring, *words).stdout.splitlines())
        self.assertEqual((row["row"], row["column"]), ("ring:nodes=16", "8"))
        self.refused("table", ring, "--value", "topology.method", says=["is a text", "--rows topology.method"])
        self.refused("table", ring, "--value", "topology.diamter", says=['did you mean "topology.diameter"'])

    def test_a_stored_property_of_the_topology_is_an_axis(self):
        texts, curves, notes = self.plot("graphs", "--against", "topology.diameter", "--by", "name")
        self.assertIn("topology diameter", [one.text for one in texts])
        places = {curve[2]: curve[3] for curve in curves}
        expected = {"path": [15], "ring": [8], "torus": [4], "complete": [1]}
        self.assertEqual({name: places[f"gossip,family={name}"] for name in expected}, expected)
        self.assertIn("in 4 of 18 runs, this describes a graph that the run doesn't use", notes)
        for name, labels in (("bipartite", {"true", "false"}), ("spec", {"ring:nodes=16", "path:nodes=16"})):
            texts, _, _ = self.plot("graphs", "--against", f"topology.{name}")
            self.assertLess(labels, {one.text for one in texts})

    def test_the_first_release_has_both(self):
        result = program.unpack_released("f06fbfa", self.folder) / "controlled.h5"
        with h5py.File(result) as file:
            beta = sorted(abs(file["topology/eigenvalues"][:]))[-2]
        [gap], [time] = (self.values(result, name).values() for name in ("spectral_gap", "mixing_time"))
        self.assertAlmostEqual(gap, 1 - beta, places=12)
        self.assertEqual(time, math.ceil(math.log(0.1) / math.log(beta)))

    def test_the_gap_is_an_axis_of_figures_and_reports(self):
        texts, curves, notes = self.plot("graphs", "--against", "spectral_gap", "--value", "consensus_distance")
        self.assertIn("spectral gap", [one.text for one in texts])
        self.assertEqual([len(curve[3]) for curve in curves], [1] * 8)
        self.assertIn("2 complete runs have no such value", notes)
        self.assertIn("a time-varying topology has its long-run gap", notes)
        self.run_ok("report", self.home / "graphs", "-o", self.folder / "a.html")
        data = json.loads(re.search(r'id="data">(.*?)</script>', (self.folder / "a.html").read_text())[1])
        self.assertEqual(data["graph_axes"], ["spectral_gap", "mixing_time"])
        self.assertIn("spectral gap", data["table"][0])

    def test_seeds_are_one_point_with_their_range_and_configurations_stay_apart(self):
        words = ("--against", "max_consensus_distance:max", "--value", "consensus_distance", "--by", "name")
        texts, [(*_, x, y, low, high, left, right, _)], notes = self.plot("targets", *words)
        self.assertEqual((notes, len(x), x), ("", 3, sorted(x)))
        self.assertIn("largest consensus distance", [one.text for one in texts])
        distances = []
        for seed in (1, 2):
            with h5py.File(self.home / "targets" / f"free,seed={seed}.h5") as file:
                distances.append(file["steps/consensus_distance"][:])
        largest, last = numpy.max(distances, 1), numpy.array(distances)[:, -1]
        for found, values in (((left, x, right), largest), ((low, y, high), last)):
            numpy.testing.assert_allclose([one[-1] for one in found], [min(values), values.mean(), max(values)], 1e-12)

    def test_the_uncontrolled_run_follows_the_largest_target(self):
        texts, _, _ = self.plot("targets", "--against", "algorithm.control.distance")
        places = {one.text: float(one.get("x")) for one in texts if one.get("text-anchor") == "middle"}
        self.assertLess(places["0.0"], places["0.5"])
        self.assertLess(places["0.5"], places["no control"])
        self.assertIn("control distance", places)

    def test_long_names_keep_a_legible_size(self):
        texts, _, _ = self.plot("graphs", "--against", "topology.family")
        self.assertIn("one_peer_exponential", [one.text for one in texts])
        self.assertGreaterEqual(min(float(one.get("font-size")) for one in texts), 6)

    def test_names_overlap_neither_in_a_figure_nor_in_its_script(self):
        names = [f"a long name {k:02}" for k in range(14)]
        for k, name in enumerate(names):
            keys = (f'--set=name="{name}"', f"--set=workload.dimension={1 + k % 3}", f"--set=seed={k}", "--threads=1")
            self.run_ok("run", self.home / "base.toml", "-o", self.folder / f"{k}.h5", *keys)
        for count, panels in ((3, ()), (14, ()), (14, ("--columns", "workload.dimension"))):
            with self.subTest(count=count, panels=panels):
                files = [self.folder / f"{k}.h5" for k in range(count)]
                texts, _, notes = self.plot(*files, "--against", "name", "--by", "topology.family", *panels)
                self.assertGreaterEqual(min(float(one.get("font-size")) for one in texts), 5)
                self.assertEqual("room for only one in 2 of its 14 labels" in notes, bool(panels))
                shown = names[: count : 2 if panels else 1]
                self.assertEqual({one.text for one in texts} & set(names), set(shown))
                script = runpy.run_path(str(self.folder / "a.py"))
                labels = script["panels"][0][0].get_xticklabels()
                script["figure"].canvas.draw()
                self.assertEqual([one.get_text() for one in labels], shown)
                if script["NAME_ANGLE"] != 45:  # the boxes of slanted texts overlap, although the texts don't
                    boxes = [one.get_window_extent() for one in labels]
                    self.assertGreater(min(b.x0 - a.x1 for a, b in zip(boxes, boxes[1:])), 0)


if __name__ == "__main__":
    unittest.main()
