"""Where the tensors and the collectives of a launched program live, and what that costs."""

import copy
import functools
import io
import time
import unittest
import warnings

import numpy
import torch
import torch.distributed as dist
from environment import launches
from numpy.testing import assert_allclose
from torch import nn
from torch.nn.parallel import scatter_gather

import consim

SIZE = 100 * 128 * 4  # the bytes of a weight, in whole blocks of the allocator
# Only copies between the host and the GPU take time: one second for a weight.
DEVICE = dict(description="test", sources=["test"], kernel_time="1 ns", call_time="1 ns", peak_fp32="1000 TFLOP/s")
COPIES = {"device": dict(DEVICE, memory_bandwidth="1000 TB/s", host_bandwidth=f"{SIZE} B/s")}
# An all-reduce of a few numbers takes 20 ms with gloo.
STEPS = {"step_time": "50 ms", "network": {"latency": "10 ms", "bandwidth": "1 TB/s"}}
MICROSECONDS = dict(atol=1e-4)  # clock readings are a microsecond apart


def run(body, cluster, nodes=1, backend="nccl"):
    def main():
        dist.init_process_group(backend)
        return body()

    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.launch(main, {"topology": {"nodes": nodes}, "cluster": cluster})


def value(*args, **keys):
    return run(*args, **keys).summary["return_values"][0]


def timed(action):
    start = time.perf_counter()
    action()
    torch.cuda.synchronize()
    return time.perf_counter() - start


def layer():
    return nn.Linear(128, 100, bias=False)


def loaded(tensor):
    torch.save(tensor, file := io.BytesIO())
    return torch.load(io.BytesIO(file.getvalue()), "cpu")


@launches
class Tensors(unittest.TestCase):
    def test_a_tensor_on_the_host_costs_the_same_however_it_got_there(self):
        @torch.no_grad()
        def body():
            early = layer().weight  # before the program first asks for a GPU
            inner = (model := layer().cuda()).weight
            ways = {
                "a moved copy": lambda: copy.deepcopy(model).cpu().weight,
                "an early model": lambda: early,
                "a model": lambda: layer().weight,
                "a model and cpu()": lambda: layer().cpu().weight,
                "zeros": lambda: torch.zeros(100, 128),
                "pinned": lambda: torch.zeros(100, 128).pin_memory(),
                "NumPy": lambda: torch.from_numpy(numpy.zeros((100, 128), "float32")),
                "the legacy constructor": lambda: torch.Tensor(100, 128).zero_(),
                "a checkpoint": lambda: loaded(inner),
                "computed": lambda: nn.functional.layer_norm(copy.deepcopy(early).double(), [128]).float(),
            }
            copies = [
                lambda outer: inner.copy_(outer),
                lambda outer: outer.copy_(inner),
                lambda outer: outer.cuda(),
                lambda outer: torch.as_tensor(outer.detach().numpy(), device="cuda"),
                lambda outer: torch.tensor(inner, device="cpu"),
                lambda outer: outer.to(inner, non_blocking=True),
                lambda outer: torch._foreach_copy_([outer], [inner]),
                lambda outer: outer.__setitem__(slice(None), inner),
            ]
            found = {}
            for name, make in ways.items():
                outer = make()
                seconds = [timed(functools.partial(one, outer)) for one in copies]
                found[name] = seconds, timed(outer.clone), outer.device.type, torch.cuda.memory_allocated()
            return found

        for name, (seconds, on_host, *place) in value(body, COPIES).items():
            with self.subTest(name):
                assert_allclose([*seconds, on_host], [1] * 8 + [0], **MICROSECONDS)
                self.assertEqual(place, ["cpu", SIZE])

    def test_a_dataset_on_the_host_never_counts_as_device_memory(self):
        def body():
            before = torch.randn(1000, 128)
            weight = layer().cuda().weight
            after = torch.cat([before, torch.randn(1000, 128)]).softmax(1)
            batch = after[:100].cuda()
            return weight.nbytes + batch.nbytes

        result = run(body, COPIES)
        self.assertEqual([result.table("nodes").peak_memory[0], *result.summary["return_values"]], [2 * SIZE] * 2)

    def test_the_host_waits_only_for_values_and_blocking_copies_of_the_gpu(self):
        def body():
            large, on_gpu, on_host = torch.ones(100, 100, device="cuda"), torch.ones(1, device="cuda"), torch.ones(1)
            actions = [on_host.item, lambda: on_host.copy_(on_gpu, non_blocking=True), lambda: on_host.cuda(0, True)]
            actions += [on_gpu.item, lambda: on_host.copy_(on_gpu), on_host.cuda]
            torch.cuda.synchronize()
            enqueue = lambda: [on_gpu.add_(1) for _ in range(100)]  # noqa: E731
            return [timed(lambda one=one: (large @ large, one(), enqueue())) for one in actions]

        # The product takes 2 s, and enqueuing the additions 1 s. The action itself takes up to 10 ms.
        device = dict(DEVICE, peak_fp32="1 MFLOP/s", memory_bandwidth="1 TB/s", call_time="10 ms")
        assert_allclose(value(body, {"device": device}), [2, 2, 2, 3, 3, 3], atol=0.011)

    def test_a_sparse_tensor_copies_only_its_elements(self):
        def body():
            count = SIZE // 12  # of float32 values, each with an index
            sparse = torch.sparse_coo_tensor(torch.arange(count)[None], torch.ones(count), [10**9])
            return timed(sparse.cuda), 12 * count / SIZE

        assert_allclose(*value(body, COPIES), **MICROSECONDS)

    def test_scattering_to_one_gpu_and_gathering_from_it_are_moves(self):
        def body():
            torch.cuda.set_device(gpu := dist.get_rank())
            found = []
            for source in ("cpu", gpu):
                batch = torch.arange(6.0, device=source).view(3, 2).requires_grad_()
                ((moved,),), _ = scatter_gather.scatter_kwargs((batch,), {}, [gpu])
                (replica,) = nn.parallel.replicate(model := nn.Linear(2, 1).cuda(), [gpu])
                gathered = scatter_gather.gather([replica(moved)], source)
                assert torch.equal(nn.parallel.data_parallel(model, batch, [gpu]), model(moved))
                gathered.sum().backward()
                assert torch.equal(moved, batch) and torch.equal(batch.grad, model.weight.expand(3, 2))
                assert model.weight.grad.tolist() == [[6, 9]]
                found.append([str(one.device) for one in (moved, gathered, batch.grad)])
            return found

        found = run(body, COPIES, nodes=2).summary["return_values"][1]
        self.assertEqual(found, [["cuda:1", "cpu", "cpu"], ["cuda:1"] * 3])
        with self.assertRaisesRegex(consim.LaunchError, "copies between the GPUs of one process"):
            run(lambda: scatter_gather.scatter(torch.ones(2).cuda(), [0, 1]), STEPS, nodes=2)


def overlapped(device):
    """Hides an all-reduce behind every two steps, unless `synchronize` waits for it."""
    model = nn.Linear(8, 1).cuda()
    optimizer, anchor, pending = torch.optim.SGD(model.parameters(), 0.1), torch.ones(2, device=device), None
    start = time.perf_counter()
    for step in range(6):
        model(torch.ones(2, 8).cuda()).sum().backward()
        optimizer.step()
        if step % 2 == 0:
            if pending:
                pending.wait()
            pending = dist.all_reduce(anchor, async_op=True)
        torch.cuda.synchronize()
    pending.wait()
    return time.perf_counter() - start, timed(lambda: dist.all_reduce(anchor)), anchor[0].item()


@launches
class Collectives(unittest.TestCase):
    def test_synchronize_waits_only_for_nccl(self):
        both = "cpu:gloo,cuda:nccl"
        cases = [("gloo", "cpu", 0), ("gloo", "cuda", 0), ("mpi", "cpu", 0), (both, "cpu", 0)]
        for backend, device, waits in [*cases, (both, "cuda", 3), ("nccl", "cuda", 3)]:
            with self.subTest(backend=backend, device=device):
                seconds, all_reduce, total = value(functools.partial(overlapped, device), STEPS, 2, backend)
                self.assertGreater(all_reduce, 0.019)
                assert_allclose([seconds, total], [6 * 0.05 + waits * all_reduce, 2**4], **MICROSECONDS)

    def test_the_two_backends_of_a_group_do_not_wait_for_each_other(self):
        def body():
            large, small = torch.ones(250_000), torch.ones(2, device="cuda")
            pending = dist.all_reduce(large, async_op=True)
            return timed(lambda: dist.all_reduce(small)), timed(pending.wait)

        cluster = {**STEPS, "network": {"latency": "1 us", "bandwidth": "1 MB/s", "tcp": {"enabled": False}}}
        on_gpu, on_host = value(body, cluster, 2, "cpu:gloo,cuda:nccl")
        self.assertLess(on_gpu, 1e-3)
        assert_allclose(on_gpu + on_host, 1, rtol=1e-3)  # a megabyte, besides microseconds of latency


if __name__ == "__main__":
    unittest.main()
