"""Makes the replicas of a run: deep copies of the caller's model where they behave like it, and else loans of it."""

from __future__ import annotations

import contextlib
import copy
import math
import threading
import weakref
from collections.abc import Callable, Iterator
from typing import Any

import numpy
import torch
from torch import Tensor, nn

from consim._output.state_dicts import LOSS
from consim._state import loan, reach, round_hooks
from consim._state.archive import Vocabulary
from consim._state.attributes import Attributes
from consim._state.findings import Findings
from consim._state.frozen import FrozenWeights
from consim._state.guards import Guards
from consim._state.installed import is_library_file
from consim._state.mapped_rows import LARGE_ROW
from consim._state.node_state import row_slots
from consim._state.replica import TRIAL, Common, Replica, Rows
from consim._state.snapshot import Containers, are_same, is_dense, same_bits
from consim._torch import compat, torch_state
from consim._torch.nested import tensor_of
from consim.context import Params, keyword

_locks: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()
_locks_guard = threading.Lock()


def lock_of(model: nn.Module) -> Any:
    """Returns the lock held while a run reads or borrows the model, since concurrent runs may share it."""
    with _locks_guard:
        return _locks.setdefault(id(model), threading.RLock())


def trained_parameters(model: nn.Module, loss: Any) -> dict[str, Tensor]:
    """Returns the trainable parameters of the model and the loss, except for loss modules in evaluation mode."""
    trained: dict[str, Tensor] = {name: one for name, one in model.named_parameters() if one.requires_grad}
    if (owner := reach.loss_module(loss)) is not None:
        own = set(map(id, trained.values()))
        for prefix, module in owner.named_modules(prefix=LOSS):
            found = module.named_parameters(prefix, recurse=False)
            trained.update({name: p for name, p in found if module.training and p.requires_grad and id(p) not in own})
    return trained


class Replicas:
    """Call `close` at the end.

    Attributes:
        first: A replica that describes all of them, and never computes.
        views: The names of the tensors that view trained parameters in the caller's model, but not in its copies.
    """

    def __init__(
        self,
        model: nn.Module,
        loss: Any,
        device: torch.device,
        findings: Findings,
        params: Params,
        optimizer: Any = None,
    ) -> None:
        self.findings = findings
        self._spare: dict[int, tuple[Any, Replica, Callable[[], bool]]] = {}  # by thread
        with lock_of(model), contextlib.ExitStack() as borrowing:
            inside = reach.inside(model, loss)
            self.outside, of_optimizer = reach.outside(inside, loss), reach.of_function(optimizer, inside)
            self.guards = Guards(inside, self.outside, of_optimizer, findings)
            findings.needs_original |= _is_entangled(inside, self.outside) or of_optimizer.refers_to_inside
            given = _trained(model, loss, inside, findings)
            self.views = _views(inside, given)
            frozen = _frozen(model, inside, given, findings, device)
            self.common = Common(
                device, findings, params, list(given), frozen, contextlib.nullcontext(), bool(keyword(loss, 2))
            )
            self._base, self._inside, self._callers = (model, loss), inside, Containers(inside.containers)
            try:
                self._base = self._base if findings.needs_original else self._copies()
            except Exception:  # such as for a lock
                findings.needs_original = True
            self.is_borrowed = findings.needs_original
            if self.is_borrowed or frozen.lends:
                borrowing.enter_context(lock_of(model))
            if self.is_borrowed:
                borrowing.enter_context(loan.restored(inside))
            self._prepare_base()
            self.first = self.make()
            with self.first.active(runs_code=False):
                self._initial = [_initial_value(given[name], one) for name, one in self.first.trained.items()]
                self.initial_state = self.first.state.current(numpy.full(self.first.state.size, math.nan, "float32"))
                _note_modes(self.first.model, findings)
                self.has_round_hooks = round_hooks.exist(self.first)
            self._borrowing = borrowing.pop_all()
        shared = [self.outside, of_optimizer]
        code = [one for part in shared for one in part.code if not _is_library_function(one)]
        objects = {f"{k}/{name}": one for k, part in enumerate(shared) for name, one in part.objects.items()}
        self.attributes = Attributes(Vocabulary([*inside.code, *code]), objects)

    @property
    def maps_rows(self) -> bool:
        """Whether the engine should keep its rows where workers can map them (mapped_rows.py)."""
        return self.first.device.type == "cpu" and self.first.size >= LARGE_ROW

    @property
    def moves_gradients(self) -> bool:
        """Whether steps use `Parameters.gradient_in`. The caller's own model gets no hooks."""
        return self.maps_rows and compat.HAS_GRADIENT_HOOKS and not self.is_borrowed

    def make(self) -> Replica:
        with self.common.turn:
            if not self.is_borrowed:
                return Replica(*self._copies(), self.common)
            uncopied = {*self.common.trained, *self.common.frozen.given}
            return Replica(*self._base, self.common, loan.Loan(self._inside, self._contents, uncopied))

    def copy(self, rows: Rows, starts_round: bool = True) -> Replica:
        """Returns a replica with the attributes of `rows.choice`. That of a trial step has started its round."""
        replica = self.make()
        replica.context._place, replica.context._is_trial = rows.choice[:3], rows.choice is TRIAL
        attributes = rows.choice.attributes or self.attributes.initial
        if attributes or not replica.state.has_only_buffers:
            with replica.active():
                replica.load_state(rows.state)
            self.attributes.load(replica, attributes)
        if starts_round and rows.choice is TRIAL:
            self.try_round_hook(replica, rows, round_hooks.START)
        return replica

    @contextlib.contextmanager
    def for_caller(self, rows: Rows) -> Iterator[nn.Module]:
        """Yields the model of a new `copy`, in evaluation mode."""
        with torch.inference_mode(False):
            replica = self.copy(rows, starts_round=False)
            replica.keeps_row = True
            with replica.loaded(rows):
                with contextlib.suppress(NotImplementedError):  # torch.export fixes the mode
                    replica.model.eval()
                yield replica.model

    def call_round_hook(self, replica: Replica, rows: Rows, name: str, seed: int) -> bool:
        """Updates the rows. Returns whether the hook has changed the parameters."""
        generators = [*replica.inside.generators, *self.outside.generators]
        with self.common.turn, torch_state.seeded(seed, replica.device, generators), replica.loaded(rows, True):
            round_hooks.call(replica, name)
            x, values = tensor_of(rows.parameters), replica.parameters.values()
            is_changed = not same_bits(values.to(x.device), x)
            x.copy_(values)
            rows.state[:] = replica.state.current(rows.state)
        return is_changed

    def try_round_hook(self, replica: Replica, rows: Rows, name: str) -> None:
        """Changes only the replica's attributes, so that trial steps on these rows can be compared."""
        if self.has_round_hooks:
            copies = rows._replace(parameters=tensor_of(rows.parameters).clone(), state=rows.state.copy())
            self.call_round_hook(replica, copies, name, seed=0)

    @contextlib.contextmanager
    def temporary(self, rows: Rows) -> Iterator[Replica]:
        """Yields a `copy`. The batches of an evaluation share one, unless they write to its tensors."""
        state = b"" if self.first.state.has_only_buffers else rows.state.tobytes()
        is_hooked = self.has_round_hooks and rows.choice is TRIAL
        wanted = rows.choice.attributes or self.attributes.initial, state, is_hooked
        mine = self._spare.pop(threading.get_ident(), None)
        if mine is None or mine[0] != wanted:
            new = self.copy(rows)
            mine = wanted, new, new.resetter(is_new=not any(wanted))
        _, replica, reset = mine
        replica.keeps_row, replica.context._place = replica.size < LARGE_ROW, rows.choice[:3]
        replica.context._is_trial = rows.choice is TRIAL
        yield replica
        if reset():
            self._spare[threading.get_ident()] = mine

    def discard_temporaries(self) -> None:
        """Drops what temporary replicas may have changed unnoticed."""
        self._spare.clear()
        self.common.frozen.reset()

    @contextlib.contextmanager
    def watching_callers_model(self) -> Iterator[None]:
        """Warns if a callback sets an attribute of the model that the caller has passed."""
        with self.common.turn:
            before = self._contents if self.is_borrowed else self._callers
            yield
            self.common.frozen.return_changed()
            for name in [one.name for one in before.changes() if one.slot.key != "training"][:1]:
                self.findings.note(
                    f"callbacks: a callback changes {name} in the model that you passed, which has no effect on the "
                    "nodes' models; set it in step=, from context.step"
                )
            if self.is_borrowed:
                before.take()

    def write_initial(self, row: numpy.ndarray) -> None:
        """Writes the initial values of the trained parameters to a row."""
        numpy.concatenate([one.numpy().reshape(-1) for one in self._initial], out=row)

    def initial_rows(self) -> Rows:
        """Returns new rows for a trial step of node 0."""
        parameters, out = (numpy.empty(self.first.size, numpy.float32) for _ in range(2))
        self.write_initial(parameters)
        return Rows(parameters, self.initial_state.copy(), out, TRIAL)

    def close(self) -> None:
        self._spare.clear()
        self.common.spare_rows.clear()
        self.common.last_parameters.clear()
        self._borrowing.close()

    def _prepare_base(self) -> None:
        """Replicas are made from the base, which no step and no callback changes."""
        (model, loss), device = self._base, self.common.device
        if self.is_borrowed and device.type == "cuda":  # otherwise the frozen weights would be uploaded twice
            frozen, tensors = self.common.frozen, self._inside.named_tensors
            with frozen.leased({name: tensors[name][1] for name in frozen.given}):
                pass
        for module in (model, reach.loss_module(loss)):
            if module is not None:
                _move(module, device)
        self._inside = reach.inside(model, loss)
        self._contents = Containers(self._inside.containers)
        if self.is_borrowed or device.type != "cpu":
            self.common.turn = threading.RLock()

    def _copies(self) -> tuple[nn.Module, Any]:
        """Copies the base, except for the memory of trained and frozen weights, which replicas replace."""
        (model, loss), tensors = self._base, self._inside.named_tensors
        is_module = reach.loss_module(loss) is not None
        with self.common.frozen.leased({}) as weights:
            data = {**weights, **{name: tensors[name][1].data for name in self.common.trained}}
        memo: dict[int, Any] = loan.clones(one for name, (_, one) in tensors.items() if name not in data)
        for name, (_, one) in tensors.items():
            if name in data and type(one) in (nn.Parameter, Tensor):
                wrap: Any = nn.Parameter if isinstance(one, nn.Parameter) else Tensor.requires_grad_
                memo[id(one)] = wrap(data[name].data, one.requires_grad)
        flagged = [(one, vars(one)) for _, one in tensors.values() if vars(one)]  # such as `p.no_decay`
        own_model, own_loss, flagged = copy.deepcopy((model, loss if is_module else None, flagged), memo)
        for tensor, flags in flagged:
            vars(tensor).update(flags)
        for own, given in zip(own_model.parameters(), model.parameters()):
            if not own.is_leaf:  # in TorchScript, copies are results of an operation
                own.detach_().requires_grad_(given.requires_grad)
        return own_model, own_loss if is_module else loss


def _is_entangled(inside: reach.Reach, outside: reach.Reach) -> bool:
    """Whether copies would differ from the model, or could pass values to each other."""
    has_hooks = any(compat.has_hooks(one) for _, one in inside.tensors)
    mailboxes = any(len(one.holder) == 0 for one in outside.containers if type(one.holder) is not reach.Places)
    return has_hooks or mailboxes or outside.refers_to_inside or bool(outside.modules)


def _trained(model: nn.Module, loss: Any, inside: reach.Reach, findings: Findings) -> dict[str, Tensor]:
    names = {id(one): name for name, (_, one) in inside.named_tensors.items()}
    found = {names[id(one)]: one.detach() for one in trained_parameters(model, loss).values() if one.numel() > 0}
    absent = {name for name in found if findings.is_layout_stored and name.startswith(LOSS)} - findings.in_row.keys()
    return {name: one for name, one in found.items() if name not in absent}


def _views(inside: reach.Reach, trained: dict[str, Tensor]) -> set[str]:
    starts = {compat.storage_of(one).data_ptr() for one in trained.values() if is_dense(one)}
    plain = ((slot, one) for slot, one in inside.tensors if type(one) is Tensor and is_dense(one))
    return {slot.name for slot, one in plain if compat.storage_of(one).data_ptr() in starts} - trained.keys()


def _frozen(model: nn.Module, inside: reach.Reach, trained: Any, findings: Findings, device: Any) -> FrozenWeights:
    device = torch.empty(0, device=device).device  # with its index
    own = {*trained, *findings.viewed, *(slot.name for slot, _ in row_slots(model, inside, findings.in_row, trained))}
    moved = {id(one) for name in ("", LOSS) if name in inside.modules for one in inside.modules[name].modules()}
    constants = {
        name: one
        for name, (slot, one) in inside.named_tensors.items()
        if findings.shares_frozen and name not in own and id(one) not in inside.arrays and not one.is_inference()
        if one.device == device or (slot.container.is_registry and id(inside.modules[slot.container.module]) in moved)
    }
    return FrozenWeights(constants, (one for _, one in inside.tensors), device)


def _is_library_function(code: Any) -> bool:
    return not isinstance(code, type) and is_library_file(code.__code__.co_filename)


def _initial_value(given: Tensor, parameter: Tensor) -> Tensor:
    """The caller's own tensor costs no memory, but `train()` may have changed the replica's."""
    is_same = given.device.type == "cpu" and are_same(given, parameter)
    return given if is_same else parameter.detach().to("cpu", copy=True)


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
            compat.set_autograd_state(new, compat.autograd_state(old))
        owner._parameters[key] = moved.setdefault(id(old), new)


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
