"""A run that was interrupted and resumed has the bits of an undisturbed one."""

import json
import os
import unittest

import program

ALGORITHMS = {
    "dsgd": [],
    "dsgd_ahead": ["--set", "algorithm.order=combine_then_adapt", "--set", "algorithm.gossip_rounds=2"],
    "allreduce": ["--set", "algorithm.kind=allreduce"],
    "power_gossip": ["--set", "algorithm.kind=power_gossip"],
    "event_triggered": ["--set", "algorithm.kind=event_triggered", "--set", "algorithm.threshold=0.3"],
    "disordered": [
        "--set",
        'cluster.outages={ kind = "random", every = "50 ms", duration = "20 ms" }',
        "--set",
        'cluster.network.loss={ kind = "messages", probability = 0.1, timeout = "1 ms" }',
        "--set",
        'cluster.stragglers={ kind = "nodes", slow = { 3 = 5.0 } }',
    ],
    "disordered_flows": [
        "--set",
        'cluster.outages={ kind = "random", every = "50 ms", duration = "20 ms" }',
        "--set",
        "cluster.network.sharing=flows",
        "--set",
        'cluster.network.fabric={ kind = "fat_tree", hosts_per_switch = 2, oversubscription = 2.0 }',
        "--set",
        'cluster.network.loss={ probability = 0.1, timeout = "1 ms" }',
    ],
    "stopped": ["--set", "run.stop_when.simulated_time=550 ms", "--set", "output.models=all"],
}

# Of program.INTERRUPTED's eight nodes.
SEQUENCES = {
    "alternating": ["--set", "topology.family=alternating", "--set", "topology.graphs=ring:n=8+star:n=8"],
    "matchings": ["--set", "topology.family=random_matching", "--set", "algorithm.gossip_rounds=2"],
    "matcha": ["--set", "topology={ family = 'matcha', graph = 'torus:rows=2,cols=4', budget = 0.5 }"],
    "tracking": ["--set", "topology.family=random_matching", "--set", "algorithm.kind=gradient_tracking"],
    "epidemic_ahead": [
        "--set",
        "topology.family=epidemic",
        "--set",
        "topology.degree=2",
        "--set",
        "algorithm.order=combine_then_adapt",
    ],
    "phases": [
        "--set",
        "algorithm.gossip_rounds=3",
        "--set",
        """phase=[
        { until = 0.3, topology = { family = "alternating", graphs = "path:n=8+complete:n=8" } },
        { until_epoch = 6, topology = { family = "random_matching", nodes = 8 } }, { topology = { family = "star", nodes = 8 } }]""",
    ],
}


class ResumeOfAnEnd(program.ProgramTest):
    def test_a_run_that_has_ended_is_left_as_it_is(self):
        text = program.INTERRUPTED.replace("learning_rate = 0.05", "learning_rate = 1000.0")
        for name, scenario, code, status in (
            ("diverged", text, 3, "diverged"),
            ("complete", program.INTERRUPTED, 0, "complete"),
        ):
            output, path = self.folder / f"{name}.h5", self.scenario(scenario)
            first = program.consim("run", path, "-o", output, "--json")
            self.assertEqual(first.returncode, code, first.stderr)
            before = output.read_bytes()
            again = program.consim("run", path, "-o", output, "--resume", "--json")
            self.assertEqual(again.returncode, code)
            self.assertEqual(again.stderr, "")
            self.assertEqual(output.read_bytes(), before)
            one, two = json.loads(first.stdout), json.loads(again.stdout)
            self.assertEqual(two["status"], status)
            self.assertTrue(two["nothing_to_do"])
            for key in ("reason", "steps_done", "steps_planned", "nodes", "trajectory_hash"):
                self.assertEqual(one[key], two[key], key)

    def test_a_result_resumes_itself(self):
        path = self.scenario(program.INTERRUPTED)
        whole, output = self.folder / "whole.h5", self.folder / "stopped.h5"
        self.run_ok("run", path, "-o", whole)
        self.stopped(path, "-o", output, signal_name="HUP")
        self.refused("run", path, "-o", output, says=["already exists; --resume continues it, --overwrite replaces it"])
        self.run_ok("run", output, "--resume")
        self.assert_same_result(whole, output)

    def test_a_graph_file_that_has_changed_is_refused(self):
        graph = self.folder / "g.csv"
        graph.write_text("".join(f"{i},{(i + 1) % 8}\n" for i in range(8)))
        path, output = self.scenario(program.INTERRUPTED), self.folder / "stopped.h5"
        words = [path, "-o", output, "--set", f"topology.file={graph}"]
        self.stopped(*words)
        before, ring = output.read_bytes(), graph.read_text()
        graph.write_text("".join(f"{i},{(i + 3) % 8}\n" for i in range(8)))
        self.refused(
            "run",
            *words,
            "--resume",
            says=["a data, model, graph, weight or reference file has changed since the run began"],
        )
        self.assertEqual(output.read_bytes(), before)
        graph.write_text(ring)
        self.run_ok("run", *words, "--resume")


class Resume(program.ProgramTest):
    def test_quadratic(self):
        """Those of tests/run have other algorithms; here processes end."""
        for name, overrides in {**ALGORITHMS, **SEQUENCES}.items():
            with self.subTest(name):
                self.assert_resumes_with_the_same_bits(name, self.scenario(program.INTERRUPTED), *overrides)

    @unittest.skipUnless(os.environ.get("CONSIM_WITH_TORCH"), "built without LibTorch")
    def test_pictures(self):
        """In other processes LibTorch begins anew; tests/run/execution.cpp has other algorithms."""
        pictures = program.PICTURES.replace("epochs = 6", "epochs = 10").replace(
            "train_samples = 512", "train_samples = 128"
        )
        self.assert_resumes_with_the_same_bits(
            "pictures", self.scenario(pictures), "--set", "run.evaluate_every_epochs=5", "--set", "output.models=all"
        )

    def test_stopped_run_has_a_closed_file_and_a_checkpoint(self):
        output = self.folder / "run.h5"
        self.stopped(self.scenario(program.INTERRUPTED), "-o", output)
        self.assertTrue((self.folder / "run.h5.checkpoint").exists())
        self.assertEqual(program.h5py.File(output, "r").attrs["status"].astype(str), "interrupted")

    def test_a_damaged_checkpoint_is_refused_with_what_to_do(self):
        words = (self.scenario(program.INTERRUPTED), "-o", self.folder / "run.h5")
        self.stopped(*words)
        checkpoint = self.folder / "run.h5.checkpoint"
        checkpoint.write_bytes(checkpoint.read_bytes()[:-9])
        self.refused(
            "run", *words, "--resume", says=["the checksum differs; to start over, remove it and its result\n"]
        )
        checkpoint.unlink()
        (self.folder / "run.h5").unlink()
        self.assertIn(
            f"no checkpoint of {self.folder / 'run.h5'} to resume from: the run starts over",
            self.run_ok("run", *words, "--resume").stderr,
        )

    def test_changed_scenario_is_refused_with_its_differences(self):
        scenario, output = self.scenario(program.INTERRUPTED), self.folder / "run.h5"
        self.stopped(scenario, "-o", output, signal_name="KILL")
        before = output.read_bytes()
        self.refused("run", scenario, "-o", output, "--resume", "--set", "topology.nodes=16", says=["topology.nodes"])
        self.assertEqual(output.read_bytes(), before)

    def test_complete_run_has_nothing_to_resume(self):
        scenario, output = self.scenario(program.QUADRATIC), self.folder / "run.h5"
        self.run_ok("run", scenario, "-o", output, "--set", "run.epochs=2")
        before = output.read_bytes()
        self.run_ok("run", scenario, "-o", output, "--set", "run.epochs=2", "--resume")
        self.assertEqual(output.read_bytes(), before)

    def test_a_run_can_pause_at_an_evaluation(self):
        self.scenario(program.QUADRATIC)
        whole, parts = self.folder / "whole.h5", self.folder / "parts.h5"
        words = ("run", self.folder / "scenario.toml", "--set", "run.epochs=9", "-o")
        self.run_ok(*words, whole)
        # The first evaluations after these parts of 450 steps; they come every 100 steps.
        for until, resume, steps in ((0.25, (), 200), (0.25, ("--resume",), 200), (0.5, ("--resume",), 300)):
            answer = json.loads(self.run_ok(*words, parts, "--until", until, "--json", *resume).stdout)
            self.assertEqual((answer["status"], answer["steps_done"]), ("interrupted", steps))
        self.assertNotIn("pause", self.run_ok(*words, parts, "--resume").stderr)
        self.assert_same_result(whole, parts)
        self.refused(
            *words, parts, "--until", 0.5, "--set", "run.evaluate_every_epochs=0", "--overwrite", says=["--until"]
        )
        late = self.run_ok(*words, parts, "--until", 0.95, "--overwrite")
        self.assertIn("before it could pause", late.stderr)


if __name__ == "__main__":
    unittest.main()
