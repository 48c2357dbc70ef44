"""The study's files: every sweep names points that are valid, and those that its tables need."""

import json
import os
import pathlib
import unittest

import program
from program import consim

STUDY = pathlib.Path(os.environ["CONSIM_SOURCE_DIR"]) / "scenarios" / "study"

BASES = {"base.toml", "imagenet32/base.toml", "multi30k/base.toml", "laptop/base.toml", "laptop/imagenet32-base.toml",
         "laptop/multi30k-base.toml", "stages/first.toml", "stages/second.toml",
         "stages/third.toml", "regimes.toml", "translation.toml"}

# Points of each sweep: arms times fractions times seeds.
POINTS = {
    "dec-phases.toml": 33,
    "dec-phases-64.toml": 33,
    "exponential.toml": 33,
    "nodes.toml": 18,
    "phase-1-then-ring.toml": 15,
    "phase-lengths.toml": 27,
    "tenth.toml": 10,
    "reduced.toml": 12,
    "translation-rates.toml": 19,
    "variants/adaptive.toml": 15,
    "variants/cosine.toml": 12,
    "variants/local-estimator.toml": 12,
    "variants/non-iid.toml": 12,
    "variants/random-matching.toml": 12,
    "variants/slowmo.toml": 12,
    "imagenet32/dec-phases.toml": 42,
    "imagenet32/dec-phases-32.toml": 42,
    "multi30k/dec-phases.toml": 24,
    "multi30k/exponential.toml": 24,
    "laptop/dec-phases.toml": 22,
    "laptop/fashion-mnist.toml": 22,
    "laptop/imagenet32.toml": 10,
    "laptop/multi30k.toml": 10,
    "laptop/nodes.toml": 12,
    "laptop/phase-lengths.toml": 18,
    "laptop/phase-1-then-ring.toml": 10,
}

# Points but for the seed, as the tables of the study name their rows.
ROWS = {
    "dec-phases.toml": {"all-reduce", "ring"} | {
        f"dec-phase-{phase}{kept}" for phase in (1, 2, 3) for kept in ("-free", ",fraction=0.5", ",fraction=0.25")},
    "phase-1-then-ring.toml": {"ring"} | {f"kept,fraction={fraction}" for fraction in ("0.5", "0.25", "0.125", "0")},
    "phase-lengths.toml": {
        row for epochs in (150, 200, 250)
        for row in (f"free-{epochs}", f"kept-{epochs},fraction=0.5", f"kept-{epochs},fraction=0.25")},
}


class StudyTest(program.ProgramTest):
    def points(self, sweep):
        done = consim("batch", STUDY / sweep, "--output-dir", self.folder / "out", "--dry-run", "--json")
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)["points"]

    def test_every_sweep_has_its_points(self):
        sweeps = {str(path.relative_to(STUDY)) for path in STUDY.rglob("*.toml")}
        self.assertEqual(sweeps - BASES, set(POINTS))
        for sweep, points in POINTS.items():
            self.assertEqual(len(self.points(sweep)), points, sweep)

    def test_rows_of_the_tables(self):
        for sweep, rows in ROWS.items():
            names = [point["name"] for point in self.points(sweep)]
            wanted = {f"{row},seed={seed}" for row in rows for seed in (1, 2, 3)}
            self.assertEqual(set(names), wanted, sweep)

    def test_later_phases_begin_from_what_points_have_in_common(self):
        trunk_phase = {point["name"]: point["trunk_phase"] for point in self.points("dec-phases.toml")}
        self.assertEqual(trunk_phase["dec-phase-2-free,seed=1"], 1)
        self.assertEqual(trunk_phase["dec-phase-3,fraction=0.25,seed=3"], 2)
        self.assertEqual(trunk_phase["dec-phase-1-free,seed=1"], 1)  # of the ring
        self.assertIsNone(trunk_phase["dec-phase-1,fraction=0.5,seed=1"])

    def test_the_bases_are_valid(self):
        for base in BASES:
            done = consim("validate", STUDY / base)
            self.assertEqual(done.returncode, 0, done.stderr)

    def first_steps(self, base, folder, *settings):
        """What the result says of a run on a little of the real data."""
        data = pathlib.Path(os.environ.get("CONSIM_DATA", "/nowhere")) / folder
        if "CONSIM_WITH_TORCH" not in os.environ or not data.is_dir():
            self.skipTest(f"$CONSIM_DATA has no {folder}")
        few = ("workload.batch_size=16", "topology.nodes=2", "optimizer.learning_rate.warmup_epochs=0", "run.epochs=1", "run.translations=0",
               f"workload.data_dir='{data}'", *settings)
        result = self.folder / "result.h5"
        self.run_ok("run", STUDY / base, "-o", result, *(word for setting in few for word in ("--set", setting)))
        return json.loads(self.run_ok("info", result, "--json").stdout)

    def test_imagenet32_has_the_papers_size(self):
        found = self.first_steps("imagenet32/base.toml", "imagenet32-sample", "workload.train_samples=256",
                                 "optimizer.learning_rate.decay_at=[0.25, 0.5, 0.75]")
        self.assertAlmostEqual(found["parameters"] / 2.63e6, 1, delta=0.002)
        # Published: 365 million multiply-adds forward, so six times as many operations for a training step. Norms, sums and the
        # optimizer add some.
        self.assertAlmostEqual(found["flops_per_step"] / 16 / (6 * 365e6), 1, delta=0.05)

    def test_multi30k_has_a_transformer_of_half_the_usual_width(self):
        found = self.first_steps("multi30k/base.toml", "multi30k", "workload.train_samples=128")
        self.assertEqual(found["parameters"], 8000 * 256 + 6 * (28 * 256**2 + 32 * 256) + 4 * 256)


if __name__ == "__main__":
    unittest.main()
