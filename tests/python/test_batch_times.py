"""Each batch takes its own time. The oracle is a run of one step on a tensor with the shape that the step has seen."""

import copy
import functools
import itertools
import unittest
import warnings
from typing import Any

import numpy
import torch
from interruption import resumed
from torch import Tensor, nn

import consim

torch.manual_seed(0)
TEXTS = [torch.ones(length, dtype=torch.long) for length in [8] * 22 + [24] * 6 + [40] * 3 + [96]]
MODEL = nn.Sequential(nn.Embedding(2, 8), nn.Linear(8, 8))
DEVICE = {"description": "a test", "sources": ["[R] made up"], "memory_bandwidth": "1 GB/s"}
SLOW, FAST = ({**DEVICE, "peak_fp32": f"{rate} MFLOP/s"} for rate in (1, 3))
SCENARIO = {
    "topology": {"family": "complete", "nodes": 1},
    "cluster": {"device": SLOW, "network": {"latency": "0 s", "bandwidth": "1e9 GB/s", "collective": "ring"}},
    "workload": {"batch_size": 4},
    "run": {"steps": 12, "train_samples_evaluated": 0},
}
TIMING = {"run.timing_only": True}
SEEN: dict[tuple[int, int], tuple[int, ...]] = {}  # the shape of the batch, by step and node


def pad(texts: list[Tensor]) -> Tensor:
    return nn.utils.rnn.pad_sequence(texts, batch_first=True)


def step(model: nn.Module, tokens: Tensor) -> Any:
    return model(tokens).square().mean()


def recording_step(model: nn.Module, tokens: Tensor, context: consim.Context) -> Any:
    if model.training:
        SEEN[context.step, context.node] = tuple(tokens.shape)
    return step(model, tokens)


TASK: dict[str, Any] = {"model": MODEL, "step": step, "train": TEXTS, "test": TEXTS[:4], "collate_fn": pad}


def run(keys: dict[str, Any], **arguments: Any) -> consim.Result:
    SEEN.clear()
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.run(SCENARIO, set=keys, progress=False, **{**TASK, **arguments})


@functools.cache
def seconds_of(shape: tuple[int, ...], is_fast: bool = False) -> float:
    tokens = torch.ones(shape, dtype=torch.long)
    keys = {**TIMING, "run.steps": 1, "workload.batch_size": shape[0], "cluster.device": FAST if is_fast else SLOW}
    return run(keys, train=tokens, test=tokens, collate_fn=None).simulated_seconds


class BatchTimes(unittest.TestCase):
    def assert_takes(self, result: consim.Result, seconds: float) -> None:
        self.assertAlmostEqual(result.simulated_seconds, seconds, delta=1e-7)  # each duration is rounded to 1 ns

    def test_a_run_takes_the_sum_of_its_batches_whether_it_trains_or_not(self) -> None:
        def crop(texts: list[Tensor]) -> Tensor:
            return pad(texts)[:, : int(torch.randint(1, 4, ())) * 8]

        for collate in (pad, crop):
            trained = run({}, step=recording_step, collate_fn=collate)
            shapes = list(SEEN.values())
            self.assertEqual(len(shapes), 12)
            self.assertGreater(len(set(shapes)), 2)
            self.assert_takes(trained, sum(map(seconds_of, shapes)))
            for model in (MODEL, copy.deepcopy(MODEL).to("meta")):
                timed = run(TIMING, model=model, collate_fn=collate)
                self.assertEqual(timed.simulated_seconds, trained.simulated_seconds)

    def test_the_slowest_batch_makes_the_others_wait_and_what_ifs_know_it(self) -> None:
        keys = {"topology.nodes": 2, "algorithm.kind": "allreduce", "cluster.device": [SLOW, FAST]}
        keys["cluster.stragglers"] = {"kind": "nodes", "slow": {"1": 2}}
        result = run(keys, step=recording_step)
        pairs = [(SEEN[k, 0], SEEN[k, 1]) for k in range(12)]
        self.assert_takes(result, sum(max(seconds_of(slow), 2 * seconds_of(fast, True)) for slow, fast in pairs))
        keys.update({**TIMING, "cluster.device": SLOW, "cluster.network.latency": "1 ms"})
        found = run(keys).explain(what_if=True)
        self.assertNotIn("timed again", str(found.notes))
        self.assertGreater(len(found.what_if), 1)
        for row in found.what_if.itertuples():
            self.assertEqual(run({**keys, **row.set}).simulated_seconds, row.seconds, row)

    def test_micro_batches_and_dicts_have_their_own_shapes(self) -> None:
        task = {"collate_fn": lambda texts: {"ids": pad(texts)}, "step": lambda model, batch: step(model, batch["ids"])}
        tiny = {**TIMING, "run.steps": 32, "workload.batch_size": 1}  # an epoch, in which each text is padded alone
        self.assert_takes(run(tiny, collate_fn=None), sum(seconds_of((1, len(text))) for text in TEXTS))
        one = run({**tiny, "run.steps": 8, "workload.batch_size": 4, "workload.micro_batch_size": 1}, **task)
        # The optimizer's steps and the sums of gradients differ, which are under 5 % of the work of a short text.
        numpy.testing.assert_allclose(one.simulated_seconds, run(tiny, **task).simulated_seconds, rtol=0.05)

    def test_a_short_last_batch_takes_less_time(self) -> None:
        tokens = torch.ones(9, 8, dtype=torch.long)
        task: dict[str, Any] = {"train": tokens, "test": tokens, "collate_fn": None}
        result = run({"algorithm": {"kind": "fedavg", "local_epochs": 1}, "run.steps": 6}, **task)
        self.assert_takes(result, 2 * (2 * seconds_of((4, 8)) + seconds_of((1, 8))))
        self.assertNotIn("timed again", str(result.explain(what_if=True).notes))

    def test_a_given_step_time_applies_to_all_batches(self) -> None:
        self.assert_takes(run({"cluster.step_time": "1 s"}), 12)

    def test_threads_and_resuming_change_nothing(self) -> None:
        keys = {"topology.nodes": 2}
        again = resumed(self, SCENARIO, set=keys, progress=False, **TASK)
        self.assertEqual(again.attributes["trajectory_hash"], run(keys, threads=1).attributes["trajectory_hash"])

    def test_a_dataset_does_not_remember_that_it_was_read_in_advance(self) -> None:
        class Remembering(torch.utils.data.Dataset[Tensor]):
            def __init__(self, tickets: Any) -> None:
                self.reads: list[tuple[int, int]] = []
                self.tickets = tickets

            def __len__(self) -> int:
                return len(TEXTS)

            def __getitem__(self, index: int) -> Tensor:
                self.reads.append((index, next(self.tickets) if self.tickets else 0))
                return TEXTS[index]

        for has_iterator in (False, True):
            modeled, given = (Remembering(itertools.count() if has_iterator else None) for _ in range(2))
            notes = run({}, train=modeled).notes
            run({"cluster.step_time": "1 s"}, train=given)
            self.assertEqual(modeled.reads, given.reads)
            self.assertEqual("would consume a count" in str(notes), has_iterator)
