"""The simulated time and device memory of launched programs, against closed forms and data sheets."""

import time
import unittest
import warnings

import torch
import torch.distributed as dist
from environment import launches
from launching import NO_TCP
from numpy.testing import assert_allclose
from torch import nn
from torch.nn import functional as F

import consim

# On these devices, only arithmetic or only memory traffic matters, even for tiny tensors.
EXACT = dict(description="test", sources=["test"], kernel_time="1 ns", call_time="1 ns")
ARITHMETIC = dict(
    EXACT, peak_fp32="1 MFLOP/s", peak_tf32="4 MFLOP/s", peak_half="16 MFLOP/s", memory_bandwidth="1 TB/s"
)
TRAFFIC = dict(EXACT, peak_fp32="1 TFLOP/s", peak_half="16 TFLOP/s", memory_bandwidth="1 MB/s")
# Clock readings are a microsecond apart at least, and each operator adds a nanosecond.
CLOSE = dict(rtol=1e-3)


def run(body, nodes=1, backend="nccl", keys=None, **cluster):
    def main():
        dist.init_process_group(backend)
        return body()

    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.launch(main, {"topology": {"nodes": nodes}, "cluster": cluster}, set=keys)


def value(body, *args, **keys):
    return run(body, *args, **keys).summary["return_values"][0]


def timed(action):
    start = time.perf_counter()
    action()
    return time.perf_counter() - start


@launches
class Operators(unittest.TestCase):
    def test_products_run_at_the_rate_of_their_type_and_of_pytorchs_settings(self):
        def body():
            full, half = torch.ones(50, 50), torch.ones(50, 50, dtype=torch.bfloat16)
            image, weight = torch.ones(1, 50, 5, 10), torch.ones(50, 50, 1, 1)
            times = [timed(lambda: full @ full), timed(lambda: half @ half), timed(lambda: F.conv2d(image, weight))]
            torch.set_float32_matmul_precision("high")
            return [*times, timed(lambda: full @ full)]

        seconds = 2 * 50**3 / 1e6
        assert_allclose(value(body, device=ARITHMETIC), [seconds / k for k in (1, 16, 4, 4)], **CLOSE)
        assert_allclose(value(body, device=ARITHMETIC, precision="mixed"), [seconds / 16] * 4, **CLOSE)

    def test_the_key_precision_halves_only_float32_and_yields_to_autocast(self):
        def body():
            a, b, c, d = (torch.ones(10_000, dtype=one) for one in [torch.bfloat16] * 2 + [torch.float32] * 2)
            times = [timed(lambda: a + b), timed(lambda: c + d)]
            with torch.autocast("cuda", torch.bfloat16):
                return [*times, timed(lambda: c + d), timed(c.bfloat16)]

        assert_allclose(value(body, device=TRAFFIC, precision="mixed"), [0.06, 0.06, 0.12, 0.06], **CLOSE)

    def test_lookups_and_fills_touch_only_what_they_need(self):
        def body():
            rows, table, other = torch.arange(10), torch.ones(1000, 100), torch.ones(10, 100)
            actions = [lambda: F.embedding(rows, table), lambda: table[rows], lambda: table.index_add_(0, rows, other)]
            return list(map(timed, [*actions, table.zero_, lambda: other.copy_(table[:10])]))

        sizes = [8080, 8080, 12080, 400_000, 8000]
        assert_allclose(value(body, device=TRAFFIC), [size / 1e6 for size in sizes], **CLOSE)

    def test_attention_has_the_flop_of_flash_attention(self):
        def body():
            q = torch.randn(1, 1, 1024, 64, requires_grad=True)

            def attend(is_causal):
                return torch.autograd.grad(F.scaled_dot_product_attention(q, q, q, is_causal=is_causal), q, q)

            return [timed(lambda: attend(False)), timed(lambda: attend(True))]

        # 36 of the 64 blocks of 128 × 128 scores aren't masked. Adding the three gradients takes 0.01 %.
        full = 3.5 * 4 * 1024**2 * 64 / 1e6
        assert_allclose(value(body, device=ARITHMETIC), [full, full * 36 / 64], rtol=5e-3)

    def test_checkpointing_is_charged_for_what_it_recomputes(self):
        def body():
            from torch.utils import checkpoint

            q = torch.randn(1, 1, 512, 32, requires_grad=True, device="cuda")
            block = lambda x: F.scaled_dot_product_attention(x, x, x).sin().sum()  # noqa: E731
            times = [timed(lambda: block(q).backward())]
            for kept in ([torch.ops.aten._scaled_dot_product_flash_attention.default], []):
                policy = lambda kept=kept: checkpoint.create_selective_checkpoint_contexts(kept)  # noqa: E731
                times.append(
                    timed(
                        lambda p=policy: checkpoint.checkpoint(block, q, use_reentrant=False, context_fn=p).backward()
                    )
                )
            return times

        plain, kept, recomputed = value(body, device=ARITHMETIC)
        assert_allclose([kept / plain, recomputed / plain], [1, 4.5 / 3.5], rtol=5e-3)  # besides elementwise kernels

    def test_products_and_attention_may_have_their_own_efficiency_and_then_add_their_memory_time(self):
        def body():
            x = torch.ones(1, 1, 50, 50, dtype=torch.bfloat16)
            return timed(lambda: x[0, 0] @ x[0, 0]), timed(lambda: F.scaled_dot_product_attention(x, x, x))

        device = {**ARITHMETIC, "memory_bandwidth": "1 MB/s", "product_efficiency": 0.5, "attention_efficiency": 0.25}
        memory = 2 * 5000 / 1e6  # one tensor is read, and one written
        assert_allclose(value(body, device=device), [2 * 50**3 / 8e6 + memory, 4 * 50**3 / 4e6 + memory], **CLOSE)
        overlapping = value(body, device={**device, "product_overlap": 0.75})
        assert_allclose(overlapping, [2 * 50**3 / 8e6 + memory / 4, 4 * 50**3 / 4e6 + memory], **CLOSE)

    def test_an_a100_multiplies_as_fast_as_published(self):
        def body():
            a, b = (torch.ones(shape, dtype=torch.bfloat16) for shape in [(8192, 1024), (1024, 4096)])
            return timed(lambda: a @ b)

        # ai-dynamo/aiconfigurator measures 0.289 ms in a short benchmark, which is faster than training sustains.
        self.assertTrue(1 < value(body, keys={"run.timing_only": True}, device="a100-sxm4-80gb") / 0.289e-3 < 1.3)

    def test_sync_batch_norm_costs_a_batch_norm_and_two_all_reduces(self):
        def body():
            x = torch.randn(4, 8, 16, 16, device="cuda", requires_grad=True)
            layers = nn.BatchNorm2d(8), nn.SyncBatchNorm(8)
            return [timed(lambda one=one: torch.autograd.grad(one(x), x, x)) for one in layers]

        plain, synchronized = value(body, 2, device=TRAFFIC, network={"latency": "1 ms", "bandwidth": "1 TB/s"})
        assert_allclose(synchronized, plain + 4e-3, rtol=1e-2)  # the statistics themselves are 0.4 % of the bytes


@launches
class HostAndDevice(unittest.TestCase):
    def test_the_host_runs_ahead_until_it_needs_a_value(self):
        def body():
            large, tiny = torch.ones(100, 100), torch.ones(1)
            small = lambda: [tiny.add_(1) for _ in range(100)]  # noqa: E731
            torch.cuda.synchronize()
            waits = [lambda: None, torch.cuda.synchronize, tiny.item]
            times = [timed(lambda w=wait: (large @ large, w(), small(), torch.cuda.synchronize())) for wait in waits]
            return [*times, timed(lambda: (small(), large @ large))]

        # The product takes 2 s, and enqueuing the small operators 1 s. An idle device can't make up for that.
        assert_allclose(value(body, device={**ARITHMETIC, "call_time": "10 ms"}), [2, 3, 3, 3], **CLOSE)

    def test_copies_to_and_from_the_host_cross_its_link(self):
        def body():
            tensor = torch.ones(250_000, device="cuda")
            there, buffer = tensor.cpu(), torch.empty(250_000, device="cpu", pin_memory=True)
            copies = [tensor.cpu, there.cuda, lambda: buffer.copy_(tensor), lambda: tensor.copy_(there)]
            return [*map(timed, copies), round(timed(there.cpu), 3)]

        assert_allclose(value(body, device={**ARITHMETIC, "host_bandwidth": "1 MB/s"}), [1, 1, 1, 1, 0], **CLOSE)

    def test_memory_follows_the_live_tensors_on_the_device(self):
        def body():
            tensor = torch.ones(1 << 20, device="cuda")
            view, kept = tensor[:5], tensor.cpu()
            found = [torch.cuda.memory_allocated()]
            del tensor
            (torch.ones(1 << 21, device="cuda") + 1).sum()
            found += [torch.cuda.memory_allocated(), torch.cuda.max_memory_allocated()]
            view.untyped_storage().resize_(0)
            torch.cuda.reset_peak_memory_stats()
            return [*found, torch.cuda.max_memory_allocated(), kept.nbytes, torch.cuda.mem_get_info()[0]]

        result = run(body, device={**ARITHMETIC, "memory": "16 MiB", "compute_capability": 8.0})
        self.assertEqual(result.summary["return_values"][0], [size << 20 for size in (4, 4, 20, 0, 4, 16)])
        self.assertEqual(result.table("nodes").peak_memory[0], 20 << 20)
        self.assertEqual(sum("would run out of memory" in note for note in result.notes), 1)


@launches
class Nccl(unittest.TestCase):
    SLOW = {"latency": "10 us", "bandwidth": "100 MB/s", **NO_TCP}

    def test_it_pipelines_broadcast_and_reduce_and_gloo_does_not(self):
        def body():
            tensor = torch.ones(4 << 20)
            return [timed(lambda one=one: one(tensor, 1)) for one in (dist.broadcast, dist.reduce)]

        whole = (16 << 20) / 1e8  # it is sent in 16 slices, across three hops
        assert_allclose(value(body, 4, network=self.SLOW), [whole * 18 / 16] * 2, **CLOSE)
        # gloo's reduce passes all but two segments around the ring, and then gathers three quarters.
        assert_allclose(value(body, 4, "gloo", network=self.SLOW), [3 * whole, (14 / 16 + 0.75) * whole], **CLOSE)

    def test_it_uses_all_ports_of_a_server_and_a_message_uses_one(self):
        def body():
            rank, whole = dist.get_rank(), torch.empty(1 << 28, device="meta")
            times = [timed(lambda: dist.all_gather_into_tensor(whole, whole[: 1 << 26]))]
            times.append(timed(lambda: dist.all_reduce(whole)))
            for peer in (1, 2):
                dist.barrier()
                exchange = {0: lambda p=peer: dist.send(whole, p), peer: lambda: dist.recv(whole, 0)}
                times.append(timed(exchange.get(rank, list)))
            return [*times, torch.cuda.device_count()]

        network = {**self.SLOW, "collective": "pipelined_ring", "servers": {"gpus": 2, "ports": 2, "link": "nvlink3"}}
        found, size = value(body, 4, keys={"run.timing_only": True}, network=network), 1 << 30
        assert_allclose(found, [0.75 * size / 2e8, 1.5 * size / 2e8, size / 215e9 + 1e-5, size / 1e8, 2], **CLOSE)

    def test_a_send_has_the_channels_of_its_group_only_in_a_batch_or_with_a_device_id(self):
        def body():
            tensor, first = torch.empty(7_000_000, device="meta"), dist.get_rank() == 0
            eager, times = dist.new_group(device_id=torch.device("cuda:0")), []
            call, peer = (dist.isend, 1) if first else (dist.irecv, 0)
            for start in (
                lambda: call(tensor, peer),
                lambda: dist.batch_isend_irecv([dist.P2POp(call, tensor, peer)])[0],
                lambda: call(tensor, peer, group=eager),
            ):
                dist.barrier()
                times.append(timed(lambda start=start: dist.get_rank() < 2 and start().wait()))
            return times

        found = value(body, 9, keys={"run.timing_only": True}, network={"link": "infiniband-ndr"})
        # Two ranks fill the port, and nine have two channels for each peer. A clock reading takes a microsecond.
        assert_allclose(found, [28.2e-6 + 28e6 / rate for rate in (48e9, 28e9, 28e9)], atol=2e-6)

    def test_a_group_uses_only_the_ports_of_its_own_gpus(self):
        def body():
            pair = dist.new_group([0, 2])
            whole = torch.empty(1 << 28, device="meta")
            return timed(lambda: dist.all_reduce(whole, group=pair)) if dist.get_rank() in (0, 2) else 0

        network = {**self.SLOW, "servers": {"gpus": 2, "ports": 2}}
        assert_allclose(value(body, 4, keys={"run.timing_only": True}, network=network), 2**30 / 1e8, **CLOSE)

    def test_the_all_reduce_follows_the_backend_unless_the_scenario_names_one(self):
        def hops(backend, **network):
            def body():
                return timed(lambda: dist.all_reduce(torch.empty(2, device="meta")))

            keys = {"run.timing_only": True, "script.identical_ranks": True}
            return value(body, 16, backend, keys, network={"latency": "1 s", **network})

        found = [hops("nccl"), hops("gloo"), hops("nccl", collective="ring"), hops("gloo", collective="nccl")]
        assert_allclose(found, [2 * 4, 1 + 2 * 15, 2 * 15, 2 * 4], **CLOSE)

    def test_gloo_broadcasts_to_all_children_at_once_and_reduces_on_a_ring(self):
        def body():
            tensor = torch.empty(10**8, dtype=torch.uint8, device="meta")
            return [timed(lambda one=one: one(tensor, 0)) for one in (dist.broadcast, dist.reduce)]

        keys = {"run.timing_only": True, "script.identical_ranks": True}
        for sharing in ("nic", "flows"):
            found = value(body, 8, "gloo", keys, network={**self.SLOW, "sharing": sharing})
            assert_allclose(found, [3 + 2 + 1, 94 / 96 + 7 / 8], **CLOSE)

    def test_it_may_have_its_own_rates_and_reduce_in_the_switch(self):
        def body():
            whole = torch.empty(1 << 28, device="meta")
            gather = timed(lambda: dist.all_gather_into_tensor(whole, whole[: 1 << 26]))
            return gather, timed(lambda: dist.all_reduce(whole)), timed(dist.barrier)

        rates = {"latency": "1 ms", "bandwidth": "50 MB/s", "switch_reduction": "80 MB/s"}
        network = {**self.SLOW, "collective": "pipelined_ring", "nccl": rates}
        found = value(body, 4, keys={"run.timing_only": True}, network=network)
        assert_allclose(found, [0.75 * 2**30 / 5e7, 1.25 * 2**30 / 8e7, 2e-3], **CLOSE)

    def test_the_groups_of_a_mesh_share_the_port_of_their_server(self):
        def body():
            shards = dist.get_world_size() // 2
            pairs = [dist.new_group([first, first + shards]) for first in range(shards)]
            shard = torch.empty((1 << 28) // shards, device="meta")
            return timed(lambda: dist.all_reduce(shard, group=pairs[dist.get_rank() % shards]))

        for gpus, are_identical in ((1, False), (2, False), (8, True)):
            keys = {"run.timing_only": True, "script.identical_ranks": are_identical}
            found = value(body, 2 * gpus, keys=keys, network={**self.SLOW, "servers": {"gpus": gpus}})
            assert_allclose(found, (1 << 30) / 1e8, **CLOSE)

    def test_only_the_stream_that_waits_is_held_up(self):
        def body():
            side, message, factor = torch.cuda.Stream(), torch.ones(250_000, device="cuda"), torch.ones(100, 100)

            def step(waits_first):
                side.wait_stream(torch.cuda.current_stream())
                factor @ factor
                if waits_first:
                    side.wait_stream(torch.cuda.current_stream())
                with torch.cuda.stream(side):
                    dist.all_reduce(message)
                torch.cuda.current_stream().wait_stream(side)

            return [timed(lambda: step(False)), timed(lambda: step(True)), message[0].item()]

        # The product takes 2 s, and the all-reduce 1 s.
        network = {"latency": "1 us", "bandwidth": "1 MB/s", **NO_TCP}
        assert_allclose(value(body, 2, device=ARITHMETIC, network=network), [2, 3, 4], **CLOSE)
        assert_allclose(value(body, 2, "gloo", device=ARITHMETIC, network=network), [3, 3, 4], **CLOSE)

    def test_a_stream_keeps_the_order_of_its_work_and_follows_the_host(self):
        def body():
            side, message, factor = torch.cuda.Stream(), torch.ones(250_000, device="cuda"), torch.ones(100, 100)
            other = dist.new_group()
            dist.barrier(other)

            def on_side(*actions):
                with torch.cuda.stream(side):
                    for action in actions:
                        action()

            def step(*actions):
                torch.cuda.synchronize()
                side.wait_stream(torch.cuda.current_stream())
                return timed(lambda: [action() for action in (*actions, torch.cuda.synchronize)])

            reduce, multiply = lambda: dist.all_reduce(message), lambda: factor @ factor
            return [
                step(lambda: on_side(reduce, lambda: dist.all_reduce(message, group=other))),
                step(lambda: on_side(reduce, message[0].item), multiply),
                step(multiply, lambda: time.sleep(5), lambda: on_side(reduce)),
            ]

        network = {"latency": "1 us", "bandwidth": "1 MB/s", **NO_TCP}
        assert_allclose(value(body, 2, device=ARITHMETIC, network=network), [1 + 1, 1 + 2, 2 + 5 + 1], **CLOSE)

    def test_kernels_that_overtake_the_communication_of_their_stream_are_noted(self):
        def body(waits):
            side, weight = torch.cuda.Stream(), torch.ones(4, device="cuda", requires_grad=True)
            with torch.cuda.stream(side):
                dist.all_reduce(message := torch.ones(4, device="cuda"))
                if waits:
                    side.synchronize()
                (weight * message).sum().backward()

        for cluster in ({"device": ARITHMETIC}, {"step_time": "1 s"}):
            found = [run(lambda one=one: body(one), 2, network=self.SLOW, **cluster).notes for one in (False, True)]
            self.assertEqual([sum("side stream" in note for note in notes) for notes in found], [1, 0])

    def test_the_streams_of_fsdp_and_ddp_need_no_note(self):
        def body():
            from torch.distributed import fsdp

            for wrap in (fsdp.fully_shard, fsdp.FullyShardedDataParallel, nn.parallel.DistributedDataParallel):
                optimizer = torch.optim.SGD((model := wrap(nn.Linear(4, 4).cuda())).parameters(), lr=0.01)
                for _ in range(3):
                    model(torch.ones(2, 4, device="cuda")).sum().backward()
                    optimizer.step()

        self.assertNotIn("side stream", str(run(body, 2, device=ARITHMETIC, network=self.SLOW).notes))

    def test_a_collective_on_another_stream_can_still_deadlock(self):
        def body():
            with torch.cuda.stream(torch.cuda.Stream()):
                if dist.get_rank() == 0:
                    dist.all_reduce(torch.ones(2))

        with self.assertRaisesRegex(consim.LaunchError, "deadlock: rank 0 waits in all_reduce"):
            run(body, 2)

    def test_fsdp_hides_all_but_the_first_gather_and_the_last_reduction(self):
        def body():
            from torch.distributed.fsdp import fully_shard

            model = nn.Sequential(*(nn.Linear(64, 64, bias=False) for _ in range(12)))
            for part in (*model, model):
                fully_shard(part)
            optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
            step = lambda: (model(torch.ones(32, 64, requires_grad=True)).sum().backward(), optimizer.step())  # noqa: E731
            return [timed(step) for _ in range(2)][-1]

        fast, slow = (
            value(body, 2, device=ARITHMETIC, network={"latency": "1 us", "bandwidth": one})
            for one in ("1 TB/s", "1 MB/s")
        )
        # Of 36 collectives, the first gather of each pass and the last reduction have nothing to hide behind.
        self.assertTrue(2 <= round((slow - fast) / (64 * 64 * 2 / 1e6)) <= 3, (fast, slow))
