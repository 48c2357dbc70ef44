"""consim.study with custom models, metrics and rules."""

import json
import os
import shutil
import subprocess
import unittest

import numpy
import rules
import torch
import torch.nn.functional as F
from test_sweeps import InFolder, contents, pool, warned
from torch import nn

import consim

NODES, RATE, STEPS = 6, 0.1, 150
# Node i has the loss (a_i x − a_i b_i)², whose Hessian is 2 a_i². The test set has the samples of all nodes.
A = torch.tensor([0.5, 0.5, 0.5, 1.5, 1.5, 1.5]).reshape(-1, 1)
B = torch.tensor([3.0, 3.0, 3.0, -1.0, -1.0, -1.0]).reshape(-1, 1)
RING = {"topology": {"family": "ring", "nodes": NODES}, "optimizer": {"learning_rate": RATE}}
LEAST_SQUARES = {**RING, "workload": {"batch_size": 1}, "run": {"steps": STEPS, "evaluate_every_steps": STEPS}}
QUADRATIC = {**RING, "workload": {"dataset": "quadratic", "heterogeneity": 1.0}, "run": {"steps": 20}}
SMALL = {"fractions": [0.5], "seeds": 2, "boundaries": [0.5]}


def line():
    model = nn.Linear(1, 1, bias=False)
    nn.init.constant_(model.weight, -0.2)
    return model


def least_squares(**more):
    train = [(A[i : i + 1], (A * B)[i : i + 1]) for i in range(NODES)]
    task = {"model": line, "loss": F.mse_loss, "train": train, "test": (A, A * B), "threads": 1}
    with warned():
        return consim.study(LEAST_SQUARES, **task, output_dir="out", **more)


class UnequalHessians(InFolder):
    def test_the_effects_are_those_of_the_fixed_point_and_of_a_plain_loop(self):
        h, b = 2 * A.double().numpy().ravel() ** 2, B.double().numpy().ravel()
        w = (numpy.eye(NODES) + numpy.roll(numpy.eye(NODES), 1, 0) + numpy.roll(numpy.eye(NODES), -1, 0)) / 3

        def loss(x):
            return numpy.mean(h / 2 * (x.mean() - b) ** 2)

        def train(target):
            x, largest = numpy.full(NODES, -0.2), 0
            for _ in range(STEPS):
                x = w @ (x - RATE * h * (x - b))
                while x.std() > target:
                    x = w @ x
                largest = max(largest, x.std())
            return x, largest

        exact = loss(numpy.array(h @ b / h.sum()))
        # D-SGD stands still where x = W (x − η H (x − b)).
        fixed = numpy.linalg.solve(numpy.eye(NODES) - w + RATE * w * h, RATE * w @ (h * b))
        controlled = [loss(train(fraction * train(numpy.inf)[1])[0]) for fraction in (1 / 2, 1 / 8)]
        effects = numpy.array([loss(fixed), *controlled]) - exact
        tolerance = (effects[1] * effects[2]) ** 0.5
        self.assertTrue(effects[0] > effects[1] > tolerance > effects[2] > 1e-5, effects)

        slow = {"cluster.network": {"latency": "10 ms", "collective": "ring"}}  # so that even tight gossip saves time
        answer = least_squares(fractions=[1 / 2, 1 / 8], seeds=2, tolerance=tolerance, set=slow)
        # The losses are near 3.6, where float32 has steps of 2.4e-7.
        self.assertAlmostEqual(answer.arms.value["all-reduce"], exact, delta=2e-6)
        numpy.testing.assert_allclose(answer.arms.difference[1:], effects, atol=2e-6)
        self.assertEqual(list(answer.arms.verdict[1:]), ["harmful", "harmful", "harmless"])
        self.assertEqual((list(answer.schedule.fraction), answer.confirmation.verdict.iloc[1]), ([1 / 8], "harmless"))
        self.assertTrue(answer.figure.is_file() and answer.recommended.is_file())

    def test_a_custom_metric_needs_a_goal_and_then_gets_verdicts(self):
        more = {"metrics": {"error": F.l1_loss}, "metric": "error", "fractions": [], "seeds": 2}
        with self.assertRaisesRegex(consim.InputError, "goal: is needed"):
            least_squares(**more)
        self.assertFalse(os.path.exists("out"))
        answer = least_squares(**more, goal="lowest", optimizer=lambda model: torch.optim.Adam(model.parameters(), 0.1))
        result = answer.runs.results["phase-0-uncontrolled,seed=2"]
        self.assertEqual(answer.arms["values"].iloc[1][1], result.evaluations.test_error.iloc[-1])
        self.assertEqual(answer.arms.index[-1], "all-reduce-gradients")


class Studies(InFolder):
    def test_the_command_and_an_executor_give_the_same_answer(self):
        with open("ring.toml", "w") as file:
            file.write(consim._engine.toml(QUADRATIC))
        words = ["study", "ring.toml", "-o", "command", "--fractions", "0.5", "--seeds", "2", "--boundaries", "0.5"]
        done = subprocess.run([os.environ["CONSIM_PROGRAM"], *words], capture_output=True, text=True, check=True)
        with pool() as executor, warned() as notes:
            answer = consim.study(QUADRATIC, **SMALL, output_dir="python", executor=executor, threads=1)
        self.assertEqual(notes, [])
        self.assertEqual(contents(self.folder / "python"), contents(self.folder / "command"))
        self.assertTrue(done.stdout.startswith(repr(answer)))
        shutil.move("command", "moved")
        consim.study("ring.toml", **SMALL, output_dir="moved")
        self.assertEqual(*(json.loads((self.folder / name / "study.json").read_text()) for name in ("moved", "python")))

    def test_a_custom_rule_is_studied_like_its_built_in_twin(self):
        with warned() as notes:
            own = consim.study(QUADRATIC, **SMALL, rule=rules.LocalSgd(2), output_dir="own")
        keys = {"algorithm": {"kind": "local_sgd", "period": 2}}
        built_in = consim.study(QUADRATIC, **SMALL, set=keys, output_dir="built-in")
        self.assertEqual(notes, [])
        self.assertTrue(own.arms.equals(built_in.arms))
        self.assertEqual(list(own.other_collectives.index), ["fastest"])
        self.assertTrue(own.other_collectives.equals(built_in.other_collectives))
        again = consim.run(own.recommended, rule=rules.LocalSgd(2), set={"seed": 1001})
        self.assertEqual(again.evaluations.train_loss.iloc[-1], own.confirmation["values"].iloc[1][0])
        self.assertEqual(own.arms.rounds["phase-0-uncontrolled"], 0.5)

    def test_what_cannot_be_studied_is_refused_before_anything_runs(self):
        for arguments, says in (
            ({"rule": rules.AllReduce}, "takes only exact averages"),
            ({"program": print}, "a script has its own communication"),
            ({"axes": {"seed": [1, 2]}}, "use seeds="),
            ({"seeds": [1, 2, 3]}, "expected the number of seeds"),
            ({"fractions": [2]}, "^fractions: found 2"),
            ({"phases": []}, "is empty"),
            ({"ddp_learning_rate": 0.1, "optimizer": torch.optim.Adam}, "optimizer= sets its own learning rate"),
            ({"set": {"algorithm.kind": "swift"}}, "is asynchronous"),
        ):
            with self.subTest(says), self.assertRaisesRegex(consim.InputError, says):
                consim.study(QUADRATIC, output_dir="out", **arguments)
        with self.assertRaisesRegex(consim.InputError, "is a sweep, not a scenario"):
            consim.study("topology-study", output_dir="out")
        self.assertFalse(os.path.exists("out"))


if __name__ == "__main__":
    unittest.main()
