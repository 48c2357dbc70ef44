"""`consim launch` as a command: against torchrun, in sweeps, when it is stopped, and in its tutorial."""

import contextlib
import gzip
import json
import os
import pathlib
import re
import select
import shlex
import signal
import subprocess
import sys
import tempfile
import unittest

import torch
from environment import CAN_LAUNCH, launches
from launching import PROGRAMS
from numpy.testing import assert_allclose

import consim

CONSIM = [sys.executable, "-m", "consim"]

# Runs several programs in one job, since starting torchrun takes longer than they do.
SEVERAL = """
import os, runpy, sys
import torch.distributed as dist
dist.init_process_group("gloo")
dist.init_process_group = dist.destroy_process_group = lambda *args: None
folder, *programs = sys.argv[1:]
for words in programs:
    sys.argv = words.split()
    runpy.run_path(os.path.join(folder, sys.argv[0]))
dist.barrier()
dist.distributed_c10d.destroy_process_group()
"""

ENDLESS = """
import os, subprocess, time, torch.distributed as dist, consim
dist.init_process_group("gloo")
dist.barrier()
try:
    print(os.getpid(), subprocess.Popen(["sleep", "600"]).pid)
    while True:
        time.sleep(1)
except KeyboardInterrupt:
    open("saved", "w")
"""

SPAWNING = """
import gzip, torch
torch.manual_seed(5)
torch.library.define("mine::defined_once", "(Tensor x) -> Tensor")
def main(rank):
    global file
    torch.distributed.init_process_group(rank=rank, world_size=4)
    print(torch.initial_seed(), file=(file := gzip.open(f"{rank}.gz", "wt")))
if __name__ == "__main__":
    torch.manual_seed(6)
    torch.multiprocessing.spawn(main, nprocs=4)
"""


class Command(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        pathlib.Path("cluster.toml").write_text("topology.nodes = 4\n")

    def output(self, *words, code=0):
        done = subprocess.run(words, capture_output=True, text=True, timeout=300)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.notes = re.findall(r"(?m)^consim: (?!creat\w+ the folder).*", done.stderr)
        return done.stderr if code else done.stdout

    @launches
    def test_programs_give_the_checksums_of_torchrun(self):
        pathlib.Path("several.py").write_text(SEVERAL)
        variants = [f"ddp.py {name}" for name in ("plain", "powersgd", "localsgd", "zero")]
        words = ["several.py", PROGRAMS, "ring_gossip.py", "diloco_groups.py", "fsdp2.py", *variants]
        torchrun = ["torch.distributed.run", "--local-addr=127.0.0.1", "--nproc-per-node=4"]
        torchrun += ["--rdzv-backend=c10d", "--rdzv-endpoint=127.0.0.1:0"]  # --standalone needs the name localhost
        real, simulated = (
            [float(one) for one in re.findall(r"checksum (\S+)", self.output(sys.executable, "-m", *launcher, *words))]
            for launcher in (torchrun, ["consim", "launch", "cluster.toml"])
        )
        self.assertEqual(len(real), 7)
        if torch.__version__.startswith("2.8."):  # its FSDP2 differs with real gloo (docs/launch-reference.md)
            del real[2], simulated[2]
        assert_allclose(simulated, real, rtol=1e-6)  # gloo sums in another order

    @launches
    def test_an_asynchronous_program_is_reproducible(self):
        with self.assertWarnsRegex(UserWarning, "different numbers of steps"):
            first, second = (consim.launch(PROGRAMS / "async_server.py", "cluster.toml") for _ in range(2))
        self.assertEqual(list(first.table("nodes").steps), [0, 12, 24, 36])
        self.assertEqual(first.summary["trajectory_hash"], second.summary["trajectory_hash"])

    @launches
    def test_arguments_reach_the_script_and_open_files_are_flushed(self):
        lines = ["import json, sys, torch.distributed as dist", "dist.init_process_group()"]
        lines += ["file = open(f'{dist.get_rank()}.json', 'w')", "json.dump(sys.argv[1:], file)"]
        pathlib.Path("echo.py").write_text("\n".join(lines))
        words = ["--set", "x", "--help", "", "[a,b]", 'ü "\\\n', "--", "-o"]
        options = "script.options={a=true, b=false, lr=3e-4}"
        self.output(*CONSIM, "launch", "--set", options, "cluster.toml", "-m", "echo", *words)
        self.assertEqual(json.loads(pathlib.Path("3.json").read_text()), [*words, "--a", "--lr=0.0003"])

    @launches
    def test_a_stopped_launcher_leaves_a_result_and_nothing_else(self):
        pathlib.Path("endless.py").write_text(ENDLESS)
        os.mkdir("temporary")
        words = [*CONSIM, "launch", "cluster.toml", "--overwrite", "endless.py"]
        for number, status in ((signal.SIGTERM, "interrupted"), (signal.SIGKILL, "killed")):
            with subprocess.Popen(words, stdout=subprocess.PIPE, env={**os.environ, "TMPDIR": "temporary"}) as launcher:
                processes = [os.pidfd_open(int(pid)) for _ in range(4) for pid in launcher.stdout.readline().split()]
                launcher.send_signal(number)
                launcher.communicate(timeout=60)
            self.assertEqual([len(select.select([one], [], [], 60)[0]) for one in processes], [1] * 8)
            self.assertEqual(list(pathlib.Path("temporary").glob("consim*")), [])
            self.assertEqual(consim.open_result("cluster.h5").status, status)
            self.assertTrue(os.path.exists("saved"))

    @launches
    def test_spawned_ranks_have_the_seed_that_importing_the_script_sets(self):
        pathlib.Path("spawning.py").write_text(SPAWNING)
        consim.launch("spawning.py", "cluster.toml")
        self.assertEqual(gzip.decompress(pathlib.Path("2.gz").read_bytes()), b"5\n")

    @launches
    def test_the_tutorial(self):
        page = (pathlib.Path(__file__).parents[2] / "docs/tutorial-launch.md").read_text()
        files = re.findall(r"(?s)```(?:python|toml)\n(.*?)```", page)
        for name, text in zip(["train.py", "cluster.toml", "periods.toml"], files, strict=True):
            pathlib.Path(name).write_text(text)
        printed = []
        for line in re.findall(r"(?m)^consim (.*)", page):
            printed.append(self.output(*CONSIM, *shlex.split(line)))
            self.assertEqual(self.notes, [], line)
        self.assertIn("2.31 s per step", printed[0])
        self.assertIn("0.34 s per step", pathlib.Path("periods/period=10.log").read_text())
        table = consim.sweep("periods.toml", output_dir="periods").table("simulated_seconds", "test_accuracy")
        # Latency dominates. TCP's slow start adds up to seven round trips of 0.22 s.
        assert_allclose(table.simulated_seconds - 0.22 * 3.5, [6 + 60 * 2.2, 6 + 6 * 2.2], atol=0.22 * 3.5)
        self.assertAlmostEqual(*table.test_accuracy, delta=0.02)
        for words in ("info regions.h5", "trace regions.h5 -o trace.json", "plot periods -o accuracy.svg"):
            self.output(os.environ["CONSIM_PROGRAM"], *words.split())
        pathlib.Path("train.py").write_text("")
        self.assertIn("script.path", self.output(*CONSIM, "batch", "periods.toml", "-o", "periods", code=2))

    @launches
    def test_flags_of_torchrun_work_or_say_what_replaces_them(self):
        lines = ["import os, torch.distributed as dist", "dist.init_process_group()"]
        lines += ["print(*map(os.getenv, ['RANK', 'GROUP_RANK', 'LOCAL_RANK']), file=open(os.environ['RANK'], 'w'))"]
        pathlib.Path("layout.py").write_text("\n".join(lines))
        flags = ["--standalone", "--nnodes", "3", "--nproc_per_node=2"]
        self.output(*CONSIM, "launch", *flags, "cluster.toml", "layout.py")
        self.assertEqual(pathlib.Path("5").read_text(), "5 2 1\n")
        wrong = {"starts and connects": "--master-port 1", "divisor of": "--set script.ranks_per_server=3"}
        for cause, words in wrong.items():
            self.assertIn(cause, self.output(*CONSIM, "launch", *words.split(), "cluster.toml", "layout.py", code=2))

    def test_what_cannot_launch_says_why(self):
        words = ["launch", "cluster.toml", PROGRAMS / "ddp.py"]
        self.assertIn("native build", self.output(os.environ["CONSIM_PROGRAM"], *words, code=2))
        self.assertIn("no such file", self.output(*CONSIM, *words[:2], "absent.py", code=2))
        if not CAN_LAUNCH:
            self.assertIn("needs PyTorch", self.output(*CONSIM, *words, code=2))
        self.assertEqual(os.listdir(), ["cluster.toml"])


if __name__ == "__main__":
    unittest.main()
