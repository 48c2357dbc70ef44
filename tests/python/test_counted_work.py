"""The counted work of custom models is PyTorch's own count, whichever kernels the host picks."""

import collections
import contextlib
import copy
import math
import os
import pathlib
import subprocess
import tempfile
import threading
import unittest

import h5py
import torch
import zoo
from environment import current
from torch import nn
from torch.nn import functional
from torch.utils.checkpoint import checkpoint

import consim
from consim import _engine
from consim._cost.known_operators import is_limited_by_memory
from consim._cost.operators import Counter

Work = collections.namedtuple("Work", "flops bytes kernels products calls notes")
torch.set_num_threads(1)


def count(model, step):
    """`products` are the FLOPs of the operators that multiply dense matrices, without attention's recomputed scores."""
    model.zero_grad(set_to_none=True)
    with Counter(model) as counter:
        step()
    rows = _engine.counted_work(counter.calls)
    sums = (sum(row[i] for row in rows) for i in range(3))
    backward_calls = [call for call in counter.calls if call.name == "aten::scaled_dot_product_attention_backward"]
    scores = sum(2 * math.prod(one.outputs[0][0][:-1]) * math.prod(one.inputs[1][0][-2:]) for one in backward_calls)
    products = sum(row[0] for row in rows if row[3]) - scores
    return Work(*sums, products, [call.name for call in counter.calls], counter.notes)


def backward(outputs):
    (outputs[0] if isinstance(outputs, tuple) else outputs).sum().backward()


def count_layer(layer, *inputs):
    return count(layer, lambda: backward(layer(*inputs)))


def convolution_backward_flops(gradient, x, weight, *options, out_shape):
    """PyTorch's formula ignores the groups in the weight gradient. Each gradient costs what the forward pass does."""
    transposed, wanted = options[4], options[-1]
    return 2 * (x if transposed else gradient).numel() * weight[1:].numel() * (wanted[0] + wanted[1])


def pytorch_flops(step):
    """PyTorch's count of matrix products, with attention and recurrent layers unfused."""
    from torch.utils.flop_counter import FlopCounterMode

    counter = FlopCounterMode(
        display=False, custom_mapping={torch.ops.aten.convolution_backward: convolution_backward_flops}
    )
    with unfused(), counter:
        step()
    return counter.get_total_flops()


@contextlib.contextmanager
def unfused():
    with contextlib.ExitStack() as contexts:
        contexts.callback(setattr, torch.backends.mkldnn, "enabled", torch.backends.mkldnn.enabled)
        torch.backends.mkldnn.enabled = False
        if hasattr(torch.nn, "attention"):
            contexts.enter_context(nn.attention.sdpa_kernel(nn.attention.SDPBackend.MATH))
        yield


@current
class Zoo(unittest.TestCase):
    def test_flops_are_within_five_percent_of_pytorchs(self):
        """PyTorch counts only products. Elementwise work is a small share at real widths, but not at the zoo's."""
        for name, build in zoo.ZOO.items():
            with self.subTest(name):
                case = build({"mobilenet_v2": 12, "shufflenet_v2": 12, "sparse_gcn": 24}.get(name, 8))

                def step(case=case):
                    case.loss(case.model(case.inputs[:2]), case.targets[:2]).backward()

                work = count(case.model, step)
                if name == "mixtral":  # PyTorch doesn't count grouped products
                    self.assertIn("aten::_grouped_mm", work.calls)
                    case.model.set_experts_implementation("eager")
                expected = pytorch_flops(step)
                if name == "sparse_gcn":
                    # It skips sparse products in the forward pass and takes them for dense ones in the backward pass:
                    # FLOPs of a multiply-add · layers · matrix · samples · width. They have a test of their own.
                    expected -= 2 * 2 * case.model.adjacency.numel() * 2 * case.model.head.in_features
                self.assertEqual(work.notes, [])
                self.assertAlmostEqual(work.flops / expected, 1, delta=0.05)
                # The products include their biases and gates: a few FLOPs beside some thousands.
                self.assertAlmostEqual(work.products / expected, 1, delta=0.005)


class Products(unittest.TestCase):
    def test_grouped_and_transposed_convolutions_equal_hand_counts(self):
        # Multiply-adds: samples · pixels that the kernel visits · input channels · output channels of a group · kernel
        for layer, macs in (
            (nn.Conv2d(8, 12, 3, groups=4, bias=False), 2 * 9 * 8 * 3 * 9),
            (nn.Conv2d(8, 8, 3, 2, groups=8, bias=False), 2 * 4 * 8 * 1 * 9),
            (nn.ConvTranspose2d(8, 6, 4, 2, bias=False), 2 * 25 * 8 * 6 * 16),
            (nn.ConvTranspose2d(8, 6, 2, 2, groups=2, bias=False), 2 * 25 * 8 * 3 * 4),
        ):
            with self.subTest(layer):
                x = torch.randn(2, 8, 5, 5)
                self.assertEqual(count_layer(layer, x).products, 2 * 2 * macs)
                self.assertEqual(count_layer(layer, x.requires_grad_()).products, 3 * 2 * macs)

    def test_sparse_products_count_stored_elements(self):
        matrix, x = torch.eye(50).to_sparse(), torch.randn(50, 7)
        for step, added in ((lambda: matrix @ x, 0), (lambda: torch.sparse.addmm(x, matrix, x), 50 * 7)):
            work = count(nn.Identity(), step)
            self.assertEqual((work.flops, work.products, work.notes), (2 * 50 * 7 + added, 0, []))

    def test_products_of_vectors_and_sums_of_products_equal_hand_counts(self):
        a, b, y = torch.randn(3, 4, 5), torch.randn(3, 5, 6), torch.randn(4, 6)
        self.assertEqual(count(nn.Identity(), lambda: a[0] @ a[0, 0]).flops, 2 * 4 * 5)
        self.assertEqual(count(nn.Identity(), lambda: torch.addbmm(y, a, b)).flops, 2 * 3 * 4 * 5 * 6 + 4 * 6)

    @current
    def test_a_grouped_product_is_one_kernel_in_which_each_token_meets_one_expert(self):
        tokens, experts = torch.randn(24, 16, requires_grad=True), torch.randn(3, 16, 8, requires_grad=True)
        ends = torch.tensor([8, 12, 24], dtype=torch.int32)
        work = count(nn.Identity(), lambda: torch._grouped_mm(tokens, experts, ends).backward(torch.ones(24, 8)))
        self.assertEqual((work.products, work.calls.count("aten::_grouped_mm")), (3 * 2 * 24 * 16 * 8, 3))


@current
class Attention(unittest.TestCase):
    def test_it_is_two_kernels_that_keep_the_scores_out_of_memory(self):
        query, key, value = (torch.randn(2, n, 3, 8).transpose(1, 2).requires_grad_() for n in (40, 56, 56))
        gradient = torch.ones(2, 3, 40, 8)
        work = count(
            nn.Identity(), lambda: functional.scaled_dot_product_attention(query, key, value).backward(gradient)
        )
        self.assertEqual((work.flops, work.kernels), (7 * 2 * 2 * 3 * 40 * 56 * 8, 2))  # with recomputed scores
        # Operands and output: forward, backward, and their gradients.
        self.assertEqual(work.bytes, 3 * 4 * (2 * query.numel() + 2 * key.numel()))

    def test_the_hosts_kernel_makes_no_difference(self):
        layer, x = nn.TransformerEncoderLayer(16, 2, 32, 0.0, batch_first=True), torch.randn(2, 12, 16)
        flash = count_layer(layer, x)
        with unfused():
            self.assertEqual(count_layer(layer, x), flash)
        layer.self_attn.dropout = 0.1  # which the CPU's fused kernel lacks
        self.assertEqual(count_layer(layer, x), flash)

    def test_shared_heads_and_frozen_operands_have_pytorchs_count(self):
        for trained in ((0,), (1,), (2,), (0, 2), (0, 1, 2)):
            with self.subTest(trained):
                sizes = ((2, 4, 5, 8), (2, 2, 7, 8), (2, 2, 7, 6))
                operands = [torch.randn(one, requires_grad=i in trained) for i, one in enumerate(sizes)]

                def step(operands=operands):
                    backward(functional.scaled_dot_product_attention(*operands, enable_gqa=True))

                self.assertEqual(count(nn.Identity(), step).products, pytorch_flops(step))

    def test_operands_are_broadcast_in_each_dimension(self):
        operands = [torch.randn(one) for one in ((4, 1, 8, 4), (1, 4, 8, 4), (1, 4, 8, 4))]

        def step():
            functional.scaled_dot_product_attention(*operands)

        self.assertEqual(count(nn.Identity(), step).products, pytorch_flops(step))

    def test_a_frozen_teacher_is_counted_in_any_mode(self):
        layer, x = nn.TransformerEncoderLayer(16, 2, 32, batch_first=True).eval(), torch.randn(2, 12, 16)
        expected = count(layer, lambda: layer(x)).products
        for mode in (torch.no_grad, torch.inference_mode):
            work = count(layer, mode()(lambda: layer(x)))
            self.assertEqual((work.products, work.notes), (expected, []))


class Recurrent(unittest.TestCase):
    def test_an_lstm_is_two_calls_with_kernels_for_each_time_step(self):
        layer, x, gradient = nn.LSTM(6, 8), torch.randn(5, 3, 6, requires_grad=True), torch.ones(5, 3, 8)
        state = tuple(torch.zeros(1, 3, 8, requires_grad=True) for _ in range(2))
        work = count(layer, lambda: layer(x, state)[0].backward(gradient))
        self.assertEqual(work.calls, ["aten::lstm", "aten::lstm_backward"])
        self.assertEqual(work.flops, 5 * 3 * 32 * (3 * 2 * (6 + 8) + 2 * 4))
        self.assertEqual(work.kernels, (1 + 2 * 5) + (3 + 2 * 5))

    def test_the_hosts_kernel_makes_no_difference(self):
        layer, x = nn.LSTM(6, 8, 2, batch_first=True, bidirectional=True), torch.randn(3, 5, 6)
        model = nn.ModuleList([layer, nn.Linear(16, 4)])
        fused = count(model, lambda: backward(model[1](layer(x)[0])))
        with unfused():
            self.assertEqual(count(model, lambda: backward(model[1](layer(x)[0]))), fused)

    @current
    def test_every_kind_has_pytorchs_count(self):
        x = torch.randn(5, 3, 6)
        packed = nn.utils.rnn.pack_padded_sequence(x, [5, 4, 2])
        for layer, inputs in (
            (nn.LSTM(6, 8, 2, bidirectional=True, proj_size=4), x),
            (nn.LSTM(6, 8, bias=False, batch_first=True), x),
            (nn.LSTM(6, 8, 2), packed),
            (nn.GRU(6, 8, 3, dropout=0.5), x),
            (nn.GRU(6, 8), x[:, 0]),
            (nn.RNN(6, 8, nonlinearity="relu"), packed),
            (nn.RNN(6, 8).requires_grad_(False), x.clone().requires_grad_()),
        ):
            with self.subTest(layer):

                def step(layer=layer, inputs=inputs):
                    outputs = layer(inputs)[0]
                    backward(outputs.data if inputs is packed else outputs)

                rows = 11 if inputs is packed else inputs.numel() // 6
                gates = sum(len(weight) for name, weight in layer.named_parameters() if "weight_hh" in name)
                self.assertEqual(count(layer, step).products, pytorch_flops(step) + 2 * 4 * rows * gates)

    def test_counting_changes_no_gradient_and_no_other_thread(self):
        layer, x = nn.GRU(6, 8, batch_first=True), torch.randn(3, 5, 6)
        plain = copy.deepcopy(layer)
        other = threading.Thread(target=lambda: backward(plain(x)))
        work = count(layer, lambda: (other.start(), other.join(), backward(layer(x))))
        self.assertEqual(work.calls.count("aten::gru"), 1)
        for found, expected in zip(layer.parameters(), plain.parameters()):
            self.assertTrue(torch.equal(found.grad, expected.grad))

    def test_no_kernel_stays_registered_after_an_error(self):
        with self.assertRaises(ZeroDivisionError):
            count(nn.Identity(), lambda: 1 / 0)
        self.assertFalse(torch._C._dispatch_has_kernel_for_dispatch_key("aten::lstm.input", "AutogradCPU"))


class Wrapped(torch.Tensor):
    """A subclass without memory of its own, as quantized and sharded tensors are."""

    __torch_function__ = torch._C._disabled_torch_function_impl

    def __new__(cls, inner):
        wrapper = torch.Tensor._make_wrapper_subclass(cls, inner.shape, dtype=inner.dtype)
        wrapper.inner = inner
        return wrapper

    @classmethod
    def __torch_dispatch__(cls, function, types, args=(), kwargs=None):
        return cls(function(*(getattr(one, "inner", one) for one in args), **(kwargs or {})))


class Idioms(unittest.TestCase):
    def setUp(self):
        self.mlp, self.x = nn.Sequential(nn.Linear(8, 16), nn.Tanh(), nn.Linear(16, 4)), torch.randn(5, 8)

    def test_checkpointing_adds_the_forward_pass(self):
        layer, x = nn.LSTM(6, 8), torch.randn(5, 3, 6, requires_grad=True)
        expected = count_layer(layer, x).products + count(layer, lambda: layer(x)).products
        for reentrant in (True, False):
            work = count(layer, lambda r=reentrant: backward(checkpoint(lambda x: layer(x)[0], x, use_reentrant=r)))
            self.assertEqual(work.products, expected, reentrant)

    def test_a_gradient_penalty_through_a_recurrent_layer_is_counted(self):
        layer, x = nn.GRU(6, 8), torch.randn(5, 3, 6, requires_grad=True)
        work = count(layer, lambda: backward(torch.autograd.grad(layer(x)[0].sum(), x, create_graph=True)[0] ** 2))
        self.assertGreater(work.products, 1.5 * count_layer(layer, x).products)  # 6 products instead of 3

    def test_autocast_leaves_the_products(self):
        work = count(self.mlp, lambda: backward(torch.autocast("cpu")(self.mlp)(self.x)))
        self.assertEqual((work.products, work.notes), (count_layer(self.mlp, self.x).products, []))

    def test_subclasses_are_counted_by_their_shapes(self):
        def step(x):
            return (x.t() @ x.exp()).exp()

        self.assertEqual(count(self.mlp, lambda: step(Wrapped(self.x))), count(self.mlp, lambda: step(self.x)))

    def test_sparse_gradients_are_counted(self):
        self.assertEqual(count_layer(nn.Embedding(9, 4, sparse=True), torch.tensor([1, 2])).notes, [])

    def test_an_activation_in_place_is_a_kernel(self):
        for function in (torch.Tensor.sigmoid_, nn.ReLU6(inplace=True), lambda x: torch._foreach_abs_([x])):
            work = count(self.mlp, lambda function=function: function(self.x))
            self.assertEqual((work.flops, work.bytes, work.kernels), (40, 2 * 4 * 40, 1))

    def test_cudas_dropout_counts_as_the_cpus(self):
        x = self.x.requires_grad_()
        expected = count(self.mlp, lambda: functional.dropout(x, 0.5).backward(x))
        x.grad = None
        self.assertEqual(count(self.mlp, lambda: torch.native_dropout(x, 0.5, True)[0].backward(x)), expected)

    def test_cudnns_batch_norm_counts_as_the_cpus(self):
        """With the CPU's kernels behind cuDNN's operators."""
        aten, library = torch.ops.aten, torch.library.Library("aten", "IMPL")
        reserve = torch.empty(0, dtype=torch.uint8)
        library.impl("cudnn_batch_norm", lambda *given: (*aten.native_batch_norm(*given), reserve), "CPU")
        library.impl(
            "cudnn_batch_norm_backward",
            lambda x, dy, *rest: aten.native_batch_norm_backward(dy, x, *rest[:5], True, rest[5], [True] * 3),
            "CPU",
        )
        norm, x, dy = nn.BatchNorm2d(3), torch.randn(2, 3, 4, 4), torch.randn(2, 3, 4, 4)
        norm.x = nn.Parameter(x)  # cuDNN always computes this gradient
        given = (norm.x, norm.weight, norm.bias, norm.running_mean, norm.running_var, True, 0.1, 1e-5)
        found, expected = (
            count(norm, lambda f=f: f(*given)[0].backward(dy)) for f in (aten.cudnn_batch_norm, aten.native_batch_norm)
        )
        self.assertEqual(found, expected)

    @current
    def test_a_compiled_module_counts_as_the_eager_one(self):
        compiled = torch.compile(self.mlp, backend="aot_eager", fullgraph=True)
        self.assertEqual(count_layer(compiled, self.x), count_layer(self.mlp, self.x))

    @current
    def test_a_higher_order_operator_gets_a_note(self):
        def step():
            return torch.cond(self.x.sum() > 0, lambda x: x.sin(), lambda x: x.cos(), (self.x,))

        step()  # as consim's trial step does
        self.assertIn("operator cond is unknown", count(self.mlp, step).notes[0])

    def test_logical_operators_of_python_are_known(self):
        for name in ("and", "or", "xor", "iand", "ior", "ixor"):
            self.assertTrue(is_limited_by_memory(getattr(torch.ops.aten, f"__{name}__").Tensor), name)

    def test_an_unknown_operator_gets_one_note(self):
        library = torch.library.Library("consim_test", "DEF")
        library.define("twice(Tensor x) -> Tensor")
        library.impl("twice", lambda x: 2 * x, "CPU")
        work = count(self.mlp, lambda: [(torch.ops.consim_test.twice(self.x), torch.fft.rfft(self.x)) for _ in "ab"])
        self.assertEqual((len(work.notes), work.kernels), (2, 4))
        self.assertIn("consim_test::twice", work.notes[0])
        self.assertIn("aten::_fft_r2c", work.notes[1])


class Decoder(nn.Module):
    def __init__(self):
        super().__init__()
        self.up, self.lstm, self.head = nn.ConvTranspose2d(3, 2, 2, 2), nn.LSTM(16, 8), nn.Linear(8, 10)

    def forward(self, images):
        return self.head(self.lstm(self.up(images).flatten(1, 2).transpose(0, 1))[0].mean(0))


class NativeBuild(unittest.TestCase):
    @unittest.skipUnless(hasattr(torch.jit, "load"), "this PyTorch has no TorchScript")
    def test_it_counts_torchscript_as_the_package_does(self):
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            torch.jit.script(Decoder()).save(str(folder / "net.pt"))
            workload = {"dataset": "synthetic_images", "train_samples": 8, "test_samples": 2, "batch_size": 4}
            workload |= {"channels": 3, "height": 8, "width": 8}
            workload["model"] = {"name": "torchscript", "file": str(folder / "net.pt")}
            scenario = {"topology": {"family": "complete", "nodes": 2}, "workload": workload, "run": {"epochs": 1}}
            (folder / "run.toml").write_text(_engine.toml(scenario), encoding="utf-8")
            command = [os.environ["CONSIM_PROGRAM"], "run", folder / "run.toml", "-o", folder / "native.h5"]
            subprocess.run(command, check=True, capture_output=True)
            result = consim.run(scenario, threads=1)
            with h5py.File(folder / "native.h5") as native, h5py.File(result.path) as package:
                for column in ("flops", "bytes", "kernels"):
                    # The builds may see a fill or a copy of a few elements differently: 2 of 150 kernels.
                    ratio = native["work"][column][0] / package["work"][column][0]
                    self.assertAlmostEqual(ratio, 1, delta=2 / 150, msg=column)


if __name__ == "__main__":
    unittest.main()
