"""Custom models beyond plain D-SGD: resuming, other algorithms, the caller's settings, and what is rejected."""

import functools
import itertools
import os
import pathlib
import signal
import tempfile
import unittest
from unittest import mock

import idioms
import numpy
import reference
import torch
from environment import current
from idioms import Linear
from reference import Setup, simulate
from torch import nn
from torch.nn import functional as F

import consim
from consim._gradients import worker
from consim._state import frozen

TOLERANCE = 2e-5  # as in test_reference.py


def with_layer(kind, *names):
    case = idioms.build(*names)
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(1)
        case.model[0].append(kind())
    return case


class Training(unittest.TestCase):
    def test_a_resumed_run_has_the_state_of_all_nodes(self):
        """The state includes what only a late step revealed, and how often a parameter was idle."""
        names = ["target_network", "late_dropout", "stateful", "layer_drop", "max_norm", "loss_with_parameters"]
        setup, gradient = Setup(steps=40, optimizer="adamw"), worker.Worker.gradient

        def interrupting(self, arrays, seed, samples, place, wanted):
            if place == (0, 10):
                os.kill(os.getpid(), signal.SIGINT)
            return gradient(self, arrays, seed, samples, place, wanted)

        whole = simulate(idioms.build(*names), setup, threads=1)
        with tempfile.TemporaryDirectory() as folder:
            how = {"output": pathlib.Path(folder, "run.h5"), "threads": 1}
            with mock.patch.object(worker.Worker, "gradient", interrupting), self.assertRaises(KeyboardInterrupt):
                simulate(idioms.build(*names), setup, **how)
            self.assertLess(consim.open_result(how["output"]).steps.step.max(), 40)
            resumed = simulate(idioms.build(*names), setup, resume=True, **how)
            self.assertEqual(resumed.notes, [])
        self.assertEqual(resumed.summary["trajectory_hash"], whole.summary["trajectory_hash"])

    def test_a_rule_that_reads_the_gradient_trains_alike(self):
        """The engine then takes the gradient and the update separately."""

        class Reading(consim.Rule):
            variables = ("last",)

            def adapt(self, step, out):
                out.combine(self.last, (self.gradient, 2))
                out.apply()

        for optimizer in ("momentum", "adamw"):
            cases = (idioms.build("max_norm", "layer_drop", "unused_parameter") for _ in range(2))
            setup = Setup(steps=6, optimizer=optimizer)
            plain, reading = (simulate(case, setup, rule=rule) for case, rule in zip(cases, (None, Reading)))
            torch.testing.assert_close(reading.state_dict(), plain.state_dict())

    def test_no_algorithm_decays_an_unused_parameter_or_erases_frozen_statistics(self):
        for algorithm in ({"kind": "gradient_tracking"}, {"kind": "diloco", "period": 2}, {"kind": "allreduce"}):
            case = idioms.build("unused_parameter", "frozen_batch_norm", "cumulative_batch_norm")
            keys = {"algorithm": algorithm, "run.train_samples_evaluated": 64}
            found = simulate(case, Setup(steps=4, optimizer="adamw"), set=keys).state_dict()
            for name in ("0.2.idle", "0.3.running_mean"):
                torch.testing.assert_close(found[name], case.model.state_dict()[name])

    def test_averaged_gradients_keep_nodes_equal_although_they_use_different_layers(self):
        keys = {"algorithm": {"kind": "allreduce", "average": "gradients"}}
        result = simulate(idioms.build("layer_drop"), Setup(steps=8, optimizer="adamw"), set=keys)
        self.assertEqual(result.steps.consensus_distance.max(), 0)

    def test_recomputed_statistics_are_those_of_the_training_samples(self):
        case = idioms.build("cumulative_batch_norm")
        keys = {"run.batch_norm_statistics": "recompute", "run.train_samples_evaluated": 64}
        case.model.load_state_dict(simulate(case, Setup(), set=keys).state_dict())
        torch.testing.assert_close(case.model[0][2].running_mean, case.model[0][:2](case.inputs).mean(0))

    def test_recomputed_statistics_include_the_augmentation(self):
        scenario = {
            "topology": {"family": "ring", "nodes": 3},
            "workload": {"augment": True},
            "run": {"steps": 1, "batch_norm_statistics": "recompute"},
        }
        model = nn.Sequential(nn.BatchNorm2d(1), nn.Flatten(), nn.Linear(144, 2))
        data = torch.ones(1000, 1, 12, 12), torch.arange(1000) % 2
        result = consim.run(scenario, model=model, loss=F.cross_entropy, train=data, test=data)
        # A shift of -4 to 4 pixels zeroes 20/9 of the 12 rows on average, and as many columns. An image's mean has a
        # standard deviation of 0.13, so the tolerance is four standard errors.
        self.assertAlmostEqual(result.state_dict()["0.running_mean"].item(), (1 - 20 / 9 / 12) ** 2, delta=0.016)

    def test_control_measures_noise_on_half_of_a_batch_if_the_model_computes_the_loss(self):
        class WithLoss(nn.Sequential):
            def forward(self, x):
                logits = super().forward(x)
                return logits, F.cross_entropy(logits, x[:, :3].argmax(1))

        plain, own = idioms.build(), idioms.build()
        own.model, own.loss = WithLoss(*own.model), lambda outputs, _: outputs[1]
        keys = {"algorithm.control": {"kind": "target", "distance": 0.01}}
        expected, found = (simulate(case, Setup(steps=8), set=keys).steps for case in (plain, own))
        (column,) = [name for name in expected if "noise" in name]
        self.assertGreater(expected[column].max(), 0)
        numpy.testing.assert_allclose(found[column], expected[column], rtol=1e-4)  # a difference of float32 gradients

    @current
    def test_sharpness_of_fused_attention_is_that_of_the_formula(self):
        class Attention(Linear):
            def forward(self, x):
                q = super().forward(x).view(-1, 1, 2, 4)
                fused = F.scaled_dot_product_attention
                return (fused(q, q, q) if self.is_fused else (q @ q.mT / 2).softmax(-1) @ q).flatten(1)

        found = []
        for Attention.is_fused in (True, False):
            result = simulate(with_layer(Attention), Setup(), set={"run.sharpness": True, "run.gradient_samples": 8})
            found.append(result.evaluations.hessian_trace.iloc[-1])
        self.assertAlmostEqual(*found, delta=1e-4 * abs(found[1]))  # float32 products, with the same probes

    def test_autocast_around_the_run_is_that_of_the_forward_pass(self):
        def make():
            case = idioms.build()
            case.model.forward = torch.autocast("cpu", torch.bfloat16)(case.model.forward)
            case.loss = lambda outputs, targets: F.cross_entropy(outputs.float(), targets)
            return case

        setup = Setup(steps=5)
        expected, plain = simulate(make(), setup), idioms.build()
        plain.loss = make().loss
        by_key = simulate(plain, setup, set={"workload.precision": "bfloat16"})
        with torch.autocast("cpu", torch.bfloat16):
            around = [simulate(plain, setup, threads=threads) for threads in (1, 2)]
        self.assertEqual(len({one.summary["trajectory_hash"] for one in (expected, by_key, *around)}), 1)
        self.assertNotEqual(expected.summary["trajectory_hash"], simulate(plain, setup).summary["trajectory_hash"])

    def test_the_callers_gradient_mode_makes_no_difference(self):
        hashes, cases = set(), [idioms.build("cumulative_batch_norm") for _ in range(3)]
        for mode, case in zip((torch.enable_grad, torch.no_grad, torch.inference_mode), cases):
            with mode():
                hashes.add(simulate(case, Setup(), threads=1).summary["trajectory_hash"])
        self.assertEqual(len(hashes), 1)

    def test_generators_of_the_model_and_of_its_code_follow_the_seed(self):
        shared = numpy.random.default_rng()

        class Noisy(nn.Module):
            def __init__(self):
                super().__init__()
                self.generator = torch.Generator()

            def forward(self, x):
                return x * shared.uniform(0.5, 1) + torch.randn(x.shape, generator=self.generator)

        before = shared.bit_generator.state
        runs = [simulate(with_layer(Noisy), Setup(), **own) for own in ({"threads": 1}, {"processes": 2})]
        self.assertEqual(*(one.summary["trajectory_hash"] for one in runs))
        self.assertEqual(shared.bit_generator.state, before)

    def test_a_memory_that_matters_only_after_a_warm_up_is_kept(self):
        class Late(nn.Module):
            steps, previous = 0, None

            def forward(self, x):
                self.steps += 1
                y = x + self.previous if self.steps > 20 and self.previous is not None else x
                self.previous = x.detach().mean(0)
                return y

        reference.compare(functools.partial(with_layer, Late), Setup(steps=34), TOLERANCE, workers=[{"threads": 2}])

    def test_a_write_to_one_row_of_a_large_tensor_is_found(self):
        class Table(nn.Module):
            def __init__(self):
                super().__init__()
                self.table, self.steps = nn.Parameter(torch.zeros(4096, 8), requires_grad=False), 0

            def forward(self, x):
                self.steps += 1
                if self.steps == 4:
                    self.table.data[-1] = x.detach()[0]
                return x + self.table[-1]

        for is_mapped, names in itertools.product({frozen._can_see_writes(), False}, ([], ["penalty_in_loss"])):
            with mock.patch.object(frozen, "_can_see_writes", return_value=is_mapped):
                reference.compare(functools.partial(with_layer, Table, *names), Setup(steps=6), TOLERANCE)

    def test_a_model_may_call_autograd_in_an_evaluation(self):
        class Derivative(Linear):
            def forward(self, x):
                x = x if x.requires_grad else x.requires_grad_()
                return torch.autograd.grad(super().forward(x).sum(), x, create_graph=True)[0] * x

        result, (case, *_) = reference.compare(functools.partial(with_layer, Derivative), Setup(), TOLERANCE)
        case.model.load_state_dict(result.state_dict())
        loss = case.loss(case.model(case.inputs), case.targets).item()
        self.assertAlmostEqual(result.evaluations.test_loss.iloc[-1], loss, delta=TOLERANCE)

    def test_a_borrowed_model_is_returned_after_an_error(self):
        class Failing(nn.BatchNorm1d):
            def forward(self, x):
                if self.num_batches_tracked == 2:
                    raise RuntimeError("out of ideas")
                return super().forward(x)

        case = with_layer(lambda: Failing(8), "penalty_in_loss", "ema_teacher")
        case.model.eval()
        before = {name: (one.data_ptr(), one.tolist()) for name, one in case.model.state_dict().items()}
        with self.assertRaisesRegex(RuntimeError, "out of ideas"):
            simulate(case, Setup(), threads=1)
        after = {name: (one.data_ptr(), one.tolist()) for name, one in case.model.state_dict().items()}
        self.assertEqual((after, any(one.training for one in case.model.modules())), (before, False))


class Messages(unittest.TestCase):
    def assert_rejected(self, case, text, **options):
        with self.assertRaisesRegex(consim.InputError, text):
            simulate(case, Setup(steps=6), **options)

    def assert_noted(self, case, text, **options):
        self.assertRegex("\n".join(simulate(case, Setup(), **options).notes), text)

    def test_a_parameter_outside_the_model_and_the_loss_is_named(self):
        case, head = idioms.build(), nn.Linear(3, 3)
        case.loss = lambda outputs, targets: F.cross_entropy(head(outputs), targets)
        self.assert_rejected(case, r"the gradient reaches head\.(weight|bias), .* make it an attribute")
        head.eval()
        self.assert_noted(case, "head is in evaluation mode, so its parameters aren't trained")
        head.requires_grad_(False)
        self.assertEqual(simulate(case, Setup()).notes, [])

    def test_a_counter_outside_the_model_is_rejected_or_noted(self):
        case, calls = idioms.build(), 0

        def annealed(outputs, targets, rate):
            nonlocal calls
            calls += 1
            return F.cross_entropy(outputs, targets) * (1 + rate * calls)

        case.loss = functools.partial(annealed, rate=0.01)
        self.assert_rejected(case, "the loss depends on calls, .* make it an attribute")
        case.loss = functools.partial(annealed, rate=0)
        self.assert_noted(case, "a step changes calls, which is outside the model")

    def test_what_no_optimizer_would_train_is_named(self):
        class Replacing(Linear):
            def forward(self, x):
                self.bias = nn.Parameter(self.bias.detach() + 1)
                return super().forward(x)

        class Unfreezing(Linear):
            steps = 0

            def forward(self, x):
                self.steps += 1
                self.bias.requires_grad_(self.steps > 3)
                return super().forward(x)

        class Unregistered(nn.Module):
            def __init__(self):
                super().__init__()
                self.layers = [Linear()]

            def forward(self, x):
                return self.layers[0](x)

        class Growing(nn.Module):
            def forward(self, x):
                if not hasattr(self, "late"):
                    self.late = Linear()
                return self.late(x)

        self.assert_rejected(with_layer(Growing), r"0\.2\.late.* was created during training")
        self.assert_rejected(with_layer(Replacing), r"replaces or resizes the parameter 0\.2\.bias")
        case = with_layer(Unfreezing)
        case.model[0][2].bias.requires_grad_(False)
        self.assert_rejected(case, r"unfreezes 0\.2\.bias")
        self.assert_rejected(with_layer(Unregistered), r"0\.2\.layers\.0\.weight gets a gradient but isn't trained")
        self.assert_rejected(with_layer(lambda: nn.LazyLinear(8)), "call the model once")

    def test_a_generator_that_steps_advance_is_rejected(self):
        class Scheduled(nn.Module):
            def __init__(self):
                super().__init__()
                self.steps = (step for step in itertools.count())

            def forward(self, x):
                return x if next(self.steps) < 1000 else 2 * x

        self.assert_rejected(with_layer(Scheduled), r"advances the iterator 0\.2\.steps")

    def test_parameters_in_the_same_memory_are_rejected(self):
        case = with_layer(Linear)
        case.model[0][2].weight.data = case.model[0][0].weight.data
        self.assert_rejected(case, "different parameters in the same memory")

    def test_a_loss_must_be_a_scalar(self):
        case = idioms.build()
        case.loss = functools.partial(F.cross_entropy, reduction="none")
        self.assert_rejected(case, r"loss: it returned a tensor of shape \[4\]")

    def test_a_trainable_part_in_evaluation_mode_is_noted(self):
        case = idioms.build("dropout")
        case.model[0].eval()
        self.assert_noted(case, "0 stays in evaluation mode")

    def test_a_rule_without_an_update_cannot_keep_a_changed_parameter(self):
        class Own(consim.Rule):
            def adapt(self, step, out):
                out.combine(self.x, self.x, (self.gradient, -0.1))

        self.assert_rejected(idioms.build("max_norm"), "its forward pass modifies trainable parameters", rule=Own)


if __name__ == "__main__":
    unittest.main()
