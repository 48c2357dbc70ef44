"""Nodes that share a call of the model train as they do one by one, whatever the model does."""

import unittest
from unittest import mock

import idioms
import reference
import torch
from torch import nn

from consim._backend import choice
from consim._backend.vectorized import Vectorized

SETUP = reference.Setup(nodes=16, optimizer="momentum")


class Tokens(nn.Embedding):
    def forward(self, x):
        return x + super().forward((x.detach().abs() * 4).long().clamp(max=3)).mean(1)


class LateConstraint(nn.Linear):
    """The bound has no effect on the initial parameters."""

    def forward(self, x):
        self.bias.data.clamp_(-0.004, 0.004)
        return super().forward(x)


class Alias(nn.Linear):
    """Reads a parameter through a list, with an effect too small for the trial step's tolerance."""

    def forward(self, x):
        return super().forward(x) + 1e-6 * self.listed[0].detach()


class Selective(nn.Linear):
    def forward(self, x):
        trained = [one for one in self.parameters() if one.requires_grad and isinstance(one, nn.Parameter)]
        return super().forward(x) * len(trained)


class Guarded(nn.Module):
    def forward(self, x):
        try:
            return x / 2 if x.max() > 0.9 else x
        except RuntimeError:
            return x


class Hooked(nn.Module):
    def forward(self, x):
        if x.requires_grad:
            x.grad_fn.register_prehook(lambda gradients: (gradients[0] / gradients[0].norm().clamp(min=0.5),))
        return x


def with_layer(kind, *arguments):
    case = idioms.build()
    torch.manual_seed(0)
    case.model[0].append(layer := kind(*arguments))
    if kind is Alias:
        layer.listed = [layer.bias]
    if kind is LateConstraint:
        nn.init.zeros_(layer.bias)
    return case


@unittest.skipUnless(choice.IS_AVAILABLE, "needs PyTorch 2.6")
class SharedCalls(unittest.TestCase):
    def compare(self, make, setup=SETUP, **options):
        """Returns whether nodes shared calls."""
        with mock.patch.object(Vectorized, "__call__", autospec=True, side_effect=Vectorized.__call__) as call:
            found = reference.simulate(make(), setup, threads=1, **options)
        expected = reference.simulate(make(), setup, threads=1, **{**options, "backend": "host"})
        # Batched kernels sum in another order, and the errors of three steps in float32 add up.
        torch.testing.assert_close(dict(found.state_dict()), dict(expected.state_dict()), rtol=1e-4, atol=1e-5)
        self.assertNotIn("were computed one by one", " ".join(found.notes))
        return call.call_count == 1 + setup.steps  # with the trial

    def test_all_idioms(self):
        shared = set()
        for name in idioms.IDIOMS:
            with self.subTest(name):
                if self.compare(lambda name=name: idioms.build(name), reference.Setup(), backend="device"):
                    shared.add(name)
        self.assertLessEqual({"tied_weights", "unused_parameter", "infinite_mask"}, shared)

    def test_what_vmap_would_treat_differently(self):
        self.assertTrue(self.compare(lambda: with_layer(Tokens, 4, 8, 0)))
        self.assertTrue(self.compare(lambda: with_layer(Selective, 8, 8)))
        self.assertTrue(self.compare(lambda: with_layer(nn.BatchNorm1d, 8)))
        self.assertFalse(self.compare(lambda: with_layer(LateConstraint, 8, 8)))
        self.assertFalse(self.compare(lambda: with_layer(Alias, 8, 8)))
        self.assertFalse(self.compare(lambda: with_layer(Guarded)))
        self.assertFalse(self.compare(lambda: with_layer(Hooked)))

    def test_an_error_that_the_loss_catches_affects_only_its_node(self):
        def loss(outputs, targets):
            try:
                return nn.functional.cross_entropy(outputs, targets)
            except (IndexError, RuntimeError):
                return outputs.square().mean()

        case = idioms.build()
        case.loss, case.targets[61], test = loss, 3, (case.inputs[:4], case.targets[:4])
        found, expected = (reference.simulate(case, SETUP, test=test, backend=one) for one in ("auto", "host"))
        self.assertIn("were computed one by one", " ".join(found.notes))
        torch.testing.assert_close(found.state_dict(), expected.state_dict())

    def test_an_empty_parameter_is_ignored(self):
        case = idioms.build()
        case.model.marker = nn.Parameter(torch.empty(0))
        self.assertTrue(self.compare(lambda: case))
        case.model.load_state_dict(reference.simulate(case, SETUP).state_dict())

    def test_an_invalid_token_does_not_read_another_nodes_embedding(self):
        case = idioms.build()
        case.model[0], case.inputs = nn.Embedding(4, 8), torch.arange(64) % 4
        test = case.inputs[:4].clone(), case.targets[:4]
        case.inputs[61] = 4
        with self.assertRaises(IndexError):
            reference.simulate(case, SETUP, test=test)

    def test_results_depend_on_neither_threads_nor_timing(self):
        case = with_layer(nn.BatchNorm1d, 8)
        slow = {"cluster.step_time": [f"{1 + node % 5} ms" for node in range(16)], "run.checkpoint_every_steps": 1}
        first, *others = (
            reference.simulate(case, SETUP, **{**options, "set": {"output.models": "all", **options.get("set", {})}})
            for options in ({"threads": 1}, {"threads": 3}, {"processes": 2}, {"set": slow})
        )
        for other in others:
            torch.testing.assert_close(other.state_dict(5), first.state_dict(5), rtol=0, atol=0)
        self.assertEqual(first.notes, [])
        self.assertRegex(others[0].notes[0], "^threads has no effect")

    def test_one_argument_turns_them_off(self):
        self.assertFalse(self.compare(idioms.build, kernels=False))


if __name__ == "__main__":
    unittest.main()
