"""A schedule in epochs or rounds gets a note or an error, and the same schedule in steps gets neither."""

import math
import unittest
import warnings

import torch
from environment import current
from torch.nn import functional as F
from torch.optim import lr_scheduler as lr

import consim
from consim._updates import recipe, schedule_units

# Each schedule is written for a run of `n` units.
SCHEDULES = {
    "CosineAnnealingLR": lambda o, n: lr.CosineAnnealingLR(o, n),
    "CosineAnnealingLR with a floor": lambda o, n: lr.CosineAnnealingLR(o, n, 0.01),
    "CosineAnnealingWarmRestarts": lambda o, n: lr.CosineAnnealingWarmRestarts(o, n // 4),
    "CosineAnnealingWarmRestarts that grow": lambda o, n: lr.CosineAnnealingWarmRestarts(o, n // 4, 2),
    "CyclicLR": lambda o, n: lr.CyclicLR(o, 0.01, 0.1, n // 4),
    "CyclicLR with a slow descent": lambda o, n: lr.CyclicLR(o, 0.01, 0.1, n // 4, n // 2),
    "ExponentialLR": lambda o, n: lr.ExponentialLR(o, 0.01 ** (1 / n)),
    "LambdaLR": lambda o, n: lr.LambdaLR(o, lambda t: 1 - t / n),
    "LambdaLR of a parabola": lambda o, n: lr.LambdaLR(o, lambda t: (1 - t / n) ** 2),
    "LambdaLR of a table": lambda o, n: lr.LambdaLR(o, [1 - t / n for t in range(n)].__getitem__),
    "LinearLR": lambda o, n: lr.LinearLR(o, 1, 0.1, n),
    "MultiStepLR": lambda o, n: lr.MultiStepLR(o, [n // 2, 3 * n // 4]),
    "MultiplicativeLR": lambda o, n: lr.MultiplicativeLR(o, lambda t: 0.01 ** (1 / n)),
    "OneCycleLR": lambda o, n: lr.OneCycleLR(o, 0.1, n),
    "PolynomialLR": lambda o, n: lr.PolynomialLR(o, n, 2),
    "StepLR": lambda o, n: lr.StepLR(o, n // 3),
    "SequentialLR": lambda o, n: lr.SequentialLR(
        o, [lr.LinearLR(o, 0.1, 1, n // 4), lr.CosineAnnealingLR(o, n - n // 4)], [n // 4]
    ),
    "ChainedScheduler": lambda o, n: lr.ChainedScheduler([lr.ConstantLR(o, 0.1, n // 4), lr.MultiStepLR(o, [n // 2])]),
}
# A warm-up alone is right in either unit, and a scheduler that needs a metric is rejected.
WITHOUT_HORIZON = {"ConstantLR", "ReduceLROnPlateau", "LRScheduler"}
RUNS = [(12, 10), (20, 48), (100, 390)]  # the number of units, and the steps in each


def said(make, horizon, steps, units=()):
    optimizer = torch.optim.SGD([torch.nn.Parameter(torch.zeros(1))], 0.1, 0.9)
    try:
        rates = recipe.scheduled([optimizer], lambda one: make(one, horizon), steps)[0, "lr"]
    except consim.InputError as error:
        return str(error)
    return schedule_units.note_on(rates, units)


def notes_of(scheduler, groups=lambda model: model.parameters()):
    data = torch.zeros(80, 3), torch.arange(80) % 2
    scenario = {"topology": {"family": "complete", "nodes": 2}, "workload": {"batch_size": 4}, "run": {"epochs": 4}}
    task = {"model": torch.nn.Linear(3, 2), "loss": F.cross_entropy, "train": data, "test": data, "threads": 1}
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        result = consim.run(scenario, **task, optimizer=lambda m: torch.optim.SGD(groups(m), 0.1), scheduler=scheduler)
    return " ".join(result.notes)


class Units(unittest.TestCase):
    def check(self, schedules):
        for name, make in schedules.items():
            for count, length in RUNS[: 3 if name == "CosineAnnealingLR" else 2]:
                with self.subTest(name, count=count):
                    steps = count * length
                    self.assertIn("convert its epochs to steps", said(make, count, steps, [length]))
                    self.assertEqual(said(make, steps, steps, [length]), "")

    def test_the_schedulers_of_pytorch(self):
        base = getattr(lr, "LRScheduler", lr._LRScheduler)
        public = {name for name, one in vars(lr).items() if isinstance(one, type) and issubclass(one, base)}
        self.assertEqual({name for name in public if name[0] != "_"} - WITHOUT_HORIZON - SCHEDULES.keys(), set())
        self.check(SCHEDULES)

    @current
    def test_the_schedulers_of_transformers(self):
        from transformers import get_scheduler

        def schedule(name, **options):
            return lambda o, n: get_scheduler(name, o, n // 10, n, scheduler_specific_kwargs=options)

        names = ("linear", "cosine", "cosine_with_restarts", "polynomial")
        self.check({**{one: schedule(one) for one in names}, "floor": schedule("cosine_with_min_lr", min_lr=0.01)})

    def test_unusual_schedules_in_steps_get_no_note(self):
        for name, make in {
            "a warm-up alone": lambda o, n: lr.LinearLR(o, 0.1, 1, 5),
            "a constant warm-up": lambda o, n: lr.ConstantLR(o, 0.1, 5),
            "inverse square root": lambda o, n: lr.LambdaLR(o, lambda t: min(t / 5, math.sqrt(5 / (t + 1)))),
            "a restart in each epoch": lambda o, n: lr.CosineAnnealingWarmRestarts(o, 10),
            "a restart in each round": lambda o, n: lr.CosineAnnealingWarmRestarts(o, 7),
            "a cycle in each epoch": lambda o, n: lr.CyclicLR(o, 0.01, 0.1, 5),
            "a staircase of epochs": lambda o, n: lr.LambdaLR(o, lambda t: 1 + math.cos(math.pi * (t // 10) / 40)),
            "a longer horizon": lambda o, n: lr.CosineAnnealingLR(o, 10 * n),
            "a slightly shorter horizon": lambda o, n: lr.CosineAnnealingLR(o, n - 10),
            "one early drop": lambda o, n: lr.MultiStepLR(o, [n // 3]),
        }.items():
            with self.subTest(name):
                self.assertEqual(said(make, 400, 400, [10, 7]), "")

    def test_a_decay_in_rounds_needs_no_knowledge_of_their_length(self):
        for name in ("CosineAnnealingLR", "LinearLR", "MultiStepLR", "PolynomialLR", "SequentialLR", "StepLR"):
            with self.subTest(name):
                self.assertIn("rounds", said(SCHEDULES[name], 20, 80))

    def test_a_run_stores_the_note(self):
        self.assertIn("minimum in step 4 of 40", notes_of(lambda one: lr.CosineAnnealingLR(one, 4)))
        self.assertIn("new cycle after 4 of 40", notes_of(lambda one: lr.CosineAnnealingWarmRestarts(one, 4)))
        self.assertEqual(notes_of(lambda one: lr.CosineAnnealingLR(one, 40)), "")
        with self.assertRaisesRegex(consim.InputError, "ValueError in step . of 40.*convert its epochs"):
            notes_of(lambda one: lr.OneCycleLR(one, 0.1, 4))

    def test_a_later_group_is_checked_if_the_first_is_constant(self):
        notes = notes_of(
            lambda one: lr.LambdaLR(one, [lambda t: 1, lambda t: max(0.1, 1 - t / 4)]),
            lambda model: [{"params": [one]} for one in model.parameters()],
        )
        self.assertIn("stays at 0.01 from step 4 of 40", notes)


if __name__ == "__main__":
    unittest.main()
