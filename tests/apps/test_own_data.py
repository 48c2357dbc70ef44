"""Arrays of NumPy as training data, and data sets that consist of them. One node that takes all samples in each step does
what gradient descent on the whole set does, so the oracle is that loop in PyTorch."""

import re
import unittest
import zipfile

import h5py
import numpy
import program
import scipy.sparse
import torch
from torch import nn
from torch.nn import functional

SAMPLES, TESTS, STEPS, RATE = 40, 15, 4, 0.05
# Relative. Both sides compute with floats, whose rounding is 6e-8, but add samples in different orders; four steps come to
# 2e-7 at most.
ROUNDING = 2e-6
SCENARIO = f"""
schema = 1
[topology]
family = "complete"
nodes = 1
[optimizer]
learning_rate = {RATE}
[run]
steps = {STEPS}
[workload]
batch_size = {SAMPLES}
"""
CLASSES = {"y_train": numpy.arange(SAMPLES) % 5, "y_test": numpy.arange(TESTS) % 5}


def inputs(shape, dtype="float32", seed=1):
    random = numpy.random.default_rng(seed)
    values = random.uniform(0, 256, (SAMPLES + TESTS, *shape)) if dtype == "uint8" else random.normal(0, 3, (SAMPLES + TESTS, *shape))
    values = values.astype(dtype)
    return {"x_train": values[:SAMPLES], "x_test": values[SAMPLES:]}


def normalised(arrays):
    """What a network gets: floats, and of bytes the deviation of their channel's mean."""
    train, test = arrays["x_train"], arrays["x_test"]
    if train.dtype != numpy.uint8:
        return [torch.tensor(x.astype("float32")) for x in (train, test)]
    if train.ndim == 3:
        train, test = train[:, None], test[:, None]
    axes = (0, 2, 3) if train.ndim == 4 else None
    mean, deviation = train.mean(axis=axes, keepdims=True), train.std(axis=axes, keepdims=True)
    return [torch.tensor((x - mean) / deviation, dtype=torch.float32) for x in (train, test)]


class OwnData(program.ProgramTest):
    def setUp(self):
        super().setUp()
        torch.manual_seed(1)

    def network(self, arrays, outputs=5):
        size = int(numpy.prod(arrays["x_train"].shape[1:]))
        network = nn.Sequential(nn.Flatten(), nn.Linear(size, outputs))
        self.save(network)
        return network

    def save(self, network):
        torch.jit.script(network).save(str(self.folder / "network.pt"))

    def train(self, *data):
        """Losses of the steps, and at the end the test set's loss and accuracy."""
        model = f'workload.model={{ name = "torchscript", file = "{self.folder / "network.pt"}" }}'
        settings = [word for text in (model, *data) for word in ("--set", text)]
        self.run_ok("run", self.scenario(SCENARIO), *settings, "-o", self.folder / "a.h5", "--overwrite")
        with h5py.File(self.folder / "a.h5") as file:
            last = file["evaluations"]
            return file["steps/train_loss"][:], last["test_loss"][-1], last["test_accuracy"][-1]

    def arrays(self, arrays):
        numpy.savez(self.folder / "data.npz", **arrays)
        return 'workload.dataset="arrays"', f'workload.file="{self.folder / "data.npz"}"'

    def check(self, found, network, arrays, loss, test_loss=None):
        x, x_test = normalised(arrays)
        y, y_test = (torch.tensor(arrays[name]).squeeze() for name in ("y_train", "y_test"))
        optimizer = torch.optim.SGD(network.parameters(), lr=RATE)
        expected = []
        for _ in range(STEPS):
            optimizer.zero_grad()
            value = loss(network(x).squeeze(), y)
            value.backward()
            optimizer.step()
            expected.append(value.item())
        numpy.testing.assert_allclose(found[0], expected, rtol=ROUNDING)
        with torch.no_grad():
            answers = network(x_test).squeeze()
            numpy.testing.assert_allclose(found[1], (test_loss or loss)(answers, y_test).item(), rtol=ROUNDING)
            if not y_test.is_floating_point():
                self.assertAlmostEqual(found[2], (answers.argmax(1) == y_test).float().mean().item(), places=6)
            else:
                self.assertTrue(numpy.isnan(found[2]))

    def test_inputs_of_any_type_and_shape(self):
        for dtype, shape in (("uint8", (3, 6, 5)), ("uint8", (6, 5)), ("uint8", (7,)), ("float32", (2, 3)), ("float64", (7,)),
                             ("int16", (2, 2, 2, 2)), ("int64", (5,)), ("bool", (9,))):
            with self.subTest(dtype=dtype, shape=shape):
                arrays = inputs(shape, dtype) | CLASSES
                network = self.network(arrays)
                self.check(self.train(*self.arrays(arrays)), network, arrays, functional.cross_entropy)

    def test_targets_may_be_classes_or_numbers(self):
        x = inputs((6,))
        numbers = inputs((3,), seed=2)
        several = x | {"y_train": numbers["x_train"], "y_test": numbers["x_test"]}
        network = self.network(several, outputs=3)
        self.check(self.train(*self.arrays(several)), network, several, functional.mse_loss)
        one = x | {"y_train": numbers["x_train"][:, 0].astype("float64"), "y_test": numbers["x_test"][:, 0].astype("float64")}
        network = self.network(one, outputs=1)
        self.check(self.train(*self.arrays(one)), network, one, lambda o, y: functional.mse_loss(o, y.float()))
        line = one | {name: x[:, 0] for name, x in inputs((1,)).items()}
        alike = one | inputs((1,))
        network = self.network(alike, outputs=1)
        self.check(self.train(*self.arrays(line)), network, alike, lambda o, y: functional.mse_loss(o, y.float()))
        column = x | {name: y.astype("uint8")[:, None] for name, y in CLASSES.items()}
        network = self.network(column)
        self.check(self.train(*self.arrays(column)), network, column, lambda o, y: functional.cross_entropy(o, y.long()))

    def test_arrays_of_any_order_and_type_are_read_as_numpy_does(self):
        plain = inputs((3, 7), "int8") | CLASSES  # whole numbers that all of these types have
        network = self.network(plain)
        expected = self.train(*self.arrays(plain))
        self.check(expected, network, plain, functional.cross_entropy)
        for x, y in (("float16", ">i4"), (">f2", ">u2"), (">f4", ">i8"), (">f8", "u8"), (">i2", ">u4")):
            with self.subTest(x=x, y=y):
                saved = {name: numpy.asfortranarray(values.astype(x if name[0] == "x" else y)) for name, values in plain.items()}
                numpy.testing.assert_equal(self.train(*self.arrays(saved)), expected)
        pictures = inputs((3, 6, 5), "uint8") | CLASSES
        self.network(pictures)
        expected = self.train(*self.arrays(pictures))
        numpy.testing.assert_equal(self.train(*self.arrays({name: numpy.asfortranarray(x) for name, x in pictures.items()})), expected)

    def test_names_may_have_large_letters(self):
        plain = inputs((6,)) | CLASSES
        self.network(plain)
        expected = self.train(*self.arrays(plain))
        numpy.testing.assert_equal(self.train(*self.arrays({name.replace("x_", "X_"): x for name, x in plain.items()})), expected)

    def test_classes_may_be_one_hot(self):
        plain = inputs((6,)) | CLASSES
        self.network(plain)
        expected = self.train(*self.arrays(plain))
        for dtype in (int, bool):
            one_hot = {name: numpy.eye(5, dtype=dtype)[y] for name, y in CLASSES.items()}
            numpy.testing.assert_equal(self.train(*self.arrays(plain | one_hot)), expected)

    def test_the_advice_for_texts_makes_classes_of_them(self):
        plain = inputs((6,)) | CLASSES
        self.network(plain)
        expected = self.train(*self.arrays(plain))
        names = numpy.array(["ant", "bee", "cat", "dog", "elk"])
        for dtype in ("U3", object):
            texts = {name: names[y].astype(dtype) for name, y in CLASSES.items()}
            told = self.refused_data(*self.arrays(plain | texts), says="y_test.npy: has strings")
            exec(re.search(r"for classes, (.*)", told)[1], {"numpy": numpy}, texts)
            numpy.testing.assert_equal(self.train(*self.arrays(plain | texts)), expected)

    def test_classes_saved_as_floats_are_noted(self):
        network = 'workload.model={ name = "mlp", hidden = [4] }'
        numbers = {name: numpy.sin(y) for name, y in CLASSES.items()}
        floats = {name: y.astype(float) for name, y in CLASSES.items()}
        one_hot = {name: numpy.eye(5)[y] for name, y in CLASSES.items()}
        for targets, loss, says in ((floats, [], "0 to 4, saved as floats; for classes use .astype(int)"),
                                    (one_hot, [], "0 to 1, saved as floats; for classes use .argmax(axis=1)"),
                                    (floats, ['workload.loss="squared_error"'], None), (numbers, [], None)):
            with self.subTest(says=says, loss=loss):
                settings = [word for text in (network, *loss, *self.arrays(inputs((6,)) | targets)) for word in ("--set", text)]
                for command in (["validate"], ["run", "-o", self.folder / "a.h5", "--overwrite"]):
                    told = self.run_ok(*command, self.scenario(SCENARIO), *settings).stderr
                    if says:
                        self.assertIn(f"this is a regression: y_train has only the integers {says}", told)
                    else:
                        self.assertNotIn("regression", told)
        self.refused_data(*self.arrays(inputs((6,)) | floats), 'workload.loss="cross_entropy"', says="for classes use .astype(int)")

    def test_losses(self):
        arrays = inputs((6,)) | CLASSES
        data = self.arrays(arrays)
        network = self.network(arrays)
        smoothed = self.train(*data, 'workload.loss={ name = "cross_entropy", label_smoothing = 0.2 }')
        self.check(smoothed, network, arrays, lambda o, y: functional.cross_entropy(o, y, label_smoothing=0.2), functional.cross_entropy)
        network = self.network(arrays)
        squared = self.train(*data, 'workload.loss="squared_error"')
        self.check(squared, network, arrays, lambda o, y: functional.mse_loss(o, functional.one_hot(y, 5).float()))

    def test_archives_may_be_compressed_or_folders(self):
        arrays = inputs((3, 4, 4), "uint8") | CLASSES
        self.network(arrays)
        expected = self.train(*self.arrays(arrays))
        numpy.savez_compressed(self.folder / "data.npz", **arrays)
        numpy.testing.assert_equal(self.train('workload.dataset="arrays"', f'workload.file="{self.folder / "data.npz"}"'), expected)
        for name, values in arrays.items():
            numpy.save(self.folder / f"{name}.npy", values)
        numpy.testing.assert_equal(self.train('workload.dataset="arrays"', f'workload.file="{self.folder}"'), expected)

    def imagenet(self, side):
        """Its arrays, and the settings for files in the test's folder."""
        arrays = inputs((3, side, side), "uint8") | {"y_train": numpy.arange(SAMPLES) % 5 * 200 + 199, "y_test": numpy.arange(TESTS) * 3}
        self.save(nn.Sequential(nn.AvgPool2d(side // 4), nn.Flatten(), nn.Linear(48, 1000)))
        return arrays, (f'workload.dataset="imagenet{side}"', f'workload.data_dir="{self.folder}"')

    def write_batch(self, name, x, y):
        numpy.savez(self.folder / f"{name}.npz", data=x.reshape(len(x), -1), labels=y + 1)
        return self.folder / f"{name}.npz"

    def test_imagenet_is_read_from_its_files(self):
        arrays, data = self.imagenet(32)
        expected = self.train(*self.arrays(arrays))
        half = SAMPLES // 2
        self.write_batch("train_data_batch_1", arrays["x_train"][:half], arrays["y_train"][:half])
        second = self.write_batch("train_data_batch_2", arrays["x_train"][half:], arrays["y_train"][half:])
        self.write_batch("val_data", arrays["x_test"], arrays["y_test"])
        all_of_both = f"workload.train_samples={SAMPLES}"
        numpy.testing.assert_equal(self.train(*data, all_of_both), expected)
        self.refused_data(*data, says="train_data_batch_3.npz: no such file")
        second.unlink()
        self.refused_data(*data, all_of_both, says="train_data_batch_2.npz: no such file")

    def test_imagenet_is_read_from_its_archives(self):
        for side, parts in ((32, [range(1, 11)]), (64, [range(1, 6), range(6, 11)])):
            with self.subTest(side):
                arrays, data = self.imagenet(side)
                expected = self.train(*self.arrays(arrays))
                for part, batches in enumerate(parts, 1):
                    outer = f"Imagenet{side}_train{f'_part{part}' if len(parts) > 1 else ''}_npz"
                    with zipfile.ZipFile(self.folder / f"{outer}.zip", "w") as archive:
                        for batch in batches:
                            own = slice((batch - 1) * SAMPLES // 10, batch * SAMPLES // 10)
                            file = self.write_batch(f"train_data_batch_{batch}", arrays["x_train"][own], arrays["y_train"][own])
                            archive.write(file, f"{outer}/{file.name}")
                            file.unlink()
                with zipfile.ZipFile(self.folder / f"Imagenet{side}_val_npz.zip", "w") as archive:
                    file = self.write_batch("val_data", arrays["x_test"], arrays["y_test"])
                    archive.write(file, file.name)
                    file.unlink()
                numpy.testing.assert_equal(self.train(*data), expected)
                for outer in self.folder.glob("*.zip"):
                    with zipfile.ZipFile(outer) as archive:
                        archive.extractall(self.folder)
                    outer.unlink()
                numpy.testing.assert_equal(self.train(*data), expected)
                (self.folder / "val_data.npz").unlink()

    def test_what_cannot_be_used_is_refused(self):
        good = inputs((3, 6, 5)) | CLASSES
        self.network(good)
        broken = good["x_test"].copy()
        broken[2, 0, 0, 3] = numpy.nan
        channels_last = {name: x.transpose(0, 2, 3, 1).copy() for name, x in inputs((3, 6, 5), "uint8").items()}
        wrong = {
            "x_train.npy: value 3 is nan": {"x_train": numpy.where(numpy.arange(90).reshape(3, 6, 5) == 3, numpy.nan, good["x_train"])},
            "x_test.npy: value 183 is nan": {"x_test": broken},
            "y_train.npy: value 1 is -1": {"y_train": numpy.array([0, -1] * 20)},
            "y_test.npy: has 15 targets for 14 inputs": {"x_test": good["x_test"][:14]},
            "y_train.npy: has 2 integers per sample": {"y_train": numpy.zeros((SAMPLES, 2), int)},
            "x_test.npy: has no samples": {"x_test": good["x_test"][:0]},
            "samples of x_train have the shape (3 × 6 × 5), those of x_test (6 × 5)": {"x_test": good["x_test"][:, 0]},
            "x_train.npy: has values of type c8": {"x_train": good["x_train"].astype("complex64")},
            "x_train.npy: has Python objects": {"x_train": good["x_train"].astype(object)},
            "x_train.npy: is a single Python object; expected an array: for a sparse matrix": {"x_train": scipy.sparse.csr_matrix(numpy.eye(3))},
            "x_train.npy: is a structured array with named columns": {"x_train": numpy.zeros(SAMPLES, [("a", "f8"), ("b", "i4")])},
            "y_train and y_test have different numbers of values": {"y_train": numpy.eye(5, dtype=int)[good["y_train"]]},
            "has images of shape 6 × 5 × 3; expected channels": channels_last,
        }
        for says, change in wrong.items():
            with self.subTest(says):
                self.refused_data(*self.arrays(good | change), says=says)
        missing = dict(good)
        del missing["y_test"]
        self.refused_data(*self.arrays(missing), says="y_test.npy: isn't in the archive, which has x_train.npy x_test.npy y_train.npy")
        content = (self.folder / "data.npz").read_bytes()
        for damaged in (content[:3000], b"", b"hello", content[3000:]):
            (self.folder / "data.npz").write_bytes(damaged)
            self.refused_data('workload.dataset="arrays"', f'workload.file="{self.folder / "data.npz"}"', says="data.npz")

    def refused_data(self, *data, says):
        settings = [word for text in ('workload.model="mlp"', *data) for word in ("--set", text)]
        return self.refused("run", self.scenario(SCENARIO), *settings, "-o", self.folder / "b.h5", says=[says])

    def test_training_must_fit_the_targets(self):
        numbers = inputs((6,)) | {"y_train": numpy.zeros(SAMPLES), "y_test": numpy.zeros(TESTS)}
        data = self.arrays(numbers)
        pictures = inputs((3, 6, 6)) | CLASSES
        self.refused_data(*self.arrays(pictures), "workload.augment=true", says="workload.augment: needs images; expected bytes (uint8)")
        self.arrays(numbers)
        for setting, says in (('workload.loss="cross_entropy"', "workload.loss: needs classes"),
                              ('workload.partition={ kind = "dirichlet", alpha = 1.0 }', "workload.partition.kind: needs classes"),
                              ("workload.augment=true", "workload.augment: needs images"),
                              ('workload.model="resnet8"', "workload.model: this model needs images"),
                              ("workload.train_samples=41", "workload.train_samples: found 41, but the dataset has only 40 training samples")):
            with self.subTest(says):
                self.refused_data(*data, setting, says=says)

    def test_the_example_of_the_documentation(self):
        self.assertIn("test accuracy", self.run_page("own-data.md", "data.py"))


if __name__ == "__main__":
    unittest.main()
