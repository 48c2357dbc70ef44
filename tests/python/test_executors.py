"""A sweep on an executor equals the same sweep without one, which is the oracle of these tests."""

import concurrent.futures
import contextlib
import functools
import importlib
import multiprocessing
import os
import pathlib
import pickle
import resource
import subprocess
import sys
import threading
import unittest
import warnings
from unittest import mock

import numpy
import torch
import torch.nn.functional as F
from environment import current, forks
from test_sweeps import QUADRATIC, InFolder, warned
from torch import nn

import consim
from consim import runs
from consim._executor import parcel, pickling

SCENARIO = {"topology": {"family": "ring", "nodes": 3}, "workload": {"batch_size": 4}, "run": {"steps": 4}}
X = torch.randn(300, 4, generator=torch.Generator().manual_seed(0))
DATA = X, (X[:, 0] > 0).long()


def pool(method="fork", workers=1, **options):
    return concurrent.futures.ProcessPoolExecutor(workers, multiprocessing.get_context(method), **options)


def layers():
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(4, 4), nn.Tanh(), nn.Linear(4, 4), nn.Linear(4, 2))


def sweep(folder, executor=None, scenario=SCENARIO, seeds=(1,), **work):
    """Returns the hash and the final loss of each run, and the warnings."""
    work = {"model": layers(), "train": DATA, "test": DATA, "threads": 1, **work}
    work = work if "step" in work else {"loss": F.cross_entropy, **work}
    with warned() as notes:
        done = consim.sweep(scenario, axes={"seed": list(seeds)}, output_dir=folder, executor=executor, **work)
    assert not done.failures, notes
    results = done.results.values()
    return [(one.attributes["trajectory_hash"], one.evaluations.test_loss.iloc[-1]) for one in results], notes


def sent(value):
    (pickler := pickling.Pickler()).dump(value)
    with open("arrays", "wb") as file:
        spans = pickling.write(pickler.buffers, file)
    return pickling.loads(pickler.stream.getvalue(), "arrays", spans, lambda key: None)[0][0]


class Tagged(nn.Parameter):
    pass


class Pickling(InFolder):
    def test_tensors_keep_their_class_attributes_gradient_and_hooks(self):
        weight = Tagged(torch.ones(3))
        weight.no_decay, weight.grad = True, torch.full((3,), 5.0)
        weight.register_hook(lambda gradient: 2 * gradient)
        own = sent(weight)
        own.sum().backward()
        self.assertEqual((type(own), own.no_decay, own.grad.tolist()), (Tagged, True, [7, 7, 7]))

    def test_views_share_their_memory_with_each_other_but_not_with_the_caller(self):
        for size in (8, 800):  # within the pickle, and in the file
            whole = torch.arange(float(size))
            own, part = sent([whole, whole.view(2, -1).t()[1:]])
            own += 1
            self.assertEqual((part[0].tolist(), part.stride()), ([2, size / 2 + 2], (1, size // 2)))
            self.assertEqual((whole[1], sent(whole)[1], whole.is_shared()), (1, 1, False))
            whole.resize_(2 * size)

    def test_gradients_pass_through_a_view_of_a_weight(self):
        weight = nn.Parameter(torch.ones(2, 3))
        own, view = sent([weight, weight.t()])
        view[2].sum().backward()
        self.assertEqual(own.grad.tolist(), [[0, 0, 1]] * 2)

    def test_unusual_tensors_keep_their_values(self):
        values = [torch.zeros(0), torch.tensor(1.5).bfloat16(), torch.tensor([1j]).conj(), torch.eye(2).to_sparse()]
        values += [torch.ones(1).expand(900), torch.ones(2000, dtype=torch.bool)]
        torch.testing.assert_close(sent(values), values, rtol=0, atol=0)

    def test_arrays_keep_their_strides(self):
        images = numpy.arange(2400.0).reshape(8, 10, 10, 3).transpose(0, 3, 1, 2)
        for array in (images, images / 2, images[::-2, :, 1:]):
            own = sent(array)
            self.assertTrue(own.strides == array.strides and numpy.array_equal(own, array))

    def test_a_memory_mapped_file_is_not_copied(self):
        numpy.save("data.npy", numpy.arange(10_000))
        part = numpy.load("data.npy", mmap_mode="r")[5000:]
        (pickler := pickling.Pickler()).dump(part)
        self.assertTrue(pickler.stream.tell() < 1000 and not pickler.buffers)
        self.assertEqual((type(own := sent(part)), own[1], len(own)), (numpy.memmap, 5001, 5000))


# With the values that its test sets, `loss` multiplies the outputs by 2 · 3 · 0.5 · 1.5 · 2 = 9.
PROJECT = """
import dataclasses, enum, functools, pathlib, pickle, torch
RATE, REGISTRY = 1.0, {}

@dataclasses.dataclass
class Config:
    scale: float = 1.0
CONFIG = Config()

class Planet(enum.Enum):
    MARS = (2, "red")
    def __init__(self, moons, color): self.moons = moons

class Named:
    def __init_subclass__(cls, name): REGISTRY[name] = cls
class Doubling(Named, name="double"):
    factor = 2.0
    def apply(self, x): return self.factor * x

@functools.cache
def settings(): return {"gain": 1.0}

@functools.singledispatch
def number(value): return float(value) * CONFIG.scale / dataclasses.asdict(CONFIG)["scale"]
number(1)

def loss(outputs, targets):
    import lazy_of_test
    planet = pickle.loads(pathlib.Path("planet").read_bytes())
    scale = REGISTRY["double"]().apply(settings()["gain"]) * lazy_of_test.rate() * CONFIG.scale
    return torch.nn.functional.cross_entropy(number(scale * planet.moons * (planet is Planet.MARS)) * outputs, targets)
"""


@forks
class Equality(InFolder):
    """The pool starts first, so that it inherits nothing from the tests."""

    def setUp(self):
        self.pool = pool()
        self.addCleanup(self.pool.shutdown)
        self.pool.submit(int).result()
        super().setUp()
        self.count = 0

    def assert_equal_sweeps(self, executor=None, **work):
        self.count += 1
        found = sweep(f"pool{self.count}", executor or self.pool, **work)
        self.assertEqual(found, sweep(f"here{self.count}", **work))
        self.assertEqual(list(self.folder.glob("pool*/.*")), [])
        return found[0]

    def test_models_with_hooks_ties_flags_and_parametrizations(self):
        models = [layers() for _ in range(5)]
        models[1][0].weight.register_hook(torch.sign)
        models[2][0].register_forward_hook(lambda module, inputs, output: 2 * output)
        models[3][2].weight = models[3][0].weight
        nn.utils.parametrizations.spectral_norm(models[4][0])
        self.assertEqual(len({tuple(self.assert_equal_sweeps(model=one)) for one in models}), len(models))
        models[0][0].weight.rate = 0.5
        self.assert_equal_sweeps(
            model=models[0],
            optimizer=lambda model: torch.optim.SGD(
                [{"params": [one], "lr": getattr(one, "rate", 0.1)} for one in model.parameters()], 0.1
            ),
        )
        self.assertFalse(any(one.is_shared() for one in [*DATA, *models[0].parameters()]))

    def test_settings_of_the_callers_process_and_thread(self):
        def loss(outputs, targets):
            scale = float(pathlib.Path("scale").read_text()) * int(os.environ["CONSIM_TEST_SCALE"])
            return F.cross_entropy(outputs * (scale * torch.ones(()).element_size()), targets)

        pathlib.Path("scale").write_text("0.5")
        with contextlib.ExitStack() as stack:
            stack.enter_context(mock.patch.dict(os.environ, CONSIM_TEST_SCALE="3"))
            stack.callback(nn.modules.module.register_module_forward_hook(lambda _, __, output: output + 1).remove)
            work = {"model": layers(), "loss": loss}
            stack.callback(torch.set_default_dtype, torch.float32)
            torch.set_default_dtype(torch.float64)
            self.assert_equal_sweeps(**work)
        self.assertEqual(self.pool.submit(torch.get_default_dtype).result(), torch.float32)
        self.assertNotEqual(self.pool.submit(os.getcwd).result(), os.getcwd())
        with torch.autocast("cpu", torch.bfloat16), concurrent.futures.ThreadPoolExecutor(1) as threads:
            rounded = self.assert_equal_sweeps()
            self.assertEqual(self.assert_equal_sweeps(threads), rounded)
        self.assertNotEqual(rounded, sweep("exact")[0])

    def test_variables_of_the_users_modules(self):
        pathlib.Path("recipe_of_test.py").write_text(
            "import torch\nSCALE, OPTIONS, UNSET = 1, {'shift': 0}, object()\n"
            "def loss(o, t, unset=UNSET):\n assert unset is UNSET\n"
            " return torch.nn.functional.cross_entropy((o * SCALE).roll(OPTIONS['shift'], 1), t)"
        )
        self.addCleanup(sys.modules.pop, "recipe_of_test")
        with mock.patch.object(sys, "path", [*sys.path, str(self.folder)]):
            recipe = importlib.import_module("recipe_of_test")
            recipe.SCALE, recipe.OPTIONS["shift"] = 2, 1
            changed = self.assert_equal_sweeps(loss=recipe.loss)
            recipe.SCALE = 1
            self.assertNotEqual(self.assert_equal_sweeps(loss=recipe.loss), changed)

    def imported(self, files):
        """Writes and imports modules, the last of which it returns."""
        self.addCleanup(setattr, sys, "path", sys.path)
        sys.path = [*sys.path, str(self.folder)]
        for name, text in files.items():
            pathlib.Path(name).parent.mkdir(exist_ok=True)
            pathlib.Path(name).write_text(text)
        importlib.invalidate_caches()
        for name in (one.removesuffix(".py").removesuffix("/__init__").replace("/", ".") for one in files):
            self.addCleanup(sys.modules.pop, name)
            module = importlib.import_module(name)
        return module

    def test_a_worker_runs_the_callers_code_whatever_the_files_contain(self):
        text = "import torch\ndef scale(): return 2\n"
        text += "def loss(o, t): return torch.nn.functional.cross_entropy(o * scale(), t)"
        recipe = self.imported({"edited_of_test.py": text})
        for edit in ("return 30", "return ("):
            pathlib.Path("edited_of_test.py").write_text(text.replace("return 2", edit))
            with pool() as fresh:
                del sys.modules["edited_of_test"]
                fresh.submit(int).result()
                sys.modules["edited_of_test"] = recipe
                self.assert_equal_sweeps(fresh, loss=recipe.loss)
        os.unlink("edited_of_test.py")
        self.assert_equal_sweeps(loss=recipe.loss)

    def test_modules_that_are_objects_import_each_other_or_are_imported_late(self):
        recipe = self.imported(
            {
                "lab_of_test/__init__.py": "",
                "lab_of_test/config.py": "import lab_of_test\nSCALE, SHIFT, UNUSED = 1, 0, None\n"
                "def double():\n global SCALE\n SCALE = 2 * BASE",
                "lab_of_test/late.py": "POWER = 1",
                "lab_of_test/recipe.py": "import torch, lab_of_test.config\n"
                "def loss(o, t):\n from .late import POWER\n config = lab_of_test.config\n config.double()\n"
                " o = (o * config.SCALE).roll(getattr(config, 'shift'.upper()), 1)\n"
                " return torch.nn.functional.cross_entropy(o, t) ** POWER",
            }
        )
        config, found = sys.modules["lab_of_test.config"], set()
        config.UNUSED = (one for one in "nothing can pickle a generator")
        for config.BASE, config.SHIFT, sys.modules["lab_of_test.late"].POWER in [
            (1, 0, 1),
            (2, 0, 1),
            (2, 1, 1),
            (2, 1, 2),
        ]:
            config.SCALE = 2 * config.BASE
            found.add(tuple(self.assert_equal_sweeps(loss=recipe.loss)))
        self.assertEqual(len(found), 4)

    def test_the_usual_constructs_of_a_project(self):
        project = self.imported({"project_of_test.py": PROJECT})
        pathlib.Path("lazy_of_test.py").write_text("import project_of_test\ndef rate(): return project_of_test.RATE")
        self.addCleanup(sys.modules.pop, "lazy_of_test", None)
        pathlib.Path("planet").write_bytes(pickle.dumps(project.Planet.MARS))
        project.settings()["gain"], project.Doubling.factor, project.RATE, project.CONFIG.scale = 2.0, 3.0, 0.5, 1.5
        found = self.assert_equal_sweeps(loss=project.loss, seeds=(1, 2))
        scaled = sweep("scaled", loss=lambda outputs, targets: F.cross_entropy(9 * outputs, targets), seeds=(1, 2))
        self.assertEqual([loss for _, loss in found], [loss for _, loss in scaled[0]])

    def test_many_clients_need_no_file_descriptors(self):
        clients = [(X.roll(i, 0)[:4], DATA[1].roll(i, 0)[:4]) for i in range(300)]
        federation = {"topology": {"family": "complete", "nodes": 3}, "cluster": {"clients": len(clients)}}
        federation.update(algorithm={"kind": "fedavg", "period": 2}, workload={"batch_size": 4}, run={"rounds": 2})
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        low = max(map(int, os.listdir("/proc/self/fd"))) + 64, limits[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, low)
        self.pool.submit(resource.setrlimit, resource.RLIMIT_NOFILE, low).result()
        self.assert_equal_sweeps(scenario=federation, train=clients, seeds=(1, 2))

    def test_warnings_and_exceptions_of_the_users_code_reach_the_caller(self):
        class Odd(Exception):  # pickle can't restore it
            def __init__(self, first, second):
                super().__init__(first + second)

        def callback(row):
            warnings.warn("look here", stacklevel=1)
            raise Odd("no ", "luck")

        self.pool.submit(warnings.simplefilter, "default").result()
        with warned() as notes:
            done = consim.sweep(QUADRATIC, axes={"seed": [1]}, output_dir="a", executor=self.pool, callbacks=[callback])
        self.assertEqual(done.failures, {"seed=1": "Odd: no luck"})
        self.assertIn("look here", notes)
        self.assertIn('raise Odd("no ", "luck")', "".join(notes))


@forks
class Forks(InFolder):
    def test_multithreaded_kernels_work_after_the_caller_has_used_them(self):
        self.addCleanup(torch.set_num_threads, torch.get_num_threads())
        torch.set_num_threads(2)
        torch.ones(1 << 20).exp().sum()

        def loss(outputs, targets):
            return F.cross_entropy(outputs, targets) * torch.ones(1 << 17).exp().mean()

        work = {"loss": loss, "set": {"workload.threads_per_gradient": 2}, "threads": 2}
        with pool() as executor:
            self.assertEqual(sweep("pool", executor, **work), sweep("here", **work))


LOG = None  # some tests put a file or a writer here


def logging_loss(outputs, targets):
    if outputs.requires_grad:
        print("step", file=LOG)
    return F.cross_entropy(outputs, targets)


def open_log():
    global LOG
    LOG = open("own.log", "a")


SCALES = {}


def fill_scales(scale):
    SCALES["outputs"] = scale


class Background:
    """Passes lines to a thread, as a SummaryWriter does."""

    def __init__(self):
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.ended.wait, daemon=True)
        self.thread.start()

    def write(self, text):
        pass


@forks
class Records(InFolder):
    def log_to(self, log):
        return mock.patch.object(sys.modules[__name__], "LOG", log)

    def test_a_list_that_a_worker_fills_gets_a_note(self):
        rows = []
        with pool() as executor:
            _, notes = sweep("results", executor, callbacks=[lambda row: rows.append(row)])
        self.assertEqual([note.partition(" in ")[0] for note in notes], ["the runs change rows only"])

    def test_a_file_gets_each_line_once(self):
        expected = "step\n" * 3 * 4  # nodes and steps
        with open("pool.log", "a") as log, self.log_to(log), pool() as executor:
            log.write("header\n")
            self.assertEqual(sweep("pool", executor, loss=logging_loss)[1], [])
        self.assertEqual(pathlib.Path("pool.log").read_text(), "header\n" + expected)
        with pool(initializer=open_log) as executor:
            sweep("own", executor, loss=logging_loss)
        self.assertEqual(pathlib.Path("own.log").read_text(), expected)

    def test_what_an_initializer_fills_stays(self):
        def loss(outputs, targets):
            return F.cross_entropy(SCALES.get("outputs", 1) * outputs, targets)

        with pool(initializer=functools.partial(fill_scales, 3)) as executor:
            found = sweep("pool", executor, loss=loss)
        with mock.patch.dict(SCALES, outputs=3):
            self.assertEqual(found, sweep("here", loss=loss))

    def test_an_object_with_a_thread_is_rejected_by_name(self):
        log = Background()
        self.addCleanup(log.ended.set)
        with pool() as early:
            early.submit(int).result()
            with self.log_to(log), pool() as late:
                with self.assertRaisesRegex(consim.InputError, r"LOG \(Background\) needs a thread.*functools.cache"):
                    sweep("late", late, loss=logging_loss)
                with self.assertRaisesRegex(consim.InputError, r"LOG \(Background\) can't be pickled.*functools.cache"):
                    sweep("early", early, loss=logging_loss)
            with self.assertRaisesRegex(consim.InputError, r"callbacks can't be sent.*thread.*functools.cache"):
                sweep("closure", early, callbacks=[lambda row: log.write(row)])
        self.assertEqual([*self.folder.glob("*/*.h5"), *self.folder.glob("*/.*")], [])

    def test_a_fork_does_not_use_the_file_of_an_earlier_sweep(self):
        with open("first.log", "a") as first, open("second.log", "a") as second, pool() as executor:
            with self.log_to(first):
                executor.submit(int).result()
            with self.log_to(second), self.assertRaisesRegex(consim.InputError, r"LOG \(TextIOWrapper\)"):
                sweep("results", executor, loss=logging_loss)

    def test_shared_memory_and_pipes_stay_connected(self):
        count, (ours, theirs) = torch.zeros(()).share_memory_(), multiprocessing.Pipe()
        with pool() as executor:
            _, notes = sweep("results", executor, callbacks=[lambda row: theirs.send(int(count.add_(1)))])
        self.assertEqual((notes, count > 0, ours.poll(0) and ours.recv()), ([], True, 1))


class Inline:
    """An executor of unknown size that pickles each task, as a cluster's does, and executes it at once."""

    def submit(self, *task):
        self.pickled = pickle.dumps(task)
        function, *arguments = pickle.loads(self.pickled)
        future = concurrent.futures.Future()
        future.set_result(function(*arguments))
        return future


class Tasks(InFolder):
    def workers_of_runs(self, executor, seeds, **options):
        execute, found = runs.execute, []

        def counting(work, *arguments, **more):
            found.append(work.workers)
            return execute(work, *arguments, **more)

        with mock.patch.object(runs, "execute", counting), mock.patch.object(consim._engine, "usable_cores", lambda: 6):
            with warned() as notes:
                folder = f"results{len(os.listdir())}"
                consim.sweep(QUADRATIC, axes={"seed": range(seeds)}, output_dir=folder, executor=executor, **options)
        self.assertEqual(notes, [])
        return found

    def test_what_is_no_executor_is_rejected(self):
        for executor in (2, concurrent.futures.ProcessPoolExecutor):
            with self.assertRaisesRegex(consim.InputError, "executor: found .*; expected an object"):
                consim.sweep(QUADRATIC, output_dir="results", executor=executor)

    def test_the_runs_on_a_pool_share_the_cores(self):
        with concurrent.futures.ThreadPoolExecutor(3) as threads:
            self.assertEqual(self.workers_of_runs(threads, 4), [2] * 4)
            self.assertEqual(self.workers_of_runs(threads, 2), [3] * 2)
            self.assertEqual(self.workers_of_runs(threads, 2, threads=5), [5] * 2)
        self.assertEqual(self.workers_of_runs(Inline(), 2), [6] * 2)

    def test_overlapping_runs_of_another_executor_get_a_note(self):
        together = threading.Barrier(2, timeout=600)

        def rule():  # planning calls it too
            if threading.current_thread() is not threading.main_thread():
                together.wait()
            return consim.Rule()

        with concurrent.futures.ThreadPoolExecutor(2) as threads, mock.patch("os.sched_getaffinity", lambda _: {0, 1}):
            with mock.patch.object(consim._engine, "usable_cores", lambda: 2):
                unknown = mock.Mock(["submit"], submit=threads.submit)
                _, notes = sweep("results", unknown, seeds=(1, 2), threads=None, rule=rule)
        self.assertEqual(sum("pass threads= to share them" in note for note in notes), 1)

    def test_a_task_has_no_large_arrays_and_abandoned_ones_are_removed(self):
        pathlib.Path("results").mkdir()
        pathlib.Path(f"results/.sweep-killed{parcel.SUFFIX}").write_bytes(b"numbers")
        data = X.repeat(100, 1), DATA[1].repeat(100)
        sweep("results", executor := Inline(), train=data)
        self.assertLess(len(executor.pickled), data[0].numel())  # a quarter of its bytes
        self.assertEqual(list(self.folder.glob("results/.*")), [])


# A notebook has no file that workers could import, and a script sets its variables under the guard.
PROGRAM = """
import concurrent.futures, dataclasses, functools, multiprocessing, sys, warnings, torch, consim
from torch.utils.tensorboard import SummaryWriter
from tensorboard.backend.event_processing.event_file_loader import EventFileLoader
import pathlib

@dataclasses.dataclass
class Options:
    dropout: float = 0.0
    folder: str = ""

options = Options()

class Net(torch.nn.Linear):
    def forward(self, x):
        return super().forward(torch.nn.functional.dropout(x, options.dropout, self.training))

class Rows(torch.utils.data.Dataset):
    def __len__(self): return len(X)
    def __getitem__(self, i): return X[i], int(X[i, 0] > 0)

@functools.cache
def writer():
    return SummaryWriter(options.folder)

def step(model, batch):
    loss = torch.nn.functional.cross_entropy(model(batch[0]), batch[1])
    if model.training:
        writer().add_scalar("loss", loss.item())
    return loss

def sweep(name, executor):
    options.folder = name + "/board"
    writer.cache_clear()
    done = consim.sweep(SCENARIO, axes={"seed": [1, 2]}, output_dir=name, executor=executor, threads=1,
                        model=lambda: Net(4, 2), step=step, train=Rows(), test=Rows())
    if executor is None:
        writer().flush()
    events = [one for path in pathlib.Path(options.folder).iterdir() for one in EventFileLoader(str(path)).Load()]
    values = sorted(value.tensor.float_val[0] for one in events for value in one.summary.value)
    return done.failures, [one.attributes["trajectory_hash"] for one in done.results.values()], values

if __name__ == "__main__":
    warnings.filterwarnings("error", category=consim.ConsimWarning)
    X, options.dropout = torch.randn(24, 4), 0.5
    expected = sweep("here", None)
    assert not expected[0] and len(expected[2]) >= 24, expected
    for method in sys.argv[1:]:
        with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context(method)) as pool:
            assert (found := sweep(method, pool)) == expected, (method, found, expected)
"""


class StartMethods(InFolder):
    @current
    def test_a_notebook_trains_and_logs_the_same_in_a_pool(self):
        subprocess.run([sys.executable, "-c", f"SCENARIO = {SCENARIO}{PROGRAM}", "fork", "forkserver"], check=True)

    @current
    def test_a_script_does_too(self):
        pathlib.Path("script.py").write_text(f"SCENARIO = {SCENARIO}{PROGRAM}")
        subprocess.run([sys.executable, "script.py", "spawn", "forkserver"], check=True)

    @current
    def test_the_example_of_the_manual_logs_every_step(self):
        from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

        page = pathlib.Path(__file__).resolve().parents[2] / "docs" / "executors.md"
        pathlib.Path("script.py").write_text(page.read_text(encoding="utf-8").split("```python")[1].split("```")[0])
        ended = subprocess.run([sys.executable, "script.py"], capture_output=True, text=True, check=True)
        self.assertNotIn("executor", ended.stderr)
        boards = [EventAccumulator(str(one), {"histograms": 0}).Reload() for one in self.folder.glob("boards/logits-*")]
        self.assertEqual([{one.step for one in board.Histograms("logits")} for board in boards], [set(range(20))] * 2)
        boards = [EventAccumulator(str(one)).Reload() for one in self.folder.glob("boards/results/*")]
        self.assertEqual(["steps/confidence" in board.Tags()["scalars"] for board in boards], [True] * 2)

    def test_a_script_without_the_guard_is_told_to_add_it(self):
        pathlib.Path("script.py").write_text(
            "import concurrent.futures, multiprocessing, consim\n"
            "with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context('spawn')) as pool:\n"
            "    consim.sweep('quadratic-ring', axes={'seed': [1, 2]}, output_dir='results', executor=pool)"
        )
        ended = subprocess.run([sys.executable, "script.py"], capture_output=True, text=True, timeout=600)
        self.assertRegex(ended.stderr.splitlines()[-1], 'InputError: executor: .*__name__ == "__main__"')


if __name__ == "__main__":
    unittest.main()
