"""Data in the forms that people have gives the result of plain tensors, or a message that says what to pass."""

import os
import pathlib
import pickle
import tempfile
import unittest

import h5py
import idioms
import numpy
import pandas
import torch
from environment import forks
from reference import Setup, simulate
from torch.utils import data

import consim

CASE = idioms.build()
X, Y = CASE.inputs, CASE.targets
WHOLE = data.TensorDataset(X, Y)
NON_IID = {"workload.partition": {"kind": "dirichlet", "alpha": 1.0}}


def hash_of(train, **options):
    return simulate(CASE, Setup(), train=train, **{"threads": 1, **options}).summary["trajectory_hash"]


class Records(data.Dataset):
    """Reads from a file that it opens at the first sample, or at once."""

    def __init__(self, path, at_once):
        self.path, self.file = path, None
        if at_once:
            self.file = open(path, "rb", buffering=0)

    def __len__(self):
        return len(X)

    def __getitem__(self, index):
        self.file = self.file or open(self.path, "rb", buffering=0)
        self.file.seek(32 * index)
        return numpy.frombuffer(self.file.read(32), numpy.float32).copy(), Y[index]


class Data(unittest.TestCase):
    def test_other_forms_train_as_tensors_do(self):
        class Relabeled(data.Dataset):
            targets = (Y + 1) % 3  # before its transform

            def __len__(self):
                return len(X)

            def __getitem__(self, index):
                return X[index], int(self.targets[index] - 1) % 3

        backwards = pandas.RangeIndex(100, 36, -1)
        forms = {
            "pandas": (pandas.DataFrame(X.numpy(), backwards), pandas.Series(Y.numpy(), backwards)),
            "mixed columns": (pandas.DataFrame(X.numpy()).astype({0: "float64"}), Y.tolist()),
            "reversed arrays": (X.flip(0).numpy()[::-1], Y.numpy().astype("uint8")),
            "lists of tensors": (list(X), list(Y)),
            "list of pairs": list(zip(X, Y)),
            "concatenated": data.Subset(WHOLE, range(20)) + data.Subset(WHOLE, range(20, 64)),
            "DataLoader": data.DataLoader(WHOLE, Setup().batch_size),
            "target_transform": Relabeled(),
        }
        expected = hash_of((X, Y), set=NON_IID)
        for name, train in forms.items():
            with self.subTest(name):
                self.assertEqual(hash_of(train, set=NON_IID), expected)

    def test_one_hot_targets_are_partitioned_by_class(self):
        one_hot = torch.eye(3)[Y]
        found, expected = (simulate(CASE, Setup(), train=(X, y), set=NON_IID).state_dict() for y in (one_hot, Y))
        torch.testing.assert_close(found, expected)

    def test_the_message_says_what_to_pass_instead(self):
        class Stream(data.IterableDataset):
            def __iter__(self):
                return iter(WHOLE)

            def __len__(self):
                return len(X)

        forms = {
            "2 datasets for 4 nodes": data.random_split(WHOLE, [32, 32]),
            "an IterableDataset": Stream(),
            "a dict with the keys image, label; expected a pair": [{"image": x, "label": y} for x, y in WHOLE],
            "a tuple of 3 values": data.TensorDataset(X, X, Y),
            "found 3 arrays": (X, X, Y),
            "found DataFrame; expected a pair": pandas.DataFrame(X.numpy()),
            "its targets, of type Series, aren't an array of numbers": (X, pandas.Series(["cat"] * 64)),
            "its inputs, of type dict": ({"input_ids": X}, Y),
            "padded to the same shape": [(x[: 1 + i % 7], y) for i, (x, y) in enumerate(WHOLE)],
            "has no samples": (X[:0], Y[:0]),
        }
        for text, train in forms.items():
            with self.subTest(text), self.assertRaisesRegex(consim.InputError, f"^train: .*{text}"):
                hash_of(train)

    @forks
    def test_worker_processes_do_not_share_a_position_in_a_file(self):
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder, "records")
            X.numpy().tofile(path)
            for at_once in (False, True):
                records = Records(path, at_once)
                self.assertEqual(hash_of(records, threads=None, processes=2), hash_of((X, Y)))
            records.file.seek(0)
            run = simulate(CASE, Setup(), train=records, processes=1)
            # The workers' reads would have moved the position. The last one here is of the step that is counted.
            position = records.file.tell()
            simulate(CASE, Setup(steps=5), train=records, processes=1)
            self.assertEqual((run.status, records.file.tell()), ("complete", position))
            records.file.close()

    @forks
    def test_a_dataset_that_opens_its_file_late_stays_picklable(self):
        with tempfile.TemporaryDirectory() as folder:
            dataset = Rows(os.path.join(folder, "rows.h5"))
            with h5py.File(dataset.path, "w") as file:
                file["x"] = X.numpy()
            self.assertEqual(hash_of(dataset, threads=None, processes=2), hash_of((X, Y)))
            pickle.dumps(dataset)

    def test_a_datasets_own_generator_follows_the_seed(self):
        class Noisy(data.Dataset):
            def __init__(self, is_kept):
                self.generator = numpy.random.default_rng() if is_kept else None

            def __len__(self):
                return len(X)

            def __getitem__(self, index):
                return X[index] + (self.generator or numpy.random.default_rng()).normal(), Y[index]

        self.assertEqual(hash_of(Noisy(True)), hash_of(Noisy(True), threads=2))
        self.assertRegex(simulate(CASE, Setup(), train=Noisy(False)).notes[0], "the run isn't reproducible")


class Rows(data.Dataset):
    def __init__(self, path):
        self.path, self.rows = path, None

    def __len__(self):
        return len(X)

    def __getitem__(self, index):
        if self.rows is None:
            self.rows = h5py.File(self.path)["x"]
        return self.rows[index], Y[index]


class Columns(unittest.TestCase):
    def test_the_columns_of_test_data_are_matched_by_name(self):
        frame = pandas.DataFrame(X.numpy()).add_prefix("c")
        self.assertEqual(hash_of((frame, Y), test=(frame.iloc[:, ::-1], Y)), hash_of((X, Y), test=(X, Y)))
        with self.assertRaisesRegex(consim.InputError, r"test: its inputs lack \['c0'\] and also have \['id'\]"):
            hash_of((frame, Y), test=(frame.rename(columns={"c0": "id"}), Y))


if __name__ == "__main__":
    unittest.main()
