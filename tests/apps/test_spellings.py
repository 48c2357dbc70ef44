"""Input files that say the same thing in two ways: names with several spellings, and overridden link profiles."""

from __future__ import annotations

import json
import unicodedata
import unittest

import program


def decomposed(name: str) -> str:
    return unicodedata.normalize("NFD", name)


NAMES = ("Zürich", "Hà Nội", "Αθήνα", "Йошкар-Ола", "ながの", "서울")
ALIKE = [("Paris", "paris"), ("Gießen", "GIESSEN"), ("St. Louis", "St Louis")]
ALIKE += [(name, decomposed(name).upper()) for name in NAMES]
TIMED = """
topology = { family = "ring", nodes = 3 }
workload.dataset = "quadratic"
run = { steps = 5, timing_only = true }
cluster.step_time = "10 ms"
cluster.message_size = "10 MB"
"""
FLOWS = TIMED + 'cluster.network.sharing = "flows"\n'


class Spellings(program.ProgramTest):
    def write(self, name: str, text: str) -> str:
        (self.folder / name).write_text(text, encoding="utf-8")
        return str(self.folder / name)

    def timed(self, text: str, *keys: str) -> tuple[float, str]:
        words = [word for key in keys for word in ("--set", key)]
        output = ["-o", self.folder / "out.h5", "--overwrite", "--json"]
        done = self.run_ok("run", self.write("timed.toml", text), *words, *output)
        return json.loads(done.stdout)["simulated_seconds"], done.stderr

    def test_similar_node_names_stay_apart_with_a_note(self) -> None:
        for one, other in ALIKE:
            with self.subTest(one):
                path = self.write("g.csv", f"source,target\n{one},Oslo\nOslo,Rome\nRome,{other}\n")
                done = self.run_ok("topology", f"file:path={path}")
                self.assertIn(" 4 nodes", done.stdout)
                for words in (f'"{one}"', f'"{other}"', "are different nodes"):
                    self.assertIn(words, done.stderr)

    def test_the_note_covers_other_formats_and_fabrics(self) -> None:
        one, other = "Zürich", decomposed("Zürich")
        nodes = f'<node id="{one}"/><node id="{other}"/><edge source="{one}" target="{other}"/>'
        for name, text in {
            "g.dot": f'graph {{ "{one}" -- "{other}" }}',
            "g.graphml": f'<graphml><graph edgedefault="undirected">{nodes}</graph></graphml>',
        }.items():
            self.assertIn("different nodes", self.run_ok("topology", f"file:path={self.write(name, text)}").stderr)
        self.write("links.csv", f"source,target,latency\n{one},Oslo,1 ms\nOslo,{other},1 ms\n")
        fabric = 'cluster.network.fabric = { kind = "file", path = "links.csv" }'
        self.assertIn("different nodes", self.timed(FLOWS + fabric)[1])

    def test_other_names_get_no_note(self) -> None:
        path = self.write("g.csv", "source,target\n10.0.1.1,10.0.11\nZürich,Zurich\nZurich,10.0.11\n")
        self.assertEqual(self.run_ok("topology", f"file:path={path}").stderr, "")

    def test_columns_of_a_matrix_are_matched_with_its_rows(self) -> None:
        def beta(rows: tuple[str, str], columns: tuple[str, str]) -> str:
            text = f",{columns[1]},Oslo,{columns[0]}\n{rows[0]},0.25,0,0.75\n{rows[1]},0.25,0.5,0.25\nOslo,0.5,0.5,0\n"
            printed = self.run_ok("topology", f"path:n=3,mixing={self.write('w.csv', text)}").stdout
            return printed.split("beta = ")[1].split(",")[0]

        expected = beta(("a", "b"), ("a", "b"))
        self.assertEqual(beta(("a", "A"), ("a", "A")), expected)
        for one, other in ALIKE:
            self.assertEqual(beta((one, "b"), (other, "b")), expected, one)

    def test_spellings_of_a_region_are_matched_with_a_note(self) -> None:
        def timed(other: str) -> tuple[float, str]:
            self.write("ping.csv", f"source,target,latency (ms)\nZürich,Oslo,9\nOslo,Rome,20\nRome,{other},50\n")
            return self.timed(FLOWS + 'cluster.network.fabric = { kind = "regions", latency = "ping.csv" }')

        expected, notes = timed("Zürich")
        self.assertNotIn("same region", notes)
        for other in ("ZÜRICH", decomposed("Zürich")):
            seconds, notes = timed(other)
            self.assertEqual(seconds, expected)
            self.assertIn(f'"Zürich" and "{other}" are read as the same region', notes)

    def test_latency_and_bandwidth_override_a_link_profile_in_a_file_as_with_set(self) -> None:
        self.write("own.toml", 'description = "x"\nsources = ["x"]\nlatency = "1 ms"\nbandwidth = "1 GB/s"\n')
        for link in ("ethernet-25g", "own.toml"):
            text = f'{TIMED}cluster.network.link = "{link}"\n'
            latency, bandwidth = 'cluster.network.latency = "3 ms"', 'cluster.network.bandwidth = "2 GB/s"'
            for keys in ([latency], [bandwidth], [latency, bandwidth]):
                with self.subTest(link=link, keys=keys):
                    seconds, notes = self.timed(text + "\n".join(keys))
                    self.assertEqual(seconds, self.timed(text, *keys)[0])
                    self.assertEqual("cluster.network.link has no effect" in notes, len(keys) == 2)
        # A step takes 10 ms, the profile's latency of 1 ms, and two messages of 5 ms.
        self.assertAlmostEqual(self.timed(text + bandwidth, "cluster.network.collective=ring")[0], 5 * 0.021)

    def test_a_missing_link_profile_is_reported_despite_an_override(self) -> None:
        path = self.write("s.toml", TIMED + 'cluster.network = { link = "absent.toml", latency = "1 ms" }')
        self.refused("validate", path, says=["cluster.network.link", "absent.toml"])


if __name__ == "__main__":
    unittest.main()
