"""Collects the evidence of a task's identity: what its parts are made of, and how they behave on fixed inputs.

Nothing here runs a backward pass, after which PyTorch couldn't train in forked processes on a machine with a GPU."""

from __future__ import annotations

import contextlib
import dataclasses
import math
import sys
from collections.abc import Iterator
from typing import Any

import numpy
import torch
from torch import Tensor

from consim._data.node_data import PerNode
from consim._data.samples import Arrays, Columns, Items, Samples, UserSamples
from consim._fingerprint import hidden
from consim._fingerprint.description import TOLERANCE, Description, describe, is_setting, is_simple
from consim._fingerprint.evidence import NOTHING, Signal, Sketch, of_arrays
from consim._fingerprint.source import short_hash
from consim._loss.objectives import Objective
from consim._output import step_values
from consim._state import reach
from consim._state.findings import Findings
from consim._state.replica import Choice, Replica, Rows
from consim._state.replicas import Replicas, lock_of, trained_parameters
from consim._state.snapshot import Containers, are_same, is_dense, write
from consim._task.task import Task
from consim._torch import seeded_model, torch_state
from consim._torch.compat import autocast_type, eager
from consim._torch.nested import as_containers, cloned, tensors_in
from consim._torch.transfers import to_device
from consim._updates.recipe import Recipe

_MAX_SAMPLES, _MAX_ELEMENTS = 256, 1 << 21  # limits on what is read from a Dataset
_SAMPLE_TOLERANCE = 1e-3  # resizing an 8-bit image rounds a few pixels differently on another CPU
_WEIGHT_TOLERANCE = 1e-3  # an orthogonal initialization amplifies the rounding of another CPU
_BATCH_SIZE = 4
# Programs choose these options by the machine, and newer versions of PyTorch add the last to AdamW.
_IGNORED_OPTIONS = ("foreach", "fused", "capturable", "decoupled_weight_decay")
_CPU = torch.device("cpu")


def structure(task: Task) -> tuple[dict[str, Signal], list[Description]]:
    """Returns the evidence that doesn't require calling the user's code, and the descriptions of the task's parts."""
    model = task.model
    with lock_of(model):
        trained = trained_parameters(model, task.loss)  # many programs reinitialize them in each run
        known = {id(one): name for name, one in trained.items()}
        parts = {"model": describe(model, known)}
        unregistered = describe(model, known, with_registries=False) if parts["model"].has_registries else None
        known.update({id(one): f"model.{name}" for name, one in model.named_modules()})
        parts["loss"] = describe(task.loss, known)
        initial = of_arrays(trained.values(), TOLERANCE)
        modules = [*model.modules(), *_loss_modules(task)]
        # A run switches a model that is in evaluation mode as a whole to training mode.
        modes = [one.training or (not model.training and id(one) in known) for one in modules]
    parts.update(train=describe(_content(task.train), known), test=describe(_content(task.test), known))
    parts["collate_fn"] = describe([_collate_fn(one) for one in (task.train, task.test)], known)
    recipe, data = task.optimizer, task.data
    optional = {  # identity.OPTIONAL
        "optimizer": recipe and [recipe.optimizer, recipe.scheduler, *_parameter_flags(model)],
        "metrics": task.metrics,
        "local_test": data.local_test and [_content(data.local_test)],
        "partition": data.partition,
    }
    parts.update({name: describe(one, known) for name, one in optional.items() if one})
    signals = {
        "parameters": Signal(short_hash(f"{name}{list(one.shape)}" for name, one in trained.items())),
        "modes": Signal(short_hash(map(str, modes))),
        "autocast": Signal(str(autocast_type(torch.device(task.device).type)).removeprefix("torch.")),
    }
    for name, part in parts.items():
        signals.update({name: part.values, f"{name}.code": part.code})
    paths = Signal(short_hash(part.paths.digest for part in parts.values()))
    variables = sorted({item for part in parts.values() for item in part.environment.items()})
    signals.update(paths=paths, environment=Signal(short_hash(map(repr, variables))))
    if task.origin:  # a function is seeded, so other initial parameters come from other code
        signals["factory"] = of_arrays((one for one in model.parameters() if one.requires_grad), _WEIGHT_TOLERANCE)
    signals.update({"initial": initial, "model.fields": _read_through_model(parts)})
    if any(one.names & {"argv", "parse_args", "parse_known_args"} for one in parts.values()):
        signals["arguments"] = Signal(short_hash(sys.argv[1:]))  # the parsed values may be out of reach, in a cache
    if unregistered:
        signals["model:without_registries"] = unregistered.values
    sets = "train", "test", "local_test"
    return signals, [dataclasses.replace(one, is_data=name in sets) for name, one in parts.items()]


def _read_through_model(parts: dict[str, Description]) -> Signal:
    """Returns the fields of the model that only the step or the optimizer names, such as `model.args.mu`."""
    read = {name for reader in ("loss", "optimizer") if reader in parts for name in parts[reader].names}
    fields = [(name, value) for name, value in parts["model"].unread if name.rpartition(".")[2] in read]
    return describe(fields).values if fields else NOTHING


def with_seed(task: Task, seed: int) -> Task:
    """Returns a copy of a task whose model comes from a function, with a new model. It is only for probes."""
    assert task.origin is not None
    return dataclasses.replace(task, model=seeded_model.make(task.origin[0], seed, task.params))


def weights(task: Task) -> Signal:
    with lock_of(task.model):
        return of_arrays([*task.model.parameters(), *task.model.buffers()], _WEIGHT_TOLERANCE)


def behavior(task: Task) -> dict[str, Signal]:
    """Returns some samples, and the outputs and loss at fixed parameters. Omits what fails or is random.

    A dataset whose samples can't be compared is marked as unseen, since nothing else covers its files."""
    signals: dict[str, Signal] = {}
    with contextlib.ExitStack() as modes:
        modes.enter_context(torch.inference_mode(False))
        modes.enter_context(torch.autocast("cpu", enabled=False))
        modes.enter_context(step_values.receiving(step_values.ignore))
        for name, samples in task.data.sets.items():
            with contextlib.suppress(Exception):  # the run reports it
                if isinstance(samples, UserSamples) and _is_repeatable(samples):
                    signals[f"{name}.samples"] = _some_samples(samples)
            if isinstance(samples, UserSamples) and f"{name}.samples" not in signals:
                signals[hidden.key_of(name, "samples")] = hidden.UNSEEN
        with contextlib.suppress(Exception):
            if _is_repeatable(task.train):
                signals.update(_at_fixed_point(task))
        with contextlib.suppress(Exception):
            if task.optimizer:
                signals["optimizer:groups"] = _hyperparameters(task.optimizer)
    suffix = f":{short_hash([repr(task.params)])}" if task.params else ""  # the scenario compares the params
    return {key if "samples" in key else key + suffix: one for key, one in signals.items()}


def _hyperparameters(recipe: Recipe) -> Signal:
    """Makes the optimizers for fixed parameters, and returns the values in their groups that aren't defaults."""
    with recipe.example(0.01, fill=1.0) as (replica, optimizers):
        names = {id(one): name for name, one in [*replica.trained.items(), *replica.model.named_parameters()]}
    groups = [(type(one), dict(group)) for one in optimizers for group in one.param_groups]
    peak = 1 if recipe.takes_rate else max(float(group.get("lr") or 0) for _, group in groups)  # the scenario has it
    found = []
    for kind, group in groups:
        members = sorted(names[id(one)] for one in group["params"])
        rate = f"{float(group.pop('lr', 0) or 0) / (peak or 1):.5g}"
        values = [(key, one) for key, one in sorted(group.items()) if key not in _IGNORED_OPTIONS and is_simple(one)]
        settings = [one for one in values if all(is_setting(base, *one) for base in kind.__mro__)]
        found.append((members, kind.__name__, rate, settings))
    return describe(sorted(found, key=lambda one: one[:3])).values


def on_demand(task: Task) -> dict[str, PerNode]:
    """Returns the sets that a function loads, by the key of their signal, which includes the number of nodes."""
    found = {name: one for name, one in task.data.sets.items() if isinstance(one, PerNode) and callable(one.source)}
    return {f"{name}.nodes:{len(one.sizes)}": one for name, one in found.items()}


def of_all_nodes(samples: PerNode) -> Signal:
    """Returns each node's size, and its arrays or a few samples of its Dataset, which may come from files."""
    sketch = Sketch()
    sketch.add(samples.sizes)
    with contextlib.suppress(Exception):  # the run reports it
        if _is_repeatable(samples):
            with _reading(samples):
                for own in map(samples.of_node, range(len(samples.sizes))):
                    content = own.batch(_spread(own, _BATCH_SIZE)) if isinstance(own, Items) else _content(own)
                    for tensor in tensors_in(as_containers(content)):
                        sketch.add(tensor)
    return sketch.signal(_SAMPLE_TOLERANCE)


def _loss_modules(task: Task) -> list[torch.nn.Module]:
    module = reach.loss_module(task.loss)
    return [] if module is None else list(module.modules())


def _parameter_flags(model: torch.nn.Module) -> list[Any]:
    """Returns attributes such as `p.no_decay = True`, by which an optimizer may group the parameters."""
    found = [(name, *item) for name, one in model.named_parameters() for item in sorted(vars(one).items())]
    return [one for one in found if isinstance(one[2], (bool, int, float, str, dict)) and "_hf_" not in one[1]]


def _collate_fn(samples: Samples) -> Any:
    return getattr(samples.of_node(0) if isinstance(samples, PerNode) else samples, "collate_fn", None)


def _content(samples: Samples) -> Any:
    if isinstance(samples, PerNode):
        return (
            samples.source
            if callable(samples.source)
            else [_content(samples.of_node(i)) for i in range(len(samples.sizes))]
        )
    if isinstance(samples, Arrays):
        return samples.inputs, samples.targets
    if isinstance(samples, Items):
        return samples.dataset, len(samples), samples.labels
    return samples.columns if isinstance(samples, Columns) else samples


@contextlib.contextmanager
def _reading(samples: Samples) -> Iterator[None]:
    """Seeds a dataset's random transforms, and afterwards undoes what reading has changed, such as its cache."""
    containers = samples.reach.containers if isinstance(samples, UserSamples) else []
    # Restoring only some of them could leave a cache inconsistent.
    is_watchable = all(len(one.holder) <= reach.MAX_ITEMS for one in containers)
    generators = samples.generators
    with torch_state.generators_kept(generators), torch_state.seeded(0, generators=generators), samples.unopened():
        before = Containers(containers if is_watchable else [])
        try:
            yield
        finally:
            before.take()


def _spread(samples: Samples, count: int) -> Tensor:
    count = min(count, len(samples))
    return torch.arange(count, device="cpu") * (len(samples) - 1) // max(count - 1, 1)


def _batch(samples: Samples) -> Any:
    with _reading(samples):
        return cloned(to_device(samples.batch(_spread(samples, _BATCH_SIZE)), _CPU))


def _is_repeatable(samples: Samples) -> bool:
    first, second = (of_arrays(tensors_in(as_containers(_batch(samples))), 0) for _ in range(2))
    return first == second


def _some_samples(samples: Samples) -> Signal:
    elements = sum(one.numel() for one in tensors_in(as_containers(_batch(samples)))) // _BATCH_SIZE
    count = min(max(_MAX_ELEMENTS // max(elements, 1), 16), _MAX_SAMPLES)
    with _reading(samples):
        return of_arrays(tensors_in(as_containers(samples.batch(_spread(samples, count)))), _SAMPLE_TOLERANCE)


def _at_fixed_point(task: Task) -> dict[str, Signal]:
    """Evaluates a replica on the CPU. A second, nearby point shows how much this model amplifies rounding errors."""
    batch = _batch(task.train)
    with lock_of(task.model):
        replicas = Replicas(task.model, task.loss, _CPU, Findings(), task.params)
        with contextlib.closing(replicas):
            points = (_fixed_point(replicas.first, shift) for shift in (0, 1e-4))
            first, nearby = (_evaluate(replicas, task.objective, batch, point) for point in points)
    is_coarse = any(one.dtype in (torch.float16, torch.bfloat16) for _, one in replicas.first.inside.tensors)
    tolerances = {key: max(0.1 if is_coarse else 1e-3, 10 * one.distance(nearby[key])) for key, one in first.items()}
    return {key: dataclasses.replace(first[key], tolerance=one) for key, one in tolerances.items() if one < 1}


def _fixed_point(replica: Replica, shift: float) -> numpy.ndarray:
    """Matrices that keep the scale of their inputs, and positive vectors. `shift` is a relative perturbation."""
    noise, perturbation = numpy.random.RandomState(0).uniform(-1, 1, (2, 65521))  # a prime, so that rows differ
    row = numpy.resize((noise * (1 + shift * perturbation)).astype(numpy.float32), replica.size)
    for part in replica.parameters.split(torch.from_numpy(row)):
        if part.dim() > 1:
            part.mul_(math.sqrt(3 / max(math.prod(part.shape[1:]), 1)))
        else:
            part.mul_(0.25).add_(0.5)
    return row


def _evaluate(replicas: Replicas, kind: type[Objective], batch: Any, parameters: numpy.ndarray) -> dict[str, Signal]:
    """Runs in evaluation mode, since the masks of dropout differ between CPUs."""
    rows = Rows(parameters, replicas.initial_state, parameters, Choice())
    replica, outside = replicas.copy(rows), replicas.outside
    objective = kind(replica)
    shared = [outside, *(reach.inside(one, None) for one in outside.modules.values())]
    own = {id(one) for _, one in replica.inside.tensors}
    tensors = [
        one for part in shared for _, one in part.tensors if id(one) not in own and one.is_leaf and is_dense(one)
    ]
    generators = [one for part in [replica.inside, *shared] for one in part.generators]
    with torch_state.generators_kept(generators), torch_state.seeded(0, generators=generators), eager():
        containers = Containers(one for part in shared for one in part.containers)
        contents = [(one, one.detach().clone()) for one in tensors if not one.is_meta]
        before = torch_state.generator_states()
        try:
            with replica.loaded(rows), torch.no_grad():
                inputs, targets = objective.pair(cloned(batch))
                with objective.evaluating():
                    outputs = objective.outputs(inputs)
                found = {"outputs": of_arrays((one for one in tensors_in(outputs) if one.is_floating_point()), 0)}
                loss = float(objective.loss(outputs, targets))
        finally:
            containers.take()
            for tensor, content in contents:
                if not are_same(tensor, content):
                    write(tensor, content)
        if torch_state.generator_states() != before:
            return {}
    # The tolerance is absolute for small losses, whose relative rounding errors can be large.
    return {**found, "loss.value": Signal("", (math.asinh(loss),))} if math.isfinite(loss) else found
