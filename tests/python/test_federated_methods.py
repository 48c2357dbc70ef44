"""The gallery's federated methods, against plain PyTorch loops that follow their papers."""

import ast
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import types
import unittest

import torch
import torch.nn.functional as F
from federation import COHORTS, MODEL, RATE, SIZES, assert_state, batches_of, mean, run, trained, vector, with_vector

import consim

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "docs" / "gallery" / "federated_methods.py"
TREE = ast.parse(SCRIPT.read_text(encoding="utf-8"))


def gallery_methods():
    """Runs the script's definitions, but not its experiment."""
    kinds = (ast.Import, ast.ImportFrom, ast.ClassDef, ast.FunctionDef)
    module = sys.modules[SCRIPT.stem] = types.ModuleType(SCRIPT.stem)
    module.__file__ = str(SCRIPT)
    exec(compile(ast.Module([one for one in TREE.body if isinstance(one, kinds)], []), SCRIPT, "exec"), vars(module))
    return module.methods(MODEL)


METHODS = gallery_methods()


def rounds(batches):
    return [{client: batches[number, client] for client in cohort} for number, cohort in enumerate(COHORTS)]


def fednova(batches):
    """Wang et al., 2020, equation 8, for plain SGD."""
    x = vector(MODEL)
    for data in rounds(batches):
        normalized = {i: (x - vector(trained(with_vector(MODEL, x), own))) / len(own) for i, own in data.items()}
        x = x - mean({i: len(own) for i, own in data.items()}) * mean(normalized)
    return with_vector(MODEL, x).state_dict(), {}


def fedadam(batches):
    """Reddi et al., 2021, algorithm 2, with v starting at 0."""
    x, m, v = vector(MODEL), 0, 0
    for data in rounds(batches):
        delta = mean({i: vector(trained(with_vector(MODEL, x), own)) - x for i, own in data.items()})
        m, v = 0.9 * m + 0.1 * delta, 0.99 * v + 0.01 * delta**2
        x = x + 0.03 * m / (v.sqrt() + 1e-3)
    return with_vector(MODEL, x).state_dict(), {}


def scaffold(batches):
    """Karimireddy et al., 2020, algorithm 1 with option II."""
    x = vector(MODEL)
    controls = [torch.zeros_like(x) for _ in SIZES]
    for data in rounds(batches):
        c, models = sum(controls) / len(SIZES), {}
        for i, own in data.items():
            y = x
            for inputs, targets in own:
                model = with_vector(MODEL, y)
                parts = torch.autograd.grad(F.cross_entropy(model(inputs), targets), [*model.parameters()])
                y = y - RATE * (torch.cat([one.flatten() for one in parts]) - controls[i] + c)
            models[i], controls[i] = y, controls[i] - c + (x - y) / (len(own) * RATE)
        x = mean(models)
    return with_vector(MODEL, x).state_dict(), {}


def moon(batches):
    """Li et al., 2021, algorithm 1."""
    server, previous = MODEL, dict.fromkeys(range(len(SIZES)), MODEL)
    for data in rounds(batches):
        for i, own in data.items():

            def loss(model, x, y, others=(server, previous[i])):
                z = model[0](x)
                positive, negative = ((F.cosine_similarity(z, one[0](x).detach()) / 0.5).exp() for one in others)
                return F.cross_entropy(model[1](z), y) - (positive / (positive + negative)).log().mean()

            previous[i] = trained(server, own, loss)
        server = with_vector(MODEL, mean({i: vector(previous[i]) for i in data}))
    state = {**server[0].state_dict(prefix="body."), **server[1].state_dict(prefix="head.")}
    return state, {i: one[0].state_dict(prefix="previous.") for i, one in previous.items()}


def ditto(batches):
    """Li et al., 2021, algorithm 2."""
    server, personal = MODEL, dict.fromkeys(range(len(SIZES)), MODEL)
    for data in rounds(batches):

        def loss(model, x, y, w=vector(server)):  # noqa: B008
            return (
                F.cross_entropy(model(x), y)
                + 0.05 * (torch.cat([*map(torch.flatten, model.parameters())]) - w).square().sum()
            )

        personal.update({i: trained(personal[i], own, loss) for i, own in data.items()})
        server = with_vector(MODEL, mean({i: vector(trained(server, own)) for i, own in data.items()}))
    return server.state_dict(prefix="shared."), {i: one.state_dict(prefix="personal.") for i, one in personal.items()}


LOOPS = {"FedNova": fednova, "FedAdam": fedadam, "SCAFFOLD": scaffold, "MOON": moon, "Ditto": ditto}
KEYS = {"output.models": "all", "run.checkpoint_every_steps": 28}  # within a round, whose clients have trained before


class Kill(consim.Callback):
    def on_step(self, row):
        if row["step"] == 38:
            os.kill(os.getpid(), signal.SIGKILL)


class Methods(unittest.TestCase):
    def assert_loop(self, result, name, batches):
        server, clients = LOOPS[name](batches)
        assert_state(result.state_dict(), server)
        for client, state in clients.items():
            assert_state(result.state_dict(client=client), state)

    def test_each_has_at_most_25_lines(self):
        for one in TREE.body:
            if isinstance(one, ast.ClassDef):
                self.assertLessEqual(one.end_lineno - one.lineno + 1, 25, one.name)

    def test_each_equals_its_loop_without_a_note_for_any_workers(self):
        batches = batches_of()
        for name in LOOPS:
            with self.subTest(name):
                result = run(KEYS, **METHODS[name])
                self.assert_loop(result, name, batches)
                self.assertEqual([one for one in result.notes if "collective" not in one], [])
                for workers in ({"threads": 3}, {"threads": None, "processes": 2}):
                    other = run(KEYS, **METHODS[name], **workers)
                    self.assertEqual(other.summary["trajectory_hash"], result.summary["trajectory_hash"])

    def test_each_resumes_bitwise_after_it_was_killed(self):
        batches = batches_of()
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([sys.executable, __file__, folder], check=True)
            for name in LOOPS:
                with self.subTest(name):
                    output, seen = os.path.join(folder, f"{name}.h5"), Seen()
                    self.assertEqual(consim.open_result(output).status, "killed")
                    result = run(KEYS, **METHODS[name], output=output, resume=True, callbacks=[seen], version="1")
                    self.assertEqual(seen.steps[0], 29)
                    self.assert_loop(result, name, batches)
                    whole = run(KEYS, **METHODS[name])
                    self.assertEqual(result.summary["trajectory_hash"], whole.summary["trajectory_hash"])


class Seen(consim.Callback):
    def __init__(self):
        self.steps = []

    def on_step(self, row):
        self.steps.append(row["step"])


if __name__ == "__main__":  # a fork for each method, so that PyTorch is imported once
    for name in LOOPS:
        if os.fork() == 0:
            run(KEYS, **METHODS[name], output=os.path.join(sys.argv[1], f"{name}.h5"), callbacks=[Kill()], version="1")
            os._exit(1)
        assert os.waitstatus_to_exitcode(os.wait()[1]) == -signal.SIGKILL
