"""CPU versions of flash, memory-efficient and cuDNN attention, in float32 and one block of queries at a time.

As on a GPU, the backward pass recomputes the weights from the given log-sum-exp and output. Ring attention relies on
that, since it passes those of the whole sequence along with a part of the keys."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any, NamedTuple

import torch
from torch import Tensor

from consim.launcher._internals import dispatcher
from consim.launcher._internals.driver import unsupported
from consim.launcher._operators import sequences

_UNSUPPORTED = ("seqused_k", "seqlen_k", "block_table", "alibi_slopes", "grad_logsumexp", "window_size")
_UNSUPPORTED_FLAGS = ("return_debug_mask", "shared_storage_dqdkdv")
_ROW_ALIGNMENT = 32  # of the log-sum-exp of memory-efficient attention


class _Part(NamedTuple):
    """The scores of one block."""

    queries: tuple[Any, ...]  # indices into the arranged operands
    keys: tuple[Any, ...]
    scores: Tensor
    logsumexp: Tensor  # a view, with one column
    kept: Tensor | float  # the factors of dropout


class _Attention:
    def __init__(self, operator: Any, given: dict[str, Any]) -> None:
        self._name = name = operator.name()
        options = [one for one in _UNSUPPORTED if given.get(one) is not None]
        options += [one for one in _UNSUPPORTED_FLAGS if given.get(one)]
        self.layout = layout = sequences.Sequences(name, given)
        if layout.bounds and layout.bias is not None:
            options.append("a bias for packed sequences")
        if options:
            raise unsupported(f"{name} with {options[0]}", "use scaled_dot_product_attention with a mask")
        self.query, key, value = (layout.arranged(given[one]).float() for one in ("query", "key", "value"))
        self.group = self.query.shape[1] // key.shape[1]  # the query heads that share a key
        self.key, self.value = (one.repeat_interleave(self.group, 1) for one in (key, value))
        self.scale = self.query.shape[-1] ** -0.5 if given["scale"] is None else given["scale"]
        self.dropout = given.get("dropout_p", 0.0)

    def new_logsumexp(self) -> Tensor:
        """A query that sees no key keeps the initial value, which makes its weights 0."""
        batch, heads, length, _ = self.query.shape
        shape = [heads, length] if self.layout.bounds else [batch, heads, length]
        if "efficient" in self._name:
            if self.layout.bounds:
                batch, length = len(self.layout.bounds[0]) - 1, self.layout.longest[0]
            shape = [batch, heads, length + -length % _ROW_ALIGNMENT]
        elif "cudnn" in self._name and not self.layout.bounds:
            shape.append(1)
        return self.query.new_full(shape, math.inf)

    def parts(self, logsumexp: Tensor, seed: Tensor) -> Iterator[_Part]:
        if self.query.is_meta:
            return
        generator = torch.default_generator.clone_state().manual_seed(int(seed.flatten()[0])) if self.dropout else None
        for number, (queries, keys) in enumerate(self.layout.spans(self.query.shape[2], self.key.shape[2])):
            sums = self._of_sequence(logsumexp, number, queries)
            for block in self.layout.blocks(queries.stop - queries.start, keys.stop - keys.start):
                rows, columns = _within(queries, block.queries), _within(keys, block.keys)
                scores = self._scores(rows, columns, block)
                kept: Tensor | float = 1.0
                if generator:
                    kept = torch.empty_like(scores).bernoulli_(1 - self.dropout, generator=generator) / (
                        1 - self.dropout
                    )
                yield _Part(rows, columns, scores, sums[:, :, block.queries, None], kept)

    def _of_sequence(self, logsumexp: Tensor, number: int, queries: slice) -> Tensor:
        if not self.layout.bounds:
            return logsumexp.flatten(2)
        return logsumexp[number, None] if "efficient" in self._name else logsumexp[None, :, queries]

    def _scores(self, rows: tuple[Any, ...], columns: tuple[Any, ...], block: sequences.Block) -> Tensor:
        scores = self.query[rows] @ self.key[columns].mT * self.scale
        if self.layout.bias is not None:
            scores += self.layout.bias.expand(*self.query.shape[:3], self.key.shape[2])[..., block.queries, block.keys]
        visible = scores.new_ones(scores.shape[2:], dtype=torch.bool)
        if self.layout.left is not None:
            visible.triu_(block.diagonal - self.layout.left)
        if self.layout.right is not None:
            visible.tril_(block.diagonal + self.layout.right)
        return scores.masked_fill_(~visible, -math.inf)


def _within(sequence: slice, part: slice) -> tuple[Any, ...]:
    return ..., slice(sequence.start + part.start, sequence.start + part.stop), slice(None)


def _forward(operator: Any, **given: Any) -> Any:
    attention, query = _Attention(operator, given), given["query"]
    output = given["out"].zero_() if "out" in given else _new_result(operator, query, given["value"].shape[-1])
    logsumexp, seed = attention.new_logsumexp(), query.new_zeros([], dtype=torch.int64)
    if attention.dropout:
        seed.random_()
    for part in attention.parts(logsumexp, seed):
        part.logsumexp.copy_(part.scores.logsumexp(-1, keepdim=True).nan_to_num(math.nan, math.inf, math.inf))
        weights = (part.scores - part.logsumexp).exp() * part.kept
        attention.layout.arranged(output)[part.queries] = weights @ attention.value[part.keys]
    if "out" in given:
        return logsumexp
    bounds = attention.layout.bounds
    max_q, max_k = attention.layout.longest if bounds else (attention.query.shape[2], attention.key.shape[2])
    others = {
        **dict(zip(("cum_seq_q", "cum_seq_k"), map(torch.clone, bounds) if bounds else (None, None))),
        **dict(max_q=max_q, max_k=max_k, max_seqlen_batch_q=max_q, max_seqlen_batch_k=max_k),
        **dict(philox_seed=seed, philox_offset=torch.zeros_like(seed), debug_attn_mask=query.new_empty(0)),
        **dict(rng_state=seed.repeat(2).view(torch.uint64), unused=torch.zeros_like(seed).view(torch.uint64)),
    }
    return output, logsumexp, *(others[name] for name in dispatcher.result_names(operator)[2:])


def _new_result(operator: Any, operand: Tensor, features: int) -> Tensor:
    """Returns zeros in the GPU's layout, which decides whether the program's next operator has to copy them."""
    order = sorted(range(operand.dim() - 1), key=lambda dimension: -operand.stride()[dimension])
    if "efficient" in operator.name():
        order = [0, 2, 1] if "scaled_dot_product" in operator.name() else [0, 1, 2]
    stored = operand.new_zeros([*(operand.shape[one] for one in order), features])
    return stored.movedim(list(range(len(order))), order)


def _backward(operator: Any, **given: Any) -> tuple[Tensor | None, ...]:
    attention = _Attention(operator, given)
    layout, query, key, value = attention.layout, attention.query, attention.key, attention.value
    gradient = layout.arranged(given["grad_out" if "grad_out" in given else "grad_out_"]).float()
    mean = (gradient * layout.arranged(given["out"])).sum(-1, keepdim=True)  # of the weights' gradients
    of_query, of_key, of_value = map(torch.zeros_like, (query, key, value))
    wants_bias = layout.bias is not None and (given.get("bias_requires_grad") or given.get("grad_input_mask", [0])[-1])
    of_bias = query.new_zeros([*query.shape[:3], key.shape[2]]) if wants_bias else None
    for part in attention.parts(given["logsumexp"], given["rng_state" if "rng_state" in given else "philox_seed"]):
        weights = (part.scores - part.logsumexp).exp()
        of_value[part.keys] += (weights * part.kept).mT @ gradient[part.queries]
        of_scores = weights * (gradient[part.queries] @ value[part.keys].mT * part.kept - mean[part.queries])
        of_query[part.queries] += of_scores @ key[part.keys] * attention.scale
        of_key[part.keys] += of_scores.mT @ query[part.queries] * attention.scale
        if of_bias is not None:
            of_bias[..., part.queries[1], part.keys[1]] = of_scores
    of_key, of_value = (one.unflatten(1, (-1, attention.group)).sum(2) for one in (of_key, of_value))
    results: list[Tensor | None] = []
    for name, values in (("query", of_query), ("key", of_key), ("value", of_value)):
        results.append(result := _new_result(operator, given[name], values.shape[-1]))
        layout.arranged(result).copy_(values)
    if of_bias is not None and layout.bias is not None:
        of_bias = of_bias.sum_to_size(layout.bias.shape).to(layout.bias.dtype)
    return (*results, of_bias)[: len(dispatcher.result_names(operator))]


VERSIONS = {**dict.fromkeys(sequences.FORWARD, _forward), **dict.fromkeys(sequences.BACKWARD, _backward)}
