"""The keys that count steps instead of epochs, and those that split a step into micro-batches."""

import json
import os
import unittest
from typing import Any

import h5py
import numpy
import program

SCENARIO = """
topology = { family = "ring", nodes = 4 }
workload = { dataset = "quadratic", dimension = 4, steps_per_epoch = 10 }
run = { steps = 30 }
"""
IMAGES = 'workload={ dataset = "synthetic_images", train_samples = 64, test_samples = 8, height = 8, width = 8 }'
RATE = "optimizer.learning_rate"
with_models = unittest.skipUnless(os.environ.get("CONSIM_WITH_TORCH"), "built without LibTorch")


class KeysTest(program.ProgramTest):
    def words(self, *settings: str, text: str = SCENARIO) -> list[object]:
        output = self.folder / "run.h5"
        return ["run", self.scenario(text), "-o", output, *(f"--set={one}" for one in settings)]

    def column(self, name: str, *settings: str, text: str = SCENARIO) -> Any:
        self.run_ok(*self.words(*settings, text=text), "--overwrite")
        return self.stored(name)

    def stored(self, name: str) -> Any:
        with h5py.File(self.folder / "run.h5", "r") as file:
            return file[name][()].tolist()


class Steps(KeysTest):
    def test_evaluations_follow_the_interval_that_was_set_last(self):
        steps, epochs = "run.evaluate_every_steps=7", "run.evaluate_every_epochs=2"
        self.assertEqual(self.column("evaluations/step", steps), [0, 7, 14, 21, 28, 30])
        self.assertEqual(self.column("evaluations/step", epochs, steps), [0, 7, 14, 21, 28, 30])
        self.assertEqual(self.column("evaluations/step", steps, epochs), [0, 20, 30])
        self.assertEqual(self.column("evaluations/step", steps, "run.stop_when.train_loss=1e9"), [0, 7])

    def test_a_run_pauses_and_resumes_at_these_steps(self):
        words = self.words("run.evaluate_every_steps=7", f"{RATE}.warmup_steps=3", "run.checkpoint_every_steps=4")
        self.assertEqual(json.loads(self.run_ok(*words, "--until", 0.4, "--json").stdout)["steps_done"], 14)
        self.assertEqual(json.loads(self.run_ok(*words, "--resume", "--json").stdout)["steps_done"], 30)

    def test_checkpoints_follow_the_interval(self):
        self.stopped(*self.words("run.checkpoint_every_steps=4")[1:], signal_name="KILL")
        self.assertEqual(program.live_steps(self.folder / "run.h5")[-1], 4)

    def test_the_warm_up_follows_its_formula_also_in_a_phase(self):
        t = numpy.arange(30)
        expected = numpy.where(t < 7, 0.1 * t / 7, 0.1 * (1 + numpy.cos(numpy.pi * (t - 7) / 23)) / 2)
        rate = '{ peak = 0.1, warmup_steps = 7, schedule = "cosine" }'
        for settings in (
            [f"{RATE}={rate}"],
            [f"phase=[{{ {RATE} = {rate} }}]"],
            [f"{RATE}.warmup_epochs=2", f"{RATE}.schedule=cosine", f"{RATE}.warmup_steps=7"],
        ):
            found = self.column("steps/learning_rate", *settings)
            numpy.testing.assert_allclose(found, expected, rtol=1e-12)  # roundings in float64

    def test_both_units_together_are_rejected(self):
        for stem in ("run.evaluate_every", "run.checkpoint_every", f"{RATE}.warmup"):
            text = SCENARIO.replace("run = { steps = 30 }", f"{stem}_epochs = 1\n{stem}_steps = 5")
            self.refused(*self.words(text=text), says=[f"{stem}_steps: can't be combined with {stem}_epochs"])

    def test_the_mixing_scale_decays_only_after_the_warm_up(self):
        scale = "algorithm.mixing_scale.from_epoch=1"
        self.run_ok(*self.words(scale, f"{RATE}.warmup_steps=10"))
        self.refused("validate", self.scenario(SCENARIO), "--set", scale, "--set", f"{RATE}.warmup_steps=11",
                     says=["within the warm-up of 11 steps"])  # fmt: skip


@with_models
class MicroBatches(KeysTest):
    def test_models_without_batch_norm_train_as_with_whole_batches(self):
        (self.folder / "text.txt").write_text("the quick brown fox jumps over the lazy dog " * 20)
        text = 'workload={ dataset = "text", file = "%s", context = 8 }' % (self.folder / "text.txt")
        for data, model in ((IMAGES, 'name = "mlp"'), (text, 'name = "gpt", width = 8, layers = 1, dropout = 0.0')):
            keys = [data, f"workload.model={{ {model} }}", "workload.batch_size=8", "run.steps=3"]
            keys += ["optimizer.learning_rate=0.01", "run.estimates=always"]
            whole, parts = (
                self.column("steps/train_loss", *keys, *own) + self.stored("steps/noise_variance")
                for own in ([], ["workload.micro_batch_size=3"])
            )
            numpy.testing.assert_allclose(parts, whole, rtol=1e-4, equal_nan=False)  # float32 sums in another order

    def test_only_the_last_backward_pass_overlaps_with_the_all_reduce(self):
        keys = [IMAGES, "workload.model=mlp", "workload.batch_size=8", "run.steps=1", "run.timing_only=true"]
        keys += ['algorithm={ kind = "allreduce", average = "gradients" }', "cluster.step_time=12 ms"]
        keys += ["cluster.message_size=1 GB", "cluster.network.bucket=500 MB"]
        name = "steps/simulated_time"
        whole, parts = (self.column(name, *keys, *own)[0] for own in ([], ["workload.micro_batch_size=3"]))
        # Half of a backward pass hides the first bucket: 4 ms, or 1 ms for the last 2 of 8 samples.
        self.assertAlmostEqual(parts - whole, 0.003, delta=2e-9)

    @program.native_only
    def test_the_native_build_notes_that_it_has_one_thread_per_gradient(self):
        keys = [IMAGES, "workload.model=mlp", "workload.batch_size=8", "run.steps=1", "workload.threads_per_gradient=2"]
        self.assertIn("workload.threads_per_gradient has no effect", self.run_ok(*self.words(*keys)).stderr)


if __name__ == "__main__":
    unittest.main()
