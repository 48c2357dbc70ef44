"""Compiled code in launched programs: fusion, FlexAttention, and errors in counting."""

import math
import os
import unittest
from unittest import mock

import torch
from environment import launches
from numpy.testing import assert_allclose
from test_launch_clock import ARITHMETIC, CLOSE, TRAFFIC, run, timed, value
from torch import nn
from torch.nn import functional as F

N = 1 << 14  # elements, so that a tensor fills whole blocks of the allocator
SIZE = 4 * N
TIMING_ONLY = {"run.timing_only": True}


def traffic(action):
    """Returns how many tensors of `SIZE` bytes an action moves on the device `TRAFFIC`."""
    return timed(action) * 1e6 / SIZE


def memory(action):
    """Returns how many such tensors its result holds, and how many it needs at most."""
    before = torch.cuda.memory_allocated()
    torch.cuda.reset_peak_memory_stats()
    result = action()  # noqa: F841
    return [(one - before) / SIZE for one in (torch.cuda.memory_allocated(), torch.cuda.max_memory_allocated())]


def chain(x):
    return x.sin().exp().mul(2).tanh()


@launches
class Fusion(unittest.TestCase):
    def check(self, body, expected, **keys):
        result = run(body, device=TRAFFIC, **keys)
        self.assertEqual([note for note in result.notes if "count" in note], [])
        found = result.summary["return_values"][0]
        self.assertEqual(list(found), list(expected))
        for name, one in expected.items():
            # Scalars, the statistics of rows and the targets of a loss add up to 0.05 tensors.
            assert_allclose(found[name], one, atol=0.05, err_msg=name)

    def test_a_kernel_costs_the_tensors_that_enter_and_leave_it(self):
        def body():
            x, y, w = torch.ones(16, 1024), torch.ones(16, 1024), torch.ones(128, 128)
            rows, lists, cache = torch.arange(4), [x.clone(), y.clone()], {}

            def update():
                torch._foreach_mul_(lists, 2)
                torch._foreach_add_(lists, [x, y])

            def assign():
                x[:4] = y[:4].sin().cos()

            def autocast():
                with torch.autocast("cuda", torch.bfloat16):
                    return w @ w

            functions = {
                "chain": lambda: chain(x),
                "two inputs and two outputs": lambda: {"sum": (x + y).sin(), "product": [x * y]},
                "reduction": lambda: chain(x).sum(),
                "normalization": lambda: F.rms_norm(F.layer_norm(x + y, [1024]), [1024]).softmax(1),
                "halves": lambda: torch.cat([one.sin() for one in x.chunk(2, 1)], 1),
                "lookup": lambda: chain(F.embedding(rows, x)),
                "fill": lambda: torch.ones_like(x) + 1,
                "unused": lambda: chain(x) is None,
                "side effect": lambda: cache.update(kept=chain(x)),
                "in place": lambda: x.mul_(2).add_(y).sin_() is None,
                "slice": assign,
                "lists": update,
                "product": lambda: chain(chain(w) @ w),
                "sort": lambda: chain(chain(x).sort()[0]),
                "equal casts": autocast,
            }
            with torch.no_grad():
                found = {name: traffic(torch.compile(one)) for name, one in functions.items()}
            return {**found, "eager backend": traffic(torch.compile(functions["chain"], backend="eager"))}

        expected = {
            "chain": 2,
            "two inputs and two outputs": 4,
            "reduction": 1,
            "normalization": 3,
            "halves": 2,
            "lookup": 0.5,
            "fill": 1,
            "unused": 0,
            "side effect": 2,
            "in place": 3,
            "slice": 0.5,
            "lists": 6,
            "product": 2 + 3 + 2,
            "sort": 2 + 4 + 2,  # its indices have 64 bits
            "equal casts": 1.5 + 1.5,
            "eager backend": 8,
        }
        self.check(body, expected)

    def test_the_backward_pass_recomputes_what_is_cheaper_than_saving(self):
        def body():
            x, y, z = (torch.ones(16, 1024, requires_grad=True) for _ in range(3))
            gradient, targets = torch.ones(16, 1024), torch.zeros(16, dtype=torch.long)
            w, module = torch.ones(128, 128, requires_grad=True), nn.Sequential(nn.Tanh(), nn.Sigmoid(), nn.GELU())

            def passes(function, *inputs):
                return torch.autograd.grad(output := function(*inputs), inputs, gradient if output.dim() else None)

            def loss(x):
                return F.cross_entropy(torch.tanh(x / 15) * 15, targets)

            def of_three(x, y, z):
                return (x + y + z).sin()

            fused, fused_loss, fused_three = map(torch.compile, (chain, loss, of_three))
            return {
                "chain": traffic(lambda: passes(fused, x)),
                "module": traffic(lambda: passes(torch.compile(module), x)),
                "loss": traffic(lambda: passes(fused_loss, x)),
                "saved sum": traffic(lambda: passes(fused_three, x, y, z)),
                "eager afterwards": traffic(lambda: passes(torch.tanh, x)),
                "memory, eager": memory(lambda: chain(x)),
                "memory": memory(lambda: fused(x)),
                "memory of a loss": memory(lambda: fused_loss(x)),
                "memory of a saved sum": memory(lambda: fused_three(x, y, z)),
                "memory after a product": memory(torch.compile(lambda: chain(w @ w))),
                "memory of both passes": memory(lambda: passes(fused, x)),
            }

        expected = {
            "chain": 2 + 4,  # the backward pass reads x, the output and its gradient
            "module": 2 + 3,
            "loss": 1 + 2,
            "saved sum": 5 + 3,
            "eager afterwards": 2 + 3,
            "memory, eager": [2, 3],
            "memory": [1, 1],
            "memory of a loss": [0, 0],
            "memory of a saved sum": [2, 2],
            "memory after a product": [2, 2],
            "memory of both passes": [1, 2],
        }
        self.check(body, expected)

    def test_the_gradient_of_a_bias_does_not_keep_that_of_the_activations_alive(self):
        def body():
            x, w = torch.ones(128, 128), torch.ones(128, 128)
            biases = [torch.ones(128, requires_grad=True) for _ in range(8)]

            def layers(x):
                for bias in biases:
                    x = torch.addmm(bias, x, w)
                return x

            return {"passes": memory(lambda: torch.autograd.grad(torch.compile(layers)(x), biases, x))[1] // 1}

        self.check(body, {"passes": 3})  # the output, and the gradients before and after one product

    def test_both_kinds_of_checkpointing_are_fused(self):
        def body():
            from torch.utils.checkpoint import checkpoint

            def passes(is_reentrant):
                x, gradient = torch.ones(N, requires_grad=True), torch.ones(N)
                function = torch.compile(lambda: checkpoint(chain, x, use_reentrant=is_reentrant))
                return traffic(lambda: function().backward(gradient))

            return {"reentrant": passes(True), "other": passes(False)}

        self.check(body, {"reentrant": 2 + 3, "other": 2 + 3})  # the backward pass reads x and the gradient

    def test_arithmetic_is_not_free_and_ddp_pays_for_gradients_that_it_only_copies(self):
        def arithmetic():
            x = torch.ones(N)
            return timed(lambda: torch.compile(chain)(x))

        assert_allclose(value(arithmetic, device=ARITHMETIC), 4 * N / 1e6, **CLOSE)

        class Model(nn.Module):
            def __init__(self):
                super().__init__()
                self.weight = nn.Parameter(torch.ones(N))

            def forward(self, x):
                return (self.weight * x).sin().sum()

        def body():
            model = nn.parallel.DistributedDataParallel(torch.compile(Model()), gradient_as_bucket_view=True)
            x = torch.ones(N)
            return {"step": traffic(lambda: model(x).backward())}

        # The forward pass reads two tensors and saves their product, from which and x the gradient follows.
        self.check(body, {"step": 3 + 3}, nodes=2, network={"latency": "1 ns", "bandwidth": "1 TB/s"})


def blocks(mask_mod):
    """Returns a mask of 3 × 3 blocks for two heads, and the scores that a kernel computes with it."""
    from torch.nn.attention.flex_attention import BlockMask

    partial = torch.tensor([[[1, 0, 0], [0, 1, 0], [0, 0, 0]], [[1, 0, 0], [1, 0, 0], [0, 1, 1]]])[None]
    full = torch.tensor([[[0, 0, 1], [0, 0, 0], [0, 0, 0]], [[0, 0, 0], [0, 1, 0], [0, 0, 0]]])[None]
    lists = [(one.sum(-1).int(), one.argsort(dim=-1, descending=True, stable=True).int()) for one in (partial, full)]
    mask = BlockMask.from_kv_blocks(*lists[0], *lists[1], BLOCK_SIZE=16, mask_mod=mask_mod, seq_lengths=(40, 40))
    partial, full = (
        one.bool().repeat_interleave(16, 2).repeat_interleave(16, 3)[..., :40, :40] for one in (partial, full)
    )
    return mask, full | (partial & mask_mod(0, 0, torch.arange(40)[:, None], torch.arange(40)))


def causal(b, h, q, k):
    return q >= k


@launches
class FlexAttention(unittest.TestCase):
    def test_values_and_gradients_follow_the_blocks_only_in_compiled_code(self):
        def body():
            from torch.nn.attention.flex_attention import flex_attention
            from torch.utils.checkpoint import checkpoint

            torch.set_default_device("cuda")
            sizes = (2, 2, 40, 16), (2, 1, 40, 16), (2, 1, 40, 32), (2, 40)
            inputs = q, k, v, bias = [torch.randn(one, dtype=torch.float64, requires_grad=True) for one in sizes]
            mask, visited = blocks(causal)

            def flex():
                return flex_attention(
                    q, k, v, lambda s, b, h, i, j: s + bias[h, j], mask, enable_gqa=True, return_lse=True
                )

            def plain(allowed):
                scores = (q @ k.mT / 4 + bias[:, None]).masked_fill(~allowed, -1e9)
                has_keys = allowed.any(-1)
                return scores.softmax(-1) @ v * has_keys[..., None], scores.logsumexp(-1).where(has_keys, -math.inf)

            def results(output, sums):
                loss = output.square().sum() + sums.clamp(min=-100).sum()
                return [one.detach() for one in (output, sums, *torch.autograd.grad(loss, inputs))]

            recomputed = torch.compile(lambda: checkpoint(flex, use_reentrant=False))
            return [
                (results(*torch.compile(flex)()), results(*plain(visited))),
                (results(*recomputed()), results(*plain(visited))),
                (results(*flex()), results(*plain(torch.ones(40, 40, dtype=torch.bool).tril()))),
            ]

        for cluster in ({}, {"step_time": "1 ms"}):
            for found, expected in value(body, **cluster):
                torch.testing.assert_close(found, expected, rtol=0, atol=1e-10)  # float64 sums in another order

    def test_it_costs_the_blocks_that_it_visits_with_and_without_values(self):
        def body(length):
            from torch.nn.attention.flex_attention import create_block_mask, flex_attention

            q, k, v = (torch.randn(1, 1, length, 64, device="cuda", requires_grad=True) for _ in range(3))
            slope, documents = torch.ones(1, device="cuda", requires_grad=True), torch.arange(length) // 128
            mods = causal, lambda b, h, i, j: documents[i] == documents[j]
            masks = [None, *(create_block_mask(one, None, None, length, length, "cuda") for one in mods)]

            def passes(mask):
                output = torch.compile(flex_attention)(q, k, v, lambda s, b, h, i, j: s * slope[h], mask)
                return torch.autograd.grad(output, (q, k, v, slope), q)

            times = [timed(lambda one=one: passes(one)) for one in masks]
            return times, memory(lambda: torch.compile(flex_attention)(q, k, v))[1] * SIZE / q.nbytes

        for length, keys in ((512, None), (4096, TIMING_ONLY)):
            times, peak = value(lambda n=length: body(n), keys=keys, device=ARITHMETIC)
            full, n = 3.5 * 4 * length**2 * 64 / 1e6, length // 128  # as in FlashAttention
            assert_allclose(times, [full, full * (n + 1) / (2 * n), full / n], **CLOSE)
            assert_allclose(peak, 1, atol=0.05)  # the output, and no scores

    def test_blocks_that_a_timing_only_run_cannot_know_get_a_note(self):
        def body():
            from torch.nn.attention.flex_attention import create_block_mask, flex_attention

            x = torch.randn(1, 1, 2048, 64, device="cuda")
            is_kept = x[0, 0, :, 0] > 0
            mask = create_block_mask(lambda b, h, i, j: is_kept[j], None, None, 2048, 2048, "cuda")
            return timed(lambda: torch.compile(flex_attention)(x, x, x, block_mask=mask))

        result = run(body, keys=TIMING_ONLY, device=ARITHMETIC)
        assert_allclose(result.summary["return_values"][0], 4 * 2048**2 * 64 / 1e6, **CLOSE)
        self.assertEqual(sum("all of its blocks are counted" in note for note in result.notes), 1)


@launches
class Counting(unittest.TestCase):
    def test_unusual_calls_are_counted(self):
        def body():
            from torch.nn.attention import SDPBackend, sdpa_kernel

            x, counter = torch.randn(1, 1, 16, 16, device="cuda"), torch.zeros(N, device="cuda")
            with sdpa_kernel(SDPBackend.CUDNN_ATTENTION):
                output = F.scaled_dot_product_attention(x, x, x)
            return traffic(lambda: counter.copy_(3)), counter[0].item(), output, (x @ x.mT / 4).softmax(-1) @ x

        result = run(body, device=TRAFFIC)
        moved, number, output, expected = result.summary["return_values"][0]
        assert_allclose([moved, number], [1, 3], **CLOSE)
        assert_allclose(output, expected, atol=1e-5)  # float32 sums in another order
        self.assertFalse(any("failed" in note for note in result.notes))

    def test_compiling_starts_no_processes(self):
        def body():
            torch.compile(chain)(torch.ones(N, device="cuda"))
            with self.assertRaises(ChildProcessError):
                os.waitpid(-1, os.WNOHANG)

        run(body)

    def test_mapping_a_file_is_free(self):
        def body():
            return timed(lambda: torch.from_file(__file__, size=64, dtype=torch.uint8))

        result = run(body, device=TRAFFIC)
        self.assertLess(result.summary["return_values"][0], 2e-6)  # the clock's own tick; writing 64 bytes takes 64 µs
        self.assertFalse(any("unknown" in note for note in result.notes))

    def test_an_error_in_counting_is_a_note_and_the_program_continues(self):
        def train():
            x = torch.linspace(0, 1, 256).view(1, 1, 16, 16).requires_grad_()
            y = torch.compile(chain)(F.scaled_dot_product_attention(x, x, x)).sin()
            return torch.autograd.grad(y.sum(), x)[0]

        def body(target):
            with mock.patch(target, side_effect=ZeroDivisionError("broken")):
                return train()

        expected = value(train)
        for target in ("_cost.operators._shape", "launcher._rank.memory.Share.resize", "launcher._rank.fusion._trace"):
            with self.subTest(target):
                result = run(lambda name=target: body(f"consim.{name}"))
                # Autograd may add the three float32 gradients of x in another order.
                assert_allclose(result.summary["return_values"][0], expected, rtol=1e-5, atol=1e-7)
                self.assertTrue(any("failed to count" in one and "broken" in one for one in result.notes))


if __name__ == "__main__":
    unittest.main()
