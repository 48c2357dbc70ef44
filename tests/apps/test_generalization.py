"""The generalization gap against each phase's consensus distance, drawn from stored results of the study."""

import json
import re
import unittest
import xml.etree.ElementTree as xml

import h5py
import numpy
import program

FILES = sorted((program.SCENARIOS.parent / "docs/study/tenth").glob("dec-phase-1*seed=1.h5"))


def point(path):
    with h5py.File(path) as file:
        gap = file["evaluations/train_accuracy"][-1] - file["evaluations/test_accuracy"][-1]
        return [*file["phases/max_consensus_distance"], 100 * gap]


class Generalization(program.ProgramTest):
    def test_a_plot_has_a_panel_for_each_phase(self):
        figure, script = self.folder / "gap.svg", self.folder / "gap.py"
        self.run_ok("plot", *FILES, "--by-phase", "-o", figure, "--script", script)
        self.assertLess({"phase 0", "phase 1", "phase 2"}, {one.text for one in xml.parse(figure).iter()})
        numbers = numpy.array(re.findall(r"\d+\.\d+", script.read_text()), float)
        for distance, _, _, gap in map(point, FILES):  # the script rounds to six digits or more
            self.assertEqual([numpy.isclose(numbers, one, 1e-5).sum() for one in (distance, gap)], [1, 3])

    def test_a_report_has_the_same_points(self):
        self.run_ok("report", *FILES, "-o", self.folder / "page.html")
        data = json.loads(re.search(r'id="data"[^>]*>(.*?)</script>', (self.folder / "page.html").read_text())[1])
        found = sorted([*one["distances"], one["gap"]] for one in data["series"])
        numpy.testing.assert_allclose(found, sorted(map(point, FILES)), rtol=1e-8)  # the page has nine digits


if __name__ == "__main__":
    unittest.main()
