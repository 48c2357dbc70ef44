"""Launched programs whose ranks don't march in step: their start, their arguments, their messages and their rows."""

import datetime
import math
import multiprocessing
import os
import pathlib
import socket
import sys
import tempfile
import time
import types
import unittest
import warnings
from unittest import mock

import torch
import torch.distributed as dist
from environment import launches
from launching import CLUSTER, distance, launch, train
from numpy.testing import assert_allclose
from torch import nn

import consim

EXACT = 1e-9  # both sides sum the same float32 values in float64
NAN = math.nan


def run(program, nodes=2, args=()):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.launch(program, {"topology": {"nodes": nodes}, "cluster": CLUSTER}, args=args)


def notes(result):
    return result.attributes.get("script_notes", "")


def sum_of_ranks(**options):
    dist.init_process_group("gloo", **options)
    dist.all_reduce(total := torch.tensor(dist.get_rank() + 1.0))
    return total.item()


@launches
class Start(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def shorten_patience(self, **limits):
        limits = {"MAX_WAIT": (0.15, 1), **limits}
        self.enterContext(mock.patch.multiple("consim.launcher._coordinator.coordinator", **limits))

    def test_rank_0_may_wait_in_a_store_of_its_own(self):
        def tcp():
            rank, port = int(os.environ["RANK"]), listener.getsockname()[1]
            server = {"master_listen_fd": listener.fileno()} if rank == 0 else {}
            store = dist.TCPStore("127.0.0.1", port, 2, rank == 0, datetime.timedelta(seconds=100), **server)
            return sum_of_ranks(store=store, rank=rank, world_size=2)

        def file():
            store = dist.FileStore(str(self.folder / "store"))
            store.set(f"name {store.add('arrivals', 1)}", "")
            store.wait(["name 1", "name 2"])
            return sum_of_ranks()

        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        for program in (tcp, file):
            self.assertEqual(run(program).summary["return_values"], [3, 3])

    def test_rank_0_that_polls_for_the_others_is_told_to_take_an_argument(self):
        def program(rank=None):
            (self.folder / os.environ["RANK"]).touch()
            while not (self.folder / "1").exists():
                time.sleep(0.05)
            return sum_of_ranks()

        self.shorten_patience(MAX_ALONE=0.15)
        with self.assertRaisesRegex(consim.LaunchError, "an argument with {rank}"):
            run(program)
        self.assertEqual(run(program, args=["{rank}"]).summary["return_values"], [3, 3])

    def test_a_program_that_spawns_its_ranks_runs_once_even_if_it_waits_first(self):
        def worker(rank):
            store = dist.FileStore(str(self.folder / "store"))
            store.set(os.environ["RANK"] + str(rank), "")
            store.wait(["00", "01"])
            assert sum_of_ranks(rank=rank, world_size=2) == 3

        def program():
            (self.folder / f"run {os.getpid()}").touch()
            dist.FileStore(str(self.folder / "store")).set("ready", "")
            time.sleep(0.8)
            torch.multiprocessing.spawn(worker, nprocs=2)

        run(program)
        self.assertEqual(len(list(self.folder.glob("run *"))), 1)

    def test_a_program_that_has_read_its_rank_may_idle_before_it_spawns(self):
        def program():
            (self.folder / f"run {os.getenv('RANK')}").touch()
            time.sleep(7)
            torch.multiprocessing.spawn(lambda rank: sum_of_ranks(rank=rank, world_size=2), nprocs=2)

        self.shorten_patience(MAX_BLOCKED=0.15)
        run(program)
        self.assertEqual([one.name for one in self.folder.iterdir()], ["run 0"])

    def test_a_spawned_rank_that_exits_before_it_joins_ends_the_run(self):
        def worker(rank, absent, leave):
            return leave() if rank == absent else sum_of_ranks(rank=rank, world_size=3)

        def program(*args):
            children = [multiprocessing.Process(target=worker, args=(rank, *args)) for rank in range(3)]
            for child in children:
                child.start()
            for child in children:
                child.join()

        for absent, leave, cause, limits in [
            (2, bool, "may have exited", {}),
            (0, lambda: 1 / 0, "raised ZeroDivisionError", {"MAX_WAIT_WITH_CHILDREN": (0.5, 100)}),
            (0, bool, "may have exited", {"MAX_BLOCKED": 0.5}),  # the parent might still join as rank 0
        ]:
            self.shorten_patience(**limits)
            with self.assertRaisesRegex(consim.LaunchError, f"none does so as rank {absent} .*{cause}"):
                run(program, 3, [absent, leave])

    def test_a_program_that_never_joins_is_told_about_subprocesses(self):
        with self.assertRaisesRegex(consim.LaunchError, "if it starts the ranks with subprocess"):
            run(lambda: None)

    def test_a_program_that_uses_mpi4py_is_told_so(self):
        def importing():
            from mpi4py import MPI  # noqa: F401

        package, module = types.ModuleType("mpi4py"), types.ModuleType("mpi4py.MPI")
        package.__path__, module.COMM_WORLD = [], mock.Mock()
        imported = eval("lambda: world.Get_rank()", {"world": module.COMM_WORLD})
        for name in ("mpi4py", "mpi4py.MPI"):
            self.addCleanup(sys.modules.pop, name, None)
        for program, modules in [(importing, {}), (importing, {"mpi4py.MPI": module}), (imported, {})]:
            sys.modules.update(modules, mpi4py=package)
            with self.assertRaisesRegex(consim.LaunchError, "doesn't simulate mpi4py"):
                run(program)

    def test_a_program_may_spawn_the_other_ranks_and_join_late_as_rank_0(self):
        def other():
            dist.init_process_group("gloo", rank=1, world_size=2)
            joined.set()
            dist.barrier()

        def program():
            (child := multiprocessing.Process(target=other)).start()
            joined.wait()
            time.sleep(0.8)
            dist.init_process_group("gloo", rank=0, world_size=2)
            dist.barrier()
            child.join()

        joined = multiprocessing.Event()
        self.shorten_patience()
        self.assertEqual(run(program).summary["status"], "complete")

    def test_communication_that_is_left_to_a_child_ends_with_its_cause(self):
        def program(options, rank=None):
            multiprocessing.Process(target=sum_of_ranks, kwargs=options).start()
            multiprocessing.Event().wait()

        self.shorten_patience()
        cases = {
            "none does so as rank 1": [{}],
            "a child process calls init_process_group as rank": [{}, "{rank}"],
            "a child process .* rank 0 of 5": [{"world_size": 5}],
        }
        for message, args in cases.items():
            with self.subTest(message), self.assertRaisesRegex(consim.LaunchError, message):
                run(program, args=args)

    def test_a_rank_that_stops_the_time_in_a_store_ends_the_run(self):
        def body(rank):
            store = dist.FileStore(str(self.folder / "store"))
            if rank == 0:
                store.get("received")
            elif rank == 1:
                time.sleep(1)
                dist.send(torch.ones(1), 2)
            else:
                store.set("received", str(dist.recv(torch.ones(1))))

        self.shorten_patience(MAX_BLOCKED=0.15)
        with self.assertRaisesRegex(consim.LaunchError, "can't pass rank 0, blocked outside"):
            launch(body, 3)

    def test_each_rank_gets_its_own_arguments(self):
        def function(*args):
            dist.init_process_group()
            return args

        words = ["{rank}", "--of={world_size}", "{{rank}}-{local_rank}", '{"a": {"b": "${rank}"}}']
        self.assertEqual(
            run(function, args=[*words, 7]).summary["return_values"][1], (1, "--of=2", "{rank}-1", words[3], 7)
        )
        lines = ["import sys, torch.distributed as dist", "dist.init_process_group(rank=int(sys.argv[1]))"]
        lines += ["open(f'{__file__}.{dist.get_rank()}', 'w').write(' '.join(sys.argv[1:]))"]
        (script := self.folder / "echo.py").write_text("\n".join(lines))
        run(script, args=words[:3])
        self.assertEqual((self.folder / "echo.py.1").read_text(), "1 --of=2 {rank}-1")
        with self.assertRaisesRegex(consim.LaunchError, "--rank {rank}"):
            run(script, args=["0"])


@launches
class AnySource(unittest.TestCase):
    def test_it_takes_the_message_that_arrives_first_and_does_not_delay_it(self):
        """Rank 1 is 1 ms from the server, and rank 2 is 100 ms away. The messages are empty."""

        def body(rank):
            if rank:
                for pause in (0.01, 0.11) if rank == 1 else (0, 0):
                    time.sleep(pause)
                    dist.send(torch.ones(0), 0)
                return None
            return [(dist.recv(torch.ones(0)), time.perf_counter()) for _ in range(4)]

        fabric = {"kind": "regions", "latency": [[1, 100], [100, 1]], "latency_unit": "ms", "placement": [0, 0, 1]}
        network = {"sharing": "flows", "fabric": fabric, "collective": "ring"}  # without gloo's notifications
        result = launch(body, 3, {"network": network}, output__trace=True)
        expected = [(1, 0.011), (2, 0.011 + 0.1), (1, 0.121 + 0.001), (2, 0.122 + 0.1)]
        assert_allclose(result.summary["return_values"][0], expected, atol=1e-4)  # each send has a start time of 18 µs


def flat(model):
    return nn.utils.parameters_to_vector(model.parameters()).detach().clone()


def by_all_reduce(model):
    dist.all_reduce(model.weight.data.div_(2))


def by_server(model):
    dist.send(model.weight.data, 2)
    dist.recv(model.weight.data, 2)


def in_rounds(rank, rounds, average=by_all_reduce, end_round=lambda: None):
    """Rank r takes `rounds[i][r]` steps in round i. Returns its model after each step, and before each average."""
    model, steps, ends = nn.Linear(3, 2, bias=False), [], []
    for counts in rounds:
        if rank == 2:
            models = torch.empty(2, 2, 3)
            for client in range(2):
                dist.recv(models[client], client)
            for client in range(2):
                dist.send(models.mean(0), client)
            continue
        train(model, counts[rank], lambda model: steps.append(flat(model)))
        ends.append(flat(model))
        end_round()
        average(model)
    return steps, ends, flat(model)


@launches
class Rows(unittest.TestCase):
    def test_a_row_has_a_distance_only_if_its_steps_are_in_one_round(self):
        for nodes, average in ((2, by_all_reduce), (3, by_server)):
            result = launch(lambda rank, average=average: in_rounds(rank, [(2, 4), (4, 2), (2, 2)], average), nodes)
            (first, *_), (second, *_) = result.summary["return_values"][:2]
            expected = [distance([first[0], second[0]]), *[NAN] * 4, 0, distance([first[6], second[6]]), 0]
            assert_allclose(result.steps.consensus_distance, expected, rtol=EXACT)
            self.assertIn("once in each round", notes(result))

    def test_ranks_that_take_turns_are_in_different_rounds(self):
        result = launch(lambda rank: in_rounds(rank, [(1, 0), (0, 1)] * 2), 2)
        assert_allclose(result.steps.consensus_distance, [NAN, 0])

    def test_the_last_row_has_the_final_models(self):
        for every, rows in ((1, 4), (3, 2)):
            result = launch(
                lambda rank: in_rounds(rank, [(2, 4)], lambda model: None), 2, run__record_every_steps=every
            )
            final = distance([one[2] for one in result.summary["return_values"]])
            self.assertEqual(len(result.steps), rows)
            assert_allclose(result.steps.consensus_distance[-2:], [NAN, final], rtol=EXACT)

    def test_declared_rounds_have_their_distances(self):
        def body(rank):
            consim.declare(model := nn.Linear(3, 2, bias=False), manual_steps=True)
            ends = []
            for counts in [(1, 4), (3, 0), (2, 1)]:
                ends.append(train(model, counts[rank]))
                consim.end_step()
                by_all_reduce(model)
            return ends

        result = launch(body, 2)
        expected = [distance(list(pair)) for pair in zip(*result.summary["return_values"])]
        assert_allclose(result.steps.consensus_distance, expected, rtol=EXACT)

    def test_notes_say_what_declared_rounds_leave_out(self):
        def body(rank, steps, averages):
            consim.declare(manual_steps=True)
            average = by_all_reduce if averages else lambda model: None
            return in_rounds(rank, [(1, steps)] * 2, average, consim.end_step)[1]

        result = launch(lambda rank: body(rank, 3, True), 2)
        last = distance([ends[-1] for ends in result.summary["return_values"]])
        assert_allclose(result.steps.consensus_distance.iloc[-1], last, rtol=EXACT)
        self.assertIn("the final models have a consensus distance of 0,", notes(result))
        self.assertIn("takes cluster.step_time once", notes(result))
        self.assertNotRegex(notes(launch(lambda rank: body(rank, 1, False), 2)), "final models|step_time")
        self.assertNotIn("step_time", notes(launch(lambda rank: body(rank, 3, True), 2, {"device": "h100-sxm5-80gb"})))

    def test_a_server_that_ends_steps_is_told_not_to(self):
        def body(rank):
            consim.declare(manual_steps=True)
            train(model := nn.Linear(3, 2), rank)
            model(torch.ones(3))
            consim.end_step()

        self.assertIn("such as a server, shouldn't call consim.end_step", notes(launch(body, 2)))

    def test_a_declared_round_measures_the_copy_that_it_has_trained(self):
        def body(rank):
            consim.declare(manual_steps=True)
            ends = []
            for _ in range(2):
                ends.append(train(nn.Linear(3, 2), rank + 1))
                consim.end_step()
            return ends

        result = launch(body, 2)
        expected = [distance(list(pair)) for pair in zip(*result.summary["return_values"])]
        assert_allclose(result.steps.consensus_distance, expected, rtol=EXACT)
        self.assertIn("those that its step has trained", notes(result))

    def test_declared_asynchronous_steps_are_compared_by_their_number(self):
        def body(rank):
            consim.declare(asynchronous=True)
            return in_rounds(rank, [(1, 4), (4, 1)])[0]

        result = launch(body, 2)
        first, second = result.summary["return_values"]
        assert_allclose(result.steps.consensus_distance[1:3], [distance([first[t], second[t]]) for t in (1, 2)], EXACT)


@launches
class Losses(unittest.TestCase):
    """The weights are 2 and stay so, and the loss on an input x is 4x²."""

    def launch(self, step, wrap=nn.parallel.DistributedDataParallel):
        def body(rank):
            nn.init.constant_((layer := nn.Linear(1, 2, bias=False).cuda()).weight, 2.0)
            model = wrap(layer)
            optimizer = torch.optim.SGD(model.parameters(), 0.0)
            for number in range(3):
                step(number, model, lambda x: model(torch.full([1, 1], x).cuda()).square().mean().backward())
                optimizer.step()
                optimizer.zero_grad()

        result = launch(body, 2)
        return list(result.steps.train_loss), "erased" in notes(result)

    def test_a_pass_whose_gradients_are_erased_does_not_count(self):
        from torch.distributed.fsdp import fully_shard

        def step(number, model, backward):
            if number != 1:  # a dry run, and later a batch that is skipped
                backward(3.0)
                model.zero_grad(set_to_none=number == 0)
            backward(1.0)

        self.assertEqual(self.launch(step), ([4, 4, 4], True))
        self.assertEqual(self.launch(step, fully_shard), ([4, 4, 4], True))

    def test_gradients_that_are_taken_away_in_every_step_count(self):
        def step(number, model, backward):
            (weight,), clipped = model.parameters(), []
            for x in (3.0, 1.0):
                backward(x)
                clipped.append(weight.grad.clamp(-1, 1))
                model.zero_grad()
            weight.grad = sum(clipped)

        self.assertEqual(self.launch(step), ([40, 40, 40], False))


if __name__ == "__main__":
    unittest.main()
