"""Ranks topologies by their time to consensus."""

from __future__ import annotations

import json
import numbers
import os
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from consim import _engine, runs, topologies
from consim._questions import ask, warned
from consim.results import Result

if TYPE_CHECKING:
    import pandas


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
        found = ask(_engine.rank_on_cluster, cluster, set, training, specs, fraction, gossip_rounds)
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
        found = warned(_engine.rank_on_links(specs, fraction, gossip_rounds, cost, collective or "nccl", link))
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
