"""The tables of docs/study.md agree with the stored results."""

import itertools
import json
import math
import runpy
import shutil
import unittest

import h5py
import numpy
import program
from scipy import integrate, optimize, stats

FOLDER = program.SCENARIOS.parent / "docs/study"
SUMMARY = runpy.run_path(str(FOLDER / "summary.py"))
NAMES = sorted({path.stem.rpartition("-")[0] for path in FOLDER.glob("stages/*.h5")})
PAGE = FOLDER.with_suffix(".md").read_text(encoding="utf-8")


def dunnett(arms, degrees):
    """Returns the two-sided critical value at 95 %, by integrating over the baseline's error z and the deviation s."""
    z, weights = numpy.polynomial.hermite_e.hermegauss(40)

    def density(s, bound):
        inside = stats.norm.cdf(z + 2**0.5 * bound * s) - stats.norm.cdf(z - 2**0.5 * bound * s)
        return numpy.average(inside**arms, 1, weights) * stats.chi.pdf(s[:, 0], degrees, scale=degrees**-0.5)

    s = numpy.linspace(0, 5, 1001)[:, None]
    return optimize.brentq(lambda bound: integrate.simpson(density(s, bound), s[:, 0]) - 0.95, 1.9, 20, xtol=1e-6)


def judged(arms, baseline, tolerance):
    """Yields the margin and the verdict of arms that are tested together, by the formulas of analysis/verdict.h."""
    values = numpy.array([arm["values"] for arm in (baseline, *arms)])
    gains, (m, n) = values[1:] - values[0], values[1:].shape
    residuals = values - values.mean(0) - values.mean(1, keepdims=True) + values.mean()
    pooled, own = 2 * (residuals**2).sum() / (m * (n - 1)), gains.var(1, ddof=1)
    critical = dunnett(m, (n - 1) * own.sum() ** 2 / (own**2).sum())
    for mean, variance in zip(gains.mean(1), own):
        margin = critical * math.sqrt(max(pooled, variance) / n)
        alone = stats.t.ppf(1 - 0.025 / m, n - 1) * math.sqrt(variance / n)
        if mean - margin >= -tolerance:
            yield margin, "helpful" if mean > max(margin, tolerance - margin) else "harmless"
        elif mean < -max(margin, tolerance):
            yield margin, "harmful"
        else:
            yield (alone, "harmless") if mean - alone >= -tolerance else (margin, "undecided")


class StoredAnswers(unittest.TestCase):
    def setUp(self):
        paths = [*FOLDER.glob("regimes/*.json"), FOLDER / "translation.json"]
        self.studies = [json.loads(path.read_text(encoding="utf-8")) for path in paths]

    def test_the_verdicts_follow_from_the_values_of_the_seeds(self):
        for study in self.studies:
            baseline, *others = study["arms"]
            tests = [(list(arms), baseline) for _, arms in itertools.groupby(others, lambda arm: arm["phase"])]
            if fresh := study["confirmation"] or study.get("rejected"):
                tests.append((fresh["arms"][1:], fresh["arms"][0]))
            for arms, rival in tests:
                for arm, (margin, verdict) in zip(arms, judged(arms, rival, study["tolerance"])):
                    self.assertEqual(arm["verdict"], verdict, arm["name"])
                    # The page has three digits, and both integrations are good to four.
                    self.assertAlmostEqual((arm["high"] - arm["difference"]) / margin, 1, delta=1e-3, msg=arm["name"])

    def test_the_schedules_of_the_regimes_are_the_fastest_acceptable_ones(self):
        for study in self.studies[:2]:
            baseline, *others = study["arms"]
            good = [arm for arm in others if arm["verdict"] in ("harmless", "helpful")]
            for choice in study["schedule"]:
                arms = [baseline, *(arm for arm in good if arm["phase"] == choice["phase"])]
                best = min(arms, key=lambda arm: arm["simulated_seconds"])
                self.assertEqual((choice["gossips"], choice["fraction"]), (best is not baseline, best["fraction"]))


class Translation(unittest.TestCase):
    def setUp(self):
        self.study = json.loads((FOLDER / "translation.json").read_text(encoding="utf-8"))
        self.baseline, self.ring, self.control, self.ddp = self.study["arms"]

    def test_the_page_has_the_scores_of_the_seeds(self):
        for row, arm in zip(self.study["table"][1:], self.study["arms"]):
            self.assertIn(f"| {row[0]} | {' | '.join(f'{value:.2f}' for value in arm['values'])} |\n", PAGE)

    def test_the_page_has_the_paired_differences(self):
        for better, worse in ((self.control, self.ring), (self.ddp, self.control)):
            gains = numpy.subtract(better["values"], worse["values"])
            margin = stats.t.ppf(0.975, len(gains) - 1) * stats.sem(gains)
            self.assertIn(f"{gains.mean():.1f} ± {margin:.1f} points", PAGE)

    def test_the_page_has_the_verdicts(self):
        verdicts = [verdict for _, verdict in judged([self.ring, self.control], self.baseline, 1)]
        self.assertEqual([*verdicts, self.ddp["verdict"]], ["undecided"] * 3)
        self.assertIn("all verdicts against the baseline undecided", PAGE)


class Summary(program.ProgramTest):
    def test_the_page_has_the_table(self):
        shown = PAGE[PAGE.index("| Final averaged model") :].partition("\n\n")[0].splitlines()
        self.assertLess(set(shown), set("\n".join(SUMMARY["tables"](FOLDER / "stages")).splitlines()))

    def test_the_page_has_the_cost_of_control(self):
        def total(name, column):
            values = []
            for path in FOLDER.glob(f"stages/{name}-1*.h5"):
                with h5py.File(path) as file:
                    values.append(file["phases"][column][0])
            return sum(values)

        time, sent = (total("control", one) / total("all-reduce", one) for one in ("simulated_seconds", "bytes_sent"))
        self.assertIn(f"takes {time:.1f} times as long as with all-reduce, and sends {sent:.0f} times as much", PAGE)

    def test_the_page_has_the_loss_of_the_ring(self):
        def accuracy(name):
            with h5py.File(FOLDER / f"stages/{name}-3.h5") as file:
                return 100 * file["evaluations/test_accuracy"][-1]

        clipped, unclipped = (accuracy(name) - accuracy("ring") for name in ("clipped", "all-reduce"))
        sentence = f"costs {clipped:.1f} points against all-reduce with gradient clipping, and {unclipped:.1f} against"
        self.assertIn(sentence, " ".join(PAGE.split()))

    def test_the_page_says_how_often_clipping_acts(self):
        norms = []
        for path in sorted(FOLDER.glob("stages/clipped-1*.h5")):
            with h5py.File(path) as file:
                norms.extend(file["steps/gradient_norm"][:])
        warmup, later = numpy.split(numpy.array(norms) > 0.5, [480])
        self.assertEqual((round(warmup.mean(), 1), round(later.mean(), 2)), (0.5, 0.02))
        self.assertRegex(PAGE, r"half of the\s+clipped run's 480 warm-up steps, and in 2 % of its later ones")

    def test_the_parts_of_a_run_add_up(self):
        parts = SUMMARY["read_run"](FOLDER / "stages", "ring").parts
        self.assertEqual(SUMMARY["total"](parts, "steps/step"), 7200)
        # A step on the ring sends 272,474 parameters of four bytes to two neighbors of each of 64 nodes. In an
        # all-reduce, each node sends 2 · 63 chunks, whose size is rounded up to whole bytes.
        model = 272_474 * 4
        sent = SUMMARY["total"](parts, "evaluations/bytes_sent")
        self.assertEqual(sent, 3600 * 64 * (2 * model + 2 * 63 * math.ceil(model / 64)))

    def test_each_part_starts_with_the_model_of_the_one_before(self):
        for name in NAMES:
            losses = []
            for path in sorted(FOLDER.glob(f"stages/{name}-*.h5")):
                with h5py.File(path) as file:
                    losses.append(file["evaluations/test_loss"][:])
            # Other processors round float32 differently. Two evaluations of a run differ by more than 1e-4.
            numpy.testing.assert_allclose([one[0] for one in losses[1:]], [one[-1] for one in losses[:-1]], rtol=1e-5)

    def test_each_part_names_the_one_before_by_a_relative_path(self):
        # Otherwise `consim run PART.h5` works only on the machine that has computed the part.
        for name in NAMES:
            for before, path in itertools.pairwise(sorted(FOLDER.glob(f"stages/{name}-*.h5"))):
                with h5py.File(path) as file:
                    self.assertEqual(file.attrs["directory"], b".")
                    self.assertIn(f'start_from = {{ file = "{before.name}"', file["scenario"][()].decode())

    def test_a_missing_part_is_an_error(self):
        for name in ("1", "3"):
            shutil.copy(FOLDER / f"stages/ring-{name}.h5", self.folder)
        with self.assertRaisesRegex(SystemExit, "ring-3.h5 doesn't start from the model of the part before it"):
            SUMMARY["read_run"](self.folder, "ring")

    def test_a_missing_first_part_is_an_error(self):
        for name in ("1b", "1c", "2", "3"):
            shutil.copy(FOLDER / f"stages/control-{name}.h5", self.folder)
        with self.assertRaisesRegex(SystemExit, "250 epochs instead of 300"):
            SUMMARY["read_run"](self.folder, "control")

    def test_scores_of_another_model_or_command_are_an_error(self):
        result = self.folder / "ring-3.h5"
        shutil.copy(FOLDER / "stages/ring-3.h5", result)
        own = json.loads((FOLDER / "stages/ring-3.json").read_text())
        for flag, changes in [
            ("--sharpness", None),
            ("--sharpness", {"test_loss": 0.34}),
            ("--sharpness", {"hessian_trace": None}),
            ("--recompute-batch-norm", {}),
            ("--recompute-batch-norm", {"test_loss": 0.34, "result": "all-reduce-3.h5"}),
        ]:
            if changes is not None:
                result.with_suffix(".json").write_text(json.dumps(own | changes))
            with self.assertRaisesRegex(SystemExit, rf"consim evaluate .*ring-3\.h5 {flag} --json"):
                SUMMARY["read_scores"](result, flag)

    def test_the_figure_has_one_curve_for_each_run(self):
        self.run_ok("plot", FOLDER / "stages", "-o", self.folder / "a.svg")
        figure = (self.folder / "a.svg").read_text(encoding="utf-8")
        self.assertEqual(figure.count("<polyline"), len(NAMES))
        for text in (*NAMES, "300"):
            self.assertIn(f">{text}</text>", figure)

    def test_a_legend_says_that_a_file_is_the_start_of_a_curve(self):
        self.run_ok("plot", *FOLDER.glob("stages/control-1[bc].h5"), "--separate", "-o", self.folder / "a.svg")
        self.assertIn("starting from control-1a.h5", (self.folder / "a.svg").read_text(encoding="utf-8"))


class Regimes(unittest.TestCase):
    def setUp(self):
        self.script = runpy.run_path(str(FOLDER / "regimes.py"))
        self.much, self.little = self.script["read_studies"](FOLDER / "regimes").values()

    def test_the_page_has_the_table(self):
        much, little = ({row[0]: row for row in study["table"]} for study in (self.much, self.little))
        self.assertIn(f"| all-reduce | {much['all-reduce'][2]} | {little['all-reduce'][2]} |", PAGE)
        for arm in ("phase 0, uncontrolled", "phase 0, 1/8", "phase 1, uncontrolled"):
            self.assertIn(f"| {arm} | {much[arm][3]} | {little[arm][3]} |", PAGE)

    def test_the_page_has_the_cost_of_control(self):
        baseline, *_, tightest = self.much["arms"][:5]
        time, sent = (tightest[key] / baseline[key] for key in ("simulated_seconds", "bytes_sent"))
        self.assertIn(f"takes {time:.1f} times the simulated time of all-reduce and {sent:.0f} times its traffic", PAGE)

    def test_the_critical_distance_lies_between_the_two_tightest_arms_of_phase_0(self):
        for study in (self.much, self.little):
            quarter, eighth = (arm["distance"] for arm in study["arms"][3:5])
            critical = study["phases"][0]["critical_distance"]
            self.assertTrue(eighth < critical < quarter)
            self.assertIn(f"{critical:.2f} with", PAGE)


if __name__ == "__main__":
    unittest.main()
