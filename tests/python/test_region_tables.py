"""Tables of latencies and bandwidths, in the layouts that people have, give the right time or name the problem."""

import itertools
import os
import pathlib
import shutil
import tempfile
import unittest
import warnings
from unittest import mock

import numpy
import pandas

import consim

ROUNDING = 1e-7  # each of the few times in a run is rounded to a nanosecond
# The time of an exchange between the regions (0, 1), (0, 2) and (1, 2), in milliseconds.
PAIRS = dict(zip(itertools.combinations(range(3), 2), (140, 60, 210)))
GRID = "{0},{1},{2},{3}\n{1},{4},140,60\n{2},140,{4},210\n{3},60,210,{4}\n"
PLAIN = GRID.format("ms", *"abc", 0)


def scenario(nodes=2, **fabric):
    network = {"sharing": "flows", "bandwidth": "1 GB/s", "port": "1 GB/s", "fabric": {"kind": "regions", **fabric}}
    network["collective"] = "ring"  # so that a send costs nothing beyond its link's time
    return {
        "topology": {"family": "ring", "nodes": nodes},
        "workload": {"dataset": "quadratic"},
        "run": {"steps": 1, "timing_only": True},
        "cluster": {"step_time": "1 ms", "message_size": "1 MB", "network": network},
    }


class Tables(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(self.folder / "cache")))

    def exchange(self, **fabric):
        """Returns the seconds in which two nodes exchange 1 MB, and the notes. A string is the text of a file."""
        for key in ("latency", "bandwidth"):
            if isinstance(fabric.get(key), str):
                (self.folder / key).write_text(fabric[key], encoding="utf-8")
                fabric[key] = self.folder / key
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            seconds = consim.run(scenario(**fabric)).simulated_seconds - 0.001
        return seconds, "\n".join(str(one.message) for one in caught if "latencies replace" not in str(one.message))

    def check(self, table, note="", **fabric):
        with self.subTest(str(table)):
            notes = ""
            for pair, milliseconds in PAIRS.items():
                seconds, more = self.exchange(latency=table, placement=pair, **fabric)
                self.assertAlmostEqual(seconds, milliseconds / 1000 + 0.001, delta=ROUNDING)
                notes += more
            self.assertRegex(notes, note or r"\A\Z")


class Files(Tables):
    def test_any_labels_are_read_after_a_word_in_the_corner(self):
        for labels in ("1 2 3", "30 7 512", "1.1 1.10 2.5", "10.0.0.1 10.0.0.2 10.100.100.200", "1a 1b 2a", "NA EU US",
                       "7 b 9", "a 8 9", "eu-1 eu-2 us-1", "u v w", "001 002 003"):
            for diagonal in ("", 0):
                self.check(GRID.format("ms", *labels.split(), diagonal))

    def test_numeric_labels_without_such_a_word(self):
        for table, note in (
            (GRID.format("", 1, 2, 3, 1), ""),
            (GRID.format("", 0, 1, 2, ""), ""),
            (GRID.format("", 1, 2, 3, ""), "read as names"),
            (GRID.format("", 30, 7, 512, 0), "read as names"),
            (",3,1,2\n1.0,60,,140\n2.0,210,140,\n3.0,,60,210\n", "read as names"),
            (GRID.format("", 1, 2, 3, 0) + "4,5,6,7\n", ""),
            (GRID.format("", 5, 6, 9, 0).replace(",", " "), ""),
            ("V1 V2 V3\n1 0 140 60\n2 140 0 210\n3 60 210 0\n", ""),
            ("1,2,3\n0,140,60\n140,0,210\n60,210,0\n", "numbers of regions"),
            ("eu-1,eu-2,us\n0,140,60\n140,0,210\n60,210,0\n", ""),
            (",140,60\n140,,210\n60,210,\n", "read as values"),
        ):
            self.check(table, note, latency_unit="ms")
        seconds, _ = self.exchange(latency="-,40,41\n40,-,70\n41,70,-\n", latency_unit="ms", placement=[0, 1])
        self.assertAlmostEqual(seconds, 0.041, delta=ROUNDING)

    def test_shapes_titles_and_units(self):
        for table, note in (
            ("ms,C,a,b\na,60,,140\nb,210,140,\nc,,60,210\nd,1,2,3\n", ""),
            ("ms,b,c\na,140,60\nb,,210\n", '"c" is region 2'),
            ("ms,a,b,c\na\nb,140\nc,60,210\n", "opposite"),
            ("ms a b c\na 0 140 60\nb 0 210\nc 0\n", "opposite"),
            ("0\n140ms 0\n60ms 210ms 0\n", "opposite"),
            ("2025 survey\nMedian, by site\n" + PLAIN + "Source: our probes\n", "(?s)as a title.*isn't read"),
            ("Latency in ms\n" + PLAIN[3:].replace(",", " "), "as a title"),
            (GRID.format("LATENCY (MS)", *"ABC", "X"), ""),
            (GRID.format("latency (ms)", *"abc", "-").replace(",", " "), ""),
            (",a,b,c\na,,140 MS,0.06s\nb,140\u00a0ms,,210ms\nc,60000 µs,210 Ms,\n", ""),
            ("| ms | a | b | c |\n|---|:-:|--|--|\n| **a** | | 140 | 60 |\n| b |140||210|\n| c |60|210||\n", ""),
        ):
            self.check(table, note)

    def test_unmeasured_entries(self):
        for gap in ("", "N/A", "#N/A", "null", "—", "-1", "-1.0 ms", "0"):
            self.check("ms,a,b,c\na,1,_,_\nb,140,1,_\nc,60,210,1\n".replace("_", gap), 'opposite.*"a" to "b"')
            self.check("ms,a,b,c,d\na,,140,60,_\nb,140,,210,5\nc,60,210,,5\nd,_,_,5,\n".replace("_", gap))
        self.assertIn("stay 0", self.exchange(latency=PLAIN.replace("140", "0"), placement=[0, 1])[1])

    def test_pairs_in_any_column_order(self):
        for names, order in itertools.product(("abc", "123"), itertools.permutations(range(3))):
            rows = [("From", "To", "delay_ms"), *((names[i], names[j], str(ms)) for (i, j), ms in PAIRS.items())]
            self.check("".join(",".join(row[k] for k in order) + "\n" for row in rows), "opposite")
        self.check("src,dst,ms,loss\n10,9,210,0\n10,8,60,0\n9,8,140,0\n", 'not from "loss"')
        self.check("from,to,ms\na,c,60\nb,c,210\na,b,140\n", '"c" is region 2')
        self.check("a,b,140 ms\na,c,60 ms\nb,c,210 ms\n", "column 1 is read as the source")

    def test_directions_are_kept(self):
        rates = "MB/s,b,a\nb,,100\na,10,\n"
        both = "target,rate (MB/s),source,latency (ms)\nb,10,a,30\na,100,b,50\n"
        for latency, bandwidth in ((both, rates), (both, both), ("ms,b,a\na,30,\nb,,50\n", both)):
            self.assertAlmostEqual(self.exchange(latency=latency, bandwidth=bandwidth)[0], 0.03 + 0.1, delta=ROUNDING)

    def test_a_file_has_one_decimal_sign(self):
        for unit, other, rate, megabits, note in (
            ("Mbit/s", "7,5", "1.600", 1600, "thousands separator"),
            ("Mbit/s", "7.5", "1,600", 1600, "thousands separator"),
            ("MBIT/S", "7,5", "1,600", 1.6, "^$"),
            ("Mbit/s", "7.5", "1.600", 1.6, "^$"),
            ("Mbit/s", "7", "1.600", 1.6, "decimal point"),
            ("Mbit/s", "7", "1.600,0", 1600, "^$"),
            ("Mbit/s", "7", "1\u202f600", 1600, "^$"),
            ("bit/s", "7", "1.600.000", 1.6, "^$"),
            ("MBPS", "7", "1'600", 1600, "counts bits"),
        ):
            table = f"{unit};a;b\na;;{rate}\nb;{rate};{other}\n"
            with self.subTest(table):
                seconds, notes = self.exchange(latency=numpy.zeros((2, 2)), bandwidth=table)
                self.assertAlmostEqual(seconds, 8 / megabits, delta=ROUNDING)
                self.assertRegex(notes, note)

    def test_errors_name_the_cause(self):
        for table, cause in (
            (PLAIN.replace("140", "-1"), 'between "a" and "b" is missing'),
            (PLAIN.replace("210", "2l0"), '/latency: found "2l0" from "b" to "c"'),
            (PLAIN.replace("210", '"1,210"'), "thousands"),
            (PLAIN.replace(",210\n", "\n"), 'row of "b" has 2 values'),
            (PLAIN + "A,1,2,3\n", 'two rows are named "a"'),
            ("ms;a;b\na;0.5;1.200\nb;2,5;0\n", 'both "0.5" and "2,5"'),
            ("0 5\n0,5\n5,0\n", "rows"),
            ("3\n" + PLAIN, "rows"),
            ("140\n60,210\n", "diagonal"),
            (",0,1\n1,0,5\n2,5,0\n", "count from"),
            ("from,to,ms\na,b,1\na,b,2\n", 'both "1" and "2" from "a" to "b"'),
            ("from,to,ms\na,b,timeout\nb,a,2\n", '"timeout" from "a" to "b"'),
            ("from,to,min,max\na,b,1,2\n", '"min" and "max"'),
            ("from,to,bandwidth\na,b,1\n", "none of the columns"),
            ("from,to,ms\n" + "".join(f"a,{i},1\n" for i in range(1024)), "1 to 1024"),
        ):
            with self.subTest(table[:80]), self.assertRaisesRegex(consim.InputError, cause):
                self.exchange(latency=table, latency_unit="ms", placement=[0, 1])


class FromPython(Tables):
    values = numpy.array([[numpy.nan, 140, 60], [140, numpy.nan, 210], [60, 210, numpy.nan]])

    def test_data_frames_are_matched_by_their_labels(self):
        for labels in (["x, y", '"z"', "#3"], [0, 1, 2], [1, 2, 3], [5, 70, 900]):
            frame = pandas.DataFrame(self.values, labels, labels)
            pairs = frame.rename_axis(index="target", columns="source").unstack()
            for table in (frame, frame.iloc[:, ::-1], frame.convert_dtypes(), frame.reset_index()):
                self.check(table, latency_unit="ms")
            for table in (pairs, pairs.reset_index(name="latency").dropna()):
                self.check(table, latency_unit="ms")
        self.check(numpy.ma.masked_invalid(self.values), latency_unit="ms")

    def test_sweeps_and_estimates_take_data_frames(self):
        frame = pandas.DataFrame(self.values, list("abc"), list("abc"))
        keys = scenario(latency=frame, latency_unit="ms", placement=[0, 2])
        done = consim.sweep(keys, axes={"cluster.network.fabric.latency": [frame, 2 * frame]}, output_dir=self.folder)
        found = sorted(done.table("simulated_seconds").simulated_seconds)
        numpy.testing.assert_allclose(found, [0.062, 0.122], atol=ROUNDING)
        with self.assertRaisesRegex(consim.InputError, 'between "a" and "c"'):
            consim.estimate(keys, set={"cluster.network.fabric.latency": frame.replace(60, -1)})

    def test_the_largest_matrix_gives_a_small_result(self):
        values = numpy.random.default_rng(1).uniform(1, 100, (1024, 1024))
        result = consim.run(scenario(latency=values, latency_unit="ms", placement=[3, 1023]))
        shutil.rmtree(self.folder / "cache")
        expected = max(values[3, 1023], values[1023, 3]) / 1000 + 0.002
        self.assertAlmostEqual(result.simulated_seconds, expected, delta=ROUNDING)
        self.assertLess(result.path.stat().st_size, values.nbytes / 4)
        with self.assertRaisesRegex(consim.InputError, "1 to 1024 regions"):
            consim.run(scenario(latency=numpy.ones((1025, 1025))))


if __name__ == "__main__":
    unittest.main()
