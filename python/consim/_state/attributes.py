"""Copies, averages and stores a replica's *attributes*: all that differs from a new replica, apart from the rows.

Training never reads them; evaluations and checkpoints do. In the averaged model, buffers and floating-point tensors and
numbers are averaged if all nodes have them in the same shape. Everything else is that of the first node."""

from __future__ import annotations

import io
import pickle
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

import numpy
import torch
from torch import Tensor, nn

from consim._state import reach
from consim._state.archive import Archive, PlainUnpickler, Vocabulary
from consim._state.replica import Replica
from consim._state.snapshot import Change, is_dense, refill, write
from consim._torch import compat


class Saved(NamedTuple):
    """The format of the bytes that the engine holds."""

    stream: bytes = b""  # an Archive of the changes, and of an extra value
    lost: tuple[str, ...] = ()  # the names of those that can't be saved
    means: Mapping[str, tuple[int, tuple[int, ...], bytes]] = {}  # number of nodes that changed it, shape, float64 mean
    nodes: int = 1

    @staticmethod
    def of(data: bytes) -> Saved:
        return Saved(*PlainUnpickler(io.BytesIO(data)).load()) if data else Saved()

    def __bytes__(self) -> bytes:
        return pickle.dumps(tuple(self), protocol=4) if self.stream or self.means else b""


class Attributes:
    """Moves attributes between the replicas of a run. The replicas must not be active."""

    def __init__(self, vocabulary: Vocabulary, outside: Mapping[str, Any]) -> None:
        self.vocabulary = vocabulary
        self.initial = b""  # what `optimizer=` changes in a new replica; empty bytes stand for these
        self._outside = {f"/{name}": one for name, one in outside.items()}

    def save(self, replica: Replica, extra: Any = None, with_changes: bool = True) -> bytes:
        """Warns about attributes that can't be saved. Raises the pickler's error if `extra` can't."""
        if extra is None and not self.initial and replica.is_unchanged(thorough=True):
            return b""
        with replica.active(runs_code=False):
            changes = replica.changes() if with_changes else []
            archive = self._archive(replica, changes)
            places = {id(one): name for name, one in replica.inside.named_containers.items()}
            entries = [(one.name, _entry(one, places, replica)) for one in changes]
            lost: list[str] = []
            try:
                stream = archive.dumps(([one for _, one in entries], extra, compat.hook_count()))
            except Exception:
                archive.dumps(extra)
                lost = [name for name, one in entries if not _can_save(archive, name, one, replica)]
                stream = archive.dumps(([one for name, one in entries if name not in lost], extra, compat.hook_count()))
            if self.vocabulary.is_learning:
                viewed = (name for name, one in replica.shared.items() if one.data_ptr() in archive.copied)
                replica.findings.viewed.update(viewed)
        return bytes(Saved(stream, tuple(lost)))

    def load(self, replica: Replica, data: bytes) -> Any:
        """Applies saved changes to a replica that doesn't have them. Returns the extra value."""
        saved = Saved.of(data)
        with replica.active():
            replica.parameters.allocated()
            partial = {name for name, (count, _, _) in saved.means.items() if count < saved.nodes}
            initial = {name: _numbers(one) for name, one, _ in _all_leaves(replica, self._outside, partial)}
            entries, extra, hooks = self._archive(replica).loads(saved.stream) if saved.stream else ([], None, 0)
            compat.hook_count(at_least=hooks)
            for entry in entries:
                _apply(replica.inside, *entry)
            for name, value, slot in _all_leaves(replica, self._outside, saved.means):
                count, shape, content = saved.means[name]
                if count > 0 and shape == numpy.shape(value):
                    mean = numpy.frombuffer(content).reshape(shape)
                    if count == saved.nodes:
                        _assign(value, slot, mean)
                    elif name in initial and initial[name].shape == shape:
                        _assign(value, slot, _mixed(initial[name], mean, count / saved.nodes))
        return extra

    def add_to_mean(self, replica: Replica | None, mean: bytes, k: int) -> bytes:
        """Adds the k-th node, from k = 1. A count of 0 marks a value whose shape differs between nodes."""
        if replica is None or (not self.initial and replica.is_unchanged(thorough=True)):
            return mean and bytes(Saved.of(mean)._replace(nodes=k))
        saved = Saved.of(self.save(replica) if k == 1 else mean)
        means = dict(saved.means)
        with replica.active(runs_code=False):
            slots = [slot for one in replica.changes() for slot in _slots(one.slot)]
            for name, own in {name: _numbers(one) for name, one, _ in _leaves(replica, self._outside, slots)}.items():
                count, shape, content = means.get(name, (0, own.shape, b""))
                if name not in means:
                    means[name] = 1, shape, own.tobytes()
                elif count > 0 and shape == own.shape:
                    mixed = _mixed(numpy.frombuffer(content), own.ravel(), 1 / (count + 1))
                    means[name] = count + 1, shape, mixed.tobytes()
                else:
                    means[name] = 0, shape, b""
        return bytes(saved._replace(means=means, nodes=k))

    def _archive(self, replica: Replica, changes: Iterable[Change] = ()) -> Archive:
        by_value = {id(one.changed) for one in changes if not one.tensor}
        objects = {name: one for name, one in replica.inside.objects.items() if id(one) not in by_value}
        objects.update({"(context)": replica.context, "(params)": replica.context.params})
        resized = {one.tensor for one in changes if one.tensor and one.initial.shape != one.changed.shape}
        memories = {
            name: one
            for name, (_, one) in replica.inside.named_tensors.items()
            if is_dense(one) and one.is_contiguous() and one.storage_offset() == 0
            if not (name in replica.trained or name in replica.shared or name in resized)
            if not replica.parameters.is_view(one)
        }
        if replica.parameters.row is not None:
            memories["(parameters)"] = replica.parameters.row
        return Archive(self.vocabulary, {**self._outside, **objects}, memories, replica.device)


def _entry(change: Change, places: Mapping[int, str], replica: Replica) -> tuple[Any, ...]:
    container, key = change.slot.container, change.slot.key
    if change.tensor and replica.parameters.is_view(change.changed):
        return "view", change.tensor, change.changed.detach()
    if change.tensor:
        return "tensor", change.tensor, change.changed.detach().clone()
    if key is reach.WHOLE or not isinstance(key, str):
        return "fill", places[id(container)], list(container.items())
    return "set", places[id(container)], (key,) if change.value is reach.MISSING else (key, change.value)


def _apply(inside: reach.Reach, kind: str, place: str, value: Any) -> None:
    if kind == "tensor":
        write(inside.named_tensors[place][1], value)
    elif kind == "view":
        inside.named_tensors[place][1].data = value
    elif kind == "fill":
        refill(inside.named_containers[place], value)
    else:
        reach.Slot(inside.named_containers[place], value[0]).set(value[1] if len(value) > 1 else reach.MISSING)


def _can_save(archive: Archive, name: str, entry: Any, replica: Replica) -> bool:
    try:
        archive.dumps(entry)
    except Exception as error:
        replica.findings.note(
            f"model: {name} can't be saved ({error}); nodes train with it, but evaluations and a resumed run lack "
            "the change; create it in __init__, or keep it in tensors, containers or your own classes"
        )
        return False
    return True


def _slots(slot: reach.Slot) -> list[reach.Slot]:
    container = slot.container
    return [reach.Slot(container, key) for key, _ in container.items()] if slot.key is reach.WHOLE else [slot]


def _all_leaves(replica: Replica, outside: Mapping[str, Any], names: Any) -> list[tuple[str, Any, reach.Slot]]:
    slots = (slot for one in replica.inside.containers if names for slot in _slots(reach.Slot(one, reach.WHOLE)))
    return [leaf for leaf in _leaves(replica, outside, slots) if leaf[0] in names]


def _leaves(
    replica: Replica, outside: Mapping[str, Any], slots: Iterable[reach.Slot]
) -> Iterator[tuple[str, Any, reach.Slot]]:
    """Yields the values that can be averaged, also those within new containers and modules."""
    seen = {id(one) for one in replica.inside.objects.values() if not isinstance(one, (Tensor, numpy.ndarray))}
    seen.update(map(id, [*replica.parameters.tensors, *outside.values()]))
    pending = list(slots)
    for slot in pending:
        if id(value := slot.get()) in seen:
            continue
        if isinstance(value, Tensor):
            is_real = value.is_floating_point() or (slot.container.is_registry and not value.is_complex())
            yield from [(slot.name, value, slot)] if is_real and is_dense(value) else []
        elif isinstance(value, numpy.ndarray):
            yield from [(slot.name, value, slot)] if value.dtype.kind == "f" else []
        elif isinstance(value, (float, numpy.floating)):
            yield from [(slot.name, value, slot)] if slot.container.is_mapping else []
        elif isinstance(value, (dict, list, tuple, nn.Module)):
            seen.add(id(value))
            if is_module := isinstance(value, nn.Module):
                value = dict([*value.named_parameters(), *value.named_buffers()])
            pending += _slots(reach.Slot(reach.Container(slot.name, value, "", is_module), reach.WHOLE))


def _numbers(value: Any) -> numpy.ndarray:
    if isinstance(value, Tensor):
        return numpy.asarray(value.detach().cpu().to(torch.float64, copy=True).numpy())
    return numpy.array(value, numpy.float64)


def _mixed(old: numpy.ndarray, new: numpy.ndarray, share: float) -> numpy.ndarray:
    """Equal values remain exact."""
    with numpy.errstate(all="ignore"):
        return numpy.where(old == new, old, (1 - share) * old + share * new)


def _assign(value: Any, slot: reach.Slot, mean: numpy.ndarray) -> None:
    if isinstance(value, Tensor):
        write(value, torch.tensor(mean if value.is_floating_point() else mean.round()).to(value.dtype).to(value.device))
    elif isinstance(value, numpy.ndarray):
        value[...] = mean
    else:
        slot.set(type(value)(mean))
