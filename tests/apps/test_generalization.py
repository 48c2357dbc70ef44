"""The generalization gap against each phase's consensus distance."""

import json
import re
import unittest
import xml.etree.ElementTree as xml

import h5py
import numpy
import program

SCENARIO = """
schema = 1
topology = { family = "ring", nodes = 8 }
workload = { dataset = "digits", model = { name = "mlp", hidden = [8] }, batch_size = 8 }
optimizer = { learning_rate = 0.1 }
run = { epochs = 3 }
phase = [{ until = 0.4 }, { until = 0.7, algorithm.kind = "allreduce" }, { algorithm.kind = "allreduce" }]
"""


def point(path):
    with h5py.File(path) as file:
        gap = file["evaluations/train_accuracy"][-1] - file["evaluations/test_accuracy"][-1]
        return [*file["phases/max_consensus_distance"], 100 * gap]


class Generalization(program.ProgramTest):
    def setUp(self):
        super().setUp()
        self.files = [self.folder / f"{rate}.h5" for rate in (0.1, 0.2, 0.4)]
        for path in self.files:
            self.run_ok("run", self.scenario(SCENARIO), "--set", f"optimizer.learning_rate={path.stem}", "-o", path)

    def test_a_plot_has_a_panel_for_each_phase(self):
        figure, script = self.folder / "gap.svg", self.folder / "gap.py"
        self.run_ok("plot", *self.files, "--by-phase", "-o", figure, "--script", script)
        self.assertLess({"phase 0", "phase 1", "phase 2"}, {one.text for one in xml.parse(figure).iter()})
        numbers = numpy.array(re.findall(r"\d+\.\d+", script.read_text()), float)
        for distance, _, _, gap in map(point, self.files):  # the script rounds to six digits or more
            self.assertEqual([numpy.isclose(numbers, one, 1e-5).sum() for one in (distance, gap)], [1, 3])

    def test_a_report_has_the_same_points(self):
        self.run_ok("report", *self.files, "-o", self.folder / "page.html")
        data = json.loads(re.search(r'id="data"[^>]*>(.*?)</script>', (self.folder / "page.html").read_text())[1])
        found = sorted([mean for mean, _, _ in (*one["end"]["distances"], one["end"]["generalization_gap"])]
                       for one in data["series"])
        numpy.testing.assert_allclose(found, sorted(map(point, self.files)), rtol=1e-8)  # the page has nine digits


if __name__ == "__main__":
    unittest.main()
