"""Timing without arithmetic. The oracle is the real run of the same program, or a closed form."""

import os
import pathlib
import resource
import subprocess
import sys
import tempfile
import time
import unittest
import unittest.mock
import warnings

import torch
import torch.distributed as dist
from environment import launches
from numpy.testing import assert_allclose, assert_array_equal
from torch import nn
from torch.nn import functional as F

import consim

TIMING = {"run.timing_only": True}
COPIES = {**TIMING, "script.identical_ranks": True}


def launch(body, *args, nodes=2, keys=None, **cluster):
    def main():
        dist.init_process_group("nccl")
        return body(*args)

    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.launch(main, {"topology": {"nodes": nodes}, "cluster": cluster}, set=keys)


def train(how):
    """Some tensors of this model are large enough to be skipped, and others aren't."""
    from torch.distributed.device_mesh import init_device_mesh
    from torch.distributed.fsdp import fully_shard

    layers = [nn.Embedding(600, 128), nn.TransformerEncoderLayer(128, 2, 600, batch_first=True), nn.RMSNorm(128)]
    model = nn.Sequential(*layers, nn.Linear(128, 600)).cuda()
    if how == "ddp":
        model = nn.parallel.DistributedDataParallel(model)
    if how == "hsdp":
        mesh = init_device_mesh("cuda", (2, 2), mesh_dim_names=("replicas", "shards"))
        for part in (model[1], model):
            fully_shard(part, mesh=mesh)
    optimizer = torch.optim.AdamW(model.parameters())
    loader = torch.utils.data.DataLoader(torch.randint(600, (12, 16)), 4, shuffle=True)
    for tokens in loader:
        with torch.autocast("cuda", torch.bfloat16, enabled=how == "ddp"):
            loss = F.cross_entropy(model(tokens.cuda()).flatten(0, 1), tokens.flatten())
        loss.backward()
        nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        if how == "by hand":
            for parameter in model.parameters():
                parameter.data -= 0.1 * parameter.grad
                dist.all_reduce(parameter.data, dist.ReduceOp.AVG)
        else:
            optimizer.step()
        optimizer.zero_grad()
        loss.item()
    dist.all_gather_object(ranks := [None] * dist.get_world_size(), "rank")
    return ranks


@launches
class Launch(unittest.TestCase):
    def test_it_has_the_time_traffic_and_memory_of_the_real_launch(self):
        for how, nodes in (("ddp", 2), ("by hand", 2), ("hsdp", 4)):
            real, *timed = (launch(train, how, nodes=nodes, keys=keys) for keys in (None, TIMING, COPIES))
            for other in timed:
                with self.subTest(how):
                    assert_array_equal(other.steps.simulated_time, real.steps.simulated_time)
                    assert_array_equal(other.table("nodes"), real.table("nodes"))
                    self.assertEqual(len(other.steps), 3)
                    self.assertTrue(other.steps[["train_loss", "consensus_distance"]].isna().all(axis=None))
                    self.assertEqual(other.summary["return_values"][0], ["rank"] * nodes)

    def test_a_tensor_may_exceed_the_memory_of_the_host(self):
        def body(device):
            before, tensor = resource.getrusage(0).ru_maxrss, torch.ones(1 << 38, device=device)
            start = time.perf_counter()
            dist.all_reduce(tensor)
            return time.perf_counter() - start, resource.getrusage(0).ru_maxrss - before

        for device in ("cuda", "meta"):
            network = {"bandwidth": "1 GB/s", "latency": "1 us", "tcp": {"enabled": False}}
            result = launch(body, device, keys=TIMING, network=network)
            seconds, kilobytes = result.summary["return_values"][0]
            assert_allclose(seconds, 2**40 / 1e9, rtol=1e-6)  # the latency adds 2 us to 1,100 s
            self.assertLess(kilobytes, 100_000)

    def test_shapes_that_depend_on_values_are_rejected_and_decisions_are_noted(self):
        def route(how):
            experts = nn.Linear(512, 512)(torch.ones(8, 512)).argmax(1)
            return {
                "nonzero": lambda: (experts == 0).nonzero(),
                "mask": lambda: experts[experts > 0],
                "list": experts.tolist,
                "item": experts[0].item,
            }[how]()

        for how in ("nonzero", "mask"):
            with self.assertRaisesRegex(consim.LaunchError, r"test_timing_only.py:\d+.*depends on values"):
                launch(route, how, nodes=1, keys=TIMING)
        for how in ("list", "item"):
            self.assertIn("decides on a shape or a branch", launch(route, how, nodes=1, keys=TIMING).notes[0])

    def test_a_mask_with_real_values_selects_from_a_skipped_tensor(self):
        def body():
            x, keep = torch.randn(256, 512, requires_grad=True), torch.arange(256) % 4 == 0
            x[keep].sum().backward()
            return x[keep].shape, x.T[:, keep].shape, x.masked_select(keep[:, None]).shape

        self.assertEqual(launch(body, keys=TIMING).summary["return_values"][0], ((64, 512), (512, 64), (64 * 512,)))

    def test_identical_ranks_reject_what_they_cannot_copy(self):
        with self.assertRaisesRegex(consim.InputError, "expected run.timing_only = true"):
            launch(list, keys={"script.identical_ranks": True})
        with self.assertRaisesRegex(consim.LaunchError, "uses send or recv"):
            launch(lambda: dist.send(torch.ones(1), 1), keys=COPIES)
        with self.assertRaisesRegex(consim.LaunchError, "don't cover all ranks"):
            launch(lambda: dist.barrier(dist.new_group([0, 1])), nodes=3, keys=COPIES)

    def test_identical_ranks_may_jitter_while_rank_0_reads_the_clock(self):
        def body():
            pair, _ = dist.new_subgroups(2)
            for _ in range(3):
                torch.ones(4096, 4096) @ torch.ones(4096, 4096)
                work = dist.all_reduce(torch.ones(1), group=pair, async_op=True)
                work.is_completed(), work.wait()
                seconds = time.perf_counter()
            return seconds

        jitter = {"kind": "lognormal", "sigma": 0.3}
        every, copied = (launch(body, nodes=8, keys=keys, jitter=jitter) for keys in (TIMING, COPIES))
        self.assertLessEqual(every.simulated_seconds, copied.simulated_seconds)
        self.assertEqual(every.summary["return_values"][0], copied.summary["return_values"][0])
        self.assertIn("faster ranks may wait", copied.notes[0])

    def test_the_default_type_may_change(self):
        def body():
            first = torch.empty(512, 512)
            torch.set_default_dtype(torch.bfloat16)
            return first.dtype, torch.empty(512, 512).dtype

        self.assertEqual(launch(body, keys=TIMING).summary["return_values"][0], (torch.float32, torch.bfloat16))

    def test_a_proxy_takes_the_step_time_and_the_message_size_of_a_timing_run(self):
        def local_sgd(width, averages):
            model = nn.Linear(width, width, bias=False)
            optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
            for _ in range(3):
                (loss := model(torch.ones(width, width)).sum()).backward()
                optimizer.step()
                optimizer.zero_grad()
                if averages:
                    dist.all_reduce(model.weight.data)
                    dist.all_reduce(loss.detach())
                    dist.all_gather_object([None, None], "not a part of the model")

        network = {"bandwidth": "1 GB/s", "latency": "1 us"}
        keys = launch(local_sgd, 32768, False, nodes=1, keys=TIMING).proxy_keys()
        large = launch(local_sgd, 32768, True, keys=TIMING, network=network)
        assert_allclose(float(large.proxy_keys()["cluster.step_time"][:-2]), large.steps.simulated_time.diff()[1])
        proxy = launch(local_sgd, 8, True, keys=keys, network=network)
        self.assertEqual(keys["cluster.message_size"], f"{4 * 32768**2} B")
        assert_array_equal(proxy.steps.bytes_sent, large.steps.bytes_sent)
        # Only the second step has all its work, and no more. Its objects take a few operators.
        assert_allclose(proxy.steps.simulated_time.diff()[1], large.steps.simulated_time.diff()[1], rtol=1e-4)
        self.assertTrue(proxy.steps.train_loss.notna().all())


def timed_run(model, batch_size=8, keys=None, **options):
    data = torch.ones(batch_size, 8), torch.zeros(batch_size, dtype=torch.long)
    scenario = {
        "topology": {"family": "complete", "nodes": 1},
        "cluster": {"device": "a100-sxm4-80gb", "precision": "mixed"},
        "workload": {"batch_size": batch_size},
        "run": {"steps": 2, "timing_only": True},
    }
    return consim.run(scenario, set=keys, model=model, loss=F.cross_entropy, train=data, test=data, **options)


@launches
class Models(unittest.TestCase):
    def test_a_meta_model_takes_the_time_of_the_real_one(self):
        def make():
            return nn.Sequential(nn.Linear(8, 400), nn.BatchNorm1d(400), nn.GELU(), nn.Linear(400, 400), nn.Dropout())

        with torch.device("meta"):
            meta = make()
        for options in ({}, {"optimizer": torch.optim.AdamW}, {"keys": {"workload.micro_batch_size": 3}}):
            with self.subTest(options):
                self.assertEqual(timed_run(meta, **options).proxy_keys(), timed_run(make(), **options).proxy_keys())
        with self.assertRaisesRegex(consim.InputError, "meta device, which requires run.timing_only"):
            timed_run(meta, keys={"run.timing_only": False})

    def test_the_simulated_precision_is_that_of_the_training_and_convolutions_use_tf32(self):
        device = {"description": "limited by arithmetic", "sources": ["made up"], "memory_bandwidth": "1e9 GB/s"}
        device["peak_fp32"] = "1 MFLOP/s"
        tensor_cores = {**device, "peak_tf32": "2 MFLOP/s", "peak_half": "4 MFLOP/s"}
        linear = nn.Linear(8, 64, bias=False)
        convolution = nn.Sequential(nn.Unflatten(1, (8, 1)), nn.Conv1d(8, 64, 1, bias=False), nn.Flatten())
        flop = 2 * 2 * 2 * 8 * 8 * 64  # two steps, each with a forward product and one for the weights' gradient
        for model, profile, keys, speedup in (
            (linear, tensor_cores, {}, 1),
            (convolution, tensor_cores, {}, 2),
            (linear, tensor_cores, {"workload.precision": "bfloat16"}, 4),
            (convolution, device, {"workload.precision": "bfloat16"}, 1),
        ):
            with self.subTest(model=model, keys=keys):
                auto, float32 = (
                    timed_run(model, keys={**keys, "cluster": {"device": profile, **more}}).simulated_seconds
                    for more in ({}, {"precision": "float32"})
                )
                assert_allclose(float32 - auto, flop / 1e6 * (1 - 1 / speedup), atol=1e-8)  # nanoseconds

    def test_seven_billion_parameters_run_at_a_plausible_fraction_of_the_peak(self):
        with torch.device("meta"):
            model = nn.Sequential(*(nn.Linear(a, b) for a, b in [(8, 8192), *[(8192, 8192)] * 104, (8192, 2)]))
        self.assertTrue(0.5 < 2 * 6 * 7e9 * 4096 / 312e12 / timed_run(model, 4096).simulated_seconds < 0.8)

    def test_only_a_real_model_may_depend_on_its_values(self):
        class Routed(nn.Linear):
            def forward(self, x):
                y = super().forward(x)[:, :2]
                return y + y[y[:, 0] > 0].sum()

        with unittest.mock.patch("consim._state.skeleton.LARGE_MODEL", 0):
            self.assertEqual(timed_run(Routed(8, 1 << 14)).status, "complete")
        with self.assertRaisesRegex(consim.InputError, "depends on values"):
            timed_run(Routed(8, 2, device="meta"))

    def test_profiling_a_large_built_in_model_needs_no_memory_for_it(self):
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "text.txt").write_text("a few words " * 10_000)
            pathlib.Path(folder, "large.toml").write_text(
                'topology = { family = "ring", nodes = 4 }\nrun.steps = 3\n[workload]\ndataset = "text"\n'
                'file = "text.txt"\ncontext = 2048\nbatch_size = 1\n'
                'model = { name = "gpt", width = 4096, layers = 8, heads = 32 }\n'
            )
            code = (
                "import atexit, runpy; atexit.register(lambda: print(open('/proc/self/status').read()));"
                "runpy.run_module('consim', run_name='__main__')"
            )
            command = [sys.executable, "-c", code, "profile", os.path.join(folder, "large.toml")]
            text = subprocess.run(command, capture_output=True, text=True, check=True).stdout
        gflop = float(next(line for line in text.splitlines() if line.startswith("all ")).split()[1])
        # Six FLOP for each weight and token, and attention. The command prints three digits.
        assert_allclose(gflop, 8 * (6 * 12 * 4096**2 * 2048 + 3.5 * 4 * 2048**2 * 4096) / 1e9, rtol=1e-2)
        self.assertLess(int(text.split("VmHWM:")[1].split()[0]), 2_000_000)  # kB; the weights alone have 6.4 GB
