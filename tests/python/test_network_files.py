"""Fabric files, graph files and matrices between regions give the right result, a note or an error."""

import os
import pathlib
import subprocess
import tempfile
import unittest
import warnings
from typing import Any

import numpy

import consim

RING = ("a,b", "b,c", "c,a")
NANOSECONDS = 1e-7  # each of the few times in a run is rounded to a nanosecond


def links(header: str, values: str, pairs: tuple[str, ...] = RING) -> str:
    return f"source,target,{header}\n" + "".join(f"{pair},{values}\n" for pair in pairs)


class InFolder(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, text: str, name: str = "f.csv") -> str:
        (self.folder / name).write_text(text)
        return str(self.folder / name)

    def step(self, fabric: dict[str, Any], nodes: int = 3, family: str = "ring", **network: Any) -> tuple[float, str]:
        """Returns the time to exchange messages of 1 MB once, and the notes."""
        network = {"collective": "ring", **network}  # so that a send costs nothing beyond its link's time
        scenario = {
            "topology": {"family": family, "nodes": nodes},
            "workload": {"dataset": "quadratic"},
            "run": {"steps": 1, "timing_only": True},
            "cluster": {
                "step_time": "1 us",
                "message_size": "1 MB",
                "network": {"sharing": "flows", "bandwidth": "1 GB/s", "port": "1 GB/s", "fabric": fabric, **network},
            },
        }
        with warnings.catch_warnings(record=True) as notes:
            warnings.simplefilter("always")
            result = consim.run(scenario, output=self.folder / "r.h5", overwrite=True)
        return result.simulated_seconds, "\n".join(str(note.message) for note in notes)

    def command(self, *words: str) -> str:
        done = subprocess.run([os.environ["CONSIM_PROGRAM"], *words], capture_output=True, text=True, check=False)
        return done.stdout + done.stderr


class DefaultLink(InFolder):
    def test_only_a_link_that_the_user_names_caps_a_fabric(self) -> None:
        regions = {"kind": "regions", "bandwidth": [["", "10 GB/s"], ["10 GB/s", ""]]}
        file = {"kind": "file", "path": self.write(links("bandwidth", "10 GB/s", ("a,b",)))}
        stored = self.folder / "r.h5"
        for fabric in ({"fabric": regions}, {"fabric": file, "port": "10 GB/s"}):
            network = {"sharing": "flows", "collective": "ring", **fabric}
            scenario = {
                "topology": {"family": "ring", "nodes": 2},
                "workload": {"dataset": "quadratic"},
                "run": {"steps": 1, "timing_only": True},
                "cluster": {"step_time": "1 ms", "message_size": "1 GB", "network": network},
            }
            consim.run(scenario, set={"cluster.network.latency": "1 s"}, output=stored, overwrite=True)
            for source, keys, seconds in (
                (scenario, {}, 30e-6 + 0.1),
                (stored, {}, 1 + 0.1),
                (scenario, {"cluster.network.link": "ethernet-10g"}, 30e-6 + 1 / 1.15),
                (stored, {"cluster.network.bandwidth": "2 GB/s"}, 1 + 0.5),
            ):
                with self.subTest(fabric=fabric, keys=keys, source=type(source)):
                    found = consim.run(source, set=keys).simulated_seconds
                    self.assertAlmostEqual(found, 1e-3 + seconds, delta=NANOSECONDS)


class FabricFiles(InFolder):
    def read(self, text: str, name: str = "f.csv") -> tuple[float, str]:
        return self.step({"kind": "file", "path": self.write(text, name)})

    def test_usual_spellings_give_the_same_time(self) -> None:
        values = "50 ms,100 Mbit/s"
        for text, note in (
            (links("latency,bandwidth", values), ""),
            (links("delay,bandwidth", values), ""),
            (links("Latency,CAPACITY", values), ""),
            (links("latency (ms),bandwidth", "50,100 Mbit/s"), ""),
            (links("bandwidth_mbps,Delay in ms", "100,50"), ""),
            (links("Bandwidth [Gbit/s],latency_s", "0.1,0.05").replace(",", ";").replace(".", ","), ""),
            (links("latency,bandwidth", "50 ms,100 Mbits/sec"), ""),
            ("from to latency bandwidth\n1 a b 50ms 100Mbps\n2 b c 50ms 100Mbps\n3 c a 50ms 100Mbps\n", "first field"),
            ('graph { a [latency="1 s"]; edge [delay="50 ms", capacity="100 Mbps"]; a--b--c--a }', "of nodes"),
            ("Our links\n" + links("latency,bandwidth", values), "not read: the title"),
            (links("latency,bandwidth,loss", values + ",0.1"), 'not read: "loss"'),
            (links("latency,bandwidth,delay", values + ",1 s"), 'not read: "delay"'),
            (links("latency,bandwidth", values, (*RING, "b,a", "c,b", "a,c")), "both directions"),
            (links("latency,bandwidth", values, (*RING, "a,a")), "1 self-loop dropped"),
            ('graph { edge [Delay="50 ms", capacity="100 Mbps", mtu=9]; a -- b -- c -- a }', 'not read: "mtu"'),
        ):
            with self.subTest(text):
                seconds, notes = self.read(text)
                self.assertAlmostEqual(seconds, 0.05 + 0.08 + 1e-6, delta=NANOSECONDS)
                self.assertIn(note, notes) if note else self.assertEqual(notes, "")

    def test_a_capacity_without_a_unit_is_left_unread_with_a_note(self) -> None:
        seconds, note = self.read(links("latency,capacity", "50 ms,3"))
        self.assertEqual(seconds, self.read(links("latency", "50 ms"))[0])
        self.assertIn('"capacity" isn\'t read as the bandwidth, for which it needs a unit', note)

    def test_plain_numbers_are_read_after_the_renaming_that_the_error_suggests(self) -> None:
        for header in ("capacity,delay", "bandwidth,Latency"):
            first, second = header.split(",")
            with self.assertRaisesRegex(consim.InputError, f"a unit in the name, as in {first}_mbps"):
                self.read(links(header, "100,50"))
            with self.assertRaisesRegex(consim.InputError, f"a unit in the name, as in {second}_ms"):
                self.read(links(second, "50"))
            seconds, _ = self.read(links(f"{first}_mbps,{second}_ms", "100,50"))
            self.assertAlmostEqual(seconds, 0.05 + 0.08 + 1e-6, delta=NANOSECONDS)

    def test_missing_and_guessed_values_are_noted(self) -> None:
        for text, note in (
            (links("rtt,bandwidth", "50 ms,1 Gbps"), 'not read: "rtt"'),
            (links("time", "50 ms"), '"time" is read as the latency'),
            (links("latency,bandwidth", "50 ms,1 Gbps") + "c,d,,1 Gbps\n", "missing for 1 of 4 links"),
        ):
            with self.subTest(text):
                self.assertIn(note, self.read(text)[1])

    def test_errors_name_the_cause(self) -> None:
        for text, cause in (
            (links("bandwidth,delay", "1 Gbps,50 ms") + "c,d,1 Gbps,7\n", "expected a duration"),
            (links("latency", "50"), "expected a duration"),
            (links("latency", "50 ms") + "b,a,60 ms\n", "same value in both directions"),
            (links("latency", "50 ms") + "a,b,50 ms\n", "several links"),
            (links("latency,bandwidth", "0,5 ms,1 Gbps"), "decimal comma"),
            (links("latency_ms,latency_us", "1,1000"), "both"),
            (links("latency,latency", "1 ms,2 ms"), "a second column"),
            ("0,5,5\n5,0,5\n5,5,0\n", "regions"),
        ):
            with self.subTest(text), self.assertRaisesRegex(Exception, cause):
                self.read(text)


class Regions(InFolder):
    def check(self, seconds: float, nodes: int, family: str = "complete", **keys: Any) -> str:
        found, notes = self.step({"kind": "regions", **keys}, nodes, family)
        self.assertAlmostEqual(found, seconds + 1e-6, delta=NANOSECONDS)
        # A network that has a bandwidth always has a latency too.
        return notes.replace("cluster.network.fabric: its latencies replace cluster.network.latency", "").strip()

    def test_a_message_takes_the_latency_and_bandwidth_of_its_direction(self) -> None:
        keys = {"latency": numpy.array([[0, 30], [50, 0]]), "latency_unit": "ms", "bandwidth_unit": "MB/s"}
        rates = numpy.array([[numpy.inf, 10], [100, numpy.nan]])
        self.assertEqual(self.check(0.03 + 0.1, 2, bandwidth=rates, **keys), "")
        self.check(0.05 + 0.1, 2, bandwidth=rates.T, **keys)
        self.check(0.025 + 0.1, 2, bandwidth=rates.T, round_trip=True, **keys)

    def test_a_title_that_suggests_round_trips_gets_a_note(self) -> None:
        path = self.write("RTT (ms),a,b\na,0,40\nb,40,0\n")
        self.assertIn("round_trip = true", self.check(0.04 + 0.001, 2, latency=path))
        self.assertEqual(self.check(0.02 + 0.001, 2, latency=path, round_trip=True), "")

    def test_the_last_word_of_a_title_is_no_unit(self) -> None:
        matrix = "\n,eu,us\neu,0,40\nus,40,0\n"
        for title in ("Latency (ms) averaged over 60 s", "Latency (median of 24 h) in ms", "Latency [in ms]"):
            self.check(0.04 + 0.001, 2, latency=self.write(title + matrix))
        with self.assertRaisesRegex(consim.InputError, "latency_unit"):
            self.check(0, 2, latency=self.write("Latency between eu and us" + matrix))

    def test_a_comma_that_may_separate_thousands_gets_a_note(self) -> None:
        path = self.write("ms\ta\tb\na\t0\t1,200\nb\t1,200\t0\n")
        self.assertIn('"1,200" is read as a decimal comma', self.check(0.0012 + 0.001, 2, latency=path))

    def test_a_lower_triangle_needs_a_header(self) -> None:
        triangle = "a,,,\nb,10,,\nc,30,20,\n"
        self.check(0.03 + 0.001, 3, latency=self.write("ms,a,b,c\n" + triangle))
        with self.assertRaisesRegex(consim.InputError, "a title or a region"):
            self.check(0, 3, latency=self.write(triangle), latency_unit="ms")

    def test_messages_take_no_detour(self) -> None:
        self.check(0.1 + 0.001, 3, latency=[[0, 1, 100], [1, 0, 1], [100, 1, 0]], latency_unit="ms")

    def test_placement_and_the_diagonal(self) -> None:
        keys = {"latency": [["2 ms", "1 s"], ["1 s", "7 ms"]], "bandwidth": [["1 MB/s"] * 2, ["1 MB/s", "10 MB/s"]]}
        self.check(0.002 + 1, 2, placement=[0, 0], **keys)
        self.check(0.007 + 0.1, 2, placement=[1, 1], **keys)

    def test_four_messages_share_a_link_only_on_request(self) -> None:
        keys = {"latency": [[0, "20 ms"], ["20 ms", 0]], "bandwidth": [["-", "10 MB/s"], ["10 MB/s", "-"]]}
        self.check(0.02 + 0.1, 4, **keys)
        self.check(0.02 + 0.4, 4, shared=True, **keys)

    def test_files_as_people_have_them(self) -> None:
        rates = self.write("Mbit/s,US,Asia,EU\nUS,,1,80\nAsia,1,,1\nEU,800,1,\n", "b.csv")
        for text in (
            "ms,eu,us,asia\neu,0,10.5,99\nus,20.5,0,99\nasia,99,99,0\n",
            "Delay (ms)\n;Asia;US;EU\nEU;99;10,5;-\nUS;99;-;20,5\nAsia;-;99;99\n",
            "eu\tus\tasia\n0\t10.5 ms\t99 ms\n20.5 ms\t0\t99 ms\n99 ms\t99 ms\t0\n",
            "eu,0,10.5ms,99ms\nus,20.5ms,0,99ms\nasia,99ms,99ms,0\n",
        ):
            with self.subTest(text):
                notes = self.check(0.0205 + 0.1, 2, latency=self.write(text), bandwidth=rates, placement=[0, 1])
                self.assertEqual(notes, "")
        for text in ("0 5\n7 0\n", ",0,1\n0,0,5\n1,7,0\n", "0,1\n0,5\n7,0\n"):
            with self.subTest(text):
                self.check(0.007 + 0.001, 2, latency=self.write(text), latency_unit="ms")

    def test_the_exact_name_of_a_column_wins(self) -> None:
        for header in ("min_rtt,latency,max_rtt", "delay,Latency (ms),latency_p99", "min_rtt,rtt,max_rtt"):
            table = self.write(links(header, "30,40,70", ("a,b", "b,a")))
            self.assertIn("and not from", self.check(0.04 + 0.001, 2, latency=table, latency_unit="ms"))
        table = self.write(links("sent_mbps,bandwidth,bandwidth_received", "1,80,2", ("a,b", "b,a")))
        self.check(0.1, 2, bandwidth=table, bandwidth_unit="Mbit/s", latency=[[0, 0], [0, 0]])
        with self.assertRaisesRegex(consim.InputError, 'one column called "latency"'):
            self.check(0, 2, latency=self.write(links("min_rtt,avg_rtt", "30,40", ("a,b", "b,a"))))

    def test_notes(self) -> None:
        self.assertIn("opposite direction", self.check(0.006, 2, latency=[[0, "5 ms"], ["", 0]]))
        self.assertIn("latency_unit has no effect", self.check(0.006, 2, latency=[["5 ms"]], latency_unit="s"))
        self.assertEqual(self.check(0.006, 2, latency=[["5 ms"]], bandwidth=[["9 GB/s"]]), "")  # the given link caps it

    def test_errors_name_the_cause(self) -> None:
        one = [["1 ms"]]
        for keys, cause in (
            ({}, "expected a matrix"),
            ({"latency": []}, "0 rows"),
            ({"latency": [[0, 1], [1, 0]]}, "latency_unit"),
            ({"latency": [[0, -2], [1, 0]], "latency_unit": "ms"}, "region 0 to region 1"),
            ({"latency": [[0, ""], ["", 0]]}, "expected a duration"),
            ({"latency": [[0, 1]]}, "square"),
            ({"latency": one, "bandwidth": [[1, 1], [1, 1]]}, "as in the latency matrix"),
            ({"latency": one, "shared": True}, "requires a bandwidth"),
            ({"latency": one, "placement": [0, 0, 1]}, "expected 0 to 0"),
            ({"latency": one, "placement": [0]}, "a list of 1 for 3 hosts"),
            ({"latency": numpy.zeros((4, 4))}, "3 hosts in 4 regions"),
            ({"latency": self.write("ms,a,b\na,0,1\nc,1,0\n", "1.csv")}, '"c" is missing'),
            ({"latency": self.write("ms,a,b\na,0,1\nb,1,0\n", "2.csv"), "latency_unit": "s"}, "same unit"),
            ({"latency": self.write(links("latency", "5 ms", RING[:2]), "3.csv")}, '"a" and "c" is missing'),
        ):
            with self.subTest(keys), self.assertRaisesRegex(Exception, cause):
                self.step({"kind": "regions", **keys})


class OtherFiles(InFolder):
    def test_graph_files(self) -> None:
        cables = "".join(f"4 {i} 40Gbps 0.002ms 0\n" for i in range(4))
        for name, text, says in (
            ("g.txt", "5 1 4\n4\n" + cables, "ASTRA-sim"),
            ("g.txt", "5 0 2\n\n0 1 40Gbps 0.002ms 0\n1 2 40Gbps 0.002ms 0\n", "ASTRA-sim"),
            ("g.txt", "0 1 2 3 4 5\n1 2 3 4 5 0\n", "edge_index"),
            ("g.txt", "A,+X B,+Y 2.5\nB,+Y C,+Z 2\nC,+Z A,+X 4\n", " 3 nodes, 3 edges"),
            ("g.adjlist", "0 1\n1 2\n2 0\n", " 3 nodes, 3 edges"),
            ("g.adjlist", "0 1 2\n1 3 4\n", " 5 nodes, 4 edges"),
            ("g.adjlist", "0 1 0.5\n1 2 0.5\n", "read as names of nodes"),
            ("g.csv", "0,1,Jan 5,x 2020\n1,2,Jan 6,y 2020\n", "commas as parts of names"),
            ("g.txt", "1 2 4\n2 3\n3 4\n4\n", "read as adjacency lists"),
            ("g.csv", links("weight,cost", "1,2"), 'not read: "cost"\n'),
            ("g.txt", "0 1 {'cost': 2}\n1 2 {'cost': 2}\n", 'not read: "cost"'),
            ("g.gml", "graph [ node [ id 0 ] node [ id 1 ] edge [ source 0 target 1 value 2 ] ]", '"value"'),
            ("g.graph", "2 1 1\n2 5\n1 5\n", "not read: the edge weights"),
            ("g.net", "*Vertices 2\n*Edges\n1 2 1 c Blue\n", "further attributes"),
        ):
            with self.subTest(text):
                self.assertRegex(self.command("topology", f"file:path={self.write(text, name)}"), says)

    def test_data_files(self) -> None:
        x, y = numpy.eye(8, dtype="float32"), numpy.arange(8) % 2
        for name, labels in (("signs", 2.0 * y - 1), ("from-one", y + 1.0), ("good", y)):
            numpy.savez(self.folder / name, x_train=x, y_train=labels, x_test=x, y_test=labels)
        numpy.save(self.folder / "clients.npy", numpy.array({0: [0, 1], 1: [2, 3]}))
        for name in ("t.csv", "t.mat", "a9a"):
            self.write("1,2,0\n", name)
        for keys, says in (
            ('file = "signs.npz"', "regression: y_train has only -1 and +1"),
            ('file = "from-one.npz"', "regression: y_train has only the integers 1 to 2"),
            ('file = "t.csv"', "is a table; expected four arrays"),
            ('file = "t.mat"', "scipy.io.loadmat"),
            ('file = "a9a"', "numpy.savez"),
            ('file = "good.npz"\npartition = { kind = "file", file = "clients.npy" }', "pickled"),
        ):
            text = 'topology = { family = "ring", nodes = 2 }\n[workload]\ndataset = "arrays"\nmodel = "mlp"\n'
            with self.subTest(keys):
                self.assertIn(says, self.command("validate", self.write(f"{text}batch_size = 2\n{keys}", "s.toml")))

    def test_a_profile_file_must_support_the_precision(self) -> None:
        text = 'description = "x"\npeak_fp32 = "67 TFLOPS"\nmemory_bandwidth = "3.35 TB/s"\nsources = ["x"]'
        keys = [f"--set=cluster.device={self.write(text, 'device.toml')}", "--set=cluster.precision=mixed"]
        self.assertIn("not supported by the profile", self.command("validate", "quickstart", *keys))

    def test_markdown_tables_escape_markup(self) -> None:
        text = 'name = "<b>*a*"\ntopology = { family = "ring", nodes = 4 }\n'
        text += 'workload.dataset = "quadratic"\nrun.steps = 2'
        output = str(self.folder / "m.h5")
        self.command("run", self.write(text, "s.toml"), "-o", output)
        table = self.command("table", output, "--value", "steps/train_loss", "--format", "markdown")
        self.assertIn(r"\<b>\*a\*", table)


if __name__ == "__main__":
    unittest.main()
