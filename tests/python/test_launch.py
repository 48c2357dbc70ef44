"""Launched functions: values, times and measurements against closed forms and the built-in algorithms."""

import multiprocessing
import os
import random
import select
import signal
import time
import unittest
import warnings

import torch
import torch.distributed as dist
from environment import launches
from launching import BANDWIDTH, CLUSTER, LATENCY, STEP, distance, gossip, launch, returned, train
from numpy.testing import assert_allclose
from torch import nn
from torch.nn.parallel import DistributedDataParallel as DDP
from torch.utils.data import DataLoader, TensorDataset

import consim

TICKS = 5e-6  # repeated readings of the clock differ by a microsecond each
MESSAGE = LATENCY + 4000 / BANDWIDTH  # the time of 1000 floats


def host_delay():
    select.select([], [], [], random.SystemRandom().random() / 200)


@launches
class Communication(unittest.TestCase):
    def test_each_collective_has_its_values_time_and_traffic(self):
        def body(rank, backend):
            group = dist.new_group(backend=backend)

            def blocks():
                return [torch.full([1000], 10.0 * rank + k) for k in range(4)]

            calls = {
                "all_reduce": lambda x: dist.all_reduce(x[0], group=group),
                "reduce": lambda x: dist.reduce(x[0], 1, dist.ReduceOp.MAX, group=group),
                "broadcast": lambda x: dist.broadcast(x[0], 2, group=group),
                "all_gather": lambda x: dist.all_gather(x, blocks()[0], group=group),
                "gather": lambda x: dist.gather(blocks()[2], x if rank == 1 else None, 1, group=group),
                "scatter": lambda x: dist.scatter(x[0], blocks() if rank == 3 else None, 3, group=group),
                "reduce_scatter": lambda x: dist.reduce_scatter(x[0], blocks(), dist.ReduceOp.AVG, group=group),
                "all_to_all": lambda x: dist.all_to_all(x, blocks(), group=group),
                "barrier": lambda x: dist.barrier(group=group),
            }
            found = {}
            for name, call in calls.items():
                start, x = time.perf_counter(), blocks()
                call(x)
                found[name] = [float(one.mean()) for one in x], time.perf_counter() - start
            return found

        star = LATENCY + 3 * 4000 / BANDWIDTH
        expected = {  # for rank 1
            "all_reduce": ([60, 11, 12, 13], 6 * (LATENCY + 1000 / BANDWIDTH)),
            "reduce": ([30, 11, 12, 13], 4 * LATENCY + 6 * 1000 / BANDWIDTH),
            "broadcast": ([20, 11, 12, 13], 2 * LATENCY + (2 + 1) * 4000 / BANDWIDTH),
            "all_gather": ([0, 10, 20, 30], 3 * MESSAGE),
            "gather": ([2, 12, 22, 32], star),
            "scatter": ([31, 11, 12, 13], star),
            "reduce_scatter": ([16, 11, 12, 13], 3 * MESSAGE),
            "all_to_all": ([1, 11, 21, 31], 3 * MESSAGE),
            "barrier": ([10, 11, 12, 13], 2 * LATENCY),
        }
        # gloo's receivers first say that they are ready, and its rings have two segments in flight.
        ring = 3 * (2 * LATENCY + 500 / BANDWIDTH) + 500 / BANDWIDTH
        with_gloo = {name: seconds + LATENCY for name, (_, seconds) in expected.items()}
        with_gloo.update(all_reduce=2 * ring, reduce=ring + 2 * LATENCY + 3000 / BANDWIDTH, barrier=4 * LATENCY)
        with_gloo.update(all_gather=star + LATENCY, reduce_scatter=2 * (star + LATENCY))
        with_gloo.update(all_to_all=star + 2 * LATENCY + 2 * 4000 / BANDWIDTH)  # two notices queue behind data
        for backend, sharing in (("mpi", "nic"), ("mpi", "flows"), ("gloo", "nic"), ("gloo", "flows")):
            result = launch(lambda rank, backend=backend: body(rank, backend), cluster__network__sharing=sharing)
            for name, (values, seconds) in result.summary["return_values"][1].items():
                with self.subTest(name, backend=backend, sharing=sharing):
                    self.assertEqual(values, expected[name][0])
                    self.assertAlmostEqual(
                        seconds, with_gloo[name] if backend == "gloo" else expected[name][1], delta=TICKS
                    )
            blocks = 6 + 3.75 + 3 * 3 + 3 * 12 + 12 * (backend == "gloo")  # its reduce-scatter is an all-reduce
            self.assertEqual(result.table("nodes").bytes_sent.sum(), 4000 * blocks)

    def test_objects_uneven_splits_and_unusual_tensors(self):
        def body(rank):
            objects, received = [None] * 2, torch.empty(2 * rank, dtype=torch.bfloat16)
            dist.all_gather_object(objects, {"rank": "x" * rank})
            dist.all_to_all_single(received, torch.full([1], rank + 5.0).bfloat16(), [rank] * 2, [0, 1])
            matrix, scalar = torch.eye(2), torch.tensor(3)
            dist.all_reduce(matrix[:, 0], async_op=True)  # completed by the next one
            dist.all_reduce(scalar, dist.ReduceOp.PRODUCT)
            dist.monitored_barrier()
            return objects, received.tolist(), matrix.tolist(), scalar.item(), dist.get_backend()

        expected = [{"rank": ""}, {"rank": "x"}], [5, 6], [[2, 0], [0, 1]], 9, "gloo"
        self.assertEqual(returned(body, nodes=2)[1], expected)

    def test_disjoint_groups_and_asynchronous_calls_overlap(self):
        def body(rank):
            pair, x = dist.new_subgroups(2)[0], torch.full([2000], float(rank))
            future = dist.all_reduce(x, group=pair, async_op=True).get_future().then(lambda done: done.value()[0] + 1)
            time.sleep(MESSAGE)
            return float(future.wait()[0]), time.perf_counter()

        assert_allclose(returned(body), [(value, 2 * (MESSAGE + LATENCY)) for value in (2, 2, 6, 6)], atol=TICKS)

    def test_background_communication_does_not_delay_ddp(self):
        def body(rank):
            model, outer = DDP(nn.Linear(2, 2)), dist.new_group()
            future = dist.all_reduce(torch.zeros(250_000), group=outer, async_op=True).get_future()
            start = time.perf_counter()
            train(model, 10)
            future.wait()
            return time.perf_counter() - start

        assert_allclose(returned(body, nodes=2), 1 + 4 * LATENCY, atol=TICKS)

    def test_a_collective_reads_the_output_of_a_pending_one(self):
        def body(rank):
            dist.all_reduce(x := torch.ones(2), async_op=True)
            dist.all_reduce(x[1:])
            return x.tolist()

        self.assertEqual(returned(body, nodes=2), [[2, 4]] * 2)

    def test_a_message_starts_when_its_receive_is_posted_and_tags_select(self):
        def body(rank):
            x, y = torch.full([1000], 1.0), torch.full([1000], 2.0)
            time.sleep(rank)
            post, tags = (dist.irecv, (8, 7)) if rank else (dist.isend, (7, 8))
            for work in [post(one, 1 - rank, tag=tag) for one, tag in zip((x, y), tags)]:
                work.wait()
            return float(x[0]), time.perf_counter()

        end = 1 + 2 * LATENCY + 8000 / BANDWIDTH  # the receiver notifies the sender first
        assert_allclose(returned(body, nodes=2), [(1, end), (2, end)], atol=TICKS)

    def test_any_source_receives_and_polls_follow_simulated_time(self):
        def body(rank):
            host_delay()
            x = torch.full([1000], float(rank))
            if rank:
                time.sleep(4 - rank)
                return dist.send(x, 0), dist.send(-x, 0)
            order = []
            for _ in range(2):
                order += [dist.recv(x, dist.recv(x)), float(x[0])]
            work = dist.irecv(x)
            while not work.is_completed():
                pass
            return order, time.perf_counter(), dist.recv(x)

        first, second = launch(body), launch(body)
        order, seconds, last = first.summary["return_values"][0]
        self.assertEqual((order, last), ([3, -3, 2, -2], 1))
        arrival = 3 + MESSAGE
        self.assertTrue(arrival <= seconds < arrival + 1 / 256, seconds)
        self.assertEqual(first.summary["trajectory_hash"], second.summary["trajectory_hash"])

    def test_results_do_not_depend_on_the_timing_of_the_host(self):
        def body(rank):
            train(nn.Linear(8, 8), 10, lambda model: (host_delay(), gossip(model), time.time()))

        keys = {"cluster__jitter": {"kind": "pareto", "shape": 3}, "cluster__network__sharing": "flows"}
        first, second, other = (launch(body, **keys, output__trace=True, seed=seed) for seed in (1, 1, 2))
        for name in ("steps", "events", "nodes"):
            self.assertTrue(first.table(name).equals(second.table(name)), name)
            self.assertFalse(first.table(name).equals(other.table(name)), name)


@launches
class Training(unittest.TestCase):
    def test_scripts_equal_the_built_in_algorithms(self):
        torch.manual_seed(0)
        model = nn.Sequential(*(nn.Linear(32, 32, bias=False) for _ in range(4)))
        shards = [(torch.randn(8, 32), torch.randint(32, [8])) for _ in range(4)]
        scripts = {
            "dsgd": lambda rank: train(model, 6, gossip, shards[rank]),
            "allreduce": lambda rank: train(DDP(model, bucket_cap_mb=4096 / 2**20), 6, batch=shards[rank]),
        }
        scenario = {"topology": {"family": "ring", "nodes": 4}, "cluster": CLUSTER, "run": {"steps": 6}}
        task = {"model": model, "loss": nn.functional.cross_entropy, "test": shards[0], "threads": 1}
        for kind, script in scripts.items():
            keys = {"algorithm.kind": kind, "workload.batch_size": 8, "optimizer.learning_rate": 0.1}
            keys["cluster.network.collective"] = "gloo"
            if kind == "allreduce":
                keys["cluster.network.bucket"] = "4096 B"
            expected = consim.run(scenario, set=keys, train=[TensorDataset(*one) for one in shards], **task).steps
            found = launch(script).steps
            for column in ("train_loss", "consensus_distance", "parameter_norm"):  # to float32's rounding
                assert_allclose(found[column], expected[column], rtol=1e-4, atol=1e-7, err_msg=f"{kind} {column}")
            for column in ("simulated_time", "bytes_sent"):  # DDP sets itself up in the first two steps
                # Each part of a step is rounded to a nanosecond.
                assert_allclose(found[column].diff()[2:], expected[column].diff()[2:], rtol=1e-6, err_msg=kind)

    def test_counted_operators_take_as_long_as_in_a_built_in_run(self):
        batch = torch.randn(4, 3, 16, 16), torch.arange(4)
        model = consim.network("resnet8", batch)
        model.arranged = nn.Identity()  # consim.run doesn't charge this change of the layout
        scenario = {"topology": {"family": "complete", "nodes": 1}, "workload": {"batch_size": 4}, "run": {"steps": 3}}
        expected = consim.run(scenario, model=model, loss=nn.functional.cross_entropy, train=batch, test=batch)
        found = launch(lambda rank: train(DDP(model, broadcast_buffers=False), 5, batch=batch), nodes=1, cluster={})
        assert_allclose(found.steps.simulated_time.diff()[3], expected.simulated_seconds / 3, rtol=0.01)

    def test_stragglers_and_outages_delay_their_ranks(self):
        def body(rank):
            train(nn.Linear(2, 2), 2)
            return time.perf_counter()

        slow = {"kind": "nodes", "slow": {"1": 3}}
        outage = {"kind": "scheduled", "list": [{"node": 2, "from": "10 ms", "to": "1010 ms"}]}
        found = returned(body, nodes=3, cluster__stragglers=slow, cluster__outages=outage)
        assert_allclose(found, [2 * STEP, 6 * STEP, 2 * STEP + 1], atol=TICKS)

    def test_manual_updates_with_accumulation_are_steps(self):
        def body(rank):
            weight = torch.ones(3, requires_grad=True)
            for _ in range(5):
                for _ in range(2):
                    (weight.sum() * rank / 2).backward()
                weight.data -= weight.grad + 1
                weight.grad = None

        steps = launch(body, nodes=2, run__record_every_steps=2).steps
        self.assertEqual(list(steps.step), [2, 4, 5])
        assert_allclose(steps.simulated_time, STEP * steps.step)
        assert_allclose(steps.consensus_distance, 3**0.5 / 2 * steps.step)

    def test_sparse_manual_updates_are_steps_beside_an_outer_optimizer(self):
        def body(rank):
            torch.manual_seed(0)
            table, scaler = nn.Embedding(5000, 2), torch.amp.GradScaler("cpu")
            outer = torch.optim.SGD(table.parameters())
            for step in range(1, 10):
                scaler.scale(0 * table(torch.tensor(step)).sum() + 3).backward()
                table.weight.data[step] += 1
                if step % 3 == 0:
                    outer.step()

        self.assertEqual(list(launch(body, nodes=1).steps.train_loss), [3] * 9)

    def test_a_server_logs_at_the_step_of_its_clients_and_loses_no_value(self):
        def body(rank):
            for number, steps in enumerate((2, 0, 1)):
                train(nn.Linear(2, 2), rank * steps)
                dist.barrier()
                consim.log(**{} if rank else {"round/number": number})

        rows = launch(body, nodes=2).evaluations[["step", "round/number"]]
        self.assertEqual(rows.values.tolist(), [[2, 0], [2, 1], [3, 2]])

    def test_offloading_copies_and_batch_norm_synchronizes(self):
        def normalized(norm, inputs):
            norm(inputs.requires_grad_()).sin().sum().backward()
            return inputs.grad[:3].cpu(), norm.running_var.cpu()

        def body(rank):
            ones = torch.ones(1, device="cuda")
            offloaded = ones.cpu()
            anchor = ones.to(torch.device("cpu"))
            ones.cuda().add_(1), offloaded.to(ones.device).add_(5), ones.to(ones.device).add_(2)
            values = ones.item(), offloaded.item(), anchor.item()
            return values, normalized(nn.SyncBatchNorm(2).cuda(), x.split(3)[rank].cuda())

        x = torch.randn(5, 2, 4)
        values, found = returned(body, nodes=2)[0]
        self.assertEqual(values, (4, 1, 1))
        torch.testing.assert_close(found, normalized(nn.BatchNorm1d(2), x))

    def test_large_models_are_sketched_and_say_so(self):
        for width, tolerance in ((100, 1e-12), (1100, 0.01)):  # float64's rounding; 3.6 standard errors
            result = launch(lambda rank, width=width: train(nn.Linear(width, 1000), 1), nodes=2)
            assert_allclose(result.steps.consensus_distance, distance(result.summary["return_values"]), rtol=tolerance)
            self.assertEqual("sketches" in result.attributes["script_notes"], width > 1000)

    def test_different_models_have_no_distance(self):
        result = launch(lambda rank: train(nn.Linear(2, 2 + rank), 2), nodes=2)
        self.assertEqual(list(result.steps.consensus_distance.isna()), [True, True])
        self.assertIn("shapes differ", result.attributes["script_notes"])

    def test_options_of_ddp_keep_the_models_equal(self):
        def body(rank):
            options = ["static_graph", "find_unused_parameters", "gradient_as_bucket_view"]
            models = [train(DDP(nn.Linear(2, 2), **{name: True}), 3) for name in options]
            with (uneven := DDP(nn.Linear(2, 2))).join():
                train(uneven, 2 + rank)
            return torch.cat([*models, uneven.module.bias.detach()])

        self.assertEqual(distance(returned(body, nodes=2)), 0)

    def test_logged_values_are_averaged_and_may_begin_late(self):
        def body(rank):
            model = nn.Linear(2, 2)
            consim.log(test_accuracy=rank / 2)
            train(model, 1)
            consim.log(tokens=torch.tensor(rank))
            train(model, 2)
            if rank:
                consim.log(accuracy=7)

        self.assertIsNone(consim.log(ignored=1))
        rows = launch(body, nodes=2).evaluations[["step", "test_accuracy", "tokens", "tokens_max", "accuracy"]]
        self.assertEqual(
            rows.fillna(-1).values.tolist(), [[0, 0.25, -1, -1, -1], [1, -1, 0.5, 1, -1], [3, -1, -1, -1, 7]]
        )

    def test_code_for_cuda_runs(self):
        def main():
            rank = int(os.environ["LOCAL_RANK"])
            assert torch.cuda.is_available() and torch.cuda.device_count() == 2
            torch.cuda.set_device(rank)
            dist.init_process_group("nccl", device_id=torch.device("cuda", rank))
            model = DDP(nn.Linear(2, 2, device="cuda").to(rank).cuda(), device_ids=[rank])
            x = torch.randn(4, 2, generator=torch.Generator("cuda"), device=f"cuda:{rank}").cpu().pin_memory()
            for inputs, y in DataLoader(TensorDataset(x, torch.arange(4) % 2), 2, num_workers=1, pin_memory=True):
                train(torch.compile(model), 1, batch=(inputs.cuda(non_blocking=True), y.to("cuda")))
            dist.barrier(device_ids=[rank])
            torch.cuda.synchronize()

        with self.assertWarnsRegex(UserWarning, "asks for CUDA"):
            result = consim.launch(main, {"topology": {"nodes": 2}})
        self.assertEqual(list(result.steps.consensus_distance), [0, 0])

    def test_a_program_may_spawn_its_ranks(self):
        def worker(rank, queue):
            dist.init_process_group("gloo", "tcp://localhost:1", rank=rank, world_size=3)
            queue.put(train(nn.Linear(2, 2), 2).tolist())

        def main():
            queue, start = multiprocessing.get_context("spawn").SimpleQueue(), time.time()
            torch.multiprocessing.spawn(worker, (queue,), nprocs=3)
            assert len({tuple(queue.get()) for _ in range(3)}) == 3  # each has its own random numbers
            assert abs(time.time() - start - 2 * STEP) < TICKS

        first, second = (consim.launch(main, {"topology": {"nodes": 3}, "cluster": CLUSTER}) for _ in range(2))
        self.assertEqual(list(first.table("nodes").steps), [2, 2, 2])
        self.assertTrue(first.steps.equals(second.steps))


@launches
class Failures(unittest.TestCase):
    def test_each_names_its_cause_and_keeps_the_steps(self):
        def poll_forever(rank):
            work = dist.irecv(x, 1 - rank)
            while not work.is_completed():
                pass

        x, here = torch.zeros(2), r"\(test_launch.py:\d+\)"
        cases = {
            rf"rank 0 waits in all_reduce {here} for rank 1 \(exited\)": lambda rank: rank or dist.all_reduce(x),
            rf"rank 0 waits in send with tag 0 {here} for rank 1; rank 1 waits": lambda rank: dist.send(x, 1 - rank),
            "has polled for": poll_forever,
            r"calls broadcast\(root 0\), but rank 1 .* broadcast\(root 1\)": lambda rank: dist.broadcast(x, rank),
            r"sends float32\[1\], but rank 0 .* expects float32\[2\]": lambda rank: dist.all_reduce(x[rank:]),
            "expects int32": lambda rank: dist.recv(x.int(), 0) if rank else dist.send(x, 1),
            rf"rank 0 {here} raised ZeroDivisionError": lambda rank: 1 / rank,
            "rank 1 was killed by signal 9": lambda rank: rank and os.kill(os.getpid(), signal.SIGKILL),
            "not a percentage": lambda rank: consim.log(test_accuracy=93),
        }
        for message, fault in cases.items():
            with self.subTest(message):
                with self.assertRaisesRegex(consim.LaunchError, message) as caught:
                    launch(lambda rank, fault=fault: (train(DDP(nn.Linear(2, 2)), 3), fault(rank)), nodes=2)
                self.assertEqual(caught.exception.result.status, "failed")
                self.assertGreaterEqual(len(caught.exception.result.steps), 2)
                self.assertEqual(multiprocessing.active_children(), [])

    def test_a_program_must_join_with_the_size_of_the_scenario(self):
        cases = {"without calling": lambda: None, "topology.nodes is 2": lambda: dist.init_process_group(world_size=3)}
        for message, main in cases.items():
            with self.assertRaisesRegex(consim.LaunchError, message):
                consim.launch(main, {"topology": {"nodes": 2}})

    def test_keys_without_a_meaning_are_rejected(self):
        for key in ("algorithm", "run.steps", "cluster.clients", "cluster.network.bucket", "output.models"):
            with self.assertRaisesRegex(consim.InputError, f"{key}: has no meaning for a script"):
                launch(print, **{key: 1})
        with warnings.catch_warnings(record=True) as caught:
            consim.launch(lambda: dist.init_process_group(), {"topology": {"family": "ring", "nodes": 3}})
        self.assertIn("only the number of ranks", "".join(str(one.message) for one in caught))


if __name__ == "__main__":
    unittest.main()
