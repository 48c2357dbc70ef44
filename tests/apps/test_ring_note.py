"""The ring gets a note if and only if another all-reduce saves a tenth. The oracle is a run with each of them."""

from __future__ import annotations

import json
import re

import program
from test_explain import BASE

OTHERS = ("nccl", "pipelined_ring", "halving_doubling", "recursive_doubling", "butterfly")
NOTE = r'with "(\w+)", the fastest here, the all-reduces take about (\S+) s instead of (\S+) s'


class RingNote(program.ProgramTest):
    def timed(self, *keys: str) -> tuple[float, str]:
        words = [word for key in keys for word in ("--set", key)]
        done = self.run_ok("run", self.scenario(BASE), *words, "-o", self.folder / "a.h5", "--overwrite", "--json")
        return json.loads(done.stdout)["simulated_seconds"], done.stderr

    def check(self, *keys: str, others: tuple[str, ...] = OTHERS) -> str:
        """Returns the all-reduce that the note names, or ""."""
        ring, notes = self.timed(*keys)
        times = {other: self.timed(*keys, f"cluster.network.collective={other}")[0] for other in others}
        found = re.search(NOTE, notes)
        self.assertEqual(found is not None, min(times.values()) <= 0.9 * ring, (ring, times, notes))
        if found is None:
            return ""
        self.assertEqual(times[found[1]], min(times.values()))
        # The note has three digits.
        self.assertAlmostEqual(float(found[3]) - float(found[2]), ring - times[found[1]], delta=0.01 * ring)
        return found[1]

    def test_the_note_names_the_fastest_and_its_saving(self) -> None:
        keys = ('cluster.network={link="wan"}', "topology.nodes=16", "algorithm.kind=allreduce")
        self.assertEqual(self.check(*keys, "cluster.message_size=100 kB"), "butterfly")
        self.assertEqual(self.check(*keys, "cluster.message_size=1 GB"), "")
        self.assertEqual(self.check(*keys, "cluster.message_size=100 kB", "cluster.step_time=100 s"), "")

    def test_the_first_average_and_the_periodic_ones_count(self) -> None:
        self.assertNotEqual(self.check('algorithm={kind="diloco",period=10}', "cluster.network.latency=40 ms"), "")

    def test_a_hierarchical_all_reduce_is_named_where_it_can_be_chosen(self) -> None:
        fabric = '{kind="regions",latency=[[0,1],[1,0]],latency_unit="ms",shared=true,bandwidth=[[9000,1],[1,9000]],'
        fabric += 'bandwidth_unit="Mbit/s",placement=[0,1,0,1,0,1,0,1]}'
        keys = ("algorithm.kind=allreduce", "cluster.network.sharing=flows", f"cluster.network.fabric={fabric}")
        self.assertEqual(self.check(*keys, others=(*OTHERS, "hierarchical")), "hierarchical")
