"""A project folder that has moved resumes its runs and completes its sweeps, as if it had stayed."""

import json
import shutil
import unittest

import h5py
import numpy
import project
from program import ProgramTest

SWEEP = """
base = "s.toml"
axes.seed = [1, 2]
axes."phase.1.algorithm.control.fraction" = [0.5, 0.25]
"""
CONTROL = 'phase=[{until=0.5},{algorithm={kind="dsgd",control={kind="fraction_of_max",reference="pilot"}}}]'


class Moved(ProgramTest):
    def setUp(self):
        super().setUp()
        self.home, self.away = project.create(self, self.folder / "home"), self.folder / "far/away"
        self.away.parent.mkdir()

    def hash_of(self, *words):
        done = self.run_ok(*words, "--json")
        self.assertNotIn("starts over", done.stderr)
        return json.loads(done.stdout)["trajectory_hash"]

    def test_a_run_resumes_from_its_scenario_file_and_from_its_result(self):
        expected = {kind: self.hash_of(*project.run_words(self.home, kind)) for kind in project.KINDS}
        for kind in project.KINDS:
            self.run_ok(*project.run_words(self.home, kind), "--overwrite", "--until", 0.5)
        copy = shutil.copytree(self.home, self.folder / "copy")
        self.home.rename(self.away)
        for kind in project.KINDS:
            with self.subTest(kind):
                self.assertEqual(self.hash_of(*project.run_words(copy, kind), "--resume"), expected[kind])
                self.assertEqual(self.hash_of("run", self.away / f"out/{kind}.h5", "--resume"), expected[kind])

    def test_a_file_that_changes_on_the_way_is_noticed(self):
        kinds = {"graph": 0.5, "direct": 1, "matcha": 1, "alternating": 1}
        for kind, until in kinds.items():
            self.run_ok(*project.run_words(self.home, kind), "--until", until)
        self.home.rename(self.away)
        (self.away / "in/graph.txt").write_text("0 1\n1 2\n2 3\n")
        for kind in kinds:
            self.refused(*project.run_words(self.away, kind), "--resume", says=["restore the old file"])

    def test_a_result_without_its_folder_recognizes_files_by_their_content(self):
        expected = self.hash_of(*project.run_words(self.home, "regions"))
        with h5py.File(self.home / "out/regions.h5", "r+") as file:  # as in earlier versions
            del file.attrs["directory"], file["notes"]
        self.home.rename(self.away)
        self.assertEqual(self.hash_of(*project.run_words(self.away, "regions"), "--resume"), expected)
        (self.away / "out/regions.h5").rename(self.away / "out/old.h5")
        self.run_ok(*project.run_words(self.away, "regions"), "--set", "seed=2")
        self.assertIn("an earlier version of consim read", self.run_ok("table", self.away / "out").stderr)

    def test_a_sweep_is_completed_and_its_seeds_share_their_rows(self):
        (self.home / "s.toml").write_text(project.BASE + CONTROL)
        (self.home / "sweep.toml").write_text(SWEEP)
        keys = ["--set", project.KINDS["graph"], "--set", project.REGIONS]
        self.run_ok("batch", self.home / "sweep.toml", *keys, "-o", self.home / "whole")
        for only in ("seed=1", "fraction=0.5"):
            self.run_ok("batch", self.home / "sweep.toml", *keys, "-o", self.home / "out", "--only", only)
        self.home.rename(self.away)
        done = self.run_ok("batch", self.away / "sweep.toml", *keys, "-o", self.away / "out", "--json")
        actions = [point["action"] for point in json.loads(done.stdout)["points"]]
        self.assertCountEqual(actions, ["skip", "skip", "skip", "start"])
        whole, moved = (self.run_ok("table", self.away / name, "--format", "csv") for name in ("whole", "out"))
        self.assertEqual((moved.stdout, moved.stderr), (whole.stdout, whole.stderr))

    def test_a_table_notes_runs_that_have_read_different_versions_of_a_file(self):
        self.run_ok(*project.run_words(self.home, "graph"))
        (self.home / "out/graph.h5").rename(self.home / "out/first.h5")
        (self.home / "in/graph.txt").write_text("0 1\n1 2\n2 3\n")
        self.run_ok(*project.run_words(self.home, "graph"), "--set", "seed=2")
        self.assertIn("2 different versions of", self.run_ok("table", self.home / "out").stderr)

    def test_a_stale_result_counts_once_however_many_of_its_files_have_changed(self):
        def write(shift):
            for split in ("train", "test"):
                numpy.save(self.home / f"in/x_{split}", numpy.eye(16, dtype="float32") + shift)
                numpy.save(self.home / f"in/y_{split}", (numpy.arange(16) + shift) % 2)

        (self.home / "sweep.toml").write_text('base = "s.toml"\naxes.seed = [1, 2]\n')
        data = 'workload={dataset="arrays",file="in",model="mlp",batch_size=2}'
        write(0)
        self.run_ok("batch", self.home / "sweep.toml", "--set", data, "-o", self.home / "out")
        self.home = self.home.rename(self.away)
        write(1)
        self.refused("batch", self.home / "sweep.toml", "--set", data, "-o", self.home / "out", says=["in 2 results"])


if __name__ == "__main__":
    unittest.main()
