"""consim's CPU kernels in Python models, against PyTorch's operators in double precision."""

import contextlib
import copy
import itertools
import unittest
from unittest import mock

import torch
from environment import current
from torch import nn
from torch.nn import functional as F
from torch.utils.checkpoint import checkpoint

import consim
from consim import _engine, networks
from consim._gradients import kernels, plain_mlp

HAS_AVX2 = _engine.MlpKernel.find([1, 1], 0.0) is not None
SCENARIO = {"topology": {"family": "ring", "nodes": 3}, "workload": {"batch_size": 8}, "run": {"steps": 4}}


def derivatives(model, x, mode, twice=False):
    x = x.clone().requires_grad_()
    with mode:
        y = model(x)
    loss = y.sin().sum()
    if twice:
        loss = sum(one.square().sum() for one in torch.autograd.grad(loss, [x, *model.parameters()], create_graph=True))
    return [y, *torch.autograd.grad(loss, [x, *model.parameters()]), *model.buffers()]


class Checkpointed(nn.Sequential):
    def forward(self, x):
        return checkpoint(super().forward, x, use_reentrant=False)


@current
class Layers(unittest.TestCase):
    def test_values_layouts_and_two_derivatives_are_those_of_pytorch(self):
        torch.manual_seed(0)
        covered = [nn.Conv2d(16, 32, *one) for one in ((3, 1, 1), (5, 1, 0), (3, 2, 1), (1, 2, 0))]
        covered += [nn.BatchNorm2d(16, 0.1, 0.3), nn.BatchNorm2d(16, track_running_stats=False), nn.GroupNorm(4, 16)]
        covered += [nn.Linear(19, 870)]
        others = [nn.Conv2d(16, 16, 3, **one) for one in ({"groups": 2}, {"dilation": 2}, {"padding": "same"})]
        others += [nn.Conv2d(16, 16, (3, 1)), nn.BatchNorm2d(16).eval(), Checkpointed(nn.Conv2d(16, 16, 3))]
        layouts = torch.contiguous_format, torch.channels_last
        for layer, layout, twice in itertools.product(covered + others, layouts, (False, True)):
            with self.subTest(layer=layer, layout=layout, twice=twice):
                x = (torch.randn(8, 16, 17, 19) + 1).contiguous(memory_format=layout)
                for parameter in layer.parameters():
                    nn.init.normal_(parameter, std=0.2)
                expected = derivatives(copy.deepcopy(layer).double(), x.double(), contextlib.nullcontext(), twice)
                found = derivatives(layer, x, kernels.Kernels(), twice)
                for one, exact in zip(found, expected, strict=True):  # Winograd's method loses two of seven digits
                    self.assertLessEqual((one - exact).double().norm(), 1e-4 * exact.double().norm())
                self.assertEqual(found[0].stride(), layer(x).stride())
                if HAS_AVX2 and layout == torch.channels_last:
                    nodes = found[0].grad_fn, found[0].grad_fn.next_functions[0][0]
                    self.assertEqual(any(node.name().startswith("_") for node in nodes), layer in covered)

    def test_max_pooling_is_bitwise_that_of_pytorch_also_for_ties(self):
        x = torch.randn(8, 16, 17, 19, generator=torch.Generator().manual_seed(0)).relu()
        for pool in (nn.MaxPool2d(2), nn.MaxPool2d(3, 2, 1), nn.MaxPool2d((2, 3), 1, dilation=2, ceil_mode=True)):
            found, expected = (derivatives(pool, x, mode) for mode in (kernels.Kernels(), contextlib.nullcontext()))
            torch.testing.assert_close(found, expected, rtol=0, atol=0)
            self.assertEqual(found[0].stride(), expected[0].stride())
            self.assertNotEqual(found[0].grad_fn.name(), expected[0].grad_fn.name())

    def test_addmm_with_a_transposed_weight_is_that_of_pytorch(self):
        class Transposed(nn.Linear):  # as in Hugging Face's GPT-2
            def forward(self, x):
                return torch.addmm(self.bias, x, self.weight)

        torch.manual_seed(0)
        layer, x = Transposed(130, 130), torch.randn(300, 130)
        for twice in (False, True):
            expected = derivatives(copy.deepcopy(layer).double(), x.double(), contextlib.nullcontext(), twice)
            with mock.patch.object(kernels, "_call", wraps=kernels._call) as call:
                found = derivatives(layer, x, kernels.Kernels(), twice)
            for one, exact in zip(found, expected, strict=True):  # sums of up to 300 terms in float32
                self.assertLessEqual((one - exact).double().norm(), 1e-5 * exact.double().norm())
            self.assertEqual(call.called, HAS_AVX2)

    def test_residual_blocks_and_attention_are_those_of_pytorch(self):
        torch.manual_seed(0)
        images = torch.randn(8, 16, 16, 16).contiguous(memory_format=torch.channels_last)
        hooked = networks._Block(16, 16, 1, "batch")
        hooked.bn2.register_forward_hook(lambda module, inputs, y: 2 * y)
        blocks = networks._Block(16, 16, 1, "batch"), networks._Block(16, 32, 2, "batch"), hooked
        cases = [(block, images, twice) for block in blocks for twice in (False, True)]
        cases.append(
            (nn.TransformerEncoderLayer(128, 4, 8, 0, "gelu", batch_first=True), torch.randn(8, 32, 128), False)
        )
        for layer, x, twice in cases:
            with (
                self.subTest(layer=layer, twice=twice),
                mock.patch.object(kernels, "_call", wraps=kernels._call) as call,
            ):
                expected = derivatives(copy.deepcopy(layer).double(), x.double(), contextlib.nullcontext(), twice)
                for one, exact in zip(derivatives(layer, x, kernels.Kernels(), twice), expected, strict=True):
                    # Rounding may flip one of 32,768 ReLUs, which changes a gradient by about 1/180.
                    self.assertLessEqual((one - exact).double().norm(), 3e-2 * exact.double().norm())
                self.assertTrue(call.called or not HAS_AVX2)

    def test_blocks_that_are_too_small_for_the_kernels_are_bitwise_those_of_pytorch(self):
        torch.manual_seed(0)
        images = torch.randn(4, 16, 4, 4).contiguous(memory_format=torch.channels_last)
        changes = {
            "none": lambda block: None,
            "a hook on the shortcut": lambda block: block.shortcut.register_forward_hook(lambda _, x, y: 2 * y),
            "a longer shortcut": lambda block: block.shortcut.append(nn.Tanh()),
            "a cumulative average": lambda block: setattr(block.shortcut[1], "momentum", None),
            "another activation": lambda block: setattr(block, "relu", nn.ELU()),
            "evaluation mode": nn.Module.eval,
        }
        for name, change in changes.items():
            with self.subTest(name):
                change(block := networks._Block(16, 32, 2, "batch"))
                expected = derivatives(copy.deepcopy(block), images, contextlib.nullcontext())
                torch.testing.assert_close(derivatives(block, images, kernels.Kernels()), expected, rtol=0, atol=0)


class Runs(unittest.TestCase):
    def compare(self, model, loss=F.cross_entropy, label=0):
        """Returns whether the kernels were used."""
        data = torch.randn(48, 3, 12, 12), torch.tensor([label, 1, 2] * 16)
        task = {"model": model, "loss": loss, "train": data, "test": data}
        one, two = (consim.run(SCENARIO, **task, threads=threads) for threads in (1, 2))
        with mock.patch.object(plain_mlp.PlainMlp, "gradient", None), mock.patch.object(kernels, "Kernels", None):
            plain = consim.run(SCENARIO, **task, kernels=False)
        self.assertEqual(one.summary["trajectory_hash"], two.summary["trajectory_hash"])
        # Winograd's method loses two of float32's seven digits, and the errors of four steps add up.
        torch.testing.assert_close(one.state_dict(), plain.state_dict(), rtol=1e-4, atol=1e-5)
        return one.summary["trajectory_hash"] != plain.summary["trajectory_hash"]

    def test_only_plain_mlps_bypass_autograd(self):
        def mlp(activation=nn.ReLU):
            torch.manual_seed(0)
            return nn.Sequential(nn.Flatten(), nn.Linear(432, 7), activation(), nn.Linear(7, 3))

        self.assertEqual(self.compare(mlp()), HAS_AVX2)
        self.assertEqual(self.compare(mlp(), nn.CrossEntropyLoss(label_smoothing=0.2)), HAS_AVX2)
        self.compare(mlp(), label=-100)
        self.assertFalse(self.compare(mlp(), nn.CrossEntropyLoss(torch.tensor([1.0, 2.0, 3.0]))))
        hooked, scaled, frozen = mlp(), mlp(), mlp()
        hooked[2].register_forward_hook(lambda module, inputs, y: 2 * y)
        scaled[1].weight.register_hook(lambda gradient: 2 * gradient)
        frozen[1].bias.requires_grad_(False)
        for model in (hooked, scaled, frozen, mlp(nn.Tanh)):
            self.assertFalse(self.compare(model))

    @current
    def test_many_nodes_of_a_small_model_share_calls_instead(self):
        data = torch.randn(64, 64), torch.arange(64) % 3
        task = {"loss": F.cross_entropy, "train": data, "test": data}
        model = nn.Sequential(nn.Linear(64, 128), nn.GELU(), nn.Linear(128, 3))
        for nodes, uses_kernels in ((4, kernels._OUTRUNS_BLAS), (16, False)):
            keys = {"topology.nodes": nodes, "workload.batch_size": 4}
            with mock.patch.object(kernels, "_call", wraps=kernels._call) as call:
                with mock.patch("torch.vmap", wraps=torch.vmap) as vmap:
                    consim.run(SCENARIO, set=keys, model=model, **task)
            self.assertEqual((call.called, vmap.called), (uses_kernels, nodes == 16))

    @current
    def test_a_convolutional_model_trains_as_without_them(self):
        torch.manual_seed(0)
        layers = nn.Conv2d(3, 16, 3), nn.BatchNorm2d(16), nn.Tanh(), nn.Conv2d(16, 16, 3), nn.AvgPool2d(8), nn.Flatten()
        self.assertEqual(self.compare(nn.Sequential(*layers)), HAS_AVX2)

    @current
    def test_a_model_that_depends_on_exact_zeros_keeps_pytorch(self):
        class Sign(nn.Module):
            def forward(self, x):
                return x.sign()

        torch.manual_seed(0)
        binary = nn.Conv2d(16, 16, 3, bias=False).requires_grad_(False)
        binary.weight.sign_()
        layers = nn.Conv2d(3, 16, 3), Sign(), binary, Sign(), nn.Flatten(), nn.Linear(1024, 3)
        self.assertFalse(self.compare(nn.Sequential(*layers)))

    def test_the_built_in_mlp_trains_as_without_them(self):
        keys = {"workload.dataset": "digits", "workload.model": "mlp", "workload.augment": True}
        fast, plain = (consim.run(SCENARIO, set=keys, kernels=flag).steps for flag in (True, False))
        for column in ("train_loss", "gradient_norm"):  # the kernel sums in another order, in float32
            torch.testing.assert_close(fast[column].tolist(), plain[column].tolist(), rtol=1e-5, atol=0)

    def test_a_run_without_a_model_says_that_the_argument_has_no_effect(self):
        with self.assertWarnsRegex(UserWarning, "kernels has no effect"):
            consim.run("quadratic-ring", kernels=False)


if __name__ == "__main__":
    unittest.main()
