"""`consim plot` joins results that continue one another through `workload.start_from`."""

import shutil
import unittest
from xml.etree import ElementTree

import h5py
import numpy
import program

SVG = "{http://www.w3.org/2000/svg}"
SCENARIO = """
name = "parts"
topology = { family = "ring", nodes = 4 }
cluster = { step_time = "10 ms" }
workload = { dataset = "digits", train_samples = 128, batch_size = 8, model = { name = "mlp", hidden = [4] } }
run = { epochs = 2, evaluate_every_epochs = 1 }
output.models = "averaged"
"""


def column(paths, name):
    """Concatenates a column of consecutive results, without the evaluation that starts a later part."""
    group, _, short_name = name.partition("/")
    parts = []
    for path in paths:
        with h5py.File(path) as file:
            values, steps = file[name][:], file[group]["step"][:]
        if parts:
            values = values[steps > 0] + (0 if short_name.endswith("loss") else parts[-1][-1])
        parts.append(values)
    return numpy.concatenate(parts)


class ContinuedCurves(program.ProgramTest):
    def train(self, name, *settings, after=None):
        path = self.folder / f"{name}.h5"
        path.parent.mkdir(exist_ok=True)
        settings += (f"workload.start_from={after}",) if after else ()
        words = [word for setting in settings for word in ("--set", setting)]
        self.run_ok("run", self.scenario(SCENARIO), "-o", path, "--overwrite", *words)
        return path

    def plot(self, *words):
        """Returns the curves as arrays of points on the page, the figure's texts, and the notes."""
        figure = self.folder / "figure.svg"
        notes = self.run_ok("plot", *words, "-o", figure, "--overwrite").stderr
        root = ElementTree.parse(figure).getroot()
        lines = [line.get("points").split() for line in root.findall(SVG + "polyline")]
        curves = [numpy.array([point.split(",") for point in line], float) for line in lines]
        return curves, " ".join(root.itertext()), notes

    def assert_shows(self, curve, x, y):
        self.assertEqual(len(curve), len(x))
        for places, values in zip(curve.T, (x, y)):  # places are linear in the values, and have two decimals
            fit = numpy.polynomial.Polynomial.fit(values, places, 1)
            self.assertLess(abs(fit(values) - places).max(), 0.011)

    def test_three_parts_count_on_along_every_axis(self):
        first = self.train("c")  # the names don't give the order
        second = self.train("a", "run.epochs=3", "cluster.step_time=30 ms", "workload.batch_size=4", after=first)
        third = self.train("b", "algorithm.kind=allreduce", "seed=2", after=second)
        parts = [first, second, third]
        numpy.testing.assert_array_equal(column(parts, "evaluations/step"), [0, 4, 8, 16, 24, 32, 36, 40])
        for against in ("epoch", "step", "simulated_time", "bytes_sent"):
            for value in ("evaluations/test_loss", "steps/train_loss", "steps/bytes_sent"):
                with self.subTest(against=against, value=value):
                    (curve,), _, notes = self.plot(self.folder, "--value", value, "--against", against)
                    self.assert_shows(curve, column(parts, f"{value.split('/')[0]}/{against}"), column(parts, value))
                    self.assertIn("form one curve", notes)
        self.assertEqual(len(self.plot(self.folder, "--separate")[0]), 3)
        self.assertEqual(len(self.plot(first, third)[0]), 2)
        self.assertNotIn("one curve", self.plot(self.folder, "--against", "run.epochs")[2])

    def test_branches_share_their_first_part_after_a_move(self):
        first = self.train("first")
        branches = [self.train(kind, f"algorithm.kind={kind}", after=first) for kind in ("allreduce", "dsgd")]
        expected = [column([first, branch], "evaluations/test_loss") for branch in branches]
        moved = self.folder / "moved"
        moved.mkdir()
        for path in (first, *branches):
            shutil.move(path, moved)
        curves, texts, _ = self.plot(moved, "--value", "test_loss")
        self.assertEqual(len(curves), 2)
        for curve, losses in zip(curves, expected):
            self.assert_shows(curve, numpy.arange(5), losses)
        self.assertNotIn("starting from", texts)

    def test_seeds_are_averaged_unless_their_earlier_parts_differ(self):
        def chain(name, seed, *settings):
            first = self.train(f"{name}-1", f"seed={seed}", *settings)
            second = self.train(f"{name}-2", f"seed={seed}", after=first)
            return column([first, second, self.train(f"{name}-3", after=second)], "evaluations/test_loss")

        mean = (chain("a", 1) + chain("b", 2)) / 2
        other = chain("c", 3, "optimizer.learning_rate=0.3")
        curves, texts, _ = self.plot(self.folder, "--value", "test_loss")
        self.assertEqual(len(curves), 2)
        self.assert_shows(curves[0], numpy.arange(7), mean)
        self.assert_shows(curves[1], numpy.arange(7), other)
        self.assertIn("peak=0.3 then 0.1", texts)

    def test_runs_that_are_split_differently_are_averaged_at_equal_steps(self):
        whole = self.train("whole", "run.epochs=4")
        first = self.train("first", "run.epochs=1", "seed=2")
        second = self.train("second", "run.epochs=3", "seed=2", after=first)
        (curve,), _, _ = self.plot(self.folder, "--value", "test_loss", "--by", "algorithm.kind")
        losses = [column(parts, "evaluations/test_loss") for parts in ([whole], [first, second])]
        self.assert_shows(curve, numpy.arange(5), sum(losses) / 2)

    def test_a_continued_seed_stays_in_the_mean_of_the_other_seeds(self):
        firsts = [self.train(f"first-{seed}", f"seed={seed}") for seed in (1, 2)]
        second = self.train("second", "algorithm.kind=allreduce", after=firsts[0])
        (mean, joined), texts, _ = self.plot(self.folder, "--value", "test_loss")
        self.assert_shows(mean, numpy.arange(3), sum(column([one], "evaluations/test_loss") for one in firsts) / 2)
        self.assert_shows(joined, numpy.arange(5), column([firsts[0], second], "evaluations/test_loss"))
        self.assertIn("dsgd then allreduce", texts)

    def test_a_continued_seed_counts_once_in_a_curve(self):
        firsts = [self.train(f"first-{seed}", f"seed={seed}") for seed in (1, 2)]
        second = self.train("second", after=firsts[0])
        (mean,), _, _ = self.plot(self.folder, "--value", "test_loss", "--by", "algorithm.kind")
        longer, shorter = (column(parts, "evaluations/test_loss") for parts in ([firsts[0], second], firsts[1:]))
        self.assert_shows(mean, numpy.array([0, 1, 2, 2.5, 3]), (longer + numpy.pad(shorter, (0, 2), "edge")) / 2)
        curves, _, _ = self.plot(self.folder, "--value", "test_loss", "--by", "seed")
        self.assert_shows(max(curves, key=len), numpy.arange(5), column([firsts[0], second], "evaluations/test_loss"))
        self.assertRegex(self.plot(self.folder)[1], r"not continued\s+continued after first-1.h5")

    def test_options_can_name_a_key_of_an_earlier_part(self):
        for period in (2, 3):
            first = self.train(f"first-{period}", f'algorithm={{kind="local_sgd",period={period}}}')
            self.train(f"second-{period}", after=first)
        for option in ("--by", "--columns"):
            curves, texts, _ = self.plot(self.folder, option, "algorithm.period")
            self.assertEqual(len(curves), 2)
            self.assertIn("3 then none", texts)

    def test_a_part_that_is_given_twice_counts_once(self):
        first = self.train("first")
        self.train("second", after=first)
        curves, _, notes = self.plot(self.folder, first)
        self.assertEqual(len(curves), 1)
        self.assertIn("first.h5 is given twice", notes)

    def test_a_result_without_fingerprints_is_not_joined(self):
        with h5py.File(self.train("second", after=self.train("first")), "r+") as file:
            del file.attrs["input_files"]
        curves, _, notes = self.plot(self.folder)
        self.assertEqual(len(curves), 2)
        self.assertRegex(notes, "second.h5 isn't joined to .*first.h5, because its version of consim didn't record")

    def test_equal_models_from_two_clusters_keep_their_own_times(self):
        chains = []
        for name, time in (("fast", "10 ms"), ("slow", "70 ms")):
            first = self.train(f"{name}/first", f"cluster.step_time={time}")
            chains.append([first, self.train(f"{name}/second", after=first)])
        folders = (self.folder / "fast", self.folder / "slow")
        curves, _, _ = self.plot(*folders, "--value", "test_loss", "--against", "simulated_time")
        self.assertEqual(len(curves), 2)
        for curve, parts in zip(curves, chains):
            self.assert_shows(curve, *(column(parts, f"evaluations/{one}") for one in ("simulated_time", "test_loss")))

    def test_seeds_whose_first_parts_stop_early_are_aligned_by_part(self):
        ends = []
        for seed in (1, 2):  # the straggler of each seed decides when the time is up
            jitter = 'cluster.jitter={kind="lognormal",sigma=1.5}'
            rounds = 'algorithm={kind="local_sgd",local_epochs=1}'  # so that the runs stop after whole epochs
            limits = ("run.epochs=50", "run.stop_when.simulated_time=2 s", rounds)
            first = self.train(f"first-{seed}", f"seed={seed}", jitter, *limits)
            self.train(f"second-{seed}", f"seed={seed}", after=first)
            ends.append(int(column([first], "evaluations/epoch")[-1]))
        self.assertNotEqual(*ends)
        (curve,), _, notes = self.plot(self.folder, "--value", "epoch")
        self.assertIn("their seeds are averaged part by part", notes)
        epochs = [numpy.minimum(ends, epoch).mean() for epoch in range(max(ends) + 1)]
        epochs += [numpy.mean(ends) + 1, numpy.mean(ends) + 2]
        self.assert_shows(curve, numpy.array(epochs), numpy.array(epochs))

    def test_a_replaced_first_part_is_not_joined(self):
        self.train("second", after=self.train("first"))
        self.train("first", "seed=2")
        curves, _, notes = self.plot(self.folder)
        self.assertEqual(len(curves), 2)
        self.assertRegex(notes, "second.h5 isn't joined to .*first.h5, because it didn't start from the model")

    def test_two_files_that_could_be_the_first_part_are_not_joined(self):
        self.train("later/second", after=self.train("fast/first"))
        self.train("slow/first", "cluster.step_time=70 ms")
        (self.folder / "fast").rename(self.folder / "moved")
        later, moved, slow = (self.folder / name for name in ("later", "moved", "slow"))
        self.assertEqual(len(self.plot(later, moved)[0]), 1)
        curves, _, notes = self.plot(later, moved, slow)
        self.assertEqual(len(curves), 3)
        self.assertIn("several files of that name have its model", notes)

    def test_fine_tuning_on_another_dataset_is_not_joined(self):
        images = ("workload.dataset=synthetic_images", "workload.channels=1", "workload.height=8", "workload.width=8")
        self.train("second", *images, after=self.train("first"))
        self.assertEqual(len(self.plot(self.folder)[0]), 2)

    def test_a_model_with_new_layers_is_not_joined(self):
        first = self.train("first")
        with h5py.File(first) as file:
            layer = max(file["model"]).rpartition(".")[0]
        self.train("second", after=f'{{file="{first}",new_layers=["{layer}"]}}')
        self.assertEqual(len(self.plot(self.folder)[0]), 2)


if __name__ == "__main__":
    unittest.main()
