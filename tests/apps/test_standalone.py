"""Reading a result needs no other file and runs no code, and the result carries its notes."""

import json
import os
import shutil
import subprocess
import sys
import unittest
from unittest import mock

import h5py
import numpy
import project
from program import FROM_PIP, SCENARIOS, ProgramTest, consim

MODEL = "import sys, torch; torch.jit.script(torch.nn.Linear(16, 2)).save(sys.argv[1])"
SCRIPT = "import os, torch; open(os.environ['CONSIM_MARK'], 'w'); torch.distributed.init_process_group('gloo')"


class Standalone(ProgramTest):
    def setUp(self):
        super().setUp()
        self.home, self.mark = project.create(self, self.folder / "home"), self.folder / "mark"
        self.enterContext(mock.patch.dict(os.environ, CONSIM_MARK=str(self.mark)))

    def make(self, name, *keys):
        settings = [word for key in (f"name={name}", *keys) for word in ("--set", key)]
        self.run_ok("run", self.home / "s.toml", *settings, "-o", self.home / f"out/{name}.h5")
        return self.home / f"out/{name}.h5"

    def make_trained(self):
        x, y = numpy.eye(16, dtype="float32"), numpy.arange(16) % 2
        numpy.savez(self.home / "in/d.npz", x_train=x, y_train=y, x_test=x, y_test=y)
        numpy.save(self.home / "in/p.npy", numpy.arange(16) % 4)
        data = 'workload={dataset="arrays",file="in/d.npz",model="mlp",batch_size=2}'
        self.make("start", data).rename(self.home / "in/start.h5")
        self.make("arrays", data, 'workload.partition={kind="file",file="in/p.npy"}', "workload.start_from=in/start.h5")
        if FROM_PIP:
            cluster, script = self.home / "in/cluster.toml", self.home / "in/train.py"
            cluster.write_text("topology.nodes = 2\n")
            script.write_text(SCRIPT)
            self.run_ok("launch", cluster, "-o", self.home / "out/script.h5", script)
        else:  # a current PyTorch has no TorchScript
            subprocess.run([sys.executable, "-c", MODEL, self.home / "in/m.pt"], check=True)
            self.make("module", data, 'workload.model={name="torchscript",file="in/m.pt"}')

    def read_all(self, out):
        """Runs every reading command, and returns what they print and write."""
        made = self.folder / "made"
        made.mkdir()
        commands = [
            ["table", out, "--value", "simulated_seconds"],
            ["plot", out, "--value", "train_loss", "-o", made / "all.svg"],
            ["export", out, "--csv", made / "csv"],
            ["export", out, "--hdf5", made / "all.h5"],
            ["export", out, "--tensorboard", made / "board"],
        ]
        for path in sorted(out.glob("*.h5")):
            commands += [["info", path], ["diff", out / "graph.h5", path], ["watch", path], ["repair", path]]
            commands += [["report", path, "-o", made / f"{path.stem}.html"]]
            if path.stem != "script":
                commands += [["trace", path, "-o", made / f"{path.stem}.json"]]
                commands += [["export", path, "--model", made / f"{path.stem}.npz"]]
        printed = [self.run_ok(*words) for words in commands]
        self.assertEqual([one.stderr for one in printed if "left out:" in one.stderr], [])
        return {tuple(words[:2]): one.stdout for words, one in zip(commands, printed)}, made

    def test_every_reading_command_works_without_the_inputs_and_runs_no_code(self):
        for kind, key in project.KINDS.items():
            self.make(kind, key)
        shutil.copy(next((SCENARIOS.parent / "sim/cluster/profiles").rglob("v100*.toml")), self.home / "in/gpu.toml")
        self.make("profile", "cluster.device=in/gpu.toml")
        if "CONSIM_WITH_TORCH" in os.environ:
            self.make_trained()
        self.mark.unlink()  # running has left the mark
        for path in (self.home / "in").iterdir():
            if path.suffix not in (".so", ".py"):
                path.unlink()
        out = (self.home / "out").rename(self.folder / "elsewhere")
        printed, made = self.read_all(out)
        self.assertIn("only the keys are checked", self.run_ok("validate", out / "library.h5").stderr)
        self.assertFalse(self.mark.exists())
        for kind in project.KINDS:
            self.assertIn(kind, printed["table", out])
            self.assertIn("20 of 20 on 4 nodes", printed["info", out / f"{kind}.h5"])
        self.assertIn("4 nodes, 5 edges", (made / "graph.html").read_text())
        self.assertIn("4 nodes, 4 directed edges", (made / "directed.html").read_text())
        self.assertIn("spectral gap 0.5,", (made / "mixing.html").read_text())  # eigenvalues (1 + cos(πk/2)) / 2
        self.assertIn("needs its files", (made / "phase.html").read_text())
        shutil.rmtree(self.home)
        self.assertIn("arrows.dot", self.run_ok("table", out, "--rows", "topology.file").stdout)  # an alias
        self.assertIn("3.0", self.run_ok("table", out, "--rows", "algorithm.settings.label").stdout)

    def test_running_a_stored_library_says_so_before_loading_it(self):
        result = self.make("library", project.KINDS["library"])
        for words in (["run", "--quiet", "--resume"], ["run", "-o", self.folder / "again.h5"], ["estimate"]):
            lines = self.run_ok(*words, result).stderr.splitlines()
            self.assertIn(f"runs code: the library {self.home}/in/rule.so", lines[0])
            self.assertEqual(lines[1], "the library is loaded")

    def test_a_library_of_another_version_is_rejected(self):
        library = os.environ["CONSIM_OUTDATED_LIBRARY"]
        self.refused("list", "algorithms", library, says=["was built for consim 0.1.0", "rebuild it"])

    def test_a_comparison_with_a_stored_run_loads_none_of_its_libraries(self):
        result = self.make("library", project.KINDS["library"])
        self.mark.unlink()
        self.refused("run", self.home / "s.toml", "-o", result, "--resume", says=["algorithm.kind"])
        control = f'algorithm.control={{kind="fraction_of_max",fraction=0.5,reference="{result}"}}'
        self.refused("validate", self.home / "s.toml", "--set", control, says=["algorithm.kind"])
        self.assertFalse(self.mark.exists())

    def test_data_in_other_files_is_rejected(self):
        result, other = self.make("plain"), self.home / "in/free-1.h5"
        with h5py.File(result, "r+") as file:
            del file["work/flops"]
            file["work/flops"] = h5py.ExternalLink(other, "work/flops")
        self.refused("info", result, says=["/work/flops is a link"])
        with h5py.File(result, "r+") as file:
            del file["work/flops"]
            file.create_dataset("work/flops", (2,), "f8", external=[(other, 0, 16)])
        self.refused("info", result, says=["stored in a way"])

    def test_a_stored_scenario_may_be_larger_than_a_scenario_file(self):
        outages = ",".join(f'{{node={i % 4},from="{100 + i}s",to="{101 + i}s"}}' for i in range(25000))
        (self.home / "s.toml").write_text(project.BASE + f'cluster.outages={{kind="scheduled",list=[{outages}]}}')
        (self.home / "sweep.toml").write_text('base = "s.toml"\naxes.seed = [1]\n')
        self.run_ok("batch", self.home / "sweep.toml", "-o", self.home / "out")
        with h5py.File(self.home / "out/seed=1.h5") as file:
            self.assertGreater(len(file["scenario"][()]), 1 << 20)
        self.assertIn("(1)", self.run_ok("table", self.home / "out").stdout)

    def test_a_name_with_commas_stays_whole(self):
        names = ["ring, tuned", "ring,plain", "big, lr=0.1", "torus"]
        for name in names:
            self.make(name)
        rows = self.run_ok("table", self.home / "out").stdout.splitlines()[1:]
        self.assertCountEqual([row.split("  ")[0] for row in rows], names)

    def test_info_batch_and_report_show_the_notes_of_a_run(self):
        (self.home / "in/ping.csv").write_text("RTT (ms),a,b\na,1,80\nb,,1\n")
        (self.home / "sweep.toml").write_text('base = "s.toml"\naxes.seed = [1, 2]\n')
        result = self.home / "one.h5"
        words = ["run", self.home / "s.toml", "--set", project.REGIONS, "-o", result]
        lines = self.run_ok(*words).stderr.splitlines()
        notes = [line.removeprefix("consim: ") for line in lines if line.startswith("consim: ")]
        self.assertGreaterEqual(len(notes), 2)
        self.run_ok(*words, "--overwrite", "--quiet", "--until", 0.5)
        self.run_ok(*words, "--resume")
        self.assertEqual(json.loads(self.run_ok("info", result, "--json").stdout)["notes"], notes)
        batch = ["batch", self.home / "sweep.toml", "--set", project.REGIONS, "-o", self.home / "out"]
        for text in (self.run_ok("info", result).stdout, consim(*batch).stderr, consim(*batch).stderr):
            self.assertEqual([text.count(note) for note in notes], [1] * len(notes))
        self.run_ok("report", self.home / "out", "-o", self.home / "r.html")
        self.assertEqual((self.home / "r.html").read_text().count("opposite direction"), 1)


if __name__ == "__main__":
    unittest.main()
