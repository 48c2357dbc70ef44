"""The scripts of docs/reproductions.md. The quadratics run in full, and the others on small synthetic data."""

import contextlib
import io
import os
import pathlib
import runpy
import sys
import tempfile
import unittest
from unittest import mock

import numpy
import torch

import consim

FOLDER = pathlib.Path(__file__).parents[2] / "scenarios/reproductions"
PAGE = (FOLDER.parents[1] / "docs/reproductions.md").read_text(encoding="utf-8")


class Scripts(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        path = mock.patch.object(sys, "path", [str(FOLDER), *sys.path])
        path.start()
        self.addCleanup(path.stop)

    def printed(self, script, *arguments):
        argv = mock.patch.object(sys, "argv", [script, "-o", str(self.folder), *arguments])
        with argv, contextlib.redirect_stdout(io.StringIO()) as output:
            runpy.run_path(str(FOLDER / script), run_name="__main__")
        return [line.split() for line in output.getvalue().splitlines()[1:]]

    def test_all_nine_step_counts_are_the_published_ones(self):
        published = ["18", "34", "54", "10", "301", "641", "51", "51", "54"]
        self.assertEqual([line[1:] for line in self.printed("relaysum.py")], [[steps] * 2 for steps in published])

    def test_only_selects_rows(self):
        found = self.printed("relaysum.py", "--only", "relaysgd,heterogeneity=10")
        self.assertEqual(found, [["relaysgd,heterogeneity=10", "54", "54"]])

    def test_every_row_on_64_nodes_runs_and_the_page_has_its_published_value(self):
        workload = '{ dataset = "digits", model = { name = "mlp", hidden = [4] }, batch_size = 2 }'
        length = {"run.steps": 5, "run.local_samples": 9}
        path = mock.patch.dict(os.environ, PATH=f"{os.path.dirname(os.environ['CONSIM_PROGRAM'])}:{os.environ['PATH']}")
        path.start()
        self.addCleanup(path.stop)
        for script in ("momentum.py", "local_sgd.py"):
            found = runpy.run_path(str(FOLDER / script))
            for row in found["ROWS"]:
                with self.subTest(row.name):
                    short = row._replace(keys={"workload": workload, **row.keys, **length})
                    accuracy = found["measure"](short, 1, self.folder / row.name)
                    stored = consim.open_result(self.folder / row.name / "seed=1.h5").evaluations
                    self.assertEqual(accuracy, 100 * stored.local_test_accuracy_mean.iloc[-1])
                    self.assertIn(row.published, PAGE)
        self.assertEqual(found["measure"](short, 1, self.folder / row.name), accuracy)  # a finished run is reused

    def test_niid_bench_partitions_all_samples_and_trains(self):
        found = runpy.run_path(str(FOLDER / "niid_bench.py"))
        labels = torch.arange(50000) % 10
        for row in found["ROWS"]:
            shards = found["partition_of"](labels, row.keys["partition"], row.keys["clients"], 1)
            self.assertEqual(len(shards), row.keys["clients"])
            numpy.testing.assert_array_equal(numpy.sort(numpy.concatenate(shards)), range(50000))
            if row.keys["partition"] == "two-classes":
                self.assertEqual({len(labels[shard].unique()) for shard in shards}, {2})
        small = found["ROWS"][0]._replace(keys={"clients": 12, "rounds": 1, "partition": "iid"})
        data = [[*zip(torch.randn(size, 3, 32, 32), labels)] for size in (36, 20)]
        with mock.patch.object(consim, "dataset", return_value=data):
            found["measure"](small, 1, self.folder)
        self.assertEqual(consim.open_result(self.folder / "seed=1.h5").table("nodes").steps.tolist(), [10] * 10)

    def test_a_crop_is_a_window_of_the_reflected_image(self):
        crop, image = runpy.run_path(str(FOLDER / "niid_bench.py"))["CropAndFlip"](), torch.rand(1, 3, 8, 8)
        padded = torch.nn.functional.pad(image, (4, 4, 4, 4), mode="reflect")[0]
        windows = [padded[:, i : i + 8, j : j + 8] for i in range(9) for j in range(9)]
        allowed = {one.numpy().tobytes() for window in windows for one in (window, window.flip(2))}
        # 5,000 draws miss one of the 162 windows with a probability of 6e-12.
        self.assertEqual({one.numpy().tobytes() for one in crop(image.expand(5000, -1, -1, -1))}, allowed)
