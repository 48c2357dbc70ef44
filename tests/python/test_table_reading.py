"""A table reads only the groups that it shows. The oracle is the same table with a value that needs the whole file."""

import shutil

import h5py
import pandas
import torch.nn.functional as F
from test_compare import SCENARIO, TASK
from test_sweeps import InFolder, warned

import consim
from consim import _engine

WHOLE = "simulated_time@1000s"


def step(model, batch):
    logits = model(batch[0])
    return {"loss": F.cross_entropy(logits, batch[1]), "logits": logits, "targets": batch[1], "top": logits.max()}


class Tables(InFolder):
    def test_every_value_is_that_of_the_whole_file(self):
        own = {**TASK, "loss": None, "step": step, "metrics": {"size": lambda outputs, targets: len(targets)}}
        own["callbacks"] = [lambda row: {"twice": 2 * row["test_loss"]}]
        keys = {"run.evaluate_every_steps": 4}
        results = [
            consim.run(SCENARIO, set=keys, **own),
            consim.run(SCENARIO, set=keys | {"seed": 2}, **TASK),
            consim.run(SCENARIO, set={"run.timing_only": True}, **TASK),
        ]
        tables = ("steps", "evaluations", "phases", "nodes")
        texts = {"algorithm", "topology", "control", "device"}
        values = [f"{table}/{column}" for table in tables for column in _engine.columns[table] if column not in texts]
        values += ["test_size", "top:max", "twice", "spectral_gap", "mixing_time", "diameter", "topology.family"]
        values += ["host_seconds", "layers/consensus_distance[weight]", "node_evaluations/distance[max]", "bytes_sent"]
        with warned():
            whole = consim.table(results, *values, WHOLE)
            for value in values:
                with self.subTest(value):
                    pandas.testing.assert_series_equal(consim.table(results, value)[value], whole[value])
            by_gap = [
                consim.table(results[:2], "test_loss", *more, rows="topology.spectral_gap") for more in ([], [WHOLE])
            ]
        pandas.testing.assert_series_equal(*(one.test_loss for one in by_gap))

    def test_damage_matters_only_in_the_tables_that_are_shown(self):
        consim.run(SCENARIO, **TASK, output="whole.h5")
        with h5py.File(shutil.copy("whole.h5", "damaged.h5"), "r+") as file:
            file["steps/train_loss"][3] += 1
        self.assertEqual(len(set(consim.table(["whole.h5", "damaged.h5"], "test_loss").test_loss)), 1)
        with self.assertRaisesRegex(consim.InputError, "row 3 was changed"):
            consim.table(["damaged.h5"], "steps/consensus_distance")
