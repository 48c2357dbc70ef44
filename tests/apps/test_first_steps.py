"""What helps a newcomer: scenarios to start from, completion in the shell, names from elsewhere, differences of two runs."""

import pathlib
import re
import shutil
import subprocess
import unittest

import program

TEMPLATES = [path.stem for path in program.SCENARIOS.glob("*.toml")]
SHORT = program.QUADRATIC.replace("epochs = 40", "epochs = 1")


class Init(program.ProgramTest):
    def resolved(self, path):
        text = self.run_ok("validate", path, "--print").stdout
        return re.sub(r'(?m)^(path|name) = .*$', "", text)

    def test_templates_are_the_scenarios_with_comments(self):
        names = program.consim("init", "x.toml", "--like", "x").stderr
        for name in TEMPLATES:
            self.assertIn(name, names)
            path = self.folder / f"{name}.toml"
            self.run_ok("init", path, "--like", name)
            self.assertEqual(self.resolved(path), self.resolved(program.SCENARIOS / f"{name}.toml"))
            self.assertGreater(path.read_text().count("\n# "), 10)
            self.assertLess(max(map(len, path.read_text().splitlines())), 200)
        self.refused("init", path, says=["already exists"])

    def test_a_sweep_comes_with_its_base(self):
        self.run_ok("init", self.folder / "study.toml", "--like", "topology-study")
        plan = self.run_ok("batch", self.folder / "study.toml", "--output-dir", self.folder / "r", "--dry-run").stdout
        self.assertIn("8 points, 8 to run", plan)


class Examples(program.ProgramTest):
    """By name, in a folder with nothing in it."""

    def here(self, *words):
        done = program.consim(*words, cwd=self.folder)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_an_example_is_the_file_of_the_source_tree(self):
        self.here("run", "controlled")
        result = self.folder / "results/controlled.h5"
        self.run_ok("run", program.SCENARIOS / "controlled.toml", "-o", self.folder / "file.h5")
        self.assert_same_result(result, self.folder / "file.h5")
        self.assertIn("nothing to do", self.here("run", "controlled", "--resume"))
        self.assertIn("controlled: valid", self.here("validate", "controlled", "--set", "topology.nodes=8"))
        self.assertIn("controlled  ", self.here("estimate", "controlled"))

    def test_all_are_listed(self):
        listed = [line.split()[0] for line in self.here("list", "examples").splitlines()]
        self.assertEqual(listed, sorted([*TEMPLATES, "topology-study"]))
        for name in TEMPLATES:
            self.here("validate", name)

    def test_a_sweep_needs_no_files_either(self):
        (self.folder / "topology-study").mkdir()
        plan = self.here("batch", "topology-study", "--output-dir", "topology-study", "--dry-run")
        self.assertIn("8 points, 8 to run", plan)
        (self.folder / "own.toml").write_text('base = "controlled"\n[axes]\nseed = [1, 2]\n')
        self.assertIn("2 points, 2 to run", self.here("batch", "own.toml", "--output-dir", "r", "--dry-run"))

    def test_a_file_of_the_same_name_comes_first(self):
        self.here("init", "--like", "controlled")
        path = self.folder / "controlled.toml"
        path.write_text(path.read_text().replace("nodes = 16", "nodes = 5"))
        self.assertIn("nodes = 5", self.here("validate", "controlled", "--print"))
        (self.folder / "controlled").write_text(path.read_text().replace("nodes = 5", "nodes = 6"))
        self.assertIn("nodes = 6", self.here("validate", "controlled", "--print"))

    def test_a_wrong_name_tells_the_right_ones(self):
        for command in (["run"], ["validate"], ["estimate"], ["profile"], ["batch", "-o", self.folder / "r"]):
            self.refused(*command, "quikstart", says=["quikstart: can't be read: No such file", "phases", 'did you mean "quickstart"?'])
        self.refused("run", "topology-study", says=["consim batch topology-study --output-dir DIR"])
        self.refused("batch", "quickstart", "-o", self.folder / "r", says=["consim run quickstart runs it"])


class Completion(program.ProgramTest):
    def words(self, *line):
        return self.run_ok("complete", "--", *line).stdout.split()

    def test_words_go_on(self):
        self.assertEqual(self.words("wa"), ["watch"])
        self.assertIn("--value", self.words("table", "--v"))
        self.assertEqual(self.words("run", "a.toml", "--set", "topology.fam"), ["topology.family="])
        self.assertIn("optimizer.learning_rate=", self.words("run", "a.toml", "--set", "optimizer.l"))
        self.assertEqual(self.words("run", "a.toml", "--set", "topology.family=hyp"), ["topology.family=hypercube"])
        self.assertIn("consensus_distance", self.words("plot", "r", "--value", "cons"))
        self.assertIn("torus:", self.words("topology", "t"))
        self.assertEqual(self.words("run", ""), [])  # the shell knows the files

    @unittest.skipUnless(shutil.which("bash"), "needs bash")
    def test_bash_completes_behind_an_equals_sign(self):
        script = ('PATH=%s:$PATH; source <(consim completion bash) 2>/dev/null; COMP_LINE="consim run a --set topology.family=hyp"; '
                  'COMP_POINT=${#COMP_LINE}; _consim 2>/dev/null; echo "${COMPREPLY[@]}"' % pathlib.Path(program.PROGRAM).parent)
        done = subprocess.run(["bash", "-c", script], capture_output=True, text=True, check=True)
        self.assertEqual(done.stdout, "hypercube\n")

    @unittest.skipUnless(shutil.which("zsh"), "needs zsh")
    def test_zsh_adds_no_blank_behind_an_equals_sign(self):
        script = ('PATH=%s:$PATH; compdef() { : }; compadd() { print -r -- "$@" }; _files() { print files }; eval "$(consim completion zsh)"; '
                  'words=(consim run a --set topology.fam); CURRENT=5; _consim; words=(consim run ""); CURRENT=3; _consim'
                  % pathlib.Path(program.PROGRAM).parent)
        done = subprocess.run(["zsh", "-f", "-c", script], capture_output=True, text=True, check=True)
        self.assertEqual(done.stdout, "-S  -- topology.family=\n--\nfiles\n")


    @unittest.skipUnless(shutil.which("fish"), "needs fish")
    def test_fish_completes_keys(self):
        script = ('set PATH %s $PATH; consim completion fish | source; complete -C "consim run a --set topology.fam"'
                  % pathlib.Path(program.PROGRAM).parent)
        done = subprocess.run(["fish", "--no-config", "-c", script], capture_output=True, text=True, check=True)
        self.assertEqual(done.stdout.split(), ["topology.family="])


class OtherNames(program.ProgramTest):
    def test_names_from_elsewhere_lead_to_the_key(self):
        for wrong, right in (("lr=0.1", "optimizer.learning_rate"), ("epochs=3", "run.epochs"), ("optimizer.lr=0.1", "optimizer.learning_rate"),
                             ("workload.num_epochs=3", "run.epochs"), ("world_size=4", "topology.nodes")):
            self.refused("validate", self.scenario(SHORT), "--set", wrong, says=[f'did you mean "{right}"?'])
        self.run_ok("run", self.scenario(SHORT), "-o", self.folder / "a.h5")  # it could have a metric of that name
        self.refused("table", self.folder, "--value", "accuracy", says=['did you mean "test_accuracy"?'])
        for speed in ("10 Gbps", "10 Gbit/s"):
            printed = self.run_ok("validate", self.scenario(SHORT), "--print", "--set", "cluster.network.latency=1 us",
                                  "--set", f"cluster.network.bandwidth={speed}").stdout
            self.assertIn('bandwidth = "10 Gbit/s"', printed)


class Diff(program.ProgramTest):
    def test_keys_and_the_first_row_that_differ_are_shown(self):
        path, first, second = self.scenario(SHORT), self.folder / "a.h5", self.folder / "b.h5"
        self.run_ok("run", path, "-o", first, "--quiet")
        self.run_ok("run", path, "-o", second, "--quiet", "--set", "seed=2")
        same = self.run_ok("diff", first, first).stdout
        self.assertEqual(same, "The scenarios are the same.\nThe results are the same.\n")
        text = self.run_ok("diff", first, second).stdout
        self.assertRegex(text, r"(?m)^  seed +1 +2$")
        self.assertRegex(text, r"steps: step \d+ differs in\n(  .*\n)*  train_loss ")
        self.assertEqual(self.run_ok("diff", path, first).stdout, "The scenarios are the same.\n")


if __name__ == "__main__":
    unittest.main()
