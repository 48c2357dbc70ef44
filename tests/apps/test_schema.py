"""The JSON Schema of scenario files, by an independent validator: what it refuses, the program refuses too."""

import json
import tomllib
import unittest

import program

try:
    import jsonschema
except ImportError:
    raise unittest.SkipTest("needs python3-jsonschema of Debian")

PICTURES = """
[topology]
family = "ring"
n = 4
[workload]
dataset = "synthetic_images"
model = { name = "resnet14", width = 4 }
"""

# A text that is added to a good scenario, and where in the document the schema has to refuse it.
WRONG = {
    "an unknown table": ("[fabric]\nkind = 'star'", ()),
    "an unknown key": ("[run]\nepoch = 3", ("run",)),
    "a misspelt key": ("[cluster]\njiter = {}", ("cluster",)),
    "another type": ("[run]\nepochs = 'three'", ("run", "epochs")),
    "out of range": ("[optimizer]\nmomentum = 1", ("optimizer", "momentum")),
    "no such name": ("[algorithm]\norder = 'combine'", ("algorithm", "order")),
    "a key of another kind": ("[algorithm]\nkind = 'allreduce'\norder = 'adapt_then_combine'", ("algorithm",)),
    "a missing key": ("[algorithm]\ncontrol = { kind = 'target' }", ("algorithm", "control")),
    "a quantity without its unit": ("[cluster]\nmessage_size = '4'", ("cluster", "message_size")),
    "a unit of something else": ("[cluster.network]\nlatency = '4 MB'\nbandwidth = '1 GB/s'",
                                 ("cluster", "network", "latency")),
    "a phase's key": ("[[phase]]\ntopology = { family = 'ring', n = 4, rows = 4 }", ("phase", 0, "topology")),
    "a partition without its required key": ("[workload.partition]\nkind = 'by_label'", ("workload", "partition")),
}


class Schema(program.ProgramTest):
    @classmethod
    def setUpClass(cls):
        answer = program.consim("schema")
        assert answer.returncode == 0, answer.stderr
        cls.schema = json.loads(answer.stdout)
        cls.validator = jsonschema.Draft202012Validator(cls.schema)

    def problems(self, text):
        return [tuple(error.absolute_path) for error in self.validator.iter_errors(tomllib.loads(text))]

    def test_it_is_a_schema(self):
        jsonschema.Draft202012Validator.check_schema(self.schema)

    def test_every_scenario_of_the_repository_fits_as_written_and_as_resolved(self):
        files = [file for file in program.SCENARIOS.rglob("*.toml")
                 if "[topology]" in file.read_text() and "[workload]" in file.read_text()]
        self.assertGreater(len(files), 6)
        for file in files:
            with self.subTest(file):
                self.assertEqual(self.problems(file.read_text()), [])
                if file.parent == program.SCENARIOS:  # the others need results of runs
                    self.assertEqual(self.problems(self.run_ok("validate", file, "--print").stdout), [])

    def test_it_refuses_what_the_program_refuses(self):
        self.assertEqual(self.problems(PICTURES), [])
        self.run_ok("validate", self.scenario(PICTURES), "--print")
        for name, (text, place) in WRONG.items():
            with self.subTest(name):
                self.assertIn(place, self.problems(PICTURES + text))
                self.refused("validate", self.scenario(PICTURES + text))

    def test_tables_without_a_default_are_required(self):
        self.assertEqual(self.problems(""), [(), ()])
        self.assertEqual(self.problems("[topology]\nfamily = 'ring'\n[workload]\ndataset = 'quadratic'"), [("topology",)])


if __name__ == "__main__":
    unittest.main()
