"""Steps to a suboptimality of 1e-6 on random quadratics with 32 nodes, for three levels of heterogeneity.

Source: epfml/relaysgd (commit e1e332b), paper-figures/appendix_figure_7_heterogeneity.ipynb. Its tuner halves a
learning rate before it records it, so the rates here are twice the printed ones.
"""

import math
import pathlib

import torch
from comparison import Row, compare

import consim

NODES, DIMENSION = 32, 10
METHODS = {
    "d2": ("ring", {}),
    "gradient_tracking": ("ring", {"form": "adapt_then_combine"}),
    "relaysgd": ("path", {}),
}
ROWS = [
    Row(f"{kind},heterogeneity={heterogeneity}", str(steps), {"kind": kind, "zeta2": heterogeneity, "rate": 2 * rate})
    for kind, heterogeneity, steps, rate in [
        ("d2", 0, 18, 0.394287109375),
        ("d2", 0.1, 34, 0.1953125),
        ("d2", 10, 54, 0.15625),
        ("gradient_tracking", 0, 10, 0.4345703125),
        ("gradient_tracking", 0.1, 301, 0.019330978393554688),
        ("gradient_tracking", 10, 641, 0.0095367431640625),
        ("relaysgd", 0, 51, 0.869140625),
        ("relaysgd", 0.1, 51, 0.869140625),
        ("relaysgd", 10, 54, 0.8984375),
    ]
]
CHECKED_STEPS = torch.logspace(0, 4, 1000, dtype=torch.float64).round().tolist()  # as in the notebook


def problem(zeta2: float, seed: int) -> tuple[torch.Tensor, torch.Tensor, torch.Tensor]:
    """Returns A_i and b_i of the losses ‖A_i x − b_i‖²/2, and the minimizer of their mean, which has length 1.

    The singular values of A_i run from 0.5 to 1, and the gradients at the minimizer have a mean square of zeta2."""
    generator = torch.Generator().manual_seed(seed)

    def draw(*shape: int) -> torch.Tensor:
        return torch.randn(shape, dtype=torch.float64, generator=generator)

    u, _, vt = torch.linalg.svd(draw(NODES, DIMENSION, DIMENSION))
    a = u * torch.linspace(0.5, 1, DIMENSION, dtype=torch.float64) @ vt
    b = a @ draw(NODES, DIMENSION, 1)
    b -= a @ torch.linalg.lstsq(a.flatten(0, 1), b.flatten(0, 1)).solution
    b *= math.sqrt(zeta2 / (a.mT @ b).square().sum((1, 2)).mean().item())
    best = torch.nn.functional.normalize(draw(DIMENSION, 1), dim=0)
    return a, b + a @ best, best


def loss(outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
    return DIMENSION / 2 * (outputs - targets).square().mean()


def measure(row: Row, seed: int, folder: pathlib.Path) -> float:
    """A node's samples are the rows of its matrix, and a batch has all of them."""
    a, b, best = (one.float() for one in problem(row.keys["zeta2"], seed))
    family, options = METHODS[row.keys["kind"]]
    scenario = {
        "topology": {"family": family, "nodes": NODES},
        "workload": {"batch_size": DIMENSION},
        "optimizer": {"learning_rate": row.keys["rate"]},
        "algorithm": {"kind": row.keys["kind"], **options},
        "run": {
            "steps": 10_000,
            "evaluate_every_steps": 1,
            "evaluation_batch_size": NODES * DIMENSION,
            "train_samples_evaluated": 0,
            "evaluate_local_models": "never",
        },
    }
    model = torch.nn.Linear(DIMENSION, 1, bias=False)
    torch.nn.init.zeros_(model.weight)
    result = consim.run(
        scenario,
        model=model,
        loss=loss,
        train=[*zip(a, b)],
        test=(a.flatten(0, 1), (a @ best).flatten(0, 1)),
        callbacks=[lambda found: found["step"] in CHECKED_STEPS and 2 * found["test_loss"] < 1e-6],
        output=folder / f"seed={seed}.h5",
        overwrite=True,
    )
    return float(result.attributes["steps_done"])


if __name__ == "__main__":
    compare(__doc__, ROWS, measure, seeds=[0])
