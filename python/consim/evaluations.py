"""Evaluates the model that a result has stored."""

from __future__ import annotations

import contextlib
import dataclasses
import numbers
import pathlib
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

from consim import _engine, runs
from consim._output._notes import warn_caller
from consim._result_arguments import Source, path_of
from consim._resume import stored

if TYPE_CHECKING:
    from torch import Tensor, nn

    from consim.built_in import Data

_MAX_SAMPLES = 100_000_000  # as for the command's options


def evaluate(
    result: Source,
    *,
    model: nn.Module | Callable[..., nn.Module] | None = None,
    loss: Callable[..., Tensor] | None = None,
    step: Callable[..., Any] | None = None,
    train: Data | runs.NodeData | None = None,
    test: Data | None = None,
    collate_fn: Callable[[list[Any]], Any] | None = None,
    local_test: runs.NodeData | None = None,
    partition: runs.Partition | None = None,
    metrics: Mapping[str, Any] | None = None,
    sharpness: bool = False,
    recompute_batch_norm: bool = False,
    train_samples: int | None = None,
    test_samples: int | None = None,
    gradient_samples: int | None = None,
    threads: int | None = None,
    device: str | None = None,
) -> dict[str, float]:
    """Measures the loss, accuracy and sharpness of a result's averaged model, like `consim evaluate`.

    A built-in model needs only the result and its dataset. For a custom model, pass the model, its loss and its data as
    for `consim.run`. They may differ from those of the run, so you can use another test set or new metrics. The
    model that you pass is not modified.

    Args:
        result: The `Result` or the result file of a run that has stored its model (`output.models`).
        model: The custom model, or a function that returns it, which gets the run's seed and params. The stored
            tensors replace its trained parameters and its buffers. Frozen parameters aren't stored, so they must be
            those of the run; a warning says if they may not be.
        loss: Its loss function.
        step: Its step function, instead of `loss`.
        train: Its training samples, on which the training loss and the Hessian are measured.
        test: Its test samples. They are used even if the run has evaluated on validation samples.
        collate_fn: A function that turns a list of samples into a batch.
        local_test: Instead of `test`, a test set for each node. The averaged model is evaluated on all of them.
        partition: The sample indices of each node.
        metrics: Custom metrics by name. The metric "f1" is returned as "test_f1".
        sharpness: Also measure the largest eigenvalue and the trace of the Hessian.
        recompute_batch_norm: Use the batch-norm statistics of the training samples instead of the stored ones.
        train_samples: The maximum number of training samples; by default the run's.
        test_samples: The maximum number of test samples; by default the run's.
        gradient_samples: The maximum number of training samples for the gradient and the Hessian; by default the
            run's, or else 1000 with `sharpness`.
        threads: The number of threads; by default one per available core. Results don't depend on it.
        device: The device that computes, as for `consim.run`.

    Returns:
        The "step" after which the model was stored, and the scores under their names in `Result.evaluations`, such as
        "test_accuracy" and "hessian_eigenvalue". A score that wasn't measured is NaN.

    Raises:
        InputError: The result has no model, its dataset has changed, or its custom model is missing or doesn't fit.

    Example:
        >>> import torch
        >>> x = torch.randn(256, 4)
        >>> data = (x, (x.sum(1) > 0).long())
        >>> task = dict(model=torch.nn.Linear(4, 2), loss=torch.nn.functional.cross_entropy, train=data, test=data)
        >>> result = consim.run({"topology": {"family": "ring", "nodes": 4}, "run": {"steps": 20}}, **task)
        >>> consim.evaluate(result, **task, sharpness=True)["hessian_eigenvalue"] > 0
        True
    """
    work = runs.Work.of({**locals(), "backend": "host", "kernels": True})
    options = _engine.EvaluationOptions()
    options.sharpness, options.recompute_batch_norm = bool(sharpness), bool(recompute_batch_norm)
    limits = {"train_samples": train_samples, "test_samples": test_samples, "gradient_samples": gradient_samples}
    for name, limit in limits.items():
        if limit is None:
            continue
        if not (isinstance(limit, numbers.Integral) and 1 <= int(limit) <= _MAX_SAMPLES):
            raise _engine.InputError(f"{name}: found {limit!r}; expected an integer from 1 to {_MAX_SAMPLES}")
        setattr(options, name, int(limit))
    options.threads, options.device = work.workers, work.device_name
    if model is None:
        runs.task_of(work)  # rejects the arguments that need a model
    path, notes = str(pathlib.Path(path_of(result)).absolute()), []  # the model may change the working directory
    with contextlib.ExitStack() as stack:
        stack.enter_context(stored.with_their_rule([pathlib.Path(path)]))
        runners = runs.Runners(work, stack)

        def custom(params: dict[str, Any], clients: int, seed: int) -> tuple[Any, Any, int]:
            from consim._task.training import Runner

            runners.work = own = work.for_params(params, clients).for_seed(seed)
            runners.prepare_pytorch()
            task = runs.task_of(own)
            notes.extend(stored.notes_on_frozen(task, path))
            task = dataclasses.replace(task, data=dataclasses.replace(task.data, keeps_test=True))
            runners.add(runner := Runner(task, own.options))
            return task, runner, task.use_nodes(clients)

        scores = _engine.evaluate(path, options, None if model is None else custom, runners.built_in, warn_caller)
    if test is not None and local_test is not None:
        notes.append("local_test has no effect, since only the averaged model is evaluated, on test")
    for note in [*notes, *(note for one in runners.all for note in one.findings.notes)]:
        warn_caller(note)
    return scores
