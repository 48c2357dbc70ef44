"""What a custom rule does with its attributes, or doesn't do with the optimizer, is reported."""

import os
import signal
import tempfile
import unittest
import warnings

import consim
from consim._resume import rule_state

SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"dataset": "quadratic", "steps_per_epoch": 2},
    "run": {"steps": 8},
}


class Stops(consim.Rule):
    """Gets a Ctrl-C in step 3 if the environment asks for it."""

    def prepare(self, step, out):
        if step.number == 3 and os.environ.pop("CONSIM_TEST_STOP", ""):
            signal.raise_signal(signal.SIGINT)


class Logs(Stops):
    def __init__(self):
        self.rates, self.calls, self.powers = [], 0, [1.0]

    def adapt(self, step, out):
        self.rates.append(step.learning_rate)
        self.calls += 1
        while len(self.powers) <= step.number:  # a cache
            self.powers.append(0.99 * self.powers[-1])
        out.apply()
        out.combine(self.x, (self.x, self.powers[step.number]))


class Counts(Stops):
    calls = 0

    def adapt(self, step, out):
        self.calls += 1
        factor = 1 - 1e-3 * self.calls
        out.apply()
        out.combine(self.x, (self.x, factor))


class Grows(Stops):
    def __init__(self):
        self.history = []

    def adapt(self, step, out):
        self.history.append(step.node)
        if len(self.history) % 3:
            out.apply()


class OwnStep(consim.Rule):
    def adapt(self, step, out):
        out.combine(self.x, self.x, (self.gradient, -0.05))


class OwnStepWithRate(consim.Rule):
    def adapt(self, step, out):
        out.combine(self.x, self.x, (self.gradient, -step.learning_rate))


def run(rule, **options):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.run(SCENARIO, rule=rule, threads=1, **options)


class Attributes(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder, self.output = folder.name, f"{folder.name}/a.h5"

    def interrupt(self, call, *arguments, **options):
        os.environ["CONSIM_TEST_STOP"] = "1"
        self.assertRaises(KeyboardInterrupt, call, *arguments, **options)

    def test_changed_attributes_are_named(self):
        self.assertEqual(run(Stops).summary["notes"], [])
        for rule, names in ((Logs, "self.calls, self.powers, self.rates"), (Counts, "self.calls")):
            self.assertRegex(" ".join(run(rule).summary["notes"]), f"its hooks change {names}, which")

    def test_a_rule_that_logs_or_caches_is_resumed(self):
        self.interrupt(run, Logs, output=self.output)
        self.assertEqual(
            run(Logs, output=self.output, resume=True).summary["trajectory_hash"], run(Logs).summary["trajectory_hash"]
        )

    def test_a_rule_whose_updates_depend_on_its_state_is_not_resumed(self):
        for rule, name in ((Counts, "self.calls"), (Grows, "self.history")):
            self.interrupt(run, rule, output=self.output, overwrite=True)
            with self.assertRaisesRegex(consim.InputError, f"doesn't save {name}"):
                run(rule, output=self.output, resume=True)

    def test_a_version_overrides_the_refusal_with_a_note(self):
        self.interrupt(run, Counts, output=self.output, version="1")
        notes = run(Counts, output=self.output, resume=True, version="1").summary["notes"]
        self.assertIn("resumed without the saved values of self.calls", " ".join(notes))

    def test_a_cache_is_not_taken_for_a_counter(self):
        class Caches(consim.Rule):
            def adapt(self, step, out):
                self.cache[step.number] = self.cache.get(step.number) or 0.99**step.number
                out.combine(self.x, (self.x, self.cache[step.number]))

        self.assertEqual(rule_state.accumulators(Caches), set())

    def test_each_run_of_a_sweep_starts_from_the_initial_state(self):
        options = {"axes": {"seed": [1, 2]}, "output_dir": self.folder, "rule": Grows(), "threads": 1}
        self.interrupt(consim.sweep, SCENARIO, **options)
        with self.assertWarnsRegex(UserWarning, "started over.*self.history"):
            done = consim.sweep(SCENARIO, **options, resume=True)
        for seed in (1, 2):
            alone = run(Grows, set={"seed": seed})
            self.assertEqual(list(done.results[f"seed={seed}"].steps.train_loss), list(alone.steps.train_loss))


class Optimizer(unittest.TestCase):
    def test_a_key_has_a_note_if_and_only_if_it_changes_no_loss(self):
        keys = {"momentum": 0.9, "kind": "adam", "learning_rate": 0.01, "weight_decay": 0.5, "clip_norm": 0.01}
        for rule in (OwnStep, OwnStepWithRate, consim.Rule):
            plain = list(run(rule).steps.train_loss)
            for key, value in keys.items():
                with self.subTest(rule=rule.__name__, key=key):
                    result = run(rule, set={f"optimizer.{key}": value})
                    has_note = f"optimizer.{key} has no effect" in " ".join(result.summary["notes"])
                    self.assertEqual(has_note, list(result.steps.train_loss) == plain)

    def test_tensor_operations_on_a_variable_point_to_the_outbox(self):
        x = consim.Rule.x
        for operation in (lambda: x - x, lambda: 0.1 * x, lambda: -x, lambda: x / 2):
            self.assertRaisesRegex(TypeError, "not a tensor.*out.combine", operation)
        self.assertRaisesRegex(AttributeError, "not a tensor", lambda: x.norm())


if __name__ == "__main__":
    unittest.main()
