"""The arms of a sweep, with their own code. The oracle is `consim.run` with the same keys and code."""

import os
import signal
import subprocess

import torch
import torch.nn.functional as F
from test_runs import RING, network, samples
from test_sweeps import QUADRATIC, InFolder, pool, warned

import consim


class Sometimes(consim.Rule):
    def skip_exchanges(self, step):
        return step.shared_random() > 0.5


class Rarely(consim.Rule):
    def skip_exchanges(self, step):
        return step.number % 4 != 0


def smoothed(model, batch):
    return F.cross_entropy(model(batch[0]), batch[1], label_smoothing=0.3)


def adam(model, lr):
    return torch.optim.Adam(model.parameters(), lr=lr)


def halving(optimizer):
    return torch.optim.lr_scheduler.StepLR(optimizer, 5, 0.5)


DDP = {"algorithm": {"kind": "allreduce"}}
TASK = {"model": network, "loss": F.cross_entropy, "train": samples(), "test": samples(40, seed=1), "threads": 1}
# The keys and the code of each arm, as `consim.run` takes them.
METHODS = {
    "ddp": (DDP, {}),
    "dsgd": ({}, {}),
    "rule": ({"topology.nodes": 8}, {"rule": Sometimes}),
    "step": ({}, {"step": smoothed}),
    "adam": ({}, {"optimizer": adam}),
    "decay": ({}, {"optimizer": adam, "scheduler": halving}),
}
ARMS = {name: {**keys, **code} for name, (keys, code) in METHODS.items()}
PHASES = {**RING, "phase": [{"until": 0.5}, {"until": 1.0}]}
RATE = "optimizer.learning_rate"
GRID = {"axes": {RATE: [0.001, 0.1, 1.9]}, "seeds": [101], "lowest": "train_loss"}


def alone(name, scenario=RING, **keys):
    own, code = METHODS[name]
    return consim.run(scenario, set={**own, **keys}, **{**TASK, **({"loss": None} if "step" in code else {}), **code})


def bits(result):
    weights = {name: tensor.tolist() for name, tensor in result.state_dict().items()}
    return weights, result.attributes["trajectory_hash"]


def table(*arguments):
    command = [os.environ["CONSIM_PROGRAM"], "table", *arguments, "--value", "train_loss", "--format", "csv"]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


class OwnCode(InFolder):
    def test_each_arm_equals_a_run_with_its_code(self):
        with warned() as notes:
            done = consim.sweep(RING, arms=ARMS, output_dir="a", **TASK)
        self.assertEqual([note for note in notes if "collective" not in note], [])
        self.assertEqual(list(done.results), list(ARMS))
        for name, result in done.results.items():
            self.assertEqual(bits(result), bits(alone(name)), name)
        self.assertEqual(len({repr(bits(result)) for result in done.results.values()}), len(ARMS))

    def test_a_pool_runs_each_arm_with_its_code(self):
        with pool() as executor:
            done = consim.sweep(RING, arms=ARMS, axes={"seed": [2]}, output_dir="a", executor=executor, **TASK)
        for name in ARMS:
            self.assertEqual(bits(done.results[f"{name},seed=2"]), bits(alone(name, seed=2)), name)

    def test_each_arm_is_tuned_with_its_code(self):
        arms = {name: ARMS[name] for name in ("rule", "step")}
        arms["adam"] = {"optimizer": adam, "tune": {RATE: [0.0001, 0.03]}}
        with warned():
            done = consim.sweep(RING, arms=arms, tune=GRID, output_dir="a", **TASK)
        for name, arm in arms.items():
            trials = {rate: alone(name, seed=101, **{RATE: rate}) for rate in arm.get("tune", GRID["axes"])[RATE]}
            for rate, trial in trials.items():
                self.assertEqual(bits(done.trials[f"{name},learning_rate={rate},seed=101"]), bits(trial))
            best = min(trials, key=lambda rate: trials[rate].evaluations.train_loss.iloc[-1])
            self.assertEqual(done.tuned[name], {RATE: best})
            self.assertEqual(bits(done.results[f"{name},learning_rate={best}"]), bits(alone(name, **{RATE: best})))

    def test_an_interrupted_arm_resumes_with_its_code(self):
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        scenario = {**RING, "run": {"steps": 200, "evaluate_every_steps": 20}}
        arms, presses = {name: ARMS[name] for name in ("rule", "step", "decay")}, []

        def press(row):
            if row["step"] == 20:
                presses.append(os.kill(os.getpid(), signal.SIGINT))

        for name in arms:
            with warned(), self.assertRaises(KeyboardInterrupt):
                consim.sweep(scenario, arms=arms, output_dir="a", callbacks=[press], resume=True, **TASK)
            self.assertEqual(consim.open_result(f"a/{name}.h5").status, "interrupted")
        done = consim.sweep(scenario, arms=arms, output_dir="a", callbacks=[press], resume=True, **TASK)
        self.assertEqual(len(presses), len(arms))
        for name in arms:
            self.assertEqual(bits(done.results[name]), bits(alone(name, scenario)), name)

    def test_arms_with_one_version_but_other_code_share_neither_phases_nor_names(self):
        arms = {name: ARMS[name] for name in ("dsgd", "step", "rule")}
        done = consim.sweep(PHASES, arms=arms, output_dir="a", version="v1", **TASK)
        for name in arms:
            self.assertEqual(bits(done.results[name]), bits(alone(name, PHASES)), name)
        with warned():
            more = consim.sweep(PHASES, arms={"rare": {"rule": Rarely}}, output_dir="a", version="v1", **TASK)
        self.assertIn('name = "Rarely v1"', more.results["rare"].scenario_text())

    def test_only_changed_code_of_the_same_arm_is_a_conflict(self):
        first = consim.sweep(RING, arms={"a": {"rule": Sometimes}, "b": {"step": smoothed}}, output_dir="a", **TASK)
        written = first.results["a"].path.stat().st_mtime_ns
        with warned() as notes:
            arms = {"c": {"rule": Rarely}, "d": {}, "a": {"rule": Sometimes}}
            done = consim.sweep(RING, arms=arms, output_dir="a", resume=True, **TASK)
        self.assertEqual([note for note in notes if "not part of this sweep" not in note], [])
        self.assertEqual((done.failures, done.results["a"].path.stat().st_mtime_ns), ({}, written))
        for arms in ({"a": {"rule": Rarely}}, {"a": {}}, {"b": {}}, {"d": {"optimizer": adam}}):
            with self.subTest(arms), self.assertRaisesRegex(consim.InputError, "overwrite=True"):
                consim.sweep(RING, arms=arms, output_dir="a", resume=True, **TASK)

    def test_an_arm_without_a_rule_keeps_its_algorithms(self):
        phases = [{"until": 0.5, "algorithm": {"kind": "allreduce"}}, {"until": 1.0}]
        arms = {"mine": {}, "plain": {"rule": None}, "phases": {"rule": None, "phase": phases}}
        with warned() as notes:
            done = consim.sweep(QUADRATIC, arms=arms, rule=Sometimes, version="v1", output_dir="a")
        self.assertEqual([note for note in notes if "collective" not in note], [])
        runs = {"mine": {"rule": Sometimes}, "plain": {}, "phases": {"set": {"phase": phases}}}
        for name, arguments in runs.items():
            self.assertTrue(done.results[name].steps.equals(consim.run(QUADRATIC, **arguments).steps), name)

    def test_an_arm_overrides_set(self):
        arms = {"short": {}, "long": {"run.steps": 9}}
        done = consim.sweep(QUADRATIC, arms=arms, set={"run.steps": 3}, output_dir="a")
        self.assertEqual([one.attributes["steps_done"] for one in done.results.values()], [3, 9])

    def test_an_invalid_arm_is_named(self):
        for arms, expected in [
            ([{}], "arms: found .* expected a dict of arms"),
            ({"my arm": {}}, "arms: found the name 'my arm'"),
            ({"a": Sometimes}, "arms: a: found .* expected a dict"),
            ({"a": {"rule": "dsgd"}}, "arms: a: rule: found 'dsgd'"),
            ({"a": {"rule": dict}}, "arms: a: rule: dict isn't a subclass"),
            ({"a": {"model": network}}, "arms: a: model: all arms share it"),
            ({"a": {"step": smoothed}}, "arms: a: model: missing; step requires"),
            ({"a": {"algorithm": Sometimes}}, "arms: a: algorithm: found a value of type"),
            ({"a": {**DDP, "rule": Sometimes}}, 'arms: a: algorithm.kind: found "allreduce" although a rule'),
            ({"a": {}, "b": {"topology.nodse": 4}, "c": {}}, "arms: b: topology.nodse: .*nodes"),
            ({"a": {"params.x": '{ name = "c", set = ', "run.stpes": 1}}, "arms: a: run.stpes: "),
            ({"a": {"seed": 1, "axes": {"seed": [2]}}}, "arms: a: seed: replaces seed, set elsewhere"),
            ({"a": {}, "b": {"axes": {"seed": []}}}, "arms: b: axes.seed: "),
        ]:
            with self.subTest(expected), self.assertRaisesRegex(consim.InputError, f"^{expected}"):
                consim.sweep(QUADRATIC, arms=arms, output_dir="a")
        with self.assertRaisesRegex(consim.InputError, 'arms: ddp: .*add "rule": None'):
            consim.sweep(QUADRATIC, arms={"ddp": DDP}, rule=Sometimes, output_dir="a")
        with self.assertRaisesRegex(consim.InputError, "arms: a study derives its own arms"):
            consim.study(QUADRATIC, arms={"a": {}}, output_dir="a")
        self.assertFalse(os.path.exists("a"))


class Names(InFolder):
    def test_two_tuned_sweeps_in_one_folder_keep_the_names_of_their_arms(self):
        tune = {**GRID, "axes": {RATE: [0.0001, 0.001]}}
        local = {"algorithm": {"kind": "local_sgd"}, "axes": {"algorithm.period": [2, 4]}}
        with warned():
            consim.sweep(QUADRATIC, arms={"mine": {"rule": Sometimes}}, tune=tune, output_dir="a")
            done = consim.sweep(QUADRATIC, arms={"local": local}, tune=tune, output_dir="a")
        self.assertEqual(list(done.tuned), ["local,period=2", "local,period=4"])
        text = table("a")
        for label in ("mine", "local, period=2", "local, period=4"):
            self.assertIn(label, text)
        self.assertEqual((self.folder / "a/tuning.json").read_text().count('"best"'), 3)

    def test_a_table_over_seeds_names_the_arms(self):
        arms = {"mine": {"rule": Sometimes}, "ddp": DDP, "twin": DDP}
        with warned():
            done = consim.sweep(QUADRATIC, arms=arms, axes={"seed": [1, 2]}, output_dir="a")
        with warned() as notes:
            rows = done.table("train_loss", over_seeds=True)
        self.assertEqual((list(rows["arm"]), list(rows["runs"]), notes), (list(arms), [2, 2, 2], []))

    def test_an_arm_with_its_own_optimizer_table_is_tuned(self):
        with warned():
            done = consim.sweep(QUADRATIC, arms={"adam": {"optimizer": {"kind": "adam"}}}, tune=GRID, output_dir="a")
        self.assertEqual((list(done.tuned), len(done.trials)), (["adam"], 3))

    def test_a_value_that_mentions_the_learning_rate_doesnt_end_its_tuning(self):
        arms = {"adam": {"optimizer": {"kind": "adam"}, "name": "learning_rate"}}
        with warned():
            self.assertEqual(len(consim.sweep(QUADRATIC, arms=arms, tune=GRID, output_dir="a").trials), 3)

    def test_the_name_of_a_scenario_survives_tuning(self):
        for name, rule in {"baseline": None, "proposed": Sometimes}.items():
            with warned():
                consim.sweep({**QUADRATIC, "name": name}, tune=GRID, rule=rule, output_dir=name)
        self.assertRegex(table("baseline", "proposed"), r"\nbaseline,.*\nproposed,")

    def test_tuned_results_without_that_name_are_reused(self):
        """Earlier releases named them after the tuned values alone, as a scenario without a name still does."""
        with warned():
            consim.sweep(QUADRATIC, axes={"seed": [1]}, tune=GRID, output_dir="a")
            done = consim.sweep({**QUADRATIC, "name": "mine"}, axes={"seed": [2, 1]}, tune=GRID, output_dir="a")
        for result in done.results.values():
            self.assertRegex(result.scenario_text(), '(?m)^name = "learning_rate=')
