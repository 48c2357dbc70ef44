"""Communication from several threads of a rank: against the same calls in one thread, and against closed forms."""

import concurrent.futures
import multiprocessing
import os
import queue
import select
import socket
import tempfile
import threading
import time
import unittest
from unittest import mock

import torch
import torch.distributed as dist
from environment import launches
from launching import BANDWIDTH, LATENCY, STEP, gossip, launch, returned, train
from numpy.testing import assert_allclose
from torch import nn
from torch.nn.parallel import DistributedDataParallel as DDP

import consim

SIZE = 750
MESSAGE = 2 * LATENCY + 4 * SIZE / BANDWIDTH  # with the receiver's notification
TICKS = 2e-5  # readings of the clock differ by at least a microsecond
POLLED = 1 / 256  # how late a wait for one of several things may end
COUNTED = {"network": {"latency": "1 ms", "bandwidth": "1 MB/s"}}


def notes(result):
    return result.attributes.get("script_notes", "")


def started(target, *args, **options):
    (thread := threading.Thread(target=target, args=args, **options)).start()
    return thread


def swap(tag=0):
    """Takes the time MESSAGE."""
    peer, received = 1 - dist.get_rank(), torch.empty(SIZE)
    for work in (dist.irecv(received, peer, tag=tag), dist.isend(torch.full([SIZE], 1.0 - peer), peer, tag=tag)):
        work.wait()
    return float(received[0])


def seconds_of(action):
    start = time.perf_counter()
    action()
    return time.perf_counter() - start


def library(source):
    """Returns the globals of an installed module."""
    exec(compile(source, "site-packages/library.py", "exec"), names := {"__name__": "library"})
    return names


def by_event():
    go, done = threading.Event(), threading.Event()
    started(lambda: (go.wait(), swap(), done.set()))
    go.set()
    done.wait()


def by_queue():
    jobs, results = queue.SimpleQueue(), queue.Queue()
    started(lambda: results.put(jobs.get()()))
    jobs.put(swap)
    results.get(timeout=5)


def by_executor():
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        pool.submit(swap).result()


def by_lock():
    def locked():
        with lock:
            swap()

    lock = threading.RLock()
    started(locked)
    with lock:
        pass


def by_library():
    source = (
        "import threading, torch.distributed as dist\ndef run(f): (t := threading.Thread(target=f)).start(); t.join()"
    )
    library(source)["run"](swap)


def by_future():
    future = torch.futures.Future()
    started(lambda: future.set_result(swap()))
    future.wait()


def by_polling():
    thread = started(swap)
    while thread.is_alive():
        pass


def by_yielding():
    done = []
    started(lambda: done.append(swap()))
    while not done:
        time.sleep(0)


def by_an_imported_function():
    source = (
        "import threading\nfrom torch.distributed import isend\ndef run(f): (t := threading.Thread(target=f)).start()"
    )
    library(source + "; t.join()")["run"](swap)


def by_polling_a_future():
    future = concurrent.futures.ThreadPoolExecutor(1).submit(swap)
    while not future.done():
        pass


def by_polling_in_the_thread():
    def poll():
        works = dist.irecv(torch.ones(SIZE), peer := 1 - dist.get_rank()), dist.isend(torch.ones(SIZE), peer)
        while not all(work.is_completed() for work in works):
            pass

    started(poll).join()


@launches
class Threads(unittest.TestCase):
    def test_a_joined_thread_equals_the_main_thread(self):
        def run(after):
            return launch(lambda rank: train(nn.Linear(4, 2), 3, after), nodes=3)

        direct, threaded = run(gossip), run(lambda model: started(gossip, model).join())
        self.assertTrue(threaded.steps.equals(direct.steps))
        self.assertTrue(all(map(torch.equal, *(one.summary["return_values"] for one in (direct, threaded)))))
        self.assertEqual(notes(threaded), "")

    def test_times_follow_the_synchronization(self):
        def overlapping():
            thread = started(swap)
            train(nn.Linear(2, 2), 1)
            thread.join()

        def timing_out():
            jobs = queue.Queue()
            thread = started(lambda: (swap(), time.sleep(3), jobs.put(None)))
            with self.assertRaises(queue.Empty):
                jobs.get(timeout=2)
            waited = time.perf_counter()
            thread.join()
            assert_allclose(time.perf_counter() - waited, 1 + MESSAGE, atol=TICKS)

        def at_once():
            late = started(lambda: (time.sleep(MESSAGE / 2), swap(2)))
            started(lambda: (swap(1), time.sleep(0.5))).join()
            late.join()

        ways = [by_event, by_queue, by_executor, by_lock, by_library, by_an_imported_function, by_future, by_yielding]
        expected = dict.fromkeys([*ways, by_polling, by_polling_a_future, by_polling_in_the_thread], MESSAGE)
        expected.update({overlapping: STEP, timing_out: MESSAGE + 3, at_once: MESSAGE + 0.5})

        def body(rank):
            return [(dist.barrier(), seconds_of(one))[1] for one in expected]

        for found in returned(body, nodes=2):
            assert_allclose(found, list(expected.values()), atol=TICKS, rtol=POLLED)

    def test_background_gossip_does_not_depend_on_the_timing_of_the_host(self):
        def body(rank, delays):
            def delay(*args):
                sum(range(delays * (1 + rank)))

            def serve():
                while True:
                    dist.recv(received := torch.empty(2, 4), 1 - rank)
                    delay()
                    model.weight.data.add_(received + torch.rand(())).div_(2)

            def push():
                while not stop.wait(0.02 + 0.01 * rank):
                    dist.send(model.weight.data.clone(), 1 - rank)
                    sent.append(time.perf_counter())

            model, stop, sent = nn.Linear(4, 2), threading.Event(), []
            started(serve, daemon=True)
            pusher = started(push)
            weights = train(model, 4, lambda model: (delay(), torch.rand(()), time.sleep(0.05)))
            stop.set()
            pusher.join()
            dist.barrier()
            return weights.tolist(), sent

        first, second = (launch(lambda rank, one=one: body(rank, one), nodes=2) for one in (0, 200_000))
        self.assertEqual(first.summary["return_values"], second.summary["return_values"])
        self.assertTrue(first.steps.equals(second.steps))
        self.assertTrue(all(len(sent) >= 4 for _, sent in first.summary["return_values"]))
        self.assertIn("later than on a real cluster", notes(first))

    def test_async_save_overlaps_with_ddp_on_one_group(self):
        def body(rank):
            from torch.distributed import checkpoint

            model = DDP(nn.Linear(4, 2))
            saved = train(model, 1).clone()
            future = checkpoint.async_save(model.state_dict(), checkpoint_id=folder)
            train(model, 3, lambda model: time.sleep(0.002 * rank))
            future.result()
            checkpoint.load(model.state_dict(), checkpoint_id=folder)
            checkpoint.async_save(model.state_dict(), checkpoint_id=os.path.join(folder, "at exit"))
            return torch.equal(saved, nn.utils.parameters_to_vector(model.parameters()))

        folder = self.enterContext(tempfile.TemporaryDirectory())
        result = launch(body, nodes=2)
        self.assertEqual(result.summary["return_values"], [True, True])
        self.assertEqual(list(result.steps.consensus_distance[:3]), [0] * 3)
        self.assertNotIn("threading.py", notes(result))
        self.assertIn(".metadata", os.listdir(os.path.join(folder, "at exit")))

    def test_the_computation_of_a_thread_is_counted_or_noted(self):
        def body(rank):
            def work():
                x @ x
                dist.barrier()
                x @ x

            x = torch.ones(64, 64)
            times = [seconds_of(work), *(seconds_of(lambda: started(work).join()) for _ in range(2))]
            return times, seconds_of(lambda: started(torch.mm, x, x).join())

        result = launch(body, nodes=1, cluster=COUNTED)
        (direct, first, second), silent = result.summary["return_values"][0]
        self.assertLess(first, 0.75 * direct)
        assert_allclose(second, direct, rtol=0.1)  # a microsecond between readings, and the host's lead
        self.assertLess(silent, 2e-6)
        self.assertIn("before its first communication", notes(result))
        self.assertIn("runs matrix operators, which aren't counted", notes(result))

    def test_a_thread_may_train(self):
        def body(rank):
            return train(DDP(nn.Linear(4, 2)), 3)

        direct, threaded = launch(body, nodes=2), launch(lambda rank: started(body, rank).join(), nodes=2)
        self.assertTrue(threaded.steps.equals(direct.steps))

    def test_a_free_thread_that_waits_for_a_stream_does_not_hold_up_the_rank(self):
        def body(rank, wait):
            x = torch.ones(1024, 1024, device="cuda")
            x @ x
            library("from threading import Thread\ndef run(f): (t := Thread(target=f)).start(); t.join()")["run"](wait)
            [x[0, 0] + 1 for _ in range(20)]  # the host enqueues these during the product
            return time.perf_counter()

        waits = bool, lambda: torch.cuda.current_stream().synchronize()
        self.assertEqual(*(returned(lambda rank, f=f: body(rank, f), nodes=1, cluster=COUNTED) for f in waits))

    def test_a_process_of_a_rank_cannot_communicate(self):
        def body(rank):
            with concurrent.futures.ProcessPoolExecutor(1) as pool:
                pool.submit(dist.init_process_group, "gloo").result()

        with self.assertRaisesRegex(consim.LaunchError, "child process of rank 0"):
            launch(body, nodes=1, cluster=COUNTED)

    def test_threads_take_over_the_training_between_steps(self):
        def body(rank, run):
            train(model := nn.Linear(4, 2), 1, gossip)
            run(train, model, 2, gossip)
            train(model, 1, gossip)

        def within_a_step(rank):
            (model := nn.Linear(4, 2))(torch.ones(4)).sum().backward()
            started(train, model, 1).join()

        direct = launch(lambda rank: body(rank, lambda call, *args: call(*args)), nodes=3)
        threaded = launch(lambda rank: body(rank, lambda *args: started(*args).join()), nodes=3)
        self.assertEqual(len(direct.steps), 4)
        self.assertTrue(threaded.steps.equals(direct.steps))
        self.assertIn("runs during another thread's step", notes(launch(within_a_step, nodes=1)))

    def test_a_thread_reads_the_simulated_clock_before_it_has_communicated(self):
        def body(rank):
            found = []
            train(nn.Linear(2, 2), 2)
            started(lambda: found.append(seconds_of(swap))).join()
            started(lambda: found.append(seconds_of(lambda: time.sleep(0.01)))).join()
            return [*found, seconds_of(lambda: started(lambda: (time.sleep(0.001), swap())).join())]

        assert_allclose(returned(body, nodes=2), [[MESSAGE, 0.01, 0.001 + MESSAGE]] * 2, atol=TICKS)

    def test_a_sleep_or_timeout_that_holds_up_the_main_thread_takes_its_time(self):
        def body(rank):
            def prefetching():
                batches = queue.Queue(2)
                thread = started(lambda: [(time.sleep(0.01), batches.put(0)) for _ in range(5)])
                [(batches.get(), time.sleep(0.004)) for _ in range(5)]
                thread.join()

            def timing_out():
                threading.Event().wait(0.01)
                with self.assertRaises(queue.Empty):
                    queue.Queue().get(timeout=0.02)

            times, stop = [seconds_of(prefetching), seconds_of(timing_out)], threading.Event()
            idle = started(stop.wait)
            times += [seconds_of(timing_out), seconds_of(lambda: idle.join(0.01))]
            stop.set()
            return times

        result = launch(body, nodes=2)
        assert_allclose(result.summary["return_values"], [[0.054, 0.03, 0.03, 0.01]] * 2, atol=TICKS)
        self.assertNotIn("sleep", notes(result))

    def test_a_sleep_or_timeout_whose_time_is_uncertain_is_noted(self):
        def beside_a_free_thread(rank):
            library("from threading import *\nThread(target=Event().wait, daemon=True).start()")
            started(lambda: time.sleep(0.01)).join()
            threading.Event().wait(0.01)

        def woken_late(rank):
            thread = started(lambda: [time.sleep(STEP / 10) for _ in range(8)])
            train(nn.Linear(2, 2), 1)
            thread.join()

        self.assertEqual(notes(launch(beside_a_free_thread, nodes=1)).count("takes no simulated time"), 2)
        self.assertIn("may wait longer than on a real cluster", notes(launch(woken_late, nodes=1)))

    def test_loops_that_check_a_flag_are_not_slowed_down(self):
        def body(rank):
            def check(work=bool, times=10_000):
                for _ in range(times):
                    stop.is_set() or work()

            stop, x = threading.Event(), torch.ones(64, 64)
            started(stop.wait, daemon=True)
            idle = seconds_of(lambda: (started(check).join(), check()))
            started(lambda: (dist.barrier(), stop.wait()), daemon=True)
            dist.send(x, 1) if rank == 0 else dist.recv(x, 0)
            plain = seconds_of(lambda: [x @ x for _ in range(100)])
            return idle, seconds_of(lambda: check(lambda: x @ x, 100)) - plain

        assert_allclose(returned(body, nodes=2, cluster=COUNTED), 0, atol=TICKS)

    def test_threads_that_wait_for_a_time_or_for_the_main_thread_end(self):
        def body(rank):
            def until_the_end():
                while threading.main_thread().is_alive():
                    time.sleep(0.01)

            source = "import threading, time, torch.distributed as dist\ndef beat(): time.sleep(3600); dist.barrier()"
            library(source + "\nthreading.Thread(target=beat, daemon=True).start()")
            started(until_the_end)
            started(threading.main_thread().join)
            threading.Timer(0.01, (is_over := torch.zeros(1)).fill_, [1]).start()
            while not is_over:
                dist.all_reduce(is_over)
            return isinstance(queue.SimpleQueue(), queue.SimpleQueue)

        with mock.patch("consim.launcher._rank.watch.LOOK", 3600):  # so no thread is freed
            self.assertEqual(returned(body, nodes=2), [True, True])

    def test_only_a_thread_that_holds_up_another_is_stuck(self):
        def body(rank):
            def block(*args):
                select.select([], [], [], 0.3)  # longer than MAX_BUSY
                return 0

            def monitor():
                while not done:
                    select.select([], [], [], 0.001)
                    sum(range(10_000))

            done = []
            thread = started(monitor)
            done.append(True)
            thread.join()
            late = started(lambda: (time.sleep(0.001), swap()))
            list(torch.utils.data.DataLoader([0], collate_fn=block))
            late.join()
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                pool.submit(swap).result()
                with mock.patch("consim.launcher._rank.watch.MAX_STUCK", 0.1):
                    block()
                return pool.submit(swap).result()

        with mock.patch.multiple("consim.launcher._rank.watch", LOOK=0.05, MAX_BUSY=0.2):
            self.assertEqual(returned(body, nodes=2), [1, 0])

    def test_threads_that_never_communicate_change_nothing(self):
        def body(rank, has_threads):
            def prefetch():
                for batch in torch.utils.data.DataLoader(torch.arange(3.0), num_workers=1):
                    batches.put(batch + 1)

            def monitor():
                while not stop.wait(0.001):
                    time.sleep(0.001)

            def echo():
                while data := theirs.recv(1):
                    theirs.send(data)

            def use_threads(model):
                ours.send(b"x")
                self.assertEqual((ours.recv(1), len(batches.get(timeout=60))), (b"x", 1))

            batches, stop, (ours, theirs) = queue.Queue(1), threading.Event(), socket.socketpair()
            model = DDP(nn.Linear(4, 2))
            threads = [started(one) for one in (prefetch, echo) if has_threads]
            if has_threads:
                started(monitor, daemon=True)  # to join it would take the rest of its sleep
            train(model, 3, use_threads if has_threads else bool, (torch.ones(1, 4) + rank, torch.tensor([0])))
            stop.set()
            ours.close()
            for thread in threads:
                thread.join()

        with mock.patch("consim.launcher._rank.watch.LOOK", 0.05):
            plain, threaded = (launch(lambda rank, one=one: body(rank, one), 2, COUNTED) for one in (False, True))
        assert_allclose(threaded.steps, plain.steps, atol=2e-8)  # each piece of a computation is rounded to 1 ns
        self.assertEqual([one for one in notes(threaded).splitlines() if "run freely" not in one], [])

    def test_an_order_that_cannot_be_fixed_ends_the_run(self):
        def on_a_socket(rank):
            ours, theirs = socket.socketpair()
            thread = started(lambda: (theirs.recv(1), swap()))
            ours.send(b"x")
            thread.join()

        def in_a_busy_loop(rank):
            done = []
            started(lambda: done.append(swap()))
            while not done:
                pass

        def in_a_loop_within_a_library(rank):
            done = []
            started(lambda: done.append(swap()))
            library("def spin(done):\n    while not done: pass")["spin"](done)

        def in_a_library(rank):
            library("from threading import Thread\ndef run(work): Thread(target=work).start()")["run"](swap)
            threading.Event().wait()

        def for_each_other(rank):
            started(lambda: (swap(), threading.Event().wait())).join()

        def asleep(rank):
            started(lambda: (time.sleep(1), dist.send(torch.ones(1), 1 - rank)))
            dist.recv(torch.ones(1), 1 - rank)

        def in_vain(rank):
            started(dist.recv, torch.ones(1), 1 - rank)
            dist.recv(torch.ones(1), 1 - rank, tag=1)

        cases = {
            "a group of its own": lambda rank: (started(dist.barrier), dist.barrier()),
            "as on a socket": on_a_socket,
            "busy loop": in_a_busy_loop,
            "in a busy loop": in_a_loop_within_a_library,
            "by a library's module": in_a_library,
            "wait for each other": for_each_other,
            "100 simulated hours in recv": in_vain,
            "hasn't communicated sleeps": asleep,
        }
        with mock.patch.multiple("consim.launcher._rank.watch", LOOK=0.05, MAX_BUSY=0.2, MAX_STUCK=0.5):
            for message, body in cases.items():
                with self.subTest(message), self.assertRaisesRegex(consim.LaunchError, message):
                    launch(body, nodes=2)

    def test_a_child_process_that_communicates_ends_the_run(self):
        def body(rank, call):
            multiprocessing.Process(target=call, daemon=True).start()
            multiprocessing.Event().wait()

        for call in (dist.barrier, lambda: dist.init_process_group("mpi")):
            with self.subTest(call), self.assertRaisesRegex(consim.LaunchError, "child process of rank 0"):
                launch(lambda rank, call=call: body(rank, call), 1, {})


if __name__ == "__main__":
    unittest.main()
