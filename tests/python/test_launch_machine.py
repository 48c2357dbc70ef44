"""The machine that a launched program finds, on a host without a GPU. test_stand_in_gpu.py has one."""

import concurrent.futures
import os
import unittest

import torch
import torch.distributed as dist
from environment import current, launches
from launching import BANDWIDTH, LATENCY, launch, returned, train
from numpy.testing import assert_allclose
from torch import nn

QUESTIONS = """
import torch
def ask():
    gpu = torch.cuda.get_device_properties(0)
    moved = torch.ones(2).to("cuda").sum().item()
    return torch.cuda.device_count(), gpu.name, torch.cuda.get_device_capability(), gpu.total_memory >> 20, moved
"""


@launches
class Machine(unittest.TestCase):
    def test_packages_threads_and_hooks_find_the_gpus_of_the_scenario(self):
        def body(rank):
            installed = {"__name__": "library"}
            exec(compile(QUESTIONS, "/lib/site-packages/library.py", "exec"), installed)
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                assert pool.submit(installed["ask"]).result() == installed["ask"]()
            answers = []
            (x := torch.ones([], requires_grad=True)).register_hook(lambda _: answers.append(installed["ask"]()))
            x.backward()
            assert answers == [installed["ask"]()]
            assert "ACCELERATE_USE_CPU" not in os.environ
            return installed["ask"](), [
                int(os.environ[one]) for one in ("GROUP_RANK", "LOCAL_RANK", "LOCAL_WORLD_SIZE")
            ]

        devices = ["v100-sxm2-16gb"] * 2 + ["l40s-48gb"] * 2
        found = returned(body, cluster={"device": devices}, script__ranks_per_server=2)
        self.assertEqual(found[0], ((2, "NVIDIA Tesla V100 SXM2, 16 GB", (7, 0), 16160, 2), [0, 0, 2]))
        self.assertEqual(found[3], ((2, "NVIDIA L40S, 48 GB", (8, 9), 45457, 2), [1, 1, 2]))

    def test_what_the_scenario_leaves_open_has_a_note(self):
        network = {"sharing": "flows", "fabric": {"kind": "fat_tree", "hosts_per_switch": 2}}
        cluster = {"device": "cpu-2x-xeon-6148", "network": network}
        notes = "".join(launch(lambda rank: torch.cuda.get_device_capability(), cluster=cluster).notes)
        self.assertIn("script.ranks_per_server = 2", notes)
        self.assertIn("lacks memory or compute_capability", notes)

    def test_activations_under_autocast_have_two_bytes_and_events_time_them(self):
        def body(rank):
            with torch.no_grad(), torch.autocast("cuda"):
                y = nn.Linear(8, 250).cuda()(torch.ones(4, 8).cuda())
                assert nn.functional.avg_pool3d(y.view(1, 1, 10, 10, 10), 2).dtype == y.dtype  # a CPU lacks this kernel
            before, after = (torch.cuda.Event(enable_timing=True) for _ in range(2))
            before.record()
            dist.broadcast(y, 0)
            after.record()
            return y.dtype, before.elapsed_time(after) / 1000

        dtype, seconds = returned(body, nodes=2)[1]
        self.assertEqual(dtype, torch.float16)
        self.assertAlmostEqual(seconds, 2 * LATENCY + 2000 / BANDWIDTH, delta=2e-6)  # a reading takes a microsecond

    def test_a_device_is_selected_for_a_block_and_returned_tensors_may_share_memory(self):
        def body(rank):
            found, second = [], torch.cuda.device(1)
            for block in (second, second, torch.accelerator.device_index(1)):
                with block:
                    found.append(torch.cuda.current_device())
                found.append(torch.cuda.current_device())
            return found, (x := torch.ones(1)), x.view(torch.int32)

        found, number, bits = returned(body, nodes=2)[0]
        self.assertEqual((found, number.item(), bits.item()), ([1, 0] * 3, 1, 127 << 23))

    def test_autocast_saves_some_time_and_hardly_changes_the_gradient(self):
        def body(rank, enabled):
            torch.manual_seed(0)
            layers = nn.Conv1d(4, 8, 1), nn.TransformerEncoderLayer(16, 2, 16, 0.0, batch_first=True), nn.Flatten()
            model = nn.Sequential(*layers, nn.Linear(128, 2)).cuda()
            initial = nn.utils.parameters_to_vector(model.parameters()).detach()
            model.forward = torch.autocast("cuda", enabled=enabled)(model.forward)
            return train(model, 2, batch=(torch.randn(64, 4, 16), torch.arange(64) % 2)) - initial

        # Without the time of dispatching, which would hide that of the kernels.
        device = {"description": "", "sources": [], "peak_fp32": "1 GFLOP/s", "memory_bandwidth": "1 GB/s"}
        plain, mixed = (launch(lambda rank, on=on: body(rank, on), 1, {"device": device}) for on in (False, True))
        self.assertTrue(0.5 < mixed.simulated_seconds / plain.simulated_seconds < 1)  # at best, half the bytes
        exact, rounded = (one.summary["return_values"][0] for one in (plain, mixed))
        self.assertTrue(1e-5 < (rounded - exact).norm() / exact.norm() < 0.03)  # float16 has 11 bits; ReLUs may flip

    def test_shards_draw_different_numbers_and_their_replicas_the_same(self):
        def body(rank, seed):
            from torch.distributed.fsdp import fully_shard

            torch.manual_seed(seed)
            mesh = dist.init_device_mesh("cuda", (2, 2), mesh_dim_names=("replica", "shard"))
            layer = fully_shard(nn.Linear(4, 4, device="meta"), mesh=mesh)
            layer.to_empty(device="cuda").reset_parameters()
            x = dist.tensor.randn(64, device_mesh=mesh, placements=[dist.tensor.Replicate()] * 2, requires_grad=True)
            y = torch.utils.checkpoint.checkpoint(nn.functional.dropout, x, use_reentrant=True)
            y.sum().backward()
            assert torch.equal(x.grad.to_local() == 0, y.to_local() == 0)
            dist.broadcast(first := y.to_local().detach().clone(), 0)
            assert torch.equal(first, y.to_local())
            return layer.weight.full_tensor().tolist(), torch.rand([]).item()

        for has_one_seed in (True, False):
            weights, draws = zip(*returned(lambda rank, one=has_one_seed: body(rank, 0 if one else rank)))
            self.assertEqual((weights[0], len(set(map(tuple, weights[0])))), (weights[3], 4))
            self.assertEqual(len(set(draws)), 1 if has_one_seed else 4)

    @current  # PyTorch 2.8 rejects it under any dispatch mode
    def test_flex_attention_has_a_backward_pass(self):
        def body(rank):
            from torch.nn.attention.flex_attention import flex_attention

            x = torch.randn(1, 1, 16, 16, device="cuda", requires_grad=True)
            kinds = flex_attention, nn.functional.scaled_dot_product_attention
            return [torch.autograd.grad(attend(x, x, x).square().sum(), x)[0] for attend in kinds]

        assert_allclose(*returned(body, nodes=1, cluster={})[0], atol=1e-4)  # float32 sums in another order


if __name__ == "__main__":
    unittest.main()
