"""The operators that only CUDA has, on a host without a GPU. The oracles are PyTorch's CPU code and closed forms."""

import functools
import itertools
import math
import time
import traceback
import unittest
import warnings

import torch
import torch.distributed as dist
from environment import current, launches
from numpy.testing import assert_allclose
from torch import nn
from torch.nn import functional as F

import consim

aten = torch.ops.aten
EXACT = dict(description="test", sources=["test"], kernel_time="1 ns", call_time="1 ns")
ARITHMETIC = dict(EXACT, peak_fp32="1 MFLOP/s", peak_half="16 MFLOP/s", memory_bandwidth="1000 TB/s")
TRAFFIC = dict(EXACT, peak_fp32="1000 TFLOP/s", peak_half="1000 TFLOP/s", memory_bandwidth="1 MB/s")
# Sums of a few hundred float32 terms of size 1, in another order.
close = functools.partial(torch.testing.assert_close, rtol=1e-4, atol=1e-4, check_device=False)


def run(body, device="h100-sxm5-80gb", **keys):
    def main():
        dist.init_process_group("nccl")
        torch.manual_seed(0)
        return body()

    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.launch(main, {"topology": {"nodes": 1}, "cluster": {"device": device}}, set=keys)


def in_one_launch(cls):
    """Makes a test of each method `check_…`. They all run in the same rank."""
    checks = {name.replace("check", "test", 1): one for name, one in vars(cls).items() if name.startswith("check_")}

    def outcome(check):
        try:
            check(cls())
        except Exception:
            return traceback.format_exc()

    @functools.cache
    def outcomes():
        return run(lambda: {name: outcome(check) for name, check in checks.items()}).summary["return_values"][0]

    for name in checks:
        setattr(cls, name, lambda self, name=name: outcomes()[name] and self.fail(outcomes()[name]))
    return cls


def leaves(*shapes, dtype=torch.float32):
    return [torch.randn(shape, device="cuda", dtype=dtype, requires_grad=True) for shape in shapes]


def same_with_gradients(found, expected, inputs, compare=close):
    gradient = torch.randn_like(expected)
    compare(found, expected)
    compare(*(torch.autograd.grad(one, inputs, gradient, retain_graph=True) for one in (found, expected)))


def scores(query, key, bias=0, left=math.inf, right=math.inf, shift=0):
    """Query i sees the keys from i + shift - left to i + shift + right."""
    key = key.repeat_interleave(query.shape[-3] // key.shape[-3], -3)
    distance = torch.arange(key.shape[-2]) - torch.arange(query.shape[-2])[:, None] - shift
    products = query @ key.mT / math.sqrt(query.shape[-1]) + bias
    return products.masked_fill((distance < -left) | (distance > right), -math.inf)


def attention(query, key, value, **mask):
    return scores(query, key, **mask).softmax(-1) @ value.repeat_interleave(query.shape[-3] // key.shape[-3], -3)


def packed_attention(query, key, value, lengths, **mask):
    parts = zip(*(one.transpose(0, 1).split(lengths, 1) for one in (query, key, value)))
    return torch.cat([attention(*one, **mask) for one in parts], 1).transpose(0, 1)


def bounds(lengths):
    return torch.tensor([0, *itertools.accumulate(lengths)], dtype=torch.int32, device="cuda")


def only_on_cuda():
    """Returns the operators that the dispatcher has a kernel of for CUDA, but none that a CPU can use."""
    keys = ["CPU", "CompositeImplicitAutograd", "CompositeExplicitAutograd", "CompositeExplicitAutogradNonFunctional"]
    names = torch._C._dispatch_get_registrations_for_dispatch_key("CUDA")
    return sorted(one for one in names if not any(torch._C._dispatch_has_kernel_for_dispatch_key(one, k) for k in keys))


def placeholder(kind, length=None):
    """Returns some value of a type in a schema."""
    if kind.kind() == "ListType":
        return [placeholder(kind.getElementType())] * (length or 1)
    values = dict(TensorType=torch.ones(2), BoolType=False, FloatType=0.5, StringType="0", OptionalType=None)
    return torch.Stream("cpu") if kind.kind() == "StreamObjType" else values.get(kind.kind(), 1)


@launches
@in_one_launch
class Values(unittest.TestCase):
    def check_each_operator_of_the_dispatchers_list_has_a_version_or_is_rejected_by_name(self):
        names = only_on_cuda()  # those with a version now have a CPU kernel, and the other checks cover them
        self.assertIn("aten::cudnn_convolution", names)
        for name in names:
            namespace, packet, overload = [*name.replace("::", ".").split("."), "default"][:3]
            operator = getattr(getattr(getattr(torch.ops, namespace), packet), overload)
            arguments = operator._schema.arguments
            if namespace != "aten" and f"{name.replace('::', '/')}/CUDA" in torch.library._impls:
                continue  # Python code, which runs as it is
            if any(one.type.kind() == "ClassType" for one in arguments):
                continue  # it needs a handle, which only a GPU can make
            if not any("Tensor" in str(one.type) for one in arguments) and "device" not in str(operator._schema):
                continue  # nothing selects a device
            args = [placeholder(one.type, one.N) for one in arguments if not one.kwarg_only]
            kwargs = {one.name: placeholder(one.type, one.N) for one in arguments if one.kwarg_only}
            with self.assertRaisesRegex(NotImplementedError, f"^consim doesn't simulate the operator {name} .*; use "):
                operator(*args, **kwargs)

    def check_a_custom_operator_for_cuda_runs_if_it_is_written_in_python(self):
        @torch.library.custom_op("test::doubled", mutates_args=(), device_types="cuda")
        def doubled(x: torch.Tensor) -> torch.Tensor:
            return 2 * x

        self.assertEqual(doubled(torch.ones([], device="cuda")).item(), 2)
        with self.assertRaisesRegex(NotImplementedError, "aten::_indices has no kernel for dense tensors"):
            torch.ones(2)._indices()

    def check_attention_over_a_batch(self):
        inputs = q, k, v = leaves((2, 4, 150, 8), (2, 2, 300, 8), (2, 2, 300, 8))
        for is_causal in (
            False,
            True,
        ):  # flash attention aligns its mask at the last query, and the others at the first
            mask = dict(right=0) if is_causal else {}
            found = aten._scaled_dot_product_flash_attention(q, k, v, 0.0, is_causal)
            same_with_gradients(found[0], attention(q, k, v, shift=150, **mask), inputs)
            close(found[1], scores(q, k, shift=150, **mask).logsumexp(-1))
            found = aten._scaled_dot_product_cudnn_attention(q, k, v, None, True, 0.0, is_causal)
            same_with_gradients(
                found[0], F.scaled_dot_product_attention(*inputs, None, 0, is_causal, enable_gqa=True), inputs
            )
        inputs = q, k, v, bias = leaves((2, 2, 150, 8), (2, 2, 160, 8), (2, 2, 160, 4), (2, 2, 150, 160))
        found = aten._scaled_dot_product_efficient_attention(q, k, v, bias, True, 0.0, True)
        same_with_gradients(found[0], attention(q, k, v, bias=bias, right=0), inputs)
        close(found[1][..., :150], scores(q, k, bias, right=0).logsumexp(-1))
        swapped = [one.transpose(1, 2) for one in (q, k, v)]
        found = aten._efficient_attention_forward(*swapped, None, None, None, None, None, 0.0, 2, True)[0]
        same_with_gradients(found.transpose(1, 2), attention(q, k, v, right=0, shift=10), inputs[:3])

    def check_attention_over_packed_sequences(self):
        lengths = [5, 0, 400, 130]
        inputs, ends = leaves((535, 4, 8), (535, 2, 8), (535, 2, 8)), bounds(lengths)
        for left, right in ((-1, -1), (-1, 0), (140, 0), (3, 131)):
            window = dict(window_size_left=left, window_size_right=right)
            found = aten._flash_attention_forward(*inputs, ends, ends, 400, 400, 0.0, False, False, **window)[0]
            mask = {name: size for name, size in dict(left=left, right=right).items() if size >= 0}
            same_with_gradients(found, packed_attention(*inputs, lengths, **mask), inputs)
        expected = packed_attention(*inputs, lengths, right=0)
        found = aten._efficient_attention_forward(*(x[None] for x in inputs), None, ends, ends, 400, 400, 0.0, 1, True)
        same_with_gradients(found[0][0], expected, inputs)
        if hasattr(aten, "_cudnn_attention_backward"):
            found = aten._cudnn_attention_forward(*inputs, None, ends, ends, 400, 400, True, 0.0, True)
            same_with_gradients(found[0], expected, inputs)
        with self.assertRaisesRegex(NotImplementedError, "doesn't simulate aten::_flash_attention_forward with alibi"):
            aten._flash_attention_forward(*inputs, ends, ends, 400, 400, 0.0, False, False, alibi_slopes=torch.ones(4))
        with self.assertRaisesRegex(ValueError, "must ascend from 0 to 535"):
            aten._flash_attention_forward(*inputs, 2 * ends, ends, 400, 400, 0.0, False, False)

    def check_the_backward_pass_of_attention_repeats_its_dropout(self):
        inputs = q, k, v = *leaves((1, 1, 200, 8), (1, 1, 50, 8)), torch.eye(50)[None, None].requires_grad_()
        found, again = (aten._scaled_dot_product_flash_attention(q, k, v, 0.25)[0] for _ in range(2))
        kept = found != 0  # since the values are the identity
        self.assertAlmostEqual(kept.float().mean().item(), 0.75, delta=0.02)  # 4.6 standard deviations
        self.assertFalse(torch.equal(found, again))
        same_with_gradients(found, (scores(q, k).softmax(-1) * kept / 0.75) @ v, inputs)

    def check_products_with_an_output_type_are_not_rounded(self):
        a, b, c = (torch.randn(2, 16, 16, device="cuda").bfloat16() for _ in range(3))
        for function, given in ((torch.mm, [a[0], b[0]]), (torch.bmm, [a, b]), (torch.addmm, [*c, a[0]])):
            with torch.autocast("cuda", torch.bfloat16):
                found = function(*given, out_dtype=torch.float32)
            close(found, function(*(one.float() for one in given)))
        torch.baddbmm(c, a, b, torch.float32, beta=2, alpha=3, out=(out := torch.empty(0)))
        close(out, 2 * c.float() + 3 * a.float() @ b.float())
        with self.assertRaisesRegex(RuntimeError, "needs factors of one type"):
            torch.bmm(a.float(), b.float(), out_dtype=torch.bfloat16)

    def check_grouped_products_with_scales(self):
        def fp8(*shape):
            return torch.randn(shape).to(torch.float8_e4m3fn)

        def check(a, b, of_a, of_b, offsets, expected):
            close(torch._scaled_grouped_mm(a, b, of_a, of_b, offsets, out_dtype=torch.float32), expected)

        offsets, parts = torch.tensor([16, 48], dtype=torch.int32), [slice(0, 16), slice(16, 48)]
        flat, stack, long, short = fp8(48, 32), fp8(2, 32, 32), torch.rand(48), torch.rand(2, 32)
        rows, columns = flat.float() * long[:, None], stack.float() * short[:, None]
        expected = torch.cat([rows[part] @ one for part, one in zip(parts, columns)])
        check(flat, stack, long, short, offsets, expected)
        check(stack.mT, flat.T, short, long, offsets, expected.T)
        check(stack.mT, stack, short, short, None, columns.mT @ columns)
        pieces = [flat.float()[part] * scales for part, scales in zip(parts, short)]
        check(flat.T, flat, short.flatten(), short.flatten(), offsets, torch.stack([one.T @ one for one in pieces]))
        x, weights = inputs = leaves((48, 32), (2, 32, 32))
        expected = torch.cat([x[part] @ one for part, one in zip(parts, weights)])
        same_with_gradients(torch._grouped_mm(x, weights, offsets), expected, inputs)

    def check_the_kernels_of_sync_batch_norm_give_a_batch_norm_of_all_parts(self):
        norm, (x,) = nn.BatchNorm2d(3, eps=0.1), leaves((5, 3, 4, 2))
        nn.init.normal_(norm.weight), nn.init.normal_(norm.bias)
        expected, gradient, running = norm(x), torch.randn_like(x), [torch.zeros(3), torch.ones(3)]
        gradients = torch.autograd.grad(expected, [x, norm.weight, norm.bias], gradient)
        with torch.no_grad():
            own, counts = [torch.batch_norm_stats(one, 0.1) for one in x.split(3)], torch.tensor([24.0, 16.0])
            both = torch.batch_norm_gather_stats_with_counts(
                x, *map(torch.stack, zip(*own)), *running, 0.1, 0.1, counts
            )
            close(torch.batch_norm_elemt(x, norm.weight, norm.bias, *both, 0.1), expected)
            close(running, [norm.running_mean, norm.running_var])
            sums = torch.batch_norm_backward_reduce(gradient, x, *both, norm.weight, True, True, True)
            of_x = torch.batch_norm_backward_elemt(gradient, x, *both, norm.weight, *sums[:2], counts.int())
            close([of_x, *sums[2:]], gradients)
            own = [torch.batch_norm_stats(one, 0.1) for one in x.split(1)]
            close(torch.batch_norm_gather_stats(x, *map(torch.stack, zip(*own)), None, None, 0.1, 0.1, 8), both)

    def check_recurrent_cells(self):
        x, h, c = inputs = leaves((3, 4), (3, 5), (3, 5))
        lstm, gru = nn.LSTMCell(4, 5), nn.GRUCell(4, 5)
        found = aten._thnn_fused_lstm_cell(x @ lstm.weight_ih.T, h @ lstm.weight_hh.T, c, lstm.bias_ih, lstm.bias_hh)
        for part in (slice(0, 1), slice(1, 2), slice(0, 2)):
            same_with_gradients(torch.cat(found[part]), torch.cat(lstm(x, (h, c))[part]), [*inputs, *lstm.parameters()])
        found = aten._thnn_fused_gru_cell(x @ gru.weight_ih.T, h @ gru.weight_hh.T, h, gru.bias_ih, gru.bias_hh)
        same_with_gradients(found[0], gru(x, h), [x, h, *gru.parameters()])


@launches
class Host(unittest.TestCase):
    def test_the_launching_process_gets_its_own_kernels_back(self):
        for _ in range(2):
            self.assertEqual(run(lambda: len(torch.batch_norm_stats(torch.eye(2), 0.1))).summary["return_values"], [2])
            self.assertIn("aten::batch_norm_stats", only_on_cuda())
            with self.assertRaisesRegex(NotImplementedError, "Could not run"):
                aten._cslt_compress(torch.ones(2))


@current
@in_one_launch
class NewerValues(unittest.TestCase):
    def check_varlen_attn(self):
        from torch.nn.attention.varlen import varlen_attn

        inputs, ends = leaves(*[(40, 2, 16)] * 3, dtype=torch.bfloat16), bounds([10, 30])
        expected = packed_attention(*(one.float() for one in inputs), [10, 30], right=0).bfloat16()
        found = varlen_attn(*inputs, ends, ends, 30, 30, window_size=(-1, 0))
        # bfloat16 has 8 bits, and the backward pass reads the rounded output.
        same_with_gradients(found, expected, inputs, functools.partial(close, rtol=2**-7, atol=2**-6))

    def check_scaled_products(self):
        a, b = torch.randn(16, 256).to(torch.float8_e4m3fn), torch.randn(256, 256).to(torch.float8_e4m3fn).T
        for shapes in ([(1, 1), (1, 1)], [(16, 1), (1, 256)], [(16, 2), (2, 2)]):
            scales = [torch.rand(shape) for shape in shapes]
            blocks = [torch.ones(x.shape[0] // m, x.shape[1] // n) for x, (m, n) in zip((a, b), shapes)]
            left, right = (x.float() * torch.kron(one, block) for x, one, block in zip((a, b), scales, blocks))
            close(torch._scaled_mm(a, b, *scales, out_dtype=torch.float32), left @ right)
        rows, recipe = [torch.rand(16), torch.rand(1, 256)], F.ScalingType.RowWise
        found = F.scaled_grouped_mm(a, b[None], rows[0], recipe, rows[1], recipe, offs=bounds([16])[1:])
        close(found, (a.float() @ b.float() * rows[0][:, None] * rows[1]).bfloat16(), rtol=2**-7)
        with self.assertRaisesRegex(NotImplementedError, "doesn't simulate aten::_scaled_mm_v2 with scales for blocks"):
            F.scaled_mm(a, b, scales[0], F.ScalingType.BlockWise1x128, scales[1], F.ScalingType.BlockWise128x128)

    def check_the_backward_pass_of_rms_norm(self):
        x, weight, gradient = leaves((2, 3, 4, 5), (4, 5), (2, 3, 4, 5))
        scale = (x.square().mean((2, 3), keepdim=True) + 0.1).rsqrt()
        with torch.no_grad():
            found = aten._fused_rms_norm_backward(gradient, x, [4, 5], scale, weight, [True, True])
        close(found, torch.autograd.grad(F.rms_norm(x, [4, 5], weight, 0.1), [x, weight], gradient))

    def check_fused_adam_with_bfloat16_moments(self):
        for kind, rate in itertools.product((torch.optim.Adam, torch.optim.AdamW), (0.1, torch.tensor(0.1))):
            weights = [nn.Parameter(torch.ones(8, device="cuda")) for _ in range(2)]
            fused, plain = (kind([one], rate, weight_decay=0.1, fused=one is weights[0]) for one in weights)
            for _ in range(3):
                weights[0].grad = weights[1].grad = torch.randn(8, device="cuda")
                fused.step(), plain.step()
                for name in ("exp_avg", "exp_avg_sq"):
                    first, second = fused.state[weights[0]], plain.state[weights[1]]
                    first[name], second[name] = first[name].bfloat16(), second[name].bfloat16().float()
                    close(first[name].float(), second[name])
            close(*weights)

    def check_types_that_only_cuda_accepts(self):
        counts = torch.histc(torch.tensor([0, 2, 2, 3], dtype=torch.int32, device="cuda"), 4, 0, 3)
        close(counts, torch.tensor([1, 0, 2, 1], dtype=torch.int32))
        (x,) = leaves((1, 1, 4, 4, 4), dtype=torch.bfloat16)
        same_with_gradients(F.avg_pool3d(x, 2), F.avg_pool3d(x.float(), 2).bfloat16(), [x])


def timed(action):
    start = time.perf_counter()
    action()
    return time.perf_counter() - start


def large_calls():
    """Returns the time of some calls, and the shapes, strides and types of their results."""
    from torch.nn.attention.varlen import varlen_attn

    q, k, v = leaves(*[(1, 2, 1024, 64)] * 3, dtype=torch.bfloat16)
    packed, ends = leaves(*[(1024, 2, 64)] * 3, dtype=torch.bfloat16), [bounds([512, 512]), bounds([256, 768])]
    x, channels = torch.ones(512, 256, dtype=torch.bfloat16), torch.ones(256)
    fp8, offsets, rows = x.to(torch.float8_e4m3fn), bounds([256, 256])[1:], torch.ones(512)
    weights, columns = torch.ones(2, 256, 256).to(fp8.dtype).mT, torch.ones(2, 256)

    def both_passes(function, inputs, *args, **kwargs):
        output = function(*inputs, *args, **kwargs)
        output = output if isinstance(output, torch.Tensor) else output[0]
        return output, *torch.autograd.grad(output, inputs, output.detach())

    calls = {
        "sdpa": lambda: both_passes(F.scaled_dot_product_attention, [q, k, v], is_causal=True)[:0],
        "flash": lambda: both_passes(aten._scaled_dot_product_flash_attention, [q, k, v], 0.0, True),
        "efficient": lambda: both_passes(
            aten._scaled_dot_product_efficient_attention, [q, k, v], None, True, 0.0, True
        ),
        "cudnn": lambda: both_passes(aten._cudnn_attention_forward, packed, None, ends[0], ends[0], 512, 512, True),
        "equal": lambda: both_passes(varlen_attn, packed, ends[0], ends[0], 768, 768),
        "unequal": lambda: both_passes(varlen_attn, packed, ends[1], ends[1], 768, 768),
        "window": lambda: both_passes(varlen_attn, packed, ends[0], ends[0], 768, 768, window_size=(128, 0)),
        "mm": lambda: [torch.mm(x, x.T, out_dtype=torch.float32)],
        "foreach": lambda: torch._foreach_mm([x, x.T], [x.T, x]),
        "grouped": lambda: [torch._scaled_grouped_mm(fp8, weights, rows, columns, offsets, out_dtype=torch.bfloat16)],
        "statistics": lambda: torch.batch_norm_stats(x, 0.1),
        "normalize": lambda: [torch.batch_norm_elemt(x, None, None, channels, channels, 0.1)],
    }
    results, times = {}, {}
    for name, call in calls.items():
        times[name] = timed(lambda name=name, call=call: results.update({name: call()}))
    return times, {name: [(one.shape, one.stride(), one.dtype) for one in ones] for name, ones in results.items()}


@current
class Times(unittest.TestCase):
    def test_each_costs_its_own_arithmetic_also_without_values(self):
        full, skipped = (run(large_calls, ARITHMETIC, **{"run.timing_only": one}) for one in (False, True))
        times, forms = full.summary["return_values"][0]
        # Both runs count the same work, so only the subtraction of two float64 clock readings may round.
        assert_allclose(list(skipped.summary["return_values"][0][0].values()), list(times.values()), rtol=1e-9)
        self.assertEqual(skipped.summary["return_values"][0][1], forms)
        self.assertNotIn("unknown", "".join([*full.notes, *skipped.notes]))
        score = 3.5 * 4 * 64 * 2 / 16e6  # both passes of both products, for two heads
        causal, product = 36 * 128**2 * score, 2 * 512 * 256 / 16e6
        expected = dict(sdpa=causal, flash=causal, efficient=causal, window=2 * 7 * 128**2 * score)
        expected.update(cudnn=2 * 512**2 * score, equal=2 * 512**2 * score, unequal=(256**2 + 768**2) * score)
        expected.update(mm=512 * product, foreach=768 * product, grouped=256 * product)
        for name, seconds in expected.items():  # the formula for `sdpa` is 0.35 % below the count of blocks
            assert_allclose(times[name], seconds, rtol=4e-3, err_msg=name)

    def test_each_reads_and_writes_its_tensors_once(self):
        times, _ = run(large_calls, TRAFFIC, **{"run.timing_only": True}).summary["return_values"][0]
        operand, x = 1024 * 2 * 64 * 2e-6, 512 * 256 * 2e-6
        expected = dict.fromkeys(["sdpa", "flash", "window"], (4 + 8) * operand)
        expected.update(statistics=x + 2 * 1024e-6, normalize=2 * x + 1024e-6)
        for name, seconds in expected.items():
            assert_allclose(times[name], seconds, rtol=1e-4, err_msg=name)  # a reading takes a microsecond

    def test_lengths_that_were_skipped_have_a_note(self):
        def body():
            (x,) = leaves((1024, 2, 64), dtype=torch.bfloat16)
            ends = (x[:5, 0, 0] > 0).cumsum(0).int()
            return timed(lambda: aten._flash_attention_forward(x, x, x, ends, ends, 256, 256, 0.0, False, False))

        result = run(body, ARITHMETIC, **{"run.timing_only": True})
        self.assertIn("as if all had the maximum length", "".join(result.notes))
        # The formula gives four seconds, and leaves out the microsecond that a reading of the clock takes.
        assert_allclose(result.summary["return_values"], 4 * 256**2 * 4 * 64 * 2 / 16e6, rtol=1e-4)
