"""Rules with tensor code: Outbox.call, receive_all, declared sizes, fragments and delays."""

import traceback
import unittest
import warnings

import torch
from interruption import resumed
from torch import nn
from torch.nn import functional as F

import consim

torch.manual_seed(0)
X, Y = torch.randn(64, 8), torch.arange(64) % 3
MODEL = nn.Sequential(nn.Linear(8, 5), nn.Tanh(), nn.Linear(5, 3))
TASK = {"model": MODEL, "loss": F.cross_entropy, "train": (X, Y), "test": (X, Y)}
SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "cluster": {"step_time": ["1 ms", "1 ms", "1 ms", "9 ms"]},  # calls of the fast nodes are pending at a checkpoint
    "workload": {"batch_size": 4},
    "run": {"steps": 8, "evaluate_every_epochs": 0, "evaluate_local_models": "never"},
}


def run(rule, **arguments):
    return consim.run(SCENARIO, **{**TASK, "threads": 1, **arguments}, rule=rule)


def adapting(hook, **attributes):
    return type("Custom", (consim.Rule,), {"adapt": hook, **attributes})


class Momentum(consim.Rule):
    """D-SGD with momentum, written in tensor code only."""

    variables = ("velocity",)

    def adapt(self, step, out):
        def update(step, gradient, velocity, x):
            for name in x:
                x[name] -= step.learning_rate * velocity[name].mul_(0.9).add_(gradient[name])

        out.call(update, reads=[self.gradient], writes=[self.velocity, self.x], by_name=True)

    def receive_all(self, step, messages, out):
        def mean(step, left, right, x):
            x.add_(left).add_(right).div_(3)

        out.call(mean, reads=[message.term(self.x) for message in messages], writes=[self.x])


class Noisy(consim.Rule):
    period = 4

    def __init__(self):
        self.seen = None

    def exchanges(self, first, periodic):
        return [consim.Exchange()] if periodic else []

    def shake(self, step, x):
        noise = torch.randn_like(x)
        if self.seen is not None:
            self.seen.append(noise)
        x.add_(noise, alpha=0.01)

    def adapt(self, step, out):
        out.apply()
        for _ in range(2):
            out.call(self.shake, writes=[self.x])


class Streaming(consim.Rule):
    """Streaming DiLoCo with two fragments and a delay of one step."""

    variables, period = ("anchor", "moved", "velocity"), 2

    def exchanges(self, first, periodic):
        start = [consim.Exchange(order="combine_then_compute", exact=True)] if first else []
        return start + ([consim.Exchange([self.moved], exact=True, fragments=2, delay=1)] if periodic else [])

    def adapt(self, step, out):
        out.apply()
        if step.periodic:
            out.zero(self.moved)
            out.combine(self.moved, self.anchor, (self.x, -1), fragment=(step.number // 2 % 2, 2))

    def mixed(self, step, exchange, out):
        if step.first:
            return out.combine(self.anchor, self.x)
        fragment = step.number // 2 % 2, 2
        out.combine(self.velocity, (self.velocity, 0.9), self.moved, fragment=fragment)
        out.combine(self.anchor, self.anchor, (self.moved, -0.5), (self.velocity, -0.5 * 0.9), fragment=fragment)
        out.combine(self.x, (self.x, 0.5), (self.anchor, 0.5), fragment=fragment)


class Calls(unittest.TestCase):
    def test_tensor_code_equals_the_built_in_algorithm(self):
        quadratic = {"model": None, "loss": None, "train": None, "test": None}
        for arguments, keys in (({}, {}), (quadratic, {"workload": {"dataset": "quadratic", "dimension": 6}})):
            found = run(Momentum, **arguments, set=keys)
            expected = run(None, **arguments, set={**keys, "optimizer.momentum": 0.9})
            for column in ("train_loss", "consensus_distance", "theta", "bytes_sent"):
                # Float32 rounding, which the small distances between the nodes amplify.
                torch.testing.assert_close(
                    *(one.steps[column].tolist() for one in (found, expected)), rtol=1e-4, atol=0
                )

    def test_each_call_has_its_own_noise_and_may_keep_its_tensors(self):
        rule = Noisy()
        rule.seen = []
        with self.assertWarnsRegex(UserWarning, "its hooks change self.seen"):
            run(rule)
        self.assertEqual(len({float(noise[0]) for noise in rule.seen}), 4 * 8 * 2)

    def test_workers_resuming_and_a_scratch_folder_change_no_bit(self):
        for rule in (Noisy, Momentum, Streaming):
            results = [run(rule), run(rule, threads=3), run(rule, threads=None, processes=2)]
            results.append(resumed(self, SCENARIO, **TASK, rule=rule))
            results.append(run(rule, set={"run.scratch": str(results[-1].path.parent)}))
            self.assertEqual(len({one.summary["trajectory_hash"] for one in results}), 1, rule)

    def test_checkpoints_change_no_metric_while_nodes_are_far_ahead(self):
        class Rare(Noisy):
            period = 16

        model = nn.Sequential(nn.Linear(8, 20_000), nn.Linear(20_000, 3))  # too large to retain for many steps
        keys = {"run.steps": 16, "run.evaluate_every_steps": 2, "optimizer.learning_rate": 1e-5}
        results = [run(Rare, model=model, set={**keys, "run.checkpoint_every_steps": steps}) for steps in (3, 99)]
        self.assertTrue(results[0].dataset("node_evaluations").equals(results[1].dataset("node_evaluations")))

    def test_processes_start_while_a_call_draws_random_numbers(self):
        def draw(step, x):
            x.add_(torch.randn(3_000_000)[: len(x)], alpha=0.01)

        rule = type("Early", (consim.Rule,), {"prepare": lambda self, step, out: out.call(draw, writes=[self.x])})
        self.assertEqual(run(rule, threads=None, processes=3, set={"run.steps": 2}).status, "complete")

    def test_a_traceback_holds_no_view_of_freed_memory(self):
        rule = adapting(lambda self, step, out: out.call(lambda step, x: 1 / 0, writes=[self.x]))
        try:
            run(rule)
        except ZeroDivisionError as error:
            frames = {frame.f_code.co_name: frame.f_locals for frame, _ in traceback.walk_tb(error.__traceback__)}
        self.assertTrue(torch.equal(frames["_run"]["inputs"][0], frames["<lambda>"]["x"]))  # a view, and its copy

    def test_rules_that_misuse_the_gradient_or_messages_are_rejected(self):
        def late(self, step, out):
            out.apply()
            out.call(print, [self.gradient], [self.x])

        def unsent(self, step, messages, out):
            out.combine(self.x, messages[0].term(self.other))

        exact = {"exchanges": lambda *_: [consim.Exchange(exact=True)]}
        for text, members in {
            "when there is none": {"adapt": late},
            "would overwrite the gradient": {"exchanges": lambda self, *_: [consim.Exchange([self.gradient])]},
            "that its message carries": {"receive_all": unsent, "variables": ("other",)},
            "is never called": {"receive_all": unsent, **exact},
        }.items():
            with self.subTest(text), self.assertRaisesRegex(ValueError, text):
                run(type("Wrong", (consim.Rule,), members))

    def test_fragments_and_delays_are_those_of_streaming_diloco(self):
        algorithm = {"kind": "streaming_diloco", "period": 2, "fragments": 2, "delay": 1}
        algorithm.update(outer_learning_rate=0.5, outer_momentum=0.9)
        found, expected = run(Streaming), run(None, set={"algorithm": algorithm})
        torch.testing.assert_close(found.state_dict(), expected.state_dict(), rtol=0, atol=0)
        self.assertTrue(found.steps.equals(expected.steps))

    def test_a_message_has_the_declared_size(self):
        def sent(**declared):
            rule = adapting(
                lambda self, step, out: out.apply(),
                variables={"part": {"kind": "declared", **declared}},
                exchanges=lambda self, first, periodic: [consim.Exchange([self.part])],
            )
            return run(rule).steps.bytes_sent.iloc[-1] / (4 * 2 * 8)

        self.assertEqual(sent(ratio=0.25, bytes=10), 63 + 10)
        self.assertEqual(sent(include=["*.weight"], exclude=["2.*"]), 4 * 40)
        with self.assertRaisesRegex(consim.InputError, 'the pattern "bn.*" matches no parameter'):
            sent(exclude=["bn.*"])

    def test_assigning_to_an_argument_gets_a_warning(self):
        def assign(step, gradient, x):
            x = x - gradient

        def sometimes(step, gradient, x):
            if step.number % 2:
                x -= 0.1 * gradient

        def calling(function):
            return adapting(lambda self, step, out: out.call(function, [self.gradient], [self.x]))

        with warnings.catch_warnings():
            warnings.simplefilter("error", UserWarning)
            run(calling(sometimes))
            with self.assertRaisesRegex(consim.InputError, r"assigns to x, .* use x.copy_"):
                run(calling(assign))

    def test_mistakes_are_rejected_with_the_cause(self):
        def replace(step, gradient, x):
            x["0.bias"] = torch.zeros(5)

        for text, function, by_name in [
            (r"changes reads\[0\]", lambda step, gradient, x: gradient.data.zero_()[0].item(), False),
            ("returns a tensor", lambda step, gradient, x: x - gradient, False),
            ("replaces a tensor", replace, True),
        ]:

            def adapt(self, step, out, function=function, by_name=by_name):
                out.call(function, [self.gradient], [self.x], by_name)

            with self.subTest(text), self.assertRaisesRegex(consim.InputError, text):
                run(adapting(adapt))
        for text, hook in {
            "read-only": lambda self, step, out: out.call(print, writes=[self.gradient]),
            "lists of variables": lambda self, step, out: out.call(print, writes=self.x),
            "writes is empty": lambda self, step, out: out.call(print, reads=[self.x]),
            "missing 1 required": lambda self, step, out: out.call(lambda step, a, b: None, writes=[self.x]),
            "fragment must be": lambda self, step, out: out.combine(self.x, self.x, fragment=(2, 2)),
        }.items():
            with self.subTest(text), self.assertRaisesRegex((TypeError, ValueError), text):
                run(adapting(hook))
        with self.assertRaisesRegex(consim.InputError, "expected exact=True"):
            run(type("Late", (consim.Rule,), {"exchanges": lambda *_: [consim.Exchange(delay=1)]}))


if __name__ == "__main__":
    unittest.main()
