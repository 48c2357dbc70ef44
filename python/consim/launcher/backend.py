"""The process group that stands in for gloo and NCCL."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from torch import Tensor

from consim.launcher import torch_internals
from consim.launcher.exchange import ANY_SOURCE
from consim.launcher.rank import Rank, Work
from consim.launcher.wire import Block, Collective, Group, Spec

Tensors = Sequence[Tensor]


class SimulatedGroup(torch_internals.ProcessGroup):
    """Expresses each collective by the blocks that the rank contributes and receives (`exchange._sources`)."""

    def __init__(self, rank: Rank, group: Group, store: Any) -> None:
        super().__init__(store, group.ranks.index(rank.number), len(group.ranks), group.name)
        self._own, self._group = rank, group

    def _post(self, operation: str, inputs: Tensors, outputs: Tensors, opts: Any, value: Tensors = ()) -> Work:
        root, reduction = getattr(opts, "rootRank", 0), getattr(opts, "reduceOp", None)
        self._peer(root)
        name = "SUM" if "reduce" in operation else ""
        if name and opts is not None:
            given = opts if reduction is None else reduction
            name = getattr(given, "op", given).name
        self._own.complete_writers(inputs)
        with self._own.meter.paused():
            blocks = [Block.of(one) for one in inputs]
        call = Collective(operation, root, name, blocks, [Spec(one.dtype, one.shape) for one in outputs])
        work = self._own.post("collective", self._group, outputs, self._group, call)
        work.value = list(value or outputs)
        return work

    def _peer(self, index: int) -> int:
        if not 0 <= index < self.size():
            raise ValueError(f"there is no rank {index} in a group of {self.size()}")
        return self._group.ranks[index]

    def _is_root(self, opts: Any) -> bool:
        return bool(getattr(opts, "rootRank", 0) == self.rank())

    def _one_each(self, tensors: Tensors) -> Tensors:
        if len(tensors) != self.size():
            raise ValueError(f"expected one tensor for each of {self.size()} ranks, but found {len(tensors)}")
        return tensors

    def _split(self, tensor: Tensor, rows: Sequence[int] = ()) -> Tensors:
        if rows:
            return self._one_each(tensor.detach().split(list(rows)))
        if tensor.numel() % self.size() or not tensor.is_contiguous():
            raise ValueError(f"expected a contiguous tensor that splits into {self.size()} parts; found {tensor.shape}")
        return list(tensor.detach().view(self.size(), tensor.numel() // self.size()))

    def allreduce(self, tensors: Any, opts: Any = None) -> Work:
        tensors = [tensors] if isinstance(tensors, Tensor) else tensors
        return _last([self._post("all_reduce", [one], [one], opts) for one in tensors])

    allreduce_coalesced = allreduce

    def reduce(self, tensors: Tensors, opts: Any = None) -> Work:  # type: ignore[override]
        return self._post("reduce", tensors, tensors if self._is_root(opts) else [], opts, tensors)

    def broadcast(self, tensors: Tensors, opts: Any = None) -> Work:  # type: ignore[override]
        if isinstance(tensors, Tensor):
            raise TypeError("call torch.distributed.broadcast, instead of the group's method")
        inputs, outputs = (tensors, ()) if self._is_root(opts) else ((), tensors)
        return self._post("broadcast", inputs, outputs, opts, tensors)

    def allgather(self, outputs: Sequence[Tensors], inputs: Tensors, opts: Any = None) -> Work:  # type: ignore[override]
        return self._post("all_gather", inputs, self._one_each(outputs[0]), opts)

    def allgather_coalesced(self, outputs: Sequence[Tensors], inputs: Tensors, opts: Any = None) -> Work:
        return _last([self.allgather([column], [one], opts) for column, one in zip(zip(*outputs), inputs)])

    def all_gather_single(self, output: Tensor, input: Tensor, opts: Any = None) -> Work:
        return self._post("all_gather", [input], self._split(output), opts, [output])

    def all_gather_single_coalesced(self, outputs: Tensors, inputs: Tensors, opts: Any = None) -> Work:
        return _last([self.all_gather_single(*pair, opts) for pair in zip(outputs, inputs)])

    def gather(self, outputs: Sequence[Tensors], inputs: Tensors, opts: Any = None) -> Work:  # type: ignore[override]
        return self._post("gather", inputs, self._one_each(outputs[0]) if self._is_root(opts) else [], opts)

    def gather_single(self, output: Tensor, input: Tensor, opts: Any = None) -> Work:
        return self._post("gather", [input], self._split(output) if self._is_root(opts) else [], opts, [output])

    def scatter(self, outputs: Tensors, inputs: Sequence[Tensors], opts: Any = None) -> Work:  # type: ignore[override]
        return self._post("scatter", self._one_each(inputs[0]) if self._is_root(opts) else [], outputs, opts)

    def reduce_scatter(self, outputs: Tensors, inputs: Sequence[Tensors], opts: Any = None) -> Work:  # type: ignore[override]
        return self._post("reduce_scatter", self._one_each(inputs[0]), outputs, opts)

    def reduce_scatter_single(self, output: Tensor, input: Tensor, opts: Any = None) -> Work:
        return self._post("reduce_scatter", self._split(input.contiguous()), [output], opts)

    def reduce_scatter_single_coalesced(self, outputs: Tensors, inputs: Tensors, opts: Any = None) -> Work:
        return _last([self.reduce_scatter_single(*pair, opts) for pair in zip(outputs, inputs)])

    def alltoall(self, outputs: Tensors, inputs: Tensors, opts: Any = None) -> Work:
        return self._post("all_to_all", self._one_each(inputs), self._one_each(outputs), opts)

    def all_to_all_single(self, output: Tensor, input: Tensor, received: Any, sent: Any, opts: Any = None) -> Work:
        return self._post("all_to_all", self._split(input, sent), self._split(output, received), opts, [output])

    def barrier(self, opts: Any = None) -> Work:
        return self._post("barrier", [], [], opts)

    def monitored_barrier(self, timeout: Any = None, wait_all_ranks: bool = False) -> None:
        self.barrier().wait()

    def send(self, tensors: Tensors, to: int, tag: int = 0) -> Work:
        with self._own.meter.paused():
            block = Block.of(tensors[0])
        return self._own.post("send", self._group, [], self._peer(to), (self._group, tag), block)

    def recv(self, tensors: Tensors, source: int | None, tag: int = 0) -> Work:
        peer, spec = ANY_SOURCE if source is None else self._peer(source), Spec(tensors[0].dtype, tensors[0].shape)
        return self._own.post("receive", self._group, tensors, peer, (self._group, tag), spec)

    def recv_anysource(self, tensors: Tensors, tag: int = 0) -> Work:
        return self.recv(tensors, None, tag)


def _last(works: list[Work]) -> Work:
    """Returns a handle for several collectives of a group, which complete in order."""
    works[-1].value = [tensor for work in works for tensor in work.value]
    return works[-1]
