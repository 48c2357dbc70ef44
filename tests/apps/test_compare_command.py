"""`consim compare`, against sweeps and runs that are written by hand.

The objective is a noisy quadratic, on which a run takes milliseconds. Its loss falls with the length of the run, and
has a best learning rate. With SGD, the averaged model is the same for every method that preserves the mean. With Adam,
it isn't, since each node rescales its own gradient.
"""

import json
import re
import shutil
import signal
import subprocess
import tomllib
import unittest
import xml.etree.ElementTree as xml

import h5py
import numpy
import program
from test_json import documented, keys, valid

BASE = """
topology = { family = "ring", nodes = 8 }
cluster.step_time = "10 ms"
cluster.message_size = "1 MB"
cluster.network = { latency = "10 ms", bandwidth = "1 GB/s", collective = "fastest" }
workload = { dataset = "quadratic", dimension = 64, noise = 1.0, initial = 3.0 }
optimizer.learning_rate = { peak = 0.05, warmup_steps = 5, decay_at = [0.5] }
run = { steps = 40 }
"""
METHODS = {
    "gossip": '{ kind = "dsgd" }',
    "local": '{ kind = "local_sgd", period = 4, exact = true }',
    "tracking": '{ kind = "gradient_tracking", gossip_rounds = 8 }',
}
# The tolerance is wide, so that two seeds decide; these tests are about times and names, not about close calls.
SMALL = ("--seeds", 2, "--lengths", "0.5,2", "--rates", "0.05,0.1,0.2,0.4", "--tolerance", "30%")


def sweep_of(folder, methods, base=BASE):
    (folder / "base.toml").write_text(base)
    arms = "".join(f'[[arms]]\nname = "{name}"\nset.algorithm = {table}\n' for name, table in methods.items())
    (folder / "methods.toml").write_text(f'base = "base.toml"\n{arms}')
    return folder / "methods.toml"


def rows_of(answer):
    return {row["name"]: row for row in answer["methods"]}


class CompareTest(program.ProgramTest):
    def compare(self, methods, *words, folder="out", base=BASE):
        self.out = self.folder / folder
        self.done = self.run_ok("compare", sweep_of(self.folder, methods, base), "-o", self.out, "--json", *words)
        return valid(self.done, "compare")

    def alone(self, *words):
        """Runs a scenario. Returns its loss, its time with the final average, and its traffic without that."""
        self.run_ok("run", *words, "-o", self.folder / "a.h5", "--overwrite")
        with h5py.File(self.folder / "a.h5") as file:
            apart = file["steps/consensus_distance"][-1] > 1e-9  # far above the rounding of float64
            seconds = file.attrs["simulated_seconds"] + apart * file["cluster/average_ns"][()].item() / 1e9
            return file["evaluations/train_loss"][-1], seconds, file["steps/bytes_sent"][-1]

    def by_hand(self, table, row, seed, *more):
        changes = {
            "algorithm": table,
            "seed": seed,
            "run.steps": row["schedule_steps"],
            "run.evaluate_every_steps": row["steps"],
            "run.stop_when.steps": row["steps"],
            "optimizer.learning_rate.peak": row["learning_rate"],
            "optimizer.learning_rate.warmup_steps": int(5 * row["schedule_steps"] / 40 + 0.5),
        }
        return self.alone(self.folder / "base.toml", *(f"--set={key}={one}" for key, one in changes.items()), *more)

    def assert_rows_are_runs(self, answer, methods, *more):
        for name, table in methods.items():
            row = rows_of(answer)[name]
            runs = numpy.array([self.by_hand(table, row, 1001 + s, *more) for s in range(len(row["values"]))])
            self.assertEqual(row["values"], list(runs[:, 0]), name)
            self.assertAlmostEqual(row["run_seconds"], runs[:, 1].mean(), delta=1e-9, msg=name)  # the clock's 1 ns


class ThreeMethods(CompareTest):
    @classmethod
    def setUpClass(cls):
        cls.home = cls.shared_folder()
        cls.file, cls.first = sweep_of(cls.home, METHODS), cls.home / "out"
        cls.text = program.consim("compare", cls.file, "-o", cls.first, *SMALL)
        assert cls.text.returncode == 0, cls.text.stderr
        cls.answer = json.loads((cls.first / "comparison.json").read_text())

    def test_each_row_is_its_method_run_alone_with_a_stretched_schedule(self):
        sweep_of(self.folder, METHODS)
        self.assertEqual(self.answer["winner"], "local")
        self.assert_rows_are_runs(
            self.answer, {"local": METHODS["local"], "ddp": "{kind='allreduce',average='gradients'}"}
        )
        local, ddp = (rows_of(self.answer)[name] for name in ("local", "ddp"))
        self.assertEqual(local["speedup"], ddp["seconds"] / local["seconds"])
        self.assertLessEqual(local["high"], self.answer["tolerance"])

    def test_timing_rules_a_slow_method_out_without_training_it(self):
        row = rows_of(self.answer)["tracking"]
        self.assertEqual((row["result"], list(self.first.glob("trainings/tracking-*"))), ("ruled out", []))
        self.assertGreater(row["run_seconds"], 1.1 * rows_of(self.answer)["local"]["seconds"])

    def test_the_recommended_scenario_takes_its_stated_time(self):
        loss, seconds, _ = self.alone(self.first / "recommended.toml")
        self.assertEqual(loss, self.answer["methods"][0]["values"][0])
        self.assertAlmostEqual(seconds, self.answer["seconds"], delta=1e-9)  # the clock's 1 ns

    def test_another_cluster_reuses_the_trainings_and_has_the_times_of_runs_alone(self):
        stored = {
            path: path.stat().st_mtime_ns for path in shutil.copytree(self.first, self.folder / "out").rglob("*.h5")
        }
        other = ("--set=cluster.jitter={kind='lognormal',sigma=0.3}", "--set=cluster.network.latency='20 ms'")
        answer = self.compare({"local": METHODS["local"]}, *SMALL, *other)
        self.assert_rows_are_runs(answer, {"local": METHODS["local"]}, *other)
        self.assertEqual({path: path.stat().st_mtime_ns for path in stored}, stored)
        self.assertEqual(set(self.out.glob("trainings/*.h5")) - set(stored), set())

    def test_a_comparison_that_is_killed_and_moved_gives_the_same_answer(self):
        folder = self.folder / "0"
        process = program.start("compare", self.file, "-o", folder, *map(str, SMALL))
        self.assertTrue(program.wait_for(lambda: any(folder.glob("trainings/*-fresh*.h5")), process))
        process.send_signal(signal.SIGTERM)
        self.assertEqual(process.wait(500), 128 + signal.SIGTERM)
        folder = folder.rename(self.folder / "1")
        other = program.start("compare", self.file, "-o", folder, *map(str, SMALL), "--jobs", "1")
        self.run_ok("compare", self.file, "-o", folder, *SMALL, "--jobs", 1)
        self.assertEqual(other.wait(500), 0)
        for name in ("comparison.json", "comparison.svg", "comparison.tex", "recommended.toml"):
            self.assertEqual((folder / name).read_bytes(), (self.first / name).read_bytes())

    def test_text_figure_and_latex_have_the_answer(self):
        self.assertTrue(self.text.stdout.startswith("\n".join(self.answer["summary"])))
        self.assertEqual(re.findall("consim: (?!created).*", self.text.stderr), [])
        self.assertLess({"local", "DDP"}, {one.text for one in xml.parse(self.first / "comparison.svg").iter()})
        latex = (self.first / "comparison.tex").read_text()
        self.assertIn("\\textbf{local} & ", latex)
        self.assertTrue(latex.isascii())
        if shutil.which("pdflatex"):
            page = f"\\documentclass{{article}}\\usepackage{{booktabs}}\\begin{{document}}\n{latex}\\end{{document}}"
            (self.folder / "a.tex").write_text(page)
            subprocess.run(["pdflatex", "-halt-on-error", "a.tex"], cwd=self.folder, capture_output=True, check=True)

    def test_the_keys_are_documented(self):
        self.assertEqual(keys(self.answer, ["methods"]), documented("consim compare"))


class Verdicts(CompareTest):
    def test_one_method_under_several_names_has_no_winner(self):
        twins = dict.fromkeys("abc", METHODS["local"])
        for words in (SMALL, ("--time", "1 s", *SMALL[:2], *SMALL[4:])):
            answer = self.compare(twins, *words)
            self.assertEqual([rows_of(answer)[name]["result"] for name in twins], ["tie"] * 3)
            self.assertIsNone(answer["winner"])

    def test_an_edited_table_of_latencies_is_another_cluster(self):
        network = 'cluster.network = { sharing = "flows", fabric = { kind = "regions", latency = "far.csv" } }'
        base, seconds = re.sub("cluster.network = .*", network, BASE), []
        for latency in ("10 ms", "40 ms"):
            (self.folder / "far.csv").write_text(f",a,b\na,1 ms,{latency}\nb,{latency},1 ms\n")
            answer = self.compare({"local": METHODS["local"]}, *SMALL, base=base)
            seconds.append(rows_of(answer)["ddp"]["seconds"])
        self.assertGreater(seconds[1], 2 * seconds[0])

    def test_a_complete_comparison_has_every_time(self):
        answer = self.compare(METHODS, *SMALL, "--complete", "--baseline", "gossip")
        self.assertEqual((answer["baseline"], sorted(rows_of(answer))), ("gossip", sorted(METHODS)))
        self.assert_rows_are_runs(answer, METHODS)

    def test_rare_slow_steps_neither_rule_out_twins_nor_break_a_budget(self):
        twins = dict.fromkeys("ab", METHODS["local"])
        words = ("--seeds", 2, "--rates", 0.2, "--tolerance", "30%")
        words += ("--set=cluster.jitter={kind='transient',probability=0.01,factor=50}", "--set=seed=2")
        answer = self.compare(twins, *words, "--lengths", 1)
        self.assertEqual([rows_of(answer)[name]["result"] for name in twins], ["tie", "tie"])
        self.assertLessEqual(max(row["seconds"] for row in self.compare(twins, *words, "--time", "3s")["methods"]), 3)

    def test_a_biased_method_misses_the_target_and_another_workload_is_named(self):
        """With non-IID data, the mean of the nodes' Adam steps doesn't vanish at the minimum."""
        base = BASE.replace("noise = 1.0", "noise = 0.1, heterogeneity = 9.0") + 'optimizer.kind = "adam"'
        methods = {"local": METHODS["local"], "easy": METHODS["local"] + "\nset.workload.heterogeneity = 0.0"}
        answer = self.compare(
            methods, "--seeds", 2, "--lengths", "2,4", "--tolerance", "0.01%", "--complete", base=base
        )
        local = rows_of(answer)["local"]
        self.assertEqual((local["result"], local["seconds"]), ("misses the target", None))
        self.assertGreater(local["low"], answer["tolerance"])
        self.assertIn("local", {one.text for one in xml.parse(self.out / "comparison.svg").iter()})
        self.assertRegex(" ".join(answer["caveats"]), "easy has another workload.*workload.heterogeneity")

    def test_ddp_has_buckets_where_they_save_time_unless_the_scenario_decides(self):
        ddp, large = "{kind='allreduce',average='gradients'}", "--set=cluster.message_size='200 MB'"
        slow = (large, "--set=cluster.step_time='1 s'")
        for more, bucket in (
            ((large,), "0 B"),
            (slow, "25 MiB"),
            ((*slow, "--set=cluster.network.bucket='0 B'"), "0 B"),
        ):
            answer = self.compare(
                {"a": ddp}, "--seeds", 2, "--lengths", 1, "--rates", 0.2, *more, folder=str(len(more))
            )
            self.assert_rows_are_runs(answer, {"ddp": ddp}, *more, f"--set=cluster.network.bucket='{bucket}'")
        server = ("--set=cluster.network.server_bandwidth='1 GB/s'", "--seeds", 2, "--lengths", 1, "--rates", 0.2)
        self.assertEqual(self.compare({"a": ddp}, *slow, *server)["all_reduce"], "server")  # it allows no buckets

    def test_the_all_reduce_is_nccls_unless_it_is_named(self):
        for folder, more, expected in (("a", "", "nccl"), ("b", ",collective='fastest'", "butterfly")):
            table = f"--set=cluster.network={{latency='10 ms',bandwidth='1 GB/s'{more}}}"
            answer = self.compare(
                {"ddp": "{kind='allreduce'}"}, table, "--seeds=2", "--lengths=1", "--rates=0.2", folder=folder
            )
            self.assertEqual(answer["all_reduce"], expected)
            self.assert_rows_are_runs(answer, {"ddp": "{kind='allreduce'}"}, table)

    def test_a_rate_at_the_edge_of_its_grid_is_flagged(self):
        answer = self.compare({"local": METHODS["local"]}, "--seeds", 2, "--lengths", 1, "--rates", "0.001,0.002")
        self.assertEqual(
            (rows_of(answer)["ddp"]["learning_rate"], rows_of(answer)["ddp"]["rate_at_edge"]), (0.002, True)
        )
        self.assertIn("edge of the grid", answer["caveats"][0])

    def test_a_budget_gives_each_method_the_steps_that_fit(self):
        methods = {name: METHODS[name] for name in ("gossip", "local")}
        for option, budget, limit, key in (
            ("--time", "1.5s", 1.5, "seconds"),
            ("--traffic", "700MB", 7e8, "bytes_sent"),
        ):
            answer = self.compare(methods, option, budget, *SMALL[:2], *SMALL[4:])
            self.assert_rows_are_runs(answer, methods)
            for row in answer["methods"]:
                # A round of four steps may be left, and an average that the nodes turn out not to need.
                self.assertTrue(limit * (1 - 9 / row["steps"]) < row[key] <= limit, row)

    def test_a_period_longer_than_the_run_is_charged_one_average(self):
        methods = {"rare": '{ kind = "local_sgd", period = 1000, exact = true }'}
        self.assert_rows_are_runs(self.compare(methods, *SMALL), methods)

    def test_a_starved_asynchronous_method_trains_on_its_cluster_and_gets_its_note(self):
        slow = "--set=cluster.network.latency='2 s'"
        answer = self.compare({"async": '{ kind = "ad_psgd" }'}, *SMALL, slow)
        self.assert_rows_are_runs(answer, {"async": '{ kind = "ad_psgd" }'}, slow)
        self.assertRegex(" ".join(answer["caveats"]), "async: .*starved")

    def test_the_built_in_methods_and_the_scenarios_own_are_the_default(self):
        done = self.run_ok("compare", self.scenario(BASE), "-o", self.folder / "out", *SMALL, "--json")
        rows = rows_of(valid(done, "compare"))
        with_rounds = {"local", "ddp-then-local", "diloco", "streaming-diloco", "sparseloco"}
        self.assertEqual(set(rows), {"ddp", "dsgd", "gossip", *with_rounds})
        tuned = rows["streaming-diloco"]["tuned"]
        keys = {"kind": "'streaming_diloco'", "delay": tuned["period"], **tuned}
        keys["compression"] = "'int8'" if keys.pop("bits") == 8 else "'none'"
        (self.folder / "base.toml").write_text(BASE)
        table = "{" + ",".join(f"{key}={value}" for key, value in keys.items()) + "}"
        self.assert_rows_are_runs({"methods": rows.values()}, {"streaming-diloco": table})

    def test_a_built_in_method_that_sampled_clients_rule_out_gets_a_note(self):
        words = ("--set=cluster.clients=32", "--set=algorithm={kind='fedavg',period=2}", "--set=run.steps=8")
        words += ("--lengths=1", "--rates=0.2", "--tolerance=30%")
        done = self.run_ok("compare", self.scenario(BASE), "-o", self.folder / "out", "--seeds=2", *words, "--json")
        self.assertRegex(" ".join(valid(done, "compare")["caveats"]), "sparseloco wasn't tried .* sampled client")

    def test_a_small_model_sends_the_sparse_messages_of_the_large_one_that_it_stands_for(self):
        sparse = "{kind='sparseloco',period=2}"
        complete = "topology.family='complete'"
        answer = self.compare({"sparse": sparse}, *SMALL, "--complete", "--set", complete)
        self.assert_rows_are_runs(answer, {"sparse": sparse}, "--set", complete)

    def test_an_arm_tunes_its_own_candidates(self):
        """With SGD on this objective, the period changes only the time."""
        local = METHODS["local"] + "\ntune.algorithm.period = [1, 2, 4, 8]\naxes.optimizer.weight_decay = [1e-9]"
        answer = self.compare({"local": local}, *SMALL)
        self.assertEqual([row["tuned"] for row in answer["methods"]], [{"period": 8}, {}])
        self.assertIn("\\textbf{local, weight decay 1e-09} & ", (self.out / "comparison.tex").read_text())
        self.assertEqual(tomllib.loads((self.out / "recommended.toml").read_text())["algorithm"]["period"], 8)

    def test_the_answer_says_if_another_library_changes_the_winner(self):
        """An ideal all-reduce takes 3 latencies, a ring 14, and these rounds of gossip 6."""
        methods = {"gossip": '{ kind = "dsgd", gossip_rounds = 6 }'}
        words = ("--seeds", 2, "--lengths", 1, "--rates", 0.2, "--tolerance", "30%", "--complete")
        answer = self.compare(methods, *words, "--set=cluster.network.collective='ring'")
        self.assertEqual(answer["winner"], "gossip")
        found = re.fullmatch(r"With an ideal .* of ddp would win instead, with (\S+) s .*", answer["summary"][-1])
        ideal = rows_of(self.compare(methods, *words))["ddp"]["seconds"]
        self.assertAlmostEqual(float(found[1]), ideal, delta=0.005 * ideal)  # it has three digits

    def test_an_answer_of_an_earlier_version_is_kept(self):
        earlier = '{\n  "summary": [], "methods": [{"least_seconds": null}]}'
        (self.folder / "out").mkdir()
        (self.folder / "out/comparison.json").write_text(earlier)
        for _ in range(2):
            self.compare({"ddp": "{kind='allreduce'}"}, "--seeds=2", "--lengths=1", "--rates=0.2")
        self.assertEqual((self.out / "earlier-answer/comparison.json").read_text(), earlier)

    def test_a_run_that_stops_within_a_round_is_the_longer_run_until_then(self):
        (self.folder / "base.toml").write_text(BASE)
        for kind in ("kind='diloco',period=8", "kind='streaming_diloco',period=4,delay=4", "kind='ad_psgd'"):
            words = (self.folder / "base.toml", f"--set=algorithm={{{kind}}}", "--set=run.evaluate_every_steps=7")
            found = []
            for more in ((), ("--set=run.stop_when.steps=21",)):
                self.alone(*words, *more)
                with h5py.File(self.folder / "a.h5") as file:
                    found.append([list(file[f"evaluations/{name}"]) for name in ("train_loss", "simulated_time")])
            self.assertEqual([column[:4] for column in found[0]], found[1], kind)
        self.refused("run", *words, "--set=run.stop_when.steps=20", says=["multiple of run.evaluate_every_steps"])

    def test_a_shared_training_equals_the_run_on_the_cluster_for_every_algorithm(self):
        names = [line.split()[0] for line in self.run_ok("list", "algorithms").stdout.splitlines()]
        cluster = "--set=cluster={step_time='10 ms',jitter={kind='lognormal',sigma=0.5},network={bucket='100 B'}}"
        compared = 0
        for name in set(names) - {"library", "given"}:
            file = sweep_of(self.folder, {"own": f'{{ kind = "{name}" }}'})
            words = ("--baseline", "own", "--seeds", 2, "--lengths", 1, "--rates", 0.01, "--json", cluster)
            done = program.consim("compare", file, "-o", self.folder / name, *words)
            if program.consim("validate", self.folder / "base.toml", f"--set=algorithm.kind={name}").returncode:
                continue  # it needs another graph
            with self.subTest(name):
                self.assertEqual(done.returncode, 0, done.stderr)
                answer, compared = json.loads(done.stdout), compared + 1
                loss, seconds, _ = self.alone(self.folder / name / "recommended.toml")
                [shared] = (self.folder / name).glob("*/own-40-lr0.01-fresh,seed=1001.h5")
                with h5py.File(shared) as first, h5py.File(self.folder / "a.h5") as second:
                    steps = answer["methods"][0]["steps"]
                    distances = [one["steps/consensus_distance"][:steps] for one in (first, second)]
                numpy.testing.assert_allclose(*distances, atol=1e-12)  # rounding, as below
                # With jitter, sums over nodes have another order, and so other rounding errors in float64.
                self.assertAlmostEqual(loss, answer["methods"][0]["values"][0], delta=1e-12 * loss)
                self.assertAlmostEqual(seconds, answer["seconds"], delta=1e-9)  # the clock's 1 ns
        self.assertGreater(compared, 25)

    def test_phases_in_epochs_and_the_levels_of_the_schedule_stretch_too(self):
        base = BASE.replace("warmup_steps = 5, decay_at = [0.5]", 'warmup_epochs = 8, schedule = "cosine", end = 0.005')
        base += 'phase = [{ until_epoch = 10, algorithm.kind = "allreduce" }, {}]'
        base = base.replace("noise", "steps_per_epoch = 1, noise")
        self.compare({"own": "{}"}, "--baseline", "own", "--time", "3 s", "--seeds", 2, "--rates", 0.2, base=base)
        found = tomllib.loads((self.out / "recommended.toml").read_text())
        rate = found["optimizer"]["learning_rate"]
        self.assertEqual((found["phase"][0]["until"], rate["end"]), (0.25, 0.02))
        self.assertAlmostEqual(rate["warmup_epochs"], found["run"]["steps"] / 5)


class Refusals(CompareTest):
    def test_invalid_options_and_methods(self):
        file = sweep_of(self.folder, METHODS)
        for words, says in (
            (("--baseline", "other"), 'no method "other"'),
            (("--time", "10"), "with a unit"),
            (("--time", "1s", "--traffic", "1GB"), "one budget"),
            (("--time", "1s", "--lengths", "2"), "no meaning with a budget"),
            (("--time", "1ms"), "too small"),
            (("--time", "10h"), "over 100 times"),
            (("--rates", "0,1"), "positive numbers"),
            (("--seeds", "1"), "from 2 to"),
            (("--metric", "simulated_seconds"), "quality of the final model"),
            (("--rates", "1e6", "--set", "run.steps=200"), "diverges at all rates"),
            (("--set", "run.stop_when.train_loss=0.1"), "whole schedule"),
        ):
            with self.subTest(words):
                self.refused("compare", file, "-o", self.folder / says[:5], *words, says=[says])
        for line, says in (
            ("set.run.steps = 7", "chooses each method's length"),
            ("axes.seed = [1, 2]", "own seeds"),
            ("tune.optimizer.learning_rate.peak = [0.1, 0.2]", "the option rates"),
        ):
            (self.folder / "more.toml").write_text(f"{file.read_text()}{line}\n")
            self.refused("compare", self.folder / "more.toml", "-o", self.folder / "out", says=[says])

    def test_a_dry_run_writes_nothing_and_other_files_stay(self):
        file = sweep_of(self.folder, METHODS)
        cost = json.loads(self.run_ok("compare", file, "-o", self.folder / "out", *SMALL, "--dry-run", "--json").stdout)
        # Three rates, one more seed, four fresh ones, and three rates at half the length.
        self.assertEqual((cost["methods"], cost["least_full_runs"]), (4, 3 + 1 + 4 + 1.5))
        self.assertFalse((self.folder / "out").exists())
        (self.folder / "recommended.toml").write_text("mine")
        self.refused("compare", file, "-o", self.folder, says=["wasn't written by a comparison"])


if __name__ == "__main__":
    unittest.main()
