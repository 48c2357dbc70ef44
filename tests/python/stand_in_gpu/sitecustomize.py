"""Gives a CUDA 13 build of PyTorch pretend GPUs, in every Python process that has this folder in its path.

runtime.c must be preloaded. Compute operators run the CPU's kernels on its memory. Everything else is PyTorch's own
CUDA code: device checks, the allocator, streams, pinned memory, generators, autocast, the choice of cuDNN and attention
kernels, autograd's device threads and the rules about forks. It says nothing about speed, rounding or races."""

import functools
import warnings

import torch
from torch.utils._pytree import tree_leaves, tree_map, tree_map_only

NATIVE = {"empty", "empty_strided", "resize_", "set_", "record_stream", "is_set_to", "_fused_sdp_choice", "is_pinned"}
MAY_MIX = {"copy_", "_foreach_copy_", "index", "_index_put_impl_"}
seen = []  # (operator, whether PyTorch was told to pick deterministic kernels for it)

aten, cpu = torch.ops.aten, torch.device("cpu")


def alias(x):
    memory = x.untyped_storage()
    if x.numel() == 0:
        return torch.empty(x.shape, dtype=x.dtype, device=cpu)
    memory = torch._C._construct_storage_from_data_pointer(memory.data_ptr(), cpu, memory.nbytes())
    return torch.empty(0, dtype=x.dtype, device=cpu).set_(memory, x.storage_offset(), x.shape, x.stride())


def attention(q, k, v, bias, causal, scale):
    return aten._scaled_dot_product_flash_attention_for_cpu(q, k, v, 0.0, causal, attn_mask=bias, scale=scale)


def attention_backward(g, q, k, v, bias, causal, scale):
    strict = torch.are_deterministic_algorithms_enabled() and not torch.is_deterministic_algorithms_warn_only_enabled()
    seen.append(("attention_backward", strict))
    return aten._scaled_dot_product_flash_attention_for_cpu_backward(
        g.contiguous(), q, k, v, *attention(q, k, v, bias, causal, scale), 0.0, causal, attn_mask=bias, scale=scale
    )


def efficient(q, k, v, bias, wants_sums, p=0.0, causal=False, *, scale=None):
    return *attention(q, k, v, bias, causal, scale), torch.tensor(0), torch.tensor(0)


def efficient_backward(g, q, k, v, bias, out, sums, seed, offset, p, mask, causal=False, *, scale=None):
    return *attention_backward(g, q, k, v, bias, causal, scale), None


def flash(q, k, v, p=0.0, causal=False, debug=False, *, scale=None):
    rest = None, None, q.shape[2], k.shape[2], torch.zeros(2, dtype=torch.int64), torch.tensor(0), q.new_empty(0)
    return *attention(q, k, v, None, causal, scale), *rest


def flash_backward(g, q, k, v, out, sums, a, b, c, d, p, causal, seed, offset, *, scale=None):
    return attention_backward(g, q, k, v, None, causal, scale)


def rms_norm_backward(g, x, shape, scale, weight, mask):  # over the last dimension
    unit, h = x * scale, g * weight
    return (scale * (h - unit * (h * unit).mean(-1, True))).to(x.dtype), (g * unit).flatten(0, -2).sum(0)


stand_ins = {  # for operators without a kernel on the CPU; attention ignores dropout
    "_fused_rms_norm_backward": rms_norm_backward,
    "cudnn_batch_norm": lambda *a: (*aten.native_batch_norm(*a), torch.empty(0, dtype=torch.uint8)),
    "cudnn_batch_norm_backward": lambda x, g, *a: aten.native_batch_norm_backward(g, x, *a[:5], True, a[5], [True] * 3),
    "_scaled_dot_product_efficient_attention": efficient,
    "_scaled_dot_product_efficient_attention_backward": efficient_backward,
    "_scaled_dot_product_flash_attention": flash,
    "_scaled_dot_product_flash_attention_backward": flash_backward,
}
for one in ("_softmax", "_log_softmax"):
    forward, backward = getattr(aten, one), getattr(aten, f"{one}_backward_data")
    stand_ins[one] = lambda x, dim, widen, f=forward: f(x.float() if widen else x, dim, False)
    stand_ins[f"{one}_backward_data"] = lambda g, y, dim, kind, f=backward: f(g, y, dim, g.dtype).to(kind)


def run(name, operator, *args, **kwargs):
    with torch._C.DisableTorchFunction(), torch._C._DisableTorchDispatch(), torch._C._DisableFuncTorch():
        with torch.no_grad(), torch._C._DisableAutocast():
            return compute(name, operator, args, kwargs)


def compute(name, operator, args, kwargs):
    tensors = [x for x in tree_leaves((args, kwargs)) if isinstance(x, torch.Tensor)]
    devices = {x.device for x in tensors if x.is_cuda or x.dim() > 0}
    if len(devices) > 1 and name not in MAY_MIX:
        raise RuntimeError(f"Expected all tensors to be on the same device, but {name} got {sorted(map(str, devices))}")
    device, pairs = next((x.device for x in tensors if x.is_cuda), kwargs.get("device")), {}

    def down(x):
        if isinstance(x, torch.Tensor):
            twin = alias(x) if x.is_cuda else x
            pairs[id(twin)] = x, twin
            return twin
        return cpu if isinstance(x, torch.device) else None if isinstance(x, torch.Generator) else x

    def up(x):
        if id(x) in pairs:
            return pairs[id(x)][0]
        made = torch.empty_strided(x.shape, torch.empty_like(x).stride(), dtype=x.dtype, device=device)
        alias(made).copy_(x)
        return made

    state = None
    if torch.Tag.nondeterministic_seeded in operator.tags and "attention" not in name:
        source = kwargs.get("generator") or torch.cuda.default_generators[device.index or 0]
        if source.device.type != "cuda":
            raise RuntimeError("Expected a 'cuda' device type for generator but found 'cpu'")
        state = torch.default_generator.get_state()
        torch.default_generator.manual_seed(hash((source.initial_seed(), source.get_offset())))
        source.set_offset(source.get_offset() + 4)
    args, kwargs = tree_map(down, (args, kwargs))
    result = stand_ins.get(name, operator)(*args, **kwargs)
    if state is not None:
        torch.default_generator.set_state(state)
    for x, twin in pairs.values():
        if x.shape != twin.shape:  # an `out=` that has grown
            alias(x.resize_(twin.shape)).copy_(twin)
    return tree_map_only(torch.Tensor, up, result)


_library = torch.library.Library("aten", "IMPL")
with warnings.catch_warnings():
    warnings.simplefilter("ignore")
    for full in torch._C._dispatch_get_all_op_names():
        space, _, rest = full.partition("::")
        name, _, overload = rest.partition(".")
        has_kernel = torch._C._dispatch_has_kernel_for_dispatch_key(full, "CUDA")
        if (
            space == "aten"
            and name not in NATIVE
            and (has_kernel or rest in ("copy_", "convolution", "convolution_backward"))
        ):
            operator = getattr(getattr(aten, name), overload or "default")
            if not operator.is_view:
                _library.impl(operator, functools.partial(run, name, operator), "CUDA", allow_override=True)
