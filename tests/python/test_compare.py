"""consim.compare with custom models, rules and optimizers."""

import json
import os
import re
import runpy
import shlex
import subprocess
import unittest

import numpy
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
        keys = {"seed": 1001, "run.steps": int(row.schedule_steps), "optimizer.learning_rate": row.learning_rate}
        keys["run.evaluate_every_steps"] = int(row.steps)

        def fixed(optimizer):
            return torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, T_max=int(row.schedule_steps))

        alone = consim.run(SCENARIO, set=keys, **TASK, optimizer=adam, scheduler=fixed)
        self.assertEqual(alone.evaluations.test_accuracy.iloc[1], row["values"][0])
        stored = consim.open_result(f"out/trainings/adam-{row.schedule_steps}-lr{row.learning_rate}-fresh,seed=1001.h5")
        self.assertEqual(list(stored.steps.learning_rate), list(alone.steps.learning_rate))

    def test_a_rule_that_follows_the_rate_is_timed_at_its_tuned_one(self):
        class Quadratic(consim.Rule):
            def exchanges_at(self, step):
                return [consim.Exchange(exact=True)] * (step.done % round((0.8 / step.learning_rate) ** 2) == 0)

        network = {**SLOW["network"], "collective": "ring"}
        keys = {"cluster": {**SLOW, "message_size": "1 MB", "network": network}, "optimizer.learning_rate": 0.1}
        options = {**SMALL, "lengths": [1], "rates": [0.4], "complete": True, "output_dir": "out"}
        row = consim.compare(QUADRATIC, arms={"qsr": {"rule": Quadratic}}, set=keys, **options).table.loc["qsr"]
        self.assertEqual(row.bytes_sent, -(-row.steps // 4) * 2 * (4 - 1) * 1e6)  # a ring all-reduce for each period

    def test_ddp_accumulates_the_batches_of_a_loader_and_the_recommendation_stops_at_the_target(self):
        train = torch.utils.data.DataLoader(torch.utils.data.TensorDataset(*TASK["train"]), batch_size=8)
        task, scenario = {**TASK, "train": train}, {**RING, "run": {"steps": 40}}
        options = {"seeds": 2, "lengths": [1], "rates": [0.4], "tolerance": "15%", "output_dir": "out"}
        arms = {"slow": {"algorithm": {"kind": "dsgd", "gossip_rounds": 99}}}
        answer = consim.compare(scenario, arms=arms, **task, **options)
        row = answer.table.loc["ddp"]
        count = row.tuned["accumulation"]
        self.assertEqual((count > 1, count * row.schedule_steps, row.steps < row.schedule_steps), (True, 40, True))
        keys = {"algorithm.kind": "allreduce", "workload.batch_size": 8 * count, "workload.micro_batch_size": 8}
        keys |= {"cluster.step_time": f"{10 * count} ms", "run.steps": int(row.steps), "optimizer.learning_rate": 0.4}
        with warned():
            again = consim.run(answer.recommended, **task)
            by_hand = consim.run(RING, set={**keys, "seed": 1001}, **TASK)
        for result in (again, by_hand):  # the rate is constant, so a shorter run is the same
            self.assertEqual(result.evaluations.test_accuracy.iloc[-1], row["values"][0])
            self.assertAlmostEqual(result.simulated_seconds, answer.seconds, delta=1e-9)  # the clock's 1 ns

    def test_a_new_arm_that_tunes_a_new_param_keeps_the_baseline(self):
        options = {**SMALL, "lengths": [1], "rates": [0.1], "output_dir": "out", "resume": True, **TASK}
        before = consim.compare(SCENARIO, arms={"first": {"rule": rules.LocalSgd(4)}}, **options)
        stored = {path: path.stat().st_mtime_ns for path in self.folder.rglob("ddp-*.h5")}
        arm = {"rule": lambda context: rules.LocalSgd(context.params["period"]), "tune": {"params.period": [1, 2, 4]}}
        with warned():
            after = consim.compare(SCENARIO, arms={"second": arm}, params={"period": 1}, **options)
        self.assertEqual({path: path.stat().st_mtime_ns for path in stored}, stored)
        self.assertEqual(after.table.tuned["second"], {"period": 4})
        self.assertEqual(after.table["values"]["second"], before.table["values"]["first"])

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
        self.assertEqual(list(self.folder.glob("out/*/slow-*-fresh*")), [])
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

    def test_other_metrics_use_the_same_folder(self):
        more = {**SMALL, "arms": {"gossip": {}}, "lengths": [1], "rates": [0.1], "output_dir": "out", "resume": True}
        for metric in ("test_loss", "train_loss", "local_test_accuracy_mean", "generalization_gap"):
            goal = "lowest" if metric == "generalization_gap" else None
            answer = consim.compare(SCENARIO, **TASK, **more, metric=metric, goal=goal)
            self.assertTrue(answer.table["value"].notna()["ddp"], metric)

    def test_all_methods_get_new_statistics_and_the_recommendation_exports_with_what_the_code_has_set(self):
        task = {**TASK, "model": lambda: nn.Sequential(nn.BatchNorm1d(6), model()), "optimizer": adam}
        keys = {"optimizer.learning_rate.warmup_epochs": 0.5, "cluster.message_size": "1 MB"}
        options = {**SMALL, "lengths": [1], "rates": [0.1], "output_dir": "my out"}
        answer = consim.compare(SCENARIO, arms={"gossip": {}}, set=keys, **task, **options)
        stored = [consim.open_result(path).scenario_text() for path in self.folder.glob("my out/trainings/*.h5")]
        self.assertEqual({'batch_norm_statistics = "recompute"' in text for text in stored}, {True})
        command = shlex.split(repr(answer).splitlines()[-1].partition(": consim ")[2])
        subprocess.run([os.environ["CONSIM_PROGRAM"], *command], check=True)
        method = runpy.run_path("method.py")["METHOD"]
        self.assertEqual((method["optimizer"], method["recomputes_statistics"]), (None, True))
        self.assertAlmostEqual(numpy.interp(1, *zip(*method["rates"], strict=True)), 0.1 / 6)  # 12 steps in an epoch

    def test_the_command_and_an_executor_give_the_same_answer(self):
        with open("ring.toml", "w") as file:
            file.write(consim._engine.toml(QUADRATIC))
        words = "compare ring.toml -o command --seeds 2 --lengths 0.5 --rates 0.05,0.1 --tolerance 15%".split()
        done = subprocess.run([os.environ["CONSIM_PROGRAM"], *words], capture_output=True, text=True, check=True)
        with pool() as executor:
            answer = consim.compare(QUADRATIC, **SMALL, output_dir="python", executor=executor, threads=1)
        self.assertEqual(re.sub(r"Wrote .*\n", "", done.stdout).rstrip(), repr(answer).rstrip())
        self.assertIn("consim export doesn't cover this run of", done.stdout.splitlines()[-1])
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
