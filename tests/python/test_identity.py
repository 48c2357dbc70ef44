"""A stored result is reused if and only if it comes from the same model, loss, data and rule."""

import concurrent.futures
import contextlib
import functools
import linecache
import os
import pathlib
import pickle
import signal
import subprocess
import sys
import tempfile
import types
import unittest
import warnings
from unittest import mock

import idioms
import numpy
import torch
from environment import current
from torch import nn

import consim
from consim import runs
from consim._fingerprint import description, evidence, source
from consim._resume import identity
from consim._torch import torch_state

SCENARIO = {"topology": {"family": "ring", "nodes": 2}, "workload": {"batch_size": 10}, "run": {"epochs": 1}}

PRELUDE = """
import argparse, dataclasses, functools, pathlib, sys, types, numpy, torch, consim
from torch import nn
from torch.nn import functional as F
X = torch.from_numpy(numpy.random.RandomState(0).randn(40, 4)).float()
Y = (X[:, 0] > 0).long()
model, loss, train, test, rule = nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 2)), F.cross_entropy, (X, Y), (X, Y), None
class Rows(torch.utils.data.Dataset):
    def __len__(self): return 40
    def __getitem__(self, i): return X[i], Y[i]
def module(text):
    made = sys.modules["helpers_of_test"] = types.ModuleType("helpers_of_test")
    exec(text, vars(made))
    return made
"""

# Programs in which $ is 1 at first and then 2, with a signal that has to differ.
CHANGES = [
    ("loss.code", "loss = lambda o, t: F.cross_entropy(o * $, t)"),
    ("loss", "loss = nn.CrossEntropyLoss(torch.tensor([1.0, $]))"),
    ("loss", "loss = nn.CrossEntropyLoss(label_smoothing=$e-6)"),
    ("loss", "def loss(o, t, scale=$): return F.cross_entropy(o * scale, t)"),
    ("loss", "config = module('T = $')\nloss = lambda o, t: F.cross_entropy(o / config.T, t)"),
    ("loss", "module('T = $')\ndef loss(o, t):\n from helpers_of_test import T\n return F.cross_entropy(o / T, t)"),
    ("loss.code", "utils = module('def f(x): return x * $')\nloss = lambda o, t: F.cross_entropy(utils.f(o), t)"),
    ("loss.code", "f = functools.lru_cache(lambda: $)\nloss = lambda o, t: F.cross_entropy(o * f(), t)"),
    ("loss.code", "@torch.enable_grad()\ndef loss(o, t): return F.cross_entropy(o * $, t)"),
    ("loss", "class C: __slots__ = ('s',)\nc = C(); c.s = $\nloss = lambda o, t: F.cross_entropy(o * c.s, t)"),
    ("loss", "s = {'n': 0, 'T': $}\ndef loss(o, t):\n s['n'] += 1\n return F.cross_entropy(o / s['T'], t)"),
    ("loss", "teacher = nn.Linear(2, 2, False); nn.init.constant_(teacher.weight, $)\nloss = lambda o, t: teacher(o)"),
    ("model", "model.append(nn.Dropout($ / 4))"),
    (
        "model",
        "C = {'training': 1, 'p0': $ / 4}\n"
        "model.register_forward_hook(lambda m, i, o: F.dropout(o, C[f'p{len(i) - 1}'], m.training))",
    ),
    ("model", "model[0].requires_grad_(False); model[0].weight.fill_($); model[0].bias.zero_()"),
    ("model", "model.register_buffer('graph', torch.eye(3).roll($, 0).to_sparse())"),
    ("model", "model.precision = [torch.float16, torch.bfloat16][$ - 1]"),
    ("model.code", "model.register_forward_hook(lambda m, i, o: o * $)"),
    ("model.code", "model[0].weight.register_hook(lambda gradient: gradient * $)"),
    (
        "model.code",
        "class Reverse(torch.autograd.Function):\n forward = staticmethod(lambda c, x: x.clone())\n"
        " backward = staticmethod(lambda c, g: -$ * g)\nmodel.register_forward_hook(lambda m, i, o: Reverse.apply(o))",
    ),
    (
        "model",
        "class Late(nn.Module):\n def forward(self, x):\n  self.left -= 1\n  return x * (1 + (self.left < 0))\n"
        "model.append(Late()); model[2].left = $00",
    ),
    (
        "loss",
        "C = {'loss': {'ignore_index': 5, 'label_smoothing': $e-6}}\n"
        "loss = lambda o, t: F.cross_entropy(o, t, **C['loss']) * (t != C['loss']['ignore_index']).any()",
    ),
    ("optimizer", "model[0].bias.no_decay = $ == 1\noptimizer = lambda m: torch.optim.SGD(m.parameters(), 0.1)"),
    (
        "model.fields",
        "model.args = argparse.Namespace(T=2, mu=$)\nmodel.register_forward_hook(lambda m, i, o: o / m.args.T)\n"
        "loss = lambda o, t: F.cross_entropy(o, t) * (1 + model.training * model.args.mu)",
    ),
    (
        "model.fields",
        "model.args = [{'T': 2}, {'T': 2, 'mu': 5}][$ - 1]\n"
        "model.register_forward_hook(lambda m, i, o: o / m.args['T'])\n"
        "loss = lambda o, t: F.cross_entropy(o, t) * (1 + model.training * model.args.get('mu', 0))",
    ),
    (
        "model.fields",
        "class Net(nn.Linear): pass\nmodel = Net(4, 2); model._mu = $\n"
        "loss = lambda o, t: F.cross_entropy(o, t) * (1 + model.training * model._mu)",
    ),
    (
        "optimizer",
        "import os; os.environ['M'] = '0.$'\n"
        "optimizer = lambda m: torch.optim.SGD(m.parameters(), 0.1, float(os.getenv('M')))",
    ),
    ("model", "p = $ / 4\nmodel = lambda: nn.Sequential(nn.Linear(4, 2), nn.Dropout(p))"),
    ("factory", "model = [nn.Linear(4, 2), lambda: nn.Linear(4, 2)][$ - 1]"),
    ("factory", "def model():\n made = nn.Linear(4, 2)\n nn.init.normal_(made.weight, std=$)\n return made"),
    ("parameters", "model[0].bias.requires_grad_($ == 1)"),
    ("modes", "model.append(nn.Dropout().train($ == 1))"),
    (
        "outputs",
        "import os; os.environ['S'] = '$'\nmodel.register_forward_hook(lambda m, i, o: o * int(os.getenv('S')))",
    ),
    (
        "loss.value",
        "import os; os.environ['SCALE'] = '$'\nloss = lambda o, t: F.cross_entropy(o, t) * int(os.getenv('SCALE'))",
    ),
    ("train", "x = X.clone(); x[17, 2] += $e-2; train = x, Y"),
    ("train", "train = torch.utils.data.Subset(Rows(), range($, 30 + $))"),
    ("test", "y = Y.clone(); y[5] = $ - 1; test = X, y"),
    (
        "train.samples",
        "class Files(Rows):\n def __getitem__(self, i): return X[i] * int(self.root.name), Y[i]\n"
        "train = Files(); train.root = pathlib.Path('/data/$')",
    ),
    ("rule", "class R(consim.Rule): period = $\nrule = R"),
    ("rule.code", "class R(consim.Rule):\n def skip_exchanges(self, step): return step.done == $\nrule = R"),
]

# The same with changes that don't affect training.
IRRELEVANT = [
    "args = argparse.Namespace(T=2.0, resume=$)\nloss = lambda o, t: F.cross_entropy(o / args.T, t)",
    "config = {'T': 2.0, 'workers': $}\nloss = lambda o, t: F.cross_entropy(o / config['T'], t)",
    "@dataclasses.dataclass\nclass C:\n T: float\n jobs: int\nc = C(2.0, $)\n"
    "loss = lambda o, t: F.cross_entropy(o / c.T, t)",
    "log = [0] * $\ndef loss(o, t):\n log.append(1)\n return F.cross_entropy(o, t)",
    "calls = $\ndef loss(o, t):\n global calls\n calls += 1\n return F.cross_entropy(o, t)",
    "DEVICE = ['cpu', 'cuda:1'][$ - 1]\nloss = lambda o, t: F.cross_entropy(o, t) if DEVICE else 0",
    "class Kept(Rows):\n def __getitem__(self, i):\n  if i not in self.seen: self.seen[int(i)] = X[i], Y[i]\n"
    "  return self.seen[i]\ntrain = Kept(); train.seen = {}; train[$]",
    "class Noisy(Rows):\n def __getitem__(self, i): return X[i] + self.rng.normal() + torch.rand(4), Y[i]\n"
    "train = Noisy(); train.rng = numpy.random.default_rng($)",
    "class Unseeded(Rows):\n def __getitem__(self, i): return X[i] + numpy.random.default_rng().normal(), Y[i]\n"
    "train = Unseeded()",
    "class T:\n def loss(self, o, t):\n  self.log.append(1)\n  return F.cross_entropy(o, t)\n"
    "trainer = T(); trainer.log = [0] * $; loss = trainer.loss",
    "model.train($ == 1)",
    "import copy; base = nn.Linear(4, 2)\ndef model():\n m = copy.deepcopy(base); m.reset_parameters(); return m",
    "import os; os.environ['ORDER'] = '$'\ndef optimizer(m):\n"
    " groups = [{'params': m[i].parameters(), 'lr': 1 + i, 'momentum': i / 2} for i in (0, 1)]\n"
    " return torch.optim.SGD(groups[:: 3 - 2 * int(os.getenv('ORDER'))], 1)",
    "optimizer = lambda m: torch.optim.SGD(m.parameters(), 0.1, weight_decay=m[0].weight.norm().item())",
    "model.args = argparse.Namespace(T=2, resume=$)\nmodel.register_forward_hook(lambda m, i, o: o / m.args.T)\n"
    "loss = lambda o, t: sum({'main': F.cross_entropy(o, t)}.values())",
    "nn.utils.weight_norm(model[0])\nwith torch.set_grad_enabled($ == 1): model(X)",
    "x = torch.nextafter(X, X * ($ - 1) * 2); train = x, Y",  # rounded the other way
    "scale = 1 / 3 + $e-9\nloss = lambda o, t: F.cross_entropy(o * scale, t)",
]

SCRIPT = """
import concurrent.futures, multiprocessing, sys, warnings, torch, consim
class Net(torch.nn.Linear):
    names = {"one", "two", "three"}
    def forward(self, x):
        return super().forward(x) * len(self.names)
class Local(consim.Rule):
    variables = ("c",)
if __name__ == "__main__":
    warnings.filterwarnings("error", "results may not")
    data = torch.arange(80.0).view(20, 4) / 80, torch.arange(20) % 2
    with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("forkserver")) as pool:
        for executor in (pool, None):
            torch.manual_seed(0)
            done = consim.sweep(SCENARIO, axes={"seed": [1]}, output_dir="out", executor=executor, threads=1,
                model=Net(4, 2), loss=torch.nn.functional.cross_entropy, train=data, test=data, rule=Local)
            assert not done.failures, done
"""


def program(text="", value=1):
    """The arguments that a program defines. Its initial parameters are drawn each time."""
    names = {"__name__": "__main__"}
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        exec(PRELUDE + text.replace("$", str(value)), names)
    return {key: names[key] for key in ("model", "loss", "train", "test", "rule", "optimizer") if key in names}


def identity_of(arguments):
    work = runs.Work(**{"rule": None, **arguments}, threads=1, processes=None, device="cpu")
    with torch_state.state.kept():
        found = identity.Identity(runs.task_of(work.for_seed(1)), runs.instance_of(work.rule), None)
        found.probe()
    return found


class Signals(unittest.TestCase):
    def test_changes_are_attributed(self):
        for key, text in CHANGES:
            with self.subTest(text):
                stored = identity_of(program(text, 1)).labels
                self.assertIn(key, identity_of(program(text, 2)).conflicts(stored))
                self.assertEqual(identity_of(program(text, 1)).conflicts(stored), [])

    def test_irrelevant_changes_are_ignored(self):
        for text in IRRELEVANT:
            with self.subTest(text):
                stored = identity_of(program(text, 1)).labels
                self.assertEqual(identity_of(program(text, 2)).conflicts(stored), [])

    @current
    def test_a_hydra_config_counts_by_the_values_that_are_read(self):
        text = "import omegaconf\nC = omegaconf.OmegaConf.create({'adam': {'eps': %s}, 'jobs': %s, 'path': '???'})\n"
        text += "optimizer = lambda model: torch.optim.Adam(model.parameters(), **C.adam)"
        stored = identity_of(program(text % (1, 1))).labels
        self.assertEqual(identity_of(program(text % (2, 1))).conflicts(stored), ["optimizer"])
        self.assertEqual(identity_of(program(text % (1, 2))).conflicts(stored), [])

    def test_an_environment_variable_that_the_code_reads_is_a_difference_but_no_conflict(self):
        text = "import os; os.environ['LR'] = '$'\n"
        text += "optimizer = lambda model: torch.optim.SGD(model.parameters(), float(os.environ['LR']))"
        stored = identity_of(program(text, 1)).labels
        for value, is_different in ((1, False), (2, True)):
            found = identity_of(program(text, value))
            self.assertEqual(("environment" in found.differences(stored), found.conflicts(stored)), (is_different, []))

    def test_autocast_counts(self):
        stored = identity_of(program()).labels
        with torch.autocast("cpu", torch.bfloat16):
            self.assertEqual(identity_of(program()).conflicts(stored), ["autocast"])

    def test_every_idiom_is_probed_and_left_as_it_was(self):
        for name in idioms.IDIOMS:
            with self.subTest(name), warnings.catch_warnings():
                warnings.simplefilter("ignore")
                case, fresh = idioms.build(name), idioms.build(name)
                data = case.inputs, case.targets
                arguments = {"model": case.model, "loss": case.loss, "train": data, "test": data}
                generators = torch_state.generator_states()
                first = identity_of(arguments)
                self.assertEqual(torch_state.generator_states(), generators)
                self.assertIn("loss.value", first.model.signals)
                self.assertEqual(identity_of(arguments).labels, first.labels)
                for one, other in zip(case.model.parameters(), fresh.model.parameters()):
                    self.assertTrue(torch.equal(one, other) and one.grad is None)
                again = identity_of({**arguments, "model": fresh.model, "loss": fresh.loss})
                self.assertEqual(again.labels, first.labels)

    def test_a_dataset_keeps_no_samples_and_no_open_file(self):
        text = "class Lazy(Rows):\n def __getitem__(self, i):\n  self.file = self.file or open(sys.executable, 'rb')\n"
        text += "  return self.seen.setdefault(i, (X[i], Y[i]))\ntrain = Lazy(); train.file, train.seen = None, {}"
        arguments = program(text)
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", ResourceWarning)
            self.assertIn("train.samples", identity_of(arguments).model.signals)
        self.assertEqual(pickle.loads(pickle.dumps(vars(arguments["train"]))), {"file": None, "seen": {}})

    def test_one_value_in_a_million_counts_but_rounding_does_not(self):
        def sketched(array):
            sketch = evidence.Sketch()
            sketch.add(array)
            return evidence.from_text(evidence.to_text({"x": sketch.signal(description.TOLERANCE)}))["x"]

        exact = numpy.random.RandomState(1).randn(1001, 999).astype(numpy.float32)
        changed = exact.copy()
        changed[1000, 998] += 1
        self.assertTrue(sketched(exact).matches(sketched(numpy.nextafter(exact, numpy.float32(9)))))
        self.assertTrue(sketched(exact).matches(sketched(torch.from_numpy(exact.T.copy()).T)))
        self.assertFalse(sketched(exact).matches(sketched(changed)))
        self.assertFalse(sketched(exact).matches(sketched(exact[::-1])))

    def test_source_counts_only_if_it_is_what_runs(self):
        def digest(running, in_file):
            linecache.cache["cell"] = (0, None, in_file.splitlines(True), "cell")
            self.addCleanup(linecache.cache.pop, "cell", None)
            constants = compile(running, "cell", "exec").co_consts
            return source.digest_of(next(one for one in constants if isinstance(one, types.CodeType)))

        old, new = "def f(x): return x * 2\n", "def f(x): return x * 3\n"
        documented = 'def f(x: float):\n    "Doubles."\n    # twice\n    return (x * 2)\n'
        self.assertEqual(digest(documented, documented), digest(old, old))
        self.assertNotEqual(digest(new, new), digest(old, old))
        self.assertNotEqual(digest(old, new), digest(new, new))


class StoredResults(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def sweep(self, text="", seeds=(1,), **more):
        arguments = program("torch.manual_seed(0); model = nn.Linear(4, 2)\n" + text)
        done = consim.sweep(
            SCENARIO, axes={"seed": list(seeds)}, output_dir=self.folder, threads=1, **arguments, **more
        )
        self.assertEqual(done.failures, {})
        return done

    @contextlib.contextmanager
    def reusing(self):
        before = (self.folder / "seed=1.h5").stat().st_mtime_ns
        yield
        self.assertEqual((self.folder / "seed=1.h5").stat().st_mtime_ns, before)

    def test_the_message_names_the_difference_and_the_version_that_accepts_it(self):
        self.sweep()
        with self.assertRaisesRegex(consim.InputError, "differences in the test data; overwrite=True") as caught:
            self.sweep("test = X[1:], Y[1:]")
        with self.reusing(), self.assertWarnsRegex(UserWarning, "despite differences in the test data"):
            self.sweep("test = X[1:], Y[1:]", version=str(caught.exception).split('"')[-2])

    def test_a_version_overrules_everything_but_the_shapes(self):
        self.sweep(version="v1")
        with self.assertRaisesRegex(consim.InputError, 'version "v1" instead of "v2"'):
            self.sweep(version="v2")
        with self.assertRaisesRegex(consim.InputError, "trainable parameters"):
            self.sweep("model = nn.Linear(4, 3)", version="v1")
        with self.assertRaisesRegex(consim.InputError, "version: found"):
            self.sweep(version="v 1")

    def test_overwrite_replaces_results_of_which_only_the_behavior_differs(self):
        text = "import os\nloss = lambda o, t: F.cross_entropy(o * int(os.getenv('SCALE')), t)"
        losses = []
        for scale in "13":
            os.environ["SCALE"] = scale
            losses.append(self.sweep(text, overwrite=True).table("test_loss").test_loss.iloc[0])
        self.assertNotEqual(*losses)
        with self.reusing():
            self.sweep(text)

    def test_other_initial_parameters_get_a_warning_and_join_the_same_table(self):
        self.sweep()
        other = "nn.init.zeros_(model.weight); train = X * (1 + 1e-7), Y"
        with self.reusing(), self.assertWarnsRegex(UserWarning, "initial parameters differ"):
            done = self.sweep(other, seeds=(1, 2))
        self.assertEqual(list(done.table("test_loss").columns), ["seed", "test_loss", "status"])
        with self.assertWarnsRegex(UserWarning, "initial parameters differ"):  # now those of seed 2
            self.sweep(seeds=(1, 2))

    def test_a_run_resumes_from_its_checkpoint_only_if_it_is_the_same(self):
        text = (
            "import os, signal\nclass Stops(consim.Rule):\n def skip_exchanges(self, step):\n"
            "  if step.done == 20 and os.environ.pop('STOP', ''): signal.raise_signal(signal.SIGINT)\n  return False\n"
            "rule = Stops; torch.manual_seed(0); model = nn.Linear(4, 2)\n"
        )

        def run(change="", **more):
            return consim.run(SCENARIO, set={"run.epochs": 30}, threads=1, **program(text + change), **more)

        how = {"output": self.folder / "run.h5", "resume": True}
        # A shell starts background jobs with SIGINT ignored.
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        os.environ["STOP"] = "1"
        self.assertRaises(KeyboardInterrupt, run, **how)
        with self.assertRaisesRegex(consim.InputError, "the rule's attributes"):
            run("Stops.period = 2", **how)
        with self.assertWarnsRegex(UserWarning, "initial parameters differ"):
            resumed = run("nn.init.zeros_(model.weight)", **how)
        self.assertEqual(resumed.summary["trajectory_hash"], run().summary["trajectory_hash"])

    def test_a_changed_environment_variable_of_a_rule_gets_a_warning(self):
        text = "import os\nclass rule(consim.Rule):\n def skip_exchanges(self, step): return os.environ['SKIP'] == 'on'"
        how = {"rule": program(text)["rule"], "set": {"run.steps": 2}, "output": self.folder / "run.h5", "resume": True}
        self.addCleanup(os.environ.pop, "SKIP")
        os.environ["SKIP"] = "no"
        consim.run("quadratic-ring", **how)
        os.environ["SKIP"] = "on"
        with self.assertWarnsRegex(UserWarning, "environment variables"):
            consim.run("quadratic-ring", **how)

    def test_a_changed_field_that_no_code_names_gets_a_warning(self):
        text = "args = argparse.Namespace(T=2, jobs=4, late={'mu': %s})\n"
        text += "loss = lambda o, t: F.cross_entropy(o / args.T, t)"
        self.sweep(text % 1)
        with self.reusing(), self.assertWarnsRegex(UserWarning, r"configuration has changed \(args.late.mu\)"):
            self.sweep(text % 2)
        with self.reusing(), warnings.catch_warnings():
            warnings.filterwarnings("error", "stored results")
            self.sweep(text % 1)

    def test_a_changed_command_line_gets_a_warning_if_the_code_reads_it(self):
        text = "options = functools.cache(lambda: sys.argv[1:])\n"
        text += "loss = lambda o, t: options() and F.cross_entropy(o, t)"
        with mock.patch.object(sys, "argv", ["train.py", "--mu=1"]):
            self.sweep(text)
            sys.argv[1] = "--mu=2"
            with self.reusing(), self.assertWarnsRegex(UserWarning, "the command line"):
                self.sweep(text)

    def test_a_constructor_may_count_and_list_its_instances(self):
        made, settings = [], {"unused_yet": 1}

        class Net(nn.Linear):
            count = 0

            def __init__(self):
                super().__init__(4, 2)
                self.weight_of_penalty = settings["unused_yet"]
                made.append(self)
                Net.count += 1

        task = {**program(""), "model": Net, "output": self.folder / "seed=1.h5", "resume": True, "threads": 1}
        consim.run(SCENARIO, **task)
        with self.reusing(), self.assertWarnsRegex(UserWarning, "constructor writes"):
            consim.run(SCENARIO, **task)
        settings["unused_yet"] = 2
        with self.assertRaisesRegex(consim.InputError, "values that the model uses"):
            consim.run(SCENARIO, **task)

    def test_a_configuration_counts_even_if_a_constructor_completes_it(self):
        text = "cfg = {'p': %s}\nclass Net(nn.Linear):\n"
        text += " def __init__(self): cfg.setdefault('width', 2); super().__init__(4, 2)\n"
        text += " def forward(self, x): return super().forward(F.dropout(x, cfg['p'], self.training))\nmodel = Net()"
        self.sweep(text % 0.1)
        with self.assertRaisesRegex(consim.InputError, "values that the model uses"):
            self.sweep(text % 0.5)

    def test_attributes_of_a_class_and_of_a_function_are_compared(self):
        text = "class Net(nn.Linear): mu = %s\nmodel = Net(4, 2)\n"
        text += "def loss(o, t): return F.cross_entropy(o, t) + (o.requires_grad and model.mu * loss.scale)\n"
        text += "loss.scale = %s"
        self.sweep(text % (1, 1))
        with self.assertRaisesRegex(consim.InputError, "reads from the model"):
            self.sweep(text % (2, 1))
        with self.assertWarnsRegex(UserWarning, r"has changed \(loss.scale\)"):
            self.sweep(text % (1, 2))

    def test_a_custom_optimizer_is_the_same_after_its_first_use(self):
        class Own(torch.optim.SGD):
            def step(self):
                super().step()

        class Inheriting(Own):
            pass

        for kind in (Inheriting, Own):
            task = {**program(""), "optimizer": functools.partial(kind, lr=0.1), "output": self.folder / "seed=1.h5"}
            consim.run(SCENARIO, **task, threads=1, overwrite=True)
            with self.reusing():
                consim.run(SCENARIO, **task, threads=1, resume=True)

    def test_an_edited_installed_package_gets_a_warning(self):
        package = self.folder / "site-packages" / "my_method"
        package.mkdir(parents=True)
        (package / "__init__.py").write_text("import consim\nfrom . import values\nclass Mine(consim.Rule): pass")
        (package / "values.py").write_text("FACTOR = 1")
        sys.path.append(str(package.parent))
        self.addCleanup(sys.path.remove, str(package.parent))
        self.sweep("from my_method import Mine as rule")
        (package / "values.py").write_text("FACTOR = 2")
        with self.reusing(), self.assertWarnsRegex(UserWarning, r"installed code has changed \(my_method\)"):
            self.sweep("from my_method import Mine as rule")

    def test_a_worker_reports_that_it_runs_something_else(self):
        text = "import threading\nown = threading.local(); own.scale = 2\n"  # the pool's threads lack this attribute
        text += "loss = lambda o, t: F.cross_entropy(o * getattr(own, 'scale', 1), t)"
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            with self.assertWarnsRegex(
                UserWarning, "a worker of the executor finds differences in the value of the loss"
            ):
                self.sweep(text, seeds=(1, 2), executor=pool)

    def test_a_sweep_accepts_results_of_workers_that_are_not_forked(self):
        (self.folder / "script.py").write_text(f"SCENARIO = {SCENARIO}\n{SCRIPT}")
        subprocess.run([sys.executable, "script.py"], cwd=self.folder, check=True)


if __name__ == "__main__":
    unittest.main()
