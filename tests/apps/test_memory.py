"""The memory that runs take, and the budget that they are held to."""

import json
import os
import resource
import unittest

import program

DIMENSION = 1_100_000
ROW = 8 * DIMENSION
LARGE = f"""
topology = {{ family = "ring", nodes = 4 }}
cluster = {{ step_time = "100 ms" }}
workload = {{ dataset = "quadratic", dimension = {DIMENSION}, noise = 0.0 }}
algorithm = {{ kind = "diloco", period = 500 }}
optimizer = {{ learning_rate = 0.01 }}
run = {{ steps = 60 }}
"""
STRAGGLER = 'cluster.stragglers={kind = "slowdown", fraction = 0.25, factor = 4}'
# 4096 nodes with 2 million parameters each
TOO_LARGE = """
topology = { family = "ring", nodes = 4096 }
run = { steps = 2 }
[workload]
dataset = "synthetic_images"
train_samples = 8192
test_samples = 10
batch_size = 2
height = 8
width = 8
model = { name = "mlp", hidden = [1400, 1400] }
"""
MANY = """
topology = { family = "ring", nodes = 4 }
cluster = { step_time = "10 ms", message_size = "1 MB", network.collective = "ring" }
workload = { dataset = "quadratic", dimension = 1 }
algorithm.kind = "local_sgd"
run = { steps = 1, timing_only = true }
"""
# Its first activation has 17 GB.
LONG_STEP = """
topology = { family = "ring", nodes = 1 }
run.steps = 1
[workload]
dataset = "text"
file = "text.txt"
context = 256
batch_size = 32768
model = { name = "gpt", width = 512, layers = 1 }
"""


def limit_addresses(size=10**10):
    resource.setrlimit(resource.RLIMIT_AS, (size, size))


def bytes_after(words, message):
    number, unit = message.split(words)[1].split()[:2]
    return float(number) * {"kB": 1e3, "MB": 1e6, "GB": 1e9, "TB": 1e12}[unit.rstrip(",;:")]


class Memory(program.ProgramTest):
    def peak(self, *words):
        process = program.start("run", *words, "-o", self.folder / "out.h5", "--overwrite", "--threads", "2")
        _, process.returncode, usage = os.wait4(process.pid, 0)
        self.assertEqual(process.returncode, 0)
        return 1024 * usage.ru_maxrss

    def test_a_straggler_costs_no_memory(self):
        # The others get 45 steps ahead. Threads may hold a gradient or two more in one run than in another.
        scenario = self.scenario(LARGE)
        self.assertLess(self.peak(scenario, "--set", STRAGGLER), self.peak(scenario) + 3 * ROW)

    def test_the_need_that_a_rejection_states_is_within_a_fifth_of_the_peak(self):
        scenario = self.scenario(LARGE)
        for keys in (
            ["algorithm.period=2", "optimizer.kind=adamw"],
            ["algorithm={kind='gradient_tracking'}"],
            ["algorithm={kind='dsgd'}", "phase=[{until=0.5}, {optimizer={momentum=0.9}}]"],
            ["algorithm={kind='dsgd'}", "cluster.attackers={kind='sign_flipping', fraction=0.4}"],
        ):
            with self.subTest(keys):
                words = [
                    scenario,
                    *(word for key in [*keys, "topology.nodes=12", "run.steps=5"] for word in ("--set", key)),
                ]
                message = self.refused("run", *words, "--set", "run.memory=1 MB", "-o", self.folder / "no.h5")
                need = bytes_after("needs about ", message)
                self.assertAlmostEqual(need / self.peak(*words), 1, delta=0.2)
                self.assertFalse((self.folder / "no.h5").exists())

    def nodes_need(self, command, *words, **options):
        done = program.consim(command, *words, cwd=self.folder, **options)
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertEqual(done.stderr.count("the run needs at least"), 1, done.stderr)
        return bytes_after("needs at least ", done.stderr)

    def test_too_many_nodes_or_edges_are_rejected_before_they_are_allocated(self):
        scenario = self.scenario(MANY)
        for topology in ("{family='ring', nodes=16000000}", "{family='complete', nodes=11000}"):
            for command, timing_only in [("run", "true"), ("run", "false"), ("validate", "true"), ("estimate", "true")]:
                with self.subTest(topology=topology, command=command, timing_only=timing_only):
                    keys = ["--set", f"topology={topology}", "--set", f"run.timing_only={timing_only}"]
                    self.nodes_need(command, scenario, *keys, preexec_fn=lambda: limit_addresses(2 * 10**9))

    def test_the_stated_need_of_the_nodes_is_a_close_lower_bound(self):
        scenario = self.scenario(MANY)
        process = self.peak(scenario)
        for keys in (
            ["topology={family='erdos_renyi', nodes=300000, probability=0}"],
            ["topology={family='complete', nodes=1300}"],
            ["topology={family='one_peer_hypercube', nodes=65536}"],
            ["topology.nodes=80000", "run.timing_only=false"],
        ):
            with self.subTest(keys):
                words = [scenario, *(word for key in keys for word in ("--set", key))]
                need, used = self.nodes_need("run", *words, "--set", "run.memory=1 MB"), self.peak(*words) - process
                self.assertTrue(0.4 * used < need < used, (need, used))

    @unittest.skipUnless("CONSIM_WITH_TORCH" in os.environ, "built without LibTorch")
    def test_a_library_that_does_not_fit_names_the_limit(self):
        words = ["run", "quickstart", "--set", "run.steps=1", "--threads", 1]
        environment = os.environ | {"OPENBLAS_NUM_THREADS": "1"}
        done = program.consim(*words, cwd=self.folder, env=environment, preexec_fn=lambda: limit_addresses(3 * 10**8))
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertIn("`ulimit -v` limits this process to 0.30 GB", done.stderr)

    @unittest.skipUnless("CONSIM_WITH_TORCH" in os.environ, "built without LibTorch")
    def test_a_step_that_does_not_fit_names_the_batch_size(self):
        (self.folder / "text.txt").write_text("a few words " * 1_000_000)
        done = program.consim("estimate", self.scenario(LONG_STEP), "--threads", 1, preexec_fn=limit_addresses)
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertIn("batch_size: there is not enough memory for the model and a step with 32768", done.stderr)

    def test_a_scratch_file_beyond_the_address_limit_is_rejected(self):
        words = [self.scenario(LARGE), "--set", "topology.nodes=128", "--set", f"run.scratch={self.folder}"]
        done = program.consim("run", *words, "--set", "optimizer.kind=adamw", "-o", self.folder / "no.h5",
                              preexec_fn=lambda: limit_addresses(2 * 10**9))  # fmt: skip
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertIn("counts towards `ulimit -v`", done.stderr)

    def test_a_run_near_its_budget_gets_a_warning(self):
        words = [self.scenario(LARGE), "--set", "run.steps=2"]
        budget = f"run.memory={self.peak(*words)} B"
        done = self.run_ok("run", *words, "--set", budget, "--threads", 2, "-o", self.folder / "near.h5")
        self.assertIn("run.memory: the run needs about", done.stderr)

    @unittest.skipUnless("CONSIM_WITH_TORCH" in os.environ, "built without LibTorch")
    def test_a_run_that_is_too_large_is_rejected_and_can_be_estimated(self):
        scenario = self.scenario(TOO_LARGE)
        done = program.consim("run", scenario, "--threads", 2, cwd=self.folder, preexec_fn=limit_addresses)
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertRegex(done.stderr, r"run.memory: the run needs about \d\d(\.\d)? GB .* may use (10|\d)(\.\d+)? GB")
        self.assertNotIn("run.scratch", done.stderr)  # mapped files count towards this limit
        self.refused("run", scenario, "--set", "run.memory=10 GB", "-o", self.folder / "no.h5", says=["run.scratch"])
        done = program.consim("estimate", scenario, "--json", "--threads", 2, preexec_fn=limit_addresses)
        self.assertEqual(done.returncode, 0, done.stderr)
        parameters = 4096 * 4 * 1400 * 1400  # of the largest layer
        self.assertTrue(parameters < json.loads(done.stdout)["kinds"][0]["memory"] < 2.5 * parameters)


if __name__ == "__main__":
    unittest.main()
