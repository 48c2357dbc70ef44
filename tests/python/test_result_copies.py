"""A result stays readable through copies, pickles and forks, and its temporary files go when nobody needs them."""

import concurrent.futures
import contextlib
import copy
import gc
import multiprocessing
import multiprocessing.reduction
import os
import pathlib
import pickle
import tempfile
import unittest
import unittest.mock

import torch

import consim

RING = {"topology": {"family": "ring", "nodes": 4}, "workload": {"dataset": "quadratic"}, "run": {"steps": 12}}
FORK = multiprocessing.get_context("fork")
_kept = []


def pickled(value):
    return pickle.loads(pickle.dumps(value))


def losses(result):
    return result.steps.train_loss.tolist()


def run_and_keep(seed):
    _kept.append(consim.run(RING, set={"seed": seed}))
    return _kept[-1]


class Copies(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.chdir(self.folder))
        self.enterContext(unittest.mock.patch.object(tempfile, "tempdir", str(self.folder)))

    def temporary_folders(self):
        gc.collect()
        return len(list(self.folder.glob("consim-*")))

    def test_a_copy_outlives_a_temporary_result(self):
        for duplicate in (copy.copy, copy.deepcopy, pickled):
            with self.subTest(duplicate.__name__):
                result = consim.run(RING)
                expected, other = losses(result), duplicate(result)
                del result
                self.assertEqual(self.temporary_folders(), 1)
                self.assertEqual((losses(other), other.summary["output"]), (expected, str(other.path)))
                del other
                self.assertEqual(self.temporary_folders(), 0)

    def test_a_pickled_result_can_be_extended_and_pickled_again(self):
        short = pickled(consim.run(RING, set={"output.extendable": True}))
        longer = pickled(consim.run(short, set={"run.steps": 20}, resume=True))
        del short
        self.assertEqual(self.temporary_folders(), 1)
        self.assertEqual(losses(longer)[-1], losses(consim.run(RING, set={"run.steps": 20}))[-1])

    def test_the_pickle_of_a_stored_result_names_its_file(self):
        result = consim.run(RING, output="a.h5")
        data = pickle.dumps(result)
        os.chdir("/")
        self.assertEqual((pickle.loads(data).path, losses(pickle.loads(data))), (pathlib.Path("a.h5"), losses(result)))
        self.assertNotIn(b"\x89HDF", data)

    def test_a_pickle_without_the_private_attributes_loads(self):
        path = consim.run(RING, output="a.h5").path
        former = consim.Result.__new__(consim.Result)
        former.__setstate__({"path": path, "summary": {}, "_template": None, "_origin": None})
        self.assertEqual(former.status, "complete")

    def test_objects_that_hold_results_can_be_copied(self):
        study = consim.study(RING, fractions=[0.5], seeds=2, output_dir="study")
        failure = consim.LaunchError("a rank failed")
        failure.result = consim.run(RING)
        expected, copies = losses(failure.result), [pickled((study, failure)), copy.deepcopy((study, failure))]
        del failure
        os.chdir("/")
        for other_study, other_failure in copies:
            self.assertEqual(repr(other_study), repr(study))
            self.assertTrue(other_study.runs.table("train_loss").equals(study.runs.table("train_loss")))
            self.assertEqual(losses(other_failure.result), expected)

    def test_a_pool_returns_results_and_its_workers_leave_no_files(self):
        with concurrent.futures.ProcessPoolExecutor(1, FORK) as pool:
            returned = list(pool.map(run_and_keep, [1, 2]))
        self.assertEqual(self.temporary_folders(), 2)
        self.assertEqual(list(map(losses, returned)), [losses(consim.run(RING, set={"seed": s})) for s in (1, 2)])

    def test_frozen_weights_are_sent_by_value_and_once(self):
        model = torch.nn.Sequential(torch.nn.Linear(300, 300).requires_grad_(False), torch.nn.Linear(300, 1))
        data = torch.ones(8, 300), torch.ones(8, 1)
        training = {"model": model, "loss": torch.nn.functional.mse_loss, "train": data, "test": data, "threads": 1}
        scenario = {**RING, "workload": {"batch_size": 2}, "run": {"steps": 1}}
        results = [consim.run(scenario, **training, output=name) for name in ("a.h5", "b.h5")]
        sent = multiprocessing.reduction.ForkingPickler.dumps(results)
        self.assertEqual(len(sent) // (300 * 300 * 4), 1)  # in shared memory, they would take no room
        torch.testing.assert_close(pickle.loads(sent)[1].state_dict(), results[1].state_dict(), rtol=0, atol=0)

    def test_a_fork_that_drops_a_result_leaves_the_file(self):
        held = [consim.run(RING)]
        (child := FORK.Process(target=held.clear)).start()
        child.join()
        self.assertEqual(held[0].status, "complete")


if __name__ == "__main__":
    unittest.main()
