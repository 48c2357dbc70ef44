"""Files keep what a user needs, and have no secrets; those for sharing have no private paths either."""

import os
import pathlib
import socket
import subprocess
import sys
import tempfile
import unittest

import h5py
import numpy
import torch
from environment import current

import consim

TOKEN = "made-up-0123456789"
RING = {"topology": {"family": "ring", "nodes": 4}, "run": {"steps": 4}}
SCRIPT = f"""
import sys, torch.distributed as dist
dist.init_process_group("gloo")
assert sum({TOKEN[:7]!r} + {TOKEN[7:]!r} in word for word in sys.argv) == 2, sys.argv
assert "--fail" not in sys.argv, sys.argv
"""


def command(*words):
    return subprocess.run([sys.executable, "-m", "consim", *words], capture_output=True, text=True)


def files_with(text, folder="."):
    files = [one for one in pathlib.Path(folder).rglob("*") if one.is_file()]
    return sorted(str(one) for one in files if text in str(one) or text.encode() in one.read_bytes())


def logged_in(context):
    assert context.params["hub_token"].startswith(TOKEN)
    return torch.nn.Linear(2, 2)


DATA = torch.ones(128, 2), torch.ones(128, 2)
TASK = {"model": logged_in, "loss": torch.nn.functional.mse_loss, "train": DATA, "test": DATA}


class InFolder(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(folder.name)


class StoredModel(InFolder):
    def test_a_single_run_stores_its_model_and_a_sweep_does_not(self):
        scenario = {**RING, "workload": {"dataset": "quadratic"}}
        explicit = consim.run(scenario, set={"output.models": "averaged"}).state_dict()
        torch.testing.assert_close(consim.run(scenario, output="a.h5").state_dict(), explicit, rtol=0, atol=0)
        (point,) = consim.sweep(scenario, axes={"seed": [1]}, output_dir="sweep").results.values()
        declined = consim.run(scenario, set={"output.models": "none"})
        for result in (point, declined, consim.run("a.h5", set={"run.timing_only": True})):
            self.assertRaisesRegex(ValueError, "has no model", result.state_dict)

    def test_a_run_that_began_without_a_model_resumes_with_the_default(self):
        words = ["run", "quadratic-ring", "--set", "run.evaluate_every_epochs=1", "-o", "a.h5"]
        self.assertEqual(command(*words, "--set", "output.models=none", "--until", "0.5").returncode, 0)
        self.assertEqual(command(*words, "--resume").returncode, 0)
        whole = consim.run("quadratic-ring").state_dict()
        torch.testing.assert_close(consim.open_result("a.h5").state_dict(), whole, rtol=0, atol=0)


class Secrets(InFolder):
    def test_the_name_decides(self):
        secrets = ["token", "HF_TOKEN", "hubToken", "api_key", "apikey", "db_password", "client_secret"]
        secrets += ["HF_TOKEN_READ", "api_keys", "gemini_key"]
        others = ["max_tokens", "tokenizer", "eos_token", "key_dim", "label_key", "password_file", "monkey"]
        params = {name: f"value-of-{name}" for name in secrets + others}
        params["words"] = ["--token", "one", "--api-key=two", "a=1,hf.token=three,b=2", "--use_auth_token", "--lr=3"]
        with self.assertWarns(UserWarning):  # nothing reads them
            text = consim.run({**RING, "workload": {"dataset": "quadratic"}}, params=params).scenario_text()
        self.assertEqual([name for name in params if f'"value-of-{name}"' in text], others)
        hidden = '"<secret>", "--api-key=<secret>", "a=1,hf.token=<secret>,b=2", "--use_auth_token", "--lr=3"'
        self.assertIn(hidden, text)

    def test_a_number_is_a_hyperparameter_unless_it_is_a_password(self):
        scenario = {**RING, "workload": {"dataset": "quadratic"}}
        params = {"d_token": 8, "w_token": [0.5, 2], "password": 1234}
        with self.assertWarnsRegex(Warning, "params"):
            stored = consim.run(scenario, set={"params": params}).scenario_text()
        for line in ("d_token = 8", "w_token = [0.5, 2]", 'password = "<secret>"'):
            self.assertIn(line, stored)

    def test_a_secret_of_params_reaches_the_code_but_no_file(self):
        keys = {"output.extendable": True, "output.tensorboard": "boards"}
        consim.run(RING, set=keys, params={"hub_token": TOKEN}, output="a.h5", **TASK)
        longer, renewed = {**keys, "run.steps": 6}, {"hub_token": TOKEN + "-renewed"}
        consim.run(RING, set=longer, params=renewed, output="a.h5", resume=True, **TASK)
        stored = []
        for params in ({"hub_token": TOKEN}, renewed):
            consim.sweep(RING, axes={"seed": [1]}, params=params, output_dir="sweep", resume=True, **TASK)
            stored.append(pathlib.Path("sweep/seed=1.h5").read_bytes())
        self.assertEqual(*stored)
        self.assertEqual(files_with(TOKEN), [])
        with self.assertRaisesRegex(consim.InputError, "params.hub_token: has a secret"):
            consim.run("a.h5", **TASK)
        with self.assertRaisesRegex(consim.InputError, "same label"):
            consim.sweep(RING, axes={"params.hub_token": ["a", "b"]}, output_dir="axis", **TASK)

    @current
    def test_a_secret_of_a_script_reaches_it_in_a_batch_and_a_rerun_asks_for_it(self):
        pathlib.Path("train.py").write_text(SCRIPT)
        script = f'script = {{ path = "train.py", arguments = ["--hub_token", "{TOKEN}"] }}'
        pathlib.Path("base.toml").write_text(f"topology.nodes = 1\n{script}\n")
        pathlib.Path("sweep.toml").write_text('base = "base.toml"\naxes."script.options.fail" = [false, true]\n')
        done = command("batch", "sweep.toml", "-o", "out", "--set", f"script.options.api-key={TOKEN}")
        self.assertIn("1 complete, 1 failed", done.stdout, done.stderr)
        self.assertEqual(files_with(TOKEN, "out"), ["out/fail=true.log"])  # the script has printed it
        with self.assertRaisesRegex(consim.InputError, "(?s)script.arguments.1: has a secret.*script.options.api-key"):
            consim.run("out/fail=false.h5")


class ReportsAndExports(InFolder):
    def test_they_have_no_secret_path_or_host_of_an_earlier_result(self):
        for name in ("one", "two"):
            os.makedirs(f"my graphs/{name}")
            pathlib.Path(f"my graphs/{name}/edges.txt").write_text("0 1\n1 2\n" + "2 0\n" * (name == "two"))
            topology = {"family": "file", "path": f"my graphs/{name}/edges.txt"}
            consim.run({**RING, "topology": topology, "workload": {"dataset": "quadratic"}}, output=f"out/{name}.h5")
            with h5py.File(f"out/{name}.h5", "r+") as file:
                text = file["scenario"][()] + f'\n[params]\nhub_token = "{TOKEN}-{name}"\n'.encode()
                del file["scenario"]
                file["scenario"] = numpy.bytes_(text)
                self.assertEqual(file.attrs["host"], socket.gethostname().encode())
                file.attrs["host"] = numpy.bytes_("private-host")
        os.mkdir("shared")
        results = os.path.abspath("out")
        consim.report(results, "shared/report.html")
        consim.export(results, csv="shared/csv", hdf5="shared/all.h5", tensorboard="shared/boards")
        self.assertEqual(command("plot", results, "--value", "train_loss", "-o", "shared/loss.svg").returncode, 0)
        for private in (TOKEN, os.path.basename(os.getcwd()), "private-host"):
            self.assertEqual(files_with(private, "shared"), [])
        for name in ("report.html", "all.h5", "loss.svg"):  # the runs can still be told apart
            self.assertIn(f"shared/{name}", files_with("two/edges.txt", "shared"))


if __name__ == "__main__":
    unittest.main()
