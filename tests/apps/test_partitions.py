"""Which node has which samples, as the result file says it."""

import unittest

import h5py
import numpy
import program

SCENARIO = """
schema = 1
[topology]
family = "ring"
nodes = 4
[workload]
dataset = "arrays"
file = "data.npz"
model = { name = "mlp", hidden = [] }
batch_size = 10
[run]
epochs = 1
"""


class Partitions(program.ProgramTest):
    def setUp(self):
        super().setUp()
        random = numpy.random.default_rng(1)
        self.labels = random.integers(0, 5, 403)
        x = random.normal(size=(403, 3))
        numpy.savez(self.folder / "data.npz", x_train=x, y_train=self.labels, x_test=x[:9], y_test=self.labels[:9])

    def nodes_of(self, partition, name="a.h5"):
        """The node of each sample; what the file counts is compared with it."""
        self.run_ok("run", self.scenario(SCENARIO), "--set", f"workload.partition={partition}", "-o", self.folder / name)
        with h5py.File(self.folder / name) as file:
            samples = file["samples"]
            nodes = samples["node_of_sample"][:]
            for node in range(4):
                own = self.labels[nodes == node]
                self.assertEqual(samples["count"][node], len(own))
                self.assertEqual(list(samples["count_of_class"][node]), list(numpy.bincount(own, minlength=5)))
        return nodes

    def test_a_file_is_followed(self):
        wanted = numpy.random.default_rng(2).integers(-1, 4, 403)
        numpy.save(self.folder / "split.npy", wanted)
        self.assertEqual(list(self.nodes_of('{ kind = "file", file = "split.npy" }')), list(wanted))

    def test_nodes_have_equally_many_unless_the_kind_says_otherwise(self):
        for number, partition in enumerate(('{ kind = "iid", reshuffled = false }', '{ kind = "dirichlet", alpha = 0.5 }',
                                            '{ kind = "dirichlet_by_class", alpha = 0.5, equal = true }')):
            nodes = self.nodes_of(partition, f"{number}.h5")
            self.assertEqual([(nodes == node).sum() for node in (-1, 0, 1, 2, 3)], [3, 100, 100, 100, 100], partition)
        nodes = self.nodes_of('{ kind = "unequal", alpha = 0.5 }', "unequal.h5")
        self.assertFalse((nodes < 0).any())
        self.assertGreaterEqual(min((nodes == node).sum() for node in range(4)), 10)

    def test_samples_that_are_dealt_out_anew_have_no_node(self):
        self.run_ok("run", self.scenario(SCENARIO), "-o", self.folder / "a.h5")
        with h5py.File(self.folder / "a.h5") as file:
            self.assertNotIn("samples", file)

    def test_files_that_dont_fit_are_refused(self):
        scenario = self.scenario(SCENARIO)
        for array, says in ((numpy.zeros(402, int), "a node for each of the 403 training samples"), (numpy.full(403, 4), "assigns sample 0 to node 4"),
                            (numpy.zeros(403), "has floats"), (numpy.zeros(403, int), "gives node 1 no samples")):
            numpy.save(self.folder / "split.npy", array)
            self.refused("run", scenario, "--set", 'workload.partition={ kind = "file", file = "split.npy" }', "-o", self.folder / "a.h5",
                         says=("workload.partition.file", says))


if __name__ == "__main__":
    unittest.main()
