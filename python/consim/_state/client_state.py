"""Decides who owns each part of a custom model's state, from `cluster.client_state` and PyTorch's own categories.

A *buffer* is what a module has registered as one, outside of frozen submodules. All else that isn't trained is an
*attribute*, including frozen parameters. The row of a node holds the buffers, and the attributes that trial steps have
changed (node_state.py). Being in the row never changes a declared owner."""

from __future__ import annotations

import enum
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

import numpy
from torch import nn

from consim import _engine
from consim._state import reach
from consim._state.node_state import MAX_BUFFER_BYTES, Form, Leaf, is_saved
from consim._state.replica import Replica

_KEY = "cluster.client_state.attributes"
_STAYS = (
    "cluster.client_state.tensors: {} can't follow its client, since it is neither trained nor a float32 buffer of "
    'fixed shape; set cluster.client_state.attributes to "client"'
)


class Owner(enum.IntEnum):
    """As StateOwner in sim/learning/learner/learner.h."""

    MODEL, NODE, CLIENT = range(3)


class Kind(enum.Enum):
    BUFFER = enum.auto()
    STATISTICS = enum.auto()  # a buffer of a frozen submodule in training mode, which the forward pass may update
    FROZEN = enum.auto()  # a frozen parameter, or any other buffer of a frozen submodule; in notes, whatever stays
    PLAIN = enum.auto()
    LOOSE = enum.auto()  # a buffer that the row can't hold, such as one whose shape changes


class Kinds:
    """The category of each slot of a replica."""

    def __init__(self, replica: Replica) -> None:
        self._modules, self._trained = replica.inside.modules, set(map(id, replica.parameters.tensors))
        self._registered: dict[tuple[int, str], Kind] = {}
        self._frozen: set[int] = set()
        self._add(replica.model, is_frozen=False)
        if (loss := reach.loss_module(replica.loss)) is not None:
            self._add(loss, self._is_frozen(loss))

    def of(self, slot: reach.Slot) -> Kind:
        if not slot.container.is_registry or slot.key is reach.WHOLE:
            return Kind.PLAIN
        return self._registered.get((id(self._modules[slot.container.module]), slot.key), Kind.FROZEN)

    def is_frozen(self, slot: reach.Slot) -> bool:
        return id(self._modules.get(slot.container.module)) in self._frozen

    def _is_frozen(self, module: nn.Module) -> bool:
        own = set(map(id, module.parameters()))
        return bool(own) and own.isdisjoint(self._trained)

    def _add(self, module: nn.Module, is_frozen: bool) -> None:
        kind = Kind.BUFFER if not is_frozen else Kind.STATISTICS if module.training else Kind.FROZEN
        if is_frozen:
            self._frozen.add(id(module))
        for key in module._buffers.keys():  # noqa: SIM118 - TorchScript's has no iterator
            self._registered.setdefault((id(module), key), kind)
        for child in module.children():
            self._add(child, is_frozen or self._is_frozen(child))


class ClientState(NamedTuple):
    """The scenario's keys that concern ownership."""

    is_private: Callable[[str], bool] = lambda name: False
    moves_attributes: bool = False
    samples_clients: bool = False
    averages_buffers: bool = False
    optimizer_state: str = "node"
    is_declared: bool = False  # whether a key has chosen the owner of attributes

    def owners(self, replica: Replica) -> list[Owner]:
        """Returns the owner of each block of the row."""
        kinds, entries = Kinds(replica), replica.state.entries.values()
        return [
            self._owner(kinds.of(one.slot), one.is_buffer and _is_statistic(one.slot, leaf, replica))
            for one in entries
            for leaf in one.form.leaves
        ]

    def _owner(self, kind: Kind, fits_float32: bool = True) -> Owner:
        if kind is Kind.BUFFER and (fits_float32 or self.averages_buffers or not self.moves_attributes):
            return Owner.MODEL
        if kind is Kind.STATISTICS and not self.is_declared:
            return Owner.MODEL
        return Owner.CLIENT if self.moves_attributes else Owner.NODE

    def buffers_for_row(self, replica: Replica) -> Iterator[str]:
        """Yields the buffers that the row must hold, whether or not the trial steps change them."""
        kinds = Kinds(replica) if self.averages_buffers or self.moves_attributes else None
        for name, (slot, one) in replica.inside.named_tensors.items() if kinds else ():
            if kinds and name not in replica.state.entries and (form := Form.of(one)):
                is_kept = 4 * one.numel() <= MAX_BUFFER_BYTES or is_saved(slot, replica.inside)
                if is_kept and self._owner(kinds.of(slot), not form.leaves[0].is_wide) is Owner.MODEL:
                    yield name

    def check_changes(self, replica: Replica, changed: Iterable[reach.Slot]) -> None:
        """Rejects what a client would inherit, and names what isn't averaged. The replica must be active."""
        if not (self.samples_clients or self.averages_buffers):
            return
        kinds, state, note = Kinds(replica), replica.state, replica.findings.note
        found: dict[str, Kind] = {}
        for slot in changed:
            kind = kinds.of(slot)
            in_row = slot.name in state.entries if kind is Kind.PLAIN else state.carries(slot.name)
            is_mode = slot.key == "training" and kinds.is_frozen(slot)  # as after teacher.eval()
            if not (is_mode or (in_row and self.is_private(slot.name))):
                found[slot.name] = kind if in_row else Kind.LOOSE if kind is Kind.BUFFER else Kind.FROZEN  # it stays

        def of(*wanted: Kind) -> list[str]:
            return [name for name, kind in found.items() if kind in wanted]

        if self.averages_buffers and (names := of(Kind.LOOSE)):
            note(f"algorithm.average_buffers: leaves out {_listed(names)}, since it needs buffers of a fixed shape")
        if self.is_declared and self.averages_buffers and (names := of(Kind.STATISTICS)):
            note(f"algorithm.average_buffers: leaves out {_listed(names)} of a frozen submodule, as {_KEY} says")
        self._reject_inherited(of(Kind.FROZEN, Kind.PLAIN, Kind.LOOSE))

    @property
    def _must_not_change(self) -> bool:
        """Whether the next client would find changed attributes, although no key has chosen that."""
        return self.samples_clients and not (self.moves_attributes or self.is_declared)

    def _reject_inherited(self, names: list[str]) -> None:
        if names and self._must_not_change:
            raise _engine.InputError(
                f"cluster.clients: a sampled client would inherit the model's attributes {_listed(names)} from another "
                "client, since they can't follow it with a quorum or a delayed average; remove that, or set "
                f'{_KEY} to "node"'
            )

    def check_row(self, first: Replica, row: numpy.ndarray, initial: numpy.ndarray) -> None:
        """Rejects frozen parts that have changed in an evaluated row, although no trial step changed them."""
        if not self._must_not_change:
            return
        kinds = Kinds(first)
        late = [
            name
            for name, one in first.state.entries.items()
            if kinds.of(one.slot) is Kind.FROZEN and not self.is_private(name)
            if not numpy.allclose(row[one.whole], initial[one.whole], rtol=1e-6, atol=0, equal_nan=True)  # it is a mean
        ]
        self._reject_inherited(late)

    def reject_stale_context(self, reads: set[str]) -> None:
        """Raises InputError if the function for `optimizer=` isn't called again when what it has read changes."""
        stale = set() if self.optimizer_state == "fresh" else {"round", "step"}
        if self.optimizer_state == "node" and self.samples_clients:
            stale |= {"client", "samples", "round_steps"}
        for name in sorted(reads & stale)[:1]:
            raise _engine.InputError(
                f"optimizer: the function reads context.{name}, but each {self.optimizer_state} keeps its first "
                'optimizer; to get a new one in every round, set algorithm.optimizer_state = "fresh"'
            )

    def check_hand_over(self, replica: Replica) -> None:
        """Reports what a round leaves behind in its node's replica, which must not be active."""
        if self.moves_attributes or replica.is_unchanged():
            return
        with replica.active(runs_code=False):
            changes = [one.slot for one in replica.changes(thorough=False)]
            left = [one for one in changes if not (one.container.is_registry and replica.state.carries(one.name))]
            for slot in left if self.samples_clients else ():
                if is_saved(slot, replica.inside) and self.is_private(slot.name):
                    raise _engine.InputError(_STAYS.format(slot.name))
            if late := [one for one in left if one.name not in replica.findings.named]:
                replica.findings.named.update(one.name for one in late)
                self.check_changes(replica, late)


def _is_statistic(slot: reach.Slot, leaf: Leaf, replica: Replica) -> bool:
    """Whether a buffer stays on its node although attributes move. Batch norm's counter stays with what it counts."""
    return leaf.kind == "torch.float32" or slot.key == "num_batches_tracked" or replica.findings.keeps_narrow_buffers


def _listed(names: list[str]) -> str:
    return ", ".join(sorted(names)[:4]) + (f" and {len(names) - 4} more" if len(names) > 4 else "")
