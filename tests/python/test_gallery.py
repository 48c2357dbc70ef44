"""Every script in docs/gallery runs, and shows the finding that docs/gallery.md states."""

import os
import pathlib
import runpy
import tempfile
import unittest
from typing import Any

import matplotlib
import matplotlib.pyplot as plt

matplotlib.use("Agg")

GALLERY = pathlib.Path(__file__).resolve().parents[2] / "docs" / "gallery"


class Gallery(unittest.TestCase):
    def run_script(self, name: str) -> dict[str, Any]:
        """Run a script in a temporary folder, and return its variables."""
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        self.addCleanup(plt.close, "all")
        os.chdir(folder.name)
        variables = runpy.run_path(str(GALLERY / f"{name}.py"))
        self.assertTrue(os.path.isfile(f"{name}.svg"))
        return variables

    def test_every_script_has_a_figure_a_section_and_a_test(self) -> None:
        page = GALLERY.with_suffix(".md").read_text(encoding="utf-8")
        for script in GALLERY.glob("*.py"):
            with self.subTest(script.name):
                self.assertTrue(script.with_suffix(".svg").is_file())
                self.assertIn(f"](gallery/{script.stem}.svg)", page)
                self.assertIn(f"\nCode: [{script.name}](gallery/{script.name})\n", page)
                self.assertTrue(hasattr(self, f"test_{script.stem}"))

    def test_spectral_gap(self) -> None:
        found = self.run_script("spectral_gap")
        for family, distance in found["distances"].items():
            with self.subTest(family):
                gap, shrinkage = found["gaps"][family], (1 - distance / distance.shift()).dropna()
                self.assertGreater(shrinkage.min(), 0.999 * gap)
                if family == "ring":
                    self.assertGreater(shrinkage.iloc[-1], 2 * gap)
                else:
                    self.assertLess(shrinkage.iloc[-1], 1.05 * gap)

    def test_non_iid(self) -> None:
        final = self.run_script("non_iid")["final"]
        self.assertGreater(final["dsgd", "non-IID"], 100 * final["dsgd", "IID"])
        self.assertAlmostEqual(final["gradient_tracking", "non-IID"] / final["gradient_tracking", "IID"], 1, delta=0.05)
        self.assertLess(final["dsgd", "IID"], final["gradient_tracking", "IID"])

    def test_stragglers(self) -> None:
        step_ms = self.run_script("stragglers")["step_ms"]
        self.assertTrue(step_ms.allreduce.is_monotonic_increasing)
        self.assertGreater(step_ms.allreduce[128], 450)
        self.assertLess(step_ms.dsgd.max(), 200)
        self.assertLess((step_ms.ad_psgd - 108).abs().max(), 3)

    def test_diloco(self) -> None:
        final = self.run_script("diloco")["final"]
        baseline, rare = final["all-reduce"], final["DiLoCo, H = 100"]
        self.assertLess(final["DiLoCo, H = 20"].test_perplexity, 2.2)
        self.assertLess(rare.test_perplexity, baseline.test_perplexity)
        self.assertLess(rare.bytes_sent, 0.02 * baseline.bytes_sent)

    def test_churn(self) -> None:
        found = self.run_script("churn")
        ratio = found["distances"]["gradient_tracking"] / found["distances"]["dsgd"]
        for change in (found["JOIN"], found["LEAVE"]):
            self.assertLess(ratio[change - 1], 0.02)
            self.assertGreater(ratio.loc[change : change + 20].max(), 0.45)
            self.assertGreater(ratio[change + 100], 0.02)
        self.assertLess(ratio.iloc[-1], 0.02)

    def test_byzantine(self) -> None:
        accuracy = self.run_script("byzantine")["accuracy"]
        self.assertGreater(accuracy["mean (D-SGD)"][0], 75)
        self.assertLess(accuracy["mean (D-SGD)"].loc[1:].max(), 20)
        self.assertGreater(accuracy["median"].min(), 75)

    def test_compression(self) -> None:
        full, *compressed = (curve.iloc[-1] for curve in self.run_script("compression")["curves"].values())
        self.assertGreater(full.local_test_accuracy_mean, 0.8)
        for last, factor in zip(compressed, (5, 48)):
            self.assertAlmostEqual(last.local_test_accuracy_mean, full.local_test_accuracy_mean, delta=0.03)
            self.assertAlmostEqual(full.bytes_sent / last.bytes_sent, factor, delta=0.05 * factor)

    def test_local_steps(self) -> None:
        seconds = self.run_script("local_steps")["seconds"]
        self.assertTrue(seconds["100 Gbit/s"].is_monotonic_increasing)
        slow = seconds["1 Gbit/s"]
        self.assertLess(max(slow[4], slow[16]), min(0.75 * slow[1], slow[64]))

    def test_custom_model(self) -> None:
        found = self.run_script("custom_model")
        error_of_zero = found["y"].square().mean().item()
        self.assertLess(found["errors"]["gossip in every step"], 0.2 * error_of_zero)
        self.assertGreater(found["errors"]["one average at the end"], error_of_zero)


if __name__ == "__main__":
    unittest.main()
