"""The Python examples of README.md, the tutorial, the guides that continue it, and the notebook run in order."""

import ast
import contextlib
import json
import os
import pathlib
import re
import signal
import tempfile
import unittest
import warnings
from unittest import mock
from xml.etree import ElementTree

import matplotlib
from environment import FUNC, current

import consim

matplotlib.use("Agg")

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"


def run_examples(page, names, section=None):
    """Execute the Python blocks of a page, or of one section, in the namespace `names`, and return it."""
    text = page.read_text(encoding="utf-8")
    if section:
        text = text.split(f"\n## {section}\n")[1].split("\n## ")[0]
    for code in re.findall(r"(?ms)^```python\n(.*?)^```$", text):
        exec(code, names)
    return names


class Documentation(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(folder.name)

    @contextlib.contextmanager
    def assert_notes(self, *beginnings):
        """Require that the block gives exactly the notes with these beginnings."""
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always", consim.ConsimWarning)
            yield
        notes = [str(one.message) for one in caught if issubclass(one.category, consim.ConsimWarning)]
        self.assertTrue(len(notes) == len(beginnings) and all(map(str.startswith, notes, beginnings)), notes)

    def test_the_figures_follow_the_convention_for_axes(self):
        for path in DOCS.glob("*/*.svg"):
            texts = ["".join(one.itertext()) for one in ElementTree.parse(path).iterfind(".//{*}text")]
            texts = texts or re.findall("<!-- (.*) -->", path.read_text(encoding="utf-8"))  # for text drawn as paths
            for before, text in zip(["", *texts], texts):
                with self.subTest(path.name, text=text):
                    self.assertNotRegex(text, r"\((%|[mµ]?s|[kMG]?(B|bit/s))\)|_|^local test|train loss|×\s*1\s*0")
                    if re.fullmatch(r"[\d.]+", before) and re.search(r"^fraction|^[a-z ]*accuracy|\[%\]", text):
                        self.assertRegex(text, r"\[(%|points)\]$")  # an axis's title, which follows its highest tick
                        self.assertTrue(1 < float(before) <= 100, before)

    def test_the_guide_to_large_models_estimates_a_run(self):
        needs = run_examples(DOCS / "large-models.md", {})["needs"]
        self.assertTrue(0 < needs.memory < needs.budget)

    def test_the_guide_to_topologies_runs_on_a_list_of_graphs(self):
        self.assertEqual(run_examples(DOCS / "topologies.md", {})["result"].status, "complete")

    def test_the_guide_to_figures_plots_a_sweep(self):
        run_examples(DOCS / "figures.md", {}, "From Python")
        self.assertIn(">Star<", pathlib.Path("families.svg").read_text(encoding="utf-8"))

    def test_the_guide_to_checkpoints_sets_a_time_limit(self):
        self.addCleanup(signal.signal, signal.SIGALRM, signal.getsignal(signal.SIGALRM))
        names = run_examples(DOCS / "checkpoints.md", {}, "Signal handlers in Python")
        self.assertEqual(names["consim"].open_result("limited.h5").status, "complete")

    @current
    def test_the_guide_to_timing_runs(self):
        with self.assert_notes():
            proxy = run_examples(DOCS / "timing.md", {}, "Learn small, time large")["proxy"]
        self.assertTrue(proxy.steps.train_loss.notna().all())

    @current
    def test_the_tutorial_on_a_large_model_shows_its_results(self):
        page = DOCS / "timing.md"
        with self.assert_notes("NCCL's times were checked"):
            table = run_examples(page, {}, "An 8 B model in three regions")["table"]
        for name, (days, traffic, busy) in table.items():
            self.assertIn(f"| {name} | {days:.1f} | {traffic:.0f} | {busy:.0%} |", page.read_text(encoding="utf-8"))

    def test_the_guide_to_step_functions_trains_a_language_model(self):
        names = run_examples(DOCS / "tutorial-python.md", {}, "1. Define a model and data")
        run_examples(DOCS / "tutorial-python.md", names, "2. Describe the cluster and train")
        perplexity = run_examples(DOCS / "python.md", names, "Step functions")["language"].evaluations.test_perplexity
        self.assertLess(perplexity.iloc[-1], 0.5 * perplexity.iloc[0])

    def test_the_guide_to_non_iid_data_scores_clients_on_their_own_samples(self):
        last = run_examples(DOCS / "non-iid.md", {})["personal"].evaluations.iloc[-1]
        self.assertGreater(last.local_test_accuracy_mean, 0.7)

    def test_the_notebook_runs_and_says_what_it_shows(self):
        notebook = json.loads((DOCS / "first-steps.ipynb").read_text(encoding="utf-8"))
        names = {}
        for cell in notebook["cells"]:
            if cell["cell_type"] == "code":
                with self.assert_notes():
                    exec("".join(cell["source"]), names)
        shown = "".join(notebook["cells"][-2]["outputs"][0]["data"]["text/plain"])
        times = names["times"].set_index(["cluster.network.link", "algorithm.kind"])
        found = times["simulated_time_with_average@test_accuracy>=90%"]
        totals = names["sweep"].table("simulated_seconds").simulated_seconds
        epochs = dict(zip(times.index, totals / names["scenario"]["run"]["epochs"]))
        header, _, *rows = (line.split() for line in shown.splitlines())
        self.assertEqual(len(rows), 3)
        for link, *seconds in rows:
            for algorithm, shown_seconds in zip(header[1:], seconds):
                # Another PyTorch rounds differently, so an accuracy may be reached an epoch sooner or later.
                self.assertLess(
                    abs(float(shown_seconds) - found[link, algorithm]),
                    1.01 * epochs[link, algorithm],
                    (link, algorithm),
                )

    def test_the_guide_to_studies_runs(self):
        answer = run_examples(DOCS / "consensus-study.md", {})["answer"]
        self.assertEqual((len(answer.arms), answer.baseline_problems), (5, []))

    def test_the_tutorial_on_comparisons_takes_twelve_lines(self):
        blocks = re.findall(r"(?ms)^```python\n(.*?)^```$", (DOCS / "tutorial-compare.md").read_text(encoding="utf-8"))
        others = [
            one for one in ast.parse("".join(blocks)).body if getattr(one, "name", "") not in ("RelaxLater", "model")
        ]
        self.assertLessEqual(sum(one.end_lineno - one.lineno + 1 for one in others), 12)

    def test_the_tutorial_on_comparisons_shows_its_results(self):
        page = DOCS / "tutorial-compare.md"
        with self.assert_notes():
            answer = run_examples(page, {})["answer"]
        self.assertEqual(answer.winner, "relax-later")
        # PyTorch's rounding differs between CPUs. That can move a run to the next length, which is 25 % longer.
        for name, row in answer.table.iterrows():
            shown = re.search(rf"(?m)^{name} .* ± \S+ +(\S+) ", page.read_text(encoding="utf-8"))[1]
            self.assertAlmostEqual(row.seconds / float(shown), 1, delta=0.25)
        self.assertIn(">relax-later<", pathlib.Path("mine.svg").read_text(encoding="utf-8"))
        self.assertIn(r"\textbf{relax-later}", answer.latex)

    def test_the_readme_runs(self):
        with self.assert_notes():
            names = run_examples(DOCS.parent / "README.md", {}, "Simulate an algorithm")
        readme = (DOCS.parent / "README.md").read_text(encoding="utf-8")
        shown = re.findall(r"about (\d+) % in (\d+) simulated seconds", readme)
        for result, (percent, seconds) in zip((names["result"], names["mine"]), shown, strict=True):
            self.assertEqual((result.status, result.notes), ("complete", []))
            self.assertEqual(round(result.simulated_seconds), int(seconds))
            # Another PyTorch rounds differently, which may change a few of the 360 predictions.
            self.assertAlmostEqual(100 * result.evaluations.test_accuracy.iloc[-1], int(percent), delta=2)

    def test_the_tutorial_and_the_guides_that_continue_it_run(self):
        with self.assert_notes():
            tutorial = run_examples(DOCS / "tutorial-python.md", {})
        self.assertGreater(tutorial["result"].evaluations.test_accuracy.iloc[-1], 0.9)
        self.assertEqual(set(tutorial["result"].steps.gossip_rounds), {1})
        self.assertEqual(len(tutorial["table"]), 4)

        guide = run_examples(DOCS / "python.md", dict(tutorial))
        self.assertEqual((guide["built_in"].status, guide["own_loss"].status), ("complete", "complete"))
        self.assertEqual(guide["seeds"].table("test_loss:first")["test_loss:first"].nunique(), 2)

        self.assertEqual(guide["annealed"].steps.learning_rate[0], 3e-3)
        self.assertEqual(guide["tunable"].steps.learning_rate.max(), 0.01)
        self.assertEqual(guide["decayed"].evaluations["round"].tolist(), [0, 1, 2, 3])
        with mock.patch("torch.func", FUNC, create=True):
            last = run_examples(DOCS / "metrics.md", dict(tutorial))["measured"].evaluations.iloc[-1]
        self.assertTrue(0.5 < last.test_recall <= last.test_accuracy)

        rules = run_examples(DOCS / "adding-an-algorithm.md", dict(tutorial), "Write a rule in Python")
        self.assertEqual((rules["corrected"].status, rules["shared"].status), ("complete", "complete"))
        self.assertEqual(rules["normalized"].evaluations["round"].iloc[-1], 3)
        self.assertLess(rules["sporadic"].steps.gossip_rounds.mean(), 0.5)
        nodes = run_examples(DOCS / "adding-an-algorithm.md", dict(tutorial), "Write event-driven nodes")
        self.assertEqual((nodes["served"].status, nodes["retried"].status), ("complete", "complete"))


if __name__ == "__main__":
    unittest.main()
