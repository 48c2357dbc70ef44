"""Provides the replicas of a run: deep copies of the caller's model where they behave like it, else the model itself.

A deep copy doesn't follow closures or globals, and drops the hooks of parameters. If the loss adds a penalty on
`net.parameters()`, only `net` itself computes the right gradient. It is then borrowed for the run and restored
afterwards. Worker processes each have their own fork of it; threads take turns."""

from __future__ import annotations

import contextlib
import copy
import numbers
import threading
import weakref
from collections.abc import Iterator
from typing import Any

import numpy
import torch
from torch import Tensor, nn

from consim import _engine
from consim._output.state_dicts import LOSS
from consim._state import reach
from consim._state.frozen import FrozenWeights, constant_buffers
from consim._state.replica import Discovery, Findings, Replica, replacement_error
from consim._state.snapshot import Containers, Contents, are_same, position

_locks: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()
_locks_guard = threading.Lock()


def lock_of(model: nn.Module) -> Any:
    """Returns the lock held while a run reads or borrows the model, since concurrent runs may share it."""
    with _locks_guard:
        return _locks.setdefault(id(model), threading.RLock())


class Replicas:
    """Builds replicas for what `findings` says, and watches what all of them share. Call `close` at the end."""

    def __init__(self, model: nn.Module, loss: Any, device: torch.device, findings: Findings) -> None:
        self.findings = findings
        self._model, self._loss, self._device = model, loss, device
        self._borrowing = contextlib.ExitStack()
        self._turn = threading.Lock()
        with lock_of(model):
            self._inside = reach.inside(model, loss)
            self.outside = reach.outside(self._inside, loss)
            self._shared = Containers(self.outside.containers)
            self._versions = [(slot, one, one._version) for slot, one in self.outside.tensors if not one.is_inference()]
            self._iterators = [(slot, one, position(one)) for slot, one in self.outside.iterators]
            findings.needs_original |= self._is_entangled()
            given = {slot.name: one for slot, one in self._inside.tensors} | dict(model.named_parameters())
            given = {name: one.detach() for name, one in given.items() if one.requires_grad}
            is_shared = device.type == "cpu" and not findings.needs_original
            constants = [*model.named_parameters(), *constant_buffers(model, findings.kept)] if is_shared else []
            self._frozen = FrozenWeights(constants, (one for _, one in self._inside.tensors))
            self._contents = Contents(self._frozen.copies())
            self.first = self._first()
            self._initial = [_initial_value(given.get(name), one) for name, one in self.first.trained.items()]
        self._spare = [self.first]
        _note_modes(self.first.model, findings)

    @property
    def is_borrowed(self) -> bool:
        return self.first.model is self._model

    def make(self) -> Replica:
        """A replica for one more worker, who must hold `turn()` while using it."""
        if self.is_borrowed:
            return self.first
        return self._spare.pop() if self._spare else self._replica(*self._copies())

    def write_initial(self, row: numpy.ndarray) -> None:
        """Writes the initial values of the trained parameters to a row."""
        numpy.concatenate([one.numpy().reshape(-1) for one in self._initial], out=row)

    def turn(self) -> contextlib.AbstractContextManager[Any]:
        return self._turn if self.is_borrowed else contextlib.nullcontext()

    def close(self) -> None:
        self._borrowing.close()

    def _is_entangled(self) -> bool:
        """Whether copies would differ from the model, or could pass values to each other."""
        hooks = ("_backward_hooks", "_post_accumulate_grad_hooks")
        has_hooks = any(getattr(one, name, None) for _, one in self._inside.tensors for name in hooks)
        mailboxes = any(len(one.holder) == 0 for one in self.outside.containers if type(one.holder) is not reach.Places)
        return has_hooks or mailboxes or self.outside.refers_to_inside or bool(self.outside.modules)

    def _first(self) -> Replica:
        if not self.findings.needs_original:
            try:
                copies = self._copies()
            except Exception:  # such as for weight_norm, whose `weight` is no leaf
                self.findings.needs_original = True
            else:
                return self._replica(*copies)
        with contextlib.ExitStack() as borrowing:
            borrowing.enter_context(lock_of(self._model))
            borrowing.enter_context(_restored(self._inside))
            replica = self._replica(self._model, self._loss)
            borrowing.callback(lambda: replica.snapshot.restore(replica.snapshot.changes(thorough=True)))
            self._borrowing = borrowing.pop_all()
        return replica

    def _copies(self) -> tuple[nn.Module, Any, Tensor | None]:
        """Returns copies of the model and the loss, and the row that holds the trained parameters if there is one."""
        is_module = reach.loss_module(self._loss) is not None
        # deepcopy clones a tensor's storage, which backends outside PyTorch may be unable to allocate.
        plain = (one for _, one in self._inside.tensors if type(one) is Tensor and not one.requires_grad)
        cloned = {id(one): one.clone() for one in plain if one.device.type not in ("cpu", "cuda")}
        for name, weight in self._frozen.copies().items():
            shared = self._frozen.given[name]
            cloned[id(shared)] = nn.Parameter(weight, False) if isinstance(shared, nn.Parameter) else weight
            if not isinstance(shared, nn.Parameter):  # as in a deep copy
                vars(weight).update(copy.deepcopy(vars(shared)))
        row = _copy_into_row(self._model, cloned) if self._device.type == "cpu" else None
        model, loss = copy.deepcopy((self._model, self._loss if is_module else None), cloned)
        for own, given in zip(model.parameters(), self._model.parameters()):
            own.detach_().requires_grad_(given.requires_grad)  # in TorchScript, copies are results of an operation
        return model, loss if is_module else self._loss, row

    def _replica(self, model: nn.Module, loss: Any, row: Tensor | None = None) -> Replica:
        for module in (model, reach.loss_module(loss)):
            if module is not None:
                _move(module, self._device)
        if not model.training:  # as from_pretrained returns it
            with contextlib.suppress(NotImplementedError):  # torch.export fixes the mode
                model.train()
        return Replica((model, loss), self._device, self.findings, self._contents, row)

    def shared_changes(self) -> tuple[list[str], list[str]]:
        """The names of changed variables outside the model: numbers and tensors first, then containers that grew."""
        changes = list(self._shared.changes())
        values = [one.name for one in changes if all(isinstance(v, numbers.Number) for v in (one.initial, one.value))]
        values += [slot.name for slot, tensor, version in self._versions if tensor._version != version]
        values += [slot.name for slot, iterator, before in self._iterators if position(iterator) != before]
        if changes and not self.is_borrowed and not values:
            raise Discovery({}, needs_original=True)
        return values, [one.name for one in changes if one.slot.key is reach.WHOLE]

    def check_leaves(self, replica: Replica, loss: Tensor) -> None:
        """Makes sure that no gradient goes to a parameter that the user expects to be trained, but isn't.

        Raises:
            Discovery: If it reaches parameters of the loss module, or the original of a copied model.
            InputError: If it reaches parameters that belong to neither the model nor the loss.
        """
        leaves = {id(leaf): leaf for leaf in replica.foreign_leaves(loss)}
        if not leaves:
            return
        if not self.is_borrowed and any(id(tensor) in leaves for _, tensor in self._inside.tensors):
            raise Discovery({}, needs_original=True)
        trained: dict[str, Any] = {}
        for slot, tensor in replica.inside.tensors:
            if leaves.pop(id(tensor), None) is not None:
                trained.update(self._check_inside(replica, slot))
        if trained:
            raise Discovery(trained)
        for name, module in self.outside.modules.items():
            if not module.training and [leaves.pop(id(one)) for one in module.parameters() if id(one) in leaves]:
                self.findings.note(_FROZEN.format(name))
        names = {id(tensor): slot.name for slot, tensor in self.outside.tensors}
        for name, module in self.outside.modules.items():
            names.update({id(one): own for own, one in module.named_parameters(prefix=name)})
        for name, parameter in replica.model.named_parameters():
            if id(parameter) in leaves:
                raise replacement_error(name)
        for key, leaf in leaves.items():
            if key in names or isinstance(leaf, nn.Parameter):  # the others are inputs, as for a gradient penalty
                raise _engine.InputError(_FOREIGN.format(names.get(key, f"a parameter of shape {list(leaf.shape)}")))

    def _check_inside(self, replica: Replica, slot: reach.Slot) -> dict[str, None]:
        """A tensor of the model or the loss got a gradient. Returns its name if it is to be trained."""
        is_parameter = slot.container.is_registry and isinstance(slot.get(), nn.Parameter)
        if is_parameter and slot.name.startswith(LOSS):
            if replica.inside.modules[slot.container.module].training and slot.name not in self.findings.kept:
                return {slot.name: None}
            self.findings.note(_FROZEN.format(".".join(slot.container.module.split(".")[:2])))
        elif is_parameter and slot.name in dict(replica.model.named_parameters()):
            raise _engine.InputError(
                f"model: its forward pass unfreezes {slot.name}; let it require a gradient from the start, and "
                "detach() it in the steps in which it is frozen"
            )
        else:
            self.findings.note(
                f"model: {slot.name} gets a gradient but isn't trained, since model.parameters() doesn't list it; "
                "register it, with nn.Parameter, nn.ModuleList or nn.ParameterList"
            )
        return {}


_FROZEN = "{} is in evaluation mode, so its parameters aren't trained; requires_grad_(False) saves their gradients"
_FOREIGN = (
    "loss: the gradient reaches {}, which belongs to neither the model nor the loss module; to train it, make it an "
    "attribute of one of them, and otherwise call requires_grad_(False) on it"
)


def _copy_into_row(model: nn.Module, memo: dict[int, Any]) -> Tensor | None:
    """Copies the trained parameters for `deepcopy` into one row, which saves a replica from copying them again."""
    trained = [one for one in model.parameters() if one.requires_grad]
    if any(type(one) is not nn.Parameter or one.device.type != "cpu" for one in trained):
        return None
    row = torch.cat([one.detach().reshape(-1) for one in trained])
    for one, part in zip(trained, row.split([one.numel() for one in trained])):
        memo[id(one)] = nn.Parameter(row.new_empty(0))  # a view would share the row's version counter
        memo[id(one)].data = part.view(one.shape)
    return row


def _initial_value(given: Tensor | None, parameter: Tensor) -> Tensor:
    """The caller's own tensor costs no memory, but `train()` may have changed the replica's."""
    if given is not None and given.device.type == "cpu" and are_same(given, parameter):
        return given
    return parameter.detach().to("cpu", copy=True)


def _move(module: nn.Module, device: torch.device) -> None:
    """As `module.to(device)`, which replaces the parameters for some devices, and so loses ties and hooks."""
    moved: dict[int, nn.Parameter] = {}
    slots = [(one, key, value) for one in module.modules() for key, value in one._parameters.items()]
    module.to(device)
    for owner, key, old in slots:
        new = owner._parameters[key]
        if old is None or new is None or new is old:
            continue
        if id(old) not in moved:
            for hook in (old._backward_hooks or {}).values():
                new.register_hook(hook)
        owner._parameters[key] = moved.setdefault(id(old), new)


@contextlib.contextmanager
def _restored(state: reach.Reach) -> Iterator[None]:
    """Undoes how a replica rebinds a model. The replica itself undoes what steps change."""
    containers = Containers(state.containers)
    tensors = [(one, one.data, one.grad) for _, one in state.tensors if one.is_leaf]
    for tensor, _, _ in tensors:
        tensor.grad = None
    try:
        yield
    finally:
        for tensor, data, gradient in tensors:
            tensor.grad = None
            if tensor.layout == torch.strided or tensor.device != data.device:
                tensor.data = data
            tensor.grad = gradient
        containers.restore()


def _note_modes(model: nn.Module, findings: Findings) -> None:
    """Warns about trainable submodules in evaluation mode, which may be intended or left over from loading."""
    for name, module in model.named_modules():
        has_parts = next(module.children(), None) is not None
        if not module.training and has_parts and any(one.requires_grad for one in module.parameters()):
            findings.note(
                f"model: {name} stays in evaluation mode, without dropout or batch statistics, since the rest of the "
                "model is in training mode; call model.train() before the run to train all of it in training mode"
            )
            return
