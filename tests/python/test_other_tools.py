"""The examples of docs/with-other-tools.md and docs/language-models.md run, and the tools get what consim recorded."""

import functools
import importlib.util
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from unittest import mock

import numpy
import torch

import consim

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"
PAGE = (DOCS / "with-other-tools.md").read_text(encoding="utf-8")
PAGES = [PAGE, *((DOCS / name).read_text(encoding="utf-8") for name in ("language-models.md", "tutorial-python.md"))]
SECTIONS = {part.partition("\n")[0]: part for page in PAGES for part in page.split("\n## ")}
SECTIONS["Hugging Face"] = SECTIONS["Fine-tune a Hugging Face model"]
# For job scripts without Slurm.
STAND_INS = {"srun": 'while [ "${1#--}" != "$1" ]; do shift; done; exec "$@"', "scontrol": 'echo "$@" > requeued'}


def blocks(title, kind="python"):
    return re.findall(rf"^```{kind}\n(.*?)^```$", SECTIONS[title], re.DOTALL | re.MULTILINE)


def needs(*packages):
    missing = [name for name in packages if importlib.util.find_spec(name) is None]
    return unittest.skipIf(missing, f"not installed: {', '.join(missing)}")


class OtherTools(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(folder.name)
        tutorial = "".join(blocks("1. Define a model and data") + blocks("2. Describe the cluster and train"))
        pathlib.Path("task.py").write_text(tutorial[: tutorial.index("result = ")], encoding="utf-8")
        # The blocks that begin with a file's name are these files.
        for name, text in re.findall(r"^```\w+\n# (\w+\.\w+)\n(.*?)^```$", PAGE, re.DOTALL | re.MULTILINE):
            pathlib.Path(name).write_text(text, encoding="utf-8")
        path = os.pathsep.join([folder.name, os.environ.get("PYTHONPATH", "")])
        for patch in (
            mock.patch.object(sys, "path", [folder.name, *sys.path]),
            mock.patch.dict(os.environ, PYTHONPATH=path),
        ):
            patch.start()
            self.addCleanup(patch.stop)
        self.addCleanup(sys.modules.pop, "task", None)

    def run_blocks(self, title):
        names = {}
        for code in blocks(title):
            if not code.startswith("# "):
                exec(code, names)
        return names

    @needs("wandb")
    def test_wandb_stores_the_evaluations(self):
        import wandb

        self.addCleanup(wandb.teardown)
        with mock.patch.dict(os.environ, WANDB_ERROR_REPORTING="false", WANDB_SILENT="true"):
            result = self.run_blocks("Weights & Biases")["result"]
        (file,) = pathlib.Path("wandb").glob("offline-run-*/run-*.wandb")
        stored = file.read_bytes()
        self.assertIn(b"learning_rate", stored)
        for loss in result.evaluations.test_loss:
            self.assertIn(repr(loss).encode(), stored)

    @needs("tensorboard")
    def test_tensorboard_reads_the_evaluations(self):
        from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

        evaluations = self.run_blocks("TensorBoard")["result"].evaluations
        events = EventAccumulator(f"boards/{pathlib.Path.cwd().name}/ring").Reload()
        for name in ("test_accuracy", "test_loss", "bytes_sent"):
            found = events.Scalars(f"evaluations/{name}")
            self.assertEqual([event.step for event in found], list(evaluations.step))
            self.assertEqual([event.wall_time for event in found], list(evaluations.simulated_time))
            self.assertEqual([event.value for event in found], list(evaluations[name].astype(numpy.float32)))

    @needs("hydra")
    def test_hydra_makes_a_run_of_every_combination(self):
        (command,) = blocks("Hydra", "sh")
        subprocess.run(command.replace("python3", sys.executable), shell=True, check=True, stdout=subprocess.DEVNULL)
        self.run_blocks("Hydra")
        table = consim.table(sorted(pathlib.Path("multirun").rglob("*.h5")))
        found = zip(table["topology.nodes"], table["optimizer.learning_rate.peak"])
        self.assertEqual(sorted(found), [(4, 0.1), (4, 0.2), (16, 0.1), (16, 0.2)])
        self.assertGreater(table.test_accuracy.min(), 0.9)

    @needs("submitit")
    def test_submitit_makes_each_run_in_a_job(self):
        import submitit

        here = functools.partial(submitit.AutoExecutor, cluster="local")
        with mock.patch("submitit.AutoExecutor", here):
            sweep = self.run_blocks("submitit")["sweep"]
        self.assertEqual((len(sweep.results), sweep.failures), (4, {}))
        self.assertEqual(len(list(pathlib.Path("jobs").glob("*_result.pkl"))), 4)

    def test_a_job_that_is_stopped_goes_on(self):
        for name, code in {**STAND_INS, "python3": f'exec {sys.executable} "$@"'}.items():
            pathlib.Path(name).write_text(f"#!/bin/sh\n{code}\n", encoding="utf-8")
            pathlib.Path(name).chmod(0o755)
        (script,) = re.findall(r"(?s)```sh\n(#!/bin/bash.*?)```", (DOCS / "sweeps.md").read_text(encoding="utf-8"))
        script = re.sub(r"consim batch .*", "python3 long.py", script)
        task = pathlib.Path("task.py")
        task.write_text(task.read_text(encoding="utf-8").replace('"epochs": 5', '"epochs": 100'), encoding="utf-8")
        here = {**os.environ, "PATH": f"{os.getcwd()}:{os.environ['PATH']}", "SLURM_CPUS_PER_TASK": "1"}
        job = subprocess.Popen(["bash", "-c", script], env={**here, "SLURM_JOB_ID": "7"})
        while not pathlib.Path("long.h5").exists():
            self.assertIsNone(job.poll())
            time.sleep(0.01)
        (program,) = pathlib.Path(f"/proc/{job.pid}/task/{job.pid}/children").read_text().split()
        os.kill(int(program), signal.SIGTERM)
        job.wait()
        self.assertEqual(pathlib.Path("requeued").read_text(encoding="utf-8"), "requeue 7\n")
        self.assertEqual(consim.open_result("long.h5").status, "interrupted")
        pathlib.Path("requeued").unlink()
        subprocess.run(["bash", "-c", script], env=here, check=True)
        self.assertEqual(consim.open_result("long.h5").status, "complete")
        self.assertFalse(pathlib.Path("requeued").exists())

    def test_a_task_of_an_array_requeues_only_itself(self):
        """Slurm's job_requeue2 takes a plain ID for the whole array if it is the array's, as that of one task is."""
        for name, code in {**STAND_INS, "srun": "exit 143"}.items():
            pathlib.Path(name).write_text(f"#!/bin/sh\n{code}\n", encoding="utf-8")
            pathlib.Path(name).chmod(0o755)
        (script,) = re.findall(r"(?s)```sh\n(#!/bin/bash.*?)```", (DOCS / "sweeps.md").read_text(encoding="utf-8"))
        for job, task in (("70", "4"), ("71", "0")):
            slurm = {"SLURM_JOB_ID": job, "SLURM_ARRAY_JOB_ID": "70", "SLURM_ARRAY_TASK_ID": task}
            subprocess.run(["bash", "-c", script], env={"PATH": f"{os.getcwd()}:{os.defpath}", **slurm}, check=True)
            self.assertEqual(pathlib.Path("requeued").read_text(encoding="utf-8"), f"requeue 70_{task}\n")

    @needs("transformers", "peft")
    def test_transformers_are_fine_tuned_with_and_without_lora(self):
        from peft import get_peft_model
        from transformers import DistilBertConfig, DistilBertForSequenceClassification

        os.environ["TOKENIZERS_PARALLELISM"] = "false"  # else it warns of each process
        small_model_in_place_of("distilbert/distilbert-base-uncased")
        names = self.run_blocks("Hugging Face")
        full, lora, model = names["full"], names["lora"], names["model"].eval()
        # The mean model, as transformers itself evaluates it.
        with torch.no_grad():
            again = model(**names["data"]["collate_fn"](names["samples"][:100]))
        # Sums of float32 numbers in another order.
        self.assertAlmostEqual(float(again.loss), full.evaluations.test_loss.iloc[-1], places=5)

        def bytes_a_step(model):
            """Of a node on a ring, which sends its parameters to two neighbours."""
            return 2 * 4 * sum(p.numel() for p in model.parameters() if p.requires_grad)

        for result, own in ((full, model), (lora, names["adapted"])):
            last = result.evaluations.iloc[-1]
            self.assertEqual(last.bytes_sent, 8 * last.step * bytes_a_step(own))
        distilbert = DistilBertForSequenceClassification(DistilBertConfig())  # as large as the one of the page
        whole = bytes_a_step(distilbert)
        part = bytes_a_step(get_peft_model(distilbert, names["config"]))
        stated = re.search(r"sends (\S+) MB .* instead of (\d+) MB, or (\d+) times less", SECTIONS["Hugging Face"])
        self.assertEqual(stated.groups(), (f"{part / 1e6:.1f}", f"{whole / 1e6:.0f}", f"{whole / part:.0f}"))


def small_model_in_place_of(name):
    """transformers prefers a folder of this name to the model hub. Also writes the reviews."""
    from transformers import DistilBertConfig, DistilBertForSequenceClassification, DistilBertTokenizerFast

    words = ["the", "film", "meal", "book", "was", "really", "good", "great", "bad", "dull"]
    reviews = [f"the {thing} was {more}{how}" for thing in words[1:4] for more in ("", "really ") for how in words[6:]]
    rows = [f"{review},{int(review.endswith(('good', 'great')))}" for review in reviews]
    pathlib.Path("reviews.csv").write_text("\n".join(["text,label", *rows * 8]), encoding="utf-8")
    vocabulary = pathlib.Path("vocabulary.txt")
    vocabulary.write_text("\n".join(["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]", *words]), encoding="utf-8")
    DistilBertTokenizerFast(vocab_file=str(vocabulary), model_max_length=16).save_pretrained(name)
    config = DistilBertConfig(vocab_size=15, max_position_embeddings=16, n_layers=1, n_heads=2, dim=16, hidden_dim=32)
    DistilBertForSequenceClassification(config).save_pretrained(name)


if __name__ == "__main__":
    unittest.main()
