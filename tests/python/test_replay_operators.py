"""A replay gives the eager values and gradients, or is refused: PyTorch's own samples of each operator."""

import itertools
import warnings

import pytest
import torch
from environment import IS_CURRENT
from torch.utils import _pytree as pytree

from consim._gradients.replay import Deviation, Replay
from consim._gradients.tape import Tape

pytestmark = pytest.mark.skipif(not IS_CURRENT, reason="needs a current PyTorch")

SAMPLES = 25  # of each operator


def step(operator, arguments, mode):
    """Returns the results and the gradients, of a loss that has no special values."""
    first, args, kwargs = arguments
    with mode:
        results = [one for one in pytree.tree_leaves(operator(first, *args, **kwargs)) if isinstance(one, torch.Tensor)]
        loss = sum((one * 0.7).sin().sum() for one in results if one.requires_grad)
    inputs = [one for one in pytree.tree_leaves(arguments) if getattr(one, "requires_grad", False)]
    gradients = torch.autograd.grad(loss, inputs, allow_unused=True)
    return results + [one for one in gradients if one is not None]


def verdict(operator, sample):
    def copied(one):
        return one.detach().clone().requires_grad_(one.requires_grad)

    arguments = pytree.tree_map_only(torch.Tensor, copied, (sample.input, sample.args, sample.kwargs))
    try:
        with Tape() as tape:
            results = step(operator, arguments, tape.watching())
        replay = Replay(tape, list(map(tape.place, results)), 1 << 30)
        for one in (one for one in pytree.tree_leaves(arguments) if getattr(one, "requires_grad", False)):
            one.data.mul_(0.9)
        expected = step(operator, pytree.tree_map_only(torch.Tensor, copied, arguments), torch.enable_grad())
    except Exception:  # a worker would run it eagerly
        return "refused"
    try:
        replay()
    except Deviation:
        return "refused"
    pairs = zip(replay.results, expected, strict=True)
    return "same" if all(torch.equal(a.nan_to_num(), b.nan_to_num()) for a, b in pairs) else "differs"


def test_each_differentiable_operator():
    from torch.testing._internal.common_methods_invocations import op_db

    verdicts = {"same": set(), "refused": set(), "differs": set()}
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        for operator in (one for one in op_db if one.supports_autograd and torch.float32 in one.dtypes):
            torch.manual_seed(0)
            for sample in itertools.islice(operator.sample_inputs_func(operator, "cpu", torch.float32, True), SAMPLES):
                verdicts[verdict(operator, sample)].add(operator.full_name)
    assert verdicts["differs"] == set()
    assert len(verdicts["same"]) > 350
    assert [str(one.message) for one in caught if "was resized" in str(one.message)] == []
