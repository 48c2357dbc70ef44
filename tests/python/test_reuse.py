"""A stored run of custom code is reused only with the caller's consent, and never after a change that can be seen.

The oracle for a change is the same sweep in an empty folder."""

import concurrent.futures
import contextlib
import functools
import linecache
import multiprocessing
import os
import pathlib
import pickle
import subprocess
import sys
import types
import warnings
from unittest import mock

import idioms
import numpy
import pytest
import torch
from environment import forks
from interruption import Crash
from test_sweeps import warned
from torch import nn

import consim
from consim import runs
from consim._resume import evidence, identity, replay, reuse, sources
from consim._torch import torch_state

SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"batch_size": 4},
    "run": {"steps": 24, "evaluate_every_steps": 8},
}

PRELUDE = """
import argparse, collections, configparser, functools, os, pathlib, sys, types, numpy, torch, consim
from torch import nn
from torch.nn import functional as F
from torch.optim import SGD, lr_scheduler
X = torch.from_numpy(numpy.random.RandomState(0).randn(600, 4)).float()
Y = (X[:, 0] > 0).long()
torch.manual_seed(0)
model, loss, train, test = nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 2)), F.cross_entropy, (X, Y), (X[:40], Y[:40])
class Rows(torch.utils.data.Dataset):
    def __len__(self): return 120
    def __getitem__(self, i): return X[i], Y[i]
def module(text):
    made = sys.modules["helpers_of_test"] = types.ModuleType("helpers_of_test")
    exec(text, vars(made))
    return made
"""
PENALTY = """
del loss
def step(model, batch, context):
    return F.cross_entropy(model(batch[0]), batch[1]) + model.training * (%s) * model[0].weight.square().sum()
"""
PROTOCOL = """
class rule(consim.Protocol):
    def on_idle(self, node, out):
        node.state["steps"] = node.state.get("steps", 0) + 1
        if node.state["steps"] == %s: out.combine(self.x, (self.x, 0.9))
        out.compute()
    def on_message(self, node, message, out): pass
"""
SKIPS = "class rule(consim.Rule):\n def skip_exchanges(self, step): return %s"

# Programs in which $ is 1 at first and then 2. The first ten steps, the source or the arrays show the edit.
EDITS = {
    "global": "MU = $e-7" + PENALTY % "MU",
    "setdefault": "config = {'w': $}" + PENALTY % "config.setdefault('w', 0.1) / 10",
    "defaultdict": "table = collections.defaultdict(lambda: $ / 10)" + PENALTY % "table['l2']",
    "namespace": "args = argparse.Namespace(w=$ / 10)" + PENALTY % "args.w",
    "parser": "ini = configparser.ConfigParser(); ini['a'] = {'b': '0.$'}" + PENALTY % "ini.getfloat('a', 'b')",
    "environment": "os.environ['APP_MU'] = '0.$'" + PENALTY % "float(os.environ['APP_MU'])",
    "file": "pathlib.Path('mu').write_text('0.$')" + PENALTY % "float(pathlib.Path('mu').read_text())",
    "helper": "utils = module('def mu(): return 0.$')" + PENALTY % "utils.mu()",
    "cache": "mu = functools.cache(lambda: $ / 10)" + PENALTY % "mu()",
    "library object": "noise = torch.distributions.Beta($ / 4, 1.0)" + PENALTY % "noise.sample()",
    "late source": PENALTY % "(context.step > 15) * 0.$",
    "late default": (PENALTY % "(context.step > 15) * mu").replace("context)", "context, mu=0.$)"),
    "late partial": (PENALTY % "(context.step > 15) * mu").replace("context)", "context, mu)")
    + "step = functools.partial(step, mu=0.$)",
    "late enum": "import enum\nMu = enum.Enum('Mu', 'A B')"
    + (PENALTY % "(context.step > 15) * mu.value / 10").replace("context)", "context, mu=Mu($))"),
    "loss module": "loss = nn.CrossEntropyLoss(torch.tensor([1.0, $]))",
    "weights": "nn.init.constant_(model[1].bias[:1], $)",
    "frozen weights": "model[0].requires_grad_(False); model[0].weight.mul_($)",
    "factory": "STD = $\ndef model():\n made = nn.Linear(4, 2)\n nn.init.normal_(made.weight, std=STD)\n return made",
    "dropout": "model.append(nn.Dropout($ / 4))",
    "gradient hook": "model[0].weight.register_hook(lambda gradient: gradient * $)",
    "late attribute": "class Late(nn.Module):\n def forward(self, x):\n  self.left -= self.training\n"
    "  return x * (1 + (self.left < 0))\nmodel.append(Late()); model[2].left = 12 + $",
    "one training sample": "x = X[:120].clone(); x[17, 2] += $; train = x, Y[:120]",
    "one test label": "y = Y.clone(); y[5] = $ - 1; test = X, y",
    "subset": "train = torch.utils.data.Subset(Rows(), range($, 100 + $))",
    "transform": "NOISE = $\nclass Noisy(Rows):\n def __getitem__(self, i): return X[i] + NOISE * torch.rand(4), Y[i]\n"
    "train = Noisy()",
    "clients": "SHIFT = $\ntrain = lambda k: (X[40 * k + SHIFT :][:40], Y[40 * k + SHIFT :][:40])",
    "partition": "partition = [range(k, 300, 4 * $) for k in range(4)]",
    "metric": "K = $\nmetrics = {'top': lambda o, t: o.max() * K}",
    "removed callback": "callbacks = [lambda row: row['step'] >= 16][: 2 - $]",
    "callback's source": "callbacks = [lambda row: row['step'] >= 8 * $]",
    "callback's closure": "callbacks = [(lambda last: lambda row: row['step'] >= last)(8 * $)]",
    "patience": "callbacks = [consim.EarlyStopping('test_loss', patience=$, mode='max')]",
    "weight decay": "DECAY = $e-4\noptimizer = lambda m: SGD(m.parameters(), 0.1, weight_decay=DECAY)",
    "betas": "BETAS = 0.9, 0.99$\noptimizer = lambda m: torch.optim.Adam(m.parameters(), betas=BETAS)",
    "late milestone": "optimizer = lambda m: SGD(m.parameters(), 0.1)\n"
    "scheduler = functools.partial(lr_scheduler.MultiStepLR, milestones=[15 + $])",
    "rule's global": "EVERY = $\n" + SKIPS % "step.done % EVERY > 0",
    "late rule": SKIPS % "step.done == 15 + $",
    "late rule's attribute": SKIPS % "step.done == self.at" + "\nrule = rule(); rule.at = 15 + $",
    "protocol's global": "AT = $" + PROTOCOL % "AT",
    "late protocol": PROTOCOL % "15 + $",
}

# Only the repetition of a whole run shows these.
LATE_EDITS = {
    "global": "WARMUP = 15 + $" + PENALTY % "(context.step > WARMUP) * 0.1",
    "scheduler": "STEPS = [15 + $]\noptimizer = lambda m: SGD(m.parameters(), 0.1)\n"
    "scheduler = lambda optimizer: lr_scheduler.MultiStepLR(optimizer, STEPS)",
    "rule": "AT = 15 + $\n" + SKIPS % "step.done == AT",
}

HARMLESS = {
    "plot": "def plot(runs): return runs.plot('test_loss', width=$)",
    "unread field": "args = argparse.Namespace(w=0.1, jobs=$)" + PENALTY % "args.w",
    "helper that computes the same": "utils = module('def mu(): return 0.1 * $ / $')" + PENALTY % "utils.mu()",
    "log": "log = [0] * $\ndef loss(o, t):\n log.append(1)\n return F.cross_entropy(o, t)",
    "counter": "calls = $\ndef loss(o, t):\n global calls\n calls += 1\n return F.cross_entropy(o, t)",
    "logged value": "SHOWN = $" + PENALTY % "(model.training and consim.log(shown=SHOWN)) or 0",
    "mode": "model.train($ == 1)",
    "path": "train = Rows(); train.root = '/data/$'",
    "generator": "class Noisy(Rows):\n def __getitem__(self, i): return X[i] + self.rng.normal(), Y[i]\n"
    "train = Noisy(); train.rng = numpy.random.default_rng($)",
    "callback's log": "rows = [0] * $\ncallbacks = [(lambda rows: lambda row: rows.append(row))(rows)]",
}

ARGUMENTS = "model loss step train test rule optimizer scheduler callbacks metrics partition".split()


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    """Also fixes the number of repeated steps, which would depend on the speed of the machine."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("APP_MU", "")
    monkeypatch.setattr(reuse, "SECONDS", 0)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        yield


def program(text="", value=1):
    names = {"__name__": "__main__"}
    exec(PRELUDE + text.replace("$", str(value)), names)
    return {"threads": 1, **{key: names[key] for key in ARGUMENTS if key in names}}


def sweep(text="", value=1, folder="out", seeds=(1,), **more):
    done = consim.sweep(SCENARIO, axes={"seed": list(seeds)}, output_dir=folder, **{**program(text, value), **more})
    assert done.failures == {}
    return done


def outcome(done):
    return [(one.attributes["trajectory_hash"], one.evaluations.to_json()) for one in done.results.values()]


@contextlib.contextmanager
def rewriting(*names):
    """Asserts that the block rewrites just these results."""
    before = {one: one.stat().st_mtime_ns for one in pathlib.Path("out").rglob("*.h5")}
    yield
    assert before and sorted(one.stem for one in before if one.stat().st_mtime_ns != before[one]) == sorted(names)


@contextlib.contextmanager
def repeated():
    """Yields a list of the replays in this process."""
    found, execute = [], replay.Replay.execute
    with mock.patch.object(replay.Replay, "execute", lambda *given: found.append(given[0]) or execute(*given)):
        yield found


def assert_refused(text):
    stored = outcome(sweep(text, 1))
    assert outcome(sweep(text, 2, "fresh")) != stored
    with rewriting():
        with pytest.raises(consim.InputError, match="comes from a run with"):
            sweep(text, 2, resume=True)
        assert outcome(sweep(text, 1, resume=True)) == stored


@pytest.mark.parametrize("name", EDITS)
def test_an_edit_is_refused(name):
    assert_refused(EDITS[name])


@pytest.mark.parametrize("name", LATE_EDITS)
def test_a_short_run_is_repeated_as_a_whole(name, monkeypatch):
    monkeypatch.setattr(reuse, "SECONDS", 1e9)
    assert_refused(LATE_EDITS[name])


@pytest.mark.parametrize("name", HARMLESS)
def test_a_harmless_edit_trains_nothing_again(name):
    sweep(HARMLESS[name], 1)
    with rewriting():
        sweep(HARMLESS[name], 2, resume=True)


def test_without_consent_the_error_names_each_way_out():
    sweep(seeds=(1, 2))
    ways = "2 runs.*resume=True.*overwrite=True.*output_dir.*version="
    with rewriting(), pytest.raises(consim.InputError, match=ways):
        sweep(seeds=(1, 2, 3))
    assert not os.path.exists("out/seed=3.h5")


def assert_consent_is_only_for_earlier_calls(answer, **options):
    def call(value, **more):
        work = program(EDITS["namespace"], value)
        return repr(answer(SCENARIO, output_dir="out", seeds=2, **options, **work, **more))

    first = call(1)
    with rewriting():
        pytest.raises(consim.InputError, call, 1).match("pass resume=True")
        pytest.raises(consim.InputError, call, 2, resume=True).match("repeating .* gives train_loss")
        assert call(1, resume=True) == first
    second = call(2, resume=True, overwrite=True)
    os.rename("out", "before")
    assert call(2) == second != first


def test_a_study_needs_consent_only_for_earlier_calls():
    assert_consent_is_only_for_earlier_calls(consim.study, fractions=[0.5])


def test_a_comparison_needs_consent_only_for_earlier_calls():
    arms = {"gossip": {"algorithm": {"kind": "dsgd"}}}
    assert_consent_is_only_for_earlier_calls(consim.compare, arms=arms, lengths=[1], rates=[0.1])


def test_overwrite_repeats_what_no_comparison_could_tell_apart():
    sweep(LATE_EDITS["global"], 1)
    fresh = outcome(sweep(LATE_EDITS["global"], 2, "fresh"))
    assert outcome(sweep(LATE_EDITS["global"], 2, overwrite=True)) == fresh
    with rewriting():
        sweep(LATE_EDITS["global"], 2, resume=True, overwrite=True)


def test_the_error_names_the_changed_arms_and_only_those_are_repeated():
    def call(value, **more):
        own = {"mine": {"rule": program(EDITS["rule's global"], value)["rule"]}, "plain": {}}
        return sweep(arms={**own, "scaled": {"step": program(EDITS["namespace"], value)["step"]}}, **more)

    call(1)
    with pytest.raises(consim.InputError, match="resume=True with overwrite=True") as caught:
        call(2, resume=True)
    assert [line.split(": ")[1] for line in str(caught.value).splitlines()[:-1]] == ["mine", "scaled"]
    with rewriting("mine,seed=1", "scaled,seed=1"):
        assert outcome(call(2, resume=True, overwrite=True)) == outcome(call(2, folder="fresh"))


def test_the_runs_of_each_earlier_call_are_checked():
    sweep(EDITS["namespace"], 1, seeds=[1])
    sweep(EDITS["namespace"], 2, seeds=[2])
    for value, other in ((1, "seed=2"), (2, "seed=1")):
        with pytest.raises(consim.InputError, match=f"repeating {other}"):
            sweep(EDITS["namespace"], value, seeds=[1, 2], resume=True)


def test_few_of_many_runs_are_repeated():
    text = "SCALE = $" + PENALTY % "context.params['mu'] * SCALE"
    grid = {"axes": {"params.mu": [0, 0.1], "seed": range(6)}, "output_dir": "out"}
    consim.sweep(SCENARIO, **grid, **program(text, 1))
    with repeated() as replays, pytest.raises(consim.InputError, match="repeating mu=0.1,seed=5"):
        consim.sweep(SCENARIO, **grid, **program(text, 2), resume=True)
    assert [one.steps for one in replays] == [reuse.MIN_STEPS] * 2


def test_a_new_arm_and_its_parameter_train_nothing_again():
    step = program(PENALTY % "context.params.get('mu', 0)")["step"]
    arms = {"plain": {}, "gossip": {"rule": consim.Rule}}
    sweep(arms=arms)
    with rewriting():
        done = sweep(arms={**arms, "prox": {"step": step}}, params={"mu": 0.1}, resume=True)
    assert len({one.attributes["trajectory_hash"] for name, one in done.results.items() if "gossip" not in name}) == 2


@pytest.mark.parametrize("consent", [{"resume": True}, {"version": "v1"}])
def test_a_new_parameter_that_is_read_is_refused(consent):
    text = PENALTY % "context.params.get('mu', 0)"
    sweep(text, **consent)
    with pytest.raises(consim.InputError, match="reads params.mu, which is new"):
        sweep(text, params={"mu": 0.1}, **consent)


def test_a_run_that_trains_again_gets_its_new_parameter():
    text = PENALTY % "context.params['a'] + context.params.get('mu', 0)"
    sweep(text, params={"a": 0.1})
    new = {"a": 0.2, "mu": 0.1}
    fresh = outcome(sweep(text, folder="fresh", params=new))
    assert outcome(sweep(text, params=new, resume=True, overwrite=True)) == fresh


def test_a_repaired_helper_is_no_excuse_for_a_diverged_run():
    text = "MU = [float('nan'), 0.1][$ - 1]" + PENALTY % "MU if context.step > 2 and model.training else 0"
    consim.sweep(SCENARIO, axes={"seed": [1]}, output_dir="out", **program(text, 1))
    pytest.raises(consim.InputError, sweep, text, 2, resume=True).match("repeating seed=1.h5")


def test_a_run_whose_input_file_has_moved_is_reused_with_a_note():
    pathlib.Path("graph.edges").write_text("0 1\n1 2\n2 3\n")
    sweep(set={"topology": {"family": "file", "path": "graph.edges"}})
    os.renames("graph.edges", "graphs/graph.edges")
    with rewriting(), warned() as notes:
        sweep(set={"topology": {"family": "file", "path": "graphs/graph.edges"}}, resume=True)
    assert sum("without repeating their steps" in one for one in notes) == 1


def test_a_launched_function_counts_by_its_source_or_its_version():
    def labels(function, version=None):
        return identity.Labels(identity.name_of_program(function, version))

    def main():
        return 1

    first = main

    def main():
        return 2

    others = labels(main), labels(first), labels(main, "v1")
    assert [labels(main).differences(one) for one in others] == [[], ["source.program"], ["source.program"]]


def test_further_seeds_of_a_version_join_their_arms():
    arms = {"plain": {}, "own": {"loss": lambda outputs, targets: nn.functional.cross_entropy(2 * outputs, targets)}}
    sweep(arms=arms, version="v1")
    assert len(sweep(arms=arms, seeds=(1, 2), version="v1").table("test_loss", over_seeds=True)) == 2


def test_further_seeds_join_the_same_table():
    sweep()
    sweep(overwrite=True)
    done = sweep(seeds=(1, 2), resume=True)
    assert list(done.table("test_loss").columns) == ["seed", "test_loss", "status"]


def test_the_version_in_the_message_accepts_all_arms():
    arms = {"plain": {}, "own": {"loss": lambda outputs, targets: nn.functional.cross_entropy(2 * outputs, targets)}}
    sweep(arms=arms)
    with pytest.raises(consim.InputError, match="differences in the test data") as caught:
        sweep("test = X[1:], Y[1:]", arms=arms, resume=True)
    with rewriting(), warned() as notes:
        sweep("test = X[1:], Y[1:]", arms=arms, version=str(caught.value).split('"')[-2])
    assert sum("despite differences in the test data" in one for one in notes) == 1


def test_a_version_overrules_everything_but_the_shapes():
    sweep(EDITS["namespace"], 1, version="v1")
    with rewriting(), repeated() as replays:
        sweep(EDITS["namespace"], 2, version="v1")
        pytest.raises(consim.InputError, sweep, version="v2", resume=True).match('version "v1" instead of "v2"')
        pytest.raises(consim.InputError, sweep, "model = nn.Linear(4, 3)", version="v1").match("trainable parameters")
        pytest.raises(consim.InputError, sweep, version="v 1").match("version: found")
    assert replays == []


def test_another_machine_may_round_differently_but_not_train_differently():
    """A relative change of 1e-4 in the penalty stands for rounding. Doubling it changes the loss by more than 2 %."""
    sweep("MU = 0.1" + PENALTY % "MU")
    with mock.patch.object(replay, "_installation", lambda: "another CPU"):
        with rewriting():
            sweep("MU = 0.10001" + PENALTY % "MU", resume=True)
        with pytest.raises(consim.InputError, match="gives train_loss.*another machine"):
            sweep("MU = 0.2" + PENALTY % "MU", resume=True)


def test_repeated_steps_call_no_callback_and_write_no_log():
    rows, keys = [], {"output.tensorboard": "board"}
    sweep(callbacks=[rows.append], set=keys)
    before = len(rows), sorted(pathlib.Path().rglob("*"))
    with repeated() as replays:
        sweep(callbacks=[rows.append], set=keys, resume=True)
    assert (len(replays), len(rows), sorted(pathlib.Path().rglob("*"))) == (1, *before)


def test_a_run_resumes_from_its_checkpoint_only_if_it_is_the_same():
    def run(value, **more):
        return consim.run(SCENARIO, set={"run.checkpoint_every_steps": 8}, **program(EDITS["namespace"], value), **more)

    how = {"output": "run.h5", "resume": True}
    pytest.raises(ConnectionError, run, 1, callbacks=[Crash(12)], **how)
    pytest.raises(consim.InputError, run, 2, **how).match("gives train_loss .* in step 1; overwrite=True without")
    watcher = Crash(None)
    assert run(1, callbacks=[watcher], **how).summary["trajectory_hash"] == run(1).summary["trajectory_hash"]
    assert watcher.seen[0] == 9
    assert run(1, callbacks=[Crash(None)], **how).summary["was_reused"]


@pytest.mark.parametrize("is_sweep", [False, True])
def test_pilots_are_checked_and_replaced_with_their_run(is_sweep):
    control = {"algorithm.control": {"kind": "fraction_of_max", "fraction": 0.5, "reference": "pilot"}}

    def call(value, folder="out", **more):
        if is_sweep:
            return outcome(sweep(EDITS["namespace"], value, folder, set=control, **more))
        work = program(EDITS["namespace"], value)
        return consim.run(SCENARIO, set=control, output=f"{folder}/a.h5", **work, **more).summary["trajectory_hash"]

    first = call(1)
    with rewriting():
        assert call(1, resume=True) == first
        if is_sweep:
            assert call(1, resume=True, params={"unread": 1}) == first
    assert call(2, overwrite=True) == call(2, "fresh") != first
    (own,) = (one for one in pathlib.Path("out").glob("*.h5") if "pilot" not in one.name)
    own.unlink()
    pytest.raises(consim.InputError, call, 2).match("pilot-0.h5 from an earlier call")
    pytest.raises(consim.InputError, call, 1, resume=True).match("repeating .*pilot-0.h5")


@forks
def test_an_executor_repeats_the_steps():
    with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool, repeated() as here:
        sweep(EDITS["global"], 1, executor=pool)
        with rewriting():
            sweep(EDITS["global"], 1, executor=pool, resume=True)
        with pytest.raises(consim.InputError, match="repeating seed=1.h5 gives"):
            sweep(EDITS["global"], 2, executor=pool, resume=True)
    assert (here, list(pathlib.Path("out").glob(".sweep*"))) == ([], [])


SCRIPT = """
import concurrent.futures, multiprocessing, torch, consim
class Net(torch.nn.Linear):
    names = {"one", "two", "three"}
    def forward(self, x):
        return super().forward(x) * len(self.names)
class Local(consim.Rule):
    variables = ("c",)
if __name__ == "__main__":
    data = torch.arange(80.0).view(20, 4) / 80, torch.arange(20) % 2
    with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("forkserver")) as pool:
        for executor in (pool, None, pool):
            torch.manual_seed(0)
            done = consim.sweep(SCENARIO, axes={"seed": [1]}, output_dir="out", executor=executor, resume=True,
                model=Net(4, 2), loss=torch.nn.functional.cross_entropy, train=data, test=data, rule=Local)
            assert not done.failures, done
"""


def test_a_sweep_accepts_results_of_workers_that_are_not_forked():
    pathlib.Path("script.py").write_text(f"SCENARIO = {SCENARIO}\n{SCRIPT}")
    subprocess.run([sys.executable, "script.py"], check=True)


def test_a_custom_optimizer_is_the_same_after_its_first_use():
    class Own(torch.optim.SGD):
        def step(self):
            super().step()

    class Inheriting(Own):
        pass

    for kind in (Inheriting, Own):
        before = sources.of(functools.partial(kind, lr=0.1))
        kind([nn.Parameter(torch.ones(1))], lr=0.1)
        assert sources.of(functools.partial(kind, lr=0.1)) == before


def labels_of(arguments):
    work = runs.Work(**{"rule": None, "threads": 1, **arguments}, processes=None, device="cpu")
    with torch_state.state.kept():
        return identity.Identity(runs.task_of(work), None, None, {}).probed()


def test_every_idiom_has_the_same_identity_each_time():
    for name in idioms.IDIOMS:
        case, fresh = idioms.build(name), idioms.build(name)
        data = case.inputs, case.targets
        first, second = ({"model": one.model, "loss": one.loss, "train": data, "test": data} for one in (case, fresh))
        assert labels_of(first) == labels_of(second), name


def test_a_dataset_keeps_no_samples_and_no_open_file():
    text = "class Lazy(Rows):\n def __getitem__(self, i):\n  self.file = self.file or open(sys.executable, 'rb')\n"
    text += "  return self.seen.setdefault(i, (X[i], Y[i]))\ntrain = Lazy(); train.file, train.seen = None, {}"
    arguments = program(text)
    assert "samples.train" in labels_of(arguments).signals
    assert pickle.loads(pickle.dumps(vars(arguments["train"]))) == {"file": None, "seen": {}}


def test_one_value_in_a_million_counts_but_rounding_does_not():
    """The tolerance is that of data. Rounding moves a sketch by about 1e-7, and 1 among 10⁶ values by 1e-3."""

    def sketched(array):
        return evidence.from_text(evidence.to_text({"x": evidence.of_arrays([array], 1e-5)}))["x"]

    exact = numpy.random.RandomState(1).randn(1001, 999).astype(numpy.float32)
    changed = exact.copy()
    changed[1000, 998] += 1
    assert sketched(exact).matches(sketched(numpy.nextafter(exact, numpy.float32(9))))
    assert sketched(exact).matches(sketched(torch.from_numpy(exact.T.copy()).T))
    assert not sketched(exact).matches(sketched(changed))
    assert not sketched(exact).matches(sketched(exact[::-1]))


def test_source_counts_only_if_it_is_what_runs(monkeypatch):
    def digest(running, in_file):
        monkeypatch.setitem(linecache.cache, "cell", (0, None, in_file.splitlines(True), "cell"))
        constants = compile(running, "cell", "exec").co_consts
        return sources.digests_of(next(one for one in constants if isinstance(one, types.CodeType)))[0]

    old, new = "def f(x): return x * 2\n", "def f(x): return x * 3\n"
    documented = 'def f(x: float):\n    "Doubles."\n    # twice\n    return (x * 2)\n'
    assert digest(documented, documented) == digest(old, old)
    assert digest(new, new) != digest(old, old)
    assert digest(old, new) != digest(new, new)
