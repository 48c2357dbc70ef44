"""consim.compare with custom models, rules and optimizers."""

import json
import os
import subprocess
import unittest

import rules
import torch
import torch.nn.functional as F
from test_sweeps import InFolder, pool, warned
from torch import nn

import consim

GENERATOR = torch.Generator().manual_seed(0)
X = torch.randn(600, 6, generator=GENERATOR)
Y = (X[:, :3].sum(1) > X[:, 3:].sum(1)).long()
SLOW = {"step_time": "10 ms", "network": {"latency": "20 ms", "bandwidth": "1 GB/s"}}
RING = {"topology": {"family": "ring", "nodes": 4}, "cluster": SLOW, "run": {"steps": 16}}
SCENARIO = {**RING, "workload": {"batch_size": 8}}
QUADRATIC = {**RING, "workload": {"dataset": "quadratic", "initial": 3.0}}
SMALL = {"seeds": 2, "lengths": [0.5], "rates": [0.05, 0.1], "tolerance": "15%"}


def model():
    return nn.Linear(6, 2)


TASK = {"model": model, "loss": F.cross_entropy, "train": (X[:400], Y[:400]), "test": (X[400:], Y[400:]), "threads": 1}


def adam(model, lr):
    return torch.optim.Adam(model.parameters(), lr)


def cosine(optimizer, context):
    return torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, T_max=context.total_steps)


class Comparisons(InFolder):
    def test_a_custom_rule_ties_with_its_built_in_twin_and_repeats_from_its_file(self):
        twin = {"algorithm": {"kind": "local_sgd", "period": 4}}
        with warned() as notes:
            answer = consim.compare(
                SCENARIO, arms={"mine": {"rule": rules.LocalSgd(4)}, "twin": twin}, **TASK, **SMALL, output_dir="out"
            )
        self.assertEqual(notes, [])
        self.assertEqual((answer.winner, list(answer.table.result)), (None, ["tie", "tie", "behind"]))
        self.assertTrue(answer.table.loc["mine"].equals(answer.table.loc["twin"]))
        again = consim.run(answer.recommended, **TASK, rule=rules.LocalSgd(4))
        self.assertEqual(again.evaluations.test_accuracy.iloc[-1], answer.table["values"]["mine"][0])
        seconds = consim.table([again], "simulated_time_with_average").simulated_time_with_average.iloc[0]
        self.assertAlmostEqual(seconds, answer.seconds, delta=1e-9)  # the clock's 1 ns
        self.assertIn("\\textbf{mine}", answer.latex)

    def test_an_arm_has_its_own_optimizer_whose_scheduler_spans_each_length(self):
        arms = {"adam": {"algorithm.kind": "dsgd", "optimizer": adam, "scheduler": cosine}}
        answer = consim.compare(SCENARIO, arms=arms, **TASK, **SMALL, complete=True, output_dir="out")
        row = answer.table.loc["adam"]
        keys = {"seed": 1001, "run.steps": int(row.steps), "optimizer.learning_rate": row.learning_rate}

        def fixed(optimizer):
            return torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, T_max=int(row.steps))

        alone = consim.run(SCENARIO, set=keys, **TASK, optimizer=adam, scheduler=fixed)
        self.assertEqual(alone.evaluations.test_accuracy.iloc[-1], row["values"][0])
        stored = consim.open_result(next((self.folder / "out/trainings").glob(f"adam-{row.steps}-*-test,seed=1001.h5")))
        self.assertEqual(list(stored.steps.learning_rate), list(alone.steps.learning_rate))

    def test_an_arm_varies_a_param_that_only_it_reads(self):
        def smooth(logits, labels, context):
            return F.cross_entropy(logits, labels, label_smoothing=context.params["eps"])

        arms = {"smooth": {"loss": smooth, "axes": {"params.eps": [0.1, 0.2]}}}
        more = {**SMALL, "lengths": [1], "params": {"eps": 0.1}, "set": {"optimizer.clip_norm": 0.5}}
        with warned() as notes:
            answer = consim.compare(SCENARIO, arms=arms, **TASK, **more, complete=True, output_dir="out")
        self.assertEqual(sorted(answer.table.index), ["ddp", "smooth,eps=0.1", "smooth,eps=0.2"])
        self.assertNotIn("no effect", repr([notes, answer.caveats]))
        with self.assertRaisesRegex(consim.InputError, "has its own loss"):
            consim.compare(SCENARIO, arms=arms, **TASK, **more, metric="test_loss", output_dir="out", resume=True)
        with warned() as notes:
            consim.table("out/trainings", "simulated_seconds")
        self.assertIn("default cluster", " ".join(notes))

    def test_a_comparison_and_a_study_show_the_notes_on_times_of_a_single_run(self):
        # The butterfly is unchecked, and neither the link, the bucket, the timeout nor the jitter has an effect.
        network = {"link": "ethernet-10g", "collective": "butterfly", "bucket": "1 GB", "loss": {"timeout": "1 s"}}
        cluster = {**SLOW, "jitter": {"kind": "lognormal", "sigma": 0}, "network": {**SLOW["network"], **network}}
        with open("ring.toml", "w") as file:
            file.write(consim._engine.toml({**QUADRATIC, "cluster": cluster, "optimizer": {"learning_rate": 0.05}}))

        def command(*words):
            done = subprocess.run([os.environ["CONSIM_PROGRAM"], *words], capture_output=True, text=True, check=True)
            return done.stdout + done.stderr

        alone = command("run", "ring.toml", "--set", "algorithm.kind=allreduce", "-o", "a.h5")
        expected = [line.removeprefix("consim: ") for line in alone.splitlines() if line.startswith("consim: ")]
        self.assertEqual(len(expected), 5, expected)
        options = {"compare": {"lengths": [1], "rates": [0.05]}, "study": {"fractions": [0.5]}}
        for name, own in options.items():
            words = [f"--{key}={value}" for key, [value] in own.items()]
            by_command = command(name, "ring.toml", "-o", name, "--seeds=2", *words)
            with warned() as notes:  # it reuses the command's results, which have stored the kinds of their notes
                answer = getattr(consim, name)("ring.toml", seeds=2, **own, output_dir=name)
            for said in (by_command, " ".join([*notes, repr(answer)])):
                said = " ".join(said.split())
                self.assertEqual([note for note in expected if note not in said], [], name)
                self.assertEqual(said.count("no effect"), 4, said)
            self.assertIn("the butterfly all-reduce was checked", " ".join(answer.caveats))

    def test_a_method_that_is_never_trained_has_the_notes_on_its_time(self):
        network = {"latency": "9 s", "collective": "butterfly"}
        arms = {"slow": {"algorithm.kind": "allreduce", "cluster.network": network}}
        answer = consim.compare(QUADRATIC, arms=arms, **SMALL, output_dir="out")
        self.assertEqual(list(self.folder.glob("out/*/slow-*-test*")), [])
        self.assertRegex(" ".join(answer.caveats), "slow: the butterfly all-reduce was checked with")

    def test_an_arm_that_is_named_like_the_baseline_lends_it_no_code(self):
        arms = {"ddp": {"loss": lambda *pair: 2 * F.cross_entropy(*pair), "axes": {"optimizer.momentum": [0.5]}}}
        with self.assertRaisesRegex(consim.InputError, "ddp,momentum=0.5 has its own loss"):
            consim.compare(SCENARIO, arms=arms, **TASK, **SMALL, metric="test_loss", output_dir="out")

    def test_the_local_models_are_evaluated_however_their_metric_is_written(self):
        more = {**SMALL, "arms": {"gossip": {}}, "lengths": [1], "rates": [0.1], "output_dir": "out", "resume": True}
        long, short = (
            consim.compare(SCENARIO, **TASK, **more, metric=group + "local_test_accuracy_mean").table
            for group in ("evaluations/", "")
        )
        self.assertTrue(short.equals(long))

    def test_the_command_and_an_executor_give_the_same_answer(self):
        with open("ring.toml", "w") as file:
            file.write(consim._engine.toml(QUADRATIC))
        words = "compare ring.toml -o command --seeds 2 --lengths 0.5 --rates 0.05,0.1 --tolerance 15%".split()
        done = subprocess.run([os.environ["CONSIM_PROGRAM"], *words], capture_output=True, text=True, check=True)
        with pool() as executor:
            answer = consim.compare(QUADRATIC, **SMALL, output_dir="python", executor=executor, threads=1)
        self.assertTrue(done.stdout.startswith(repr(answer)))
        self.assertEqual(
            *(json.loads((self.folder / name / "comparison.json").read_text()) for name in ("command", "python"))
        )

    def test_what_cannot_be_compared_is_refused_before_anything_runs(self):
        for arguments, says in (
            ({"rule": rules.AllReduce}, "pass arms="),
            ({"tune": {}}, "tunes the learning rate itself"),
            ({"optimizer": torch.optim.Adam}, "a parameter named lr"),
            ({"optimizer": adam, "scheduler": lambda optimizer: None}, "context.total_steps"),
            ({"time": 10}, "expected a duration"),
            ({"arms": {"a": {"algorithm.kind": "dsdg"}}}, "arms: a: .*dsgd"),
            ({"baseline": "a"}, "no method"),
        ):
            with self.subTest(says), self.assertRaisesRegex(consim.InputError, says):
                consim.compare(SCENARIO, **TASK, output_dir="out", **arguments)
        self.assertFalse(os.path.exists("out"))


if __name__ == "__main__":
    unittest.main()
