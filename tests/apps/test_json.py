"""The output of --json follows docs/output.schema.json, and has the keys of docs/json.md."""

import json
import os
import pathlib
import re
import unittest

import jsonschema
import program
from program import consim

DOCUMENT = pathlib.Path(os.environ["CONSIM_SOURCE_DIR"]) / "docs" / "json.md"
SCHEMA = json.loads(DOCUMENT.with_name("output.schema.json").read_text(encoding="utf-8"))
PHASES = """
[[phase]]
until = 0.5
algorithm = { kind = "dsgd", control = { kind = "fraction_of_max", fraction = 0.5, reference = "pilot" } }
[[phase]]
"""
QUICK = program.QUADRATIC.replace("epochs = 40", "epochs = 4").replace("dimension = 3000", "dimension = 30")


def valid(done, name):
    """The object that a command has printed, which must follow this part of the schema."""
    answer = json.loads(done.stdout)
    jsonschema.Draft202012Validator({"$defs": SCHEMA["$defs"], "$ref": f"#/$defs/{name}"}).validate(answer)
    return answer


def documented(heading):
    """The keys of a section's table, in its order."""
    text = DOCUMENT.read_text(encoding="utf-8")
    section = re.search(rf"^## {heading}\n(.*?)(?=^## |\Z)", text, re.M | re.S).group(1)
    return re.findall(r"^\| `([^`]+)` \|", section, re.M)


def keys(value, inside, prefix=""):
    """The keys of an object, and those of the objects or lists `inside`, dotted, each once."""
    found = []
    for one in value if isinstance(value, list) else [value]:
        for key, part in one.items():
            if prefix + key not in found:
                found.append(prefix + key)
            if prefix + key in inside:
                found += [deeper for deeper in keys(part, (), prefix + key + ".") if deeper not in found]
    return found


class Documented(program.ProgramTest):
    def run_with_pilot(self):
        output = self.folder / "x.h5"
        done = self.run_ok("run", self.scenario(QUICK + PHASES), "-o", output, "--json")
        return output, valid(done, "run")

    def assert_documented(self, found, heading, columns):
        """Columns of /evaluations that are new needn't be in this page too."""
        self.assertEqual(set(documented(heading)) - set(found), set())
        self.assertLessEqual({key.removeprefix("last.") for key in set(found) - set(documented(heading))}, columns)

    def test_run_and_info(self):
        output, answer = self.run_with_pilot()
        with program.h5py.File(output) as file:
            columns = set(file["evaluations"])
        self.assert_documented(keys(answer, ["pilots"]), "consim run", columns)
        info = valid(self.run_ok("info", output, "--json"), "info")
        self.assert_documented(keys(info, ["last"]), "consim info", columns)
        for one in (answer, info):
            self.assertEqual(keys(one["phases"], ()), documented("A phase"))
            self.assertIsNone(one["unreached"])
        with program.h5py.File(output) as file:
            self.assertEqual(sorted(info["topology"]), sorted(file["topology"].attrs))

    def test_a_target_out_of_reach(self):
        control = "algorithm.control={kind='target',distance=1e-3,max_rounds=2}"
        done = consim("run", self.scenario(QUICK), "--set", control, "-o", self.folder / "x.h5", "--json")
        self.assertEqual(done.returncode, 3, done.stderr)
        self.assertEqual(keys(valid(done, "run")["unreached"], ()), documented("A target out of reach"))

    def test_batch(self):
        self.scenario(QUICK)
        sweep, out = self.folder / "sweep.toml", self.folder / "out"
        sweep.write_text('base = "scenario.toml"\n[axes]\nseed = [1, 2]\n')
        plan = valid(self.run_ok("batch", sweep, "--output-dir", out, "--json", "--dry-run"), "batch")
        answer = valid(self.run_ok("batch", sweep, "--output-dir", out, "--json"), "batch")
        told = documented("consim batch")
        self.assertEqual(keys(answer, ["points"]) + ["cost", "trials"], told)
        self.assertEqual(keys(plan, ["points"]), told[:told.index("jobs")])
        self.assertEqual([point["status"] for point in plan["points"] + answer["points"]],
                         ["new", "new", "complete", "complete"])
        sweep.write_text('base = "scenario.toml"\n[tune]\nseeds = [3]\nlowest = "train_loss"\n'
                         'axes = { optimizer.learning_rate = [0.01, 0.02] }\n')
        self.assertIn("trials", valid(self.run_ok("batch", sweep, "-o", self.folder / "tuned", "--json", "--dry-run"), "batch"))
        tuned = valid(self.run_ok("batch", sweep, "--output-dir", self.folder / "tuned", "--json"), "batch")["tuned"]
        self.assertEqual(keys(tuned, ()), documented("A tuned point"))

    def test_estimate(self):
        answer = valid(self.run_ok("estimate", self.scenario(QUICK), "--json"), "estimate")
        self.assertEqual(keys(answer, ["kinds"]), documented("consim estimate"))

    def test_topology(self):
        told = documented("consim topology")
        one = valid(self.run_ok("topology", "ring:n=4", "--json"), "topology")
        self.assertEqual(keys(one, ["cost"]), told)
        several = valid(self.run_ok("topology", "ring:n=4", "star:n=4", "--json"), "topologies")
        self.assertEqual(list(several), ["topologies", "all_reduce"])
        self.assertEqual(keys(several["topologies"], ["cost"]), told)

    def test_topologies_that_lack_some_values(self):
        for spec in ("ring:n=1", "random_matching:n=4", "one_peer_exponential:n=4", "exponential:n=5,directed=true",
                     "erdos_renyi:n=4,probability=0", "star:n=4,mixing=column_stochastic", "path:n=4,mixing=fastest"):
            with self.subTest(spec):
                valid(self.run_ok("topology", spec, "--json"), "topology")
        valid(self.run_ok("topology", "karate", "--json", "--eigenvalues", "--fiedler"), "topology")

    def test_a_run_without_training(self):
        output = self.folder / "x.h5"
        for _ in range(2):  # the second time, there is nothing to do
            valid(self.run_ok("run", self.scenario(QUICK), "--set", "run.timing_only=true", "-o", output, "--resume", "--json"), "run")
        valid(self.run_ok("info", output, "--json"), "info")

    def test_calibrate(self):
        measured = self.folder / "steps.csv"
        measured.write_text("topology.nodes,step_seconds\n4,0.002\n8,0.0021\n")
        valid(self.run_ok("calibrate", self.scenario(QUICK), "--measured", measured, "--fit", "cluster.step_time", "--json"), "calibrate")

    def test_the_schema_is_one(self):
        jsonschema.Draft202012Validator.check_schema(SCHEMA)

    def test_table(self):
        output, _ = self.run_with_pilot()
        text = self.run_ok("table", output, "--value", "steps_done", "--format", "csv").stdout
        self.assertEqual(text.splitlines()[0].split(","), documented("consim table"))


if __name__ == "__main__":
    unittest.main()
