"""What the fingerprint's descriptions leave out doesn't count as unchanged.

Each program is built with two values, and once more with the first. Only the first two may differ."""

import json
import os
import pathlib
import subprocess
import sys
import unittest
import warnings
from unittest import mock

import torch
from environment import current
from test_identity import SCENARIO, identity_of, program
from test_sweeps import InFolder, warned

import consim
from consim import runs, sweeps
from consim._fingerprint import evidence, hidden

# The loss reads `thing` only while it trains, so the probes in evaluation mode see nothing.
READ = "\nloss = lambda o, t: F.cross_entropy(o, t) * (1 + (o.requires_grad and %s))"

# The name in the warning, a definition in which $ is 1 or 2, and an expression that reads it.
HIDDEN = [
    ("thing (Beta)", "thing = torch.distributions.Beta($ / 4, 1.0)", "thing.sample()"),
    (
        "thing (ConfigParser)",
        "import configparser; thing = configparser.ConfigParser(); thing['a'] = {'b': '$'}",
        "thing.getint('a', 'b')",
    ),
    (
        "thing (SectionProxy)",
        "import configparser; whole = configparser.ConfigParser(); whole['a'] = {'b': '$'}; thing = whole['a']",
        "thing.getint('b')",
    ),
    (
        "thing (ArgumentParser)",
        "thing = argparse.ArgumentParser('a'); thing.add_argument('--b', default=$)",
        "thing.get_default('b')",
    ),
    ("thing (Pattern)", "import re; thing = re.compile('a' * 300 + '$')", "thing.match('a') is None"),
    ("thing (Pattern)", "import re; thing = re.compile('$').match", "thing('1') is None"),
    ("thing (dict)", "thing = {'a': $}.get", "thing('a')"),
    ("thing (_local)", "import threading; thing = threading.local(); thing.a = $", "thing.a"),
    ("thing (Synchronized)", "import multiprocessing; thing = multiprocessing.Value('i', $)", "thing.value"),
    ("thing (StringIO)", "import io; thing = io.StringIO('$')", "int(thing.getvalue())"),
    ("thing (list_iterator)", "thing = iter([$] * 9)", "next(thing)"),
    ("thing (Tensor)", "thing = torch.ones((), requires_grad=True) * $", "thing.item()"),
    ("thing (Series)", "import pandas; thing = pandas.Series([5, 6], index=[$, 3 - $])", "thing[1]"),
    ("thing (list)", "thing = [[()]] * 100_000; thing[1] = [($,)]", "len(thing[1])"),
    ("thing (interp1d)", "import scipy.interpolate as s; thing = s.interp1d([0, 1], [0, 1], fill_value=$)", "thing(0)"),
    ("scale.txt (file)", "thing = pathlib.Path('scale.txt'); thing.write_text('$')", "int(thing.read_text())"),
    ("thing (TextIOWrapper)", "pathlib.Path('s').write_text('$'); thing = open('s')", "int(thing.readline())"),
    ("APP_MU (variable)", "import os; os.environ['APP_MU'] = '$'; key = 'mu'", "int(os.getenv(f'APP_{key.upper()}'))"),
    ("APP_MU (variable)", "import os; os.environ['APP_MU'] = '$'; thing = os.environ", "int(thing['APP_MU'])"),
]

FLAGS = "from absl import flags\nFLAGS = flags.FLAGS\nif 'mu' not in FLAGS: flags.DEFINE_integer('mu', 0, '')\n"
FLAGS += "FLAGS.mark_as_parsed(); FLAGS.mu = $"
OF_LIBRARIES = [
    ("FLAGS (FlagValues)", FLAGS, "FLAGS.mu"),
    ("absl.flags.FLAGS (variable)", FLAGS, "flags.FLAGS.mu"),
    (
        "thing (RandomErasing)",
        "from torchvision.transforms import v2; thing = v2.RandomErasing(); thing._log_ratio += $",
        "thing(o[None]).sum()",
    ),
]

UNSEEN = [
    ("thing (Connection)", "import sqlite3; thing = sqlite3.connect(':memory:')", "thing.total_changes"),
    ("thing (generator)", "thing = (1 for _ in range(9))", "next(thing)"),
    ("thing (list)", "thing = 1\nfor _ in range(200): thing = [thing]", "len(thing)"),
    (
        "train (samples)",
        "class Unseeded(Rows):\n def __getitem__(self, i): return X[i] + numpy.random.default_rng().normal(), Y[i]\n"
        "train = Unseeded()",
        "1",
    ),
]

# Objects that hold no hyperparameters, whatever the program has done with them.
QUIET = [
    ("import logging; thing = logging.getLogger('a'); thing.setLevel($)", "thing.info('a')"),
    ("thing = open('log$', 'w'); thing.write('$')", "thing.write('a')"),
    ("import csv; thing = csv.writer(open('log$', 'w'))", "thing.writerow([1])"),
    ("import tqdm; thing = tqdm.tqdm(total=$, disable=True)", "thing.update()"),
    ("import threading; thing = threading.Lock(), threading.Event()", "thing"),
    ("thing = torch.Generator().manual_seed($), numpy.random.default_rng($), torch.float16, numpy.exp", "thing"),
    ("thing = [0] * $; record = thing.append", "record(1)"),
    ("model = nn.Sequential(nn.Unflatten(1, (1, 4)), nn.Conv1d(1, 1, 3), nn.Flatten())", "1"),
]

ORDINARY = """
import configparser, logging, os, re, scipy.stats
from absl import flags
from torch.utils.tensorboard import SummaryWriter
flags.DEFINE_float("mu", 0.5, ""); flags.FLAGS.mark_as_parsed()
config = configparser.ConfigParser(); config["a"] = {"b": "1"}
writer, logger, pattern = SummaryWriter("board"), logging.getLogger("train"), re.compile("a")
mixup, noise = torch.distributions.Beta(0.2, 0.2), scipy.stats.uniform(0, 0.1)
torch.manual_seed(0); model = nn.Linear(4, 2)
def loss(o, t):
    value = F.cross_entropy(o, t)
    if o.requires_grad and pattern.match(os.environ.get("LETTER", "a")):
        writer.add_scalar("loss", value.item()); logger.info("a step")
        value = value * mixup.sample() * flags.FLAGS.mu * config.getint("a", "b") + noise.rvs()
    return value
"""


def differences(definition, expression, *values):
    """Returns the differences of each later value's program from that of the first, as they appear in warnings."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", ResourceWarning)
        first, *others = (identity_of(program(definition + READ % expression, one)) for one in values)
    found = [[key for key in one.differences(first.labels) if key != "initial"] for one in others]
    return [[(key.partition(".")[0], hidden.title_of(key)) for key in keys] for keys in found]


class Objects(InFolder):
    def setUp(self):
        super().setUp()
        self.addCleanup(os.environ.pop, "APP_MU", None)

    def assert_changes_are_named(self, cases):
        for name, definition, expression in cases:
            with self.subTest(definition):
                changed, same = differences(definition, expression, 1, 2, 1)
                self.assertIn(("object", name), changed)
                self.assertEqual(same, [])

    def test_a_change_in_a_hidden_value_names_its_object(self):
        self.assert_changes_are_named(HIDDEN)

    @current
    def test_so_does_one_in_flags_or_in_a_transform(self):
        self.assert_changes_are_named(OF_LIBRARIES)

    def test_an_object_that_cannot_be_read_is_never_unchanged(self):
        for name, definition, expression in UNSEEN:
            with self.subTest(definition):
                (found,) = differences(definition, expression, 1, 1)
                self.assertIn(("unseen", name), found)

    def test_loggers_writers_locks_and_generators_have_no_signal(self):
        for definition, expression in QUIET:
            with self.subTest(definition), warnings.catch_warnings():
                warnings.simplefilter("ignore", ResourceWarning)
                signals = identity_of(program(definition + READ % expression)).model.signals
                self.assertEqual([key for key in signals if key.startswith(hidden.PREFIX)], [hidden.PREFIX])

    def test_a_probe_that_fails_on_one_side_is_no_agreement(self):
        text = "import os; os.environ['APP_MU'] = '$'\n"
        text += "loss = lambda o, t: F.cross_entropy(o, t) * (o.requires_grad or {'1': 1}[os.getenv('APP_MU')])"
        works, fails = (identity_of(program(text, one)) for one in (1, 2))
        self.assertIn("unseen.loss(probe)", fails.differences(works.labels))
        self.assertIn("unseen.loss(probe)", works.differences(fails.labels))

    def test_an_identity_without_these_signals_still_matches(self):
        for definition, expected in (
            ("thing = 1", []),
            ("thing = torch.distributions.Beta(1.0, 1.0)", ["thing(Beta)"]),
        ):
            found = identity_of(program(definition + READ % "thing"))
            signals = {key: one for key, one in found.model.signals.items() if not key.startswith(hidden.PREFIX)}
            stored = found.labels._replace(model_identity=evidence.to_text(signals))
            self.assertEqual(found.conflicts(stored), [])
            self.assertEqual(found.differences(stored), [f"unseen.{name}" for name in expected])


class Warnings(InFolder):
    def notes(self, text, value=1, is_sweep=True, **more):
        arguments = {**program("torch.manual_seed(0); model = nn.Linear(4, 2)\n" + text, value), "threads": 1, **more}
        with warned() as texts:
            if is_sweep:
                consim.sweep(SCENARIO, axes={"seed": [1]}, output_dir="results", **arguments)
            else:
                consim.run(SCENARIO, output="run.h5", resume=True, **arguments)
        return [one for one in texts if "reused" in one]

    def test_sweeps_and_resumed_runs_name_the_changed_object(self):
        text = "mixup = torch.distributions.Beta($ / 4, $ / 4)" + READ % "mixup.sample()"
        for is_sweep in (True, False):
            self.assertEqual(self.notes(text, 1, is_sweep) + self.notes(text, 1, is_sweep), [])
            (note,) = self.notes(text, 2, is_sweep)
            self.assertIn("has changed (mixup (Beta))", note)

    def test_the_version_in_the_warning_ends_it(self):
        text = "import sqlite3; table = sqlite3.connect(':memory:')" + READ % "table is None"
        self.assertEqual(self.notes(text), [])
        (note,) = self.notes(text)
        self.assertIn("can't tell whether table (Connection) has changed", note)
        self.assertEqual(self.notes(text, version=note.split('"')[-2]), [])

    def test_a_launched_function_has_no_record_of_its_objects(self):
        def notes(thing, version=None):
            work = runs.Work(None, None, None, None, None, 1, None, "cpu", version, program=lambda: thing)
            return sweeps._program_name(work)[1]

        self.assertIn("can't tell whether thing (Beta) has changed", notes(torch.distributions.Beta(1.0, 1.0))[0])
        self.assertEqual(notes(torch.distributions.Beta(1.0, 1.0), "v1") + notes({"mu": 1}), [])

    @current
    def test_an_ordinary_program_is_quiet_in_the_same_and_in_a_new_process(self):
        script = f"""
import json, warnings, test_identity as t
arguments = t.program({ORDINARY!r})
with warnings.catch_warnings(record=True) as caught:
    warnings.simplefilter("always")
    for _ in range(2):
        done = t.consim.sweep(t.SCENARIO, axes={{"seed": [1]}}, output_dir="out", threads=1, **arguments)
print(json.dumps([str(one.message) for one in caught if "reused" in str(one.message)] + list(done.failures.values())))
"""
        path = os.pathsep.join([str(pathlib.Path(__file__).parent), os.environ.get("PYTHONPATH", "")])
        for seed in "12":
            with mock.patch.dict(os.environ, PYTHONPATH=path, PYTHONHASHSEED=seed):
                printed = subprocess.run([sys.executable, "-c", script], stdout=subprocess.PIPE, check=True).stdout
            self.assertEqual(json.loads(printed), [])


if __name__ == "__main__":
    unittest.main()
