"""Every key of a scenario and every argument of consim.run changes the result, or a warning says that it can't.

The keys come from `consim schema`. If a new key fails here, add a value to VALUES or the settings that it needs to
NEEDS or CONTEXTS, in key_settings.py. If it can't act in some runs, add a note to run/notes/unused_keys.cpp, or to
idle_values.cpp if its value is the cause."""

from __future__ import annotations

import functools
import inspect
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
import warnings
from typing import Any, ClassVar
from unittest import mock

import h5py
import numpy
import rules
import torch
from environment import forks
from key_settings import CONTEXTS, FILES, NEEDS, TEMPORARY, VALUES
from schema_cases import Case, Cases, Scenario, changed, entry
from torch import nn

import consim

torch.manual_seed(0)
X, Y = torch.randn(80, 1, 3, 3), torch.arange(80) % 4
MODEL = nn.Sequential(nn.Flatten(), nn.Linear(9, 4))
CUSTOM = {"model": MODEL, "loss": nn.CrossEntropyLoss(), "train": (X[:72], Y[:72]), "test": (X[72:], Y[72:])}
WITH_BATCH_NORM = nn.Sequential(nn.Flatten(), nn.Linear(9, 4), nn.BatchNorm1d(4))

# Two epochs of two steps.
TINY: Scenario = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"dataset": "given", "model": "given", "train_samples": 16, "batch_size": 2},
    "run": {"steps": 4, "evaluate_every_epochs": 0, "evaluate_local_models": "never"},
}
QUADRATIC = changed(TINY, {"workload": {"dataset": "quadratic", "dimension": 4, "steps_per_epoch": 2}})
TIMING_ONLY = changed(TINY, {"run.timing_only": True})

# Labels that can only warn with CUSTOM, which reads no params. All others must act.
NOT_FOR_CUSTOM_MODELS = r"workload\[(?!given)|workload\[given\]\.model|.*\[squared_error|run\.translations|params"

# Labels that aren't tried here, and why.
EXCEPTIONS = {
    r"script.*": "it replaces the workload; see test_launch_command.py",
    r"cluster\.device\.(memory|compute_capability)": "only launched scripts read them; see test_launch_machine.py",
    r"cluster\.device\.(product_(efficiency|overlap)|attention_efficiency|host_bandwidth)": "see test_launch_clock.py",
    r"cluster\.network\.(servers|nccl)\..*": "see test_launch_clock.py",
    r"cluster\.network\.tcp\..*": "see test_real_networks.py",
    r"cluster\.network\.links\..*": "see test_suggested_keys.py of apps",
    r"cluster\.network\.transport\..*": "see test_measured_collectives.py, and test_collective_times.py of apps",
    r"cluster\.client_state\.attributes": "it needs a model that has some; see test_client_state.py",
    r"schema": "it has only one value",
    r"name|cluster\.device\.(description|sources)": "they are labels for readers",
    r".*\.model\[given\].*": "consim.run fills them in from model=",
    r"algorithm\[given\](\.name|\.identity|\.rule_period|\.servers)?": "consim.run fills them in from rule=",
    r"optimizer\[given\].*|workload.*\.partition\[given\]": "consim.run sets them from its arguments",
    r"run\.stop_when\.(metric|at_least|at_most)": "they need metrics=; see test_callbacks.py",
    r"run\.stop_when\.steps": "it needs run.evaluate_every_steps; see test_compare_command.py of apps",
    r"algorithm\[library\].*": "it needs a compiled algorithm, whose keys are its own",
    r"algorithm\[(dpa|gossip_pga|streaming_diloco|given)\]\.(local_epochs|drop_last)|algorithm\[slowmo\]\.drop_last": (
        "they are rejected if nodes communicate within a round; see test_rounds.py"
    ),
    r"algorithm\[given\]\.(compression|error_feedback|aggregation)": "this rule gossips; see test_round_averages.py",
    r"algorithm\[dpa\]\.optimizer_state": "it needs an optimizer with state, and dpa rejects SGD with momentum",
    r"algorithm\[sparseloco\]\.weights|algorithm\[streaming_diloco\]\.average_buffers": "they are rejected by default",
    r"algorithm\[sgp\]\.mixing_scale": "push-sum rejects every value but the default",
    r"run\.checkpoint_every_(epochs|steps)": "a complete run removes its checkpoint; the tests of resuming use them",
    r".*\.threads_per_gradient": "it changes only the speed and the rounding of large sums; see test_gradient_keys.py",
    r"run\.(measure|memory|scratch)": "they concern the host; see test_memory.py and test_scratch.py of apps",
    r"output\.path": "output= overrides it; Arguments tests the warning without output=",
}

# What a result file repeats of the scenario, and what depends on the host.
NOT_RESULTS = {"scenario", "checksum", "created", "host_seconds", "seed", "spec", "family", "mixing", "algorithm"}
NOT_RESULTS |= {"directory", "notes"}
NOT_RESULTS |= {"input_files"}


class Outcome:
    """A run's warnings and files. `error` is the message if the input was rejected."""

    def __init__(self, scenario: Scenario, **arguments: Any) -> None:
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=FILES))
        scenario = json.loads(json.dumps(scenario).replace("{folder}", str(self.folder)))
        self.error, self.hash = "", None
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            try:
                self.result = consim.run(scenario, **{"output": self.folder / "result.h5", **arguments})
                self.hash = self.result.summary["trajectory_hash"]
            except consim.InputError as error:
                self.error = str(error)
        self.warnings = [str(one.message) for one in caught]

    @functools.cached_property
    def contents(self) -> dict[str, Any]:
        folders = (self.folder, self.result.path.parent)
        found: dict[str, Any] = {"files": {path.name for folder in folders for path in folder.rglob("*")}}

        def add(name: str, item: Any) -> None:
            values = {f"{name}/{key}": item.attrs[key] for key in item.attrs if isinstance(item, h5py.Group)}
            if isinstance(item, h5py.Dataset):
                values[name] = item[()]
            for key, value in values.items():
                if key.split("/")[-1] not in NOT_RESULTS and not isinstance(value, h5py.Empty):
                    array = numpy.asarray(value)
                    found[key] = array.tolist() if array.dtype == object else array.tobytes()

        with h5py.File(self.result.path, "r") as result:
            add("", result)
            result.visititems(add)
        return found

    def differs_from(self, other: Outcome) -> bool:
        return self.hash != other.hash or self.contents != other.contents

    def warns_of(self, path: str) -> bool:
        """Whether a warning says that the key, or a key that contains it, has no effect."""
        named = [
            name for text in self.warnings for name in re.findall(r"[\w.]+", "".join(text.split("no effect")[:-1]))
        ]
        path = "params.mu" if path == "params" else path  # the only entry that these tests set
        return any(path == name or path.startswith(f"{name}.") for name in named)


@functools.cache
def _outcome(text: str) -> Outcome:
    scenario = json.loads(text)
    arguments = {} if scenario.pop("without_model", False) else dict(CUSTOM)
    if scenario.pop("with_rule", False):
        arguments["rule"] = rules.Dsgd
    if scenario.pop("batch_norm", False):
        arguments["model"] = WITH_BATCH_NORM
    threads = None if scenario["run"].get("timing_only") else 1
    return Outcome(scenario, **arguments, threads=threads, output=None)  # a temporary result is faster


def outcome(scenario: Scenario) -> Outcome:
    """Three keys that scenarios don't have select the arguments: `batch_norm`, `with_rule` and `without_model`."""
    return _outcome(json.dumps(scenario, sort_keys=True))


@functools.cache
def schema() -> dict[str, Any]:
    return json.loads(subprocess.check_output([sys.executable, "-m", "consim", "schema"]))


def without_exceptions(cases):
    return [case for case in cases if not re.fullmatch("|".join(EXCEPTIONS), case.label)]


def verdict(case: Case) -> str:
    """One of "acts", "warns" and "is ignored", or why the key couldn't be tried."""
    found = "has no other value: add one to VALUES"
    for scenario in case.after[:3]:
        after = outcome(scenario)
        if after.error:
            found = found if found == "is ignored" else f"is rejected: {after.error}"
            continue
        is_replaced = re.match(r"workload\[(?!given)", case.label)
        if after.warns_of("workload.dataset" if is_replaced and "without_model" not in scenario else case.path):
            return "warns"
        before = outcome(case.before)
        if before.error:
            return f"has an invalid context: {before.error}"
        if after.differs_from(before):
            return "acts"
        found = "is ignored"
    return found


def setUpModule() -> None:
    (FILES / "ring.edges").write_text("0 1\n1 2\n2 3\n3 0\n")
    (FILES / "star.edges").write_text("0 1\n0 2\n0 3\n")
    (FILES / "clients.csv").write_text("step_time (ms)\n" + "7\n" * 8)
    for rate in (1, 2):
        links = "".join(f"{host},4,{rate} Mbit/s\n" for host in range(4))
        (FILES / f"{rate}.csv").write_text(f"source,target,bandwidth\n{links}")
    neighbors = (numpy.eye(4)[[1, 2, 3, 0]] + numpy.eye(4)[[3, 0, 1, 2]]) / 2
    for name, own in {"mean.csv": 0.25, "lazy.csv": 0.5}.items():
        numpy.savetxt(FILES / name, own * numpy.eye(4) + (1 - own) * neighbors, delimiter=",")
    numpy.save(FILES / "cyclic.npy", numpy.arange(72) % 4)
    numpy.save(FILES / "blocks.npy", numpy.arange(72) // 18)
    for name in ("one.pt", "another.pt"):  # a replaced TorchScript model is only checked for being a ZIP archive
        numpy.savez(FILES / "archive.npz", X.numpy())
        (FILES / "archive.npz").rename(FILES / name)
    for name, rate in {"slow.h5": 0.01, "fast.h5": 0.1}.items():
        consim.run(TINY, **CUSTOM, set={"optimizer.learning_rate": rate}, output=FILES / name, threads=1)


def tearDownModule() -> None:
    _outcome.cache_clear()
    TEMPORARY.cleanup()


class Keys(unittest.TestCase):
    def assert_verdicts(self, cases: list[Case], allowed: tuple[str, ...]) -> None:
        verdicts = {case.label: verdict(case) for case in without_exceptions(cases)}
        wrong = [f"{label} {found}" for label, found in verdicts.items() if not found.startswith(allowed)]
        self.assertTrue(verdicts)
        self.assertFalse(wrong, "\n" + "\n".join(wrong))

    def test_each_key_has_a_value_to_try(self):
        cases = Cases(VALUES, {**CONTEXTS, **NEEDS}).of(schema(), TINY)
        self.assertEqual([case.label for case in without_exceptions(cases) if not case.after], [])

    def test_each_key_acts_on_a_custom_model_or_warns(self):
        cases = list(Cases(VALUES, {**CONTEXTS, **NEEDS}).of(schema(), TINY))
        replaced = [case for case in cases if re.match(NOT_FOR_CUSTOM_MODELS, case.label)]
        self.assert_verdicts([case for case in cases if case not in replaced], ("acts",))
        self.assert_verdicts(replaced, ("warns",))

    def test_a_key_without_what_it_needs_warns_or_is_rejected(self):
        cases = Cases(VALUES, CONTEXTS).of(schema(), TINY)
        published = r"algorithm\[fedavg\]\.(weights|optimizer_state|average_buffers)"  # they suit every FedAvg run
        needy = [case for case in cases if entry(NEEDS, case.label) and not re.match(published, case.label)]
        self.assert_verdicts(needy, ("warns", "is rejected"))

    def test_keys_of_training_act_or_warn_without_a_model(self):
        cases = Cases(VALUES, {**CONTEXTS, **NEEDS}).of(schema(), {**QUADRATIC, "without_model": True})
        chosen = r"(run|output|workload\[quadratic\])\.|optimizer\[sgd\]\.\w+$"
        self.assert_verdicts([case for case in cases if re.match(chosen, case.label)], ("acts", "warns", "is rejected"))

    def test_keys_of_training_act_or_warn_in_timing_only_runs(self):
        cases = Cases(VALUES, {**CONTEXTS, **NEEDS}).of(schema(), TIMING_ONLY)
        chosen = r"(run|output)\.|(workload\[given\]|optimizer\[sgd\])\.\w+(\[shards\])?$|cluster.attackers\[noise\]$"
        self.assert_verdicts([case for case in cases if re.match(chosen, case.label)], ("acts", "warns", "is rejected"))

    def test_a_key_that_only_labels_the_run_counts_as_ignored(self):
        self.assertEqual(verdict(Case("name", "name", TINY, [changed(TINY, {"name": "another"})])), "is ignored")

    def test_a_key_that_another_setting_disables_warns(self):
        regression = {"loss": nn.MSELoss(), "train": (X, X.flatten(1)[:, :4]), "test": (X[:8], X[:8].flatten(1)[:, :4])}
        evaluated = {"run.evaluate_every_epochs": 1}
        for key, value, settings, arguments in [
            ("run.stop_when.test_accuracy", 0.5, evaluated, regression),
            ("run.stop_when.train_loss", 9.0, {**evaluated, "run.train_samples_evaluated": 0}, {}),
            ("run.evaluate_before_mixing", True, {"run.evaluate_local_models": "end", "run.local_samples": 0}, {}),
            ("cluster.device", "rtx-4090", {"cluster.step_time": "1 ms"}, {}),
            ("algorithm.mixing_scale.value", 0.5, {"algorithm.mixing_scale.from_epoch": 1}, {}),
            ("output.models", "none", {}, {}),
            ("workload.train_samples", 73, {}, {}),
            ("workload.augment", True, {}, {"train": (X.flatten(1), Y), "test": (X[:8].flatten(1), Y[:8])}),
            ("workload.model", "mlp", {"workload.dataset": None}, {}),
        ]:
            with self.subTest(key):
                found = Outcome(changed(TINY, {**settings, key: value}), **{**CUSTOM, **arguments}, threads=1)
                self.assertTrue(found.warns_of(key), (found.error, found.warnings))

    def test_set_can_replace_the_whole_workload(self):
        whole = Outcome(TINY, **CUSTOM, threads=1, set={"workload": {"batch_size": 4}})
        same = outcome(changed(TINY, {"workload.batch_size": 4, "workload.train_samples": None}))
        self.assertEqual((whole.error, whole.warnings, whole.hash), ("", [], same.hash))

    def test_too_small_an_evaluation_batch_is_rejected_by_its_key(self):
        settings = {"batch_norm": True, "run.batch_norm_statistics": "recompute", "run.evaluation_batch_size": 1}
        self.assertRegex(outcome(changed(TINY, settings)).error, r"^run\.evaluation_batch_size: .*batch-norm")


class Arguments(unittest.TestCase):
    RUNS: ClassVar = {
        "custom": (TINY, CUSTOM),
        "built in": (
            changed(TINY, {"workload.dataset": "digits", "workload.model": "mlp", "run.test_samples_evaluated": 8}),
            {},
        ),
        "quadratic": (QUADRATIC, {}),
        "timing only": (TIMING_ONLY, CUSTOM),
        "timing only without a model": (changed(QUADRATIC, {"run.timing_only": True}), {}),
    }
    OTHER: ClassVar = {
        "model": WITH_BATCH_NORM,
        "loss": lambda outputs, targets: nn.functional.cross_entropy(outputs.tanh(), targets),
        "train": (X[8:], Y[8:]),
        "test": (X[:8], Y[:8]),
        "step": lambda model, batch: nn.functional.cross_entropy(model(batch[0]) + model(batch[0]), batch[1]),
        "collate_fn": lambda samples: torch.utils.data.default_collate(samples + samples[:1]),
        "local_test": [torch.utils.data.TensorDataset(X[:2], Y[:2])] * 4,
        "partition": [[0, 1], [2, 3], [4, 5], [6, 7]],
        "optimizer": torch.optim.Adam,
        "scheduler": lambda optimizer: torch.optim.lr_scheduler.StepLR(optimizer, 1),
        "metrics": {"mean": lambda outputs, targets: outputs.mean()},
        "callbacks": [lambda row: row["step"] > 0],
        "rule": rules.AllReduce,
        "set": {"topology.nodes": 3},
        "params": {"mu": 0.1},
        "threads": 3,
    }
    REQUIRED_BY: ClassVar = {
        "step": {"loss": None},
        "collate_fn": dict.fromkeys(("train", "test"), list(zip(X, Y))),
        "scheduler": {"optimizer": torch.optim.Adam},
        **{name: {} for name in ("local_test", "partition", "optimizer", "metrics")},
    }
    # These don't change the result, and have tests of their own below.
    TESTED_APART = ("scenario", "output", "processes", "device", "resume", "overwrite", "version", "progress")
    TESTED_APART += ("kernels", "backend")  # in test_kernels.py and test_backend.py

    def test_each_argument_has_a_value_to_try(self):
        self.assertEqual({*self.OTHER, *self.TESTED_APART}, set(inspect.signature(consim.run).parameters))

    def test_each_argument_acts_or_warns(self):
        for run, (scenario, arguments) in self.RUNS.items():
            before = Outcome(scenario, **arguments, threads=1)
            for name in self.OTHER:
                if run == "timing only" and name in ("train", "test"):
                    continue  # a model requires both, and only the shape of a batch affects the time
                with self.subTest(run=run, argument=name):
                    common = {**arguments, **(self.REQUIRED_BY.get(name, {}) if arguments else {}), "threads": 1}
                    if name == "callbacks" and not run.startswith("timing"):
                        common["set"] = {"run.evaluate_every_steps": 2}
                    after = Outcome(scenario, **{**common, name: self.OTHER[name]})
                    if name in (*CUSTOM, *self.REQUIRED_BY) and not arguments:  # they go together
                        self.assertIn("missing", after.error)
                    elif name in ("collate_fn", "scheduler", "callbacks") and not after.warns_of(name):
                        self.assertTrue(after.differs_from(Outcome(scenario, **common)))
                    else:
                        self.assertTrue(after.warns_of(name) or after.differs_from(before))

    @forks
    def test_processes_and_device_are_used_or_warn(self):
        for run, (scenario, arguments) in self.RUNS.items():
            trains_with_pytorch = run in ("custom", "built in")
            with self.subTest(run), mock.patch("os.fork", wraps=os.fork) as fork:
                found = Outcome(scenario, **arguments, processes=1)
                self.assertEqual(
                    (fork.called, found.warns_of("processes")), (trains_with_pytorch, not trains_with_pytorch)
                )
                found = Outcome(scenario, **arguments, device="cuda:99")
                if trains_with_pytorch or arguments:
                    self.assertIn("cuda", found.error)  # the device was looked for
                else:
                    self.assertTrue(found.warns_of("device"), found.error)

    def test_resume_and_overwrite_act_on_an_existing_output_and_warn_without_one(self):
        for run, (scenario, arguments) in self.RUNS.items():
            first = Outcome(scenario, **arguments)
            again = functools.partial(Outcome, scenario, **arguments, output=first.result.path)
            with self.subTest(run):
                self.assertEqual(first.result.path, first.folder / "result.h5")
                self.assertIn("already exists", again().error)
                self.assertEqual(
                    again(resume=True).result.summary["host_seconds"], first.result.summary["host_seconds"]
                )
                self.assertEqual(again(overwrite=True, set={"run.steps": 1}).result.attributes["steps_done"], 1)
        for name in ("resume", "overwrite"):
            self.assertTrue(Outcome(QUADRATIC, output=None, **{name: True}).warns_of(name))

    def test_version_decides_on_resuming_or_warns_without_custom_code(self):
        path = Outcome(TINY, **CUSTOM, version="v1").result.path
        self.assertIn("v2", Outcome(TINY, **CUSTOM, output=path, resume=True, version="v2").error)
        self.assertTrue(Outcome(QUADRATIC, version="v1").warns_of("version"))

    def test_the_path_of_a_scenario_warns_without_output(self):
        scenario = changed(QUADRATIC, {"output.path": "{folder}/other.h5"})
        self.assertTrue(Outcome(scenario, output=None).warns_of("output.path"))
        self.assertEqual(Outcome(scenario).warnings, [])

    def test_progress_selects_the_bar(self):
        for progress in (True, False):
            with mock.patch("consim._output.progress.Bar", wraps=consim._output.progress.Bar) as bar:
                Outcome(QUADRATIC, progress=progress)
            bar.assert_called_once_with(progress)

    def test_plain_runs_and_examples_have_no_warning(self):
        for run, (scenario, arguments) in self.RUNS.items():
            self.assertEqual(Outcome(scenario, **arguments).warnings, [], run)
        for example in ("quickstart", "allreduce", "quadratic-ring", "phases", "controlled", "timing-ring"):
            with self.subTest(example), warnings.catch_warnings():
                warnings.filterwarnings("error", ".*no effect")
                consim.run(example, set={"run.steps": 2})


if __name__ == "__main__":
    unittest.main()
