"""Checks `cluster.client_state` against the parts of a custom model that the engine can't see.

The engine moves only the private columns of a node's rows."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from consim import _engine
from consim._state.node_state import is_saved
from consim._state.replica import Replica

_STAYS = (
    "cluster.client_state.tensors: {} can't follow its client, since it is neither trained nor a float32 buffer of "
    'fixed shape; set cluster.client_state.attributes to "client"'
)
_INHERITED = (
    "cluster.clients: a sampled client inherits attributes of the model that another client has changed; set "
    'cluster.client_state.attributes to "client" or "node"'
)


class ClientState(NamedTuple):
    """As PrivateState in the engine."""

    is_private: Callable[[str], bool] = lambda name: False
    moves_attributes: bool | None = None  # None if their owner isn't declared

    def check_hand_over(self, replica: Replica) -> None:
        """Reports what a client leaves behind in its node's replica, which must not be active."""
        if self.moves_attributes or replica.is_unchanged():
            return
        with replica.active(runs_code=False):
            for change in replica.changes(thorough=False):
                if change.slot.container.is_registry and replica.state.carries(change.name):
                    continue
                if is_saved(change.slot, replica.inside) and self.is_private(change.name):
                    raise _engine.InputError(_STAYS.format(change.name))
                if self.moves_attributes is None and not replica.findings.attribute_bytes:  # else the engine has a note
                    replica.findings.note(_INHERITED)
