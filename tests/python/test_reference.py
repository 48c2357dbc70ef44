"""Custom models train as in the plain PyTorch program of reference.py, with any number of threads or processes."""

import functools
import os
import random
import unittest
from unittest import mock

import idioms
import reference
import torch
import zoo
from environment import current
from reference import Setup

import consim

# Both sides compute the same float32 gradients, but round the update and the mixing differently, by 6e-8 for numbers
# of size 1. A few steps amplify that, most of all through normalization over four samples. An idiom that is lost
# changes parameters by 1e-3 or more.
TOLERANCE = 2e-5


class Reference(unittest.TestCase):
    def setUp(self):
        torch.set_num_threads(1)

    @current
    def test_real_architectures_train_as_in_pytorch(self):
        self.assertGreaterEqual(len(zoo.ZOO), 25)
        for name, make in zoo.ZOO.items():
            with self.subTest(name):
                result, nodes = reference.compare(make, Setup(steps=2, optimizer="momentum"), TOLERANCE)
                self.assertEqual(result.notes, [])
                case = nodes[0]
                case.model.load_state_dict(result.state_dict())
                with torch.no_grad():
                    loss = float(case.loss(case.model.eval()(case.inputs), case.targets))
                self.assertAlmostEqual(result.evaluations.test_loss.iloc[-1], loss, delta=TOLERANCE * loss)

    def compare_each_idiom(self, **options):
        for name in idioms.IDIOMS:
            with self.subTest(name):
                setup = Setup(steps=7, batch_size=8, optimizer="adamw")
                result, _ = reference.compare(functools.partial(idioms.build, name), setup, TOLERANCE, **options)
                self.assertEqual(result.notes, [])

    def test_each_idiom_trains_as_in_pytorch(self):
        self.compare_each_idiom(workers=())

    def test_each_idiom_is_bitwise_reproducible_with_threads_and_processes(self):
        self.compare_each_idiom()

    def test_the_comparison_fails_if_a_result_lacks_the_state_of_the_loss(self):
        make = functools.partial(idioms.build, "loss_with_parameters")
        reference.compare(make, Setup(), TOLERANCE, workers=())
        with mock.patch.object(consim.Result, "loss_state_dict", return_value={}):
            with self.assertRaisesRegex(AssertionError, "log_variance"):
                reference.compare(make, Setup(), TOLERANCE, workers=())

    def test_a_running_maximum_is_kept_although_the_first_steps_only_raise_it(self):
        make = functools.partial(idioms.build, "slotted_counter", "running_maximum", "penalty_in_loss")
        reference.compare(make, Setup(steps=8, batch_size=8), TOLERANCE)

    def test_a_growing_cache_stays_consistent_beside_state_that_is_averaged(self):
        make = functools.partial(idioms.build, "annealed", "growing_cache", "lazy_cache", "resizing_observer")
        reference.compare(make, Setup(nodes=3, steps=6, batch_size=8), TOLERANCE)

    def test_random_combinations_of_idioms_train_as_in_pytorch(self):
        for seed in range(int(os.environ.get("CONSIM_COMBINATIONS", 15))):
            chance = random.Random(seed)
            names = chance.sample(sorted(idioms.IDIOMS), chance.randint(2, 5))
            setup = Setup(chance.randint(3, 5), 6, 8, chance.choice(sorted(reference.OPTIMIZERS)))
            with self.subTest(seed=seed, names=names, setup=setup):
                reference.compare(functools.partial(idioms.build, *names), setup, TOLERANCE)


if __name__ == "__main__":
    unittest.main()
