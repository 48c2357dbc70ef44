"""Figures of result files."""

import re
import subprocess
import sys
import unittest
import xml.etree.ElementTree as xml
import zlib

import h5py
import numpy

import program

SVG = "{http://www.w3.org/2000/svg}"


class Plot(program.ComparisonTest):
    def plot(self, name, *words):
        self.run_ok("plot", self.results, "-o", self.folder / name, *words)
        return self.folder / name

    def texts(self, file):
        return [text.text for text in xml.parse(file).getroot().iter(SVG + "text")]

    def points(self, element):
        return numpy.array([[float(x) for x in point.split(",")] for point in element.get("points").split()])

    def test_curves_are_means_of_seeds(self):
        file = self.plot("distance.svg", "--value", "consensus_distance", "--against", "step")
        root = xml.parse(file).getroot()
        curves, shades = root.findall(SVG + "polyline"), root.findall(SVG + "polygon")
        self.assertEqual((len(curves), len(shades)), (2, 2))
        self.assertLess({"ring", "star", "step", "consensus distance"}, set(self.texts(file)))
        for curve, shade, family in zip(curves, shades, ("ring", "star")):
            runs = []
            for seed in (1, 2):
                with h5py.File(self.results / f"{family}-{seed}.h5") as result:
                    steps, values = result["steps/step"][:], result["steps/consensus_distance"][:]
                    runs.append(values)
            expected = numpy.mean(runs, axis=0)
            points = self.points(curve)
            self.assertEqual(len(points), len(steps))
            # Places on the page are linear in the numbers, up to their two decimals.
            for place, numbers in zip(points.T, (steps, expected)):
                fit = numpy.polyfit(numbers, place, 1)
                self.assertLess(abs(numpy.polyval(fit, numbers) - place).max(), 0.011)
            # The shade goes from the least seed to the greatest.
            corners = self.points(shade)
            first, second = corners[:len(steps), 1], corners[:len(steps) - 1:-1, 1]
            self.assertLess(abs((first + second) / 2 - points[:, 1]).max(), 0.011)

    def test_curves_get_other_names_in_the_order_of_these(self):
        texts = self.texts(self.plot("names.svg", "--label", "star=D-SGD (star)", "--label", "ring=Ours"))
        self.assertLess(texts.index("D-SGD (star)"), texts.index("Ours"))
        self.assertFalse({"ring", "star"} & set(texts))

    def test_a_part_of_the_axis_may_be_drawn(self):
        """Only the points within it, and no shade beyond."""
        value = ("--value", "consensus_distance", "--against", "step")
        with h5py.File(self.results / "ring-1.h5") as result:
            middle = float(numpy.median(result["steps/consensus_distance"][:]))
        above, all_of_it = (xml.parse(self.plot(f"{k}.svg", *value, *words)).getroot().findall(SVG + "polyline")
                            for k, words in enumerate([("--ylim", f"{middle}:1e9"), ()]))
        self.assertLess(len(self.points(above[0])), len(self.points(all_of_it[0])))
        self.refused("plot", self.results, "-o", self.folder / "a.svg", "--ylim", "3:2", says=["--ylim", "such as 80:95"])

    def test_pdf_and_png_are_made_of_the_drawing(self):
        pdf = self.plot("figure.pdf").read_bytes()
        self.assertTrue(pdf.startswith(b"%PDF"))
        objects = b"".join(zlib.decompress(part) for part in re.findall(rb"stream\n(x.*?)\nendstream", pdf, re.DOTALL))  # zlib's begin with x
        self.assertRegex(pdf + objects, rb"/MediaBox \[ ?0 0 234 ")  # 3.25 inches of 72 points; some versions of Cairo compress it
        png = self.plot("figure.png").read_bytes()
        self.assertTrue(png.startswith(b"\x89PNG"))
        self.assertAlmostEqual(int.from_bytes(png[16:20], "big"), 3.25 * 300, delta=1)  # its width, in whole pixels
        if not program.FROM_PIP:  # vl-convert writes a PDF's dictionaries in a random order
            self.assertEqual(self.plot("again.pdf").read_bytes(), (self.folder / "figure.pdf").read_bytes())

    def test_a_pdf_has_glyphs_for_greek_letters(self):
        pdf = self.plot("greek.pdf", "--label", "ring=αβΞ").read_bytes()
        streams = b"".join(zlib.decompress(part) for part in re.findall(rb"stream\n(x.*?)\nendstream", pdf, re.DOTALL))
        for letter in "αβΞ":  # the font's map from glyphs to Unicode, in which glyph 0 is a missing one
            self.assertRegex((pdf + streams).lower(), rb"<(?!0+>)[0-9a-f]+> <%04x>" % ord(letter))

    def test_series_differ_without_color(self):
        by = ("--by", "topology.family", "--by", "seed", "--value", "consensus_distance")
        root = xml.parse(self.plot("lines.svg", *by)).getroot()
        self.assertEqual(len({line.get("stroke-dasharray") for line in root.findall(SVG + "polyline")}), 3)
        for figure in (root, xml.parse(self.plot("points.svg", *by, "--against", "train_loss")).getroot()):
            shapes = {}  # by color: the corners of each marker, relative to its first
            for marker in figure.findall(SVG + "path") + figure.findall(SVG + "circle"):
                corners = numpy.array(re.findall(r"([\d.]+),([\d.]+)", marker.get("d", "0,0")), float)
                shapes.setdefault(marker.get("stroke"), []).append(tuple(numpy.sign(corners - corners[0]).flat))
            self.assertEqual([len(set(found)) for found in shapes.values()], [1] * 4)
            self.assertEqual(len({found[0] for found in shapes.values()}), 4)
            self.assertGreater(min(map(len, shapes.values())), 1)  # in the legend and in the panel

    def test_a_legend_takes_at_most_a_fifth_and_reports_what_it_omits(self):
        scenario, files, names = self.scenario(program.QUADRATIC), [], []
        for k in range(1, 12):
            names.append(f"a name that is too long for two columns {k:02}")
            files.append(self.folder / f"{k}.h5")
            self.run_ok("run", scenario, "-o", files[-1], "--set", f'name="{names[-1]}"', "--set", "run.epochs=1",
                        "--set", f"workload.dimension={k}")
        for count, words, fits in ((2, (), True), (8, (), True), (11, (), False), (11, ("--wide",), True)):
            with self.subTest(count=count, words=words):
                done = self.run_ok("plot", *files[:count], "--by", "name", "-o", self.folder / "a.svg", "--overwrite", *words)
                root = xml.parse(self.folder / "a.svg").getroot()
                texts = {text.text: text for text in root.iter(SVG + "text")}
                omitted = [name for name in names[:count] if name not in texts]
                self.assertEqual(omitted, [name for name in names if name in done.stderr])
                self.assertEqual(not omitted, fits)
                self.assertEqual(len(root.findall(SVG + "polyline")), count)
                for entry in [name for name in names if name in texts] + ([] if fits else [f"and {len(omitted)} more"]):
                    baseline, size = (float(texts[entry].get(key)) for key in ("y", "font-size"))
                    self.assertGreaterEqual(size, 6)
                    self.assertLessEqual(baseline + size / 4, float(root.get("viewBox").split()[3]) / 5)

    def test_a_script_draws_the_same_with_matplotlib(self):
        script = self.folder / "plot.py"
        self.plot("by-consim.svg", "--value", "consensus_distance", "--log", "y", "--columns", "topology.family",
                  "--script", script)
        script.write_text(script.read_text().replace("by-consim.svg", "by-script.svg"))
        done = subprocess.run([sys.executable, script], capture_output=True, text=True, cwd=self.folder)
        if "No module named 'matplotlib'" in done.stderr:
            self.skipTest("needs python3-matplotlib")
        self.assertEqual(done.stderr, "")
        self.assertTrue((self.folder / "by-script.svg").read_text().startswith("<?xml"))

    def test_a_key_may_be_the_axis(self):
        file = self.plot("key.svg", "--against", "topology.family", "--value", "consensus_distance:max")
        self.assertEqual(len(xml.parse(file).getroot().findall(SVG + "circle")), 2)
        self.assertLess({"ring", "star", "topology family", "largest consensus distance"}, set(self.texts(file)))

    def test_labels_name_the_algorithm_first_and_what_is_left_out(self):
        still = ('cluster.jitter={ kind = "none" }',)
        for other, labels in ((still, {"lognormal", "no jitter"}), ((*still, "algorithm.kind=allreduce"), {"dsgd", "allreduce"})):
            with self.subTest(other):
                runs = self.folder / f"runs-{len(other)}"
                for name, settings in (("a", ()), ("b", other)):
                    words = [word for text in ("run.epochs=1", *settings) for word in ("--set", text)]
                    self.run_ok("run", self.scenario(program.QUADRATIC), "-o", runs / f"{name}.h5", *words)
                self.run_ok("plot", runs, "-o", self.folder / "a.svg", "--overwrite")
                self.assertLess(labels, set(self.texts(self.folder / "a.svg")))

    def test_nothing_is_overwritten_and_wrong_input_is_told(self):
        file = self.plot("once.svg")
        before = file.read_bytes()
        for words, says in (
                ([], "already exists"),
                (["-o", self.folder / "x.gif"], ".pdf, .svg or .png"),
                (["-o", self.folder / "x.svg", "--against", "epohc"], "simulated_time"),
                (["-o", self.folder / "x.svg", "--value", "test_accuracy"], "no values of it to plot"),
                (["-o", self.folder / "x.svg", "--by", "topology.famly"], 'did you mean "topology.family"'),
                (["-o", self.folder / "x.svg", "--log", "z"], "xy")):
            with self.subTest(words=words):
                output = [] if "-o" in words else ["-o", file]
                self.refused("plot", self.results, *output, *words, says=[says])
        self.assertEqual(file.read_bytes(), before)
        self.assertFalse((self.folder / "x.svg").exists())


if __name__ == "__main__":
    unittest.main()
