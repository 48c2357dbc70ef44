"""An exception of a signal handler ends in a checkpoint. The oracle is the same run without an interruption."""

import concurrent.futures
import faulthandler
import importlib
import multiprocessing
import os
import pathlib
import signal
import tempfile
import threading
import time
import unittest
import warnings
from unittest import mock

import torch
from environment import current, forks, launches
from torch import nn

import consim

QUADRATIC = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"dataset": "quadratic", "steps_per_epoch": 10},
    "run": {"steps": 40},
}
NEURAL = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"batch_size": 4},
    "run": {"steps": 60, "evaluate_every_steps": 10},
}
INPUTS = torch.randn(64, 6, generator=torch.Generator().manual_seed(0))
DATA = INPUTS, INPUTS[:, :3].argmax(1)


class Preempted(BaseException):
    pass


def fire(place):
    """Sends the signal that `arm` has chosen to the armed process and to this one, once."""
    armed = pathlib.Path(os.environ["CONSIM_TEST_ARMED"], place)
    try:
        os.rename(armed, taken := armed.with_suffix(".taken"))
    except FileNotFoundError:
        return
    process, number = map(int, taken.read_text().split())
    for one in dict.fromkeys([process or os.getpid(), os.getpid()]):  # in this order
        os.kill(one, number)


def step(model, batch):
    if pathlib.Path("begun").exists():
        fire("step" if model.training else "evaluation")
    return nn.functional.cross_entropy(model(batch[0]), batch[1])


def callback(row):
    if row["step"] >= 10:
        pathlib.Path("begun").touch()
        fire("callback")


class Firing(consim.Rule):
    def prepare(self, step, out):
        if step.number == 15:
            fire("rule")


def train(**options):
    torch.manual_seed(1)
    model = nn.Sequential(nn.Linear(6, 8), nn.Tanh(), nn.Linear(8, 3))
    work = {"step": step, "train": DATA, "test": DATA, "callbacks": [callback], "version": "1"}
    return consim.run(NEURAL, model=model, **work, **options)


def sweep(folder, **options):
    options = {"rule": Firing, "version": "1", "threads": 1, **options}
    return consim.sweep(QUADRATIC, axes={"seed": [1, 2]}, output_dir=folder, **options)


def hashes(done):
    return {name: (one.status, one.attributes["trajectory_hash"]) for name, one in done.results.items()}


def statuses(folder):
    return sorted(consim.open_result(path).status for path in pathlib.Path(folder).rglob("*.h5"))


class Starts(consim.Callback):
    """Logs the number of stored evaluations with which each run starts."""

    def on_start(self, path, evaluations):
        with open(path.with_suffix(".starts"), "a") as log:
            print(len(evaluations), file=log)

    def on_step(self, row):
        if list(pathlib.Path(os.environ["CONSIM_TEST_ARMED"]).glob("*.taken")):
            time.sleep(0.02)  # a task of an executor checks for a stop every 0.1 s


class TimeLimitTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(folder.name)
        os.environ["CONSIM_TEST_ARMED"] = folder.name
        self.calls = []

    def handle(self, number, error=None):
        def handler(number, frame):
            self.calls.append(number)
            if error is not None:
                raise error

        self.addCleanup(signal.signal, number, signal.signal(number, handler))
        return handler

    def arm(self, place, number, process=None):
        """With `process` 0, only the process that reaches the place gets the signal."""
        pathlib.Path("begun").unlink(missing_ok=True)
        pathlib.Path(place).write_text(f"{os.getpid() if process is None else process} {int(number)}")


class Runs(TimeLimitTest):
    def check(self, cases, **workers):
        expected = train(threads=1).summary["trajectory_hash"]
        for place, number, error in cases:
            with self.subTest(place=place, signal=number.name, **workers):
                handler, output = self.handle(number, error), f"{place}-{number.name}.h5"
                self.calls.clear()
                self.arm(place, number)
                with self.assertRaises(type(error)) as caught:
                    train(output=output, **workers)
                self.assertIs(caught.exception, error)
                self.assertIs(signal.getsignal(number), handler)
                self.assertEqual((self.calls, consim.open_result(output).status), ([number], "interrupted"))
                self.assertTrue(os.path.exists(f"{output}.checkpoint"))
                self.assertEqual(train(output=output, resume=True, threads=1).summary["trajectory_hash"], expected)

    def test_the_exception_follows_the_checkpoint(self):
        self.check([("step", signal.SIGUSR2, RuntimeError("time is up"))], threads=1)

    def test_any_signal_exception_and_place(self):
        cases = [
            ("evaluation", signal.SIGUSR1, SystemExit(3)),
            ("callback", signal.SIGXCPU, Preempted()),
            ("step", signal.SIGTERM, OSError()),
            ("step", signal.SIGALRM, KeyboardInterrupt()),
        ]
        for threads in (1, 2):
            self.check(cases, threads=threads)
            for path in pathlib.Path().glob("*.h5"):
                path.unlink()

    @forks
    def test_worker_processes_survive_the_signal(self):
        self.check([("step", signal.SIGUSR2, SystemExit(1))], processes=2)

    def test_a_run_that_needs_no_python_is_stopped_too(self):
        self.handle(signal.SIGVTALRM, TimeoutError())
        self.addCleanup(signal.setitimer, signal.ITIMER_VIRTUAL, 0)

        class Timer(consim.Callback):
            def on_start(self, path, evaluations):
                signal.setitimer(signal.ITIMER_VIRTUAL, 0.05, 0.001)  # it repeats, as SIGXCPU does

            def on_end(self, status):
                signal.setitimer(signal.ITIMER_VIRTUAL, 0)

        keys = {"run.steps": 3_000_000, "run.evaluate_every_epochs": 0}
        with self.assertRaises(TimeoutError):
            consim.run(QUADRATIC, set=keys, output="long.h5", threads=1, callbacks=[Timer()])
        self.assertEqual(statuses("."), ["interrupted"])

    def test_a_handler_that_returns_just_runs(self):
        self.handle(signal.SIGUSR2)
        self.arm("rule", signal.SIGUSR2)
        self.assertEqual(consim.run(QUADRATIC, rule=Firing).status, "complete")
        self.assertEqual(self.calls, [signal.SIGUSR2])

    def test_sigterm_with_such_a_handler_stops_the_run_with_a_warning(self):
        self.handle(signal.SIGTERM)
        self.arm("rule", signal.SIGTERM)
        with self.assertWarnsRegex(UserWarning, "was interrupted after"):
            self.assertEqual(consim.run(QUADRATIC, rule=Firing).status, "interrupted")
        self.assertEqual(self.calls, [signal.SIGTERM])

    def test_a_callback_may_install_the_handler(self):
        test = self

        class Installs(consim.Callback):
            def on_start(self, path, evaluations):
                test.handle(signal.SIGTERM, Preempted())

        self.arm("rule", signal.SIGTERM)
        with self.assertRaises(Preempted):
            consim.run(QUADRATIC, rule=Firing, callbacks=[Installs()], output="a.h5")
        self.assertEqual(statuses("."), ["interrupted"])
        with self.assertRaises(Preempted):
            signal.raise_signal(signal.SIGTERM)

    def test_a_native_handler_on_top_of_pythons_stays(self):
        self.handle(signal.SIGUSR2)
        with open("traceback", "w") as file:
            faulthandler.register(signal.SIGUSR2, file, chain=True)
            self.addCleanup(faulthandler.unregister, signal.SIGUSR2)
            consim.run(QUADRATIC)
            signal.raise_signal(signal.SIGUSR2)
        self.assertIn("test_a_native_handler", pathlib.Path("traceback").read_text())
        self.assertEqual(self.calls, [signal.SIGUSR2])

    def test_a_signal_during_the_setup_is_not_lost(self):
        def make_rule():
            fire("setup")
            return Firing()

        self.handle(signal.SIGUSR2, RuntimeError("time is up"))
        self.arm("setup", signal.SIGUSR2)
        with self.assertRaisesRegex(RuntimeError, "time is up"):
            consim.run(QUADRATIC, rule=make_rule, output="a.h5")
        self.assertEqual(statuses("."), ["interrupted"])
        self.assertEqual(consim.run(QUADRATIC, rule=make_rule, output="a.h5", resume=True).status, "complete")

    @launches
    @forks
    def test_a_launch_is_interrupted_and_not_failed(self):
        def program():
            torch.distributed.init_process_group("gloo")
            fire("rank")
            threading.Event().wait()

        self.handle(signal.SIGUSR2, RuntimeError("time is up"))
        self.arm("rank", signal.SIGUSR2)
        with self.assertRaisesRegex(RuntimeError, "time is up"):
            consim.launch(program, {"topology": {"family": "ring", "nodes": 2}}, output="a.h5")
        self.assertEqual(statuses("."), ["interrupted"])

    @launches
    @forks
    def test_so_is_a_launch_in_a_new_interpreter(self):
        caller = os.getpid()

        def program():
            torch.distributed.init_process_group("gloo")
            os.kill(caller, signal.SIGUSR2)
            threading.Event().wait()

        self.handle(signal.SIGUSR2, RuntimeError("time is up"))
        with mock.patch("consim._torch.forks.can_train", return_value=False):
            with self.assertRaisesRegex(RuntimeError, "time is up"):
                consim.launch(program, {"topology": {"family": "ring", "nodes": 2}}, output="a.h5")
        self.assertEqual(statuses("."), ["interrupted"])


class Sweeps(TimeLimitTest):
    def test_a_sweep_stops_at_once_and_the_next_resumes(self):
        expected = hashes(sweep("whole"))
        for number in (signal.SIGUSR2, signal.SIGTERM, signal.SIGINT):
            self.handle(number, RuntimeError("time is up"))
            self.arm("rule", number)
            with self.assertRaisesRegex(RuntimeError, "time is up"), warnings.catch_warnings():
                warnings.simplefilter("error")  # no run has failed
                sweep(number.name)
            self.assertEqual(statuses(number.name), ["interrupted"])
            self.assertEqual(hashes(sweep(number.name)), expected)

    def test_a_study_stops_too(self):
        class Stops(consim.Callback):
            def on_step(self, row):
                fire("callback")

        self.handle(signal.SIGUSR2, RuntimeError("time is up"))
        self.arm("callback", signal.SIGUSR2)
        options = {"output_dir": "study", "seeds": 2, "fractions": [0.5], "boundaries": [0.5], "threads": 1}
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            with self.assertRaisesRegex(RuntimeError, "time is up"):
                consim.study(QUADRATIC, callbacks=[Stops()], **options)
            self.assertEqual([one for one in statuses("study") if one != "complete"], ["interrupted"])
            consim.study(QUADRATIC, **options)
        self.assertEqual(set(statuses("study")), {"complete"})

    def test_the_workers_of_a_pool_save_their_runs(self):
        self.handle(signal.SIGUSR2, RuntimeError("time is up"))
        self.arm("rule", signal.SIGUSR2)
        with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
            with self.assertRaisesRegex(RuntimeError, "time is up"):
                sweep("results", executor=pool, callbacks=[Starts()])
        self.assertEqual(statuses("results"), ["interrupted"])
        self.assertEqual(hashes(sweep("results")), hashes(sweep("whole")))


@current
class Submitit(TimeLimitTest):
    def setUp(self):
        super().setUp()
        self.submitit = importlib.import_module("submitit")

    def executor(self, minutes):
        here = os.path.dirname(os.path.abspath(__file__))
        executor = self.submitit.LocalExecutor("jobs")
        executor.update_parameters(timeout_min=minutes, setup=[f"export PYTHONPATH={here}:$PYTHONPATH"])
        return executor

    def test_a_job_in_this_process(self):
        self.handle(signal.SIGUSR2, RuntimeError("time is up"))
        self.arm("rule", signal.SIGUSR2)
        with self.assertRaisesRegex(RuntimeError, "time is up"):
            sweep("results", executor=self.submitit.DebugExecutor("jobs"), callbacks=[Starts()])
        self.assertEqual(statuses("results"), ["interrupted"])

    def test_the_next_sweep_resumes_a_job_that_timed_out(self):
        self.arm("rule", signal.SIGUSR2, process=0)
        with self.assertWarnsRegex(UserWarning, "timed-out and not checkpointable"):
            done = sweep("results", executor=self.executor(5), callbacks=[Starts()])
        self.assertEqual((len(done.failures), statuses("results")), (1, ["complete", "interrupted"]))
        self.assertEqual(hashes(sweep("results")), hashes(sweep("whole")))

    def test_a_requeued_job_does_not_overwrite_its_own_checkpoint(self):
        """submitit takes a signal long before the limit for a preemption."""
        sweep("results", set={"run.steps": 5})
        self.arm("rule", signal.SIGUSR2, process=0)
        done = sweep("results", executor=self.executor(60), callbacks=[Starts()], overwrite=True)
        self.assertEqual(hashes(done), hashes(sweep("whole")))
        starts = sorted(path.read_text().split() for path in pathlib.Path("results").glob("*.starts"))
        self.assertEqual([[int(count) > 0 for count in one] for one in starts], [[False], [False, True]])


if __name__ == "__main__":
    unittest.main()
