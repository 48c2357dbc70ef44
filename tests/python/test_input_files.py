"""A stored result is reused only while the files that its scenario reads have the same content."""

import gzip
import os
import pathlib
import shutil
import tempfile
import unittest

import h5py
import numpy

import consim

QUADRATIC = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"dataset": "quadratic", "heterogeneity": 1.0},
    "run": {"steps": 4},
}
DIGITS = {"dataset": "digits", "model": "mlp", "train_samples": 16, "batch_size": 2}
FEW = {"run.test_samples_evaluated": 4}


def graph(version):
    pathlib.Path("g.edges").write_text("0 1\n1 2\n2 3\n" + version * "3 0\n")


def fabric(version):
    pathlib.Path("f.dot").write_text(
        f'graph {{ edge [bandwidth="{1 + version} Gbit/s"]; a -- s; b -- s; c -- s; d -- s }}'
    )


def regions(version):
    pathlib.Path("r.csv").write_text(f"0,{1 + version}\n1,0\n")


def weights(version):
    row = [0.8, 0.1, 0, 0.1] if version else [0.5, 0.25, 0, 0.25]
    numpy.savetxt("w.csv", [numpy.roll(row, i) for i in range(4)], delimiter=",")


def arrays(version):
    x, y = numpy.eye(16, dtype="float32"), (numpy.arange(16) + version) % 2
    parts = {"x_train": x, "y_train": y, "x_test": x, "y_test": y}
    numpy.savez("d.npz", **parts)
    for name, array in parts.items():
        numpy.save(name, array)


def images(version):
    def idx(name, array):
        header = bytes([0, 0, 8, array.ndim]) + numpy.array(array.shape, ">u4").tobytes()
        pathlib.Path(f"{name}-ubyte.gz").write_bytes(gzip.compress(header + array.astype("u1").tobytes(), mtime=0))

    for split in ("train", "t10k"):
        idx(f"{split}-images-idx3", numpy.arange(16 * 16).reshape(16, 4, 4))
        idx(f"{split}-labels-idx1", (numpy.arange(16) + version) % 10)


def cifar(version):
    for name, label in (("train.bin", 0), ("test.bin", version)):
        pathlib.Path(name).write_bytes(8 * (bytes([0, label]) + 12 * bytes(range(256))))


def partition(version):
    numpy.save("p.npy", (numpy.arange(16) + version) % 4)


def pretraining(version):
    keys = {"workload": DIGITS, "run.steps": 1 + version, "output.models": "averaged", **FEW}
    consim.run(QUADRATIC, set=keys, output="pre.h5", overwrite=True, threads=1)


def workload(**keys):
    return {"workload": {"model": "mlp", "batch_size": 2, **keys}, **FEW}


FILE = {"family": "file", "path": "g.edges"}
FLOWS = {"sharing": "flows"}
CASES = [  # the key that the error names, what writes its file, and the settings
    ("topology.path", graph, {"topology": FILE}),
    ("phase.1.topology.path", graph, {"phase": [{"until": 0.5}, {"topology": FILE}]}),
    ("topology.mixing", weights, {"topology.mixing": {"file": "w.csv"}}),
    ("fabric.path", fabric, {"cluster.network": {**FLOWS, "fabric": {"kind": "file", "path": "f.dot"}}}),
    *(
        (f"fabric.{key}", regions, {"cluster.network": {**FLOWS, "fabric": {"kind": "regions", key: "r.csv", **unit}}})
        for key, unit in (("latency", {"latency_unit": "ms"}), ("bandwidth", {"bandwidth_unit": "Gbit/s"}))
    ),
    ("fabric.graph.path", graph, {"cluster.network": {**FLOWS, "fabric": {"kind": "direct", "graph": FILE}}}),
    ("workload.dataset", arrays, workload(dataset="arrays", file="d.npz")),
    ("workload.dataset", arrays, workload(dataset="arrays", file=".")),
    ("workload.dataset", images, workload(dataset="mnist", data_dir=".")),
    ("workload.dataset", cifar, workload(dataset="cifar100", data_dir=".")),
    ("workload.partition.file", partition, workload(**DIGITS, partition={"kind": "file", "file": "p.npy"})),
    ("workload.start_from", pretraining, workload(**DIGITS, start_from="pre.h5")),
]


def sweep(keys, **options):
    done = consim.sweep(QUADRATIC, set=keys, axes={"seed": [1]}, output_dir="out", threads=1, **options)
    return done.results["seed=1"].path


def controlled(reference):
    control = {"kind": "fraction_of_max", "fraction": 0.5, "reference": reference}
    return {"topology": FILE, "algorithm.control": control}


def hash_of(keys, **options):
    return consim.run(QUADRATIC, set=keys, threads=1, **options).summary["trajectory_hash"]


class InputFiles(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(folder.name)

    def test_a_sweep_rejects_results_of_another_content_but_not_of_a_rewritten_file(self):
        for key, write, keys in CASES:
            with self.subTest(key=key, file=write.__name__):
                shutil.rmtree("out", ignore_errors=True)
                write(0)
                before = os.stat(sweep(keys)).st_mtime_ns
                write(0)
                self.assertEqual(os.stat(sweep(keys)).st_mtime_ns, before)
                write(1)
                self.assertRaisesRegex(consim.InputError, f"{key}: is another version of", sweep, keys)

    def test_overwrite_reruns_a_result_of_another_content(self):
        graph(0)
        sweep({"topology": FILE})
        graph(1)
        with h5py.File(sweep({"topology": FILE}, overwrite=True)) as file:
            self.assertEqual(len(file["topology/edges"]), 4)

    def test_resuming_a_finished_run_checks_the_files_that_it_can(self):
        keys = {"topology.mixing": {"file": "w.csv"}}
        weights(0)
        first = hash_of(keys, output="a.h5")
        weights(1)
        self.assertRaisesRegex(
            consim.InputError, "another version of .*w.csv", hash_of, keys, output="a.h5", resume=True
        )
        with h5py.File("a.h5", "r+") as file:  # as in version 0.1.0
            del file.attrs["input_files"]
        self.assertEqual(hash_of(keys, output="a.h5", resume=True), first)

    def test_a_result_outlives_its_data(self):
        keys = workload(dataset="arrays", file="d.npz")
        arrays(0)
        before = os.stat(sweep(keys)).st_mtime_ns
        os.remove("d.npz")
        self.assertEqual(os.stat(sweep(keys)).st_mtime_ns, before)

    def test_a_pilot_of_another_content_is_repeated(self):
        graph(0)
        hash_of(controlled("pilot"), output="a.h5")
        graph(1)
        self.assertEqual(hash_of(controlled("pilot"), output="a.h5", overwrite=True), hash_of(controlled("pilot")))

    def test_a_reference_counts_by_its_distance_and_needs_the_same_files(self):
        graph(0)
        hash_of({"topology": FILE}, output="free.h5")
        first = hash_of(controlled("free.h5"), output="a.h5")
        hash_of({"topology": FILE}, output="free.h5", overwrite=True)
        self.assertEqual(hash_of(controlled("free.h5"), output="a.h5", resume=True), first)
        graph(1)
        self.assertRaisesRegex(
            consim.InputError, "free.h5: it has read another version", hash_of, controlled("free.h5")
        )
        hash_of({"topology": FILE}, output="free.h5", overwrite=True)
        with self.assertRaisesRegex(consim.InputError, "another version of .*free.h5"):
            hash_of(controlled("free.h5"), output="a.h5", resume=True)


if __name__ == "__main__":
    unittest.main()
