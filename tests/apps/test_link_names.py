"""A link's name chooses the link that `explain` shows under it, with any number of nodes.

The oracle for a choice is the traffic in the result: a link that is far slower than all others is the busiest.
Times are whole nanoseconds, so they are compared exactly.
"""

from __future__ import annotations

import json
from typing import Any

import test_explain
from test_explain import ALL_REDUCE, FLOWS, SITES

NETWORK = "cluster.network."
DOT = 'graph { edge [latency="1 us"]; a -- b; b -- "c-d"; ' + "".join(f"h{i} -- {'ab'[i % 2]}; " for i in range(16))
NAMED = '{kind="regions",latency=[["ms","us-east-1","Zürich"],["us-east-1",1,9],["Zürich",9,1]]}'
FABRICS = {
    "star": "host 3 – switch 0",
    "store": "host 3 – store 0",
    'fat_tree",hosts_per_switch=2,oversubscription=2': "switch 1 – spine 0",
    'dragonfly",hosts_per_switch=1,switches_per_group=2': "switch 2 – switch 0",
    'direct",graph={family="hypercube",nodes=16}': "host 2 – host 3",
    'regions",latency=[[1,9],[9,1]],latency_unit="ms"': "region 0 – region 1",
    'file",path="net.dot"': "vertex a – vertex b",
}


def slow(link: str | int) -> str:
    return f'{NETWORK}links=[{{link={json.dumps(link)},bandwidth="1 MB/s"}}]'


def fabric(keys: str) -> str:
    return NETWORK + 'fabric={kind="' + keys + ('}' if '"' in keys else '"}')


class Names(test_explain.Runs):
    def setUp(self) -> None:
        super().setUp()
        (self.folder / "net.dot").write_text(DOT + '"c-d" -- h16 }')

    def links(self, *keys: str, nodes: int = 8) -> list[dict[str, Any]]:
        found = self.explain(FLOWS, "topology.family=complete", f"topology.nodes={nodes}", "run.steps=1", *keys)
        return list(found["links"])

    def busiest(self, *keys: str, nodes: int = 8) -> str:
        link = self.links(*keys, nodes=nodes)[0]
        return f"{link['one']} – {link['other']}"

    def test_a_name_means_the_same_link_with_more_nodes(self) -> None:
        cases = [(fabric(keys), name, 8) for keys, name in FABRICS.items()]
        cases.append((fabric('dgx1",ports=1'), "switch 5 – spine 0", 16))
        cases.append((NETWORK + "servers.gpus=2", "gpu 3 – host 1", 8))
        for key, name, nodes in cases:
            for count in (nodes, nodes + 8):
                with self.subTest(name=name, nodes=count):
                    self.assertEqual(self.busiest(key, slow(name), nodes=count), name)

    def test_the_name_of_each_link_equals_its_number(self) -> None:
        for key in (*map(fabric, FABRICS), NETWORK + "servers.gpus=2", f"{NETWORK}fabric={NAMED}"):
            with self.subTest(key):
                links = self.links(key, nodes=4)
                times = []
                for spell in (lambda link: link["link"], lambda link: f"{link['other']} – {link['one']}"):
                    changes = [f'{{link={json.dumps(spell(k))},bandwidth="{k["link"] + 1} MB/s"}}' for k in links]
                    times.append(self.links(key, f"{NETWORK}links=[{','.join(changes)}]", nodes=4))
                self.assertEqual(times[0], times[1])

    def test_names_as_people_type_them(self) -> None:
        between, within = "region us-east-1 – region Zürich", "region Zürich – region Zürich"
        for text, name in (
            ("ZÜRICH-us-east-1", between),
            ("the link between us-east-1 and zürich", between),
            ("us-east-1 <-> Region Zürich", between),
            ("the links within region Zürich", within),
            ("host7", "host 7 – region Zürich"),
        ):
            with self.subTest(text):
                self.assertEqual(self.busiest(f"{NETWORK}fabric={NAMED}", slow(text)), name)
        self.assertEqual(self.busiest(fabric('file",path="net.dot"'), slow("b -- a")), "vertex a – vertex b")
        moved = NETWORK + "hosts=[7,6,5,4,3,2,1,0]"
        self.assertEqual(self.busiest(moved, slow("node 1 – switch 0")), "host 6 – switch 0")

    def test_the_keys_of_what_if_name_their_links(self) -> None:
        rows = self.explain(slow(14), text=SITES, what_if=True)["what_if"]
        row = next(row for row in rows if row["change"].startswith("no bandwidth limit on"))
        self.assertEqual([one["link"] for one in row["set"][NETWORK + "links"]], ["region eu - region asia"] * 2)

    def test_the_link_of_a_parameter_server(self) -> None:
        server = NETWORK + "server_bandwidth="
        expected = self.simulate(ALL_REDUCE, server + "1 MB/s")
        for name in ("parameter server – switch 0", "switch 0-server", "Parameter Server"):
            self.assertEqual(self.simulate(ALL_REDUCE, server + "1 GB/s", slow(name)), expected)
        keys = (ALL_REDUCE, server + "1 GB/s", slow("server"))
        for row in self.explain(*keys, what_if=True)["what_if"]:
            self.assertEqual(self.simulate(*keys, *row["overrides"]), row["seconds"])
            self.assertEqual(row["seconds"] < expected / 2, "bandwidth" in row["change"])

    def test_a_name_of_no_single_link_is_refused(self) -> None:
        regions = (FLOWS, f"{NETWORK}fabric={NAMED}")
        for keys, name, says in (
            (regions, "region Zurich – region us-east-1", "region us-east-1 – region Zürich"),
            (regions, "host 3 – region Zürich", "has no link"),  # true of 4 nodes, but not of 8
            (regions, "us-east-1 -> Zürich", "both directions"),
            (regions, "Zürich", "may mean 6 links"),
            ((FLOWS,), "3", "host 0 – switch 0"),
            ((FLOWS,), "between switches", "between_switches"),
            ((FLOWS, fabric('fat_tree",hosts_per_switch=4')), "switch 0 – switch 2", "switch 1 – spine 3"),
            ((FLOWS, fabric('file",path="net.dot"')), "host 0 – switch 0", "vertex a"),
            ((FLOWS, NETWORK + "servers.gpus=2"), "node 1", "has no link"),
            ((ALL_REDUCE, NETWORK + "server_bandwidth=1 GB/s"), "node 1 – switch 0", "only its own link"),
        ):
            with self.subTest(name):
                words = [word for key in (*keys, slow(name)) for word in ("--set", key)]
                self.refused("validate", self.scenario(test_explain.BASE), *words, says=["links.0.link", says])
