"""Sweeps and comparisons fill the machine by default. The oracle is the same call with one run at a time."""

import concurrent.futures
import contextlib
import io
import math
import os
import pathlib
import signal
import subprocess
import sys
import textwrap
import time
import unittest
import warnings
from unittest import mock

import rules
import torch
import torch.nn.functional as F
from test_compare import QUADRATIC, SCENARIO, X, Y, model
from test_sweeps import InFolder, warned

import consim
from consim import _engine, sweep_execution, sweep_forks
from consim._executor import pools
from consim._gradients import processes
from consim._task import parallelism, training
from consim._torch import compat

TASK = {"model": model, "loss": F.cross_entropy, "train": (X[:400], Y[:400]), "test": (X[400:], Y[400:])}
SEEDS = {"seed": [1, 2, 3, 4]}


def hashes(sweep):
    return {name: one.attributes["trajectory_hash"] for name, one in sweep.results.items()}


class Forks(InFolder):
    def setUp(self):
        super().setUp()
        processes.start_autograd()
        if not processes.can_train_in_forks():
            self.skipTest("this PyTorch can't train in forked processes")
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        stack.enter_context(mock.patch.object(sweep_forks, "SECONDS", 0))
        stack.enter_context(mock.patch.object(sweep_forks, "_peak_bytes", sweep_forks._resident_bytes))
        stack.enter_context(mock.patch.object(_engine, "usable_cores", lambda: 3))
        self.forked = stack.enter_context(mock.patch.object(pools, "Forked", wraps=pools.Forked))

    def test_self_contained_code_runs_side_by_side_with_the_same_bits(self):
        def adam(model, lr):
            return torch.optim.Adam(model.parameters(), lr)

        cases = {
            "plain": TASK,
            "instance": {**TASK, "model": model()},
            "dataset": {**TASK, "train": torch.utils.data.TensorDataset(X, Y)},
            "optimizer": {**TASK, "optimizer": adam, "callbacks": [lambda row: row["test_loss"] < 0]},
            "rule": {**TASK, "rule": consim.Rule},
        }
        for name, task in cases.items():
            with self.subTest(name):
                self.forked.reset_mock()
                serial = consim.sweep(SCENARIO, axes=SEEDS, **task, threads=1, output_dir=f"{name}-serial")
                self.forked.assert_not_called()
                self.assertEqual(hashes(consim.sweep(SCENARIO, axes=SEEDS, **task, output_dir=name)), hashes(serial))
                self.forked.assert_called_once_with(3)

    def test_no_side_effect_is_lost(self):
        seen = []

        def loss(outputs, targets):
            seen.append(1)
            return F.cross_entropy(outputs, targets)

        def factory():
            seen.append(1)
            return model()

        def optimizer(model):
            seen.append(1)
            return torch.optim.SGD(model.parameters(), 0.1)

        class Samples(torch.utils.data.Dataset):
            def __len__(self):
                return len(X)

            def __getitem__(self, i):
                seen.append(1)
                return X[i], Y[i]

        class Counting(consim.Callback):
            def on_evaluation(self, row):
                seen.append(1)

        class Noting(consim.Rule):
            def __init__(self):
                seen.append(1)

        class Counted(torch.nn.Linear):
            made = 0

            def __init__(self):
                super().__init__(6, 2)
                type(self).made += 1

        cases = {
            "class": {"model": Counted},
            "loss": {"loss": loss},
            "factory": {"model": factory},
            "optimizer": {"optimizer": optimizer},
            "dataset": {"train": Samples()},
            "metric": {"metrics": {"count": lambda outputs, targets: seen.append(1) or 0.0}},
            "callback": {"callbacks": [lambda row: seen.append(1)]},
            "object": {"callbacks": [Counting()]},
            "rule": {"rule": Noting},
            "arm": {"arms": {"a": {}, "b": {"loss": loss}}},
            "print": {"callbacks": [lambda row: print("evaluated")]},
        }
        for name, changes in cases.items():
            with self.subTest(name), contextlib.redirect_stdout(io.StringIO()):
                self.assertFalse(consim.sweep(SCENARIO, axes=SEEDS, **TASK | changes, output_dir=name).failures)
                self.forked.assert_not_called()

    @unittest.skipUnless(compat.VERSION >= (2, 6), "needs a current PyTorch")
    def test_a_hook_for_all_optimizers_sees_every_step(self):
        calls = []
        register = sys.modules["torch.optim.optimizer"].register_optimizer_step_post_hook
        self.addCleanup(register(lambda *_: calls.append(1)).remove)
        task = {**TASK, "optimizer": lambda model: torch.optim.SGD(model.parameters(), 0.1)}
        consim.sweep(SCENARIO, axes=SEEDS, **task, output_dir="out")
        self.assertGreaterEqual(len(calls), 4 * 4 * 16)  # seeds, nodes and steps

    def test_runs_that_may_not_fit_together_stay_in_the_calling_process(self):
        with mock.patch.object(_engine, "usable_memory", lambda: 2 * sweep_forks._resident_bytes() + (600 << 20)):
            self.assertFalse(consim.sweep(SCENARIO, axes=SEEDS, **TASK, output_dir="out").failures)
        self.forked.assert_not_called()

    def test_the_calling_process_finishes_the_runs_of_a_fork_that_is_killed(self):
        execute, caller = sweep_execution._execute, os.getpid()

        def dying(run, *others):
            if os.getpid() != caller and "seed=3" in run["output"]:
                os.kill(os.getpid(), signal.SIGKILL)
            return execute(run, *others)

        serial = consim.sweep(SCENARIO, axes=SEEDS, **TASK, threads=1, output_dir="serial")
        with mock.patch.object(sweep_execution, "_execute", dying):
            done = consim.sweep(SCENARIO, axes=SEEDS, **TASK, output_dir="out")
        self.forked.assert_called_once()
        self.assertEqual((done.failures, hashes(done)), ({}, hashes(serial)))

    def test_a_system_without_room_for_forks_runs_all_in_the_calling_process(self):
        with mock.patch.object(os, "fork", side_effect=BlockingIOError):
            self.assertFalse(consim.sweep(SCENARIO, axes=SEEDS, **TASK, output_dir="out").failures)
        self.forked.assert_called_once()

    def test_warnings_and_errors_of_a_fork_reach_the_caller(self):
        def loss(outputs, targets, context):
            if context.params["case"] == 2:
                warnings.warn("a warning of mine", stacklevel=1)
            if context.params["case"] == 3:
                raise KeyError("an error of mine")
            return F.cross_entropy(outputs, targets)

        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            axes = {"params.case": [1, 2, 3]}
            done = consim.sweep(SCENARIO, axes=axes, params={"case": 1}, **TASK | {"loss": loss}, output_dir="out")
        self.forked.assert_called_once()
        self.assertIn("a warning of mine", [str(one.message) for one in caught])
        self.assertEqual(done.failures, {"case=3": "KeyError: 'an error of mine'"})


class Workers(unittest.TestCase):
    def test_brief_steps_get_one_worker_unless_the_caller_asks_for_more(self):
        found, start = [], training.Training._start_workers
        for seconds, threads, workers in ((math.inf, None, 1), (math.inf, 2, 2), (0, None, 3)):
            with (
                mock.patch.object(parallelism, "_BRIEF_SECONDS", seconds),
                mock.patch.object(_engine, "usable_cores", lambda: 3),
                mock.patch.object(training.Training, "_start_workers", autospec=True, side_effect=start) as started,
            ):
                found.append(consim.run(SCENARIO, **TASK, threads=threads).attributes["trajectory_hash"])
            self.assertEqual(started.call_args.args[1], workers)
        self.assertEqual(len(set(found)), 1)


class Signals(InFolder):
    SCRIPT = textwrap.dedent("""
        import sys, consim.sweep_forks
        consim.sweep_forks.SECONDS, consim._engine.usable_cores = 0, lambda: 2
        arms = {"short": {"run.steps": 10}, "a": {"seed": 1}, "b": {"seed": 2}}
        consim.sweep("quadratic-ring", set={"run.steps": 10**8, "run.record_every_steps": 10**4}, arms=arms,
                     output_dir=sys.argv[1])
    """)

    def test_the_forks_end_with_their_caller_and_save_checkpoints_if_it_is_interrupted(self):
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGUSR1, signal.SIGKILL):
            with self.subTest(number.name):
                folder = self.folder / number.name
                paths = [str(folder / name) for name in ("a.h5", "b.h5")]
                command = [sys.executable, "-c", self.SCRIPT, folder]
                with subprocess.Popen(command, stderr=subprocess.PIPE, text=True, start_new_session=True) as caller:
                    try:
                        self.wait_until(lambda paths=paths: all(map(os.path.exists, paths)) or caller.poll())
                        (os.killpg if number in (signal.SIGINT, signal.SIGUSR1) else os.kill)(caller.pid, number)
                        errors = caller.communicate(timeout=60)[1]  # the forks hold the pipe open too
                    finally:
                        with contextlib.suppress(ProcessLookupError):
                            os.killpg(caller.pid, signal.SIGKILL)
                self.assertEqual(caller.returncode, -number)
                if number != signal.SIGKILL:
                    self.assertEqual([_engine.status(one) for one in paths], ["interrupted"] * 2)
                    self.assertEqual(len(list(folder.glob("[ab].h5*checkpoint"))), 2)
                    self.assertNotIn("ForkProcess", errors)

    def wait_until(self, holds):
        end = time.monotonic() + 60
        while not holds():
            self.assertLess(time.monotonic(), end)
            time.sleep(0.05)


class Serial(concurrent.futures.ThreadPoolExecutor):
    """Claims a number of workers, but executes each task at once. `waves` has the trainings of each sweep."""

    def __init__(self, workers, fails=lambda name: False):
        super().__init__(workers)
        self.waves, self.fails, self.failed = {}, fails, 0

    def submit(self, function, run, *others):
        future, name = concurrent.futures.Future(), pathlib.Path(run.get("output", "")).name
        if name and "timing" not in name:
            self.waves.setdefault(others[-1], []).append(name)
        if self.fails(name):
            self.failed += 1
            future.set_exception(RuntimeError("this run fails"))
        else:
            future.set_result(function(run, *others))
        return future

    @property
    def names(self):
        return {name for wave in self.waves.values() for name in wave}


class Lookahead(InFolder):
    def compare(self, executor, folder, **options):
        arms = {"gossip": {}, "mine": {"rule": rules.LocalSgd(4)}}
        consim.compare(QUADRATIC, arms=arms, seeds=2, executor=executor, output_dir=folder, resume=True, **options)
        return (self.folder / folder / "comparison.json").read_text()

    def test_more_cores_give_the_same_answer_in_fewer_waves(self):
        for question, options in {"target": {"lengths": [0.5]}, "budget": {"time": "1 s"}}.items():
            with self.subTest(question):
                one, many, again = Serial(1), Serial(16), Serial(64)
                answer = self.compare(one, f"{question}-1", **options)
                self.assertEqual(self.compare(many, f"{question}-16", **options), answer)
                self.assertLessEqual(max(map(len, many.waves.values())), 16)
                self.assertLess(len(many.waves), len(one.waves))
                self.assertEqual(self.compare(again, f"{question}-1", **options), answer)
                self.assertEqual(again.names, set())  # a finished comparison trains nothing new

    def test_a_search_records_few_steps_unless_estimates_need_all(self):
        options = {"arms": {"gossip": {}}, "seeds": 2, "lengths": [1], "rates": [0.1], "threads": 1}
        scenario = {**QUADRATIC, "run": {"steps": 80}}

        def rows(folder):
            return len(consim.open_result(f"{folder}/trainings/ddp-80-lr0.1-search,seed=1.h5").steps)

        consim.compare(scenario, **options, output_dir="few")
        consim.compare(scenario, set={"run.estimates": "always"}, **options, output_dir="estimates")
        self.assertEqual((rows("few"), rows("estimates")), (20, 80))

    def test_a_failure_counts_only_if_the_search_needs_that_run(self):
        one = Serial(1)
        answer = self.compare(one, "one", lengths=[0.5])
        many = Serial(16, fails=lambda name: name and "timing" not in name and name not in one.names)
        with warned() as notes:
            self.assertEqual(self.compare(many, "many", lengths=[0.5]), answer)
        self.assertEqual(notes, [])
        self.assertGreater(many.failed, 0)
        with warned(), self.assertRaisesRegex(consim.InputError, "^ddp: .*this run fails"):
            self.compare(Serial(16, fails=lambda name: "-fresh" in name), "needed", lengths=[0.5])
