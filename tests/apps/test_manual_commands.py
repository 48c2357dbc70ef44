"""The commands of README.md and docs/*.md work. Each page's commands run in order, in a separate folder.

A command is run here unless ELSEWHERE names its test, or NOT_RUN a reason. `-k sweeps` tests only sweeps.md.
"""

import fnmatch
import os
import pathlib
import re
import runpy
import shutil
import subprocess
import sys
import unittest

import program
from manual_pages import blocks, commands

TOP = program.SCENARIOS.parent
PAGES = {page.stem: page.read_text(encoding="utf-8") for page in (TOP / "README.md", *TOP.glob("docs/*.md"))}
FORMULAS = PAGES.pop("formulas")  # some formulas start with a word, and would be mistaken for commands
API = PAGES.pop("api")  # tests/python/test_docstrings.py runs its examples

# Pages whose `sh` blocks are run by another test, and the number of these blocks. Their `bash` blocks are run here.
SHELL_BLOCKS = {
    "adding-an-algorithm": (4, "tests/install/test_own_algorithm.py"),
    "language-models": (1, "tests/apps/test_text.py"),
    "model-files": (2, "tests/apps/test_trained_models.py", "tests/apps/test_own_networks.py"),
    "own-data": (1, "tests/apps/test_own_data.py"),
    "sweeps": (1, "tests/apps/test_slurm.py"),
    "tutorial-cluster": (3, "tests/python/test_probe.py"),
    "tutorial-launch": (2, "tests/python/test_launch_command.py"),
    "with-other-tools": (1, "tests/python/test_other_tools.py"),
}
# Likewise for `python` blocks.
PYTHON_BLOCKS = {
    "README": (5, "tests/python/test_documentation.py", "tests/python/test_probe.py"),
    "adding-an-algorithm": (9, "tests/python/test_documentation.py", "tests/install/test_own_algorithm.py"),
    "checkpoints": (1, "tests/python/test_documentation.py"),
    "consensus-study": (1, "tests/python/test_documentation.py"),
    "executors": (1, "tests/python/test_executors.py"),
    "faults": (1, "tests/apps/test_attackers.py"),
    "figures": (2, "tests/apps/test_export.py", "tests/python/test_documentation.py"),
    "language-models": (3, "tests/apps/test_text.py", "tests/python/test_other_tools.py"),
    "large-models": (1, "tests/python/test_documentation.py"),
    "metrics": (5, "tests/python/test_documentation.py"),
    "model-files": (2, "tests/apps/test_trained_models.py", "tests/apps/test_own_networks.py"),
    "non-iid": (1, "tests/python/test_documentation.py"),
    "own-data": (1, "tests/apps/test_own_data.py"),
    "python": (9, "tests/python/test_documentation.py"),
    "result-file": (5, "tests/sim/record/test_reading.py"),
    "timing": (3, "tests/python/test_documentation.py"),
    "topologies": (1, "tests/python/test_documentation.py"),
    "tutorial-cluster": (4, "tests/python/test_probe.py"),
    "tutorial-compare": (3, "tests/python/test_documentation.py"),
    "tutorial-launch": (1, "tests/python/test_launch_command.py"),
    "tutorial-python": (5, "tests/python/test_documentation.py"),
    "with-other-tools": (6, "tests/python/test_other_tools.py"),
}

# In both lists, * stands for any text.
ELSEWHERE = {
    "./dev test": ".ci/run",
    "./dev docs": ".ci/run",
    "pip install ./consim-*.whl": "tests/packaging/wheel",
    "/usr/bin/python3 -m venv --system-site-packages DIR": "tests/packaging/wheel",
    "consim list algorithms FILE": "tests/install/test_own_algorithm.py",
    "python3 phones.py >> mine.toml": "tests/apps/test_phones.py",
    "torchrun --standalone --nproc-per-node 4 loop.py": "tests/python/test_probe.py",
    "cd docs/gallery": "tests/python/test_gallery.py",
    "python3 spectral_gap.py": "tests/python/test_gallery.py",
    "consim launch cluster.toml train.py *": "tests/python/test_launch_command.py",
    "consim benchmark --device cuda": "tests/python/test_backend.py",  # on the simulated device
    "python3 scenarios/reproductions/*": "tests/python/test_reproductions.py",
    "sbatch job.sh": "tests/apps/test_slurm.py",
    "python -W error::consim.ConsimWarning": "tests/python/test_guest.py",
}
NOT_RUN = {
    "needs the internet": ("consim data fetch *", "wandb sync *"),
    "installs packages": (
        "apt install *",
        "conda create *",
        "conda activate *",
        "pip install sentencepiece",
    ),
    "compiles for many minutes": ("./dev quickstart", "./dev gpu", "./dev package", "./dev fuzz", "pip install ."),
    "needs what ./dev gpu or ./dev package builds": (
        "build/gpu/apps/consim run quickstart -o result.h5",
        "tar -xf consim-*",
        "consim-*/bin/consim run quickstart",
        "man consim",
    ),
    "measures speed, for minutes and on an idle machine": ("./dev bench",),
    "is a benchmark that needs a current PyTorch": (
        "python3 bench/large_models.py *",
        "python3 bench/collectives.py",
        "python3 bench/real_networks/*",
    ),
    "measures speed, on an idle machine": ("python3 bench/python.py events",),
    "runs tests itself": ("./dev test-all", "./dev stress 60", "ctest --preset release -R NAME"),
    "is a server that doesn't end": ("tensorboard --logdir boards",),
}

# Regular expressions and their replacements, which shorten long runs and avoid downloaded data.
DIGITS = " --set workload.dataset=digits --set workload.train_samples=1024 --set workload.augment=false"
SMALL = " --set 'workload.model={name=\"mlp\",hidden=[8]}'"
FEW_IMAGES = " --set topology.nodes=9 --set run.steps=16 --set workload.test_samples=200" + SMALL
FEW_IMAGES += " --set cluster.step_time=1ms --set cluster.message_size=5kB"  # timing-only runs then need no model
SHRUNK = {
    r"^consim run (quickstart|mine.toml|ring.toml)": r"\g<0>" + SMALL,
    r"^consim batch topology-study": r"\g<0> --only family=ring,seed=1" + SMALL,
    r"^consim study non-iid-ring.*": r"\g<0> --phases 2 --fractions 1/2 --set topology.nodes=9 --set run.steps=8"
    " --set run.evaluate_every_steps=8",
    r"^consim compare (non-iid-torus|methods.toml).*": r"\g<0> --seeds 2 --rates 0.2 --tolerance 30%" + FEW_IMAGES,
    r"(compare non-iid-torus|--complete)": r"\g<0> --lengths 1",
    r"(?<=--time )15s": "2s",
    r"(?<=--traffic )100MB": "1MB",
    r"^consim batch graphs.toml": r"\g<0> --only seed=1 --set run.epochs=1",
    r"^consim run multi30k": r"\g<0> --set workload.data_dir=. --set workload.vocabulary=300 --set run.epochs=2"
    " --set workload.model.width=8 --set run.translations=2 --set workload.tokenised=false",
    r"^consim run cost.toml": r"\g<0> --set run.steps=10" + SMALL,
    r"--model resnet50( --pixels 224)?": "--model resnet8",
    r"study scenarios/study/regimes.*": r"\g<0> --dry-run" + DIGITS,
    r"study scenarios/study/translation.*": r"\g<0> --dry-run --set workload.data_dir=$PWD --set topology.nodes=4"
    " --set workload.vocabulary=300 --set workload.model.width=8 --set workload.tokenised=false",
    r"batch \S+/(non-iid|compression).toml": r"\g<0> --only dsgd,seed=1 --set run.steps=4" + DIGITS,
    r"batch \S+/(low-communication|time-to-loss).toml": r"\g<0> --only local_sgd",
    r"\$CAPTIONS": "$PWD/train.en --set run.steps=4 --set workload.batch_size=2",
    r"test_loss<=1\.74": "test_loss<=9",
    r"karate --mixing fastest": "path:n=6 --mixing fastest",
    r"^mpirun": "mpirun --allow-run-as-root",
    r"sleep 60": "true",
    r"\bSCENARIO\b": "quickstart",
}

# Commands that create what a page expects its readers to have.
QUICK = "consim run quickstart" + SMALL
BEFORE = {
    "sweeps": "consim batch tuned.toml -o DIR; consim batch sweep.toml -o results/sweep --only seed=1",
    "figures": f"{QUICK} -o results/a.h5; {QUICK} -o results/b.h5 --set topology.family=star",
    "json": "cp scenario.toml ring.toml",
    "result-file": "consim run scenario.toml -o ring.h5",
}
FILES = {
    "scenario.toml": program.TIMED,
    "sweep.toml": 'base = "scenario.toml"\naxes.seed = [1, 2]\n',
    "tuned.toml": 'base = "scenario.toml"\n[tune]\nseeds = [3]\nlowest = "train_loss"\n'
    "axes.optimizer.learning_rate = [0.01, 0.02]\n",
}
# Files that a page shows: the language of the block, and its index among the blocks of that language.
SHOWN = {
    "clusters": {"mine.toml": ("toml", -1), "steps.csv": ("text", -1)},
    "compare": {"methods.toml": ("toml", 0)},
    "explain": {"sites.toml": ("toml", 0)},
    "scenario": {"ring.toml": ("toml", 0)},
    "timing": {"cost.toml": ("toml", 0)},
    "tutorial": {"ring.toml": ("toml", 0), "graphs.toml": ("toml", 1)},
}

# Pages whose commands must give no notes.
QUIET = {"tutorial", "federated", "timing"}

# Only such commands are run, so that a new one never installs or builds something unasked.
RUNNABLE = re.compile(r"(mpirun .*|for .*; do )?consim |python3 docs/\S+\.py |flock |export [A-Z]+=")
# A sentence that only names a subcommand or an option: --help must know it.
MENTION = re.compile(r"consim ([a-z]+)(?: (-[a-z-]+)(?: [A-Z]+)?)?")


def to_run(name):
    text = PAGES[name]
    for block in blocks(text, "sh") if name in SHELL_BLOCKS else ():
        text = text.replace(f"```sh\n{block}```", "")
    listed = [*ELSEWHERE, *(pattern for patterns in NOT_RUN.values() for pattern in patterns)]
    return [one for one in dict.fromkeys(commands(text)) if not any(fnmatch.fnmatchcase(one, p) for p in listed)]


class Pages(program.ProgramTest):
    def shell(self, command):
        path = f"{self.folder / 'bin'}:{pathlib.Path(sys.executable).parent}:{os.environ['PATH']}"
        done = subprocess.run(
            ["bash", "-e", "-o", "pipefail", "-c", command],
            cwd=self.folder,
            timeout=300,
            env={**os.environ, "PATH": path},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stdout}{done.stderr}")
        self.notes += re.findall(r"(?m)^consim: (?!creat\w+ the folder)(.*)", done.stderr)
        return done.stdout

    def prepare(self, name):
        self.notes = []
        (self.folder / "bin").mkdir()
        (self.folder / "bin/consim").symlink_to(program.PROGRAM)
        for folder in ("scenarios", "docs"):
            if any(f"{folder}/" in command for command in to_run(name)):
                shutil.copytree(TOP / folder, self.folder / folder)
        # Trial runs get one learning rate, and hold out fewer samples than the digits have.
        for sweep in self.folder.glob("scenarios/benchmarks/*.toml"):
            text = re.sub(r"validation_samples = \d+", "validation_samples = 64", sweep.read_text())
            sweep.write_text(re.sub(r"peak = \[.*?\]", "peak = [0.1]", text))
        shown = {file: blocks(PAGES[name], kind)[k] for file, (kind, k) in SHOWN.get(name, {}).items()}
        for file, text in {**FILES, **shown}.items():
            (self.folder / file).write_text(text)
        self.write_translations({"one": "eins", "two": "zwei", "three": "drei", "four": "vier"}, test_every=64)
        self.shell(BEFORE.get(name, ""))

    def try_command(self, command):
        self.assertTrue(RUNNABLE.match(command), command)
        if mention := MENTION.fullmatch(command):
            self.assertIn(mention[2] or mention[1], re.split(r"[\s,]+", self.shell(f"consim {mention[1]} --help")))
            return
        if command.startswith("mpirun") and not ("CONSIM_WITH_MPI" in os.environ and shutil.which("mpirun")):
            self.skipTest("needs libopenmpi-dev and openmpi-bin")
        for pattern, shorter in SHRUNK.items():
            command = re.sub(pattern, shorter, command)
        self.shell(command)

    def try_page(self, name):
        self.prepare(name)
        for command in to_run(name):
            with self.subTest(command):
                self.try_command(command)
        if name not in PYTHON_BLOCKS and blocks(PAGES[name], "python"):
            (self.folder / "page.py").write_text("\n".join(blocks(PAGES[name], "python")))
            self.shell("python3 page.py")
        if name in QUIET:
            self.assertEqual(self.notes, [])


for page in PAGES:
    setattr(Pages, f"test_{page.replace('-', '_')}", lambda self, name=page: self.try_page(name))


class Lists(unittest.TestCase):
    def test_each_command_is_run_or_listed(self):
        unknown = [command for name in PAGES for command in to_run(name) if not RUNNABLE.match(command)]
        self.assertEqual(unknown, [], "no test runs these commands: add them to RUNNABLE, ELSEWHERE or NOT_RUN")

    def test_other_tests_know_all_blocks_that_are_left_to_them(self):
        for language, pages in (("sh", SHELL_BLOCKS), ("python", PYTHON_BLOCKS)):
            for name, (count, *tests) in pages.items():
                self.assertEqual(len(blocks(PAGES[name], language)), count, f"do {tests} run all of {name}.md?")
                for test in tests:
                    self.assertIn(f"{name}.md", (TOP / test).read_text())
        self.assertEqual([test for test in ELSEWHERE.values() if not (TOP / test).exists()], [])

    def test_the_verbs_of_dev_exist(self):
        for verb in re.findall(r"\./dev ([\w-]+)", "".join(PAGES.values())):
            self.assertIn(f"\n  {verb}) ", (TOP / "dev").read_text())

    def test_commands_are_told_from_other_code(self):
        text = (
            "Use `consim list\nlinks` for `a = 1`.\n\n    unknown --flag \\\n      2  # why\n\n    key = 1\n\n"
            "    X ← W X\n\n```sh\nA=1 b\n```\n\n```text\nno command\n```\n\n    $ ./c\n    its output\n"
        )
        self.assertEqual(list(commands(text)), ["consim list links", "unknown --flag 2", "A=1 b", "./c"])


class Readme(unittest.TestCase):
    def test_it_counts_the_algorithms(self):
        self.assertIn(f"[{len(re.findall('(?m)^## `', FORMULAS))} algorithms]", PAGES["README"])


class Benchmarks(unittest.TestCase):
    def test_the_captions_are_a_file_that_is_fetched(self):
        name = re.search(r"CAPTIONS=\S+/multi30k/(\S+)", PAGES["benchmarks"])[1]
        self.assertIn(f'{{"{name}", ', (TOP / "models/datasets/multi30k.cpp").read_text())


class Explain(unittest.TestCase):
    def test_the_page_shows_its_scenario_file(self):
        self.assertEqual((TOP / "docs/sites.toml").read_text(encoding="utf-8"), blocks(PAGES["explain"], "toml")[0])


class Generated(unittest.TestCase):
    def test_the_pages_are_up_to_date(self):
        for page, text in runpy.run_path(str(TOP / "docs/generate.py"))["pages"]():
            self.assertTrue(page.read_text(encoding="utf-8") == text, f"{page.name}: run python3 docs/generate.py")

    def test_the_api_reference_has_every_public_name(self):
        exported = re.search(r"(?s)__all__ = \[(.*?)\]", (TOP / "python/consim/__init__.py").read_text())[1]
        headings = re.findall(r"(?m)^### (?:class )?consim\.(\w+)$", API)
        self.assertCountEqual([*headings, "__version__"], re.findall(r"\w+", exported))

    def test_each_algorithm_has_a_section(self):
        kinds = re.findall(r'"(\w+)"', re.search(r'\| `kind` \| ("dsgd".*?) \|', PAGES["scenario"])[1])
        self.assertEqual(set(re.findall(r"(?m)^## `(\w+)`", FORMULAS)), set(kinds) - {"library", "given"})


if __name__ == "__main__":
    unittest.main()
