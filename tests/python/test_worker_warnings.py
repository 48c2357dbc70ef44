"""The warnings of a step reach the caller from worker processes. The oracle is the run with a single worker."""

import warnings

import pytest
import torch
from environment import forks

import consim
from consim._output import relayed_warnings

SCENARIO = {"topology": {"family": "ring", "nodes": 4}, "workload": {"batch_size": 4}, "run": {"steps": 8}}
DATA = torch.eye(4).repeat(8, 1), torch.arange(32) % 2


class OddBatch(UserWarning):
    pass


def heard(category, filters, **workers):
    def step(model, batch, context):
        if model.training and context.step >= 5:
            warnings.warn(f"odd batch in step {context.step}", category, stacklevel=1)
        return torch.nn.functional.cross_entropy(model(batch[0]), batch[1])

    model = torch.nn.Sequential(torch.nn.Dropout(0.2), torch.nn.Linear(4, 2))
    with warnings.catch_warnings(record=True) as record:
        warnings.simplefilter("ignore")
        warnings.filterwarnings(message="odd batch", **filters)
        consim.run(SCENARIO, model=model, step=step, train=DATA, test=DATA, **workers)
    return sorted((str(one.message), one.category, one.filename, one.lineno) for one in record)


@forks
@pytest.mark.parametrize(
    ("category", "filters", "count"),
    [
        (OddBatch, {"action": "always"}, 12),  # 4 nodes in 3 steps
        (DeprecationWarning, {"action": "always", "module": __name__}, 12),
        (UserWarning, {"action": "default"}, 3),  # each text once
        (UserWarning, {"action": "always", "module": "another"}, 0),
    ],
)
def test_the_caller_gets_what_one_worker_gives(category, filters, count):
    expected = heard(category, filters, threads=1, processes=False)
    assert len(expected) == count
    assert heard(category, filters, processes=2) == heard(category, filters, threads=2) == expected


@forks
def test_a_filter_turns_a_warning_into_the_error_of_the_run():
    with pytest.raises(OddBatch, match="step 5"):
        heard(OddBatch, {"action": "error"}, processes=2)


@forks
def test_a_class_that_cannot_be_sent_arrives_as_its_base():
    class Local(OddBatch):
        pass

    assert [one[1] for one in heard(Local, {"action": "always"}, processes=2)] == [OddBatch] * 12


class Formats(UserWarning):
    def __init__(self, node, step):
        super().__init__(f"node {node} in step {step}")
        self.node = node


def test_a_warning_keeps_its_text_attributes_and_module_through_two_relays():
    """That is the way from a run's worker through an executor's worker."""
    first, second = [], []
    with warnings.catch_warnings(record=True) as record:
        warnings.simplefilter("always")
        with relayed_warnings.recording(first):
            exec("warn(Formats(2, 5))", {"warn": warnings.warn, "Formats": Formats, "__name__": "script"})
        with relayed_warnings.recording(second):
            first[0].issue()
        warnings.simplefilter("ignore")
        warnings.filterwarnings("always", category=Formats, module="script")
        second[0].issue()
    assert [(str(one.message), one.message.node) for one in record] == [("node 2 in step 5", 2)]
