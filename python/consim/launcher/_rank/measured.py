"""Decides which tensors are a rank's model, and takes their measure."""

from __future__ import annotations

import dataclasses
import zlib
from collections.abc import Collection, Iterable, Mapping, Sequence, Sized
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn

from consim import _engine
from consim._cost import unwritten
from consim._torch import compat
from consim.launcher import sketch
from consim.launcher._coordinator.table import Measure
from consim.launcher._internals import training
from consim.launcher.replicas import Evidence
from consim.launcher.wire import Block

_SHARDED = "the model is sharded; if other ranks hold the same shards, name them with consim.declare(replicas=...)"


@dataclasses.dataclass
class Declared:
    """The arguments of `consim.declare`."""

    model: nn.Module | list[Tensor] | None = None
    replicas: tuple[int, ...] | None = None  # empty for all ranks
    has_manual_steps: bool = False
    is_asynchronous: bool = False
    _shards: dict[str, Tensor] = dataclasses.field(default_factory=dict)  # by name

    def update(self, model: Any, replicas: Any, manual_steps: bool, asynchronous: bool) -> None:
        if model is not None:
            self.model = model if isinstance(model, nn.Module) else _tensors(model)
            self._shards = {}
            if not self.parameters():
                raise _engine.InputError(
                    "consim.declare: model has no parameters that require gradients; pass the model that is trained"
                )
            self.replicas = self.replicas or ()
        if replicas is not None:
            self.replicas = _ranks(replicas)
        self.has_manual_steps |= bool(manual_steps)
        self.is_asynchronous |= bool(asynchronous)

    def parameters(self) -> list[Tensor]:
        """A module may hold whole parameters for a while, as FSDP does after a forward pass. Its shards count."""
        if not isinstance(self.model, nn.Module):
            return self.model or []
        named = {name: one for name, one in self.model.named_parameters() if one.requires_grad}
        self._shards.update({name: one for name, one in named.items() if training.is_sharded(one)})
        return [self._shards.get(name, one) for name, one in named.items()]

    def caveat(self) -> str:
        """Returns a note if several groups of replicas may hold the same parameters of a module, or ""."""
        if not (self.replicas and self._shards and len(self._shards) < len(self.parameters())):
            return ""
        return (
            "only some of the model's parameters are sharded, and the others count once in each group of replicas; if "
            "the groups hold copies of them, pass consim.declare a list of tensors that has them in only one group"
        )


def _tensors(given: Any) -> list[Tensor]:
    tensors = list(given) if isinstance(given, Iterable) and not isinstance(given, Tensor) else [given]
    if other := [type(one).__name__ for one in tensors if not isinstance(one, Tensor)]:
        raise _engine.InputError(f"consim.declare: model: found {other[0]}; expected a module or tensors")
    return tensors


def _ranks(given: Any) -> tuple[int, ...]:
    if not dist.is_initialized():
        raise _engine.InputError("consim.declare: replicas needs a process group; declare it after init_process_group")
    ranks = dist.get_process_group_ranks(given) if isinstance(given, dist.ProcessGroup) else given
    ranks = list(ranks) if isinstance(ranks, Iterable) else []
    if dist.get_rank() not in ranks or not all(one in range(dist.get_world_size()) for one in ranks):
        raise _engine.InputError(
            f"consim.declare: replicas: found {given!r}; expected a process group or a list of global ranks, which "
            f"includes rank {dist.get_rank()}"
        )
    return tuple(sorted(set(map(int, ranks))))


def _trainable(module: nn.Module | None) -> list[Tensor]:
    return [] if module is None else [one for one in module.parameters() if one.requires_grad]


def inferred(leaves: dict[int, Tensor], updated: Sequence[list[Tensor]], module: nn.Module | None) -> list[Tensor]:
    """Returns the parameters that a step's forward passes have read, in an order that all replicas share.

    Args:
        leaves: The tensors that the backward passes have differentiated, by id.
        updated: The parameters of each optimizer that has made a step.
        module: The outermost module of the latest forward pass.
    """
    read: list[Tensor] = [one for one in leaves.values() if isinstance(one, nn.Parameter)]
    # An outer optimizer doesn't use the step's gradients.
    inner = [ones for ones in updated if any(id(one) in leaves for one in ones)]
    lists = [[one for one in ones if one.requires_grad] for ones in inner] or updated[:1]
    optimized = list({id(one): one for ones in lists for one in ones}.values())
    if any(map(training.is_sharded, optimized)):
        return optimized
    if not read and not any(id(one) in leaves for one in optimized):
        read = list(leaves.values())
    for ordered in (optimized, _trainable(module)):
        if ordered and set(map(id, read)) <= set(map(id, ordered)):
            return ordered
    is_copy = sorted(one.numel() for one in read) == sorted(one.numel() for one in optimized)
    return optimized if is_copy else read  # a copy for one forward pass doesn't get the update


def without_placeholders(parameters: list[Tensor], leaves: dict[int, Tensor]) -> list[Tensor]:
    """Drops empty parameters, except those that the step has differentiated, which a library has emptied since."""
    return [one for one in parameters if one.numel() or id(one) in leaves or training.is_sharded(one)]


def has_values(tensor: Tensor) -> bool:
    """Whether a tensor's elements can be read. Libraries that shard a model empty its parameters between uses."""
    is_plain = tensor.layout == torch.strided and not tensor.is_meta and compat.has_storage(tensor)
    return is_plain and tensor.numel() > 0 and tensor.untyped_storage().data_ptr() != 0


def checksums(tensors: Iterable[Tensor]) -> dict[int, int]:
    """Returns a checksum of each readable tensor by its id, since updates through `.data` leave no other trace."""
    shards = {id(one): training.local_shard(one) for one in tensors}
    readable = {key: shard for key, shard in shards.items() if has_values(shard)}
    return {key: unwritten.last_write(shard) or zlib.crc32(Block.of(shard).data) for key, shard in readable.items()}


def size_of(tensors: Iterable[Tensor]) -> int:
    """Returns the bytes of the tensors, with all shards of a DTensor, or 0 if some are shards of an unknown whole."""
    tensors = list(tensors)
    is_known = all(hasattr(one, "placements") or not training.is_sharded(one) for one in tensors)
    return is_known * sum(one.numel() * one.element_size() for one in tensors)


def _is_repeated(parameter: Any, replicas: Sequence[int]) -> bool:
    """Whether an earlier rank of another group of replicas holds the same part of a DTensor."""
    for dimension, placement in enumerate(getattr(parameter, "placements", ())):
        if placement.is_replicate() and parameter.device_mesh.get_local_rank(dimension) > 0:
            holders = dist.get_process_group_ranks(parameter.device_mesh.get_group(dimension))
            if len(set(holders).intersection(replicas)) == 1:
                return True
    return False


def measure(parameters: Sequence[Tensor], replicas: Sequence[int] | None) -> Measure:
    """Summarizes the parameters. Shards without declared replicas are only checked for non-finite values."""
    shards = [training.local_shard(one).detach() for one in parameters]
    if replicas:  # the groups' squared distances add up, so only one of them may count each part
        shards = [one * 0 if _is_repeated(whole, replicas) else one for whole, one in zip(parameters, shards)]
    readable, sizes = list(filter(has_values, shards)), tuple(one.numel() for one in parameters)
    is_complete = bool(readable) and (
        all(has_values(one) or one.numel() == 0 for one in shards)
        if replicas
        else len(readable) == len(shards) and not any(map(training.is_sharded, parameters))
    )
    if not is_complete:
        return Measure(sizes, None, all(bool(one.isfinite().all()) for one in readable), _SHARDED)
    summary = sketch.summary(readable)
    return Measure(tuple(one.numel() for one in shards), Block.of(summary), bool(summary.double().sum().isfinite()))


class Witness:
    """Watches a rank's first step for signs that the ranks compute one loss together."""

    def __init__(self) -> None:
        self._origin: int | None = None
        self._sends_activations = self._sends_in_forward = False
        self._wrapped: tuple[int, ...] = ()
        self._moments: dict[int, set[int]] = {}  # the memory of sent tensors, by the number of the next autograd node
        self._sent: list[Any] = []  # the autograd nodes of the latest tensors that were sent

    def on_send(self, tensors: Sequence[Tensor]) -> None:
        large = [one for one in tensors if one.numel() > 1]
        self._sends_activations |= bool(large) and training.is_in_custom_function()
        self._sent = [*self._sent[-100:], *(one.grad_fn for one in large if one.grad_fn is not None)]
        for one in tensors:
            if one.is_floating_point() and (one.numel() > 1 or one.requires_grad) and not training.is_in_backward():
                self._moments.setdefault(training.next_node_number(), set()).add(_memory_of(one))

    def on_backward(self, leaves: Collection[Tensor], nodes: list[Any]) -> None:
        if self._origin is None:
            read = [one for one in leaves if isinstance(one, nn.Parameter)]
            self._origin = zlib.crc32(repr(sorted(checksums(read).values())).encode())
        self._sends_activations |= not set(self._sent).isdisjoint(nodes)
        parameters = {_memory_of(one) for one in leaves if isinstance(one, nn.Parameter)}
        moments = (number for number, memory in self._moments.items() if memory - parameters)
        self._sends_in_forward = self._sends_in_forward or any(
            training.reads_tensors_after(nodes, one) for one in moments
        )

    def on_wrapped(self, parameters: Sequence[Tensor], replicas: Mapping[tuple[str, tuple[int, ...]], Sized]) -> None:
        self._wrapped = next((ranks for (_, ranks), ones in replicas.items() if len(ones) == len(parameters)), ())

    def end_step(self, declared: tuple[int, ...] | None, has_loss: bool) -> Evidence:
        self._sent, self._moments = [], {}
        return Evidence(
            declared, has_loss, self._origin, self._sends_activations, self._sends_in_forward, self._wrapped
        )


def _memory_of(tensor: Tensor) -> int:
    is_plain = type(tensor) in (Tensor, nn.Parameter) and has_values(tensor)
    return int(compat.storage_of(tensor).data_ptr()) if is_plain else id(tensor)
