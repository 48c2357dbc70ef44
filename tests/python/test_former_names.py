"""Former and current spellings of public names are the same run, and a rule's own names win over new ones."""

import difflib
import doctest
import os
import pathlib
import signal
import subprocess
import tempfile
import tomllib
import unittest

import consim
from consim import rule as rule_module
from consim._fingerprint import description

SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"dataset": "quadratic", "dimension": 8, "heterogeneity": 1.0, "steps_per_epoch": 5},
    "run": {"steps": 10},
}
INTERRUPT = []  # its mutation by the rules keeps it out of their identity


def former_rule():
    class Adaptive(consim.Rule):
        variables = ("square", "peak", "direction")

        def leaves_out(self, step):
            return step.common_random() > 0.5

        def prepare(self, step, out):
            interrupt_once(step)

        def adapt(self, step, out):
            out.product(self.square, self.gradient, self.gradient)
            out.greatest(self.peak, self.peak, self.square, least=1e-3)
            out.over_root(self.direction, self.gradient, self.peak, least=1e-2)
            out.unit(self.direction, self.direction)
            out.combine(self.direction, (self.direction, step.per_rate(0.1) * step.change_of_rate()))
            out.combine(self.direction, (self.direction, step.per_last_rate(0.1)))
            out.apply(self.direction)
            out.forget(self.direction)

    return Adaptive


def current_rule():
    class Adaptive(consim.Rule):
        variables = ("square", "peak", "direction")

        def skip_exchanges(self, step):
            return step.shared_random() > 0.5

        def prepare(self, step, out):
            interrupt_once(step)

        def adapt(self, step, out):
            out.multiply(self.square, self.gradient, self.gradient)
            out.maximum(self.peak, self.peak, self.square, floor=1e-3)
            out.div_sqrt(self.direction, self.gradient, self.peak, floor=1e-2)
            out.normalize(self.direction, self.direction)
            out.combine(self.direction, (self.direction, step.div_lr(0.1) * step.lr_ratio()))
            out.combine(self.direction, (self.direction, step.div_last_lr(0.1)))
            out.apply(self.direction)
            out.zero(self.direction)

    return Adaptive


def interrupt_once(step):
    if step.number == 4 and INTERRUPT:
        signal.raise_signal(INTERRUPT.pop())


def hash_of(**options):
    return consim.run(SCENARIO, threads=1, **options).summary["trajectory_hash"]


class FormerNames(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def assert_resume_each_other(self, former, current):
        whole = hash_of(**former)
        self.assertEqual(hash_of(**current), whole)
        for i, (first, second) in enumerate([(former, current), (current, former)]):
            stored = {"output": self.folder / f"{i}.h5", "resume": True}
            INTERRUPT.append(signal.SIGINT)
            with self.assertRaises(KeyboardInterrupt):
                hash_of(**first, **stored)
            self.assertEqual(hash_of(**second, **stored), whole)

    def test_rules_resume_each_other(self):
        self.assert_resume_each_other({"rule": former_rule()}, {"rule": current_rule()})

    def test_scenarios_resume_each_other(self):
        former = {"cluster.attackers": {"kind": "a_little", "deviations": 2, "nodes": [1]}}
        current = {"cluster.attackers": {"kind": "alie", "z": 2, "nodes": [1]}}
        self.assert_resume_each_other({"rule": former_rule(), "set": former}, {"rule": former_rule(), "set": current})

    def test_a_sweep_keeps_results_of_the_other_spelling(self):
        def sweep(kind):
            axes = {"cluster.attackers.kind": [kind], "seed": [1]}
            consim.sweep(SCENARIO, axes=axes, set={"cluster.attackers.nodes": [1]}, output_dir=self.folder)
            return {file.name: file.stat().st_mtime_ns for file in self.folder.glob("*.h5")}

        before = sweep("inner_product")
        self.assertEqual(list(before), ["kind=inner_product,seed=1.h5"])
        self.assertEqual(sweep("ipm"), before)

    def test_tables_spell_values_as_the_sweep_did(self):
        for kinds in (["inner_product", "flipped_signs"], ["ipm", "sign_flipping"]):
            folder, key = self.folder / kinds[0], "cluster.attackers.kind"
            done = consim.sweep(SCENARIO, axes={key: kinds}, set={"cluster.attackers.nodes": [1]}, output_dir=folder)
            self.assertEqual(list(done.table("train_loss")[key]), kinds)
            command = [os.environ["CONSIM_PROGRAM"], "table", folder, "--rows", key, "--value", "train_loss"]
            rows = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
            self.assertEqual({row.split()[0] for row in rows[1:3]}, set(kinds))

    def test_a_result_stores_a_value_as_it_was_spelled(self):
        for kind in ("a_little", "alie"):
            result = consim.run(SCENARIO, set={"cluster.attackers": {"kind": kind, "nodes": [1]}})
            self.assertEqual(tomllib.loads(result.scenario_text())["cluster"]["attackers"]["kind"], kind)

    def test_other_code_is_not_respelled(self):
        def one(limits):
            return limits.floor - limits.least

        first = description.describe(one)

        def one(limits):  # noqa: F811
            return limits.least - limits.floor

        self.assertNotEqual(description.describe(one).code, first.code)

    def test_compressors_of_variables_are_the_same_in_both_spellings(self):
        def described(**settings):
            rule = consim.Rule()
            rule.variables = {"change": settings}
            return description.describe(rule)

        former = described(kind="cosine_top_k", kept=2, side=4)
        self.assertEqual(described(kind="dct_top_k", k=2, block_size=4), former)
        self.assertNotEqual(described(kind="dct_top_k", k=4, block_size=2), former)
        self.assertEqual(described(kind="threshold", threshold=1), described(kind="threshold", least=1))

    def test_a_former_hook_that_would_miss_its_renamed_base_is_rejected(self):
        class Renamed(consim.Rule):
            def skip_exchanges(self, step):
                return True

        class NotRenamed(Renamed):
            def leaves_out(self, step):
                return super().leaves_out(step)

        with self.assertRaisesRegex(consim.InputError, "use skip_exchanges in both"):
            hash_of(rule=NotRenamed)

    def test_a_renamed_key_keeps_its_column(self):
        for count in (2, 4):
            settings = {"algorithm": {"kind": "shatter", "pieces": count}}
            consim.run(SCENARIO, set=settings, output=self.folder / f"{count}.h5")
        table = consim.table(self.folder, "train_loss")
        self.assertEqual(list(table["algorithm.pieces"]), list(table["algorithm.fragments"]))

    def test_the_most_derived_hook_is_called(self):
        class Never(consim.Rule):
            def leaves_out(self, step):
                return True

        class Always(Never):
            def skip_exchanges(self, step):
                return not super().skip_exchanges(step)

        class NeverAgain(Always):
            def leaves_out(self, step):
                return True

        self.assertNotEqual(hash_of(rule=Never), hash_of())
        self.assertEqual(hash_of(rule=Always), hash_of())
        self.assertEqual(hash_of(rule=NeverAgain), hash_of(rule=Never))

    def test_own_names_win(self):
        class Mixin:
            def skip_exchanges(self):
                raise AssertionError("this is not a hook")

        class WithMixin(Mixin, consim.Rule):
            def maximum(self):
                raise AssertionError("this is not a hook")

        class WithAttribute(consim.Rule):
            skip_exchanges = 3

        class WithVariables(consim.Rule):
            def __init__(self, *names):
                self.variables = names

            def adapt(self, step, out):
                for name in self.variables:
                    out.combine(getattr(self, name), self.gradient)
                    out.apply(getattr(self, name))

        self.assertEqual(hash_of(rule=WithVariables("skip_exchanges")), hash_of(rule=WithVariables("plain")))
        self.assertEqual(hash_of(rule=WithVariables("maximum")), hash_of(rule=WithVariables("plain")))

        with_function = consim.Rule()
        with_function.skip_exchanges = lambda step: True
        for rule in (WithMixin, WithAttribute, with_function):
            with self.subTest(rule):
                self.assertEqual(hash_of(rule=rule), hash_of())

    def test_no_existing_rule_can_have_a_method_named_like_a_new_hook(self):
        gained = {name for name in vars(consim.Rule) if not name.startswith("_")} - set(rule_module._RESERVED)
        gained -= set(rule_module.ROUND_HOOKS)  # test_rounds.py shows that such methods keep their own purpose
        self.assertEqual(gained, set(rule_module._NEW_HOOKS))
        for name in gained:
            self.assertTrue(difflib.get_close_matches(name, rule_module._RESERVED, 1, 0.75), name)

    def test_the_examples_in_the_docstrings_run(self):
        self.assertEqual(doctest.testmod(rule_module).failed, 0)


if __name__ == "__main__":
    unittest.main()
