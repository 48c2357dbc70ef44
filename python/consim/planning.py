"""Answers questions about a scenario without training it: is it valid, what limits a step, which graph suits it."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import numbers
import os
import re
import sys
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any

from consim import _engine, runs, topologies
from consim._output import _notes
from consim.comparisons import path_of
from consim.results import Result

if TYPE_CHECKING:
    import pandas

_OF_TRAINING = (
    *("model", "loss", "step", "train", "test", "collate_fn", "local_test", "partition"),
    *("optimizer", "scheduler", "metrics", "rule", "params"),
)
_TABLE = "measured"  # names a DataFrame in messages


def _ask(
    function: Callable[..., dict[str, Any]],
    scenario: runs.Scenario | Result,
    keys: Mapping[str, Any] | None,
    training: Mapping[str, Any],
    *more: Any,
) -> dict[str, Any]:
    """Returns `function(request, *more)`, where the engine's request has the scenario and the custom model."""
    for name in training.keys() - _OF_TRAINING:
        hint = '; to choose the simulated device, pass set={"cluster.device": …}' * (name == "device")
        raise TypeError(f"unexpected argument {name!r}; expected set or one of {', '.join(_OF_TRAINING)}{hint}")
    work = runs.Work.of({**training, "threads": 1, "device": "cpu", "backend": "auto", "kernels": True})
    given, file = runs.read(scenario)
    what = {"scenario": given, "file": file, "set": runs.settings(keys, training.get("params")), "output": "unused.h5"}
    with _notes.opened() as notes, runs.prepared(work.for_scenario(what), what, is_temporary=True) as call:
        answer = function(call.request, *more)
        notes.add_all([*call.identity_notes, *(call.rule.notes() if call.rule else [])])
        notes.add_all(answer.pop("notes"))
    return answer


def _warned(answer: dict[str, Any]) -> dict[str, Any]:
    for note in answer["notes"]:
        _notes.warn_caller(note)
    return answer


def validate(
    scenario: runs.Scenario | Result, *, set: Mapping[str, Any] | None = None, **training: Any
) -> dict[str, Any]:
    """Checks a scenario and reports all its problems, as `consim validate` does.

    It also reads the graphs, weights, references and data that the scenario names. A custom model makes a trial step.
    Notes, such as on a key without effect, are issued as warnings.

    Args:
        scenario: A scenario as for `consim.run`. Of a result with a custom model or other code, only the keys are
            checked, unless you pass further arguments.
        set: Scenario keys to override.
        **training: The arguments of `consim.run` that say what is trained: `model`, `loss`, `step`, `train`, `test`,
            `collate_fn`, `local_test`, `partition`, `optimizer`, `scheduler`, `metrics`, `rule` and `params`.

    Returns:
        The scenario as a dict, with every default filled in.

    Raises:
        InputError: The scenario is invalid. The message has a line for each problem.

    Example:
        >>> consim.validate("quadratic-ring", set={"topology.nodes": 8})["algorithm"]["kind"]
        'dsgd'
    """
    stored = None
    if isinstance(scenario, (str, os.PathLike, Result)) and not (set or training):
        stored = _engine.validate_keys_only(path_of(scenario))
    answer = _warned(stored) if stored else _ask(_engine.validate, scenario, set, training)
    resolved: dict[str, Any] = answer["scenario"]
    return resolved


@dataclasses.dataclass(frozen=True, eq=False)
class Profile:
    """The modeled cost of one training step of a node, as returned by `consim.profile`.

    Attributes:
        layers: A row for each layer and for the optimizer, with its `flops`, the `bytes` that it reads and writes, its
            device `kernels`, its operator `calls` on the host and its `seconds` on the device. `limit` says what bounds
            that time: "FLOP", "memory", or "kernels" for the minimum duration of a kernel.
        device: The name of the device profile.
        device_seconds: The time of all layers on the device.
        host_seconds: The time in which the host dispatches the operators, concurrently with the device.
        step_seconds: The longer of these two times.
        bottleneck: "device" or "host", whichever takes longer.
        batch_size: The number of samples in the step.
        samples_per_second: The node's throughput without communication.
        message_size: The bytes of a message: `cluster.message_size`, or else the size of the parameters.
    """

    layers: pandas.DataFrame
    device: str
    device_seconds: float
    host_seconds: float
    step_seconds: float
    bottleneck: str
    batch_size: int
    samples_per_second: float
    message_size: int


def profile(
    scenario: runs.Scenario | Result, *, set: Mapping[str, Any] | None = None, **training: Any
) -> Profile:
    """Counts the work of each layer in a training step, and models its time on the scenario's device.

    Args:
        scenario: A scenario as for `consim.run`.
        set: Scenario keys to override, such as `{"cluster.device": "a100-sxm4-80gb", "workload.batch_size": 64}`.
        **training: A custom model with its loss, data and optimizer, as for `consim.validate`. A model on the meta
            device needs no memory for its weights.

    Returns:
        The layers, the step time and its bottleneck, as `consim profile` prints them.

    Raises:
        InputError: An argument or scenario key is invalid.

    Example:
        >>> import torch
        >>> data = (torch.randn(256, 4), torch.randn(256, 2))
        >>> scenario = {"topology": {"family": "ring", "nodes": 4}, "run": {"steps": 20}}
        >>> model, loss = torch.nn.Linear(4, 2), torch.nn.functional.mse_loss
        >>> consim.profile(scenario, model=model, loss=loss, train=data, test=data).bottleneck
        'host'
    """
    import pandas

    found = _ask(_engine.profile, scenario, set, training)
    compat = sys.modules.get("consim._torch.compat")  # a quadratic objective needs no PyTorch
    if compat and not compat.NUMBERS_AUTOGRAD_NODES:
        _notes.warn("PyTorch is older than 2.2, so backward operators may count for the wrong layer")
    columns = ["layer", "flops", "bytes", "kernels", "calls", "seconds", "limit"]
    found["layers"] = pandas.DataFrame(found["layers"], columns=columns).set_index("layer")
    return Profile(**{field.name: found[field.name] for field in dataclasses.fields(Profile)})


@dataclasses.dataclass(frozen=True, eq=False)
class Calibration:
    """The comparison of simulated and measured times, as returned by `consim.calibrate`.

    Attributes:
        values: The fitted value of each key, such as "16 Gbit/s".
        errors: The relative standard error of each fitted value; infinite if the measurements don't determine it.
        measurements: A row for each measurement, with the keys that vary, `measured_seconds`, `simulated_seconds`, and
            their `difference` relative to the measured time.
        scenario: The scenario with the fitted values, as a dict for `consim.run`.
        toml: That scenario as the text of a file, as `consim calibrate --output` writes it.
    """

    values: dict[str, str]
    errors: dict[str, float]
    measurements: pandas.DataFrame
    scenario: dict[str, Any] = dataclasses.field(repr=False)
    toml: str = dataclasses.field(repr=False)


def calibrate(
    scenario: runs.Scenario | Result,
    measured: str | os.PathLike[str] | pandas.DataFrame | pandas.Series | Mapping[str, Iterable[Any]],
    *,
    fit: str | Iterable[str] = (),
    set: Mapping[str, Any] | None = None,
    **training: Any,
) -> Calibration:
    """Compares simulated and measured step times, and fits keys of the cluster to them, as `consim calibrate` does.

    The fit starts from the values in the scenario or its profiles, and minimizes relative errors. No model is trained.

    Args:
        scenario: A scenario as for `consim.run`.
        measured: A table with a column of times, such as "step_seconds" or "step time (ms)", and a column for each
            scenario key that varies: a DataFrame, a dict of columns, or a CSV file. A named index counts as columns.
            It may also be a file with the output of `all_reduce_perf` from nccl-tests.
        fit: The keys of `[cluster]` to fit. By default, the times are only compared.
        set: Scenario keys to override.
        **training: A custom model with its loss, data and optimizer, as for `consim.validate`.

    Returns:
        The fitted values, their errors and the remaining differences.

    Raises:
        InputError: The scenario or the table is invalid, or a key can't be fitted.

    Example:
        >>> measured = {"topology.nodes": [4, 8, 16], "step_seconds": [0.0251, 0.0249, 0.0250]}
        >>> found = consim.calibrate("quadratic-ring", measured, fit="cluster.step_time", set={"run.steps": 10})
        >>> bool(found.measurements.difference.abs().max() < 0.01)
        True
    """
    import pandas

    keys = [fit] if isinstance(fit, str) else list(fit)
    if isinstance(measured, (str, os.PathLike)):
        found = _ask(_engine.calibrate, scenario, set, training, os.fspath(measured), None, keys)
    else:
        if isinstance(measured, Mapping) and all(isinstance(one, numbers.Real) for one in measured.values()):
            example = '{"topology.nodes": [4, 8], "step_seconds": [0.12, 0.14]}'
            raise _engine.InputError(f"measured: found single numbers; expected columns, such as {example}")
        frame = pandas.DataFrame(measured)
        try:
            found = _ask(_engine.calibrate, scenario, set, training, _TABLE, _as_csv(frame), keys)
        except _engine.InputError as error:
            raise _engine.InputError(_with_row_labels(str(error), frame)) from None
    table = pandas.DataFrame([dict(one.split("=", 1) for one in overrides) for overrides, _, _ in found["rows"]])
    for key in table:
        with contextlib.suppress(ValueError):  # a column of text
            table[key] = pandas.to_numeric(table[key])
    times = [(seconds, seconds * (1 + difference), difference) for _, seconds, difference in found["rows"]]
    table[["measured_seconds", "simulated_seconds", "difference"]] = times
    values = {key: value for key, value, _ in found["keys"]}
    errors = {key: error for key, _, error in found["keys"]}
    return Calibration(values, errors, table, found["scenario"], found["toml"])


def _as_csv(frame: pandas.DataFrame) -> str:
    levels = [name for name in frame.index.names if name is not None and name not in frame]
    frame = frame.reset_index(levels) if levels else frame.copy()
    for name in frame.select_dtypes(["bool", "boolean"]):
        frame[name] = frame[name].map({True: "true", False: "false"})  # as in TOML
    return str(frame.to_csv(index=False))


def _with_row_labels(message: str, frame: pandas.DataFrame) -> str:
    """Replaces a position in the text of `_as_csv` by the label of the row."""
    place = re.match(rf"{_TABLE}:(\d+):\d+", message)
    if place is None:
        return message
    row = int(place[1]) - 2
    return _TABLE + (f", row {frame.index[row]}" if 0 <= row < len(frame) else "") + message[place.end() :]


def rank_topologies(
    graphs: Iterable[Any] = (),
    *,
    cluster: runs.Scenario | Result | None = None,
    set: Mapping[str, Any] | None = None,
    fraction: float = 0.1,
    gossip_rounds: int = 1,
    link: str | os.PathLike[str] | None = None,
    sharing: str | None = None,
    collective: str | None = None,
    message_size: int | str | None = None,
    step_time: float | str | None = None,
    **training: Any,
) -> pandas.DataFrame:
    """Ranks graphs and an all-reduce by their time to consensus, as `consim topology` does.

    With `cluster`, the steps of D-SGD are simulated on that scenario's cluster. Without it, all nodes and links are
    identical, and `link`, `sharing`, `collective`, `message_size` and `step_time` describe them.

    Args:
        graphs: A list of graphs, each as for `consim.topology` or as returned by it. With `cluster`, the default is the
            scenario's graph and the usual families.
        cluster: A scenario as for `consim.run`. A result has the step times of its model.
        set: Keys of that scenario to override.
        fraction: Consensus is reached when the consensus distance has fallen to this fraction.
        gossip_rounds: The number of gossip rounds after each local step.
        link: The link profile; by default "ethernet-10g".
        sharing: "nic", the default, if a node sends its messages sequentially, and "none" if concurrently.
        collective: The all-reduce, as in `cluster.network.collective`, such as "fastest". The default is "nccl".
        message_size: Bytes, or a size such as "4 MiB". The default is the size of ResNet-20.
        step_time: The seconds of a local step, or a duration such as "20 ms". The default is 0.
        **training: With `cluster`, a custom model with its loss, data and optimizer, as for `consim.validate`.

    Returns:
        A row for each graph and for the all-reduce of each size, the fastest first. An in-memory graph is labeled like
        "graphs[0]". `gap` is 1 − the contraction per round; `steps` and `seconds` are those to consensus, and missing
        if it is never reached. With `cluster`, `hosts` is a faster value of `cluster.network.hosts` or None,
        `best_seconds` is the time with it, and `extrapolated` says whether only the first steps were simulated. Without
        it, there are `nodes`, the `rounds` and the `bytes` per node to consensus, and `round_seconds`.
        `collective` names the algorithm of the all-reduce. With `cluster`, `set` has the keys with which `consim.run`
        takes `best_seconds`, and `overrides` has them as values of `--set`.

    Raises:
        InputError: A graph or an argument is invalid, or a graph doesn't have the cluster's number of nodes.

    Example:
        >>> list(consim.rank_topologies(["ring:n=64", "hypercube:n=64"], link="ethernet-1g").index)[::2]
        ['all-reduce', 'ring:nodes=64']
        >>> "best_seconds" in consim.rank_topologies(cluster="quadratic-ring", set={"topology.nodes": 8})
        True
    """
    import pandas

    specs, labels = _graphs_of(graphs)
    size, time = _with_unit(message_size, "B"), _with_unit(step_time, "s")
    uniform = {"link": link, "sharing": sharing, "collective": collective, "message_size": size, "step_time": time}
    if cluster is not None:
        for name in (name for name, value in uniform.items() if value is not None):
            raise _engine.InputError(f"{name}: can't be combined with cluster; set it in the scenario")
        found = _ask(_engine.rank_on_cluster, cluster, set, training, specs, fraction, gossip_rounds)
        columns = ["best_seconds", "hosts", "extrapolated", "collective", "set", "overrides"]
    elif set:
        raise _engine.InputError("set: there is no scenario whose keys it could override; pass one as cluster")
    elif training:
        raise TypeError(f"unexpected argument {next(iter(training))!r}; a custom model needs a scenario as cluster")
    elif not specs:
        raise _engine.InputError('graphs: none is given; pass a list such as ["ring:n=32"], or a scenario as cluster')
    else:
        link = None if link is None else os.fspath(link)
        cost = _engine.link_cost(link, sharing or "nic", size, time)
        found = _warned(_engine.rank_on_links(specs, fraction, gossip_rounds, cost, collective or "nccl", link))
        columns = ["nodes", "rounds", "bytes", "round_seconds", "collective"]
    frame = pandas.DataFrame(found["rows"], columns=["topology", "gap", "steps", "seconds", *columns])
    types = {"steps": "Int64", "rounds": "Int64", "seconds": float, "bytes": float}
    frame = frame.astype({name: dtype for name, dtype in types.items() if name in frame})
    frame = frame.set_index("topology").rename(index=labels)
    if cluster is None:
        return frame.sort_values("seconds", kind="stable")
    return frame.assign(set=[json.loads(text) for text in frame["set"]])


def _graphs_of(graphs: Iterable[Any]) -> tuple[list[Any], dict[str, str]]:
    """Returns the graphs for the engine, and a label for the name of each one whose path the caller hasn't given."""
    if isinstance(graphs, (str, os.PathLike, Mapping, Result, topologies.Topology)) or any(
        hasattr(graphs, name) for name in ("edges", "shape")
    ):
        raise _engine.InputError(
            f"graphs: found a {type(graphs).__name__}; expected a list of graphs, and pass a scenario as cluster"
        )
    specs, labels = [], {}
    for place, graph in enumerate(graphs):
        spec = graph.keys if isinstance(graph, topologies.Topology) else graph
        specs.append(spec if isinstance(spec, str) else topologies.described(spec))
        if isinstance(graph, topologies.Topology) and graph._anchored:
            labels[_engine.topology_name(graph._anchored)] = _engine.topology_name(spec)
            specs[-1] = graph._anchored
        if not isinstance(spec, (str, Mapping)) or (spec is not graph and isinstance(spec, dict) and "path" in spec):
            labels[_engine.topology_name(specs[-1])] = f"graphs[{place}]"
    return specs, labels


def _with_unit(value: Any, unit: str) -> str | None:
    if value is None:
        return None
    return f"{value} {unit}" if isinstance(value, numbers.Real) else str(value)
