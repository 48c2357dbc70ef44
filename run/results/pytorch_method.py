"""Trains with a method that `consim export --pytorch` has written into METHOD, at the end of this file.

It needs only PyTorch. Start your program with torchrun, and call `init_process_group` with gloo or NCCL first:

    run = method.Run(model)
    while not run.done:
        x, y = next(batches)  # run.batch_size samples of this rank's data
        loss(run.module(x), y).backward()
        run.step()
    run.finish()  # every rank now has the averaged model
"""

from __future__ import annotations

import bisect
import concurrent.futures
import functools
import inspect
import itertools
import types
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.nn.parallel import DistributedDataParallel
from torch.optim import Optimizer


class Run:
    """The training of one rank. All ranks must make the same calls, and they start from the model of rank 0.

    Args:
        model: The model, on its device and not wrapped in DistributedDataParallel.
        optimizer: An optimizer of the model, if the simulation had `optimizer=`. The method sets the learning rate of
            its first group, and the other groups keep their ratios to that.
        scheduler: If the simulation had `scheduler=`, a function of the optimizer and the schedule's number of steps
            that returns the scheduler. With a custom optimizer and a constant rate, None says that it had none.
        statistics_from: If the method recomputes batch-norm statistics, batches that `finish` reads once for that:
            inputs, or tuples that begin with them. About 2,000 samples that represent all ranks' data suffice.
        **ddp_options: Arguments of DistributedDataParallel, such as `find_unused_parameters`.

    Attributes:
        batch_size: The number of samples for each call of `module`.
        module: The model for the next forward pass. In steps that average gradients, it is wrapped.
        steps_done: The number of optimizer steps so far. With gradient accumulation, each takes several batches.

    Raises:
        ValueError: The number of ranks isn't the method's, or an argument that it needs is missing.
    """

    def __init__(
        self,
        model: nn.Module,
        optimizer: Optimizer | None = None,
        scheduler: Callable[[Optimizer, int], Any] | types.EllipsisType | None = ...,
        statistics_from: Iterable[Any] | None = None,
        **ddp_options: Any,
    ) -> None:
        _check_arguments(model, optimizer, scheduler)
        norms = [one for one in model.modules() if isinstance(one, nn.modules.batchnorm._BatchNorm) and one.training]
        self._stale_norms, self._statistics_from = norms if METHOD["recomputes_statistics"] else [], statistics_from
        if self._stale_norms and statistics_from is None:
            raise ValueError("statistics_from: the method recomputes batch-norm statistics, so pass a DataLoader")
        self._group: Any = dist.new_group()  # your own collectives can't get between those in the background
        self.model, self.batch_size, self.steps_done = model, int(METHOD["batch_size"]), 0
        self._parameters = [one for one in model.parameters() if one.requires_grad]
        self._sizes, self._device = [one.numel() for one in self._parameters], self._parameters[0].device
        self.optimizer = optimizer or _optimizer_of(self._parameters)
        self._ratios = [group["lr"] / self.optimizer.param_groups[0]["lr"] for group in self.optimizer.param_groups]
        self._set_rate()
        self.scheduler = scheduler(self.optimizer, METHOD["schedule_steps"]) if callable(scheduler) else None
        is_new = "forward_sync_buffers" in inspect.signature(DistributedDataParallel).parameters  # PyTorch 2.13
        ddp_options["forward_sync_buffers" if is_new else "broadcast_buffers"] = False  # each rank keeps its own
        ddp = DistributedDataParallel(model, process_group=self._group, **ddp_options)  # broadcasts the initial model
        self._ddp = ddp if any("ddp" in phase for phase in METHOD["phases"]) else None
        self._background, self._batches_done, self._is_together = _Background(self._device), 0, True
        self._anchor = self._velocity = self._residual = torch.zeros(0, device=self._device)  # of the outer optimizer
        self._pending: list[tuple[int, int, Callable[[], Tensor]]] = []  # the step that it is due in, and its fragment
        self._begin_step()

    @property
    def done(self) -> bool:
        return bool(self.steps_done == METHOD["steps"])

    @property
    def module(self) -> nn.Module:
        if self._ddp is None or "ddp" not in self._phase:
            return self.model
        self._ddp.require_backward_grad_sync = self._batches_done + 1 == METHOD["accumulation"]
        return self._ddp

    @torch.no_grad()
    def step(self) -> None:
        """Follows each `backward`. It replaces clipping, `zero_grad`, and the optimizer's and scheduler's steps."""
        if self.done:
            raise RuntimeError("the run is done; call finish()")
        self._batches_done = (self._batches_done + 1) % METHOD["accumulation"]
        if self._batches_done > 0:
            return
        for one in self._parameters if METHOD["accumulation"] > 1 else ():
            if one.grad is not None:
                one.grad /= METHOD["accumulation"]
        if METHOD["clip_norm"]:
            nn.utils.clip_grad_norm_(self._parameters, METHOD["clip_norm"])
        self.optimizer.step()
        self.optimizer.zero_grad()
        self._is_together = "ddp" in self._phase
        gossip, age = self._phase.get("gossip", {}), self.steps_done - self._phase["begin"]
        if gossip.get("order") == "adapt_then_combine":
            _write(self._parameters, _mixed(self._group, gossip, age, _read(self._parameters)))
        elif gossip.get("order") == "combine_then_adapt":
            _write(self._parameters, _read(self._parameters) + self._pending.pop()[2]())
        elif rounds := self._phase.get("rounds"):
            self._end_round(rounds, self.steps_done, age)
        self.steps_done += 1
        if not self.done:
            (self.scheduler.step if self.scheduler else self._set_rate)()
            self._begin_step()

    @torch.no_grad()
    def finish(self) -> None:
        """Gives every rank the mean of the models and of their buffers, which is the model that consim evaluates."""
        if not self.done:
            raise RuntimeError(f"the run has taken only {self.steps_done} of its {METHOD['steps']} steps")
        self._average_models()
        momenta = [one.momentum for one in self._stale_norms]
        for norm in self._stale_norms:
            norm.train().reset_running_stats()
            norm.momentum = None  # a cumulative average
        for batch in self._statistics_from or () if self._stale_norms else ():
            self.model((batch[0] if isinstance(batch, list | tuple) else batch).to(self._device))
        for norm, momentum in zip(self._stale_norms, momenta, strict=True):
            norm.momentum = momentum
        stored = self.model.state_dict().keys()
        if buffers := [one for name, one in self.model.named_buffers() if name in stored and one.is_floating_point()]:
            _write(buffers, _mean(self._group, _read(buffers)))

    def state_dict(self) -> dict[str, Any]:
        """Returns this rank's state, with its model and optimizer. Ranks differ, so each must save its own."""
        return {
            "progress": (self.steps_done, self._batches_done, self._is_together),
            "model": self.model.state_dict(),
            "gradients": [one.grad for one in self._parameters],
            "optimizer": self.optimizer.state_dict(),
            "scheduler": self.scheduler.state_dict() if self.scheduler else None,
            "outer": (self._anchor, self._velocity, self._residual),
            "pending": [(due, fragment, result()) for due, fragment, result in self._pending],
        }

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Continues from a `state_dict` of this rank. The position in your data is yours to restore."""
        for _, _, result in self._pending:
            result()
        copied = functools.partial(Tensor.to, device=self._device, copy=True)
        self.steps_done, self._batches_done, self._is_together = state["progress"]
        self.model.load_state_dict(state["model"])
        for one, gradient in zip(self._parameters, state["gradients"], strict=True):
            one.grad = None if gradient is None else copied(gradient)
        self.optimizer.load_state_dict(state["optimizer"])
        if self.scheduler:
            self.scheduler.load_state_dict(state["scheduler"])
        self._anchor, self._velocity, self._residual = map(copied, state["outer"])
        self._pending = [(due, fragment, functools.partial(copied, one)) for due, fragment, one in state["pending"]]

    @property
    def _phase(self) -> dict[str, Any]:
        return next(phase for phase in reversed(METHOD["phases"]) if phase["begin"] <= self.steps_done)

    def _set_rate(self) -> None:
        knots = METHOD["rates"]
        after = bisect.bisect_left(knots, self.steps_done, key=lambda knot: knot[0])
        (begin, first), (end, last) = knots[max(0, after - 1)], knots[after]
        rate = last + (first - last) * (end - self.steps_done) / max(1, end - begin)
        for group, ratio in zip(self.optimizer.param_groups, self._ratios, strict=True):
            group["lr"] = ratio * rate

    def _average_models(self) -> None:
        if not self._is_together:
            _write(self._parameters, _mean(self._group, _read(self._parameters)))
        self._is_together = True

    def _begin_step(self) -> None:
        phase = self._phase
        if self.steps_done == phase["begin"]:
            if phase["begins_with_average"]:
                self._average_models()
            before = [one for one in METHOD["phases"] if one["end"] == self.steps_done]
            if "ddp" in phase and before and "ddp" not in before[0]:  # with different states, the ranks would drift
                self.optimizer.state.clear()
            if rounds := phase.get("rounds", {}):  # the anchor must be equal on all ranks
                self._anchor = _read(self._parameters) * phase["begins_with_average"]
            self._velocity, self._residual = (  # a phase inherits the state that it also has, and releases the rest
                torch.zeros(0) if rounds.get(key) is None else state if len(state) else torch.zeros_like(self._anchor)
                for key, state in (("momentum", self._velocity), ("sparse", self._residual))
            )
        if gossip := phase.get("gossip"):
            mix = functools.partial(_mixed, self._group, gossip, self.steps_done - phase["begin"])
            if gossip["order"] == "combine_then_compute":
                _write(self._parameters, mix(_read(self._parameters)))
            elif gossip["order"] == "combine_then_adapt":
                change = self._background.start(lambda x: mix(x) - x, _read(self._parameters))
                self._pending.append((self.steps_done, 0, change))

    def _end_round(self, rounds: dict[str, Any], step: int, age: int) -> None:
        """Starts to average a fragment's pseudo-gradient if a round ends, and applies the averages that are due."""
        due = min(step + rounds["delay"], max(step, rounds["all_due_from"]))
        if ((age + 1) % rounds["period"] == 0 or step + 1 == self._phase["end"]) and due < METHOD["steps"]:
            fragment = age // rounds["period"] % rounds["fragments"]
            part = self._part(fragment, rounds)
            mean = functools.partial(_mean, self._group)
            if rounds["int8_block"]:
                mean = functools.partial(_int8_mean, self._group, _blocks(self._sizes, part, rounds["int8_block"]))
            if rounds["sparse"]:
                mean = functools.partial(_sparse_mean, self._group, self._sizes, rounds["sparse"], self._residual)
            delta = self._anchor[part] - _read(self._parameters)[part]
            result = self._background.start(mean, delta) if rounds["delay"] else functools.partial(mean, delta)
            self._pending.append((due, fragment, result))
        while self._pending and self._pending[0][0] == step:
            _, fragment, result = self._pending.pop(0)
            self._outer_step(self._part(fragment, rounds), result(), rounds)

    def _part(self, fragment: int, rounds: dict[str, Any]) -> slice:
        return slice(*(k * len(self._anchor) // rounds["fragments"] for k in (fragment, fragment + 1)))

    def _outer_step(self, part: slice, delta: Tensor, rounds: dict[str, Any]) -> None:
        """With a rate of 1 and no momentum, it is the plain average of local SGD."""
        if (momentum := rounds["momentum"]) is not None:
            velocity = self._velocity[part].mul_(momentum).add_(delta)
            delta = delta + momentum * velocity if rounds["nesterov"] else velocity
        self._anchor[part] -= rounds["rate"] * delta
        x = _read(self._parameters)
        x[part] = torch.lerp(self._anchor[part], x[part], rounds["local_weight"])
        _write(self._parameters, x)
        self._is_together = rounds["fragments"] == 1 and not rounds["local_weight"]


class _Background:
    """Communicates while the rank computes. One stream or thread keeps the calls in the same order on all ranks."""

    def __init__(self, device: torch.device) -> None:
        self._stream = torch.cuda.Stream(device) if device.type == "cuda" and dist.get_backend() != "gloo" else None
        self._thread = concurrent.futures.ThreadPoolExecutor(1)  # gloo's calls block their thread

    def start(self, work: Callable[[Tensor], Tensor], values: Tensor) -> Callable[[], Tensor]:
        """Returns a function that waits for the result."""
        if self._stream is None:
            return self._thread.submit(work, values).result
        main = torch.cuda.current_stream(values.device)
        self._stream.wait_stream(main)
        with torch.cuda.stream(self._stream):
            result, is_ready = work(values), self._stream.record_event()
        values.record_stream(self._stream)
        result.record_stream(main)

        def waited() -> Tensor:
            main.wait_event(is_ready)
            return result

        return waited


def _check_arguments(model: nn.Module, optimizer: Any, scheduler: Any) -> None:
    if dist.get_world_size() != METHOD["ranks"]:
        raise ValueError(f"the method is for {METHOD['ranks']} ranks, but there are {dist.get_world_size()}")
    if isinstance(model, DistributedDataParallel):
        raise ValueError("model: pass the model itself, since Run wraps it where the method needs that")
    if optimizer is None and METHOD["optimizer"] is None:
        raise ValueError("optimizer: the simulation had a custom optimizer, so pass the same")
    if optimizer is not None and not (isinstance(optimizer, Optimizer) and optimizer.param_groups[0]["lr"] > 0):
        raise ValueError("optimizer: expected a single optimizer, whose first group has a positive learning rate")
    is_constant = len({rate for _, rate in METHOD["rates"]}) == 1
    if callable(scheduler) and not is_constant:
        raise ValueError("scheduler: the method has its own learning rate schedule")
    if scheduler is ... and is_constant and METHOD["optimizer"] is None:
        raise ValueError("scheduler: pass the simulation's scheduler, or None if it had none")
    if hasattr(model, "on_round_start") or hasattr(model, "on_round_end"):
        raise ValueError("model: its hooks on_round_start and on_round_end wouldn't be called")


def _optimizer_of(parameters: Sequence[Tensor]) -> Optimizer:
    name, options = METHOD["optimizer"]
    spared = [one for one in parameters if one.dim() <= 1 and not METHOD["decays_norms_and_biases"]]
    decayed = [one for one in parameters if one.dim() > 1 or METHOD["decays_norms_and_biases"]]
    return getattr(torch.optim, name)([{"params": decayed}, {"params": spared, "weight_decay": 0}], lr=1, **options)


def _read(tensors: Sequence[Tensor]) -> Tensor:
    return torch.cat([one.detach().flatten() for one in tensors])


@torch.no_grad()
def _write(tensors: Sequence[Tensor], values: Tensor) -> None:
    for one, part in zip(tensors, values.split([one.numel() for one in tensors]), strict=True):
        one.copy_(part.view_as(one))


def _mean(group: Any, values: Tensor) -> Tensor:
    dist.all_reduce(values, group=group)
    return values.div_(dist.get_world_size())


def _exchanged(group: Any, x: Tensor, senders: Collection[int], receivers: Collection[int]) -> dict[int, Tensor]:
    """Returns the x of each sender. All messages travel at once, unlike those of an all-gather."""
    others = [*range(dist.get_rank() + 1, dist.get_world_size()), *range(dist.get_rank())]
    own = x.cpu() if dist.get_backend() == "gloo" else x  # gloo can't send from a GPU
    received = {sender: torch.empty_like(own) for sender in senders if sender in others}
    # With gloo, the notice of a receive would queue behind our own message if the sends came first.
    calls = [dist.P2POp(dist.irecv, one, sender, group) for sender, one in received.items()]
    calls += [dist.P2POp(dist.isend, own, receiver, group) for receiver in others if receiver in receivers]
    for work in dist.batch_isend_irecv(calls) if calls else ():
        work.wait()
    return {sender: received.get(sender, x).to(x.device) for sender in senders}


def _mixed(group: Any, gossip: dict[str, Any], age: int, x: Tensor) -> Tensor:
    """Returns this rank's row of WX, after the gossip rounds of a step."""
    for number in range(age * gossip["rounds"], (age + 1) * gossip["rounds"]):
        w, rank = gossip["weights"][number % len(gossip["weights"])], dist.get_rank()
        models, x = _exchanged(group, x, w[rank], [to for to, row in enumerate(w) if rank in row]), torch.zeros_like(x)
        for sender, weight in w[rank].items():
            x.add_(models[sender], alpha=weight)
    return x


def _sparse_mean(group: Any, sizes: Sequence[int], sparse: dict[str, Any], residual: Tensor, delta: Tensor) -> Tensor:
    """Sends the largest entries of each chunk of the error feedback, and averages each entry over its senders."""
    chunk, width, ranks = sparse["chunk"], (4 * sparse["chunk"] - 1).bit_length(), range(dist.get_world_size())
    arange = functools.partial(torch.arange, device=delta.device)
    is_real = torch.cat([arange(size + -size % chunk) < size for size in sizes]).view(-1, chunk)  # a row for each chunk
    counts = (sparse["fraction"] * is_real.sum(1, keepdim=True).double() + 0.5).long().clamp(min=1)
    rows = delta.new_zeros(is_real.shape).masked_scatter_(is_real, residual.mul_(sparse["decay"]).add_(delta))
    is_sent = arange(int(counts.max())) < counts
    index = rows.abs().argsort(dim=1, descending=True, stable=True)[:, : is_sent.shape[1]].clone()
    kept, row = rows.gather(1, index) * is_sent, is_sent.nonzero()[:, 0]
    # Two bits choose one of the row's four means: by the sign, and by whether the magnitude is above average.
    code = (kept < 0) + 2 * (kept.abs() > kept.abs().sum(1, keepdim=True) / kept.count_nonzero(1)[:, None])
    members = (code == arange(4).view(4, 1, 1)) & (kept != 0)
    means, words = (members * kept).sum(2) / members.sum(2).clamp(min=1), 4 * index + code
    words = words.where(kept != 0, words[:, :1])[is_sent]  # a zero has no code, so its place repeats the first entry
    message = torch.cat([means.flatten().view(torch.uint8), _regrouped(words, width, 8).byte()])
    total, senders = torch.zeros_like(rows), torch.zeros_like(rows)
    for sender, one in _exchanged(group, message, ranks, ranks).items():
        words = _regrouped(one[means.nbytes :], 8, width)[: len(row)]
        rows.zero_()[row, words // 4] = one[: means.nbytes].view(delta.dtype).view(4, -1)[words % 4, row]
        total, senders = total.add_(rows), senders.add_(rows != 0)
        if sender == dist.get_rank():
            residual -= rows[is_real]
    return total.div_(senders.clamp_(min=1))[is_real]


def _regrouped(words: Tensor, width: int, new_width: int) -> Tensor:
    """Returns the same bits in words of another width."""
    places, parts = torch.arange(max(width, new_width), device=words.device), words.split(new_width << 18)
    bits = ((part[:, None] >> places[:width] & 1).flatten() for part in parts)  # in parts, which saves memory
    padded = (nn.functional.pad(one, (0, -len(one) % new_width)).view(-1, new_width) for one in bits)
    return torch.cat([(one << places[:new_width]).sum(1) for one in padded])


def _blocks(sizes: Sequence[int], part: slice, length: int) -> list[list[int]]:
    """Returns the lengths of the blocks that each rank averages. A block shares a scale, and is within one tensor."""
    blocks: list[list[int]] = [[] for _ in range(dist.get_world_size())]
    edges = [min(max(edge, part.start), part.stop) - part.start for edge in itertools.accumulate(sizes, initial=0)]
    for begin, end in itertools.pairwise(edges):
        for first in range(begin, end, length):
            blocks[first * len(blocks) // edges[-1]].append(min(length, end - first))
    return blocks


def _int8_mean(group: Any, blocks: list[list[int]], values: Tensor) -> Tensor:
    """Each rank receives its blocks from all others, averages them in full precision, and quantizes them again."""
    rank, size, device = dist.get_rank(), values.element_size(), values.device
    width = -(-max(sum(own) + size * len(own) for own in blocks) // size) * size  # aligns the scales
    lengths = [torch.tensor(own, dtype=torch.int64).to(device, non_blocking=True) for own in blocks]

    def block_of_each(owner: int) -> Tensor:
        return torch.repeat_interleave(lengths[owner], output_size=sum(blocks[owner]))

    def encoded(part: Tensor, owner: int) -> Tensor:
        index = block_of_each(owner)
        scales = part.new_zeros(len(blocks[owner])).scatter_reduce_(0, index, part.abs(), "amax") / 127
        codes = (part / scales[index]).nan_to_num_().round_().clamp_(-127, 127).to(torch.int8)
        message = torch.cat([scales.view(torch.int8), codes])
        return nn.functional.pad(message, (0, width - len(message)))

    def decoded(messages: Tensor, owner: int) -> Tensor:
        index, begin = block_of_each(owner), size * len(blocks[owner])
        return messages.view(values.dtype)[..., index] * messages[..., begin : begin + len(index)]

    sent = torch.stack([encoded(part, owner) for owner, part in enumerate(values.split(list(map(sum, blocks))))])
    received = torch.empty_like(sent)
    dist.all_to_all_single(received, sent, group=group)
    dist.all_gather(list(sent), encoded(decoded(received, rank).mean(0), rank), group)
    return torch.cat([decoded(message, owner) for owner, message in enumerate(sent)])


# The learning rate is linear between the (step, rate) of "rates". A phase covers the steps from "begin" to before
# "end". "weights" has the mixing matrices of consecutive gossip rounds, and each row maps senders to their weights.
METHOD: dict[str, Any] = {}
