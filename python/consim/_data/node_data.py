"""A dataset for each node, presented as one set of samples that is numbered node by node."""

from __future__ import annotations

import collections
import contextlib
import functools
import threading
import types
from collections.abc import Callable
from typing import Any

import cloudpickle
import numpy
import torch
from torch import Tensor

from consim import _engine
from consim._data import collation
from consim._data.samples import NO_LABELS, Items, Place, Samples, UserSamples
from consim._state import reach
from consim._torch import torch_state
from consim._torch.nested import tensors_in

_CACHE_BYTES = 1 << 30  # of the datasets that a function has loaded; no result depends on it
_ITEM_BYTES = 4096  # assumed for a sample of a Dataset, whose memory is unknown


class PerNode(UserSamples):
    """The datasets in a list, or those that a function of the node's index loads on demand.

    Attributes:
        source: The list or the function.
        sizes: The number of samples of each node. For a function, it has only node 0 until `use_nodes`.
    """

    def __init__(self, source: Any, argument: str, wrap: Callable[[Any, str], Samples]) -> None:
        """`wrap` validates one dataset, given its name for messages."""
        self.source, self._argument, self._wrap = source, argument, wrap
        self._lock = threading.RLock()  # the datasets may be subsets of one that isn't thread-safe
        self._pinned: dict[int, Samples] = {}
        self._cache: collections.OrderedDict[int, tuple[Samples, int]] = collections.OrderedDict()
        self._cached_bytes = 0
        self._sizes: list[int] = []
        self._labels: list[numpy.ndarray] = []
        self._use(1 if callable(source) else len(source))

    def use_nodes(self, nodes: int) -> None:
        """Sets the number of nodes or clients. Loads each new dataset once, to learn its size."""
        if not callable(self.source) and nodes != len(self.source):
            raise _engine.InputError(
                f"{self._argument}: found {len(self.source)} datasets for {nodes} nodes or clients; expected one for "
                "each client if cluster.clients is set, and otherwise one for each of topology.nodes"
            )
        self._use(nodes)

    def _use(self, nodes: int) -> None:
        for node in range(len(self._sizes), nodes):
            _engine.end_setup_if_stopped()
            with torch_state.seeded(node):
                before = torch_state.generator_states()
                samples = self._load(node)
                is_random = torch_state.generator_states() != before  # it would differ when it is loaded again
            if is_random or not callable(self.source):
                self._pinned[node] = samples
            else:
                self._keep(node, samples)
            if node == 0:
                self.collate = samples.collate
            elif bool(samples.collate) != bool(self.collate):
                raise _engine.InputError(
                    f"{self._argument}: only some of its DataLoaders have a collate_fn; give the same one to all"
                )
            elif self.collate and not _collate_alike(self.of_node(0), samples):
                raise _engine.InputError(
                    f"{self._argument}: the DataLoaders of nodes 0 and {node} have different collate functions, but "
                    "evaluations mix their samples; move the difference to the datasets"
                )
            self._sizes.append(len(samples))
            self._labels.append(samples.labels)
        self.sizes = numpy.array(self._sizes[:nodes], numpy.int64)
        self._ends = self.sizes.cumsum()
        self._join_labels()

    def __len__(self) -> int:
        return int(self._ends[-1])

    @property
    def contents(self) -> tuple[Any, ...]:
        loaded = [*self._pinned.values(), *(one for one, _ in self._cache.values())]
        return self.source if callable(self.source) else None, *(part for one in loaded for part in one.contents)

    @functools.cached_property
    def reach(self) -> reach.Reach:
        parts = [self.source] if callable(self.source) else self.source
        return reach.of_dataset(types.SimpleNamespace(datasets=parts), getattr(self.of_node(0), "collate_fn", None))

    def of_node(self, node: int) -> Samples:
        with self._lock:
            if node in self._pinned:
                return self._pinned[node]
            if node not in self._cache:
                self._keep(node, self._load(node))
                if len(self._cache[node][0]) != self._sizes[node]:
                    raise _engine.InputError(
                        f"{self._argument}({node}): returned {self._sizes[node]} samples, and later "
                        f"{len(self._cache[node][0])}; expected the same dataset in each call"
                    )
            self._cache.move_to_end(node)
            return self._cache[node][0]

    def batch(self, indices: Tensor, place: Place | None = None) -> Any:
        content = self.read(indices, place)
        return content if self.collate is None else self.collate(content)

    def read(self, indices: Tensor, place: Place | None = None) -> Any:
        """Samples of several nodes, as in an evaluation, come grouped by node."""
        owners = torch.from_numpy(numpy.searchsorted(self._ends, indices.numpy(), side="right"))
        with self._lock:
            parts = [
                self.of_node(node).read(indices[owners == node] - int(self._ends[node] - self.sizes[node]), place)
                for node in owners.unique().tolist()
            ]
        if self.collate is not None:
            return [sample for part in parts for sample in part]
        try:
            return collation.joined(parts)
        except ValueError as error:
            raise _engine.InputError(
                f"{self._argument}: the samples of different nodes can't form a batch ({error}); expected the same "
                "shape, or else a collate_fn"
            ) from None

    def shapes_may_vary(self, batch_size: int) -> bool:
        return self.of_node(0).shapes_may_vary(batch_size)

    def find_labels(self) -> None:
        for node in range(len(self.sizes)):
            samples = self.of_node(node)
            samples.find_labels()
            self._labels[node] = samples.labels
        self._join_labels()

    def _join_labels(self) -> None:
        labels = self._labels[: len(self.sizes)]
        self.labels = numpy.concatenate(labels) if all(map(len, labels)) else NO_LABELS

    def _load(self, node: int) -> Samples:
        if callable(self.source):
            return self._wrap(self.source(node), f"{self._argument}({node})")
        return self._wrap(self.source[node], f"{self._argument}[{node}]")

    def _keep(self, node: int, samples: Samples) -> None:
        arrays = sum(one.numel() * one.element_size() for one in tensors_in(vars(samples)))
        self._cache[node] = samples, len(samples) * _ITEM_BYTES if isinstance(samples, Items) else arrays
        self._cached_bytes += self._cache[node][1]
        while self._cached_bytes > _CACHE_BYTES and len(self._cache) > 1:
            self._cached_bytes -= self._cache.popitem(last=False)[1][1]


def _collate_alike(one: Any, other: Any) -> bool:
    """Whether two sets of Items have collate functions with the same code and values."""
    with contextlib.suppress(Exception):  # then nothing shows that they are alike
        first, second = one.collate_fn, other.collate_fn
        return bool(first == second or cloudpickle.dumps(first) == cloudpickle.dumps(second))
    return False


def indices_of(partition: Any, samples: int) -> list[numpy.ndarray]:
    """Validates the argument `partition`, and returns the sample indices of each node."""
    expected = "expected a list or dict with the sample indices of each node"
    if not hasattr(partition, "__len__") or isinstance(partition, str) or len(partition) == 0:
        raise _engine.InputError(f"partition: found {partition!r:.40}; {expected}")
    keys = list(partition.keys() if hasattr(partition, "keys") else range(len(partition)))
    if set(keys) == set(range(len(keys))):
        keys.sort()
    found = []
    for key in keys:
        own = partition[key]
        indices = numpy.asarray(sorted(own) if isinstance(own, (set, frozenset)) else own)
        if indices.size == 0:
            raise _engine.InputError(f"partition: node {key!r} has no samples; expected at least one for each node")
        if indices.ndim != 1 or indices.dtype.kind not in "iu":
            raise _engine.InputError(
                f"partition: node {key!r} has {indices.dtype} values of shape {list(indices.shape)}; {expected}"
            )
        if indices.min() < 0 or indices.max() >= samples:
            raise _engine.InputError(
                f"partition: node {key!r} has an index outside 0 to {samples - 1}; expected indices into train"
            )
        found.append(indices.astype(numpy.int64))
    return found
