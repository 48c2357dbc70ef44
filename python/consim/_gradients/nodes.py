"""The nodes' own models and optimizers. The engine's side is python/engine/python_models.h and python_optimizer.h.

LocalNodes   the nodes that live in this process
Nodes        all nodes of a run: it passes the engine's calls to the process of each
"""

from __future__ import annotations

import collections
import contextlib
import threading
from collections.abc import Callable, Iterator
from typing import Any, Protocol

import numpy
import torch
from torch import Tensor

from consim import _engine
from consim._state import round_hooks
from consim._state.attributes import Saved
from consim._state.client_state import ClientState
from consim._state.node_state import Form, is_saved
from consim._state.replica import Choice, Replica, Rows
from consim._state.replicas import Replicas
from consim._torch.precision import Precision
from consim._updates.optimizers import Optimizer, Own, Update

_NO_ROW = numpy.zeros(0, numpy.float32)
_VIEW = (
    "model: a step makes {} a view of a parameter; training follows that, but the stored model lacks its last value; "
    "if you mean a copy, use clone()"
)

_HOOKED = (
    "cluster.client_state.attributes: optimizer= changes the model, so the two can't be separated when a client moves; "
    "change the model in model="
)
_LOST = (
    "cluster.client_state.attributes: {} can't be saved, and so can't follow its client; create it in __init__, or "
    "keep it in tensors, containers or your own classes"
)


class LocalNodes:
    """A node's replica is made when it is first needed, which the fast paths without `optimizer=` never do."""

    def __init__(
        self, replicas: Replicas, precision: Precision, optimizer: Optimizer | None, client_state: ClientState
    ) -> None:
        self._replicas, self._attributes, self.client_state = replicas, replicas.attributes, client_state
        self._modes, self._optimizer = precision.step, optimizer
        self.made: dict[int, Replica] = {}
        self.locks: dict[int, Any] = collections.defaultdict(threading.Lock)
        self._is_changed: dict[int, bool] = {}  # by node: whether its last hook has changed the parameters

    def replica(self, rows: Rows, seed: int) -> Replica:
        """Returns the model of `rows.choice`. Requires the node's lock."""
        node = rows.choice.node
        if node not in self.made:
            with self._modes():
                self.made[node] = self._replicas.make()
                self.made[node].context._place = rows.choice[:3]
                if self._optimizer:
                    self._optimizer.attach(self.made[node], rows, seed + 1)
        elif (last := self.made[node].context._place) and self._hands_over(last, rows.choice):
            with self._modes():
                self.client_state.check_hand_over(self.made[node])
        self.made[node].context._place = rows.choice[:3]
        return self.made[node]

    def _hands_over(self, last: tuple[int, int, int], choice: Choice) -> bool:
        """Whether the node has another client since its last call, or has averaged its buffers."""
        rounds = self._replicas.common.rounds if self.client_state.averages_buffers else None
        return last[1] != choice.client or bool(rounds and rounds.at(last[2])[0] != rounds.at(choice.steps)[0])

    def call_round_hook(self, rows: Rows, edge: round_hooks.Edge, seed: int) -> None:
        if edge > round_hooks.Edge.END:
            if self._is_changed.get(rows.choice.node):
                round_hooks.reject_change(edge)
            return
        with self.locks[rows.choice.node]:
            replica, name = self.replica(rows, seed), (round_hooks.START, round_hooks.END)[edge]
            with self._modes():
                self._is_changed[rows.choice.node] = self._replicas.call_round_hook(replica, rows, name, seed)
                self._replicas.guards.after_step()

    @property
    def are_only_rows(self) -> bool:
        """Whether nothing but the steps can change a node's model."""
        return self._optimizer is None and not self._replicas.has_round_hooks

    def needs_replica(self, node: int) -> bool:
        return self._optimizer is not None or node in self.made

    def is_unchanged(self, rows: Rows, seed: int) -> bool:
        """Whether the rows are all of a node's model, so that its step may be computed without its replica."""
        if not self.needs_replica(rows.choice.node):
            return True
        with self.locks[rows.choice.node]:
            return self.replica(rows, seed).is_unchanged()

    def rewinder(self, node: int) -> Callable[[], Replica]:
        """Returns a function that replaces the node's replica by one in its present state, to repeat a step."""
        old = self.made[node]
        is_apart = old.is_unchanged() or all(one.is_plain for one in old.optimizers.values())
        state = b"" if old.is_unchanged() else self._attributes.save(old) if is_apart else self._saved(old)

        def rewind() -> Replica:
            new = self.made[node] = self._replicas.make()
            new.context._place = old.context._place
            for part in filter(None, [state, self._saved(old, with_changes=False) if is_apart else b""]):
                self._restore(new, part)
            new.was_loaded = was_loaded
            return new

        was_loaded = old.was_loaded
        return rewind

    def update(self, rows: Rows, update: Update, state: bytes) -> None:
        """`state` replaces that of the optimizer, unless it is empty."""
        assert self._optimizer is not None
        with self.locks[update.node]:
            if (replica := self.made.get(update.node)) is None:
                replica = self.replica(rows._replace(choice=Choice(update.node, update.node, update.step)), update.seed)
            self._optimizer.update(replica, rows, update, state)

    def take_optimizer(self, node: int, owner: int) -> bytes:
        """Removes a client's optimizer from the node on which it has last run."""
        assert self._optimizer is not None
        with self._held(node):
            return self._optimizer.saved(self.made[node], self.made[node].optimizers.pop(owner))

    def attributes(self, node: int) -> bytes:
        with self._held(node) as replica:
            return self._attributes.save(replica) if replica else b""

    def set_attributes(self, node: int, attributes: bytes) -> None:
        """Replaces the node's replica by one with a client's attributes, and passes the optimizers on to it."""
        if self._attributes.initial:
            raise _engine.InputError(_HOOKED)
        for name in Saved.of(attributes).lost:
            raise _engine.InputError(_LOST.format(name))
        with self._held(node) as old:
            if not attributes and (old is None or old.is_unchanged(thorough=True)):
                return
            optimizers = self._saved(old, with_changes=False) if old else b""
            new = self.made[node] = self._replicas.make()
            for part in filter(None, [attributes, optimizers]):
                self._restore(new, part)
            new.was_loaded = bool(attributes)

    def add_to_mean(self, node: int, mean: bytes, k: int) -> bytes:
        if node not in self.made:
            return self._attributes.add_to_mean(None, mean, k)
        with self._held(node) as replica:
            return self._attributes.add_to_mean(replica, mean, k)

    def save(self, node: int) -> bytes:
        with self._held(node) as replica:
            return self._saved(replica) if replica else b""

    def load(self, node: int, state: bytes) -> None:
        with self._held(node):
            self.made[node] = self._replicas.make()
            self._restore(self.made[node], state)
        for name in Saved.of(state).lost:
            self._replicas.findings.note(
                f"model: the checkpoint lacks {name}, which starts from its initial value again; if training depends "
                "on it, the result differs from that of an uninterrupted run"
            )

    @contextlib.contextmanager
    def _held(self, node: int) -> Iterator[Replica | None]:
        with self.locks[node], self._modes():
            yield self.made.get(node)

    def _saved(self, replica: Replica, with_changes: bool = True) -> bytes:
        """The optimizers are saved with the model if possible, since they may refer to each other."""
        rest = replica.context._place, replica.parameters.sparse
        if self._optimizer is None:
            has_state = with_changes and not replica.is_unchanged(thorough=True)
            return self._attributes.save(replica, ({}, *rest)) if has_state else b""
        with contextlib.suppress(Exception):
            whole = {owner: one.as_saved() for owner, one in replica.optimizers.items()}
            return self._attributes.save(replica, (whole, *rest), with_changes)
        apart = {owner: self._optimizer.saved(replica, one) for owner, one in replica.optimizers.items()}
        return self._attributes.save(replica, (apart, *rest), with_changes)

    def _restore(self, replica: Replica, state: bytes) -> None:
        replica.was_loaded = True
        if extra := self._attributes.load(replica, state):
            optimizers, replica.context._place, replica.parameters.sparse = extra
            replica.optimizers = {owner: Own.of(one) for owner, one in optimizers.items()}


class Hosts(Protocol):
    def start_nodes(self, nodes: int) -> None: ...

    def host_of(self, node: int) -> Any:
        """Returns the node's LocalNodes, or an object that forwards their methods to another process."""


class Nodes:
    def __init__(self, replicas: Replicas, hosts: Hosts, seed: int) -> None:
        self._replicas, self._hosts, self._seed = replicas, hosts, seed
        self._places: dict[int, int] = {}  # the node that has each owner's optimizer
        self._waiting: dict[int, bytes] = {}  # loaded optimizers in the format of optimizer_state.py

    def start(self, nodes: int) -> None:
        self._places, self._waiting = {}, {}
        self._hosts.start_nodes(nodes)

    def attributes(self, node: int) -> bytes:
        return bytes(self._hosts.host_of(node).attributes(node))

    def set_attributes(self, node: int, attributes: bytes) -> None:
        self._hosts.host_of(node).set_attributes(node, attributes)

    def call_round_hook(self, edge: int, node: int, step: int, x: Any, buffers: Any) -> None:
        assert self._replicas.common.rounds is not None
        client = self._replicas.common.rounds.client(node, step)
        seed = int(numpy.random.SeedSequence([self._seed, client, step, edge]).generate_state(1, numpy.uint64)[0]) >> 2
        rows = Rows(x, buffers, _NO_ROW, Choice(node, client, step, is_own=True))
        self._hosts.host_of(node).call_round_hook(rows, round_hooks.Edge(edge), seed)

    def add_to_mean(self, node: int, mean: bytes, k: int) -> bytes:
        return bytes(self._hosts.host_of(node).add_to_mean(node, mean, k))

    def save(self, node: int) -> bytes:
        return bytes(self._hosts.host_of(node).save(node))

    def load(self, node: int, state: bytes) -> None:
        if state:
            self._hosts.host_of(node).load(node, state)

    def update(self, fields: tuple[Any, ...], buffers: Any, x: Any, direction: Any) -> None:
        update = Update(*fields)
        state, last = self._waiting.pop(update.owner, b""), self._places.get(update.owner, update.node)
        if last != update.node:
            state = self._hosts.host_of(last).take_optimizer(last, update.owner)
        self._places[update.owner] = update.node
        self._hosts.host_of(update.node).update(Rows(x, buffers, direction), update, state)

    def save_optimizer(self, owner: int) -> bytes:
        """Returns the number of the node with whose model it is saved."""
        return self._waiting.get(owner) or str(self._places.get(owner, "")).encode()

    def load_optimizer(self, owner: int, state: bytes) -> None:
        if state.isdigit():
            self._places[owner] = int(state)
        else:
            self._waiting[owner] = state

    def late_tensors(self, mean: bytes, nodes: int) -> list[tuple[str, list[int], numpy.ndarray]]:
        """Returns the changed entries of the state dict that the row lacks, such as a target network."""
        return self._changed_tensors([mean], [mean, *map(self.attributes, range(nodes))]) if mean else []

    def client_tensors(self, clients: list[bytes]) -> list[tuple[str, list[int], numpy.ndarray]]:
        """Returns those entries for clients with these attributes, if any of them has changed them."""
        return self._changed_tensors([one for one in clients if one], clients)

    @contextlib.contextmanager
    def _copy_with(self, attributes: bytes) -> Iterator[Replica]:
        rows = Rows(_NO_ROW, self._replicas.initial_state, _NO_ROW, Choice(attributes=attributes))
        with torch.inference_mode(False), (replica := self._replicas.copy(rows)).active():
            yield replica

    def _changed_tensors(self, changed: list[bytes], models: list[bytes]) -> list[tuple[str, list[int], numpy.ndarray]]:
        found: dict[str, tuple[Form, numpy.ndarray]] = {}
        for attributes in changed:
            with self._copy_with(attributes) as replica:
                for name, form in (one for one in _late_forms(replica) if one[0] not in found):
                    found[name] = form, numpy.full((len(models), form.leaves[0].size), numpy.nan, numpy.float32)
        for i, attributes in enumerate(models if found else []):
            with self._copy_with(attributes) as replica:
                for name, (form, values) in found.items():
                    if replica.parameters.is_view(value := replica.inside.named_tensors[name][0].get()):
                        replica.findings.note(_VIEW.format(name))
                    elif form.fits(value):
                        form.leaves[0].encode(value, values[i])
                    elif attributes or i > 0:  # the first client is the initial model
                        replica.findings.note(f"model: {name} is stored as NaN for nodes on which its shape differs")
        first = self._replicas.first
        tensors = []
        for name, (form, values) in found.items():
            is_plain = form.fits(self._replicas.common.initial[name]) and not form.leaves[0].is_wide
            block = name if is_plain else form.block_names(name)[0]
            if block not in dict(first.state.blocks):
                tensors.append((block, list(form.leaves[0].shape), values.astype(numpy.float64).ravel()))
            elif first.state.entries[name].form != form:
                first.findings.note(f"model: {name} has changed its shape again, so the stored model has an old value")
        return tensors


def _late_forms(replica: Replica) -> Iterator[tuple[str, Form]]:
    for change in replica.changes():
        is_entry = change.name in replica.inside.named_tensors and is_saved(change.slot, replica.inside)
        if is_entry and replica.parameters.is_view(change.value):
            replica.findings.note(_VIEW.format(change.name))
        elif is_entry and isinstance(change.value, Tensor) and (form := Form.of(change.value)):
            yield change.name, form
