"""Graph files, mixing matrices, measurements and DataFrames of samples are read correctly or name the problem."""

import json
import pathlib
import subprocess
import sys
import tempfile
import unittest
import warnings

import numpy
import pandas
import torch

import consim


class InFolder(unittest.TestCase):
    def write(self, text, name="t.csv"):
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / name
        path.write_text(text, encoding="utf-8")
        return str(path)


class Graphs(InFolder):
    def graph(self, text):
        return consim.topology(family="file", path=self.write(text))

    def mixing(self, text):
        return consim.topology(family="complete", nodes=2, mixing={"file": self.write(text)})

    def test_a_line_of_numbers_is_no_title(self):
        edges = "1,2\n2,3\n3,4\n4,1\n"
        for first in ("0 1", "0;1", "0\t1", "0 1 5ms", "0.5", "-1,-2", "8,9,x", "4\nfrom,to", "Links\n0 1\nfrom,to"):
            with self.subTest(first), self.assertRaisesRegex(consim.InputError, "a line of numbers"):
                self.graph(f"{first}\n{edges}")
        self.assertEqual(self.graph("2025 links\n" + edges).nodes, 4)
        self.assertEqual(self.graph("0.0,1.0\n" + edges).nodes, 5)
        for first in ("0.5 0.5", "a,0.5,0.5", ",0.5"):
            with self.subTest(first), self.assertRaises(consim.InputError):
                self.mixing(first + "\n0.5,0.5\n0.5,0.5\n")

    def test_columns_are_matched_with_rows_by_name(self):
        for names in (list("abcd"), [1, 2, 3, 4]):
            path = pandas.DataFrame(numpy.eye(4, k=1) + numpy.eye(4, k=-1), names, names).iloc[:, [2, 0, 3, 1]]
            for found in (self.graph(path.to_csv()), consim.topology(path)):
                # Metropolis weights on a path give W = I − L/3, with λ₂(L) = 2 − √2.
                self.assertAlmostEqual(found.spectral_gap, (2 - 2**0.5) / 3)
        found = self.mixing("Our weights\n,b,a\na,0.25,0.75\nb,0.75,0.25\n")
        numpy.testing.assert_array_equal(found.weights(), [[0.75, 0.25], [0.25, 0.75]])

    def test_contradictory_decimal_signs_are_rejected(self):
        for read, text in ((self.graph, "a;b;0.5\nb;c;0,5\nc;a;1.200\n"), (self.mixing, "0.5;0,5\n0;1.000\n")):
            with self.assertRaisesRegex(consim.InputError, "thousands separator"):
                read(text)


class Measurements(InFolder):
    def calibrate(self, text):
        keys = 'topology = { family = "ring", nodes = 2 }\nworkload.dataset = "quadratic"\nrun.steps = 4\n'
        keys += 'algorithm.kind = "allreduce"\ncluster.network.collective = "pipelined_ring"\n'
        words = ["calibrate", self.write(keys, "s.toml"), "--measured", self.write(text), "--json"]
        return subprocess.run([sys.executable, "-m", "consim", *words], capture_output=True, text=True, check=False)

    def differences(self, text):
        done = self.calibrate(text)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)["differences"]

    def test_prefixes_of_launchers_are_removed(self):
        def log(prefix="", inner=""):
            lines = [f"#  Rank {i} Group 0 Pid 7 on a device {i}" for i in range(4)]
            lines += ["# size count type redop root" + " time algbw busbw #wrong" * 2]
            lines += [f"  {k}000000 {k * 250000} float sum -1" + f"{inner} {k}000 1.00 1.50 0" * 2 for k in (1, 2, 3)]
            return "".join(f"{prefix.format(i + 7)}{line}\n" for i, line in enumerate(lines))

        tag, time = "[1,0]<stdout>:", "2025-03-01T10:00:{}.5Z "
        forms = [(tag, tag), (" 0: ", ""), ("0: ", "0: "), ("[0] ", "[0] "), (time, ""), (time + tag, tag), ("", "")]
        forms += [(one, "") for one in ("gpu-a: ", "[default0]:", "(head, rank=0, pid=12) ", "#8 {}.1 ", "job-1  | ")]
        expected = self.differences(log())
        self.assertEqual(len(expected), 3)
        self.assertEqual(self.differences("".join(log(*form) for form in forms)), expected * len(forms))

    def test_tables_of_step_times(self):
        table = "nodes;step time (ms)\n2;950,5\n4;1.250\n"
        self.assertEqual(self.differences(table), self.differences(table.replace(".", "")))
        self.assertIn("a line of numbers", self.calibrate("8;1400\n" + table).stderr)


class Samples(unittest.TestCase):
    x = pandas.DataFrame({"age": numpy.arange(64) % 7, "mass": numpy.linspace(0, 1, 64), "ill": [True, False] * 32})
    y = pandas.Series(numpy.arange(64) % 2, name="label")

    def train(self, x, y):
        torch.manual_seed(0)
        keys = {"topology": {"family": "ring", "nodes": 2}, "run": {"steps": 2}}
        model, loss = torch.nn.Linear(x.shape[1], 2), torch.nn.CrossEntropyLoss()
        with warnings.catch_warnings():
            warnings.filterwarnings("error", ".*missing values")
            return consim.run(keys, model=model, loss=loss, train=(x, y), test=(x, y)).state_dict()["weight"]

    def test_nullable_numbers_are_numbers(self):
        expected = self.train(self.x.to_numpy(dtype="float32"), self.y.to_numpy())
        for x, dtype in ((self.x.convert_dtypes(), "Int64"), (self.x.astype("Float32"), "category")):
            self.assertTrue(torch.equal(self.train(x, self.y.astype(dtype)), expected))

    def test_gaps_and_text_are_reported_with_their_column(self):
        gap = self.x.assign(mass=self.x.mass.drop(9))
        for x, y, name in (
            (gap, self.y, "mass"),
            (gap.convert_dtypes(), self.y, "mass"),
            (self.x, self.y.astype("Int64").mask(self.y.index == 9), "label"),
        ):
            with self.assertRaisesRegex(UserWarning, f'1 in column "{name}", first at index 9'):
                self.train(x, y)
        with self.assertRaisesRegex(consim.InputError, "column 'town'"):
            self.train(self.x.assign(town="Bern"), self.y)


if __name__ == "__main__":
    unittest.main()
