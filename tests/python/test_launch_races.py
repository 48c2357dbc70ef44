"""The host's speed, as in threads that run freely: a program either gets its closed-form values or an error."""

import concurrent.futures
import datetime
import logging.handlers
import multiprocessing
import multiprocessing.pool
import pickle
import queue
import select
import socket
import subprocess
import threading
import time
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

import torch
import torch.distributed as dist
from environment import launches
from launching import CLUSTER, launch, returned
from numpy.testing import assert_allclose

import consim

Call = Callable[..., Any]


def freed(work: Call) -> tuple[threading.Thread, Call]:
    """Starts a thread that blocks on a socket. Returns a call that lets it work, and waits where consim can't see."""
    ours, theirs = socket.socketpair()
    (thread := threading.Thread(target=lambda: (theirs.recv(1), work(), theirs.send(b"x")))).start()
    return thread, lambda: (ours.send(b"x"), ours.recv(1))


def poll_until(is_ready: Call, release: Call) -> None:
    assert not is_ready()
    dist.barrier()
    release()
    while not is_ready():
        time.sleep(0.001)


def takes(get: Call) -> bool:
    try:
        return bool(get())
    except queue.Empty:
        return False


@launches
class Races(unittest.TestCase):
    def setUp(self) -> None:
        self.enterContext(mock.patch.multiple("consim.launcher._rank.watch", LOOK=0.02, MAX_BUSY=0.1))

    def test_a_tensor_that_the_rank_has_not_waited_for_ends_the_run(self) -> None:
        def body(write: Call, read: Call) -> None:
            state = {"weights": torch.ones(2)}
            freed(lambda: write(state))[1]()
            read(state["weights"])

        cases: list[tuple[str, Call, Call]] = [
            ("written a tensor", lambda state: state["weights"][:1].mul_(2), torch.sum),
            ("written a tensor", lambda state: state.update(weights=torch.tensor([2.0])), dist.all_reduce),
            ("written a tensor", lambda state: setattr(state["weights"], "data", torch.zeros(2)), torch.clone),
            ("random generator", lambda state: torch.rand(1), torch.rand_like),
        ]
        for number, (cause, write, read) in enumerate(cases):
            with self.subTest(number), self.assertRaisesRegex(consim.LaunchError, f"thread .*races.py.*{cause}"):
                launch(lambda rank, f=write, g=read: body(f, g), 1, {} if number % 2 else CLUSTER)

    def test_so_it_does_however_the_thread_has_come_to_run_freely(self) -> None:
        def blocking_in(wait: Call) -> None:
            ours, theirs = multiprocessing.Pipe()
            threading.Thread(target=lambda: (wait(theirs), weights.add_(1), theirs.send(0))).start()
            dist.barrier()
            ours.send(0)
            select.select([ours], [], [])

        def spin(pipe: Any) -> None:
            while not pipe.poll():
                pass

        def in_a_pool() -> None:
            ours, theirs = socket.socketpair()
            multiprocessing.pool.ThreadPool(1).apply_async(lambda: (weights.add_(1), theirs.send(b"x"), ours.recv(0)))
            ours.recv(1)

        def early() -> None:
            _, run = freed(lambda: weights.add_(1))
            dist.init_process_group("gloo")
            run()
            weights.sum()

        weights = torch.ones(2)
        ways: list[Call] = [lambda: blocking_in(lambda pipe: pipe.recv()), lambda: blocking_in(spin), in_a_pool]
        for number, way in enumerate(ways):
            with self.subTest(number), self.assertRaisesRegex(consim.LaunchError, "written a tensor"):
                launch(lambda rank, way=way: (way(), weights.sum()), 1)
        with self.assertRaisesRegex(consim.LaunchError, "written a tensor"):
            consim.launch(early, {"topology": {"nodes": 1}})

    def test_a_rank_that_continues_while_it_polls_ends_the_run(self) -> None:
        def event() -> None:
            poll_until((flag := threading.Event()).is_set, freed(flag.set)[1])

        def of_threads(kind: Call) -> None:
            items = kind()
            poll_until(lambda: takes(items.get_nowait), freed(lambda: items.put(1))[1])

        def thread() -> None:
            started, run = freed(bool)
            poll_until(lambda: not started.is_alive(), run)

        def process() -> None:
            child = subprocess.Popen("cat", stdin=subprocess.PIPE)
            assert child.stdin
            poll_until(lambda: child.poll() is not None, child.stdin.close)

        kinds: list[Call] = [queue.Queue, lambda: queue.SimpleQueue(), multiprocessing.Queue]
        ways: list[Call] = [event, thread, process, *(lambda kind=kind: of_threads(kind) for kind in kinds)]
        for number, way in enumerate(ways):
            with self.subTest(number), self.assertRaisesRegex(consim.LaunchError, "polls another process or a thread"):
                launch(lambda rank, way=way: way(), 1)

    def test_a_free_thread_hands_over_what_the_rank_waits_for(self) -> None:
        def body(rank: int) -> float:
            total, items, flag = torch.zeros(()), queue.Queue[torch.Tensor](), threading.Event()
            future = concurrent.futures.Future[None]()
            ways: list[tuple[Call, Call]] = [
                (lambda: items.put(total + 0), lambda thread: total.copy_(items.get())),
                (flag.set, lambda thread: flag.wait()),
                (lambda: future.set_result(None), lambda thread: future.result()),
                (bool, lambda thread: thread.join()),
            ]
            for signal, wait in ways:
                thread, run = freed(lambda signal=signal: (total.add_(1), signal()))
                assert thread.is_alive()
                run()
                wait(thread)
                dist.all_reduce(total.mul_(2))
                thread.join()
                assert not thread.is_alive()
            with multiprocessing.pool.ThreadPool(2) as pool:
                return float(sum(pool.map(total.add, [1, 2])))

        total = (((1 * 2 + 1) * 2 + 1) * 2 + 1) * 2
        self.assertEqual(returned(body, nodes=1), [2 * total + 3])

    def test_loggers_may_wait_for_or_poll_a_queue_of_processes(self) -> None:
        def body(rank: int) -> list[list[float]]:
            def listen(records: Any, lines: list[float], pause: float) -> None:
                while len(lines) < 3:
                    time.sleep(pause) if pause and records.empty() else lines.append(float(records.get().msg))

            queues: list[Any] = [multiprocessing.Queue() for _ in range(2)]
            logs: list[list[float]] = [[], []]
            threads = [threading.Thread(target=listen, args=one) for one in zip(queues, logs, (0, 0.001))]
            for thread, records in zip(threads, queues):
                thread.start()
                logging.getLogger("races").addHandler(logging.handlers.QueueHandler(records))
            for step in range(3):
                dist.all_reduce(loss := torch.tensor(float(step)))
                logging.getLogger("races").error(loss.item())
            for thread in threads:
                thread.join()
            return logs

        result = launch(body, 1)
        self.assertEqual(result.summary["return_values"], [[[0, 1, 2]] * 2])
        self.assertIn("has run freely", result.attributes["script_notes"])

    def test_every_clock_of_the_program_is_simulated(self) -> None:
        def body(rank: int) -> list[float]:
            def read() -> list[float]:
                dates = datetime.datetime.now(), datetime.datetime.now(tz=datetime.UTC)
                return [time.process_time(), *(pickle.loads(pickle.dumps(one)).timestamp() for one in dates)]

            before = read()
            time.sleep(3600)
            return [now - then for now, then in zip(read(), before)]

        assert_allclose(returned(body, nodes=1), 3600, atol=1e-5)  # readings differ by a microsecond


if __name__ == "__main__":
    unittest.main()
