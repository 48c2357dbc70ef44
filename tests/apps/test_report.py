"""Reports, as a browser shows them."""

import base64
import decimal
import json
import math
import re
import shutil
import subprocess
import unittest

import h5py
import numpy

import program

HOSTILE = '<!--<script><img src=x onerror=document.title="executed"><b>&"'

# Runs in the page, and leaves what it has found there.
USE = """
<script>
(async () => {
  const find = {}, figure = figures.find(one => one.options.name === "consensus_distance");
  find.title = document.title;
  find.requests = performance.getEntriesByType("resource").map(one => one.name).filter(name => !name.startsWith("data:"));
  find.figures = figures.map(one => one.options.name);
  const drawn = () => ({
    numbers: Array.from(figure.svg.querySelectorAll("text")).map(text =>
      [text.textContent, text.getAttribute("text-anchor"), +text.getAttribute("x"), +text.getAttribute("y")]),
    height: +figure.svg.getAttribute("height"),
    curve: figure.svg.querySelector("path[stroke]").getAttribute("d").slice(1).split("L").map(point => point.split(",").map(Number))});
  const select = document.getElementById("axis");
  select.value = "simulated_time";
  select.dispatchEvent(new Event("change"));
  find.axis = Array.from(figure.svg.querySelectorAll("text")).map(text => text.textContent);
  find.linear = drawn();
  find.curves = figure.svg.querySelectorAll("path").length;
  const box = figure.svg.getBoundingClientRect();
  find.pointer = box.width * 0.6 - figure.left;
  figure.svg.dispatchEvent(new PointerEvent("pointermove", {clientX: box.left + box.width * 0.6, clientY: box.top + 50}));
  find.hovered = Array.from(figure.values.querySelectorAll("td[data-value]")).map(cell => ({
    label: cell.previousSibling.textContent, x: +cell.dataset.x, y: +cell.dataset.value, text: cell.textContent}));
  figure.svg.dispatchEvent(new KeyboardEvent("keydown", {key: "ArrowRight"}));
  find.moved = +figure.values.querySelector("td[data-value]").dataset.x;
  const buttons = document.querySelectorAll(".series button");
  find.labels = Array.from(buttons).map(button => button.textContent);
  if (buttons.length) buttons[0].click();
  find.fewer = figure.svg.querySelectorAll("path").length;
  const log = document.getElementById("logarithmic");
  log.click();
  find.logarithmic = drawn();
  const ranges = [[-3, 17], [1e-9, 4e-9], [0.97, 0.98], [-0.2, 1.04], [0, 123456], [-7e8, -1e8], [5, 15]];
  find.ticks = ranges.map(([low, high]) => ({low, high, ticks: new LinearScale([low, high], [0, 1]).ticks(6)}));
  find.logarithmic_ticks = [[0.67, 2.35], [0.45, 2.4], [0.0007, 7], [1e-9, 1e3], [1.05, 1.65], [0.5, 2]].map(range =>
    new LogarithmicScale(range, [0, 1]).ticks(6).map(tick => +tick.toPrecision(9)));
  const blobs = [];
  HTMLAnchorElement.prototype.click = () => {};  // nothing is downloaded
  URL.createObjectURL = blob => { blobs.push(blob); return "data:,"; };
  for (const button of figure.box.querySelectorAll("button")) button.click();
  [find.svg, find.csv] = await Promise.all(blobs.map(blob => blob.text()));
  document.body.innerHTML = "";
  const out = document.createElement("pre");
  out.id = "found";
  out.textContent = btoa(unescape(encodeURIComponent(JSON.stringify(find))));
  document.body.append(out);
})();
</script>
"""


class Report(program.ComparisonTest):
    def use(self, *results):
        """What a reader of the page finds; the browser must have nothing to complain about."""
        if not shutil.which("chromium"):
            self.skipTest("needs chromium")
        page = self.folder / "report.html"
        self.run_ok("report", *results, "-o", page, "--overwrite")
        page.write_text(page.read_text().replace("</body>", USE + "</body>"))
        done = subprocess.run(
            ["chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--enable-logging=stderr",
             f"--user-data-dir={self.folder / 'browser'}", "--virtual-time-budget=5000", "--dump-dom", page.as_uri()],
            capture_output=True, text=True, timeout=120)
        self.assertEqual([line for line in done.stderr.splitlines() if "CONSOLE" in line], [])
        found = re.search(r'<pre id="found">([^<]*)</pre>', done.stdout)
        self.assertIsNotNone(found, done.stderr[-2000:])
        return json.loads(base64.b64decode(found[1]))

    def test_a_single_run(self):
        file = self.results / "ring-1.h5"
        found = self.use(file)
        self.assertEqual((found["title"], found["requests"], found["labels"]), ("quadratic", [], []))
        self.assertLess({"train_loss", "consensus_distance"}, set(found["figures"]))
        self.assertIn("simulated time [s]", found["axis"])
        with h5py.File(file) as result:
            times, values = result["steps/simulated_time"][:], result["steps/consensus_distance"][:]
        # The page has nine digits of each number, so all below differ from the file's by less than 1e-8.
        self.assertEqual(len(found["hovered"]), 1)
        at = abs(times - found["hovered"][0]["x"]).argmin()
        self.assertEqual(at, abs(numpy.array(found["linear"]["curve"])[:, 0] - found["pointer"]).argmin())
        self.assertLess(abs(found["hovered"][0]["y"] / values[at] - 1), 1e-8)
        self.assertLess(abs(float(found["hovered"][0]["text"]) / values[at] - 1), 1e-5)  # and shows six
        self.assertLess(abs(found["moved"] / times[at + 1] - 1), 1e-8)
        rows = [line.split(",") for line in found["csv"].splitlines()]
        self.assertEqual(rows[0], ["series", "simulated_time", "consensus_distance", "least", "greatest"])
        self.assertEqual(len(rows), 1 + len(times))
        self.assertLess(max(abs(float(row[2]) / value - 1) for row, value in zip(rows[1:], values)), 1e-8)
        self.assertTrue(found["svg"].startswith("<svg"))
        self.curve_is_where_the_axes_say(found["linear"], times, values)
        self.curve_is_where_the_axes_say(found["logarithmic"], times, values, numpy.log10)
        for axis in found["ticks"]:
            self.round_numbers_fill(**axis)
        self.assertEqual(found["logarithmic_ticks"], [
            [0.7, 0.8, 0.9, 1, 2], [0.5, 1, 2], [0.001, 0.01, 0.1, 1], [1e-9, 1e-6, 1e-3, 1, 1000], [1.1, 1.2, 1.3, 1.4, 1.5, 1.6],
            [0.5, 1, 2]])

    def curve_is_where_the_axes_say(self, drawn, times, values, scale=numpy.asarray):
        """Measures the curve as with a ruler, from the first and the last number beside each axis."""
        *numbers, _ = drawn["numbers"]  # the last text names the axis
        across = [(float(text), x) for text, anchor, x, _ in numbers if anchor == "middle"]
        upwards = [(scale(float(text)), y - 4) for text, anchor, _, y in numbers if anchor == "end"]  # texts stand 4 pixels lower
        curve = numpy.array(drawn["curve"])
        self.assertTrue(0 < curve[:, 1].min() and curve[:, 1].max() < drawn["height"])
        for axis, expected, pixels in ((across, times, curve[:, 0]), (upwards, scale(values), curve[:, 1])):
            (low, start), (high, end) = axis[0], axis[-1]
            # The page has nine digits of each number, and the figure less than a thousand pixels: some 1e-6 are lost.
            self.assertLess(abs(start + (expected - low) / (high - low) * (end - start) - pixels).max(), 1e-5)

    def round_numbers_fill(self, low, high, ticks):
        """They are all multiples of 1, 2 or 5 times a power of ten that the axis has room for, and about six."""
        step = decimal.Decimal(f"{ticks[1] - ticks[0]:.6g}").normalize()
        self.assertIn(step.as_tuple().digits, [(1,), (2,), (5,)])
        first, last = math.ceil(decimal.Decimal(repr(low)) / step), math.floor(decimal.Decimal(repr(high)) / step)
        self.assertEqual([f"{tick:.9g}" for tick in ticks], [f"{float(k * step):.9g}" for k in range(first, last + 1)])
        self.assertTrue(4 <= len(ticks) <= 9, ticks)

    def test_several_runs_with_their_seeds(self):
        found = self.use(self.results)
        self.assertEqual(found["labels"], ["ring", "star"])
        self.assertEqual((found["curves"], found["fewer"]), (4, 2))  # with shades
        self.assertEqual({one["label"] for one in found["hovered"]}, {"ring", "star"})
        self.assertIn("star", found["svg"])
        drawn, legend = (re.findall(rf'<{tag} [^>]*dasharray="(.*?)"', found["svg"]) for tag in ("path", "line"))
        self.assertEqual(drawn, legend)
        self.assertRegex(drawn[0], r"\d")  # the first, solid curve was hidden before saving, and the second is dashed

    def test_a_study_with_its_runs(self):
        self.run_ok("study", self.scenario(program.QUADRATIC), "-o", self.folder / "study", "--seeds", 2,
                    "--fractions", 0.5, "--set", "run.epochs=1")
        self.assertEqual(self.use(self.folder / "study")["labels"], ["all-reduce", "phase-0", "phase-0-uncontrolled"])

    def test_texts_of_files_are_shown_and_not_executed(self):
        output = self.folder / "hostile.h5"
        self.run_ok("run", self.scenario(program.QUADRATIC), "-o", output, "--quiet", "--set", "run.epochs=1",
                    "--set", "name=" + json.dumps(HOSTILE))
        self.assertEqual(self.use(output)["title"], HOSTILE)

    def test_the_table_is_that_of_consim_table(self):
        page = self.folder / "table.html"
        self.run_ok("report", self.results, "-o", page)
        data = json.loads(re.search(r'id="data">(.*?)</script>', page.read_text(), re.DOTALL)[1])
        head, *rows = data["table"]
        self.assertEqual([(row[0], row[-1]) for row in rows], [("ring", "ring"), ("star", "star")])
        text = self.run_ok("table", self.results, "--rows", "topology.family", "--value", "consensus_distance",
                           "--value", "simulated_seconds", "--value", "steps/bytes_sent").stdout
        for line, row in zip(text.splitlines()[1:], rows):
            cells = [row[head.index(name)] for name in ("consensus distance", "simulated seconds", "bytes sent")]
            self.assertEqual(re.split(r" {2,}", line), [row[0], *cells])

    def test_wrong_input(self):
        page = self.folder / "page.html"
        page.write_text("mine")
        self.refused("report", self.results, "-o", page, says=["already exists"])
        self.assertEqual(page.read_text(), "mine")
        self.refused("report", page, "-o", self.folder / "new.html", says=["page.html"])


if __name__ == "__main__":
    unittest.main()
