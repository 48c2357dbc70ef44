"""Loss scales that a launched program applies by hand: `train_loss` against the losses that the program computes."""

import unittest
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist
from environment import launches
from launching import CLUSTER, launch
from numpy.testing import assert_allclose
from torch import Tensor, nn

import consim

Call = Callable[..., Any]
Way = tuple[Call, Call]  # calls backward on a loss, and treats a parameter's gradient; both also get the scale
ROUNDING = 1e-6  # a few operations in float32


def divide(weight: Any, scale: float) -> None:
    weight.grad /= scale


def scaled(loss: Tensor, scale: float) -> None:
    torch.autograd.backward(loss * scale)


def through_a_copy(weight: Any, scale: float) -> None:
    weight.grad.copy_((weight.grad.double().flatten() / scale).view_as(weight))


def after_a_sum(weight: Any, scale: float) -> None:
    dist.all_reduce(weight.grad)
    weight.grad.div_(scale * dist.get_world_size())


def in_two_passes(loss: Tensor, scale: float) -> None:
    for _ in range(2):
        torch.autograd.backward(loss * scale / 2, retain_graph=True)


def steps(ways: list[Way], scale: float) -> list[float]:
    """Takes a step in each way, with a growing scale. Returns the losses."""
    model, losses = nn.Linear(3, 1, bias=False), []
    optimizer = torch.optim.SGD(model.parameters(), 1 / scale, momentum=1 / scale)
    for number, (backward, unscale) in enumerate(ways):
        optimizer.zero_grad()
        losses.append((loss := model(torch.randn(int(scale), 3)).square().mean()).item())
        backward(loss, scale + number)
        unscale(model.weight, scale + number)
        optimizer.step()
    return losses


def run(body: Call, cluster: Any = CLUSTER) -> tuple[Any, Any, str]:
    """Returns the recorded losses, the mean of those that the ranks return, and the notes."""
    result = launch(lambda rank: body(), 2, cluster)
    own = torch.tensor(result.summary["return_values"], dtype=torch.float64).mean(0).numpy()
    return result.steps.train_loss, own, result.attributes.get("script_notes", "")


@launches
class Scales(unittest.TestCase):
    def test_a_factor_by_which_the_gradients_are_divided_is_left_out(self) -> None:
        ways: list[Way] = [
            (scaled, divide),
            (scaled, through_a_copy),
            (scaled, after_a_sum),
            (scaled, lambda weight, scale: setattr(weight, "grad", 1 / torch.tensor(scale) * weight.grad)),
            (scaled, lambda weight, scale: torch._foreach_mul_([weight.grad], 1 / scale)),
            (lambda loss, scale: (torch.tensor([scale]) * loss).double().sum().backward(), divide),
            (lambda loss, scale: loss.mul_(scale).backward(), divide),
            (lambda loss, scale: (loss / (1 / scale)).backward(), divide),
            (lambda loss, scale: (loss / 4 * scale + 0.75 * loss * scale).backward(), divide),
            (lambda loss, scale: loss.backward(torch.tensor(scale)), divide),
            (in_two_passes, divide),
        ]
        for cluster in (CLUSTER, {}):
            recorded, own, notes = run(lambda: steps(ways, 100.0), cluster)
            assert_allclose(recorded, own, ROUNDING)
            self.assertNotIn("loss scale", notes)

    def test_weights_stay_in_the_loss(self) -> None:
        ways: dict[float, Way] = {
            4: (scaled, lambda weight, scale: torch.ones(3) / scale),  # the batch, rate and momentum have a 4 too
            6: (lambda loss, scale: (scale * loss + loss).backward(), divide),
            0.25: (lambda loss, scale: (loss / 4).backward(), lambda weight, scale: weight.grad.mul_(4)),
            2: (lambda loss, scale: scaled(loss, 2), lambda weight, scale: after_a_sum(weight, 1)),
        }
        recorded, own, notes = run(lambda: steps(list(ways.values()), 4.0))
        assert_allclose(recorded, own * list(ways), ROUNDING)
        self.assertEqual(notes.count("if that is a loss scale"), 1)

    def test_a_dynamic_scale_may_skip_updates_and_fall_below_1(self) -> None:
        def body() -> list[float]:
            model, losses, scale = nn.Linear(3, 1, bias=False), [], 8.0
            model.weight.register_hook(lambda gradient: gradient if len(losses) == 2 else gradient / scale)
            for _ in range(3):
                losses.append((loss := model(torch.randn(3)).square().sum()).item())
                scaled(loss, scale)
                consim.end_step()
                scale /= 3.2
            return losses

        assert_allclose(*run(body)[:2], ROUNDING)


if __name__ == "__main__":
    unittest.main()
