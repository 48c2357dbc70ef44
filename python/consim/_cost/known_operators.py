"""The operators that have no formula in models/operator_work.h and need none.

They are limited by memory, so one kernel that reads its inputs and writes its outputs describes them well enough.
"""

from __future__ import annotations

import re
from typing import Any

# Without leading and trailing underscores, dimensions and suffixes: `_stem` makes "avg_pool" of "_avg_pool2d_backward".
_POINTWISE = """
    abs acos addcdiv addcmul addr and asin atan atan2 bitwise_and bitwise_not bitwise_or bitwise_xor ceil celu clamp
    clamp_max clamp_min cos cosh elu eq erf erfc erfinv exp exp2 expm1 floor floor_divide fmod ge gelu glu gt hardshrink
    hardsigmoid hardswish hardtanh iand ior isin isinf isnan ixor le leaky_relu lerp log log10 log1p log2 log_sigmoid
    logical_and logical_not logical_or logit lt masked_fill maximum minimum mish nan_to_num ne neg or pow prelu
    prelu_kernel reciprocal remainder round rrelu_with_noise rsqrt rsub sgn sigmoid sign silu sin sinh softplus
    softshrink sqrt tan tanh threshold thnn_fused_gru_cell thnn_fused_lstm_cell thnn_fused_gru_cell_backward_impl
    thnn_fused_lstm_cell_backward_impl trunc where xlogy xor
"""
_REDUCTIONS = """
    adaptive_avg_pool adaptive_max_pool all amax amin aminmax any argmax argmin avg_pool bincount bucketize
    count_nonzero cummax cumprod cumsum embedding_bag embedding_bag_dense embedding_bag_forward_only embedding_renorm
    fused_rms_norm histc linalg_vector_norm logcumsumexp logsumexp max max_pool max_pool_with_indices max_unpool median
    min nansum nonzero norm prod renorm safe_softmax searchsorted segment_reduce sort sparse_sum std std_mean topk trace
    unique unique2 unique_consecutive var_mean weight_norm_interface
    vdot
"""
_LOSSES = "binary_cross_entropy binary_cross_entropy_with_logits huber_loss mse_loss nll_loss smooth_l1_loss"
_FILLS = """
    arange bernoulli exponential eye fill full full_like linspace multinomial new_full new_ones new_zeros normal ones
    rand rand_like randint randint_like randn randn_like random randperm scalar_tensor uniform zeros
"""
_MOVEMENTS = """
    affine_grid_generator as_strided cat channel_shuffle coalesce col2im constant_pad_nd diag diag_embed diagonal flip
    gather grid_sampler im2col index index_add index_fill index_put index_put_impl index_select masked_scatter
    masked_select pack_padded_sequence pixel_shuffle pixel_unshuffle reflection_pad repeat repeat_interleave
    replication_pad roll scatter scatter_add scatter_reduce select slice sparse_coo_tensor_with_dims_and_tensors
    sparse_mask stack to to_dense to_sparse to_sparse_csr tril triu unfold unsafe_index upsample_bicubic
    upsample_bilinear upsample_linear upsample_nearest upsample_nearest_exact upsample_trilinear
"""
_OF_OPTIMIZERS = ("_foreach_", "_fused_ada", "_fused_sgd", "_amp_")
_KNOWN = frozenset(f"{_POINTWISE} {_REDUCTIONS} {_LOSSES} {_FILLS} {_MOVEMENTS}".split())

# Inductor also generates the loops of these. It calls a library for sorting, scans and scatters, or splits its kernel.
_IN_LOOPS = """
    adaptive_avg_pool add all amax amin any argmax argmin avg_pool cat clone constant_pad_nd copy div embedding empty
    empty_like empty_strided flip gather index index_select linalg_vector_norm log_softmax log_softmax_backward_data
    logsumexp max max_pool_with_indices mean min mul native_batch_norm native_batch_norm_legit
    native_batch_norm_legit_no_training native_dropout native_group_norm native_layer_norm new_empty new_empty_strided
    norm prod relu repeat roll safe_softmax select slice softmax softmax_backward_data stack std std_mean sub sum to
    tril triu unsafe_index upsample_bilinear upsample_nearest var var_mean zero zeros_like ones_like
"""
_FUSIBLE = frozenset(f"{_POINTWISE} {_LOSSES} {_FILLS} {_IN_LOOPS}".split()) - {"isin", "multinomial", "randperm"}


def is_fusible(operator: Any) -> bool:
    """Whether `torch.compile` can fuse the operator with its neighbors."""
    namespace, _, name = operator._schema.name.partition("::")
    tags = {tag.name for tag in operator.tags}
    is_listed = name.startswith("_foreach_") or _stem(name) in _FUSIBLE
    return namespace == "aten" and "data_dependent_output" not in tags and (is_listed or "pointwise" in tags)


def is_limited_by_memory(operator: Any) -> bool:
    """Whether the operator is known to do a few floating-point operations for each element, at most."""
    namespace, _, name = operator._schema.name.partition("::")
    tagged = any(tag.name in ("pointwise", "reduction", "view_copy") for tag in operator.tags)
    tagged |= namespace == "fsdp"  # its operators only copy
    return tagged or (namespace == "aten" and (name.startswith(_OF_OPTIMIZERS) or _stem(name) in _KNOWN))


def _stem(name: str) -> str:
    return re.sub(r"_?[123]d|_(forward|backward|copy)$", "", name.strip("_"))
