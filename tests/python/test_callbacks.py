"""metrics= and callbacks=: their values, early stopping, and their use in tables and sweeps."""

import copy
import math
import os
import subprocess
import sys
import tempfile
import unittest
import warnings

import numpy
import torch
from environment import PROCESSES
from interruption import resumed
from scipy import stats
from torch import nn
from torch.nn import functional as F

import consim

torch.manual_seed(0)
X = torch.randn(96, 8)
Y = (X[:, 0] + 0.5 * torch.randn(96) > 0).long()
MODEL = nn.Linear(8, 2)
TASK = {"model": MODEL, "loss": F.cross_entropy, "train": (X[:64], Y[:64]), "test": (X[64:], Y[64:])}
SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"batch_size": 4},
    "run": {"steps": 12, "evaluate_every_steps": 2, "evaluation_batch_size": 5},
}


def run(**arguments):
    with warnings.catch_warnings():
        warnings.simplefilter("error", UserWarning)
        return consim.run(SCENARIO, **{**TASK, "threads": 1, **arguments})


def auc(outputs, targets):
    """It isn't a mean over samples or batches."""
    scores = outputs[:, 1] - outputs[:, 0]
    return (scores[targets == 1][:, None] > scores[targets == 0]).double().mean()


class F1:
    def reset(self):
        self.hits = self.total = 0

    def update(self, outputs, targets):
        self.hits += int((outputs.argmax(1) * targets).sum())
        self.total += int(outputs.argmax(1).sum() + targets.sum())

    def compute(self):
        return 2 * self.hits / self.total


METRICS = {"auc": auc, "f1": F1()}


def expected_metrics(state):
    model = copy.deepcopy(MODEL)
    model.load_state_dict(state)
    scores, y = model(X[64:]).diff().detach().numpy().ravel(), Y[64:].numpy() == 1
    precision, recall = y[scores > 0].mean(), (scores > 0)[y].mean()
    area = stats.mannwhitneyu(scores[y], scores[~y]).statistic / (y.sum() * (~y).sum())
    return {"auc": area, "f1": stats.hmean([precision, recall])}


class Metrics(unittest.TestCase):
    def test_they_are_those_of_the_averaged_and_the_local_models(self):
        result = run(metrics=METRICS, set={"output.models": "all"})
        last, local = result.evaluations.iloc[-1], [expected_metrics(result.state_dict(node=i)) for i in range(4)]
        for name, value in expected_metrics(result.state_dict()).items():
            self.assertAlmostEqual(last[f"test_{name}"], value, 12)
            for how in ("mean", "min", "max"):
                expected = getattr(numpy, how)([one[name] for one in local])
                self.assertAlmostEqual(last[f"local_test_{name}_{how}"], expected, 12)
        self.assertAlmostEqual(result.evaluations.test_auc[0], expected_metrics(MODEL.state_dict())["auc"], 12)
        self.assertEqual(result.summary["trajectory_hash"], run().summary["trajectory_hash"])

    def test_workers_resuming_and_a_step_function_change_no_value(self):
        def step(model, batch):
            logits = model(batch[0])
            return {"loss": F.cross_entropy(logits, batch[1]), "logits": logits}

        keys = {"run.evaluate_local_models": "always", "cluster.step_time": ["1 ms", "1 ms", "1 ms", "9 ms"]}
        own = {"metrics": METRICS, "set": keys, "kernels": False}  # a step function can't use the MLP's kernel
        expected = run(**own).evaluations
        for name, result in {
            "threads": run(**own, threads=3),
            "processes": run(**own, **PROCESSES),
            "resumed": resumed(self, SCENARIO, **TASK, **own),
            "step": run(**own, loss=None, step=step),
        }.items():
            self.assertTrue(result.evaluations.equals(expected), name)

    def test_one_that_rejects_nan_lets_a_run_end_as_diverged(self):
        def strict(outputs, targets):
            return numpy.asarray_chkfinite(outputs).size

        class Strict(F1):
            def update(self, outputs, targets):
                self.total += strict(outputs, targets)

        model = nn.Sequential(nn.Linear(8, 16), nn.Linear(16, 2))
        task = {**TASK, "model": model, "set": {"optimizer.learning_rate": 1e6, "run.evaluate_every_steps": 1}}
        metrics = {"function": strict, "object": Strict(), "samples": lambda outputs, targets: len(targets)}
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            plain, result = (consim.run(SCENARIO, **task, metrics=one) for one in (None, metrics))
        self.assertEqual((result.status, result.summary["steps"]), ("diverged", plain.summary["steps"]))
        values = result.evaluations[["test_function", "test_object", "test_samples"]].iloc[[0, -1]]
        numpy.testing.assert_array_equal(values, [[64, 0, 32], [math.nan, math.nan, 32]])
        self.assertEqual(sum("since it raised ValueError" in one for one in result.notes), 2)
        self.assertRaises(ZeroDivisionError, run, metrics={"broken": lambda outputs, targets: 1 / 0})

    def test_stop_when_takes_a_metric(self):
        values = run(metrics=METRICS).evaluations.set_index("step").test_auc
        result = run(metrics=METRICS, set={"run.stop_when": {"metric": "auc", "at_least": values[6]}})
        self.assertEqual(result.attributes["steps_done"], values.index[1:][values.iloc[1:] >= values[6]][0])
        self.assertIn("test_auc is", result.attributes["reason"])

    def test_tables_tuning_and_the_command_take_metrics(self):
        tune = {"axes": {"optimizer.learning_rate": [1e-5, 0.3]}, "seeds": [9], "highest": "test_auc"}
        with self.assertRaisesRegex(consim.InputError, "compared on the test samples"):
            consim.sweep(SCENARIO, tune=tune, output_dir="unused", **TASK, metrics=METRICS)
        tune["set"] = {"workload.validation_samples": 16}
        axes = {"seed": [1, 2, 3], "topology.family": ["ring", "complete"]}
        with tempfile.TemporaryDirectory() as folder, warnings.catch_warnings():
            warnings.filterwarnings("ignore", "the tuned value")
            arguments = {"axes": axes, "tune": tune, "output_dir": folder, **TASK, "threads": 1}
            done = consim.sweep(SCENARIO, **arguments, metrics=METRICS)
            self.assertEqual({group["optimizer.learning_rate"] for group in done.tuned.values()}, {0.3})
            rings = [one for name, one in done.results.items() if "ring" in name]
            values = [one.evaluations.test_f1.max() for one in rings]
            row = done.table("test_f1:max", over_seeds=True).set_index("topology.family").loc["ring"]
            self.assertEqual(row.runs, 3)
            self.assertAlmostEqual(row["test_f1:max"], numpy.mean(values), 12)
            self.assertAlmostEqual(row["test_f1:max_std"], numpy.std(values, ddof=1), 12)
            rows = rings[0].evaluations
            reached = consim.table(rings[0].path, "simulated_time@test_auc>=0.7").iloc[0, 0]
            self.assertEqual(reached, rows.simulated_time[rows.test_auc >= 0.7].iloc[0])
            command = [sys.executable, "-m", "consim"]
            table = [*command, "table", rings[0].path, "--value", "test[f1]:max", "--format", "csv"]
            self.assertIn(f"{values[0]:.12f}"[:6], subprocess.check_output(table, text=True))
            figure = os.path.join(folder, "f1.svg")
            subprocess.check_output([*command, "plot", folder, "--value", "test[f1]", "-o", figure])
            with self.assertRaisesRegex(consim.InputError, "differences in the source of the metrics"):
                consim.sweep(SCENARIO, **arguments, metrics={"auc": auc}, resume=True)

    def test_wrong_metrics_are_rejected_with_the_cause(self):
        for text, arguments in {
            "expected a dict": {"metrics": [auc]},
            "measures test_accuracy itself": {"metrics": {"accuracy": auc}},
            "found the name ''": {"metrics": {"": auc}},
            r"returned shape \[2\]": {"metrics": {"means": lambda outputs, targets: outputs.mean(0)}},
            "step must return": {"metrics": METRICS, "loss": None, "step": lambda model, batch: model(batch[0]).mean()},
            "expected one of auc, f1": {"metrics": METRICS, "set": {"run.stop_when": {"metric": "f2", "at_most": 1}}},
            "without a bound": {"metrics": METRICS, "set": {"run.stop_when.metric": "f1"}},
        }.items():
            with self.subTest(text), self.assertRaisesRegex(consim.InputError, text):
                run(**arguments)


class Log(consim.Callback):
    def __init__(self, stop_at=None):
        self.steps, self.evaluations, self.ends, self.stop_at = [], [], [], stop_at

    def on_step(self, row):
        self.steps.append(row)
        torch.rand(1)  # it must not disturb training
        return row["step"] == self.stop_at

    def on_evaluation(self, row):
        self.evaluations.append(row)

    def on_end(self, status):
        self.ends.append(status)


class Callbacks(unittest.TestCase):
    def test_they_get_the_rows_of_the_result(self):
        log, rows, model = Log(), [], nn.Sequential(nn.Dropout(0.5), MODEL)
        result = run(model=model, callbacks=[log, rows.append], metrics=METRICS, threads=2)
        for found, table in (
            (log.steps, result.steps),
            (log.evaluations, result.evaluations),
            (rows, result.evaluations),
        ):
            numpy.testing.assert_equal([{key: row[key] for key in table} for row in found], table.to_dict("records"))
        self.assertEqual(log.ends, ["complete"])
        self.assertEqual(result.summary["trajectory_hash"], run(model=model).summary["trajectory_hash"])

    def test_a_step_stops_the_run_at_the_next_evaluation_even_across_a_resume(self):
        keys = {"run.evaluate_every_steps": 8}
        first, second = run(callbacks=[Log(2)], set=keys), resumed(self, SCENARIO, **TASK, callbacks=[Log(2)], set=keys)
        for result in (first, second):
            self.assertEqual((result.status, result.attributes["steps_done"]), ("complete", 8))
            self.assertEqual(result.attributes["reason"], "stopped by the callback Log")
        torch.testing.assert_close(second.state_dict(), run(set={"run.steps": 8}).state_dict(), rtol=0, atol=0)

    def test_early_stopping_waits_for_its_patience_even_across_a_resume(self):
        keys = {"optimizer.learning_rate": 2.0, "run.steps": 40, "run.evaluate_every_steps": 1}
        losses = run(set=keys).evaluations.test_loss.tolist()
        end = next(step for step in range(6, 40) if min(losses[step - 4 : step + 1]) >= min(losses[1 : step - 4]))
        stopping = [consim.EarlyStopping("test_loss", patience=5)]
        self.assertEqual(run(set=keys, callbacks=stopping).attributes["steps_done"], end)
        result = resumed(self, SCENARIO, **TASK, set=keys, callbacks=stopping, crash=end - 1)
        self.assertEqual(result.attributes["steps_done"], end)

    def test_a_request_that_no_evaluation_follows_gets_a_warning(self):
        with self.assertRaisesRegex(UserWarning, "to stop in step 2 had no effect"):
            run(callbacks=[Log(2)], set={"run.evaluate_every_steps": 12})

    def test_an_exception_ends_the_run(self):
        log = Log()
        with self.assertRaises(ValueError):
            run(callbacks=[log, lambda row: math.sqrt(3 - row["step"])])
        self.assertEqual((log.evaluations[-1]["step"], log.ends), (4, ["failed"]))

    def test_a_pilot_run_is_hidden_from_them(self):
        log, control = Log(), {"kind": "fraction_of_max", "fraction": 0.5, "reference": "pilot"}
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", "the pilot of phase")
            consim.run(SCENARIO, **TASK, callbacks=[log], set={"algorithm.control": control}, threads=1)
        self.assertEqual([row["step"] for row in log.steps], list(range(1, 13)))

    def test_wrong_callbacks_are_rejected_with_the_cause(self):
        class Misspelled(consim.Callback):
            def on_evaluate(self, row):
                pass

        for text, callbacks in {
            "expected a list": print,
            "expected a consim.Callback": [Log],
            "on_evaluate is not a hook": [Misspelled()],
            "found 'val_loss'; expected one of": [consim.EarlyStopping("val_loss", mode="min")],
            "can't start within": [lambda row: run()],
            "is NaN in all evaluations": [consim.EarlyStopping("test_bleu")],
        }.items():
            with self.subTest(text), self.assertRaisesRegex(consim.InputError, text):
                run(callbacks=callbacks)


if __name__ == "__main__":
    unittest.main()
