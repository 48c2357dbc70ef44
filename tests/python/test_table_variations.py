"""Titles, comment headers, index columns, separators and spellings of units work alike in all kinds of tables."""

import dataclasses
import io
import pathlib
import pickle
import tempfile
import unittest
import warnings
import zipfile
from collections.abc import Callable
from typing import Any

import numpy
import pandas

import consim

ROUNDING = 1e-7  # each of the few times in a run is rounded to a nanosecond


def scenario(cluster: dict[str, Any], **network: Any) -> dict[str, Any]:
    """Returns one exchange of 1 MB between two nodes, in which a send costs nothing beyond its link's time."""
    network = {"collective": "ring", "latency": "0 s", "bandwidth": "1 GB/s", **network}
    return {
        "topology": {"family": "ring", "nodes": 2},
        "workload": {"dataset": "quadratic"},
        "run": {"steps": 1, "timing_only": True},
        "cluster": {"step_time": "1 ms", "message_size": "1 MB", "network": network, **cluster},
    }


def with_clients(path: Any) -> float:
    return consim.run(scenario({"client_speeds": {"table": path}})).simulated_seconds


def with_fabric(**fabric: Any) -> float:
    return consim.run(scenario({}, sharing="flows", port="1 GB/s", fabric=fabric)).simulated_seconds


def simulated_minus_measured(path: str) -> float:
    table = consim.calibrate(scenario({}), path).measurements
    return float((table.simulated_seconds - table.measured_seconds).sum())


@dataclasses.dataclass
class Kind:
    columns: dict[str, list[Any]]
    read: Callable[[str], float]
    seconds: float

    @property
    def frame(self) -> pandas.DataFrame:
        return pandas.DataFrame(self.columns)


PAIRS = {"source": [0, 1], "target": [1, 0], "latency (ms)": [20.5, 20.5], "bandwidth (Mbit/s)": [80.0, 800.5]}
KINDS = {
    "clients": Kind(
        {"step_time (ms)": [12.5, 2.5], "latency (ms)": [20.0, 10.0], "upload (Mbit/s)": [80.0, 800.5]},
        with_clients,
        0.0125 + 0.03 + 0.1,
    ),
    "fabric": Kind(PAIRS, lambda path: with_fabric(kind="file", path=path), 0.001 + 0.0205 + 0.1),
    "regions": Kind(PAIRS, lambda path: with_fabric(kind="regions", latency=path, bandwidth=path), 0.1215),
    "measured": Kind(
        {"nodes": [2, 2], "cluster.network.bandwidth (Mbit/s)": [80.0, 16.0], "step time (ms)": [12.5, 2.5]},
        simulated_minus_measured,
        0.101 + 0.501 - 0.015,
    ),
}
MATRIX = Kind(
    {"latency (ms)": ["eu", "us"], "eu": [0.0, 20.5], "us": [10.5, 0.0]},
    lambda path: with_fabric(kind="regions", latency=path),
    0.001 + 0.0205 + 0.001,
)

Variation = Callable[[pandas.DataFrame], str]


def clean(frame: pandas.DataFrame, **options: Any) -> str:
    return str(frame.to_csv(index=False, **options))


def spelled(time: str, rate: str) -> Variation:
    return lambda frame: clean(frame).replace(" (ms)", time).replace(" (Mbit/s)", rate)


def in_cells(time: str, rate: str) -> Variation:
    def write(frame: pandas.DataFrame) -> str:
        units = {"(ms)": time, "(Mbit/s)": rate}
        for name in list(frame):
            stem, _, unit = name.rpartition(" ")
            if unit in units:
                frame = frame.assign(**{name: frame[name].astype(str) + units[unit]}).rename(columns={name: stem})
        return clean(frame)

    return write


def saved_by_numpy(frame: pandas.DataFrame, delimiter: str) -> str:
    names = [name.replace(" (", "_").replace(" ", "_").rstrip(")") for name in frame]
    text = io.StringIO()
    numpy.savetxt(text, frame.to_numpy(), delimiter=delimiter, header=delimiter.join(names))
    return text.getvalue()


def in_other_units(frame: pandas.DataFrame) -> str:
    scaled = {name: frame[name] * 1000 for name in frame if name.endswith(")")}
    return spelled(" (µs)", " (kbit/s)")(frame.assign(**scaled))


# These also apply to a matrix.
LAYOUTS: dict[str, Variation] = {
    "clean": clean,
    "title": lambda frame: "Measured in May\n\n" + clean(frame),
    "title of a spreadsheet": lambda frame: "Our lab,,\n,,\n" + clean(frame),
    "title like a column": lambda frame: "Latency\n" + clean(frame),
    "comment": lambda frame: "# latency, time and bandwidth from a to b\n" + clean(frame),
    "comment header": lambda frame: "# " + clean(frame),
    "comment above a comment header": lambda frame: "# Measured in May\n# " + clean(frame),
    "title above a comment header": lambda frame: "Our lab\n# " + clean(frame),
    "index": lambda frame: frame.to_csv(),
    "index that was read again": lambda frame: clean(pandas.read_csv(io.StringIO(frame.to_csv()))),
    "semicolons and decimal commas": lambda frame: clean(frame, sep=";", decimal=","),
    "quoted decimal commas": lambda frame: clean(frame, decimal=","),
    "tabs": lambda frame: clean(frame, sep="\t"),
    "spaces": lambda frame: clean(frame, sep=" "),
    "spaces after commas": lambda frame: clean(frame).replace(",", ", "),
    "Windows": lambda frame: "\ufeff" + clean(frame, lineterminator="\r\n"),
    "uppercase": lambda frame: clean(frame).upper(),
    "lowercase": lambda frame: clean(frame).lower(),
    "square brackets": spelled(" [ms]", " [Mbits/s]"),
    "no-break space": spelled("\u00a0(ms)", "\u202f(Mbit/s)"),
    "no space": spelled("(msec)", "(Mbit/sec)"),
    "suffix": spelled("_ms", "_mbps"),
    "in": spelled(" in milliseconds", " in megabits per second"),
    "slash": spelled("/ms", " (Mb/s)"),
    "last word": spelled(" ms", " Mbps"),
}
COLUMNS: dict[str, Variation] = {
    "reversed": lambda frame: clean(frame.iloc[:, ::-1]),
    "index of R": lambda frame: frame.set_axis(["1", "2"]).to_csv(index_label=False, quoting=2),
    "index with spaces": lambda frame: frame.to_csv(sep=" "),
    "spaces without quotes": lambda frame: clean(frame).replace(",", " "),
    "numpy": lambda frame: saved_by_numpy(frame, " "),
    "numpy with commas": lambda frame: saved_by_numpy(frame, ","),
    "other units": in_other_units,
    "units in cells": in_cells(" ms", " Mbits/s"),
    "units in cells without a space": in_cells("msec", "Mbps"),
}


class Tables(unittest.TestCase):
    def setUp(self) -> None:
        self.path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "table.csv"
        self.notes = self.enterContext(warnings.catch_warnings(record=True))
        warnings.simplefilter("always")

    def write(self, content: str | bytes) -> str:
        self.path.write_bytes(content.encode() if isinstance(content, str) else content)
        self.notes.clear()
        return str(self.path)

    def noted(self) -> str:
        return "\n".join(str(note.message) for note in self.notes)

    def test_each_variation_of_each_kind_gives_the_same_time(self) -> None:
        for name, kind in {**KINDS, "matrix": MATRIX}.items():
            for variation, write in (LAYOUTS if kind is MATRIX else LAYOUTS | COLUMNS).items():
                with self.subTest(kind=name, variation=variation):
                    self.assertAlmostEqual(kind.read(self.write(write(kind.frame))), kind.seconds, delta=ROUNDING)

    def test_errors_name_the_cause(self) -> None:
        workbook, array = io.BytesIO(), io.BytesIO()
        with zipfile.ZipFile(workbook, "w") as archive:
            archive.writestr("xl/workbook.xml", "1")
        numpy.save(array, numpy.eye(2))
        for name, kind in {**KINDS, "matrix": MATRIX}.items():
            for content, cause in (
                (spelled(" (ticks)", " (Mbit/s)")(kind.frame), '"ticks" in .* is no known unit'),
                (("# Zürich\n" + clean(kind.frame)).encode("latin-1"), "table.csv:1:4: isn't UTF-8"),
                (clean(kind.frame).encode("utf-16-le"), "table.csv:1:2: isn't UTF-8"),
                (workbook.getvalue(), "is an Excel workbook"),
                (array.getvalue(), "is a NumPy array"),
                (pickle.dumps(kind.columns), "is a Python pickle"),
                ("<!DOCTYPE html>\n<html>\n", "is an HTML page"),
            ):
                with self.subTest(kind=name, cause=cause), self.assertRaisesRegex(consim.InputError, cause):
                    kind.read(self.write(content))

    def test_other_columns_get_a_note(self) -> None:
        for name, kind in KINDS.items():
            with self.subTest(name):
                kind.read(self.write(clean(kind.frame.assign(remark="new"))))
                self.assertIn("remark", self.noted())

    def test_a_unit_that_may_count_bits_or_bytes_gets_a_note(self) -> None:
        for name in ("clients", "fabric", "regions"):
            with self.subTest(name):
                seconds = KINDS[name].read(self.write(spelled(" (ms)", " (MBPS)")(KINDS[name].frame)))
                self.assertAlmostEqual(seconds, KINDS[name].seconds, delta=ROUNDING)
                self.assertIn('"MBPS" is read as Mbit/s', self.noted())

    def test_the_index_of_sorted_clients_is_not_ignored(self) -> None:
        frame = KINDS["clients"].frame[::-1]
        for table in (self.write(frame.to_csv()), frame):
            with self.assertRaisesRegex(consim.InputError, 'index has 0 after 1; name it "client"'):
                with_clients(table)

    def test_a_rate_is_no_time(self) -> None:
        with self.assertRaisesRegex(consim.InputError, "no column called step_seconds"):
            simulated_minus_measured(self.write("nodes,it/s\n2,8\n"))

    def test_the_note_on_a_column_of_a_key_names_its_unknown_unit(self) -> None:
        simulated_minus_measured(self.write("message size (Mb),step time (ms)\n2,8\n"))
        self.assertIn('"Mb" is no known unit', self.noted())

    def test_a_row_of_units_does_not_replace_the_header(self) -> None:
        with self.assertRaisesRegex(consim.InputError, 'table.csv:2:3: found "ms"'):
            simulated_minus_measured(self.write("nodes,step time\n-,ms\n2,8\n"))

    def test_a_matrix_with_remarks_is_no_list_of_pairs(self) -> None:
        with self.assertRaisesRegex(consim.InputError, 'found "new" from "eu" to "remark"'):
            MATRIX.read(self.write(clean(MATRIX.frame.assign(remark="new"))))

    def test_a_region_may_be_named_like_a_unit(self) -> None:
        seconds = MATRIX.read(self.write("latency_ms source target\n20.5 us eu\n10.5 eu us\n"))
        self.assertAlmostEqual(seconds, MATRIX.seconds, delta=ROUNDING)

    def test_a_disconnected_fabric_names_a_vertex(self) -> None:
        path = self.write("source,target,bandwidth (Mbit/s)\ngpu0,north,100\ngpu1,nroth,100\n")
        with self.assertRaisesRegex(consim.InputError, 'table.csv: .*no path between "gpu0" and "gpu1"'):
            with_fabric(kind="file", path=path)

    def test_a_comment_may_name_the_columns_of_an_edge_list(self) -> None:
        for text in (
            "# weight,source,target\n0.5,0,1\n0.5,1,2\n0.5,2,3\n0.5,3,0\n",
            "# source to target\n0 1 0.5\n1 2 0.5\n2 3 0.5\n3 0 0.5\n",
        ):
            with self.subTest(text):
                # Metropolis weights on a ring of four nodes have the eigenvalues 1 and ±1/3.
                self.assertAlmostEqual(consim.topology(family="file", path=self.write(text)).spectral_gap, 2 / 3)

    def test_a_mixing_matrix_may_be_binary(self) -> None:
        weights, array = numpy.array([[0.75, 0.25], [0.25, 0.75]]), io.BytesIO()
        numpy.save(array, weights)
        for content in (array.getvalue(), "# weight,row,column\n0.75,0,0\n0.25,0,1\n0.25,1,0\n0.75,1,1\n"):
            found = consim.topology(family="complete", nodes=2, mixing={"file": self.write(content)})
            numpy.testing.assert_array_equal(found.weights(), weights)


if __name__ == "__main__":
    unittest.main()
